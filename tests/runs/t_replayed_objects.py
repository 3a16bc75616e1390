"""What a rerun has replayed can be asked about, after the vendor has forgotten it."""

import itertools
import json
import re
import threading
import unittest

from harness import run_rig
from harness.account import finish, finish_both
from harness.testcase import TestCase
from mocks.server import Scripted

JSON, KEYS = {"Content-Type": "application/json"}, ["GEMINI_API_KEY", "REPLICATE_API_TOKEN", "OPENAI_API_KEY"]
SEND = """
import json, os, sys, urllib.error, urllib.request
def send(url, body=None, method=None, key=os.environ["PAYONCE_KEY"], **headers):
    headers = {name.replace("_", "-"): value for name, value in headers.items()} | {"Content-Type": "application/json"}
    return urllib.request.urlopen(urllib.request.Request(
        url, body and json.dumps(body).encode(), headers | {"Authorization": "Bearer " + key}, method=method))
"""
CLIPS = (
    SEND
    + """
base = os.environ["GOOGLE_GEMINI_BASE_URL"]
for clip in sys.argv[1]:
    to = send(base + "/upload/v1beta/files", {"file": {}}, X_Goog_Upload_Command="start").headers["x-goog-upload-url"]
    file = json.load(send(to, clip, X_Goog_Upload_Command="upload, finalize", X_Goog_Upload_Offset="0"))["file"]
    url = f"{base}/v1beta/{file['name']}"
    while file["state"] != "ACTIVE" and "hurry" not in sys.argv:
        file = json.load(send(url))
    for question in open("questions").read():
        print(send(base + "/v1beta/models/gemini-2.5-flash:generateContent", {"contents": [file["uri"], question]}).read())
    if "delete" in sys.argv:
        send(url, method="DELETE")
        try:
            sys.exit(send(url).status)
        except urllib.error.HTTPError:
            pass
"""
)
STORE = (
    SEND
    + """
url = os.environ["OPENAI_BASE_URL"] + "/vector_stores"
url += "/" + json.load(send(url, {"name": sys.argv[1]}))["id"]
for _ in range(int(sys.argv[2])):
    print(send(url).read(), send(url + "/files?limit=5").read())
"""
)
RESULTS = (
    SEND
    + """
base = os.environ["OPENAI_BASE_URL"]
batch = json.load(send(base + "/batches", {"endpoint": "/v1/responses"}))["id"]
url = base + "/files/" + json.load(send(f"{base}/batches/{batch}"))["output_file_id"]
print(send(url + "/content").read(), send(url, method="DELETE").status)
"""
)
STREAMS = (
    SEND
    + """
for base, key in (os.environ["REPLICATE_BASE_URL"], os.environ["PAYONCE_KEY"]), (os.environ["VENDOR"], "made-up-replicate"):
    for shape in "plain", "terse", "below", "waited":
        made = json.load(send(base + "/v1/models/a/b/predictions", {"input": {"prompt": shape}, "stream": True}, key=key))
        print(shape, [line for line in urllib.request.urlopen(made["urls"]["stream"]) if b"gen" in line], flush=True)
"""
)


class Vendor(Scripted):
    def __init__(self):
        super().__init__(None)
        self.gate, self.objects, self.numbers, self.charges = threading.Event(), {}, itertools.count(), 0
        self.streamed = set()

    def make(self, text=""):
        self.objects[name := f"gen{next(self.numbers)}x"] = text
        return name

    def file(self, name, state):
        return {"name": f"files/{name}", "uri": f"{self.url}/v1beta/files/{name}", "state": state}

    def prediction(self, name, is_done):
        url, shape = f"{self.url}/v1/predictions/{name}", self.objects[name]
        urls = {"get": url, "stream": f"{url}/stream" if shape == "below" else f"{self.url}/v1/streams/{name}"}
        return {"id": name, "status": "succeeded" if is_done else "starting", "output": [name] if is_done else None} | (
            {} if is_done and shape == "terse" else {"urls": urls}
        )

    def respond(self, request):
        path, command = request.path, request.headers.get("X-Goog-Upload-Command")
        name = (re.findall(r"gen\d+x", path + request.body.decode()) or [None])[0]
        if name and name not in self.objects:
            return (
                403 if "v1beta" in path else 404,
                JSON,
                {
                    "error": {
                        "code": 403,
                        "status": "PERMISSION_DENIED",
                        "message": f"You do not have permission to access the File {name} or it may not exist.",
                    }
                },
            )
        if command == "start":
            return (
                200,
                {"x-goog-upload-url": f"{self.url}{path}?upload_id=u{next(self.numbers)}&upload_protocol=resumable"},
                "",
            )
        if path.endswith("/content"):
            return 200, {"Content-Type": "application/octet-stream"}, f'{{"a": "{name}"}}\n{{"b": 2}}\n'
        if "/stream" in path:
            self.streamed.add(name)
            return (
                200,
                {"Content-Type": "text/event-stream"},
                f"event: output\ndata: {name}\n\nevent: done\ndata: {{}}\n\n",
            )
        return 200, JSON, {"file": self.file(self.make(), "PROCESSING")} if command else self.answer(request, name)

    def answer(self, request, name):
        path = request.path
        self.charges += request.method == "POST"
        if request.method == "DELETE":
            del self.objects[name]
        elif ":generateContent" in path:
            return {
                "candidates": [{"content": {"parts": [{"text": f"answer {self.charges}"}]}, "finishReason": "STOP"}]
            }
        elif path.endswith("/predictions"):
            return self.prediction(self.make(shape := json.loads(request.body)["input"]["prompt"]), shape == "waited")
        elif "/predictions/" in path:
            return self.prediction(name, name in self.streamed)
        elif "/batches" in path:
            return (
                {"status": "completed", "output_file_id": self.objects[name]}
                if name
                else {"id": self.make(self.make())}
            )
        elif "/vector_stores" in path:
            return (
                {"status": self.objects[name], "path": path}
                if name
                else {"id": self.make(json.loads(request.body)["name"])}
            )
        return self.file(name, "ACTIVE")


