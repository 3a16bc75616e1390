#!/usr/bin/python3 -B
"""Runs the examples of each released manual against this build, and checks their effects.

usage: t_manuals.py [NAME...]

Every code block must belong to a function of manuals/examples.py, runs.py or service.py, or be
listed in manuals/not_run.py with a reason.  After a release, add it to manuals/released.py.
"""

import os
import pathlib
import sys
import time
import traceback
import unittest

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))

from harness import postgres
from manuals import released, runs, service  # noqa: F401
from manuals.examples import EXAMPLES
from manuals.machine import Machine
from manuals.not_run import NOT_RUN


def uncovered():
    listed = {text for patterns in NOT_RUN.values() for p in patterns
              for text in released.matching(p)}
    run = {text for _, patterns in EXAMPLES for p in patterns for text in released.matching(p)
           if not (released.is_page(p) and text in listed)}
    print(f"{len(released.examples())} distinct examples: {len(run)} run, {len(listed)} listed")
    return [f"{pages}: {'both run and' if text in run else 'neither run nor'} listed:\n{text}"
            for text, pages in released.examples().items() if (text in run) == (text in listed)]


def variants(pattern):
    return [released.git("show", pattern)] if released.is_page(pattern) else released.matching(pattern)


def passes(machine, function, texts):
    """None if a program that the example needs is missing."""
    began = time.monotonic()
    try:
        machine.begin()
        function(machine, *texts)
        print(f"ok: {function.__name__} ({time.monotonic() - began:.1f} s)", flush=True)
        return True
    except unittest.SkipTest as reason:
        print(f"SKIP: {function.__name__}: {reason}")
        return None
    except Exception:
        print("FAIL:", function.__name__, *released.examples().get(texts[0], []))
        traceback.print_exc(file=sys.stdout)
        print(*((t["id"], t["status"], t["detail"]) for t in machine.tasks()), sep="\n")
        if (machine.dir / "log").exists():
            print((machine.dir / "log").read_text()[-1500:])
        return False
    finally:
        machine.end()


def main(names):
    if not released.is_available() or not postgres.find_programs():
        print("SKIP: needs PostgreSQL and a git clone with the released commits")
        return 77
    os.umask(0o022)
    failures, results = uncovered(), []
    print(*(f"FAIL: {failure}" for failure in failures), sep="\n")
    machine = Machine(os.getcwd())
    try:
        machine.create()
        for function, patterns in EXAMPLES:
            groups = [variants(pattern) for pattern in patterns]
            # Where releases differ in wording, each variant runs at least once.
            for n in range(max(map(len, groups)) * (not names or function.__name__ in names)):
                results.append(passes(machine, function, [g[n % len(g)] for g in groups]))
    finally:
        machine.close()
    print(len(failures) + results.count(False), "failed")
    return 1 if failures or False in results else 77 if None in results else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
