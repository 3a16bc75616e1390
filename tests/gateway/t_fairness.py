"""A crowd at the gateway delays only itself, and a refusal names its cause.

The database is made slow, or stopped at a gate, for the orders of one customer and for lists.
"""

import http.client
import json
import re
import select
import signal
import threading
import unittest
import uuid

from harness import installation, processes, testcase
from harness.testcase import TestCase
from mocks.server import Scripted

LATER = {"kind": "chat", "input": {}, "run_at": "2999-01-01T00:00:00Z"}
# Such orders can share a statement.  Their kind is held, so they stay queued.
PLAIN = {"kind": "image", "input": {}}
# Its customer has a limit of 0, so it stays queued.
JOB = {"steps": {"a": {"kind": "picture", "input": {"prompt": "a"}}}, "customer": "broke"}
PROBES = """
    CREATE SEQUENCE public.gate MINVALUE 0;
    CREATE SEQUENCE public.job_reads;
    CREATE SEQUENCE public.task_reads;
    CREATE SEQUENCE public.wait_polls;
    CREATE SEQUENCE public.wait_reads;
    CREATE SEQUENCE public.operations;
    CREATE SEQUENCE public.order_groups;
    CREATE SEQUENCE public.ignores_polls MINVALUE 0;
    CREATE TABLE public.ordered (customer text, commit text, prepared bigint, channels bigint);
    CREATE TABLE public.estimate (began_at timestamptz);
    CREATE FUNCTION public.pass_gate() RETURNS void LANGUAGE plpgsql AS $$ BEGIN
        WHILE (SELECT last_value FROM public.gate) = 1 LOOP PERFORM pg_sleep(0.01); END LOOP;
    END $$;
    CREATE FUNCTION public.delay_order() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        PERFORM public.pass_gate(), pg_sleep(split_part(NEW.customer, ' ', 2)::float);
        RETURN NEW;
    END $$;
    CREATE TRIGGER delay_order BEFORE INSERT ON payonce.generation_task
        FOR EACH ROW WHEN (NEW.customer LIKE 'crowd %') EXECUTE FUNCTION public.delay_order();
    CREATE FUNCTION public.note_order() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
        INSERT INTO public.ordered SELECT NEW.customer, current_setting('synchronous_commit'),
            (SELECT count(*) FROM pg_prepared_statements), (SELECT count(*) FROM pg_listening_channels() c
            WHERE c = 'payonce_done') WHERE TG_OP = 'INSERT' OR NEW.submit_started_at IS NOT NULL;
        RETURN NULL;
    END $$;
    CREATE CONSTRAINT TRIGGER note_order AFTER INSERT OR UPDATE OF submit_started_at ON payonce.generation_task
        INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION public.note_order();
    SELECT payonce.set_customer_limit('broke', 0)"""
# A statement that each of these functions runs first.
HOOKS = {
    "api_list": "PERFORM public.pass_gate();",
    "api_estimate": "INSERT INTO public.estimate VALUES (now());",
    "api_jobs_json": "PERFORM nextval('public.job_reads');",
    "api_row_json": "PERFORM nextval('public.task_reads');",
    "api_need_object": "PERFORM nextval('public.operations');",
    "api_order_group": "PERFORM nextval('public.order_groups');",
    "api_read_waits": "PERFORM nextval('public.wait_reads');",
    "api_ended": """PERFORM nextval('public.wait_polls');
        IF (SELECT last_value FROM public.ignores_polls) = 1 THEN p_tasks := '{}'; p_jobs := '{}'; END IF;""",
}


def send(path, body=None, client="ann", **headers):
    """Sends a request, and returns without its response."""
    connection = http.client.HTTPConnection("127.0.0.1", host.port, timeout=120)
    if not re.match("/v1/|/healthz|/readyz", path):
        path = "/payonce/v1" + path
    headers |= {"authorization": "Bearer " + site.keys[client], "content-type": "application/json"}
    if path.endswith(("/tasks", "/jobs")) and "dedupe_key" not in (body or {}):
        headers |= {"idempotency-key": uuid.uuid4().hex}
    if path.endswith("/attachments"):
        path += "?customer=ann"
    data = json.dumps(body) if isinstance(body, dict) else body
    connection.request("GET" if body is None else "POST", path, data, headers)
    return connection


