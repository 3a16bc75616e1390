"""What a request counts as if its claim was lost, and its task had ended before the receipt was applied."""

import unittest

from harness import job_rig, testcase
from harness.job_rig import claim, lose, write
from harness.testcase import TestCase

BOOKS = "SELECT provider, model, currency, unpriced, spent, at_risk FROM payonce.spend"
AT_RISK = {"provider": "p", "model": "m", "currency": "USD", "unpriced": 0, "spent": 0, "at_risk": 1}
BILLED = AT_RISK | {"spent": 3, "at_risk": 0}


def setUpModule():
    global db
    db = job_rig.start()


def order():
    return int(db.execute("SELECT payonce.enqueue('clip', '{}', customer => 'ann')"))


def lose_claim_and_cancel():
    order()
    db.execute("SAVEPOINT copy")
    (task,) = claim()
    db.execute("ROLLBACK TO copy")
    db.execute("SELECT payonce.cancel(%s)", task["id"])
    return task


def replay(task, says, **facts):
    """Twice, as a host does after a second failover."""
    job_rig.replay(task, task, says=says, **facts)


class Books(TestCase):
    def setUp(self):
        db.execute("BEGIN")
        self.addCleanup(db.execute, "ROLLBACK")

    def test_the_estimate_is_at_risk(self):
        for says in "submitted", "result", "sent":
            for attempt in 1, 2:
                with self.subTest(says=says, attempt=attempt):
                    lose()
                    replay(lose_claim_and_cancel(), says, attempt=attempt)
                    self.assertEqual(db.rows(BOOKS), [AT_RISK])

    def test_limits_count_it(self):
        db.execute("SELECT payonce.set_customer_limit('ann', 5)")
        db.execute("""INSERT INTO payonce.budget (name, provider, hard, currency, per, by_host)
            VALUES ('vendor', 'p', 5, 'USD', 'day', 'a')""")
        replay(lose_claim_and_cancel(), "submitted")
        used = db.rows("SELECT u.* FROM payonce.budget b, payonce.budget_used(b, 'ann') u")
        self.assertEqual(used, [{"spent": 0, "reserved": 1}] * 2)

    def test_a_bill_replaces_the_estimate(self):
        for before in [], ["sent"], ["submitted"]:
            with self.subTest(before=before):
                lose()
                task = lose_claim_and_cancel()
                for says in before:
                    replay(task, says)
                replay(task, "result", cost="3")
                self.assertEqual(db.rows(BOOKS), [BILLED])

    def test_it_counts_where_it_went(self):
        task = lose_claim_and_cancel()
        db.execute("UPDATE payonce.generation_task SET provider = 'former', model = 'former-1'")
        replay(task, "submitted")
        self.assertEqual(db.rows(BOOKS), [AT_RISK])

    def test_what_was_refused_or_never_sent_is_free(self):
        for says in "rejected", "throttled", "account", "unsent":
            replay(lose_claim_and_cancel(), says)
        self.assertEqual(db.rows(BOOKS), [])

    def test_a_request_that_the_row_has_counts_once(self):
        order()
        (task,) = claim()
        write(task, "mark", cost=1, currency="USD")
        write(task, "record", request_id=f"request {task['id']}", deadline_s=600)
        db.execute("SELECT payonce.cancel(%s)", task["id"])
        write(task, "fail", reason="canceled_by_provider")
        self.assertEqual(db.execute("SELECT status FROM payonce.generation_task WHERE id = %s", task["id"]), "CANCELED")
        for says in "sent", "submitted", "result":
            replay(task, says)
            self.assertEqual(db.execute("SELECT sum(spent + at_risk)::int FROM payonce.attempt_cost"), "1", says)


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    unittest.main()
