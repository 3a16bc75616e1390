"""The rules of /run/NAME/ATTEMPT, at two gateways."""

import base64
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import re
import signal
import time
import unittest

from harness import processes
from harness.installation import CONCURRENCY, SOURCES, temporary
from harness.testcase import TestCase
from harness.web import Response
from mocks.billing_vendor import BillingVendor

CHAT = "/openai/v1/chat/completions"
PREDICT = "/replicate/v1/models/black-forest-labs/flux-schnell/predictions"
RETRY = {"x-stainless-retry-count": "1"}
tags = (f"tag{n}" for n in itertools.count(1))
pool = concurrent.futures.ThreadPoolExecutor(16)


def send(path, body=None, headers=(), host=None, client="ann", method=None):
    connection = http.client.HTTPConnection("127.0.0.1", (host or north).port, timeout=60)
    connection.request(
        method or ("POST" if body else "GET"),
        path,
        json.dumps(body) if isinstance(body, dict) else body,
        {"authorization": f"Bearer {site.keys[client]}", "content-type": "application/json", **dict(headers)},
    )
    return connection


def receive(connection):
    with contextlib.closing(connection):
        reply = connection.getresponse()
        return Response(reply.status, reply.headers, reply.read())


def call(*arguments, **options):
    return receive(send(*arguments, **options))


def is_serving(host):
    with contextlib.suppress(OSError):
        return call("/run/any/any", host=host).status == 200
    return False


def backdate(task, age):
    site.db.execute(f"""SET LOCAL session_replication_role = replica;
        UPDATE payonce.generation_task SET created_at = created_at - interval '{age}',
            finished_at = finished_at - interval '{age}' WHERE id = {int(task)}""")


class Case(TestCase):
    def setUp(self):
        self.tag = next(tags)
        self.charges = vendor.charges[self.tag]
        self.addCleanup(vendor.gate.set)

    def start(self, attempt, words="", name=None, key=None, more=(), **options):
        prefix = f"/run/{name or self.tag}/{attempt}" if attempt else ""
        body = {
            "model": "gpt-4o-mini",
            "max_tokens": 1000,
            **dict(more),
            "messages": [{"role": "user", "content": f"{self.tag} {words}"}],
        }
        return send(prefix + CHAT, body, {"idempotency-key": self.tag + key} if key else {}, **options)

    def text(self, connection):
        response = receive(connection)
        self.assertEqual(response.status, 200, response.body)
        return json.loads(response.body)["choices"][0]["message"]["content"]

    def ask(self, *arguments, **options):
        return self.text(self.start(*arguments, **options))

    def status(self, *arguments, **options):
        return receive(self.start(*arguments, **options)).status

    def report(self, attempt, query="?settled", **options):
        if query == "?settled":
            self.settle()  # The gateway itself waits only for a moment.
        return json.loads(call(f"/run/{self.tag}/{attempt}{query}", **options).body)

    def hold(self, *attempts, charges=1, **options):
        vendor.gate.clear()
        connections = [self.start(attempt, "held", **options) for attempt in attempts]
        processes.wait(lambda: len(self.charges) == charges, "the vendor")
        return connections

    def settle(self):
        processes.wait(
            lambda: (
                site.db.try_rows(
                    "SELECT t.id FROM payonce.generation_task t JOIN payonce.run r USING (job_id) "
                    "WHERE r.name = %s AND t.status IN ('RUNNING', 'SUBMITTED')",
                    self.tag,
                )
                == []
            ),
            "the rows",
        )

    def upload(self, attempt, content, name="a.txt", **options):
        boundary = f"b{next(tags)}"
        response = call(
            f"/run/{self.tag}/{attempt}/openai/v1/files",
            (
                f'--{boundary}\r\nContent-Disposition: form-data; name="file"; filename="{name}"\r\n'
                f"\r\n{content}\r\n--{boundary}--\r\n"
            ),
            {"content-type": f"multipart/form-data; boundary={boundary}"},
            **options,
        )
        self.assertEqual(response.status, 201, response.body)
        return json.loads(response.body)["id"]

    def stalled(self, attempt):
        """A stream that has been read up to its stop reason, and its request."""
        vendor.gate.clear()
        request = (
            (f"/run/{self.tag}/{attempt}" if attempt else "") + CHAT,
            {"model": "gpt-4o-mini", "stream": True, "messages": [f"{self.tag} stalls"]},
        )
        connection = send(*request)
        self.addCleanup(connection.close)
        reply, text = connection.getresponse(), b""
        while b'"stop"' not in text:
            text += reply.read1()
        return connection, reply, request

    def retry_after_kill(self, expire):
        lost = self.hold("a", host=south)[0]
        for process in south.processes():
            if "gateway" in process.title:
                processes.send(process, 9)
        if expire:
            site.db.execute("CALL expire_gateway(%s)", south.port)
        retry = self.start("a", "held")
        vendor.gate.set()
        self.assertEqual([self.text(retry)], self.charges)
        lost.close()
        processes.wait(lambda: is_serving(south), "the new gateway")


