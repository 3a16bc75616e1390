"""call_admit_joint() orders what call_admit() would, and leaves every other call to it."""

import json
import unittest

from harness import postgres
from harness.installation import temporary
from harness.testcase import TestCase

OURS, OTHER = -1, -2


class Joint(TestCase):
    def setUp(self):
        """No host serves the kind, so its tasks stay as they were admitted."""
        self.kind = self.id().rpartition(".")[2]
        db.execute("INSERT INTO payonce.kind (kind, by_host) VALUES (%s, 'test')", self.kind)
        self.bad_calls = 0

    def tearDown(self):
        """Only bad input may cause an error, since the single admissions would hide it."""
        errors = [
            line
            for line in site.cluster.primary.dir.with_suffix(".log").read_text().splitlines()
            if "call_admit_joint() failed" in line and f" kind {self.kind} " in line
        ]
        self.assertEqual(len(errors), self.bad_calls, errors)

    def call(self, name, **more):
        return {
            "client": "ann",
            "fingerprint": f"{self.kind} print {name}",
            "model": "m",
            "identity": f"{self.kind} identity {name}",
            "input": {"prompt": name},
            "words": "",
            "rivals": "",
            "is_prefixed": True,
            "token": name,
            **more,
        }

    def joint(self, *calls, kind=None):
        """The task of each admitted call, by its token.  Its envelope is its token too."""
        start, listed = 1, []
        for n, call in enumerate(calls, 1):
            listed.append({**call, "n": n, "start": start, "len": len(call["token"])})
            start += len(call["token"])
        rows = db.rows(
            "SELECT * FROM payonce.call_admit_joint(%s, '', %s, 'account', %s, %s)",
            OURS,
            kind or self.kind,
            json.dumps(listed),
            "".join(call["token"] for call in calls),
        )
        return {calls[row["n"] - 1]["token"]: row["task_id"] for row in rows}

    def single(self, call, gateway=OURS, kind=None):
        return db.rows(
            """SELECT * FROM payonce.call_admit(%s, '', %s, %s, NULL, %s, %s, %s, %s,
            600, 0, '{}', %s, %s, %s)""",
            gateway,
            call["client"],
            call["fingerprint"],
            kind or self.kind,
            call["model"],
            call["input"],
            call.get("customer"),
            call["token"],
            call["token"],
            call["identity"],
        )[0]

    def stored(self, task):
        return db.rows(
            """SELECT to_jsonb(t) - '{id,turn,run_at,created_at,updated_at}'::text[] AS t,
            to_jsonb(c) - '{id,task_id,made_at}'::text[] AS c, to_jsonb(r) - 'task_id' AS r,
            to_jsonb(e) - '{id,task_id,at}'::text[] AS e
            FROM payonce.generation_task t JOIN payonce.call c ON c.task_id = t.id
            JOIN payonce.call_request r ON r.task_id = t.id
            JOIN payonce.task_event e ON e.task_id = t.id WHERE t.id = %s""",
            task,
        )

    def test_the_rows_are_those_of_a_single_admission(self):
        calls = [self.call("a"), self.call("bb", customer=" ü "), self.call("ccc", model=None)]
        tasks = self.joint(*calls)
        for call in calls:
            alone = self.single(call)
            self.assertFalse(alone["is_old"])
            self.assertEqual(len(self.stored(alone["task_id"])), 1)
            self.assertEqual(self.stored(tasks[call["token"]]), self.stored(alone["task_id"]))

    def test_customers_take_turns(self):
        tasks = self.joint(*(self.call(name, customer=name[0]) for name in ("a1", "a2", "a3", "b1")))
        turns = [
            int(db.execute("SELECT turn FROM payonce.generation_task WHERE id = %s", task)) for task in tasks.values()
        ]
        self.assertEqual(turns, [1, 2, 3, 1])

    def test_a_possible_retry_is_left_out(self):
        for name in "ab":
            self.single(self.call(name), gateway=OTHER)
        self.single(self.call("c"))
        retries = self.call("a", identity="new"), self.call("b", fingerprint="new")
        self.assertEqual(list(self.joint(*retries, self.call("c"), self.call("d"))), ["c", "d"])
        db.execute("UPDATE payonce.call SET gateway = NULL WHERE token = 'd'")
        self.assertEqual(self.joint(self.call("d")), {})

    def test_a_request_that_another_gateway_admits_is_left_out(self):
        other = postgres.Session(db.conninfo)
        other.execute("BEGIN; SELECT payonce.lock_call('other', %s)", self.call("a")["identity"])
        self.assertEqual(list(self.joint(self.call("a"), self.call("b"))), ["b"])
        other.execute("ROLLBACK")

    def test_another_account_gets_its_own_fingerprint(self):
        self.single(self.call("a"), gateway=OTHER, kind="rival")
        task = self.joint(self.call("a", rivals="rival ", identity="new"))["a"]
        self.assertRegex(self.stored(task)[0]["c"]["fingerprint"], "^[0-9a-f]{64}$")

    def test_another_clients_object_is_left_out(self):
        db.execute("INSERT INTO payonce.call_object VALUES ('file-1', 'bob', 'files')")
        calls = self.call("a", words="x-1 file-1"), self.call("b", words="file-1", client="bob")
        self.assertEqual(list(self.joint(*calls)), ["b"])

    def test_an_attachment_is_left_out(self):
        call = self.call("a", input={"image": {"from": "attachment:0"}})
        self.assertEqual(list(self.joint(call, self.call("b"))), ["b"])

    def test_a_held_or_unknown_kind_is_left_out(self):
        self.assertEqual(self.joint(self.call("a"), kind="unknown"), {})
        db.execute("SELECT payonce.hold_kind('test', %s, 'account', 'no credit')", self.kind)
        self.assertEqual(self.joint(self.call("a")), {})

    def test_bad_input_admits_nothing_and_raises_nothing(self):
        deep = json.loads('{"a":' * 61 + "1" + "}" * 61)
        for bad in ({"input": deep}, {"input": {"a": "\0"}}, {"input": []}, {"model": " "}, {"customer": "c" * 2049}):
            self.assertEqual(self.joint(self.call("a"), self.call("b", **bad)), {})
            self.bad_calls += 1
        self.assertEqual(db.rows("SELECT FROM payonce.generation_task WHERE kind = %s", self.kind), [])


if __name__ == "__main__":
    with temporary() as site:
        db = site.db
        site.create()
        unittest.main(warnings="ignore")
