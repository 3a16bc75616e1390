"""One run of the audit.  It only records; verdict.py judges."""

import concurrent.futures
import contextlib
import datetime
import json
import random
import re
import shutil
import threading
import time

import application
import callbacks
import faults
from harness import clients, postgres, processes
from harness.history import describe, tag_in
from harness.installation import CONCURRENCY
from harness.web import Balancer
from policies import CONTENT_DAYS
from traffic import Traffic
from ways import OVER_BUDGET, WAYS, register_ways

DEADLINE = 60
ROWS = f"""SELECT id, kind, model, status, reason, detail, input, result, files_host, remote_request_id,
    extract(epoch FROM submit_started_at) AS marked, extract(epoch FROM parked_at) AS parked,
    extract(epoch FROM created_at) AS created,
    ARRAY(SELECT parent FROM payonce.task_dep WHERE child = id) AS parents,
    (SELECT max(substring(e.detail FROM 11)::bigint) FROM payonce.task_event e
        WHERE e.task_id = t.id AND e.attempt = t.attempt AND e.detail ~ '^with task ') AS carrier,
    ARRAY(SELECT substring(e.detail FROM 11)::bigint FROM payonce.task_event e
        WHERE e.task_id = t.id AND e.attempt = t.attempt AND e.reason = 'gathered') AS gathered_into,
    {OVER_BUDGET} AS is_over_budget
    FROM payonce.generation_task t WHERE (%s OR finished_at IS NULL)
    AND (kind !~ '-vendor-batch$|^webhook-' OR status IN ('PENDING', 'RUNNING', 'SUBMITTED')) ORDER BY id"""
TRANSITIONS = """SELECT t.id, t.kind, e.to_status AS status, e.reason, e.host,
    extract(epoch FROM e.at) AS logged,
    ARRAY(SELECT parent FROM payonce.task_dep WHERE child = t.id) AS parents
    FROM payonce.generation_task t JOIN payonce.task_event e ON e.task_id = t.id
    WHERE t.requeues > 0 AND t.updated_at > now() - interval '20 seconds'"""

SPEND = """SELECT model, coalesce(sum(spent), 0) - coalesce(sum(estimated), 0) AS billed,
    coalesce(sum(estimated), 0) + coalesce(sum(at_risk), 0) AS open, sum(unpriced) AS unpriced,
    ARRAY(SELECT cost FROM payonce.entered_cost e WHERE e.model = s.model) AS entered
    FROM payonce.spend s GROUP BY model"""


def in_background(function):
    """Unlike an executor's thread, this one does not delay the exit."""
    future = concurrent.futures.Future()

    def run():
        try:
            future.set_result(function())
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


def tasks_of(site, tags):
    """The tag of each of their billed tasks."""
    return {c["task"]: c["tag"] for c in site.history.of("charge") if c["tag"] in tags}


def make_past(site, traffic):
    """Tasks to purge: a host serves some orders and retires, and its rows are backdated."""
    host = site.add_host("retired")
    host.wait_until_ready()
    balancer = Balancer(site.history, [host])
    processes.wait(lambda: balancer.ready, "the gateway")
    for client in traffic.clients:
        client.balancer = balancer
    processes.wait(traffic.place_old_orders(), "the first orders")
    # A caller that polls can have its result before the task ends.  Retention would skip that job.
    processes.wait(lambda: not site.db.ask(ROWS, False), "the first tasks to end")
    balancer.remove(host)
    host.payonce("drain", "--retire")
    host.supervisor.wait()
    host.kill()
    site.hosts.remove(host)
    shutil.rmtree(host.dir)
    for order, age in zip(traffic.old, traffic.ages, strict=True):
        site.db.execute(
            f"""SET LOCAL session_replication_role = replica;
            WITH own AS (SELECT id, job_id FROM payonce.generation_task WHERE id = ANY (%s))
            UPDATE payonce.generation_task SET created_at = created_at - interval '{age} days',
                finished_at = finished_at - interval '{age} days'
            WHERE id IN (SELECT id FROM own) OR job_id IN (SELECT job_id FROM own)""",
            set(tasks_of(site, order.tags)),
        )


