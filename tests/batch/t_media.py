"""Pictures, clips and speech by a model's name and --prompt; large attachments; the extensions of results."""

import base64
import json
import random
import subprocess
import unittest

from harness.batch_rig import BatchRig
from harness.testcase import TestCase
from mocks.image_vendor import Vendor, png

# What a server sends for each format: its Content-Type, and its first bytes.
FORMATS = {
    "mp3": ("application/octet-stream", b"\xff\xf3\xc4\xc4"),
    "opus": ("audio/opus", b"OggS"),
    "aac": ("audio/x-aac", b"\xff\xf9\x50\x80"),
    "flac": ("audio/mpeg", b"fLaC"),
    "srt": ("text/plain; charset=utf-8", b"1\n00:00:00,000 --> 00:00:01,000\n"),
    "vtt": ("text/plain; charset=utf-8", b"WEBVTT\n\n"),
}
SIMPLE = "who\nAnn\n", "--prompt", "Hi {{who}}"


class MediaHandler(Vendor):
    def do_POST(self):
        if not self.path.startswith("/v1"):
            return super().do_POST()
        body = self.body()
        self.server.rig.seen.append((self.path, body))
        if "_to_" in self.path or "/generations/" in self.path:
            return self.reply(400, {"error": "only noted", "detail": "only noted"})
        if "/images/" in self.path:
            return self.reply(200, {"data": [{"b64_json": base64.b64encode(png(b"")).decode()}]})
        if "generateContent" in self.path:
            sound = {"inlineData": {"mimeType": "audio/L16;rate=24000", "data": "A" * 8000}}
            return self.reply(200, {"candidates": [{"finishReason": "STOP", "content": {"parts": [sound]}}]})
        kind, start = next(
            v for name, v in FORMATS.items() if f'"{name}"'.encode() in body[:999] or f"\r\n{name}\r\n".encode() in body
        )
        return self.reply(200, start + b"Hello\n" * 20, kind)


