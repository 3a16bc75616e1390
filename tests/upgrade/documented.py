"""Copy those lines of list-interface whose names the user docs show, from stdin to stdout.

Many names are ordinary words, such as `run` or `due`. A name therefore counts only in its context: a function or
table with its schema, and an argument, column or JSON key in a passage about its owner.
Every verb, flag and configuration key must be documented, so one that is not is an error.
"""

import functools
import pathlib
import re
import sys

TOP = pathlib.Path(__file__).resolve().parents[2]
USER_DOCS = (
    "README.md",
    "clients/README.md",
    "doc/*.md",
    "doc/reference/*.md",
    "doc/*.[158]",
    "doc/openapi.json",
    "etc/examples/**/*",
)
COMMAND_PAGES = "payonce.1", "payonce-batch.1", "payonce-run.1"
ENTRY_FILES = {"python": "clients/python/payonce_client/__init__.py", "typescript": "clients/typescript/src/index.ts"}
KEY_PAGES = "payonce.conf.5", "provider.conf.5"


def backticked(roff):
    """The text of a manual page, with what is bold or italic in backticks, as in Markdown."""
    text = roff.replace("\\-", "-")
    text = re.sub(r"\\f[BI](.*?)\\f[PR]", r"`\1`", text)
    text = re.sub(r"\\f[BIPR]", "", text)
    return re.sub(r"(?m)^\.[BIR]{1,2} (.*)", r"`\1`", text)


@functools.cache
def pages():
    texts = {}
    for pattern in USER_DOCS:
        for path in sorted(TOP.glob(pattern)):
            if path.name == "DESIGN.md" or not path.is_file() or {"node_modules", "__pycache__"} & set(path.parts):
                continue
            text = path.read_text()
            texts[path] = backticked(text) if path.suffix[1:].isdigit() else text
    return texts


def page(name):
    return pages()[TOP / "doc" / name]


@functools.cache
def passages():
    """The sections of all pages, and the paragraphs of the examples."""
    found = []
    for path, text in pages().items():
        is_code = TOP / "etc" in path.parents and path.suffix != ".md"
        boundary = r"\n\n" if is_code else r"(?m)^(?=#+ |\.S[HS] )"
        found += re.split(boundary, text)
    return found


def words(*texts):
    return set(re.findall(r"[\w-]+", " ".join(texts)))


@functools.cache
def passages_about(name):
    """Where the docs describe a function, table or view."""
    found = [text for text in passages() if re.search(rf"\bpayonce\.{name}\b", text)]
    # This section lists views without their schema, each row with its columns.
    views = re.search(r"(?s)\n## Views\n(.*?)\n## ", page("reference/SQL.md"))[1]
    for entry in re.findall(r"(?m)^\| `.*", views):
        if name in words(entry.split("|")[1]):
            found.append(entry)
    return found


def shows_member(owner, name):
    return name in words(*passages_about(owner))


@functools.cache
def json_keys(verb):
    """The names in code style, in JSON or after jq's dot, where the docs describe a verb's JSON."""
    texts = [text for text in passages() if "--json" in text and verb in words(text)]
    texts.append(pages().get(TOP / f"doc/payonce-{verb}.1", ""))
    return words(*re.findall(r"""`[^`\n]*`|"\w+":|'\.\w+""", "\n".join(texts)))


def shows_route(server, path):
    # N and C stand for a number and a customer.
    pattern = re.sub(r"/[NC]\b", r"/[^/\\s]+", re.escape(path))
    end = "" if path.endswith("/") else r"(?![\w/])"
    texts = passages()
    if server == "console":
        # Its short paths also occur in the task API and in the examples.
        texts = [text for text in texts if server in text]
    return any(re.search(rf"(?:[\s`\"]|:\d+){pattern}{end}", text) for text in texts)


@functools.cache
def exports(language):
    """The names in a client's entry file, and those that it takes from whole modules."""
    entry = TOP / ENTRY_FILES[language]
    text = entry.read_text()
    names = words(text)
    for typescript, python in re.findall(r'\* from "\./(\w+)\.js"|from \.(\w+) import \*', text):
        module = entry.with_stem(typescript or python).read_text()
        names.update(re.findall(r"(?m)^(?:export \w+ |class |def )?([A-Za-z]\w*)", module))
    return names


def shows_setting(name, page_names):
    return any(name in words(page(page_name)) for page_name in page_names)


def is_shown(line, columns):
    match line.split(" "):
        case ["function", signature, *_]:
            return bool(passages_about(signature.partition("(")[0]))
        case ["argument", function, _, name, *_]:
            # enqueue_json() and its like are described by reference to their twins for jsonb.
            return shows_member(function.removesuffix("()").removesuffix("_json"), name)
        case ["column", name, *_]:
            return shows_member(*name.split("."))
        case ["json", verb, path]:
            # payonce(1) says that the keys are those of the database.
            return set(path.split(".")[1:]) <= json_keys(verb) | columns
        case ["route", server, *_, path]:
            return shows_route(server, path)
        case ["verb", name] | ["flag", _, name]:
            return shows_setting(name, COMMAND_PAGES)
        case ["key", name]:
            return shows_setting(name.rpartition(".")[2], KEY_PAGES)
        case ["role" | "provider", name]:
            return name in words(*pages().values())
        case ["client", language, name]:
            # A package's exported types are its reference.
            return name.partition(".")[0] in exports(language)
        case ["migration" | "file" | "functions", *_]:
            # These checksums guard stored data.
            return True
    raise ValueError(f"no rule for {line!r}")


def main():
    lines = sys.stdin.read().splitlines()
    columns = {re.split(r"[ .]", line)[2] for line in lines if line.startswith("column ") and is_shown(line, set())}
    lacking = []
    for line in lines:
        if is_shown(line, columns):
            print(line)
        elif line.startswith(("verb ", "flag ", "key ")):
            lacking.append(f"FAIL: the manual lacks the {line}")
    return "\n".join(lacking) or 0


if __name__ == "__main__":
    sys.exit(main())
