"""A rerun gets further than the start before it, or says why not."""

import json
import re
import threading
import unittest

from harness import processes, run_rig
from harness.account import finish, finish_both, last_counts
from harness.testcase import TestCase
from mocks.server import Scripted

JSON, PNG = {"Content-Type": "application/json"}, {"Content-Type": "image/png"}
KEYS, STUCK = ["OPENAI_API_KEY", "REPLICATE_API_TOKEN"], "got no further"
HEAD = """
import datetime, hashlib, json, os, sys, time, urllib.request
O, R = os.environ["OPENAI_BASE_URL"], os.environ["REPLICATE_BASE_URL"] + "/v1"
def send(url, body=None, method=None, key=os.environ["PAYONCE_KEY"], **headers):
    data = urllib.request.urlopen(urllib.request.Request(url, body and json.dumps(body).encode(), {
        "Authorization": "Bearer " + key, "Content-Type": "application/json"} | headers, method=method)).read()
    return json.loads(data) if data[:1] == b"{" else hashlib.sha256(data).hexdigest()
def ask(*texts, base=O, key=os.environ["OPENAI_API_KEY"]):
    return send(base + "/chat/completions", {"model": "gpt-4o-mini", "max_tokens": 9, "messages": [
        {"role": "user", "content": text} for text in texts]}, key=key)
def say(*texts, **more):
    print(ask(*texts, **more)["id"], flush=True)
def now(seconds=0, zone=datetime.UTC):
    return datetime.datetime.now(zone) + datetime.timedelta(seconds=seconds)
"""
CHART = "file = O + '/containers/{container_id}/files/{file_id}'.format(**ask('chart')['made'])\n"
DOWNLOAD = "print(send(file + '/content'))\n"
WAIT = "job = send(R + '/models/a/b/predictions', {'input': {'prompt': '%s'}}, Prefer='wait')\nprint(job['output'])\n"


class Vendor(Scripted):
    """`reply`, if set, is the response to each GET and DELETE."""

    def __init__(self):
        super().__init__(None)
        self.gate, self.charges, self.reply = threading.Event(), 0, None

    def respond(self, request):
        self.seen.append(request)
        if request.path.endswith("/traces/ingest"):
            return 204, {}, ""
        if request.method == "POST":
            return self.sell(request.path, json.loads(request.body))
        if "/predictions/" in request.path:
            return (
                200,
                JSON,
                {"id": request.path.split("/")[-1]} | (self.reply or {"status": "succeeded", "output": ["a", "b"]}),
            )
        return self.reply or (200, PNG, b"\x89PNG\0" + request.path.encode())

    def sell(self, path, body):
        if "cntr_" in str(body) and self.reply:
            return self.reply
        self.charges += 1
        name = f"gen{self.charges}x"
        if "lost" in str(body) and self.reply:
            return self.reply
        if path.endswith("/predictions"):
            return (
                201,
                JSON,
                {
                    "id": name,
                    "status": "processing",
                    "output": ["a"] if "partial" in str(body) else None,
                    "urls": {"get": f"{self.url}/v1/predictions/{name}"},
                },
            )
        if not path.endswith("/completions"):
            return 200, JSON, {"job_id": name} if self is other else {"id": body.get("file_id", name)}
        return (
            200,
            JSON,
            {
                "id": name,
                "model": "gpt-4o-mini",
                "usage": {"prompt_tokens": 100000, "completion_tokens": 0},
                "made": {"container_id": f"cntr_{name}", "file_id": f"cfile_{name}"},
                "choices": [{"finish_reason": "stop", "message": {"content": body["messages"][0]["content"]}}],
            },
        )


