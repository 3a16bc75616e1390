"""A vendor on loopback that can fail at each step, and writes its bill to the history.

It serves chat and vendor batches as OpenAI, Anthropic and Gemini do, the jobs of job_apis.py,
and background responses as OpenAI does, whose streams break after the first event.
A request names its tag after "row:", and each answer names the tag and the number of its charge.

It is harsh: it bills the most that a request allows, also for its tools, and forget() drops finished jobs and background
responses.  Vendor batches and stored chat completions stay, as they do for weeks at real vendors.
"""

import collections
import dataclasses
import datetime
import itertools
import json
import re
import socket
import struct
import threading
import time
import urllib.parse

from mocks import job_apis
from mocks.batch_apis import Batches
from mocks.server import Handler, Server
from mocks.text_vendor import respond

MESSAGE = "the gremlins are at work"
KEY, OTHER_KEY = "made-up:first-key", "made-up:other-key"
ROTATED_KEY = "made-up:rotated-key"  # of the same account as KEY
KEYS = KEY, OTHER_KEY, ROTATED_KEY
TOKENS = 1000
# What an answer of TOKENS, or a job, costs at full price.
PRICES = {"gpt-4o": 0.01, "claude-sonnet-4-5": 0.015, "gemini-2.5-flash": 0.0025} | job_apis.PRICES
# The length of an answer whose request has no limit.  Anthropic requires one.
MOST_TOKENS = {"gpt-4o": 16384, "gemini-2.5-flash": 65536}
# The vendor counts five input tokens, and one more for each FILLER, at these prices.
FILLER = "rule "
INPUT_PRICES = {"gpt-4o": 2.5e-6, "claude-sonnet-4-5": 3e-6, "gemini-2.5-flash": 0.3e-6}
SNAPSHOT = "gpt-4o-2024-11-20"  # another model at the same prices
PRICES[SNAPSHOT], INPUT_PRICES[SNAPSHOT] = PRICES["gpt-4o"], INPUT_PRICES["gpt-4o"]
# A request with tools gets two searches, which have no discount.  Gemini 2.5 bills them as one.
SEARCH_FEES = {"claude-sonnet-4-5": 0.02, "gemini-2.5-flash": 0.035}
PAGE = "<!DOCTYPE html><html><body>Welcome to the guest network</body></html>"
STEPS = {
    "portal": r"\w+ /portal",
    "key-check": r"GET .*/(models|models/pricing|account|operations|generations/tasks)(\?.*)?$",
    "object": r"(GET|POST) /v1/(conversations|vector_stores)",
    "upload-data": r"(POST|PUT) /upload/v1beta/files\?upload_id",
    "upload": r"POST (/v1|/upload/v1beta)/files$",
    "cancel": r"(POST|PUT) .*[/:]cancel$",
    "submit": r"POST (/fal/fal-ai/.*|.*(/chat/completions|/messages|/responses|/batches|enerateContent"
    r"|/predictions|/tasks|:predictLongRunning))$",
    "look-up": r"GET .*/(chat/completions|batches|by-endpoint)\?",
    "download": r"GET .*(/content|/results|:download\?.*|\.mp4)$",
    "events": r"GET .*/status/stream",
    "poll": r"(GET .*(/(batches|responses|predictions|tasks)/\w+|/status)|POST .*:fetchPredictOperation)$",
    "result": r"GET .*/(requests|completions)/\w+$",
    "remove": r"DELETE ",
}
READS = "events", "poll", "result", "download"
RESPONSES = "401", "403", "404", "429", "500", "html", "redirect", "reset"
# A submit that gets one of these has been accepted; the others come from in front of the vendor.
AFTER_PURCHASE = "500", "reset"
ERROR_TYPES = {
    401: "authentication_error",
    403: "permission_error",
    404: "not_found_error",
    429: "rate_limit_error",
    500: "api_error",
}


@dataclasses.dataclass
class Order:
    """One accepted submit: a call, a job or a vendor batch."""

    id: str
    key: str
    tags: list
    model: str
    request: dict
    batch: object = None
    result: object = None
    is_canceled: bool = False
    is_gone: bool = False
    is_filtered: bool = False
    expires: bool = False  # a job or a background response
    is_collected: bool = False
    is_hindered: bool = False  # payonce had no chance to collect it, so the user returns before it expires
    created: float = dataclasses.field(default_factory=time.time)


def tags_in(text):
    return re.findall(r"row:([\w/]+)", text)


def longest_answer(model, request):
    stated = re.search(r'"max_?(?:completion_|output_?)?tokens": (\d+)', json.dumps(request), re.IGNORECASE)
    return int(stated[1]) if stated else MOST_TOKENS[model]


