"""payonce run --real-money serves the paths that no provider file lists."""

import itertools
import json
import os
import re
import shutil
import signal
import unittest

from harness import processes, run_rig
from harness.account import finish, finish_both, last_counts
from harness.testcase import TestCase, need
from mocks.object_vendor import ObjectVendor

KEYS = ["OPENAI_API_KEY", "ANTHROPIC_API_KEY", "GEMINI_API_KEY"]
KILLED = 128 + signal.SIGKILL
tags = (f"tag{n}" for n in itertools.count(1))
# send() prints the status, and ends the program after an error.
SEND = """
send() {
    method=$1 path=$2; shift 2
    out=$(curl -s -w '\\n%{http_code}' -X $method -H "Authorization: Bearer $PAYONCE_KEY" \\
        "$PAYONCE_RUN_URL/openai/v1$path" "$@")
    id=$(echo "$out" | grep -Eo '(file|made|secret-)[0-9]+' | head -1) status=$(echo "$out" | tail -1)
    echo $status $id; [ $status -lt 400 ] || exit 3
}
"""


class Base(TestCase):
    maxDiff = None

    def setUp(self):
        self.tag = next(tags)
        self.charges, self.errors = shop.charges[self.tag], shop.errors[self.tag]
        self.addCleanup(shop.gate.set)

    def start(self, *command, more=()):
        return site.payonce("run", self.tag, "--real-money", *more, "--", *command, keys=KEYS)

    def script(self, text, status=0, more=()):
        path = site.top / f"{self.tag}.sh"
        path.write_text(SEND + text.replace("TAG", self.tag))
        return finish_both(self.start("sh", path, more=more), status)

    def paste(self, err, option, status=0):
        return finish_both(site.start("sh", "-c", run_rig.advised(err, option), keys=KEYS), status)


class Sdks(Base):
    def flow(self, name, steps, charges=1):
        command = os.environ["PAYONCE_SDK_PYTHON"], site.top / "own_jobs.py", name, self.tag
        outputs = [finish(self.start(*command, str(step)), KILLED) for step in range(1, steps + 1)]
        whole, err = finish_both(self.start(*command))
        self.assertEqual(outputs, ["".join(whole.splitlines(True)[:n]) for n in range(1, steps + 1)])
        self.assertEqual((len(self.charges), last_counts(err)), (charges, (charges, 0)), err)
        self.assertNotIn("deleted or", err)

    def test_a_batch_at_openai(self):
        self.flow("openai_batch", 5)

    def test_a_batch_at_anthropic(self):
        self.flow("anthropic_batch", 3)

    def test_a_batch_at_gemini(self):
        self.flow("gemini_batch", 5)

    def test_a_fine_tuning_job(self):
        self.flow("fine_tuning", 3)

    def test_a_conversation(self):
        self.flow("conversation", 3, charges=2)

    def test_a_create_in_flight_is_taken_over(self):
        command = os.environ["PAYONCE_SDK_PYTHON"], site.top / "own_jobs.py", "anthropic_batch", f"{self.tag} held"
        shop.gate.clear()
        first = self.start(*command)
        processes.wait(lambda: self.tag in shop.reached, "the create")
        run_rig.kill(first)
        shop.gate.set()
        self.assertEqual(finish(self.start(*command)).split()[0], *self.charges)


