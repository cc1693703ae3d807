"""Erasure of a person: docs/service/erasure.md."""

import json
import shutil
import threading
import time

import pytest

from harness.admin import Admin
from harness.box import Box
from harness.cli import Cli
from harness.cluster import Cluster
from harness.contents import attachment, newsletter, noise, wait_compressed
from harness.customers import Customers
from harness.ports import free_port
from harness.remains import files_with
from harness.sink import Hold
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(300)
WORD = "quixotic"
PERSON = f"{WORD}@dest.example"
READS = (
    "log?limit=1000",
    "messages",
    "events?after=0",
    "audit",
    "suppressions",
    "destinations/dest.example",
    "stats/refusals",
)
CONFIG = {
    "customers": {"self_service": True},
    "queue": {"shards": 2, "retry": ["1h"]},
    "ingress": {"threads": 1},
    "admin": {
        "tokens": [{"name": "operator", "role": "admin", "token": "the-token-of-an-operator", "content": True}],
    },
    "events": {"enabled": True},
    "statistics": {"enabled": True},
    "suppression": {"enabled": True},
    "replies": [
        {
            "name": "full",
            "match": "mailbox of",
            "about": "recipient",
            "then": "wait",
            "for": "1h",
            "sample": "452 mailbox of",
        }
    ],
}


def send(box, to, text="Hello\r\n", tenant="shop", campaign="now", shown=None, **more):
    content = f"To: {shown or to}\r\n\r\n{text}".encode()
    box.submit(to, f"X-Tenant: {tenant}\r\nX-Campaign: {campaign}\r\n".encode() + content, **more)
    return content


def events(box, **query):
    return box.api.get("/api/v2/log", limit=1000, **query)["events"]


def numbered(box):
    return {(e["shard"], e["number"], e["event"], e.get("id")) for e in events(box)}


def wait_events(box, event, count):
    wait_until(
        lambda: len(events(box, event=event)) == count, 60, lambda: [(e["event"], e["recipient"]) for e in events(box)]
    )


def wait_state(box, order, state, **more):
    def reached():
        now = Customers(box).do("GET", f"erasures/{order['id']}")
        assert now == {**now, "state": state, **more}
        return now

    return wait_until(reached, 200, state, poll=1, advance=True)


def deliver_the_rest(box, *suspended):
    box.sink.rules.clear()
    for destination in suspended:
        Cli(box).ok("dest", "resume", destination)
    wait_until(
        lambda: Cli(box).run("msg", "retry", "--all", "--yes") and not box.messages(), 60, box.messages, poll=0.5
    )


def assert_suppressed(box):
    count = len(events(box, event="deleted"))
    send(box, PERSON.upper(), tenant="news")
    wait_events(box, "deleted", count + 1)


@pytest.fixture
def c():
    # With sites, a restarted node that leads before its other replicas have caught up can miss a domain's suspension.
    cluster = Cluster("erasure", {**CONFIG, "provider_file": "none"})
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


def leave_traces(c):
    """Returns the mail that others must still get."""
    send(c, PERSON, noise(1, 6000), sender=f"list-{WORD}=dest.example@src.example")
    c.sink.wait(PERSON)
    Cli(c).ok("dest", "suspend", "src.example")
    c.sink.rules["rcpt"] = lambda _, to: f"550 5.1.1 {to}: user unknown"
    send(c, PERSON, tenant="news")
    send(c, [PERSON, "dead@dest.example"], tenant="blog", shown="list:;", sender="owner@src.example")
    wait_events(c, "bounced", 3)
    c.sink.rules["rcpt"] = f"452 4.2.2 the mailbox of {PERSON} is full"
    others = {"same@dest.example": send(c, [PERSON.title(), "same@dest.example"], shown="list:;")}
    wait_events(c, "deferred", 2)
    send(c, PERSON)
    wait_events(c, "deferred", 3)
    wait_until(lambda: len(c.api.get("/api/v2/silences")["silences"]) == 2, 30, "back-offs")
    Cli(c).ok("dest", "suspend", "dest.example")
    send(c, "from-person@dest.example", sender=PERSON)
    with c.smtp() as client:
        client.send(f"MAIL FROM:<a@src.example>\r\nRCPT TO:<alias@dest.example> ORCPT=rfc822;{PERSON}\r\nDATA\r\n")
        assert [client.reply().code for _ in range(3)] == [250, 250, 354]
        client.send("Subject: alias\r\n\r\n.\r\n")
        assert client.reply().code == 250
    for name, more in (("small", ""), ("large", attachment("large"))):
        for n in range(6):  # the second message becomes the dictionary
            to = PERSON if n == 1 else f"{name}{n}@dest.example"
            others[to] = send(c, to, newsletter(name, n) + more)
    wait_compressed(c)
    Cli(c).ok("suppress", "add", PERSON, "--tenant", "wiki", "--reason", f"{PERSON} has asked")
    del others[PERSON]
    return others


