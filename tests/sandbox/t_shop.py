"""Runs the guide's tests of the shop against a sandbox that has the guide's configuration."""

import collections
import json
import shutil
import subprocess
import unittest

from harness import offline, postgres, processes, task_clients, testcase
from harness.task_clients import guide
from harness.testcase import TestCase
from mocks.server import Scripted

BUY = """
photo = shop.upload("ann", b"\\x89PNG\\r\\n\\x1a\\n")
steps = shop.plan(photo, "a fox")
steps["clip"]["input"]["mock"] = {script}
shop.plan = lambda *_: steps
shop.buy({id!r}, "ann", photo, "a fox")
"""


class Shop(TestCase):
    def check(self, *command):
        """Each task is billed once, and the lost clip too."""
        ledger = box.dir / "ledger.jsonl"
        before = len(ledger.read_text().splitlines())
        environment = processes.ENVIRONMENT | {"PAYONCE_URL": box.url, "PAYONCE_KEY": box.key}
        subprocess.run(command, cwd=task_clients.project(), env=environment, check=True)
        rows = [json.loads(line) for line in ledger.read_text().splitlines()[before:]]
        charges = collections.Counter((row["charged"], row["behaviour"]) for row in rows)
        self.assertEqual(charges, {("0.04", "ok"): 1, ("3.2", "drop_after_read"): 1})

    def test_typescript(self):
        task_clients.install_typescript()
        (task_clients.project() / "shop.test.ts").write_text(task_clients.typescript("shop.test.ts"))
        self.check(shutil.which("node"), "--no-warnings", "--test", "shop.test.ts")

    def test_python(self):
        task_clients.install_python()
        (task_clients.project() / "test_shop.py").write_text(guide("python", -1))
        self.check("/usr/bin/python3", "-c", "import test_shop; test_shop.test_a_lost_clip_keeps_its_order_open()")


class Credits(TestCase):
    """The guide's shop with the guide's module of orders.  The test only scripts the vendor."""

    @classmethod
    def setUpClass(cls):
        task_clients.install_python()
        cls.top = testcase.scratch()
        (cls.top / "shop.py").write_text(guide("python"))
        (cls.top / "orders.py").write_text(guide("python", 1))
        box.session.execute("CREATE DATABASE shop")
        cls.db = postgres.Session(f"{box.session.conninfo} dbname=shop")
        cls.db.execute(guide("sql") + "INSERT INTO account VALUES ('ann', 25)")

    def shop(self, program):
        environment = processes.ENVIRONMENT | {
            "PAYONCE_URL": box.url,
            "PAYONCE_KEY": box.key,
            "PAYONCE_WEBHOOK_SECRET": (box.dir / "secrets/webhook-shop").read_text().strip(),
            "SHOP_DATABASE": self.db.conninfo,
            "PYTHONPATH": str(task_clients.project()),
        }
        words = "/usr/bin/python3", "-c", f"import orders, shop\n{program}"
        return subprocess.run(words, cwd=self.top, env=environment, capture_output=True, text=True, check=False).stderr

    def credits(self):
        return int(self.db.execute("SELECT credits FROM account"))

    def buy(self, order_id, script):
        """A double click, and an event that comes twice.  Returns the credits before the event and after it."""
        for _ in range(2):
            self.assertEqual(self.shop(BUY.format(id=order_id, script=script)), "")
        debited = self.credits()
        event = processes.wait(lambda: [r for r in hooks.seen if f'"{order_id}"'.encode() in r.body], "job.ended")[0]
        for _ in range(2):
            self.assertEqual(self.shop(f"shop.receive({dict(event.headers)!r}, {event.body!r})"), "")
        self.assertEqual(self.shop("assert not orders.all_open()"), "")
        return debited, self.credits()

    def test_debit_refund_and_refusal(self):
        ledger = box.dir / "ledger.jsonl"
        before = len(ledger.read_text().splitlines())
        self.assertEqual(self.buy("second attempt", {"end": "failed", "once": True}), (14, 14))
        self.assertEqual(self.buy("never", {"end": "failed"}), (3, 13))
        self.db.execute("UPDATE orders SET usable = NULL")  # As after a restore.
        self.assertEqual(self.shop("for order in orders.all_open(): shop.advance(order['id'])"), "")
        self.assertEqual(self.credits(), 13)
        self.db.execute("UPDATE account SET credits = 10")
        self.assertIn("CheckViolation", self.shop(BUY.format(id="too dear", script={})))
        charges = [float(json.loads(line)["charged"]) for line in ledger.read_text().splitlines()[before:]]
        self.assertEqual(charges, [0.04, 0, 3.2, 0.04, 0, 0, 0])


class OwnTransaction(TestCase):
    def test_a_repeat_orders_one_job(self):
        box.session.execute("CREATE TABLE film (id text PRIMARY KEY, job_id bigint)")
        job = json.dumps({"steps": {"portrait": {"kind": "portrait", "input": {"prompt": "a fox"}}}})
        words = "psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-v", f"job={job}", "-v", "id=film-1", box.session.conninfo
        for _ in range(2):
            subprocess.run(words, input=guide("sql", 1), text=True, check=True)
        query = "SELECT string_agg(status::text, ',') FROM film JOIN payonce.generation_task USING (job_id)"
        processes.wait(lambda: box.session.execute(query) == "SUCCEEDED", "the portrait")
        self.assertEqual(box.session.execute("SELECT count(*) FROM payonce.job WHERE dedupe_key = 'film-1'"), "1")


class Limits(TestCase):
    def test_each_client_sets_and_reads_one(self):
        key = box.payonce("gateway", "--add", "shop").split("again: ")[1].split()[0]
        box.payonce("reload")
        for amount, runtime in enumerate(task_clients.RUNTIMES, 50):
            application = task_clients.Application(runtime, box.url, key)
            self.addCleanup(application.kill)
            customer = application.call("set_customer_limit", "Zoë/1", {"amount": amount})
            self.assertEqual((customer["customer"], customer["limits"][0]["left"]), ("Zoë/1", amount))
            self.assertEqual(application.call("get_customer", "Zoë/1"), customer)
            self.assertEqual(application.call("get_customer", "Zoë/1", month="2027-01"), customer | {"spending": []})
            self.assertEqual(application.failure("set_customer_limit", "ann", {"amount": 101}).status, 403)


if __name__ == "__main__":
    task_clients.need_tools()
    offline.enter()
    hooks = Scripted(lambda _: (200, {}, ""))
    box = offline.Sandbox(offline.SERVICE + guide("conf"), "--webhook", f"shop={hooks.url}").start()
    box.lengthen_lease()
    unittest.main()
