"""The price that an application shows, at a vendor whose bills differ from its formula.

The tests act as a supervisor.  Each test is one transaction, which is rolled back.
"""

import json
import os
import subprocess
import unittest

from harness import testcase
from harness.postgres import Refused, Session
from harness.testcase import TestCase


def setUpModule():
    global db
    Session(os.environ["PAYONCE_TEST_PG"] + " dbname=postgres").execute("CREATE DATABASE estimates")
    db = Session(os.environ["PAYONCE_TEST_PG"] + " dbname=estimates")
    subprocess.run(["./payonce", "-d", db.conninfo, "migrate"], check=True, stdout=subprocess.DEVNULL)
    db.execute((testcase.LIB / "claim.sql").read_text())
    db.execute("""INSERT INTO payonce.kind (kind, provider, model, estimate, currency, by_host) VALUES
        ('clip', 'p', 'm', NULL, NULL, 'a'), ('voice', 'p', 'v', 0.02, 'USD', 'a'), ('euro', 'p', 'e', 1, 'EUR', 'a'),
        ('unpriced', 'p', 'u', NULL, NULL, 'a'), ('render', NULL, NULL, NULL, NULL, 'a')""")
    claim()


def claim():
    return db.rows("SELECT id, lease_token AS token FROM test.claim('a', '{clip}', '{p}', '{m}', '{1}', 3600, false)")


def price(rules, *others):
    db.execute("SELECT payonce.store_prices(%s)", {"p": [None, *others, ["m", "9999", rules, 0, 1]]})


def buy(seconds, bill, op="done", tariff="t", is_canceled=False, **members):
    """The vendor's quote has nothing to do with its bill."""
    task = db.execute("SELECT payonce.enqueue('clip', %s)", {"seconds": seconds} | members)
    (lease,) = claim()
    mark = {"op": "mark", "cost": 7, "currency": "USD", "is_quoted": True, "tariff": tariff}
    end = {"op": op, "cost": bill, "currency": "USD", "reason": "failed_by_provider"}
    assert db.rows("SELECT FROM payonce.write('a', %s)", json.dumps([lease | mark]))
    if is_canceled:
        db.execute("SELECT payonce.cancel(%s)", task)
    if op == "done":
        end["result"] = "{}"
    assert db.rows("SELECT FROM payonce.write('a', %s)", json.dumps([lease | end]))


def buy_three(rate, **more):
    for seconds in 4, 5, 6:
        buy(seconds, round(seconds * rate, 6), **more)


def job(**steps):
    return db.rows("SELECT * FROM payonce.estimate_job(%s)", {"steps": steps})[0]


def clip(seconds):
    return {"kind": "clip", "input": {"seconds": seconds}}


class Case(TestCase):
    def setUp(self):
        db.execute("BEGIN")
        self.addCleanup(db.execute, "ROLLBACK")
        price("cost=0.08*/seconds")

    def shown(self, seconds, **members):
        """quote() serves --dry-run and the task API."""
        request = {"seconds": seconds} | members
        (estimate,) = db.rows("SELECT * FROM payonce.estimate('clip', %s)", request)
        self.assertEqual(db.rows("SELECT * FROM payonce.quote('clip', %s, NULL)", request), [estimate])
        self.assertEqual(job(one={"kind": "clip", "input": request})["cost"], estimate["cost"])
        return estimate["cost"], estimate["based_on"]