class Media(TestCase):
    @classmethod
    def setUpClass(cls):
        cls.rig = rig = BatchRig()
        rig.vendor.RequestHandlerClass = MediaHandler
        rig.environment |= {
            "OPENAI_API_KEY": "not-a:key",
            "OPENAI_BASE_URL": f"{rig.base}/v1",
            "GEMINI_API_KEY": "not-a:key",
            "GOOGLE_GEMINI_BASE_URL": rig.base,
            "RUNWAYML_API_SECRET": "not-a:key",
            "RUNWAYML_BASE_URL": rig.base,
            "LUMAAI_API_KEY": "not-a:key",
            "LUMAAI_BASE_URL": f"{rig.base}/v1",
        }
        rig.write("mug.png", png(b"mug"))
        rig.verb("budget", "--limit", "none")
        console = rig.payonce("console", stderr=subprocess.STDOUT)  # It keeps the database running.
        cls.addClassCleanup(console.communicate)
        cls.addClassCleanup(console.terminate)

    def batch(self, model, rows, *more, status=0):
        """Returns the names of the files."""
        rig, out = self.rig, model.replace("/", "-")
        rig.seen = []
        rig.write("rows.csv", rows)
        rig.verb("batch", model, "rows.csv", "--out", out, "--real-money", "--yes", *more, status=status)
        return sorted(
            path.name
            for path in rig.dir.glob(f"{out}/[!.]*")
            if path.name not in ("results.csv", "answers.csv", "index.html")
        )

    def assert_sent(self, path, **members):
        self.assertEqual(self.rig.seen[0][0], path)
        self.assertEqual({name: json.loads(self.rig.seen[0][1]).get(name) for name in members}, members)

    def test_pictures(self):
        self.assertEqual(
            self.batch("gpt-image-1", "name,product\nA1,a mug\n", "--prompt", "A photo of {{product}}"), ["A1.png"]
        )
        self.assert_sent("/v1/images/generations", prompt="A photo of a mug", model="gpt-image-1")
        self.assertEqual(self.batch("openai_edit", "photo\n@mug.png\n", "--prompt", "With a hat"), ["1.png"])
        self.assertIn(png(b"mug"), self.rig.seen[0][1])

    def test_a_clip_from_a_picture(self):
        order = (
            "fal-ai/kling-video/v2.1/standard/image-to-video",
            "what,photo\nmug,@mug.png\n",
            "--prompt",
            "A {{what}}",
        )
        self.batch(*order, status=1)
        self.assertIn("--set 'image_url={{COLUMN}}'", self.rig.stderr)
        self.assertEqual(len(self.batch(*order, "--set", "image_url={{photo}}")), 1)
        request = json.loads(self.rig.bought[-1])
        self.assertEqual((request["prompt"], self.rig.uploads[request["image_url"]]), ("A mug", png(b"mug")))

    def test_a_constant_prompt_with_a_path_from_cells(self):
        self.assertEqual(
            len(
                self.batch(
                    "fal-ai/kling-video/v2.1/pro/image-to-video",
                    "what\nmug\n",
                    "--prompt",
                    "Turn",
                    "--set",
                    'image_url={"$file": "./{{what}}.png"}',
                )
            ),
            1,
        )
        self.assertEqual(self.rig.uploads[json.loads(self.rig.bought[-1])["image_url"]], png(b"mug"))

    def test_speech(self):
        for model, names in ("gpt-4o-mini-tts", ["aac", "flac", "opus"]), ("tts-1", ["mp3"]):
            self.assertEqual(
                self.batch(
                    model,
                    "name,who\n" + "".join(f"{name},Ann\n" for name in names),
                    "--prompt",
                    "Hi {{who}}",
                    "--set",
                    "response_format={{name}}",
                ),
                [f"{name}.{name}" for name in names],
            )
            self.assert_sent("/v1/audio/speech", input="Hi Ann", voice="alloy", model=model)
        self.assertIn("1.wav", self.batch("gemini-2.5-flash-preview-tts", "who\nAnn\n", "--prompt", "Hi {{who}}"))
        self.assertEqual(
            json.loads(self.rig.seen[0][1])["generationConfig"],
            {
                "responseModalities": ["AUDIO"],
                "speechConfig": {"voiceConfig": {"prebuiltVoiceConfig": {"voiceName": "Kore"}}},
            },
        )
        speakers = {"multiSpeakerVoiceConfig": {"speakerVoiceConfigs": [{"speaker": "Ann"}]}}
        self.batch("gemini-3.8-flash-tts", *SIMPLE, "--set", f"generationConfig.speechConfig={json.dumps(speakers)}")
        self.assertEqual(json.loads(self.rig.seen[0][1])["generationConfig"]["speechConfig"], speakers)

    def test_each_model_has_its_endpoint_and_members(self):
        for model, path, members in (
            ("gen4_image", "text_to_image", {"ratio": "1280:720", "duration": None}),
            ("veo3.1_fast", "text_to_video", {"duration": 4}),
            ("hailuo3", "text_to_video", {"ratio": None}),
            ("photon-1", "generations/image", {"prompt": "Hi Ann"}),
        ):
            self.batch(model, *SIMPLE, status=1)
            self.assert_sent(f"/v1/{path}", model=model, **members)

    def test_a_model_of_another_api_is_refused(self):
        rig = self.rig
        for model in "gpt-realtime", "gpt-4o-mini-realtime-preview", "gemini-3.8-live", "aleph2", "gen4_turbo":
            self.batch(model, *SIMPLE, status=2)
            self.assertIn("nothing was bought", rig.stderr)
            self.assertEqual(rig.seen, [])
        settings = (rig.dir / "loopback.conf").read_text()
        self.addCleanup(rig.write, "loopback.conf", settings)
        rig.write("loopback.conf", f"{settings}\n{rig.stderr.splitlines()[-1]}\n")
        self.batch("gen4_turbo", "photo\n@mug.png\n", "--prompt", "Turn", "--set", "promptImage={{photo}}", status=1)
        self.assert_sent("/v1/image_to_video", promptText="Turn")

    def test_subtitles_for_a_recording_of_25_mb(self):
        recording = random.Random(1).randbytes(25 << 20)
        self.rig.write("long.mp3", recording)
        self.rig.write("short.mp3", "ID3")
        files = self.batch("whisper-1", "file,response_format\n@long.mp3,srt\n@short.mp3,vtt\n")
        self.assertEqual(files[:2], ["1.srt", "2.vtt"])
        self.assertTrue(any(recording in body for _, body in self.rig.seen))


if __name__ == "__main__":
    unittest.main()
