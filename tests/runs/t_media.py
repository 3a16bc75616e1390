"""Results that come by a link, with drafts or as bare samples: what a user gets for one charge."""

import base64
import collections
import csv
import io
import json
import os
import re
import shlex
import sys
import unittest
import wave

from harness import run_rig
from harness.account import finish, finish_both
from harness.history import tag_in
from harness.testcase import TestCase
from mocks.server import Handler, Server
from mocks.tls_vendor import PNG

GOOGLE = "https://generativelanguage.googleapis.com/v1beta/"
LINKS = {
    "bytes": GOOGLE + "files/{}:download?alt=media",
    "metadata": GOOGLE + "files/{}",
    "name": "files/{}",
    "bucket": "gs://clips/{}.mp4",
}
OMNI = "gemini-omni-1.2-flash"
# The steps of Google's guide.  This SDK's release has no output_video yet.
PROGRAM = """
import re, sys, time
from google import genai
client = genai.Client()
how = sys.argv[2]
made = client.interactions.create(model="gemini-omni-1.2-flash", input=sys.argv[1], store=how != "unstored",
                                  stream=how == "stream", background=how == "background",
                                  response_format={"type": "video", "delivery": "uri"})
if how == "stream":
    uri, = (dict(e.delta)["uri"] for e in made if e.event_type == "step.delta")
else:
    while made.status != "completed":
        made = client.interactions.get(made.id)
    uri = made.steps[-1]["content"][0]["uri"]
while client.files.get(name=re.search("files/[a-z0-9]+", uri)[0]).state.name != "ACTIVE":
    time.sleep(0.1)
print(client.files.download(file=uri)[12:].decode().strip())"""
ASK = """
import os, sys, urllib.error, urllib.request
for path in sys.argv[1:]:
    try:
        urllib.request.urlopen(urllib.request.Request(os.environ["GOOGLE_GEMINI_BASE_URL"].rstrip("/") + path,
                                                      headers={"x-goog-api-key": os.environ["GEMINI_API_KEY"]}))
    except urllib.error.HTTPError as error:
        print(error.code)"""

STREAM = """
import json, os, sys, urllib.request
body = {"model": "claude-sonnet-5-6", "max_tokens": 9, "stream": True,
        "messages": [{"role": "user", "content": sys.argv[1]}]}
print(urllib.request.urlopen(urllib.request.Request(
    os.environ["ANTHROPIC_BASE_URL"] + "/v1/messages", json.dumps(body).encode(),
    {"x-api-key": os.environ["ANTHROPIC_API_KEY"], "content-type": "application/json"})).read().decode())"""


def clip(tag):
    return b"\0\0\0\x18ftypmp42" + f"the clip of {tag}".encode().ljust(200_000)


def encode(data):
    return base64.b64encode(data).decode()


def interaction(tag, **more):
    return {
        "id": f"v1_{tag}",
        "status": "completed",
        "model": OMNI,
        "steps": [
            {"type": "user_input", "content": [{"type": "video", "uri": GOOGLE + "files/input"}]},
            {
                "type": "model_output",
                "content": [{"type": "video", "mime_type": "video/mp4", "uri": links[tag]} | more],
            },
        ],
        "usage": {
            "total_input_tokens": 100,
            "total_output_tokens": 57920,
            "output_tokens_by_modality": [{"modality": "video", "tokens": 57920}],
        },
    }


