"""The schemas of doc/openapi.json. tests/application/t_client_types.py compares the two."""

import os
from collections.abc import AsyncIterable, Iterable
from typing import IO, Any, Literal, NotRequired, Protocol, TypedDict

__all__ = [
    "Answer",
    "BudgetEvent",
    "BudgetEventData",
    "Cancellation",
    "Customer",
    "Decision",
    "Erasure",
    "Estimate",
    "Job",
    "JobEvent",
    "JobEventData",
    "JobResult",
    "KindEvent",
    "KindEventData",
    "Limit",
    "ListOptions",
    "NewJob",
    "NewLimit",
    "NewTask",
    "Reference",
    "RemainingTask",
    "Spending",
    "Step",
    "Task",
    "TaskEvent",
    "TaskEventData",
    "TaskFile",
    "TaskStatus",
    "TaskSummary",
    "UploadSource",
    "WebhookEvent",
    "WebhookHeaders",
]

TaskStatus = Literal["WAITING", "PENDING", "RUNNING", "SUBMITTED", "SUCCEEDED", "FAILED", "CANCELED", "OUTCOME_UNKNOWN"]


class TaskFile(TypedDict):
    # It needs the client's key, and may name public_url. Use download() or serve_file().
    url: str
    type: str | None
    bytes: int | None
    sha256: str | None
    name: str | None
    # Its unsigned address in the object store.
    store_url: str | None
    # A safety filter has replaced this picture.
    blacked_out: bool


class TaskSummary(TypedDict):
    """A task without its result, as in a job or a list."""

    id: int
    url: str
    kind: str
    # The vendor. None for a local program, and for a task that is no step until a host claims it.
    provider: str | None
    model: str | None
    # OUTCOME_UNKNOWN means parked: it may have been billed, and waits for a person.
    status: TaskStatus
    reason: str | None
    detail: str | None
    customer: str | None
    job_id: int | None
    step: str | None
    # The step in whose place this one runs.
    fallback_for: str | None
    # The task of the fallback that has taken this step's place. "reason" and "detail" say why.
    fell_back_to: int | None
    # A decision names the attempt that its author has seen.
    attempt: int
    # Why it is parked, has failed or was canceled, as a code such as "lost" or "moderated".
    cause: str | None
    # Why an expired step was not sent: outage, rate_limit, hold, limit, customer_limit or backlog.
    expiry_cause: str | None
    # From when resolve_task() can requeue it. None if it cannot, or if the time is not known yet.
    requeue_at: str | None
    progress: float | None
    progress_note: str | None
    left_s: int | None
    explanation: str | None
    retried_as: int | None
    cost_estimated: float | None
    cost_actual: float | None
    currency: str | None
    created_at: str
    finished_at: str | None
    files: list[TaskFile]


class Answer(TypedDict):
    """A text model's answer, whatever its vendor."""

    # The text without the model's thoughts.
    text: str | None
    # "truncated", "refused" or None.
    fault: str | None


class Task(TaskSummary):
    # The provider's response, or None if there is none.
    output: Any
    # None unless a text model has given a result.
    answer: Answer | None
    # The provider's refusal, or None.
    error: Any


class Cancellation(TaskSummary):
    cancel: Literal["canceled", "requested", "too_late", "ended"]


class Job(TypedDict):
    id: int
    url: str
    status: Literal["RUNNING", "SUCCEEDED", "FAILED", "CANCELED", "OUTCOME_UNKNOWN"]
    warnings: NotRequired[list[str]]
    # The amounts include replaced steps. They are None if the tasks have several currencies.
    spent: float | None
    # The part of spent that has no bill.
    estimated: float | None
    # What lost responses may have cost.
    at_risk: float | None
    currency: str | None
    tasks: list[TaskSummary]


class JobResult(TypedDict):
    """A job with each task's output."""

    id: int
    url: str
    status: Literal["RUNNING", "SUCCEEDED", "FAILED", "CANCELED", "OUTCOME_UNKNOWN"]
    warnings: NotRequired[list[str]]
    spent: float | None
    estimated: float | None
    at_risk: float | None
    currency: str | None
    tasks: list[Task]
    # The same tasks, by the names of their steps.
    steps: dict[str, Task]


class NewTask(TypedDict):
    kind: str
    input: dict[str, Any]
    model: NotRequired[str | None]
    priority: NotRequired[int | None]
    run_at: NotRequired[str | None]
    job_id: NotRequired[int | None]
    after: NotRequired[list[int] | None]
    customer: NotRequired[str | None]


