"""Runs released examples.  Each function gets a Machine and the blocks that its patterns find."""

import contextlib
import json
import pathlib
import re

from harness import postgres, processes
from mocks.tls_vendor import PNG

from .released import Described

EXAMPLES = []
BATCH = "payonce batch chat tickets.csv --out triaged --prompt '{{ticket}}' --yes"
CHAT = {"model": "gpt-4o", "messages": [{"role": "user", "content": "a fox"}]}


def example(*patterns):
    return lambda function: EXAMPLES.append((function, patterns))


def same(found, wanted):
    assert found == wanted, f"found {found!r}, wanted {wanted!r}"


def has(text, *patterns):
    for pattern in patterns:
        assert re.search(pattern, text, re.MULTILINE), f"no {pattern!r} in:\n{text}"


def file_of(task):
    return pathlib.Path(task["result"]["artifacts"][0]["path"])


def bearer(key):
    return {"Authorization": f"Bearer {key}"}


def task_of(m, response):
    same(response[0], 200)
    return m.task(response[1]["x-payonce-task"])


# --- SQL ---------------------------------------------------------------------------------------


@example(r"\ABEGIN;")
def order_in_a_transaction(m, text):
    m.start()
    m.db.execute("CREATE TABLE orders (id int, task bigint)")
    text = text.replace(":uuid", "17")
    m.psql(text)
    m.task(1)
    has(m.psql(text), "^1$")
    same((len(m.tasks()), len(m.charges())), (1, 1))


@example(r"\Apsql .* <<'END'\n.*order-7f3a9c", r'\Apsql .* "SELECT status, result', r'^\{"output"')
def order_and_result(m, text, read, shape):
    def sh(script):
        return m.sh(f"PAYONCE_DATABASE=payonce\n{script}")

    m.start()
    sh(text)
    result, shape = m.task(1)["result"], json.loads(shape)
    has(sh(text), "^ +1$")
    same(len(m.charges()), 1)
    assert result.keys() >= shape.keys() and "url" in result["output"]["images"][0]
    assert result["artifacts"][0].keys() >= shape["artifacts"][0].keys()
    has(sh(read), r"^ SUCCEEDED \| .*/state/artifacts/1\.1/0\.png$")


@example(r"\ASELECT \* FROM payonce.purge_customer", r"\AGRANT EXECUTE")
def erasure(m, purge, grant):
    m.start()
    ann, bob = (m.buy("image", None, f", customer => '{name}'") for name in ("ann", "bob"))
    m.psql(f"DROP ROLE IF EXISTS shop; CREATE ROLE shop IN ROLE payonce_app; {grant}")
    same(m.psql(f"SET ROLE shop; {purge}"), "")
    same([task["input"] == {} for task in m.tasks()], [True, False])
    processes.wait(lambda: not file_of(ann).exists(), "her file to disappear")
    assert file_of(bob).exists()


@example("^ALTER DATABASE")
def idle_transactions(m, text):
    m.psql(text)
    m.start()
    m.buy("image")
    same(m.psql("SHOW idle_in_transaction_session_timeout"), "10min\n")


@example(Described("etc/examples/shop.py", "takes an order", """python3 shop.py 17 '{"prompt": "a red fox"}'"""))
def shop_by_sql(m, order):
    m.start()
    m.psql("DROP ROLE IF EXISTS shop")
    m.sh("cp etc/examples/shop.* .; psql -v ON_ERROR_STOP=1 -f shop.sql")
    m.sh(f"export PGUSER=shop; {order}; {order}")
    m.spawn("PGUSER=shop python3 shop.py")
    processes.wait(
        lambda: m.db.rows("SELECT FROM shop.orders WHERE status = 'SUCCEEDED' AND note LIKE '%.png'"),
        "the shop to hear of its picture",
    )
    same(len(m.charges()), 1)


# --- jobs and batches --------------------------------------------------------------------------


def check_film(m):
    steps = {task["step"]: task for task in m.tasks()}
    same({task["status"] for task in steps.values()}, {"SUCCEEDED"})
    same(steps["clip"]["sent_input"]["image_url"], steps["still"]["result"]["artifacts"][0]["url"])
    same(file_of(steps["film"]).read_bytes()[4:8], b"ftyp")
    same(len(m.charges()), len(steps) - 1)


