"""Every provider file hands its files to a next step, and is given one.  A new file needs no entry here."""

import base64
import dataclasses
import email
import itertools
import json
import pathlib
import random
import re
import threading
import unittest
import unittest.mock

from harness import postgres, processes
from harness import sandbox as v
from harness.testcase import TestCase
from mocks.sample_vendor import Api, provider_names, setting
from mocks.server import Scripted

LINK = r'https://[^"]+'
PNG = b"\x89PNG\r\n\x1a\n"
STILLS = {"small": PNG + b"a fox" * 200, "large": PNG + random.Random(1).randbytes(6_000_000)}
STILL = {"from": "still", "as": "url"}
NUMBERS = itertools.count()
UPLOADS = {}
# How the samples' files begin, as links or in base64.
FILE = re.compile(r"(https|gs|s3)://|iVBORw0K|AAAAGGZ0|SUQz|QQ==")
# These samples' requests order text, which may come with a file.
TEXT_APIS = {"bedrock_converse", "openai", "openai_chat", "openai_compatible"}


def form(request):
    head = f"Content-Type: {request.headers['Content-Type']}\r\n\r\n".encode()
    parts = email.message_from_bytes(head + request.body).get_payload()
    return {part.get_param("name", header="content-disposition"): part.get_payload(decode=True) for part in parts}


def bucket(request):
    """Serves the stills, and takes uploads as S3 does: without the vendor's key, and with the file last."""
    name = request.path[1:]
    if request.method == "GET":
        return 200, {}, STILLS[name.removesuffix(".png")]
    if request.headers["Authorization"]:
        return 400, {}, ""
    if request.method == "PUT":
        UPLOADS[name] = request.body
    else:
        (_, name), (_, policy), (last, data) = form(request).items()
        assert (policy, last) == (b'a "b"', "file")
        UPLOADS[name.decode()] = data
    return 204, {}, ""


class Vendor(Scripted):
    """One provider's API at an address of its own.  It refuses a step with a "case", and keeps its request."""

    def __init__(self, name):
        super().__init__(None)
        self.api, self.cases = Api(name, self.url), {}
        self.refuses_uploads = False

    def respond(self, request):
        if request.path.endswith(".png"):
            return bucket(request)
        if request.path in ("/uploads", "/files"):
            return self.upload(request)
        if request.headers["X-Worker"]:
            return self.api.poll(request)
        if case := re.search(rb"case-\d+", request.body):
            self.cases[case[0].decode()] = request
            return 418, v.JSON, "{}"
        return self.api.submit(request) if request.method == "POST" else (404, v.JSON, "{}")

    def upload(self, request):
        name = f"upload-{next(NUMBERS)}"
        if self.refuses_uploads:
            return 413, v.JSON, "{}"
        if request.path == "/files":
            UPLOADS[name] = list(form(request).values())[-1]
            return 201, v.JSON, {"id": name, "urls": {"get": name}}
        if self.api.name == "runway":
            assert json.loads(request.body)["filename"].endswith(".png")
            return 200, v.JSON, {"uploadUrl": cdn.url, "fields": {"key": name, "policy": 'a "b"'}, "runwayUri": name}
        return 200, v.JSON, {"upload_url": f"{cdn.url}/{name}", "file_url": name}

    def kind(self):
        name = self.api.name
        more = """submit { rejected = {418} }
            key_check = '/check'  find { url = {} }  cost { url = {} }  callback { use = no }"""
        if setting(name, r"\n\t(quote) \{"):
            more += " upload { url = '/uploads' }  quote { url = '/quote' }  gateway { free = {} }"
        text = v.kind(f"k_{name}", name, "", more, f'model = "{self.api.first("model").text}" models = {{"*"}}')
        return text.replace(v.VENDOR, self.url).replace(" hosts = {}", f' hosts = {{"{cdn.host}"}}')

    def delivers_files(self):
        """A copy of a chat API inherits the rules for files, whether or not its vendor makes any."""
        name = self.api.name
        if setting(name, r"\n\tlike *= (openai_compatible)"):
            return False
        return bool(setting(name, r"\bartifact *= \{[^}]*'(url|base64|files)"))


def ended(task):
    query = "SELECT status, detail, result FROM payonce.generation_task WHERE id = %s AND "
    return processes.wait(lambda: db.try_rows(query + "num_nonnulls(finished_at, parked_at) > 0", task), task)[0]


