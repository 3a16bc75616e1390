"""Edits, late calls and watches through the clients, and the examples' film, against a service.

The kinds of the shop are held, so a job's tasks show what would be bought.  A prompt names its runtime and its case.
"""

import http.client
import json
import re
import threading
import unittest

from harness import installation, task_clients, testcase
from harness.processes import wait
from harness.task_clients import Application
from mocks import text_vendor
from mocks.photo_vendor import JSON, PhotoVendor
from mocks.server import Scripted

BAD_GATEWAY = 502, {}, "<h1>Bad Gateway</h1>"


class Vendor(PhotoVendor):
    """It also draws without a photo, and writes two scenes about a topic.  The topic "cut" truncates them."""

    def answer(self, request):
        if not request.path.endswith("/chat/completions"):
            return super().answer(request)
        topic = re.search(r"about (.*?),", request.body.decode())[1]
        plans.append(topic)
        return 200, JSON, text_vendor.respond(request.path, f"{topic} wakes\n\n{topic} runs\n", topic, len(plans))

    def buy(self, order):
        return super().buy({"image_url": self.add_file(b"\x89PNG\r\n\x1a\n")} | order)


class Relay(Scripted):
    """A proxy to the gateway.  It holds its first request until `release`, and then answers that one with 502."""

    def __init__(self, is_first_delivered=False):
        self.is_first_delivered, self.holds, self.release = is_first_delivered, threading.Event(), threading.Event()
        super().__init__(self.answer)

    def answer(self, request):
        if self.holds.is_set():
            return forward(request)
        if self.is_first_delivered:
            forward(request)
        self.holds.set()
        self.release.wait()
        return BAD_GATEWAY


def forward(request):
    connection = http.client.HTTPConnection("127.0.0.1", host.port)
    try:
        connection.request(request.method, request.path, request.body, dict(request.headers) | {"Host": "localhost"})
        response = connection.getresponse()
        return response.status, JSON, response.read()
    except (OSError, http.client.HTTPException):
        return BAD_GATEWAY
    finally:
        connection.close()


def gateway_url():
    return f"http://127.0.0.1:{host.port}"


def order(prompt, kind="portrait"):
    return {"customer": "ann", "steps": {"a": {"kind": kind, "input": {"prompt": prompt}}}}


def tasks_of(key):
    """The prompt and the status of each task that the job has ever had."""
    rows = site.db.rows(f"""SELECT t.input->>'prompt' AS prompt, t.status FROM payonce.generation_task t
        JOIN payonce.job j ON j.id = t.job_id WHERE j.dedupe_key = 'api:shop:{key}' AND t.step <> 'plan' ORDER BY t.id""")
    return [(row["prompt"], row["status"]) for row in rows]


def pictures_of(topic):
    return sorted(result["prompt"] for result in vendor.bought if result["prompt"].startswith(topic))


def move_last_call(key, seconds):
    site.db.execute(f"""UPDATE payonce.api_job SET called_at = now() + interval '{seconds} s'
        WHERE job_id = (SELECT id FROM payonce.job WHERE dedupe_key = 'api:shop:{key}')""")


def outcome(app):
    try:
        return app.result()["status"]
    except task_clients.Raised as raised:
        return raised.error


class LateCalls(testcase.TestCase):
    """A call's first attempt fails, another process overtakes it, and then the client repeats it."""

    def overtake(self, late_call, later_calls, is_first_delivered=False):
        """Both are functions of the runtime's name.  Returns the late call's status or error for each."""
        relays = {app: Relay(is_first_delivered) for app in everyone}
        for app, relay in relays.items():
            app.call("connect", relay.url, site.keys["shop"])
            app.begin(*late_call(app.runtime))
        for app, relay in relays.items():
            relay.holds.wait()
            for call in later_calls(app.runtime):
                other.call(*call)
            relay.release.set()
        results = {app.runtime: outcome(app) for app in everyone}
        self.assertEqual({len(relay.seen) for relay in relays.values()}, {2})
        return results

    def create_jobs(self, case):
        return {name: other.call("create_job", f"{name} {case}", order("old"))["id"] for name in task_clients.RUNTIMES}

    def test_an_order_does_not_undo_an_edit(self):
        jobs = self.overtake(
            lambda name: ("create_job", f"{name} edit", order("old")),
            lambda name: [("create_job", f"{name} edit", order("new"))],
        )
        for name, late in jobs.items():
            self.assertEqual((late, tasks_of(f"{name} edit")), ("SupersededError", [("new", "PENDING")]))

    def test_an_edit_does_not_undo_a_cancel(self):
        ids = self.create_jobs("cancel")
        jobs = self.overtake(
            lambda name: ("create_job", f"{name} cancel", order("new")), lambda name: [("cancel_job", ids[name])]
        )
        for name, late in jobs.items():
            self.assertEqual((late, tasks_of(f"{name} cancel")), ("SupersededError", [("old", "CANCELED")]))

    def test_a_retry_does_not_undo_a_cancel(self):
        ids = self.create_jobs("retry")
        for id in ids.values():
            other.call("cancel_job", id)
        jobs = self.overtake(lambda name: ("retry_job", ids[name]), lambda name: [("cancel_job", ids[name])])
        for name, late in jobs.items():
            self.assertEqual((late, tasks_of(f"{name} retry")), ("SupersededError", [("old", "CANCELED")]))

    def test_a_cancel_yields_to_an_edit_but_not_to_a_repeat(self):
        for prompt, status in ("new", "SupersededError"), ("old", "CANCELED"):
            ids = self.create_jobs(prompt)
            jobs = self.overtake(
                lambda name, ids=ids: ("cancel_job", ids[name]),
                lambda name, prompt=prompt: [("create_job", f"{name} {prompt}", order(prompt))],
            )
            self.assertEqual(set(jobs.values()), {status})

    def test_a_retry_whose_response_is_lost_buys_once(self):
        def fail_again(name):
            """An operator's cancel, unlike a client's, leaves only the key to stop the repeat."""
            site.db.execute(f"SELECT payonce.cancel(id) FROM payonce.generation_task WHERE job_id = {ids[name]}")
            return []

        ids = self.create_jobs("twice")
        for id in ids.values():
            other.call("cancel_job", id)
        self.overtake(lambda name: ("retry_job", ids[name]), fail_again, is_first_delivered=True)
        for name, id in ids.items():
            self.assertEqual(tasks_of(f"{name} twice"), [("old", "CANCELED")] * 2)
            self.assertEqual(other.call("retry_job", id)["status"], "RUNNING")


