"""Follows doc/APPLICATION.md against a service with MinIO, and searches for an erased customer's bytes.

Under root, the guide's code runs as a user who cannot read the service's directory.
"""

import base64
import os
import re
import subprocess
import unittest

from harness import installation, postgres, processes, task_clients, testcase
from harness.processes import wait
from harness.testcase import TestCase
from mocks.photo_vendor import PhotoVendor
from mocks.server import Scripted

PNG = b"\x89PNG\r\n\x1a\n"


def shop(function, *arguments):
    return application.call(f"shop_{function}", *arguments)


def order(customer, order_id, photo, style):
    """Returns the job's id, by a repeat of the order."""
    shop("buy", order_id, customer, photo, style)
    return application.call("create_job", order_id, {"customer": customer, "steps": shop("plan", photo, style)})["id"]


def tasks(job):
    return {task["step"]: task for task in application.call("get_job", job)["tasks"]}


def watch(customer, job, step, *byte_range):
    response = shop("play", customer, tasks(job)[step]["id"], *byte_range)
    return response["status"], response["headers"].get("content-range"), response["body"]


def bucket(name="", *words):
    login = "--user", "root:password", "--aws-sigv4", "aws:amz:us-east-1:s3"
    return subprocess.run(["curl", "-sf", *login, *words, f"{STORE}/{name}"], capture_output=True, check=False)


def objects():
    listing = bucket()
    listing.check_returncode()
    return re.findall("<Key>(?!payonce-meta)([^<]+)", listing.stdout.decode())


def places_with(marker):
    """A marker is repeated in its file, so its base64 appears at any alignment."""
    forms = [marker, marker.encode().hex(), base64.b64encode(marker.encode())[:-4].decode()]
    dump = processes.run(postgres.find_programs() / "pg_dump", site.db.conninfo)[1]
    found = {
        "database": any(form in dump for form in forms),
        "disk": subprocess.call(["grep", "-rqsF", "\n".join(forms), host.dir]) != 1,
        "bucket": any(marker.encode() in bucket(name).stdout for name in objects()),
    }
    return {place for place in found if found[place]}


def delivery(order_id):
    request = wait(lambda: [r for r in hooks.seen if f'"{order_id}"'.encode() in r.body], "the webhook")[0]
    return {name.lower(): value for name, value in request.headers.items()}, request.body


def buy(customer, order_id, photo, style):
    job = order(customer, order_id, photo, style)
    delivery(order_id)
    return job