class Job:
    """A job whose first step has made a file.  Its owner adds further steps one by one."""

    def __init__(self, still):
        self.key, self.steps = f"job-{next(NUMBERS)}", {}
        self.task = self.add("still", still)
        row = ended(self.task)
        assert row["status"] == "SUCCEEDED", row
        self.data = None
        for file in row["result"]["artifacts"][:1]:
            self.link, self.path = file.get("url"), pathlib.Path(file["path"])
            self.data = self.path.read_bytes()

    def add(self, name, step):
        self.steps[name] = step
        job = db.execute("SELECT payonce.enqueue_job(%s, %s)", {"steps": self.steps}, self.key)
        return db.execute("SELECT task_id FROM payonce.job_task WHERE job_id = %s AND name = %s", job, name)

    def age(self, span):
        times = [f"{column} = {column} - interval '{span}'" for column in ("result_at", "finished_at", "fetch_before")]
        db.execute(f"UPDATE payonce.generation_task SET {', '.join(times)} WHERE id = %s", self.task)
        return self

    def feed(self, name, image=STILL):
        """The form in which that vendor gets the whole file."""
        case = f"case-{next(NUMBERS)}"
        row = ended(self.add(case, {"kind": f"k_{name}", "input": {"case": case, "image": image}}))
        request = VENDORS[name].cases.pop(case, None)
        if request is None:
            return row["detail"]
        if "multipart" in request.headers["Content-Type"]:
            return "part" if self.data in form(request).values() else "damaged"
        text, encoded = request.body.decode(), base64.b64encode(self.data).decode()
        if upload := re.search(r'"(upload-\d+)"', text):
            return "upload" if UPLOADS.pop(upload[1]) == self.data else "damaged"
        forms = {f'"{self.link}"': "link", f';base64,{encoded}"': "data", f'"{encoded}"': "base64"}
        return next((word for part, word in forms.items() if part in text), "damaged")


def bought_at(name, size="small", host=None):
    """Buys the provider's sample results until one has a file."""
    api = VENDORS[name].api
    for sample in [sample for sample in api.results() if re.match("done, [1-9]", sample.meaning)]:
        text = re.sub(LINK, f"{(host or cdn).url}/{size}.png", sample.text)
        text = re.sub(r'(?<="b64_json":")[^"]+', base64.b64encode(STILLS[size]).decode(), text)
        api.endings.append(dataclasses.replace(sample, text=text))
        api.gate.release()
        job = Job({"kind": f"k_{name}", "input": json.loads(api.first("request submit").text)})
        if job.data:
            return job
    raise AssertionError(f"{name}.txt has no result with a file")


def without_files(value):
    def is_file(item):
        return isinstance(item, str) and FILE.match(item)

    if isinstance(value, dict):
        return {key: without_files(item) for key, item in value.items() if not is_file(item)}
    return [without_files(item) for item in value if not is_file(item)] if isinstance(value, list) else value


def media_samples(api):
    """Each result that has a file, without that file."""
    for sample in api.results():
        if sample.text.startswith("ID3"):
            yield dataclasses.replace(sample, text="")
        elif sample.text.startswith("{") and without_files(whole := json.loads(sample.text)) != whole:
            yield dataclasses.replace(sample, text=json.dumps(without_files(whole), separators=(",", ":")))


def status_after(name, sample):
    """The status of a task for a media model, once it has ended, is parked, or has polled past the sample."""
    api = VENDORS[name].api
    api.endings.append(sample)
    api.gate = threading.Semaphore(1)
    api.asked.clear()
    model = setting(name, r"media_models *= \{'(.*?)'").replace("*", "m") or None
    task = db.execute(
        "SELECT payonce.enqueue(%s, %s, model => %s)", f"k_{name}", api.first("request submit").text, model
    )
    query = (
        "SELECT status FROM payonce.generation_task WHERE id = %s AND (num_nonnulls(finished_at, parked_at) > 0 OR %s)"
    )
    status = processes.wait(lambda: db.try_rows(query, task, len(api.asked) > 4), name)[0]["status"]
    if status == "SUBMITTED":
        api.ending = api.first("answer poll", "failed")
        ended(task)
    return status


def attach(data):
    return {"from": db.execute("SELECT payonce.attach(decode(%s, 'hex'), 'image/png')", data.hex()), "as": "auto"}


