"""The ways to order from payonce.  Each records what its caller saw, as an answer for each tag.

An answer's state is one of:

    result      with the content that the caller received
    unknown     the outcome is unknown: 424 or OUTCOME_UNKNOWN
    failed, canceled
    missing     payonce does not know the task, job or batch
    purged      its content was erased
    error       worth another try: no connection, a 502 or 503, a held kind, a broken stream
    left        the caller gave up
    unexpected  anything else
"""

import base64
import contextlib
import csv
import dataclasses
import http.client
import itertools
import json
import pathlib
import re
import ssl
import subprocess
import threading
import time
import urllib.parse
import uuid

from harness import postgres, processes, web
from harness.history import describe
from harness.installation import KINDS

PATHS = {
    "chat": "/v1/chat/completions",
    "claude": "/v1/messages",
    "image": "/v1/images/generations",
    "picture": f"/v1/models/{KINDS['picture'][1]}/predictions",
}
STATES = {"FAILED": "failed", "CANCELED": "canceled", "OUTCOME_UNKNOWN": "unknown"}
POLL_SECONDS = 0.4
FOREIGN_KEY_VIOLATION = "23503"


@dataclasses.dataclass
class Order:
    way: str  # a key of WAYS
    kind: str
    tags: list  # one for each purchase
    key: str | None = None
    words: str = ""  # for the vendor
    run_at: float | None = None  # SQL: Unix time
    after: int | None = None  # SQL: the task that it waits for
    cancels: bool = False  # SQL: it is canceled right away
    tasks: dict = dataclasses.field(default_factory=dict)  # the latest number for each tag
    prediction: str | None = None
    refused: str | None = None  # the tag that the audit's vendor always refuses

    def input(self, tag=None, kind=None):
        prompt = f"{tag or self.tags[0]} {self.words}".strip()
        prompt += " refused" * ((tag or self.tags[0]) == self.refused)
        messages = {"messages": [{"role": "user", "content": prompt}]}
        return {"chat": messages, "claude": messages | {"max_tokens": 100}}.get(kind or self.kind, {"prompt": prompt})


class Answer(Exception):
    """Raised where a way finds that there will be no result."""

    def __init__(self, state, content=None, detail=None):
        self.state, self.content, self.detail = state, content, detail and str(detail)[:300]


def result(content):
    return Answer("result", describe(content))


class Client:
    """An application with a gateway key and a database session."""

    numbers = itertools.count(1)

    def __init__(self, site, balancer, name, sdk=None):
        self.site, self.balancer, self.name, self.key = site, balancer, name, site.keys[name]
        self.db = postgres.Session(site.cluster.conninfo("app"))
        self.sdk = sdk and sdk(self)

    def place(self, order, patience=None):
        """Places or repeats an order, and waits for it.  Returns the answer for each tag."""
        call = Call(self, order, patience)
        self.site.history.add("call", call=call.number, tags=order.tags, patience=patience)
        answers = call.use_way()
        if isinstance(answers, Answer):
            answers = dict.fromkeys(order.tags, answers)
        for tag, answer in answers.items():
            self.site.history.add("answer", call=call.number, tag=tag, **vars(answer))
        return answers


class Call:
    """One use of a way, with all its requests."""

    def __init__(self, client, order, patience):
        self.client, self.order, self.patience = client, order, patience
        self.site, self.number, self.request = client.site, next(client.numbers), None
        self.prefix = ""  # of a named run

    def use_way(self):
        """An answer, or one for each tag."""
        try:
            return WAYS[self.order.way](self, self.order)
        except Answer as answer:
            return answer
        except (*web.FAILURES, postgres.Unavailable) as error:
            has_left = self.patience and isinstance(error, TimeoutError)
            return Answer("left" if has_left else "error", detail=repr(error))
        except (postgres.Refused, LookupError, TypeError, ValueError) as error:
            return Answer("purged" if str(error).startswith("PO410") else "unexpected", detail=repr(error))

    def accepted(self, tag, task):
        if self.order.tasks.get(tag) != int(task):
            self.order.tasks[tag] = int(task)
            self.site.history.add("number", of="task", number=int(task), tag=tag)

    def accepted_job(self, job):
        self.site.history.add("number", of="job", number=int(job), tag=self.order.tags[0])

    def attempt(self, path):
        self.replied(None, {})
        host = self.client.balancer.pick()
        self.request = {"host": host.name, "path": path, "began": self.site.history.now()}
        return host

    def replied(self, status, headers):
        if self.request:
            self.site.history.add("request", call=self.number, status=status, **self.request)
        if "x-payonce-task" in headers and self.request["path"] in PATHS.values():
            self.accepted(self.order.tags[0], headers["x-payonce-task"])
        self.request = None

    def http(self, path, body=None):
        """The body of a successful response."""
        headers = {"authorization": f"Bearer {self.client.key}"}
        if path == PATHS["claude"]:
            headers = {"x-api-key": self.client.key, "anthropic-version": "2023-06-01"}
        if body and self.order.key:
            headers["idempotency-key"] = self.order.key
        response = web.request(self, path, body, headers, self.patience, self.prefix)
        if response.status >= 300:
            raise refusal(response.status, response.body.decode(errors="replace"))
        return response.body

    def download(self, url):
        parts = urllib.parse.urlsplit(url)
        if parts.scheme == "data":
            return base64.b64decode(url.partition(",")[2])
        if not url.startswith(self.site.vendor.url + "/"):
            return self.http(parts.path)
        trust = ssl.create_default_context(cafile=self.site.vendor.certificate)
        with contextlib.closing(http.client.HTTPSConnection(parts.netloc, context=trust)) as vendor:
            vendor.request("GET", parts.path)
            response = vendor.getresponse()
            if response.status != 200:
                raise Answer("error", detail=f"the vendor's {response.status}")
            return response.read()


