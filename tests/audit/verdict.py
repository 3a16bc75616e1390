"""Judges a history.  It reads nothing else, so a kept history can be judged again.

A check is a generator of findings.  Each exception that a check allows is one that
doc/PROMISE.md, doc/GATEWAY.md or doc/PURGE.md states.
"""

import collections
import math
import re

GATEWAY = "plain", "stream", "polled", "run", "samples"
# Seconds for news to pass between two processes on a loaded machine.
GRACE = 2
GATEWAY_LEASE = 3
# No response takes nearly as long.
STOP_SECONDS = 45
MAX_REQUEUES = 3
REFUSALS = 8
# The faults during which a host cannot replay its receipts.
ABSENCES = (
    "kill-host",
    "destroy-host",
    "pause-host",
    "kill-supervisor",
    "pause-supervisor",
    "stop",
    "drain",
    "database",
)
# The faults in which a gateway or the database dies.
DEATHS = "kill-gateway", "kill-supervisor", "kill-host", "destroy-host", "crash-database", "failover"
CHECKS = {}


def check(function):
    CHECKS[function.__name__.replace("_", "-")] = function
    return function


class Books:
    """The history, indexed.  An event's "at" is its end, and "began" its beginning."""

    def __init__(self, events):
        self.events = collections.defaultdict(list)
        self.tagged = collections.defaultdict(list)
        for event in events:
            self.events[event["event"]].append(event)
            for tag in event["tags"] if event["event"] == "call" else [event.get("tag")]:
                self.tagged[event["event"], tag].append(event)
        self.run = self.events["run"][0]
        self.lease = self.run["lease"]
        self.orders = {order["tag"]: order for order in self.events["order"]}
        # A row that a receipt restored has no input, so its number identifies it.
        self.owners = {e["number"]: e["tag"] for e in self.events["number"] if e["of"] == "task"}
        self.owners |= {e["task"]: e["tag"] for e in self.events["charge"] + self.events["free_failure"]}
        # A retry that got a lost order's evidence may end unbilled and unseen, so only its row has the tag.
        tags = {row["id"]: row["tag"] for row in self.events["row"]} | self.owners
        for event in self.events["decision"]:
            self.tagged["decision", tags.get(event["task"])].append(event)
        self.rows = collections.defaultdict(list)
        for row in self.events["row"]:
            self.rows[self.tag_of(row)].append(row)

    def of(self, event, tag):
        return self.tagged[event, tag]

    def tag_of(self, row):
        if row["kind"] == "copy" and row["parents"]:
            return self.owners.get(row["parents"][0])
        return row["tag"] or self.owners.get(row["id"])

    def name(self, tag):
        order = self.orders.get(tag)
        if not order:
            return str(tag)
        return f"{tag} ({order['client']}, {order['way']}, {'key' if order['key'] else 'no key'})"

    def faults(self, *names, between=(0, math.inf), host=None):
        """The faults of these names or lanes that overlap a period, and may affect a host."""
        return [
            f
            for f in self.events["fault"] + self.events["late_death"]
            if {f["name"], f["lane"]} & set(names)
            and f.get("failed", f["began"]) <= between[1]
            and f.get("promoted", f["at"]) >= between[0]
            and (host is None or f["host"] in (None, host))
        ]

    def forgetting(self, tag, between=(0, math.inf)):
        """The failovers in that period to a standby that lacked the order."""
        order = self.orders[tag]
        # An old order is missing from the standby if it was purged, but it may be placed anew.
        placed = [call["at"] for call in self.of("call", tag)[order["is_old"] :]]
        return [
            f
            for f in self.faults("failover", between=between)
            if placed
            and placed[0] < f["promoted"]
            and (
                tag not in f["kept"]
                or self.is_ordered_anew(tag, f)
                # The standby may have the tag only in an earlier task.
                or not order["key"]
                and any(
                    charge["at"] < f["promoted"]
                    and charge["task"] not in f["kept_tasks"]
                    and (order["way"] == "samples" or f["began"] < charge["at"])
                    for charge in self.of("charge", tag)
                )
            )
        ]

    def is_forgotten(self, charge):
        """Whether a failover lost the row of this charge."""
        return any(
            charge["at"] < f["failed"] and charge["task"] not in f["kept_tasks"]
            for f in self.faults("failover", between=(charge["at"], math.inf))[:1]
        )

    def back_at(self, host, failover):
        """When the faults that kept a host away since a promotion had ended."""
        back = failover["promoted"]
        for fault in sorted(
            self.faults(*ABSENCES, host=host, between=(back, math.inf)),
            key=lambda fault: fault.get("failed", fault["began"]),
        ):
            if fault.get("failed", fault["began"]) <= back + GRACE:
                back = max(back, fault.get("promoted", fault["at"]))
        return back

    def is_ordered_anew(self, tag, failover):
        """Whether a call without a key became another task after replication had stopped.

        The standby then has the tag, but only in an earlier task, which a hold has canceled.
        """
        seen = [(e["at"], e["number"]) for e in self.of("number", tag) if e["of"] == "task"]
        seen += [(e["at"], e["task"]) for e in self.of("charge", tag)]
        billed = {e["task"] for e in self.of("charge", tag) if e["at"] < failover["promoted"]}
        for call in [] if self.orders[tag]["key"] else self.of("call", tag):
            earlier = {task for at, task in seen if at < call["at"]}
            # A call that began before may have been admitted later; its row is then missing.
            known = earlier if failover["began"] < call["at"] else earlier | {row["id"] for row in self.rows[tag]}
            if (
                earlier
                and earlier.isdisjoint(billed)
                and any(failover["began"] < at < failover["promoted"] and task not in known for at, task in seen)
            ):
                return True
        return False

    def may_be_purged(self, tag, at):
        return any(gone["began"] <= at for gone in self.of("gone", tag))

    def is_expired(self, tag):
        """Whether retention erases its content."""
        return self.orders[tag]["age"] > self.run.get("content_days", math.inf)

    def is_erased(self, tag, at=math.inf):
        """Whether the application had asked for its customer's erasure by then."""
        return any(event["at"] <= at for event in self.of("erasing", tag))

    def is_canceled_before_its_receipt(self, tag):
        """Whether a failover lost its mark, and its job was canceled before its host could apply the receipt."""
        return any(row["status"] == "CANCELED" and not row["marked"] for row in self.rows[tag]) and any(
            f["began"] - GRACE < charge["at"] < f["promoted"]
            and f["failed"] < cancel["at"]
            and cancel["began"] < self.back_at(charge["host"], f) + self.lease
            for charge in self.of("charge", tag)
            for cancel in self.of("job_cancel", tag)
            for f in self.faults("failover")
        )

    def was_lost(self, charge, until):
        """Whether the vendor dropped its response, or its worker was killed, and nobody has it."""
        tag = charge["tag"]
        return all(seen["content"] != charge["content"] for seen in self.of("answer", tag) + self.rows[tag]) and (
            any(charge["at"] <= drop["at"] <= until for drop in self.of("dropped", tag))
            or any(
                charge["task"] in fault.get("senders", [])
                for fault in self.faults("worker", "host", between=(charge["at"] - GRACE, until))
            )
        )

    def lacks_decision(self, row, tag, until):
        """Whether a parked row is from a copy that was made before the audit saw its task's decision."""
        return any(
            decision["task"] == row["id"] and row["parked"] < f["began"] < decision["at"] < min(f["failed"], until)
            for decision in self.of("decision", tag)
            for f in self.faults("failover")
        )

    def is_decided(self, first, second, count):
        """Whether unknown { } bought the order again, for this time of so many."""
        if self.orders[first["tag"]]["kind"] not in self.run.get("decided", []):
            return False
        # A decision whose attempt was parked long before has been used up.
        if any(
            row["status"] == "OUTCOME_UNKNOWN"
            and row["id"] == first["task"]
            and (row["parked"] or math.inf) + self.lease < second["at"]
            and not self.lacks_decision(row, first["tag"], second["at"])
            for row in self.rows[first["tag"]]
        ):
            return False
        # A failover may lose a decision before the audit has copied it.
        return self.was_lost(first, second["at"]) and (
            len(self.of("decision", first["tag"])) >= count
            or self.faults("failover", between=(second["at"] - GRACE, second["at"] + GRACE))
        )

    def is_given_up(self, charge):
        """Whether unknown { } requeued a lost call, whose caller then left before it was sent."""
        order = self.orders[charge["tag"]]
        return (
            order["kind"] in self.run.get("decided", [])
            and not order["key"]
            and self.was_lost(charge, math.inf)
            and any(e["task"] == charge["task"] for e in self.of("decision", order["tag"]))
            and any(row["id"] == charge["task"] and row["reason"] == "caller_left" for row in self.rows[order["tag"]])
        )

    def samples_wanted(self, tag, at, missed=0):
        """A call asks for another sample only after a result, and buys none if it gets a repeat."""
        results = [answer for answer in self.of("answer", tag) if answer["state"] == "result"]
        contents = [result["content"] for result in results if result["at"] <= at]
        repeats = max(0, len(contents) - len(set(contents)) - missed)
        return (
            1
            - repeats
            + sum(
                any(result["call"] < call["call"] and call["at"] <= at for call in self.of("call", tag))
                for result in results
            )
        )

    def is_missed_sample(self, charge):
        """Whether a failed call had ordered this sample, and its retry got the previous one instead.

        A gateway or the database must have died after that one's delivery, and this one must be kept.
        """
        answers = self.of("answer", charge["tag"])
        results = [answer for answer in answers if answer["state"] == "result"]
        created = [
            row["created"]
            for row in self.rows[charge["tag"]]
            if row["id"] == charge["task"] and (row["content"] == charge["content"] or self.was_lost(charge, math.inf))
        ]
        return any(
            delivered["content"] == repeated["content"]
            and delivered["at"] <= at <= repeated["at"]
            and failed["state"] == "error"
            and delivered["call"] < failed["call"] < repeated["call"]
            and self.faults(*DEATHS, between=(delivered["at"] - GRACE, failed["at"]))
            for at in created
            for failed in answers
            for delivered, repeated in zip(results, results[1:], strict=False)
        )

    def is_stranded(self, tag):
        return any(row["is_stranded"] for other in self.orders[tag]["tags"] for row in self.rows[other])

    def second_charges(self, after):
        """The repeated charges with this cause: "purge", "loss", "decision" or "nothing"."""
        for tag, order in self.orders.items():
            charges, causes = self.of("charge", tag), collections.Counter()
            for first, second in zip(charges, charges[1:], strict=False):
                if self.is_decided(first, second, causes["decision"] + 1):
                    cause = "decision"
                elif order["way"] == "samples" and (
                    causes["sample"] + 1 < self.samples_wanted(tag, second["at"], self.is_missed_sample(second))
                ):
                    cause = "sample"
                # A failover can undo a purge, and the next purge removes the key again.
                elif first["task"] != second["task"] and any(
                    first["at"] <= gone["began"] < second["at"] for gone in self.of("gone", tag)
                ):
                    cause = "purge"
                else:
                    cause = "loss" if self.forgetting(tag, (0, second["at"])) else "nothing"
                causes[cause] += 1
                if cause == after:
                    yield (
                        tag,
                        first,
                        second,
                        (
                            f"{self.name(tag)} was billed at {first['at']} by {first['host']}, "
                            f"and at {second['at']} by {second['host']}"
                        ),
                    )