def watch_old_rows(site, tags):
    """Notes when the row of an old order goes.  At "began" it was still there."""
    present, began = set(tags), site.history.now()
    while True:
        now = site.history.now()
        rows = site.db.try_rows("SELECT id FROM payonce.generation_task WHERE id = ANY (%s)", set(tags))
        if rows is not None:
            found = {row["id"] for row in rows}
            for task in present - found:
                site.history.add("gone", tag=tags[task], task=task, began=began)
            present, began = found, now
        time.sleep(0.2)


def watch_policies(site):
    """Copies decisions and account holds, and skips the backoff of requests that are refused."""
    seen = set()
    while site.is_wide:
        for row in (
            site.db.try_rows("""
            SELECT 'decision' AS event, task_id AS task, NULL AS kind, superseded_at AS stamp
            FROM payonce.past_attempt WHERE resend_scope IS NOT NULL
            UNION ALL SELECT 'account_hold', NULL, kind, at FROM payonce.kind_event
            WHERE action = 'held' AND reason = 'account'""")
            or []
        ):
            if (key := tuple(row.values())) not in seen:
                seen.add(key)
                site.history.add(**row)
        with contextlib.suppress(postgres.Unavailable, postgres.Refused):
            site.db.execute("""UPDATE payonce.generation_task SET run_at = now() WHERE id IN (
                SELECT id FROM payonce.generation_task WHERE status = 'PENDING' AND NOT due
                AND reason IN ('http_403', 'http_500') FOR NO KEY UPDATE SKIP LOCKED)""")
            site.db.execute("""UPDATE payonce.batch_queue SET not_before = NULL WHERE kind IN (
                SELECT kind FROM payonce.batch_queue WHERE not_before IS NOT NULL
                FOR NO KEY UPDATE SKIP LOCKED)""")
        time.sleep(0.3)


def watch_limits(site):
    """A lease with an expiry of its own is a backoff, during which no host works on the task."""
    while True:
        for row in (
            site.db.try_rows(f"""SELECT kind, lease_owner, count(*)
            FROM payonce.generation_task t JOIN payonce.lease l ON l.task_id = t.id
            WHERE l.expires_at > clock_timestamp() AND t.lease_expires_at = 'infinity'
            AND kind !~ '-vendor-batch$'
            GROUP BY 1, 2 HAVING count(*) > {CONCURRENCY}""")
            or []
        ):
            site.history.add("over_limit", **row)
        time.sleep(0.2)


def watch_requeues(site):
    """Copies the events of requeued tasks as they appear, since a failover may lose them."""
    names, seen = {host.id(): host.name for host in site.hosts}, set()
    while True:
        for row in site.db.try_rows(TRANSITIONS) or []:
            if (key := (row["id"], row["logged"])) not in seen:
                seen.add(key)
                site.history.add(
                    "transition", **row | {"host": names.get(row["host"]), "logged": row["logged"] - site.history.epoch}
                )
        time.sleep(0.3)


def watch_detached(site):
    """Notes the calls whose callers are to get a task number.  "began" precedes that commit.

    With a release that lacks the column, the first query ends this thread.
    """
    seen, began = set(), 0
    while True:
        now = site.history.now()
        rows = site.db.try_rows("SELECT task_id FROM payonce.call WHERE is_detached")
        if rows is not None:
            for task in {row["task_id"] for row in rows} - seen:
                seen.add(task)
                site.history.add("detached", task=task, began=began)
            began = now
        time.sleep(0.2)


