"""Mail by SMTP and `sendmail`."""
import base64
import os
import re
import shutil

from .. import KB, MB
from ..clients import SENDER, Session, header, in_parallel, message, readers, send_by_smtp, wire
from ..world import STRANGER


def timed_sending(s, messages, unit_bytes=0, **how):
    """The unit is a recipient."""
    count = sum(len(recipients) for recipients, _ in messages)
    return s.timed(count, lambda: send_by_smtp(messages, **how), mail=count, unit_bytes=unit_bytes)


def letters(s, size, count=1000, **how):
    return timed_sending(s, [([to], message(to, size)) for to in readers(s.scaled(count))], size, **how)


def with_credential(s, size):
    """A connection and a login for each message."""
    return letters(s, size, 300, keep=False, login=("mailgun", s.secret()))


def with_users_file(s, size):
    users, password = s.folder / "users", "an invented password"
    s.command("passwd", "set", "--file", users, SENDER, stdin=s.write("password", password + "\n"))
    shutil.chown(users, "nobody")
    s.configure(ingress={"auth": {"users": str(users)}})
    with Session((SENDER, password)):  # a password is hashed only at the first login
        pass
    return letters(s, size, 300, keep=False, login=(SENDER, password))


def sendmail(s, size):
    def send(_, file):
        s.command("sendmail", "-t", "-i", "-f", SENDER, stdin=file)

    files = [s.write(f"message{i}", message(to, size)) for i, to in enumerate(readers(s.scaled(80)))]
    return s.timed(len(files), lambda: in_parallel(files, send, clients=2), mail=len(files), unit_bytes=size)


def many_recipients(s, count):
    content = message("list@example.com", 6 * KB, "")
    return timed_sending(s, [(readers(count), content) for _ in range(max(1, s.scaled(2000) // count))], clients=1)


def attached_files(s, size):
    """A recipient and a file for each message. The size is the file's in base64."""
    return [(to, os.urandom(size * 57 // 78)) for to in readers(max(2, s.scaled(40 * MB) // size))]


def attachment(s, size):
    def encoded(to, file):
        fields = header(to, "application/pdf", "Content-Transfer-Encoding: base64\n")
        return wire(fields + base64.encodebytes(file).decode())

    messages = [([to], encoded(to, file)) for to, file in attached_files(s, size)]
    return s.timed(len(messages) * size / MB, lambda: send_by_smtp(messages, 1), mail=len(messages), unit_bytes=MB)


def inbound(s, size):
    """Signed mail from an untrusted client for a relay domain. A first delivery gives it this server's signature."""

    def relayed(content, **how):
        with s.world.keeping() as kept, s.delivering(1):
            send_by_smtp([([to], content)], **how)
        return kept[0][1].encode("latin-1")

    (to,) = readers(1)
    with s.world.publishing(b"".join(re.findall(rb'"([^"]*)"', s.command("dkim", "dns")))):
        signed = relayed(message(to, size))
        checked = relayed(signed, source=STRANGER)
        assert (b"dkim=pass" in checked) == ("mailauth" in s.settings["ingress"]), checked[:1000]
        return timed_sending(s, [([to], signed) for to in readers(s.scaled(1000))], size, source=STRANGER)
