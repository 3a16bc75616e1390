"""Forges a violation of each rule, and its allowed neighbor, in a small correct history."""

import collections
import itertools
import signal
import unittest
import unittest.mock

import faults
import forgery
import totals
import verdict
from harness import processes

WAYS = "sql", "plain", "stream", "polled", "api", "job", "batch", "run"


class Forged:
    """Each way in has served a few orders twice, and a caller has left.  The lease is 5 s."""

    def __init__(self):
        self.events, self.calls = [], itertools.count(1)
        self.add(
            0,
            "run",
            seed=1,
            faults=["reload"],
            lanes=["host"],
            seconds=2,
            lease=5,
            ways=WAYS,
            decided=["claude"],
            content_days=20,
        )
        self.fault(1, 1, "reload", host="north")
        for number, way in enumerate(WAYS, 101):
            tag = f"tag{number}"
            self.order(1, tag, way, client=("ann", "bob")[number % 2])
            self.charge(1, tag, number)
            self.call(1, 2, tag)
            self.call(2, 3, tag)
            self.row(number, tag)
        self.order(1, "tag100", "plain", key=None)
        self.call(1, 2, "tag100", "left")
        self.add(99, "phase", name="done")

    def add(self, at, event, **fields):
        self.events.append({"at": at, "event": event, **fields})
        return self

    def drop(self, **fields):
        self.events = [event for event in self.events if not fields.items() <= event.items()]
        return self

    def order(self, at=10, tag="tag1", way="sql", key="k", client="ann", is_old=False, tags=(), kind="chat", age=10):
        return self.add(
            at,
            "order",
            tag=tag,
            tags=tags or [tag],
            way=way,
            key=key,
            client=client,
            kind=kind,
            is_old=is_old,
            age=age * is_old,
            is_batch=way == "batch",
        )

    def charge(self, at=11, tag="tag1", task=1, content="good"):
        return self.add(at, "charge", tag=tag, task=task, host="north", content=f"{tag} {content}")

    def gone(self, at=21):
        return self.add(at, "gone", tag="tag1", task=1, began=at - 0.2)

    def call(self, began=10, ended=12, tag="tag1", state="result", content=None, detail=None):
        number = next(self.calls)
        self.add(began, "call", call=number, tags=[tag], patience=1 if state == "left" else None)
        if ended:
            self.add(
                ended,
                "answer",
                call=number,
                tag=tag,
                state=state,
                detail=detail,
                content=content or (f"{tag} good" if state == "result" else None),
            )
        return self

    def number(self, at, number, tag="tag1", of="task"):
        return self.add(at, "number", of=of, number=number, tag=tag)

    def row(self, task=1, tag="tag1", status="SUCCEEDED", **fields):
        return self.add(
            90,
            "row",
            **{
                "id": task,
                "tag": tag,
                "kind": "chat",
                "status": status,
                "parents": [],
                "content": f"{tag} good" if status == "SUCCEEDED" else None,
                "reason": None,
                "detail": None,
                "created": 10,
                "marked": 11,
                "parked": 20,
                "is_open": status == "RUNNING",
                "is_stranded": False,
                **fields,
            },
        )

    def fault(self, began, ended, name, host=None, **facts):
        return self.add(ended, "fault", name=name, lane=faults.FAULTS[name].lane, began=began, host=host, **facts)

    def failover(self, *kept, cancels=()):
        kept = [*kept, *(f"tag{number}" for number in range(100, 109))]
        return self.fault(
            9,
            15,
            "failover",
            failed=13,
            promoted=14,
            kept=kept,
            kept_cancels=cancels,
            kept_tasks=[*range(100, 109), *[1] * ("tag1" in kept)],
        )

    def stop(self, status=0, stopped=18):
        return self.fault(10, 20, "stop", "north", asked=10, stopped=stopped, status=status)


def bought(**order):
    return Forged().order(**order).call().charge().row()


def bought_twice(task=2, **order):
    return Forged().order(**order).call(state="error").charge().call(30, 32).charge(31, task=task).row()


def ended(*statuses, at=13, succeeded=1, job="SUCCEEDED"):
    """The events of a job are emitted in this order, and arrive in the opposite one."""
    history = bought(way="application").add(90, "job", id=7, key="api:ann:k", status=job)
    for n, status in enumerate(statuses):
        history.add(at - n, "job_ended", emitted=n, job=7, key="api:ann:k", status=status, succeeded=succeeded)
    return history


def erased(at=13, state="purged"):
    history = Forged().order(way="application").call().charge().row(content=None)
    return history.add(at, "erasing", tag="tag1").call(20, 21, state=state)


def canceled_job(at=15, is_lost=True):
    """Its step was billed, and its row is canceled as unsent."""
    history = Forged().order(way="editor").call(10, at + 1, state="canceled").charge()
    history.row(status="CANCELED", marked=None).add(at, "job_cancel", tag="tag1", began=at - 1)
    return history.failover("tag1") if is_lost else history


def lossless(is_promoted=True):
    history = Forged().fault(9, 15, "crash-database", is_promotion=is_promoted)
    history.events[0] |= {"lossless": True, "faults": ["failover"]}
    return history


