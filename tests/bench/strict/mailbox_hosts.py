"""The receivers of a large list: four slow providers, and a long tail of small hosts. The figures are plausible, not
measured."""
import asyncio
import collections
import contextlib
import functools
import gc
import mmap
import os
import random
import socket
import ssl
import struct
import time
from dataclasses import dataclass
from pathlib import Path

from .names import MX, A, QuickNameServer, mx_record

SOURCES = [f"127.0.7.{n + 1}" for n in range(8)]
HOSTED_DOMAINS = 500  # of each provider; they get a fifth of its mail


@dataclass(frozen=True)
class Host:
    exchanger: str
    round_trip_s: float
    message_s: float
    connections: int = 10  # from one address
    messages: int = 100  # on one connection
    share: float = 0  # of the list
    banner_s: float = 0


PROVIDERS = [
    Host("aspmx.l.google.com", 0.03, 0.45, 10, 100, 0.45),
    Host("m.olc.protection.outlook.com", 0.06, 0.6, 6, 50, 0.2),
    Host("mta6.am0.yahoodns.net", 0.09, 0.7, 4, 20, 0.1),
    Host("mx02.mail.icloud.com", 0.09, 0.8, 2, 50, 0.05),
]
#: Messages a second. Each takes two round trips, and a new connection six.
CAPACITY = len(SOURCES) * sum(p.connections / (p.message_s + p.round_trip_s * (2 + 6 / p.messages)) for p in PROVIDERS)


@functools.cache
def host_of(number: int) -> Host:
    if number < len(PROVIDERS):
        return PROVIDERS[number]
    draw = random.Random(number)
    return Host(
        f"mx.h{number}.example", draw.uniform(0.01, 0.2), draw.uniform(0.1, 2), banner_s=6 * (draw.random() < 0.15)
    )


def address_of(number: int) -> str:
    return socket.inet_ntoa(struct.pack("!I", 0x7F100000 + number))


def draw_domain(draw: random.Random) -> str:
    """The label before the last names the host. The sizes of 20,000 small domains follow Zipf's law."""
    at = draw.random()
    for number, provider in enumerate(PROVIDERS):
        at -= provider.share
        if at < 0:
            return f"d{draw.randrange(HOSTED_DOMAINS) if draw.random() < 0.2 else 0}.h{number}.example"
    return f"h{int(20 * 1000 ** draw.random())}.example"


class NameServer(QuickNameServer):
    providers = {p.exchanger: number for number, p in enumerate(PROVIDERS)}

    def record(self, labels: list[str], kind: int) -> bytes | None:
        number = self.providers.get(".".join(labels))
        if number is None and len(labels) > 1 and labels[-2][1:].isdigit():
            number = int(labels[-2][1:])
        if number is None or kind not in (A, MX):
            return None
        return socket.inet_aton(address_of(number)) if kind == A else mx_record(host_of(number).exchanger)


class Hosts:
    """What they see is in shared memory. Recipient N is rN@DOMAIN; the counts are for providers, then for small
    hosts."""

    def __init__(self, folder: Path, recipients: int, speed: float) -> None:
        self.arrivals = memoryview(mmap.mmap(-1, 8 * recipients)).cast("d")
        self.messages, self.connections, self.duplicates = (memoryview(mmap.mmap(-1, 16)).cast("q") for _ in range(3))
        self.speed = speed
        self.open: collections.Counter[tuple[int, str]] = collections.Counter()
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(folder / "host.pem")

    def run(self, small: bool) -> None:
        """Each kind has a process, with a high priority, because real ones have processors of their own."""
        os.nice(-15)
        gc.set_threshold(100_000)
        asyncio.sslproto.SSLProtocol.max_size = 32768
        asyncio.run(self.listen(small))

    async def listen(self, small: bool) -> None:
        if not small:
            await asyncio.get_running_loop().create_datagram_endpoint(NameServer, ("127.0.0.1", 53))
        addresses = ["0.0.0.0"] if small else [address_of(number) for number in range(len(PROVIDERS))]
        server = await asyncio.start_server(self.accept, addresses, 25, backlog=4096, reuse_port=True)
        await server.serve_forever()

    async def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        number = int.from_bytes(socket.inet_aton(writer.get_extra_info("sockname")[0])[2:], "big")
        client = number, (writer.get_extra_info("peername") or "?")[0]
        host, kind = host_of(number), int(number >= len(PROVIDERS))
        self.connections[kind] += 1
        self.open[client] += 1
        with contextlib.closing(writer), contextlib.suppress(OSError, asyncio.IncompleteReadError):
            if self.open[client] > host.connections:
                writer.write(b"421 4.7.0 Too many connections\r\n")
            else:
                await self.session(host, kind, reader, writer)
        self.open[client] -= 1

    async def session(self, host: Host, kind: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        async def reply(text: bytes, work_s: float = 0) -> None:
            await asyncio.sleep((host.round_trip_s + work_s) / self.speed)
            writer.write(text + b"\r\n")

        await reply(b"220 host.example ESMTP", host.round_trip_s + host.banner_s)
        offer, recipient, left = b"250-STARTTLS\r\n", 0, host.messages
        while left > 0 and not (line := await reader.readuntil()).startswith(b"QUIT"):
            match line[:4]:
                case b"EHLO":
                    await reply(b"250-host.example\r\n250-8BITMIME\r\n" + offer + b"250 PIPELINING")
                case b"STAR":
                    await reply(b"220 Ready", host.round_trip_s)
                    await writer.start_tls(self.tls)
                    offer = b""
                case b"RCPT":
                    recipient = int(line[line.index(b"<") + 2:line.index(b"@")])
                case b"DATA":
                    await reply(b"250 OK\r\n250 OK\r\n354 Go ahead")
                    await reader.readuntil(b"\r\n.\r\n")
                    await reply(b"250 OK", host.message_s * (0.5 + random.random()))
                    self.duplicates[kind] += self.arrivals[recipient] > 0
                    self.arrivals[recipient] = time.monotonic()
                    self.messages[kind] += 1
                    left -= 1
                case b"RSET" | b"NOOP":
                    await reply(b"250 OK")
        if left > 0:
            writer.write(b"221 Bye\r\n")
