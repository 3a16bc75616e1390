"""The faults, and the schedule that a seed draws from them.

Each lane runs its faults one after another, and the lanes run at once.  A fault undoes itself
before it returns.  It returns the facts that the verdict needs, or None if it found no target.
"""

import collections
import contextlib
import random
import re
import signal
import subprocess
import time

from harness import dumps, processes
from harness.history import TAG
from harness.installation import KINDS

Fault = collections.namedtuple("Fault", "name lane function")
FAULTS = {}
# The range of seconds between two faults of a lane.
RESTS = {
    "database": (1, 4),
    "host": (2, 6),
    "worker": (0.3, 1.5),
    "vendor": (0.5, 3),
    "frail-vendor": (1, 4),
    "operator": (2, 6),
}
HAS_RECOVERED = """SELECT FROM (SELECT * FROM payonce.incarnation ORDER BY n DESC LIMIT 1) i
    WHERE lifted_at IS NOT NULL AND (system_id, timeline) = (payonce.server_system(), payonce.server_timeline())"""


def fault(lane):
    def register(function):
        name = function.__name__.replace("_", "-")
        FAULTS[name] = Fault(name, lane, function)
        return function

    return register


def a_while(site, chance):
    """Mostly a moment, and sometimes longer than a lease."""
    return chance.uniform(1, 1.5) * site.lease if chance.random() < 0.3 else chance.uniform(0.2, 2)


def choose(chance, find):
    """A list of one of the processes that find() returns, as soon as there is one."""
    index = chance.randrange(1000)
    found = processes.poll(find, 3)
    return found and [found[index % len(found)]]


def pause(targets, seconds):
    targets = processes.freeze(targets)
    time.sleep(seconds)
    processes.thaw(targets)
    return targets


def target(victims):
    return {"target": victims[0].title} if victims else None


def senders(victims):
    """The tasks that these processes were submitting, as ps shows them."""
    return [int(match[1]) for p in victims if (match := re.search(r"submit task (\d+)", p.title))]


def deaths(victims):
    """The tasks of those paused workers that did not survive the pause."""
    return senders([p for p in victims if not processes.is_alive(p)])


def workers(site, chance):
    """Mostly the busy ones."""
    is_picky = chance.random() < 0.7
    return lambda: [
        p
        for p in processes.family({s for host in site.hosts for s in host.sessions.copy()})
        if "payonce-worker" in p.title and not (is_picky and "idle" in p.title)
    ]


def worker_facts(site, victim):
    """A process with a session of its own may be on any host."""
    names = [host.name for host in site.hosts if victim.session in host.sessions]
    return {"target": victim.title, "host": names[0] if names else None}


@fault("worker")
def kill_worker(site, chance):
    for victim in processes.freeze_for_kill(choose(chance, workers(site, chance))):
        processes.send(victim, signal.SIGKILL)
        return worker_facts(site, victim) | {"senders": senders([victim])}
    return None


@fault("worker")
def pause_worker(site, chance):
    seconds = a_while(site, chance)
    for victim in pause(choose(chance, workers(site, chance)), seconds):
        # The supervisor kills a worker that is silent for a lease.
        is_long = seconds > site.lease / 2
        return worker_facts(site, victim) | {"senders": senders([victim] * is_long), "deaths": deaths([victim])}
    return None


def gateways(host):
    return lambda: [p for p in host.processes() if "gateway" in p.title]


@fault("host")
def kill_gateway(site, chance, host):
    victims = [p for p in choose(chance, gateways(host)) if processes.send(p, signal.SIGKILL)]
    return target(victims)


@fault("host")
def pause_gateway(site, chance, host):
    return target(pause(choose(chance, gateways(host)), a_while(site, chance)))


@fault("host")
def kill_supervisor(site, chance, host):
    host.signal(signal.SIGKILL)
    host.supervisor.wait()
    time.sleep(a_while(site, chance))
    host.start()
    return {}


