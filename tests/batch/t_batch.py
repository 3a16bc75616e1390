"""batch, retry, attachments and member order, judged by what the vendor receives."""

import base64
import html
import json
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

from harness import processes
from harness.batch_rig import TEST_DIR, BatchRig
from harness.testcase import TestCase
from mocks.image_vendor import png, request_of


def setUpModule():
    global rig
    rig = BatchRig('kind image { provider = fal model = "a/b" estimate = "0.03" concurrency = 16 }')
    rig.serve("state")
    unittest.addModuleCleanup(rig.stop)
    rig.write("ref.png", png(b"reference"))


def age(job):
    rig.sql(f"""SET session_replication_role = replica; UPDATE payonce.generation_task
        SET created_at = created_at - interval '1 year',
        finished_at = finished_at - interval '1 year' WHERE job_id = {job}""")


def count(job):
    return int(rig.sql(f"SELECT count(*) FROM payonce.generation_task WHERE job_id = {job}"))


class Batch(TestCase):
    def setUp(self):
        self.out = rig.dir / self._testMethodName
        self.before = len(rig.bought)

    def bought(self):
        return rig.bought[self.before :]

    def batch(self, rows, *args, status=0):
        rig.write("rows", rows)
        return rig.verb("batch", "image", "rows", "--out", self.out, "--yes", *args, status=status)

    def prompts(self):
        return {p.stem: request_of(p)["prompt"] for p in self.out.glob("*.png")}

    def test_the_pages_command_is_whole_and_has_no_password(self):
        rig.sql("CREATE ROLE other LOGIN IN ROLE payonce_app")
        rig.write("takes.csv", "SKU,Product\nA,mug\nB,cup\n")
        words = "batch", "image", "takes.csv", "--out", self.out.name, "--name", "SKU", "--prompt", "A {{Product}}"
        variables = rig.environment | {"PATH": f"{os.path.dirname(rig.program)}:{os.environ['PATH']}"}
        del variables["PAYONCE_CONF"]

        def paste(command, status=0):
            user = processes.ordinary("postgres")
            shell = rig.spawn("sh", "-c", command, env=variables, user=user, stderr=subprocess.STDOUT)
            said = shell.communicate(timeout=240)[0]
            self.assertEqual(shell.returncode, status, said)
            return said

        for take, service in enumerate([(), ("-d", f"{rig.database} password='open sesame'")], 2):
            rig.verb(*service, *words, "--yes")
            page = (self.out / "index.html").read_text()
            command = html.unescape(re.search('data-command="([^"]+)"', page)[1])
            before = len(rig.bought)
            for _ in range(2):
                paste(f"{command} --take A={take} --yes")
                self.assertEqual([json.loads(body)["prompt"] for body in rig.bought[before:]], ["A mug"])
            self.assertNotIn("sesame", page + rig.sql("SELECT j FROM payonce.job j"))
            self.assertEqual("PGPASSWORD" in page, bool(service))

        self.assertIn("no command is stored", paste(command.replace("user=payonce", "user=other"), 2))
        rig.verb("purge", "--task", rig.sql("SELECT max(id) FROM payonce.generation_task"))
        self.assertIn("no command is stored", paste(command, 2))

    def test_every_saved_form_is_the_same_batch(self):
        files = [TEST_DIR / "saved" / name for name in ("german-1252.csv", "quoted.csv", "utf16.tsv", "utf8.csv")]
        for file in files:
            self.batch(file.read_bytes(), *(("--encoding", "windows-1252") if "1252" in file.name else ()))
            self.assertEqual(len(self.bought()), 2, file)
        self.assertEqual(
            request_of(self.out / "SKU-0001.png"),
            {"prompt": 'a mug; white, 5" tall\non a table', "guidance_scale": 7.5, "code": "007"},
        )
        self.assertEqual(request_of(self.out / "1002.png"), {"prompt": "café “Zürich” 3 €", "guidance_scale": 4})

    def test_types_and_order(self):
        self.batch('zz,prompt,b,list,d,v,note\n-1.50,1984,TRUE,"[1, 2]",5,1.2.3,x\n', "--text", "d", "--ignore", "note")
        self.assertEqual(self.bought(), [b'{"zz":-1.5,"prompt":"1984","b":true,"list":[1,2],"d":"5","v":"1.2.3"}'])

    def test_bad_rows_buy_nothing(self):
        self.batch(
            'name,prompt,x\na,ok\nA,again\nb,\nc,p,@no.png\nd,p,1,2\ne,p,"1,234"\nf,#N/A\n,p\ng,p,1.2E+15\nh,p,(2)\n',
            status=1,
        )
        for line, cause in enumerate(
            ["line 2", "empty", "no.png", "more cells", "thousands", "formula", "name", "rounded", "plain number"], 3
        ):
            self.assertRegex(rig.stderr, f"line {line}: .*{cause}")
        self.assertIn("2 tasks, about $0.06", self.batch("prompt\na\nb", "--dry-run"))
        rig.verb("batch", "image", "rows", "--out", self.out, status=1)
        self.assertIn("not confirmed", rig.stderr)
        rig.verb("batch", "image", "rows", "--out", ".", "--yes", status=1)
        self.assertIn("has files", rig.stderr)
        self.assertFalse(self.out.exists() or self.bought())

    def test_only_changes_are_bought(self):
        self.batch("name,prompt\na,same\nb,same\n../c,old\n")
        self.batch("prompt,name\nnew,../c\nextra,d.png\nsame,b\nsame,a\n")
        self.assertEqual(len(self.bought()), 5)
        self.assertEqual(self.prompts(), {"a": "same", "b": "same", "_._c": "new", "d": "extra"})
        self.assertEqual(request_of(self.out / "replaced/1-_._c.png"), {"prompt": "old"})
        self.out = self.out.rename(rig.dir / "moved")
        self.batch("name,prompt\n../c,old\n")
        self.assertEqual((len(self.bought()), self.prompts()["_._c"]), (5, "old"))

    def test_unnamed_rows_survive_sorting(self):
        self.batch('{"prompt":"x","n":1}\n{"n":1,"prompt":"\\u0078"}\n{"prompt":"y"}\n')
        self.batch("prompt,n\nflaky 0,\ny,\nx,1\nx,1\n", status=1)
        self.assertEqual(len(self.bought()), 4)
        self.assertEqual(self.prompts(), {"2": "y", "3": "x", "4": "x"})

    def test_attachments(self):
        rig.verb(
            "enqueue",
            "image",
            "--wait",
            stdin=json.dumps(
                {
                    "zz_url": {"$file": "ref.png"},
                    "b": {"$file": "ref.png", "as": "file"},
                    "data": {"$file": "ref.png"},
                    "a": "payonce-file:ref.png",
                }
            ),
        )
        url, *rest = json.loads(self.bought()[0]).values()
        encoded = base64.b64encode(png(b"reference")).decode()
        self.assertEqual(rig.uploads[url], png(b"reference"))
        self.assertEqual(rest, ["data:image/png;base64," + encoded, encoded, "payonce-file:ref.png"])
        (rig.dir / "sub").mkdir()
        rig.write("sub/in.json", '{"x": {"$file": "../ref.png"}}')
        rig.verb("enqueue", "image", "@sub/in.json", status=1)
        self.assertIn("outside", rig.stderr)
        rig.verb("enqueue", "image", "@sub/in.json", "--files", ".", "--dry-run")
        self.assertEqual(len(self.bought()), 1)

    def test_input_in_shared_memory_is_no_pipe(self):
        with tempfile.TemporaryDirectory(dir="/dev/shm") as name:
            folder = pathlib.Path(name)
            folder.chmod(0o755)
            (folder / "beside.png").write_bytes(png(b"beside"))
            (folder / "in.json").write_text('{"x": {"$file": "beside.png"}}')
            rig.verb("enqueue", "image", f"@{folder}/in.json", "--dry-run", status=0)

    def test_steps_are_retried_together_and_once(self):
        template = json.dumps(
            {
                "steps": {
                    "one": {"kind": "image", "input": {"prompt": "flaky {{thing}} 1"}},
                    "two": {"kind": "image", "input": {"prompt": "flaky {{thing}} 2", "x": "{{photo}}"}},
                    "end": {
                        "kind": "image",
                        "after": ["two"],
                        "input": {"prompt": "{{thing}}", "zz": {"yy": "{{n}}", "a": {"from": "one", "as": "url"}}},
                    },
                }
            }
        )
        args = ('name,thing,n,photo\nr,"a ""b"" {{n}}",2,@ref.png\n', "--template", template)
        job = json.loads(self.batch(*args, "--json", status=1))["job"]
        self.assertIn("crashed", rig.results(self.out)["r"]["error"])
        steps = {s["step"]: s["id"] for s in json.loads(rig.verb("show", "--job", job, "--json"))["steps"]}
        rig.verb("retry", steps["end"], "--yes", status=1)
        self.assertIn("depends on task", rig.stderr)
        self.assertIn("3 tasks, about $0.09", rig.verb("retry", "--job", job, "--dry-run"))
        self.assertIn("$0.03 possibly billed", rig.verb("retry", steps["one"], "--yes"))
        for process in [rig.payonce("retry", steps["two"], "--yes", "--actor", "shop") for _ in range(4)]:
            self.assertIn("retried as", process.communicate()[0])
        self.batch(*args)
        self.assertEqual(len(self.bought()), 5)
        self.assertIn(b'"zz":{"yy":2,"a":"http', self.bought()[-1])
        self.assertEqual(self.prompts(), {"r": 'a "b" {{n}}'})
        row = rig.results(self.out)["r"]
        self.assertEqual(row["cost"], "0.15")
        self.assertRegex(rig.verb("show", row["task"]), f"shop .*retry of task {steps['end']}")

    def test_parked_rows_are_not_retried(self):
        self.assertIn("1 parked", self.batch("prompt\nlost\n", status=1))
        self.batch("prompt\nlost\n", "--retry", status=1)
        rig.verb("retry", rig.results(self.out)["1"]["task"], "--yes", status=1)
        self.assertIn("use resolve", rig.stderr)
        self.assertEqual(len(self.bought()), 1)

    def test_purged_row_keeps_its_file(self):
        self.batch("prompt\nprivate\n")
        rig.verb("purge", "--task", rig.results(self.out)["1"]["task"])
        self.batch("prompt\nprivate\n")
        self.assertEqual(rig.results(self.out)["1"]["file"], "1.png")
        self.assertEqual((len(self.bought()), self.prompts()), (1, {"1": "private"}))
        (self.out / "1.png").unlink()
        self.assertIn(" --redo 1 --yes\n", self.batch("prompt\nprivate\n", status=1))
        self.assertEqual((len(self.bought()), rig.results(self.out)["1"]["status"]), (1, "purged"))
        self.batch("prompt\nprivate\n", "--redo", "1")
        self.assertEqual((len(self.bought()), self.prompts()), (2, {"1": "private"}))

    def test_purged_files_follow_their_rows(self):
        def expect(*prompts):
            for _ in range(2):
                self.batch("\n".join(["prompt", *prompts, ""]))
                self.assertEqual([self.prompts()[str(n + 1)] for n in range(len(prompts))], list(prompts))

        def purge():
            for row in rig.results(self.out).values():
                rig.verb("purge", "--task", row["task"])

        expect("ant", "bee", "cat")
        purge()
        (self.out / ".files.index").unlink(missing_ok=True)  # 0.7 wrote none.
        expect("new", "ant", "bee", "cat")
        self.assertFalse((self.out / "replaced").exists())
        purge()
        expect("cat", "bee")
        self.assertTrue(list(self.out.glob("replaced/*.png")))
        (self.out / "1.png").rename(self.out / "best.png")
        with open(self.out / "2.png", "ab") as edited:
            edited.write(b"\t")
        (self.out / "results.csv").unlink()
        expect("bee", "new", "cat", "ant")
        self.assertTrue((self.out / "1.png").read_bytes().endswith(b"\t"))
        self.assertEqual((len(self.bought()), self.prompts()["best"]), (4, "cat"))

    def test_a_missing_purged_file_leaves_no_other_under_its_name(self):
        self.batch("prompt\nkept\nmissing\n")
        rig.verb("purge", "--task", rig.results(self.out)["2"]["task"])
        (self.out / "2.png").unlink()
        self.assertIn(" --redo 1 --yes\n", self.batch("prompt\nmissing\n", status=1))
        self.assertEqual(self.prompts(), {})

    def test_purge_keeps_a_batch_whole(self):
        rows = "prompt\nplain\ndropped before a purge\n"
        job = json.loads(self.batch(rows, "--json", status=1))["job"]
        rig.verb(
            "resolve",
            rig.results(self.out)["2"]["task"],
            "requeue",
            "--force",
            "--actor",
            "ann",
            "--note",
            "not billed",
        )
        self.batch(rows)
        age(job)
        rig.verb("purge", "--older-than", "90d")
        self.batch(rows)
        self.assertEqual((count(job), len(self.bought())), (2, 2))

    def test_purge_of_a_large_job(self):
        job = 999000
        rig.sql(f"""SELECT count(payonce.enqueue('image', '{{}}', job_id => {job},
                run_at => now() + '1 day')) FROM generate_series(1, 2100)""")
        rig.verb("cancel", "--job", job)
        age(job)
        with subprocess.Popen(
            ["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", rig.database],
            text=True,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        ) as locker:
            print(
                f"""BEGIN; SELECT id FROM payonce.generation_task WHERE job_id = {job}
                ORDER BY id DESC LIMIT 1 FOR SHARE;""",
                file=locker.stdin,
                flush=True,
            )
            last = int(locker.stdout.readline())
            rig.verb("purge", "--older-than", "90d")
        self.assertEqual(count(job), 2100)
        processes.wait(lambda: rig.sql(f"SELECT 1 FROM payonce.generation_task WHERE id = {last} FOR UPDATE"))
        self.assertIn("2100 tasks would be deleted", rig.verb("purge", "--older-than", "90d", "--dry-run"))
        # A purge that is interrupted after its first transaction.
        rig.sql("SELECT FROM payonce.purge_old(now() - interval '90 days', false, 0, false)")
        self.assertEqual(count(job), 0)

    def test_purge_during_the_confirmation(self):
        job = json.loads(self.batch("prompt\none\n", "--json"))["job"]
        age(job)
        rig.write("rows", "prompt\none\ntwo\n")
        keyboard, terminal = os.openpty()
        run = rig.payonce("batch", "image", "rows", "--out", self.out, stdin=terminal, stderr=subprocess.PIPE)
        self.assertIn("1 task", next(line for line in run.stdout if line.startswith("to buy")))
        rig.verb("purge", "--older-than", "90d")
        os.write(keyboard, b"yes\n")
        self.assertRegex(run.communicate()[1], r"purged(.|\n)*failover")
        self.assertEqual((run.returncode, len(self.bought())), (1, 1))

    def change_during_a_run(self, change):
        """The vendor is stalled until the rows have changed."""
        rig.write("first", "prompt\na\nb\n")
        with rig.lock:
            run = rig.payonce("batch", "image", "first", "--out", self.out, "--yes", stderr=subprocess.PIPE)
            processes.wait((self.out / ".payonce-batch").exists)
            change()
        self.assertRegex(run.communicate()[1], r"no\s+longer\s+has")
        self.assertEqual(run.returncode, 1)
        self.assertFalse((self.out / "results.csv").exists())

    def test_second_sheet_during_a_run(self):
        self.change_during_a_run(lambda: self.batch("prompt\na\nc\n", "--no-wait"))
        self.batch("prompt\na\nc\n")
        self.assertEqual(self.prompts(), {"1": "a", "2": "c"})

    def test_row_lost_during_a_run(self):
        self.change_during_a_run(
            lambda: rig.sql("""DELETE FROM payonce.batch_task
            WHERE task_id = (SELECT max(task_id) FROM payonce.batch_task)""")
        )
        self.batch("prompt\na\nb\n")
        self.assertEqual((self.prompts(), len(self.bought())), ({"1": "a", "2": "b"}, 2))

    def test_json_as_saved(self):
        text = '{"schema":{"reasoning":"é","answer":2}}'
        rig.write("in.json", text.encode("utf-16"))
        rig.verb("enqueue", "image", "@in.json", "--wait")
        rig.write("job.json", '\ufeff{"steps":{"SKU-1":{"kind":"image","input":%s}}}' % text)
        self.assertIn("1 task, about $0.03", rig.verb("job", "job.json", "--dry-run"))
        self.assertIn("1 of 1 done", rig.verb("watch", "--job", int(rig.verb("job", "job.json"))))
        for bad, cause in [
            ('{"a":1,}', "trailing comma"),
            ("{“a”:1}", "curly"),
            ("{\n // x\n}", "comment, line 2, column 2"),
            ("```\n{}", "fence"),
            ("{}\n{}", "payonce batch"),
            ('{"image_url":"ref.png"}', "$file"),
            ('{"steps":{"mug":{},"mug":{}}}', "mug appears twice"),
        ]:
            rig.verb("job", "-", stdin=bad, status=1)
            self.assertIn(cause, rig.stderr)
        self.assertEqual(self.bought(), [text.encode()] * 2)

    def test_times(self):
        rig.verb("enqueue", "image", "{}", "--at", "01.12.2099 09:00 UTC+2")
        self.assertIn("2099-12-01 07:00:00 UTC", rig.stderr)
        rig.verb("list", "--since", "01/02/2026", status=2)
        self.assertIn("either order", rig.stderr)


if __name__ == "__main__":
    unittest.main()
