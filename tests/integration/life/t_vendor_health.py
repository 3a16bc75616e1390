"""What the supervisor and its workers report about a vendor, and what callers then see."""

import itertools
import json
import re
import threading
import unittest
import uuid

from harness import processes
from harness import sandbox as v
from harness.testcase import TestCase

CHAT = {"model": "m", "messages": []}
OK = 200, v.JSON, {"id": "c", "choices": [{"finish_reason": "stop", "message": {"content": "x"}}]}
PAGE = 503, {"content-type": "text/html"}, "<html>try again"
EVENT = b'data: {"choices":[{"delta":{"content":"word "}}]}\n\n'
# The rule's own numbers would make these tests wait for minutes.
SOONER = {"silent_after := '20 seconds'": "silent_after := '1 second'", "slower_by := 4": "slower_by := 0"}
REMOVED = {
    "fal": (404, {"detail": 'Application "flux" not found'}),
    "fal_direct": (404, {"detail": 'Application "flux" not found'}),
    "replicate": (404, {"title": "Not found", "detail": "The requested resource could not be found."}),
    "replicate_version": (422, {"detail": "The specified version does not exist (or perhaps you may not use it?)"}),
    "openrouter_chat": (404, {"error": {"code": 404, "message": "No endpoints found for a/b."}}),
    "elevenlabs": (404, {"detail": {"status": "voice_not_found", "message": "A voice with that id was not found."}}),
    "azure_openai_chat": (404, {"error": {"code": "DeploymentNotFound", "message": "The deployment is unknown."}}),
}


def kind(name, like="openai_compatible"):
    """Unlike v.kind(), with the default breaker.  Kinds share the pause of a model, so each has its own."""
    text = v.kind(name, like, f"/{name}", "", f'model = "a/{name}"  concurrency = 4')
    return text.replace("breaker = 1000", "")


def enqueue(name, count=1, **more):
    v.sql(
        f"SELECT payonce.enqueue('{name}', '{json.dumps({'messages': [], **more})}') FROM generate_series(1, {count})"
    )


def count(name, status):
    return int(v.sql(f"SELECT count(*) FROM payonce.generation_task WHERE kind = '{name}' AND status = '{status}'"))


def held(name):
    return v.sql(f"SELECT reason FROM payonce.kind_hold WHERE kind = '{name}'")


def record(name):
    return v.sql(f"SELECT class FROM payonce.outage WHERE kind = '{name}' AND since IS NOT NULL")


def api(path, body=None):
    return json.loads(gateway.call(f"/payonce/v1{path}", body, {"idempotency-key": str(uuid.uuid4())}).body)


def pair(name):
    """Returns the two steps of a job once it has ended."""
    first = {"kind": name, "input": {"messages": []}, "start_within": 3600}
    job = api("/jobs", {"steps": {"a": first, "b": first | {"kind": "spare", "fallback_for": "a"}}})["id"]
    v.wait(lambda: api(f"/jobs/{job}")["status"] in ("SUCCEEDED", "FAILED"))
    return sorted(api(f"/jobs/{job}")["tasks"], key=lambda task: task["step"])


def beside_spare(reply):
    return lambda request: OK if request.path.startswith("/spare/") else reply


class Outages(TestCase):
    def test_lucky_checks_end_no_hold(self):
        turn = itertools.count()
        seen = v.script(lambda r: OK if r.method == "GET" and next(turn) % 5 > 1 else PAGE)
        enqueue("flickers", 30)
        v.wait(lambda: sum(request.method == "GET" for request in seen) > 30)
        actions = v.sql("SELECT action FROM payonce.kind_event WHERE kind = 'flickers'")
        self.assertEqual((actions, count("flickers", "OUTCOME_UNKNOWN") <= 10), ("held", True))
        self.assertIn("kind=flickers held, reason: breaker", "".join(p.read_text() for p in v.SANDBOX.glob("log/*")))
        v.script(OK)
        v.wait(lambda: count("flickers", "SUCCEEDED") + count("flickers", "OUTCOME_UNKNOWN") == 30)

    def test_an_overload_is_an_outage_and_a_rate_limit_is_none(self):
        for name, message, expected in ("limited", "Rate limit reached", ""), ("busy", "It is overloaded", "refused"):
            seen = v.script((429, v.JSON | {"retry-after": "0"}, {"error": {"message": message}}))
            enqueue(name, 4)
            v.wait(lambda name=name: v.sql(f"SELECT 1 FROM payonce.past_attempt WHERE model = 'a/{name}' OFFSET 3"))
            self.assertEqual((record(name), held(name), len(seen) > 3), (expected, "", True))
            v.sql(f"UPDATE payonce.outage SET since = since - interval '30 seconds' WHERE kind = '{name}'")
            cause = v.sql(f"SELECT cause FROM payonce.findings() WHERE subject = '{name}'")
            self.assertRegex(cause, f"The latest error: .*{message}" if expected else "^$")
            v.script(OK)
            v.wait(lambda name=name: count(name, "SUCCEEDED") == 4)
            self.assertEqual(record(name), "")