class Vendor(Handler):
    def events(self, events):
        self.send(
            200,
            {"Content-Type": "text/event-stream"},
            iter([f"event: {e.get('event_type') or e['type']}\ndata: {json.dumps(e)}\n\n".encode() for e in events]),
        )

    def do_POST(self):
        text = self.body().decode()
        tag, ask = tag_in(text), json.loads(text)
        charges[tag] += 1
        if tag in replies:
            return self.events(replies[tag]) if ask.get("stream") else self.reply(200, *replies[tag])
        links[tag] = next((LINKS[form] for form in LINKS if form in text), LINKS["bytes"]).format(tag)
        whole, begun = interaction(tag), {"id": f"v1_{tag}", "status": "in_progress"}
        if ask.get("store") is False:
            del whole["id"]
        if not ask.get("stream"):
            return self.reply(200, begun if ask.get("background") else whole)
        self.events(
            [
                {"event_type": "interaction.created", "interaction": begun},
                {"event_type": "step.delta", "index": 0, "delta": whole.pop("steps")[-1]["content"][0]},
                {"event_type": "interaction.completed", "interaction": whole},
            ]
        )

    def do_GET(self):
        tag = tag_in(self.path)
        if not tag:
            self.reply(200, {})
        elif "/interactions/" in self.path:
            self.reply(200, polls[tag].pop(0) if polls.get(tag) else interaction(tag))
        elif self.headers["x-goog-api-key"] != run_rig.KEYS["GEMINI_API_KEY"] or tag in deleted:
            self.reply(403, {"error": {"message": "no such file"}})
        elif not self.path.endswith(":download?alt=media"):
            unready[tag] -= 1
            self.reply(200, {"name": f"files/{tag}", "state": "PROCESSING" if unready[tag] > 0 else "ACTIVE"})
        elif unready[tag] > 0:
            self.reply(404, {"error": {"message": "not found"}})
        else:
            self.reply(200, clip(tag), "video/mp4")


class Case(TestCase):
    def batch(self, provider, model, rows, *more, status=0):
        """The files of each row, by name."""
        sheet, self.out = site.top / f"{self.id()}.jsonl", site.top / f"{self.id()}.{model}"
        sheet.write_text("".join(json.dumps({"name": name} | row) + "\n" for name, row in rows.items()))
        self.said = "".join(
            finish_both(
                site.payonce(
                    "batch", provider, sheet, "--out", self.out, "--real-money", "--model", model, "--yes", *more
                ),
                status,
            )
        )
        with open(self.out / "results.csv", encoding="utf-8-sig") as listing:
            self.rows = {row["name"]: row for row in csv.DictReader(listing)}
        self.assertEqual([charges[name] for name in rows], [1] * len(rows))
        return {
            name: (self.out / name).read_bytes()
            for row in self.rows.values()
            for name in row["file"].split("|")
            if name
        }


def video(prompt, **more):
    return {"input": prompt, "response_format": {"type": "video", "delivery": "uri"}} | more


class Links(Case):
    def test_a_batch_saves_the_clips(self):
        rows = {
            "tag1": video("tag1 bytes", store=False),
            "tag2": video("tag2 metadata", store=False),
            "tag3": video("tag3 name", store=False),
            "tag4": video("tag4"),
            "tag5": video("tag5", stream=True),
            "tag6": video("tag6", store=False),
            "tag7": video("tag7"),
            "tag8": video("tag8"),
        }
        unready["tag6"] = 3  # It stays unready until its state has been asked for.
        # The links of these two are dead, but the first or the second poll has the bytes.
        for tag, polls_before in ("tag7", 0), ("tag8", 1):
            links[tag] = LINKS["bytes"].format(tag)
            polls[tag] = [interaction(tag)] * polls_before + [interaction(tag, data=encode(clip(tag)))]
            deleted.add(tag)
        self.assertEqual(self.batch("gemini_interactions", OMNI, rows), {f"{tag}.mp4": clip(tag) for tag in rows})

    def test_a_link_that_cannot_be_downloaded_parks(self):
        for _ in range(2):
            self.assertEqual(
                self.batch("gemini_interactions", OMNI, {"tag10": video("tag10 bucket", store=False)}, status=1), {}
            )
            self.assertEqual(self.rows["tag10"]["status"], "parked")
            self.assertIn("gs://clips/tag10.mp4", self.said)
            self.assertIn("gcloud storage cp", " ".join(self.said.split()))
            self.assertNotIn("--retry-parked", self.said)
        for step in "show", "succeeded":
            (command,) = re.findall(rf"(?m)^ +\S*payonce (.*\b{step} .*)$", self.said)
            self.said, _ = finish_both(site.payonce(*shlex.split(command)))
        self.batch("gemini_interactions", OMNI, {"tag10": video("tag10 bucket", store=False)}, status=1)
        self.assertIn("was not downloaded", self.rows["tag10"]["error"])
        self.assertNotIn("run this command where", self.said)
        (command,) = re.findall(r"(?m)^ +\S*payonce (.*\bshow .*)$", self.said)
        for _ in range(2):
            self.assertIn("gs://clips/tag10.mp4", finish(site.payonce(*shlex.split(command))))

    def test_the_bucket_that_was_asked_for(self):
        rows = {tag: video(f"{tag} bucket", store=tag == "tag13") for tag in ("tag12", "tag13")}
        for row in rows.values():
            row["response_format"]["gcs_uri"] = "gs://clips/"
        files = self.batch("gemini_interactions", OMNI, rows)
        for tag in rows:
            self.assertIn(f"gs://clips/{tag}.mp4", files[f"{tag}.json"].decode())

    def test_a_picture_by_link_is_no_failure(self):
        replies["tag11"] = (candidate({"fileData": {"mimeType": "video/mp4", "fileUri": GOOGLE + "files/tag11"}}),)
        row = ask("tag11") | {"generationConfig": {"responseModalities": ["IMAGE"]}}
        self.assertEqual(self.batch("gemini", "gemini-3-pro-image", {"tag11": row}), {"tag11.mp4": clip("tag11")})

    def test_a_program_follows_the_guide(self):
        if not (python := os.environ.get("PAYONCE_SDK_PYTHON")):
            self.skipTest("the SDKs of .ci/install are not installed")
        for number, how in enumerate(("unstored", "stored", "stream", "background"), 20):
            tag = f"tag{number}"
            unready[tag] = 2
            for _ in range(2):
                out, _ = finish_both(site.start_run(how, python, "-c", PROGRAM, tag, how))
                self.assertEqual((how, out, charges[tag]), (how, f"the clip of {tag}\n", 1))
                deleted.add(tag)

    def test_other_files_stay_closed_outside_a_run(self):
        outside = 'GOOGLE_GEMINI_BASE_URL=${PAYONCE_RUN_URL%/run/*}/gemini exec "$@"'
        out, _ = finish_both(
            site.start_run(
                "closed",
                "sh",
                "-c",
                outside,
                "sh",
                sys.executable,
                "-c",
                ASK,
                "/v1beta/files/tag30",
                "/v1beta/files/input",
            )
        )
        self.assertEqual(out.split(), ["404"] * 2)


