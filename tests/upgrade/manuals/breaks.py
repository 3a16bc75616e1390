"""What this release breaks on purpose in the last release's examples, and the upgrade steps."""

import re
import typing
import unittest


class Break(typing.NamedTuple):
    example: str  # the name of its function
    refusal: str  # a pattern for the error with which it now fails
    step: str  # words of its upgrade step in NEWS.md
    old: str  # The step replaces this part of the example with `new`.
    new: str
    adds_client: bool = False  # The step also adds a client, whose key the callers then use.


BREAKS = []
# A pattern for each effect that differs on purpose in an example that still works, with words of its upgrade step.
EFFECTS = {}


class Outdated(Exception):
    """A listed break does not describe what happens."""


def upgrade_steps(news):
    """The column "upgrade step" in the newest section of NEWS.md."""
    section = news.split("\n## ")[1]
    table = re.search(r"(?m)^\| change \| upgrade step \|\n.*\n((?:\|.*\n?)*)", section)
    if not table:
        return []
    return [row.removesuffix(" |").rpartition(" | ")[2] for row in table[1].splitlines()]


def problems(news, examples):
    steps = upgrade_steps(news)
    found = [f"a break names no example: {entry.example}" for entry in BREAKS if entry.example not in examples]
    for words in [entry.step for entry in BREAKS] + list(EFFECTS.values()):
        if not any(words in step for step in steps):
            found.append(f"the newest section of NEWS.md has no upgrade step with {words!r}")
    return found


def check_refusal(entry, texts, run):
    try:
        run(texts)
    except unittest.SkipTest:
        return  # The run with the step reports the skip.
    except Exception as error:
        if not re.search(entry.refusal, str(error)):
            raise Outdated(f"it fails, but not with {entry.refusal!r}: {error}") from error
        return
    raise Outdated(f"it works without the step {entry.step!r}")


def upgrade(example, texts, run, add_client=None):
    """Returns the example's texts after its upgrade steps.  Before each step, run(texts) must fail as listed."""
    for entry in BREAKS:
        if entry.example != example:
            continue
        if not any(entry.old in text for text in texts):
            raise Outdated(f"it has no {entry.old!r} to replace")
        check_refusal(entry, texts, run)
        print(f"upgrade step of {example}: {entry.step}")
        texts = [text.replace(entry.old, entry.new) for text in texts]
        if entry.adds_client:
            add_client()
    return texts
