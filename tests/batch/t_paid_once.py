"""A failed search buys nothing (law 10), and a synchronous result needs its files (law 7)."""

import unittest

from harness.batch_rig import BatchRig
from harness.testcase import TestCase, logs_on_failure
from mocks.image_vendor import Vendor, request_of


class Listing(Vendor):
    """Adds a list of requests, which is empty, and a synchronous model."""

    def route(self, rig, body):
        if self.path == "/list":
            return rig.list_status, {"items": []}
        if self.path == "/files/expired":
            return 410, {}
        if self.path == "/a/direct":
            rig.bought.append(body)
            name = "expired" if b"expired" in body else len(rig.bought) - 1
            return 200, {"images": [{"url": f"{rig.base}/files/{name}"}]}
        return super().route(rig, body)


@logs_on_failure()
def setUpModule():
    rig.vendor.RequestHandlerClass = Listing
    rig.write("loopback.conf", (rig.dir / "loopback.conf").read_text().replace("url = {}", "url = '/list'"))
    rig.serve("state")
    unittest.addModuleCleanup(rig.stop)


class PaidOnce(TestCase):
    def setUp(self):
        rig.bought.clear()

    def test_a_refused_search_is_not_a_miss(self):
        rig.write("rows", "name,prompt\nfox,lost\n")
        command = "batch", "queued", "rows", "--out", "searched", "--yes"
        rig.verb(*command, status=1)
        for status, purchases in (401, 1), (403, 1), (404, 1), (200, 2):
            rig.list_status = status
            rig.verb(*command, "--retry-parked", status=1)
            self.assertEqual(len(rig.bought), purchases, status)

    def test_a_synchronous_task_succeeds_only_with_its_file(self):
        rig.write("rows", "name,prompt\nfox,kept\nowl,expired\n")
        rig.verb("batch", "direct", "rows", "--out", "direct", "--yes", status=1)
        self.assertEqual(
            rig.sql(
                "SELECT status, reason, result IS NOT NULL FROM payonce.generation_task "
                "WHERE kind = 'direct' ORDER BY id"
            ).split(),
            ["SUCCEEDED||t", "OUTCOME_UNKNOWN|artifact_lost|t"],
        )
        self.assertEqual(request_of(rig.dir / "direct/fox.png")["prompt"], "kept")


if __name__ == "__main__":
    rig = BatchRig("""kind queued { provider = fal  model = "a/queued" }
    kind direct { provider = fal_direct  model = "a/direct" }""")
    unittest.main()
