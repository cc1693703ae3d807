"""Learned limits as operators see them, in a cluster: one node has the gate, and all have a part of the backlog."""
import json
import math
import os
import time

import jsonschema
import pytest

from harness.admin import TOKEN, Metrics
from harness.browser import Browser, chromium
from harness.cli import Cli
from harness.cluster import Cluster
from harness.many import submit_many
from harness.sink import Close, Slow
from harness.wait import wait_until

DOMAIN, MESSAGES = "big.example", 1200
REFUSAL = "421 4.7.0 <img src=x> too many connections"
LIMITS = {"127.0.8.1": 3, "127.0.8.2": 2}
LEARNED = [("out2", 2), ("out1", 3)]
CONFIG = {
    "queue": {"shards": 3, "retry": ["1s"]},
    "providers": [{"name": "big", "domains": [DOMAIN]}],
    "sources": [{"name": f"out{a[-1]}", "ipv4": a, "ehlo": "out.test.example"} for a in LIMITS],
    "pools": [{"name": "default", "sources": ["out1", "out2"]}],
}


@pytest.fixture
def cluster(request):
    c = Cluster(request.node.name, CONFIG)
    try:
        yield c.start()
    finally:
        c.close()


def strict_site(c):
    accepted = []

    def greet(session, _):
        address = session.peer[0]
        if sum(s.peer[0] == address and not s.closed for s in accepted) >= LIMITS[address]:
            return Close(REFUSAL)
        accepted.append(session)
        return None

    sink = c.new_sink(host=c.host(), rules={"connect": greet, "eod": Slow(0.5)})
    c.dns.mx(DOMAIN, (10, f"mx.{DOMAIN}", sink.host))
    return sink


def learned(d):
    return [(s["source"], s["learned"].get("connections")) for s in d.get("sources", [])]


def total(c, path, name, **labels):
    return Metrics("".join(c.admin(n).request("GET", path)[1].decode() for n in c.nodes)).sum(name, **labels)


def look_at_pages(address):
    page = Browser(TOKEN)
    try:
        page.size(1280, 900)
        page.go(f"http://{address}/#/deliverability?provider=big")
        for part in ("#learned", "#drawer[open]"):
            for text in ("out2: 2 connections", REFUSAL, "messages/h"):
                page.wait(f"document.querySelector('{part}')?.innerText.includes({json.dumps(text)})")
            if os.environ.get("POSTRIDER_SHOTS"):
                page.js(f"document.querySelector('{part}').scrollIntoView()")
                page.shot(os.path.join(os.environ["POSTRIDER_SHOTS"], f"limits-{part[1:7]}.png"))
            page.js("document.querySelector('#learned button').click()")
        page.size(390, 844)
        page.wait("document.querySelector('#drawer').scrollWidth <= 390")
    finally:
        page.close()


@pytest.mark.deadline(300)
def test_learned_views(cluster):
    c, cli, sink = cluster, Cli(cluster), strict_site(cluster)
    submit_many(c, DOMAIN, MESSAGES)

    def settled():
        d = cli.json("dest", "show", DOMAIN)
        return learned(d) == LEARNED and "2 of 2 sources" in d["why"] and d["per_hour"] > 0 and d

    d = wait_until(settled, 60, lambda: cli.ok("dest", "show", DOMAIN))
    assert (d["bound"], d["limit"]) == ("learned_connections", 100)
    assert d["why"].startswith("The learned limit of") and all(REFUSAL in s["evidence"]["text"] for s in d["sources"])
    assert d["done_in_ms"] == math.ceil((d["ready"] + d["inflight"]) * 3600 / d["per_hour"]) * 1000

    def follows_the_throughput():
        wait, left_ms = cli.json("dest", "why", DOMAIN), cli.json("dest", "show", DOMAIN).get("done_in_ms", 0)
        expected = pytest.approx(time.time() * 1000 + left_ms, abs=left_ms / 4)
        return (wait["reason"], wait["expected_ms"]) == ("throttled", expected)

    wait_until(follows_the_throughput, 30, lambda: cli.ok("dest", "show", DOMAIN))
    components = c.api.get("/api/v2/openapi.json")["components"]
    jsonschema.validate(d, {"$ref": "#/components/schemas/Destination", "components": components})

    for words, parts in (
        (("dest", "show", DOMAIN, "--limit", "1"), ("2 connections (", "1 of 2 sources shown", "\nexpected ")),
        (("explain", "--to", f"u@{DOMAIN}"), ("out1: 3 connections (", "learned connection limit", "messages/h")),
    ):
        wait_until(lambda words=words, parts=parts: all(p in cli.ok(*words) for p in parts), 30, str(parts))
    paths = "/metrics/detailed?by=path"
    wait_until(lambda: total(c, paths, "postrider_path_learned_connections", source="out1") == 3, 30, "by source")
    assert total(c, paths + "&top=1", "postrider_path_bound") == 1
    wait_until(lambda: total(c, "/metrics", "postrider_scheduler_learned_connections", provider="big") == 5, 30, "sum")
    if chromium() is not None:
        look_at_pages(c.listed[0]["admin"])

    sink.rules["eod"] = None
    sink.wait(n=MESSAGES, timeout=120)
    wait_until(lambda: cli.json("dest", "list") == [], 150, "an idle destination is not listed", poll=1, advance=True)
    wait_until(lambda: total(c, "/metrics", "postrider_queue_destinations") == 0, 30, "or counted")
    d = cli.json("dest", "show", DOMAIN)
    assert all(n for _, n in learned(d)) and len(learned(d)) == 2 and "done_in_ms" not in d
