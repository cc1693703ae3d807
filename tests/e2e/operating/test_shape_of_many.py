"""queue shape with more domains than one would look at by hand."""
import pytest
from harness.box import Box
from harness.cli import Cli
from harness.ports import free_port
from harness.wait import wait_until


@pytest.fixture
def box(request):
    b = Box(request.module.__name__, {"queue": {"shards": 2, "retry": ["1h"]}, "routes": [{"domain": "*", "via": f"[127.0.0.1]:{free_port()}"}]})
    b.start()
    try:
        Cli(b).ok("dest", "suspend", "*")
        yield b
    finally:
        b.close()


def submit_to_domains(box, n):
    """One message for each hundred."""
    for first in range(0, n, 100):
        box.submit([f"u@d{i}.example" for i in range(first, first + 100)])


def aged(row):
    return sum(a["count"] for a in row["ages"])


def test_a_short_queue_is_read_whole(box):
    submit_to_domains(box, 1200)
    shape = box.api.get("/api/v1/shape", top=2000)
    assert shape["complete"]
    assert shape["all"]["total"] == aged(shape["all"]) == 1200 == len(shape["destinations"])
    assert "UNREAD" not in Cli(box).ok("queue", "shape")


def test_a_long_queue_shows_its_largest_domains(box):
    submit_to_domains(box, 7000)
    for domain, n in (("large.example", 9), ("second.example", 5)):  # last, where a look from the start would not reach
        for _ in range(n):
            box.submit(f"u@{domain}")
    wait_until(lambda: "unread" in box.api.get("/api/v1/shape")["all"])  # the shards tell their size once a second

    shape = box.api.get("/api/v1/shape", top=2)
    assert [(d["destination"], d["total"], aged(d), d.get("unread")) for d in shape["destinations"]] == [
        ("large.example", 9, 9, None), ("second.example", 5, 5, None)]
    assert (shape["all"]["total"], aged(shape["all"]), shape["all"]["unread"]) == (7014, 70 + 14, 7000 - 70)
    assert not shape["complete"]

    (hop,) = box.api.get("/api/v1/shape", by="destination")["destinations"]
    assert "127.0.0.1" in hop["destination"]
    assert hop["total"] == 7014 == aged(hop) + hop["unread"] and aged(hop) > 1000

    shown = Cli(box).run("queue", "shape", "--top", "1")
    head, total, large = (line.split() for line in shown.stdout.splitlines()[1:4])
    assert (head[-1], total[1], total[-1], large[:2], large[-1]) == ("UNREAD", "7014", "6930", ["large.example", "9"], "0")
    assert "UNREAD" in shown.stderr


def test_a_leader_that_still_counts_does_not_call_its_queue_empty(box):
    """It counts the domains in the order in which they came, also those that have no mail any more."""
    submit_to_domains(box, 30000)
    Cli(box).ok("msg", "delete", "--state", "ready", "--yes")
    box.submit("u@last.example")
    box.restart("scheduler")
    wait_until(lambda: box.api.get("/api/v1/shape")["all"]["total"] == 1)
    for _ in range(3):
        assert Cli(box).ok("queue", "shape", "--no-headers").split()[:2] == ["TOTAL", "1"]
