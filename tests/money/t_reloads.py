"""A reloaded limit reaches the database, even if the statement that carries it fails or has to wait."""

import re
import unittest

from harness import sandbox
from harness.postgres import Session
from harness.processes import wait
from harness.testcase import TestCase

# A sequence counts the failures, because it is not rolled back with them.
FAULT = """
CREATE SCHEMA fault;
CREATE SEQUENCE fault.failures;
CREATE TABLE fault.state (code text);
CREATE FUNCTION fault.fail() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF EXISTS (TABLE fault.state) THEN
        RAISE 'failure %', nextval('fault.failures') USING ERRCODE = (TABLE fault.state);
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER fail BEFORE INSERT ON payonce.kind EXECUTE FUNCTION fault.fail();
"""


def setUpModule():
    sandbox.sql(FAULT)
    sandbox.configure(sandbox.kind("paid", "openai", "/v1", "cost { price = {} }", "model = m  estimate = 1"))


def reload(limit):
    others = re.sub(r"(?m)^budget reloaded .*\n", "", sandbox.CONF.read_text())
    sandbox.CONF.write_text(f"{others}budget reloaded {{ limit = {limit} }}\n")
    sandbox.run(sandbox.PAYONCE, "-c", sandbox.CONF, "reload")


def stored_limit():
    return float(sandbox.sql("SELECT hard FROM payonce.budget WHERE name = 'reloaded'") or 0)


def failures():
    return int(sandbox.sql("SELECT last_value * is_called::int FROM fault.failures"))


def order():
    return sandbox.sql("""SELECT payonce.enqueue('paid', '{"input": "a fox"}')""")


class Reloads(TestCase):
    def setUp(self):
        self.requests = sandbox.script((400, sandbox.JSON, {"error": {"message": "no"}}))
        sandbox.sql("DELETE FROM fault.state; ALTER SEQUENCE fault.failures RESTART")
        reload(100)
        wait(lambda: stored_limit() == 100)

    def test_transient_error_is_retried_and_nothing_is_bought_under_the_old_limit(self):
        sandbox.sql("INSERT INTO fault.state VALUES ('deadlock_detected')")
        reload(0.5)
        wait(lambda: failures() >= 2)
        task = order()
        self.addCleanup(sandbox.run, sandbox.PAYONCE, "-c", sandbox.CONF, "cancel", task)
        before = failures()
        wait(lambda: failures() > before)
        sandbox.sql("DELETE FROM fault.state")
        wait(lambda: sandbox.sql(f"SELECT reason FROM payonce.generation_task WHERE id = {task}") == "budget")
        self.assertEqual((stored_limit(), self.requests), (0.5, []))

    def test_rejected_settings_are_not_retried_and_the_work_continues(self):
        sandbox.sql("INSERT INTO fault.state VALUES ('check_violation')")
        reload(50)
        wait(failures)
        order()
        wait(lambda: self.requests)
        self.assertEqual((stored_limit(), failures()), (100, 1))

    def test_last_of_several_waiting_reloads_wins(self):
        blocker = Session(sandbox.DATABASE)
        self.addCleanup(blocker.execute, "ROLLBACK")
        blocker.execute("BEGIN; SELECT kind FROM payonce.kind FOR UPDATE")
        for limit in 10, 20, 30:
            reload(limit)
        blocker.execute("COMMIT")
        wait(lambda: stored_limit() == 30)
        order()
        wait(lambda: self.requests)
        self.assertEqual(stored_limit(), 30)


if __name__ == "__main__":
    sandbox.start()
    unittest.main(verbosity=2)
