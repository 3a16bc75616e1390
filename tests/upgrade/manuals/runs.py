"""Released examples of named runs and of the private instance, and the tutorial."""

import contextlib
import decimal
import json
import os
import re
import shutil
import signal
import unittest

from harness import processes, tutorial

from .examples import CHAT, SANDBOX, example, has, in_sandbox, same

# It makes as many different calls as the file "calls" says, and saves the run's report.
AGENT = """import json, os, urllib.request as http
def call(url, body=None):
    return http.urlopen(http.Request(url, body and json.dumps(body).encode(), {
        "Content-Type": "application/json",
        "Authorization": "Bearer " + os.environ["OPENAI_API_KEY"]})).read()
for n in range(int(open("calls").read())):
    call(os.environ["OPENAI_BASE_URL"] + "/chat/completions",
         {"model": "gpt-4o", "max_tokens": 4000, "messages": [{"role": "user", "content": str(n)}]})
open("report.json", "wb").write(call(os.environ["PAYONCE_RUN_URL"] + "?settled"))
"""
PYTHON = "mkdir -p bin; ln -sf /usr/bin/python3 bin/python; PATH=$PWD/bin:$PATH\n"
# Where today's output differs on purpose from that in the tutorial of ba82f125.
CHANGED = {
    # A task that an operator has requeued is bought by the first attempt that receives it.
    "4 replayed, $0.02346 saved; 0 bought, $0.00 spent": "3 replayed, $0.017595 saved; 1 bought, $0.005865 spent",
    # `payonce list` shows each call's prompt.
    "$0.005865  gpt-5.4-mini\n": "$0.005865  gpt-5.4-mini  Write a ...\n",
    # The advice has become a command to paste, above the summary.
    "payonce: run stories: 3 replayed, ...; 1 with an unknown outcome, see `payonce parked`": "    payonce run stories --retry-parked ...\n"
    "payonce: run stories: 3 replayed, ...; 1 with an unknown outcome",
}
# The same for the tutorial of bb18dbcb.
CHANGED_SINCE_0_5 = {
    "$0.005865  gpt-5.4-mini\n": "$0.005865  gpt-5.4-mini  Write a ...\n",
    # The cause of each parked call has a line of its own.
    "1 call is parked: its response was lost, and may have been billed.": "1 call is parked:",
}


def rounded(page):
    """Releases up to 0.6 printed amounts with all their digits, in wider columns."""
    page = re.sub(r" +SPENT +AT RISK", " ... SPENT ... AT RISK", page)
    digits = decimal.Context(prec=3, rounding=decimal.ROUND_HALF_UP)
    return re.sub(r"(?<=\$)0\.\d{4,}", lambda amount: str(digits.create_decimal(amount[0])), page)


def sdk_python():
    if not os.access(python := os.environ.get("PAYONCE_SDK_PYTHON", ""), os.X_OK):
        raise unittest.SkipTest("PAYONCE_SDK_PYTHON names no Python")
    return python


def start_flat(m):
    """Each chat completion costs $0.04."""
    m.vendors.is_flat = True
    m.start("kind chat { provider = openai_chat }")
    m.write("agent.py", AGENT)


def chats(m):
    return m.vendors.requests("/chat/completions")


@example(r"\Apayonce run zoo", r"\Acurl .*job-77", *SANDBOX)
def readme_in_the_sandbox(m, zoo, curl, *sandbox):
    def charges():
        rows = map(json.loads, (m.dir / "box/ledger.jsonl").read_text().splitlines())
        return len({row["request_id"] for row in rows if float(row["charged"]) > 0})

    *killed, again = zoo.splitlines()
    words = again.partition("/draw ")[2].split()
    with in_sandbox(m, *sandbox) as sh:
        for command in killed:
            has(sh(f"{command} || echo status $?"), "^status 137$")
        for _ in range(2):
            replayed, bought = tutorial.home.counts(sh(again))
            same((replayed + bought, charges()), (len(words), len(words)))
        for word in words:
            assert json.loads((m.dir / f"{word}.json").read_text())["data"][0]["b64_json"]
        # If port 8790 is in use, the sandbox takes another.
        port = re.search(r"gateway \{ listen = .*:(\d+)", (m.dir / "box/payonce.conf").read_text())[1]
        curl = curl.replace(":8790", ":$port")
        sh(f"port={port}\n{curl}mv fox.json first.json\n{curl}cmp first.json fox.json")
        assert json.loads((m.dir / "fox.json").read_text())["data"][0]["b64_json"]
        same(charges(), len(words) + 1)