class Silence(TestCase):
    def begin(self, name, reply, **more):
        """Sends three requests after one that shows the usual wait, and returns what lets them end."""
        may_end = threading.Event()
        self.addCleanup(may_end.set)
        v.script(OK)
        enqueue(name)
        v.wait(lambda: count(name, "SUCCEEDED"))
        seen = v.script(lambda request: reply(may_end) if request.method == "POST" else OK)
        enqueue(name, 3, **more)
        v.wait(lambda: sum(request.method == "POST" for request in seen) == 3)
        return may_end

    def test_a_hang_holds_the_kind_but_a_stream_does_not(self):
        def events(may_end):
            yield EVENT
            may_end.wait()
            yield b"data: [DONE]\n\n"

        streams = self.begin("streams", lambda may_end: (200, v.SSE, events(may_end)), stream=True)
        hangs = self.begin("hangs", lambda may_end: may_end.wait() and OK)
        v.wait(lambda: held("hangs"))
        self.assertEqual((record("hangs"), held("streams"), count("streams", "RUNNING")), ("silent", "", 3))
        streams.set()
        hangs.set()
        v.wait(lambda: count("hangs", "SUCCEEDED") == 4 and not held("hangs"))


class Unreachable(TestCase):
    def test_only_a_runs_call_waits_for_more_than_half_a_minute(self):
        waiting = gateway.send("/closed/chat/completions", CHAT, {"idempotency-key": "outline"})
        of_a_run = gateway.send("/run/laptop/1/closed/chat/completions", CHAT)
        v.wait(lambda: record("closed") == "unreached")
        self.assertEqual(count("closed", "CANCELED"), 0)
        v.sql("UPDATE payonce.outage SET since = since - interval '30 seconds' WHERE kind = 'closed'")
        refusal = v.receive(waiting)
        self.assertEqual(refusal.status, 503)
        self.assertRegex(refusal.body.decode(), "(?s)(?=.*kind_held).*has been unreachable since")
        tried = v.sql("SELECT last_at FROM payonce.outage WHERE kind = 'closed'")
        v.wait(lambda: v.sql("SELECT last_at FROM payonce.outage WHERE kind = 'closed'") != tried)
        self.assertEqual(count("closed", "CANCELED"), 1)
        # The run's call has waited, and the same key tries the vendor again.
        seen = v.script(OK)
        v.CONF.write_text(v.CONF.read_text().replace(CLOSED, v.VENDOR))
        v.run(v.PAYONCE, "-c", v.CONF, "reload")
        self.assertEqual(v.receive(of_a_run).status, 200)
        v.wait(lambda: gateway.call("/closed/chat/completions", CHAT, {"idempotency-key": "outline"}).status == 200)
        v.wait(lambda: not record("closed"))
        self.assertEqual(len(seen), 2)


class RemovedModels(TestCase):
    def test_the_fallback_delivers(self):
        for like, (status, body) in REMOVED.items():
            with self.subTest(like):
                v.script(beside_spare((status, v.JSON, body)))
                first, second = pair(f"no_{like}")
                self.assertEqual((first["cause"], second["status"]), ("model", "SUCCEEDED"))

    def test_the_receipt_has_the_cause_for_a_host_that_dies(self):
        v.script(beside_spare((404, v.JSON, b'{"detail": "Application \xff not found"}')))
        first, _ = pair("no_fal_direct")
        path = v.wait(lambda: next(v.SANDBOX.glob(f"**/receipts/2*/{first['id']}.1"), None))
        outcome = [line for line in map(json.loads, path.read_text().splitlines()) if "class" in line][-1]
        self.assertEqual((outcome["class"], json.loads(outcome["result"])["cause"]), ("rejected", "model"))

    def test_five_in_a_row_are_a_finding(self):
        v.script((404, v.JSON, REMOVED["fal"][1]))
        enqueue("no_fal", 5)
        v.wait(lambda: v.sql("SELECT 1 FROM payonce.findings() WHERE finding = 'failing' AND subject = 'no_fal'"))

    def test_a_missing_input_file_stays_a_bad_input(self):
        v.script(beside_spare((404, v.JSON, {"detail": "image_path: the file was not found"})))
        first, second = pair("no_fal_direct")
        self.assertEqual((first["cause"], second["reason"]), ("request", "not_tried"))


if __name__ == "__main__":
    v.start()
    reserved = processes.reserve_port()
    CLOSED = f"http://127.0.0.1:{reserved.getsockname()[1]}"
    rules = v.sql("SELECT pg_get_functiondef('payonce.health_rules'::regproc)")
    v.sql(re.sub("|".join(SOONER), lambda found: SOONER[found[0]], rules))
    v.configure(
        *map(kind, ("flickers", "limited", "busy", "streams", "hangs", "spare")),
        *(kind(f"no_{like}", like) for like in REMOVED),
        kind("closed").replace(v.VENDOR, CLOSED),
        lease=15,
    )
    gateway = v.Gateway()
    unittest.main()
