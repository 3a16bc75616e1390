# interpreter: $PAYONCE_SDK_PYTHON
"""The vendors' SDKs work through the gateway of a sandbox that derives its responses."""

import json
import os
import re
import subprocess
import unittest
import urllib.error
import urllib.request

import anthropic
import replicate
from google import genai
from harness import offline, processes, testcase
from harness.installation import SOURCES
from harness.testcase import TestCase

KINDS = """
kind chat { provider = openai_chat  models = {'*'} }
kind responses { provider = openai  models = {'*'} }
kind embed { provider = openai_embeddings  models = {'*'} }
kind voice { provider = openai_speech  models = {'*'} }
kind groq { provider = groq  models = {'*'} }
kind grok { provider = xai_responses  models = {'*'} }
kind grok_image { provider = xai_image  models = {'*'} }
kind story { provider = anthropic  models = {'*'} }
kind gemini { provider = gemini  models = {'*'} }
kind veo { provider = gemini_veo  models = {'*'} }
kind agent { provider = gemini_interactions  models = {'*'} }
kind eleven { provider = elevenlabs  models = {'*'} }
kind runway { provider = runway  models = {'*'} }
kind luma { provider = luma  models = {'*'} }
kind fal { provider = fal  models = {'*'} }
kind direct { provider = fal_direct  models = {'*'} }
kind router { provider = openrouter  models = {'*'} }
kind bfl { provider = bfl  models = {'*'} }
kind replicate { provider = replicate  models = {'*'}  concurrency = 4 }
"""
VERCEL = """
const { generateImage, generateSpeech } = await import("ai");
const { image } = await generateImage({ model: fal.image("fal-ai/flux/dev"), prompt: "a fox" });
const speech = generateSpeech({ model: fal.speech("fal-ai/minimax/speech-02-hd"), text: "Hi", maxRetries: 0 });
const { url } = await speech.catch((error) => error);
console.log(video.mediaType, image.mediaType, (await download({ url })).mediaType);
"""
ELEVENLABS = """
const { ElevenLabsClient } = require("@elevenlabs/elevenlabs-js");
const client = new ElevenLabsClient({ apiKey: "any", baseUrl: `${process.argv[1]}/elevenlabs` });
const inputs = [{ text: "Ready?", voiceId: "ann" }, { text: "Yés.", voiceId: "bob" }];
const show = async (sound) => console.log((await new Response(await sound).text()).slice(0, 4));
(async () => {
    await show(client.textToDialogue.convert({ inputs, modelId: "eleven_v4" }));
    await show(client.textToDialogue.stream({ inputs }));
    await show(client.textToSoundEffects.convert({ text: "Rain", durationSeconds: 10 }));
    await show(client.music.compose({ prompt: "A waltz", musicLengthMs: 60000 }));
    await show(client.music.stream({ prompt: "A march" }));
})();
"""
MESSAGE = {"model": "claude-sonnet-5-5", "max_tokens": 99, "messages": [{"role": "user", "content": "Hello"}]}


