"""The clauses of the laws (doc/DESIGN.md) that SQL enforces beside the transitions of check_sql_edges.c.

The tests act as the supervisors "a" and "b".  Each test is one transaction, which is rolled back.
"""

import hashlib
import itertools
import json
import os
import pathlib
import re
import subprocess
import unittest

from harness import testcase
from harness.postgres import Refused, Session
from harness.testcase import TestCase

LIB = pathlib.Path(__file__).resolve().parents[2] / "lib"

LEASE = 3600
PARKED = "OUTCOME_UNKNOWN"
CHANGES = {
    "mark": {"key_digest": "key", "cost": 1, "currency": "USD"},
    "record": {"request_id": "r1", "deadline_s": 600},
    "result": {"result": '{"lines": []}'},
    "done": {"result": "{}"},
    "progress": {"permille": 500, "detail": "half"},
    "error": {"request": "poll", "error": "http 500"},
    "release": {"reason": "unsent", "is_unsent": True},
    "reject": {"reason": "rejected"},
    "fail": {"reason": "failed_by_provider"},
    "park": {"reason": "no_answer", "key_digest": "key"},
    "expire": {},
}


def setUpModule():
    Session(os.environ["PAYONCE_TEST_PG"] + " dbname=postgres").execute("CREATE DATABASE laws")
    subprocess.run(["./payonce", "-d", db.conninfo, "migrate"], check=True, stdout=subprocess.DEVNULL)
    db.execute((LIB / "claim.sql").read_text())
    db.execute("""INSERT INTO payonce.kind (kind, provider, model, estimate, currency, by_host)
        VALUES ('image', 'p', 'm', 1, 'USD', 'a')""")
    for host in "a", "b":
        claim(host)


def claim(host, kind="image"):
    return db.rows("SELECT * FROM test.claim(%s, ARRAY[%s], '{p}', '{m}', '{100}', %s, true)", host, kind, LEASE)


def enqueue():
    return int(db.execute("SELECT payonce.enqueue('image', '{}')"))


def row(task):
    return db.rows("SELECT * FROM payonce.generation_task WHERE id = %s", task)[0]


def expire_host():
    db.execute("UPDATE payonce.host_lease SET expires_at = clock_timestamp() WHERE owner = 'a'")


def expire_tasks():
    db.execute("SELECT test.end_leases('a')")


def decide(below, per_day):
    db.execute("UPDATE payonce.kind SET resend_by = 'ann', resend_below = %s, resend_per_day = %s", below, per_day)


def callback(secret, request_id):
    db.rows("SELECT * FROM payonce.callback_take(%s, %s, 'a')", secret, request_id)


def snapshot():
    return {
        table: db.rows(f"SELECT * FROM payonce.{table} t ORDER BY t::text")
        for table in (
            "generation_task",
            "task_event",
            "past_attempt",
            "recheck",
            "callback",
            "unannounced",
            "vendor_batch",
        )
    }


class Task:
    """A task that host "a" has claimed, with the token of that claim."""

    writer = "write"

    def __init__(self, *ops, **mark):
        enqueue()
        self.claim()
        for op in ops:
            assert self.write(op, **mark if op == "mark" else {}), op

    def claim(self, kind="image"):
        (claimed,) = claim("a", kind)
        self.id, self.token = claimed["id"], claimed["lease_token"]
        return claimed

    def write(self, op, **members):
        """Returns whether the change has won."""
        return bool(self.write_list(op, **members))

    def write_list(self, *ops, **members):
        """Sends one list, and returns how many of its changes have won."""
        changes = [{"op": op, "id": self.id, "token": self.token} | CHANGES[op] | members for op in ops]
        return len(db.rows(f"SELECT FROM payonce.{self.writer}('a', %s) WHERE NOT is_busy", json.dumps(changes)))

    def recheck(self):
        assert db.execute("SELECT payonce.request_rechecks(ARRAY[%s::bigint])", self.id) == "1", "no free step"
        return self.claim()

    def resolve(self, action, actor="ann"):
        db.execute("SELECT payonce.resolve(%s, %s, %s, 'why', 'r1', '{}')", self.id, action, actor)

    def status(self):
        return row(self.id)["status"]


class Carrier(Task):
    writer = "write_carriers"

    def __init__(self, *ops):
        db.execute("""INSERT INTO payonce.batch_queue VALUES ('image', 'p', true, 10, 1000, 10, 0, 600);
            UPDATE payonce.host SET kinds = '{"image": 1}'""")
        self.rows = [enqueue(), enqueue()]
        db.execute(
            "SELECT payonce.load_carrier('a', json_populate_record(NULL::payonce.vendor_batch, %s), 'p', 'm', now())",
            {"kind": "image", "own_id": "0" * 36, "tasks": self.rows, "refusals": 0},
        )
        self.claim("image-vendor-batch")
        for op in ops:
            assert self.write(op), op


