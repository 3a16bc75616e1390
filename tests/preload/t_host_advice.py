"""A run's advice about hosts, prices and keys is short, and works when it is pasted twice under a limit."""

import json
import re
import shlex
import unittest
from typing import Any

from harness import preload_rig, processes, testcase
from harness.account import finish, finish_both, last_counts
from harness.preload_rig import PYTHON, TWO, PreloadRig, chat, script
from mocks.real_name_vendors import KEYS, ROUTES
from mocks.server import Request, Scripted

LIMIT = "--max-spend", 1
KEY = {"X-Api-Key": "a-key"}
NEVER = "Never protect a database or an index"
# Like most programs, it dies at its first error.
IN_TURN = """
import json, requests, sys
for url, headers, body in json.loads(sys.argv[1]):
    reply = requests.post(url, headers=headers, json=body)
    print(json.dumps(["requests", reply.status_code]))
    reply.raise_for_status()
"""
OWN_KEY = """
import openai
openai.OpenAI(api_key="second-key").chat.completions.create(
    model="gpt-4o-mini", max_tokens=9, messages=[{"role": "user", "content": "tag-own-key"}])
"""
documents: list[str] = []


class LocalModel(Scripted):
    asked = 0

    def respond(self, request: Request) -> tuple[int, dict[str, str], Any]:
        self.asked += request.method == "POST"
        choice = {"finish_reason": "stop", "message": {"content": "good"}}
        usage = {"prompt_tokens": 10, "completion_tokens": 10}
        return 200, {"Content-Type": "application/json"}, {"id": "c", "usage": usage, "choices": [choice]}


def post(url: str, tag: str, headers: dict[str, str] = KEY) -> list[object]:
    return [f"https://{url}", headers, {"text": f"tag-{tag}"}]


def dub(tag: str) -> list[object]:
    return post("api.elevenlabs.io/v1/dubbing", tag, {"xi-api-key": "$ELEVENLABS_API_KEY"})


def in_turn(*requests: object) -> str:
    return shlex.join([PYTHON, "-c", IN_TURN, json.dumps(requests)])


def once(*requests: object) -> str:
    return script(["urllib"], *requests)


def billed(tag: str) -> int:
    return sum(len(made) for name, made in vendors.charges.items() if name.startswith(f"tag-{tag}"))


def vectorize(request: Any) -> Any:
    """A database that embeds with the key that its client passes on."""
    if request.headers["X-OpenAI-Api-Key"] != KEYS["OPENAI_API_KEY"]:
        return request.reply(401, {})
    return {"stored": True}


class Case(testcase.TestCase):
    def paste(self, command: str, statuses: list[int], status: int = 0, **variables: object) -> None:
        self.out, self.err = finish_both(rig.start("sh", "-c", command, **variables), status)
        self.assertEqual([json.loads(line)[1] for line in self.out.splitlines()], statuses, self.out + self.err)

    def go(self, text: str, statuses: list[int], *more: object, status: int = 0, **variables: object) -> None:
        (rig.dir / "program").write_text(text)
        words = rig.dir / "our bin/payonce", "run", self._testMethodName, "--real-money", *more, "--", "sh", "program"
        self.paste(shlex.join(map(str, words)), statuses, status, **variables)

    def advice(self, words: str) -> str:
        (command,) = [line for line in self.err.splitlines() if line.startswith("    ") and words in line]
        return command

    def lines_about(self, pattern: str) -> list[str]:
        return [line for line in self.err.splitlines() if re.search(pattern, line)]

    def error_text(self) -> str:
        """Of the program's first request."""
        return json.loads(json.loads(self.out.splitlines()[0])[3])["error"]["message"]

    def refusal(self) -> list[str]:
        """The lines from the refusal to the sums."""
        return self.err[self.err.index("payonce: it refused") :].splitlines()[:-1]


class Shared(Case):
    def setUp(self) -> None:
        rig.hold()