@check
def own_answer(books):
    """Every response, file and row has exactly what the vendor made for its own tag."""
    seen = [(a["tag"], a["content"], f"call {a['call']}") for a in books.events["answer"]]
    seen += [(books.tag_of(r), r["content"], f"task {r['id']}") for r in books.events["row"]]
    for tag, content, where in seen:
        if content and content not in [c["content"] for c in books.of("charge", tag)]:
            yield f"{where} of {books.name(tag)} has {content}"


@check
def own_number(books):
    """No task or job number stands for two orders."""
    owners = collections.defaultdict(set)
    for event in books.events["number"]:
        owners[event["of"], event["number"]].add(event["tag"])
    for event in books.events["charge"] + books.events["rejection"] + books.events["free_failure"]:
        owners["task", event["task"]].add(event["tag"])
    for (what, number), tags in owners.items():
        if len(tags) > 1:
            yield f"{what} {number} was given to {' and '.join(sorted(tags))}"


@check
def paid_twice(books):
    """An order that the database kept is billed once."""
    for *_, text in books.second_charges("nothing"):
        yield text


@check
def paid_twice_after_loss(books):
    """So is one in the lost commits, unless it has no key and its host stayed away for a lease."""
    for tag, first, second, text in books.second_charges("loss"):
        is_late = any(
            f["promoted"] + books.lease <= second["at"] <= books.back_at(first["host"], f) + GRACE
            for f in books.forgetting(tag, (first["at"] - GRACE, second["at"]))
        )
        if books.orders[tag]["key"] or not is_late:
            yield text


