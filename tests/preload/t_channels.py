"""The connections that a run names because it cannot protect them, and what it says about other programs.

The vendors speak neither gRPC nor WebSocket, so each such connection fails after it was noted.
"""

import os
import shutil
import unittest

from harness import preload_rig, testcase
from harness.account import finish, finish_both, last_counts
from harness.preload_rig import PYTHON, PreloadRig, script
from mocks.real_name_vendors import KEYS

GRPC_PYTHON = os.environ.get("PAYONCE_GRPC_PYTHON")
GOOGLE = "generativelanguage.googleapis.com"
GRPC = f"""
import contextlib, grpc, os
with contextlib.suppress(grpc.RpcError):
    stub = grpc.secure_channel("{GOOGLE}:443", grpc.ssl_channel_credentials()).unary_unary("/a/b")
    assert isinstance(stub, grpc.UnaryUnaryMultiCallable)
    stub.with_call(b"", metadata=[("x-goog-api-key", os.environ["GEMINI_API_KEY"])])
with contextlib.suppress(grpc.RpcError):
    grpc.secure_channel("other.example", grpc.ssl_channel_credentials()).unary_unary("/a/b")(b"")
"""
SOCKETS = """
import aiohttp, asyncio, websockets, websockets.legacy.client
async def main():
    async with aiohttp.ClientSession() as session:
        for connect, url in [(websockets.connect, "api.openai.com/v1/realtime"), (websockets.connect, "files.example/quiet"),
                             (websockets.legacy.client.connect, "other.example/a?token=t"), (session.ws_connect, "queue.example/a?key=k")]:
            await asyncio.gather(connect("wss://" + url), return_exceptions=True)
asyncio.run(main())
"""
JS_CHANNELS = """
const ignore = () => {}, session = require("http2").connect("https://queue.example").on("error", ignore);
new WebSocket("wss://api.openai.com/v1/realtime").onerror = ignore;
new WebSocket("wss://files.example/quiet").onerror = ignore;
new (require("ws"))("wss://other.example/a", { headers: { Authorization: "t" } }).on("error", ignore);
session.request({ ":method": "POST", ":path": "/a/b", "content-type": "application/grpc", authorization: "t" }).on("error", ignore);
session.destroy();
"""
BUN_CLIENTS = """
import fetch from "node-fetch"; import { fetch as other, request } from "undici"; import axios from "axios";
const options = { method: "POST", headers: { Authorization: "Key k" }, body: "{}" };
await fetch("https://fal.run/public", options);
await require("node-fetch")("https://queue.fal.run/public", options);
await other("https://api.bfl.ai/public", options);
await request("https://other.example/public", options);
await axios.post("https://api.openai.com/public", {}, { headers: { Authorization: `Bearer ${process.env.OPENAI_API_KEY}` } });
"""
RESOLVED = """
const undici = require("undici"), dispatcher = new undici.Agent().compose(undici.interceptors.dns());
undici.request("https://fal.run/fal-ai/flux/dev", { dispatcher, method: "POST", body: '{"prompt": "tag-resolved"}',
  headers: { Authorization: `Key ${process.env.FAL_KEY}` } }).then((response) => response.body.dump());
"""
ORDER = "print(*set('abcdefghijklmnop'), flush=True)"


