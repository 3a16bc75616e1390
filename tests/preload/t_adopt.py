"""A run adopts the key that its program sends, and nobody else can spend it."""

import base64
import json
import re
import shlex
import shutil
import subprocess
import threading
import unittest

from harness import preload_rig, processes, testcase
from harness.account import finish, finish_both, last_counts
from harness.preload_rig import ALL, PYTHON, TWO, PreloadRig, chat, draw, script
from mocks.real_name_vendors import KEYS, ROUTES

FAL, NONE = KEYS["FAL_KEY"], dict.fromkeys([*KEYS, "GOOGLE_GENERATIVE_AI_API_KEY"])
TOGETHER = """
import concurrent.futures, httpx, os, sys
def draw(n):
    return httpx.post("https://fal.run/fal-ai/flux/dev", headers={"Authorization": "Key " + sys.argv[1]},
                      json={"prompt": f"tag-together-{os.getpid()}-{n}"}, timeout=60).status_code
os.fork() and os.fork()
with concurrent.futures.ThreadPoolExecutor(4) as pool:
    os.write(1, ("%s\\n" % list(pool.map(draw, range(4)))).encode())
"""
# One pool has an idle connection to the gateway, and one call in flight, when the gateway is reloaded.
POOLED = """
import aiohttp, asyncio, httpx, os, sys
async def main(library, key, url):
    async with httpx.AsyncClient(timeout=60) if library == "httpx" else aiohttp.ClientSession() as client:
        async def post(url, key, **body):
            response = await client.post(url, headers={"Authorization": "Bearer " + key}, json=body)
            await (response.aread() if library == "httpx" else response.read())
            print(getattr(response, "status", None) or response.status_code, flush=True)
        def chat(tag):
            return post(os.environ["OPENAI_BASE_URL"] + "/chat/completions", os.environ["OPENAI_API_KEY"],
                        model="gpt-4o-mini", max_tokens=9, messages=[{"role": "user", "content": f"{tag}-{library}"}])
        await asyncio.gather(chat("tag-pool-a"), chat("tag-pool-b"))
        slow = asyncio.create_task(chat("tag-pool-slow"))
        await asyncio.to_thread(input)
        await post(url, key, model="deepseek-chat", max_tokens=9, messages=[{"content": f"tag-pool-new-{library}"}])
        await slow
asyncio.run(main(*sys.argv[1:]))
"""
SPAWN_PY = """
import asyncio, json, os, shlex, subprocess, sys
words = json.loads(sys.argv[1])
subprocess.run(words, env={})
subprocess.Popen(shlex.join(words), -1, None, None, None, None, None, True, True, None, {b"A": b"b"}).wait()
subprocess.run(["env", "-i", *words])
async def main():
    await (await asyncio.create_subprocess_exec(*words, env={"PYTHONPATH": "src"})).wait()
asyncio.run(main())
os.waitpid(os.posix_spawn(words[0], words, {}), 0)
os.execvpe(words[0], words, {})
"""
SPAWN_JS = """
const [file, ...args] = JSON.parse(process.argv[1]), options = { env: {}, stdio: "inherit" };
child_process.spawnSync(file, args, options);
child_process.execFileSync("env", ["-i", file, ...args], { stdio: "inherit" });
child_process.execFileSync("sh", ["-c", '"$@"', "sh", file, ...args], options);
child_process.spawn(file, args, options);
"""
# A watcher ends a run whose key has been refused for five seconds.
GRACE_S = 7
rendered = threading.Event()


def keys_at(tag):
    return [seen.key for seen in vendors.seen if f"tag-{tag}-".encode() in seen.body]


def statuses(out):
    return [json.loads(line)[1] for line in out.splitlines()]


def secrets():
    return sorted(path.name for path in (rig.state / "secrets").iterdir() if "users" not in path.name)