def have_reported(site):
    """A host that died before it replayed its receipts would need an operator, by design."""
    return len(
        site.db.try_rows("""SELECT FROM payonce.host WHERE left_at IS NULL
        AND incarnation = (SELECT id FROM payonce.incarnation ORDER BY n DESC LIMIT 1)""")
        or []
    ) == len(site.hosts)


def has_backlog(site):
    """Whether results have been waiting on one disk, as restored ones do for a lease."""
    return site.db.ask("""SELECT FROM payonce.generation_task WHERE status = 'RUNNING'
        AND result IS NOT NULL AND submit_started_at < now() - interval '1 second'
        UNION ALL SELECT WHERE payonce.barrier_floor() > 0""")


def await_refusal(site):
    """Whether a request that is always refused has failed, or does so soon."""
    return processes.poll(
        lambda: site.db.ask("""SELECT FROM payonce.generation_task
        WHERE status = 'FAILED' AND reason IN ('http_403', 'http_500')"""),
        4 * site.lease,
        interval=0.2,
    )


def read_rows(site, dead_id, with_ended):
    rows, stranded = site.db.ask(ROWS, with_ended), set()
    for row in rows:
        stored = row.pop("result")
        row["tag"], row["content"] = tag_in(json.dumps(row.pop("input"))), None
        if row["status"] == "SUCCEEDED" and "purged" not in stored:
            try:
                row["content"] = describe(clients.content_of(site, stored))
            except (LookupError, TypeError, clients.Answer):
                row["content"] = f"unreadable: {str(stored)[:200]}"
        for name in "created", "marked", "parked":
            row[name] = row[name] and round(row[name] - site.history.epoch, 3)
        row["is_open"] = row["status"] in ("WAITING", "PENDING", "RUNNING", "SUBMITTED") and (not row["is_over_budget"])
        # doc/PROMISE.md: a result that exists only on one host's disk is lost with that disk.
        row["is_stranded"] = row["is_open"] and (
            (row.pop("files_host") == dead_id and stored is not None) or not stranded.isdisjoint(row["parents"])
        )
        if row["is_stranded"] or row["status"] == "OUTCOME_UNKNOWN":
            stranded.add(row["id"])
    return rows


def is_about_to_resend(site):
    """Whether unknown { } may requeue a parked task while the final rows are read."""
    return site.has_pairs and site.db.ask("""SELECT FROM payonce.generation_task WHERE status = 'OUTCOME_UNKNOWN'
        AND (send_until > now() + interval '5 seconds') IS NOT TRUE AND payonce.awaits_resend(id)""")


def is_finished(site, traffic, dead_id):
    waiting = traffic.waiting()
    # Asked on both sides, since a task may be requeued after its row is read, or be parked before.
    if is_about_to_resend(site):
        return False
    rows = [row for row in read_rows(site, dead_id, with_ended=False) if row["is_open"]]
    if is_about_to_resend(site):
        return False
    stranded = {row["tag"] for row in rows} | {row["id"] for row in rows}
    return all(row["is_stranded"] for row in rows) and all(
        stranded & {*order.tags, *order.tasks.values()} for order in waiting
    )


def note_crashes(site):
    for log in site.top.glob("*.log"):
        for line in processes.crashes(log):
            site.history.add("crash", host=log.stem, detail=line)


def note_late_deaths(site):
    """A gateway whose fetch launcher was killed exits only when it next needs that process."""
    for host in {fault["host"] for fault in site.history.of("fault") if fault["name"] == "kill-gateway"}:
        log = (site.top / f"{host}.log").read_text(errors="replace")
        for stamp in re.findall(r"^(\S+) payonce-gateway\S* fatal: the fetch launcher has died$", log, re.M):
            died = round(datetime.datetime.fromisoformat(stamp).timestamp() - site.history.epoch, 3)
            site.history.add("late_death", at=died, began=died, name="kill-gateway", lane="host", host=host)


