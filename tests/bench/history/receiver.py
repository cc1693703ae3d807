"""The model receiver of one history."""

import asyncio
import contextlib
import math
import time
from dataclasses import dataclass

from strict.model import GREETING_S, Dialogue

from .draw import History

WINDOW_S = {"second": 1, "minute": 60}


class Receiver:
    def __init__(self, history: History, addresses: list[str], start: float) -> None:
        self.history, self.addresses, self.start = history, addresses, start
        self.sessions: set[Session] = set()
        self.strays = set(history.strays)
        self.window_ends, self.in_window = -math.inf, 0
        self.arrivals: dict[str, float] = {}
        self.refusals = 0
        self.log: list[str] = []

    def now(self) -> float:
        return time.monotonic() - self.start

    async def run(self) -> None:
        first, *_ = [await asyncio.start_server(self.serve, address, 25) for address in self.addresses]
        (begins, ends), stage = self.history.down, self.history.refusal.stage
        if begins == ends or stage not in ("closed", "silent", "greeting"):
            return
        await asyncio.sleep(begins - self.now())
        for session in self.sessions:
            if session.host == 0:
                session.writer.transport.abort()
        if stage == "closed":
            first.close()
            await asyncio.sleep(ends - self.now())
            await asyncio.start_server(self.serve, self.addresses[0], 25)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        session = Session(reader, writer, self, self.addresses.index(writer.get_extra_info("sockname")[0]))
        writer.transport.max_size = 16384  # for the default, malloc would map memory at each read
        with (
            contextlib.closing(writer),
            contextlib.suppress(ConnectionError, asyncio.IncompleteReadError, asyncio.CancelledError),
        ):
            await asyncio.sleep(GREETING_S)
            self.sessions.add(session)
            if self.refuses(session, "silent"):
                await reader.read()
            elif session.answer("greeting", "220 model.example ESMTP"):
                await session.commands()
        self.sessions.discard(session)

    def is_over_limit(self) -> bool:
        """The hosts of a receiver count together. A window begins with its first message, as in Postfix."""
        if self.history.refusal.counts == "connections":
            return len(self.sessions) > self.history.limit
        if self.now() >= self.window_ends:
            self.window_ends, self.in_window = self.now() + WINDOW_S[self.history.refusal.counts], 0
        self.in_window += 1
        return self.in_window > self.history.limit

    def refuses(self, session: "Session", stage: str) -> bool:
        history = self.history
        if stage != history.refusal.stage:
            return False
        if history.limit:
            return self.is_over_limit()
        if session.named in self.strays:
            if history.refusal.reply.startswith("4"):
                self.strays.remove(session.named)
            return True
        return session.host == 0 and history.down[0] <= self.now() < history.down[1]


@dataclass(eq=False)
class Session(Dialogue):
    receiver: Receiver
    host: int  # 0 is the preferred one

    def answer(self, stage: str, reply: str) -> bool:
        receiver = self.receiver
        if refused := receiver.refuses(self, stage):
            receiver.refusals += 1
            reply = receiver.history.refusal.reply
        if refused or stage in ("greeting", "dot"):
            recipient = self.named if stage in ("rcpt", "dot") else "-"
            receiver.log.append(f"{receiver.now():.2f} mx{self.host} {stage} {recipient} {reply}\n")
        self.say(reply)
        if reply.startswith("421"):
            raise ConnectionAbortedError
        return not refused

    async def message(self, recipient: str) -> None:
        self.say("354 Go ahead")
        await self.reader.readuntil(b"\r\n.\r\n")
        await asyncio.sleep(self.receiver.history.message_s)
        if not self.writer.is_closing() and self.answer("dot", "250 OK"):
            self.receiver.arrivals.setdefault(recipient, self.receiver.now())
