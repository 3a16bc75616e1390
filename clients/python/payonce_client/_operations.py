"""The operations of the task API, and which of them may be repeated."""

import asyncio
import collections
import contextlib
import dataclasses
import functools
import inspect
import json
import math
import os
import sys
import uuid
from collections.abc import AsyncGenerator, AsyncIterable, Callable, Coroutine, Iterable, Iterator, Mapping
from typing import IO, Any, Generic, TypeVar, cast, overload
from urllib.parse import quote

import httpx

from . import _types as api
from ._errors import NoSuchObjectError, PurgedError
from ._process import CLOCK
from ._requests import Call, Client, Deadline, File

F = TypeVar("F", bound=File)
Method = TypeVar("Method", bound=Callable[..., Coroutine[Any, Any, Any]])

OPEN = "WAITING", "PENDING", "RUNNING", "SUBMITTED"
# Below the usual idle timeout of a proxy.
WAIT_S = 25
# The pause between two reads of a watched job. With `wait`, the gateway would read it twice.
WATCH_S = 1
# How many of a job's outputs are read at once.
READERS = 16


def begins_when_called(method: Method) -> Method:
    """Marks a plain function as a coroutine function, for mocks and frameworks.

    An `async def` would read the clock only when it is first awaited, which may be after a later call.
    """
    if sys.version_info >= (3, 12):
        inspect.markcoroutinefunction(method)
    else:
        vars(method)["_is_coroutine"] = vars(asyncio.coroutines)["_is_coroutine"]
    return method