def lost_retry(at=11, task=7):
    """The standby has the order's task 1, which was canceled before anyone saw its number."""
    history = Forged().order(5, way="plain", key=None).call(5, 32).charge(at, task=task)
    history.row(status="CANCELED", reason="caller_left").failover("tag1")
    return history.charge(31, task=9).row(9)


def lost_call():
    return bought_twice(way="plain", key=None).failover()


def decided(kind="claude", is_dropped=True, is_recorded=True):
    history = Forged().order(kind=kind).call(10, 32).charge(content="lost").charge(31).row()
    if is_recorded:
        history.add(30, "decision", task=1)
    return history.add(11, "dropped", tag="tag1") if is_dropped else history


def decided_in_lost_commits(at=11):
    """The failover leaves task 1 parked, as it was before the decision."""
    history = Forged().order(kind="claude").call(1, 32).charge(2, content="lost").failover("tag1")
    history.add(3, "dropped", tag="tag1").add(at, "decision", task=1)
    return history.row(status="OUTCOME_UNKNOWN", content=None, marked=2, parked=5).charge(12.5, task=9).row(9)


def decided_on_retry(task=7):
    """Task 7 got the evidence of the lost task 1, was requeued, and was canceled because its caller left."""
    history = Forged().order(kind="claude").call(10, 42).charge(content="lost").failover()
    history.add(11, "dropped", tag="tag1").add(35, "decision", task=task)
    return history.row(7, status="CANCELED", reason="caller_left", marked=None).charge(41, task=9).row(9)


def given_up(kind="claude", key=None, reason="caller_left"):
    history = Forged().order(way="stream", key=key, kind=kind).call(state="left").charge()
    history.add(11, "dropped", tag="tag1").add(11.5, "decision", task=1)
    return history.row(status="CANCELED", reason=reason, marked=None)


def sampled(second="other", state="result"):
    history = Forged().order(way="samples", key=None).call(state=state).charge().row()
    if second != "good":
        history.charge(14, task=2, content=second)
    return history.call(13, 15, content=f"tag1 {second}")


def missed_sample(fault="kill-gateway", at=13, content="tag1 other", created=13):
    """The second sample's call fails, its retry gets the first again, and the second is bought afterwards."""
    history = Forged().order(way="samples", key=None).call().charge().row().call(13, 14, state="error").call(16, 17)
    history.charge(18, task=2, content="other").row(2, content=content, created=created)
    return history.fault(at, at + 1, fault, "north")


def output(*answers):
    history = bought(way="batch").add(12, "output", tag="tag1", answers=["a", "b"])
    return history.add(30, "output", tag="tag1", answers=answers)


def capped(limit):
    """One charge of 1, and an order that waits for the budget."""
    history = bought(kind="capped").order(tag="tag2", kind="capped")
    history.events[0] |= {"limit": limit, "price": 1}
    history.order(tag="tag3", is_old=True, age=30).call(tag="tag3", state="purged")
    return refused(history=history).call(tag="tag2", state="over_budget")


def called_back(status):
    history = Forged().add(5, "callback", id="gen1x", host="north", status=status)
    history.events[0]["callbacks"] = True
    return history


def refused(count=8, detail="no", history=None):
    history = (history or Forged()).order(tag="tag4").call(tag="tag4", state="failed")
    for _ in range(count):
        history.add(11, "rejection", tag="tag4", task=4, message="no")
    return history.row(4, "tag4", "FAILED", reason="http_403", detail=detail)


def parked(is_billed):
    history = Forged().order().call(state="unknown").row(status="OUTCOME_UNKNOWN")
    history.fault(10, 11, "kill-worker", senders=[101])
    return history.charge() if is_billed else history


def parked_second_sample(way="samples"):
    history = Forged().order(1, way=way, key=None).call(1, 3).charge(2, task=9).row(9)
    return history.call(state="unknown").row(status="OUTCOME_UNKNOWN").fault(10, 11, "kill-worker", senders=[101])


def parked_after_purge(is_purged=True):
    """An old order is placed anew.  A failover loses that task, and its retry is parked as task 2."""
    history = Forged().order(1, is_old=True).call(1, 3).charge(2)
    if is_purged:
        history.gone(5)
    return history.call(10, 21, state="unknown").failover().row(2, status="OUTCOME_UNKNOWN")


def abandoned(sent, key=None, way="plain"):
    return Forged().order(way=way, key=key).call(10, 11, state="left").charge(sent).row()


def canceled(at=10):
    return Forged().order().add(at, "canceling", tag="tag1").add(at, "cancel", tag="tag1", verdict="canceled")


def unsent(state, way="sql", detail=None):
    return Forged().order(way=way).call(10, 30, state=state, detail=detail)


def failed_for_free(repeated=None):
    """A step fails at 30.  A failover has lost its order at 14, and an order may have found the step open."""
    history = unsent("failed", detail="failed_by_provider").add(11, "free_failure", tag="tag1", task=1).failover()
    return history.add(repeated + 1, "open_step", tag="tag1", began=repeated) if repeated else history


def failed_and_charged(charged=50, lost=40, repeated=45, behind=28):
    """Then a standby that is behind since that time may take over, and the order may be repeated."""
    history = failed_for_free()
    if lost:
        facts = {"kept": [f"tag{number}" for number in range(100, 109)], "kept_cancels": (), "kept_tasks": []}
        history.fault(min(behind, lost - 5), lost + 1, "failover", failed=lost - 1, promoted=lost, **facts)
    return history.call(repeated, 60).charge(charged).row()


