"""No statement reads or changes a bystander's tasks.

Real traffic runs under auto_explain, beside 5,000 ended and 5,000 pending tasks of another customer.  So a new statement is
covered without being named here.  The first pass has the plans of empty tables, and the second those after ANALYZE.
"""

import concurrent.futures
import http.client
import json
import re
import shutil
import unittest
import uuid
from typing import Any

from harness import installation, plans, postgres, processes, vendor_batch_rig
from harness.testcase import TestCase
from mocks.server import Scripted

BALLAST, MOST_ROWS, LARGE = 5000, 1500, 1600
# What may exceed MOST_ROWS: a pattern for the function and the statement, and the reason.
ALLOWED = {
    "count_open: ": "`status` counts the open tasks, up to 10,000 of a kind",
    ": SELECT g.kind, g.reason, g.tasks": "`status` counts the deferred tasks",
}
# Functions that each pass must reach, or its traffic has stopped covering a path.
REACHED = """add_task api_jobs_json api_list batch_limit budget_load call_advance defer_portion emit_job_end mark_carrier
    cancel_job job_status queue_head run_used settle wake_portion withdraw"""


class Site(vendor_batch_rig.Site):
    def common_settings(self) -> str:
        self.endpoint = Scripted(lambda _: (204, {}, ""))
        return f"""database = "{self.cluster.conninfo("service")}"
            worker_path = "{self.top}/bin/payonce-worker"  providers = {{"{self.top}/providers/*.conf"}}
            provider openai_chat {{ base = "{self.server.url}/v1"  batch {{ {self.batch_keys} }} }}
            provider replicate {{ base = "{self.vendor.url}/v1"  ca_file = "{self.vendor.certificate}"
                hosts = {{}}  key_hosts = {{}}  submit {{ header = {{'X-Task: {{task}}'}} }} }}
            kind chat {{ provider = openai_chat  model = "gpt-4o"  concurrency = 2 }}
            kind picture {{ provider = replicate  model = "black-forest-labs/flux-schnell"  concurrency = 1 }}
            client ann {{ kinds = {{chat, picture}} }}
            webhook shop {{ url = "{self.endpoint.url}"  events = {{task.succeeded, job.ended}} }}
            budget all {{ limit = 1000  per = month }}
            budget member {{ limit = 100  per = month  of = {{"customer:*"}} }}"""

    def open(self) -> None:
        self.create()
        for name in "openai_chat", "replicate":
            shutil.copy(vendor_batch_rig.SOURCES / f"etc/providers.d/{name}.conf", self.top / "providers")
        self.log = plans.Log(self.cluster.primary, ["service", "gateway"])
        self.work = processes.directory(self.top / "work")
        self.host = installation.Host(self, "one")
        self.host.write_secret("webhook-shop", "whsec_" + "A" * 32)
        self.key = self.host.payonce("gateway", "--add", "ann")[1].split("again: ")[1].split()[0]
        self.hosts.append(self.host)
        self.host.start()
        self.host.wait_until_ready()
        self.app = postgres.Session(self.cluster.conninfo("service"))


def http_call(path: str, body: Any = None, **headers: str) -> Any:
    connection = http.client.HTTPConnection("127.0.0.1", site.host.port, timeout=120)
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    headers |= {"authorization": f"Bearer {site.key}", "content-type": "application/json"}
    connection.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body), headers)
    response = connection.getresponse()
    text = response.read()
    connection.close()
    assert response.status < 300, (path, text)
    return json.loads(text)


def api(path: str, body: Any = None) -> Any:
    return http_call("/payonce/v1" + path, body, idempotency_key=uuid.uuid4().hex)


def chat(name: str) -> dict[str, Any]:
    return {"model": "gpt-4o", "max_tokens": 100, "messages": [{"role": "user", "content": f"row:{name}"}]}


