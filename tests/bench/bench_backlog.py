"""One customer orders many tasks, meets her limit and has it raised, while another makes gateway calls.

usage: bench_backlog.py [TASKS [COMMIT]]

Two hosts serve both customers with the same kind.  COMMIT is a release that is measured instead of this build.
"""

import json
import statistics
import sys
import threading
import time
import urllib.request

from harness import processes, testcase
from harness.installation import Installation

BUDGETS = """
    budget all { limit = 1000  per = month }
    budget member { limit = 100  per = month  of = {"customer:*"} }"""
REQUEST = {"model": "gpt-4o-mini", "max_tokens": 4, "messages": [{"role": "user", "content": "tag1"}]}
# The vendor's responses have 4 output tokens, so each costs one cent.
PRICE = "provider openai_chat { cost { rates = 'model gpt-4o-mini\n in=0 out=2500/M\n' }"
HERS = "SELECT FROM payonce.generation_task WHERE customer = 'ann' AND"
IS_MOVING = f"""SELECT EXISTS ({HERS} status = 'RUNNING') OR EXISTS ({HERS} status = 'PENDING' AND due)
    OR EXISTS ({HERS} reason = 'reserved' AND NOT due AND finished_at IS NULL)"""


def call(site: Installation, number: int) -> tuple[float, bool]:
    """The seconds that it took, and whether it failed."""
    request = urllib.request.Request(
        f"http://127.0.0.1:{site.hosts[number % 2].port}/v1/chat/completions",
        json.dumps(REQUEST | {"seed": number}).encode(),
        {"authorization": f"Bearer {site.keys['bob']}", "content-type": "application/json"},
    )
    began = time.monotonic()
    try:
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).read()
    except OSError:
        return time.monotonic() - began, True
    return time.monotonic() - began, False


def phase(site: Installation, title: str, statement: str) -> None:
    """Calls are made from the statement's start until her backlog has been at rest for five seconds."""

    def act() -> None:
        site.db.execute(statement)
        query, quiet = IS_MOVING, 0
        # Releases before 0.11 wake all tasks in that statement.
        if site.db.execute("SELECT to_regclass('payonce.wakeup')"):
            query += " OR EXISTS (SELECT FROM payonce.wakeup)"
        while quiet < 5:
            time.sleep(1)
            quiet = 0 if site.db.execute(query) == "t" else quiet + 1

    actor, calls, began = threading.Thread(target=act), [], time.monotonic()
    actor.start()
    while actor.is_alive():
        calls.append(call(site, len(calls)))
        time.sleep(0.2)
    seconds, errors = zip(*calls, strict=True)
    bought = len(site.db.rows(f"{HERS} submit_started_at IS NOT NULL"))
    print(
        f"{title:16} {time.monotonic() - began:4.0f} s, {bought} of hers bought; his {len(calls)} calls: "
        f"{sum(errors)} errors, median {statistics.median(seconds):.2f} s, longest {max(seconds):.2f} s",
        flush=True,
    )


def main(tasks: str = "100000", commit: str = "") -> None:
    site = Installation(testcase.build_release(commit) if commit else ".", lease=60)
    try:
        site.settings = site.settings.replace("provider openai_chat {", PRICE) + BUDGETS
        site.create()
        for name in "north", "south":
            site.add_host(name).wait_until_ready()
        processes.wait(lambda: not call(site, 0)[1] and not call(site, 1)[1], "the gateways")
        order = f"payonce.enqueue('chat', '{json.dumps(REQUEST)}', customer => 'ann')"
        phase(site, "idle", "SELECT payonce.set_customer_limit('ann', 0.2)")
        phase(site, "order and limit", f"SELECT count({order}) FROM generate_series(1, {int(tasks)})")
        phase(site, "raised limit", "SELECT payonce.set_customer_limit('ann', 0.4)")
    finally:
        site.close(keep=False)


if __name__ == "__main__":
    main(*sys.argv[1:])
