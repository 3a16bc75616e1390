"""The members "attempts" and "optional" of a step, in a database without payonced."""

import json
import unittest

from harness import job_rig, testcase
from harness.job_rig import api, claim, events, lose, order, work, write
from harness.postgres import Refused
from harness.testcase import TestCase

FREE = {"reason": "failed_by_provider", "detail": "out of memory", "cost": 0, "currency": "USD"}
BILLED = FREE | {"cost": None}
CLIP = {"kind": "clip", "input": {"prompt": "a fox"}}
VOICE = {"kind": "clip", "input": {"text": "hello"}, "optional": True}
SPOKEN = {"audio": {"from": "voice", "as": "file"}}


def setUpModule():
    global db
    db = job_rig.start()
    db.execute("INSERT INTO payonce.kind (kind, by_host) VALUES ('mux', 'a')")


def job(**steps):
    return {"steps": steps}


def row(task):
    return db.rows("SELECT * FROM payonce.generation_task WHERE id = %s", task["id"])[0]


def steps(number):
    return {
        r["name"]: r["status"] for r in db.rows("SELECT name, status FROM payonce.job_task WHERE job_id = %s", number)
    }


def status(number):
    """It is the same in SQL and in the API."""
    db.execute("INSERT INTO payonce.api_job VALUES (%s, 'shop') ON CONFLICT DO NOTHING", number)
    db.execute("INSERT INTO payonce.api_task SELECT id, 'shop' FROM payonce.generation_task ON CONFLICT DO NOTHING")
    in_sql = db.execute("SELECT payonce.job_status(%s)", number)
    assert api("getJob", number)["body"]["status"] == in_sql
    return in_sql


def skip_backoff():
    db.execute("UPDATE payonce.generation_task SET run_at = now(), due = true WHERE reason = 'trying_again'")


def submit():
    """Sends the next attempt."""
    skip_backoff()
    (task,) = claim()
    write(task, "mark", cost=1, currency="USD")
    write(task, "record", request_id=request_of(task), deadline_s=3600)
    return task


def request_of(task):
    return f"request {task['id']}.{task['attempt']}"


def fail(**failure):
    task = submit()
    write(task, "fail", **FREE | failure)
    return task


def claim_local():
    skip_backoff()
    (task,) = db.rows("SELECT * FROM test.claim('a', '{mux}', '{NULL}', '{NULL}', '{1}', 3600, false)")
    return task


def replay(task, kind="submitted"):
    (verdict,) = job_rig.apply(
        job_rig.receipt(task, kind, request_id=request_of(task) if kind == "submitted" else None)
    )
    return verdict


def money():
    return db.rows("SELECT sum(spent) AS spent, sum(at_risk) AS at_risk, count(*) FROM payonce.attempt_cost")[0]


class Case(TestCase):
    def setUp(self):
        lose()


