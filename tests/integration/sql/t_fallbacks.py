"""The members "start_within" and "fallback_for" of a step, and a client's decisions, without payonced."""

import itertools
import json
import subprocess
import unittest

from harness import job_rig, testcase
from harness.job_rig import api, claim, events, link, lose, replay, work, write
from harness.postgres import Refused
from harness.testcase import TestCase

FREE = {"reason": "failed_by_provider", "detail": "out of memory", "cost": 0, "currency": "USD"}
PICTURE = {"kind": "clip", "input": {"prompt": "a fox", "seed": 7}, "start_within": 30}
SPARE = {"kind": "clip", "input": {"prompt": "a spare fox"}, "fallback_for": "picture"}
FILM = {"kind": "clip", "input": {"image": {"from": "picture", "as": "file"}}}


def setUpModule():
    global db
    db = job_rig.start()
    db.execute("INSERT INTO payonce.kind (kind, by_host) VALUES ('mux', 'a')")
    db.execute("UPDATE payonce.kind SET events = events || '{task.canceled}' WHERE kind = 'webhook-shop'")


def pair(**changes):
    steps = {"picture": PICTURE, "spare": SPARE, "film": FILM}
    return {"steps": steps | {name: steps.get(name, {}) | members for name, members in changes.items()}}


def order(body=None, **changes):
    response = api("createJob", body=body or pair(**changes))
    if response["state"]:
        raise Refused(f"{response['state']} {response['message']}")
    return response["body"]["id"]


def tasks(job):
    return {task["step"]: task for task in api("getJob", job)["body"]["tasks"]}


def ends(job):
    return {name: task["reason"] or task["status"] for name, task in tasks(job).items()}


def status(job):
    in_sql = db.execute("SELECT payonce.job_status(%s)", job)
    assert api("getJob", job)["body"]["status"] == in_sql
    return in_sql


def payonce(*words):
    return subprocess.run(["./payonce", "-d", db.conninfo, *map(str, words)], capture_output=True, text=True)


def tick():
    db.execute("SELECT count(*) FROM payonce.tick('a', '{clip}', false, '{}')")


def pass_time(seconds=30):
    db.execute("UPDATE payonce.generation_task SET start_by = start_by - %s * interval '1 second'", seconds)


def expire():
    pass_time()
    tick()


def send():
    (task,) = claim()
    write(task, "mark", cost=1, currency="USD", send_s=120)
    return task


def park(reason="http_503"):
    task = send()
    write(task, "park", reason=reason)
    return task


def recheck(task):
    db.execute("SELECT payonce.request_rechecks(ARRAY[%s::bigint])", task["id"])
    return claim(expired=True)[0]


def decide(task, action="requeue", client="shop", **members):
    body = {"action": action, "attempt": task["attempt"], "actor": "ann"} | members
    return api("resolveTask", task["id"], body, client=client, key=None)


def bought():
    return [json.loads(receipt["order_json"])["step"] for receipt in work()]


class Case(TestCase):
    def setUp(self):
        lose()


class GoodDay(Case):
    def test_the_fallback_is_no_cancel(self):
        job = order()
        self.assertEqual(bought(), ["picture", "film"])
        self.assertEqual(ends(job), {"picture": "SUCCEEDED", "spare": "not_needed", "film": "SUCCEEDED"})
        spare = tasks(job)["spare"]
        self.assertEqual((status(job), spare["fallback_for"], spare["cause"]), ("SUCCEEDED", "picture", None))
        self.assertEqual([(e["status"], e["canceled"]) for e in events("job.ended")], [("SUCCEEDED", 0)])
        self.assertEqual(events("task.canceled"), [])
        self.assertEqual(db.execute("SELECT coalesce(sum(canceled), 0) FROM payonce.kind_status"), "0")
        for words in ("show", "--job", job), ("show", spare["id"]), ("list",), ("watch", "--job", job):
            shown = payonce(*words)
            self.assertEqual(shown.returncode, 0, shown)
            self.assertIn("unneeded", shown.stdout)
            self.assertNotIn("cancel", shown.stdout)
        self.assertNotIn("unneeded", payonce("list", "--status", "canceled").stdout)
        self.assertNotRegex(payonce("metrics").stdout, r'status="canceled"} [1-9]')

    def test_nothing_retries_it(self):
        job = order()
        work()
        self.assertIn("has succeeded", api("retryTask", tasks(job)["spare"]["id"], key=None)["message"])
        self.assertEqual(api("retryJob", job)["body"]["status"], "SUCCEEDED")
        self.assertNotIn("fallback", payonce("retry", "--job", job, "--yes").stderr)
        self.assertEqual(work(), [])

    def test_the_estimate_counts_the_first_step(self):
        self.assertEqual(api("estimate", body=pair(), key=None)["body"]["cost"], 2)

    def test_a_sent_step_never_expires(self):
        job = order()
        write(send(), "record", request_id="r", deadline_s=3600)
        expire()
        self.assertEqual(ends(job)["picture"], "SUBMITTED")


