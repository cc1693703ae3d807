"""Mail through sources that are warming up."""


def sent(b, address, domain=""):
    return [t for t in b.sink.all() if t.session.peer[0] == address and t.rcpts[0].endswith(domain)]


def submit(b, n, domain, sender="s@src.example", prefix="u"):
    with b.smtp() as c:
        for i in range(n):
            c.message(sender, f"{prefix}{i}@{domain}", b"Subject: x\r\n\r\nx\r\n")
