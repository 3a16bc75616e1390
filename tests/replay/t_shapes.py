"""A small fixture for each response shape, through real workers."""

import base64
import json
import os
import pathlib
import re
import time
import unittest
import urllib.request

from harness import replay_rig as h
from harness.sandbox import SANDBOX
from harness.testcase import TestCase

IMAGE = base64.b64encode(h.PNG + b"pixels" * 40).decode()
DATA = "data:image/png;base64," + IMAGE
OK, PARKED = "SUCCEEDED", "OUTCOME_UNKNOWN"
ONLY_IMAGE = {"generationConfig": {"responseModalities": ["IMAGE"]}}
VECTORS = [[n / 7777 for n in range(1536)]] * 200  # 6 MB


def chat(reason="stop", **message):
    return {"choices": [{"message": message, "finish_reason": reason}]}


def gemini(*parts):
    return {"candidates": [{"content": {"parts": [*parts]}, "finishReason": "STOP"}]}


def message(**block):
    return {"content": [block], "stop_reason": "end_turn"}


def response(**item):
    return {"id": "r1", "status": "completed", "output": [item]}


def prediction(output):
    given = {"prompt": "a fox", "image": h.FILES + "input.png"}
    return {"id": "r1", "status": "succeeded", "input": given, "output": output}


EMBEDDINGS = {"data": [{"embedding": v} for v in VECTORS]}
BATCH = {"type": "succeeded", "message": message(type="tool_use")}


# provider, step, response; then the number of files, or why it is parked
def make_shapes():
    return [
        ("openai_chat", "submit", chat("tool_calls", content=None, tool_calls=[{}]), 0),
        ("openai_chat", "submit", chat("length", content=""), 0),
        ("openai_chat", "submit", chat(audio={"data": IMAGE}), 1),
        ("openai_chat", "submit", "", "not_json"),
        ("openai_chat", "submit", {"choices": []}, "ended_with_nothing"),
        ("openai_chat", "submit", json.dumps(chat(content="a"))[:-1], "not_json"),
        ("openrouter_chat", "submit", chat(images=[{"image_url": {"url": DATA}}]), 1),
        ("anthropic", "submit", message(type="tool_use", input={}), 0),
        ("anthropic", "submit", message(type="thinking", signature="Ab+/" * 20000), 0),
        ("anthropic_batch", "result", {"result": BATCH}, 0),
        ("gemini", "submit", gemini({"functionCall": {"name": "f"}}), 0),
        ("gemini", "submit", gemini(), 0),
        ("openai", "poll", response(type="function_call"), 0),
        ("openai", "submit", response(type="reasoning"), 0),
        ("openai", "poll", response(type="program_output", result='{"n": 1}'), 0),
        ("openai", "poll", response(type="program_output", result="1234"), 0),
        ("openai", "poll", response(type="image_generation_call", result=IMAGE), 1),
        ("openai", "poll", response(type="image_generation_call"), "ended_with_nothing"),
        ("openai_image", "submit", {"data": [{"url": A}]}, 1),
        ("openai_image", "submit", {"data": [{"revised_prompt": "a"}]}, "ended_with_nothing"),
        ("openai_image", "submit", {"data": [{"b64_json": "payonce-file:/a"}]}, "artifact_lost"),
        ("openai_embeddings", "submit", EMBEDDINGS, 1),
        ("openai_embeddings", "submit", json.dumps(EMBEDDINGS)[:-9], "not_json"),
        ("openai_embeddings", "submit", {"data": [{"embedding": "Ab+/" * 700}] * 2048}, 1),
        ("dashscope", "poll", {"output": WAN}, 1),
        ("fal", "result", {"lora_file": {"url": A}, "a": [{"b": {"c": [B]}}]}, 2),
        ("fal", "result", {"video": [{"url": A}], "prompt": B}, 1),
        ("fal", "result", {"mask": {"url": DATA}}, 1),
        ("fal", "result", {"nsfw_probability": 0}, 0),
        ("fal", "result", {"text": "", "chunks": []}, 0),
        ("fal", "result", {"images": [], "seed": 1}, "ended_with_nothing"),
        ("fal", "result", {}, "ended_with_nothing"),
        ("fal", "result", {"a": {"url": "https://a.invalid/1", "file_name": "1"}}, "artifact_lost"),
        ("replicate", "poll", prediction({"a": [{"b": [A, {"c": B}]}]}), 2),
        ("fal", "result", {"image": {"url": h.FILES + "é b"}}, 1),
        ("replicate", "poll", prediction([h.FILES + "a b.png", h.FILES + "é"]), 2),
        ("replicate", "poll", prediction(A + " is a fox"), 0),
        ("replicate", "poll", prediction(0), 0),
        ("replicate", "poll", prediction(["See ", "https://a.invalid/a.png"]), 0),
        ("replicate", "poll", prediction(f"http://{h.HOST}/replicate/account"), 0),
        ("replicate", "poll", prediction(["https://a.invalid/a.png"]), "artifact_lost"),
        ("replicate", "poll", prediction(VECTORS), 1),
        ("replicate", "poll", prediction([*VECTORS, A, B]), 2),
        ("replicate", "poll", prediction(None), "ended_with_nothing"),
        ("replicate", "poll", prediction([]), "ended_with_nothing"),
        ("replicate", "submit", prediction([A]), 1),
    ]


