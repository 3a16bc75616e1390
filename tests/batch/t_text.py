"""Text batches, judged by what the vendor receives and what the user's files hold."""

import base64
import csv
import functools
import io
import json
import re
import unittest
import urllib.parse
import urllib.request

from harness import processes
from harness.testcase import TestCase
from harness.text_rig import TextRig
from mocks.image_vendor import png

GOOD = 'say:{"team": "tech", "urgency": 2}'
FIELDS = "--fields", "team:billing|tech,urgency:integer"
SCHEMA = {
    "type": "object",
    "properties": {"team": {"type": "string", "enum": ["billing", "tech"]}, "urgency": {"type": "integer"}},
    "required": ["team", "urgency"],
    "additionalProperties": False,
}


def setUpModule():
    global rig
    rig = TextRig("""kind any { provider = openai_chat concurrency = 4 }
        kind mini { provider = openai_chat model = "gpt-4o" models = {"gpt-4o-*"} }
        kind unset { provider = anthropic_batch model = "m" }""")
    rig.serve("state")
    unittest.addModuleCleanup(rig.stop)
    rig.write("a.jpg", png(b"a"))
    rig.write("b.pdf", b"%PDF-1.4\n")


def sheet(*rows, **options):
    text = io.StringIO()
    csv.writer(text, **options).writerows(rows)
    return text.getvalue()


def chat(text, **more):
    return {"messages": [{"role": "user", "content": text}], **more}


def lines(*rows):
    return "".join(json.dumps(row) + "\n" for row in rows)


class Case(TestCase):
    def setUp(self):
        self.out = rig.dir / self._testMethodName
        rig.bought.clear()

    def batch(self, rows, *args, kind="chat", status=0):
        rig.write("rows", rows)
        return rig.verb("batch", kind, "rows", "--out", self.out, "--yes", *args, status=status)

    def ask(self, texts, *args, **options):
        rows = sheet(["Id", "Ticket Text"], *enumerate(texts))
        return self.batch(rows, "--prompt", "{{ticket text}}", *args, **options)

    def column(self, name):
        return [row[name] for row in rig.results(self.out).values()]


