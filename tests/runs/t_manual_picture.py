"""The picture in RUNS.md shows what its commands print.  With --draw, writes doc/run.svg anew."""

import html
import sys
import textwrap

from harness import installation, processes, testcase
from harness.account import finish
from harness.run_rig import RunRig

PICTURE = installation.SOURCES / "doc/run.svg"
RUN = "payonce run nightly --real-money -- python3 evaluate.py"
PROGRAM = """
import json, os, urllib.request
for n in range(1, 7):
    body = {"model": "gpt-4o", "messages": [{"role": "user", "content": f"tag{n}" + " held" * (n == 4)}]}
    urllib.request.urlopen(urllib.request.Request(
        os.environ["OPENAI_BASE_URL"] + "/chat/completions", json.dumps(body).encode(),
        {"Authorization": "Bearer " + os.environ["OPENAI_API_KEY"], "Content-Type": "application/json"})).read()
    print(f"question {n} of 6 is graded", flush=True)
"""


def record(rig):
    """The terminal's lines.  The kill comes while the vendor works on the fourth call."""
    (rig.top / "evaluate.py").write_text(PROGRAM)
    shell = rig.start("sh", keys=["OPENAI_API_KEY"], PATH=f"{rig.top}/bin:/usr/bin:/bin")
    lines = []

    def enter(command):
        print(command, file=shell.stdin, flush=True)
        lines.append(f"$ {command}")

    def read_until(text):
        while text not in lines[-1]:
            lines.append(shell.stdout.readline().rstrip())
            assert lines[-1], lines

    print("exec 2>&1", file=shell.stdin)
    rig.vendor.gate.clear()
    enter(f"{RUN} &")
    read_until("question 3")
    processes.wait(lambda: "tag4" in rig.vendor.reached, "the fourth call")
    enter("kill -9 $!")
    read_until("was killed")
    rig.vendor.gate.set()
    enter(RUN)
    return lines + finish(shell).splitlines()


def draw(lines):
    rows = [
        (row, "#ffffff" if line[0] == "$" else "#7ee787" if " replayed, " in line else "#9da7b3")
        for line in lines
        for row in textwrap.wrap(line, 96)
    ]
    width, height = 850, 24 + 20 * len(rows)
    texts = "".join(
        f'<text x="16" y="{28 + 20 * n}" fill="{color}">{html.escape(row)}</text>\n'
        for n, (row, color) in enumerate(rows)
    )
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
        f'viewBox="0 0 {width} {height}" font-family="monospace" font-size="14">\n'
        f'<rect width="{width}" height="{height}" rx="8" fill="#161b22"/>\n{texts}</svg>\n'
    )


if __name__ == "__main__":
    testcase.fail_after(120, "a line of the picture never came")
    with RunRig() as rig:
        picture = draw(record(rig))
        assert [len(rig.vendor.charges[f"tag{n}"]) for n in range(1, 7)] == [1] * 6, rig.vendor.charges
    if sys.argv[1:] == ["--draw"]:
        PICTURE.write_text(picture)
    assert PICTURE.read_text() == picture, f"doc/run.svg is outdated; run this test with --draw:\n{picture}"
