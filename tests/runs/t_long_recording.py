"""A diverted POST above 256 MiB reaches the vendor whole, and is replayed."""

import hashlib
import sys
import threading
import unittest

from harness import run_rig
from harness.account import finish_both, last_counts
from harness.testcase import TestCase
from mocks.server import Scripted

PROGRAM = r"""
import hashlib, os, urllib.request
body = (b'--b\r\nContent-Disposition: form-data; name="model_id"\r\n\r\nscribe_v1\r\n'
        b'--b\r\nContent-Disposition: form-data; name="file"; filename="a.mp4"\r\n\r\n'
        + bytes(range(256)) * (300 << 12) + b"\r\n--b--\r\n")
print(hashlib.sha256(body).hexdigest())
print(urllib.request.urlopen(urllib.request.Request(os.environ["VENDOR"] + "/v1/speech-to-text", body, {
    "xi-api-key": os.environ["ELEVENLABS_API_KEY"], "Content-Type": "multipart/form-data; boundary=b"})).read())"""


class Large(TestCase):
    def test_a_long_recording_is_transcribed_once(self):
        for expected in (0, 1), (1, 0):
            out, err = finish_both(
                site.start_run("long", sys.executable, "-c", PROGRAM, keys=(), ELEVENLABS_API_KEY="made-up")
            )
            digest, response = out.splitlines()
            self.assertIn(digest, response)
            self.assertEqual(last_counts(err), expected)
        self.assertEqual([request.method for request in vendor.seen].count("POST"), 1)


if __name__ == "__main__":
    vendor = Scripted(
        lambda r: (200, {"Content-Type": "application/json"}, {"text": hashlib.sha256(r.body).hexdigest()})
    )
    vendor.gate = threading.Event()
    with run_rig.RunRig(vendor) as site:
        site.settings.write_text(f'provider elevenlabs {{ base = "{vendor.url}/v1" }}')
        unittest.main(warnings="ignore")