class Answers(Case):
    def test_each_api(self):
        data = base64.b64encode(png(b"a")).decode()
        uri, pdf = "data:image/png;base64," + data, "JVBERi0xLjQK"
        text = "Sort " + GOOD
        wanted = {
            "chat": {
                "messages": [
                    {"role": "system", "content": "Be 1"},
                    {
                        "role": "user",
                        "content": [
                            {"type": "text", "text": text},
                            {"type": "image_url", "image_url": {"url": uri}},
                            {
                                "type": "file",
                                "file": {"filename": "document.pdf", "file_data": "data:application/pdf;base64," + pdf},
                            },
                        ],
                    },
                ],
                "response_format": {
                    "type": "json_schema",
                    "json_schema": {"name": "answer", "strict": True, "schema": SCHEMA},
                },
            },
            "responses": {
                "instructions": "Be 1",
                "text": {"format": {"type": "json_schema", "name": "answer", "strict": True, "schema": SCHEMA}},
            },
            "claude": {
                "system": "Be 1",
                "max_tokens": 16000,
                "messages": [
                    {
                        "role": "user",
                        "content": [
                            {"type": "text", "text": text},
                            {"type": "image", "source": {"type": "base64", "media_type": "image/png", "data": data}},
                            {
                                "type": "document",
                                "source": {"type": "base64", "media_type": "application/pdf", "data": pdf},
                            },
                        ],
                    }
                ],
                "output_config": {"format": {"type": "json_schema", "schema": SCHEMA}},
            },
            "gemini": {
                "systemInstruction": {"parts": [{"text": "Be 1"}]},
                "contents": [
                    {
                        "role": "user",
                        "parts": [
                            {"text": text},
                            {"inlineData": {"mimeType": "image/png", "data": data}},
                            {"inlineData": {"mimeType": "application/pdf", "data": pdf}},
                        ],
                    }
                ],
                "generationConfig": {"responseMimeType": "application/json", "responseJsonSchema": SCHEMA},
            },
        }
        rows = [
            ["n", "Text", "Photo", "Scan"],
            ["1", GOOD, "@a.jpg", "b.pdf"],
            *[
                [str(n), text, "", ""]
                for n, text in enumerate(
                    [
                        'cut say:{"team":',
                        "refuse say:",
                        'say:{"team": "x", "urgency": 1}',
                        "say:hello",
                        'say:{"team": "tech"}',
                        "say: ",
                    ],
                    2,
                )
            ],
        ]
        rig.write("prompt.txt", "\ufeffSort {{Text}}\r\n".encode())
        for kind, request in wanted.items():
            with self.subTest(kind):
                self.out = rig.dir / kind
                rig.bought.clear()
                summary = json.loads(
                    self.batch(
                        sheet(*rows),
                        "--prompt",
                        "@prompt.txt",
                        "--system",
                        "Be {{n}}",
                        *FIELDS,
                        "--attach",
                        "Scan",
                        "--json",
                        kind=kind,
                        status=1,
                    )
                )
                sent = next(r for r in rig.bought if "Be 1" in json.dumps(r))
                self.assertEqual({key: sent[key] for key in request}, request)
                self.assertEqual((summary["succeeded"], summary["unusable"]), (1, 6))
                self.assertEqual(
                    self.column("status"),
                    ["succeeded", "truncated", "refused", "invalid", "invalid", "invalid", "empty"],
                )
                self.assertIn("urgency is missing", self.column("error")[5])
                self.assertEqual(
                    rig.answers(self.out),
                    [
                        rows[0] + ["team", "urgency"],
                        ["1", GOOD, "'@a.jpg", "b.pdf", "tech", "2"],
                        *[[cell.strip() for cell in row] + ["", ""] for row in rows[2:]],
                    ],
                )
                first, cut, *_ = rig.typed(self.out)
                self.assertEqual(first, dict(zip(rows[0], rows[1], strict=True), team="tech", urgency=2))
                self.assertIn("truncated", cut["error"])
                self.assertIn("eam", json.dumps(cut["response"]))
                self.assertEqual(
                    {p.name for p in self.out.glob("[!.]*")}, {"answers.csv", "answers.jsonl", "results.csv"}
                )

    def test_text_stays_text(self):
        texts = ["=1+1", "+cmd", "@SUM(1)", "-2+3", "-4", 'a,"b"\nc', "Grüße", "<think>x</think>\nyes"]
        self.batch(
            sheet(["Name", "answer"], *[["Ann", "say:" + text] for text in texts]),
            "--prompt",
            "{{answer}}",
            kind="local",
        )
        header, *rows = rig.answers(self.out)
        self.assertEqual(header, ["Name", "answer", "answer_2"])
        self.assertEqual([row[2] for row in rows], ["'" + t for t in texts[:4]] + texts[4:-1] + ["yes"])
        self.assertEqual([row["answer_2"] for row in rig.typed(self.out)], [*texts[:-1], "yes"])
        self.assertEqual(self.column("name")[:2], ["Ann", "Ann (line 3)"])

    def test_edited_answers_are_kept(self):
        self.ask(["say:a"])
        self.ask(["say:a", "say:b"])
        self.assertFalse((self.out / "replaced").exists())
        (self.out / "answers.csv").write_text("my notes")
        self.ask(["say:a"])
        self.assertEqual((self.out / "replaced/1-answers.csv").read_text(), "my notes")

    def test_semicolons_are_kept(self):
        self.batch("t\nsay:a, b\n", "--prompt", "{{t}}")
        self.assertEqual(rig.answers(self.out)[1], ["say:a, b", "a, b"])
        self.batch('id;t\n1;"say:{""p"": -0.5}"\n', "--prompt", "{{t}}", "--fields", "p:number")
        self.assertEqual(rig.answers(self.out, ";")[1][2], "-0,5")

    def test_schema_and_settings(self):
        rig.write(
            "s.json",
            json.dumps(
                {
                    "type": "object",
                    "required": ["tags"],
                    "properties": {
                        "tags": {"type": "array", "maxItems": 2, "items": {"$ref": "#/$defs/tag"}},
                        "note": {"anyOf": [{"type": "string", "pattern": r"\p{L}"}, {"type": "null"}]},
                    },
                    "$defs": {"tag": {"type": "string", "pattern": "^[a-z]+$"}},
                }
            ),
        )
        answers = [
            '```json\n{"tags": ["a"], "note": "x"}\n```',
            '{"tags": ["A"]}',
            '{"tags": ["a", "b", "c"]}',
            '{"tags": [], "note": 1}',
            "[]",
        ]
        self.ask(
            ["say:" + a for a in answers],
            "--schema",
            "s.json",
            "--set",
            "service_tier=flex",
            "--set=seed={{Id}}",
            "--set",
            "metadata.a=b",
            "--set",
            "temperature=0",
            status=1,
        )
        sent = min(rig.bought, key=lambda r: r["seed"])
        self.assertEqual(
            (sent["service_tier"], sent["seed"], sent["temperature"], sent["metadata"]["a"]), ("flex", 0, 0, "b")
        )
        self.assertEqual(sent["response_format"]["json_schema"]["schema"]["required"], ["tags", "note"])
        self.assertEqual(rig.typed(self.out)[0]["tags"], ["a"])
        for error, why in zip(
            self.column("error"), ["^$", r"tags\[0\].*pattern", "maxItems", "note is 1", '"type"'], strict=True
        ):
            self.assertRegex(error, why)

    def test_plain_meanings(self):
        plain = [
            '{"team": "Tech ", "urgency": 2}',
            'Sure [1]! {"team": "tech", "urgency": 2} Anything else?',
            'Here:\n```json\n{"team": "TECH", "urgency": 2}\n```',
            'Hm, {"team": 1}? </think> ' + GOOD[4:],
            r'{"team": "tech", "urgency": 2, "x": "\u0000 \ud83d \ude00 </think>"}',
            'So {"team": "tech", "urgency": 2, "x": "a\n} \\" b"}',
        ]
        unclear = [
            '{"team": "tech", "urgency": 2} or {"team": "billing", "urgency": 2}',
            '{"team": "technical", "urgency": 2}',
            'So {"a": {"team": "tech", "urgency": 2}',
        ]
        self.ask(["say:" + text for text in plain + unclear], *FIELDS, kind="local", status=1)
        self.assertEqual(
            [(row["team"], row["urgency"]) for row in rig.typed(self.out)],
            [("tech", 2)] * len(plain) + [(None, None)] * len(unclear),
        )
        self.ask(
            ["say:Hm.</think> Übel", "say:not übel", "say:Ab", "say:AB"],
            "--fields",
            "t:übel|ab|AB",
            kind="local",
            status=1,
        )
        self.assertEqual([row["t"] for row in rig.typed(self.out)], ["übel", None, None, "AB"])
        self.ask([r'say:{"t": "\\u0000\u0000\ud83d\ude00\ud83d"}', "say:I cannot."], "--fields", "t", status=1)
        self.assertEqual([row["t"] for row in rig.typed(self.out)], ["\\u0000\ufffd😀\ufffd", None])
        self.ask(["say:Hm.\n</think>\n\nbilling"], kind="local")
        self.assertEqual(rig.typed(self.out)[0]["answer"], "billing")

    def test_output_limit(self):
        for kind, path in {
            "chat": "max_completion_tokens",
            "responses": "max_output_tokens",
            "claude": "max_tokens",
            "gemini": "generationConfig.maxOutputTokens",
            "local": "max_tokens",
            "fast": "max_completion_tokens",
            "bedrock": "inferenceConfig.maxTokens",
        }.items():
            self.ask([GOOD], *FIELDS, "--max-tokens", 77, kind=kind)
            self.assertEqual(functools.reduce(dict.get, path.split("."), rig.bought[-1]), 77, kind)
        self.ask(["say:a"], "--max-tokens", 77, kind="embed", status=1)
        self.assertIn("--set", rig.stderr)

    def test_higher_limit_buys_only_truncated_rows(self):
        texts = ["say:whole", "cut say:half"]
        self.assertIn("--max-tokens", self.ask(texts, "--max-tokens", 5, kind="claude", status=1))
        self.ask(texts, "--max-tokens", 50, kind="claude", status=1)
        self.ask(texts, "--max-tokens", 500, "--retry", kind="claude", status=1)
        rig.verb("hold", "claude", "--note", "test")
        self.ask([*texts, "say:queued"], "--max-tokens", 6, "--no-wait", kind="claude")
        self.ask([*texts, "say:queued"], "--max-tokens", 60, "--no-wait", kind="claude")
        rig.verb("release", "claude")
        self.ask([*texts, "say:queued"], "--max-tokens", 60, kind="claude", status=1)
        self.assertEqual([r["max_tokens"] for r in rig.bought], [5, 5, 500, 60])

    def test_two_documents(self):
        args = "t,a,b\nsay:x,@b.pdf,@b.pdf\n", "--prompt", "{{t}}"
        self.batch(*args, kind="bedrock")
        self.batch(*args, kind="mistral")
        bedrock, mistral = (r["messages"][0]["content"][1:] for r in rig.bought)
        self.assertEqual([part["document"]["name"] for part in bedrock], ["document", "document 2"])
        self.assertEqual(
            mistral[0], {"type": "document_url", "document_url": "data:application/pdf;base64,JVBERi0xLjQK"}
        )

    def test_models_that_take_no_schema(self):
        for kind, model, member, wanted in [
            ("fast", "openai/gpt-oss-20b", "response_format", "json_schema"),
            ("fast", "llama-3.3-70b-versatile", "response_format", "json_object"),
            ("bedrock", "us.amazon.nova-micro-v1:0", "toolConfig", "toolChoice"),
            ("bedrock", "us.anthropic.claude-sonnet-5-5", "toolConfig", "null"),
        ]:
            self.ask([GOOD], *FIELDS, "--model", model, kind=kind)
            self.assertIn(wanted, json.dumps(rig.bought[-1].get(member)))
            self.assertEqual("Answer with JSON" in json.dumps(rig.bought[-1]), wanted in ("json_object", "null"))

    def test_json_mode_without_a_schema(self):
        self.ask([GOOD], *FIELDS, kind="deep")
        self.assertEqual(rig.bought[0]["response_format"], {"type": "json_object"})
        self.assertIn('"billing"', rig.bought[0]["messages"][0]["content"])

    def test_embeddings(self):
        self.ask(["say:abc"], kind="embed")
        self.assertEqual(rig.typed(self.out), [{"Id": "0", "Ticket Text": "say:abc", "embedding": [3, -0.25]}])
        self.ask(["say:abc"], *FIELDS, kind="embed", status=1)
        self.assertIn("does not take --fields", rig.stderr)

    def test_files_without_a_prompt(self):
        self.batch(
            lines(
                *[chat(t, name=n) for n, t in [("answers", "say:hi"), ("b", 'tool say:{"x": 1}'), ("c", "cut say:so")]]
            ),
            kind="claude",
            status=1,
        )
        self.assertEqual(
            [(self.out / n).read_text() for n in ("answers.txt", "b.txt", "b~2.json", "c.txt")],
            ["hi", "I will.", '{"x": 1}', "so"],
        )
        self.assertEqual(self.column("status"), ["succeeded", "succeeded", "truncated"])
        self.assertEqual([row["answer"] for row in rig.typed(self.out)], ["hi", {"x": 1}, None])

    def test_steps_take_answers(self):
        def step(text):
            return {"kind": "gemini", "input": {"contents": [{"parts": [{"text": text}]}]}}

        def take(name, **more):
            return {"kind": "chat", "input": chat({"from": name, "as": "answer", **more})}

        rig.write(
            "job.json",
            json.dumps(
                {
                    "steps": {
                        "a": step('say:{"t": "tide"}'),
                        "cut": step("cut say:so"),
                        "whole": take("a"),
                        "part": take("a", at="/t"),
                        "none": take("cut"),
                    }
                }
            ),
        )
        job = int(rig.verb("job", "job.json"))
        rig.verb("watch", "--job", job, status=1)
        self.assertEqual(
            {r["messages"][0]["content"] for r in rig.bought if "messages" in r}, {'{"t": "tide"}', "tide"}
        )
        self.assertIn("truncated", rig.sql("SELECT detail FROM payonce.generation_task WHERE step = 'none'"))

    def test_streams_have_answers(self):
        events = [
            {"choices": [{"delta": {"content": text}, "finish_reason": stop}]}
            for text, stop in [("Hel", None), ("lo", "length")]
        ]
        result = {
            "output": {},
            "stream": "".join(f"data: {json.dumps(e)}\r\n\r\n" for e in events) + "data: [DONE]\n\n",
        }
        self.assertEqual(
            rig.sql(f"""SELECT text, fault FROM payonce.provider_chat, payonce.read_answer(
            rules, '{json.dumps(result)}') WHERE provider = 'openai_chat'"""),
            "Hello|truncated",
        )

    def test_console(self):
        job = json.loads(self.ask([GOOD, "cut say:<b>"], *FIELDS, "--json", kind="responses", status=1))["job"]
        url = urllib.parse.urlsplit(rig.console)
        login = base64.b64encode(f"{url.username}:{url.password}".encode()).decode()

        def page(path):
            with urllib.request.urlopen(
                urllib.request.Request(
                    f"http://{url.hostname}:{url.port}{path}", headers={"Authorization": "Basic " + login}
                )
            ) as response:
                return response.read().decode()

        self.assertRegex(
            page(f"/job/{job}"), "<th>team</th><th>urgency</th>.*&lt;b&gt;.*truncated.*>tech</td>.*>2</td>"
        )
        self.assertNotIn(">tech</td>", page(f"/job/{job}?status=unusable"))
        self.assertIn("stop reason max_output_tokens\n\n&lt;b&gt;", page(f"/task/{self.column('task')[1]}"))


