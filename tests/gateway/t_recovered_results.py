"""How a background stream ends, the events of a recovered result, and errors of rarer requests."""

import http.client
import json
import re
import threading

from harness import sandbox as v

ASK = {"model": "m", "stream": True, "background": True}
FAL_ON_LOOPBACK = """key_check = '/check'  upload { url = '/upload' }  quote { url = '/quote' }  find { url = {} }
    cost { url = {} }  gateway { free = {} }  callback { keys = '/keys' }"""
DOWN = 500, v.JSON, {"error": {"message": "Down for now"}}


def sse(*events):
    return "".join(f"data: {json.dumps(event)}\n\n" for event in events).encode()


def created(name):
    return {"type": "response.created", "response": {"id": name, "status": "queued"}}


def events_of(response):
    assert (response.status, response.headers["Content-Type"]) == (200, "text/event-stream"), response.body
    return [json.loads(data) for data in re.findall(r"(?m)^data: ({.*)", response.body.decode())]


def cut(path, body):
    """The row of a call whose stream must break off."""
    response = gateway.send(path, body).getresponse()
    try:
        response.read()
    except http.client.IncompleteRead:
        return v.ended(response)
    raise AssertionError("the stream ended cleanly")


def await_error(task, text):
    v.wait(lambda: v.sql(f"SELECT last_error FROM payonce.generation_task WHERE id = {task}") == text, text)


def an_error_event_is_checked_by_a_poll():
    output = [
        {"type": "reasoning", "id": "a", "content": [{"type": "reasoning_text", "text": "Hm."}]},
        {"type": "message", "id": "b", "content": [{"type": "output_text", "text": "Yes.\n"}]},
        {"type": "function_call", "id": "c", "name": "f", "arguments": '{"x": 1}'},
    ]
    seen = v.script((200, v.SSE, sse(created("r1"), {"type": "error", "message": "stream reset"})))
    v.server.poll = lambda _: (200, v.JSON, {"id": "r1", "status": "completed", "output": output})
    assert cut("/essay/responses", ASK)["status"] == "SUCCEEDED"
    events = events_of(gateway.call("/essay/responses", ASK))
    assert [(e["type"].split(".")[1], e["item_id"], e["delta"]) for e in events if "delta" in e] == [
        ("reasoning_text", "a", "Hm."),
        ("output_text", "b", "Yes.\n"),
        ("function_call_arguments", "c", '{"x": 1}'),
    ]
    assert events[-1]["response"]["output"] == output and len(seen) == 1


def a_failed_response_is_final():
    v.script(
        (
            200,
            v.SSE,
            sse(
                created("r2"),
                {"type": "response.failed", "response": {"id": "r2", "status": "failed", "error": {"message": "no"}}},
            ),
        )
    )
    response = gateway.call("/essay/responses", ASK)
    assert events_of(response)[-1]["type"] == "response.failed"
    assert v.ended(response)["status"] == "FAILED"


def a_cancel_reaches_the_provider():
    done = threading.Event()

    def stream():
        yield sse(created("r3"))
        done.wait(120)

    v.script(lambda r: DOWN if r.path.endswith("/cancel") else (200, v.SSE, stream()))
    v.server.poll = lambda r: DOWN if r.method == "POST" else (200, v.JSON, {"id": "r3", "status": "in_progress"})
    response = gateway.send("/essay/responses", ASK).getresponse()
    task = response.headers["x-payonce-task"]
    v.sql(f"SELECT payonce.cancel({task})")
    await_error(task, "cancel: http 500: Down for now")
    v.server.poll = lambda _: (200, v.JSON, {"id": "r3", "status": "cancelled"})
    assert v.ended(response)["status"] == "CANCELED"
    done.set()


