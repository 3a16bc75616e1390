"""What happens to the user.  Each action is a short episode that begins with unfinished work.

The vendor recovers after each action, and the next one starts from the advice that is on the screen.
"""

import contextlib
import re
import shlex
import signal
import time

import advice
from desk import KEY_VARIABLES, Shell
from harness import bill
from judge import MESSAGE
from mocks import job_apis
from mocks.failing_vendor import KEY, KEYS, OTHER_KEY, RESPONSES, ROTATED_KEY, SNAPSHOT
from projects import FLOWS, SETTINGS, Album, Assistant, Client, Jobs, Sheet, Unnamed

ACTIONS = {}
# Actions that payonce does not pass yet.  They run only if they are named.
SWITCHED_OFF = set()
# t_reruns.sh names these.  Among the defaults they would change the story of each seed.
NAMED_ONLY = {
    "full-pace",
    "edit-turn",
    "edit-document",
    "free-failure",
    "hopeless",
    "retired-model",
    "searches",
    "retouch-and-move",
    "overbilled",
}


def action(*traits):
    """Registers an action for the flows that have all of these traits."""

    def register(function):
        ACTIONS[function.__name__.replace("_", "-")] = function, set(traits)
        return function

    return register


def has_trait(user, trait):
    return trait in user.project.traits


def chance(user, probability):
    return user.random.random() < probability


def to_the_end(shell):
    return False


def leave_at_vendor(user):
    """Stops the command while the vendor works, and switches the computer off, so that nothing is collected."""
    user.vendor.change(is_slow=True)
    user.repeat(shuts_down=True)
    if any(not order.result for order in user.vendor.open_jobs()):
        user.verb("status", may_fail=True)
        user.history.add("uncollected")


def leave_unsent(user):
    """Stops the command while a rate limit keeps its rows from being sent."""
    step = "upload" if has_trait(user, "half") and user.project.provider != "anthropic" else "submit"
    user.vendor.change(troubles={step: "429"})
    user.repeat(until=lambda shell: user.requests(bad=True) or user.is_bored(shell))
    user.vendor.recover()


def lose_submit(user, troubles):
    """The vendor accepts the work and loses its response; then the command runs until it gives up."""
    user.vendor.change(troubles=troubles | {"submit": user.random.choice(["500", "reset"])})
    user.repeat(until=user.is_bored)
    user.vendor.recover()


@action()
def trouble(user):
    """One request keeps getting one of the sweep's bad responses."""
    steps = ["submit"] + ["poll", "download"] * has_trait(user, "polled")
    steps += ["upload"] if has_trait(user, "half") else ["result"] * has_trait(user, "polled")
    user.vendor.change(troubles={user.random.choice(steps): user.random.choice(RESPONSES)})
    user.repeat()
    if chance(user, 0.5):
        user.go_on()


@action()
def interrupt(user):
    """SIGINT, SIGTERM or SIGKILL while the vendor works."""
    user.vendor.change(is_slow=True)
    user.repeat(stop=user.random.choice([signal.SIGINT, signal.SIGINT, signal.SIGTERM, signal.SIGKILL]))


@action()
def late_list(user):
    """A submit's response is lost, and the vendor lists the request only after the look-ups have ended."""
    user.vendor.change(is_lagging=True)
    lose_submit(user, {})


@action("batch")
def failing_list(user):
    """The same, but the list fails, also while the user follows the advice."""
    response = user.random.choice(RESPONSES)
    lose_submit(user, {"look-up": response})
    user.vendor.change(troubles={"look-up": response})
    user.go_on()


@action("half")
def lost_and_slow(user):
    """A create's response is lost, and the user follows the advice before the vendor batch has ended."""

    def has_waited(shell):
        return user.requests("poll") or len(user.requests("look-up")) > 5 or user.is_bored(shell)

    user.vendor.change(is_slow=True, troubles={"submit": "reset"})
    user.repeat(until=has_waited)
    user.vendor.change(troubles={})
    user.go_on(until=has_waited)


