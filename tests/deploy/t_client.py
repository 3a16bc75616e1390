"""container/payonce with Docker's real client, a mock of the engine (docker_daemon.py), and the built programs."""

import os
import re
import shutil
import signal
import subprocess
import tempfile
import unittest

from harness import home, processes, testcase
from harness.account import counts, finish
from harness.home import read_until
from mocks.docker_daemon import Daemon

BATCH = "payonce batch gpt-5.4-mini rows.csv --out out --real-money --yes --concurrency 2 --prompt '{{tag}}'"


def advice(out):
    return re.search(r"(?m)^    (docker .*)", out)[1]


class Case(testcase.TestCase):
    def setUp(self):
        testcase.need(shutil.which("docker"), "Docker's client is not installed")
        testcase.need(
            subprocess.run(["unshare", "--pid", "--fork", "--mount-proc", "true"], check=False).returncode == 0,
            "no PID namespace can be made",
        )
        os.environ["TMPDIR"] = tempfile.tempdir = "/tmp"  # The wrapper refuses a folder below /dev.
        self.h = h = home.Home()
        self.addCleanup(h.close)
        self.bin = shutil.copytree(home.SOURCES / "container", h.dir / "bin")
        (self.bin / "docker").symlink_to(shutil.which("docker"))
        self.daemon = Daemon(h.dir, self.bin / "entry", {k: v for k, v in h.environment.items() if "OPENAI" not in k})
        self.addCleanup(self.daemon.close)
        self.boxes = self.daemon.containers
        h.environment |= {
            "PATH": f"{self.bin}:/usr/bin:/bin",
            "DOCKER_HOST": f"tcp://{self.daemon.host}",
            "DOCKER_CONFIG": h.dir / "docker",
            "SHELL": "/bin/sh",
        }
        h.dir.chmod(0o777)
        h.write("rows.csv", "tag\n" + "".join(f"tag{n} held\n" for n in range(6)))

    def start(self, line, **variables):
        return self.h.start("sh", "-c", f"exec {line}", **variables)

    def type(self, line, status=0, **variables):
        return finish(self.start(line, **variables), status)

    def bill(self):
        return sorted(map(len, self.h.vendor.charges.values()))

    def start_two_rows(self):
        self.h.vendor.gate.clear()
        wrapper = self.start(BATCH)
        processes.wait(lambda: len(self.h.vendor.reached) == 2 or wrapper.poll() is not None, "two rows in flight")
        return wrapper, self.boxes[-1]

    def echo_instead(self):
        """Replaces the image's payonce."""
        self.h.write("payonce", '#!/bin/sh\necho out; echo err >&2; [ "$1" != cat ] || cat\n').chmod(0o755)
        self.daemon.image["PATH"] = f"{self.h.dir}:/usr/bin:/bin"

    def on_terminal(self, command):
        """Whether each container got a terminal."""
        shell = self.h.start("script", "-qec", command, "/dev/null")
        self.assertEqual(shell.wait(120), 0, shell.stdout.read())
        return [box.config["Tty"] for box in self.boxes]


class BothWrappers:
    """t_powershell.py has this case too."""

    def test_a_killed_wrapper_buys_nothing_more(self):
        wrapper, box = self.start_two_rows()
        os.killpg(wrapper.pid, signal.SIGKILL)
        processes.wait(lambda: signal.SIGTERM in box.signals, "the watcher")
        # The advice sends another SIGTERM, which must not end the wait for the two responses.
        stop = self.start(advice(self.type(BATCH, 1)))
        processes.wait(lambda: len(box.signals) == 2, "the second signal")
        self.type("payonce --version")
        self.assertFalse(box.ended.is_set())
        self.h.vendor.gate.set()
        finish(stop)
        self.assertEqual(self.bill(), [1] * 2)
        self.type(BATCH)
        self.assertEqual(self.bill(), [1] * 6)


class Shell(BothWrappers, Case):
    def test_background_redirection_and_pipe(self):
        self.echo_instead()
        self.h.write(
            "job.sh", "set -me\npayonce a\npayonce cat &\nwait $!\npayonce a >file\necho in | payonce cat >>file\n"
        )
        self.assertEqual(self.on_terminal("bash job.sh"), [True, False, False, False])
        self.assertEqual((self.h.dir / "file").read_text(), "out\nout\nin\n")

    def test_no_user_id_is_locked_out(self):
        self.h.write("ask.sh", home.ASK)
        run = "payonce run ids --real-money -- sh ask.sh tag1"
        self.type(run)
        for self.daemon.is_rootless, options in (True, None), (False, "--user 4321:4321"):
            command = advice(self.type(run, 2, PAYONCE_OPTIONS=options))
            for _ in range(2):
                self.type(command)
            self.assertEqual(counts(self.type(run, PAYONCE_OPTIONS=options)), (1, 0))
        holder = self.start("payonce run ids --real-money -- sh -c 'echo begun; cat'", PAYONCE_OPTIONS=options)
        read_until(holder, "begun")
        self.assertIn("nothing was changed", self.type(advice(self.type(run, 2)), 2))
        finish(holder)
        self.assertEqual(self.bill(), [1])

    def test_an_ended_sandbox(self):
        out = self.type(BATCH + " --limit 1", PAYONCE_CONF="/tmp/no-such-sandbox/payonce.conf")
        self.assertIn("unset PAYONCE_CONF", out)
        self.assertEqual((self.boxes[0].config["HostConfig"]["NetworkMode"], self.bill()), ("default", [1]))


if __name__ == "__main__":
    unittest.main(warnings="ignore")
