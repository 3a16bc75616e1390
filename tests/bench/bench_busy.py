"""A shop's busy hour: how crowds delay another client, and what each request costs.

usage: bench_busy.py [PART...] [COMMIT]

The parts are hour, crowds, waits, watchers, costs and distant; by default all run, in under three minutes.
With COMMIT it measures that release.  The peer needs Node.js with pg; see .ci/install.
A delay is the bystander's slowest order, less its slowest at an idle gateway on the same database.
CPU is that of the gateway's processes and of its PostgreSQL backends.
"""

import asyncio
import collections
import contextlib
import itertools
import json
import os
import pathlib
import random
import resource
import subprocess
import sys
import time

from harness import installation, processes, testcase
from harness.distance import DistantServer
from mocks.server import Scripted

HISTORY, SECONDS, DISTANCE = 30000, 8, 0.020
API = "/payonce/v1"
TASK = {"kind": "chat", "input": {"prompt": "a fox"}, "run_at": "2999-01-01T00:00:00Z"}
# Its customer has a limit of 0, so it stays open.
STEP = {"kind": "picture", "input": {"prompt": "a fox"}}
JOB = {"steps": {"a": STEP, "b": STEP | {"after": ["a"]}}, "customer": "broke"}
numbers = itertools.count()


def fal(request):
    if request.method == "POST":
        return 200, {}, {"request_id": f"job{next(numbers)}x"}
    return 200, {}, {"status": "IN_PROGRESS", "logs": []}


class Site(installation.Installation):
    providers = (*installation.Installation.providers, "fal")

    def common_settings(self):
        self.fal = Scripted(fal)
        return f"""{super().common_settings().replace("kinds = {copy,", "kinds = {clip, copy,")}
            provider fal {{ key = openai  base = "{self.fal.url}"  hosts = {{}}  key_hosts = {{}}  key_check = '/check'
                poll {{ stream = {{}}  interval = 30 }}  find {{ url = {{}} }}  cost {{ url = {{}} }}  callback {{ use = no }}
                upload {{ url = '/upload' }}  quote {{ url = '/quote' }}  gateway {{ free = {{}} }} }}
            kind clip {{ provider = fal  model = "a/b"  concurrency = 40 }}"""


class Caller:
    """One connection, which is kept alive.  It adds each response to a tally."""

    def __init__(self, port, tally=None, client="ann"):
        self.port, self.tally, self.key, self.streams = port, tally or Tally(), site.keys[client], None

    async def call(self, path, body=None):
        began, data = time.monotonic(), b"" if body is None else json.dumps(body).encode()
        self.streams = reader, writer = self.streams or await asyncio.open_connection("127.0.0.1", self.port)
        key = f"Idempotency-Key: {os.urandom(8).hex()}\r\n" if path.endswith(("/tasks", "/jobs")) else ""
        writer.write(
            f"{'GET' if body is None else 'POST'} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\n"
            f"Authorization: Bearer {self.key}\r\nContent-Type: application/json\r\n"
            f"{key}Content-Length: {len(data)}\r\n\r\n".encode()
            + data
        )
        head = (await reader.readuntil(b"\r\n\r\n")).lower()
        if b"content-length:" in head:
            text = await reader.readexactly(int(head.split(b"content-length:")[1].split()[0]))
        else:
            text = await reader.readuntil(b"0\r\n\r\n")
        self.tally.statuses[int(head.split()[1])] += 1
        self.tally.longest = max(self.tally.longest, time.monotonic() - began)
        return text

    async def once(self, path, body=None):
        with contextlib.closing(self):
            return await self.call(path, body)

    async def repeat(self, pause, path, body=None):
        """Until it is canceled."""
        with contextlib.closing(self):
            await asyncio.sleep(random.random() * pause)
            while True:
                began = time.monotonic()
                await self.call(path, body)
                await asyncio.sleep(began + pause - time.monotonic())

    def close(self):
        if self.streams:
            self.streams[1].close()


class Tally:
    def __init__(self):
        self.statuses, self.longest = collections.Counter(), 0

    def refused(self):
        return f"{sum(n for status, n in self.statuses.items() if status >= 400)} of {self.statuses.total()} refused"


@contextlib.asynccontextmanager
async def running(coroutines):
    tasks = [asyncio.create_task(coroutine) for coroutine in coroutines]
    yield
    for task in tasks:
        task.cancel()
    for result in await asyncio.gather(*tasks, return_exceptions=True):
        if isinstance(result, Exception):
            raise result