@fault("host")
def pause_supervisor(site, chance, host):
    pause([processes.look_up(host.supervisor.pid)], a_while(site, chance))
    return {}


@fault("host")
def kill_host(site, chance, host):
    victims = host.kill()
    time.sleep(a_while(site, chance))
    host.start()
    return {"senders": senders(victims)}


@fault("host")
def pause_host(site, chance, host):
    seconds = a_while(site, chance)
    victims = pause(host.processes(), seconds)
    return {"senders": senders(victims) if seconds > site.lease / 2 else [], "deaths": deaths(victims)}


def restart_when_stopped(site, chance, host):
    asked = site.history.now()
    facts = {"asked": asked, "status": host.supervisor.wait(), "stopped": site.history.now()}
    time.sleep(chance.uniform(0.2, 3))
    host.start()
    return facts


@fault("host")
def stop(site, chance, host):
    host.signal(signal.SIGTERM)
    return restart_when_stopped(site, chance, host)


@fault("host")
def drain(site, chance, host):
    command = processes.start(*host.command("drain"), stdout=subprocess.PIPE)
    # Its first line shows that payonced has received it.
    command.stdout.readline()
    facts = restart_when_stopped(site, chance, host)
    command.communicate()
    return facts


@fault("host")
def reload(site, chance, host):
    if is_broken := chance.random() < 0.3:
        host.configure("kind broken {")
        host.signal(signal.SIGHUP)
        time.sleep(0.3)
    site.move_kind()
    host.configure()
    host.signal(signal.SIGHUP)
    return {"is_broken": is_broken}


@fault("database")
def end_sessions(site, chance):
    site.cluster.primary.admin.ask("""SELECT pg_terminate_backend(pid) FROM pg_stat_activity
        WHERE datname = 'payonce' AND usename <> 'postgres'""")
    return {}


@fault("database")
def pause_backend(site, chance):
    """To its client this looks like a network partition."""
    return target(
        pause(
            choose(
                chance, lambda: [p for p in site.cluster.primary.processes() if re.search("service|gateway", p.title)]
            ),
            a_while(site, chance),
        )
    )


@fault("database")
def pause_database(site, chance):
    pause(site.cluster.primary.processes(), a_while(site, chance))
    return {}


@fault("database")
def restart_database(site, chance):
    site.cluster.primary.stop()
    time.sleep(chance.uniform(0, 1))
    site.cluster.primary.start()
    return {}


@fault("database")
def crash_database(site, chance):
    """The WAL writer falls behind first, as on a busy disk, so asynchronous commits are lost."""
    for process in site.cluster.primary.processes():
        if "walwriter" in process.title:
            processes.send(process, signal.SIGSTOP)
    time.sleep(chance.uniform(0, 1))
    site.cluster.primary.kill()
    time.sleep(chance.uniform(0, 1))
    site.cluster.primary.start()
    return {}


def tags_in(server, condition="true"):
    return set(TAG.findall(str(server.db.ask(f"SELECT input FROM payonce.generation_task WHERE {condition}"))))


def fall_behind(site, lag):
    """Stops replication until an order has been billed.  Returns what the standby has."""
    cluster, history = site.cluster, site.history
    cluster.cut_replication()
    kept, canceled = tags_in(cluster.standby), tags_in(cluster.standby, "status = 'CANCELED'")
    tasks = [row["id"] for row in cluster.standby.db.ask("SELECT id FROM payonce.generation_task")]
    time.sleep(lag)
    processes.poll(
        lambda: any(charge["tag"] not in kept and charge["host"] != "retired" for charge in history.of("charge")[-20:]),
        20,
    )
    return {"kept": sorted(kept), "kept_cancels": sorted(canceled), "kept_tasks": tasks}


