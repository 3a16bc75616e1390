"""The examples of the released manuals, read from git."""

import functools
import pathlib
import re
import subprocess
import textwrap

RELEASES = (
    "6937d36",
    "f4d989e",
    "b7da2d4",
    "ba82f125",
    "bb18dbcb",
    "a806b6b2",
    "f8e59107",
    "acbd1b4a",
    "0b7dc01f",
    "2569e828",
    "e2b87551",
)
TOP = pathlib.Path(__file__).resolve().parents[3]
MARKDOWN = re.compile(r"(?ms)^ *```[^\n]*\n(.*?)^ *```|(?<=\n\n)((?: {4}[^\n]*\n|\n(?= {4}))+)")
ROFF = re.compile(r"(?ms)^\.(?:EX|nf)\n(.*?)^\.(?:EE|fi)")


def git(*words):
    return subprocess.run(["git", "-C", TOP, *words], capture_output=True, text=True, check=True).stdout


def is_available():
    try:
        return all(git("cat-file", "-t", release) for release in RELEASES)
    except (OSError, subprocess.CalledProcessError):
        return False


def from_roff(text):
    text = re.sub(r"(?m)^\.R[SE]\n", "", text)
    return text.replace(r"\-", "-").replace(r"\(aq", "'").replace(r"\(dq", '"')


@functools.cache
def examples():
    """Each distinct code block, with the pages that have it."""
    found = {}
    for release in RELEASES:
        for path in git("ls-tree", "-r", "--name-only", release).split():
            if re.fullmatch(r"README\.md|doc/.*\.md", path):
                blocks = [m[1] or m[2] for m in MARKDOWN.finditer(git("show", f"{release}:{path}"))]
            elif re.fullmatch(r"doc/.*\.[1-8]", path):
                blocks = map(from_roff, ROFF.findall(git("show", f"{release}:{path}")))
            else:
                continue
            for block in blocks:
                found.setdefault(textwrap.dedent(block), []).append(f"{release}:{path}")
    return found


def is_page(pattern):
    return pattern.partition(":")[0] in RELEASES


def of_last_release(text):
    """Whether it is a code block or the tutorial of that release."""
    return any(page.startswith(RELEASES[-1]) for page in examples().get(text, [])) or text == git(
        "show", f"{RELEASES[-1]}:doc/TUTORIAL.md"
    )


def matching(pattern):
    """The blocks that a pattern finds.  RELEASE:PATH finds all blocks of that page."""
    if is_page(pattern):
        return [text for text, pages in examples().items() if pattern in pages]
    found = [text for text in examples() if re.search(pattern, text, re.MULTILINE)]
    assert found, f"no released example matches {pattern}"
    return found
