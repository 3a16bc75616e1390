"""Limits under bounds that payonce can only guess, at a vendor that bills 30 times the guess."""

import json
import pathlib
import re
import unittest
from decimal import Decimal

from harness import sandbox as v
from harness.money import enqueue, file, is_settled, payonce
from harness.testcase import TestCase
from t_agreement import blocks_by_vendor, database, request, workers
from t_media import configure

# fal bills these by the second, and their requests state no duration.
AVATAR, OTHER_AVATAR = "fal-ai/kling-video/ai-avatar/v2/pro", "fal-ai/kling-video/ai-avatar/v2/standard"
OMNIHUMAN, PICTURE = "fal-ai/bytedance/omnihuman", "fal-ai/flux/dev"
# The provider file that reads each block of media prices, where it has rules of its own.
READERS = {"fal": "fal", "replicate": "replicate", "minimax-video": "minimax", "elevenlabs": "elevenlabs"}

WALK = """
BEGIN;
SET client_min_messages = error;
\\i {claim}
CREATE TEMP TABLE cases AS SELECT n::text AS customer, c->>'model' AS model, c AS mark,
    (c->>'bound')::numeric AS guess FROM jsonb_array_elements($j${cases}$j$) WITH ORDINALITY a(c, n);
INSERT INTO payonce.budget (name, hard, currency, per, customer, by_host)
    SELECT 'walk ' || customer, 70 * guess, 'USD', 'ever', customer, 'walk' FROM cases;
SELECT payonce.enqueue('walk', '{{}}', customer => customer, model => customer || ' ' || model)
  FROM cases, generate_series(1, 3) \\g /dev/null
CREATE FUNCTION pg_temp.round() RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    v_changes json;
    v_won bigint[];
BEGIN
    UPDATE payonce.generation_task SET due = true, run_at = now() WHERE kind = 'walk' AND status = 'PENDING';
    SELECT json_agg(s.mark || jsonb_build_object('op', 'mark', 'id', c.id, 'token', c.lease_token))
      INTO v_changes FROM test.claim('walker', '{{walk}}', '{{walk}}', '{{""}}', '{{10000}}', 600, false) c,
           LATERAL (SELECT customer FROM payonce.generation_task WHERE id = c.id) t JOIN cases s USING (customer);
    v_won := ARRAY(SELECT id FROM payonce.write('walker', v_changes));
    SELECT json_agg(json_build_object('id', t.id, 'token', t.lease_token, 'currency', 'USD',
        'op', CASE WHEN t.id = ANY (v_won) THEN 'done' ELSE 'release' END, 'reason', 'mark_lost',
        'result', '{{}}', 'cost', 30 * s.guess)) INTO v_changes
      FROM payonce.generation_task t JOIN cases s USING (customer) WHERE t.kind = 'walk' AND t.status = 'RUNNING';
    PERFORM payonce.write('walker', v_changes);
    RETURN cardinality(v_won);
END $$;
SELECT pg_temp.round() FROM generate_series(1, 3);
SELECT count(*) FROM payonce.budget_status WHERE name LIKE 'walk %' AND spent * 7 = hard * 6;
ROLLBACK;
"""


class Clips:
    """A kind at fal whose jobs end when the test says so, and then cost `units`."""

    def __init__(self, name, model, limit, provider="", kind="", budget=""):
        self.name, self.sold, self.ended, self.units = name, [], set(), 30
        configure(
            f'budget {name} {{ limit = {limit} per = ever of = {{"kind:{name}"}} {budget} }}\n',
            v.kind(
                name,
                "fal",
                f"/{name}",
                f"find {{ url = {{}} }} cost {{ price = {{}} {provider} }}",
                f"model = '{model}' models = {{'*'}} concurrency = 10 {kind}",
            ),
        )
        v.wait(lambda: v.sql(f"SELECT 1 FROM payonce.budget WHERE name = '{name}'"))
        v.script(self.reply)
        v.server.poll = self.reply

    def reply(self, request):
        if request.body:
            key = json.loads(request.body)["prompt"]
            self.sold.append(key)
            url = f"{v.VENDOR}/{self.name}/{key}"
            return (
                (500, v.JSON, {})
                if "lost" in key
                else (200, v.JSON, {"request_id": key, "status_url": url + "?status", "response_url": url})
            )
        if self.ended is not None and request.path.partition("?")[0].rpartition("/")[2] not in self.ended:
            return 200, v.JSON, {"status": "IN_PROGRESS"}
        return (
            200,
            v.JSON | {"x-fal-billable-units": str(self.units)},
            {"status": "COMPLETED", "video": {"url": f"{v.VENDOR}/file/a"}},
        )

    def order(self, *prompts, model=None):
        return enqueue(self.name, [{"prompt": prompt} for prompt in prompts], f", model => '{model}'" if model else "")

    def count(self, condition):
        return int(v.sql(f"SELECT count(*) FROM payonce.generation_task WHERE kind = '{self.name}' AND {condition}"))

    def at_once(self):
        """The jobs at the vendor, once all other tasks wait."""
        v.wait(lambda: not self.count("(status = 'RUNNING' OR status = 'PENDING' AND (due OR reason IS NULL))"))
        return self.count("status = 'SUBMITTED'")

    def finish(self):
        self.ended = None
        v.wait(lambda: is_settled(self.name))
        return float(v.sql(f"SELECT spent + reserved FROM payonce.budget_status WHERE name = '{self.name}'"))