@example(r"\Apayonce run nightly-17 -- ", r"\Apayonce watch --job nightly", r'\A\{"name": "nightly')
def run_and_report(m, text, inspect, report):
    command, _, summary = text.splitlines()
    start_flat(m)
    m.db.execute("SELECT setval(pg_get_serial_sequence('payonce.job', 'id'), 12, false)")
    m.sh(f"{PYTHON}echo 30 >calls; {command}")
    m.sh(
        'curl -fsS -X PUT http://127.0.0.1:8790/run/nightly-17/a?limit=2.50 -H "Authorization: '
        'Bearer $(payonce run nightly-17 -- printenv OPENAI_API_KEY 2>/dev/null)"'
    )
    same(m.sh(f"{PYTHON}echo 50 >calls; {command}").splitlines()[-1], summary)
    same(len(chats(m)), 50)
    found, wanted = json.loads((m.dir / "report.json").read_text()), json.loads(report)
    [account] = wanted.pop("accounts")
    # Later examples also have refused, lost and failing calls, which this run lacks.
    for key in {"rebought", "refused", "causes", "errors", "at_risk", "direct", "direct_by_vendor"} & wanted.keys():
        same(type(found[key]), type(wanted.pop(key)))
    same({key: found[key] for key in wanted}, wanted)
    assert any(other.items() >= account.items() for other in found["accounts"]), found
    watch, cost = map(m.sh, inspect.splitlines())
    has(watch, "50")
    has(cost, r"nightly-17.* 50 +\$2\.00")


@example(r"\Apayonce run NAME")
def run_with_a_limit(m, text):
    start_flat(m)
    command = re.sub(r"\[.*\]", "--limit 0.10", text).replace("COMMAND...\n", "python agent.py")
    has(
        m.sh(f"{PYTHON}echo 3 >calls; {command} || echo status $?"),
        "HTTP Error 402",
        "0 replayed.* 2 bought",
        "^status 1$",
    )
    same(len(chats(m)), 2)


@example(r"\Ahttp://127.0.0.1:8790/run/")
def run_in_the_url(m, text):
    start_flat(m)
    path = text.strip().removeprefix("http://127.0.0.1:8790") + "/chat/completions"
    for attempt, bought in ("5f0c9a", 1), ("second", 1), ("second", 2):
        same((m.get(path.replace("5f0c9a", attempt), CHAT)[0], len(chats(m))), (200, bought))


@example(r"\AOpenAI\(base_url")
def run_of_a_queue_job(m, text):
    python = sdk_python()
    start_flat(m)
    m.write(
        "job.py",
        f"""import uuid
from types import SimpleNamespace
from openai import OpenAI
gateway = "http://{m.gateway}"
for name in "a", "a", "b":
    task = SimpleNamespace(request=SimpleNamespace(id=name))
    print({text.strip()}.chat.completions.create(**{CHAT}).choices[0].message.content)
""",
    )
    same((m.sh(f"OPENAI_API_KEY=none {python} -B job.py"), len(chats(m))), ("done\n" * 3, 2))


@example(r"\AcreateFalClient")
def run_with_fal(m, text):
    node, modules = shutil.which("node"), os.environ.get("NODE_PATH", "")
    if not node or not os.path.isdir(f"{modules}/@fal-ai/client"):
        raise unittest.SkipTest("NODE_PATH has no client of fal; see .ci/install")
    m.start()
    m.write(
        "draw.cjs",
        f"""const {{ createFalClient }} = require("{modules}/@fal-ai/client");
        // The client names fal's address in a header; the mock stands for it.
        const send = fetch, target = "x-fal-target-url";
        globalThis.fetch = (url, init) => send(url, {{ ...init, headers: {{ ...init.headers,
            [target]: init.headers[target].replace(/^https:..[^/]+/, "http://{m.mock}/fal") }} }});
        {text}.subscribe("fal-ai/flux/dev", {{ input: {{ prompt: "a fox" }}, pollInterval: 100 }})
        .then((result) => console.log("images:", result.data.images.length));""",
    )
    for counts in (0, 1), (1, 0):
        output = m.sh(f"payonce run open -- {node} draw.cjs")
        has(output, "^images: 1$")
        same(tutorial.home.counts(output), counts)
    for header in "x-api-key:", "Authorization: Key", "Authorization: Token":
        has(
            m.sh(
                "payonce run tight --limit 0.001 -- sh -c 'curl -si $PAYONCE_RUN_URL/fal/fal-ai/flux/dev"
                f""" -H "{header} $PAYONCE_KEY" --json {{}}'"""
            ),
            r"^HTTP/1.1 402",
        )
    same(len(m.charges()), 1)
    # 0.4 stored a run under the digest of the whole header, and its calls must be found there.
    job = m.db.execute("""SELECT payonce.run_job('payonce-run '
        || left(encode(sha256('Key payonce-run'), 'hex'), 12) || ' former')""")
    m.sh(f"payonce run former -- {node} draw.cjs")
    same(str(m.tasks()[-1]["job_id"]), str(job))
    m.stop()
    key = m.sh("payonce gateway --add ann").split(": ")[1].split()[0]
    m.start()
    for counts in (0, 1), (1, 0):
        output = m.sh(f"PAYONCE_KEY={key} payonce run keyed -- {node} draw.cjs")
        has(output, "^images: 1$")
        same((tutorial.home.counts(output), len(m.charges())), (counts, 3))


