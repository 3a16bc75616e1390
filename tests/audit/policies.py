"""The audit's installation: budgets, retention and a standing decision, all at once."""

import itertools
import json
import pathlib
import random
import socket
import subprocess
import time
from typing import Any

import application
import callbacks
from harness import installation, processes
from harness.history import describe, tag_in
from mocks.batch_apis import Batch, Batches, Reply
from mocks.server import Server
from mocks.tls_vendor import Generation, VendorHandler

CONTENT_DAYS, TASK_DAYS = 20, 90
DECIDED_KIND = "claude"
# Every fifth seed has a synchronous standby and lossless_failover.
LOSSLESS_SEEDS = 5
# A capped call uses all its output tokens, at gpt-4o's list price.
CAPPED_TOKENS = 1000
CAPPED_PRICE = (9 * 2.5 + CAPPED_TOKENS * 10) / 1e6
# A request whose worker was killed is bought again only after its timeout.
DECIDED_TIMEOUT = 12
REFUSAL = "this request is always refused"
# The kind "moving" changes between these at each reload, so the two hosts often disagree.
VENDORS = (
    'provider = replicate  model = "black-forest-labs/flux-dev"',
    'provider = openai_image  model = "gpt-image-1-mini"',
)
# The first steps of pairs have a vendor of their own.  Each kind is like one of KINDS, but for its model.
FRAIL_KINDS = {
    "frail-picture": ("picture", "black-forest-labs/flux-1.1-pro"),
    "frail-claude": (DECIDED_KIND, "claude-haiku-4-5"),
}
# The models of which each charge has the same amount.
PRICES = {
    "black-forest-labs/flux-schnell": 0.003,
    "black-forest-labs/flux-dev": 0.025,
    "black-forest-labs/flux-1.1-pro": 0.04,
}

# A row's line, with its task's number for the bill.
BATCH_LINES = {
    "openai_chat": '{"custom_id":"{own}", "body":{"+":"{input}", "model":"{model}", "task":"{task}"}}',
    "anthropic": '{"custom_id":"{own}", "params":{"+":"{input}", "model":"{model}", "task":"{task}"}}',
}


class BilledBatches(Batches):
    """Rows are billed at the create, and most batches meet with some trouble."""

    def __init__(self, vendor: Any) -> None:
        super().__init__(self.bill)
        self.vendor = vendor
        self.fates = itertools.cycle(["lose", "expire", "", "full", "late", "omit", ""])

    def create(self, api: str, order: dict[str, Any], headers: Any) -> Reply:
        self.plans.append(next(self.fates))
        reply = super().create(api, order, headers)
        for batch in self.all.values():
            self.look(batch)
        return reply

    def bill(self, path: str, request: dict[str, Any], batch: Batch) -> dict[str, Any]:
        made, history = Generation(next(self.vendor.numbers), path, request), self.vendor.history
        history.add(
            "charge",
            id=made.id,
            content=describe(made.text),
            tag=made.tag,
            host=batch.headers["x-api-key"] or batch.headers["Authorization"].split()[1],
            task=int(request["task"]),
        )
        history.add("responded", id=made.id)
        if batch.plan == "omit" and tag_in(batch.lines[0].decode()) == made.tag:
            history.add("dropped", tag=made.tag)
        if batch.api == "openai":
            return dict(VendorHandler.completion(None, made))
        return {
            "stop_reason": "end_turn",
            "content": [{"type": "text", "text": made.text}],
            "usage": {"input_tokens": 9, "output_tokens": 4},
        }


