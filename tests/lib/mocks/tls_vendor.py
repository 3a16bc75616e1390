"""A TLS vendor on loopback that bills each request to its tag, and an object store.

It serves the APIs of OpenAI (chat, images), Anthropic (messages) and Replicate (predictions).
Each result contains the request's tag and the number of its charge.  A prompt is a tag and
optional words: "takes=SECONDS" sets the generation time, and "invalid" gets a free 400.
With "flaky=N", the first N predictions of that prompt fail, and cost nothing.
"pad=N:" must be followed by padding(N).
An uploaded photo may have the tag and the words instead; "unlucky" in it loses the response.
"""

import base64
import collections
import datetime
import itertools
import json
import random
import re
import select
import ssl
import subprocess
import threading
import time
import urllib.parse
import uuid

from harness.history import describe, tag_in
from mocks.server import Handler, Server

PNG = b"\x89PNG\r\n\x1a\n"


def padding(size):
    return random.Random(size).randbytes(size // 2).hex()


class Generation:
    def __init__(self, number, path, request, photo=""):
        self.id, self.request, self.created = f"gen{number}x", request, time.time()
        self.model = request.get("model") or "/".join(path.split("/")[3:5])
        prompt = json.dumps(request) + photo
        self.tag = tag_in(prompt)
        self.seconds = float((re.findall(r"takes=([\d.]+)", prompt) or [0])[0])
        self.words = [f"{self.tag} ", "is ", "charge ", f"{number}."]
        self.text = "".join(self.words)
        self.file = PNG + self.text.encode() * 200
        self.failures = int((re.findall(r"flaky=(\d+)", prompt) or [0])[0])
        self.has_failed = False


class VendorHandler(Handler):
    def handle(self):
        self.handle_one_request()
        while not self.close_connection and self.await_request():
            self.handle_one_request()

    def await_request(self):
        """False if the vendor closes the idle connection.

        For one round trip the client does not know, and what it sends then is discarded.
        """
        idle = select.poll()  # select() fails for descriptors above 1023
        idle.register(self.connection, select.POLLIN)
        if idle.poll(1000 * self.server.keep_alive):
            return True
        time.sleep(self.server.round_trip)
        return False

    def upload(self):
        url = f"{self.server.url}/v1/files/{uuid.uuid4()}"
        self.server.uploads[url] = self.body().partition(PNG)[2].partition(b"\r\n")[0].decode()
        self.reply(201, {"urls": {"get": url}})

    def spoils(self, made):
        """Whether it has ended this billed request without its response."""
        return False

    def do_POST(self):
        if self.path == "/v1/photos":
            return self.upload()
        request, vendor = json.loads(self.body() or "{}"), self.server
        time.sleep(vendor.round_trip / 2)
        if self.path.endswith("/cancel"):
            return self.reply(409, {"detail": "it cannot be canceled"})
        respond, content = next(api[1:] for api in APIS if self.path.endswith(api[0]))
        photo = vendor.uploads.get(request.get("input", {}).get("image"), "")
        made = Generation(next(vendor.numbers), self.path, request, photo)
        sender = self.headers["x-api-key"] or self.headers["Authorization"].split()[1]
        facts = {"tag": made.tag, "host": sender, "task": int(self.headers["X-Task"])}
        for size, text in re.findall(r"pad=(\d+):(\w*)", json.dumps(request)):
            if text != padding(int(size)):
                vendor.history.add("crash", host=sender, detail=f"{made.tag} arrived damaged")
        if "invalid" in json.dumps(request):
            vendor.history.add("rejection", **facts)
            return self.reply(
                400,
                {
                    "type": "error",
                    "detail": "invalid",
                    "error": {"type": "invalid_request_error", "message": "invalid"},
                },
            )
        made.has_failed = made.failures > 0 and next(vendor.tries[request["input"]["prompt"]]) < made.failures
        if made.has_failed:
            vendor.history.add("free_failure", id=made.id, **facts)
        else:
            vendor.history.add(
                "charge", id=made.id, model=made.model, content=describe(getattr(made, content)), **facts
            )
        vendor.generations[made.id] = made
        try:
            is_lost = " withheld" in json.dumps(request) or " unlucky" in photo
            if is_lost or vendor.responses_to_drop.acquire(blocking=False):
                vendor.history.add("dropped", tag=made.tag)
                self.close_connection = True
            elif not self.spoils(made):
                respond(self, made)
        finally:
            vendor.history.add("responded", id=made.id)

    def do_GET(self):
        vendor, url = self.server, urllib.parse.urlsplit(self.path)
        time.sleep(vendor.round_trip)
        made = vendor.generations.get(url.path.rpartition("/")[2].removesuffix(".png"))
        everything = list(vendor.generations.values())
        if vendor.reads_to_fail.acquire(blocking=False):
            self.reply(503, b"<html>try again", "text/html")
        elif url.path.endswith(("/completions", "/predictions")) and "Authorization" not in self.headers:
            self.reply(401, {"error": {"message": "no key"}})
        elif url.path == "/v1/predictions":
            self.reply(200, {"next": None, "results": [self.prediction(g) for g in everything if "input" in g.request]})
        elif url.path == "/v1/chat/completions":
            own = dict(urllib.parse.parse_qsl(url.query))["metadata[payonce]"]
            self.reply(
                200,
                {
                    "has_more": False,
                    "data": [self.completion(g) for g in everything if g.request.get("metadata") == {"payonce": own}],
                },
            )
        elif made is None:
            self.reply(404, {"detail": "not found"})
        elif url.path.startswith("/files/"):
            self.reply(200, made.file, "image/png")
        elif url.path.startswith("/v1/predictions/"):
            self.reply(200, self.prediction(made))
        else:
            self.reply(200, self.completion(made))

    def reply_later(self, made, body):
        time.sleep(made.seconds)
        self.reply(200, body)

    def stream(self, made, events):
        self.send_response_only(200)
        self.send_header("Content-Type", "text/event-stream")
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        for event in events:
            time.sleep(made.seconds / len(events))
            name = f"event: {event['type']}\n" if "type" in event else ""
            data = f"{name}data: {event if event == '[DONE]' else json.dumps(event)}\n\n".encode()
            self.wfile.write(b"%x\r\n%s\r\n" % (len(data), data))
        self.wfile.write(b"0\r\n\r\n")

    def completion(self, made):
        return {
            "id": made.id,
            "object": "chat.completion",
            "created": int(made.created),
            "model": made.model,
            "metadata": made.request.get("metadata"),
            "choices": [{"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": made.text}}],
            "usage": {"prompt_tokens": 9, "completion_tokens": 4, "total_tokens": 13},
        }

    def chat(self, made):
        if not made.request.get("stream"):
            return self.reply_later(made, self.completion(made))
        head = {"id": made.id, "object": "chat.completion.chunk", "model": made.model}
        choices = [{"delta": {"content": word}, "finish_reason": None} for word in made.words]
        choices.append({"delta": {}, "finish_reason": "stop"})
        self.stream(made, [head | {"choices": [{"index": 0} | c]} for c in choices] + ["[DONE]"])

    def message(self, made):
        whole = {
            "id": made.id,
            "type": "message",
            "role": "assistant",
            "stop_reason": "end_turn",
            "model": made.model,
            "content": [{"type": "text", "text": made.text}],
            "usage": {"input_tokens": 9, "output_tokens": 4},
        }
        if not made.request.get("stream"):
            return self.reply_later(made, whole)
        self.stream(
            made,
            [
                {"type": "message_start", "message": whole | {"content": [], "stop_reason": None}},
                {"type": "content_block_start", "index": 0, "content_block": {"type": "text", "text": ""}},
                *(
                    {"type": "content_block_delta", "index": 0, "delta": {"type": "text_delta", "text": word}}
                    for word in made.words
                ),
                {"type": "content_block_stop", "index": 0},
                {"type": "message_delta", "delta": {"stop_reason": "end_turn"}, "usage": {"output_tokens": 4}},
                {"type": "message_stop"},
            ],
        )

    def image(self, made):
        self.reply_later(
            made, {"created": int(made.created), "data": [{"b64_json": base64.b64encode(made.file).decode()}]}
        )

    def prediction(self, made):
        is_done = time.time() > made.created + made.seconds
        url = f"{self.server.url}/v1/predictions/{made.id}"
        failure = {"status": "failed", "output": None, "error": "out of memory"} if is_done and made.has_failed else {}
        return {
            "id": made.id,
            "model": made.model,
            "input": made.request["input"],
            "created_at": datetime.datetime.fromtimestamp(made.created, datetime.UTC).isoformat(),
            "status": "succeeded" if is_done else "processing",
            "output": f"{self.server.url}/files/{made.id}.png" if is_done else None,
            "urls": {"get": url, "cancel": url + "/cancel"},
        } | failure

    def predict(self, made):
        self.reply(201, self.prediction(made) | {"status": "starting", "output": None, "error": None})