class Deadline(Case):
    def test_it_begins_when_the_step_is_ready_and_a_repeat_keeps_it(self):
        late = {"kind": "clip", "start_within": 30, "after": ["first"]}
        body = {"steps": {"first": {"kind": "clip"}, "late": late}}
        job = order(body)
        expire()
        self.assertEqual(ends(job)["late"], "WAITING")
        work(1)
        pass_time(20)
        order({"steps": body["steps"] | {"late": late | {"start_within": 3600}}})
        tick()
        self.assertEqual(ends(job)["late"], "PENDING")
        pass_time(10)
        tick()
        self.assertEqual((ends(job)["late"], status(job), work()), ("expired", "FAILED", []))
        self.assertEqual(api("getJob", job)["body"]["spent"], 1)

    def test_the_mark_refuses_a_claimed_step(self):
        for has_ticked in False, True:
            with self.subTest(has_ticked=has_ticked):
                lose()
                job = order()
                (task,) = claim()
                expire() if has_ticked else pass_time()
                self.assertRaises(AssertionError, write, task, "mark", cost=1, currency="USD")
                if not has_ticked:
                    write(task, "release", reason="mark_lost")
                self.assertEqual((ends(job)["picture"], bought()), ("expired", ["spare", "film"]))

    def test_a_wait_for_a_limit_counts(self):
        job = order()
        db.execute("""UPDATE payonce.generation_task SET reason = 'budget', due = false, run_at = now() + '9 days'
            WHERE step = 'picture'""")
        expire()
        self.assertEqual(ends(job)["picture"], "expired")

    def test_attempts_come_first_within_it(self):
        job = order(picture={"attempts": 3})
        write(send(), "fail", **FREE)
        self.assertEqual(ends(job), {"picture": "trying_again", "spare": "WAITING", "film": "WAITING"})
        expire()
        self.assertEqual(bought(), ["spare", "film"])


