"""What a customer of a service is told about its submissions, and what its limits and its domain protect."""

import collections
import contextlib
import json
import threading
import time
from pathlib import Path
import pytest

from harness import customer_account
from harness.customer_account import ROUTES, Account
from harness.box import MX, Box
from harness.cli import Cli
from harness.customers import publish
from harness.queue_ids import shard_of
from harness.sink import Hold
from harness.wait import stays, wait_until


@pytest.fixture(scope="module")
def service():
    with contextlib.closing(Box("submissions")) as box:
        yield customer_account.start(box)


def people(name, n):
    return [f"{name}.{i}@dest.example" for i in range(n)]


@pytest.mark.parametrize("limit", [{"monthly_quota": 10}, {"intake_rate": "10/d"}, {"queue_messages": 10}])
def test_each_limit_keeps_room_for_transactional_mail(service, limit):
    t = Account(service, next(iter(limit)).replace("_", "-"), **limit)
    assert t.send("batch", people("later", 8)) == "ok"
    if "queue_messages" not in limit:
        wait_until(lambda: t.call("GET", "log", event="limit_near")["events"], 30, "a warning")
    assert t.send("json", people("later", 1)) == "ok"
    wait_until(lambda: t.billed() == 9, 30, t.billed)
    for route in ROUTES:
        assert t.send(route, [f"{route}@dest.example"]) == "later", (route, t.answer)
        t.shows(f"{route}@dest.example", "refused")
    assert t.send("json", ["code@dest.example"], urgent=True) == "ok", t.answer
    wait_until(lambda: t.call("GET", "log", event="limit_reached")["events"], 30, "the notice")
    if "queue_messages" in limit:  # one shard warns, when it gets mail
        wait_until(
            lambda: (
                t.send("json", ["code@dest.example"], urgent=True)
                and t.call("GET", "log", event="limit_near")["events"]
            ),
            30,
            "a warning",
            poll=0.2,
        )

    assert not {e["event"] for e in t.call("GET", "log")["events"]} & {"refused", "limit_near", "limit_reached"}


@pytest.mark.parametrize("limit", [{"monthly_quota": 10}, {"intake_rate": "10/d"}, {"queue_messages": 10}])
def test_no_room_is_kept_without_a_transactional_credential(service, limit):
    t = Account(service, "whole-" + next(iter(limit)).replace("_", "-"), **limit)

    def revoke(label):
        (found,) = (c for c in service.api.list("credentials", tenant=t.name) if c["label"] == label)
        service.api.delete("credentials", found["id"])

    def reserve():
        return t.call("GET", "usage")["usage"][0].get("reserve_percent")

    revoke("codes")
    assert reserve() is None
    service.api.add_credential(t.name, "again", **{"class": "transactional"})
    assert t.send("batch", people("later", 9)) == "ok"
    wait_until(lambda: t.billed() == 9, 30, t.billed)
    assert (t.send("json", people("later", 1)), reserve()) == ("later", 10)
    revoke("again")
    wait_until(lambda: t.send("smtp", people("later", 1)) == "ok", poll=0.2)  # an ingress remembers a full queue
    wait_until(lambda: t.billed() == 10, 30, t.billed)
    assert t.send("json", people("later", 1)) == "later"


def test_a_rate_of_the_ingress_keeps_room_too(box):
    rule = {"limit": "recipients", "by": "tenant", "rate": "10/day"}
    t = Account(customer_account.start(box, {"ingress": {"rates": [rule]}}), "shop")
    assert [t.send("json", people("a", 9)), t.send("json", people("b", 1))] == ["ok", "later"]
    assert t.send("smtp", people("b", 1)) == "later"
    assert [t.send("json", people("c", 1), urgent=True) for _ in range(2)] == ["ok", "later"]


def test_a_batch_that_does_not_fit_sends_nothing(service):
    t = Account(service, "batches", queue_messages=10)
    assert t.send("batch", people("later", 5)) == "ok"
    wait_until(lambda: t.billed() == 5, 30, t.billed)
    for route in ("batch", "mailgun", "sendgrid"):
        assert [t.send(route, people(f"{route}{n}", n)) for n in (6, 20)] == ["later", "never"]
        for to in people(f"{route}6", 6):
            t.shows(to, "refused")


