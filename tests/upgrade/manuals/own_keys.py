"""Released commands with --real-money, each in an empty home.

Beside the code blocks, these use the options that the same pages describe in their text.
"""

import json
import re

from mocks.server import Scripted

from .examples import example, has, same
from .laptop import PROGRAM, Laptop, home

LOST = 500, "server_error"
ROWS = "payonce batch gpt-5.4-mini tickets.csv --out triaged --real-money --prompt '{{ticket}}' --yes --json"


def run(options="", name="nightly-17"):
    return f"payonce run {name} --real-money --json {options} -- python evaluate.py"


def prompts(user, count):
    user.write("prompts", "".join(f"tag{n} charged twice\n" for n in range(1, count + 1)))


def tickets(user, *numbers):
    user.write("tickets.csv", "name,ticket\n" + "".join(f"row{n},tag{n}\n" for n in numbers))


def reports(user):
    for verb in "list", "list --runs", "cost", "parked", "budget", "status":
        user.do(f"payonce {verb} --json")


@example(r"\Apayonce run nightly-17 --real-money", r"\Apayonce list --job")
def first_run(m, command, answers):
    with Laptop(m) as user:
        prompts(user, 2)
        for buys in 2, 0:
            user.do(command, buys)
        same(user.do("payonce list --job nightly-17").count("succeeded"), 2)
        has(user.do(answers), "about tag1", "about tag2")
        user.do(run("--redo last"), 1)
        user.do(run("--redo last"))
        user.do(run("--no-replay"), 2)
        prompts(user, 3)
        user.do(run("--max-spend 0.001"), status=1)
        user.do(run("--max-spend none"), 1)
        reports(user)
        user.do("payonce purge --task 1 --json", status=1)
        user.do("payonce purge --task 1 --json --state ~/.local/state/payonce/runs")
        user.do(run(), status=1)
        user.do("payonce purge --job nightly-17 --json")
        user.do(run(), 3)


@example(r"\Apayonce rebuy yes")
def lost_calls(m, decision):
    show, yes, no = "payonce rebuy", decision.strip(), "payonce rebuy no"
    with Laptop(m) as user:
        for n in 1, 2, 3:
            user.vendor.errors[f"tag{n}"].append(LOST)
        prompts(user, 1)
        user.do(run("--rebuy-expected 0.25"), 2)
        user.do(f"{show} && {yes} && {show} --json")
        prompts(user, 2)
        user.do(run(), 2)
        user.do(no)
        prompts(user, 3)
        user.do(run(), 1, status=1)
        reports(user)
        user.do("payonce run nightly-17 --real-money --strict -- sh -c 'python evaluate.py; true'", status=75)
        user.do(run("--retry-parked --yes"), 1)


@example(r"\Atar -xf cache")
def cached_state(m, text):
    with Laptop(m) as user:
        user.write("evals.py", PROGRAM)
        for count, key, buys, status in (1, home.KEY, 1, 0), (1, None, 0, 0), (2, None, 0, 1), (2, home.KEY, 1, 0):
            prompts(user, count)
            user.do(f"mkdir -p cache; rm -rf state\n{text}", buys, status, OPENAI_API_KEY=key)


@example(r"\Apayonce batch elevenlabs")
def voice_of_each_row(m, text):
    vendor = Scripted(lambda _: (200, {"content-type": "audio/mpeg"}, b"ID3 speech"))
    with Laptop(m) as user:
        user.write("dialogue.csv", "Voice,Line\nann,Hi\nbob,Ho\n")
        user.write("loopback.conf", f'provider elevenlabs {{ base = "{vendor.url}/v1"  key_hosts = {{}} }}')
        for _ in range(2):
            user.do(f"{text.strip()} --settings loopback.conf --yes --json", ELEVENLABS_API_KEY="made-up-key")
    spoken = [(r.path, json.loads(r.body)["text"]) for r in vendor.seen if r.method == "POST"]
    same(sorted(spoken), [("/v1/text-to-speech/ann", "Hi"), ("/v1/text-to-speech/bob", "Ho")])


@example(r"\Apayonce batch gpt.*--half-price")
def batch_at_half_price(m, text):
    with Laptop(m) as user:
        user.write("triage.txt", "Classify: {{ticket}}")
        user.write("quick.conf", "provider openai_chat { batch { interval = 0.1  gather = 1 } }")
        tickets(user, 1, 2, 3)
        for buys in 3, 0:
            user.do(f"{text.strip()} --settings quick.conf --yes --json", buys)
        has((user.dir / "triaged/answers.csv").read_text(), "^row3,tag3,tech,high")


@example(r"\Apayonce batch gpt-5.*urgency:integer")
def batch_of_texts(m, text):
    with Laptop(m) as user:
        user.write("tickets.csv", "Ticket Text\ntag2\n")
        for buys in 1, 0:
            user.do(f"{text.strip()} --yes --json", buys)
        has((user.dir / "triaged/answers.csv").read_text(), "^tag2,tech,2")


@example()
def edited_rows(m):
    command = f"{ROWS} --env-file .env"
    with Laptop(m) as user:
        has(user.do("payonce models gpt-5.4"), "gpt-5.4-mini")
        user.write(
            ".env", "".join(f"{name}={user.environment.pop(name)}\n" for name in ("OPENAI_API_KEY", "OPENAI_BASE_URL"))
        )
        tickets(user, 1, 2, 3)
        for options, buys in ("--dry-run", 0), ("--limit 1", 1), ("--limit none", 2), ("--redo row2", 1):
            user.do(f"{command} {options}", buys)
        tickets(user, 3, 1, 4)
        user.do(f"{command} --max-spend 0.001", status=1)
        reports(user)
        user.do(f"{command} --max-spend none", 1)


