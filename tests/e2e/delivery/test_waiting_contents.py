"""Mail of ordinary size that waits for its hosts takes no memory from the rest."""
import resource
import threading

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.sink import Hold
from harness.wait import wait_until

PER_MESSAGE = 50  # domains


def large(n):
    return f"From: sender@src.example\r\nSubject: {n}\r\n\r\n".encode() + f"{n:078}\r\n".encode() * 3000


@pytest.fixture
def one_lane(request):
    files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(files[0], 4096), files[1]))  # the sink has a connection for each domain
    b = Box(request.node.name, {"queue": {"shards": 1, "compression": False}, "delivery": {"threads": 1}, "log": {"level": "info"}})
    b.start()
    yield b
    b.close()
    resource.setrlimit(resource.RLIMIT_NOFILE, files)


def metric(box, name):
    return box.admin("deliverer").metrics().sum(f"postrider_delivery_{name}")


def send(box, host, n, domains):
    names = [f"d{i}.m{n}.example" for i in range(domains)]
    for name in names:
        box.dns.mx(name, (10, f"mx.{name}", host.host))
    box.submit([f"u@{name}" for name in names], large(n))


def assert_all_arrive(box, host, count):
    wait_until(lambda: len(host.all()) >= count, 120, "all mail has come")
    box.queue_empty()
    assert len({t.rcpts[0] for t in host.all()}) == len(host.all()) == count
    for t in host.all():
        assert t.content.endswith(large(int(t.rcpts[0].split(".")[1][1:]))), t.rcpts
    assert {line["attempt"] for line in box.log("deliverer").wait("delivery", count)} == {"1"}


@pytest.mark.deadline(300)
def test_more_waits_than_a_lane_holds(one_lane, mx):
    """288 MB wait for a greeting. Other mail passes, and what was dropped for it is fetched again."""
    box, greet, messages = one_lane, threading.Event(), 24
    slow, quick = mx(box, rules={"connect": Hold(greet)}), mx(box)
    for n in range(messages):
        send(box, slow, n, PER_MESSAGE)
        wait_until(lambda n=n: slow.open == (n + 1) * PER_MESSAGE, 30, "each domain has its connection")
    send(box, quick, messages, 1)
    quick.one(f"u@d0.m{messages}.example", timeout=30)
    assert metric(box, "body_chunks_total") == 0
    greet.set()
    assert_all_arrive(box, slow, messages * PER_MESSAGE)
    assert metric(box, "body_chunks_total") > 0


def test_many_jobs_at_once_go_without_contents(one_lane, mx):
    """They are 96 MB, which the lane could have kept."""
    box, domains = one_lane, 400
    box.write_config({"memory": "64MiB"})  # then a few jobs fill a turn, however the credits arrive
    box.restart("scheduler")
    host = mx(box)
    Cli(box).ok("dest", "suspend", "*")
    send(box, host, 0, domains)
    Cli(box).ok("dest", "resume", "*")
    assert_all_arrive(box, host, domains)
    assert metric(box, "body_chunks_total") > 0
