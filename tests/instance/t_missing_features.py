"""A missing feature gives a fallback or a clear refusal (common/process/features.c, frontend/instance/site/host_lock.c)."""

import os
import pathlib
import re
import shutil
import ssl
import subprocess
import unittest

from harness import home, processes
from harness.account import counts, finish
from harness.home import ask
from harness.testcase import TestCase, need

USER = processes.USER and (
    "setpriv",
    f"--reuid={processes.USER.pw_uid}",
    f"--regid={processes.USER.pw_gid}",
    "--clear-groups",
)
OUTQ, TCP_INFO = "ioctl:1=0x5411/ENOPROTOOPT", "getsockopt:2=11/ENOPROTOOPT"
# Each call has a connection of its own.  The first response is left unread, as by a client that has timed out.
SAMPLES = """import os, select, socket, urllib.parse, urllib.request
url, body = os.environ["OPENAI_BASE_URL"] + "/chat/completions", '{"model": "gpt-4o-mini", "messages": ["%s"]}'
key, place, body = "Bearer " + os.environ["OPENAI_API_KEY"], urllib.parse.urlparse(url), body.encode()
with socket.create_connection((place.hostname, place.port), 60) as s:
    s.sendall(f"POST {place.path} HTTP/1.1\\r\\nHost: {place.netloc}\\r\\nAuthorization: {key}\\r\\n"
              f"Content-Length: {len(body)}\\r\\n\\r\\n".encode() + body)
    while b"total_tokens" not in s.recv(9999, socket.MSG_PEEK):
        select.select([], [], [], 0.01)
for _ in range(3):
    print(urllib.request.urlopen(urllib.request.Request(url, body, {"Authorization": key}), timeout=60).read())"""


def run(name, *command, more=()):
    return "payonce", "run", name, "--real-money", *more, "--", *(command or ask("tag1"))


def without(*rules):
    return "python3", "-B", "without.py", *rules, "--"


class Base(TestCase):
    def setUp(self):
        self.h = home.Home()
        self.addCleanup(self.h.close)
        shutil.copy(pathlib.Path(__file__).with_name("without.py"), self.h.dir)

    def do(self, *words, status=0, **options):
        return finish(self.h.start(*words, **options), status)

    def mounted(self, script, *words, status=0, **variables):
        """Root runs the script in a mount namespace, and the user then runs the words there."""
        return self.do(
            "unshare",
            "-m",
            "sh",
            "-ec",
            f'{script}; exec "$@"',
            "sh",
            *USER,
            *words,
            status=status,
            user=None,
            **variables,
        )

    def remedy(self, out):
        return "\n".join(re.findall(r"^    (\S.*)", out, re.M))

    def assert_bought(self, *tags):
        self.assertEqual(sorted(tag for tag, answers in self.h.vendor.charges.items() for _ in answers), list(tags))


class Features(Base):
    def test_delivery_is_detected_without_each_source(self):
        for tag, rules in ("tag1", [OUTQ]), ("tag2", [OUTQ, TCP_INFO]):
            with self.subTest(tag):
                out = self.do(*without(*rules), *run(tag, "python3", "-c", SAMPLES % tag, more=["--stop"]))
                self.assertEqual(len(set(re.findall(r"gen\d+x", out))), 3, out)
                self.assertEqual(len(self.h.vendor.charges[tag]), 3)

    def test_without_seccomp_the_user_decides(self):
        system = without("seccomp/EINVAL")
        self.assertRegex(self.do(*system, "payonce", "doctor", status=1), r"fail +system .*\(seccomp")
        self.h.write("own.conf", "budget all { limit = 5  per = day }")
        for more in (), ("--settings", "own.conf"):
            out = self.do(*system, *run("a", more=more), status=1)
            self.assertIn("(seccomp", out)
            self.assertEqual(self.h.files_with(home.KEY), [])
            if not more:
                self.assertRegex(self.do(*system, "payonce", "doctor", status=1), r"fail +system .*\(seccomp")
            for _ in range(2):
                self.h.paste(self.remedy(out))
            self.do(*system, *run("a", more=(*more, "--stop")))
        self.assertIn("budget all", (self.h.state / "settings.conf").read_text())
        self.assert_bought("tag1")

    def test_without_a_timer_nothing_starts(self):
        for call in "timer_create", "timer_settime":
            self.assertIn(f"{call} fails", self.do(*without(f"{call}/ENOSYS"), *run("a"), status=1))
            self.assertIn(f"{call} fails", self.do(*without(f"{call}/ENOSYS"), "payonce", "doctor", status=1))
        limited = "bash", "-c", 'ulimit -Si 0; eval "$0"; exec "$@"'
        out = self.do(*limited, "", *run("a"), status=1)
        self.assert_bought()
        self.do(*limited, self.remedy(out), *run("a"))
        self.assert_bought("tag1")

    def test_without_locks_or_permissions_nothing_starts(self):
        for rule in "flock/ENOLCK", "fcntl:1=37/EINVAL":
            for words in run("a"), ("payonce", "doctor"), ("payonce", "sandbox", "box"):
                self.assertIn("cannot be locked", self.do(*without(rule), *words, status=1))
        self.assertIn("ignores owners or permissions", self.do(*without("fchmod/0"), *run("a"), status=1))
        self.assert_bought()

    def test_without_proc(self):
        hidden = "mount -t tmpfs none /proc"
        self.h.write("rows.csv", "prompt\ntag1\n")
        for words in (
            ("payonce", "doctor"),
            ("payonce", "sandbox", "box"),
            ("payonce", "batch", "openai_chat", "rows.csv", "--out", "out", "--real-money"),
            run("a"),
        ):
            self.assertIn("/proc is not mounted", out := self.mounted(hidden, *words, status=1))
        self.mounted(f"{hidden}; {self.remedy(out)}", *run("a", more=["--stop"]))
        self.assert_bought("tag1")

    def test_too_little_shared_memory(self):
        small = "mount -t tmpfs -o size=1m none /dev/shm"
        for words in ("payonce", "doctor"), run("a"):
            self.assertIn("/dev/shm has 1024 kB", out := self.mounted(small, *words, status=1))
        self.mounted(f"{small}; {self.remedy(out)}", *run("a", more=["--stop"]))
        self.assertEqual(counts(self.mounted("mount -t tmpfs -o ro none /dev/shm", *run("a", more=["--stop"]))), (1, 0))

    def test_certificates_are_missing_or_behind_a_link(self):
        h = self.h
        h.paste(
            "mkdir store && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=vendor "
            "-addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out store/ca.pem"
        )
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(h.dir / "store/ca.pem", h.dir / "key.pem")
        accept = h.vendor.get_request
        h.vendor.get_request = lambda: (
            lambda s, address: (context.wrap_socket(s, server_side=True, do_handshake_on_connect=False), address)
        )(*accept())
        h.environment["OPENAI_BASE_URL"] = h.environment["OPENAI_BASE_URL"].replace("http:", "https:")
        empty = "mount -t tmpfs none /etc/ssl/certs"
        for words in ("payonce", "doctor"), run("a", more=["--stop"]):
            self.assertIn("no CA certificates", self.mounted(empty, *words, status=1))
        self.assert_bought()
        self.mounted(empty, *run("a", more=["--stop"]), SSL_CERT_FILE="store/ca.pem")
        self.mounted(
            f"{empty}; ln -s {h.dir}/store/ca.pem /etc/ssl/certs/ca-certificates.crt",
            "timeout",
            "60",
            *run("b", *ask("tag2"), more=["--stop"]),
        )
        self.assert_bought("tag1", "tag2")


