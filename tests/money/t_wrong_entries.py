"""Wrong ids and amounts where they meet receipts, limits and standing decisions, and unlisted models' amounts.

The tests act as a supervisor, as in t_corrections.py.
"""

import itertools
import json
import unittest

import t_corrections
from harness import testcase
from harness.postgres import Refused
from t_corrections import Case, Request, firm, guess, limit, quote, savepoint, unbounded, write

ESTIMATE = {"cost": 0.03, "currency": "USD", "key_digest": "ours"}
RECEIPT = """SELECT verdict FROM payonce.apply_receipts('a', json_build_array(json_build_object(
    'id', %s::bigint, 'attempt', 1, 'class', 'submitted', 'request_id', 'true-id', 'deadline_s', 60)))"""


def setUpModule():
    global db
    t_corrections.setUpModule()
    db = t_corrections.db


def resolve(request, action, **more):
    named = "".join(f", {name} => %s" for name in more)
    return db.execute(
        f"SELECT payonce.resolve(%s, %s, 'ann', 'why'{named})", request.lease["id"], action, *more.values()
    )


def adopt(request, request_id="wrong", **more):
    resolve(request, "adopt", request_id=request_id, **more)
    request.lease["token"] = request["lease_token"]
    return request


def deny(request, key="ours"):
    return request.lose("id_not_found", finding="absent", key_digest=key, request_id=request["remote_request_id"])


def state(request):
    return request["status"], request["remote_request_id"], request["payonce.task_cause(t)"]


def refuses(case, request, message, **more):
    with savepoint():
        case.assertRaisesRegex(Refused, message, resolve, request, "correct", cost=1, **more)


def receipt(task, **members):
    db.rows("SELECT * FROM payonce.apply_receipts('a', %s)", json.dumps([{"id": task} | members]))


def books():
    sums = "ARRAY[sum(spent), sum(estimated), sum(at_risk)]"
    return db.rows(f"SELECT {sums} AS v FROM payonce.spend_part")[0]["v"]


def heartbeat():
    db.execute("SELECT payonce.host_seen('a', 'box', 1, '1', '{}', 0, '{}', false, 60)")


