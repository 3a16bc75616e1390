"""The polls, results and streams of a task that has ended, at a vendor that has forgotten it.

These are special cases; t_providers.py has the plain poll of every provider file.
"""

import itertools
import json
import pathlib
import re
import unittest

from harness import sandbox as v
from harness.testcase import TestCase

GONE, BUSY = (404, v.JSON, {"detail": "not found"}), (503, v.JSON, {"detail": "busy"})
OFFLINE = "key_check = '/check'  find { url = {} }  cost { url = {} }  callback { use = no }"
TEXT = [{"type": "message", "id": "m", "content": [{"type": "output_text", "text": "Yes."}]}]
STEPS = [{"type": "model_output", "content": [{"type": "text", "text": "Yes."}]}]
RESPONSES = (
    "/responses",
    {"id": "ID", "status": "queued"},
    "/responses/ID",
    {"id": "ID", "status": "completed", "output": TEXT},
    {"id": "ID", "status": "failed", "error": {"message": "no"}},
)


# The path of an order and its response; the path of a poll, and its response for a result and for a failure.
def make_apis():
    return {
        "replicate": (
            "/models/a/b/predictions",
            {"id": "ID", "status": "starting"},
            "/predictions/ID",
            {"id": "ID", "status": "succeeded", "output": ["a ", "b\nc"]},
            {"id": "ID", "status": "failed", "error": "no"},
        ),
        "openai": RESPONSES,
        "gemini_interactions": (
            "/interactions",
            {"id": "ID", "status": "in_progress"},
            "/interactions/ID",
            {"id": "ID", "status": "completed", "steps": STEPS},
            {"id": "ID", "status": "failed"},
        ),
        "runway": (
            "/text_to_video",
            {"id": "ID"},
            "/tasks/ID",
            {"id": "ID", "status": "SUCCEEDED", "output": [FILE]},
            {"id": "ID", "status": "FAILED", "failure": "no"},
        ),
        "luma": (
            "/generations",
            {"id": "ID"},
            "/generations/ID",
            {"id": "ID", "state": "completed", "assets": {"video": FILE}},
            {"id": "ID", "state": "failed"},
        ),
    }


ORDER = {"model": "m", "input": {"prompt": "a fox"}, "background": True}
numbers = itertools.count(1)


def sse(*events):
    return "".join(f"data: {json.dumps(event)}\n\n" for event in events).encode()


def events_of(response):
    assert (response.status, response.headers["Content-Type"]) == (200, "text/event-stream"), response.body
    return [json.loads(data) for data in re.findall(r"(?m)^data: ({.*)", response.body.decode())]


class Job:
    """One order.  Until it ends, the worker's polls fail."""

    def __init__(self, api, run="", accepted=None, body=ORDER):
        self.api, self.id, self.run, self.body = api, f"job{next(numbers)}x", run, body
        self.path, usual, self.poll_path, self.done, self.failed = self.named(APIS.get(api, FAL))
        v.server.poll = lambda _: BUSY
        v.script(accepted or (200, v.JSON, self.named(usual)))
        self.response = self.call(self.path, body)
        assert self.response.status == 200, self.response.body
        self.task = self.response.headers["x-payonce-task"]

    def named(self, value):
        return json.loads(json.dumps(value).replace("ID", self.id))

    def call(self, path, *args, **options):
        return gateway.call(f"{self.run}/x_{self.api}{path}", *args, **options)

    def poll(self, query=""):
        response = self.call(self.poll_path + query)
        return response.status, json.loads(response.body)

    def end(self, body, result=None):
        """Returns the requests that reach the vendor after it has forgotten the job."""
        v.server.poll = lambda r: result if result and not r.path.endswith("/status") else (200, v.JSON, body)
        self.status = v.ended(self.response)["status"]
        return v.script(GONE)

    def age(self):
        v.sql(f"""SET session_replication_role = replica;
            UPDATE payonce.generation_task SET finished_at = now() - interval '30 days' WHERE id = {self.task}""")

    def rerun(self):
        self.run += "x"
        self.response = self.call(self.path, self.body)
        assert self.response.headers["x-payonce-attached"] == "yes"


