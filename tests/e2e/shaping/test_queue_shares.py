"""A tenant's share of the queue's disk, and the limits of its plan on queued mail."""
import base64
import os

import pytest

from harness import power
from harness.cluster import Cluster
from harness.customers import Customers
from harness.init_settings import NO_RETURN_PATHS, UNSIGNED
from harness.inject import Api, new_token, simple
from harness.ports import free_port
from harness.smtp import Smtp, mail
from harness.wait import wait_until

NO_EVENTS = {**NO_RETURN_PATHS, **{part: {"enabled": False} for part in ("events", "statistics", "suppression")}}


def report(size):
    attachment = {"filename": "report.pdf", "content": base64.b64encode(os.urandom(size)).decode()}
    return simple("boss@dest.example", release_in=3600, attachments=[attachment])


def http_config(box, port):
    return {"address": f"127.0.0.1:{port}", "tokens": f"{box.dir}/tokens"}


def refusal(api, message, **headers):
    status, answer, fields = api.post(message, **headers)
    return status == 429 and int(fields["Retry-After"]) > 0 and answer["error"]["code"]


@pytest.fixture
def disk(box):
    d = power.Disk(box.dir, megabytes=200)
    yield d
    for p in box.processes.values():
        p.kill()
    d.close()


@pytest.mark.skipif(bool(power.why_not()), reason=power.why_not() or "-")
def test_the_tenant_that_fills_the_disk_is_refused_alone(box, disk):
    port, smtp_port = free_port(), free_port()
    trial, bank = (Api(port, new_token(box, name, name)) for name in ("trial", "bank"))
    box.start(config={
        "data_dir": disk.path,
        "queue": {"shards": 1, "free_space": {"low": "60MiB", "floor": "10MiB"}},
        "ingress": {"http": http_config(box, port),
                    "listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}"},
                                  {"name": "trial", "address": f"127.0.0.1:{smtp_port}", "tenant": "trial"}]}})
    bank.ok(simple("first@dest.example"))
    first = report(400000)
    accepted = trial.ok(first, Idempotency_Key="first")
    assert wait_until(lambda: refusal(trial, report(2000000)), 120, "a refusal", poll=0) == "over_share"

    def refused_by_smtp():
        with Smtp(("127.0.0.1", smtp_port)) as c:
            c.expect("MAIL FROM:<shop@src.example>", 250)
            c.expect("RCPT TO:<boss@dest.example>", 250)
            reply = c.data(mail(body=base64.encodebytes(os.urandom(2000000)).decode().replace("\n", "\r\n")))
            return reply.code == 452 and "share" in str(reply)

    box.sink.rules["rcpt"] = lambda _, to: "450 4.2.2 full" if to.startswith("boss") else None
    wait_until(refused_by_smtp, 120, "452", poll=0)
    assert trial.ok(first, Idempotency_Key="first") == accepted
    bank.ok(simple("code@dest.example"))
    assert "trial: queue space" in str(box.admin("scheduler").get("/api/v1/status"))


@pytest.fixture
def cluster():
    """src.example is a tenant's domain here, so the file has no key for it."""
    c = Cluster("queue-limits", {"queue": {"shards": 4}, **UNSIGNED, **NO_EVENTS}, size=4)
    yield c
    c.close()


@pytest.mark.deadline(300)
def test_limits_hold_over_all_shards_and_leaders(cluster):
    """Some nodes lack a shard, and the event log is off."""
    c, port = cluster, free_port()
    shop, bank = (Api(port, new_token(c, name, name)) for name in ("shop", "bank"))
    c.start(config={"ingress": {"http": http_config(c, port)}})
    c.wait_leaders()
    note, customers = report(10), Customers(c)
    accepted = [shop.ok(note, Idempotency_Key=f"k{i}") for i in range(40)]
    bank.ok(note)
    customers.add_tenant("shop", queue_messages=40)
    customers.verified_domain("shop", "src.example")

    def all_refuse():
        """Keys lead to all shards. What gets through before they know is taken out again."""
        codes = {
            refusal(shop, note | {"to": "late@dest.example"}, Idempotency_Key=f"late{os.urandom(8).hex()}")
            for _ in range(20)
        }
        delete(recipient="late@dest.example")
        return codes == {"queue_limit"}

    def delete(**which):
        for node in c.running():
            c.admin(node).post("/api/v1/actions", {"action": "delete", "filter": {"tenant": "shop", **which}})

    wait_until(lambda: all_refuse() and all_refuse(), 60, "the limit")
    c.kill(c.leaders()[1])
    c.wait_leaders()
    wait_until(all_refuse, 60, "the limit under a new leader")
    assert shop.ok(note, Idempotency_Key="k7") == accepted[7]
    wait_until(lambda: (len(c.messages(tenant="shop")), len(c.messages(tenant="bank"))) == (40, 1), 30, "both listings")
    customers.change("tenants", "shop", queue_messages=None, queue_size="1MiB")
    wait_until(lambda: shop.post(report(1000000))[0] == 200, 60, "the message that crosses the limit")
    wait_until(all_refuse, 60, "the limit on bytes")
    bank.ok(note)
    wait_until(lambda: delete() or shop.post(note)[0] == 200, 60, "room")
