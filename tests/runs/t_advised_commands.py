"""payonce run: each stop, the command that its closing lines advise, and what that buys."""

import base64
import itertools
import json
import re
import shlex
import shutil
import signal
import socket
import unittest
import urllib.parse
import urllib.request

from harness import processes, run_rig
from harness.account import finish, finish_both, last_counts
from harness.run_rig import advised
from harness.testcase import TestCase
from mocks.billing_vendor import BillingVendor

KEYS = ["OPENAI_API_KEY", "ANTHROPIC_API_KEY", "GEMINI_API_KEY"]
tags = (f"tag{n}" for n in itertools.count(1))


def calls(*prompts):
    return "/usr/bin/python3", site.top / "caller.py", *(p if isinstance(p, str) else json.dumps(p) for p in prompts)


def paste(command, status=0, **options):
    return finish_both(site.start("sh", "-c", command, **{"keys": KEYS, **options}), status)


class Base(TestCase):
    maxDiff = None

    def setUp(self):
        self.tag = next(tags)
        self.charges, self.errors = vendor.charges[self.tag], vendor.errors[self.tag]
        self.addCleanup(vendor.gate.set)

    def start(self, *command, more=(), **options):
        return site.payonce("run", self.tag, "--real-money", *more, "--", *command, **{"keys": KEYS, **options})

    def ask(self, *prompts, status=0, more=(), **options):
        return finish_both(self.start(*calls(*prompts), more=more, **options), status)

    def statuses(self, *prompts, **options):
        return [int(line.split()[0]) for line in self.ask(*prompts, **options)[0].splitlines()]

    def listed(self):
        out = finish(site.payonce("list", "--job", self.tag, "--answers", "--json"))
        return [json.loads(line) for line in out.splitlines()]

    def page(self):
        """The run's page in the console."""
        url = urllib.parse.urlsplit(console)
        return (
            urllib.request.urlopen(
                urllib.request.Request(
                    f"http://{url.hostname}:{url.port}/job/{self.listed()[0]['job_id']}",
                    headers={
                        "authorization": "Basic " + base64.b64encode(f"{url.username}:{url.password}".encode()).decode()
                    },
                )
            )
            .read()
            .decode()
        )

    def message(self, **more):
        return {
            "path": "/anthropic/v1/messages",
            "body": {
                "model": "claude-sonnet-4-5",
                "max_tokens": 50,
                **more,
                "messages": [{"role": "user", "content": self.tag}],
            },
        }