def receive(connection):
    response = connection.getresponse()
    response.text = response.read().decode()
    response.json = json.loads(response.text) if response.text.startswith("{") else None
    connection.close()
    return response


def call(*args, **options):
    response = receive(send(*args, **options))
    assert response.status < 300, (args, response.text)
    return response.json


def chat(client="ann", padding=0, **headers):
    content = f"tag{uuid.uuid4().int % 10**9} " + "x" * padding
    body = {"model": "gpt-4o-mini", "messages": [{"role": "user", "content": content}]}
    return send("/v1/chat/completions", body, client, **headers)


def is_answered(connection):
    return bool(select.select([connection.sock], [], [], 0)[0])


def count(sequence):
    return int(db.execute(f"SELECT last_value + is_called::int FROM public.{sequence}"))


def set_gate(is_closed):
    db.execute("SELECT setval('public.gate', %s)", int(is_closed))


def await_gate():
    processes.wait(lambda: db.rows("SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'"), "a call at the gate")


def connections():
    return len(db.rows("SELECT FROM pg_stat_activity WHERE usename = 'gateway'"))


def disconnect():
    db.execute("SELECT count(pg_terminate_backend(pid, 60000)) FROM pg_stat_activity WHERE usename = 'gateway'")


def restart(settings):
    host.signal()
    host.supervisor.wait()
    site.settings = settings
    host.configure()
    host.start()
    host.wait_until_ready()


def refusals():
    return int(re.search(r"(?m)^payonce_gateway_overloaded_total (\d+)$", host.payonce("metrics")[1])[1])


class Case(TestCase):
    def setUp(self):
        self.log_start = host.log.stat().st_size
        self.addCleanup(set_gate, False)

    def log(self):
        return host.log.read_bytes()[self.log_start :].decode()

    def crowd(self, size, seconds, order=LATER):
        """Orders that take so long each.  The first is held at the gate, and the others wait behind it."""
        self.customer = f"crowd {seconds} {self.id()}"
        set_gate(True)
        crowd = [send("/tasks", order | {"customer": self.customer})]
        await_gate()
        return crowd + [send("/tasks", order | {"customer": self.customer}) for _ in range(size - 1)]

    def transactions(self):
        """How many of the crowd's orders each one had."""
        query = "SELECT count(*) AS n FROM payonce.generation_task WHERE customer = %s GROUP BY created_at"
        return [row["n"] for row in db.rows(query, self.customer)]