def ended(task):
    where = f"FROM payonce.generation_task t WHERE id = {task}"
    assert h.wait(lambda: h.sql(f"SELECT status {where}").strip() in h.ENDED)
    return json.loads(h.sql(f"SELECT to_json(t) {where}"))


def buy(kind, given, body, model="a", **headers):
    """Returns the row, and the only request that was made for it."""
    [task] = h.enqueue([(kind, model, given, {"submit": (200, headers, body)})])
    row = ended(task)
    [request] = h.requests[task]
    return row, request


def next_task():
    return int(h.sql("SELECT coalesce(max(id), 0) + 1 FROM payonce.generation_task"))


def own_files(task):
    """Texts that name the files which that task is going to have."""
    folder = f"{SANDBOX}/state/artifacts/{task}.1"
    return [f"payonce-file:{folder}/{name}" for name in ("0.png", "answer.json")]


class Responses(TestCase):
    def test_shapes(self):
        tasks = [(name, "a/b", {}, h.script_for(name, step, (200, {}, body))) for name, step, body, _ in SHAPES]
        for task, (name, _, body, want) in zip(h.enqueue(tasks), SHAPES, strict=True):
            with self.subTest(provider=name, body=str(body)[:150]):
                row = ended(task)
                self.assertEqual([r.step for r in h.requests[task]].count("submit"), 1)
                if isinstance(want, str):
                    self.assertEqual((row["status"], row["reason"]), (PARKED, want))
                    continue
                self.assertEqual(row["status"], OK, row["reason"])
                self.assertEqual(len(row["result"]["artifacts"]), want)
                self.assertTrue(h.is_whole(row["result"], body))

    def test_image_request_without_image(self):
        row, _ = buy("gemini", ONLY_IMAGE, gemini({"text": "No."}))
        self.assertEqual(row["status"], "FAILED")
        row, _ = buy("gemini", {}, gemini(), "gemini-flash-image")
        self.assertEqual(row["status"], PARKED)

    def test_final_first_response_keeps_id_and_cost(self):
        for word, status in ("completed", OK), ("failed", "FAILED"):
            body = response() | {"status": word, "usage": {"output_tokens": 1000}}
            row, _ = buy("openai", {}, body, "gpt-6.1-sol")
            seen = (row["status"], row["remote_request_id"], row["cost_actual"])
            self.assertEqual(seen, (status, "r1", 0.01))

    def test_final_errors(self):
        error = {"type": "error", "error": "no"}
        cases = [
            ("openai", 400),
            ("openai", 424),
            ("azure_openai_chat", 200),
            ("anthropic", 200),
            ("openai_chat", 200),
            ("openai_image", 200),
            ("openai_embeddings", 200),
        ]
        for task in h.enqueue([(k, "a", {}, {"submit": (n, {}, error)}) for k, n in cases]):
            row = ended(task)
            self.assertEqual((row["status"], row["cost_actual"]), ("FAILED", None), row["kind"])
            self.assertEqual((row["result"]["error"], len(h.requests[task])), (error, 1))

    def test_stream_without_its_content_type(self):
        events = 'event: message_stop\ndata: {"type": "message_stop"}\n\n'
        for given in None, "application/json":
            row, _ = buy("anthropic", {}, events, **{"content-type": given})
            self.assertEqual((row["status"], row["result"]["stream"]), (OK, events))
        row, _ = buy("anthropic", {}, events[:-9], **{"content-type": None})
        self.assertEqual(row["reason"], "stream_incomplete")

    def test_download_is_judged_by_its_bytes(self):
        h.downloads["/file/late.png?s=1"] = [
            (200, {"content-type": "application/json"}, b'{"error": "not yet"}'),
            (200, {"content-type": "image/jpeg"}, h.PNG),
        ]
        row, _ = buy("openai_image", {}, {"data": [{"url": h.FILES + "late.png?s=1"}]})
        [file] = row["result"]["artifacts"]
        self.assertEqual(file["type"], "image/png")
        self.assertEqual(pathlib.Path(file["path"]).read_bytes(), h.PNG)

    def test_plain_text_transcript(self):
        plain = {"content-type": "text/plain; charset=utf-8"}
        row, _ = buy("openai_transcription", {"file": DATA}, "A fox.\n", **plain)
        self.assertEqual(row["result"]["artifacts"][0]["type"], "text/plain")
        self.assertTrue(h.is_whole(row["result"], "A fox.\n"))


