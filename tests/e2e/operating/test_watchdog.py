"""Mail that does not move for a minute is reported everywhere; mail that waits for a reason is not."""
import pytest

from harness.admin import TOKEN, TOKENS
from harness.browser import Browser, chromium
from harness.cli import Cli
from harness.ports import free_port
from harness.sink import Hang
from harness.wait import stays, wait_until

WEB = f"127.0.0.1:{free_port()}"
CONFIG = {
    "queue": {"shards": 1, "retry": ["1h"]},
    "admin": {"dashboard": WEB, "tokens": TOKENS},
    "limits": [{"destination": "rated.example", "rate": "1/h"}],
    "replies": [
        {
            "name": "enough",
            "match": "enough",
            "about": "source",
            "then": "wait",
            "for": "1h",
            "sample": "421 4.7.0 enough",
        }
    ],
    "sources": [{"name": "here", "ipv4": "127.0.0.1"}, {"name": "elsewhere", "ipv4": "192.0.2.7"}],
    "pools": [
        {"name": "default", "sources": ["here"]},
        {"name": "lost", "sources": ["elsewhere"], "senders": ["lost.example"]},
    ],
}
WITH_REASON = {
    "rated.example": {},
    "suspended.example": {},
    "slow.example": {"eod": Hang()},
    "angry.example": {"mail": "421 4.7.0 enough"},
}


@pytest.mark.deadline(240)
@pytest.mark.advances_clock
def test_stuck_mail_is_reported(box):
    box.start(config=CONFIG)
    cli = Cli(box)
    for domain, rules in WITH_REASON.items():
        box.dns.mx(domain, (10, f"mx.{domain}", box.new_sink(host=box.host(), rules=rules).host))
    cli.ok("dest", "suspend", "suspended.example")
    for domain in WITH_REASON:
        box.submit(f"first@{domain}")
    wait_until(lambda: box.log("deliverer").events("silence") or box.log("scheduler").events("silence"))
    for domain in WITH_REASON:
        box.submit(f"second@{domain}")
    stuck = box.submit("user@dest.example", sender="sender@lost.example")

    def problems():
        return [p for p in box.api.get("/api/v1/status")["problems"] if p["subject"] != "elsewhere"]  # the cause

    wait_until(problems, 90, poll=0.5)
    stays(lambda: [p["text"] for p in problems() if "dest.example from the source elsewhere is due" in p["text"]], 3)
    assert [p["kind"] for p in problems()] == ["mail_stuck"]
    assert box.api.metrics().sum("postrider_problems", kind="mail_stuck") == 1
    assert len(box.log("scheduler").wait("problem", kind="mail_stuck")) == 1
    assert "PROBLEM: scheduler" in cli.ok("status")
    assert "runbooks.md#mail-is-stuck" in cli.run("doctor").stdout
    if chromium() is not None:
        page = Browser(TOKEN)
        try:
            page.go(f"http://{WEB}/#/")
            page.wait("document.querySelector('#problem-list').textContent.includes('dest.example')")
            assert "Good" not in page.text("#strip") and "mail stuck" in page.text("#strip")
        finally:
            page.close()
    cli.ok("msg", "delete", stuck)
    wait_until(lambda: not problems())
    box.processes["deliverer"].kill()  # it would wait for the slow host
