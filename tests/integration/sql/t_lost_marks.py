"""A lost mark has the time of its request, and no rule buys anything because of that time or a wrong clock."""

import json
import time
import unittest

from harness import job_rig, testcase
from harness.job_rig import apply, claim, receipt, write
from harness.testcase import TestCase

DAY = 86400
FREE = {"reason": "failed_by_provider", "cost": 0, "currency": "USD"}
WAIVE = """INSERT INTO payonce.host (owner, hostname, pid, version, kinds, seen_at, waived, waived_at)
    SELECT 'gone', 'gone', 1, '0', '{}', now() - interval '9 days', i.id, now() FROM payonce.newest_incarnation i"""


def setUpModule():
    global db
    db = job_rig.start()
    db.execute("ALTER TABLE payonce.generation_task ALTER created_at SET DEFAULT now() - interval '5 days'")


def order(key="k"):
    return db.execute("SELECT payonce.enqueue('clip', '{\"a\": 1}', customer => 'ann', dedupe_key => %s)", key)


def lose_claim():
    db.execute("SAVEPOINT copy")
    (task,) = claim()
    db.execute("ROLLBACK TO copy")
    return task


def restored(says, days_ago, key="k"):
    order(key)
    task = lose_claim()
    request_id = "r" if says == "submitted" else None
    apply(receipt(task, says, sent_s=int(time.time() - days_ago * DAY), request_id=request_id))
    return task


def ask(expression, task):
    return db.rows(f"SELECT {expression} AS value FROM payonce.generation_task t WHERE id = %s", task["id"])[0]["value"]


def days_ago(task, expression="submit_started_at"):
    return ask(f"round(extract(epoch FROM clock_timestamp() - {expression}) / {DAY}, 2)", task)


def take_over():
    (task,) = claim(expired=True)
    return task


class Case(TestCase):
    def setUp(self):
        db.execute("BEGIN")
        self.addCleanup(db.execute, "ROLLBACK")


class Marks(Case):
    def test_its_time_lies_between_the_order_and_now(self):
        for by_host, marked in (3, 3), (400, 5), (-400, 0):
            task = restored("sent", by_host, key=str(by_host))
            self.assertEqual((days_ago(task), days_ago(task, "payonce.sent_at(t)")), (marked, by_host))

    def test_it_is_whole_and_permits_no_resend(self):
        order()
        task = lose_claim()
        db.execute("UPDATE payonce.generation_task SET provider = 'former', model = 'former-1', cost_estimated = 9")
        # The supervisor's own evidence takes this way.
        db.execute("SELECT payonce.apply_receipts('a', %s)", json.dumps([receipt(task, "sent")]))
        self.assertEqual(
            ask("concat_ws(' ', provider, model, own_id, cost_estimated)", task), f"p m {task['own_id']} 1"
        )
        again = take_over()
        self.assertEqual((again["is_marked"], again["idempotency_key"], again["idem_window"]), (True, None, 0))

    def test_a_repeat_that_came_first_counts_on_the_day_of_the_request(self):
        db.execute("SAVEPOINT empty")
        order()
        (task,) = claim()
        db.execute("ROLLBACK TO empty; ALTER TABLE payonce.generation_task ALTER created_at SET DEFAULT now()")
        repeat = {"id": order()}
        apply(receipt(task, "sent", sent_s=int(time.time()) - 3 * DAY))
        self.assertEqual(days_ago(repeat), 3)

    def test_a_mark_of_an_earlier_restore_keeps_its_day(self):
        task = restored("sent", 3)
        db.execute("UPDATE payonce.generation_task SET submit_started_at = now() - interval '1 day'")
        apply(receipt(task, "sent", sent_s=int(time.time()) - 3 * DAY))
        self.assertEqual(days_ago(task), 1)

    def test_a_waived_host_that_returns_gives_the_time_and_the_estimate(self):
        order()
        task = lose_claim()
        db.execute(WAIVE)
        db.execute("""SELECT payonce.park_waived(h, jsonb_populate_record(i, '{"max_task_id": 999999}'), 'gone')
            FROM payonce.host h, payonce.incarnation i WHERE h.owner = 'gone'""")
        self.assertEqual(days_ago(task), 0)
        apply(receipt(task, "sent", sent_s=int(time.time()) - 3 * DAY), host="gone")
        self.assertEqual((days_ago(task), ask("cost_estimated", task), ask("status", task)), (3, 1, "OUTCOME_UNKNOWN"))

    def test_another_hosts_refusal_does_not_make_a_lost_attempt_free(self):
        order()
        (task,) = claim()
        write(task, "mark", cost=1, currency="USD")
        apply(receipt(task, "submitted", attempt=2, request_id="r"))
        for host, total in ("b", "2"), ("a", "1"):
            apply(receipt(task, "throttled"), host=host)
            self.assertEqual(db.execute("SELECT sum(spent + at_risk) FROM payonce.spend"), total)


class RulesOfAge(Case):
    def test_an_old_request_is_polled_for_a_whole_deadline(self):
        restored("submitted", 3)
        self.assertGreater(take_over()["poll_left_ms"], 0)
        self.assertEqual(db.execute("SELECT poll_deadline_at >= now() + '60 s' FROM payonce.generation_task"), "t")

    def test_the_backoff_begins_with_the_receipt(self):
        task = restored("submitted", 3)
        write(take_over(), "expire", reason="lookup_failed")
        self.assertEqual(days_ago(task, "lease_expires_at"), 0)

    def test_the_backoff_of_an_ordinary_mark_grows_with_its_age(self):
        order()
        (task,) = claim()
        write(task, "mark")
        db.execute("UPDATE payonce.generation_task SET submit_started_at = now() - interval '4 days'")
        write(task, "expire", reason="lookup_failed")
        self.assertEqual(days_ago(task, "lease_expires_at"), -1)

    def test_a_slow_clock_does_not_end_the_wait_for_the_providers_list(self):
        db.execute("UPDATE payonce.kind SET find_lag_s = 3600, has_find = true")
        task = restored("sent", 400)
        write(take_over(), "park", reason="died_in_send_window")
        self.assertEqual(ask("payonce.parked_cause(t)", task), "lagging_search")

    def test_a_slow_clock_does_not_hide_another_owner_of_a_request(self):
        rival = restored("sent", 400)
        order("other")
        (task,) = claim()
        write(task, "mark")
        self.assertEqual(ask("""payonce.other_owner(id, 'r', '["/a"]')""", task), rival["id"])

    def test_a_fast_clock_buys_no_attempt_that_a_waived_host_may_have_bought(self):
        job_rig.order({"steps": {"clip": {"kind": "clip", "input": {"a": 1}, "attempts": 3}}})
        task = lose_claim()
        db.execute(WAIVE)
        apply(receipt(task, "submitted", request_id="r", sent_s=int(time.time()) + DAY))
        write(take_over(), "fail", **FREE)
        self.assertEqual(
            ask("detail", task), "not tried again: a host that was waived may have bought its next attempt"
        )


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    unittest.main()
