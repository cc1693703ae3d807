"""One mailing as a request to each sending API: a path, a body and header fields."""

import base64
import json
from dataclasses import dataclass

from harness.hosted import multipart

from .clients import SENDER, html, message, serial
from .servers import Postrider

Request = tuple[str, bytes, dict[str, str]]


@dataclass(frozen=True)
class Mailing:
    to: str | list[str]  # a list is a batch: each address gets a message of its own, as bulk mail
    size: int
    attachment: bytes = b""
    template: str = ""  # in place of the letter; only our own API has them
    key: bool = False  # an Idempotency-Key
    values: int = 1  # for each recipient
    links: int = 0  # beside the unsubscribe link
    options: tuple[str, ...] = ()  # only our own API has them

    @property
    def is_batch(self) -> bool:
        return isinstance(self.to, list)

    @property
    def everyone(self) -> list[str]:
        return self.to if self.is_batch else [self.to]

    @property
    def names(self) -> list[str]:
        return ["name", *(f"link{i}" for i in range(1, self.values))]

    def letter(self, placeholder: str) -> str:
        """NAME in the placeholder stands for the name of each value."""
        links = [
            f'<a href="https://example.com/products/{n}?utm_source=news&amp;utm_medium=mail">Buy</a>\n'
            for n in range(self.links)
        ]
        links += ['<a href="{{unsubscribe_url}}">Unsubscribe</a>\n'] * bool(links)
        return html(self.size, "\n".join(placeholder.replace("NAME", name) for name in self.names)) + "".join(links)

    def values_of(self, to: str, placeholder="NAME") -> dict[str, str]:
        return {
            placeholder.replace("NAME", name): to if name == "name" else f"https://example.com/{name}/{to}"
            for name in self.names
        }

    def attachments(self) -> dict:
        file = {"content": base64.b64encode(self.attachment).decode(), "filename": "a.pdf", "type": "application/pdf"}
        return {"attachments": [file]} if self.attachment else {}

    def secret(self, s: Postrider, app="mailgun") -> str:
        return s.secret("bulk" if self.is_batch else "transactional", app)

    def fields(self, s: Postrider, content_type="application/json", app="mailgun") -> dict[str, str]:
        key = {"Idempotency-Key": f"key-{next(serial)}"} if self.key else {}
        return {"Authorization": "Bearer " + self.secret(s, app), "Content-Type": content_type, **key}


def content_and_entries(m: Mailing) -> tuple[dict, list[dict]]:
    content = {"template": m.template} if m.template else {"subject": "News", "html": m.letter("{{NAME}}")}
    entries = [{"to": to, "substitutions": m.values_of(to)} for to in m.everyone]
    content |= {"options": m.options} if m.options else {}
    return {"from": SENDER, **content, **m.attachments()}, entries


def own(s: Postrider, m: Mailing) -> Request:
    content, entries = content_and_entries(m)
    body = content | ({"recipients": entries} if m.is_batch else entries[0])
    return "/api/v1/messages", json.dumps(body).encode(), m.fields(s)


def stream(s: Postrider, m: Mailing) -> Request:
    content, entries = content_and_entries(m)
    lines = [content | {"campaign": "spring"}, *entries]
    return "/api/v1/messages", "\n".join(map(json.dumps, lines)).encode(), m.fields(s, "application/x-ndjson")


def raw(s: Postrider, m: Mailing) -> Request:
    return f"/api/v1/messages?from={SENDER}&to={m.to}", message(m.to, m.size, ""), m.fields(s, "message/rfc822")


def sendgrid(s: Postrider, m: Mailing) -> Request:
    body = {
        "from": {"email": SENDER},
        "subject": "News",
        "content": [{"type": "text/html", "value": m.letter("-NAME-")}],
        "personalizations": [{"to": [{"email": to}], "substitutions": m.values_of(to, "-NAME-")} for to in m.everyone],
        **m.attachments(),
    }
    return "/v3/mail/send", json.dumps(body).encode(), m.fields(s, app="sendgrid")


def mailgun(s: Postrider, m: Mailing) -> Request:
    form = [("from", SENDER), *(("to", to) for to in m.everyone), ("subject", "News")]
    form.append(("html", m.letter("%recipient.NAME%" if m.is_batch else m.to)))
    if m.is_batch:
        form.append(("recipient-variables", json.dumps({to: m.values_of(to) for to in m.to})))
    if m.attachment:
        form.append(("attachment", m.attachment, "a.pdf", "application/pdf"))
    body, content_type = multipart(form, "b0undary")
    login = base64.b64encode(f"api:{m.secret(s)}".encode()).decode()
    return "/v3/example.com/messages", body, {"Authorization": "Basic " + login, "Content-Type": content_type}
