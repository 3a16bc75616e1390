"""The samples of output in HTTP.md and RUNBOOK.md are what a new sandbox prints.

In a sample, an ellipsis stands for any text, and a time, a duration, a name or an id for any other.
"""

import json
import re
import subprocess
import unittest

from harness import offline
from harness.home import SOURCES
from harness.task_clients import guide
from harness.testcase import TestCase

VARIABLE = r"…|vm/\w+|e2bad717-|\d{4}-\d\d-\d\d [:\d]+|\d+ s(?: ago)?\b|(?<=\$)0\.06|pid \d+|version \S+|\bann\b|(?<=#)4|(?<=resolve )4"
OMITTED = "output", "created_at", "finished_at"


def pattern(sample):
    parts = re.split(VARIABLE, sample)
    return ".*".join(re.sub(r"(\\ )+", " +", re.escape(part)) for part in parts)


def shell(commands):
    commands = commands.replace("http://127.0.0.1:8780", box.url)
    return subprocess.check_output(["sh", "-ec", commands], cwd=box.dir.parent, text=True, stderr=subprocess.DEVNULL)


def post(path, key, body):
    return f"curl -s {box.url}/payonce/v1/{path} -H 'Idempotency-Key: {key}' -d '{json.dumps(body)}'"


class Samples(TestCase):
    def compare(self, sample, actual):
        if isinstance(sample, dict):
            shown = {name for name, value in actual.items() if value is not None and name not in OMITTED}
            if not sample.pop("…", None):
                self.assertEqual(set(sample), shown)
            for name in sample.keys() - {"bytes"}:
                self.compare(sample[name], actual[name])
        elif isinstance(sample, list):
            for pair in zip(sample, actual, strict=True):
                self.compare(*pair)
        elif isinstance(sample, str):
            self.assertRegex(actual.replace(box.url, "http://127.0.0.1:8780"), f"^{pattern(sample)}$")
        else:
            self.assertEqual(sample, actual)

    def test_the_task_api(self):
        task, job, error = (json.loads(guide("json", number, "doc/reference/HTTP.md")) for number in range(3))
        first = re.search(r"(?m)(^    .*\n)+", (SOURCES / "doc/APPLICATION.md").read_text())[0]
        self.compare(task, json.loads(shell(first)))
        self.assertEqual((box.dir.parent / "fox.png").read_bytes()[1:4], b"PNG")
        steps = {"still": json.loads(guide("json"))["steps"]["still"]}
        url = json.loads(shell(post("jobs", "job", {"steps": steps})))["url"]
        self.compare(job, json.loads(shell(f"curl -s {url}?wait=60")))
        key = re.search(r"Idempotency-Key: ([-\w]+)", first)[1]
        self.compare(error, json.loads(shell(post("tasks", key, {"kind": "image", "input": {"prompt": "an owl"}}))))

    def test_what_an_operator_sees(self):
        box.buy("image", {"prompt": "a fox"}, submit="drop_after_read")
        samples = re.findall(r"(?s)```text\n(.*?)\n```", (SOURCES / "doc/RUNBOOK.md").read_text())
        for verb, sample in zip(("status", "parked"), samples, strict=True):
            printed = box.payonce(verb).replace(f" -c {box.conf}", "").strip()
            self.assertRegex(printed, f"(?s)^{pattern(sample)}$")


if __name__ == "__main__":
    offline.enter()
    box = offline.Sandbox(None).start()
    box.lengthen_lease()
    unittest.main()
