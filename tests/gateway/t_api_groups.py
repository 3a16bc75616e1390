"""Orders that share a statement get the same rows, events and responses as single ones."""

import json
import random
import re
import unittest

from harness import postgres, processes
from harness.installation import temporary
from harness.testcase import TestCase

SEEDS = 150
KINDS = """INSERT INTO payonce.kind (kind, provider, by_host, model, models, input_model) VALUES
    ('image', 'p', '', 'usual', NULL, NULL), ('chat', 'p', '', 'usual', '{gpt-*}', 'model'),
    ('local', NULL, '', NULL, NULL, NULL)"""
SINGLE = """SELECT * FROM payonce.api_call('createTask', 'ann', %s, %s, %s, '/v1', NULL, NULL, %s, %s,
    string_to_array(%s, ' '), NULL, false)"""
GROUP = "SELECT body FROM unnest(payonce.api_order_group('ann', %s, %s, '/v1', %s, string_to_array(%s, ' '))) body"
ROWS = """SELECT to_jsonb(t) - 'input_json' AS task, t.input_json::text AS written,
    (SELECT jsonb_agg(to_jsonb(e) - 'id' - 'at') FROM payonce.task_event e WHERE e.task_id = t.id) AS events,
    (SELECT a.client FROM payonce.api_task a WHERE a.task_id = t.id)
  FROM payonce.generation_task t ORDER BY t.id"""
STATES = [
    "SELECT 1",
    "SELECT 1",
    "INSERT INTO payonce.kind_hold (kind, reason) SELECT kind, 'breaker' FROM payonce.kind",
    "INSERT INTO payonce.queue (kind, files_host, priority, turn) SELECT kind, '', 100, 7 FROM payonce.kind",
    "SELECT payonce.enqueue_json(kind, '{}', dedupe_key => 'api:ann:' || kind, customer => 'eve') FROM payonce.kind",
    """INSERT INTO payonce.host (owner, hostname, pid, version, kinds) VALUES ('h', 'h', 1, '1', '{}');
        INSERT INTO payonce.kind_pause (kind, owner, model, reason, until_at, told_at, at)
        SELECT kind, 'h', 'gpt-5', 'throttled', now() + '1 hour', now(), now() FROM payonce.kind""",
]
LINK = (
    "https://b.s3.amazonaws.com/a.png?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=c&X-Amz-Signature=" + "a" * 64
)
# For each member, the usual values as JSON, and the unusual or invalid ones.  None omits it.
MEMBERS = {
    "input": (
        [
            "{}",
            '{"z":1,"a":1.50}',
            '{"a": "é\\n"}',
            '{"a":1,\n"a":2}',
            '{"model":"gpt-5"}',
            '{"a":"why?"}',
            f'{{"u":"{LINK}"}}',
        ],
        [None, "null", "[]", '"x"', '{"model":"other"}', '{"a":{"from":"attachment:x","as":"url"}}', '{"a":"\\u0000"}'],
    ),
    "model": ([None, None, "null", '"gpt-5"'], ['""', '"other"', '"gpt-4"', "5", json.dumps("m" * 1025)]),
    "customer": ([None, "null", '"eve"', '" eve "'], ['"joe"', '""', "1", json.dumps("c" * 2049)]),
    "priority": ([None, None, "null", "0", "7"], ["-1", "1.5", "1e2", "40000", '"1"']),
    "run_at": ([None, "null"], ['"2999-01-01T00:00:00Z"', '"soon"']),
    "after": ([None, "null"], ["[]", "[0]"]),
    "job_id": ([None, "null"], ["0"]),
    "dedupe_key": ([None, "null"], ['"other"', '" "', "1"]),
    "kind": ([None], ['"image"', '"none"', "null"]),
    "n": ([None], ["1"]),
}


def make_order(dice, kind, number, slips):
    """The body is text, since the order of its members and its spelling count."""
    members = [("kind", f'"{kind}"')]
    members += [(name, dice.choice(values[dice.random() < slips])) for name, values in MEMBERS.items()]
    key = dice.choice([None, " ", "k" * 1025, kind, "0"]) if dice.random() < 4 * slips else str(number)
    if key and dice.random() < 0.5:
        members, key = [*members, ("dedupe_key", json.dumps(key))], None
    body = "{" + ",".join(f'"{name}":{value}' for name, value in members if value) + "}"
    return {"key": key, "customer": dice.choice([None, "ann", "joe"]), "body": body}


def listed(orders):
    texts = (json.dumps(order | {"body": None}).removesuffix("null}") + order["body"] + "}" for order in orders)
    return f"[{','.join(texts)}]"


def plain(number, kind="image"):
    return {"key": str(number), "customer": None, "body": json.dumps({"kind": kind, "input": {}})}


