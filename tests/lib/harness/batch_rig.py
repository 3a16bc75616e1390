"""payonce with --real-money against mocks/image_vendor.py."""

import csv
import functools
import os
import pathlib
import subprocess
import threading

from harness import processes, testcase
from harness.account import SOURCES, Account, copy_programs
from mocks.image_vendor import Vendor
from mocks.server import Server

TEST_DIR = pathlib.Path(__file__).resolve().parents[2] / "batch"


@functools.cache
def built_payonce():
    """This build's command, or a copy if an ordinary user cannot reach it."""
    path = os.path.abspath("payonce")
    if processes.run("test", "-x", path, "-a", "-r", SOURCES / "etc/providers.d/fal.conf", check=False)[0] != 0:
        return str(copy_programs(testcase.scratch()) / "payonce")
    return path


class BatchRig(Account):
    errors_to = None
    # An earlier release has to create its own database.
    is_prepared = True

    def __init__(self, kinds=""):
        testcase.need_postgres()
        self.program = built_payonce()
        os.umask(0)
        super().__init__(testcase.scratch(), "state", Server(Vendor))
        self.vendor.rig = self
        self.lock, self.bought, self.uploads, self.failed = threading.Lock(), [], {}, {}
        host, self.base = self.vendor.host, self.vendor.url
        self.dir.chmod(0o777)
        self.database = f"host={self.dir}/state/run port=5432 user=payonce dbname=payonce"
        self.environment = processes.SANITIZER_OPTIONS | {
            "PATH": os.environ["PATH"],
            "HOME": str(self.dir),
            "LANG": "C.UTF-8",
            "FAL_KEY": "not-a:key",
            "GROQ_API_KEY": "not-a:key",
        }
        if self.is_prepared:
            self.environment |= testcase.prepared_postgres()
        local = f'base = "{self.base}" key_hosts = {{"{host}"}} hosts = {{"{host}"}}'
        self.write(
            "loopback.conf",
            f"""\ufefflease =\u00a030s  max_artifact = 500MB
            provider fal {{ {local} key_check = '/check' upload {{ url = '/upload' }}
                quote {{ url = '/quote' }} find {{ url = {{}} }} gateway {{ free = {{}} }} }}
            provider fal_direct {{ {local} key_check = '/check' }}
            provider groq {{ {local} }}
            {kinds}""",
        )
        self.vendor.start()

    def write(self, name, data):
        (self.dir / name).write_bytes(data.encode() if isinstance(data, str) else data)

    def payonce(self, *args, **options):
        """Always as an ordinary user, and never with a vendor's real address."""
        if "--real-money" in args:
            end = args.index("--") if "--" in args else len(args)
            args = (*args[:end], "--settings", "loopback.conf", *args[end:])
        defaults = {"user": processes.ordinary("postgres"), "death": "TERM", "start_new_session": False}
        return self.spawn(self.program, *args, env=self.environment, **defaults | options)

    def verb(self, *args, status=0, stdin=""):
        """Leaves its errors in self.stderr."""
        process = self.payonce(*args, stderr=subprocess.PIPE)
        try:
            out, self.stderr = process.communicate(stdin, timeout=240)
        finally:
            process.kill()
        assert status in (None, process.returncode), (args, process.returncode, out, self.stderr)
        return out

    def serve(self, state, provider="fal"):
        self.service = self.payonce("gateway", "--state", state, "--real-money", provider)
        self.environment["PAYONCE_CONF"] = f"{self.dir / state}/payonce.conf"
        self.console = next(s for s in self.service.stdout if s.startswith("console")).split()[1]
        self.gateway = next(self.service.stdout).split()[1]

    def stop(self):
        self.service.terminate()
        self.service.communicate()

    def sql(self, query, status=0):
        """The output and the errors, while serve("state") runs."""
        done = subprocess.run(
            ["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", self.database],
            input=query,
            capture_output=True,
            text=True,
            check=False,
        )
        assert bool(done.returncode) == bool(status), done.stderr
        return (done.stdout + done.stderr).strip()

    def results(self, out):
        with open(self.dir / out / "results.csv", encoding="utf-8-sig", newline="") as f:
            return {row["name"]: row for row in csv.DictReader(f)}
