"""Runs the examples of each released manual against this build, and checks their effects.

usage: t_manuals.py [NAME...]

Every code block must belong to an example function in manuals/,
or be listed in manuals/not_run.py with a reason.  After a release, add it to manuals/released.py.

The examples of the last release, and all of own_keys.py, also run under its own programs.  Each difference
in their effects must be listed in manuals/effects.py, and named in doc/UPGRADING.md.
"""

import contextlib
import os
import sys
import time
import traceback
import unittest

from harness import postgres, testcase
from manuals import effects, first_steps, media, own_keys, released, runs, service, studio  # noqa: F401
from manuals.examples import EXAMPLES
from manuals.machine import Machine
from manuals.not_run import NOT_RUN


def uncovered():
    listed = {text for patterns in NOT_RUN.values() for p in patterns for text in released.matching(p)}
    run = {
        text
        for _, patterns in EXAMPLES
        for p in patterns
        for text in released.matching(p)
        if not (released.is_page(p) and text in listed)
    }
    print(f"{len(released.examples())} distinct examples: {len(run)} run, {len(listed)} listed")
    return [
        f"{pages}: {'both run and' if text in run else 'neither run nor'} listed:\n{text}"
        for text, pages in released.examples().items()
        if (text in run) == (text in listed)
    ]


def variants(pattern):
    return [released.git("show", pattern)] if released.is_page(pattern) else released.matching(pattern)


def passes(machine, function, texts):
    """None if a program that the example needs is missing."""
    began = time.monotonic()
    name = function.__name__ + f" under {released.RELEASES[-1]}" * (machine.sources != released.TOP)
    try:
        machine.begin()
        function(machine, *texts)
        machine.note_effects()
        print(f"ok: {name} ({time.monotonic() - began:.1f} s)", flush=True)
        return True
    except unittest.SkipTest as reason:
        print(f"SKIP: {function.__name__}: {reason}")
        return None
    except Exception:
        print("FAIL:", name, *(page for text in texts[:1] for page in released.examples().get(text, [])))
        traceback.print_exc(file=sys.stdout)
        print(*((t["id"], t["status"], t["detail"]) for t in machine.tasks()), sep="\n")
        if (machine.dir / "log").exists():
            print((machine.dir / "log").read_text()[-1500:])
        return False
    finally:
        machine.end()


def check(new, old, function, patterns):
    """Yields the result of each run.  Where releases differ in wording, each variant runs at least once."""
    groups, compared = [variants(pattern) for pattern in patterns], set()
    for n in range(max(map(len, groups), default=1)):
        texts = [group[n % len(group)] for group in groups]
        result = passes(new, function, texts)
        is_due = n == 0 and function.__module__ == own_keys.__name__
        if result and (is_due or any(map(released.of_last_release, set(texts) - compared))):
            compared.update(texts)
            result = passes(old, function, texts)
            if result and (lines := effects.unnamed(old.effects, new.effects)):
                print(f"FAIL: {function.__name__} differs between the releases:", *lines, sep="\n")
                result = False
        yield result


def main(names):
    if not released.is_available() or not postgres.find_programs():
        print("SKIP: needs PostgreSQL and a git clone with the released commits")
        return 77
    os.umask(0o022)
    failures, results = uncovered(), []
    print(*(f"FAIL: {failure}" for failure in failures), sep="\n")
    build = testcase.build_release(released.RELEASES[-1])
    with contextlib.closing(Machine(os.getcwd())) as new, contextlib.closing(Machine(build, build.parent)) as old:
        new.create()
        old.create()
        for function, patterns in EXAMPLES:
            if not names or function.__name__ in names:
                results += check(new, old, function, patterns)
    print(len(failures) + results.count(False), "failed")
    return 1 if failures or False in results else 77 if None in results else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
