"""The question whether lost calls may be bought again, and the decision that is remembered."""

import itertools
import json
import re
import shlex
import shutil
import textwrap
import threading
import unittest

from harness import processes, run_rig
from harness.account import finish, finish_both
from harness.testcase import TestCase

KEYS = ["OPENAI_API_KEY"]
QUESTION = "again automatically"
UNDECIDED = "retries after a server error will fail; `payonce rebuy`"
tags = (f"tag{n}" for n in itertools.count(1))


class HeldErrors(list):
    """The vendor closes these connections once the test has set `release`."""

    def __init__(self, count):
        super().__init__([(0, "")] * count)
        self.arrivals, self.release = [], threading.Event()

    def pop(self, index):
        self.arrivals.append(index)
        self.release.wait()
        return super().pop(index)


def rebuy(*words, status=0):
    return finish(site.payonce("rebuy", *words), status)


def count_parked():
    return len(site.payonce("parked", "--json").communicate()[0].splitlines())


class Decision(TestCase):
    def setUp(self):
        self.tag = next(tags)
        self.charges, self.errors = site.vendor.charges[self.tag], site.vendor.errors[self.tag]
        (site.top / "payonce/rebuy").unlink(missing_ok=True)

    def command(self, *more):
        return [
            site.top / "bin/payonce",
            "run",
            self.tag,
            "--real-money",
            *more,
            "--",
            "/usr/bin/python3",
            site.top / "caller.py",
            f"{self.tag} retries=3",
        ]

    def at_terminal(self, words, typed, shell="%s"):
        process = site.start(
            "script", "-qec", shell % shlex.join(map(str, words)), "/dev/null", keys=KEYS, SHELL="/bin/bash"
        )
        process.stdin.write(typed)
        process.stdin.flush()
        screen = process.stdout.read()
        process.communicate()
        return screen

    def test_yes_holds_for_runs_and_batches_within_one_total(self):
        self.errors.append((500, "server_error"))
        self.assertRegex(self.at_terminal(self.command(), "y\n"), rf"(?s){QUESTION}.*200 gen.*1 bought again")
        self.assertEqual(
            json.loads(rebuy("--json")) | {"by": ""}, {"decision": "yes", "below": "0.25", "per_day": "2.00", "by": ""}
        )
        self.assertNotIn(QUESTION, self.at_terminal(self.command(), ""))
        # The run has used $0.00075, and a call without a bill counts a little less.
        rebuy("yes", "--per-day", "0.0016")
        for n, status in (1, 0), (2, 1):
            self.errors.append((0, ""))
            (site.top / "rows.csv").write_text(f"prompt\n{self.tag} row {n}\n")
            finish(
                site.payonce(
                    "batch",
                    "openai_chat",
                    "rows.csv",
                    "--out",
                    f"out{n}",
                    "--real-money",
                    "--yes",
                    "--model",
                    "gpt-4o-mini",
                    "--prompt",
                    "{{prompt}}",
                    "--max-tokens",
                    "1000",
                    "--settings",
                    quick,
                    keys=KEYS,
                ),
                status,
            )
        self.tag = next(tags)
        site.vendor.errors[self.tag].append((500, "server_error"))
        self.assertRegex(finish_both(site.start(*self.command(), keys=KEYS))[1], r"of today's \$0.0016 are used")

    def test_only_a_typed_reply_is_stored(self):
        self.errors.append((500, "server_error"))
        for typed in "\n", "not sure\n":
            screen = self.at_terminal(self.command(), typed)
            self.assertRegex(screen, rf"(?s){QUESTION}.*No for this start.*{UNDECIDED}.*424")
            self.assertEqual(json.loads(rebuy("--json")), {"decision": None})
        shown = re.search(r"(?m)(^    .*\n)+    .*\[y/n\]", (run_rig.TEST_DIR / "../../doc/TUTORIAL.md").read_text())[0]
        self.assertIn(textwrap.dedent(shown), screen)
        self.assertRegex(self.at_terminal(self.command(), "N \n"), rf"(?s){QUESTION}.*424")
        self.assertNotRegex(self.at_terminal(self.command(), ""), f"{QUESTION}|{UNDECIDED}")
        self.assertEqual((json.loads(rebuy("--json")), len(self.charges)), ({"decision": "no"}, 1))

    def test_who_is_not_asked(self):
        screens = [
            finish_both(site.start(*self.command(), keys=KEYS))[1],
            self.at_terminal(self.command(), "", "set -m; %s & wait"),
            self.at_terminal(self.command("--rebuy-below", "0.1"), ""),
        ]
        self.assertEqual([UNDECIDED in screen for screen in screens], [True, True, False])
        marker = site.state / "real-money"
        release = marker.read_text()
        self.addCleanup(marker.write_text, release)
        marker.write_text("")
        for screen in *screens, self.at_terminal(self.command(), ""):
            self.assertRegex(screen, r"\d replayed")
            self.assertNotIn(QUESTION, screen)
        self.assertEqual(json.loads(rebuy("--json")), {"decision": None})

    def test_a_canceled_runs_parked_call_is_bought_on_request(self):
        self.errors.append((500, "server_error"))
        finish(site.start(*self.command(), keys=KEYS))
        parked = json.loads(finish(site.payonce("parked", "--json")))
        finish(site.payonce("cancel", "--job", str(parked["job_id"])), 1)
        _, err = finish_both(site.start(*self.command("--retry-parked"), keys=KEYS), 1)
        self.assertIn("possibly billed already", err)
        self.assertEqual(len(self.charges), 1)
        for _ in range(2):
            out, _ = finish_both(site.start(*self.command("--retry-parked", "--yes"), keys=KEYS))
            self.assertIn("200 gen", out)
        self.assertEqual(len(self.charges), 2)

    def test_the_command(self):
        rebuy(*rebuy().splitlines()[-1].split()[2:])
        self.assertRegex(rebuy("yes", "--below", "0.05"), r"(?s)less than \$0.05.*\$2.00 a day")
        for words in ["maybe"], ["no", "--below", "1"], ["yes", "--below", "-1"], ["yes", "--per-day", "1'"]:
            rebuy(*words, status=2)
        rebuy(*rebuy().splitlines()[-1].split()[2:])
        self.assertIn("against", rebuy())
        for text in "", "yes\n", "yes\nann\n1 }\n2\n", "yes\n'\n1\n2\n":
            (site.top / "payonce/rebuy").write_text(text)
            self.assertIn("Nothing is decided", rebuy())


