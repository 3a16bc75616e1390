"""A run's advice is short, comes while the program can be stopped, and says what it costs."""

import json
import os
import re
import subprocess
import threading
import time
import unittest
from collections.abc import Iterator
from typing import Any

from harness import processes, run_rig
from harness.account import NO_CALL, finish, finish_both
from harness.testcase import TestCase, need
from mocks.server import Request, Scripted

JSON, KEYS = {"Content-Type": "application/json"}, ["OPENAI_API_KEY"]
SSE = {"Content-Type": "text/event-stream"}
MESSAGE = "The server had an error while processing your request. Sorry about that!"
CONNECT = "export its key .* remove the vendor's address from its settings"
HEAD = """
import json, os, sys, urllib.request
def send(url, body=None, key="own-key", **headers):
    return urllib.request.urlopen(urllib.request.Request(url, body and json.dumps(body).encode(), {
        "Authorization": "Bearer " + key, "Content-Type": "application/json"} | headers)).read().decode()
def ask(text, **headers):
    try: send(O + "/chat/completions", {"model": "gpt-4o-mini", "max_tokens": 1000, "messages": [text]}, KEY, **headers)
    except OSError: pass
O, KEY, P = map(os.environ.get, ["OPENAI_BASE_URL", "OPENAI_API_KEY", "PROTECTED"])
"""
SDK = """
import openai
for _ in range(3):
    try: openai.chat.completions.create(model="gpt-4o-mini", messages=[{"role": "user", "content": "a"}]); break
    except openai.APIError: pass
"""
# It leaves a stalled stream after the stop reason, and retries as an SDK does once it is told to.
STREAM = """
import time
def stream(retries):
    body = json.dumps({"model": "gpt-4o-mini", "stream": True, "messages": ["stalls"]}).encode()
    return urllib.request.urlopen(urllib.request.Request(O + "/chat/completions", body, {
        "Authorization": "Bearer " + KEY, "Content-Type": "application/json", "X-Stainless-Retry-Count": retries}))
print(flush=True)
time.sleep(7)
with stream("0") as reply:
    while b"stop" not in reply.readline(): pass
print(flush=True)
sys.stdin.read()
assert b"[DONE]" in stream("1").read()
"""
JOB = "send(P + '/jobs', [1]); assert 'good' in send(P + '/jobs/job_1234/result')"


class Vendor(Scripted):
    """POSTs get the responses in `posts`, and then good ones.  Each GET gets `get`."""

    def __init__(self) -> None:
        super().__init__(None)
        self.gate, self.sent = threading.Event(), 0
        self.gate.set()
        self.posts: list[tuple[int, Any]] = []
        self.get: tuple[int, Any] = 200, {}

    def respond(self, request: Request) -> tuple[int, dict[str, str], Any]:
        status, body = self.get
        if request.method == "POST":
            self.sent += 1
            self.gate.wait()
            good = {
                "id": "job_1234",
                "usage": {"prompt_tokens": 10, "completion_tokens": 10},
                "choices": [{"finish_reason": "stop", "message": {"content": "good"}}],
            }
            status, body = self.posts.pop(0) if self.posts else (200, good)
        return status, SSE if isinstance(body, Iterator) else JSON, body


def error(status: int) -> tuple[int, Any]:
    return status, {"error": {"message": MESSAGE}}


class Case(TestCase):
    def start(self, program: str, *more: object, python: str = "python3") -> subprocess.Popen[str]:
        (site.top / "program.py").write_text(HEAD + program)
        return site.payonce("run", self.id(), "--real-money", *more, "--", python, "program.py", keys=KEYS)

    def go(self, program: str, *more: object, status: int = 0, python: str = "python3") -> str:
        return finish_both(self.start(program, *more, python=python), status)[1]

    def paste(self, command: str, sent: int) -> None:
        """The second time sends nothing."""
        before = vendor.sent + other.sent
        for _ in range(2):
            err = finish_both(site.start("sh", "-c", command, keys=KEYS))[1]
            self.assertEqual(vendor.sent + other.sent - before, sent, err)

    def read_until(self, run: subprocess.Popen[str], pattern: str) -> str:
        text = ""
        while not re.search(pattern, text):
            text += run.stderr.readline() or self.fail(text)
        return text


