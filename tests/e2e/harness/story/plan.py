"""What a seed stands for: the sender's set-up, and who does what when. Times are seconds from the first midnight."""

import collections
import dataclasses
import random

from ..clock import DAY
from .troubles import HOUR, TROUBLES, Trouble

DAYS, LIFETIME_DAYS = 35, 5
WARM_UP_DAYS = 30  # for which waiting for a budget uses no lifetime
EVENING = 23 * HOUR  # list mail may now use most of the room that was kept for other mail
# A jump breaks the links. If it opened the budgets too, the first shard to be back would take the others' turns.
LEAD_IN = 8  # seconds before an opening at which a jump ends
PERSONAL_A_DAY = 2  # for each provider; the smallest budget keeps room for so many
DOMAINS = {"google": ["gmail.com"], "yahoo": ["yahoo.com"], "other": ["one.example", "two.example"]}
STANDARD_CALENDAR = [50, 75, 110, 170, 250, 380, 570, 850, 1300, 1900]  # no list here gets further
LISTS = ["tips", "offers"]
APPLICATIONS = ["django", "ghost", "symfony", "laravel", "rails", "mailgun"]
UNKNOWN, RETURNED = "unknown@one.example", "returned@two.example"  # refused at once; accepted, and bounced later


def provider_of(address):
    return next((name for name, domains in DOMAINS.items() if address.partition("@")[2] in domains), "other")


@dataclasses.dataclass
class Mail:
    at: float
    subject: str
    recipients: list[str]
    way: str  # a key of clients.WAYS
    class_: str | None
    list_sign: str | None = None  # "our link", "own link", "precedence" or only "streamed"; personal mail has none
    list_: str | None = None

    def __str__(self):
        details = [f"day {self.at // DAY}", self.way, self.class_ or "no class", self.list_sign, self.list_]
        return f"{self.subject} ({', '.join(filter(None, details))})"


@dataclasses.dataclass
class Unsubscribe:
    at: float
    reader: str
    subject: str
    of_all: bool = False  # on the reader's page; otherwise she leaves the issue's list, with one click


@dataclasses.dataclass
class ComeBack:
    at: float
    reader: str
    subject: str


@dataclasses.dataclass
class RelayBounce:
    """The relay reports the first of these readers as dead for whom it has had mail."""

    at: float
    readers: list[str]


@dataclasses.dataclass
class Complaint:
    at: float
    reader: str
    subject: str
    redacted: bool


@dataclasses.dataclass
class LaterBounce:
    at: float
    subject: str


@dataclasses.dataclass
class AppAdd:
    at: float
    kind: str


@dataclasses.dataclass
class Relay:
    weight: int  # 0: it takes only the overflow
    daily_cap: int  # 0: none


@dataclasses.dataclass
class Plan:
    seed: int
    nodes: int
    daily: bool
    addresses: int
    calendar: list[int]
    relay: Relay | None
    troubles: list[Trouble] = dataclasses.field(default_factory=list)
    events: list[Mail | Unsubscribe | ComeBack | Complaint | LaterBounce | RelayBounce | AppAdd] = dataclasses.field(
        default_factory=list
    )

    def __str__(self):
        return (
            f"nodes={self.nodes} {'daily' if self.daily else 'weekly'} addresses={self.addresses} "
            f"budget={self.calendar[0]} {self.relay or 'no relay'}, {', '.join(map(str, self.troubles))}"
        )


