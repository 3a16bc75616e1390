"""A bill that a response states is booked, and a request that fixes its quantity has a firm bound."""

import json
import re
import unittest

from harness import sandbox as v
from harness.money import enqueue, file, payonce
from harness.testcase import TestCase
from mocks.sample_vendor import provider_names, setting
from t_agreement import blocks_by_vendor, workers
from t_guesses import Clips, takes
from t_lengths import prices

LINK = "https://files.example/a.mp4"
SEEDANCE = "dreamina-seedance-2-5-260628"
SOURCE = {"content": [{"type": "text"}, {"type": "video_url", "video_url": {"url": LINK}}]}
OPPOSITES = {"true": "false", "false": "true"}
# No source states a price for these requests.  Each is a model, and a part of its inputs.
GUESSED = {
    "fal-ai/flux-2/klein/4b/base/edit": "",
    "fal-ai/flux-2/klein/9b/base/edit": "",
    "google/gemini-omni-flash": "",
    "ideogram/v4": "",
    "ideogram/v4/image-to-image": "",
    "luma/agent/ray/v3.2/text-to-video": '"hdr": true',
    "minimax/hailuo-2.3": '"duration": "10"',
    "pixverse/pixverse-v5.6": '"generate_audio_switch": true',
    "wan-video/wan2.6-i2v-flash": '"audio_enabled": false',
}
# Nor for these at Replicate, whose choices no condition of the list names.
UNLISTED = [
    ("minimax/hailuo-02", {"resolution": "512p", "duration": 10}),
    ("minimax/hailuo-02-fast", {"duration": 10}),
]
# The vendor refuses a request without these.
REQUIRED = {"minimax": {"resolution": "768P"}}
# What the programs of release 0.12 store with a model's corrections: by the list, and with cost.price = 0.5.
TARIFFS = [
    ("fal", "bytedance/seedance-2.0/text-to-video", "ef931253abfc2e07", None),
    ("replicate", "google/veo-3.1", "a85c7e6cdf7dbdb1", "ba057eeeb0efe2f4"),
    ("replicate", "kwaivgi/kling-v2.1", "cc68a8609d32ec16", "ba057eeeb0efe2f4"),
    ("minimax", "MiniMax-H3", "d5bc3c4d156ed6e0", "379bcb59aaebd3ba"),
    ("kling", "kling-v3", "de32458ac7312dfe", "67eebac5225b7b43"),
]


def shipped(more=""):
    """A configuration with the shipped providers, for programs that send nothing."""
    return v.CONF.read_text().split("\n\n")[0] + f"\n{more}\n"


def marks(cases, more=""):
    lines = (f"{p}\t{model}\t{json.dumps(given, separators=(',', ':'))}\tmark" for p, model, given in cases)
    return [json.loads(line) for line in workers(file(shipped(more)), lines)]


def booked(provider, model, request, response, *words, more="", to="result"):
    """The bill that `payonce try` reads from a recorded response, or None."""
    conf = v.SANDBOX / "stated.conf"
    conf.write_text(shipped(more))
    words = ["--model", model, "--input", json.dumps(request), "--status", "200", "--answer", file(response), *words]
    found = json.loads(v.run(v.PAYONCE, "-c", conf, "try", provider, *words, "--to", to, "--json"))
    return float(found["cost"]) if "cost" in found else None


def kling(units, balance):
    amounts = {"final_unit_deduction": units, "final_balance_deduction": {"quota": balance}}
    return {"code": 0, "data": {"task_status": "succeed", "task_result": {"videos": [{"url": LINK}]}} | amounts}


def wan(seconds):
    return {"output": {"task_status": "SUCCEEDED", "video_url": LINK}, "usage": {"duration": seconds}}


def ark(tokens):
    return {"status": "succeeded", "content": {"video_url": LINK}, "usage": {"completion_tokens": tokens}}


def minimax(seconds, source, pictures=0):
    usage = {"total_seconds": seconds + source, "input_seconds": source, "input_image_count": pictures}
    return {"task": {"status": "succeeded", "content": {"url": LINK}, "usage": usage}}


def replicate(**metrics):
    return {"status": "succeeded", "output": LINK, "metrics": metrics}


def put(request, pointer, word):
    name, _, rest = pointer.partition("/")
    if not rest:
        request[name] = {"true": True, "false": False, "*": "x"}.get(word, word)
    elif match := re.fullmatch(r"(\*|\d+)/?(.*)", rest):
        element = put({}, match[2] or "type", word)
        request[name] = [element] * (1 if match[1] == "*" else int(match[1]) + 1)
    else:
        put(request.setdefault(name, {}), rest, word)
    return request


