"""Kills the instance's processes, one or all at once, among runs and batches.

usage: t_kills.py [KILLS [SEED]]

After each kill the same command must work.  No call may be paid twice, and no key may be left.
"""

import collections
import csv
import itertools
import random
import re
import signal
import sys
import time

from harness import home, processes
from harness.account import finish

ROLES = {
    "keeper": "--keeper",
    "postmaster": r"/postgres -D",
    "backend": "^postgres: |initdb",
    "payonced": r"^\S*payonced",
    "gateway": "payonce-gateway",
    "worker": "payonce-worker",
}
CALLS = 4


def run_command(number, tags):
    return "payonce", "run", f"run{number}", "--real-money", "--", *home.ask(*tags)


def batch_command(number, tags):
    """Ten batches share a directory, to which each adds its rows."""
    sheet = h.dir / f"rows{number // 10}.csv"
    h.write(sheet.name, (sheet.read_text() if sheet.exists() else "tag\n") + "\n".join([*tags, ""]))
    return (
        "payonce",
        "batch",
        "openai_chat",
        sheet.name,
        "--out",
        sheet.stem,
        "--real-money",
        "--yes",
        "--prompt",
        "{{tag}}",
        "--concurrency",
        2,
        "--settings",
        "settings.conf",
    )


def find_victims(role):
    family = processes.family({keeper.session for keeper in h.keepers()})
    return [p for p in family if re.search(ROLES.get(role, ""), p.title)]


def strike(process, role, tags):
    """At a random moment of the start or of the calls.  False if the command ended first."""
    if rng.random() < 0.6:
        wanted = rng.choice(tags).split()[0]
        processes.poll(lambda: wanted in h.vendor.charges or process.poll() is not None, 120, 0.005)
    time.sleep(rng.random() * 0.25)
    while not (victims := find_victims(role)) and process.poll() is None:
        time.sleep(0.005)
    if not victims:
        return False
    if role == "all":
        return bool(h.cut_power())
    if role == "command":
        process.kill()
        return True
    return processes.send(rng.choice(victims), signal.SIGKILL)


def check(command, tags):
    """Each call has its one answer, or is parked."""
    process = h.start(*command)
    out = finish(process, None)
    if command[1] == "batch":
        assert (h.dir / command[5] / "results.csv").exists(), out
        with (h.dir / command[5] / "results.csv").open(encoding="utf-8-sig") as file:
            statuses = [row["status"] for row in csv.DictReader(file)]
        assert set(statuses) <= {"succeeded", "parked"}, out
        assert process.returncode == ("parked" in statuses), out
        parked, answers = statuses[-CALLS:].count("parked"), (h.dir / command[5] / "answers.csv").read_text()
    else:
        assert process.returncode == (75 if "outcome_unknown" in out else 0), out
        parked, answers = sum("outcome_unknown" in line for line in out.splitlines()), out
    charges = [h.vendor.charges.get(tag.split()[0], []) for tag in tags]
    assert sum(bool(c) and c[0] in answers for c in charges) + parked == CALLS, f"{charges}\n{out}"
    return parked


def main():
    global h, rng
    KILLS, SEED = (*map(int, sys.argv[1:]), *(10, 1)[len(sys.argv) - 1 :])

    rng, h, done = random.Random(SEED), home.Home(is_prepared=False), collections.Counter()
    roles = [*ROLES, "command", "all", "all", "keeper"]
    parked = 0
    # The mock has no list of stored responses, and a batch would search it for minutes.
    h.write("settings.conf", "provider openai_chat { find { url = {} } }")
    with h:
        for number in itertools.count():
            if done.total() == KILLS:
                break
            role, is_batch = roles[done.total() % len(roles)], rng.random() < 0.4
            tags = [f"tag{number * CALLS + i} takes=0.1" for i in range(CALLS)]
            command = (batch_command if is_batch and role != "gateway" else run_command)(number, tags)
            process = h.start(*command)
            done[role] += strike(process, role, tags)
            process.wait(170)
            print(number, command[1], role, process.returncode, flush=True)
            parked += check(command, tags)
            twice = {tag: answers for tag, answers in h.vendor.charges.items() if len(answers) > 1}
            assert not twice, f"paid twice: {twice}"
        h.await_stop()
        assert not h.files_with(home.KEY), h.files_with(home.KEY)
        print(f"{dict(done)}: {len(h.vendor.charges)} calls paid once, {parked} parked")


if __name__ == "__main__":
    main()
