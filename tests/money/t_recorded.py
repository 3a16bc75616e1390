"""Costs and bounds of recorded responses, against genai-prices."""

import collections
import fnmatch
import json
import os
import pathlib
import re
import shutil
import subprocess
import urllib.parse

from harness import sandbox as v
from harness import testcase

# The provider file, its part of the path, and the reference's usage reader.
APIS = [
    ("openai_compatible", r"(/chat/completions.*)", ("openai", "chat")),
    ("openai", r"(/responses.*)", ("openai", "responses")),
    ("anthropic", r"/v1(/messages.*)", ("anthropic", "default")),
    ("vertex_gemini", r"(/publishers/.*enerateContent.*)", ("google", "default")),
    ("gemini", r"(/models/.*enerateContent.*)", ("google", "default")),
    ("gemini_embeddings", r"/v1beta(/models/.*mbedContent.*)", ("google", "default")),
    ("openai_embeddings", r"(/embeddings)$", ("openai", "embeddings")),
    ("openai_image", r"(/images/(generations|edits))", ("openai", "images")),
    ("openai_transcription", r"(/audio/trans.*)", None),
    ("bedrock_converse", r"(/model/.*/converse)$", ("aws", "default")),
]
REFERENCE = pathlib.Path("tests/money/reference")
LIST = "".join(path.read_text() for path in sorted(pathlib.Path(__file__).resolve().parents[2].glob("etc/prices*.txt")))
HOSTS = re.findall(r"(?m)^vendor (\S+) .*host=(\S+)", LIST)
STALE = ("mistral-large-latest",)
# Two responses were recorded before xAI retired this model, whose name now has the rates of Grok 4.3.
FORMER = {"x-ai": "rates = 'model grok-4-fast-reasoning\n in=0.2/M cached=0.05/M out=0.5/M'"}
# Tools that may have no price.
UNPRICED = r"code_execution_tool_result|(code_interpreter|image_generation|web_search)_call|nova_(code|grounding)|executed_tools|-search-"


def install_reference():
    REFERENCE.mkdir(parents=True, exist_ok=True)
    for name in "package.json", "reference.mjs":
        shutil.copyfile(pathlib.Path(__file__).with_name(name), REFERENCE / name)
    status = subprocess.call("timeout 120 npm install --no-audit --no-fund >npm.log 2>&1", shell=True, cwd=REFERENCE)
    testcase.need(status == 0, "npm cannot install genai-prices")


def load():
    for file in sorted(pathlib.Path(os.environ["PAYONCE_RECORDINGS"]).glob("*.jsonl")):
        for n, line in enumerate(file.read_bytes().splitlines(), 1):
            c = json.loads(line)
            request, expect = c["request"], c["expect"]
            if not (expect.get("usage") or expect.get("usd")):
                continue
            text = v.encode(c["answer"]["body"]).decode()
            models = re.findall(r'"model(?:Version)?": ?"([^"]+)"', text)
            if isinstance(body := c["answer"]["body"], dict) and body.get("model"):
                models = [body["model"]]
            tiers = re.findall(r'"service_tier": ?"(\w+)"', text)
            models += re.findall("/model/(.*)/converse", urllib.parse.unquote(request["path"]))
            found = ((a, m[1], f) for a, p, f in APIS if (m := re.search(p, request["path"])))
            c["api"], c["path"], c["format"] = next(found, (None, None, None))
            yield c | {
                "name": f"{file.name}:{n}",
                "text": text,
                "input": request["body"] if isinstance(request.get("body"), dict) else {},
                "url": "https://" + request["host"].replace("<aws_region>", "us-east-1"),
                "model": (models + [expect.get("model") or "none"])[0].removeprefix("models/"),
                "tier": (["default"] + tiers)[-1],
                "usage": expect.get("usage") or {},
            }


def tried(c, provider, step):
    head = "".join(f"{k}: {x}\n" for k, x in c["answer"]["headers"].items())
    (v.SANDBOX / "response").write_text(f"HTTP/1.1 200 OK\n{head}\n{c['text']}")
    (v.SANDBOX / "input").write_text(json.dumps(c["input"] or {"model": c["model"]}))
    words = ["try", provider, "--json", "--to", step, "--model", c["model"]]
    words += ["--answer", v.SANDBOX / "response", "--input", f"@{v.SANDBOX}/input"]
    return json.loads(v.run(v.PAYONCE, "-c", v.CONF, *words))


def stated(c):
    """The vendor's own figure, which the reference does not read."""
    if "cost_in_usd_ticks" in c["usage"]:
        return c["usage"]["cost_in_usd_ticks"] / 1e10
    cost = c["usage"].get("cost")
    if c["usage"].get("is_byok"):
        return cost + c["usage"]["cost_details"]["upstream_inference_cost"]
    return cost["total_cost"] if isinstance(cost, dict) else cost


def is_near(ours, theirs):
    return ours is not None and abs(ours - theirs) <= theirs / 100


def explain(c, counted):
    if c["request"]["method"] == "GET" and counted is None:
        return "a free GET that resumes a stream"
    if stated(c) is not None and is_near(counted, stated(c)):
        return "ours agrees with the vendor's own figure"
    if (
        counted
        and re.search("search[-_]preview", c["text"])
        and any(is_near(counted, c["full"] + fee) for fee in (0.015, 0.025))
    ):
        return "the reference lacks the rate of the search preview"
    if c["model"] in STALE and counted:
        return "the reference prices this alias as an older model"
    if counted is None and re.search(r'"provisioned"|"type": ?"flex"', c["text"]):
        return "a tier without a listed price, which is an estimate"
    return None


