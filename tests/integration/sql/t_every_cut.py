"""The books are the same after any restore, and nothing is bought again.

Each story is cut after every commit, three days later.  Its receipts are then applied in several orders.
"""

import functools
import time
import unittest

import cut_stories as stories
from harness import job_rig, testcase
from harness.testcase import TestCase

BOOKS = """CREATE FUNCTION test.books() RETURNS TABLE (by_day json, unpriced numeric, limits json) LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY SELECT
       (SELECT coalesce(json_object_agg(day, amount), '{}') FROM (
            SELECT day, sum(spent + at_risk) AS amount FROM payonce.spend
             GROUP BY 1 HAVING sum(spent + at_risk) <> 0) d),
       (SELECT coalesce(sum(s.unpriced), 0) FROM payonce.spend s),
       (SELECT json_object_agg(b.name, coalesce(u.spent + u.reserved, 0))
          FROM payonce.budget b, payonce.budget_used(b, 'ann') u);
END $$"""
LIMITS = """INSERT INTO payonce.budget (name, hard, currency, per, by_host)
    VALUES ('today', 100, 'USD', 'day', 'a'), ('ever', 100, 'USD', 'ever', 'a')"""
# The stories take place three days ago, and begin at noon, so that no midnight divides one.
AGE_S = int(time.time()) % 86400 + 3 * 86400 - 43200
DAY = time.strftime("%Y-%m-%d", time.gmtime(time.time() - AGE_S))
AGE = f"""UPDATE payonce.generation_task SET submit_started_at = submit_started_at - interval '{AGE_S} s'
     WHERE submit_started_at IS NOT NULL;
    UPDATE payonce.past_attempt SET submit_started_at = submit_started_at - interval '{AGE_S} s';
    UPDATE payonce.spend_day SET day = '{DAY}'"""


def setUpModule():
    global db
    db = job_rig.start()
    db.execute(BOOKS)
    db.execute("SET plan_cache_mode = force_generic_plan; SET jit = off")
    db.execute("""DELETE FROM payonce.kind WHERE kind = 'webhook-shop';
        INSERT INTO payonce.kind (kind, provider, model, estimate, currency, has_half_price, by_host)
        VALUES ('text', 'p', 'm', 1, 'USD', true, 'a');
        INSERT INTO payonce.batch_queue VALUES ('text', 'p', true, 10, 100000, 10, 0, 600);
        UPDATE payonce.host SET kinds = '{"clip": 9, "text": 9}'""")
    db.execute(
        f"ALTER TABLE payonce.generation_task ALTER created_at SET DEFAULT clock_timestamp() - interval '{AGE_S} s'"
    )


def arrivals(receipts):
    """One host has all of them, and tells them twice; or each comes alone, as from several hosts."""
    yield "together", [receipts, receipts]
    if len(receipts) > 1:
        yield "oldest first", [[receipt] for receipt in receipts]
        yield "newest first", [[receipt] for receipt in reversed(receipts)]


def restores(story):
    """Yields the name of each restore, the books and the orders that it would buy again.  The first has lost nothing."""
    db.execute("BEGIN; SAVEPOINT copy_0")
    try:
        world = stories.World(db)
        for part in story:
            part(world)
        receipts = [receipt | {"sent_s": receipt["sent_s"] - AGE_S} for receipt in world.receipts]
        cases = [(world.commits, "no restore", [])]
        cases += [(cut, *arrival) for cut in range(world.commits, -1, -1) for arrival in arrivals(receipts)]
        for cut, name, lists in cases:
            db.execute(f"ROLLBACK TO copy_{cut}; {AGE}")
            for some in lists:
                job_rig.apply(*some)
            for order in world.orders:
                db.execute(*order)
            again = world.recover() & world.paid
            db.execute(LIMITS)
            yield f"{name}, {cut} of {world.commits} commits", db.rows("SELECT * FROM test.books()")[0], again
    finally:
        db.execute("ROLLBACK")
        db.execute("VACUUM payonce.generation_task")


def books_of(amount):
    return {"by_day": {DAY: amount} if amount else {}, "unpriced": 0, "limits": {"today": 0, "ever": amount}}


class EveryCut(TestCase):
    def check(self, group):
        count = 0
        for story in stories.STORIES[group]:
            with self.subTest(", ".join(part.__name__ for part in story)):
                (_, books, bought), *others = restores(story)
                self.assertEqual(books, books_of(books["limits"]["ever"]))
                self.assertEqual(bought, set())
                self.assertEqual([other for other in others if other[1:] != (books, set())], [], books)
                count += len(others)
        print(f"{group}: {count} restores")

    def test_tasks(self):
        self.check("tasks")

    def test_cancels(self):
        self.check("cancels")

    def test_attempts(self):
        self.check("attempts")

    def test_fallbacks(self):
        self.check("fallbacks")

    def test_take_backs(self):
        self.check("take-backs")

    def test_vendor_batches(self):
        self.check("vendor batches")


class ReceiptsCannotKnow(TestCase):
    """The cases that doc/PROMISE.md lists: the true amount, and what a restore can make of it."""

    def check(self, story, true, restored):
        (_, books, _), *others = restores((stories.task, *story))
        self.assertEqual(books, books_of(true))
        self.assertEqual({other[1]["limits"]["ever"] for other in others}, {true, restored})
        self.assertEqual([other for other in others if other[2]], [])

    def test_a_lost_entered_amount_counts_at_the_estimate(self):
        for entered in 0, 5:
            self.check([functools.partial(stories.given_up, cost=entered)], entered, 1)
            self.check([functools.partial(stories.lost_response, cost=entered), stories.delivered], entered + 2, 3)

    def test_a_lost_reservation_counts_at_the_estimate(self):
        self.check([lambda world: world.send("sent", reserves=7)], 7, 1)

    def test_a_requeue_is_sent_if_only_its_cancel_was_lost(self):
        story = stories.task, stories.lost_response, stories.canceled_in_the_queue
        self.assertEqual([name for name, _, again in restores(story) if again], ["together, 5 of 6 commits"])

    def test_a_refusal_under_an_idempotency_key_is_at_risk(self):
        """Its host says "sent", since the request may have been sent twice."""

        def rate_limit(world):
            stories.rate_limit(world)
            world.receipts[-1]["class"] = "sent"

        self.check([rate_limit, stories.delivered], 2, 3)


class TheCheck(TestCase):
    def test_a_missing_receipt_shows_as_wrong_books_and_a_second_purchase(self):
        *_, (_, books, again) = restores((stories.task, stories.delivered, lambda world: world.receipts.clear()))
        self.assertEqual((books, again), (books_of(0), {"a"}))


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    unittest.main()
