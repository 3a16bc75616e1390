"""A state directory on a file system that is shared, or ignores permissions (frontend/instance/site/requirements.c, host_lock.c)."""

import os
import shutil
import unittest

from harness import home, processes
from harness.account import counts, finish
from harness.testcase import need
from t_missing_features import USER, Base, run


class FileSystems(Base):
    """bindfs imitates a shared folder and a network file system."""

    def setUp(self):
        super().setUp()
        self.h.paste("mkdir disk mount")
        self.h.environment["XDG_STATE_HOME"] = f"{self.h.dir}/mount"

    def bound(self, options, *words, **more):
        return self.do(
            "unshare",
            "-mpf",
            "--mount-proc",
            "sh",
            "-ec",
            f'bindfs {options} disk mount; "$@"',
            "sh",
            *USER,
            *words,
            user=None,
            **more,
        )

    def test_permissions_are_ignored(self):
        self.h.write("ask.sh", home.ASK)
        self.do(*run("a", more=["--stop"]), XDG_STATE_HOME=f"{self.h.dir}/disk")
        for options in "-p a+rwx --chmod-ignore -u root", "-p a+rwx --chmod-ignore":
            self.assertRegex(self.bound(options, "payonce", "doctor", status=1), "fail +system .* ignores owners")
            for more in (), ("--state", "mount/payonce/runs"):
                out = self.bound(options, *run("a", "sh", "ask.sh", "tag1", more=more), status=1)
                self.assertIn("ignores owners or permissions", out)
                for _ in range(2):
                    self.assertEqual(counts(self.bound(options, "sh", "-ec", self.remedy(out))), (1, 0))
        self.assert_bought("tag1")

    def test_a_network_file_system_is_named_once(self):
        self.assertRegex(self.bound("", *run("a")), "(?s)warning: .* is on FUSE.*XDG_STATE_HOME")
        self.assertNotIn("FUSE", self.bound("", *run("a")))
        self.assertRegex(self.bound("", "payonce", "doctor"), "warn +system .* is on FUSE")

    def test_two_mounts_with_locks_of_their_own(self):
        holder = self.h.start(
            "unshare",
            "-mpf",
            "--mount-proc",
            "sh",
            "-ec",
            'bindfs disk mount; "$@"',
            "sh",
            *USER,
            *run("a", "sh", "-c", "touch begun; cat"),
            user=None,
        )
        processes.wait((self.h.dir / "begun").exists, "the first run")
        self.assertIn("in use by another host", self.bound("", *run("b"), status=1))
        finish(holder)
        self.assertEqual(counts(self.bound("", *run("b"))), (0, 1))


if __name__ == "__main__":
    need(USER and shutil.which("bindfs") and os.access("/dev/fuse", os.W_OK), "bindfs cannot be used")
    unittest.main(warnings="ignore")
