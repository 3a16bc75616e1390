"""Work belongs to its command, key and server (sql/functions/base/stopped_work.sql)."""

import json
import random
import unittest

from harness import home, processes
from harness.account import counts, finish
from harness.home import KEY, ask
from harness.two_projects import BACKGROUND, OTHER_KEY, Noting, Projects
from mocks.batch_apis import Batches
from mocks.tls_vendor import PNG

QUICK_LOOKUP = "provider openai_chat { find { retry_for = 1 } }\n"


class Ownership(Projects):
    def test_a_named_state_after_a_power_cut(self):
        tags, state = ["tag1 held", "tag2", "tag3"], ("--state", "named")
        self.begin("first", tags, *state)
        self.cut_power()
        self.batch("second", ["tag4"], *state, **self.elsewhere)
        self.h.run("third", *ask("tag5"), more=state, OPENAI_API_KEY=OTHER_KEY)
        self.assertEqual((self.bill(), [r[1] for r in self.other.requests]), (["tag1", "tag5"], ["tag4"]))
        self.batch("first", tags, *state, OPENAI_API_KEY="rotated")
        self.assertEqual(self.bill(), ["tag1", "tag2", "tag3", "tag5"])
        self.assertEqual(self.seen("Authorization", "tag1"), {("POST", f"Bearer {KEY}"), ("GET", "Bearer rotated")})

    def test_vendor_batches_in_a_named_state(self):
        vendor = Batches(lambda *_: {"choices": [{"finish_reason": "stop", "message": {"content": "an answer"}}]})

        class WithBatches(Noting):
            def do_GET(self):
                self.note("first" if self.path.endswith(next(iter(vendor.all), "no batch")) else "other")
                vendor.serve(self, self.body())

            do_POST = do_DELETE = do_GET

        self.addCleanup(setattr, self.vendor, "RequestHandlerClass", Noting)
        self.vendor.RequestHandlerClass, vendor.is_held = WithBatches, True
        self.h.write("half.conf", "provider openai_chat { batch { interval = 0.1  max_rows = 1  max_open = 1 } }\n")
        options = "--half-price", "--settings", "half.conf", "--state", "halves"
        self.start("half1", ["tag1", "tag2"], *options)
        processes.wait(lambda: self.seen("Authorization", "first"), "a poll")
        self.cut_power()
        vendor.is_held = False
        self.batch("half2", ["tag3"], *options, OPENAI_API_KEY=OTHER_KEY)
        self.batch("half1", ["tag1", "tag2"], *options, OPENAI_PROJECT_ID="p")
        self.assertEqual(
            [
                (batch.headers["Authorization"].split()[1], batch.headers["OpenAI-Project"])
                for batch in vendor.all.values()
            ],
            [(KEY, None), (OTHER_KEY, None), (KEY, "p")],
        )
        self.assertEqual(
            self.seen("Authorization", "first") | self.seen("OpenAI-Project", "first"),
            {("GET", f"Bearer {KEY}"), ("GET", None)},
        )

    def test_a_removed_row_that_was_claimed_is_not_bought(self):
        self.kill(self.begin("claimed", ["tag1 held", "tag82"]))
        # A live lease stands for a takeover that has not happened yet.
        holder = self.h.hold()
        self.h.sql("""UPDATE payonce.generation_task SET status = 'RUNNING', lease_token = 0,
            lease_expires_at = 'infinity', lease_owner = (SELECT max(owner) FROM payonce.host_lease
            WHERE owner NOT LIKE 'batch--%' AND expires_at > now()) WHERE input::text LIKE '%tag82%'""")
        self.batch("claimed", ["tag1 held"])
        self.assertEqual(
            self.h.sql("""SELECT status = 'CANCELED' OR cancel_requested_at IS NOT NULL
            FROM payonce.generation_task WHERE input::text LIKE '%tag82%'"""),
            "t",
        )
        finish(holder)

    def test_open_calls_wait_for_their_run(self):
        h = self.h
        self.vendor.gate.clear()
        self.vendor.errors["tag1"].append((500, "server_error"))
        h.run("own", *ask("tag1"))
        h.run("own", "sh", "-c", BACKGROUND, "sh", "tag2 held", more=("--stop",))
        task = json.loads(h.verb("--json", "list", "--job", "own", "--status", "parked"))["id"]
        h.verb("resolve", str(task), "requeue", "--force", "--actor", "ann", "--note", "again")
        h.run("foreign", *ask("tag3"), **self.elsewhere)
        self.assertIn("--new-address", h.run("own", "true", status=1, **self.elsewhere))
        h.run("own", *ask("tag4"), more=("--new-address", "buy"), **self.elsewhere)
        h.await_stop()
        self.assertEqual(([r[1] for r in self.other.requests], h.files_with(OTHER_KEY)), (["tag3", "tag4"], []))
        self.vendor.gate.set()
        out = h.run("own", *ask("tag1"), OPENAI_API_KEY="rotated")
        self.assertIn(self.vendor.charges["tag1"][1], out)
        h.await_stop()
        self.assertEqual(h.verb("list", "--job", "own").count("succeeded"), 3)

    def test_an_open_job_keeps_only_its_own_key(self):
        h = self.h
        self.vendor.gate.clear()
        predict = home.replicate('r models/a/b/predictions -d "$1"', '{"input": {"prompt": "tag1 held"}}')
        h.run("clip", *predict, OPENAI_API_KEY=None, REPLICATE_API_TOKEN=OTHER_KEY, REPLICATE_BASE_URL=self.vendor.url)
        for tag in "tag2", "tag3":
            self.assertEqual(counts(h.run("chat", *ask(tag))), (0, 1))
            self.assertEqual([(h.state / "secrets" / name).exists() for name in ("openai", "replicate")], [False, True])
        self.vendor.gate.set()
        h.await_stop()
        self.assertIn("succeeded", h.verb("list", "--job", "clip"))

    def test_a_batch_at_another_address(self):
        tags = ["tag1 held", "tag2"]
        self.begin("moved", tags)
        self.cut_power()
        out = self.batch("moved", tags, status=1, **self.elsewhere)
        self.assertEqual(self.other.requests, [])
        for _ in range(2):
            self.paste(out, "another one", **self.elsewhere)
        self.assertEqual(sorted(r[:2] for r in self.other.requests), [("POST", "tag1"), ("POST", "tag2")])
        self.assertEqual(self.column("moved"), self.other.charges["tag1"] + self.other.charges["tag2"])
        self.assertNotIn("misread", self.batch("moved", tags))
        self.assertEqual(self.column("moved"), self.vendor.charges["tag1"] + self.vendor.charges["tag2"])

    def test_the_same_server_at_a_new_address(self):
        self.batch("same", ["tag1"])
        out = self.batch("same", ["tag1", "tag2"], status=1, **self.elsewhere)
        for _ in range(2):
            self.paste(out, "the same server", **self.elsewhere)
        self.assertEqual((self.bill(), self.bill(self.other)), (["tag1"], ["tag2"]))
        self.assertIn("replay or buy", self.batch("same", ["tag1"], "--new-address", "yes", status=2))

    def test_advice_to_use_another_folder_buys_nothing(self):
        default = "--prompt", "{{tag}}"
        model = self.batch("trial", ["tag71"], request=default).split("model ")[1].split(",")[0]
        real = "real", ["tag71"], "--dry-run"
        self.assertNotIn("give --out", self.batch(*real, "--model", model, request=default))
        self.assertNotIn("give --out", self.batch(*real, request=default, **self.elsewhere))
        self.assertIn("give --out", self.batch(*real, request=default))

    def test_look_ups_use_the_project_of_the_purchase(self):
        h, tags = self.h, ["tag1 held", "tag2 held"]
        self.begin("project", tags)
        self.h.cut_power()
        h.write("project.env", "OPENAI_ORG_ID=org-made-up\nOPENAI_PROJECT_ID=proj_made_up\n")
        self.start("project", tags, "--env-file", "project.env", "--concurrency", "1")
        processes.wait(lambda: "tag2" in self.vendor.reached, "the second row")
        self.cut_power()
        h.verb("list")
        self.assertEqual(h.files_with(KEY) + h.files_with("proj_made_up"), ["project.env"])
        self.assertIn("OPENAI_PROJECT_ID", self.batch("project", tags, status=1, OPENAI_PROJECT_ID="proj_other"))
        self.assertIn("a plain id", self.batch("project", tags, status=1, OPENAI_PROJECT_ID="{key}\nX: y"))
        self.batch("project", tags, "--env-file", "project.env")
        self.assertEqual(self.bill(), ["tag1", "tag2"])
        self.assertEqual(self.seen("OpenAI-Project", "tag1"), {("POST", None), ("GET", None)})
        self.assertEqual(self.seen("OpenAI-Project", "tag2"), {("POST", "proj_made_up"), ("GET", "proj_made_up")})
        self.assertIn(("POST", "org-made-up"), self.seen("OpenAI-Organization", "tag2"))

    def test_a_workspace(self):
        self.batch(
            "claude",
            ["tag1"],
            provider="anthropic",
            request=("--prompt", "{{tag}}"),
            ANTHROPIC_API_KEY=KEY,
            ANTHROPIC_BASE_URL=self.vendor.url,
            ANTHROPIC_CUSTOM_HEADERS="a: b\r\n Anthropic-Workspace-Id : w_1\r\n",
        )
        self.assertEqual(self.seen("anthropic-workspace-id", "tag1"), {("POST", "w_1")})

    def test_the_remembered_decision_looks_up_first(self):
        h = self.h
        h.write("quick.conf", QUICK_LOOKUP)
        self.vendor.hidden |= {"tag1", "tag2"}
        self.assertIn(
            "2 rows are parked", self.batch("lost", ["tag1 lost", "tag2 lost"], "--settings", "quick.conf", status=1)
        )
        h.verb("rebuy", "yes")
        self.addCleanup(h.verb, "rebuy", "no")
        self.vendor.hidden.remove("tag2")
        self.vendor.errors["tag4"].append((500, "server_error"))
        self.batch("lost", ["tag2 lost", "tag3 lost", "tag4"])
        self.assertEqual(self.bill(), ["tag1", "tag2", "tag3", "tag4", "tag4"])

    def test_the_budget_of_a_batch_does_not_limit_a_run(self):
        self.h.write("budget.conf", "budget own { limit = 5  per = day }\n")
        self.batch("budgeted", ["tag1"], "--settings", "budget.conf")
        self.h.run("passing", "true", more=("--pass", "/v1/vector_stores"))

    def test_an_edited_prompt_section_is_no_misreading(self):
        self.batch("edited", ["tag1"])
        for seed, bought in (1, 2), (2, 3), (1, 3):
            body = json.dumps({"messages": [{"role": "user", "content": "{content}"}], "seed": seed})
            self.h.write("prompt.conf", f"provider openai_chat {{ prompt {{ body = '{body}' }} }}\n")
            self.assertNotIn("misread", self.batch("edited", ["tag1"], "--settings", "prompt.conf"))
            self.assertEqual(len(self.bill()), bought)

    def test_an_own_instance_does_not_pass_the_limit(self):
        self.h.write("own.conf", "retain { content = 7d }\n")
        tags, own = ["tag1 held", "tag2"], ("--settings", "own.conf")
        self.begin("older", tags, *own)
        self.cut_power()
        self.h.verb("budget", "--limit", "3", "--per", "day")
        self.addCleanup(self.h.verb, "budget", "--limit", "none")
        held = self.batch("older", tags, status=1)
        self.assertEqual(self.column("older"), [*self.vendor.charges["tag1"], ""], held)
        refused = self.batch("newer", ["tag3"], *own, "--max-spend", "1", status=1)
        self.assertEqual(self.bill(), ["tag1"])
        for out, limit in [(held, "[23]"), (refused, "1")] * 2:
            self.assertRegex(self.paste(out, "outside that limit"), rf"at most \${limit}\.")
        self.batch("older", tags)
        self.assertEqual(self.bill(), ["tag1", "tag2", "tag3"])

    def test_equal_files_are_two_rows(self):
        def pictures(**contents):
            for name, content in contents.items():
                (self.h.dir / f"{name}.png").write_bytes(PNG + content)

        def batch(*rows, more=()):
            self.h.write("photos.csv", "tag,a,b\n" + "".join(f"{row}\n" for row in rows))
            out = self.batch("photos", "photos.csv", *more)
            self.assertNotIn("misread", out)
            self.assertEqual(len(set(self.column("photos"))), len(rows))

        pictures(mug=b"1", copy=b"1", far=b"1", left=b"2", right=b"3")
        # The long row ends a chunk.
        rest = "tag2 " + "long " * 60000 + ",,", "tag3,@left.png,@right.png", "tag1,@far.png,"
        batch("tag1,@mug.png,", "tag1,@copy.png,", *rest)
        self.assertEqual(self.bill(), ["tag1"] * 3 + ["tag2", "tag3"])
        pictures(renamed=b"1", left=b"3", right=b"2")
        batch("tag1,@renamed.png,", "tag1,@renamed.png,", *rest, more=("--max-tokens", "2000"))
        self.assertEqual(self.bill(), ["tag1"] * 3 + ["tag2", "tag3", "tag3"])

    def test_other_spellings_of_one_input_are_rows_of_their_own(self):
        members = '"seed": 0', '"seed": -0', '"seed": 1, "seed": 0', '"seed": 1.50e1', '"seed": 15.0'
        self.h.write("seeds.jsonl", "".join(f'{{"messages": ["tag1"], {member}}}\n' for member in members))
        for _ in range(2):
            self.batch("seeds", "seeds.jsonl", request=())
            self.assertEqual(sorted(self.column("seeds")), sorted(self.vendor.charges["tag1"]))
            self.assertEqual(len(self.bill()), len(members))

    def test_text_in_a_list_is_text(self):
        chance = random.Random(1)
        letters = 'aä北😀"\\/u0d8\n\x01\x7f'
        values = [["tag1", {"".join(chance.choices(letters, k=9)): "".join(chance.choices(letters, k=2000))}]]
        spelled = json.dumps({"tag": values}).replace("/", "\\/")[:-2] + r', "\u0022\u005C\uD83D\uDE00"]}'
        self.h.write("nested.jsonl", spelled + "\n")
        self.batch("nested", "nested.jsonl")
        text = json.dumps(json.loads(spelled)["tag"], ensure_ascii=False, separators=(",", ":"))
        request = list(self.vendor.jobs.values())[-1]["request"].encode("latin-1")
        self.assertEqual([json.loads(request)["messages"][0]["content"], *self.column("nested", "tag")], [text, text])


if __name__ == "__main__":
    unittest.main(warnings="ignore")