class Ids(Case):
    def setUp(self):
        super().setUp()
        self.lost = Request(ESTIMATE).lose("http_502")

    def test_a_denied_id_counts_as_none(self):
        adopt(self.lost)
        change = self.lost.lease | {"op": "park", "reason": "id_not_found", "finding": "absent", "key_digest": "ours"}
        # The supervisor repeats its list after a lost connection.
        for _ in range(2):
            write(change)
            self.assertEqual(state(self.lost), ("OUTCOME_UNKNOWN", None, "lost"))
        self.assertEqual(db.execute(RECEIPT, self.lost.lease["id"]), "applied")
        self.assertEqual(state(self.lost), ("SUBMITTED", "true-id", None))
        self.assertFalse(self.lost["is_id_unconfirmed"])

    def test_a_receipt_that_came_meanwhile_is_not_lost(self):
        adopt(adopt(self.lost), "wrong too")
        self.assertEqual(db.execute(RECEIPT, self.lost.lease["id"]), "superseded")
        self.assertEqual(state(deny(self.lost)), ("OUTCOME_UNKNOWN", "true-id", "poll"))
        self.assertTrue(self.lost["payonce.is_rechecking(id)"])

    def test_a_restore_finds_the_attempt_that_followed(self):
        adopt(self.lost)
        db.execute(RECEIPT.replace("'attempt', 1", "'attempt', 2"), self.lost.lease["id"])
        # The worker that polls the entered id must have lost its lease.
        write(self.lost.lease | {"op": "park", "reason": "id_not_found", "request_id": "wrong"})
        self.assertEqual(state(self.lost), ("SUBMITTED", "true-id", None))
        self.assertEqual((self.lost["attempt"], self.lost["is_id_unconfirmed"]), (2, None))

    def test_a_callback_that_came_meanwhile_is_not_lost(self):
        db.execute("INSERT INTO payonce.callback VALUES (sha256('secret'), %s, 1, 60)", self.lost.lease["id"])
        adopt(self.lost)
        db.execute("SELECT payonce.callback_take('secret', 'true-id', 'a')")
        self.assertEqual(state(deny(self.lost)), ("OUTCOME_UNKNOWN", "true-id", "poll"))

    def test_another_account_proves_nothing(self):
        deny(adopt(self.lost), key="theirs")
        self.assertEqual(state(self.lost), ("OUTCOME_UNKNOWN", "wrong", "other_key"))
        self.assertTrue(self.lost["payonce.awaits_late_result(t)"])
        db.execute("SELECT payonce.request_rechecks(ARRAY[%s::bigint])", self.lost.lease["id"])
        self.assertEqual(state(deny(self.lost)), ("OUTCOME_UNKNOWN", None, "lost"))

    def test_an_id_that_the_vendor_gave_or_confirmed_stays(self):
        given = Request(ESTIMATE)
        write(given.lease | {"op": "record", "request_id": "given", "deadline_s": 60})
        self.assertEqual(state(deny(given)), ("OUTCOME_UNKNOWN", "given", "absent"))
        self.assertEqual(state(deny(adopt(given, "given"))), ("OUTCOME_UNKNOWN", "given", "absent"))
        self.assertEqual(state(deny(adopt(given))), ("OUTCOME_UNKNOWN", "given", "poll"))
        write(adopt(self.lost, "right").lease | {"op": "error", "request": "poll"})
        self.assertEqual(state(deny(self.lost)), ("OUTCOME_UNKNOWN", "right", "absent"))

    def test_no_standing_decision_resends_it(self):
        deny(adopt(self.lost))
        plain = Request(ESTIMATE).lose("http_502")
        db.execute("UPDATE payonce.kind SET resend_by = 'bob', resend_below = 1, resend_per_day = 10")
        db.execute("SELECT payonce.resend_lost()")
        self.assertEqual((self.lost["status"], plain["status"]), ("OUTCOME_UNKNOWN", "PENDING"))
        self.assertFalse(self.lost["payonce.may_resend(t)"])
        self.assertEqual(resolve(self.lost, "requeue"), "PENDING")

    def test_a_requeue_waits_for_a_silent_host(self):
        db.execute("SELECT payonce.host_seen('gone', 'box', 7, '1', '{}', 0, '{}', false, 60)")
        db.execute("UPDATE payonce.task_event SET host = 'gone' WHERE reason = 'marked'")
        for key in "ours", "theirs":
            with self.subTest(key), savepoint():
                deny(adopt(self.lost), key)
                self.assertRaisesRegex(Refused, "host gone has sent", resolve, self.lost, "requeue")


