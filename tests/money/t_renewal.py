"""A user without a service renews prices, and meets models and stop reasons that are newer than payonce."""

import datetime
import json
import os
import pty
import random
import re
import ssl
import subprocess
import unittest

from harness import processes, run_rig
from harness.account import finish, finish_both
from harness.testcase import TestCase
from mocks.server import Handler, Scripted, Server

HOSTS = "DNS:raw.githubusercontent.com,DNS:api.fal.ai,DNS:models.dev"
JSON = {"Content-Type": "application/json"}
ASK = """curl -s -H "Authorization: Bearer $OPENAI_API_KEY" $OPENAI_BASE_URL/chat/completions --json"""


class SourceHandler(Handler):
    """A proxy that serves the sources of prices itself, and forwards nothing."""

    def do_CONNECT(self):
        self.send_response_only(200)
        self.end_headers()
        self.close_connection = True
        with tls.wrap_socket(self.connection, server_side=True) as inner:
            SourceHandler(inner, self.client_address, self.server)

    def do_GET(self):
        if self.headers["Host"] == "models.dev":
            name = self.path.removeprefix("/experimental/v2.0/providers/").removesuffix(".json")
            self.reply(*self.server.catalog.get(name, (200, catalog_of(name, "chat", "gpt-4o", 0))))
            return
        self.server.asked = f"https://{self.headers['Host']}{self.path}"
        self.reply(*self.server.response)


def catalog_of(name, kind, model, price):
    cost = {"video": {"output": {"unit": "second", "price": price}}}
    return {"id": name, "models": {model: {"id": model, "type": kind, "cost": cost}}}


def payonce(*words, status=0, **variables):
    return "".join(finish_both(site.payonce(*words, **{"keys": ["OPENAI_API_KEY"]} | variables), status))


def commands(said):
    return re.findall(r"(?m)^    (\S*bin/payonce .*)", said)


def paste(command, status=0):
    return "".join(finish_both(site.start("sh", "-c", command, keys=["OPENAI_API_KEY"]), status))


def publish(prices, **more):
    models = [{"id": name, "prices": {"input_mtok": a, "output_mtok": b}} | more for name, (a, b) in prices.items()]
    source.response = 200, [{"id": "openai", "models": models}]
    (site.top / "data.json").write_text(json.dumps(source.response[1]))


def entry(model, *words, provider="openai_chat", **variables):
    return json.loads(payonce("prices", "--json", provider, model, *words, **variables))["entry"]


def set_rates(model, rate_in, rate_out, *words, **options):
    return payonce("prices", "set", model, f"--input={rate_in}", f"--output={rate_out}", *words, **options)


def batch(model, name, rows, *words, **options):
    (site.top / f"{name}.csv").write_text("text\n" + "\n".join(rows))
    return payonce(
        "batch", model, f"{name}.csv", "--out", name, "--prompt", "{{text}}", "--yes", "--real-money", *words, **options
    )


def run(model, tag, *words, **options):
    body = json.dumps({"model": model, "max_tokens": 1000, "messages": [{"role": "user", "content": tag}]})
    return payonce("run", tag, "--real-money", *words, "--", "sh", "-c", f"{ASK} '{body}' >/dev/null", **options)


def days_ago(days):
    return str(datetime.datetime.now(datetime.UTC).date() - datetime.timedelta(days))


class Case(TestCase):
    def setUp(self):
        LIST.unlink(missing_ok=True)
        source.catalog = {}