class Turns(Case):
    def test_reads_are_not_in_front_of_orders_and_paid_calls(self):
        call("/tasks")
        set_gate(True)
        reads = [send("/tasks")]
        await_gate()
        reads += [send("/tasks") for _ in range(60)]
        reads += [send("/estimate", LATER | {"input": {"text": "x" * size}}) for size in (1, 100000)]
        task = call("/tasks", LATER)["id"]
        call("/tasks", LATER | {"input": {"text": "x" * 100000}})
        self.assertEqual(receive(chat()).status, 200)
        self.assertEqual(call(f"/tasks/{task}/cancel", {})["status"], "CANCELED")
        call("/readyz")
        self.assertFalse(any(map(is_answered, reads)))
        reads.append(send(f"/tasks/{task}"))
        set_gate(False)
        responses = [receive(read) for read in reads]
        self.assertEqual({response.status for response in responses}, {200})
        self.assertEqual(responses[-1].json["status"], "CANCELED")

    def test_other_clients_and_operations_overtake_a_crowd(self):
        crowd = self.crowd(60, 0.05)
        others = [send("/tasks", LATER, "bob"), send("/jobs", JOB), chat("bob"), chat()]
        call("/healthz")
        set_gate(False)
        order, job, *chats = map(receive, others)
        tasks = [order.json["id"], job.json["tasks"][0]["id"], *(int(r.headers["x-payonce-task"]) for r in chats)]
        ordered = [receive(connection).json["id"] for connection in crowd]
        self.assertEqual(len(set(ordered)), 60)
        self.assertLess(sum(task < max(tasks) for task in ordered), 20)
        # A quarter of a second has room for no more, so neither does the lease wait longer.
        self.assertLessEqual(max(self.transactions()), 6)
        self.assertEqual(sum(self.transactions()), 60)

    def test_slow_paid_calls_are_each_bought_once(self):
        self.customer = f"crowd 0.1 {self.id()}"
        crowd = [chat(**{"idempotency-key": f"slow{n}", "x-payonce-customer": self.customer}) for n in range(12)]
        self.assertEqual({receive(connection).status for connection in crowd}, {200})
        self.assertLessEqual(max(self.transactions()), 3)
        self.assertEqual(sum(self.transactions()), 12)

    def test_a_lone_burst_shares_transactions(self):
        crowd = self.crowd(100, 0)
        call("/healthz")
        set_gate(False)
        self.assertEqual({receive(connection).status for connection in crowd}, {201})
        self.assertLess(len(self.transactions()), 50)

    def test_large_estimates_do_not_pile_up_in_one_transaction(self):
        db.execute("DELETE FROM public.estimate")
        set_gate(True)
        reads = [send("/tasks")]
        await_gate()
        reads += [send("/estimate", LATER | {"customer": "x" * 1100000}) for _ in range(8)]
        call("/tasks", LATER)
        set_gate(False)
        self.assertEqual({receive(read).status for read in reads}, {200})
        transactions = db.rows("SELECT count(*) AS n FROM public.estimate GROUP BY began_at")
        self.assertLessEqual(max(row["n"] for row in transactions), 2)

    def test_a_read_sees_what_was_acknowledged(self):
        for _ in range(20):
            path = f"/tasks/{call('/tasks', LATER)['id']}"
            self.assertEqual(call(path)["status"], "PENDING")
            call(path + "/cancel", {})
            self.assertEqual(call(path)["status"], "CANCELED")


class Groups(Case):
    def release(self):
        call("/healthz")
        set_gate(False)

    def test_a_burst_shares_statements_and_is_durable(self):
        crowd = self.crowd(100, 0, PLAIN)
        groups = count("order_groups")
        self.release()
        responses = [receive(connection) for connection in crowd]
        self.assertEqual({(r.status, r.headers["Location"] == r.json["url"]) for r in responses}, {(201, True)})
        self.assertEqual(len({response.json["id"] for response in responses}), 100)
        self.assertIn(count("order_groups") - groups, range(4, 50))
        commits = db.rows("SELECT commit, count(*) FROM public.ordered WHERE customer = %s GROUP BY 1", self.customer)
        self.assertEqual(commits, [{"commit": "on", "count": 100}])

    def test_each_caller_gets_its_own_task_or_error(self):
        crowd = self.crowd(1, 0, PLAIN)
        earlier = {"dedupe_key": self.id(), "customer": "earlier"}
        orders = [{"customer": str(n)} for n in range(40)]
        orders[3:3] = earlier, earlier, {"priority": -1}, {"input": 5}, {"kind": "none"}, {"colour": "red"}
        crowd += [send("/tasks", PLAIN | order, "bob" if n % 7 == 6 else "ann") for n, order in enumerate(orders)]
        self.release()
        responses = [receive(connection) for connection in crowd][1:]
        for order, response in zip(orders, responses, strict=True):
            expected = (201, order["customer"]) if "customer" in order else (400, None)
            self.assertEqual((response.status, response.json.get("customer")), expected, response.text)
        self.assertEqual(responses[3].json["id"], responses[4].json["id"])
        self.assertEqual(receive(send(f"/tasks/{responses[13].json['id']}")).status, 404)
        call(f"/tasks/{responses[13].json['id']}", client="bob")

    def test_reads_of_jobs_share_statements(self):
        own, other = [call("/jobs", JOB)["id"] for _ in range(40)], call("/jobs", JOB, "bob")["id"]
        set_gate(True)
        held = send("/tasks")
        await_gate()
        reads = [send(f"/jobs/{job}") for job in (*own[:3], other, 999999999, *own[3:])]
        statements = count("job_reads")
        self.release()
        responses = [receive(read) for read in (held, *reads)][1:]
        self.assertEqual([responses.pop(3).status for _ in range(2)], [404, 404])
        self.assertEqual([(r.status, r.json["id"]) for r in responses], [(200, job) for job in own])
        self.assertLess(count("job_reads") - statements, 20)

    def test_another_client_overtakes_a_crowd_of_groups(self):
        """Each of its groups uses up a transaction's time, and the skipped ones stay groups."""
        crowd = self.crowd(200, 0.01, PLAIN)
        others = [send("/tasks", PLAIN, "bob") for _ in range(10)]
        self.release()
        last = max(receive(connection).json["id"] for connection in others)
        ordered = [receive(connection).json["id"] for connection in crowd]
        self.assertLessEqual(sum(task < last for task in ordered), 65)
        self.assertEqual(max(self.transactions()), 32)
        self.assertEqual(sum(self.transactions()), 200)


