"""What the task API's operations read, counted in pages, and when a wait asks again."""

import itertools
import json
import random
import unittest

from harness.installation import temporary
from harness.testcase import TestCase

HISTORY = 6000
CALL = "payonce.api_call(%s, %s, NULL, NULL, NULL, '', %s, %s, %s, %s, '{}', NULL, true)"
PAGES = "SELECT sum(pg_stat_get_xact_blocks_fetched(oid)) FROM pg_class WHERE "
ALL = "relnamespace = 'payonce'::regnamespace"
LARGE_VALUES = "oid = (SELECT reltoastrelid FROM pg_class WHERE oid = 'payonce.generation_task'::regclass)"
FILE = {"output": 1, "artifacts": [{"path": "/artifacts/1.1/0.png", "type": "image/png"}]}
# The columns that each status requires.
COLUMNS = {
    "WAITING": "parent_count = 1",
    "PENDING": "priority = 100",
    "RUNNING": "lease_owner = 'host', lease_token = 1, lease_expires_at = now()",
    "SUBMITTED": "submit_started_at = now(), submitted_at = now(), provider = 'p', remote_request_id = id",
    "OUTCOME_UNKNOWN": "submit_started_at = now(), provider = 'p', parked_at = now(), reason = 'no_answer'",
    "SUCCEEDED": f"finished_at = now(), result = '{json.dumps(FILE)}'",
    "FAILED": "finished_at = now(), reason = 'failed'",
    "CANCELED": "finished_at = now(), reason = 'canceled'",
}
keys = itertools.count()


def call(operation, body=None, number=None, client="ann", file=None, key=None):
    text = body if isinstance(body, str) else json.dumps(body or {})
    if key is None and "dedupe_key" not in text:
        key = str(next(keys))
    return db.rows(f"SELECT * FROM {CALL}", operation, client, number, file, text, key)[0]


def api(*args, **options):
    row = call(*args, **options)
    assert row["state"] is None, row
    return row["body"]


def put(task, status):
    db.execute(f"""SET LOCAL session_replication_role = replica;
        UPDATE payonce.generation_task SET status = '{status}', {COLUMNS[status]} WHERE id = {task};
        SET LOCAL session_replication_role = origin""")


def pages(relations, *args, **options):
    """Of the second call, since the first one plans its statements."""
    api(*args, **options)
    before = int(db.execute(PAGES + relations))
    api(*args, **options)
    return int(db.execute(PAGES + relations)) - before


def add_history(client, kind, status, count):
    db.execute(f"""SET LOCAL session_replication_role = replica;
        WITH t AS (INSERT INTO payonce.generation_task (kind, input, status, result, finished_at)
            SELECT '{kind}', '{{}}', s, CASE s WHEN 'SUCCEEDED' THEN '{{}}'::jsonb END, CASE WHEN s <> 'PENDING' THEN now() END
            FROM generate_series(1, {count}), CAST('{status}' AS payonce.task_status) s RETURNING id)
        INSERT INTO payonce.api_task SELECT id, '{client}' FROM t;
        SET LOCAL session_replication_role = origin""")


class Case(TestCase):
    def setUp(self):
        db.execute("BEGIN")
        self.addCleanup(db.execute, "ROLLBACK")