def test_a_batch_with_a_filtered_message_is_not_called_refused(box):
    rules = Path(box.dir, "rules")
    rules.write_text("/^To:.*odd/ REJECT\n")
    t = Account(customer_account.start(box, {"ingress": {"checks": {"header": [str(rules)]}}}), "shop")
    assert t.send("mailgun", ["odd@dest.example", "even@dest.example"]) == "ok"
    t.shows("odd@dest.example", "refused")
    t.shows("even@dest.example", "delivered")


@pytest.mark.parametrize("domain, reason", [(None, "monthly_quota"), ("not.example", "sender_refused")])
def test_the_end_of_a_stopped_stream_is_found(service, domain, reason):
    t, to = Account(service, f"stream-{len(reason)}", monthly_quota=10), people(reason, 2500)
    assert t.send("stream", to, domain=domain) != "ok"
    for one in (to[20], to[1200], to[-1]):
        assert t.shows(one, "refused")[0]["reason"] == reason


def test_the_operator_hears_of_refusals_that_are_not_recorded(box):
    service = customer_account.start(box)
    loud, quiet = Account(service, "loud"), Account(service, "quiet")
    assert loud.send("stream", people("x" * 50, 30000), domain="not.example") == "never"
    wait_until(lambda: "loud has used its share of the records" in Cli(box).run("status").stdout, 30, poll=0.3)
    quiet.send("json", ["ann@dest.example"], domain="not.example")
    quiet.shows("ann@dest.example", "refused")


def test_one_search(service):
    t, other, ann = Account(service, "shop"), Account(service, "other"), "ann@dest.example"
    cli = Cli(t.box)
    assert t.send("smtp", [ann], "=?utf-8?q?Gr=C3=BC=C3=9Fe?=") == "ok"
    t.shows(ann, "delivered")
    assert b"127.0.0.1" not in t.box.sink.one(ann).header
    assert t.send("json", [ann], "Forged", domain="other.example") == "never"
    t.shows(ann, "refused", "delivered")
    cli.ok("suppress", "add", ann, "--tenant", "shop", "--reason", "private note")
    t.send("mailgun", [ann], "Stopped")
    assert [m["subject"] for m in t.shows(ann, "suppressed", "refused", "delivered")] == ["Stopped", "Forged", "Grüße"]
    assert [(s["origin"], s["removable"]) for s in t.find(ann)["suppressions"]] == [("operator", False)]
    assert "private" not in json.dumps([t.find(ann), t.call("GET", "log"), t.call("GET", "suppressions")])
    assert other.find(ann)["mail"] == other.find(ann)["suppressions"] == []
    assert t.find(ann, to=int(time.time()) - 3600)["mail"] == []
    assert [m["reason"] for m in cli.json("msg", "find", ann, "--outcome", "refused")["mail"]] == ["sender_refused"]
    assert len(cli.json("msg", "find", ann, "--limit", "2")["mail"]) == 2
    assert "suppress rm" in cli.ok("msg", "find", ann)
    for words, code in (([ann, "--outcome", "lost"], 2), (["ann"], 2), (["--until", "1h"], 2), (["x" + ann], 3)):
        assert cli.run("msg", "find", *words).returncode == code, words


def test_erasure_takes_subjects_and_names(service):
    t, ann = Account(service, "clinic"), "quill.ann@dest.example"
    usual = t.box.sink.rules["rcpt"]
    t.box.sink.rules["rcpt"] = lambda s, to: '550 5.1.1 unknown user: "quill.ann"' if to == ann else usual(s, to)
    t.send("json", [ann], "Your diagnosis", domain="not.example")
    t.shows(ann, "refused")
    t.send("json", [ann], "Your diagnosis")
    t.shows(ann, "bounced", "refused")
    wait_until(lambda: "unknown user" in json.dumps(t.call("GET", "stats/refusals")), 30, "the statistics")
    erasure = t.call("POST", "erasures", {"address": ann})["id"]
    wait_until(lambda: t.call("GET", f"erasures/{erasure}")["state"] != "erasing", 90, "the erasure", poll=0.2)
    assert t.find(ann)["mail"] == []
    left = [t.find("*" * 9 + "@dest.example"), t.call("GET", "log", event="refused"), t.call("GET", "stats/refusals")]
    assert len(left[0]["mail"]) == 2 and "quill" not in json.dumps(left) and "diagnosis" not in json.dumps(left)


