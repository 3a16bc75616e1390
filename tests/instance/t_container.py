"""A container ends with its command (frontend/instance/command/container.c, exit_wait.c).  Each PID namespace is one container."""

import os
import pathlib
import shlex
import signal
import subprocess
import unittest

from harness import processes
from harness.account import counts, finish
from harness.home import ask
from harness.testcase import need
from t_collection import PREDICT, TOKEN, Clips

# It starts a call, and fails as soon as its standard input has a line.
DIES = "sh", "-c", '"$@" & read line; kill $!; exit 3', "sh"
SCRIPT = "sh", "-c", '"$@"; exit $?', "sh"
# Like dumb-init, it gives its child a session and passes SIGTERM on.
INIT = (
    "python3",
    "-c",
    """import signal, subprocess, sys
child = subprocess.Popen(sys.argv[1:], start_new_session=True)
signal.signal(signal.SIGTERM, lambda *_: child.terminate())
sys.exit(child.wait())""",
)
WAITS = "the container ends with this command"
USER = processes.USER and (
    "setpriv",
    f"--reuid={processes.USER.pw_uid}",
    f"--regid={processes.USER.pw_gid}",
    "--clear-groups",
)


def run(name, *command):
    return "payonce", "run", name, "--real-money", "--", *command


def batch(out, *more):
    return (
        "payonce",
        "batch",
        "replicate",
        f"{out}.csv",
        "--out",
        out,
        "--real-money",
        "--yes",
        "--model",
        "a/b",
        "--concurrency",
        "1",
        *more,
    )


