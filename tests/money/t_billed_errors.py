"""An error is sent again, or followed by a fallback, only if it was free."""

import json
import re
import unittest
import uuid

from harness import sandbox as v
from harness.installation import SOURCES
from harness.testcase import TestCase
from t_media import configure

FAL = "cost { price = {'0.01'} }"
TYPED = {"detail": [{"type": "internal_server_error", "msg": "No."}]}
TIMEOUT = {"detail": "It did not start in time.", "error_type": "startup_timeout"}
CHAT = {"choices": [{"finish_reason": "stop", "message": {"content": "a"}}], "usage": {"cost": 0.5}}
PICTURE = {"results": "a fox"}
OWN = "submit { throttled_if = {'500 /error'} rejected = {400} } cost { value = '/billed' free_if = '422' }"
LISTED = "black-forest-labs/flux-schnell"


def kind(like, model, provider=""):
    """A new kind, and for "a/b" a new model, since a refusal pauses both."""
    name = "k" + uuid.uuid4().hex[:8]
    model = model.replace("a/b", f"a/{name}")
    return name, v.kind(name, like, f"/{name}", provider, f"model = '{model}' estimate = 0.25")


def overload(**usage):
    return {"error": {"code": 502, "message": "No."}, "usage": usage}


def events(*bodies):
    return 200, v.SSE, "".join(f"data: {json.dumps(body)}\n\n" for body in bodies)


def sent(seen, name):
    return sum(request.method == "POST" and request.path.startswith(f"/{name}/") for request in seen)


def order(name):
    """A step with two attempts and a fallback."""
    steps = {
        "first": {"kind": name, "input": {}, "attempts": 2, "start_within": 600},
        "spare": {"kind": "spare", "input": {}, "fallback_for": "first"},
    }
    return v.sql(f"SELECT payonce.enqueue_job('{json.dumps({'steps': steps})}')")


def outcome(job):
    """The step's status and cost, and its fallback's status."""
    query = f"""SELECT json_build_array(a.status, a.cost_actual, b.status)
        FROM payonce.generation_task a JOIN payonce.generation_task b USING (job_id)
        WHERE job_id = {job} AND a.step = 'first' AND b.step = 'spare'
        AND (a.status = 'OUTCOME_UNKNOWN' OR b.finished_at IS NOT NULL)"""
    return tuple(json.loads(v.wait(lambda: v.sql(query))))