@pytest.mark.parametrize("how", ["move", "delete", "claim"])
def test_opt_outs_follow_a_domain(service, how):
    old, new, ann = Account(service, f"old-{how}"), Account(service, f"new-{how}"), f"{how}@dest.example"
    old.call("POST", "suppressions", {"action": "add", "addresses": [ann], "cause": "complaint"})
    if how == "move":
        Cli(old.box).ok("domain", "move", old.domain, new.name)
    elif how == "delete":
        service.api.delete("domains", old.domain)
        service.api.verified_domain(new.name, old.domain)
    else:
        held = [r["name"] for r in service.api.get("domains", old.domain)["records"] if r["purpose"] == "dkim"]
        publish(old.box.dns, new.call("POST", "domains", {"name": old.domain})["records"])
        assert new.call("POST", f"domains/{old.domain}/verify")["state"] == "pending"
        assert old.send("json", ["still@dest.example"]) == "ok"
        old.box.dns.remove(held[0], "TXT")
        wait_until(lambda: new.call("POST", f"domains/{old.domain}/verify")["state"] == "verified", 60, poll=1)
    wait_until(lambda: new.send("json", ["new@dest.example"], domain=old.domain) == "ok", 30, "the domain", poll=0.2)
    new.send("smtp", [ann], domain=old.domain)
    new.shows(ann, "suppressed")
    new.send("json", [ann])
    new.shows(ann, "delivered", "suppressed")


def test_a_deletion_sends_few_notices(service):
    t = Account(service, "leaver")
    t.box.dns.mx(t.domain, (10, "mx.dest.example", MX))
    assert t.send("batch", people("later", 30)) == "ok"
    on_shard = collections.Counter(shard_of(m["id"]) for m in t.box.messages(tenant=t.name))
    Cli(t.box).ok("tenant", "delete", t.name, "--cascade", "--mail", "bounce", "--yes")
    wait_until(lambda: not t.box.messages(tenant=t.name), 60, "its queue is empty", poll=0.2)
    assert len(t.box.sink.wait(f"app@{t.domain}")) <= 2 * len(on_shard)


def test_mail_in_flight_uses_up_no_notice(service, mx):
    t, go = Account(service, "busy-leaver"), threading.Event()
    sink = mx(t.box, rules={"rcpt": Hold(go, "450 4.2.0 later")})
    t.box.dns.mx("held.example", (10, "mx.held.example", sink.host))
    t.box.dns.mx(t.domain, (10, "mx.dest.example", MX))
    assert t.send("json", ["ann@held.example"]) == "ok"
    wait_until(lambda: any(c.startswith("RCPT") for s in sink.sessions for c in s.commands), 30, "it is in flight")
    Cli(t.box).ok("tenant", "delete", t.name, "--cascade", "--mail", "bounce", "--yes")
    stays(lambda: t.box.messages(tenant=t.name), 5, "the removal leaves it alone")
    go.set()
    t.box.sink.one(f"app@{t.domain}")


def test_warnings_and_the_audit_list_after_a_restart(service):
    cli = Cli(service.box)
    service.api.add_tenant("trial")
    assert "no limit" in cli.run("tenant", "set", "trial", "monthly_quota=0").stderr
    for name in ("trial", "trail"):
        words = ("tenant", "suspend", name, "--for", "1h", "--reason", "unpaid")
        assert cli.run_once(*words).returncode == (4 if name == "trail" else 0)
    cli.ok(*words, "--new-name")
    service.box.restart("scheduler")
    assert cli.ok("audit").count("unpaid") == 2
