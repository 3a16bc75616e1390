"""Released examples of API.md: its shop, with the clients of the last release and with those of the build."""

import json
import re

from harness import processes
from mocks.photo_vendor import PhotoVendor
from mocks.server import Scripted

from . import released
from .examples import bearer, example, expire_steps, same

SETTINGS = r"\Akind portrait"
SHOP_IN_PYTHON = r"^from payonce_client import Payonce"
SHOP_IN_TYPESCRIPT = r'\Aimport .* from "payonce-client"'
OWN_KINDS = "--settings payonce.conf --webhook shop=http://127.0.0.1:3000/hooks"
SECRET = "whsec_" + "A" * 43 + "="
PHOTO = b"\x89PNG\r\n\x1a\nphoto"
BUNDLE = (
    "--bundle --platform=node --format=esm --log-level=error --alias:payonce-client=./client/index.ts --outfile=all.mjs"
)
# Each driver buys the order ID twice, or takes its webhook, plays its clip and erases its customer.
PYTHON = """import json, sys, shop
action, id = sys.argv[1:]
if action == "buy":
    photo = shop.upload(id, open("photo.png", "rb").read())
    print(shop.price(photo, "an office")["currency"])
    for _ in range(2):
        shop.buy(id, id, photo, "an office")
else:
    shop.receive(*json.load(open("webhook.json")))
    clip = shop.play(id, json.load(open(f"{id}.settled"))["clip"], "bytes=8-")
    print(clip.status, clip.read().decode(), len(shop.erase(id)["remaining"]))
"""
TYPESCRIPT = """import { readFileSync } from "node:fs";
import * as shop from "./shop.ts";
const [action, id] = process.argv.slice(2), read = (name) => JSON.parse(readFileSync(name, "utf8"));
if (action === "buy") {
  const photo = await shop.upload(id, new Blob([readFileSync("photo.png")]));
  console.log((await shop.price(photo, "an office")).currency);
  for (const _ of [1, 2]) await shop.buy(id, id, photo, "an office");
} else {
  const [headers, body] = read("webhook.json");
  await shop.receive(new Headers(headers), body);
  const clip = await shop.play(id, read(`${id}.settled`).clip, "bytes=8-");
  console.log(`${clip.status} ${await clip.text()} ${(await shop.erase(id)).remaining.length}`);
}
process.exit();
"""


def installed_clients(m, sources, directory):
    """Puts each version of a client into the directory in turn, and yields a name for it."""
    own = {path.name: path.read_text() for path in (m.sources / sources).iterdir() if path.is_file()}
    for version, files in ("released", released.files(sources)), ("upgraded", own):
        m.sh(f"rm -rf {directory}; mkdir {directory}")
        for name, text in files.items():
            m.write(f"{directory}/{name}", text)
        yield version


def await_webhook(hooks, order):
    [request, *_] = processes.wait(lambda: [r for r in hooks.seen if f'"{order}"'.encode() in r.body], "the webhook")
    return [{name.lower(): value for name, value in request.headers.items()}, request.body.decode()]


def serve_customers(m, settings, orders, drive):
    """drive(variables, arguments) runs the driver, and returns its output."""
    vendor, hooks = PhotoVendor(), Scripted(lambda _: (200, {}, ""))
    settings = settings.replace("https://shop.example", hooks.url).replace("https://ai.example", f"http://{m.gateway}")
    m.write("secrets/webhook-shop", SECRET)
    m.write("photo.png", "").write_bytes(PHOTO)
    # The estimate relies on the shipped price, which the machine's provider file replaces.
    m.configure(settings + vendor.settings().replace("cost {", "cost { price = {}"), kinds={})
    key = m.add_client("shop")
    variables = f"PAYONCE_URL=http://{m.gateway} PAYONCE_KEY={key} PAYONCE_WEBHOOK_SECRET={SECRET}"
    m.start()
    for order in orders:
        same(drive(variables, f"buy {order}"), "USD\n")
        m.write("webhook.json", json.dumps(await_webhook(hooks, order)))
        same(drive(variables, f"receive {order}"), "206 photoan officea smile 0\n")
    same([result["prompt"] for result in vendor.bought], ["an office", "a smile"] * 2)
    same([task["input"] for task in m.tasks() if task["step"]], [{}] * 4)


@example(SETTINGS, SHOP_IN_PYTHON)
def shop_in_python(m, settings, program):
    def drive(variables, arguments):
        return m.sh(f"{variables} python3 -B driver.py {arguments}")

    m.write("shop.py", program)
    m.write("orders.py", released.read("tests/application/clients/orders.py"))
    m.write("driver.py", PYTHON)
    serve_customers(m, settings, installed_clients(m, "clients/python/payonce_client", "payonce_client"), drive)