class Sdks(TestCase):
    def setUp(self):
        self.google = genai.Client(api_key="any", http_options={"base_url": f"{box.url}/gemini"})

    def test_javascript(self):
        output = subprocess.check_output(["node", SOURCES / "tests/sandbox/sdks.mjs", box.url], text=True)
        texts = [name + form for name in ("chat", "responses", "gemini", "agent", "vercel") for form in ("", "Stream")]
        others = {
            "picture": "image/png",
            "embeddings": [[1, 0], [0, 1]],
            "speech": "RIFF",
            "voice": "RIFF",
            "replicateWait": ["succeeded", "starting", "processing"],
            "replicateFiles": [["image/png"] * 2] * 2 + [["video/mp4"] * 2],
            "falPictures": 4,
            "xaiPictures": 3,
            "imageTool": ["PNG", "PNG", "PNG", "message"],
            "timestamps": ["RIFF", ["H", "é"], [0.1, 0.2]],
        }
        others |= dict.fromkeys(("clip", "lumaClip", "falUpload"), "video/mp4")
        others |= dict.fromkeys(("falPicture", "bflPicture", "replicatePicture"), "image/png")
        for name in "chat", "responses", "anthropic", "gemini":
            others[f"{name}Call"] = [["plan", {"scenes": 5}, "tool-calls"]] * 2
        self.maxDiff = None
        self.assertEqual(json.loads(re.sub(r"Answer \d+", "Answer", output)), dict.fromkeys(texts, "Answer") | others)

    def test_the_manuals_section_on_vercels_sdk(self):
        section = (SOURCES / "doc/reference/SDKS.md").read_text().partition("## Use Vercel's AI SDK")[2]
        program = re.search(r"(?s)```js\n(.*?)```", section)[1] + VERCEL
        directory = testcase.scratch()
        (directory / "node_modules").symlink_to(os.environ["NODE_PATH"])
        (directory / "main.mjs").write_text(program)
        environment = os.environ | {"PAYONCE_URL": box.url, "PAYONCE_KEY": box.key}
        output = subprocess.check_output(["node", directory / "main.mjs"], text=True, env=environment)
        self.assertEqual(output, "video/mp4 image/png audio/wav\n")

    def test_elevenlabs_other_sounds_are_priced(self):
        output = subprocess.check_output(["node", "-e", ELEVENLABS, box.url], text=True)
        self.assertEqual(output.split(), ["RIFF"] * 5)
        query = """SELECT json_agg(model || ' ' || coalesce(trim_scale(cost_actual)::text, '?') ORDER BY id) AS bills
            FROM payonce.generation_task WHERE model IN ('text-to-dialogue', 'sound-generation', 'music')
            HAVING bool_and(status = 'SUCCEEDED')"""
        bills = ["text-to-dialogue 0.0008"] * 2 + ["sound-generation 0.02", "music 0.15", "music ?"]
        self.assertEqual(processes.wait(lambda: box.value(query))["bills"], bills)

    def test_openrouters_clip_at_the_path_of_its_sdk(self):
        def ask(path, body=None):
            headers = {"Authorization": "Bearer any"}
            with urllib.request.urlopen(urllib.request.Request(f"{box.url}/openrouter/v1{path}", body, headers)) as got:
                return got.read(), got.headers["x-payonce-task"]

        # Until the task has its own copy, the request is relayed to the mock.
        for is_saved in False, True:
            with self.subTest(is_saved=is_saved):
                order = {"model": "google/veo-3.1", "prompt": f"a fox {is_saved}", "mock": {"latency_ms": 0}}
                job, task = ask("/videos", json.dumps(order).encode())
                if is_saved:
                    box.ended(task)
                self.assertEqual(ask(f"/videos/{json.loads(job)['id']}/content?index=0")[0][4:8], b"ftyp")

    def test_replicate(self):
        client = replicate.Client(api_token="any", base_url=f"{box.url}/replicate")
        for model in "black-forest-labs/flux-schnell", "ann/picture:" + "a" * 64:
            with self.subTest(model):
                (picture,) = client.run(model, input={"prompt": "a fox", "mock": {"latency_ms": 0}})
                self.assertEqual(picture.read()[:4], b"\x89PNG")

    def test_the_printed_key_may_decide(self):
        def ask(path, body, key=box.key):
            headers = {"Authorization": f"Bearer {key}", "Content-Type": "application/json", "Idempotency-Key": key}
            request = urllib.request.Request(f"{box.url}/payonce/v1{path}", json.dumps(body).encode(), headers)
            try:
                with urllib.request.urlopen(request) as response:
                    return json.load(response)
            except urllib.error.HTTPError as error:
                with error:
                    return {"status": error.code}

        for key, status in (box.key, "FAILED"), ("any", 403):
            order = {"kind": "direct", "model": "a/b", "input": {"mock": {"submit": "drop_after_read"}}}
            task = box.ended(ask("/tasks", order, key)["id"])
            decision = {"action": "failed", "attempt": task["attempt"], "actor": "ann"}
            self.assertEqual(ask(f"/tasks/{task['id']}/resolve", decision, key)["status"], status)

    def test_anthropic(self):
        client = anthropic.Anthropic(api_key="any", base_url=f"{box.url}/anthropic", max_retries=0)
        script = {"mock": {"text": "A fox.", "latency_ms": 0}}
        self.assertEqual(client.messages.create(**MESSAGE, extra_body=script).content[0].text, "A fox.")
        with client.messages.stream(**MESSAGE, extra_body=script) as stream:
            self.assertEqual(stream.get_final_text(), "A fox.")

    def test_a_script_fixes_the_arguments(self):
        client = anthropic.Anthropic(api_key="any", base_url=f"{box.url}/anthropic", max_retries=0)
        tools = {"tools": [{"name": "plan", "input_schema": {"type": "object"}}], "tool_choice": {"type": "any"}}
        request = MESSAGE | tools | {"extra_body": {"mock": {"text": '{"scenes": ["a"]}', "latency_ms": 0}}}
        with client.messages.stream(**request) as stream:
            for message in client.messages.create(**request), stream.get_final_message():
                self.assertEqual((message.stop_reason, message.content[0].input), ("tool_use", {"scenes": ["a"]}))

    def test_gemini(self):
        config = {"response_mime_type": "application/json", "response_schema": list[int]}
        models = self.google.models
        self.assertEqual(models.generate_content(model="gemini-3.8-flash", contents="Count", config=config).parsed, [1])
        mode = {"function_calling_config": {"mode": "ANY"}}
        config = {"tools": [{"function_declarations": [{"name": "stop"}]}], "tool_config": mode}
        (call,) = models.generate_content(model="gemini-3.8-flash", contents="Stop", config=config).function_calls
        self.assertEqual((call.name, call.args), ("stop", {}))
        pieces = models.generate_content_stream(model="gemini-3.8-flash", contents="Hello")
        self.assertRegex("".join(piece.text for piece in pieces), r"^Answer \d+$")

    def test_veo(self):
        started = self.google.models.generate_videos(model="veo-3.1-generate-001", prompt="a fox")
        processes.wait(lambda: self.google.operations.get(started).done)
        video = self.google.operations.get(started).response.generated_videos[0].video
        with urllib.request.urlopen(video.uri) as clip:
            self.assertEqual(clip.read()[4:8], b"ftyp")


if __name__ == "__main__":
    testcase.need_programs("node")
    offline.enter()
    box = offline.Sandbox(offline.SERVICE + KINDS).start()
    box.lengthen_lease()
    unittest.main()
