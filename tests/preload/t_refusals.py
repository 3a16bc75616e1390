"""A run sends nothing that it cannot count or replay, and each such refusal has its ways on."""

import json
import re
import shlex
import shutil
import unittest

from harness import preload_rig, processes, testcase
from harness.account import copy_programs, finish_both, last_counts
from harness.preload_rig import ALL, TWO, PreloadRig, chat, draw, script
from mocks.real_name_vendors import KEYS, ROUTES

LIMIT = "--max-spend", 5
TOKEN = "AWS4-HMAC-SHA256 Credential=A/20270131/us-east-1/x/aws4_request, Signature=5"


def sound(tag):
    return [
        "https://api.elevenlabs.io/v1/noises",
        {"xi-api-key": "$ELEVENLABS_API_KEY"},
        {"text": f"tag-{tag}-LIBRARY"},
    ]


def say(tag, headers):
    return ["https://queue.example/say", headers, {"text": f"tag-{tag}-LIBRARY"}]


def bun(*requests):
    return shlex.join(["bun", "libraries.mjs", "fetch", json.dumps(requests).replace("LIBRARY", "bun")])


def curl(tag):
    url, _, body = draw(tag)
    return (
        f'curl -so /dev/null -w "%{{http_code}}" -H "Authorization: Key $FAL_KEY" {url} --json \'{json.dumps(body)}\''
    )


def keys_at(tag):
    return [seen.key for seen in vendors.seen if f"tag-{tag}-".encode() in seen.body]


class Case(testcase.TestCase):
    def check(self, process, statuses, status):
        self.out, self.err = finish_both(process, status)
        if statuses is not None:
            self.assertEqual([json.loads(line)[1] for line in self.out.splitlines()], statuses, self.out + self.err)

    def go(self, text, statuses, *more, status=0, programs="our bin", **variables):
        words = rig.dir / programs / "payonce", "run", self.id(), "--real-money", *more
        self.check(rig.start(*words, "--", "sh", "-c", text, **variables), statuses, status)

    def advice(self, words):
        return next(
            line for line in self.err.splitlines() if words in line.partition(" -- sh ")[0] and line[:4] == " " * 4
        )

    def paste(self, command, statuses, status=0):
        self.check(rig.start("sh", "-c", command), statuses, status)


