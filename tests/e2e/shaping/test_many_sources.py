"""More sources than a destination allows connections: an idle connection gives way, and a login code does not wait for
a turn."""
from harness.sink import Slow
from harness.smtp import mail

SOURCES = [f"s{i}" for i in range(30)]
CONFIG = {
    "delivery": {"timeouts": {"idle": "10m"}},
    "limits": [{"destination": "*", "connections": 2}],
    "log": {"level": "info"},
    "sources": [{"name": name, "ipv4": f"127.0.7.{i + 1}"} for i, name in enumerate([*SOURCES, "codes"])],
    "pools": [{"name": "default", "sources": SOURCES}, {"name": "codes", "sources": ["codes"]}],
}


def submit(box, count, domain):
    with box.smtp() as client:
        for i in range(count):
            client.message("news@src.example", f"reader{i}@{domain}", mail())


def test_idle_connections_give_way(shared):
    submit(shared, 60, "dest.example")
    assert len({t.session.peer[0] for t in shared.sink.wait(n=60)}) > 10


def test_login_code_goes_before_waiting_sources(shared, mx, domain):
    sink = mx(shared, rules={"eod": Slow(0.5)})
    shared.dns.mx(domain, (10, f"mx.{domain}", sink.host))
    submit(shared, 120, domain)
    shared.submit(f"code@{domain}", mail(extra="X-Class: transactional\r\nX-Virtual-MTA: codes\r\n"))
    before = len(sink.all())
    code = sink.one(f"code@{domain}")
    assert sink.all().index(code) - before <= 20
    sink.rules = {}
    sink.wait(n=121)
