"""Applies a user's steps to the model in batch_model.py and to the real command, and compares them after each start.

A step is a method's name with its arguments.  Any list of steps is valid, so a story can be shrunk.
"""

import csv
import dataclasses
import json
import random
import re
import shlex

from harness import home
from harness.account import finish
from harness.batch_model import Batch, Folder, Line, RefusedError
from harness.takes_rig import Page
from mocks.media_vendor import PNG

ENDED, SUCCESSOR = "gpt-image-1", "gpt-image-2.6-flare"
PRODUCTS = "mug", "mug", "cup", "jug"
MUG, CUP, JUG = 1, 2, 3
NAMES, FULL, SIGN = ("names",), ("full",), ("sign",)
CHANGES = {
    "edit": 5,
    "add": 4,
    "delete": 3,
    "rename": 2,
    "sort": 3,
    "note": 3,
    "sign": 3,
    "successor": 1,
    "names": 1,
    "retouch": 5,
    "remove_file": 1,
    "truncate": 1,
    "move": 1,
    "copy": 1,
    "archive": 1,
    "remove_folder": 1,
    "put_back": 3,
}
STARTS = {"full": 3, "short": 2, "take": 5, "go_back": 3, "repeat": 3, "kill": 2, "visit": 1, "swap": 2}


def invent(seed, starts):
    dice = random.Random(seed)

    def draw(table, count):
        return [
            (name, dice.randrange(60), dice.randrange(60)) for name in dice.choices([*table], table.values(), k=count)
        ]

    steps = [(name,) for name in ("names", "sign") if dice.random() < 0.6] + draw({"add": 1}, 3) + [("full",)]
    for _ in range(starts - 1):
        steps += [("purge",)] * (dice.random() < 0.08) + draw(CHANGES, dice.randrange(4)) + draw(STARTS, 1)
    return steps


