"""The rig for a user's commands: an ordinary user's directory, and the commands and private instances that run in it.

Home, RunRig, PreloadRig and BatchRig derive from Account, each with its own vendor and environment.  In all of them,
start(), payonce() and start_run() return a process, while run() and verb() wait and return its output.

It also runs in a minimal root, and so imports nothing of the harness that needs libpq.
"""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess

from harness import processes, testcase
from mocks.billing_vendor import BillingVendor

SOURCES = pathlib.Path(__file__).resolve().parents[3]
PROGRAMS = "payonce", "payonced", "payonce-worker", "payonce-gateway", "payonce-console", "payonce-mock"
NO_CALL = ": no call arrived, so what the program has spent is unknown\n"
SUMMARY = r"payonce: run .*: (\d+) replayed, \$[\d.]+ saved; (\d+) bought, \$[\d.]+ spent"


def copy_preload(sources, target):
    """Releases before 0.15 have it at the top, and those before 0.7 have none."""
    for path in sources / "frontend/run/preload", sources / "preload":
        if path.exists():
            shutil.copytree(path, target / "preload")
            return


def copy_programs(target, build=".", sources=SOURCES):
    """The user may not be able to reach the build."""
    testcase.need_postgres()
    shutil.copytree(sources / "etc/providers.d", target / "providers.d")
    copy_preload(sources, target)
    for name in PROGRAMS:
        shutil.copy(pathlib.Path(build, name), target)
    # The originals have the umask of whoever cloned and built them.
    subprocess.run(["chmod", "-R", "a+rX", target], check=True)
    return target


class Account(contextlib.AbstractContextManager):
    program = "payonce"
    errors_to = subprocess.STDOUT

    def __init__(self, directory, state, vendor=None):
        self.dir, self.state = testcase.watch(directory), directory / state
        self.vendor, self.started = vendor or BillingVendor(), []
        self.environment = processes.ENVIRONMENT | {"HOME": str(self.dir), "OPENAI_BASE_URL": f"{self.vendor.url}/v1"}

    def spawn(self, *words, **options):
        """Takes the options of processes.start()."""
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": self.errors_to}
        process = processes.start(*words, cwd=self.dir, text=True, **pipes | options)
        self.started.append(process)
        return process

    def start(self, *words, user=processes.USER, **variables):
        """A variable that is None is unset."""
        pairs = [f"{k}={v}" for k, v in (self.environment | variables).items() if v is not None]
        return self.spawn("env", "-i", *pairs, *words, user=user)

    def payonce(self, *words, **options):
        return self.start(self.program, *words, **options)

    def start_run(self, name, *command, more=(), **options):
        return self.payonce("run", name, "--real-money", *more, "--", *command, **options)

    def run(self, *words, status=0, **options):
        """The output of `payonce run`."""
        return finish(self.start_run(*words, **options), status)

    def verb(self, *words, status=0, **options):
        """The output of any payonce command."""
        return finish(self.payonce(*words, **options), status)

    def states(self):
        return [pathlib.Path(parent) for parent, _, names in os.walk(self.dir) if "sandbox.lock" in names]

    def keeper(self, state=None):
        with contextlib.suppress(OSError, ValueError):
            process = processes.look_up(int(((state or self.state) / "sandbox.lock").read_text()))
            return process if process and "--keeper" in process.title else None
        return None

    def keepers(self):
        return list(filter(None, map(self.keeper, self.states())))

    def cut_power(self):
        victims = processes.kill_family(
            {keeper.session for keeper in self.keepers()} | {p.pid for p in self.started if p.poll() is None}
        )
        for process in self.started:
            process.wait()
        return victims

    def close(self):
        # PostgreSQL removes its shared memory only when it is asked to stop.
        self.vendor.gate.set()
        for keeper in self.keepers():
            processes.send(keeper, signal.SIGTERM)
        processes.poll(lambda: not self.keepers(), 30)
        self.cut_power()
        testcase.discard(self.dir)

    def __exit__(self, *_):
        self.close()


def has_status(process, status, output):
    """A run exits with 75 in place of its program's 0 if its last line counts a refused or parked call."""
    if (process.returncode, status) == (75, 0):
        return bool(
            re.search(r'(?m)^payonce: run .* \d+ (refused|with an unknown outcome)|"(refused|parked)": ?[1-9]', output)
        )
    return process.returncode == status


def finish_both(process, status=0):
    """Its output and its errors, which are None unless they have a pipe of their own.  None accepts any status."""
    out, err = process.communicate(timeout=170)
    said = out if err is None else err
    assert status is None or has_status(process, status, said), f"exit {process.returncode}\n{out}\n{err or ''}"
    return out, err


def finish(process, status=0):
    """Its output, which includes its errors in a Home."""
    return finish_both(process, status)[0]


def counts(text):
    """Replayed and bought."""
    if ": no call arrived, so " in text:
        return 0, 0
    return tuple(map(int, re.search(r"(\d+) replayed.*; (\d+) bought", text).groups()))


def last_counts(err):
    """Like counts(), but the summary must be the last line."""
    line = err.splitlines()[-1]
    assert err.endswith(NO_CALL) or re.match(SUMMARY, line), err
    return counts(line)
