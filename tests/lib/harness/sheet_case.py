"""Starts of a text batch, each judged by what the vendor has received."""

import json
import re
import shlex

from harness.testcase import TestCase
from harness.workbooks import book

PROMPT = "--prompt", "{{text}}"
TEMPLATE = "--template", json.dumps({"messages": [{"role": "user", "content": "{{text}}"}]})
STEPS = "--template", json.dumps({"steps": {"s": {"kind": "chat", "input": json.loads(TEMPLATE[1])}}})
PDF = b"%PDF-1.4\n"


def filtered(rows, hidden):
    """A workbook with the column text, whose lines in hidden are not shown."""

    def fill(_, sheet):
        sheet.write_column(0, 0, ["text", *rows])
        for line in hidden:
            sheet.set_row(line - 1, options={"hidden": True})

    return book(fill)


def link(version, signature):
    return f"https://shop.example/{version}.png?X-Amz-Signature={signature}"


class SheetCase(TestCase):
    rig = None

    def setUp(self):
        self.out = self.id().rpartition(".")[2]

    def command(self, *words, status=0):
        """The prompts that were bought.  An attachment is shown as <file>."""
        self.rig.bought.clear()
        self.said = self.rig.verb(*words, status=status) + self.rig.stderr
        contents = [request["messages"][-1]["content"] for request in self.rig.bought]
        return sorted(c if isinstance(c, str) else "".join(p.get("text", "<file>") for p in c) for c in contents)

    def read(self, path, out, *args, status=0):
        return self.command("batch", "chat", path, "--out", out, "--yes", *args, status=status)

    def start(self, rows, *args, status=0):
        self.rig.write("rows", rows)
        return self.read("rows", self.out, *args, status=status)

    def chain(self, *args, listing="answers.csv", status=0):
        return self.read(f"{self.out}/{listing}", f"{self.out}-{listing}", *args, status=status)

    def advice(self, option):
        """The arguments of the advised command that has this option."""
        [line] = [line for line in re.findall(r"(?m)^    \S*payonce (.*)", self.said) if option in line]
        return shlex.split(line)

    def follow(self, words):
        """Runs a command twice, and returns what the first start has bought."""
        bought = self.command(*words)
        self.assertEqual(self.command(*words), [])
        return bought

    def tasks(self):
        return {name: row["task"] for name, row in self.rig.results(self.out).items()}