@check
def paid_twice_after_purge(books):
    """A purged key is bought anew, but a batch's rerun buys nothing."""
    for tag, *_, text in books.second_charges("purge"):
        if books.orders[tag]["is_batch"]:
            yield text


@check
def unwanted_purchase(books):
    """Nothing is first sent after it was canceled, or after its keyless caller left, and no replaced step again."""
    for event in books.events["unwanted"]:
        if len(books.of("charge", event["tag"])) > 1:
            yield f"{books.name(event['tag'])} was replaced at {event['at']}, and bought again"
    for cancel in books.events["cancel"]:
        tag = cancel["tag"]
        if cancel["verdict"] == "canceled" and not all(
            is_cancel_void(books, cancel, charge) for charge in books.of("charge", tag)
        ):
            yield f"{books.name(tag)} was canceled at {cancel['at']}, and billed"
    for charge in books.events["charge"]:
        tag, sent = charge["tag"], charge["at"]
        if tag not in books.orders:
            yield f"nobody ordered {tag}"
        elif not books.orders[tag]["key"] and sent > last_wanted(books, charge):
            yield (
                f"{books.name(tag)} was billed at {sent}, but its caller was gone since "
                f"{max(a['at'] for a in books.of('answer', tag) if a['at'] < sent)}"
            )


def is_cancel_void(books, cancel, charge):
    """Whether a failover lost this cancel before the charge, or the charge before this cancel."""
    tag = cancel["tag"]
    asked = max(event["at"] for event in books.of("canceling", tag) if event["at"] <= cancel["at"])
    if charge["at"] > cancel["at"]:
        return any(
            asked < f["promoted"]
            and tag not in f["kept_cancels"]
            and charge["at"] > f["failed"]
            and not any(
                f["promoted"] + GRACE < answer["at"] < charge["at"]
                for answer in books.of("answer", tag)
                if answer["state"] == "canceled"
            )
            for f in books.faults("failover")
        )
    return any(
        f["began"] - GRACE < charge["at"] < f["promoted"] + GRACE and cancel["at"] > f["failed"]
        for f in books.faults("failover")
    )


def last_wanted(books, charge):
    """Until when a keyless call may be sent.  Faults delay the news that its caller is gone."""
    tag = charge["tag"]
    calls = [call for call in books.of("call", tag) if call["at"] <= charge["at"]]
    ends = [a["at"] for a in books.of("answer", tag) if a["call"] == calls[-1]["call"]]
    if not ends or books.of("delivered", tag):
        return math.inf
    if books.orders[tag]["way"] == "polled" and was_number_on_its_way(books, charge, ends[0]):
        return math.inf
    limit = ends[0] + GRACE
    delays = books.faults("host", "database", "pause-worker", between=(calls[0]["at"] - books.lease, math.inf))
    for delay in sorted(delays, key=lambda f: f.get("failed", f["began"])):
        if delay.get("failed", delay["began"]) <= limit:
            limit = max(limit, delay["at"] + books.lease + GRACE)
    return limit


