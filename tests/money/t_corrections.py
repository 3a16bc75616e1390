"""Limits at a vendor whose bills differ from what it announces.

The tests act as a supervisor.  Each test is one transaction, which is rolled back.
"""

import contextlib
import itertools
import json
import os
import pathlib
import random
import re
import subprocess
import unittest

from harness import testcase
from harness.postgres import Session
from harness.testcase import TestCase

LIB = pathlib.Path(__file__).resolve().parents[1] / "lib"


def setUpModule():
    global db
    Session(os.environ["PAYONCE_TEST_PG"] + " dbname=postgres").execute("CREATE DATABASE corrections")
    db = Session(os.environ["PAYONCE_TEST_PG"] + " dbname=corrections")
    subprocess.run(["./payonce", "-d", db.conninfo, "migrate"], check=True, stdout=subprocess.DEVNULL)
    db.execute((LIB / "claim.sql").read_text())
    db.execute("""INSERT INTO payonce.kind (kind, provider, model, by_host) VALUES ('clip', 'p', 'm', 'a');
        INSERT INTO payonce.job (id, dedupe_key) OVERRIDING SYSTEM VALUE
        VALUES (1, 'batch one'), (2, 'payonce-run me two'), (3, 'film'), (4, 'batch four')""")
    claim()


def claim():
    return db.rows("SELECT id, lease_token AS token FROM test.claim('a', '{clip}', '{p}', '{m}', '{1}', 3600, false)")


def quote(amount):
    return {"cost": amount, "currency": "USD", "is_quoted": True}


def firm(amount):
    return {"bound": amount, "bound_in": "USD", "is_by_unit": True}


def listed(amount):
    return firm(amount) | {"is_listed": True}


def maximum(amount):
    return {"bound": amount, "guess": amount / 4, "bound_in": "USD"}


def quote_and_bound(amount):
    return quote(amount) | firm(amount * 1.25)


def estimate_and_bound(amount):
    return firm(amount) | {"cost": 0.25, "currency": "USD"}


def guess(amount):
    return firm(amount) | {"guess": amount, "caveat": "a guess"}


def unbounded(amount, most=2):
    return {"bound": amount, "most": most, "bound_in": "USD"}


def limit(amount, by="a", per="ever", **scope):
    name = "max-spend (job 1)" if by == "payonce batch" else f"limit {scope}"
    db.execute(
        "INSERT INTO payonce.budget SELECT * FROM json_populate_record(NULL::payonce.budget, %s)",
        {"name": name, "hard": amount, "currency": "USD", "per": per, "by_host": by} | scope,
    )


def write(*changes):
    return [row["id"] for row in db.rows("SELECT id FROM payonce.write('a', %s)", json.dumps(changes))]


def notes(job=None):
    return [row["note"] for row in db.rows("SELECT * FROM payonce.correction_notes(%s) note", job)]


def pass_days(days):
    db.execute("UPDATE payonce.recent_bill SET at = at - %s * interval '1 day'", days)
    db.execute("SELECT payonce.host_seen('a', 'box', 1, '1', '{}', 0, '{}', false, 60)")


def translate(migration):
    """Repeats the statement by which a migration translates stored rows."""
    (path,) = (LIB.parents[1] / "sql/migrations").glob(f"*-{migration}.sql")
    db.execute(re.search(r"(?ms)^UPDATE .*?;$", path.read_text())[0].replace("%", "%%"))


@contextlib.contextmanager
def savepoint():
    db.execute("SAVEPOINT s")
    try:
        yield
    finally:
        db.execute("ROLLBACK TO s; RELEASE s")


