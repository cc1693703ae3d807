"""Judges what people and receivers got. It knows only what the manual promises, and what the sender was told."""

import collections
import dataclasses
import math

from ..clock import DAY
from .plan import (
    DAYS,
    LIFETIME_DAYS,
    RETURNED,
    UNKNOWN,
    WARM_UP_DAYS,
    Mail,
    provider_of,
)
from .troubles import HOUR

PERSONAL_WITHIN = 20  # seconds
DELAY_WARNING = 4 * HOUR
STOP_LAG = 400  # seconds between the opening of a budget and the end of the clock's stop there
HELD_BACK = 100  # recipients at one provider, from which it is a problem (docs/send/reputation.md)
SILENCE = 10  # seconds without a delivery, after which an unreachable provider is one (docs/operate/monitoring.md)
LATE_AFTER, LATE_CODES, LATE_PERIOD = 10, 5, 7 * HOUR  # of the problem mail_late (docs/operate/monitoring.md)
RELAY = "relay"
KINDS = {
    "notice": "the sender got a delay notice for list mail, or a notice without a reason",
    "untold": "an accepted recipient did not get the message, and neither a bounce nor an event told its sender",
    "expired": "a newsletter did not reach a reader",
    "late-newsletter": "a newsletter waited overnight although a budget or the relay had room",
    "late-code": "a login code, receipt or password reset was late",
    "dropped": "a login code, receipt or password reset never arrived",
    "duplicate": "a message arrived twice",
    "stray": "a message arrived that nobody had sent to that person",
    "after-unsubscribe": "a reader who had unsubscribed got a newsletter",
    "after-complaint": "a reader who had complained got a newsletter",
    "after-bounce": "an address got a newsletter after the relay had reported it as dead",
    "burst": "a provider got more from an address in a day than its earlier mail had earned",
    "over-cap": "the relay got more than its daily cap",
    "relay-needed": "the last issue of a daily newsletter still overflowed to the relay",
    "wrong-time": "an expected time was off by more than a quarter",
    "false-alarm": "the operator was notified of something that the manual does not call a problem",
    "no-time": "nearly all expected times of mailings were unknown, although nothing was wrong",
}


@dataclasses.dataclass
class Arrival:
    at: float
    skipped: float  # all time that was skipped until then. Unlike `at`, it does not depend on the machine's speed
    source: str  # the client's address, or RELAY
    content: bytes
    node: str  # as it has named itself in EHLO
    sender: str  # of the envelope


@dataclasses.dataclass
class Letter:
    """One message to one person."""

    mail: Mail
    to: str
    skipped: float
    arrivals: list[Arrival] = dataclasses.field(default_factory=list)
    notices: list[Arrival] = dataclasses.field(default_factory=list)
    failure_seen: bool = False  # as an event, or in a bounce that went straight to the sender

    @property
    def bounces(self):
        return [notice for notice in self.notices if b"Action: failed" in notice.content]

    @property
    def arrived_at(self):
        return self.arrivals[0].at if self.arrivals else math.inf

    def __str__(self):
        return f"{self.mail} to {self.to}"


@dataclasses.dataclass
class Estimate:
    at: float
    question: dict
    letters: list[Letter]
    latest: float | None
    expected: bool  # the latest time is also the expected one
    uncovered: int  # letters whose time was said to be unknown


@dataclasses.dataclass
class OptOut:
    at: float
    how: str  # "unsubscribe", "complaint" or "bounce"
    list_: str | None = None  # otherwise it covers all
    until: float = math.inf

    def covers(self, mail):
        return bool(mail.list_sign) and self.list_ in (None, mail.list_) and mail.at < self.until


