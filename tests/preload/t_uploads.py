"""Uploads in two steps: a run identifies a file by its bytes, or says that it has not."""

import json
import shutil
import unittest

from harness import preload_rig, processes, testcase
from harness.account import copy_programs, finish, finish_both, last_counts
from harness.preload_rig import PYTHON, PreloadRig
from mocks import ticket_vendors
from mocks.real_name_vendors import KEYS, ROUTES
from mocks.server import Scripted

WARNING = "not compared"
TICKET = "POST api.dev.runwayml.com/v1/uploads"
TEXT = 'tag-text {"file": "NAME", "link": "https://cdn.example/NAME?small"}\nNAME.'
SELLERS = "runway/v1", "leonardo", "luma_agents", "together/v1", "dashscope/api/v1"
PRICES = "--max-spend=50", *(f"--price={seller}/edits=0.5" for seller in SELLERS)


def subjects(out):
    return [line.split()[0].removeprefix("tag-") for line in out.splitlines()]


class Case(testcase.TestCase):
    def setUp(self):
        self.name = self.id().rpartition(".")[2]

    def route(self, pattern, respond):
        ROUTES.insert(0, (pattern, respond))
        self.addCleanup(ROUTES.remove, ROUTES[0])

    def go(self, command, more, billed, warns=False, status=0, programs="our bin", **variables):
        """Every earlier ticket and upload has expired."""
        ticket_vendors.unused.clear()
        ticket_vendors.photos.clear()
        bills, requests = len(vendors.bill), len(vendors.seen)
        words = rig.dir / programs / "payonce", "run", self.name, "--real-money", *more, "--", *command
        out, self.err = finish_both(rig.start(*words, **variables), status)
        self.assertEqual(len(vendors.bill) - bills, billed, self.err)
        self.assertEqual(WARNING in self.err, warns, self.err)
        if "--replay-only" in more:
            self.assertEqual([seen for seen in vendors.seen[requests:] if seen.method != "GET"], [])
        return out

    def clips(self, photos, *more, runtime="node", **options):
        """The first photo is small, and the others are spooled."""
        names = [f"{n}.jpg" for n in range(len(photos.split()))]
        for n, photo in enumerate(photos.split()):
            (rig.dir / names[n]).write_bytes(f"<{photo}>".encode() + bytes(range(256)) * 20000 * n)
        return self.go([runtime, "uploads.mjs", *names], more, **options)

    def edits(self, photo, ways, *more, **options):
        return self.go([PYTHON, "uploads.py", photo, *ways.split()], more or PRICES, **options)


class Compared(Case):
    def setUp(self):
        super().setUp()
        rig.hold()

    def go(self, command, more, **options):
        if {"--replay-only", "--redo"} & set(more):
            query = "SELECT count(*) FROM payonce.generation_task WHERE finished_at IS NULL"
            processes.wait(lambda: rig.sql(query) == "0", "the results to be saved")
        return super().go(command, more, **options)

    def test_runways_sdk(self):
        first = self.clips("ann bob", "--max-spend=5", billed=2)
        self.assertEqual((subjects(first), last_counts(self.err)), (["ann", "bob"], (0, 2)))
        self.assertEqual(subjects(self.clips("ann eve", billed=1)), ["ann", "eve"])
        self.assertEqual(self.clips("ann bob", "--price=/v1/uploads=1", billed=0), first)
        self.assertRegex(self.err.splitlines()[-1], r"2 replayed.*0 bought")
        self.assertEqual(self.clips("ann bob", "--replay-only", billed=0), first)
        self.clips("joe", "--replay-only", billed=0, status=1)

    def test_runways_sdk_in_bun(self):
        for photo, billed in ("ann", 1), ("bob", 1), ("ann", 0):
            self.assertEqual(subjects(self.clips(photo, runtime="bun", billed=billed)), [photo])

    def test_each_vendor(self):
        ways = "runway leonardo canvas luma inline together dashscope"
        first = self.edits("ann", ways, *PRICES, "--price=/files=0", billed=7)
        second = self.edits("bob", ways, *PRICES, "--price=/files=0", billed=7)
        self.assertEqual({subject[:3] for subject in subjects(second)}, {"bob"})
        self.assertEqual(self.edits("ann", ways, billed=0), first)
        self.assertEqual(self.edits("bob", ways, "--replay-only", billed=0), second)

    def test_a_name_inside_a_text_for_another_vendor(self):
        for photo, billed in ("ann", 4), ("ann", 0), ("bob", 4):
            self.edits(photo, "runway leonardo", billed=billed, TELL=TEXT)

    def test_a_name_in_escaped_json_inside_a_text(self):
        text = "tag-text \u201cNAME\u201d\nNAME, not oss://a/\udcff.png"
        for photo, billed in ("ann", 6), ("ann", 0), ("bob", 6):
            self.edits(photo, "runway leonardo dashscope", billed=billed, TELL=text, AS_PHP=1)

    def test_a_kill_after_the_charge(self):
        rig.kill_at_charge("tag-kim-runway", self.name, PYTHON, "uploads.py", "kim", "runway", more=PRICES)
        self.assertEqual(subjects(self.edits("kim", "runway", billed=0)), ["kim-runway"])

    def test_without_the_preload(self):
        for photos, billed in ("ann bob", 2), ("eve bob", 1), ("ann bob", 0):
            out = self.clips(photos, "--no-preload", "--max-spend=5", billed=billed)
            self.assertEqual(subjects(out), photos.split())
        self.clips("ann bob", "--no-preload", "--replay-only", billed=0)

    def test_bytes_that_another_program_sends(self):
        first = self.edits("ann", "runway", billed=1, USE_CURL=1)
        self.assertEqual(self.edits("ann", "runway", billed=0), first)
        self.assertEqual(subjects(self.edits("bob", "runway", billed=1, USE_CURL=1)), ["bob-runway"])

    def test_an_address_that_is_not_allowed_is_left_to_the_program(self):
        local = Scripted(lambda _: (204, {}, b""))
        self.route(TICKET, lambda request: ticket_vendors.runway(request, local.url))
        self.route(r"POST \S+/edits", lambda _: {"result": "none"})
        for _ in range(2):
            self.edits("ann", "runway", billed=0, warns=True)
            self.assertEqual(last_counts(self.err), (0, 1))
        # A relay would have removed this.
        self.assertIn("Authorization", local.seen[0].headers)

    def test_only_a_tickets_address_is_relayed(self):
        script = """link=$(curl -s "$RUNWAYML_BASE_URL/v1/uploads" -H "Authorization: Bearer $RUNWAYML_API_SECRET" \
            --json {} | grep -o 'http://[^"]*')
        send() { curl -so /dev/null -w '%{http_code} ' "$@"; }
        send -d x "$link/in"; send "$link"; send -d x "$(echo "$link" | sed 's|upload/.|upload/x|')"
        send -d x "${link%/https/*}"; send -d x "${link%/*}/api.dev.runwayml.com/v1/edits" """
        before = len(vendors.seen)
        self.assertEqual(self.go(["sh", "-c", script], [], billed=0, status=75), "403 400 401 400 403 ")
        self.assertEqual([seen.path for seen in vendors.seen[before:] if seen.method == "POST"], ["/v1/uploads"])

    def test_redo_is_quoted_with_the_later_calls(self):
        self.edits("ann", "runway leonardo together", billed=3)
        (rig.dir / "stuck.sh").write_text(f"{PYTHON} uploads.py ann runway; exit 1")
        for _ in range(2):
            self.go(["sh", "stuck.sh"], PRICES, billed=0, status=1)
        self.assertRegex(self.err, r"buys 1 call \(.*\$0\.50\) again.* at most 2 calls \(.*\$1\.00\)")

    def test_a_purge_removes_the_tickets(self):
        self.edits("ann", "runway", "--json", *PRICES, billed=1, USE_CURL=1)
        report = json.loads(self.err.splitlines()[-1])
        self.assertEqual(report["uncompared"], 0)
        kept = f"SELECT count(*) FROM payonce.run_status WHERE job_id = {report['job_id']}"
        self.assertEqual(rig.sql(kept), "1")
        finish(rig.start(rig.dir / "our bin/payonce", "purge", "--job", self.name))
        self.assertEqual(rig.sql(kept), "0")


