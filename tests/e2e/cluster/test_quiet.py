"""What a cluster does when it has little or no mail, counted in wake-ups and log entries."""

import re
import time

import pytest
from harness import idle

from harness.cluster import Cluster
from harness.wait import wait_until


@pytest.fixture(scope="module")
def cluster():
    c = Cluster("quiet", {"queue": {"shards": 1}, "ingress": {"threads": 2}, "delivery": {"threads": 2}}, keys=True)
    try:
        for role in ("ingress", "deliverer"):
            c.allow(c.new_key(role, "mx", "roles"))
        yield c.start()
    finally:
        c.close()


def let_pass(seconds):
    end = time.monotonic() + seconds
    wait_until(lambda: time.monotonic() >= end, seconds + 5, poll=0.005)


def wake_ups(cluster):
    texts = [text for p in cluster.processes.values() for text in idle.of_each_thread(p.pid, "status")]
    return sum(int(re.search(rb"\nvoluntary_ctxt_switches:\s*(\d+)", text)[1]) for text in texts)


def test_an_idle_cluster_sleeps(cluster):
    def wake_ups_in_a_second():
        before, began = wake_ups(cluster), time.monotonic()
        let_pass(2)
        return (wake_ups(cluster) - before) / (time.monotonic() - began)

    # They are about 330, and 560 if each timer has a wake-up of its own.
    wait_until(lambda: wake_ups_in_a_second() < 430, 30, "few wake-ups")


def test_a_delivery_shares_the_log_entry_of_the_next_message(cluster):
    def entries():
        return sum(cluster.admin(n).metrics().sum("postrider_raft_entry_commands_count") for n in cluster.nodes)

    messages, before = 40, entries()
    for i in range(messages):
        cluster.submit(f"user{i}@dest.example")
        cluster.sink.one(f"user{i}@dest.example")
        let_pass(0.03)  # longer than other results wait
    cluster.queue_empty()
    assert entries() - before < 1.6 * messages
