"""Queued mail after routes or pools have changed, and after a restart."""

from collections import Counter

import pytest

from harness import clock, tls, users
from harness.cli import Cli
from harness.ports import free_port
from harness.reload import reload
from harness.smtp import Smtp, mail
from harness.wait import wait_until

pytestmark = pytest.mark.advances_clock


def relay_of(box):
    sink = box.new_sink(host=box.host())
    return sink, f"[{sink.host}]:{box.smtp_port}"


@pytest.mark.parametrize(("first", "last"), [("scheduler", "deliverer"), ("deliverer", "scheduler")])
def test_mail_waits_until_both_roles_have_the_new_route(box, first, last):
    relay, hop = relay_of(box)
    settings = {"queue": {"retry": ["1h"]}}
    box.start(config=settings)
    settings["routes"] = [{"domain": "dest.example", "via": hop}]
    reload(box, settings, [first])
    box.submit(["moved@dest.example", "bystander@src.example"])
    box.sink.one("bystander@src.example")
    clock.advance(50)
    assert "Give all machines the same routes" in " ".join(Cli(box).run("status").stdout.split())
    assert not relay.all()
    reload(box, settings, [last])
    relay.one("moved@dest.example")
    assert not box.sink.all("moved@dest.example")


def test_requeued_mail_is_routed_like_new_mail(box):
    relay, hop = relay_of(box)
    port, cli = free_port(), Cli(box)
    certificate, key = tls.make(box.dir)
    users.add(box, f"{box.dir}/users", "crm", "a long password")
    listener = {"name": "apps", "kind": "submission", "address": f"127.0.0.1:{port}", "tenant": "shop"}
    listener["tls"] = {"certificate": certificate, "key": key}
    plain = {"ingress": {"auth": {"users": f"{box.dir}/users"}, "listeners": [listener]}}
    conditions = {"tenants": "shop", "senders": "src.example", "logins": "crm", "listeners": "apps"}
    changes = [{"routes": [{"domain": "transport:rescue", "via": hop, k: [v]}]} for k, v in conditions.items()]
    table = {"name": "senders", "entries": [f"@src.example {hop}"]}
    changes.append({"routing": {"sender_tables": ["senders"]}, "tables": [table]})
    box.start(config=plain)
    for i, change in enumerate(step for added in changes for step in (added, {})):
        cli.ok("tenant", "suspend", "shop")
        with Smtp(("127.0.0.1", port)) as c:
            c.starttls()
            c.ehlo()
            assert c.cmd("AUTH PLAIN AGNybQBhIGxvbmcgcGFzc3dvcmQ=") == 235
            assert c.cmd("MAIL FROM:<a@src.example>") == 250
            assert c.cmd(f"RCPT TO:<r{i}@dest.example>") == 250
            assert c.data(mail()) == 250
        reload(box, plain | change)
        cli.ok("msg", "requeue", "--tenant", "shop", "--yes")
        cli.ok("tenant", "resume", "shop")
        box.queue_empty()
        assert (relay if change else box.sink).all(f"r{i}@dest.example"), change


@pytest.mark.parametrize("restart", [False, True])
def test_a_new_source_takes_its_share_of_the_queued_mail(box, restart):
    def pool(*members):
        return {
            "sources": [{"name": f"out{i}", "ipv4": f"127.0.8.{i}"} for i in (1, 2)],
            "pools": [{"name": "default", "sources": list(members)}],
        }

    box.start(config=pool("out1"))
    Cli(box).ok("dest", "suspend", "dest.example")
    for i in range(80):
        box.submit(f"r{i}@dest.example")
    reload(box, pool("out1", "out2"))
    if restart:
        box.restart("scheduler")
    Cli(box).ok("dest", "resume", "dest.example")
    box.queue_empty()
    sent = Counter(t.session.peer[0] for t in box.sink.all())
    assert sent.total() == 80
    assert min(sent["127.0.8.1"], sent["127.0.8.2"]) >= 10, sent


@pytest.mark.deadline(300)
def test_a_restart_lets_no_message_pass_a_low_rate(box):
    box.start(config={"limits": [{"destination": "dest.example", "rate": "20/h"}]})
    for i in range(3):
        box.submit(f"r{i}@dest.example")
    box.sink.wait()
    for kill in (False, True):
        clock.advance(5)
        for process in reversed(box.processes.values()):
            process.kill() if kill else process.stop()
        box.start()
        box.submit(f"bystander-{kill}@src.example")
        box.sink.one(f"bystander-{kill}@src.example")
    clock.advance(5)
    assert len(box.sink.all()) == 3
    wait_until(lambda: len(box.sink.all()) == 4, 300, "the rate allows the next message")


def test_a_route_for_a_provider_is_a_warning(box):
    box.write_config({"routes": [{"domain": "outlook", "via": "[192.0.2.1]"}]})
    assert "no effect on the provider outlook" in Cli(box).run("config", "check").stdout
