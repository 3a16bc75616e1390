"""The batch rig with mocks/takes_vendor.py, and a reader of a batch's index.html."""

import html.parser
import json
import threading
import urllib.parse

from harness import processes
from harness.batch_rig import BatchRig
from mocks.takes_vendor import TakesHandler, purchase_of


class TakesRig(BatchRig):
    def __init__(self):
        super().__init__()
        self.vendor.RequestHandlerClass = TakesHandler
        self.gate, self.broken = threading.Event(), set()
        self.gate.set()
        self.environment |= {"GEMINI_API_KEY": "not-a:key", "GOOGLE_GEMINI_BASE_URL": self.base}

    def buy(self, *args, status=0):
        """Runs a batch, and returns the prompts that the vendor has billed for it."""
        before = len(self.bought)
        self.stdout = self.verb("batch", *args, "--yes", status=status)
        return sorted(
            json.loads(body).get("prompt") or json.loads(body)["contents"][0]["parts"][0]["text"]
            for body in self.bought[before:]
        )

    def kill_after_a_purchase(self, *args):
        before = len(self.bought)
        self.gate.clear()
        with self.payonce("batch", *args, "--yes") as process:
            try:
                processes.wait(lambda: len(self.bought) > before, "a purchase")
            finally:
                process.kill()
        self.gate.set()

    def files(self, out):
        """The purchase of each picture below a directory."""
        top = self.dir / out
        return {str(path.relative_to(top)): purchase_of(path) for path in top.rglob("*.png")}


class Page(html.parser.HTMLParser):
    """rows has the takes of each row, without the offer of a new one."""

    def __init__(self, path):
        super().__init__()
        self.rows, self.offers, self.take = {}, {}, None
        self.feed(path.read_text())

    def handle_starttag(self, tag, attrs):
        attrs = dict(attrs)
        if tag == "article":
            self.name = attrs["data-name"]
            self.rows[self.name] = {}
        elif tag == "figure":
            self.take = {"class": attrs.get("class"), "text": "", "files": []}
        elif tag == "input" and self.take and self.take["class"] == "new":
            self.offers[self.name] = int(attrs["value"])
        elif tag == "input" and self.take:
            self.rows[self.name][int(attrs["value"])] = self.take
        elif attrs.get("class") == "file":
            self.take["files"].append(urllib.parse.unquote(attrs["href"]))

    def handle_endtag(self, tag):
        if tag == "figure":
            self.take = None

    def handle_data(self, data):
        if self.take:
            self.take["text"] += data

    def files(self, name):
        return {number: "|".join(take["files"]) for number, take in self.rows[name].items()}
