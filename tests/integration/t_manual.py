#!/usr/bin/python3 -B
"""The manual's links lead somewhere, and it names every released verb, flag and key.

The messages that TROUBLESHOOTING.md quotes are those of the programs.
"""

import pathlib
import re
import sys

TOP = pathlib.Path(__file__).resolve().parents[2]
PAGES = [*TOP.glob("*.md"), *TOP.glob("doc/*.md")]

def anchors(page):
    return {re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-")
            for heading in re.findall(r"(?m)^#+ (.*)", page.read_text())}

def broken_links():
    for page in PAGES:
        for name, anchor in re.findall(r"\]\((?!https?:)([^)#]*)#?([^)]*)\)", page.read_text()):
            target = page.parent / name if name else page
            if not target.exists() or anchor and anchor not in anchors(target):
                yield f"{page.name}: the link to {name}#{anchor} is broken"

def read(*names):
    return "".join((TOP / "doc" / name).read_text() for name in names).replace("\\-", "-")

def undocumented_names():
    command = read("payonce.1", "payonce-batch.1", "payonce-run.1")
    keys = read("payonce.conf.5", "provider.conf.5", "payonce-upgrading.7")  # which has the obsolete ones
    texts = {"verb": command, "flag": command, "key": keys}
    for line in (TOP / "tests/upgrade/interface.txt").read_text().splitlines():
        if text := texts.get(line.split(" ")[0]):
            name = re.split(r"[ .]", line)[-1]
            if not re.search(rf"(\\f[BIRP]|[^\w-]){name}(?![\w-])", text):
                yield f"the manual lacks the {line}"

def outdated_messages():
    sources = "".join(re.sub(r'"\s+"', "", path.read_text())
                      for top in ("cli", "common/report", "common/transfer", "gateway") for path in (TOP / top).rglob("*.[ch]"))
    for message in re.findall(r"(?m)^\| `(.+?)` \|", read("TROUBLESHOOTING.md")):
        if message not in sources:
            yield f"TROUBLESHOOTING.md: no program says {message!r}"

sys.exit("\n".join([*broken_links(), *undocumented_names(), *outdated_messages()]) or 0)