def with_secret(*ops):
    return Task("mark", *ops, callback=hashlib.sha256(b"secret").hexdigest(), deadline_s=600, lookup_s=LEASE)


class Case(TestCase):
    def setUp(self):
        db.execute("BEGIN")
        self.addCleanup(db.execute, "ROLLBACK")

    def each(self, *axes):
        """Yields each combination, with a database that has no tasks."""
        for values in itertools.product(*axes):
            db.execute("ROLLBACK; BEGIN")
            yield values


class Mark(Case):
    def test_its_commit_is_synchronous(self):
        for (make,) in self.each([Task, Carrier]):
            make("mark")
            self.assertEqual(db.execute("SHOW synchronous_commit"), "on", make)

    def test_a_carrier_is_marked_with_its_rows(self):
        carrier = Carrier("mark")
        at = row(carrier.id)["submit_started_at"]
        self.assertIsNotNone(at)
        self.assertEqual([row(task)["submit_started_at"] for task in carrier.rows], [at, at])

    def test_it_is_won_once(self):
        for (make,) in self.each([Task, Carrier]):
            self.assertFalse(make("mark").write("mark"), make)

    def test_a_list_that_names_a_task_twice_wins_it_once(self):
        for make, other, order in self.each([Task, Carrier], CHANGES, [1, -1]):
            task, ops = make(), ["mark", other][::order]
            self.assertEqual(task.write_list(*ops), 1, (make, ops))
            self.assertIsNotNone(row(task.id)["submit_started_at"], (make, ops))
            self.assertEqual(task.write_list(*ops), 0, (make, ops))

    def test_it_needs_both_leases(self):
        """They expire after the transaction has begun, while those of other owners last."""
        for make, expire in self.each([Task, Carrier], [expire_host, expire_tasks]):
            task = make()
            db.rows("SELECT FROM payonce.renew('a#2', '{}', '{}', %s, false, payonce.serves_from())", LEASE)
            expire()
            before = snapshot()
            self.assertFalse(task.write("mark"), (make, expire))
            self.assertEqual(snapshot(), before)


class Lists(Case):
    def test_a_repeated_list_changes_nothing(self):
        cases = [(op, {}) for op in CHANGES if op != "mark"] + [
            ("expire", {"reason": "no_answer"}),
            ("expire", {"reason": "http_500"}),
        ]
        for ((op, members),) in self.each(cases):
            task = Task("mark")
            has_won, before = task.write(op, key_digest=None, **members), snapshot()
            self.assertEqual(task.write(op, key_digest=None, **members), has_won, op)
            self.assertEqual(snapshot(), before, op)

    def test_a_death_ends_the_backoff_of_an_expired_lease(self):
        task = Task("mark")
        db.execute("UPDATE payonce.generation_task SET submit_started_at = now() - interval '1 day'")
        task.write("expire", reason="no_answer")
        self.assertEqual(claim("b"), [])
        task.write("expire")
        self.assertEqual(len(claim("b")), 1)

    def test_a_change_reads_neither_other_tasks_nor_its_input(self):
        def reads():
            return db.rows("""SELECT seq_tup_read + idx_tup_fetch AS rows,
                pg_stat_get_xact_blocks_fetched(reltoastrelid) AS toast
                FROM pg_stat_xact_user_tables s JOIN pg_class ON oid = relid WHERE s.relname = 'generation_task'""")[0]

        db.execute("""SELECT payonce.enqueue('image', jsonb_build_object('text', (
            SELECT string_agg(md5(n::text), '') FROM generate_series(1, 200) n))) FROM generate_series(1, 100)""")
        db.execute("ANALYZE payonce.generation_task")
        task = Task.__new__(Task)
        claimed = claim("a")
        db.execute("SELECT payonce.enqueue('other', '{}') FROM generate_series(1, 1000)")
        db.execute("ANALYZE payonce.generation_task (id)")
        task.id, task.token = claimed[0]["id"], claimed[0]["lease_token"]
        for op in "error", "mark", "record", "progress", "result", "expire":
            before = reads()
            task.write(op)
            after = reads()
            self.assertLess(after["rows"] - before["rows"], 20, op)
            self.assertEqual(after["toast"], before["toast"], op)