@example(r'\A\{"steps": \{$', r"\Acommand = .*RENDER_SIZE", r"\Apayonce show 42 --json")
def job_and_render_by_hand(m, job, command, by_hand):
    size = "ffprobe -v error -select_streams v -show_entries stream=width,height -of csv=p=0"
    m.start(f"kind render {{ {command} }}")
    m.number_next(39)
    m.write("film.json", job)
    m.sh('payonce watch --job "$(payonce job film.json)"')
    check_film(m)
    same(m.sh(f"{size} {file_of(m.task(42))}"), "1920,1080\n")
    m.sh(by_hand)
    same((m.sh(f"{size} out/clip.mp4"), len(m.charges())), ("640,360\n", 3))


MAY_FAIL = """"clip":  {"kind": "scene", "input": {…}, "attempts": 3},
    "voice": {"kind": "voice", "input": {…}, "optional": true},
    "film":  {"kind": "mux", "after": ["clip", "voice"]}"""


@example(Described("doc/SQL.md", "An `optional` step that fails ends `FAILED`, but counts as done", MAY_FAIL))
def steps_that_may_fail(m, steps):
    m.start("""kind scene { provider = fal  model = "fal-ai/veo3" }
        kind voice { command = {"/bin/false"} }
        kind mux { command = {"/bin/true"} }""")
    job = {"steps": json.loads("{%s}" % steps.replace("…", '"prompt": "a fox"'))}
    m.db.execute("SELECT payonce.enqueue_job(%s)", job)
    processes.wait(lambda: all(task["finished_at"] for task in m.tasks()), "the steps")
    same({t["step"]: t["status"] for t in m.tasks()}, {"clip": "SUCCEEDED", "voice": "FAILED", "film": "SUCCEEDED"})
    same(len(m.charges()), 1)


def expire_steps(m):
    m.db.execute("UPDATE payonce.generation_task SET start_by = now() WHERE status = 'PENDING' AND start_by > now()")


@example(r"\Apsql .* <<'END'\n.*order-c41e08", r'\A"picture": .*start_within')
def deadline_and_fallback(m, order, steps):
    def ends(count):
        processes.wait(lambda: sum(bool(task["finished_at"]) for task in m.tasks()) == count, "the steps")
        return {task["step"]: task["reason"] or task["status"] for task in m.tasks()[-2:]}

    m.start('kind spare { provider = fal  model = "fal-ai/flux/dev" }')
    for _ in range(2):
        m.sh(f"PAYONCE_DATABASE=payonce\n{order}")
    same(ends(2), {"owl": "SUCCEEDED", "spare": "not_needed"})
    m.sh("payonce hold picture --note test")
    job = {"steps": json.loads("{%s}" % steps.replace("…", '"prompt": "a fox"'))}
    m.db.execute("SELECT payonce.enqueue_job(%s)", job)
    expire_steps(m)
    same((ends(4), len(m.charges())), ({"picture": "expired", "spare": "SUCCEEDED"}, 2))


def order_of_a_link(version):
    request = {"prompt": "a fox", "style": f"https://shop.test/a?v={version}"}
    job = {"steps": {"still": {"kind": "image", "input": request, "try": version}}}
    return f"SELECT payonce.enqueue_job('{json.dumps(job)}', dedupe_key => 'film 1')"


@example(Described("doc/SQL.md", "A changed step and its dependents become new tasks", order_of_a_link(2)))
def edit_of_a_link(m, edit):
    m.start()
    m.psql(order_of_a_link(1))
    m.task(1)
    for _ in range(2):
        m.psql(edit)
        has(m.task(2)["input"]["style"], "v=2$")
    same((len(m.tasks()), len(m.charges())), (2, 2))


@example(Described("doc/payonce.1", "examples/film.json", "payonce job etc/examples/film.json"))
def shipped_job(m, command):
    m.start()
    m.sh(f'payonce watch --job "$({command})"')
    check_film(m)


@example(r"\Aprintf 'name,ticket")
def first_batch_of_texts(m, text):
    m.start('kind chat { provider = openai_chat  model = "gpt-4o" }')
    for _ in range(2):
        m.at_terminal(text, "yes")
        has((m.dir / "triaged/answers.csv").read_text(), "^ann,.*,(billing|tech)", "^bob,.*,(billing|tech)")
    same(len(m.vendors.requests("/chat/completions")), 2)


