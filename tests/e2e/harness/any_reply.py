"""Mail servers that each give one answer at one stage of every session, and are otherwise in order."""

import collections
import pathlib
from dataclasses import dataclass

import yaml

from .box import ROOT
from .sink import Drop, Hang, Sink, Slow

#: Stage -> the rule of the sink that plays it.
STAGES = {
    "greeting": "connect",
    "ehlo": "ehlo",
    "helo": "helo",
    "starttls": "starttls",
    "handshake": "starttls",
    "tls-ehlo": "ehlo",
    "auth": "auth",
    "mail": "mail",
    "rcpt": "rcpt",
    "data": "data",
    "dot": "eod",
    "chunk": "bdat",
    "last-chunk": "eod",
    "idle": "eod",
    "second-mail": "mail",
    "rset": "rset",
    "quit": "quit",
}
WITH_TLS = ("starttls", "handshake", "tls-ehlo", "auth")
#: These stages begin after a reply, where no other is due.
AFTER_REPLY = {"handshake": b"220 2.0.0 go ahead\r\n", "idle": b"250 2.0.0 ok\r\n"}
#: What a server must refuse for a client to get to the stage.
LEADS_TO = {"helo": {"ehlo": "502 5.5.1 try HELO"}, "rset": {"rcpt": "450 4.2.2 mailbox full"}}
ALWAYS = [
    Drop(),
    Drop(reset=True),
    Hang(),
    "554 5.7.1 192.0.2.1 is blocked using zen.spamhaus.org",
    "421 4.7.28 unusual rate of email",
    "252 2.0.0 perhaps",
    "334 bW9yZQ==",
    "452 4.5.3 too many recipients",
    "502 5.5.1 unknown command",
    "535 5.7.8 wrong password",
    "999 no such code",
]


def on_the_wire(reply):
    code, _, text = reply.partition(" ")
    *first, last = text.split("\\n")
    return "".join(f"{code}-{line}\r\n" for line in first) + f"{code} {last}"


def draw_answers(rng):
    """One reply for each thing that a shipped rule can do, and for each class of the table of replies; 4xx and 5xx."""
    classes = collections.defaultdict(list)
    for rule in yaml.safe_load(pathlib.Path(ROOT, "common/conf/providers.yaml").read_text())["replies"]:
        classes[rule.get("about"), rule.get("then"), rule.get("adaptive"), rule["sample"][0]].append(rule["sample"])
    for line in pathlib.Path(ROOT, "tests/unit/replies/replies.txt").read_text().splitlines():
        if line and not line.startswith("#"):
            meaning, _, reply = line.split(" ", 2)
            classes[meaning, reply[0]].append(reply)
    return ALWAYS + [on_the_wire(rng.choice(replies)) for replies in classes.values()]


@dataclass
class Case:
    stage: str
    answer: object
    name: str
    host: str
    given: bool = False

    @property
    def domain(self):
        return f"{self.name}.example"

    def answers_with(self, digit):
        return isinstance(self.answer, str) and self.answer.startswith(digit)


class Servers(Sink):
    """All servers of one stage. Each has an address of its own, so that no back-off keeps mail from the others."""

    def __init__(self, stage, answers, port, context, rng):
        network = f"127.2.{list(STAGES).index(stage)}"
        self.stage = stage
        self.cases = [Case(stage, answer, f"{stage}-{i}", f"{network}.{i + 1}") for i, answer in enumerate(answers)]
        self.writers = []  # of each session
        self.taken = set()  # recipients
        extensions = ["8BITMIME", "ENHANCEDSTATUSCODES", "AUTH PLAIN", *rng.sample(["PIPELINING", "DSN", "SIZE"], 2)]
        super().__init__(
            host=[case.host for case in self.cases],
            port=port,
            rules={"eod": self.take, **LEADS_TO.get(stage, {}), STAGES[stage]: self.answer},
            extensions=extensions + ["CHUNKING", "BINARYMIME"] * stage.endswith("chunk"),
            tls=context if stage in WITH_TLS else None,
            keep_content=False,
        )

    async def _serve(self, reader, writer):
        self.writers.append(writer)
        await super()._serve(reader, writer)

    def violation(self, session, what):
        """A server that breaks the protocol cannot judge its client."""

    def take(self, _, transaction):
        self.taken.update(transaction.rcpts)

    def answer(self, session, argument):
        if (self.stage == "tls-ehlo" and not session.tls) or (self.stage == "second-mail" and not session.transactions):
            return None
        writer = self.writers[session.number]
        case = self.cases[self.host.index(writer.get_extra_info("sockname")[0])]
        case.given = True
        if self.stage == "idle" or (STAGES[self.stage] == "eod" and case.answers_with("2")):
            self.take(session, argument)
        if self.stage not in AFTER_REPLY:
            return case.answer
        writer.write(AFTER_REPLY[self.stage])
        return Slow(0.05, case.answer)
