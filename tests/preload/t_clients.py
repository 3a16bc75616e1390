"""Each client is killed at its charge and rerun under a limit.  It pays once, has its file, and is priced.

The vendor forgets every job and file before the next start.
By default only the clients in QUICK run, and with PAYONCE_ALL_CLIENTS all, each once more after
eight days.  t_rules.py covers every library too.
"""

import json
import os
import unittest

from harness import bill, preload_rig, processes, testcase
from harness.account import finish, finish_both
from harness.preload_rig import LIMIT, NODE_LIBRARIES, PYTHON, PYTHON_LIBRARIES, PreloadRig

SPEECH = json.dumps(
    [
        [
            "https://api.elevenlabs.io/v1/text-to-speech/voice",
            {"xi-api-key": "$ELEVENLABS_API_KEY"},
            {"text": "TAG", "model_id": "eleven_multilingual_v2"},
        ]
    ]
)
CLIENTS = {
    **{
        f"node-{name}": ["node", "sdks.mjs", name, "TAG"]
        for name in (
            "fal",
            "fal-upload",
            "replicate",
            "replicate-upload",
            "replicate-text",
            "elevenlabs",
            "runway",
            "luma",
            "google",
            "mistral",
            "openai",
            "openai-at-openrouter",
            "vercel-fal",
            "vercel-replicate",
            "vercel-openai",
            "vercel-google",
        )
    },
    **{
        f"python-{name}": [PYTHON, "sdks.py", name, "TAG"]
        for name in (
            "openai",
            "openai-at-deepseek",
            "google",
            "google-video",
            "mistral",
            "replicate-upload",
            "bfl-region",
        )
    },
    **{f"node-{name}": ["node", "libraries.mjs", name, SPEECH] for name in NODE_LIBRARIES},
    **{f"python-{name}": [PYTHON, "libraries.py", name, SPEECH] for name in PYTHON_LIBRARIES},
}
RUNS_ALL = os.environ.get("PAYONCE_ALL_CLIENTS")
QUICK = (
    "node-replicate-upload",
    "node-replicate-text",
    "node-luma",
    "node-google",
    "node-vercel-fal",
    "python-bfl-region",
)


def await_collection():
    processes.wait(
        lambda: rig.sql("SELECT count(*) FROM payonce.generation_task WHERE status IN ('RUNNING', 'SUBMITTED')") == "0",
        "the calls to end",
    )


def let_days_pass():
    rig.sql("""SET session_replication_role = replica;
        UPDATE payonce.generation_task SET finished_at = finished_at - interval '8 days'""")


class Clients(testcase.TestCase):
    def check(self, name, command, tags):
        for tag in tags:
            rig.kill_at_charge(tag, name, *command)
            await_collection()
            rig.vendor.forget()
        self.rerun(name, command, tags)
        if RUNS_ALL:
            let_days_pass()
            self.rerun(name, command, tags)

    def rerun(self, name, command, tags):
        out, err = finish_both(rig.start_run(name, *command))
        self.assertEqual(
            [len(rig.vendor.charges[tag]) for tag in tags], [1] * len(tags), f"{name} is not protected\n{err}"
        )
        self.assertRegex(
            err, rf": {len(tags)} replayed, \$[0.]*[1-9].* saved; 0 bought, \$0.00 spent\n$", f"{name} is not priced"
        )
        self.assertNotIn("payonce: warning", err)
        charges = [rig.vendor.bill[made] for tag in tags for made in rig.vendor.charges[tag]]
        report = finish(rig.start(rig.dir / "our bin/payonce", "cost", "--job", name))
        self.assertEqual(
            bill.disagreements(
                bill.Books(
                    [bill.Limit(name, LIMIT, charges)],
                    [bill.Total(name, err, [], charges)],
                    [report],
                    charges,
                    charges,
                    out,
                )
            ),
            [],
            f"{out}{err}{report}",
        )

    def test_an_image_a_clip_from_it_and_speech(self):
        self.check(
            "film", ["node", "sdks.mjs", "film", "tag-film"], ["tag-film-image", "tag-film-clip", "tag-film-speech"]
        )


def make_test(name):
    return lambda self: self.check(
        name, [word.replace("TAG", f"tag-{name}") for word in CLIENTS[name]], [f"tag-{name}"]
    )


for client in CLIENTS if RUNS_ALL else QUICK:
    setattr(Clients, "test_" + client.replace("-", "_"), make_test(client))


if __name__ == "__main__":
    preload_rig.isolate()
    with PreloadRig() as rig:
        rig.hold()
        unittest.main(warnings="ignore")
