"""Receivers with a limit that they do not publish. Retries take an hour here, so a message that lost an attempt would
not arrive."""
import threading

import pytest

from harness.cli import Cli
from harness.many import submit_many
from harness.sink import Close, Drop, Hang, Hold, Slow
from harness.wait import wait_until

CONFIG = {"queue": {"retry": ["1h"]}}
LIMIT, BATCH = 3, 60
CROWDED = "4.7.0 Too many connections"
REFUSALS = {
    "greeting": ("connect", Close("421 Not now")),
    "permanent": ("connect", Close("554 5.7.1 Too many connections from your host")),
    "reset": ("connect", Drop(reset=True)),
    "silence": ("connect", Hang()),
    "ehlo": ("ehlo", Close("421 Not now")),
    "mail": ("mail", Close("421 Not now")),
    "rcpt": ("rcpt", f"450 {CROWDED}"),
    "dot": ("eod", f"451 {CROWDED}"),
}


def strict_site(box, mx, name, stage, refusal):
    accepted = []

    def rule_at(this):
        def rule(session, _):
            if this == "connect" and sum(not s.closed for s in accepted) < LIMIT:
                accepted.append(session)
            if this == stage and not any(s is session for s in accepted):
                return refusal
            return Slow(0.08) if this == "eod" else None
        return rule

    sink = mx(box, box.host(), rules={this: rule_at(this) for this in ("connect", stage, "eod")})
    box.dns.mx(f"{name}.example", (10, f"mx.{name}.example", sink.host))
    return sink


def learned(box, name):
    status, _ = box.api.request("GET", path := f"/api/v1/destinations/{name}.example")[:2]
    return next((s["learned"] for s in box.api.get(path).get("sources", [])), {}) if status == 200 else {}


def send_until_learned(box, sinks, wanted):
    """Keeps mail waiting for each sink until its limit is known. All of it must arrive, once."""
    sent, unknown = dict.fromkeys(sinks, 0), set(sinks)

    def step():
        for name in sorted(unknown):
            if sent[name] - len(sinks[name].all()) < BATCH:
                submit_many(box, f"{name}.example", BATCH, f"u{sent[name]}-")
                sent[name] += BATCH
            if learned(box, name) == wanted:
                unknown.remove(name)
        return not unknown

    wait_until(step, 90, lambda: str({name: learned(box, name) for name in unknown}))
    wait_until(lambda: not box.messages(), 60, lambda: str(box.messages()[:3]))
    assert {name: len(sink.all()) for name, sink in sinks.items()} == sent


@pytest.mark.deadline(240)
def test_refusals_at_any_stage_cost_no_attempt(box, mx):
    box.start(config=CONFIG)
    send_until_learned(
        box, {name: strict_site(box, mx, name, *how) for name, how in REFUSALS.items()}, {"connections": LIMIT}
    )
    assert Cli(box).json("backoff", "list") == []

    box.processes["scheduler"].kill()
    box.processes["scheduler"].start()
    box.wait_ready(["scheduler"])
    wait_until(lambda: learned(box, "greeting") == {"connections": LIMIT}, 30, "the limit has survived")


def test_messages_per_connection(box, mx):
    box.start(config={**CONFIG, "limits": [{"destination": "*", "connections": 1}]})
    sink = mx(box, box.host(), close_after=7)
    box.dns.mx("short.example", (10, "mx.short.example", sink.host))
    send_until_learned(box, {"short": sink}, {"messages_per_connection": 7})
    box.api.post("/api/v1/flush", {"destination": "short.example"})
    wait_until(lambda: learned(box, "short") == {}, 30, "the operator has made it forget")


def test_a_rule_about_reputation_wins(box, mx):
    box.start(config=CONFIG)
    strict_site(
        box, mx, "wary", "connect", Close("421 4.7.0 [TSS04] Messages temporarily deferred due to user complaints")
    )
    Cli(box).ok("dest", "suspend", "wary.example")  # only a backlog opens the connection that is refused
    submit_many(box, "wary.example", 200)
    Cli(box).ok("dest", "resume", "wary.example")
    wait_until(lambda: [b["rule"] for b in Cli(box).json("backoff", "list")] == ["yahoo-deferred"], 60, "a back-off")


def test_a_login_code_overtakes_what_the_deliverer_holds(box):
    box.start(config={"queue": {"shards": 1}, "limits": [{"destination": "*", "connections": 1}]})
    release = threading.Event()
    box.sink.rules["rcpt"] = Hold(release)
    submit_many(box, "dest.example", 20)

    def held():
        return box.admin("deliverer").metrics().sum("postrider_delivery_jobs")

    wait_until(
        lambda: held() == 3 and any("RCPT" in str(s.commands) for s in box.sink.sessions), 30, "the deliverer is full"
    )
    box.submit("code@dest.example", b"X-Class: transactional\r\nSubject: Code\r\n\r\n123456\r\n")
    wait_until(lambda: held() > 3, 30, "it takes the code as well")
    release.set()
    assert box.sink.wait(n=21)[1].rcpts == ["code@dest.example"]
