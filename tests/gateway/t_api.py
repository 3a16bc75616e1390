"""The task API; every response is checked against doc/openapi.json."""

import gzip
import hashlib
import json
import pathlib
import random
import re
import sys
import unittest
import urllib.parse
import uuid

import jsonschema

from harness import sandbox as v
from harness.postgres import Session
from harness.testcase import TestCase

SPEC = json.loads((pathlib.Path(__file__).parents[2] / "doc/openapi.json").read_text())
PUBLIC = "https://ai.example/x"
FOX = {"kind": "picture", "input": {"prompt": "a fox", "mock": {"latency_ms": 0}}}
LATER = FOX | {"run_at": "2999-01-01T00:00:00Z"}
PATTERNS = r"'gpt-4.?-*', 'o[!1-2]', '[[:digit:]]x[]a]', 'a+b(', 'c\\*', 'd[e'"
CHAT = 200, v.JSON, {"choices": [{"message": {"content": "a"}, "finish_reason": "stop"}]}
AWKWARD = "/?#%&=+ '\"\\ü🎬"
conf = v.SANDBOX / "api.conf"
exercised = set()


def api(path, body=None, status=200, client="app", method=None, **headers):
    path = path.removeprefix(PUBLIC) if "://" in path else "/payonce/v1" + path
    # These headers are required, unless a test gives None.
    if path.endswith(("/tasks", "/jobs")) and body is not None:
        headers.setdefault("Idempotency_Key", uuid.uuid4().hex)
    if "/attachments" in path and client == "app":
        headers.setdefault("x_payonce_customer", "ann")
    headers = {name.replace("_", "-"): value for name, value in headers.items() if value is not None}
    r = gateway.call(path, body, headers | {"authorization": "Bearer " + KEYS.get(client, "x")}, method)
    assert r.status == status, (path, r.status, r.body)
    template = re.sub(r"/\d+", "/{id}", re.sub(r"files/\d+", "files/{n}", path.split("?")[0]))
    template = re.sub("customers/[^/]*", "customers/{name}", template)
    described = SPEC["components"]["responses"]["Problem"]
    if status < 400:
        operation = SPEC["paths"][template][(method or ("GET" if body is None else "POST")).lower()]
        exercised.add(operation["operationId"])
        described = operation["responses"][str(status)]
    if "*/*" in described["content"]:
        return r.body
    schema = described["content"][r.headers["content-type"]]["schema"]
    jsonschema.validate(value := json.loads(r.body), schema | {"components": SPEC["components"]})
    return value


