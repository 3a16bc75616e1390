"""The record of a kind's health and what follows from it, without payonced."""

import json
import unittest

from harness import job_rig, testcase
from harness.job_rig import api, claim, events, lose, replay, write
from harness.testcase import TestCase

ALIVE = """SELECT payonce.host_seen('a', 'box', 7, '1', '{"clip": 1, "spare": 1, "webhook-shop": 1}', 0, '{}', false, 3600)"""
PAGE = "http 503: the prompt of another client"
TIMES = {
    "outage": "since last_at switched_at alerted_at",
    "kind_hold": "since checked_at probe_failed_at",
    "overdue_request": "since",
}


def setUpModule():
    global db
    db = job_rig.start()
    db.execute("""INSERT INTO payonce.kind (kind, provider, model, by_host) VALUES ('spare', 'p', 'm', 'a');
        UPDATE payonce.kind SET breaker = 3, breaker_probes_queue = true WHERE provider IS NOT NULL;
        UPDATE payonce.kind SET events = '{kind.held}' WHERE kind = 'webhook-shop'""")


def enqueue(count=1, customer=None, model=None):
    query = "SELECT payonce.enqueue('clip', '{}', model => %s, customer => %s) FROM generate_series(1, %s)"
    db.execute(query, model, customer, count)


def send(**order):
    enqueue(**order)
    return mark(claim()[0])


def mark(task):
    write(task, "mark", cost=1, currency="USD", send_s=900, lookup_s=86400)
    return task


def lost(task):
    write(task, "park", reason="http_503", detail=PAGE, health="lost")


def good(task):
    write(task, "done", result="{}", health="good")


def refused(task, health="refused", reason="http_503"):
    write(task, "release", reason=reason, detail=PAGE, health=health, is_unsent=True, delay_ms=3600000)


def respond(pattern, **order):
    """x is a lost response, a dot a good one, r an overload, and 4 a rate limit."""
    for sign in pattern:
        {"x": lost, ".": good, "r": refused, "4": lambda t: refused(t, None, "http_429")}[sign](send(**order))


def held():
    return db.execute("SELECT max(reason) FROM payonce.kind_hold WHERE kind = 'clip'")


def release():
    db.execute("SELECT payonce.release_kind('clip', 'ann')")


def tick():
    db.execute("SELECT count(*) FROM payonce.tick('a', '{clip}', true, '{}')")


def let_pass(interval):
    for table, columns in TIMES.items():
        changes = ", ".join(f"{name} = {name} - interval '{interval}'" for name in columns.split())
        db.execute(f"UPDATE payonce.{table} SET {changes}")


def age(task, column, interval):
    db.execute(f"""SET LOCAL session_replication_role = replica;
        UPDATE payonce.generation_task SET {column} = {column} - interval '{interval}' WHERE id = {task["id"]}""")


def check(passes):
    """A worker's checks, of which so many pass.  Returns how many it was asked for."""
    db.execute("UPDATE payonce.kind_hold SET checked_at = NULL")
    asked = int(db.execute("SELECT checks FROM payonce.take_check('clip')"))
    db.execute(
        "SELECT payonce.note_check('clip', %s, false, %s)", "ok" if passes >= asked else "down", min(passes, asked)
    )
    return asked


def probe():
    tick()
    return mark(claim()[0])


def findings():
    return [row["finding"] for row in db.rows("SELECT * FROM payonce.findings()") if row["finding"] != "parked"]


def order(fallback=True, customer=None):
    """Returns the number of a step with a deadline of 30 seconds."""
    steps = {"first": {"kind": "clip", "input": {}, "start_within": 30}}
    if fallback:
        steps["second"] = {"kind": "spare", "input": {}, "fallback_for": "first"}
    key = db.execute("SELECT gen_random_uuid()")
    job = api("createJob", body={"steps": steps}, key=key, default_customer=customer)["body"]
    return next(task["id"] for task in job["tasks"] if task["step"] == "first")


def shown(number):
    return api("getTask", number)["body"]


def expire(number):
    db.execute("UPDATE payonce.generation_task SET start_by = now() WHERE id = %s", number)
    tick()
    return shown(number)


class Case(TestCase):
    def setUp(self):
        lose()
        for table in *TIMES, "kind_pause", "missed_result", "budget":
            db.execute(f"DELETE FROM payonce.{table}")
        db.execute(ALIVE)


