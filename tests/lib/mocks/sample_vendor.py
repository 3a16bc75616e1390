"""A mock for any provider file, which responds with its samples in tests/lib/vendors."""

import collections
import dataclasses
import itertools
import pathlib
import re
import threading

from mocks.server import Request

SOURCES = pathlib.Path(__file__).resolve().parents[3]
Reply = tuple[int, dict[str, str], str]


def provider_names() -> list[str]:
    return sorted(path.stem for path in (SOURCES / "etc/providers.d").glob("*.conf"))


def setting(name: str, pattern: str) -> str:
    """The pattern's group in this provider file, or in the one that it copies."""
    text = (SOURCES / f"etc/providers.d/{name}.conf").read_text()
    if match := re.search(pattern, text, re.DOTALL):
        return match[1]
    like = re.search(r"\n\tlike *= (\w+)", text)
    return setting(like[1], pattern) if like else ""


@dataclasses.dataclass
class Sample:
    title: str
    text: str
    meaning: str

    def reply(self, request_id: str = "id-1") -> Reply:
        _, _, status, *header = self.title.split(" ", 3)
        headers = {"content-type": "application/json"} | dict(line.split(": ") for line in header)
        return int(status), headers, self.text.replace('"id-1"', f'"{request_id}"')


class Samples:
    def __init__(self, name: str) -> None:
        self.name, self.blocks = name, []
        for block in (SOURCES / f"tests/lib/vendors/{name}.txt").read_text().strip().split("\n\n"):
            given, _, meaning = block.partition("\n= ")
            title, _, text = given.partition("\n")
            self.blocks.append(Sample(title, text, meaning))
        self.is_async = not setting(name, r"\bsync *= (yes)")
        self.has_result_url = self.is_async and bool(self.all("answer result", "done"))

    def all(self, title: str, meaning: str = "") -> list[Sample]:
        return [block for block in self.blocks if block.title.startswith(title) and re.match(meaning, block.meaning)]

    def first(self, title: str, meaning: str = "") -> Sample:
        found = self.all(title, meaning)
        assert found, f'{self.name}.txt has no "{title}" that means "{meaning}"'
        return found[0]

    def results(self) -> list[Sample]:
        if self.has_result_url:
            return self.all("answer result", "done")
        return self.all("answer poll" if self.is_async else "answer submit", "done")


class Api(Samples):
    """Runs one job at a time.  Each ends with the next sample of `endings`, once `gate` is released for it."""

    def __init__(self, name: str, url: str) -> None:
        super().__init__(name)
        self.url, self.numbers = url, itertools.count(1)
        self.endings: collections.deque[Sample] = collections.deque()
        self.gate = threading.Semaphore(0)
        self.bought: list[str] = []
        self.asked: list[str] = []
        self.has_ended = False
        path = setting(name, r"""\n\tbase *= ['"]https?://[^/'"]+([^'"]*)""")
        self.base = 'https?://[^/"]+' + re.sub(r"\{.*?\}", "[^/]+", path)

    def submit(self, request: Request) -> Reply:
        self.bought.append(f"{self.name}{next(self.numbers)}x")
        self.ending, self.has_ended = self.endings.popleft(), False
        if not self.is_async:
            return self.ending.reply()
        accepted = self.first("answer submit", "accepted")
        sample_id = accepted.meaning.split(", ")[1]
        if sample_id == "own":
            self.bought[-1] = re.findall(r"[0-9a-f-]{36}", request.body.decode())[0]
        status, headers, text = accepted.reply()
        return status, headers, re.sub(self.base, self.url, text.replace(sample_id, self.bought[-1]))

    def poll(self, request: Request) -> Reply:
        self.asked.append(request.path)
        sample = self.ending
        if not self.has_ended:
            self.has_ended = self.gate.acquire(blocking=False)
            if not self.has_ended:
                sample = self.first("answer poll", "pending")
            elif sample.title.startswith("answer result"):
                sample = self.first("answer poll", "done")
        return sample.reply(self.bought[-1])