@example(r"\Apayonce budget --limit 10 --per day")
def stored_decisions(m, budget):
    limit, remove = budget.splitlines()
    with Laptop(m) as user:
        prompts(user, 1)
        user.vendor.errors["tag1"].append(LOST)
        user.do(f"{limit}\npayonce rebuy yes")
        user.do(run(), 2)
        has(user.do("payonce budget"), r"\$10\.00")
        user.do(limit.replace("10", "0.0001"))
        user.do(run(name="other"), status=1)
        user.do(remove)
        user.do(run(name="other"), 1)


@example()
def pictures_and_purges(m):
    command = "payonce batch gpt-image-2 shop.csv --out pictures --real-money --customer acme --yes --json"
    purge = "payonce purge --state ~/.local/state/payonce/runs --json"
    with Laptop(m) as user:
        for prompt, buys in ("tag2", 2), ("tag3", 1):
            user.write("shop.csv", f"name,prompt\nfox,tag1\nowl,{prompt}\n")
            user.do(command, buys)
        user.do(f"{purge} --older-than 90d")
        user.do(f"{purge} --customer acme", status=1)
        user.do(f"{purge} --customer acme --batches --dry-run")
        user.do(f"{purge} --customer acme --batches")
        user.do(command)
        user.do(f"{command} --redo fox", 1)


@example()
def failed_and_parked_rows(m):
    command = ROWS.replace("gpt-5.4-mini", "openai_image").replace("--prompt '{{ticket}}'", "")
    with Laptop(m) as user:
        user.write("tickets.csv", "name,prompt\nfox,tag1\nowl,tag2\n")
        user.vendor.errors.update(tag1=[LOST], tag2=[(400, "invalid_request_error")])
        for options, buys, status in ("", 2, 1), ("", 0, 1), ("--retry", 1, 1), ("--retry-parked", 1, 0):
            user.do(f"{command} {options}", buys, status)


@example()
def server_and_account(m):
    with Laptop(m) as user:
        tickets(user, 1)
        user.do(f"OPENAI_PROJECT_ID=proj_1 {ROWS}", 1)
        user.do("payonce hold openai_chat --state triaged --note test --json")
        user.do(f"OPENAI_BASE_URL=${{OPENAI_BASE_URL%/v1}}/moved {ROWS}", status=None)


@example()
def unlisted_paths(m):
    with Laptop(m) as user:
        user.write(
            "post",
            'curl -fsS -o /dev/null -H "Authorization: Bearer $OPENAI_API_KEY" '
            """--json '{"model": "m1"}' "$OPENAI_BASE_URL/$1" """,
        )
        for options, path, buys, status in [
            ("", "fine_tuning/jobs", 1, 0),
            ("", "fine_tuning/jobs", 0, 0),
            ("", "tokens", 1, 0),
            ("", "tokens", None, 0),
            ("--pass /v1/decisions", "decisions", 1, 0),
            ("--max-spend 30", "decisions", 0, 22),
            ("--price /v1/decisions=25", "decisions", 1, 0),
        ]:
            user.do(f"payonce run paths --real-money --json {options} -- sh post {path}", buys, status)


@example()
def bare_paths(m):
    """Gemini and Together share paths below /v1 with other accounts."""
    with Laptop(m) as user:
        user.environment |= {
            "GEMINI_API_KEY": "made-up-gemini",
            "GOOGLE_GEMINI_BASE_URL": user.vendor.url,
            "TOGETHER_API_KEY": "made-up-together",
        }
        user.write(
            "loopback.conf",
            "".join(
                f"provider {path.stem} {{ base = '{user.vendor.url}{'/v1' * (path.stem != 'together')}' }}\n"
                for name in ("together", "xai")
                for path in m.sources.glob(f"etc/providers.d/{name}*.conf")
            ),
        )
        user.write(
            "calls",
            """call() { curl -sS -w '\\n' -H "Authorization: Bearer $PAYONCE_KEY" "$@"; }
            url=${PAYONCE_RUN_URL%/run/*}/v1
            call $url/models $url/models/m1
            call $url/chat/completions --json '{"model": "gpt-4o-mini", "messages": []}'""",
        )
        output = user.do("payonce run bare --real-money --settings loopback.conf -- sh calls", 1)
        same(
            [json.loads(line).get("status") for line in re.findall(r"(?m)^\{.*", output)],
            [f"Bearer {home.KEY}"] * 2 + [None],
        )
        same(user.vendor.keys, {home.KEY})
        user.do(
            "payonce run other --real-money --settings loopback.conf -- sh calls",
            1,
            OPENAI_API_KEY=None,
            XAI_API_KEY="made-up-xai",
        )
        same(user.vendor.keys, {home.KEY, "made-up-xai"})


@example()
def before_the_first_purchase(m):
    with Laptop(m) as user:
        for words in (
            "",
            "help",
            "list",
            "cost",
            "status",
            "parked",
            "budget",
            "budget --json",
            "doctor",
            "purge --job a",
            "run",
            "run a",
            "run -- true",
            "run a -- true",
            "batch gpt-5.4-mini a.csv",
            "batch gpt-realtime a.csv --out a --real-money",
            "budget --limit 10",
        ):
            user.do(f"payonce {words}", status=None)