class Scaling(Case):
    def test_the_third_bill_raises_it(self):
        for _ in range(3):
            self.assertEqual(self.shown(10), (0.8, "the price list"))
            buy(5, 0.6)
        self.assertEqual(self.shown(10), (1.2, "the price list, raised by 50 % to match 3 bills"))
        self.assertEqual(self.shown(2)[0], 0.24)

    def test_lower_bills_lower_it(self):
        buy_three(0.064)
        self.assertEqual(self.shown(10), (0.64, "the price list, lowered by 20 % to match 3 bills"))

    def test_an_approximate_formula(self):
        price("about=0.08*/seconds")
        buy_three(0.12)
        db.execute("SELECT payonce.add_up_spend()")
        self.assertEqual(self.shown(20)[0], 2.4)

    def test_true_prices_stay_despite_an_outlier(self):
        buy_three(0.08)
        buy(1, 30)
        self.assertEqual(self.shown(10), (0.8, "the price list"))

    def test_failures_and_canceled_requests_do_not_count(self):
        buy_three(0.12)
        buy_three(0, op="fail")
        buy_three(0.01, op="fail", is_canceled=True)
        buy_three(0.01, is_canceled=True)
        self.assertEqual(self.shown(10), (1.2, "the price list, raised by 50 % to match 3 bills"))

    def test_a_new_price_starts_afresh(self):
        buy_three(0.08)
        price("cost=0.2*/seconds")
        self.assertEqual(self.shown(10), (2, "the price list"))
        buy_three(0.3)
        self.assertEqual(self.shown(10)[0], 3)

    def test_a_dated_price_starts_afresh(self):
        today = db.execute("SELECT (now() AT TIME ZONE 'UTC')::date")
        price(f"cost=0.08*/seconds\nfrom={today} cost=0.2*/seconds")
        buy_three(0.08)
        db.execute("""UPDATE payonce.list_price SET changed_at = '-infinity';
            UPDATE payonce.generation_task SET submit_started_at = now() - interval '2 days'""")
        self.assertEqual(self.shown(10), (2, "the price list"))

    def test_bills_that_were_read_by_other_settings_do_not_count(self):
        buy_three(8)
        buy(5, 0.4, tariff="with the right scale")
        self.assertEqual(self.shown(10), (0.8, "the price list"))

    def test_a_reload_with_the_same_price_keeps_the_bills(self):
        buy_three(0.12)
        price("cost=0.08*/seconds", ["other", "9999", "cost=1", 0, 2], ["m", "9999", "cost=0.08*/seconds", -1, 0])
        self.assertEqual(self.shown(10)[0], 1.2)

    def test_a_kinds_estimate_stays(self):
        db.execute("UPDATE payonce.kind SET estimate = 0.5 WHERE kind = 'clip'")
        buy_three(0.12)
        self.assertEqual(self.shown(10), (0.5, "payonce.conf"))

    def test_text_stays(self):
        price("tokens=0.001,0.002")
        before = job(one=clip(10))
        buy_three(0.12)
        self.assertEqual(job(one=clip(10)), before)

    def test_standing_decisions_and_restores_keep_the_formula(self):
        buy_three(0.064)
        task = db.execute("SELECT payonce.enqueue('clip', %s)", {"seconds": 10})
        row = "FROM payonce.generation_task t WHERE id = %s"
        self.assertEqual(db.execute(f"SELECT (payonce.resend_price(t)).cost {row}", task), "0.8")
        db.execute("SELECT payonce.apply_receipts('a', %s)", json.dumps([{"id": task, "attempt": 1, "class": "sent"}]))
        self.assertEqual(db.execute(f"SELECT cost_estimated {row}", task), "0.8")


class LooseFormulas(Case):
    """The vendor charges 0.08 for a second, but the formula does not fit every request."""

    def check(self, rules, bought, **asked):
        price(rules)
        for _ in range(3):
            buy(bill=0.4, **bought)
        self.assertEqual(self.shown(10, **asked), (0.8, "the price list"))
        self.assertEqual(self.shown(**bought)[0], 0.4)

    def test_a_default_that_is_the_maximum(self):
        self.check("bound=0.08*/seconds|15", {"seconds": None})

    def test_a_line_for_the_worst_case(self):
        self.check("bound=0.08*/seconds\n/shots=* bound=1.2", {"seconds": 5, "shots": 2})

    def test_an_approximate_line(self):
        self.check("bound=0.08*/seconds\n/video=* about=0.1", {"seconds": 5, "video": "v"})

    def test_one_line_for_several_values(self):
        self.check("/quality=high,auto bound=0.08*/seconds", {"seconds": 10, "quality": "auto"}, quality="high")

    def test_an_option_that_the_bound_includes(self):
        self.check("bound=0.08*/seconds", {"seconds": 10, "audio": False}, audio=True)

    def test_bytes_in_place_of_characters(self):
        self.check("bound=0.08*length:/text", {"seconds": None, "text": "こんにちは"}, text="Hello, Ann")

    def test_a_discount_lowers_a_bound_for_any_length(self):
        price("bound=0.08*/seconds|5")
        buy_three(0.064, prompt="a fox", audio=True)
        self.assertEqual([self.shown(seconds)[0] for seconds in (2, None, 10)], [0.128, 0.32, 0.64])

    def test_other_bills_scale_every_line(self):
        for key, rate, expected in ("bound", 0.12, 3), ("cost", 0.064, 1.6), ("about", 0.064, 1.6):
            price(f"{key}=0.08*/seconds\n/size=4k {key}=0.2*/seconds")
            buy_three(rate)
            self.assertEqual(self.shown(10, size="4k")[0], expected)