class LostCalls(Base):
    def test_a_second_purchase_is_no_replay(self):
        prompt = f"{self.tag} strict"
        self.errors.append((500, "server_error"))
        for _ in range(2):
            err = self.ask(prompt, status=3)[1]
        for replays, use in (0, "bought"), (1, "replayed"):
            self.assertEqual(last_counts(paste(advised(err, "--retry-parked"))[1]), (replays, 1 - replays))
            self.assertEqual([task["replays"] for task in self.listed()], [replays])
            self.assertRegex(self.page(), rf'(?s) saved by {replays} replay.*>{use}</td>.*"replays">{replays or ""}<')
        self.assertEqual(len(self.charges), 2)

    def test_without_a_decision_the_closing_lines_name_the_way_on(self):
        prompts = f"{self.tag} first", f"{self.tag} it's strict retries=2"
        self.ask(prompts[0])
        self.errors.append((502, "server_error"))
        out, err = self.ask(*prompts, status=3)
        self.assertEqual(out.split()[2:], ["502", "424"])
        self.assertRegex(err, "(?s)real money with .*OPENAI_API_KEY.*parked.*payonce rebuy yes")
        for text in err, self.ask(*prompts, status=3)[1]:
            self.assertRegex(
                text.splitlines()[-1],
                r"1 replayed, .*; 0 bought, \$0.00 spent; "
                r"\$0.000\d+ at risk; 1 with an unknown outcome$",
            )
        self.assertIn("server_error", paste(advised(err, " show "))[0])
        self.assertIn("at risk", self.ask(*prompts, more=["--retry-parked"], status=1)[1])
        self.assertEqual(len(self.charges), 2)
        out, err = paste(advised(err, "--retry-parked"))
        self.assertEqual((last_counts(err), len(self.charges)), ((1, 1), 3))
        self.assertNotIn("risk", out)
        self.assertEqual(last_counts(self.ask(*prompts)[1]), (2, 0))

    def test_a_call_that_an_operator_requeued_counts_as_bought_once(self):
        self.errors.append((500, "server_error"))
        task = re.search(r"Task (\d+) may have been billed", self.ask(self.tag)[1])[1]
        finish(site.payonce("resolve", task, "requeue", "--actor", "me", "--note", "again"))
        self.assertEqual(last_counts(self.ask(self.tag)[1]), (0, 1))
        self.assertEqual(last_counts(self.ask(self.tag)[1]), (1, 0))

    def test_the_programs_own_retry_goes_through(self):
        self.errors += [(500, "server_error"), (0, ""), (502, "x"), (0, ""), (503, "x")]
        out, err = self.ask(f"{self.tag} retries=9", more=["--rebuy-below", "0.10"])
        self.assertEqual([line.split()[0] for line in out.splitlines()], ["500", "0", "502", "0", "503", "200"])
        self.assertEqual((len(self.charges), "payonce rebuy" in err), (6, False))
        self.assertRegex(
            err,
            r"payonce: run \w+: 0 replayed, \$0.00 saved; 1 bought, \$0.00075 "
            r"spent; \$0.00375 at risk; 5 bought again\n$",
        )

    def test_nothing_is_bought_again_unless_the_program_asks(self):
        self.errors.append((0, ""))
        self.assertEqual(self.statuses(self.tag, more=["--rebuy-below", "0.10"]), [0])
        self.assertEqual((self.statuses(self.tag), len(self.charges)), ([424], 1))
        self.assertEqual(self.statuses(self.tag, more=["--rebuy-below", "0.10"]), [200])

    def test_the_decision_goes_by_the_stated_bound_and_has_a_total(self):
        self.errors += [(500, "server_error")] * 9
        dear = {
            "path": "/openai/v1/chat/completions",
            "body": {"model": "gpt-5-pro", "max_tokens": 30000, "messages": [f"{self.tag} retries=3"]},
        }
        out, err = self.ask(dear, more=["--rebuy-below", "0.25"])
        self.assertEqual(out.split(), ["500", "424"])
        self.assertRegex(err, r"price at its limit of output tokens is \$3\.6\d*, which is not below \$0\.25")
        options = ["--rebuy-below", "0.10", "--rebuy-total", "0.0018"]
        self.assertEqual(self.statuses(f"{self.tag} retries=9", more=options), [500] * 3 + [424])
        out, err = self.ask(f"{self.tag} retries=9", more=options)
        self.assertEqual(out.split(), ["424"])
        self.assertRegex(err, r"price is \$0\.000\d+, and \$0\.001\d+ of --rebuy-total 0\.0018 are used")

    def test_several_errors_in_a_row_do_not_hold_the_kind(self):
        self.errors += [(500, "server_error")] * 4
        prompts = [f"{self.tag} {n}" for n in range(5)]
        self.assertEqual(self.statuses(*prompts, more=["--rebuy-below", "1"]), [500] * 4 + [200])


