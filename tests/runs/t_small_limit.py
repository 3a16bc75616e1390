"""A run under a small limit: its closing lines give one command that works, and a replay takes the same path."""

import json
import os
import re
import shutil
import subprocess
import unittest
from typing import Any

from harness import processes, run_rig
from harness.account import finish_both
from harness.testcase import TestCase, need
from mocks.token_vendor import TokenVendor, maximum

KEYS = ["OPENAI_API_KEY", "ANTHROPIC_API_KEY", "GEMINI_API_KEY"]
HEAD = """
import json, os, sys, urllib.request
def send(path, body):
    data = body.encode() if isinstance(body, str) else json.dumps(body).encode()
    headers = {"Authorization": "Bearer " + os.environ["PAYONCE_KEY"], "Content-Type": "application/json"}
    return json.load(urllib.request.urlopen(urllib.request.Request(os.environ["PAYONCE_RUN_URL"] + path, data, headers)))
def claude(text, tokens=128000, **more):
    body = {"model": "claude-opus-5-5", "max_tokens": tokens, "messages": [{"role": "user", "content": text}]}
    return send("/anthropic/v1/messages", body | more)["id"]
def chat(text):
    return send("/openai/v1/chat/completions", {"model": "gpt-4o-mini", "max_tokens": 9, "messages": [text]})["id"]
def attempt(call, *words, **more):
    try: return call(*words, **more)
    except urllib.error.HTTPError as error: return f"{error.code} {error.read().decode()}"
"""
# Anthropic does not bill its own errors, so this is a proxy's.
LOST = 502, {"message": "Bad gateway"}


def sql(query: str) -> str:
    return finish_both(site.start("psql", "-XAt", "-h", site.state / "run", "-U", "payonce", "-c", query))[0].strip()


class Case(TestCase):
    def setUp(self) -> None:
        vendor.reset()
        self.addCleanup(vendor.gate.set)
        self.name = self._testMethodName

    def start(self, *command: str, more: tuple[str, ...] = (), **options: Any) -> subprocess.Popen[str]:
        return site.payonce("run", self.name, "--real-money", *more, "--", *command, **{"keys": KEYS} | options)

    def go(self, program: str, *more: str, status: int = 0) -> str:
        """Returns the program's output, and leaves the closing lines in self.err."""
        (site.top / "program.py").write_text(HEAD + program)
        out, self.err = finish_both(self.start("/usr/bin/python3", "program.py", more=more), status)
        return out

    def commands(self) -> list[str]:
        """Apart from the one for a call that hangs."""
        return re.findall(r"(?m)^    (\S*bin/payonce run (?!.*--park ).*)", self.err)

    def only_command(self) -> str:
        self.assertEqual(len(self.commands()), 1, self.err)
        return self.commands()[0]

    def paste(self, command: str, sent: int) -> None:
        """The second time sends nothing."""
        before = len(vendor.posts)
        for _ in range(2):
            self.err = finish_both(site.start("sh", "-c", command, keys=KEYS))[1]
            self.assertEqual(len(vendor.posts) - before, sent, self.err)

    def crowd(self, *command: str, limit: str, succeeds: bool = False) -> None:
        """Ends the program once its calls wait.  The vendor keeps holding those that were sent."""
        vendor.gate.clear()
        run, said = self.start(*command, more=("--max-spend", limit)), ""
        while "calls are waiting" not in said:
            said += run.stderr.readline() or self.fail(said)
        if succeeds:
            vendor.gate.set()
        else:
            run.stdin.write("\n")
            run.stdin.flush()
        run.wait()
        self.err = said + run.stderr.read()

    def paste_crowd(self, command: str, calls: int) -> None:
        run = site.start("sh", "-c", command, keys=KEYS)
        processes.wait(lambda: len(vendor.bills) == calls, "all calls to be in flight")
        vendor.gate.set()
        finish_both(run)
        self.paste(command, 0)


