"""move_task() is the one way to move a single task, and it overwrites nothing."""

import unittest

from harness import job_rig, testcase
from harness.job_rig import claim, write
from harness.postgres import Refused
from harness.testcase import TestCase

FUNCTIONS = """SELECT proname FROM pg_proc WHERE pronamespace = 'payonce'::regnamespace AND prosrc ~ %s
    ORDER BY proname"""
# Saves a copy of the task after another statement has run.
SLIP = """DO $$
DECLARE
    t payonce.generation_task := payonce.lock_task({task});
BEGIN
    {between};
    t.status := 'CANCELED';
    PERFORM payonce.move_task(t, 'canceled', NULL, NULL);
END $$"""


def setUpModule():
    global db
    db = job_rig.start()


def functions(pattern):
    return [row["proname"] for row in db.rows(FUNCTIONS, pattern)]


def row(task):
    return db.rows("SELECT * FROM payonce.generation_task WHERE id = %s", task)[0]


class Case(TestCase):
    def setUp(self):
        db.execute("BEGIN")
        self.addCleanup(db.execute, "ROLLBACK")
        self.task = int(db.execute("SELECT payonce.enqueue('clip', '{}')"))


class Slips(Case):
    def slip(self, between):
        db.execute(SLIP.format(task=self.task, between=between))

    def test_a_copy_that_is_current_is_saved(self):
        self.slip("PERFORM payonce.enqueue('clip', '{}')")
        self.assertEqual(row(self.task)["status"], "CANCELED")

    def test_another_move_is_not_overwritten(self):
        with self.assertRaisesRegex(Refused, "was written between its reading and move_task"):
            self.slip("PERFORM payonce.cancel(t.id)")

    def test_no_write_is_overwritten_in_a_build_for_tests(self):
        with open("config.h") as config:
            if "#define PAYONCE_INJECT 1" not in config.read():
                self.skipTest("needs --enable-inject")
        with self.assertRaisesRegex(Refused, "was written between its reading and move_task"):
            self.slip("UPDATE payonce.generation_task SET dedupe_key = 'k'")


class Columns(Case):
    def test_a_new_attempt_keeps_nothing_of_the_last(self):
        (task,) = claim()
        before = row(self.task)
        write(task, "mark", cost=1, currency="USD", is_quoted=True, send_s=9, idem_ttl_s=9, lookup_s=9, key_digest="k")
        urls = dict.fromkeys(("poll_url", "result_url", "cancel_url"), "https://vendor.example/1")
        write(task, "record", request_id="r", deadline_s=60, trace_id="t", **urls)
        write(task, "progress", permille=500, detail="half", code="info")
        write(task, "result", result="{}", fetch_ms=1000, cost=2)
        write(task, "park", reason="artifact_lost")
        db.execute("SELECT payonce.resolve(%s, 'requeue', 'ann', 'why')", self.task)
        claim()
        changed = {name for name, value in row(self.task).items() if value != before[name]}
        new = {"attempt", "own_id", "lease_token", "reason", "detail", "run_at", "updated_at"}
        self.assertEqual(changed, new | {"currency"})

    def test_each_column_of_an_attempt_is_saved(self):
        source = db.execute("SELECT prosrc FROM pg_proc WHERE oid = 'payonce.move_task'::regproc")
        targets, values = source.split("SET (")[1].split("WHERE")[0].split("=")
        targets, values = ([name.strip("() \t\n") for name in part.split(",")] for part in (targets, values))
        self.assertEqual(values, ["v_now" if name == "updated_at" else f"t.{name}" for name in targets])
        (attempt,) = db.rows("SELECT payonce.attempt_columns() AS columns")
        self.assertLessEqual(attempt["columns"].keys(), set(targets))


class Owners(TestCase):
    def test_only_statements_over_many_rows_set_a_status_themselves(self):
        pattern = r"UPDATE payonce\.generation_task \w+\s+SET (\(status,|([^;]*,\s+)?status =)"
        bulk = ["hand_out", "load_carrier", "settle"] + [f"write_{op}" for op in "done fail park record reject".split()]
        self.assertEqual(functions(pattern), sorted([*bulk, "move_task"]))

    def test_one_function_copies_an_attempt(self):
        self.assertEqual(functions(r"INSERT INTO payonce\.past_attempt"), ["keep_attempt"])


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    unittest.main()
