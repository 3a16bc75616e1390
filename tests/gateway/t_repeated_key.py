"""A vendor's error that repeats our key is stored, logged and forwarded without it."""

import json
import subprocess
import unittest
import uuid

from harness import sandbox as v
from harness.testcase import TestCase

KEY = "sk-" + uuid.uuid4().hex
SAID = f"The key {KEY} is suspended."
HIDDEN = SAID.replace(KEY, "*" * len(KEY))
ERROR = {"error": {"message": SAID}}
KINDS = {"k_chat": "mistral", "k_held": "mistral", "k_gemini": "gemini", "k_polled": "replicate"}
FREE = "gateway { free = {'GET /voices'} }"


def delta(text):
    return f"data: {json.dumps({'choices': [{'delta': {'content': text}}]})}\n\n"


def event(body):
    return f"data: {json.dumps(body)}\n\n"


def pieces(text, size=7):
    return (text[at : at + size].encode() for at in range(0, len(text), size))


class RepeatedKey(TestCase):
    @classmethod
    def setUpClass(cls):
        secret = v.SANDBOX / "secrets/repeated"
        v.run("cp", "-p", v.SANDBOX / "secrets/openai", secret)
        secret.write_text(KEY)
        kinds = (v.kind(name, like, f"/{name}", FREE, "model = 'a'") for name, like in KINDS.items())
        v.configure(*(text.replace("key = openai", "key = repeated") for text in kinds))
        cls.log = (v.SANDBOX / "gateway.log").open("w")
        cls.addClassCleanup(cls.log.close)
        cls.gateway = v.Gateway(stderr=cls.log)
        cls.addClassCleanup(cls.gateway.stop)

    def chat(self):
        return self.gateway.call("/k_chat/chat/completions", {"model": "a", "user": uuid.uuid4().hex})

    def assert_nowhere(self):
        """The database's files have each row that was ever committed, in their log."""
        words = "grep", "-rlF", "-D", "skip", "--exclude-dir=secrets", KEY[3:], v.SANDBOX.parent
        self.assertEqual(subprocess.run(words, capture_output=True, text=True, check=False).stdout, "")

    def test_errors_at_the_gateway(self):
        body = json.dumps(ERROR)
        for title, status, headers, text in [
            ("a failure", 400, v.JSON | {"x-detail": SAID}, body),
            ("under a 200", 200, v.JSON, body),
            ("a stream", 200, v.SSE, delta("a") + event(ERROR)),
            ("a named event", 200, v.SSE, f"event: error\r\ndata: {SAID}\r\n\r\n"),
            ("a long stream", 200, v.SSE, delta("a" * 99) * 999 + event(ERROR)),
            ("an unfinished event", 200, v.SSE, event(ERROR).strip()),
        ]:
            for is_paid in True, False:
                with self.subTest(title, is_paid=is_paid):
                    v.script((status, headers, pieces(text, 7 if len(text) < 999 else 9999)))
                    response = self.chat() if is_paid else self.gateway.call("/k_chat/voices")
                    self.assertEqual(response.body.decode(), text.replace(SAID, HIDDEN))
                    self.assertNotIn(KEY, str(response.headers))
                    if is_paid:
                        v.ended(response)
        v.script((200, v.JSON, pieces(json.dumps([ERROR]))))
        response = self.gateway.call("/k_gemini/models/a:streamGenerateContent", {})
        self.assertEqual(json.loads(response.body)[0]["error"]["message"], HIDDEN)
        v.ended(response)
        self.assert_nowhere()

    def test_errors_of_ordered_tasks(self):
        v.server.poll = lambda _: (200, v.JSON, {"status": "failed", "error": SAID})
        for kind, reply, status in [
            ("k_chat", (500, {}, SAID), "OUTCOME_UNKNOWN"),
            ("k_chat", (500, {}, SAID + " " * 99999 + SAID), "OUTCOME_UNKNOWN"),
            ("k_chat", (200, v.JSON, {"message": SAID}), "OUTCOME_UNKNOWN"),
            ("k_polled", (201, v.JSON, {"id": "p", "status": "starting"}), "FAILED"),
            ("k_held", (403, v.JSON, ERROR), "PENDING"),
        ]:
            with self.subTest(kind, status=status):
                v.script(reply)
                task = v.sql(f"SELECT payonce.enqueue('{kind}', '{{}}')")
                query = f"""SELECT 1 FROM payonce.generation_task t WHERE id = {task} AND status = '{status}'
                    AND strpos(t::text, 'is suspended') > 0"""
                v.wait(lambda query=query: v.sql(query))
        v.sql(f"SELECT payonce.cancel({task})")
        self.assert_nowhere()

    def test_successes_keep_their_bytes(self):
        """It runs last, since these responses are stored."""
        whole = json.dumps({"choices": [{"finish_reason": "stop", "message": {"content": SAID}}]})
        for headers, text in (v.JSON, whole), (v.SSE, delta(SAID) + "data: [DONE]\n\n"):
            for call in self.chat, lambda: self.gateway.call("/k_chat/voices"):
                v.script(lambda _, headers=headers, text=text: (200, headers, pieces(text)))
                response = call()
                self.assertEqual((response.status, response.body.decode()), (200, text))


if __name__ == "__main__":
    v.start()
    unittest.main(verbosity=2)
