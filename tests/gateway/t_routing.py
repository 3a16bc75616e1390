"""Which account a request reaches: prefixes, bare paths, and retries across both."""

import json
import os
import pathlib
import re
import threading
import unittest

from harness import sandbox as v
from harness.testcase import TestCase

CHAT = "/chat/completions"
DONE = {"choices": [{"message": {"content": "a"}, "finish_reason": "stop"}]}
DONE |= {"content": [{"type": "text", "text": "a"}], "stop_reason": "end_turn"}
VERSION = {"anthropic-version": "2023-06-01"}


def account(name, like, base, more=""):
    """A kind with a key of its own, by which the vendor tells the accounts apart."""
    secret, owner = v.SANDBOX / "secrets" / name, (v.SANDBOX / "secrets").stat()
    secret.write_text("key-of-" + name)
    secret.chmod(0o600)
    os.chown(secret, owner.st_uid, owner.st_gid)
    text = v.kind(name, like, base, more="concurrency = 8  " + more)
    return text.replace("key = openai", "key = " + name)


def make_kinds():
    return {
        "work": account("work", "openai_chat", "/v1", "models = {'gpt-*'}"),
        "home": account("home", "openai_chat", "/v1"),
        "anthropic": account("anthropic", "anthropic", "/v1"),
        "groq": account("groq", "groq", "/work/v1", "model = llama"),
        "gpt": account("gpt", "openai_chat", "/v1", "model = gpt-5"),
        "lpu": account("lpu", "groq", "/x_gpt/v1").replace("key = lpu", "key = groq"),
        "azure": account("azure_openai", "azure_openai_chat", "/x_gpt").replace(
            "hosts = {} ", "hosts = {}  gateway { free = {'GET /v1/models', 'POST /v1/files'} } ", 1
        ),
        "gemini": account("gemini", "gemini", "/v1beta"),
        "pred": account("pred", "replicate", "/api/v1"),
        "eleven": account("eleven", "elevenlabs", "/v1"),
        "queue": account("queue", "fal", ""),
    }


