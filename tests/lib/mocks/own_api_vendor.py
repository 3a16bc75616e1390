"""The vendor of doc/OWN-API.md on loopback, and an admin at the console."""

import base64
import json
import pathlib
import re
import threading
import urllib.parse
import urllib.request

from mocks.server import Scripted

GUIDE = pathlib.Path(__file__).resolve().parents[3] / "doc/OWN-API.md"
KEY = "made-up-acme-key"
# The quoted and the billed cents, and the type of the file.
MODELS = {"sketch": (4, 6, "image/png"), "motion": (40, 55, "video/mp4"), "voice": (2, 2, "audio/wav")}


class Acme(Scripted):
    """Jobs run while `is_slow`.  It responds to a purchase when `gate` is open."""

    def __init__(self):
        super().__init__(self.answer)
        self.bill, self.files, self.is_slow = [], {}, False
        self.canceled, self.has_expired = set(), False
        self.gate, self.lock = threading.Event(), threading.Lock()
        self.gate.set()

    def guide(self):
        return GUIDE.read_text().replace("https://api.acme.example", self.url)

    def state(self, name, job):
        if name in self.canceled:
            return {"status": "canceled", "billed_cents": 20}
        if self.is_slow:
            return {"status": "running", "percent": 40}
        if job.get("prompt") == "FILTER":
            return {"status": "failed", "error": "content filter"}
        if self.has_expired and job.get("image", "").startswith(self.url):
            return {"status": "failed", "error": "the image's link has expired"}
        cents = MODELS[job["model"]][1] * job.get("seconds", 5) // 5
        return {"status": "ready", "url": f"{self.url}/files/{name}", "billed_cents": cents}

    def answer(self, request):
        _, path, *rest = request.path.split("/")
        job = {f"job_{n}": job for n, job in enumerate(self.bill, 1)}.get("".join(rest))
        if path == "files":
            return 200, {"Content-Type": MODELS[job["model"]][2]}, self.files.get(job["model"], b"\x89PNG\r\n\x1a\n")
        status, body = 200, {}
        if request.headers["Authorization"] != f"Bearer {KEY}":
            status, body = 401, {"error": "unknown key"}
        elif path == "quotes":
            body = {"cents": MODELS[json.loads(request.body)["model"]][0]}
        elif request.method == "POST" and b"REJECT" in request.body:
            status, body = 422, {"error": "the prompt is too long"}
        elif request.method == "POST":
            with self.lock:
                self.bill.append(json.loads(request.body))
                body = {"id": f"job_{len(self.bill)}"}
            self.gate.wait()
        elif job and request.method == "DELETE" and not self.is_slow:
            status = 409
        elif job:
            if request.method == "DELETE":
                self.canceled.add(rest[0])
            body = self.state(rest[0], job)
        elif path != "account":
            status, body = 404, {"error": "no such <b>job</b>"}
        return status, {"Content-Type": "application/json"}, body


class Console:
    def __init__(self, port, password):
        self.url = f"http://127.0.0.1:{port}"
        self.headers = {"Authorization": "Basic " + base64.b64encode(f"admin:{password}".encode()).decode()}

    def page(self, path="/", form=None):
        request = urllib.request.Request(self.url + path, form and urllib.parse.urlencode(form).encode(), self.headers)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=120) as response:
            return response.read().decode()

    def confirm(self, form):
        page = self.page()
        assert all(f'name="{name}"' in page for name in form), page
        return self.page("/confirm", form | {"token": re.search(r'name="token" value="(\w+)"', page)[1]})

    def enter_id(self, task, request_id):
        field = re.search(rf'name="(found-{task}\.1\b.*?)"', self.page())[1]
        page = self.confirm({"action": "found", field: request_id})
        assert f"<code>{request_id}</code>" in page, page
        page = self.page("/decide", dict(re.findall(r'type="hidden" name="(.*?)" value="(.*?)"', page), note="seen"))
        assert "1 task decided" in page, page
