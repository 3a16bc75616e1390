"""The files of an erased customer after a dump was restored, on disk and in MinIO."""

import json
import os
import re
import subprocess
import unittest

from harness import installation, postgres, processes, testcase
from harness.testcase import TestCase

KEY, REGION = ("payonce", "s3cr+t/of the store"), "eu-west-9"
FILM = """kind film { command = {"/bin/sh", "-c",
    'cd "$PAYONCE_OUTPUT"; mkdir stills; echo >"film of ann & [bob].txt"; echo >stills/1.txt'} }"""


def setUpModule():
    global site, north, south, bucket
    testcase.need_programs("minio", "curl")
    site = unittest.enterModuleContext(installation.temporary())
    address = f"127.0.0.1:{processes.free_port()}"
    options = {"ROOT_USER": KEY[0], "ROOT_PASSWORD": KEY[1], "REGION": REGION, "BROWSER": "off", "UPDATE": "off"}
    processes.serve(
        *("minio", "server", "-S", site.top / "certs", "--address", address, site.top / "minio"),
        env=os.environ | {f"MINIO_{name}": value for name, value in options.items()},
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        cleanup=unittest.addModuleCleanup,
    )
    bucket = f"http://{address}/films"
    processes.wait(lambda: s3("-X", "PUT", bucket) is not None, "the bucket")
    site.secrets = {"store": ":".join(KEY)}
    site.settings = site.settings.replace(f'"{site.store.url}"', f'"{bucket}"  region = "{REGION}"') + f"\n{FILM}"
    site.create()
    north, south = site.add_host("north"), site.add_host("south")


def s3(*words):
    words = "curl", "-sf", "--user", ":".join(KEY), "--aws-sigv4", f"aws:amz:{REGION}:s3", *words
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    return done.stdout if done.returncode == 0 else None


def stored():
    """The numbers of the tasks that have objects."""
    return set(map(int, re.findall(r"<Key>(\d+)\.\d+/", s3(bucket))))


def folders():
    return {int(path.stem) for path in site.top.glob("*/state/artifacts/*.1")}


def order(customer):
    steps = {
        "portrait": {"kind": "image", "input": {"prompt": customer}},
        "film": {"kind": "film", "after": ["portrait"]},
    }
    return site.db.ask("SELECT payonce.enqueue_job(%s, %s, %s) AS id", {"steps": steps}, customer, customer)[0]["id"]


def finish(job):
    """Returns the task of each step."""
    processes.wait(lambda: site.db.ask("SELECT WHERE payonce.job_status(%s) = 'SUCCEEDED'", job), f"job {job}")
    return {row["name"]: row["task_id"] for row in site.db.ask("SELECT * FROM payonce.job_task WHERE job_id = %s", job)}


def stop(host):
    host.signal()
    host.supervisor.wait()


def lost_files(host):
    lines = map(json.loads, host.payonce("doctor", "--json", check=False)[1].splitlines())
    return [line for line in lines if line["check"] == "lost files"]


class Erasure(TestCase):
    def test_after_a_restore(self):
        tools, dump, database = postgres.find_programs(), site.top / "dump", site.cluster.conninfo("postgres")
        south.wait_until_ready()
        stop(south)
        kept = set(finish(order("tag1")).values())
        processes.run(tools / "pg_dump", "-Fc", "-f", dump, database)
        lost = finish(order("tag2"))
        stop(north)
        site.cluster.primary.admin.execute("DROP DATABASE payonce WITH (FORCE)")
        site.cluster.primary.admin.execute("CREATE DATABASE payonce")
        processes.run(tools / "pg_restore", "-d", database, dump)
        south.start()
        south.wait_until_ready()
        self.assertEqual(lost_files(north), [], "receipts may still restore the rows")
        repeat = order("tag2")
        north.start()
        self.assertLessEqual(set(finish(repeat).values()) | set(lost.values()), stored())
        self.assertEqual(len(site.history.of("charge")), 2)

        site.db.ask("SELECT * FROM payonce.purge_customer('tag2')")
        processes.wait(lambda: stored() == folders() == kept | {lost["film"]}, "the erasure")
        self.assertEqual(lost_files(south), [])
        _, film = lost_files(north)
        self.assertEqual(film["text"], f"{north.dir}/state/artifacts/{lost['film']}.1")
        self.assertIn(f"next: {film['next']}\n", north.payonce("doctor", check=False)[1])
        for _ in range(2):
            processes.run("sh", "-c", film["next"])
            self.assertEqual((stored(), folders(), lost_files(north)), (kept, kept, []))


if __name__ == "__main__":
    unittest.main()