class Outage(TestCase):
    """It leaves the kind held, and runs last because of its name."""

    def test_more_calls_park_at_once_than_a_transaction_holds(self):
        count, tag = 150, next(tags)
        errors = site.vendor.errors[tag] = HeldErrors(count)
        self.addCleanup(errors.release.set)
        callers = f'for n in $(seq {count}); do /usr/bin/python3 -S caller.py "{tag} $n retries=3" & done; wait'
        process = site.payonce("run", tag, "--real-money", "--settings", quick, "--", "sh", "-c", callers, keys=KEYS)
        processes.wait(lambda: len(errors.arrivals) == count, "all requests")
        parked = count_parked()
        instance = processes.family({site.keeper().session})
        gateway = processes.freeze([p for p in instance if "payonce-gateway" in p.title])
        self.addCleanup(processes.thaw, gateway)
        self.assertTrue(gateway)
        errors.release.set()
        processes.wait(lambda: count_parked() == parked + count, "the tasks to park")
        processes.thaw(gateway)
        out, _ = finish_both(process)
        self.assertEqual((out.count("424"), len(site.vendor.charges[tag])), (count, count))
        self.assertNotIn("too large", (site.state / "log/payonced.log").read_text())


if __name__ == "__main__":
    with run_rig.RunRig() as site:
        shutil.copy(run_rig.TEST_DIR / "caller.py", site.top)
        quick = site.top / "quick.conf"
        quick.write_text("provider openai_chat { find { url = {} } }\n")
        unittest.main(warnings="ignore")
