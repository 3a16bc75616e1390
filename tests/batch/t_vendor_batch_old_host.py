"""A host of 0.4.0, which knows no vendor batches, shares the database with a current one."""

import unittest

from harness import processes
from harness.testcase import build_release
from harness.vendor_batch_case import Case, open_site


def setUpModule():
    global site
    site, _ = open_site()


class OldHost(Case):
    def test_it_leaves_vendor_batches_alone(self):
        build = build_release("ba82f125")
        self.send()
        site.host.kill()
        old = site.start_release(build)
        self.rows.append(f"{self.name}-late")
        self.batch("--no-wait")
        processes.wait(
            lambda: len(site.db.ask("SELECT FROM payonce.host_lease WHERE expires_at > now()")) == 1,
            "the first host's lease to end",
        )
        plain = site.db.execute(
            "SELECT payonce.enqueue('chat', %s, run_at => now() + '3 s')", {"messages": ["row:plain"]}
        )
        processes.wait(
            lambda: site.db.ask(
                """SELECT FROM payonce.generation_task
            WHERE id = %s AND status = 'SUCCEEDED'""",
                plain,
            ),
            "the old host to work",
        )
        self.assertEqual(
            [(t["status"], t["lease_owner"]) for t in self.tasks()],
            [("SUBMITTED", "vendor batch")] * 4 + [("PENDING", None)],
        )
        site.host.start()
        self.finish()
        old.payonce("drain", "--retire")
        old.supervisor.wait()


if __name__ == "__main__":
    unittest.main()
