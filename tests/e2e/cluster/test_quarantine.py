"""A message that ends a process each time it is handled is set aside, and all other mail goes on: planted with common/base/plant.h."""
import pytest

from harness.box import Background
from harness.smtp import mail
from harness.wait import wait_until

BAD = "poison@src.example"


def revive(box, role, until, lives=12):
    """Restarts the process after each crash, as a supervisor does, until the condition holds."""
    process = box.processes[role]
    for _ in range(lives):
        wait_until(lambda: not process.running() or until(), 60, f"{role} ends, or goes on")
        if process.running():
            return
        process.start()
    raise AssertionError(f"{role} ended {lives} times")


def serves(box, role):
    try:
        return box.admin(role).status_of("/readyz") == 200
    except OSError:
        return False


@pytest.fixture
def planted(box, monkeypatch):
    """A box with a message that crashes the process at one place (common/base/plant.h)."""
    def start(place, **kw):
        monkeypatch.setenv("POSTRIDER_PLANT", f"{place}:{BAD}")
        box.start(**kw)
        return box
    return start


def goes_on(box, rcpt="good@dest.example"):
    box.wait_ready()  # the ingress, too, has found the shards again
    box.submit(rcpt)
    box.sink.wait(rcpt, timeout=60)


def hand_over(box):
    """Sends the content and returns the reply, whatever it is."""
    with box.smtp(timeout=120) as c:
        c.envelope(BAD, ["user@dest.example"])
        return c.data(mail())


def test_a_command_that_ends_the_scheduler(planted):
    box = planted("apply", config={"ingress": {"timeouts": {"commit": "60s"}}})
    reply = Background(hand_over, box)
    revive(box, "scheduler", lambda: "command_set_aside" in box.log("scheduler").text() and serves(box, "scheduler"))
    assert reply.result().code >= 400  # nobody has it
    goes_on(box)
    box.restart("scheduler", kill=True)  # the log is applied once more
    goes_on(box, "again@dest.example")


def test_a_message_that_ends_the_scheduler(planted):
    box = planted("dispatch")
    hand_over(box)
    revive(box, "scheduler", lambda: "message_quarantined" in box.log("scheduler").text() and serves(box, "scheduler"))
    goes_on(box)
    wait_until(lambda: box.messages(state="held"), 30, "it is held")
    [message] = box.messages(state="held")
    assert "a scheduler ended" in message["quarantine"]
    assert box.api.get("/api/v1/status")["quarantined"] == 1
    box.api.post("/api/v1/actions", {"action": "delete", "ids": [message["id"]]})
    wait_until(lambda: box.api.get("/api/v1/status")["quarantined"] == 0, 30, "nothing is in quarantine")


def test_a_message_whose_report_ends_the_scheduler(planted):
    box = planted("report")
    refuses = box.new_sink(host=box.host(), port=box.smtp_port, rules={"rcpt": "550 5.1.1 unknown"})
    box.dns.mx("dead.example", (10, "mx.dead.example", refuses.host))
    box.submit("user@dead.example", sender=BAD)
    revive(box, "scheduler", lambda: "message_quarantined" in box.log("scheduler").text() and serves(box, "scheduler"))
    goes_on(box)
    wait_until(lambda: [m["sender"] for m in box.messages(state="held")] == [BAD], 30, "it is held")


def test_a_message_that_ends_the_ingress(planted):
    """Its client gets a temporary refusal; mail of other clients is accepted."""
    box = planted("ingress")
    for _ in range(3):
        with pytest.raises((OSError, EOFError, AssertionError)):
            with box.smtp() as c:
                c.envelope("sender@src.example", ["user@dest.example"])
                c.data(mail(extra=f"X-Planted: {BAD}\r\n"))
        wait_until(lambda: not box.processes["ingress"].running(), 30, "the ingress ends")
        box.processes["ingress"].start()
        box.wait_ready()
    with box.smtp() as c:
        c.expect("MAIL FROM:<sender@src.example>", 250)
        c.expect("RCPT TO:<user@dest.example>", 451)
    goes_on(box)


def test_a_message_that_ends_the_deliverer(planted):
    """Messages that were in delivery at the same time are not set aside."""
    box = planted("deliver", config={"queue": {"hold_time": "2s", "retry": ["1s"]}})
    for i in range(5):
        box.submit(f"beside-{i}@dest.example")
    box.submit("user@dest.example", sender=BAD)
    revive(box, "deliverer", lambda: "message_quarantined" in box.log("scheduler").text() and serves(box, "deliverer"))
    goes_on(box)
    wait_until(lambda: len(box.messages()) == 1, 60, "only the one stays")
    [message] = box.messages(state="held")
    assert message["sender"] == BAD and "the deliverer ended" in message["quarantine"]