class Recovery(Case):
    def test_a_key_must_outlast_a_lease_and_30_seconds(self):
        """The verdict is compared with the claim's own time, so a delay does not matter."""
        for (ttl,) in self.each([60, LEASE + 30, LEASE + 31, 2 * LEASE]):
            task = Task("mark", "expire", idem_ttl_s=ttl)
            before, claimed = row(task.id), task.claim()
            left = float(
                db.execute(
                    "SELECT extract(epoch FROM %s::timestamptz - %s::timestamptz)",
                    before["idempotency_expires_at"],
                    row(task.id)["updated_at"],
                )
            )
            self.assertLess(left, ttl)
            self.assertEqual(claimed["idem_window"], 1 if left > LEASE + 30 else 2, ttl)
            self.assertEqual([claimed["own_id"], claimed["idempotency_key"]], [before["own_id"]] * 2)

    def test_a_marked_input_is_not_built_again(self):
        task = Task("mark", "expire", idem_ttl_s=2 * LEASE)
        db.execute("UPDATE payonce.generation_task SET step = 's', parent_count = 1, sent_input = %s", {"sent": 1})
        self.assertEqual(json.loads(task.claim()["input"]), {"sent": 1})

    def test_a_claim_keeps_the_status(self):
        for ((ops, status),) in self.each([([], "RUNNING"), (["mark"], "RUNNING"), (["mark", "record"], "SUBMITTED")]):
            task = Task(*ops, "expire")
            # Otherwise these would raise an error for a wrong status.
            db.execute("""ALTER TABLE payonce.generation_task DISABLE TRIGGER task_status_guard,
                DROP CONSTRAINT task_columns_fit_status""")
            self.assertEqual([task.claim()["status"], task.status()], [status, status])

    def test_a_submitted_task_cannot_go_back(self):
        for (status,) in self.each(["RUNNING", "PENDING"]):
            Task("mark", "record")
            with self.assertRaisesRegex(Refused, f"cannot go from SUBMITTED to {status}"):
                db.execute("UPDATE payonce.generation_task SET status = %s", status)

    def test_rows_are_recovered_only_with_their_carrier(self):
        for (ops,) in self.each([[], ["mark"], ["mark", "record"]]):
            carrier = Carrier(*ops)
            expire_host()
            self.assertEqual(claim("b"), [])
            self.assertEqual([task["id"] for task in claim("b", "image-vendor-batch")], [carrier.id])

    def test_rows_park_with_their_carrier(self):
        carrier = Carrier("mark", "park")
        self.assertEqual([row(task)["status"] for task in carrier.rows], [PARKED, PARKED])

    def test_a_recheck_cannot_send(self):
        task = Task("mark", "park", idem_ttl_s=2 * LEASE, lookup_s=LEASE)
        claimed = task.recheck()
        self.assertEqual((claimed["is_marked"], claimed["idem_window"], task.status()), (True, 0, PARKED))


class Parked(Case):
    def test_evidence_for_one_task_does_not_move_another(self):
        for (move,) in self.each(
            [
                lambda task: task.resolve("adopt"),
                lambda _: callback("secret", "r1"),
                lambda task: task.recheck() and task.write("record"),
            ]
        ):
            moved, other = with_secret("park"), Task("mark", "park")
            move(moved)
            with self.assertRaisesRegex(Refused, "is parked"):
                db.execute("UPDATE payonce.generation_task SET status = 'FAILED' WHERE id = %s", other.id)

    def test_a_person_needs_a_name(self):
        for (actor,) in self.each([None, "", " "]):
            with self.assertRaisesRegex(Refused, "needs an actor"):
                Task("mark", "park").resolve("requeue", actor)

    def test_a_recheck_moves_it_only_by_evidence(self):
        for ((op, members, status),) in self.each(
            [
                ("record", {}, "SUBMITTED"),
                ("record", {"echo": []}, PARKED),
                ("park", {"finding": "absent"}, PARKED),
                ("expire", {}, PARKED),
                ("release", {}, PARKED),
                ("reject", {}, PARKED),
            ]
        ):
            task = Task("mark", "park", lookup_s=LEASE)
            task.recheck()
            task.write(op, **members)
            self.assertEqual(task.status(), status, (op, members))

    def test_a_callback_needs_the_secret_and_a_confirmed_id_of_no_other_task(self):
        Task("mark", "record")
        task = with_secret("park")
        self.assertEqual(db.rows("SELECT * FROM payonce.callback_take('wrong', 'r2', 'a')"), [])
        for request_id, status in (None, PARKED), ("r1", PARKED), ("r2", "SUBMITTED"):
            callback("secret", request_id)
            self.assertEqual(task.status(), status, request_id)

    def test_callbacks_request_a_limited_number_of_polls(self):
        def used():
            query = "SELECT extract(epoch FROM greatest(refilled_at, now()) - now()) / 2 AS n FROM payonce.callback"
            return db.rows(query)[0]["n"]

        task = with_secret()
        callback("secret", None)
        self.assertEqual(used(), 0)
        task.write("record")
        for expected in 1, 2, 3, 4, 5, 5:
            callback("secret", None)
            self.assertEqual(used(), expected)
        db.execute("UPDATE payonce.callback SET refilled_at = now() - interval '1 day'")
        callback("secret", None)
        self.assertEqual((used(), task.status()), (1, "SUBMITTED"))
        task.write("fail")
        callback("secret", None)
        self.assertEqual(used(), 1)

    def test_a_callback_is_evidence_only_for_its_attempt(self):
        task = with_secret("park")
        task.resolve("requeue")
        task.claim()
        task.write("mark")
        task.write("park")
        callback("secret", "r1")
        self.assertEqual(task.status(), PARKED)

    def test_a_standing_decision_has_limits_and_a_name(self):
        tasks = [Task("mark", "park") for _ in range(3)]
        for limits, requeued in (None, 0), ((1, 10), 0), ((2, 0.5), 0), ((2, 2), 2):
            if limits:
                decide(*limits)
            db.execute("SELECT payonce.resend_lost()")
            self.assertEqual([task.status() for task in tasks].count("PENDING"), requeued, limits)
        self.assertEqual(db.rows("SELECT superseded_by AS actor FROM payonce.past_attempt"), [{"actor": "ann"}] * 2)