class Runs(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        site.db.execute(pathlib.Path(__file__).with_name("long-lease.sql").read_text())

    def test_the_manuals_key_for_a_workflow_that_retries_all_its_items(self):
        template = re.search(r"Idempotency-Key: (.*)", (SOURCES / "doc/reference/SDKS.md").read_text())[1]

        def key(item):
            values = {"execution.id": "17", "runIndex": "0", "itemIndex": str(item)}
            return re.sub(r"\{\{ \$(\S+) \}\}", lambda name: values[name[1]], template)

        first = [self.ask(None, key=key(item)) for item in range(3)]
        vendor.errors[self.tag].append((429, "rate_limit_error"))
        self.assertEqual(self.status(None, key=key(3)), 429)
        for _ in range(2):
            self.assertEqual([self.ask(None, key=key(item)) for item in range(4)], [*first, self.charges[-1]])
        self.assertEqual(len(self.charges), 4)

    def test_samples_stay_apart_and_are_replayed_in_order(self):
        first = [self.ask("a") for _ in range(4)]
        again = [self.ask("b", host=host) for host in (north, south, north, south, north)]
        self.assertEqual((again[:4], len(set(again)), len(self.charges)), (first, 5, 5))
        report = self.report("b")
        self.assertEqual((report["replayed"], report["bought"]), (4, 1))
        self.assertAlmostEqual(float(report["saved"]["USD"]), 4 * float(report["spent"]["USD"]))

    def test_nothing_is_shared_across_names_clients_or_requests(self):
        answers = [
            self.ask("a"),
            self.ask("b", "other"),
            self.ask("a", name=self.tag + "x"),
            self.ask("b", client="bob"),
            self.ask(None),
            self.ask(None),
        ]
        self.assertEqual(len(set(answers)), 6)

    def test_a_call_without_a_name_does_not_take_an_undelivered_named_one(self):
        self.hold("a")[0].close()
        vendor.gate.set()
        self.assertNotEqual(self.ask(None, "held"), self.ask("b", "held"))
        self.assertEqual(len(self.charges), 2)

    def test_stored_digests_never_change(self):
        """These are the digests of 0.4.1, by which its calls are found."""
        body = {
            "model": "gpt-4o-mini",
            "prompt_cache_key": "a label",
            "client_metadata": {"b": 1, "a": 2},
            "metadata": {key: [key * 40] for key in "qwertyuiopasdfghjklz"},
            "tools": [{"type": "function", "function": {"name": "f", "parameters": {"z": 1, "a": {}}}}],
            "messages": [{"role": "user", "content": "tag0 " + "long " * 200, "parameters": {"z": 1, "a": 2}}],
        }
        found = []
        for prefix, key in ("", None), ("/run/unkeyed/a", None), ("/run/keyed/a", "pinned"):
            response = call(
                prefix + CHAT,
                body,
                {"OpenAI-Project": "p", "OpenAI-Beta": "b"} | ({"idempotency-key": key} if key else {}),
            )
            found += [
                tuple(row.values())
                for row in site.db.ask(
                    """SELECT left(c.fingerprint, 16) AS a, left(c.identity, 16) AS b,
                    left(payonce.run_print_of(t.dedupe_key), 16) AS c
                FROM payonce.call c JOIN payonce.generation_task t ON t.id = c.task_id WHERE t.id = %s""",
                    int(response.headers["x-payonce-task"]),
                )
            ]
        self.assertEqual(
            found,
            [
                ("b7086c80c8817d78", "32aee3c6b722bd43", None),
                ("3c1d82802a14da39", "873826048ed520e8", "5df7baf44b72d950"),
                ("b7086c80c8817d78", "32aee3c6b722bd43", "5df7baf44b72d950"),
            ],
        )

    def test_a_requeued_call_is_bought_by_the_first_attempt_that_gets_it(self):
        vendor.errors[self.tag].append((500, "server_error"))
        task = receive(self.start("a")).headers["x-payonce-task"]
        self.settle()
        north.payonce("resolve", task, "requeue", "--actor", "me", "--note", "again")
        for attempt, counts in ("b", (0, 1)), ("c", (1, 0)):
            self.ask(attempt)
            report = self.report(attempt)
            self.assertEqual((report["replayed"], report["bought"]), counts)

    def test_an_unsent_call_is_not_bought(self):
        task = int(receive(self.start("a")).headers["x-payonce-task"])
        self.settle()
        self.assertEqual(self.report("a", "")["bought"], 1)
        for reason in "claimed", "reserved", "budget", "connect_failed":
            site.db.execute(f"""SET LOCAL session_replication_role = replica;
                UPDATE payonce.generation_task SET status = 'PENDING', reason = '{reason}', due = false,
                    run_at = now() + '1 day', submit_started_at = NULL, finished_at = NULL, result = NULL,
                    remote_request_id = NULL, cost_actual = NULL WHERE id = {task}""")
            uses = site.db.ask("SELECT task_id FROM payonce.run_use WHERE task_id = %s", task)
            self.assertEqual((len(uses), self.report("a", "")["bought"]), (0, 0), reason)
        north.payonce("cancel", task)

    def test_the_prefix_is_optional(self):
        body = {"model": "gpt-4o-mini", "messages": [{"role": "user", "content": self.tag}]}
        self.assertEqual(
            call(f"/run/{self.tag}/a{CHAT}", body).body, call(f"/run/{self.tag}/b/v1/chat/completions", body).body
        )

    def test_an_agent_is_replayed_by_a_host_without_its_recordings(self):
        def converse(attempt, host, **more):
            messages = [{"role": "user", "content": f"{self.tag} steps=2"}]
            for _ in range(3):
                reply = call(
                    f"/run/{self.tag}/{attempt}{CHAT}",
                    {"model": "gpt-4o-mini", "messages": messages, **more},
                    host=host,
                )
                messages += [json.loads(reply.body)["choices"][0]["message"], {"tool_call_id": "1"}]
            return messages

        first, again = converse("a", north, schema={"a": 1, "b": 2}), converse("b", south, schema={"a": 1, "b": 2})
        self.assertEqual((first, len(self.charges)), (again, 3))
        self.assertNotEqual(json.dumps(first), json.dumps(again))
        converse("c", north, schema={"b": 2, "a": 1})
        self.assertEqual(len(self.charges), 6)

    def test_a_queued_call_is_bought_only_if_an_attempt_waits(self):
        def count(where):
            return len(
                site.db.try_rows(
                    "SELECT t.id FROM payonce.run_call c JOIN payonce.run r USING (job_id) "
                    "JOIN payonce.generation_task t ON t.job_id = r.job_id AND t.dedupe_key LIKE '%%/' || c.print || '/' || c.n "
                    f"WHERE r.name = %s AND {where}",
                    self.tag,
                )
            )

        busy = self.hold(*"a" * CONCURRENCY, charges=CONCURRENCY)
        staying = self.start("a", "wanted")
        processes.wait(lambda: count("status = 'PENDING'") == 1, "the queue")
        leaving = [self.start("b", "wanted"), self.start("b", "unwanted")]
        processes.wait(lambda: count("status = 'PENDING'") == 3, "the queue")
        for connection in leaving:
            connection.close()
        processes.wait(
            lambda: (
                not site.db.try_rows(
                    "SELECT c.n FROM payonce.run_call c JOIN payonce.run r USING (job_id) WHERE r.name = %s "
                    "AND c.attempt = 'b' AND c.token IS NOT NULL",
                    self.tag,
                )
            ),
            "the disconnects",
        )
        vendor.gate.set()
        list(map(self.text, [*busy, staying]))
        processes.wait(lambda: count("status <> 'SUCCEEDED'") == 0, "the queue to empty")
        self.assertEqual(len(self.charges), CONCURRENCY + 1)

    def test_overlapping_attempts_wait_for_the_same_calls(self):
        waiting = self.hold("a", "a", "b", "b", charges=2) + [
            self.start(attempt, "held", host=south) for attempt in "cc"
        ]
        processes.wait(lambda: self.report("c", "")["replayed"] == 2, "the third attempt")
        vendor.gate.set()
        answers = list(map(self.text, waiting))
        self.assertEqual([sorted(answers[i : i + 2]) for i in (0, 2, 4)], [sorted(self.charges)] * 3)

    def test_a_call_that_is_open_at_another_gateway_is_not_taken(self):
        first = self.hold("a")[0]
        second = self.hold("a", charges=2, host=south)[0]
        vendor.gate.set()
        self.assertNotEqual(self.text(first), self.text(second))

    def test_a_retry_attaches_at_either_gateway(self):
        self.hold("a")[0].close()
        self.start("a", "held").close()
        retry = self.start("a", "held", host=south)
        vendor.gate.set()
        self.assertEqual([self.text(retry)], self.charges)

    def test_a_retry_attaches_after_its_gateway_was_killed(self):
        self.retry_after_kill(expire=True)

    def test_a_stream_is_replayed_byte_for_byte(self):
        streams = [receive(self.start(attempt, more={"stream": True})).body for attempt in "ab"]
        self.assertEqual((streams[0], len(self.charges)), (streams[1], 1))
        self.assertIn(b"[DONE]", streams[1])

    def test_a_stream_that_is_cut_after_its_stop_reason_is_not_bought_again(self):
        for count, attempt in enumerate((None, "a"), 1):
            _, reply, request = self.stalled(attempt)
            title = f"submit task {reply.headers['x-payonce-task']} "
            (worker,) = (p for p in north.processes() + south.processes() if title in p.title)
            os.kill(worker.pid, signal.SIGKILL)
            self.assertRaises(http.client.IncompleteRead, reply.read)
            vendor.gate.set()
            # A stopping gateway reports at once what it would after ten seconds.
            north.signal()
            north.supervisor.wait()
            north.start()
            processes.wait(lambda: is_serving(north), "the gateway")
            north.wait_until_ready()
            self.assertEqual((call(*request).status, len(self.charges)), (424, count))

    def test_a_retry_may_have_its_members_in_another_order(self):
        def body(order, schema_order=1):
            schema = {"properties": dict([("a", {}), ("b", {})][::schema_order])}
            members = {
                "model": "gpt-4o-mini",
                "messages": [f"{self.tag} held"],
                "tools": [schema],
                "client_metadata": dict([("turn", "1"), ("thread", "a")][::order]),
            }
            return dict(list(members.items())[::order])

        vendor.gate.clear()
        lost = send(CHAT, body(1))
        processes.wait(lambda: self.charges, "the vendor")
        lost.close()
        vendor.gate.set()
        other = [
            self.text(send(CHAT, request)) for request in (body(1, -1), body(1) | {"client_metadata": {"turn": "2"}})
        ]
        self.assertEqual([self.text(send(CHAT, body(-1))), *other], self.charges)
        key = {"idempotency-key": self.tag}
        self.assertEqual(
            [call(CHAT, request, key).status for request in (body(1), body(-1), body(1, -1))], [200, 200, 422]
        )
        self.assertEqual(len(self.charges), 4)

    def signed(self, attempt, signature, words="", name="a.png", note=""):
        link = f"https://shop.example/{name}?X-Amz-Signature={signature}{words}"
        return self.ask(attempt, note, more={"user": link})

    def test_a_queue_job_may_sign_its_link_anew(self):
        samples = [self.signed("a", 1), self.signed("a", 2)]
        self.assertEqual([self.signed("b", 3), self.signed("b", 4)], samples)
        self.assertEqual(len(self.charges), 2)
        self.signed("c", 5, name="b.png")
        self.assertEqual(len(self.charges), 3)
        self.assertEqual(call(f"/run/{self.tag}/d?changed=buy", method="PUT").status, 200)
        self.assertEqual([self.signed("d", 1), self.signed("d", 6)], [samples[0], self.charges[3]])

    def test_the_words_after_its_link_still_count(self):
        words = ",red car", ",blue car", "红色", "蓝色", "", " red"
        first = [self.signed(f"a{n}", n, w) for n, w in enumerate(words)]
        self.assertEqual(first, self.charges)
        self.assertEqual([self.signed(f"b{n}", f"x{n}", w) for n, w in enumerate(words)], first)

    def test_they_also_count_beside_the_current_time(self):
        for n, (words, charges) in enumerate([(" red", 1), (" red", 1), (" blue", 2), (",blue", 3)]):
            self.assertEqual(call(f"/run/{self.tag}/a{n}?clock=ignore", method="PUT").status, 200)
            now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - n - 1))
            self.signed(f"a{n}", n, words, note=now)
            self.assertEqual(len(self.charges), charges)

    def test_a_new_link_gets_past_a_free_failure(self):
        """The first link may have expired.  A failure that may have been billed is replayed."""
        for cost, charges in (None, 1), (0, 2):
            self.signed("a" * charges, "first")
            self.settle()
            site.db.execute(f"""SET LOCAL session_replication_role = replica;
                UPDATE payonce.generation_task t SET status = 'FAILED', reason = 'failed_by_provider',
                    cost_actual = {json.dumps(cost)} FROM payonce.run r
                 WHERE r.job_id = t.job_id AND r.name = '{self.tag}'""")
            self.signed("b" * charges, "second")
            self.assertEqual(len(self.charges), charges)

    def test_a_key_is_kept_whole_or_refused(self):
        longest = "k" * (200 - len(self.tag))
        self.assertEqual([self.ask(None, key=longest) for _ in range(2)], self.charges * 2)
        for attempt in None, "a":
            response = receive(self.start(attempt, key=longest + "2"))
            self.assertEqual(response.status, 400)
            self.assertIn(b"at most 200 bytes", response.body)
        self.assertEqual(len(self.charges), 1)

    def test_a_queue_job_is_refused_at_another_address(self):
        first = self.ask("a")
        site.db.execute(
            "UPDATE payonce.run_address SET address = 'http://stub' WHERE job_id = %s RETURNING 1",
            self.report("a")["job_id"],
        )
        refusal = receive(self.start("b"))
        self.assertEqual((refusal.status, len(self.charges)), (424, 1))
        self.assertEqual(self.report("b")["refused"], 1)
        self.report("b", re.search(r"\?new_address=\w+", refusal.body.decode())[0], method="PUT")
        self.assertEqual([self.ask("b"), self.ask("c")], [first] * 2)

    def test_a_rerun_resumes_polling(self):
        ids = [
            json.loads(call(f"/run/{self.tag}/{attempt}{PREDICT}", {"input": {"prompt": self.tag}}).body)["id"]
            for attempt in "aab"
        ]
        self.assertEqual((ids[0], len(self.charges)), (ids[2], 2))
        self.assertEqual(call(f"/run/{self.tag}/b/replicate/v1/predictions/{ids[0]}").status, 200)

    def test_an_old_result_url_is_replaced_by_its_file(self):
        body = {"input": {"prompt": f"{self.tag} picture"}}
        first = call(f"/run/{self.tag}/a{PREDICT}", body)
        self.settle()
        backdate(first.headers["x-payonce-task"], "40 minutes")
        again = json.loads(call(f"/run/{self.tag}/b{PREDICT}", body).body)
        output = json.loads(call(f"/replicate/v1/predictions/{again['id']}").body)["output"]
        self.assertEqual(len(self.charges), 1)
        self.assertIn(self.charges[0].encode(), base64.b64decode(output.partition(",")[2]))

    def test_refusals_are_not_replayed(self):
        errors = [(429, "rate_limit"), (400, "invalid_request_error"), (418, "unlisted")]
        vendor.errors[self.tag] += errors
        self.assertEqual([self.status(attempt) for attempt in "aab"], [429, 400, 418])
        self.assertEqual([self.ask("a"), self.ask("b"), self.ask("c")], self.charges * 3)

    def test_a_paid_call_is_found_behind_a_refusal(self):
        self.ask("a"), self.ask("a")
        self.settle()
        site.db.execute(
            "UPDATE payonce.generation_task SET dedupe_key = NULL WHERE dedupe_key LIKE %s RETURNING id",
            f"payonce-run ann {self.tag}/%/1",
        )
        self.assertEqual([self.ask("b"), self.ask("b")], self.charges[1:])
        self.assertEqual(len(self.charges), 3)

    def test_an_unknown_outcome_needs_a_decision(self):
        vendor.errors[self.tag].append((500, "server_error"))
        response = receive(self.start("a"))
        self.assertEqual([response.status, self.status("a"), self.status("b")], [500, 424, 424])
        self.assertEqual((self.report("a")["parked"], len(self.charges)), (1, 1))
        north.payonce("resolve", response.headers["x-payonce-task"], "failed", "--actor", "me", "--note", "not billed")
        self.assertEqual([self.ask("b"), self.ask("c")], self.charges[1:] * 2)

    def test_a_key_that_an_sdk_invents_does_not_defeat_the_replay(self):
        self.assertEqual(
            [self.ask("a", key="1"), self.ask("a", key="2")], [self.ask("b", key="3"), self.ask("b", key="4")]
        )
        self.assertEqual(len(self.charges), 2)

    def test_a_stable_key_buys_once_wherever_it_is_used(self):
        answers = [
            self.ask("a", key="k"),
            self.ask("a", key="k"),
            self.ask(None, key="k"),
            self.ask("a", key="k", name="another"),
        ]
        self.assertEqual(answers, self.charges * 4)
        self.assertEqual(self.status("b", "changed", key="k"), 422)
        self.assertEqual(self.ask(None, "new", key="l"), self.ask("a", "new", key="l"))

    def test_an_upload_is_replayed_if_its_bytes_are_equal(self):
        first = [self.upload("a", "one"), self.upload("a", "one")]
        self.assertEqual([self.upload("b", "one", "b.txt"), self.upload("b", "one")], first)
        self.assertEqual(len({*first, self.upload("c", "two")}), 3)
        self.assertEqual(self.ask("a", first[0]), self.ask("b", first[0], host=south))

    def test_a_large_upload_is_compared_to_its_end(self):
        data = "x" * (3 << 20)
        first = self.upload("a", data + "1")
        self.assertNotEqual(self.upload("b", data + "2"), first)
        self.assertEqual(self.upload("c", data + "1"), first)

    def test_overlapping_attempts_get_one_upload(self):
        vendor.gate.clear()
        before = len(vendor.files)
        uploads = [pool.submit(self.upload, attempt, f"{self.tag} held") for attempt in "ab"]
        processes.wait(lambda: len(vendor.files) == before + 2, "both uploads")
        vendor.gate.set()
        self.assertEqual(uploads[0].result(), uploads[1].result())

    def test_a_deleted_or_expired_file_is_uploaded_again(self):
        first = self.upload("a", "one")
        self.assertEqual(call(f"/openai/v1/files/{first}", method="DELETE").status, 200)
        self.assertNotEqual(self.upload("b", "one"), first)
        self.assertNotEqual(self.upload("a", "expired"), self.upload("b", "expired"))

    def test_the_limit_covers_all_attempts(self):
        # Each call costs $0.00075, and reserves a little more than $0.0006.
        self.assertEqual(self.report("a", "?limit=0.002", method="PUT")["limit"], "0.002")
        self.ask("a")
        self.assertEqual([self.status("b") for _ in range(3)], [200, 200, 402])
        self.assertEqual((self.report("b")["bought"], len(self.charges)), (1, 2))
        causes = processes.wait(lambda: self.report("b")["causes"], "the refusal")
        self.assertEqual([cause["code"] for cause in causes], ["run_limit"])
        self.assertEqual(self.status("a", name="unlimited"), 200)
        self.report("c", "?limit=none", method="PUT")
        self.assertEqual([self.status("c") for _ in range(3)], [200] * 3)

    def test_the_limit_counts_what_the_tasks_cost(self):
        job = self.report("a", "?limit=1", method="PUT")["job_id"]
        list(pool.map(self.ask, ["a"] * 80))
        self.settle()
        site.db.execute(
            "UPDATE payonce.generation_task SET cost_actual = 0.5 WHERE id = "
            "(SELECT min(id) FROM payonce.generation_task WHERE job_id = %s)",
            job,
        )
        self.assertEqual(
            site.db.try_rows("SELECT spent::float FROM payonce.budget_status WHERE job_id = %s", job),
            [{"spent": 0.55925}],
        )

    def test_answers_last_until_they_are_purged(self):
        task = receive(self.start("a")).headers["x-payonce-task"]
        self.report("a", "?limit=1", method="PUT")
        self.settle()
        backdate(task, "9 days")
        self.assertEqual([self.ask("b")], self.charges)
        north.payonce("purge", "--task", task)
        self.assertEqual(self.status("c"), 410)
        north.payonce("purge", "--older-than", "8d")
        self.assertEqual(self.report("d")["job_id"], None)
        self.assertNotIn(self.tag, north.payonce("budget")[1])
        self.assertEqual([self.ask("d")], self.charges[1:])

    def test_the_command_finds_a_run_by_name(self):
        self.ask("a")
        self.settle()
        self.assertIn("succeeded", north.payonce("watch", "--job", self.tag)[1])
        self.assertIn(f" {self.tag} ", north.payonce("cost", "--by", "job")[1])
        self.assertIn(
            self.tag, [json.loads(row)["run"] for row in north.payonce("cost", "--by", "job", "--json")[1].splitlines()]
        )
        waiting = self.hold("a", charges=2, more={"stream": True})[0]
        self.assertIn("canceled", north.payonce("cancel", "--job", f"run:{self.tag}")[1])
        waiting.close()
        vendor.gate.set()
        self.assertEqual(self.status("b", "held", more={"stream": True}), 200)
        self.ask("a", client="bob")
        self.assertIn("several clients", north.payonce("show", "--job", self.tag, check=False)[1])
        self.assertIn("no run", north.payonce("list", "--job", "nobody", check=False)[1])

    def test_a_report_whose_caller_has_left_does_not_disturb_the_closing_one(self):
        """When its command ends, payonce run kills the watcher, which may be polling."""
        self.ask("a")
        gateways = [p for p in north.processes() if "payonce-gateway" in p.title]
        self.assertTrue(gateways)
        for _ in range(20):
            processes.freeze(gateways)
            send(f"/run/{self.tag}/a?waiting").close()
            closing = send(f"/run/{self.tag}/a?settled")
            for process in gateways:
                processes.send(process, signal.SIGCONT)
            self.assertEqual(json.loads(receive(closing).body)["bought"], 1)
        self.assertEqual(processes.crashes(site.top / "north.log"), [])

    def test_bad_names_are_refused(self):
        for prefix in (
            "/run//a",
            "/run/%00/a",
            "/run/%ff/a",
            "/run/a%0Ab/a",
            "/run/a",
            f"/run/{'x' * 201}/a",
            "/run/a/",
        ):
            response = call(prefix + CHAT, {"model": "gpt-4o-mini"})
            self.assertEqual((response.status, b"NAME/ATTEMPT" in response.body), (400, True))
        self.assertEqual(call("/run/a/b?limit=-1", method="PUT").status, 400)
        self.assertEqual(self.ask("a", name="%C3%A4%20b%2F1"), self.ask("b", name="%c3%a4%20b%2f1"))