class Import(Case):
    def test_the_catalog_fills_gaps_and_lowers_nothing_unasked(self):
        publish({"gpt-77": (1, 2)})
        for price, words, expected in (0.2, [], 0.2), (0.3, [], 0.3), (0.1, [], 0.3), (0.1, ["--yes"], 0.1):
            source.catalog = {"xai": (200, catalog_of("xai", "video", "new", price)), "groq": (404, "")}
            self.assertIn("groq.json does not exist", payonce("prices", "import", *words))
            self.assertIn(f"about={expected}*", entry("new", provider="xai"))

    def test_a_bad_catalog_changes_none_of_its_prices(self):
        publish({"gpt-77": (1, 2)})
        for bad in (500, ""), (200, "<html>"), (200, catalog_of("openai", "video", "new", 1)):
            source.catalog = {"minimax": (200, catalog_of("minimax", "video", "new", 1)), "xai": bad}
            self.assertRegex(payonce("prices", "import"), "(?s)xai.json.*no price of models.dev was changed")
            self.assertIsNone(entry("new", provider="minimax"))
            self.assertIsNotNone(entry("gpt-77"))

    def test_only_a_confirmation_lowers_a_price(self):
        before = entry("gpt-4o")
        publish({"gpt-4o": (1, 2), "gpt-5.4": (20, 1), "gpt-77": (20, 100)})
        for _ in range(2):
            said = payonce("prices", "import")
            self.assertIn(f"wrote {LIST}", said)
            self.assertIn("lower at openai: gpt-4o: in=2.5/M would be 1\n", said)
            self.assertEqual(entry("gpt-4o"), before)
            self.assertRegex(entry("gpt-5.4"), r"\n\tin=20/M out=15/M.*\n\tabove=272000 in=20/M out=22.5/M")
        self.assertIn(
            source.asked, (run_rig.TEST_DIR / "../../doc/payonce.1").read_text().replace("\\-", "-").replace("\\:", "")
        )
        self.assertIn("$20.00/M in", payonce("models", "gpt-77"))
        for _ in range(2):
            self.assertFalse(commands(paste(*commands(said))))
            self.assertIn("in=1/M out=2/M", entry("gpt-4o"))

    def test_a_terminal_is_asked(self):
        publish({"gpt-4o": (1, 2)})
        for reply, rate in (b"\n", "2.5"), (b"y\n", "1"):
            master, slave = pty.openpty()
            os.write(master, reply)
            words = [f"{name}={value}" for name, value in site.environment.items()]
            self.assertIn(
                "Lower these prices?",
                finish_both(
                    processes.start(
                        "env",
                        "-i",
                        *words,
                        site.top / "bin/payonce",
                        "prices",
                        "import",
                        text=True,
                        stdin=slave,
                        stdout=subprocess.PIPE,
                        stderr=subprocess.PIPE,
                    )
                )[1],
            )
            os.close(master)
            os.close(slave)
            self.assertIn(f"\tin={rate}/M", entry("gpt-4o"))

    def test_a_source_without_tiers(self):
        before = entry("gpt-4")
        publish({"gpt-4": (30, 60), "gpt-5.4": (20, 100)})
        payonce("prices", "import")
        self.assertEqual(entry("gpt-4").splitlines()[1:], before.splitlines()[1:])
        self.assertIn("\ttier=flex in=10/M", entry("gpt-5.4"))

    def test_an_alias_lowers_nothing(self):
        before = entry("gpt-4o")
        publish({"gpt-77": (1, 2)}, match={"equals": "gpt-4o"})
        payonce("prices", "import")
        self.assertEqual(entry("gpt-4o"), before)

    def test_random_imports_keep_the_greatest_rates(self):
        dice, most = random.Random(1), (0, 0)
        for step in range(6):
            rates = dice.randint(1, 4 + step), dice.randint(1, 4 + step)
            most = tuple(map(max, most, rates))
            publish({"gpt-77": rates})
            payonce("prices", "import")
            self.assertCountEqual(entry("gpt-77").split()[2:], [f"in={most[0]}/M", f"out={most[1]}/M"])

    def test_a_bad_download_changes_nothing(self):
        publish({"gpt-77": (1, 2)})
        payonce("prices", "import")
        before = LIST.read_bytes()
        publish({"gpt-77": (3, 4)})
        whole = json.dumps(source.response[1]).encode()
        for response in (500, whole), (200, whole[:-2]), (200, iter([whole, None])), (200, "<html>"), (200, []):
            source.response = response
            payonce("prices", "import", status=1)
            self.assertEqual(LIST.read_bytes(), before)

    def test_a_rate_by_compute_time_is_removed(self):
        set_rates("gpt-77", 1, 1)
        LIST.write_text("vendor fal date=2026-12-01\nmodel a/b\n\tunits=0.00017\nmodel a/c\n\tunits=0.4\n")
        price = {"endpoint_id": "a/b", "unit_price": 0.00017, "unit": "compute seconds", "currency": "USD"}
        source.response = 200, {"prices": [price]}
        for changed in 1, 0:
            said = payonce("prices", "import", "fal", "a/b", keys=["FAL_KEY"])
            self.assertRegex(said, f"(?s)new or changed: {changed}.*a/b has no price.*--estimate USD")
            self.assertIsNone(entry("a/b", provider="fal"))
            self.assertIn("units=0.4", entry("a/c", provider="fal"))

    def test_a_service_has_its_own_list(self):
        conf = processes.directory(site.top / "service") / "payonce.conf"
        conf.write_text(f"database = none  worker_path = /bin/false  providers = '{site.top}/bin/providers.d/*.conf'")
        publish({"gpt-77": (1, 2)})
        self.assertIn(f"wrote {LIST}", payonce("prices", "import", "--state", "new", PAYONCE_CONF=conf))
        self.assertIn(f"wrote {conf.parent}/", set_rates("gpt-78", 1, 2, PAYONCE_CONF=conf))
        self.assertIsNone(entry("gpt-77", PAYONCE_CONF=conf))
        self.assertIsNotNone(entry("gpt-78", PAYONCE_CONF=conf))
        self.assertEqual(
            re.findall(r"openai_chat +(\S+)", payonce("--state", "new", "models", "gpt-7", PAYONCE_CONF=conf)),
            ["gpt-77"],
        )