class Request:
    def __init__(self, announced, customer=None, job=None, send=True):
        db.execute("SELECT payonce.enqueue('clip', '{}', customer => %s, job_id => %s)", customer, job)
        (self.lease,) = claim()
        self.mark = self.lease | {"op": "mark", "tariff": "list"} | announced
        self.is_sent = send and bool(write(self.mark))

    def __getitem__(self, column):
        return db.rows(f"SELECT {column} AS v FROM payonce.generation_task t WHERE id = %s", self.lease["id"])[0]["v"]

    def done(self, cost, op="done", **more):
        return self.lease | {"op": op, "result": "{}", "cost": cost, "currency": "USD", "reason": "failed"} | more

    def bill(self, *args, **more):
        assert write(self.done(*args, **more))
        return self

    def lose(self, reason="no_answer", op="park", **more):
        assert write(self.lease | {"op": op, "reason": reason} | more)
        return self

    def requeue(self):
        db.execute("SELECT payonce.resolve(%s, 'requeue', 'ann', 'why', force => true)", self.lease["id"])
        (self.lease,) = claim()
        return self

    def counts(self):
        return float(
            db.execute("SELECT sum(spent + at_risk) FROM payonce.attempt_cost WHERE task_id = %s", self.lease["id"])
        )


class Case(TestCase):
    def setUp(self):
        db.execute("BEGIN")
        self.addCleanup(db.execute, "ROLLBACK")


class SeededVendor(Case):
    LIMITS = [
        ({"by": "payonce batch", "job_id": 1}, {"job": 1}),
        ({"by": "payonce run", "job_id": 2}, {"job": 2}),
        ({"job_id": 3}, {"job": 3}),
        ({"customer": "*", "per": "month"}, {"customer": "bolt"}),
        ({"by": "", "customer": "bolt"}, {"customer": "bolt", "job": 3}),
        ({"kind": "clip"}, {}),
        ({"by": "payonce budget", "per": "day"}, {"job": 1}),
    ]

    def test_exactly_the_requests_whose_bills_fit_are_admitted(self):
        """The vendor also bills every lost request."""
        sources = quote, firm, listed, maximum, quote_and_bound, estimate_and_bound
        for seed, (source, (scope, owner)) in enumerate(itertools.product(sources, self.LIMITS)):
            with self.subTest(source=source.__name__, seed=seed, **scope), savepoint():
                dice = random.Random(seed)
                factor = dice.choice([1.5, 1.5, 2])
                limit(16, **scope)
                flying = [(Request(source(price), **owner), price) for price in dice.sample([0.5, 1, 2], 3)]
                total, has_bill, refused = 3.5 * factor, False, 0
                while refused < 2:
                    if flying and (not has_bill or dice.random() < 0.5):
                        request, price = flying.pop(dice.randrange(len(flying)))
                        if dice.random() < 0.6 or not flying:
                            has_bill = request.bill(price * factor)
                        elif request.lose() and dice.random() < 0.5:
                            request.requeue()
                        continue
                    price = dice.choice([0.5, 1, 2, 4])
                    db.execute("DELETE FROM payonce.kind_hold")
                    request = Request(source(price), **owner)
                    self.assertEqual(request.is_sent, total + price * factor <= 16, (total, price))
                    refused += not request.is_sent
                    if request.is_sent:
                        total += price * factor
                        flying.append((request, price))
                self.assertEqual(float(db.execute("SELECT spent + reserved FROM payonce.budget_status")), total)


