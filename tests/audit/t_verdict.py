#!/usr/bin/python3 -B
"""Forges a violation of each rule, and its allowed neighbor, in a small correct history."""

import itertools
import pathlib
import sys
import unittest

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))

import faults  # noqa: E402
import verdict  # noqa: E402


class Forged:
    """Each way in has served a few orders twice, and a caller has left.  The lease is 5 s."""

    def __init__(self):
        self.events, self.calls = [], itertools.count(1)
        self.add(0, "run", seed=1, faults=["reload"], lanes=["host"], seconds=2, lease=5)
        self.fault(1, 1, "reload", host="north")
        for number, way in enumerate(verdict.WAYS, 101):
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

    def order(self, at=10, tag="tag1", way="sql", key="k", client="ann", is_old=False, tags=()):
        return self.add(at, "order", tag=tag, tags=tags or [tag], way=way, key=key,
                        client=client, kind="chat", is_old=is_old)

    def charge(self, at=11, tag="tag1", task=1):
        return self.add(at, "charge", tag=tag, task=task, host="north", content=f"{tag} good")

    def call(self, began=10, ended=12, tag="tag1", state="result", content=None, detail=None):
        number = next(self.calls)
        self.add(began, "call", call=number, tags=[tag], patience=1 if state == "left" else None)
        if ended:
            self.add(ended, "answer", call=number, tag=tag, state=state, detail=detail,
                     content=content or (f"{tag} good" if state == "result" else None))
        return self

    def number(self, at, number, tag="tag1", of="task"):
        return self.add(at, "number", of=of, number=number, tag=tag)

    def row(self, task=1, tag="tag1", status="SUCCEEDED", **fields):
        return self.add(90, "row", **{
            "id": task, "tag": tag, "kind": "chat", "status": status, "parents": [],
            "content": f"{tag} good" if status == "SUCCEEDED" else None, "reason": None,
            "detail": None, "marked": 11, "parked": 20, "is_open": status == "RUNNING",
            "is_stranded": False, **fields})

    def fault(self, began, ended, name, host=None, **facts):
        return self.add(ended, "fault", name=name, lane=faults.FAULTS[name].lane, began=began,
                        host=host, **facts)

    def failover(self, *kept):
        kept = [*kept, *(f"tag{number}" for number in range(100, 109))]
        return self.fault(9, 15, "failover", failed=13, promoted=14, kept=kept)

    def stop(self, status=0, stopped=18):
        return self.fault(10, 20, "stop", "north", asked=10, stopped=stopped, status=status)


def bought(**order):
    return Forged().order(**order).call().charge().row()


def bought_twice(**order):
    return Forged().order(**order).call(state="error").charge().call(30, 32).charge(31).row()


def parked(is_billed):
    history = Forged().order().call(state="unknown").row(status="OUTCOME_UNKNOWN")
    history.fault(10, 11, "kill-worker", senders=[101])
    return history.charge() if is_billed else history


def abandoned(sent, key=None, way="plain"):
    return Forged().order(way=way, key=key).call(10, 11, state="left").charge(sent).row()


def canceled():
    return Forged().order().add(10, "canceling", tag="tag1").add(
        10, "cancel", tag="tag1", verdict="canceled")


def unsent(state, way="sql", detail=None):
    return Forged().order(way=way).call(10, 30, state=state, detail=detail)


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
    return history.add(12, "answer", call=history.events[-1]["call"], tag="tag1", state=state,
                       detail=None, content=None)


