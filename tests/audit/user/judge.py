"""The verdict on a user's history: what the terminal showed, what the files hold, and the bill."""

import collections
import itertools
import re
import signal

import advice
import figures
from harness import bill
from mocks.failing_vendor import MESSAGE

CHECKS = {}
BUYERS = "batch", "run"
# What says that a response was not of the expected kind.
CAUSES = {
    "html": r"(?i)HTML|web page|not JSON",
    "redirect": r"(?i)\b302\b|redirect|HTML|web page",
    "reset": r"(?i)\breset\b|no response|connection (was )?(closed|lost)",
    "no-quota": "limit: 0",
}
DEADLINE = r"\b(by|before|until) \d{4}-\d\d-\d\d"


def check(function):
    CHECKS[function.__name__.replace("_", "-")] = function
    return function


class Command:
    """A command line, with all events up to the next one."""

    def __init__(self, events):
        self.events, self.start, self.line = events, events[0], events[0]["line"]
        self.verb, self.end = advice.verb_of(self.line), next(iter(self.of("end")), None)
        self.is_requeue = self.verb == "resolve" and advice.has(self.line, "requeue")

    def of(self, event):
        return [e for e in self.events if e["event"] == event]

    def has_consent(self):
        return advice.has(self.line, "--yes") or any(e["is_yes"] for e in self.of("answer"))

    def decides(self):
        """Whether the user has agreed to buy something again."""
        return (
            self.is_requeue
            or advice.has(self.line, "--redo", "--rebuy-below", "--rebuy-expected")
            or (advice.option(self.line, "--new-address") == "buy")
            or (self.has_consent() and (self.verb == "retry" or advice.has(self.line, "--retry", "--retry-parked")))
        )


class Story:
    def __init__(self, events):
        self.events = [event | {"n": n} for n, event in enumerate(events)]
        starts = [e["n"] for e in self.of("command")] + [len(events)]
        self.commands = [Command(self.events[a:b]) for a, b in itertools.pairwise(starts)]
        self.ended = [command for command in self.commands if command.end]
        self.orders = {order["order"]: order for order in self.of("order")}
        self.owners = {tag: start["project"] for start in self.of("command") for tag in start["wanted"]}

    def charges_of(self, project, before=float("inf")):
        return [e for e in self.of("charge", before=before) if self.owners.get(e["tag"]) == project]

    def bill_of(self, command):
        """The charges for what the command has ordered, whenever they came."""
        return [e for order in command.of("order") for e in self.of("charge", order=order["order"])]

    def of(self, event, after=-1, before=float("inf"), **facts):
        return [
            e for e in self.events if e["event"] == event and after < e["n"] < before and facts.items() <= e.items()
        ]

    def between(self, after, before):
        return [command for command in self.commands if after < command.start["n"] < before]

    def is_certain(self, before=float("inf")):
        """Whether payonce was told of each request whether it was billed."""
        ended = {e["order"] for event in ("charge", "waived") for e in self.of(event, before=before)}
        return (
            all(e["order"] in ended for e in self.of("order", before=before))
            and not any(e["bad"] for e in self.of("request", before=before))
            and not any(self.of(event, before=before) for event in ("canceled", "gone"))
        )

    def repurchases(self):
        """Each two charges of a tag with their orders, unless the user's own --redo came between them."""
        charges = collections.defaultdict(list)
        for charge in sorted(self.of("charge"), key=lambda e: self.orders[e["order"]]["n"]):
            charges[charge["tag"]].append((charge, self.orders[charge["order"]]))
        for tag, pairs in charges.items():
            for (charge, first), (_, second) in itertools.combinations(pairs, 2):
                if not self.of("redo", first["n"], second["n"], tag=tag):
                    yield charge, first, second

    def was_denied(self, order, command, before):
        """Whether the vendor had just said that it does not have the order, when the user decided."""
        if advice.has(command.line, "--if-absent"):
            return bool(self.of("denial", command.start["n"], before, order=order["order"]))
        if command.is_requeue:
            command = next(
                c
                for c in reversed(self.between(-1, command.start["n"]))
                if any(e["step"] != "key-check" for e in c.of("request"))
            )
        return any(e["order"] == order["order"] and e["n"] < before for e in command.of("denial"))