class Endings(Case):
    def test_one_server_error(self) -> None:
        vendor.posts = [error(500)]
        closing = self.go(SDK, python=sdk_python).partition("every call is bought.\n")[2]
        # On a slow machine, the error is also reported before the program ends.
        closing = re.sub("payonce: still trying.*\n", "", closing)
        self.assertLessEqual(len(closing.split()), 80, closing)
        self.assertEqual(closing.count(MESSAGE), 1)
        self.assertNotRegex(closing, "--lookups|refused|no result")
        report = self.go(SDK, "--json", python=sdk_python).splitlines()[-1]
        self.assertEqual(json.loads(report)["refused"], 3)
        self.assertEqual(json.loads(report)["lost_kinds"], ["openai_chat"])
        self.paste(run_rig.advised(closing, "--retry-parked"), sent=1)
        self.addCleanup((site.top / "payonce/rebuy").unlink)
        self.paste(run_rig.advised(closing, "rebuy yes"), sent=0)

    def test_a_standing_decision_is_offered_only_if_it_would_help(self) -> None:
        def is_offered(model: str) -> bool:
            """The second call succeeds, so that the breaker does not hold the kind."""
            vendor.posts = [error(500)]
            body = {"model": model, "max_tokens": 10000, "messages": ["a"]}
            err = self.go(f"try: send(O + '/chat/completions', {body}, KEY)\nexcept OSError: ask({model!r})")
            self.assertIn("--retry-parked", err)
            return "rebuy yes" in err

        self.assertEqual([is_offered("o1-pro"), is_offered("gpt-4o")], [False, True])
        self.addCleanup((site.top / "payonce/rebuy").unlink)
        finish(site.payonce("rebuy", "no"))
        self.assertFalse(is_offered("gpt-4o-mini"))

    def test_a_program_that_needs_no_more_calls(self) -> None:
        """A launcher of a compiled program looks like the first case, and one without Python like the last."""
        self.assertRegex(self.go(""), "(?s)not protected.*" + CONNECT)
        self.go("ask('a')")
        err = self.go("")
        self.assertTrue(err.endswith(NO_CALL), err)
        self.assertNotRegex(err, "(?m)warning|^  ")
        self.assertRegex(self.go("", python="true"), "(?s)not protected.*" + CONNECT)

    def test_requests_without_a_result(self) -> None:
        vendor.posts = [error(429), error(429), error(400)]
        self.assertRegex(self.go("for text in 'aabc': ask(text)"), "; 2 got no result\n$")
        vendor.posts = [error(429)]
        self.assertNotIn("no result", self.go("for text in 'aabc': ask(text)"))

    def test_a_caller_that_gives_up(self) -> None:
        vendor.gate.clear()
        self.addCleanup(vendor.gate.set)
        before = vendor.sent
        run = self.start(
            "import threading; threading.Thread(target=ask, args='a', daemon=True).start(); sys.stdin.read()"
        )
        processes.wait(lambda: vendor.sent > before, "the call")
        self.assertRegex(finish_both(run)[1], "; 1 got no result\n$")
        vendor.gate.set()
        self.assertNotIn("no result", self.go("ask('a')"))

    def test_a_retry_is_no_call_but_a_sample_is(self) -> None:
        err = self.go("for n in '0120': ask('a', **{'x-stainless-retry-count': n})", "--max-spend", "0.0001")
        self.assertRegex(err, r"(?s)it refused 2 .*: 2 over the limit.*\$0.00 spent; 2 refused\n$")