class Poolers(Case):
    def order_and_wait(self):
        """Returns the state of each session that has ordered or marked a task."""
        for _ in range(3):
            task = call("/tasks", PLAIN | {"customer": self.id()})["id"]
            reads = count("wait_reads")
            wait = send(f"/tasks/{task}?wait=300")
            processes.wait(lambda reads=reads: count("wait_reads") > reads, "the wait to begin")
            db.execute("SELECT payonce.cancel(%s)", task)
            self.assertEqual(receive(wait).json["status"], "CANCELED")
            self.assertEqual(receive(chat(**{"x-payonce-customer": self.id()})).status, 200)
        return db.rows("SELECT prepared, channels FROM public.ordered WHERE customer = %s", self.id())

    def test_direct_connections_prepare(self):
        sessions = self.order_and_wait()
        self.assertEqual([session["prepared"] > 0 for session in sessions], [True] * 9)

    def test_a_pooled_session_keeps_nothing(self):
        testcase.need_programs("pgbouncer")
        port, ini = processes.free_port(), site.top / "pgbouncer.ini"
        ini.write_text(
            f"[databases]\npayonce = {site.cluster.address} user=postgres\n[pgbouncer]\nlisten_addr = 127.0.0.1\n"
            f"listen_port = {port}\nauth_type = any\npool_mode = transaction\ndefault_pool_size = 1\nunix_socket_dir =\n"
        )
        pooler = processes.start("pgbouncer", "-q", ini)
        self.addCleanup(pooler.wait)
        self.addCleanup(pooler.send_signal, signal.SIGKILL)
        processes.wait(lambda: processes.listens(port), "PgBouncer")
        self.addCleanup(restart, site.settings)
        restart(site.settings.replace(site.cluster.address, f"host=127.0.0.1 port={port}"))
        self.assertEqual(self.order_and_wait(), [{"prepared": 0, "channels": 0}] * 9)