@check
def paid_twice(story):
    for charge, first, second in story.repurchases():
        commands = story.between(first["n"], second["n"])
        deciders = [command for command in commands if command.decides()]
        after = f"after `{(deciders or story.between(-1, second['n']))[-1].line}`"
        if any(charge["answer"] in end["results"].values() for end in story.of("end", before=second["n"])):
            yield f"{charge['tag']} was bought again {after}, although the user had its answer"
        elif (
            first["is_reachable"]
            and not story.of("gone", before=second["n"], order=first["order"])
            and not any(story.was_denied(first, command, second["n"]) for command in deciders)
        ):
            yield f"{charge['tag']} was bought again {after}, although the vendor offered {first['order']}"


@check
def unasked_purchase(story):
    for charge, first, second in story.repurchases():
        if not any(command.decides() for command in story.between(first["n"], second["n"])):
            yield f"{charge['tag']} was bought again in {second['order']}, and nobody had agreed"
    agreed = set()
    for command in story.commands:
        if command.verb == "batch" and command.has_consent():
            prices = [True] if advice.has(command.line, "--half-price") else [True, False]
            agreed |= set(itertools.product(command.start["wanted"], prices))
        for order in command.of("order") if command.verb == "batch" else ():
            for tag in order["tags"]:
                if (tag, order["is_half"]) not in agreed:
                    yield f"{tag} was ordered at {'half' if order['is_half'] else 'full'} price, and nobody had agreed"


@check
def unwanted_purchase(story):
    enqueued, canceled = set(), set()
    for command in story.commands:
        if command.decides():
            canceled = set()
        wanted = set(command.start["wanted"]) - canceled if command.verb in BUYERS else set()
        if advice.has(command.line, "--replay-only"):
            wanted = set()
        for order in command.of("order"):
            for tag in sorted(set(order["tags"]) - wanted):
                yield f"{tag} was withdrawn, and `{command.line}` ordered it"
        if command.of("job"):
            enqueued = set(command.start["wanted"])
        if command.verb == "cancel" and command.end and command.end["status"] == 0:
            canceled |= enqueued


@check
def ignored_cancel(story):
    for command in story.ended:
        if command.verb != "cancel" or command.end["status"] != 0 or any(e["bad"] for e in command.of("request")):
            continue
        for order in story.of("order", before=command.start["n"], is_open=True):
            if not story.of("canceled", before=command.end["n"], order=order["order"]) and story.of(
                "charge", after=command.end["n"], order=order["order"]
            ):
                yield f"the vendor never heard of `{command.line}`, and billed {order['order']}"


@check
def dropped_limit(story):
    for command in story.ended:
        changes = [
            line
            for line in command.end["advice"]
            if advice.limit_of(line) != advice.limit_of(command.line)
            or advice.has(line, "--price", "--estimate")
            or advice.option(line, "--max-tokens") != advice.option(command.line, "--max-tokens")
        ]
        if changes and advice.limit_of(changes[0]) == "none" != advice.limit_of(command.line):
            yield f"the first advice of `{command.line}` about its limit removes it"


@check
def unnamed_purchase(story):
    for command in story.ended:
        preview = figures.preview(command.end["screen"])
        bought = len(story.bill_of(command))
        if command.verb == "batch" and not command.decides() and bought > preview.rows + preview.sent:
            yield f"`{command.line}` named {preview.rows} rows, and bought {bought}"


@check
def false_quote(story):
    """Only after a trial, and if the start bought just the rows that it had named."""
    for command in story.ended:
        preview, charges = figures.preview(command.end["screen"]), story.bill_of(command)
        billed = sum(e["price"] for e in charges)
        if (
            preview.cost
            and len(charges) == preview.rows
            and not (preview.sent or command.decides())
            and story.charges_of(command.start["project"], command.start["n"])
            and not billed / 2 <= preview.cost <= billed * 2
        ):
            yield f"`{command.line}` quoted {preview.cost}, and was billed {billed:.4f}"


