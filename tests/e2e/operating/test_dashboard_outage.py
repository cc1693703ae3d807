"""With nodes down, the dashboard says what it does not know."""

import contextlib

import pytest

from harness.admin import TOKEN
from harness.browser import chromium
from harness.cluster import Cluster
from harness.dashboard import Dashboard
from harness.smtp import mail
from harness.wait import wait_until

pytestmark = [
    pytest.mark.skipif(chromium() is None, reason="no chromium: deploy/install-deps.sh test-all"),
    pytest.mark.deadline(400),
]
CONFIG = {"queue": {"shards": 3, "retry": ["1h"]}, "statistics": {"enabled": True}, "suppression": {"enabled": True}}
MESSAGES = 12
DRAWN_AS_ACCEPTED = "Chart.getChart('chart')?.data.datasets[0].data.reduce((a, b) => a + b)"


@pytest.fixture
def cluster():
    with contextlib.closing(Cluster("dashboard", CONFIG)) as c:
        yield c.start()


@pytest.fixture
def page():
    with contextlib.closing(Dashboard()) as browser:
        yield browser
        assert browser.script_errors() == []


def with_one_node_down(cluster, page, web):
    """Nothing is missing."""
    page.visit(cluster.admin("queue-3").address, "messages?campaign=spring", TOKEN)
    page.press("#bulk [data-dest=hold]")
    assert page.confirm("one click") == f"Held {MESSAGES} messages to {MESSAGES} recipients."
    page.visit(web, "", TOKEN)
    page.wait(f"{DRAWN_AS_ACCEPTED} === {MESSAGES}")
    cluster.kill("queue-3")
    cluster.wait_leaders(60)
    page.shows("#trouble", "queue-3")
    page.wait(f"{DRAWN_AS_ACCEPTED} === {MESSAGES}")
    page.fits("node-down-overview")
    page.press(".tabs [data-page=cluster]")
    page.shows("#audit", "one click")
    assert page.text("#audit").count("one click") == 1 and "may be missing" not in page.text("#audit")
    page.fits("node-down-cluster")
    assert [m["state"] for m in cluster.messages()] == ["held"] * MESSAGES


def without_leaders(cluster, page, web, id_):
    page.visit(web, "messages?campaign=spring", TOKEN)
    page.press("#bulk [data-dest=delete]")
    page.shows("#confirm", f"Delete {MESSAGES} messages")
    cluster.kill("queue-2")
    wait_until(lambda: not cluster.leaders(), 60)
    result = page.confirm()
    assert "incomplete" in result and "Deleted" not in result
    page.fits("no-leader-delete")

    for name, place, part in (
        ("overview", "", "#destinations"),
        ("messages", "messages", "#found"),
        ("search", "messages?campaign=spring", "#found"),
        ("campaigns", "campaigns", "#campaign-list"),
        ("campaign", "deliverability?campaign=spring", "#figures"),
    ):
        page.visit(web, place, TOKEN)
        page.wait(f"/unknown/i.test(document.querySelector('{part}').innerText)")
        assert not [w for w in ("is empty", "No message", "% of", "No recipient", "no campaigns") if w in page.text()]
        page.fits(f"no-leader-{name}")
    page.enter("#q", id_)
    page.shows("#drawer .fact", "unknown")
    page.fits("no-leader-message")


def test_nodes_fail_one_after_another(cluster, page):
    web = cluster.admin("queue-1").address
    cluster.api.post("/api/v2/suspensions", {"action": "suspend", "destination": "dest.example"})
    ids = [cluster.submit(f"r{i}@dest.example", mail(extra="X-Campaign: spring\r\n")) for i in range(MESSAGES)]
    with_one_node_down(cluster, page, web)
    without_leaders(cluster, page, web, ids[0])

    for name in ("queue-2", "queue-3"):
        cluster.run(name)
    cluster.wait_spread(120)
    cluster.api.post("/api/v2/suspensions", {"action": "resume", "destination": "dest.example"})
    page.visit(web, "messages?campaign=spring", TOKEN)
    page.press("#bulk [data-dest=release]")
    page.confirm()
    cluster.sink.wait(n=MESSAGES, timeout=60)
