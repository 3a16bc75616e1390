"""payonce run in CI: --strict, --replay-only and --stop."""

import itertools
import os
import re
import shutil
import signal
import subprocess
import unittest

from harness import processes, run_rig
from harness.account import finish, finish_both, last_counts
from harness.testcase import TestCase, need
from mocks.object_vendor import ObjectVendor

KEYS = ["OPENAI_API_KEY", "ANTHROPIC_API_KEY", "GEMINI_API_KEY", "REPLICATE_API_TOKEN"]
NOT_WHOLE = 75
tags = (f"tag{n}" for n in itertools.count(1))
NO_URLS = dict.fromkeys(["OPENAI_BASE_URL", "ANTHROPIC_BASE_URL", "GOOGLE_GEMINI_BASE_URL", "REPLICATE_BASE_URL"], "")
UPLOAD = """
import io, sys
from google import genai
client = genai.Client()
file = client.files.upload(file=io.BytesIO(b"x" * (9 << 20)), config={"mime_type": "text/plain"})
print(client.models.generate_content(model="gemini-2.5-flash", contents=[sys.argv[1], file]).text)
client.files.delete(name=file.name)"""


def calls(*prompts):
    return "/usr/bin/python3", site.top / "caller.py", *prompts


class Base(TestCase):
    maxDiff = None

    def setUp(self):
        self.tag = next(tags)
        self.charges, self.errors = vendor.charges[self.tag], vendor.errors[self.tag]
        self.addCleanup(vendor.gate.set)

    def start(self, *command, more=(), **options):
        return site.payonce("run", self.tag, "--real-money", *more, "--", *command, **{"keys": KEYS} | options)

    def ask(self, *prompts, status=0, **options):
        return finish_both(self.start(*calls(*prompts), **options), status)

    def assert_stopped(self):
        self.assertEqual((site.instance(), sorted(p.name for p in (site.state / "secrets").glob("[aor]*"))), (None, []))


class Strict(Base):
    def test_a_refusal_or_a_parked_call_fails_a_program_that_swallows_it(self):
        self.ask(self.tag, more=["--strict"])
        self.ask(self.tag, self.tag, more=["--limit", "0"], status=NOT_WHOLE)
        self.ask(self.tag, self.tag, more=["--strict", "--json"], status=NOT_WHOLE)
        lenient = self.start(*calls(self.tag, self.tag), more=["--no-strict"])
        self.assertRegex(finish_both(lenient)[1], "; 1 refused\n$")
        self.assertEqual(lenient.returncode, 0)
        self.ask(f"{self.tag} strict", more=["--strict"], status=3)
        self.errors.append((500, "server_error"))
        self.ask(f"{self.tag} lost", more=["--limit", "none"], status=NOT_WHOLE)

    def test_the_vendors_own_refusal_does_not(self):
        self.errors.append((400, "invalid_request_error"))
        self.ask(self.tag, more=["--strict"])