THREADS = """
import threading
threading.Thread(target=lambda: sys.stdin.read(1) and os._exit(1), daemon=True).start()
threads = [threading.Thread(target=claude, args=(f"brief {n}", 4000), kwargs=%r) for n in range(3)]
for thread in threads: thread.start()
for thread in threads: thread.join()
"""


class Advice(Case):
    def threads(self, **more: Any) -> tuple[str, ...]:
        (site.top / "program.py").write_text(HEAD + THREADS % more)
        return "/usr/bin/python3", "program.py"

    def test_a_limit_with_room_for_the_calls_that_waited(self) -> None:
        self.crowd(*self.threads(), limit="0.1")
        self.assertRegex(self.err, r"calls are waiting .* One reserves \$0.08\d*, since it asks for up to 4000 output")
        self.assertRegex(self.err, r"calls waited .* room for 1 of 3 at once. One reserves \$0.08")
        self.paste_crowd(self.only_command(), 3)

    def test_a_program_that_has_waited_and_succeeded_needs_no_command(self) -> None:
        self.crowd(*self.threads(), limit="0.1", succeeds=True)
        self.assertIn("calls waited for each other", self.err)
        self.assertEqual(self.commands(), [])

    def test_a_refusal_names_its_amount(self) -> None:
        self.go("claude('brief', 4000)", "--max-spend", "0.05", status=1)
        self.assertRegex(self.err, r"needs \$0.08\d*, since it asks for up to 4000 output tokens \(max_tokens\)")
        self.paste(self.only_command(), 1)

    def test_a_limit_and_a_decision(self) -> None:
        vendor.errors = [LOST]
        program = "first = attempt(claude, 'brief', 4000); claude('brief too', 4000); assert 'gen' in first"
        self.go(program, "--max-spend", "0.1", status=1)
        self.assertRegex(self.only_command(), r"--max-spend 1\.\d+ --retry-parked")
        self.paste(self.only_command(), 2)

    def test_a_decision_that_the_limit_has_no_room_for(self) -> None:
        for self.name, limit, is_raised in ("full", "0.1", True), ("roomy", "0.2", False):
            vendor.errors = [LOST]
            self.go("claude('brief', 4000)", "--max-spend", limit, status=1)
            self.assertEqual(f"--max-spend {limit} " not in self.only_command(), is_raised)
            self.paste(self.only_command(), 1)

    def test_a_run_promises_only_identical_requests(self) -> None:
        self.go("chat('a'); sys.exit(1)", status=1)
        self.assertIn("To continue; identical requests are not bought again:", self.err)

    def test_no_replay_is_advised_only_to_a_program_that_skips_work(self) -> None:
        for count, is_advised in (3, False), (3, False), (2, True):
            self.go(f"for _ in range({count}): chat('a')")
            self.assertEqual("--no-replay" in self.err, is_advised)
        self.name = "interrupted"
        self.go("for text in 'aabb': chat(text)\nsys.exit(1)", status=1)
        self.go("for text in 'aabbb': chat(text)")
        self.assertNotIn("--no-replay", self.err)
        self.assertIn("If the program skips finished work", self.err)
        self.go("for text in 'bbb': chat(text)")
        self.assertIn("needs --no-replay", self.err)


