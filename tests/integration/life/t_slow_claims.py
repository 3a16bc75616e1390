"""A busy kind's new tasks are claimed between two ticks, however slow the claims are.

Nobody announces such tasks.  Here the tick does not report them either, so only the supervisor's own looks find them.
"""

import unittest

from harness import installation, postgres, processes
from harness.distance import DistantServer
from harness.testcase import TestCase

ORDER = "SELECT count(payonce.enqueue('quick', '{}')) FROM generate_series(1, %s::int)"
ORDER_UNANNOUNCED = "SELECT payonce.enqueue('quick', '{}') WHERE NOT payonce.has_news('quick')"
OPEN = "SELECT FROM payonce.generation_task WHERE kind = 'quick' AND finished_at IS NULL LIMIT 1"


class SlowClaims(TestCase):
    def setUp(self):
        self.site = self.enterContext(installation.temporary(lease=60))
        self.site.settings += '\nkind quick { command = {"/bin/true"}  concurrency = 8 }'
        self.site.create()
        self.db = self.site.db

    def check(self):
        self.site.add_host("one").wait_until_ready()
        processes.wait(self.claims_without_ticks, "a task to be claimed between two ticks", 600)

    def claims_without_ticks(self):
        """Orders a task just after a burst.  A try proves nothing if the kind is no longer busy by then."""
        tick = self.db.execute("SELECT pg_get_functiondef('payonce.tick'::regproc)")
        is_due = "k.id IS NOT NULL, CASE"
        self.assertIn(is_due, tick)
        self.db.execute(ORDER, 150)
        processes.wait(lambda: not self.db.rows(OPEN), "the burst to end")
        self.db.execute(tick.replace(is_due, "false, CASE"))
        is_ordered = processes.poll(lambda: self.db.rows(ORDER_UNANNOUNCED), 1)
        is_claimed = is_ordered and processes.poll(lambda: not self.db.rows(OPEN), 5)
        self.db.execute(tick)
        return is_claimed

    def test_a_distant_database(self):
        cluster = self.site.cluster
        self.site.settings = self.site.settings.replace(cluster.address, DistantServer(cluster.link, 0.030).address)
        self.check()

    def test_an_old_snapshot(self):
        """Each walk through the queue passes the tasks that have come and gone since."""
        reader = postgres.Session(self.site.cluster.conninfo("postgres"))
        reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        self.db.execute("""SET LOCAL session_replication_role = replica;
            INSERT INTO payonce.generation_task (kind, input) SELECT 'quick', '{}' FROM generate_series(1, 200000);
            COMMIT; BEGIN; SET LOCAL session_replication_role = replica;
            DELETE FROM payonce.generation_task; COMMIT""")
        self.check()


if __name__ == "__main__":
    unittest.main(warnings="ignore")