def ask(tag):
    return {"contents": [{"parts": [{"text": tag}]}]}


def candidate(*parts):
    return {"candidates": [{"content": {"parts": parts}, "finishReason": "STOP"}]}


def inline(data, kind="image/png", **more):
    return {"inlineData": {"mimeType": kind, "data": encode(data)}} | more


def read_wav(data):
    with wave.open(io.BytesIO(data)) as wav:
        return wav.getframerate(), wav.getnchannels(), wav.getsampwidth(), wav.readframes(wav.getnframes())


class Names(Case):
    def test_the_final_picture_has_the_name(self):
        first, second, final = (PNG + word * 9000 for word in (b"first", b"second", b"final"))
        replies["tag40"] = (candidate(inline(first, thought=True), inline(second, thought=True), inline(final)),)
        replies["tag41"] = (candidate(inline(final, thought=True)),)
        self.assertEqual(
            self.batch("gemini", "gemini-3-pro-image", {tag: ask(tag) for tag in ("tag40", "tag41")}),
            {"tag40.png": final, "tag40~2.png": first, "tag40~3.png": second, "tag41.png": final},
        )

    def test_samples_in_json(self):
        samples = b"\xff\xfb" + bytes(range(256)) * 900  # They begin as an MP3 does.
        cases = {
            "tag50": (samples, "audio/L16;codec=pcm;rate=24000"),
            "tag51": (samples, "audio/pcm"),
            "tag52": (b"{\0\1\2", "audio/l16; rate=48000; channels=2"),
            "tag53": (samples, "audio/L16;rate=99999999999999999999"),
        }
        replies.update({tag: (candidate(inline(*case)),) for tag, case in cases.items()})
        for _ in range(2):
            files = self.batch("gemini", "gemini-2.5-flash-preview-tts", {tag: ask(tag) for tag in cases})
            self.assertEqual(read_wav(files.pop("tag50.wav")), (24000, 1, 2, samples))
            self.assertEqual(read_wav(files.pop("tag52.wav")), (48000, 2, 2, b"{\0\1\2"))
            self.assertEqual(files, {"tag51.pcm": samples, "tag53.pcm": samples})
        self.assertFalse((self.out / "replaced").exists())
        kept = {path.resolve() for path in site.top.glob("**/artifacts/*/0.pcm24000")}
        self.assertEqual([path.read_bytes() for path in kept], [samples])

    def test_samples_as_the_response(self):
        samples = bytes(range(256)) * 900
        replies.update(
            tag60=(samples, "audio/pcm"),
            tag61=(samples, "audio/pcm"),
            tag62=(samples, "audio/pcm;rate=22050"),
            tag63=(samples, "application/octet-stream"),
        )
        rows = {tag: {"input": tag, "voice": "alloy", "response_format": "pcm"} for tag in replies}
        files = self.batch("openai_speech", "tts-1", {"tag60": rows["tag60"]})
        files |= self.batch(
            "openai_speech",
            "other",
            {tag: rows[tag] for tag in ("tag61", "tag62")}
            | {"tag63": {"input": "tag63", "output_format": "pcm_16000"}},
        )
        for tag, rate in ("tag60", 24000), ("tag62", 22050), ("tag63", 16000):
            self.assertEqual(read_wav(files.pop(f"{tag}.wav")), (rate, 1, 2, samples))
        self.assertEqual(files, {"tag61.pcm": samples})