class Routing(TestCase):
    def start(self, *names, more=""):
        conf = v.SANDBOX / "routing.conf"
        conf.write_text(HEAD + "".join(KINDS[name] for name in names) + more)
        self.gateway = v.Gateway(conf)
        self.addCleanup(self.gateway.stop)

    def reached(self, path, body=None, headers=(), reply=DONE):
        """The key and the path that the vendor saw, or the gateway's error."""
        seen = v.script((200, v.JSON, reply))
        self.response = self.gateway.call(path, body, headers)
        if not seen:
            self.assertEqual(self.response.status, 404)
            return json.loads(self.response.body)["error"]["message"]
        [request] = seen
        key = re.search(r"key-of-(\w+)|mine", str(request.headers))
        return f"{key[1] or key[0]} {request.path}"

    def test_another_version_leaves_a_bare_path_to_its_account(self):
        self.start("gemini", "home")
        for path in "/v1/models", "/v1/models/m":
            self.assertEqual(self.reached(path), f"home {path}")
            self.assertEqual(self.reached(path, None, {"x-goog-api-key": "a"}), f"gemini {path}")
            self.assertEqual(self.reached(f"/gemini{path}"), f"gemini {path}")
        self.assertRegex(self.reached("/v1/models/m:countTokens", {}), "^gemini ")

    def test_prefix_or_request_chooses_the_account(self):
        cases = [
            ("/home/v1" + CHAT, {"model": "gpt-5"}, {}, "^home /v1/chat"),
            ("/home" + CHAT + "?a=b", {"model": "m"}, {}, r"^home /v1/chat/completions\?a=b"),
            ("/x_home/v1/files", {}, {}, "^home /v1/files"),
            ("/anthropic/v1/files", {}, {}, "^anthropic /v1/files"),
            ("/work/v1" + CHAT, {"model": "m"}, {}, "No kind takes the model m"),
            ("/anthropic/v1" + CHAT, {"model": "gpt-5"}, {}, "provider x_anthropic {"),
            ("/home/v1" + CHAT, {}, {"x-payonce-kind": "work"}, "This gateway serves"),
            ("/home/v1/../files", {}, {}, "This gateway serves"),
            ("/homes/v1/files", {}, {}, "^This gateway serves.*prefixes are: .*/home/v1"),
            ("/v1" + CHAT, {"model": "gpt-5"}, {}, "^work "),
            ("/v1" + CHAT, {"model": "m"}, {"user-agent": "OpenAI/JS"}, "(?=.*/work/v1)(?=.*/home/v1)"),
            ("/v1/messages", {"model": "m"}, {}, "^anthropic "),
            ("/v1/files", {}, {}, "(?=.*/work/v1)(?=.*/home/v1)(?=.*/anthropic/v1)"),
            ("/v1/files", {}, VERSION, "^anthropic "),
            ("/v1/files", {}, {"x-api-key": "mine"}, "^anthropic "),
            ("/v1/files", {}, {"x-payonce-kind": "home"}, "^home "),
            ("/v1/models/gpt-5", None, {}, "^work "),
            ("/v1/models/gpt-5", None, VERSION, "^anthropic "),
            ("/v1/messages/batches", {}, VERSION, "provider x_anthropic {"),
            ("/v1/batches", {}, {}, "^This gateway serves"),
            ("/upload/v1beta/files", {}, {}, "^This gateway serves"),
        ]
        names = ["work", "home", "anthropic", "queue"]
        for order in names, names[::-1]:
            self.start(*order)
            for path, body, headers, expected in cases:
                with self.subTest(path=path, headers=headers, first=order[0]):
                    self.assertRegex(self.reached(path, body, headers), expected)

    def test_prefix_that_is_another_accounts_base(self):
        for order in ("work", "groq"), ("groq", "work"):
            self.start(*order)
            for path, model, expected in [
                ("/work/v1", "llama", "^groq /work/v1/chat"),
                ("/work/v1", "gpt-5", "^work /v1/chat"),
                ("/work/v1", "m", "^groq /work/v1/chat"),
                ("/work", "gpt-5", "^work /v1/chat"),
                ("/groq/v1", "m", "^groq /work/v1/chat"),
                ("/groq/work/v1", "m", "^groq /work/v1/chat"),
            ]:
                self.assertRegex(self.reached(path + CHAT, {"model": model}), expected)

    def test_openais_prefix_beside_groq_and_azure(self):
        """Before there were prefixes, /openai/v1 led to those two."""
        openai, groq, azure = KINDS["gpt"], KINDS["lpu"], KINDS["azure"]
        sdk = {"user-agent": "OpenAI/Python 2"}
        for other, cases in (
            (
                groq,
                [
                    ("llama-3.3-70b-versatile", sdk, "^groq"),
                    ("unheard-of", sdk, "^groq"),
                    ("gpt-4o", sdk, "^gpt"),
                    ("o3", {}, "^gpt"),
                    ("gpt-9", sdk, "^gpt"),
                    ("ft:gpt-4o:acme", sdk, "^gpt"),
                    ("gpt-5", {"user-agent": "AsyncGroq/Python"}, "^groq"),
                ],
            ),
            (
                azure,
                [
                    ("my-deployment", sdk, "^azure"),
                    ("gpt-4o", sdk, "^azure"),
                    ("gpt-5", sdk, "^gpt"),
                    ("gpt-5", {"api-key": "mine"}, "^azure"),
                    ("gpt-5", {"user-agent": "AzureOpenAI/JS 6"}, "^azure"),
                ],
            ),
        ):
            for kinds in openai + other, other + openai:
                self.start(more=kinds)
                for model, headers, expected in cases:
                    with self.subTest(model=model, headers=headers):
                        self.assertRegex(self.reached("/x_gpt/v1" + CHAT, {"model": model}, headers), expected)
                self.assertRegex(self.reached("/x_gpt/v1/models", None, sdk), "^(groq|azure)")
        self.assertIn("Several accounts", self.reached("/x_gpt/v1/files", {}, sdk))
        self.assertRegex(self.reached("/x_gpt/v1/files", {}, {"api-key": "mine"}), "^azure")

    def test_shipped_providers_side_by_side(self):
        """No host serves these kinds, so their calls only queue."""
        kinds = {}
        for path in (pathlib.Path(__file__).parents[2] / "etc/providers.d").glob("*.conf"):
            base = re.search(r"(?m)^\tbase += ['\"]https?://([^/'\"]*)(.*)['\"]", path.read_text())
            kinds[path.stem] = f"""kind all_{path.stem} {{ provider = {path.stem} }}
                provider {path.stem} {{ base = '{v.VENDOR}{base[2] if base else "/v1"}'
                hosts = {{}}  key_hosts = {{}} }}\n"""
        head = re.sub(r"(?ms)^(kind|provider|budget) .*", "", HEAD)
        conf = v.SANDBOX / "all.conf"
        conf.write_text(head + "".join(kinds.values()))
        self.addCleanup((gateway := v.Gateway(conf)).stop)
        for name, path in {
            "anthropic": "/anthropic/v1/messages",
            "azure_openai": "/azure_openai/openai/v1/responses",
            "azure_openai_chat": "/azure_openai/openai/deployments/m/chat/completions",
            "bedrock_converse": "/bedrock/model/m/converse",
            "bfl": "/bfl/v1/m",
            "deepseek": "/deepseek/chat/completions",
            "elevenlabs": "/elevenlabs/v1/text-to-speech/m",
            "fal": "/fal/a/b",
            "gemini": "/gemini/v1beta/models/m:generateContent",
            "groq": "/groq/v1/chat/completions",
            "mistral": "/mistral/v1/chat/completions",
            "openai_chat": "/openai/chat/completions",
            "openai_image": "/openai/v1/images/generations",
            "openrouter_chat": "/openrouter/v1/chat/completions",
            "replicate": "/replicate/v1/models/a/b/predictions",
            "stability": "/stability/v2beta/stable-image/generate/m",
            "vertex_gemini": "/vertex_gemini/publishers/google/models/m:generateContent",
            "xai": "/xai/v1/videos/generations",
        }.items():
            connection = gateway.send(path, {"input": {"tag": name}})
            query = f"SELECT kind FROM payonce.generation_task WHERE input::text LIKE '%\"{name}\"%'"
            self.assertEqual(v.wait(lambda q=query: v.sql(q)), "all_" + name)
            connection.close()

    def test_object_stays_with_its_account(self):
        self.start("work", "home")
        self.reached("/home/v1/files", {}, reply={"id": "file-home"})
        for base in "/home/v1", "/v1":
            self.assertEqual(self.reached(base + "/files/file-home"), "home /v1/files/file-home")
        self.assertIn("no such request", self.reached("/work/v1/files/file-home"))

    def test_urls_stay_under_the_prefix(self):
        self.start("pred", "queue")
        for n, base in enumerate(["/pred/v1", "/api/v1"]):
            poll = f"/predictions/p{n}"
            reply = {"id": f"p{n}", "status": "starting", "urls": {"get": f"{v.VENDOR}/api/v1{poll}"}}
            self.reached(base + "/models/a/b/predictions", {"input": {}}, reply=reply)
            self.assertEqual(json.loads(self.response.body)["urls"]["get"], self.gateway.url + base + poll)
            task = self.response.headers["x-payonce-task"]
            self.assertEqual(self.reached(base + poll), "pred /api/v1" + poll)
            state = json.loads(self.gateway.call(f"{base}/predictions/{task}").body)
            self.assertEqual(state["urls"]["get"], f"{self.gateway.url}{base}/predictions/{task}")
        poll = "/a/b/requests/r1/status"
        reply = {"request_id": "r1", "status_url": v.VENDOR + poll}
        self.assertEqual(self.reached("/queue/a/b", {}, reply=reply), "queue /a/b")
        self.assertEqual(json.loads(self.response.body)["status_url"], f"{self.gateway.url}/queue{poll}")
        self.assertEqual(self.reached("/queue" + poll), "queue " + poll)

    def abandon(self, path, body):
        """Leaves a call that the vendor has received."""
        go = threading.Event()
        seen = v.script(lambda _: go.wait() and (200, v.JSON, DONE))
        connection = self.gateway.send(path, body)
        v.wait(lambda: seen)
        connection.close()
        go.set()

    def attaches(self, path, body, headers=()):
        seen = v.script((200, v.JSON, DONE))
        r = self.gateway.call(path, body, headers)
        self.assertEqual((r.status, r.headers["x-payonce-attached"], seen), (200, "yes", []))
        return r.headers["x-payonce-task"]

    def test_retry_attaches_by_either_path(self):
        self.start("work", "home")
        for first, second in ("/work/v1", "/v1"), ("/v1", "/work/v1"):
            body, key = {"model": "gpt-5", "user": first}, {"Idempotency-Key": first}
            self.abandon(first + CHAT, body)
            self.attaches(second + CHAT, body)
            self.reached(first + CHAT, body, key)
            self.attaches(second + CHAT, body, key)

    def test_key_survives_a_second_account(self):
        order = "/home/v1" + CHAT, {"model": "m"}, {"Idempotency-Key": "grown"}
        self.start("home")
        self.reached(*order)
        self.start("work", "home")
        self.attaches(*order)

    def test_request_to_another_account_is_no_retry(self):
        self.start("work", "home")
        body, key = {"model": "gpt-5", "user": "both"}, {"Idempotency-Key": "both"}
        for name in "work", "home":
            self.abandon(f"/{name}/v1{CHAT}", body)
        for name in "home", "work":
            task = self.attaches(f"/{name}/v1{CHAT}", body)
            self.assertEqual(v.sql(f"SELECT kind FROM payonce.generation_task WHERE id = {task}"), name)
        self.reached("/work/v1" + CHAT, body, key)
        self.assertEqual(self.gateway.call("/home/v1" + CHAT, body, key).status, 422)

    def test_elevenlabs_free_paths_are_relayed_and_a_paid_one_is_explained(self):
        self.start("eleven")
        seen = v.script((200, v.JSON, {}))
        free = ("/v1/music/plan", {"prompt": "a waltz"}), ("/v2/voices?search=a", None), ("/v1/voices", None)
        for path, body in free:
            response = self.gateway.call("/eleven" + path, body)
            self.assertEqual((response.status, response.headers["x-payonce-task"]), (200, None))
        response = self.gateway.call("/eleven/v1/speech-to-text", {})
        self.assertEqual(response.status, 404)
        self.assertIn(b"If it is paid, add a provider that has this path as its submit.url", response.body)
        self.assertEqual([request.path for request in seen], [path for path, _ in free])

    def test_passed_calls(self):
        other = KINDS["home"].replace(v.VENDOR, "http://127.0.0.1:%d" % v.free_port())
        self.start("work", more=other + 'gateway { pass = {"/v1/chat/completions"} }')
        for base in "/work/v1", "/v1":
            self.assertEqual(self.reached(base + CHAT, {"model": "gpt-5"}), "mine /v1" + CHAT)
        self.assertIn("/home/v1", self.reached("/v1" + CHAT, {"model": "m"}))
        r = self.gateway.call("/home/v1" + CHAT, {"model": "gpt-5"})
        self.assertEqual((r.status, r.headers["x-payonce-attached"]), (502, "passed"))
        self.start("work", "home", more='gateway { pass = {"/home/v1/chat/completions"} }')
        self.assertEqual(self.reached("/home/v1" + CHAT, {"model": "m"}), "mine /v1" + CHAT)
        self.assertEqual(self.reached("/v1" + CHAT, {"model": "gpt-5"}), "work /v1" + CHAT)


if __name__ == "__main__":
    v.start()
    KINDS = make_kinds()
    HEAD = re.sub(r"(?m)^gateway .*", "", v.CONF.read_text())
    v.lengthen_gateway_lease()
    v.configure(*KINDS.values())
    unittest.main(warnings="ignore")