def proc_text(pid, name):
    """Empty if the process has ended since it was listed."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return processes.read_proc(pid, name)
    return ""


def cpu_seconds(pids):
    """With the children that have ended, such as relays."""
    stats = [proc_text(pid, "stat").rpartition(")")[2].split() for pid in pids]
    return sum(int(ticks) for stat in stats for ticks in stat[11:15]) / os.sysconf("SC_CLK_TCK")


def backends(user):
    return [row["pid"] for row in site.db.rows("SELECT pid FROM pg_stat_activity WHERE usename = %s", user)]


def gateway_cpu():
    own = [process.pid for process in host.processes() if "gateway" in proc_text(process.pid, "comm")]
    return cpu_seconds(own + backends("gateway"))


async def order(path, body):
    return json.loads(await Caller(host.port).once(API + path, body))


async def order_jobs(count):
    while len(jobs) < count:
        jobs.extend(job["id"] for job in await asyncio.gather(*(order("/jobs", JOB) for _ in range(50))))
    return jobs[:count]


async def beside(title, crowd, work):
    """The bystander orders five times a second, at the loaded gateway and at the idle one."""
    loaded, idle, probes = Tally(), Tally(), Tally()
    watchers = [
        Caller(host.port, loaded, "bob").repeat(0.2, API + "/tasks", TASK),
        Caller(twin.port, idle, "bob").repeat(0.2, API + "/tasks", TASK),
        Caller(host.port, probes).repeat(0.2, "/readyz"),
    ]
    async with running(watchers):
        await work
        # An order that is still waiting counts too.
        await Caller(host.port, loaded, "bob").once(API + "/tasks", TASK)
    print(f"{title}: the bystander's delay is {max(0, loaded.longest - idle.longest):.2f} s, with {loaded.refused()}")
    print(f"  the crowd waits up to {crowd.longest:.2f} s, with {crowd.refused()}; /readyz has {probes.refused()}")


async def keep_up(coroutines):
    async with running(coroutines):
        await asyncio.sleep(SECONDS)


def progress_bars(tally, count):
    return [Caller(host.port, tally).repeat(1, f"{API}/jobs/{jobs[n % len(jobs)]}") for n in range(count)]


async def hour():
    """Progress bars, waits, dashboards, estimates as people type, and orders."""
    await order_jobs(1000)
    for size, title in (1, "a usual hour"), (10, "ten times that"):
        tally, waiting = Tally(), Tally()
        shop = progress_bars(tally, 100 * size)
        shop += [Caller(host.port, waiting).repeat(1, f"{API}/jobs/{job}?wait=60") for job in jobs[: 100 * size]]
        for _ in range(10 * size):
            shop.append(Caller(host.port, tally).repeat(2, API + "/tasks?status=failed"))
            shop.append(Caller(host.port, tally).repeat(1, API + "/estimate", JOB))
            shop.append(Caller(host.port, tally).repeat(5, API + "/jobs", JOB))
        await beside(title, tally, keep_up(shop))
        print(f"  {waiting.statuses.total()} of {100 * size} waits ended early")


async def crowds():
    await order_jobs(100)
    tally = Tally()
    await beside("2,000 progress bars", tally, keep_up(progress_bars(tally, 2000)))
    for count in 600, 2000:
        tally = Tally()
        orders = asyncio.gather(*(Caller(host.port, tally).once(API + "/jobs", JOB) for _ in range(count)))
        await beside(f"{count:,} orders at once", tally, orders)


async def waits():
    tally = Tally()
    await order_jobs(1000)
    callers = asyncio.gather(*(Caller(host.port, tally).once(f"{API}/jobs/{job}?wait=24") for job in jobs[:1000]))
    # By then the polls have slowed to their final pace.
    await asyncio.sleep(15)
    before = gateway_cpu()
    await asyncio.sleep(SECONDS)
    share = (gateway_cpu() - before) / SECONDS
    await callers
    print(f"1,000 callers wait for jobs: {tally.refused()}, and {share:.1%} of a core")


async def watchers():
    """The requests of watchJob."""
    tally, steps = Tally(), {f"s{n}": STEP for n in range(10)}
    watched = [(await order("/jobs", JOB | {"steps": steps}))["id"] for _ in range(100)]
    async with running(Caller(host.port, tally).repeat(1, f"{API}/jobs/{job}") for job in watched):
        await asyncio.sleep(2)
        before = gateway_cpu()
        await asyncio.sleep(SECONDS)
        share = (gateway_cpu() - before) / SECONDS
    print(f"100 callers watch jobs of ten steps: {tally.refused()}, and {share:.1%} of a core")


async def cost(path, port=None, cpu=gateway_cpu, seconds=1.5):
    """The CPU seconds for each of one caller's requests."""
    with contextlib.closing(Caller(port or host.port)) as caller:
        for _ in range(10):
            await caller.call(path)
        before, end, count = cpu(), time.monotonic() + seconds, 0
        while time.monotonic() < end:
            await caller.call(path)
            count += 1
        assert set(caller.tally.statuses) == {200}, caller.tally.statuses
        return (cpu() - before) / count


