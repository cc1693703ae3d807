"""Sources behind proxies: Dante, microsocks and HAProxy as people run them, and proxies that fail. The addresses that the sources have
(203.0.113.0/24) are nobody's here, so what the sink sees is the proxy's doing."""
import os
import shutil
from contextlib import ExitStack, closing

import pytest

from harness import tls
from harness.box import SIGHUP, Box
from harness.cli import Cli
from harness.egress import Talker, dante, haproxy, microsocks
from harness.ports import free_port
from harness.reload import reload
from harness.wait import wait_until

PASSWORD = "not-to-be-seen-anywhere"
QUEUE = {"retry": ["1s"], "retry_jitter": "0%", "delay_warning": "0s"}
OPEN = b"\5\0", b"\5\0\0\1\0\0\0\0\0\0"
HAS_DANTE = bool(shutil.which("danted"))
needs_dante = pytest.mark.skipif(not HAS_DANTE, reason="Dante is not installed (Debian 13 has none)")


def at(address):
    return f"{address[0]}:{address[1]}"


def source(name, proxy, ipv4="203.0.113.1", **more):
    return {"name": name, "ipv4": ipv4, "ehlo": f"{name}.test.example", "proxy": proxy, **more}


def pools(sources):
    """Mail from NAME.example uses the source NAME."""
    return [{"name": s["name"], "sources": [s["name"]], "senders": [s["name"] + ".example"]} for s in sources]


@pytest.fixture(scope="module")
def through(request):
    b = Box(request.module.__name__)
    with ExitStack() as stack:
        stack.enter_context(closing(b))

        def run(start, *args):
            return stack.enter_context(closing(start(*args))).address
        micro, plain = run(microsocks, "127.0.7.3", ("mail", PASSWORD)), run(microsocks)
        dante_port = run(dante, "127.0.7.1", "127.0.7.2", b.smtp_port)[1] if HAS_DANTE else free_port()
        ha = {"protocol": "proxy_v2", "address": at(run(haproxy, "127.0.7.4", "127.0.7.5", "::1", b.smtp_port))}
        secret = os.path.join(b.dir, "proxy.password")
        with open(secret, "w", encoding="utf-8") as f:
            f.write(PASSWORD + "\n")
        b.dns.zone("proxy.test.example A 127.0.0.1")
        sources = [
            source("dante1", {"address": f"127.0.7.1:{dante_port}"}, "127.0.7.1"), source("dante2", {"address": f"127.0.7.2:{dante_port}"}),
            source("micro", {"address": f"proxy.test.example:{micro[1]}", "login": "mail", "password": "file:" + secret}),
            source("plain", {"address": at(plain)}, ipv6="2001:db8::1"),
            source("ha4", ha, "203.0.113.4"), source("ha5", ha, "203.0.113.5"), source("ha6", ha, None, ipv6="2001:db8::11"),
        ]
        b.start(config={"queue": QUEUE, "sources": [{k: v for k, v in s.items() if v is not None} for s in sources], "pools": pools(sources),
                        "delivery": {"tls_policies": [{"destination": ".enc.example", "mode": "required"}]}})
        yield b


@pytest.mark.parametrize("name, address", [pytest.param("dante1", "127.0.7.1", marks=needs_dante),
                                           pytest.param("dante2", "127.0.7.2", marks=needs_dante), ("micro", "127.0.7.3"),
                                           ("ha4", "127.0.7.4"), ("ha5", "127.0.7.5")])
def test_mail_leaves_from_the_proxy(through, name, address, fresh):
    id_ = through.submit(fresh, sender=f"x@{name}.example")
    t = through.sink.one(fresh)
    assert (t.session.peer[0], t.session.helo) == (address, f"{name}.test.example")
    line = through.log("deliverer").wait("delivery", id=id_, status="delivered")[0]
    told = {"dante1": address, "dante2": address, "ha4": "203.0.113.4", "ha5": "203.0.113.5"}.get(name, "203.0.113.1")
    assert line["source"] == name and line["local"] == told and line["proxy"].startswith("proxy_v2 " if name[:2] == "ha" else "socks5 "), line


@pytest.mark.parametrize("name", ["plain", "ha6"])
def test_ipv6(through, mx, name, domain):
    s = mx(through, host="::1")
    through.dns.mx(domain, (10, "mx." + domain, "::1"))
    through.submit("a@" + domain, sender=f"x@{name}.example")
    assert s.one("a@" + domain).session.peer[0] == "::1"


@pytest.mark.parametrize("name", ["micro", "ha4"])
def test_tls_inside(through, mx, name):
    domain = f"{name}.enc.example"
    s = mx(through, tls=tls.server_context(*tls.make(through.dir, "mx." + domain)))
    through.dns.mx(domain, (10, "mx." + domain, s.host))
    through.submit("a@" + domain, sender=f"x@{name}.example")
    assert s.one("a@" + domain).session.tls


