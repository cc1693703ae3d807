"""After an outage, only the mail that has waited through it gets more time."""

from harness.box import Box
from harness.wait import wait_until


def test_new_mail_expires_in_time():
    box = Box("expiry_after_restart", {"queue": {"shards": 1, "retry": ["1s"], "delay_warning": "0s"}})
    box.sink.rules["rcpt"] = lambda session, address: "450 4.2.1 busy" if "@dest." in address else None
    try:
        box.start()
        old = box.submit("old@dest.example")
        box.write_config({"queue": {"lifetime": "2s"}})
        box.restart("scheduler")
        wait_until(lambda: box.submit("new@dest.example"), 30, "mail is accepted again")
        assert b"new@dest.example" in box.sink.one("sender@src.example").content
        assert old in [m["id"] for m in box.messages()]
    finally:
        box.close()