@fault("database")
def failover(site, chance):
    """The standby lags, and takes over.  A host may share the primary's power supply.

    A synchronous standby loses nothing, so the verdict excuses only what it does after a crash.
    """
    cluster, history = site.cluster, site.history
    lag, outage = chance.uniform(3, 5), chance.uniform(0.2, 2) * site.lease
    neighbor, shares_power = chance.choice(site.hosts), chance.random() < 0.6
    if chance.random() < 0.5:
        # The standby knows least about a host that was down when it fell behind.
        down = processes.poll(lambda: [host for host in site.hosts if not host.is_running()], 4)
        neighbor = (down or [neighbor])[0]
    facts = {"name": "crash-database", "is_promotion": True} if site.is_lossless else fall_behind(site, lag)
    with neighbor.lock if shares_power else contextlib.nullcontext():
        failed = history.now()
        victims = neighbor.kill() if shares_power else []
        cluster.primary.kill()
        cluster.promote()
        promoted = history.now()
        cluster.build_standby()
        if site.is_lossless:
            # No commit has returned without a standby.
            cluster.make_synchronous()
            promoted = history.now()
        if shares_power:
            time.sleep(max(0, failed + outage - history.now()))
            neighbor.start()
            history.add(
                "fault", name="kill-host", lane="host", host=neighbor.name, began=failed, senders=senders(victims)
            )
    return facts | {"failed": failed, "promoted": promoted}


def backdate_receipts(host, dumped, days):
    """Puts those that the dump has out of a replay's reach, and spreads the others over the days since."""
    now, receipts = time.time(), dumps.filed(host)
    known = [path for path in receipts if path.stat().st_ctime < dumped]
    others = [path for path in receipts if path.stat().st_ctime >= dumped]
    dumps.backdate(known, now - (days + 2) * dumps.DAY, now - (days + 1.1) * dumps.DAY)
    dumps.backdate(others, now - days * dumps.DAY, now)


@fault("database")
def restore(site, chance):
    """The whole site fails, and a dump that is days old is restored.  It is judged as a failover."""
    if site.is_lossless:
        return None
    cluster, history, days = site.cluster, site.history, chance.randint(2, 4)
    # Until then a dump would lack what receipts know that are filed already.
    processes.wait(lambda: site.db.try_rows(HAS_RECOVERED), "the barrier's end")
    dumped = time.time() - 1
    facts = fall_behind(site, chance.uniform(1, 3))
    loaded = dumps.load(dumps.dump(cluster.standby, site.top / "dump.sql"), days)
    with contextlib.ExitStack() as locks:
        for host in site.hosts:
            locks.enter_context(host.lock)
        failed = history.now()
        victims = {host: host.kill() for host in site.hosts}
        cluster.primary.kill()
        dumps.switch_to(cluster, loaded)
        promoted = history.now()
        for host in site.hosts:
            backdate_receipts(host, dumped, days)
        for host in site.hosts:
            host.start()
            history.add(
                "fault", name="kill-host", lane="host", host=host.name, began=failed, senders=senders(victims[host])
            )
    cluster.build_standby()
    return facts | {"name": "failover", "dump_days": days, "failed": failed, "promoted": promoted}


@fault("vendor")
def distant_vendor(site, chance):
    """It closes idle connections, and the news takes a while to arrive."""
    site.vendor.round_trip = chance.uniform(0.08, 0.15)
    site.vendor.keep_alive = chance.uniform(0.05, 0.3)
    time.sleep(chance.uniform(3, 6))
    site.vendor.round_trip, site.vendor.keep_alive = 0, 60
    return {}


@fault("vendor")
def vendor_outage(site, chance):
    site.vendor.is_down = True
    time.sleep(chance.uniform(1, 6))
    site.vendor.is_down = False
    return {}


@fault("vendor")
def drop_response(site, chance):
    """The vendor bills a request and closes the connection."""
    before = len(site.history.of("charge"))
    site.vendor.responses_to_drop.release()
    # Three in a row would trip the circuit breaker.
    processes.poll(lambda: len(site.history.of("charge")) > before + 20, 3)
    return None if site.vendor.responses_to_drop.acquire(blocking=False) else {}