@example(SETTINGS, SHOP_IN_TYPESCRIPT)
def shop_in_typescript(m, settings, program):
    def drive(variables, arguments):
        return m.sh_with_node(f"esbuild driver.js {BUNDLE}\n{variables} node all.mjs {arguments}")

    m.write("shop.ts", program)
    m.write("orders.ts", released.read("tests/application/clients/orders.ts"))
    m.write("driver.js", TYPESCRIPT)
    serve_customers(m, settings, installed_clients(m, "clients/typescript/src", "client"), drive)


@example(SETTINGS, SHOP_IN_PYTHON, r"\ACREATE TABLE account", r"^CREDITS = ")
def shop_with_credits(m, settings, shop, tables, orders):
    def run(statement):
        variables = f"PAYONCE_URL=http://{m.gateway} PAYONCE_KEY={key} SHOP_DATABASE=dbname=payonce"
        return m.sh(f'{variables} python3 -B -c "import orders, shop; {statement}"')

    vendor = PhotoVendor()
    m.write("shop.py", shop)
    m.write("orders.py", orders)
    m.write("photo.png", "").write_bytes(PHOTO)
    m.write("secrets/webhook-shop", SECRET)
    m.psql(tables + "INSERT INTO account VALUES ('ann', 25)")
    m.configure(settings + vendor.settings(), kinds={})
    key = m.add_client("shop")
    m.start()
    for order in installed_clients(m, "clients/python/payonce_client", "payonce_client"):
        for _ in range(2):
            run(f"shop.buy('{order}', 'ann', shop.upload('ann', open('photo.png', 'rb').read()), 'an office')")
        processes.wait(lambda order=order: run(f"shop.advance('{order}'); print(orders.all_open())") == "[]\n", order)
    same((m.psql("SELECT credits FROM account"), len(vendor.bought)), ("3\n", 4))


@example(SETTINGS, SHOP_IN_PYTHON, r"\Akind spare", "^from payonce_client import successful_task", r"\Aunknown \{")
def shop_in_an_outage(m, settings, shop, spare, outage, decision):
    def run(statement):
        variables = f"PAYONCE_URL=http://{m.gateway} PAYONCE_KEY={key}"
        return m.sh(f'{variables} python3 -B -c "import outage, shop; {statement}"')

    def buy_despite_an_error(order):
        errors.append((503, {}, "Unavailable"))
        return buy(order)

    def buy(order):
        """Returns its first step."""
        run(f"outage.buy('{order}', 'ann', shop.upload('ann', open('photo.png', 'rb').read()), 'an office')")
        return [task for task in m.tasks() if task["step"] == "portrait"][-1]

    def delivered_step(task):
        return processes.wait(
            lambda: run(f"print((outage.picture({task['job_id']}) or dict()).get('step', ''), end='')")
        )

    vendor, errors = PhotoVendor(), []
    vendor.script = lambda r: errors.pop() if errors and r.path.startswith("/fal-ai") else vendor.answer(r)
    m.write("shop.py", shop)
    m.write("outage.py", outage)
    m.write("orders.py", released.read("tests/application/clients/orders.py"))
    m.write("photo.png", "").write_bytes(PHOTO)
    settings = re.sub("(?m)^(client|webhook|gateway) .*", "", settings) + spare
    settings += vendor.settings().replace("cost {", "cost { price = {}")
    m.configure(settings, kinds={})
    key = m.add_client("shop")
    m.start()
    for order in installed_clients(m, "clients/python/payonce_client", "payonce_client"):
        task = m.task(buy_despite_an_error(order)["id"], "OUTCOME_UNKNOWN")
        m.sh("payonce hold portrait --note test")
        run(f"[outage.decide('ann', {task['id']}, 1, 'requeue') for _ in range(2)]")
        expire_steps(m)
        same(delivered_step(task), "spare")
        m.sh("payonce release portrait")
    # A third error in a row would hold the kind, also after a restart.
    same(delivered_step(buy("healthy")), "portrait")
    m.stop()
    m.configure(settings + decision, kinds={})
    m.start()
    same(delivered_step(buy_despite_an_error("decided")), "portrait")
    same((len(vendor.bought), len(m.charges())), (2, 2))


