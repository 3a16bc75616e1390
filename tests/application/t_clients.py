"""The guide's shop and the clients against a service, in each runtime, judged by the vendor's bill.

The runtimes share each kill and each restore.  A prompt names its runtime and its case.
"""

import http.client
import json
import re
import threading
import unittest

import jsonschema

from harness import installation, postgres, processes, task_clients, testcase
from harness.processes import wait
from harness.task_clients import Application
from mocks.photo_vendor import JSON, PhotoVendor
from mocks.server import Scripted

SPEC = json.loads((installation.SOURCES / "doc/openapi.json").read_text())
PNG = b"\x89PNG\r\n\x1a\n"
ANN = "Ann/Müller + co?🎬"
PADDING = "x " * 600000


class Vendor(PhotoVendor):
    """Further words of a prompt: "refused" is free, "lost" loses the response, and "large" pads the result."""

    def answer(self, request):
        is_order = request.path.startswith("/fal-ai/")
        if is_order and b"refused" in request.body:
            return 413, JSON, {"detail": "refused"}
        status, headers, body = super().answer(request)
        if is_order and b"lost" in request.body:
            return status, headers, iter([b"{", None])
        if request.path.endswith("/response") and "large" in body["prompt"]:
            body = body | {"padding": PADDING}
        return status, headers, body


def bill(prompt):
    """The number of pictures that were bought with this prompt, and of clips that were made of them."""
    files = [vendor.files[result["images"][0]["url"]] for result in vendor.bought]
    return [sum(file.endswith(ending.encode()) for file in files) for ending in (prompt, prompt + "a smile")]


def delivery(order_id):
    def found():
        events = [(request, json.loads(request.body)) for request in hooks.seen if request.path == "/hooks/payonce"]
        return [request for request, event in events if event["data"]["idempotency_key"] == order_id]

    request = wait(found, "the webhook")[-1]
    return dict(request.headers), request.body


def upload(app, name):
    return app.call("shop_upload", ANN, PNG + name.encode() + b"/")


def portrait(app, prompt):
    return app.call("shop_plan", upload(app, prompt), prompt)["portrait"] | {"customer": ANN}


def relay_but_withhold(request):
    """The order reaches the gateway, unless it says "unsent".  Its response never comes."""
    if b"unsent" not in request.body:
        connection = http.client.HTTPConnection("127.0.0.1", host.port)
        connection.request(request.method, request.path, request.body, dict(request.headers) | {"Host": "localhost"})
        connection.getresponse().read()
        connection.close()
    withheld.append(json.loads(request.body)["dedupe_key"])
    threading.Event().wait()


