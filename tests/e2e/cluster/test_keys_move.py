"""A cluster grows while clients use idempotency keys."""
import itertools
import os
import signal

import pytest

from harness.cluster import Cluster
from harness.inject import Api, new_token, simple
from harness.ports import free_port
from harness.queue_ids import shard_of
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(240)


def send(api, key, n=24, text="x"):
    """Returns the ids."""
    request = {"from": "shop@src.example", "text": text, "recipients": [f"{key}-{i}@dest.example" for i in range(n)]}

    def stored():
        status, answer, _ = api.post(request, Idempotency_Key=key)
        return status == 200 and all("id" in m for m in answer["messages"]) and [m["id"] for m in answer["messages"]]
    return wait_until(stored, 60, f"the request {key} is stored")


def test_keys_leave_a_closed_shard_and_are_still_recognised(request):
    port, large = free_port(), "a line of a message that travels in parts\n" * 8000
    c = Cluster(request.node.name, {"queue": {"shards": 3}, "ingress": {"http": {"address": f"127.0.0.1:{port}"}}})
    try:
        c.overrides["ingress"]["http"]["tokens"] = os.path.join(c.dir, "tokens")
        api = Api(port, new_token(c, "shop"))
        c.start()
        sent = {"early": send(api, "early")}
        assert {shard_of(i) for i in sent["early"]} == {0, 1, 2}
        sent["large"] = send(api, "large", 4, large)

        # With more members than copies, shard 0 takes no more mail.
        name = c.new_node()
        c.write_config()
        c.run(name)
        for role in ("ingress", "deliverer"):
            c.processes[role].signal(signal.SIGHUP)
        wait_until(lambda: c.edit("add", name, vote=True), 30, f"{name} added")
        keys = (f"meanwhile{i}" for i in itertools.count())

        def moved():
            key = next(keys)
            sent[key] = send(api, key)
            return all(shard_of(i) != 0 for i in sent[key])
        wait_until(moved, 60, "new keys avoid shard 0", poll=0.5)

        c.restart("ingress")  # it remembers keys too
        assert (
            api.post(
                {"from": "shop@src.example", "text": "y", "recipients": ["other@dest.example"]}, Idempotency_Key="early"
            )[0]
            == 422
        )
        assert send(api, "large", 4, large) == sent["large"]
        for key in sent.keys() - {"large"}:
            assert send(api, key) == sent[key]
        sent["late"] = send(api, "late", 4, large)
        unkeyed = [api.ok(simple(f"plain{i}@dest.example"))["messages"][0]["id"] for i in range(8)]
        assert all(shard_of(i) != 0 for i in sent["late"] + unkeyed)

        count = len(unkeyed) + sum(len(ids) for ids in sent.values())
        wait_until(lambda: len(c.sink.all()) >= count and not c.messages(), 60, "all is delivered")
        assert len(c.sink.all()) == count
    finally:
        c.close()
