"""The shipped render.  Each input has a tone of its own, whose level is measured in the film."""

import array
import cmath
import json
import math
import os
import pathlib
import re
import subprocess
import tempfile
import unittest
import unittest.mock

from harness import sandbox, testcase

TOP = pathlib.Path(__file__).resolve().parents[2]
RENDER = TOP / "etc/examples/render"
RATE = 8000
AUDIBLE, SILENT = -45, -65  # dB
MOCK_HUMS = 94, 141, 188
MOCK_VOICES = 262, 294, 330, 392, 440, 523, 587, 659, 784, 880


def ffmpeg(*words):
    return subprocess.check_output(["ffmpeg", "-v", "error", "-nostdin", *words])


class Film:
    def __init__(self, path):
        streams = json.loads(sandbox.run("ffprobe", "-v", "error", "-show_streams", "-of", "json", path))["streams"]
        self.path, self.seconds = path, {s["codec_type"]: round(float(s["duration"]), 1) for s in streams}
        if "audio" in self.seconds:
            self.samples = array.array("f", ffmpeg("-i", path, "-ac", "1", "-ar", str(RATE), "-f", "f32le", "-"))

    def level(self, hertz, second):
        """In dB, over the middle of that second, with a Hann window."""
        part = self.samples[int((second + 0.25) * RATE) :][: RATE // 2]
        total = sum(
            x * math.sin(math.pi * i / len(part)) ** 2 * cmath.exp(2j * math.pi * hertz * i / RATE)
            for i, x in enumerate(part)
        )
        return 20 * math.log10(4 * abs(total) / len(part) + 1e-9)

    def colors(self):
        """The strongest channel in the middle of each second."""
        pixels = ffmpeg("-i", self.path, "-vf", "scale=1:1", "-pix_fmt", "rgb24", "-f", "rawvideo", "-")
        return "".join(max(zip(pixels[i : i + 3], "rgb", strict=True))[1] for i in range(36, len(pixels), 75))


class Render(testcase.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def add(self, media_type, name, *sources, options=""):
        ffmpeg(*(w for s in sources for w in ("-f", "lavfi", "-i", s)), *options.split(), self.dir / name)
        with open(self.dir / "inputs", "a") as inputs:
            print(media_type, name, sep="\t", file=inputs)

    def render(self, task=None):
        variables = os.environ | {"PAYONCE_INPUT_FILES": "inputs", "PAYONCE_OUTPUT": "out"}
        text = json.dumps(task) if task else ""
        self.result = json.loads(subprocess.check_output(RENDER, input=text, text=True, env=variables, cwd=self.dir))
        return Film(self.dir / "out/clip.mp4")

    def hear(self, film, tones):
        """Each second has its tone, and none of the others."""
        self.assertEqual(film.seconds, {"video": len(tones), "audio": len(tones)})
        for second, wanted in enumerate(tones):
            for tone in filter(None, tones):
                if tone == wanted:
                    self.assertGreater(film.level(tone, second), AUDIBLE, (tone, second))
                else:
                    self.assertLess(film.level(tone, second), SILENT, (tone, second))

    def test_each_clip_keeps_its_sound(self):
        self.add("image/jpeg", "a.jpg", "color=blue", options="-frames:v 1")
        self.add("video/mp4", "b.mp4", "color=red:d=1:r=24", "sine=300:d=1")
        self.add("application/octet-stream", "c.bin", "color=green:d=1:s=90x160:r=8", options="-f mp4")
        self.add("video/webm", "d.webm", "color=blue:d=1", "sine=700:d=2", options="-live 1")
        self.add("video/mp4", "e.mp4", "color=red:d=1", "sine=1100:d=1", options="-ac 6")
        film = self.render({"input": {"seconds": 1}})
        self.hear(film, [None, 300, None, 700, 700, 1100])
        self.assertEqual(film.colors(), "brgbbr")

    def test_soft_speech_is_above_a_loud_clip(self):
        self.add("video/mp4", "a.mp4", "color=red:d=2", "sine=300:d=2,volume=6")
        self.add("audio/mpeg", "b.mp3", "sine=900:d=1")
        film = self.render()
        self.assertGreater(film.level(300, 0), AUDIBLE)
        self.assertGreater(film.level(900, 0), film.level(300, 0) + 10)
        self.assertAlmostEqual(film.level(300, 1), Film(self.dir / "a.mp4").level(300, 1), delta=1)

    def test_all_speech_is_heard_over_the_last_frame(self):
        self.add("video/mp4", "a.mp4", "color=green:d=1")
        self.add("audio/pcm", "b.pcm16000", "sine=300:d=1:r=16000", options="-f s16le")
        self.add("audio/pcm", "c.pcm48000x2", "sine=500:d=1:r=48000", options="-ac 2 -f s16le")
        self.add("audio/pcm", "d.pcm", "sine=700:d=1:r=24000", options="-f s16le")
        self.add("audio/basic", "e.ulaw", "sine=930:d=1:r=8000", options="-f mulaw")
        self.add("video/mp4", "f.mp4", "sine=1100:d=1")
        film = self.render()
        self.hear(film, [300, 500, 700, 930, 1100])
        self.assertEqual(film.colors(), "ggggg")

    def test_gifs(self):
        self.add("image/gif", "a.gif", "color=red", options="-frames:v 1")
        self.add("image/gif", "b.gif", "color=green:d=1[a];color=blue:d=2[b];[a][b]concat")
        self.add("image/gif", "c.gif", "color=red:d=0.4", options="-loop -1")
        self.assertEqual(self.render().colors(), "rrgbbrr")
        self.assertEqual(self.result, {"clip": "clip.mp4", "seconds": 7, "images": 3, "clips": 0, "sound": False})

    def test_only_its_own_input_has_options(self):
        self.add("image/png", "a.png", "color=red", options="-frames:v 1")
        self.add("video/mp4", "b.mp4", "color=red:d=1", "sine=300:d=1")
        options = {"seconds": 1, "mute_clips": True}
        decoys = {"text": json.dumps(options) + '}"\\', "word": "seconds", "nested": [options], "input": options}
        self.hear(self.render({"input": decoys, "parents": [{"input": options}]}), [None, None, 300])
        self.assertEqual(self.render({"input": decoys | options}).seconds, {"video": 2})

    def test_an_empty_or_unreadable_sound_track_is_left_out(self):
        self.add("video/x-matroska", "a.mkv", "color=red:d=1", "sine=300:d=1", options="-af atrim=5:6")
        self.add("video/quicktime", "b.mov", "color=green:d=1", "sine=300:d=1", options="-c:a pcm_s16le")
        (self.dir / "b.mov").write_bytes((self.dir / "b.mov").read_bytes().replace(b"sowt", b"apac"))
        self.add("video/mp4", "c.mp4", "color=blue:d=1", "sine=700:d=1")
        self.hear(self.render(), [None, None, 700])

    def test_a_filter_that_is_too_long_for_an_argument(self):
        """The zeros make two pictures' filter as long as that of 700."""
        for name in "a.png", "b.png":
            self.add("image/png", name, "color=red", options="-frames:v 1")
        with unittest.mock.patch.dict(os.environ, RENDER_SIZE="0" * 40000 + "64:36"):
            self.assertEqual(self.render().seconds, {"video": 4})

    def test_a_playlist_is_no_video(self):
        self.add("text/plain", "other.mp4", "color=red:d=1")
        self.add("video/mp4", "a.mp4", "color=red:d=1")
        (self.dir / "a.mp4").write_text("ffconcat version 1.0\nfile other.mp4\n")
        self.assertRaises(subprocess.CalledProcessError, self.render)

    def order(self, job):
        """The task and the film of its step "film"."""
        number = sandbox.sql(f"SELECT payonce.enqueue_job($j${json.dumps(job)}$j$)")
        query = f"""SELECT to_json(t) FROM payonce.generation_task t
            WHERE job_id = {number} AND step = 'film' AND finished_at IS NOT NULL"""
        row = json.loads(sandbox.wait(lambda: sandbox.sql(query)))
        self.assertEqual(row["status"], "SUCCEEDED", row["detail"])
        return row["id"], Film(row["result"]["artifacts"][0]["path"])

    def test_a_paid_film_and_the_runbook(self):
        steps = {kind: {"kind": kind, "input": {"prompt": "a fox"}} for kind in ("clip", "speech")}
        task, film = self.order({"steps": steps | {"film": {"kind": "render", "after": list(steps)}}})
        hum = max(film.level(tone, 0) for tone in MOCK_HUMS)
        self.assertGreater(hum, AUDIBLE)
        self.assertGreater(max(film.level(tone, 0) for tone in MOCK_VOICES), hum + 10)
        page = (TOP / "doc/reference/FINDINGS.md").read_text()
        script = re.search(r"(?s)## Repeat a local program.*?```sh(.*?)```", page)[1]
        script = script.replace("42", str(task)).replace("/usr/share/payonce", str(TOP / "etc"))
        script = script.replace("payonce show", f"{sandbox.PAYONCE} -c {sandbox.CONF} show")
        for _ in range(2):
            subprocess.run(["sh", "-ec", script], cwd=self.dir, check=True)
            self.assertEqual(Film(self.dir / "out/clip.mp4").samples, film.samples)

    def test_dubbing(self):
        self.add("video/mp4", "a.mp4", "color=blue:d=1", "sine=1500:d=1")
        video = sandbox.sql(f"SELECT payonce.attach('\\x{(self.dir / 'a.mp4').read_bytes().hex()}', 'video/mp4')")
        given = {"video": {"from": video, "as": "file"}, "mute_clips": True}
        voice = {"kind": "speech", "input": {"text": "hello"}}
        _, film = self.order(
            {"steps": {"voice": voice, "film": {"kind": "render", "after": ["voice"], "input": given}}}
        )
        self.assertEqual(film.colors(), "b")
        self.assertLess(film.level(1500, 0), SILENT)
        self.assertGreater(max(film.level(tone, 0) for tone in MOCK_VOICES), AUDIBLE)


if __name__ == "__main__":
    testcase.need_programs("ffmpeg", "ffprobe", "jq")
    sandbox.start()
    unittest.main()
