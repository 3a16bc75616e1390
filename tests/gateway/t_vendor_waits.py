"""A vendor that takes no orders or gives no results: what is held, and what the task API says."""

import json
import re
import shlex
import subprocess
import unittest
import uuid

from harness import processes
from harness import sandbox as v
from harness.testcase import TestCase

PAGE = 502, {"content-type": "text/html"}, "<html>bad gateway"
KINDS = "foreign released restored recollected mixed oversized downloads polls capped rejected".split()


def kind(name, provider=""):
    """Unlike v.kind(), with the default breaker."""
    more = 'model = "a/b"  concurrency = 1  estimate = 1'
    return v.kind(name, "replicate", f"/{name}", provider, more).replace("breaker = 1000", "")


def prediction(name, status):
    """The name is the task's prompt, and says where its file is."""
    # This is the vendor's own port, under a name that the provider file lacks.
    foreign = v.VENDOR.replace("127.0.0.1", "localhost")
    link = {"foreign": f"{foreign}/file/0.png", "good": f"{v.VENDOR}/file/0.png"}.get(name, f"{v.VENDOR}/{name}.png")
    return {"status": status, "output": link if status == "succeeded" else None}


def sell(request):
    if request.method == "POST":
        name = f"{json.loads(request.body)['input']['prompt']}-{len(bills)}"
        bills.append(request.path.split("/")[1])
        return 201, v.JSON, prediction("", "starting") | {"id": name, "urls": {"get": f"{v.VENDOR}/p/{name}"}}
    if request.path == "/large.png":
        return 200, {"content-type": "image/png"}, b"\x89PNG\r\n\x1a\n" + bytes(2 << 20)
    return PAGE if request.path == "/down.png" else (405, v.JSON, {})


def poll(request):
    name = request.path.rpartition("/")[2]
    if name.startswith("unanswered"):
        return PAGE
    return 200, v.JSON, prediction(name.partition("-")[0], "succeeded") | {"id": name}


def api(path, body=None):
    return json.loads(gateway.call(f"/payonce/v1{path}", body, {"idempotency-key": str(uuid.uuid4())}).body)


def order(name, *prompts, customer="ann"):
    return [api("/tasks", {"kind": name, "input": {"prompt": p}, "customer": customer})["id"] for p in prompts]


def statuses(name):
    query = f"""SELECT json_object_agg(status, n) FROM (
        SELECT status, count(*) AS n FROM payonce.generation_task WHERE kind = '{name}' GROUP BY 1) s"""
    return json.loads(v.sql(query))


def held(name):
    return v.sql(f"SELECT reason FROM payonce.kind_hold WHERE kind = '{name}'")


def explained(task, words):
    v.wait(lambda: words in (api(f"/tasks/{task}")["explanation"] or ""))


def edit(old, new):
    v.CONF.write_text(v.CONF.read_text().replace(old, new))
    v.run(v.PAYONCE, "-c", v.CONF, "reload")


class Case(TestCase):
    def setUp(self):
        v.script(sell)