def chain(name: str, length: int, **first: str) -> dict[str, Any]:
    steps = {f"s{n}": {"kind": "chat", "input": chat(name), "after": [f"s{n - 1}"]} for n in range(1, length)}
    return {"steps": {"s0": {"kind": "chat", "input": chat(name), **first}, **steps}}


def wait_for_none(condition: str) -> None:
    query = (
        f"SELECT FROM payonce.generation_task WHERE kind IN ('chat', 'picture', 'webhook-shop') AND {condition} LIMIT 1"
    )
    processes.wait(lambda: not site.db.rows(query), f"no task with {condition}")


def wait_for_rest() -> None:
    processes.wait(lambda: not site.db.rows("SELECT FROM payonce.wakeup"), "the wakeups")
    wait_for_none("(status IN ('RUNNING', 'SUBMITTED') OR status = 'PENDING' AND (due OR reason = 'reserved'))")


def order_and_cancel(name: str) -> None:
    """None of this is bought, since it is scheduled or its customer has a limit of 0."""
    sql = site.app.execute
    task = sql("SELECT payonce.enqueue('chat', %s, dedupe_key => %s, run_at => now() + '1 day')", chat(name), name)
    sql("SELECT payonce.enqueue('chat', %s, dedupe_key => %s)", chat(name), name)
    sql("SELECT payonce.enqueue('chat', %s, after => ARRAY[%s::bigint])", chat(name), task)
    sql("SELECT payonce.cancel(%s)", task)
    sql("SELECT payonce.estimate('chat', %s)", chat(name))
    job = sql("SELECT payonce.enqueue_job(%s, %s, 'broke')", chain(name, 2), f"job {name}")
    sql("SELECT payonce.estimate_job(%s)", chain(name, 2))
    sql("SELECT payonce.job_status(%s)", job)
    sql("SELECT payonce.cancel_job(%s)", job)
    task = api("/tasks", {"kind": "chat", "input": chat(name), "customer": "broke"})["id"]
    job = api("/jobs", chain(name, 2) | {"customer": "broke"})["id"]
    for path in f"/tasks/{task}", f"/jobs/{job}":
        api(path)
        api(path + "/cancel", {})
    wait_for_none("cancel_requested_at IS NOT NULL AND finished_at IS NULL")
    api(f"/tasks/{task}/retry", {})
    api(f"/jobs/{job}/retry", {})
    api("/estimate", {"kind": "chat", "input": chat(name)})
    api("/tasks")
    api(f"/tasks?job_id={job}")


def buy(name: str) -> None:
    job = api("/jobs", chain(name, 2))["id"]
    api(f"/jobs/{job}?wait=100")
    http_call("/v1/chat/completions", chat(name))
    for attempt in "first", "rerun":
        http_call("/v1/chat/completions", chat(name), idempotency_key=name)
        http_call(f"/run/{name}/{attempt}/openai/v1/chat/completions", chat(name))
        site.db.execute("SELECT payonce.run_limit(dedupe_key, 5) FROM payonce.job WHERE dedupe_key ~ '^payonce-run'")
        http_call(f"/run/{name}/{attempt}/openai/v1/chat/completions", chat(attempt))


def queue_at_full_kind() -> None:
    def submit(number: int) -> None:
        path = "/v1/models/black-forest-labs/flux-schnell/predictions"
        http_call("/v1/predictions/" + http_call(path, {"input": {"prompt": f"tag{number} takes=0.2"}})["id"])

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(submit, range(3)))


def run_batches(name: str) -> None:
    site.host.payonce(*site.command("chat", name, ["a", "b"], "--max-spend", "5"))
    site.host.payonce(*site.command("chat", name, ["a", "c"], "--max-spend", "6", "--half-price"))


