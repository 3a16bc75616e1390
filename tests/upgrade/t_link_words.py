"""Orders of 0.15.0 in which words follow a signed link without a space, across the upgrade."""

import json
import signal
import unittest

from harness import home, processes
from harness.account import counts, finish
from harness.testcase import TestCase

RELEASE = "5b32a366"
WORDS = ",red car", "红色", ". Red", ""
POST = """for body; do curl -sS "$OPENAI_BASE_URL/chat/completions" -H "Authorization: Bearer $OPENAI_API_KEY" \
    ${KEY:+-H "Idempotency-Key: $KEY"} -d "$body"; echo; done"""


def request(tag: str, signature: str, words: str) -> dict:
    link = f"https://shop.example/a.png?X-Amz-Signature={signature}{words}"
    messages = [{"role": "user", "content": content} for content in (link, tag)]
    return {"model": "gpt-4o-mini", "max_tokens": 9, "messages": messages}


def requests(first_tag: int, signature: str) -> list[str]:
    return [json.dumps(request(f"tag{first_tag + n}", signature, words)) for n, words in enumerate(WORDS)]


class LinkWords(TestCase):
    def setUp(self) -> None:
        self.old = {"PATH": home.released_path(RELEASE)}
        self.h = home.Home(self.id().rpartition(".")[2][5:15], is_prepared=False)
        self.addCleanup(self.h.close)

    def bill(self) -> int:
        return sum(map(len, self.h.vendor.charges.values()))

    def post(self, name: str, *bodies: str, **options: object) -> str:
        return self.h.run(name, "sh", "-c", POST, "sh", *bodies, **options)

    def upgrade(self) -> None:
        for keeper in self.h.keepers():
            processes.send(keeper, signal.SIGTERM)
        processes.wait(lambda: not self.h.keepers(), "the old instance to stop")

    def test_runs_and_keys(self) -> None:
        self.post("run", *requests(10, "a"), **self.old)
        for n, body in enumerate(requests(20, "a")):
            self.post("keyed", body, KEY=str(n), **self.old)
        self.upgrade()
        self.assertEqual(counts(self.post("run", *requests(10, "a"))), (4, 0))
        self.assertEqual(counts(self.post("run", *requests(10, "b"), status=75)), (0, 0))
        self.assertEqual(counts(self.post("run", *requests(10, "b"), more=["--ignore-signatures"])), (4, 0))
        for n, body in enumerate(requests(20, "b")):
            self.assertIn(f"tag{20 + n} gen", self.post("keyed", body, KEY=str(n)))
        blue = json.dumps(request("tag20", "c", ",blue car"))
        self.assertIn("idempotency_key_reuse", self.post("keyed", blue, KEY="0", status=75))
        self.assertEqual(self.bill(), 8)

    def test_batches(self) -> None:
        def start(signature: str, *more: str, status: int = 0, **variables: str) -> None:
            self.h.write("rows.jsonl", "\n".join(requests(10, signature)))
            words = "batch", "openai_chat", "rows.jsonl", "--out", "rows", "--real-money", "--yes", *more
            finish(self.h.start("payonce", *words, **variables), status)

        start("a", **self.old)
        self.upgrade()
        start("b", status=1)
        start("a")
        start("c", "--ignore-signatures")
        self.assertEqual(self.bill(), 4)

    def test_jobs(self) -> None:
        def order(key: str, signature: str, words: str, *children: str) -> None:
            steps = {"first": {"kind": "openai_chat", "input": request("tag1", signature, words)}}
            for child in "second", *children:
                steps[child] = {"kind": "openai_chat", "input": request(f"tag2 {child}", "x", ""), "after": ["first"]}
            job = self.h.sql(f"SELECT payonce.enqueue_job('{json.dumps({'steps': steps})}', '{key}')")
            processes.wait(lambda: self.h.sql(f"SELECT payonce.job_status({job})") == "SUCCEEDED")

        holder = self.h.hold(**self.old)
        for key in "kept", "purged":
            order(key, "a", ",red car")
        self.h.sql("SELECT payonce.purge_job(id) FROM payonce.job WHERE dedupe_key = 'purged'")
        finish(holder)
        self.upgrade()
        holder = self.h.hold()
        for key in "kept", "purged":
            order(key, "b", ",red car")
        self.assertEqual(self.bill(), 4)
        for signature, words, bill in ("c", ",red car", 5), ("d", ",blue car", 8), ("e", ",blue car", 8):
            order("kept", signature, words, "third")
            self.assertEqual(self.bill(), bill)
        order("kept", "f", ",red car", "third")
        self.assertEqual(self.bill(), 8)
        finish(holder)


if __name__ == "__main__":
    unittest.main(warnings="ignore")