class Refusals(TestCase):
    def refuse(self, kind, status, wait):
        """Enqueues a task that is refused, and a good one behind it."""
        refusal = (status, {"retry-after": wait}, {"message": "no"})
        return h.enqueue([(kind, "m", {}, {"submit": r}) for r in (refusal, (200, {}, chat()))])

    def assert_failed_once(self, task, status):
        row = ended(task)
        self.assertEqual((row["status"], row["cost_actual"]), ("FAILED", None))
        self.assertEqual(row["result"], {"http_status": status, "error": {"message": "no"}})
        self.assertEqual(len(h.requests[task]), 1)
        return row

    def test_rate_limit_fails_one_task_and_pauses_the_kind(self):
        bad, good = self.refuse("limited", 429, "1")
        self.assertEqual(ended(good)["status"], OK)
        sent = self.assert_failed_once(bad, 429)["submit_started_at"]
        waited = f"""SELECT submit_started_at - '{sent}' > '0.9 s'
            FROM payonce.generation_task WHERE id = {good}"""
        self.assertEqual(h.sql(waited), "t\n")
        again = next_task()
        h.scripts[again] = h.scripts[good]
        h.sql(f"SELECT payonce.retry({bad})")
        self.assertEqual(ended(again)["status"], OK)

    def test_bad_key_fails_one_task_and_holds_the_kind(self):
        # Otherwise the good task would be sent as a probe after three seconds.
        last_probe = "ALTER TABLE payonce.kind_hold ALTER probe_failed_at"
        h.sql(f"{last_probe} SET DEFAULT now() + interval '1 day'")
        self.addCleanup(h.sql, f"{last_probe} DROP DEFAULT")
        bad, good = self.refuse("locked", 401, "0")
        self.assert_failed_once(bad, 401)
        hold = "SELECT reason FROM payonce.kind_hold WHERE kind = 'locked'"
        self.assertTrue(h.wait(lambda: h.sql(hold) == "account\n"))
        self.assertEqual(h.requests[good], [])

    def test_operator_allows_retries(self):
        done = (200, {}, chat())
        replies = iter([(429, {"retry-after": "1"}, {"message": "no"}), done])
        bad, good = h.enqueue([("trusting", "m", {}, {"submit": r}) for r in (lambda _: next(replies), done)])
        self.assertEqual([ended(task)["status"] for task in (bad, good)], [OK, OK])