def pair(reason="expired", kind="chat"):
    """Task 1 has failed, and its fallback, task 2, was bought."""
    history = Forged().order(way="pair", kind=kind).call(10, 32).row(status="FAILED", reason=reason, marked=None)
    history.events[0]["ways"] = *WAYS, "pair"
    return history.charge(31, task=2).row(2)


def requeued_pair():
    history = pair(kind="claude").charge(content="lost")
    return history.add(11, "dropped", tag="tag1").add(20, "decision", task=1)


def booked(**total):
    """The vendor has billed one charge of 0.04."""
    history = Forged().order().call().row()
    history.add(11, "charge", tag="tag1", task=1, host="north", content="tag1 good", model="flux")
    history.events[0]["prices"] = {"flux": 0.04}
    return history.add(
        90, "spend", **{"model": "flux", "billed": 0.04, "open": 0, "unpriced": 0, "entered": []} | total
    )


def with_unbilled_request(history):
    history.order(tag="tag2").call(tag="tag2", state="unknown").fault(10, 11, "kill-worker", senders=[2])
    return history.row(2, "tag2", "OUTCOME_UNKNOWN", model="flux")


def polled(delivered):
    history = Forged().order(way="polled", key=None).call(10, 30, state="canceled")
    return history.add(delivered, "delivered", tag="tag1")


def ordered_anew(at):
    history = Forged().order(1, way="polled", key=None).call(1, 2, state="error").number(2, 9)
    return history.call(at, at + 1, state="error").number(at + 1, 1).failover("tag1")


def canceled_by_hold(at):
    history = Forged().order(way="polled", key=None).call(10, at, state="canceled")
    history.add(8, "delivered", tag="tag1").fault(10, 11, "hold", kind="chat")
    return history.failover("tag1").charge(30).row()


def dropped_run(delivered=12, task=2):
    """A run's queued call is canceled as abandoned, and the rerun buys this task."""
    history = Forged().order(way="run").call(10, 30, state="canceled").number(delivered, 1)
    history.add(delivered, "delivered", tag="tag1").fault(10, 11, "hold", kind="chat")
    history.row(status="CANCELED", reason="caller_left", content=None).failover("tag1")
    return history.call(40, 42).charge(41, task=task).row(task)


def orphan(parent):
    history = unsent("canceled", detail="parent_failed").row(status="CANCELED", parents=[2])
    return history.row(2, None, parent, content=None)


def detached(began, task=1, way="polled"):
    return abandoned(30, way=way).add(began + 0.2, "detached", task=task, began=began)


def after_sibling(state="failed", is_same_call=True):
    """A job's first step ends in this state, and its second is canceled."""
    history = Forged().add(11, "rejection", tag="tag1", task=1)
    for tag in "tag1", "tag2":
        history.order(tag=tag, way="job", tags=["tag1", "tag2"])
    history.call(10, 12, "tag2", "canceled", detail="parent_failed")
    if not is_same_call:
        return history.call(13, 14, state=state)
    history.events[-2]["tags"] = ["tag1", "tag2"]
    return history.add(
        12, "answer", call=history.events[-1]["call"], tag="tag1", state=state, detail=None, content=None
    )


def requeued(
    name="kill-supervisor",
    host="north",
    seconds=1,
    began=41,
    ends="max_requeues",
    way="sql",
    task=1,
    kind="chat",
    **facts,
):
    """North dies three times with the task.  It claims it again at 40, and this fault follows."""
    history = Forged().order(way=way).number(10, 1)
    history.call(10, 50, state="failed", detail="max_requeues")
    for claimed, end in (10, "worker_died"), (20, "worker_died"), (30, "worker_died"), (40, ends):
        for at, reason in [(claimed, "claimed"), (claimed + 6, end)][: 1 + bool(end)]:
            history.add(
                at,
                "transition",
                id=task,
                kind=kind,
                parents=[1] * (kind == "copy"),
                reason=reason,
                host="north",
                logged=at,
            )
        if claimed < 40:
            history.fault(claimed + 1, claimed + 2, "kill-host", "north")
    return history.fault(began, began + seconds, name, host, **facts)


def unrenewed(began, ended, died=43.5, name="pause-database"):
    """A short pause follows the fourth claim, at 40."""
    return requeued(name, None, ended - began, began, ends=None).add(
        died, "transition", id=1, kind="chat", parents=[], reason="max_requeues", host="north", logged=died
    )


def gathered(carrier, **facts):
    """A row fails with this carrier.  Task 101 is the one that the faults hit."""
    return requeued(way="half", task=101, kind="chat-vendor-batch", **facts).row(
        status="FAILED", marked=None, gathered_into=[carrier]
    )


def renumbered(number):
    """The standby has task 1 of the order, which was canceled.  The caller polls that number."""
    history = Forged().order(way="polled", key=None).call(10, 30, state="missing")
    return (
        history.number(10, 1)
        .number(12, number)
        .row(status="CANCELED", reason="caller_left", marked=None)
        .failover("tag1")
    )


