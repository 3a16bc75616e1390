"""Work does not grow with history: the rows that are read after 36 days, and after 360."""

import json
import random
import unittest

from harness import aged_service, postgres, processes, testcase

CUSTOMERS, TASKS, RUNS = 60, 120, 2
BUDGETS = (
    aged_service.BUDGETS
    + """
    budget total { limit = 9000000  per = ever }
    budget each { limit = 30  per = month  of = "customer:*" }"""
)


def setUpModule():
    global young, old
    testcase.need(postgres.find_programs(), "no PostgreSQL server is installed")
    young, old = start(36), start(360)


def start(days, end="day"):
    service = aged_service.Service(".", days, CUSTOMERS, TASKS, RUNS, budgets=BUDGETS, end=end)
    unittest.addModuleCleanup(service.close)
    service.db.execute("ALTER SYSTEM SET autovacuum = off")
    service.db.execute("SELECT pg_reload_conf()")
    return service


def counters(service, column):
    """A server process reports its counts before it ends."""
    processes.wait(
        lambda: not service.db.rows("SELECT FROM pg_stat_activity WHERE usename = 'service'"), "the disconnect"
    )
    service.db.execute("SELECT pg_stat_force_next_flush()")
    return {
        row["relname"]: row["n"] for row in service.db.rows(f"SELECT relname, {column} AS n FROM pg_stat_user_tables t")
    }


def count(
    service,
    work,
    column="seq_tup_read + (SELECT coalesce(sum(idx_tup_read), 0) FROM pg_stat_user_indexes i WHERE i.relid = t.relid)",
):
    before = counters(service, column)
    work(service)
    return {table: n - before[table] for table, n in counters(service, column).items() if n > before[table]}


def heartbeat(service):
    service.db.execute(aged_service.HEARTBEAT)


