"""A host of 0.7.0, which cannot fetch attachments, sends one that was stored in parts."""

import base64
import random
import unittest

from harness.testcase import build_release
from harness.vendor_batch_case import Case, open_site


def setUpModule():
    global site
    site, _ = open_site()


class OldHost(Case):
    def test_it_sends_the_whole_file(self):
        build = build_release("f8e59107")
        site.host.kill()
        site.start_release(build)
        document = b"%PDF-1.7\n" + random.Random(1).randbytes(3 << 20)
        (site.work / "long.pdf").write_bytes(document)
        (site.work / "rows.csv").write_text("text,file\nrow:long,@long.pdf\n")
        bodies, handler = [], site.server.RequestHandlerClass
        read = handler.body
        self.addCleanup(setattr, handler, "body", read)
        handler.body = lambda request: bodies.append(body := read(request)) or body
        site.host.payonce(
            "batch", "chat", site.work / "rows.csv", "--out", site.work / "long", "--yes", "--prompt", "{{text}}"
        )
        self.assertTrue(site.db.ask("SELECT FROM payonce.attachment_part"))
        self.assertEqual(sum(b"base64," + base64.b64encode(document) + b'"' in body for body in bodies), 1)
        self.assertEqual(site.bills["long"], 1)


if __name__ == "__main__":
    unittest.main()
