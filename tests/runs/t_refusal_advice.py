"""Each refusal of a run's call has a next step, and a full disk is named."""

import contextlib
import json
import os
import re
import subprocess
import sys
import threading
import unittest

from harness import installation, processes, run_rig
from harness.account import finish, finish_both, last_counts
from harness.testcase import TestCase, need
from mocks.server import Scripted

JSON = {"Content-Type": "application/json"}
# Requests that belong to no run attempt, and entries of the report that are no refusals.
NO_RUN = {"callback.c", "pass.c"}
NO_REFUSAL = {
    "passed",
    "missing",
    "recalled",
    "streamed",
    "deleted",
    "without_preload",
    "failed",
    "failed_free",
    "still_running",
    "bad_range",
    "superseded",  # Only a call of the task API can be late.
}
KEYS = "FAL_KEY", "OPENAI_API_KEY"
SEND = """
import os, sys, urllib.error, urllib.request
def send(url, body=None, **headers):
    try:
        return urllib.request.urlopen(urllib.request.Request(url, body, {
            "Authorization": "Key " + os.environ["FAL_KEY"], "Content-Type": "application/json"} | headers)).read()
    except urllib.error.HTTPError as error:
        sys.exit(f"{error.code} {error.read()}")
fal = os.environ["VENDOR"] + "/fal/a/b"
"""


def causes():
    """The words in each statement of the gateway that names a cause."""
    texts = [
        re.search(
            r"(?s)FUNCTION payonce.call_refusal.*?END",
            "".join(path.read_text() for path in installation.SOURCES.glob("sql/functions/gateway/*.sql")),
        )[0].replace("'", '"')
    ]
    for path in installation.SOURCES.glob("frontend/gateway/**/*.c"):
        if path.name not in NO_RUN:
            texts += re.findall(
                r"(?:caller_fail|caller_set_refusal|answer_send_error|count_request|count_early|"
                r"on_refusal|errors\[\] =|\bcode =|strlcpy\(c->caller.refusal)[^;]*;",
                re.sub(r'strcmp\([^)]*\)|"[^"\n]*;[^"\n]*"', "", path.read_text()),
            )
    words = {word for text in texts for word in re.findall(r'"([^"\n]*)"', text) if re.fullmatch("[a-z_]+", word)}
    return sorted(word for word in words - NO_REFUSAL if not word.startswith("blocked_"))


def respond(request):
    if request.path.endswith("/clips"):
        return 200, JSON, {"id": "clip_1234"}
    if request.method == "POST":
        vendor.sizes.append(len(request.body))
        return 200, JSON, {"request_id": "r", "status": "IN_QUEUE"}
    if "/clips/" in request.path:
        return (404, JSON, {}) if vendor.has_forgotten else (200, {"Content-Type": "video/mp4"}, bytes(1 << 20))
    if "/files/" in request.path:
        return 200, {"Content-Type": "video/mp4"}, bytes(3 << 20)
    return (
        200,
        JSON,
        {"status": "COMPLETED"} if "/status" in request.path else {"video": {"url": f"{vendor.url}/files/clip.mp4"}},
    )


@contextlib.contextmanager
def small_disk(path):
    """A file system of 1 MiB; it is made large at the end."""
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m,mode=1777", "none", path], check=True)
    try:
        yield path
    finally:
        subprocess.run(["mount", "-o", "remount,size=1g", path], check=True)
        mounts.append(path)


class Table(TestCase):
    def test_each_cause_has_a_step(self):
        found = causes()
        self.assertLessEqual({"too_large", "disk_full", "run_limit", "run_killed", "files_elsewhere"}, set(found))
        service = Scripted(None)
        for code in found:
            service.script = lambda _, code=code: (
                200,
                JSON,
                {
                    "job_id": 1,
                    "accounts": [],
                    "arrived": 1,
                    "refused": 1,
                    "causes": [{"code": code, "calls": 1}],
                },
            )
            more = ["--replay-only"] if code in ("not_recorded", "not_relayed") else []
            with self.subTest(code):
                err = site.payonce(
                    "run", "table", *more, "--", "true", keys=(), PAYONCE_GATEWAY=service.url, PAYONCE_KEY="k"
                ).communicate()[1]
                self.assertRegex(err, r"it refused 1 .*\n  \S")
                self.assertNotIn("with the error", err)


