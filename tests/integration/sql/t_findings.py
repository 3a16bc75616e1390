"""The list of what needs a person: what is on it, what is not, and that each command shows the same."""

import json
import random
import re
import subprocess
import unittest

from harness import job_rig, testcase
from harness.job_rig import claim, film, lose, order, replay, work, write
from harness.testcase import TestCase

ALIVE = """SELECT payonce.host_seen('a', 'box', 7, '1', '{"clip": 1, "webhook-shop": 1}', 0, '{}', false, 3600)"""


def setUpModule():
    global db
    db = job_rig.start()
    db.execute("UPDATE payonce.kind SET events = NULL")


def payonce(*words):
    return subprocess.run(["./payonce", "-d", db.conninfo, *words], capture_output=True, text=True, check=False).stdout


def findings():
    return [(row["finding"], row["is_alarm"]) for row in db.rows("SELECT * FROM payonce.findings()")]


def unguarded(statement):
    db.execute(f"SET LOCAL session_replication_role = replica; {statement}")


def let_pass(interval, where="true"):
    columns = "created_at submit_started_at submitted_at last_error_at finished_at".split()
    changes = ", ".join(f"{name} = {name} - interval '{interval}'" for name in columns)
    unguarded(f"UPDATE payonce.generation_task SET {changes} WHERE {where}")


def start(customer=None):
    db.execute("SELECT payonce.enqueue('clip', '{}', customer => %s)", customer)
    return claim()[0]


def send(customer=None):
    task = start(customer)
    write(task, "mark", cost=1, currency="USD")
    write(task, "record", request_id=f"r{task['id']}", poll_url="http://p/", deadline_s=86400)
    return task


def succeed(task):
    write(task, "done", result="{}")


def fail(count=1, reason="provider_failed", detail="the GPU is on fire", customer=None):
    for _ in range(count):
        write(send(customer), "fail", reason=reason, detail=detail)


def report(task, request, error):
    change = {"id": task["id"], "request": request, "error": error}
    db.execute("SELECT payonce.note_errors(ARRAY[jsonb_populate_record(NULL::payonce.change, %s)])", change)


class Case(TestCase):
    def setUp(self):
        lose()
        for table in "kind_hold", "outage", "alert", "budget", "host", "spend_day", "spend_total":
            db.execute(f"DELETE FROM payonce.{table}")
        db.execute("UPDATE payonce.kind SET breaker = 3")
        db.execute(ALIVE)
        self.assertEqual(findings(), [])

    def shows(self, code, title, is_alarm=True, refusal=""):
        """The three commands show this one finding, and its command works.  A repeat may be refused."""
        self.assertEqual(findings(), [(code, is_alarm)])
        level, status = "alarm" if is_alarm else "notice", payonce("status")
        self.assertRegex(status, rf"(?m)^{level} {title}.* \(for \d")
        self.assertRegex(payonce("doctor"), rf"(?m)^(warn|fail) +\w+ +{title}")
        self.assertRegex(payonce("metrics"), rf'payonce_finding_seconds{{finding="{code}".*level="{level}"}} \d')
        self.assertEqual([row["finding"] for row in json.loads(payonce("status", "--json"))["findings"]], [code])
        command = "./" + re.search(r"(?m)^       (payonce .*)", status)[1]
        subprocess.run(command, shell=True, capture_output=True, check=True)
        result = subprocess.run(command, shell=True, capture_output=True, text=True, check=False)
        self.assertEqual(result.returncode, int(bool(refusal)), result.stderr)
        self.assertIn(refusal, result.stderr)