class Timers(Case):
    """These depend on real time, so only t_timers.sh runs them."""

    def test_the_lease_of_a_killed_gateway_expires(self):
        self.retry_after_kill(expire=False)

    def sample(self, attempt, words, headers=(), is_slow=False):
        """Reads a stream up to its stop reason, and closes it."""
        body = {"model": "gpt-4o-mini", "stream": True, "messages": [f"{self.tag} {words}"]}
        prefix = f"/run/{self.tag}/{attempt}" if attempt else ""
        with contextlib.closing(send(prefix + CHAT, body, headers)) as connection:
            reply, text = connection.getresponse(), b""
            while reply.status == 200 and b'"stop"' not in text:
                text += reply.read1()
            if is_slow:
                processes.wait(
                    lambda: site.db.ask(
                        "SELECT FROM payonce.generation_task WHERE id = %s AND finished_at IS NOT NULL",
                        int(reply.headers["x-payonce-task"]),
                    ),
                    "the end of the stream",
                )
            reply.close()
        return re.findall(rb"gen\d+x", text)[:1]

    def test_samples_stay_apart_if_the_caller_stops_at_the_stop_reason(self):
        # If the stream stalls, its stop reason is sent without the end.
        for attempt, (words, count) in itertools.product((None, "a"), (("gap=0.01", 20), ("stalls", 2))):
            vendor.gate.clear()
            samples = [self.sample(attempt, words)[0] for _ in range(count)]
            self.assertEqual(len(set(samples)), count)
            self.assertEqual(self.sample(attempt, words, RETRY), samples[-1:])
            vendor.gate.set()
        self.assertEqual(len(self.charges), 44)

    def test_samples_stay_apart_if_a_slow_stream_ends_before_the_caller_closes_it(self):
        samples = [self.sample(None, "gap=0.2", is_slow=True)[0] for _ in range(2)]
        self.assertEqual((len(set(samples)), len(self.charges)), (2, 2))

    def test_a_caller_that_times_out_after_the_stop_reason_gets_the_same_stream(self):
        connection, reply, request = self.stalled(None)
        time.sleep(3.5)  # The caller's read timeout.
        reply.close()
        connection.close()
        retry = send(*request)
        reply = retry.getresponse()
        vendor.gate.set()
        self.assertEqual((b"[DONE]" in reply.read(), len(self.charges)), (True, 1))
        retry.close()

    def test_the_retry_of_a_refused_sample_does_not_get_the_one_before(self):
        for attempt in None, "a":
            first = self.sample(attempt, "")
            vendor.errors[self.tag].append((429, "rate_limit"))
            self.assertEqual(self.sample(attempt, ""), [])
            self.assertNotIn(self.sample(attempt, "", RETRY), (first, []))


if __name__ == "__main__":
    vendor = BillingVendor()
    with temporary() as site:
        site.settings = site.settings.replace(site.vendor.url, vendor.url).replace(
            f"lease = {site.lease}", "lease = 60"
        )
        site.create()
        north, south = site.add_host("north"), site.add_host("south")
        north.wait_until_ready()
        south.wait_until_ready()
        unittest.main(defaultTest="Runs", warnings="ignore")