class Case(TestCase):
    def setUp(self):
        vendor.reply = other.reply = None
        self.name, self.variables = self.id().partition(".")[2], {}

    def start(self, program, *more):
        (site.top / "program.py").write_text(HEAD + program)
        return site.start_run(self.name, "python3", "program.py", more=more, keys=KEYS, **self.variables)

    def check(self, start, status=0, bought=0):
        before = vendor.charges + other.charges
        out, self.err = finish_both(start(), status)
        self.assertEqual(vendor.charges + other.charges - before, bought, self.err)
        return out

    def go(self, program, *more, **expected):
        return self.check(lambda: self.start(program, *more), **expected)

    def paste(self, option, bought=0):
        command = run_rig.advised(self.err, option)
        first, second = (
            self.check(lambda: site.start("sh", "-c", command, keys=KEYS, **self.variables), bought=n)
            for n in (bought, 0)
        )
        # `show` prints ages, which differ from one moment to the next.
        self.assertEqual(*(re.sub(r".*, (?=\S+ \S+ UTC)|\d[\w .]* ago", "", out) for out in (first, second)))
        return first

    def sql(self, text):
        port, socket = (site.state / "pg/postmaster.pid").read_text().splitlines()[3:5]
        return finish(site.start("psql", "-XAt", "-h", socket, "-p", port, "-U", "payonce", "-c", text)).strip()

    def await_jobs(self):
        processes.wait(
            lambda: (
                self.sql("SELECT count(*) FROM payonce.generation_task WHERE status IN ('RUNNING', 'SUBMITTED')") == "0"
            ),
            "the jobs to end",
        )


class HeldVendor(Case):
    def setUp(self):
        super().setUp()
        self.variables = {"OPENAI_API_KEY": "second-key"}

    def test_a_limit_holds(self):
        self.go("try: say('a')\nexcept OSError: pass", "--max-spend", 1, "--no-preload", status=75)
        self.assertRegex(self.err, "(?s)`payonce run holder`.*wait for it to end.*daily limit")
        for key in "os.environ['OPENAI_API_KEY']", "'key-from-a-file'":
            self.go(f"say('a', base='{vendor.url}/v1', key={key})", status=1)
            self.assertIn("wait for it to end", self.err)

    def test_the_advice_keeps_a_remembered_limit(self):
        self.go("", "--max-spend", 1)
        self.go("say('a' * 100000)", status=1)
        self.assertIn("--max-spend 1", run_rig.advised(self.err, "--state"))
        self.paste("--state", bought=1)

    def test_without_a_limit(self):
        self.go(WAIT % "other vendor", bought=1)
        self.go("say('a')", status=1)
        self.assertNotIn("--state", self.err)
        self.go("try: say('a')\nexcept OSError: pass", "--no-strict")


class Headers(Case):
    def speak(self, names, value, bought):
        return self.go(
            f"for name in {names}: print(send('{other.url}/speak', [name], key='k', **{{name: '{value}'}}))",
            "--protect",
            other.url,
            bought=bought,
        )

    def test_only_the_versions_of_a_client_are_ignored(self):
        ignored = [
            "X-Stainless-Runtime-Version",
            "X-Stainless-Package-Version",
            "X-Fern-SDK-Version",
            "X-Fern-Language",
        ]
        counted = [
            "Cartesia-Version",
            "X-SDK-API-Version",
            "X-Voice-Package-Version",
            "Accept-Language",
            "X-Client-Version",
        ]
        first = self.speak(ignored + counted, 1, bought=9)
        self.assertEqual(self.speak(ignored + counted, 2, bought=5).splitlines()[:4], first.splitlines()[:4])
        self.assertRegex(self.err, "(?s)bodies are equal. A header may differ.*Either .* or .*Unused: 5 calls")