class Attempts(Case):
    def test_a_free_failure_is_tried_again_with_backoff(self):
        number = order(job(clip=CLIP | {"attempts": 5}, film=CLIP | {"input": {}, "after": ["clip"]}))
        for used, seconds in enumerate((2, 4, 8, 16), 1):
            task, before = submit(), db.execute("SELECT clock_timestamp()")
            write(task, "fail", **FREE)
            # The backoff begins at some moment of the write.
            began = f"run_at - interval '{seconds} s' BETWEEN %s AND updated_at"
            self.assertEqual(db.execute(f"SELECT {began} FROM payonce.generation_task WHERE NOT due", before), "t")
            self.assertEqual(row(task)["detail"], f"attempt {used} of 5 has failed: out of memory")
            self.assertEqual((steps(number), claim()), ({"clip": "PENDING", "film": "WAITING"}, []))
        self.assertEqual(events("job.ended"), [])
        task = fail()
        self.assertEqual(row(task)["detail"], "out of memory; not tried again: that was the last of its 5 attempts")
        self.assertEqual(steps(number), {"clip": "FAILED", "film": "CANCELED"})
        self.assertEqual((money()["spent"], len(events("job.ended"))), (0, 1))

    def test_a_repeated_write_changes_nothing(self):
        order(job(clip=CLIP | {"attempts": 3}))
        task = fail()
        before = row(task)
        write(task, "fail", **FREE)
        self.assertEqual(row(task), before)

    def test_a_rate_limit_uses_up_no_attempt(self):
        number = order(job(clip=CLIP | {"attempts": 2}))
        (task,) = claim()
        write(task, "mark", cost=1, currency="USD")
        write(task, "release", reason="throttled", is_unsent=True)
        fail()
        skip_backoff()
        self.assertEqual((len(work()), status(number), money()["spent"]), (1, "SUCCEEDED", 1))

    def test_what_is_never_tried_again(self):
        def error(body, **more):
            return {"result": json.dumps({"error": body} | more)}

        again = "the same request would fail again"
        for failure, why in [
            (BILLED, "it may have been billed"),
            ({"cost": 0.01}, "it may have been billed"),
            ({"reason": "canceled_by_provider"}, "it was canceled at the provider"),
            ({"reason": "no_media"}, "the provider has given its result"),
            ({"detail": "NSFW content detected."}, again),
            ({"detail": "The input or output was flagged as sensitive. (E005)"}, again),
            ({"detail": "Failure to pass the risk control system"}, again),
            (error({"error": {"code": "OutputVideoSensitiveContentDetected"}}), again),
            (error({"output": {"code": "DataInspectionFailed"}}), again),
            (error({"response": {"generateVideoResponse": {"raiMediaFilteredCount": 1}}}), again),
            (error({"output": {"code": "InvalidParameter"}}), again),
            (error({"error": {"code": 3}}), again),
            (error({"error": {"code": "context_length_exceeded"}}), again),
            (error({}, http_status=422), again),
            (error({}, http_status=401), again),
        ]:
            with self.subTest(failure):
                lose()
                order(job(clip=CLIP | {"attempts": 3}))
                ended = row(fail(**failure))
                self.assertEqual(ended["status"], "FAILED")
                self.assertTrue(ended["detail"].endswith(f"; not tried again: {why}"), ended["detail"])

    def test_errors_that_only_resemble_a_refusal_are(self):
        for failure in {"detail": "names are case-sensitive"}, {"result": '{"error": {"error": {"code": 13}}}'}:
            lose()
            order(job(clip=CLIP | {"attempts": 3}))
            self.assertEqual(row(fail(**failure))["reason"], "trying_again")

    def test_a_step_without_attempts_fails_as_it_is(self):
        for more in {}, {"attempts": 1}:
            lose()
            order(job(clip=CLIP | more))
            ended = row(fail())
            self.assertEqual((ended["status"], ended["detail"]), ("FAILED", "out of memory"))

    def test_a_parked_step_waits_and_an_adopted_failure_is_final(self):
        order(job(clip=CLIP | {"attempts": 3}))
        first = fail()
        skip_backoff()
        (task,) = claim()
        write(task, "mark", cost=1, currency="USD")
        write(task, "park", reason="no_answer")
        self.assertEqual(claim(expired=True), [])
        adopt = "SELECT payonce.resolve(%s, 'adopt', 'ann', 'found', %s)"
        with self.assertRaisesRegex(Refused, "has the request id"):
            db.execute(adopt, task["id"], request_of(first))
        db.execute(adopt, task["id"], "somebody else's")
        write(*claim(expired=True), "fail", **FREE)
        self.assertIn("not tried again: a person has supplied its request id", row(task)["detail"])

    def test_a_local_program_is_run_again(self):
        number = order(job(film={"kind": "mux", "attempts": 2}))
        write(claim_local(), "fail", reason="exit_1")
        write(claim_local(), "done", result="{}")
        self.assertEqual(status(number), "SUCCEEDED")

    def test_a_cancel_an_edit_or_an_erasure_ends_the_attempts(self):
        for is_between in False, True:
            for stop in (
                lambda number: db.execute("SELECT payonce.cancel_job(%s)", number),
                lambda _: order(job(other={"kind": "mux"})),
                lambda _: db.execute(job_rig.ERASE),
            ):
                lose()
                number = order(job(clip=CLIP | {"attempts": 3}))
                task = fail() if is_between else submit()
                stop(number)
                if not is_between:
                    write(task, "fail", **FREE)
                skip_backoff()
                self.assertEqual((claim(), row(task)["status"]), ([], "CANCELED" if is_between else "FAILED"))

    def test_a_cancel_of_the_shown_attempt_reaches_the_next(self):
        order(job(clip=CLIP | {"attempts": 3}))
        self.assertEqual(db.execute("SELECT payonce.continues_attempt(%s, 1, 2)", fail()["id"]), "t")

    def test_each_attempt_meets_the_limit(self):
        self.addCleanup(db.execute, "DELETE FROM payonce.budget")
        db.execute("SELECT payonce.set_customer_limit('ann', 1000)")
        order(job(clip=CLIP | {"attempts": 3}))
        left = 'SELECT "left" FROM payonce.budget_status'
        before = db.execute(left)
        task = fail()
        self.assertEqual(float(db.execute(left)), float(before))
        db.execute("SELECT payonce.set_customer_limit('ann', 0)")
        skip_backoff()
        with self.assertRaises(AssertionError):
            submit()
        self.assertIsNone(row(task)["submit_started_at"])

    def test_a_retry_has_all_attempts(self):
        order(job(clip=CLIP | {"attempts": 2}))
        fail()
        db.execute("SELECT payonce.retry(%s)", fail()["id"])
        self.assertEqual(row(fail())["reason"], "trying_again")

    def test_no_task_adopts_a_failed_request(self):
        """The second customer has the same input."""
        order(job(clip=CLIP | {"attempts": 3}))
        failed = fail()
        db.execute("SELECT payonce.enqueue('clip', %s, customer => 'bob')", CLIP["input"])
        for _ in range(2):
            (task,) = claim()
            write(task, "mark", cost=1, currency="USD")
            change = {"op": "record", "id": task["id"], "token": task["lease_token"], "echo": [""], "deadline_s": 60}
            db.rows("SELECT payonce.write('a', %s)", json.dumps([change | {"request_id": request_of(failed)}]))
            self.assertEqual((row(task)["status"], row(task)["reason"]), ("OUTCOME_UNKNOWN", "lookup_shared"))
            skip_backoff()


