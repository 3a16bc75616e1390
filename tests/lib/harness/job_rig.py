"""A database without payonced, for tests of jobs that act as its supervisor and keep what its receipts would have."""

import itertools
import json
import os
import subprocess

from harness import testcase
from harness.postgres import Session

LINKS = {
    "S3": "https://b.s3.example/{photo}?X-Amz-Date=2027010{n}&X-Amz-Expires=60&X-Amz-Signature={n}",
    "S3 version 2": "https://b.s3.example/{photo}?AWSAccessKeyId=a&Expires={n}&Signature={n}",
    "Google": "https://storage.example/b/{photo}?X-Goog-Date={n}&X-Goog-Signature={n}",
    "Azure": "https://a.blob.example/c/{photo}?sv=2024&se={n}&sig={n}",
    "Supabase": "https://p.example/storage/v1/object/sign/b/{photo}?token={n}",
    "CloudFront": "https://d1.cdn.example/{photo}?Expires={n}&Signature={n}&Key-Pair-Id=K2",
    "CloudFront policy": "https://d1.cdn.example/{photo}?Policy={n}&Signature={n}&Key-Pair-Id=K{n}&Hash-Algorithm=SHA256",
    "OSS": "https://b.oss.example/{photo}?OSSAccessKeyId=STS.{n}&Expires={n}&Signature={n}&security-token={n}",
    "OSS version 4": "https://b.oss.example/{photo}?x-oss-credential={n}&x-oss-date={n}&x-oss-expires=60"
    "&x-oss-signature-version=OSS4-HMAC-SHA256&x-oss-signature={n}",
    "COS": "https://b.cos.example/{photo}?q-sign-algorithm=sha1&q-ak=a&q-sign-time={n}&q-key-time={n}"
    "&q-header-list=host&q-url-param-list=&q-signature={n}&x-cos-security-token={n}",
}
signatures = itertools.count(1)
ERASE = "SELECT count(*) FROM payonce.purge_customer('ann')"


def start():
    """Creates the database, and returns a session."""
    global db
    Session(os.environ["PAYONCE_TEST_PG"] + " dbname=postgres").execute("CREATE DATABASE lost")
    db = Session(os.environ["PAYONCE_TEST_PG"] + " dbname=lost")
    subprocess.check_output(["./payonce", "-d", db.conninfo, "migrate"])
    db.execute((testcase.LIB / "claim.sql").read_text())
    db.execute("""INSERT INTO payonce.kind (kind, provider, model, estimate, currency, events, by_host) VALUES
        ('clip', 'p', 'm', 1, 'USD', NULL, 'a'),
        ('webhook-shop', NULL, NULL, NULL, NULL, '{job.ended,task.succeeded}', 'a')""")
    claim()
    return db


def link(store="S3", photo="ann.png"):
    return LINKS[store].format(photo=photo, n=next(signatures))


def film(photo, take=1, last=None):
    """Only the first step has the photo, unless the last gets one too."""
    portrait = {"kind": "clip", "try": take, "input": {"image_url": photo}}
    return {"steps": {"portrait": portrait, "clip": {"kind": "clip", "input": {"end": last}, "after": ["portrait"]}}}


def order(job, key="film"):
    return int(db.execute("SELECT payonce.enqueue_job(%s, %s, 'ann')", job, key))


def api(operation, job=None, body=None, client="shop", key="film", began=None, default_customer=None, file=None):
    query = "SELECT * FROM payonce.api_call(%s, %s, NULL, %s, NULL, '', %s, %s, %s, %s, '{}', %s, false)"
    return db.rows(query, operation, client, default_customer, job, file, body, key, began)[0]


def claim(expired=False):
    return db.rows("SELECT * FROM test.claim('a', '{clip}', '{p}', '{m}', '{1}', 3600, %s)", expired)


def write(task, op, **members):
    change = {"op": op, "id": task["id"], "token": task["lease_token"]} | members
    assert db.rows("SELECT FROM payonce.write('a', %s) WHERE NOT is_busy", json.dumps([change])), op


def work(count=None):
    """Finishes tasks until none is left.  Returns the receipts of those that it had to buy."""
    receipts = []
    while len(receipts) != count and (tasks := claim(expired=True)):
        (task,) = tasks
        if task["status"] == "RUNNING":
            write(task, "mark", cost=1, currency="USD")
            receipts.append(task)
        path = f"/state/artifacts/{task['id']}.1/0.png"
        file = {"path": path, "store_url": f"https://store/{task['id']}.1/0.png"}
        write(task, "done", result=json.dumps({"artifacts": [file]}))
    return receipts


def receipt(task, says, **facts):
    """The receipt of a claimed task, in the form that the database takes."""
    known = {name: task[name] for name in ("id", "attempt", "created_us", "order_json")}
    return known | {"class": says, "token": task["lease_token"], "deadline_s": 60} | facts


def apply(*receipts, host="a"):
    """Returns their verdicts."""
    return [
        row["verdict"] for row in db.rows("SELECT * FROM payonce.replay_receipts(%s, %s)", host, json.dumps(receipts))
    ]


def replay(*tasks, says="submitted", attempt=1, cost=None):
    for task in tasks:
        request_id = f"request {task['id']}" if says in ("submitted", "result") else None
        apply(receipt(task, says, attempt=attempt, request_id=request_id, cost=cost, currency=cost and "USD"))


def lose(after=0):
    """Deletes the tasks after this number; with 0, also all jobs and uploads."""
    for table, column in [
        ("task_event", "task_id"),
        ("task_dep", "child"),
        ("past_attempt", "task_id"),
        ("purge_object", "task_id"),
        ("generation_task", "id"),
    ]:
        db.execute(f"DELETE FROM payonce.{table} WHERE {column} > %s", after)
    for table in ("job", "attachment", "purge_log") * (after == 0):
        db.execute(f"DELETE FROM payonce.{table}")


def events(type):
    query = "SELECT input->'data' AS data FROM payonce.generation_task WHERE input->>'type' = %s ORDER BY id"
    return [row["data"] for row in db.rows(query, type)]


def endings():
    return [(event["status"], event["succeeded"]) for event in events("job.ended")]