def lost_id():
    history = Forged().order(way="polled", key=None).call(10, 30, state="missing").charge()
    return history.add(11, "dropped", tag="tag1").row(status="OUTCOME_UNKNOWN")


def waiting(**row):
    return Forged().order().call(ended=None).row(status="RUNNING", **row)


def asked(history, event, began, ended, status):
    return history.add(ended, event, host="north", began=began, status=status, call=1, path="/v1")


# The failing checks, and a history.
CASES = [
    ("", Forged()),
    ("", bought()),
    ("own-answer", bought().call(20, 21, content="tag101 good")),
    ("own-answer", bought().call(20, 21, content="tag1 damaged")),
    ("own-answer", bought().row(2, content="tag101 good")),
    ("own-answer", bought().row(2, tag=None, kind="copy", parents=[1], content="tag101 good")),
    ("", bought().row(2, tag=None, kind="copy", parents=[1], content="tag1 good")),
    ("own-answer", Forged().order().call()),
    ("own-number", bought().number(10, 101)),
    ("own-number", bought().number(1, 7, "tag106", "job").number(10, 7, of="job")),
    ("", bought().number(10, 101, of="job")),
    ("paid-twice", bought_twice()),
    ("paid-twice", bought_twice().failover("tag1")),
    ("paid-twice", bought_twice().fault(20, 21, "purge")),
    ("paid-twice", bought_twice(is_old=True)),
    ("paid-twice", bought_twice(is_old=True).fault(20, 21, "purge")),
    ("", bought_twice(is_old=True).gone()),
    ("paid-twice", bought_twice(is_old=True).gone(40)),
    ("paid-twice", bought_twice(is_old=True, task=1).gone()),
    ("paid-twice", bought_twice(is_old=True).gone().charge(31.5, task=3)),
    ("paid-twice-after-purge", bought_twice(way="batch", is_old=True).gone()),
    ("", decided()),
    ("unwanted-purchase", decided().add(10, "unwanted", tag="tag1")),
    ("paid-twice", decided("chat")),
    ("paid-twice", decided(is_dropped=False)),
    ("paid-twice", decided(is_recorded=False)),
    ("paid-twice", decided().charge(40)),
    ("paid-twice", decided().drop(event="row", tag="tag1").row(status="OUTCOME_UNKNOWN", parked=20)),
    ("paid-twice", decided().call(12, 13, content="tag1 lost")),
    ("", decided_in_lost_commits()),
    ("paid-twice", decided_in_lost_commits(at=4)),
    ("paid-twice", decided_in_lost_commits().drop(event="decision")),
    ("paid-twice", decided_in_lost_commits().charge(31, task=10)),
    ("", decided_on_retry()),
    ("paid-twice-after-loss", decided_on_retry(task=8)),
    ("paid-twice-after-loss", decided_on_retry().drop(event="decision")),
    ("paid-twice-after-loss", decided_on_retry().charge(41.5, task=10)),
    ("", given_up()),
    ("lost-order", given_up().drop(event="dropped")),
    ("lost-order", given_up().drop(event="decision")),
    ("lost-order", given_up("chat")),
    ("lost-order", given_up(key="k")),
    ("lost-order", given_up(reason="canceled")),
    ("", sampled()),
    ("paid-twice", sampled().charge(14.5, task=3)),
    ("paid-twice", sampled(state="error")),
    ("repeated-sample", sampled("good")),
    ("repeated-sample", sampled("good").fault(12, 13, "reload", "north")),
    ("", sampled("good").fault(12, 13, "kill-gateway", "north")),
    ("", sampled("good").fault(12, 15, "pause-gateway", "north")),
    ("repeated-sample", sampled("good").fault(12, 12.5, "pause-gateway", "north")),
    ("", missed_sample()),
    ("", missed_sample("crash-database")),
    ("paid-twice repeated-sample", missed_sample("pause-gateway")),
    ("paid-twice", missed_sample(at=15)),
    ("paid-twice", missed_sample(created=17.5)),
    ("paid-twice", missed_sample(content=None)),
    ("paid-twice", missed_sample().drop(at=13, event="call").drop(state="error")),
    ("paid-twice", missed_sample().charge(18.5, task=3, content="new").row(3, content="tag1 new", created=13)),
    ("", output("a", "b", "c")),
    ("erased-answer", output("a", "c")),
    ("", ended("FAILED", "SUCCEEDED")),
    ("false-event", ended("SUCCEEDED", succeeded=0)),
    ("false-event", ended("SUCCEEDED", at=10)),
    ("stale-event", ended("SUCCEEDED", "FAILED")),
    ("stale-event", ended()),
    ("", Forged().order().add(12, "superseded", tag="tag1", began=11)),
    ("latest-order", bought().add(10.5, "superseded", tag="tag1", began=10)),
    ("latest-order", bought().failover("tag1").add(2, "superseded", tag="tag1", began=1)),
    ("", bought().failover("tag1").add(12, "superseded", tag="tag1", began=10)),
    ("", bought().add(12, "steps", tag="tag1", began=10, steps=["a"], wanted=["a"])),
    ("latest-order", bought().add(12, "steps", tag="tag1", began=10, steps=["a", "b"], wanted=["a"])),
    ("", bought().failover("tag1").add(16, "steps", tag="tag1", began=10, steps=[], wanted=["a"])),
    ("latest-order", bought().failover("tag1").add(40, "steps", tag="tag1", began=30, steps=[], wanted=["a"])),
    ("", erased()),
    ("lost-order", erased(at=30)),
    ("lost-order", erased(state="canceled")),
    ("paid-twice", erased().charge(20, task=2)),
    ("", bought().failover().add(16, "vanished", tag="tag1")),
    ("lost-order", bought().failover("tag1").add(16, "vanished", tag="tag1")),
    ("", lossless()),
    ("too-weak", lossless(is_promoted=False)),
    ("needless-barrier", lossless().add(90, "barrier", why="timeline")),
    ("", capped(1.5)),
    ("over-budget", capped(0.9)),
    ("", bought(way="top-up").add(1, "top_up", tag="tag1")),
    ("over-budget", bought(way="top-up").add(30, "top_up", tag="tag1")),
    ("over-budget", bought(way="top-up")),
    ("lost-order", capped(3)),
    ("too-weak", capped(1.5).drop(state="purged").drop(tags=["tag3"], event="call")),
    ("", Forged().order(is_old=True, age=30).charge().call(state="purged")),
    ("lost-order", bought(is_old=True).call(20, 21, state="purged")),
    ("lost-order", Forged().order(is_old=True).call().charge().fault(20, 21, "purge")),
    ("", refused()),
    ("spreading-refusal", refused(7)),
    ("spreading-refusal", refused(detail="other words")),
    ("spreading-refusal", refused().add(12, "account_hold", kind="chat")),
    ("paid-twice-after-loss", bought_twice().failover()),
    ("paid-twice-after-loss", bought_twice().failover().fault(13, 25, "kill-host", "north")),
    ("paid-twice-after-loss", bought_twice(way="plain", key=None).failover()),
    ("paid-twice-after-loss", bought_twice(way="plain", key=None).failover().fault(13, 25, "kill-host", "south")),
    ("", lost_call().fault(13, 30, "kill-host", "north")),
    ("", lost_retry().fault(13, 30, "kill-host", "north")),
    ("paid-twice-after-loss", lost_retry()),
    ("paid-twice-after-loss", lost_retry().fault(13, 25, "kill-host", "north")),
    ("paid-twice", lost_retry(task=1).fault(13, 30, "kill-host", "north")),
    ("paid-twice", lost_retry(at=8).fault(13, 30, "kill-host", "north")),
    ("", lost_call().fault(13, 20, "kill-host", "north").fault(21, 30, "pause-supervisor", "north")),
    ("paid-twice-after-loss", lost_call().fault(13, 25, "kill-host", "north")),
    ("paid-twice-after-loss", lost_call().fault(17, 30, "kill-host", "north")),
    ("paid-twice-after-loss", lost_call().fault(15, 15.01, "reload", "north")),
    ("paid-twice-after-loss", lost_call().fault(13, 30, "pause-gateway", "north")),
    ("unwanted-purchase", abandoned(16)),
    ("", abandoned(12)),
    ("", abandoned(16, key="k")),
    ("", abandoned(16).fault(10, 12, "kill-gateway", "north")),
    ("unwanted-purchase", abandoned(30).fault(10, 12, "kill-gateway", "north")),
    ("", abandoned(16).add(11, "late_death", began=11, name="kill-gateway", lane="host", host="north")),
    ("unwanted-purchase", abandoned(16).fault(10, 15, "vendor-outage")),
    ("unwanted-purchase", Forged().charge()),
    ("", canceled().call(state="canceled")),
    ("unwanted-purchase", canceled().call().charge().row()),
    ("", canceled().call(10, 31).charge(30).row().failover("tag1")),
    ("unwanted-purchase", canceled().call(10, 31).charge(30).row().failover("tag1", cancels=["tag1"])),
    ("unwanted-purchase", canceled().call().charge().row().failover("tag1")),
    ("unwanted-purchase", canceled().call(10, 20, state="canceled").call(29, 31).charge(30).row().failover("tag1")),
    ("", canceled(16).call().charge().row().failover("tag1")),
    ("unwanted-purchase", canceled(16).call(10, 31).charge(30).row().failover("tag1")),
    ("lost-order", Forged().order().call().charge()),
    ("lost-order", Forged().order().call().charge().failover()),
    ("", Forged().order().call().charge().failover().row(tag=None, content="tag1 good")),
    ("lost-order", unsent("missing")),
    ("lost-order", unsent("missing").failover("tag1")),
    ("", unsent("missing").failover()),
    ("", renumbered(2)),
    ("lost-order", renumbered(1)),
    ("lost-order", renumbered(2).charge(task=2)),
    ("lost-order", unsent("missing").failover().charge().row()),
    ("", unsent("missing").failover().charge().row().call(40, 41)),
    ("no-reply", unsent("missing").failover().charge().row().call(40, None)),
    ("", ordered_anew(11).call(20, 30, state="missing")),
    ("lost-order", ordered_anew(5).call(20, 30, state="missing")),
    ("", ordered_anew(8.5).call(20, 30, state="missing")),
    ("lost-order", ordered_anew(8.5).call(20, 30, state="missing").row(content=None)),
    ("paid-twice", ordered_anew(5).charge(7).call(30, 32).charge(31, task=2).row()),
    ("paid-twice-after-loss", ordered_anew(11).charge(12).call(30, 32).charge(31, task=2).row()),
    ("paid-twice-after-loss", ordered_anew(11).charge(12).call(30, 32).charge(31, task=9).row()),
    ("", canceled_by_hold(12)),
    ("lost-order", canceled_by_hold(20)),
    ("", detached(11)),
    ("unwanted-purchase", detached(14)),
    ("unwanted-purchase", detached(11, way="plain")),
    ("unwanted-purchase", detached(11, task=2).add(11.1, "delivered", tag="tag2")),
    ("", detached(17).fault(10, 17, "pause-database").fault(15, 15, "kill-gateway")),
    ("unwanted-purchase", detached(17).fault(10, 17, "pause-database")),
    ("unwanted-purchase", detached(20).fault(10, 17, "pause-database").fault(15, 15, "kill-gateway")),
    ("unwanted-purchase", detached(17).fault(14, 17, "pause-database").fault(15, 15, "kill-gateway")),
    ("unwanted-purchase", detached(17).fault(10, 17, "pause-gateway", "north")),
    ("", unsent("failed", "job", "signal_9").fault(11, 12, "kill-worker", target="guard")),
    ("lost-order", unsent("failed", "job", "signal_9").fault(11, 12, "kill-worker", target="poll")),
    ("", orphan("CANCELED")),
    ("lost-order", orphan("SUCCEEDED")),
    ("", after_sibling()),
    ("lost-order", after_sibling("left")),
    ("lost-order", after_sibling(is_same_call=False)),
    ("", requeued()),
    ("", requeued(ends=None)),
    ("", gathered(101)),
    ("lost-order", gathered(102)),
    ("lost-order", gathered(101, host="south")),
    ("lost-order", gathered(101).charge().row()),
    ("lost-order", requeued().drop(event="transition", logged=16)),
    ("lost-order", requeued().drop(event="fault", began=21)),
    ("lost-order", requeued(began=31, seconds=10).drop(name="kill-host", began=31)),
    ("lost-order", requeued(task=101)),
    ("lost-order", requeued(host="south")),
    ("lost-order", requeued(began=35)),
    ("lost-order", requeued(began=47)),
    ("lost-order", requeued("kill-gateway")),
    ("lost-order", requeued("reload")),
    ("", requeued("pause-host", seconds=5)),
    ("lost-order", requeued("pause-host")),
    ("", requeued("pause-database", None, seconds=5)),
    ("lost-order", requeued("pause-database", None)),
    ("", unrenewed(41, 43)),
    ("lost-order", unrenewed(41.8, 43)),
    ("lost-order", unrenewed(41, 42.4)),
    ("lost-order", unrenewed(41, 43, died=46)),
    ("lost-order", unrenewed(41, 43, died=42)),
    ("lost-order", unrenewed(41, 43, name="pause-backend")),
    ("lost-order", unrenewed(41, 43).drop(event="fault", began=21)),
    ("lost-order", unrenewed(41, 43).charge().row()),
    ("", requeued("kill-worker", target="chat submit task 1 connecting")),
    ("", requeued("kill-worker", target="chat submit idle")),
    ("lost-order", requeued("kill-worker", "south", target="chat submit idle")),
    ("lost-order", requeued("kill-worker", target="image submit idle")),
    ("lost-order", requeued("kill-worker", target="chat submit task 12 connecting")),
    ("lost-order", requeued("kill-worker", target="chat poll 1 tasks")),
    ("lost-order", requeued().charge().row()),
    ("", requeued(way="job", task=2, kind="copy").charge().row()),
    ("lost-order", requeued(way="job", task=2, kind="copy").charge()),
    ("lost-order", requeued(way="job").charge().row()),
    ("lost-order", lost_id()),
    ("", lost_id().failover("tag1")),
    ("lost-order", unsent("failed")),
    ("", unsent("failed").add(11, "rejection", tag="tag1", task=1)),
    ("lost-order", unsent("failed", detail="order_lost")),
    ("", unsent("failed", detail="order_lost").failover()),
    ("lost-order", unsent("failed", detail="failed_by_provider").add(11, "free_failure", tag="tag1", task=1)),
    ("lost-order", unsent("failed", detail="failed_by_provider").failover()),
    ("", failed_for_free()),
    ("", failed_for_free(repeated=10)),
    ("lost-order", failed_for_free(repeated=20)),
    ("", failed_for_free(repeated=35)),
    ("", failed_and_charged()),
    ("lost-order", failed_and_charged(behind=35)),
    ("", pair()),
    ("paid-twice", pair().charge(content="first")),
    ("paid-twice-after-loss", pair().charge(content="first").failover()),
    ("paid-twice", pair().charge(content="first").failover("tag1")),
    ("", requeued_pair()),
    ("paid-twice", requeued_pair().drop(event="decision")),
    ("paid-twice", requeued_pair().charge(33, content="again")),
    ("too-weak", pair(reason="failed_by_provider")),
    ("", booked()),
    ("wrong-total", booked(billed=0)),
    ("wrong-total", booked(billed=0.08)),
    ("wrong-total", booked().drop(event="spend")),
    ("", booked(billed=0, open=0.04)),
    ("", booked(billed=3, entered=[3])),
    ("", with_unbilled_request(booked(open=0.04))),
    ("wrong-total", with_unbilled_request(booked(billed=0, open=0.04))),
    ("lost-order", failed_and_charged(charged=25)),
    ("lost-order", failed_and_charged(lost=None)),
    ("lost-order", failed_and_charged(lost=25)),
    ("lost-order", failed_and_charged(repeated=55)),
    ("", canceled_job()),
    ("lost-order", canceled_job(at=12)),
    ("lost-order", canceled_job(at=25)),
    ("lost-order", canceled_job(is_lost=False)),
    ("lost-order", unsent("canceled", "polled")),
    ("", unsent("canceled", "polled").fault(11, 12, "hold", kind="chat")),
    ("", polled(delivered=12).failover("tag1")),
    ("lost-order", polled(delivered=20).failover("tag1")),
    ("", dropped_run()),
    ("lost-order", dropped_run(delivered=20)),
    ("lost-order", dropped_run(task=1)),
    ("lost-order", unsent("error")),
    ("lost-order", bought().call(5, 6, state="unexpected")),
    ("lost-order", bought().number(10, 2).number(11, 1)),
    ("", bought().number(10, 2).number(20, 1).failover()),
    ("no-reply", bought().call(20, None)),
    ("no-reply unfinished", waiting()),
    ("", waiting(is_stranded=True)),
    ("needless-parking", parked(True)),
    ("needless-parking", parked(False)),
    ("", parked(True).add(11, "dropped", tag="tag1")),
    ("", parked(True).fault(11, 11, "kill-worker", senders=[1])),
    ("", parked(False).fault(11, 18, "pause-supervisor", "north")),
    ("needless-parking", parked(True).fault(11, 18, "pause-supervisor", "north")),
    ("", parked_second_sample().fault(11, 18, "pause-supervisor", "north")),
    ("needless-parking", parked_second_sample()),
    ("needless-parking", parked_second_sample("plain").fault(11, 18, "pause-supervisor", "north")),
    ("needless-parking", parked_second_sample().charge(content="new").fault(11, 18, "pause-supervisor", "north")),
    (
        "needless-parking",
        parked_second_sample().charge(task=8, content="new").fault(11, 18, "pause-supervisor", "north"),
    ),
    ("needless-parking", parked(False).fault(11, 12, "pause-supervisor", "north")),
    ("needless-parking", parked(False).fault(11, 18, "kill-supervisor", "north")),
    ("needless-parking", parked(False).fault(9, 18, "distant-vendor")),
    ("", parked(False).fault(9, 10, "crash-database").fault(11, 13, "pause-worker", "north", deaths=[1])),
    ("needless-parking", parked(True).fault(9, 10, "crash-database").fault(11, 13, "pause-worker", deaths=[1])),
    ("needless-parking", parked(False).fault(9, 10, "crash-database").fault(11, 13, "pause-worker", deaths=[2])),
    ("needless-parking", parked(False).fault(6, 7, "crash-database").fault(11, 13, "pause-worker", deaths=[1])),
    ("needless-parking", parked(True).failover()),
    ("", parked_after_purge().fault(13, 18, "kill-host", "north", senders=[50])),
    ("needless-parking", parked_after_purge()),
    ("needless-parking", parked_after_purge(False).fault(13, 18, "kill-host", "north", senders=[50])),
    (
        "needless-parking",
        parked_after_purge().charge(task=3, content="new").fault(13, 18, "kill-host", "north", senders=[50]),
    ),
    ("", parked(False).failover("tag1").fault(15, 18, "kill-supervisor", "north")),
    ("needless-parking", parked(False).failover("tag1").fault(17, 18, "kill-supervisor", "north")),
    ("needless-parking", bought().call(10, 11, state="unknown")),
    ("", asked(Forged().stop(), "probe", 15, 15, 503)),
    ("stopping-host", asked(Forged().stop(), "probe", 15, 15, 200)),
    ("stopping-host", asked(Forged().stop(), "request", 12, 18, None)),
    ("", asked(Forged().stop(), "request", 12, 12, None)),
    ("stopping-host", Forged().stop(status=1)),
    ("stopping-host", Forged().stop(stopped=80)),
    ("malfunction", Forged().add(5, "crash", host="north", detail="signal 11")),
    ("malfunction", Forged().add(5, "over_limit", lease_owner="north", kind="chat", count=9)),
    ("too-weak", Forged().drop(event="phase")),
    ("too-weak", called_back(404)),
    ("", called_back(200)),
    ("too-weak", Forged().drop(event="fault")),
    ("too-weak", Forged().drop(event="answer", tag="tag107").drop(tags=["tag107"], event="call")),
    ("too-weak", Forged().drop(state="left").drop(tags=["tag100"], event="call")),
    ("too-weak", Forged().add(-1, "run", seed=1, faults=[], lanes=[], seconds=4, lease=5, ways=WAYS)),
    (
        "too-weak",
        Forged().failover().add(-1, "run", seed=1, faults=["failover"], lanes=[], seconds=2, lease=5, ways=WAYS),
    ),
]