class SimilarBills(Case):
    def test_a_minimum_charge_does_not_scale_a_long_text(self):
        price("cost=0.0001*characters:/text")
        for _ in range(3):
            buy(None, 0.01, text="Hello, Ann")
        self.assertEqual(self.shown(None, text="a" * 5000), (0.5, "the price list"))
        for _ in range(2):
            buy(None, 0.4, text="a" * 4000)
        self.assertEqual(self.shown(None, text="a" * 5000), (0.5, "the price list"))
        self.assertEqual(self.shown(None, text="Hello, Bob")[0], 0.01)

    def test_a_minimum_charge_does_not_scale_a_text_of_similar_length(self):
        price("cost=0.0001*characters:/text")
        for bill, length in (0.5, 5000), (0.5, 5000), (0.01, 30):
            buy(None, bill, text="a" * length)
        self.assertEqual([self.shown(None, text="a" * length)[0] for length in (30, 60, 150)], [0.01, 0.01, 0.015])

    def test_clips_without_a_length_do_not_scale_those_with_one(self):
        for factor in "/seconds|15", "/seconds|auto|15":
            price(f"about=0.3024*{factor}")
            for seconds, bill in [(None, 1.512)] * 3 + [(10, 3.024)] * 2:
                buy(seconds, bill)
            self.assertEqual(self.shown(10), (3.024, "the price list"))
            self.assertEqual(self.shown(None)[0], 1.512)

    def test_an_erased_sent_input_is_ignored(self):
        price("cost=0.08*/seconds|5")
        for _ in range(3):
            buy(10, 0.8)
        db.execute("UPDATE payonce.generation_task SET sent_input = '{}'")
        self.assertEqual(self.shown(10), (0.8, "the price list"))
        db.execute("UPDATE payonce.generation_task SET sent_input = %s", {"seconds": 8})
        self.assertEqual(self.shown(10)[0], 1)

    def test_dearer_clips_correct_shorter_and_longer_ones(self):
        for rate in 0.12, 0.24:
            price(f"cost=0.08*/seconds\n/unused={rate} cost=1")
            for _ in range(3):
                buy(4, round(4 * rate, 6))
            self.assertEqual([self.shown(2)[0], self.shown(10)[0]], [2 * rate, 10 * rate])

    def test_one_similar_bill_decides_once_there_are_three(self):
        buy(10, 2.4, audio=True)
        buy(10, 0.8)
        self.assertEqual(self.shown(10, audio=True), (0.8, "the price list"))
        buy(10, 0.8)
        self.assertEqual(self.shown(10, audio=True), (2.4, "the price list, raised by 200 % to match 1 bill"))
        self.assertEqual(self.shown(10), (0.8, "the price list"))

    def test_unlike_bills_scale_only_between_half_and_double(self):
        for rate, expected in (0.039, 8), (0.04, 4), (0.16, 16), (0.161, 8):
            price(f"cost=0.08*/seconds\n/unused={rate} cost=1")
            for _ in range(3):
                buy(5, round(5 * rate, 6))
            self.assertEqual(self.shown(100)[0], expected)

    def test_bills_in_proportion_to_their_size_scale_every_size(self):
        db.execute("SAVEPOINT unbilled")
        for bills, expected in ((0.96, 1.2, 1.44), 14.4), ((0.128, 0.16, 0.192), 1.92), ((1.32, 1.4, 1.48), 4.8):
            db.execute("ROLLBACK TO unbilled")
            for seconds, bill in zip((4, 5, 6), bills, strict=True):
                buy(seconds, bill)
            self.assertEqual(self.shown(60)[0], expected)

    def test_a_greater_difference_counts_unless_an_option_explains_it(self):
        db.execute("SAVEPOINT unbilled")
        for rate, bought, asked, expected in (
            (0.24, {}, {"loop": True}, 1.2),
            (0.24, {"audio": True}, {}, 0.4),
            (0.032, {"loop": True}, {}, 0.16),
            (0.032, {}, {"audio": True}, 0.4),
            (0.24, {"image": "a fox"}, {"image": "a hen"}, 1.2),
            (0.032, {"image": "a fox"}, {"image": "a hen"}, 0.16),
            (0.24, {"size": "hd"}, {"size": "sd"}, 0.4),
        ):
            db.execute("ROLLBACK TO unbilled")
            price("cost=0.08*/seconds\n/image=* cost=0.08*/seconds\n/size=sd,hd cost=0.08*/seconds")
            buy_three(rate, **bought)
            self.assertEqual(self.shown(5, **asked)[0], expected, (bought, asked))