def run(site, seed, names, seconds, sdk, density):
    history, chance = site.history, random.Random(seed)
    history.add(
        "run",
        seed=seed,
        faults=sorted(names),
        seconds=seconds,
        lease=site.lease,
        lanes=sorted({faults.FAULTS[name].lane for name in names}),
        ways=[name for name, way in WAYS.items() if site.has(way)],
        epoch=history.epoch,
        sdk=bool(sdk),
        density=density,
        callbacks=site.has_callbacks,
        lossless=site.is_lossless,
        **site.facts(),
    )
    site.create()
    register_ways()
    traffic = Traffic(
        site,
        [clients.Client(site, None, "ann", sdk), clients.Client(site, None, "bob")],
        random.Random(f"{seed} traffic"),
    )
    make_past(site, traffic)
    old_tags = tasks_of(site, [tag for order in traffic.old for tag in order.tags])
    in_background(lambda: watch_old_rows(site, old_tags))
    for host in site.add_host("north"), site.add_host("south"):
        host.wait_until_ready()
    site.cluster.build_standby()
    if site.is_lossless:
        site.cluster.make_synchronous()
    balancer = Balancer(history, site.hosts)
    for client in traffic.clients:
        client.balancer = balancer
    processes.wait(lambda: balancer.ready, "a gateway")
    if site.is_wide:
        processes.wait(
            lambda: (
                not site.db.ask(f"""SELECT FROM payonce.generation_task WHERE
            purged_at IS NULL AND finished_at < now() - interval '{CONTENT_DAYS} days'""")
            ),
            "retention",
        )
        processes.wait(traffic.repeat_expired(), "the expired orders")
    traffic.abandon_takes()
    processes.wait(traffic.take_samples(), "the first samples")
    if site.has_pairs:
        traffic.lose_vendor()

    history.add("phase", name="faults")
    orders = in_background(traffic.run)
    in_background(lambda: callbacks.run(site))
    for watch in watch_limits, watch_requeues, watch_detached, watch_policies:
        in_background(lambda watch=watch: watch(site))
    lanes = [in_background(lane) for lane in faults.lanes(site, seed, names, seconds, density)]
    time.sleep(seconds)
    for lane in lanes:
        lane.result(timeout=2 * DEADLINE)

    history.add("phase", name="healing")
    faults.release_holds(site)
    for host in site.hosts:
        if not host.is_running():
            history.add("crash", host=host.name, detail=f"exit {host.supervisor.returncode}")
            host.start()
        host.wait_until_ready()
    processes.wait(lambda: have_reported(site), "both hosts to replay their receipts")
    # If all refused requests were in flight on the destroyed host, none would ever fail.
    if site.is_wide and not await_refusal(site):
        # Kills may have parked or ended all of them.
        traffic.place_special("sql", "claude", is_refused=True)
        await_refusal(site)
    # The verdict excuses results that only the destroyed disk has, so there should be few.
    processes.poll(lambda: not has_backlog(site), 3 * site.lease, interval=0.2)
    dead = chance.choice(site.hosts)
    dead_id, began = dead.id(), history.now()
    history.add(
        "fault", name="destroy-host", lane="host", host=dead.name, began=began, senders=faults.senders(dead.destroy())
    )
    balancer.remove(dead)
    traffic.is_closed.set()
    orders.result()

    history.add("phase", name="finishing")
    traffic.is_final.set()
    processes.poll(lambda: is_finished(site, traffic, dead_id), DEADLINE, interval=0.5)
    for row in read_rows(site, dead_id, with_ended=True):
        history.add("row", **row)
    for row in site.db.ask(SPEND) if site.has_pairs else ():
        history.add("spend", **row)
    for job in site.db.ask(application.ENDED_JOBS) if site.has_application else ():
        history.add("job", **job)
    for row in site.db.ask("SELECT why FROM payonce.incarnation WHERE why <> 'first'"):
        history.add("barrier", **row)
    note_crashes(site)
    note_late_deaths(site)
    history.add("phase", name="done")
