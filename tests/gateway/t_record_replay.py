"""Record and replay: bytes, streams, ownership, routing, outages."""

import gzip
import http.client
import json
import os
import re
import signal
import socket
import subprocess
import threading
import unittest

from harness import processes
from harness import sandbox as v
from harness.sandbox import JSON, SSE
from harness.testcase import TestCase

CHAT = "/v1/chat/completions"
DONE = b'{ "z":-1.5e-7,"choices":[{"message":{"content":"\\u0000"},"finish_reason":"stop"}]}\n'
FIRST = b'data: {"choices":[{"delta":{"content":"a"}}]}\n\n'
LAST = b'data: {"usage":{"prompt_tokens":3,"completion_tokens":5}}\n\ndata: [DONE]\n\n'
OTHER = {"authorization": "Bearer another"}
PRICE = "cost { price = {'m: in=1 out=10'} }"


def variant(key, value):
    path = v.SANDBOX / f"{key}.conf"
    text = re.sub(rf"(?m)^{key} .*", f'{key} = "{value}"', v.CONF.read_text())
    path.write_text(text)
    return path


def resident_kb():
    """The memory of the gateway's server, which is a child of its monitor."""
    server = processes.children(gateway.process.pid)[0]
    return int(re.search(r"RssAnon:\s*(\d+)", processes.read_proc(server, "status"))[1])


