"""A sandbox stays apart from a service on the same machine, and is usable from its first line on."""

import http.client
import json
import re
import shutil
import socket
import subprocess
import unittest
import uuid

from harness import installation, offline, processes, testcase
from harness.testcase import TestCase
from mocks.server import Scripted

PICTURE = {"kind": "picture", "input": {"prompt": "tag1"}}


def order(address, key, task):
    connection = http.client.HTTPConnection(address.removeprefix("http://"))
    headers = {"Authorization": f"Bearer {key}", "Idempotency-Key": str(uuid.uuid4())}
    try:
        connection.request("POST", "/payonce/v1/tasks", json.dumps(task), headers)
        response = connection.getresponse()
        return response.status, json.loads(response.read())
    finally:
        connection.close()


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def variables(box):
    """What a shell gets from the sandbox's file."""
    words = "env", "-i", "sh", "-ec", '. "$0"; env', box.dir / "sandbox.env"
    return dict(line.split("=", 1) for line in subprocess.check_output(words, text=True).splitlines())


def ports(box):
    found = variables(box)
    urls = found["PAYONCE_URL"], found["PAYONCE_CONSOLE"]
    return [int(re.search(r":(\d+)/?$", url)[1]) for url in urls] + [int((box.dir / "mock.port").read_text())]


class Production(TestCase):
    """The service has the default ports, a web root, a pager and a webhook on loopback."""

    def setUp(self):
        self.site = self.enterContext(installation.temporary())
        self.site.create()
        shutil.copy("payonce-console", self.site.top / "bin")
        self.hooks = Scripted(lambda _: (200, {}, "{}"))
        self.root = processes.directory(self.site.top / "www")
        self.root.chmod(0o777)
        self.host = installation.Host(self.site, "north")
        self.site.hosts.append(self.host)
        self.host.write_secret("webhook-shop", "whsec_" + "A" * 32)
        self.host.configure(f"""console {{ }}
            kind publish {{ command = {{/bin/sh, -c, 'cat >{self.root}/$PAYONCE_TASK'}} }}
            kind alert {{ command = {{/bin/touch, "{self.root}/paged"}}  events = {{task.parked}} }}
            webhook shop {{ url = "{self.hooks.url}/hooks"  events = {{task.succeeded, task.parked}} }}""")
        self.host.conf.write_text(re.sub(r"gateway \{ listen .*", "gateway { }", self.host.conf.read_text()))
        self.host.payonce("console", "--add", "ann")

    def start(self):
        self.host.start()
        self.host.wait_until_ready()

    def stop(self):
        self.host.signal()
        self.host.supervisor.wait()

    def buy(self):
        """As the service's application does.  Each success is one event."""
        events = len(self.hooks.seen)
        status, _ = order("127.0.0.1:8790", self.site.keys["ann"], PICTURE)
        self.assertEqual(status, 201)
        processes.wait(lambda: len(self.hooks.seen) > events)

    def test_it_sees_nothing_of_the_sandbox(self):
        self.start()
        self.host.payonce("enqueue", "publish", '{"for": "a customer"}', "--wait")
        processes.wait(lambda: self.hooks.seen)
        self.stop()

        box = offline.Sandbox(self.host.conf, cleanup=self.addCleanup).start()
        self.assertEqual((is_listening(8790), is_listening(8791)), (False, False))
        self.assertIn("add --run copy,publish,alert\n", box.said)
        self.assertEqual(box.enqueue("publish", {"for": "a test"}), 1)
        self.assertEqual(box.buy("chat", {"messages": []})["status"], "SUCCEEDED")
        self.assertEqual(box.buy("chat", {"messages": []}, submit="drop_after_read")["status"], "OUTCOME_UNKNOWN")

        self.start()
        self.buy()
        box.stop()
        box.start()
        self.buy()
        self.stop()
        self.assertFalse(is_listening(8790))
        self.assertEqual(box.value("SELECT status FROM payonce.generation_task WHERE id = 1"), {"status": "PENDING"})
        kinds = box.value("SELECT array_agg(kind ORDER BY id) AS all FROM payonce.generation_task")["all"]
        self.assertEqual(kinds, ["publish", "chat", "chat"])
        files = {path.name: json.loads(path.read_text())["input"] for path in self.root.iterdir()}
        self.assertEqual(files, {"1": {"for": "a customer"}})
        events = [json.loads(request.body)["data"]["kind"] for request in self.hooks.seen]
        self.assertEqual(events, ["publish", "picture", "picture"])
        self.assertEqual(len(self.site.history.of("charge")), 2)