class Inputs(Case):
    def test_no_read_loads_an_input(self):
        picture = {"z": 1, "image": random.Random(1).randbytes(100000).hex()}
        for status in COLUMNS:
            with self.subTest(status):
                job = api("createJob", {"steps": {"a": {"kind": "image", "input": picture}}})
                task = job["tasks"][0]["id"]
                put(task, status)
                self.assertEqual(pages(LARGE_VALUES, "getTask", number=task), 0)
                self.assertEqual(pages(LARGE_VALUES, "getJob", number=job["id"]), 0)
                self.assertEqual(pages(LARGE_VALUES, "listTasks"), 0)
                if status == "SUCCEEDED":
                    self.assertEqual(pages(LARGE_VALUES, "getFile", number=task, file=0), 0)
                db.execute("INSERT INTO payonce.call (task_id, client, fingerprint) VALUES (%s, 'ann', '')", task)
                before = db.execute(PAGES + LARGE_VALUES)
                poll = "payonce.call_access('ann', %s, '{}', NULL) o, payonce.call_saved('ann', o.object_task, '') s"
                self.assertEqual(db.execute(f"SELECT s.status FROM {poll}", task), status)
                self.assertEqual(db.execute(PAGES + LARGE_VALUES), before)
                db.execute("SELECT length(input::text) FROM payonce.generation_task WHERE id = %s", task)
                self.assertNotEqual(db.execute(PAGES + LARGE_VALUES), before)

    def test_a_parked_task_is_explained_as_in_the_view(self):
        task = api("createTask", {"kind": "image", "input": {}})["id"]
        put(task, "OUTCOME_UNKNOWN")
        explanation = api("getTask", number=task)["explanation"]
        self.assertIn("may have been sent and billed", explanation)
        self.assertEqual(explanation, db.execute("SELECT explanation FROM payonce.parked WHERE id = %s", task))

    def test_an_order_keeps_its_input_as_written(self):
        body = '{"input": {"x": 0}, "kind": "chat", "input": {"z": 1,  "a": "\\u00fc"}, "kind": "image", "dedupe_key": "k"}'
        task = api("createTask", body)
        self.assertEqual(task["kind"], "image")
        written = db.execute("SELECT input_json FROM payonce.generation_task WHERE id = %s", task["id"])
        self.assertEqual(written, '{"z": 1,  "a": "\\u00fc"}')
        self.assertEqual(api("createTask", body, key="k")["id"], task["id"])
        self.assertEqual(call("createTask", {"kind": "image", "input": {}}, key="k")["state"], "23505")

    def test_an_order_is_refused_for_its_own_fault(self):
        for body, message in [
            ("{}", '"kind" must name'),
            ('{"kind": "image"}', "input must be a JSON object, not NULL"),
            ('{"kind": "image", "input": null}', "input must be a JSON object, not null"),
            ('{"kind": "image", "input": [], "input": {}}', '"input" must be a JSON object'),
            ('{"kind": "image", "input": {}, "inputs": {}}', 'no member or parameter "inputs"'),
            ('{"kind": "image", "input": {}, "dedupe_key": " "}', "not an empty one"),
        ]:
            self.assertIn(message, call("createTask", body)["message"])


class Lists(Case):
    def test_a_list_reads_neither_the_history_nor_another_client_s_backlog(self):
        add_history("ann", "image", "FAILED", 3)
        add_history("ann", "image", "SUCCEEDED", HISTORY)
        add_history("bob", "image", "PENDING", HISTORY)
        for _ in "before ANALYZE", "after it":
            page = pages(ALL, "listTasks")
            for query, count in [
                *(({"status": status}, 0) for status in ("waiting", "pending", "running", "outcome_unknown")),
                ({"status": "failed"}, 3),
                ({"kind": "chat"}, 0),
                ({"kind": "chat", "status": "succeeded"}, 0),
            ]:
                with self.subTest(query):
                    self.assertEqual(len(api("listTasks", query)["tasks"]), count)
                    self.assertLess(pages(ALL, "listTasks", query), page)
            self.assertLess(pages(ALL, "listTasks", {"status": "pending"}, client="bob"), 3 * page)
            db.execute("ANALYZE payonce.generation_task, payonce.api_task")

    def test_the_pages_have_each_match_once_and_newest_first(self):
        chance = random.Random(2)
        kinds, statuses = ["chat", "image", "former"], ["PENDING", "SUCCEEDED", "FAILED"]
        for _ in range(80):
            add_history(
                chance.choice(["ann", "bob"]), chance.choice(kinds), chance.choice(statuses), chance.randint(1, 3)
            )
        tasks = db.rows("""SELECT id, kind, status FROM payonce.generation_task JOIN payonce.api_task ON task_id = id
            WHERE client = 'ann' ORDER BY id DESC""")
        for kind, status in itertools.product([None, *kinds], [None, *statuses]):
            wanted = {name: value for name, value in (("kind", kind), ("status", status)) if value}
            found, query = [], wanted | {"limit": "7"}
            while True:
                page = api("listTasks", query)
                found += [task["id"] for task in page["tasks"]]
                if not page["next"]:
                    break
                query["before"] = str(found[-1])
            self.assertEqual(found, [task["id"] for task in tasks if wanted.items() <= task.items()], wanted)


