"""A new user's first commands, without a configuration.  Each error's advice is pasted."""

import json
import random
import re
import sys
import unittest

from harness import run_rig
from harness.account import finish, finish_both, last_counts
from harness.testcase import TestCase

KEY = run_rig.KEYS["OPENAI_API_KEY"]
ASK = (
    """
import json, os, sys, urllib.request
body = {"model": "gpt-4o", "messages": [{"role": "user", "content": sys.argv[1]}]}
urllib.request.urlopen(urllib.request.Request(
    os.environ["OPENAI_BASE_URL"] + "/chat/completions", json.dumps(body).encode(),
    {"Authorization": "Bearer " + os.environ["OPENAI_API_KEY"], "Content-Type": "application/json"})).read()
print("other:", os.environ.get("OTHER"))""".replace("\n    ", " ")
    .strip()
    .replace("\n", "; ")
)


def payonce(*words, status=0, keys=("OPENAI_API_KEY",), **variables):
    return finish_both(site.payonce(*words, keys=keys, **variables), status)


def paste(said, status=0, keys=("OPENAI_API_KEY",), more=""):
    (command,) = re.findall(r"(?m)^    ((?:cd .*)?\S*payonce .*)$", said)
    return finish_both(site.start("sh", "-c", command + more, keys=keys), status)


def models(*words, **options):
    return [json.loads(line) for line in payonce("models", "--json", *words, **options)[0].splitlines()]


def sheet(name, *tags):
    (site.top / f"{name}.csv").write_text("text\n" + "\n".join(tags))
    return f"{name}.csv", "--out", name, "--prompt", "Rate {{text}}", "--yes"


class Case(TestCase):
    def dotenv(self, text):
        (site.top / ".env").write_bytes(text if isinstance(text, bytes) else text.encode())
        self.addCleanup((site.top / ".env").unlink, missing_ok=True)


class Help(Case):
    def test_the_example_of_a_batch_works(self):
        out, _ = payonce("--help")
        self.assertEqual(re.findall(r"(?m)^  ([a-z]+) ", out)[:2], ["run", "batch"])
        (site.top / "tickets.csv").write_text("ticket\ntag1\n")
        example = re.search(r"(?m)^    payonce (batch .*\\\n.*)$", out)[1]
        _, err = paste(f"    {site.top}/bin/payonce {example} --yes".replace("\\\n", ""))
        self.assertIn("openai_chat, model gpt-5.4-mini", err)
        self.assertEqual(len(site.vendor.charges["tag1"]), 1)


class Screen(Case):
    def test_the_help_fits_and_all_has_the_rest(self):
        for verb, rare in ((), "waive"), (("run",), "--rebuy-total"), (("batch",), "--encoding"):
            short, whole = payonce(*verb, "--help")[0], payonce("help", *verb, "--all")[0]
            self.assertLess(len(short.splitlines()), 40)
            self.assertLessEqual(max(map(len, (short + whole).splitlines())), 80)
            self.assertEqual((rare in short, rare in whole, "--max-spend" in short), (False, True, True))
            for words in ("--help", "--all"), ("--all", "-h"):
                self.assertEqual(payonce(*verb, *words)[0], whole)
        other = payonce("help", "--all")[0].partition("Other:")[2]
        self.assertEqual(re.findall(r"(?m)^  ([a-z]+) ", other), ["version", "help"])

    def test_the_man_pages_have_each_verb_and_option(self):
        def page(name):
            return re.sub(r"\\f[BIRP]", " ", (run_rig.TEST_DIR / "../../doc" / name).read_text()).replace("\\-", "-")

        def options(text):
            return set(re.findall(r"--[a-z][a-z-]*", text))

        verbs = re.findall(r"(?m)^  ([a-z]+) ", payonce("help", "--all")[0])
        self.assertGreater(len(verbs), 30)
        entries = re.sub(r"(?s)\.RS\n.*?\.RE\n", lambda inner: inner[0].replace(".TP", ""), page("payonce.1")).split(
            ".TP\n"
        )
        missing = {}
        for verb in verbs:
            text = "".join(entry for entry in entries if re.match(rf"(\.B[IR]?)?[ \"]+(\w+ \", \" )*{verb}\b", entry))
            self.assertTrue(text, verb)
            if verb in ("run", "batch"):
                text = page(f"payonce-{verb}.1")
            missing[verb] = options(payonce("help", verb, "--all")[0]) - options(text) - {"--json", "--all"}
        self.assertFalse({verb: names for verb, names in missing.items() if names})


