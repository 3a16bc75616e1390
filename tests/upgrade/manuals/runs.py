"""Released examples of named runs, and the tutorial."""

import json
import os
import shutil
import unittest

from harness import account, processes, tutorial

from .examples import CHAT, SANDBOX, example, has, in_sandbox, same
from .released import Described, Page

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
FAL_CLIENT = """createFalClient({ credentials: process.env.PAYONCE_KEY,
    proxyUrl: { url: `${process.env.PAYONCE_RUN_URL}/fal`, when: "always" } })"""
PYTHON = "mkdir -p bin; ln -sf /usr/bin/python3 bin/python; PATH=$PWD/bin:$PATH\n"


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


@example(r"\Apayonce run zoo", *SANDBOX)
def run_in_the_sandbox(m, zoo, start, environment):
    words = zoo.partition("/draw ")[2].split()
    with in_sandbox(m, start, environment) as sh:
        for counts in (0, len(words)), (len(words), 0):
            same(account.counts(sh(zoo)), counts)
    rows = map(json.loads, (m.dir / "box/ledger.jsonl").read_text().splitlines())
    same(len({row["request_id"] for row in rows if float(row["charged"]) > 0}), len(words))
    for word in words:
        assert json.loads((m.dir / f"{word}.json").read_text())["data"][0]["b64_json"]


@example(r'\A\{"name": "nightly')
def run_and_report(m, report):
    m.call_as_client()
    command = "payonce run nightly-17 -- python agent.py"
    start_flat(m)
    m.db.execute("SELECT setval(pg_get_serial_sequence('payonce.job', 'id'), 12, false)")
    m.sh(f"{PYTHON}echo 30 >calls; {command}")
    m.sh(
        'curl -fsS -X PUT http://127.0.0.1:8790/run/nightly-17/a?limit=2.50 -H "Authorization: '
        'Bearer $(payonce run nightly-17 -- printenv OPENAI_API_KEY 2>/dev/null)"'
    )
    m.sh(f"{PYTHON}echo 50 >calls; {command}")
    same(len(chats(m)), 50)
    found, wanted = json.loads((m.dir / "report.json").read_text()), json.loads(report)
    [account] = wanted.pop("accounts")
    # The example also has refused, lost and failing calls, which this run lacks.
    for key in wanted.keys() & {"rebought", "refused", "causes", "errors", "at_risk", "direct", "direct_by_vendor"}:
        same(type(found[key]), type(wanted.pop(key)))
    same({key: found[key] for key in wanted}, wanted)
    assert any(other.items() >= account.items() for other in found["accounts"]), found


@example(r"\AOpenAI\(base_url")
def run_of_a_queue_job(m, text):
    m.call_as_client()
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
    same((m.sh(f"OPENAI_API_KEY=${{PAYONCE_KEY:-none}} {python} -B job.py"), len(chats(m))), ("done\n" * 3, 2))


@example(Described("doc/RUNS.md", 'proxyUrl: { url, when: "always" }', FAL_CLIENT))
def run_with_fal(m, text):
    m.call_as_client()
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
        same(account.counts(output), counts)
    for header in "x-api-key:", "Authorization: Key", "Authorization: Token":
        has(
            m.sh(
                "payonce run tight --limit 0.001 -- sh -c 'curl -si $PAYONCE_RUN_URL/fal/fal-ai/flux/dev"
                f""" -H "{header} $PAYONCE_KEY" --json {{}}' || test $? = 75"""
            ),
            r"^HTTP/1.1 402",
        )
    same(len(m.charges()), 1)
    # 0.4 stored a run under the digest of the whole header, and its calls must be found there.
    job = m.db.execute("""SELECT payonce.run_job('payonce-run '
        || left(encode(sha256('Key payonce-run'), 'hex'), 12) || ' former')""")
    variable = ""
    if m.key:
        m.stop()
        variable = "PAYONCE_KEY=" + m.add_client(m.db.execute("SELECT client FROM payonce.run WHERE name = 'former'"))
        m.start()
    m.sh(f"{variable} payonce run former -- {node} draw.cjs")
    same(str(m.tasks()[-1]["job_id"]), str(job))
    m.stop()
    key = m.add_client("ann")
    m.start()
    for counts in (0, 1), (1, 0):
        output = m.sh(f"PAYONCE_KEY={key} payonce run keyed -- {node} draw.cjs")
        has(output, "^images: 1$")
        same((account.counts(output), len(m.charges())), (counts, 3))


@example(Page("doc/TUTORIAL.md"))
def follow_tutorial(m, page):
    python = sdk_python()
    with tutorial.home.Home(binaries="/none") as site:
        tutorial.StoryAndMediaHandler.employ(site)
        site.write("fal.conf", tutorial.FAL.format(url=site.vendor.url, host=site.vendor.host))
        processes.directory(site.dir / "download")
        programs = tutorial.home.programs(m.build, m.sources)
        site.write("download/quickstart", f"#!/bin/sh\nln -s {programs} build\n").chmod(0o755)
        tutorial.follow(site, page, python, "./quickstart")
        tutorial.check_media(site)