class Recalled(TestCase):
    def go(self, program, *words, status=0, more=(), bought=None):
        before = vendor.charges
        (site.top / "program.py").write_text(program)
        out, self.err = finish_both(
            site.start_run(self.id(), "python3", "program.py", *words, more=more, keys=KEYS), status
        )
        self.assertEqual(vendor.charges - before, bought or 0, self.err)
        return out

    def check_clips(self, *words):
        (site.top / "questions").write_text("q")
        first = self.go(CLIPS, "ab", *words, bought=2)
        vendor.objects.clear()
        self.assertTrue(self.go(CLIPS, "abc", *words, bought=1).startswith(first))
        self.assertNotRegex(self.err, "--redo|refused")
        vendor.objects.clear()
        (site.top / "questions").write_text("qr")
        self.go(CLIPS, "abc", *words, status=1)
        self.assertIn("which buys 3 calls", self.err)
        expected = vendor.charges + 6
        for _ in range(2):
            finish(site.start("sh", "-c", run_rig.advised(self.err, "--redo"), keys=KEYS))
            self.assertEqual(vendor.charges, expected)

    def test_uploads_that_have_expired(self):
        self.check_clips()

    def test_uploads_that_the_program_deletes(self):
        self.check_clips("delete")

    def test_an_upload_without_a_saved_status(self):
        """Release 0.8 saved none."""
        (site.top / "questions").write_text("q")
        first = self.go(CLIPS, "a", "hurry", bought=1)
        vendor.objects.clear()
        self.assertEqual(self.go(CLIPS, "a"), first)

    def test_another_object_and_its_parts(self):
        first = self.go(STORE, "completed", 1, bought=1)
        vendor.objects.clear()
        for more in [], ["--replay-only"]:
            self.assertEqual(self.go(STORE, "completed", 1, more=more), first)

    def test_an_unfinished_status_is_repeated_but_no_poll_is_endless(self):
        for status, most in ("in_progress", 3), ("brewing", 30):
            first = self.go(STORE, status, 1, bought=1)
            vendor.objects.clear()
            self.assertEqual(self.go(STORE, status, 1), first)
            self.assertIn("got what this run last saw", self.err)
            self.assertLessEqual(self.go(STORE, status, 100, status=1).count("\n"), most)
            self.assertNotIn("--redo", self.err)
            task = re.search(r"replace task (\d+)", self.err)[1]
            for bought in 1, 0:
                self.go(STORE, status, 1, more=["--redo", task], bought=bought)

    def test_the_results_of_a_batch_that_the_program_deletes(self):
        first = self.go(RESULTS, bought=1)
        for _ in range(2):
            self.assertEqual(self.go(RESULTS), first)
            vendor.objects.clear()

    def test_streams(self):
        """The polls are as rare as after a long stream, and the vendor forgets its jobs when the command ends."""
        settings = site.settings.read_text()
        self.addCleanup(site.settings.write_text, settings)
        site.settings.write_text(settings + "provider replicate { poll { interval = 5 } }\n")
        first = self.go(STREAMS, bought=8)
        vendor.objects.clear()
        self.assertEqual(self.go(STREAMS), first)
        self.assertNotIn("refused", self.err)


if __name__ == "__main__":
    vendor = Vendor()
    with run_rig.RunRig(vendor) as site:
        unittest.main(warnings="ignore")
