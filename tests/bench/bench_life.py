"""Whole lives of tasks in payonce and in its peers, as applications order them.

usage: bench_life.py [--quick] [--only ENGINE,...] [PART...]

rate      tasks a second, when each is ordered with a key and awaited through the engine's client,
          and the time for a lone task
crowd     the same when 2,000 callers await generations of three seconds, which are polled each second
shop      payonce's rate with jobs of three steps, and with a limit for each customer
standby   its rate with a distant synchronous standby
waiting   the CPU time for a poll and the memory, while 10,000 tasks wait for slow generations
kills     second charges when the worker is killed during 20 paid calls

By default all run, in about 30 minutes.  --quick only shows that they work.
With PREVIOUS set to another build directory, that build runs beside this one.
It needs root, Node.js 26, npm, tsc and `temporal`, which is conda-forge's temporalio-cli.
After npm has run, nothing can reach a network.  engines.py and peer/ have each engine's set-up.
"""

import argparse
import collections
import contextlib
import os
import resource
import statistics
import time

import engines
from engines import Dbos, Engine, Graphile, Payonce, PayonceBySql, Previous, Restate, Temporal
from harness import offline, processes, testcase

Size = collections.namedtuple("Size", "warm_up_s turn_s turns waiting fill_s crowd_tasks")
FULL, QUICK = Size(20, 5, 3, 10000, 80, 2 * engines.CROWD), Size(1, 1, 1, 100, 5, 100)
Turn = collections.namedtuple("Turn", "per_second cpu_ms store_ms longest_s")
DURABLE = Payonce, Restate, Dbos, Temporal
# Node.js needs some thousand requests to reach its speed.
WARM_TASKS = 3000
KILLED_CALLS = 20


def chosen(*classes: type[Engine]) -> list[type[Engine]]:
    built = [c for c in classes if Previous.build or not issubclass(c, Previous)]
    return [c for c in built if not arguments.only or c.__name__.lower() in arguments.only.split(",")]


def print_row(*cells: object) -> None:
    print("|", " | ".join(map(str, cells)), "|", flush=True)


def spread(values: list[float], digits: int) -> str:
    return f"{statistics.median(values):.{digits}f} ({min(values):.{digits}f} to {max(values):.{digits}f})"


def take_turn(engine: Engine, count: int, in_flight: int) -> Turn:
    """The CPU times are those for each task."""
    before, cpu, store = engine.mock(), engine.cpu_seconds(), engine.cpu_seconds(engine.store)
    began = time.monotonic()
    engine.run(count, in_flight)
    seconds = time.monotonic() - began
    after = engine.mock()
    for name in "charged_posts", "downloads":
        assert after[name] - before[name] >= count, f"{engine.name}: {after[name] - before[name]} {name} of {count}"
    cpu, store = engine.cpu_seconds() - cpu, engine.cpu_seconds(engine.store) - store
    return Turn(count / seconds, cpu * 1000 / count, store * 1000 / count, engine.longest_ms / 1000)


def warm_up(engine: Engine, in_flight: int, seconds: float) -> int:
    """Returns how many tasks make a turn."""
    end, count, done = time.monotonic() + seconds, in_flight, 0
    while True:
        per_second = take_turn(engine, count, in_flight).per_second
        done += count
        count = max(in_flight, round(per_second * 2))
        if done >= WARM_TASKS or time.monotonic() > end:
            return max(2 * in_flight, round(per_second * size.turn_s))


def compare(counts: dict[Engine, int], in_flight: int) -> None:
    """By turns, because a virtual machine may be half as fast a minute later."""
    turns: dict[Engine, list[Turn]] = {engine: [] for engine in counts}
    for _ in range(size.turns):
        for engine, count in counts.items():
            turns[engine].append(take_turn(engine, count, in_flight))
    first = next(iter(turns.values()))
    for engine, own in turns.items():
        rates, cpu, store, longest = (list(values) for values in zip(*own, strict=True))
        ratios = [ours.per_second / theirs for ours, theirs in zip(first, rates, strict=True)]
        figures = spread(rates, 0), spread(ratios, 2), spread(cpu, 1), f"{statistics.median(store):.1f}"
        print_row(engine.name, in_flight, *figures, f"{max(longest):.2f}", f"{engine.megabytes():.0f}")


