"""Which requests the preload diverts, what it says about the others, and what it leaves alone."""

import json
import random
import re
import shlex
import unittest

from harness import preload_rig, processes, testcase
from harness.account import finish, finish_both, last_counts
from harness.preload_rig import ALL, PYTHON, TWO, PreloadRig, chat, draw, script
from mocks.real_name_vendors import KEYS, Tunnel
from mocks.server import Server


def charges(tag):
    return sum(len(made) for name, made in vendors.charges.items() if name.startswith(f"tag-{tag}-"))


def arrivals(tag):
    return [(seen.host + seen.path, seen.key) for seen in vendors.seen if f"tag-{tag}-".encode() in seen.body]


def age(prompt):
    """The call ended eight days ago."""
    processes.wait(
        lambda: rig.sql(f"""SET session_replication_role = replica;
        UPDATE payonce.generation_task SET finished_at = now() - interval '8 days'
         WHERE input->>'prompt' = '{prompt}' AND finished_at IS NOT NULL RETURNING id"""),
        "the call to end",
    )


class Case(testcase.TestCase):
    def tearDown(self):
        ours = (rig.state / "gateway.key").read_text().strip()
        seen, vendors.seen = vendors.seen, []
        vendors.on_charge = lambda _: None
        self.assertEqual([r for r in seen if ours in f"{r.path}{r.headers}" or "x-payonce" in str(r.headers)], [])

    def shell(self, text, status=0, **options):
        out, self.err = finish_both(rig.start_run(self.id(), "sh", "-c", text, **options), status)
        self.assertNotIn("not as expected", self.err)
        return out

    def expect(self, out, statuses):
        rows = [json.loads(line) for line in out.splitlines()]
        self.assertEqual([row[1] for row in rows], statuses, out)
        return rows

    def paste_twice(self, **variables):
        command = re.findall(r"(?m)^    (.* run .*)$", self.err)[-1]
        for expected in (0, 1), (1, 0):
            self.assertEqual(last_counts(finish_both(rig.start("sh", "-c", command, **variables))[1]), expected)

    def send(self, libraries, *requests, status=200, **options):
        out = self.shell(script(libraries, *requests), 0 if status == 200 else 75, **options)
        return self.expect(out, [status] * len(libraries) * len(requests))


