"""Spare connections, 80 ms away from nginx and HAProxy.

usage: t_spare_connections.py [REQUESTS [SILENCE]]

REQUESTS go to each server while it keeps reloading.  SILENCE is the number
of seconds after which the forgetful link drops a connection without a word.
"""

import asyncio
import contextlib
import json
import signal
import sys
import threading
import time

from harness import processes, sandbox, testcase
from harness.processes import free_port, wait
from harness.sandbox import JSON, SANDBOX, configure, run, sql
from mocks.server import Scripted

LOCK_STEP = range(1800, 2100, 50)
TOP = SANDBOX / "front"
REPLY = json.dumps({"choices": [{"finish_reason": "stop", "message": {"content": "a"}}]}).encode()
opened_at = {}


def respond(request):
    if "X-Age" in request.headers:
        now, age = map(float, request.headers["X-Age"].split())
        opened_at[request.headers["X-Task"]] = now - age
    time.sleep(json.loads(request.body)["max_tokens"] / 1000)
    return 200, JSON, REPLY


class Link:
    """A round trip of 80 ms.  It forgets a connection after `silence` seconds."""

    def __init__(self, target, silence=3600):
        self.target, self.silence, self.opened, self.open = target, silence, 0, set()
        start = asyncio.start_server(self.serve, "127.0.0.1", 0, backlog=1024)
        self.server = asyncio.run_coroutine_threadsafe(start, loop).result()
        self.port = self.server.sockets[0].getsockname()[1]

    async def serve(self, reader, writer):
        self.opened += 1
        self.open.add(asyncio.current_task())
        heard = [loop.time()]
        with contextlib.suppress(OSError):
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self.target)
            await asyncio.gather(self.carry(reader, far_writer, heard), self.carry(far_reader, writer, heard))
            far_writer.close()
        writer.close()
        self.open.remove(asyncio.current_task())

    async def carry(self, reader, writer, heard):
        def deliver(data):
            with contextlib.suppress(OSError, RuntimeError):
                writer.write(data) if data else writer.write_eof()

        data = True
        while data:
            try:
                data = await reader.read(1 << 16)
            except OSError:
                data = b""
            if loop.time() - heard[0] < self.silence:
                heard[0] = loop.time()
                loop.call_later(0.04, deliver, data)
        await asyncio.sleep(0.05)


def kind(name):
    return f"""provider x_{name} {{ like = openai_compatible  key = openai
        base = "https://127.0.0.1:{links[name].port}/v1"  ca_file = "{TOP}/cert"
        submit {{ header = {{'X-Task: {{task}}'}} }} {MORE.get(name, "")} }}
        kind {name} {{ provider = x_{name}  model = m  concurrency = {4 if "step" in name else 24} }}\n"""


def enqueue(name, ms, count=1):
    return sql(f"""SELECT payonce.enqueue('{name}', '{{"messages": [], "max_tokens": {ms}}}')
        FROM generate_series(1, {count})""").split()


def count(name, *statuses):
    return int(
        sql(f"""SELECT count(*) FROM payonce.generation_task
        WHERE kind = '{name}' AND status::text = ANY ('{{{",".join(statuses)}}}')""")
    )


def is_idle(name):
    return count(name, "PENDING", "RUNNING") == 0


def buy(name, ms=300):
    """Whether the task's connection was open before the task existed."""
    before = time.time()
    (task,) = enqueue(name, ms)
    wait(lambda: is_idle(name))
    return opened_at.get(task, before) < before


def limit_file(name):
    return SANDBOX / "state" / "spares" / f"x_{name}"