class Set(Case):
    def test_surcharges_imports_and_removal(self):
        before = entry("gpt-5.4")
        set_rates("gpt-5.4", 1, 1, "--yes")
        set_rates("gpt-5.4", "$25", 30)
        self.assertIn(
            "\tin=25/M out=30/M cached=2.5/M searches=10/K file_searches=2.5/K\n"
            "\tabove=272000 in=50/M cached=5/M out=45/M\n\ttier=batch from=2026-10-14 in=12.5/M",
            entry("gpt-5.4-2026-03-05", provider="openai"),
        )
        self.assertIn("\tin=0.75/M", entry("gpt-5.4-mini"))
        for _ in range(2):
            payonce("prices", "set", "gpt-5.4", "--remove")
            self.assertEqual(entry("gpt-5.4"), before)
        set_rates("gpt-77", 20, 100, "--cached=1")
        publish({"gpt-77": ({"base": 2, "tiers": [{"start": 9, "price": 3}]}, 4)})
        payonce("prices", "import")
        self.assertEqual(entry("gpt-77"), "model gpt-77\n\tin=20/M out=100/M cached=1/M\n\tabove=9 in=30/M\n")
        self.assertIn("write=10/M write_1h=16/M", set_rates("claude-opus-77", 8, 40))

    def test_a_steep_fall_is_refused(self):
        refused = set_rates("gpt-4o", 0.0025, 0.01, status=1)
        self.assertRegex(refused, "--input would fall from 2.5/M to 0.0025/M.*nothing was saved\n.*million tokens")
        said = paste(commands(refused)[0])
        self.assertIn("--input was 2.5/M, and is now 0.0025/M\n--output was 10/M, and is now 0.01/M\n", said)
        self.assertIn("--input was 0.0025/M", paste(commands(refused)[0]))
        set_rates("gpt-4o", 250, 1000)
        payonce("prices", "set", "gpt-4o", "--remove")
        self.assertNotIn("warning", set_rates("gpt-4o", 0.25, 1))
        self.assertRegex(set_rates("gpt-4o", 0.25, 0, "--json"), "^{.*}\n.*warning: --output falls to zero")
        self.assertNotIn("warning", set_rates("gpt-77", 0, 0))

    def test_bad_input_changes_nothing(self):
        for rate in "USD", "-1", "2,5", "0.000002", "1e30", "":
            self.assertIn("--input", set_rates("gpt-77", rate, 1, status=2))
        for model in "gpt-*", "gpt-7\nmodel x", "unheard-of":
            set_rates(model, 1, 1, status=2)
        self.assertIn("by tokens", set_rates("fal-ai/flux/dev", 1, 1, status=1))
        payonce("prices", "set", "gpt-77", "--input=1", status=2)
        set_rates("gpt-77", 1, 1, "--dry-run")
        self.assertFalse(LIST.exists())

    def test_simultaneous_commands_lose_nothing(self):
        for process in [site.payonce("prices", "set", f"gpt-7{n}", "--input=1", "--output=1") for n in range(4)]:
            finish(process)
        self.assertEqual(LIST.read_text().count("model "), 4)

    def test_an_edited_list(self):
        set_rates("gpt-5.4", 20, 100)
        text, before, dice = LIST.read_text(), entry("gpt-5.4"), random.Random(1)
        LIST.write_text(text.strip(), encoding="utf-8-sig", newline="\r\n")
        self.assertEqual(entry("gpt-5.4"), before)
        for _ in range(20):
            at = dice.randrange(len(text))
            LIST.write_text(text[:at] + dice.choice("\n =*#/9-") + text[at + 1 :])
            process = site.payonce("prices", "openai", "gpt-5.4")
            self.assertEqual(int("malformed" in process.communicate()[1]), process.returncode)
        LIST.write_text(text.replace("20/M", "twenty"))
        self.assertIn(f"{LIST} cannot be used: line 3", run("gpt-5.4", "tag1", status=1))

    def test_no_ended_model_is_suggested(self):
        for asked, ended in (
            ("gpt-7", "gpt-4"),
            ("gpt-image-3", "gpt-image-1"),
            ("claude-sonnet-6", "claude-sonnet-4"),
            ("gemini-5-pro", "gemini-pro"),
        ):
            said = batch(asked, "unknown", ["a"], status=2)
            self.assertNotIn(ended, re.split(r"[\s,]+", said))
            self.assertEqual([c.split()[2] for c in commands(said)[:2]], ["import", "set"])