def requests_for(rules):
    """The empty input, and one for each choice of each condition, which meets the rest of its line too."""
    found = {"{}"}
    for line in rules.splitlines():
        conditions = {key: words.split(",") for key, words in re.findall(r"\s/(\S+?)=(\S+)", line)}
        for key, words in conditions.items():
            for word in words + [OPPOSITES[word] for word in words if word in OPPOSITES]:
                request = {}
                for pointer, choice in ({k: w[0] for k, w in conditions.items()} | {key: word}).items():
                    if choice != "-":
                        put(request, pointer, choice)
                found.add(json.dumps(request))
    return [json.loads(text) for text in sorted(found)]


def listed_requests():
    """(provider, model, input) over the entries of each provider that reads a quantity."""
    blocks = blocks_by_vendor()
    for name in provider_names():
        vendor = setting(name, r"\n\tcost \{.*?\blist *= ([\w-]+)")
        if vendor in blocks and setting(name, r"\n\tcost \{.*?\b(usage) *= \{'"):
            for models, rules in re.findall(r"(?m)^model (.*)\n((?:\t.*\n)+)", blocks[vendor]):
                for model in models.split():
                    for request in requests_for(rules):
                        yield name, model.strip("*") or "x", REQUIRED.get(name, {}) | request


class Bills(TestCase):
    def test_booked_as_billed(self):
        flux = replicate(image_input_megapixel_count=4, image_output_megapixel_count=2)
        clip = replicate(video_output_duration_seconds=5)
        picture = {"data": [{"b64_json": "AAAA"}], "usage": {"generated_images": 1}}
        wan_request = {"parameters": {"resolution": "1080P", "duration": 5}}
        for billed, *case in [
            (0.35, "kling", "kling-v2-5-turbo", {"mode": "pro"}, kling("0", "0.35")),
            (0.42, "kling", "kling-v2-6", {}, kling("0", "0.42")),
            (0.42, "kling", "kling-v2-6", {}, kling("3", "0")),
            (4, "dashscope", "wan3.0-video", wan_request, wan(20)),
            (1, "dashscope", "wan3.0-video", wan_request, wan(5)),
            (0.5, "dashscope", "wan2.6-t2v", {"parameters": {"size": "1088*832"}}, wan(5)),
            (2.7648, "ark", SEEDANCE, SOURCE, ark(432_000)),
            (4.5684, "ark", SEEDANCE, {"resolution": "4k"}, ark(972_000)),
            (1.1556, "ark", SEEDANCE, {}, ark(108_000)),
            (2.545, "minimax", "MiniMax-H3-Max", {"resolution": "768P"}, minimax(5, 15)),
            (0.474, "minimax", "MiniMax-H3-Max", {"resolution": "768P"}, minimax(5, 0, 3)),
            (0.105, "replicate", "black-forest-labs/flux-2-pro", {}, flux),
            (0.08, "elevenlabs", "a", {"model_id": "eleven_v4", "text": "a" * 1000}, {"audio_base64": "SUQz"}),
            (0.08, "elevenlabs", "a", {"text": "a" * 1000}, {"audio_base64": "SUQz"}),
            (0.04, "elevenlabs", "a", {"model_id": "eleven_v4_turbo", "text": "a" * 1000}, {"audio_base64": "SUQz"}),
            (0.6, "replicate", "bytedance/seedance-1.5-pro", {"resolution": "1080p"}, clip),
            (0.26, "replicate", "bytedance/seedance-1.5-pro", {}, clip),
            (0.13, "replicate", "bytedance/seedance-1.5-pro", {"generate_audio": False}, clip),
            (0.09, "ark_image", "dola-seedream-5-0-pro-260628", {}, picture),
            (0.035, "ark_image", "seedream-5-5-261028", {}, picture),
            (0.02, "ark_image", "seedream-5-5-261028", {"size": "1K"}, picture),
            (0.9, "dashscope", "happyhorse-1.1-t2v", wan_request, wan(5)),
            (1, "dashscope", "happywan", wan_request, wan(5)),
            (1.4, "dashscope", "happywan-prime", wan_request, wan(5)),
        ]:
            self.assertEqual(booked(*case), billed, case)
        for billed, model, units in [
            (9.70704, "bytedance/seedance-2.5/reference-to-video", 453.6),
            (0.06, "fal-ai/flux-2/edit", 5),
        ]:
            header = f"x-fal-billable-units: {units}"
            self.assertEqual(booked("fal", model, {}, {"video": {"url": LINK}}, "--header", header), billed)

    def test_a_small_picture_of_qwen_image_3_costs_less(self):
        requests = {}, {"image_size": "square_hd", "num_images": 2}, {"image_size": {"width": 2048, "height": 2048}}
        found = marks([("fal", "alibaba/qwen-image-3/text-to-image", request) for request in requests])
        self.assertEqual([float(mark["bound"]) for mark in found], [0.04, 0.08, 0.075])

    def test_a_response_without_the_quantity_has_no_bill(self):
        self.assertIsNone(booked("fal", "bytedance/seedance-2.5/text-to-video", {}, {"video": {"url": LINK}}))
        self.assertIsNone(booked("replicate", "black-forest-labs/flux-2-pro", {}, replicate(predict_time=3)))

    def test_an_own_price_wins_and_multiplies_the_first_usage(self):
        for billed, provider, *case in [
            (1.5, "kling", "kling-v3", {}, kling("3", "7")),
            (10, "minimax", "MiniMax-H3-Max", {"resolution": "768P"}, minimax(5, 15, 9)),
            (10, "dashscope", "wan3.0-video", {}, wan(20)),
        ]:
            self.assertEqual(booked(provider, *case, more=f"provider {provider} {{ cost {{ price = 0.5 }} }}"), billed)

    def test_a_balance_in_china_is_not_in_dollars(self):
        case = "kling", "kling-v3", {}, kling("0", "3")
        china = "provider kling { base = 'https://api-beijing.klingai.com' %s }"
        self.assertIsNone(booked(*case, more=china % ""))
        self.assertEqual(booked(*case, more=china % "cost { price = 'units=1 balance=1'  currency = CNY }"), 3)

    def test_every_request_in_the_list_can_get_a_bill(self):
        cases = list(listed_requests())
        self.assertGreater(len(cases), 1500)
        unbilled = [c for c, mark in zip(cases, marks(cases), strict=True) if "no bill" in mark.get("caveat", "")]
        self.assertEqual({model for _, model, _ in unbilled}, GUESSED.keys())
        for _, model, request in unbilled:
            self.assertIn(GUESSED[model], json.dumps(request), model)

    def test_leading_models_have_a_bound(self):
        """Each request, its bound, and whether that is firm."""
        cases = [
            ("replicate", "bytedance/seedance-1.5-pro", {"resolution": "1080p"}, 0.6, True),
            ("fal", "minimax/h3-max/text-to-video", {"resolution": "768P", "duration": 5}, 0.4, True),
            ("fal", "blackforestlabs/flux-3-max/text-to-video", {"resolution": "720p", "duration": 10}, 1.7, True),
            ("fal", "blackforestlabs/flux-3-max/text-to-video", {"resolution": "4K", "duration": 5}, 2.6, False),
            ("fal", "mureka/api/generate/song", {"prompt": "a"}, 0.75, True),
            ("fal", "mureka/api/generate/song", {"lyrics": "a"}, 0.225, True),
            ("openrouter", "heygen/heygen-video-1", {"resolution": "768p", "duration": 5}, 0.18, True),
            ("openrouter_image", "microsoft/mai-image-2.6", {}, 0.045, False),
            ("openrouter_image", "meta/muse-image", {"n": 2}, 0.02, False),
            ("openrouter_speech", "elevenlabs/eleven-v4-turbo", {"input": "a" * 1000}, 0.04, True),
            ("cartesia", "sonic-3.6", {"transcript": "a" * 1000}, 0.065, False),
        ]
        for case, mark in zip(cases, marks([case[:3] for case in cases]), strict=True):
            self.assertEqual((float(mark["bound"]), "caveat" not in mark), case[3:], case)

    def test_an_unlisted_choice_is_a_guess(self):
        found = marks([("replicate", model, request) for model, request in UNLISTED])
        for case, mark in zip(UNLISTED, found, strict=True):
            self.assertIn("no bill", mark["caveat"], case)

    def test_a_prompt_may_set_the_duration_at_byteplus(self):
        models = re.findall(r"(?m)^model (\S*seedance\S*)", blocks_by_vendor()["byteplus"])
        self.assertGreater(len(models), 5)
        prompted = {"content": [{"type": "text", "text": "a fox --dur 12"}]}
        for request, is_guess in (prompted, True), ({"duration": 12}, False):
            found = marks([("ark", model, request) for model in models])
            self.assertEqual(["caveat" in mark for mark in found], [is_guess] * len(models))

    def test_a_prompt_may_set_the_resolution_at_byteplus(self):
        def bound(model, prompt, **members):
            request = {"content": [{"type": "text", "text": prompt}], "duration": 5} | members
            return marks([("ark", model, request)])[0]["bound"]

        for model in "seedance-1-5-pro-251215", "dreamina-seedance-2-0-260128", SEEDANCE:
            usual = bound(model, "a fox", resolution="720p")
            large = bound(model, "a fox", resolution="1080p")
            self.assertGreater(float(large), 2 * float(usual))
            for prompt in "a fox --rs 1080p", "a fox --resolution 1080P --wm false", "4K or 720p fox --rs  1080p":
                self.assertEqual(bound(model, prompt), large, (model, prompt))
            for prompt in "a fox", "a fox in 4K or 1080p", "a fox --rs 720p", "4K or 1080p fox --rs 720p":
                self.assertEqual(bound(model, prompt), usual, (model, prompt))
            dearest = bound(model, "a fox", resolution="1080p" if "1-5" in model else "4k")
            for prompt in "a fox --rs=1080p", "a fox --resolution:720p", "a fox --rs 8k", "a fox --rs":
                self.assertEqual(bound(model, prompt), dearest, (model, prompt))
                self.assertEqual(bound(model, prompt, resolution="720p"), usual, (model, prompt))
        self.assertEqual(bound(SEEDANCE, "a fox --rs 4k"), bound(SEEDANCE, "a fox", resolution="4k"))

    def test_a_resolution_in_the_prompt_is_booked_like_one_in_the_body(self):
        for model in "dreamina-seedance-2-0-260128", SEEDANCE:
            for source in [], SOURCE["content"]:
                for resolution in "720p", "1080p", "4k":
                    prompt = {"type": "text", "text": f"4K or 1080p fox --rs {resolution}"}
                    flagged = booked("ark", model, {"content": [prompt, *source]}, ark(1_000_000))
                    stated = booked("ark", model, {"content": source, "resolution": resolution}, ark(1_000_000))
                    self.assertEqual(flagged, stated, (model, source, resolution))

    def test_a_condition_on_a_substring(self):
        rates = "rates = 'model m\n about=1\n /a=~fox,~ about=2'"
        cases = [(2, "fox"), (2, "a FOX"), (2, "foxes"), (2, "~"), (2, " f  ox"), (2, "fo fox")]
        cases += [(1, "fo"), (1, "fo "), (1, "f-ox"), (1, ""), (1, None)]
        self.assertEqual(prices(rates, [("m", {"a": a}) for _, a in cases]), [amount for amount, _ in cases])

    def test_unchanged_prices_keep_their_corrections(self):
        for provider, model, listed, own in TARIFFS:
            self.assertEqual(marks([(provider, model, {})])[0]["tariff"], listed, model)
            if own:
                more = f"provider {provider} {{ cost {{ price = 0.5 }} }}"
                self.assertEqual(marks([(provider, model, {})], more)[0]["tariff"], own, model)

    def test_a_condition_on_the_elements_of_an_array(self):
        rates = "rates = 'model m\n about=1\n /a/*/b=- about=2\n /a/*/b=x,y about=3\n /a/*/c=* about=4'"
        cases = [
            (2, {}),
            (2, {"a": [1, {"b": None}, {"b": []}, {"b": ""}]}),
            (2, {"a": {"0": {"b": "x"}}}),
            (2, {"a": "x"}),
            (1, {"a": [{}, {"b": "z"}]}),
            (3, {"a": [{"b": "z"}, {"b": "Y"}]}),
            (4, {"a": [{"b": "x"}, {"c": {"d": 1}}]}),
        ]
        self.assertEqual(prices(rates, [("m", given) for _, given in cases]), [amount for amount, _ in cases])


class Limits(TestCase):
    def test_a_fixed_clip_does_not_reserve_the_bill_of_an_edit(self):
        clips = Clips("s_edit", "bytedance/seedance-2.0/reference-to-video", 100)
        payonce("budget", "--customer", "s_other", "--limit", "5")
        clips.units = 500
        enqueue(clips.name, [{"prompt": "edit", "duration": "5", "video_urls": [LINK]}])
        self.assertEqual(clips.finish(), 7)
        clips.units, clips.ended = 108, set()
        enqueue(clips.name, [{"prompt": "clip", "duration": "5"}], ", customer => 's_other'")
        self.assertEqual((clips.at_once(), clips.finish()), (1, 8.512))

    def test_no_wait_for_a_bill_that_cannot_come(self):
        """Each counts with its guess of $0.10."""
        clips = Clips("s_unbilled", "a/b", 0.45, provider="rates = 'model a/b\n about=0.1'")
        clips.order(*takes(9))
        self.assertEqual(clips.at_once(), 4)
        self.assertNotIn("kind s_unbilled lets more run", " ".join(payonce("budget").split()))
        self.assertEqual((clips.finish(), len(clips.sold)), (0.4, 4))


if __name__ == "__main__":
    v.start()
    unittest.main(verbosity=2)
