"""Model receivers: slow, with an unpublished limit for each client address."""
import abc
import asyncio
import contextlib
import socket
import struct
import time
from collections import Counter, defaultdict
from dataclasses import dataclass, field

SOURCES = [f"127.0.5.{n}" for n in range(1, 4)]
GREETING_S, MESSAGE_S = 0.1, 0.5
#: How a receiver treats what is beyond its limit. CODE-STAGE is a reply.
REFUSALS = [
    "421-greeting",
    "554-greeting",
    "close",
    "reset",
    "silence",
    "421-ehlo",
    "421-mail",
    "451-mail",
    "450-rcpt",
    "451-dot",
    "slower",
    "rate",
]


@dataclass(frozen=True)
class Site:
    name: str
    exchanger: str  # tells Postrider which provider it is
    address: str
    limit: int  # connections from one address

    @property
    def domain(self) -> str:
        return f"{self.name}.example"


SITES = [
    Site("large", "model.google.com", "127.0.6.1", 24),
    Site("medium", "model.olc.protection.outlook.com", "127.0.6.2", 8),
    Site("small", "model.mail.icloud.com", "127.0.6.3", 5),
    Site("hoster", "mx.hoster.example", "127.0.6.4", 3),
]
CAPACITY = len(SOURCES) * sum(site.limit for site in SITES) / MESSAGE_S  # messages a second


class Allowance:
    """What one address may use at one site."""

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self.admitted: set[object] = set()
        self.sending = 0
        self.used_until = 0.0

    def admits(self, session: object) -> bool:
        if len(self.admitted) < self.limit:
            self.admitted.add(session)
        return session in self.admitted

    def within_rate(self) -> bool:
        """The rate that the limit of connections would give, with a burst of one second."""
        now = time.monotonic()
        if self.used_until > now + 1:
            return False
        self.used_until = max(self.used_until, now) + MESSAGE_S / self.limit
        return True


class Receivers:
    def __init__(self, refusal: str) -> None:
        self.refusal = refusal
        self.allowances = {(site.address, source): Allowance(site.limit) for site in SITES for source in SOURCES}
        self.arrivals: dict[str, list[float]] = defaultdict(list)  # by recipient
        self.refusals: Counter[Session] = Counter()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        allowance = self.allowances[writer.get_extra_info("sockname")[0], writer.get_extra_info("peername")[0]]
        session = Session(reader, writer, self, allowance)
        with (
            contextlib.closing(writer),
            contextlib.suppress(ConnectionError, asyncio.IncompleteReadError, asyncio.CancelledError),
        ):
            await session.run()
        allowance.admitted.discard(session)


@dataclass(eq=False)
class Dialogue(abc.ABC):
    """The server's side of SMTP after the greeting, for messages with one recipient."""

    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    named: str = field(default="", init=False)  # by the last RCPT

    @abc.abstractmethod
    def answer(self, stage: str, reply: str) -> bool:
        """Gives the reply, or refuses and returns False."""

    @abc.abstractmethod
    async def message(self, recipient: str) -> None:
        """Answers DATA, reads the content, and answers that."""

    def say(self, reply: str) -> None:
        self.writer.write(f"{reply}\r\n".encode())

    async def commands(self) -> None:
        has_sender, recipient = False, ""
        while not (line := (await self.reader.readuntil()).decode()).startswith("QUIT"):
            match line[:4]:
                case "EHLO":
                    self.answer("ehlo", "250-model.example\r\n250-PIPELINING\r\n250 8BITMIME")
                case "MAIL":
                    has_sender, recipient = self.answer("mail", "250 OK"), ""
                case "RCPT" if has_sender:
                    self.named = line.partition("<")[2].partition(">")[0]
                    recipient = self.named if self.answer("rcpt", "250 OK") else ""
                case "DATA" if recipient:
                    await self.message(recipient)
                case "RSET" | "NOOP":
                    self.say("250 OK")
                case _:
                    self.say("503 5.5.1 Bad sequence of commands")
        self.say("221 Bye")


@dataclass(eq=False)
class Session(Dialogue):
    receivers: Receivers
    allowance: Allowance

    def answer(self, stage: str, reply: str) -> bool:
        code, _, at = self.receivers.refusal.partition("-")
        if code == "rate":
            code, refused = "451", stage == "mail" and not self.allowance.within_rate()
        else:
            refused = at == stage and not self.allowance.admits(self)
        self.say(f"{code} {code[0]}.7.0 Not now" if refused else reply)
        if refused:
            self.receivers.refusals[self] += 1
            if code in ("421", "554"):
                raise ConnectionAbortedError
        return not refused

    async def run(self) -> None:
        refusal = self.receivers.refusal
        if self.allowance.admits(self) or refusal not in ("close", "reset", "silence"):
            await asyncio.sleep(GREETING_S)
            self.answer("greeting", "220 model.example ESMTP")
            await self.commands()
            return
        self.receivers.refusals[self] += 1
        if refusal == "reset":
            self.writer.get_extra_info("socket").setsockopt(
                socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0)
            )
        elif refusal == "silence":
            await self.reader.read()

    async def message(self, recipient: str) -> None:
        self.say("354 Go ahead")
        await self.reader.readuntil(b"\r\n.\r\n")
        self.allowance.sending += 1
        overload = max(1, self.allowance.sending / self.allowance.limit) if self.receivers.refusal == "slower" else 1
        await asyncio.sleep(MESSAGE_S * overload ** 2)
        self.allowance.sending -= 1
        if self.answer("dot", "250 OK"):
            self.receivers.arrivals[recipient].append(time.monotonic())
