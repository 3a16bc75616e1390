"""A container engine stops payonced and its database at the same moment."""

import concurrent.futures
import json
import threading
import unittest
import urllib.request

from harness import installation, processes
from harness.testcase import TestCase
from mocks.tls_vendor import VendorHandler

arrived, gate = threading.Semaphore(0), threading.Event()


class GatedHandler(VendorHandler):
    def do_POST(self):
        if self.path.endswith(("/chat/completions", "/images/generations")):
            arrived.release()
            gate.wait()
        super().do_POST()

    def reply_later(self, made, body):
        if made.request.get("response_format") == "url":
            body["data"] = [{"url": f"{self.server.url}/files/{made.id}.png"}]
        super().reply_later(made, body)


def chat(tag):
    return {"model": installation.KINDS["chat"][1], "messages": [{"role": "user", "content": tag}]}


def call(host):
    request = urllib.request.Request(
        f"http://127.0.0.1:{host.port}/v1/chat/completions",
        json.dumps(chat("tag1")).encode(),
        {"Authorization": f"Bearer {site.keys['ann']}", "Content-Type": "application/json"},
    )
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=600) as response:
        return response.read()


def await_tasks(status, count):
    query = "SELECT FROM payonce.generation_task WHERE status = %s"
    processes.wait(lambda: len(site.db.ask(query, status)) == count, f"{count} tasks to be {status}")


def stop_for_ten_seconds():
    host.log.write_text("")
    host.signal()
    processes.wait(lambda: "has been down for 10 s" in host.log.read_text(), "ten seconds to pass")


class Stop(TestCase):
    def setUp(self):
        gate.clear()
        self.addCleanup(gate.set)
        host.start()
        host.wait_until_ready()

    def test_it_waits_only_for_the_responses(self):
        site.db.execute("SELECT payonce.enqueue('picture', %s)", {"prompt": "tag3 takes=3600"})
        await_tasks("SUBMITTED", 1)
        site.db.execute("SELECT payonce.enqueue('chat', %s)", chat("tag2"))
        site.db.execute("SELECT payonce.enqueue('image', %s)", {"prompt": "tag4"})
        caller = concurrent.futures.ThreadPoolExecutor().submit(call, host)
        for _ in range(3):
            self.assertTrue(arrived.acquire(timeout=120))

        site.cluster.primary.stop()
        stop_for_ten_seconds()
        self.assertIn("stopping", host.payonce("ready", check=False)[1])
        self.assertNotIn("leaves", host.log.read_text())
        gate.set()
        self.assertIn(b"tag1 is charge", caller.result())
        processes.wait(lambda: not host.is_running(), "payonced to exit")
        self.assertEqual(host.supervisor.returncode, 0)

        # The container ends with payonced.
        host.kill()
        site.cluster.primary.start()
        host.start()
        await_tasks("SUCCEEDED", 3)
        await_tasks("SUBMITTED", 1)
        self.assertCountEqual([charge["tag"] for charge in site.history.of("charge")], ["tag1", "tag2", "tag3", "tag4"])

    def test_it_waits_until_linked_files_are_saved(self):
        task = site.db.execute("SELECT payonce.enqueue('image', %s)", {"prompt": "tag5", "response_format": "url"})
        self.assertTrue(arrived.acquire(timeout=120))
        site.cluster.primary.stop()
        gate.set()
        stop_for_ten_seconds()
        site.cluster.primary.start()
        processes.wait(lambda: not host.is_running(), "payonced to exit")
        (row,) = site.db.ask("SELECT status FROM payonce.generation_task WHERE id = %s", task)
        self.assertEqual(row["status"], "SUCCEEDED")


if __name__ == "__main__":
    with installation.temporary(lease=60) as site:
        site.vendor.RequestHandlerClass = GatedHandler
        site.create()
        host = installation.Host(site, "host")
        site.hosts.append(host)
        host.configure("stop_timeout = 3600")
        unittest.main()