CHAT, RESPONSES, MESSAGES = "/openai/v1/chat/completions", "/openai/v1/responses", "/anthropic/v1/messages"
GEMINI, INTERACTIONS = "/gemini/v1beta/models/gemini-2.5-flash:generateContent", "/gemini/v1beta/interactions"
SOL = {"model": "gpt-6.1-sol", "messages": ["a"]}
OPUS = {"model": "claude-opus-5-5", "max_tokens": 128000, "messages": [{"role": "user", "content": "a"}]}
CONTENTS = {"contents": [{"parts": [{"text": "a"}]}]}
# Each request, and the members that a cap of 20000 changes in it.
CAPPED = [
    (MESSAGES, OPUS, {"max_tokens": 20000}),
    (MESSAGES, OPUS | {"max_tokens": 500}, {}),
    (MESSAGES, OPUS | {"thinking": {"type": "enabled", "budget_tokens": 19999}}, {"max_tokens": 20000}),
    (MESSAGES, OPUS | {"thinking": {"type": "enabled", "budget_tokens": 20000}}, {}),
    (CHAT, SOL, {"max_completion_tokens": 20000}),
    (CHAT, SOL | {"max_completion_tokens": None}, {"max_completion_tokens": 20000}),
    (CHAT, SOL | {"model": "gpt-4o-mini"}, {}),
    (CHAT, SOL | {"model": "unheard-of"}, {}),
    (CHAT, SOL | {"modalities": ["text", "audio"], "audio": {"voice": "ash"}}, {}),
    ("/openai/v1/completions", {"model": "gpt-6.1-sol", "prompt": "a"}, {}),
    (RESPONSES, {"model": "gpt-6.1-sol", "input": "a"}, {"max_output_tokens": 20000}),
    (RESPONSES, {"model": "gpt-6.1-sol", "input": "a", "tools": [{"type": "image_generation"}]}, {}),
    (GEMINI, CONTENTS, {"generationConfig": {"maxOutputTokens": 20000}}),
    (GEMINI, CONTENTS | {"generation_config": {}}, {"generation_config": {"max_output_tokens": 20000}}),
    (
        GEMINI,
        CONTENTS | {"generationConfig": {"topK": 3, "maxOutputTokens": 65536}},
        {"generationConfig": {"topK": 3, "maxOutputTokens": 20000}},
    ),
    (GEMINI, CONTENTS | {"generationConfig": {"thinkingConfig": {"thinkingBudget": 24576}}}, {}),
    (GEMINI, CONTENTS | {"generationConfig": {"responseModalities": ["AUDIO"]}}, {}),
    (INTERACTIONS, {"model": "gemini-2.5-flash", "input": "a"}, {"generation_config": {"max_output_tokens": 20000}}),
]


