"""What a batch means, as its manual has it: rows, their takes, and folders.  It knows no keys or fingerprints."""

import dataclasses

record = dataclasses.dataclass(eq=False)


class RefusedError(Exception):
    """The start changes nothing, and its message has these words."""


@record
class Take:
    prompt: str
    model: str
    number: int
    picture: bytes = b""  # known once it is bought
    is_purged: bool = False


@record
class Result:
    """The takes that one model has made of one request."""
    prompt: str
    row: "Row"
    takes: list
    choice: Take = None


@record
class Row:
    name: str = None  # a number is no name
    results: list = dataclasses.field(default_factory=list)

    def takes(self):
        return {take.number: take for result in self.results for take in result.takes}

    def next_number(self):
        return max(self.takes(), default=0) + 1


@record
class Line:
    """A row of the sheet at one start.  Its label is its name or its number."""
    label: str
    name: str
    prompt: str
    wanted: int = None  # by --take
    row: Row = None
    result: Result = None

    def take(self):
        return self.result.choice or self.result.takes[-1]


@record
class Folder:
    command: tuple = None
    files: dict = dataclasses.field(default_factory=dict)  # the take of each label
    edits: dict = dataclasses.field(default_factory=dict)  # the content, by take


class Batch:
    def __init__(self):
        self.rows, self.results, self.last = [], [], []  # results in the order of their latest purchases
        self.labels = {}  # that each row had last
        self.command = None

    def recall(self, folder):
        if self.command is None or folder.command != self.command:
            raise RefusedError("Give the full command")
        return self.command

    def purge(self):
        self.command = None
        for result in self.results:
            for take in result.takes:
                take.is_purged = True

    def match(self, lines):
        """A row takes the result that its name has for its request, or else an unclaimed one, in their order."""
        current = [line.result for line in self.last]
        for line in lines:
            line.row = next((row for row in self.rows if line.name and row.name == line.name and row.results), None)
            line.result = next((result for result in current + self.results[::-1]
                                if result.row is line.row and result.prompt == line.prompt), None)
        for offered in current, self.results:
            chosen = [line.row.takes().get(line.wanted) if line.wanted else line.result.choice
                      for line in lines if line.result and line.result.row is line.row]
            for result in offered:
                heir = next((line for line in lines if line.prompt == result.prompt and not line.result
                             and not (line.wanted and line.row)), None)
                if heir and all(line.result is not result for line in lines) and not set(chosen) & set(result.takes):
                    heir.result = result
                    if not heir.row and all(line.row is not result.row for line in lines):
                        heir.row = result.row

    def check_take(self, line, lines):
        def has_moved(line):
            return not line.name and line.result and self.labels[line.result.row] != line.label

        stale = RefusedError("without --take")
        there = next((old.row for old in self.last if old.label == line.label), None)
        if has_moved(line) or (line.result and line.result.row is not line.row):
            raise stale
        if not line.name and there and there is not line.row:
            if line.result or any(map(has_moved, lines)):
                raise stale
            line.row = there
        row = line.row or Row()
        before = next((old.result for old in self.last if old.row is row), line.result)
        if line.wanted < row.next_number() and (not line.result or before is not line.result):
            raise stale
        if line.wanted != row.next_number() and line.wanted not in row.takes():
            raise RefusedError("has no take")

    def buy(self, line, model):
        take = Take(line.prompt, model, line.row.next_number())
        if line.result and line.result.takes[0].model == model:
            self.results.remove(line.result)
        else:
            line.result = Result(line.prompt, line.row, [])
            line.row.results.append(line.result)
        line.result.takes.append(take)
        line.result.choice = None
        self.results.append(line.result)
        return take

    def start(self, lines, model):
        """Returns the takes that are bought."""
        self.match(lines)
        for line in lines:
            if line.wanted:
                self.check_take(line, lines)
        bought = []
        for line in lines:
            if not line.row:
                line.row = Row()
                self.rows.append(line.row)
            line.row.name, self.labels[line.row] = line.name, line.label
            if not line.result or line.wanted == line.row.next_number():
                bought.append(self.buy(line, model))
            elif line.wanted:
                line.result.choice = line.row.takes()[line.wanted]
        # A result that another row has taken becomes that row's next takes.
        for line, first in [(line, line.row.next_number()) for line in lines if line.result.row is not line.row]:
            line.result.row.results.remove(line.result)
            line.result.row = line.row
            line.row.results.append(line.result)
            for number, take in enumerate(line.result.takes, first):
                take.number = number
        for result in self.results:
            if result.choice not in result.row.takes().values():
                result.choice = None
        self.last = lines
        return bought