class Hosts(Case):
    def test_no_host(self):
        db.execute("SELECT payonce.host_left('a', 7)")
        self.shows("no_host", "no payonced is alive; no task waits")
        db.execute(ALIVE)
        self.assertEqual(findings(), [])

    def test_a_silent_host_until_it_is_waived(self):
        db.execute("""INSERT INTO payonce.host (owner, hostname, pid, version, kinds, seen_at)
            VALUES ('ann''s box', 'box', 7, '1', '{}', now() - interval '1 hour')""")
        self.shows("silent_host", r"ann's box \(pid 7\) is silent", refusal="nobody waits for host")
        self.assertEqual(findings(), [])

    def test_a_frozen_host_still_has_its_kinds(self):
        db.execute("SELECT payonce.enqueue('clip', '{}')")
        db.execute("UPDATE payonce.host SET seen_at = now() - interval '5 hours'")
        self.assertEqual(findings(), [("no_host", True), ("silent_host", True)])

    def test_an_order_that_no_host_serves(self):
        task = db.execute("SELECT payonce.enqueue('song', '{}')")
        self.shows("unserved", "1 pending of kind song, which no running host serves")
        db.execute("SELECT payonce.cancel(%s::bigint)", task)
        self.assertEqual(findings(), [])

    def test_holds(self):
        db.execute("SELECT payonce.hold_kind('a', 'clip', 'account', 'http 402')")
        self.shows("held", "clip is held")
        db.execute("SELECT payonce.hold('clip', 'ann', 'too dear')")
        self.shows("held", "clip is held", is_alarm=False)
        self.assertEqual(findings(), [])

    def test_a_stale_resume_names_the_hold_that_has_come_back(self):
        def hold(host):
            db.execute("SELECT payonce.hold_kind(%s, 'clip', 'breaker', %s)", host, f"seen by {host}")

        db.execute("INSERT INTO payonce.outage (kind, last_at) VALUES ('clip', now())")
        hold("north")
        shown = db.execute("SELECT payonce.hold_word('clip')")
        db.execute("SELECT payonce.release_kind('clip', 'ann')")
        hold("south")
        resume = "SELECT payonce.switch_shown_hold('clip', %s, 'bob', NULL)"
        self.assertRegex(db.execute(resume, shown), "^south has held it at .*: seen by south$")
        self.assertFalse(db.execute(resume, db.execute("SELECT payonce.hold_word('clip')")))
        self.assertRegex(db.execute(resume, shown), "^bob has resumed it at .* UTC$")

    def test_a_parked_task(self):
        write(send(), "park", reason="poll_deadline")
        self.shows("parked", "1 task waits for a person")


class Vendors(Case):
    def test_a_lone_order_whose_errors_change_their_words(self):
        for request in "poll", "download":
            task = send()
            report(task, request, "http 503: trace 1")
            self.assertEqual(findings(), [])
            let_pass("61 seconds")
            report(task, request, "http 503: trace 2")
            self.shows("vendor", f"every {request} of kind clip fails")
            report(task, request, None)
            self.assertEqual(findings(), [])
            succeed(task)
            let_pass("1 hour")

    def test_one_failing_poll_beside_working_ones(self):
        bad, good = send(), send()
        report(bad, "poll", "http 500")
        let_pass("5 minutes")
        self.assertEqual(findings(), [])
        succeed(good)
        self.assertEqual(findings(), [])

    def test_refused_connections_whose_callers_have_left(self):
        for _ in range(4):
            self.assertEqual(findings(), [])
            db.execute("UPDATE payonce.outage SET since = since - interval '21 seconds'")
            task = start()
            write(task, "release", reason="connect_failed", health="unreached")
            db.execute("SELECT payonce.cancel(%s::bigint)", task["id"])
        self.shows("vendor", "the vendor takes no order of kind clip")
        write(start(), "reject", reason="http_422", health="good")
        self.assertEqual(findings(), [])

    def test_expiries(self):
        for _ in range(5):
            order({"steps": {"a": {"kind": "clip", "input": {}, "start_within": 30}}}, None)
        db.execute("UPDATE payonce.generation_task SET start_by = now()")
        db.execute("SELECT count(*) FROM payonce.tick('a', '{clip}', false, '{}')")
        self.shows("expiring", "5 steps of kind clip have expired in a row")


