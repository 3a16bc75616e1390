"""Text batches against llama.cpp's server, and the reader against recorded responses.

ROWS in the environment sets the size of the batch.
"""

import collections
import json
import os
import pathlib
import unittest
import urllib.request

from harness import processes, testcase
from harness.testcase import TestCase
from harness.text_rig import TextRig
from mocks.image_vendor import Vendor

ROWS = int(os.environ.get("ROWS", "300"))


class Proxy(Vendor):
    """Every hundredth request gets a 500 after the model has run."""

    def route(self, rig, body):
        if self.command == "GET":
            return 200, {}
        ticket = json.loads(body)["messages"][0]["content"]
        with urllib.request.urlopen(
            urllib.request.Request(f"{LLAMA}/v1{self.path}", body, {"Content-Type": "application/json"})
        ) as response:
            answer = json.load(response)
        rig.bought.append(ticket)
        if len(rig.bought) % 100 == 50:
            rig.failed[ticket] = True
            return 500, {}
        rig.said[ticket] = json.loads(answer["choices"][0]["message"]["content"])
        return 200, answer


class Llama(TestCase):
    def test_kill_and_server_errors(self):
        rig = TextRig()
        rig.vendor.RequestHandlerClass, rig.said = Proxy, {}
        rig.write("tickets.csv", "Id,Ticket Text\n" + "".join(f"{n},broken {n}\n" for n in range(ROWS)))
        command = [
            "batch",
            "openai_compatible",
            "tickets.csv",
            "--out",
            "triaged",
            "--real-money",
            "--model",
            "tiny",
            "--yes",
            "--prompt",
            "Classify: {{Ticket Text}}",
            "--fields",
            "team:billing|tech,urgency:1|2|3",
            "--set",
            "max_tokens=400",
            "--set",
            "temperature=0",
        ]
        with rig.payonce(*command) as process:
            processes.wait(lambda: len(rig.bought) > ROWS // 3, seconds=180)
            process.kill()
        rig.verb(*command, status=1)
        parked = [row for row in rig.results("triaged").values() if row["status"] == "parked"]
        self.assertEqual((len(rig.bought), len(set(rig.bought)), len(parked)), (ROWS, ROWS, ROWS // 100))
        rig.verb(*command, "--retry-parked")
        self.assertEqual({t for t, n in collections.Counter(rig.bought).items() if n > 1}, set(rig.failed))
        self.assertEqual(
            rig.answers("triaged")[1:],
            [[str(n), f"broken {n}", *map(str, rig.said[f"Classify: broken {n}"].values())] for n in range(ROWS)],
        )


def chat(body):
    choice = body["choices"][0]
    content = choice["message"].get("content") or ""
    if isinstance(content, list):
        content = "".join(part["text"] for part in content if part["type"] == "text")
    if content.lstrip().startswith("<think>"):
        content = content.partition("</think>")[2].lstrip()
    content = content or (choice["message"].get("audio") or {}).get("transcript") or ""
    return content, len(choice["message"].get("tool_calls") or []), choice["finish_reason"] == "length"


def responses(body):
    return (
        "".join(
            part["text"]
            for item in body["output"]
            if item["type"] == "message" and item.get("phase") != "commentary"
            for part in item["content"]
        ),
        sum(item["type"] == "function_call" for item in body["output"]),
        body["status"] == "incomplete",
    )


def claude(body):
    return (
        "".join(part["text"] for part in body["content"] if part["type"] == "text"),
        sum(part["type"] == "tool_use" for part in body["content"]),
        body["stop_reason"] in ("max_tokens", "pause_turn"),
    )


def gemini(body):
    parts = body["candidates"][0].get("content", {}).get("parts", [])
    return (
        "".join(part.get("text", "") for part in parts if not part.get("thought")),
        sum("functionCall" in part for part in parts),
        body["candidates"][0]["finishReason"] == "MAX_TOKENS",
    )


class Recordings(TestCase):
    def test_reader(self):
        folder = pathlib.Path(os.environ.get("PAYONCE_RECORDINGS", "/nonexistent"))
        if not folder.is_dir():
            print("SKIP: PAYONCE_RECORDINGS names no folder")
            return
        rig = TextRig()
        rig.serve("state")
        self.addCleanup(rig.stop)
        for name, provider, member, read in [
            ("openai-chat", "openai_chat", "choices", chat),
            ("compatible-chat", "openai_compatible", "choices", chat),
            ("openrouter-chat", "openai_compatible", "choices", chat),
            ("openai-responses", "openai", "output", responses),
            ("anthropic-messages", "anthropic", "content", claude),
            ("gemini", "gemini", "candidates", gemini),
        ]:
            with open(folder / f"{name}.jsonl") as file:
                bodies = [json.loads(line)["answer"]["body"] for line in file]
            bodies = [
                b
                for b in bodies
                if isinstance(b, dict) and b.get(member) and "message" in b.get("choices", [{"message": 0}])[0]
            ]
            found = json.loads(
                rig.sql(f"""SELECT json_agg(json_build_array(coalesce(a.text, ''),
                    coalesce(jsonb_array_length(a.tools), 0), a.fault IS NOT DISTINCT FROM 'truncated') ORDER BY n)
                FROM jsonb_array_elements($json${json.dumps(bodies)}$json$) WITH ORDINALITY b(body, n),
                    payonce.provider_chat c, payonce.read_answer(c.rules, jsonb_build_object('output', body)) a
                WHERE c.provider = '{provider}'""")
            )
            self.assertGreater(len(bodies), 30, name)
            print(name, len(bodies))
            for body, answer in zip(bodies, found, strict=True):
                self.assertEqual(tuple(answer), read(body), name)


if __name__ == "__main__":
    testcase.restart_under("with-llama")
    LLAMA = os.environ["LLAMA"]
    unittest.main()
