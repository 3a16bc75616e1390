"""Times the console's pages with 350,000 tasks of 100 days, 5,000 customers with limits, and 40 parked tasks.

usage, in a build directory: bench_console.py [BUILD...]

Each BUILD is that of another release, which takes turns with this one.  The figure is the processor
time of the console and its database sessions, which other work on the machine disturbs little.
"""

import collections
import contextlib
import pathlib
import statistics
import sys

from harness import aged_service

TURNS = 5
BUDGETS = aged_service.BUDGETS + "\nbudget daily { limit = 100000  per = day }"
PAGES = [
    *"/ /live /jobs /job/1000003 /money /money.csv /task/200000 /find /find?status=parked /metrics".split(),
    *(
        f"/find?{query}"
        for query in "word=200000 word=request7 word=absent word=customer10 customer=customer10 customer=Cust".split()
    ),
    *"/find?customer=absent /money?customer=mer4999 /?decisions=1".split(),
]


def prepare(stack, build):
    service = stack.enter_context(contextlib.closing(aged_service.Service(build, 100, 5000, 3500, 5, budgets=BUDGETS)))
    for end in ["park"] * 40 + [None] * 4:
        service.buy(end, customer=None)
    service.db.execute("ANALYZE")
    # The time of a parallel worker would not be counted.
    service.db.execute("ALTER ROLE service SET max_parallel_workers_per_gather = 0")
    get = stack.enter_context(service.console())
    sessions = service.db.rows("SELECT pid FROM pg_stat_activity WHERE usename = 'service' AND pid <> pg_backend_pid()")
    assert sessions
    return get, [service.console_pid, *(session["pid"] for session in sessions)]


def seconds_of(pids):
    return sum(int(pathlib.Path(f"/proc/{pid}/schedstat").read_text().split()[0]) for pid in pids) / 1e9


def main():
    builds, times = [".", *sys.argv[1:]], collections.defaultdict(list)
    with contextlib.ExitStack() as stack:
        consoles = {build: prepare(stack, build) for build in builds}
        for page in PAGES:
            for build in builds * TURNS:
                get, pids = consoles[build]
                start = seconds_of(pids)
                get(page)
                times[page, build].append(seconds_of(pids) - start)

    print(f"medians of {TURNS} turns:", *builds)
    for page in PAGES:
        print(f"{page:30}", *(f"{1000 * statistics.median(times[page, build]):9.1f} ms" for build in builds))


if __name__ == "__main__":
    main()
