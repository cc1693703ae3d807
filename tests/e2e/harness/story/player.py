"""Plays a plan in a world, and tells the oracle what happens. The clock jumps from one event to the next."""

import collections
import contextlib
import datetime
import functools
import math
import random
import re
import time

from .. import barrier, clock, feedback
from ..admin import ApiError
from ..clock import DAY
from . import clients
from .oracle import PERSONAL_WITHIN, RELAY, Arrival, Estimate, OptOut, Oracle
from .plan import (
    DAYS,
    EVENING,
    LEAD_IN,
    RETURNED,
    AppAdd,
    ComeBack,
    Complaint,
    LaterBounce,
    Mail,
    RelayBounce,
    Unsubscribe,
    provider_of,
)
from .troubles import HOUR
from .world import PERSON, TICK, World

OPENINGS = EVENING, DAY
NEW_DAY_PATIENCE = 6  # an unused ticket of a budget returns after four seconds
TROUBLE_PATIENCE = 8  # after a jump, links take three seconds to return, and only attempts can show a trouble
EVENT_PATIENCE = 10  # for the links to return, and a heartbeat to follow
NOTIFY_PATIENCE = 75  # longer than admin.notify_after
BUDGET_PATIENCE = 30  # seconds that list mail gets in the evening to use the rest of a budget


