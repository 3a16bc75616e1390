"""Media jobs at the vendors' own addresses: SDKs whose calls must wait, signed links, late bills, and Kling."""

import collections
import re
import shlex
import threading
import unittest
from collections.abc import Callable
from typing import Any

from harness import preload_rig, processes, testcase
from harness.account import copy_programs, finish, finish_both, last_counts
from harness.preload_rig import PYTHON, PreloadRig
from mocks.real_name_vendors import R2, ROUTES, Api

# With these, a client prints a line to its standard error for each response.
NODE_LOG = """data:text/javascript,import { subscribe } from "node:diagnostics_channel";
for (const name of ["undici:request:headers", "http.client.response.finish"]) subscribe(name, () => console.error("HTTP"));"""
PYTHON_LOG = "import logging, runpy; logging.basicConfig(level='INFO'); runpy.run_path('sdks.py', run_name='__main__')"
NODE_CLIENTS = (
    "vercel-bfl vercel-fal-video vercel-replicate-briefly vercel-veo fal replicate-briefly runway luma".split()
)
BFL_POLL = "GET api.eu.bfl.ai/v1/get_result"
gates: dict[str, threading.Event] = {}


def download(request: Api, made: str) -> None:
    """A task keeps its slot, and counts as running, until its file is saved."""
    gate = gates.get(vendors.bill[made].answer.split()[0])
    if gate and request.headers.get("User-Agent", "").startswith("payonce"):
        gate.wait()
    request.download(made)


def signed_prediction(host: str) -> Callable[..., dict[str, Any]]:
    def respond(request: Api, made: str | None) -> dict[str, Any]:
        state = request.prediction(made)
        return state | {"output": state["output"] and [f"https://{host}/out/{state['id']}?X-Amz-Signature=00"]}

    return respond


def bfl_status(request: Api, host: str) -> dict[str, Any]:
    made = request.path.split("=")[1]
    return {"id": made, "status": "Ready", "result": {"sample": f"https://{host}/out/{made}.png"}}


def kling_status(_: Api, made: str) -> dict[str, Any]:
    result = {"videos": [{"url": f"https://files.example/files/{made}.png"}]}
    data = {"task_id": made, "task_status": "succeed", "task_result": result, "final_unit_deduction": "1.5"}
    return {"code": 0, "data": data}


def charges(tag: str) -> int:
    return sum(len(made) for name, made in vendors.charges.items() if name.startswith(tag))


class Case(testcase.TestCase):
    def route(self, pattern: str, respond: Callable[..., Any]) -> None:
        ROUTES.insert(0, (pattern, respond))
        self.addCleanup(ROUTES.remove, ROUTES[0])

    def deliver_from(self, host: str) -> None:
        self.route(r"\S+ api.replicate.com/.*/predictions/?(\w+)?", signed_prediction(host))

    def batch(self, name: str, *words: str, status: int = 0) -> str:
        (rig.dir / f"{name}.csv").write_text(f"prompt\ntag-{name}-1\ntag-{name}-2\n")
        words = (words[0], f"{name}.csv", *words[1:], "--out", name, "--yes", "--real-money")
        return "".join(finish_both(rig.start(rig.dir / "our bin/payonce", "batch", *words), status))


class Waiting(Case):
    def check(self, name: str, *client: str) -> None:
        """The second call is polled while it is queued, while it runs, and at its end."""
        first, second, log = f"tag-{name}-1", f"tag-{name}-2", rig.dir / f"{name}.log"
        gates.update({first: threading.Event(), second: threading.Event()})
        command = shlex.join(client)
        script = f"{command} {first} 2>first.log || kill $$ & read _; {command} {second} 2>{log.name} && wait $!"
        process = rig.start_run(name, "sh", "-c", script, more=["--concurrency=1"])

        def wait(condition: Callable[[], Any]) -> None:
            processes.wait(lambda: condition() or process.poll() is not None)
            self.assertIsNone(process.poll(), (log if log.exists() else rig.dir / "first.log").read_text())

        def wait_for_polls() -> None:
            before = log.read_text().count("HTTP")
            wait(lambda: log.read_text().count("HTTP") >= before + 2)

        try:
            wait(lambda: vendors.charges[first])
            print(file=process.stdin, flush=True)
            wait(lambda: rig.sql("SELECT 1 FROM payonce.generation_task WHERE status = 'PENDING'"))
            wait_for_polls()
            self.assertFalse(vendors.charges[second])
            gates[first].set()
            wait(lambda: vendors.charges[second])
            wait_for_polls()
        finally:
            gates[first].set()
            gates[second].set()
        out, err = process.communicate(timeout=120)
        self.assertEqual(process.returncode, 0, err + log.read_text())
        self.assertEqual(sorted(re.findall(r"(tag-\S+) gen", out)), [first, second])
        self.assertEqual(charges(first) + charges(second), 2)

    def test_node(self) -> None:
        # Vercel's providers download from a reserved address only at the API's own origin.
        self.deliver_from("api.replicate.com/public")
        self.route(BFL_POLL, lambda request: bfl_status(request, "api.bfl.ai/public"))
        for name in NODE_CLIENTS:
            with self.subTest(name):
                self.check(name, "node", "--import", NODE_LOG, "sdks.mjs", name)

    def test_python(self) -> None:
        for name in "google-video", "replicate-briefly":
            with self.subTest(name):
                self.check(f"python-{name}", PYTHON, "-c", PYTHON_LOG, name)


