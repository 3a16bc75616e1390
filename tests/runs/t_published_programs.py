"""Published programs, unchanged, directly and under `payonce run --rebuy-below 0.10`.

Both meet one scripted vendor, which answers and fails by the content of a request.  The test
prints the results and charges of each pair.  It runs in a network namespace with only loopback.
"""

import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import threading
import unittest

from harness import processes, run_rig
from harness.testcase import TestCase, need
from mocks.billing_vendor import CHAT_USAGE
from mocks.server import Handler, Server

TOOLS = pathlib.Path(os.environ.get("PAYONCE_PUBLISHED", "/nonexistent"))
FAULTS = "500", "429", "closed", "stream error"
QUIET = {
    "PROMPTFOO_DISABLE_TELEMETRY": 1,
    "PROMPTFOO_DISABLE_UPDATE": 1,
    "NO_COLOR": 1,
    "RAGAS_DO_NOT_TRACK": "true",
    "HF_HUB_OFFLINE": 1,
    "LANGCHAIN_TRACING_V2": "false",
}
# Each prints one line that begins with "result" for each finished item.
PROGRAMS = {
    "promptfoo": f"""{TOOLS}/promptfoo/node_modules/.bin/promptfoo eval -c promptfoo.yaml -o $HOME/out.csv >&2
        status=$?; grep -o 'Answer [0-9a-f]*,PASS' $HOME/out.csv | sed 's/^/result /'; exit $status""",
    "ragas": f"{TOOLS}/ragas/bin/python evaluate.py",
    "LlamaIndex": f"{TOOLS}/indexing/bin/python index.py",
    "llm": f"""for animal in fox owl elk bee; do
        answer=$({TOOLS}/indexing/bin/llm -m gpt-4o-mini "Where does the $animal live?" </dev/null) &&
            echo "result $answer"; done; true""",
}


def answer_to(text, digest):
    if "attributed" in text:
        return json.dumps({"classifications": [{"statement": "s", "reason": "r", "attributed": 1}]})
    if "verdict" in text:
        return json.dumps({"reason": "r", "verdict": 1})
    if "rubric" in text.lower():
        return json.dumps({"reason": "r", "pass": True, "score": 1})
    return f"Answer {digest[:8]}"


class Scripted(Handler):
    def do_POST(self):
        script, text = self.server, self.body().decode()
        request = json.loads(text)
        digest = hashlib.sha256(json.dumps(request, sort_keys=True).encode()).hexdigest()
        with script.lock:
            is_new = digest not in script.seen
            script.seen.add(digest)
            is_chosen = int(digest, 16) % 3 == 0 or (request.get("stream") and "owl?" in text)
            fault = script.fault if is_new and is_chosen else None
            script.faults += fault is not None
            script.charges += fault != "429"
            is_held = script.charges > script.free_until
        if is_held:
            script.gate.wait()
        error = {"error": {"type": "server_error", "message": "scripted"}}
        if fault == "closed":
            self.close_connection = True
        elif fault in ("500", "429"):
            self.send(int(fault), {"Content-Type": "application/json", "Retry-After": "1"}, error)
        elif self.path.endswith("/embeddings"):
            self.reply(
                200,
                {
                    "model": request["model"],
                    "usage": {"prompt_tokens": 9},
                    "data": [
                        {"index": n, "embedding": list(hashlib.sha256(line.encode()).digest()[:8])}
                        for n, line in enumerate(request["input"])
                    ],
                },
            )
        else:
            self.chat(request, answer_to(text, digest), fault and error)

    def chat(self, request, answer, error):
        head = {"id": "c", "created": 1, "model": request["model"]}
        message = {"role": "assistant", "content": answer}
        if not request.get("stream"):
            return self.reply(
                200,
                error
                or head
                | {
                    "object": "chat.completion",
                    "usage": CHAT_USAGE,
                    "choices": [{"index": 0, "message": message, "finish_reason": "stop"}],
                },
            )
        head["object"] = "chat.completion.chunk"
        events = [
            head | {"choices": [{"index": 0, "delta": message}]},
            error or head | {"usage": CHAT_USAGE, "choices": [{"index": 0, "delta": {}, "finish_reason": "stop"}]},
        ]
        return self.send(
            200,
            {"Content-Type": "text/event-stream"},
            (f"data: {data}\n\n".encode() for data in [*map(json.dumps, events), "[DONE]"]),
        )


