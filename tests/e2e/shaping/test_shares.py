"""Mail without a tenant: each login and each sender's domain has its turn, without any setting."""
import os
import threading

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.sink import Hold
from harness.turns import AHEAD_AT_MOST, ahead_of
from harness.users import add, plain
from harness.wait import wait_until

SECRET = "a-long-secret"


@pytest.fixture(scope="module")
def box():
    b = Box("shares")
    users = os.path.join(b.dir, "users")
    for login in ("news", "shop"):
        add(b, users, login, SECRET)
    listener = {"name": "main", "address": f"127.0.0.1:{b.listen_port}", "auth": "optional", "auth_in_clear": True}
    b.start(config={"ingress": {"listeners": [listener], "auth": {"users": users}}, "limits": [{"destination": "*", "connections": 1}]})
    yield b
    b.close()


def send(box, n, domain, sender, login=None):
    with box.smtp() as c:
        if login is not None:
            assert c.cmd(f"AUTH PLAIN {plain(login, SECRET)}").code == 235
        for i in range(n):
            c.message(sender, f"{sender.split('@')[0]}{i}@{domain}", b"Subject: x\r\n\r\nx\r\n")
        c.cmd("QUIT")


@pytest.mark.parametrize("many, one", [(("letter@src.example", "news"), ("order@src.example", "shop")),
                                       (("letter@big.example", None), ("order@small.example", None))])
def test_one_message_passes_many(box, mx, domain, many, one):
    """The order of a shop is not behind the newsletter of another sender."""
    go = threading.Event()
    sink = mx(box, rules={"mail": Hold(go)})
    box.dns.mx(domain, (10, f"m.{domain}", sink.host))
    send(box, 60, domain, *many)
    send(box, 1, domain, *one)
    queued = box.messages(domain=domain)
    assert {m["tenant"] for m in queued} == {"default"}
    go.set()
    wait_until(lambda: len(sink.all()) == 61, 30, "all delivered")
    assert ahead_of(one[0], queued, sink) <= AHEAD_AT_MOST


def test_the_tenant_is_still_one(box, mx, domain):
    """Suspending the tenant of those without one stops all of them."""
    sink = mx(box)
    box.dns.mx(domain, (10, f"m.{domain}", sink.host))
    cli = Cli(box)
    cli.ok("tenant", "suspend", "default")
    send(box, 3, domain, "letter@src.example", "news")
    send(box, 3, domain, "order@small.example")
    wait_until(lambda: box.api.get(f"/api/v1/destinations/{domain}")["suspended"] == 6, 20, "all wait")
    assert not sink.all()
    cli.ok("tenant", "resume", "default")
    wait_until(lambda: len(sink.all()) == 6, 30, "all delivered")
