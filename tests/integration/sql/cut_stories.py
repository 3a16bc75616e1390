"""Stories for t_every_cut.py, and the shop, supervisor and vendor that act them out in SQL.

An order is known by the tag in its input.  Its estimate is 1, or 0.5 in a vendor batch, and its bill is twice that.
"""

import dataclasses
import itertools
import json
import time

from harness import job_rig

DONE = {"op": "done", "result": '{"output": {"text": "a fox"}, "artifacts": []}', "cost": 2, "currency": "USD"}
FREE = {"op": "fail", "reason": "failed_by_provider", "detail": "out of memory", "cost": 0, "currency": "USD"}
CANCELED = FREE | {"reason": "canceled_by_provider"}
LINES = {
    "done": {"status": "SUCCEEDED", "cost": 1, "currency": "USD", "result": json.loads(DONE["result"])},
    "expired": {"status": "PENDING"},
    "error": {"status": "PENDING", "reason": "batch_retry", "cost": 0},
}
CLAIM = """SELECT (payonce.with_rows(c)).* FROM test.claim('a', '{clip,text-vendor-batch}', '{p,p.batch}', '{m,m}',
    '{9,9}', 3600, true) c"""
numbers = itertools.count(1)


@dataclasses.dataclass
class World:
    """What survives a restore: the shop's orders, the hosts' receipts, and the vendor's requests."""

    db: object
    orders: list = dataclasses.field(default_factory=list)
    receipts: list = dataclasses.field(default_factory=list)
    polls: dict = dataclasses.field(default_factory=dict)  # what a poll of each request id finds
    paid: set = dataclasses.field(default_factory=set)  # the tags that may have been billed
    commits: int = 0

    def commit(self, statement, *values):
        result = self.db.execute(statement, *values)
        self.cut()
        return result

    def cut(self):
        self.commits += 1
        self.db.execute(f"SAVEPOINT copy_{self.commits}")

    def order(self, statement, *values):
        self.orders.append((statement, *values))
        return int(self.commit(statement, *values))

    def task(self, tag="a", kind="clip"):
        return self.order(
            "SELECT payonce.enqueue(%s, %s, customer => 'ann', dedupe_key => %s)", kind, {"tag": tag}, tag
        )

    def job(self, **steps):
        return self.order("SELECT payonce.enqueue_job(%s, 'job', 'ann')", {"steps": steps})

    def claim_all(self):
        self.db.execute("""UPDATE payonce.generation_task SET due = true, run_at = now()
            WHERE status = 'PENDING' AND NOT due;
            UPDATE payonce.batch_queue SET not_before = NULL; SELECT payonce.gather('a', 'text')""")
        return self.db.rows(CLAIM)

    def claim(self):
        (task,) = self.claim_all()
        self.cut()
        return task

    def write(self, task, **change):
        changes = json.dumps([change | {"id": task["id"], "token": task["lease_token"]}])
        assert self.db.rows("SELECT FROM payonce.write_carriers('a', %s) WHERE NOT is_busy", changes), change

    def step(self, task, **change):
        self.write(task, **change)
        self.cut()

    def send(self, says, finds=None, reserves=1, **facts):
        """Claims and marks the next task, and writes its receipt.  An accepted request gets its id on the row."""
        task = self.claim()
        bounds = json.dumps({"bounds": [{} for _ in tags_of(task)]})
        self.step(task, op="mark", cost=reserves, currency="USD", is_quoted=reserves != 1, rows=bounds)
        request_id = f"request {next(numbers)}" if says == "submitted" else None
        self.receipts.append(job_rig.receipt(task, says, sent_s=int(time.time()), request_id=request_id, **facts))
        if says in ("submitted", "result", "sent") and finds not in (FREE, CANCELED):
            self.paid |= {tag for n, tag in enumerate(tags_of(task)) if is_billable(finds, n)}
        if request_id:
            self.polls[request_id] = finds
            self.step(task, op="record", request_id=request_id, deadline_s=600)
        return task | {"remote_request_id": request_id}

    def buy(self, finds):
        task = self.send("submitted", finds)
        self.poll(task, self.step)
        return task

    def poll(self, task, write):
        finds = self.polls[task["remote_request_id"]]
        if isinstance(finds, dict):
            write(task, **finds)
        elif finds:
            # As a worker does, it reads only the lines of the rows that it was given.
            wanted = [(n, row) for n, row in enumerate(json.loads(task["input"])["rows"], 1) if row]
            lines = [LINES[finds[n - 1]] | {"n": n, "task": row["task"]} for n, row in wanted if finds[n - 1] in LINES]
            missing = [n for n, _ in wanted if finds[n - 1] == "missing"]
            write(task, op="result", result=json.dumps({"lines": lines}))
            write(task, op="done", result=json.dumps({"output": {"missing": missing}}))

    def decide(self, task, action, request_id=None, cost=None):
        decision = "SELECT payonce.resolve(%s, %s, 'bob', 'why', %s, cost => %s, force => true)"
        self.commit(decision, task, action, request_id, cost)

    def recover(self):
        """Does what a supervisor would, until only requests in flight are left.  Returns the tags that it would buy."""
        bought = set()
        self.db.execute("SELECT test.end_leases('a')")
        while tasks := self.claim_all():
            for task in tasks:
                if task["has_result"]:
                    self.write(task, op="done")
                elif task["remote_request_id"]:
                    self.poll(task, self.write)
                elif task["is_marked"]:
                    self.write(task, op="park", reason="died_in_send_window")
                else:
                    bought |= set(tags_of(task))
        return bought


