"""Mail that comes just after a deliverer has died goes to another one, without waiting for queue.hold_time."""
from harness.cluster import Cluster
from harness.wait import wait_until


def test_new_mail_does_not_wait_for_a_dead_deliverer():
    c = Cluster("unsent", {"queue": {"shards": 1, "hold_time": "1h"}}, size=1, deliverers=2)
    try:
        c.start()
        first, second = c.processes["deliverer"], c.processes["deliverer-2"]
        assert second.stop() == 0
        c.submit("before@dest.example")  # the first one has a connection now, and has asked for more mail
        c.sink.one("before@dest.example")
        c.queue_empty()
        node = c.any_node()
        first.kill()
        # The scheduler has seen the connection close. It counts the lane as there until it has been silent for five seconds.
        before = unsent(node)
        wait_until(lambda: unsent(node) > before, 20, "a frame for it is refused")
        c.submit("after@dest.example")
        second.start()
        c.sink.one("after@dest.example")
    finally:
        c.close()


def unsent(node):
    return node.metrics().sum("postrider_bus_dropped_total", reason="no_route")