class Hosts(Shared):
    def test_an_index_is_warned_of_and_can_be_released(self) -> None:
        search = once(post("other.example/query", "search"))
        documents.append("old")
        self.go(search, [200], *LIMIT)
        self.assertLessEqual(len(self.lines_about("other.example")), 2)
        (line,) = self.lines_about("--protect|^ ")
        self.assertRegex(line, f"Only if it generates something, add --protect .*{NEVER}")
        options = re.search("add (--protect .*=)USD", line)[1] + "0.001"
        self.go(search, [200], *options.split())
        self.assertNotIn("was replayed", self.err)
        documents.append("new")
        self.go(search, [200])
        self.assertIn("old", self.out)
        self.assertIn("1 call to the protected host other.example was replayed", self.err)
        options = re.search("from now on give (--keep other.example),", self.err)[1]
        for _ in range(2):
            self.go(search, [200], *options.split())
            self.assertIn("new", self.out)
            self.assertNotRegex(self.err, "--protect|protected host")

    def test_one_command_is_enough_under_a_limit(self) -> None:
        paths = "traces", "v1/embeddings?api_key=a-secret", "v1/rerank"
        self.go(in_turn(*(post(f"queue.example/{path}", "enough") for path in paths)), [200, 424], *LIMIT, status=1)
        self.assertEqual((len(self.lines_about("--protect")), billed("enough")), (1, 1))
        self.assertIn(NEVER, self.err)
        command = self.advice("--protect queue.example --price queue.example/=USD")
        self.paste(command, [], status=2)
        for _ in range(2):
            self.paste(command.replace("=USD", "=0.3"), [200] * 3)
            self.assertEqual(billed("enough"), 4)
        self.go(once(post("queue.example/say", "enough"), dub("enough")), [402] * 2, status=75)
        self.assertRegex(self.err, "(?s)(?=.*1 over the limit).*1 to a path without a price under a limit")
        self.assertRegex(self.error_text(), "^the limit of run .* are used")

    def test_one_command_names_all_hosts(self) -> None:
        self.go(
            once(*(post(f"{h}.example/v1/embeddings", "all") for h in ("queue", "other"))), [424] * 2, *LIMIT, status=75
        )
        command = self.advice("--protect").replace("=USD", "=0.1")
        for _ in range(2):
            self.paste(command, [200] * 2)
            self.assertEqual(billed("all"), 2)

    def test_a_table_is_no_generation_api(self) -> None:
        paths = "rest/v1/messages", "rest/v1/embeddings?select=*", "db/rest/v1/responses", "rest/v1/rpc/embeddings"
        inserts = script(TWO, *(post(f"other.example/{path}", "table") for path in [*paths, "rpc/embeddings"]))
        for sent in 10, 20:
            self.go(inserts, [200] * 10, *LIMIT)
            self.assertEqual(billed("table"), sent)
        paths = "v1/messages", "functions/v1/embeddings", "forest/v1/messages", "rest/v1/chat/completions"
        self.go(script(TWO, *(post(f"other.example/{path}", "table") for path in paths)), [424] * 8, status=75)

    def test_a_placeholder_that_is_passed_on(self) -> None:
        text = script(TWO, post("other.example/v1/objects", "on", KEY | {"X-OpenAI-Api-Key": "$OPENAI_API_KEY"}))
        self.go(text, [401] * 2, *LIMIT)
        self.assertIn("placeholder for a key to other.example (in x-openai-api-key).", self.err.lower())
        self.assertEqual(re.findall(r"--(?:keep|protect) \S+", self.err), ["--keep OPENAI_API_KEY"])
        command = self.advice("--keep")
        for _ in range(2):
            self.paste(command, [200] * 2)
            self.assertNotIn("placeholder for", self.err)