def tags_of(task):
    given = json.loads(task["input"])
    if task["provider"] == "p.batch":
        return [json.loads(row["input"])["tag"] for row in given.get("rows", [])]
    return [given["tag"]]


def is_billable(finds, n):
    return not isinstance(finds, list) or finds[n] in ("done", "missing")


def step(tag, **members):
    return {"kind": "clip", "input": {"tag": tag}} | members


# Attempts after which the task is sent again.


def lost_response(w, **decision):
    task = w.send("sent")
    w.step(task, op="park", reason="no_answer")
    w.decide(task["id"], "requeue", **decision)


def poll_deadline(w):
    task = w.send("submitted")
    w.step(task, op="park", reason="poll_deadline")
    w.decide(task["id"], "requeue")


def rate_limit(w, reason="throttled"):
    w.step(w.send("throttled"), op="release", reason=reason, is_unsent=True)


def never_sent(w):
    w.step(w.send("unsent"), op="release", reason="unsent", is_unsent=True)


def free_failure(w):
    w.buy(FREE)


# Last attempts.


def delivered(w):
    w.buy(DONE)


def answered(w):
    w.step(w.send("result", **{name: DONE[name] for name in ("result", "cost", "currency")}), **DONE)


def accepted(w):
    w.send("submitted")


def in_flight(w):
    w.send("sent")


def refused(w):
    w.step(w.send("rejected"), op="reject", reason="rejected")


def canceled_in_the_queue(w):
    w.commit("SELECT payonce.cancel(id) FROM payonce.generation_task WHERE status = 'PENDING' AND kind = 'clip'")


def canceled_at_the_vendor(w):
    task = w.send("submitted", CANCELED)
    w.commit("SELECT payonce.cancel(%s)", task["id"])
    w.poll(task, w.step)


def canceled_too_late(w):
    task = w.send("submitted", DONE)
    w.commit("SELECT payonce.cancel(%s)", task["id"])
    w.poll(task, w.step)


def given_up(w, **decision):
    task = w.send("sent")
    w.step(task, op="park", reason="no_answer")
    w.decide(task["id"], "failed", **decision)


# Orders.


def task(w):
    w.task()


