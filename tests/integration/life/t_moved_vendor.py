"""A shop moves its clips to another vendor while some are queued, refused, in flight and parked."""

import collections
import json
import re
import shlex
import unittest

from harness import local_rig, processes
from harness.history import tag_in
from mocks.tls_vendor import VendorHandler

OLD = 'provider = replicate  model = "black-forest-labs/flux-schnell"'
NEW = 'provider = openai_image  model = "gpt-image-1"'


class OldVendor(VendorHandler):
    """Words in a prompt make Replicate's API fail without a charge."""

    def do_POST(self):
        body = self.body()
        self.body = lambda: body
        try:
            if not self.path.endswith("/predictions") or not re.search(rb"retired|closed|lost", body):
                super().do_POST()
            elif b"retired" in body:
                self.reply(404, {"detail": "model not found"})
            elif b"closed" in body:
                self.reply(402, {"detail": "this account is closed"})
            else:
                self.close_connection = True
        finally:
            del self.body


class Move(local_rig.Case):
    def use(self, vendor):
        more = f"kind clip {{ {vendor}  concurrency = 3 }}"
        self.host.configure(more)
        return self.host.payonce("reload")[1]

    def film(self, prompt):
        """The task of its clip."""
        steps = {"clip": {"kind": "clip", "input": {"prompt": prompt}}, "film": {"kind": "copy", "after": ["clip"]}}
        job = self.db.execute("SELECT payonce.enqueue_job(%s)", {"steps": steps})
        self.jobs.append(job)
        return int(self.db.execute("SELECT task_id FROM payonce.job_task WHERE job_id = %s AND name = 'clip'", job))

    def await_row(self, task, **expected):
        processes.wait(lambda: expected.items() <= self.row(task).items(), f"task {task} to have {expected}")

    def slots_used(self):
        status = json.loads(self.payonce("status", "--json"))
        return [kind["slots_used"] for kind in status["kinds"] if kind["kind"] == "clip"]

    def test_every_film_ends(self):
        site, self.jobs = self.site, []
        site.vendor.RequestHandlerClass = OldVendor
        site.settings = re.sub(r"kind picture \{.*?\}", "", site.settings, flags=re.DOTALL)
        site.settings = site.settings.replace("retry_for = 60", "retry_for = 1").replace("picture}", "clip}")
        self.use(OLD)
        failed, parked = self.film("tag1 retired"), self.film("tag2 lost")
        self.ended(failed, "FAILED")
        self.ended(parked, "OUTCOME_UNKNOWN")
        in_flight = [self.film(f"tag{n} takes=9999") for n in (3, 4)]
        for task in in_flight:
            self.await_row(task, status="SUBMITTED")
        refused = self.film("tag5 closed")
        self.await_row(refused, status="PENDING", attempt=2)
        queued = self.film("tag6 closed")

        (self.host.dir / "secrets/replicate").unlink()
        self.assertIn("kind clip: its queued tasks move to openai_image too", self.use(NEW))
        self.host.payonce("retry", failed, "--yes")
        self.host.payonce("resolve", parked, "requeue", "--actor", "ann", "--note", "moved", "--force", "--yes")
        for task in refused, queued, parked, self.row(failed)["retried_as"]:
            self.assertEqual(self.ended(task)["model"], "gpt-image-1")

        problem = f"2 of kind clip (2 sent; the first is task {in_flight[0]}) wait for the provider replicate"
        for verb in "status", "doctor":
            self.assertIn(problem, " ".join(self.payonce(verb).split()))
        self.assertEqual(self.slots_used(), [0])
        advice = " ".join(self.payonce("show", in_flight[0]).split())
        command = shlex.split(re.search(r"restore the provider replicate .*? run `payonce -c \S+ (.*?)`", advice)[1])
        self.host.write_secret("replicate", "north")
        for generation in site.vendor.generations.values():
            generation.seconds = 0
        for _ in range(2):
            self.host.payonce(*command)
        query = "SELECT payonce.job_status(%s)"
        for job in self.jobs:
            processes.wait(lambda job=job: self.db.execute(query, job) == "SUCCEEDED", f"job {job} to succeed")
        self.assertEqual({self.row(task)["provider"] for task in in_flight}, {"replicate"})
        self.assertNotIn("restore the provider", self.payonce("status"))
        charges = collections.Counter(charge["tag"] for charge in site.history.of("charge"))
        self.assertEqual(charges, {tag_in(f"tag{n}"): 1 for n in range(1, 7)})
        self.check_a_key_that_returns_without_a_reload()

    def check_a_key_that_returns_without_a_reload(self):
        """A heartbeat notices it, three times in a lease."""
        self.site.settings = self.site.settings.replace("lease = 60", "lease = 12")
        self.use(OLD)
        task = self.film("tag7 takes=9999")
        self.await_row(task, status="SUBMITTED")
        (self.host.dir / "secrets/replicate").unlink()
        self.use(NEW)
        processes.wait(lambda: self.db.rows("SELECT FROM payonce.missing_providers()"), "the key to be missed")
        processes.wait(lambda: self.slots_used() == [0], "the host to give the task back")
        self.host.write_secret("replicate", "north")
        for generation in self.site.vendor.generations.values():
            generation.seconds = 0
        self.ended(task)


if __name__ == "__main__":
    unittest.main()