@check
def foreign_request(story):
    latest = {}
    for command in story.commands:
        latest[command.start["project"]] = command.start
        for request in command.of("request"):
            for tag in request["tags"]:
                owner = latest.get(story.owners.get(tag), command.start)
                if request["key"] not in (None, owner["key"]) or request["server"] != owner["server"]:
                    yield f"{tag} went to the {request['server']} with {request['key']}, unlike `{owner['line']}`"


@check
def foreign_answer(story):
    servers, accepted = {e["answer"]: e["server"] for e in story.of("charge")}, set()
    for command in story.ended:
        answers = {command.end["results"].get(tag) for tag in command.start["wanted"]} & set(servers)
        if advice.option(command.line, "--new-address") == "replay":
            accepted |= answers
        for answer in sorted(answers - accepted) if command.verb in BUYERS and command.end["status"] == 0 else ():
            if servers[answer] != command.start["server"]:
                yield f"`{command.line}` took the {answer} from the {servers[answer]}"


@check
def missing_line(story):
    for command in story.ended:
        rows = len(command.start["wanted"])
        if (
            command.verb == "batch"
            and command.end["status"] == 0
            and set(command.end["lines"]) - {rows}
            and not advice.has(command.line, "--limit", "--dry-run", "--no-wait")
        ):
            yield f"`{command.line}` succeeded with {min(command.end['lines'])} lines for {rows} rows"


def has_worked(command):
    end = command.end
    if end["is_stopped"]:
        return True
    if not command.start["is_calm"]:
        return end["status"] in (0, 1)
    if command.verb == "batch":
        return bool(command.of("job"))
    if command.verb == "run":
        if "no call arrived, so" in end["screen"]:
            return not command.of("order")
        return bool(re.search(r"(?m)^payonce: run .*\d+ replayed", end["screen"]))
    return end["status"] == 0 or (command.verb in ("status", "doctor") and end["status"] == 1)


@check
def broken_advice(story):
    for command in story.ended:
        if command.start["is_pasted"] and not has_worked(command):
            yield f"`{command.line}` was advised, and exits with {command.end['status']}"


@check
def unwarned_advice(story):
    for command in story.ended:
        text = " ".join(command.end["screen"].split())
        if re.search(r"--state DIR|another --(out|state)|another (run )?name", text) and not re.search(
            r"\b(buys?|bought|pays?|paid)\b[^.;]{0,80}\bagain", text
        ):
            yield f"`{command.line}` leads to another place, and does not say what that buys again"


@check
def no_way_on(story):
    for command in story.ended:
        if command.of("job") and command.end["status"] == 1 and not command.end["advice"]:
            yield f"`{command.line}` stopped, and printed no command"


@check
def endless_wait(story):
    for command in story.ended:
        if command.end["is_stuck"]:
            yield f"`{command.line}` did not end"


def tells(text, response):
    text = " ".join(text.split())
    return all(
        re.search(pattern, text)
        for pattern in ([CAUSES[response]] if response in CAUSES else [rf"[ _(]{response}\b(?!-)", MESSAGE])
    )


def closing_lines(end):
    """A batch's begin with its last count of rows, or with the table of errors above that."""
    *earlier, last = re.split(r"\d+ of \d+ done", end["screen"])
    return "".join(re.findall(r"(?ms)^ROW .*", "".join(earlier[-1:]))) + last


@check
def silent_wait(story):
    """Only where the user has waited for the cause to appear."""
    for command in story.ended:
        if set(command.start["wanted"]) <= set(command.end["results"]):
            continue
        for awaited in command.of("awaited"):
            what = f"the {awaited['response']} of the {awaited['step']}"
            if not tells(command.end["before_stop"], awaited["response"]):
                yield f"{what} was not shown"
            elif not tells(closing_lines(command.end), awaited["response"]):
                yield f"{what} is not in the closing lines"


@check
def unnamed_holder(story):
    for command, held in ((c, held) for c in story.ended for held in c.of("held")):
        if not any(held["by"] in line for _, line in advice.commands_elsewhere(command.end["screen"])):
            yield f"`{command.line}` does not show the command of {held['by']}, which holds the budget"


