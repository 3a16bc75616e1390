"""The user, who types and pastes commands, answers questions, and notes what there is to see."""

import random
import re
import shlex
import signal
import time
import traceback

import advice
import judge
from desk import Desk, Shell
from harness import bill, processes
from harness.history import History
from mocks.failing_vendor import KEY, READS, Vendor
from projects import FLOWS

PATIENCE = 120  # seconds, for what must happen
BOREDOM = 7  # seconds without a request, after which the user stops waiting for a vendor in trouble
MOST_STEPS = 10


class Stuck(Exception):
    """The story cannot go on; the history says why."""


class User:
    def __init__(self, build, flow, seed, has_terminal):
        self.random = random.Random(seed)
        self.vendor = Vendor(None)
        self.desk = Desk(build, self.vendor, KEY, has_terminal)
        self.history = self.vendor.history = History(self.desk.top / "history.jsonl")
        self.test_server = Vendor(self.history, "test server", 100000)
        kind, *facts = FLOWS[flow]
        self.project = kind(self.desk, *facts)
        self.advice, self.job, self.state = [], None, None
        self.stored = {}  # by folder, the last command that has enqueued
        self.start = 0  # the number of events before the latest command

    def requests(self, *steps, bad=None):
        """Those of the latest command, at these steps or at any."""
        return [
            e
            for e in self.history.events[self.start :]
            if e["event"] == "request" and (not steps or e["step"] in steps) and bad in (None, bool(e["bad"]))
        ]

    def has_ordered(self):
        return any(e["event"] == "order" for e in self.history.events[self.start :])

    def has_waited(self, shell):
        """True when a user would press Ctrl-C, since the vendor is in trouble or nothing happens."""
        if self.vendor.is_slow and (self.requests("poll") if "polled" in self.project.traits else self.has_ordered()):
            return True
        return len(self.requests(bad=True)) >= 2 or self.is_bored(shell)

    def is_bored(self, shell):
        return re.search(r"(?m)^job +\d", shell.shown()) and self.quiet() > BOREDOM

    def quiet(self):
        """Seconds since the last event, other than the checks of a refused key."""
        return self.history.now() - next(e["at"] for e in reversed(self.history.events) if e.get("step") != "key-check")

    def type(
        self,
        line,
        until=None,
        stop=signal.SIGINT,
        agrees=True,
        is_pasted=False,
        may_fail=False,
        awaits_rest=True,
        shuts_down=False,
        project=None,
        **variables,
    ):
        """Runs a command, and stops it once `until(shell)` holds.  Returns its "end" event.

        Without `until`, it must end by itself if nothing is in its way.  `project` names a run that has no rows.
        With `shuts_down` the computer is switched off after the command.
        """
        is_calm = self.vendor.is_healthy() and not (may_fail or self.project.budget)
        until = until or (None if is_calm else self.has_waited)
        self.start, variables = len(self.history.events), self.project.variables | variables
        typed, line = line, advice.in_full(line, self.stored)
        self.history.add(
            "command",
            line=line,
            is_pasted=is_pasted,
            is_calm=is_calm,
            budget=self.project.budget,
            wanted=[] if project else self.project.wanted_by(line),
            project=project or self.project.name,
            key=self.project.key or (self.desk.environment | variables)["OPENAI_API_KEY"],
            server=(self.test_server if "OPENAI_BASE_URL" in variables else self.vendor).name,
        )
        shell, answered, stopped_at = Shell(self.desk, typed, variables), 0, None
        deadline, is_stuck, has_job = time.monotonic() + PATIENCE, False, False
        while shell.read(0.05):
            if shell.shown(answered).endswith(("[y/N] ", "[y/n] ", "Type yes: ")):
                is_yes = agrees and "automatically" not in shell.shown(answered)
                self.history.add("answer", is_yes=is_yes)
                answered = len(shell.raw)
                shell.reply("yes" if is_yes else "no")
            elif not has_job and (job := re.search(r"(?m)^job +(\d+)\n", shell.shown())):
                self.history.add("job")
                self.job, has_job = job[1], True
                self.stored[advice.option(line, "--out")] = line
            elif stopped_at is None and ((until and until(shell)) or (is_stuck := time.monotonic() > deadline)):
                stopped_at, deadline = len(shell.raw), time.monotonic() + PATIENCE
                self.history.add("signal", name=stop.name)
                shell.signal(stop)
                self.stop_waiting(shell)
            elif time.monotonic() > deadline:
                is_stuck = True
                shell.signal(signal.SIGKILL)
        self.stop_waiting(shell)
        self.state = (re.findall(r"(?m)^state +(/.*)$", shell.screen()) or [self.state])[0]
        printed = advice.commands_in(shell.screen(), line)
        if awaits_rest and not is_stuck and all(other.process.poll() is not None for other in self.desk.shells):
            self.pass_time(line, shuts_down)
        self.history.add(
            "end",
            status=shell.process.returncode,
            is_stopped=stopped_at is not None,
            is_stuck=is_stuck,
            screen=shell.screen(),
            before_stop=shell.shown(0, stopped_at),
            advice=[advice.in_full(command, self.stored) for command in printed],
            results=self.project.results(),
            lines=self.project.lines(),
        )
        if is_stuck:
            raise Stuck
        if advice.verb_of(line) == "cost":
            return self.history.of("end")[-1]
        fresh = [command for command in printed if advice.is_for_pasting(command) and command != typed]
        # After another verb, the commands above it are still on the screen.
        self.advice = (
            [command for command in printed if advice.is_for_pasting(command)]
            if advice.verb_of(line) in ("batch", "run")
            else list(dict.fromkeys(fresh + [command for command in self.advice if command != typed]))
        )
        return self.history.of("end")[-1]

    def pass_time(self, line, shuts_down):
        """The vendor finishes its jobs, payonce's background processes end, and the vendor forgets."""
        # While the vendor fails, a collection in the background would not end.
        if shuts_down or not set(self.vendor.troubles).isdisjoint((*READS, "look-up")):
            self.desk.shut_down()
            self.vendor.spare_jobs()
        elif advice.has(line, "--stop"):
            self.vendor.spare_jobs()
        elif advice.verb_of(line) in judge.BUYERS and self.vendor.is_slow and self.vendor.open_jobs():
            polls = len(self.requests("poll"))
            processes.wait(lambda: len(self.requests("poll")) > polls or not self.desk.keepers(), "a poll or a stop")
            self.vendor.finish_jobs()
        self.desk.await_rest()
        self.vendor.forget()

    def stop_waiting(self, shell):
        """payonce waits for the responses to its paid requests, so the vendor sends them."""
        self.vendor.change(most_failures=None)
        if "polled" not in self.project.traits and ("batch" in self.project.traits or shell.process.poll() is not None):
            self.vendor.change(is_slow=False)

    def repeat(self, *more, without=(), **how):
        return self.type(self.project.command(*more, without=without), **how)

    def verb(self, *words, **how):
        state = self.state or advice.option(self.project.command(), "--state")
        return self.type(shlex.join(["payonce", *words, *["--state", state] * bool(state)]), **how)

    def paste(self, **how):
        """Any of the commands on the screen, or else the user's own."""
        if not self.advice:
            return self.repeat(**how)
        return self.type(self.random.choice(self.advice), is_pasted=True, **how)

    def go_on(self, **how):
        """Pastes commands up to one that runs the batch or the program, sometimes after a look."""
        if self.desk.states() and self.random.random() < 0.25:
            self.verb("parked")
        for _ in range(3):
            end = self.paste(**how)
            if advice.verb_of(self.history.of("command")[-1]["line"]) in ("batch", "run"):
                return end
        return self.repeat(**how)

    def is_done(self):
        return set(self.project.tags()) <= set(self.project.results())

    def finish(self):
        """The vendor recovers, and the user takes the advice from the top until all results are there."""
        self.vendor.recover()
        tried, end = [], None
        for _ in range(MOST_STEPS):
            if end and end["status"] == 0 and self.is_done() and advice.verb_of(tried[-1]) in ("batch", "run"):
                break
            line = min(self.advice, key=tried.count, default=None)
            end = self.type(line, is_pasted=True) if line else self.repeat()
            tried.append(line or self.project.command())
        self.history.add("outcome", wanted=self.project.tags(), results=self.project.results())

    def cost(self):
        """The output of `payonce cost`, and then that of each such command in it."""
        state = advice.option(self.project.command(), "--state")
        end = self.type(shlex.join(["payonce", "cost", *["--state", state] * bool(state)]))
        return [
            end["screen"],
            *(self.type(line, is_pasted=True)["screen"] for line in end["advice"] if advice.verb_of(line) == "cost"),
        ]

    def counted(self):
        """What a new budget of the runs' instance would count at once."""
        totals = bill.report_totals(self.cost()[0])
        return sum(float(totals.get(title, 0)) for title in ("SPENT", "RESERVED", "AT RISK"))

    def live(self, story):
        """Plays `story(user)`.  Returns the findings."""
        try:
            story(self)
            self.history.add("report", screens=self.cost())
        except Stuck:
            pass
        except Exception:
            self.history.add("crash", detail=traceback.format_exc())
        for line in self.desk.crashes():
            self.history.add("crash", detail=line)
        self.vendor.recover()
        self.history.close()
        return judge.judge(self.history.events)

    def close(self, keep=False):
        self.vendor.recover()
        self.desk.close(keep)
        for server in self.vendor, self.vendor.openai, self.test_server, self.test_server.openai:
            server.shutdown()
            server.server_close()