def was_number_on_its_way(books, charge, left):
    """Whether the gateway had asked to detach this task's call by the time that its caller left."""
    limit = left + GRACE
    for stall in books.faults("pause-database", "pause-backend", between=(left, limit)):
        # The statement commits when the stall ends.  A gateway that is still there undoes it.
        if books.faults(
            "kill-gateway", "kill-host", "destroy-host", "stop", "drain", between=(left, stall["at"] + GRACE)
        ):
            limit = stall["at"] + GRACE
    return any(event["task"] == charge["task"] and event["began"] <= limit for event in books.events["detached"])


@check
def lost_order(books):
    """Every charge has its row, and each order ends with its result or with the true reason."""
    for charge in books.events["charge"]:
        tag = charge["tag"]
        # Other checks judge second charges, and parked and open tasks.
        is_kept = len(books.of("charge", tag)) > 1 or any(
            row["content"] == charge["content"] or row["status"] == "OUTCOME_UNKNOWN" or row["is_open"]
            for row in books.rows[tag]
        )
        if (
            not is_kept
            and tag in books.orders
            and not (books.may_be_purged(tag, math.inf) or books.is_expired(tag) or books.is_given_up(charge))
            and not (books.is_erased(tag) or books.is_canceled_before_its_receipt(tag))
        ):
            yield f"{books.name(tag)} was billed at {charge['at']}, and no row has the result"
    for tag, order in books.orders.items():
        for answer in books.of("answer", tag):
            is_last = answer["call"] == books.of("call", tag)[-1]["call"]
            if not is_truthful(books, order, answer, is_last):
                yield f"{books.name(tag)} at {answer['at']}: {answer['state']}, {answer['detail']}"
        for event in books.of("vanished", tag):
            if not books.forgetting(tag, (0, event["at"])):
                yield f"the job of {books.name(tag)} had vanished at {event['at']}, although no failover lost it"
        numbers = [event for event in books.of("number", tag) if event["of"] == "task"]
        for old, new in zip(numbers, numbers[1:], strict=False):
            if not (
                order["way"] in GATEWAY or books.forgetting(tag, (0, new["at"])) or books.may_be_purged(tag, new["at"])
            ):
                yield f"{books.name(tag)} was task {old['number']}, then {new['number']}"


def is_reordered_after_loss(books, tag, failed, charged):
    """Whether a step's failure was in lost commits, and its order was repeated between that loss and a charge."""
    losses = [f["promoted"] for f in books.faults("failover") if f["began"] < failed + GRACE and failed < f["failed"]]
    return any(loss < call["at"] < charged for loss in losses for call in books.of("call", tag))


def may_lack_input(books, tag, at):
    """Whether a failover had lost a step's order by then, and no repeat has since found the step open."""
    return any(
        not any(f["promoted"] < repeat["began"] and repeat["at"] <= at for repeat in books.of("open_step", tag))
        for f in books.forgetting(tag, (0, at))
    )


def is_truthful(books, order, answer, is_last):
    tag, state = order["tag"], answer["state"]
    if state in ("failed", "unexpected") and re.search(r"max_requeues|given back \d+ times", str(answer["detail"])):
        return has_used_up_requeues(books, order, answer)
    if state == "canceled" and books.is_erased(tag, answer["at"]):
        # After lost commits, an erasure cancels what the database takes for unsent.
        return bool(books.faults("failover", between=(order["at"], answer["at"])))
    if state == "canceled" and books.is_canceled_before_its_receipt(tag):
        return True
    if state == "failed" and answer["detail"] == "signal_9":
        # Until it is executed, a local program has the title of its guard.
        return any(
            "guard" in kill["target"] for kill in books.faults("kill-worker", between=(order["at"], answer["at"]))
        )
    if state == "failed" and answer["detail"] == "failed_by_provider":
        # A step that a receipt has restored lacks its input, so it cannot be tried again.
        if not (books.of("free_failure", tag) and may_lack_input(books, tag, answer["at"])):
            return False
        return all(is_reordered_after_loss(books, tag, answer["at"], c["at"]) for c in books.of("charge", tag))
    if state == "failed":
        return bool(books.of("rejection", tag)) or (
            answer["detail"] == "order_lost"
            and books.forgetting(tag)
            and not any(charge["at"] < answer["at"] for charge in books.of("charge", tag))
        )
    if state == "canceled" and answer["detail"] == "parent_failed":
        # The parent's end is judged by itself.  A job's is in the same call; an old order that
        # is placed again may be canceled.
        if any(
            a["state"] == "failed" and a["call"] == answer["call"]
            for other in order["tags"]
            for a in books.of("answer", other)
        ):
            return True
        parents = {parent for row in books.rows[tag] for parent in row["parents"]}
        return not books.of("charge", tag) and any(
            row["id"] in parents and row["status"] in ("CANCELED", "FAILED") for row in books.events["row"]
        )
    if state == "canceled":
        return bool(books.of("canceling", tag)) or (
            order["way"] in GATEWAY and may_be_dropped(books, order, answer["at"])
        )
    if state == "missing":
        # What the lost commits had is unknown until a receipt is replayed, if there is one.
        past = 0, answer["at"]
        is_unsent = not any(books.of("charge", other) for other in order["tags"])
        # No receipt has a vendor's id that a look-up found after the response was lost.
        is_id_lost = (
            order["way"] == "polled"
            and not order["key"]
            and any(row["status"] == "OUTCOME_UNKNOWN" for row in books.rows[tag])
        )
        # The standby may have had an earlier, canceled task of the order, but not the polled one.
        polled = [n for n in books.of("number", tag) if n["of"] == "task" and n["at"] < answer["at"]]
        is_number_lost = (
            order["way"] == "polled"
            and not order["key"]
            and any(
                f["began"] < number["at"] < f["failed"] and number["number"] not in f["kept_tasks"]
                for number in polled[-1:]
                for f in books.faults("failover", between=past)
            )
        )
        return (
            books.may_be_purged(tag, answer["at"])
            or is_unsent
            and (books.forgetting(tag, past) or is_number_lost)
            or (is_id_lost or not is_last)
            and books.faults("failover", between=(order["at"], answer["at"]))
        )
    if state == "purged":
        return books.is_expired(tag) or books.is_erased(tag, answer["at"])
    if state == "over_budget":
        # A reservation is a tenth above the price, and a parked task keeps it.
        spent = {event["task"] for event in books.events["charge"] if books.orders[event["tag"]]["kind"] == "capped"}
        spent |= {row["id"] for row in books.events["row"] if row["kind"] == "capped" and row["marked"]}
        return 1.1 * (len(spent) + 1) * books.run["price"] > books.run["limit"]
    if state == "error":
        return not is_last or books.of("call", tag)[-1]["patience"] or books.is_stranded(tag)
    return state != "unexpected"