class BadAnswers(Base):
    def test_redo_buys_one_answer_in_its_place(self):
        first = self.ask(self.tag, self.tag, self.tag)[0].split()[1::2]
        prompts = self.tag, f"{self.tag} bad={first[1]}", self.tag
        err = self.ask(*prompts, status=3)[1]
        self.assertNotIn("--redo", err)
        self.assertEqual(last_counts(paste(advised(err, "run"), 3)[1]), (2, 0))
        task = re.search(r"received is task (\d+)", err)[1]
        for counts in (2, 1), (3, 0):
            out, text = self.ask(*prompts, more=["--redo", task])
            again = out.split()[1::2]
            self.assertEqual((again[::2], last_counts(text)), (first[::2], counts))
            self.assertNotIn("differs", text)
        self.assertNotIn(again[1], first)
        last = self.ask(self.tag, self.tag, self.tag, more=["--redo", "last"])[0].split()[1::2]
        self.assertEqual((last[:2], len(self.charges)), (again[:2], 5))

    def test_repeating_redo_last_discards_nothing_more(self):
        prompts, redo = [f"{self.tag} {n}" for n in "abc"], ["--redo", "last"]
        first = self.ask(*prompts)[0].split()
        # The program ends before it has asked for the replacement.
        self.assertIn("--redo last discards", self.ask(*prompts[:2], more=redo)[1])
        self.ask(*prompts[:2])
        for _ in range(2):
            out, err = self.ask(*prompts, more=redo)
            self.assertIn("has already discarded", err)
            self.assertEqual((out.split()[:4], len(self.charges)), (first[:4], 4))
        self.ask(*prompts)
        self.ask(*prompts, more=redo)
        self.assertEqual(len(self.charges), 5)

    def test_redo_is_advised_for_a_billed_error(self):
        self.errors.append((200, "server_error"))
        err = self.ask(f"{self.tag} strict stream", status=3)[1]
        for counts in (0, 1), (1, 0):
            self.assertEqual(last_counts(paste(advised(err, "--redo"))[1]), counts)

    def test_a_missing_name_or_program_is_the_only_error(self):
        self.assertIn("NAME is missing", finish_both(site.payonce("run", "--real-money", "--", "true"), 2)[1])
        self.assertNotIn("base URL", finish_both(self.start("./no-such-program"), 127)[1])

    def test_redo_takes_only_an_ended_task_of_this_run(self):
        self.assertIn("no response", self.ask(self.tag, more=["--redo", "last"], status=1)[1])
        self.errors.append((500, "server_error"))
        task = re.search(r"Task (\d+) may have been billed", self.ask(self.tag)[1])[1]
        self.assertIn("--retry-parked", self.ask(self.tag, more=["--redo", task], status=1)[1])
        self.tag = next(tags)
        self.assertIn("has no task", self.ask(self.tag, more=["--redo", task], status=1)[1])

    def test_a_free_error_is_not_replayed(self):
        for request in self.message(stream=True), self.message():
            self.errors.append((200, "overloaded_error"))
            self.assertEqual(self.ask(request)[0], "200\n")
        self.assertEqual(last_counts(self.ask(self.message(), self.message(stream=True))[1]), (0, 2))

    def test_another_error_is_replayed_until_the_user_decides(self):
        for more in ["--rebuy-below", "0.10"], ["--redo", "last"]:
            prompt = f"{self.tag} stream strict {more[0]}"
            self.errors.append((200, "server_error"))
            self.ask(prompt, status=3)
            self.ask(prompt, status=3)
            self.assertEqual(last_counts(self.ask(prompt, more=more)[1]), (0, 1))

    def test_an_error_that_the_program_has_retried_is_not_bought_again(self):
        self.errors.append((200, "server_error"))
        prompt = f"{self.tag} stream retries=1"
        answer = self.ask(prompt)[0].split()[-1]
        self.assertEqual(self.ask(prompt, more=["--rebuy-below", "1"])[0].split(), ["200", answer])


