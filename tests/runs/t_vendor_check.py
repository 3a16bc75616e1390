"""payonce-vendor-check against a faithful vendor, and against one that breaks each claim."""

import collections
import decimal
import itertools
import json
import re
import select
import shlex
import shutil
import unittest
import urllib.parse

from harness import processes
from harness.run_rig import KEYS, RunRig
from harness.testcase import TestCase
from mocks.batch_apis import Batches
from mocks.server import Handler, Server

THREE = "OPENAI_API_KEY", "ANTHROPIC_API_KEY", "GEMINI_API_KEY"
CLAIMS = "replay", "stream", "price", "killed-program", "killed-worker", "outage", "half-price", "lost-batch"
# Dollars for a million input tokens and a million output tokens.  Each response has 100 of both.
PRICES = {"openai": "5.25", "anthropic": "0.6", "gemini": "2.8"}


def api_of(path):
    return "anthropic" if "/messages" in path else "openai" if "/chat/" in path else "gemini"


class Vendor(Handler):
    def do_GET(self):
        server, body = self.server, self.body()
        if server.batches.serve(self, body):
            return None
        if not body and not {"authorization", "x-api-key", "x-goog-api-key"} & {name.lower() for name in self.headers}:
            return self.reply(503 if "outage" in server.broken else 405, {})
        if not body:
            return self.read()
        request = json.loads(body)
        server.versions.add(self.path.split("/")[1])
        claim = re.search(r"\(([\w-]+)\)", body.decode())[1]
        if claim == "replay" and "replay" in server.broken:
            return self.reply(
                400,
                {
                    "error": {
                        "type": "invalid_request_error",
                        "message": f"\x1b[2J{KEYS['OPENAI_API_KEY']} (sk-ab***yz) lacks a scope",
                    }
                },
            )
        whole = server.answer(self.path, request, None)
        if request.get("store") and "lost-call" not in server.broken:
            server.stored[whole["id"]] = whole | {"metadata": request["metadata"]}
        if request.get("stream") or "alt=sse" in self.path:
            return self.send(200, {"Content-Type": "text/event-stream"}, self.stream(claim, whole))
        if claim == "lost-call":
            self.await_kill()
        return self.reply(200, whole)

    do_POST = do_DELETE = do_GET

    def read(self):
        path, _, query = self.path.partition("?")
        label = dict(urllib.parse.parse_qsl(query)).get("metadata[payonce]")
        self.reply(
            200,
            self.server.stored.get(path.rpartition("/")[2])
            or {
                "has_more": False,
                "data": [whole for whole in self.server.stored.values() if whole["metadata"]["payonce"] == label],
            },
        )

    def await_kill(self):
        while not self.server.is_closing and not select.select([self.connection], [], [], 1)[0]:
            pass
        raise ConnectionError("the worker was killed")

    def stream(self, claim, whole):
        api = api_of(self.path)
        events = {
            "openai": lambda: [
                whole | {"usage": None, "choices": [{"index": 0, "delta": {"content": "1"}}]},
                whole | {"choices": [{"index": 0, "delta": {}, "finish_reason": "stop"}]},
                "[DONE]",
            ],
            "anthropic": lambda: [
                {"type": "message_start", "message": whole | {"content": [], "stop_reason": None}},
                {"type": "content_block_delta", "index": 0, "delta": {"type": "text_delta", "text": "1"}},
                {"type": "message_delta", "delta": {"stop_reason": "end_turn"}, "usage": whole["usage"]},
                {"type": "message_stop"},
            ],
            "gemini": lambda: [whole | {"candidates": [{"content": {"parts": [{"text": "1"}]}}]}, whole],
        }[api]()
        for n, event in enumerate(events):
            if n == 1 and claim == "killed-worker" and api not in self.server.killed:
                self.server.killed.add(api)
                self.await_kill()
            if n == 1 and claim in self.server.broken:
                yield None
            name = f"event: {event['type']}\n" if api == "anthropic" else ""
            yield f"{name}data: {event if event == '[DONE]' else json.dumps(event)}\n\n".encode()


