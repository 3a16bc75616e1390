"""What a run and a batch have bought can be found, with `payonce list` and in the console."""

import json
import re
import shutil
import subprocess
import sys
import unittest

from harness import run_rig
from harness.account import finish, finish_both
from harness.testcase import TestCase

SEND = """
import json, os, sys, urllib.request
for variable, path, body in json.load(open(sys.argv[1])):
    key = os.environ["OPENAI_API_KEY"]
    urllib.request.urlopen(urllib.request.Request(
        os.environ[variable].rstrip("/") + path, json.dumps(body).encode(),
        {"Authorization": "Bearer " + key, "Content-Type": "application/json"})).read()"""
SYSTEM = "You sort the tickets of a shop. " * 200


def chat(text, **more):
    return (
        "OPENAI_BASE_URL",
        "/chat/completions",
        {"model": "gpt-4o", "messages": [{"role": "system", "content": SYSTEM}, {"role": "user", "content": text}]}
        | more,
    )


def turns(text, key, kind):
    return [
        {"role": role, key: [{"text": said} | kind]}
        for role, said in (("user", "Hello"), ("assistant", "Hi"), ("user", text))
    ]


PROMPTS = [
    'tag1 <b>I was</b> charged "twice"\n100%',
    "tag2 Żółw",
    "tag3 by parts",
    "tag4 with a schema",
    "tag5 at Gemini",
    "tag6 a tool steps=1",
]
CALLS = [
    chat(PROMPTS[0]),
    chat(PROMPTS[1], stream=True),
    (
        "ANTHROPIC_BASE_URL",
        "/v1/messages",
        {
            "model": "claude-sonnet-4-5",
            "max_tokens": 9,
            "stream": True,
            "system": [{"type": "text", "text": SYSTEM}],
            "messages": turns(PROMPTS[2], "content", {"type": "text"}),
        },
    ),
    (
        "OPENAI_BASE_URL",
        "/responses",
        {
            "model": "gpt-4o",
            "input": turns(PROMPTS[3], "content", {"type": "input_text"}),
            "text": {"format": {"type": "json_schema", "schema": {}}},
        },
    ),
    (
        "GOOGLE_GEMINI_BASE_URL",
        "/v1beta/models/gemini-2.5-flash:generateContent",
        {"systemInstruction": {"parts": [{"text": SYSTEM}]}, "contents": turns(PROMPTS[4], "parts", {})},
    ),
    chat(PROMPTS[5], tools=[{"type": "function", "function": {"name": "step"}}]),
]
MANY = [chat(f"tag{n} ticket number {n}") for n in range(100, 158)]


def run(name, calls):
    (site.top / "calls.json").write_text(json.dumps(calls))
    finish(site.payonce("run", name, "--", sys.executable, "-c", SEND, "calls.json", keys=()))


def listed(*words):
    return [json.loads(line) for line in finish(site.payonce("list", "--json", *words)).splitlines()]


def tags(*words):
    return [row["prompt"].split()[0] for row in listed("--answers", *words)]


class Found(TestCase):
    def test_prompts(self):
        out, _ = finish_both(site.payonce("list", "--job", "<night>", "--limit", "99"))
        for prompt in PROMPTS:
            self.assertIn(prompt.partition("\n")[0], out)

    def test_export(self):
        rows = listed("--job", "<night>", "--answers")[::-1]
        self.assertEqual(len(rows), 65)
        self.assertEqual([row["prompt"] for row in rows[:6]], PROMPTS)
        self.assertEqual([row["answer"] for row in rows[:5]], [site.vendor.charges[f"tag{n}"][0] for n in range(1, 6)])
        self.assertEqual(rows[5]["tool_calls"], [{"name": "step", "arguments": {}}])
        self.assertEqual([row["replays"] for row in rows[:3]], [1, 1, 0])
        self.assertEqual(rows[0]["input"], CALLS[0][2])
        self.assertNotIn("answer", listed("--job", "<night>")[0])

    def test_search(self):
        for text, wanted in {
            'CHARGED "twice"\n100%': ["tag1"],
            "żÓŁw": ["tag2"],
            "number 10_": [],
            "by parts": ["tag3"],
            site.vendor.charges["tag3"][0]: ["tag3"],
            "a pear": ["tag201"],
        }.items():
            self.assertEqual((text, tags("--search", text)), (text, wanted))
        self.assertEqual(tags("--search", "a pear", "--job", "<night>"), [])
        self.assertEqual(tags("--search", "ticket number", "--limit", "2"), ["tag157", "tag156"])

    def test_a_bare_word_stays_an_id_or_key(self):
        self.assertEqual(listed("a pear"), [])
        command = finish_both(site.payonce("list", "a pear", "--limit", "3"))[1].splitlines()[-1]
        self.assertIn("tag201 a pear", finish(site.start("sh", "-c", command)))

    def test_response_ids(self):
        for row in listed("--job", "<night>", "--answers")[-4:]:
            self.assertIn(re.search(r"gen\d+x", row["answer"])[0], row["response_id"])
            self.assertEqual([found["id"] for found in listed(row["response_id"])], [row["id"]])

    def test_console(self):
        if not (shutil.which("chromium") and shutil.which("node")):
            self.skipTest("Chromium or Node is not installed")
        subprocess.run(["node", run_rig.TEST_DIR / "found.mjs", site.top / "profile", console], check=True, timeout=300)


if __name__ == "__main__":
    with run_rig.RunRig() as site:
        console = site.gateway()
        run("<night>", CALLS + MANY)
        (site.top / "fruit.csv").write_text("text\ntag200 an apple\ntag201 a pear\n")
        finish(
            site.payonce(
                "-c",
                site.state / "payonce.conf",
                "batch",
                "openai_chat",
                "fruit.csv",
                "--out",
                "sorted",
                "--prompt",
                "{{text}}",
                "--yes",
            )
        )
        run("<night>", [*CALLS[:2], chat("tag7 a new one")])
        unittest.main(warnings="ignore")