@action("polled")
def days_later(user):
    """Twice the user comes back after three days, on a bad network, and follows the advice."""
    leave_at_vendor(user)
    user.vendor.change(is_slow=False, troubles={"poll": user.random.choice(["500", "html", "reset"])})
    for _ in range(2):
        user.desk.let_days_pass(3)
        user.vendor.age(3 * 86400)
        user.repeat()
        user.go_on()


@action("polled")
def expired_results(user):
    """The user returns after 35 days, when the vendor has deleted the results."""
    leave_at_vendor(user)
    user.vendor.recover()
    user.vendor.delete_results()
    user.desk.let_days_pass(35)
    user.vendor.age(35 * 86400)


@action("half")
def large_result(user):
    """A row of a vendor batch has 8 MB."""
    user.project.add_rows(1, "large")
    user.repeat()
    for _ in range(2):
        if user.advice:
            user.go_on()


@action("polled")
def other_key(user):
    """The work is at the vendor, and the user follows the advice with a wrong key, or another account's."""
    leave_at_vendor(user)
    user.vendor.recover()
    user.desk.use_key(user.random.choice([OTHER_KEY, OTHER_KEY, "made-up:wrong-key"]))
    # Jobs are polled in the background with that key, until the right one replaces it.
    is_half = has_trait(user, "half")
    for step in user.repeat, user.go_on if is_half else user.repeat:
        step(
            may_fail=True,
            awaits_rest=is_half,
            until=lambda shell: len(user.requests("poll", "key-check")) > 4 or user.is_bored(shell),
        )
    user.desk.use_key(KEY)
    if not is_half:
        user.repeat()


def change_mind(user, edit):
    """Edits while the rows are unsent, or in a vendor batch that then expires."""
    is_out = has_trait(user, "half") and chance(user, 0.5)
    (leave_at_vendor if is_out else leave_unsent)(user)
    edit()
    user.project.save()
    if is_out:
        user.repeat()
        user.vendor.expire_batches()
        user.vendor.recover()
    user.go_on()


@action("batch")
def edit_sheet(user):
    """Rewrites the unfinished rows, and perhaps removes one."""

    def edit():
        rows, done = user.project.rows, user.project.results()
        names = [tag.partition("/")[0] for tag in user.project.tags() if tag not in done]
        rows |= {name: rows[name] + 1 for name in names}
        if len(names) > 1 and chance(user, 0.5):
            del rows[names[-1]]

    change_mind(user, edit)


@action("batch", "text")
def edit_prompt(user):
    """Replaces the prompt while rows are unsent, or in a vendor batch that expires."""

    def edit():
        user.project.prompt += 1

    change_mind(user, edit)


@action("batch")
def save_as_workbook(user):
    """The rows are bought or at the vendor, and the sheet becomes a workbook that shows the same."""
    if chance(user, 0.5):
        leave_at_vendor(user)
        user.vendor.recover()
    else:
        user.finish()
    user.project.is_workbook = True
    user.project.save()
    user.repeat()


@action("batch")
def try_first(user):
    """Takes back the last row with --limit."""
    leave_unsent(user)
    user.repeat("--limit", str(len(user.project.rows) - 1))
    user.advice = []


@action("half")
def drop_flag(user):
    """Forgets --half-price while rows wait, and agrees to nothing."""
    leave_unsent(user)
    user.repeat(without=("--half-price", "--yes"), agrees=False)
    user.advice = []


@action("batch")
def cancel(user):
    """`payonce cancel` while the instance is stopped."""
    (leave_at_vendor if has_trait(user, "polled") and chance(user, 0.7) else leave_unsent)(user)
    user.verb("cancel", "--job", user.job, until=to_the_end)
    user.vendor.recover()
    user.repeat()


def one_more_row(user, has_side):
    """A limit that allows one more row than the vendor has billed, with or without those of shared_budget()."""
    return round(
        sum(e["price"] for e in user.history.of("charge") if has_side or not e["tag"].startswith("side"))
        + 1.5 * user.project.price,
        6,
    )