class Posts(Base):
    CREATE = """send POST /batches --json '{"name": "TAG"}'\n"""

    def test_a_lost_response_parks_it_and_no_decision_covers_it(self):
        self.errors.append((0, ""))
        conf = site.top / "decided.conf"
        conf.write_text(
            site.settings.read_text() + "unknown { by = ann  below = 1000  per_day = 1000 }\n"
            "budget all { limit = 1000  estimate = 0.01 }\n"
        )
        more = [
            "--state",
            site.top / "decided",
            "--settings",
            conf,
            "--estimate",
            "0.01",
            "--rebuy-below",
            "1000",
            "--rebuy-total",
            "1000",
        ]
        self.assertEqual((self.script(self.CREATE, 3, more)[0], self.charges), ("402\n", []))
        for _ in range(2):
            out, err = self.script(self.CREATE, 3, [*more, "--price", "/batches=1"])
            self.assertEqual((out, len(self.charges)), ("424\n", 1))
        for _ in range(2):
            self.assertRegex(self.paste(err, "--retry-parked")[0], "^200 made")
        self.assertEqual(len(self.charges), 2)

    def test_it_has_no_price(self):
        err = self.script(self.CREATE)[1]
        self.assertRegex(
            err,
            r"POST to /v1/batches has no known price.*\n.*1 bought.*1 without a price; the amounts are incomplete\n$",
        )
        self.assertEqual(last_counts(self.script(self.CREATE, more=["--max-spend", "0"])[1]), (1, 0))

    def test_a_limit_needs_an_amount(self):
        out, err = self.script(self.CREATE * 2, 3, ["--max-spend", "1.50"])
        self.assertEqual((out, self.charges), ("402\n", []))
        self.assertIn("without a price under a limit (/v1/batches)", err)
        self.assertIn("--max-spend none", err)
        self.paste(err, "--price", 2)
        err = err.replace("=USD", "=0.75")
        self.assertRegex(self.paste(err, "--price")[1], r"2 bought, \$1.50 spent")
        self.assertEqual(last_counts(self.paste(err, "--price")[1]), (2, 0))
        out, err = self.script(self.CREATE * 3, 3, ["--price", "/v1=0", "--price=/v1/batches=0.01"])
        self.assertEqual((out.split()[-1], len(self.charges)), ("402", 2))
        self.assertIn("1 over the limit", err)

    def test_a_limit_admits_what_costs_nothing(self):
        talk = """send POST /conversations --json '{"name": "TAG"}'"""
        first, again = (self.script(talk, more=["--limit", "0"]) for _ in range(2))
        self.assertEqual((first[0], len(self.charges)), (again[0], 1))
        self.assertNotIn("price", first[1])

    def test_any_body_and_an_empty_response(self):
        text = """send POST /empty -d 'TAG=1'; send POST /empty -d 'TAG=2'; send POST /empty -F a=TAG
            send POST /empty --json '["TAG"]'; send POST /things/empty"""
        for counts in (0, 5), (5, 0):
            out, err = self.script(text)
            self.assertEqual((out, last_counts(err), len(self.charges)), ("204\n" * 5, counts, 4))

    def test_a_refusal_is_sent_again(self):
        self.errors.extend([(400, "invalid_request_error"), (429, "rate_limit"), (422, "invalid")])
        self.assertEqual([self.script(self.CREATE, 3)[0] for _ in range(3)], ["400\n", "429\n", "422\n"])
        self.assertRegex(self.script(self.CREATE)[0], "^200 made")

    def test_bad_options(self):
        for more in ("--price", "/x"), ("--price", "x=1"), ("--price", "/x=-1"), ("--price", "/x y=1"):
            self.assertIn("--price takes", self.script("", 2, more)[1])
        self.assertIn("same option", self.script("", 2, ["--limit", "1", "--max-spend", "1"])[1])


