"""Providers' callbacks: true, forged, repeated, early and stale ones."""

import collections
import json
import queue
import random
import time
import unittest

from harness import sandbox as v
from harness.testcase import TestCase
from mocks import callback_vendors

LOST = 502, {}, "Bad Gateway"
RUNNING = 200, v.JSON, {"status": "processing"}
jobs = queue.Queue()


def submit(name, respond=lambda _: LOST, **given):
    def accept(request):
        jobs.put(job := callback_vendors.Job(request))
        return respond(job)

    callback_vendors.serve(accept)
    order = {"kind": name, "input": given | {"prompt": "x"}}
    task = api("createTask", body=order, key="gen_random_uuid()::text")["body"]["id"]
    return task, jobs.get(timeout=120)


def settled(task):
    return v.wait(
        lambda: v.sql(f"""SELECT status, remote_request_id FROM payonce.generation_task
        WHERE id = {task} AND status NOT IN ('PENDING', 'RUNNING', 'SUBMITTED')""")
    )


def post(path, body, headers):
    return gateway.call(path, body, headers).status


def api(operation, task="NULL", body=None, key="NULL"):
    given = f"'{json.dumps(body)}'" if body else "NULL"
    query = f"""SELECT to_json(r) FROM payonce.api_call('{operation}', 'app', NULL, NULL, NULL, '', {task}, NULL,
        {given}, {key}, '{{}}', NULL, false) r"""
    return json.loads(v.sql(query))


def hang_up(_):
    raise ConnectionError


def set_usual_duration(name, ms):
    v.sql(f"""INSERT INTO payonce.duration (kind, model, last_ms, usual_ms) VALUES ('{name}', 'm', '{{}}', {ms})
        ON CONFLICT (kind, model) DO UPDATE SET usual_ms = {ms}""")


class Waiting:
    """A submitted task that is polled about once an hour.  The vendor gives `reply`, or else the result."""

    replies, polls = {}, collections.Counter()

    def __init__(self, reply):
        def accept(job):
            self.replies[job.id], v.server.poll = reply, self.poll
            return job.response()

        self.task, self.job = submit("hourly", accept)
        v.wait(lambda: self.status() == "SUBMITTED")
        # The first callback may come before the poll worker has the task.
        self.call_back_until(lambda: self.polls[self.job.id])

    @classmethod
    def poll(cls, request):
        rid = request.path[-32:]
        cls.polls[rid] += 1
        return cls.replies.get(rid) or callback_vendors.poll(request)

    def status(self):
        return v.sql(f"SELECT status FROM payonce.generation_task WHERE id = {self.task}")

    def call_back_until(self, condition):
        v.wait(lambda: post(*self.job.callback()) == 200 and condition())

    def finish(self):
        self.replies[self.job.id] = None
        self.call_back_until(lambda: self.status() == "SUCCEEDED")


class Awaited(TestCase):
    """Nothing is bought again while the callback of a lost response is due."""

    def tearDown(self):
        self.assertTrue(jobs.empty(), "charged twice")

    def lose(self, name, respond=hang_up):
        set_usual_duration(name, 3600_000)
        task, job = submit(name, respond)
        self.assertEqual(settled(task), "OUTCOME_UNKNOWN|")
        callback_vendors.serve(lambda request: jobs.put(again := callback_vendors.Job(request)) or again.response())
        return task, job

    def press(self, task):
        return api("resolveTask", task, {"action": "requeue", "attempt": 1, "actor": "ann"})["state"]

    def wait_s(self, task):
        return float(
            v.sql(f"""SELECT extract(epoch FROM '{api("getTask", task)["body"]["requeue_at"]}' - submit_started_at)
            FROM payonce.generation_task WHERE id = {task}""")
        )

    def assert_bought_again(self, task):
        again = jobs.get(timeout=120)
        self.assertEqual(settled(task), "SUCCEEDED|" + again.id)

    def test_the_button_waits_for_the_callback(self):
        task, job = self.lose("button")
        self.assertEqual((self.press(task), self.wait_s(task)), ("PO409", 7200))
        v.sql("DELETE FROM payonce.duration WHERE kind = 'button'")
        self.assertEqual(self.wait_s(task), 60)
        self.assertEqual(post(*job.callback()), 200)
        self.assertEqual(settled(task), "SUCCEEDED|" + job.id)

    def test_the_button_works_once_the_callback_is_overdue(self):
        task, _ = self.lose("button")
        set_usual_duration("button", 0)
        self.assertIsNone(self.press(task))
        self.assert_bought_again(task)

    def test_the_button_works_at_once_after_a_503_or_without_callbacks(self):
        for name, respond in ("button", lambda _: (503, {}, "Unavailable")), ("global", hang_up):
            task, _ = self.lose(name, respond)
            self.assertIsNone(self.press(task))
            self.assert_bought_again(task)

    def test_a_standing_decision_waits_for_the_callback(self):
        task, job = self.lose("decided")
        v.sql("UPDATE payonce.unannounced SET due_at = now(); SELECT payonce.resend_lost()")
        self.assertEqual(v.sql(f"SELECT attempt FROM payonce.unannounced WHERE task_id = {task}"), "1")
        self.assertEqual(post(*job.callback()), 200)
        self.assertEqual(settled(task), "SUCCEEDED|" + job.id)

    def test_a_standing_decision_requeues_once_the_callback_is_overdue(self):
        task, _ = self.lose("decided")
        set_usual_duration("decided", 0)
        v.sql("SELECT payonce.resend_lost()")
        self.assert_bought_again(task)


