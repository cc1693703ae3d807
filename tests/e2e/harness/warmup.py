"""Mail through sources that are warming up."""
import datetime

from .wait import wait_until


def today():
    """Not in the last minutes of a day, because the next one has another budget."""
    wait_until(lambda: datetime.datetime.now(datetime.UTC).time() < datetime.time(23, 56), 300, "another day")
    return datetime.datetime.now(datetime.UTC).date()


def sent(b, address, domain=""):
    return [t for t in b.sink.all() if t.session.peer[0] == address and t.rcpts[0].endswith(domain)]


def submit(b, n, domain, sender="s@src.example", prefix="u"):
    with b.smtp() as c:
        for i in range(n):
            c.message(sender, f"{prefix}{i}@{domain}", b"Subject: x\r\n\r\nx\r\n")