@pytest.mark.parametrize("name", [pytest.param("dante1", marks=needs_dante), "ha4"])
def test_other_exchangers_are_tried(through, mx, name, domain):
    """A host that the proxy cannot reach counts as a failed host, and the next one is tried without a wait."""
    s = mx(through)
    through.dns.mx(domain, *[(i, f"mx{i}.{domain}", through.host()) for i in (1, 2, 3)], (10, "mx." + domain, s.host))
    id_ = through.submit("a@" + domain, sender=f"x@{name}.example")
    s.one("a@" + domain)
    assert through.log("deliverer").wait("delivery", id=id_)[0]["attempt"] in (1, "1")
    assert not through.log("deliverer").events("proxy_failed")


@needs_dante
def test_refused_by_the_host(through, domain):
    through.dns.mx(domain, (10, "mx." + domain, through.host()))
    id_ = through.submit("a@" + domain, sender="x@dante1.example")
    line = through.log("deliverer").wait("delivery", id=id_, status="deferred")[0]
    assert "through socks5 127.0.7.1" in line["reply"] and line["reply"].endswith("connection refused"), line
    assert line["enh"] == "4.4.1"


@needs_dante
def test_what_people_see(through):
    """Operators see the proxy's address but never its password, and a warning if it sends from another address than the source's."""
    shown = Cli(through).ok("sources")
    assert "203.0.113.4 through proxy_v2 127.0.0.1:" in shown, shown
    assert "through socks5 proxy.test.example:" in Cli(through).run("explain", "--from", "x@micro.example", "--to", "a@dest.example").stdout
    through.submit("odd@dest.example", sender="x@dante2.example")
    assert through.log("deliverer").wait("proxy_address", source="dante2")[0]["local"] == "127.0.7.2"
    assert not through.log("deliverer").events("proxy_address", source="dante1")
    texts = [through.log(role).text() for role in ("ingress", "scheduler", "deliverer")]
    texts += [Cli(through).ok("config", "show"), str(through.api.get("/api/v1/sources"))]
    assert not any(PASSWORD in t for t in texts)


# ---- proxies that fail


def test_down_and_back(box):
    """Mail is deferred with a reply that names the proxy. Other sources of the pool take over, until the proxy works again."""
    port = free_port()
    box.start(config={"queue": QUEUE, "sources": [source("far", {"address": f"127.0.0.1:{port}"}), {"name": "near", "ipv4": "127.0.7.9"}],
                      "pools": [{"name": "default", "sources": ["far", "near"]}, {"name": "only", "sources": ["far"], "senders": ["only.example"]}]})
    waiting = box.submit("waits@dest.example", sender="x@only.example")
    line = box.log("deliverer").wait("delivery", id=waiting)[0]
    assert line["status"] == "deferred" and line["enh"] == "4.4.0", line
    assert line["reply"] == f"the proxy of our source far (socks5 127.0.0.1:{port}): connection refused"
    with box.smtp() as c:
        for i in range(20):
            c.message("s@src.example", f"u{i}@dest.example", b"Subject: x\r\n\r\nx\r\n")
    wait_until(lambda: len(box.sink.all()) == 20, 90, "all that may leave from elsewhere")
    assert {t.session.peer[0] for t in box.sink.all()} == {"127.0.7.9"}
    shown = wait_until(lambda: (r := Cli(box).run("sources")).returncode == 5 and r, 60, "nobody has the source")
    assert "no deliverer reaches the proxy" in shown.stdout
    assert box.api.get("/api/v1/destinations/dest.example")["why"] == "No deliverer reaches the proxy of the source far (`postrider sources`)."
    box.processes["deliverer"].signal(SIGHUP)  # while it is being tried
    assert box.admin("deliverer").metrics().sum("postrider_delivery_connects_total", result="proxy") > 0
    # Nothing is held against the destination.
    assert {d["state"] for d in box.api.get("/api/v1/destinations")} == {"normal"}
    with closing(microsocks("127.0.7.8", port=port)):
        assert box.sink.one("waits@dest.example", timeout=60).session.peer[0] == "127.0.7.8"
    assert box.log("deliverer").wait("proxy_back", source="far")


def test_a_proxy_that_is_down_stays_a_problem_after_a_reload(box):
    def is_a_problem():
        return box.admin("deliverer").metrics().sum("postrider_problems", kind="server_failing") == 1
    address = f"127.0.0.1:{free_port()}"
    config = {"sources": [source("far", {"address": address})], "pools": [{"name": "default", "sources": ["far"]}],
              "delivery": {"threads": 1}}
    box.start(config=config)
    box.submit("waits@dest.example")
    wait_until(is_a_problem, 30, "the problem")
    reload(box, config)
    wait_until(is_a_problem, 60, "the problem after the reload", advance=True)
    assert {line["text"] for line in box.log("deliverer").events("problem", kind="server_failing")} == {
        f"The proxy socks5 {address} fails: connection refused"}