class Shared(Case):
    """These runs have the same keys and settings, and share an instance."""

    def setUp(self):
        rig.hold()

    def test_each_library_replays_and_sees_its_own_urls(self):
        google = [
            "https://generativelanguage.googleapis.com/v1beta/models/gemini-2.5-flash:generateContent"
            "?key=$GEMINI_API_KEY",
            {},
            {"contents": [{"parts": [{"text": "tag-each-LIBRARY"}]}]},
        ]
        requests = [
            chat("each"),
            draw("each", padding="x" * 20000),
            google,
            ["https://api.mistral.ai/v1/moved", {"Authorization": "Bearer $MISTRAL_API_KEY"}, None],
        ]
        first = self.send(ALL, *requests)
        self.assertIn("is new, so every call is bought", self.err)
        self.assertNotRegex(self.err, "warning|rebuy yes|bought again")
        self.assertEqual({row[2] for row in first[::4]}, {requests[0][0]})
        self.assertEqual({row[2] for row in first[3::4]}, {"https://api.mistral.ai/v1/public"})
        # The rerun goes through a proxy, which cannot reach the gateway.
        other = ["https://other.example/public", {}, {"a": 1}]
        again = self.send(ALL, *requests, other, OFFICE_PROXY=proxy.url)
        self.assertEqual([row for row in again if row[2] != other[0]], first)
        self.assertEqual(proxy.seen, ["other.example:443"] * len(ALL))
        self.assertEqual((last_counts(self.err), charges("each")), ((3 * len(ALL), 0), 3 * len(ALL)))
        self.assertNotIn("is new", self.err)

    def test_the_watcher_precedes_the_program(self):
        """Otherwise a kill at the program's start would leave its children free to buy."""
        out = self.shell(
            "read first second </proc/$PPID/task/$PPID/children; "
            "echo $second $$ $first $(cut -d ' ' -f 6 /proc/$first/stat)"
        ).split()
        self.assertEqual(out[::2], out[1::2])

    def test_a_stream_arrives_as_it_is_made(self):
        request = chat("stream", "api.mistral.ai/v1", "$MISTRAL_API_KEY", "mistral-small-latest")
        request[2]["stream"] = True
        process = rig.start_run("stream", "sh", "-c", script(ALL, request))
        for library in ALL:
            self.assertEqual(process.stdout.readline(), "event\n", library)
            vendors.printed.release()
            self.assertRegex(process.stdout.readline(), f"200.*tag-stream-{library} .*the rest.*DONE")
        self.assertEqual(last_counts(finish_both(process)[1]), (0, len(ALL)))

    def test_a_key_that_only_the_program_has(self):
        """The instance has one of these keys too, but for another run."""
        for key, status, expected in ("second-key", 424, (2, 0)), (KEYS["FAL_KEY"], 200, (0, 2)):
            self.send(TWO, draw("dotenv", key), status=status, more=["--json"], FAL_KEY=None)
            report = json.loads(self.err.splitlines()[-1])
            self.assertEqual((report["refused"], report["bought"]), expected)

    def test_a_limit_refuses_what_it_did_before(self):
        self.send(
            ["fetch"], chat("limit", model="unheard-of"), draw("limit"), status=402, more=["--max-spend", "0.001"]
        )
        self.assertEqual(charges("limit"), 0)

    def test_a_request_keeps_its_address(self):
        nameless = chat("exact", "openrouter.ai/api/v1", "$OPENROUTER_API_KEY")
        del nameless[2]["model"]
        nameless[1]["Origin"] = "https://other.example"
        requests = [
            nameless,
            chat("exact", "api.deepseek.com/beta", "$DEEPSEEK_API_KEY"),
            ["https://api.eu.bfl.ai/v1/flux-pro-1.1", {"x-key": "$BFL_API_KEY"}, {"prompt": "tag-exact-"}],
            chat("exact", "generativelanguage.googleapis.com/v1beta/openai", "$GEMINI_API_KEY"),
            chat("exact", "api.eu.mistral.ai/v1", "$MISTRAL_API_KEY", "mistral-small-latest"),
        ]
        self.send(["urllib"], *requests, more=[])
        self.assertEqual([f"https://{url}" for url, _ in arrivals("exact")], [request[0] for request in requests])
        sent = [seen for seen in vendors.seen if b"tag-exact" in seen.body]
        self.assertNotIn(b"model", sent[0].body)
        self.assertEqual(sent[3].headers["Authorization"], "Bearer " + KEYS["GEMINI_API_KEY"])
        self.assertEqual(last_counts(self.err), (0, 5))

    def test_random_paths_and_queries_arrive_unchanged(self):
        draws = random.Random(1)
        pieces = "a", "B", "%20", "%2F", "%C3%A9", "-", "_", ":", ",", "=", "+", "/v2", "/run", "/payonce", "@"
        paths = ["/x{}/public?q={}".format(*("".join(draws.choices(pieces, k=6)) for _ in "pq")) for _ in range(12)]
        self.send(
            TWO,
            *(
                [f"https://API.mistral.ai:443{path}", {"authorization": "bearer  $MISTRAL_API_KEY"}, None]
                for path in paths
            ),
        )
        self.assertEqual(
            [(r.path, r.headers["Authorization"]) for r in vendors.seen if r.host == "api.mistral.ai"],
            [(path, "Bearer " + KEYS["MISTRAL_API_KEY"]) for path in paths] * 2,
        )

    def test_keyless_requests_and_websockets_are_left_alone(self):
        self.send(
            ["urllib", "https"],
            ["https://openrouter.ai/api/v1/public", {}, None],
            ["https://fal.run/public", {"Authorization": "Key $FAL_KEY", "Upgrade": "websocket"}, None],
            more=["--keep", "FAL_KEY"],
        )
        self.assertEqual(
            [(r.key, r.headers["Upgrade"]) for r in vendors.seen if "public" in r.path],
            [("-", None), (KEYS["FAL_KEY"], "websocket")] * 2,
        )

    def test_keep_and_no_preload(self):
        for more in ["--keep", "FAL_KEY", "--keep", "fal.run"], ["--no-preload"]:
            self.send(TWO, draw("kept"), more=more)
        self.assertEqual(charges("kept"), 4)
        self.assertIn("FAL_KEY stays with the command", self.err)

    def test_the_programs_own_start_up_and_its_children(self):
        own = processes.directory(rig.dir / "own")
        (own / "sitecustomize.py").write_text("mark = 'own'\n")
        (own / "first.cjs").write_text("globalThis.mark = 'own';\n")
        child = script(TWO, draw("child")).replace(PYTHON, "venv/bin/python")
        out = self.shell(
            f"""{PYTHON} -m venv --without-pip venv
            venv/bin/python -c 'import os, subprocess, sys
print(sys.modules["sitecustomize"].mark, [entry for entry in sys.path if "our bin" in entry], file=sys.stderr)
subprocess.run(os.environ["CHILD"], shell=True, env=dict(os.environ, PYTHONPATH="src", NODE_OPTIONS=""))'
            node -e 'console.error(mark, "too"); child_process.execSync(process.env.CHILD, {{ stdio: "inherit" }});
                child_process.spawn(process.env.CHILD,
                    {{ shell: true, stdio: "inherit", env: {{ ...process.env, PYTHONPATH: "src", NODE_OPTIONS: "" }} }})'
            """,
            PYTHONPATH=own,
            NODE_OPTIONS=f"--require {own}/first.cjs",
            CHILD=child,
        )
        self.expect(out, [200] * 6)
        self.assertIn("own []\nown too\n", self.err)
        self.assertEqual(last_counts(self.err), (0, 6))

    def test_the_map_has_no_vendors_key(self):
        self.assertNotIn("made-up", self.shell('echo "${PAYONCE_PRELOAD?}"'))

    def test_a_mocked_request_is_not_bought(self):
        self.assertEqual(
            self.shell("""node -e '
            const { MockAgent, request } = require("undici"), dispatcher = new MockAgent();
            dispatcher.get("https://fal.run").intercept({ path: "/a/b", method: "POST" }).reply(299, "");
            request("https://fal.run/a/b", { dispatcher, method: "POST", body: "{}",
                headers: { authorization: process.env.FAL_KEY } }).then((r) => console.log(r.statusCode))'"""),
            "299\n",
        )
        out, err = finish_both(
            rig.start_run(
                "nock",
                "node",
                "-e",
                """
            const nock = require("nock").default, ask = async () => console.log((await fetch("https://fal.run/fal-ai/flux/dev",
                { method: "POST", body: '{"prompt": "tag-nock"}', headers: { authorization: process.env.FAL_KEY } })).status);
            nock("https://fal.run").post(/./).reply(299);
            ask().then(nock.restore).then(ask);""",
            )
        )
        self.assertEqual((out, last_counts(err)), ("299\n200\n", (0, 1)))
        self.assertIn("a mocking library", err)

    def test_an_unexpected_library(self):
        (processes.directory(rig.dir / "odd") / "httpcore.py").write_text("print('goes on')\n")
        out, err = finish_both(
            rig.start_run(
                "odd",
                "sh",
                "-c",
                f"""PYTHONPATH=$PYTHONPATH:odd {PYTHON} -c 'import httpcore'
            node -e 'new class extends events {{ dispatch() {{}} }}();
                diagnostics_channel.channel("undici:request:create").publish(
                    {{ request: {{ origin: "https://fal.run", path: "/" }} }}); console.log("goes on")'""",
            )
        )
        self.assertEqual(out, "goes on\n" * 2)
        self.assertRegex(err, "warning: httpcore is not as expected.*\n.*warning: undici is not as expected")

    def test_another_language(self):
        curl = """curl -sf -H "Authorization: Bearer $OPENAI_API_KEY" %s/chat/completions --json """ + shlex.quote(
            json.dumps(chat("curl")[2])
        )
        self.shell(curl % "https://api.openai.com/v1", 22)
        self.assertRegex(
            self.err, r"(?s)remove the vendor's address.*OPENAI_API_KEY is valid only at .*\$OPENAI_BASE_URL\."
        )
        vendors.seen.clear()
        for expected in (0, 1), (1, 0):
            self.shell(curl % "$OPENAI_BASE_URL")
            self.assertEqual(last_counts(self.err), expected)

    def test_a_call_through_a_base_url_is_the_same_call(self):
        url, _, body = draw("edited")
        self.send(
            ["fetch"],
            ["$PAYONCE_RUN_URL/fal", {"Authorization": "Key $PAYONCE_KEY", "x-fal-target-url": url}, body],
            ["$OPENAI_BASE_URL/chat/completions", *chat("edited")[1:]],
            more=["--no-preload"],
        )
        self.send(["fetch"], draw("edited"), chat("edited"))
        self.assertEqual(last_counts(self.err), (2, 0))

    def test_a_result_outlives_its_url(self):
        def animate(*tags):
            url = json.loads(self.send(["fetch"], draw("old"))[0][3])["images"][0]["url"]
            self.send(["fetch"], *(draw(tag, image_url=url) for tag in tags))
            return url

        url = animate("clip")
        made = vendors.charges["tag-old-fetch"][0]
        del vendors.files[made]
        age("tag-old-fetch")
        self.assertEqual(animate("clip", "newclip"), url)
        self.assertEqual(charges("clip"), 1)
        self.assertIn(b'"data:image/png;base64,', next(r.body for r in vendors.seen if b"newclip" in r.body))
        for row in self.send(ALL, [url, {}, None]):
            self.assertIn(made, row[3])

    def test_a_reused_url_has_the_new_file(self):
        url = json.loads(self.send(["urllib"], draw("earlier"))[0][3])["images"][0]["url"]
        self.addCleanup(setattr, vendors, "numbers", vendors.numbers)
        vendors.numbers = iter([int(re.search(r"gen(\d+)x", url)[1])])
        before, _, after = self.send(["urllib"], [url, {}, None], draw("reusing"), [url, {}, None])
        self.assertIn("tag-earlier", before[3])
        self.assertIn("tag-reusing", after[3])

    def test_an_inlined_result_stands_for_its_url(self):
        def predict(*inputs, **options):
            rows = self.shell(
                script(
                    ["urllib"],
                    *(
                        [
                            "$REPLICATE_BASE_URL/v1/models/black-forest-labs/flux-schnell/predictions",
                            {"Authorization": "Bearer $REPLICATE_API_TOKEN", "Prefer": "wait"},
                            {"input": {"prompt": f"tag-{tag}-", "image": image}},
                        ]
                        for tag, image in inputs
                    ),
                ),
                **options,
            )
            return [json.loads(json.loads(row)[3]) for row in rows.splitlines()]

        # The file is padded, so that a request which has it is spooled.
        vendors.on_charge = lambda _: vendors.files.update(
            {(name := list(vendors.files)[-1]): vendors.files[name] + bytes(15000)}
        )
        url = predict(("still", ""))[0]["output"][0]
        age("tag-still-")
        # Without the preload no file is indexed, so "twice" is bought in both forms, as by 0.6.
        still, moving, _ = predict(("still", ""), ("moving", url), ("twice", url), more=["--no-preload"])
        inlined = still["output"][0]
        self.assertRegex(inlined, "^data:")
        twice = predict(("twice", inlined), more=["--no-preload"])[0]
        others = inlined[:-8] + "BBBBBBBB", "data:,", "data:text/plain,\u00e9 %"
        for expected in (2, 4), (6, 0):
            got = predict(("moving", inlined), ("twice", inlined), ("later", inlined), *(("moving", o) for o in others))
            self.assertEqual((got[0]["id"], got[1]["id"], last_counts(self.err)), (moving["id"], twice["id"], expected))

    def test_a_purge_takes_the_files_of_a_run_with_it(self):
        def purge(*words):
            finish(rig.start("our bin/payonce", "purge", *words, "--state", rig.state))

        program = "node sdks.mjs fal-upload tag-purged-"
        first = self.shell(program)
        job = rig.sql(f"SELECT job_id FROM payonce.run WHERE name = '{self.id()}'")
        age("tag-purged-")
        purge("--older-than", "9d")
        self.assertEqual(self.shell(program), first)
        purge("--task", rig.sql(f"SELECT id FROM payonce.generation_task WHERE job_id = {job}"))
        self.shell(program, 1)
        self.assertIn("purged", self.err)
        self.assertEqual(charges("purged"), 1)
        purge("--older-than", "180h")
        self.assertEqual(rig.sql(f"SELECT count(*) FROM payonce.run_file WHERE job_id = {job}"), "0")