FAL = (
    "/a/b",
    {"request_id": "ID"},
    "/a/b/requests/ID/status",
    {"request_id": "ID", "status": "COMPLETED"},
    {"request_id": "ID", "status": "COMPLETED", "error": "no"},
)


class Polls(TestCase):
    def test_another_client_gets_nothing(self):
        job = Job("openai")
        job.end(job.done)
        self.assertEqual(job.call(job.poll_path, headers={"authorization": "Bearer other"}).status, 404)

    def test_a_cancel_is_repeated(self):
        job = Job("openai")
        canceled = {"id": job.id, "status": "cancelled"}
        v.script((200, v.JSON, canceled))
        job.call(f"{job.poll_path}/cancel", {})
        job.end(canceled)
        self.assertEqual((job.status, job.poll()), ("CANCELED", (200, canceled)))
        self.assertEqual(json.loads(job.call(f"{job.poll_path}/cancel", {}).body), canceled)

    def test_fal(self):
        result, invalid = {"text": "Yes."}, {"detail": [{"msg": "no"}]}
        for status, body in (200, result), (422, invalid):
            job = Job("fal")
            asked = job.end(job.done, (status, v.JSON, body))
            response = job.call(job.poll_path.removesuffix("/status"))
            self.assertEqual(
                (response.status, json.loads(response.body), response.headers["x-fal-request-id"]),
                (status, body, job.id),
            )
            for state in job.poll("?logs=1")[1], *events_of(job.call(f"{job.poll_path}/stream")):
                self.assertEqual((state["status"], state["logs"], state["metrics"]), ("COMPLETED", [], {}))
            self.assertEqual(asked, [])
        job = Job("fal")
        job.end(job.failed)
        self.assertEqual(job.poll(), (200, job.failed))
        self.assertIn(b"failed: no", job.call(job.poll_path.removesuffix("/status")).body)

    def test_a_deleted_result_is_relayed(self):
        for run in "", "/run/deleting/1":
            job = Job("openai", run)
            job.end(job.done)
            v.script(lambda r: (200, v.JSON, {}) if r.method == "DELETE" else GONE)
            job.call(job.poll_path, method="DELETE")
            self.assertEqual(job.poll()[0], 404)
        job.rerun()
        self.assertEqual(job.poll(), (200, job.done))
        job.call(job.poll_path, method="DELETE")
        self.assertEqual(job.poll()[0], 404)

    def test_the_vendor_is_asked_first_if_it_may_have_more(self):
        def lose_the_file(job):
            pathlib.Path(
                v.sql(f"SELECT result #>> '{{artifacts,0,path}}' FROM payonce.generation_task WHERE id = {job.task}")
            ).unlink()

        def inherit(job):
            v.sql(f"INSERT INTO payonce.call_result (task_id, is_inherited) VALUES ({job.task}, true)")

        signed = {"assets": {"video": f"{FILE}?signature=1"}}
        for api, run, change, query, more in (
            ("openai", "", id, "?include[]=reasoning.encrypted_content", {}),
            ("runway", "", lose_the_file, "", {}),
            ("luma", "", Job.age, "", signed),
            ("replicate", "/run/inherited/1", inherit, "", {}),
        ):
            with self.subTest(api=api):
                job = Job(api, run)
                job.end(saved := job.done | more)
                change(job)
                self.assertEqual(job.poll(query), (200, saved))
                v.script((200, v.JSON, saved | {"output": None, "assets": None, "status": "succeeded"}))
                self.assertEqual(job.poll(query), (200, saved))
                v.script((200, v.JSON, saved | {"more": 1}))
                self.assertEqual(job.poll(query), (200, saved | {"more": 1}))


class Runs(TestCase):
    def test_a_rerun_gets_the_text_that_was_relayed(self):
        """The worker's poll has another signature, and jsonb sorts the members."""
        job = Job("runway", "/run/signed/1")
        v.script((200, v.JSON, first := {"status": "SUCCEEDED", "output": [f"{FILE}?for=caller"], "id": job.id}))
        job.poll()
        job.end(job.done | {"output": [f"{FILE}?for=worker"]})
        job.rerun()
        self.assertEqual(json.dumps(job.poll()[1]), json.dumps(first))
        job.age()
        self.assertRegex(job.poll()[1]["output"][0], "^data:image/png;base64,")
        v.sql(f"SELECT payonce.purge_content('{{{job.task}}}')")
        self.assertEqual(v.sql(f"SELECT count(*) FROM payonce.call_result WHERE task_id = {job.task}"), "0")
        self.assertEqual(job.poll()[0], 404)