class Requests(Handler):
    def do_GET(self):
        vendor, body = self.server, self.body()
        line = f"{self.command} {self.path}"
        step = next((name for name, pattern in STEPS.items() if re.match(pattern, line)), "unknown")
        # The check that ends a hold also asks for the paid URL, without a key.
        if step == "unknown" and not self.key() and re.match(STEPS["submit"], line.replace("GET ", "POST ", 1)):
            step = "url-check"
        bad = vendor.admit(step, line, body)
        with vendor.lock:
            order = vendor.order_in(self.path + body.decode("latin-1") * (step == "poll"))
            if order and (bad or not vendor.shows(order, self.key()) or self.key() not in (None, *KEYS)):
                order.is_hindered = True
            if order and step in READS and (bad == "404" or (not bad and vendor.lacks(order, step))):
                vendor.history.add("denial", order=order.id)
            # A search for one call by our own id is answered like a poll of that call.
            for sought in vendor.sought_by(self.path) if bad == "404" else ():
                vendor.history.add("denial", order=sought.id)
            if not bad or (step == "submit" and bad in AFTER_PURCHASE):
                reply = vendor.route(self, step, order, body)
            vendor.history.add(
                "request",
                step=step,
                line=line,
                bad=bad,
                key=self.key(),
                server=vendor.name,
                tags=order.tags if order else tags_in(body.decode("latin-1")),
            )
        if bad:
            self.fail(bad)
        else:
            self.send(reply[0], {"Content-Type": "application/json"} | reply[1], reply[2])

    do_POST = do_PUT = do_DELETE = do_GET

    def key(self):
        text = self.headers["x-api-key"] or self.headers["x-goog-api-key"] or self.headers["Authorization"]
        return text and text.split()[-1]

    def fail(self, response):
        if response == "reset":
            self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.close_connection = True
            self.connection.close()
        elif response == "html":
            self.reply(200, PAGE, "text/html")
        elif response == "redirect":
            self.send(302, {"Location": f"http://{self.headers['Host']}/portal"}, b"")
        elif response == "no-model":
            self.reply(404, self.error(404, f"{MESSAGE}, and the model does not exist"))
        elif response == "no-quota":
            self.reply(429, self.error(429, f"{MESSAGE}, limit: 0, model: any"))
        else:
            self.reply(int(response), self.error(int(response), MESSAGE))

    def error(self, status, message):
        if self.path.startswith("/fal/"):
            return {"error" if status == 429 else "detail": message}
        return {"type": "error", "error": {"type": ERROR_TYPES[status], "code": status, "message": message}}