class Alone(Case):
    def setUp(self):
        rig.release()

    def test_a_key_is_valid_only_at_its_base_url(self):
        """OpenAI's variables lead to a second account at OpenRouter, and Replicate's to a proxy."""
        vendors.files["result"] = b"bytes"
        self.expect(
            self.shell(
                script(
                    TWO,
                    chat("ours", "openrouter.ai/api/v1"),
                    chat("theirs", "openrouter.ai/api/v1", "$OPENROUTER_API_KEY", "openai/gpt-4o"),
                    chat("astray"),
                    chat("astray", "api.mistral.ai/v1"),
                    chat("named", key="second-key"),
                    [
                        "https://replicate.delivery/files/result.png",
                        {"Authorization": "Bearer $REPLICATE_API_TOKEN"},
                        None,
                    ],
                ),
                OPENAI_BASE_URL="https://openrouter.ai/api/v1",
                OPENAI_API_KEY="second-key",
                REPLICATE_BASE_URL="https://other.example",
                status=75,
            ),
            [200, 200, 401, 401, 424, 200] * 2,
        )
        self.assertEqual(
            [set(arrivals(tag)) for tag in ("ours", "theirs", "astray", "named")],
            [
                {("openrouter.ai/api/v1/chat/completions", "second-key")},
                {("openrouter.ai/api/v1/chat/completions", KEYS["OPENROUTER_API_KEY"])},
                set(),
                set(),
            ],
        )
        self.assertRegex(self.err, "4 bought.*; 6 refused")

    def test_two_accounts_at_one_proxy(self):
        """payonce's key stands for both vendors' keys, and both come in the same header."""
        base = "https://other.example/v1"
        self.send(
            TWO,
            chat("proxy", "other.example/v1", "$REPLICATE_API_TOKEN"),
            status=401,
            OPENAI_BASE_URL=base,
            REPLICATE_BASE_URL=base.removesuffix("/v1"),
        )
        self.assertEqual(arrivals("proxy"), [])
        self.assertIn("2 with payonce's key at another address", self.err)

    def test_the_advice_for_a_misplaced_key(self):
        keys = dict.fromkeys(KEYS) | {"OPENAI_API_KEY": "second-key"}
        self.send(["urllib"], chat("moved", "openrouter.ai/api/v1"), status=401, **keys)
        self.paste_twice(**keys)
        self.assertEqual(arrivals("moved"), [("openrouter.ai/api/v1/chat/completions", "second-key")])

    def test_an_estimate_counts_behind_a_proxy(self):
        self.addCleanup(proxy.seen.clear)
        self.expect(
            self.shell(
                script(["requests", "axios"], draw("estimate", model="someone/other-model")),
                more=["--max-spend", 5, "--estimate", 3],
                status=75,
                HTTPS_PROXY=proxy.url,
            ),
            [200, 402],
        )
        self.assertNotIn("warning", self.err)
        self.assertIn("fal.run:443", proxy.seen)

    def test_nothing_goes_directly_after_a_kill(self):
        rig.hold()
        requests = draw("orphan"), chat("orphan")
        process = rig.start_run(
            "orphan",
            "sh",
            "-c",
            f"""exec 3<&0; (echo; read _ <&3; {script(TWO, *requests)}
                                                     read _ <&3; {script(ALL, *requests)}) & wait""",
        )
        process.stdout.readline()
        process.kill()
        next(line for line in process.stderr if "was killed" in line)
        print(file=process.stdin, flush=True)
        self.expect("".join(process.stdout.readline() for _ in range(4)), [424] * 4)
        rig.release()
        processes.wait(lambda: not rig.keepers(), "the instance to stop")
        self.expect(process.communicate("\n")[0], [0] * 2 * len(ALL))
        self.assertEqual((arrivals("orphan"), list(rig.dir.glob("payonce-run.*"))), ([], []))

    def test_uploads_count_by_content_also_without_keys(self):
        def program(content):
            return f"{PYTHON} sdks.py fal-uploads tag-up- {content} && node sdks.mjs fal-upload tag-up- {content}"

        rig.hold()
        first = self.shell(program("fox"))
        self.assertEqual((self.shell(program("fox")), charges("up")), (first, 5))
        self.assertNotIn("lacks", first + self.shell(program("owl")))
        self.assertEqual(charges("up"), 10)
        self.assertEqual({r.key for r in vendors.seen if r.host == "v3.fal.media"}, {"-", "storage-token"})
        rig.release()
        processes.wait(lambda: not rig.keepers(), "the instance to stop")
        vendors.seen.clear()
        others = script(
            TWO,
            draw("withheld", "second-key"),
            draw("withheld", model="someone/third-model"),
            chat("withheld", key="second-key"),
        )
        out = self.shell(f"{program('fox')}; {others}", 75, more=["--replay-only"], **dict.fromkeys(KEYS))
        self.expect(out.removeprefix(first), [424] * 6)
        self.assertEqual(vendors.seen, [])


if __name__ == "__main__":
    preload_rig.isolate()
    with PreloadRig() as rig:
        vendors, proxy = rig.vendor, Server(Tunnel).start()
        proxy.seen = []
        unittest.main(warnings="ignore")