class Corrections(Case):
    def test_amounts_at_risk_without_a_budget(self):
        for source in quote, firm, listed:
            with self.subTest(source.__name__), savepoint():
                lost, requeued, flying = (
                    Request(source(1)).lose(),
                    Request(source(2)).lose().requeue(),
                    Request(source(4)),
                )
                Request(source(0.4)).bill(0.6)
                later = Request(source(6)).lose()
                self.assertEqual([r.counts() for r in (lost, requeued, flying, later)], [1.5, 3, 6, 9])
                self.assertEqual([later["cost_expected"], later["(payonce.decision_price(t, true)).cost"]], [6, 9])

    def test_a_mark_in_the_commit_of_the_first_bill(self):
        limit(5.5)
        first, second = Request(quote(1)), Request(quote(2), send=False)
        self.assertEqual(len(write(first.done(1.5), second.mark)), 2)
        self.assertFalse(Request(quote(1)).is_sent)
        self.assertEqual(second.lose().counts(), 3)

    def test_marks_of_several_owners_in_one_commit(self):
        limit(5)
        Request(quote(1), "odd").bill(2)
        self.assertEqual(len(write(*(Request(quote(1), name, send=False).mark for name in ("odd", "b", "c")))), 2)

    def test_one_odd_bill_gets_nobody_else_refused(self):
        for odd, other in [
            ({"customer": "odd"}, {"customer": "b"}),
            ({"job": 1, "customer": "me"}, {"job": 4, "customer": "me"}),
            ({"job": 1}, {}),
        ]:
            with self.subTest(**odd), savepoint():
                limit(9, kind="clip")
                Request(quote(1), **odd).lose()
                Request(quote(1), **odd)
                Request(quote(0.05), **odd).bill(5)
                self.assertIn("m has billed 9900 % more than it quoted", Request(quote(1), **odd)["detail"])
                self.assertEqual(db.rows("SELECT FROM payonce.kind_hold"), [])
                self.assertEqual([Request(quote(1), **other).is_sent for _ in range(3)], [True, True, False])
                self.assertEqual(notes(4), [])

    def test_a_customers_limit_covers_their_other_jobs(self):
        Request(quote(1), "bolt", 1).bill(1.5)
        limit(10, customer="*")
        self.assertEqual([Request(quote(1), name, 4).counts() for name in ("bolt", "other")], [1.5, 1])

    def test_three_bills_correct_everyone(self):
        flying = Request(quote(2), "early")
        for name, bill, counted in ("a", 1.5, 1), ("b", 40, 1), ("c", 1.5, 1.5):
            Request(quote(1), name).bill(bill)
            self.assertEqual(Request(quote(1), "new").counts(), counted)
        self.assertEqual(flying.counts(), 3)
        self.assertEqual(notes(), ["m has billed 50 % more than it quoted, so its requests count that much higher"])
        for days, counted in (30, 1.5), (2, 1):
            pass_days(days)
            self.assertEqual(Request(quote(1), "new").counts(), counted)
        self.assertEqual([flying.counts(), db.rows("SELECT FROM payonce.recent_bill")], [3, []])

    def test_a_correction_falls_and_expires(self):
        lost = Request(quote(1)).lose().requeue()
        Request(quote(1)).bill(9)
        with savepoint():
            for days, counted in (6, 9), (2, 1):
                pass_days(days)
                self.assertEqual([lost.counts(), Request(quote(1)).counts()], [counted, counted])
        for _ in range(10):
            self.assertEqual(Request(quote(1)).bill(0.5)["cost_estimated"], 9)
        self.assertEqual([lost.counts(), Request(quote(1)).counts(), notes()], [1, 1, []])
        self.assertEqual(db.execute("SELECT count(*) FROM payonce.recent_bill"), "20")

    def test_a_corrected_price_is_not_corrected_again(self):
        limit(100)
        lost = Request(firm(1)).lose()
        Request(firm(1)).bill(1.5)
        self.assertEqual(Request(firm(1) | {"cost": 1.5}).counts(), 1.5)
        self.assertEqual(Request(firm(1.5) | {"tariff": "new"}).bill(1.5)["cost_estimated"], 1.5)
        self.assertEqual([lost.counts(), notes()], [1.5, []])

    def test_a_bill_that_a_person_corrects(self):
        request = Request(quote(1)).bill(1)
        for bill, counted in (2, 2), (0, 1):
            db.execute("UPDATE payonce.generation_task SET cost_actual = %s WHERE id = %s", bill, request.lease["id"])
            self.assertEqual(Request(quote(1)).counts(), counted)

    def test_open_requests_count_in_proportion(self):
        limit(100)
        flying = Request(unbounded(0.1))
        Request(firm(1)).bill(1.5)
        self.assertEqual([flying.counts(), Request(unbounded(0.1)).counts()], [3, 3])

    def test_bills_that_teach_nothing(self):
        limit(1000)
        for announced in (
            quote(0),
            firm(0),
            guess(1),
            unbounded(1),
            {"cost": 1},
            quote(1) | {"tariff": None},
            quote(9),
            firm(10),
        ):
            Request(announced).bill(9)
        Request(quote(1)).bill(9, currency="JPY")
        self.assertEqual(db.rows("SELECT FROM payonce.recent_bill"), [])
        Request(quote(1)).bill(2)
        for _ in range(10):
            Request(quote(1)).bill(0.01, "fail")
        self.assertEqual(Request(quote(1)).counts(), 2)

    def test_a_purchase_reads_no_more_after_many_bills(self):
        def reads():
            return int(
                db.execute(
                    "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables WHERE relname = 'recent_bill'"
                )
            )

        limit(100, customer="*")
        counts = []
        for customer in range(80):
            before = reads()
            Request(quote(1), customer).bill(1.5)
            counts.append(reads() - before)
        self.assertLessEqual(counts[-1], counts[15])