class Record(Case):
    def test_a_good_day_writes_nothing(self):
        respond("..4.4..")
        self.assertEqual(db.execute("SELECT count(*) FROM payonce.outage"), "0")

    def test_three_in_a_row_hold_and_a_rate_limit_does_not_count(self):
        respond("xx.xx.x4x4")
        self.assertEqual(held(), "")
        respond("x")
        self.assertEqual((held(), findings()), ("breaker", ["held"]))

    def test_two_orders_an_hour(self):
        for _ in range(3):
            let_pass("30 minutes")
            tick()
            respond("x")
        self.assertEqual(held(), "breaker")

    def test_what_was_claimed_is_not_marked_under_the_hold(self):
        respond("xx")
        last = send()
        enqueue()
        (task,) = claim()
        lost(last)
        change = {"op": "mark", "id": task["id"], "token": task["lease_token"]}
        self.assertEqual(db.rows("SELECT FROM payonce.write('a', %s)", json.dumps([change])), [])

    def test_a_relapse_continues_the_outage_and_is_no_new_event(self):
        respond("xxx")
        since = db.execute("SELECT since FROM payonce.outage")
        release()
        respond("..x")
        self.assertEqual((held(), db.execute("SELECT since FROM payonce.outage")), ("breaker", since))
        self.assertEqual(len(events("kind.held")), 1)
        release()
        let_pass("11 minutes")
        tick()
        respond("xx")
        self.assertEqual(held(), "")
        respond("x")
        self.assertEqual(len(events("kind.held")), 2)

    def test_six_good_responses_end_it(self):
        respond("xxx")
        release()
        respond("......xx")
        self.assertEqual(held(), "")

    def test_another_customers_response_ends_it(self):
        respond("xxx", customer="ann")
        release()
        respond(".", customer="bob")
        respond("xx")
        self.assertEqual(held(), "")

    def test_stale_responses_count_for_nothing(self):
        early = send()
        respond("xxx")
        release()
        lost(early)
        self.assertEqual(held(), "")


class Ends(Case):
    def setUp(self):
        super().setUp()
        respond("xxx")

    def test_a_check_that_has_failed_must_pass_twelve_times(self):
        for passes in 0, 0, 0, 0, 0, 0, 1, 11:
            check(passes)
        self.assertEqual(held(), "breaker")
        self.assertEqual((check(12), held()), (12, ""))

    def test_a_check_that_has_never_failed_ends_nothing(self):
        for _ in range(13):
            check(12)
        self.assertEqual(held(), "breaker")

    def test_three_probes_in_a_row(self):
        enqueue(9)
        for sign in "..x..":
            let_pass("6 minutes")
            (good if sign == "." else lost)(probe())
            self.assertEqual(held(), "breaker")
        good(probe())
        self.assertEqual(held(), "")

    def test_one_probe_if_nothing_else_waits(self):
        enqueue()
        let_pass("11 seconds")
        good(probe())
        self.assertEqual(held(), "")