class Player:
    def __init__(self, plan, world, trace):
        self.plan, self.world, self.trace = plan, world, trace
        self.oracle, self.dice = Oracle(plan), random.Random(plan.seed)
        self.collected = collections.Counter()

    def note(self, what):
        if self.trace:
            now = self.world.now()
            print(f"day {now // DAY:2.0f} {time.strftime('%T', time.gmtime(now))} {what}", flush=True)

    # ---- arrivals

    def collect(self):
        """Passes new arrivals on to the oracle, and says whether there were any."""
        new = collections.Counter()
        for name, sink in {**self.world.receivers, "sender": self.world.sink}.items():
            for t in sink.transactions[self.collected[name] :]:
                self.collected[name] += 1
                if t.accepted:
                    source = RELAY if name == "relay" else t.session.peer[0]
                    self.record(t, source)
                    new[f"{name} from {source}"] += 1
        if new:
            self.note(f"  arrived: {dict(new)}")
        return bool(new)

    def record(self, transaction, source):
        text, is_notice = transaction.content.decode(), not transaction.sender
        at = transaction.dot - self.world.first_midnight
        arrival = Arrival(
            at, clock.skipped(), source, transaction.content, transaction.session.helo, transaction.sender
        )
        subject = re.findall(r"\nSubject: (.*)\r", text)[-1]
        about = re.findall(r"\nFinal-Recipient: rfc822; *(\S+)", text) if is_notice else []
        for to in about or transaction.rcpts:
            self.oracle.arrived(subject, to, arrival, is_notice)

    def untold(self):
        letters = self.oracle.letters.values()
        return [x for x in letters if self.oracle.left_at(x) < math.inf and not (x.arrivals or x.failure_seen)]

    def read_events(self):
        """A newsletter's sender learns from the event log that a reader who has left did not get it."""
        machines = self.world.having("scheduler")
        for x in self.untold() if machines else []:
            events = machines[0].admin().get("/api/v2/log", recipient=x.to)["events"]
            ids = {e["id"] for e in events if e["event"] == "accepted" and self.day_of(e) == x.mail.at // DAY}
            x.failure_seen = any(e["event"] == "deleted" and e["id"] in ids for e in events)

    def read_last_events(self):
        """A follower lacks a shard's last events until its leader's next heartbeat, which a jump puts off."""
        for _ in range(EVENT_PATIENCE):
            self.read_events()
            if not self.untold():
                return
            self.world.tick()

    def day_of(self, event):
        return (datetime.datetime.fromisoformat(event["time"]).timestamp() - self.world.first_midnight) // DAY

    # ---- expected times

    def ask(self, letters, **question):
        machines = self.world.having("scheduler")
        now, admin = self.world.now(), machines[len(self.oracle.estimates) % len(machines)].admin()
        answer = admin.get("/api/v2/wait", **question)
        latest = answer["latest_ms"] and answer["latest_ms"] / 1000 - self.world.first_midnight
        expected = answer["expected_ms"] is not None
        when = f"{'in' if expected else 'within'} {(latest - now) / HOUR:.1f} h" if latest else "unknown"
        self.note(f"  {question}: {answer['messages']}, {answer['reason']}, {when}")
        self.oracle.estimates.append(Estimate(now, question, letters, latest, expected, answer["unknown_messages"]))

    def ask_before(self, mail):
        """Nothing has shown yet that a provider is in trouble."""
        letters = [self.oracle.letters[mail.subject, to] for to in mail.recipients]
        letters = [x for x in letters if self.oracle.left_at(x) == math.inf]
        domains = collections.Counter(x.to.partition("@")[2] for x in letters)
        if not any(self.oracle.is_hindered(x, mail.at) for x in letters):
            self.ask(letters, domains=",".join(f"{name}:{n}" for name, n in domains.items()))

    def ask_about_queue(self):
        """About all mail, and about the oldest and the newest message with their campaigns and destinations."""
        awaited, machines = self.oracle.awaited(self.world.now()), self.world.having("scheduler")
        if not awaited or not machines:
            return
        self.ask(awaited)
        queued = machines[0].admin().get("/api/v2/messages", limit=1000)["messages"]
        queued.sort(key=lambda m: m["arrival_ms"])
        for m in queued[:1] + queued[1:][-1:]:
            to = m["recipients"][0]["address"]
            domain = to.partition("@")[2]
            self.ask([x for x in awaited if x.to.endswith(domain)], destination=domain)
            if letters := [x for x in awaited if x.mail.subject == m["campaign"]]:
                self.ask(letters, campaign=m["campaign"])
            if len(letters := [x for x in awaited if x.to == to]) == 1:
                with contextlib.suppress(ApiError):  # it has just left
                    self.ask(letters, id=m["id"])

    # ---- time

    def is_promised(self, due, now):
        """Mail that is expected at once may wait some seconds for links that a jump has broken."""
        at_once = (e for e in self.oracle.estimates if e.expected and now - 60 < e.at and e.latest < e.at + 60)
        return any(x in due for e in at_once for x in e.letters)

    def patience(self):
        """For how many seconds without an arrival it is worth waiting."""
        now = self.world.now()
        awaited = self.oracle.awaited(now)
        due = [x for x in awaited if not self.oracle.is_hindered(x, now)]
        if any(not x.mail.list_sign and clock.skipped() - x.skipped <= PERSONAL_WITHIN for x in due):
            return PERSONAL_WITHIN + TICK
        providers = {provider_of(x.to) for x in due if x.mail.list_sign}
        if now % DAY >= EVENING and any(self.oracle.has_room(provider, int(now // DAY)) for provider in providers):
            return BUDGET_PATIENCE
        if self.is_promised(due, now):
            return BUDGET_PATIENCE
        if len(due) < len(awaited):
            return TROUBLE_PATIENCE
        return NEW_DAY_PATIENCE if providers and not HOUR <= now % DAY < EVENING else 0

    def let_mail_flow(self, at_least=0):
        """Until nothing has arrived for so many seconds, and nothing more is expected."""
        self.collect()
        quiet = 0
        while quiet < max(at_least, self.patience()):
            self.world.tick()
            quiet = 0 if self.collect() else quiet + TICK

    def next_stop(self):
        """Waiting mail gets a chance each evening and midnight, and every two hours during a trouble."""
        now = self.world.now()
        awaited = self.oracle.awaited(now)
        waits = awaited or self.world.has_mail()  # mail for a reader who has left is dropped when its turn comes
        opening = now + min((at - LEAD_IN - now) % DAY for at in OPENINGS) if waits else math.inf
        return min(opening, now + 2 * HOUR) if any(self.oracle.is_hindered(x, now) for x in awaited) else opening

    def is_calm(self):
        """A jump in the middle of a transaction would be a timeout."""
        return not (self.world.is_delivering() or self.collect())

    def pass_time(self, until):
        while until - self.world.now() > TICK:
            self.let_mail_flow(TICK)
            self.world.tick_until(self.is_calm)
            self.ask_about_queue()
            self.read_events()
            self.world.tick(max(0, min(until, self.next_stop()) - self.world.now()))
            self.note("the clock has jumped")
            self.world.tick()
            self.world.tick_until(self.world.is_ready)
            self.world.tick_until(lambda: all((at - self.world.now()) % DAY > LEAD_IN for at in OPENINGS))

    # ---- events

    def perform(self, event):
        self.note(event)
        machine = self.dice.choice(self.world.having("ingress"))
        match event:
            case Mail():
                self.submit(event, machine)
            case AppAdd():
                self.world.add_application(event.kind)
            case Unsubscribe() | Complaint():
                self.opt_out(event, machine)
            case ComeBack():
                self.come_back(event, machine)
            case RelayBounce():
                self.report_dead(event, machine)
            case LaterBounce():
                self.bounce_later(self.oracle.letters[event.subject, RETURNED], machine)

    def submit(self, mail, machine):
        """A newsletter takes what it can get before the next message comes."""
        self.note(f"  for {dict(collections.Counter(map(provider_of, mail.recipients)))}")
        self.oracle.submitted(mail, clock.skipped())
        if mail.list_sign:
            self.ask_before(mail)
        clients.WAYS[mail.way](self.world, machine, mail)
        self.world.settle()
        self.collect()
        self.let_mail_flow(TICK if mail.list_sign and self.oracle.awaited(self.world.now()) else 0)
        if mail.subject == "issue-0":  # the warm-up holds most of it, which must notify nobody
            step = TICK if self.plan.nodes == 1 else clock.STEP  # after a whole second, replicas look silent
            for _ in range(round(NOTIFY_PATIENCE / step)):
                self.world.tick(step)
            self.collect()

    def opt_out(self, event, machine):
        """A reader whose copy is still waiting stays."""
        letter = self.oracle.letters[event.subject, event.reader]
        if not letter.arrivals:
            return
        content, list_ = letter.arrivals[0].content, None
        self.world.tick_until(self.is_calm)
        if isinstance(event, Unsubscribe):
            clients.press(machine, content, "leave=-all" if event.of_all else feedback.CLICK)
            list_ = None if event.of_all else letter.mail.list_
        else:
            returned = content.replace(event.reader.encode(), b"redacted") if event.redacted else content
            clients.complain(machine, returned)
            barrier.flush()
        self.world.settle()
        self.oracle.opt_outs[event.reader] = OptOut(self.world.now(), type(event).__name__.lower(), list_)

    def come_back(self, event, machine):
        if left := self.oracle.opt_outs.get(event.reader):
            self.world.tick_until(self.is_calm)
            left.until = self.world.now()
            clients.press(machine, self.oracle.letters[event.subject, event.reader].arrivals[0].content, "undo=-all")
            self.world.settle()

    def report_dead(self, event, machine):
        self.world.tick_until(self.is_calm)
        relayed = {x.to: a for x in self.oracle.letters.values() for a in x.arrivals if a.source == RELAY}
        if to := next((r for r in event.readers if r in relayed and r not in self.oracle.opt_outs), None):
            self.note(f"  {to} is dead")
            clients.report_by_relay(self.world, machine, to, relayed[to].content)
            barrier.flush()
            self.world.settle()
            self.oracle.opt_outs[to] = OptOut(self.world.now(), "bounce")

    def bounce_later(self, letter, machine):
        """Through a relay, the message has kept its envelope sender."""
        self.world.tick_until(self.is_calm)
        for arrival in letter.arrivals:
            if arrival.sender == PERSON:
                letter.failure_seen = True
            else:
                clients.bounce(machine, letter.to, arrival)
        self.let_mail_flow(PERSONAL_WITHIN)

    def disturb(self, step):
        self.note(step.__qualname__)
        self.let_mail_flow(TICK)
        self.world.tick_until(self.is_calm)
        step(self.world)

    def play(self):
        steps = [(event.at, functools.partial(self.perform, event)) for event in self.plan.events]
        for t in self.plan.troubles:
            steps.append((t.begins, functools.partial(self.disturb, t.begin)))
            steps.append((t.ends, functools.partial(self.disturb, t.end)))
        for at, step in sorted(steps, key=lambda timed: timed[0]):
            self.pass_time(at)
            step()
        self.pass_time(DAYS * DAY)
        self.let_mail_flow(TICK)
        self.read_last_events()
        self.oracle.notifications = self.world.notifications
        return self.oracle.violations()


def play(plan, settings=None, trace=False):
    """Returns the violations by kind, and the folder with the logs, which is kept if there are any."""
    clock.set(clock.START // DAY * DAY + HOUR)
    with contextlib.closing(World(plan, settings)) as world:
        world.failed = True
        try:
            world.start()
            violations = Player(plan, world, trace).play()
        except Exception as error:
            error.add_note(f"on day {world.now() // DAY:.0f}; the logs are in {world.dir}")
            raise
        world.failed = bool(violations)
        return violations, world.dir
