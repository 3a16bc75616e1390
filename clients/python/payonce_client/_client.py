"""The synchronous class, and the one for asyncio. They differ only in how they run an operation's calls."""

import asyncio
import functools
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from typing import Any, Concatenate, ParamSpec, Self, Unpack, cast

import httpx

from . import _operations as operations
from ._errors import NoSuchObjectError, PurgedError, UnavailableError
from ._operations import Steps, T
from ._requests import Call, Client, File, json_of, network_errors
from ._types import ListOptions, TaskSummary

P = ParamSpec("P")


class FileResponse(File):
    """Iterate over it for the file's bytes, or call close()."""

    def __iter__(self) -> Iterator[bytes]:
        try:
            with network_errors():
                yield from self._response.iter_bytes()
        finally:
            self.close()

    def read(self) -> bytes:
        return b"".join(self)

    def close(self) -> None:
        self._response.close()


def blocking(operation: Callable[P, Steps[T]]) -> Callable[Concatenate["Payonce", P], T]:
    @functools.wraps(operation)
    def run(self: "Payonce", /, *args: P.args, **kwargs: P.kwargs) -> T:
        return self._run(operation(*args, **kwargs))

    return run


class Payonce(Client[httpx.HTTPTransport]):
    _transport_class = httpx.HTTPTransport

    upload = blocking(operations.upload)
    estimate = blocking(operations.estimate)
    create_task = blocking(operations.create_task)
    get_task = blocking(operations.get_task)
    wait_for_task = blocking(operations.wait_for_task)
    cancel_task = blocking(operations.cancel_task)
    retry_task = blocking(operations.retry_task)
    create_job = blocking(operations.create_job)
    get_job = blocking(operations.get_job)
    get_job_result = blocking(operations.get_job_result)
    wait_for_job = blocking(operations.wait_for_job)
    cancel_job = blocking(operations.cancel_job)
    retry_job = blocking(operations.retry_job)
    delete_customer = blocking(operations.delete_customer)

    def list_tasks(self, **filters: Unpack[ListOptions]) -> Iterator[TaskSummary]:
        """Yields the client's tasks, newest first, and reads further pages as needed."""
        before = None
        while True:
            tasks, before = self._run(operations.list_page(filters, before))
            yield from tasks
            if before is None:
                return

    def download(self, task_id: int, *, index: int = 0, range: str | None = None) -> FileResponse:
        """`index` is the position in the task's `files`, and `range` the value of a Range header."""
        return FileResponse(self._run(operations.open_file(task_id, index, range, (200, 206))))

    def serve_file(self, customer: str, task_id: int, *, index: int = 0, range: str | None = None) -> FileResponse:
        """Returns the response for a browser. It is 404 for another customer's file, as for a missing one."""
        try:
            return FileResponse(self._run(operations.open_own_file(customer, task_id, index, range)))
        except (NoSuchObjectError, PurgedError):
            return FileResponse(httpx.Response(404))

    def close(self) -> None:
        self._http.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _run(self, steps: Steps[T]) -> T:
        result = None
        while True:
            try:
                call = steps.send(result)
            except StopIteration as end:
                return cast(T, end.value)
            result = self._send(call)

    def _send(self, call: Call) -> object:
        pause_after = self._pauses(call)
        while True:
            try:
                with network_errors():
                    response = self._http.handle_request(self._request(call, call.open_body()))
                    if response.status_code in call.streams:
                        return response
                    response.read()
                return json_of(response)
            except UnavailableError as error:
                time.sleep(pause_after(error))


class AsyncFileResponse(File):
    """Iterate over it for the file's bytes, or call aclose()."""

    async def __aiter__(self) -> AsyncIterator[bytes]:
        try:
            with network_errors():
                async for chunk in self._response.aiter_bytes():
                    yield chunk
        finally:
            await self.aclose()

    async def read(self) -> bytes:
        return b"".join([chunk async for chunk in self])

    async def aclose(self) -> None:
        await self._response.aclose()


async def in_thread(chunks: Iterator[bytes]) -> AsyncIterator[bytes]:
    """Reads a file without blocking the event loop."""
    while (chunk := await asyncio.to_thread(next, chunks, None)) is not None:
        yield chunk


def awaitable(operation: Callable[P, Steps[T]]) -> Callable[Concatenate["AsyncPayonce", P], Coroutine[Any, Any, T]]:
    @functools.wraps(operation)
    async def run(self: "AsyncPayonce", /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self._run(operation(*args, **kwargs))

    return run


class AsyncPayonce(Client[httpx.AsyncHTTPTransport]):
    _transport_class = httpx.AsyncHTTPTransport

    upload = awaitable(operations.upload)
    estimate = awaitable(operations.estimate)
    create_task = awaitable(operations.create_task)
    get_task = awaitable(operations.get_task)
    wait_for_task = awaitable(operations.wait_for_task)
    cancel_task = awaitable(operations.cancel_task)
    retry_task = awaitable(operations.retry_task)
    create_job = awaitable(operations.create_job)
    get_job = awaitable(operations.get_job)
    get_job_result = awaitable(operations.get_job_result)
    wait_for_job = awaitable(operations.wait_for_job)
    cancel_job = awaitable(operations.cancel_job)
    retry_job = awaitable(operations.retry_job)
    delete_customer = awaitable(operations.delete_customer)

    async def list_tasks(self, **filters: Unpack[ListOptions]) -> AsyncIterator[TaskSummary]:
        """Yields the client's tasks, newest first, and reads further pages as needed."""
        before = None
        while True:
            tasks, before = await self._run(operations.list_page(filters, before))
            for task in tasks:
                yield task
            if before is None:
                return

    async def download(self, task_id: int, *, index: int = 0, range: str | None = None) -> AsyncFileResponse:
        """`index` is the position in the task's `files`, and `range` the value of a Range header."""
        return AsyncFileResponse(await self._run(operations.open_file(task_id, index, range, (200, 206))))

    async def serve_file(
        self, customer: str, task_id: int, *, index: int = 0, range: str | None = None
    ) -> AsyncFileResponse:
        """Returns the response for a browser. It is 404 for another customer's file, as for a missing one."""
        try:
            return AsyncFileResponse(await self._run(operations.open_own_file(customer, task_id, index, range)))
        except (NoSuchObjectError, PurgedError):
            return AsyncFileResponse(httpx.Response(404))

    async def aclose(self) -> None:
        await self._http.aclose()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def _run(self, steps: Steps[T]) -> T:
        result = None
        while True:
            try:
                call = steps.send(result)
            except StopIteration as end:
                return cast(T, end.value)
            result = await self._send(call)

    async def _send(self, call: Call) -> object:
        pause_after = self._pauses(call)
        while True:
            try:
                body = call.open_body()
                request = self._request(call, in_thread(body) if isinstance(body, Iterator) else body)
                with network_errors():
                    response = await self._http.handle_async_request(request)
                    if response.status_code in call.streams:
                        return response
                    await response.aread()
                return json_of(response)
            except UnavailableError as error:
                await asyncio.sleep(pause_after(error))