@example(Described("doc/payonce-batch.1", "Any name that iconv knows will do", BATCH + " --encoding windows-1252"))
def plain_csv_of_excel(m, command):
    m.start('kind chat { provider = openai_chat  model = "gpt-4o" }')
    m.write("tickets.csv", "").write_text("name,ticket\nann,Grüße aus Köln\n", encoding="windows-1252")
    for _ in range(2):
        m.sh(command)
    [(_, request)] = m.vendors.requests("/chat/completions")
    same(request["messages"][0]["content"], "Grüße aus Köln")


@example(r"\Apsql .*vendor_batch_status")
def open_vendor_batches(m, text):
    m.vendors.batches.is_held = True
    m.start(
        'kind chat { provider = openai_chat  model = "gpt-4o"  half_price = yes }\n'
        "provider openai_chat { batch { interval = 0.1  gather = 1 } }"
    )
    m.enqueue("chat", CHAT)
    m.task(2, "SUBMITTED")
    has(m.sh(f"DATABASE_URL=payonce\n{text}"), r"^ +2 \| chat.*\| SUBMITTED \|.*\| +1 \|")


@example(r"Describe \{\{product")
def batch_template(m, template):
    m.start('kind chat { provider = openai_chat  model = "gpt-4o" }')
    m.write("template.json", template)
    m.write("shop.csv", "name,product,language\nmug,a mug,German\n")
    m.sh("payonce batch chat shop.csv --template template.json --out texts --yes")
    [(_, request)] = m.vendors.requests("/chat/completions")
    same(request["messages"][0]["content"], "Describe a mug in German.")
    has((m.dir / "texts/mug.txt").read_text(), "^Answer")


SANDBOX = r"\Abuild/payonce sandbox", r'\Aexport PATH="\$PWD/build'


@contextlib.contextmanager
def in_sandbox(m, start, environment):
    """Yields a function that runs a script in the second terminal."""
    (m.dir / "build").symlink_to(m.build)
    process = m.spawn("exec " + start.replace("/tmp/payonce", "$PWD/box"))
    try:
        processes.wait(lambda: "\nready\n" in (m.dir / "log").read_text(), "the sandbox")
        yield lambda script: m.sh(environment.replace("/tmp/payonce", "$PWD/box") + script)
    finally:
        process.terminate()
        process.wait()


# --- the gateway and the task API --------------------------------------------------------------


@example(*SANDBOX, r"\Acurl \$PAYONCE_URL/openai")
def chat_in_the_sandbox(m, start, environment, call):
    with in_sandbox(m, start, environment) as sh:
        for _ in range(2):
            has(sh(call), '"choices"')
    same(len((m.dir / "box/ledger.jsonl").read_text().splitlines()), 1)


@example(r"\Apayonce sandbox /tmp/shop$", r"\A\. /tmp/shop/sandbox.env")
def environment_of_a_sandbox(m, *texts):
    start, call = (text.replace("/tmp/shop", "/tmp/payonce") for text in texts)
    with in_sandbox(m, start, call) as sh:
        has(sh(""), r'"tasks": ?\[\]')


@example(r"\Apayonce sandbox .* --run ", SANDBOX[1])
def local_programs_in_a_sandbox(m, start, environment):
    m.configure("providers = {}", kinds=dict.fromkeys(["frame", "render"], 'command = {"/bin/true"}'))
    with in_sandbox(m, start.replace("/tmp/shop", "/tmp/payonce"), environment) as sh:
        sh("payonce enqueue frame {} --wait; payonce enqueue render {} --wait")


@example(r"^gateway \{ listen = .127")
def chat_gateway(m, text):
    m.call_as_client()
    settings, url = text.split("export OPENAI_BASE_URL=http://127.0.0.1:8790")
    m.start(settings)
    same(task_of(m, m.get(url.strip() + "/chat/completions", CHAT))["kind"], "chat")
    same([body for _, body in m.vendors.requests("/chat/completions")], [CHAT])