class Operations(Client, Generic[F]):
    _file_class: type[F]

    async def upload(
        self, source: api.UploadSource, *, customer: str | None = None, name: str | None = None, type: str | None = None
    ) -> str:
        """Stores a file, and returns the `from` of a reference to it. An iterator or a pipe is sent only once."""
        if type and not is_header(type):
            raise ValueError(f"{type!r} is not a media type")
        call = Call("POST", "/attachments", query={"customer": customer, "name": name}, extra_seconds=300)
        call.headers = {"content-type": type} if type else {}
        call.open_body, can_reopen = opener(source)
        call.repeat = "limited" if can_reopen else "never"
        attachment = await self._send(call)
        return str(attachment["from"])

    async def estimate(self, order: api.NewTask | api.NewJob, *, key: str | None = None) -> api.Estimate:
        """With a job's key, the cost is what that edit of the job would buy."""
        return cast(api.Estimate, await self._send(post("/estimate", key, order)))

    async def create_task(self, key: str, task: api.NewTask) -> api.TaskSummary:
        """Orders a task once, however often it is called with this key."""
        return cast(api.TaskSummary, await self._send(post("/tasks", checked_key(key), task)))

    async def get_task(self, id: int) -> api.Task:
        call = Call("GET", f"/tasks/{segment(id)}")
        return await self._with_whole_output(await self._send(call), call)

    async def wait_for_task(self, id: int, *, timeout: float = math.inf) -> api.Task:
        """Returns when the task has ended or is parked, however long the gateway is away, or raises TimeoutError."""
        call = Call("GET", f"/tasks/{segment(id)}", "forever", deadline=Deadline(timeout))
        return await self._with_whole_output(await self._wait(call), call)

    @begins_when_called
    def cancel_task(self, id: int) -> Coroutine[Any, Any, api.Cancellation]:
        return self._change(Call("POST", f"/tasks/{segment(id)}/cancel"))

    @begins_when_called
    def retry_task(self, id: int) -> Coroutine[Any, Any, api.TaskSummary]:
        """Buys a failed or canceled task again. Each call for this id returns the same new task."""
        return self._change(Call("POST", f"/tasks/{segment(id)}/retry"))

    async def resolve_task(self, id: int, decision: api.Decision) -> api.TaskSummary:
        """Decides about a parked task, if the client has may_decide. A repeat decides nothing twice."""
        return cast(api.TaskSummary, await self._send(with_json("POST", f"/tasks/{segment(id)}/resolve", decision)))

    @begins_when_called
    def create_job(self, key: str, job: api.NewJob, *, traceparent: str | None = None) -> Coroutine[Any, Any, api.Job]:
        """Orders a job once. Other steps under the same key are an edit, which buys what has changed."""
        call = post("/jobs", checked_key(key), job)
        if traceparent:
            call.headers["traceparent"] = traceparent
        return self._change(call)

    async def get_job(self, id: int) -> api.Job:
        """Reads a job's state in one request, without its outputs."""
        return cast(api.Job, await self._send(Call("GET", f"/jobs/{segment(id)}")))

    async def get_job_result(self, id: int) -> api.JobResult:
        """Reads a job with the outputs that it has now."""
        call = Call("GET", f"/jobs/{segment(id)}")
        return await self._with_outputs(await self._send(call), call)

    async def wait_for_job(self, id: int, *, timeout: float = math.inf) -> api.JobResult:
        """Like wait_for_task(). A job is parked once nothing runs and one of its tasks is parked."""
        call = Call("GET", f"/jobs/{segment(id)}", "forever", deadline=Deadline(timeout))
        while True:
            job = await self._wait(call)
            result = await self._with_outputs(job, call)
            if not has_reopened(job, result):
                return result

    async def watch_job(self, id: int, *, timeout: float = math.inf) -> AsyncGenerator[api.Job, None]:
        """Yields the job at first and at each change, until it has ended or is parked. It lasts like a wait."""
        call = Call("GET", f"/jobs/{segment(id)}", "forever", deadline=Deadline(timeout))
        shown = None
        while True:
            job = await self._send(call)
            is_open = job["status"] in OPEN
            state = state_of(job)
            if state != shown:
                yield job
            if not is_open:
                return
            shown = state
            await self._sleep(min(WATCH_S, call.deadline.seconds_left()))

    @begins_when_called
    def cancel_job(self, id: int) -> Coroutine[Any, Any, api.Job]:
        return self._change(Call("POST", f"/jobs/{segment(id)}/cancel"))

    @begins_when_called
    def retry_job(self, id: int) -> Coroutine[Any, Any, api.Job]:
        """Buys the failed and canceled steps again, at each call. After an UnavailableError, read the job first."""
        headers = {"idempotency-key": str(uuid.uuid4())}
        return self._change(Call("POST", f"/jobs/{segment(id)}/retry", headers=headers))

    async def get_customer(self, name: str, *, month: str | None = None) -> api.Customer:
        """Reads a customer's limits and what each has left, and with a month such as "2027-01" also the spending."""
        call = Call("GET", f"/customers/{segment(name)}", query={"month": month})
        return cast(api.Customer, await self._send(call))

    async def set_customer_limit(self, name: str, limit: api.NewLimit) -> api.Customer:
        """Sets a customer's limit, up to the client's max_limit. It is sent once: a repeat can undo a newer one."""
        call = with_json("PUT", f"/customers/{segment(name)}/limit", limit)
        call.repeat = "never"
        return cast(api.Customer, await self._send(call))

    async def delete_customer(self, name: str) -> api.Erasure:
        """Cancels and erases this client's tasks and uploads of a customer."""
        return cast(api.Erasure, await self._send(Call("DELETE", f"/customers/{segment(name)}")))

    async def download(self, task_id: int, *, index: int = 0, range: str | None = None) -> F:
        """`index` is the position in the task's `files`, and `range` the value of a Range header."""
        return self._file_class(await self._send(get_file(task_id, index, range, (200, 206))))

    async def serve_file(self, customer: str, task_id: int, *, index: int = 0, range: str | None = None) -> F:
        """Returns the response for a browser. It is 404 for another customer's file, as for a missing one."""
        with contextlib.suppress(NoSuchObjectError, PurgedError):
            task = await self._send(Call("GET", f"/tasks/{segment(task_id)}"))
            if customer and task["customer"] == customer:
                return self._file_class(await self._send(get_file(task_id, index, range, (200, 206, 416))))
        return self._file_class(httpx.Response(404))

    def _change(self, call: Call) -> Coroutine[Any, Any, Any]:
        """Every attempt says when the call began, so the gateway can refuse one that a later call has overtaken."""
        call.headers["x-payonce-began-at"] = CLOCK.read()
        return self._send(call)

    async def _list_page(
        self, filters: api.ListOptions, before: int | None
    ) -> tuple[list[api.TaskSummary], int | None]:
        """Returns the tasks, and the `before` of the next page if there is one."""
        page = await self._send(Call("GET", "/tasks", query={**filters, "before": before}))
        return page["tasks"], page["tasks"][-1]["id"] if page["next"] else None

    async def _wait(self, call: Call) -> Any:  # noqa: ANN401
        while True:
            current = await self._send(waiting(call, WAIT_S))
            if current["status"] not in OPEN:
                return current

    async def _with_whole_output(self, task: api.Task, call: Call) -> api.Task:
        """In place of a response above 1 MiB, the API gives the URL of a file."""
        for index, file in enumerate(task["files"]):
            if file["url"] == task["output"] and file["type"] == "application/json":
                task["output"] = await self._send(dataclasses.replace(call, path=f"/tasks/{task['id']}/files/{index}"))
        return task

    async def _with_outputs(self, job: api.Job, call: Call) -> api.JobResult:
        ids = [summary["id"] for summary in job["tasks"]]
        unread = collections.deque(ids)
        by_id: dict[int, api.Task] = {}

        async def read_tasks() -> None:
            for id in drain(unread):
                task = await self._send(dataclasses.replace(call, path=f"/tasks/{id}"))
                by_id[id] = await self._with_whole_output(task, call)

        try:
            await self._side_by_side(read_tasks, min(READERS, len(ids)))
        except BaseException:
            # A thread cannot be canceled, but it sends nothing after the deadline.
            call.deadline.expire()
            raise
        tasks = [by_id[id] for id in ids]
        steps = {task["step"]: task for task in tasks if task["step"] is not None}
        return cast(api.JobResult, {**job, "tasks": tasks, "steps": steps})