class Fallback(Case):
    def test_dependents_get_its_result(self):
        job = order()
        job_rig.order(pair(mux={"kind": "mux", "after": ["picture"]}), key="api:shop:film")
        expire()
        spare, film = work()
        self.assertIn(f"/{spare['id']}.1/0.png", film["input"])
        (mux,) = db.rows("SELECT * FROM test.claim('a', '{mux}', '{NULL}', '{NULL}', '{1}', 3600, false)")
        self.assertEqual([parent["id"] for parent in json.loads(mux["parents"])], [spare["id"]])
        write(mux, "done", result="{}")
        self.assertEqual(status(job), "SUCCEEDED")
        self.assertIn("step spare has run in place of step picture", payonce("show", "--job", job).stdout)
        self.assertIn("has delivered", api("retryTask", tasks(job)["picture"]["id"], key=None)["message"])

    def test_a_step_that_fell_back_names_its_vendor_its_reason_and_its_fallback(self):
        job = order()
        self.assertEqual([task["fell_back_to"] for task in tasks(job).values()], [None] * 3)
        expire()
        self.assertIn("has taken its place", api("retryTask", tasks(job)["picture"]["id"], key=None)["message"])
        work()
        picture, spare = tasks(job)["picture"], tasks(job)["spare"]
        self.assertEqual((picture["provider"], picture["model"], picture["fell_back_to"]), ("p", "m", spare["id"]))
        shown = " ".join(payonce("show", picture["id"]).stdout.split())
        self.assertIn("clip by p, m fell back", shown)
        self.assertIn(f"fallback step spare, task {spare['id']}, has delivered", shown)
        self.assertIn(picture["detail"], shown)
        self.assertNotRegex(shown, "retry|again")
        shown = " ".join(payonce("show", "--job", job).stdout.split())
        self.assertIn(f"step picture fell back to spare, #{spare['id']}: {picture['detail']}", shown)
        self.assertRegex(shown, r"picture #\d+ clip fell back p, m")

    def test_exactly_one_task_of_a_pair_counts(self):
        def refuse():
            write(send(), "reject", reason="http_422")

        def call(operation):
            return lambda: api(operation, int(db.execute("SELECT max(id) FROM payonce.job")))

        for name, actions, counted in [
            ("waiting", [], "picture"),
            ("unneeded", [work], "picture"),
            ("refused", [refuse], "picture"),
            ("parked", [park], "picture"),
            ("canceled", [call("cancelJob")], "picture"),
            ("expired", [expire], "spare"),
            ("delivered", [expire, work], "spare"),
            ("both have failed", [expire, refuse], "spare"),
            ("retried", [expire, refuse, call("retryJob")], "picture"),
        ]:
            with self.subTest(name):
                lose()
                job = order()
                for action in actions:
                    action()
                rows = db.rows("SELECT name FROM payonce.job_task WHERE job_id = %s AND is_counted", job)
                self.assertCountEqual([row["name"] for row in rows], [counted, "film"])
                self.assertEqual(tasks(job)["picture"]["fell_back_to"] is not None, counted == "spare")

    def test_a_pair_has_one_price(self):
        path = testcase.scratch() / "pair.json"
        path.write_text(json.dumps(pair()))
        self.assertIn("3 tasks, about $2.00", payonce("job", path, "--dry-run").stdout)
        job = order()
        self.assertIn("$2.00 to come", payonce("show", "--job", job).stdout)
        expire()
        self.assertIn("$2.00 to come", payonce("show", "--job", job).stdout)
        write(send(), "fail", **FREE)
        self.assertIn("3 tasks, about $2.00", payonce("retry", "--job", job, "--dry-run").stdout)

    def test_it_runs_only_after_a_free_failure_that_is_not_the_inputs(self):
        for op, failure, runs in [
            ("fail", FREE, True),
            ("reject", {"reason": "http_403"}, True),
            ("reject", {"reason": "http_404", "detail": "model m does not exist"}, True),
            ("fail", FREE | {"cost": None}, False),
            ("fail", FREE | {"cost": 0.01}, False),
            ("fail", FREE | {"detail": "NSFW content detected"}, False),
            ("fail", FREE | {"reason": "no_media"}, False),
            ("fail", FREE | {"reason": "canceled_by_provider"}, False),
            ("reject", {"reason": "http_400", "detail": "moderation_blocked"}, False),
            ("reject", {"reason": "http_422"}, False),
        ]:
            with self.subTest(failure):
                lose()
                job = order()
                write(send(), op, **failure)
                self.assertEqual((bought(), status(job)), (["spare", "film"], "SUCCEEDED") if runs else ([], "FAILED"))
                self.assertEqual(ends(job)["spare"], "SUCCEEDED" if runs else "not_tried")

    def test_the_failure_of_an_entered_id_proves_nothing_although_it_parked_again(self):
        for attempts, is_entered in itertools.product([1, 3], [True, False]):
            with self.subTest(attempts=attempts, is_entered=is_entered):
                lose()
                order(picture={"attempts": attempts})
                task = send()
                if is_entered:
                    write(task, "park", reason="no_answer")
                    db.execute("SELECT payonce.resolve(%s, 'adopt', 'ann', 'a slip', 'of bob')", task["id"])
                    (task,) = claim(expired=True)
                else:
                    write(task, "record", request_id="given", deadline_s=1)
                write(task, "park", reason="poll_deadline")
                write(recheck(task), "fail", **FREE)
                expire()
                self.assertEqual(bought(), [] if is_entered else ["spare", "film"])

    def test_refused_content_has_its_code(self):
        job = order(picture={"optional": True}, film={"input": {}, "after": ["picture"]})
        write(send(), "fail", **FREE | {"detail": "NSFW content detected"})
        self.assertEqual((bought(), status(job), tasks(job)["picture"]["cause"]), (["film"], "SUCCEEDED", "moderated"))

    def test_it_has_its_own_deadline(self):
        job = order(spare={"start_within": 30})
        expire()
        self.assertEqual(ends(job)["spare"], "PENDING")
        expire()
        self.assertEqual((status(job), work(), len(events("job.ended"))), ("FAILED", [], 1))

    def test_a_canceled_step_cancels_it(self):
        job = order()
        api("cancelTask", tasks(job)["picture"]["id"], key=None)
        self.assertEqual((work(), status(job)), ([], "CANCELED"))
        api("retryJob", job)
        self.assertEqual(bought(), ["picture", "film"])

    def test_a_retry_takes_both(self):
        for named in "picture", "spare", None:
            with self.subTest(named):
                lose()
                job = order()
                expire()
                write(send(), "fail", reason="failed_by_provider")
                failed = tasks(job)
                for _ in range(2):
                    api("retryTask", failed[named]["id"], key=None) if named else api("retryJob", job)
                self.assertEqual(ends(job), {"picture": "PENDING", "spare": "WAITING", "film": "WAITING"})
                expire()
                self.assertEqual((bought(), status(job)), (["spare", "film"], "SUCCEEDED"))

    def test_a_retry_after_a_late_cancel_does_not_buy_it(self):
        job = order()
        task = send()
        api("cancelJob", job)
        write(task, "done", result=json.dumps({"artifacts": [{"path": "/state/artifacts/1.1/0.png"}]}))
        api("retryJob", job)
        self.assertEqual((ends(job)["spare"], bought(), status(job)), ("not_needed", ["film"], "SUCCEEDED"))