class Clock(Case):
    def test_the_loss_is_told_at_once(self):
        program = "for n in 'aab': say(f'It is {now().isoformat()}. {n}'); sys.stdin.read()"
        first = self.go(program, bought=3)
        self.assertNotIn("--ignore-clock", self.err)
        rerun, self.err = self.start(program), ""
        while "bin/payonce" not in self.err:
            self.err += rerun.stderr.readline() or self.fail(self.err)
        run_rig.kill(rerun)
        self.assertRegex(self.err, r"(?s)messages\[0\].content:\n +before .*It is.*earlier time")
        self.assertEqual(self.paste("--ignore-clock"), first)
        self.assertEqual(self.go(program, "--ignore-clock", "--replay-only"), first)

    def test_it_stops_after_a_start_that_was_not_whole(self):
        program = "for n in range(int(os.environ['CALLS'])): say(f'{now()} {n}')\nsys.exit(int(os.environ['STATUS']))"

        def go(calls, exits, *more, **expected):
            self.variables = {"CALLS": calls, "STATUS": exits}
            return self.go(program, *more, **{"status": exits} | expected)

        first = go(2, 3, bought=2)
        go(3, 0, status=1)
        self.assertIn("but for the current time", self.err)
        self.assertEqual(go(2, 3, "--ignore-clock"), first)
        # The choice is remembered, and only until a start ends whole.
        self.assertEqual(go(3, 0, bought=1).split()[:2], first.split())
        go(3, 3, bought=3)
        go(3, 0, status=1)
        command = run_rig.advised(self.err, "--buy-changed")
        for _ in range(2):
            self.check(lambda: site.start("sh", "-c", command, keys=KEYS, **self.variables), bought=3)

    def test_a_swallowed_refusal_is_not_whole(self):
        program = "try: say(str(now()))\nexcept OSError: pass\n"
        first = self.go(program + "sys.exit(3)", status=3, bought=1)
        self.go(program, "--no-strict")
        self.go(program, status=75)
        self.assertEqual(self.paste("--ignore-clock"), first)

    def test_a_run_by_url_alone_replays_a_new_signature(self):
        program = "base = O.replace(os.environ['PAYONCE_RUN_URL'].split('/')[-1], str(os.getpid()))\n"
        program += "say(f'https://files.example/a?X-Amz-Signature={os.getpid()}', base=base)"
        for bought in 1, 0:
            self.go(program, bought=bought)

    def test_which_times_count(self):
        self.variables = {"TZ": "XST-5:30"}
        program = """
for n, t in enumerate([now(), now(zone=None), now().replace(tzinfo=None), now().astimezone().isoformat(), now(-30),
                       now(-600), now(600), now(-3600, None), now().time(), now(%d).date()]): say(f'{n} {t}')"""
        first = self.go(program % 0, bought=10).split()
        self.assertEqual(self.go(program % 86400, "--ignore-clock", bought=5).split()[:5], first[:5])
        self.assertRegex(self.err, r"Unused: 5 calls .*\$0.075")

    def test_an_identical_request_comes_first(self):
        self.go("open('times', 'w').write(f'{now()},{now(-1)}')")
        program = "for t in open('times').read().split(',')[::%d]: say(t)"
        first = self.go(program % 1, bought=2).split()
        self.assertEqual(self.go(program % -1, "--ignore-clock").split(), first[::-1])

    def test_a_time_that_is_no_longer_current_may_be_quoted(self):
        program = "say(str(now()), ask(str(now()))['choices'][0]['message']['content'])"
        self.variables = {"TZ": "XST-5"}
        first = self.go(program.replace("now()", "now(zone=None)"), bought=2)
        self.variables = {}
        self.assertEqual(self.go(program, "--ignore-clock"), first)

    def test_the_longest_start_is_continued(self):
        program = "last = ''\nfor _ in range(%d): print(last := ask(f'{now()} {last}')['id'])"
        self.go(program % 1, bought=1)
        second = self.go(program % 3, bought=3)
        self.assertEqual(self.paste("--ignore-clock"), second)
        self.go(program % 4, "--ignore-clock", bought=1)
        self.assertNotIn("unused", self.err)
        self.go("say(str(now()) + ' edited')", "--ignore-clock", bought=1)
        self.assertRegex(self.err, r"now .*\(time\).* edited")

    def test_a_change_of_daylight_saving_time(self):
        """The attempt began 1,000 seconds ago, and its zone went from +1 to +2 hours after 500."""
        self.assertEqual(
            self.sql("""
            SELECT payonce.run_read_times(jsonb_populate_record(NULL::payonce.run_attempt, jsonb_build_object(
                'began_at', to_timestamp(n - 1000), 'zone', ARRAY[3600, n - 500, 7200])), format(';t,%s,', n + s)) IS NOT NULL
              FROM CAST(extract(epoch FROM now()) AS bigint) n, unnest('{2900,3400,6500,7000}'::int[]) s""").split(),
            list("tfft"),
        )

    def test_with_signatures(self):
        self.check_signed("say(str(now()), f'https://files.example/a?X-Amz-Signature={os.getpid()}')")

    def test_with_a_signature_inside_a_text(self):
        link = "https://files.example/a?sv=1&se=2099-01-01T00:00:{os.getpid() % 60:02}Z&sig={os.getpid()}"
        self.check_signed(f"say(str(now()), f'Describe {link} briefly')")

    def check_signed(self, program):
        first = self.go(program, bought=1)
        self.go(program, "--ignore-clock", status=1)
        self.assertIn("but for a link's signature\n", self.err)
        self.go(program, "--buy-changed", bought=1)
        self.go(program + "; sys.exit(3)", bought=1, status=3)
        self.go(program, status=1)
        self.assertIn(self.paste("--ignore-signatures --ignore-clock"), first)


