"""However a program keeps its key, it pays once under the README's command, although it is killed at its charge.

The vendor forgets its jobs and files before the rerun.  By default only the ways in QUICK run, and with
PAYONCE_ALL_CLIENTS all.
"""

import json
import os
import shutil
import unittest

from harness import preload_rig, processes, testcase
from harness.account import finish_both, last_counts
from harness.preload_rig import PYTHON, TEST_DIR, PreloadRig
from mocks.real_name_vendors import KEYS

NONE = dict.fromkeys([*KEYS, "GOOGLE_GENERATIVE_AI_API_KEY"])
WAYS = {
    **{way: [PYTHON, "settings.py", way] for way in ("dotenv", "yaml_file", "ini_file", "json_file", "in_code")},
    "node_dotenv": ["node", "--env-file=.env", "sdks.mjs", "replicate-upload"],
    "mcp_host": ["node", "host.mjs"],
}
QUICK = "dotenv", "ini_file", "mcp_host"


def write_settings():
    server = {
        "command": "npx",
        "args": ["--offline", "-c", "node host.mjs"],
        "env": {
            "FAL_KEY": KEYS["FAL_KEY"],
            "NODE_EXTRA_CA_CERTS": str(rig.vendor.certificate),
            "npm_config_update_notifier": "false",
        },
    }
    files = {
        ".env": "".join(f"{name}={KEYS[name]}\n" for name in ("OPENAI_API_KEY", "REPLICATE_API_TOKEN")),
        "config.yaml": f"replicate:\n  token: {KEYS['REPLICATE_API_TOKEN']}\n",
        "config.ini": f"[API]\nFAL_KEY = {KEYS['FAL_KEY']}\n",
        "config.json": json.dumps({"gemini": KEYS["GEMINI_API_KEY"]}),
        "mcp.json": json.dumps({"mcpServers": {"clips": server}}),
    }
    for name, text in files.items():
        (rig.dir / name).write_text(text)
    for name in "settings.py", "host.mjs":
        shutil.copy(TEST_DIR / name, rig.dir)


class Settings(testcase.TestCase):
    def check(self, way):
        tag = f"tag-{way}"
        rig.kill_at_charge(tag, way, *WAYS[way], tag, **NONE)
        processes.wait(lambda: not rig.keepers(), "the result to be collected")
        rig.vendor.forget()
        for more in ["--max-spend", 5], ["--replay-only"]:
            out, err = finish_both(rig.start_run(way, *WAYS[way], tag, more=more, **NONE))
            self.assertEqual((last_counts(err), len(rig.vendor.charges[tag])), ((1, 0), 1), err)
            self.assertIn(f"{tag} {rig.vendor.charges[tag][0]}", out)
            self.assertNotRegex(err, "warning|made-up")


for chosen in WAYS if os.environ.get("PAYONCE_ALL_CLIENTS") else QUICK:
    setattr(Settings, f"test_{chosen}", lambda self, way=chosen: self.check(way))


if __name__ == "__main__":
    preload_rig.isolate()
    with PreloadRig() as rig:
        write_settings()
        unittest.main(warnings="ignore")
