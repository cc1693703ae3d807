"""A stop takes back what deliverers have not begun to send; actions and searches work on a long queue."""

import json
import threading

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.inject import Api, new_token
from harness.ports import free_port
from harness.sink import Hold
from harness.wait import wait_until

ACTIONS = "/api/v2/actions"


@pytest.fixture(scope="module")
def b():
    b = Box("stopping")
    b.write_config()
    b.cli, port = Cli(b), free_port()
    b.app = Api(port, new_token(b, "app", "shop"))
    config = {
        "queue": {"shards": 2},
        "sources": [{"name": "only", "ipv4": "127.0.0.1"}],
        "pools": [{"name": "default", "sources": ["only"]}],
        "providers": [{"name": "large", "domains": ["stop4.example"]}],
        "limits": [{"destination": "*", "connections": 1}],
        "ingress": {"http": {"address": f"127.0.0.1:{port}", "tokens": b.dir + "/tokens"}},
    }
    try:
        yield b.start(config=config)
    finally:
        b.close()


def send(b, campaign, domain, n):
    head = {"from": "shop@src.example", "subject": "News", "text": "Hi", "campaign": campaign}
    status, answer, _ = b.app.stream([head, *({"to": f"u{i}@{domain}"} for i in range(n))])
    assert status == 200 and answer["accepted"] == n, answer


STOPS = [
    "campaign suspend spring",
    "tenant suspend shop",
    "dest suspend stop2.example",
    "dest suspend *",
    "provider suspend large",
    "sources suspend only",
    "msg hold IDS",
    "msg hold --campaign spring --yes",
    "msg delete IDS",
    "msg delete --sender shop@src.example --yes",
]


@pytest.mark.parametrize("i,stop", enumerate(STOPS))
def test_jobs_come_back(b, mx, i, stop):
    domain, greet = f"stop{i}.example", threading.Event()
    sink = mx(b, rules={"connect": [Hold(greet)]})
    b.dns.mx(domain, (10, "mx." + domain, sink.host))
    send(b, "spring", domain, 8)
    wait_until(lambda: not sink.rules["connect"] and b.messages(state="inflight"), 30, "jobs wait for the greeting")
    out = b.cli.ok(*stop.replace("IDS", " ".join(m["id"] for m in b.messages())).split())
    assert "suspend" in stop or "8 of 8" in out
    greet.set()
    wait_until(lambda: not b.messages(state="inflight"), 30, "the deliverer has no job")
    assert not sink.all()
    assert [m["attempts"] for m in b.messages()] == ([] if "delete" in stop else [0] * 8)
    b.cli.delete("--all")
    if "suspend" in stop:
        b.cli.ok(*stop.replace("suspend", "resume").split())


def test_a_message_behind_one_that_awaits_its_reply_stays(b, mx):
    greet, reply = threading.Event(), threading.Event()
    sink = mx(b, rules={"connect": [Hold(greet)], "eod": [Hold(reply)]})
    b.dns.mx("ahead.example", (10, "mx.ahead.example", sink.host))
    send(b, "ahead", "ahead.example", 8)
    wait_until(lambda: len(b.messages(state="inflight")) > 1, 30, "jobs wait for the greeting")
    greet.set()
    wait_until(lambda: not sink.rules["eod"], 30, "the first message")
    b.cli.ok("campaign", "suspend", "ahead")
    reply.set()
    wait_until(lambda: not b.messages(state="inflight"), 30, "the deliverer has no job")
    assert len(sink.all()) == 1
    b.cli.delete("--all")


def test_a_long_queue(b):
    """Long enough for several pieces, and for a search to turn to the schedule, which lacks held mail."""

    def found(*words):
        return b.cli.ok("queue", "list", "--limit", "0", "-o", "name", *words).split()

    b.cli.ok("tenant", "suspend", "shop")
    send(b, "large", "many.example", 2200)
    send(b, "small", "few.example", 6)
    few = found("--domain", "few.example")
    assert len(few) == 6 and found("--campaign", "small") == few and not found("--state", "held")
    b.cli.ok("msg", "hold", *few[::2])
    assert found("--domain", "few.example") == found("--campaign", "small", "--tenant", "shop") == few
    assert found("--state", "held") == few[::2] and len(found("--recipient", "u5@few.example")) == 1
    assert b.cli.json("msg", "delete", "--campaign", "large", "--dry-run")["matched"] == 2200
    assert "2200 of 2200" in b.cli.ok("msg", "delete", "--campaign", "large", "--yes")
    assert found() == few
    step = b.api.post(ACTIONS, {"action": "delete", "all": True, "cursor": {}})
    assert (step["changed"], step["remaining"], step["cursor"]) == (6, 0, {"0": "", "1": ""})
    b.cli.ok("tenant", "resume", "shop")


@pytest.mark.parametrize("cursor", ["", [], {"x": ""}, {"0": 1}, {"0": "1.2"}, {"9999": ""}, {"0": "1.2.3.4.5"}])
def test_a_bad_cursor_is_refused(b, cursor):
    assert b.api.request("POST", ACTIONS, json.dumps({"action": "delete", "all": True, "cursor": cursor}))[0] == 400