class Shared(Case):
    def setUp(self):
        rig.hold()

    def test_a_model_without_a_price(self):
        text = script(TWO, draw("model", model="someone/new-model"))
        for keep in [], ["--keep", "FAL_KEY"]:
            self.go(text, [402] * 2, *LIMIT, *keep, status=75)
        command = self.advice("--estimate USD")
        self.paste(command, [], status=2)
        self.assertEqual(keys_at("model"), [])
        for _ in range(2):
            self.paste(command.replace("--estimate USD", "--estimate 2"), [200] * 2)
        self.assertEqual(len(keys_at("model")), 2)

    def test_an_estimate_is_remembered_until_it_is_removed(self):
        def text(tag):
            return script(["urllib"], draw(tag, model="someone/dear-model"))

        self.go("true", [], *LIMIT, "--estimate", 3)
        self.go(text("remembered"), [200])
        self.go(text("over"), [402], status=75)
        self.assertIn("over the limit", self.err)
        self.go("true", [], "--estimate", "none", "--max-spend", 50)
        self.go(text("over"), [402], status=75)
        self.assertIn("without a price", self.err)

    def test_a_path_without_a_price(self):
        self.go(script(TWO, sound("path")), [402] * 2, *LIMIT, status=75)
        command = self.advice("--price elevenlabs/v1/noises=USD")
        self.paste(command, [], status=2)
        for _ in range(2):
            self.paste(command.replace("=USD", "=2"), [200] * 2)
        self.go(script(["urllib"], sound("path-later")), [402], "--no-strict")
        self.assertIn("over the limit", self.err)
        self.assertEqual(len(keys_at("path")), 2)

    def test_a_limit_admits_uploads_and_settings(self):
        mistral, eleven = {"Authorization": "Bearer $MISTRAL_API_KEY"}, {"xi-api-key": "$ELEVENLABS_API_KEY"}
        paths = "voices/add", "voices/v/settings/edit", "pronunciation-dictionaries/add-from-rules", "music/plan"
        targets = [("https://api.mistral.ai/v1/files", mistral)]
        targets += [(f"https://api.elevenlabs.io/v1/{path}", eleven) for path in paths]
        text = script(["urllib"], *([url, key, {"name": "tag-upload-", "text": "a"}] for url, key in targets))
        for _ in range(2):
            self.go(text, [200] * len(targets), *LIMIT)
            self.assertEqual(len(keys_at("upload")), len(targets))
        self.go(script(["urllib"], ["https://api.elevenlabs.io/v1/dubbing", eleven, {"a": 1}]), [402], status=75)

    def test_a_limit_admits_a_free_model(self):
        def ask(model):
            return chat("gratis", "openrouter.ai/api/v1", "$OPENROUTER_API_KEY", model)

        url, key, unbounded = ask("openai/gpt-oss-20b:free")
        del unbounded["max_tokens"]
        self.go(script(["urllib"], ask("someone/new:free"), [url, key, unbounded]), [200] * 2, *LIMIT)
        paid = (
            {"models": ["someone/dear"]},
            {"plugins": [{"id": "web"}]},
            {"tools": [{"type": "openrouter:web_search"}]},
        )
        requests = [[url, key, unbounded | more] for more in paid]
        requests += ask("someone/new:online:free"), chat("gratis", model="new:free")
        self.go(script(["urllib"], *requests), [402] * len(requests), status=75)

    def test_a_pass_is_remembered_until_a_price_or_a_limit_applies(self):
        text = script(["urllib"], sound("pass"))
        for more, sent in (["--pass", "/v1/noises"], 1), ([], 2), (["--price", "/v1/noises=1"], 3), ([], 3):
            self.go(text, [200], *more)
            self.assertEqual(len(keys_at("pass")), sent)
        self.go("true", [], "--pass", "/v1")
        self.go(script(["urllib"], sound("pass-limited")), [402], "--max-spend", 1.5, status=75)
        self.assertEqual(keys_at("pass-limited"), [])

    def test_the_program_has_no_real_key(self):
        self.go("env", None, FAL_API_KEY="made-up-other")
        self.assertNotIn("made-up", self.out)
        self.go(curl("curl"), None)
        self.assertEqual((self.out, vendors.charges["tag-curl-LIBRARY"]), ("401", []))
        vendors.seen.clear()
        url, headers, body = draw("own-url")
        self.go(script(TWO, ["$PAYONCE_RUN_URL/fal", headers | {"x-fal-target-url": url}, body]), [200] * 2)

    def test_a_kept_key_stays_replayed_and_counted(self):
        text = script(TWO, draw("kept"))
        self.go(text, [200] * 2, *LIMIT)
        for name in "FAL_KEY", "fal":
            self.go(f'test "$FAL_KEY" = {KEYS["FAL_KEY"]} && {text}', [200] * 2, "--keep", name)
            self.assertEqual(last_counts(self.err), (2, 0))
        self.go(script(TWO, draw("kept-dear")), [402] * 2, "--keep", "fal", "--max-spend", 0.001, status=75)
        self.assertEqual(keys_at("kept"), [KEYS["FAL_KEY"]] * 2)

    def test_a_placeholder_is_not_adopted_for_another_vendor(self):
        self.go(script(TWO, chat("astray", "api.together.ai/v1", "$FAL_KEY")), [401] * 2, status=75)
        self.go(script(TWO, chat("astray", "other.example/v1", "$FAL_KEY")), [401] * 2, status=75)
        self.assertEqual(keys_at("astray"), [])

    def test_an_upload_that_takes_the_key_to_the_storage(self):
        self.go(script(TWO, ["https://v3.fal.media/files/upload", *draw("stored")[1:]]), [401] * 2, status=75)
        command = self.advice("--keep FAL_KEY")
        for sent in 2, 4:
            self.paste(command, None)
            self.assertEqual(keys_at("stored"), [KEYS["FAL_KEY"]] * sent)

    def test_a_second_key(self):
        foreign = draw("second", "second-key")
        self.go(f"{script(ALL, foreign)}; {bun(foreign)}", [424] * (len(ALL) + 1), status=75)
        for headers in {"Authorization": TOKEN}, {}:
            self.go(script(TWO, [foreign[0], headers, foreign[2]]), [424] * 2, status=75)
        self.go(script(["fetch"], draw("first"), foreign), [200, 424], status=75)
        self.assertEqual(keys_at("second"), [])
        command = self.advice("--keep fal")
        for sent in 1, 2:
            self.paste(command, [200] * 2)
            self.assertEqual((keys_at("second"), len(keys_at("first"))), (["second-key"] * sent, 1))

    def test_what_is_free_passes_with_a_second_key(self):
        key = {"Authorization": "Bearer second-key"}
        urls = [f"https://api.openai.com/v1/{path}" for path in ("files", "conversations", "batches/b/cancel")]
        urls += ["https://api.dev.runwayml.com/v1/uploads", "https://rest.fal.ai/anything"]
        requests = [[url, key, {"text": "tag-free-"}] for url in urls]
        self.go(script(TWO, *requests, ["https://api.openai.com/v1/public", key, None]), None)
        self.assertEqual(keys_at("free"), ["second-key"] * 2 * len(urls))

    def test_a_generation_api_at_an_unknown_host(self):
        request = chat("unknown", "other.example/v1", "a-key")
        self.go(f"{script(ALL, request)}; {bun(request)}", [424] * (len(ALL) + 1), status=75)
        paths = "v1/responses", "a/v1/messages", "v1/embeddings/", "v1/a/models/b:generateContent"
        others = [[f"https://other.example/{path}?api_key=a", {}, request[2]] for path in paths]
        self.go(script(TWO, *others), [424] * 2 * len(paths), status=75)
        self.go(script(["fetch"], request), [424], status=75)
        self.assertEqual(keys_at("unknown"), [])
        protect, keep = self.advice("--protect other.example"), self.advice("--keep other.example")
        for sent, command in (1, protect), (1, protect), (2, keep), (3, keep):
            self.paste(command, [200])
            self.assertEqual(keys_at("unknown"), ["a-key"] * sent)

    def test_what_passes_at_an_unknown_host(self):
        url, key, body = chat("passes", "other.example/v1", "a-key")
        requests = [url, {}, body], [url.replace("chat/completions", "traces"), key, body], [url, key, None]
        local = [[f"{origin}/v1/embeddings", key, body] for origin in ("https://localhost:9", "http://other.example:9")]
        self.go(script(["urllib", "fetch"], *requests, *local), None)
        self.assertEqual(keys_at("passes"), ["-", "a-key"] * 2)

    def test_a_protected_host_is_remembered(self):
        text = script(TWO, say("remembers", {"X-Api-Key": "k"}))
        self.go("true", [], "--protect", "queue.example")
        for more, expected in ([], (0, 2)), ([], (2, 0)), (["--replay-only"], (2, 0)):
            self.go(text, [200] * 2, *more)
            self.assertEqual(last_counts(self.err), expected)
        self.go(text, [], "--no-preload", status=1)
        self.assertIn("--keep queue.example", self.err)
        self.assertEqual(len(keys_at("remembers")), 2)
        self.go(text, [200] * 2, "--no-preload", "--keep", "queue.example")
        self.go(text, [200] * 2)
        self.assertEqual(len(keys_at("remembers")), 4)
        self.go(text, [], "--protect", "queue.example", "--keep", "queue.example", status=2)

    def test_a_protected_host_gets_no_placeholder(self):
        protect = "--protect", "queue.example"
        in_body = ["https://queue.example/say", {}, {"text": "tag-placeholder-", "key": "$FAL_KEY"}]
        self.go(
            script(TWO, say("placeholder", {"X-Odd": "$OPENAI_API_KEY"}), in_body), [424, 401] * 2, *protect, status=75
        )
        self.go(script(TWO, say("placeholder", {"Authorization": "Key $FAL_KEY"})), [424] * 2, status=75)
        self.assertEqual((keys_at("placeholder"), re.findall(r"--keep \S+", self.err)), ([], ["--keep FAL_KEY"]))
        command = self.advice("--keep FAL_KEY")
        for _ in range(2):
            self.paste(command, [200] * 2)
            self.assertEqual(keys_at("placeholder"), [KEYS["FAL_KEY"]] * 2)