class Orders(Case):
    def test_forms_that_are_refused(self):
        for changes, words in [
            *(({"picture": {"start_within": n}}, "whole number") for n in (0, 1.5, "30", None, 604801)),
            *(({"spare": {"fallback_for": n}}, "must name another step") for n in ("nothing", 7, None)),
            ({"spare": {"fallback_for": "spare"}}, "fallback itself"),
            ({"spare": {"fallback_for": "film"}}, 'needs "start_within"'),
            ({"spare": {"start_within": 9}, "third": SPARE | {"fallback_for": "spare"}}, "fallback itself"),
            ({"third": SPARE}, "only one"),
            ({"spare": {"optional": True}}, "covers both"),
            ({"spare": FILM}, "cannot use that step"),
            ({"film": {"after": ["spare"]}}, 'name "picture" instead'),
            ({"spare": {"after": ["film"]}}, "none of these steps can begin"),
            ({"spare": {"kind": "mux"}}, "local program"),
        ]:
            with self.subTest(changes):
                self.assertRaisesRegex(Refused, words, job_rig.order, pair(**changes))
        self.assertEqual(db.execute("SELECT count(*) FROM payonce.generation_task"), "0")

    def test_a_kept_steps_fallback_cannot_change(self):
        alone = {"steps": {"picture": PICTURE, "film": FILM}}
        for first, second in (pair(), alone), (alone, pair()), (pair(), pair(spare={"try": 2})):
            with self.subTest(second):
                lose()
                order(first)
                self.assertRaisesRegex(Refused, 'PO420 .* give step picture another "try"', order, second)
                second = {"steps": second["steps"] | {"picture": PICTURE | {"try": 2}}}
                for _ in range(2):
                    order(second)
                self.assertEqual(bought(), ["picture", "film"])

    def test_a_repeat_buys_nothing_in_any_spelling(self):
        order()
        expire()
        work()
        for changes in {}, {"start_within": 60}, {"input": {"prompt": "a fox", "seed": 7.0}}:
            self.assertEqual((status(order(picture=changes)), work()), ("SUCCEEDED", []))

    def test_an_edit_that_looks_like_a_mistake_is_refused_once_the_fallback_is_bought(self):
        def signed_anew():
            return pair(picture={"input": {"prompt": f"Animate {link()}"}})

        def renamed():
            return {"steps": {"other": first["steps"]["picture"], "spare": SPARE | {"fallback_for": "other"}}}

        def fails_for_free():
            write(send(), "fail", **FREE)

        for edit, spare in itertools.product([signed_anew, renamed], [work, park, tick, fails_for_free]):
            with self.subTest(edit=edit.__name__, spare=spare.__name__):
                lose()
                order(first := signed_anew())
                expire()
                spare()
                if spare in (work, park):
                    self.assertRaisesRegex(Refused, 'PO420 .* another "try"', order, edit())
                    self.assertEqual(work(), [])
                else:
                    order(edit())
                    self.assertIn(bought(), (["picture", "film"], ["other"]))

    def test_a_deadline_is_no_part_of_the_key(self):
        order({"steps": {"picture": {"kind": "clip", "input": PICTURE["input"]}, "film": FILM}})
        work()
        order({"steps": {"picture": PICTURE, "film": FILM}})
        self.assertEqual(work(), [])


