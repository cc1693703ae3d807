"""SMTP dialogues with an ingress that has milters."""
from .smtp import Smtp

MAIL = b"Subject: one\r\nSubject: two\r\nX-Long: a\r\n\tb\r\n\r\nhello\r\nworld\r\n"


def start(box, *milters, config=None, **settings):
    entries = [
        {"name": f"m{i}", "address": m if isinstance(m, str) else m.address, **settings} for i, m in enumerate(milters)
    ]
    main = {"name": "main", "address": f"127.0.0.1:{box.listen_port}", "complete_headers": "never"}
    box.start(config={"ingress": {"milters": entries, "listeners": [main], **(config or {})}})


def talk(c, content=MAIL, rcpts=("a@dest.example",), mail="s@src.example"):
    """The reply that refuses a message, or else the last one."""
    r = c.cmd(f"MAIL FROM:<{mail}>")
    for rcpt in rcpts:
        r = c.cmd(f"RCPT TO:<{rcpt}>") if r == 250 else r
    r = c.cmd("DATA") if r == 250 else r
    if r != 354:
        return r
    c.send(content + b".\r\n")
    return c.reply()


def send(box, **kw):
    with Smtp(("127.0.0.1", box.listen_port), timeout=60) as c:
        return talk(c, **kw)


def header_of(t):
    """Fields of the message as it arrived, our Received field and folding left out."""
    fields = t.content.split(b"\r\n\r\n", 1)[0].replace(b"\r\n\t", b" ").replace(b"\r\n ", b" ").split(b"\r\n")
    return [f.decode() for f in fields if not f.startswith(b"Received:")]