def meet_limit(name: str) -> None:
    """A job that the statistics do not know is stopped by its own limit, and then by its customer's."""
    site.host.payonce(*site.command("chat", name, ["a"], "--customer", name))
    job = site.db.execute("SELECT job_id FROM payonce.generation_task WHERE customer = %s", name)
    order = f"SELECT count(payonce.enqueue('chat', %s, customer => %s, job_id => {job}))"
    site.app.execute("SELECT payonce.batch_limit(%s, 0)", job)
    site.db.execute(f"{order} FROM generate_series(1, {LARGE})", chat(name), name)
    wait_for_rest()
    # This wakes nothing, so the large job buys just one new task.
    site.db.execute("UPDATE payonce.budget SET hard = 5 WHERE job_id = %s", job)
    site.app.execute(order, chat(name), name)
    wait_for_rest()
    site.app.execute("SELECT payonce.set_customer_limit(%s, 0)", name)
    wait_for_rest()
    assert site.bills[name] == 1


def add_ballast() -> None:
    """The ended tasks come first.  Each has the rows of a job, a parent, a call and an API client."""
    site.db.execute(f"""SET LOCAL session_replication_role = replica;
        WITH jobs AS (INSERT INTO payonce.job (dedupe_key) SELECT 'old' || generate_series(1, {BALLAST}) RETURNING id),
        ended AS (INSERT INTO payonce.generation_task (job_id, step, customer, kind, provider, model, status, input, result,
                dedupe_key, remote_request_id, submit_started_at, finished_at, cost_actual, currency)
            SELECT id, 'a', 'bystander', 'chat', 'openai_chat', 'gpt-4o', 'SUCCEEDED', '{{}}', '{{}}',
                'old' || id, 'old' || id, now(), now(), 0.0001, 'USD' FROM jobs RETURNING id, job_id),
        calls AS (INSERT INTO payonce.call (task_id, client, fingerprint, is_answered) SELECT id, 'bob', id, true FROM ended),
        events AS (INSERT INTO payonce.task_event (task_id, attempt, to_status) SELECT id, 1, 'SUCCEEDED' FROM ended),
        parents AS (INSERT INTO payonce.task_dep SELECT id, id - 1, 1 FROM ended OFFSET 1),
        owners AS (INSERT INTO payonce.api_job SELECT job_id, 'bob' FROM ended)
        INSERT INTO payonce.api_task SELECT id, 'ann' FROM ended;
        INSERT INTO payonce.generation_task (customer, kind, input, turn)
        SELECT 'bystander', 'unserved', '{{}}', generate_series(1, {BALLAST})""")


class Statements(TestCase):
    def check(self, name: str) -> None:
        site.log.skip()
        order_and_cancel(name)
        buy(name)
        queue_at_full_kind()
        run_batches(name)
        site.host.payonce("status")
        job = api("/jobs", chain(name, 100) | {"customer": "broke"})["id"]
        api(f"/jobs/{job}")
        api(f"/jobs/{job}/cancel", {})
        meet_limit(f"{name}-large")
        executions = site.log.read()
        worst = {e.name: e for e in sorted(executions, key=lambda e: e.rows) if e.rows > MOST_ROWS}
        faults = [e for e in worst.values() if not any(re.match(pattern, e.name) for pattern in ALLOWED)]
        self.assertFalse(len(faults), "".join(f"\n\n{e.rows} rows in {e.name}\n{e.scans}" for e in faults))
        self.assertEqual(set(REACHED.split()) - {e.name.partition(":")[0] for e in executions}, set())

    def test_every_statement(self) -> None:
        site.app.execute("SELECT payonce.set_customer_limit('broke', 0)")
        # PostgreSQL may keep the plan of a statement's sixth execution.
        for number in range(6):
            order_and_cancel(f"early{number}")
        for number in range(3):
            buy(f"early{number}")
        add_ballast()
        with self.subTest("with the plans of empty tables"):
            self.check("young")
        site.db.execute("ANALYZE")
        with self.subTest("after ANALYZE"):
            self.check("analyzed")


if __name__ == "__main__":
    site = Site("interval = 0.1")
    try:
        site.open()
        unittest.main(warnings="ignore")
    finally:
        site.close(keep=False)