class Identity(Base):
    def test_pairs(self):
        for line in (run_rig.TEST_DIR / "pairs.jsonl").read_text().splitlines():
            pair, self.tag = json.loads(line), next(tags)
            provider = "anthropic" if "messages" in pair["path"] else "openai"
            err = [
                self.ask({"path": f"/{provider}{pair['path']}", "body": pair[which]})[1]
                for which in ("first", "second")
            ][1]
            is_bought = pair["right"].startswith("buy")
            self.assertEqual(last_counts(err), (0, 1) if is_bought else (1, 0), pair)
            if is_bought:
                self.assertRegex(
                    err,
                    r'at (messages\[0\].content:\n +before +".*12-25.*"\n +now +'
                    r'".*12-26.*"|input\[1\]:\n +before +"node 3f1c: owl"\n +now +"node 9b07)',
                )

    def test_the_difference_is_to_the_nearest_answer_and_is_no_label(self):
        def requests(day, *animals):
            return [self.message(metadata={"user_id": day}, system=f"<b>{a}\x1b {day} " + a * 99) for a in animals]

        self.ask(*requests("Monday", "ant", "bee", "cat"))
        err = self.ask(*requests("Friday", "bee"))[1]
        self.assertRegex(
            err,
            r'3 earlier responses .* at system:\n +before +"<b>bee\\u001b Monday bee'
            r'\w+\.\.\.\n +now +"<b>bee\\u001b Friday',
        )
        self.ask()
        self.assertRegex(self.page(), r"<code>system</code>.*\S+&lt;b&gt;bee.*Monday")

    def test_the_nearest_answer_is_found_within_long_prompts(self):
        def requests(*middles):
            return [self.message(system="Żółw " + "a" * 31000 + middle + "z" * 31000) for middle in middles]

        self.ask(*requests("ant 1 one", "bee 1 two", "cat 1 three"))
        self.assertRegex(self.ask(*requests("bee 2 six"))[1], "before .*bee 1 two")
        self.assertRegex(self.ask(*requests("dog 2 three"))[1], "before .*cat 1 three")

    def test_a_listed_header_counts(self):
        for version, counts in (None, (0, 1)), ("2023-06-01", (1, 0)), ("2023-01-01", (0, 1)):
            headers = {"anthropic-version": version} if version else {"x-other": "1"}
            self.assertEqual(last_counts(self.ask(self.message() | {"headers": headers})[1]), counts)

    def test_a_base_url_may_resolve_to_a_private_address(self):
        url = vendor.url.replace("127.0.0.1", "127.1") + "/v1"
        self.assertEqual(self.statuses(self.tag, more=["--state", site.top / "proxy"], OPENAI_BASE_URL=url), [200])

    def test_another_address_needs_a_choice(self):
        other, state = BillingVendor(), ["--state", site.top / "it's here"]
        moved = {"OPENAI_BASE_URL": f"{other.url}/v1"}
        for choice, counts in ("buy", (0, 1)), ("replay", (1, 0)):
            self.tag = next(tags)
            self.ask(more=state, OPENAI_BASE_URL=f"{other.url}/mistyped")
            first = self.ask(self.tag, more=state)[0]
            err = self.ask(self.tag, more=state, status=1, **moved)[1]
            self.assertRegex(err, f"{vendor.url}/v1, but .* {other.url}/v1")
            self.assertIn("again there (up to 1 finished)", err)
            self.assertEqual(last_counts(paste(advised(err, f"address {choice}"), **moved)[1]), counts)
            self.assertEqual(len(other.charges[self.tag]), counts[1])
            self.assertEqual(last_counts(self.ask(self.tag, more=state, **moved)[1]), (1, 0))
            self.assertEqual(self.ask(self.tag, more=state)[0], first)
        self.errors = vendor.errors[self.tag]
        self.errors.append((502, "server_error"))
        err = self.ask(f"{self.tag} lost", more=state)[1]
        self.assertIn("server_error", paste(advised(err, " show "))[0])