@example(r"\Aexport OPENAI_API_KEY=\.\.\.", r"\A\$ payonce run", r"\Apayonce list --runs +#")
def run_without_a_service(m, first, second, verbs):
    export, command = first.replace("...", "made-up-key").splitlines()
    again, summary = second.removeprefix("$ ").splitlines()
    with contextlib.closing(tutorial.home.Home(binaries=tutorial.home.programs(m.build, m.sources))) as site:
        m.vendors.is_flat = True
        site.environment |= {"OPENAI_BASE_URL": f"{m.vendors.url}/v1", "ANTHROPIC_BASE_URL": m.vendors.url}
        site.write("agent.py", AGENT)
        site.write("evaluate.py", AGENT)
        site.paste(f"{PYTHON}echo 30 >calls; {export}; {command}")
        same(site.paste(f"{PYTHON}echo 50 >calls; {export}; {again}").splitlines()[-1], summary)
        same([headers["Authorization"] for headers, _ in chats(m)], ["Bearer made-up-key"] * 50)
        accounts = json.loads((site.dir / "report.json").read_text())["accounts"]
        same({account["key"] for account in accounts}, set(re.findall(r"(\w+)_api_key", export.lower())))
        # The manual of 0.11 no longer has the purge in this block.
        if "payonce purge" not in verbs:
            verbs += "payonce purge --job nightly-17"
        *reports, console, purge = verbs.splitlines()
        has(site.paste("\n".join(reports)), r"nightly-17.* 50 .*\$2\.00", "nothing is parked")
        viewer = site.start(*console.split())
        tutorial.home.read_until(viewer, "Ctrl-C")
        viewer.terminate()
        has(site.paste(purge), "50 tasks")
        site.await_stop()
        same(site.files_with("made-up-key"), [])


@example("ba82f125:doc/TUTORIAL.md")
def first_tutorial(_, page):
    """The build and the SDK are installed already, so quickstart, apt-get and pip do nothing."""
    python = sdk_python()
    for old, new in CHANGED.items():
        assert old in page
        page = page.replace(old, new)
    page = rounded(page)
    with tutorial.home.Home(binaries="/none") as site:
        tutorial.StoryHandler.employ(site)
        (processes.directory(site.dir / "download") / "build").symlink_to(tutorial.home.programs())
        first = terminal = tutorial.Terminal(site, python)
        first.type('sudo() { [ "$1" = apt-get ]; }\n')
        output = None
        for language, block in re.findall(r"(?ms)^```(\w+)\n(.*?)^```$", page):
            if language == "python":
                site.write("stories/stories.py", block)
            elif language == "text":
                tutorial.expect(block, output)
            elif block != "./quickstart\n":
                output, status = terminal.type(block)
                print(re.sub(r"(?m)^(?=.)", "$ ", block) + output, flush=True)
                same(status, 1 if "payonce-worker" in block else 0)
                processes.wait(terminal.is_idle, "the program to end")
                site.vendor.gate.set()
                if "payonce gateway" in block:
                    terminal = tutorial.Terminal(site, python)
        tutorial.check_stories(site)
        assert (site.state / "secrets/openai").exists()
        os.kill(processes.children(first.shell.pid)[0], signal.SIGINT)
        same(first.read()[1], 0)
        site.await_stop()
        same(site.files_with("sk-your-key"), [])


@example("bb18dbcb:doc/TUTORIAL.md")
def second_tutorial(_, page):
    python = sdk_python()
    for old, new in CHANGED_SINCE_0_5.items():
        assert old in page
        page = page.replace(old, new)
    page = rounded(page)
    with tutorial.home.Home(binaries="/none") as site:
        tutorial.StoryHandler.employ(site)
        processes.directory(site.dir / "download")
        tutorial.offer_checkout(site)
        tutorial.follow(site, page, python, "./quickstart")


@example("a806b6b2:doc/TUTORIAL.md")
def third_tutorial(m, page):
    follow_tutorial(m, rounded(page))


@example("f8e59107:doc/TUTORIAL.md")
def fourth_tutorial(m, page):
    follow_tutorial(m, page)


@example("acbd1b4a:doc/TUTORIAL.md")
def fifth_tutorial(m, page):
    follow_tutorial(m, page)


@example("0b7dc01f:doc/TUTORIAL.md")
def sixth_tutorial(m, page):
    follow_tutorial(m, page)


@example("2569e828:doc/TUTORIAL.md")
def seventh_tutorial(m, page):
    follow_tutorial(m, page)


@example("e2b87551:doc/TUTORIAL.md")
def eighth_tutorial(m, page):
    follow_tutorial(m, page)


def follow_tutorial(m, page):
    python = sdk_python()
    with tutorial.home.Home(binaries="/none") as site:
        tutorial.StoryAndMediaHandler.employ(site)
        site.write("fal.conf", tutorial.FAL.format(url=site.vendor.url, host=site.vendor.host))
        processes.directory(site.dir / "download")
        programs = tutorial.home.programs(m.build, m.sources)
        site.write("download/quickstart", f"#!/bin/sh\nln -s {programs} build\n").chmod(0o755)
        tutorial.follow(site, page, python, "./quickstart")
        if "payonce batch clips" in page:
            tutorial.check_media(site)