class Downloads(Case):
    def test_a_file_outlives_its_container(self):
        first = self.go(CHART + DOWNLOAD, bought=1)
        for status in 400, 403, 404, 410:
            vendor.reply = status, JSON, {}
            self.assertEqual(self.go(CHART + DOWNLOAD + "send(file, method='DELETE')"), first)
        self.assertEqual(self.go(CHART + DOWNLOAD, "--replay-only"), first)
        self.assertEqual(self.go(CHART + "send(file, method='DELETE'); print(1)\n" + DOWNLOAD, status=1), "1\n")

    def test_only_a_final_status_is_recalled(self):
        program = CHART + "print(send(file)['status'])"
        for state, bought, status, recalled in ("generating", 1, 1, ""), ("completed", 0, 0, "completed\n"):
            vendor.reply = 200, JSON, {"status": state}
            self.go(program, bought=bought)
            vendor.reply = 400, JSON, {}
            self.assertEqual(self.go(program, status=status), recalled)

    def test_the_first_start_gets_a_copy_only_of_a_file(self):
        vendor.reply = 200, JSON, {"progress": 40}
        run = self.start(CHART + "for _ in 1, 2: print(send(file + '/content')); send(file); input('read\\n')")
        content = run.stdout.readline()
        self.assertEqual(run.stdout.readline(), "read\n")
        copies = "SELECT count(*) FROM payonce.run_download WHERE body LIKE '%progress%'"
        processes.wait(lambda: self.sql(copies) == "2", "both copies")
        vendor.reply = 404, JSON, {}
        out, err = run.communicate("\n", timeout=120)
        self.assertEqual(out, content)
        self.assertIn("HTTP Error 404", err)

    def test_the_vendor_comes_first(self):
        first = self.go(CHART + DOWNLOAD, bought=1)
        vendor.reply = 200, PNG, "newer"
        self.assertNotEqual(newer := self.go(CHART + DOWNLOAD), first)
        for vendor.reply, status in ((500, JSON, {}), 1), ((200, JSON, {"error": "expired"}), 0):
            self.go(CHART + DOWNLOAD, status=status)
        self.assertEqual(self.go(CHART + DOWNLOAD, "--replay-only"), newer)

    def test_what_is_not_kept(self):
        program = (
            CHART
            + """
ask('file-of-mine1'); send(O + '/things', {'file_id': 'file-of-mine1'})
for url in O + '/files/file-of-mine1/content', file + '/client_secrets', file + '/content':
    try: print(send(url))
    except Exception: print('none')"""
        )
        first = self.go(program, bought=3).split()
        vendor.reply = 404, JSON, {}
        self.assertEqual(self.go(program).split(), ["none", "none", first[2]])
        for vendor.reply, status in (
            ((200, PNG, bytes((16 << 20) + 1)), 0),
            ((206, PNG, "a"), 0),
            ((200, PNG, iter([bytes(2 << 20), None])), 1),
        ):
            self.go(CHART + DOWNLOAD, status=status)
        self.assertEqual(self.go(CHART + DOWNLOAD, "--replay-only").split(), first[2:])

    def test_the_largest_file_at_a_protected_host_and_its_purge(self):
        program = f"P = '{other.url}/jobs'\nprint(send(P + '/%s.mp4' % send(P, [1], key='k')['job_id'], key='k'))"
        other.reply = 200, PNG, bytes(range(256)) * 65536
        first = self.go(program, "--protect", other.url, bought=1)
        other.reply = 410, JSON, {}
        self.assertEqual(self.go(program, "--protect", other.url), first)
        finish(site.payonce("purge", "--job", self.name))
        self.assertEqual(self.sql("SELECT count(*) FROM payonce.run_download WHERE length(body) > 1e6"), "0")

    def test_a_failed_save(self):
        self.sql("ALTER TABLE payonce.run_download ADD CONSTRAINT broken CHECK (false) NOT VALID")
        self.addCleanup(self.sql, "ALTER TABLE payonce.run_download DROP CONSTRAINT broken")
        self.go(CHART + DOWNLOAD + "say('next')", "--strict", bought=2)


