"""Outages, refused keys, rate limits and server errors need no operator, and a stream ends on a
cancel or on silence.
"""

import json
import os
import threading
import time
import urllib.parse

from harness import sandbox as v

CHAT = {"model": "m", "messages": []}
OK = (
    200,
    v.JSON,
    {"id": "c", "choices": [{"finish_reason": "stop", "message": {"content": "x"}}], "usage": {"total_tokens": 100}},
)
PAGE = 502, {"content-type": "text/html"}, "<html>bad gateway"
EVENT = b'data: {"choices":[{"delta":{"content":"word "}}]}\n\n'
DECIDED = 'model = m  estimate = "0.01"  unknown { by = ann }'


def kind(name, like="openai_compatible", key="openai", provider=""):
    """Unlike v.kind(), with the default breaker."""
    text = v.kind(name, like, f"/{name}", provider, "model = m  concurrency = 8")
    return text.replace("breaker = 1000", "").replace("key = openai", f"key = {key}")


def secret(name, text, mode=0o600):
    path = v.SANDBOX / "secrets" / name
    path.write_text(text)
    path.chmod(mode)
    owner = (v.SANDBOX / "secrets/openai").stat()
    os.chown(path, owner.st_uid, owner.st_gid)


def enqueue(name, count=1, **more):
    return v.sql(f"""SELECT min(payonce.enqueue('{name}', '{json.dumps({"messages": [], **more})}'))
        FROM generate_series(1, {count})""")


def held(name):
    return v.sql(f"SELECT reason FROM payonce.kind_hold WHERE kind = '{name}'")


def finish(*names):
    """The number of tasks with each status."""
    where = f"FROM payonce.generation_task WHERE kind = ANY ('{{{','.join(names)}}}')"
    v.wait(lambda: not v.sql(f"SELECT 1 {where} AND finished_at IS NULL AND parked_at IS NULL"))
    return json.loads(
        v.sql(f"""SELECT json_object_agg(status, n)
        FROM (SELECT status, count(*) AS n {where} GROUP BY 1) s""")
    )


def posts(seen):
    return sum(request.method == "POST" for request in seen)


def by_key(keys):
    refusal = 401, v.JSON, {"error": {"message": "invalid key"}}
    return lambda r: OK if r.headers.get("authorization", "").removeprefix("Bearer ") in keys else refusal


def an_outage_is_checked_for_free():
    seen = v.script(PAGE)
    enqueue("outage", 40)
    v.wait(lambda: v.sql("SELECT 1 FROM payonce.kind_hold WHERE check_fails AND probe_task IS NULL"))
    v.wait(lambda: not v.sql("SELECT 1 FROM payonce.generation_task WHERE status = 'RUNNING'"))
    lost, checks = posts(seen), len(seen)
    refusal = gateway.call("/outage/chat/completions", CHAT)
    assert (refusal.status, refusal.headers["retry-after"]) == (503, "2"), refusal.body
    assert refusal.headers["x-should-retry"] != "false"
    v.wait(lambda: len(seen) >= checks + 5)
    assert posts(seen) == lost
    v.script(OK)
    assert finish("outage") == {"SUCCEEDED": 40 - lost, "OUTCOME_UNKNOWN": lost}
    assert not held("outage")


def a_queued_task_probes_if_the_check_passes():
    v.script(lambda r: PAGE if r.method == "POST" else OK)
    enqueue("partial", 30)
    v.wait(lambda: v.sql("SELECT 1 FROM payonce.kind_hold WHERE failed_probes > 0"))
    v.script(OK)
    assert finish("partial")["SUCCEEDED"] >= 15 and not held("partial")


def trip(name, script, count=12):
    """Returns the vendor's requests once the hold has settled."""
    seen = v.script(script)
    enqueue(name, count)
    v.wait(lambda: held(name) == "breaker")
    v.wait(lambda: not v.sql(f"SELECT 1 FROM payonce.generation_task WHERE kind = '{name}' AND status = 'RUNNING'"))
    return seen