class Refusals(Base):
    def test_no_call(self):
        self.assertIn("warning: no call arrived", self.ask()[1])
        self.errors.append((400, "invalid_request_error"))
        self.assertNotIn("warning", self.ask(self.tag)[1])

    def test_the_limit(self):
        err = self.ask(*[self.tag] * 4, more=["--limit=0.002"])[1]
        self.assertIn("2 over the limit", err)
        self.assertEqual(last_counts(paste(advised(err, "--limit"))[1]), (2, 2))

    def test_a_model_without_a_price_under_the_limit(self):
        err = self.ask(self.message(model="unheard-of"), more=["--limit", "1"])[1]
        self.assertIn("1 without a price under", err)
        self.assertIn("remove the limit with --limit none", err)
        err = self.ask(self.message(model="unheard-of"), more=["--limit", "none"])[1]
        self.assertEqual(last_counts(err), (0, 1))

    def test_a_passed_path_is_not_replayed(self):
        stores = [
            {"path": f"/openai/v1/{path}", "body": {"name": self.tag}}
            for path in ("vector_stores", "vector_stores/vs_1/search", "vector_stores2")
        ]
        out, err = self.ask(stores[0], more=["--pass", "/v1/vector_stores"])
        self.assertRegex(out + err, r"(?s)200 gen.*forwarded 1 unprotected")
        err = self.ask(*stores, more=["--pass", "/vector_stores"])[1]
        self.assertRegex(err, r"(?s)forwarded 2 unprotected.*0 replayed.*1 bought")
        self.assertEqual(
            self.statuses(
                {"path": "/openai/v1/vector_stores/../batches", "body": {}}, more=["--pass", "/vector_stores"]
            ),
            [404],
        )
        self.assertIn("bypass the limit", self.ask(more=["--pass", "/x", "--limit", "1"], status=2)[1])
        self.ask(more=["--limit", "1"])
        err = self.ask(stores[0], more=["--pass", "/vector_stores"], status=1)[1]
        self.assertEqual(len(self.charges), 4)
        self.assertRegex(paste(advised(err, "--max-spend none"))[0], "^200")

    def test_the_vendors_own_key_opens_only_that_vendor(self):
        def sent_with(name, request):
            return request | {"key": run_rig.KEYS.get(name, name)}

        out, err = self.ask(
            sent_with("ANTHROPIC_API_KEY", self.message()),
            sent_with("OPENAI_API_KEY", self.message()),
            sent_with("unknown", self.message()),
            sent_with("OPENAI_API_KEY", {"path": "/payonce/v1/tasks", "body": {}}),
        )
        self.assertEqual([line.split()[0] for line in out.splitlines()], ["200"] + ["401"] * 3)
        self.assertIn("3 with an unknown key", err)
        self.assertEqual(self.ask(self.message())[0], out.splitlines(True)[0])