class Incomplete(Case):
    def test_proposals(self):
        for name in "eval.py", "a.csv", "b.csv", "b-answers":
            (site.top / name).touch()
        for typed, proposed in {
            "run": "run NAME --real-money -- COMMAND",
            "run night --": "run night --real-money -- COMMAND",
            "run eval.py": "run eval --real-money -- python3 eval.py",
            "run test python3 eval.py --help": "run test --real-money -- python3 eval.py --help",
            "run --keep A -- python3 eval.py --real-money": "run eval --keep A --real-money -- python3 eval.py --real-money",
            "run python3 eval.py --max-spend 5 --limit 3 --real-money": "run eval --max-spend 5 --real-money -- python3 eval.py --limit 3",
            "run --replay-only --state=s sh test": "run sh --replay-only --state=s -- sh test",
            "-c x.conf run night sh": "-c x.conf run night -- sh",
            "-c x.conf batch a.csv": "-c x.conf batch KIND a.csv --out a-answers",
            "batch gpt-4o": "batch gpt-4o FILE --out answers --real-money",
            "batch gpt-4o b.csv --no-wait": "batch gpt-4o b.csv --out b-answers-2 --real-money",
            "batch --model o3 a.csv --out=o": "batch o3 a.csv --model o3 --out=o --real-money",
        }.items():
            self.assertEqual(re.findall(r"(?m)^    \S*payonce (.*)", payonce(*typed.split(), status=2)[1]), [proposed])
        self.assertIn("did you mean --prompt", payonce("batch", "a.csv", "--promt", "x", status=2)[1])
        self.assertRegex(
            payonce("batch", "a.csv", status=2, keys=("ANTHROPIC_API_KEY",))[1], "batch (claude|anthropic)"
        )

    def test_all_advice_reads_the_options_alike(self):
        for verb in "run", "batch":
            self.assertIn("did you mean --redo?", payonce(verb, "--red", status=2)[1])
        _, err = payonce(
            "batch", "--sheet", "gpt4omini", "gpt4omini", "a.csv", "--out", "x", "--out", "y", "--real-money", status=2
        )
        self.assertIn("--out is given more than once", err)
        self.assertIn(" batch --sheet gpt4omini gpt-4o-mini a.csv --out y --real-money\n", err)

    def test_a_run(self):
        (site.top / "it's new.py").write_text(ASK)
        _, err = payonce("run", sys.executable, "it's new.py", "tag70", status=2)
        self.assertIn("NAME, --real-money and -- are missing", err)
        self.assertIn("A new name buys every call again", err)
        for replayed in 0, 1:
            self.assertEqual(last_counts(paste(err)[1]), (replayed, 1 - replayed))

    def test_a_batch(self):
        file, _, _, *rest = sheet("my rows", "tag71")
        _, err = payonce("batch", file, *rest, status=2)
        self.assertIn("MODEL, --out and --real-money are missing", err)
        for _ in range(2):
            self.assertIn("1 of 1 done", paste(err)[0])
            _, err = payonce("batch", file, *rest, status=2)
        self.assertEqual(len(site.vendor.charges["tag71"]), 1)

    def test_an_existing_batch_keeps_its_model_and_is_named(self):
        file, _, _, *rest = words = sheet("0-earlier", "tag72")
        payonce("batch", "gpt-4o", *words, "--real-money")
        self.assertIn("1 reused", paste(payonce("batch", *words, status=2)[1])[0])
        self.assertRegex(payonce("batch", file, *rest, status=2)[1], r"(?s)buys every row again.*here: 0-earlier")

    def test_a_prompt_and_a_key_file_are_proposed_with_the_rest(self):
        self.dotenv(f"OPENAI_API_KEY={KEY}\n")
        (site.top / "bare.csv").write_text("id,It's text\n1,tag73\n")
        _, err = payonce("batch", "bare.csv", "--yes", status=2, keys=())
        self.assertIn("MODEL, --out, --real-money, --env-file and --prompt are missing", err)
        self.assertNotIn("--yes", err)
        for _ in range(2):
            self.assertIn("1 of 1 done", paste(err, keys=(), more=" --yes")[0])
        self.assertEqual(len(site.vendor.charges["tag73"]), 1)
        self.assertIn("--prompt PROMPT", payonce("batch", "bare.csv", status=2)[1])
        for more in [], ["--real-money"]:
            _, err = payonce("batch", "gpt-4o", "bare.csv", "--out", "b2", *more, status=1, keys=())
            self.assertIn("--real-money --env-file .env --prompt '{{It", err)
        _, err = payonce("batch", "gpt-4o", "bare.csv", "--out", "b2", "--real-money", "--dry-run", status=1)
        self.assertIn("tag73", paste(err)[0])

    def lone_prompt(self, name, text, *more, model="gpt-4o", status=1):
        """Everything that a command without a prompt prints."""
        (site.top / f"{name}.csv").write_text(text)
        return "".join(
            payonce("batch", model, f"{name}.csv", "--out", name, "--real-money", "--yes", *more, status=status)
        )

    def buys_once(self, said, tag):
        for _ in range(2):
            self.assertIn("1 of 1 done", paste(said, more=" --yes")[0])
        self.assertEqual(len(site.vendor.charges[tag]), 1)

    def test_a_lone_prompt_with_set(self):
        said = self.lone_prompt("set", "id,text\n1,tag74\n", "--set", "seed=1")
        self.assertEqual((said.count("payonce batch:"), "--yes" in said), (1, False))
        self.buys_once(said, "tag74")
        self.lone_prompt(
            "built", "text\ntag75\n", "--set", 'messages=[{"role": "user", "content": "{{text}}"}]', status=0
        )
        self.assertEqual(len(site.vendor.charges["tag75"]), 1)
        for setting, proposed in ("seed=1", True), ("messages=[]", False):
            for words in ("--set", setting), ("--set=" + setting,):
                self.assertEqual(
                    "--prompt" in payonce("batch", "gpt-4o", "set.csv", *words, status=2)[1], proposed, words
                )

    def test_a_lone_prompt_where_no_column_can_be_a_member(self):
        rows = "Order No.,Ticket Text\n1,tag83\n"
        said = self.lone_prompt("spaced", rows)
        self.assertEqual((said.count("payonce batch:"), "'{{Ticket Text}}'" in said), (1, True))
        self.buys_once(said, "tag83")
        self.assertRegex(self.lone_prompt("spaced", rows), "(?s)--prompt PROMPT.*buys every row again")

    def test_a_lone_prompt_on_an_existing_batch_is_its_own(self):
        site.vendor.errors["tag82"].append((400, "invalid_request_error"))
        payonce("batch", "gpt-4o", *sheet("own", "tag76", "tag82"), "--real-money", "--system", "Be brief", status=1)
        said = self.lone_prompt("own", "text\ntag76\ntag82\n")
        self.assertEqual(said.count("payonce batch:"), 1)
        for _ in range(2):
            self.assertIn("1 of 2 done", paste(said, status=1)[0])
        self.assertEqual([len(site.vendor.charges[tag]) for tag in ("tag76", "tag82")], [1, 0])

    def test_a_finished_batch_gets_no_guess(self):
        payonce("batch", "gpt-4o", *sheet("ended", "tag77"), "--real-money")
        said = self.lone_prompt("ended", "text\ntag77\n")
        self.assertRegex(said, "(?s)last started this batch.*Rate {{text}}.*buys every row again")
        self.buys_once(said, "tag77")

    def test_a_lone_prompt_with_rows_on_standard_input(self):
        line = f"    {site.top}/bin/payonce batch gpt-4o - --out piped --real-money --yes"
        (site.top / "piped.csv").write_text("text\ntag78\n")
        _, err = paste(line, status=1, more=" <piped.csv")
        self.assertEqual((err.count("payonce batch:"), "same rows on standard input" in err), (1, True))
        for _ in range(2):
            self.assertIn("1 of 1 done", paste(err, more=" --yes <piped.csv")[0])
        self.assertEqual(len(site.vendor.charges["tag78"]), 1)

    def test_media_without_a_prompt_is_sent_and_a_failure_proposes_one(self):
        self.assertNotIn("--prompt", self.lone_prompt("taken", "product\ntag79\n", model="gpt-image-1", status=0))
        for tag in "tag80", "tag81":
            site.vendor.errors[tag].append((400, "invalid_request_error"))
        self.assertNotIn("--prompt", self.lone_prompt("other", "prompt\ntag80\n", model="gpt-image-1"))
        said = self.lone_prompt("products", "product\ntag81\n", model="gpt-image-1")
        self.buys_once(run_rig.advised(said, "--prompt"), "tag81")

    def test_the_key_in_the_file_chooses_the_vendor(self):
        self.dotenv("FAL_KEY=made-up\n")
        self.assertRegex(payonce("batch", "a.csv", status=2, keys=())[1], "batch fal .* --env-file .env")
        self.assertIn("--env-file .env -- true", payonce("run", "true", status=2, keys=())[1])
        self.assertNotIn("--env-file", payonce("batch", "a.csv", status=2)[1])

    def test_which_files_need_a_prompt(self):
        for model, text, proposed in [
            ("gpt-4o", "Prompt;note\nhi;a longer cell\n", ["Prompt"]),
            ("gpt-4o", '{"id": 1, "q": "why"}', ["q"]),
            ("gpt-4o", '{"messages": []}', []),
            ("gpt-4o", '{"custom_id": "a", "body": {}}', []),
            ("gpt-4o", "PK\3\4", []),
            ("text-embedding-3-small", "input\nhi\n", []),
            ("gpt-image-1", "product\nmug\n", ["product"]),
            ("gpt-image-1", "name,prompt\na,mug\n", []),
            ("fal", "image_url\n@a.png\n", []),
        ]:
            (site.top / "rows.txt").write_text(text)
            _, err = payonce("batch", model, "rows.txt", status=2)
            self.assertEqual((re.findall("{{(.*)}}", err), err.count("payonce batch:")), (proposed, 1), text)

    def test_on_a_terminal_the_proposal_asks(self):
        line = "bin/payonce batch gpt-4o a.csv --yes --prompt x --real-money"
        screen = finish(site.start("script", "-qec", line, "/dev/null", keys=()), 2)
        self.assertIn(line.replace(" --yes", "") + " --out a-answers\n", screen)

    def test_random_words(self):
        rng = random.Random(1)
        words = (
            "--",
            "-",
            "",
            "--out",
            "--out=",
            "--keep",
            "--max-spend",
            "--yes",
            "--json",
            "sh",
            ".",
            "/",
            "é" * 300,
            "-1",
        )
        for _ in range(60):
            process = site.payonce(rng.choice(["run", "batch"]), *rng.choices(words, k=rng.randrange(3)), keys=())
            self.assertRegex(finish_both(process, 2)[1], "^payonce (run|batch): ")


