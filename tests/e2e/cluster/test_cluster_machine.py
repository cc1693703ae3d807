"""A machine dies on which a leader and a deliverer ran. What the deliverer had was known only to that leader's gate."""
import time

import pytest

from harness.box import MX
from harness.cluster import Cluster
from harness.load import Load
from harness.sink import Slow
from harness.wait import wait_until

LIMIT, SOON = 20, 30
CONFIG = {"queue": {"shards": 1, "hold_time": "20s", "retry": ["1s"]}, "log": {"level": "info"},
          "limits": [{"destination": "*", "connections": LIMIT}]}


@pytest.fixture
def cluster(request):
    c = Cluster(request.node.name, CONFIG, deliverers=3)
    yield c
    c.close()


@pytest.mark.deadline(240)
def test_mail_goes_on(cluster):
    c = cluster
    for i in range(5):
        c.dns.mx(f"new{i}.example", (10, f"mx.new{i}.example", MX))
    c.sink.rules["eod"] = Slow(0.2)
    c.start()
    c.wait_spread()
    load = Load(c.address, sessions=8).start()

    def delivered(name):
        return c.admin(name).metrics().sum("postrider_deliveries_total")
    wait_until(lambda: all(delivered(d) > 20 for d in ("deliverer", "deliverer-2", "deliverer-3")), 60, "all three deliver")
    leader = c.wait_leaders()[0]
    c.kill(leader)
    c.kill("deliverer-2")
    begin = time.monotonic()
    load.stop()
    c.wait_leaders()
    # To domains that had no mail before, and to the one whose connections the dead deliverer had.
    rcpts = [f"a{i}@new{i}.example" for i in range(5)] + [f"b{i}@dest.example" for i in range(40)]
    for rcpt in rcpts:
        c.submit(rcpt)
    wait_until(lambda: all(map(c.sink.all, rcpts)), begin + SOON - time.monotonic(), "all new mail is delivered")
    assert c.sink.max_open <= LIMIT