class Proportion(Case):
    def test_a_typed_cost_yields_no_ratio(self):
        limit(10)
        chat = Request(unbounded(0.001, 0.58)).lose()
        for action in "failed", "succeeded", "adopt":
            title = Request(firm(0.0004)).lose()
            db.execute("SELECT payonce.resolve(%s, %s, 'ann', 'why', %s, '{}', 0.01)", title["id"], action, action)
            self.assertEqual(title.counts(), 0.01)
        self.assertEqual([chat.counts(), notes()], [0.58, []])
        self.assertEqual(db.execute("SELECT payonce.dearest_bill('p', 'm', 'USD')"), "0.01")
        # The adopted task's real bill does.
        title.lease["token"] = title["lease_token"]
        for bill, counted in (0.0008, 0.002), (0.01, 0.025), (None, 0.001):
            with savepoint():
                title.bill(bill)
                self.assertEqual([title.counts(), Request(firm(0.001)).counts()], [bill or 0.01, counted])

    def test_a_bill_adds_at_most_twenty_times_its_excess(self):
        limit(100)
        lost = Request(unbounded(0.001, 0.58)).lose()
        Request(firm(0.001)).bill(0.011)
        later = [Request(firm(amount)).counts() for amount in (0.001, 0.02, 1)]
        self.assertEqual([lost.counts(), *later], [0.78, 0.011, 0.22, 1.2])
        self.assertEqual(Request(unbounded(0.001, 0.58)).counts(), 0.78)
        self.assertEqual(Request(listed(1)).lose()["(payonce.decision_price(t, true)).cost"], 1.2)

    def test_bills_are_ranked_by_what_they_add(self):
        for _ in range(3):
            Request(firm(0.001), "a").bill(0.011)
            Request(firm(1), "a").bill(1.5)
        for name in "a", "b":
            self.assertEqual([Request(firm(amount), name).counts() for amount in (0.002, 4)], [0.022, 6])

    def test_lost_requests_fall_when_bills_refute_the_correction(self):
        limit(100)
        lost = [Request(firm(1)).lose(), Request(firm(1) | {"cost": 1.25}).lose()]
        for name in "abc":
            Request(firm(1), name).bill(3)
        lost += [Request(firm(1)).lose().requeue(), Request(unbounded(0.1)).lose()]
        for _ in range(8):
            self.assertEqual([r.counts() for r in lost], [3, 3, 3, 6])
            Request(firm(1), "d").bill(1)
        self.assertEqual([r.counts() for r in lost], [1, 1.25, 1, 2])

    def test_expiry_is_no_refutation(self):
        lost = Request(firm(1)).lose()
        for _ in range(3):
            Request(firm(1), "a").bill(3)
        pass_days(20)
        for _ in range(7):
            Request(firm(1), "a").bill(1)
        pass_days(12)
        self.assertEqual([lost.counts(), Request(listed(1)).counts()], [3, 1])

    def test_a_lost_request_that_took_the_rest_falls_and_others_resume(self):
        limit(5, customer="a")
        for _ in range(3):
            Request(firm(1), "b").bill(3)
        lost, refused = Request(unbounded(0.1), "a").lose(), Request(firm(1), "a")
        self.assertEqual([lost.counts(), refused["due"]], [5, False])
        for _ in range(8):
            Request(firm(1), "b").bill(1)
        db.execute("SELECT payonce.tick('a', '{clip}', false, '{}')")
        self.assertEqual([lost.counts(), refused["due"]], [2, True])

    def test_a_refusal_names_the_parked_tasks_in_its_way(self):
        limit(3, customer="*")
        Request(firm(1), "other").lose()
        lost = Request(firm(2), "a").lose()
        note = f"parked tasks, such as task {lost['id']}, use 2.00 USD"
        self.assertIn(note, Request(firm(2), "a")["detail"])
        Request(firm(1), "a").bill(1)
        self.assertIn(note, Request(firm(2), "a")["detail"])
        self.assertNotIn("parked", Request(firm(2.5), "a")["detail"])


