"""The README's commands work when they are typed in order, from the build that quickstart has made.

Only the sandbox's directory differs from the page.
"""

import json
import os
import pathlib
import re
import shutil
import unittest
import urllib.request

from harness import home, processes
from harness.account import counts, finish
from harness.testcase import TestCase

README = (home.SOURCES / "README.md").read_text()
BLOCKS = re.findall(r"(?ms)^```(\w*)\n(.*?)^```$", README)


class Page(TestCase):
    def test_each_block_names_its_language(self):
        """A command in any other block would escape the test below."""
        self.assertEqual({language for language, _ in BLOCKS}, {"sh", "text"})
        self.assertNotIn("\n\n    ", README)


class Commands(TestCase):
    def setUp(self):
        self.user = self.enterContext(home.Home("readme"))
        self.user.environment |= {"OPENAI_API_KEY": None, "OPENAI_BASE_URL": None, "PATH": "/usr/bin:/bin"}
        self.box = self.user.dir / "box"
        (self.user.dir / "build").symlink_to(home.programs())
        (self.user.dir / "etc/examples").mkdir(parents=True)
        shutil.copy(home.SOURCES / "etc/examples/draw", self.user.dir / "etc/examples")
        processes.give(self.user.dir / "etc/examples/draw")

        self.keyboard, terminal = os.openpty()
        self.addCleanup(os.close, self.keyboard)
        self.addCleanup(os.close, terminal)
        self.terminal = processes.give(pathlib.Path(os.ttyname(terminal)))
        self.shell = self.user.start("bash", "-e")
        self.addCleanup(finish, self.shell, None)

    def enter(self, commands):
        """Their output. The shell ends at the first command that fails, and so does the test."""
        self.shell.stdin.write(f"{{ {commands}\n}} <{self.terminal}\necho; echo '[done]'\n")
        self.shell.stdin.flush()
        return home.read_until(self.shell, "[done]").removesuffix("[done]\n").strip()

    def charges(self):
        port = (self.box / "mock.port").read_text().strip()
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/_mock/summary") as response:
            return json.load(response)["charged_posts"]

    def await_tasks(self, succeeded, parked=0):
        expected = ["OUTCOME_UNKNOWN"] * parked + ["SUCCEEDED"] * succeeded

        def statuses():
            tasks = map(json.loads, self.enter("payonce list --json").splitlines())
            return sorted(task["status"] for task in tasks if task["reason"] != "not_needed")

        processes.wait(lambda: statuses() == expected, expected)
        self.assertEqual(self.charges(), len(expected))

    def test_they_work_in_order(self):
        commands = [text.replace("/tmp/payonce", str(self.box)) for language, text in BLOCKS if language == "sh"]
        quickstart, start, exports, order, query, job, call, run, batch, lose = commands
        self.assertEqual(re.findall(r"(?m)^(.*?) +#", quickstart), ["./quickstart", "./quickstart check"])

        sandbox = self.user.start("sh", "-c", f"exec {start}")
        self.addCleanup(finish, sandbox)
        self.addCleanup(sandbox.terminate)
        home.read_until(sandbox, "Ctrl-C")
        self.enter(exports)

        self.assertEqual(self.enter(order), self.enter(order))
        self.await_tasks(1)
        path = re.search(r"SUCCEEDED \| (\S+)", self.enter(query))[1]
        self.assertEqual(pathlib.Path(path).read_bytes()[1:4], b"PNG")

        self.assertEqual(self.enter(job), self.enter(job))
        self.await_tasks(2)

        for _ in range(2):
            self.assertRegex(self.enter(call), r'"content": ?"Answer')
            self.await_tasks(3)

        for expected in (0, 3), (3, 0):
            self.assertEqual(counts(self.enter(run)), expected)
            self.await_tasks(6)

        for _ in range(2):
            os.write(self.keyboard, b"y\n")
            self.enter(batch)
            self.await_tasks(8)
        self.assertRegex((self.user.dir / "triaged/answers.csv").read_text(), "ann,I was charged twice,(billing|tech)")

        self.enter(lose)
        self.await_tasks(8, parked=1)


if __name__ == "__main__":
    unittest.main(warnings="ignore")
