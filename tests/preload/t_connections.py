"""Node's connection limits, proxies and TLS time-outs that are set in code work as without payonce."""

import shutil
import unittest

from harness import preload_rig, processes, testcase
from harness.account import finish_both, last_counts
from harness.preload_rig import TEST_DIR, PreloadRig
from mocks.server import Scripted


class Connections(testcase.TestCase):
    def test_limits(self):
        """The third call reaches payonce only once one of the first two has its response."""
        for name in "sockets", "pool":
            with self.subTest(name):
                rig.vendor.gate.clear()
                self.addCleanup(rig.vendor.gate.set)
                run = rig.start_run(name, "node", "connections.mjs", name)
                processes.wait(
                    lambda name=name: sum(tag.startswith(f"tag-{name}") for tag in list(rig.vendor.charges)) >= 2
                )
                self.assertEqual(
                    rig.sql(
                        f"SELECT count(*) FROM payonce.generation_task WHERE input::text LIKE '%tag-{name}%'"
                    ).strip(),
                    "2",
                )
                rig.vendor.gate.set()
                self.assertEqual(last_counts(finish_both(run)[1]), (0, 8))

    def test_the_handshake_ends(self):
        self.assertEqual(
            last_counts(finish_both(rig.start_run("handshake", "node", "connections.mjs", "handshake"))[1]), (0, 1)
        )

    def test_the_gateway_is_reached_past_a_proxy(self):
        proxy = Scripted(lambda _: (502, {}, "no route to your loopback"))
        for name in "dispatcher", "tunnel", "forward":
            with self.subTest(name):
                run = rig.start_run(name, "node", "connections.mjs", name, OFFICE_PROXY=proxy.url)
                self.assertEqual((last_counts(finish_both(run)[1]), proxy.seen), ((0, 1), []))


if __name__ == "__main__":
    preload_rig.isolate()
    with PreloadRig() as rig:
        shutil.copy(TEST_DIR / "connections.mjs", rig.dir)
        rig.hold()
        unittest.main(warnings="ignore")