class Orders(Case):
    def test_limit_then_all(self):
        texts = [f"say:row {n}" for n in range(10)]
        shown = self.ask(texts, "--limit", 2)
        self.assertRegex(
            shown, r"(?s)1 +succeeded +[^\n]*0 +row 0\n2 +succeeded +[^\n]*1 +row 1\n.*10 rows: about \$0.035"
        )
        self.assertEqual((len(rig.bought), len(rig.answers(self.out))), (2, 3))
        self.assertIn("8 tasks", self.ask(texts))
        self.ask(texts, "--limit", 1)
        self.assertEqual((len(rig.bought), len(rig.answers(self.out))), (10, 11))

    def test_limit_holds_back_the_queue(self):
        texts = [f"say:queued {n}" for n in range(5)]
        rig.verb("hold", "chat", "--note", "test")
        self.ask(texts, "--no-wait")
        self.ask(texts, "--no-wait", "--limit", 2)
        rig.verb("release", "chat")
        self.ask(texts, "--limit", 2)
        self.assertEqual(len(rig.bought), 2)
        self.ask(texts)
        self.assertEqual(len(rig.bought), 5)

    def test_redo_buys_once(self):
        texts = ["say:a#", "say:b#", "say:c#"]
        for args, wanted in [
            ((), "a1 b1 c1"),
            (("--redo", "1,3", "--dry-run"), "a1 b1 c1"),
            (("--redo", "1, 3"), "a2 b1 c2"),
            (("--redo", "1", "--redo", "3"), "a2 b1 c2"),
            ((), "a2 b1 c2"),
            (("--redo", "1"), "a3 b1 c2"),
        ]:
            self.ask(texts, *args)
            self.assertEqual(" ".join(row["answer"] for row in rig.typed(self.out)), wanted, args)
        self.assertEqual((len(rig.bought), self.column("cost")[0]), (6, "0.0105"))
        self.ask(texts, "--redo", "2,9", status=1)
        self.assertIn('no row has the name "9"', rig.stderr)

    def test_redo_of_steps(self):
        template = json.dumps(
            {
                "steps": {
                    "z": {"kind": "chat", "input": chat("say:say:{{t}}#")},
                    "a": {"kind": "chat", "input": chat({"from": "z", "as": "answer"})},
                }
            }
        )
        for args, wanted in [((), "s1"), (("--redo", "x"), "s2"), ((), "s2")]:
            self.batch("name,t\nx,s\n", "--template", template, *args)
            self.assertEqual((self.out / "x.txt").read_text(), wanted)
        self.assertEqual(len(rig.bought), 4)

    def test_retry_takes_unusable_rows(self):
        args = ['say:{"n": #}', 'say:{"n": 2}'], "--fields", "n:2|5"
        self.ask(*args, status=1)
        self.ask(*args, status=1)
        self.ask(*args, "--retry")
        self.assertEqual(len(rig.bought), 3)

    def test_answers_appear_while_others_wait(self):
        self.ask(["say:early"])
        (self.out / "answers.csv").unlink()
        rig.write("rows", "t\nsay:late\nsay:early\n")
        rig.verb("hold", "chat", "--note", "test")
        with rig.payonce("batch", "chat", "rows", "--out", self.out, "--yes", "--prompt", "{{t}}") as process:
            processes.wait((self.out / "answers.csv").exists)
            self.assertEqual(rig.answers(self.out)[1:], [["say:early", "early"]])
            rig.verb("release", "chat")
            process.communicate()
        self.assertEqual([row[1] for row in rig.answers(self.out)], ["answer", "late", "early"])


