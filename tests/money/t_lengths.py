"""Clips whose length the model chooses count with its documented maximum."""

import json
import random
import re
import unittest
from decimal import Decimal

from harness import sandbox as v
from harness.money import buy, file, payonce, rows
from harness.testcase import TestCase
from t_agreement import blocks_by_vendor, database, workers
from t_media import configure, estimate
from t_prices import cost, tried

SEEDANCE, FLUX = "dreamina-seedance-2-0-260128", "blackforestlabs/flux-3/text-to-video"
FAL_SEEDANCE = "bytedance/seedance-2.0/text-to-video"
# The price list, a pattern for its models, how many these are, and their longest clip in seconds.
MAXIMA = [
    ("fal", r"bytedance/seedance-2\.0/.*", 9, 15),
    ("fal", r"bytedance/seedance-2\.5/.*", 3, 30),
    ("fal", r"blackforestlabs/flux-3/(text|image)-to-video.*", 4, 20),
    ("fal", r"lightricks/ltx-2\.5/.*/fast", 2, 20),
    ("fal", r"lightricks/ltx-2\.5/.*/pro", 2, 10),
    ("replicate", r"bytedance/seedance-2\.0.*", 2, 15),
    ("byteplus", "dreamina-seedance-2-0-.*", 3, 15),
    ("byteplus", "dreamina-seedance-2-5-.*", 2, 30),
    ("byteplus", "seedance-1-5-pro-.*", 1, 12),
    ("runway", "seedance2(_fast|_mini)?", 3, 15),
    ("runway", "seedance2_5", 1, 30),
    ("runway", r"gemini_omni_flash_1\.1", 1, 10),
    ("alibaba-video", r"wan3\.0-video.*", 2, 30),
]


def setUpModule():
    (v.SANDBOX / "imported-prices.txt").unlink(missing_ok=True)
    configure(
        'budget lengths { limit = 5  per = month  of = {"customer:lengths"}  estimate = 0.05 }\n',
        v.kind("l_ark", "ark", "/l_ark", more=f"model = '{SEEDANCE}' concurrency = 10"),
        v.kind("l_fal", "fal", "/l_fal", "cost { price = {} }", f"model = '{FAL_SEEDANCE}'"),
    )


def prices(cost_section, cases):
    """The workers' amount for each (model, input), which must also be SQL's.  0 stands for none."""
    head = v.CONF.read_text().split("\n\n")[0]
    conf = file(f'{head}\nprovider l {{ like = stability  base = "{v.VENDOR}"  cost {{ {cost_section} }} }}\n')
    export, *ours = workers(conf, ["l", *(f"l\t{m}\t{json.dumps(i, separators=(',', ':'))}" for m, i in cases)])
    theirs = database(f"""BEGIN; SELECT FROM payonce.store_prices($j${{"l": {export}}}$j$);
        SELECT coalesce(e.cost, 0) FROM jsonb_array_elements($j${json.dumps(cases)}$j$) c,
            payonce.list_estimate('l', c->>0, c->1) e; ROLLBACK""").split()
    for case, in_c, in_sql in zip(cases, ours, theirs, strict=True):
        assert Decimal(in_c) == Decimal(in_sql), (case, in_c, in_sql)
    return [float(amount) for amount in ours]


def tariff(line):
    """The key under which the corrections of a model with this line are stored."""
    head = v.CONF.read_text().split("\n\n")[0]
    conf = file(
        f"{head}\nprovider l {{ like = stability  base = '{v.VENDOR}'  cost {{ rates = 'model m\n{line}' }} }}\n"
    )
    return json.loads(workers(conf, ["l\tm\t{}\tmark"])[0])["tariff"]


def request_for(line, duration):
    """An input that meets the conditions of a line."""
    members = {key: values.split(",")[0] for key, values in re.findall(r"/(\w+)=(\S+)", line)}
    members = {key: value for key, value in members.items() if value != "-"} | {"duration": duration}
    return {"parameters": members} if "/parameters/" in line else members