class Silence(Case):
    def usual(self, seconds):
        task = send()
        age(task, "submit_started_at", f"{seconds} seconds")
        good(task)

    def report(self, tasks, seconds):
        ids, waits = (f"{{{','.join(map(str, v))}}}" for v in ([t["id"] for t in tasks], [1000 * seconds] * len(tasks)))
        return len(db.rows("SELECT payonce.note_silence('a', %s, %s)", ids, waits))

    def test_it_holds_until_any_response(self):
        self.usual(2)
        tasks = [send() for _ in range(3)]
        self.assertEqual((self.report(tasks, 19), self.report(tasks[:2], 21), held()), (0, 2, ""))
        self.report(tasks, 21)
        self.assertEqual((held(), findings()), ("breaker", ["held"]))
        self.assertIn("has not responded since", shown(order())["explanation"])
        good(tasks[0])
        self.assertEqual((held(), self.report(tasks[1:], 60)), ("", 2))

    def test_long_generations(self):
        self.usual(30)
        tasks = [send() for _ in range(3)]
        self.assertEqual((self.report(tasks, 110), self.report(tasks, 130)), (0, 3))

    def test_a_request_that_was_recovered_says_nothing_about_the_usual_wait(self):
        def adopt(task):
            lost(task)
            db.execute("SELECT payonce.resolve(%s, 'adopt', 'ann', 'seen', request_id => 'entered')", task["id"])

        def look_up(task):
            write(task, "expire")
            write(claim(expired=True)[0], "record", request_id="found", deadline_s=60)

        self.usual(2)
        for recover in look_up, adopt, replay:
            task = send()
            age(task, "submit_started_at", "5 minutes")
            recover(task)
            claim(expired=True)
        self.assertEqual((self.report([send() for _ in range(3)], 21), held()), (3, "breaker"))

    def test_a_slow_acceptance_does(self):
        task = send()
        age(task, "submit_started_at", "30 seconds")
        write(task, "record", request_id="slow", deadline_s=60)
        write(task, "expire")
        claim(expired=True)
        tasks = [send() for _ in range(3)]
        self.assertEqual((self.report(tasks, 110), self.report(tasks, 130)), (0, 3))

    def test_a_later_request_was_answered(self):
        tasks = [send() for _ in range(3)]
        self.usual(0)
        self.assertEqual(self.report(tasks, 200), 0)

    def test_one_customer_gets_longer(self):
        self.usual(2)
        tasks = [send(customer="ann") for _ in range(3)]
        self.assertEqual((self.report(tasks, 70), held()), (3, ""))
        self.assertEqual((self.report(tasks, 80), held()), (3, "breaker"))

    def test_a_new_kind_gets_a_third_of_its_timeout(self):
        tasks = [send() for _ in range(3)]
        self.assertEqual((self.report(tasks, 290), self.report(tasks, 310)), (0, 3))

    def test_a_day_of_long_texts_raises_no_alarm(self):
        """Three customers' answers at once, which take up to four times as long as the longest before."""
        self.usual(8)
        for seconds in 25, 90, 5, 300, 40, 600:
            tasks = [send(customer=name) for name in ("ann", "bob", "cy")]
            self.assertEqual((self.report(tasks, seconds), findings()), (0, []))
            for task in tasks:
                age(task, "submit_started_at", f"{seconds} seconds")
                good(task)

    def test_an_overdue_probe_makes_room_for_the_next(self):
        self.usual(2)
        tasks = [send() for _ in range(3)]
        self.report(tasks, 21)
        number = order(fallback=False)
        let_pass("11 seconds")
        self.report([*tasks, probe()], 21)
        self.assertIn("far longer than usual", shown(number)["explanation"])
        tick()
        self.assertEqual(db.execute("SELECT (failed_probes, probe_task) FROM payonce.kind_hold"), "(1,)")


class FreeRefusals(Case):
    def overload(self, seconds):
        respond("rrr")
        let_pass(f"{seconds} seconds")
        respond("r")

    def test_a_finding_after_twenty_seconds_until_that_model_works(self):
        self.overload(15)
        self.assertEqual(findings(), [])
        self.overload(6)
        respond(".", model="sibling")
        self.assertEqual((held(), findings()), ("", ["vendor"]))
        respond(".")
        self.assertEqual(findings(), [])

    def test_the_vendors_message_is_erased_with_its_task(self):
        self.overload(21)
        cause = "SELECT cause FROM payonce.findings()"
        self.assertIn(PAGE, db.execute(cause))
        db.execute("SELECT payonce.cancel(id) FROM payonce.generation_task")
        db.execute("SELECT payonce.purge_content(array_agg(id)) FROM payonce.generation_task")
        self.assertNotIn(PAGE, db.execute(cause) + db.execute("SELECT o::text FROM payonce.outage o"))

    def test_a_blip_does_not_become_a_finding_by_age(self):
        respond("rrr")
        let_pass("5 minutes")
        self.assertEqual(findings(), [])

    def test_a_step_falls_back_only_during_the_pause(self):
        self.overload(31)
        number = order()
        tick()
        self.assertEqual(shown(number)["status"], "PENDING")
        db.execute("SELECT payonce.pause_model('a', 'clip', 'throttled', NULL, 60000, 'm')")
        tick()
        self.assertEqual(shown(number)["expiry_cause"], "outage")


