"""A run's request reaches each vendor as its program wrote it, and what release 0.8 has recorded still replays."""

import json
import re
import threading
import unittest

from harness import processes, run_rig
from harness.account import copy_programs, finish_both, last_counts
from harness.testcase import TestCase, build_release
from mocks.server import Scripted

# It posts each [URL, headers, body] of its argument, and prints the responses.
POST = """
import json, os, sys, urllib.error, urllib.request
for url, headers, body in json.loads(os.path.expandvars(sys.argv[1])):
    try:
        response = urllib.request.urlopen(urllib.request.Request(url, body.encode(), {"Content-Type": "application/json", **headers}))
    except urllib.error.HTTPError as error:
        response = error
    print(response.status, response.read())
"""
OURS = {"Authorization": "Bearer $PAYONCE_KEY"}


def answer(request):
    if b"refuse" in request.body:
        return 400, {}, {"error": {"message": "no"}, "detail": "no"}
    return (
        200,
        {"Content-Type": "application/json"},
        {
            "id": f"gen{len(posts())}x",
            "state": "queued",
            "choices": [{"message": {"content": "yes"}, "finish_reason": "stop"}],
        },
    )


def posts():
    return [request for server in (vendor, host) for request in server.seen if request.method == "POST"]


def point_to_loopback(programs):
    """Returns the text of each provider file, without comments."""
    texts = {}
    for path in (programs / "providers.d").glob("*.conf"):
        text = re.sub(r"https?://[\w.{:}-]+", vendor.url, re.sub(r"(?m)^\s*#.*", "", original := path.read_text()))
        texts[path.stem] = re.sub(
            r"(?m)^(\s*(key_|free_)?hosts\s*= )\{[^}]*\}", rf'\1{{"{vendor.host}"}}', text
        ).replace("=my-", "=our-")
        path.write_text(original[: original.index("\nprovider ")] + "\n" + texts[path.stem])
    return texts


def setting(name, pattern):
    found = re.search(pattern + r"""\s*= ['"](.*?)['"]""", files[name], re.DOTALL)
    return found[1] if found else setting(re.search(r"\blike\s*= (\w+)", files[name])[1], pattern)


def submit_path(name):
    path = setting(name, r"\n\tbase").removeprefix(vendor.url) + setting(name, r"\n\tsubmit \{(?:(?!\n\t\}).)*?\burl")
    path = re.sub(r"\{\+?var:(\w+)\}", lambda var: re.search(rf"""['"]{var[1]}=(.*?)['"]""", files[name])[1], path)
    # These have no path of their own at the gateway.
    if name in ("fal", "fal_direct", "anthropic_batch", "gemini_batch", "bedrock", "kling", "kling_tasks", "runware"):
        path = f"/{name.partition('_')[0]}{path}"
    return path.replace("{+model}", "a/b").replace("{model}", "a")


class Unchanged(TestCase):
    maxDiff = None

    def post(self, requests, *more, programs="bin", **variables):
        return finish_both(
            site.start(
                site.top / programs / "payonce",
                "run",
                "posts",
                "--real-money",
                "--state",
                self.id(),
                *more,
                "--",
                "python3",
                "-c",
                POST,
                json.dumps(requests),
                keys=["OPENAI_API_KEY"],
                **variables,
            )
        )

    def test_every_provider(self):
        variables = {
            name: found[1]
            for name, text in files.items()
            if (found := re.search(r"sdk \{.*?keys\s*= \{(\w+)", text, re.DOTALL))
        }
        names = [
            name
            for name, text in files.items()
            if name in variables or set(re.findall(r"\n\tkey\s*= (\w+)", text)) & set(variables)
        ]
        self.assertGreater(len(names), 45)
        requests = [
            [f"$PAYONCE_RUN_URL{submit_path(name)}", OURS | {"x-payonce-kind": name}, f'{{ "prompt":"refuse {name}" }}']
            for name in names
        ]
        out, _ = self.post(
            requests,
            "--stop",
            **{name: None for name in site.environment if "URL" in name},
            **dict.fromkeys(variables.values(), "made-up"),
        )
        arrived = {request.body.decode() for request in posts()}
        self.assertEqual(
            [
                (body, line[:120])
                for (*_, body), line in zip(requests, out.splitlines(), strict=True)
                if body not in arrived
            ],
            [],
        )

    def test_the_default_model_has_its_price(self):
        """Luma's is a picture model, and that of the generated kind a video model."""
        request = "$PAYONCE_RUN_URL/luma_agents/v1/generations", OURS, '{"prompt": "a fox"}'
        self.assertIn(
            "$0.0404 reserved", self.post([request], "--max-spend", 1, "--stop", LUMA_AGENTS_API_KEY="made-up")[1]
        )

    def test_a_kind_of_the_settings_adds_its_model(self):
        (site.top / "own.conf").write_text(
            "kind openai_chat { provider = openai_chat  model = chosen  models = {'*'} }"
        )
        self.post([["$OPENAI_BASE_URL/chat/completions", OURS, "{}"]], "--settings", "own.conf")
        self.assertIn(b'{"model":"chosen"}', [request.body for request in posts()])

    def test_the_headers_that_count_at_a_protected_host(self):
        def speak(key="a", **headers):
            return [f"{host.url}/speak?key={key}", headers, "{}"]

        names, protect = (
            ("X-Voice", "x-model-id", "Accept-Language", "OutputFormat", "Api-Version"),
            ("--protect", host.url),
        )
        self.post([speak(), *(speak(**{name: "a"}) for name in names)], *protect)
        self.assertEqual(last_counts(self.post([speak(**{name: "b"}) for name in names], *protect)[1]), (0, 5))
        self.assertEqual(
            last_counts(self.post([speak("b", Trace="1", **{name: "a"}) for name in names], *protect)[1]), (5, 0)
        )

    def test_what_the_last_release_has_recorded(self):
        def requests(signature):
            signed = (
                f"https://a.example/b?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=c&X-Amz-Signature={signature}"
            )
            return [
                ["$OPENAI_BASE_URL/chat/completions", OURS, '{"n": 1}'],
                [f"{vendor.url}/v1/chat/completions", {"Authorization": "Bearer made-up-openai"}, '{"n": 2}'],
                *([f"{host.url}/speak?key=a", {"X-Voice": voice}, "{}"] for voice in ("ann", "bob")),
                [f"{host.url}/speak?key=a", {"X-Voice": "ann"}, json.dumps({"url": signed})],
                [f"{host.url}/speak?key=a", {"X-Voice": "ann"}, json.dumps({"text": f"{signed} read it"})],
                ["$OPENAI_BASE_URL/chat/completions", OURS, json.dumps({"text": f"{signed} read it"})],
            ]

        build = build_release("acbd1b4a")
        point_to_loopback(copy_programs(site.top / "old", build, build.parent))
        more = "--protect", host.url, "--ignore-signatures"
        first, err = self.post(requests(1), *more, programs="old", PAYONCE_PG_BIN=None)
        self.assertEqual(last_counts(err), (0, 7))
        processes.wait(lambda: not site.keepers(), "the old instance to stop")
        before = len(posts())
        self.assertEqual((self.post(requests(2), *more)[0], len(posts())), (first, before))


if __name__ == "__main__":
    vendor, host = Scripted(answer), Scripted(answer)
    vendor.gate = threading.Event()
    with run_rig.RunRig(vendor) as site:
        files = point_to_loopback(site.top / "bin")
        unittest.main(warnings="ignore")