@example("lookups = yes")
def lookups(m, text):
    m.call_as_client()
    m.start(text + "kind chat { provider = openai_chat }")
    task = task_of(m, m.get("/v1/chat/completions", CHAT))
    [(_, request)] = m.vendors.requests("/chat/completions")
    same((request["store"], request["metadata"]), (True, {"payonce": task["own_id"]}))


@example("^kind gpt ")
def routing_by_model(m, text):
    m.call_as_client()
    m.start(text)
    for model, kind in ("gpt-4o", "gpt"), ("o3", "gpt"), ("mistral-small", "mistral"):
        same(task_of(m, m.get("/v1/chat/completions", CHAT | {"model": model}))["kind"], kind)
    same(
        [headers["Authorization"] for headers, _ in m.vendors.requests("/chat/completions")],
        ["Bearer key-of-openai"] * 2 + ["Bearer key-of-mistral"],
    )
    same(m.get("/v1/chat/completions", CHAT | {"model": "other"})[0], 404)
    m.stop()
    m.start(text + "kind rest { provider = openai_chat  models = {'*'} }")
    same(task_of(m, m.get("/v1/chat/completions", CHAT | {"model": "other"}))["kind"], "rest")


@example("^client shop .*acme")
def client_rights(m, text):
    m.configure(text)
    key = bearer(m.add_client("shop"))
    m.start()
    for kind, headers, status in ("image", {}, 401), ("clip", key, 403), ("image", key, 201):
        response = m.get("/payonce/v1/tasks", {"kind": kind, "input": {}}, headers | {"Idempotency-Key": kind})
        same(response[0], status)
    has(response[2].decode(), "https://ai.example.com/payonce/v1/tasks/1")
    same([task["customer"] for task in m.tasks()], ["acme"])
    m.task(1)


def matches_sample(found, sample):
    """A sample omits members, and its texts with an ellipsis and its numbers vary."""
    if isinstance(sample, dict):
        for key in sample.keys() - {"…"}:
            matches_sample(found[key], sample[key])
    elif isinstance(sample, list):
        for pair in zip(found, sample, strict=True):
            matches_sample(*pair)
    elif isinstance(sample, str):
        has(found, "^" + ".*".join(map(re.escape, sample.split("…"))) + "$")
    else:
        assert type(found) is type(sample) or {type(found), type(sample)} == {int, float}, (found, sample)


@example(SANDBOX[0], r"\Aapi=", r'\A\{"id": 1, .*/tasks/1', r'\A\{"id": 1, .*/jobs/1', r'\A\{"type": "urn:payonce')
def task_api(m, start, text, *samples):
    """The sandbox takes whichever port is free."""
    job = json.dumps({"steps": {"still": {"kind": "image", "input": {"prompt": "a fox"}}}})
    with in_sandbox(m, start, "") as sh:
        url = processes.wait(lambda: re.search(r"PAYONCE_URL=(\S+) ", (m.dir / "log").read_text()), "its address")[1]
        m.write(".calls", text.replace("http://127.0.0.1:8780", url))
        m.write(".ready", f"curl -fs {url}/readyz || true")
        processes.wait(lambda: sh(". ./.ready"), "its gateway")
        has(sh(". ./.calls; . ./.calls"), '"status": ?"SUCCEEDED"')
        api = f"curl -s {url}/payonce/v1"
        sh(f"{api}/jobs -H 'Idempotency-Key: job' -d '{job}'")
        reuse = """tasks -H 'Idempotency-Key: order-7f3a9c' -d '{"kind": "image", "input": {"prompt": "an owl"}}'"""
        for call, sample in zip(("tasks/1", "jobs/1?wait=60", reuse), samples, strict=True):
            matches_sample(json.loads(sh(f"{api}/{call}")), json.loads(sample.replace("http://127.0.0.1:8780", url)))
    same((m.dir / "fox.png").read_bytes(), (m.dir / "box/state/artifacts/1.1/0.png").read_bytes())
    same(len((m.dir / "box/ledger.jsonl").read_text().splitlines()), 2)


@example(r"\Agateway \{ public_url")
def callbacks(m, text):
    m.call_as_client()
    m.start(text)
    m.buy("speech")
    same(len(m.db.rows("SELECT FROM payonce.callback")), 1)
    order = m.get("/payonce/v1/tasks", {"kind": "image", "input": {}}, {"Idempotency-Key": "a"})
    has(order[2].decode(), "https://ai.example/payonce/v1/tasks/2")
    m.task(2)