class NotInTheWay(Base):
    def test_completions_and_interactions(self):
        def interaction(**more):
            return {
                "path": "/gemini/v1beta/interactions",
                "body": {"model": "gemini-3-flash-preview", "input": self.tag, **more},
            }

        requests = [
            {"path": "/openai/v1/completions", "body": {"model": "gpt-4o-mini", "prompt": self.tag}},
            interaction(),
            interaction(stream=True),
            interaction(store=False),
        ]
        first, again = self.ask(*requests), self.ask(*requests)
        self.assertEqual((first[0], len(self.charges)), (again[0], 4))
        self.assertRegex(again[1], r"4 replayed, \$0.0113 saved; 0 bought, \$0.00 spent\n")

    def test_calls_run_side_by_side(self):
        vendor.gate.clear()
        one = shlex.join(map(str, calls(f"{self.tag} held")))
        run = self.start("sh", "-c", f"for i in $(seq 20); do {one} & done; wait")
        processes.wait(lambda: len(self.charges) == 20 or run.poll() is not None, "all calls")
        vendor.gate.set()
        err = finish_both(run)[1]
        self.assertEqual((last_counts(err), "waiting" in err), ((0, 20), False), err)

    def test_waiting_is_said_once(self):
        one = shlex.join(map(str, calls(f"{self.tag} held")))
        for more, words in (
            (["--limit", "0.001"], "each reserves"),
            (["--concurrency", "1", "--state", site.top / "one"], "--concurrency"),
        ):
            vendor.gate.clear()
            run = self.start("sh", "-c", f"{one} & {one}; wait", more=more)
            self.assertIn(words, next(line for line in run.stderr if "calls are waiting" in line))
            vendor.gate.set()
            self.assertNotIn("waiting", finish_both(run)[1])

    def test_a_vendor_that_cannot_be_reached_is_named(self):
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            port = closed.getsockname()[1]
            run = self.start(
                *calls(self.tag), more=["--state", site.top / "closed"], OPENAI_BASE_URL=f"http://127.0.0.1:{port}/v1"
            )
            self.assertIn(f"port {port}", next(line for line in run.stderr if "be reached" in line))
            run.terminate()
            self.assertIn("0 bought", finish_both(run, 128 + signal.SIGTERM)[1])

    def test_a_program_that_outlives_its_run_buys_nothing(self):
        for number in signal.SIGKILL, signal.SIGTERM:
            one = shlex.join(map(str, calls(self.tag)))
            run = self.start("sh", "-c", f"exec 3<&0; (echo; read x <&3; {one}) & wait")
            run.stdout.readline()
            processes.wait(lambda run=run: len(processes.children(run.pid)) == 2, "the watcher")
            run.send_signal(number)
            next(line for line in run.stderr if re.search("was killed|no call arrived, so", line))
            self.assertEqual((run.communicate("\n")[0], self.charges), ("424\n", []))

    def test_a_variable_can_be_kept(self):
        def variables(*more):
            out = finish(self.start("env", more=more, GOOGLE_API_KEY="for-maps", keys=["OPENAI_API_KEY"]))
            return dict(line.split("=", 1) for line in out.splitlines())

        kept = variables("--keep", "GOOGLE_API_KEY")
        self.assertEqual((kept["GOOGLE_API_KEY"], kept["GOOGLE_GEMINI_BASE_URL"]), ("for-maps", vendor.url))
        self.assertNotIn("GEMINI_API_KEY", kept)
        self.assertEqual(kept["OPENAI_API_KEY"], kept["PAYONCE_KEY"])

    def test_a_new_vendor_needs_only_a_provider_file(self):
        settings = site.top / "acme.conf"
        settings.write_text(f"""provider acme {{ like = openai_compatible  base = "{vendor.url}/v1"
            sdk {{ keys = {{ACME_KEY}}  urls = {{ACME_URL}} }} }}""")
        out, err = finish_both(
            self.start(
                "sh",
                "-c",
                'curl -s $ACME_URL/chat/completions -H "Authorization: Bearer $ACME_KEY" '
                f"""-d '{{"model": "m", "messages": ["{self.tag}"]}}'""",
                keys=(),
                ACME_KEY="for-acme",
                more=["--settings", settings, "--state", site.top / "acme"],
            )
        )
        self.assertEqual(last_counts(err), (0, 1))
        self.assertIn("for-acme", vendor.keys)


class AtAService(Base):
    def start(self, *command, more=(), before=(), **options):
        return site.payonce(*before, "run", self.tag, *more, "--", *command, **{"keys": (), **options})

    def test_a_client_may_redo_but_not_decide(self):
        self.ask(self.tag)
        self.assertEqual(last_counts(self.ask(self.tag, more=["--redo", "last"])[1]), (0, 1))
        for more in ["--rebuy-below", "1"], ["--pass", "/x"]:
            self.assertIn("needs --real-money", self.ask(more=more, status=2)[1])
        self.errors.append((500, "server_error"))
        self.ask(f"{self.tag} lost")
        retry = ["--retry-parked", "--yes"]
        as_reader = f"host={site.state}/run user=payonce dbname=payonce options=-crole=payonce_reader"
        self.assertIn("operator", self.ask(f"{self.tag} lost", more=retry, before=["-d", as_reader], status=1)[1])
        self.assertEqual(len(self.charges), 3)
        self.assertEqual(
            last_counts(self.ask(f"{self.tag} lost", more=retry, before=["-c", site.state / "payonce.conf"])[1]),
            (0, 1),
        )


if __name__ == "__main__":
    with run_rig.RunRig() as site:
        vendor = site.vendor
        shutil.copy(run_rig.TEST_DIR / "caller.py", site.top)
        console = site.gateway()
        unittest.main(warnings="ignore")