class Alone(Case):
    def setUp(self):
        rig.release()
        processes.wait(lambda: not rig.keepers(), "the instance to stop")

    def test_the_programs_own_key_is_adopted_instead(self):
        self.go(script(TWO, draw("instead", "second-key")), [424] * 2, status=75)
        command = self.advice("env -u FAL_KEY")
        for _ in range(2):
            self.paste(command, [200] * 2)
            self.assertEqual(keys_at("instead"), ["second-key"] * 2)

    def test_a_run_that_0_13_began(self):
        build = testcase.build_release("38782c24")
        copy_programs(rig.dir / "released", build, build.parent)
        own = "--state", "released-state"
        old = draw("old"), draw("old-free", model="someone/old-model"), sound("old"), say("old", {"X-Api-Key": "k"})
        more = *LIMIT, "--protect", "queue.example", "--price", "/say=1", "--stop"
        self.go(script(TWO, *old), [200] * 8, *own, *more, programs="released", PAYONCE_PG_BIN=None)
        self.go(script(TWO, *old, say("new", {"X-Api-Key": "k"})), [200] * 10, *own, "--stop")
        self.assertEqual((last_counts(self.err), len(keys_at("old"))), ((8, 2), 8))


if __name__ == "__main__":
    preload_rig.isolate()
    testcase.need(shutil.which("bun"), "Bun is not installed")
    ROUTES.insert(0, (r"POST queue.example/say", lambda request: {"said": request.charge(0.01)}))
    ROUTES.insert(0, (r"POST api.(?:mistral.ai|elevenlabs.io)/v1/(?:files|voices|pron).*", lambda _: {"id": "made"}))
    with PreloadRig() as rig:
        vendors = rig.vendor
        unittest.main(warnings="ignore")
