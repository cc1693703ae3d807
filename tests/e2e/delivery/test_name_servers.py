"""Name servers that drop questions above a rate, or die."""

import contextlib
import itertools
import time

import pytest

from harness.box import MX
from harness.dns import Dns
from harness.wait import wait_until

CONFIG = {"log": {"level": "info"}, "queue": {"retry": ["1h"]}}


def new_domain(number, *servers):
    for server in servers:
        server.mx(f"d{number}.example", (10, f"mx.d{number}.example", MX))
    return f"user@d{number}.example"


def limit(server, per_second):
    answer, free_at = server.answer, 0

    def limited(data, protocol):
        nonlocal free_at
        now = time.monotonic()
        if free_at > now + 0.3:
            return None
        free_at = max(free_at, now) + 1 / per_second
        return answer(data, protocol)

    server.answer = limited


@pytest.mark.deadline(240)
def test_lost_questions_cost_no_attempt(box):
    recipients = [new_domain(i, box.dns) for i in range(400)]
    limit(box.dns, 50)
    box.start(config=CONFIG)
    for i in range(0, len(recipients), 100):
        box.submit(recipients[i : i + 100])
    box.sink.wait(n=len(recipients), timeout=180)
    assert not box.log("deliverer").events(status="deferred")


@pytest.mark.deadline(240)
def test_dead_first_server_is_named_and_comes_back(box):
    numbers = itertools.count()
    with contextlib.closing(Dns()) as second:
        box.start(config={**CONFIG, "delivery": {"dns": {"servers": [box.dns.address, second.address]}}})

        def second_is_asked():
            recipient = new_domain(next(numbers), box.dns, second)
            box.submit(recipient)
            box.sink.one(recipient)
            return second.asked(recipient.partition("@")[2])

        assert not second_is_asked()
        box.dns.answer = lambda data, protocol: None
        log = box.log("deliverer")
        wait_until(lambda: second_is_asked() and log.events("problem", kind="name_server_down"), 60, poll=1)
        del box.dns.answer
        wait_until(lambda: not second_is_asked(), 120, "the first server is enough again", poll=0.5)