class Keys(Case):
    def test_bad_values(self):
        for member, values in ("attempts", [0, 6, 2.5, "3", None, [2]]), ("optional", [1, "true", None]):
            for value in values:
                with self.subTest(member, value=value), self.assertRaisesRegex(Refused, f'step clip: "{member}" must'):
                    order(job(clip=CLIP | {member: value}))

    def test_adding_or_removing_a_member_buys_nothing(self):
        film = {"kind": "clip", "input": {"link": job_rig.link()}, "after": ["clip"]}
        number = order(job(clip=CLIP, film=film))
        work()
        more = {"attempts": 3, "optional": True}
        for edit in job(clip=CLIP | more, film=film | more), job(clip=CLIP, film=film):
            db.execute("BEGIN READ ONLY")
            cost = db.execute("SELECT cost FROM payonce.estimate_job(%s, 'film')", edit)
            db.execute("COMMIT")
            self.assertEqual((cost, order(edit), work()), ("0", number, []))

    def test_the_latest_order_sets_them_and_reopens_nothing(self):
        order(job(clip=CLIP))
        task = submit()
        order(job(clip=CLIP | {"attempts": 3}))
        write(task, "fail", **FREE)
        order(job(clip=CLIP))
        self.assertEqual(row(fail())["status"], "FAILED")
        number = order(job(clip=CLIP | {"attempts": 5}))
        self.assertEqual((claim(), status(number)), ([], "FAILED"))


