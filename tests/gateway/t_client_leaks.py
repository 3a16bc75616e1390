"""A client learns nothing of other clients' customers, kinds and requests, and no operator's note."""

import http.client
import json
import unittest

from harness import installation, processes
from harness.testcase import TestCase
from mocks.server import Scripted

HOOKS = "ann", "bob", "books"
IMAGES = "/openai/v1/images/generations"
NOTE = "bob has not paid"


def ask(client, path, body=None, key=None):
    connection = http.client.HTTPConnection("127.0.0.1", host.port, timeout=120)
    headers = {"authorization": f"Bearer {site.keys[client]}"} | ({"idempotency-key": key} if key else {})
    connection.request("GET" if body is None else "POST", path, body and json.dumps(body), headers)
    response = connection.getresponse()
    text = response.read().decode()
    connection.close()
    return response.status, text


def draw(client, prompt, key=None):
    return ask(client, IMAGES, {"model": "gpt-image-1", "prompt": prompt}, key)


def wait_for(condition):
    return processes.wait(lambda: site.db.rows(f"SELECT id FROM payonce.generation_task WHERE {condition}"), condition)


def received(type, member):
    """That member of each hook's events of a type, once all are delivered."""
    query = "SELECT FROM payonce.generation_task WHERE finished_at IS NULL AND kind LIKE 'webhook-%%'"
    processes.wait(lambda: not site.db.rows(query), "the deliveries")
    events = [(request.path[1:], json.loads(request.body)) for request in endpoint.seen]
    return {hook: {e["data"][member] for to, e in events if (to, e["type"]) == (hook, type)} for hook in HOOKS}


def bills(tag):
    return sum(charge["tag"] == tag for charge in site.history.of("charge"))


class Case(TestCase):
    def setUp(self):
        received("kind.held", "kind")
        endpoint.seen.clear()
        self.addCleanup(site.db.rows, "SELECT payonce.release_kind(kind, 'test') FROM payonce.kind_hold")


class Webhooks(Case):
    def test_a_threshold_reaches_only_those_who_have_ordered_for_its_customer(self):
        order = {"kind": "image", "input": {"prompt": "tag1"}}
        for client, customer in ("ann", "buyer"), ("bob", "reader"):
            ask(client, "/payonce/v1/tasks", order | {"customer": customer}, customer)
        site.db.execute("SELECT payonce.enqueue('image', %s, customer => 'staff')", order["input"])
        processes.wait(lambda: bills("tag1") == 3, "the bills")
        told = received("budget.threshold", "customer")
        self.assertEqual((told["ann"], told["bob"] - {"bob"}), ({"buyer", "staff"}, {"reader", "staff"}))
        self.assertLessEqual({"buyer", "reader", "staff"}, told["books"])

    def test_the_budget_of_the_service_is_no_clients_business(self):
        site.db.execute("SELECT payonce.alert_budget(b, NULL, 0, true) FROM payonce.budget b WHERE name = 'whole'")
        self.assertEqual(received("budget.threshold", "budget"), {"ann": set(), "bob": set(), "books": {"whole"}})

    def test_a_hold_reaches_only_those_who_may_order_its_kind(self):
        for kind in "image", "chat", "copy":
            host.payonce("hold", kind, "--note", NOTE)
        told = {"ann": {"image", "copy"}, "bob": {"image", "chat"}, "books": {"image", "chat", "copy"}}
        self.assertEqual(received("kind.held", "kind"), told)
        self.assertEqual(received("kind.held", "detail"), {"ann": {None}, "bob": {None}, "books": {NOTE}})


