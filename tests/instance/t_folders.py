"""What the other verbs and the console say about a private batch, and how they reach it."""

import csv
import html
import json
import re
import signal
import unittest

from harness import home
from harness.account import finish
from harness.home import ask
from harness.two_projects import Projects

HASHED = r"--[0-9a-f]{12}"


class Folders(Projects):
    def test_a_stopped_batch(self):
        h, out = self.h, "Ann's <b>tickets"
        self.kill(self.begin(out, ["tag1 held", "tag2", "tag3"]))
        console = h.start("payonce", "console")
        url = re.search(r"http://\S+", home.read_until(console, "Ctrl-C"))[0]
        for words in ("cost",), ("cost", "--by", "job"), ("list",), ("list", "--runs"), ("status",), ("doctor",):
            text = h.verb(*words)
            self.assertIn(out, text)
            self.assertNotRegex(text, f"{HASHED}|start payonced|HELD|held it|is held since")
        self.assertEqual(set(re.findall(r"(?m)^(?:warn|fail) +(\w+)", text)) - {"prices", "models"}, {"stopped"})
        self.assertRegex(json.loads(h.verb("--json", "list", "--limit", "1"))["kind"], HASHED)
        for page in "live", "find", "money", "":
            text = html.unescape(re.sub("<[^>]*>", " ", finish(h.start("curl", "-sSf", url + page))))
            self.assertIn(out, text)
            self.assertNotRegex(text, f"{HASHED}|Held by|no host|Nothing waits")
        self.assertIn(f"{out} is stopped", text)
        console.send_signal(signal.SIGINT)
        finish(console)
        status = h.verb("status")
        for _ in range(2):
            self.paste(status, "has 2 unfinished rows")
        self.assertEqual(self.bill(), ["tag1", "tag2", "tag3"])
        self.assertNotIn("stopped", h.verb("status"))

    def test_a_provider_names_its_batches(self):
        h, tags = self.h, ["tag11 held", "tag12"]
        batch = self.begin("paused", tags)
        self.assertNotIn("spelling", h.verb("hold", "openai_chat", "--note", "too dear"))
        self.vendor.gate.set()
        finish(batch, 1)
        out = self.batch("paused", tags, status=1)
        self.assertEqual(self.bill(), ["tag11"])
        for name in "openai_chat", "paused":
            self.assertIn("tag12", h.verb("list", "--kind", name))
            self.assertIn("paused", h.verb("cost", "--kind", name))
        for _ in range(2):
            self.paste(out, "end the hold")
        self.paste(out, "To continue")
        self.assertEqual(self.bill(), ["tag11", "tag12"])

    def test_a_purge_names_the_state_and_what_it_left_out(self):
        h = self.h
        self.batch("clients", ["tag21"], "--customer", "acme")
        h.run("night", *ask("tag22"))
        out = self.paste(h.verb("purge", "--customer", "acme", status=1), "name it", status=1)
        self.assertIn("left out: the batch clients", out)
        self.assertIn("tag21", h.verb("list"))
        for _ in range(2):
            self.paste(out, "To purge batches too")
        self.assertNotIn("tag21", h.verb("list"))
        self.assertIn("0 tasks were deleted", self.paste(h.verb("purge", "--older-than", "90d", status=1), "name it"))

    def test_a_new_folder_that_continues_a_moved_batch(self):
        self.assertNotIn("continues", self.batch("triaged", ["tag31"]))
        (self.h.dir / "triaged").rename(self.h.dir / "december")
        self.assertNotIn("continues", self.batch("december", ["tag31"]))
        self.assertIn("a new folder, but it continues", self.batch("triaged", ["tag32"], "--dry-run"))


class Names(Projects):
    def test_reports_name_the_folder_and_the_row(self):
        h = self.h
        h.write("named.csv", "SKU,tag\nSKU-0003,tag1\n")
        self.batch("never", "named.csv", "--dry-run")
        self.assertIn("1 unusable", self.batch("shelf", "named.csv", "--name", "SKU", "--fields", "a,b", status=1))
        console = h.start("payonce", "console")
        url = re.search(r"http://\S+", home.read_until(console, "Ctrl-C"))[0]
        task = json.loads(h.verb("list", "--json", "--search", "sku-0003"))
        self.assertEqual(json.loads(h.verb("list", "--json", "SKU-0003"))["id"], task["id"])
        (row,) = csv.DictReader(h.verb("cost", "--by", "job", "--csv").splitlines())
        self.assertEqual((row["run"], row["folder"]), ("", "shelf"))
        for page, words in {
            "": "1 unusable",
            "jobs": "Batch shelf 1 unusable",
            "find": "Batch shelf",
            "live": "The batch shelf",
            f"job/{task['job_id']}": "Batch shelf",
            f"task/{task['id']}": "Batch shelf",
        }.items():
            text = " ".join(re.sub("<[^>]*>", " ", finish(h.start("curl", "-sSf", url + page))).split())
            self.assertIn(words, text)
            self.assertNotRegex(text, rf"{HASHED}|Job \d|\d failed")
        console.send_signal(signal.SIGINT)
        finish(console)