class Connections(Case):
    def setUp(self):
        super().setUp()
        self.addCleanup(self.reconnect)

    def reconnect(self):
        """Leaves the gateway with its first connection, and a working one for reads."""
        disconnect()
        # Quick reads alone would not make it notice that the first one is gone.
        call("/tasks", LATER)
        query = "SELECT query FROM pg_stat_activity WHERE usename = 'gateway' ORDER BY backend_start OFFSET 1"
        processes.wait(lambda: call("/tasks?limit=1") and "api_call" in str(db.rows(query)), "a connection for reads")

    def limit(self, number):
        db.execute(f"ALTER ROLE gateway CONNECTION LIMIT {number}")
        self.addCleanup(db.execute, "ALTER ROLE gateway CONNECTION LIMIT -1")

    def begin_wait(self):
        """Returns its task's path and its connection."""
        self.reconnect()
        path = f"/tasks/{call('/tasks', LATER)['id']}"
        polls = count("wait_polls")
        wait = send(path + "?wait=300")
        processes.wait(lambda: count("wait_polls") > polls, "the wait to begin")
        return path, wait

    def test_reads_give_the_last_connection_to_orders(self):
        path, wait = self.begin_wait()
        self.limit(1)
        db.execute("""SELECT pg_terminate_backend((SELECT pid FROM pg_stat_activity
            WHERE usename = 'gateway' ORDER BY backend_start LIMIT 1), 60000)""")
        call(path + "/cancel", {})
        self.assertEqual(receive(wait).json["status"], "CANCELED")

    def test_a_reload_needs_no_third_connection(self):
        path, wait = self.begin_wait()
        self.limit(2)
        host.payonce("reload")
        processes.wait(lambda: "it serves" in self.log(), "the new server")
        call(path + "/cancel", {})
        self.assertEqual(receive(wait).json["status"], "CANCELED")

    def test_a_read_does_not_end_a_login_whose_password_has_changed(self):
        rules = site.cluster.primary.data / "pg_hba.conf"
        db.execute("ALTER ROLE gateway PASSWORD 'unchecked'")
        self.addCleanup(db.execute, "SELECT pg_reload_conf()")
        self.addCleanup(rules.write_text, rules.read_text())
        rules.write_text("local all gateway scram-sha-256\n" + rules.read_text())
        db.execute("SELECT pg_reload_conf()")
        disconnect()
        path = f"/tasks/{call('/tasks', LATER)['id']}"
        db.execute("ALTER ROLE gateway PASSWORD 'changed'")
        self.addCleanup(db.execute, "ALTER ROLE gateway PASSWORD 'unchecked'")
        processes.wait(lambda: call(path) and "authentication failed" in self.log(), "the refusal")
        call(path + "/cancel", {})
        self.assertNotIn("is replaced", self.log())

    def test_one_connection_is_enough(self):
        self.limit(1)
        disconnect()
        path = f"/tasks/{call('/tasks', LATER)['id']}"
        wait = send(path + "?wait=100")
        self.assertEqual(call(path)["status"], "PENDING")
        call("/tasks", LATER | {"input": {"text": "x" * 100000}})
        call("/attachments", b"x" * (3 << 20))
        self.assertEqual(receive(chat(padding=1500000)).status, 200)
        call(path + "/cancel", {})
        self.assertEqual(receive(wait).json["status"], "CANCELED")
        db.execute("ALTER ROLE gateway CONNECTION LIMIT -1")
        processes.wait(lambda: call(path) and connections() > 1, "reads to get their connection back")