class Watches(testcase.TestCase):
    def test_a_watch_outlasts_a_restart(self):
        relays = {app: Scripted(forward) for app in everyone}
        host.payonce("hold", "image", "--note", "watch")
        for app, relay in relays.items():
            job = other.call("create_job", f"{app.runtime} watch", order(f"{app.runtime} watch", "image"))
            app.call("connect", relay.url, site.keys["shop"], retry_for=0)
            app.begin("watch_job", job["id"])
        wait(lambda: all(len(relay.seen) > 1 for relay in relays.values()), "the watches to wait")
        host.kill()
        host.start()
        host.payonce("release", "image")
        for app in everyone:
            first, *between, last = app.result()
            self.assertIn("hold", first["tasks"][0]["explanation"])
            self.assertEqual({job["status"] for job in (first, *between)}, {"RUNNING"})
            self.assertEqual((last["status"], last["at_risk"], last["currency"]), ("SUCCEEDED", 0, "USD"))
            self.assertGreater(last["spent"], first["spent"])


class Recipes(testcase.TestCase):
    def start(self, runtime="python", **options):
        app = Application(runtime, gateway_url(), site.keys["shop"], **options)
        self.addCleanup(app.kill)
        return app

    def edit_while_the_timer_has_read(self, editor, what, *edit):
        """The timer pauses after it has read the list or the order, until the edit has ended or waits for it."""
        paused, blocked = editor.directory / "paused", editor.directory / "blocked"
        (editor.directory / f"pause-{what}").touch()
        wait(paused.exists, "the timer's read")
        blocked.unlink(missing_ok=True)
        editing = threading.Thread(target=editor.call, args=edit)
        editing.start()
        wait(lambda: blocked.exists() or not editing.is_alive(), "the edit")
        paused.unlink()
        editing.join()
        # Once the timer has read the list again, it has placed the order that it was about to place.
        (editor.directory / "pause-list").touch()
        wait(paused.exists, "the timer's next round")
        paused.unlink()

    def test_the_shops_timer_does_not_undo_an_edit(self):
        for runtime in "node", "bun", "python":
            editor, key = self.start(runtime), f"{runtime} timer"
            editor.call("shop_buy", key, "ann", editor.call("shop_upload", "ann", b"photo"), "first")
            timer = self.start(runtime, directory=editor.directory, is_hasty=True)
            for what in "list", "order":
                self.edit_while_the_timer_has_read(editor, what, "edit_order", key, order(what)["steps"])
            timer.kill()
            edits = [task for task in tasks_of(key) if task[0] != "a smile"]
            self.assertEqual(edits, [("first", "CANCELED"), ("list", "CANCELED"), ("order", "PENDING")], runtime)

    def test_an_edit_from_a_slow_clock_stays_open_until_it_is_bought(self):
        for runtime in "node", "python":
            app, key = self.start(runtime), f"{runtime} clock"
            app.call("shop_buy", key, "ann", app.call("shop_upload", "ann", b"photo"), "first")
            app.call("edit_order", key, order(f"{key} old", "image")["steps"])
            wait(lambda key=key: (f"{key} old", "SUCCEEDED") in tasks_of(key), "the first picture")
            move_last_call(key, 3600)
            late = app.failure("edit_order", key, order(f"{key} new", "image")["steps"])
            self.assertEqual(
                (late.error, app.settled(key), pictures_of(key)), ("SupersededError", None, [f"{key} old"])
            )
            move_last_call(key, 0)
            wait(lambda app=app, key=key: app.call("shop_advance", key) or app.settled(key), "the edit")
            self.assertEqual(pictures_of(key), [f"{key} new", f"{key} old"])

    def test_a_films_late_edit_is_bought_by_the_timer(self):
        def advance():
            app.call("shop_advance", "elk")
            return app.settled("elk")

        app = self.start(sells_films=True)
        app.call("shop_buy", "elk", "ann", "elk")
        wait(advance, "the film")
        move_last_call("elk", 3600)
        app.call("shop_edit", "elk", {"last": "elk leaves"})
        self.assertEqual((app.settled("elk"), pictures_of("elk leaves")), (None, []))
        move_last_call("elk", 0)
        self.assertEqual(set(wait(advance, "the edit")), {"plan", "last"})
        self.assertEqual(pictures_of("elk leaves"), ["elk leaves"])

    def test_the_films_timer_does_not_undo_an_edit(self):
        host.payonce("hold", "image", "--note", "edits")
        editor = self.start(sells_films=True)
        self.start(directory=editor.directory, is_hasty=True, sells_films=True)
        editor.call("shop_buy", "owl", "ann", "owl")
        wait(lambda: tasks_of("owl"), "the scenes")
        for what in "list", "order":
            self.edit_while_the_timer_has_read(editor, what, "shop_edit", "owl", {"scene-1": f"owl {what}"})
        host.payonce("release", "image")
        wait(lambda: editor.settled("owl"), "the film")
        self.assertEqual([prompt for prompt, _ in tasks_of("owl")], ["owl wakes", "owl runs", "owl list", "owl order"])
        self.assertEqual(pictures_of("owl"), ["owl order"])

    def test_the_film(self):
        def deliver_events():
            for request in list(hooks.seen):
                app.call("shop_receive", dict(request.headers), request.body)
            return app.settled("fox") and app.settled("cut")

        app = self.start(sells_films=True)
        for topic in "fox", "fox", "cut":
            app.call("shop_buy", topic, "ann", topic)
        wait(deliver_events, "both films")
        first = app.settled("fox")
        self.assertEqual((set(first), set(app.settled("cut"))), ({"plan", "scene-0", "scene-1"}, {"plan"}))
        for reader in everyone:
            reader.call("connect", gateway_url(), site.keys["shop"])
            answer = reader.call("get_task", first["plan"])["answer"]
            self.assertEqual(answer, {"text": "fox wakes\n\nfox runs\n", "fault": None})

        scenes = json.loads((app.directory / "fox.order").read_text())["scenes"]
        app.call("shop_edit", "fox", scenes | {"scene-0": "fox sleeps"})
        wait(deliver_events, "the edit")
        self.assertEqual(app.settled("fox")["scene-1"], first["scene-1"])
        self.assertEqual((plans.count("fox"), pictures_of("fox")), (1, ["fox runs", "fox sleeps", "fox wakes"]))
        renamed = app.failure("shop_edit", "fox", {"scene-0": "fox runs"})
        self.assertIn("would be refused", renamed.text)
        app.call("shop_advance", "fox")
        self.assertEqual(app.settled("fox")["scene-1"], first["scene-1"])


