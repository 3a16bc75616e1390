"""bench_runs.py [CALLS]: what a run's calls cost as it grows.  Run it in a build directory.

Each line is one run of identical requests, which is the hardest case for the numbering.  Times are
medians of 100 calls around the 100th and at the end, in milliseconds, as the caller sees them.
"""

import concurrent.futures
import http.client
import json
import os
import statistics
import sys
import time

from harness import processes, run_rig
from harness.account import finish

BODY = json.dumps({"model": "gpt-4o-mini", "max_tokens": 1000, "messages": ["tag1"]})


def calls(path, count, method="POST"):
    connection = http.client.HTTPConnection(site.environment["PAYONCE_GATEWAY"][7:])
    times = []
    for _ in range(count):
        began = time.perf_counter()
        connection.request(
            method,
            path,
            BODY.encode() if method == "POST" else None,
            {"Authorization": f"Bearer {site.environment['PAYONCE_KEY']}"},
        )
        response = connection.getresponse()
        body = response.read()
        assert response.status == 200, body
        times.append(1000 * (time.perf_counter() - began))
    connection.close()
    return times


def measure(title, attempt):
    path = f"/run/{attempt}/openai/v1/chat/completions"
    early = calls(path, 150)[50:]
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(calls, [path] * 8, [(CALLS - 250) // 8] * 8))
    late = calls(path, 100)
    print(f"{title:24}{statistics.median(early):8.1f}{statistics.median(late):8.1f}", flush=True)


THREADS = """
import concurrent.futures, os, time, urllib.request
def call(n):
    urllib.request.urlopen(urllib.request.Request(
        os.environ["OPENAI_BASE_URL"] + "/chat/completions",
        b'{"model": "gpt-4o-mini", "messages": ["tag2 takes=2 %d"]}' % n,
        {"Authorization": "Bearer " + os.environ["OPENAI_API_KEY"]})).read()
began = time.perf_counter()
list(concurrent.futures.ThreadPoolExecutor(64).map(call, range(128)))
print(time.perf_counter() - began)
"""


def side_by_side():
    """The first round under payonce also starts its workers."""
    for n in range(3):
        direct, ours = (
            float(finish(start()))
            for start in (
                lambda: site.start(sys.executable, "-c", THREADS),
                lambda n=n: site.start_run(f"threads{n}", sys.executable, "-c", THREADS),
            )
        )
        print(
            f"128 calls of 2 s from 64 threads: {direct:.2f} s directly, {ours:.2f} s in a run, "
            f"{ours / direct:.2f} times as long"
        )


def start_time():
    processes.wait(lambda: not (site.state / "secrets/openai").exists(), "the instance to stop")
    began = time.perf_counter()
    finish(site.start_run("start", "true"))
    return time.perf_counter() - began


def main():
    global CALLS, site
    os.environ.setdefault("TMPDIR", "/var/tmp")  # Commits go to a disk.

    CALLS = int(sys.argv[1]) if len(sys.argv) > 1 else 10000

    with run_rig.RunRig() as site:
        print(
            f"--real-money starts in {start_time():.1f} s the first time, and then in "
            f"{statistics.median(start_time() for _ in range(3)):.1f} s"
        )
        processes.wait(lambda: not (site.state / "secrets/openai").exists(), "the instance to stop")
        site.gateway()
        side_by_side()
        print(f"{'call':24}{100:8}{CALLS:8}")
        measure("bought", "long/first")
        bought = len(site.vendor.charges["tag1"])
        measure("replayed", "long/second")
        assert len(site.vendor.charges["tag1"]) == bought
        calls("/run/limited/first?limit=1000", 1, "PUT")
        measure("bought under --limit", "limited/first")


if __name__ == "__main__":
    main()