# The end of the path, the method that responds, and which form of the result it delivers.
APIS = [
    ("/chat/completions", VendorHandler.chat, "text"),
    ("/messages", VendorHandler.message, "text"),
    ("/images/generations", VendorHandler.image, "file"),
    ("/predictions", VendorHandler.predict, "file"),
]


class Vendor(Server):
    """A host's API key is its name, so the bill shows who sent each request."""

    def __init__(self, top, history):
        super().__init__(VendorHandler)
        self.history, self.generations, self.numbers = history, {}, itertools.count(1)
        self.url = f"https://127.0.0.1:{self.server_port}"
        self.is_down = False  # New connections fail before the TLS handshake.
        self.uploads = {}
        self.tries = collections.defaultdict(itertools.count)
        self.round_trip = 0
        self.keep_alive = 60
        self.responses_to_drop = threading.Semaphore(0)
        self.reads_to_fail = threading.Semaphore(0)
        self.certificate, key = top / "vendor.crt", top / "vendor.key"
        subprocess.run(
            [
                "openssl",
                "req",
                "-x509",
                "-newkey",
                "ed25519",
                "-nodes",
                "-subj",
                "/CN=vendor",
                "-addext",
                "subjectAltName=IP:127.0.0.1",
                "-keyout",
                key,
                "-out",
                self.certificate,
            ],
            check=True,
            capture_output=True,
        )
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(self.certificate, key)
        self.start()

    def serve(self, request, address):
        time.sleep(2 * self.round_trip)
        if not self.is_down:
            with self.tls.wrap_socket(request, server_side=True) as connection:
                super().serve(connection, address)