class LostCommits(Case):
    def test_a_lost_order_buys_one_of_the_pair(self):
        for has_expired, steps in itertools.product([False, True], itertools.permutations([0, 1, "repeat"])):
            with self.subTest(has_expired=has_expired, steps=steps):
                lose()
                order()
                if has_expired:
                    expire()
                receipts = work()
                lose()
                for step in steps:
                    job = order() if step == "repeat" else replay(receipts[step])
                job = order()
                self.assertEqual((work(), status(job)), ([], "SUCCEEDED"))

    def test_a_step_is_not_marked_after_its_fallback(self):
        order()
        expire()
        (spare,) = work(1)
        lose()
        job = order()
        (picture,) = claim()
        replay(spare)
        self.assertRaises(AssertionError, write, picture, "mark", cost=1, currency="USD")
        write(picture, "release", reason="mark_lost")
        self.assertEqual((bought(), status(job)), (["film"], "SUCCEEDED"))

    def test_a_late_receipt_of_an_expired_step_stops_the_fallback(self):
        for says in "submitted", "sent":
            with self.subTest(says=says):
                lose()
                job = order()
                (picture,) = claim()
                write(picture, "release", reason="stopping")
                expire()
                replay(picture, says=says)
                (spare,) = claim()
                self.assertRaises(AssertionError, write, spare, "mark", cost=1, currency="USD")
                write(spare, "release", reason="mark_lost")
                self.assertEqual(ends(job)["spare"], "not_tried")

    def test_the_receipt_of_a_refusal_keeps_its_cause(self):
        for reason, result, expected in (
            ("http_404", {"cause": "model"}, ["spare", "film"]),
            ("http_404", {"error": {}}, []),
            ("http_403", {"error": {"code": "moderation_blocked"}}, []),
        ):
            with self.subTest(reason, result=result):
                lose()
                order()
                job_rig.apply(job_rig.receipt(send(), "rejected", reason=reason, result=json.dumps(result)))
                self.assertEqual(bought(), expected)

    def test_nothing_expires_behind_the_barrier(self):
        job = order()
        self.addCleanup(db.execute, "UPDATE payonce.incarnation SET lifted_at = now()")
        db.execute("SELECT payonce.enter('a', 'test', 1, '0', NULL, 0, 3600, 86400, true, 0, false)")
        expire()
        self.assertEqual(ends(job)["picture"], "PENDING")
        db.execute("UPDATE payonce.incarnation SET lifted_at = now()")
        tick()
        self.assertEqual(ends(job)["picture"], "expired")


class TasksAfterAPair(Case):
    STEPS = {"picture": PICTURE, "spare": SPARE | {"start_within": 30}}

    def follow(self, parent, how="createTask"):
        if how == "enqueue":
            return int(db.execute("SELECT payonce.enqueue('clip', '{}', after => ARRAY[%s::bigint])", parent))
        return api(how, body={"kind": "clip", "input": {}, "after": [parent]}, key=f"after {parent}")["body"]["id"]

    def state(self, task):
        return db.execute("SELECT concat_ws(' ', status, reason) FROM payonce.generation_task WHERE id = %s", task)

    def test_it_is_canceled_if_both_fail(self):
        for how, expiries in itertools.product(("createTask", "enqueue"), range(3)):
            with self.subTest(how, expiries_before_its_order=expiries):
                lose()
                first = tasks(order({"steps": self.STEPS}))["picture"]["id"]
                for _ in range(expiries):
                    expire()
                task = self.follow(first, how)
                for _ in range(2 - expiries):
                    self.assertEqual(self.state(task), "WAITING")
                    expire()
                self.assertEqual((work(), self.state(task)), ([], "CANCELED parent_failed"))

    def test_it_is_bought_once_either_has_succeeded(self):
        for step in self.STEPS:
            with self.subTest(step):
                lose()
                steps = tasks(order({"steps": self.STEPS}))
                task = self.follow(steps["picture"]["id"])
                if step == "spare":
                    expire()
                self.assertEqual([receipt["id"] for receipt in work()], [steps[step]["id"], task])

    def test_a_retry_of_the_pair_takes_it_along(self):
        first = tasks(order({"steps": self.STEPS}))["picture"]["id"]
        self.follow(first)
        expire()
        expire()
        api("retryTask", first, key=None)
        # The old number stands for the pair that has failed.
        late = self.follow(first, "enqueue")
        self.assertEqual((len(work()), self.state(late)), (2, "CANCELED parent_failed"))

    def test_it_waits_for_a_fallback_that_a_restore_had_lost(self):
        order({"steps": self.STEPS})
        first = send()
        lose()
        replay(first)
        task = self.follow(first["id"])
        for _ in range(2):
            order({"steps": self.STEPS})
        write(claim(expired=True)[0], "fail", **FREE)
        self.assertEqual(self.state(task), "WAITING")
        self.assertEqual([json.loads(bill["order_json"]).get("step") for bill in work()], ["spare", None])

    def test_it_goes_on_without_an_optional_step_or_pair(self):
        optional = {"picture": PICTURE | {"optional": True}}
        for steps in optional, self.STEPS | optional:
            with self.subTest(list(steps)):
                lose()
                task = self.follow(tasks(order({"steps": steps}))["picture"]["id"])
                expire()
                expire()
                self.assertEqual([receipt["id"] for receipt in work()], [task])