class Api(TestCase):
    def test_order_wait_download(self):
        task = api("/tasks", FOX, 201, Idempotency_Key="a")
        self.assertEqual(task["url"], f"{PUBLIC}/payonce/v1/tasks/{task['id']}")
        self.assertEqual(api("/tasks", FOX, 201, Idempotency_Key="a")["id"], task["id"])
        self.assertNotEqual(api("/tasks", FOX, 201, "shop", Idempotency_Key="a")["id"], task["id"])
        api("/tasks", FOX | {"input": {}}, 422, Idempotency_Key="a")
        task = api(task["url"] + "?wait=100")
        file = task["files"][0]
        self.assertEqual(task["output"]["data"][0]["b64_json"], file["url"])
        self.assertEqual(hashlib.sha256(api(file["url"])).hexdigest(), file["sha256"])
        self.assertEqual(api(file["url"], status=206, Range="bytes=1-3"), b"PNG")
        api(file["url"], status=416, Range="bytes=99999999-")
        api(task["url"] + "/files/1", status=404)
        api(task["url"] + "/retry", b"", 409)
        for tail, body in ("", None), ("/files/0", None), ("/cancel", b""), ("/retry", b""):
            api(task["url"] + tail, body, 404, "shop")
        api("/tasks", FOX | {"after": [task["id"]]}, 404, "shop")

    def test_cancel_retry_list(self):
        tasks = [api("/tasks", LATER | {"kind": "edit"}, 201) for _ in range(5)]
        found, url = [], "/tasks?limit=2&kind=edit&status=pending"
        self.assertEqual(api(url, client="shop")["tasks"], [])
        while url:
            page = api(url)
            found, url = found + [t["id"] for t in page["tasks"]], page["next"]
        self.assertEqual(found[::-1], [t["id"] for t in tasks])
        url = api("/tasks", LATER, 201)["url"]
        self.assertEqual(api(url + "?wait=1")["status"], "PENDING")
        self.assertEqual(api(url + "/cancel", b"")["cancel"], "canceled")
        again = api(url + "/retry", b"", 201)
        self.assertEqual(api(url + "/retry", b"", 201)["id"], again["id"])
        self.assertEqual(api(again["url"] + "?wait=100")["status"], "SUCCEEDED")

    def test_a_decision(self):
        lost = FOX | {"input": {"prompt": "a fox", "mock": {"submit": "drop_after_read", "once": True}}}
        task = api(api("/tasks", lost, 201, "shop")["url"] + "?wait=100", client="shop")
        self.assertEqual((task["status"], task["cause"]), ("OUTCOME_UNKNOWN", "lost"))
        url, decision = task["url"] + "/resolve", {"action": "requeue", "attempt": task["attempt"], "actor": "ann"}
        self.assertIn("may_decide = yes", api(url, decision, 403)["detail"])
        api(url, decision | {"request_id": "r"}, 400, "shop")
        api(url, decision | {"attempt": 2}, 409, "shop")
        for _ in range(2):
            self.assertEqual(api(url, decision, client="shop")["attempt"], 2)
        self.assertEqual(api(task["url"] + "?wait=100", client="shop")["status"], "SUCCEEDED")

    def test_job(self):
        steps = {"steps": {"a": FOX, "b": {"kind": "local", "after": ["a"]}}}
        api("/jobs", steps, 403)
        v.sql("SELECT payonce.hold('picture', 'test', 'wait')")
        url = api("/jobs", steps, 201, "shop")["url"]
        self.assertEqual(api(url + "/cancel", b"", client="shop")["status"], "CANCELED")
        v.sql("SELECT payonce.release_kind('picture', 'test')")
        api(url + "/retry", b"", 404)
        api(url + "/retry", b"", client="shop")
        job = api(url + "?wait=100", client="shop")
        self.assertEqual([(t["status"], t["customer"]) for t in job["tasks"]], [("SUCCEEDED", "acme")] * 2)

    def test_an_order_needs_a_key(self):
        for path, body in ("/tasks", FOX), ("/jobs", {"steps": {"a": FOX}}):
            self.assertIn("Idempotency-Key", api(path, body, 400, Idempotency_Key=None)["detail"])
            api(path, body | {"dedupe_key": "in the body"}, 201, Idempotency_Key=None)
            api("/estimate", body)

    def test_late_and_repeated_calls(self):
        def order(second, link, status=201):
            step = FOX | {"input": FOX["input"] | {"image": "https://cdn.example/" + link}}
            began = f"2020-01-01T01:00:0{second}+01:00"
            return api("/jobs", {"steps": {"a": step}}, status, Idempotency_Key="late", X_Payonce_Began_At=began)

        job = api(order(2, "a?v=1")["url"] + "?wait=100")
        self.assertEqual(order(1, "a?v=1"), job)
        self.assertEqual(order(1, "b", 409)["type"], "urn:payonce:superseded")
        self.assertEqual((job["spent"], job["at_risk"]), (job["tasks"][0]["cost_actual"], 0))
        self.assertIn('"try"', order(3, "a?v=2", 409)["detail"])
        v.sql("SELECT payonce.hold('picture', 'test', 'wait')")
        self.addCleanup(v.sql, "SELECT payonce.release_kind('picture', 'test')")
        self.assertIn("on hold", order(4, "b")["tasks"][0]["explanation"])
        cancel, retry = job["url"] + "/cancel", job["url"] + "/retry"
        late = api(cancel, b"", 409, X_Payonce_Began_At="2020-01-01T00:00:03Z")
        self.assertRegex(late["detail"], r"cancel .* 2020-01-01T00:00:03\.0+Z, .* 2020-01-01T00:00:04\.0+Z")
        self.assertEqual(api(job["url"])["status"], "RUNNING")
        for status in "RUNNING", "CANCELED":
            api(cancel, b"")
            self.assertEqual(api(retry, b"", Idempotency_Key="once")["status"], status)
        for began in "yesterday", "\xff":
            api(cancel, b"", 400, X_Payonce_Began_At=began)

    def test_answer(self):
        for stop, fault in ("stop", None), ("length", "truncated"):
            v.script((200, v.JSON, {"choices": [{"message": {"content": "a"}, "finish_reason": stop}]}))
            task = api("/tasks", {"kind": "chat", "input": {"messages": []}}, 201)
            self.assertEqual(api(task["url"] + "?wait=100")["answer"], {"text": "a", "fault": fault})
        self.assertIsNone(api(api("/tasks", FOX, 201)["url"] + "?wait=100")["answer"])

    def test_rights(self):
        api("/tasks", FOX, 401, "stranger")
        api("/tasks", FOX, 403, "none")
        api("/tasks", FOX | {"kind": "local"}, 403)
        api("/tasks", FOX | {"kind": "image"}, 403, "shop")
        api("/tasks", FOX | {"customer": "other"}, 403, "shop")
        key = {"authorization": "Bearer " + KEYS["shop"]}
        path = "/openai/v1/images/generations"
        self.assertEqual(gateway.call("/openai/v1/images/edits", {}, key).status, 403)
        self.assertEqual(gateway.call(path, {}, key | {"x-payonce-customer": "b"}).status, 403)
        task = gateway.call(path, FOX["input"], key).headers["x-payonce-task"]
        self.assertEqual(api(f"/tasks/{task}", client="shop")["customer"], "acme")

    def buy(self, body, **headers):
        key = {"authorization": "Bearer " + KEYS["app"]}
        return gateway.call("/v1/chat/completions", body, key | headers).status

    def test_models_bind_both_ways_in(self):
        seen = v.script(CHAT)
        taken = ["own", "gpt-4.1-mini", "gpt-4.1-a/b", "o3", "1x]", "a+b(", "c*", "d[e"]
        for model in [*taken, "o1", "o3-pro", "xo3", "O3", "o3\n", "gpt-441-a", "aab(", "cc", "de"]:
            with self.subTest(model):
                task, is_taken = LATER | {"kind": "chat", "model": model}, model in taken
                api("/tasks", task, 201 if is_taken else 403)
                api("/estimate", task, 200 if is_taken else 403)
                status = self.buy({"model": model}, **{"x-payonce-kind": "chat"})
                self.assertEqual(status, 200 if is_taken else 404)
        self.assertEqual([json.loads(r.body)["model"] for r in seen], taken)
        steps = {"a": {"kind": "chat"}, "b": {"kind": "chat", "model": "o1", "after": ["a"]}}
        self.assertIn("'o1'", api("/jobs", {"steps": steps}, 403)["detail"])
        self.assertEqual(v.sql("SELECT count(*) FROM payonce.generation_task WHERE kind = 'chat' AND step > ''"), "0")

    def test_model_hidden_in_the_input(self):
        seen = v.script(CHAT)
        for text in [
            '{"model": "o1", "model": "o3"}',
            '{"model": "o3", "Model": "o1"}',
            '{"mod\\u0065l": "o1"}',
            '{"model": "o3", "models": ["o3", "o1"]}',
            '{"model": ["o1"]}',
            '{"model": {"from": "a", "as": "text"}}',
        ]:
            with self.subTest(text):
                step = f'{{"kind": "chat", "input": {text}}}'
                api("/tasks", step, 403)
                api("/jobs", f'{{"steps": {{"a": {{"kind": "chat"}}, "b": {step}}}}}', 403)
                self.assertEqual(self.buy(text), 404)
        part = '--b\r\nContent-Disposition: form-data; name="model"\r\n\r\n%s\r\n'
        form = {"content-type": "multipart/form-data; boundary=b"}
        self.assertEqual(self.buy(part % "o3" + part % "o1" + "--b--", **form), 404)
        self.assertEqual(seen, [])
        api("/tasks", LATER | {"kind": "kling", "input": {"model_name": "k2"}}, 403)
        api("/tasks", LATER | {"kind": "pred", "model": "a/b:1", "input": {"model": "dev"}}, 201)

    def test_retry_needs_the_model_too(self):
        task = api("/tasks", LATER | {"kind": "draw", "model": "dear"}, 201)["url"]
        api(task + "/cancel", b"")
        v.script((400, v.JSON, {}))
        job = api("/jobs", {"steps": {"a": {"kind": "draw", "model": "dear"}}}, 201)["url"]
        self.assertEqual(api(job + "?wait=100")["status"], "FAILED")
        v.sql("UPDATE payonce.kind SET models = '{cheap}' WHERE kind = 'draw'")
        self.addCleanup(v.sql, "UPDATE payonce.kind SET models = NULL WHERE kind = 'draw'")
        for url in task, job:
            api(url + "/retry", b"", 403)

    def test_bad_input(self):
        for change in {"kind": "nope"}, {"input": 1}, {"prompt": 1}, {"run_at": "1.2.2027"}:
            self.assertIn(*change, api("/tasks", FOX | change, 400)["detail"])
        for body in b"", b"[]", b"{", FOX | {"after": ["x"]}, FOX | {"priority": 1e99}:
            api("/tasks", body, 400)
        for path in "/tasks?limit=0", "/tasks?status=%ff", "/tasks?a=1", "/tasks/1?wait=x":
            api(path, status=400)
        api("/tasks/" + "9" * 30, status=404)
        api("/estimate", status=405)
        api("/tasks", b" " * (25 << 20), 413)

    def test_large_response_is_a_file(self):
        def draw(text):
            reply = {"data": [{"url": v.VENDOR + "/file/a.png", "revised_prompt": text}]}
            v.script((200, v.JSON, reply))
            url = api("/tasks", {"kind": "draw", "input": {}}, 201)["url"]
            return api(url + "?wait=100"), reply

        task, reply = draw("word " * 400000)
        self.assertEqual([file["url"] for file in task["files"][1:]], [task["output"]])
        self.assertEqual(json.loads(api(task["output"])), reply)
        for named in task["id"], task["id"] + 2:  # the first task, and itself
            task, reply = draw(f"payonce-file:{v.SANDBOX}/state/artifacts/{named}.1/answer.json")
            self.assertEqual((task["files"][1:], task["output"]), ([], reply))

    def test_estimate(self):
        self.assertEqual(api("/estimate", {"kind": "clip", "input": {}})["cost"], 0.5)
        job = {"steps": {"a": {"kind": "clip"}, "b": {"kind": "clip"}}, "customer": "acme"}
        self.assertEqual(api("/estimate", job)["cost"], 1)
        api("/estimate", job, 403, "shop")
        api("/estimate", {"steps": {"a": {"kind": "chat", "model": "o1"}}}, 403)
        for steps in [], None, {"a": 1}, {"a": {"kind": "nope"}}:
            api("/estimate", {"steps": steps}, 400)

    def test_sql_orders(self):
        url = "/tasks/" + v.sql(f"SELECT payonce.enqueue('picture', '{json.dumps(FOX['input'])}')")
        api(url, status=404)
        (file,) = api(url + "?wait=100", client="reader")["files"]
        self.assertEqual((file["name"], api(file["url"], client="reader")[1:4]), ("0.png", b"PNG"))
        called = gateway.call(
            "/openai/v1/images/generations", FOX["input"], {"authorization": "Bearer " + KEYS["shop"]}
        )
        api("/tasks/" + called.headers["x-payonce-task"], status=404, client="reader")