def billed_apart(user):
    """No budget counts the batch of own_instance()."""
    return sum(e["price"] for e in user.history.of("charge") if e["tag"].startswith("side_apart"))


@action("batch")
def max_spend(user):
    """A batch's --max-spend admits one more row."""
    user.repeat("--max-spend", str(one_more_row(user, False)))
    user.go_on()


@action()
def tight_limit(user):
    """Allows one more row than the vendor has billed, by a run's --limit or a budget."""
    limit = one_more_row(user, False)
    if has_trait(user, "run"):
        user.repeat(user.random.choice(["--limit", "--max-spend"]), str(limit))
        user.go_on()
        return
    user.project.set_budget(limit)
    # A batch's own budget without a period counts only that batch, but the verdict adds up all charges.
    user.project.budget = one_more_row(user, True)
    user.repeat()
    user.project.set_budget(None)


@action()
def shared_budget(user):
    """A run and a batch take turns under the runs' budget, which allows one side row and one more of the project."""
    main, is_run = user.project, has_trait(user, "run")
    if "--state" in main.options:
        user.repeat()
        return
    kind, *facts = FLOWS["chat" if is_run else "run"]
    side = kind(user.desk, *facts)
    side.add_rows(1, "side")
    program, options = (main, main.options) if is_run else (side, side.options)
    program.options = [*options, "--settings", "runs.conf"]
    program.options.remove("settings.conf")
    program.options.remove("--settings")
    limit = round(one_more_row(user, True) + side.price, 6)
    for budget, turns in (limit, (program, side, main)), (None, (program, side)):
        stated = f"budget all {{ limit = {budget - billed_apart(user):.6f}  per = ever }}\n" if budget else ""
        user.desk.write("runs.conf", SETTINGS + stated)
        main.budget = side.budget = budget
        for user.project in dict.fromkeys(turns):
            user.repeat(may_fail=True)
    user.project, program.options, user.advice = main, options, []


@action("polled")
def run_beside(user):
    """While the batch is stopped and its work is at the vendor, a run has another account's key."""
    leave_at_vendor(user)
    user.vendor.recover()
    if "--state" not in user.project.options:
        user.type(
            "payonce run beside --real-money -- sleep 3", project="beside", **dict.fromkeys(KEY_VARIABLES, OTHER_KEY)
        )
        assert not user.requests(), "the run has asked for the batch's work"


@action()
def redo(user):
    """Asks for the last answer again, interrupts that, and repeats the command line."""
    user.finish()
    tag = user.project.tags()[-1]
    words = "--redo", "last" if has_trait(user, "run") else tag.partition("/")[0]
    user.history.add("redo", tag=tag)
    user.vendor.change(is_slow=True)
    user.repeat(*words)
    user.vendor.recover()
    user.repeat(*words)


@action("run")
def buggy_program(user):
    """The program fails after a good response, and the user mends it."""
    user.finish()
    bug = user.desk.write("bug", "")
    user.repeat()
    bug.unlink()
    user.go_on()


@action("run")
def cut_stream(user):
    """The stream of a background response breaks, and the vendor finishes it."""
    user.project.add_rows(1, "stream")
    user.repeat(may_fail=True)
    user.go_on(may_fail=True)


@action("run")
def own_batch(user):
    """The program makes a vendor batch of its own, and is interrupted while it polls."""
    user.finish()
    user.project.add_rows(1, "batch")
    user.vendor.change(is_slow=True)
    user.repeat(
        until=lambda shell: user.requests("poll") or user.is_bored(shell),
        stop=user.random.choice([signal.SIGINT, signal.SIGKILL]),
    )
    user.vendor.recover()
    user.go_on()


