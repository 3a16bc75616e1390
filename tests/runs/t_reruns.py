"""Real SDKs, queues and agent frameworks are killed and run again.  Prints the vendor's bill."""

import base64
import http.client
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import threading
import unittest
import urllib.parse
import urllib.request

from harness import processes, run_rig
from harness.account import finish, finish_both, last_counts
from harness.testcase import TestCase, need
from mocks.billing_vendor import BillingHandler

# The charges for each program over both attempts: what one undisturbed attempt costs.
QUEUED = {"call": 1, "poll_replicate": 1, "steps": 3}
BULLMQ = QUEUED | {"stream": 1, "poll_fal": 1, "poll_background": 1, "before_saving": 1}
NODE = {
    "loop": 50,
    "samples": 5,
    "ai_openai": 5,
    "ai_streamed": 5,
    "ai_anthropic": 5,
    "ai_gemini": 5,
    "langgraph": 5,
    "openai_agents": 5,
    "timeouts": 1,
    "rate_limit": 1,
    "edit": 1,
    "upload_openai": 1,
    "upload_replicate": 1,
}
PYTHON = {"upload_replicate": 1, "claude": 1, "gemini": 1, "signed": 1, "streamed_samples": 5}
# These pay for the requests that differ, and must get the answers to those.
NODE_DRIFT = {
    "clock_tool": [7],
    "invented_ids": [7],
    "completion_order": [5, 6],
    "fal_blob": [2],
    "fal_changed_file": [2],
}
PYTHON_DRIFT = {"threads": [5, 6]}
tags = (f"tag{n}" for n in itertools.count(1))