class Vendor(Server):
    def __init__(self, history, name="vendor", first_number=1):
        super().__init__(Requests)
        self.name, self.history, self.lock = name, history, threading.Condition()
        self.orders, self.numbers = {}, itertools.count(first_number)
        self.copies = itertools.count(1)
        self.batches = Batches(self.answer_row)
        self.troubles = {}  # the response that each step gets
        self.failures = collections.Counter()  # of each request, since the troubles began
        self.most_failures = None  # later requests wait, which keeps the user's view as it is
        self.is_slow = False  # nothing finishes
        self.hangs = 0  # so many chat calls get no response until the vendor recovers
        self.recoveries = 0
        self.delay, self.open_calls = 0, 0  # the seconds that a chat call takes, and how many are under way
        self.is_lagging = False  # lists are empty
        self.filters = 0  # so many jobs end without a result, at no cost
        # A run adopts a key for the vendor whose origin it is sent to, so OpenAI has a port of its own.
        self.openai = Server(Requests)
        self.openai.serve, self.openai.shutdown_request = self.serve, self.shutdown_request
        self.openai.start()
        self.start()

    def shutdown_request(self, request):
        """Without the orderly shutdown, which would precede a reset."""
        request.close()

    def is_healthy(self):
        return not (self.troubles or self.is_slow or self.is_lagging)

    def change(self, **state):
        with self.lock:
            vars(self).update(state)
            self.batches.is_held = self.is_slow
            if not self.is_slow:
                for order in self.orders.values():
                    self.finish(order)
            self.lock.notify_all()

    def recover(self):
        self.change(
            troubles={},
            failures=collections.Counter(),
            most_failures=None,
            is_slow=False,
            is_lagging=False,
            hangs=0,
            delay=0,
            filters=0,
            recoveries=self.recoveries + 1,
        )

    def admit(self, step, line, body):
        """The bad response that the request gets, if any."""
        same = line if step in (*READS, "look-up", "cancel") else (step, *tags_in(body.decode("latin-1"))[:1])
        with self.lock:
            self.lock.wait_for(lambda: step not in self.troubles or self.failures[same] != self.most_failures)
            self.failures[same] += step in self.troubles
            return self.troubles.get(step)

    def order_in(self, path):
        found = re.search(r"(?:/batch_|/batches/b|/files/out|/files/err)(\d+)", path)
        name = f"batch{found[1]}" if found else (re.findall(r"/(gen\d+)", path) or [None])[0]
        return self.orders.get(name)

    def sought_by(self, path):
        own = dict(urllib.parse.parse_qsl(path.partition("?")[2])).get("metadata[payonce]")
        return [order for order in self.orders.values() if order.request.get("metadata") == {"payonce": own}]

    def lacks(self, order, step):
        """A vendor batch outlasts its files."""
        return order.is_gone and (step == "download" or not order.batch)

    def open_jobs(self):
        """Those that payonce has yet to collect."""
        return [
            order
            for order in list(self.orders.values())
            if order.expires and not (order.is_collected or order.is_canceled or order.is_gone)
        ]

    def finish_jobs(self):
        with self.lock:
            for order in self.open_jobs():
                self.finish(order)

    def spare_jobs(self):
        """Nothing of payonce runs that could collect them."""
        for order in self.open_jobs():
            order.is_hindered = True

    def forget(self):
        """Time passes between two starts."""
        with self.lock:
            for order in self.orders.values():
                if (
                    order.expires
                    and order.result
                    and not order.is_gone
                    and (order.is_collected or not order.is_hindered)
                ):
                    order.is_gone = True
                    self.history.add("forgotten", order=order.id)

    def accept(self, order, is_findable, is_hung=False):
        self.orders[order.id] = order
        order.is_hindered = "submit" in self.troubles
        self.history.add(
            "order",
            order=order.id,
            tags=order.tags,
            is_half=bool(order.batch),
            is_open=self.is_slow,
            is_reachable=is_findable or not ("submit" in self.troubles or is_hung),
        )

    def charge(self, order, tag, tokens_in=5, tokens_out=TOKENS, fee=0):
        answer = f"answer to {tag} #{next(self.numbers)}"
        price = PRICES[order.model] * tokens_out / TOKENS + tokens_in * INPUT_PRICES.get(order.model, 0)
        self.history.add(
            "charge",
            order=order.id,
            tag=tag,
            answer=answer,
            server=self.name,
            is_open=tokens_out != TOKENS or order.model in job_apis.OPEN or fee > 0,
            price=price / (2 if order.batch else 1) + fee,
        )
        return answer

    def speak(self, order, path, tag, request):
        tokens_in, tokens_out = 5 + json.dumps(request).count(FILLER), longest_answer(order.model, request)
        fee = SEARCH_FEES[order.model] if request.get("tools") else 0
        response = respond(path, self.charge(order, tag, tokens_in, tokens_out, fee), "", 0) | {"model": order.model}
        if tag.startswith("large"):
            response["padding"] = "x" * (8 << 20)
        if path.endswith("/chat/completions"):
            return response | {
                "id": order.id,
                "metadata": order.request.get("metadata"),
                "usage": {"prompt_tokens": tokens_in, "completion_tokens": tokens_out},
            }
        if path.endswith("/messages"):
            return response | {
                "usage": {
                    "input_tokens": tokens_in,
                    "output_tokens": tokens_out,
                    "server_tool_use": {"web_search_requests": 2 if fee else 0},
                }
            }
        if fee:
            response["candidates"][0]["groundingMetadata"] = {"webSearchQueries": ["one", "two"]}
        return response | {"usageMetadata": {"promptTokenCount": tokens_in, "candidatesTokenCount": tokens_out}}

    def answer_row(self, path, request, batch):
        return self.speak(self.orders[f"batch{batch.number}"], path, tags_in(json.dumps(request))[0], request)

    def finish(self, order):
        if order.batch:
            self.batches.look(order.batch)
        elif order.model in job_apis.PRICES and not (order.result or order.is_canceled):
            order.is_filtered, self.filters = self.filters > 0, max(0, self.filters - 1)
            if order.is_filtered:
                self.history.add("waived", order=order.id)
            order.result = "filtered" if order.is_filtered else self.charge(order, order.tags[0])

    def expire_batches(self):
        """Open vendor batches reach their time limit, when only every other row has run."""
        with self.lock:
            for order in self.orders.values():
                if order.batch and order.batch.state == "open":
                    self.batches.end(order.batch, "expired")
                    if not order.batch.output:
                        self.history.add("gone", order=order.id)

    def delete_results(self):
        with self.lock:
            for order in self.orders.values():
                order.is_gone = True
                self.history.add("gone", order=order.id)

    def age(self, seconds):
        for order in self.orders.values():
            (order.batch or order).created -= seconds

    def route(self, handler, step, order, body):
        key = handler.key()
        if step == "portal":
            return 200, {"Content-Type": "text/html"}, PAGE
        if key not in KEYS and step != "upload-data" and not handler.path.endswith(".mp4"):
            return 401, {}, handler.error(401, "this key is wrong")
        if step == "key-check":
            return 200, {}, {"data": []}
        if step == "object":
            return 200, {}, {"id": f"object{next(self.numbers)}" if body else handler.path.rpartition("/")[2]}
        if order and order.is_gone and "/predictions/" in handler.path:
            return job_apis.prediction(order, self.url)
        if step == "unknown" or (order and (self.lacks(order, step) or not self.shows(order, key))):
            return 404, {}, handler.error(404, "there is no such thing")
        if step == "look-up":
            return self.look_up(handler, key)
        if step == "cancel" and order:
            self.history.add("canceled", order=order.id)
        if api := job_apis.APIS.get(handler.path.split("/")[1]):
            return api(order or self.create_job(handler, body), step, self.url)
        if "/responses" in handler.path:
            if order:
                order.is_collected = True
            return (200, {}, order.result) if order else self.create_response(handler, json.loads(body))
        if step == "result":
            return 200, {}, order.result
        if step == "submit" and not re.search("batch", handler.path):
            return self.chat(handler, json.loads(body))
        return self.serve_batch(handler, body)

    def shows(self, order, key):
        """The other key is that of another account, which cannot see the first one's orders."""
        return key != OTHER_KEY or order.key == OTHER_KEY

    def chat(self, handler, request):
        order = Order(
            f"gen{next(self.numbers)}", handler.key(), tags_in(json.dumps(request)), request["model"], request
        )
        if order.tags[0].endswith("/"):  # Equal requests are numbered as they arrive.
            order.tags[0] += str(next(self.copies))
        is_hung, self.hangs, recoveries = self.hangs > 0, max(0, self.hangs - 1), self.recoveries
        self.accept(order, "metadata" in request, is_hung)
        order.result = self.speak(order, handler.path, order.tags[0], request)
        self.open_calls += 1
        self.lock.wait_for(lambda: not self.delay, self.delay)
        self.open_calls -= 1
        self.lock.wait_for(lambda: not self.is_slow and (not is_hung or self.recoveries > recoveries))
        return 200, {}, order.result

    def create_response(self, handler, request):
        order = Order(
            f"gen{next(self.numbers)}",
            handler.key(),
            tags_in(request["input"]),
            request["model"],
            request,
            expires=bool(request.get("background")),
        )
        tokens = longest_answer(order.model, request)
        self.accept(order, False)
        begun = {"id": order.id, "object": "response", "model": order.model, "status": "in_progress", "output": []}
        text = {"type": "output_text", "text": self.charge(order, order.tags[0], 5, tokens), "annotations": []}
        order.result = begun | {
            "status": "completed",
            "usage": {"input_tokens": 5, "output_tokens": tokens},
            "output": [{"type": "message", "id": f"msg_{order.id}", "role": "assistant", "content": [text]}],
        }
        if not request.get("stream"):
            return 200, {}, order.result
        event = json.dumps({"type": "response.created", "response": begun})
        return 200, {"Content-Type": "text/event-stream"}, iter([f"data: {event}\n\n".encode(), None])

    def serve_batch(self, handler, body):
        known = set(self.batches.all)
        reply = self.batches.route(handler.command, handler.path, handler.headers, body, self.url)
        for batch in (self.batches.all[name] for name in set(self.batches.all) - known):
            text = b"".join(batch.lines).decode()
            model = next(name for name in PRICES if name in handler.path + text)
            self.accept(Order(f"batch{batch.number}", handler.key(), tags_in(text), model, {}, batch), True)
        return reply

    def look_up(self, handler, key):
        listed = []
        for order in self.orders.values():
            is_denied = self.is_lagging or self.lacks(order, "look-up")
            if is_denied and order.key == key:
                self.history.add("denial", order=order.id)
            listed += [order] * (not is_denied and self.shows(order, key))
            if order.batch:
                order.batch.plan = "" if order in listed else "unlisted"
        if "/batches" in handler.path:
            return self.serve_batch(handler, b"")
        if handler.path.startswith("/fal/"):
            return (
                200,
                {},
                {
                    "has_more": False,
                    "items": [
                        {
                            "request_id": order.id,
                            "endpoint_id": order.model,
                            "json_input": order.request,
                            "sent_at": datetime.datetime.fromtimestamp(order.created, datetime.UTC).isoformat(),
                            "status_code": 200,
                        }
                        for order in listed
                    ],
                },
            )
        return (
            200,
            {},
            {"has_more": False, "data": [order.result for order in self.sought_by(handler.path) if order in listed]},
        )

    def create_job(self, handler, body):
        model = next(name for name in job_apis.PRICES if name in handler.path + body.decode())
        order = Order(
            f"gen{next(self.numbers)}", handler.key(), tags_in(body.decode()), model, json.loads(body), expires=True
        )
        self.accept(order, True)
        if not self.is_slow:
            self.finish(order)
        return order
