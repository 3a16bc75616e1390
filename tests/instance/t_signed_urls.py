"""Orders whose URLs are signed anew, by the vendor's bill and the URL that it got."""

import json
import random
import re
import unittest

from harness import home, processes
from harness.account import counts, finish
from harness.testcase import TestCase

AT = "https://shop.example"
SCHEMES = {
    "s3": AT + "/a.png?versionId={v}&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=K{n}%2F2026&X-Amz-Date={n}"
    "&X-Amz-Expires=3600&X-Amz-SignedHeaders=host&X-Amz-Security-Token=t{n}&X-Amz-Signature=s{n}",
    "s3-v2": AT + "/a.png?AWSAccessKeyId=K&Signature=s{n}&Expires={n}&versionId={v}",
    "gcs": AT + "/a.png?X-Goog-Algorithm=GOOG4-RSA-SHA256&X-Goog-Date={n}&generation={v}&x-goog-signature=s{n}",
    "gcs-v2": AT + "/a.png?GoogleAccessId=a&Expires={n}&Signature=s{n}&generation={v}",
    "azure": AT + "/c/a.png?snapshot={v}&st={n}&se={n}&sp=r&sv=2025-01-05&sr=bs&skoid=o&skt={n}&sig=s{n}%3D",
    "supabase": AT + "/storage/v1/object/sign/b/{v}.png?token=eyJ{n}#t=1",
}
POST = """for body; do curl -sS "$OPENAI_BASE_URL/chat/completions" -H "Authorization: Bearer $OPENAI_API_KEY" \
    ${KEY:+-H "Idempotency-Key: $KEY"} -d "$body"; echo; done"""


def url(n, v=1, scheme="s3"):
    return SCHEMES[scheme].format(n=n, v=v)


def request(tag, address):
    return {
        "model": "gpt-4o-mini",
        "max_tokens": 9,
        "messages": [
            {
                "role": "user",
                "content": [{"type": "text", "text": tag}, {"type": "image_url", "image_url": {"url": address}}],
            }
        ],
    }