class StoreHandler(Handler):
    def refuse(self, status, code):
        self.reply(status, f"<Error><Code>{code}</Code><Message>No.</Message></Error>".encode(), "application/xml")

    def do_PUT(self):
        data = self.body()
        if refusal := self.server.refusal(self):
            return self.refuse(*refusal)
        if self.headers["If-None-Match"] and self.path in self.server.objects:
            return self.refuse(412, "PreconditionFailed")
        self.server.objects[self.path] = data
        self.reply(200, b"")

    def do_GET(self):
        data = self.server.objects.get(self.path)
        if refusal := self.server.refusal(self):
            self.refuse(*refusal)
        elif data is None:
            self.refuse(404, "NoSuchKey")
        elif self.headers["Range"] == "bytes=0-0" and self.server.has_ranges:
            self.send(206, {"Content-Range": f"bytes 0-0/{len(data)}"} | self.server.headers, data[:1])
        else:
            self.reply(200, data, "application/octet-stream")

    def do_DELETE(self):
        self.server.objects.pop(self.path, None)
        self.reply(200, b"")


class Store(Server):
    """One S3 bucket in memory.  It does not check signatures."""

    def __init__(self):
        super().__init__(StoreHandler)
        self.objects, self.url = {}, f"http://127.0.0.1:{self.server_port}/bucket"
        self.refusal = lambda _: None  # Or a status and a code, for a PUT or GET.
        self.has_ranges, self.headers = True, {}
        self.start()
