"""The batch rig with a kind for each API of mocks/text_vendor.py."""

import collections
import csv
import json

from harness.batch_rig import BatchRig
from mocks.text_vendor import TextHandler

PROVIDERS = {
    "chat": "openai_chat",
    "responses": "openai",
    "claude": "anthropic",
    "gemini": "gemini",
    "local": "openai_compatible",
    "embed": "openai_embeddings",
    "deep": "deepseek",
    "mistral": "mistral",
    "fast": "groq",
    "bedrock": "bedrock_converse",
}


class TextRig(BatchRig):
    def __init__(self, kinds=""):
        super().__init__()
        self.vendor.RequestHandlerClass, self.times = TextHandler, collections.Counter()
        with open(self.dir / "loopback.conf", "a") as conf:
            for kind, provider in PROVIDERS.items():
                if provider == "groq":  # BatchRig has that section, for --real-money groq
                    conf.write('provider groq_too { like = groq base = "' + self.base + '" key = fal }\n')
                    provider = "groq_too"
                else:
                    conf.write(f'provider {provider} {{ base = "{self.base}" key = fal }}\n')
                conf.write(f'kind {kind} {{ provider = {provider} model = "gpt-4o" concurrency = 8 }}\n')
            conf.write(f'provider anthropic_batch {{ base = "{self.base}" key = fal }}\n{kinds}')

    def batch(self, kind, rows, out, *args, status=0):
        """rows is a text, or a file's bytes."""
        self.write("rows", rows)
        self.bought.clear()
        return self.verb("batch", kind, "rows", "--out", out, "--yes", *args, status=status)

    def prompts(self):
        return sorted(request["messages"][-1]["content"] for request in self.bought)

    def answers(self, out, delimiter=","):
        with open(self.dir / out / "answers.csv", encoding="utf-8-sig", newline="") as f:
            return list(csv.reader(f, delimiter=delimiter))

    def typed(self, out):
        return [json.loads(s) for s in (self.dir / out / "answers.jsonl").read_bytes().splitlines()]