class Stuck(Case):
    def fail_twice(self, program, bought):
        self.go(program, status=1, bought=bought)
        self.assertNotIn(STUCK, self.err)
        self.go(program, status=1)
        self.assertIn(STUCK, self.err)
        self.assertNotIn("To continue", self.err)

    def test_a_file_that_is_gone(self):
        vendor.reply = 400, JSON, {"error": {"message": "Container is expired."}}
        self.fail_twice("say('a')\n" + CHART + "say('b')\n" + DOWNLOAD, 3)
        self.assertRegex(self.err, r"(?s)GET /v1/containers/\S+/content, with the status 400.*buys 1 call .*\$0.015")
        vendor.reply = None
        self.paste("--redo", bought=1)

    def test_a_new_call_that_needs_it(self):
        vendor.reply = 400, JSON, {"error": {"message": "Container is expired."}}
        self.fail_twice("say(ask('chart')['made']['container_id'])", 1)
        vendor.reply = None
        self.paste("--redo", bought=2)

    def test_a_job(self):
        program = """url = f"{O}/vector_stores/{send(O + '/vector_stores', dict(name='a'))['id']}/files"
assert send(url + '/' + send(url, {'file_id': 'file-1'})['id']).get('status') == 'completed'"""
        vendor.reply = 200, JSON, {"status": "in_progress", "error": None}
        self.fail_twice(program, 2)
        task = re.search(r"job of task (\d+) had not finished.*later", self.err)[1]
        for status, body, is_offered in [
            (200, {"status": "brewing"}, False),
            (503, {"error": "not found"}, False),
            (400, {"error": "bad limit"}, False),
            (403, {"error": "The key has expired"}, False),
            (404, {"error": "not ready"}, False),
            (200, {"error": {"message": "no"}}, True),
            (200, {"status": "failed"}, True),
        ]:
            vendor.reply = status, JSON, body
            self.go(program, status=1)
            self.assertIn(STUCK, self.err)
            self.assertEqual(re.findall(r"--redo (\d+)", self.err), [task] * is_offered, self.err)
        vendor.reply = 200, JSON, {"status": "completed"}
        self.paste("--redo", bought=1)

    def test_no_purchase_is_advised_for_a_mistake_of_the_program(self):
        vendor.reply = 404, JSON, {}
        for bought, mistake in (1, "1 / 0"), (0, "send(O + '/files/file-7')"), (0, "send(file + '7')"):
            self.fail_twice(CHART + mistake, bought)
            self.assertNotIn("--redo", self.err)

    def test_a_file_that_the_program_has_deleted(self):
        vendor.reply = 404, JSON, {}
        self.fail_twice(CHART + "try: send(file, method='DELETE')\nfinally: send(file)", 1)
        self.assertNotIn("--redo", self.err)

    def test_the_content_of_a_file_is_no_error(self):
        program = CHART + DOWNLOAD + "1 / 0"
        vendor.reply = 200, {"Content-Type": "application/octet-stream"}, {"error": 0.03}
        self.fail_twice(program, 1)
        self.assertNotIn("--redo", self.err)
        for vendor.reply, is_offered in ((404, JSON, {}), False), ((200, JSON, {"error": "expired"}), True):
            self.go(program, status=1)
            self.assertEqual("--redo" in self.err, is_offered, self.err)

    def test_what_does_not_count(self):
        self.go("say('a'); 1 / 0", status=1, bought=1)
        for program, status, bought in [
            ("say('b'); say('a'); 1 / 0", 1, 1),
            *[("say('a'); os.kill(os.getpid(), 9)", 137, 0)] * 2,
            ("say('a'); 1 / 0", 1, 0),
            *[("say('a'); send(O + '/batches', [1])", 1, 0)] * 2,
        ]:
            self.go(program, "--max-spend", 1, status=status, bought=bought)
            self.assertNotIn(STUCK, self.err)


