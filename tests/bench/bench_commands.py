"""bench_commands.py OTHER_BUILD [ROUNDS]: the processor time of commands beside another build.

Run it in a build directory.  Both builds need the same compiler flags, and their sources in the directory above.
A time covers all processes until the instance has stopped.  The builds take turns, and the figures are medians.
"""

import collections
import contextlib
import ctypes
import os
import pathlib
import resource
import statistics
import sys

from harness import home
from harness.account import finish

PR_SET_CHILD_SUBREAPER = 36
CALLS = 300
# One process and one connection make all calls.
MANY = (
    "sh",
    "-c",
    f"""curl -sSf "$OPENAI_BASE_URL/chat/completions#[1-{CALLS + 1}]" -H "Authorization: Bearer $OPENAI_API_KEY" \
    -d '{{"model": "gpt-4o-mini", "max_tokens": 1000, "messages": ["tag9"]}}' >/dev/null""",
)


def milliseconds(h, *words):
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    finish(h.start("payonce", *words))
    with contextlib.suppress(ChildProcessError):
        while True:
            os.wait()
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return 1000 * (after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime)


def measure(programs):
    with home.Home(binaries=programs) as h:

        def run(name, command):
            return milliseconds(h, "run", name, "--real-money", "--", *command)

        h.write("rows.csv", "tag\ntag3\ntag4\ntag5\n")
        yield "a first run", run("first", home.ask("tag1"))
        yield "a later run", run("later", home.ask("tag2"))
        yield (
            "a batch of three rows",
            milliseconds(
                h, "batch", "gpt-4o-mini", "rows.csv", "--out", "out", "--real-money", "--yes", "--prompt", "{{tag}}"
            ),
        )
        yield "cost", milliseconds(h, "cost")
        yield "models", milliseconds(h, "models")
        run("many", MANY)
        yield "a replayed request", (run("many", MANY) - run("later", home.ask("tag2"))) / CALLS
        assert len(h.vendor.charges["tag9"]) == CALLS + 1


def main(other, rounds="5"):
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    builds = home.programs(pathlib.Path(other), pathlib.Path(other).resolve().parent), home.programs()
    pairs = collections.defaultdict(list)
    for _ in range(int(rounds)):
        for (title, theirs), (_, ours) in zip(*map(measure, builds), strict=True):
            pairs[title].append((theirs, ours, ours / theirs))
    print(f"{'ms':24}{'other':>9}{'this':>9}{'ratio':>9}")
    for title, rows in pairs.items():
        print(f"{title:24}" + "".join(f"{statistics.median(column):9.2f}" for column in zip(*rows, strict=True)))


if __name__ == "__main__":
    main(*sys.argv[1:])