class Hosts(Base):
    """The other host has locks of its own, and cannot reach our sockets."""

    def elsewhere(self, *words, **options):
        return self.mounted(
            f"for s in {self.h.state}/run/*.sock {self.h.state}/run/.s.PGSQL.5432; do "
            'mount --bind /dev/null "$s"; done; set -- unshare -n "$@"',
            *without("flock/0"),
            *words,
            **options,
        )

    def test_a_live_host_keeps_its_database(self):
        h, holder = self.h, self.h.hold()
        before = [(h.state / name).read_text() for name in ("pg/postmaster.pid", "sandbox.lock", "secrets/openai")]
        for words in run("b"), ("payonce", "list"):
            self.assertIn("in use by another host", self.elsewhere(*words, status=1))
        self.assertEqual(
            [(h.state / name).read_text() for name in ("pg/postmaster.pid", "sandbox.lock", "secrets/openai")], before
        )
        self.assertEqual(counts(h.run("a", *ask("tag1"))), (0, 1))
        self.assertIn("succeeded", self.do("unshare", "-npf", "--mount-proc", *USER, "payonce", "list", user=None))
        finish(holder)

    def test_a_record_that_stands_still_is_replaced(self):
        h = self.h
        h.run("a", *ask("tag1"))
        h.hold()
        record = (h.state / "run/holder").read_text().split("\n")
        h.cut_power()
        self.assertNotIn("was not closed", h.run("a", *ask("tag1"), more=["--stop"]))
        h.write(h.state / "sandbox.lock", f"{record[0]}\n")
        h.write(h.state / "run/holder", "\n".join([record[0], "another boot", *record[2:]]))
        both = [h.start_run("a", *ask("tag1")), h.start("payonce", "list")]
        self.assertIn("was not closed", "".join(map(finish, both)))
        self.assert_bought("tag1")

    def test_a_keeper_whose_record_was_replaced_stops_without_writing(self):
        h = self.h
        h.hold()
        server = processes.look_up(int((h.state / "pg/postmaster.pid").read_text().split()[0]))
        h.write(h.state / "run/other", "7\nanother boot\nnode7\n1\nabc\n0\n").rename(h.state / "run/holder")
        h.await_stop()
        processes.wait(lambda: not processes.is_alive(server), "PostgreSQL to end")
        self.assertIn("node7", (h.state / "run/holder").read_text())
        self.assertTrue((h.state / "pg/postmaster.pid").exists() and (h.state / "secrets/openai").exists())
        self.assertNotIn("shut down\n", (h.state / "log/postgres.log").read_text().partition("ready to accept")[2])


if __name__ == "__main__":
    # The usual place for scratch files is /dev/shm, which one case hides.
    os.environ["TMPDIR"] = "/tmp"
    need(
        USER and subprocess.run(["unshare", "-mnpf", "true"], check=False, timeout=60).returncode == 0,
        "namespaces cannot be made",
    )
    unittest.main(warnings="ignore")