class Container(Clips):
    def start_logged(self, *words, **options):
        """Its output goes to a file, which await_text() reads."""
        self.log = self.h.write(f"log{len(self.h.started)}", "")
        return self.h.start("sh", "-c", 'exec "$@" >>"$0" 2>&1', self.log, *words, **options)

    def contain(self, *words):
        container = self.start_logged("unshare", "-pf", "--mount-proc", *USER, *words, user=None)
        self.addCleanup(lambda: container.poll() is None and processes.kill_family({container.pid}))
        return container

    def await_text(self, text):
        processes.poll(lambda: text in self.log.read_text(), 60)
        self.assertIn(text, self.log.read_text())

    def end(self, process, status=0):
        finish(process, None)
        self.assertEqual(process.returncode, status, self.log.read_text())
        return self.log.read_text()

    def signal(self, container, number=signal.SIGTERM):
        os.kill(processes.children(container.pid)[0], number)

    def begin_call(self, *words):
        self.vendor.gate.clear()
        container = self.contain(*words)
        processes.wait(lambda: self.vendor.reached, "the first call")
        return container

    def keys(self):
        return [path.name for path in self.h.dir.glob("**/secrets/*") if path.suffix != ".users"]

    def assert_stopped(self):
        self.assertEqual(self.keys(), [])
        self.assertEqual(list(self.h.dir.glob("**/postmaster.pid")), [])

    def tell(self, process, line="\n"):
        process.stdin.write(line)
        process.stdin.flush()

    def test_a_response_is_awaited(self):
        self.h.write("init", '#!/bin/sh\n"$@"; exit $?\n').chmod(0o755)
        for name, above in ("alone", ()), ("script", ["./init"]), ("init", (*INIT, "timeout", "150", *SCRIPT)):
            with self.subTest(name):
                self.setUp()
                container = self.begin_call(*above, *run(name, *DIES, *ask("tag1 held")))
                self.tell(container)
                self.await_text(f"waiting for 1 response, because {WAITS}")
                self.vendor.gate.set()
                self.assertNotIn("still open", self.end(container, 3))
                self.assert_stopped()
                self.assertEqual(counts(self.end(self.contain(*run(name, *ask("tag1 held"))))), (1, 0))
                self.assertEqual(self.bill(), ["tag1"])

    def test_an_accepted_job_is_awaited_but_no_other_command(self):
        self.vendor.gate.clear()
        other = shlex.join(run("other", "sh", "-c", "touch begun; sleep 600"))
        container = self.contain(
            "sh", "-c", f'{other} & until [ -e begun ]; do sleep .1; done; "$@"', "sh", *run("job", *PREDICT)
        )
        self.await_text("waiting for 1 accepted job")
        self.vendor.gate.set()
        self.end(container)
        self.vendor.jobs.clear()
        self.assertIn("succeeded", self.end(self.contain("payonce", "list", "--job", "job")))
        self.assertEqual(self.bill(), ["tag1"])

    def test_sigterm_sends_nothing_new_although_the_program_goes_on(self):
        stubborn = (
            "sh",
            "-c",
            "trap 'echo ignored' TERM; (" + shlex.join(ask("tag1 held")) + " &); "
            "until read line; do :; done; " + shlex.join(ask("tag2")),
        )
        container = self.begin_call(*INIT, *run("stubborn", *stubborn))
        self.signal(container)
        self.await_text("ignored")
        self.tell(container)
        self.await_text("Another signal")
        self.vendor.gate.set()
        self.end(container, 75)
        self.assert_stopped()
        self.assertEqual(self.bill(), ["tag1"])
        self.assertEqual(counts(self.end(self.contain(*run("stubborn", *ask("tag1 held", "tag2"))))), (1, 1))

    def test_a_second_signal_ends_the_wait(self):
        container = self.begin_call(*run("twice", *ask("tag1 held")))
        self.signal(container)
        self.await_text("Another signal")
        self.signal(container, signal.SIGINT)
        text = self.end(container, 128 + signal.SIGTERM)
        self.assertIn("lost with the container", text)
        self.assertNotIn("costs nothing", text)
        self.assertEqual(self.keys(), [])

    def test_docker_stop_saves_a_late_id_and_leaves_no_key(self):
        self.h.write("stopped.csv", "prompt\ntag1 late held\ntag2 late held\n")
        container = self.begin_call("env", f"HTTPS_PROXY=http://ann:{TOKEN}@127.0.0.1:9", *batch("stopped"))
        (first,) = self.vendor.reached
        self.assertIn("payonce.conf", [pathlib.Path(name).name for name in self.h.files_with(TOKEN)])
        self.signal(container)
        self.await_text("waiting for 1 response")
        processes.wait(lambda: not self.keys(), "the keys to be deleted")
        self.assertEqual(self.h.files_with(TOKEN), [])
        self.vendor.gate.set()
        self.end(container, 1)
        self.assertEqual((self.bill(), self.h.files_with(TOKEN)), ([first], []))
        self.end(self.contain(*batch("stopped")))
        self.assertEqual(self.bill(), ["tag1", "tag2"])

    def test_a_batch_collects_its_jobs(self):
        for out, more in ("detected", ()), ("asked", ("--stop",)):
            with self.subTest(out):
                self.setUp()
                self.h.write(f"{out}.csv", "prompt\ntag1 held\ntag2 held\n")
                self.vendor.gate.clear()
                process = (self.start_logged if more else self.contain)(*batch(out, *more))
                # A claim that coincides with the batch's commit may begin with the last row.
                processes.wait(lambda: self.vendor.reached, "the first row")
                (first,) = self.vendor.reached
                os.kill(process.pid if more else processes.children(process.pid)[0], signal.SIGTERM)
                self.await_text("waiting for 1 accepted job")
                self.await_text("Continue by")
                if not more:
                    processes.wait(lambda: not self.keys(), "the keys to be deleted")
                self.vendor.gate.set()
                self.assertNotIn("background", self.end(process, 1))
                self.assert_stopped()
                self.assertIn(self.vendor.charges[first][0], self.results(out))
                self.assertEqual(self.bill(), [first])

    def test_a_shell_gets_its_prompt(self):
        self.vendor.gate.clear()
        container = self.contain("bash", "--norc", "-i")
        self.tell(container, "echo begun$?\n")
        self.await_text("begun0")
        (shell,) = processes.children(container.pid)
        self.tell(container, shlex.join(run("typed", *PREDICT)) + "; echo ended$?\n")
        self.await_text("ended0")
        self.assertNotIn(WAITS, self.log.read_text())
        # As `docker exec` does, and as sshd does below an entry script.
        entered = "nsenter", "-t", shell, "-p", "-m", f"--wd={self.h.dir}", *USER
        self.assertNotIn(WAITS, finish(self.h.start(*entered, *run("typed", *PREDICT), user=None)))
        self.assertIn("another host or container", self.h.run("outside", "true", status=1))
        self.end(container)
        self.assertNotIn(WAITS, self.end(self.contain(*SCRIPT, *INIT, *run("typed", *PREDICT))))
        systemd = pathlib.Path(self.h.dir, "systemd")
        systemd.symlink_to("/bin/sh")
        self.assertNotIn(WAITS, self.end(self.contain(systemd, *SCRIPT[1:], *run("typed", *PREDICT))))
        self.assertEqual(self.bill(), ["tag1"])


if __name__ == "__main__":
    need(
        USER and subprocess.run(["unshare", "-pf", "--mount-proc", "true"], check=False, timeout=60).returncode == 0,
        "a PID namespace cannot be made",
    )
    unittest.main(warnings="ignore")
