"""A stopped cluster of each release opens whole, and delivers its mail. tests/released/record.py has made them."""

import collections
import contextlib
import hashlib
import json
import shutil
import time

import dkim
import pytest

from harness import clock, released
from harness.cli import Cli
from harness.cluster import Cluster
from harness.customers import publish
from harness.wait import holds, wait_until

pytestmark = [pytest.mark.advances_clock, pytest.mark.deadline(300)]
RECORDS = [path for release in released.RELEASES for path in sorted(release.glob("cluster*.json"))]


@pytest.fixture(params=RECORDS, ids=lambda path: f"{path.parent.name}-{path.stem}")
def cluster(request):
    """A day later and at other addresses, which its configuration lists. The deliverer has not started."""
    with contextlib.closing(Cluster(request.node.name, keys=True)) as c:
        c.record = json.loads(request.param.read_text().replace(released.DIRECTORY, c.dir))
        for node in c.listed:
            shutil.rmtree(c.keys_of(node["name"]))
            node["key"] = c.record["keys"][node["name"]]
        released.extract(request.param.with_suffix(".tar.xz"), c.dir)
        released.set_clock(c.record["answers"], 1)
        c.dns.mx("closed.example", (10, "mx.dest.example"))
        for domain in c.record["answers"].get("domain list", []):
            publish(c.dns, domain["records"])
        c.start([*c.nodes, "ingress"], c.record["settings"])
        c.wait_spread()
        yield c


def check_answers(c):
    wrong = []
    for command, then in c.record["answers"].items():
        wanted, now = released.as_of(time.time() * 1000, then), released.sorted_lines(Cli(c), command)
        wrong += released.differences(wanted, now, released.DEPEND_ON_NOW.get(command, set()), command)
    assert not wrong, "\n".join(wrong)


def check_warmups(c):
    """None ends early or starts again. A day has passed, so a running one may have taken a step."""
    then, now = c.record["warmup_days"], released.warmup_days(c)
    assert then.keys() == now.keys() and all(now[source] - then[source] in (0, 1) for source in then), (then, now)


def check_arrived(c, messages):
    """Each waiting recipient has got the stored content once, below any signatures, and nobody else has got mail."""
    wanted = {r["address"]: m["id"] for m in messages for r in m["recipients"] if r["status"] == "pending"}
    arrived = [(to, t.content) for t in c.sink.all() for to in t.rcpts]
    assert collections.Counter(to for to, _ in arrived) == collections.Counter(wanted.keys())
    for to, content in arrived:
        size, digest = c.record["contents"][wanted[to]]
        assert hashlib.sha256(content[-size:]).hexdigest() == digest, to
        assert len(content) == size or content.startswith(b"DKIM-Signature:"), to


def test_a_stopped_cluster_opens_whole_and_delivers(cluster):
    c, cli, answers = cluster, Cli(cluster), cluster.record["answers"]
    check_answers(c)
    clock.advance(5)  # the migrations that a leader begins by itself
    check_answers(c)
    holds(lambda: check_warmups(c))

    messages = answers["queue list"]
    suspended = [m for m in messages if m["tenant"] == "unpaid" or "closed.example" in m["recipients"][0]["address"]]
    held = [m for m in messages if m["state"] == "held"]
    deferred = [m for m in messages if m not in suspended + held]
    assert suspended and held and deferred
    cli.ok("msg", "retry", *(m["id"] for m in deferred))
    c.run("deliverer")
    wait_until(lambda: {m["id"] for m in c.messages()} == {m["id"] for m in suspended + held}, 120, c.messages)
    clock.advance(3)
    check_arrived(c, deferred)

    cli.ok("msg", "release", *(m["id"] for m in held))
    cli.ok("tenant", "resume", "unpaid")
    cli.ok("dest", "resume", "closed.example")
    cli.run("msg", "retry", "--all", "--yes")  # nothing may be left
    wait_until(lambda: not c.messages(), 120, c.messages)
    check_arrived(c, messages)
    for domain in answers.get("domain list", []):
        keys = {r["name"].encode() + b".": r["value"].encode() for r in domain["records"]}
        signed = c.sink.one(f"busy-{domain['tenant']}@dest.example").content
        assert dkim.verify(signed, dnsfunc=lambda name, timeout: keys[name])

    c.submit(["new@dest.example", "left@dest.example"])
    assert c.sink.one("new@dest.example").rcpts == ["new@dest.example"]
    wait_until(lambda: not c.messages(), 60, c.messages)
    assert not c.sink.all("left@dest.example")
    c.wait_equal()