class Optional(Case):
    def test_a_program_gets_null_and_no_files(self):
        photo = db.execute("SELECT payonce.attach('a photo', 'image/png', 'a.png')")
        references = {form: {"from": "voice", "as": form} for form in ("url", "file", "text", "value", "answer")}
        film = {"kind": "mux", "input": references | {"photo": {"from": photo, "as": "file"}}}
        number = order(job(voice=VOICE, film=film))
        fail(**BILLED, result='{"artifacts": [{"path": "/state/artifacts/1.1/black.png"}]}')
        task = claim_local()
        given = json.loads(task["input"])
        self.assertTrue(given.pop("photo").startswith("payonce-"))
        self.assertEqual(given, dict.fromkeys(references))
        parent = json.loads(task["parents"])[0]
        self.assertEqual((parent["status"], parent["result"]), ("FAILED", None))
        write(task, "done", result="{}")
        self.assertEqual((status(number), steps(number)["voice"]), ("SUCCEEDED", "FAILED"))
        (ended,) = events("job.ended")
        self.assertEqual((ended["status"], ended["succeeded"], ended["failed"]), ("SUCCEEDED", 1, 1))

    def test_a_paid_step_is_not_bought_with_a_hole(self):
        for form in "url", "file", "base64", "text", "value", "answer":
            lose()
            order(job(voice=VOICE, lips=CLIP | {"input": {"audio": {"from": "voice", "as": form}}}))
            voice = fail()
            # A worker fails a task whose input is a string, and sends nothing.
            self.assertEqual(json.loads(claim()[0]["input"]), f"audio: step voice (task {voice['id']}) has failed")

    def test_a_paid_step_that_only_waits_is_bought(self):
        number = order(job(voice=VOICE, clip=CLIP | {"after": ["voice"]}))
        fail()
        self.assertEqual((len(work()), status(number)), (1, "SUCCEEDED"))

    def test_a_canceled_one_cancels_and_a_parked_one_is_waited_for(self):
        film = job(voice=VOICE, film={"kind": "mux", "after": ["voice"]})
        number = order(film)
        task = submit()
        db.execute("SELECT payonce.cancel(%s)", task["id"])
        write(task, "fail", **FREE)
        self.assertEqual((steps(number)["film"], status(number)), ("CANCELED", "FAILED"))
        lose()
        number = order(film)
        task = submit()
        write(task, "park", reason="poll_deadline")
        self.assertEqual((steps(number)["film"], status(number)), ("WAITING", "OUTCOME_UNKNOWN"))
        db.execute("SELECT payonce.resolve(%s, 'failed', 'ann', 'too late')", task["id"])
        self.assertEqual(steps(number)["film"], "PENDING")

    def test_an_edit_follows_a_missing_step(self):
        order(job(voice=VOICE | {"optional": False}))
        fail()
        edit = job(voice=VOICE, clip=CLIP | {"after": ["voice"]})
        (estimate,) = db.rows("SELECT cost, warnings FROM payonce.estimate_job(%s, 'film')", edit)
        self.assertEqual(estimate, {"cost": 1, "warnings": []})
        number = order(edit)
        self.assertEqual((len(work()), status(number)), (1, "SUCCEEDED"))

    def test_no_retry_buys_what_nobody_gets(self):
        lips = {"kind": "clip", "input": SPOKEN, "optional": True}
        film = job(voice=VOICE, lips=lips, film={"kind": "mux", "after": ["lips"]})
        number = order(film)
        voice = fail()
        write(*claim(), "reject", reason="bad_input")
        write(claim_local(), "done", result="{}")
        with self.assertRaisesRegex(Refused, 'has gone on without it; order the job again with another "try"'):
            db.execute("SELECT payonce.retry(%s)", voice["id"])
        self.assertEqual(status(number), "SUCCEEDED")
        self.assertEqual((api("retryJob", number, key=None)["body"]["status"], claim()), ("SUCCEEDED", []))
        film["steps"]["voice"] = VOICE | {"try": 2}
        order(film)
        self.assertEqual(steps(number), {"voice": "PENDING", "lips": "WAITING", "film": "WAITING"})

    def test_a_retry_brings_back_the_step_that_needed_it(self):
        number = order(job(voice=VOICE, lips={"kind": "clip", "input": SPOKEN}))
        voice = fail()
        write(*claim(), "reject", reason="bad_input")
        self.assertEqual(status(number), "FAILED")
        db.execute("SELECT payonce.retry(%s)", voice["id"])
        self.assertEqual(steps(number), {"voice": "PENDING", "lips": "WAITING"})