class LostResults(Case):
    def hold(self, name):
        tasks = order(name, *["foreign"] * 18)
        v.wait(lambda: held(name) == "results")
        v.wait(lambda: set(statuses(name)) == {"PENDING", "OUTCOME_UNKNOWN"})
        explained(tasks[-1], "on hold")
        self.assertEqual(bills.count(name), 3)

    def rechecks(self, name):
        """Lets a minute pass."""
        open_ones = "SELECT 1 FROM payonce.recheck WHERE is_open"
        v.sql(f"UPDATE payonce.kind_hold SET since = since - interval '1 day', checked_at = NULL WHERE kind = '{name}'")
        v.wait(lambda: v.sql(f"SELECT 1 FROM payonce.kind_hold WHERE kind = '{name}' AND checked_at IS NULL") == "")
        v.wait(lambda: not v.sql(open_ones))

    def test_a_collected_result_ends_the_hold(self):
        self.hold("foreign")
        self.rechecks("foreign")
        refusal = gateway.call("/foreign/models/a/b/predictions", {"input": {"prompt": "good"}})
        self.assertEqual((refusal.status, b"0.png" in refusal.body), (424, False))
        self.assertEqual((held("foreign"), bills.count("foreign")), ("results", 3))
        base = f'base = "{v.VENDOR}/foreign"  hosts = '
        edit(base + "{}", base + f'{{"localhost:{v.server.server_port}"}}')
        self.rechecks("foreign")
        v.wait(lambda: statuses("foreign") == {"SUCCEEDED": 18})
        self.assertEqual((held("foreign"), bills.count("foreign")), ("", 18))

    def test_the_alert_has_the_release(self):
        self.hold("released")
        text = v.sql("""SELECT input->>'text' FROM payonce.generation_task
            WHERE kind = 'alert' AND input->>'kind' = 'released'""")
        for words in "status", "doctor":
            said = subprocess.run([v.PAYONCE, "-c", v.CONF, words], capture_output=True, text=True, check=False)
            self.assertIn("release released", " ".join(said.stdout.split()))
        command = shlex.split(re.search("payonce (release .*)", text)[1])
        # Nothing was mended, so each release buys one more.
        for count in 4, 5:
            v.run(v.PAYONCE, "-c", v.CONF, *command)
            v.wait(lambda n=count: statuses("released") == {"OUTCOME_UNKNOWN": n, "PENDING": 18 - n})
            self.assertEqual((held("released"), bills.count("released")), ("results", count))

    def test_bad_files_among_good_ones(self):
        order("mixed", *["foreign", "foreign", "good"] * 3)
        v.wait(lambda: statuses("mixed") == {"SUCCEEDED": 3, "OUTCOME_UNKNOWN": 6})
        self.assertEqual(v.sql("SELECT 1 FROM payonce.kind_event WHERE kind = 'mixed'"), "")

    def test_requests_from_before_a_restore(self):
        shift = "UPDATE payonce.incarnation SET noted_at = noted_at + interval '%d hour'"
        v.sql(shift % 1)
        self.addCleanup(v.sql, shift % -1)
        order("restored", *["foreign"] * 4)
        v.wait(lambda: statuses("restored") == {"OUTCOME_UNKNOWN": 4})
        self.assertEqual(held("restored"), "")

    def test_requests_whose_marks_a_restore_has_lost(self):
        """Their marks are written from receipts, with the present time."""
        v.sql("""WITH t AS (SELECT payonce.enqueue('recollected', '{"prompt": "foreign"}') FROM generate_series(1, 4))
            INSERT INTO payonce.restored_mark SELECT t.enqueue, 1, now() FROM t""")
        v.wait(lambda: statuses("recollected") == {"OUTCOME_UNKNOWN": 4} or held("recollected"))
        self.assertEqual(held("recollected"), "")

    def test_oversized_results_count_once_for_each_customer(self):
        order("oversized", "good", *["large"] * 5)
        v.wait(lambda: statuses("oversized") == {"SUCCEEDED": 1, "OUTCOME_UNKNOWN": 5})
        self.assertEqual(held("oversized"), "")
        for customer in "bob", "cy":
            order("oversized", "large", customer=customer)
        v.wait(lambda: held("oversized") == "results")

    def test_an_outage_of_downloads(self):
        tasks = order("downloads", *["down"] * 4)
        explained(tasks[0], "cannot be downloaded yet")
        v.script(lambda r: (200, {}, b"\x89PNG\r\n\x1a\n") if r.path == "/down.png" else sell(r))
        v.wait(lambda: statuses("downloads") == {"SUCCEEDED": 4})
        self.assertEqual(v.sql("SELECT 1 FROM payonce.kind_event WHERE kind = 'downloads'"), "")
        self.assertIsNone(api(f"/tasks/{tasks[0]}")["explanation"])


class Explanations(Case):
    def test_refused_connections(self):
        for task in order("refused", *["good"] * 4):
            explained(task, "has been unreachable since")

    def test_a_rate_limit(self):
        v.script((429, v.JSON | {"retry-after": "600"}, {"detail": "Request was throttled."}))
        for task in order("throttled", *["good"] * 3):
            explained(task, "fewer requests")

    def test_failing_polls(self):
        explained(*order("polls", "unanswered"), "does not say how it is going")

    def test_a_look_up(self):
        v.script(PAGE)
        [task] = order("lost", "good")
        v.wait(lambda: any(request.path.startswith("/lost/predictions") for request in v.server.seen))
        explained(task, "no usable response")

    def test_the_services_budget_is_not_shown(self):
        [task] = order("capped", "good")
        explained(task, "spending limit")
        self.assertIn("budget company", v.sql(f"SELECT detail FROM payonce.generation_task WHERE id = {task}"))
        refused = gateway.call("/capped/models/a/b/predictions", {"input": {"prompt": "good"}})
        self.assertGreater(refused.status, 400)
        estimate = api("/estimate", {"customer": "ann", "steps": {"a": {"kind": "capped", "input": {}}}})
        for shown in api(f"/tasks/{task}"), api("/tasks"), estimate:
            self.assertNotIn("company", json.dumps(shown))

    def test_another_detail_is_shown(self):
        v.script((422, v.JSON, {"title": "Input validation failed", "detail": "the prompt is short", "status": 422}))
        [task] = order("rejected", "x")
        v.wait(lambda: "the prompt is short" in (api(f"/tasks/{task}")["detail"] or ""))


if __name__ == "__main__":
    v.start()
    bills, v.server.poll = [], poll
    closed = processes.reserve_port()
    v.configure(
        """max_artifact = 1048576  budget company { limit = "0.50"  of = {"kind:capped"} }
        kind alert { command = {"/bin/true"}  events = {held} }\n""",
        *(kind(name) for name in KINDS),
        # Kinds share the pause of their model.
        kind("throttled").replace("a/b", "a/busy"),
        kind("lost", "find { url = '/predictions' }"),
        kind("refused").replace(v.VENDOR, f"http://127.0.0.1:{closed.getsockname()[1]}"),
    )
    gateway = v.Gateway()
    unittest.main()