class Callbacks(TestCase):
    def tearDown(self):
        self.assertTrue(jobs.empty(), "charged twice")

    def test_only_a_true_callback_resumes_a_parked_task(self):
        for name in callback_vendors.NAMES:
            with self.subTest(name):
                earlier, other = submit(name, callback_vendors.Job.response)
                self.assertEqual(settled(earlier), "SUCCEEDED|" + other.id)
                task, job = submit(name)
                self.assertEqual(settled(task), "OUTCOME_UNKNOWN|")
                path, body, headers = job.callback()
                self.assertEqual(post(path[:-8] + "0" * 8, body, headers), 404)
                self.assertEqual(post(path, b"", headers), 400)
                self.assertEqual(post(*job.callback(other.id)), 409)
                self.assertEqual(post(*other.callback(job.id)), 200)
                if name != "minimax":
                    self.assertEqual(post(path, body + b" ", headers), 401)
                    self.assertEqual(post(path, body, {}), 401)
                if name in ("fal", "replicate"):
                    self.assertEqual(post(*job.callback(age=600)), 401)
                self.assertEqual(post(*job.callback("f" * 32)), 503)
                self.assertEqual(settled(task), "OUTCOME_UNKNOWN|")
                for _ in range(2):
                    self.assertEqual(post(*job.callback()), 200)
                    self.assertEqual(settled(task), "SUCCEEDED|" + job.id)

    def test_callback_triggers_a_poll_that_decides(self):
        waiting = Waiting(RUNNING)
        self.assertEqual(waiting.status(), "SUBMITTED")
        waiting.finish()

    def test_retry_after_stands(self):
        throttled = Waiting((429, {"retry-after": "300"}, ""))
        self.assertEqual(post(*throttled.job.callback()), 200)
        # The same worker gets this task's callback afterwards.
        Waiting(RUNNING).finish()
        self.assertEqual(Waiting.polls[throttled.job.id], 1)

    def test_repeated_callbacks_are_limited(self):
        began = time.monotonic()
        waiting = Waiting(RUNNING)
        for _ in range(60):
            self.assertEqual(post(*waiting.job.callback()), 200)
        polls = Waiting.polls[waiting.job.id]
        allowed = 5 + (time.monotonic() - began) / 2
        self.assertLessEqual(polls, 2 * allowed + 1)

    def test_mangled_signatures(self):
        chance = random.Random(1)
        for name in ("fal", "replicate"):
            path, body, headers = submit(name)[1].callback()
            key = list(headers)[-1]
            for _ in range(25):
                tail = "".join(chance.choices("0aZ=-_, %", k=chance.choice([0, 3, 60, 400])))
                wrong = headers[key][: chance.randrange(40)] + tail
                self.assertEqual(post(path, body, headers | {key: wrong}), 401)

    def test_early_callback(self):
        task, job = submit("fal", lambda job: post(*job.callback()) and LOST)
        self.assertEqual(settled(task), "SUCCEEDED|" + job.id)
        task, job = submit("bfl", lambda job: post(*job.callback()) and job.response())
        self.assertEqual(settled(task), "SUCCEEDED|" + job.id)
        cost = v.sql(f"SELECT cost_actual FROM payonce.generation_task WHERE id = {task}")
        self.assertEqual(float(cost), 0.03)

    def test_stale_callback(self):
        task, first = submit("fal")
        settled(task)
        v.sql(f"SELECT payonce.resolve({task}, 'requeue', 'operator', 'test')")
        second = jobs.get(timeout=120)
        settled(task)
        self.assertEqual(post(*first.callback()), 200)
        self.assertEqual(settled(task), "OUTCOME_UNKNOWN|")
        past = v.sql(f"SELECT remote_request_id FROM payonce.past_attempt WHERE task_id = {task}")
        self.assertEqual(past, first.id)
        self.assertEqual(post(*second.callback()), 200)
        self.assertEqual(settled(task), "SUCCEEDED|" + second.id)

    def test_challenge_during_the_submit(self):
        def respond(job):
            echoes.append(json.loads(gateway.call(job.callback()[0], {"challenge": 'a"b'}).body))
            return job.response()

        echoes = []
        settled(submit("minimax", respond)[0])
        self.assertEqual(echoes, [{"challenge": 'a"b'}])

    def test_confirmed_id_is_committed_synchronously(self):
        for request_id, setting in ("NULL", "off"), ("'id'", "on"):
            query = f"""BEGIN; SET LOCAL synchronous_commit = off;
                SELECT * FROM payonce.callback_take('unknown', {request_id}, 'host');
                SHOW synchronous_commit"""
            self.assertEqual(v.sql(query), setting)

    def test_own_callback_is_kept(self):
        self.assertEqual(submit("minimax", callback_url=v.VENDOR)[1].url, v.VENDOR)

    def test_excepted_host_gets_none(self):
        self.assertEqual(submit("global")[1].body, {"prompt": "x"})

    def test_without_an_address(self):
        v.configure(v.kind("plain", "minimax", "/minimax", more="model = m"))
        self.assertIsNone(submit("plain")[1].url)


if __name__ == "__main__":
    v.start()
    v.run(v.PAYONCE, "-c", v.CONF, "gateway", "--add", "app")
    EXCEPTED = f"callback {{ except_hosts = {{'{v.VENDOR[7:]}'}} }}"
    v.configure(
        callback_vendors.public(v.free_port()),
        *callback_vendors.kinds(),
        v.kind("hourly", "replicate", "/replicate", more='model = "a/b"  concurrency = 8').replace("= 0.05", "= 3600"),
        v.kind("button", "bfl", "/bfl", more="model = m"),
        v.kind("decided", "bfl", "/bfl", more='model = m  estimate = "0.03"  unknown { by = "ann" }'),
        v.kind("global", "bfl", "/bfl", EXCEPTED, "model = m"),
    )
    gateway = v.Gateway()
    unittest.main()