@fault("vendor")
def fail_reads(site, chance):
    """Polls, look-ups and downloads get an error page."""
    site.vendor.reads_to_fail.release(chance.randint(1, 4))
    return {}


@fault("frail-vendor")
def one_vendor_down(site, chance):
    """The vendor of the pairs' first steps takes no connection, mostly for longer than their deadline."""
    site.frail_vendor.is_down = True
    time.sleep(chance.uniform(1, 5))
    site.frail_vendor.is_down = False
    return {}


@fault("frail-vendor")
def one_vendor_flickers(site, chance):
    """That vendor answers a share of all requests with 503, and bills the paid ones."""
    site.frail_vendor.failing_share = share = chance.choice([0.3, 0.5, 0.8])
    time.sleep(chance.uniform(2, 6))
    site.frail_vendor.failing_share = 0
    return {"share": share}


@fault("frail-vendor")
def one_vendor_hangs(site, chance):
    """That vendor bills and does not respond, sometimes for long enough to count as silent."""
    seconds = 26 if chance.random() < 0.3 else chance.uniform(2, 6)
    site.frail_vendor.hangs_until = time.monotonic() + seconds
    time.sleep(seconds)
    return {"seconds": seconds}


@fault("operator")
def purge(site, chance):
    status, output = site.workstation.payonce("purge", "--older-than", "7d", check=False)
    return {"status": status, "output": output.strip()[-200:]}


@fault("operator")
def hold(site, chance):
    kind = chance.choice(list(KINDS))
    status = site.workstation.payonce("hold", kind, "--note", "audit", check=False)[0]
    time.sleep(chance.uniform(0.2, 1))
    release_holds(site)
    return {"kind": kind} if status == 0 else None


def release_holds(site):
    """Only those of the fault above.  A failover can bring one back."""
    site.db.ask("""SELECT payonce.release_kind(kind, 'audit') FROM payonce.kind_hold
        WHERE reason = 'operator'""")


def draw(seed, lane, names, density=1):
    """Shuffles the lane's faults, and deals them again and again."""
    chance = random.Random(f"{seed} {lane}")
    deck = [FAULTS[name] for name in sorted(names) if FAULTS[name].lane == lane.split()[0]]
    while deck:
        chance.shuffle(deck)
        # Few of the deck fit into a short run, and every run needs a failover.
        if FAULTS["failover"] in deck:
            deck.remove(FAULTS["failover"])
            deck.insert(chance.randrange(2), FAULTS["failover"])
        for card in deck:
            rest = chance.uniform(*RESTS[card.lane])
            # These keep their rests, in which orders can get through.
            rest /= 1 if card.lane in ("database", "host", "frail-vendor") else density
            yield rest, card, random.Random(chance.random())


def run_lane(site, schedule, end, host):
    for rest, card, chance in schedule:
        if site.history.now() + rest > end:
            return
        time.sleep(rest)
        with host.lock if host else contextlib.nullcontext():
            began = site.history.now()
            if host and not host.is_running():
                return
            site.history.add("begin", name=card.name, host=host and host.name)
            facts = card.function(site, chance, *[host] * bool(host))
            if facts is not None:
                site.history.add(
                    "fault",
                    **{"name": card.name, "lane": card.lane, "began": began, "host": host and host.name, **facts},
                )


def lanes(site, seed, names, seconds, density):
    """A function for each lane, which returns when the time is up and its faults are undone."""
    end = site.history.now() + seconds
    owners = {lane: None for lane in RESTS if lane != "host"}
    owners |= {f"host {host.name}": host for host in site.hosts}
    owners |= {f"worker {n}": None for n in range(1, density)}
    return [
        lambda lane=lane, host=host: run_lane(site, draw(seed, lane, names, density), end, host)
        for lane, host in owners.items()
    ]
