"""A request id that was entered for the wrong task is taken back, in a database without payonced."""

import json
import re
import subprocess
import unittest

from harness import job_rig, testcase
from harness.job_rig import ERASE, api, claim, events, lose, replay, work, write
from harness.postgres import Refused
from harness.testcase import TestCase

STEPS = {
    "picture": {"kind": "clip"},
    "film": {"kind": "clip", "input": {"image": {"from": "picture", "as": "file"}}},
    "song": {"kind": "clip", "input": {"prompt": "a song"}, "after": ["picture"]},
    "cut": {"kind": "clip", "input": {"film": {"from": "film", "as": "file"}}},
}


def setUpModule():
    global db
    db = job_rig.start()


def resolve(task, action, request_id=None):
    return db.execute("SELECT payonce.resolve(%s, %s, 'ann', 'a test', request_id => %s)", task, action, request_id)


def send():
    (task,) = claim()
    write(task, "mark", cost=1, currency="USD")
    return task


def row(task):
    return db.rows("SELECT * FROM payonce.generation_task WHERE id = %s", task)[0]


def shell(command):
    return subprocess.run(f"./{command}", shell=True, capture_output=True, text=True)


class Case(TestCase):
    def setUp(self):
        lose()
        db.execute("DELETE FROM payonce.spend_day")

    def adopt_wrongly(self, steps=STEPS):
        self.body = {"steps": steps, "customer": "ann"}
        self.job = api("createJob", body=self.body)["body"]["id"]
        self.receipt = send()
        self.first = self.receipt["id"]
        write(self.receipt, "park", reason="no_answer")
        self.mark = row(self.first)["submit_started_at"]
        resolve(self.first, "adopt", "of bob")

    def succeed(self):
        (task,) = db.rows("SELECT * FROM test.claim('a', '{clip}', '{p}', '{m}', '{1}', 3600, true)")
        file = {"path": f"/state/artifacts/{task['id']}.1/0.png", "store_url": f"https://store/{task['id']}.1/0.png"}
        write(task, "done", result=json.dumps({"artifacts": [file]}), cost=1, currency="USD")

    def tasks(self):
        return {task["step"]: task for task in api("createJob", body=self.body)["body"]["tasks"]}

    def states(self):
        return {name: task["status"] for name, task in self.tasks().items()}

    def take_back(self):
        for _ in range(2):
            self.assertEqual(resolve(self.first, "unadopt"), "OUTCOME_UNKNOWN")
        parked = row(self.tasks()["picture"]["id"])
        self.assertEqual([parked[name] for name in ("status", "remote_request_id")], ["OUTCOME_UNKNOWN", None])
        self.assertEqual(parked["submit_started_at"], self.mark)
        return parked["id"]