def test_one_message_finds_out(box):
    """Several connections are opened to a dead proxy at once: only one message loses an attempt, not one per connection."""
    box.start(config={"queue": {**QUEUE, "retry": ["1h"]}, "delivery": {"threads": 1}, "pools": [{"name": "default", "sources": ["far"]}],
                      "sources": [source("far", {"address": f"127.0.0.1:{free_port()}"})]})
    with box.smtp() as c:
        for i in range(100):
            c.message("s@src.example", f"u{i}@dest.example", b"Subject: x\r\n\r\nx\r\n")
    log = box.log("deliverer")
    log.wait("proxy_failed")
    wait_until(lambda: box.api.get("/api/v1/destinations/dest.example")["ready"] >= 99, 30, "all but one could go at once")
    assert len(log.wait("delivery", status="deferred")) == 1


CONNECT_S = 2


@pytest.fixture(scope="module")
def failing(request):
    b = Box("failing")
    sink = ("127.0.0.2", b.smtp_port)
    b.talkers = {
        "garbage": Talker([b"HTTP/1.1 400 Bad Request\r\n\r\n"]), "silent": Talker([]), "half": Talker([b"\5\0", b"\5\0\0"]),
        "wants": Talker([b"\5\xff"]), "slow": Talker(OPEN, then=sink),
        "late": Talker([OPEN[0], CONNECT_S * 0.6, b"\5\5"], [OPEN[0], CONNECT_S * 0.6, OPEN[1]], then=sink)}
    with ExitStack() as stack:
        stack.enter_context(closing(b))
        for t in b.talkers.values():
            stack.enter_context(closing(t))
        micro = stack.enter_context(closing(microsocks(login=("mail", "right"))))
        sources = [source(n, {"address": at(t.address)}) for n, t in b.talkers.items()]
        sources.append(source("wrong", {"address": at(micro.address), "login": "mail", "password": PASSWORD}))
        sources.append(source("mixed", {"address": at(micro.address), "protocol": "proxy_v2"}))
        b.start(config={"queue": {**QUEUE, "retry": ["1h"]}, "sources": sources, "pools": pools(sources),
                        "delivery": {"timeouts": {"connect": f"{CONNECT_S}s"}}})
        yield b


@pytest.mark.parametrize("name, said, down", [
    ("garbage", "no SOCKS5 proxy is there", True), ("silent", "no answer in time", True), ("wants", "the proxy wants a login", True),
    ("wrong", "the proxy refused the login", True), ("half", "timed out", False)])
def test_failures(failing, name, said, down, fresh):
    id_ = failing.submit(fresh, sender=f"x@{name}.example")
    line = failing.log("deliverer").wait("delivery", id=id_)[0]
    assert line["status"] == "deferred" and line["reply"].endswith(said), line
    # One that fails before it was asked for a connection is not used; later on it is about the destination.
    assert bool(failing.log("deliverer").events("proxy_failed", source=name)) == down
    assert PASSWORD not in failing.log("deliverer").text()


def test_octet_by_octet(failing, fresh):
    failing.submit(fresh, sender="x@slow.example")
    failing.sink.one(fresh)
    assert failing.talkers["slow"].heard[0] == b"\5\1\0" and failing.talkers["slow"].heard[1][:4] == b"\5\1\0\1"


def test_each_address_has_its_own_time(failing, domain):
    """The first address refuses late and the second answers late: together they take longer than the timeout for one."""
    failing.dns.mx(domain, (10, "mx1." + domain, failing.host()), (20, "mx2." + domain, "127.0.0.2"))
    id_ = failing.submit("a@" + domain, sender="x@late.example")
    failing.sink.one("a@" + domain)
    assert failing.log("deliverer").wait("delivery", id=id_)[0]["status"] == "delivered"


def test_a_proxy_that_wants_no_header(failing, domain):
    """The proxy hangs up, which a host could do too. If this happens at one host after another, the log points to the proxy."""
    log = failing.log("deliverer")
    for i in (1, 2, 3):
        assert not log.events("proxy_hangs_up")
        failing.dns.mx(f"{i}.{domain}", (10, f"mx{i}.{domain}", f"127.0.9.{i}"))
        id_ = failing.submit(f"a@{i}.{domain}", sender="x@mixed.example")
        assert log.wait("delivery", id=id_)[0]["reply"].endswith("closed before the greeting")
    assert log.wait("proxy_hangs_up", source="mixed")
