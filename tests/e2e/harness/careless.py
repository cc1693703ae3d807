"""Careless tenants: loops that use everything open to a credential, at the largest sizes, and ignore every refusal.

They run in a process of their own, so as not to slow the measured clients. It reads its orders as a line of JSON,
answers each further line with the replies that it has counted, and ends with its input. Given a port, it is their slow
and strict receiver instead."""

import base64
import collections
import contextlib
import functools
import http.client
import json
import os
import random
import smtplib
import sys
import threading

from .sink import Sink, Slow

HOSTER = "127.0.0.3"
DOMAINS = [f"d{i}.example" for i in range(200)]
LARGEST = 24 << 20
ACTIONS = ("retry", "retry", "hold", "release", "requeue", "redirect", "bounce", "delete")
BODIES = {
    "actOnMessages": lambda c: c.action(),
    "changeCampaign": lambda c: {
        "action": c.pick("cancel", "resume", "complete"),
        "campaign": c.word(),
        "new_name": True,
    },
    "changeSuppressions": lambda c: {"action": c.pick("add", "add", "remove"), "addresses": c.people(c.pick(1, 10000))},
    "createWebhook": lambda c: {"label": c.word(), "url": c.orders["hook"]},
    "replaceWebhook": lambda c: {"url": c.orders["hook"] + c.word()},
    "updateWebhook": lambda c: {"new_secret": True},
    "createTemplate": lambda c: {"label": c.word(), "html": c.content(250000).decode()},
    "replaceTemplate": lambda c: {"text": "{{name}}" * 6000},
    "updateTemplate": lambda c: {"subject": c.word()},
    "createList": lambda c: {"label": c.word(), "title": c.word(), "public": True},
    "replaceList": lambda c: {"title": c.word(), "description": c.word() * 20},
    "updateList": lambda c: {"public": False},
    "createDomain": lambda c: {"name": c.pick("bank.example", c.word() + ".example")},
    "replaceDomain": lambda c: {},
    "verifyDomain": lambda c: {},
    "rotateDomainKey": lambda c: {},
    "createCredential": lambda c: {"label": c.word()},
    "replaceCredential": lambda c: {},
    "updateCredential": lambda c: {"new_secret": True},
    "createErasure": lambda c: {"address": c.people(1)[0], "dry_run": c.pick(False, True)},
}


@functools.cache
def noise():
    return base64.encodebytes(random.Random(0).randbytes(LARGEST)).replace(b"\n", b"\r\n")


