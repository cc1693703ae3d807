"""Hosts that take a connection and say nothing."""
import pytest

from harness.box import Box
from harness.sink import Hang
from harness.wait import wait_until

DOMAINS = 8


@pytest.fixture(scope="module")
def one_thread(request):
    b = Box(request.module.__name__, {
        "queue": {"retry": ["1s"] * 20, "retry_jitter": "0%", "delay_warning": "0s"},
        "delivery": {"threads": 1, "timeouts": {"connect": "2s", "greeting": "1s"}}})
    b.start()
    yield b
    b.close()


def test_one_connection_tries_for_all_domains(one_thread, mx):
    """Once a host was silent, only one connection at a time asks it again, however many domains it serves; when it answers, all mail goes."""
    box = one_thread
    host = mx(box, rules={"connect": Hang()})
    domains = [f"d{i}.silent.example" for i in range(DOMAINS)]
    for d in domains:
        box.dns.mx(d, (10, f"mx.{d}", host.host))  # with one name, they would be one destination

    def tried(id_):
        return box.api.get(f"/api/v1/messages/{id_}")["attempts"]

    first = box.submit(f"first@{domains[0]}")
    wait_until(lambda: tried(first) >= 1, 20, "the host is known as silent")
    host.max_open = 0
    ids = [box.submit(f"u@{d}") for d in domains]
    wait_until(lambda: all(tried(i) >= 2 for i in ids), 40, "every message was tried twice")
    assert host.max_open == 1
    host.rules.clear()
    for d in domains:
        host.one(f"u@{d}", timeout=30)