class Lengths(TestCase):
    def test_every_line_of_these_models_has_the_maximum(self):
        blocks = blocks_by_vendor()
        for vendor in dict.fromkeys(row[0] for row in MAXIMA):
            entries = re.findall(r"(?m)^model (.*)\n((?:\t.*\n)+)", blocks[vendor])
            listed = {model: rules for names, rules in entries for model in names.split()}
            cases = []
            for _, pattern, count, seconds in (row for row in MAXIMA if row[0] == vendor):
                models = [model for model in listed if re.fullmatch(pattern, model)]
                self.assertEqual(len(models), count, pattern)
                for model in models:
                    for line in listed[model].splitlines():
                        is_shorter = "ltx" in model and re.search("=(1440|2160)p", line)
                        longest = 10 if is_shorter else seconds
                        cases += [(model, request_for(line, duration)) for duration in (longest, -1, "auto")]
            amounts = prices(f"list = {vendor}", cases)
            for at in range(0, len(cases), 3):
                self.assertGreater(amounts[at], 0, cases[at])
                self.assertEqual(amounts[at : at + 3], [amounts[at]] * 3, cases[at])

    def test_the_resolution_counts_and_other_lengths_stay(self):
        for kind, given, expected in [
            ("l_fal", {"duration": "auto", "resolution": "1080p"}, 10.206),
            ("l_fal", {"resolution": "1080p"}, 10.206),
            ("l_fal", {"duration": "10"}, 3.024),
            ("l_ark", {"duration": -1}, 2.268),
            ("l_ark", {"duration": 10}, 1.512),
            ("l_ark", {}, 0.756),
        ]:
            self.assertEqual(estimate(kind, given), expected, given)
        self.assertIsNone(estimate("l_ark", {"duration": -1}, "seedance-1-0-pro-250528"))

    def test_spellings_and_own_formulas(self):
        rates = "rates = 'model plain\ncost=2*/n|5\nmodel capped\ncost=2*/n|5|9\nmodel free\ncost=2*/n|auto|9'"
        expected = [(value, [0, 18, 18]) for value in (-1, "-1", -1.0, "auto", "AUTO")]
        expected += [(value, [0, 0, 0]) for value in (-10, -1.5, -2, "automatic", "", True, [-1])]
        expected += [(None, [10, 10, 18]), (1, [2, 2, 2]), ("12s", [24, 24, 24])]
        cases = [(model, {"n": value}) for value, _ in expected for model in ("plain", "capped", "free")]
        self.assertEqual(prices(rates, cases), [amount for _, amounts in expected for amount in amounts])

    def test_c_and_sql_agree_on_random_values(self):
        dice = random.Random(1)
        values = [
            "".join(dice.choices(["-1", "-", "0", ".", "1", "auto", " "], k=dice.randrange(3))) for _ in range(99)
        ]
        amounts = prices("rates = 'model m\ncost=/n|5|999'", [("m", {"n": "-1" + value}) for value in values])
        self.assertEqual(set(amounts), {0, 999})

    def test_a_maximum_keeps_the_tariff(self):
        self.assertEqual(tariff("cost=2*/n|5 # 5|10|15"), "6ed6912fee6c66aa", "0.11.0 has stored this")
        for old, new in (
            ("cost=2*/n", "cost=2*/n|auto|9"),
            ("bound=/n|5*/m|1+/k|2 # a\n/hd=* cost=/n|5", "bound=/n|5|9*/m|1+/k|2|7.5 # a\n/hd=* cost=/n|5|9"),
        ):
            self.assertEqual(tariff(old), tariff(new), new)

    def test_a_new_price_is_a_new_tariff(self):
        lines = "cost=2*/n|5|9", "cost=3*/n|5|9", "cost=2*/n|6|9", "cost=2*/n|5|9*2", "cost=2*/n|5|9+1"
        self.assertEqual(len({tariff(line) for line in lines}), len(lines))

    def test_malformed_maxima_are_refused(self):
        head = v.CONF.read_text().split("\n\n")[0]
        for factor in "/n|auto", "/n||9", "/n|5|", "/n|5|-1", "/n|5|auto", "/n|5|9|9", "length:/n|5|9", "2|5|9":
            conf = file(f"{head}\nprovider p {{ like = stability  cost {{ rates = 'model m\ncost={factor}' }} }}\n")
            done = v.subprocess.run([v.PAYONCE, "-c", conf, "prices", "p", "m"], capture_output=True, check=False)
            self.assertEqual(done.returncode, 1, factor)

    def test_the_maximum_is_a_bound_but_no_bill(self):
        result = {"video": {"url": f"{v.VENDOR}/file/a"}}
        self.assertEqual(cost("l_fal", FLUX, result, {"duration": 10}), 1.7)
        for given in {"duration": "auto"}, {"prompt": "a fox"}:
            found = tried("l_fal", FLUX, result, given)
            self.assertEqual((float(found["bound"]), found.get("caveat"), found.get("cost")), (3.4, None, None))

    def test_an_earlier_import_keeps_its_formulas_until_it_is_repeated(self):
        imported = v.SANDBOX / "imported-prices.txt"
        self.addCleanup(imported.unlink)
        imported.write_text(f"""vendor fal date=2026-12-31 source=fal-pricing-api\nmodel {FAL_SEEDANCE}
            units=0.014 about=0.3024*/duration|15
            /resolution=1080p about=0.6804*/duration|15
            /duration=auto about=0.3024*15\n""")
        request = {"duration": "auto", "resolution": "1080p"}
        self.assertEqual(float(tried("l_fal", FAL_SEEDANCE, {}, request)["bound"]), 4.536)
        price = {"endpoint_id": FAL_SEEDANCE, "unit_price": 0.014, "unit": "units", "currency": "USD"}
        payonce("prices", "import", file({"prices": [price]}))
        self.assertEqual(float(tried("l_fal", FAL_SEEDANCE, {}, request)["bound"]), 10.206)

    def test_six_clips_stay_under_the_limit(self):
        sold = []

        def reply(request):
            if request.body:
                sold.append(json.loads(request.body))
                return 200, v.JSON, {"id": f"clip{len(sold)}"}
            # 15 seconds of 1280 by 720 pixels.
            done = {"id": request.path.rpartition("/")[2], "status": "succeeded"}
            done |= {"content": {"video_url": f"{v.VENDOR}/file/a"}, "usage": {"completion_tokens": 324000}}
            return 200, v.JSON, done

        v.script(reply)
        v.server.poll = reply
        buy("l_ark", [{"content": [], "duration": -1}] * 6, ", customer => 'lengths'")
        self.assertEqual([request["duration"] for request in sold], [-1, -1])
        total = rows("cost", "--kind", "l_ark")[-1]
        self.assertEqual((float(total["spent"]), float(total["estimated"])), (4.536, 0))
        waiting = "SELECT count(*) FROM payonce.generation_task WHERE kind = 'l_ark' AND reason = 'budget'"
        self.assertEqual(v.sql(waiting + " AND status = 'PENDING'"), "4")


if __name__ == "__main__":
    v.start()
    unittest.main(verbosity=2)
