"""At half price only what is wanted is bought, whatever the user changes meanwhile."""

import json
import os
import re
import signal
import subprocess
import unittest

from harness import processes
from harness.vendor_batch_case import Case, open_site

VENDORS = "chat", "gemini"
BUSY = 429, {"Retry-After": "1"}, {"error": {"message": "slow down"}}


def setUpModule():
    global site, vendor
    site, vendor = open_site()


def refuse_uploads(method, url):
    return BUSY if method == "POST" and "/files" in url else None


class Waiting(Case):
    def gather(self, *options):
        """Leaves the rows in a vendor batch that cannot be sent."""
        vendor.override = refuse_uploads
        self.batch("--no-wait", *options)
        processes.wait(lambda: self.statuses() == ["RUNNING"] * len(self.rows), "the rows to be gathered")

    def replace_rows(self):
        old, self.rows = self.rows, [f"{row}new" for row in self.rows]
        return old

    def unconfirmed(self, *options):
        words = site.command(self.kind, self.name, self.rows, *options)
        words.remove("--yes")
        return site.host.payonce(*words, check=False)


class Edits(Waiting):
    def test_replaced_before_the_mark(self):
        for kind in VENDORS:
            with self.subTest(kind):
                self.fresh(4, kind)
                self.gather()
                old = self.replace_rows()
                self.batch("--no-wait")
                vendor.reset()
                self.finish()
                self.assertEqual([site.bills[row] for row in old], [0] * 4)
                self.assertEqual(self.statuses(), ["CANCELED"] * 4 + ["SUCCEEDED"] * 4)

    def test_replaced_before_an_expiry_and_restored(self):
        for kind in "chat", "claude":
            with self.subTest(kind):
                self.fresh(4, kind)
                vendor.plans.append("expire")
                self.send()
                self.assertEqual([batch.size for batch in self.made()], [4])
                carrier, old = self.carrier()["id"], self.replace_rows()
                self.assertIn(f" cancel {carrier}\n", self.batch("--no-wait"))
                self.finish()
                processes.wait(lambda: self.statuses()[:4] == ["SUCCEEDED", "CANCELED"] * 2, "the expiry")
                self.assertEqual([site.bills[row] for row in old], [1, 0, 1, 0])
                self.rows = old
                self.assertIn("to buy  2 tasks", self.batch())
                self.assert_bought_once()

    def test_replaced_before_a_full_queue(self):
        vendor.plans.append("full")
        self.arm("submit.sent", "stop")
        self.batch("--no-wait")
        self.await_point("submit.sent")
        old = self.replace_rows()
        self.batch("--no-wait")
        self.resume()
        self.finish()
        processes.wait(lambda: self.statuses()[:4] == ["CANCELED"] * 4, "the old rows to be canceled")
        self.assertEqual([site.bills[row] for row in old], [0] * 4)

    def test_limit(self):
        self.fresh(4, "gemini")
        self.gather()
        self.batch("--no-wait", "--limit", "1")
        vendor.reset()
        self.batch("--limit", "1")
        self.assertEqual([site.bills[row] for row in self.rows], [1, 0, 0, 0])
        self.fresh()
        vendor.plans.append("expire")
        self.send()
        self.batch("--no-wait", "--limit", "1")
        vendor.is_held = False
        self.batch("--limit", "1")
        processes.wait(lambda: self.statuses() == ["SUCCEEDED", "CANCELED"] * 2, "the expiry")
        self.finish()