def takes(count):
    return [f"take{n}" for n in range(count)]


class Guesses(TestCase):
    def test_one_at_a_time_and_then_the_dearest_bill(self):
        clips = Clips("g_first", AVATAR, 15)
        note = (
            f"one request for {AVATAR} runs at a time until it has a bill, since its cost is only a guess; "
            "an estimate for kind g_first"
        )
        self.assertIn(note, " ".join(payonce("budget").split()))
        first = clips.order(*takes(12))
        self.assertEqual(clips.at_once(), 1)
        self.assertIn("until the model has a bill", " ".join(payonce("show", str(first[-1])).split()))
        self.assertIn(note, payonce("doctor", "--json", status=None))
        # Another model's guess waits too, and a firm bound does not.
        clips.order("other", model=OTHER_AVATAR)
        picture = enqueue(clips.name, [{"prompt": "picture", "image_size": "square"}], f", model => '{PICTURE}'")
        self.assertEqual((clips.at_once(), clips.sold[1:]), (2, ["picture"]))
        v.sql(f"SELECT payonce.cancel({picture[0] - 1})")
        clips.ended.add(clips.sold[0])
        v.wait(lambda: clips.count("status = 'SUCCEEDED'") == 1 and len(clips.sold) == 3)
        self.assertEqual((clips.at_once(), clips.count("status = 'SUBMITTED' AND cost_estimated = 3.45")), (2, 1))
        self.assertAlmostEqual(clips.finish(), 4 * 3.45 + 30 * 0.025)
        self.assertNotIn(note, " ".join(payonce("budget").split()))

    def test_one_customers_dear_clip_shuts_no_other_out(self):
        clips = Clips("g_own", AVATAR, 1000)
        v.sql("SELECT payonce.set_customer_limit('thrifty', 5)")
        for customer, clips.units in ("lavish", 1000), ("thrifty", 1):
            enqueue(clips.name, [{"prompt": customer}], f", customer => '{customer}'")
            spent = clips.finish()
        self.assertEqual(clips.sold, ["lavish", "thrifty"])
        self.assertGreater(spent, 5)

    def test_a_small_bill_opens_no_burst(self):
        """The first bill is $0.345, and each later one ten times that."""
        for name, limit, at_once, spent in ("g_burst", 5, 1, 3.82), ("g_roomy", 25, 3, 24.52):
            with self.subTest(name):
                clips = Clips(name, AVATAR, limit)
                clips.units = 3
                clips.order("short")
                clips.finish()
                clips.units, clips.ended = 30, set()
                clips.order(*takes(10))
                self.assertEqual(clips.at_once(), at_once)
                # Each has reserved only the dearest bill, and a firm bound does not wait for a single guess.
                self.assertEqual(clips.count("status = 'SUBMITTED' AND cost_estimated = 0.345"), at_once)
                enqueue(name, [{"prompt": "picture", "image_size": "square"}], f", model => '{PICTURE}'")
                self.assertEqual(clips.at_once(), at_once + 1)
                clips.units = 1
                clips.ended.add("picture")
                v.wait(lambda clips=clips: clips.count("status = 'SUCCEEDED'") == 2)
                clips.units = 30
                self.assertAlmostEqual(clips.finish(), spent)

    def test_the_dearest_of_different_bills(self):
        """It is neither the first nor the last, and each has its own row in the daily sums."""
        clips = Clips("g_dearest", AVATAR, 100)
        for clips.units in 10, 30, 20:
            enqueue(clips.name, [{"prompt": f"of{clips.units}"}], f", customer => 'c{clips.units}'")
            clips.finish()
        clips.ended = set()
        clips.order("next")
        self.assertEqual((clips.at_once(), clips.count("status = 'SUBMITTED' AND cost_estimated = 3.45")), (1, 1))
        clips.finish()

    def test_a_parked_guess_leaves_room_and_then_counts_with_the_bill(self):
        clips = Clips("g_parked", AVATAR, 11)
        clips.order("lost", *takes(5))
        v.wait(lambda: clips.count("status = 'OUTCOME_UNKNOWN'") or clips.sold[:1] not in ([], ["lost"]))
        clips.finish()
        self.assertEqual((len(clips.sold), clips.count("status = 'SUCCEEDED'")), (3, 2))

    def test_a_billed_failure_is_no_first_bill(self):
        clips = Clips("g_failed", AVATAR, 15)
        v.server.poll = lambda r: (
            (200, v.JSON, {"status": "COMPLETED"})
            if "bad?" in r.path
            else (
                (422, v.JSON | {"x-fal-billable-units": "1"}, {"detail": "no"}) if "bad" in r.path else clips.reply(r)
            )
        )
        clips.order("bad")
        v.wait(lambda: clips.count("status = 'FAILED' AND cost_actual = 0.115"))
        clips.order(*takes(5))
        self.assertEqual(clips.at_once(), 1)
        clips.finish()

    def test_a_documented_maximum_is_firm(self):
        clips = Clips("g_most", OMNIHUMAN, 9)
        clips.order(*takes(5))
        self.assertEqual((clips.at_once(), clips.finish()), (2, 8.4))
        self.assertNotIn("g_most", payonce("budget").partition("\n\n")[2])

    def test_stated_amounts_keep_their_pace(self):
        """Release 0.7 admitted as many."""
        for name, model, settings, expected in [
            ("g_kind", AVATAR, {"kind": "estimate = 0.25"}, 4),
            ("g_budget", AVATAR, {"budget": "estimate = 0.5"}, 8),
            ("g_rule", AVATAR, {"provider": "bound = {'~units=2'}"}, 4),
            ("g_rates", AVATAR, {"provider": f"rates = 'model {AVATAR}\n units=0.1 about=0.2'"}, 5),
            ("g_below", OMNIHUMAN, {"kind": "estimate = 0.05"}, 7),
            ("g_fallback", OMNIHUMAN, {"budget": "estimate = 0.5"}, 7),
        ]:
            with self.subTest(name):
                clips = Clips(name, model, 1, **settings)
                clips.order(*takes(9))
                self.assertEqual(clips.at_once(), expected)
                self.assertNotIn(f"kind {name} lets more run", " ".join(payonce("budget").split()))
                clips.finish()

    def test_whole_list(self):
        """The workers' marks for each media model, written by the test.  A limit of 70 guesses buys two."""
        text, lines = v.CONF.read_text().split("\n\n")[0] + "\n", []
        for n, (vendor, block) in enumerate(blocks_by_vendor().items()):
            like = READERS.get(vendor, "openai_compatible" if re.search(r"\sin=", block) else "stability")
            text += f'provider l{n} {{ like = {like}  base = "{v.VENDOR}"  cost {{ list = {vendor} price = {{}} }} }}\n'
            for names, rules in re.findall(r"(?m)^model (.*)\n((?:\t.*\n)+)", block):
                if "about=" in rules or not re.search(r"\sin=", rules):
                    lines += [
                        (f"l{n}", name.replace("*", "") or "any", json.dumps(given, separators=(",", ":")))
                        for name in names.split()
                        for given in ({}, request(rules))
                    ]
        marks = [
            json.loads(mark) | {"model": line[1]}
            for line, mark in zip(
                lines, workers(file(text), ("\t".join((*line, "mark")) for line in lines)), strict=True
            )
        ]
        approximate = {mark["model"]: mark for mark in marks if "bound" in mark and "caveat" in mark}
        self.assertEqual([model for model, mark in approximate.items() if mark.get("guess") != mark["bound"]], [])
        self.assertLessEqual({AVATAR, "dreamina-seedance-2-5-260628", "flux-2-pro", "ray-2"}, approximate.keys())
        self.assertEqual({Decimal(mark["bound"]) for mark in marks if mark["model"] == OMNIHUMAN}, {Decimal("4.2")})
        claim = pathlib.Path(__file__).resolve().parents[1] / "lib/claim.sql"
        rounds = database(WALK.format(claim=claim, cases=json.dumps(list(approximate.values())))).split()
        # All three requests of a model go at once if no bill is expected.
        unbilled = sum(mark.get("caveat_code") == "unbilled" for mark in approximate.values())
        trials = len(approximate) - unbilled
        self.assertGreater(trials, 400)
        # A measured guess needs only itself, so its third request is the one that exceeds the limit.
        measured = sum(mark.get("caveat_code") == "measured" for mark in approximate.values())
        self.assertLess(measured, 50)
        self.assertEqual(list(map(int, rounds)), [trials + 3 * unbilled, trials, measured, trials - measured])
        print(f"{len(approximate)} of {len({mark['model'] for mark in marks})} models have a guessed bound")


if __name__ == "__main__":
    v.start()
    unittest.main(verbosity=2)