# --- events ------------------------------------------------------------------------------------


@example("^webhook shop .*events = .task")
def webhook(m, text):
    settings, secret = text.split("\n\n")
    m.sh("cd secrets\n" + secret)
    m.start(settings)
    m.buy("image")
    [(headers, event)] = processes.wait(lambda: m.vendors.requests("/hooks/payonce"), "the event")
    same(event["type"], "task.succeeded")
    has(headers["webhook-signature"], "^v1,")


@example("^kind alert")
def alert(m, text):
    """The program that would page a person prints what it is given."""
    pager = m.write("page", "#!/bin/sh\nexec cat\n")
    pager.chmod(0o755)
    m.start(text.replace("/usr/local/bin/page", str(pager)))
    m.park()
    [task] = processes.wait(lambda: [t for t in m.tasks() if t["kind"] == "alert"][:1], "an alert")
    has(json.dumps(m.task(task["id"])["result"]), "parked")


# --- configuration and provider files ----------------------------------------------------------


@example(r"\A#\tkind image")
def head_of_a_provider_file(m, text):
    kind, request = re.findall(r"#\t(?:input: )?(.*)", text)
    m.start(kind)
    same(file_of(m.buy("image", json.loads(request))).read_bytes()[:8], PNG)


@example("^provider acme_image", "^provider acme_speech")
def own_providers(m, *providers):
    m.write("secrets/acme_speech", "key")
    costs = {"image": 0.07, "speech": None}
    m.start(
        m.to_loopback("".join(providers))
        + "".join(f"kind {name} {{ provider = acme_{name}  model = m1 }}\n" for name in costs)
    )
    for task, cost in zip([m.enqueue(name) for name in costs], costs.values(), strict=True):
        same((file_of(m.task(task)).read_bytes(), m.task(task)["cost_actual"]), (PNG, cost))
    [(headers, request)] = m.vendors.requests("/acme/speech")
    same((headers["Idempotency-Key"], request["ref"]), (m.task(2)["idempotency_key"], m.task(2)["own_id"]))


@example(r"\A'\{\"max_tokens\"", r"\A'200 !/images")
def template_and_predicate(m, body, predicate):
    m.start(f"""provider own {{ base = "{m.vendors.url}/acme"  key = acme_image
        header = {{'Authorization: Bearer {{key}}'}}
        submit {{ url = '/account'  sync = yes  body = {body}  failed_if = {{{predicate}}} }} }}
        kind own {{ provider = own  model = m1 }}""")
    m.buy("own", {"max_tokens": 5, "model": "m1", "mode": "text"})
    m.task(m.enqueue("own", {"mode": "image"}), "FAILED")
    same([(body["max_tokens"], body["model"]) for _, body in m.vendors.requests("/account")], [(5, "m1"), (1000, "m1")])


@example("^provider fal_agency")
def two_accounts(m, text):
    m.write("secrets/fal_agency", "key-of-agency")
    m.start(f'provider fal {{ base = "{m.vendors.url}/fal" }}\n{text}')
    for kind, key in ("agency_clip", "key-of-agency"), ("image", "key-of-fal"):
        m.vendors.reset()
        m.buy(kind)
        same({headers["Authorization"] for _, headers, _ in m.vendors.seen}, {f"Key {key}"})


@example("^provider local")
def local_model(m, text):
    m.call_as_client()
    m.write("secrets/local", "none")
    m.start(text)
    response = m.get("/v1/chat/completions", CHAT | {"model": "my-model"})
    same(task_of(m, response)["provider"], "local")


# --- money -------------------------------------------------------------------------------------


def tried(m, provider, model, request, answer, stage="submit"):
    m.write("answer.json", json.dumps(answer))
    return json.loads(
        m.sh(
            f"payonce try {provider} --model {model} --input '{json.dumps(request)}'"
            f" --answer answer.json --to {stage} --json"
        )
    )


@example("^provider azure_openai")
def own_token_rates(m, text):
    m.configure(text)
    for tokens, tier, cost in (1000, "default", 0.012), (300000, "", 1.215):
        answer = {
            "id": "r",
            "status": "completed",
            "service_tier": tier,
            "output": [],
            "usage": {"input_tokens": tokens, "output_tokens": 1000},
        }
        same(float(tried(m, "azure_openai", "an-alias", {}, answer, "poll")["cost"]), cost)