class Models(Case):
    def test_prices_and_keys(self):
        listed = {(row["provider"], row["model"]): row for row in models()}
        mini = listed["openai_chat", "gpt-5.4-mini"]
        self.assertEqual(
            (float(mini["input_per_million"]), float(mini["output_per_million"]), mini["has_key"]), (0.75, 4.5, True)
        )
        claude = listed["anthropic", "claude-sonnet-5-5"]
        self.assertEqual((claude["has_key"], claude["key_variable"]), (False, "ANTHROPIC_API_KEY"))
        self.assertIn(("openai_embeddings", "text-embedding-3-large"), listed)
        self.assertNotIn(("openai_chat", "text-embedding-3-large"), listed)
        self.assertNotIn(("gemini", "claude-sonnet-4-5"), listed)
        self.assertRegex(
            payonce("models", "dall-e", "--all")[0], r"openai_image +dall-e-3 +\$0.04 each; ended [-\d]+ +present"
        )
        self.assertIn('"gpt-4o"', payonce("models", "gpt4o", status=2)[1])
        self.assertIn("in=0.75/M", payonce("prices", "openai", "gpt-5.4-mini")[0])
        self.assertIn("gpt-5.4-mini", payonce("prices")[0])

    def test_the_provider_of_a_model(self):
        for model, provider in {
            "gpt-4o-2024-08-06": "openai_chat",
            "o3": "openai_chat",
            "gpt-5-pro": "openai",
            "gpt-image-1": "openai_image",
            "text-embedding-3-small": "openai_embeddings",
            "whisper-1": "openai_transcription",
            "claude-haiku-4-5": "anthropic",
            "gemini-2.5-flash": "gemini",
            "gemini-omni-1.2-flash": "gemini_interactions",
            "gemini-embedding-001": "gemini_embeddings",
            "deepseek-v4-pro": "deepseek",
            "grok-4.3": "xai_chat",
            "mistral-small-latest": "mistral",
            "fal-ai/flux/schnell": "fal",
            "black-forest-labs/flux-schnell": "replicate",
        }.items():
            for keys in (), ("GEMINI_API_KEY", "AWS_BEARER_TOKEN_BEDROCK"):
                self.assertEqual(payonce("prices", model, keys=keys)[0].split()[:2], [provider, model + ":"])

    def test_a_batch_keeps_its_provider(self):
        words = *sheet("kept", "tag10", "tag11"), "--real-money"
        out, _ = payonce("batch", "openai", *words, "--model", "gpt-4o")
        self.assertNotIn("reused", out)
        sheet("kept", "tag10", "tag11", "tag12")
        out, err = payonce("batch", "gpt-4o", *words)
        self.assertIn("at openai, model gpt-4o", err)
        self.assertEqual(out.splitlines()[-1], "this start: 2 reused, $0.0015 saved; 1 bought, $0.00075 spent")
        result = json.loads(payonce("batch", "gpt-4o", *words, "--json")[0])
        self.assertEqual((result["reused"], float(result["saved"]["USD"])), (3, 0.00225))
        self.assertEqual([len(site.vendor.charges[f"tag{n}"]) for n in (10, 11, 12)], [1, 1, 1])

    def test_nearest(self):
        for name, wanted in ("claude", "claude-sonnet-5-5"), ("gpt4o", "gpt-4o"), ("antropic", "anthropic"):
            _, err = payonce("batch", name, *sheet("near", "tag20"), "--real-money", status=2)
            self.assertIn(f"batch {wanted} near.csv", err)
        self.assertNotIn("batch", payonce("batch", "<?>", *sheet("near", "tag20"), "--real-money", status=2)[1][14:])