def stored(file):
    """An attachment's type, the digest of its bytes, and its customer."""
    return v.sql(f"""SELECT type, encode(sha256(data || coalesce((SELECT string_agg(bytes, '' ORDER BY at)
        FROM payonce.attachment_part WHERE attachment = a.id), '')), 'hex'), customer FROM payonce.attachment a
        JOIN payonce.attachment_upload u ON u.attachment = a.id WHERE a.id = '{file["from"]}'""").split("|")


def leftovers():
    parts = v.sql("SELECT id FROM payonce.attachment WHERE id LIKE 'partial:%'").split()
    return parts + list(v.SANDBOX.glob("state/bodies/call.*"))


class Uploads(TestCase):
    def begin(self, body, **headers):
        headers |= {"authorization": "Bearer " + KEYS["app"]}
        return gateway.send("/payonce/v1/attachments?customer=ann", body, headers)

    def test_sizes_around_the_spool_and_its_parts(self):
        for size in 1, 16384, 16385, 1 << 20, (1 << 20) + 1, 3 << 20:
            data = random.Random(size).randbytes(size)
            digest = hashlib.sha256(data).hexdigest()
            file = api("/attachments?name=a+b.webm", data, 201, content_type="video/webm;codecs=vp8,opus")
            self.assertEqual(
                (file["from"], stored(file)), (f"attachment:{digest}/a b.webm", ["video/webm", digest, "ann"])
            )
        self.assertEqual(api("/attachments?name=a+b.webm", gzip.compress(data), 201, content_encoding="gzip"), file)

    def test_type_and_customer(self):
        file = api("/attachments", b"\x89PNG\r\n\x1a\n" * 9, 201, "shop", content_type="application/octet-stream")
        self.assertEqual(stored(file)[::2], ["image/png", "acme"])
        file = api("/attachments?name=a.mp3", b"sound", 201, content_type="", x_payonce_customer="eve")
        self.assertEqual(stored(file)[::2], ["audio/mpeg", "eve"])

    def test_another_clients_file_is_like_a_missing_one(self):
        reference = {"from": "attachment:" + hashlib.sha256(b"mine").hexdigest(), "as": "auto"}
        task = LATER | {"input": {"prompt": "a", "image": reference}}

        def responses():
            called = gateway.call(
                "/openai/v1/images/generations", task["input"], {"authorization": "Bearer " + KEYS["shop"]}
            )
            return api("/tasks", task, 400, "shop"), called.status

        missing = responses()
        file = api("/attachments", b"mine", 201)
        self.assertEqual(responses(), missing)
        self.assertEqual(api("/attachments", b"mine", 201, "shop"), file)
        api("/tasks", task, 201, "shop")

    def test_refusals(self):
        api("/attachments", b"x" * 99999, 401, "stranger")
        api("/attachments?customer=other", b"x", 403, "shop")
        api("/attachments", b"", 400)
        for query in "", "?customer=", "?customer=%20":
            self.assertIn("?customer=", api("/attachments" + query, b"x", 400, x_payonce_customer=None)["detail"])
        for query in "name=../a", "name=%22", "custmer=a", "customer=a%00b", "customer=%ff":
            api("/attachments?" + query, b"x", 400)
        for media_type in "multipart/form-data; boundary=b", "png", "image/\xff":
            api("/attachments", b"x", 400, content_type=media_type)
        self.assertEqual(v.receive(self.begin(b"", **{"content-length": (100 << 20) + 1})).status, 413)
        api("/customers/other", None, 403, "shop", "DELETE")
        api("/customers/a", b"", 405)
        api("/customers/a/b", None, 404, method="DELETE")
        for name in "", "%20", "a%00", "%ff", "a?dry_run=1":
            api("/customers/" + name, None, 400, method="DELETE")

    def test_any_name_erases_its_own_customer(self):
        chance = random.Random(1)
        for n in range(20):
            name = f"x{''.join(chance.choices(AWKWARD, k=6))}{n}"
            file = api("/attachments?" + urllib.parse.urlencode({"customer": name}), name, 201)
            erased = api("/customers/" + urllib.parse.quote(name, safe="+"), method="DELETE")
            self.assertEqual((erased["customer"], stored(file)), (name, [""]))
        task = api("/tasks", LATER | {"customer": "fay"}, 201)
        self.assertEqual(api("/customers/fay", method="DELETE")["remaining"][0]["task_id"], task["id"])

    def test_broken_upload_leaves_nothing(self):
        v.wait(lambda: not leftovers())
        connection = self.begin(b"x" * 99999, **{"content-length": 1 << 20})
        v.wait(leftovers)
        connection.close()
        v.wait(lambda: not leftovers())

    def test_stalled_upload_delays_nothing_and_leaves_nothing(self):
        data, locker = b"s" * (3 << 20), Session(v.DATABASE)
        file = api("/attachments", data, 201)
        locker.execute("BEGIN; SELECT 1 FROM payonce.attachment WHERE id = %s FOR UPDATE", file["from"])
        self.addCleanup(locker.execute, "ROLLBACK")
        connection = self.begin(data)
        v.wait(lambda: v.sql("SELECT 1 FROM payonce.attachment_part WHERE attachment LIKE 'partial:%'"))
        api("/attachments", b"t" * (2 << 20), 201)
        api("/tasks", LATER, 201)
        connection.close()
        v.wait(lambda: not leftovers())


