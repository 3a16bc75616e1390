"""Generated values and number formats, compared with what LibreOffice Calc shows.

The differences that BATCHES.md states are taken out: thousands separators, padding with spaces, the zero before a
decimal point, the notation of a number without literals, and the minus sign under a condition.
Values have no more digits than their format shows.
"""

import csv
import decimal
import os
import random
import re
import subprocess
import unittest

from harness import testcase
from harness.testcase import TestCase
from harness.text_rig import TextRig
from harness.workbooks import table

# digits, and how many decimals they show
BODIES = [
    ("0", 0),
    ("#,##0", 0),
    ("0.00", 2),
    ("#,##0.00", 2),
    ("0.0#", 2),
    ("#.0", 1),
    ("000", 0),
    ("00.0", 1),
    ("??0.0?", 2),
    ("0%", 2),
    ("0.0%", 3),
    ("0.0,", -2),
    ("#,##0.00,,", -4),
    ("General", 3),
]
CODES = [
    r"000\-0000",
    '0#" "##" "##" "##" "##',
    r"\(###\)\ ###\-####",
    r"00000\-0000",
    r'00"h"00',
    r"000\.000\.000\-00",
]
BEFORE = ["", "", '"$"', "[$€-407] ", "[$CHF-807] ", '"№ "', "£", r"\+", '_("¥"* ', "[Blue]", '"a;b "']
AFTER = ["", "", '" kg"', '" кг"', '"万円"', r"\ \€", '" Dr"', '" ر.س"', "_)", '" °C"', r"\%", '" [x]"']
WORDS = ['"Yes"', '"нет"', '"なし"']
CONDITIONS = [
    ("[<=999]", "[<=9999]"),
    ("[>=1000]", "[>=10]"),
    ("[=1]", "[=0]"),
    ("[<0]", "[>100]"),
    ("[<-50]", "[<50]"),
]


def generate(rng):
    if rng.random() < 0.1:
        return rng.randrange(10**8, 10**10) // rng.choice([1, 1, 1000]), rng.choice(CODES)
    body, decimals = rng.choice(BODIES)
    # Calc 7.4 does not multiply a percentage beside a currency or a second percent sign.
    before = [s for s in BEFORE if "%" not in body or "[$" not in s]
    afters = [s for s in AFTER if "%" not in body or "%" not in s]
    value = decimal.Decimal(rng.choice([0, 1, 1, 1, -1, -1]) * rng.randrange(1, 10 ** rng.randint(1, 7))).scaleb(
        -decimals
    )
    count = rng.randint(1, 3)
    # Each section has other literals, since a sign that only a color shows is a stated difference.
    sections = [
        rng.choice(before) + body + after for after in rng.sample([s for s in afters if s not in ("", "_)")], count)
    ]
    if count == 1:
        sections = [rng.choice(before) + body + rng.choice(afters)]
    elif rng.random() < 0.2:
        sections[1] = f"({sections[0].replace('[Blue]', '')})"
    if count == 3 and rng.random() < 0.3:
        sections[2] = rng.choice(WORDS)
    elif count > 1 and rng.random() < 0.4:
        for i, condition in enumerate(rng.choice(CONDITIONS)[: count - 1]):
            sections[i] = condition + sections[i]
    return float(value), ";".join(sections)


def comparable(text):
    text = re.sub(r"(?<=\d),(?=\d)|\s", "", text)
    return re.sub(r"(?<!\d)\.(?=\d)", "0.", text)


class Calc(TestCase):
    def test_same_text(self):
        rng = random.Random(int(os.environ.get("SEED", "1")))
        cells = [generate(rng) for _ in range(800)]
        rig = TextRig()
        rig.serve("state")
        self.addCleanup(rig.stop)
        data = table(["n", "text"], *[[n, cell] for n, cell in enumerate(cells)])
        rig.batch("chat", data, "out", "--prompt", "{{text}}")
        self.assertNotIn("warning", rig.stderr)
        rig.write("shown.xlsx", data)
        subprocess.run(
            ["soffice", "--headless", "--convert-to", "csv:Text - txt - csv (StarCalc):44,34,76", "shown.xlsx"],
            cwd=rig.dir,
            env=rig.environment,
            check=True,
            capture_output=True,
        )
        with open(rig.dir / "shown.csv", encoding="utf-8", newline="") as f:
            shown = [row["text"] for row in csv.DictReader(f)]
        different = []
        for (value, code), row, theirs in zip(cells, rig.typed("out"), shown, strict=True):
            ours = comparable(row["text"])
            # Under a condition, Calc drops the sign from sections that also show positive values.  CELLS has ours.
            if re.match(r"\[[<=>]", code):
                ours, theirs = ours.removeprefix("-"), theirs.removeprefix("-")
            is_bare = re.fullmatch(r"-?(0|[1-9]\d*)(\.\d+)?", ours) and float(ours) == value
            if ours != comparable(theirs) and not (
                is_bare and re.fullmatch(r"-?(0|[1-9]\d*)(\.\d+)?", comparable(theirs))
            ):
                different.append(f"{value} {code}: {row['text']!r}, not {theirs!r}")
        self.assertFalse(different, "\n" + "\n".join(different))


if __name__ == "__main__":
    testcase.need_programs("soffice")
    unittest.main()