class Adoption(testcase.TestCase):
    def start(self, text, name=None, **options):
        return rig.start_run(name or self.id(), "sh", "-c", text, **NONE | options)

    def shell(self, text, status=0, **options):
        out, self.err = finish_both(self.start(text, **options), status)
        return out

    def adopter(self, key, tag):
        """Another run, which has adopted this key and stays active."""
        process = self.start(script(["fetch"], draw(tag, key)) + "; cat", name=tag)
        self.addCleanup(process.kill)
        self.assertEqual(statuses(process.stdout.readline()), [200])
        return process

    def test_each_library_and_each_place_of_a_key(self):
        gemini = "https://generativelanguage.googleapis.com/v1beta/models/gemini-2.5-flash:generateContent"
        text = script(
            ALL,
            draw("each", FAL),
            chat("each", key=KEYS["OPENAI_API_KEY"]),
            [f"{gemini}?key={KEYS['GEMINI_API_KEY']}", {}, {"contents": [{"parts": [{"text": "tag-each-LIBRARY"}]}]}],
            [
                "https://api.elevenlabs.io/v1/noises",
                {"xi-api-key": KEYS["ELEVENLABS_API_KEY"]},
                {"text": "tag-each-LIBRARY"},
            ],
        )
        # Advice repeats the command line, so the keys must not be in it.
        (rig.dir / "each.sh").write_text(text)
        first = self.shell('test -z "$OPENAI_API_KEY$OPENAI_BASE_URL" && sh each.sh && rm each.sh', more=[])
        self.assertEqual(statuses(first), [200] * 4 * len(ALL))
        self.assertEqual(
            re.findall(r"adopted the program's key for (\w+)", self.err), ["fal", "openai", "gemini", "elevenlabs"]
        )
        self.assertRegex(self.err, f"{4 * len(ALL)} bought.*; {len(ALL)} without a price")
        self.assertNotRegex(self.err, "made-up|directly")
        processes.wait(lambda: not rig.keepers(), "the instance to stop")
        self.assertEqual(secrets(), [])
        self.assertEqual(
            [
                path
                for path in rig.dir.rglob("*")
                if path.is_file()
                and "node_modules" not in path.parts
                and any(key.encode() in path.read_bytes() for key in KEYS.values())
            ],
            [],
        )
        vendors.seen.clear()
        self.assertEqual(
            self.shell(text.replace("made-up", "invalid"), more=["--replay-only"]).replace("invalid", "made-up"), first
        )
        self.assertEqual((vendors.seen, secrets()), ([], []))
        self.assertNotIn("adopted", self.err)

    def test_simultaneous_first_calls(self):
        out, err = finish_both(rig.start_run("together", PYTHON, "-c", TOGETHER, FAL, **NONE))
        self.assertEqual(out, "[200, 200, 200, 200]\n" * 3)
        self.assertEqual((err.count("adopted"), keys_at("together")), (1, [FAL] * 12))
        self.assertNotIn("directly", err)

    def test_calls_in_flight_and_idle_connections_survive_the_reload(self):
        for library, variable, host in (
            ("httpx", "DEEPSEEK_API_KEY", "api.deepseek.com"),
            ("aiohttp", "OPENROUTER_API_KEY", "openrouter.ai/api"),
        ):
            slow, new = f"tag-pool-slow-{library}", f"tag-pool-new-{library}"
            vendors.on_charge = lambda tag, slow=slow: vendors.gate.clear() if tag == slow else None
            process = rig.start_run(
                "pooled",
                PYTHON,
                "-c",
                POOLED,
                library,
                KEYS[variable],
                f"https://{host}/v1/chat/completions",
                more=[],
                **NONE | {"OPENAI_API_KEY": KEYS["OPENAI_API_KEY"]},
            )
            processes.wait(lambda slow=slow: vendors.charges[slow], "the slow call")
            print(file=process.stdin, flush=True)
            processes.wait(
                lambda new=new, process=process: vendors.charges[new] or process.poll() is not None, "the new call"
            )
            vendors.gate.set()
            out, err = finish_both(process)
            self.assertEqual((out, last_counts(err), len(vendors.charges[slow])), ("200\n" * 4, (0, 4), 1))

    def test_what_is_declined(self):
        jwt = "eyJhbGciOiJIUzI1NiJ9.%s.c2ln" % base64.urlsafe_b64encode(b'{"iss":"a","exp":1}').decode().rstrip("=")
        for value in f"Bearer {jwt}", "AWS4-HMAC-SHA256 Credential=A/20270131/us-east-1/x/aws4_request, Signature=5":
            self.shell(script(TWO, [draw("token")[0], {"Authorization": value}, draw("token")[2]]), 75)
            self.assertRegex(self.err, "(?s)short-lived token.*--keep fal.*2 refused")
            self.assertNotIn("adopted the", self.err)
        self.assertEqual(keys_at("token"), [])
        for more, status, keys in ([], 75, [FAL] * 2), (["--keep", "fal"], 0, [FAL] * 2 + ["second-key"] * 2):
            self.shell(script(TWO, draw("second", FAL), draw("second", "second-key", n=2)), status, more=more)
            self.assertEqual(keys_at("second"), keys)
        for name in "openai", "OPENAI_API_KEY":
            text = script(TWO, chat("kept", key=KEYS["OPENAI_API_KEY"]))
            self.assertEqual(statuses(self.shell(text, more=["--keep", name])), [200] * 2)
            self.assertNotIn("adopted", self.err)
        self.assertEqual(len(keys_at("kept")), 4)

    def test_another_run_cannot_spend_it_or_pass_its_limit(self):
        self.shell(script(["fetch"], draw("before", "second-key")), name="before")
        other = self.adopter(FAL, "owner")
        ours = {"Authorization": "Key $PAYONCE_KEY"}
        url, _, body = draw("thief")
        out = self.shell(
            script(
                ["urllib"],
                [url, ours, body],
                ["$PAYONCE_RUN_URL/fal/fal-ai/flux/dev", ours, body],
                ["$PAYONCE_RUN_URL/fal", ours | {"x-fal-target-url": url}, body],
                ["$PAYONCE_RUN_URL/payonce/v1/tasks", ours, {"kind": "fal", "input": body, "dedupe_key": "k"}],
            ),
            75,
        )
        self.assertEqual((statuses(out), keys_at("thief")), ([401, 401, 401, 403], []))
        for variables in {}, {"FAL_KEY": "second-key"}:
            text = script(TWO, draw("differs", "second-key"))
            for limit in 5, "none":
                self.assertEqual(statuses(self.shell(text, 75, more=["--max-spend", limit], **variables)), [424] * 2)
        self.assertEqual(keys_at("differs"), [])
        # This run would lose the response that it has.
        self.shell(script(["fetch"], draw("before")), 1, name="before", FAL_KEY="second-key")
        again = re.search(r"would be bought again\n.*\n +(.*)", self.err)[1]
        self.assertEqual(
            statuses(self.shell(script(["fetch"], draw("before", "second-key")), 75, name="before")), [424]
        )
        self.assertRegex(
            self.err,
            r"(?s)could not adopt.*`payonce run owner` .process .*wait for it to end.*run before .*; 1 refused\n$",
        )
        self.assertEqual(keys_at("before"), ["second-key"])
        for variables in {}, {"FAL_KEY": FAL}:
            self.shell(script(["fetch"], draw("same", FAL)), **variables)
            self.assertNotIn("warning", self.err)
        self.assertEqual(keys_at("same"), [FAL])
        finish(other)
        for _ in range(2):
            self.assertEqual(
                last_counts(finish_both(rig.start("sh", "-c", again, **NONE | {"FAL_KEY": "second-key"}))[1]), (1, 0)
            )

    def test_an_open_job_is_polled_with_a_rotated_key(self):
        """Another run keeps the instance, and so the first key, from stopping."""
        holder = self.start("echo; cat", name="holder")
        self.addCleanup(holder.kill)
        holder.stdout.readline()
        program = ["node", "sdks.mjs", "fal", "tag-rotated"]
        rig.kill_at_charge("tag-rotated", "rotated", "env", f"FAL_KEY={FAL}", *program, **NONE)
        processes.wait(lambda: not list(rig.dir.glob("payonce-run.*"))[1:], "the killed run to leave")
        for variables, words in ({}, ["env", "FAL_KEY=second-key"]), ({"FAL_KEY": FAL}, []):
            out, err = finish_both(rig.start_run("rotated", *words, *program, **NONE | variables))
            self.assertEqual((last_counts(err), len(vendors.charges["tag-rotated"])), ((1, 0), 1))
            self.assertIn("tag-rotated", out)
            self.assertNotIn("warning", err)
        finish(holder)

    def contain(self, text):
        user = processes.USER
        container = rig.start(
            "unshare",
            "-pf",
            "--mount-proc",
            "setpriv",
            f"--reuid={user.pw_uid}",
            f"--regid={user.pw_gid}",
            "--clear-groups",
            rig.dir / "our bin/payonce",
            "run",
            self.id(),
            "--real-money",
            "--",
            "sh",
            "-c",
            text,
            user=None,
            **NONE,
        )
        self.addCleanup(lambda: container.poll() is None and processes.kill_family({container.pid}))
        return container

    @unittest.skipUnless(processes.USER, "a PID namespace needs root")
    def test_an_open_job_needs_its_key_to_be_adopted_again(self):
        """Until then its old refusal does not end the run, and a container does not wait for it."""
        text = script(["urllib"], ["https://queue.fal.run/fal-ai/slow", *draw("left", FAL)[1:]])
        self.addCleanup(rendered.set)
        self.shell(text, more=["--stop"])
        container = self.contain("echo; cat")
        container.stdout.readline()
        rig.sql("UPDATE payonce.generation_task SET last_error = 'poll: http 401' WHERE status = 'SUBMITTED'")
        self.assertRaises(subprocess.TimeoutExpired, container.wait, GRACE_S)
        rig.sql("UPDATE payonce.generation_task SET last_error = NULL WHERE status = 'SUBMITTED'")
        self.assertIn("1 sent request has not been collected", finish_both(container)[1])
        container = self.contain(text)
        self.assertTrue(any("waiting for 1 accepted job" in line for line in container.stderr))
        rendered.set()
        self.assertNotIn("still open", finish_both(container)[1])
        self.assertEqual((len(vendors.charges["tag-left-urllib"]), secrets()), (1, []))

    def test_addresses_that_the_user_has_chosen(self):
        """Mistral's address lies below the one for OpenAI's SDK, apart from the version."""
        azure = chat("chosen", "ours.openai.azure.com/openai/v1")
        azure[1] = {"api-key": "for-azure"}
        text = script(
            TWO,
            azure,
            chat("chosen", "other.example/v1", "for-proxy"),
            chat("chosen", "other.example/mistral/v1", "for-mistral", "mistral-small-latest"),
        )
        (rig.dir / "moved.conf").write_text("provider mistral { base = 'https://other.example/mistral/v1' }")
        for more, expected in (["--settings", "moved.conf"], (0, 6)), ([], (6, 0)):
            out = self.shell(text, more=["--state", "chosen", *more], OPENAI_BASE_URL="https://other.example/v1")
            self.assertEqual(
                (statuses(out), last_counts(self.err), re.findall(r"key for (\w+);", self.err)),
                ([200] * 6, expected, ["azure_openai", "openai", "mistral"]),
            )
        self.assertEqual(keys_at("chosen")[1::3] + keys_at("chosen")[2::3], ["for-proxy"] * 2 + ["for-mistral"] * 2)
        self.assertEqual({r.headers["api-key"] for r in vendors.seen if "azure" in r.host}, {"for-azure"})

    def test_a_refused_key_and_its_correction(self):
        holder = self.start("echo; cat", name="holder")
        self.addCleanup(holder.kill)
        holder.stdout.readline()
        for key, expected in ("mistyped", [401, 200] * 2), (FAL, [200] * 4):
            out = self.shell(script(TWO, draw("refused", key), chat("refused", key=KEYS["OPENAI_API_KEY"])))
            self.assertEqual(statuses(out), expected, out + self.err)
        finish(holder)

    def test_a_child_with_a_clean_environment(self):
        python = [PYTHON, "libraries.py", "urllib", json.dumps([draw("clean", FAL)])]
        node = [shutil.which("node"), "libraries.mjs", "fetch", python[3]]
        text = (
            f'{PYTHON} -c "$SPAWN_PY" {shlex.quote(json.dumps(node))}; '
            f'node -e "$SPAWN_JS" {shlex.quote(json.dumps(python))}'
        )
        self.assertEqual(statuses(self.shell(text, SPAWN_PY=SPAWN_PY, SPAWN_JS=SPAWN_JS)), [200] * 10)
        self.assertEqual((last_counts(self.err), self.err.count("warning")), ((0, 10), 0))

    def test_a_child_spends_only_with_a_key_that_it_was_given(self):
        def child(*requests, words=""):
            return (
                f"{PYTHON} -c 'import subprocess, sys; subprocess.run(sys.argv[1:], env={{}})' "
                f'/usr/bin/env PATH="$PATH" SSL_CERT_FILE="$SSL_CERT_FILE" NODE_EXTRA_CA_CERTS="$SSL_CERT_FILE" '
                f"{words} sh -c {shlex.quote(script(TWO, *requests) if requests else 'env')}"
            )

        exported = {name: KEYS[name] for name in ("FAL_KEY", "OPENAI_API_KEY")}
        environment = self.shell(child(), **exported)
        self.assertIn("PAYONCE_PRELOAD=", environment)
        self.assertNotRegex(environment, "made-up|" + re.escape((rig.state / "gateway.key").read_text().strip()))
        url, _, body = draw("keyless")
        self.assertEqual(
            statuses(self.shell(child([url, {}, body], chat("keyless", key="guess")), 75, **exported)), [424] * 4
        )
        self.assertEqual([tag for tag in vendors.charges if "keyless" in tag and vendors.charges[tag]], [])
        given = child(chat("given"), draw("given"), words='OPENAI_API_KEY="$OPENAI_API_KEY" FAL_KEY="$FAL_KEY"')
        for more, expected in ([], (0, 4)), (["--replay-only"], (4, 0)):
            self.assertEqual(statuses(self.shell(given, more=more, **exported)), [200] * 4)
            self.assertEqual(last_counts(self.err), expected)

    def test_a_call_fails_if_nobody_replies(self):
        out = self.shell(f"rm payonce-run.*/.ask; {script(TWO, draw('unasked', FAL))}", 75)
        self.assertEqual((statuses(out), keys_at("unasked")), ([424] * 2, []))
        self.assertIn("2 whose key it could not adopt", self.err)


if __name__ == "__main__":
    preload_rig.isolate()
    ROUTES.insert(
        0,
        (
            r"GET queue.fal.run/fal-ai/slow/requests/(\w+)/status",
            lambda _, made: {"status": "COMPLETED" if rendered.is_set() else "IN_QUEUE", "request_id": made},
        ),
    )
    with PreloadRig() as rig:
        vendors = rig.vendor
        unittest.main(warnings="ignore")
