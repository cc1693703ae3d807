"""A delivery status notification, parsed."""
import email
import email.policy
from email.utils import parsedate_to_datetime


class Report:
    def __init__(self, transaction):
        assert transaction.sender == "" and len(transaction.rcpts) == 1
        self.raw = transaction.content
        # Our own Received is not on mail we make; parse what the recipient would.
        m = self.message = email.message_from_bytes(self.raw, policy=email.policy.default)
        assert not m.defects, m.defects
        assert m.get_content_type() == "multipart/report" and m.get_param("report-type") == "delivery-status"
        assert m["Auto-Submitted"] == "auto-replied" and m["From"] and m["Message-ID"] and m["Subject"]
        assert parsedate_to_datetime(m["Date"]).tzinfo is not None
        assert transaction.rcpts[0] in m["To"]
        parts = m.get_payload()
        assert 2 <= len(parts) <= 3 and not any(p.defects for p in [*parts, *parts[1].walk()])
        assert parts[0].get_content_type() == "text/plain"
        assert parts[1].get_content_type() in ("message/delivery-status", "message/global-delivery-status")
        self.text = parts[0].get_content()
        blocks = parts[1].get_payload()
        self.fields, self.rcpts = blocks[0], blocks[1:]
        assert self.fields["Reporting-MTA"] == "dns; mx.test.example"
        assert parsedate_to_datetime(self.fields["Arrival-Date"])
        self.returned = parts[2] if len(parts) == 3 else None

    def rcpt(self, address):
        found = [r for r in self.rcpts if r["Final-Recipient"].split(";")[1].strip() == address]
        assert len(found) == 1, [r["Final-Recipient"] for r in self.rcpts]
        return found[0]