class Failures(Case):
    def test_five_in_a_row_until_a_success(self):
        fail(4)
        self.assertEqual(findings(), [])
        fail()
        under_way = send()
        self.shows("failing", "5 orders of kind clip have failed in a row")
        succeed(under_way)
        self.assertEqual(findings(), [])

    def test_only_within_an_hour(self):
        fail(5)
        let_pass("61 minutes")
        fail()
        self.assertEqual(findings(), [])

    def test_refused_content_and_bad_input_neither_count_nor_excuse(self):
        fail(4)
        fail(5, detail="moderation_blocked")
        fail(4, reason="http_422")
        self.assertEqual(findings(), [])
        fail()
        self.assertEqual(findings(), [("failing", True)])

    def test_ten_bad_inputs_in_a_row_until_a_success(self):
        fail(5, detail="moderation_blocked")
        fail(4, reason="http_422")
        self.assertEqual(findings(), [])
        fail(reason="http_400")
        self.shows("refused", "10 orders of kind clip have failed in a row, for their input")
        succeed(send())
        self.assertEqual(findings(), [])

    def test_but_not_those_of_one_named_customer(self):
        fail(12, reason="http_422", customer="ann")
        self.assertEqual(findings(), [])
        fail(reason="http_422", customer="bob")
        self.assertEqual(findings(), [("refused", True)])

    def test_a_clients_own_name_is_no_named_customer(self):
        for n in range(10):
            job_rig.api("createTask", body={"kind": "clip", "input": {}}, key=str(n), default_customer="shop")
            (task,) = claim()
            write(task, "mark", cost=1, currency="USD")
            write(task, "reject", reason="http_422")
        self.assertEqual(db.rows("SELECT DISTINCT customer FROM payonce.generation_task"), [{"customer": "shop"}])
        self.assertEqual(findings(), [("refused", True)])

    def test_a_step_that_a_take_back_has_failed_for_a_day_at_most(self):
        clip = {"kind": "clip", "input": {"image": {"from": "still", "as": "file"}}}
        order({"steps": {"still": {"kind": "clip"}, "clip": clip}})
        (still,) = claim()
        write(still, "mark", cost=1, currency="USD")
        write(still, "park", reason="no_answer")
        db.execute("SELECT payonce.resolve(%s, 'adopt', 'ann', 'x', 'wrong')", still["id"])
        picture = {"artifacts": [{"path": "/artifacts/1.1/0.png", "type": "image/png"}]}
        write(claim(expired=True)[0], "done", result=json.dumps(picture))
        work()
        db.execute("SELECT payonce.resolve(%s, 'unadopt', 'ann', 'x')", still["id"])
        db.execute("SELECT payonce.resolve(id, 'adopt', 'ann', 'x', 'right') FROM payonce.parked")
        self.shows("taken_back", "1 task has failed, because a result was taken back")
        unguarded("UPDATE payonce.past_attempt SET superseded_at = superseded_at - interval '1 day'")
        self.assertEqual(findings(), [])

    def test_quick_failures_between_slow_orders(self):
        for _ in range(6):
            fail()
            send()
        self.assertEqual(findings(), [])


class Restores(Case):
    def test_a_job_until_its_order_is_repeated(self):
        order(film("a"))
        receipts = work(1)
        lose()
        replay(*receipts)
        self.assertEqual(work(), [])
        self.shows("lost_order", "1 job waits for its order to be repeated")
        order(film("a"))
        self.assertEqual(findings(), [])


class Limits(Case):
    def refuse(self, **budget):
        """One order is bought, and the next does not fit."""
        budgets = {"b": {"hard": 1.5, "currency": "USD"} | budget}
        kinds = {"clip": {"provider": "p", "model": "m", "estimate": 1, "currency": "USD"}}
        db.execute("SELECT payonce.configure('a', %s)", {"kinds": kinds, "budgets": budgets})
        task = start("ann")
        write(task, "mark", cost=1, currency="USD")
        write(task, "done", result="{}", cost=1, currency="USD")
        task = start("ann")
        change = {"op": "mark", "id": task["id"], "token": task["lease_token"], "cost": 1, "currency": "USD"}
        db.rows("SELECT FROM payonce.write('a', %s)", json.dumps([change]))
        write(task, "release", reason="mark_lost")
        self.assertEqual(db.execute("SELECT reason FROM payonce.generation_task WHERE id = %s", task["id"]), "budget")
        return task["id"]

    def test_a_customer_at_their_limit_is_a_notice(self):
        task = self.refuse(customer="*", per="ever")
        self.shows("limit", "1 order of kind clip waits for the limit of a customer", is_alarm=False)
        self.assertIn("budget b is spent for ann", payonce("status"))
        db.execute("SELECT payonce.cancel(%s::bigint)", task)
        self.assertEqual(findings(), [])
        self.assertNotIn("is spent", payonce("status"))

    def test_another_customers_backlog_hides_nothing(self):
        self.refuse(customer="*", per="ever")
        db.execute("SELECT payonce.enqueue('clip', '{}', customer => 'abe') FROM generate_series(1, 1100)")
        unguarded("UPDATE payonce.generation_task SET reason = 'reserved', due = false WHERE customer = 'abe'")
        self.assertEqual(findings(), [("limit", False)])

    def test_a_customers_limit_that_turns_today(self):
        self.refuse(customer="*", per="day")
        self.assertEqual(findings(), [])

    def test_a_shared_limit(self):
        self.refuse(per="ever")
        self.assertEqual(findings(), [("held", True)])