class Decisions(Case):
    def test_a_requeue_restarts_the_deadline_and_reaches_the_fallback(self):
        job = order()
        task = park()
        expire()
        self.assertEqual((ends(job)["spare"], status(job)), ("WAITING", "OUTCOME_UNKNOWN"))
        shown = tasks(job)["picture"]
        self.assertEqual((shown["attempt"], shown["cause"], bool(shown["requeue_at"])), (1, "lost", True))
        for _ in range(2):
            self.assertEqual(decide(task)["body"]["attempt"], 2)
        tick()
        self.assertEqual(tasks(job)["picture"]["status"], "PENDING")
        expire()
        self.assertEqual((bought(), api("getJob", job)["body"]["at_risk"]), (["spare", "film"], 1))
        self.assertEqual(db.execute("SELECT superseded_by FROM payonce.past_attempt"), "ann (client shop)")

    def test_giving_up_does_not(self):
        job = order()
        task = park()
        for _ in range(2):
            self.assertEqual(decide(task, "failed")["body"]["status"], "FAILED")
        self.assertEqual((work(), ends(job)["spare"], decide(task)["state"]), ([], "not_tried", "PO409"))

    def test_a_standing_decision_requeues_it_during_an_outage(self):
        db.execute("""UPDATE payonce.kind SET resend_by = 'ann', resend_below = 5, resend_per_day = 9
            WHERE kind = 'clip'""")
        self.addCleanup(db.execute, "UPDATE payonce.kind SET resend_by = NULL; DELETE FROM payonce.kind_hold")
        job = order(other={"kind": "clip"})
        sent = send(), send()
        db.execute("SELECT payonce.hold_kind('a', 'clip', 'breaker', 'it is down')")
        for task in sent:
            write(task, "park", reason="http_503")
        self.assertEqual([tasks(job)[name]["status"] for name in ("picture", "other")], ["PENDING", "OUTCOME_UNKNOWN"])

    def test_a_requeue_waits_only_while_the_request_may_run(self):
        for reason, is_over in ("no_answer", True), ("died_in_send_window", False):
            for has_lookup in False, True:
                with self.subTest(reason, has_lookup=has_lookup):
                    lose()
                    order()
                    task = send()
                    if has_lookup:
                        write(task, "expire", reason=reason)
                    write(task, "park", reason="lookup_missed" if has_lookup else reason)
                    requeue_at = api("getTask", task["id"])["body"]["requeue_at"]
                    is_due = db.execute("SELECT %s::timestamptz <= clock_timestamp()", requeue_at) == "t"
                    self.assertEqual((is_due, decide(task)["state"]), (is_over, None if is_over else "PO409"))

    def test_what_a_client_cannot_requeue(self):
        def fourth():
            for _ in range(3):
                decide(park())
            return park()

        def with_id():
            task = send()
            write(task, "record", request_id="r", deadline_s=1)
            write(task, "park", reason="poll_deadline")
            return task

        def then(action):
            task = park()
            action(task)
            return task

        for make, words in [
            (fourth, "three times"),
            (with_id, "may still have the result"),
            (lambda: then(lambda t: api("cancelTask", t["id"], key=None)), "canceled or replaced"),
            (lambda: then(lambda _: order(picture={"try": 2})), "canceled or replaced"),
        ]:
            with self.subTest(words):
                lose()
                order()
                task = make()
                self.assertIn(words, decide(task)["message"])
                self.assertIsNone(api("getTask", task["id"])["body"]["requeue_at"])
                self.assertEqual(decide(task, "failed")["body"]["status"], "FAILED")

    def test_nor_one_that_a_recheck_has_found(self):
        for finding, is_refused in ("match", True), ("ambiguous", True), ("absent", False), (None, False):
            with self.subTest(finding):
                lose()
                order()
                (task,) = claim()
                write(task, "mark", cost=1, currency="USD", lookup_s=600, key_digest="k")
                write(task, "park", reason="http_503")
                write(recheck(task), "park", reason="lookup_missed", finding=finding, key_digest="k")
                self.assertEqual(api("getTask", task["id"])["body"]["requeue_at"] is None, is_refused)
                decide(task)
                self.assertEqual(bought(), [] if is_refused else ["picture", "film"])

    def test_bad_decisions(self):
        order()
        task = park()
        for members in {"action": "succeeded"}, {"attempt": None}, {"attempt": 1.5}, {"actor": " "}, {"force": True}:
            self.assertEqual(decide(task, **members)["state"], "22023", members)
        self.assertEqual(decide(task, attempt=2)["state"], "PO409")
        self.assertEqual(decide(task, client="other")["state"], "P0002")
        self.assertEqual(api("getTask", task["id"])["body"]["status"], "OUTCOME_UNKNOWN")