class Oracle:
    def __init__(self, plan):
        self.plan = plan
        self.letters = {}  # by subject and recipient
        self.opt_outs = {}  # by reader
        self.volumes = collections.defaultdict(collections.Counter)  # (source, provider) -> day -> messages
        self.strays, self.estimates = [], []
        self.notifications = []  # (time, body)

    # ---- what has happened

    def submitted(self, mail, skipped):
        self.letters.update({(mail.subject, to): Letter(mail, to, skipped) for to in mail.recipients})

    def arrived(self, subject, to, arrival, is_notice):
        """A notice comes with the subject and recipient that it is about."""
        if not (letter := self.letters.get((subject, to))):
            self.strays.append(f"{subject} to {to}")
        elif is_notice:
            letter.notices.append(arrival)
        else:
            letter.arrivals.append(arrival)
            self.volumes[arrival.source, provider_of(to)][arrival.at // DAY] += 1

    # ---- what is expected

    def left_at(self, letter):
        left = self.opt_outs.get(letter.to)
        return left.at if left and left.covers(letter.mail) else math.inf

    def awaited_until(self, letter):
        expiry = letter.mail.at + (LIFETIME_DAYS + WARM_UP_DAYS * bool(letter.mail.list_sign)) * DAY
        return min(letter.arrived_at, self.left_at(letter), expiry, *(bounce.at for bounce in letter.bounces))

    def awaited(self, now):
        return [x for x in self.letters.values() if not x.arrivals and now < self.awaited_until(x)]

    def is_hindered(self, letter, now):
        return any(t.lasts_at(now) and t.delays(provider_of(letter.to)) for t in self.plan.troubles)

    def earned_budget(self, volumes, day, without=()):
        """A budget takes the calendar's next step after each day on which at least half of it was accepted."""
        budgets = iter(self.plan.calendar)
        budget = next(budgets)
        for earlier in range(day):
            if 2 * volumes[earlier] >= budget and earlier not in without:
                budget = next(budgets, math.inf)
        return budget

    def has_room(self, provider, day):
        """Whether list mail could certainly still leave. A day with a trouble promises nothing, and earns nothing."""
        troubled = [d for t in self.plan.troubles for d in range(t.begins // DAY, (t.ends + t.recovery) // DAY + 1)]
        if day in troubled:
            return False
        if self.plan.relay and 2 * self.relayed(day) < (self.plan.relay.daily_cap or math.inf):
            return True
        own = [volumes for (source, to), volumes in self.volumes.items() if source != RELAY and to == provider]
        return len(own) < self.plan.addresses or any(3 * v[day] < 2 * self.earned_budget(v, day, troubled) for v in own)

    def relayed(self, day):
        return sum(volumes[day] for (source, _), volumes in self.volumes.items() if source == RELAY)

    # ---- the rules; each yields (kind, what happened)

    def check_newsletter(self, letter):
        left = self.opt_outs.get(letter.to)
        if self.left_at(letter) < letter.arrived_at < (left.until if left else math.inf):
            yield f"after-{left.how}", f"{letter}, who left on day {left.at // DAY:.0f}"
        if not letter.arrivals and self.left_at(letter) == math.inf:
            yield "expired", str(letter)
        nights = range(letter.mail.at // DAY, min(DAYS, int(self.awaited_until(letter) // DAY)))
        if days := [day for day in nights if self.has_room(provider_of(letter.to), day)]:
            yield "late-newsletter", f"{letter} could have left on day {days[0]}"

    def check_personal(self, letter):
        if not letter.arrivals:
            if letter.to != UNKNOWN:
                yield "dropped", str(letter)
            return
        took = letter.arrivals[0].skipped - letter.skipped
        excused = self.is_hindered(letter, letter.mail.at) and self.is_hindered(letter, letter.arrived_at)
        if took > PERSONAL_WITHIN and not excused:
            yield "late-code", f"{letter} took {took:.0f} s"

    def check_notices(self, letter):
        delayed = sum(b"Action: delayed" in notice.content for notice in letter.notices)
        may_warn = not letter.mail.list_sign and letter.arrived_at >= letter.mail.at + DELAY_WARNING
        fails = not letter.arrivals or letter.to == RETURNED
        may_bounce = fails and self.left_at(letter) == math.inf
        if delayed > may_warn or len(letter.notices) - delayed > may_bounce:
            yield "notice", f"about {letter}"
        if fails and not letter.bounces and not letter.failure_seen:
            yield "untold", str(letter)

    def check_letters(self):
        for letter in self.letters.values():
            yield from self.check_newsletter(letter) if letter.mail.list_sign else self.check_personal(letter)
            yield from self.check_notices(letter)
            if len(letter.arrivals) > 1:
                yield "duplicate", str(letter)
        for stray in self.strays:
            yield "stray", stray

    def check_addresses(self):
        for (source, provider), volumes in self.volumes.items():
            for day in range(DAYS):
                if source != RELAY and volumes[day] > (budget := self.earned_budget(volumes, day)):
                    yield "burst", f"{provider} got {volumes[day]} from {source} on day {day} (budget: {budget})"

    def check_relay(self):
        if not (relay := self.plan.relay):
            return
        for day in range(DAYS):
            if 0 < relay.daily_cap < self.relayed(day):
                yield "over-cap", f"{self.relayed(day)} on day {day}"
        last = max(x.mail.at for x in self.letters.values() if x.mail.list_sign) // DAY
        if self.plan.daily and relay.weight == 0 and self.relayed(last):
            yield "relay-needed", f"{self.relayed(last)} on day {last}"

    def is_troubled(self, since, until):
        return any(t.begins <= until and since <= t.ends + t.recovery for t in self.plan.troubles)

    def check_estimates(self):
        """No estimate can foresee a trouble or another newsletter."""
        unforeseen = {x.mail.at for x in self.letters.values() if x.mail.list_sign}
        unforeseen |= {t.begins for t in self.plan.troubles}
        for e in self.estimates:
            ends = sorted((x.arrived_at for x in e.letters if x.arrivals), reverse=True)[: e.uncovered + 1]
            if not e.latest or not ends or any(e.at < at < ends[0] for at in unforeseen):
                continue
            wrong = all(abs(e.latest - end) > (end - e.at) / 4 + STOP_LAG for end in ends)
            if wrong and (e.expected or e.latest < ends[-1]):
                said, took = (e.latest - e.at) / HOUR, (ends[0] - e.at) / HOUR
                yield "wrong-time", f"{e.question} on day {e.at / DAY:.2f}: in {said:.1f} h, but it took {took:.1f} h"
        calm = [e for e in self.estimates if not e.question.keys() & {"id", "destination"}]
        calm = [e for e in calm if not self.is_troubled(e.at, e.at)]
        if (unknown := sum(not e.expected for e in calm)) > 0.8 * len(calm):
            yield "no-time", f"{unknown} of {len(calm)}"

    def is_provider_problem(self, problem, at):
        """A large provider's trouble is told if it holds back much mail, or if a deliverer delivers nothing.

        One that has never delivered tells of any domain's."""
        began = at - problem.get("age_ms", 0) / 1000
        troubles = [t for t in self.plan.troubles if t.lasts_at(at)]
        if problem["kind"] == "provider_deferring":
            waiting = [x for x in self.letters.values() if x.mail.at <= at and began < self.awaited_until(x)]
            held = sum(provider_of(x.to) == problem["subject"] for x in waiting)
            return held >= HELD_BACK and any(t.delays(problem["subject"]) for t in troubles)
        if (problem["kind"], problem["subject"]) == ("no_delivery", "the default route"):
            direct = [a for x in self.letters.values() for a in x.arrivals if a.source != RELAY]
            own = [a.at for a in direct if a.node == problem["node"] and a.at < began - 1]
            silent = not any(began - SILENCE + 1 < at for at in own)
            return silent and any(t.unreachable and (t.delays("google") or not own) for t in troubles)
        return False

    def are_codes_late(self, at):
        waits = [(x.mail.at, min(at, self.awaited_until(x))) for x in self.letters.values() if not x.mail.list_sign]
        return sum(end - begin > LATE_AFTER and end > at - LATE_PERIOD for begin, end in waits) >= LATE_CODES

    def check_notifications(self):
        for at, body in self.notifications:
            justified = any(t.notifies and t.begins <= at <= t.ends + STOP_LAG for t in self.plan.troubles)
            justified |= body["problem"]["kind"] == "mail_late" and self.are_codes_late(at)
            if body["state"] == "begun" and not justified and not self.is_provider_problem(body["problem"], at):
                yield "false-alarm", f"{body['problem']} on day {at / DAY:.2f}"

    def violations(self):
        """Kind -> all that happened of it"""
        found = {kind: [] for kind in KINDS}
        of_mail = self.check_letters, self.check_addresses, self.check_relay
        for check in (*of_mail, self.check_estimates, self.check_notifications):
            for kind, what in check():
                found[kind].append(what)
        return {kind: cases for kind, cases in found.items() if cases}


def describe(violations):
    return "\n".join(f"  {kind}: {len(cases)}, such as {cases[0]}" for kind, cases in violations.items())
