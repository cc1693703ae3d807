"""The work of an operation, counted in rows of the store, does not depend on how much other mail waits."""

import time

import pytest
from harness.box import Box
from harness.campaigns import Campaign
from harness.wait import wait_until

SHALLOW, DEEP, DOMAINS = 2_000, 42_000, 400
QUIET_S = 3.2  # the shards report once a second, and index mail when it is two seconds old
SCRAPED = 150  # each scrape reads the oldest message of each shard


def settled_rows(box):
    last = {}

    def is_quiet():
        rows = box.api.metrics().sum("postrider_storage_rows_read_total")
        if not last or rows > last["rows"] + SCRAPED:
            last.update(rows=rows, since=time.monotonic())
        return time.monotonic() - last["since"] > QUIET_S

    wait_until(is_quiet, 60, "the end of the reading", poll=0.2)
    return last["rows"]


def queue_more(box, name, addresses):
    campaign = Campaign(box, name)
    campaign.save(addresses)
    campaign.send(timeout=300)


def readers(begin, end):
    return [f"r{i}@d{i % DOMAINS}.example" if i % 2 else f"r{i}@dest.example" for i in range(begin, end)]


def explain(box, cli):
    assert cli.json("campaign", "why", "big")["reason"] == "suspended"
    assert "suspended" in cli.ok("dest", "show", f"[{box.sink.host}]:{box.sink.port}")


def search(box, cli):
    assert len(cli.lines("queue", "list", "--recipient", "r1001@d201.example")) == 1
    assert len(cli.lines("queue", "list", "--domain", "rare.example")) == 1
    assert len(cli.lines("queue", "list", "--state", "held")) == 1
    assert not cli.run("queue", "list", "--sender", "nobody@src.example", "-o", "name").stdout


def suspend(box, cli):
    cli.ok("campaign", "resume", "big")
    cli.ok("campaign", "suspend", "big")


def cancel_another(box, cli):
    name = f"small{time.monotonic_ns()}"
    cli.ok("campaign", "suspend", name, "--new-name")
    queue_more(box, name, readers(0, 50))
    settled_rows(box)
    cli.ok("campaign", "cancel", name, "--yes")
    wait_until(lambda: not box.messages(campaign=name), 60, "its deletion")


def send_others(box, cli):
    sent = len(box.sink.all())
    for _ in range(50):
        box.submit("other@dest.example")
    box.sink.wait(n=sent + 50)


def rows_of_each(box, cli):
    rows, before = {}, settled_rows(box)
    for operation in (explain, search, cancel_another, send_others, suspend):
        if operation is suspend:
            cli.ok("dest", "suspend", "*")  # the depth stays as it is
        operation(box, cli)
        after = settled_rows(box)
        rows[operation.__name__], before = after - before, after
    cli.ok("dest", "resume", "*")
    return rows


@pytest.fixture
def box(request):
    b = Box(request.node.name)
    try:
        route = {"domain": "*", "via": f"[{b.sink.host}]:{b.sink.port}"}
        # The statistics read a bounded sample of the queue every few seconds.
        yield b.start(config={"log": {"level": "warn"}, "statistics": {"enabled": False}, "routes": [route]})
    finally:
        b.close()


@pytest.mark.deadline(300)
def test_twenty_times_the_mail_reads_no_more_rows(box):
    cli = Campaign(box, "big").cli
    cli.ok("campaign", "suspend", "big", "--new-name")
    queue_more(box, "big", [*readers(0, SHALLOW), "ann@rare.example"])
    cli.ok("msg", "hold", "--recipient", "r1000@dest.example", "--yes")
    shallow = rows_of_each(box, cli)
    queue_more(box, "big", readers(SHALLOW, DEEP))
    deep = rows_of_each(box, cli)
    assert shallow["search"] > 0 and shallow["send_others"] > 0
    assert all(deep[name] <= 2 * shallow[name] + 1000 for name in deep), (shallow, deep)


@pytest.mark.deadline(300)
def test_a_mailing_reads_few_rows_for_each_message_that_leaves(box):
    cli = Campaign(box, "big").cli
    cli.ok("campaign", "suspend", "big", "--new-name")
    queue_more(box, "big", readers(0, DEEP))
    before = settled_rows(box)
    cli.ok("campaign", "resume", "big")
    box.sink.wait(n=2000, timeout=120)
    cli.ok("campaign", "suspend", "big")
    rows = settled_rows(box) - before
    assert rows < 30 * len(box.sink.all())