@action("run")
def priced_batch(user):
    """Under a limit, the program's own batch is refused until the user gives it a price."""
    user.finish()
    user.project.add_rows(1, "batch")
    limit = "--max-spend", str(one_more_row(user, False))
    user.repeat(*limit, may_fail=True)
    assert not user.has_ordered(), "a request without a price has passed the limit"
    user.repeat(*limit, "--price", f"/v1/batches={user.project.price / 2}", may_fail=True)
    user.repeat("--max-spend", "none")


@action("run")
def own_results(user):
    """The program skips the answers that it has, and is killed while it waits for another."""
    user.finish()
    user.project.add_rows(2)
    resumes = user.desk.write("resumes", "")
    user.vendor.change(is_slow=True)
    user.repeat("--no-replay", stop=signal.SIGKILL)
    user.vendor.recover()
    user.repeat("--no-replay", may_fail=True)
    resumes.unlink()
    user.advice = []


@action("run")
def look_up(user):
    """A response is lost under --lookups, so the vendor still has it."""
    user.vendor.change(troubles={"submit": "reset"})
    user.repeat("--lookups", until=user.is_bored)
    user.vendor.recover()
    user.go_on()


@action("run")
def hung_call(user):
    """The vendor never answers one call, and the user follows the advice meanwhile."""
    user.vendor.change(hangs=1)
    user.repeat(until=lambda shell: user.has_ordered(), awaits_rest=False)
    for option in "--park", "--retry-parked":
        for line in [line for line in user.advice if advice.has(line, option)][:1]:
            user.type(line, is_pasted=True, may_fail=True, awaits_rest=False)


@action("run")
def decide_ahead(user):
    """A response is lost under one of the options that deal with that."""
    user.vendor.change(troubles={"submit": "reset"})
    user.repeat(until=user.is_bored)
    user.vendor.recover()
    user.repeat(user.random.choice(["--rebuy-below", "--rebuy-expected"]), "0.05", may_fail=True)
    user.advice = []


@action("run")
def in_ci(user):
    """A job records the run, and one without a key replays it after a row was added."""
    user.finish()
    user.repeat("--strict", "--stop")
    user.project.add_rows(1)
    user.repeat("--replay-only", "--stop", may_fail=True, OPENAI_API_KEY="")
    user.go_on()


@contextlib.contextmanager
def active_run(user, key):
    """Another run is under way, and has exported this key."""
    words = "payonce", "run", "other", *user.project.options, "--", "sh", "-c", "echo begun; exec sleep 600"
    other = Shell(user.desk, shlex.join(words), {"OPENAI_API_KEY": key})
    while "begun\n" not in other.shown() and other.read(1):
        pass
    yield
    other.signal(signal.SIGINT)
    other.process.wait()
    user.desk.await_rest()


@action("run")
def busy_instance(user):
    """Another run is under way with another key."""
    user.finish()
    with active_run(user, OTHER_KEY):
        user.repeat(may_fail=True)


@contextlib.contextmanager
def other_project(user, label, kind=Sheet, facts=FLOWS["chat"][1:], rows=3):
    """The user turns to another project in the same state directory, by default a batch of chat."""
    main, before = user.project, (user.advice, user.job, user.state)
    user.project, user.advice = kind(user.desk, *facts, label=f"side_{label}"), []
    user.project.options = list(main.options)
    user.project.add_rows(rows, user.project.label)
    yield user.project
    user.project, (user.advice, user.job, user.state) = main, before


def elsewhere(user):
    return dict.fromkeys(KEY_VARIABLES, OTHER_KEY) | dict.fromkeys(
        ["OPENAI_BASE_URL", "SERVER"], f"{user.test_server.url}/v1"
    )


@action("batch")
def resume(user):
    """Continues a batch that has unsent rows."""
    leave_unsent(user)
    user.repeat("--dry-run")
    user.repeat()


@action("batch", "text")
def handbook(user):
    """After a trial the prompt gets a handbook, and later loses it."""
    user.project.add_rows(1)
    for user.project.handbook in 0, 30000, 0:
        user.project.prompt += 1
        user.project.save()
        user.finish()