class Amounts(Case):
    def test_estimates_that_were_learned_from_it_fall(self):
        for _ in range(3):
            Request(ESTIMATE).bill(0.03)
        earlier = Request(ESTIMATE | {"estimate": 0.5}).lose()
        slip = Request(ESTIMATE).lose()
        resolve(slip, "failed", cost=300)
        heartbeat()
        lost, ended = Request(ESTIMATE, "other").lose(), Request(ESTIMATE).bill(None)
        measured, quoted = Request(ESTIMATE).bill(None, estimate=7), Request(quote(9)).lose()
        again = Request(ESTIMATE).lose().requeue()
        others = earlier, lost, ended, again, measured, quoted
        self.assertEqual([r.counts() for r in others], [0.5, 75.0225, 75.0225, 75.0225, 7, 9])
        resolve(slip, "correct", cost=0.03)
        self.assertEqual([r.counts() for r in others], [0.5, 0.03, 0.03, 0.03, 7, 9])
        self.assertEqual(float(db.execute("SELECT sum(spent + at_risk) FROM payonce.spend")), 16.71)

    def test_the_dearest_bill_falls_to_the_next(self):
        Request(guess(0.03)).bill(0.05)
        slip = Request(guess(0.03)).lose()
        resolve(slip, "succeeded", cost=300, result="{}")
        heartbeat()
        resolve(slip, "correct", cost=0.03)
        self.assertEqual(float(db.execute("SELECT payonce.dearest_bill('p', 'm', 'USD')")), 0.05)

    def test_a_corrected_amount_is_no_bill_to_learn_from(self):
        slip = Request(quote(1)).lose()
        resolve(slip, "failed", cost=300)
        resolve(slip, "correct", cost=3)
        self.assertEqual(db.rows("SELECT FROM payonce.recent_bill"), [])

    def test_it_frees_a_customers_limit(self):
        limit(1, customer="*")
        slip = Request(ESTIMATE, "ada").lose()
        resolve(slip, "failed", cost=300)
        self.assertEqual([Request(ESTIMATE, name).is_sent for name in ("ada", "bob")], [False, True])
        resolve(slip, "correct", cost=0.03)
        self.assertTrue(Request(ESTIMATE, "ada").is_sent)

    def test_an_open_request_keeps_its_reservation(self):
        for _ in range(3):
            Request(ESTIMATE).bill(0.03)
        limit(1000)
        slip = Request(ESTIMATE).lose()
        resolve(slip, "failed", cost=300)
        heartbeat()
        flying = Request(unbounded(0.01, most=2))
        resolve(slip, "correct", cost=0.03)
        self.assertEqual(flying.counts(), 2)

    def test_a_reconciled_day_keeps_the_vendors_sum(self):
        for model, total in (None, 0.05), ("m", 0.05), ("other", 0.04):
            with self.subTest(model), savepoint():
                limit(1)
                limit(1, customer="*")
                slip = Request(ESTIMATE, "ada").lose()
                resolve(slip, "failed", cost=300)
                db.execute("UPDATE payonce.past_attempt SET superseded_at = now() - interval '1 second'")
                bill = {"day": slip["(now() AT TIME ZONE 'UTC')::date"], "model": model, "amount": 0.05}
                db.execute("SELECT count(*) FROM payonce.reconcile('{p}', %s, 'ann')", json.dumps([bill]))
                # A day's sum names no customer, so it has not freed her limit.
                self.assertFalse(Request(ESTIMATE, "ada").is_sent)
                for cost in 0.03, 0.04:
                    resolve(slip, "correct", cost=cost)
                self.assertEqual(float(db.execute("SELECT sum(spent) FROM payonce.spend")), total)
                self.assertEqual([Request(firm(5)).is_sent, Request(ESTIMATE, "ada").is_sent], [False, True])

    def test_another_provider_file_may_have_the_days_difference(self):
        for providers, total in ("{a_chat,p}", 0.61), ("{a_chat}", 1.21):
            with self.subTest(providers), savepoint():
                slip = Request(ESTIMATE).lose()
                resolve(slip, "failed", cost=60)
                db.execute("UPDATE payonce.past_attempt SET superseded_at = now() - interval '1 second'")
                day = slip["(now() AT TIME ZONE 'UTC')::date"]
                db.execute(f"""INSERT INTO payonce.spend_day (day, kind, provider, attempts, billed, unpriced, spent)
                    VALUES ('{day}', 'chat', 'a_chat', 1, 1, 0, 0.01)""")
                bill = json.dumps([{"day": day, "amount": 0.61}])
                db.execute("SELECT count(*) FROM payonce.reconcile(%s, %s, 'ann')", providers, bill)
                resolve(slip, "correct", cost=0.6)
                self.assertEqual(float(db.execute("SELECT sum(spent) FROM payonce.spend")), total)

    def test_a_sum_from_before_the_slip_does_not_keep_it(self):
        earlier = Request(ESTIMATE).bill(0.03)
        bill = {"day": earlier["(now() AT TIME ZONE 'UTC')::date"], "amount": 0.05}
        db.execute("SELECT count(*) FROM payonce.reconcile('{p}', %s, 'ann')", json.dumps([bill]))
        slip = Request(ESTIMATE).lose()
        resolve(slip, "failed", cost=300)
        resolve(slip, "correct", cost=0.03)
        self.assertEqual(float(db.execute("SELECT sum(spent) FROM payonce.spend")), 0.08)

    def test_each_attempt_has_its_own_amount(self):
        slip = Request(ESTIMATE).lose()
        resolve(slip, "requeue", cost=300, force=True)
        (slip.lease,) = t_corrections.claim()
        write(slip.mark | slip.lease)
        resolve(slip.lose(), "failed", cost=200)
        with savepoint():
            self.assertRaisesRegex(Refused, "300 for attempt 1, 200 for attempt 2", resolve, slip, "correct", cost=1)
        for attempt, cost in (1, 2), (1, 0.5), (2, 0):
            self.assertEqual(resolve(slip, "correct", cost=cost, attempt=attempt), "FAILED")
        self.assertEqual(slip.counts(), 0.5)

    def test_the_vendors_bill_is_not_corrected(self):
        adopted = adopt(Request(ESTIMATE).lose(), "right", cost=300).bill(0.04)
        for request in adopted, Request(ESTIMATE).bill(0.04):
            refuses(self, request, "the provider has billed it")


