"""A rerun gives no stale answer and meets no dead end, on the paths of today's SDKs."""

import itertools
import json
import re
import unittest

from harness import processes, run_rig
from harness.account import finish, finish_both, last_counts
from harness.testcase import TestCase
from mocks.vector_store_vendor import FUNCTIONS, VectorStoreVendor

KEYS = ["OPENAI_API_KEY", "GEMINI_API_KEY", "REPLICATE_API_TOKEN"]
LIMIT = "--max-spend", "5"
tags = (f"tag{n}" for n in itertools.count(1))


class Base(TestCase):
    def setUp(self):
        self.tag = next(tags)
        self.charges = shop.charges[self.tag]
        self.addCleanup(shop.gate.set)

    def start(self, text, more=(), **variables):
        path = site.top / f"{self.tag}.sh"
        path.write_text(FUNCTIONS + text.replace("TAG", self.tag))
        return site.payonce("run", self.tag, "--real-money", *more, "--", "sh", path, keys=KEYS, **variables)

    def script(self, text, status=0, more=(), **variables):
        return finish_both(self.start(text, more, **variables), status)

    def assert_goes_on(self, err, option, bought):
        """The advised command buys so many calls, and its repetition none."""
        expected = len(self.charges) + bought
        for _ in range(2):
            again = finish_both(site.start("sh", "-c", run_rig.advised(err, option), keys=KEYS))[1]
            self.assertEqual(len(self.charges), expected, again)
            self.assertNotIn("--redo", again)


def store(documents, questions="q"):
    """Each letter is a document or a question."""
    return (
        "post $O/vector_stores {}; store=$id\n"
        + "".join(f"""post $O/vector_stores/$store/files "{{'file_id': '{d}'}}"\n""" for d in documents)
        + "".join(
            f"""post $O/responses "{{'model': 'gpt-4o-mini', 'input': 'TAG {q}',
            'tools': [{{'vector_store_ids': ['$store']}}]}}"\n"""
            for q in questions
        )
    )


def talk(turns):
    return "post $O/conversations {}; talk=$id\n" + "".join(
        f"""post $O/responses "{{'model': 'gpt-4o-mini', 'input': 'TAG {t}', 'conversation': '$talk'}}"\n"""
        for t in turns
    )


class Stale(Base):
    def assert_stops(self, text):
        before = len(self.charges)
        out, err = self.script(text, 3)
        self.assertEqual((out.splitlines()[-1][:3], len(self.charges)), ("424", before), err)
        self.assertIn("an answer would be wrong", err)
        return err

    def test_other_documents(self):
        first = self.script(store("ab"))[0]
        self.assert_stops(store("a"))
        self.assert_stops(store("abc"))
        self.assertEqual(self.script(store("ab"))[0], first)
        self.assert_stops(store("ab", "r"))
        self.assert_stops(store("ab", "") + "post $O/vector_stores/$store/search {}")
        self.assert_goes_on(self.assert_stops(store("ad")), "--redo", 1)

    def test_the_same_documents_in_any_order_and_other_questions(self):
        self.script(store("ab", ""))
        self.script(store("cba", "qr"))
        self.script(store("abc", "sq"))
        self.assertEqual(len(self.charges), 3)

    def test_other_turns(self):
        self.script(talk("ab"))
        self.script(talk("abc"))
        self.script(talk("a"))
        self.assertEqual(len(self.charges), 3)
        for turns in "ac", "ba", "abx":
            self.assert_stops(talk(turns))
        self.assert_goes_on(self.assert_stops(talk("xbc")), "--redo", 3)

    def test_a_purged_turn_is_still_in_its_conversation(self):
        self.script(talk("ab"))
        tasks = finish(site.payonce("list", "--json", "--job", self.tag)).splitlines()
        finish(site.payonce("purge", "--task", max(json.loads(task)["id"] for task in tasks), "--state", site.state))
        self.assert_goes_on(self.assert_stops(talk("ac")), "--redo", 2)

    def test_a_program_that_keeps_the_id_continues(self):
        name = self.script(talk("ab"))[0].split()[1]
        self.script(f"talk={name}\n" + talk("c").split("\n", 1)[1])
        self.assertEqual(len(self.charges), 3)

    def test_a_program_that_skips_its_finished_work_and_a_list_for_redo(self):
        first, second = (f"""post $O/responses "{{'model': 'gpt-4o-mini', 'input': 'TAG {n}'}}"\n""" for n in "ab")
        self.script(first)
        found = re.search(
            r"(?s)Task (\d+) differs from task (\d+).*keeps its own results.*paid for them again",
            self.script(second)[1],
        )
        self.assertIn("--redo takes", self.script(first, 2, ["--redo", f"{found[1]},"])[1])
        self.assertEqual(last_counts(self.script(first + second, more=["--redo", ",".join(found.groups())])[1]), (0, 2))

    def test_no_replay_names_no_difference(self):
        sample = """post $O/responses "{'model': 'gpt-4o-mini', 'input': 'TAG'}" """
        for _ in range(2):
            self.assertNotIn("unused", self.script(sample, more=["--no-replay"])[1])
        self.assertEqual(len(self.charges), 2)


