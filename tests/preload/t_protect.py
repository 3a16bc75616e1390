"""--protect covers a host without a provider file, and a known vendor's call stays in its region."""

import json
import re
import shutil
import unittest

from harness import preload_rig, processes, testcase
from harness.account import finish_both, last_counts
from harness.preload_rig import ALL, PYTHON, TWO, PreloadRig, chat, script
from mocks.real_name_vendors import KEYS, ROUTES

VARIABLES = dict.fromkeys([*KEYS, "GOOGLE_GENERATIVE_AI_API_KEY"]) | {"WORD": "secret"}
SPEECH, QUEUE = ["--protect", "sts.speech.example", "--protect", "tts.speech.example"], ["--protect", "queue.example"]
SPEAK = """
import requests, sys
for words in sys.argv[1:]:
    token = requests.post("https://sts.speech.example/sts/v1.0/issueToken", headers={"Ocp-Apim-Subscription-Key": "secret-a"})
    for name, value in ("Authorization", "Bearer " + token.text), ("Ocp-Apim-Subscription-Key", "secret-a"):
        audio = requests.post("https://tts.speech.example/cognitiveservices/v1", data=f"<speak>{words}-{name[0]}</speak>",
                              headers={name: value, "Content-Type": "application/ssml+xml"})
        print(audio.status_code, audio.content, flush=True)
"""
RENDER = """
const [tag, letter] = process.argv.slice(1), key = `${process.env.WORD}-${letter}`, headers = { "X-Client-Secret": `${process.env.WORD}-b` };
const job = await fetch(`https://queue.example/jobs?api_key=${key}&size=2`, { method: "POST", headers, body: JSON.stringify({ tag }) });
const { id } = await job.json(), poll = await fetch(`https://queue.example/jobs/${id}?api_key=${key}`, { headers });
console.log(job.status, id, poll.status);
"""
POOL = """
import concurrent.futures, requests
def say(n):
    return requests.post("https://queue.example/say", headers={"Authorization": f"Bearer key{n}"}, json=f"tag-pool-key{n}").ok
with concurrent.futures.ThreadPoolExecutor(10) as pool:
    assert all(pool.map(say, range(10)))
"""
SESSION = """
import json, requests, sys
for shape, words in zip(sys.argv[1::2], sys.argv[2::2]):
    body = {"form": {"data": {"grant_type": "password", "password": "secret-b"}},
            "client": {"json": {"clientId": "c", "clientSecret": "secret-b"}}}.get(shape, {"json": {"user": "u"}})
    reply = requests.post(f"https://queue.example/v1/session/{shape}", **body)
    token = reply.text if shape == "bare" else reply.json()["accessToken" if shape == "camel" else "access_token"]
    said = requests.post("https://queue.example/sing", headers={"Authorization": "Bearer " + token}, json=words)
    print(said.status_code, said.text, flush=True)
"""
CHILD = """
import os, subprocess, sys
code = "import requests; r = requests.post('https://other.example/say', json='tag-child'); print(r.status_code, r.text)"
subprocess.run([sys.executable, "-c", code], env={name: os.environ[name] for name in ["REQUESTS_CA_BUNDLE", *sys.argv[1:]]})
"""
COMPLETION = {
    "id": "c",
    "object": "chat.completion",
    "model": "gpt-4o-mini",
    "usage": {"prompt_tokens": 1, "completion_tokens": 1},
    "choices": [{"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": "found"}}],
}
tokens, unfinished = [], set()


def issue_token(request):
    if request.headers["Ocp-Apim-Subscription-Key"] != "secret-a":
        return request.reply(401, {})
    tokens.append(f"secret-token-{len(tokens)}-" + "t" * 900)
    return request.reply(200, tokens[-1].encode(), "application/jwt")