class Channels(testcase.TestCase):
    def go(self, *command, **variables):
        self.out, err = finish_both(rig.start_run(self.id(), *command, **variables))
        return err

    def assert_names(self, err, *connections):
        line = next((line for line in err.splitlines() if "connections went past" in line), err)
        self.assertEqual(
            sorted(line.partition(" payonce to ")[2].partition(". It")[0].split(", ")), sorted(connections), err
        )
        self.assertTrue(err.endswith("the amounts may be incomplete\n"), err)
        self.assertNotRegex(err, "no call arrived|--protect")

    @unittest.skipUnless(GRPC_PYTHON, "grpcio is not installed")
    def test_grpc_with_a_stand_in_key(self):
        (rig.dir / "ask.py").write_text(GRPC)
        self.assert_names(err := self.go(GRPC_PYTHON, "ask.py"), f"{GOOGLE} (gRPC)")
        (command,) = (line for line in err.splitlines() if "--keep" in line)
        for _ in range(2):
            self.assert_names(err := finish_both(rig.start("sh", "-c", command))[1], f"{GOOGLE} (gRPC)")
            self.assertNotIn("stand-in", err)

    def test_websockets_in_python(self):
        self.assert_names(
            self.go(PYTHON, "-c", SOCKETS),
            *(f"{host} (WebSocket)" for host in ("api.openai.com", "other.example", "queue.example")),
        )

    def test_javascript(self):
        for runtime in "node", "bun":
            with self.subTest(runtime):
                self.assert_names(
                    self.go(runtime, "-e", JS_CHANNELS),
                    "api.openai.com (WebSocket)",
                    "other.example (WebSocket)",
                    "queue.example (gRPC)",
                )

    def test_the_clients_of_bun(self):
        (rig.dir / "clients.mjs").write_text(BUN_CLIENTS)
        self.assert_names(
            err := self.go("bun", "clients.mjs"),
            *(
                f"{name} under Bun)"
                for name in (
                    "fal.run (node-fetch",
                    "queue.fal.run (node-fetch",
                    "api.bfl.ai (undici",
                    "other.example (undici",
                    "api.openai.com (node:https",
                )
            ),
        )
        self.assertEqual((err.count("--keep"), err.count("--keep OPENAI_API_KEY")), (1, 1))

    def test_bun_fetch_is_named(self):
        (rig.dir / "main.ts").write_text('import "./part.ts";')
        for text, is_named in (
            ("await Bun.fetch", True),
            ('import { fetch as send } from "bun"; await send', True),
            ("await fetch", False),
        ):
            (rig.dir / "part.ts").write_text(text + '("https://fal.run/public");')
            err = self.go("bun", "main.ts")
            self.assertEqual(
                ["part.ts mentions Bun.fetch" in err, err.endswith("may be incomplete\n")], [is_named] * 2, err
            )
        self.assertIn(
            "the command line mentions Bun.fetch", self.go("bun", "-e", 'Bun.fetch("https://fal.run/public")')
        )

    def test_the_dns_interceptor_pays_once(self):
        self.assertEqual([last_counts(self.go("node", "-e", RESOLVED)) for _ in range(2)], [(0, 1), (1, 0)])
        self.assertEqual([seen.key for seen in rig.vendor.seen if b"tag-resolved" in seen.body], [KEYS["FAL_KEY"]])

    def test_a_host_that_only_issues_tokens_is_not_offered(self):
        err = self.go(
            "sh",
            "-c",
            script(
                ["urllib", "fetch"],
                *(
                    [f"https://{url}", {"Authorization": "a"}, {"a": 1}]
                    for url in ("sts.speech.example/sts/v1.0/issuetoken", "tts.speech.example/cognitiveservices/v1")
                ),
            ),
        )
        self.assertRegex(err, r"(?s)past payonce to tts.speech.example \(2\)\. Only if it .*may be incomplete\n$")
        self.assertNotRegex(err, "no call arrived|--protect sts")

    def test_a_set_keeps_its_order(self):
        orders = set()
        for command in (
            [PYTHON, "-c", ORDER],
            [PYTHON, "-c", "import subprocess, sys; subprocess.run(sys.argv[1:], env={})", PYTHON, "-c", ORDER],
            [
                "node",
                "-e",
                "child_process.spawn(process.argv[1], process.argv.slice(2), {env: {}, stdio: 'inherit'})",
                PYTHON,
                "-c",
                ORDER,
            ],
        ):
            self.go(*command)
            orders.add(self.out)
        self.assertEqual([len(order) for order in orders], [32])
        self.go("printenv", "PYTHONHASHSEED", PYTHONHASHSEED="random")
        self.assertEqual(self.out, "random\n")
        # Recorded prompts depend on this value.
        self.assertEqual(finish(rig.start_run("a", "printenv", "PYTHONHASHSEED")), "3826002221\n")


if __name__ == "__main__":
    preload_rig.isolate()
    testcase.need(shutil.which("bun"), "Bun is not installed")
    with PreloadRig() as rig:
        rig.hold()
        unittest.main(warnings="ignore")