class Stuck(Case):
    def fail_again(self, program: str) -> tuple[str, list[str]]:
        """The closing lines, and their commands."""
        err = self.go(program, "--protect", other.url, status=1)
        return err, re.findall(r"(?m)^    \S*bin/payonce .*", err)

    def assert_offers(self, program: str, pattern: str, redoes: list[bool]) -> list[str]:
        err, commands = self.fail_again(program)
        self.assertRegex(err, "(?s)" + pattern)
        self.assertEqual(["--redo" in command for command in commands], redoes, err)
        return commands

    def test_a_slow_job(self) -> None:
        other.get = 404, "Not Found"
        self.fail_again(JOB)
        (repeat,) = self.assert_offers(JOB, "not ready.*Only if it has expired, add --redo.*buys 1 call", [False])
        other.get = 200, ["good"]
        self.paste(repeat, sent=0)

    def test_a_slow_job_that_is_polled_by_post(self) -> None:
        program = JOB.replace("/result'", "/result', [1]")
        other.posts = [(200, {"id": "job_1234"}), (404, {}), (404, {})]
        self.assert_offers(program, "identical requests are not bought again", [False])
        self.assert_offers(program, "not ready.*Only if it has expired", [False])

    def test_other_responses_about_a_job(self) -> None:
        other.get = 410, {}
        self.fail_again(JOB)
        for other.get, pattern, redoes in [
            ((410, {}), "was deleted or has expired", [True]),
            ((404, {"error": "expired"}), "was deleted or has expired", [True]),
            ((200, {"status": "queued"}), "had not finished", [False]),
            ((200, {"progress": 40}), "Only if the job has failed", [False]),
            ((200, {"file": {"url": "https://files.example/a"}}), "its link has expired.*buys 1 call", [False, True]),
            ((200, {"done": True, "error": {"message": "Too many faces"}}), "If it needs.*buys 1 call", [False, True]),
        ]:
            commands = self.assert_offers(JOB, pattern, redoes)
        other.get = 200, ["good"]
        self.paste(commands[1], sent=1)

    def test_the_first_miss_of_a_replayed_job(self) -> None:
        for other.get, pattern, redoes in ((404, {}), "not ready", [False]), ((410, {}), "It was deleted", []):
            self.go("send(P + '/jobs', [1])", "--protect", other.url)
            self.assert_offers(JOB, pattern + ".*buys 1 call", redoes)

    def test_no_decision_is_advised_that_would_not_apply(self) -> None:
        other.posts = [error(500)]
        (command,) = self.assert_offers(JOB, "is parked", [False])
        self.assertIn("--retry-parked", command)

    def test_an_error_under_a_200(self) -> None:
        program = "assert 'good' in send(P + '/speech', [1])"
        other.posts = [(200, {"base_resp": {"status_code": 1008, "status_msg": "insufficient balance"}})]
        self.assert_offers(program, "To continue", [False])
        commands = self.assert_offers(program, r"If that response is an error.*buys 1 call \(/speech", [False, True])
        self.paste(commands[1], sent=1)


class Prices(Case):
    PATHS = "for path in %r:\n  try: send(f'{P}/{path}', [%d])\n  except OSError: pass\n"

    def advice(self, paths: object, *more: object) -> str:
        err = self.go(self.PATHS % (paths, 1), "--protect", other.url, "--max-spend", 1, *more, status=75)
        return run_rig.advised(err, "--price")

    def test_one_command_prices_all_paths(self) -> None:
        command = self.advice("abac")
        self.assertEqual(re.findall(r"--price [\d.:]+/(\w)=USD", command), list("abc"))
        self.paste(command.replace("=USD", "=0.1"), sent=4)
        err = self.go(self.PATHS % ("abc" * 3, 2), status=75)
        self.assertRegex(err, r"6 bought, \$0.60 spent.*; 3 refused\n$")

    def test_paths_with_ids(self) -> None:
        command = self.advice([f"voices/{n}" for n in range(17)] + ["it's/a=b"])
        self.assertEqual((command.count("/voices=USD"), command.count("--price")), (1, 2))
        self.paste(command.replace("=USD", "=0.01"), sent=18)

    def test_an_api_at_the_root(self) -> None:
        self.paste(self.advice([""]).replace("=USD", "=0.5"), sent=1)

    def test_refused_paths(self) -> None:
        program = "for path in 'ab':\n  try: send(f'{O}/{path}', [1], KEY)\n  except OSError: pass"
        command = run_rig.advised(self.go(program, "--max-spend", 1, status=75), "--price")
        self.paste(command.replace("=USD", "=0.1"), sent=2)