class Scenarios(testcase.TestCase):
    def start(self, runtime, url=None, **options):
        app = Application(runtime, url or gateway_url(), site.keys["shop"], **options)
        self.addCleanup(app.kill)
        return app

    def assert_delivered_once(self, app, name):
        """The order's id, its prompt and its photo all have this name."""
        usable = wait(lambda: app.settled(name), f"{name} to be settled")
        played = app.call("shop_play", ANN, usable["clip"])
        self.assertEqual((played["status"], played["body"]), (200, PNG + f"{name}/{name}a smile".encode()))
        self.assertEqual(bill(name), [1, 1])

    def test_the_shop(self):
        for app in shops:
            name = f"{app.runtime} shop"
            photo = upload(app, name)
            self.assertGreater(app.call("shop_price", photo, name)["cost"], 0)
            app.call("shop_buy", name, ANN, photo, name)
            app.call("shop_buy", f"{name} 2", ANN, photo, "unsafe")
            app.call("shop_buy", f"{name} 3", ANN, photo, "refused")
        for app in shops:
            name = f"{app.runtime} shop"
            for order_id in name, name, f"{name} 2", f"{name} 3":
                app.call("shop_receive", *delivery(order_id))
            self.assert_delivered_once(app, name)
            self.assertEqual((app.settled(f"{name} 2"), app.settled(f"{name} 3")), ({}, {}))
            clip = app.settled(name)["clip"]
            part = app.call("shop_play", ANN, clip, "bytes=1-3")
            self.assertEqual((part["status"], part["body"], part["headers"]["content-length"]), (206, b"PNG", "3"))
            beyond = app.call("shop_play", ANN, clip, "bytes=999-")
            self.assertEqual((beyond["status"], beyond["headers"]["content-range"][:8]), (416, "bytes */"))
            self.assertEqual(app.call("shop_play", "bob", clip), {"status": 404, "headers": {}, "body": b""})
        # The timer's repeat of an order does not retry its refused step.
        self.assertEqual(sum(b"refused" in request.body for request in vendor.seen), len(shops))
        for app in shops:
            self.assertEqual(app.call("shop_erase", ANN)["customer"], ANN)
            clip = app.settled(f"{app.runtime} shop")["clip"]
            wait(lambda app=app, clip=clip: app.call("shop_play", ANN, clip)["status"] == 404, "the erasure")

    def test_a_double_click(self):
        for app in shops:
            name, second = f"{app.runtime} clicks", self.start(app.runtime, directory=app.directory)
            photo = upload(second, name)
            for process in app, second:
                process.begin("shop_buy", name, ANN, photo, name)
            for process in app, second:
                process.result()
        for app in shops:
            app.call("shop_receive", *delivery(f"{app.runtime} clicks"))
            self.assert_delivered_once(app, f"{app.runtime} clicks")

    def test_a_killed_application_whose_webhooks_are_lost(self):
        relay = Scripted(relay_but_withhold)
        for app in shops:
            directory = testcase.scratch()
            for name in f"{app.runtime} unsent", f"{app.runtime} killed":
                victim = self.start(app.runtime, relay.url, directory=directory)
                victim.begin("shop_buy", name, ANN, upload(app, name), name)
                wait(lambda name=name: name in withheld, "the order")
                victim.kill()
            # No webhook is passed to it, so only its timer can settle an order.
            restarted = self.start(app.runtime, directory=directory, is_hasty=True)
            name = f"{app.runtime} no webhook"
            restarted.call("shop_buy", name, ANN, upload(app, name), name)
            for case in "unsent", "killed", "no webhook":
                self.assert_delivered_once(restarted, f"{app.runtime} {case}")
            restarted.kill()

    def test_a_killed_gateway(self):
        vendor.slow_status = {"status": "IN_PROGRESS"}
        for app in everyone:
            name = f"{app.runtime} slow"
            job = app.call("create_job", name, {"steps": app.call("shop_plan", upload(app, name), name)})
            app.begin("wait_for_job", job["id"])
        buyers = {self.start(app.runtime): f"{app.runtime} meanwhile" for app in shops}
        photos = {app: upload(app, name) for app, name in buyers.items()}
        wait(lambda: len(site.db.rows("SELECT FROM payonce.generation_task WHERE status = 'SUBMITTED'")) == 4)
        host.kill()
        for app, name in buyers.items():
            app.begin("shop_buy", name, ANN, photos[app], name)
        vendor.slow_status = {"status": "COMPLETED"}
        host.start()
        for app in everyone:
            self.assertEqual(app.result()["steps"]["clip"]["output"]["prompt"], "a smile")
            self.assertEqual(bill(f"{app.runtime} slow"), [1, 1])
        for app, name in buyers.items():
            app.result()
            app.call("shop_receive", *delivery(name))
            self.assert_delivered_once(app, name)

    def test_a_restore(self):
        programs, dump = postgres.find_programs(), site.top / "dump"
        processes.run(programs / "pg_dump", "-Fc", "-f", dump, site.db.conninfo)
        stores = {app: self.start(app.runtime) for app in shops}
        for app in stores.values():
            name = f"{app.runtime} paid"
            app.call("shop_buy", name, ANN, upload(app, name), name)
        for app in stores.values():
            app.call("shop_receive", *delivery(f"{app.runtime} paid"))
        host.payonce("hold", "portrait", "--note", "unsent")
        for app in stores.values():
            name = f"{app.runtime} held"
            app.call("shop_buy", name, ANN, upload(app, name), name)
        job = site.db.text("SELECT max(id) FROM payonce.job")

        host.signal()
        host.supervisor.wait()
        site.cluster.primary.admin.execute("DROP DATABASE payonce WITH (FORCE)")
        processes.run(programs / "pg_restore", "--create", "-d", site.cluster.primary.admin.conninfo, dump)
        site.db.ask("SELECT 1")
        host.start()

        for app in stores.values():
            self.assertEqual(app.failure("get_job", int(job)).error, "NoSuchObjectError")
            name = f"{app.runtime} held"
            lost = json.loads((app.directory / f"{name}.order").read_text())
            refusal = app.failure("create_job", name, {"customer": ANN, "steps": lost["steps"]})
            self.assertEqual(refusal.error, "BadInputError")
            upload(app, name)
            (app.directory / f"{app.runtime} paid.settled").unlink()
        for app in [self.start(app.runtime, directory=app.directory, is_hasty=True) for app in stores.values()]:
            for case in "paid", "held":
                self.assert_delivered_once(app, f"{app.runtime} {case}")

    def test_the_other_calls(self):
        for app in everyone:
            with self.subTest(app.runtime):
                self.order_cancel_and_retry(app)
                self.read_results(app)
        for app in everyone:
            parked = app.call("wait_for_task", app.call("create_task", "lost", portrait(app, "lost"))["id"])
            self.assertEqual((parked["status"], bill("lost")), ("OUTCOME_UNKNOWN", [1, 0]))
        host.payonce("resolve", parked["id"], "failed", "--actor", "test", "--note", "gone", "--force")

    def order_cancel_and_retry(self, app):
        name = f"{app.runtime} again"
        later = portrait(app, name) | {"run_at": "2999-01-01T00:00:00Z"}
        task = app.call("create_task", name + ANN, later)["id"]
        self.assertEqual(
            app.failure("create_task", name + ANN, later | {"input": {}}).error, "IdempotencyKeyReuseError"
        )
        self.assertEqual(app.failure("retry_task", task).error, "NotRetryableError")
        self.assertEqual([found["id"] for found in app.call("list_tasks", status="PENDING", kind="portrait")], [task])
        self.assertEqual(app.call("cancel_task", task)["cancel"], "canceled")
        retried = app.call("wait_for_task", app.call("retry_task", task)["id"])
        self.assertEqual((app.call("retry_task", task)["id"], bill(name)), (retried["id"], [1, 0]))
        self.assertEqual(retried["files"][0]["store_url"], f"{site.store.url}/{retried['id']}.1/0.png")
        self.assertEqual(app.call("download", retried["id"], range="bytes=1-3")["body"], b"PNG")
        self.assertEqual(app.failure("download", retried["id"], range="bytes=999-").error, "BadRangeError")
        self.assertEqual(app.failure("download", retried["id"], index=1).error, "NoSuchObjectError")

    def read_results(self, app):
        name, path = f"{app.runtime} large", testcase.scratch() / "photo"
        path.write_bytes(PNG + app.runtime.encode() * 400000)
        sources = [{"source": form, "path": str(path)} for form in ("path", "file", "stream")]
        photos = {app.call("upload", source, customer="bob") for source in sources}
        self.assertEqual(app.failure("upload", b"nobody's").error, "BadInputError")
        self.assertEqual(len(photos), 1)
        host.payonce("hold", "portrait", "--note", "cancel")
        order = {"customer": " bob ", "steps": app.call("shop_plan", *photos, name)}
        job = app.call("create_job", name, order)["id"]
        self.assertEqual(app.call("create_job", name, order)["id"], job)
        self.assertEqual(app.call("cancel_job", job)["status"], "CANCELED")
        host.payonce("release", "portrait")
        app.call("retry_job", job)
        result = app.call("wait_for_job", job)
        self.assertTrue(result["steps"]["portrait"]["output"]["padding"] == PADDING)
        self.assertTrue(app.call("get_job_result", job) == result)
        self.assertTrue(
            app.call("download", result["steps"]["portrait"]["id"])["body"] == path.read_bytes() + name.encode()
        )
        self.assertEqual(bill(name), [1, 1])

    def test_the_webhooks_match_openapi(self):
        """It runs last, and so has the other cases' events too."""
        app = shops[0]
        host.payonce("hold", "clip", "--note", "event")
        host.payonce("release", "clip")
        app.call("create_job", "events", {"steps": app.call("shop_plan", upload(app, "events"), "events")})
        wanted = {"task.succeeded", "job.ended", "kind.held", "budget.threshold"}
        wait(lambda: wanted <= {json.loads(request.body)["type"] for request in hooks.seen}, "each kind of event")
        bodies = [hook["post"]["requestBody"]["content"]["application/json"] for hook in SPEC["webhooks"].values()]
        schema = {"oneOf": [body["schema"] for body in bodies], "components": SPEC["components"]}
        validator = jsonschema.Draft202012Validator(schema)
        for request in list(hooks.seen):
            validator.validate(
                app.call("verify_webhook", task_clients.WEBHOOK_SECRET, dict(request.headers), request.body)
            )
        self.assertEqual(public.seen, [])


