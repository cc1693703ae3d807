"""A receiver that blocks mail by its recipient's local part, until it is told to stop."""

from .box import MX
from .wait import wait_until

KINDS = ("source", "sender")  # the gate enforces the first, and deliverers the second
REPLIES = [
    {
        "name": f"bad-{kind}",
        "match": f"bad {kind}",
        "about": kind,
        "then": "wait",
        "for": "2h",
        "sample": f"550 5.7.1 bad {kind}",
    }
    for kind in KINDS
]


def backoffs(admin):
    return {s["destination"] for s in admin.get("/api/v2/silences")["silences"]}


def block(box, campaigns):
    """campaigns: by recipient, such as source@a.example. Returns the queue ids, once each has caused a back-off and is
    delisted."""
    before = len(backoffs(box.api))
    box.sink.rules["rcpt"] = lambda _, rcpt: next(
        (f"550 5.7.1 bad {kind}" for kind in KINDS if f"{kind}@" in rcpt), None
    )
    ids = {}
    with box.smtp() as client:
        for rcpt, campaign in campaigns.items():
            domain = rcpt.partition("@")[2]
            box.dns.mx(domain, (10, f"mx.{domain}", MX))
            ids[rcpt] = client.message("news@src.example", rcpt, f"X-Campaign: {campaign}\r\n\r\nHello\r\n".encode())
    wait_until(lambda: len(backoffs(box.api)) == before + len(ids), 60, lambda: f"all back off: {backoffs(box.api)}")
    wait_until(lambda: set(ids.values()) <= {m["id"] for m in box.messages(state="scheduled")}, 60, "all are deferred")
    del box.sink.rules["rcpt"]
    return ids