def start_service():
    site.settings = re.sub(r"(?s)client shop .*", "", site.settings)
    site.providers = "fal", "openai_chat"
    site.create()
    service = installation.Host(site, "service")
    site.hosts.append(service)
    for name in "fal", "webhook-shop":
        service.write_secret(name, task_clients.WEBHOOK_SECRET)
    guide = re.sub(r"https://\w+\.example", hooks.url, task_clients.guide("conf"))
    service.configure(
        vendor.settings()
        + guide.replace("{portrait, clip}", "{portrait, clip, chat, image}")
        + f"""provider openai_chat {{ base = "{vendor.url}/v1"  hosts = {{"{vendor.host}"}}  key_hosts = {{"{vendor.host}"}} }}
        kind chat {{ provider = openai_chat  model = "gpt-4o-mini"  concurrency = 4 }}
        kind image {{ provider = fal  model = "fal-ai/flux-pro/kontext"  concurrency = 4 }}"""
    )
    service.start()
    return service


if __name__ == "__main__":
    task_clients.need_tools()
    testcase.fail_after(600, "a call has not returned")
    plans, vendor, hooks = [], Vendor(), Scripted(lambda _: (200, {}, ""))
    with installation.temporary(clients=["shop"]) as site:
        host = start_service()
        everyone = [Application(runtime, gateway_url(), site.keys["shop"]) for runtime in task_clients.RUNTIMES]
        other = Application("python", gateway_url(), site.keys["shop"])
        other.call("list_tasks")
        host.payonce("hold", "portrait", "--note", "unsent")
        unittest.main()