def speak(request):
    """Only the newest token is valid."""
    given = request.headers["Authorization"], request.headers["Ocp-Apim-Subscription-Key"]
    if given not in ((f"Bearer {tokens[-1]}", None), (None, "secret-a")) or "expired" in request.data.decode():
        return request.reply(401, {})
    return request.reply(200, vendors.files[request.charge(0.01)], "audio/mpeg")


def open_session(request, shape):
    tokens.append(f"eyJhbGciOiJub25lIn0.secret-token-{len(tokens)}.c2ln")
    if shape == "bare":
        return request.reply(200, tokens[-1].encode(), "application/jwt")
    return {"accessToken" if shape == "camel" else "access_token": tokens[-1], "expires_in": 60}


def sing(request):
    if request.headers["Authorization"] != f"Bearer {tokens[-1]}":
        return request.reply(401, {})
    return {"sung": request.charge(0.01)}


def queue(request, made):
    if request.headers["X-Client-Secret"] != "secret-b" or not re.search(r"[?&]api_key=secret-\w+($|&)", request.path):
        return request.reply(401, {})
    return {"id": made or request.charge(0.5), "status": "done" if made else "queued"}


def lose(request):
    request.charge(0.01)
    request.close_connection = True


OWN_ROUTES = [
    (r"POST sts.speech.example/sts/v1.0/issueToken", issue_token),
    (r"POST tts.speech.example/cognitiveservices/v1", speak),
    (r"POST queue.example/v1/session/(\w+)", open_session),
    (r"POST queue.example/sing", sing),
    (
        r"POST queue.example/beside/(\w+)_job",
        lambda r, name: {name: r.charge(0.01)} | ({} if name == "token" else {"access_token": "t"}),
    ),
    (r"\S+ queue.example/jobs/?(\w*)", queue),
    (r"POST queue.example/echo", lambda r: [r.charge(0.01), r.path, r.headers["Cookie"]]),
    (r"POST (?:other|queue).example/say", lambda r: {"said": r.charge(0.01)}),
    (r"POST api-beijing.klingai.com/v1/videos/text2video", lambda r: {"code": 0, "data": {"task_id": r.charge(0.35)}}),
    (
        r"GET api-beijing.klingai.com/v1/videos/text2video/(\w+)",
        lambda r, made: {
            "data": {
                "task_status": "succeed",
                "task_result": {"videos": [{"url": f"https://files.example/files/{made}.png"}]},
            }
        },
    ),
    (r"POST eu.api.openai.com/v1/chat/completions", lose),
    (
        r"GET eu.api.openai.com/v1/chat/completions",
        lambda r: {"data": [COMPLETION | {"metadata": {"payonce": re.search(r"=([^&]+)", r.path)[1]}}]},
    ),
    (r"GET eu.api.openai.com/v1/chat/completions/c", lambda r: COMPLETION),
    (r"POST dashscope.aliyuncs.com/api/v1/services/.*", lambda r: {"output": {"task_id": r.charge(0.5)}}),
    (
        r"GET dashscope.aliyuncs.com/api/v1/tasks/(\w+)",
        lambda r, made: {
            "output": {
                "task_id": made,
                "task_status": "RUNNING" if unfinished else "SUCCEEDED",
                "video_url": f"https://files.example/files/{made}.png",
            }
        },
    ),
]


def statuses(out):
    return [json.loads(line)[1] for line in out.splitlines()]


def charges(tag):
    return [len(made) for name, made in vendors.charges.items() if name.startswith(tag)]