class Waited(Case):
    def test_a_rerun_gets_the_finished_job(self):
        vendor.reply = {"status": "processing"}
        for bought in 1, 0:
            self.go(WAIT % "slow" + "assert job['output']", status=1, bought=bought)
        self.assertRegex(self.err, r"job of task \d+ had not finished")
        self.assertNotIn("--redo", self.err)
        vendor.reply = None
        self.await_jobs()
        self.assertEqual(self.paste("run"), "['a', 'b']\n")

    def test_what_later_requests_may_build_on_stays(self):
        program = (
            WAIT % "partial"
            + (WAIT % "unasked").replace(", Prefer='wait'", "")
            + WAIT % "polled"
            + "send(job['urls']['get'])"
        )
        first = self.go(program, bought=3)
        self.await_jobs()
        self.assertEqual((self.go(program), first), ("['a']\nNone\nNone\n",) * 2)
        self.assertRegex(self.err, r"partial output from task \d+, since")
        self.assertIn('"b"', self.paste(" show "))


class Closing(Case):
    def test_traces(self):
        program = "say('a'); send(O + '/traces/ingest', {'id': os.getpid()})"
        self.go(program, "--strict", "--max-spend", 1, bought=1)
        self.assertEqual((last_counts(self.err), vendor.seen[-1].path), ((0, 1), "/v1/traces/ingest"))
        vendor.seen.clear()
        self.go(program, "--replay-only")
        self.assertEqual(vendor.seen, [])

    def test_a_parked_call_that_the_program_does_not_repeat(self):
        vendor.reply = 500, JSON, {}
        self.go("say('lost')", status=1, bought=1)
        vendor.reply = None
        self.go("", "--retry-parked", "--yes", bought=1)
        self.assertRegex(self.err, r"0 replayed, \$0.00 saved; 1 bought, .*at risk; 1 bought again\n$")
        self.go("say('lost')")
        self.assertEqual(last_counts(self.err), (1, 0))

    def test_another_directory(self):
        def run_after(steps, bought=0):
            self.check(
                lambda: site.start(
                    "sh",
                    "-c",
                    steps + '; exec "$@"',
                    "sh",
                    site.top / "bin/payonce",
                    "run",
                    self.name,
                    "--real-money",
                    "--",
                    "python3",
                    "-c",
                    HEAD + "say('a')",
                    keys=KEYS,
                ),
                bought=bought,
            )
            return re.findall("last started in (.*). Both .* responses and its limit", self.err)

        self.assertEqual(run_after("mkdir 'a &%41' b; cd 'a &%41'", bought=1), [])
        self.assertEqual(run_after("cd b"), [f"{site.top}/a &%41"])
        self.assertEqual(run_after("mv b c; cd c"), [])
        self.assertEqual(run_after("mv c d; ln -s d c; cd d"), [])


if __name__ == "__main__":
    vendor, other = Vendor(), Vendor()
    with run_rig.RunRig(vendor) as site:
        # It has the vendors, and saves each start that of an instance.
        site.start_run("holder", "sh", "-c", "echo; cat", keys=KEYS).stdout.readline()
        unittest.main(warnings="ignore")