class Exact(TestCase):
    def setUp(self):
        self.body = {"model": "m", "test": self.id()}
        self.go = threading.Event()
        self.addCleanup(self.go.set)

    def stream(self, *rest, first=FIRST, headers=SSE):
        def pieces():
            yield first
            self.go.wait()
            yield from rest

        self.go.clear()
        return v.script(lambda _: (200, headers, pieces()))

    def stream_in_step(self, events):
        """The vendor sends each event once the returned function has read the one before it."""
        was_read = threading.Semaphore(0)
        self.addCleanup(was_read.release, len(events) + 1)

        def pieces():
            for event in FIRST, *events:
                yield event
                was_read.acquire()
            yield LAST

        def read_all(response):
            for event in events:
                was_read.release()
                self.assertEqual(response.read(len(event)), event)
            was_read.release()
            self.assertEqual(response.read(), LAST)

        return v.script(lambda _: (200, SSE, pieces())), read_all

    def begin(self, at=None, path=CHAT, first=FIRST, headers=()):
        connection = (at or gateway).send(path, self.body, headers)
        self.addCleanup(connection.close)
        response = connection.getresponse()
        self.assertEqual(response.read(len(first)), first)
        return connection, response

    def finish(self, response, seen):
        self.go.set()
        self.assertEqual(response.read(), LAST)
        self.assertEqual(len(seen), 1)

    def test_bytes_pass_both_ways(self):
        body = b'{"z": 1.0, "model":"m","store":false,\n"a":"\\u0000"}'
        seen = v.script((200, JSON | {"x-request-id": "req_1"}, DONE))
        headers = {"OpenAI-Project": "p", "x-beta": "b", "x-payonce-customer": "c"}
        r = gateway.call(CHAT + "?b=%20&key=mine&a", body, headers)
        self.assertEqual((r.status, r.body, r.headers["x-request-id"]), (200, DONE, "req_1"))
        self.assertEqual((seen[0].path, seen[0].body), (CHAT + "?b=%20&a", body))
        self.assertEqual([seen[0].headers[name] for name in headers], ["p", "b", None])
        self.assertEqual(seen[0].headers.get_all("authorization"), ["Bearer " + v.KEY])
        self.assertEqual(v.ended(r)["status"], "SUCCEEDED")

    def test_form_with_a_long_list(self):
        part = b'--b\r\nContent-Disposition: form-data; name="%s"\r\n\r\nfox\r\n'
        for name, count, status in (b"terms", 2000, 200), (b"terms", 2001, 400), (b"t" * 1025, 1, 400):
            seen = v.script((200, JSON, DONE))
            body = part % name * count + b"--b--\r\n"
            r = gateway.call(CHAT, body, {"content-type": "multipart/form-data; boundary=b"})
            self.assertEqual((r.status, [request.body for request in seen]), (status, [body] * (status == 200)))

    def test_compressed_response_is_decoded(self):
        v.script((200, JSON | {"content-encoding": "gzip"}, gzip.compress(DONE)))
        for r in gateway.call(CHAT, self.body), gateway.call("/v1/models"):
            self.assertEqual((r.body, r.headers["content-encoding"]), (DONE, None))

    def test_lookups_are_opt_in(self):
        seen = v.script((200, JSON, DONE))
        gateway.call("/t/chat/completions", {"zzz": 1, "model": "m", "a": 2})
        sent = json.loads(seen[0].body)
        self.assertEqual((sent["store"], list(sent["metadata"])), (True, ["payonce"]))
        self.assertLess(list(sent).index("zzz"), list(sent).index("a"))

    def test_refusals_reach_the_caller_alone(self):
        for status in 401, 403, 413, 422, 429:
            v.script((status, JSON | {"retry-after": "60"}, b'{"error": {"message": "no"}}'))
            r = gateway.call(CHAT, self.body, {"Idempotency-Key": status})
            self.assertEqual((r.status, r.body), (status, b'{"error": {"message": "no"}}'))
            self.assertEqual((r.headers["retry-after"], v.ended(r)["status"]), ("60", "FAILED"))
        v.script((200, JSON, DONE))
        self.assertEqual(gateway.call(CHAT, self.body, {"Idempotency-Key": 429}).body, DONE)

    def test_unknown_outcome_is_sent_once_and_can_be_settled(self):
        seen = v.script((502, {}, b"bad gateway"))
        r = gateway.call(CHAT, self.body)
        self.assertEqual((r.status, r.body), (502, b"bad gateway"))
        self.assertEqual(gateway.call(CHAT, self.body).status, 424)
        v.sql(f"""SELECT payonce.resolve({v.ended(r)["id"]}, 'succeeded', 'test', 'found',
            result => '{{"output": {{"a": 1}}}}')""")
        self.assertEqual(json.loads(gateway.call(CHAT, self.body).body), {"a": 1})
        self.assertEqual(len(seen), 1)

    def test_stream_survives_its_caller_and_the_gateway(self):
        seen = self.stream(LAST)
        self.begin()[0].close()
        self.begin()
        gateway.kill()
        gateway.start()
        r = self.begin()[1]
        self.finish(r, seen)
        row = v.ended(r)
        self.assertEqual((row["status"], row["cost_actual"]), ("SUCCEEDED", 53))
        self.assertEqual(row["result"]["stream"].encode(), FIRST + LAST)

    def test_stream_survives_a_reload(self):
        seen = self.stream(LAST)
        r = self.begin()[1]
        gateway.process.send_signal(signal.SIGHUP)
        gateway.ready()
        self.finish(r, seen)

    def test_two_gateways_tell_a_twin_from_a_retry(self):
        second = v.Gateway()
        seen = self.stream(LAST)
        connection, _ = self.begin()
        self.begin(second)
        self.assertEqual(len(seen), 2)
        connection.close()
        self.begin(second)
        self.assertEqual(len(seen), 2)

    def test_usage_is_merged_from_events(self):
        events = [
            {"type": "message_start", "message": {"usage": {"input_tokens": 7, "output_tokens": 1}}},
            {"type": "message_delta", "usage": {"input_tokens": None, "output_tokens": 2}},
            {"type": "message_stop"},
        ]
        v.script((200, SSE, "".join(f"data: {json.dumps(e)}\r\r" for e in events)))
        self.assertEqual(v.ended(gateway.call("/a/messages", self.body))["cost_actual"], 27)

    def test_long_stream_is_a_file(self):
        v.script((200, SSE, FIRST * 100000 + LAST))
        r = gateway.call(CHAT, self.body)
        with open(v.ended(r)["result"]["artifacts"][0]["path"], "rb") as file:
            self.assertTrue(file.read() == r.body == FIRST * 100000 + LAST)

    def test_stream_is_in_the_row_up_to_its_limit(self):
        for size, member in (65 << 10, "stream"), (384 << 10, "stream"), ((384 << 10) + 1, "stream_path"):
            text = (FIRST * (size // len(FIRST) - 2)).ljust(size - len(LAST), b"\n") + LAST
            v.script((200, SSE, text))
            r = gateway.call(CHAT, self.body | {"size": size})
            result = v.ended(r)["result"]
            self.assertEqual({"stream", "stream_path"} & set(result), {member})
            if member == "stream":
                self.assertTrue(result["stream"].encode() == r.body == text)
            else:
                with open(result["artifacts"][0]["path"], "rb") as file:
                    self.assertTrue(file.read() == r.body == text)

    def test_each_event_is_forwarded_when_it_arrives(self):
        # The gateway also reads a recording when it polls the row.  The lock prevents that.
        events = [FIRST.replace(b'"a"', b'"%d%s"' % (n, b"a" * 500)) for n in range(200)]
        _, read_all = self.stream_in_step(events)
        r = self.begin()[1]
        with subprocess.Popen(["psql", "-XqAt", v.DATABASE], stdin=-1, stdout=-1, bufsize=0) as p:
            p.stdin.write(b"BEGIN; LOCK payonce.call; SELECT 1;\n")
            p.stdout.readline()
            read_all(r)

    def test_slow_reader_stalls_nobody_and_misses_nothing(self):
        # The fast caller paces the vendor, so each event reaches the gateway alone.
        events = [FIRST.replace(b'"a"', b'"%d%s"' % (n, b"a" * 15000)) for n in range(2700)]
        seen, read_all = self.stream_in_step(events)
        key = {"Idempotency-Key": "slow reader"}
        slow, fast = (self.begin(headers=key)[1] for _ in range(2))
        before = resident_kb()
        read_all(fast)
        self.assertLess(resident_kb() - before, 20000)  # half of the stream
        self.assertTrue(slow.read() == b"".join(events) + LAST)
        self.assertEqual(len(seen), 1)

    def test_audio_is_live(self):
        seen = self.stream(LAST, first=b"ID3\0", headers={"content-type": "audio/mpeg"})
        r = self.begin(path="/v1/audio/speech", first=b"ID3\0")[1]
        self.assertEqual(r.headers.get_all("x-accel-buffering"), ["no"])
        self.finish(r, seen)
        self.assertEqual(v.ended(r)["status"], "SUCCEEDED")

    def test_incomplete_stream_is_cut_and_parked(self):
        for self.body["end"] in [], [None]:
            seen = self.stream(*self.body["end"])
            r = self.begin()[1]
            self.go.set()
            self.assertRaises(http.client.IncompleteRead, r.read)
            row = v.ended(r)
            self.assertEqual(row["status"], "OUTCOME_UNKNOWN")
            kept = next(v.SANDBOX.glob(f"*/artifacts/{row['id']}.1.response"))
            self.assertTrue(kept.read_bytes().endswith(FIRST))
            self.assertEqual((gateway.call(CHAT, self.body).status, len(seen)), (424, 1))

    def test_error_event_fails_the_task(self):
        v.script((200, SSE, text := FIRST + b'data: {"error":{"message":"no"}}\n\n'))
        r = gateway.call(CHAT, self.body)
        self.assertEqual((r.body, v.ended(r)["status"]), (text, "FAILED"))

    def test_gateway_on_another_host_answers_from_the_row(self):
        remote = v.Gateway(variant("state_dir", "/nonexistent"))
        v.script((200, SSE, FIRST + LAST))
        r = remote.call(CHAT, self.body | {"stream": True})
        self.assertEqual((r.body, r.headers["content-type"]), (FIRST + LAST, *SSE.values()))

    def test_objects_belong_to_their_client(self):
        for path, name in ("/v1/responses", "resp_1"), ("/v1/files", "file-1"):
            seen = v.script((200, JSON, {"id": name, "status": "completed", "output": []}))
            made = gateway.call(path, self.body)
            is_saved = "x-payonce-task" in made.headers and bool(v.ended(made))
            for headers, status in (OTHER, 404), ({}, 200):
                calls = [
                    gateway.call(f"{path}/{name}", None, headers),
                    gateway.call(f"{path}/{name}", None, headers, "DELETE"),
                    gateway.call("/v1/responses", {"a": [{"b": name}]}, headers),
                    gateway.call("/v1/responses/input_tokens", {"a": name}, headers),
                ]
                self.assertEqual([r.status for r in calls], [status] * 4)
            self.assertEqual(len(seen), 5 - is_saved)

    def test_object_is_protected_although_its_caller_left(self):
        reply = 200, JSON, {"id": "resp_8", "status": "queued", "output": []}
        seen = v.script(lambda _: self.go.wait() and reply)
        connection = gateway.send("/v1/responses", self.body | {"background": True})
        v.wait(lambda: seen)
        connection.close()
        self.go.set()
        v.wait(lambda: v.sql("SELECT 1 FROM payonce.generation_task WHERE remote_request_id = 'resp_8'"))
        r = gateway.call("/v1/responses", {"previous_response_id": "resp_8"}, OTHER)
        self.assertEqual(r.status, 404)

    def test_unlisted_paths_are_refused(self):
        seen = v.script((200, JSON, "{}"))
        for path in "/v1/models/..", "/v1/models/%2e%2e%2ffiles", "/v1/files":
            r = gateway.call(path)
            self.assertEqual(r.status, 404)
        self.assertRegex(r.body.decode(), r"provider x_chat { gateway { free = {.*'GET /files'}")
        self.assertEqual(seen, [])

    def test_models_are_routed_by_pattern(self):
        seen = v.script((200, JSON, DONE))
        for model, kind in ("m", "one"), ("mistral-small", "two"):
            r = gateway.call("/two/chat/completions", {"model": model})
            self.assertEqual(v.ended(r)["kind"], kind)
        r = gateway.call("/two/chat/completions", {"model": "codestral"})
        self.assertEqual((r.status, len(seen)), (404, 2))
        self.assertIn(b"models = {'codestral'}", r.body)

    def test_owner_is_durable_before_the_client_gets_the_id(self):
        v.sql("""CREATE TABLE public.commits (id text, setting text);
            CREATE FUNCTION public.note() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
            BEGIN INSERT INTO public.commits VALUES (NEW.id, current_setting('synchronous_commit'));
                RETURN NULL; END $$;
            CREATE CONSTRAINT TRIGGER note AFTER INSERT ON payonce.call_object
                INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION public.note()""")
        self.addCleanup(v.sql, "DROP FUNCTION public.note CASCADE")
        v.script((200, JSON, {"id": "file-kept"}))
        gateway.call("/v1/files", self.body)
        self.assertEqual(v.sql("SELECT setting FROM public.commits WHERE id = 'file-kept'"), "on")

    def test_asynchronous_call_has_the_vendors_id_or_a_number_in_a_queue(self):
        urls = {"get": v.VENDOR + "/r/predictions/p1"}
        v.script((201, JSON, text := json.dumps({"id": "p1", "status": "starting", "urls": urls})))
        r = gateway.call("/r/predictions", {"version": "a/b:1", "input": {}})
        self.assertEqual(r.body.decode(), text.replace(v.VENDOR, gateway.url))
        r = gateway.call("/r/models/a/b/predictions", {"input": {}})
        queued = json.loads(r.body)
        self.assertEqual((queued["id"], queued["model"]), (r.headers["x-payonce-task"], "a/b"))
        gateway.call(f"/r/predictions/{queued['id']}/cancel", b"")
        self.assertEqual(v.ended(r)["status"], "CANCELED")

    def test_free_call_by_task_number_waits_for_the_vendors_id(self):
        reply = 200, JSON, {"id": "resp_q", "status": "completed", "output": []}
        seen = v.script(lambda _: self.go.wait() and reply)
        self.addCleanup(gateway.send("/q/responses", self.body).close)
        v.wait(lambda: seen)
        number = int(json.loads(gateway.call("/q/responses", {"background": True}).body)["id"])
        seen = v.script((200, JSON, {"id": "resp_r", "status": "queued", "output": []}))
        path = f"/q/responses/{number}/input_items?limit=1"
        waiting = gateway.send(path)
        self.assertEqual(gateway.call(path, None, OTHER).status, 404)
        self.go.set()
        self.assertEqual(v.receive(waiting).status, 200)
        self.assertEqual(seen[-1].path, "/q/responses/resp_r/input_items?limit=1")

    def stall(self, event):
        """Blocks the statements that cause this trigger event until public.gate has a row."""
        v.sql(f"""CREATE TABLE public.gate ();
            CREATE FUNCTION public.stall() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
            BEGIN WHILE NOT EXISTS (SELECT FROM public.gate) LOOP PERFORM pg_sleep(0.01); END LOOP;
                RETURN NULL; END $$;
            CREATE TRIGGER stall AFTER {event} EXECUTE FUNCTION public.stall()""")
        self.addCleanup(v.sql, "DROP FUNCTION public.stall CASCADE; DROP TABLE public.gate")
        self.addCleanup(v.sql, "INSERT INTO public.gate DEFAULT VALUES")

    def test_call_is_not_bought_if_its_caller_leaves_while_it_is_detached(self):
        self.stall("UPDATE OF is_detached ON payonce.call FOR EACH ROW")
        reply = 200, JSON, {"id": "resp_w", "status": "completed", "output": []}
        seen = v.script(lambda _: self.go.wait() and reply)
        self.addCleanup(gateway.send("/q/responses", self.body).close)
        v.wait(lambda: seen)
        leaving = gateway.send("/q/responses", self.body | {"background": True})
        v.wait(lambda: v.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"))
        leaving.close()
        v.sql("INSERT INTO public.gate DEFAULT VALUES")
        task = v.sql("SELECT max(id) FROM payonce.generation_task WHERE kind = 'queue'")
        v.wait(lambda: v.sql(f"SELECT 1 FROM payonce.call WHERE task_id = {task} AND gateway IS NULL"))
        self.go.set()
        reason = v.wait(
            lambda: v.sql(f"""SELECT concat(status, ' ', reason)
            FROM payonce.generation_task WHERE id = {task} AND finished_at IS NOT NULL""")
        )
        self.assertEqual((reason, len(seen)), ("CANCELED caller_left", 1))

    def test_burst_of_free_calls_is_queued(self):
        v.script((200, JSON, DONE))
        unseen = {"X-Worker": 1}  # a late one stays out of the next test's script
        gateway.process.send_signal(signal.SIGSTOP)  # the monitor, which starts relays
        try:
            burst = [gateway.send("/v1/models", None, unseen) for _ in range(400)]
            last = gateway.send("/v1/models")
            gateway.call("/readyz")
            for connection in burst:
                connection.close()
        finally:
            gateway.process.send_signal(signal.SIGCONT)
        self.assertEqual(v.receive(last).body, DONE)

    def test_empty_idempotency_key_is_none(self):
        v.script((200, JSON, DONE))
        for self.body["n"] in 1, 2:
            self.assertEqual(gateway.call(CHAT, self.body, {"Idempotency-Key": ""}).body, DONE)

    def test_limits_are_named(self):
        for n in 62, 100000:
            r = gateway.call(CHAT, b'{"a":' * n + b"1" + b"}" * n)
            self.assertEqual(r.status, 413)
            self.assertIn("60 levels", json.loads(r.body)["error"]["message"])

    def test_a_lock_stalls_no_other_request(self):
        seen = self.stream(LAST)
        r = self.begin()[1]
        with subprocess.Popen(["psql", "-XqAt", v.DATABASE], stdin=-1, stdout=-1, bufsize=0) as p:
            p.stdin.write(b"BEGIN; LOCK payonce.call; SELECT 1;\n")
            p.stdout.readline()
            blocked = gateway.send(CHAT, {"model": "blocked"})
            v.wait(lambda: v.sql("SELECT 1 FROM pg_locks WHERE NOT granted"))
            self.finish(r, seen)
            v.script((200, JSON, DONE))
            self.assertEqual(gateway.call("/v1/models").status, 200)
        self.assertEqual(v.receive(blocked).body, DONE)

    def test_cancel_of_a_locked_task_stalls_no_paid_call(self):
        v.script((200, JSON, {"id": "resp_7", "status": "queued", "output": []}))
        task = gateway.call("/v1/responses", {"background": True}).headers["x-payonce-task"]
        row = f"SELECT 1 FROM payonce.generation_task WHERE id = {task} AND status = 'SUBMITTED'"
        v.wait(lambda: v.sql(row))
        v.script((200, JSON, DONE))
        with subprocess.Popen(["psql", "-XqAt", v.DATABASE], stdin=-1, stdout=-1, bufsize=0) as p:
            p.stdin.write(f"BEGIN; {row} FOR UPDATE;\n".encode())
            p.stdout.readline()
            cancel = gateway.send("/v1/responses/resp_7/cancel", b"")
            self.assertEqual(gateway.call(CHAT, self.body).body, DONE)
        self.assertEqual(v.receive(cancel).status, 200)

    def test_abandoned_request_that_arrives_after_its_retry(self):
        seen = self.stream(LAST)
        r = self.begin()[1]
        body = json.dumps(self.body)
        with socket.create_connection(("127.0.0.1", gateway.port)) as late:
            late.send(
                f"POST {CHAT} HTTP/1.1\r\nAuthorization: Bearer mine\r\n"
                f"Content-Length: {len(body)}\r\n\r\n{body}".encode(),
                socket.MSG_MORE,
            )
            late.shutdown(socket.SHUT_WR)  # in the same segment
            late.recv(1)
        self.finish(r, seen)
        v.ended(r)
        self.assertEqual(v.sql(f"SELECT 1 FROM payonce.generation_task WHERE input = '{body}'"), "1")

    def test_own_login_is_used(self):
        v.sql("CREATE ROLE own LOGIN IN ROLE payonce_gateway")
        (login := v.SANDBOX / "secrets/gateway.login").write_text("user=own password=x\n")
        self.addCleanup(login.unlink)
        v.script((200, JSON, DONE))
        task = v.ended(v.Gateway().call(CHAT, self.body))["id"]
        query = f"SELECT actor FROM payonce.task_event WHERE task_id = {task} ORDER BY id LIMIT 1"
        self.assertEqual(v.sql(query), "own")

    def test_local_program_cannot_read_a_key(self):
        words = [v.PAYONCE, "-c", v.CONF, "enqueue", "peek", "{}", "--wait", "--json"]
        said = subprocess.run(words, stdout=-1, stderr=-2, text=True).stdout
        self.assertIn("Permission denied", said)

    def test_transaction_pooler(self):
        port, ini = v.free_port(), v.SANDBOX.parent / "pgbouncer.ini"
        ini.write_text(
            f"[databases]\npayonce = {v.DATABASE}\n[pgbouncer]\nlisten_addr = 127.0.0.1\n"
            f"listen_port = {port}\nauth_type = any\npool_mode = transaction\n"
            "default_pool_size = 1\nunix_socket_dir =\n"
        )
        user = ["-u", v.SANDBOX.owner()] if os.geteuid() == 0 else []
        processes.serve("pgbouncer", "-q", *user, ini, cleanup=self.addCleanup, stop=signal.SIGKILL)
        database = f"host=127.0.0.1 port={port} user=payonce dbname=payonce"
        v.wait(lambda: subprocess.call(["psql", "-Xq", database, "-c", ""], stderr=-3) == 0)
        first, second = (v.Gateway(variant("database", database)) for _ in range(2))
        self.addCleanup(second.stop)
        seen = self.stream(LAST)
        self.begin(first)
        first.kill()
        v.sql(f"CALL expire_gateway({first.port})")
        self.finish(self.begin(second)[1], seen)
        state = "SELECT current_user, current_setting('synchronous_commit')"
        self.assertEqual(v.sql(state, database), "payonce|on")


if __name__ == "__main__":
    v.start()
    v.lengthen_gateway_lease()
    v.configure(
        f'kind peek {{ command = {{"/bin/cat", "{v.SANDBOX}/secrets/openai"}} }}\n',
        v.kind("chat", "openai_chat", "/v1", PRICE),
        v.kind("essay", "openai", "/v1"),
        v.kind("voice", "openai_speech", "/v1"),
        v.kind("story", "anthropic", "/a", PRICE),
        v.kind("tagged", "openai_chat", "/t", "gateway { lookups = yes }"),
        v.kind("one", "openai_compatible", "/two", "", "model = m"),
        v.kind("two", "mistral", "/two", "", "models = {'mistral-*'}").replace("= openai", "= fal"),
        v.kind("pred", "replicate", "/r", "", "concurrency = 1"),
        v.kind("queue", "openai", "/q", "", "concurrency = 1"),
    )
    gateway = v.Gateway()
    unittest.main()