class Requests(TestCase):
    def test_store_false(self):
        given = {"store": False, "metadata": {"order": "17"}}
        for kind, body in ("openai", response()), ("openai_chat", chat()):
            _, sent = buy(kind, given, body)
            self.assertEqual(json.loads(sent.body), given | {"model": "a"})

    def test_store_false_is_not_looked_up(self):
        [task] = h.enqueue([("openai_chat", "a", {"store": False}, {"submit": (502, {}, "")})])
        self.assertEqual((ended(task)["status"], len(h.requests[task])), (PARKED, 1))

    def test_metadata_is_merged(self):
        for given in {"order": "17"}, None:
            row, sent = buy("openai_chat", {"metadata": given}, chat())
            want = (given or {}) | {"payonce": row["own_id"]}
            self.assertEqual(json.loads(sent.body)["metadata"], want)

    def test_edit_as_json_or_form(self):
        body, given = {"data": [{"b64_json": IMAGE}]}, {"images": [{"image_url": DATA}]}
        _, sent = buy("openai_edit", given, body)
        self.assertEqual(sent.type, "application/json")
        self.assertEqual(json.loads(sent.body), given | {"model": "a"})
        _, sent = buy("openai_edit", {"image": DATA, "prompt": "Data: a, b"}, body)
        self.assertIn(h.PNG, sent.body)
        self.assertIn(b'"prompt"\r\n\r\nData: a, b\r\n', sent.body)

    def test_query_parameters(self):
        given = {"text": "a", "output_format": "x&y=/", "enable_logging": False}
        _, sent = buy("elevenlabs", given, {"audio_base64": IMAGE}, "V/with-timestamps")
        query = "?output_format=x%26y%3D%2F&enable_logging=false"
        self.assertEqual(sent.path, "/elevenlabs/text-to-speech/V/with-timestamps" + query)
        self.assertEqual(sent.body, b'{"text":"a"}')

    def test_keep_alive_and_user_agent(self):
        seen = {}

        def has_timer(port):
            """Timer 2 of an established socket is the keep-alive timer."""
            ports = f"{port:04X}", f"{h.server.server_port:04X}"
            for line in pathlib.Path("/proc/net/tcp").read_text().splitlines():
                _, local, remote, _, _, timer, *_ = line.split()
                if (local[-4:], remote[-4:]) == ports and timer.startswith("02:"):
                    return int(timer[3:], 16) <= 20 * os.sysconf("SC_CLK_TCK")
            return False

        def reply(request):
            seen["agent"] = request.headers["User-Agent"]
            seen["keep-alive"] = h.wait(lambda: has_timer(request.client_address[1]))
            return 200, {}, chat()

        ended(*h.enqueue([("mistral", "a", {}, {"submit": reply})]))
        self.assertRegex(seen["agent"], r"^payonce/\d")
        self.assertTrue(seen["keep-alive"])

    def test_fal_urls_from_an_id(self):
        for app in "workflows/me/flow", "comfy/me/flow", "comfyui/app":
            script = h.script_for("fal", "result", (200, {}, {"text": "a"}))
            [task] = h.enqueue([("fal", app + "/path", {}, script)])
            self.assertEqual(ended(task)["status"], OK)
            want = [f"/fal/{app}/{end}" for end in ("path", "requests/r1/status", "requests/r1")]
            self.assertEqual([r.path for r in h.requests[task]], want)

    def test_look_up_without_an_optional_member(self):
        def reply(request):
            row = {"history_item_id": "h1", "text": "lost", "voice_id": "V"}
            row |= {"model_id": "default", "date_unix": int(time.time())}
            return (502, {}, "") if request.command == "POST" else (200, {}, {"history": [row]})

        script = {"submit": reply, "result": (200, {"content-type": "audio/mpeg"}, "ID3")}
        row = ended(*h.enqueue([("elevenlabs", "V", {"text": "lost"}, script)]))
        self.assertEqual((row["status"], row["remote_request_id"]), (OK, "h1"))

    def test_replicate_by_version(self):
        _, sent = buy("replicate", {"n": 1}, prediction(1), "a/b:5c7d")
        self.assertEqual(sent.path, "/replicate/predictions")
        self.assertEqual(json.loads(sent.body), {"version": "a/b:5c7d", "input": {"n": 1}})


class Gateway(TestCase):
    def assert_relayed(self, body):
        task = next_task()
        h.scripts[task] = {"submit": (200, {}, body)}
        request = urllib.request.Request(
            GATEWAY + "/openrouter_chat/chat/completions",
            h.encode({"model": "m", "seed": task}),
            {"Authorization": "Bearer a", "Content-Type": "application/json"},
        )
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(request, timeout=120) as reply:
            self.assertTrue(json.load(reply) == body)
        return task

    def test_text_is_no_reference(self):
        images = [{"image_url": {"url": DATA}}]
        other = self.assert_relayed(chat(images=images))
        texts = own_files(other) + own_files(other + 1)
        texts += ["payonce-file:x", "payonce-bytes:0+9", "a,payonce-bytes:0+9"]
        body = chat(content=texts, images=images, signature="Ab+/" * 20000)
        self.assertTrue(h.is_whole(ended(self.assert_relayed(body))["result"], body))

    def test_signature_larger_than_a_row(self):
        self.assert_relayed(chat(content="a", signature="Ab+/" * 400000))