class Author:
    """Draws the events. Events with the same time happen in the order in which they were drawn."""

    def __init__(self, plan, dice):
        self.plan, self.dice = plan, dice
        self.mail_at = [day * DAY + dice.randint(6, 10) * HOUR for day in range(DAYS)]
        first, pause = dice.randint(0, 1), dice.randint(9, 24)
        if plan.daily:
            self.issue_days = [d for d in range(first, DAYS) if d % 7 < 5 and not pause <= d < pause + 4]
        else:
            self.issue_days = list(range(first, DAYS, 7))
        self.busy_days = sorted({*self.issue_days, first + 1, *dice.sample(range(DAYS), 2)})
        self.app_day = self.issue_day_from(dice.randint(8, 14))
        self.import_day = self.issue_day_from(dice.randint(14, 20))
        self.issues, self.regulars, self.leavers = [], [], {}

    def issue_day_from(self, day):
        return next(d for d in self.issue_days if d >= day)

    def people(self, name, provider, n):
        return [f"{name}{i}@{self.dice.choice(DOMAINS[provider])}" for i in range(n)]

    def fitting(self, days):
        """The readers of one provider whom cold addresses reach in so many days, with a quarter to spare."""
        return self.plan.addresses * sum(self.plan.calendar[:days]) * 3 // 4 - PERSONAL_A_DAY * days

    def draw_trouble(self, name):
        """It has dice of its own, so that a new row of the table changes little else in a seed."""
        dice = random.Random(f"{self.plan.seed} trouble")
        kind = TROUBLES[name] if name else dice.choice([t for t in TROUBLES.values() if t.fits(self.plan)])
        if not kind.fits(self.plan):
            raise ValueError(f"the trouble {name} does not fit seed {self.plan.seed}: try --nodes 3")
        day = dice.choice([*self.issue_days[:-2], self.issue_days[0] + 1])
        self.app_day = self.issue_day_from(self.app_day + (day == self.app_day))  # `app add` needs every machine
        self.plan.troubles.append(kind(self.plan, dice, self.mail_at[day]))

    def draw_readers(self):
        """Those of the first issue, those who get every issue, and a list that is imported when the calendar's days
        are over, at a provider that has seen next to nothing."""
        main, late = self.dice.choice([("other", "google"), ("other", "google"), ("google", "other")])
        budget = self.plan.addresses * self.plan.calendar[0]
        few = self.people("reader", "yahoo", 2)
        if self.plan.daily:
            readers = self.people("reader", main, budget + 2) + few
            return readers, readers, self.people("imported", late, budget + 2)
        disturbed = any(t.begins < (self.issue_days[0] + LIFETIME_DAYS) * DAY for t in self.plan.troubles)
        days = 3 if disturbed or budget > 12 else LIFETIME_DAYS  # filling five days of a large budget is too costly
        readers = few + self.people("reader", main, self.fitting(days))
        return readers, readers[:16], self.people("imported", late, self.fitting(2) + budget // 2)

    def draw_issues(self):
        everybody, self.regulars, imported = self.draw_readers()
        for number, day in enumerate(self.issue_days):
            readers = (self.regulars if number else everybody) + (imported if day == self.import_day else [])
            way = self.dice.choice(["stream", "json", "smtp"])
            sign = self.dice.choice(["our link", "own link", "streamed" if way == "stream" else "precedence"])
            if number < 2:
                sign = ["our link", "own link"][number]
            if day == self.app_day or day > self.app_day and self.dice.random() < 0.7:
                way, sign = "app", "our link"
            class_ = None if way == "app" else self.dice.choice(["bulk", None])
            self.dice.shuffle(readers)
            self.issues.append(Mail(self.mail_at[day], f"issue-{number}", readers, way, class_, sign))
        self.plan.events += [AppAdd(self.mail_at[self.app_day], self.dice.choice(APPLICATIONS)), *self.issues]

    def draw_long_list(self):
        """The first issue of a weekly newsletter takes longer than a message's lifetime, unless that is too costly."""
        first = self.issues[0]
        budget = self.plan.addresses * self.plan.calendar[0]
        if self.plan.daily or budget > 16:
            return
        [(main, n)] = collections.Counter(map(provider_of, first.recipients)).most_common(1)
        beyond = self.plan.addresses * sum(self.plan.calendar[:LIFETIME_DAYS]) + budget
        first.recipients = first.recipients + [f"more{i}@{DOMAINS[main][0]}" for i in range(beyond - n)]

    def draw_peoples_mail(self):
        """Ann reads no events. She writes twice to an unknown address, which is suppressed by the second time."""
        dice = random.Random(f"{self.plan.seed} people")
        troubled = {t.begins // DAY + later for t in self.plan.troubles for later in range(2)}
        quiet = [day for day in range(DAYS - 1) if day not in self.busy_days and day not in troubled]
        recipients = dice.sample([UNKNOWN, UNKNOWN, RETURNED, "colleague@gmail.com"], 4)
        for day, to in zip(sorted(dice.sample(quiet, 4)), recipients, strict=True):
            mail = Mail(self.mail_at[day], f"letter-{day}", [to], "person", None)
            self.plan.events += [mail, LaterBounce(mail.at + 600, mail.subject)] if to == RETURNED else [mail]

    def draw_opt_outs(self):
        """Each comes just before an issue. The second issue has no link of ours that could name its reader."""
        readers = self.dice.sample(self.regulars, 4)
        by_app = next(issue for issue in self.issues if issue.way == "app")

        def leaves(issue, after_days):
            reader, at = readers.pop(), self.mail_at[self.issue_day_from(issue.at // DAY + after_days)]
            self.leavers[reader] = at
            return at - 1, reader, issue.subject

        self.plan.events += [
            Unsubscribe(*leaves(self.issues[0], self.dice.randint(1, 7))),
            Unsubscribe(*leaves(by_app, self.dice.randint(1, 7)), of_all=True),
            Complaint(*leaves(self.issues[0], self.dice.randint(1, 21)), redacted=self.dice.random() < 0.5),
            Complaint(*leaves(self.issues[1], self.dice.randint(9, 20)), redacted=self.dice.random() < 0.5),
        ]

    def draw_lists(self):
        """Only issues with our link name a list, which would hide the other signs of list mail."""
        dice = random.Random(f"{self.plan.seed} lists")
        for number, issue in enumerate(issue for issue in self.issues if issue.list_sign == "our link"):
            issue.list_ = LISTS[number % 2]
        known = {*self.leavers, *(e.recipients[0] for e in self.plan.events if isinstance(e, Mail) and not e.list_sign)}
        fickle, *others = dice.sample(sorted({*self.regulars} - known), len({*self.regulars} - known)) or [None]
        leaves, returns = (self.issues[i].at - 1 for i in sorted(dice.sample(range(1, len(self.issues)), 2)))
        if fickle:
            self.plan.events += [Unsubscribe(leaves, fickle, "issue-0", True), ComeBack(returns, fickle, "issue-0")]
        if self.plan.relay:
            self.plan.events += [RelayBounce(issue.at - 1, others) for issue in self.issues[1:3]]

    def draw_personal_mail(self):
        """Behind the day's newsletter. Whoever has left first asks for a password reset, which names no class."""
        owed = dict(self.leavers)
        for day in self.busy_days:
            at = self.mail_at[day]
            for number in range(PERSONAL_A_DAY):
                way = self.dice.choice(["smtp", "json", "app"] if day >= self.app_day else ["smtp", "json"])
                what, to = self.dice.choice(["code", "receipt"]), self.dice.choice(self.regulars)
                class_ = None if way == "app" else self.dice.choice(["transactional", None])
                if leaver := next((reader for reader, left in owed.items() if left <= at), None):
                    what, to, class_ = "reset", leaver, None
                    del owed[leaver]
                elif number:
                    [to] = self.people("customer", self.dice.choice(list(DOMAINS)), 1)
                self.plan.events.append(Mail(at, f"{what}-{day}-{number}", [to], way, class_))


def draw(seed, nodes=None, trouble=None):
    """Every fourth seed has three nodes. Most have a small calendar, because each message takes processor time."""
    dice = random.Random(seed)
    daily, first_budget = dice.random() < 0.35, dice.choice([8, 8, 10, 12])
    calendar = [round(first_budget * 1.5**day) for day in range(dice.randint(6, 12))]
    if not daily and dice.random() < 0.15:
        calendar = STANDARD_CALENDAR
    relay = dice.choice([None, None, None, None, Relay(0, 0), Relay(0, 0), Relay(0, 10), Relay(1, 10)])
    plan = Plan(seed, nodes or (1 if seed % 4 else 3), daily, dice.choice([1, 1, 2]), calendar, relay)
    author = Author(plan, dice)
    author.draw_trouble(trouble)
    author.draw_issues()
    author.draw_opt_outs()
    author.draw_personal_mail()
    author.draw_long_list()
    author.draw_peoples_mail()
    author.draw_lists()
    return plan
