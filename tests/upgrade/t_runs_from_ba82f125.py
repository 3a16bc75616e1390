#!/usr/bin/python3 -B
"""What the gateway of 0.4.0 has bought still matches: runs, uploads, keys and undelivered calls."""

import contextlib
import http.client
import json
import pathlib
import re
import signal
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(1, str(HERE.parent / "instance"))

import home  # noqa: E402
from harness import processes  # noqa: E402

CHAT = "/openai/v1/chat/completions"
FORM = '--b\r\nContent-Disposition: form-data; name="file"; filename="a"\r\n\r\nbytes\r\n--b--\r\n'


def chat(words, **more):
    return json.dumps({"model": "gpt-4o-mini", **more,
                       "messages": [{"role": "user", "content": words}]})


# Each has something that only the new identity ignores or counts.
IN_RUN = [
    (CHAT, chat("tag1"), {}), (CHAT, chat("tag1"), {}),
    (CHAT, chat("tag2", prompt_cache_key="a", z={"b": 1, "a": [{"d": 1, "c": 2}]}), {}),
    (CHAT, chat("tag3", stream=True), {"OpenAI-Project": "p", "OpenAI-Beta": "x"}),
    (CHAT, chat("tag4 " + "long " * 9000), {}),
    (CHAT, chat("tag5"), {"Idempotency-Key": "in a run"}),
    ("/openai/v1/files", FORM, {"Content-Type": "multipart/form-data; boundary=b"})]
KEYED = CHAT, chat("tag6", z=1, a=2), {"Idempotency-Key": "outside", "OpenAI-Project": "p"}
UNDELIVERED = CHAT, chat("tag7 held", z=1, a=2), {"OpenAI-Project": "p"}


class Gateway:
    def __init__(self, **variables):
        self.process = user.start("payonce", "gateway", "--real-money", **variables)
        text = home.read_until(self.process, "Ctrl-C")
        self.host = re.search(r"gateway +http://(\S+)/", text)[1]
        processes.wait(self.is_listening, "the gateway")

    def is_listening(self):
        with contextlib.suppress(ConnectionRefusedError):
            return self.call("/run/none/none", None, {}, "GET")
        return False

    def send(self, path, body, headers, method="POST"):
        connection = http.client.HTTPConnection(self.host, timeout=100)
        connection.request(method, path, body, headers | {
            "Authorization": f"Bearer {(user.state / 'gateway.key').read_text()}"})
        return connection

    def call(self, *request):
        with contextlib.closing(self.send(*request)) as connection:
            response = connection.getresponse()
            body = response.read()
        assert response.status < 300, body
        return body

    def attempt(self, name):
        return [self.call(f"/run/night/{name}{path}", *rest) for path, *rest in IN_RUN]

    def stop(self):
        self.process.send_signal(signal.SIGINT)
        self.process.communicate()


build = subprocess.run([HERE / "build-release", "ba82f125"], stdout=subprocess.PIPE, text=True,
                       check=False)
if build.returncode != 0:
    sys.exit(build.returncode)
release, user = pathlib.Path(build.stdout.strip()), home.Home()
try:
    old = Gateway(PATH=f"{home.programs(release, release.parent)}:/usr/bin:/bin")
    bought = [*old.attempt("first"), old.call(*KEYED)]
    user.till.gate.clear()
    with contextlib.closing(old.send(*UNDELIVERED)):
        processes.wait(lambda: "tag7" in user.till.reached, "the call")
    user.till.gate.set()
    processes.wait(lambda: not json.loads(old.call("/run/night/first", None, {}, "GET"))["estimated"],
                   "the bills")
    old.stop()

    new = Gateway()
    assert [*new.attempt("second"), new.call(*KEYED)] == bought
    assert user.till.charges["tag7"][0].encode() in new.call(*UNDELIVERED)
    assert [len(answers) for answers in user.till.charges.values()] == [2, 1, 1, 1, 1, 1, 1]
    task = json.loads(new.call("/run/night/first?settled", None, {}, "GET"))["last_task"]
    new.call(f"/run/night/third?redo={task}", None, {}, "PUT")
    assert [a == b for a, b in zip(new.attempt("third"), bought, strict=False)] == [
        True, True, True, True, True, False, True]
    new.stop()
finally:
    user.close()
print("8 calls and an upload of 0.4.0 match")