class Advice(Case):
    def test_from_the_manual_to_a_result(self):
        self.dotenv(f"OPENAI_API_KEY={KEY}\n")
        _, err = payonce("batch", "chat", *sheet("chat", "tag30"), status=1, keys=())
        _, err = paste(err, status=2, keys=("OPENAI_API_KEY",))
        _, err = paste(err, status=1, keys=())
        for _ in range(2):
            self.assertIn("1 of 1 done", paste(err, keys=())[0])
        self.assertEqual(len(site.vendor.charges["tag30"]), 1)

    def test_a_run(self):
        self.dotenv(f"OTHER=1\nexport OPENAI_API_KEY = '{KEY}' # mine\n")
        _, err = payonce("run", "it's", "--", sys.executable, "-c", ASK, "tag31", status=1, keys=())
        self.assertNotIn(KEY, err)
        for replayed in 0, 1:
            out, said = paste(err, keys=())
            self.assertEqual((out, last_counts(said)), ("other: None\n", (replayed, 1 - replayed)))

    def test_a_parked_row_is_bought_by_its_batch(self):
        (site.top / "quick.conf").write_text("provider openai_chat { find { retry_for = 1 } }\n")
        site.vendor.errors["tag33"].append((500, "server_error"))
        payonce("batch", "gpt-4o", *sheet("it's lost", "tag33"), "--real-money", "--settings", "quick.conf", status=1)
        self.assertNotIn("openai_chat--", payonce("show", "--job", "it's lost")[0])
        said = payonce("parked")[0]
        self.assertNotIn("requeue", said)
        (command,) = re.findall(r"(?m)cd .* --retry-parked$", said)
        for _ in range(2):
            self.assertIn("1 of 1 done", paste(f"    cd /; {command} --yes")[0])
        self.assertEqual(len(site.vendor.charges["tag33"]), 2)

    def test_a_budget_is_removed_in_the_instance_that_has_it(self):
        words = "run", "passed", "--real-money", "--state", site.state, "--pass", "/x", "--", "true"
        payonce("budget", "--limit", "5")
        _, err = payonce(*words, status=1)
        self.assertIn(f"--state {site.state} budget", err)
        paste(err)
        payonce(*words)

    def test_rows_beyond_the_limit_wait_for_it(self):
        out, _ = payonce(
            "batch",
            "gpt-4o",
            *sheet("tight", "tag34"),
            "--real-money",
            "--max-spend",
            "0.000001",
            "--max-tokens",
            "9",
            status=1,
        )
        self.assertIn("0 of 1 done, 1 waiting for the budget", out)
        self.assertNotIn("a hold", out)

    def test_an_option_without_real_money(self):
        for more in ("--env-file", "/dev/null"), ("--concurrency", "2", "--no-wait"):
            self.assertIn(
                "to buy",
                paste(payonce("batch", "gpt-4o", *sheet("option", "tag32"), "--dry-run", *more, status=2)[1])[0],
            )


