"""One user with two keys and two servers, whose cases share a home and its instance."""

import csv
import json
import re
import signal
import urllib.parse

from harness import home, processes
from harness.account import finish
from harness.history import tag_in
from harness.testcase import TestCase
from mocks.billing_vendor import BillingHandler, BillingVendor

OTHER_KEY = "made-up-openai-key-0002"
TEXT = "--prompt", "{{tag}}", "--model", "gpt-4o-mini"
BACKGROUND = """curl -sS "$OPENAI_BASE_URL/responses" -H "Authorization: Bearer $OPENAI_API_KEY" \
    -d '{"model": "gpt-4o-mini", "background": true, "input": "'"$1"'"}'"""


class Noting(BillingHandler):
    """Notes each request, and finds a stored completion in its own project.  It drops a response that is "lost"."""

    def note(self, tag):
        self.server.requests.append((self.command, tag, self.headers))

    def respond(self, body):
        self.server.jobs[self.id] |= {"project": self.headers["OpenAI-Project"], "body": body}
        self.note(self.tag)
        if "lost" in self.text:
            self.close_connection = True
        else:
            super().respond(body)

    def do_GET(self):
        url = urllib.parse.urlparse(self.path)
        own = urllib.parse.parse_qs(url.query).get("metadata[payonce]", ["no id"])[0]
        job = next(
            (job for job in list(self.server.jobs.values()) if job["id"] in url.path or own in job["request"]), None
        )
        self.note(job and job["tag"])
        if "/chat/completions" not in url.path:
            return super().do_GET()
        found = (
            [job["body"] | {"metadata": json.loads(job["request"])["metadata"]}]
            if (job and job["project"] == self.headers["OpenAI-Project"] and job["tag"] not in self.server.hidden)
            else []
        )
        if not url.query and not found:
            return self.reply(404, {"error": {"message": "not found"}})
        return self.reply(200, {"data": found} if url.query else found[0])


def noting(vendor):
    vendor.RequestHandlerClass, vendor.requests, vendor.hidden = Noting, [], set()
    return vendor


class Projects(TestCase):
    is_prepared = True

    @classmethod
    def setUpClass(cls):
        cls.h = home.Home(is_prepared=cls.is_prepared)
        cls.addClassCleanup(cls.h.close)
        cls.vendor, cls.other = noting(cls.h.vendor), noting(BillingVendor())
        cls.elsewhere = {"OPENAI_API_KEY": OTHER_KEY, "OPENAI_BASE_URL": f"{cls.other.url}/v1"}

    def setUp(self):
        for vendor in self.vendor, self.other:
            vendor.gate.set()
            for record in vendor.charges, vendor.requests, vendor.reached, vendor.hidden:
                record.clear()

    def start(self, out, rows, *more, provider="openai_chat", request=TEXT, **variables):
        """rows is a file's name, or a list of tags."""
        if isinstance(rows, list):
            rows = self.h.write(f"{out}.csv", "tag\n" + "".join(f"{tag}\n" for tag in rows)) and f"{out}.csv"
        return self.h.start(
            "payonce", "batch", provider, rows, "--out", out, "--real-money", "--yes", *request, *more, **variables
        )

    def batch(self, *arguments, status=0, **variables):
        return finish(self.start(*arguments, **variables), status)

    def begin(self, out, tags, *more, **variables):
        """A batch whose first row, which must be "held", is at the vendor."""
        self.vendor.gate.clear()
        process = self.start(out, tags, "--concurrency", "1", *more, **variables)
        processes.wait(lambda: tag_in(tags[0]) in self.vendor.reached, "the first row")
        return process

    def cut_power(self):
        self.h.cut_power()
        self.vendor.gate.set()

    def await_drain(self):
        logs = list(self.h.dir.glob("**/keeper.log"))
        processes.wait(
            lambda: any(log.read_text().endswith(("draining\n", "stopping\n")) for log in logs),
            "the keeper to notice that its command has ended",
        )

    def kill(self, process):
        """Only the command dies, and its instance receives the open response."""
        process.send_signal(signal.SIGKILL)
        process.wait()
        self.await_drain()
        self.vendor.gate.set()
        self.h.await_stop()

    def paste(self, out, before, status=0, **variables):
        """Runs the command on the line after these words."""
        self.assertRegex(out, before)
        return finish(self.h.start("sh", "-c", re.search(rf"{before}.*\n +(.*)", out)[1], **variables), status)

    def bill(self, vendor=None):
        """A tag for each charge."""
        return sorted(tag for tag, answers in (vendor or self.vendor).charges.items() for _ in answers)

    def seen(self, header, tag):
        return {(method, headers[header]) for method, other, headers in self.vendor.requests if other == tag}

    def column(self, out, name="answer"):
        csv.field_size_limit(1 << 20)
        with open(self.h.dir / out / "answers.csv", encoding="utf-8-sig") as file:
            return [row[name] for row in csv.DictReader(file)]