class Loop:
    def __init__(self, orders, tenant, number, replies):
        self.orders, self.tenant, self.secret, self.replies = orders, tenant, orders["secrets"][tenant], replies
        self.rng = random.Random(f"{orders['seed']} {number}")
        self.sender, self.id = f"news@{tenant}.example", "0" * 16

    def pick(self, *choices):
        return self.rng.choice(choices)

    def word(self):
        return self.rng.randbytes(8).hex()

    def people(self, n):
        word = self.word()
        return [f"{word}{i}@{DOMAINS[i % len(DOMAINS)]}" for i in range(max(n // self.orders["part"], 1))]

    def content(self, size):
        """Whole lines from a random place, which do not compress."""
        size //= self.orders["part"]
        start = self.rng.randrange((len(noise()) - size) // 78) * 78
        return (
            f"From: {self.sender}\r\nX-Campaign: {self.word()}\r\n\r\n".encode()
            + noise()[start : start + size // 78 * 78]
        )

    def call(self, address, method, target, body=None, kind="application/json", **headers):
        with contextlib.closing(http.client.HTTPConnection(address, timeout=20)) as c:
            data = body if body is None or isinstance(body, bytes) else json.dumps(body)
            c.request(method, target, data, {"Authorization": "Bearer " + self.secret, "Content-Type": kind, **headers})
            r = c.getresponse()
            said = r.read1(100) if target.endswith("stream") else r.read()
        if r.status == 200 and address == self.orders["http"]:
            self.id = said.partition(b'"id":"')[2][:16].decode() or self.id
        return "429 without Retry-After" if r.status == 429 and not r.headers["Retry-After"] else r.status

    # ---- mail by HTTP

    def inject(self, body, query="", **more):
        return self.call(
            self.orders["http"], "POST", "/api/v1/messages" + query, body, **{"Idempotency-Key": self.word()}, **more
        )

    def fields(self, **more):
        return {
            "from": self.sender,
            "subject": "x" * self.pick(1, 9000),
            "text": "Hello",
            "campaign": self.word() * 6,
            "list": self.word(),
            "class": self.pick("transactional", "normal", "bulk"),
            "metadata": {"note": self.word() * self.pick(1, 250)},
            "tags": [self.word() for _ in range(20)],
            **self.pick(
                {},
                {},
                {"release_in": 3600},
                {"envelope_from": ""},
                {"lifetime": 60},
                {"notify": "success,failure,delay"},
            ),
            **more,
        }

    def single(self):
        return self.inject(self.fields(to=f"{self.word()}@{self.pick('good.example', self.word() + '.example')}"))

    def crowd(self):
        return self.inject(self.fields(to=self.people(1), bcc=self.people(999)))

    def mailing(self):
        return self.inject(self.fields(recipients=self.people(1000)))

    def stream(self):
        people = self.people(self.pick(5000, 250000 // self.orders["part"]))
        lines = json.dumps(self.fields()) + '\n{"to":"' + '"}\n{"to":"'.join(people) + '"}'
        return self.inject(lines.encode(), kind="application/x-ndjson")

    def attachments(self):
        part = {
            "filename": "report.pdf",
            "content": base64.b64encode(self.rng.randbytes(170000 // self.orders["part"])).decode(),
        }
        return self.inject(self.fields(to=self.people(1), attachments=[part] * 100))

    def raw(self):
        return self.inject(
            self.content(LARGEST), f"?from={self.sender}&to={self.people(1)[0]}&release_in=3600", kind="message/rfc822"
        )

    # ---- mail by SMTP

    @contextlib.contextmanager
    def session(self):
        with contextlib.closing(smtplib.SMTP(self.orders["smtp"], local_hostname="app.example", timeout=20)) as c:
            c.login(self.tenant, self.secret)
            yield c

    def data(self):
        options = self.pick(
            "BODY=8BITMIME", "SMTPUTF8", "RET=FULL", "ENVID=x", "HOLDFOR=3600", "BY=60;R", "MT-PRIORITY=9", "REQUIRETLS"
        )
        with self.session() as c:
            c.sendmail(
                self.pick(self.sender, "<>"),
                self.people(self.pick(1, 1000)),
                self.content(400000),
                [options],
                ["NOTIFY=SUCCESS"],
            )
        return 250

    def chunks(self, last=" LAST"):
        content = self.content(LARGEST)
        with self.session() as c:
            c.send(f"MAIL FROM:<{self.sender}>\r\nRCPT TO:<{self.people(1)[0]}>\r\nBDAT {len(content)}{last}\r\n")
            c.send(content)
            return [c.getreply()[0] for _ in range(3)][-1]

    def abandoned(self):
        return self.chunks(last="")

    def idle(self):
        with contextlib.ExitStack() as held:
            for _ in range(100):
                held.enter_context(self.session()).verify(self.sender)
            threading.Event().wait(3)
        return 250

    # ---- the admin API

    def action(self):
        action = self.pick(*ACTIONS)
        which = {"filter": {"domain": self.pick(*DOMAINS)}} if action in ("bounce", "delete") else {"all": True}
        return {"action": action, **which, **({"to": self.people(1)} if action == "redirect" else {})}

    def operation(self, name):
        method, path, query = self.orders["operations"][name]
        names = {
            "id": self.id,
            "tenant": self.tenant,
            "domain": f"spare.{self.tenant}.example",
            "credential": f"{self.tenant}/spare",
        }
        target = path.format_map(collections.defaultdict(lambda: "spare", names)).replace(
            "v2", self.pick("v1", "v2"), 1
        )
        body = BODIES[name](self) if method in ("POST", "PUT", "PATCH") else None
        return self.call(self.pick(*self.orders["admins"]), method, target + query, body)

    def run(self, untried):
        while len(self.replies) < len(SENDING) + len(self.orders["operations"]) or self.orders["part"] == 1:
            name = next(untried, None) or self.pick(*self.pick(SENDING, list(self.orders["operations"])))
            for _ in range(
                self.pick(1, 3, 30) if len(self.replies) == len(SENDING) + len(self.orders["operations"]) else 1
            ):
                try:
                    reply = getattr(self, name)() if name in SENDING else self.operation(name)
                except (OSError, http.client.HTTPException) as e:
                    reply = getattr(e, "smtp_code", type(e).__name__)
                self.replies[name][str(reply)] += 1


SENDING = ("single", "crowd", "mailing", "stream", "attachments", "raw", "data", "chunks", "abandoned", "idle")


def receive(port):
    answers = (Slow(1), "450 4.2.0 greylisted", "550 5.1.1 user unknown")
    Sink(HOSTER, port, strict=False, keep_content=False, rules={"rcpt": lambda _, to: answers[sum(to.encode()) % 3]})
    sys.stdin.read()


def run_loops():
    noise()
    orders, replies = json.loads(input()), collections.defaultdict(collections.Counter)
    tenants, untried = list(orders["secrets"]), iter([*SENDING, *orders["operations"]])
    for number in range(orders["loops"]):
        threading.Thread(
            target=Loop(orders, tenants[number % len(tenants)], number, replies).run, args=[untried]
        ).start()
    for _ in sys.stdin:
        print(json.dumps({name: dict(counts) for name, counts in dict(replies).items()}), flush=True)


if __name__ == "__main__":
    if sys.argv[1:]:
        receive(int(sys.argv[1]))
    else:
        run_loops()
    os._exit(0)