def test_nothing_remains_on_three_nodes(c):
    cli, others = Cli(c), leave_traces(c)
    cli.ok("snapshot", "save", f"{c.dir}/backup")  # it makes the leaders write their tables
    wait_until(
        lambda: {".sst", ".blob", ""} <= {f.suffix for n in c.nodes for f in files_with(WORD, c.data_of(n))},
        30,
        "traces",
    )
    before = numbered(c)
    plan = cli.json("erase", PERSON, "--dry-run")
    assert (plan["recipients"], plan["kept_messages"], plan["suppressions"]) == (7, 0, 3) and plan["dictionaries"] >= 2
    assert len(events(c, recipient=PERSON)) > 5

    away = c.leaders()[0]
    order = cli.json("erase", PERSON.upper(), "--yes", "--no-wait", "--reason", f"letter of {PERSON}")
    c.kill(away)
    wait_state(c, order, "purging", nodes_left=1)
    assert files_with(WORD, c.data_of(away))
    c.run(away)
    for n in range(6, 10):  # the ingress still has the dictionary
        others[f"small{n}@dest.example"] = send(c, f"small{n}@dest.example", newsletter("small", n))
    wait_state(c, order, "done")
    c.wait_equal()
    assert not files_with(WORD, c.data_of("deliverer"))
    for name in c.nodes:
        assert wait_until(lambda name=name: [files_with(WORD, c.data_of(name))]) == [[]]
        for what in READS:
            status, said, _ = c.admin(name).request("GET", f"/api/v2/{what}")
            assert status == 200 and WORD.encode() not in said.lower(), what
    assert before <= numbered(c)
    assert [e["reason"] for e in events(c, event="deleted")] == ["erased"] * 7

    assert [x["name"] for x in c.api.get("/api/v2/silences")["silences"]] == ["same@dest.example"]
    cli.ok("backoff", "clear", "dest.example")
    deliver_the_rest(c, "src.example", "dest.example")
    for to, content in others.items():
        assert c.sink.one(to).content.endswith(content.partition(b"\r\n\r\n")[2])
    report = c.sink.one("owner@src.example").content
    assert b"dead@dest.example" in report and WORD.encode() not in report
    assert_suppressed(c)
    c.sink.wait("sender@src.example")  # the bounce for that
    assert len(c.sink.all()) == len(others) + 3
    cli.ok("audit", "balance")


@pytest.fixture(scope="module")
def b():
    box = Box("erasure_alone", CONFIG)
    try:
        box.dashboard = f"127.0.0.1:{free_port()}"
        box.start(config={"admin": {"dashboard": box.dashboard}})
        yield box
    finally:
        box.close()


