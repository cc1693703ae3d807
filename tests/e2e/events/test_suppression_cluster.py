"""The suppression list on three nodes: an unsubscribe stops queued mail within a second, though a leader dies meanwhile."""
import http.client
import os
import re
import time

import pytest

from harness.cli import Cli
from harness.cluster import Cluster
from harness.customers import Customers
from harness.ports import free_port
from harness.sink import Slow
from harness.wait import wait_until
from harness.inject import Api, new_token
from harness.smtp import mail

SOAK = bool(os.environ.get("POSTRIDER_SOAK"))
QUEUED, LEAVERS = (100000, 1000) if SOAK else (2000, 50)
PATH = "/api/v1/suppressions"
pytestmark = pytest.mark.deadline(3600 if SOAK else 240)


@pytest.fixture(scope="module")
def c():
    c = Cluster("suppression")
    c.write_config()
    c.web, port = free_port(), free_port()
    c.app = Api(port, new_token(c, "app", "shop"))
    c.sink.extensions.remove("CHUNKING")  # with it the content would wait in the socket, and get a later time
    try:
        c.start(config={"log": {"level": "info"}, "suppression": {"at_injection": "refuse"}, "limits": [{"destination": "dest.example", "connections": 8}],
                        "customers": {"own_tenants": ["wiki", "forum"]},
                        "ingress": {"http": {"address": f"127.0.0.1:{port}", "tokens": c.dir + "/tokens"}},
                        "feedback": {"keys": [{"secret": "what nobody can guess"}], "verp": {"classes": ["bulk"], "domain": "bounces.src.example"},
                                     "complaint_addresses": ["fbl@loops.example"],
                                     "unsubscribe": {"url": "https://u.ours.example", "address": f"127.0.0.1:{c.web}"}}})
        c.wait_spread()
        yield c
    finally:
        c.close()


def send(c, recipients, subject):
    for at in range(0, len(recipients), 500):
        part = recipients[at:at + 500]
        body = {"from": "news@src.example", "subject": subject, "text": "x", "class": "bulk", "headers": {"List-Id": "<news>"}, "recipients": part}
        wait_until(lambda: c.app.post(body, Idempotency_Key=f"{subject}-{at}")[1].get("accepted") == len(part), 120, "the messages are queued")


def unsubscribe(c, token):
    h = http.client.HTTPConnection("127.0.0.1", c.web, timeout=60)
    try:
        h.request("POST", "/" + token, "List-Unsubscribe=One-Click", {"Content-Type": "application/x-www-form-urlencoded"})
        return h.getresponse().status == 200
    finally:
        h.close()


def test_any_node_takes_a_change(c):
    """Of three nodes one leads neither shard."""
    for name in c.nodes:
        address = f"{name}@dest.example"
        answer = c.admin(name).post(PATH, {"action": "add", "addresses": [address]})
        assert answer["changed"] == 1
        for other in c.nodes if name not in c.leaders().values() else [name]:
            wait_until(lambda: c.admin(other).get(PATH, address=address)["suppressions"], 30, f"the entry on {other}")
        assert not answer["everywhere"] or c.app.post({"from": "s@src.example", "to": address, "text": "x"})[0] == 422


def test_a_change_is_committed_in_shard_0_alone(c):
    def entries():
        return max(c.cluster(name)["shards"][1]["applied"] for name in c.nodes)

    before = entries()
    for i in range(40):
        wait_until(lambda i=i: c.api.post(PATH, {"action": "add", "addresses": [f"once{i}@dest.example"]}), 30)
    assert entries() - before < 20