class Prices(Shared):
    def test_a_hosts_price_admits_no_other_vendor(self) -> None:
        """The other vendor comes first, and so could take a price that names none."""
        text = once(dub("root"), post("queue.example/v1/read", "reader"))
        for price in "/=0.001", "/v1=0.001", "queue.example/=0.001":
            self.go(text, [402, 200], *LIMIT, "--protect", "queue.example", "--price", price, status=75)
            self.assertEqual((billed("root"), billed("reader")), (0, 1))
        command = self.advice("--price elevenlabs/v1/dubbing=USD").replace("=USD", "=0.25")
        for _ in range(2):
            self.paste(command, [200] * 2)
            self.assertEqual((billed("root"), billed("reader")), (1, 1))

    def test_a_path_stays_with_its_first_vendor(self) -> None:
        first, second = (post(f"{host}.example/v1/dubbing", f"shared-{host}") for host in ("queue", "other"))
        more = *LIMIT, "--protect", "queue.example", "--protect", "other.example", "--price", "/v1/dubbing=0.01"
        self.go(once(first, second, dub("shared")), [200, 402, 402], *more, status=75)
        for options in (), more:
            self.go(once(second, dub("shared"), first, first), [402, 402, 200, 200], *options, status=75)
        self.assertEqual(billed("shared"), 2)
        command = self.advice("--price other.example/v1/dubbing=USD").replace("=USD", "=0.25")
        for _ in range(2):
            self.paste(command, [200] * 4)
            self.assertEqual(billed("shared"), 4)

    def test_a_vendors_path_beside_a_protected_host(self) -> None:
        more = *LIMIT, "--protect", "queue.example", "--price", "/say=0.01", "--price", "/v1/dubbing=0.25"
        self.go(once(dub("beside"), post("queue.example/say", "beside")), [200] * 2, *more)
        self.assertIn("$0.26 spent", self.err)

    def test_only_a_price_that_names_its_vendor_lowers_one(self) -> None:
        steps = ("elevenlabs", 0.2, 0.2), ("", 0.01, 0.2), ("", 0.3, 0.3), ("elevenlabs", 0.1, 0.1)
        for n, (vendor, given, booked) in enumerate(steps):
            self.go(once(dub(f"corrected-{n}")), [200], *LIMIT, "--price", f"{vendor}/v1/dubbing={given}")
            self.assertIn(f"${booked:.2f} spent", self.err)

    def test_remembered_options_are_named(self) -> None:
        given = (
            "--protect queue.example --ignore-signatures --ignore-clock --estimate 0.5 --price /say=0.01 --pass /v1/a"
        )
        self.go("false", [], *given.split(), status=1)
        self.assertEqual(self.lines_about("remembers"), [])
        self.go("true", [])
        self.assertTrue(self.err.splitlines()[1].endswith(f" remembers {given}"), self.err)
        self.go("true", [], "--buy-changed", "--estimate", "none", "--keep", "queue.example", *LIMIT)
        self.assertRegex(self.err, "(?m) remembers --price /say=0.01$")
        self.go("true", [], "--price", "/say=0.01")
        self.assertRegex(self.err, r"(?m) remembers --protect queue.example --max-spend 1(\.00)?$")


class Alone(Case):
    def setUp(self) -> None:
        rig.release()
        processes.wait(lambda: not rig.keepers(), "the instance to stop")

    def test_an_sdk_with_its_own_key(self) -> None:
        self.go(shlex.join([PYTHON, "-c", OWN_KEY]), [], *LIMIT, status=1)
        self.assertNotIn("--env-file", self.err)
        command = self.advice("env -u OPENAI_API_KEY ")
        for expected in (0, 1), (1, 0):
            self.paste(command, [])
            self.assertEqual((last_counts(self.err), billed("own-key")), (expected, 1))

    def test_a_local_model(self) -> None:
        server = LocalModel(None)
        local = {"OPENAI_BASE_URL": f"{server.url}/v1"}
        text = once(["$OPENAI_BASE_URL/chat/completions", *chat("local", model="our-llama")[1:]])
        self.go(text, [402], *LIMIT, status=75, **local)
        self.assertLessEqual(len(self.refusal()), 5, self.err)
        self.assertNotIn("budget", self.err + self.error_text())
        self.assertIn("0 for a local model", self.refusal()[1])
        self.assertTrue(self.refusal()[2].endswith(" prices import"))
        command = self.advice("prices set").replace("USD", "0")
        for _ in range(2):
            finish(rig.start("sh", "-c", command, **local))
            self.go(text, [200], **local)
            self.assertEqual(server.asked, 1)
            self.assertIn("$0.00 spent", self.err)
        self.go(text.replace("our-llama", "dear-model"), [402], status=75, **local)


if __name__ == "__main__":
    preload_rig.isolate()
    ROUTES[:0] = [
        (r"POST other.example/query", lambda _: {"found": documents[-1]}),
        (r"POST other.example/v1/objects", vectorize),
        (r"POST (?:\w+.example/.*|api.elevenlabs.io/v1/dubbing)", lambda request: {"made": request.charge(0.25)}),
    ]
    with PreloadRig() as rig:
        vendors = rig.vendor
        unittest.main(warnings="ignore")