class Instance(Case):
    """Another run keeps the instance alive, with the prices of its own start."""

    @classmethod
    def setUpClass(cls):
        LIST.unlink(missing_ok=True)
        other = site.payonce("run", "other", "--real-money", "--", "sh", "-c", "echo; cat", keys=["OPENAI_API_KEY"])
        assert other.stdout.readline(), other.stderr.read()
        cls.addClassCleanup(finish, other)

    def test_a_dearer_model_stays_under_the_limit(self):
        publish({"gpt-4o": (0, 400)})
        payonce("prices", "import", "data.json")
        tags = [f"tag{n}" for n in range(10, 15)]
        batch("gpt-4o", "dearer", tags, "--max-spend=1", "--max-tokens=1000", status=1)
        self.assertEqual(sum(len(site.vendor.charges[tag]) for tag in tags), 2)
        self.assertIn("1 bought, $0.40 spent", run("gpt-4o", "tag15"))
        set_rates("gpt-4o", 0, 10, "--yes")
        self.assertIn("$0.83", batch("gpt-4o", "dearer", tags, "--max-tokens=1000"))
        self.assertIn("1 replayed", run("gpt-4o", "tag15"))
        self.assertEqual([len(site.vendor.charges[tag]) for tag in tags], [1] * 5)
        self.assertTrue(all(state.is_relative_to(site.state) for state in site.states()))

    def test_the_advice_for_a_run(self):
        _, setting, *_ = commands(run("gpt-77", "tag20", "--max-spend=5"))
        paste(setting, status=2)
        for _ in range(2):
            paste(setting.replace("USD", "200"))
        self.assertIn("1 bought, $0.40 spent\n", run("gpt-77", "tag20"))
        self.assertRegex(run("gpt-78", "tag21"), "gpt-78 is not in the price list.*prices import.*prices set")

    def test_the_advice_for_a_batch(self):
        words = "openai_chat", "new", ["tag30"], "--model=gpt-79", "--max-spend=5"
        renewal, setting, *_ = commands(batch(*words, status=1))
        self.assertIn("prices set openai_chat gpt-79", setting)
        publish({"gpt-79": (200, 200)})
        for _ in range(2):
            paste(renewal)
        self.assertIn("$0.40 spent", batch(*words))

    def test_the_advice_for_a_clip(self):
        publish({"gpt-79": (200, 200)})
        source.catalog = {"minimax": (200, catalog_of("minimax", "video", "MiniMax-H77", 0.1))}
        vendor = Scripted(lambda _: (400, JSON, {"type": "error", "error": {"type": "bad_request_error"}}))
        (site.top / "clip.conf").write_text(f'provider minimax {{ base = "{vendor.url}" }}\n')
        words = "minimax", "clip", ["a fox"], "--model=MiniMax-H77", "--max-spend=5", "--settings=clip.conf"
        said = batch(*words, status=1, MINIMAX_API_KEY="made-up")
        self.assertIn("prices import", said)
        self.assertNotIn("prices set", said)
        for _ in range(2):
            paste(commands(said)[0])
        self.assertFalse([request for request in vendor.seen if request.body])
        batch(*words, status=1, MINIMAX_API_KEY="made-up")
        self.assertEqual(len([request for request in vendor.seen if request.body]), 1)

    def test_the_advice_for_a_picture_model(self):
        """Each picture has 1,000 tokens at $60 for a million.  The model's text would cost $3."""
        part = {"inlineData": {"mimeType": "image/png", "data": "iVBORw0KGgo="}}
        usage = {"candidatesTokenCount": 1000, "candidatesTokensDetails": [{"modality": "IMAGE", "tokenCount": 1000}]}
        response = {"candidates": [{"content": {"parts": [part]}, "finishReason": "STOP"}], "usageMetadata": usage}
        vendor = Scripted(lambda _: (200, JSON, response))
        google = {"keys": ["GEMINI_API_KEY"], "GOOGLE_GEMINI_BASE_URL": vendor.url}
        words = "gemini", "pictures", ["a fox", "a cat"], "--model=gemini-nano-banana-77"
        self.assertIn("with its highest output rate", " ".join(batch(*words, "--dry-run", **google).split()))
        said = batch(*words, "--max-spend=50", status=1, **google)
        self.assertIn("pictures, sound or video have a higher output price, give that", " ".join(said.split()))
        _, setting, *_ = commands(said)
        for _ in range(2):
            paste(setting.replace("--input USD", "--input 0.5").replace("--output USD", "--output 60"))
            self.assertIn("$0.12 spent", batch(*words, "--max-spend=50", **google))
        self.assertEqual(len([request for request in vendor.seen if request.body]), 2)

    def test_old_prices_are_named_under_a_limit(self):
        publish({"gpt-80": (1, 1)})
        payonce("prices", "import", "--date", days_ago(92))
        self.assertNotIn("90 days", run("gpt-80", "tag40"))
        self.assertEqual(run("gpt-80", "tag41", "--max-spend=5").count("over 90 days old"), 1)
        self.assertEqual(batch("gpt-80", "old", ["a", "b"], "--max-spend=5", "--dry-run").count("over 90 days old"), 1)
        source.response[1][0]["id"] = "groq"
        payonce("prices", "import", "--date", days_ago(88))
        self.assertNotIn("90 days", run("gpt-80", "tag42", "--max-spend=5"))

    def test_an_import_does_not_hide_old_media_prices(self):
        publish({"gpt-80": (1, 1)})
        payonce("prices", "import")
        said = batch("bfl", "media", ["a"], "--model=flux-2-pro", "--max-spend=5", "--dry-run", BFL_API_KEY="made-up")
        self.assertIn("over 90 days old; compare the vendor's page", said)

    def test_settings_with_a_price_without_its_unit(self):
        (site.top / "unit.conf").write_text("provider openai_chat { cost { price = 'in=2.5' } }\n")
        said = batch("gpt-4o", "unit", ["a"], "--settings=unit.conf", "--dry-run")
        self.assertEqual(re.findall("warning: unit.conf:1: cost.price.*write: (.*)", said), ["in=2.5/M"])

    def test_fal_is_asked_with_the_exported_key(self):
        source.response = (
            200,
            {"prices": [{"endpoint_id": "a/b", "unit_price": 0.4, "unit": "images", "currency": "USD"}]},
        )
        self.assertIn("FAL_KEY", payonce("prices", "import", "fal", "a/b", status=1))
        self.assertIn("name the models", payonce("prices", "import", "fal", keys=["FAL_KEY"], status=1))
        payonce("prices", "import", "fal", "a/b", keys=["FAL_KEY"])
        self.assertIn("units=0.4", entry("a/b", provider="fal"))

    def test_an_import_into_the_state_directory_is_kept(self):
        (site.state / LIST.name).write_text("vendor openai date=2026-12-01\nmodel gpt-81\n\tin=100/M out=100/M\n")
        self.addCleanup((site.state / LIST.name).unlink)
        set_rates("gpt-82", 1, 1)
        self.assertIn("$0.20 spent", run("gpt-81", "tag50"))
        self.assertIsNotNone(entry("gpt-81", "--state", site.state))
        self.assertIn(f"wrote {LIST}", set_rates("gpt-83", 1, 1, PAYONCE_CONF=site.state / "payonce.conf"))

    def test_stop_reasons(self):
        def respond(request):
            reason = "".join(re.findall(r"ends_(\w+)", request.path + request.body.decode()))
            if "interactions" in request.path:
                return (
                    200,
                    JSON,
                    {
                        "id": f"ends_{reason}",
                        "status": reason,
                        "steps": [{"type": "model_output", "content": [{"type": "text", "text": reason}]}],
                    },
                )
            return 200, JSON, {"candidates": [{"content": {"parts": [{"text": reason}]}, "finishReason": reason}]}

        vendor = Scripted(respond)

        def ask(provider, reasons, *words, status):
            return batch(
                provider,
                provider,
                [f"ends_{reason}" for reason in reasons.split()],
                "--model=gemini-4-argon",
                *words,
                status=status,
                keys=["GEMINI_API_KEY"],
                GOOGLE_GEMINI_BASE_URL=vendor.url,
            )

        self.assertIn("unusable answers (1)", ask("gemini_interactions", "completed requires_continuation", status=1))
        self.assertIn("unusable answers (2)", ask("gemini", "STOP TIRED CONTINUATION ESCALATION", status=1))
        self.assertEqual(
            re.findall(r'unknown stop reason "(\w+)', ask("gemini", "STOP TIRED", "--retry", status=0)), ["TIRED"]
        )
        self.assertEqual(sum(request.method == "POST" for request in vendor.seen), 6)


if __name__ == "__main__":
    with run_rig.RunRig() as site:
        LIST = site.top / "payonce/imported-prices.txt"
        subprocess.run(
            f"openssl req -x509 -newkey ed25519 -nodes -subj /CN=source -addext subjectAltName={HOSTS} "
            "-keyout key -out cert".split(),
            cwd=site.top,
            check=True,
            capture_output=True,
        )
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(site.top / "cert", site.top / "key")
        source = Server(SourceHandler).start()
        source.catalog = {}
        site.environment |= {"https_proxy": source.url, "no_proxy": "127.0.0.1", "SSL_CERT_FILE": site.top / "cert"}
        unittest.main(warnings="ignore")