class Vendors(Server):
    """Bills each request.  `broken` has the claims that it makes fail."""

    def __init__(self):
        super().__init__(Vendor)
        self.batches, self.numbers = Batches(self.answer), itertools.count(1)
        self.bills, self.stored, self.broken, self.killed = collections.defaultdict(list), {}, set(), set()
        self.is_closing, self.versions = False, set()

    def answer(self, path, request, batch):
        api, name = api_of(path), f"gen{next(self.numbers)}"
        # A dear model costs $10 for a million output tokens, and always gives its longest answer.
        is_dear = request.get("model") == "gpt-4o"
        usage = (
            {"prompt_tokens": 0, "completion_tokens": request["max_completion_tokens"]}
            if is_dear
            else {"prompt_tokens": 100, "completion_tokens": 100}
        )
        price = decimal.Decimal(usage["completion_tokens"]) / 10 if is_dear else decimal.Decimal(PRICES[api])
        self.bills[api].append(price / (20000 if batch else 10000))
        is_billing = ("charged" in json.dumps(request)) != (
            "half-price" in self.broken and "(half-price)" in json.dumps(request)
        )
        text = json.dumps({"team": "billing" if is_billing else "tech", "urgency": 2})
        if api == "anthropic":
            return {
                "id": name,
                "type": "message",
                "model": request["model"],
                "stop_reason": "end_turn",
                "content": [{"type": "text", "text": text}],
                "usage": {"input_tokens": 100, "output_tokens": 100},
            }
        if api == "openai":
            return {
                "id": name,
                "model": request["model"],
                "usage": usage,
                "choices": [{"index": 0, "finish_reason": "stop", "message": {"content": text}}],
            }
        return {
            "responseId": name,
            "candidates": [{"finishReason": "STOP", "content": {"parts": [{"text": text}]}}],
        } | (
            {} if "price" in self.broken else {"usageMetadata": {"promptTokenCount": 100, "candidatesTokenCount": 100}}
        )