class Cap(Case):
    def test_ten_calls_of_vercels_sdk_run_at_once(self) -> None:
        self.check_ten_calls("vercel")

    def test_ten_calls_of_the_vendors_sdks_run_at_once(self) -> None:
        self.check_ten_calls("anthropic", "openai")

    def check_ten_calls(self, *sdks: str) -> None:
        for self.name in sdks:
            vendor.reset()
            self.crowd("node", "ten_calls.mjs", self.name, limit="5")
            self.assertRegex(self.err, r"of 10 at once. One reserves \$(2.5|1.2)\d, since it asks for up to 128000 ")
            self.assertRegex(self.only_command(), r"--max-spend 5 --max-output \d+ ")
            self.paste_crowd(self.only_command(), 10)
            self.assertLessEqual(sum(vendor.bills), 5)

    def test_what_each_api_is_sent(self) -> None:
        program = f"for path, body, _ in {CAPPED!r}: send(path, body)"
        self.go(program, "--max-output", "20000")
        self.assertEqual(list(map(json.loads, vendor.posts)), [body | change for _, body, change in CAPPED])
        for more in ("--max-output", "100"), ():
            self.go(program, *more)
        self.assertEqual(len(vendor.posts), len(CAPPED))
        # It is no default, and is not remembered.
        self.go("claude('other')")
        self.assertEqual(maximum(MESSAGES, json.loads(vendor.posts[-1])), 128000)

    def test_the_other_bytes_stay(self) -> None:
        start = r' { "messages": [{"content": "\u0000 \ud83d \"max_tokens\": 9 %s"}], "model": "claude-opus-5-5",'
        for text in "", "x" * 20_000_000:
            body = start % text + '\n"max_tokens" :\t%d }'
            self.go(f"send({MESSAGES!r}, {body % 128000!r})", "--max-output", "100")
            self.assertTrue(vendor.posts[-1].decode() == body % 100)

    def test_a_refused_call_fits_under_the_advised_cap(self) -> None:
        self.go("claude('a')", "--max-spend", "2", status=1)
        self.assertRegex(self.err, r"needs \$2.56, since")
        self.assertIn("--max-spend 2 --max-output 32000 ", self.only_command())
        self.paste(self.only_command(), 1)
        self.assertLessEqual(sum(vendor.bills), 2)

    def test_no_cap_is_advised_where_it_would_not_help(self) -> None:
        picture = [{"role": "user", "content": [{"type": "image", "source": {"type": "url", "url": "x"}}]}]
        for self.name, more in ("open", {"messages": picture}), ("thinks", {"thinking": {"budget_tokens": 64000}}):
            self.go(f"claude('a', **{more!r})", "--max-spend", "2", status=1)
            self.assertNotIn("--max-output", self.err)
            self.paste(self.only_command(), 1)

    def test_a_cap_and_a_decision(self) -> None:
        vendor.errors = [LOST]
        self.go("first = attempt(claude, 'a'); claude('b'); assert 'gen' in first", "--max-spend", "5", status=1)
        self.assertRegex(self.only_command(), r"--max-spend 5 --max-output \d+ --retry-parked")
        self.paste(self.only_command(), 2)
        self.assertLessEqual(2.56 + sum(vendor.bills), 5)

    def test_each_start_names_a_cut_answer(self) -> None:
        cut = [
            (MESSAGES, OPUS | {"system": "long"}),
            (CHAT, SOL | {"messages": ["long"]}),
            (RESPONSES, {"model": "gpt-6.1-sol", "input": "long"}),
            (GEMINI, {"contents": [{"parts": [{"text": "long"}]}]}),
        ]
        program = f"""for path, body in {cut!r}: print(send(path, body))
claude('short'); claude('long', 50); claude('long', thinking={{'budget_tokens': 1024}})"""
        first = self.go(program, "--max-output", "100")
        for more in (), ("--replay-only",), ("--max-output", "100"):
            self.assertEqual(self.go(program, *more), first)
            self.assertIn("--max-output has cut 4 answers at up to 100 tokens", self.err)
            self.assertRegex(self.only_command(), r"--redo (\d+,){3}\d+ --")
        self.assertEqual(len(vendor.posts), 7)
        self.paste(self.only_command(), 4)
        self.assertEqual(json.loads(vendor.posts[7])["max_tokens"], 200)

    def test_a_cut_stream_is_named_too(self) -> None:
        body = json.dumps(OPUS | {"system": "long", "stream": True})
        script = 'curl -sS "$ANTHROPIC_BASE_URL/v1/messages" -H "x-api-key: $ANTHROPIC_API_KEY" -d "$0"'
        self.err = finish_both(self.start("sh", "-c", script, body, more=("--max-output", "100")))[1]
        self.assertIn("has cut 1 answer at", self.err)

    def test_a_resend_has_the_same_bytes(self) -> None:
        """A claim of a marked task ignores the cap of a later start."""
        self.go("claude('a')", "--max-output", "100")
        self.go("pass", "--max-output", "200")
        self.assertEqual(
            sql(f"""SELECT encode(payonce.with_terms('W t', t.id, t.job_id, m), 'escape')
                FROM payonce.run r JOIN payonce.generation_task t USING (job_id), unnest('{{t,f}}'::bool[]) m
                WHERE r.name = '{self.name}'""").splitlines(),
            ["W;100; t", "W;200; t"],
        )

    def test_bad_values(self) -> None:
        for value in "15", "many", "-1":
            self.go("pass", "--max-output", value, status=2)
        err = finish_both(site.payonce("run", "x", "--max-output", "99", "--", "true", PAYONCE_GATEWAY=vendor.url), 2)[
            1
        ]
        self.assertIn("--max-output needs --real-money", err)