class OwnBills(Case):
    """Ann has bought a song for $8, and Bob orders one that is guessed at $0.80."""

    SONGS = guess(0.8), {"guess": 0.8, "caveat": "an unlisted model"}

    def test_a_customers_limit_goes_by_their_own_bills(self):
        for song in self.SONGS:
            with self.subTest(song), savepoint():
                Request(song, "ann").bill(8)
                limit(5, customer="*")
                for bill in 0.8, 0.8, 2.5:
                    request = Request(song, "bob")
                    self.assertTrue(request.is_sent)
                    request.bill(bill)
                # $0.90 are left, which is less than his own dearest bill.
                request = Request(song, "bob")
                self.assertEqual((request.is_sent, float(request["wait_amount"])), (False, 2.5))

    def test_a_shared_limit_goes_by_everyones(self):
        for song in self.SONGS:
            for shared, is_sent in (15, False), (16, True):
                with self.subTest(song, shared=shared), savepoint():
                    Request(song, "ann").bill(8)
                    limit(5, customer="*")
                    limit(shared)
                    self.assertEqual(Request(song, "bob").is_sent, is_sent)
                    # In flight it still counts like the dearest bill.
                    self.assertFalse(is_sent and Request(firm(1), "cy").is_sent)


class Codes(Case):
    """The rules read codes, so that any text for people may be reworded."""

    UNBILLED = "payonce can only guess the cost, and the vendor states no bill"

    def test_guesses_need_no_trial_if_no_bill_is_expected(self):
        for caveat, is_sent in ({"caveat_code": "unbilled"}, True), ({"caveat": self.UNBILLED}, False):
            with self.subTest(caveat), savepoint():
                limit(100)
                self.assertEqual([Request(guess(1) | caveat).is_sent for _ in range(2)], [True, is_sent])

    def test_a_measured_guess_needs_only_itself(self):
        Request(guess(1)).bill(8)
        limit(10)
        for caveat, is_sent in ({"caveat_code": "measured"}, True), ({}, False):
            with self.subTest(caveat), savepoint():
                self.assertEqual(Request(guess(1) | caveat).is_sent, is_sent)

    def test_an_upgrade_gives_stored_caveats_their_codes(self):
        limit(100)
        Request(guess(1) | {"caveat": self.UNBILLED})
        translate("caveat-codes")
        self.assertEqual(db.execute("SELECT code FROM payonce.bound_caveat"), "unbilled")

    def test_a_wait_for_reservations_ends_by_its_key(self):
        waits = (firm(6), None), (guess(1), None), (guess(0.4), 0.4)
        for (mark, first_bill), scope, is_old in itertools.product(waits, ({}, {"customer": "*"}), (False, True)):
            with self.subTest(mark, scope=scope, is_old=is_old), savepoint():
                limit(10, **scope)
                if first_bill:
                    Request(mark, "ann").bill(first_bill)
                requests = [Request(mark, "ann")]
                while requests[-1].is_sent:
                    requests.append(Request(mark, "ann"))
                *sent, waiting = requests
                assert write(waiting.lease | {"op": "release", "reason": "mark_lost"})
                self.assertEqual((waiting["reason"], waiting["due"]), ("reserved", False))
                if is_old:
                    key = waiting["wait_key"]
                    db.execute("UPDATE payonce.generation_task SET wait_key = NULL")
                    translate("wait-keys")
                    self.assertEqual(waiting["wait_key"], key)
                db.execute("UPDATE payonce.generation_task SET detail = 'reworded' WHERE reason = 'reserved'")
                sent[0].bill(0.4)
                self.assertTrue(waiting["due"])


