"""What random errors cost a queue, a gateway's callers and a private batch, in this build and in a release.

usage: bench_error_rates.py [COMMIT]

A vendor answers a share of all requests with a 503 that parks, also the free checks.  Both builds get the same
sequence of paid responses, and run side by side.  It takes four minutes.
"""

import concurrent.futures
import contextlib
import json
import pathlib
import random
import signal
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from functools import partial

from harness import home, installation, postgres, processes, testcase
from mocks.server import Request, Scripted

SHARES, SECONDS, GENERATION, CONCURRENCY, TASKS = (0.1, 0.2, 0.3), 60, 0.5, 8, 1000
# With this seed, a tenth of errors has three in a row once in 900 requests, which is about the average.
SEED = 13
JSON = {"Content-Type": "application/json"}
ANSWER = {
    "id": "c",
    "choices": [{"finish_reason": "stop", "message": {"content": "x"}}],
    "usage": {"prompt_tokens": 1, "completion_tokens": 1},
}


class Vendor(Scripted):
    def __init__(self) -> None:
        self.begin(0)
        super().__init__(self.answer)

    def begin(self, share: float) -> None:
        self.share, self.dice = share, {"POST": random.Random(SEED), "GET": random.Random(0)}
        self.paid: list[bool] = []

    def answer(self, request: Request) -> tuple[int, dict[str, str], object]:
        works = self.dice[request.method].random() >= self.share
        if request.method == "POST":
            self.paid.append(works)
            time.sleep(GENERATION * works)
        return (200, JSON, ANSWER) if works else (503, {"Content-Type": "text/html"}, "<html>try again")

    def figures(self) -> str:
        processes.wait(lambda: self.paid, "the first request")
        time.sleep(SECONDS)
        return f"{self.paid.count(True)} served, {self.paid.count(False)} lost"


class Site(installation.Installation):
    providers = ("openai_compatible",)

    def __init__(self, build: pathlib.Path) -> None:
        self.vendors = {f"{way}{n}": Vendor() for way in ("queue", "gateway") for n in range(len(SHARES))}
        super().__init__(build, clients=("ann",))

    def common_settings(self) -> str:
        kinds = (
            f"""provider {kind} {{ like = openai_compatible  key = openai  base = "{vendor.url}/v1" }}
            kind {kind} {{ provider = {kind}  model = {kind}  concurrency = {CONCURRENCY} }}\n"""
            for kind, vendor in self.vendors.items()
        )
        return f"""database = "{self.cluster.conninfo("service")}"  worker_path = "{self.top}/bin/payonce-worker"
            providers = {{"{self.top}/providers/*.conf"}}  {"".join(kinds)}
            client ann {{ kinds = {{{", ".join(self.vendors)}}} }}"""


def queue(site: Site, n: int) -> str:
    kind = f"queue{n}"
    site.vendors[kind].begin(SHARES[n])
    site.db.ask("SELECT payonce.enqueue(%s, '{\"messages\": []}') FROM generate_series(1, %s)", kind, TASKS)
    figures = site.vendors[kind].figures()
    site.db.ask("SELECT payonce.hold(%s, 'ann', 'measured')", kind)
    return figures


def gateway(site: Site, n: int) -> str:
    """Each caller asks for something new at once, or a second after a refusal."""
    kind, end = f"gateway{n}", time.monotonic() + SECONDS
    site.vendors[kind].begin(SHARES[n])

    def call() -> None:
        while time.monotonic() < end:
            request = urllib.request.Request(
                f"http://127.0.0.1:{site.hosts[0].port}/{kind}/chat/completions",
                json.dumps({"model": kind, "messages": [random.random()]}).encode(),
                {"Authorization": f"Bearer {site.keys['ann']}"} | JSON,
            )
            try:
                urllib.request.urlopen(request).close()
            except urllib.error.HTTPError as error:
                with error:
                    time.sleep(b"kind_held" in error.read())

    with concurrent.futures.ThreadPoolExecutor(CONCURRENCY) as callers:
        for _ in range(CONCURRENCY):
            callers.submit(call)
        return site.vendors[kind].figures()


def batch(release: str | None, n: int) -> str:
    vendor = Vendor()
    vendor.begin(SHARES[n])
    with home.Home(f"home-{release}-{n}", is_prepared=False) as user:
        user.write("rows.csv", "text\n" + "".join(f"row {row}\n" for row in range(TASKS)))
        words = f"batch gpt-4o-mini rows.csv --out out --real-money --yes --concurrency {CONCURRENCY} --prompt"
        path = {"PATH": home.released_path(release)} if release else {}
        process = user.start("payonce", *words.split(), "{{text}}", OPENAI_BASE_URL=f"{vendor.url}/v1", **path)
        figures = vendor.figures()
        process.send_signal(signal.SIGINT)
        process.communicate()
    return figures


def main(release: str = "76441298") -> None:
    testcase.need(postgres.find_programs(), "no PostgreSQL server is installed")
    sites = {release: Site(testcase.build_release(release)), "this build": Site(pathlib.Path())}
    home.released_path(release)
    home.programs()
    with contextlib.ExitStack() as stack:
        for site in sites.values():
            stack.callback(site.close, keep=False)
            site.create()
            site.add_host("north").wait_until_ready()
        for n, share in enumerate(SHARES):
            lines: dict[str, Callable[[], str]] = {}
            for name, site in sites.items():
                lines[f"queue, {name}"] = partial(queue, site, n)
                lines[f"gateway, {name}"] = partial(gateway, site, n)
                lines[f"batch, {name}"] = partial(batch, release if name == release else None, n)
            with concurrent.futures.ThreadPoolExecutor(len(lines)) as pool:
                for title, figures in sorted(zip(lines, pool.map(lambda line: line(), lines.values()), strict=True)):
                    print(f"{share:.0%} errors, {title + ':':24}{figures}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
