"""A state directory in the places where people keep it: copies, volumes and containers."""

import os
import pwd
import shutil
import socket
import subprocess
import types
import unittest

from harness import home, processes
from harness.account import counts, finish
from harness.home import ask, read_until
from harness.testcase import TestCase

PICTURES = "batch", "replicate", "rows.csv", "--out", "out", "--real-money", "--yes", "--model", "a/b"


class Places(TestCase):
    def setUp(self):
        self.h = home.Home()
        self.addCleanup(self.h.close)

    def test_a_copy_without_modes_and_empty_directories_opens(self):
        h = self.h
        h.environment |= {"REPLICATE_API_TOKEN": "made-up-replicate-key", "REPLICATE_BASE_URL": h.vendor.url}
        h.write("rows.csv", "name,prompt\nfox,tag2 picture\n")
        h.run("night", *ask("tag1"))
        finish(h.start("payonce", *PICTURES))
        h.await_stop()
        self.assertLessEqual(len(list((h.state / "pg/pg_wal").glob("0*"))), 2)
        h.paste(
            "mkdir copy && cd .local/state && find . -type f | tar cf - -T - | tar xf - -C ~/copy && cd && "
            "rm -r .local out/fox.png && chmod -R g+rwX copy && find copy -type d -exec chmod g+s {} +"
        )
        h.environment["XDG_STATE_HOME"] = f"{h.dir}/copy"
        self.assertEqual(counts(h.run("night", *ask("tag1"))), (1, 0))
        finish(h.start("payonce", *PICTURES))
        self.assertIn(b"tag2", (h.dir / "out/fox.png").read_bytes())
        self.assertEqual([len(answers) for answers in h.vendor.charges.values()], [1, 1])

    def test_a_stopped_instance_keeps_little_of_the_log(self):
        h, run = self.h, self.h.hold()
        h.sql("CREATE TABLE filler AS SELECT repeat('x', 1000) FROM generate_series(1, 100000); DROP TABLE filler")
        finish(run)
        h.await_stop()
        self.assertLessEqual(sum(path.stat().st_size for path in (h.state / "pg/pg_wal").glob("0*")), 32 << 20)

    @unittest.skipIf(os.getuid() != 0, "only root can become another user")
    def test_a_user_id_without_a_name(self):
        h, known = self.h, {entry.pw_uid for entry in pwd.getpwall()}
        uid = next(n for n in range(54321, 60000) if n not in known)
        os.chown(h.dir, uid, uid)
        user = types.SimpleNamespace(pw_uid=uid, pw_gid=uid)
        for expected in (0, 1), (1, 0):
            self.assertEqual(counts(h.run("night", *ask("tag1"), user=user, PAYONCE_PG_BIN=None)), expected)

    def test_a_server_that_cannot_be_seen_keeps_its_database(self):
        h = self.h
        h.run("night", *ask("tag1"))
        h.await_stop()
        h.write(h.state / "pg/postmaster.pid", "1\n")
        server = h.start(shutil.which("flock"), h.state / "pg", "sh", "-c", "echo locked; cat")
        read_until(server, "locked")
        self.assertIn("another container or host", h.run("night", *ask("tag1"), status=1))
        self.assertTrue((h.state / "pg/postmaster.pid").exists())
        finish(server)
        run = h.hold()
        self.assertEqual(subprocess.run(["flock", "-n", h.state / "pg", "true"], check=False).returncode, 1)
        postmaster = (h.state / "pg/postmaster.pid").read_text().split()[0]
        self.assertIn("FLOCK", processes.read_proc(postmaster, "fdinfo/3"))
        finish(run)

    def test_another_host_is_refused_and_named(self):
        h = self.h
        run = h.hold()
        if os.getuid() == 0 and subprocess.run(["unshare", "-n", "true"], check=False).returncode == 0:
            ids = f"--reuid={processes.USER.pw_uid}", f"--regid={processes.USER.pw_gid}", "--clear-groups"
            out = finish(
                h.start(
                    "unshare", "-n", "setpriv", *ids, "payonce", "run", "b", "--real-money", "--", "true", user=None
                ),
                1,
            )
            self.assertIn(f"another host or container, {socket.gethostname()}", out)
        finish(run)
        h.await_stop()
        read_until(h.start("flock", h.state / "sandbox.lock", "sh", "-c", "echo locked; cat"), "locked")
        self.assertIn("another host, or by an earlier release", h.verb("list", status=1))
        head = (h.state / "sandbox.lock").read_text() + "another boot\nnode7\n1\ntoken"
        beat = 'cd "$0"; while sleep 0.2; do printf "%s\\n" "$1" $((n += 1)) >next; mv next holder; echo beat; done'
        read_until(h.start("sh", "-c", beat, h.state / "run", head), "beat")
        self.assertIn("another host or container, node7", h.run("b", "true", status=1))

    def test_a_long_wait_for_the_lock_is_explained(self):
        h = self.h
        h.run("night", *ask("tag1"))
        run = h.hold()
        machine = (h.state / "run/holder").read_text().partition("\n")[2]
        finish(run)
        h.await_stop()
        script = 'cd "$0"; echo $$ >sandbox.lock; echo "$$\n$1" >run/holder; echo locked; read line; rm run/holder'
        stopping = h.start("flock", "-F", h.state / "sandbox.lock", "sh", "-c", script, h.state, machine)
        read_until(stopping, "locked")
        run = h.start_run("night", *ask("tag1"))
        read_until(run, "starting or stopping")
        finish(stopping)
        self.assertEqual(counts(finish(run)), (1, 0))

    def test_the_gateway_listens_where_it_is_told_and_needs_its_key(self):
        h = self.h
        with socket.create_server(("127.0.0.2", 0)) as taken:
            address = f"127.0.0.2:{taken.getsockname()[1]}"
            words = "payonce", "gateway", "--real-money", "--listen", address
            self.assertIn(f"cannot listen on {address}", finish(h.start(*words), 1))
        gateway = h.start(*words)
        self.assertIn(f"gateway  http://{address}/", read_until(gateway, "Ctrl-C"))
        for key, expected in ("none", False), ((h.state / "gateway.key").read_text().strip(), True):
            call = h.start(
                "sh",
                "-c",
                home.ASK.replace("-sS", "-sS --retry 9 --retry-connrefused"),
                "sh",
                "tag1",
                OPENAI_BASE_URL=f"http://{address}/openai/v1",
                OPENAI_API_KEY=key,
            )
            self.assertEqual("tag1 gen" in finish(call), expected)
        self.assertEqual(counts(h.run("night", *ask("tag2"))), (0, 1))
        gateway.terminate()
        finish(gateway)


if __name__ == "__main__":
    unittest.main(warnings="ignore")
