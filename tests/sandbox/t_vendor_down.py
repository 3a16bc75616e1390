"""Runs the guide's recipe for a vendor's outage against a sandbox, and judges the mock's bill."""

import json
import os
import subprocess
import unittest
import urllib.request
import uuid

from harness import offline, postgres, processes, task_clients, testcase
from harness.task_clients import guide
from harness.testcase import TestCase
from mocks.server import Scripted

BUY = """
def add(steps, add=orders.add, **order):
    steps["portrait"]["input"]["mock"] = {script}
    add(steps=steps, **order)
orders.add = add
portraits.buy({order!r}, "ann", shop.upload("ann", b"\\x89PNG\\r\\n\\x1a\\n"), "a fox")
"""
CAPTION = """
import captions, json, pathlib
file = pathlib.Path("order.json")
stream = captions.caption(json.loads(file.read_text()), lambda order: file.write_text(json.dumps(order)))
print(*(choice.delta.content or "" for chunk in stream for choice in chunk.choices), sep="")
"""
CHATS = "kind gpt { provider = openai_chat }  kind oss { provider = groq }\n"


def outage(how):
    port = (box.dir / "mock.port").read_text().strip()
    urllib.request.urlopen(f"http://127.0.0.1:{port}/_mock/outage/{how}", b"").close()


def shop(program):
    environment = processes.ENVIRONMENT | {
        "PAYONCE_URL": box.url,
        "PAYONCE_KEY": key,
        "SHOP_DATABASE": accounts.conninfo,
        "PYTHONPATH": str(task_clients.project()),
    }
    words = "/usr/bin/python3", "-c", f"import orders, portraits, shop\n{program}"
    return subprocess.run(words, cwd=top, env=environment, stdout=subprocess.PIPE, text=True, check=True).stdout


def step(order, name, condition):
    query = f"""SELECT t.id, t.attempt FROM payonce.generation_task t JOIN payonce.job j ON j.id = t.job_id
        WHERE j.dedupe_key = 'api:shop:{order}' AND t.step = '{name}' AND {condition}"""
    return processes.wait(lambda: box.value(query), f"{name}: {condition}")


class Recipe(TestCase):
    def setUp(self):
        self.order = str(uuid.uuid4())
        self.ledger = len((box.dir / "ledger.jsonl").read_text().splitlines())
        accounts.execute("UPDATE account SET credits = 5")
        # An outage that an earlier case has left on record would let this order fall back at once.
        box.session.execute("DELETE FROM payonce.outage")
        self.addCleanup(box.payonce, "release", "--all")
        self.addCleanup(outage, "off")

    def buy(self, **script):
        for _ in range(2):
            shop(BUY.format(order=self.order, script=script))
        self.assertEqual(accounts.execute("SELECT credits FROM account"), "4")

    def park(self):
        """The vendor takes the photo, and bills the paid request although it fails it."""
        self.buy(submit="status:503")
        return step(self.order, "portrait", "t.status = 'OUTCOME_UNKNOWN'")

    def press(self, task, action):
        shop(f"portraits.decide('bob', {task['id']}, {task['attempt']}, 'requeue')")
        for _ in range(2):
            shop(f"portraits.decide('ann', {task['id']}, {task['attempt']}, {action!r})")

    def pass_deadline(self):
        """On a slow machine it may have passed by itself."""
        task = step(self.order, "portrait", "(t.status = 'PENDING' OR t.reason = 'expired')")
        query = "UPDATE payonce.generation_task SET start_by = now() WHERE id = %s AND status <> 'FAILED'"
        box.session.execute(query, task["id"])

    def settle(self):
        """Returns the customer's credits, and the steps that the vendors have billed."""
        step(self.order, "alternate", "t.finished_at IS NOT NULL")
        shop(f"shop.advance({self.order!r}); assert not orders.all_open()")
        rows = map(json.loads, (box.dir / "ledger.jsonl").read_text().splitlines()[self.ledger :])
        query = "SELECT step FROM payonce.generation_task WHERE id = %s"
        billed = [box.session.execute(query, row["task"]) for row in rows if float(row["charged"]) > 0]
        return int(accounts.execute("SELECT credits FROM account")), billed

    def test_a_good_day(self):
        self.buy()
        self.assertEqual(self.settle(), (4, ["portrait"]))

    def test_the_vendor_is_down(self):
        outage("503/fal")
        self.buy()
        self.pass_deadline()
        self.assertEqual(self.settle(), (4, ["alternate"]))

    def test_the_button_reaches_the_fallback(self):
        task = self.park()
        box.payonce("hold", "portrait", "--note", "as the breaker would")
        self.press(task, "requeue")
        self.pass_deadline()
        self.assertEqual(self.settle(), (4, ["portrait", "alternate"]))
        job = box.value(f"SELECT job_id FROM payonce.generation_task WHERE id = {task['id']}")["job_id"]
        self.assertEqual(shop(f"print(portraits.picture({job})['step'])"), "alternate\n")

    def test_giving_up_refunds(self):
        self.press(self.park(), "failed")
        self.assertEqual(self.settle(), (5, ["portrait"]))

    def test_a_cancel_refunds(self):
        task = self.park()
        shop(f"shop.payonce.cancel_job(shop.payonce.get_task({task['id']})['job_id'])")
        self.assertEqual(self.settle(), (5, ["portrait"]))

    def test_each_client_has_the_call_if_it_may_decide(self):
        other = box.payonce("gateway", "--add", "blog").split("again: ")[1].split()[0]
        box.payonce("reload")
        for runtime in task_clients.RUNTIMES:
            applications = [task_clients.Application(runtime, box.url, k) for k in (key, other)]
            refused = []
            for application in applications:
                self.addCleanup(application.kill)
                order = {"kind": "portrait", "input": {"prompt": "a fox", "mock": {"submit": "drop_after_read"}}}
                task = application.call("create_task", str(uuid.uuid4()), order)["id"]
                decision = {"action": "failed", "attempt": application.call("wait_for_task", task)["attempt"]}
                refused.append((application, task, decision | {"actor": "ann"}))
                box.payonce("release", "--all")
            (application, *arguments), (stranger, *theirs) = refused
            self.assertEqual(application.call("resolve_task", *arguments)["status"], "FAILED")
            self.assertEqual(stranger.failure("resolve_task", *theirs).status, 403)
            box.session.execute("SELECT payonce.resolve(%s, 'failed', 'ann', 'a test')", theirs[0])

    def test_with_a_standing_decision_nobody_is_needed(self):
        before = box.conf.read_text()
        self.addCleanup(lambda: (box.conf.write_text(before), box.payonce("reload")))
        box.reload(guide("conf", 2))
        self.buy(submit="status:503")
        step(self.order, "portrait", "EXISTS (SELECT FROM payonce.kind_hold WHERE reason = 'breaker')")
        self.pass_deadline()
        # The breaker may have counted the failures of earlier cases.
        lost = step(self.order, "portrait", "true")["attempt"] - 1
        self.assertEqual((lost in (1, 2, 3), self.settle()), (True, (4, ["portrait"] * lost + ["alternate"])))