class VendorCheck(TestCase):
    def setUp(self):
        self.rig, self.vendor = RunRig(), Vendors().start()
        self.addCleanup(self.rig.close)
        self.addCleanup(self.await_instances)
        shutil.copy("payonce-vendor-check", self.rig.top / "bin")
        url, self.dir = self.vendor.url, self.rig.top / "check"
        self.rig.environment |= {
            "OPENAI_BASE_URL": f"{url}/v1",
            "ANTHROPIC_BASE_URL": url,
            "GOOGLE_GEMINI_BASE_URL": url,
        }

    def await_instances(self):
        self.vendor.is_closing = True
        processes.wait(lambda: not list(self.dir.glob("*/*/pg/postmaster.pid")), "the instances to stop")

    def paste(self, words, status, keys=THREE):
        process = self.rig.start(*words, keys=keys)
        out, err = process.communicate(timeout=900)
        self.assertEqual(process.returncode, status, out + err)
        return out + err

    def check(self, *words, status, keys=THREE):
        return self.paste(["bin/payonce-vendor-check", "--dir", self.dir, *words], status, keys)

    def assert_verdicts(self, out, vendor, others):
        part = out.split(f"\n{vendor}, ")[1].split("\n\n")[0]
        self.assertEqual(
            {claim: word for word, claim in re.findall(r"(?m)^  (holds|fails|unproven) +(\S+)", part)},
            dict.fromkeys([*CLAIMS, *["lost-call"] * (vendor == "openai")], "holds") | others,
            out,
        )
        return part

    def test_faithful_vendors(self):
        refusal = self.check(status=1)
        self.assertIn("for at most $0.24 in all", refusal)
        self.assertFalse(self.vendor.bills or self.vendor.batches.all)
        self.vendor.batches.is_held = True
        out = self.paste([*shlex.split(refusal.splitlines()[-1]), "--wait", "0"], 3)
        for name in PRICES:
            self.assert_verdicts(out, name, {"half-price": "unproven", "lost-batch": "unproven"})
        self.vendor.batches.is_held = False
        for _ in range(2):
            again = self.paste([*shlex.split(out.splitlines()[-1]), "--wait", "600"], 0)
            for name, bills in self.vendor.bills.items():
                count, least, most = re.search(
                    r"show (\d+) requests, 4 of them in batches, and \$(\S+) to \$(\S+)\.",
                    self.assert_verdicts(again, name, {}),
                ).groups()
                self.assertEqual((len(bills), int(count)), (8 + (name == "openai"),) * 2)
                self.assertTrue(decimal.Decimal(least) <= round(sum(bills), 4) <= decimal.Decimal(most), again)
        self.assertIn((self.dir / "report.txt").read_text(), again)
        self.assertEqual(len(re.findall(r"holds +outage .*\n +http 405", again)), 3)

    def test_a_dear_model_stays_below_eight_cents(self):
        self.check("openai=gpt-4o", "--yes", "--wait", "600", status=1)
        self.assertTrue(0.04 < sum(self.vendor.bills["openai"]) < 0.08, self.vendor.bills)

    def test_broken_vendor(self):
        self.vendor.broken = {"replay", "stream", "killed-program", "lost-call", "outage", "half-price"}
        self.vendor.batches.plans.append("unlisted")
        out = self.check("openai", "--yes", "--wait", "600", status=1)
        self.assert_verdicts(
            out, "openai", dict.fromkeys([*self.vendor.broken, "lost-batch"], "fails") | {"price": "unproven"}
        )
        self.assertIn("[key] ([key]) lacks a scope", out)
        for text in out, (self.dir / "report.txt").read_text(), (self.dir / "progress.json").read_text():
            self.assertNotRegex(text, "made-up|sk-ab|\x1b")

    def test_missing_usage_and_a_payonce_that_sends_again(self):
        self.vendor.broken = {"price"}
        program = self.rig.top / "bin/payonce"
        program.rename(program.with_name("real"))
        program.write_text("""#!/bin/sh
            case "$1 $2" in 'run killed-worker') shift 2; set -- run killed-worker --retry-parked --yes "$@"; esac
            exec "$(dirname "$0")/real" "$@"\n""")
        program.chmod(0o755)
        out = self.check("--yes", "--wait", "600", status=1, keys=["GEMINI_API_KEY"])
        self.assert_verdicts(out, "gemini", {"price": "fails", "killed-worker": "fails"})
        self.assertEqual(self.vendor.versions, {"v1"})

    def test_lost_batch_without_a_label_is_unproven_until_it_ends(self):
        self.vendor.batches.is_held = True
        out = self.check("anthropic", "--yes", "--wait", "50", status=3)
        self.assert_verdicts(out, "anthropic", {"half-price": "unproven", "lost-batch": "unproven"})
        self.vendor.batches.is_held = False
        self.assert_verdicts(self.check("anthropic", "--wait", "600", status=0), "anthropic", {})

    def test_a_plan_without_batches_leaves_them_unproven(self):
        refusal = {"error": {"code": 400, "status": "FAILED_PRECONDITION", "message": "Not on the free tier."}}
        usual = self.vendor.batches.override
        log = self.dir / "gemini/lost-batch/log/payonced.log"

        def refuse(_, url):
            if "batchGenerate" not in url:
                return None
            # The first refusal arrives only after the check has interrupted its batch.
            processes.wait(lambda: "stopping" in log.read_text(), "the interruption")
            return 400, {}, refusal

        self.vendor.batches.override = refuse
        out = self.check("gemini", "--yes", "--wait", "600", status=3)
        self.assert_verdicts(out, "gemini", {"half-price": "unproven", "lost-batch": "unproven"})
        self.assertIn("Not on the free tier.", out)
        self.assertNotIn("REAL MONEY", out)
        self.vendor.batches.override = usual
        self.assert_verdicts(self.paste(shlex.split(out.splitlines()[-1]), 0), "gemini", {})

    def test_bad_arguments(self):
        self.assertIn("set OPENAI_API_KEY, ", self.check(status=2, keys=[]))
        self.assertIn("set GEMINI_API_KEY", self.check("gemini", status=2, keys=["OPENAI_API_KEY"]))
        self.assertIn("no vendor 'acme'", self.check("acme", status=2))


if __name__ == "__main__":
    unittest.main()