class Stored(Case):
    def at_risk(self, first: str, lost: str) -> float:
        """What the lost second turn has reserved.  The first turn's id is in `earlier`."""
        vendor.errors = [None, LOST]
        self.go(f"earlier = {first}; {lost}", "--max-spend", "50", status=1)
        return float(re.search(r"\$([\d.]+) at risk", self.err.splitlines()[-1])[1])

    def test_a_thread_is_bounded_by_its_earlier_response(self) -> None:
        follow = "claude('b', 2000, thread={'type': 'continue', 'previous_message_id': %s})"
        # 10 tokens of input, 1,000 from the cache and 50,000 of output, at $8 for a million.
        self.assertAlmostEqual(self.at_risk("claude('a', 50000)", follow % "earlier"), 0.408 + 0.04, delta=0.01)
        search = [{"type": "web_search_20250305", "name": "web_search"}]
        for self.name, first, name in (
            ("unknown", "claude('brief')", "'msg_elsewhere'"),
            ("uncounted", "claude('uncounted', 99)", "earlier"),
            ("tools", f"claude('brief', 99, tools={search})", "earlier"),
            ("unknown_tools", follow % "'msg_elsewhere'", "earlier"),
        ):
            self.assertGreater(self.at_risk(first, follow % name), 4, self.name)

    def test_each_turn_of_a_chain_is_firm(self) -> None:
        self.go("""thread = {'type': 'create'}
for n in range(10): thread = {'type': 'continue', 'previous_message_id': claude(f'brief {n}', 99, thread=thread)}""")
        self.assertEqual(
            sql(f"""SELECT DISTINCT t.cost_source FROM payonce.run r JOIN payonce.generation_task t USING (job_id)
                WHERE r.name = '{self.name}'"""),
            "firm",
        )

    def test_a_response_is_bounded_by_its_earlier_one(self) -> None:
        ask = f"send({RESPONSES!r}, dict(model='gpt-6.1-sol', input='a', max_output_tokens=1000, %s))['id']"
        self.assertLess(self.at_risk(ask % "", ask % "previous_response_id=earlier"), 0.02)
        other_run = self.go(f"print({ask % ''})").strip()
        for self.name, more in (
            ("conversation", "conversation='conv_1', previous_response_id=earlier"),
            ("search", "tools=[{'type': 'web_search'}], previous_response_id=earlier"),
            ("other_run", f"previous_response_id={other_run!r}"),
        ):
            self.assertGreater(self.at_risk(ask % "", ask % more), 2, self.name)


class Keys(Case):
    def test_an_exported_key_is_printed_as_its_variable(self) -> None:
        key = run_rig.KEYS["OPENAI_API_KEY"]
        (site.top / "program.py").write_text(HEAD + "chat('a'); print(sys.argv[1:]); sys.exit(1)")
        words = "/usr/bin/python3", "program.py", key, f"--key=it's {key}.", "plain"
        out, self.err = finish_both(self.start(*words), 1)
        self.assertNotIn(key, self.err)
        self.assertIn(' program.py "$OPENAI_API_KEY" ', self.only_command())
        for _ in range(2):
            self.assertEqual(finish_both(site.start("sh", "-c", self.only_command(), keys=KEYS), 1)[0], out)
        self.assertEqual(len(vendor.posts), 1)
        self.assertNotIn(key, finish_both(site.payonce("run", *words, keys=KEYS), 2)[1])
        self.assertNotIn(key, finish_both(self.start(f"OPENAI_API_KEY={key}", "true"), None)[1])

    def test_an_adopted_key_leaves_a_gap(self) -> None:
        key = "made-up-for-adoption"
        (site.top / "program.py").write_text(f"""import sys, urllib.request
urllib.request.urlopen(urllib.request.Request("{vendor.url}/v1/chat/completions",
    b'{{"model": "gpt-4o-mini", "messages": []}}', {{"Authorization": "Bearer " + sys.argv[1]}}))
sys.exit(1)""")
        for variables, shown in ({}, "'<YOUR KEY>'"), ({"MINE": key}, '"$MINE"'):
            more = "--state", "adopting", "--stop"
            self.err = finish_both(self.start("python3", "program.py", key, more=more, keys=[], **variables), 1)[1]
            self.assertIn("adopted the program's key", self.err)
            self.assertNotIn(key, self.err)
            self.assertIn(f"program.py {shown}\n", self.err)