def shrink(steps, fails):
    """Drops halves, quarters and so on, until the failure needs every step that is left."""
    size = len(steps)
    while True:
        size, before = max(size // 2, 1), steps
        for index in reversed(range(0, len(steps), size)):
            if fails(shorter := steps[:index] + steps[index + size :]):
                steps = shorter
        if size == 1 and steps == before:
            return steps


def pick(items, n):
    return list(items)[n % len(items)]


@dataclasses.dataclass(frozen=True)
class Command:
    out: str = "out"
    model: str = ENDED
    has_names: bool = False
    has_note: bool = False
    is_signed: bool = False

    def words(self):
        return [
            self.model,
            "rows.csv",
            "--out",
            self.out,
            "--real-money",
            "--prompt",
            "A {{Product}}" + " {{Note}}" * self.has_note,
            *["--name", "SKU"] * self.has_names,
            *["--set", "style={{Photo}}", "--ignore-signatures"] * self.is_signed,
        ]


class Story:
    def __init__(self, user, media_vendor, name):
        self.user, self.media_vendor, self.dir = user, media_vendor, home.processes.directory(user.dir / name)
        self.batch, self.folders, self.command = Batch(), {}, Command()
        self.sheet, self.serial, self.signature = [["A", "mug", ""]], 0, 0
        self.log, self.done, self.said, self.deleted = [], [], "", []
        self.last_take, self.is_settled, self.was_truncated = None, False, False

    def play(self, steps):
        for step in steps:
            self.done.append(step)
            getattr(self, step[0])(*step[1:])

    def begin(self, line):
        self.log.append(line)
        self.is_settled = False
        return self.user.start("sh", "-c", f"cd {self.dir} && {'exec ' * line.startswith('payonce')}{line}")

    def shell(self, line):
        finish(self.begin(line))

    def change(self, **options):
        self.command = dataclasses.replace(self.command, **options)

    def fresh(self, prefix):
        self.serial += 1
        return f"{prefix}{self.serial}"

    # The sheet and the command

    def edit(self, row, product):
        pick(self.sheet, row)[1] = pick(PRODUCTS, product)

    def add(self, place, product):
        name = next(name for name in map(chr, range(ord("A"), ord("Z"))) if all(row[0] != name for row in self.sheet))
        self.sheet.insert(place % (len(self.sheet) + 1), [name, pick(PRODUCTS, product), ""])

    def delete(self, row, *_):
        if len(self.sheet) > 1:
            self.deleted.append(pick(self.sheet, row))
            self.sheet.remove(self.deleted[-1])

    def put_back(self, place, *_):
        if self.deleted and all(row[0] != self.deleted[-1][0] for row in self.sheet):
            self.sheet.insert(place % (len(self.sheet) + 1), self.deleted.pop())

    def rename(self, row, *_):
        pick(self.sheet, row)[0] = self.fresh("")

    def sort(self, seed, *_):
        random.Random(seed).shuffle(self.sheet)

    def note(self, row, text):
        self.change(has_note=True)
        pick(self.sheet, row)[2] = pick(["on oak", "on oak", ""], text)

    def sign(self, *_):
        self.signature += 1
        if not self.batch.rows:
            self.change(is_signed=True)

    def successor(self, *_):
        self.change(model=SUCCESSOR)

    def names(self, *_):
        self.change(has_names=not self.command.has_names)

    # The folder

    def alter(self, n, command):
        folder = self.folders.get(self.command.out, Folder())
        if folder.files:
            label = pick(folder.files, n)
            path = f"{self.command.out}/{label}.png"
            self.shell(f"{command} {path}")
            if command.startswith(("echo", "cp")):
                folder.edits[folder.files[label]] = (self.dir / path).read_bytes()
            else:
                folder.edits.pop(folder.files.pop(label), None)

    def retouch(self, n, *_):
        self.alter(n, f"echo {self.fresh('retouched')} >>")

    def overwrite(self, n, source):
        """Copies another row's picture over a file."""
        files = self.folders.get(self.command.out, Folder()).files
        if files and pick(files, n) != pick(files, source):
            self.alter(n, f"cp {self.command.out}/{pick(files, source)}.png")

    def remove_file(self, n, *_):
        self.alter(n, "rm")

    def truncate(self, n, size):
        """Only the original shows that a file is truncated, so this does not mix with a purge."""
        if not any(take.is_purged for take in self.batch.takes):
            self.was_truncated = True
            self.alter(n, f"truncate -s {size % 2 * 9}")

    def copy(self, *_, verb="cp -r"):
        if folder := self.folders.get(old := self.command.out):
            self.change(out=self.fresh("folder"))
            self.shell(f"{verb} {old} {self.command.out}")
            self.folders[self.command.out] = Folder(
                folder.command, dict(folder.files), dict(folder.edits), dict(folder.shelved)
            )
            if verb == "mv":
                del self.folders[old]

    def move(self, *_):
        self.copy(verb="mv")

    def archive(self, *_):
        self.move()
        self.change(out="out")

    def remove_folder(self, *_):
        if self.folders.pop(self.command.out, None):
            self.shell(f"rm -r {self.command.out}")
            self.change(out="out")

    def purge(self):
        if self.is_settled and not self.was_truncated:
            self.shell(f"payonce purge --job {self.command.out} --batches")
            self.batch.purge()

    # Starts

    def full(self, *_):
        self.start()

    def short(self, *_):
        self.start(is_short=True)

    def visit(self, n, *_):
        if self.folders:
            self.change(out=pick(self.folders, n))
        self.short()

    def take(self, n, *_):
        """Pastes what the last page offers."""
        if self.batch.rows:
            row = pick(self.batch.rows, n)
            self.start((row.label, row.next_number()))

    def go_back(self, n, number):
        if rows := [row for row in self.batch.rows if len(row.takes) > 1] or self.batch.rows:
            self.start((pick(rows, n).label, pick(pick(rows, n).takes, number)))

    def repeat(self, *_):
        self.start(self.last_take)

    def swap(self, first, second):
        """Two products had each other's names, so the user corrects the sheet and the files."""
        self.start()
        folder, places = self.folders[self.command.out], [n % len(self.sheet) for n in (first, second)]
        a, b = (self.batch.rows[n] for n in places)
        if (
            a is b
            or any(row.label not in folder.files for row in (a, b))
            or any(
                other.takes_of(row.request)
                for row in (a, b)
                for other in self.batch.rows + self.batch.removed
                if other is not row
            )
            or all(folder.files[row.label] in folder.edits for row in (a, b))
        ):
            return
        one, two = (self.sheet[n] for n in places)
        one[1:], two[1:] = two[1:], one[1:]
        self.shell(
            f"cd {self.command.out} && mv {a.label}.png x && mv {b.label}.png {a.label}.png && mv x {b.label}.png"
        )
        self.start()

    def kill(self, moment, *_):
        self.start(is_short=self.command == self.batch.command, kill_at=pick(["to buy", "job "], moment))

    def expect(self, take, is_short):
        if is_short:
            self.command = dataclasses.replace(self.batch.recall(self.folders[self.command.out]), out=self.command.out)
        command = self.command
        lines = [
            Line(
                name if command.has_names else str(number),
                name if command.has_names else None,
                f"A {product} {note * command.has_note}".strip(),
            )
            for number, (name, product, note) in enumerate(self.sheet, 1)
        ]
        if take:
            if not (line := next((line for line in lines if line.label == take[0]), None)):
                raise RefusedError("no row has the name")
            line.wanted = take[1]
        return self.batch.start(lines)

    def snapshot(self):
        return {path: path.read_bytes() for path in self.dir.glob("*/**/*") if path.is_file()}

    def start(self, take=None, is_short=False, kill_at=None):
        out, self.last_take = self.command.out, take
        is_short &= out in self.folders
        rows = [
            ",".join(
                [
                    *row,
                    f"{self.media_vendor.url}/a.png?X-Amz-Signature={self.signature}-{n // 2}" * self.command.is_signed,
                ]
            )
            for n, row in enumerate(self.sheet)
        ]
        self.shell(shlex.join(["printf", r"%s\n", "SKU,Product,Note,Photo", *rows]) + " > rows.csv")
        line = shlex.join(
            [
                "payonce",
                "batch",
                *([out] if is_short else self.command.words()),
                "--yes",
                *(["--take", "{}={}".format(*take)] if take else []),
            ]
        )
        before, paid = self.snapshot(), len(self.media_vendor.bought)
        if kill_at:
            process = self.begin(f"{line}  # killed after it prints '{kill_at}'")
            any(text.startswith(kill_at) for text in process.stdout)
            process.kill()
            finish(process, None)
        process = self.begin(line)
        self.said = finish(process, None)
        bill = sorted((prompt.strip(), model) for prompt, model in self.media_vendor.take())
        try:
            bought = self.expect(take, is_short)
        except RefusedError as refusal:
            assert process.returncode != 0 and str(refusal) in " ".join(self.said.split()), (
                f"expected a refusal: {refusal}"
            )
            assert not bill and self.snapshot() == before, "a refused start has changed something"
            return
        assert bill == sorted((new.request, self.command.model) for new in bought), f"billed {bill} instead of {bought}"
        folder = self.folders.setdefault(out, Folder())
        folder.command = self.batch.command = self.command
        self.compare_files(folder, [data for path, data in before.items() if self.dir / out in path.parents], paid)
        self.compare_edits(folder, is_named=not kill_at)
        self.compare_listings(folder)
        assert process.returncode == (len(folder.files) < len(self.sheet)), f"exit {process.returncode}"
        self.is_settled = True

    def compare_files(self, folder, had, paid):
        found = {path.stem: path.read_bytes() for path in (self.dir / self.command.out).glob("*.png")}
        folder.files = {}
        for row in self.batch.rows:
            take, data = row.result(row.request), found.get(row.label)
            if not take.picture and data:
                number, request = json.loads(data.removeprefix(PNG).partition(b"retouched")[0])
                assert number > paid and request["prompt"].strip() == take.request, f"{row.label} has {data}"
                take.picture = data
            allowed = [take.picture]
            if take in folder.shelved:
                folder.edits[take] = folder.shelved.pop(take)
            if take in folder.edits:
                allowed = [folder.edits[take]]
            elif take.is_purged and take.picture not in had:
                allowed = [old for old in had if old.startswith(take.picture)] or [None]
            assert data in allowed, f"{row.label}.png is {data} instead of {allowed}"
            if data:
                folder.files[row.label] = take
        assert len({take.picture for take in folder.files.values()}) == len(found) == len(folder.files), (
            f"the folder has {sorted(found)}"
        )

    def compare_edits(self, folder, is_named):
        places = (
            re.findall(r"\S+/replaced/\S+", self.said) if is_named else self.dir.glob(f"{self.command.out}/replaced/*")
        )
        kept = [(self.dir / place).read_bytes() for place in places]
        for take in set(folder.edits) - set(folder.files.values()):
            folder.shelved[take] = folder.edits.pop(take)
            assert folder.shelved[take] in kept, f"the edit of {take} is lost or not named"
        folder.shelved = {take: data for take, data in folder.shelved.items() if self.batch.is_left_out(take)}

    def compare_listings(self, folder):
        if not folder.files:
            return
        with open(self.dir / self.command.out / "answers.csv", encoding="utf-8-sig", newline="") as file:
            listed = [[*row[:3], row[-1]] for row in csv.reader(file)][1:]
        assert listed == [
            [*cells, f"{row.label}.png" * (row.label in folder.files)]
            for cells, row in zip(self.sheet, self.batch.rows, strict=True)
        ], f"answers.csv has {listed}"
        shown = {name: list(takes) for name, takes in Page(self.dir / self.command.out / "index.html").rows.items()}
        expected = {row.label: sorted(row.takes) for row in self.batch.rows}
        assert shown == expected, f"the page has the takes {shown} instead of {expected}"