class Day(Case):
    """Orders come in bursts.  Failures take a minute, and successes up to four."""

    FATES = {
        (None, None): 89,
        ("provider_failed", "internal error"): 4,
        ("provider_failed", "moderation_blocked"): 4,
        ("http_422", "the prompt is too long"): 3,
    }
    RECENT = """SELECT id FROM payonce.generation_task WHERE status = 'SUBMITTED' UNION ALL
        SELECT unnest(payonce.newest_tasks('clip', 'SUCCEEDED', 20))"""
    MINUTE = """
        UPDATE payonce.generation_task SET finished_at = now(), result = '{}', last_error = NULL,
            lease_owner = NULL, lease_expires_at = NULL, reason = input->>'reason', detail = input->>'detail',
            status = CASE WHEN input->>'reason' IS NULL THEN 'SUCCEEDED' ELSE 'FAILED' END::payonce.task_status
         WHERE status = 'SUBMITTED' AND (input->'end')::int <= %(minute)s;
        UPDATE payonce.generation_task SET last_error = NULL WHERE status = 'SUBMITTED' AND NOT (input->'sticks')::bool;
        INSERT INTO payonce.generation_task (kind, provider, input, status, lease_owner, lease_token, lease_expires_at,
            submit_started_at, submitted_at, remote_request_id, last_error, last_error_at)
        SELECT 'clip', 'p', o, 'SUBMITTED', 'a', 1, 'infinity', now(), now(), gen_random_uuid(), o->>'error', now()
          FROM jsonb_array_elements($json$%(orders)s$json$) o"""

    def orders(self, dice, minute):
        is_busy = 8 * 60 <= minute < 22 * 60
        count = dice.choices([0, 1, 5, 50], [0, 20, 75, 5] if is_busy else [80, 20, 0, 0])[0]
        for reason, detail in dice.choices(list(self.FATES), self.FATES.values(), k=count):
            yield {
                "reason": reason,
                "detail": detail,
                "end": minute + (1 if reason else dice.randint(1, 4)),
                "error": "poll: http 502" if dice.random() < 0.05 else None,
                # Among many, the polls of one order may fail until it ends.
                "sticks": count > 1 and dice.random() < 0.1,
            }

    def test_ordinary_failures_raise_no_alarm(self):
        dice, alarms = random.Random(1), []
        db.execute("INSERT INTO payonce.host_lease (owner, expires_at) VALUES ('a', 'infinity') ON CONFLICT DO NOTHING")
        for minute in range(24 * 60):
            # Failures keep their age, so they all count as those of the last hour.
            let_pass("1 minute", f"id = ANY (ARRAY({self.RECENT}))")
            unguarded(self.MINUTE % {"minute": minute, "orders": json.dumps(list(self.orders(dice, minute)))})
            alarms += [(minute, finding) for finding in findings()]
        (day,) = db.rows("SELECT count(*) AS orders, count(reason) AS failures FROM payonce.generation_task")
        print(f"{day['orders']} orders, {day['failures']} failures, {len(alarms)} false alarms")
        self.assertGreater(day["failures"], 500)
        self.assertEqual(alarms, [])


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    unittest.main()