class Stored(Projects):
    def sh(self, command, status=0, **variables):
        return finish(self.h.start("sh", "-c", command, **variables), status)

    def test_a_trial_from_another_directory(self):
        self.sh(
            "mkdir -p shop away && cd shop && printf 'tag\\ntag1\\ntag2\\ntag3\\n' >rows.csv && "
            "echo '{{tag}}' >p.txt && echo 'Again {{tag}}' >../away/p.txt && echo OPENAI_API_KEY=$OPENAI_API_KEY >.env"
        )
        out = self.sh(
            "cd shop && payonce batch gpt-4o-mini rows.csv --out gpt-4o --real-money --env-file .env "
            '--prompt @p.txt --system "It\'s\nme" --limit 1 --yes',
            OPENAI_API_KEY=None,
        )
        self.assertRegex(out, "(?m)^    payonce batch gpt-4o --limit none --yes$")
        short = "cd away && payonce batch ../shop/gpt-4o"
        self.assertIn("Again tag1", self.sh(f"{short} --prompt @p.txt --limit none --dry-run", OPENAI_API_KEY=None))
        self.assertIn("3 tasks", self.sh(f"{short} --prompt @p.txt --limit none </dev/null", 1))
        out = self.sh(f"{short} --yes", OPENAI_API_KEY=None)
        self.assertEqual(self.bill(), ["tag1"])
        for _ in range(2):
            self.paste(out, "To buy the rest", OPENAI_API_KEY=None)
        self.assertEqual(self.bill(), ["tag1", "tag2", "tag3"])
        self.sh("mv shop moved && echo tag4 >>moved/rows.csv")
        self.assertIn("1 task", self.sh("payonce batch moved/gpt-4o </dev/null", 1))
        self.sh("mv moved/gpt-4o lone")
        self.assertIn("rows.csv, which is gone", self.sh("payonce batch lone", 1))
        self.sh("mv lone moved/gpt-4o && payonce batch --out moved/gpt-4o --yes")
        self.assertEqual(self.bill(), ["tag1", "tag2", "tag3", "tag4"])

    def test_what_is_not_stored(self):
        self.batch("once", ["tag1", "tag2"], "--limit", "1", "--set", "seed=1", "--set", "top_p=1")
        self.batch("once", ["tag1", "tag2"], "--set", "seed=1", "--set", "top_p=1")
        self.sh("payonce batch once --redo 1 --set seed=1 --yes")
        self.assertEqual(self.bill(), ["tag1", "tag1", "tag2"])
        out = self.sh("payonce batch once </dev/null")
        self.assertRegex(out, "(?m)^command cd .* --set seed=1 --set top_p=1$")
        self.assertNotRegex(out, "--yes|--redo|--limit")
        self.assertIn("no batch has its results there", self.sh("mkdir plain && payonce batch plain", 2))
        out = self.sh(
            "payonce batch gpt-4o-mini - --out piped --real-money --prompt '{{tag}}' --limit 1 --yes <once.csv"
        )
        self.assertIn("payonce batch gpt-4o-mini - --out piped", out)
        self.assertIn("standard input", self.sh("payonce batch piped", 1))
        self.h.verb(
            "purge",
            "--task",
            json.loads(self.h.verb("list", "--json", "--job", "once", "--limit", "1"))["id"],
            "--state",
            "once",
        )
        self.assertRegex(self.sh("payonce batch once", 2), "(?s)no command is stored.* FILE --out once")

    def test_a_folder_cannot_name_the_state_that_has_its_command(self):
        self.batch("apart", ["tag1"], "--state", "elsewhere")
        self.assertIn("1 of 1 done", self.sh("payonce batch apart"))
        self.sh("cp -a apart sent && echo $PWD/sent/state >sent/.payonce-state")
        self.h.await_stop()
        self.sh("cp -a elsewhere sent/state")
        self.assertIn("--state", self.sh("payonce batch sent", 1))
        self.assertIn("1 of 1 done", self.sh("payonce batch sent --state sent/state"))
        self.assertEqual(self.bill(), ["tag1"])


if __name__ == "__main__":
    unittest.main(warnings="ignore")