class Kept(Case):
    def purge(self):
        rig.sql(f"SELECT count(*) FROM payonce.purge_content('{{{','.join(self.column('task'))}}}')")

    def replaced(self):
        return [
            [json.loads(s)["answer"] for s in path.read_text().splitlines()]
            for path in sorted(self.out.glob("replaced/*.jsonl"))
        ]

    def test_purged_rows_keep_their_cells(self):
        self.ask([GOOD, GOOD.replace("2", "3")], *FIELDS)
        self.purge()
        for _ in range(2):
            self.batch(
                sheet(
                    ["team", "Ticket Text"], ["new", GOOD.replace("2", "4")], ["b", GOOD.replace("2", "3")], ["a", GOOD]
                ),
                "--prompt",
                "{{ticket text}}",
                *FIELDS,
            )
            self.assertEqual(
                [[row[0], *row[2:]] for row in rig.answers(self.out)],
                [["team", "team_2", "urgency"], ["new", "tech", "4"], ["b", "tech", "3"], ["a", "tech", "2"]],
            )
            self.assertEqual([row["urgency"] for row in rig.typed(self.out)], [4, 3, 2])
        self.assertEqual((len(rig.bought), self.column("status")), (3, ["succeeded"] * 3))
        self.assertFalse((self.out / "replaced").exists())

    def test_purged_embeddings_and_files(self):
        self.ask(["say:abc"], kind="embed")
        self.purge()
        self.ask(["say:abc", "say:d"], kind="embed")
        self.assertEqual([row["embedding"][0] for row in rig.typed(self.out)], [3, 1])
        self.out = rig.dir / "purged-files"
        self.batch(lines(chat("say:hi", name="a")))
        self.purge()
        self.batch(lines(chat("say:hi", name="a"), chat("say:ho", name="b")))
        self.assertEqual((self.column("file"), (self.out / "a.txt").read_text()), (["a.txt", "b.txt"], "hi"))
        (self.out / "a.txt").unlink()
        self.batch(lines(chat("say:hi", name="a"), chat("say:ho", name="b")))
        self.assertEqual(rig.typed(self.out)[0]["answer"], "hi")

    def test_displaced_answers_move_and_return(self):
        texts = ["say:a", "say:b"]
        self.ask(texts)
        self.purge()
        self.assertIn("/replaced", self.batch(sheet(["t"], *zip(texts)), "--prompt", "{{t}}!", "--limit", 1))
        self.assertEqual(self.replaced(), [["a", "b"]])
        self.ask(texts)
        self.assertEqual([row[2] for row in rig.answers(self.out)], ["answer", "a", "b"])
        self.ask(texts[1:])
        self.assertEqual((self.replaced(), len(rig.bought)), ([["a", "b"], ["a!"], ["a", "b"]], 3))
        self.assertEqual(len(list(self.out.glob("replaced/*.csv"))), 3)

    def test_purged_row_without_a_copy(self):
        self.ask(["say:x#"])
        self.purge()
        (self.out / "answers.jsonl").unlink()
        shown = self.ask(["say:x#", "say:y"], status=1)
        self.assertEqual(self.column("status"), ["purged", "succeeded"])
        self.assertIn("x1", (self.out / "replaced/1-answers.csv").read_text())
        self.ask(["say:x#", "say:y"], *re.search("(--redo) (.*) --yes", shown).groups())
        self.assertEqual([row["answer"] for row in rig.typed(self.out)], ["x2", "y"])


