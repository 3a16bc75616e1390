"""payonce and its peers for bench_life.py.  Each has its own store and its own mock vendor."""

import abc
import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import time
import urllib.request
from typing import Any

from harness import installation, postgres, processes, testcase
from harness.distance import DistantServer

# The install of tests/bench/peer.
PROGRAMS = pathlib.Path("peer").resolve()
FLIGHTS = 16, 64
QUICK_MS, CROWD_MS, SLOW_MS = 10, 1000, 10000
CROWD, GENERATION_MS = 2000, 3000
CERTIFICATE = """new='openssl req -x509 -nodes -days 2 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1'
$new -subj /CN=Authority -keyout ca.key -out ca.pem
$new -subj /CN=mock -CA ca.pem -CAkey ca.key -keyout - -addext subjectAltName=IP:127.0.0.1 >mock.pem
cat "$(curl-config --ca)" ca.pem >bundle.pem"""


def install() -> None:
    """Installs the peers from npm, unless that is done, and builds payonce's client beside them."""
    sources, lock = installation.SOURCES / "tests/bench/peer", "package-lock.json"
    is_current = (PROGRAMS / "node_modules").exists() and (PROGRAMS / lock).read_text() == (sources / lock).read_text()
    shutil.copytree(sources, PROGRAMS, dirs_exist_ok=True)
    if not is_current:
        options = "--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier"
        subprocess.run(["npm", "ci", *options], cwd=PROGRAMS, check=True)
    client = PROGRAMS / "payonce-client"
    subprocess.run(["tsc", "-p", installation.SOURCES / "clients/typescript", "--outDir", client], check=True)
    (client / "package.json").write_text('{"type": "module"}')


def fetch(url: str, body: dict[str, Any] | None = None) -> bytes:
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"content-type": "application/json"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
        return response.read()