def age(name, hold, probe):
    """Sets the age of the hold and of its last probe, and returns after two more ticks."""
    v.sql(f"""UPDATE payonce.kind_hold SET since = now() - interval '{hold}', probe_task = NULL,
        probe_failed_at = now() - interval '{probe}' WHERE kind = '{name}'""")
    for _ in range(2):
        v.sql(f"UPDATE payonce.kind_hold SET checked_at = NULL WHERE kind = '{name}'")
        v.wait(lambda: not v.sql(f"SELECT 1 FROM payonce.kind_hold WHERE kind = '{name}' AND checked_at IS NULL"))


def paid_url_down(request):
    return PAGE if request.path.endswith("/completions") else OK


def only_posts_down(request):
    if request.method == "POST":
        return PAGE
    return (501, v.JSON, {}) if "completions" in request.path else OK


def the_paid_url_is_checked_for_free():
    seen = trip("url", paid_url_down)
    v.wait(lambda: v.sql("SELECT 1 FROM payonce.kind_hold WHERE kind = 'url' AND url_fails"))
    lost = posts(seen)
    age("url", "9 minutes", "9 minutes")
    assert posts(seen) == lost
    for request in seen:
        if request.method == "GET" and request.path == "/url/chat/completions":
            assert not request.body and v.KEY not in str(request.headers) and "authorization" not in request.headers
    # A caller probes after a fifth of the hold's age, although the GET fails.
    age("url", "5 minutes", "10 seconds")
    assert gateway.call("/url/chat/completions", CHAT).status == 503 and posts(seen) == lost
    age("url", "5 minutes", "55 seconds")
    gateway.call("/url/chat/completions", CHAT)
    assert posts(seen) == lost + 1
    v.script(OK)
    assert finish("url") == {"SUCCEEDED": 12 - lost, "OUTCOME_UNKNOWN": lost + 1}


def a_broken_get_stops_nothing_for_good():
    trip("broken", paid_url_down)
    v.wait(lambda: v.sql("SELECT 1 FROM payonce.kind_hold WHERE kind = 'broken' AND url_fails"))
    v.script(lambda r: OK if r.method == "POST" else paid_url_down(r))
    age("broken", "11 minutes", "11 minutes")
    assert finish("broken")["SUCCEEDED"] > 0 and not held("broken")
    # If the key check shows the outage, its end needs no wait.
    trip("broken", PAGE)
    v.wait(lambda: v.sql("SELECT 1 FROM payonce.kind_hold WHERE kind = 'broken' AND check_fails"))
    v.script(lambda r: OK if r.method == "POST" else paid_url_down(r))
    finish("broken")


def queued_tasks_probe_slowly():
    seen = trip("slow", only_posts_down, 20)
    for hold, too_soon, due in ("2 minutes", "40 seconds", "61 seconds"), ("1 day", "4 minutes", "5 minutes"):
        lost = posts(seen)
        age("slow", hold, too_soon)
        assert posts(seen) == lost
        age("slow", hold, due)
        v.wait(lambda: v.sql("SELECT 1 FROM payonce.kind_hold WHERE probe_failed_at > now() - interval '30 s'"))
        assert posts(seen) == lost + 1
    v.script(OK)
    age("slow", "1 day", "5 minutes")
    finish("slow")


def a_hold_outlasts_a_quiet_spell():
    trip("quiet", only_posts_down, 3)
    age("quiet", "9 minutes", "9 minutes")
    assert held("quiet")
    age("quiet", "11 minutes", "11 minutes")
    assert not held("quiet")


def a_hold_for_callers_or_a_decision_ends_soon():
    v.script(only_posts_down)
    for n in range(3):
        gateway.call("/callers/chat/completions", CHAT | {"seed": n})
    v.wait(lambda: held("callers"))
    age("callers", "24 seconds", "24 seconds")
    assert not held("callers")
    trip("decided", only_posts_down, 1)
    v.script(OK)
    age("decided", "31 seconds", "31 seconds")
    v.wait(lambda: finish("decided") == {"SUCCEEDED": 1})