@action()
def open_requests(user):
    """Responses are lost under a limit, and the requests have no output limit."""
    with other_project(user, "open") as side:
        side.limits_tokens = False
        side.options += ["--max-spend", "0.10", "--set", "store=false"]
        lose_submit(user, {})
        user.finish()


@action("batch")
def searches(user):
    """Rows look things up on the web under a limit, and the vendor charges for each search."""
    for flow, tool in ("half-gemini", '{"googleSearch": {}}'), ("half-anthropic", '{"type": "web_search_20250305"}'):
        with other_project(user, flow[5:], facts=FLOWS[flow][1:]) as side:
            side.options += ["--max-spend", "0.05", "--set", f"tools=[{tool}]"]
            user.repeat()
            user.finish()


@action("batch")
def second_batch(user):
    """While rows are unsent, another batch has another key and server."""
    leave_unsent(user)
    with other_project(user, "second") as side:
        side.variables = elsewhere(user)
        user.finish()


@action("run")
def second_run(user):
    """While a requeued call waits for its run, another run has another key and server."""
    user.finish()
    user.project.add_rows(1)
    lose_submit(user, {})
    for task in re.findall(r" show (\d+)", "\n".join(user.advice)):
        user.verb("resolve", task, "requeue", "--force", "--actor", "ann", "--note", "lost")
    user.type(
        shlex.join(["payonce", "run", "second", *user.project.options, "--", "sleep", "3"]),
        project="second",
        **elsewhere(user),
    )


@action()
def test_server(user):
    """A batch is tried at a test server, and then started at the vendor."""
    with other_project(user, "tried") as side:
        user.repeat("--limit", "2", **elsewhere(user))
        user.repeat(may_fail=True)
        for tag in side.tags()[:2]:
            user.history.add("redo", tag=tag)
        user.paste()
        user.finish()


@action()
def equal_files(user):
    """Two rows have equal files.  With a long prompt they reach the database in different statements."""
    with other_project(user, "album", Album) as side:
        side.handbook = user.random.choice([0, 60000, 60000])
        side.save()
        user.repeat()
        user.history.add("outcome", wanted=side.tags(), results=side.results())


def spans_days(user):
    """Whether the story's charges may belong to several periods of a budget, a minute from now."""
    return user.desk.has_aged or user.history.epoch // 86400 != (time.time() + 60) // 86400


@contextlib.contextmanager
def budget_with_room(user, room, period):
    """`payonce budget` allows so much more.  Yields the highest bill that this allows."""
    limit = round(user.counted() + room, 6)
    billed = sum(e["price"] for e in user.history.of("charge"))
    user.verb("budget", "--limit", str(limit), "--per", period)
    yield billed + room + bill.rounding(str(limit))
    user.project.budget = None
    user.verb("budget", "--limit", "none")
    user.advice = []


@action()
def monthly_limit(user):
    """`payonce budget` allows one more row, whatever the settings of the next command are."""
    user.finish()
    if spans_days(user):
        return
    user.project.add_rows(2)
    with budget_with_room(user, 1.5 * user.project.price, "month") as user.project.budget:
        user.repeat()


@action("batch")
def full_pace(user):
    """A batch is interrupted, and then killed, each time with more than 8 requests open."""
    with other_project(user, "pace") as side:
        side.options = [word for word in side.options if word not in ("--concurrency", "1")]
        for stop in signal.SIGINT, signal.SIGKILL:
            side.add_rows(100, side.label)
            user.vendor.change(delay=2)
            end = user.repeat("--max-spend", "5", until=lambda shell: user.vendor.open_calls > 8, stop=stop)
            assert end["is_stopped"], "the batch never had more than 8 requests open"
        user.finish()