class Files(TestCase):
    def test_each_file_feeds_a_step_fresh_and_expired(self):
        names = [name for name, vendor in VENDORS.items() if vendor.delivers_files()]
        self.assertGreater(len(names), 25)
        for name in names:
            with self.subTest(name):
                job = bought_at(name)
                self.assertEqual(job.feed("fal"), "link" if job.link else "upload")
                self.assertEqual(job.age("31 days").feed("fal"), "upload")

    def test_each_provider_is_fed(self):
        job = bought_at("openai_image")
        expected = dict.fromkeys(VENDORS, "data")
        expected |= {name: "part" for name in VENDORS if setting(name, r"\n\tsubmit \{(?:(?!\n\t\}).)*form *= (yes)")}
        expected |= dict.fromkeys(["fal", "replicate", "replicate_version", "openai"], "upload")
        expected |= dict.fromkeys(["bfl", "kling", "kling_tasks"], "base64")
        self.assertEqual({name: job.feed(name) for name in VENDORS}, expected)

    def test_no_task_succeeds_without_its_file(self):
        cases = [(name, sample) for name, vendor in VENDORS.items() for sample in media_samples(vendor.api)]
        self.assertGreater(len({name for name, _ in cases}), 35)
        succeeded = {name for name, sample in cases if status_after(name, sample) == "SUCCEEDED"}
        self.assertEqual(succeeded, TEXT_APIS)

    def test_fal_gets_uploads_at_any_depth(self):
        job = bought_at("openai_image")
        self.assertEqual(job.feed("fal", [{"frontal_image_url": STILL}]), "upload")
        self.assertEqual(job.feed("fal", [{"reference_image_urls": [attach(job.data)]}]), "upload")
        self.assertEqual(job.feed("openai", [{"content": [{"image_url": STILL}]}]), "data")
        self.assertEqual(bought_at("fal").feed("fal", [{"frontal_image_url": STILL}]), "link")

    def test_a_large_still_between_vendors(self):
        stored = ["upload", "upload", "base64", "upload", "data"]
        for name, age, expected in [
            ("fal", "0", ["link"] * 5),
            ("fal", "8 days", stored),
            ("replicate", "2 hours", stored),
            ("bfl", "15 minutes", stored),
            ("xai", "8 days", ["upload", "upload", "link", "upload", "link"]),
            ("openai_image", "0", stored),
        ]:
            with self.subTest(name, age=age):
                job = bought_at(name, "large").age(age)
                self.assertEqual([job.feed(to) for to in ("fal", "replicate", "kling", "runway", "luma")], expected)

    def test_a_link_at_the_api_goes_only_to_its_own_vendor(self):
        job = bought_at("openrouter", host=VENDORS["openrouter"])
        self.assertEqual([job.feed(to) for to in ("openrouter", "fal", "xai")], ["link", "upload", "data"])
        job.link += "?X-Amz-Signature=00"
        signed = "jsonb_set(result, '{artifacts,0,url}', to_jsonb(%s::text))"
        db.execute(f"UPDATE payonce.generation_task SET result = {signed} WHERE id = %s", job.link, job.task)
        self.assertEqual(job.feed("xai"), "link")

    def test_a_link_at_the_api_that_needs_no_key_goes_to_vendors_without_uploads(self):
        job = bought_at("together", host=VENDORS["together"])
        self.assertEqual([job.feed(to) for to in ("fal", "xai", "dashscope")], ["upload", "link", "link"])

    def test_a_link_of_unknown_lifetime_stays_unless_it_can_be_uploaded(self):
        job = bought_at("xai").age("50 minutes")
        self.assertEqual(job.feed("fal"), "link")
        job.age("11 minutes")
        self.assertEqual([job.feed(to) for to in ("fal", "runway", "xai")], ["upload", "link", "link"])
        with unittest.mock.patch.object(VENDORS["fal"], "refuses_uploads", True):
            self.assertEqual(job.feed("fal"), "link")
            self.assertIn("413", job.feed("fal", STILL | {"as": "upload"}))
        job.path.unlink()
        self.assertEqual(job.feed("fal"), "link")
        self.assertIn("no longer exists", job.feed("fal", STILL | {"as": "upload"}))

    def test_the_file_of_a_local_program(self):
        job = Job({"kind": "paint"})
        self.assertEqual([job.feed(to) for to in ("fal", "kling", "runway")], ["upload", "base64", "data"])

    def test_runway_gets_uploads_by_size_at_any_depth(self):
        for size, expected in ("small", "data"), ("large", "upload"):
            job = bought_at("openai_image", size)
            self.assertEqual(job.feed("runway", [{"uri": STILL, "position": "first"}]), expected)
            self.assertEqual(job.feed("runway", [{"uri": attach(job.data)}]), expected)
            self.assertEqual(job.feed("runway", STILL | {"as": "file"}), "data")


if __name__ == "__main__":
    v.start()
    cdn, db = Scripted(bucket), postgres.Session(v.DATABASE)
    VENDORS = {name: Vendor(name) for name in provider_names()}
    PAINT = """kind paint { command = {"/bin/sh", "-c", 'echo a fox >"$PAYONCE_OUTPUT/a.png"'} }\n"""
    v.configure(PAINT, *(vendor.kind() for vendor in VENDORS.values()))
    unittest.main(warnings="ignore")