def step_with_attempts(w):
    w.job(clip=step("a", attempts=3))


def pair(w):
    """Both steps have one tag, since at most one may be billed."""
    spare = {"kind": "clip", "input": {"tag": "a", "is_spare": True}, "fallback_for": "picture"}
    w.job(picture=step("a", start_within=600), spare=spare)


def expiry(w):
    w.db.execute("UPDATE payonce.generation_task SET start_by = now() WHERE status = 'PENDING' AND step = 'picture'")
    w.commit("SELECT payonce.expire_steps('a', clock_timestamp())")


def rows(w):
    w.task("a", "text")
    w.task("b", "text")


def vendor_batch(*lines):
    def sent(w):
        w.buy(list(lines))

    sent.__name__ = f"vendor_batch({', '.join(lines)})"
    return sent


def vendor_is_busy(w):
    rate_limit(w, "http_429_busy")


def row_requeued(w):
    w.decide(w.db.execute("SELECT id FROM payonce.generation_task WHERE dedupe_key = 'b'"), "requeue")


def taken_back(finds):
    """The wrong request costs as much as the lost one's estimate, so a lost take-back leaves the same sum."""

    def wrong_id(w):
        task = w.send("sent")
        w.step(task, op="park", reason="no_answer")
        w.polls["wrong"] = finds
        w.decide(task["id"], "adopt", "wrong")
        w.poll(w.claim(), w.step)
        w.decide(task["id"], "unadopt")
        w.decide(w.db.execute("SELECT id FROM payonce.parked"), "requeue")

    wrong_id.__name__ = "taken_back_after_its_result" if finds else "taken_back"
    return wrong_id


EARLIER = lost_response, poll_deadline, rate_limit
LAST = delivered, answered, accepted, in_flight, refused, rate_limit
CANCELS = canceled_in_the_queue, canceled_at_the_vendor, canceled_too_late
STORIES = {
    "tasks": [
        *((task, last) for last in (*LAST, never_sent, given_up)),
        *((task, *attempts) for attempts in itertools.product(EARLIER, LAST[:-1])),
        (task, rate_limit, rate_limit),
        (task, never_sent, delivered),
        (task, lost_response, rate_limit, delivered),
        (task, rate_limit, poll_deadline, answered),
    ],
    "cancels": [
        *((task, cancel) for cancel in CANCELS),
        (task, lost_response, canceled_at_the_vendor),
        (task, lost_response, canceled_too_late),
        (task, rate_limit, canceled_in_the_queue),
    ],
    "attempts": [
        (step_with_attempts, free_failure, free_failure, delivered),
        (step_with_attempts, free_failure, free_failure, free_failure),
        (step_with_attempts, free_failure, lost_response, delivered),
        (step_with_attempts, lost_response, free_failure, in_flight),
        (step_with_attempts, rate_limit, free_failure, accepted),
    ],
    "fallbacks": [
        (pair, delivered),
        (pair, in_flight),
        (pair, free_failure, delivered),
        (pair, expiry, delivered),
        (pair, rate_limit, expiry, in_flight),
        (pair, lost_response, expiry, delivered),
        (pair, free_failure, lost_response, delivered),
    ],
    "take-backs": [
        (task, taken_back(None), delivered),
        (task, taken_back(DONE | {"cost": 1}), delivered),
        (task, lost_response, taken_back(DONE | {"cost": 1}), delivered),
    ],
    "vendor batches": [
        (rows, vendor_batch("done", "done")),
        (rows, in_flight),
        (rows, vendor_batch("done", "expired"), vendor_batch("done")),
        (rows, vendor_batch("error", "expired"), accepted),
        (rows, vendor_is_busy, vendor_batch("done", "done")),
        (rows, rate_limit, vendor_batch("done", "done")),
        (rows, lost_response, vendor_batch("done", "done")),
        (rows, vendor_batch("done", "missing"), row_requeued, vendor_batch("done")),
    ],
}