@example("^provider xai")
def own_bound(m, text):
    m.configure(text)
    same(float(tried(m, "xai", "m1", {"duration": 10}, {"request_id": "r"})["bound"]), 1.2)


@example(r"\Apayonce budget --customer")
def customer_limit(m, text):
    m.start()
    m.sh(text)
    has(m.sh(text.partition(" --limit")[0]), r"\$50\.00")


@example(r"\Apayonce cost --by customer")
def costs_of_last_month(m, text):
    m.start()
    for customer in "ann", "bob":
        m.buy("image", None, f", customer => '{customer}'")
    m.db.execute("UPDATE payonce.spend_day SET day = day - interval '1 month' WHERE customer = 'ann'")
    output = m.sh(text)
    has(output, r"^ *ann .*\$0\.03")
    assert "bob" not in output, output


@example("^payonce prices import")
def price_import(m, text):
    m.start("""kind chat { provider = openai_chat  model = new-1 }
        provider fal { cost { price = {} } }""")
    m.vendors.unit_price = 0.125
    # Without an argument, the command would go to the real source.
    text = re.sub(r"prices import(?! fal)", f"prices import {m.vendors.url}/prices.json", text)
    m.sh(text.replace("[MODEL...]", ""))
    m.sh("payonce reload")
    same(m.buy("image")["cost_actual"], 0.00375)
    same(m.buy("chat", {"messages": []})["cost_actual"], 0.00013)


# --- operation ---------------------------------------------------------------------------------


@example(r"\Apayonce status")
def status(m, text):
    m.start()
    m.park()
    has(m.sh(text), r"^ *image .* 1\b", *["^ok +connection"] * ("doctor" in text))


@example(r"\Apayonce parked")
def parked_tasks(m, text):
    m.start()
    m.number_next(42)
    m.park()
    has(m.sh(text), "payonce resolve 42")


@example(r"\Apayonce resolve .*--if-absent")
def requeue_if_absent(m, text):
    """The vendor has billed the request, and does not list it yet."""
    m.start()
    m.park()
    m.db.execute("UPDATE payonce.generation_task SET send_until = now()")
    m.sh("payonce hold image --note test")
    for option in "--dry-run", "--yes":
        same(m.task(1, "OUTCOME_UNKNOWN")["attempt"], 1)
        status = m.sh(f"{text.strip().replace('--dry-run', option)} && echo 0 || echo $?").split()[-1]
        m.effects.append(f"--if-absent {option}: exit {status}, {m.tasks()[0]['status']}")


@example(r"\Apayonce (hold|release)")
def hold_and_release(m, text):
    m.start()
    *hold, release = text.splitlines()
    kind = release.split()[-1].replace("--all", "image")
    m.sh("\n".join(hold) or f"payonce hold {kind} --note test")
    held = m.enqueue(kind)
    if "--all" in release:
        # A task that falls due shows that a tick has passed.
        m.enqueue("speech", None, ", run_at => now() + '1 second'")
        processes.wait(lambda: all(task["due"] for task in m.tasks()), "a tick")
    else:
        m.buy("speech")
    same(m.task(held, "PENDING")["submit_started_at"], None)
    m.sh(release)
    m.task(held, "FAILED" if kind == "render" else "SUCCEEDED")  # It has no parents to render.


@example(r"\Acp new.key", r"\Apayonce reload")
def new_key(m, replace, reload):
    m.start(f'provider fal {{ base = "{m.vendors.url}/fal" }}')
    m.write("new.key", "another-key")
    m.sh(replace)
    m.buy("image")
    same({headers["Authorization"] for _, headers, _ in m.vendors.seen}, {"Key another-key"})
    m.configure('kind new { command = {"/bin/true"} }')
    m.sh(reload)
    m.buy("new")


@example(r"^payonce purge --older-than 90d$")
def purge(m, text):
    m.start()
    old, young = m.buy("image"), m.buy("image")
    m.age(old)
    has(m.sh(text.rsplit("payonce purge", 1)[0]), "1 task would be deleted")
    assert file_of(old).exists()
    m.sh(text)
    same([task["id"] for task in m.tasks()], [young["id"]])
    same((file_of(old).exists(), file_of(young).exists()), (False, True))
    has(m.sh("payonce cost"), r"\$0\.06")