def both_revisions_of_interactions():
    text, thought = {"type": "text", "text": "Yes."}, {"type": "thought", "signature": "s"}
    call = {"type": "function_call", "id": "c", "name": "f", "arguments": {"x": 1}}
    signature = {"type": "thought_signature", "signature": "s"}
    for name, noun, items, deltas in (
        (
            "steps",
            "step",
            [{"type": "user_input", "content": [text]}, thought, {"type": "model_output", "content": [text]}, call],
            [signature, text, {"type": "arguments_delta", "arguments": '{"x":1}'}],
        ),
        ("outputs", "content", [thought, text, call], [signature, text, call]),
    ):
        v.script((200, v.SSE, sse({"event_type": "interaction.created", "interaction": {"id": name}})))
        v.server.poll = lambda _, whole={"id": name, "status": "completed", name: items}: (200, v.JSON, whole)
        cut("/talk/interactions", ASK)
        events = events_of(gateway.call("/talk/interactions", ASK))
        assert [e["event_type"] for e in events[1:-1]] == [f"{noun}.start", f"{noun}.delta", f"{noun}.stop"] * 3
        assert [e["delta"] for e in events if "delta" in e] == deltas, events
        assert events[-1]["interaction"] == {"id": name, "status": "completed"}


def a_stream_that_the_url_asks_for():
    whole = {"candidates": [{"finishReason": "STOP", "content": {"parts": [{"text": "Yes."}]}}]}
    path = "/plain/models/m:streamGenerateContent?alt=sse"
    v.script((200, v.SSE, sse({"candidates": []})))
    task = cut(path, {"contents": []})["id"]
    v.run(
        v.PAYONCE,
        "-c",
        v.CONF,
        "resolve",
        str(task),
        "succeeded",
        "--result",
        json.dumps(whole),
        "--actor",
        "ann",
        "--note",
        "a test",
    )
    assert events_of(gateway.call(path, {"contents": []})) == [whole]


def a_look_up_fails():
    v.script(lambda r: (200, v.SSE, iter([None])) if r.method == "POST" else DOWN)
    task = v.sql("""SELECT payonce.enqueue('stored', '{"messages": []}')""")
    await_error(task, "look-up: http 500: Down for now")
    # A web page is no list without the request, after which it could be bought again.
    for status in 404, 200:
        v.script((status, {}, "<html>"))
        await_error(task, f"look-up: http {status}: an HTML page instead of the expected response")
    v.script(DOWN)
    await_error(task, "look-up: http 500: Down for now")
    v.sql(f"UPDATE payonce.generation_task SET lookup_until = now() WHERE id = {task}")
    v.wait(
        lambda: (
            "look-up: http 500: Down for now"
            in v.sql(f"SELECT detail FROM payonce.generation_task WHERE id = {task} AND status = 'OUTCOME_UNKNOWN'")
        )
    )


def a_result_is_redirected():
    v.script(
        (
            200,
            v.JSON,
            {"request_id": "q", "status_url": v.VENDOR + "/film/status", "response_url": v.VENDOR + "/film/result"},
        )
    )
    v.server.poll = lambda r: (
        (200, v.JSON, {"status": "COMPLETED"})
        if "/status" in r.path
        else (302, {"Location": v.VENDOR + "/login?token=secret"}, "")
    )
    task = v.sql("""SELECT payonce.enqueue('film', '{"prompt": "a fox"}')""")
    await_error(task, f"result: http 302: a redirect to {v.VENDOR}/login")


if __name__ == "__main__":
    v.start()
    v.configure(
        v.kind("essay", "openai", "/essay"),
        v.kind("talk", "gemini_interactions", "/talk"),
        v.kind("plain", "gemini", "/plain"),
        v.kind("stored", "openai_chat", "/stored", more="model = m"),
        v.kind("film", "fal", "/film", FAL_ON_LOOPBACK, 'model = "a/b"'),
    )
    gateway = v.Gateway()
    for case in [
        an_error_event_is_checked_by_a_poll,
        a_failed_response_is_final,
        a_cancel_reaches_the_provider,
        both_revisions_of_interactions,
        a_stream_that_the_url_asks_for,
        a_look_up_fails,
        a_result_is_redirected,
    ]:
        case()
        print("ok:", case.__name__, flush=True)