class Waits(Case):
    def test_a_wait_reads_its_job_only_at_the_end(self):
        jobs = [call("/jobs", JOB)["id"] for _ in range(30)]
        reads = count("job_reads")
        waits = [send(f"/jobs/00{job}?wait=300") for job in jobs]
        self.await_polls()
        self.assertEqual(count("job_reads"), reads)
        db.execute("SELECT payonce.cancel_job(%s)", jobs[0])
        self.assertEqual(receive(waits[0]).json["status"], "CANCELED")
        self.assertEqual(count("job_reads"), reads + 1)
        self.assertFalse(any(map(is_answered, waits[1:])))
        for wait in waits:
            wait.close()

    def await_polls(self):
        polls = count("wait_polls")
        processes.wait(lambda: count("wait_polls") >= polls + 2, "the wait to be polled")

    def test_a_wait_reads_its_task_only_at_the_end(self):
        task = call("/tasks", LATER)["id"]
        reads = count("task_reads")
        wait = send(f"/tasks/00{task}?wait=300")
        self.await_polls()
        self.assertEqual(count("task_reads"), reads)
        db.execute("SELECT payonce.cancel(%s)", task)
        self.assertEqual(receive(wait).json["status"], "CANCELED")
        self.assertEqual(count("task_reads"), reads + 1)

    def test_a_wait_for_an_ended_task_takes_one_statement(self):
        path = f"/tasks/{call('/tasks', LATER)['id']}"
        call(path + "/cancel", {})
        self.assertEqual(call(path + "?wait=300"), call(path))
        reads, operations = count("wait_reads"), count("operations")
        call(path + "?wait=300")
        self.assertEqual((count("wait_reads"), count("operations")), (reads + 1, operations))

    def test_the_announcement_ends_a_wait_without_a_poll(self):
        """Also on the connection that follows a lost one."""
        db.execute("SELECT setval('public.ignores_polls', 1)")
        self.addCleanup(db.execute, "SELECT setval('public.ignores_polls', 0)")
        for loses_connection in False, True:
            tasks, job = [call("/tasks", LATER)["id"] for _ in range(100)], call("/jobs", JOB)["id"]
            waits = [send(f"/tasks/{task}?wait=300") for task in tasks]
            job_wait = send(f"/jobs/{job}?wait=300")
            self.await_polls()
            if loses_connection:
                disconnect()
                call("/tasks", LATER)
                processes.wait(lambda: call("/tasks?limit=1") and connections() > 1, "a connection for reads")
                self.await_polls()
            operations = count("operations")
            db.execute("SELECT count(payonce.cancel(id)) FROM unnest(%s::bigint[]) id", str(set(tasks)))
            ended = [receive(wait).json for wait in waits]
            self.assertEqual([(task["id"], task["status"]) for task in ended], [(n, "CANCELED") for n in tasks])
            self.assertEqual(count("operations"), operations)
            db.execute("SELECT payonce.cancel_job(%s)", job)
            self.assertEqual(receive(job_wait).json["status"], "CANCELED")

    def test_a_poll_finds_an_end_that_was_not_announced(self):
        task, job = call("/tasks", LATER)["id"], call("/jobs", JOB)
        waits = [send(f"/tasks/{task}?wait=300"), send(f"/jobs/{job['id']}?wait=300")]
        self.await_polls()
        db.execute(f"""SET LOCAL session_replication_role = replica; UPDATE payonce.generation_task
            SET status = 'CANCELED', reason = 'canceled', finished_at = now()
            WHERE id IN ({task}, {job["tasks"][0]["id"]})""")
        self.assertEqual([receive(wait).json["status"] for wait in waits], ["CANCELED"] * 2)

    def test_another_client_gets_404_while_the_owner_waits(self):
        path = f"/tasks/{call('/tasks', LATER)['id']}"
        owner = send(path + "?wait=300")
        for asked in path, "/tasks/999999999", f"/jobs/{call('/jobs', JOB)['id']}", "/jobs/999999999":
            waited, read = (receive(send(asked + query, client="bob")) for query in ("?wait=300", ""))
            self.assertEqual((waited.status, waited.json), (404, read.json))
        self.await_polls()
        self.assertFalse(is_answered(owner))
        call(path + "/cancel", {})
        self.assertEqual(receive(owner).json["status"], "CANCELED")

    def test_a_wait_runs_out(self):
        self.assertEqual(call(f"/tasks/{call('/tasks', LATER)['id']}?wait=1")["status"], "PENDING")
        self.assertEqual(call(f"/jobs/{call('/jobs', JOB)['id']}?wait=1")["status"], "RUNNING")


