"""Events on their way out, and the feedback that causes them."""

import base64
import json
import re
import time

from harness.wait import wait_until

from .. import KB, PATIENCE_S, apis
from ..apis import Mailing
from ..clients import post_all, readers, send_by_smtp, serial, wire
from ..world import HOOK_URL, STRANGER

EVENT_BYTES = 400
WEBHOOK = {"url": f"{HOOK_URL}/all", "secret": "whsec_" + base64.b64encode(bytes(range(32))).decode()}
BOUNCE = """\
From: MAILER-DAEMON@sink.example
To: <{return_path}>
Subject: Undelivered
MIME-Version: 1.0
Content-Type: multipart/report; report-type=delivery-status; boundary=b

--b

Sorry.
--b
Content-Type: message/delivery-status

Reporting-MTA: dns; sink.example

Final-Recipient: rfc822; {recipient}
Action: failed
Status: 5.1.1
Diagnostic-Code: smtp; 550 5.1.1 No such user

--b
Content-Type: message/rfc822

"""


def webhook(s, size, form):
    """Mail of a tenant with a webhook, which gets two events for each message."""
    requests = [apis.own(s, Mailing(to, size)) for to in readers(s.scaled(1000))]
    if not s.command("webhook", "list", "-o", "name", ok=(0, 3)).strip():
        s.command("webhook", "add", "mailgun/app", f"url={HOOK_URL}/events", f"format={form}")
    wanted = s.world.events.value + 2 * len(requests)

    def send():
        post_all(requests)
        wait_until(lambda: s.world.events.value >= wanted, PATIENCE_S, "the events")

    return s.timed(len(requests), send, mail=len(requests))


def consumer(s, count, kind):
    """A new consumer reads the whole event log."""
    name, before = f"c{next(serial)}", s.world.events.value

    def has_caught_up():
        time.sleep(0.1)  # the questions cost the scheduler time too
        consumers = json.loads(s.get("/api/v2/consumers"))["consumers"]
        return any(c["name"] == name and c["state"] == "running" and c["behind"] == 0 for c in consumers)

    def read_all():
        more = {"webhook": WEBHOOK} if kind == "webhook" else {}
        s.configure(events={"consumers": [{"name": name, "type": kind, **more}]})
        wait_until(has_caught_up, PATIENCE_S, poll=0)

    cost = s.timed(count, read_all, unit_bytes=EVENT_BYTES)
    assert kind != "webhook" or s.world.events.value - before >= count
    s.configure()
    return cost


def delivered(s, count, **mailing):
    """Sends a mailing, and returns the return path and the text of each message."""
    with s.world.keeping() as kept, s.delivering(count):
        post_all([apis.stream(s, Mailing(readers(count), 2 * KB, **mailing))])
    s.settle()
    return kept


def unsubscribes(s, clients, button=b"List-Unsubscribe=One-Click"):
    """So many readers click at one time, each on a new connection."""
    sent = delivered(s, s.scaled(12 * clients))
    links = [re.search(r"List-Unsubscribe:\s*<https://[^/]+([^>]+)", text)[1] for _, text in sent]
    form = {"Content-Type": "application/x-www-form-urlencoded"}
    clicks = [(link, button, form) for link in links]
    return s.timed(len(clicks), lambda: post_all(clicks, clients, keep=False, port=443))


def redirects(s, clients):
    """Each link of a tracked mailing is followed once, on kept connections. Recording the clicks counts too."""
    sent = delivered(s, s.scaled(1000), links=5, options=("track-clicks",))
    links = [
        link for _, text in sent for link in re.findall(r"https://[^/]+(/[\w/]*c\.[\w.-]+)", text.replace("=\r\n", ""))
    ]
    clicks = [(link, None, {"User-Agent": "Mozilla/5.0 (X11; Linux x86_64) Firefox/128.0"}) for link in links]

    def click():
        post_all(clicks, clients, port=443)
        time.sleep(2)

    return s.timed(len(clicks), click)


def late_bounces(s, count):
    def bounce(return_path, text):
        report = BOUNCE.format(return_path=return_path, recipient=re.search(r"reader\d+@[a-z0-9.]+", text)[0])
        return [return_path], wire(report) + text.encode("latin-1") + b"--b--\r\n", ""

    def recorded():
        return s.command("events", "list", "--event", "bounced_later", "--limit", "0", "-o", "jsonl").count(b"\n")

    bounces = [bounce(*sent) for sent in delivered(s, count)]
    wanted = recorded() + count
    cost = s.timed(count, lambda: send_by_smtp(bounces, source=STRANGER))
    wait_until(lambda: recorded() == wanted, what="an event for each bounce")
    return cost