class MissingFees(Case):
    def test_the_priced_part_is_a_lower_bound(self):
        tools = unbounded(0.01) | {"guess": 0.01, "caveat": "tools", "cost": 0.01}
        for _ in range(3):
            db.execute("""SELECT payonce.enqueue('clip', '{"max_tokens": 9}', job_id => 1)""")
            (lease,) = claim()
            write(lease | {"op": "mark"} | tools)
            write(lease | {"op": "done", "result": "{}", "estimate": 0.265, "currency": "USD", "missing_fee": "code"})
        self.assertEqual(
            db.rows("SELECT cost, based_on FROM payonce.quote('clip', '{}', 'm', payonce.quote_basis('clip', 'm', 1))"),
            [{"cost": 0.265, "based_on": "3 bills, without a fee that has no price"}],
        )
        for job, is_expected in itertools.product([1, 4], ["true", "false"]):
            self.assertEqual(Request(tools, job=job).lose()[f"(payonce.decision_price(t, {is_expected})).cost"], 0.265)
        self.assertEqual(Request(listed(0.01), job=4).lose()["(payonce.decision_price(t, true)).cost"], 0.01)


class ServerErrors(Case):
    ERROR = {"reason": "http_500", "has_own_error": True}

    def test_the_jobs_dearest_bill_counts(self):
        limit(100)
        for job in 1, 2:
            early = Request(unbounded(0.01), job=job).lose(**self.ERROR).requeue()
            self.assertEqual(early.counts(), 2)
            Request(unbounded(0.01), job=job).bill(0.05)
            long = Request(unbounded(0.3), job=job).lose(op="expire", **self.ERROR).lose("lookup_missed")
            self.assertEqual(long.counts(), 2)
            long.requeue()
            for bill, counted in (0.02, [0.05, 0.3]), (0.5, [0.5, 0.5]), (3, [2, 2]):
                Request(unbounded(0.01), job=job).bill(bill)
                self.assertEqual([early.counts(), long.counts()], counted)

    def test_all_other_cases_keep_the_maximum(self):
        limit(100)
        for job in None, 1, 3:
            Request(unbounded(0.01), job=job).bill(0.05)
        for announced, job, loss in [
            (unbounded(0.01), 1, {"reason": "no_answer"}),
            (unbounded(0.01), 1, {"reason": "http_502"}),
            (unbounded(0.01), 1, {"has_own_error": None}),
            (unbounded(0.01) | {"idem_ttl_s": 600}, 1, {}),
            (firm(2), 1, {}),
            (unbounded(0.01), None, {}),
            (unbounded(0.01), 3, {}),
            (unbounded(0.01), 4, {}),
        ]:
            self.assertEqual(
                Request(announced, job=job).lose(**self.ERROR | loss).requeue().counts(), 2, (announced, job, loss)
            )
        self.assertEqual(Request(unbounded(0.01), job=1).lose(**self.ERROR).requeue().counts(), 0.05)


class Comparisons(Case):
    def test_only_estimates_are_compared(self):
        limit(100)
        for announced in quote(0.4), quote(0.8), firm(0.4), {"cost": 0.4}, unbounded(0.1), maximum(9):
            Request(announced).bill(0.75)
        Request(quote(1)).bill(0.1, "fail")
        Request(quote(1)).bill(100, currency="JPY")
        for _ in "before", "after the rollup":
            self.assertEqual(
                db.rows(
                    "SELECT bills, estimated, billed, difference FROM payonce.compared_models('-infinity', 'infinity')"
                ),
                [{"bills": 4, "estimated": 2, "billed": 3, "difference": 50}],
            )
            pass_days(0)

    def test_ended_runs_leave_room_for_live_budgets(self):
        limit(10, customer="bolt")
        limit(10, "payonce run", job_id=2)
        Request(quote(1), job=2)
        for job in range(10, 110):
            limit(3, "payonce run", job_id=job)
        db.execute("INSERT INTO payonce.run_spend SELECT generate_series(10, 109), 'USD', 2")
        rows = db.rows((LIB.parents[1] / "sql/queries/budget_page.sql").read_text().replace("$1", "NULL"))
        runs = [(row["used"], row["total"]) for row in rows if row["scope"] == "job"]
        self.assertEqual(runs, [(100, 101)] + [(667, 101)] * 19)
        self.assertEqual([row["used"] for row in rows if row["scope"] != "job"], [0])


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    unittest.main()
