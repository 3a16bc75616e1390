"""A user who has the vendors' keys and no base URL."""

import json
import os
import pathlib
import shlex
import shutil
import subprocess

from harness import installation, processes, testcase
from harness.account import Account, copy_programs, finish
from mocks import real_name_vendors

TEST_DIR = pathlib.Path(__file__).resolve().parents[2] / "preload"
PYTHON, MODULES = os.environ.get("PAYONCE_SDK_PYTHON"), os.environ.get("NODE_PATH")
PYTHON_LIBRARIES = ["urllib", "requests", "httpx", "httpx-async", "httpx2", "httpx2-async", "aiohttp"]
NODE_LIBRARIES = ["fetch", "undici", "https", "axios"]
LIMIT = 5
ALL, TWO = PYTHON_LIBRARIES + NODE_LIBRARIES, ["urllib", "fetch"]


def isolate():
    """Restarts this script in a network where the vendors' names lead to the mocks."""
    testcase.need(PYTHON and MODULES and shutil.which("node"), "the SDKs of .ci/install are not installed")
    real_name_vendors.isolate()


def chat(tag, base="api.openai.com/v1", key="$OPENAI_API_KEY", model="gpt-4o-mini"):
    return [
        f"https://{base}/chat/completions",
        {"Authorization": f"Bearer {key}"},
        {"model": model, "max_tokens": 9, "messages": [{"role": "user", "content": f"tag-{tag}-LIBRARY"}]},
    ]


def draw(tag, key="$FAL_KEY", model="fal-ai/flux/dev", **more):
    return [f"https://fal.run/{model}", {"Authorization": f"Key {key}"}, {"prompt": f"tag-{tag}-LIBRARY", **more}]


def script(libraries, *requests):
    programs = (PYTHON, "libraries.py", PYTHON_LIBRARIES), ("node", "libraries.mjs", NODE_LIBRARIES)
    return "; ".join(
        shlex.join([program, file, ",".join(chosen), json.dumps(requests)])
        for program, file, known in programs
        if (chosen := [n for n in libraries if n in known])
    )


class PreloadRig(Account):
    errors_to = subprocess.PIPE

    def __init__(self):
        assert "PAYONCE_HOSTS" in os.environ, "call isolate() first"
        os.umask(0o022)
        top = testcase.scratch(installation.scratch())
        super().__init__(top, "payonce/runs", real_name_vendors.Vendors(top))
        self.holder = None
        self.program = copy_programs(top / "our bin") / "payonce"
        for name in "libraries.py", "libraries.mjs", "sdks.py", "sdks.mjs":
            shutil.copy(TEST_DIR / name, top)
        (top / "node_modules").symlink_to(MODULES)
        trust = dict.fromkeys(["SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"], self.vendor.certificate)
        self.environment |= (
            testcase.prepared_postgres()
            | real_name_vendors.KEYS
            | trust
            | {
                "OPENAI_BASE_URL": None,
                "XDG_STATE_HOME": top,
                "PATH": os.environ["PATH"],
                "TMPDIR": top,
                "GOOGLE_GENERATIVE_AI_API_KEY": real_name_vendors.KEYS["GEMINI_API_KEY"],
            }
        )

    def start_run(self, *words, more=("--max-spend", LIMIT), **variables):
        return super().start_run(*words, more=more, **variables)

    def close(self):
        log = (self.state / "log/payonced.log").read_text()
        super().close()
        assert "died of signal" not in log, log

    def hold(self):
        """Keeps the instance running, so that the runs with the usual keys share it."""
        if not self.holder:
            self.holder = self.start_run("holder", "sh", "-c", "echo; cat")
            assert self.holder.stdout.readline(), self.holder.stderr.read()

    def release(self):
        if self.holder:
            finish(self.holder)
        self.holder = None

    def sql(self, statement):
        port, socket = (self.state / "pg/postmaster.pid").read_text().splitlines()[3:5]
        return finish(self.start("psql", "-XAtq", "-h", socket, "-p", port, "-U", "payonce", "-c", statement)).strip()

    def kill_at_charge(self, tag, *words, **options):
        self.vendor.on_charge = lambda charged: charged == tag and self.vendor.gate.clear()
        process = self.start_run(*words, **options)
        try:
            processes.wait(lambda: self.vendor.charges[tag] or process.poll() is not None, f"the charge of {tag}")
            process.kill()
            err = process.communicate()[1]
            assert self.vendor.charges[tag], err
        finally:
            self.vendor.on_charge = lambda _: None
            self.vendor.gate.set()
