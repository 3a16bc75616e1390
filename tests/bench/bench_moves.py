"""PostgreSQL's CPU time for a cancel and an expiry of 10,000 tasks, in jobs of 100 steps.

usage: bench_moves.py [TASKS]

To measure a release, run this file in that release's build directory.
"""

import pathlib
import sys

from harness import job_rig, testcase

STEPS = 100
MOVES = {
    "cancel": "SELECT count(payonce.cancel(id)) FROM (SELECT id FROM payonce.generation_task WHERE status = 'PENDING' LIMIT 300) t",
    "expiry": "SELECT count(*) FROM payonce.tick('a', '{clip}', false, '{}')",
}

if __name__ == "__main__":
    testcase.restart_under("with-pg")
    count = int(sys.argv[1]) if sys.argv[1:] else 10000
    db = job_rig.start()
    db.execute("DELETE FROM payonce.kind WHERE kind = 'webhook-shop'")
    # A build for the tests has this trigger.
    db.execute("DROP FUNCTION IF EXISTS payonce.strict_stamp CASCADE")
    schedstat = pathlib.Path("/proc", db.execute("SELECT pg_backend_pid()"), "schedstat")
    for name, statement in MOVES.items():
        steps = {f"s{n}": {"kind": "clip", "input": {"n": n}, "start_within": 600} for n in range(STEPS)}
        for job in range(count // STEPS):
            job_rig.order({"steps": steps}, f"{name} {job}")
        db.execute("UPDATE payonce.generation_task SET start_by = now() WHERE status = 'PENDING'")
        db.execute("VACUUM ANALYZE payonce.generation_task")
        before = int(schedstat.read_text().split()[0])
        while db.rows("SELECT FROM payonce.generation_task WHERE status = 'PENDING' LIMIT 1"):
            db.execute(statement)
        print(f"{name:8} {(int(schedstat.read_text().split()[0]) - before) / 1e9:.2f} s", flush=True)