class PolicyHandler(VendorHandler):
    """The word "refused" gets Anthropic's free 500, or an unexplained 403.

    A request with "withheld" is billed and loses its response once its step has been replaced.
    """

    server: Any

    def do_POST(self) -> None:
        self.data = super().body()
        if self.server.batches.serve(self, self.data):
            return None
        if b" withheld" in self.data:
            history, tag = self.server.history, tag_in(self.data.decode())
            history.add("withholding", tag=tag)
            processes.wait(lambda: any(event["tag"] == tag for event in history.of("unwanted")), "the redo")
        if b" refused" not in self.data:
            return super().do_POST()
        self.server.history.add(
            "rejection", tag=tag_in(self.data.decode()), task=int(self.headers["X-Task"]), message=REFUSAL
        )
        status = 500 if self.path.endswith("/messages") else 403
        return self.reply(
            status, json.dumps({"type": "error", "error": {"type": "api_error", "message": REFUSAL}}).encode()
        )

    def do_GET(self) -> None:
        if self.path == callbacks.KEY_PATH:
            self.reply(200, callbacks.KEY_RESPONSE)
        elif not self.server.batches.serve(self, b""):
            super().do_GET()

    do_DELETE = do_GET

    def completion(self, made: Any) -> dict[str, Any]:
        whole: dict[str, Any] = super().completion(made)
        if made.request.get("max_tokens") == CAPPED_TOKENS:
            whole["usage"] = {"prompt_tokens": 9, "completion_tokens": CAPPED_TOKENS}
        return whole

    def body(self) -> bytes:
        return self.data


class FrailHandler(PolicyHandler):
    """It keeps no connection open, so an outage stops each new request before it is sent."""

    def end_headers(self) -> None:
        self.send_header("Connection", "close")
        super().end_headers()

    def fails(self, tag: str | None) -> bool:
        """Gives a share of the requests an error page, or lets all hang.  A paid one has been billed by now."""
        frail = self.server.frail
        wait = frail.hangs_until - time.monotonic()
        if wait <= 0 and random.random() >= frail.failing_share:
            return False
        if tag:
            self.server.history.add("dropped", tag=tag)
        if wait > 0:
            # The decided kind buys again at its timeout, which is right only if the vendor is done by then.
            time.sleep(min(wait, DECIDED_TIMEOUT / 3) if self.path.endswith("/messages") else wait)
            self.close_connection = True
        else:
            self.reply(503, b"<html>try again", "text/html")
        return True

    def spoils(self, made: Any) -> bool:
        return self.fails(made.tag)

    def do_GET(self) -> None:
        if not self.fails(None):
            super().do_GET()


class FrailVendor(Server):
    """A second address of the vendor, which can be down alone."""

    def __init__(self, vendor: Any) -> None:
        super().__init__(FrailHandler)
        self.vendor, self.is_down, self.failing_share, self.hangs_until = vendor, False, 0.0, 0.0
        vendor.frail = self
        self.start()

    def serve(self, request: socket.socket, address: Any) -> None:
        if not self.is_down:
            with self.vendor.tls.wrap_socket(request, server_side=True) as connection:
                FrailHandler(connection, address, self.vendor)


