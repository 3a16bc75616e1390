"""An application that sees only jobs and their events, through the Python client and a webhook.

Half of its orders have an upload, and the others a link that is signed anew for each call.
It erases half of its customers, whose orders are repeated all the same.
"""

import base64
import datetime
import itertools
import json
import uuid
from typing import Any

import front
from harness import clients
from harness.clients import Answer, Call, Order
from harness.history import History
from mocks.server import Request, Scripted
from mocks.tls_vendor import PNG

SECRET = "whsec_" + base64.b64encode(b"the application's key for events").decode()
CLOUDFRONT = "https://shop.cdn.example/{photo}?Expires=1900000000&Signature={signature}&Key-Pair-Id=K2JCJMDEHXQW5F"
LINKS = (
    CLOUDFRONT,
    "https://shop.s3.example/{photo}?X-Amz-Expires=600&X-Amz-Signature={signature}",
    "https://shop.blob.example/photos/{photo}?sv=2026-02-06&sp=r&sig={signature}",
    "https://storage.example/shop/{photo}?X-Goog-Expires=600&X-Goog-Signature={signature}",
)
ENDED_JOBS = """SELECT j.id, j.dedupe_key AS key, s.status FROM payonce.job j
    JOIN payonce.api_job a ON a.job_id = j.id, payonce.job_status(j.id) s(status)
    WHERE NOT EXISTS (SELECT FROM payonce.open_tasks(j.id))"""


class Customer:
    """What the application's own database has."""

    numbers = itertools.count()

    def __init__(self) -> None:
        number = next(self.numbers)
        self.name = f"customer-{number}"
        self.link = None if number % 2 else LINKS[number // 2 % len(LINKS)]
        self.leaves = (number // 2 + number // 8) % 2 == 0
        self.upload: str | None = None
        self.has_left = False


customers: dict[str, Customer] = {}


def receiver(history: History) -> Scripted:
    def receive(request: Request) -> tuple[int, dict[str, str], bytes]:
        event = json.loads(request.body)
        emitted = datetime.datetime.fromisoformat(event["timestamp"]).timestamp() - history.epoch
        data = event["data"]
        history.add(
            "job_ended",
            emitted=round(emitted, 3),
            job=data["id"],
            key=data["dedupe_key"],
            status=data["status"],
            succeeded=data["succeeded"],
        )
        return 204, {}, b""

    return Scripted(receive)


def signed(link: str, name: str) -> str:
    return link.format(photo=f"{name}.png", signature=uuid.uuid4().hex)


def photo_for(payonce: Any, customer: Customer) -> Any:
    if customer.link:
        return signed(customer.link, customer.name)
    if not customer.upload:
        customer.upload = payonce.upload(
            PNG + customer.name.encode(), type="image/png", name="photo.png", customer=customer.name
        )
    return {"from": customer.upload, "as": "auto"}


def place(call: Call, order: Order, customer: Customer) -> Any:
    """As APPLICATION.md advises, it uploads the photo again only if payonce asks for it."""
    draw, tell = order.tags
    try:
        with front.connect(call) as payonce:
            steps = {
                "draw": {"kind": "picture", "input": order.input(draw) | {"image": photo_for(payonce, customer)}},
                "tell": {"kind": "chat", "input": order.input(tell, "chat"), "after": ["draw"]},
            }
            return payonce.create_job(order.key, {"steps": steps, "customer": customer.name})
    except Answer as answer:
        if "invalid attachment" in answer.detail:
            customer.upload, answer.state = None, "error"
        raise


def erase(call: Call, customer: Customer) -> None:
    customer.has_left = True
    with front.connect(call) as payonce:
        payonce.delete_customer(customer.name)


def await_picture(call: Call, task: int, customer: Customer) -> Any:
    """A failover can lose an erasure whose files are gone already.  The runbook says to repeat it."""
    try:
        return clients.await_task(call, task)
    except Answer as answer:
        if customer.has_left and "files_elsewhere" in (answer.detail or ""):
            erase(call, customer)
        raise


def by_application(call: Call, order: Order) -> Any:
    """A job that has vanished is an error, after which the order is repeated."""
    if order.tags[0] not in customers:
        customers[order.tags[0]] = Customer()
    customer = customers[order.tags[0]]
    job = place(call, order, customer)
    tasks = {task["step"]: task["id"] for task in job["tasks"]}
    call.accepted_job(job["id"])
    for tag, step in zip(order.tags, ("draw", "tell"), strict=True):
        call.accepted(tag, tasks[step])
    try:
        with front.connect(call) as payonce:
            payonce.wait_for_job(job["id"])
    except Answer as answer:
        if answer.state == "missing":
            call.site.history.add("vanished", tag=order.tags[0])
            answer.state = "error"
        raise
    drawn = await_picture(call, tasks["draw"], customer)
    if drawn.state not in ("result", "purged"):
        return drawn
    answers = dict(zip(order.tags, (drawn, clients.await_task(call, tasks["tell"])), strict=True))
    if customer.leaves and all(answer.state == "result" for answer in answers.values()):
        for tag in order.tags:
            call.site.history.add("erasing", tag=tag)
        erase(call, customer)
    return answers