class Webhooks(Case):
    def test_concurrency_is_a_setting(self):
        released = threading.Event()
        self.addCleanup(released.set)
        endpoints = {name: Scripted(lambda _: released.wait() and (204, {}, "")) for name in ("usual", "wide")}
        for name in endpoints:
            host.write_secret(f"webhook-{name}", "whsec_" + "A" * 32)
        host.configure(f"""webhook usual {{ url = "{endpoints["usual"].url}"  events = {{task.canceled}} }}
            webhook wide {{ url = "{endpoints["wide"].url}"  events = {{task.canceled}}  concurrency = 6 }}""")
        host.payonce("reload")
        slots = "SELECT kinds->>'webhook-usual' || ' ' || (kinds->>'webhook-wide') FROM payonce.host"
        self.assertEqual(processes.wait(lambda: db.execute(slots)), "4 6")
        # The host stores its subscriptions after its slots.
        subscribed = "SELECT FROM payonce.kind WHERE 'task.canceled' = ANY (events)"
        processes.wait(lambda: len(db.rows(subscribed)) == len(endpoints), "the subscriptions")
        db.execute("SELECT payonce.cancel(payonce.enqueue('chat', '{}')) FROM generate_series(1, 8)")
        processes.wait(lambda: [len(endpoint.seen) for endpoint in endpoints.values()] == [4, 6], "the deliveries")
        self.assertRegex(host.payonce("status")[1], r"in use \(6\); raise its\s+`concurrency`")


class Refusals(Case):
    def test_a_crowd_is_told_of_its_overload(self):
        before = refusals()
        crowd = self.crowd(90, 0.25)
        set_gate(False)
        call("/tasks", LATER, "bob")
        self.assertEqual(receive(chat("bob")).status, 200)
        self.assertFalse(is_answered(crowd[-1]))
        refused = [response for response in map(receive, crowd) if response.status != 201]
        self.assertEqual(
            {(r.status, r.json["type"], r.headers["Retry-After"]) for r in refused},
            {(503, "urn:payonce:overloaded", "2")},
        )
        self.assertEqual(sum(self.transactions()), len(crowd) - len(refused))
        processes.wait(lambda: refusals() == before + len(refused), "the metric")
        self.assertEqual(re.findall(r"overloaded: requests of client (\w+)", self.log()), ["ann"])

    def test_a_wait_for_the_barrier_names_the_failover(self):
        """The database is on a new timeline, and no host has noticed that."""
        before = refusals()
        frozen = processes.freeze([processes.look_up(host.supervisor.pid)])
        self.addCleanup(processes.thaw, frozen)
        db.execute("UPDATE payonce.incarnation SET timeline = timeline + 1")
        self.addCleanup(db.execute, "UPDATE payonce.incarnation SET timeline = timeline - 1")
        calls = [chat(), chat(**{"idempotency-key": "lost"}), send("/tasks/999999"), send("/v1/predictions/lost")]
        for response in map(receive, calls):
            self.assertEqual((response.status, response.headers["Retry-After"]), (503, "2"))
            self.assertIn("failover", response.text)
            self.assertNotRegex(response.text, "respond|overloaded")
        self.assertEqual(self.log().count("after a failover"), 1)
        self.assertNotRegex(self.log(), "respon[ds]e?;|does not respond|overloaded")
        self.assertEqual(refusals(), before)

    def test_an_outage_is_no_overload(self):
        before = refusals()
        path = f"/tasks/{call('/tasks', LATER)['id']}"
        polls = count("wait_polls")
        calls = [send(path + "?wait=300")]
        processes.wait(lambda: count("wait_polls") > polls)
        db.execute("ALTER ROLE gateway NOLOGIN")
        self.addCleanup(db.execute, "ALTER ROLE gateway LOGIN")
        disconnect()
        calls += [send(path), send("/tasks", LATER), send("/attachments", b"x"), chat()]
        for response in map(receive, calls):
            self.assertEqual(response.status, 503)
            self.assertRegex(response.text, "database_away.*does not respond")
        db.execute("ALTER ROLE gateway LOGIN")
        call(path)
        self.assertEqual(refusals(), before)


if __name__ == "__main__":
    with installation.temporary(lease=120) as site:
        site.create()
        db = site.db
        host = site.add_host("one")
        host.wait_until_ready()
        db.execute(PROBES)
        host.payonce("hold", "image", "--note", "its tasks stay queued")
        for name, hook in HOOKS.items():
            text = db.execute("SELECT pg_get_functiondef(%s::regproc)", f"payonce.{name}")
            db.execute(text.replace("\nBEGIN\n", f"\nBEGIN\n{hook}\n", 1))
        unittest.main(warnings="ignore")