class Reads(testcase.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.young, cls.old = young, old

    def assert_flat(self, work, allowance=0):
        """The allowance is for other tables than spend_day."""
        few, many = count(self.young, work), count(self.old, work)
        self.assertTrue(few)
        self.assertLessEqual(many.get("spend_day", 0), 1.5 * few.get("spend_day", 0), (few, many))
        self.assertLessEqual(sum(many.values()), 1.5 * sum(few.values()) + allowance, (few, many))

    def test_a_purchase(self):
        """Every lost attempt is in the period of the budget "total", which reads it and its task."""
        self.assert_flat(lambda service: service.buy(cost=0.04), 2 * (360 - 36) * TASKS / 200)

    def test_an_idle_host(self):
        heartbeat(self.young)
        heartbeat(self.old)
        self.assert_flat(heartbeat)
        self.assert_flat(lambda service: service.db.rows("SELECT * FROM payonce.tick('test', '{image}', true, '{}')"))

    def test_one_customers_budget(self):
        """It reads so few rows that dead index entries, and those that the planner reads, would outnumber them."""
        for service in self.young, self.old:
            service.db.execute("VACUUM (INDEX_CLEANUP ON) payonce.spend_day")
            service.db.execute(f"PREPARE remaining AS {aged_service.LEFT}; EXECUTE remaining")
        self.assert_flat(lambda service: service.db.execute("EXECUTE remaining"))
        plan = json.loads(self.old.db.execute(f"EXPLAIN (FORMAT JSON) {aged_service.LEFT}"))[0]["Plan"]
        self.assertLess(plan["Total Cost"], float(self.old.db.execute("SHOW jit_above_cost")) / 20)

    def test_a_customers_month(self):
        """Last month is whole in the longer history, so no other day may be read there."""
        query = """SELECT payonce.api_spending(NULL, 'customer7',
            to_char(payonce.period_start('month') - 1, 'YYYY-MM'))"""
        self.old.db.execute("VACUUM (INDEX_CLEANUP ON) payonce.spend_day")
        (first, _) = json.loads(self.old.db.execute(query))
        self.assertIn(first["attempts"], range(28, 63))
        read = count(self.old, lambda service: service.db.execute(query))
        lost = 31 * TASKS // 200 + 1
        self.assertLessEqual(read["spend_day"], 2 * 31, read)
        self.assertLessEqual(read["past_attempt"], lost, read)
        self.assertLessEqual(read["generation_task"], lost + 10, read)

    def test_reports(self):
        """They show the limits of all runs and the total of all lost attempts, so they may read those."""

        def money(service):
            with service.console() as get:
                self.assertIn("month:customer7", get("/money"))

        # The page lists only the 100 budgets that are most used.
        for service in self.young, self.old:
            service.buy(cost=0.5)
        shown = (360 - 36) * (RUNS + TASKS / 200)
        for line in aged_service.COMMANDS:
            with self.subTest(line):
                self.assert_flat(lambda service, line=line: service.command(line), 15 * shown)
        self.assert_flat(money, 15 * shown)


class ReadsOnTheFirstOfAMonth(Reads):
    """PostgreSQL chooses other plans then, and the month's own rows are too few to hide any others."""

    @classmethod
    def setUpClass(cls):
        cls.young, cls.old = start(36, "month"), start(360, "month")


class Sums(testcase.TestCase):
    def test_a_heartbeat_rewrites_only_the_sum_that_has_changed(self):
        heartbeat(old)
        old.buy(cost=0.04)
        self.assertEqual(count(old, heartbeat, "n_tup_del + n_tup_upd")["spend_day"], 2)

    def test_the_short_cuts_agree_with_the_attempts(self):
        run = 1000000 + 5 * RUNS
        for end, members in [
            (None, {}),
            ("park", {}),
            ("fail", {}),
            ("done", {"cost": 0.07}),
            ("result", {"cost": 0.11}),
        ]:
            for customer, job in ("customer3", None), ("stranger", None), (None, run):
                young.buy(end, customer, job, **members)
        young.db.execute("SELECT payonce.set_customer_limit('customer3', 500, 'ever')")
        young.db.execute("""INSERT INTO payonce.spend_day (day, kind, provider, currency, attempts, billed, unpriced, spent, estimated)
            VALUES (payonce.period_start('day'), '(reconciled)', 'replicate', 'USD', 0, 0, 0, 1000, 0)""")
        for _ in "before", "after the rollup":
            rows = young.db.rows("""SELECT s.name, ARRAY[s.spent, s.reserved] AS listed, ARRAY[u.spent, u.reserved] AS enforced,
                    s.spent + s.reserved - 1000 * (s.name IN ('all', 'total'))::int AS used, (
                    SELECT coalesce(sum(a.spent + a.at_risk), 0) FROM payonce.attempt_cost a
                     WHERE (a.at AT TIME ZONE 'UTC')::date >= payonce.period_start(s.per)
                       AND (s.customer IS NULL OR a.customer = s.customer) AND (s.job_id IS NULL OR a.job_id = s.job_id)) AS attempts
                FROM payonce.budget_status s JOIN payonce.budget b USING (name), payonce.budget_used(b, s.customer) u""")
            self.assertEqual(len(rows), int(young.db.execute("SELECT count(*) FROM payonce.budget")))
            for row in rows:
                self.assertEqual([row["listed"], row["used"]], [row["enforced"], row["attempts"]], row["name"])
            (total,) = json.loads(young.command("status --json"))["spend"]
            self.assertEqual(
                [float(total["spent"]), float(total["at_risk"])],
                list(young.db.rows("SELECT sum(spent) AS a, sum(at_risk) AS b FROM payonce.spend")[0].values()),
            )
            heartbeat(young)

    def test_metrics_leave_out_only_inactive_runs(self):
        def limits():
            return sorted(
                line.split('"')[1].split(" (")[0]
                for line in old.command("metrics").splitlines()
                if line.startswith("payonce_budget_limit")
            )

        always = ["all", "total", *(f"month:customer{n}" for n in range(CUSTOMERS + 1)), "run past-0-0", "run past-0-1"]
        self.assertEqual(limits(), sorted(always))
        old.buy(job=1000000 + 100 * RUNS)
        self.assertEqual(limits(), sorted([*always, "run past-100-0"]))


class Signatures(testcase.TestCase):
    def test_one_pass_replaces_exactly_the_urls(self):
        def document(seed, query):
            dice = random.Random(seed)

            def text():
                return "".join(dice.choices(['"', "\\", "\\u0022", "a", "é", "\t", ", "], k=dice.randrange(5)))

            return {
                f"{n}{text()}": [text(), f"https://b.example/{text()}{query}", n] for n in range(dice.randrange(1, 40))
            }

        for seed in range(30):
            # A backslash or a quote is no part of a signature.
            words = '\\"'[seed % 2]
            first, second = (document(seed, f"?X-Amz-Signature={signature}{words}") for signature in "ab")
            self.assertEqual(
                young.db.rows("SELECT payonce.unsigned(%s), payonce.with_signatures(%s, %s)", first, first, second),
                [{"unsigned": document(seed, "?" + words), "with_signatures": second}],
            )

    def test_the_input_is_rewritten_equally_often_for_any_number_of_urls(self):
        def passes(urls):
            session = postgres.Session(young.db.conninfo)
            session.execute("BEGIN; SET LOCAL track_functions = 'pl'")
            for signature in "ab":
                session.execute(
                    "SELECT payonce.enqueue('chat', %s, dedupe_key => 'k')",
                    {"urls": [f"https://b.example/{n}?X-Amz-Signature={signature}" for n in range(urls)]},
                )
            calls = int(session.execute("SELECT pg_stat_get_xact_function_calls('payonce.replace_urls'::regproc)"))
            session.execute("ROLLBACK")
            return calls

        self.assertEqual(passes(400), passes(4))


if __name__ == "__main__":
    unittest.main()