class Restores(Case):
    FILM = job(clip=CLIP | {"attempts": 3})

    def lost_history(self, kept, film=FILM):
        """The database keeps what kept() does.  Returns the receipts of two failures and a third attempt."""
        order(film)
        receipts = kept()
        db.execute("BEGIN")
        order(self.FILM)
        if receipts and row(receipts[-1])["status"] == "SUBMITTED":
            write(receipts[-1], "fail", **FREE)
        receipts += [fail() for _ in range(2 - len(receipts))]
        receipts.append(submit())
        db.execute("ROLLBACK")
        return receipts

    def assert_polls_the_last(self, receipts):
        skip_backoff()
        (task,) = claim(expired=True)
        self.assertEqual((task["status"], task["remote_request_id"]), ("SUBMITTED", request_of(receipts[-1])))
        self.assertEqual((money()["count"], money()["at_risk"]), (1, 0))
        write(task, "fail", **FREE)
        self.assertIn("the last of its 3 attempts", row(task)["detail"])

    def test_every_copy_and_order_of_receipts(self):
        copies = list, lambda: [submit()], lambda: [fail()], lambda: [fail(), submit()], None
        for n, kept in enumerate(copies):
            for sequence in (0, 1, 2), (2, 1, 0), (1, 0, 2), (2,):
                with self.subTest(copy=n, sequence=sequence):
                    lose()
                    receipts = self.lost_history(kept or list)
                    if not kept:
                        lose()
                    verdicts = [replay(receipts[i]) for i in sequence]
                    self.assertNotIn("superseded", verdicts)
                    self.assert_polls_the_last(receipts)

    def test_the_edit_that_added_them_is_lost_too(self):
        receipts = self.lost_history(lambda: [submit()], job(clip=CLIP))
        replay(receipts[-1])
        self.assert_polls_the_last(receipts)

    def test_a_replay_does_not_undo_an_edit(self):
        order(self.FILM)
        task = submit()
        order(job(clip=CLIP))
        replay(task)
        write(task, "fail", **FREE)
        self.assertEqual(row(task)["status"], "FAILED")

    def test_a_waived_host_may_have_tried_it_again(self):
        order(self.FILM)
        task = submit()
        db.execute("BEGIN")
        self.addCleanup(db.execute, "ROLLBACK")
        for host, is_behind in ("b", False), ("c", True):
            db.execute("SELECT payonce.enter(%s, 'test', 1, '0', NULL, 0, 60, 86400, %s, 0, false)", host, is_behind)
        db.execute("SAVEPOINT awaited")
        write(task, "fail", **FREE)
        db.execute("SELECT payonce.waive('b', 'ann', 'it has burnt')")
        self.assertEqual(row(task)["status"], "OUTCOME_UNKNOWN")
        db.execute("ROLLBACK TO awaited")
        db.execute("SELECT payonce.waive('b', 'ann', 'it has burnt')")
        write(task, "fail", **FREE)
        self.assertIn("not tried again: a host that was waived", row(task)["detail"])

    def test_a_look_up_knows_the_ids_of_a_host_that_is_gone(self):
        receipts = self.lost_history(list)
        replay(receipts[-1], "sent")
        owner = db.execute("SELECT payonce.other_owner(%s, %s, '[\"\"]')", receipts[0]["id"], request_of(receipts[0]))
        self.assertEqual(int(owner), receipts[0]["id"])


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    unittest.main()
