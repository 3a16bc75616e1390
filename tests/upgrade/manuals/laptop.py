"""An empty home with one release on its PATH, which records the effects of each command."""

import json
import os
import re

from harness import home, processes
from harness.account import finish
from harness.history import tag_in
from mocks.batch_apis import Batches
from mocks.billing_vendor import CHAT_USAGE, BillingHandler

from . import effects

# It asks each line of the file "prompts", and retries once after an error.
PROGRAM = """import json, os, urllib.request as http
for prompt in open("prompts").read().splitlines():
    request = http.Request(os.environ["OPENAI_BASE_URL"] + "/chat/completions", json.dumps({
        "model": "gpt-4o-mini", "max_tokens": 1000, "messages": [{"role": "user", "content": prompt}]}).encode(),
        {"Authorization": "Bearer " + os.environ["OPENAI_API_KEY"], "Content-Type": "application/json"})
    try:
        http.urlopen(request).read()
    except http.HTTPError:
        http.urlopen(request).read()
"""


def completion(request):
    """It depends only on the request, so that both releases get the same."""
    text = f"about {tag_in(json.dumps(request))}"
    if "response_format" in request:
        is_number = "integer" in json.dumps(request["response_format"])
        text = json.dumps({"team": "tech", "urgency": 2 if is_number else "high"})
    return {
        "object": "chat.completion",
        "model": request["model"],
        "usage": CHAT_USAGE,
        "choices": [{"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": text}}],
    }


class Vendor(BillingHandler):
    def serves_batches(self):
        return self.path.startswith(("/v1/files", "/v1/batches")) and self.server.batches.serve(self, super().body())

    def body(self):
        data = super().body()
        self.server.note(self.path + self.headers.get("OpenAI-Project", ""), json.loads(data))
        return data

    def chat(self):
        self.respond(completion(self.ask) | {"id": self.id})

    def do_POST(self):
        if not self.serves_batches():
            super().do_POST()

    def do_GET(self):
        if not self.serves_batches():
            self.reply(200, {"data": [], "has_more": False, "status": self.headers["Authorization"]})

    do_DELETE = do_GET


class Laptop(home.Home):
    def __init__(self, machine):
        super().__init__(binaries=home.programs(machine.build, machine.sources))
        self.effects, self.purchases, self.steps = machine.effects, [], 0
        self.vendor.RequestHandlerClass, self.vendor.note = Vendor, self.note
        self.vendor.batches = Batches(self.answer_row)
        (processes.directory(self.dir / "bin") / "python").symlink_to("/usr/bin/python3")
        self.environment["PATH"] += f":{self.dir}/bin"
        self.write("evaluate.py", PROGRAM)

    def note(self, path, request):
        """The metadata has the task's own id."""
        self.purchases.append(f"buys {path} {json.dumps(request | {'metadata': 'metadata' in request})}")

    def answer_row(self, path, request, _):
        self.note(f"at half price {path}", request)
        return completion(request)

    def files(self):
        """The user's files and the saved results.  Listings and texts count with their content."""
        found = set()
        for parent, _, names in os.walk(self.dir):
            for name in names:
                path = os.path.relpath(f"{parent}/{name}", self.dir)
                if "/artifacts/" in path:
                    found.add(path[path.index("artifacts/") :])
                elif not re.search(r"(^|/)\.|^state/", path):
                    # The sentence that explains a wait is no interface.
                    data = re.sub(rb'budget [^"\n]*', b"", (self.dir / path).read_bytes())
                    found.add(f"{path} {data}" if path.endswith((".csv", ".txt", "answers.jsonl")) else path)
        return found

    def do(self, script, buys=0, status=0, **variables):
        """Returns the output.  Where `buys` or `status` is None, only the comparison checks it."""
        before, self.purchases = self.files(), []
        process = self.start("bash", "-c", script, **variables)
        output = finish(process, None)
        self.await_stop()
        assert status in (None, process.returncode) and buys in (None, len(self.purchases)), (
            f"{script}\nexit {process.returncode}, {self.purchases}\n{output}"
        )
        after = self.files()
        self.steps += 1
        self.effects += [
            f"{self.steps}. {script.strip()}: {effect}"
            for effect in (
                f"exit {process.returncode}",
                *self.purchases,
                *(effects.of_output(output) or ["prints no JSON"]),
                *(f"writes {name}" for name in after - before),
                *(f"deletes {name}" for name in before - after),
            )
        ]
        return output