class Prices(Waiting):
    def test_dropped_flag_asks(self):
        for kind in VENDORS:
            with self.subTest(kind):
                self.fresh(4, kind)
                self.gather()
                status, out = self.unconfirmed("--no-wait")
                self.assertEqual(status, 1, out)
                self.assertRegex(out, r"to buy  4 tasks, about \$.*\n.*now at full price: 4 tasks")
                self.assertEqual(self.unconfirmed("--no-wait", "--half-price")[0], 0)
                self.assertFalse(site.at_full_price & set(self.rows))
                self.batch(half=False)
                self.assert_bought_once()
                self.assertLessEqual(set(self.rows), site.at_full_price)

    def test_rows_at_the_vendor_keep_their_price(self):
        for kind in "chat", "claude":
            with self.subTest(kind):
                self.fresh(4, kind)
                vendor.plans.append("expire")
                self.send()
                self.assertIn("nothing new", self.unconfirmed("--no-wait")[1])
                vendor.is_held = False
                processes.wait(lambda: self.statuses() == ["SUCCEEDED"] * 4, "the rows")
                self.assertFalse(site.at_full_price & set(self.rows))

    def test_dear_row_blocks_no_cheap_row(self):
        for kind, limit, tokens in ("chat", 0.01, "max_completion_tokens"), ("claude", 0.015, "max_tokens"):
            with self.subTest(kind):
                self.fresh(4, kind)
                site.db.execute("SELECT payonce.set_customer_limit(%s, %s)", self.name, limit)
                (site.work / "dear.jsonl").write_text(
                    "".join(
                        json.dumps(
                            {
                                "name": row,
                                "messages": [{"role": "user", "content": f"row:{row}"}],
                                tokens: 10000 if row == self.rows[0] else 100,
                            }
                        )
                        + "\n"
                        for row in self.rows
                    )
                )
                site.host.payonce(
                    "batch",
                    kind,
                    site.work / "dear.jsonl",
                    "--out",
                    site.work / self.name,
                    "--yes",
                    "--half-price",
                    "--no-wait",
                    "--customer",
                    self.name,
                )
                processes.wait(lambda: self.statuses() == ["PENDING"] + ["SUCCEEDED"] * 3, "the cheap rows")
                self.assertEqual([batch.size for batch in self.made()], [3])

    def test_budget_for_everything_repeats_no_upload(self):
        """Such a budget also matches the carrier, whose return must not wake the refused rows."""
        self.fresh(3)
        site.db.execute("""INSERT INTO payonce.budget (name, hard, currency, per, by_host)
            SELECT 'all', coalesce(sum(spent + at_risk), 0) + 0.1, 'USD', 'ever', '' FROM payonce.attempt_cost""")
        self.addCleanup(site.db.execute, "DELETE FROM payonce.budget WHERE name = 'all'")
        vendor.is_held, uploads = True, len(vendor.uploads)
        self.batch("--no-wait", "--max-tokens", "16000")
        processes.wait(lambda: "SUBMITTED" in self.statuses() or len(vendor.uploads) > uploads + 2, "one row")
        self.assertEqual(len(vendor.uploads), uploads + 2)
        self.assertEqual(sorted(self.statuses()), ["PENDING", "PENDING", "SUBMITTED"])
        vendor.is_held = False
        self.batch("--max-tokens", "16000")
        self.assert_bought_once()

    def test_customer_blocks_no_other(self):
        vendor.is_held = True

        def order(customer, row, tokens):
            site.db.execute(
                "SELECT payonce.enqueue('slow', %s, customer => %s)",
                {"messages": [f"row:{row}"], "max_completion_tokens": tokens},
                customer,
            )

        for customer in "ann", "bob":
            site.db.execute("SELECT payonce.set_customer_limit(%s, 0.05)", customer)
        order("bob", self.rows[0], 16000)
        order("ann", self.rows[1], 20)
        processes.wait(lambda: self.statuses() == ["PENDING", "SUBMITTED"], "Ann's task")
        self.assertLess(self.tasks()[1]["cost_estimated"], 0.001)
        order("bob", self.rows[2], 16000)
        processes.wait(lambda: self.tasks()[2]["reason"] == "budget", "Bob's second task")
        order("ann", self.rows[3], 20)
        processes.wait(lambda: self.statuses() == ["PENDING", "SUBMITTED"] * 2, "Ann's second task")
        vendor.is_held = False
        processes.wait(lambda: self.statuses() == ["PENDING", "SUCCEEDED"] * 2, "Ann's results")


