"""The vendor's list lags, and shows only a step's failed attempt when the next one loses its response."""

import datetime
import json
import unittest
import uuid

from harness import sandbox as v
from harness.postgres import literal
from harness.testcase import TestCase

FOX = {"prompt": "a fox"}


class Fal:
    name, model, listing = "fal", "acme/fox", "/fal/list?endpoint_id={model}"

    def accepted(self, request_id):
        return 200, v.JSON, {"request_id": request_id, "status": "IN_QUEUE"}

    def failed(self, request_id):
        return {"request_id": request_id, "status": "COMPLETED", "error": "a crash", "error_type": "runner_error"}

    def page(self, request_id, now):
        item = {"endpoint_id": self.model, "json_input": FOX, "request_id": request_id, "sent_at": now}
        return {"items": [item | {"status_code": 500}], "has_more": False}


class Replicate:
    name, model, listing = "replicate", "black-forest-labs/flux-schnell", "/replicate/list"

    def accepted(self, request_id):
        return 201, v.JSON, {"id": request_id, "status": "starting"}

    def failed(self, request_id):
        return {"id": request_id, "status": "failed", "error": "a crash"}

    def page(self, request_id, now):
        return {"results": [self.failed(request_id) | {"model": self.model, "input": FOX, "created_at": now}]}


class LookUps(TestCase):
    def check(self, vendor):
        first, kind = uuid.uuid4().hex, f"lagging_{vendor.name}"

        def reply(request):
            if "/list" in request.path:
                return 200, v.JSON, vendor.page(first, datetime.datetime.now(datetime.UTC).isoformat())
            return vendor.accepted(first) if len(submits()) == 1 else (200, v.JSON, iter([None]))

        def submits():
            return [request for request in seen if request.method == "POST"]

        seen = v.script(reply)
        v.server.poll = lambda _: (200, v.JSON, vendor.failed(first))
        find = f"find {{ url = '{v.VENDOR}{vendor.listing}'  keep = 3600 }}"
        v.configure(v.kind(kind, vendor.name, f"/{vendor.name}", find, f"model = '{vendor.model}'"))
        job = literal(json.dumps({"steps": {"clip": {"kind": kind, "input": FOX, "attempts": 5}}}))
        job = v.sql(f"SELECT payonce.enqueue_job({job})")
        query = f"""SELECT to_json(t) FROM payonce.generation_task t
            WHERE job_id = {job} AND status IN ('FAILED', 'OUTCOME_UNKNOWN')"""
        task = json.loads(v.wait(lambda: v.sql(query)))
        self.assertEqual((task["status"], task["attempt"], len(submits())), ("OUTCOME_UNKNOWN", 2, 2))
        self.assertIn(f"it shows {first}, which may be that of an earlier attempt", task["detail"])

    def test_fal(self):
        self.check(Fal())

    def test_replicate(self):
        self.check(Replicate())


if __name__ == "__main__":
    v.start()
    unittest.main()