class EarlyFallback(Case):
    def outage(self, seconds):
        respond("xxx")
        let_pass(f"{seconds} seconds")
        check(0)

    def status(self, **options):
        number = order(**options)
        tick()
        return shown(number)["status"]

    def test_at_once_and_with_the_reason(self):
        self.outage(31)
        number = order()
        self.assertRegex(shown(number)["explanation"], r"has been failing since \d\d:\d\d:\d\d UTC \(http 503\)")
        tick()
        release()
        task = shown(number)
        self.assertEqual((task["reason"], task["expiry_cause"]), ("expired", "outage"))
        self.assertRegex(task["detail"], "^it was not sent in time: the provider has been failing since")
        self.assertNotIn("another client", json.dumps(task))
        self.assertEqual(db.execute("SELECT status FROM payonce.generation_task WHERE kind = 'spare'"), "PENDING")

    def test_not_in_a_shorter_outage(self):
        self.outage(25)
        self.assertEqual(self.status(), "PENDING")

    def test_not_if_the_outage_is_only_old(self):
        respond("xxx")
        let_pass("5 minutes")
        self.assertEqual([self.status(), self.status()], ["PENDING", "PENDING"])

    def test_not_without_a_fallback(self):
        self.outage(31)
        self.assertEqual(self.status(fallback=False), "PENDING")

    def test_not_to_a_held_kind(self):
        self.outage(31)
        db.execute("SELECT payonce.hold('spare', 'ann', 'too dear')")
        self.assertEqual(self.status(), "PENDING")

    def test_not_when_a_probe_is_due(self):
        self.outage(11 * 60)
        self.assertEqual((self.status(), db.execute("SELECT probe_task > 0 FROM payonce.kind_hold")), ("PENDING", "t"))

    def test_not_behind_the_barrier(self):
        self.outage(31)
        lifted = db.execute("SELECT lifted_at FROM payonce.newest_incarnation")
        number = order()
        db.execute("UPDATE payonce.incarnation SET lifted_at = NULL, max_task_id = %s, noted_at = now()", number)
        self.addCleanup(db.execute, "UPDATE payonce.incarnation SET lifted_at = %s, max_task_id = 0", lifted)
        tick()
        self.assertEqual(db.execute("SELECT start_by > now() FROM payonce.generation_task WHERE id = %s", number), "t")


class Expiries(Case):
    def over_limit(self, **budget):
        kinds = {"clip": {"provider": "p", "model": "m", "estimate": 1, "currency": "USD", "breaker": 3}}
        budgets = {"secret": {"hard": 0.5, "currency": "USD", "per": "ever"} | budget}
        before = db.execute("SELECT jsonb_agg(k) FROM payonce.kind k")
        self.addCleanup(
            db.execute,
            "DELETE FROM payonce.kind; INSERT INTO payonce.kind SELECT * FROM jsonb_populate_recordset(NULL::payonce.kind, "
            f"$j${before}$j$)",
        )
        db.execute("SELECT payonce.configure('a', %s)", {"kinds": kinds, "budgets": budgets})
        number = order(fallback=False, customer="ann")
        for task in claim():
            change = {"op": "mark", "id": number, "token": task["lease_token"], "cost": 1, "currency": "USD"}
            db.rows("SELECT FROM payonce.write('a', %s)", json.dumps([change]))
            write(task, "release", reason="mark_lost")
        return expire(number)

    def test_a_backlog_a_rate_limit_and_a_hold(self):
        causes = [expire(order())["expiry_cause"]]
        db.execute("SELECT payonce.pause_model('a', 'clip', 'throttled', NULL, 60000, 'm')")
        causes.append(expire(order())["expiry_cause"])
        db.execute("SELECT payonce.hold('clip', 'ann', 'a note')")
        task = expire(order())
        self.assertEqual([*causes, task["expiry_cause"]], ["backlog", "rate_limit", "hold"])
        self.assertNotIn("a note", task["detail"])

    def test_the_services_limit(self):
        task = self.over_limit()
        self.assertEqual(task["expiry_cause"], "limit")
        self.assertNotRegex(task["detail"], r"secret|\d")

    def test_customers_own_limits_are_no_alarm(self):
        self.assertEqual({self.over_limit(customer="*")["expiry_cause"] for _ in range(5)}, {"customer_limit"})
        self.assertEqual(findings(), [])

    def test_five_in_a_row_until_one_is_sent(self):
        for _ in range(4):
            expire(order())
        self.assertEqual(findings(), [])
        expire(order())
        self.assertEqual(findings(), ["expiring"])
        respond(".")
        self.assertEqual(findings(), [])

    def test_the_row_is_in_the_order_of_events_and_not_of_orders(self):
        """A step that waits for its parent has its turn after newer orders."""
        steps = [order(fallback=False) for _ in range(6)]
        db.execute("UPDATE payonce.generation_task SET due = false, run_at = now() + interval '1 hour'")
        respond(".")
        for number in steps[1:]:
            expire(number)
        self.assertEqual(findings(), ["expiring"])
        db.execute("UPDATE payonce.generation_task SET due = true WHERE id = %s", steps[0])
        good(mark(claim()[0]))
        self.assertEqual(findings(), [])