class LlamaHandler(BillingHandler):
    """Passes the agent's turns to llama-server, and holds a response back while the gate is shut."""

    def chat(self):
        if self.ask["model"] != "tiny":
            return BillingHandler.chat(self)
        connection = http.client.HTTPConnection("127.0.0.1", llama_port)
        connection.request("POST", self.path, self.text, {"Content-Type": "application/json"})
        data = connection.getresponse().read()
        self.send_response_only(200)
        self.send_header("Content-Type", "text/event-stream")
        self.send_header("Content-Length", len(data))
        self.end_headers()
        self.wfile.write(data[: len(data) // 2])
        self.pause(self.tag)
        return self.wfile.write(data[len(data) // 2 :])


class Reruns(TestCase):
    def begin(self, programs):
        self.tags = {name: next(tags) for name in programs}
        vendor.gate.clear()
        self.addCleanup(vendor.gate.set)
        return [f"{name}={tag}" for name, tag in self.tags.items()]

    def await_pauses(self, process):
        def has_paused():
            self.assertIsNone(process.poll(), process.poll() is None or process.stderr.read())
            return vendor.reached >= set(self.tags.values())

        processes.poll(has_paused, 120)
        self.assertEqual([name for name, tag in self.tags.items() if tag not in vendor.reached], [])

    def check(self, way, results, ideal, drift=()):
        for name, allowed in ({name: [n] for name, n in ideal.items()} | dict(drift)).items():
            charges, answers = vendor.charges[self.tags[name]], results[name]
            print(f"{way:8} {name:18} {len(charges):3} charges")
            with self.subTest(name):
                self.assertIn(len(charges), allowed)
                self.assertLessEqual(set(answers), set(charges))
                self.assertEqual(len(set(answers)), len(answers))
                if len(allowed) == 1:
                    self.assertEqual(answers[-1], charges[-1])
                else:  # The judge's answer is to the answers in this attempt's order.
                    self.assertIn(",".join(answers[:-1]), vendor.jobs[answers[-1].split()[1]]["request"])

    def rerun(self, name, command):
        first = site.start_run(name, *command, CONTENT="old")
        self.await_pauses(first)
        run_rig.kill(first)
        second = site.start_run(name, *command, CONTENT="new")
        vendor.gate.set()
        return finish_both(second)

    def test_node(self):
        words = self.begin(NODE | NODE_DRIFT)
        vendor.errors[self.tags["rate_limit"]].append((429, "rate_limit"))
        out, err = self.rerun("node", ["node", site.top / "main.mjs", "command", *words])
        results = json.loads(out)
        self.check("node", results, NODE, NODE_DRIFT)
        self.assertTrue(results["fal_changed_file"][0].endswith(" new"))
        self.assertEqual(results["samples"], vendor.charges[self.tags["samples"]])
        self.assertGreater(last_counts(err)[0], 50)
        page = self.page("node")
        for text in (
            "Run node",
            "step({})",
            "<p>done</p>",
            results["langgraph"][0],
            'data-label="replays">1<',
            "saved by",
        ):
            self.assertIn(text, page)

    def page(self, name):
        """All pages of that run in the console."""
        parts = urllib.parse.urlsplit(console)
        login = base64.b64encode(f"{parts.username}:{parts.password}".encode()).decode()

        def get(path):
            return (
                urllib.request.urlopen(
                    urllib.request.Request(
                        f"http://127.0.0.1:{parts.port}{path}", headers={"Authorization": f"Basic {login}"}
                    )
                )
                .read()
                .decode()
            )

        job = get("/jobs").partition(f'">Run {name}<')[0].rpartition('"')[2]
        pages = [get(job)]
        while after := re.search(r'name="after" value="(\d+)"', pages[-1]):
            pages.append(get(f"{job}?after={after[1]}"))
        return "".join(pages)

    def test_python(self):
        words = self.begin(PYTHON | PYTHON_DRIFT)
        out = self.rerun("python", [python, site.top / "programs.py", *words])[0]
        self.check("python", json.loads(out), PYTHON, PYTHON_DRIFT)

    def test_bullmq(self):
        command = ["node", site.top / "main.mjs", "bullmq", *self.begin(BULLMQ)]
        first = site.start(*command, keys=())
        self.await_pauses(first)
        run_rig.kill(first)
        second = site.start(*command, keys=())
        vendor.gate.set()
        self.check("bullmq", json.loads(finish(second)), BULLMQ)

    def celery(self, app, processes_count, **variables):
        worker = site.start(
            python,
            "-m",
            "celery",
            "-q",
            "--workdir",
            site.top,
            "-A",
            app,
            "worker",
            "-c",
            processes_count,
            "--without-mingle",
            keys=(),
            **variables,
        )
        self.addCleanup(run_rig.kill, worker)
        return worker

    def kill_pool(self, worker):
        self.await_pauses(worker)
        for child in processes.children(worker.pid):
            os.kill(child, signal.SIGKILL)
        vendor.gate.set()

    def test_celery(self):
        worker = self.celery("programs", 3, JOBS=" ".join(self.begin(QUEUED)))
        self.kill_pool(worker)
        results = {}
        while len(results) < len(QUEUED):
            results |= json.loads(worker.stdout.readline())
        self.check("celery", results, QUEUED)

    def test_examples(self):
        words = [word.partition("=")[2] + " held" for word in self.begin(["bullmq", "celery"])]
        node = site.start("node", site.top / "bullmq-job.mjs", words[0], keys=())
        worker = self.celery("celery_job", 1)
        finish(site.start(python, site.top / "celery_job.py", words[1], keys=()))
        self.await_pauses(worker)
        run_rig.kill(node)
        self.kill_pool(worker)
        self.addCleanup(run_rig.kill, site.start("node", site.top / "bullmq-job.mjs", keys=()))
        for name, tag in self.tags.items():
            processes.wait(lambda n=name: len(list(site.top.glob(f"{n}-*.png"))) == 3, name, 120)
            self.assertEqual(len(vendor.charges[tag]), 3)

    def test_an_agent_is_killed_ten_times(self):
        """In turn while a response is streaming, and in a tool."""
        charges = vendor.charges["tag0"]
        self.addCleanup(vendor.gate.set)
        for kills in range(10):
            agent = site.start_run("agent", "node", site.top / "agent.mjs")
            for turn in range(kills):
                self.assertIn(agent.stdout.readline(), ["a\n", "b\n"])
                if turn == kills - 1 and kills % 2:
                    vendor.reached.discard("tag0")
                    vendor.gate.clear()
                print(file=agent.stdin, flush=True)
            if kills % 2:
                processes.wait(lambda: "tag0" in vendor.reached, "half of a response")
            else:
                self.assertIn(agent.stdout.readline(), ["a\n", "b\n"])
            run_rig.kill(agent)
            vendor.gate.set()
            self.assertEqual(len(charges), kills + 1)
        agent = site.start_run("agent", "node", site.top / "agent.mjs")
        print("\n" * 12, file=agent.stdin, flush=True)
        out, err = finish_both(agent)
        self.assertEqual((len(out.split()), last_counts(err), len(charges)), (12, (10, 2), 12))
        print("llama    12 turns, 10 kills  12 charges")


modules = pathlib.Path(os.environ.get("NODE_PATH", ""))


if __name__ == "__main__":
    need(os.access(python := os.environ.get("PAYONCE_SDK_PYTHON", ""), os.X_OK), "PAYONCE_SDK_PYTHON names no Python")
    need((modules / "bullmq").is_dir(), "NODE_PATH has no BullMQ; see .ci/install")
    for program in "redis-server", "llama-server":
        need(shutil.which(program), f"{program} is not installed")
    with run_rig.RunRig() as site:
        vendor = site.vendor
        vendor.RequestHandlerClass = LlamaHandler
        for path in [
            *run_rig.TEST_DIR.glob("*.mjs"),
            run_rig.TEST_DIR / "programs.py",
            *(run_rig.TEST_DIR.parent.parent / "etc/examples").glob("*[-_]job.*"),
        ]:
            shutil.copy(path, site.top)
        (site.top / "node_modules").symlink_to(modules)
        ports = [processes.reserve_port() for _ in range(2)]
        redis_port, llama_port = (port.getsockname()[1] for port in ports)
        site.environment["REDIS_PORT"] = redis_port
        subprocess.run(
            [sys.executable, run_rig.TEST_DIR.parent / "lib/tiny_gguf.py", site.top / "tiny.gguf"], check=True
        )
        shutil.copy(run_rig.TEST_DIR.parent / "lib/tools.jinja", site.top)
        for words in [
            ["redis-server", "--bind", "127.0.0.1", "--port", redis_port, "--save", ""],
            [
                "llama-server",
                "-m",
                "tiny.gguf",
                "--host",
                "127.0.0.1",
                "--port",
                llama_port,
                "--offline",
                "-t",
                1,
                "-c",
                8192,
                "-np",
                1,
                "--no-webui",
                "--jinja",
                "--chat-template-file",
                "tools.jinja",
                "--log-disable",
            ],
        ]:
            threading.Thread(target=site.start(*words, keys=()).communicate, daemon=True).start()
        console = site.gateway()
        unittest.main(warnings="ignore")