@action("batch")
def hopeless(user):
    """The account has no quota for the model, or the vendor lacks it.  Each start must end by itself."""
    with other_project(user, "hopeless", rows=20):
        user.vendor.change(troubles={"submit": user.random.choice(["no-quota", "404"])})
        tried = set()
        for _ in range(2):
            end = user.repeat(until=to_the_end)
            sent = {tag for request in user.requests("submit") for tag in request["tags"]}
            assert len(sent) == 8 and not sent & tried, f"these rows were sent: {sorted(sent)}"
            assert end["status"] == 1 and MESSAGE in " ".join(end["screen"].split()), "the refusal is not shown"
            tried |= sent
        user.vendor.recover()
        user.repeat()
        assert user.is_done(), "the same command has not bought the refused rows"


@action("batch")
def retired_model(user):
    """The vendor drops the model of a sheet that then grows, and the user fills in the advised command."""
    with other_project(user, "retired") as side:
        user.finish()
        side.add_rows(12, side.label)
        user.vendor.change(troubles={"submit": "no-model"})
        line = next(line for line in user.repeat(until=to_the_end)["advice"] if "--model NAME" in line)
        user.vendor.recover()
        for _ in range(2):
            user.type(line.replace("NAME", SNAPSHOT), is_pasted=True)
        assert user.is_done(), "the new model has not bought the other rows"


def paste_redo(user):
    """Pastes the advised --redo twice."""
    lines = [line for line in user.advice if advice.has(line, "--redo")]
    assert lines, "no --redo was advised"
    for _ in range(2):
        assert user.type(lines[0], is_pasted=True)["status"] == 0, "the advised --redo has failed"
    assert not user.has_ordered(), "the repeated --redo has ordered again"


def outdate_answers(user, **edit):
    """After this edit of the project, none of its answers is valid."""
    side = user.project
    side.save()
    user.finish()
    stale = set(side.results().values())
    vars(side).update(edit)
    side.save()
    user.repeat(may_fail=True)
    assert not (user.has_ordered() or side.results()), "an answer was given or bought in an outdated context"
    for tag in side.tags():
        user.history.add("redo", tag=tag)
    paste_redo(user)
    assert user.is_done() and stale.isdisjoint(side.results().values()), "an answer is missing or stale"


@action("run")
def edit_turn(user):
    """Edits a conversation, and pastes the advised --redo twice."""
    with other_project(user, "talk", Assistant) as side:
        outdate_answers(user, rows=side.rows | {next(iter(side.rows)): 2})


@action("run")
def edit_document(user):
    """Edits a vector store, and pastes the advised --redo twice."""
    with other_project(user, "store", Assistant) as side:
        side.document = "file-first"
        outdate_answers(user, document="file-second")


@action("run")
def free_failure(user):
    """The program's own vendor batch fails at no cost, and a rerun replays that failure."""
    user.finish()
    user.project.add_rows(1, "batch")
    user.vendor.batches.plans.append("fail")
    for _ in range(2):
        user.repeat(may_fail=True)
    assert not user.has_ordered(), "a failed job was ordered again unasked"
    paste_redo(user)


def clips(provider, model):
    return {"batch", "polled"}, provider, model


def script(provider, model):
    return {"run", "polled"}, provider, model


def buy_under_limit(user, label, facts, limit):
    with other_project(user, label, facts=facts, rows=4) as side:
        side.options += ["--max-spend", limit]
        user.finish()


@action()
def guessed_price(user):
    """A batch under --max-spend has a model that is billed by the seconds of a recording, with or without a maximum."""
    buy_under_limit(user, "avatar", clips("fal", job_apis.OMNIHUMAN), "5")
    buy_under_limit(user, "lips", clips("fal", job_apis.LIPSYNC), "5")


@action()
def overbilled(user):
    """A batch and a script have had one bill above its firm bound, and then get more rows than their limit allows."""
    for label, more in (
        ("dear", {"facts": clips("fal", job_apis.OVERBILLED)}),
        ("dearer", {"kind": Jobs, "facts": script("fal", job_apis.OVERBILLED)}),
    ):
        with other_project(user, label, rows=1, **more) as side:
            side.options += ["--max-spend", "2.80"]
            user.finish()
            side.add_rows(5, side.label)
            user.repeat(may_fail=True)
            user.finish()