class ChosenLengths(Case):
    """The model chooses 10 of at most 15 seconds, at the listed rate."""

    def buy_chosen(self, *spellings, bill=0.8):
        for seconds in spellings:
            buy(seconds, bill)

    def test_their_bills_scale_only_each_other(self):
        db.execute("SAVEPOINT unbilled")
        for key in "cost", "bound", "about":
            db.execute("ROLLBACK TO unbilled")
            price(f"{key}=0.08*/seconds|5|15")
            self.assertEqual(self.shown(-1), (1.2, "the price list"))
            self.buy_chosen(-1, "auto", -1)
            self.assertEqual([self.shown(seconds)[0] for seconds in (-1, "auto", 15, None)], [0.8, 0.8, 1.2, 0.4])

    def test_an_omitted_length_is_the_same_if_that_is_the_default(self):
        price("about=0.08*/seconds|auto|15")
        self.buy_chosen("auto", "auto", "auto")
        self.assertEqual([self.shown(seconds)[0] for seconds in (None, -1, 15)], [0.8, 0.8, 1.2])

    def test_bills_above_the_maximum_show_a_higher_rate(self):
        price("about=0.08*/seconds|5|15")
        self.buy_chosen(-1, -1, -1, bill=1.8)
        self.assertEqual(self.shown(10)[0], 1.2)

    def test_a_discount_stays_when_the_list_gains_a_maximum(self):
        """During a rolling upgrade, an earlier host may store the former lines again."""
        db.execute("SAVEPOINT unbilled")
        for old, new in (
            ("cost=0.08*/seconds", "cost=0.08*/seconds|auto|15"),
            ("bound=0.08*/seconds|5*/n|1", "bound=0.08*/seconds|5|15*/n|1"),
            ("about=0.08*/seconds|15\n/seconds=auto about=0.08*15", "about=0.08*/seconds|auto|15"),
            ("about=0.08*/seconds|5\n/seconds=-1 /hd=* about=0.08*15", "about=0.08*/seconds|5|15"),
        ):
            db.execute("ROLLBACK TO unbilled")
            price(old)
            buy_three(0.064)
            for rules in new, old, new:
                price(rules, ["m", "9999", rules, -1, 0])
                self.assertEqual(self.shown(10)[0], 0.64, rules)

    def test_a_new_price_starts_afresh_despite_a_maximum(self):
        db.execute("SAVEPOINT unbilled")
        for old, new in (
            ("about=0.08*/seconds|5|15", "about=0.2*/seconds|5|15"),
            ("about=0.08*/seconds|5", "about=0.2*/seconds|5|15"),
            ("about=0.1*/seconds|5*/n|1", "about=0.1*/seconds|5|15*/n|2"),
            ("about=0.2*/seconds|5\n/size=auto about=1", "about=0.2*/seconds|5|15"),
        ):
            db.execute("ROLLBACK TO unbilled")
            price(old)
            buy_three(0.08)
            price(new)
            self.assertEqual(job(one=clip(10))["cost"], 2, (old, new))

    def test_an_earlier_host_may_store_its_own_list(self):
        """During a rolling upgrade, the host that has loaded its configuration last decides."""
        new, old = "about=0.08*/seconds|auto|15", "about=0.08*/seconds|15\n/seconds=auto about=0.08*15"
        for rules, for_minus_one in (new, 1.2), (old, None), (new, 1.2):
            price(rules)
            self.assertEqual([self.shown(seconds)[0] for seconds in (10, None, "auto")], [0.8, 1.2, 1.2])
            self.assertEqual(self.shown(-1)[0], for_minus_one)


class Jobs(Case):
    def test_an_application_sums_the_paid_steps(self):
        buy_three(0.11)
        db.execute("SET LOCAL ROLE payonce_app")
        based_on = "clip: the price list, raised by 37.5 % to match 3 bills; voice: payonce.conf"
        self.assertEqual(
            job(a=clip(10), b=clip(2), voice={"kind": "voice"}, film={"kind": "render", "after": ["a", "b"]}),
            {"cost": 1.34, "currency": "USD", "based_on": based_on},
        )
        self.assertEqual(job(film={"kind": "render"})["cost"], 0)

    def test_a_partial_sum_is_no_price(self):
        for step, why in (
            ({"kind": "unpriced"}, "step b has no price"),
            (clip(1) | {"model": "other"}, "step b has no price"),
            ({"kind": "mistyped"}, "step b has no known kind"),
            (7, "step b has no known kind"),
            ({"kind": "euro"}, "the steps are priced in EUR and USD"),
        ):
            self.assertEqual(job(a=clip(10), b=step), {"cost": None, "currency": None, "based_on": why})

    def test_steps_alone_are_no_job(self):
        self.assertRaisesRegex(Refused, '22023.*"steps"', db.execute, "SELECT payonce.estimate_job(%s)", {"a": clip(1)})

    def test_too_many_steps(self):
        self.assertRaisesRegex(Refused, "54000", job, **{f"s{n}": clip(1) for n in range(1001)})


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    unittest.main()