class TakingBack(Case):
    def test_before_the_result_it_is_the_same_task(self):
        self.adopt_wrongly()
        (polled,) = claim(expired=True)
        self.assertEqual(self.take_back(), self.first)
        self.assertRaises(AssertionError, write, polled, "done", result="{}")
        self.assertEqual(work(), [])

    def test_unsent_dependents_wait_for_each_way_on(self):
        for action, bought, status in ("adopt", 3, "SUCCEEDED"), ("requeue", 4, "SUCCEEDED"), ("failed", 0, "FAILED"):
            with self.subTest(action):
                lose()
                self.adopt_wrongly()
                self.succeed()
                (claimed,) = claim()
                parked = self.take_back()
                self.assertRaises(AssertionError, write, claimed, "mark", cost=1, currency="USD")
                self.assertEqual((work(), set(self.states().values())), ([], {"OUTCOME_UNKNOWN", "WAITING"}))
                resolve(parked, action, "of ann" if action == "adopt" else None)
                receipts = work()
                self.assertEqual((len(receipts), events("job.ended")[-1]["status"]), (bought, status))
                self.assertNotIn(f"/{self.first}.1/", str([receipt["input"] for receipt in receipts]))

    def test_the_id_is_free_and_its_bill_counts_once(self):
        self.adopt_wrongly({"picture": STEPS["picture"]})
        self.succeed()
        db.execute("SELECT payonce.enqueue('clip', '{}', customer => 'bob')")
        owner = send()
        write(owner, "park", reason="no_answer")
        self.assertRaisesRegex(Refused, "has the request id", resolve, owner["id"], "adopt", "of bob")
        self.take_back()
        resolve(owner["id"], "adopt", "of bob")
        self.succeed()
        books = "SELECT customer, sum(spent) AS spent, sum(at_risk) AS risk FROM payonce.attempt_cost GROUP BY 1"
        self.assertCountEqual([list(r.values()) for r in db.rows(books)], [["ann", 0, 1], ["bob", 1, 0]])
        self.assertEqual(db.execute("SELECT sum(spent) FROM payonce.spend_day"), "1")

    def test_it_is_its_owners_candidate_again(self):
        """Such a task is not bought again, by a client or a standing decision."""

        def give_up():
            write(claim(expired=True)[0], "park", reason="poll_deadline")
            resolve(self.first, "failed")

        for then in list, self.succeed, give_up:
            with self.subTest(then.__name__):
                lose()
                self.adopt_wrongly({"picture": STEPS["picture"]})
                then()
                db.execute("SELECT payonce.enqueue('clip', '{}', customer => 'bob')")
                owner = send()
                db.execute("INSERT INTO payonce.candidate VALUES (%s, 1, '{of bob}')", owner["id"])
                write(owner, "park", reason="no_answer")
                candidates = "SELECT payonce.candidates(%s) AS ids"
                self.assertEqual(db.rows(candidates, owner["id"]), [{"ids": None}])
                self.take_back()
                self.assertEqual(db.rows(candidates, owner["id"]), [{"ids": ["of bob"]}])
                resolve(owner["id"], "adopt", "of bob")
                self.assertEqual(db.rows("SELECT payonce.unowned_requests('p', 'm', '{of bob}') AS ids"), [{"ids": []}])

    def test_what_was_made_from_it_is_withheld_named_and_made_again_on_request(self):
        self.adopt_wrongly()
        self.succeed()
        work()
        made = self.tasks()
        said = shell(f"payonce -d '{db.conninfo}' resolve {self.first} unadopt --actor ann --note 'a slip'").stdout
        self.assertIn(f"{made['film']['id']} (film), {made['cut']['id']} (cut);", said)
        for name in "picture", "film", "cut":
            shown = api("getTask", made[name]["id"])["body"]
            self.assertEqual([shown[member] for member in ("status", "files", "output")], ["FAILED", [], None])
            self.assertEqual(api("getFile", made[name]["id"], file=0)["state"], "P0002")
        resolve(self.take_back(), "adopt", "of ann")
        self.assertEqual(
            (work(), self.states()["song"], events("job.ended")[-1]["status"]), ([], "SUCCEEDED", "FAILED")
        )
        for _ in range(2):
            shell(re.search(r"`(payonce .* retry [\d ]+)`", said)[1] + " --yes")
        self.assertEqual((len(work()), events("job.ended")[-1]["status"]), (2, "SUCCEEDED"))
        self.assertEqual(api("getJob", self.job)["body"]["spent"], 6)

    def test_a_dependent_in_flight_fails_when_its_result_arrives(self):
        self.adopt_wrongly()
        self.succeed()
        sent = send(), send()
        self.take_back()
        for task in *sent, *sent:
            write(task, "done", result=json.dumps({"output": "made"}))
        self.assertEqual([self.states()[name] for name in ("film", "song", "cut")], ["FAILED", "SUCCEEDED", "CANCELED"])
        self.assertIsNone(api("getTask", self.tasks()["film"]["id"])["body"]["output"])

    def test_so_does_one_that_parks_or_fails_with_a_result(self):
        def shown(task):
            return api("getTask", task["id"])["body"]["output"], api("getFile", task["id"], file=0)["state"]

        made = json.dumps({"output": "made", "artifacts": [{"path": "/state/artifacts/2.1/0.png"}]})
        for op in "park", "fail":
            with self.subTest(op):
                lose()
                self.adopt_wrongly()
                self.succeed()
                film, song = sorted([send(), send()], key=lambda task: row(task["id"])["step"])
                self.take_back()
                for task in film, song:
                    write(task, "result", result=made)
                    write(task, op, reason="store_refused" if op == "park" else "no_media")
                self.assertEqual([shown(film), shown(song)], [(None, "P0002"), ("made", None)])
                if op == "park":
                    self.assertRaisesRegex(Refused, "taken back", resolve, film["id"], "succeeded")
                    resolve(film["id"], "failed")
                    resolve(song["id"], "succeeded")
                self.assertEqual([shown(film), shown(song)], [(None, "P0002"), ("made", None)])

    def test_so_does_a_row_of_a_vendor_batch(self):
        def report(op, **members):
            change = {"op": op, "id": carrier["id"], "token": carrier["lease_token"]} | members
            self.assertTrue(db.rows("SELECT FROM payonce.write_carriers('a', %s)", json.dumps([change])))

        self.adopt_wrongly()
        self.succeed()
        rows = [self.tasks()[name]["id"] for name in ("film", "song")]
        self.addCleanup(db.execute, "DELETE FROM payonce.batch_queue")
        db.execute("INSERT INTO payonce.batch_queue VALUES ('clip', 'p', true, 10, 1000, 10, 0, 600)")
        db.execute("UPDATE payonce.host SET kinds = %s", {"clip": 1})
        db.execute(
            "SELECT payonce.load_carrier('a', json_populate_record(NULL::payonce.vendor_batch, %s), 'p', 'm', now())",
            {"kind": "clip", "own_id": "0" * 36, "tasks": rows, "refusals": 0},
        )
        (carrier,) = db.rows("SELECT * FROM test.claim('a', '{clip-vendor-batch}', '{p}', '{m}', '{1}', 3600, true)")
        report("mark")
        report("record", request_id="batch", deadline_s=60)
        self.take_back()
        lines = [{"n": n, "status": "SUCCEEDED", "result": {"output": "made"}, "cost": 0.5} for n in (1, 2)]
        report("result", result=json.dumps({"lines": lines}))
        ends = [[api("getTask", task)["body"][name] for name in ("status", "output", "cost_actual")] for task in rows]
        self.assertEqual(ends, [["FAILED", None, 0.5], ["SUCCEEDED", "made", 0.5]])
        self.assertEqual(self.states()["cut"], "CANCELED")

    def test_a_standing_decision_sends_nothing(self):
        self.adopt_wrongly()
        self.succeed()
        db.execute("UPDATE payonce.kind SET resend_by = 'ann', resend_below = 5, resend_per_day = 9")
        self.addCleanup(db.execute, "UPDATE payonce.kind SET resend_by = NULL")
        self.take_back()
        db.execute("SELECT payonce.resend_lost()")
        self.assertEqual(work(), [])

    def test_a_late_receipt_reaches_the_new_task(self):
        self.adopt_wrongly({"picture": STEPS["picture"]})
        self.succeed()
        parked = self.take_back()
        replay(self.receipt)
        self.assertEqual((work(), row(parked)["status"]), ([], "SUCCEEDED"))
        self.assertRaisesRegex(Refused, "provider itself", resolve, parked, "unadopt")

    def test_a_requeue_still_reaches_the_fallback(self):
        spare = {"kind": "clip", "try": 2, "fallback_for": "picture"}
        self.adopt_wrongly({"picture": {"kind": "clip", "start_within": 9}, "spare": spare, "film": STEPS["film"]})
        self.succeed()
        resolve(self.take_back(), "requeue")
        write(send(), "fail", reason="failed_by_provider", cost=0)
        self.assertEqual((len(work()), events("job.ended")[-1]["status"]), (2, "SUCCEEDED"))

    def test_an_erasure_finds_the_withheld_objects(self):
        self.adopt_wrongly({"picture": STEPS["picture"]})
        self.succeed()
        resolve(self.take_back(), "failed")
        db.execute(ERASE)
        due = db.rows("SELECT name FROM payonce.due_objects('https://store')")
        self.assertEqual(due, [{"name": f"{self.first}.1/0.png"}])
        self.assertEqual(db.execute("SELECT count(result) FROM payonce.past_attempt"), "0")