class Cancels(Case):
    def test_vendor_batch_without_results(self):
        self.fresh(4, "gemini")
        self.send()
        vendor.edit = lambda view: {
            **view,
            "metadata": {key: value for key, value in view["metadata"].items() if key != "output"},
        }
        out = site.host.payonce("cancel", "--job", self.tasks()[0]["job_id"], check=False)[1]
        self.assertEqual(out.count("vendor batch"), 1, out)
        processes.wait(lambda: self.statuses() == ["CANCELED"] * 4, "the cancel")
        self.assertEqual([task["cost_actual"] for task in self.tasks()], [None] * 4)

    def test_page_is_not_the_vendors_consent(self):
        for kind in VENDORS:
            with self.subTest(kind):
                self.fresh(2, kind)
                self.send()
                pages = [(200, {"Content-Type": "text/html"}, b"<html>Sign in to this network</html>")]
                vendor.override = lambda _, url, pages=pages: pages.pop() if pages and "cancel" in url else None
                site.host.payonce("cancel", "--job", self.tasks()[0]["job_id"], check=False)
                processes.wait(lambda: self.made()[0].state == "canceled", "the second cancel")

    def test_stopped_private_instance(self):
        (site.work / "loopback.conf").write_text(site.providers())
        payonce, environment = os.path.abspath("payonce"), processes.ENVIRONMENT
        self.addCleanup(environment.pop, "OPENAI_API_KEY", None)
        for provider, model in ("openai_chat", "gpt-4o"), ("anthropic", "claude-sonnet-4-5"):
            with self.subTest(provider):
                self.fresh(8)
                state = site.work / f"state-{provider}"
                words = [
                    payonce,
                    *site.command(
                        provider,
                        self.name,
                        self.rows,
                        "--half-price",
                        "--real-money",
                        "--model",
                        model,
                        "--state",
                        state,
                        "--settings",
                        site.work / "loopback.conf",
                    ),
                ]
                environment["OPENAI_API_KEY"] = "key"
                vendor.is_held = True
                vendor.override = lambda method, url: (
                    BUSY if method == "POST" and url.endswith("/batches") and self.made() else None
                )
                process = processes.start(*words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
                processes.wait(self.made, "the create")
                process.send_signal(signal.SIGINT)
                process.communicate()
                vendor.reset()

                del environment["OPENAI_API_KEY"]
                status, out = processes.run(payonce, "cancel", "--job", 1, "--state", state, check=False)
                self.assertEqual((status, self.made()[0].state), (1, "open"), out)
                self.assertIn("the vendor has not been told", out)
                self.assertIn("OPENAI_API_KEY", out)
                advised = next(line.split() for line in out.splitlines() if line.startswith("    payonce "))

                environment["OPENAI_API_KEY"] = "key"
                if provider == "anthropic":
                    refusal = 403, {}, b'{"error": {"message": "Not today"}}'
                    vendor.override = lambda _, url, refusal=refusal: refusal if url.endswith("/cancel") else None
                    status, out = processes.run(payonce, *advised[1:], check=False)
                    self.assertEqual(status, 1, out)
                    self.assertRegex(out, "(?s)http 403: Not today.*the vendor has not been told")
                    vendor.reset()
                out = processes.run(payonce, *advised[1:])[1]
                self.assertEqual([batch.state for batch in self.made()], ["canceled"], out)
                self.assertFalse((state / "secrets/openai").exists())
                processes.run(payonce, *advised[1:], check=False)
                vendor.is_held = False
                self.assertEqual(processes.run(*words, check=False)[0], 1)
                self.assertEqual(sum(site.bills[row] for row in self.rows), 2)
                processes.run(*words, "--retry")
                self.assert_bought_once()


class Adoptions(Case):
    def test_batch_of_a_stranger(self):
        for kind, api, plan in ("chat", "openai", "full"), ("gemini", "gemini", "fail"), ("claude", "anthropic", ""):
            with self.subTest(kind):
                self.fresh(4, kind)
                vendor.is_held = True
                vendor.plans.append("unlisted")
                self.batch(status=1)
                ours = self.made()[0]
                line = {"custom_id": "theirs-1", "params": {"messages": ["row:theirs"]}}
                with vendor.lock:
                    vendor.files["files/theirs"] = vendor.files["theirs"] = json.dumps(line).encode()
                    vendor.plans.append(plan)
                    theirs = vendor.create(
                        api,
                        {"requests": [line], "input_file_id": "theirs"}
                        if api != "gemini"
                        else {"batch": {"inputConfig": {"fileName": "files/theirs"}}},
                        None,
                    )[2]
                vendor.is_held = False
                self.resolve("adopt", "--request-id", theirs.get("id") or theirs["name"])
                processes.wait(lambda: self.carrier()["reason"] == "batch_foreign", "the carrier to park")
                processes.wait(lambda: self.statuses() == ["OUTCOME_UNKNOWN"] * 4, "the rows to follow")
                self.assertLessEqual({"theirs", "files/theirs"}, set(vendor.files))
                self.resolve("adopt", "--request-id", ours.id)
                processes.wait(lambda: self.statuses() == ["SUCCEEDED"] * 4, "the rows")
                self.finish()

    def test_mistyped_id(self):
        for kind, wrong in ("chat", "batch_0"), ("gemini", "batches/b0"):
            with self.subTest(kind):
                self.fresh(4, kind)
                vendor.plans.append("unlisted")
                self.batch(status=1)
                self.resolve("adopt", "--request-id", wrong)
                processes.wait(lambda: self.carrier()["reason"] == "batch_foreign", "the carrier to park")
                self.made()[0].plan = ""
                self.batch("--retry-parked")
                self.assert_bought_once()


class Configuration(Case):
    def reconfigure(self, old, new, restart=False):
        text = site.host.conf.read_text()
        self.assertIn(old, text)
        site.host.conf.write_text(text.replace(old, new))
        if restart:
            site.host.kill()
            site.host.start()
            site.host.wait_until_ready()
        else:
            site.host.payonce("reload")

    def setUp(self):
        super().setUp()
        original = site.host.conf.read_text()
        self.addCleanup(lambda: self.reconfigure(site.host.conf.read_text(), original))

    def test_carrier_outlives_its_kind(self):
        for kind, old, new, restart in (
            ("chat", "kind chat { provider = openai_chat", "kind chat { provider = openai_compatible", False),
            ("claude", "kind claude {", "kind other {", True),
        ):
            with self.subTest(kind):
                self.fresh(4, kind)
                vendor.plans.append("expire" * restart)
                self.send()
                self.reconfigure(old, new, restart)
                vendor.is_held = False
                expected = ["SUCCEEDED", "PENDING" if restart else "SUCCEEDED"] * 2
                processes.wait(lambda expected=expected: self.statuses() == expected, "the results")
                self.assertEqual(len(self.made()), 1)
        self.reconfigure("kind other {", "kind claude {")
        self.finish()

    def test_provider_is_gone(self):
        self.fresh(4, "mistral")
        self.send()
        file = site.top / "providers/mistral.conf"
        text = file.read_text()
        self.addCleanup(file.write_text, text)
        file.write_text(text[: text.index("\tbatch {")] + text[text.index("\tprompt {") :])
        self.reconfigure("", "", restart=True)
        for verb in "doctor", "status":
            processes.wait(
                lambda verb=verb: (
                    "the provider mistral, its section" in " ".join(site.host.payonce(verb, check=False)[1].split())
                ),
                f"{verb} to say so",
            )
        file.write_text(text)
        self.reconfigure("", "")
        is_published = "SELECT FROM payonce.batch_queue WHERE kind = 'mistral' AND provider IS NOT NULL"
        processes.wait(lambda: site.db.rows(is_published), "the reloaded settings")
        self.finish()


class Readers(Case):
    def test_carrier_is_no_ordinary_task(self):
        for kind in VENDORS:
            with self.subTest(kind):
                self.fresh(2, kind)
                self.send()
                self.assertEqual(
                    site.db.rows(
                        """SELECT open_rows, amount > 0 AS is_priced, status
                    FROM payonce.vendor_batch_status WHERE carrier = %s""",
                        self.carrier()["id"],
                    ),
                    [{"open_rows": 2, "is_priced": True, "status": "SUBMITTED"}],
                )
                self.finish()
                self.fresh(2, kind)
                vendor.plans.append("refuse")
                quoted = re.search(r"to buy  (.*)", self.batch(status=1))[1]
                self.assertIn(f"Retry: {quoted}.", self.batch("--retry", "--dry-run"))
                status, out = site.host.payonce("retry", self.carrier()["id"], "--yes", check=False)
                self.assertEqual(status, 1)
                self.assertIn("retry its rows", out)
        for verb in "cost", "doctor":
            self.assertNotIn(".batch", site.host.payonce(verb, check=False)[1])
        self.assertEqual(site.db.rows("SELECT FROM payonce.spend WHERE kind LIKE '%-vendor-batch'"), [])


if __name__ == "__main__":
    unittest.main()