class Replay(Case):
    PROGRAM = "first = attempt(chat, 'a'); print(first, chat(first))"

    def test_a_handled_refusal_is_replayed(self) -> None:
        for status, code in (404, "thread_not_found"), (429, "rate_limit_exceeded"):
            self.name, vendor.posts = code, []
            vendor.errors = [(status, {"code": code, "message": "No."})]
            first = self.go(self.PROGRAM)
            for _ in range(2):
                self.assertEqual(self.go(self.PROGRAM, "--replay-only"), first)
                self.assertRegex(self.err, r"1 replayed.*; 1 got a recorded refusal\n")
            self.assertEqual(len(vendor.posts), 2)
            # A plain rerun sends it again, and then the answer is the recording.
            accepted = self.go(self.PROGRAM)
            self.assertEqual((len(vendor.posts), self.go(self.PROGRAM, "--replay-only")), (4, accepted))

    def test_a_refused_key_account_or_limit_is_not(self) -> None:
        for self.name, errors, more in (
            ("key", [(401, {"code": "invalid_api_key"})], ()),
            ("account", [(429, {"type": "insufficient_quota"})], ()),
            ("limit", [], ("--max-spend", "0.0000001")),
        ):
            vendor.errors = errors
            self.assertRegex(self.go("print(attempt(chat, 'a'))", *more), "^4")
            self.assertRegex(self.go("print(attempt(chat, 'a'))", "--replay-only", status=75), "^424 .*not_recorded")


class Vendors(Case):
    """These run last: Azure's kind stays in the instance, and also has the path /openai/v1."""

    def test_what_azure_and_bedrock_are_sent(self) -> None:
        azure = "/azure_openai/openai/deployments/gpt-4o-mini/chat/completions?api-version="
        nova, mini = "/bedrock/model/us.amazon.nova-pro-v1%3A0/converse", SOL | {"model": "gpt-4o-mini"}
        hello, fields = {"messages": [{"role": "user", "content": [{"text": "a"}]}]}, "additionalModelRequestFields"
        capped: list[tuple[str, dict[str, Any], dict[str, Any]]] = [
            (azure + "2024-10-21", mini, {"max_tokens": 2000}),
            (azure + "2024-12-01-preview", mini, {"max_completion_tokens": 2000}),
            (azure + "2024-12-01-preview", mini | {"data_sources": [{}]}, {}),
            (nova, hello, {"inferenceConfig": {"maxTokens": 2000}}),
            (nova, hello | {"inferenceConfig": {"maxTokens": 5000}}, {"inferenceConfig": {"maxTokens": 2000}}),
            (nova, hello | {fields: {"reasoningConfig": {"type": "enabled"}}}, {}),
            (nova, hello | {fields: {"thinking": {"budget_tokens": 3000}}}, {}),
        ]
        # The mock has no answer in Bedrock's shape.
        vendor.errors = [(400, {"message": "No."})] * len(capped)
        (site.top / "program.py").write_text(f"{HEAD}for path, body, _ in {capped!r}: attempt(send, path, body)")
        account = {"AZURE_OPENAI_API_KEY": "made-up-azure", "AZURE_OPENAI_ENDPOINT": vendor.url}
        cap, keys = ("--max-output", "2000"), ["AWS_BEARER_TOKEN_BEDROCK"]
        finish_both(self.start("/usr/bin/python3", "program.py", more=cap, keys=keys, **account))
        self.assertEqual(list(map(json.loads, vendor.posts)), [body | change for _, body, change in capped])


if __name__ == "__main__":
    need(modules := os.environ.get("NODE_PATH", ""), "NODE_PATH is not set")
    vendor = TokenVendor()
    with run_rig.RunRig(vendor) as site:
        (site.top / "node_modules").symlink_to(modules)
        shutil.copy(run_rig.TEST_DIR / "ten_calls.mjs", site.top)
        # It saves each start that of an instance.
        site.start_run("holder", "sh", "-c", "echo; cat", keys=KEYS).stdout.readline()
        unittest.main(warnings="ignore")