@overload
def successful_task(job: api.JobResult, step: str) -> api.Task | None: ...
@overload
def successful_task(job: api.Job, step: str) -> api.TaskSummary | None: ...
def successful_task(job: api.Job | api.JobResult, step: str) -> api.TaskSummary | None:
    """The task that has made this step's result: its own or its fallback's. None if neither has succeeded."""
    for task in job["tasks"]:
        if task["status"] == "SUCCEEDED" and step in (task["step"], task["fallback_for"]):
            return task
    return None


def waiting(call: Call, seconds: int) -> Call:
    return dataclasses.replace(call, query={"wait": seconds}, extra_seconds=seconds)


def state_of(job: api.Job) -> str:
    """A countdown alone is not a change."""
    tasks = [{**task, "left_s": None} for task in job["tasks"]]
    return json.dumps({**job, "tasks": tasks})


def has_reopened(job: api.Job, result: api.JobResult) -> bool:
    """Whether a restore or an operator has reopened a task while the outputs were read."""
    pairs = zip(job["tasks"], result["tasks"], strict=True)
    return any(before["status"] not in OPEN and after["status"] in OPEN for before, after in pairs)


def drain(ids: collections.deque[int]) -> Iterator[int]:
    """Several threads may drain one deque."""
    with contextlib.suppress(IndexError):
        while True:
            yield ids.popleft()


def get_file(task_id: int, index: int, range: str | None, statuses: tuple[int, ...]) -> Call:
    call = Call("GET", f"/tasks/{segment(task_id)}/files/{segment(index)}", streams=statuses)
    # HTTP lets a server ignore an invalid range.
    if range and is_header(range):
        call.headers["range"] = range
    return call


def post(path: str, key: str | None, order: Mapping[str, object]) -> Call:
    """The key goes into the body, since a header cannot carry every text."""
    return with_json("POST", path, {**order, "dedupe_key": key})


def with_json(method: str, path: str, value: Mapping[str, object]) -> Call:
    body = json.dumps(value, allow_nan=False).encode()
    return Call(method, path, headers={"content-type": "application/json"}, open_body=lambda: body)


def checked_key(key: str) -> str:
    if not isinstance(key, str) or not key.strip():
        raise ValueError("An order needs a str as its key, such as the id of your own record of it")
    return key


def segment(value: str | int) -> str:
    if value is None or value == "":
        raise ValueError(f"{value!r} cannot be a name or an id in a URL")
    # httpx would resolve "." and "..".
    return quote(str(value), safe="").replace(".", "%2E")


def is_header(text: str) -> bool:
    return text.isascii() and text.isprintable() and text == text.strip()


def opener(source: Any) -> tuple[Callable[[], Any], bool]:  # noqa: ANN401
    """Returns a function that gives the body, and whether it can do so again."""
    if isinstance(source, bytes | bytearray | memoryview):
        return lambda: bytes(source), True
    if isinstance(source, os.PathLike):
        return lambda: read_path(source), True
    if isinstance(source, AsyncIterable):
        return lambda: source, False
    if hasattr(source, "seekable") and source.seekable():
        return functools.partial(read_file, source, source.tell()), True
    if isinstance(source, str) or not isinstance(source, Iterable):
        raise TypeError("upload() takes bytes, a Path, a binary file, or an iterator of bytes")
    return lambda: iter(source), False


def read_file(file: IO[bytes], start: int) -> Iterator[bytes]:
    file.seek(start)
    while chunk := file.read(1 << 18):
        yield chunk


def read_path(path: os.PathLike[str]) -> Iterator[bytes]:
    with open(path, "rb") as file:
        yield from read_file(file, 0)