Step = TypedDict(
    "Step",
    {
        "kind": str,
        # Any value in it may be a Reference.
        "input": NotRequired[dict[str, Any]],
        "model": NotRequired[str | None],
        "priority": NotRequired[int],
        "after": NotRequired[list[str]],
        # Under the same key, another value buys this step and its dependents again.
        "try": NotRequired[Any],
        # Attempts in all, 1 to 5. Only a failure that is known to have cost nothing is tried again.
        "attempts": NotRequired[int],
        # If it fails, its dependents go on without it, and the job can still succeed. Its task is FAILED.
        "optional": NotRequired[bool],
        # If it is still unsent this many seconds after it became ready, it fails as "expired", at no cost.
        "start_within": NotRequired[int],
        # It runs in place of that step, if that one was not sent or is known to have cost nothing.
        "fallback_for": NotRequired[str],
    },
)


class NewJob(TypedDict):
    steps: dict[str, Step]
    customer: NotRequired[str | None]


Reference = TypedDict(
    "Reference",
    {
        # A step's name, or what upload() has returned.
        "from": str,
        "as": Literal["url", "file", "base64", "upload", "answer", "text", "value", "auto"],
        "index": NotRequired[int],
        "at": NotRequired[str],
    },
)


class Estimate(TypedDict):
    cost: float | None
    currency: str | None
    based_on: str | None
    warnings: NotRequired[list[str]]


class Limit(TypedDict):
    name: str
    period: Literal["day", "month", "ever"]
    currency: str
    limit: float
    # The limit less what is spent or reserved. It may be negative.
    left: float
    # When the period ends.
    turns_at: str | None


class Spending(TypedDict):
    """None of the four amounts includes another."""

    kind: str
    currency: str
    # What vendors have billed, or an operator has entered.
    billed: float
    # For requests that have ended without a bill, including those that were given up.
    estimated: float
    # For requests in flight.
    reserved: float
    # What lost responses may have cost.
    at_risk: float
    attempts: int
    # The attempts that are in no amount, because their price is unknown.
    unpriced: int


class Customer(TypedDict):
    customer: str
    limits: list[Limit]
    # Only with a month.
    spending: NotRequired[list[Spending]]


class Decision(TypedDict):
    # "requeue" may pay a second time; "failed" gives the task up.
    action: Literal["requeue", "failed"]
    attempt: int
    # Who decides.
    actor: str


class NewLimit(TypedDict):
    amount: float
    # Which of several budgets for each customer it replaces.
    budget: NotRequired[str]


class RemainingTask(TypedDict):
    task_id: int
    reason: Literal["scheduled", "parked", "new", "sql_order", "batch"]
    detail: str


class Erasure(TypedDict):
    customer: str
    remaining: list[RemainingTask]
    held_attachments: list[str]


class TaskEventData(TypedDict):
    id: int
    kind: str
    model: str | None
    status: Literal["SUCCEEDED", "FAILED", "CANCELED", "OUTCOME_UNKNOWN"]
    reason: str | None
    customer: str | None
    job_id: int | None
    step: str | None
    dedupe_key: str | None
    idempotency_key: str | None
    blacked_out: bool
    cost_actual: float | None
    currency: str | None


class TaskEvent(TypedDict):
    type: Literal["task.succeeded", "task.failed", "task.canceled", "task.parked"]
    timestamp: str
    data: TaskEventData


class JobEventData(TypedDict):
    id: int
    customer: str | None
    dedupe_key: str | None
    idempotency_key: str | None
    status: Literal["SUCCEEDED", "FAILED", "CANCELED"]
    succeeded: int
    failed: int
    canceled: int
    blacked_out: int


class JobEvent(TypedDict):
    type: Literal["job.ended"]
    timestamp: str
    data: JobEventData


class KindEventData(TypedDict):
    kind: str
    reason: str
    detail: str | None


class KindEvent(TypedDict):
    type: Literal["kind.held"]
    timestamp: str
    data: KindEventData


class BudgetEventData(TypedDict):
    budget: str
    customer: str | None
    step: Literal["soft", "80 %", "100 %"]


class BudgetEvent(TypedDict):
    type: Literal["budget.threshold"]
    timestamp: str
    data: BudgetEventData


class ListOptions(TypedDict, total=False):
    status: TaskStatus
    kind: str
    job_id: int


WebhookEvent = TaskEvent | JobEvent | KindEvent | BudgetEvent


class WebhookHeaders(Protocol):
    def items(self) -> Iterable[tuple[str, str]]: ...


UploadSource = bytes | bytearray | memoryview | os.PathLike[str] | IO[bytes] | Iterable[bytes] | AsyncIterable[bytes]