def has_used_up_requeues(books, order, answer):
    """Whether faults hit an unsent task of the order, or its local step, too often."""
    # A job or a program reports the failure of one step for the later ones too.
    tags = order["tags"] if order["way"] in ("job", "run", "application", "editor", "attempts") else [order["tag"]]
    tasks = collections.defaultdict(list)
    # The rows of a vendor batch are never claimed.  They fail with their carrier.
    carriers = {task for row in books.rows[order["tag"]] for task in row.get("gathered_into", [])}
    for event in books.events["transition"]:
        tag = order["tag"] if event["id"] in carriers else books.tag_of(event | {"tag": None})
        if tag in tags and (
            event["kind"] == "copy" or all(charge["at"] >= answer["at"] for charge in books.of("charge", tag))
        ):
            tasks[event["id"]].append(event)
    # The caller may have seen the last event before the audit could copy it.
    end = {"reason": "max_requeues", "logged": answer["at"]}
    return any(count_hits(books, [*events, end]) > MAX_REQUEUES for events in tasks.values())


def count_hits(books, transitions):
    """The claims of a task that ended in a counted requeue, each after a fault of its own."""
    used, claim = [], None
    for event in sorted(transitions, key=lambda event: event["logged"]):
        if event["reason"] == "claimed":
            claim = event
        elif claim and event["reason"] in ("worker_died", "guard_died", "max_requeues"):
            used += [f for f in threats(books, claim, event["logged"]) if f not in used][:1]
            claim = None
    return len(used)


def threats(books, claim, until):
    """The faults that can have ended this claim of a task."""
    # A worker's title names its task only once it has read the assignment.
    holder = (
        "copy exec|: guard"
        if claim["kind"] == "copy"
        else (rf"{claim['kind']} submit (task {claim['id']}\b|task \d+ reported|idle)")
    )
    near = books.faults(
        "worker",
        "database",
        "kill-supervisor",
        "pause-supervisor",
        "kill-host",
        "pause-host",
        "destroy-host",
        host=claim["host"],
        between=(claim["logged"] - GRACE, until),
    )
    return [
        f
        for f in near
        if (f["lane"] != "worker" or re.search(holder, f["target"]))
        and (
            "pause" not in f["name"]
            or f["at"] - f["began"] > books.lease / 2
            or blocks_first_renewal(books, f, claim, until)
        )
    ]


def blocks_first_renewal(books, pause, claim, until):
    """Whether a database pause kept a new claim from being renewed until its lease could end.

    A host claims with as little as half a lease left, and its next renewal can be a third of a
    lease away.  If the database is paused between these two times, the dead-man timer may fire.
    """
    claimed = claim["logged"]
    return (
        pause["name"] == "pause-database"
        and pause["began"] < claimed + books.lease / 3
        and claimed + books.lease / 2 < min(pause["at"], until)
        and until < pause["at"] + GRACE
    )


