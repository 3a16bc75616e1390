"""Time and memory of enqueuing a batch, beside the same rows by payonce.enqueue().

Usage, in a build directory: ../tests/python bench/bench_batch_enqueue.py [ROWS...]
"""

import pathlib
import re
import sys
import time

from harness.batch_rig import BatchRig

PROMPT = "a white ceramic mug on an oak table in soft morning light number "


def clocks():
    """The time, and the CPU time of the database sessions that have ended."""
    pid = (rig.dir / "state/pg/postmaster.pid").read_text().split()[0]
    ticks = pathlib.Path(f"/proc/{pid}/stat").read_text().split()[15:17]
    return time.monotonic(), sum(map(int, ticks)) / 100


def since(start):
    elapsed = time.monotonic() - start[0]
    time.sleep(0.5)
    return f"{elapsed:.1f} s ({clocks()[1] - start[1]:.1f} s CPU)"


def batch(rows):
    start, peak = clocks(), 0
    with rig.payonce("batch", "image", "rows.csv", "--out", rows, "--yes", "--no-wait") as process:
        while process.poll() is None:
            status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
            peak = max([peak, *map(int, re.findall(r"VmHWM:\s*(\d+)", status))])
            time.sleep(0.05)
    assert process.returncode == 0
    return f"{since(start)}, {peak / 1024:.0f} MB"


def plain_sql(rows):
    start = clocks()
    rig.sql(f"""
        SELECT count(payonce.enqueue('image', jsonb_build_object('prompt', '{PROMPT}' || n,
            'seed', n), dedupe_key => md5('{rows}/' || n))) FROM generate_series(1, {rows}) n""")
    return since(start)


if __name__ == "__main__":
    rig = BatchRig('kind image { provider = fal model = "a/b" estimate = "0.03" }')

    rig.serve("state")
    try:
        rig.verb("hold", "image", "--note", "benchmark")
        for rows in map(int, sys.argv[1:] or [10000, 100000]):
            rig.write("rows.csv", "name,prompt,seed\n" + "".join(f"SKU-{n},{PROMPT}{n},{n}\n" for n in range(rows)))
            print(f"{rows} rows: batch {batch(rows)}; again {batch(rows)}; SQL {plain_sql(rows)}", flush=True)
    finally:
        rig.stop()