class Signed(TestCase):
    @classmethod
    def setUpClass(cls):
        cls.h = home.Home()
        cls.addClassCleanup(cls.h.close)
        cls.vendor, cls.holder = cls.h.vendor, cls.h.hold()

    def post(self, name, *bodies, more=(), **variables):
        # Go's encoder writes "&" like this.
        texts = [json.dumps(body).replace("&", "\\u0026") for body in bodies]
        return self.h.run(name, "sh", "-c", POST, "sh", *texts, more=more, **variables)

    def sent(self, tag):
        return [
            re.search(r"https://shop[^\"]*", job["request"].replace("\\u0026", "&"))[0]
            for job in list(self.vendor.jobs.values())
            if job["tag"] == tag
        ]

    def test_a_run_matches_only_with_the_option(self):
        def bodies(n, v=1):
            return [request("tag1", url(n, v, scheme)) for scheme in SCHEMES]

        out = self.post("one", *bodies(1))
        self.assertEqual(counts(out), (0, 6))
        out = self.post("one", *bodies(2), status=75)
        self.assertEqual(counts(out), (0, 0))
        self.assertRegex(out, r"earlier content:\n +payonce run one --real-money --ignore-signatures -- ")
        # The run remembers the choice.
        for n, more in (2, ["--ignore-signatures"]), (3, []):
            self.assertEqual(counts(self.post("one", *bodies(n), more=more)), (6, 0))
        self.assertEqual(counts(self.post("one", *bodies(4, v=2), more=["--ignore-signatures"])), (0, 6))
        self.assertEqual(counts(self.post("one", *bodies(5), more=["--buy-changed"])), (0, 6))
        self.assertEqual(counts(self.post("one", *bodies(6), status=75)), (0, 0))

    def test_words_after_a_link_are_no_signature(self):
        def post(n, words, **options):
            bodies = [request("tag10", f"{url(n, 1, scheme)} {words}") for scheme in SCHEMES]
            return counts(self.post("worded", *bodies, **options))

        self.assertEqual(post(1, "name it"), (0, 6))
        self.assertEqual(post(1, "draw it"), (0, 6))
        self.assertEqual(post(2, "draw it", status=75), (0, 0))
        self.assertEqual(post(2, "draw it", more=["--ignore-signatures"]), (6, 0))
        self.assertEqual(post(3, "sing it"), (0, 6))

    def test_a_link_inside_a_text(self):
        def post(n, words="Name", v=1, **options):
            bodies = [request("tag11", f"{words} ({url(n, v, scheme)}), please") for scheme in SCHEMES]
            return counts(self.post("inner", *bodies, **options))

        self.assertEqual(post(1), (0, 6))
        self.assertEqual(post(2, status=75), (0, 0))
        self.assertEqual(post(2, more=["--ignore-signatures"]), (6, 0))
        self.assertEqual(len(self.sent("tag11")), 6)
        self.assertEqual(post(3, "Draw"), (0, 6))
        self.assertEqual(post(4, v=2), (0, 6))
        self.assertEqual(post(5, more=["--buy-changed"]), (0, 6))

    def test_samples_stay_separate(self):
        first = self.post("samples", request("tag2", url(1)), request("tag2", url(2)))
        again = self.post("samples", *(request("tag2", url(n)) for n in (3, 4, 5)), more=["--ignore-signatures"])
        self.assertEqual(counts(again), (2, 1))
        self.assertEqual(re.findall(r"tag2 gen\w+", again)[:2], re.findall(r"tag2 gen\w+", first))

    def test_an_idempotency_key(self):
        for n in 1, 2:
            self.assertIn("tag3 gen", self.post("keyed", request("tag3", url(n)), KEY="k"))
        self.assertEqual(self.sent("tag3"), [url(1)])
        for other in request("tag3", url(3, v=2)), request("tag3 more", url(3)):
            self.assertIn("idempotency_key_reuse", self.post("keyed", other, KEY="k", status=75))

    def test_a_queued_call_takes_the_newer_url(self):
        self.h.sql("UPDATE payonce.kind SET total = 1 WHERE kind = 'openai_chat'")
        self.addCleanup(self.h.sql, "UPDATE payonce.kind SET total = NULL")
        self.vendor.gate.clear()
        self.addCleanup(self.vendor.gate.set)
        ahead = self.h.start_run("ahead", *home.ask("tag9 held"))
        processes.wait(lambda: "tag9" in self.vendor.reached)
        runs = []
        for n in 1, 2:
            runs.append(
                self.h.start_run(f"queued{n}", "sh", "-c", POST, "sh", json.dumps(request("tag4", url(n))), KEY="q")
            )
            processes.wait(
                lambda n=n: self.h.sql(
                    "SELECT 1 FROM payonce.generation_task WHERE input::text LIKE '%tag4%' "
                    f"AND coalesce(sent_input, input)::text LIKE '%Signature=s{n}%'"
                )
            )
        self.vendor.gate.set()
        finish(ahead)
        for run in runs:
            self.assertIn("tag4 gen", finish(run))
        self.assertEqual(self.sent("tag4"), [url(2)])

    def test_a_dedupe_key(self):
        def enqueue(n, v=1):
            return self.h.sql(
                f"SELECT payonce.enqueue('openai_chat', '{json.dumps(request('tag5', url(n, v)))}', "
                "dedupe_key => 'd', run_at => now() + '1 hour')"
            )

        task = enqueue(1)
        self.assertEqual(enqueue(2), task)
        self.assertRaisesRegex(AssertionError, "another input", enqueue, 3, v=2)
        self.h.sql(
            f"UPDATE payonce.generation_task SET run_at = now(), due = true WHERE id = {task}; NOTIFY payonce_new, '*'"
        )
        processes.wait(lambda: self.sent("tag5"))
        self.assertEqual(enqueue(4), task)
        self.assertEqual(self.sent("tag5"), [url(2)])
        self.assertEqual(
            self.h.sql(
                "SELECT input::text LIKE '%Signature=s1%', sent_input::text LIKE '%Signature=s2%' "
                f"FROM payonce.generation_task WHERE id = {task}"
            ),
            "t|t",
        )

    def test_a_job_of_steps(self):
        def enqueue(n, v=1):
            job = {
                "steps": {
                    "first": {"kind": "openai_chat", "input": request("tag6 held", url(n, v))},
                    "second": {"kind": "openai_chat", "input": request("tag7", url(n)), "after": ["first"]},
                }
            }
            if v > 1:
                job["steps"]["first"]["try"] = v
            return self.h.sql(f"SELECT payonce.enqueue_job('{json.dumps(job)}', 'j')")

        self.vendor.gate.clear()
        self.addCleanup(self.vendor.gate.set)
        enqueue(1)
        processes.wait(lambda: "tag6" in self.vendor.reached)
        enqueue(2)
        self.vendor.gate.set()
        processes.wait(lambda: self.sent("tag7"))
        enqueue(3)
        self.assertEqual((self.sent("tag6"), self.sent("tag7")), ([url(1)], [url(2)]))
        self.assertEqual(self.h.sql("SELECT count(*) FROM payonce.generation_task WHERE step IS NOT NULL"), "2")
        enqueue(4, v=2)
        processes.wait(lambda: len(self.sent("tag7")) == 2)

    def test_a_batch(self):
        def start(n, *more, versions=(1, 1, 2), status=0):
            self.h.write(
                "rows.jsonl",
                "".join(json.dumps(request("tag8", url(10 * n + i, v))) + "\n" for i, v in enumerate(versions)),
            )
            return finish(
                self.h.start("payonce", "batch", "openai_chat", "rows.jsonl", "--out", "rows", "--real-money", *more),
                status,
            )

        self.assertNotIn("signature", start(1, "--yes", "--limit", "2"))
        out = start(2, "--dry-run", status=1)
        self.assertEqual(out.count("only in the signature"), 2)
        command = re.search(r"keeps their results:\n +(.*)", out)[1].replace(" --dry-run", "")
        for _ in range(2):
            finish(self.h.start("sh", "-c", command))
        self.assertIn("nothing new", start(3, "--ignore-signatures", "--yes"))
        start(4, "--ignore-signatures", "--yes", "--redo", "1")
        self.assertIn("nothing new", start(5, "--ignore-signatures", "--yes"))
        self.assertEqual(sorted(self.sent("tag8")), sorted([url(10), url(11), url(22, 2), url(40)]))
        # --buy-changed overrides the stored option for one start.
        for signature, more, count in (60, ["--buy-changed"], 5), (70, [], 5):
            self.h.write("rows.jsonl", json.dumps(request("tag8", url(signature))))
            finish(self.h.start("payonce", "batch", "rows", "--yes", *more))
            self.assertEqual(len(self.sent("tag8")), count)

    def test_sql_and_the_gateway_agree(self):
        """Damaged URLs, some with words after them: a rerun replays exactly those that SQL finds equal."""
        dice, pairs = random.Random(1), []
        for n in range(36):
            template = dice.choice(list(SCHEMES.values())).replace("{v}", f"v{n}") + f"&row={n}"
            names = [found.start() + 1 for found in re.finditer("[?&]", template)]
            at = dice.choice(names)
            template = template[:at] + dice.choice(["&", "?", "#", "=", "x", "", "sig=&"]) + template[at:]
            pairs.append((template.format(n=1), template.format(n=2)))
        for n in range(36):
            template = dice.choice(list(SCHEMES.values())).replace("{v}", f"w{n}").partition("#")[0]
            template += "".join(dice.choices([",", ".", " ", "&", "红", "(", ";", "a"], k=dice.randrange(4))) + "{n}"
            pairs.append((template.format(n=1), template.format(n=2)))
        self.post("agree", *(request(f"tag{100 + n}", pair[0]) for n, pair in enumerate(pairs)))
        self.post(
            "agree", *(request(f"tag{100 + n}", pair[1]) for n, pair in enumerate(pairs)), more=["--ignore-signatures"]
        )
        equal = self.h.sql(
            f"SELECT payonce.unsigned(p->0) = payonce.unsigned(p->1) FROM jsonb_array_elements('{json.dumps(pairs)}') p"
        )
        self.assertEqual(
            ["t" if len(self.sent(f"tag{100 + n}")) == 1 else "f" for n in range(len(pairs))], equal.split()
        )
        self.assertEqual(set(equal.split()), {"t", "f"})


if __name__ == "__main__":
    unittest.main(warnings="ignore")