class Slots(Case):
    def test_a_private_instance_names_the_option(self) -> None:
        vendor.gate.clear()
        self.addCleanup(vendor.gate.set)
        (site.top / "rows.csv").write_text("p\na\nb\n")
        before, words = (
            vendor.sent,
            "gpt-4o-mini rows.csv --out slots --real-money --prompt {{p}} --yes --concurrency 1",
        )
        batch = site.payonce("batch", *words.split(), keys=KEYS)
        processes.wait(lambda: vendor.sent > before, "the first row")
        status = finish(site.payonce("status", keys=KEYS))
        self.assertRegex(status, r"queued slots: .*\n +all slots of the kind are in use \(1\); raise --concurrency")
        vendor.gate.set()
        finish(batch)


class Silence(Case):
    def test_a_program_that_is_not_connected(self) -> None:
        """The others begin first, so their ten seconds have passed when it is warned."""
        call = 'curl -s $OPENAI_BASE_URL/things -H "Authorization: Bearer $OPENAI_API_KEY"'
        runs = []
        for n, (script, more) in enumerate([("python3 -c 0", []), (call, []), (":", ["--json"]), (":", [])]):
            runs.append(site.start_run(f"silent{n}", "sh", "-c", f"{script}; echo; cat", more=more, keys=KEYS))
            runs[-1].stdout.readline()
        self.read_until(runs[-1], f"arrived yet.*\n.*{CONNECT}")
        for run in runs:
            err = finish_both(run)[1]
            self.assertNotIn("arrived yet", err)
        self.assertRegex(err, CONNECT)
        self.assertTrue(err.endswith(NO_CALL), err)

    def test_a_launcher_beside_a_real_key(self) -> None:
        """The one whose program has only a placeholder begins first, and is not warned."""
        launcher = "sh", "-c", "python3 -c 0; echo; cat"
        runs = []
        for name, more in (self.id(), []), ("launcher", ["--keep", "FAL_KEY"]):
            runs.append(site.start_run(name, *launcher, more=more, keys=[*KEYS, "FAL_KEY"]))
            runs[-1].stdout.readline()
        self.read_until(runs[-1], f"arrived yet.*\n.*{CONNECT}")
        for run in runs:
            self.assertNotIn("arrived yet", finish_both(run)[1])

    def test_the_check_does_not_end_the_wait_for_a_retry(self) -> None:
        """The silent run begins later, so the program's ten seconds have passed when it is warned."""

        def stall() -> Iterator[bytes]:
            yield b'data: {"choices": [{"index": 0, "delta": {"content": "a"}, "finish_reason": "stop"}]}\n\n'
            may_end.wait()
            yield b"data: [DONE]\n\n"

        may_end, before = threading.Event(), vendor.sent
        self.addCleanup(may_end.set)
        vendor.posts = [(200, stall())]
        (site.top / "program.py").write_text(HEAD + STREAM)
        run = site.start_run("stalls", "python3", "program.py", more=["--keep", "FAL_KEY"], keys=[*KEYS, "FAL_KEY"])
        run.stdout.readline()
        silent = site.start_run("clock", "cat", keys=KEYS)
        run.stdout.readline()
        self.read_until(silent, "arrived yet")
        may_end.set()
        finish(run)
        finish(silent)
        self.assertEqual(vendor.sent - before, 1)

    def test_a_question_without_a_reply(self) -> None:
        def is_asked(typed: str) -> bool:
            command = "bin/payonce run unanswered --real-money -- true"
            run = site.start("script", "-qec", command, "/dev/null", keys=KEYS, SHELL="/bin/sh", TZ=noon)
            run.stdin.write(typed)
            run.stdin.flush()
            screen = run.stdout.read()
            finish(run)
            self.assertIn("will fail; `payonce rebuy`", screen)
            return "[y/n]" in screen

        noon = f"XST{time.gmtime().tm_hour - 12}"
        self.assertEqual([is_asked(""), is_asked("")], [True, False])
        (site.top / "payonce/rebuy-unanswered").write_text("2026-01-01\n")
        self.assertTrue(is_asked("\n"))


if __name__ == "__main__":
    need(sdk_python := os.environ.get("PAYONCE_SDK_PYTHON", ""), "PAYONCE_SDK_PYTHON is not set")
    vendor, other = Vendor(), Vendor()
    with run_rig.RunRig(vendor) as site:
        site.environment["PROTECTED"] = other.url
        # It saves each start that of an instance.
        site.start_run("holder", "sh", "-c", "echo; cat", keys=KEYS).stdout.readline()
        unittest.main(warnings="ignore")