def gateway_url():
    return f"http://127.0.0.1:{host.port}"


def start_service():
    site.settings = re.sub("client shop .*", "", site.settings)
    site.settings = site.settings.replace(site.store.url, site.store.url.replace("//", "//ann:password@"))
    site.providers += ("fal",)
    site.create()
    service = installation.Host(site, "service")
    site.hosts.append(service)
    for name in "fal", "webhook-shop", "webhook-all":
        service.write_secret(name, task_clients.WEBHOOK_SECRET)
    guide = task_clients.guide("conf").replace("https://shop.example", hooks.url)
    service.configure(
        vendor.settings()
        + guide.replace("https://ai.example", public.url)
        + f"""webhook all {{ url = "{hooks.url}/all"  events = {{task, job, kind, budget}} }}
        budget all {{ soft = "0.01"  limit = "1000"  per = day }}"""
    )
    service.start()
    return service


if __name__ == "__main__":
    task_clients.need_tools()
    testcase.fail_after(600, "a call has not returned")
    vendor, hooks, public = Vendor(), Scripted(lambda _: (200, {}, "")), Scripted(lambda _: (404, {}, ""))
    withheld = []
    with installation.temporary(clients=["shop"]) as site:
        host = start_service()
        everyone = [Application(runtime, gateway_url(), site.keys["shop"]) for runtime in task_clients.RUNTIMES]
        # The shop in Python is synchronous.
        shops = [app for app in everyone if app.runtime != "asyncio"]
        unittest.main()
