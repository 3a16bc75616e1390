"""Released examples of a first service: the README's trial in a sandbox, and OWN-API.md."""

import json
import os
import shutil
import unittest

from harness import account, processes, tutorial
from mocks import own_api_vendor as acme

from .examples import SANDBOX, example, file_of, has, in_sandbox, same
from .machine import KINDS

MEDIA = {
    "sketch": ("color -frames 1", "sketch.png"),
    "motion": ("color", "motion.mp4"),
    "voice": ("sine", "voice.wav"),
}

DRAW = """const { OPENAI_BASE_URL, OPENAI_API_KEY } = process.env;
const response = await fetch(`${OPENAI_BASE_URL}/images/generations`, { method: "POST",
  headers: { authorization: `Bearer ${OPENAI_API_KEY}` }, body: '{"model": "gpt-image-2", "prompt": "a fox"}' });
console.log("pictures:", (await response.json()).data.length);
"""


def with_node():
    """A line that puts Node.js on a script's PATH."""
    if not (node := shutil.which("node")):
        raise unittest.SkipTest("needs Node.js")
    return f"PATH=$PATH:{os.path.dirname(node)}\n"


def charges_in(m):
    rows = map(json.loads, (m.dir / "box/ledger.jsonl").read_text().splitlines())
    return [row["behaviour"] for row in rows if float(row["charged"]) > 0]


@example(*SANDBOX, r"\Apayonce enqueue image .*drop_after_read", r"\Apayonce enqueue clip .*drop_after_read")
def lost_responses_in_the_sandbox(m, start, environment, image, clip):
    def statuses():
        return [json.loads(line)["status"] for line in sh("payonce list --json").splitlines()]

    with in_sandbox(m, start, environment) as sh:
        sh(image + clip)
        processes.wait(lambda: statuses() == ["OUTCOME_UNKNOWN"] * 2, "two parked tasks")
    same(charges_in(m), ["drop_after_read"] * 2)


@example(*SANDBOX, r"\Apayonce run trial")
def program_in_the_sandbox(m, start, environment, run):
    run = with_node() + run
    m.write("draw.mjs", DRAW)
    with in_sandbox(m, start, environment) as sh:
        for counts in (0, 1), (1, 0):
            output = sh(run)
            has(output, "^pictures: 1$")
            same(account.counts(output), counts)
    same(charges_in(m), ["ok"])


@example(*SANDBOX, r'\Aimport .* from "@ai-sdk/fal"')
def clip_of_vercels_sdk(m, start, environment, program):
    run, modules = with_node() + "node clip.mjs", os.environ.get("NODE_PATH", "")
    if not os.path.isdir(f"{modules}/@ai-sdk/fal"):
        raise unittest.SkipTest("NODE_PATH has no AI SDK; see .ci/install")
    (m.dir / "node_modules").symlink_to(modules)
    m.write("clip.mjs", program + "console.log(video.mediaType);")
    with in_sandbox(m, start, environment) as sh:
        has(sh(run), "^video/mp4$")
    same(charges_in(m), ["ok"])


@example(*SANDBOX, r"\Acurl .*/_mock/outage")
def vendor_taken_down(m, start, environment, commands):
    def status(task):
        return json.loads(sh(f"payonce show {task} --json || true"))["status"]

    down, up = commands.replace("/tmp/shop", "$PWD/box").splitlines()
    with in_sandbox(m, start, environment) as sh:
        sh(f"{down}; payonce enqueue image {{}}; payonce enqueue speech {{}} --wait")
        processes.wait(lambda: status(1) == "OUTCOME_UNKNOWN", "the task to park")
        sh(f"{up}; payonce enqueue image {{}} --wait")
    same(charges_in(m), ["ok"] * 2)


def describe_acme(m, provider):
    """Returns the vendor.  Its file is kept apart from the provider files that all examples share."""
    vendor = acme.Acme()
    m.configure('providers = {"/etc/payonce/own.d/*.conf"}', kinds={"render": KINDS["render"]})
    provider = provider.replace("https://api.acme.example", vendor.url)
    m.sh("mkdir own.d\n" + provider.replace("providers.d", "own.d"))
    return vendor


def await_tasks(m, count, status):
    processes.wait(lambda: sum(task["status"] == status for task in m.tasks()) == count, f"{count} {status}")


@example(r"\Acat >/etc/payonce/providers.d/acme", r"\Ainstall -D -m 600 acme", r"\Aacme accepts")
def own_api_tried(m, provider, tries, output):
    vendor = describe_acme(m, provider)
    m.write("acme.key", acme.KEY + "\n")
    tutorial.expect(output, m.sh(tries))
    same(len(vendor.bill), 1)


@example(
    r"\Acat >/etc/payonce/providers.d/acme",
    r"\Acat >>.*\nkind image +\{ provider = acme",
    r"\Acat >film.json",
    r"\Afor n in 1 2 3 4 5 6",
    r"\Ased .*\n/etc/init.d/payonce reload\nsleep",
    r"\Apayonce enqueue speech .*\nsleep",
    r"\Apayonce cost\npayonce catalog\n\Z",
    r"\Aclip \.\.\. 3/3",
    r"\Aclip \.\.\. 6/6",
    r"\AKIND \.\.\. BILLS",
    r"\Apayonce enqueue clip .*a long one",
    r"\Acost +about \$1\.10",
)
def own_api_served(m, provider, kinds, film, clips, change, speech, costs, before, after, bills, dry_run, price):
    """`setup` and the init script need a system of their own, as in tests/package.  Each sleep is an event here."""
    vendor = describe_acme(m, provider)
    for model, (source, name) in MEDIA.items():
        m.sh(f"ffmpeg -v error -f lavfi -i {source} -t 1 {name}")
        vendor.files[model] = (m.dir / name).read_bytes()
    m.write("secrets/acme", acme.KEY)
    kinds = kinds.partition("payonce setup")[0]
    m.sh(kinds.replace(":8791", f":{processes.free_port()}"))
    m.start()
    m.sh(film)
    [rendered] = (task for task in m.tasks() if task["step"] == "film")
    same(file_of(rendered).read_bytes()[4:8], b"ftyp")

    vendor.is_slow = True
    change = change.replace("/etc/init.d/payonce", "payonce")
    for text, count, output in (clips, 3, before), (change, 6, after):
        commands, status = text.split("sleep 2; ")
        m.sh(commands)
        await_tasks(m, count, "SUBMITTED")
        processes.wait(lambda n=count: m.db.rows(f"SELECT FROM payonce.host WHERE kinds->>'clip' = '{n}'"), "slots")
        tutorial.expect(output, m.sh(status))
    vendor.is_slow = False
    await_tasks(m, 10, "SUCCEEDED")

    order, kill, parked = (line.rpartition("; ")[2] for line in speech.splitlines())
    assert "-u payonce " in kill
    vendor.gate.clear()
    m.sh(order)
    processes.wait(lambda: len(vendor.bill) == 10, "the purchase")
    m.sh(kill.replace("-u payonce", f"-P {m.service.pid}"))
    await_tasks(m, 1, "OUTCOME_UNKNOWN")
    vendor.gate.set()
    has(m.sh(parked), "speech")
    tutorial.expect(bills, m.sh(costs))
    tutorial.expect(price, m.sh(dry_run))
    same(len(vendor.bill), 10)