class Site(installation.Installation):
    """A release without text batches lacks the other features too, and runs without them."""

    def __init__(self, build: pathlib.Path, addresses: int, seconds: int, seed: int) -> None:
        self.help = subprocess.run(
            [build.resolve() / "payonce", "batch", "--help", "--all"], capture_output=True, check=False, text=True
        ).stdout
        self.is_wide = "--prompt" in self.help
        self.program = (build / "payonce").read_bytes()
        self.has_callbacks = b"payonce.request_poll" in self.program
        self.has_application = b"payonce.purge_customer" in self.program
        self.has_pairs = b"payonce.send_refusal" in self.program
        self.is_lossless = seed % LOSSLESS_SEEDS == 0 and b"lossless_failover" in self.program
        self.secrets = {**self.secrets, "webhook-shop": application.SECRET}
        self.limit = round((4.5 + seconds // 10) * CAPPED_PRICE, 6)
        super().__init__(build, addresses=addresses)
        self.vendor.RequestHandlerClass = PolicyHandler
        self.vendor.batches = BilledBatches(self.vendor)
        self.frail_vendor = FrailVendor(self.vendor)
        self.settings += "".join(map(self.frail_settings, FRAIL_KINDS)) * self.has_pairs

    def frail_settings(self, kind: str) -> str:
        like, model = FRAIL_KINDS[kind]
        decision = 'unknown { by = "ann" }' * (like == DECIDED_KIND)
        timeout = f"timeout = {DECIDED_TIMEOUT}" * (like == DECIDED_KIND)
        find = f"find {{ retry_for = {self.lease} }}" * (like == "picture")
        return f"""
            provider frail_{like} {{ base = "https://{self.frail_vendor.host}/v1"  ca_file = "{self.vendor.certificate}"
                hosts = {{}}  key_hosts = {{"{self.vendor.host}"}}  {find}
                submit {{ {timeout}  header = {{'X-Task: {{task}}'}} }} }}
            kind {kind} {{ provider = frail_{like}  model = "{model}"  {decision}
                concurrency = {installation.CONCURRENCY} }}"""

    def install(self) -> None:
        super().install()
        for like, _ in FRAIL_KINDS.values() if self.has_pairs else ():
            name = installation.KINDS[like][0]
            shipped = (self.top / f"providers/{name}.conf").read_text()
            key = f"key = {name}"
            copy = shipped.replace(f"provider {name} {{", f"provider frail_{like} {{ {key}")
            (self.top / f"providers/frail_{like}.conf").write_text(copy)

    def has(self, way: Any) -> bool:
        return (self.is_wide or not way.is_recent) and way.flag in self.help and way.sql in self.program

    def common_settings(self) -> str:
        settings: str = super().common_settings()
        if not self.is_wide:
            return settings
        for provider, line in BATCH_LINES.items() if "--half-price" in self.help else ():
            settings = settings.replace(
                f"provider {provider} {{",
                f"""provider {provider} {{
                batch {{ line = '{line}'  interval = 0.3  find_for = {self.lease} }}""",
            )
        # The vendor batches have /files.
        settings = settings.replace("provider replicate {", "provider replicate { upload { url = '/photos' }")
        if self.has_callbacks:
            # The vendor takes only the path from this URL.
            address = f'callback {{ address = "{self.vendor.url}" }}'
            settings = settings.replace("provider replicate {", f"provider replicate {{ {address}")
        if self.has_application:
            url = application.receiver(self.history).url
            settings += f'\nwebhook shop {{ url = "{url}"  events = {{job.ended}} }}'
        if self.is_lossless:
            settings += "\nlossless_failover = yes"
        before, name, after = settings.partition("provider anthropic {")
        settings = before + name + after.replace("submit {", f"submit {{ timeout = {DECIDED_TIMEOUT}", 1)
        return (
            settings.replace(
                f"kind {DECIDED_KIND} {{",
                f"""kind {DECIDED_KIND} {{
            unknown {{ by = "ann" }}""",
            )
            + f"""
            retain {{ content = {CONTENT_DAYS}d  tasks = {TASK_DAYS}d }}
            budget all {{ limit = 10000  per = ever }}
            budget capped {{ of = {{"kind:capped"}}  limit = "{self.limit:.6f}"  per = ever }}
            kind capped {{ provider = openai_chat  model = "gpt-4o"
                concurrency = {installation.CONCURRENCY} }}
            kind moving {{ {VENDORS[0]}  concurrency = {installation.CONCURRENCY} }}"""
        )

    def move_kind(self) -> None:
        """Each host follows at its next reload."""
        old, new = VENDORS if VENDORS[0] in self.settings else VENDORS[::-1]
        self.settings: str = self.settings.replace(old, new)

    def facts(self) -> dict[str, Any]:
        """What the verdict must know of these settings."""
        if not self.is_wide:
            return {}
        return {
            "decided": [DECIDED_KIND, "frail-claude"],
            "content_days": CONTENT_DAYS,
            "limit": self.limit,
            "price": CAPPED_PRICE,
            "prices": PRICES if self.has_pairs else {},
        }