class Shop(TestCase):
    def test_from_upload_to_erasure(self):
        ann = "Ann/Müller + co?"
        own, shared = PNG + b"HER-OWN-PHOTO" * 100000, PNG + b"GROUP-PHOTO" * 9
        photo = shop("upload", ann, own)
        application.call("upload", b"HER-OWN-VIDEO" * 9, customer=ann, type="video/webm;codecs=vp8,opus")
        group = shop("upload", ann, shared)
        self.assertEqual(shop("upload", "bob", shared), group)
        self.assertGreater(shop("price", photo, "an office")["cost"], 1)

        job = buy(ann, "first", photo, "HER-OWN-WORDS")
        self.assertEqual(order(ann, "first", photo, "HER-OWN-WORDS"), job)
        headers, body = delivery("first")
        shop("receive", headers, body)
        self.assertEqual(list(application.settled("first")), ["portrait", "clip"])
        self.assertEqual(application.failure("shop_receive", headers, body + b" ").error, "InvalidSignatureError")
        clip = own + b"HER-OWN-WORDSa smile"
        self.assertTrue(watch(ann, job, "clip") == (200, None, clip))
        self.assertEqual(watch(ann, job, "clip", "bytes=1-3"), (206, f"bytes 1-3/{len(clip)}", b"PNG"))
        self.assertEqual(watch(ann, job, "clip", "bytes=99999999-")[0], 416)
        self.assertEqual(watch("bob", job, "clip")[0], 404)
        if os.getuid() == 0:
            on_disk = {"source": "path", "path": str(next(host.dir.glob("state/artifacts/*/0.png")))}
            self.assertEqual(application.failure("upload", on_disk).error, "PermissionError")
        stored = tasks(job)["clip"]["files"][0]["store_url"]
        self.assertTrue(bucket(stored.removeprefix(f"{STORE}/")).stdout == clip)

        black = buy(ann, "black", group, "unsafe HER-OWN-WORDS")
        shop("receive", *delivery("black"))
        self.assertEqual(application.settled("black"), {})
        self.assertEqual(tasks(black)["portrait"]["reason"], "no_media")
        bobs = buy("bob", "bobs", group, "a beach")
        late = self.wait_in_the_queue(order(ann, "late", photo, "slow HER-OWN-WORDS"))

        self.assertEqual(places_with("HER-OWN"), {"database", "disk", "bucket"})
        bought = len(vendor.bought)
        site.db.execute("REVOKE payonce_operator, payonce_app FROM service")
        remaining = shop("erase", ann)["remaining"]
        self.assertEqual([(t["task_id"], t["reason"]) for t in remaining], [(t, "scheduled") for t in late])
        vendor.slow_status = {"status": "COMPLETED"}
        wait(lambda: not site.db.rows("SELECT FROM payonce.erasure UNION SELECT FROM payonce.purge_object"))
        wait(lambda: not places_with("HER-OWN"), "her bytes to disappear")
        site.db.execute("GRANT payonce_operator, payonce_app TO service")
        self.assertEqual(shop("erase", ann)["remaining"], [])
        self.assertEqual(application.call("get_task", late[0])["cost_actual"], 0.04)
        self.assertEqual(order(ann, "first", photo, "HER-OWN-WORDS"), job)
        self.assertEqual(watch(ann, job, "clip")[0], 404)
        self.assertEqual(len(vendor.bought), bought)

        for whole in bobs, buy("bob", "more", group, "a beach"):
            self.assertEqual(watch("bob", whole, "portrait")[2], shared + b"a beach")
        self.assertEqual(places_with("GROUP-PHOTO"), {"database", "disk", "bucket"})
        self.assertIn("holds the file: 1", host.payonce("purge", "--customer", "bob", "--store")[1])
        wait(lambda: not places_with("GROUP-PHOTO"), "the shared photo to disappear")

    def wait_in_the_queue(self, job):
        ids = [task["id"] for task in tasks(job).values()]
        wait(lambda: tasks(job)["portrait"]["progress_note"] == "number 7 in the provider's queue")
        version = f"SELECT xmin FROM payonce.generation_task WHERE id = {ids[0]}"
        written, polls = site.db.text(version), vendor.slow_polls
        wait(lambda: vendor.slow_polls > polls + 3)
        self.assertEqual(site.db.text(version), written)
        vendor.slow_status = {"status": "IN_PROGRESS"}
        wait(lambda: tasks(job)["portrait"]["progress_note"] == "in progress at the provider")
        self.assertEqual(site.db.rows("SELECT FROM payonce.task_event WHERE reason = 'note'"), [])
        return ids

    def test_purge_under_a_new_prefix(self):
        job = buy("cy", "moved", shop("upload", "cy", PNG + b"MOVED"), "a park")
        first, second = (task["id"] for task in tasks(job).values())
        # This host has the former URL, and would delete the objects.
        host.kill()
        self.addCleanup(start_host, host)
        moved = self.move_store(f"{STORE}/b")
        for task in first, first:
            status, told = moved.payonce("purge", "--task", task, "--store", check=False)
            self.assertEqual(status, 1)
            self.assertIn(f"{STORE}/a/{task}.1/0.png is not deleted", told)
            self.assertIn("objects deleted from the store: 0", told)
        self.assertIn(f"a/{first}.1/0.png", objects())
        self.assertIn("from the store: 1", host.payonce("purge", "--task", first, "--store")[1])
        self.assertNotIn(f"a/{first}.1/0.png", objects())

        told = moved.payonce("purge", "--task", second, "--store", check=False)[1]
        for _ in range(2):
            site.db.text(re.search(r"(?s)SELECT.*'\{\}'", told)[0])
            moved.payonce("purge", "--task", second, "--store")

    def test_purge_cannot_tell_a_new_address_from_a_copy(self):
        job = buy("ed", "renamed", shop("upload", "ed", PNG + b"RENAMED"), "a park")
        copied, renamed = (task["id"] for task in tasks(job).values())
        host.kill()
        self.addCleanup(start_host, host)

        name = f"{copied}.1/0.png"
        bucket(f"c/{name}", "-X", "PUT", "-H", f"x-amz-copy-source: /files/a/{name}").check_returncode()
        moved = self.move_store(f"{STORE}/c")
        self.assertEqual(moved.payonce("purge", "--task", copied, "--store", check=False)[0], 1)
        self.assertEqual([key for key in objects() if key.endswith(f"/{name}")], [f"a/{name}"])
        for _ in range(2):
            host.payonce("purge", "--task", copied, "--store")
            self.assertNotIn(f"a/{name}", objects())

        self.assertIn(f"a/{renamed}.1/", str(objects()))
        moved = self.move_store(f"{STORE}/a".replace("127.0.0.1", "localhost"))
        status, told = moved.payonce("purge", "--task", renamed, "--store", check=False)
        self.assertEqual(status, 1)
        self.assertNotIn(f"a/{renamed}.1/", str(objects()))
        for _ in range(2):
            site.db.text(re.search(r"(?s)SELECT.*'\{\}'", told)[0])
            moved.payonce("purge", "--task", renamed, "--store")

    def move_store(self, url):
        moved = site.workstation
        moved.write_secret("store", "root:password")
        moved.conf.write_text(re.sub(r"http://[\w.:]+/files/\w", url, moved.conf.read_text()))
        return moved

    def test_purge_of_a_customer_with_only_an_upload(self):
        shop("upload", "di", b"NEVER-ORDERED")
        host.payonce("purge", "--customer", "di", "--dry-run")
        self.assertEqual(places_with("NEVER-ORDERED"), {"database"})
        host.payonce("purge", "--customer", "di")
        self.assertEqual(places_with("NEVER-ORDERED"), set())