class Live(Base):
    def test_nothing_is_stored(self):
        text = """send POST /realtime/client_secrets --json '{}'; send POST /batches/b/cancel
            send PATCH /things/1 -d TAG"""
        first, again = (self.script(text, more=["--limit", "0"]) for _ in range(2))
        self.assertNotEqual(first[0], again[0])
        self.assertEqual(last_counts(again[1]), (0, 0))
        secret = first[0].split()[1].encode()
        for path in site.state.rglob("*"):
            if path.is_file() and "pg_" not in path.name:
                self.assertNotIn(secret, path.read_bytes(), path)

    def test_head(self):
        out = self.script('curl -sI -H "Authorization: Bearer $PAYONCE_KEY" $OPENAI_BASE_URL/things')[0]
        self.assertRegex(out, r"(?s)200 OK.*Content-Length: 77")

    def test_a_download_of_any_size(self):
        out = self.script(
            'curl -sf -H "Authorization: Bearer $PAYONCE_KEY" '
            "$OPENAI_BASE_URL/files/zeros-300/content | { sleep 1; wc -c; }"
        )[0]
        self.assertEqual(int(out), 300 << 20)

    def test_only_a_run_with_real_money_has_other_paths(self):
        before = len(shop.seen)
        url = site.environment["PAYONCE_GATEWAY"]
        curl = 'curl -s --path-as-is -H "Authorization: Bearer $PAYONCE_KEY" --json {} '
        for words in (
            ["run", self.tag, "--", "sh", "-c", curl + "$OPENAI_BASE_URL/batches"],
            ["run", self.tag, "--real-money", "--", "sh", "-c", f"{curl}{url}/openai/v1/batches"],
            ["run", self.tag, "--real-money", "--", "sh", "-c", curl + "$OPENAI_BASE_URL/../x"],
        ):
            out = finish(site.payonce(*words, keys=KEYS))
            self.assertEqual(json.loads(out)["error"]["code"], "no_such_path", words)
        self.assertEqual([line for line in shop.seen[before:] if line.startswith("POST")], [])


class Objects(Base):
    UPLOAD = "send POST /files -F 'file=TAG;filename=a'; file=$id\n"
    CREATE = 'send POST /batches --json "{\\"name\\": \\"TAG %s\\", \\"input_file_id\\": \\"$file\\"}"\n'

    def assert_redo(self, err, charges):
        self.assertRegex(err, r"(?s)deleted or has expired.*buys 1 call \(/v1/batches; 1 without a known")
        for _ in range(2):
            self.paste(err, "--redo")
            self.assertEqual(len(self.charges), charges)

    def test_an_upload_that_nothing_names_is_made_again(self):
        text = self.UPLOAD + "send DELETE /files/$file"
        self.assertNotEqual(self.script(text)[0], self.script(text)[0])

    def test_an_expired_upload_is_replayed(self):
        text = self.UPLOAD.replace("TAG", "expired") + self.CREATE % ""
        self.assertEqual((self.script(text)[0], len(self.charges)), (self.script(text)[0], 1))

    def test_a_new_call_needs_a_deleted_upload(self):
        self.script(self.UPLOAD + self.CREATE % "" + "send DELETE /files/$file")
        self.assert_redo(self.script(self.UPLOAD + self.CREATE % "" + self.CREATE % "more", 3)[1], 3)

    def test_the_vendor_has_deleted_an_upload(self):
        text = self.UPLOAD + "send GET /files/$file\n" + self.CREATE % ""
        shop.deleted.add((first := self.script(text)[0]).split()[1])
        self.assertEqual((self.script(text)[0], len(self.charges)), (first, 1))
        self.assert_redo(self.script(text + self.CREATE % "more", 3)[1], 3)

    def test_the_vendor_has_deleted_an_unused_upload(self):
        shop.deleted.add(self.script(self.UPLOAD)[0].split()[1])
        err = self.script(self.UPLOAD + self.CREATE % "", 3)[1]
        self.assertIn("A rerun uploads it again", err)
        self.paste(err, "--real-money")

    def test_the_batch_or_its_output_is_gone(self):
        text = self.CREATE % "" + "send GET /batches/$id; send GET /files/file${id#made}/content"
        self.script(self.CREATE % "")
        for charges, gone in (2, "made"), (3, "file"):
            shop.deleted.add(self.charges[-1].replace("made", gone))
            err = self.script(text, 3)[1]
            self.assertNotIn("--redo", err)
            task = re.search(r"(?s)deleted or has expired.*replace task (\d+), which buys 1 call", err)[1]
            for _ in range(2):
                self.script(self.CREATE % "", more=["--redo", task])
                self.assertEqual(len(self.charges), charges)
        self.script(text)


if __name__ == "__main__":
    need(os.environ.get("PAYONCE_SDK_PYTHON"), "PAYONCE_SDK_PYTHON is not set")
    with run_rig.RunRig(ObjectVendor()) as site:
        shop = site.vendor
        shutil.copy(run_rig.TEST_DIR / "own_jobs.py", site.top)
        site.gateway()
        unittest.main(warnings="ignore")
