"""The private instance, as its user sees it (doc/INSTANCE.md)."""

import base64
import json
import os
import pathlib
import re
import shlex
import signal
import unittest
import urllib.request

from harness import home, postgres, processes
from harness.account import counts, finish
from harness.home import KEY, ask, read_until, replicate
from harness.testcase import TestCase
from mocks.billing_vendor import BillingVendor

OTHER_KEY = "made-up-openai-key-0002"
REPLICATE_KEY = "made-up-replicate-key-0003"
BATCH = "batch", "openai_chat", "rows.csv", "--out", "out", "--real-money", "--yes", "--prompt", "{{tag}}"


def fetch(url):
    account, address = re.match(r"http://(.*)@(.*)", url).groups()
    request = urllib.request.Request(
        f"http://{address}", headers={"Authorization": "Basic " + base64.b64encode(account.encode()).decode()}
    )
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
        return response.read().decode()


class Instance(TestCase):
    def enter(self, *arguments, **options):
        h = home.Home(*arguments, **options)
        self.addCleanup(h.close)
        return h

    def sql(self, h, statement):
        console = h.start("payonce", "console", OPENAI_API_KEY=None)
        read_until(console, "Ctrl-C")
        out = finish(
            h.start(postgres.find_programs() / "psql", "-XAt", "-h", h.state / "run", "-U", "payonce", "-c", statement)
        )
        console.terminate()
        finish(console)
        return out.strip()

    def test_verbs_find_it_under_an_awkward_home_and_buy_nothing(self):
        h = self.enter("Ann O'Brien, $HOME [1] " + "x" * 100)
        self.assertIn("configuration cannot be used", h.verb("parked", status=1))
        self.assertFalse(h.states())
        h.vendor.errors["tag2"].append((500, "server_error"))
        h.run("night", *ask("tag1", "tag2"), status=None)
        self.assertEqual(h.files_with(KEY), [])
        h.await_stop()

        self.assertIn("tag1", h.verb("show", 1))
        self.assertIn("openai_chat", h.verb("cost"))
        self.assertEqual(len(h.verb("list", "--job", "night", "--json").splitlines()), 2)
        run = json.loads(h.verb("list", "--runs", "--json"))
        self.assertEqual(
            (run["name"], run["calls"], run["parked"], float(run["spent"]["USD"])), ("night", 2, 1, 0.00075)
        )
        self.assertRegex(h.verb("list", "--runs"), r"night +(\d{4}-[-\d]+ +){2}[:\d]+ +2 +1 +\$0.00075 +\$")
        self.assertIn("it is parked", h.verb("purge", "--job", "night", status=1))
        self.assertIn("purge --task 1 --state", h.verb("purge", "--task", 1, status=1))

        # Advice works when pasted, with whichever option found the instance.
        h.environment["XDG_STATE_HOME"] = f"{h.dir}/elsewhere"
        # A configuration file starts no instance, so the console keeps it running.
        console = h.start("payonce", "console", "--state", h.state)
        read_until(console, "Ctrl-C")
        self.assertIn("#2", h.verb("parked", PAYONCE_CONF=h.state / "payonce.conf"))
        console.terminate()
        finish(console)
        advice = h.verb("show", 99, "--state", h.state, status=1)
        self.assertIn("parked", h.paste(re.search("`(.*)`", advice)[1]))
        for words in ["parked"], ["show", 2]:
            advice = h.verb(*words, "--state", h.state)
            self.assertIn("repeat the run night with --retry-parked", " ".join(advice.split()))
            self.assertNotIn("requeue", advice)
        advice = re.search(r"payonce .* failed .*", advice)[0]
        self.assertIn("open tasks wait", h.paste(advice.replace(" failed ", " requeue --force ")))
        del h.environment["XDG_STATE_HOME"]
        self.assertIn("pending", h.verb("list"))
        self.assertEqual(h.vendor.charges["tag2"], ["500"])
        self.assertIn("tag2 gen", h.run("night", *ask("tag1", "tag2")))
        self.assertEqual([len(h.vendor.charges[tag]) for tag in ("tag1", "tag2")], [1, 2])
        alias = (h.state / "run/alias").read_text()
        h.await_stop()
        self.assertFalse(os.path.exists(alias))

    def test_console_runs_and_gateway_share_it_in_any_order(self):
        h = self.enter()
        holder = h.hold()
        self.assertEqual((h.state / "payonce.conf").read_text().count("concurrency = 8"), 0)
        self.assertRegex((h.state / "payonce.conf").read_text(), r"kind openai_chat .* = 256")
        family = processes.family({h.keeper().session})
        self.assertLess(sum("worker" in p.title for p in family), 16)
        for process in family:
            path = pathlib.Path(f"/proc/{process.pid}/environ")
            self.assertNotIn(KEY.encode(), path.read_bytes() if os.access(path, os.R_OK) else b"")
        console = h.start("payonce", "console", OPENAI_API_KEY=None)
        url = re.search(r"http://\S+", read_until(console, "Ctrl-C"))[0]
        self.assertIn("Jobs", fetch(url + "jobs"))
        self.assertIn("different key", h.run("other", "true", OPENAI_API_KEY=OTHER_KEY))
        gateway = h.start("payonce", "gateway", "--real-money")
        read_until(gateway, "Ctrl-C")
        finish(holder)
        gateway.send_signal(signal.SIGINT)
        finish(gateway)
        self.assertEqual(h.files_with(KEY), [])

        h.run("one", *ask("tag1"), more=["--concurrency", 3])
        h.run("two", *ask("tag2"), OPENAI_API_KEY=OTHER_KEY)
        self.assertEqual(h.vendor.keys, {KEY, OTHER_KEY})
        self.assertIn("Run two", fetch(url + "jobs"))
        console.send_signal(signal.SIGINT)
        finish(console)
        h.await_stop()

    def test_a_remembered_address_gets_no_other_key(self):
        h, stub = self.enter(), BillingVendor()
        h.write(
            "stub.conf",
            "".join(f"provider {name} {{ base = '{stub.url}/v1' }}\n" for name in ("openai", "openai_chat"))
            + "budget all { soft = 5  per = ever }",
        )
        h.run("test", *ask("tag1"), more=["--settings", "stub.conf"], OPENAI_API_KEY=OTHER_KEY)
        self.assertRegex(
            h.run("test", *ask("tag2"), OPENAI_API_KEY=OTHER_KEY, OPENAI_BASE_URL=f"{stub.url}/v1"),
            f"remembered .*budget all.*{stub.url}",
        )
        self.assertIn("not given with this key", h.run("real", "true", OPENAI_BASE_URL=None, status=1))
        h.run("real", "true", OPENAI_API_KEY=OTHER_KEY, status=1)
        h.write("broken.conf", "budget {")
        h.run("real", "true", more=["--settings", "broken.conf"], status=1)
        refusal = h.run("real", *ask("tag3"), status=1)
        self.assertIn(stub.url, refusal)
        h.run("real", *ask("tag3"), more=re.search(r"--settings \S+", refusal)[0].split())
        self.assertNotIn("remembered", h.run("real", *ask("tag4")))
        h.write("more.conf", "# provider openai_chat {\nprovider 'openai_chat'\n{ find { url = {} } }")
        h.run("real", *ask("tag5"), more=["--settings", "more.conf"])
        h.write("more.conf", "/* provider openai_chat { } */\n// provider openai_chat { timeout = 60 }")
        h.run("real", *ask("tag6"), more=["--settings", "more.conf"])
        self.assertEqual((stub.keys, h.vendor.keys), ({OTHER_KEY}, {KEY}))
        self.assertEqual(sorted(h.vendor.charges), ["tag3", "tag4", "tag5", "tag6"])

    def test_azure_needs_only_its_endpoint(self):
        h = self.enter()
        out = h.run(
            "azure",
            "sh",
            "-c",
            """for path in v1/responses deployments/d/chat/completions; do
            curl -sS "$AZURE_OPENAI_ENDPOINT/openai/$path" -H "api-key: $AZURE_OPENAI_API_KEY" \
                -d '{"model": "d", "messages": ["tag1"]}'; done""",
            OPENAI_API_KEY=None,
            AZURE_OPENAI_API_KEY=KEY,
            AZURE_OPENAI_ENDPOINT=self.azure(h) + "/",
        )
        self.assertEqual(self.paths, ["/openai/v1/responses", "/openai/deployments/d/chat/completions"], out)

    def azure(self, h):
        paths = self.paths = []

        class Azure(h.vendor.RequestHandlerClass):
            def do_POST(self):
                paths.append(self.path.partition("?")[0])
                self.headers["x-api-key"] = self.headers["api-key"]
                super().do_POST()

        h.vendor.RequestHandlerClass = Azure
        return h.vendor.url

    def test_keys_go_to_no_other_user(self):
        if not processes.USER:
            print("SKIP: another user's directory needs root")
            return
        h, other = self.enter(), processes.ordinary("daemon")
        (h.dir / "theirs/run").mkdir(parents=True)
        (h.dir / "theirs/run").chmod(0o777)
        listener = h.start(
            "/usr/bin/python3",
            "-uc",
            """if True:
            import os, socket
            os.umask(0)
            server = socket.socket(socket.AF_UNIX)
            server.bind("theirs/run/instance.sock")
            server.listen()
            print("listening")
            print(server.accept()[0].recv(99))""",
            user=other,
        )
        read_until(listener, "listening")
        os.chown(h.dir / "theirs", other.pw_uid, -1)
        for user in processes.USER, None:
            self.assertIn("belongs to daemon", h.run("x", "true", more=["--state", "theirs"], status=1, user=user))
        processes.give(h.dir / "theirs")
        self.assertIn("another user's process", h.run("x", "true", more=["--state", "theirs"], status=1))
        self.assertEqual(finish(listener), "b''\n")

    def test_it_starts_and_stops_after_a_power_cut(self):
        h = self.enter()
        keys = {"REPLICATE_API_TOKEN": REPLICATE_KEY, "REPLICATE_BASE_URL": h.vendor.url}
        predict = replicate(
            "r models/a/b/predictions -H 'Prefer: wait' -d \"$1\"", '{"input": {"prompt": "tag1 held"}}'
        )
        h.vendor.gate.clear()
        h.start_run("video", *predict, **keys)
        processes.wait(lambda: "tag1" in h.vendor.reached and "submitted" in h.verb("list"), "a poll")
        h.cut_power()
        self.assertTrue(h.files_with(REPLICATE_KEY))
        bystander = h.start("cat")
        for path in h.state / "pg/postmaster.pid", h.state / "run/.s.PGSQL.5432.lock":
            path.write_text(re.sub(r"\A\d+", str(bystander.pid), path.read_text()))

        self.assertIn("submitted", h.verb("list"))
        self.assertEqual(h.files_with(REPLICATE_KEY) + h.files_with(KEY), [])
        self.assertEqual(counts(h.run("text", *ask("tag2"), OPENAI_API_KEY=OTHER_KEY)), (0, 1))
        h.await_stop()
        finish(bystander)
        h.vendor.gate.set()
        self.assertEqual(counts(h.run("video", *predict, **keys)), (1, 0))

    def test_a_shutdown_that_hangs_is_ended(self):
        h = self.enter()
        for kills_keeper in False, True:
            holder = h.hold()
            keeper = h.keeper()
            (checkpointer,) = (p for p in processes.family({keeper.session}) if "checkpointer" in p.title)
            processes.send(checkpointer, signal.SIGSTOP)
            finish(holder)
            if kills_keeper:
                processes.send(keeper, signal.SIGKILL)
            processes.wait(lambda: "stopping" in (h.state / "pg/postmaster.pid").read_text())
            self.assertIn("no tasks", h.verb("list"))

    def test_purging_a_run_and_its_uploads(self):
        h = self.enter()
        h.environment |= {"REPLICATE_API_TOKEN": REPLICATE_KEY, "REPLICATE_BASE_URL": h.vendor.url}

        class Naming(h.vendor.RequestHandlerClass):
            def reply(self, status, body, *rest):
                named = {"name": "diagnosis.txt", "metadata": {"patient": 1}} if status == 201 else {}
                super().reply(status, body | named if "etag" in str(body) else body, *rest)

        h.vendor.RequestHandlerClass = Naming
        h.write("diagnosis.txt", "fine")
        program = replicate("""file=$(r files -F content=@diagnosis.txt | grep -o 'http[^"]*')
            [ -z "$1" ] || r models/a/b/predictions -H 'Prefer: wait' \
                -d '{"input": {"prompt": "'$1'", "file": "'$file'"}}'""")
        named = "SELECT count(*) FROM payonce.run_upload WHERE response ~ 'diagnosis|patient'"
        for name, tag in ("task", "tag1"), ("old", "tag2"), ("unused", ""), ("job", "tag3"):
            h.run(name, *program, tag, more=["--limit", 50] * (name == "unused"))
        self.assertEqual(self.sql(h, named), "4")
        h.verb("purge", "--task", 1, "--state", h.state)
        self.assertEqual(self.sql(h, named), "3")
        self.assertIn("purged", h.run("task", *program, "tag1", status=None))
        self.assertEqual(len(h.vendor.charges["tag1"]), 1)

        self.assertIn("would be free", h.verb("purge", "--job", "job", "--dry-run"))
        self.assertIn("tag3", h.verb("show", 3))
        self.assertIn("name is free", h.verb("purge", "--job", "job"))
        self.assertNotIn("tag3", h.verb("show", 3))
        self.assertEqual([path for path in h.files_with("tag3") if "/pg/" not in path], [])
        self.assertNotIn("job ", h.verb("list", "--runs"))
        self.assertEqual(self.sql(h, named), "2")
        self.sql(
            h, "SELECT payonce.expire_content(0, 0, false, 0, false), payonce.expire_content(0, 0, false, 99, false)"
        )
        self.assertEqual(self.sql(h, named), "0")
        self.assertEqual(counts(h.run("job", *program, "tag3")), (0, 1))
        self.assertEqual(len(h.verb("list", "--json").splitlines()), 4)

    def test_the_readme_s_text_batch_and_a_script_need_no_key(self):
        h = self.enter()
        h.environment |= {"OPENAI_API_KEY": None, "OPENAI_BASE_URL": None, "PAYONCE_CONF": h.dir / "a box/payonce.conf"}
        sandbox = h.start("payonce", "sandbox", "a box")
        read_until(sandbox, "Ctrl-C")
        example = re.search(r".*>tickets.csv\n.*\n.*", (home.SOURCES / "README.md").read_text())[0]
        h.paste(example + " --yes")
        self.assertRegex((h.dir / "triaged/answers.csv").read_text(), "ann,I was charged twice,(billing|tech)")
        for expected in (0, 1), (1, 0):
            out = h.verb("run", "try", "--", *ask("hello"))
            self.assertEqual((counts(out), "Answer" in out), (expected, True))
        sandbox.terminate()
        finish(sandbox)

    def test_another_major_version(self):
        other = pathlib.Path(os.environ.get("PAYONCE_OTHER_POSTGRES", "/none"))
        if not (other / "bin/postgres").exists():
            print("SKIP: PAYONCE_OTHER_POSTGRES names no second PostgreSQL")
            return
        h = self.enter(is_prepared=False)
        tools = processes.directory(h.dir / "tools")
        h.environment["PATH"] += f":{tools}"
        h.run("night", *ask("tag1"), PAYONCE_PG_BIN=other / "bin")
        h.run("night", *ask("tag2"), more=["--state", "system"])
        h.await_stop()
        self.assertEqual(counts(h.run("night", *ask("tag1"))), (1, 0))
        self.assertEqual(
            counts(h.run("night", *ask("tag2"), more=["--state", "system"], PAYONCE_PG_BIN=other / "bin")), (1, 0)
        )
        h.await_stop()

        (h.state / "pg.bin").write_text("/removed/bin")
        refusal = h.run("night", *ask("tag1"), status=1)
        version = (h.state / "pg/PG_VERSION").read_text().strip()
        # Stands in for the download.
        h.write(
            "tools/micromamba",
            f"""#!/bin/sh
            [ "$1 $2 $3 $5 $6 $7" = "create -y -p -c conda-forge postgresql={version}" ] &&
            ln -s {other} "$4"\n""",
        ).chmod(0o755)
        steps = "\n".join(re.findall(r"(?m)^    (.*)", refusal))
        again = shlex.join(["payonce", "run", "night", "--real-money", "--", *ask("tag1")])
        self.assertEqual(counts(finish(h.start("sh", "-ec", f"{steps}\n{again}"))), (1, 0))


if __name__ == "__main__":
    unittest.main(warnings="ignore")