class Refusals(Case):
    def test_an_id_that_the_provider_gave(self):
        db.execute("SELECT payonce.enqueue('clip', '{}')")
        task = send()
        write(task, "record", request_id="given", deadline_s=1)
        write(task, "park", reason="poll_deadline")
        resolve(task["id"], "adopt")
        self.assertRaisesRegex(Refused, "provider itself", resolve, task["id"], "unadopt")
        resolve(task["id"], "adopt", "typed")
        resolve(task["id"], "unadopt")
        self.assertEqual(row(task["id"])["remote_request_id"], "given")

    def test_a_gateway_call_and_a_batchs_row(self):
        for statement, words in [
            ("INSERT INTO payonce.call (task_id, client, fingerprint) VALUES (%s, 'shop', 'f')", "gateway call"),
            ("INSERT INTO payonce.batch_task (task_id, job_id, name) VALUES (%s, 1, 'row')", "a batch"),
        ]:
            with self.subTest(words):
                db.execute("BEGIN")
                try:
                    self.adopt_wrongly()
                    db.execute(statement.replace("1, 'row'", f"{self.job}, 'row'"), self.first)
                    self.assertRaisesRegex(Refused, words, resolve, self.first, "unadopt")
                finally:
                    db.execute("ROLLBACK")


class Forms(Case):
    def take_back_shown(self, word):
        """Returns the refusal, as the console's form would get it."""
        query = "SELECT refusal FROM payonce.resolve_shown(%s, 1, %s, 'unadopt', 'bob', 'a test', NULL, false, NULL)"
        return db.execute(query, self.first, word.partition("-")[2])

    def test_one_from_before_a_restore_takes_no_other_id_back(self):
        self.adopt_wrongly()
        resolve(self.first, "unadopt")
        word = f"SELECT payonce.form_word({self.first}, 1)"
        last_event = db.execute("SELECT max(id) FROM payonce.task_event")
        db.execute("BEGIN")
        resolve(self.first, "adopt", "of carl")
        shown = db.execute(word)
        db.execute("ROLLBACK")
        # A restored database gives the numbers of lost events again.
        db.execute("SELECT setval('payonce.task_event_id_seq', %s)", last_event)
        resolve(self.first, "adopt", "her own")
        self.assertRegex(self.take_back_shown(shown) or "", "^ann already asked the provider")
        self.assertEqual(row(self.first)["remote_request_id"], "her own")
        self.assertFalse(self.take_back_shown(db.execute(word)))
        self.assertIsNone(row(self.first)["remote_request_id"])

    def test_nor_the_id_that_a_lost_decision_had_replaced(self):
        self.adopt_wrongly()
        db.execute("BEGIN")
        resolve(self.first, "unadopt")
        resolve(self.first, "adopt", "of carl")
        shown = db.execute("SELECT payonce.form_word(%s, 1)", self.first)
        db.execute("ROLLBACK")
        self.assertEqual(self.take_back_shown(shown), "it is no longer as it was shown")
        self.assertEqual(row(self.first)["remote_request_id"], "of bob")


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    unittest.main()