class Jobs(Base):
    BATCH = """post $O/batches "{'input_file_id': 'TAG %s', 'metadata': {'at': '$$'}}"; get $O/batches/$id\n"""

    def assert_free_failure(self, text, more):
        for _ in range(2):
            err = self.script(text, more=more)[1]
            self.assertRegex(
                err, r"(?s)failed at the provider, at no cost.*\$0.00 saved.*\$0.00 spent; 1 got no result\n$"
            )
            self.assertEqual(len(self.charges), 1)
        self.assert_goes_on(err, "--redo", 1)

    def test_a_batch_that_failed_frees_its_price(self):
        self.assert_free_failure(self.BATCH % "doomed", [*LIMIT, "--price", "/v1/batches=4"])

    def test_a_prediction_that_failed(self):
        self.assert_free_failure(
            """B=$REPLICATE_BASE_URL/v1
            post $B/models/black-forest-labs/flux-dev/predictions "{'input': {'prompt': 'TAG doomed'}}"
            get $B/predictions/$id""",
            LIMIT,
        )

    def test_metadata_is_a_label_and_another_batch_is_announced(self):
        self.assertEqual(self.script(self.BATCH % "a")[0], self.script(self.BATCH % "a")[0])
        self.assertNotIn("another vendor batch", self.script(self.BATCH % "a" + self.BATCH % "b")[1])
        shop.gate.clear()
        process = self.start(self.BATCH % "c" + "curl -s $VENDOR/pause/TAG")
        self.assertIn(self.charges[1], next(line for line in process.stderr if "another vendor batch" in line))
        shop.gate.set()
        finish(process)

    def test_a_miss_under_another_key_proves_nothing(self):
        state = "--state", site.top / "keys"
        self.script(self.BATCH % "a", more=state)
        err = self.script(self.BATCH % "a", 3, state, OPENAI_API_KEY="made-up-other")[1]
        self.assertIn("another key", err)
        self.assertNotRegex(err, "--redo|deleted")
        self.assert_goes_on(err, "--state", 0)