class CanceledWhileParked(Case):
    def test_the_job_ends_and_follows_a_late_result(self):
        for is_cancel_first in False, True:
            with self.subTest(is_cancel_first=is_cancel_first):
                lose()
                job = order({"steps": {"picture": {"kind": "clip"}}})
                task = send()
                if is_cancel_first:
                    api("cancelJob", job)
                write(task, "park", reason="no_answer")
                for _ in range(2):
                    self.assertEqual(api("cancelJob", job)["body"]["at_risk"], 1)
                self.assertEqual((status(job), tasks(job)["picture"]["status"]), ("CANCELED", "OUTCOME_UNKNOWN"))
                replay(task)
                self.assertEqual((work(), status(job)), ([], "SUCCEEDED"))
                self.assertEqual([event["status"] for event in events("job.ended")], ["CANCELED", "SUCCEEDED"])

    def test_a_retry_refuses_its_dependents(self):
        job = order()
        task = park()
        api("cancelJob", job)
        self.assertIn("is parked", api("retryTask", tasks(job)["film"]["id"], key=None)["message"])
        self.assertEqual((api("retryJob", job, key=None)["body"]["status"], work()), ("CANCELED", []))
        replay(task)
        work()
        api("retryJob", job, key=None)
        self.assertEqual((bought(), status(job)), (["film"], "SUCCEEDED"))

    def test_without_a_cancel_it_stays_open(self):
        job = order()
        park()
        self.assertEqual((status(job), events("job.ended")), ("OUTCOME_UNKNOWN", []))


class LargeJobs(TestCase):
    """The work for a step does not grow with its job."""

    def reads(self, action):
        query = "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables WHERE relname = 'generation_task'"
        before = int(db.execute(query))
        action()
        return int(db.execute(query)) - before

    def reads_for_a_step(self, count, is_stale):
        steps = {f"p{n}": PICTURE | {"input": {"n": n}} for n in range(count // 2)}
        body = {"steps": steps | {f"s{name}": SPARE | {"fallback_for": name} for name in steps}}
        lose()
        db.execute("VACUUM ANALYZE payonce.generation_task")
        db.execute("BEGIN")
        try:
            job_rig.order(body)
            if not is_stale:
                db.execute("ANALYZE payonce.generation_task")
            (task,) = claim()
            figures = {
                "mark": self.reads(lambda: write(task, "mark")),
                "repeat": self.reads(lambda: job_rig.order(body)) / count,
            }
            pass_time()
            expiry = self.reads(tick)
            self.assertEqual(
                db.execute("SELECT count(*) FROM payonce.generation_task WHERE reason = 'expired'"), str(len(steps) - 1)
            )
            return figures | {"expiry": expiry / len(steps)}
        finally:
            db.execute("ROLLBACK")

    def test_a_step_reads_as_many_rows_in_a_job_of_400_as_in_one_of_40(self):
        for is_stale in False, True:
            small, large = (self.reads_for_a_step(count, is_stale) for count in (40, 400))
            for name in small:
                with self.subTest(name, is_stale=is_stale):
                    self.assertLess(large[name], 1.5 * small[name] + 5)


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    unittest.main()
