"""Random stories of one job, with the test as its customer, operator, supervisor and vendor.

PAYONCE_SEEDS=1-2000 searches further seeds, and PAYONCE=PATH takes the schema of another build.
A failing story is shrunk by leaving out the actions that its fault does not need.
"""

import collections
import contextlib
import copy
import itertools
import json
import os
import random
import re
import subprocess
import unittest

from harness import testcase
from harness.postgres import Refused, Session
from harness.testcase import TestCase

GUIDE = testcase.LIB.parents[1] / "etc/examples/studio/README.md"
ESTIMATE, PARKED, ENDED = 3, "OUTCOME_UNKNOWN", ("SUCCEEDED", "FAILED", "CANCELED")
WEIGHTS = {"work": 14, "finish": 3, "refuse": 3, "fail": 2, "lose": 3, "redo": 3, "revert": 3, "respell": 2}
WEIGHTS |= {"toggle": 3, "repeat": 1, "cancel": 1, "cancel_job": 1, "retry": 3, "decide": 3, "sweep": 1}
WEIGHTS |= {"standing": 1, "correct": 2, "charge": 2, "move": 1}
NUMBERS = itertools.count(1)


def setUpModule():
    global db, CHARGE
    Session(os.environ["PAYONCE_TEST_PG"] + " dbname=postgres").execute("CREATE DATABASE stories")
    db = Session(os.environ["PAYONCE_TEST_PG"] + " dbname=stories options='-c synchronous_commit=off'")
    subprocess.check_output([os.environ.get("PAYONCE", "./payonce"), "-d", db.conninfo, "migrate"])
    db.execute((testcase.LIB / "claim.sql").read_text())
    db.execute(GUIDE.with_name("schema.sql").read_text())
    db.execute(f"""INSERT INTO customer VALUES ('ann');
        INSERT INTO payonce.kind (kind, estimate, currency, events, by_host)
        VALUES ('clip', {ESTIMATE}, 'USD', NULL, 'a'), ('webhook-shop', NULL, NULL, '{{job.ended}}', 'a')""")
    CHARGE = re.search(r"`(INSERT INTO charge.*?)`", GUIDE.read_text(), re.DOTALL)[1].replace("$1", "'ann'")


def pick(items, n):
    """A list of one of the items, unless there is none."""
    items = list(items)
    return [items[n % len(items)]] if items else []