class Prices(Case):
    def test_a_clip_fits_a_limit(self):
        rows = {"tag70": video("tag70", store=False)}
        rows["tag70"]["response_format"] |= {"resolution": "1080p", "duration": "5s"}
        self.batch("gemini_interactions", OMNI, rows, "--limit", "5")
        self.assertIn("$0.52", self.said)  # 5 s of 8,688 tokens at $12/M
        self.assertAlmostEqual(float(self.rows["tag70"]["cost"]), 100 * 1.5e-6 + 57920 * 12e-6)

    def test_speech_at_elevenlabs(self):
        settings = site.top / "elevenlabs.conf"
        settings.write_text(f'provider elevenlabs {{ base = "{vendor.url}/v1" }}')
        site.environment["ELEVENLABS_API_KEY"] = "made-up"
        rows = {
            "tag75": {"text": "tag75" + "ż" * 995},
            "tag76": {"text": "tag76" * 200, "model_id": "eleven_flash_v2_5"},
        }
        replies.update({tag: (b"ID3" + bytes(99), "audio/mpeg") for tag in rows})
        self.batch("elevenlabs", "AnyVoice", rows, "--settings", settings)
        self.assertIn("$0.12", self.said.partition("to buy")[2].splitlines()[0])
        self.assertEqual([float(self.rows[tag]["cost"]) for tag in rows], [0.08, 0.04])

    def test_a_refusal_in_a_stream(self):
        for tag, category, tokens, spent in (
            ("tag71", "cyber", 0, "0.00"),
            ("tag72", None, 0, "0.00"),
            ("tag73", "bio", 0, "0.20"),
            ("tag74", "cyber", 1000, "0.21"),
        ):
            replies[tag] = [
                {
                    "type": "message_start",
                    "message": {
                        "id": tag,
                        "model": "claude-sonnet-5-6",
                        "content": [],
                        "usage": {"input_tokens": 100_000, "output_tokens": 1},
                    },
                },
                {
                    "type": "message_delta",
                    "usage": {"output_tokens": tokens},
                    "delta": {"stop_reason": "refusal", "stop_details": {"category": category, "explanation": "No."}},
                },
                {"type": "message_stop"},
            ]
            out, err = finish_both(site.start_run(tag, sys.executable, "-c", STREAM, tag))
            self.assertEqual([json.loads(line[6:]) for line in out.splitlines() if line[:5] == "data:"], replies[tag])
            self.assertIn(f"${spent} spent", err)


charges, unready = collections.Counter(), collections.Counter()
links, polls, replies, deleted = {}, {}, {}, set()


if __name__ == "__main__":
    vendor = Server(Vendor).start()
    with run_rig.RunRig() as site:
        site.environment |= {
            "GOOGLE_GEMINI_BASE_URL": vendor.url,
            "OPENAI_BASE_URL": f"{vendor.url}/v1",
            "ANTHROPIC_BASE_URL": vendor.url,
        }
        unittest.main(warnings="ignore")