class Client:
    def __init__(self, customer=None, kinds=None, words=""):
        self.customer, self.kinds, self.words = customer, kinds, words

    def group(self, orders):
        return [row["body"] for row in db.rows(GROUP, self.customer, self.kinds, listed(orders), self.words)]

    def single(self, order):
        return db.rows(SINGLE, self.customer, order["customer"], self.kinds, order["body"], order["key"], self.words)[0]


def outcome(responses):
    """Ids become ranks.  All else is compared as it is, also the times, since it is one transaction."""
    rows = db.rows(ROWS)
    ranks = {str(row["task"]["id"]): f"#{n}" for n, row in enumerate(rows)}
    text = json.dumps([rows, responses], sort_keys=True, indent=1)
    return re.sub(r"\b\d{7}\b", lambda number: ranks.get(number[0], number[0]), text)


class Groups(TestCase):
    maxDiff = None

    def setUp(self):
        db.execute("BEGIN")
        self.addCleanup(db.execute, "ROLLBACK")

    def compare(self, client, orders):
        """Returns how many the group has ordered.  The others follow it singly, as at the gateway."""
        db.execute("SAVEPOINT before")
        bodies = client.group(orders)
        self.assertEqual(len(bodies), len(orders))
        taken = [order for order, body in zip(orders, bodies, strict=True) if body]
        rest = [order for order, body in zip(orders, bodies, strict=True) if not body]
        responses = [{"body": body, "state": None, "message": None} for body in bodies if body]
        grouped = outcome(responses + [client.single(order) for order in rest])
        db.execute("ROLLBACK TO before")
        self.assertEqual(grouped, outcome([client.single(order) for order in taken + rest]), orders)
        return len(taken)

    def test_random_orders(self):
        counts = []
        for seed in range(SEEDS):
            dice = random.Random(seed)
            kind, slips = dice.choice(["image", "chat", "chat", "local"]), dice.choice([0, 0.02, 0.05])
            client = Client(dice.choice([None, None, None, "eve"]), dice.choice([None, "{chat,local}", "{image,chat}"]))
            with self.subTest(seed=seed):
                db.execute(dice.choice(STATES))
                counts.append(
                    self.compare(client, [make_order(dice, kind, n, slips) for n in range(dice.randint(1, 6))])
                )
            db.execute("ROLLBACK; BEGIN")
        self.assertGreater(sum(count > 1 for count in counts), SEEDS / 6)
        self.assertGreater(counts.count(0), SEEDS / 6)

    def test_each_unusual_value(self):
        for kind in "image", "chat":
            for name, (_, values) in MEMBERS.items():
                for value in filter(None, values):
                    odd = plain(2, kind) | {"body": f'{{"kind":"{kind}","input":{{}},"{name}":{value}}}'}
                    with self.subTest(odd):
                        self.compare(Client(), [plain(1, kind), odd, plain(3, kind)])
                    db.execute("ROLLBACK; BEGIN")

    def test_a_repeat_is_left_out_alone(self):
        Client().group([plain(2)])
        self.assertEqual(self.compare(Client(), [plain(n) for n in (1, 2, 3, 3)]), 2)

    def test_another_client_s_object(self):
        db.execute("INSERT INTO payonce.call_object (id, client, kind) VALUES ('file-1', 'bob', 'image')")
        self.assertEqual(self.compare(Client(words="file-1"), [plain(1)]), 0)
        self.assertEqual(self.compare(Client(words="file-2"), [plain(1)]), 1)

    def test_only_an_order_makes_the_commit_durable(self):
        for setting in "on", "off":
            db.execute("SET LOCAL synchronous_commit = off")
            Client().group([plain(1)])
            self.assertEqual(db.execute("SHOW synchronous_commit"), setting)


class Announcements(TestCase):
    def count(self, *orders):
        order = GROUP % tuple(map(postgres.literal, (None, None, listed(orders), "")))
        words = "-X", site.cluster.conninfo("postgres"), "-c", "LISTEN payonce_new", "-c", order
        return processes.run(postgres.find_programs() / "psql", *words)[1].count('"payonce_new" with payload "image"')

    def test_only_a_waiting_supervisor_hears_of_a_group(self):
        self.addCleanup(db.execute, "TRUNCATE payonce.generation_task, payonce.host_lease CASCADE")
        db.execute(
            "INSERT INTO payonce.host_lease (owner, expires_at, news_of) VALUES ('h', now() + '1 hour', '{chat}')"
        )
        self.assertEqual(self.count(plain(1), plain(2)), 0)
        db.execute("UPDATE payonce.host_lease SET news_of = '{image}'")
        self.assertEqual(self.count(plain(3), plain(4)), 1)
        self.assertEqual(self.count(plain(3), plain(4)), 0)


if __name__ == "__main__":
    with temporary() as site:
        db = site.db
        site.create()
        db.execute(KINDS)
        db.execute("SELECT payonce.check_numbers(), setval('payonce.generation_task_id_seq', 7000000)")
        unittest.main(warnings="ignore")
