"""What a vendor's outage parks, ends and costs, in this build and in a release.

usage: bench_outage.py [--lines REGEX] [COMMIT]

Each line has its own kind and mock vendor with the default timeouts, and all of them run side by side.  A vendor works
for a moment, and is then down for 90 seconds.  It bills no request that fails.  It takes three minutes.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import json
import pathlib
import random
import re
import statistics
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from typing import Any

from harness import installation, postgres, processes, testcase
from mocks.server import Request, Scripted

Reply = tuple[int, dict[str, str], Any]
SHARES = {"total 503": 1.0, "80 %": 0.8, "50 %": 0.5, "80 %, hidden": 0.8}
OUTAGES = *SHARES, "20 s in 40", "hang", "20 times slower", "overload", "refused", "removed", "rate limit"
SECONDS, ORDER_SECONDS, PATIENCE = 90, 120, 45
GENERATION, DEADLINE, BACKLOG, ORDERS, STAGES = 1, 30, 60, 20, 3
DECISION = 'estimate = 0.04  unknown { by = "ann"  below = 0.10  per_day = 5 }'
JSON = {"Content-Type": "application/json"}
PICTURE = {"created": 1, "data": [{"b64_json": "iVBORw0KGgo="}]}
ERRORS: dict[str, Reply] = {
    "overload": (503, JSON, {"error": {"code": "server_is_overloaded", "message": "overloaded"}}),
    "removed": (404, JSON, {"error": {"code": 404, "message": "No endpoints found for this name."}}),
    "rate limit": (429, JSON, {"error": {"message": "Rate limit reached"}}),
}


class Vendor(Scripted):
    """An API for pictures.  `bills` has the prompt and the time of each paid request that it has accepted."""

    def __init__(self, outage: str | None) -> None:
        self.outage, self.began, self.dice = outage, 0.0, random.Random(1)
        self.bills: list[tuple[str, float]] = []
        self.is_back = threading.Event()
        super().__init__(self.answer)

    def server_activate(self) -> None:
        if self.outage != "refused":
            super().server_activate()

    def serve_forever(self, poll_interval: float = 60) -> None:
        if self.outage == "refused":
            self.is_back.wait()
            super().server_activate()
        super().serve_forever(poll_interval)

    def go_down(self) -> None:
        self.bills, self.began = [], time.monotonic()
        threading.Timer(SECONDS, self.is_back.set).start()

    def age(self) -> float:
        return time.monotonic() - self.began

    def failure(self, is_paid: bool) -> Reply | None:
        if self.outage is None or not self.began or self.is_back.is_set():
            return None
        if self.outage == "hang":
            self.is_back.wait()
            raise ConnectionError("it never responds")
        if self.outage in ERRORS:
            return ERRORS[self.outage] if is_paid else None
        if self.outage == "20 times slower":
            time.sleep(19 * GENERATION * is_paid)
        share = self.age() % 40 < 20 if self.outage == "20 s in 40" else SHARES.get(self.outage, 0)
        if (is_paid or "hidden" not in self.outage) and self.dice.random() < share:
            return 503, JSON, {"error": {"message": "try again"}}
        return None

    def answer(self, request: Request) -> Reply:
        if failure := self.failure(request.method == "POST"):
            return failure
        if request.method != "POST":
            return (200, JSON, {"data": []}) if "Authorization" in request.headers else (401, JSON, {})
        self.bills.append((json.loads(request.body)["prompt"], self.age()))
        time.sleep(GENERATION)
        return 200, JSON, PICTURE

    def resumed(self) -> str:
        delays = [at - SECONDS for _, at in self.bills if at >= SECONDS]
        return f"{min(delays):.0f}" if delays else "-"


class Site(installation.Installation):
    providers = ()

    def __init__(self, build: pathlib.Path) -> None:
        self.kinds: dict[str, tuple[Vendor, str]] = {}
        self.found: dict[str, float] = {}
        super().__init__(build, clients=("ann",))

    def common_settings(self) -> str:
        return f"""database = "{self.cluster.conninfo("service")}"  worker_path = "{self.top}/bin/payonce-worker"
            providers = {{"{self.top}/providers/*.conf"}}"""

    def add_kind(self, outage: str | None, settings: str = "") -> tuple[str, Vendor]:
        kind, vendor = f"line{len(self.kinds)}", Vendor(outage)
        self.kinds[kind] = vendor, f"concurrency = {32 if outage in ('hang', '20 times slower') else 8}  {settings}"
        return kind, vendor

    def start(self) -> None:
        self.create()
        for kind, (vendor, settings) in self.kinds.items():
            like = "openrouter_image" if vendor.outage == "removed" else "openai_image"
            shipped = (self.build.resolve().parent / f"etc/providers.d/{like}.conf").read_text()
            shipped = re.sub(r"https://(api\.openai\.com|openrouter\.ai)", vendor.url, shipped)
            (self.top / f"providers/{kind}.conf").write_text(shipped.replace(f"provider {like}", f"provider {kind}"))
            # Kinds share the pause of a model.
            self.settings += f"""
                provider {kind} {{ key = openai  hosts = {{}}  key_hosts = {{}} }}
                kind {kind} {{ provider = {kind}  model = "{kind}"  {settings} }}"""
        self.settings += f"\nclient ann {{ kinds = {{{', '.join(self.kinds)}}} }}"
        self.add_host("north").wait_until_ready()
        for kind, (vendor, _) in self.kinds.items():
            self.enqueue(kind, vendor.outage not in (None, "refused"))
        processes.wait(lambda: not self.count("finished_at IS NULL"), "the first pictures")

    def enqueue(self, kind: str, count: int) -> None:
        query = "SELECT payonce.enqueue(%s, jsonb_build_object('prompt', n::text)) FROM generate_series(1, %s) n"
        self.db.ask(query, kind, int(count))

    def count(self, condition: str) -> int:
        return len(self.db.ask(f"SELECT FROM payonce.generation_task WHERE {condition}"))

    def watch(self, is_over: threading.Event) -> None:
        while not is_over.wait(2):
            for row in self.db.ask("SELECT subject FROM payonce.findings() WHERE is_alarm AND subject IS NOT NULL"):
                self.found.setdefault(row["subject"], self.kinds[row["subject"]][0].age())

    def health(self, kind: str, *others: Vendor) -> str:
        vendor = self.kinds[kind][0]
        prompts = collections.Counter(prompt for each in (vendor, *others) for prompt, _ in each.bills)
        events = self.db.ask("SELECT FROM payonce.kind_event WHERE kind = %s AND action = 'held'", kind)
        parked = self.count(f"kind = '{kind}' AND status = 'OUTCOME_UNKNOWN'")
        finding = f"{self.found[kind]:.0f}" if kind in self.found else "-"
        return (
            f"parked {parked}, bills {prompts.total()}, twice {prompts.total() - len(prompts)}, "
            f"finding {finding} s, back {vendor.resumed()} s, kind.held {len(events)}"
        )


def queue(site: Site, outage: str) -> Callable[[], str]:
    kind, vendor = site.add_kind(outage)

    def measure() -> str:
        vendor.go_down()
        site.enqueue(kind, BACKLOG)
        time.sleep(ORDER_SECONDS + PATIENCE)
        return site.health(kind)

    return measure


def shop(site: Site, outage: str, settings: str = "") -> Callable[[], str]:
    """Each stage of a job has a deadline and a fallback.  The time is that of jobs in a known outage."""
    (kind, vendor), (spare, other) = site.add_kind(outage, settings), site.add_kind(None)

    def order(number: int) -> int:
        steps: dict[str, Any] = {}
        for n in range(STAGES):
            step = {"kind": kind, "input": {"prompt": f"{number}-{n}"}, "start_within": DEADLINE}
            step["after"] = [f"stage{n - 1}"] * (n > 0)
            steps |= {f"stage{n}": step, f"spare{n}": step | {"kind": spare, "fallback_for": f"stage{n}"}}
        return int(site.db.ask("SELECT payonce.enqueue_job(%s) AS id", {"steps": steps})[0]["id"])

    def measure() -> str:
        vendor.go_down()
        jobs = {}
        for number in range(ORDERS):
            jobs[order(number)] = vendor.age()
            time.sleep(max(0, (number + 1) * ORDER_SECONDS / ORDERS - vendor.age()))
        time.sleep(PATIENCE)
        done = site.db.ask(
            """SELECT job_id, extract(epoch FROM max(finished_at) - min(created_at))::float8 AS seconds
            FROM payonce.generation_task WHERE job_id = ANY (%s::bigint[])
            GROUP BY 1 HAVING payonce.job_status(job_id) = 'SUCCEEDED'""",
            set(jobs),
        )
        times = [float(row["seconds"]) for row in done if DEADLINE <= jobs[int(row["job_id"])] <= 73]
        median = f"{statistics.median(times):.0f}" if times else "-"
        return f"{site.health(kind, other)}, jobs {len(done)}, job {median} s, fallbacks {len(other.bills)}"

    return measure


def gateway(site: Site, outage: str) -> Callable[[], str]:
    """One caller, who asks for a new picture a second after each response."""
    kind, vendor = site.add_kind(outage)

    def measure() -> str:
        vendor.go_down()
        while vendor.age() < ORDER_SECONDS:
            request = urllib.request.Request(
                f"http://127.0.0.1:{site.hosts[0].port}/{kind}/images{'/generations' * (outage != 'removed')}",
                json.dumps({"model": kind, "prompt": str(time.time())}).encode(),
                {"Authorization": f"Bearer {site.keys['ann']}"} | JSON,
            )
            try:
                urllib.request.urlopen(request).close()
            except urllib.error.HTTPError as error:
                error.close()
            time.sleep(1)
        return site.health(kind)

    return measure


LINES: dict[str, Callable[[Site, str], Callable[[], str]]] = {
    "shop": shop,
    "shop with unknown { }": lambda site, outage: shop(site, outage, DECISION),
    "queue": queue,
    "gateway": gateway,
}


def main(release: str, chosen: str) -> None:
    testcase.need(postgres.find_programs(), "no PostgreSQL server is installed")
    sites = {release: Site(testcase.build_release(release)), "this build": Site(pathlib.Path())}
    with contextlib.ExitStack() as stack:
        for site in sites.values():
            stack.callback(site.close, keep=False)
        lines = {
            f"{title}, {outage}, {name}": prepare(site, outage)
            for title, prepare in LINES.items()
            for outage in OUTAGES
            for name, site in sites.items()
            if re.search(chosen, f"{title}, {outage}")
        }
        for site in sites.values():
            site.start()
        is_over = threading.Event()
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(len(lines) + len(sites)))
        stack.callback(is_over.set)
        watches = [pool.submit(site.watch, is_over) for site in sites.values()]
        for title, figures in zip(lines, pool.map(lambda measure: measure(), lines.values()), strict=True):
            print(f"{title + ':':52}{figures}", flush=True)
        is_over.set()
        for watch in watches:
            watch.result()


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--lines", default="")
    parser.add_argument("release", nargs="?", default="76441298")
    arguments = parser.parse_args()
    main(arguments.release, arguments.lines)
