"""Accepted requests that fail and cost nothing."""

import collections
import json
import re
import shlex
import unittest
import uuid

from harness import sandbox as v
from harness.money import buy, enqueue, is_settled, payonce
from harness.testcase import TestCase
from t_fees import CLAUDE, FLASH, GPT, SEARCH, responses, shipped
from t_media import configure, estimate
from t_stated_bills import booked

ESSAY = {"input": "a", "max_output_tokens": 32000}
MESSAGE = {"type": "message", "content": [{"type": "output_text", "text": "a"}]}


def failed(code, **more):
    return responses(status="failed", usage=None, error={"code": code, "message": "Please check your plan."}) | more


def tools(*types):
    return {"tools": [{"type": name} for name in types]}


def without_id(response):
    return {name: value for name, value in response.items() if name != "id"}


class Account:
    """A kind at OpenAI under a limit of $5, whose background requests end with `self.end`."""

    def __init__(self, name, end, kind=""):
        self.name, self.end = name, end
        configure(
            f'budget {name} {{ limit = 5 per = ever of = {{"kind:{name}"}} }}\n',
            v.kind(name, "openai", f"/{name}", "cost { price = {} }", f"model = '{GPT}' concurrency = 12 {kind}"),
        )
        v.wait(lambda: v.sql(f"SELECT 1 FROM payonce.budget WHERE name = '{name}'"))
        self.accepted = v.script(lambda _: (200, v.JSON, {"id": uuid.uuid4().hex, "status": "queued"}))
        v.server.poll = lambda request: (200, v.JSON, self.end | {"id": request.path.rpartition("/")[2]})

    def spent(self):
        return float(v.sql(f"SELECT spent + reserved FROM payonce.budget_status WHERE name = '{self.name}'"))


