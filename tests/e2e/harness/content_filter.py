"""A content filter that hands mail back."""

from .sink import DEFAULT_EXTENSIONS, Sink
from .smtp import Smtp


class Filter:
    """Marks mail and returns it, as its rules allow."""

    def __init__(self, back, port=0, **rules):
        self.back = back
        self.seen = []
        self.sink = Sink(
            host="127.0.0.1",
            port=port,
            name="filter.example",
            extensions=[
                *(e for e in DEFAULT_EXTENSIONS if e != "CHUNKING"),
                "XFORWARD NAME ADDR PROTO HELO IDENT SOURCE",
            ],
            rules={"eod": self.give_back, **rules},
        )
        self.port = self.sink.port

    def give_back(self, session, t):
        self.seen.append((t, dict(session.forwarded)))
        with Smtp(("127.0.0.1", self.back)) as c:
            forwarded = " ".join(f"{k}={v}" for k, v in session.forwarded.items())
            assert not forwarded or c.cmd(f"XFORWARD {forwarded}") == 250
            c.envelope(t.sender, t.rcpts)
            reply = c.data(b"X-Filtered: yes\r\n" + t.content)
            return f"{reply.code} 2.0.0 from MTA: {reply.code} {reply.text}"

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.sink.close()