def replay(c, text, key):
    reply = re.sub('"https?://', f'"{v.VENDOR}/file/', text)
    v.script((200, v.SSE if c["expect"]["stream"] and reply[0] != "[" else v.JSON, reply))
    request = c["input"] or {"model": c["model"]}
    r = gateway.call(f"/x/{c['kind']}{c['path']}", request, {"idempotency-key": key})
    return r.headers["x-payonce-task"]


kinds = {}


def main():
    global gateway
    cases = list(load())
    reference = subprocess.check_output(["node", REFERENCE / "reference.mjs"], input=json.dumps(cases).encode())
    for c, theirs in zip(cases, json.loads(reference), strict=True):
        c["theirs"], vendor = theirs, theirs[0].get("vendor", "none")
        c["raw"] = theirs[0].get("raw")
        vendor = next((name for name, host in HOSTS if fnmatch.fnmatch(c["url"][8:], host)), vendor)
        if c["api"] and c["request"]["method"] == "POST":
            like = "openai_edit" if "/edits" in c["path"] else c["api"]
            name = c["kind"] = f"{like}_{vendor}".replace("-", "")
            # On loopback, the host cannot select the vendor's list.
            more = 'concurrency = 99 submit_workers = 1 estimate = "0"'
            kinds[name] = v.kind(
                name, like, f"/x/{name}", f"cost {{ list = {vendor}  {FORMER.get(vendor, '')} }}", more
            )
    v.CONF.write_text(v.CONF.read_text().replace('price = "1"', ""))
    v.configure("budget all { limit = 1000000 }\n", *kinds.values())
    gateway = v.Gateway()
    for c in cases:
        if "kind" in c:
            c["task"] = c["counted"] = replay(c, c["text"], c["name"])
            if stated(c) is not None and c["raw"] is not None:
                hidden = re.sub('"cost(_in_usd_ticks)?":', '"hidden":', c["text"])
                c["counted"] = replay(c, hidden, c["name"] + "-counted")
        elif c["expect"]["provider"]:
            found = tried(c, c["expect"]["provider"], c["expect"]["step"])
            c["ours"] = [found.get(key) and float(found[key]) for key in ("cost", "bound")]
    v.wait(lambda: not v.sql("SELECT 1 FROM payonce.generation_task WHERE status = 'RUNNING'"))
    rows = json.loads(
        v.sql("""SELECT json_object_agg(id, ARRAY[cost_actual, cost_estimated])
    FROM payonce.generation_task""")
    )

    counts, unpriced, faults = collections.Counter(), collections.Counter(), []
    for c in cases:
        ours, reserved = rows.get(c.get("task"), c.get("ours", (None, None)))
        c["has_cost"] = ours is not None
        if ours is None:
            unpriced[c["request"]["host"], c["model"] if "kind" in c else ""] += 1
        if "task" in c and stated(c) is not None:
            counts["stated"] += 1
            if ours is None or abs(ours - stated(c)) > 1e-9:
                faults.append(f"{c['name']}: {ours}, but the vendor states {stated(c)}")
        if c["raw"] is not None:
            counted = rows.get(c.get("counted"), [ours])[0]
            if counted is None and re.search(UNPRICED, c["text"]):
                counted = reserved  # The estimate must then have all that the reference has.
            # Any of the day's rates: the reference has peak hours on weekends too, and an
            # hour may end during the run.  t_prices.py tests which rate applies when.
            c |= next((t for t in c["theirs"] if is_near(counted, t["full"])), c["theirs"][0])
            counts.update(known=1, raw=is_near(ours, c["raw"]), full=is_near(counted, c["full"]))
            if not is_near(counted, c["full"]):
                why = explain(c, counted)
                print(f"{c['name']} {c['model']}: {counted}, reference {c['full']}: {why}")
                counts.update(unexplained=int(why is None), stale=int(c["model"] in STALE))
        # A shortened request no longer bounds its cost.
        if ours and reserved and c["input"] and "[cut]" not in json.dumps(c["input"]):
            provider = c.get("kind", c["expect"]["provider"])
            if ours > reserved and not tried(c, provider, "submit").get("caveat"):
                faults.append(f"{c['name']}: {ours} exceeds the firm bound {reserved}")
    priced = len(cases) - unpriced.total()
    print(f"{priced} of {len(cases)} have a cost; the others: {dict(unpriced)}")
    own = [c for c in cases if c["expect"]["provider"]]
    print(f"labelled with a provider file: {sum(c['has_cost'] for c in own)} of {len(own)}")
    for key, title in ("raw", "as it reads the usage"), ("full", "like for like"):
        print(f"within 1 % of the reference, {title}: {counts[key]} of {counts['known']}")
    print(f"checked against the vendor's own figure: {counts['stated']}", *faults, sep="\n")
    assert priced >= 0.9 * len(cases) and counts["full"] + counts["stale"] >= 0.99 * counts["known"]
    assert not faults and not counts["unexplained"]


if __name__ == "__main__":
    testcase.need(os.path.isdir(os.environ.get("PAYONCE_RECORDINGS", "")), "PAYONCE_RECORDINGS names no folder")
    if "SANDBOX_PID" not in os.environ:
        install_reference()
    v.start()
    main()
