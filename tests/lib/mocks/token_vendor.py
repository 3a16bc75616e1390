"""A vendor of text that bills the most output that each request allows.

It serves the chat and response APIs of OpenAI, Anthropic and Google, and refuses a maximum that
they would.  An answer is cut if its prompt has the word "long".  A prompt with "brief" uses ten
tokens, and one with "uncounted" has no usage.  While the gate is closed, responses wait.
"""

import itertools
import json
import threading
from typing import Any

from mocks.server import Request, Scripted

JSON = {"Content-Type": "application/json"}
# The most output tokens, and the dollars for a million of input and of output.
MODELS = {
    "claude-opus-5-5": (128000, 4, 20),
    "gpt-6.1-sol": (128000, 2, 10),
    "gpt-4o-mini": (16384, 0.15, 0.6),
    "gemini-2.5-flash": (65536, 0.3, 2.5),
}
INPUT_TOKENS = 10


def maximum(path: str, body: dict[str, Any]) -> int | None:
    if path.endswith("/chat/completions"):
        return body.get("max_completion_tokens") or body.get("max_tokens")
    if path.endswith("/responses"):
        return body.get("max_output_tokens")
    config = body.get("generationConfig") or body.get("generation_config") or {}
    return body.get("max_tokens") or config.get("maxOutputTokens") or config.get("max_output_tokens")


def is_valid(path: str, body: dict[str, Any], most: int) -> bool:
    tokens = maximum(path, body) or most
    if "max_tokens" in body and (body.get("model") == "gpt-6.1-sol" or "max_completion_tokens" in body):
        return False
    if "generationConfig" in body and "generation_config" in body:
        return False
    return body.get("thinking", {}).get("budget_tokens", 0) < tokens <= most


def answer(path: str, name: str, model: str, tokens: int, is_cut: bool) -> dict[str, Any]:
    head, usage = {"id": name, "model": model}, {"input_tokens": INPUT_TOKENS, "output_tokens": tokens}
    if path.endswith("/messages"):
        return head | {
            "type": "message",
            "role": "assistant",
            "content": [{"type": "text", "text": name}],
            "stop_reason": "max_tokens" if is_cut else "end_turn",
            "usage": usage | {"cache_read_input_tokens": 1000},
        }
    if path.endswith("/responses"):
        text = {"type": "output_text", "text": name, "annotations": []}
        return head | {
            "object": "response",
            "created_at": 1,
            "status": "incomplete" if is_cut else "completed",
            "incomplete_details": {"reason": "max_output_tokens"} if is_cut else None,
            "output": [{"type": "message", "id": "m", "role": "assistant", "content": [text]}],
            "usage": usage,
        }
    if path.endswith("/completions"):
        message = {"role": "assistant", "content": name}
        return head | {
            "choices": [{"index": 0, "message": message, "finish_reason": "length" if is_cut else "stop"}],
            "usage": {"prompt_tokens": INPUT_TOKENS, "completion_tokens": tokens},
        }
    if path.endswith("/interactions"):
        return head | {
            "status": "incomplete" if is_cut else "completed",
            "steps": [{"type": "model_output", "content": [{"type": "text", "text": name}]}],
            "usage": {"total_input_tokens": INPUT_TOKENS, "total_output_tokens": tokens},
        }
    return {
        "candidates": [{"finishReason": "MAX_TOKENS" if is_cut else "STOP", "content": {"parts": [{"text": name}]}}],
        "usageMetadata": {"promptTokenCount": INPUT_TOKENS, "candidatesTokenCount": tokens},
    }


def message_events(message: dict[str, Any]) -> list[bytes]:
    events = [
        {"type": "message_start", "message": message | {"content": [], "stop_reason": None}},
        {"type": "content_block_start", "index": 0, "content_block": {"type": "text", "text": ""}},
        {"type": "content_block_delta", "index": 0, "delta": {"type": "text_delta", "text": message["id"]}},
        {"type": "content_block_stop", "index": 0},
        {"type": "message_delta", "delta": {"stop_reason": message["stop_reason"]}, "usage": message["usage"]},
        {"type": "message_stop"},
    ]
    return [f"event: {event['type']}\ndata: {json.dumps(event)}\n\n".encode() for event in events]


class TokenVendor(Scripted):
    """`posts` has the bytes of each paid request, and `errors` the (status, error) for the next ones."""

    def __init__(self) -> None:
        super().__init__(None)
        self.gate, self.numbers = threading.Event(), itertools.count(1000)
        self.reset()

    def reset(self) -> None:
        self.gate.set()
        self.posts: list[bytes] = []
        self.bills: list[float] = []
        self.errors: list[tuple[int, dict[str, str]] | None] = []

    def respond(self, request: Request) -> tuple[int, dict[str, str], Any]:
        if request.method != "POST":
            return 200, JSON, {}
        self.posts.append(request.body)
        if self.errors and (error := self.errors.pop(0)):
            return error[0], JSON, {"error": error[1]}
        body, path = json.loads(request.body), request.path.partition("?")[0]
        model = body.get("model") or path.rpartition("/")[2].partition(":")[0]
        most, price_in, price_out = MODELS.get(model, (4096, 0, 0))
        if not is_valid(path, body, most):
            return 400, JSON, {"error": {"type": "invalid_request_error", "message": "invalid maximum"}}
        tokens = 10 if b"brief" in request.body else maximum(path, body) or most
        self.bills.append((INPUT_TOKENS * price_in + tokens * price_out) / 1e6)
        self.gate.wait()
        reply = answer(path, f"gen{next(self.numbers)}x", model, tokens, b"long" in request.body)
        if b"uncounted" in request.body:
            del reply["usage"]
        if body.get("stream"):
            return 200, {"Content-Type": "text/event-stream"}, iter(message_events(reply))
        return 200, JSON, reply