def requeued(name="kill-supervisor", host="north", seconds=1, began=41, ends="max_requeues",
             way="sql", task=1, kind="chat", **facts):
    """North dies three times with the task.  It claims it again at 40, and this fault follows."""
    history = Forged().order(way=way).number(10, 1)
    history.call(10, 50, state="failed", detail="max_requeues")
    for claimed, end in (10, "worker_died"), (20, "worker_died"), (30, "worker_died"), (40, ends):
        for at, reason in [(claimed, "claimed"), (claimed + 6, end)][:1 + bool(end)]:
            history.add(at, "transition", id=task, kind=kind, parents=[1] * (kind == "copy"),
                        reason=reason, host="north", logged=at)
        if claimed < 40:
            history.fault(claimed + 1, claimed + 2, "kill-host", "north")
    return history.fault(began, began + seconds, name, host, **facts)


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
    ("", bought_twice(is_old=True).fault(20, 21, "purge")),
    ("paid-twice", bought_twice(is_old=True).fault(20, 21, "purge").charge(31.5)),
    ("paid-twice-after-purge", bought_twice(way="batch", is_old=True).fault(20, 21, "purge")),
    ("paid-twice-after-loss", bought_twice().failover()),
    ("paid-twice-after-loss", bought_twice().failover().fault(13, 25, "kill-host", "north")),
    ("paid-twice-after-loss", bought_twice(way="plain", key=None).failover()),
    ("paid-twice-after-loss",
     bought_twice(way="plain", key=None).failover().fault(13, 25, "kill-host", "south")),
    ("", bought_twice(way="plain", key=None).failover().fault(13, 25, "kill-host", "north")),
    ("unwanted-purchase", abandoned(16)),
    ("", abandoned(12)),
    ("", abandoned(16, key="k")),
    ("", abandoned(16).fault(10, 12, "kill-gateway", "north")),
    ("unwanted-purchase", abandoned(30).fault(10, 12, "kill-gateway", "north")),
    ("unwanted-purchase", abandoned(16).fault(10, 15, "vendor-outage")),
    ("unwanted-purchase", Forged().charge()),
    ("", canceled().call(state="canceled")),
    ("unwanted-purchase", canceled().call().charge().row()),
    ("lost-order", Forged().order().call().charge()),
    ("lost-order", Forged().order().call().charge().failover()),
    ("", Forged().order().call().charge().failover().row(tag=None, content="tag1 good")),
    ("lost-order", unsent("missing")),
    ("lost-order", unsent("missing").failover("tag1")),
    ("", unsent("missing").failover()),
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
    ("unwanted-purchase",
     detached(20).fault(10, 17, "pause-database").fault(15, 15, "kill-gateway")),
    ("unwanted-purchase",
     detached(17).fault(14, 17, "pause-database").fault(15, 15, "kill-gateway")),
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
    ("needless-parking", parked(False).fault(11, 12, "pause-supervisor", "north")),
    ("needless-parking", parked(False).fault(11, 18, "kill-supervisor", "north")),
    ("needless-parking", parked(False).fault(9, 18, "distant-vendor")),
    ("needless-parking", parked(True).failover()),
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
    ("too-weak", Forged().drop(event="fault")),
    ("too-weak", Forged().drop(event="answer", tag="tag107").drop(tags=["tag107"], event="call")),
    ("too-weak", Forged().drop(state="left").drop(tags=["tag100"], event="call")),
    ("too-weak", Forged().add(-1, "run", seed=1, faults=[], lanes=[], seconds=4, lease=5)),
    ("too-weak", Forged().failover().add(-1, "run", seed=1, faults=["failover"], lanes=[],
                                         seconds=2, lease=5)),
]


class Verdict(unittest.TestCase):
    def test_cases(self):
        for index, (expected, history) in enumerate(CASES):
            with self.subTest(index=index, expected=expected):
                findings = verdict.judge(sorted(history.events, key=lambda event: event["at"]))
                self.assertEqual({name for name, _ in findings}, set(expected.split()), findings)

    def test_each_check_has_a_case(self):
        tested = {name for expected, _ in CASES for name in expected.split()}
        self.assertEqual(tested, set(verdict.CHECKS))

    def test_totals(self):
        histories = bought().fault(20, 120, "purge"), bought_twice().fault(20, 180, "reload")
        self.assertEqual(
            verdict.totals([True, False], (verdict.figures(h.events) for h in histories)),
            "totals: 2 seeds, 1 failed, 5 minutes, 20 orders, 37 calls, 19 charges, "
            "4 faults: 3 reload, 1 purge")

    def test_the_seed_picks_the_faults(self):
        def schedule(seed):
            lanes = [faults.draw(seed, lane, faults.FAULTS) for lane in faults.RESTS]
            return [(rest, card.name, chance.random())
                    for lane in lanes for rest, card, chance in itertools.islice(lane, 18)]

        self.assertEqual(schedule(1), schedule(1))
        self.assertNotEqual(schedule(1), schedule(2))
        self.assertEqual({name for _, name, _ in schedule(1)}, set(faults.FAULTS))


if __name__ == "__main__":
    unittest.main()
