"""The examples of the last release's manual, read from git."""

import functools
import pathlib
import re
import subprocess
import textwrap
import typing

RELEASE = "76441298"
TOP = pathlib.Path(__file__).resolve().parents[3]
MARKDOWN = re.compile(r"(?ms)^ *```[^\n]*\n(.*?)^ *```|(?<=\n\n)((?: {4}[^\n]*\n|\n(?= {4}))+)")
ROFF = re.compile(r"(?ms)^\.(?:EX|nf)\n(.*?)^\.(?:EE|fi)")


class Page(typing.NamedTuple):
    """An example that follows a whole page, and so has all its blocks."""

    path: str


class Described(typing.NamedTuple):
    """An example of what a file says outside its code blocks, in these words."""

    path: str
    words: str
    text: str


def git(*words):
    return subprocess.run(["git", "-C", TOP, *words], capture_output=True, text=True, check=True).stdout


def read(path):
    return git("show", f"{RELEASE}:{path}")


def files(directory):
    """The text of each file in it, by name."""
    return {
        name: read(f"{directory}/{name}") for name in git("ls-tree", "--name-only", f"{RELEASE}:{directory}").split()
    }


def is_available():
    try:
        return bool(git("cat-file", "-t", RELEASE))
    except (OSError, subprocess.CalledProcessError):
        return False


def from_roff(text):
    text = re.sub(r"(?m)^\.R[SE]\n", "", text)
    return text.replace(r"\-", "-").replace(r"\(aq", "'").replace(r"\(dq", '"')


@functools.cache
def examples():
    """Each distinct code block, with the pages that have it."""
    found = {}
    for path in git("ls-tree", "-r", "--name-only", RELEASE).split():
        if re.fullmatch(r"(clients/)?README\.md|doc/.*\.md", path):
            blocks = [m[1] or m[2] for m in MARKDOWN.finditer(read(path))]
        elif re.fullmatch(r"doc/.*\.[1-8]", path):
            blocks = map(from_roff, ROFF.findall(read(path)))
        else:
            continue
        for block in blocks:
            found.setdefault(textwrap.dedent(block), []).append(path)
    return found


def matching(pattern):
    """The code blocks that a regular expression or a Page finds."""
    if isinstance(pattern, Described):
        return []
    if isinstance(pattern, Page):
        return [text for text, pages in examples().items() if pattern.path in pages]
    found = [text for text in examples() if re.search(pattern, text, re.MULTILINE)]
    assert found, f"no released example matches {pattern}"
    return found


def texts(pattern):
    """What an example's function gets for the pattern, one in each run."""
    if isinstance(pattern, Described):
        assert pattern.words in from_roff(read(pattern.path)), f"{pattern.path} does not say {pattern.words!r}"
        return [pattern.text]
    if isinstance(pattern, Page):
        return [read(pattern.path)]
    return matching(pattern)
