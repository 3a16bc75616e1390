"""The manual's links lead somewhere, and so does each page and section that a message or a man page names.

The messages that SDKS.md quotes under "Troubleshooting" are whole sentences of the programs.
"""

import pathlib
import re
import sys

TOP = pathlib.Path(__file__).resolve().parents[2]
PAGES = [
    path
    for pattern in ("*.md", "doc/**/*.md", "etc/examples/*/README.md", "bundle/README.md", "clients/README.md")
    for path in TOP.glob(pattern)
]
PRODUCT = "common", "conf", "frontend", "proto", "provider", "sql", "supervisor", "transfer", "worker"
OTHER_TEXTS = "doc/*.[158]", "doc/openapi.json", "etc/*.in", "etc/**/*.conf", "etc/**/*.yml", "etc/examples/*.*"
OTHER_TEXTS += "debian/payonce*.*", "container/payonce*", "frontend/**/*.py", "frontend/**/*.cjs", "quickstart"
PAGE = r"(?:(?:reference|internals)/)?[A-Z][A-Z-]+\.md|(?:payonce|provider)[\w.-]*\(\d\)"
# A section has its title in quotation marks or in capitals.  A name is a function's, or follows "see".
MENTION = re.compile(
    rf"""(?:(?:"(?P<title>[A-Z][^"]*)"|(?P<capitals>[A-Z]{{3,}}(?: [A-Z]+)*)|(?P<name>\w+(?=\(\))|(?<=see )[\w.]+)(?:\(\))?)"""
    rf"\s+in\s+)?(?<![\w-])(?P<page>{PAGE})"
)


def anchors(page):
    return {
        re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-")
        for heading in re.findall(r"(?m)^#+ (.*)", page.read_text())
    }


def broken_links():
    for page in PAGES:
        for name, anchor in re.findall(r"\]\((?!https?:)([^)#]*)#?([^)]*)\)", page.read_text()):
            target = page.parent / name if name else page
            if not target.exists() or anchor and anchor not in anchors(target):
                yield f"{page.relative_to(TOP)}: the link to {name}#{anchor} is broken"


def read(*names):
    return "".join((TOP / "doc" / name).read_text() for name in names).replace("\\-", "-")


def c_strings(path):
    source = re.sub(r'"(?:\s|\\\n)+"', "", path.read_text())
    return re.findall(r'"((?:\\.|[^"\\\n])*)"', source)


def texts_for_users():
    """Each message, man page and configuration file, with its path."""
    for path in sorted(path for top in PRODUCT for path in (TOP / top).rglob("*.[ch]")):
        for string in c_strings(path):
            yield path, string.replace('\\"', '"').replace("\\n", " ")
    for path in sorted(TOP.glob("sql/functions/**/*.sql")):
        yield path, re.sub(r"'\s*\n\s*'", "", re.sub(r"(?m)^\s*--.*", "", path.read_text()))
    for pattern in OTHER_TEXTS:
        for path in sorted(TOP.glob(pattern)):
            yield path, re.sub(r"\\f[BIPR]|\\(?=[-\"])", "", path.read_text())


def fault_of(mention):
    name = re.sub(r"\((\d)\)", r".\1", mention["page"])
    page = next((path for path in (TOP / "doc" / name, TOP / name) if path.exists()), None)
    if page is None:
        return "there is no such page"
    text = page.read_text().replace("\\-", "-")
    titles = [title.strip('"') for title in re.findall(r"(?m)^(?:#+|\.S[HS]) (.*)", text)]
    if (title := mention["title"] or mention["capitals"]) and title not in titles:
        return "there is no such section"
    # A key such as cost.bound is described under its last part.
    if mention["name"] and not re.search(rf"\b{mention['name'].rpartition('.')[2]}\b", text):
        return "the page does not have that name"
    return None


def broken_mentions(texts):
    for path, text in texts:
        for mention in MENTION.finditer(text):
            if fault := fault_of(mention):
                yield f"{path.relative_to(TOP)}: {mention[0]}: {fault}"


def unnoticed_forgeries():
    for text in "see JOBS in payonce(1)", 'see "Job" in reference/SQL.md', "see API.md", "see frob in payonced(8)":
        if not list(broken_mentions([(TOP, text)])):
            yield f"this check accepts {text!r}"


def sentence_patterns():
    """A pattern for each sentence in the programs' strings, unless it is little more than conversions."""
    for top in "cli", "run", "batch", "sandbox", "tasks", "instance", "lib":
        for path in [*(TOP / "frontend" / top).rglob("*.[ch]"), *(TOP / "frontend" / top).rglob("*.py")]:
            for string in c_strings(path):
                for sentence in re.split(r"(?<=\.) +|\\n", re.sub(r"^payonce: (warning: )?", "", string)):
                    parts = re.split(r"%(?:[sdr]|lld)", sentence.strip())
                    if max(map(len, parts)) >= 16:
                        yield r"\S*(?: \S+)?".join(map(re.escape, parts))


def outdated_messages():
    known = re.compile("|".join(set(sentence_patterns())))
    section = read("reference/SDKS.md").partition("\n## Troubleshooting\n")[2].partition("\n## ")[0]
    messages = re.findall(r"(?m)^\| `(.+?)` \|", section)
    assert messages
    for message in messages:
        if not known.fullmatch(message):
            yield f"SDKS.md: no program has the sentence {message!r}"


def outdated_alerts():
    defined = re.findall(r"alert: (\w+)", (TOP / "etc/prometheus/payonce.rules.yml").read_text())
    if re.findall(r"(?m)^\| `(Payonce\w+)`", read("RUNBOOK.md")) != defined:
        yield f"RUNBOOK.md: the alerts are {defined}"


if __name__ == "__main__":
    faults = [*broken_links(), *broken_mentions(texts_for_users()), *unnoticed_forgeries()]
    faults += [*outdated_messages(), *outdated_alerts()]
    sys.exit("\n".join(faults) or 0)