class Sandbox(TestCase):
    def start(self, text, *options):
        return offline.Sandbox(text, *options, cleanup=self.addCleanup).start()

    def test_its_ports(self):
        box = self.start("")
        self.assertEqual(ports(box)[:2], [8780, 8781])
        self.assertTrue(all(map(is_listening, ports(box))))
        found, mock = variables(box), ports(box)[2]
        self.assertEqual((found["PAYONCE_URL"], found["PAYONCE_KEY"]), (box.url, box.key))
        self.assertEqual(processes.sql("SELECT count(*) FROM payonce.host", found["PAYONCE_DATABASE"]), "1")
        box.stop()
        self.assertFalse((box.dir / "sandbox.env").exists())

        box.environment["CONSOLE"] = "127.0.0.1:8781"
        box.settings.write_text(f"""gateway {{ listen = "0.0.0.0:8780" }}  console {{ listen = "${{CONSOLE}}" }}
            webhook shop {{ url = "http://localhost:{mock}/hooks" }}""")
        self.assertFalse(set(ports(box.start())) & {8780, 8781, 8790, 8791, mock})
        box.stop()

        (box.dir / "mock.port").write_text("8791\n")
        box.options = "--listen", "127.0.0.1:8790"
        self.assertEqual(ports(box.start())[0], 8790)
        self.assertFalse(is_listening(8791))

    def test_a_program_runs_when_it_is_named(self):
        marks = testcase.scratch()
        marks.chmod(0o777)
        box = self.start(
            f"""kind frame {{ command = {{/bin/touch, "{marks}/frame"}} }}  kind gone {{ command = {{/no/program}} }}
            kind alert {{ command = {{/bin/touch, "{marks}/alert"}}  events = {{task.parked}} }}
            budget frames {{ limit = 1  of = {{"kind:frame"}} }}  client shop {{ kinds = {{frame}} }}""",
            *("--run", "gone"),
        )
        self.assertIn("kind gone cannot run /no/program: No such file", box.said)
        task = box.enqueue("frame", {})
        for text in box.payonce("show", str(task)), box.payonce("status"), box.payonce("doctor", status=1):
            (option,) = set(re.findall(r"`(--run \w+)`", " ".join(text.split())))
        status, refusal = order(box.url, box.key, {"kind": "frame", "input": {}})
        self.assertEqual((status, option in refusal["detail"], list(marks.iterdir())), (400, True, []))

        key = box.key
        box.options = *option.split(), "--run", "alert"
        for _ in "first", "second":
            box.stop()
            status, ordered = order(box.start().url, key, {"kind": "frame", "input": {}})
            self.assertEqual((status, box.key, box.ended(ordered["id"])["status"]), (201, key, "SUCCEEDED"))
        self.assertEqual(box.ended(task)["status"], "SUCCEEDED")
        box.buy("image", {"prompt": "a fox"}, submit="drop_after_read")
        processes.wait((marks / "alert").exists)

    def test_its_key(self):
        def statuses(key):
            return [order(box.url, key, {"kind": kind, "input": {}})[0] for kind in ("image", "frame")]

        box = self.start("kind frame { command = {/bin/true} }", "--run", "frame")
        self.assertEqual((statuses(box.key), statuses("any")), ([201, 201], [201, 403]))
        own = order(box.url, box.key, {"kind": "frame", "input": {}})[1]["url"]
        box.payonce("gateway", "--add", "shop")
        box.reload("kind late { command = {/bin/true} }")
        processes.wait(lambda: statuses("any") == [401, 401])
        self.assertEqual(statuses(box.key), [201, 201])
        processes.wait(lambda: box.value("SELECT kind FROM payonce.kind WHERE kind = 'late'"), "the new kind")
        self.assertEqual(order(box.url, box.key, {"kind": "late", "input": {}})[0], 201)
        subprocess.run(["curl", "-sfo", "/dev/null", "--noproxy", "*", "--oauth2-bearer", box.key, own], check=True)

    def test_a_bound_key_is_told_how_to_get_free(self):
        def key_in(output):
            return re.search(r"not shown again: (\S+)", output)[1]

        box = self.start("")
        task = {"kind": "image", "input": {}, "customer": "ann"}
        key = key_in(box.payonce("gateway", "--add", "shop", "--limit", "20"))
        box.payonce("reload")
        processes.wait(lambda: order(box.url, key, task)[0] == 403)
        advice = re.search(r"`(payonce gateway .*)`", json.dumps(order(box.url, key, task)[1]))[1]
        headers = "-H", "x-payonce-customer: ann", "--oauth2-bearer", key
        call = "curl", "-sd", "{}", "--noproxy", "*", *headers, f"{box.url}/openai/v1/chat/completions"
        self.assertIn(advice, subprocess.check_output(call, text=True))
        for _ in "first", "second":
            key = key_in("".join(box.payonce(*command.split()[1:]) for command in advice.split(";")))
            processes.wait(lambda key=key: order(box.url, key, task)[0] == 201)


if __name__ == "__main__":
    offline.enter()
    unittest.main()