def read_waits(*waits):
    """The bodies of those that are over, by their positions."""
    numbered = [wait | {"n": n, "origin": ""} for n, wait in enumerate(waits)]
    return {row["n"]: row["body"] for row in db.rows("SELECT * FROM payonce.api_read_waits(%s)", json.dumps(numbered))}


def read_group(*jobs):
    query = "SELECT body FROM unnest(payonce.api_read_group('ann', NULL, NULL, '', %s, true)) body"
    return [row["body"] for row in db.rows(query, "{%s}" % ",".join(map(str, jobs)))]


class Waits(Case):
    def check(self, operation, number, *, is_own=True):
        """Both functions name it exactly if the operation no longer says that it runs."""
        what = "jobs" if operation == "getJob" else "tasks"
        response = api(operation, number=number)
        status = response["status"]
        query = "SELECT * FROM payonce.api_ended(ARRAY[%s::bigint], ARRAY[%s::bigint], '{}')"
        ended = db.rows(query, number, number)[0]
        self.assertEqual(ended[what] == [], status in ("WAITING", "PENDING", "RUNNING", "SUBMITTED"), status)
        if operation == "getJob":
            self.assertEqual(read_group(number, 999999), [response if is_own else None, None])
        brought = read_waits({what[:-1]: number, "client": "ann"})
        self.assertEqual(len(brought), len(ended[what]) if is_own else 1, status)
        if brought and operation == "getTask":
            self.assertEqual(json.dumps(brought[0]).replace("/payonce/v1", ""), json.dumps(response))
        return status

    def test_every_set_of_statuses(self):
        """An edit has dropped a step of each other status, and another owner has a task of every status."""
        statuses = db.text("SELECT unnest(enum_range(NULL::payonce.task_status))").split()
        self.assertCountEqual(statuses, COLUMNS)
        for size in range(1, len(statuses) + 1):
            for chosen in itertools.combinations(statuses, size):
                with self.subTest(chosen):
                    self.check_job(self.order_job(chosen), chosen)
                db.execute("ROLLBACK; BEGIN")

    def order_job(self, chosen):
        """A step's name is its status."""
        steps = {status: {"kind": "image", "input": {"prompt": status}} for status in COLUMNS}
        first = api("createJob", {"steps": steps}, key="sets")
        for task in first["tasks"]:
            put(task["id"], task["step"])
        api("createJob", {"steps": {status: steps[status] for status in chosen}}, key="sets")
        for status in COLUMNS:
            put(db.execute("SELECT payonce.enqueue('image', '{}', job_id => %s)", first["id"]), status)
        return first["id"]

    def check_job(self, job, chosen):
        shown = api("getJob", number=job)["tasks"]
        self.assertCountEqual([task["status"] for task in shown], chosen)
        combined = db.execute("SELECT payonce.combined_status(%s)", "{%s}" % ",".join(chosen))
        self.assertEqual(self.check("getJob", job), combined)
        for status in COLUMNS:
            found = db.rows("SELECT id FROM payonce.api_open_steps(%s, %s) id", job, f"{{{status}}}")
            wanted = [task["id"] for task in shown if task["status"] == status and not task["finished_at"]]
            self.assertEqual([row["id"] for row in found], wanted, status)

    def test_every_status_of_a_task(self):
        for status in COLUMNS:
            task = api("createTask", {"kind": "image", "input": {}}, key=status)["id"]
            put(task, status)
            self.assertEqual(self.check("getTask", task), status)

    def test_a_step_that_an_edit_has_dropped_does_not_count(self):
        steps = {name: {"kind": "image", "input": {"prompt": name}} for name in "ab"}
        job = api("createJob", {"steps": steps}, key="edited")
        put(job["tasks"][0]["id"], "SUCCEEDED")
        put(job["tasks"][1]["id"], "SUBMITTED")
        self.assertEqual(self.check("getJob", job["id"]), "RUNNING")
        api("createJob", {"steps": {"a": steps["a"]}}, key="edited")
        self.assertEqual(self.check("getJob", job["id"]), "SUCCEEDED")

    def test_only_the_client_s_own_further_task_counts(self):
        job = api("createJob", {"steps": {"a": {"kind": "image"}}})
        put(job["tasks"][0]["id"], "SUCCEEDED")
        db.execute("SELECT payonce.enqueue('image', '{}', job_id => %s)", job["id"])
        self.assertEqual(self.check("getJob", job["id"]), "SUCCEEDED")
        api("createTask", {"kind": "image", "input": {}, "job_id": job["id"]})
        self.assertEqual(self.check("getJob", job["id"]), "RUNNING")

    def test_an_order_by_sql(self):
        job = db.execute("SELECT payonce.enqueue_job(%s)", {"steps": {"a": {"kind": "image"}}})
        self.assertEqual(self.check("getJob", job, is_own=False), "RUNNING")
        db.execute("SELECT payonce.cancel_job(%s)", job)
        self.assertEqual(self.check("getJob", job, is_own=False), "CANCELED")

    def test_what_is_gone_has_ended(self):
        self.assertEqual(db.text("SELECT * FROM payonce.api_ended('{999999}', '{999998}', '{}')"), "{999999}|{999998}")
        gone = read_waits({"task": 999999, "client": "ann"}, {"job": 999998, "client": "ann"})
        self.assertEqual(gone, {0: None, 1: None})

    def test_an_announced_task_names_its_job_if_that_has_ended(self):
        job = api("createJob", {"steps": {name: {"kind": "image", "input": {"prompt": name}} for name in "ab"}})
        lone = api("createTask", {"kind": "image", "input": {}})["id"]
        for task, named in zip(job["tasks"], ([], [job["id"]]), strict=True):
            put(task["id"], "SUCCEEDED")
            ended = db.rows("SELECT * FROM payonce.api_ended('{}', '{}', %s)", f"{{{task['id']},{lone},999999}}")
            self.assertEqual(ended, [{"tasks": [], "jobs": named}])

    def test_a_large_job_is_left_to_its_operation(self):
        steps = [(f"s{n}", {"kind": "image", "input": {"prompt": str(n)}}) for n in range(33)]
        jobs = [api("createJob", {"steps": dict(steps[:size])})["id"] for size in (32, 33)]
        self.assertEqual([body and body["id"] for body in read_group(*jobs)], [jobs[0], None])

    def test_a_large_response_is_left_to_its_operation(self):
        task = api("createTask", {"kind": "image", "input": {}})["id"]
        put(task, "SUCCEEDED")
        db.execute(f"""SET LOCAL session_replication_role = replica; UPDATE payonce.generation_task
            SET result = '{json.dumps({"output": random.Random(1).randbytes(9000).hex()})}' WHERE id = {task}""")
        self.assertEqual(read_waits({"task": task, "client": "ann"}), {0: None})

    def test_a_new_wait_is_named_unless_its_client_has_ordered_the_task(self):
        own = api("createTask", {"kind": "image", "input": {}})["id"]
        by_sql = int(db.execute("SELECT payonce.enqueue('image', '{}')"))
        job = api("createJob", {"steps": {"a": {"kind": "image"}}})["id"]
        foreign = [{"task": by_sql, "client": "ann"}]
        for client in "bob", "ann b", "", None:
            foreign += [{"task": own, "client": client}, {"job": job, "client": client}]
        waits = *foreign, {"task": own, "client": "ann"}, {"job": job, "client": "ann"}
        self.assertEqual(read_waits(*waits), dict.fromkeys(range(len(foreign))))
        for task in own, by_sql:
            put(task, "SUCCEEDED")
        self.assertEqual([n for n, body in read_waits(*waits).items() if body], [len(foreign)])


if __name__ == "__main__":
    with temporary() as site:
        db = site.db
        site.create()
        db.execute("INSERT INTO payonce.kind (kind, provider, by_host) VALUES ('image', 'p', ''), ('chat', 'p', '')")
        unittest.main(warnings="ignore")