class Replay(Base):
    def replay(self, *command, status=0, more=(), **options):
        seen = len(vendor.seen)
        result = finish_both(self.start(*command, more=["--replay-only", *more], **{"keys": ()} | options), status)
        self.assertEqual(vendor.seen[seen:], [])
        return result

    def test_a_miss_shows_its_difference_and_leaves_nothing(self):
        first = self.ask(f"{self.tag} a", f"{self.tag} monday", more=["--stop"])[0]
        self.assertEqual(self.replay(*calls(f"{self.tag} a", f"{self.tag} monday"), **NO_URLS)[0], first)
        for keys in (), KEYS:
            out, err = self.replay(
                *calls(f"{self.tag} a", f"{self.tag} friday", f"{self.tag} a"),
                keys=keys,
                more=["--limit", "0"],
                status=NOT_WHOLE,
            )
            self.assertEqual(out.split()[2:], ["424", "424"])
            self.assertRegex(err, r'messages\[0\]\.content:\n +before +"\w+ monday"\n +now +"\w+ friday"')
            self.assertIn("2 without a recorded response", err)
        for counts in (1, 2), (3, 0):
            command = run_rig.advised(err, "run").replace("--limit 0", "")
            self.assertEqual(last_counts(finish_both(site.start("sh", "-c", command, keys=KEYS))[1]), counts)

    def test_it_buys_nothing_beside_a_command_that_has_keys(self):
        self.errors.append((500, "server_error"))
        self.ask(f"{self.tag} lost", self.tag)
        other = site.payonce("run", "other", "--real-money", "--", "sh", "-c", "echo; read x", keys=KEYS)
        other.stdout.readline()
        out = self.replay(
            *calls(self.tag, f"{self.tag} lost", f"{self.tag} new"), more=["--rebuy-below", "1"], status=NOT_WHOLE
        )[0]
        self.assertEqual((re.findall(r"(?m)^\d+", out), len(self.charges)), (["200", "424", "424"], 2))
        other.communicate("\n")

    def test_a_job_and_an_upload(self):
        command = (
            "sh",
            "-c",
            run_rig.JOB % self.tag + '; "$@"',
            "sh",
            os.environ["PAYONCE_SDK_PYTHON"],
            "-c",
            UPLOAD,
            self.tag,
        )
        first = finish(self.start(*command))
        processes.wait(lambda: not site.instance(), "the end of the instance")
        self.assertEqual(self.replay(*command, **NO_URLS)[0], first)

    def test_a_request_that_is_only_relayed_is_refused(self):
        self.ask(self.tag, more=["--stop"])
        err = self.replay(
            "sh", "-c", 'curl -sH "Authorization: Bearer $OPENAI_API_KEY" $OPENAI_BASE_URL/batches/b', status=NOT_WHOLE
        )[1]
        self.assertIn("only the provider can answer (/v1/batches/b)", err)

    def test_there_is_nothing_to_replay(self):
        self.assertIn("has no run", self.replay("true", more=["--state", "absent"], status=1)[1])
        self.assertFalse((site.top / "absent").exists())
        self.assertIn("discards", self.replay("true", more=["--redo", "last"], status=2)[1])

    @unittest.skipUnless(processes.USER, "only root can be another user")
    def test_the_recipe_and_another_user(self):
        text = (run_rig.TEST_DIR / "../../doc/RUNS.md").read_text()
        recipe = "export PATH=$HOME/bin:/usr/bin:/bin\n" + re.search(r"(?s)    tar -xf .*?exit \$status\n", text)[0]
        program = f"import runpy, sys\nsys.argv[1:] = ['{self.tag}'] * 2\nrunpy.run_path('{site.top}/caller.py', run_name='__main__')\n"
        other = processes.ordinary("daemon")
        home = site.top / "elsewhere"
        for place, user in (site.top, processes.USER), (home, other):
            (place / "cache").mkdir(parents=True)
            (place / "evals.py").write_text(program)
            for path in place, place / "cache":
                os.chown(path, user.pw_uid, user.pw_gid)
        first = finish(site.start("sh", "-c", recipe, keys=KEYS[:1]))
        self.assertNotIn(run_rig.KEYS["OPENAI_API_KEY"].encode(), (site.top / "cache/state.tar").read_bytes())
        shutil.copy(site.top / "cache/state.tar", home / "cache")
        os.chown(home / "cache/state.tar", other.pw_uid, other.pw_gid)
        out, err = finish_both(
            processes.start(
                "env",
                "-C",
                home,
                f"HOME={site.top}",
                "sh",
                "-c",
                recipe,
                user=other,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
            )
        )
        self.assertEqual((out, last_counts(err), len(self.charges)), (first, (2, 0), 2), err)


class Stop(Base):
    def test_after_sigterm_it_waits_for_the_response_and_the_keys(self):
        vendor.gate.clear()
        run = self.start(*calls(f"{self.tag} held"), more=["--stop"])
        processes.wait(lambda: self.tag in vendor.reached, "the request")
        run.terminate()
        next(line for line in run.stderr if "to stop" in line)
        run.terminate()
        vendor.gate.set()
        finish(run, 128 + signal.SIGTERM)
        self.assert_stopped()
        err = self.ask(f"{self.tag} held", more=["--replay-only", "--stop"], keys=())[1]
        self.assertEqual((last_counts(err), len(self.charges)), ((1, 0), 1))
        self.assert_stopped()

    def test_a_job_is_left_to_the_next_attempt(self):
        vendor.gate.clear()
        command = "sh", "-c", run_rig.JOB % f"{self.tag} held"
        run = self.start(*command, more=["--stop"])
        run.stdout.readline()
        run.terminate()
        finish(run, 128 + signal.SIGTERM)
        self.assert_stopped()
        vendor.gate.set()
        self.assertEqual(finish(self.start(*command)).splitlines()[1:], self.charges)


if __name__ == "__main__":
    need(os.environ.get("PAYONCE_SDK_PYTHON"), "PAYONCE_SDK_PYTHON is not set")
    with run_rig.RunRig(ObjectVendor()) as site:
        vendor = site.vendor
        shutil.copy(run_rig.TEST_DIR / "caller.py", site.top)
        unittest.main(warnings="ignore")