class Responses(Case):
    def assert_only_the_operator_sees(self, words, status):
        for client, is_told in ("ann", False), ("boss", True):
            refusal = draw(client, "tag2")
            self.assertEqual((refusal[0], words in refusal[1]), (status, is_told), refusal)
        order = {"kind": "image", "input": {"prompt": "tag2"}}
        task = json.loads(ask("ann", "/payonce/v1/tasks", order, words)[1])
        self.assertRegex(task["explanation"], "^It waits because")
        self.assertNotIn(words, ask("ann", "/payonce/v1/tasks")[1])
        site.db.execute("SELECT payonce.cancel(%s)", task["id"])
        self.assertIn(words, host.payonce("status", check=False)[1])
        self.assertEqual(bills("tag2"), 0)

    def test_the_note_of_a_hold(self):
        host.payonce("hold", "image", "--note", NOTE)
        self.assert_only_the_operator_sees(NOTE, 424)

    def test_a_vendors_message_about_another_request(self):
        # A hold from the future is not probed.
        site.db.execute("""SELECT payonce.hold_kind('host', 'image', 'account', 'no credit for: a secret prompt');
            UPDATE payonce.kind_hold SET since = now() + interval '1 hour'""")
        self.assert_only_the_operator_sees("a secret prompt", 503)
        self.assertEqual(received("kind.held", "detail")["ann"], {None})

    def test_the_note_of_a_decision(self):
        for client, is_told in ("ann", False), ("boss", True):
            tag = f"tag3{len(client)}"
            self.assertEqual(draw(client, f"{tag} withheld", "lost")[0], 424)
            (task,) = wait_for("status = 'OUTCOME_UNKNOWN'")
            host.payonce("resolve", str(task["id"]), "failed", "--actor", "cy", "--note", NOTE)
            for _, text in ask(client, f"/payonce/v1/tasks/{task['id']}"), draw(client, f"{tag} withheld", "lost"):
                self.assertEqual(("resolved" in text, NOTE in text), (True, is_told), text)
            self.assertIn(NOTE, host.payonce("show", str(task["id"]))[1])
            self.assertEqual(bills(tag), 1)

    def test_the_report_of_a_run(self):
        for client, is_told in ("ann", False), ("boss", True):
            report = "/run/night/1?settled=yes"
            ask(client, "/run/night/1" + IMAGES, {"model": "gpt-image-1", "prompt": "tag5 withheld"})
            (task,) = wait_for("status = 'OUTCOME_UNKNOWN'")
            # This is how an unadopt leaves it.
            change = "UPDATE payonce.generation_task SET reason = 'taken_back', detail = %s, last_error = NULL"
            site.db.execute(change + " WHERE id = %s", NOTE, task["id"])
            parked = json.loads(ask(client, report)[1])["stops"]
            host.payonce("resolve", str(task["id"]), "failed", "--actor", "cy", "--note", NOTE)
            self.assertEqual((len(parked), NOTE in json.dumps(parked)), (1, is_told))

    def test_a_client_still_gets_the_vendors_message_about_its_own_request(self):
        order = {"kind": "image", "input": {"prompt": "tag4 invalid"}}
        task = json.loads(ask("ann", "/payonce/v1/tasks", order, "invalid")[1])["id"]
        wait_for(f"id = {task} AND status = 'FAILED'")
        detail = site.db.execute("SELECT detail FROM payonce.generation_task WHERE id = %s", task)
        self.assertEqual(json.loads(ask("ann", f"/payonce/v1/tasks/{task}")[1])["detail"], detail or "a message")


if __name__ == "__main__":
    endpoint = Scripted(lambda _: (200, {}, ""))
    with installation.temporary(lease=60, clients=()) as site:
        site.client_names = "ann", "bob", "boss"
        site.secrets = site.secrets | {f"webhook-{hook}": "whsec_" + "c2VjcmV0" * 4 for hook in HOOKS}
        site.settings = site.settings.replace("kind image {", "kind image { breaker = 100")
        site.settings += """
            gateway { owner = boss }
            client ann { kinds = {image, copy} }
            budget each { of = {"customer:*"}  soft = "0.001"  limit = 100  estimate = "0.1"  per = day }
            budget whole { limit = 1000  per = day }"""
        for hook in HOOKS:
            site.settings += f'\nwebhook {hook} {{ url = "{endpoint.url}/{hook}"  events = {{kind, budget}} }}'
        site.create()
        host = site.add_host("host")
        host.wait_until_ready()
        unittest.main()