class BilledErrors(TestCase):
    @classmethod
    def setUpClass(cls):
        configure(v.kind("spare", "fal_direct", "/spare", FAL, "model = 'a/b'"))

    def check(self, cases):
        """A case has a kind, the vendor's replies, of which the last repeats, the requests and the outcome."""
        replies = {name: list(case[1]) for case in cases.values() for name in case[0][:1]}
        replies["spare"] = [(200, v.JSON, PICTURE)]

        def reply(request):
            left = replies[request.path.split("/")[1]]
            return left.pop(0) if len(left) > 1 else left[0]

        seen = v.script(reply)
        configure(*(case[0][1] for case in cases.values()))
        jobs = {title: order(case[0][0]) for title, case in cases.items()}
        for title, ((name, _), _, *expected) in cases.items():
            with self.subTest(title):
                ended = outcome(jobs[title])
                self.assertEqual([sent(seen, name), *ended], expected)

    def test_a_refusal_that_states_a_bill_is_not_sent_again(self):
        def router(first):
            return kind("openrouter_chat", "a/b", "cost { price = {} }"), [first, (200, v.JSON, CHAT)]

        def own(status, billed):
            error = status, v.JSON, {"error": "No.", "billed": billed}
            return kind("fal_direct", "a/b", OWN), [error, (200, v.JSON, PICTURE | {"billed": 0.5})]

        def fal(model, units):
            error = 500, v.JSON | units, TYPED
            return kind("fal_direct", model, FAL), [error, (200, v.JSON | {"x-fal-billable-units": "50"}, PICTURE)]

        again = 2, "SUCCEEDED", 0.5, "CANCELED"
        self.check(
            {
                "a search": (*router((200, v.JSON, overload(cost=0.02))), 1, "FAILED", 0.02, "FAILED"),
                "in a stream": (*router(events(overload(cost=0.02))), 1, "FAILED", 0.02, "FAILED"),
                "a bill of 0": (*router((200, v.JSON, overload(cost=0, prompt_tokens=9))), *again),
                "usage before the output": (*router(events(overload(prompt_tokens=9))), *again),
                "units": (*fal("a/b", {"x-fal-billable-units": "3"}), 1, "FAILED", 0.03, "FAILED"),
                "no units": (*fal("a/b", {"x-fal-billable-units": "0"}), *again),
                "a workflow": (*fal("workflows/ann/film", {}), 1, "FAILED", None, "FAILED"),
                "a user's throttled_if": (*own(500, 0.1), 1, "FAILED", 0.1, "FAILED"),
                "a user's rejected": (*own(400, 0.1), 1, "FAILED", 0.1, "FAILED"),
                "a user's free_if": (*own(422, 0.1), 1, "FAILED", 0.1, "FAILED"),
                "a rate limit": (*own(429, 0), *again),
            }
        )

    def test_a_billed_refusal_reaches_its_caller_and_pauses_its_kind(self):
        name, text = kind("openrouter_chat", "a/b", "cost { price = {} }")
        configure(text)
        gateway = v.Gateway()
        self.addCleanup(gateway.stop)
        seen = v.script((429, v.JSON | {"retry-after": "600"}, overload(cost=0.02)))
        for _ in range(2):
            response = gateway.call(f"/{name}/chat/completions", {"model": f"a/{name}"}, {"idempotency-key": name})
            task = v.ended(response)
            self.assertEqual((response.status, task["status"], task["cost_actual"]), (429, "FAILED", 0.02))
        self.assertEqual(sent(seen, name), 1)
        v.wait(lambda: v.sql(f"SELECT 1 FROM payonce.kind_event WHERE kind = '{name}' AND action = 'paused'"))

    def test_fals_server_errors_are_free_without_the_queue(self):
        def fal(status, body, model="a/b"):
            return kind("fal_direct", model, FAL), [(status, v.JSON, body)]

        lost = {"detail": "No.", "error_type": "runner_disconnected"}
        self.check(
            {
                "a start timeout": (*fal(504, TIMEOUT), 2, "FAILED", 0, "SUCCEEDED"),
                "a lost runner": (*fal(503, lost), 2, "FAILED", 0, "SUCCEEDED"),
                "a workflow": (*fal(504, TIMEOUT, "workflows/ann/film"), 1, "FAILED", None, "FAILED"),
                "a proxy's page": (*fal(504, "<html>"), 1, "OUTCOME_UNKNOWN", None, "WAITING"),
            }
        )

    def test_a_call_after_fals_start_timeout_is_served(self):
        name, text = kind("fal_direct", "a/b", FAL)
        configure(text)
        gateway = v.Gateway()
        self.addCleanup(gateway.stop)
        for status, body in (504, TIMEOUT), (200, PICTURE):
            v.script((status, v.JSON, body))
            response = gateway.call(f"/x_{name}/a/{name}", {"prompt": "a fox"})
            self.assertEqual(response.status, status, response.body)
            v.ended(response)

    def test_which_of_replicates_failures_are_free(self):
        ends = {}
        step = re.search(r"`provider replicate { cost { (.*) } }`", (SOURCES / "NEWS.md").read_text())[1]

        def replicate(model, end, more=""):
            name, text = kind("replicate", model, f"cost {{ price = {{}} list = replicate {more} }}")
            ends[name] = end
            return (name, text), [(201, v.JSON, {"id": name, "status": "starting"})]

        v.server.poll = lambda request: (200, v.JSON, {"status": ends[request.path.split("/")[1]]})
        self.check(
            {
                "listed": (*replicate(LISTED, "failed"), 2, "FAILED", 0, "SUCCEEDED"),
                "unlisted": (*replicate("ann/film", "failed"), 1, "FAILED", None, "FAILED"),
                "the upgrade step": (*replicate("OWNER/NAME", "failed", step), 2, "FAILED", 0, "SUCCEEDED"),
                "a version": (*replicate(LISTED + ":abc", "failed"), 1, "FAILED", None, "FAILED"),
                "aborted": (*replicate("ann/film", "aborted"), 2, "FAILED", 0, "SUCCEEDED"),
                "canceled": (*replicate(LISTED, "canceled"), 1, "FAILED", None, "FAILED"),
            }
        )

    def test_the_manuals_start_timeout_keeps_the_other_headers(self):
        line = re.search(r"provider fal { (submit .*) }\n", (SOURCES / "doc/reference/SQL.md").read_text())[1]
        kinds = kind("fal", "a/b"), kind("fal", "a/b", line)
        configure(*(text for _, text in kinds))
        seen = v.script((404, v.JSON, {"detail": "No."}))
        for name, _ in kinds:
            outcome(order(name))
        shipped, changed = ({h for h in r.headers if h.startswith("X-Fal")} for r in seen if "spare" not in r.path)
        self.assertEqual(changed, shipped | {"X-Fal-Request-Start-Timeout"})


if __name__ == "__main__":
    v.start()
    unittest.main(verbosity=2)