def a_resent_step_with_a_deadline_is_no_probe():
    seen = trip("timed", only_posts_down, 1)
    task = v.wait(lambda: v.sql("SELECT id FROM payonce.generation_task WHERE kind = 'timed' AND parked_at < now()"))
    v.sql(f"""SELECT payonce.resolve({task}, 'requeue', 'ann', 'again');
        UPDATE payonce.generation_task SET start_by = now() + '1 day' WHERE id = {task}""")
    lost = posts(seen)
    age("timed", "2 minutes", "2 minutes")
    assert posts(seen) == lost
    v.script(OK)
    v.sql(f"UPDATE payonce.generation_task SET start_by = NULL WHERE id = {task}")
    assert finish("timed") == {"SUCCEEDED": 1}


def the_end_of_a_hold_rechecks_its_tasks():
    """The vendor has stored the completions whose responses were lost."""

    def reply(request):
        label = urllib.parse.parse_qs(request.path.partition("?")[2]).get("metadata[payonce]", [""])[0]
        found = OK[2] | {"id": label, "metadata": {"payonce": label}}
        return 200, v.JSON, {"data": [found], "has_more": False} if label else found

    seen = v.script(PAGE)
    enqueue("found", 3)
    v.wait(lambda: v.sql("SELECT 1 FROM payonce.kind_hold WHERE kind = 'found' AND check_fails"))
    v.sql("UPDATE payonce.generation_task SET lookup_until = now() WHERE kind = 'found'")
    assert finish("found") == {"OUTCOME_UNKNOWN": 3} and posts(seen) == 3
    seen, v.server.poll = v.script(reply), lambda r: (200, v.JSON, OK[2] | {"id": r.path.rpartition("/")[2]})
    v.wait(lambda: finish("found") == {"SUCCEEDED": 3})
    assert posts(seen) == 0


def an_account_hold_ends_with_a_new_key():
    v.script(by_key({"new"}))
    enqueue("keyed", 20)
    v.wait(lambda: held("keyed") == "account")
    secret("rotated", "new")
    assert finish("keyed") == {"SUCCEEDED": 20} and not held("keyed")


def an_operators_hold_stays():
    seen = v.script(OK)
    v.sql("SELECT payonce.hold('keyed', 'ann', 'why'); UPDATE payonce.kind_hold SET since = '2020-1-1'")
    enqueue("keyed")
    assert gateway.call("/keyed/chat/completions", CHAT).status == 424
    later = v.sql("SELECT payonce.enqueue('outage', '{}', run_at => now() + '2 s')")
    v.wait(lambda: v.sql(f"SELECT 1 FROM payonce.generation_task WHERE id = {later} AND progress = 1"))
    assert held("keyed") == "operator" and len(seen) == 1
    v.sql("SELECT payonce.release_kind('keyed', 'ann')")
    finish("keyed")


def an_expired_token_is_read_again():
    """Each worker uses its token: one that is refused at its first use, just read, is a bad key."""
    together = threading.Barrier(8, timeout=120)

    def reply_to_all(request):
        reply = by_key({f"token{n}"})(request)
        if reply is OK:
            together.wait()
        return reply

    v.script(reply_to_all)
    for n in range(2):
        secret("token", f"token{n}")
        enqueue("cached", 8)
        assert finish("cached") == {"SUCCEEDED": 8 * (n + 1)}
    secret("token", "token2")
    v.script(by_key({"token2"}))
    assert gateway.call("/cached/chat/completions", CHAT).status == 200
    assert not v.sql("SELECT 1 FROM payonce.kind_event WHERE kind = 'cached'")


def kinds_share_the_pace_of_their_key():
    """The token limit is 40 requests, and 20 come back each second."""
    bucket, lock, refused = {"left": 4000, "at": time.monotonic()}, threading.Lock(), []

    def reply(request):
        with lock:
            now = time.monotonic()
            bucket.update(left=min(4000, bucket["left"] + (now - bucket["at"]) * 2000), at=now)
            if bucket["left"] < 100:
                refused.append(request)
                return 429, v.JSON | {"retry-after": "1"}, {"error": {"message": "slow down"}}
            bucket["left"] -= 100
            return (
                200,
                v.JSON
                | {
                    "x-ratelimit-limit-tokens": "4000",
                    "x-ratelimit-remaining-tokens": int(bucket["left"]),
                    "x-ratelimit-reset-tokens": f"{int((4000 - bucket['left']) / 2)}ms",
                },
                OK[2],
            )

    seen = v.script(reply)
    v.sql("""SELECT payonce.enqueue(k, '{"messages": []}')
        FROM unnest('{left,right}'::text[]) k, generate_series(1, 70)""")
    assert finish("left", "right") == {"SUCCEEDED": 140} and not refused, len(refused)
    assert {request.path.split("/")[1] for request in seen[50:70]} == {"left", "right"}