def test_later_bounces_and_complaints(c):
    from harness.feedback import complaint, status
    send(c, ["gone@dest.example", "shut@dest.example", "angry@dest.example"], "feedback")
    gone, shut, angry = (c.sink.one(f"{name}@dest.example") for name in ("gone", "shut", "angry"))
    c.submit(shut.sender, status("shut@dest.example", "failed", "5.7.1"), sender="", source="127.0.0.9")
    c.submit(gone.sender, status("gone@dest.example", "failed", "5.1.1"), sender="", source="127.0.0.9")
    c.submit("fbl@loops.example", complaint(angry.content), sender="loop@dest.example", source="127.0.0.9")

    def listed():
        return [(e["address"], e["cause"], e["list"]) for e in c.api.get(PATH, tenant="shop")["suppressions"] if e["tenant"]]
    wait_until(lambda: len(listed()) >= 2, 30, listed)
    assert listed() == [("angry@dest.example", "complaint", None), ("gone@dest.example", "bounce", None)]


def test_every_leader_obeys_the_shared_list(c):
    change = {"addresses": ["left@dest.example"], "cause": "unsubscribe"}
    c.api.post(PATH, {"action": "add", "tenant": "forum", **change})
    for fields in ["Precedence: bulk\r\n"] * 12 + [""] * 12:
        c.submit("left@dest.example", mail(extra="X-Tenant: wiki\r\n" + fields))
    c.queue_empty()
    assert [b"Precedence" in t.header for t in c.sink.all("left@dest.example")] == [False] * 12
    assert c.api.post(PATH, {"action": "remove", "tenant": "wiki", **change})["changed"] == 1


def test_nothing_is_sent_a_second_after_its_unsubscribe(c):
    leavers = [f"leaver{i}@dest.example" for i in range(LEAVERS)]
    before = len(c.sink.all())
    send(c, leavers, "first")
    tokens = {t.rcpts[0]: re.search(rb"List-Unsubscribe:\s*<https://u\.ours\.example/([^>]+)>", t.header)[1].decode()
              for t in c.sink.wait(n=before + LEAVERS, timeout=120)[before:]}
    # Every fourth message is for one of them, so the deliverer always has some.
    queued = [leavers[i // 4 % LEAVERS] if i % 4 == 0 else f"reader{i}@dest.example" for i in range(QUEUED)]
    cli = Cli(c)
    cli.ok("dest", "suspend", "dest.example", "--for", "2h")
    send(c, queued, "second")
    before, answered = len(c.sink.all()), {}
    c.sink.rules["mail"] = lambda *_: Slow(0.05 if SOAK else 0.4) if len(answered) < LEAVERS else None
    cli.ok("dest", "resume", "dest.example")
    c.sink.wait(n=before + 8)
    for i, address in enumerate(leavers):
        if i == LEAVERS // 2:
            victim = c.wait_leaders()[0]
            c.kill(victim)
        wait_until(lambda: unsubscribe(c, tokens[address]), 60, "an answer to the POST")
        answered[address] = time.time()
    c.run(victim)
    wait_until(lambda: len(c.leaders()) == 2 and not c.messages(limit=1), 3000 if SOAK else 150, "the queue is empty")
    sent = c.sink.all()[before:]
    late = {t.rcpts[0]: t.dot - answered[t.rcpts[0]] for t in sent if t.rcpts[0] in answered and t.dot > answered[t.rcpts[0]]}
    print(f"{sum(t.rcpts[0] in answered for t in sent)} of {QUEUED // 4} sent, the last {max(late.values(), default=0):.3f} s after its answer")
    assert max(late.values(), default=0) <= 1, late
    assert {t.rcpts[0] for t in sent} >= set(queued) - set(leavers)
    c.wait_equal()
    cli.ok("audit")


def test_an_operators_entry_stays_on_any_node_and_with_a_new_leader(c):
    change = {"addresses": ["desk@dest.example"], "tenant": "blog"}
    headers = {"Authorization": "Bearer " + Customers(c).add_tenant("blog")["credentials"][0]["secret"]}
    Customers(c).do("POST", "suppressions", {"action": "add", **change})
    c.restart(c.leaders()[0], kill=True)
    for name in c.nodes:
        def stays(name=name):
            answer = Customers(c.admin(name)).call("POST", "suppressions", {"action": "remove", **change}, headers)[1]
            return (answer.get("changed"), answer.get("left")) == (0, 1)
        wait_until(stays, 60, f"the entry on {name}", poll=0.2)