class Stream(TestCase):
    def setUp(self):
        self.order = top / "order.json"
        self.order.write_text(json.dumps({"id": str(uuid.uuid4()), "prompt": "a fox", "vendor": "openai"}))
        self.before = box.value("SELECT coalesce(max(id), 0) AS id FROM payonce.generation_task")["id"]
        self.addCleanup(box.payonce, "release", "--all")

    def caption(self):
        """Returns the kinds that have been billed in this case."""
        environment = processes.ENVIRONMENT | {"PAYONCE_URL": box.url, "PAYONCE_KEY": box.key}
        words = os.environ["PAYONCE_SDK_PYTHON"], "-c", CAPTION
        self.assertIn("Answer", subprocess.check_output(words, cwd=top, env=environment, text=True))
        rows = map(json.loads, (box.dir / "ledger.jsonl").read_text().splitlines())
        query = "SELECT kind FROM payonce.generation_task WHERE id = %s"
        return [box.session.execute(query, row["task"]) for row in rows if int(row["task"]) > self.before]

    def test_a_good_day_stays_with_the_first_vendor(self):
        self.assertEqual((self.caption(), self.caption()), (["gpt"], ["gpt"]))

    def test_a_held_kind_falls_back_and_is_not_bought_later(self):
        box.payonce("hold", "gpt", "--note", "as the breaker would")
        self.assertEqual(self.caption(), ["oss"])
        box.payonce("release", "gpt")
        self.assertEqual(self.caption(), ["oss"])


if __name__ == "__main__":
    task_clients.need_tools()
    offline.enter()
    task_clients.install_python()
    top = testcase.scratch()
    for name, number in ("shop", 0), ("orders", 1), ("portraits", 2), ("captions", 3):
        (top / f"{name}.py").write_text(guide("python", number))
    # The recipe's section for the client takes the place of the first one.
    settings = "".join(line for line in guide("conf").splitlines(True) if not line.startswith("client"))
    settings += CHATS
    hooks = Scripted(lambda _: (200, {}, ""))
    box = offline.Sandbox(offline.SERVICE + settings + guide("conf", 1), "--webhook", f"shop={hooks.url}").start()
    key = box.payonce("gateway", "--add", "shop").split("again: ")[1].split()[0]
    box.lengthen_lease()
    box.session.execute("CREATE DATABASE shop")
    accounts = postgres.Session(f"{box.session.conninfo} dbname=shop")
    accounts.execute(guide("sql") + "INSERT INTO account VALUES ('ann', 5)")
    unittest.main()
