"""A host says why work waits, and resumes it when the cause is gone."""

import http.client
import json
import signal
import unittest
from typing import Any

from harness import postgres, processes
from harness.installation import temporary
from harness.testcase import TestCase

FULL_DISK = """CREATE FUNCTION no_space() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN RAISE disk_full USING MESSAGE = ''No space left on device''; END';
    CREATE TRIGGER no_space BEFORE UPDATE OF submit_started_at ON payonce.generation_task
        FOR EACH ROW EXECUTE FUNCTION no_space()"""


def chat(prompt: str) -> dict[str, Any]:
    return {"model": "gpt-4o-mini", "max_tokens": 1000, "messages": [{"role": "user", "content": prompt}]}


def wait_for(tag: str, condition: str) -> Any:
    query = f"SELECT * FROM payonce.generation_task WHERE input::text ~ '{tag}' AND {condition}"
    return processes.wait(lambda: site.db.rows(query), f"{tag} to have {condition}")[0]


def charges(tag: str) -> int:
    return sum(charge["tag"] == tag for charge in site.history.of("charge"))


def set_price(rule: str = "") -> None:
    host.configure()
    section = "provider openai_chat {"
    host.conf.write_text(host.conf.read_text().replace(section, f"{section} cost {{ {rule} }}"))
    host.payonce("reload")


class Resuming(TestCase):
    def test_a_corrected_price(self) -> None:
        for tag, rule in ("tag1", "rates = 'model gpt-4o-mini\n in=1/K out=4/K\n'"), ("tag2", "bound = {'cost=4'}"):
            before = site.db.execute("SELECT conf_digest FROM payonce.host")
            set_price(rule)
            changed = f"SELECT FROM payonce.host WHERE conf_digest <> '{before}'"
            processes.wait(lambda query=changed: site.db.rows(query), "the new price")
            task = site.db.execute("SELECT payonce.enqueue('chat', %s)", chat(tag))
            wait_for(tag, "status = 'PENDING' AND reason = 'budget'")
            self.assertRegex(host.payonce("status")[1], rf"deferred 1 of kind chat, such as task {task}:\s+budget all")
            set_price()
            wait_for(tag, "status = 'SUCCEEDED'")
            self.assertEqual(charges(tag), 1)

    def test_a_pause_names_a_model_only_if_it_has_one(self) -> None:
        for model in "", "m":
            site.db.execute("SELECT payonce.pause_model(%s, 'image', 'throttled', 'x', 600000, %s)", host.id(), model)
            self.assertEqual(host.payonce("status")[1].count("only the model"), len(model))

    def test_a_mark_that_fails_until_its_worker_gives_up(self) -> None:
        request = chat("tag3") | {"model": "claude-sonnet-4-5"}
        site.db.execute(FULL_DISK)
        site.db.execute("SELECT payonce.enqueue('claude', %s)", request)
        processes.wait(lambda: host.payonce("ready", check=False)[0] != 0, "ready to fail")
        self.assertIn("No space left on device", host.payonce("ready", check=False)[1])
        self.assertRegex(host.payonce("--json", "doctor", check=False)[1], r'(?i)"fail.*No space left on device')
        host.payonce("health")
        processes.wait(lambda: "(release of task" in host.log.read_text(), "the worker to give up")
        site.db.execute("DROP FUNCTION no_space CASCADE")
        self.assertEqual([wait_for("tag3", "status = 'SUCCEEDED'")["wait_cause"], charges("tag3")], [None, 1])
        host.wait_until_ready()

    def test_a_locked_row_leaves_the_host_ready(self) -> None:
        task = site.db.execute("SELECT payonce.enqueue('chat', %s)", chat("tag4 takes=1"))
        wait_for("tag4", "submit_started_at IS NOT NULL")
        other = postgres.Session(site.db.conninfo)
        other.execute("BEGIN; SELECT id FROM payonce.generation_task WHERE id = %s FOR UPDATE", task)
        self.addCleanup(other.execute, "ROLLBACK")
        wait_for("tag4", f"submit_started_at < now() - interval '{site.lease + 2} s'")
        host.payonce("ready")

    def test_a_gateway_that_was_silent(self) -> None:
        site.db.execute("UPDATE payonce.kind SET total = 0 WHERE kind = 'chat'")
        callers = {}
        for tag, prefix in ("tag5", ""), ("tag6", "/run/nightly/first"), ("tag7", ""):
            callers[tag] = http.client.HTTPConnection("127.0.0.1", host.port, timeout=120)
            headers = {"authorization": f"Bearer {site.keys['ann']}", "content-type": "application/json"}
            callers[tag].request("POST", prefix + "/openai/v1/chat/completions", json.dumps(chat(tag)), headers)
            wait_for(tag, "status = 'PENDING'")
        gateways = [process for process in host.processes() if "gateway" in process.title]
        for process in gateways:
            processes.send(process, signal.SIGSTOP)
        wait_for(
            "tag7",
            "payonce.gateway_cutoff() > greatest(created_at, (SELECT max(renewed_at) FROM payonce.gateway_lease))",
        )
        site.db.execute("UPDATE payonce.kind SET total = NULL WHERE kind = 'chat'")
        for tag in callers:
            wait_for(tag, "status = 'PENDING' AND reason = 'gateway_silent'")
        callers.pop("tag7").close()
        for process in gateways:
            processes.send(process, signal.SIGCONT)
        self.assertEqual([caller.getresponse().status for caller in callers.values()], [200, 200])
        wait_for("tag7", "reason = 'caller_left'")
        self.assertEqual([charges(tag) for tag in ("tag5", "tag6", "tag7")], [1, 1, 0])


if __name__ == "__main__":
    with temporary() as site:
        site.settings += "\nbudget all { limit = 2  per = month }"
        site.create()
        host = site.add_host("north")
        host.wait_until_ready()
        unittest.main(warnings="ignore")