@action()
def open_duration(user):
    """The same with a model that chooses the clip's duration."""
    buy_under_limit(user, "seedance", clips("ark", job_apis.SEEDANCE), "10")


@action()
def guessed_budget(user):
    """A script submits all its jobs at once under a daily budget, to the same models."""
    user.finish()
    if spans_days(user):
        return
    for label, model in ("studio", job_apis.OMNIHUMAN), ("dubbing", job_apis.LIPSYNC):
        with other_project(user, label, Jobs, script("fal", model), rows=4) as side:
            with budget_with_room(user, 5, "day") as side.budget:
                user.repeat()
            user.finish()


@action()
def filtered_clip(user):
    """Veo withholds one clip at no cost, and the limit has room for buying it again."""
    with other_project(user, "veo", facts=clips("vertex_veo", job_apis.VEO)) as side:
        side.options += ["--max-spend", "10"]
        user.vendor.change(filters=1)
        user.repeat(may_fail=True)
        user.finish()


@action()
def next_day(user):
    """A script whose jobs return text or files is run again, when the vendor has forgotten them."""
    for label, facts in ("text", script("replicate", job_apis.WHISPER)), ("file", script("fal", job_apis.KLING)):
        with other_project(user, label, Jobs, facts, rows=2) as side:
            user.finish()
            user.repeat()
            user.history.add("outcome", wanted=side.tags(), results=side.results())


@action()
def leave_clips(user):
    """A batch at Replicate, which keeps results for an hour, is interrupted or killed while its jobs run."""
    with other_project(user, "clips", facts=clips("replicate", job_apis.REPLICATE_KLING)):
        interrupt(user)
        user.finish()


@action()
def leave_jobs(user):
    """A script is interrupted while its jobs run: once with --stop, and once without."""
    with other_project(user, "left", Jobs, script("replicate", job_apis.WHISPER), rows=0) as side:
        for more in ["--stop"], []:
            side.add_rows(1, side.label)
            user.vendor.change(is_slow=True)
            user.repeat(*more, until=lambda shell: user.has_ordered() and user.requests("poll"))
            if more:
                user.history.add("uncollected")
            user.advice = []
            user.finish()


@action()
def held_budget(user):
    """A stopped half-price batch has reserved all of the daily budget, while a run and a batch need some."""
    user.finish()
    if spans_days(user):
        return
    with other_project(user, "holder", facts=FLOWS["half-openai"][1:], rows=1) as holder:
        holder.limits_tokens = False
        with budget_with_room(user, 0.05, "day") as holder.budget:
            leave_at_vendor(user)
            assert user.has_ordered(), "the batch was not sent"
            for label, kind, flow in ("beside", Assistant, "run"), ("behind", Sheet, "chat"):
                with other_project(user, label, kind, FLOWS[flow][1:], rows=1) as side:
                    side.budget = holder.budget
                    screen = user.repeat(until=user.is_bored)["screen"]
                    user.history.add("held", by=holder.label)
            user.vendor.recover()
            for place, line in advice.commands_elsewhere(screen)[:1] * 2:
                assert user.desk.home.samefile(place) and user.type(line, is_pasted=True)["status"] == 0, (
                    "the holder's command has failed"
                )
        user.finish()


@action()
def purge_and_insert(user):
    """After a purge has freed the disk, a row is inserted above those whose files are numbered."""
    with other_project(user, "numbered", Unnamed, FLOWS["clip"][1:]) as side:
        user.finish()
        assert user.verb("purge", "--job", side.name, "--batches")["status"] == 0, "the purge has failed"
        side.rows = {f"{side.label}0": 1} | side.rows
        side.save()
        user.advice = []
        user.finish()