class Engine(abc.ABC):
    """A context manager.  By default an application orders each task through the engine's client."""

    name: str

    def __init__(self) -> None:
        self.top = testcase.watch(testcase.scratch())
        self.files = processes.directory(self.top / "files")
        self.port, self.mock_port = processes.free_port(), processes.free_port()
        self.vendor = f"https://127.0.0.1:{self.mock_port}"
        self.cleanups = contextlib.ExitStack()
        self.sessions: set[int] = set()
        self.store: set[int] = set()  # The session of its PostgreSQL, if it has one.
        self.longest_ms = 0.0
        self.environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(self.top),
            "DO_NOT_TRACK": "1",
            "NODE_EXTRA_CA_CERTS": str(self.top / "ca.pem"),
            "VENDOR": self.vendor,
            "FOLDER": str(self.files),
            "PORT": str(self.port),
        }

    def __enter__(self) -> "Engine":
        with self.cleanups:
            self.cleanups.callback(processes.kill_family, self.sessions)
            self.start_mock()
            self.start()
            self.cleanups = self.cleanups.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self.cleanups.close()

    @abc.abstractmethod
    def start(self) -> None: ...

    def start_mock(self) -> None:
        subprocess.run(["sh", "-ec", CERTIFICATE], cwd=self.top, check=True, capture_output=True)
        options = "-p", self.mock_port, "-k", "mock-key", "-t", self.top / "mock.pem"
        with open(self.top / "mock.log", "a") as log:
            processes.serve("./payonce-mock", *options, cleanup=self.cleanups.callback, stderr=log)
        processes.wait(lambda: processes.listens(self.mock_port), "the mock")

    def start_database(self) -> postgres.Session:
        cluster = postgres.Cluster(self.top)
        self.cleanups.callback(cluster.close)
        cluster.create()
        self.store = {cluster.primary.process.pid}
        self.sessions |= self.store
        self.environment["DATABASE"] = f"postgresql://postgres@localhost/payonce?host={cluster.primary.dir}"
        return cluster.primary.db

    def spawn(self, *words: object, **options: int) -> subprocess.Popen:
        with open(self.top / "programs.log", "a") as log:
            streams = {"stdout": log, "stderr": log} | options
            process = processes.start(*words, user=None, cwd=self.top, env=self.environment, text=True, **streams)
        self.sessions.add(process.pid)
        return process

    def node(self, script: str, *words: str) -> subprocess.Popen:
        process = self.spawn("node", PROGRAMS / script, *words, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.expect(process, "ready")
        return process

    def expect(self, process: subprocess.Popen, word: str) -> None:
        if f"{word}\n" not in process.stdout:
            raise RuntimeError(f"{self.name} has failed:\n{(self.top / 'programs.log').read_text()[-3000:]}")

    def order(self, count: int, callers: int, *, wait: bool, **task: object) -> None:
        """The task's members are those of peer/work.mjs."""
        work = {"count": count, "callers": callers, "wait": wait, "task": task}
        print(json.dumps(work), file=self.application.stdin, flush=True)
        self.expect(self.application, "done")
        self.longest_ms = float(self.application.stdout.readline())

    def run(self, count: int, in_flight: int, **task: object) -> None:
        """Returns when that many tasks have succeeded.  The crowd's take seconds, and the others end at once."""
        if in_flight == CROWD:
            task |= {"kind": "crowd", "every": CROWD_MS, "input": {"mock": {"latency_ms": GENERATION_MS}}}
        else:
            task |= {"kind": f"image{max(in_flight, FLIGHTS[0])}", "every": QUICK_MS}
        self.order(count, in_flight, wait=True, **task)

    def kill_worker(self) -> None:
        self.worker.kill()
        self.worker.wait()
        self.start_worker()

    def start_worker(self) -> None:
        self.worker = self.node(f"{self.name.lower()}.mjs")

    def delivered(self) -> int:
        return len(list(self.files.iterdir()))

    def mock(self, path: str = "summary", body: dict[str, Any] | None = None) -> Any:  # noqa: ANN401
        return json.loads(fetch(f"http://127.0.0.1:{self.mock_port}/_mock/{path}", body))

    def cpu_seconds(self, sessions: set[int] | None = None) -> float:
        """By default of all its processes, also of the application and of children that have ended."""
        ticks = 0
        for process in processes.family(self.sessions if sessions is None else sessions):
            with contextlib.suppress(OSError):
                ticks += sum(map(int, processes.read_proc(process.pid, "stat").rpartition(")")[2].split()[11:15]))
        return ticks / os.sysconf("SC_CLK_TCK")

    def megabytes(self) -> float:
        kilobytes = 0
        for process in processes.family(self.sessions):
            with contextlib.suppress(OSError, IndexError):
                kilobytes += int(processes.read_proc(process.pid, "smaps_rollup").split("Pss:")[1].split()[0])
        return kilobytes / 1024


def drain(db: postgres.Session, is_left: str) -> None:
    """Asks rarely, since the server that is measured responds."""
    while db.execute(f"SELECT EXISTS ({is_left})") == "t":
        time.sleep(0.05)


class Payonce(Engine):
    name = "payonce"
    build, more_settings = ".", ""

    def provider(self, name: str, interval_ms: int) -> str:
        """fal.conf with only the mock's address.  Like the peers, it polls instead of reading a stream."""
        host, seconds = f'{{"127.0.0.1:{self.mock_port}"}}', interval_ms / 1000
        # An earlier release may not know all keys of this one's file.
        sources = self.site.build.resolve().parent if self.build != "." else installation.SOURCES
        shipped = (sources / "etc/providers.d/fal.conf").read_text()
        (self.site.top / f"providers/{name}.conf").write_text(
            shipped.replace("provider fal {\n", f"provider {name} {{\n")
        )
        return f"""provider {name} {{ key = fal  base = "{self.vendor}/fal"  hosts = {host}  key_hosts = {host}
            ca_file = "{self.top}/bundle.pem"  tls_groups = X25519  key_check = '/check'
            poll {{ stream = {{}}  interval = {seconds}  interval_max = {seconds} }}
            find {{ url = {{}} }}  cost {{ url = {{}}  price = "1" }}  callback {{ use = no }}
            upload {{ url = '/upload' }}  quote {{ url = '/quote' }}  gateway {{ free = {{}} }} }}"""

    def start(self) -> None:
        self.site = site = installation.Installation(self.build, clients=["shop"])
        self.cleanups.callback(site.close, keep=False)
        site.providers, site.secrets = [], {"fal": "mock-key"}
        site.install()
        lines = [
            f'database = "{site.cluster.conninfo("service")}"',
            f'worker_path = "{site.top}/bin/payonce-worker"',
            f'providers = {{"{site.top}/providers/*.conf"}}',
            self.provider("fal", QUICK_MS),
            self.provider("slow_fal", SLOW_MS),
            self.provider("crowd_fal", CROWD_MS),
            f'kind crowd {{ provider = crowd_fal  model = "fal-ai/flux/dev"  concurrency = {CROWD} }}',
            self.more_settings,
            'kind slow { provider = slow_fal  model = "fal-ai/flux/dev"  concurrency = 10000 }',
        ]
        lines += [f'kind image{n} {{ provider = fal  model = "fal-ai/flux/dev"  concurrency = {n} }}' for n in FLIGHTS]
        site.settings = "\n".join(lines)
        site.create()
        self.host = site.add_host("host")
        self.host.wait_until_ready()
        self.store = {site.cluster.primary.process.pid}
        self.sessions |= self.store | {self.host.supervisor.pid}
        self.environment |= {"PORT": str(self.host.port), "KEY": site.keys["shop"]}
        self.application = self.node("caller.mjs", "payonce")

    def kill_worker(self) -> None:
        """The supervisor starts new ones."""
        workers = [process for process in self.host.processes() if "payonce-worker" in process.title]
        for process in processes.freeze_for_kill(workers):
            processes.send(process, signal.SIGKILL)

    def count(self, status: str) -> int:
        return int(self.site.db.execute("SELECT count(*) FROM payonce.generation_task WHERE status = %s", status))

    def delivered(self) -> int:
        return self.count("SUCCEEDED")


class Previous(Payonce):
    name = "the build in $PREVIOUS"
    build = os.environ.get("PREVIOUS", "")


class Limits(Payonce):
    name = "payonce, 100 customers with limits"
    more_settings = 'budget member { limit = 100000  per = month  estimate = 0.025  of = {"customer:*"} }'

    def run(self, count: int, in_flight: int) -> None:
        super().run(count, in_flight, customers=100)


class Jobs(Payonce):
    name = "payonce, jobs of three steps"
    steps = 3

    def run(self, count: int, in_flight: int) -> None:
        super().run(-(-count // self.steps), in_flight, steps=self.steps)


class Standby(Payonce):
    name = "payonce, synchronous standby 20 ms away"

    def start(self) -> None:
        super().start()
        cluster = self.site.cluster
        cluster.build_standby()
        address = DistantServer(cluster.primary.dir, 0.020).address
        cluster.standby.admin.execute(f"ALTER SYSTEM SET primary_conninfo = '{address} user=postgres'")
        cluster.standby.stop()
        cluster.standby.start()
        cluster.make_synchronous()


class PreviousStandby(Standby, Previous):
    name = "the build in $PREVIOUS, with that standby"


class PayonceBySql(Payonce):
    name = "payonce, filled by SQL"

    def run(self, count: int, in_flight: int) -> None:
        order = "SELECT min(payonce.enqueue(%s, '{}')) FROM generate_series(1, %s::int)"
        first = self.site.db.execute(order, f"image{in_flight}", count)
        drain(self.site.db, f"SELECT FROM payonce.generation_task WHERE id >= {first} AND finished_at IS NULL")


class Graphile(Engine):
    name = "graphile-worker, filled by SQL"

    def start(self) -> None:
        self.db = self.start_database()
        self.db.execute("CREATE TABLE peer_result (id bigint, result jsonb)")
        self.node("graphile.mjs")

    def run(self, count: int, in_flight: int) -> None:
        order = """SELECT count(*) FROM graphile_worker.add_jobs(array_fill(
            (%s, %s, NULL, NULL, NULL, NULL, NULL, NULL)::graphile_worker.job_spec, ARRAY[%s::int]))"""
        self.db.execute(order, f"image{in_flight}", {"input": {}, "every": QUICK_MS}, count)
        drain(self.db, "SELECT FROM graphile_worker._private_jobs")


class Dbos(Engine):
    name = "DBOS"

    def start(self) -> None:
        self.start_database()
        self.start_worker()
        self.application = self.worker


class Restate(Engine):
    name = "Restate"

    def start(self) -> None:
        admin, node, worker = (processes.free_port() for _ in range(3))
        self.environment |= {
            "RESTATE_DISABLE_TELEMETRY": "true",
            "RESTATE_INGRESS__BIND_ADDRESS": f"127.0.0.1:{self.port}",
            "RESTATE_ADMIN__BIND_ADDRESS": f"127.0.0.1:{admin}",
            "RESTATE_BIND_ADDRESS": f"127.0.0.1:{node}",
            "RESTATE_ADVERTISED_ADDRESS": f"http://127.0.0.1:{node}",
            # The server and the SDK would log each invocation.
            "RUST_LOG": "error",
            "RESTATE_LOGGING": "ERROR",
            "WORKER_PORT": str(worker),
        }
        # The package's launcher would add a process of Node.js.
        (server,) = PROGRAMS.glob("node_modules/@restatedev/restate-server-linux-*/bin/restate-server")
        self.spawn(server, "--base-dir", self.top / "data")
        self.start_worker()

        def register() -> bytes | None:
            with contextlib.suppress(OSError):
                return fetch(f"http://127.0.0.1:{admin}/deployments", {"uri": f"http://127.0.0.1:{worker}"})
            return None

        processes.wait(lambda: register() and processes.listens(self.port), "Restate")
        self.application = self.node("caller.mjs", "restate")


class Temporal(Engine):
    name = "Temporal"

    def start(self) -> None:
        self.environment["TEMPORAL_VERSION_CHECK_DISABLED"] = "1"
        store = f"--db-filename={self.top}/db", "--sqlite-pragma=journal_mode=WAL", "--sqlite-pragma=synchronous=FULL"
        address = "--ip", "127.0.0.1", "--port", self.port
        self.spawn("temporal", "server", "start-dev", "--headless", "--log-level", "error", *store, *address)
        check = "temporal", "operator", "namespace", "describe", "-n", "default", f"--address=127.0.0.1:{self.port}"
        processes.wait(lambda: self.spawn(*check).wait() == 0, "Temporal")
        self.start_worker()
        self.application = self.node("caller.mjs", "temporal")