def refusal(status, body):
    for pattern, state in [
        (r"424 .*outcome_unknown", "unknown"),
        (r"424 .*(kind_held|files_elsewhere)|50[23] ", "error"),
        (r"404 .*no_such_(request|object)", "missing"),
        (r"410 .*purged", "purged"),
        (r"(400 |424 .*http_400).*\binvalid\b", "failed"),
    ]:
        if re.match(pattern, f"{status} {body}", re.DOTALL):
            return Answer(state, detail=f"{status} {body}")
    return Answer("unexpected", detail=f"{status} {body}")


def text_of(output):
    if "choices" in output:
        return output["choices"][0]["message"]["content"]
    return output["content"][0]["text"]


def content_of(site, stored):
    """The file or text in the result column of a succeeded task."""
    if files := [a["store_url"] for a in stored.get("artifacts", []) if "store_url" in a]:
        return site.store.objects.get(urllib.parse.urlsplit(files[0]).path, b"")
    if "stream" in stored:
        return text_of_stream(stored["stream"])
    return text_of(stored["output"])


def text_of_stream(stream):
    if not re.search(r"(\[DONE\]|message_stop\"})\s*$", stream):
        raise Answer("unexpected", detail="a stream ended cleanly without its final event")
    events = [json.loads(data) for data in re.findall(r"(?m)^data: ?({.*)", stream)]
    deltas = [e["choices"][0]["delta"] if e.get("choices") else e.get("delta", {}) for e in events]
    return "".join(delta.get("content") or delta.get("text") or "" for delta in deltas)


def by_sql(call, order):
    db, tag = call.client.db, order.tags[0]
    try:
        task = db.execute(
            """SELECT payonce.enqueue(%s, %s, dedupe_key => %s, run_at => to_timestamp(%s),
                after => %s, customer => %s)""",
            order.kind,
            order.input(),
            f"{call.client.name} {order.key}",
            order.run_at,
            order.after and {order.after},
            call.client.name,
        )
    except postgres.Refused as error:
        if not (order.after and str(error).startswith(FOREIGN_KEY_VIOLATION)):
            raise
        order.after = None  # It was purged.
        return by_sql(call, order)
    call.accepted(tag, task)
    if order.cancels:
        call.site.history.add("canceling", tag=tag)
        call.site.history.add("cancel", tag=tag, verdict=db.execute("SELECT payonce.cancel(%s)", task))
    while not (answer := task_answer(call, task)):
        time.sleep(POLL_SECONDS)
    return answer


def task_answer(call, task):
    """What SQL shows of a task; None while it is open."""
    rows = call.client.db.try_rows("SELECT status, reason, result FROM payonce.generation_task WHERE id = %s", task)
    if rows == []:
        return Answer("missing")
    if rows and rows[0]["status"] == "SUCCEEDED":
        stored = rows[0]["result"]
        return Answer("purged") if "purged" in stored else result(content_of(call.site, stored))
    if rows and rows[0]["status"] in STATES:
        return Answer(STATES[rows[0]["status"]], detail=rows[0]["reason"])
    return None


def by_gateway(call, order):
    body = order.input() | {"model": KINDS[order.kind][1]}
    if order.way == "stream":
        body["stream"] = True
    if call.client.sdk:
        return result(call.client.sdk.create(call, order.kind, body))
    data = call.http(PATHS[order.kind], body)
    if order.way == "stream":
        return result(text_of_stream(data.decode()))
    if order.kind == "image":
        return result(base64.b64decode(json.loads(data)["data"][0]["b64_json"]))
    return result(text_of(json.loads(data)))


def by_polling(call, order):
    # Without a key, a second create after a delivered one would be a second order.
    if order.key or not order.prediction:
        order.prediction = json.loads(call.http(PATHS["picture"], {"input": order.input()}))["id"]
        call.site.history.add("delivered", tag=order.tags[0])
    while True:
        prediction = json.loads(call.http(f"/v1/predictions/{order.prediction}"))
        if prediction["status"] == "succeeded":
            return result(call.download(prediction["output"]))
        if prediction["status"] in ("failed", "canceled"):
            return Answer(prediction["status"], detail=prediction.get("error"))
        time.sleep(POLL_SECONDS)