def measure(classes: list[type[Engine]], flights: tuple[int, ...]) -> None:
    costs = "CPU ms a task", "in PostgreSQL", "longest wait, s", "MB"
    print_row("engine", "in flight", "tasks a second", "the first ÷ it", *costs)
    with contextlib.ExitStack() as stack:
        running = [stack.enter_context(c()) for c in classes]
        for n, in_flight in enumerate(flights):
            seconds = size.warm_up_s / (8 if n else 1)
            if in_flight == engines.CROWD:
                for engine in running:
                    warm_up(engine, engines.FLIGHTS[-1], seconds)
                compare(dict.fromkeys(running, size.crowd_tasks), in_flight)
            else:
                compare({engine: warm_up(engine, in_flight, seconds) for engine in running}, in_flight)


def rate() -> None:
    """The first tasks are also the warm-up, so the lone ones come last.  Orders by SQL have no lone form."""
    measure(chosen(Payonce, Previous, Restate, Dbos, Temporal), (*engines.FLIGHTS, 1))
    if by_sql := chosen(PayonceBySql, Graphile):
        measure(by_sql, engines.FLIGHTS)


def crowd() -> None:
    measure(chosen(Payonce, Previous, Restate, Dbos), (engines.CROWD,))


def shop() -> None:
    measure(chosen(Payonce, engines.Limits, engines.Jobs), engines.FLIGHTS)


def standby() -> None:
    measure(chosen(engines.Standby, engines.PreviousStandby), engines.FLIGHTS)


def fill(engine: Engine) -> int:
    """Orders generations that never end, until there are enough or the time is up.  Returns their number."""
    end, count, step = time.monotonic() + size.fill_s, 0, min(250, size.waiting)
    while count < size.waiting and time.monotonic() < end:
        engine.order(step, 16, wait=False, kind="slow", every=engines.SLOW_MS, input={"mock": {"never": True}})
        count += step
        engine.mock(f"wait?charged={count - step}&timeout_ms=120000")
    engine.mock(f"wait?charged={count}&timeout_ms=120000")
    return count


def waiting() -> None:
    print_row("engine", "waiting", "polls a second", "share of a core", "CPU ms a poll", "MB")
    interval = engines.SLOW_MS / 1000
    for engine_class in chosen(*DURABLE):
        with engine_class() as engine:
            count = fill(engine)
            # By then each task has been polled, so the code that polls is warm too.
            time.sleep(interval)
            polls, cpu = engine.mock()["polls"], engine.cpu_seconds()
            time.sleep(interval)
            polls, cpu = engine.mock()["polls"] - polls, engine.cpu_seconds() - cpu
            figures = f"{polls / interval:.0f}", f"{cpu / interval:.0%}", f"{cpu * 1000 / polls:.2f}"
            print_row(engine.name, count, *figures, f"{engine.megabytes():.0f}")


def kill_during_calls(engine: Engine, *, once: bool) -> str:
    """The vendor has billed each request, and holds its response back until the worker is dead."""
    task = {"kind": "image64", "every": engines.QUICK_MS, "once": once}
    engine.order(KILLED_CALLS, KILLED_CALLS, wait=False, input={"mock": {"delay_ms": 600000}}, **task)
    engine.mock(f"wait?open={KILLED_CALLS}")
    engine.kill_worker()

    def has_delivered() -> bool:
        engine.mock("answer", {})
        return engine.delivered() == KILLED_CALLS

    processes.poll(has_delivered, 40)
    text = f"{engine.mock()['charged_posts'] - KILLED_CALLS} second charges, {engine.delivered()} delivered"
    return f"{text}, {engine.count('OUTCOME_UNKNOWN')} parked" if isinstance(engine, Payonce) else text


def kills() -> None:
    print_row("engine", "attempts", "outcome")
    cases = [(c, False) for c in chosen(*DURABLE)] + [(c, True) for c in chosen(Restate, Dbos, Temporal)]
    for engine_class, once in cases:
        with engine_class() as engine:
            print_row(engine.name, "one" if once else "default", kill_during_calls(engine, once=once))


if __name__ == "__main__":
    PARTS = {part.__name__: part for part in (rate, crowd, shop, standby, waiting, kills)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--turns", type=int, default=FULL.turns)
    parser.add_argument("--only", help="names of classes in engines.py, in lower case")
    parser.add_argument("parts", nargs="*", metavar="PART")
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - set(PARTS):
        parser.error(f"there is no part {unknown.pop()}; choose from {', '.join(PARTS)}")
    size = QUICK if arguments.quick else FULL._replace(turns=arguments.turns)
    testcase.need_programs("node", "npm", "tsc", "temporal")
    if "PAYONCE_OFFLINE" not in os.environ:
        engines.install()
    # Restate's server looks for a newer release at each start, and has no setting against that.
    offline.enter()
    # Tests keep their files in memory, where a commit costs nothing.
    os.environ.setdefault("TMPDIR", "/tmp")
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    for name in arguments.parts or PARTS:
        PARTS[name]()
        print()