class FreeFailures(TestCase):
    def test_which_failures_are_free(self):
        used = {"usage": {"input_tokens": 1000, "output_tokens": 0}}
        interaction = {"id": "i", "status": "failed", "errors": [{"code": "quota_exceeded"}]}
        for provider, model, response, is_free in [
            ("openai", GPT, failed("insufficient_quota"), True),
            ("openai", GPT, failed("rate_limit_exceeded", usage={"input_tokens": 0, "output_tokens": 0}), True),
            ("openai", GPT, failed("context_length_exceeded"), True),
            ("azure_openai", GPT, failed("context_length_exceeded"), False),
            ("azure_openai", GPT, failed("rate_limit_exceeded"), True),
            ("gemini_interactions", FLASH, interaction, True),
            ("openai", GPT, failed("insufficient_quota", **used), False),
            ("openai", GPT, failed("rate_limit_exceeded", output=[MESSAGE]), False),
            ("openai", GPT, failed("server_error"), False),
            ("gemini_interactions", FLASH, interaction | {"steps": [{"type": "model_output"}]}, False),
        ]:
            with self.subTest(provider, response=response):
                self.assertEqual(booked(provider, model, ESSAY, response, to="poll") == 0, is_free)

    def test_azure_bills_too_long_a_chat(self):
        for provider, code, is_free in [
            ("azure_openai_chat", "context_length_exceeded", False),
            ("azure_openai_chat", "rate_limit_exceeded", True),
            ("openai_chat", "context_length_exceeded", True),
        ]:
            with self.subTest(provider, code=code):
                cost = booked(provider, GPT, {"messages": []}, {"error": {"code": code}}, to="submit")
                self.assertEqual(cost == 0, is_free)

    def test_a_vendors_tool_may_have_run_before_the_failure(self):
        limited = failed("rate_limit_exceeded")
        zeros = limited | {"usage": {"input_tokens": 0, "output_tokens": 0}}
        interaction = {"id": "i", "status": "failed", "errors": [{"code": "quota_exceeded"}]}
        for provider, model, request, response, is_free in [
            ("openai", GPT, tools("web_search"), limited, False),
            ("openai", GPT, tools("web_search"), zeros, False),
            ("openai", GPT, tools("function", "mcp"), limited, False),
            ("openai", GPT, tools("of_next_year"), limited, False),
            ("openai", GPT, {"prompt": {"id": "stored"}}, limited | tools("file_search"), False),
            ("azure_openai", GPT, tools("code_interpreter"), limited, False),
            ("gemini_interactions", FLASH, tools("url_context"), interaction, False),
            ("gemini_interactions", FLASH, {"agent": "deep-research"}, interaction, False),
            ("openai", GPT, tools(), limited, True),
            ("openai", GPT, tools("function", "custom", "apply_patch", "shell"), zeros, True),
            ("gemini_interactions", FLASH, tools("function"), interaction, True),
        ]:
            with self.subTest(provider, request=request, response=response):
                self.assertEqual(booked(provider, model, ESSAY | request, response, to="poll") == 0, is_free)

    def test_attempts_repeat_only_what_is_free_and_may_succeed(self):
        limited = failed("rate_limit_exceeded")
        crash = {"status": "COMPLETED", "error": "a crash", "error_type": "runner_error"}

        def runway(code):
            return {"status": "FAILED", "failure": "No.", "failureCode": code, "cost": {"credits": 0}}

        cases = {
            "search": ("openai", GPT, ESSAY | tools("web_search"), limited, 1, "failed"),
            "function": ("openai", GPT, ESSAY | tools("function"), limited, 2, "failed"),
            "workflow": ("fal", "workflows/acme/film", {}, crash, 1, "failed"),
            "model": ("fal", "acme/film", {}, crash, 2, "failed"),
            "unsafe": ("runway", "gen4.5", {}, runway("INPUT_PREPROCESSING.SAFETY.TEXT"), 1, "moderated"),
            "asset": ("runway", "gen4.5", {}, runway("ASSET.INVALID"), 1, "request"),
            "internal": ("runway", "gen4.5", {}, runway("INTERNAL"), 2, "failed"),
        }

        def accept(request):
            name = f"{request.path.split('/')[1]}-{uuid.uuid4().hex}"
            return 200, v.JSON, {"id": name, "request_id": name, "status": "queued"}

        bills = v.script(accept)
        v.server.poll = lambda request: (200, v.JSON, without_id(cases[request.path.split("/")[1]][3]))
        configure(*(v.kind(f"a_{n}", c[0], f"/{n}", more=f"model = '{c[1]}'") for n, c in cases.items()))
        steps = {name: {"kind": f"a_{name}", "input": case[2], "attempts": 2} for name, case in cases.items()}
        job = v.sql(f"SELECT payonce.enqueue_job('{json.dumps({'steps': steps})}')")
        of_job = f"FROM payonce.generation_task t WHERE job_id = {job}"
        v.wait(lambda: not v.sql(f"SELECT 1 {of_job} AND status <> 'FAILED'"))
        causes = json.loads(v.sql(f"SELECT json_object_agg(step, payonce.task_cause(t)) {of_job}"))
        sent = collections.Counter(request.path.split("/")[1] for request in bills if request.method == "POST")
        self.assertEqual({n: (sent[n], causes[n]) for n in cases}, {n: case[4:] for n, case in cases.items()})

    def test_codes_that_name_a_final_failure(self):
        for cause, bodies in {
            "moderated": [
                {"failureCode": "SAFETY.OUTPUT.VIDEO"},
                {"output": {"code": "IPInfringementSuspect"}},
                {"output": {"code": "InvalidParameter.DataInspection"}},
                {"error": {"code": "InputTextRiskDetection"}},
                {"error": {"code": "image_content_policy_violation"}},
                {"status": "Request Moderated", "details": {"reasons": ["Derivative Works"]}},
                {"error_type": "content_policy_violation"},
                {"detail": [{"type": "content_policy_violation"}]},
                {"candidates": [{"finishReason": "IMAGE_PROHIBITED_CONTENT"}]},
                {"promptFeedback": {"blockReason": "OTHER"}},
                {"video": {"respect_moderation": False}},
            ],
            "request": [
                {"output": {"code": "InvalidFile.Resolution"}},
                {"error": {"code": "MissingParameter"}},
                {"error": {"code": "image_too_large"}},
                {"error": {"code": "failed_precondition"}},
                {"error": {"code": 9}},
                {"error": {"type": "request_too_large"}},
                {"errors": [{"code": "invalidWidth"}]},
            ],
            "failed": [
                {"failureCode": "INPUT_PREPROCESSING.INTERNAL"},
                {"failureCode": "THIRD_PARTY.UNAVAILABLE"},
                {"output": {"code": "InternalError.Timeout"}},
                {"error": {"code": 13}},
                {"error": {"code": "rate_limit_exceeded", "type": "invalid_request_error"}},
                {"errors": [{"code": "timeoutProvider"}]},
                {"status": "failed", "input": {"code": "SAFETY", "prompt": "invalid"}},
            ],
        }.items():
            for body in bodies:
                with self.subTest(body):
                    row = json.dumps({"status": "FAILED", "detail": "No.", "result": {"error": body}})
                    task = f"jsonb_populate_record(NULL::payonce.generation_task, '{row}')"
                    self.assertEqual(v.sql(f"SELECT payonce.task_cause({task})"), cause)

    def test_which_failed_streams_are_free(self):
        """The verdicts are a bill of 0, a bill above that, and an estimate."""
        kinds = {
            "openai": (GPT, "responses"),
            "openai_chat": (GPT, "chat/completions"),
            "openrouter_chat": ("openai/gpt-4o", "chat/completions"),
            "anthropic": (CLAUDE, "messages"),
            "gemini": (FLASH, f"models/{FLASH}:streamGenerateContent?alt=sse"),
            "gemini_interactions": (FLASH, "interactions"),
        }
        configure(*(shipped(f"s_{name}", name, model) for name, (model, _) in kinds.items()))
        gateway = v.Gateway()
        self.addCleanup(gateway.stop)
        created = {"type": "response.created", "response": responses(status="in_progress", usage=None)}
        text = {"type": "response.output_text.delta", "delta": "Once upon a time"}
        search = {"type": "response.output_item.done", "item": SEARCH}
        started = {"type": "message_start", "message": {"usage": {"input_tokens": 1000}}}

        def error(**members):
            return {"type": "error", "error": members | {"message": "No."}}

        def end(code, **more):
            return {"type": "response.failed", "response": failed(code, **more)}

        for provider, events, expected in [
            ("openai", [created, error(code="insufficient_quota"), end("insufficient_quota")], "free"),
            ("openai", [created, end("rate_limit_exceeded")], "free"),
            ("openai", [created, end("context_length_exceeded")], "free"),
            ("openai", [created, {"type": "error", "code": "context_length_exceeded"}], "free"),
            ("openai_chat", [error(code="insufficient_quota")], "free"),
            ("openrouter_chat", [error(code=429)], "free"),
            ("openrouter_chat", [error(code=402)], "free"),
            ("anthropic", [error(type="billing_error")], "free"),
            ("anthropic", [error(type="rate_limit_error")], "free"),
            ("gemini", [error(code=429, status="RESOURCE_EXHAUSTED")], "free"),
            ("gemini_interactions", [error(code="quota_exceeded")], "free"),
            ("openai", [created, end("insufficient_quota", usage={"input_tokens": 1000, "output_tokens": 0})], "bill"),
            ("anthropic", [started, error(type="billing_error")], "bill"),
            ("openai", [created, end("server_error")], "estimate"),
            ("openai", [created, text, end("rate_limit_exceeded")], "estimate"),
            ("openai", [created, search, end("context_length_exceeded")], "estimate"),
        ]:
            with self.subTest(provider, events=events):
                model, path = kinds[provider]
                v.script((200, v.SSE, "".join(f"data: {json.dumps(event)}\n\n" for event in events)))
                request = {"model": model, "stream": True, "input": uuid.uuid4().hex * 100}
                task = v.ended(gateway.call(f"/s_{provider}/{path}", request))
                verdict = {None: "estimate", 0: "free"}.get(task["cost_actual"], "bill")
                self.assertEqual((task["status"], verdict), ("FAILED", expected))
                self.assertTrue(verdict != "estimate" or task["cost_estimated"] > 0)

    def test_an_empty_account_uses_no_limit_and_the_advised_retry_works(self):
        account = Account("e_empty", failed("insufficient_quota"))
        ids = buy(account.name, [ESSAY] * 12)
        self.assertEqual((len(account.accepted), account.spent()), (12, 0))
        problem = "12 tasks of kind e_empty have failed for an empty account or a rate limit, and cost nothing: "
        status, doctor = payonce("status"), payonce("doctor", "--json", status=None)
        self.assertIn(problem + "Please check your plan.", " ".join(status.split()))
        self.assertIn(problem, doctor)
        retry = "retry " + " ".join(map(str, ids))
        self.assertIn(retry, doctor)

        account.end = responses(MESSAGE, usage={"input_tokens": 1, "output_tokens": 1})
        command = shlex.split(re.search(rf"(?m)^ *(.* {retry})$", status)[1])
        for _ in range(2):
            v.run(v.PAYONCE, *command[1:], "--yes")
            v.wait(lambda: is_settled(account.name))
            self.assertEqual(len(account.accepted), 24)
        self.assertNotIn("empty account", payonce("status") + payonce("doctor", status=None))

    def test_one_failure_and_other_failures_are_not_named(self):
        account = Account("e_other", failed("rate_limit_exceeded"))
        buy(account.name, [ESSAY])
        account.end = failed("server_error")
        buy(account.name, [ESSAY] * 2)
        self.assertEqual(len(account.accepted), 3)
        self.assertGreater(account.spent(), 0.5)
        self.assertNotIn("e_other", json.dumps(json.loads(payonce("status", "--json"))["account_failures"]))

    def test_a_free_failure_lowers_no_estimate(self):
        """Each clip costs $0.50."""
        cost = "cost { price = {} list = none value = '/billed' free_if = '/status=failed' }"
        configure(v.kind("e_clips", "replicate", "/e_clips", cost, "model = 'a/b' estimate = 0.5"))

        def reply(request):
            prompt = json.loads(request.body)["input"]["prompt"] if request.body else request.path.rpartition("/")[2]
            end = {"status": "failed"} if "bad" in prompt else {"status": "succeeded", "output": "a", "billed": 0.5}
            return (500, v.JSON, {}) if prompt == "lost" else (200, v.JSON, {"id": prompt} | end)

        v.script(reply)
        v.server.poll = reply
        for prompts, bills in (("a", "b", "bad1"), ""), (("c", "bad2"), "3"):
            buy("e_clips", [{"prompt": prompt} for prompt in prompts])
            v.sql("SELECT payonce.add_up_spend()")
            self.assertEqual(v.sql("SELECT tasks FROM payonce.price WHERE kind = 'e_clips'"), bills)
            self.assertEqual(estimate("e_clips", {"prompt": "d"}), 0.5)
        (lost,) = enqueue("e_clips", [{"prompt": "lost"}])
        at_risk = f"SELECT at_risk FROM payonce.attempt_amounts WHERE task_id = {lost} AND at_risk > 0"
        v.wait(lambda: v.sql(at_risk))
        self.assertEqual(float(v.sql(at_risk)), 0.5)


if __name__ == "__main__":
    v.start()
    unittest.main(verbosity=2)