class Meaning(Case):
    def test_own_model(self):
        row = chat("hi", model="gpt-4o-mini")
        literal = f"'{json.dumps(row)}'"
        self.batch(lines(row, row), status=1)
        self.assertRegex(rig.stderr, r"(?s)line 1: .*gpt-4o-mini.*only gpt-4o.*line 2")
        self.batch(lines(row), "--model", "gpt-4o", kind="mini", status=1)
        rig.verb("enqueue", "chat", json.dumps(row), status=1)
        self.assertIn("gpt-4o-mini", rig.sql(f"SELECT payonce.enqueue('chat', {literal})", 1))
        job = json.dumps({"steps": {"a": {"kind": "chat", "input": row}}})
        self.assertIn("step a", rig.sql(f"SELECT payonce.enqueue_job('{job}')", 1))
        self.assertEqual(rig.bought, [])
        self.batch(lines(row), kind="mini")
        self.batch(lines(row), kind="any")
        rig.verb("enqueue", "mini", json.dumps(row), "--wait")
        self.assertEqual([r["model"] for r in rig.bought], ["gpt-4o-mini"] * 3)

    def test_order_from_before_the_kind_was_known(self):
        literal = "'" + json.dumps(chat("hi", model="gpt-4o-mini")) + "'"
        for kind, status in ("mini", 0), ("chat", 1):
            task = rig.sql(f"""SELECT payonce.add_task('{kind}', {literal}, NULL, 'early {kind}', 100,
                NULL, NULL, NULL, NULL, NULL, NULL)""")
            rig.verb("watch", task, status=status)
            self.assertEqual(rig.sql(f"SELECT payonce.enqueue('{kind}', {literal}, NULL, 'early {kind}')"), task)
        self.assertIn("gpt-4o-mini", rig.sql(f"SELECT detail FROM payonce.generation_task WHERE id = {task}"))
        rig.verb("retry", task, "--yes", status=1)
        self.assertEqual([r["model"] for r in rig.bought], ["gpt-4o-mini"])

    def test_bought_rows_stay_bought(self):
        rows = lines(chat("hi", model="gpt-4o-mini"))
        rig.sql("UPDATE payonce.kind SET models = '{*}' WHERE kind = 'chat'")
        self.batch(rows)
        rig.sql("UPDATE payonce.kind SET models = NULL WHERE kind = 'chat'")
        self.assertIn("nothing new", self.batch(rows))

    def test_request_files(self):
        rows = lines(
            *[
                {
                    "custom_id": n,
                    "method": "POST",
                    "url": "/v1/chat/completions",
                    "body": chat("say:" + n, model="gpt-4o-mini"),
                }
                for n in ("q1", "q2")
            ]
        )
        self.batch(rows, kind="embed", status=1)
        self.assertIn("sends to /embeddings", rig.stderr)
        self.batch(rows, kind="mini")
        self.assertEqual((self.out / "q2.txt").read_text(), "q2")
        self.assertEqual([set(r) - {"store", "metadata"} for r in rig.bought], [{"model", "messages"}] * 2)

    def test_geminis_request_files(self):
        request = {"contents": [{"parts": [{"text": "say:a"}]}], "generationConfig": {"temperature": 0}}
        rows = lines({"key": "g1", "request": request})
        self.batch(rows, status=1)
        self.assertNotIn("{{request}}", rig.stderr)
        for _ in range(2):
            self.batch(rows, kind="gemini")
            self.assertEqual((rig.bought, (self.out / "g1.txt").read_text()), ([request], "a"))

    def test_a_column_named_request_can_be_a_prompt(self):
        self.batch(lines({"key": "a", "request": "say:a"}), kind="gemini", status=1)
        self.assertIn("--prompt '{{request}}'", rig.stderr)
        self.batch(lines({"key": "a", "request": {"contents": []}}), "--prompt", "{{request}}", kind="gemini")
        self.assertEqual(json.loads(rig.bought[0]["contents"][0]["parts"][0]["text"]), {"contents": []})

    def test_rows_that_are_not_meant(self):
        for rows, args, status, why in [
            ("prompt\nhi\n", (), 1, 'line 2: the API needs "messages", so --prompt is missing'),
            ("a\n1\n", ("--prompt", "{{a}}", "--set", "image_url=a.jpg"), 1, "the provider cannot read"),
            ("a,b\n1,\n2,#REF!\n", ("--prompt", "x {{b}}"), 1, "(?s)line 2: .*empty.*line 3: .*formula"),
            ("a,b\n1,2\n", ("--prompt", "{{c}}"), 1, "the columns are a, b"),
            ("a\n1\n", ("--prompt", "hi"), 1, "no {{column}}"),
            ("a\n@no.png\n", ("--prompt", "{{a}}"), 1, "no.png"),
            ("a\n1\n", ("--prompt", "{{a}}", "--fields", "x:colour"), 2, "the types are"),
            ("a\n1\n", ("--prompt", "{{a}}", "--fields", "x,x"), 2, "twice"),
            ("a\n1\n", ("--prompt", "{{a}}", "--schema", '{"x": "string"}'), 2, "not a JSON Schema"),
            ("a\n1\n", ("--prompt", "{{a}}", "--set", "x"), 2, "NAME=VALUE"),
            ("a\n1\n", FIELDS, 2, "(?s)--prompt is missing.*--prompt '{{a}}'"),
            ("a,Photo\n1,a.jpg\n", ("--prompt", "{{a}}", "--dry-run"), 0, "--attach Photo"),
            ("a,Model\n1,o3\n", ("--prompt", "{{a}}", "--dry-run"), 0, '"model":"{{Model}}"'),
        ]:
            self.batch(rows, *args, status=status)
            self.assertRegex(rig.stderr, why)
        self.batch("Prompt,Photo\na mug,a.jpg\n", "--dry-run", kind="fal", status=1)
        self.assertIn("--attach Photo", rig.stderr)
        self.assertEqual(rig.bought, [])

    def test_a_file_that_cannot_be_attached(self):
        for name in "c.docx", "c.txt", "c.markdown", "README":
            rig.write(name, "the contract")
        rows = "a,b,c,d,e,f,g\n@c.docx,@c.txt,@c.markdown,@README,c.txt,@ann.lee,b.pdf\n"
        prompt = "--prompt", " ".join("{{%s}}" % column for column in "abcdefg")
        for cell in "@c.docx", "@c.txt", "@c.markdown", "c.txt":
            self.batch(f"a\n{cell}\n", "--prompt", "{{a}}", status=1)
            self.assertIn("cannot attach that type for this provider; if the file has text, put that", rig.stderr)
            self.assertNotIn("--attach", rig.stderr)
        self.batch(rows, "--prompt", "{{f}}", "--dry-run")
        warnings = dict(re.findall(r"the column (\w) names an existing file, which is not attached; (.*)", rig.stderr))
        self.assertEqual(warnings.pop("g"), "--attach g attaches it")
        refusal = "--prompt cannot attach that type for this provider; if the file has text, put that into the cell"
        self.assertEqual(warnings, dict.fromkeys("abcde", refusal))
        self.batch(rows, *prompt, "--paths-as-text")
        # The request is the one that earlier releases sent, so its row stays bought.
        self.assertEqual([r["messages"][0]["content"] for r in rig.bought], [rows.split()[1].replace(",", " ")])
        for _ in range(2):
            self.batch(rows, *prompt, "--attach", "g", "--text", "a,b,c,d,e")
            self.assertNotIn("existing file", rig.stderr)
            self.assertEqual(len(rig.bought), 2)
        self.assertIn("JVBERi0xLjQK", json.dumps(rig.bought[1]))

    def test_quotes_in_a_tsv(self):
        cells = ["a kite", '"OPEN" on a shutter', '"a heron"']
        self.batch("id\tt\n" + "".join(f"{n}\t{c}\n" for n, c in enumerate(cells)), "--prompt", "{{t}}")
        self.assertEqual([row["t"] for row in rig.typed(self.out)], cells)

    def test_batch_api_concurrency(self):
        self.assertEqual(rig.sql("SELECT kinds->'unset' FROM payonce.host"), "1000")

    def test_dates_and_gaps_in_a_bill(self):
        rig.write("bill.csv", "date,model,amount\n02/12/2026,m,1\n13/12/2026,m,2\n14/12/2026,m,\n")
        self.assertRegex(
            rig.verb("reconcile", "openai_chat", "bill.csv"), "(?s)line 4: the amount is empty.*2026-12-02"
        )

    def test_deliveries(self):
        self.addCleanup(rig.sql, "DELETE FROM payonce.kind WHERE kind = 'webhook-x'")
        rig.sql("INSERT INTO payonce.kind (kind, by_host, events) VALUES ('webhook-x', 'x', '{task.succeeded}')")
        rig.verb("enqueue", "chat", json.dumps(chat("hi")), "--dedupe", "order-7", "--wait")
        self.assertIn("webhook-x", rig.verb("list"))
        in_console = (
            "SELECT DISTINCT kind FROM payonce.find_tasks(NULL, %s, NULL, NULL, NULL, NULL, NULL, NULL, 9, true)"
        )
        self.assertNotIn("webhook-x", rig.sql(in_console % "NULL"))
        self.assertIn("webhook-x", rig.sql(in_console % "'webhook-x'"))
        self.assertEqual(
            rig.sql("SELECT input #>> '{data,dedupe_key}' FROM payonce.generation_task WHERE kind = 'webhook-x'"),
            "order-7",
        )


if __name__ == "__main__":
    unittest.main()
