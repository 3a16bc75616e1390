"""A program that exits while some of its jobs are queued behind its limit."""

import signal
import threading
import unittest

from harness import processes, run_rig
from harness.account import finish, finish_both
from harness.testcase import TestCase
from mocks.server import Scripted

JSON = {"Content-Type": "application/json", "x-fal-billable-units": 30}
# The bound of these clips is a guess, so the first runs alone.  Each costs $6.
SUBMIT = """for n in 1 2 3; do curl -sfo /dev/null -H "Authorization: Key $PAYONCE_KEY" --json "{\\"prompt\\": \\"$n\\"}" \\
$PAYONCE_RUN_URL/fal/fal-ai/infinitalk; done; echo; """
needs_root = unittest.skipUnless(processes.USER, "a PID namespace needs root")


class Vendor(Scripted):
    def __init__(self):
        super().__init__(None)
        self.gate, self.charges, self.fetched = threading.Event(), 0, set()

    def respond(self, request):
        if request.method == "POST":
            self.charges += 1
            url = f"{self.url}/fal/fal-ai/infinitalk/requests/gen{self.charges}x"
            return 200, {}, {"request_id": f"gen{self.charges}x", "response_url": url, "status_url": f"{url}/status"}
        if not request.path.endswith("x"):
            return 200, {}, {"status": "COMPLETED" if self.gate.is_set() else "IN_PROGRESS"}
        self.fetched.add(request.path)
        return 200, JSON, {"text": "a clip"}


class Queued(TestCase):
    def start(self, *more, limit=100, then="", is_contained=False):
        vendor.gate.clear()
        vendor.charges, vendor.fetched, user = 0, set(), processes.USER
        words = [
            site.top / "bin/payonce",
            "run",
            "clips",
            "--real-money",
            "--state",
            self.id(),
            "--settings",
            site.settings,
            "--max-spend",
            limit,
            *more,
            "--",
            "sh",
            "-c",
            SUBMIT + then,
        ]
        if is_contained:
            words[:0] = (
                "unshare",
                "-pf",
                "--mount-proc",
                "setpriv",
                f"--reuid={user.pw_uid}",
                f"--regid={user.pw_gid}",
                "--clear-groups",
            )
        process = site.start(*words, keys=["FAL_KEY"], user=None if is_contained else user)
        process.stdout.readline()
        return process

    def assert_ends_with(self, clips):
        vendor.gate.set()
        processes.wait(lambda: not site.keepers(), "the instance to stop")
        self.assertEqual((vendor.charges, len(vendor.fetched)), (clips, clips))

    def waiting_line(self, container):
        return next(line for line in container.stderr if "the container ends" in line)

    def test_they_are_counted_and_collected(self):
        self.assertRegex(finish_both(self.start())[1], r"(?s)2 queued jobs may still be bought after.*; 2 queued")
        self.assert_ends_with(3)

    def test_the_command_cancels_only_them(self):
        command = run_rig.advised(finish_both(self.start())[1], "cancel")
        finish(site.start("sh", "-c", command, keys=()))
        self.assertRegex("".join(site.start("sh", "-c", command, keys=()).communicate()), "(?i)canceled|ended")
        self.assert_ends_with(1)

    def test_after_a_signal_they_wait_for_the_next_start(self):
        process = self.start(then="exec sleep 600")
        process.terminate()
        self.assertIn("2 queued jobs may still be bought at the run's next start", finish_both(process, 143)[1])
        self.assert_ends_with(1)
        finish(site.start_run("clips", "true", more=["--state", self.id()], keys=["FAL_KEY"]))
        self.assert_ends_with(3)

    def test_stop_leaves_the_jobs_of_another_run_alone(self):
        finish(self.start())
        other = site.start_run("other", "true", more=["--state", self.id(), "--stop"], keys=())
        self.assertTrue(any("to stop" in line for line in other.stderr))
        self.assert_ends_with(3)
        finish(other)

    @needs_root
    def test_a_container_waits_until_they_end_or_meet_the_limit(self):
        container = self.start(limit=13, is_contained=True)
        self.assertRegex(self.waiting_line(container), "1 accepted job and 2 queued jobs.*are bought meanwhile")
        vendor.gate.set()
        self.assertRegex(finish_both(container)[1], r"2 bought, \$12.00 spent; 1 queued")
        self.assert_ends_with(2)

    @needs_root
    def test_a_signal_ends_the_purchases_of_a_container(self):
        container = self.start(is_contained=True)
        self.waiting_line(container)
        processes.send(processes.look_up(processes.children(container.pid)[0]), signal.SIGINT)
        self.assertIn("nothing new is bought", self.waiting_line(container))
        vendor.gate.set()
        self.assertIn("2 queued", container.communicate()[1])
        self.assert_ends_with(1)

    @needs_root
    def test_a_container_with_stop_does_not_wait(self):
        self.assertIn("at the run's next start", finish_both(self.start("--stop", is_contained=True))[1])
        self.assertEqual(vendor.charges, 1)


if __name__ == "__main__":
    vendor = Vendor()
    with run_rig.RunRig(vendor) as site:
        unittest.main(warnings="ignore")