class Script(Server):
    def __init__(self):
        super().__init__(Scripted)
        self.lock, self.gate = threading.Lock(), threading.Event()
        self.start()

    def begin(self, fault=None, free_until=10**6):
        self.fault, self.free_until = fault, free_until
        self.seen, self.charges, self.faults = set(), 0, 0
        self.gate.clear()


class Published(TestCase):
    def start(self, program, case, is_direct):
        home = site.top / f"{program} {case} {is_direct}".replace(" ", "-")
        home.mkdir(exist_ok=True)
        through = (
            ()
            if is_direct
            else (site.top / "bin/payonce", "run", f"{program} {case}", "--real-money", "--rebuy-below", "0.10", "--")
        )
        return site.start(
            *through,
            "sh",
            "-c",
            PROGRAMS[program],
            keys=["OPENAI_API_KEY"],
            HOME=processes.give(home),
            OPENAI_API_BASE=f"{vendor.url}/v1",
            **variables,
        )

    def outcome(self, program, case, is_direct, half):
        vendor.begin(case if case in FAULTS else None, half if case == "killed" else 10**6)
        if case == "killed":
            first = self.start(program, case, is_direct)
            processes.wait(lambda: vendor.charges > half, "half of the calls")
            run_rig.kill(first)
            vendor.gate.set()
        process = self.start(program, case, is_direct)
        out, err = process.communicate(timeout=300)
        self.assertEqual(vendor.faults > 0, case in FAULTS, err)
        results = sorted(line for line in out.splitlines() if line.startswith("result"))
        return process.returncode, results, vendor.charges, err

    def compare(self, program, items):
        calls = 0
        for case in "undisturbed", "killed", *FAULTS:
            with self.subTest(case):
                direct, ours = (self.outcome(program, case, is_direct, calls // 2) for is_direct in (True, False))
                print(
                    f"{program:11}{case:13}"
                    + "".join(
                        f"  {way}: exit {o[0]:3}, {len(o[1]):2} results, {o[2]:2} charges"
                        for way, o in (("direct", direct), ("payonce", ours))
                    ),
                    flush=True,
                )
                if case in ("undisturbed", "killed"):
                    calls = calls or direct[2]
                    self.assertEqual((direct[0], len(direct[1])), (0, items), direct[3])
                    self.assertEqual(ours[2], calls, ours[3])
                if direct[0] == 0:
                    self.assertEqual(ours[0], 0, ours[3])
                self.assertEqual(ours[1], direct[1], ours[3])
                # A program that dies at a fault has sent whatever its threads got to.
                self.assertLessEqual(ours[2], direct[2] if direct[1] else calls, ours[3])

    def test_promptfoo(self):
        self.compare("promptfoo", 8)

    def test_ragas(self):
        self.compare("ragas", 16)

    def test_llama_index(self):
        self.compare("LlamaIndex", 10)

    def test_llm(self):
        self.compare("llm", 4)


if __name__ == "__main__":
    need((TOOLS / "ragas").exists(), "PAYONCE_PUBLISHED does not name what .ci/install installs")
    if "PAYONCE_IS_ISOLATED" not in os.environ:
        need(
            subprocess.run(["unshare", "-n", "true"], check=False).returncode == 0, "a network namespace cannot be made"
        )
        os.execvp(
            "unshare",
            [
                "unshare",
                "-n",
                "env",
                "PAYONCE_IS_ISOLATED=1",
                "sh",
                "-c",
                'ip link set lo up && exec "$@"',
                "sh",
                sys.executable,
                "-B",
                *sys.argv,
            ],
        )
    vendor = Script()
    with run_rig.RunRig(vendor) as site:
        shutil.copytree(run_rig.TEST_DIR / "published", site.top, dirs_exist_ok=True)
        # LlamaIndex ships the tokenizer's files, which tiktoken would otherwise download.
        shutil.copytree(
            next(TOOLS.glob("indexing/lib/*/site-packages/llama_index/core/_static/tiktoken_cache")),
            site.top / "tiktoken",
        )
        variables = QUIET | {"TIKTOKEN_CACHE_DIR": processes.give(site.top / "tiktoken")}
        processes.give(site.top).chmod(0o755)
        unittest.main(warnings="ignore")
