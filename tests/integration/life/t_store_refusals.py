"""An object store that refuses one file or all of them, or that another installation uses."""

import pathlib
import re
import shlex
import threading
import unittest

from harness import local_rig, processes

OTHER = b"00000000-0000-4000-8000-000000000000\n"
FILM = "echo film >$PAYONCE_OUTPUT/film.mp4"


class Store(local_rig.Case):
    def setUp(self):
        self.store = self.site.store
        self.store.refusal = lambda _: None
        self.use(self._testMethodName)

    def use(self, prefix, more=""):
        """A changed configuration gets a new worker, which reads the marker."""
        self.prefix, self.marker = f"/bucket/{prefix}", f"/bucket/{prefix}/payonce-meta/installation"
        self.host.configure(f'store {{ url = "{self.store.url}/{prefix}" {more} }}')
        self.host.payonce("reload")

    def refuse(self, ending, status, code):
        self.store.refusal = lambda request: request.path.endswith(ending) and (status, code)

    def waits(self, task, why):
        processes.wait(lambda: why in (self.row(task)["progress_note"] or ""), f"the note of task {task}")

    def follow(self, task, advice):
        shown = self.payonce("show", task)
        self.host.payonce(*shlex.split(re.search(rf"{advice}.*\n +payonce -c \S+ (.*)", shown)[1]))

    def test_a_paid_file_is_stored_later_for_free(self):
        for kind in "image", "picture":
            self.refuse(".png", 413, "EntityTooLarge")
            bill = len(self.site.history.of("charge"))
            task = self.order(kind)
            row = self.ended(task, "OUTCOME_UNKNOWN")
            self.assertEqual(row["detail"], f"{task}.1/0.png: http 413 EntityTooLarge: No.")
            self.assertEqual(row["files_host"], self.host.id())
            paid = self.site.vendor.generations.popitem()[1].file  # The vendor forgets it.
            self.assertEqual(pathlib.Path(row["result"]["artifacts"][0]["path"]).read_bytes(), paid)
            self.follow(task, "upload it again")
            self.assertEqual(self.ended(task, "OUTCOME_UNKNOWN")["reason"], "store_refused")
            self.store.refusal = lambda _: None
            self.follow(task, "upload it again")
            done = self.ended(task)
            self.assertTrue(done["result"]["artifacts"][0].pop("store_url"))
            self.assertEqual((done["result"], done["cost_actual"]), (row["result"], row["cost_actual"]))
            self.assertEqual(self.store.objects[f"{self.prefix}/{task}.1/0.png"], paid)
            self.assertEqual(len(self.site.history.of("charge")), bill + 1)

    def test_a_person_may_leave_it_on_disk(self):
        self.refuse(".png", 413, "")
        task = self.order("picture")
        child = self.start("test -s $1 -a $# = 1", task)
        self.ended(task, "OUTCOME_UNKNOWN")
        self.follow(task, "only on its host")
        self.ended(child)

    def test_a_refused_film_frees_its_slot(self):
        self.refuse(".mp4", 400, "EntityTooLarge")
        films = [self.start(FILM) for _ in range(3)]
        self.ended(self.start("touch $PAYONCE_OUTPUT/poster.png"))
        for task in films:
            self.assertEqual(self.ended(task, "FAILED")["reason"], "store_refused")

    def test_a_full_quota_is_an_outage(self):
        self.refuse("", 413, "QuotaExceeded")
        paid, local = self.order("picture"), self.start(FILM)
        for task in paid, local:
            self.waits(task, "QuotaExceeded")
            self.db.execute("SELECT payonce.cancel(%s)", task)
        self.ended(local, "CANCELED")
        self.store.refusal = lambda _: None
        self.assertIn("store_url", self.ended(paid)["result"]["artifacts"][0])

    def test_a_purge_finds_what_a_canceled_task_has_sent(self):
        arrived, may_go_on = threading.Event(), threading.Event()

        def stall(request):
            if request.path.endswith("/b"):
                arrived.set()
                may_go_on.wait()

        self.store.refusal = stall
        task = self.start("cd $PAYONCE_OUTPUT; touch a b c")
        processes.wait(arrived.is_set, "the second upload")
        self.host.payonce("cancel", task)
        self.ended(task, "CANCELED")
        may_go_on.set()
        processes.wait(lambda: f"{self.prefix}/{task}.1/b" in self.store.objects, "the late object")
        self.host.payonce("purge", "--task", task, "--store")
        self.assertEqual([name for name in self.store.objects if name.startswith(self.prefix)], [self.marker])

    def test_a_newcomer_waits(self):
        self.store.objects[self.marker] = OTHER
        task = self.order()
        self.waits(task, "another installation")
        self.assertEqual([name for name in self.store.objects if name.startswith(self.prefix)], [self.marker])
        self.assertRegex(self.payonce("status"), "another installation.*\n.*another prefix.*delete")
        self.assertRegex(self.payonce("doctor"), "\nfail +prefix .*\n.*another prefix")
        self.use("own")
        self.ended(task)
        self.assertEqual(self.store.objects[self.marker].decode(), self.db.execute("SELECT payonce.installation()"))
        processes.wait(lambda: "another" not in self.payonce("status"), "the end of the warning")

    def test_an_earlier_user_is_only_warned(self):
        self.host.payonce("purge", "--task", self.buy()[0])
        self.store.objects[self.marker] = OTHER
        self.use(self._testMethodName, "region = a")
        self.buy()
        # After an upgrade, only the results know it.
        self.db.execute("DELETE FROM payonce.store_prefix")
        self.use(self._testMethodName, "region = b")
        self.buy()
        self.assertIn("another installation", self.payonce("status"))
        self.assertRegex(self.payonce("doctor"), r"\nwarn\w* +prefix ")
        self.assertEqual(self.store.objects[self.marker], OTHER)

    def test_an_upgraded_installation_whose_results_are_purged(self):
        self.buy()
        self.db.execute("SELECT payonce.purge_content(ARRAY(SELECT id FROM payonce.generation_task))")
        self.db.execute("DELETE FROM payonce.store_prefix")
        query = "SELECT payonce.has_stored_at(%s)", f"{self.store.url}/{self._testMethodName}"
        self.assertEqual(self.db.execute(*query), "f")
        self.db.execute("BEGIN")
        self.addCleanup(self.db.execute, "ROLLBACK")
        self.db.execute("UPDATE payonce.migration SET applied_at = now()")
        self.assertEqual(self.db.execute(*query), "t")

    def test_an_unreadable_marker_stops_nothing(self):
        for text, status in (OTHER, 403), (OTHER, 500), (b"<html>", None), (b"0" * 100000, None):
            self.use(f"unreadable{status}{len(text)}")
            self.store.objects[self.marker] = text
            self.store.refusal = lambda request, status=status: request.command == "GET" and status and (status, "No")
            self.buy()
            self.assertEqual(self.store.objects[self.marker], text)

    def test_a_key_that_may_not_list(self):
        self.store.refusal = lambda r: r.command == "GET" and r.path not in self.store.objects and (403, "AccessDenied")
        self.buy()
        self.assertIn(self.marker, self.store.objects)
        self.assertIn("s3:ListBucket", self.payonce("doctor"))


if __name__ == "__main__":
    unittest.main()
