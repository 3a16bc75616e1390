"""The reports name the batches that have an instance of their own (frontend/instance/keeper/totals.c)."""

import csv
import html
import json
import re
import shutil
import unittest

from harness import home
from harness.account import finish
from harness.home import ask
from harness.two_projects import Projects

# The vendor bills $0.00075 for each row.
ROWS = "tag1", "tag2", "tag3", "tag4"


class Totals(Projects):
    def starts(self):
        """Grows whenever one of these batches' instances starts."""
        return [(state / "log/keeper.log").read_text() for state in sorted(self.h.states()) if state != self.h.state]

    def test_one_total(self):
        h = self.h
        h.write("own.conf", "retain { content = 7d }\n")
        self.batch("Ann's <b>", list(ROWS[:2]), "--settings", "own.conf")
        (own,) = h.states()
        self.batch("named", [ROWS[2]], "--state", "a state")
        # Its only response arrives after the command has ended.
        self.kill(self.begin("killed", [f"{ROWS[3]} held"], "--state", "a state"))
        self.assertFalse(h.state.exists())

        before = self.starts()
        console = h.start("payonce", "console")
        url = re.search(r"http://\S+", home.read_until(console, "Ctrl-C"))[0]
        pages = [
            html.unescape(re.sub("</?(b|p)>", "", finish(h.start("curl", "-sSf", url + page))))
            for page in ("", "money")
        ]
        cost = h.verb("cost")
        for text in cost, h.verb("list", "--runs"), *pages:
            for out, total in ("Ann's <b>", "0.0015"), ("named", "0.00075"), ("killed", "0.00075"):
                self.assertIn(f"{h.dir}/{out}: ${total} spent", text)
            self.assertIn("together: $0.003 spent", text)
        console.terminate()

        h.run("shared", *ask("tag5"))
        self.assertIn("together: $0.00375 spent", h.verb("cost"))
        (total,) = (row for row in map(json.loads, h.verb("--json", "cost").splitlines()) if row["is_total"])
        self.assertEqual(
            [
                float(amounts["spent"])
                for amounts in (total, *(batch["amounts"][0] for batch in total["other_batches"]))
            ],
            [0.00075, 0.0015, 0.00075, 0.00075],
        )
        rows = list(csv.DictReader(h.paste("payonce cost --csv 2>/dev/null").splitlines()))
        self.assertEqual([float(row["spent"]) for row in rows], [0.00075])
        self.assertNotIn("together", h.verb("cost", "--job", "shared"))
        self.assertEqual(self.starts(), before)
        for _ in range(2):
            self.assertRegex(self.paste(cost, "killed: "), r"this month \$0.00075,")

        # An earlier release has left no totals, until the printed command has run.
        h.await_stop()
        (own / "totals.json").unlink()
        shutil.rmtree(h.dir / "a state")
        cost = h.verb("cost")
        self.assertNotIn("named", cost)
        self.assertIn("$0.00075 spent, apart from 1 unknown total", cost)
        self.assertIn("$0.0015", self.paste(cost, "total unknown"))
        self.assertIn("together: $0.00225 spent\n", h.verb("cost"))


if __name__ == "__main__":
    unittest.main()
