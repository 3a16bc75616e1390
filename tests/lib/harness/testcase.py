"""The base of the Python tests: a failure prints the logs, and PAYONCE_KEEP=1 keeps the files.

A fixture passes its directory to watch() when it has made it, and to discard() at its end.
"""

import atexit
import contextlib
import functools
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

from harness import processes

LIB = pathlib.Path(__file__).resolve().parents[1]
LINES = 30
FILES = 8
# The variable that each wrapper sets.
WRAPPERS = {"with-pg": "PAYONCE_TEST_PG", "with-sandbox": "SANDBOX_PID", "with-llama": "LLAMA"}
watched = []


def need(is_there, what):
    """Skips the whole script."""
    if not is_there:
        print(f"SKIP: {what}")
        sys.exit(77)


def need_programs(*names):
    for name in names:
        need(shutil.which(name, path=f"{os.environ['PATH']}:/usr/sbin"), f"{name} is not installed")


def need_postgres():
    need(
        shutil.which("initdb") or list(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb")),
        "no PostgreSQL server is installed",
    )


def build_release(commit):
    """The build directory of an earlier release.  Skips the test if git lacks that commit."""
    built = subprocess.run(
        [LIB.parent / "upgrade/build-release", commit], stdout=subprocess.PIPE, text=True, check=False
    )
    if built.returncode == 77:
        raise unittest.SkipTest(f"needs a git clone that has commit {commit}")
    built.check_returncode()
    return pathlib.Path(built.stdout.strip())


def restart_under(*wrappers):
    """Starts this script again under these commands of tests/lib, unless it already runs under them."""
    if missing := [LIB / name for name in wrappers if WRAPPERS[name] not in os.environ]:
        os.execv(missing[0], [*missing, sys.executable, "-B", *sys.argv])


def fail_after(seconds, message):
    def fail(*_):
        raise AssertionError(message)

    signal.signal(signal.SIGALRM, fail)
    signal.alarm(seconds)


def scratch(parent=None):
    """A directory of the user who runs the programs.  It is discarded when the script ends."""
    top = pathlib.Path(tempfile.mkdtemp(prefix="payonce-t.", dir=parent))
    atexit.register(discard, top)
    top.chmod(0o755)
    return processes.give(top)


@functools.cache
def prepared_postgres():
    """The environment in which a new private instance of this build skips initdb and the migrations."""
    programs = scratch()
    subprocess.check_call([LIB / "prepared-pg", programs])
    return {"PAYONCE_PG_BIN": str(programs)}


def watch(directory):
    watched.append(directory)
    return directory


def print_logs(directories):
    """Prints the ends of the logs that were written last."""
    logs = set()
    for directory in directories:
        for parent, _, names in os.walk(directory):
            for path in (pathlib.Path(parent, name) for name in names if name.endswith(".log")):
                with contextlib.suppress(OSError):
                    logs.add((path.stat().st_mtime, path))
    for _, path in sorted(logs)[-FILES:]:
        with contextlib.suppress(OSError):
            if lines := path.read_text(errors="replace").splitlines()[-LINES:]:
                print(f"\n--- the end of {path}", *(line[:400] for line in lines), sep="\n", file=sys.stderr)


def discard(directory):
    """Removes it.  In the `finally` of a script that is failing, prints its logs first."""
    if directory in watched:
        watched.remove(directory)
    if isinstance(sys.exc_info()[1], Exception):
        print_logs([directory])
    if os.environ.get("PAYONCE_KEEP"):
        print(f"PAYONCE_KEEP: {directory} is kept", file=sys.stderr)
    else:
        shutil.rmtree(directory, ignore_errors=True)


@contextlib.contextmanager
def logs_on_failure():
    try:
        yield
    except Exception as error:
        if not isinstance(error, unittest.SkipTest):
            print_logs(watched)
        raise


class TestCase(unittest.TestCase):
    """Prints the logs when a test fails, since its clean-up may remove them."""

    def run(self, result=None):
        for name in "setUp", self._testMethodName:
            setattr(self, name, self.logged(getattr(self, name)))
        return super().run(result)

    @staticmethod
    def logged(method):
        @functools.wraps(method)
        def call():
            with logs_on_failure():
                return method()

        return call

    @contextlib.contextmanager
    def subTest(self, *args, **params):
        with super().subTest(*args, **params), logs_on_failure():
            yield