def ordered(history):
    return sorted(history.events, key=lambda event: event["at"])


class Verdict(unittest.TestCase):
    def test_cases(self):
        for index, (expected, history) in enumerate(CASES):
            with self.subTest(index=index, expected=expected):
                findings = verdict.judge(ordered(history))
                self.assertEqual({name for name, _ in findings}, set(expected.split()), findings)

    def test_each_check_has_a_case(self):
        tested = {name for expected, _ in CASES for name in expected.split()}
        self.assertEqual(tested, set(verdict.CHECKS))

    def test_forged_charges(self):
        """Also in each history that an allowance excuses."""
        counts = collections.defaultdict(collections.Counter)
        for history in (history for expected, history in CASES if not expected):
            for name, (caught, made) in forgery.rates(ordered(history)).items():
                counts[name].update(caught=caught, made=made)
        self.assertEqual(len(counts), 8, counts)
        for name, count in counts.items():
            self.assertGreaterEqual(count["caught"], forgery.SHARE * count["made"], name)

    def test_a_sample_that_was_bought_again_counts_once(self):
        history = Forged().order(way="samples", key=None, kind="claude").call(10, 32).row()
        history.charge(content="lost").add(11, "dropped", tag="tag1").add(30, "decision", task=1)
        history.charge(31).call(33, 99, state="unknown")
        self.assertEqual(forgery.rates(ordered(history))["samples"], [1, 1])

    def test_a_decision_that_is_still_unused_is_no_forgery(self):
        history = Forged().order(kind="claude").call(state="unknown").row(status="WAITING", is_open=True)
        history.charge().add(11, "dropped", tag="tag1").add(30, "decision", task=1)
        self.assertEqual(forgery.rates(ordered(history))["bought again by unknown { }"], [1, 1])

    def test_a_forgery_follows_an_attempt_that_may_still_be_billed(self):
        history = Forged().order(kind="claude").call(state="unknown").charge()
        history.add(11, "dropped", tag="tag1").add(30, "decision", task=1).row(status="OUTCOME_UNKNOWN")
        history.events[-1]["parked"] = ordered(history)[-1]["at"] - 1
        self.assertEqual(forgery.rates(ordered(history))["bought again by unknown { }"], [1, 1])

    def test_a_blind_verdict_is_reported(self):
        with unittest.mock.patch.dict(verdict.CHECKS, {"paid-twice-after-loss": lambda _: []}):
            self.assertEqual(
                forgery.findings(ordered(bought().failover())),
                [("blind-verdict", "it caught 0 of 1 forged charges: with a key, in lost commits")],
            )

    def test_totals(self):
        def text(*histories, seeds=None):
            return totals.totals(seeds or [True] * len(histories), (totals.figures(ordered(h)) for h in histories))

        restored = parked(False).charge(task=9)
        second_sample = parked(False).charge(task=9).row(9)
        waiting = bought().row(2, "tag2", "RUNNING", is_stranded=True).row(3, "tag3", "WAITING", is_stranded=True)
        late = lost_call().fault(13, 31, "kill-host", "north")
        for shown, line in (
            (text(bought(), seeds=[True, False]), "2 seeds, 1 failed; 1 left no figures"),
            (text(parked(True), late), "5 in all; 1 on workers; 3 on hosts; 1 on the database; 0 at"),
            (text(bought(), bought_twice(is_old=True).gone()), "19 orders; 35 calls; 17 charges"),
            (text(lost_call(), bought().failover("tag1")), "a failover lost them: 1 orders"),
            (text(parked(True), parked(False), restored, second_sample), "4 tasks; 2 of them paid"),
            (text(waiting), "1 tasks whose only copy was on a destroyed host; 1 steps"),
            (
                text(late, decided(), bought_twice(is_old=True).gone()),
                "0 unexcused; 1 by unknown { }; 1 after lost commits",
            ),
            (
                text(lost_call(), bought_twice(), bought_twice(is_old=True)),
                "3 unexcused; 0 by unknown { }; 0 after lost commits",
            ),
            (text(bought(), bought()), "caught: 18 of 18\n    with a key: 18 of 18"),
        ):
            with self.subTest(line):
                self.assertIn(line, shown)

    def test_the_end_of_a_pause_does_not_wake_the_victim_of_a_kill(self):
        children = [processes.serve("sleep", "inf", cleanup=self.addCleanup, stop=signal.SIGKILL) for _ in range(2)]
        victim, other = (processes.look_up(child.pid) for child in children)
        processes.freeze_for_kill([victim])
        processes.wait(lambda: processes.look_up(victim.pid).state == "T", "the victim to stop")
        faults.pause([victim, other], 0)
        self.assertEqual([processes.look_up(p.pid).state == "T" for p in (victim, other)], [True, False])

    def test_the_seed_picks_the_faults(self):
        def schedule(seed):
            lanes = [faults.draw(seed, lane, faults.FAULTS) for lane in faults.RESTS]
            return [
                (rest, card.name, chance.random())
                for lane in lanes
                for rest, card, chance in itertools.islice(lane, 18)
            ]

        self.assertEqual(schedule(1), schedule(1))
        self.assertNotEqual(schedule(1), schedule(2))
        self.assertEqual({name for _, name, _ in schedule(1)}, set(faults.FAULTS))


if __name__ == "__main__":
    unittest.main()
