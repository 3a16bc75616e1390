"""The audit's installation: budgets, retention and a standing decision, all at once."""

import json
import pathlib
import subprocess
from typing import Any

from harness import installation
from harness.history import tag_in
from harness.vendor import VendorHandler

CONTENT_DAYS, TASK_DAYS = 20, 90
DECIDED_KIND = "claude"
# A capped call uses all its output tokens, at gpt-4o's list price.
CAPPED_TOKENS = 1000
CAPPED_PRICE = (9 * 2.5 + CAPPED_TOKENS * 10) / 1e6
# A request whose worker was killed is bought again only after its timeout.
DECIDED_TIMEOUT = 12
REFUSAL = "this request is always refused"


class PolicyHandler(VendorHandler):
    """The word "refused" gets Anthropic's free 500, or an unexplained 403."""

    server: Any

    def do_POST(self) -> None:
        self.data = super().body()
        if b" refused" not in self.data:
            return super().do_POST()
        self.server.history.add("rejection", tag=tag_in(self.data.decode()),
                                task=int(self.headers["X-Task"]), message=REFUSAL)
        status = 500 if self.path.endswith("/messages") else 403
        return self.reply(status, json.dumps({"type": "error", "error": {
            "type": "api_error", "message": REFUSAL}}).encode())

    def completion(self, made: Any) -> dict[str, Any]:
        whole: dict[str, Any] = super().completion(made)
        if made.request.get("max_tokens") == CAPPED_TOKENS:
            whole["usage"] = {"prompt_tokens": 9, "completion_tokens": CAPPED_TOKENS}
        return whole

    def body(self) -> bytes:
        return self.data


class Site(installation.Installation):
    """A release without text batches lacks the other features too, and runs without them."""

    def __init__(self, build: pathlib.Path, addresses: int, seconds: int) -> None:
        self.is_wide = b"--prompt" in subprocess.run(
            [build.resolve() / "payonce", "batch", "--help"], capture_output=True, check=False).stdout
        self.limit = round((4.5 + seconds // 10) * CAPPED_PRICE, 6)
        super().__init__(build, addresses=addresses)
        self.vendor.RequestHandlerClass = PolicyHandler

    def common_settings(self) -> str:
        settings: str = super().common_settings()
        if not self.is_wide:
            return settings
        before, name, after = settings.partition("provider anthropic {")
        settings = before + name + after.replace("submit {", f"submit {{ timeout = {DECIDED_TIMEOUT}", 1)
        return settings.replace(f"kind {DECIDED_KIND} {{", f"""kind {DECIDED_KIND} {{
            unknown {{ by = "ann" }}""") + f"""
            retain {{ content = {CONTENT_DAYS}d  tasks = {TASK_DAYS}d }}
            budget all {{ limit = 10000  per = ever }}
            budget capped {{ of = {{"kind:capped"}}  limit = "{self.limit:.6f}"  per = ever }}
            kind capped {{ provider = openai_chat  model = "gpt-4o"
                concurrency = {installation.CONCURRENCY} }}"""

    def facts(self) -> dict[str, Any]:
        """What the verdict must know of these settings."""
        return {"decided": [DECIDED_KIND], "content_days": CONTENT_DAYS, "limit": self.limit,
                "price": CAPPED_PRICE} if self.is_wide else {}
