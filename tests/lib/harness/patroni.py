"""Two payonce hosts and a Patroni cluster with synchronous standbys, set up by the runbook's commands.

Everything runs in namespaces of the test's own.  Each database server has a network namespace, so that it can
vanish without a reset.  Each host has its own processes and its own copy of /etc and /usr/local.
"""

import atexit
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import sys
import urllib.request

from harness import postgres, processes, testcase

SOURCES = testcase.LIB.parents[1]
OUTSIDE = "192.0.2.1"
# In strict mode no commit returns without a standby, so a third server is needed.
ADDRESSES = {"db1": "192.0.2.11", "db2": "192.0.2.12", "db3": "192.0.2.13"}
ETC = "/usr/local/etc/payonce"
PRIMARY = f"host={','.join(ADDRESSES.values())} target_session_attrs=primary connect_timeout=2 tcp_user_timeout=3000"
# A host's first process.  It prints a line once its file system is ready.
BOOT = """for top in /etc /usr/local; do
        mkdir -p "$0$top/upper" "$0$top/work"
        mount -t overlay overlay -o "lowerdir=$top,upperdir=$0$top/upper,workdir=$0$top/work" "$top"
    done
    mount -t tmpfs none /var/log; hostname "${0##*/}"; echo; while :; do sleep 1000 & wait; done"""


def enter_namespace(*programs):
    """Starts this script again with only a bridge, and with its own /run."""
    testcase.need(os.getuid() == 0, "only root can set up a host")
    testcase.need_programs("ip", "nsenter", *programs)
    if "PAYONCE_IN_NAMESPACE" not in os.environ:
        os.environ["PAYONCE_IN_NAMESPACE"] = "1"
        script = f"""mount -t tmpfs none /run; ip link set lo up; ip link add bridge0 type bridge
            ip address add {OUTSIDE}/24 dev bridge0; ip link set bridge0 up; exec "$@" """
        os.execvp("unshare", ["unshare", "-nm", "sh", "-ec", script, "sh", sys.executable, "-B", *sys.argv])


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True)


def runbook_commands():
    """Those of the section on a managed PostgreSQL, up to its backup, for this cluster."""
    section = (SOURCES / "doc/DEPLOYMENT.md").read_text().partition("## Managed PostgreSQL")[2].partition("Back up")[0]
    section = section.replace("host=DB", f"host={','.join(ADDRESSES.values())} target_session_attrs=primary")
    return re.findall(r"(?m)^    (.*)", section.replace("ADMIN", "admin").replace("/etc/payonce", ETC))


class Member:
    """A machine with Patroni and PostgreSQL."""

    def __init__(self, top, name):
        self.name, self.address, self.dir = name, ADDRESSES[name], processes.directory(top / name)
        self.db = postgres.Session(f"host={self.dir} user=postgres dbname=postgres")
        shell(f"""ip netns add {name}; ip link add {name} type veth peer name eth0 netns {name}
            ip link set {name} master bridge0; ip -n {name} link set lo up
            ip -n {name} address add {self.address}/24 dev eth0; ip -n {name} link set eth0 up""")
        settings = {
            "scope": "pay",
            "name": name,
            "restapi": {"listen": f"{self.address}:8008", "connect_address": f"{self.address}:8008"},
            "etcd3": {"host": f"{OUTSIDE}:2379"},
            "watchdog": {"mode": "off"},
            "bootstrap": {
                "dcs": {
                    "synchronous_mode": True,
                    "synchronous_mode_strict": True,
                    "synchronous_node_count": 2,
                    "postgresql": {"use_pg_rewind": True, "parameters": {"shared_buffers": "32MB"}},
                },
                "initdb": [{"encoding": "UTF8"}, {"locale": "C"}],
            },
            "postgresql": {
                "listen": f"{self.address}:5432",
                "connect_address": f"{self.address}:5432",
                "data_dir": f"{self.dir}/data",
                "bin_dir": str(postgres.find_programs()),
                "pgpass": f"{self.dir}/pgpass",
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "standby"}},
                "parameters": {"unix_socket_directories": str(self.dir)},
                "pg_hba": [
                    "local all all trust",
                    "host replication standby samenet trust",
                    "host all postgres,admin samenet trust",
                    "host all all samenet scram-sha-256",
                ],
            },
        }
        (self.dir / "patroni.yml").write_text(json.dumps(settings))
        atexit.register(self.kill)

    def start(self):
        shell(f"ip link set {self.name} up")
        become = "setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"
        with open(self.dir.with_suffix(".log"), "a") as log:
            words = "ip", "netns", "exec", self.name, *become, "patroni", self.dir / "patroni.yml"
            processes.start(*words, user=None, stdout=log, stderr=log)

    def kill(self):
        for pid in subprocess.check_output(["ip", "netns", "pids", self.name], text=True).split():
            if process := processes.look_up(int(pid)):
                processes.send(process, signal.SIGKILL)

    def lose_power(self):
        """Its clients get no reset."""
        shell(f"ip link set {self.name} down")
        self.kill()

    def is_primary(self):
        return bool(self.db.try_rows("SELECT WHERE NOT pg_is_in_recovery()"))


