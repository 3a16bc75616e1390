"""The operations of the task API, and which of them may be repeated.

Each yields its calls and is sent their JSON, so that the synchronous and the asynchronous class can both run it.
"""

import dataclasses
import functools
import json
import math
import os
import time
from collections.abc import AsyncIterable, Callable, Generator, Iterable, Iterator, Mapping
from typing import IO, Any, TypeVar, cast
from urllib.parse import quote

import httpx

from . import _types as api
from ._requests import Call

T = TypeVar("T")
Steps = Generator[Call, Any, T]

OPEN = "WAITING", "PENDING", "RUNNING", "SUBMITTED"
# Below the usual idle timeout of a proxy.
WAIT_S = 25


def upload(
    source: api.UploadSource, *, customer: str | None = None, name: str | None = None, type: str | None = None
) -> Steps[str]:
    """Stores a file, and returns the `from` of a reference to it. An iterator or a pipe is sent only once."""
    if type and not is_header(type):
        raise ValueError(f"{type!r} is not a media type")
    call = Call("POST", "/attachments", query={"customer": customer, "name": name}, extra_seconds=300)
    call.headers = {"content-type": type} if type else {}
    call.open_body, can_reopen = opener(source)
    call.repeat = "limited" if can_reopen else "never"
    attachment = yield call
    return str(attachment["from"])


def estimate(order: api.NewTask | api.NewJob, *, key: str | None = None) -> Steps[api.Estimate]:
    """With a job's key, the cost is what that edit of the job would buy."""
    return cast(api.Estimate, (yield post("/estimate", key, order)))


def create_task(key: str, task: api.NewTask) -> Steps[api.TaskSummary]:
    """Orders a task once, however often it is called with this key."""
    return cast(api.TaskSummary, (yield post("/tasks", checked_key(key), task)))


def get_task(id: int) -> Steps[api.Task]:
    call = Call("GET", f"/tasks/{segment(id)}")
    return (yield from with_whole_output((yield call), call))


def wait_for_task(id: int, *, timeout: float = math.inf) -> Steps[api.Task]:
    """Returns when the task has ended or is parked, however long the gateway is away, or raises TimeoutError."""
    call = Call("GET", f"/tasks/{segment(id)}", "forever", deadline=time.monotonic() + timeout)
    task = yield from wait(call)
    return (yield from with_whole_output(task, call))


def cancel_task(id: int) -> Steps[api.Cancellation]:
    return cast(api.Cancellation, (yield Call("POST", f"/tasks/{segment(id)}/cancel", "never")))


def retry_task(id: int) -> Steps[api.TaskSummary]:
    """Buys a failed or canceled task again. Each call for this id returns the same new task."""
    return cast(api.TaskSummary, (yield Call("POST", f"/tasks/{segment(id)}/retry")))


def create_job(key: str, job: api.NewJob) -> Steps[api.Job]:
    """Orders a job once. Other steps under the same key are an edit, which buys what has changed."""
    return cast(api.Job, (yield post("/jobs", checked_key(key), job)))


def get_job(id: int) -> Steps[api.Job]:
    """Reads a job's state in one request, without its outputs."""
    return cast(api.Job, (yield Call("GET", f"/jobs/{segment(id)}")))


def get_job_result(id: int) -> Steps[api.JobResult]:
    """Reads a job with the outputs that it has now."""
    call = Call("GET", f"/jobs/{segment(id)}")
    return (yield from with_outputs((yield call), call))


def wait_for_job(id: int, *, timeout: float = math.inf) -> Steps[api.JobResult]:
    """Like wait_for_task(). A job is parked once nothing runs and one of its tasks is parked."""
    call = Call("GET", f"/jobs/{segment(id)}", "forever", deadline=time.monotonic() + timeout)
    job = yield from wait(call)
    return (yield from with_outputs(job, call))


def cancel_job(id: int) -> Steps[api.Job]:
    return cast(api.Job, (yield Call("POST", f"/jobs/{segment(id)}/cancel", "never")))


def retry_job(id: int) -> Steps[api.Job]:
    """Buys the failed and canceled steps again, at each call. After an UnavailableError, read the job first."""
    return cast(api.Job, (yield Call("POST", f"/jobs/{segment(id)}/retry", "never")))


def delete_customer(name: str) -> Steps[api.Erasure]:
    """Cancels and erases this client's tasks and uploads of a customer."""
    return cast(api.Erasure, (yield Call("DELETE", f"/customers/{segment(name)}")))


def list_page(filters: api.ListOptions, before: int | None) -> Steps[tuple[list[api.TaskSummary], int | None]]:
    """Returns the tasks, and the `before` of the next page if there is one."""
    page = yield Call("GET", "/tasks", query={**filters, "before": before})
    return page["tasks"], page["tasks"][-1]["id"] if page["next"] else None


def open_file(task_id: int, index: int, range: str | None, statuses: tuple[int, ...]) -> Steps[httpx.Response]:
    call = Call("GET", f"/tasks/{segment(task_id)}/files/{segment(index)}", streams=statuses)
    # HTTP lets a server ignore an invalid range.
    if range and is_header(range):
        call.headers["range"] = range
    return cast(httpx.Response, (yield call))


def open_own_file(customer: str, task_id: int, index: int, range: str | None) -> Steps[httpx.Response]:
    task = yield Call("GET", f"/tasks/{segment(task_id)}")
    if not customer or task["customer"] != customer:
        return httpx.Response(404)
    return (yield from open_file(task_id, index, range, (200, 206, 416)))


def wait(call: Call) -> Steps[Any]:
    while True:
        current = yield dataclasses.replace(call, query={"wait": WAIT_S}, extra_seconds=WAIT_S)
        if current["status"] not in OPEN:
            return current


def with_whole_output(task: api.Task, call: Call) -> Steps[api.Task]:
    """In place of a response above 1 MiB, the API gives the URL of a file."""
    for index, file in enumerate(task["files"]):
        if file["url"] == task["output"] and file["type"] == "application/json":
            task["output"] = yield dataclasses.replace(call, path=f"/tasks/{task['id']}/files/{index}")
    return task


def with_outputs(job: api.Job, call: Call) -> Steps[api.JobResult]:
    tasks = []
    for summary in job["tasks"]:
        task = yield dataclasses.replace(call, path=f"/tasks/{summary['id']}")
        tasks.append((yield from with_whole_output(task, call)))
    steps = {task["step"]: task for task in tasks if task["step"] is not None}
    return cast(api.JobResult, {**job, "tasks": tasks, "steps": steps})


def post(path: str, key: str | None, order: Mapping[str, object]) -> Call:
    """The key goes into the body, since a header cannot carry every text."""
    body = json.dumps({**order, "dedupe_key": key}, allow_nan=False).encode()
    return Call("POST", path, headers={"content-type": "application/json"}, open_body=lambda: body)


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