class StaleToken(Case):
    maxDiff = None

    def assert_powerless(self, task):
        before = snapshot()
        for op in CHANGES:
            self.assertFalse(task.write(op), op)
            self.assertEqual(snapshot(), before, op)

    def test_after_a_takeover(self):
        """A budget and a standing decision add steps to a write."""
        for make, ops, limit in self.each([Task, Carrier], [[], ["mark"], ["mark", "record"]], [0, 100]):
            task = make(*ops, "expire")
            self.assertTrue(claim("b", row(task.id)["kind"]))
            decide(2, 10)
            db.execute(
                """INSERT INTO payonce.budget (name, hard, currency, per, by_host)
                VALUES ('all', %s, 'USD', 'ever', 'a')""",
                limit,
            )
            self.assert_powerless(task)

    def test_it_cancels_no_abandoned_call(self):
        task = Task("expire")
        self.assertTrue(claim("b"))
        db.execute(
            """INSERT INTO payonce.call (task_id, client, fingerprint, token, is_detached, made_at)
            VALUES (%s, 'ann', 'f', 't', false, now() - interval '1 day')""",
            task.id,
        )
        self.assert_powerless(task)

    def test_after_a_decision(self):
        for (action,) in self.each(["adopt", "requeue", "failed", "succeeded"]):
            task = Task("mark", "record", "park")
            task.recheck()
            task.resolve(action)
            self.assert_powerless(task)

    def test_after_a_callback(self):
        task = with_secret("park")
        callback("secret", "r1")
        self.assert_powerless(task)

    def test_after_a_receipt(self):
        task = Task("mark", "park")
        receipt = {"id": task.id, "attempt": 1, "class": "submitted", "request_id": "r1", "deadline_s": 600}
        db.execute("SELECT payonce.apply_receipts('a', %s)", json.dumps([receipt]))
        self.assert_powerless(task)

    def test_after_the_takeover_of_a_recheck(self):
        task = Task("mark", "record", "park")
        task.recheck()
        expire_host()
        self.assertTrue(claim("b"))
        self.assert_powerless(task)