class Unbilled(Case):
    """Each lost request has reserved all of a customer's limit."""

    def setUp(self):
        super().setUp()
        limit(20, customer="*")
        self.lost = Request(unbounded(0.07, most=31), "ada").lose(trace_id="trace")
        self.id = self.lost.lease["id"]

    def give_up(self):
        resolve(self.lost, "failed")

    def requeue(self):
        resolve(self.lost, "requeue", force=True)
        db.execute("SELECT payonce.cancel(%s)", self.id)

    def decide_in_advance(self):
        db.execute("UPDATE payonce.kind SET resend_by = 'bob', resend_below = 100, resend_per_day = 100")
        db.execute("SELECT payonce.resend_lost()")
        self.assertEqual(self.lost["status"], "PENDING")
        db.execute("SELECT payonce.cancel(%s)", self.id)

    def lose_the_requeue(self):
        receipt(self.id, attempt=2, cost=0, **{"class": "result", "result": "{}"})
        self.assertEqual(db.execute("SELECT action FROM payonce.past_attempt"), "receipt")

    def after_each_decision(self, check):
        for decide in self.give_up, self.requeue, self.decide_in_advance, self.lose_the_requeue:
            with self.subTest(decide.__name__), savepoint():
                decide()
                self.assertEqual(self.lost.counts(), 20)
                check()

    def test_limits_and_reports_follow(self):
        def check():
            self.assertFalse(Request(firm(1), "ada").is_sent)
            for cost in 0, 0, 20, 0.07, 0.07:
                resolve(self.lost, "correct", cost=cost)
                self.assertEqual(books(), [cost, 0, 0])
            self.assertEqual(db.execute("SELECT array_agg(booked::float) FROM payonce.cost_correction"), "{20,0,20}")
            self.assertTrue(Request(firm(19), "ada").is_sent)

        self.after_each_decision(check)

    def test_a_bill_replaces_the_amount(self):
        def reconcile():
            db.rows("SELECT payonce.reconcile('{p}', %s, 'ann')", json.dumps([{"id": "trace", "amount": 0.09}]))

        def late_receipt():
            receipt(self.id, attempt=1, cost=0.09, **{"class": "result", "result": "{}"})

        def check():
            for bill, entered in itertools.product((reconcile, late_receipt), (0, 0.07)):
                with savepoint():
                    resolve(self.lost, "correct", cost=entered)
                    bill()
                    self.assertEqual(books(), [0.09, 0, 0], bill.__name__)
                    refuses(self, self.lost, "the provider has billed it", attempt=1)

        self.after_each_decision(check)

    def test_a_receipt_without_a_bill_leaves_the_amount(self):
        def check():
            resolve(self.lost, "correct", cost=0.07)
            receipt(self.id, attempt=1, request_id="late", **{"class": "submitted"})
            self.assertEqual(books(), [0.07, 0, 0])

        self.after_each_decision(check)

    def test_a_late_refusal_replaces_the_amount(self):
        self.lose_the_requeue()
        resolve(self.lost, "correct", cost=0.07)
        receipt(self.id, attempt=1, **{"class": "throttled"})
        self.assertEqual(books(), [0, 0, 0])
        refuses(self, self.lost, "no amount to correct", attempt=1)

    def test_an_open_request_keeps_its_reservation(self):
        refuses(self, self.lost, "until it is resolved")
        refuses(self, adopt(self.lost), "still open")
        again = Request(firm(2)).lose().requeue()
        write(again.mark | again.lease | {"estimate": 2})
        refuses(self, again, "still open", attempt=2)
        resolve(again, "correct", cost=0.5)
        self.assertEqual([self.lost.counts(), again.counts()], [20, 2.5])
        refuses(self, Request(ESTIMATE).bill(None), "given up or requeued")

    def test_an_open_vendor_batch_is_still_to_bill_it(self):
        def bill(part):
            db.execute("SELECT payonce.bill_past_rows(b, %s) FROM payonce.vendor_batch b", part)
            return self.lost.counts()

        self.lose_the_requeue()
        db.execute("UPDATE payonce.past_attempt SET own_id = 'batch-1'")
        db.execute(
            """INSERT INTO payonce.vendor_batch (carrier, kind, own_id, tasks, is_open)
            VALUES (payonce.enqueue('clip', '{}'), 'clip', 'batch', ARRAY[%s::bigint], true)""",
            self.id,
        )
        refuses(self, self.lost, "still open")
        db.execute("UPDATE payonce.vendor_batch SET is_open = false")
        resolve(self.lost, "correct", cost=0.07)
        self.assertEqual([bill({"lines": []}), bill({"lines": [{"n": 1, "cost": 0.09}]})], [0.07, 0.09])

    def test_a_row_that_was_given_up_with_its_vendor_batch(self):
        line = {"status": "FAILED", "reason": "resolved"}
        db.execute("SELECT payonce.end_rows_alike('a', ARRAY[%s::bigint], %s, 'bob')", self.id, line)
        for cost in 3, 0.07:
            resolve(self.lost, "correct", cost=cost)
            self.assertEqual(books(), [cost, 0, 0])

    def test_a_reconciled_day_keeps_the_vendors_sum(self):
        self.give_up()
        db.execute("UPDATE payonce.past_attempt SET superseded_at = now() - interval '1 second'")
        bill = {"day": self.lost["(now() AT TIME ZONE 'UTC')::date"], "amount": 0.05}
        db.rows("SELECT payonce.reconcile('{p}', %s, 'ann')", json.dumps([bill]))
        for cost in 0.07, 0.06:
            resolve(self.lost, "correct", cost=cost)
            self.assertEqual(books(), [0.05, 0, 0])

    def test_an_entered_amount_goes_before_the_unbilled_ones(self):
        twice = Request(ESTIMATE).lose().requeue()
        write(twice.mark | twice.lease)
        resolve(twice.lose(), "failed")
        refuses(self, twice, "0.03 for attempt 1, 0.03 for attempt 2")
        resolve(twice, "correct", cost=2, attempt=2)
        resolve(twice, "correct", cost=1)
        self.assertEqual(twice.counts(), 1.03)

    def test_an_attempt_without_a_price_gets_one(self):
        unpriced = Request({}).lose()
        resolve(unpriced, "failed")
        resolve(unpriced, "correct", cost=1)
        self.assertEqual((unpriced.counts(), db.execute("SELECT sum(unpriced) FROM payonce.spend")), (1, "0"))