def an_error_response_is_looked_up_briefly():
    error = 500, v.JSON, {"error": {"message": "the vendor's words", "type": "server_error"}}
    seen = v.script(lambda r: error if r.method == "POST" else (200, v.JSON, {"data": []}))
    task = enqueue("stored")
    row = f"FROM payonce.generation_task WHERE id = {task}"
    v.wait(lambda: len(seen) > 1)
    assert v.sql(f"SELECT lookup_until < now() + '30 s' AND send_until IS NULL {row}") == "t"
    v.sql(f"UPDATE payonce.generation_task SET lookup_until = now() WHERE id = {task}")
    assert finish("stored") == {"OUTCOME_UNKNOWN": 1} and posts(seen) == 1
    assert v.sql(f"SELECT reason, detail LIKE '%vendor''s words%' {row}") == "http_500|t"


def a_cancel_closes_a_stream():
    closed = threading.Event()

    def endless():
        try:
            while True:
                yield EVENT
                time.sleep(0.05)
        finally:
            closed.set()

    v.script(lambda _: (200, v.SSE, endless()))
    response = gateway.send("/brief/chat/completions", CHAT | {"stream": True}).getresponse()
    assert v.sql(f"SELECT payonce.cancel({response.headers['x-payonce-task']})") == "requested"
    row = v.ended(response)
    assert (row["status"], row["reason"]) == ("CANCELED", "stream_canceled"), row
    assert row["submit_started_at"] and row["cost_actual"] != 0
    assert closed.wait(60)


def only_silence_ends_a_stream():
    def stream(pause, count):
        for _ in range(count):
            yield EVENT
            time.sleep(pause)
        yield b"data: [DONE]\n\n"

    v.script(lambda _: (200, v.SSE, stream(0.1, 45)))
    assert gateway.call("/brief/chat/completions", CHAT | {"stream": True}).body.endswith(b"[DONE]\n\n")
    v.script(lambda _: (200, v.SSE, stream(100, 1)))
    response = gateway.send("/brief/chat/completions", CHAT | {"stream": True}).getresponse()
    assert v.ended(response)["reason"] == "timeout"


if __name__ == "__main__":
    v.start()
    secret("rotated", "old")
    secret("program", f"#!/bin/sh\ncat {v.SANDBOX}/secrets/token\n", 0o700)
    v.configure(
        kind("outage"),
        *map(kind, ("partial", "url", "broken", "slow", "quiet", "callers")),
        *(kind(name).replace("model = m", DECIDED) for name in ("decided", "timed")),
        kind("found", "openai_chat"),
        kind("keyed", key="rotated"),
        kind("cached", key="program"),
        kind("left"),
        kind("right"),
        kind("stored", "openai_chat"),
        kind("brief", provider="submit { timeout = 3 }"),
    )
    gateway = v.Gateway()
    for case in [
        an_outage_is_checked_for_free,
        a_queued_task_probes_if_the_check_passes,
        the_paid_url_is_checked_for_free,
        a_broken_get_stops_nothing_for_good,
        queued_tasks_probe_slowly,
        a_hold_outlasts_a_quiet_spell,
        a_hold_for_callers_or_a_decision_ends_soon,
        a_resent_step_with_a_deadline_is_no_probe,
        the_end_of_a_hold_rechecks_its_tasks,
        an_account_hold_ends_with_a_new_key,
        an_operators_hold_stays,
        an_expired_token_is_read_again,
        an_error_response_is_looked_up_briefly,
        a_cancel_closes_a_stream,
        only_silence_ends_a_stream,
        kinds_share_the_pace_of_their_key,
    ]:
        case()
        print("ok:", case.__name__, flush=True)