class Steps(TestCase):
    def parent(self, kind, step, body):
        self.task = next_task()
        self.steps = {"a": {"kind": kind, "model": "a/b"}}
        h.scripts[self.task] = h.script_for(kind, step, (200, {}, body))
        self.enqueue()
        self.assertEqual(ended(self.task)["status"], OK)

    def enqueue(self):
        job = h.quote({"steps": self.steps})
        h.sql(f"SELECT payonce.enqueue_job({job}, 'job{self.task}')")

    def child(self, form, beside=None, kind="replicate", **more):
        """Returns what a step sent for a reference, or why it sent nothing."""
        task = next_task()
        given = {"x": {"from": "a", "as": form, **more}, "y": beside}
        self.steps["b"] = {"kind": kind, "input": given, "try": task}
        h.scripts[task] = {"submit": (200, {}, prediction(1)), "upload": (201, {}, {"urls": {"get": B}})}
        self.enqueue()
        row = ended(task)
        if row["status"] != OK:
            self.assertEqual((row["reason"], h.requests[task]), ("bad_input", []))
            return row["detail"]
        self.requests = h.requests[task]
        sent = json.loads(next(r for r in self.requests if r.step == "submit").body)["input"]
        self.assertEqual(sent["y"], beside)
        return sent["x"]

    def test_blacked_out_image(self):
        images = [{"url": A}, {"url": A}, {"url": B}]
        self.parent("fal", "result", {"images": images, "has_nsfw_concepts": [True, True, False]})
        self.assertIn("blacked out", self.child("url"))
        self.assertIn("blacked out", self.child("file"))
        self.assertIn("blacked out", self.child("value", at="/output/images/1"))
        self.assertEqual(self.child("url", index=1), B)

    def test_expired_url(self):
        self.parent("fal", "result", {"images": [{"url": A}]})
        self.assertEqual(self.child("url"), A)
        h.sql(f"UPDATE payonce.generation_task SET fetch_before = now() WHERE id = {self.task}")
        self.assertEqual(self.child("url", kind="uploading"), B)
        self.assertIn(h.PNG + b"/file/a.png", self.requests[0].body)
        self.assertIn("expired", self.child("text", at="/output/images/0/url"))

    def test_upload_above_the_limit(self):
        self.parent("fal", "result", {"images": [{"url": A}]})
        self.assertRegex(self.child("upload", kind="small"), "too big.*give a URL")

    def test_token_list(self):
        self.parent("replicate", "poll", prediction(["A", " fox"]))
        self.assertEqual(self.child("text", at="/output/output"), "A fox")

    def test_text_is_no_reference(self):
        texts, at = own_files(next_task()), "/output/choices/0/message/"
        self.parent("openai_chat", "submit", chat(content="", a=texts, audio={"data": IMAGE}))
        self.assertEqual(self.child("value", at=at + "a"), texts)
        self.assertIn("is in a file", self.child("text", at=at + "audio/data"))
        self.assertIn("has nothing", self.child("text", at=at + "content"))
        path = ended(self.task)["result"]["artifacts"][0]["path"]
        marks = [f"payonce-{form}:{path}" for form in ("file", "base64", "upload")]
        self.assertEqual(self.child("file", {marks[0]: [*marks, '"' + marks[0]]}), DATA)


MORE = """
provider strict { like = replay_mistral  key = openai  submit { maybe_billed = {401, 429} } }
provider small { like = replay_replicate  key = openai  upload { max_size = 10 } }
provider uploading { like = replay_replicate  key = openai  upload { header = {'X-Step: upload'} } }
kind uploading { provider = uploading  model = m }
kind small { provider = small  model = m }
kind trusting { provider = replay_mistral  model = m }
kind limited { provider = strict  model = m }
kind locked { provider = strict  model = m }
"""


if __name__ == "__main__":
    h.start()
    GATEWAY = re.search(r"OPENAI_BASE_URL=(\S*)/openai", (SANDBOX.parent / "out").read_text())[1]
    A, B = h.FILES + "a.png", h.FILES + "b"
    WAN = {"task_status": "SUCCEEDED", "choices": [{"message": {"content": [{"image": A}]}}]}
    SHAPES = make_shapes()
    NAMES = {s[0] for s in SHAPES} | {"openai_edit", "openai_transcription", "elevenlabs"}
    h.configure({name: name for name in NAMES | {"mistral", "azure_openai_chat"}}, MORE)
    assert h.wait(lambda: "openrouter_chat" in h.run("sh", "-c", 'curl -s "$0" || :', GATEWAY))
    unittest.main()
