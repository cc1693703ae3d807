"""Mail, and the clients that hand it over."""

import base64
import contextlib
import functools
import http.client
import itertools
import random
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from harness.smtp import Smtp, insecure

from . import PATIENCE_S

SENDER = "shop@example.com"
CLIENTS = 8
TLS = insecure()
serial = itertools.count()
_draw = random.Random(7)
WORDS = ["".join(_draw.choices("eeeaaiioontsrlhdcumpgbwy", k=_draw.randint(2, 10))) for _ in range(600)]


def readers(count: int, rare_domains=0) -> list[str]:
    """New addresses in ten domains. With rare_domains, a third of them are spread over so many."""
    return [
        f"reader{n}@d{n // 3 % rare_domains if rare_domains and n % 3 == 0 else n % 10}.example.net"
        for n in itertools.islice(serial, count)
    ]


@functools.cache
def html(size: int, name="NAME") -> str:
    """A letter of about this size, in lines that need no encoding."""
    draw, lines = random.Random(size), [f"<p>Dear {name},</p>"]
    for _ in range(size // 126):
        lines.append('<p class="text" style="margin:0;font-size:16px;color:#333333">')
        lines.append(" ".join(draw.choices(WORDS, k=12))[:57] + "</p>")
    return "\n".join(lines) + "\n"


def header(to: str, content_type: str, more: str) -> str:
    people = f"From: Shop <{SENDER}>\nTo: <{to}>\nSubject: For {to}\n"
    return f"{people}MIME-Version: 1.0\nContent-Type: {content_type}\n{more}\n"


def wire(text: str) -> bytes:
    return text.replace("\n", "\r\n").encode()


def message(to: str, size: int, more="X-Class: transactional\n") -> bytes:
    return wire(header(to, "text/html; charset=utf-8", more) + html(size).replace("NAME", to))


def in_parallel(jobs: list, act: Callable, connect: Callable = contextlib.nullcontext, clients=CLIENTS, keep=True):
    """Each client calls act(connection, job) for its share of the jobs. Without `keep` it connects anew for each."""

    def client(own: list) -> None:
        for together in [own] if keep else ([job] for job in own):
            with connect() as connection:
                for job in together:
                    act(connection, job)

    with ThreadPoolExecutor(clients) as pool:
        list(pool.map(client, [jobs[i::clients] for i in range(min(clients, len(jobs)))]))


class Session(Smtp):
    """With a login, a user and a password, it uses the submission port and STARTTLS."""

    def __init__(self, login: tuple[str, str] | None = None, source="127.0.0.1") -> None:
        super().__init__(("127.0.0.1", 587 if login else 25), PATIENCE_S, source, helo="app.example.com")
        if login:
            self.starttls(TLS)
            self.ehlo("app.example.com")
            self.expect(b"AUTH PLAIN " + base64.b64encode("\0".join(["", *login]).encode()), 235)

    def pipeline(self, recipients: list[str], content: bytes, sender=SENDER) -> None:
        """No line of the content may begin with a dot."""
        self.send(f"MAIL FROM:<{sender}>\r\n" + "".join(f"RCPT TO:<{to}>\r\n" for to in recipients) + "DATA\r\n")
        for code in [250] * (1 + len(recipients)) + [354]:
            assert (reply := self.reply()) == code, reply
        self.send(content + b".\r\n")
        assert (reply := self.reply()) == 250, reply

    def __exit__(self, failure, *_) -> None:
        if not failure:
            self.expect("QUIT", 221)
        self.close()


def send_by_smtp(messages: list[tuple], clients=CLIENTS, keep=True, **session) -> None:
    """Each message is the arguments of Session.pipeline."""
    in_parallel(messages, lambda c, one: c.pipeline(*one), lambda: Session(**session), clients, keep)


def post_all(requests: list[tuple[str, bytes, dict]], clients=CLIENTS, keep=True, port=8443, tls=True) -> None:
    """Each request is a path, a body and header fields. One without a body is a GET."""

    def connect():
        if tls:
            return contextlib.closing(http.client.HTTPSConnection("127.0.0.1", port, timeout=PATIENCE_S, context=TLS))
        return contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S))

    def post(connection, request) -> None:
        connection.request("GET" if request[1] is None else "POST", *request)
        answer = connection.getresponse()
        body = answer.read()
        assert answer.status in (200, 202, 302), (answer.status, body[:300])

    in_parallel(requests, post, connect, clients, keep)