def send(call, method, path, body=None):
    """One request to the task API with a raw body, without a retry."""
    path = "/payonce/v1" + path
    headers = {"authorization": f"Bearer {call.client.key}", "content-type": "image/png"}
    connection = http.client.HTTPConnection("127.0.0.1", call.attempt(path).port, timeout=600)
    try:
        connection.request(method, path, body, headers)
        reply = connection.getresponse()
        call.replied(reply.status, reply.headers)
        text = reply.read().decode()
    finally:
        call.replied(None, {})
        connection.close()
    if reply.status >= 300:
        raise refusal(reply.status, text)
    return json.loads(text)


def await_task(call, number):
    while True:
        task = json.loads(call.http(f"/payonce/v1/tasks/{number}?wait=60"))
        if task["status"] in STATES:
            return Answer(STATES[task["status"]], detail=task["reason"])
        if task["status"] == "SUCCEEDED" and not task["files"] and not task["output"]:
            return Answer("purged")
        if task["status"] == "SUCCEEDED":
            files = [file["url"] for file in task["files"] if file["type"] == "image/png"]
            return result(call.download(files[0]) if files else text_of(task["output"]))


def by_api(call, order):
    task = json.loads(call.http("/payonce/v1/tasks", {"kind": order.kind, "input": order.input()}))
    call.accepted(order.tags[0], task["id"])
    return await_task(call, task["id"])


def by_job(call, order):
    """A file, a local copy of it, and then a text."""
    draw, tell = order.tags
    job = json.loads(
        call.http(
            "/payonce/v1/jobs",
            {
                "steps": {
                    "draw": {"kind": order.kind, "input": order.input(draw)},
                    "copy": {"kind": "copy", "after": ["draw"]},
                    "tell": {"kind": "claude", "input": order.input(tell, "claude"), "after": ["copy"]},
                }
            },
        )
    )
    steps = {task["step"]: task["id"] for task in job["tasks"]}
    call.accepted_job(job["id"])
    call.accepted(draw, steps["draw"])
    call.accepted(tell, steps["tell"])
    first = await_task(call, steps["draw"])
    if first.state != "result":
        return first
    return {draw: await_task(call, steps["copy"]), tell: await_task(call, steps["tell"])}


def batch_directory(call, order):
    return call.site.workstation.dir / f"{call.client.name}-{order.key}"


def by_batch(call, order, options=(), read_row=None):
    top = batch_directory(call, order)
    sheet = top.with_suffix(".csv")
    sheet.write_text("name,prompt\n" + "".join(f"{tag},{order.input(tag, 'image')['prompt']}\n" for tag in order.tags))
    report = top / "results.csv"
    report.unlink(missing_ok=True)
    process = processes.start(
        *call.site.workstation.command("batch", order.kind, sheet, "--out", top, "--yes", *options),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    if call.patience:
        threading.Timer(call.patience, process.kill).start()
    output = process.communicate()[0]
    for job in re.findall(r"(?m)^job +(\d+)$", output):
        call.accepted_job(job)
    if process.returncode != 0 and not report.exists():
        if call.patience and process.returncode == -9:
            return Answer("left")
        state = "missing" if "was purged" in output else "error"
        return Answer(state if process.returncode == 1 else "unexpected", detail=output[-300:])
    rows = {row["name"]: row for row in csv.DictReader(report.read_text(encoding="utf-8-sig").splitlines())}
    return {tag: (read_row or batch_row)(call, tag, rows.get(tag), top, process.returncode) for tag in order.tags}


def batch_row(call, tag, row, top, status):
    if row:
        call.accepted(tag, row["task"])
    if (file := pathlib.Path(top, f"{tag}.png")).exists():
        return result(file.read_bytes())
    if status == 0:
        return Answer("unexpected", detail="the batch exited with 0 without this file")
    states = {"parked": "unknown", "failed": "failed", "canceled": "canceled"}
    return Answer(states.get(row and row["status"], "error"), detail=row)


def by_run(call, order):
    """One attempt of a program without keys.  With limited patience it is killed on the way."""
    call.prefix = f"/run/{order.key}/{uuid.uuid4()}"
    answers, last = {}, result("")
    for n, tag in enumerate(order.tags):
        way = {"picture": "polled", "image": "plain"}.get(order.kind, ("plain", "stream")[n % 2])
        call.order = Order(way, order.kind, [tag], words=order.words, tasks=order.tasks)
        if last.state == "result" and call.patience and n == len(order.tags) - 1:
            last = Answer("left")
        elif last.state == "result":
            last = call.use_way()
        answers[tag] = last
    return answers


WAYS = {
    "run": by_run,
    "sql": by_sql,
    "plain": by_gateway,
    "stream": by_gateway,
    "polled": by_polling,
    "api": by_api,
    "job": by_job,
    "batch": by_batch,
}
