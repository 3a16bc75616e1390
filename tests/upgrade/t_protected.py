"""What 0.9.0 has recorded is replayed, although other headers count now and timestamps have a digest."""

import unittest

from harness import home
from harness.account import finish
from harness.testcase import TestCase
from mocks.server import Scripted

PROGRAM = """
import json, os, sys, urllib.request
def post(url, key, body, **headers):
    print("=", urllib.request.urlopen(urllib.request.Request(url, json.dumps(body).encode(), {
        "Authorization": "Bearer " + key, "Content-Type": "application/json"} | headers)).read())
body = {"model": "gpt-4o-mini", "messages": ["tag1 2020-02-02T02:02:02Z", "https://files.example/a?X-Amz-Signature=" + sys.argv[2]]}
for headers in {"X-Fern-SDK-Version": "1", "X-Fern-Language": "Python"}, {}, {"X-Fern-SDK-Version": "2"}:
    post(sys.argv[1] + "/speak", "k", body, **headers)
post(os.environ["OPENAI_BASE_URL"] + "/chat/completions", os.environ["OPENAI_API_KEY"], body)
"""


class Protected(TestCase):
    def test_nothing_is_bought_again(self):
        user = home.Home(is_prepared=False)
        self.addCleanup(user.close)
        host = Scripted(lambda _: (200, {"Content-Type": "application/json"}, {"speech": len(host.seen)}))

        def run(signature, *more, **variables):
            text = finish(
                user.start(
                    "payonce",
                    "run",
                    "old",
                    "--real-money",
                    "--protect",
                    host.url,
                    *more,
                    "--",
                    "/usr/bin/python3",
                    "-c",
                    PROGRAM,
                    host.url,
                    signature,
                    **variables,
                )
            )
            return [line for line in text.splitlines() if line.startswith("=")]

        before = run("a", "--stop", PATH=home.released_path("0b7dc01f"))
        self.assertEqual(run("a"), before)
        self.assertEqual(run("b", "--ignore-signatures", "--ignore-clock"), before)
        self.assertEqual((len(host.seen), len(user.vendor.charges["tag1"])), (3, 1))


if __name__ == "__main__":
    unittest.main(warnings="ignore")