def start_store():
    top, address = testcase.scratch(), STORE.split("/")[2]
    login = {"MINIO_ROOT_USER": "root", "MINIO_ROOT_PASSWORD": "password"}
    environment = os.environ | login | {"MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
    processes.serve(
        "minio", "server", "--quiet", "-S", top / "certs", "--address", address, top / "s3", env=environment
    )


def start_host(service):
    service.start()
    wait(lambda: subprocess.call(["curl", "-sf", f"http://127.0.0.1:{service.port}/readyz"]) == 0, "the gateway")


def start_service():
    site.settings = site.settings.replace(site.store.url, f"{STORE}/a")
    site.settings = re.sub("client shop .*", "", site.settings)
    site.create()
    (site.top / "providers/fal.conf").write_text((installation.SOURCES / "etc/providers.d/fal.conf").read_text())
    service = installation.Host(site, "service")
    site.hosts.append(service)
    for name, text in ("fal", "key"), ("store", "root:password"), ("webhook-shop", task_clients.WEBHOOK_SECRET):
        service.write_secret(name, text)
    service.configure(vendor.settings() + re.sub(r"https://\w+\.example", hooks.url, task_clients.guide("conf")))
    service.dir.chmod(0o700)
    wait(lambda: bucket("", "-X", "PUT").returncode == 0, "MinIO")
    start_host(service)
    return service


def start_application():
    url = f"http://127.0.0.1:{host.port}"
    return task_clients.Application("python", url, site.keys["shop"], user=processes.ordinary("daemon"))


if __name__ == "__main__":
    testcase.need_programs("minio", "git")
    STORE = f"http://127.0.0.1:{processes.free_port()}/files"
    start_store()
    vendor, hooks = PhotoVendor(), Scripted(lambda _: (200, {}, ""))
    with installation.temporary(clients=["shop"], lease=9) as site:
        host = start_service()
        application = start_application()
        unittest.main()