def main():
    global MORE, links, loop
    REQUESTS = int(sys.argv[1]) if sys.argv[1:] else 300
    SILENCE = int(sys.argv[2]) if sys.argv[2:] else 10
    NGINX, HAPROXY, STRICT, PROXY = (free_port() for _ in range(4))

    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    back = Scripted(respond)
    back.RequestHandlerClass.protocol_version = "HTTP/1.0"

    TOP.mkdir()
    run(
        *"openssl req -x509 -newkey ed25519 -nodes -subj /CN=vendor".split(),
        *f"-addext subjectAltName=IP:127.0.0.1 -keyout {TOP}/key -out {TOP}/cert".split(),
    )
    (TOP / "both").write_text((TOP / "key").read_text() + (TOP / "cert").read_text())
    (TOP / "nginx").write_text(f"""daemon off; pid {TOP}/pid; events {{}} http {{
    access_log off;  ssl_protocols TLSv1.3;  ssl_certificate {TOP}/cert;  ssl_certificate_key {TOP}/key;
    proxy_set_header X-Age '$msec $connection_time';
    server {{ listen 127.0.0.1:{NGINX} ssl;  client_header_timeout 10s;
        location / {{ proxy_pass http://127.0.0.1:{back.server_port}; }} }}
    server {{ listen 127.0.0.1:{STRICT} ssl;  client_header_timeout 2s;
        location / {{ proxy_pass http://127.0.0.1:{back.server_port}; }} }} }}""")
    (TOP / "haproxy").write_text(f"""global
    maxconn 400
    stats socket {TOP}/stats expose-fd listeners
listen vendor
    mode http
    timeout connect 60s
    timeout client 60s
    timeout server 60s
    timeout http-request 10s
    retries 0
    bind 127.0.0.1:{HAPROXY} ssl crt {TOP}/both
    server back 127.0.0.1:{back.server_port}
""")
    (TOP / "tinyproxy").write_text(f"Port {PROXY}\nListen 127.0.0.1\nLogLevel Critical\n")
    nginx = processes.serve("nginx", "-e", "stderr", "-c", TOP / "nginx")
    haproxy = processes.serve("haproxy", "-q", "-W", "-db", "-f", TOP / "haproxy")
    processes.serve("tinyproxy", "-d", "-c", TOP / "tinyproxy")
    links = {name: Link(NGINX) for name in ("usual", "off", "proxied", "long", "nginx")} | {
        "haproxy": Link(HAPROXY),
        "strict": Link(STRICT),
        **{f"step{ms}": Link(STRICT) for ms in LOCK_STEP},
        "forgets": Link(NGINX, SILENCE),
    }
    MORE = {"off": "spare_connections = no", "proxied": f'proxy = "http://127.0.0.1:{PROXY}"'}

    for port in (NGINX, HAPROXY, PROXY):
        wait(lambda port=port: processes.listens(port))
    configure(*map(kind, links))

    # A slow machine may let a spare expire between two tasks, so these repeat.
    for name in ("usual", "proxied"):
        assert not buy(name)
        wait(lambda name=name: buy(name) and buy(name) and buy(name))
    assert not any(buy("off") for _ in range(3))
    assert links["off"].opened == 3

    # An idle kind holds no connection.
    wait(lambda: not links["usual"].open)
    assert links["usual"].opened <= 2 * count("usual", "SUCCEEDED")

    # A call that lasts longer than a spare is followed by one that finds a spare.
    wait(lambda: (buy("long", 6000), buy("long"))[1])

    # The link has forgotten whatever was opened before the pause.
    buy("forgets")
    time.sleep(SILENCE + 1)
    assert not buy("forgets")
    assert count("forgets", "SUCCEEDED") == 2

    # Requests are aimed at the moment when the server closes their spare.
    for ms in range(1700, 2200, 100):
        buy("strict", ms)
    wait(lambda: (buy("strict"), limit_file("strict").exists() or time.sleep(2.5))[1])
    assert count("strict", "OUTCOME_UNKNOWN", "FAILED") <= 1
    parked = count("strict", "OUTCOME_UNKNOWN")
    # The limit also binds workers that have not seen a connection close.
    for ms in (1800, 1900, 2000):
        enqueue("strict", ms, 8)
        wait(lambda: is_idle("strict"))
    assert count("strict", "OUTCOME_UNKNOWN", "FAILED") == parked

    # Many callers in lock-step meet that moment together, at a provider that is new to the host.
    # The providers take turns, because starting all their workers at once delays the marks and the link.
    for ms in LOCK_STEP:
        enqueue(f"step{ms}", ms, 12)
        wait(lambda ms=ms: is_idle(f"step{ms}"))
    losses = [count(f"step{ms}", "OUTCOME_UNKNOWN", "FAILED") for ms in LOCK_STEP]
    assert max(losses) <= 1, losses

    for name, server, number in (("nginx", nginx, signal.SIGHUP), ("haproxy", haproxy, signal.SIGUSR2)):
        enqueue(name, 200, REQUESTS)
        reloads, began = 0, time.monotonic()
        while not is_idle(name):
            server.send_signal(number)
            reloads += 1
            time.sleep(1)
            # Each reload closes the spares, so a slow machine must not get more reloads.
            wait(lambda name=name, least=50 * reloads: count(name, "SUCCEEDED") >= least or is_idle(name))
        done = count(name, "SUCCEEDED")
        print(
            f"{name}: {done} of {REQUESTS} succeeded on {links[name].opened} connections during "
            f"{reloads} reloads; spares limited: {limit_file(name).exists()}",
            flush=True,
        )
        assert done == REQUESTS
        # If the machine is too slow to keep the 24 workers busy, each drops an unused spare every 5 seconds.
        idle_seconds = max(0, time.monotonic() - began - REQUESTS / 30)
        assert links[name].opened <= REQUESTS * 1.25 + 24 * 3 + 24 * idle_seconds / 5

    bill = [request.headers["X-Task"] for request in back.seen if request.method == "POST"]
    assert len(bill) == len(set(bill)), "a task was sent twice"
    assert len(bill) == len(back.seen), "opening a spare sent a request"


if __name__ == "__main__":
    testcase.need_programs("nginx", "haproxy", "tinyproxy")
    sandbox.start()
    main()