class Lookups(Case):
    def fail_lookup(self, task):
        write(task, "expire", request="look-up", error="timeout", key_digest="k")

    def stuck(self, seconds):
        """Returns a task whose look-up has just failed again after so many seconds."""
        task = mark(claim()[0])
        age(task, "submit_started_at", "1 hour")
        self.fail_lookup(task)
        age(task, "last_error_at", f"{seconds} seconds")
        return claim(expired=True)[0]

    def status(self, task):
        return db.execute("SELECT status FROM payonce.generation_task WHERE id = %s", task["id"])

    def test_a_step_parks_and_is_found_later_without_a_hold(self):
        order()
        task = self.stuck(31)
        self.fail_lookup(task)
        self.assertEqual(self.status(task), "OUTCOME_UNKNOWN")
        self.assertIsNotNone(shown(task["id"])["requeue_at"])
        for ending in self.fail_lookup, lambda found: write(found, "record", request_id="r", deadline_s=60):
            db.execute("UPDATE payonce.recheck SET due_at = now() WHERE due_at IS NOT NULL")
            tick()
            ending(claim(expired=True)[0])
        self.assertEqual(self.status(task), "SUBMITTED")

    def test_not_sooner(self):
        order()
        task = self.stuck(20)
        self.fail_lookup(task)
        self.assertEqual(self.status(task), "RUNNING")

    def test_not_after_a_miss(self):
        order()
        task = self.stuck(31)
        write(task, "expire", reason="not_found", request="look-up", key_digest="k")
        self.assertEqual(self.status(task), "RUNNING")

    def test_not_without_a_deadline(self):
        enqueue()
        task = self.stuck(3000)
        self.fail_lookup(task)
        self.assertEqual(self.status(task), "RUNNING")


class LostResults(Case):
    def miss(self, reason="ended_with_nothing", customers=(None,) * 3, polled_with="k"):
        for customer in customers:
            enqueue(customer=customer)
            (task,) = claim()
            write(task, "mark", cost=1, currency="USD", key_digest="k")
            write(task, "record", request_id=f"r{task['id']}", deadline_s=60)
            write(task, "park", reason=reason, key_digest=polled_with)
        return held()

    def deliver(self, customer, ago="0 seconds", files=("a.png",)):
        task = send(customer=customer)
        write(task, "done", result=json.dumps({"artifacts": [{"path": name} for name in files]}))
        age(task, "finished_at", ago)

    def test_rows_without_a_customer(self):
        self.deliver(None)
        self.assertEqual(self.miss(), "results")

    def test_results_that_are_gone(self):
        self.assertEqual(self.miss("gone", ("ann", "bob", "cy")), "results")

    def test_one_customer_at_a_kind_that_has_never_delivered(self):
        self.assertEqual(self.miss(customers=["ann"] * 3), "results")

    def test_one_customer_stops_no_other(self):
        self.deliver("bob", "1 year")
        self.assertEqual(self.miss(customers=["ann"] * 5), "")

    def test_a_kinds_only_customer(self):
        self.deliver("ann")
        self.assertEqual(self.miss(customers=["ann"] * 5), "")
        self.deliver("ann")
        db.execute("""SET LOCAL session_replication_role = replica;
            UPDATE payonce.generation_task SET finished_at = finished_at - interval '2 hours'""")
        self.assertEqual(self.miss(customers=["ann"] * 3), "results")

    def test_foreign_links_in_texts_and_for_pictures(self):
        self.deliver("bob", files=())
        self.assertEqual(self.miss("foreign_url", ["ann"] * 5), "")
        self.deliver("bob")
        self.assertEqual(self.miss("foreign_url", ["ann"] * 3), "results")

    def test_results_that_expired_during_a_stop(self):
        shift = "UPDATE payonce.host SET started_at = started_at + interval '%d hour'"
        db.execute(shift % 1)
        self.addCleanup(db.execute, shift % -1)
        self.assertEqual(self.miss("gone"), "")

    def test_another_key_does_not_know_them(self):
        self.assertEqual(self.miss("gone", polled_with="new"), "")


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    unittest.main()