def test_what_leaves_later_is_purged_too(b):
    """A message that others still needed; a deleted tenant. It comes first, because replicas rest after a purge."""
    cli, customers, person, data = Cli(b), Customers(b), "zebulon@dest.example", f"{b.dir}/data"
    customers.add_tenant("gone")
    customers.do("POST", "suppressions", {"action": "add", "addresses": ["zebulon@other.example"], "tenant": "gone"})
    customers.delete("tenants", "gone", cascade="true", mail="delete")
    cli.ok("campaign", "suspend", "later")
    send(b, [person, "carl@dest.example"], campaign="later", shown=person)
    began = time.monotonic()
    assert wait_state(b, cli.json("erase", person, "--yes", "--no-wait"), "done")["kept_messages"] == 1
    rest = 50 * (time.monotonic() - began)  # at most: fifty times as long as the purge took
    assert wait_until(lambda: files_with("zebulon", data))
    cli.ok("campaign", "resume", "later")
    b.sink.one("carl@dest.example")
    wait_until(lambda: not files_with("zebulon", data), 200 + rest, "the next purge", poll=20, advance=True)


def test_one_tenant_during_a_delivery(b, request):
    """The erasure waits for the attempt. Until then a tenant's orders pile up, to their limit."""
    cli, person, release, asked = Cli(b), "ann@dest.example", threading.Event(), threading.Event()
    request.addfinalizer(release.set)
    cli.ok("campaign", "suspend", "later")
    send(b, person, tenant="blog", campaign="later")
    for to in ("joann@dest.example", "o'ann@dest.example", "x=ann@dest.example"):
        send(b, to, campaign="later")
    send(b, [person, "bob@dest.example"], campaign="later", shown=f"{person}, bob@dest.example")
    b.sink.rules["rcpt"] = lambda *_: asked.set() or Hold(release, f"452 4.2.2 <{person}> is full")
    send(b, person)
    assert asked.wait(30)
    deleted = len(events(b, event="deleted"))
    order = cli.json("erase", person, "--tenant", "shop", "--yes", "--no-wait")
    wait_events(b, "deleted", deleted + 1)
    wait_state(b, order, "erasing", shards_left=1)

    secret = Customers(b).add_tenant("loop")["credentials"][0]["secret"]
    tenant = Customers(Admin(b.dashboard, token=secret))
    assert tenant.call("POST", "erasures", {"address": person, "tenant": "blog"})[0] == 403
    assert [tenant.call("POST", "erasures", {"address": person})[0] for _ in range(101)] == [202] * 100 + [429]
    assert len(tenant.do("GET", "erasures", limit=1000)["erasures"]) == 100

    release.set()
    wait_until(lambda: cli.json("erasure", "show", order["id"])["erased_ms"], 60, "it is erased", advance=True)
    (order,) = cli.json("erasure", "list", "--tenant", "shop")
    assert (order["recipients"], order["kept_messages"]) == (2, 1)
    assert {e["tenant"] for e in events(b, recipient=person)} == {"blog"}
    cli.ok("campaign", "resume", "later")
    deliver_the_rest(b)
    for to in (person, "joann@dest.example", "o'ann@dest.example", "x=ann@dest.example"):
        b.sink.one(to)
    assert person.encode() in b.sink.one("bob@dest.example").content


@pytest.mark.parametrize(
    "more", [{"address": "ann"}, {"address": 5}, {"address": "**@a.example"}, {"tenant": ""}, {"tenant": 5}, {"x": 1}]
)
def test_bad_requests(b, more):
    assert Customers(b).call("POST", "erasures", {"address": PERSON, **more})[0] == 400


def test_a_suppression_survives_rotation_and_restore(b):
    cli = Cli(b)
    cli.ok("suppress", "add", PERSON, "--tenant", "news")
    assert cli.run("erase", PERSON).returncode == 2
    assert cli.json("erase", PERSON, "--yes")["suppressions"] == 1
    cli.ok("secrets", "rotate")
    cli.ok("snapshot", "save", f"{b.dir}/backup")
    b.stop()
    shutil.rmtree(f"{b.dir}/data")
    cli.ok("restore", "--new-cluster", f"{b.dir}/backup")
    b.start()
    cli.ok("dest", "resume", "*")
    assert WORD not in json.dumps(cli.json("suppress", "list"))
    assert_suppressed(b)
    cli.ok("suppress", "show", PERSON)
    cli.ok("suppress", "rm", PERSON)
    send(b, PERSON, tenant="news")
    b.sink.one(PERSON)
