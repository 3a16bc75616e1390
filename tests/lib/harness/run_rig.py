"""A copy of the programs, and made-up keys whose base URLs are the vendor on loopback."""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess

from harness import installation, processes, testcase
from harness.account import Account, copy_programs

TEST_DIR = pathlib.Path(__file__).resolve().parents[2] / "runs"
KEYS = {
    "OPENAI_API_KEY": "made-up-openai",
    "ANTHROPIC_API_KEY": "made-up-anthropic",
    "GEMINI_API_KEY": "made-up-gemini",
    "REPLICATE_API_TOKEN": "made-up-replicate",
    "AWS_BEARER_TOKEN_BEDROCK": "made-up-bedrock",
    "FAL_KEY": "made-up:fal",
}
# A shell script that orders a prediction with this prompt, and prints its id and then its output.
JOB = """ask() { curl -sf -H "Authorization: Bearer $REPLICATE_API_TOKEN" "$@"; }
id=$(ask $REPLICATE_BASE_URL/v1/models/a/b/predictions --json '{"input": {"prompt": "%s"}}' | grep -Eo 'gen[0-9]+x' | head -1)
echo $id
while state=$(ask $REPLICATE_BASE_URL/v1/predictions/$id) && ! echo "$state" | grep -Eo 'tag[0-9]+ gen[0-9]+x'; do
    sleep 0.1
done"""


class RunRig(Account):
    errors_to = subprocess.PIPE

    def __init__(self, vendor=None):
        os.umask(0o022)
        super().__init__(testcase.scratch(installation.scratch()), "payonce/runs", vendor)
        self.top, self.settings = self.dir, self.dir / "settings.conf"
        self.program = copy_programs(self.top / "bin") / "payonce"
        shutil.copy(installation.SOURCES / "etc/prices.txt", self.top / "bin")
        url, host = self.vendor.url, self.vendor.url[7:]
        # fal's SDK reads no base URL, and its files name several hosts.
        self.settings.write_text(
            "".join(
                f"""provider {name} {{ base = "{url}/fal"
            key_check = '{url}/models'  key_hosts = {{"{host}"}}  hosts = {{"{host}"}}
            find {{ url = {{}} }}  cost {{ url = {{}} }}  {more} }}\n"""
                for name, more in [
                    ("fal_direct", ""),
                    ("fal", f"gateway {{ free = {{'POST {url}/storage/upload/initiate'}} }}"),
                ]
            )
        )
        self.environment |= testcase.prepared_postgres() | {
            "XDG_STATE_HOME": self.top,
            "PATH": os.environ["PATH"],
            "ANTHROPIC_BASE_URL": url,
            "REPLICATE_BASE_URL": url,
            "GOOGLE_GEMINI_BASE_URL": url,
            "AWS_ENDPOINT_URL_BEDROCK_RUNTIME": url,
            "VENDOR": url,
            "AWS_EC2_METADATA_DISABLED": "true",
            "OPENAI_AGENTS_DISABLE_TRACING": "1",
            "LANGSMITH_TRACING": "false",
            "PYTHONDONTWRITEBYTECODE": "1",
        }

    def start(self, *words, keys=KEYS, **variables):
        return super().start(*words, **{name: KEYS[name] for name in keys} | variables)

    def start_run(self, *words, more=(), **options):
        return super().start_run(*words, more=("--settings", self.settings, *more), **options)

    def gateway(self):
        """Starts an instance that stays.  Returns its console's URL."""
        process = self.payonce("gateway", "--real-money", "--settings", self.settings)
        text = ""
        while "Ctrl-C" not in text:
            line = process.stdout.readline()
            assert line, process.stderr.read()
            text += line
        self.environment |= {
            "PAYONCE_GATEWAY": re.search(r"gateway +(\S+)/", text)[1],
            "PAYONCE_KEY": (self.state / "gateway.key").read_text(),
        }
        conf = (self.state / "payonce.conf").read_text()
        for provider in re.findall(r"(?m)^kind \S+ { provider = (\S+)", conf):
            assert re.search(rf"provider {provider} {{ base = .{self.vendor.url}", conf), provider
        return re.search(r"console +(\S+)", text)[1]

    def instance(self):
        """The process of a detached instance, while it runs."""
        with contextlib.suppress(OSError, ValueError):
            pid = int((self.state / "pg/postmaster.pid").read_text().split()[0])
            return processes.look_up(int(processes.read_proc(pid, "stat").split(") ")[1].split()[1]))
        return None


def kill(process):
    os.killpg(process.pid, signal.SIGKILL)
    process.communicate()


def advised(err, option):
    """The advised command that has this option."""
    commands = [line for line in err.splitlines() if re.match(r"    \S*bin/payonce ", line)]
    return next(line for line in commands if option in line.partition(" -- ")[0])