@action()
def retouch_and_move(user):
    """A result is retouched, and the folder is moved while new rows, which renumber the files, are at the vendor."""
    with other_project(user, "retouched", Unnamed, FLOWS["clip"][1:]) as side:
        user.finish()
        folder = user.desk.home / side.name
        retouched = (folder / "1.mp4").read_bytes() + b" retouched"
        (folder / "1.mp4").write_bytes(retouched)
        if chance(user, 0.5):
            assert user.verb("purge", "--job", side.name, "--batches")["status"] == 0, "the purge has failed"
        side.rows = {f"{side.label}0": 1} | side.rows
        side.save()
        interrupt(user)
        user.vendor.recover()
        side.moved_to = "moved"
        folder = folder.rename(folder.with_name(side.out))
        user.stored[side.out] = side.command()
        state = ["--state", advice.option(side.command(), "--state")] * ("--state" in side.options)
        assert user.type(shlex.join(["payonce", "batch", side.out, *state, "--yes"]))["status"] == 0, (
            "the short form has failed"
        )
        user.finish()
        assert (folder / "2.mp4").read_bytes() == retouched, "the edit has not followed its row"


@action()
def own_instance(user):
    """A batch has settings that give it an instance of its own."""
    user.finish()
    if "--state" not in user.project.options:
        with other_project(user, "apart") as side:
            user.desk.write("apart.conf", SETTINGS + "retain { content = 90d }\n")
            side.options = ["--real-money", "--settings", "apart.conf"]
            user.finish()


@contextlib.contextmanager
def client(user, label):
    """A program that is set up by the caller, and then killed, rerun and limited.  Its key, if in a file, is rotated.

    Meanwhile the user's batch has unsent rows, or work at the vendor.
    """
    if has_trait(user, "batch"):
        (leave_at_vendor if has_trait(user, "polled") and chance(user, 0.5) else leave_unsent)(user)
        user.vendor.recover()
    with other_project(user, label, Client, FLOWS["run"][1:], rows=2) as side:
        yield side
        side.save()
        user.vendor.change(is_slow=True)
        assert user.repeat(stop=signal.SIGKILL)["is_stopped"] and user.has_ordered(), (
            "the program was not killed in a call"
        )
        user.history.add("key-search", files=user.desk.files_with(KEYS))
        user.vendor.recover()
        with active_run(user, KEY):
            user.repeat()
        if side.key:
            side.keep_key(ROTATED_KEY)
        side.add_rows(1, side.label)
        user.random.choice([trouble, interrupt, late_list, redo])(user)
        user.finish()
        side.add_rows(2, side.label)
        billed = sum(e["price"] for e in user.history.of("charge") if e["tag"].startswith(side.label))
        user.repeat("--max-spend", f"{billed + 1.5 * side.price:.6f}")
        user.finish()
        user.history.add("key-search", files=user.desk.files_with(KEYS))


@action()
def own_key(user):
    """The program keeps its key in a file, so the run adopts it."""
    with client(user, "keyed") as side:
        side.keep_key(KEY)


@action()
def signed_url(user):
    """The program signs the URL of its picture anew at each start."""
    with client(user, "signed") as side:
        side.picture = "$SERVER/mug.png"
        side.options += ["--ignore-signatures"]
        if chance(user, 0.5):
            side.keep_key(KEY)


@action()
def protected_host(user):
    """The program calls the vendor by a name that no provider file has."""
    with client(user, "protected") as side:
        host = f"localhost:{user.vendor.server_port}"
        side.server = f"http://{host}/v1"
        side.options += ["--protect", host, "--price", f"/v1/chat/completions={side.price}"]
        side.keep_key(KEY)


def story(names, count):
    """Returns what User.live() takes."""

    def play(user):
        usable = [name for name in names if ACTIONS[name][1] <= user.project.traits]
        user.project.options += ["--state", "the state"] * chance(user, 0.3)
        user.project.options += ["--concurrency", "1"] * chance(user, 0.3)
        for name in user.random.sample(usable, min(count, len(usable))):
            user.history.add("action", name=name)
            user.project.add_rows(user.random.randint(2, 3))
            ACTIONS[name][0](user)
            user.vendor.recover()
            if chance(user, 0.6):
                user.go_on()
        user.history.add("action", name="the end")
        user.finish()

    return play
