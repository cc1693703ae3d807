"""A scheduler that cannot take mail does not lead."""

import os
import signal

import pytest
import yaml

from harness import netns
from harness.box import merge, save_yaml
from harness.inject import Api, new_token, simple
from harness.pods import pods
from harness.ports import free_port
from harness.queue_ids import shard_of
from harness.wait import stays, wait_until

pytestmark = pytest.mark.deadline(240)


@pytest.fixture(scope="module")
def cluster():
    if why := netns.why_not():
        pytest.skip(why)
    with pods("who_leads", {"queue": {"shards": 3}, "log": {"level": "info"}}) as c:
        port = free_port()
        c.client = Api(port, new_token(c, "shop"))
        http = {"address": f"127.0.0.1:{port}", "tokens": os.path.join(c.dir, "tokens")}
        yield c.start(config={"ingress": {"http": http}})


def set_low(c, name, low):
    with open(c.config_of(name), encoding="utf-8") as f:
        config = yaml.safe_load(f)
    save_yaml(c.config_of(name), merge(config, {"queue": {"free_space": {"low": low}}}))
    c.nodes[name].signal(signal.SIGHUP)


def shards_that_take_keys(c, key):
    """None if a recipient is refused."""
    request = {"from": "shop@src.example", "text": "x", "recipients": [f"{key}{i}@dest.example" for i in range(40)]}
    status, answer, _ = c.client.post(request, Idempotency_Key=key)
    return {shard_of(m["id"]) for m in answer["messages"]} if status == 200 else None


def test_a_pod_leads_again_only_when_it_is_reached(cluster):
    c = cluster

    def offers():
        return sum(len(c.nodes[name].log.events("shard_transfer", member=moved)) for name in ("queue-1", "queue-2"))

    moved = c.cluster("queue-3")["id"]
    c.replace("queue-3")
    before = offers()
    c.nodes["queue-3"].log.wait("serving", n=2)
    stays(lambda: True, 10)  # a new leader keeps its shard for five seconds anyway
    assert offers() == before
    c.publish("schedulers")
    c.publish("lanes")
    c.wait_spread(advance=True)
    assert offers() > before


def test_a_full_disk_hands_over(cluster):
    c = cluster
    set_low(c, "queue-2", "10000GiB")
    wait_until(lambda: shards_that_take_keys(c, "one") == {0, 1, 2}, 60, c.leaders, advance=True)
    wait_until(lambda: "queue-2" not in c.wait_leaders().values(), 30, c.leaders)

    # Both would fill up and stop, and leave no majority.
    set_low(c, "queue-3", "10000GiB")
    wait_until(lambda: c.client.post(simple("two@dest.example"))[0] == 503, 60, advance=True)

    for name in ("queue-2", "queue-3"):
        set_low(c, name, "1GiB")
    c.wait_spread(advance=True)
    wait_until(lambda: shards_that_take_keys(c, "room") == {0, 1, 2}, 60)
