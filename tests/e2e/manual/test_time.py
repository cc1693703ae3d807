"""The barrier and the clock that the other tests rely on."""
import os
import socket
import time

import pytest
from harness import barrier, clock
from harness.cli import Cli

CONFIG = {"events": {"enabled": True}, "suppression": {"enabled": True},
          "ingress": {"restrictions": {"rcpt": [{"if": "greylist"}]}, "timeouts": {"command": "30s"}}}


def test_daemons_start_at_noon(shared):
    assert shared.log("scheduler").events("starting")[0]["time"].startswith(f"{clock.today()}T12:")


def test_lines_and_events_are_there_without_a_wait(shared, fresh):
    for i in range(5):
        id_ = shared.submit(f"{i}{fresh}")
        assert shared.log("ingress").events("accepted", id=id_)
        shared.sink.one(f"{i}{fresh}")
        assert [e["event"] for e in shared.api.get("/api/v1/log", recipient=f"{i}{fresh}")["events"]] == [
            "accepted",
            "delivered",
        ]


def test_a_note_is_on_the_disk_behind_the_barrier(shared):
    with shared.smtp(source="127.0.0.9") as c:
        assert c.cmd("MAIL FROM:<a@src.example>") == 250
        assert c.cmd("RCPT TO:<user@ours.example>").code // 100 == 4
    barrier.flush()
    shared.processes["ingress"].kill()  # it would tell the note again
    shared.restart("scheduler", kill=True)
    shared.start(["ingress"])
    assert len(Cli(shared).json("notes", "greylist/")) == 1


def test_the_barrier_fails_if_a_daemon_does_not_answer():
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as mute:
        mute.connect(os.environ["POSTRIDER_FLUSH_SOCKET"])
        with pytest.raises(barrier.Timeout, match="still waits"):
            barrier.flush(timeout=0.2)
    barrier.flush()


def test_the_suppression_list_has_read_the_log_behind_the_barrier(shared, domain, mx):
    sink = mx(shared, rules={"rcpt": "550 5.1.1 no such user"})
    shared.dns.mx(domain, (10, f"mx.{domain}", sink.host))
    shared.submit(f"gone@{domain}", sender="list@src.example")
    shared.sink.one("list@src.example")
    barrier.flush()
    assert [x["address"] for x in shared.api.get("/api/v1/suppressions")["suppressions"]] == [f"gone@{domain}"]


def test_timers_follow_the_clock(shared):
    with shared.smtp() as c:
        began, skipped = time.time(), clock.offsets.skipped_ns
        clock.advance(31)
        assert time.time() >= began + 31 and clock.offsets.skipped_ns > skipped
        c.sock.settimeout(5)
        assert c.reply() == 421