@example("^payonce purge --customer")
def purge_with_a_store(m, text):
    m.call_as_client()
    m.write("secrets/store", "id:secret")
    m.start(f'store {{ url = "{m.store.url}" }}')
    m.number_next(40)
    tasks = [m.buy("image"), m.buy("image", None, ", customer => 'acme'"), m.buy("image"), m.buy("image")]
    m.age(tasks[0])
    m.sh("payonce run nightly-17 --limit 1 -- true")
    m.sh(text)
    same([(t["id"], t["input"] == {}) for t in m.tasks()], [(41, True), (42, True), (43, False)])
    same([file_of(task).exists() for task in tasks], [False, False, False, True])
    same([name for name in m.store.objects if "/43.1/" not in name and "/payonce-meta/" not in name], [])


@example(r"\Apayonce waive")
def waive(m, text):
    m.start()
    m.db.execute("""INSERT INTO payonce.host (owner, hostname, pid, version, kinds, seen_at)
        SELECT 'HOST', 'box', 7, version, '{}', now() - interval '1 hour' FROM payonce.host""")
    has(m.sh("payonce doctor"), "^warn +hosts +HOST")
    m.sh(text)
    assert not re.search("warn +hosts", m.sh("payonce doctor"))
    same(len(m.db.rows("SELECT FROM payonce.host WHERE waived_at IS NOT NULL")), 1)


@example(r"\Apayonce drain --retire")
def retire(m, text):
    m.write("secrets/store", "id:secret")
    m.start(f'store {{ url = "{m.store.url}" }}')
    m.buy("image")
    m.sh(text)
    same(len(m.db.rows("SELECT FROM payonce.host WHERE retired_at IS NOT NULL")), 1)


@example(r"\Aservice payonce stop\ncp")
def moved_state(m, text):
    """The init script of the first and last line is tested in tests/package."""
    _, copy, _ = text.splitlines()
    m.start()
    m.task(m.enqueue("image", {"mock": {"latency_ms": 600000}}), "SUBMITTED")
    m.stop()
    m.sh(copy.replace("/new/place", "place"))
    m.start(f'state_dir = "{m.dir}/place"')
    m.sh(f"curl -fsd '' http://{m.mock}/_mock/finish")
    has(str(file_of(m.task(1))), "/place/")
    same((len(m.charges()), len(m.db.rows("SELECT FROM payonce.host"))), (1, 1))


@example("second.conf")
def second_database(m, text):
    m.admin.execute("CREATE DATABASE second")
    m.write("second.conf", m.conf.read_text().replace("dbname=payonce", "dbname=second"))
    try:
        m.sh("exec >log 2>&1\n" + text)  # The daemon keeps its standard error.
        m.sh("payonce -c second.conf enqueue image {} --wait")
    finally:
        daemon = processes.look_up(int((m.dir / "run/payonced.pid").read_text().split()[0]))
        processes.kill_family({daemon.session})
    same((m.tasks(), len(m.charges())), ([], 1))


@example("CREATE ROLE pay ", "CREATE ROLE shop", "^pg_dump", "DROP SCHEMA payonce")
def managed_server(m, *texts):
    """Its administrator is no superuser."""
    cluster = postgres.Cluster(m.dir)
    create, shop, dump, drop = (text.replace("DB", str(cluster.link)) for text in texts)
    try:
        cluster.create()
        admin = cluster.primary.admin
        admin.execute('CREATE ROLE "ADMIN" LOGIN CREATEROLE CREATEDB')
        m.sh(create)
        m.configure(f'database = "host={cluster.link} dbname=pay user=pay"')
        m.sh("payonce migrate\n" + shop)
        m.start()
        app = postgres.Session(f"host={cluster.link} dbname=pay user=shop")
        m.sh("payonce watch " + app.execute("""SELECT payonce.enqueue('image', '{"a": "fox"}')"""))
        m.stop()
        m.sh(dump + drop)
        has((m.dir / "pay.sql").read_text(), '"a": "fox"')
        same(admin.rows("SELECT FROM pg_roles WHERE rolname LIKE 'payonce%'"), [])
    finally:
        cluster.close()