class FreeSteps(Case):
    """The three paths leave a look-up, a poll and a download."""

    PATHS = ([], LEASE), (["record"], 0), (["result"], 0)

    def plan(self, task, since):
        return db.rows("SELECT action FROM payonce.parked_plan(ARRAY[%s::bigint], %s)", task.id, since)[0]["action"]

    def test_only_absence_under_the_same_key_permits_a_purchase(self):
        for (ops, lookup_s), (finding, key, action) in self.each(
            self.PATHS,
            [
                ("absent", "key", "requeue"),
                ("absent", "other", None),
                (None, "key", None),
                ("ambiguous", "key", None),
                ("running", "key", "adopt"),
            ],
        ):
            task = Task("mark", *ops, "park", lookup_s=lookup_s)
            since = db.execute("SELECT clock_timestamp()")
            task.recheck()
            task.write("park", finding=finding, key_digest=key)
            self.assertEqual(self.plan(task, since), action, (ops, finding, key))

    def test_an_earlier_finding_permits_none(self):
        for ((ops, lookup_s),) in self.each(self.PATHS):
            task = Task("mark", *ops, lookup_s=lookup_s)
            task.write("park", reason="gone", finding="absent")
            since = db.execute("SELECT clock_timestamp()")
            self.assertIsNone(self.plan(task, since), ops)
            task.recheck()
            # The recheck ends without a finding when its third worker has died.
            for _ in range(2):
                task.write("expire")
                self.assertIsNone(self.plan(task, since), ops)
                task.claim()
            task.write("expire")
            self.assertIsNone(self.plan(task, since), ops)

    def test_a_miss_in_a_lagging_list_is_no_absence(self):
        def cause(task):
            return db.execute("SELECT cause FROM payonce.parked WHERE id = %s", task.id)

        for ((lookup_s, early, late),) in self.each([(LEASE, "lagging", "lookup"), (0, "lagging_search", "lost")]):
            db.execute("UPDATE payonce.kind SET find_lag_s = 900, has_find = %s > 0", lookup_s)
            task = Task("mark", lookup_s=lookup_s)
            task.write("park", finding="absent" if lookup_s else None)
            self.assertEqual(cause(task), early)
            db.execute("""UPDATE payonce.generation_task SET submit_started_at = now() - interval '901 s';
                UPDATE payonce.recheck SET updated_at = now() - interval '2 s'""")
            self.assertEqual(cause(task), late)
            if lookup_s:
                task.recheck()
                task.write("park", finding="absent")
                self.assertEqual(cause(task), "absent")

    def test_a_standing_decision_skips_no_poll_or_download(self):
        for ((ops, status),) in self.each([(["record"], PARKED), (["result"], PARKED), ([], "PENDING")]):
            decide(2, 10)
            self.assertEqual(Task("mark", *ops, "park").status(), status, ops)


class Applications(Case):
    def test_the_commands_queries_call_only_granted_functions(self):
        # Only a private instance runs these, as the schema's owner.
        private = "batch_twins", "drain_calls", "ending_open"
        queries = [query for query in (LIB / "../../sql/queries").glob("*.sql") if query.stem not in private]
        self.assertTrue(queries)
        for query in queries:
            role = "payonce_app" if query.name.startswith("batch_") else "payonce_operator"
            names = re.findall(r"payonce\.(\w+)\(", query.read_text())
            denied = db.rows(
                """SELECT proname FROM pg_proc WHERE pronamespace = 'payonce'::regnamespace
                AND proname = ANY (string_to_array(%s, ' ')) GROUP BY proname
                HAVING NOT bool_or(has_function_privilege(%s, oid, 'EXECUTE'))""",
                " ".join(names),
                role,
            )
            with self.subTest(query.name):
                self.assertEqual(denied, [])

    def test_the_decider_may_list_and_decide_and_no_more(self):
        task = Task("mark", "park")
        self.assertEqual(
            db.execute("""SELECT count(*) FROM pg_proc WHERE pronamespace = 'payonce'::regnamespace
            AND proname ~ 'purge|waive|^call_|hold' AND has_function_privilege('payonce_decider', oid, 'EXECUTE')"""),
            "0",
        )
        db.execute("SET LOCAL ROLE payonce_decider")
        (parked,) = db.rows("SELECT * FROM payonce.parked")
        self.assertEqual((parked["cause"], parked["at_risk"]), ("lost", 1))
        self.assertEqual(parked["advice"], f"{parked['explanation']} The next steps: payonce show {task.id}")
        task.resolve("failed")
        db.execute("RESET ROLE")
        self.assertEqual(row(task.id)["decided_by"], "ann")

    def test_a_job_is_not_shared_between_customers(self):
        def order(customer, prompt):
            return db.execute(
                "SELECT payonce.enqueue_job(%s, 'film 33', nullif(%s, ''))",
                json.dumps({"steps": {"still": {"kind": "image", "input": {"prompt": prompt}}}}),
                customer,
            )

        for (first, second), prompt in self.each([("a", "a"), ("a", ""), ("", "b"), ("a", "b")], "xy"):
            job = order(first, "x")
            if (first, second) == ("a", "b"):
                self.assertRaisesRegex(Refused, "another customer's", order, second, prompt)
            else:
                self.assertEqual(order(second, prompt), job)


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    db = Session(os.environ["PAYONCE_TEST_PG"] + " dbname=laws")
    unittest.main()
