"""The mail log in Postfix's form, as pflogsumm reads it."""
import re
import shutil
import subprocess

import pytest

from harness.smtp import mail
from harness.wait import wait_until

CONFIG = {"log": {"format": "postfix", "level": "info"}, "queue": {"retry": ["1h"]}}


@pytest.mark.skipif(not shutil.which("pflogsumm"), reason="no pflogsumm")
def test_pflogsumm(shared):
    shared.dns.zone("null.example MX 0 .")
    shared.dns.mx("down.example", (10, "m.down.example", "127.0.0.3"))
    with shared.smtp() as c:
        for i in range(4):
            c.message("s@src.example", f"m{i}@dest.example", mail())
        c.message("s@src.example", ["a@dest.example", "b@dest.example", "c@dest.example"], mail())
        c.message("s@src.example", "x@null.example", mail())
        c.message("s@src.example", "x@down.example", mail())
    with shared.smtp(source="127.0.0.9") as c:
        c.expect("MAIL FROM:<s@far.example>", 250)
        assert c.cmd("RCPT TO:<x@victim.example>") == 550

    def totals():
        lines = [line for role in ("ingress", "deliverer") for line in shared.log(role).text().splitlines()]
        lines.sort(key=lambda line: line.split(" ")[0])
        r = subprocess.run(["/usr/sbin/pflogsumm"], input="\n".join(lines), capture_output=True, text=True, timeout=30)
        assert r.returncode == 0, r.stderr
        return {word: int(n) for n, word in re.findall(r"^ +(\d+) +(received|delivered|deferred|bounced|rejected|senders)\b", r.stdout, re.M)}

    # Delivered: 4, 3 recipients of one message, and the report of the bounce.
    want = {"received": 7, "delivered": 8, "deferred": 1, "bounced": 1, "rejected": 1, "senders": 1}
    wait_until(lambda: totals() == want, 60, lambda: f"{want}, not {totals()}", poll=0.5)
