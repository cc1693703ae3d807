"""The milters that people have, as Debian has them, with real mail: rspamd, opendkim, opendmarc, clamav-milter, spamass-milter."""
import os
import re
import subprocess

import dkim
import pytest
import yaml

from harness.box import ROOT
from harness.filters import Clamav, Opendkim, Opendmarc, Rspamd, Spamass
from harness.smtp import Smtp
from harness.wait import wait_until

from harness.milter_talk import header_of, send, start, talk
from harness.neighbours import needed

pytestmark = [pytest.mark.machine_time, pytest.mark.deadline(240)]
MAIL = b"Date: Mon, 07 Dec 2026 10:00:00 +0000\r\nFrom: a@src.example\r\nTo: b@dest.example\r\nMessage-ID: <1@src.example>\r\nSubject: hi\r\n\r\n%s\r\n"


def key(directory):
    """A key for signatures, and its record."""
    path = os.path.join(directory, "key.pem")
    subprocess.run(["openssl", "genrsa", "-out", path, "2048"], check=True, capture_output=True)
    public = subprocess.run(["openssl", "rsa", "-in", path, "-pubout", "-outform", "DER"], check=True, capture_output=True).stdout
    import base64
    return path, "v=DKIM1; k=rsa; p=" + base64.b64encode(public).decode()


def test_rspamd(box):
    needed(Rspamd)
    with Rspamd() as r:
        start(box, r)
        assert send(box, content=MAIL % b"hello") == 250
        assert send(box, content=MAIL % Rspamd.MARK.encode(), rcpts=("spam@dest.example",)) == 250
        assert str(send(box, content=MAIL % Rspamd.REJECT.encode())).startswith("554 5.7.1 Gtube pattern")
        assert not [h for h in header_of(box.sink.one("a@dest.example")) if h.startswith("X-Spam")]
        assert "X-Spam: Yes" in header_of(box.sink.one("spam@dest.example"))
        with Smtp(("127.0.0.1", box.listen_port)) as c:  # several in a connection, and large
            for n in range(3):
                assert talk(c, content=MAIL % (b"x" * 70 + b"\r\n" + b"y" * 70 + b"\r\n") * (1 + 4000 * n)) == 250


def test_opendkim_signs(box, tmp_path):
    needed(Opendkim)
    path, record = key(tmp_path)
    with Opendkim(f"Mode s\nCanonicalization simple/simple\nDomain src.example\nSelector s1\nKeyFile {path}\n"
                  "InternalHosts 127.0.0.1\nOversignHeaders From") as o:
        start(box, o)
        for n in range(2):
            assert send(box, content=MAIL % b"hello" + b"more\r\n" * n * 60000) == 250
        for t in box.sink.wait("a@dest.example", 2):
            assert t.content.startswith(b"DKIM-Signature:")
            assert dkim.verify(t.content, dnsfunc=lambda name, **_: record.encode())


def test_opendkim_verifies_for_opendmarc(box, tmp_path):
    """The second one reads what the first one has written into the header."""
    needed(Opendkim)
    needed(Opendmarc)
    path, record = key(tmp_path)
    text = " ".join(f'"{part}"' for part in re.findall(".{1,200}", record))
    zones = f's1._domainkey.src.example TXT {text}\n_dmarc.src.example TXT "v=DMARC1; p=reject"'
    signed = MAIL % b"hello"
    with open(path, "rb") as f:
        signed = dkim.sign(signed, b"s1", b"src.example", f.read()) + signed
    with Opendkim("Mode v\nAuthservID mx.test.example\nInternalHosts 192.0.2.99\nNameservers 127.0.0.1", zones=zones) as verifier, \
            Opendmarc(zones=zones) as judge:
        start(box, verifier, judge)
        assert send(box, content=signed) == 250
        fields = "\n".join(header_of(box.sink.one("a@dest.example")))
        assert "dkim=pass" in fields and "dmarc=pass" in fields
        assert str(send(box, content=MAIL % b"forged")).startswith("550 5.7.1")


def printed(heading):
    """Blocks of that section of docs/receive/milters.md: (language, text)."""
    with open(f"{ROOT}/docs/receive/milters.md", encoding="utf-8") as f:
        section = f.read().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(r"^```(\w*)\n(.*?)^```", section, re.M | re.S)


def test_manual_rspamd(box):
    """As it is printed, but for the address."""
    needed(Rspamd)
    _, settings = printed("rspamd")[0]
    with Rspamd() as r:
        box.start(config=yaml.safe_load(settings.replace("inet:127.0.0.1:11332", r.address)))
        assert str(send(box, content=MAIL % Rspamd.REJECT.encode())).startswith("554 5.7.1 Gtube pattern")


def test_manual_opendkim(box, tmp_path):
    """As it is printed, but for the folders."""
    needed(Opendkim)
    (_, theirs), (_, ours) = printed("OpenDKIM")
    path, record = key(tmp_path)
    theirs = theirs.replace("/run/opendkim/opendkim.sock", "@DIR@/milter").replace("/etc/dkimkeys/2026-11.private", path)
    with Opendkim(theirs) as o:
        box.start(config=yaml.safe_load(ours.replace("/run/opendkim/opendkim.sock", o.path)))
        assert send(box, content=MAIL.replace(b"src.example", b"example.com") % b"hello") == 250
        assert dkim.verify(box.sink.one("a@dest.example").content, dnsfunc=lambda name, **_: record.encode())


def test_clamav(box):
    needed(Clamav)
    with Clamav() as v:
        start(box, v)
        assert send(box, content=MAIL % b"hello") == 250
        assert any(h.startswith("X-Virus-Status: Clean") for h in header_of(box.sink.one("a@dest.example")))
        assert send(box, content=MAIL % v.VIRUS).code == 550
        wait_until(lambda: "rule=milter:m0" in box.log("ingress").text(), 10, "the refusal in the log")


def test_spamassassin(box):
    needed(Spamass)
    with Spamass() as s:
        start(box, s)
        assert send(box, content=MAIL % b"hello") == 250
        assert any(h.startswith("X-Spam-Status: No") for h in header_of(box.sink.one("a@dest.example")))
        assert send(box, content=MAIL % b"postrider-test-spam") == 550