class Protect(testcase.TestCase):
    def go(self, *command, more, status=0):
        out, self.err = finish_both(rig.start_run(self.id(), *command, more=more, **VARIABLES), status)
        return out

    def assert_no_credential_is_left(self):
        processes.wait(lambda: not rig.keepers(), "the instance to stop")
        self.assertEqual(
            [path for path in rig.state.rglob("*") if path.is_file() and re.search(b"secret-[abt]", path.read_bytes())],
            [],
        )
        self.assertNotIn("secret-", self.err)

    def test_speech_with_a_token_that_changes(self):
        command, more = [PYTHON, "-c", SPEAK, "tag-speech-1", "tag-speech-2"], [*SPEECH, "--max-spend", 1]
        more += "--price", "/cognitiveservices=0.01"
        rig.kill_at_charge("tag-speech-2-A", self.id(), *command, more=more, **VARIABLES)
        first = self.go(*command, more=more)
        self.assertEqual((re.findall(r"(?m)^\d+", first), last_counts(self.err)), (["200"] * 4, (3, 1)))
        self.assertEqual((self.go(*command, more=more), last_counts(self.err)), (first, (4, 0)))
        vendors.seen.clear()
        self.assertEqual(self.go(*command, more=[*more, "--replay-only"]), first)
        self.assertEqual((vendors.seen, charges("tag-speech")), ([], [1] * 4))
        self.assert_no_credential_is_left()

    def sessions(self, shapes, tag, more=()):
        words = [word for shape in shapes for word in (shape, f"{tag}-{shape}")]
        return self.go(PYTHON, "-c", SESSION, *words, more=[*QUEUE, *more])

    def check_sessions(self, shapes, tag, recorded):
        first = self.sessions(shapes, f"{tag}-old")
        self.assertEqual(
            (re.findall(r"(?m)^\d+", first), last_counts(self.err)),
            (["200"] * len(shapes), (0, len(shapes) + recorded)),
        )
        self.assertEqual(re.findall(r"(?m)^\d+", self.sessions(shapes, f"{tag}-new")), ["200"] * len(shapes))
        self.assertEqual((self.sessions(shapes, f"{tag}-old"), last_counts(self.err)), (first, (len(shapes), recorded)))
        issued = len(tokens)
        self.assertEqual((self.sessions(shapes, f"{tag}-old", ["--replay-only"]), len(tokens)), (first, issued))
        self.assertEqual(charges(tag), [1] * 2 * len(shapes))
        self.assert_no_credential_is_left()

    def test_a_request_for_a_token_is_relayed(self):
        self.check_sessions(["form", "client"], "tag-asked", recorded=0)

    def test_a_token_from_any_path_is_neither_replayed_nor_kept(self):
        issued = len(tokens)
        self.check_sessions(["bare", "camel", "plain"], "tag-unasked", recorded=3)
        self.assertEqual(len(tokens) - issued, 9)

    def test_a_paid_call_with_a_token_beside_it_is_replayed(self):
        text = script(
            ["fetch"],
            *(
                [f"https://queue.example/beside/{name}_job", {}, {"client_secret": "s", "text": f"tag-beside-{name}"}]
                for name in ("id", "result", "token")
            ),
        )
        first = self.go("sh", "-c", text, more=QUEUE)
        self.assertEqual(
            (self.go("sh", "-c", text, more=QUEUE), last_counts(self.err), charges("tag-beside")),
            (first, (3, 0), [1] * 3),
        )

    def test_a_child_without_a_credential(self):
        more = ["--protect", "other.example"]
        self.assertRegex(self.go(PYTHON, "-c", CHILD, more=more, status=75), "^401 .*inherit PAYONCE_PRELOAD")
        self.assertIn("inherit the variable PAYONCE_PRELOAD", self.err)
        for _ in range(2):
            self.assertRegex(self.go(PYTHON, "-c", CHILD, "PAYONCE_PRELOAD", more=more), "^200 ")
        self.assertEqual(charges("tag-child"), [1])

    @unittest.skipUnless(shutil.which("bun"), "Bun is not installed")
    def test_bun_and_the_warning_about_a_price(self):
        command, more = ["bun", "-e", RENDER, "tag-bun", "a"], QUEUE
        first = self.go(*command, more=more)
        self.assertEqual(first, f"200 {vendors.charges['tag-bun'][0]} 200\n")
        self.assertIn("/jobs has no known price", self.err)
        self.assertNotIn("protected_", self.err)
        self.assertEqual(
            (self.go(*command, more=more), last_counts(self.err), charges("tag-bun")), (first, (1, 0), [1])
        )
        self.assert_no_credential_is_left()

    def test_a_refused_token_does_not_stop_later_calls(self):
        out = self.go(PYTHON, "-c", SPEAK, "tag-expired", "tag-renewed", more=SPEECH)
        self.assertEqual(re.findall(r"(?m)^\d+", out), ["401", "401", "200", "200"])

    def test_a_queue_with_a_price_and_a_rotated_key(self):
        node, more = (
            ["node", "--input-type=module", "-e", RENDER],
            [*QUEUE, "--max-spend", "0.7", "--price", "/jobs=0.5"],
        )
        rig.kill_at_charge("tag-queue", self.id(), *node, "tag-queue", "a", more=more, **VARIABLES)
        self.assertEqual(self.go(*node, "tag-queue", "t", more=more), f"200 {vendors.charges['tag-queue'][0]} 200\n")
        self.assertEqual(vendors.seen[-1].path.partition("?")[2], "api_key=secret-t")
        self.assertRegex(self.go(*node, "tag-queue-dear", "t", more=more, status=75), "^402 ")
        self.assertEqual(charges("tag-queue"), [1])
        self.assert_no_credential_is_left()

    def test_each_library_and_two_hosts_with_one_path(self):
        body = {"text": "tag-each-LIBRARY"}
        requests = (
            ["https://queue.example/say", {"X-API-Key": "secret-a"}, body],
            ["https://other.example/say", {}, body],
        )
        more = [*QUEUE, "--protect", "https://Other.example:443/"]
        first = self.go("sh", "-c", script(ALL, *requests), more=more)
        self.assertEqual(statuses(first), [200] * 2 * len(ALL))
        self.assertEqual(
            {(seen.host, seen.headers["X-API-Key"]) for seen in vendors.seen if b"tag-each" in seen.body},
            {("queue.example", "secret-a"), ("other.example", None)},
        )
        second = self.go("sh", "-c", script(ALL, *reversed(requests)), more=more)
        self.assertEqual(
            (sorted(second.splitlines()), charges("tag-each")), (sorted(first.splitlines()), [2] * len(ALL))
        )

    def test_simultaneous_calls_keep_their_own_keys(self):
        self.go(PYTHON, "-c", POOL, more=QUEUE)
        self.assertEqual(
            sorted((json.loads(seen.body), seen.key) for seen in vendors.seen if b"tag-pool" in seen.body),
            [(f"tag-pool-key{n}", f"key{n}") for n in range(10)],
        )

    def test_what_looks_like_a_credential_is_not_confused(self):
        """A file's key is an input, and cookies may differ only before their last word."""

        def echo(letter, *files):
            sent = [
                [f"/echo?file_key={name}&accessToken=secret-{letter}", f"session=secret-{letter}{n}; theme=dark"]
                for n, name in enumerate(files)
            ]
            text = script(
                TWO,
                *([f"https://queue.example{path}", {"Cookie": cookie}, "tag-echo-LIBRARY"] for path, cookie in sent),
            )
            return sent * 2, [
                json.loads(json.loads(line)[3]) for line in self.go("sh", "-c", text, more=QUEUE).splitlines()
            ]

        sent, first = echo("a", "big%20cat", "%E7%8C%AB%20cat")
        self.assertEqual([reply[1:] for reply in first], sent)
        sent, second = echo("b", "%E7%8C%AB%20cat", "dog")
        self.assertEqual(
            (second[::2], [reply[1:] for reply in second[1::2]], last_counts(self.err)),
            (first[1::2], sent[1::2], (2, 2)),
        )

    def test_the_advice_protects_the_host(self):
        text = script(
            ["fetch"],
            *(
                [f"https://{name}.example/say", {"X-API-Key": "k"}, {"text": f"tag-advice-{name}"}]
                for name in ("other", "queue")
            ),
        )
        self.go("sh", "-c", text, more=["--protect", "other.example"])
        added = re.search(r"add (--protect queue.example);", self.err)[1].split()
        for expected in (1, 1), (2, 0):
            self.go("sh", "-c", text, more=["--protect", "other.example", *added])
            self.assertEqual((last_counts(self.err), charges("tag-advice")), (expected, [1, 2]))
            self.assertNotIn("add --protect", self.err)

    def test_bad_input(self):
        for value, text in [
            ("https://queue.example/jobs", "without a path"),
            ("*.example", "wildcard"),
            ("", "takes a host"),
            ("queue.example:65536", "takes a host"),
            ("a'}b", "takes a host"),
            ("api-beijing.klingai.com", "an address of kling"),
        ]:
            self.go("true", more=["--protect", value], status=2)
            self.assertIn(text, self.err)
        self.go("true", more=[*QUEUE, "--no-preload"], status=2)
        self.assertIn("needs the preload", self.err)
        self.assertIn(
            "--real-money", finish_both(rig.start(rig.dir / "our bin/payonce", "run", "a", *QUEUE, "--", "true"), 2)[1]
        )


