"""One customer's guessed requests do not make another's small ones wait."""

import base64
import json
import threading
import unittest

from harness import sandbox as v
from harness.money import enqueue, is_settled, payonce
from harness.testcase import TestCase
from t_guesses import PICTURE, Clips, takes
from t_media import configure

# The list has only their unit prices: $0.80 a minute, and $0.10 for 1,000 characters.
SONG, SPEECH = "fal-ai/elevenlabs/music", "fal-ai/minimax/speech-02-hd"


def order(kind, customer, model, inputs):
    return enqueue(kind, inputs, f", customer => '{customer}'" + (f", model => '{model}'" if model else ""))


def after_one_song(name, limit, minutes):
    """A kind whose default model is speech, and whose models each have a bill."""
    shop = Clips(name, SPEECH, limit)
    for shop.units, model in (0.1, SPEECH), (minutes, SONG):
        order(name, "ann", model, [{"prompt": f"first{shop.units}", "text": "a" * 100}])
        shop.finish()
    shop.ended = set()
    return shop


def songs(count):
    return [{"prompt": prompt} for prompt in takes(count)]


class Songs(TestCase):
    def end(self, shop):
        v.sql(
            f"SELECT payonce.cancel(id) FROM payonce.generation_task WHERE kind = '{shop.name}' AND status = 'PENDING'"
        )
        shop.finish()

    def test_small_requests_pass_a_backlog(self):
        """Under 496.01, four songs with their margins would leave nothing at all."""
        for name, limit, minutes, at_once in ("n_50", 50, 4, 1), ("n_500", 500, 10, 3), ("n_496", 496.01, 10, 3):
            with self.subTest(name):
                shop = after_one_song(name, limit, minutes)
                backlog = order(name, "ann", SONG, songs(12))
                self.assertEqual(shop.at_once(), at_once)
                self.assertIn("a guessed cost counts twenty times", " ".join(payonce("show", str(backlog[-1])).split()))
                order(name, "bob", None, [{"prompt": "speech", "text": "a" * 100}])
                order(name, "bob", PICTURE, [{"prompt": "picture", "image_size": "square"}])
                self.assertEqual((shop.at_once(), set(shop.sold[-2:])), (at_once + 2, {"speech", "picture"}))
                self.end(shop)

    def test_those_in_the_queue_are_not_deferred_with_it(self):
        shop = after_one_song("n_queue", 500, 10)
        speech = json.dumps({"prompt": "speech", "text": "a" * 100})
        v.sql(f"""SELECT payonce.enqueue('n_queue', jsonb_build_object('prompt', 'take' || n), model => '{SONG}',
            customer => 'ann') FROM generate_series(1, 100) n; SELECT payonce.enqueue('n_queue', '{speech}', customer => 'ann')""")
        self.assertEqual((shop.at_once(), shop.sold[-1]), (4, "speech"))
        # The songs are not tried one by one.
        self.assertGreater(shop.count("model IS NOT NULL AND lease_token IS NULL AND status = 'PENDING'"), 50)
        self.end(shop)

    def test_a_song_needs_the_dearest_bill(self):
        shop = Clips("n_ten", SONG, 10)
        shop.units = 10
        shop.order(*takes(5))
        self.assertEqual((shop.finish(), len(shop.sold)), (8, 1))

    def test_a_burst_exceeds_a_limit_by_one_request_at_most(self):
        """The first song costs $0.40, and the others twenty times that."""
        for name, limit in ("n_b9", 9), ("n_b25", 25), ("n_b50", 50):
            with self.subTest(name):
                shop = after_one_song(name, limit, 0.5)
                shop.units = 10
                for customer in "abc":
                    order(name, customer, SONG, [{"prompt": customer + prompt} for prompt in takes(4)])
                shop.at_once()
                shop.finish()
                self.assertAlmostEqual(0.41 + 8 * (len(shop.sold) - 2), limit, delta=8)


def recording(seconds, kbits=128):
    return {"file": "data:audio/mpeg;base64," + base64.b64encode(b"a" * (seconds * kbits * 125)).decode()}


class Transcripts:
    """whisper-1 costs $0.0001 a second.  Ann has had 90 minutes transcribed."""

    def __init__(self, name, budget):
        self.name, self.gate, self.seconds = name, threading.Event(), 5400
        configure(
            f"budget {name} {{ per = ever {budget} }}\n",
            v.kind(
                name, "openai_transcription", f"/{name}", "cost { price = {} }", "model = whisper-1 concurrency = 12"
            ),
        )
        v.wait(lambda: v.sql(f"SELECT 1 FROM payonce.budget WHERE name = '{name}'"))
        self.sold = v.script(self.reply)
        order(name, "ann", None, [recording(1)])
        self.finish()
        self.gate.clear()
        self.sold.clear()
        self.seconds = 5

    def reply(self, _):
        self.gate.wait()
        return 200, v.JSON, {"text": "a", "usage": {"type": "duration", "seconds": self.seconds}}

    def at_once(self):
        undecided = "submit_started_at IS NULL AND (status = 'RUNNING' OR due OR reason IS NULL)"
        tasks = f"SELECT count(*) FROM payonce.generation_task WHERE kind = '{self.name}' AND finished_at IS NULL"
        v.wait(lambda: v.sql(f"{tasks} AND {undecided}") == "0")
        return int(v.sql(f"{tasks} AND submit_started_at IS NOT NULL"))

    def finish(self):
        self.gate.set()
        v.wait(lambda: is_settled(self.name))
        return len(self.sold)


class Measured(TestCase):
    def test_a_voice_note_needs_only_itself(self):
        """Ann's bill leaves $0.49 of the shared limit."""
        shop = Transcripts("n_free", 'limit = 1.03 of = {"kind:n_free"}')
        self.addCleanup(shop.gate.set)
        order(shop.name, "free", None, [recording(1)])
        self.assertEqual(shop.finish(), 1)
        # A link has no size, and may be the next 90 minutes.
        (link,) = order(shop.name, "free", None, [{"url": "https://files.example/a.mp3"}])
        self.assertEqual(shop.finish(), 1)
        self.assertIn("needs 0.54", v.sql(f"SELECT detail FROM payonce.generation_task WHERE id = {link}"))

    def test_a_customers_own_limit_ignores_anns_bill(self):
        shop = Transcripts("n_own", 'limit = 0.49 of = {"customer:own"}')
        self.addCleanup(shop.gate.set)
        order(shop.name, "own", None, [recording(1)])
        self.assertEqual(shop.finish(), 1)
        order(shop.name, "own", None, [{"url": "https://files.example/a.mp3"}])
        self.assertEqual(shop.finish(), 2)

    def test_voice_notes_run_together(self):
        shop = Transcripts("n_notes", 'limit = 5 of = {"kind:n_notes"}')
        self.addCleanup(shop.gate.set)
        for _ in range(10):
            order(shop.name, "bob", None, [recording(1)])
        self.assertEqual((shop.at_once(), shop.finish()), (10, 10))

    def test_a_low_bit_rate_exceeds_a_limit_by_one_request_at_most(self):
        shop = Transcripts("n_opus", 'limit = 0.03 of = {"customer:opus"}')
        self.addCleanup(shop.gate.set)
        shop.seconds = 80
        order(shop.name, "opus", None, [recording(80, kbits=1)] * 8)
        self.assertEqual((shop.at_once(), shop.finish()), (1, 4))


if __name__ == "__main__":
    v.start()
    unittest.main(verbosity=2)
