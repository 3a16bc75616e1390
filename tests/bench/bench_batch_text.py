"""How long a text batch's files lag its last response, and the command's memory.

Usage, in a build directory: ../tests/python bench/bench_batch_text.py [ROWS [BOUGHT]]

The second batch has ROWS rows (100,000).  The vendor answers the last BOUGHT (2,000) of them while
the command runs; the others are completed in SQL beforehand, so that the benchmark stays short.
"""

import json
import pathlib
import re
import sys
import time

from harness.text_rig import TextRig

ANSWER = {"team": "tech", "urgency": 2}
TICKET = "The export button has done nothing since the update, and we need the report today. " * 2


def command(rows: int) -> list[str]:
    return [
        "batch",
        "local",
        "rows.csv",
        "--out",
        str(rows),
        "--yes",
        "--prompt",
        "{{Ticket}}",
        "--fields",
        "team:billing|tech,urgency:integer",
    ]


def complete(count: int) -> None:
    result = json.dumps(
        {"output": {"choices": [{"finish_reason": "stop", "message": {"content": json.dumps(ANSWER)}}]}}
    )
    rig.sql(f"""SET session_replication_role = replica;
        UPDATE payonce.generation_task SET status = 'SUCCEEDED', provider = 'openai_compatible',
            submit_started_at = now(), finished_at = now(), result_at = now(), result = '{result}',
            cost_actual = 0.0035, currency = 'USD'
         WHERE id IN (SELECT id FROM payonce.generation_task WHERE status = 'PENDING'
            ORDER BY id LIMIT {count})""")


def measure(rows: int, bought: int) -> str:
    said = json.dumps(ANSWER).replace('"', '""')
    rig.write("rows.csv", "Id,Ticket\n" + "".join(f'{n},"{n} {TICKET}say:{said}"\n' for n in range(rows)))
    out, peak = rig.dir / str(rows), 0
    rig.verb("hold", "local", "--note", "benchmark")
    if bought < rows:
        rig.verb(*command(rows), "--no-wait")
        complete(rows - bought)
    with rig.payonce(*command(rows)) as process:
        is_held = True
        while process.poll() is None:
            if is_held and (out / ("answers.csv" if bought < rows else ".payonce-batch")).exists():
                is_held = not rig.verb("release", "local")
            status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
            peak = max([peak, *map(int, re.findall(r"VmHWM:\s*(\d+)", status))])
            time.sleep(0.02)
    last = time.time() - (time.monotonic() - rig.answered_at)
    assert process.returncode == 0
    assert [row["team"] for row in rig.typed(out)] == ["tech"] * rows
    lags = [
        f"{name} {(out / name).stat().st_mtime - last:.2f} s"
        for name in ("answers.csv", "answers.jsonl", "results.csv")
    ]
    return f"{rows} rows: after the last response {', '.join(lags)}; peak RSS {peak / 1024:.0f} MB"


if __name__ == "__main__":
    rig = TextRig()
    rig.serve("state")
    try:
        total, real = ([*map(int, sys.argv[1:])] + [100000, 2000][len(sys.argv) - 1 :])[:2]
        print(measure(2000, 2000), flush=True)
        print(measure(total, min(real, total)), flush=True)
    finally:
        rig.stop()