class Regions(testcase.TestCase):
    def test_polls_and_lookups_go_to_the_region_of_the_call(self):
        kling, key = "https://api-beijing.klingai.com/v1/videos/text2video", {"Authorization": "Bearer regional"}
        wan = "https://dashscope.aliyuncs.com/api/v1/services/aigc/video-generation/video-synthesis"
        text = script(
            ["fetch"],
            [kling, key, {"model_name": "m", "prompt": "tag-region-kling"}],
            [wan, key, {"model": "m", "input": {"prompt": "tag-region-wan"}}],
            chat("region-lost", "eu.api.openai.com/v1", "regional"),
        )
        vendors.seen.clear()
        for expected in (0, 3), (3, 0):
            out, err = finish_both(
                rig.start_run(
                    "regions", "sh", "-c", text, more=["--lookups"], **VARIABLES | {"DASHSCOPE_API_KEY": "regional"}
                )
            )
            self.assertEqual((statuses(out), last_counts(err)), ([200] * 3, expected))
            processes.wait(lambda: not rig.keepers(), "the instance to collect the clips")
        self.assertEqual(
            {(seen.method, seen.host, seen.key) for seen in vendors.seen},
            {("GET", "files.example", "-")}
            | {
                (method, host, "regional")
                for method in ("POST", "GET")
                for host in ("eu.api.openai.com", "dashscope.aliyuncs.com", "api-beijing.klingai.com")
            },
        )
        self.assertEqual(charges("tag-region"), [1] * 3)

    def test_a_later_start_polls_the_same_region(self):
        text = script(
            ["fetch"],
            [
                "https://dashscope.aliyuncs.com/api/v1/services/aigc/video-generation/video-synthesis",
                {"Authorization": "Bearer regional"},
                {"model": "m", "input": {"prompt": "tag-later"}},
            ],
        )
        self.addCleanup(unfinished.clear)
        unfinished.add("tag-later")
        for more, expected in (["--stop"], (0, 1)), ([], (1, 0)):
            vendors.seen.clear()
            _, err = finish_both(
                rig.start_run("later", "sh", "-c", text, more=more, **VARIABLES | {"DASHSCOPE_API_KEY": "regional"})
            )
            self.assertEqual(last_counts(err), expected)
            processes.wait(
                lambda: not rig.keepers() or any("-intl" in seen.host for seen in vendors.seen), "the instance to stop"
            )
            unfinished.clear()
        self.assertEqual({seen.host for seen in vendors.seen}, {"dashscope.aliyuncs.com", "files.example"})


if __name__ == "__main__":
    preload_rig.isolate()
    ROUTES[:0] = OWN_ROUTES
    with PreloadRig() as rig:
        vendors = rig.vendor
        unittest.main(warnings="ignore")