def set_limit(customer, amount, status=200, client="plans", **more):
    return api(f"/customers/{customer}/limit", {"amount": amount} | more, status, client, "PUT")


def limits(customer, client="plans"):
    return [(x["period"], x["limit"], x["left"]) for x in api(f"/customers/{customer}", client=client)["limits"]]


class Limits(TestCase):
    def budget(self, name, hard, per, customer="*", kind="sale"):
        v.sql(f"""INSERT INTO payonce.budget (name, hard, currency, per, customer, kind, by_host)
            VALUES ('{name}', {hard}, 'USD', '{per}', nullif('{customer}', ''), '{kind}', 'elsewhere')""")
        self.addCleanup(v.sql, f"DELETE FROM payonce.budget WHERE name = '{name}'")

    def test_a_plan_changes_and_the_task_goes_on(self):
        self.assertEqual(limits("ida"), [])
        for _ in range(2):
            self.assertEqual(set_limit("ida", 0)["limits"][0]["left"], 0)
        task = api("/tasks", FOX | {"customer": "ida"}, 201)
        v.wait(lambda: api(task["url"])["reason"] == "budget")
        set_limit("%20ida", 100)
        cost = api(task["url"] + "?wait=100")["cost_actual"]
        self.assertEqual(limits("ida"), [("month", 100, 100 - cost)])

    def test_an_erasure_frees_nothing_of_a_limit(self):
        set_limit("lou", 100)
        task = api("/tasks", FOX | {"customer": "lou"}, 201, "plans")
        cost = api(task["url"] + "?wait=100", client="plans")["cost_actual"]
        api("/customers/lou", client="plans", method="DELETE")
        self.assertGreater(cost, 0)
        self.assertEqual(limits("lou"), [("month", 100, 100 - cost)])

    def test_only_the_customers_limits_are_shown(self):
        self.budget("service", 500, "day", customer="")
        self.budget("member", 5, "day")
        set_limit("jo", 7.5)
        self.assertEqual((limits("jo"), limits("new")), ([("day", 7.5, 7.5)], [("day", 5, 5)]))
        self.budget("lifetime", 50, "ever")
        self.assertIn("name one", set_limit("jo", 9, 400)["detail"])
        self.assertIsNone(set_limit("jo", 9, budget="lifetime")["limits"][1]["turns_at"])
        self.assertEqual(limits("jo"), [("day", 7.5, 7.5), ("ever", 9, 9)])
        set_limit("jo", 9, 400, budget="service")

    def test_what_a_client_may_not_do(self):
        set_limit("kim", 1)
        self.assertIn("at most 100", set_limit("kim", 100.01, 403)["detail"])
        self.assertIn("only the operator can remove", set_limit("kim", None, 400)["detail"])
        for amount in -1, "5", [5]:
            set_limit("kim", amount, 400)
        for member in "max_limit", "customer", "per":
            api("/customers/kim/limit", {"amount": 500, member: "1000"}, 400, "plans", "PUT")
        for body in b"", b"5", b'{"amount": 5}, "max_limit": 9':
            api("/customers/kim/limit", body, 400, "plans", "PUT")
        api("/customers/kim/limit", None, 405, "plans", "DELETE")
        for name in "*", "%20", "a%00", "kim/limit?a=":
            set_limit(name, 5, 400)
        for name in "guest", "%20guest%20", "acme":
            self.assertIn("a key is bound", set_limit(name, 5, 403)["detail"])
        self.assertIn("max_limit", set_limit("kim", 5, 403, "app")["detail"])
        self.assertIn("max_limit", api("/customers/kim", status=403)["detail"])
        self.assertEqual(limits("kim"), [("month", 1, 1)])

    def test_a_bound_client_only_reads_its_own(self):
        for name in "guest", "kim":
            set_limit(name, 1, 403, "guest")
        api("/customers/kim", None, 403, "guest")
        self.assertEqual(limits("guest", "guest"), [("month", 3, 3)])

    def test_a_months_spending(self):
        def spending(month, client="plans", customer="mia"):
            rows = api(f"/customers/{customer}?month={month}", client=client)["spending"]
            return {row.pop("kind"): row for row in rows}

        def paid(row):
            return row["billed"], row["estimated"], row["reserved"], row["at_risk"], row["attempts"]

        def lose():
            lost = FOX | {"input": {"prompt": "a fox", "mock": {"submit": "drop_after_read"}}}
            job = api(api("/jobs", {"customer": "mia", "steps": {"a": lost}}, 201)["url"] + "?wait=100")
            return job["url"], job["tasks"][0]["id"], job["at_risk"]

        def amounts(url):
            job = api(url)
            return job["spent"], job["estimated"], job["at_risk"]

        bill = api(api("/tasks", FOX | {"customer": "mia"}, 201)["url"] + "?wait=100")["cost_actual"]
        (url, given_up, estimate), (_, parked, at_risk) = lose(), lose()
        self.assertGreater(min(bill, estimate, at_risk), 0)
        v.sql(f"SELECT payonce.resolve({given_up}, 'failed', 'ann', 'lost')")
        self.assertEqual(amounts(url), (estimate, estimate, 0))
        v.script(CHAT)
        headers = {"authorization": "Bearer " + KEYS["app"], "x-payonce-customer": "mia", "x-payonce-kind": "chat"}
        self.assertEqual(gateway.call("/v1/chat/completions", {"model": "own"}, headers).status, 200)
        v.wait(lambda: v.sql("SELECT count(finished_at) FROM payonce.generation_task WHERE customer = 'mia'") == "3")
        month = v.sql(
            f"SELECT to_char(marked_at AT TIME ZONE 'UTC', 'YYYY-MM') FROM payonce.parked WHERE id = {parked}"
        )
        self.assertEqual(paid(spending(month)["picture"]), (bill, estimate, 0, at_risk, 3))
        self.assertEqual((spending(month)["chat"]["attempts"], spending(month)["chat"]["unpriced"]), (1, 1))
        report = v.run(
            v.PAYONCE, "-c", v.CONF, "cost", "--customer", "mia", "--kind", "picture", "--month", month, "--json"
        )
        self.assertAlmostEqual(float(json.loads(report.splitlines()[0])["spent"]), bill + estimate)
        v.sql(f"SELECT payonce.resolve({given_up}, 'correct', 'ann', 'seen', cost => 2)")
        self.assertEqual(amounts(url), (2, 0, 0))
        self.assertEqual(paid(spending(month)["picture"]), (bill + 2, 0, 0, at_risk, 3))
        v.sql(f"SELECT payonce.resolve({parked}, 'failed', 'ann', 'lost')")

        v.sql("""INSERT INTO payonce.spend_day (day, kind, provider, customer, attempts, billed, unpriced, spent, estimated)
            SELECT d, k, 'p', 'acme', 1, 1, 0, 1, 0 FROM unnest('{picture,retired}'::text[]) k,
                unnest('{2024-01-31,2024-02-01,2024-02-29,2024-03-01}'::date[]) d""")
        self.assertEqual(list(spending("2024-02", customer="acme")), ["picture", "retired"])
        self.assertEqual([paid(row) for row in spending("2024-02", "shop", "acme").values()], [(2, 0, 0, 0, 2)])
        self.assertEqual(spending("2024-02"), {})
        self.assertNotIn("spending", api("/customers/mia", client="plans"))
        for client in "app", "shop":
            api(f"/customers/mia?month={month}", None, 403, client)
        for query in "month=", "month=2027-13", "month=2027-1", "month=0000-01", "month=2027-01&a=b", "day=1", "":
            api(f"/customers/mia?{query}", None, 400, "plans")
        api(f"/customers/mia?month={month}", None, 400, "plans", "DELETE")

    def test_an_estimate_warns(self):
        def warnings(order, customer="lee", **headers):
            return api("/estimate", order | {"customer": customer}, **headers).get("warnings")

        def job(count):
            return {"steps": {f"s{n}": {"kind": "sale", "input": {"prompt": str(n)}} for n in range(count)}}

        self.budget("service", 0, "day", customer="")
        self.budget("other", 0, "day", kind="edit")
        self.assertEqual(warnings(job(3)), [])
        self.budget("member", 2, "month")
        (warning,) = warnings(job(3))
        self.assertRegex(warning, r"^\D*monthly limit\D*$")
        self.assertEqual((warnings(job(2)), warnings(job(3), None)), ([], []))
        self.assertEqual(warnings({"kind": "sale", "input": {}}), [])
        set_limit("lee", 0.5, budget="member")
        self.assertEqual(warnings({"kind": "sale", "input": {}}), [warning])
        ordered = api("/jobs", job(3) | {"customer": "lee"}, 201, Idempotency_Key="kept")
        self.assertEqual(warnings(job(3), Idempotency_Key="kept"), [])
        api(ordered["url"] + "/cancel", b"")
        api("/estimate", job(1) | {"customer": "lee"}, 403, "guest")

    def test_an_estimate_counts_queued_orders_and_names_unpriced_steps(self):
        def warnings(prompts, customer="max", kind="sale", **headers):
            return api("/estimate", job(prompts, kind) | {"customer": customer}, **headers)["warnings"]

        def job(prompts, kind="sale"):
            return {"steps": {prompt[0]: {"kind": kind, "input": {"prompt": prompt}} for prompt in prompts}}

        self.budget("member", 3, "month")
        v.sql("INSERT INTO payonce.kind_hold (kind, reason) VALUES ('sale', 'operator')")
        self.addCleanup(v.sql, "DELETE FROM payonce.kind_hold WHERE kind = 'sale'")
        queued = api("/jobs", job("ab") | {"customer": "max"}, 201, Idempotency_Key="queued")
        self.addCleanup(api, queued["url"] + "/cancel", b"")
        (warning,) = warnings("cd")
        self.assertRegex(warning, r"^\D*monthly limit\D*$")
        self.assertEqual((warnings("c"), warnings("cde", "another")), ([], []))
        # An edit's own replaced steps no longer count, but those that it keeps do.
        for prompts, expected in (["a2", "c", "d"], []), ("abc", []), ("abcd", [warning]):
            self.assertEqual(warnings(prompts, Idempotency_Key="queued"), expected)

        v.sql("INSERT INTO payonce.kind (kind, provider, model, by_host) VALUES ('odd', 'p', 'm', 'elsewhere')")
        self.addCleanup(v.sql, "DELETE FROM payonce.kind WHERE kind = 'odd'")
        self.assertEqual(warnings("a", kind="odd"), [])
        self.budget("odd", 3, "month", kind="odd")
        self.assertRegex(*warnings("a", kind="odd"), "^step a has no price")
        v.sql("UPDATE payonce.budget SET estimate = 2 WHERE name = 'odd'")
        self.assertEqual((warnings("a", kind="odd"), warnings("ab", kind="odd")), ([], [warning]))