class UnlistedModels(Case):
    MARK = {"guess": 2, "caveat": "the model has no price"}

    def test_the_fees_of_failures_are_no_price(self):
        limit(5)
        for _ in range(3):
            Request(self.MARK).bill(0.01, op="fail")
        heartbeat()
        self.assertEqual([Request(self.MARK).is_sent for _ in range(4)], [True, False, False, False])

    def test_the_bills_of_results_are(self):
        limit(5)
        for _ in range(3):
            Request(self.MARK).bill(0.11)
        heartbeat()
        self.assertEqual([Request(self.MARK).counts() for _ in range(2)], [0.11] * 2)

    def test_a_small_bill_opens_no_burst_of_large_requests(self):
        limit(1)
        Request(self.MARK | {"guess": 0.01}).bill(0.0001)
        heartbeat()
        self.assertEqual([Request(self.MARK).is_sent for _ in range(4)], [True, False, False, False])

    def test_small_requests_still_run_together(self):
        limit(1)
        small = self.MARK | {"guess": 0.01}
        Request(small).bill(0.0001)
        heartbeat()
        self.assertEqual([Request(small).counts() for _ in range(16)], [0.0005] * 16)

    def test_a_free_preview_needs_no_trials(self):
        limit(500)
        for _ in range(3):
            Request(self.MARK).bill(0)
        heartbeat()
        self.assertEqual([Request(self.MARK).counts() for _ in range(2)], [2, 2])

    def test_a_lost_trial_counts_and_the_next_one_starts(self):
        limit(5, customer="*")
        for _ in range(2):
            self.assertEqual(Request(self.MARK, "ada").lose().counts(), 2)
        self.assertEqual([Request(self.MARK, name).is_sent for name in ("ada", "bob")], [False, True])


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    unittest.main()
