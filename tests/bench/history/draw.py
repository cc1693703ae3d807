"""The histories: which mail goes to a receiver, and what goes wrong there. Times are seconds from the start."""

import itertools
import random
from dataclasses import dataclass

END_S = 1400  # leaves time for two retries, after 5 and 15 minutes
CODE_EVERY_S, CODES_FOR_S = 10, 150  # the codes go on for so long after the mailing's start and the trouble's end
TRAFFIC = ("idle", "trickle", "mailing")
RECEIVERS = ("mx", "backup", "relay")  # backup: a second MX host, which hiccups and outages spare


@dataclass(frozen=True)
class Refusal:
    stage: str  # greeting, mail, rcpt or dot; closed: nothing listens; silent: no greeting comes
    reply: str = ""
    counts: str = ""  # what a real limit counts: connections, or messages in a second or in a minute


REFUSALS = {
    "hiccup": [
        Refusal("dot", "451 4.7.1 Service unavailable - try again later"),
        Refusal("rcpt", "451 4.3.0 Temporary lookup failure"),
        Refusal("mail", "452 4.3.1 Insufficient system storage"),
        Refusal("greeting", "421 4.3.2 Service not available"),
        Refusal("closed"),
    ],
    "outage": [
        Refusal("closed"),
        Refusal("silent"),
        Refusal("greeting", "421 4.3.2 Service not available"),
        Refusal("dot", "451 4.3.0 Error: queue file write error"),
        Refusal("rcpt", "451 4.3.5 Server configuration problem"),
        Refusal("dot", "554 Transaction failed: account is paused"),
    ],
    "stray": [
        Refusal("dot", "451 4.7.1 Service unavailable - try again later"),
        Refusal("rcpt", "452 4.2.2 Mailbox full"),
        Refusal("rcpt", "421 4.7.0 Try again later, closing connection"),
        Refusal("rcpt", "550 5.1.1 User unknown"),
        Refusal("dot", "554 5.7.1 Message rejected as spam"),
        Refusal("dot", "550 5.7.1 Rejected by the DMARC policy of bench.example"),
    ],
    "limit": [
        Refusal("greeting", "421 4.7.0 Too many connections", "connections"),
        Refusal("mail", "450 4.7.1 Error: too much mail from 127.0.5.1", "minute"),
        Refusal("dot", "454 Throttling failure: Maximum sending rate exceeded", "second"),
        Refusal("rcpt", "451 Temporary local problem - please try later", "second"),
    ],
}
#: A provider is one destination, so it has one history: its MX host, its trouble, and its own words for that.
PROVIDERS = {
    "google": ("model.google.com", "stray", Refusal("dot", "421 4.7.27 SPF authentication didn't pass - gsmtp")),
    "outlook": ("model.olc.protection.outlook.com", "stray", Refusal("dot", "550 5.7.515 Access denied")),
    "microsoft365": ("model.mx.microsoft", "limit", Refusal("rcpt", "451 4.7.500 Server busy", "minute")),
    "yahoo": ("model.yahoodns.net", "hiccup", Refusal("dot", "451 Resources temporarily unavailable")),
    "apple": ("model.mail.icloud.com", "outage", Refusal("rcpt", "451 4.7.1 Service unavailable - try again later")),
    "orange": ("model.orange.fr", "limit", Refusal("greeting", "421 Too many connections, slow down", "connections")),
}
LASTS_S = {"hiccup": (5, 20), "outage": (60, 240)}
LIMITS = {"connections": (2, 2), "second": (1, 3), "minute": (40, 90)}


@dataclass(frozen=True)
class History:
    name: str
    receiver: str
    refusal: Refusal
    message_s: float
    down: tuple[int, int]  # when the host refuses everything
    limit: int
    strays: list[str]  # the recipients that are refused
    mail: dict[str, list[tuple[float, str]]]  # by class: when each message is due, and its recipient

    @property
    def domains(self) -> list[str]:
        return sorted({to.partition("@")[2] for _, to in itertools.chain(*self.mail.values())})

    @property
    def mailing_at(self) -> float:
        return self.mail["bulk"][0][0]

    def __str__(self) -> str:
        if self.limit:
            extent = f"beyond {self.limit} ({self.refusal.counts})"
        elif self.strays:
            extent = f"for {len(self.strays)} recipients"
        else:
            extent = f"from {self.down[0]} to {self.down[1]} s"
        mailing = f"{len(self.mail['bulk'])} messages at {self.mailing_at} s"
        return f"{self.name:28} {mailing}; {extent}: {self.refusal.stage} {self.refusal.reply}".rstrip()


def draw_one(dice: random.Random, traffic: str, trouble: str, receiver: str, refusal: Refusal) -> History:
    name = f"{traffic}-{trouble}-{receiver}"
    domains = [f"d{n}.{name}.example" for n in range(1 if receiver in ("mx", "backup") else 4)]
    start = dice.randrange(60)
    begins = start + dice.randint(70, 90)
    ends = begins + dice.randint(*LASTS_S.get(trouble, (0, 0)))
    mailing_at = begins - dice.randint(8, 12) if traffic == "mailing" else ends + dice.randint(10, 60)
    if traffic == "mailing" and trouble not in LASTS_S:
        mailing_at = start  # the receiver is still unknown
    times = {
        "bulk": [mailing_at] * dice.randint(150, 250),
        "normal": range(start, mailing_at, 2) if traffic == "trickle" else [],
        "transactional": range(start, max(ends, mailing_at) + CODES_FOR_S, CODE_EVERY_S),
    }
    mail = {kind: [(at, f"{kind}{n}@{dice.choice(domains)}") for n, at in enumerate(times[kind])] for kind in times}
    readers = [to for _, to in mail["normal"] + mail["bulk"]]
    strays = dice.sample(readers, round(len(readers) * dice.uniform(0.01, 0.04))) if trouble == "stray" else []
    limit = dice.randint(*LIMITS[refusal.counts]) if trouble == "limit" else 0
    return History(name, receiver, refusal, dice.randint(8, 16) / 10, (begins, ends), limit, strays, mail)


def draw(seed: int) -> list[History]:
    """Each traffic with each trouble at each kind of receiver, and the providers. Every refusal occurs."""
    dice, histories = random.Random(seed), []
    for trouble, refusals in REFUSALS.items():
        places = list(itertools.product(TRAFFIC, RECEIVERS))
        dice.shuffle(places)
        for (traffic, receiver), refusal in zip(places, itertools.cycle(refusals)):
            histories.append(draw_one(dice, traffic, trouble, receiver, refusal))
    for provider, (_, trouble, refusal) in PROVIDERS.items():
        histories.append(draw_one(dice, dice.choice(TRAFFIC), trouble, provider, refusal))
    return sorted(histories, key=lambda history: history.name)