class Streams(TestCase):
    def test_a_polled_result(self):
        for api, member, last in (
            ("openai", "type", "response.completed"),
            ("gemini_interactions", "event_type", "interaction.completed"),
        ):
            job = Job(api)
            asked = job.end(job.done)
            events = events_of(job.call(f"{job.poll_path}?stream=true"))
            self.assertEqual((events[-1][member], asked), (last, []))
            self.assertIn("Yes.", json.dumps([event.get("delta") for event in events]))

    def test_a_stream_is_resumed(self):
        for api, cursor, events in (
            (
                "openai",
                "starting_after=1",
                [
                    {"type": "response.created", "sequence_number": 0, "response": {"id": "r", "status": "queued"}},
                    *({"type": "response.output_text.delta", "sequence_number": n, "delta": "a"} for n in (1, 2)),
                    {
                        "type": "response.completed",
                        "sequence_number": 3,
                        "response": {"id": "r", "status": "completed", "output": TEXT},
                    },
                ],
            ),
            (
                "gemini_interactions",
                "last_event_id=e1",
                [
                    {"event_type": "interaction.created", "interaction": {"id": "i"}},
                    *({"event_type": "step.delta", "event_id": f"e{n}", "delta": {"text": "a"}} for n in (1, 2)),
                    {"event_type": "interaction.completed", "interaction": {"id": "i", "status": "completed"}},
                ],
            ),
        ):
            job = Job(api, accepted=(200, v.SSE, sse(*events)), body=ORDER | {"stream": True})
            asked, path = job.end({}), job.poll_path.replace(job.id, "r" if api == "openai" else "i")
            self.assertEqual(events_of(job.call(f"{path}?stream=true")), events)
            self.assertEqual((events_of(job.call(f"{path}?stream=true&{cursor}")), asked), (events[2:], []))
            # Gemini's last event lacks the answer, so only the vendor has the whole interaction.
            whole = json.loads(job.call(path).body)
            self.assertEqual(whole.get("output", whole), TEXT if api == "openai" else GONE[2])

    def test_the_stream_of_a_prediction(self):
        urls = {"urls": {"stream": f"{v.VENDOR}/v1/files/abc"}}
        for outcome, expected in (
            (
                "done",
                "event: output\nid: 1\ndata: a \n\nevent: output\nid: 2\ndata: b\ndata: c\n\n"
                "event: done\nid: 3\ndata: {}\n\n",
            ),
            (
                "failed",
                'event: error\nid: 1\ndata: {"detail":"no"}\n\nevent: done\nid: 2\ndata: {"reason":"error"}\n\n',
            ),
        ):
            job = Job("replicate", f"/run/{outcome}/1", (200, v.JSON, {"id": outcome, "status": "starting"} | urls))
            self.assertEqual(json.loads(job.response.body)["urls"], urls["urls"])
            job.end(getattr(job, outcome) | {"id": outcome} | urls)
            job.rerun()
            link = json.loads(job.response.body)["urls"]["stream"].removeprefix(gateway.url)
            self.assertRegex(link, r"^/v1/files/abc\?")
            self.assertEqual(gateway.call(link, headers={"authorization": ""}).body.decode(), expected)
            for wrong in link[:-1], link.rpartition(".")[0] + ".":
                self.assertEqual(gateway.call(wrong).status, 404)


if __name__ == "__main__":
    v.start()
    FILE = f"{v.VENDOR}/file/1.png"
    APIS = make_apis()
    v.configure(
        *(v.kind(api, api, f"/{api}", OFFLINE) for api in APIS),
        v.kind(
            "fal",
            "fal",
            "/fal",
            f"""{OFFLINE}
    upload {{ url = '/upload' }}  quote {{ url = '/quote' }}  gateway {{ free = {{}} }}""",
        ).replace("stream = {}", ""),
    )
    gateway = v.Gateway()
    unittest.main(warnings="ignore")
