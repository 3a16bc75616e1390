"""A private instance on someone else's machine: their variables, libraries and closed directories."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import unittest

from harness import home
from harness.account import SOURCES, counts, finish
from harness.home import ask, read_until
from harness.testcase import TestCase

LIBPQ = {
    "PGPORT": "1",
    "PGCHANNELBINDING": "require",
    "PGSERVICE": "missing",
    "PGDATESTYLE": "German",
    "PGOPTIONS": "-c default_transaction_read_only=on",
}
OLD_CURL = """#include <curl/curl.h>
#include <stdlib.h>
curl_version_info_data *curl_version_info(CURLversion age) {
    static curl_version_info_data data = { .version = "8.x" };
    data.version_num = strtol(getenv("NUMBER"), NULL, 16);
    return &data;
}"""


class Case(TestCase):
    def setUp(self):
        self.h = home.Home()
        self.addCleanup(self.h.close)

    def batch(self, program="payonce", *more, **options):
        self.h.write("rows.csv", "tag\ntag7\n")
        return finish(
            self.h.start(
                program,
                "batch",
                "gpt-4o-mini",
                "rows.csv",
                "--out",
                "out",
                "--real-money",
                "--yes",
                "--prompt",
                "{{tag}}",
                *more,
                **options,
            )
        )


class Variables(Case):
    def test_only_the_program_and_a_service_get_libpqs_variables(self):
        h = self.h
        run = h.start_run("env", "sh", "-c", "env; echo begun; cat", **LIBPQ)
        self.assertEqual(dict(re.findall(r"(?m)^(PG\w+)=(.*)", read_until(run, "begun\n"))), LIBPQ)
        self.assertIn("1 of 1 done", self.batch(**LIBPQ))
        h.sql("ALTER DATABASE payonce SET DateStyle = German")
        self.assertRegex(json.loads(h.verb("show", "1", "--json", **LIBPQ))["created_at"], r"^\d{4}-\d\d-\d\dT")
        self.assertIn(".s.PGSQL.1", h.verb("-d", f"host={h.dir} user=payonce", "list", status=1, PGPORT="1"))
        finish(run)

    def test_a_vendors_variables_may_begin_with_pg(self):
        url = self.h.environment["OPENAI_BASE_URL"]
        settings = self.h.write(
            "pgen.conf",
            f"""provider pgen {{ like = openai_compatible  base = "{url}"
                sdk {{ keys = {{PGEN_API_KEY}}  urls = {{PGEN_BASE_URL}} }} }}""",
        )
        command = [word.replace("OPENAI", "PGEN") for word in ask("tag1")]
        options = "--settings", settings, "--estimate", "0.1"
        out = self.h.run("pgen", *command, more=options, PGEN_API_KEY="made-up", PGEN_BASE_URL=url)
        self.assertEqual(counts(out), (0, 1))

    def test_doctor_names_faulty_versions_of_libcurl(self):
        library = self.h.dir / "curl.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, self.h.write("curl.c", OLD_CURL)], check=True)
        for number, is_faulty in ("081300", False), ("081400", True), ("081501", True), ("081700", False):
            out = self.h.verb(
                "doctor", status=None, LD_PRELOAD=library, NUMBER=number, ASAN_OPTIONS="verify_asan_link_order=0"
            )
            self.assertEqual("with libcurl 8.x" in out, is_faulty, out)


class Repetition(Case):
    def test_a_report_adds_little_to_the_disk(self):
        def size():
            h.verb("cost")
            h.await_stop()
            return sum(path.lstat().st_size for path in h.state.rglob("*") if "pg_wal" not in path.parts)

        h = self.h
        h.run("night", *ask("tag1"))
        h.await_stop()
        sizes = [size() for _ in range(5)]
        self.assertLess((sizes[-1] - sizes[0]) / 4, 50000, sizes)

    def test_a_schema_that_was_changed_by_hand_is_repaired(self):
        h = self.h
        for change in (
            "REVOKE EXECUTE ON FUNCTION payonce.cancel FROM payonce_app",
            "CREATE OR REPLACE FUNCTION payonce.amount(p numeric) RETURNS text RETURN 'wrong'",
            "SELECT",
        ):
            run = h.hold()
            self.assertEqual(
                h.sql(
                    "SELECT has_function_privilege('payonce_app', 'payonce.cancel(bigint)', 'EXECUTE'), "
                    "payonce.amount(1)"
                ),
                "t|1.00",
            )
            h.sql(change)
            finish(run)
            h.await_stop()


@unittest.skipUnless(os.geteuid() == 0, "only root has to become another user")
class ClosedDirectory(Case):
    def test_root_uses_a_copy_of_the_installed_files(self):
        h, closed = self.h, self.h.dir / "closed home"
        build, names = closed / "build", []
        closed.mkdir(0o700)
        build.mkdir()
        with open(build / "uninstalled.files", "w") as listing:
            for line in pathlib.Path("uninstalled.files").read_text().splitlines():
                mode, name, source = line.split()
                path = f"../etc/{name}" if "/" in name else name
                (build / path).resolve().parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(source, build / path)
                print(mode, name, path, file=listing)
                names.append(name)
        shutil.copytree(SOURCES / "frontend/run/preload", closed / "frontend/run/preload")
        (build / "uninstalled.dir").write_text(f"{closed}\n")
        for secret in closed / ".env", build / "notes", closed / "etc/providers.d/fal.conf.orig":
            secret.write_text("secret")

        def run():
            return counts(
                finish(
                    h.start(
                        build / "payonce",
                        "run",
                        "night",
                        "--real-money",
                        "--state",
                        "state",
                        "--stop",
                        "--",
                        *ask("tag1"),
                        user=None,
                    )
                )
            )

        self.assertEqual(run(), (0, 1))
        copy = pathlib.Path(
            re.search(r"'(/var/lib/payonce-bundles/build-\w+)/", (h.dir / "state/payonce.conf").read_text())[1]
        )
        self.addCleanup(shutil.rmtree, copy)
        self.assertCountEqual([str(path.relative_to(copy)) for path in copy.rglob("*") if path.is_file()], names)
        self.assertEqual(
            {(path.stat().st_uid, path.stat().st_mode & 0o022) for path in [copy, *copy.rglob("*")]}, {(0, 0)}
        )
        h.await_stop()
        with open(build / "payonce-worker", "ab") as worker:
            worker.write(b"rebuilt")
        self.assertEqual(run(), (1, 0))
        self.assertTrue((copy / "payonce-worker").read_bytes().endswith(b"rebuilt"))
        self.assertIn("1 of 1 done", self.batch(build / "payonce", "--state", "state", user=None))

        sandbox = h.start(build / "payonce", "sandbox", "box", user=None, **LIBPQ)
        alias = read_until(sandbox, "alias payonce").splitlines()[-1]
        self.assertIn(
            "succeeded",
            finish(
                h.start(
                    "sh",
                    "-c",
                    f"""{alias}
            payonce -c box/payonce.conf enqueue image '{{"prompt": "a fox"}}' --wait >/dev/null
            payonce -c box/payonce.conf show 1""",
                    user=None,
                    **LIBPQ,
                )
            ),
        )
        sandbox.terminate()
        finish(sandbox)
        self.assertIn(
            "may not enter a directory above",
            " ".join(finish(h.start(build / "payonce", "sandbox", closed / "box", user=None), 1).split()),
        )
        self.assertEqual(closed.stat().st_mode & 0o777, 0o700)


if __name__ == "__main__":
    unittest.main(warnings="ignore")