def may_be_dropped(books, order, at):
    """Whether payonce may have canceled a gateway call by then, although its caller waited.

    It cancels an unsent call if its kind is held, or if a failover has lost the record that
    its caller was given a number to poll.
    """
    tag, failovers = order["tag"], books.faults("failover")
    tasks = [
        number["number"]
        for number in books.events["number"]
        if number["tag"] in order["tags"] and number["of"] == "task" and number["at"] <= at
    ]
    is_left = any(row["id"] in tasks[-1:] and row["reason"] == "caller_left" for row in books.events["row"])
    is_held = not is_left and any(hold["kind"] == order["kind"] for hold in books.faults("hold", between=(0, at)))
    is_lost = (not order["key"] or order["way"] == "run") and any(
        f["began"] < delivery["at"] < f["promoted"]
        for f in failovers
        for other in order["tags"]
        for delivery in books.of("delivered", other)
    )
    # A cancel in the lost commits is undone, and the task may then be bought.  A later call
    # of the order gets a new task.
    undone = min((f["promoted"] for f in failovers if f["began"] < at < f["promoted"]), default=math.inf)
    again = min((call["at"] for call in books.of("call", tag) if call["at"] > at), default=math.inf)
    return (is_held or is_lost) and all(
        charge["at"] > undone or charge["at"] > again and charge["task"] not in tasks
        for charge in books.of("charge", tag)
    )


def may_be_lost(books, event):
    """Whether a failover may have lost what was committed during this event."""
    return any(f["began"] < event["at"] + GRACE and event["began"] < f["promoted"] for f in books.faults("failover"))


@check
def latest_order(books):
    """A job has the steps of its latest order, and an edit that a later call has overtaken buys nothing."""
    for event in books.events["steps"]:
        if event["steps"] != event["wanted"] and not may_be_lost(books, event):
            yield f"the job of {books.name(event['tag'])} had {event['steps']} at {event['at']}, not {event['wanted']}"
    for event in books.events["superseded"]:
        if books.of("charge", event["tag"]) and not may_be_lost(books, event):
            yield f"{books.name(event['tag'])} was superseded at {event['at']}, and billed"


@check
def false_event(books):
    """A job is reported as a success only with all of its paid steps, after they were billed."""
    orders = {f"api:{order['client']}:{order['key']}": order for order in books.events["order"]}
    for event in books.events["job_ended"]:
        if event["status"] != "SUCCEEDED" or event["key"] not in orders:
            continue
        tags = orders[event["key"]]["tags"]
        if orders[event["key"]]["way"] == "editor":
            # Only its first step is in every version.
            tags = tags[:1]
        billed = [tag for tag in tags if any(charge["at"] <= event["at"] for charge in books.of("charge", tag))]
        if min(len(billed), event["succeeded"]) < len(tags):
            yield (
                f"job {event['job']} of {books.name(tags[0])} succeeded at {event['at']} with "
                f"{event['succeeded']} steps, and {len(billed)} of {len(tags)} were billed"
            )


@check
def stale_event(books):
    """The last event that was emitted for a job that has ended agrees with that job."""
    last = {event["key"]: event for event in sorted(books.events["job_ended"], key=lambda event: event["emitted"])}
    for job in books.events["job"]:
        event = last.get(job["key"], {})
        if (event.get("job"), event.get("status")) != (job["id"], job["status"]):
            yield f"job {job['id']} is {job['status']}, but its last event is {event or None}"


@check
def erased_answer(books):
    """An answer that was in a batch's directory stays there, if only in replaced/."""
    for tag in books.orders:
        outputs = books.of("output", tag)
        for before, after in zip(outputs, outputs[1:], strict=False):
            for answer in sorted(set(before["answers"]) - set(after["answers"])):
                yield f"the run that ended at {after['at']} erased '{answer}'"


def may_lose_delivery(books, between):
    """Whether a gateway or the database died in that period, or pauses let a gateway's lease expire."""
    deaths = "kill-gateway", "kill-host", "destroy-host", "kill-supervisor"
    faults = books.faults(*deaths, "pause-gateway", "pause-host", "database", between=between)
    pauses = [f["at"] - f["began"] for f in faults if f["name"].startswith("pause-")]
    return len(pauses) < len(faults) or sum(pauses) + GRACE > GATEWAY_LEASE


@check
def repeated_sample(books):
    """The same prompt gets a new answer, unless a fault lost the record of the last delivery."""
    for tag, order in books.orders.items():
        seen = {}
        for answer in books.of("answer", tag) * (order["way"] == "samples"):
            earlier = seen.get(answer["content"])
            if earlier and not may_lose_delivery(books, (earlier - GRACE, answer["at"])):
                yield f"{books.name(tag)} got the same sample at {earlier} and {answer['at']}"
            if answer["content"]:
                seen[answer["content"]] = answer["at"]


@check
def over_budget(books):
    """The vendor's bill stays within the limit."""
    count = sum(books.orders.get(charge["tag"], {}).get("kind") == "capped" for charge in books.events["charge"])
    if count and count * books.run["price"] > books.run["limit"] + 1e-9:
        yield f"{count} charges of {books.run['price']} exceed the limit of {books.run['limit']}"
    for charge in books.events["charge"]:
        tag = charge["tag"]
        is_raised = any(event["at"] <= charge["at"] for event in books.of("top_up", tag))
        if books.orders.get(tag, {}).get("way") == "top-up" and not is_raised:
            yield f"{books.name(tag)} was billed at {charge['at']}, while its customer's limit was 0"