class Host:
    """A machine on which `make install` has run."""

    def __init__(self, top, name, vendor):
        self.top, self.name = top, name
        self.gateway, self.console = processes.free_port(), processes.free_port()
        words = "unshare", "--mount", "--uts", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", BOOT, top / name
        self.machine = processes.start(*words, user=None, stdout=subprocess.PIPE)
        atexit.register(self.lose_power)
        self.machine.stdout.readline()
        (self.init,) = processes.children(self.machine.pid)
        self.run(f"make -s -C {pathlib.Path.cwd()} install")
        settings = f"""provider fal {{ base = "http://{vendor}/fal"  key_hosts = {{"{vendor}"}}  hosts = {{"{vendor}"}}
                key_check = 'http://{vendor}/_mock/summary'  quote {{ ask = no }}  find {{ url = {{}} }} }}
            gateway {{ listen = "127.0.0.1:{self.gateway}" }}
            console {{ listen = "127.0.0.1:{self.console}" }}"""
        self.add_settings(settings)

    def run(self, script, check=True):
        words = "nsenter", "-t", self.init, "-m", "-u", "-p", f"--wdns={self.top}", "sh", "-c", script
        environment = processes.ENVIRONMENT | {"PATH": "/usr/local/bin:/usr/local/sbin:/usr/sbin:/usr/bin"}
        process = processes.start(
            *words, user=None, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )
        output = process.communicate()[0]
        assert process.returncode == 0 or not check, f"{script}: exit {process.returncode}\n{output}"
        return output

    def add_settings(self, text):
        self.run(f"echo {shlex.quote(text)} >>{ETC}/payonce.conf")

    def service(self, verb):
        self.run(f"/usr/local/etc/init.d/payonce {verb}")

    def lose_power(self):
        self.machine.kill()
        self.machine.wait()


class Site:
    def __init__(self, lossless):
        self.top = top = testcase.watch(testcase.scratch("/tmp"))
        with open(top / "etcd.log", "w") as log:
            url = f"http://{OUTSIDE}:2379"
            words = "etcd", f"--data-dir={top}/etcd", f"--listen-client-urls={url}", f"--advertise-client-urls={url}"
            processes.start(*words, stdout=log, stderr=log)
        self.members = [Member(top, name) for name in ADDRESSES]
        self.members[0].start()
        processes.wait(self.members[0].is_primary, "the first server")
        for member in self.members[1:]:
            member.start()
        for member in self.members[1:]:
            self.await_standby(member)
        self.members[0].db.execute("CREATE ROLE admin LOGIN CREATEROLE CREATEDB")
        port = processes.free_port()
        self.vendor = f"127.0.0.1:{port}"
        processes.serve("./payonce-mock", "-p", port, "-k", "a-key", "-n", 300)
        self.north, self.south = Host(top, "north", self.vendor), Host(top, "south", self.vendor)
        for host in (self.north, self.south) * lossless:
            host.add_settings("lossless_failover = yes")
        self.follow_runbook()
        self.db = postgres.Session(f"{PRIMARY} dbname=pay user=shop password=OTHER")

    def follow_runbook(self):
        (self.top / "pgpass").write_text("*:5432:pay:pay:SECRET\n")
        (self.top / "fal.key").write_text("a-key\n")
        for command in runbook_commands():
            self.north.run(command.replace("psql ", "PGPASSWORD=SECRET psql "))
            if command.startswith("payonce setup"):
                self.key = self.north.run("payonce gateway --add shop").split("again: ")[1].split()[0]
                self.password = re.search(r"\b\w{24}\b", self.north.run("payonce console --add ann"))[0]
                self.north.run(f"payonce reload && cp -r {ETC}/secrets copy")
                self.south.run(f"cp -rT copy {ETC}/secrets && {command}")
                shutil.rmtree(self.top / "copy")

    def primary(self):
        return next((member for member in self.members if member.is_primary()), None)

    def await_standby(self, member):
        """Patroni promotes only a standby that it has recorded as synchronous."""

        def role():
            with urllib.request.urlopen(f"http://{self.primary().address}:8008/cluster") as response:
                return {other["name"]: other["role"] for other in json.load(response)["members"]}.get(member.name)

        processes.wait(lambda: self.primary() and role() == "sync_standby", f"{member.name} to be a standby", 300)

    def switch_over(self, member):
        """Returns as soon as the switchover is requested."""
        self.await_standby(member)
        words = "patronictl", "-c", member.dir / "patroni.yml", "switchover", "--force", "--candidate", member.name
        processes.start(*words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def await_successor(self, old):
        return processes.wait(lambda: next((m for m in self.members if m is not old and m.is_primary()), None))

    def await_idle(self):
        processes.wait(lambda: not {"RUNNING", "SUBMITTED"} & set(self.statuses().values()), "the tasks in flight")

    def order(self, key):
        """Like an application, it repeats an order until it is acknowledged."""
        query = "SELECT payonce.enqueue('image', %s, dedupe_key => %s) AS id"
        return self.db.ask(query, {"prompt": key}, key)[0]["id"]

    def statuses(self):
        return {row["id"]: row["status"] for row in self.db.ask("SELECT id, status FROM payonce.generation_task")}

    def bill(self):
        with urllib.request.urlopen(f"http://{self.vendor}/_mock/summary") as response:
            return json.load(response)
