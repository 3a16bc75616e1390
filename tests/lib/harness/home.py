"""An ordinary user's home directory, with payonce on the PATH and a vendor on loopback.

It also runs in a minimal root, and so imports nothing of the harness that needs libpq.
"""

import contextlib
import functools
import os
import pathlib

from harness import processes, testcase
from harness.account import SOURCES, Account, copy_programs, finish

KEY = "made-up-openai-key-0001"
ASK = """for prompt; do
    curl -sS "$OPENAI_BASE_URL/chat/completions" -H "Authorization: Bearer $OPENAI_API_KEY" \
        -d '{"model": "gpt-4o-mini", "max_tokens": 1000, "messages": ["'"$prompt"'"]}'
    echo; done"""


def ask(*prompts):
    return "sh", "-c", ASK, "sh", *prompts


def replicate(script, *arguments):
    return (
        "sh",
        "-c",
        'r() { path=$1; shift; curl -sS "$REPLICATE_BASE_URL/v1/$path" '
        '-H "Authorization: Bearer $REPLICATE_API_TOKEN" "$@"; }; ' + script,
        "sh",
        *arguments,
    )


def scratch():
    os.umask(0o022)
    return testcase.scratch()


@functools.cache
def programs(build=".", sources=SOURCES):
    """A copy that the ordinary user can reach."""
    return copy_programs(scratch(), build, sources)


def released_path(commit):
    """A PATH with the programs of that release."""
    build = testcase.build_release(commit)
    return f"{programs(build, build.parent)}:/usr/bin:/bin"


class Home(Account):
    def __init__(self, name="home", binaries=None, is_prepared=True):
        """Unless it is prepared, its instances run initdb and the migrations themselves."""
        super().__init__(processes.directory(scratch() / name), ".local/state/payonce/runs")
        self.environment |= {"PATH": f"{binaries or programs()}:/usr/bin:/bin", "OPENAI_API_KEY": KEY}
        if is_prepared and not binaries:
            self.environment |= testcase.prepared_postgres()

    def write(self, name, text):
        (self.dir / name).write_text(text)
        return processes.give(self.dir / name)

    def hold(self, name="holder", **options):
        """A run that has begun, and ends with finish()."""
        process = self.start_run(name, "sh", "-c", "echo begun; cat", **options)
        read_until(process, "begun")
        return process

    def verb(self, *words, status=0, **variables):
        """Without any key."""
        return super().verb(*words, status=status, **{"OPENAI_API_KEY": None} | variables)

    def paste(self, command, status=0):
        return finish(self.start("sh", "-c", command, OPENAI_API_KEY=None), status)

    def sql(self, statement, state=None):
        """While the instance runs."""
        programs = pathlib.Path(((state or self.state) / "pg.bin").read_text())
        return finish(
            self.start(programs / "psql", "-XAt", "-h", (state or self.state) / "run", "-U", "payonce", "-c", statement)
        ).strip()

    def await_stop(self):
        processes.wait(lambda: not self.keepers(), "the instance to stop")

    def files_with(self, text):
        found = []
        for path in self.dir.glob("**/*"):
            with contextlib.suppress(OSError):
                if path.is_file() and "pg_wal" not in path.parts and text.encode() in path.read_bytes():
                    found.append(str(path.relative_to(self.dir)))
        return found


def read_until(process, word):
    text = ""
    while word not in text:
        line = process.stdout.readline()
        assert line, text
        text += line
    return text