@check
def wrong_total(books):
    """For each model with one price, the books' total is the bill, but for the attempts that they leave open."""
    totals = {event["model"]: event for event in books.events["spend"]}
    for model, price in books.run.get("prices", {}).items():
        bill = price * sum(charge.get("model") == model for charge in books.events["charge"])
        total = totals.get(model, {"billed": 0, "open": 0, "unpriced": 0, "entered": []})
        # What the operator has entered says nothing about the bill.
        least = total["billed"] - sum(total["entered"])
        # What is at risk for a request that was never billed must not hide a missing charge.
        unbilled = sum(
            row["status"] == "OUTCOME_UNKNOWN"
            and row.get("model") == model
            and books.tag_of(row) in books.orders
            and not books.of("charge", books.tag_of(row))
            for row in books.events["row"]
        )
        most = least + total["open"] + price * (total["unpriced"] + len(total["entered"]) - unbilled)
        if not least - price / 2 < bill < most + price / 2:
            yield f"the books have {least:.3f} to {most:.3f} for {model}, and the vendor has billed {bill:.3f}"


@check
def spreading_refusal(books):
    """A request that is always refused holds no kind, and fails only by its own refusals."""
    for hold in books.events["account_hold"]:
        yield f"kind {hold['kind']} was held at {hold['at']}, although the account works"
    for row in books.events["row"]:
        refusals = [event for event in books.of("rejection", books.tag_of(row)) if "message" in event]
        if (
            row["status"] == "FAILED"
            and row["reason"] in ("http_403", "http_500")
            and (len(refusals) < REFUSALS or refusals[0]["message"] not in (row["detail"] or ""))
        ):
            yield f"task {row['id']} failed after {len(refusals)} refusals with: {row['detail']}"


@check
def no_reply(books):
    """Every call has ended by the deadline."""
    answered = {answer["call"] for answer in books.events["answer"]}
    for call in books.events["call"]:
        if call["call"] not in answered and not books.is_stranded(call["tags"][0]):
            yield f"{books.name(call['tags'][0])} has waited since {call['at']}"


@check
def unfinished(books):
    """So has every task, unless the dead host's disk has the only copy of its result."""
    for row in books.events["row"]:
        if row["is_open"] and not row["is_stranded"]:
            yield (f"task {row['id']} of {books.name(books.tag_of(row))} is {row['status']} ({row['reason']})")


@check
def needless_parking(books):
    """A parked task's response really was lost or in doubt."""
    for row in books.events["row"]:
        if row["status"] == "OUTCOME_UNKNOWN" and not is_in_doubt(books, row):
            tag = books.tag_of(row)
            yield (
                f"task {row['id']} of {books.name(tag)}, marked at {row['marked']} and "
                f"{'billed' if is_billed(books, row) else 'not billed'}: {row['reason']}, "
                f"{row['detail']}"
            )
    # A receipt or a look-up may have resolved a task since its caller asked.
    for answer in books.events["answer"]:
        tags = books.orders[answer["tag"]]["tags"]
        period = books.orders[answer["tag"]]["at"], answer["at"]
        if (
            answer["state"] == "unknown"
            and not any(books.of("dropped", tag) for tag in tags)
            and (not books.faults("worker", "host", "database", between=period))
        ):
            yield f"{books.name(answer['tag'])} was told so at {answer['at']}, without any fault"


def is_billed(books, row):
    """Samples share a tag, so one that another task bought and delivered does not count.

    Neither does the charge of a task that was deleted before the order was placed anew.
    """
    tag = books.tag_of(row)
    delivered = {answer["content"] for answer in books.of("answer", tag) if books.orders[tag]["way"] == "samples"}
    deleted = {gone["task"] for gone in books.of("gone", tag) if gone["began"] < row["created"]}
    return any(
        charge["task"] == row["id"] or charge["content"] not in delivered and charge["task"] not in deleted
        for charge in books.of("charge", tag)
    )


def is_in_doubt(books, row):
    tag = books.tag_of(row)
    # The tasks whose workers were killed while they submitted them.
    hit = {task for fault in books.events["fault"] for task in fault.get("senders", [])}
    if books.of("dropped", tag) or any(
        task in (row["id"], row.get("carrier")) or tag and books.owners.get(task) == tag for task in hit
    ):
        return True
    if is_billed(books, row):
        return False
    since = row["marked"] - GRACE
    if tag not in books.orders or books.forgetting(tag):
        # The row may stand for a task in the lost commits, whose number nobody was told.
        if any(task not in books.owners for task in hit):
            return True
    placed = books.orders[tag]["at"] if tag in books.orders else 0
    for failover in books.faults("failover", between=(placed, row["parked"])):
        since = placed
        # The supervisor kills its unsent workers, and only then can record that they were.
        if any(
            0 <= kill["began"] - failover["promoted"] <= GRACE for kill in books.faults("kill-supervisor", "kill-host")
        ):
            return True
    if has_outslept_lease(books, row):
        return True
    # The dead-man timer kills a worker that waits too long for the reply to its mark.
    stalls = books.faults("pause-supervisor", "database", between=(since, row["marked"] + GRACE))
    return any(fault["at"] - fault["began"] > books.lease / 2 for fault in stalls if fault["name"] != "failover")