class Story:
    """Each action takes a random number, and does nothing where it does not apply."""

    def __init__(self):
        tables = "task_event", "task_dep", "past_attempt", "generation_task", "job", "kind_hold"
        db.execute("DELETE FROM charge; DELETE FROM film;" + "".join(f"DELETE FROM payonce.{t};" for t in tables))
        self.draft = {"tries": {"still": 1, "clip": 1, "voice": 1, "film": 1}, "seconds": 7, "left_out": set()}
        self.drafts, self.held, self.work_of, self.requests = [], {}, {}, {}
        self.canceled, self.requeued, self.failed = set(), set(), set()
        self.bought, self.allowed, self.owed = collections.Counter(), collections.Counter(), {}
        self.move(0)
        self.repeat(0)
        db.execute("INSERT INTO film VALUES (gen_random_uuid(), 'ann', 'a fox', %s)", self.job)

    def tasks(self, *statuses):
        query = "SELECT id FROM payonce.generation_task WHERE job_id = %s AND status = ANY (%s) ORDER BY id"
        return [row["id"] for row in db.rows(query, self.job, "{" + ",".join(statuses) + "}")]

    def endings(self):
        query = "SELECT input->'data' AS data FROM payonce.generation_task WHERE kind = 'webhook-shop' ORDER BY id"
        return [row["data"] for row in db.rows(query)]

    # The customer

    def steps(self):
        parents = {"still": [], "clip": ["still"], "voice": [], "film": ["clip", "voice"]}
        names = [name for name in parents if name not in self.draft["left_out"]]
        return {
            name: {
                "kind": "clip",
                "try": self.draft["tries"][name],
                "input": {"prompt": name, "seconds": self.draft["seconds"]},
                "after": [parent for parent in parents[name] if parent in names],
            }
            for name in names
        }

    def identify(self):
        """A task's work is its step's name, take and parents' work, however the order spells its numbers."""
        work, self.listed = {}, {}
        for name, step in self.steps().items():
            work[name] = (name, step["try"], *(work[parent] for parent in step["after"]))
        for row in db.rows("SELECT task_id, name FROM payonce.job_task WHERE job_id = %s", self.job):
            self.listed[row["task_id"]] = row["name"]
            assert self.work_of.setdefault(row["task_id"], work[row["name"]]) == work[row["name"]], "another take"
        assert sorted(self.listed.values()) == sorted(work), "the job lists other steps than its order"

    def repeat(self, _):
        self.drafts.append(copy.deepcopy(self.draft))
        self.job = db.execute("SELECT payonce.enqueue_job(%s, 'film', 'ann')", {"steps": self.steps()})
        self.identify()
        self.requeued -= self.listed.keys()

    def redo(self, n):
        self.draft["tries"][pick(self.draft["tries"], n)[0]] += 1
        self.repeat(n)

    def revert(self, n):
        self.draft = copy.deepcopy(pick(self.drafts, n)[0])
        self.repeat(n)

    def respell(self, n):
        self.draft["seconds"] = 7 if isinstance(self.draft["seconds"], float) else 7.0
        self.repeat(n)

    def toggle(self, n):
        self.draft["left_out"] ^= set(pick(["clip", "voice", "film"], n))
        self.repeat(n)

    def cancel(self, n):
        for task in pick(self.work_of, n):
            db.execute("SELECT payonce.cancel(%s)", task)
            self.canceled.add(task)

    def cancel_job(self, _):
        db.execute("SELECT count(*) FROM payonce.cancel_job(%s)", self.job)
        self.canceled |= self.work_of.keys()

    def retry(self, n):
        for task in pick(self.tasks("FAILED", "CANCELED"), n):
            with contextlib.suppress(Refused):
                db.execute("SELECT payonce.retry(%s)", task)
                self.allowed[self.work_of[task]] += 1
        self.identify()

    # The operator

    def resolve(self, task, action, cost=None):
        query = "SELECT payonce.resolve(%s, %s, 'ann', 'why', result => %s, cost => %s, currency => 'USD')"
        db.execute(query, task, action, {} if action == "succeeded" else None, cost)
        if action == "requeue":
            self.allowed[self.work_of[task]] += 1
        elif action == "succeeded":
            self.owed[task] = cost or ESTIMATE
        else:
            self.failed.add(self.work_of[task])

    def decide(self, n):
        for task in pick(self.tasks(PARKED), n):
            action = ("requeue", "failed", "succeeded")[n // 7 % 3]
            self.resolve(task, action, 5 if n // 21 % 2 else None)
            if action == "requeue":
                self.canceled.discard(task)
                self.requeued |= {task} - self.listed.keys()

    def sweep(self, _):
        """As `resolve requeue --if-absent` does, which must spare what nobody wants."""
        for row in db.rows("SELECT * FROM payonce.parked_plan(%s, NULL) WHERE action <> ''", set(self.work_of)):
            self.resolve(row["id"], row["action"])

    def standing(self, _):
        parked = set(self.tasks(PARKED))
        db.execute("""UPDATE payonce.kind SET resend_by = 'ann', resend_below = 9, resend_per_day = 999;
            SELECT payonce.resend_lost(); UPDATE payonce.kind SET resend_by = NULL""")
        self.allowed.update(self.work_of[task] for task in parked - set(self.tasks(PARKED)))

    def correct(self, n):
        for task in pick([task for task in self.tasks(*ENDED) if task in self.requests], n):
            provider, request = self.requests[task]
            bill = json.dumps([{"id": request, "amount": 1 + n % 8, "currency": "USD"}])
            db.rows("SELECT * FROM payonce.reconcile(ARRAY[%s], %s, 'ann', 'export')", provider, bill)
            if task in self.owed:
                self.owed[task] = 1 + n % 8

    def move(self, n):
        self.vendor = f"vendor{n % 3}", f"model{n % 3}"
        db.execute("UPDATE payonce.kind SET provider = %s, model = %s WHERE kind = 'clip'", *self.vendor)

    def charge(self, _):
        db.execute(CHARGE)
        rows = db.rows("SELECT task_id, sum(amount) FROM charge WHERE amount <> 0 GROUP BY 1")
        owed = {task: amount for task, amount in self.owed.items() if amount}
        assert {row["task_id"]: row["sum"] for row in rows} == owed, "the guide charges other amounts"

    # The supervisor and the vendor

    def write(self, task, op, **members):
        change = {"op": op, "id": task, "token": self.held[task]["lease_token"], "currency": "USD"} | members
        is_written = db.rows("SELECT FROM payonce.write('a', %s) WHERE NOT is_busy", json.dumps([change])) != []
        assert is_written or op == "mark", f"{op} was not written"
        self.held[task]["last"] = op
        if op not in ("mark", "record"):
            del self.held[task]
        return is_written

    def claim(self):
        query = "SELECT * FROM test.claim('a', '{clip}', ARRAY[%s], ARRAY[%s], '{9}', 3600, false)"
        for row in db.rows(query, *self.vendor):
            assert (row["provider"], row["model"]) == self.vendor, "a task went to the kind's former vendor"
            self.held[row["id"]] = row | {"last": "claim"}

    def send(self, task):
        if not self.write(task, "mark", cost=ESTIMATE):
            assert task in self.canceled or task not in self.listed, "a wanted step got no mark"
            self.write(task, "release", reason="mark_lost")
            return
        assert task not in self.canceled, "a canceled step got a mark"
        assert task in self.listed or task in self.requeued, "a replaced step got a mark"
        work = self.work_of[task]
        self.bought[work] += 1
        assert self.bought[work] <= 1 + self.allowed[work] or self.is_respelled_failure(work), "bought twice"
        self.requests.pop(task, None)

    def is_respelled_failure(self, work):
        """A failed step is new if it is spelled differently, and so is what depends on it."""
        if len({repr(draft["seconds"]) for draft in self.drafts}) == 1:
            return False
        return work in self.failed or any(map(self.is_respelled_failure, work[2:]))

    def advance(self, task, n):
        last, bill = self.held[task]["last"], (None, 2, 4)[n % 3]
        if last == "claim":
            self.send(task)
        elif last == "mark":
            self.requests[task] = self.held[task]["provider"], f"request{next(NUMBERS)}"
            self.write(task, "record", request_id=self.requests[task][1], deadline_s=600)
        elif task in self.canceled and n // 3 % 2:
            self.write(task, "fail", reason="canceled_by_provider", cost=bill)
            self.owed[task] = bill or 0
        else:
            self.write(task, "done", result="{}", cost=bill)
            self.owed[task] = bill or ESTIMATE

    def work(self, n):
        self.claim()
        for task in pick(self.held, n // 6):
            self.advance(task, n)

    def finish(self, n):
        for turn in range(99):
            self.claim()
            if not self.held:
                return
            for task in list(self.held):
                self.advance(task, n + turn)
        raise AssertionError("the work never ends")

    def sent(self, n):
        return pick([task for task, row in self.held.items() if row["last"] == "mark"], n)

    def refuse(self, n):
        for task in self.sent(n):
            self.write(task, "release", reason="http_429", is_unsent=True)
            self.bought[self.work_of[task]] -= 1

    def fail(self, n):
        for task in self.sent(n):
            self.write(task, "fail", reason="failed_by_provider", cost=n % 2)
            self.failed.add(self.work_of[task])

    def lose(self, n):
        for task in self.sent(n):
            self.write(task, "park", reason="no_answer")

    def end(self):
        self.finish(0)
        for task in self.tasks(PARKED):
            self.resolve(task, "failed", 5)
        assert self.tasks(*ENDED) == sorted(self.work_of), "a task never ends"
        self.charge(0)
        endings = self.endings()
        status = db.execute("SELECT payonce.job_status(%s)", self.job)
        assert endings and endings[-1]["status"] == status, "the last job.ended has another status"
        count = sum(endings[-1][word.lower()] for word in ENDED)
        assert count == len(self.listed), "the last job.ended counts other steps"
        listed = self.listed
        self.repeat(0)
        assert self.listed != listed or self.endings() == endings, "an unchanged order emitted an event"


def fault_of(actions):
    try:
        story = Story()
        for name, n in actions:
            getattr(story, name)(n)
        story.end()
    except (AssertionError, Refused) as error:
        return str(error)
    return None


def shrink(actions, fault):
    for i in reversed(range(len(actions))):
        if fault_of(shorter := actions[:i] + actions[i + 1 :]) == fault:
            actions = shorter
    return actions


class Stories(TestCase):
    def test_seeds(self):
        first, last = map(int, os.environ.get("PAYONCE_SEEDS", "1-60").split("-"))
        examples, counts = {}, collections.Counter()
        for seed in range(first, last + 1):
            chance = random.Random(seed)
            names = chance.choices(list(WEIGHTS), list(WEIGHTS.values()), k=chance.randint(8, 30))
            actions = [(name, chance.randrange(1000)) for name in names]
            if fault := fault_of(actions):
                counts[fault] += 1
                if fault not in examples:
                    examples[fault] = f"seed {seed}: {shrink(actions, fault)}"
            if seed % 50 == 0:
                db.execute("VACUUM")
        self.assertFalse(counts, "".join(f"\n{fault}; {story}" for fault, story in examples.items()))


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    unittest.main()