class Paths(Base):
    CLIP = """post $R/v1/image_to_video "{'model': 'gen4_turbo', 'promptText': 'TAG', 'duration': 5}"\n"""

    def test_gemini_in_both_versions(self):
        text = """upload V TAG; post $G/V/models/gemini-2.5-flash:generateContent "{'contents': ['TAG $id']}"
            post $G/V/interactions "{'model': 'gemini-2.5-flash', 'input': 'TAG'}" """
        first, again = (self.script(text.replace("V", version), more=LIMIT) for version in ("v1", "v1beta"))
        self.assertEqual((first[0], len(self.charges)), (again[0], 2))
        self.assertNotRegex(first[1], "without a price|no known price")
        self.assertLessEqual({"POST /upload/v1/files", "POST /v1/interactions"}, set(shop.seen))

    def test_another_api_revision_is_another_request(self):
        text = """post $G/%s/interactions "{'model': 'gemini-2.5-flash', 'input': 'TAG'}" -H Api-Revision:%s"""
        for version, revision, charges in ("v1beta", "", 1), ("v1beta", "a", 2), ("v1", "b", 3), ("v1", "a", 3):
            self.script(text % (version, revision))
            self.assertEqual(len(self.charges), charges)

    def test_an_overload_is_free_only_in_the_foreground(self):
        text = """ask() { post $G/v1/interactions "{'model': 'gemini-2.5-flash', 'input': 'TAG', %s}"; }; (ask); ask"""
        for more, error, last in (
            ("'a': 1", {"code": "service_unavailable"}, "200"),
            ("'a': 2", {"code": 503, "status": "UNAVAILABLE"}, "200"),
            ("'background': true", {"code": "service_unavailable"}, "424"),
        ):
            shop.overloads[self.tag] = error
            out = self.script(text % more, 0 if last == "200" else 3)[0]
            self.assertEqual(out.splitlines()[-1][:3], last)

    def test_media_are_priced_and_saved(self):
        out, err = self.script(
            self.CLIP
            + """post $L/generations/image "{'model': 'photon-1', 'prompt': 'TAG'}"
            post $O/decisions "{'model': 'gpt-6-luna', 'input': 'TAG'}" """,
            more=LIMIT,
        )
        self.assertNotRegex(err, "without a price|no known price")
        for name in out.split()[1], out.split()[3]:
            processes.wait(lambda name=name: f"GET /result/{name}.png" in shop.seen, "the download")

    def test_a_request_without_a_model_gets_none(self):
        out = self.script("""post $L/generations/image "{'prompt': 'TAG'}" >&2; echo "$out" | head -1""")[0]
        self.assertEqual(json.loads(out)["request"], {"prompt": self.tag})

    def test_price_and_pass_apply_where_they_did(self):
        chat = """post $O/chat/completions "{'model': 'gpt-4o-mini', 'messages': ['TAG']}"\n"""
        for _ in range(2):
            self.assertIn("--pass forwarded 1", self.script(self.CLIP + chat, more=["--pass", "/v1"])[1])
        self.assertEqual(len(self.charges), 3)
        err = self.script(self.CLIP.replace("gen4_turbo", "new"), more=[*LIMIT, "--price", "/image_to_video=2"])[1]
        self.assertIn("1 bought, $2.00", err)

    def test_a_base_url_keeps_its_path(self):
        text = """post $O/chat/completions "{'model': 'gpt-4o-mini', 'messages': ['TAG']}"; post $O/conversations {}
            post $G/v1/models/gemini-2.5-flash:generateContent "{'contents': ['TAG']}" """
        for path in "", "/v1beta/openai/", "/api/paas/v4", "/v1/account/chat":
            self.tag, before = next(tags), len(shop.seen)
            self.script(
                text,
                more=[*LIMIT, "--state", site.top / "bases"],
                OPENAI_BASE_URL=shop.url + path,
                GOOGLE_GEMINI_BASE_URL=shop.url + path,
            )
            self.assertEqual(
                [line for line in shop.seen[before:] if line.startswith("POST")],
                [
                    f"POST {path.rstrip('/')}/{rest}"
                    for rest in ("chat/completions", "conversations", "v1/models/gemini-2.5-flash:generateContent")
                ],
            )

    def test_credentials_are_relayed(self):
        text = "".join(
            f"""post {url} "{{'token': 'TAG'}}"\n"""
            for url in (
                "$O/vaults/v/credentials",
                "$O/vaults/v/credentials/c",
                "$O/webhook_endpoints/w/rotate_secret",
                "$G/v1/credentials",
                "$G/v1beta/webhooks/w:rotateSigningSecret",
            )
        )
        out, err = self.script(text, more=["--max-spend", "0"])
        self.assertEqual((out.count("200 secret-"), last_counts(err)), (5, (0, 0)))


if __name__ == "__main__":
    with run_rig.RunRig(VectorStoreVendor()) as site:
        shop = site.vendor
        site.environment |= shop.variables()
        site.gateway()
        unittest.main(warnings="ignore")