class Steps(TestCase):
    def start(self, program, status=0, keys=KEYS, **options):
        return finish_both(
            site.start_run(self.id(), sys.executable, "-c", SEND + program, keys=keys, **options), status
        )[1]

    def paste_twice(self, err, option):
        """The program's text spans lines."""
        command = re.search(rf"(?ms)^    (\S*bin/payonce run [^\n]*{option}.*?)\n(?:payonce: |  To )", err)[1]
        return [finish_both(site.start("sh", "-c", command, keys=KEYS))[1] for _ in range(2)]

    def test_a_body_above_the_limit_names_keep(self):
        huge = 'send(fal, b"{}", **({} if os.path.exists("sent") else {"Content-Length": str(2001 << 20)}))'
        err = self.start(huge, 1, ["FAL_KEY"])
        self.assertRegex(err, r"(?s)413.*--keep.*1 with a body that is too large \(fal\)")
        (site.top / "sent").touch()
        before = len(vendor.sizes)
        self.paste_twice(err, "--keep fal --keep http")
        self.assertEqual(len(vendor.sizes), before + 2)
        # Now the run has a call that --keep would buy again.
        self.start(huge)
        (site.top / "sent").unlink()
        err = self.start(huge, 1)
        self.assertIn(f"--keep fal --keep {vendor.url} would", err)
        self.assertNotRegex(err, r"bin/payonce run .*--keep")

    def test_a_purged_response_is_bought_again(self):
        program = 'send(fal, b"{}")'
        self.start(program)
        processes.wait(lambda: not site.keepers(), "the job to be collected")
        task = json.loads(finish(site.payonce("list", "--json", "--job", self.id())))["id"]
        finish(site.payonce("purge", "--task", task, "--state", site.state))
        first, second = self.paste_twice(self.start(program, 1), f"--redo {task}")
        self.assertEqual((last_counts(first), last_counts(second)), ((0, 1), (1, 0)))

    def test_a_full_temporary_directory_costs_no_protection(self):
        (site.top / "tmp").mkdir()
        self.start('send(fal, b"{}")')
        processes.wait(lambda: not site.keepers(), "the job to be collected")
        with small_disk(site.top / "tmp") as full:
            (full / "filler").write_bytes(bytes(1 << 20))
            self.assertEqual(last_counts(self.start('send(fal, b"{}")', TMPDIR=full)), (1, 0))
            self.assertEqual([path.name for path in full.iterdir()], ["filler"])

    def test_a_download_is_copied_only_if_there_is_room(self):
        program = """url, key = os.environ["OPENAI_BASE_URL"] + "/clips", "Bearer " + os.environ["OPENAI_API_KEY"]
send(url, b"{}", Authorization=key)
assert len(send(url + "/clip_1234/content", Authorization=key)) == 1 << 20"""
        self.start("")
        processes.wait(lambda: not site.keepers(), "the instance to stop")
        with small_disk(site.state / "state/bodies"):
            self.start(program)
        for vendor.has_forgotten, status in (True, 1), (False, 0), (True, 0):
            self.start(program, status)

    def test_with_no_space_for_a_result_or_a_body(self):
        wait = f"""send(fal, b"{{}}")
import subprocess, time
while b"download: " not in subprocess.run(["{site.top}/bin/payonce", "status"], capture_output=True).stdout:
    time.sleep(0.1)
send(fal, b'{{"image": "%s"}}' % (b"a" * 300000))"""
        self.start("")
        processes.wait(lambda: not site.keepers(), "the instance to stop")
        with small_disk(site.state / "state/artifacts"), small_disk(site.state / "state/bodies"):
            err = self.start(wait, 1)
        self.assertRegex(err, "download: [^\n]*No space left on device")
        self.assertRegex(err, r"1 because its disk is full\n  Free some space")
        finish(site.start("sh", "-c", re.search(r"(?m)^    (.*payonce.* doctor)$", err)[1] + " | grep -q .", keys=()))


if __name__ == "__main__":
    if "PAYONCE_MOUNTS" not in os.environ:
        need(subprocess.run(["unshare", "-m", "true"], check=False).returncode == 0, "a mount namespace cannot be made")
        os.execvp("unshare", ["unshare", "-m", "env", "PAYONCE_MOUNTS=own", sys.executable, "-B", *sys.argv])
    vendor, mounts = Scripted(respond), []
    vendor.gate, vendor.sizes, vendor.has_forgotten = threading.Event(), [], False
    with run_rig.RunRig(vendor) as site:
        try:
            unittest.main(warnings="ignore")
        finally:
            for mount in mounts:
                subprocess.run(["umount", "--lazy", mount], check=True)