def tearDownModule():
    is_whole_run = all(word in ("-v", "-f") for word in sys.argv[1:])
    assert not is_whole_run or exercised == {o["operationId"] for p in SPEC["paths"].values() for o in p.values()}


if __name__ == "__main__":
    v.start()
    KEYS = {
        name: v.run(v.PAYONCE, "-c", v.CONF, "gateway", "--add", name).split("again: ")[1].split()[0]
        for name in ("app", "shop", "none", "reader", "plans")
    }
    BOUND = [
        v.kind("chat", "openai_chat", "/v1", more=f"model = own  models = {{{PATTERNS}}}"),
        v.kind("pred", "replicate_version", "/r", more="models = {'a/*'}"),
        v.kind("kling", "kling", "/k", more="models = {'k1'}"),
    ]
    added = v.run(v.PAYONCE, "-c", v.CONF, "gateway", "--add", "guest", "--limit", "3")
    KEYS["guest"] = added.split("again: ")[1].split()[0]
    v.configure(
        v.kind("sale", "openai_image", "/v1", more='model = m  estimate = "1"'),
        'kind local { command = {"/bin/echo", "{}"} }\n',
        v.kind("draw", "openai_image", "/v1", more="model = m"),
        *BOUND,
    )
    conf.write_text(f"""{v.CONF.read_text()} gateway {{ public_url = "{PUBLIC}/" }}
    client shop {{ customer = acme  kinds = {{picture, local}}  may_decide = yes }}
    client reader {{ sql_orders = yes }}
    client plans {{ max_limit = 100 }}
    client none {{ kinds = {{}} }}""")
    gateway = v.Gateway(conf)
    unittest.main()