def has_outslept_lease(books, row):
    """Whether its worker died in a short pause, because earlier stalls had used up the lease."""
    for pause in books.faults("pause-worker", "pause-host"):
        if {row["id"], row.get("carrier")} & set(pause.get("deaths", [])):
            since = pause["at"] - books.lease
            stalls = [
                pause,
                *books.faults("pause-supervisor", "database", host=pause["host"], between=(since, pause["began"])),
            ]
            if (
                sum(
                    min(f.get("promoted", f["at"]), pause["at"]) - max(f.get("failed", f["began"]), since)
                    for f in stalls
                )
                > books.lease / 2
            ):
                return True
    return False


@check
def needless_barrier(books):
    """With lossless_failover and a synchronous standby, no task waits for receipts."""
    for event in books.events["barrier"] * books.run.get("lossless", False):
        yield f"the barrier went up ({event['why']})"


@check
def stopping_host(books):
    """A host that is stopping fails /readyz, leaves no new call waiting, and soon exits with 0."""
    for stop in books.faults("stop", "drain"):
        host, since = stop["host"], stop["asked"] + GRACE / 2
        if stop["status"] != 0 or stop["stopped"] > stop["asked"] + STOP_SECONDS:
            yield (f"{host} was stopping since {stop['asked']}, and exited with {stop['status']} at {stop['stopped']}")
        for event in books.events["probe"] + books.events["request"]:
            if event["host"] != host or not since < event["began"] < stop["stopped"]:
                continue
            if event["event"] == "probe" and event["status"] == 200:
                yield f"{host} was stopping since {stop['asked']}, and ready at {event['began']}"
            if (
                event["event"] == "request"
                and event["status"] is None
                and min(event["at"], stop["stopped"]) > event["began"] + GRACE
                and not event["path"].startswith("/payonce/")
            ):
                yield f"{host} was stopping, and let call {event['call']} wait without a reply"


@check
def malfunction(books):
    """No program crashes, and no host exceeds a kind's concurrency."""
    for event in books.events["crash"]:
        yield f"{event['host'] or 'the run'}: {event['detail']}"
    for event in books.events["over_limit"]:
        # A standby has leases on tasks that have ended since, until they expire.
        if not books.faults("failover", between=(event["at"] - 3 * books.lease, event["at"])):
            yield f"{event['lease_owner']} had {event['count']} tasks of {event['kind']} in flight"


@check
def too_weak(books):
    """The run was completed, had enough traffic, and its faults fired."""
    if "done" not in [phase["name"] for phase in books.events["phase"]]:
        yield "the run was not completed"
    served = [books.orders[a["tag"]] for a in books.events["answer"] if a["state"] == "result"]
    served = [order for order in served if not order["is_old"]]
    tags = collections.Counter(order["tag"] for order in served)
    if len(tags) < 3 * books.run["seconds"]:
        yield f"only {len(tags)} orders have a result"
    if sum(count > 1 for count in tags.values()) < books.run["seconds"]:
        yield "too few orders were repeated"
    seen = {order[field] for order in served for field in ("way", "client")}
    for missing in sorted({*books.run["ways"], "ann", "bob"} - seen):
        yield f"no order of {missing} has a result"
    if not any(answer["state"] == "left" for answer in books.events["answer"]):
        yield "no caller left"
    if books.run.get("callbacks") and not any(event["status"] == 200 for event in books.events["callback"]):
        yield "no callback was accepted"
    if "limit" in books.run:
        states = {answer["state"] for answer in books.events["answer"]}
        for state in sorted({"over_budget", "purged"} - states):
            yield f"no order was {state}"
        if not any(row["reason"] in ("http_403", "http_500") for row in books.events["row"]):
            yield "no request was refused until it failed"
    for lane in sorted(
        set(books.run["lanes"]) - {f["lane"] for f in books.events["fault"] if f["name"] != "destroy-host"}
    ):
        yield f"no {lane} fault fired"
    if "editor" in books.run["ways"] and not books.events["superseded"]:
        yield "no edit was overtaken"
    if "pair" in books.run["ways"] and not any(
        row["reason"] == "expired" and books.of("charge", books.tag_of(row)) for row in books.events["row"]
    ):
        yield "no fallback was bought after a deadline"
    if "application" in books.run["ways"] and not books.events["job"]:
        yield "no job has ended"
    if "failover" in books.run["faults"] and books.run.get("lossless"):
        if not any(fault.get("is_promotion") for fault in books.events["fault"]):
            yield "no standby was promoted"
    elif {"failover", "restore"} & set(books.run["faults"]) and not any(
        books.forgetting(tag, (charge["at"], math.inf))
        for charge in books.events["charge"]
        if (tag := charge["tag"]) in books.orders
    ):
        yield "no failover lost a billed order"


def judge(events):
    books = Books(events)
    return [(name, text) for name, function in CHECKS.items() for text in function(books)]


def summary(events):
    books = Books(events)
    rows = collections.Counter(row["status"] for row in books.events["row"])
    fired = collections.Counter(fault["name"] for fault in books.events["fault"])
    return (
        f"seed {books.run['seed']}: {events[-1]['at']:.0f} s, {len(books.orders)} orders, "
        f"{len(books.events['call'])} calls, {len(books.events['charge'])} charges"
        f"\n  rows: {dict(rows)}\n"
        f"  faults: {', '.join(f'{count} {name}' for name, count in fired.items())}"
    )