class OwnInstance(Case):
    def go(self, command, more, **options):
        rig.release()
        out = super().go(command, ["--state", self.name, *more], **options)
        processes.wait(lambda: not rig.keepers(), "the instance to stop")
        return out

    def test_an_adopted_key(self):
        key = {"RUNWAYML_API_SECRET": None, "OWN_RUNWAYML_API_SECRET": KEYS["RUNWAYML_API_SECRET"]}
        for photo, billed in ("ann", 1), ("bob", 1), ("ann", 0):
            self.assertEqual(subjects(self.edits(photo, "runway", billed=billed, **key)), [f"{photo}-runway"])

    def test_what_0_13_recorded_by_position(self):
        build = testcase.build_release("38782c24")
        copy_programs(rig.dir / "last", build, build.parent)
        last = {"programs": "last", "PAYONCE_PG_BIN": None}
        first = self.edits(
            "ann", "runway", PRICES[0], "--price=/v1/edits=0.5", billed=1, warns=True, USE_CURL=1, **last
        )
        self.assertEqual(self.edits("ann", "runway", billed=0, warns=True, USE_CURL=1), first)
        self.assertEqual(subjects(self.edits("bob", "runway", billed=1, USE_CURL=1)), ["bob-runway"])

    def test_what_0_11_recorded(self):
        build = testcase.build_release("e2b87551")
        copy_programs(rig.dir / "released", build, build.parent)
        released = {"programs": "released", "PAYONCE_PG_BIN": None}
        ways = "leonardo canvas leonardo luma"
        clips = self.clips("ann bob", billed=2, **released)
        edits = self.edits("ann", ways, "--price=/edits=0.5", billed=4, **released)
        for option in "--replay-only", "--price=/v1/uploads=0", "--replay-only":
            self.assertEqual(self.clips("ann bob", option, billed=0, warns=True), clips)
            self.assertEqual(last_counts(self.err), (4, 0))
            self.assertEqual(self.edits("ann", ways, option, billed=0, warns=True), edits)
        # A file that is new to the run is compared.
        for photo in "eve", "joe":
            self.assertEqual(subjects(self.clips(f"ann bob {photo}", billed=1, warns=True)), ["ann", "bob", photo])
        self.name += "-text"
        self.edits("ann", "leonardo", "--price=/edits=0.5", billed=2, TELL=TEXT, **released)
        self.edits("ann", "leonardo", billed=0, warns=True, TELL=TEXT)


if __name__ == "__main__":
    preload_rig.isolate()
    ticket_vendors.install()
    with PreloadRig() as rig:
        vendors = rig.vendor
        for vendor in "LEONARDO", "LUMA_AGENTS", "TOGETHER", "DASHSCOPE":
            rig.environment[f"{vendor}_API_KEY"] = f"made-up-{vendor}"
        for program in "uploads.mjs", "uploads.py":
            shutil.copy(preload_rig.TEST_DIR / program, rig.dir)
        unittest.main(warnings="ignore")
