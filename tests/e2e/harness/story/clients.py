"""How the sender's programs, the readers and their providers talk to a machine. Each asserts that it was served."""

import base64
import re
import urllib.parse

from .. import feedback
from ..admin import Admin
from ..inject import Api
from ..smtp import Smtp
from .world import DOMAIN, FEEDBACK_LOOP, LINKS, PERSON, SENDER

FIELDS = {
    "own link": {"List-Unsubscribe": f"<https://{DOMAIN}/leave>", "List-Unsubscribe-Post": feedback.CLICK},
    "precedence": {"Precedence": "bulk"},
}


def text(mail, placeholder):
    return f"Hello. Unsubscribe: {placeholder}" if mail.list_sign == "our link" else "Hello."


def request(mail):
    """Login codes have a campaign too, which must not make them list mail."""
    return {
        "from": SENDER,
        "subject": mail.subject,
        "campaign": mail.subject if mail.list_sign else "account",
        "text": text(mail, "{{unsubscribe_url}}"),
        "headers": FIELDS.get(mail.list_sign, {}),
        **({"list": mail.list_} if mail.list_ else {}),
        **({"class": mail.class_} if mail.class_ else {}),
    }


def by_json(world, machine, mail):
    answer = Api(machine.http_port, world.token).ok({**request(mail), "recipients": mail.recipients})
    assert answer["accepted"] == len(mail.recipients), answer


def by_stream(world, machine, mail):
    lines = [request(mail), *({"to": to} for to in mail.recipients)]
    status, answer, _ = Api(machine.http_port, world.token).stream(lines, Idempotency_Key=mail.subject)
    assert status == 200 and answer["accepted"] == len(mail.recipients), answer


def by_smtp(world, machine, mail):
    fields = {"From": SENDER, "Subject": mail.subject, **FIELDS.get(mail.list_sign, {})}
    if mail.class_:
        fields["X-Class"] = mail.class_
    if mail.list_sign == "our link":
        fields["X-Postrider-Unsubscribe"] = "%leave%"
    if mail.list_:
        fields["List-Id"] = f"<{mail.list_}>"
    header = "".join(f"{name}: {value}\r\n" for name, value in fields.items())
    with world.smtp_of(machine) as client:
        for to in mail.recipients:
            client.envelope(SENDER, to)
            reply = client.data(f"To: {to}\r\n{header}\r\n{text(mail, '%leave%')}\r\n".encode())
            assert reply == 250, reply


def by_person(world, machine, mail):
    [to] = mail.recipients
    with world.smtp_of(machine) as client:
        client.message(PERSON, to, f"From: {PERSON}\r\nTo: {to}\r\nSubject: {mail.subject}\r\n\r\nHello.\r\n".encode())


def by_application(world, machine, mail):
    """With the lines that `app add` has printed. Where they have two secrets, the second is for newsletters."""
    secret = world.app_secrets[-1 if mail.list_sign else 0]
    form = {"from": SENDER, "to": mail.recipients, "subject": mail.subject, "text": text(mail, "%unsubscribe_url%")}
    if mail.list_sign:
        form["recipient-variables"] = "{}"
    if mail.list_:
        form["h:List-Id"] = f"<{mail.list_}>"
    fields = {
        "Authorization": "Basic " + base64.b64encode(f"api:{secret}".encode()).decode(),
        "Content-Type": "application/x-www-form-urlencoded",
    }
    status, answer, _ = Admin(f"127.0.0.1:{machine.http_port}", timeout=60).request(
        "POST", f"/v3/{DOMAIN}/messages", urllib.parse.urlencode(form, doseq=True), fields
    )
    assert status == 200, answer


WAYS = {"json": by_json, "stream": by_stream, "smtp": by_smtp, "app": by_application, "person": by_person}


def press(machine, content, form):
    link = re.search(rf"List-Unsubscribe:\s*<{LINKS}([^>]+)>", content.decode())
    assert link, f"the newsletter has no unsubscribe link: {content}"
    status, answer = feedback.web(machine.link_port, "POST", link[1], form)
    assert status == 200, answer


def report_by_relay(world, machine, to, content):
    url = machine.cli.json("relay", "add", "mailgun", "old")["url"]
    assert world.old_service.send(machine.link_port, url, [world.old_service.event(content, to, "dead")] * 2) == {200}


def report(machine, to, content):
    with Smtp(("127.0.0.1", machine.listen_port), timeout=60, source=feedback.STRANGER) as client:
        client.envelope("", to)
        reply = client.data(content)
        assert reply == 250, reply


def complain(machine, content):
    report(machine, FEEDBACK_LOOP, feedback.complaint(content))


def bounce(machine, to, arrival):
    report(machine, arrival.sender, feedback.status(to, "failed", "5.1.1", arrival.content))