class SignedLinks(Case):
    def test_replicates_second_host_gets_no_key(self) -> None:
        self.deliver_from(R2)
        self.batch("r2", "replicate")
        self.assertEqual(len(list((rig.dir / "r2").glob("**/*.png"))), 2)
        outputs = []
        for _ in range(2):
            outputs.append(finish(rig.start_run("r2", "node", "sdks.mjs", "replicate", "tag-r2-run")))
            processes.wait(lambda: not rig.keepers(), "the instance to stop")
            vendors.forget()
        self.assertEqual((outputs[1], charges("tag-r2")), (outputs[0], 3))
        self.assertEqual({seen.key for seen in vendors.seen if seen.host == R2}, {"-"})

    def test_a_batch_names_the_setting(self) -> None:
        self.deliver_from("other.example")
        self.assertRegex(self.batch("moved", "replicate", status=1), r"add\s+it\s+to\s+hosts")
        (rig.dir / "hosts.conf").write_text('provider replicate { hosts = {"other.example"} }')
        for _ in range(2):
            self.batch("moved", "replicate", "--settings=hosts.conf")
        self.assertEqual((len(list((rig.dir / "moved").glob("**/*.png"))), charges("tag-moved")), (2, 2))

    def test_a_run_still_gets_the_file(self) -> None:
        self.deliver_from("other.example")
        for more in [], [], ["--replay-only"]:
            out, err = rig.start_run("foreign", "node", "sdks.mjs", "replicate", "tag-foreign", more=more).communicate()
            self.assertIn("tag-foreign gen", out, err)
            processes.wait(lambda: not rig.keepers(), "the instance to stop")
        self.assertEqual(charges("tag-foreign"), 1)


class Bills(Case):
    def test_the_cost_in_bfls_result_wins(self) -> None:
        """The first response of each job says 4 cents."""
        costs = iter([340, None])
        settled: dict[str, int | None] = collections.defaultdict(lambda: next(costs))
        self.route(BFL_POLL, lambda request: bfl_status(request, "files.example") | {"cost": settled[request.path]})
        self.assertIn("$3.44 spent", self.batch("late", "bfl", "--model=flux-3-video", "--estimate=0.85"))


class Kling(Case):
    def go(self, name: str, clips: int, *more: str, programs: str = "our bin", status: int = 0) -> tuple[str, str]:
        script = " && ".join(f"node sdks.mjs kling tag-{name}-{n}" for n in range(clips))
        words = "run", name, "--real-money", "--state", name, *more, "--", "sh", "-c", script
        said = finish_both(
            rig.start(rig.dir / programs / "payonce", *words, KLING_API_KEY="made-up", PAYONCE_PG_BIN=None), status
        )
        processes.wait(lambda: not rig.keepers(), "the instance to stop")
        return said

    def test_clips_are_counted_and_kept(self) -> None:
        out, err = self.go("counted", 3, "--max-spend=0.5", status=1)
        self.assertIn("2 bought, $0.42 spent", err)
        vendors.forget()
        self.assertEqual((self.go("counted", 2)[0], charges("tag-counted")), (out, 2))

    def test_what_0_10_recorded_replays(self) -> None:
        build = testcase.build_release("2569e828")
        copy_programs(rig.dir / "released", build, build.parent)
        out, _ = self.go("recorded", 1, programs="released")
        for is_forgotten, more in (False, []), (True, []), (True, ["--replay-only"]):
            if is_forgotten:
                vendors.forgotten |= set(vendors.bill)
            again, err = self.go("recorded", 1, *more)
            self.assertEqual((again, last_counts(err), charges("tag-recorded")), (out, (1, 0), 1))

    def test_the_task_api_stays_unlisted_as_in_0_12(self) -> None:
        build = testcase.build_release("5c32834f")
        copy_programs(rig.dir / "0.12", build, build.parent)
        key = {"Authorization": "Bearer $KLING_API_KEY"}
        order = "https://api-singapore.klingai.com/text-to-video/kling-4.0", key, {"prompt": "tag-tasks"}
        program = preload_rig.script(["urllib"], order)
        words = "run", "tasks", "--real-money", "--state", "tasks", "--", "sh", "-c", program
        said = []
        for programs in "0.12", "our bin":
            payonce = rig.dir / programs / "payonce"
            said.append(finish_both(rig.start(payonce, *words, KLING_API_KEY="made-up", PAYONCE_PG_BIN=None)))
            processes.wait(lambda: not rig.keepers(), "the instance to stop")
        self.assertEqual((said[1][0], last_counts(said[1][1]), charges("tag-tasks")), (said[0][0], (1, 0), 1))


if __name__ == "__main__":
    preload_rig.isolate()
    ROUTES[:0] = [
        (r"GET \S+/(?:files|out)/(gen\d+x)\S*", download),
        (r"GET queue.fal.run/fal-ai/veo3.1/requests/(\w+)", lambda r, made: {"video": r.fal_result(made)["images"][0]}),
        (r"POST \S+klingai.com/v1/videos/text2video", lambda r: {"code": 0, "data": {"task_id": r.charge(0.21)}}),
        (r"POST \S+klingai.com/text-to-video/kling-4.0", lambda r: {"code": 0, "data": {"id": r.charge(0.79)}}),
        (r"GET \S+klingai.com/v1/videos/text2video/(\w+)", kling_status),
    ]
    with PreloadRig() as rig:
        vendors = rig.vendor
        unittest.main(warnings="ignore")