@example(r"\Aawait payonce.setCustomerLimit")
def limit_by_the_client(m, text):
    m.configure("client shop { kinds = {image}  max_limit = 100 }")
    key = m.add_client("shop")
    m.start()
    m.write(
        "limit.js",
        f"""import {{ Payonce }} from "payonce-client";
        const payonce = new Payonce({{ url: "http://{m.gateway}", key: process.env.PAYONCE_KEY }});
        {text}console.log(limits[0].limit, limits[0].left);""",
    )
    for _ in installed_clients(m, "clients/typescript/src", "client"):
        same(m.sh_with_node(f"esbuild limit.js {BUNDLE}\nPAYONCE_KEY={key} node all.mjs"), "50 50\n")


@example(SHOP_IN_PYTHON, r"^def buy\(id, customer, topic")
def film_of_a_plan(m, shop, film):
    def advance_until_settled(order):
        def is_settled():
            run(f"shop.advance('{order}')")
            return (m.dir / f"{order}.settled").exists()

        processes.wait(is_settled, "the film")
        return sorted(json.loads((m.dir / f"{order}.settled").read_text()))

    def run(statement):
        m.sh(f'PAYONCE_URL=http://{m.gateway} PAYONCE_KEY={key} python3 -B -c "import shop; {statement}"')

    m.write("shop.py", shop + film)
    m.write("orders.py", released.read("tests/application/clients/orders.py"))
    m.configure('kind chat { provider = openai_chat  model = "gpt-4o" }')
    key = m.add_client("shop")
    m.start()
    for order in installed_clients(m, "clients/python/payonce_client", "payonce_client"):
        run(f"shop.buy('{order}', 'ann', 'foxes')")
        same(advance_until_settled(order), ["plan", "scene-0"])
        run(f"shop.edit('{order}', shop.orders.read('{order}')['scenes'] | dict(last='an owl'))")
        same(advance_until_settled(order), ["last", "plan", "scene-0"])
    same((len(m.vendors.requests("/chat/completions")), len(m.charges())), (2, 6))


@example(
    SETTINGS,
    released.Described("doc/SANDBOX.md", OWN_KINDS, f"payonce sandbox /tmp/shop {OWN_KINDS}"),
    SHOP_IN_PYTHON,
    r"^def test_a_lost_clip",
    SHOP_IN_TYPESCRIPT,
    r'^test\("a lost clip',
)
def shop_in_a_sandbox(m, settings, start, *programs):
    """Both tests run with the released clients."""
    for name, text in zip(["shop.py", "test_shop.py", "shop.ts", "shop.test.ts"], programs, strict=True):
        m.write(name, text)
    for name in "orders.py", "orders.ts":
        m.write(name, released.read(f"tests/application/clients/{name}"))
    next(installed_clients(m, "clients/python/payonce_client", "payonce_client"))
    next(installed_clients(m, "clients/typescript/src", "client"))
    hooks = Scripted(lambda _: (200, {}, ""))
    m.configure(settings + "providers = {}", kinds={})  # The sandbox has its own files, and diverts them.
    sandbox = m.spawn("exec " + start.replace("/tmp/shop", "$PWD/box").replace("http://127.0.0.1:3000", hooks.url))
    try:
        printed = processes.wait(lambda: re.search("export PAYONCE_URL.*\n", (m.dir / "log").read_text()), "its start")
        m.write(".exports", printed[0])
        processes.wait(lambda: m.sh(". ./.exports; curl -fs $PAYONCE_URL/readyz || true"), "its gateway")
        m.sh(". ./.exports; python3 -B -c 'import test_shop; test_shop.test_a_lost_clip_keeps_its_order_open()'")
        m.sh_with_node(f". ./.exports; esbuild shop.test.ts {BUNDLE}\nnode all.mjs")
        m.sh("payonce -c box/payonce.conf resolve 2 failed --actor ann --note 'so that its job ends'")
        processes.wait(lambda: hooks.seen, "a webhook", 30)
    finally:
        sandbox.terminate()
        sandbox.wait()
    m.sh("rm *.order")  # Their names are random.
    rows = map(json.loads, (m.dir / "box/ledger.jsonl").read_text().splitlines())
    same(sorted(row["behaviour"] for row in rows), ["drop_after_read"] * 2 + ["ok"] * 2)


@example(r"\Aclient shop .*sql_orders")
def order_by_sql(m, text):
    m.configure(text + 'kind portrait { provider = fal  model = "fal-ai/flux/dev" }')
    key = bearer(m.add_client("shop"))
    m.start()
    own, other = (f"/payonce/v1/tasks/{m.buy(kind)['id']}" for kind in ("portrait", "image"))
    same([m.get(path, None, key)[0] for path in (own, f"{own}/files/0", other)], [200, 200, 404])
    same(json.loads(m.get("/payonce/v1/tasks", None, key)[2])["tasks"], [])