class EnvFile(Case):
    def test_a_key_goes_only_to_the_url_beside_it(self):
        words = "batch", "gpt-4o", *sheet("pair", "tag40"), "--real-money", "--env-file", ".env"
        self.dotenv('OPENAI_API_KEY=other\nOPENAI_BASE_URL="http://127.0.0.1:1/v1"\n')
        self.assertIn("is not used", payonce(*words)[1])
        self.assertNotIn("other", site.vendor.keys)
        sheet("pair", "tag40", "tag41")
        self.dotenv(
            f'HOST={site.vendor.url}\r\nOPENAI_API_KEY="from-file"\r\nOPENAI_BASE_URL=${{HOST}}/v1\r\n'.encode("utf-16")
        )
        payonce(*words, keys=(), OPENAI_BASE_URL="http://127.0.0.1:1/v1")
        self.assertIn("from-file", site.vendor.keys)

    def test_an_exported_key_of_remembered_settings_is_enough(self):
        (site.top / "acme.conf").write_text(f"""provider acme {{ like = openai_compatible  base = "{site.vendor.url}/v1"
            sdk {{ keys = {{ACME_KEY}}  urls = {{ACME_URL}} }} }}""")
        words = "run", "acme", "--real-money", "--state", site.top / "acme"
        command = (
            "--",
            sys.executable,
            "-c",
            ASK.replace("OPENAI_BASE_URL", "ACME_URL").replace("OPENAI_API", "ACME"),
            "tag42",
        )
        payonce(*words, "--settings", "acme.conf", *command, keys=(), ACME_KEY="for-acme")
        self.dotenv("FAL_KEY=made-up\n")
        _, err = payonce(*words, *command, keys=(), ACME_KEY="for-acme")
        self.assertEqual(last_counts(err), (1, 0))
        self.assertNotIn(".env", err)

    def test_forms(self):
        for text, has_key in {
            "KLINGAI_API_KEY=a#b": True,
            "# KLINGAI_API_KEY=a": False,
            "KLINGAI_API_KEY= # none": False,
            'A="x\nKLINGAI_API_KEY=a\n"': False,
            "KLINGAI_API_KEY=a\nKLINGAI_API_KEY=": False,
            'A="open\nKLINGAI_API_KEY=a': True,
            "$(touch ran)\nKLINGAI_API_KEY=`touch ran`": True,
        }.items():
            self.dotenv(text)
            self.assertEqual((text, models("kling-v2-5-turbo", "--env-file", ".env")[0]["has_key"]), (text, has_key))
        self.assertFalse((site.top / "ran").exists())
        for text, cause in (
            ('\nFAL_KEY="secret', "line 2: FAL_KEY has no closing quote"),
            ("FAL_KEY=secret${NONE}", "refers to"),
        ):
            self.dotenv(text)
            _, err = payonce("models", "--env-file", ".env", status=1)
            self.assertEqual((cause in err, "secret" in err), (True, False))
        self.assertIn("No such file", payonce("models", "--env-file", "none", status=1)[1])

    def test_no_line_is_lost_in_silence(self):
        """A key that differs from the exported one gets a warning, so silence shows its value."""
        words = "kling-v2-5-turbo", "--env-file", ".env"
        for text in (
            'D="C:\\out\\"\r\nKEY="a"\r\n',
            "D='C:\\' # dir\nKEY=a\nC='#fff'",
            'A="open\nKEY="a"',
            "A=1\rKEY=a\r",
            "A=1\n" * 5000 + "KEY=a",
            "KEY=${NONE:-a}",
            "A=\nKEY=${A:-${NONE:-a}}",
            "A=a\nB=${A}\nKEY=${B:-b}",
        ):
            with self.subTest(text[-40:]):
                self.dotenv(text.replace("KEY", "KLINGAI_API_KEY"))
                self.assertTrue(models(*words)[0]["has_key"])
                self.assertEqual(payonce("models", *words, KLINGAI_API_KEY="a")[1], "")
        for text in (
            "set URL=secret",
            "$env:URL = 'secret'",
            "URL: secret",
            'A="x\nURL=secret\nB=5"',
            'A="x" URL=secret',
        ):
            self.dotenv("# OPENAI_BASE_URL=old\n" + text.replace("URL", "OPENAI_BASE_URL"))
            _, err = payonce("models", *words)
            self.assertEqual(
                (err.count("not read"), "line 2: OPENAI_BASE_URL is" in err, "secret" in err), (1, True, False), err
            )

    def test_random_files(self):
        rng = random.Random(1)
        pieces = [
            "FAL_KEY",
            "OPENAI_BASE_URL",
            "export ",
            "=",
            "=",
            " ",
            '"',
            "'",
            "\\",
            "\n",
            "\n",
            "#",
            "${",
            ":-",
            "}",
            "é",
            "a",
        ]
        for _ in range(25):
            self.dotenv("".join(rng.choices(pieces, k=rng.randrange(200))))
            process = site.payonce("models", "sd3", "--env-file", ".env", keys=())
            process.communicate()
            self.assertIn(process.returncode, (0, 1))


if __name__ == "__main__":
    with run_rig.RunRig() as site:
        unittest.main(warnings="ignore")