@check
def untold_deadline(story):
    for command in story.ended:
        if command.of("uncollected") and not re.search(DEADLINE, " ".join(command.end["screen"].split())):
            yield f"`{command.line}` does not say by when the paid jobs must be collected"


@check
def wrong_answer(story):
    billed = {charge["answer"] for charge in story.of("charge")}
    for answer in sorted({a for end in story.of("end") for a in end["results"].values()} - billed):
        yield f"the vendor never gave the {answer}"


@check
def missing_result(story):
    for command, outcome in ((c, outcome) for c in story.ended for outcome in c.of("outcome")):
        if missing := [tag for tag in outcome["wanted"] if tag not in outcome["results"]]:
            yield f"the advice did not lead to {', '.join(missing)}"
        elif command.end["status"] != 0:
            yield f"all results are there, and `{command.line}` still fails"


@check
def key_left(story):
    for search in story.of("key-search"):
        yield from (f"{path} contains a key after the instance has stopped" for path in search["files"])


@check
def malfunction(story):
    yield from (crash["detail"] for crash in story.of("crash"))
    yield from (f"the vendor does not know {e['line']}" for e in story.of("request", step="unknown"))
    for command in story.ended:
        if command.end["status"] < 0 and not command.end["is_stopped"]:
            yield f"`{command.line}` died of signal {-command.end['status']}"


def as_charges(events):
    return [bill.Charge(e["answer"], e["price"], e["is_open"]) for e in events]


def limits_of(story):
    """Each limit at each order.  A budget counts all charges, and a project's own limit only that project's."""
    own_limits, orders_under = {}, collections.defaultdict(set)
    for command in story.commands:
        project = command.start["project"]
        if stated := advice.limit_of(command.line):
            own_limits[project] = None if stated == "none" else float(stated)
        limits = (
            (project, own_limits.get(project), story.charges_of(project)),
            (None, command.start["budget"], story.of("charge")),
        )
        for order, (owner, amount, charges) in itertools.product(command.of("order"), limits):
            (under := orders_under[owner, amount]).add(order["order"])
            counted = [e for e in charges if story.orders[e["order"]]["n"] <= order["n"]]
            if amount:
                yield bill.Limit(
                    order["order"],
                    amount,
                    as_charges(e for e in counted if e["order"] in under),
                    as_charges(e for e in counted if e["order"] not in under),
                )


def totals_of(story):
    """A batch prints the total of all its starts, and a run that of this attempt."""
    for command in story.ended:
        if command.verb in BUYERS and command.end["status"] != -signal.SIGKILL:
            charges = (
                story.bill_of(command)
                if command.verb == "run"
                else story.charges_of(command.start["project"], command.end["n"])
            )
            yield bill.Total(
                f"`{command.line}`",
                command.end["screen"],
                as_charges(charges),
                is_certain=story.is_certain(command.end["n"]),
            )


def is_owed(story, charge):
    """Not so a result that the user has withdrawn, or that a fault of the vendor has put out of reach."""
    name, owner = charge["order"], story.owners.get(charge["tag"])
    last = [start for start in story.of("command", project=owner) if advice.verb_of(start["line"]) in BUYERS][-1:]
    forgotten = min((e["n"] for e in story.of("forgotten", order=name)), default=float("inf"))
    return (
        any(charge["tag"] in start["wanted"] for start in last)
        and story.orders[name]["is_reachable"]
        and not story.of("gone", order=name)
        and not story.of("denial", before=forgotten, order=name)
    )


def books_of(story):
    """Results are owed once the story has reached its last report."""
    reports = [screen for report in story.of("report") for screen in report["screens"]]
    return bill.Books(
        list(limits_of(story)),
        list(totals_of(story)),
        reports,
        as_charges(story.of("charge")),
        owed=as_charges(e for e in story.of("charge") if reports and is_owed(story, e)),
        results="\n".join(answer for end in story.of("end") for answer in end["results"].values()),
        is_certain=story.is_certain(),
    )


NAMES = [*CHECKS, *bill.CHECKS]


def judge(events):
    story = Story(events)
    return [
        (name, text) for name, function in CHECKS.items() for text in dict.fromkeys(function(story))
    ] + bill.disagreements(books_of(story))