async def fal_cost():
    tally = Tally()
    orders = [await Caller(host.port).once("/fal/a/b", {"prompt": str(n)}) for n in range(40)]
    paths = [f"/fal/a/b/requests/{json.loads(text)['request_id']}/status" for text in orders]
    before = gateway_cpu()
    async with running(Caller(host.port, tally).repeat(0.1, path) for path in paths):
        await asyncio.sleep(4)
    assert set(tally.statuses) == {200}, tally.statuses
    return (gateway_cpu() - before) / tally.statuses.total()


async def peer_ratio(task):
    script, port = pathlib.Path(__file__).with_name("read_task.cjs"), processes.free_port()
    node = processes.serve("node", script, port, site.cluster.link, stdout=subprocess.PIPE)
    assert node.stdout.readline(), "the peer has not started"
    ratios = []
    for _ in range(3):
        peer = await cost(f"/{task}", port, lambda: cpu_seconds([node.pid, *backends("app")]))
        ratios.append(await cost(f"{API}/tasks/{task}") / peer)
    node.terminate()
    return sorted(ratios)[1]


async def costs():
    small = (await order("/tasks", TASK))["id"]
    large = (await order("/tasks", TASK | {"input": {"image_url": "data:," + os.urandom(1 << 20).hex()}}))["id"]
    read = await cost(f"{API}/tasks/{small}")
    print(f"reading a task: {read * 1000:.2f} ms of CPU")
    print(f"  with an input of 2 MB: {await cost(f'{API}/tasks/{large}') / read:.2f} times that")
    print(f"  a status poll by one of 40 fal clients: {await fal_cost() / read:.2f} times that")
    print(f"  divided by Node.js with pg: {await peer_ratio(small):.2f}")
    empty, full = await cost(API + "/tasks?status=failed"), await cost(API + "/tasks")
    print(f"an empty list by status, divided by a full page: {empty / full:.2f}")


async def distant():
    """A lone client's bursts.  Compare them with those of the last release."""
    site.settings = site.settings.replace(site.cluster.address, DistantServer(site.cluster.link, DISTANCE).address)
    far = await asyncio.to_thread(site.add_host, "far")
    await asyncio.to_thread(far.wait_until_ready)

    def chat():
        return {"model": "gpt-4o-mini", "messages": [{"role": "user", "content": f"tag{next(numbers)} takes=0"}]}

    for title, count, path, body in (
        ("orders", 600, API + "/tasks", TASK.copy),
        ("chat calls", 60, "/v1/chat/completions", chat),
    ):
        tallies = [Tally() for _ in range(3)]
        for tally in tallies:
            await asyncio.gather(*(Caller(far.port, tally).once(path, body()) for _ in range(count)))
        median = sorted(tallies, key=lambda tally: tally.longest)[1]
        print(f"{count} {title} at once, with the database 20 ms away: {median.longest:.2f} s, with {median.refused()}")
    await asyncio.to_thread(far.kill)


def add_history():
    site.db.execute(f"""SET LOCAL session_replication_role = replica;
        WITH ended AS (INSERT INTO payonce.generation_task (kind, status, input, result, finished_at)
            SELECT 'chat', 'SUCCEEDED', '{{}}', '{{"output": {{}}}}', now() FROM generate_series(1, {HISTORY}) RETURNING id)
        INSERT INTO payonce.api_task SELECT id, 'ann' FROM ended""")
    site.db.execute("SELECT payonce.set_customer_limit('broke', 0)")
    site.db.execute("VACUUM ANALYZE")


if __name__ == "__main__":
    PARTS = {part.__name__: part for part in (costs, waits, watchers, hour, crowds, distant)}
    commits = [word for word in sys.argv[1:] if word not in PARTS]
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    site, jobs = Site(testcase.build_release(commits[0]) if commits else ".", lease=60), []
    try:
        site.create()
        host, twin = site.add_host("loaded"), site.add_host("idle")
        host.wait_until_ready()
        twin.wait_until_ready()
        add_history()
        for name in [word for word in sys.argv[1:] if word in PARTS] or PARTS:
            asyncio.run(PARTS[name]())
        print("load average:", *(f"{load:.1f}" for load in os.getloadavg()))
    finally:
        site.close(keep=False)
