"""What a run says about calls that it may not have seen, and Bun's fetch."""

import json
import re
import shlex
import shutil
import unittest

from harness import preload_rig, testcase
from harness.account import finish_both, last_counts
from harness.preload_rig import ALL, PYTHON, PreloadRig, chat, draw, script
from mocks.real_name_vendors import KEYS

DOUBT = "the amounts may be incomplete\n"


def own_chat(tag):
    """Through the base URL."""
    return ["$OPENAI_BASE_URL/chat/completions", *chat(tag)[1:]]


def bun(*requests):
    return shlex.join(["bun", "libraries.mjs", "fetch", json.dumps(requests)])


class Bypass(testcase.TestCase):
    def shell(self, text, name=None, **variables):
        return finish_both(rig.start_run(name or self.id(), "sh", "-c", text, **variables))

    def test_an_ordinary_run_has_no_doubt(self):
        libraries = [name for name in ALL if name != "https"]  # That one refuses the base URL, which has no TLS.
        err = self.shell(script(libraries, own_chat("plain"), draw("plain")) + "; " + bun(own_chat("plainbun")))[1]
        self.assertEqual(last_counts(err), (0, 2 * len(libraries) + 1))
        self.assertNotRegex(err, "incomplete|past payonce|warning")

    def test_a_caller_that_has_lost_the_preload(self):
        """Another process has it, and the last line still says so."""
        for runtime, variable, command in [
            ("Python", "PYTHONPATH", script(["urllib"], own_chat("lost"))),
            ("Node.js", "NODE_OPTIONS", script(["fetch"], own_chat("lost"))),
            ("Bun", "BUN_OPTIONS", bun(own_chat("lostbun"))),
        ]:
            with self.subTest(runtime):
                err = self.shell(f"{PYTHON} -c pass; {variable}= {command}", runtime)[1]
                self.assertIn(f"a {runtime} process ran without the preload", err)
                self.assertTrue(err.endswith(DOUBT), err)

    def test_a_key_that_no_preload_has_guarded(self):
        call = 'curl -s $OPENAI_BASE_URL/models -H "Authorization: Bearer $OPENAI_API_KEY"'
        keep = "--keep", "FAL_KEY"
        self.assertNotIn("incomplete", self.shell(call)[1])
        self.assertTrue(self.shell(call, more=keep)[1].endswith(DOUBT))
        for program in f"{PYTHON} -c pass", "node -e 0", "bun -e 0":
            self.assertNotIn("incomplete", self.shell(f"{program}; {call}", more=keep)[1])

    def test_other_hosts_are_named(self):
        keyed = ["https://other.example/v1/speak", {"Ocp-Apim-Subscription-Key": "a-secret"}, {"text": "a"}]
        in_query = ["https://files.example/v1/speak?api_key=a-secret", {}, {"text": "a"}]
        quiet = [
            ["https://other.example/v1/list", {"Authorization": "a-secret"}, None],
            ["https://other.example/v1/log", {"Idempotency-Key": "1"}, {"text": "a"}],
            ["http://127.0.0.1:9/v1/speak", {"Authorization": "a-secret"}, {"text": "a"}],
        ]
        err = self.shell("; ".join([script(ALL, keyed, *quiet), bun(keyed, *quiet), script(["urllib"], in_query)]))[1]
        self.assertIn(f"went past payonce to other.example ({len(ALL) + 1}), files.example (1). Only if a host", err)
        self.assertEqual(err.count("--protect"), 1)
        self.assertNotIn("a-secret", err)

    def test_a_host_is_named_while_the_program_runs(self):
        keyed = ["https://other.example/v1/speak", {"X-Api-Key": "a-secret"}, {"text": "a"}]
        run, early = rig.start_run(self.id(), "sh", "-c", "; cat; ".join([script(["urllib"], keyed)] * 2)), ""
        while "goes to other.example" not in early:
            early += run.stderr.readline() or self.fail(early)
        self.assertNotIn("--protect", early)
        late = finish_both(run)[1]
        self.assertNotIn("goes to", late)
        self.assertRegex(
            late, r"^payonce: POSTs .* \(2\)\. .* --protect other.example .* once more, with those that build"
        )

    def test_bun_pays_once(self):
        for tag, command in [
            ("tag-bun-upload", ["bun", "sdks.mjs", "fal-upload", "tag-bun-upload"]),
            ("tag-bun-google", ["bun", "sdks.mjs", "google", "tag-bun-google"]),
        ]:
            with self.subTest(tag):
                rig.kill_at_charge(tag, tag, *command)
                out, err = finish_both(rig.start_run(tag, *command))
                self.assertEqual((len(rig.vendor.charges[tag]), last_counts(err)), (1, (1, 0)), err)
                self.assertIn(f"{tag} {rig.vendor.charges[tag][0]}", out)

    def test_bun_adopts_one_key_after_another(self):
        """Each adoption reloads the gateway.  The first call leaves a connection to it in Bun's pool."""
        rig.release()
        self.addCleanup(rig.hold)
        speak = [
            "https://api.elevenlabs.io/v1/noises",
            {"xi-api-key": KEYS["ELEVENLABS_API_KEY"]},
            {"text": "tag-keys"},
        ]
        (rig.dir / "keys.sh").write_text(bun(own_chat("keys"), draw("keys", KEYS["FAL_KEY"]), speak))
        out, err = self.shell("sh keys.sh", more=[], FAL_KEY=None, ELEVENLABS_API_KEY=None)
        self.assertEqual(re.findall(r"adopted the program's key for (\w+)", err), ["fal", "elevenlabs"])
        self.assertEqual(([json.loads(line)[1] for line in out.splitlines()], last_counts(err)), ([200] * 3, (0, 3)))

    def test_bun_runs_a_package_script(self):
        (rig.dir / "package.json").write_text(json.dumps({"scripts": {"draw": "bun sdks.mjs fal tag-bun-script"}}))
        for expected in (0, 1), (1, 0):
            self.assertEqual(last_counts(finish_both(rig.start_run("script", "bun", "run", "draw"))[1]), expected)


if __name__ == "__main__":
    preload_rig.isolate()
    testcase.need(shutil.which("bun"), "Bun is not installed")
    with PreloadRig() as rig:
        rig.hold()
        unittest.main(warnings="ignore")
