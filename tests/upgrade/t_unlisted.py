"""What a release recorded as unlisted calls is replayed, although those paths are listed now."""

import unittest

from harness import home
from harness.account import counts, finish
from harness.testcase import TestCase
from mocks.billing_vendor import BillingHandler
from mocks.vector_store_vendor import FUNCTIONS, VectorStoreVendor

PROGRAM = (
    FUNCTIONS
    + """
upload v1 bytes; post $G/$1/models/gemini-2.5-flash:generateContent "{'contents': ['tag1 $id']}"
post $G/$1/interactions "{'model': 'gemini-2.5-flash', 'input': 'tag2', 'stream': true}" -H 'Api-Revision: 1'
post $R/v1/image_to_video "{'model': 'gen4_turbo', 'promptText': 'tag3'}"; get $R/v1/tasks/$id
post $L/generations/image "{'model': 'photon-1', 'prompt': 'tag4'}"; get $L/generations/$id
get $O/files -F 'file=text;filename=a'
post $O/chat/completions "{'model': 'gpt-4o', 'messages': ['tag5 $id'], 'prompt_cache_key': 'a'}"
post $O/decisions "{'model': 'gpt-6-luna', 'input': 'tag6'}"
post $O/batches "{'name': 'tag7'}"; post $O/batches "{'name': 'tag7', 'metadata': {'a': 'b'}}"
"""
)
COMPACT = """for tag; do
    curl -sS "$OPENAI_BASE_URL/responses/compact" -H "Authorization: Bearer $OPENAI_API_KEY" \
        -H 'Content-Type: application/json' -d '{"model": "gpt-5.5", "prompt_cache_key": "a", "input": "'$tag'"}'
    echo; done"""
SOUNDS = """post() { curl -sS -w ' %{http_code}\\n' "$1" -H "$2" -H 'Content-Type: application/json' -d "$3"; }
eleven() { post "$PAYONCE_RUN_URL/elevenlabs/v1/$1" "xi-api-key: $PAYONCE_KEY" "$2"; }
for n; do
    eleven text-to-dialogue '{"inputs": [{"text": "tag'$n'1 Ready?", "voice_id": "a"}, {"text": "Yes.", "voice_id": "b"}]}'
    eleven sound-generation '{"text": "tag'$n'2", "duration_seconds": 10}'
    eleven 'music?output_format=mp3_44100_128' '{"prompt": "tag'$n'3", "music_length_ms": 60000, "model_id": "music_v2"}'
    post "$AZURE_OPENAI_ENDPOINT/openai/v1/responses/compact" "api-key: $AZURE_OPENAI_API_KEY" \
        '{"model": "gpt-5.5", "input": "tag'$n'4"}'
done"""


class Sounds(BillingHandler):
    def do_POST(self):
        self.headers["api-key"] = self.headers["xi-api-key"] or home.KEY
        super().do_POST()

    def other(self):
        self.reply(200, "ID3 " + self.answer, "audio/mpeg")


class Unlisted(TestCase):
    def test_nothing_is_bought_again(self):
        user, shop = home.Home(is_prepared=False), VectorStoreVendor()
        self.addCleanup(user.close)
        user.environment |= shop.variables() | {"GEMINI_API_KEY": home.KEY, "GOOGLE_GEMINI_BASE_URL": shop.url}
        bases = {"usual": "/v1", "other": "/api/paas/v4", "none": ""}

        def run(name, version, *more, **variables):
            text = finish(
                user.start(
                    "payonce",
                    "run",
                    name,
                    "--real-money",
                    *more,
                    "--",
                    "sh",
                    "-c",
                    PROGRAM,
                    "sh",
                    version,
                    OPENAI_BASE_URL=shop.url + bases[name],
                    **variables,
                )
            )
            return [line for line in text.splitlines() if line.startswith("20")]

        before = {name: run(name, "v1", "--stop", PATH=home.released_path("a806b6b2")) for name in bases}
        self.assertEqual(sum(map(len, shop.charges.values())), 24)
        for name, version in ("usual", "v1"), ("usual", "v1beta"), ("other", "v1"), ("none", "v1"):
            self.assertEqual(run(name, version, "--max-spend", "0"), before[name])
        self.assertEqual(sum(map(len, shop.charges.values())), 24)

    def test_a_compaction_is_replayed_or_priced(self):
        user = home.Home(is_prepared=False)
        self.addCleanup(user.close)

        def run(tags, *more, **variables):
            return user.run("agent", "sh", "-c", COMPACT, "sh", *tags, more=more, **variables)

        run(["tag1"], "--stop", PATH=home.released_path("5dc86b6a"))
        for expected in (1, 1), (2, 0):
            out = run(["tag1", "tag2"], "--max-spend", "20")
            self.assertEqual(counts(out), expected, out)
            self.assertEqual("1 bought, $0.035" in out, expected == (1, 1), out)
        self.assertEqual({tag: len(sold) for tag, sold in user.vendor.charges.items()}, {"tag1": 1, "tag2": 1})

    def test_sounds_and_azures_compaction_keep_their_answers_and_options(self):
        user = home.Home(is_prepared=False)
        self.addCleanup(user.close)
        vendor = user.vendor
        user.write("settings.conf", f'provider elevenlabs {{ base = "{vendor.url}/v1"  key_hosts = {{}} }}')
        user.environment |= dict.fromkeys(("ELEVENLABS_API_KEY", "AZURE_OPENAI_API_KEY"), home.KEY)
        user.environment |= {"OPENAI_API_KEY": None, "AZURE_OPENAI_ENDPOINT": vendor.url}
        vendor.RequestHandlerClass = Sounds

        def run(name, numbers, *more, **variables):
            more = "--settings", "settings.conf", *more
            return user.run(name, "sh", "-c", SOUNDS, "sh", *numbers, more=more, **variables)

        paths = "/v1/text-to-dialogue", "/v1/sound-generation", "/v1/music", "/openai/v1/responses/compact"
        released = home.released_path("5b32a366")
        run("priced", "1", "--stop", *(f"--price={path}=1" for path in paths), PATH=released)
        run("passed", "2", "--stop", *(f"--pass={path}" for path in paths), PATH=released)
        self.assertIn("4 replayed, $4.00 saved; 4 bought, $4.00 spent", run("priced", "13", "--max-spend", "20"))
        self.assertIn("--pass forwarded 4", run("passed", "4"))
        self.assertIn("0 replayed, $0.00 saved; 4 bought, $0.206", run("new", "5", "--max-spend", "20"))
        self.assertEqual(counts(run("new", "5")), (4, 0))
        self.assertEqual([len(sold) for sold in vendor.charges.values()], [1] * 20)


if __name__ == "__main__":
    unittest.main(warnings="ignore")
