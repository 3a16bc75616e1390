"""Purges and retention beside active runs, uploads and stopped work."""

import unittest

from harness.account import counts, finish
from harness.home import ASK, ask, read_until
from harness.two_projects import BACKGROUND, Projects

UPLOAD = """api() { curl -sSf -H "Authorization: Bearer $OPENAI_API_KEY" "$@"; }
id=$(echo text | api "$OPENAI_BASE_URL/files" -F purpose=user_data -F file=@- | grep -o 'file[0-9][0-9]*' | head -1)
"""
USE_AND_DELETE = f"""set -- 'tag1", "'$id; {ASK}; api -X DELETE "$OPENAI_BASE_URL/files/$id" """
TABLES = (
    "generation_task",
    "stopped_job",
    "task_exception",
    "batch_task",
    "run_address",
    "run_call",
    "run_upload",
    "run_mention",
    "call_object",
    "budget",
)


class Purges(Projects):
    def age(self, tasks="true"):
        self.h.sql(f"""SET session_replication_role = replica;
            UPDATE payonce.generation_task SET finished_at = finished_at - interval '100 days' WHERE {tasks};
            UPDATE payonce.job SET created_at = '2020-01-01'; UPDATE payonce.call_object SET made_at = '2020-01-01'""")

    def purge(self):
        self.h.verb("purge", "--older-than", "90d", "--batches", "--state", self.h.state)

    def tearDown(self):
        """Once its work has ended, nothing of a case stays."""
        for process in self.h.started:
            if process.poll() is None:
                finish(process)
        self.h.await_stop()
        holder = self.h.hold()
        self.age()
        self.purge()
        left = self.h.sql(" UNION ".join(f"SELECT '{table}' FROM payonce.{table}" for table in TABLES))
        jobs = self.h.sql("SELECT count(*) FROM payonce.job")
        finish(holder)
        self.h.await_stop()
        self.assertEqual((left, jobs), ("", "1"))

    def rerun_during_a_purge(self, name, *more):
        process = self.h.start_run(name, "sh", "-c", f"echo begun; cat; {ASK}", "sh", "tag1", "tag2", more=more)
        read_until(process, "begun")
        self.age()
        self.purge()
        return counts(finish(process))

    def test_an_active_run_keeps_its_answers_and_its_limit(self):
        self.h.run("old", *ask("tag1"))
        self.assertEqual((self.rerun_during_a_purge("old", "--max-spend", "0.00001"), self.bill()), ((1, 0), ["tag1"]))

    def test_an_active_run_without_calls_keeps_its_limit(self):
        self.assertEqual((self.rerun_during_a_purge("empty", "--max-spend", "0.00001"), self.bill()), ((0, 0), []))

    def test_a_run_that_never_reported_its_end(self):
        self.h.hold("cut")
        self.h.sql("UPDATE payonce.run_attempt SET began_at = now() - interval '8 days'")
        self.cut_power()

    def test_an_old_upload_of_a_run_with_younger_calls(self):
        self.h.hold()
        self.h.run("upload", "sh", "-c", UPLOAD + ASK, "sh", "tag2")
        self.age("false")
        self.purge()
        for expected in (0, 1), (1, 0):
            self.assertEqual(counts(self.h.run("upload", "sh", "-c", UPLOAD + USE_AND_DELETE)), expected)
            self.vendor.files[self.h.sql("SELECT object FROM payonce.run_upload")] = "not deleted yet"

    def test_stopped_work_is_kept_until_it_is_continued_or_canceled(self):
        h, tags = self.h, ["tag1 held", "tag2"]
        self.kill(self.begin("continued", tags))
        self.kill(self.begin("canceled", ["tag3 held", "tag4"]))
        self.vendor.gate.clear()
        job = "sh", "-c", BACKGROUND, "sh", "tag5 held"
        h.run("job", *job, more=["--stop"])
        h.run("job", "true", more=["--new-address", "buy", "--stop"], **self.elsewhere)
        self.vendor.gate.set()
        h.hold()
        self.age()
        self.purge()
        self.assertEqual(
            h.sql("SET payonce.purge_scope = '*'; SELECT n FROM payonce.expire_content(1, 1, false, 0, false)"),
            "SET\n0",
        )
        h.verb("cancel", "--job", h.sql("SELECT job_id FROM payonce.batch_folder WHERE label = 'canceled'"))
        self.batch("continued", tags)
        self.assertEqual((counts(h.run("job", *job)), self.bill()), ((1, 0), ["tag1", "tag2", "tag3", "tag5"]))


if __name__ == "__main__":
    unittest.main(warnings="ignore")
