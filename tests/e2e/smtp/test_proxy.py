"""Behind a load balancer: the PROXY protocol is accepted from listed addresses only."""
import re
import socket
import ssl
import struct

import pytest

from harness import tls
from harness.box import Box
from harness.haproxy import Haproxy
from harness.ports import free_port
from harness.smtp import Smtp, insecure, mail
from harness.wait import wait_until

BALANCER = "127.0.0.1"  # where HAProxy, and the tests when they play it, come from
V2 = b"\r\n\r\n\0\r\nQUIT\n"


@pytest.fixture(scope="module")
def behind(request):
    b = Box("proxy")
    cert, key = tls.make(b.dir)
    b.smtps, b.plain = free_port(), free_port()
    files = {"certificate": cert, "key": key}
    b.start(config={"ingress": {"trusted_networks": ["127.0.0.9/32", "::1/128", "192.0.2.7/32", "2001:db8::7/128"], "listeners": [
        {"name": "main", "address": f"127.0.0.1:{b.listen_port}", "tls": files, "proxy_networks": [BALANCER + "/32"]},
        {"name": "smtps", "address": f"127.0.0.1:{b.smtps}", "tls": {**files, "mode": "implicit"}, "proxy_networks": [BALANCER + "/32"]},
        {"name": "plain", "address": f"127.0.0.1:{b.plain}"},
    ]}})
    yield b
    b.close()


@pytest.fixture(scope="module")
def haproxy(behind):
    h = Haproxy(v1=(behind.listen_port, "send-proxy"), v2=(behind.listen_port, "send-proxy-v2"),
                crc=(behind.listen_port, "send-proxy-v2 proxy-v2-options crc32c,unique-id"),
                tls1=(behind.smtps, "send-proxy"), tls2=(behind.smtps, "send-proxy-v2"),
                checked=(behind.listen_port, "send-proxy-v2 check inter 200ms"))
    yield h
    h.close()


def received(t):
    return re.sub(rb"\r\n[ \t]+", b" ", re.match(rb"Received:.*?\r\n(?:[ \t].*?\r\n)*", t.content, re.S)[0]).decode()


def raw(b, header, port=None, source=None):
    c = Smtp(("127.0.0.1", port or b.listen_port), greet=False, source=source)
    c.send(header)
    return c


@pytest.mark.parametrize("version", ["v1", "v2", "crc"])
def test_haproxy(behind, haproxy, version, fresh):
    """The client's address, and not HAProxy's, decides about relaying and appears in the trace field."""
    with Smtp(("127.0.0.1", haproxy.ports[version]), source="127.0.0.9") as c:
        c.message("s@src.example", fresh, mail())
    assert "[127.0.0.9]" in received(behind.sink.one(fresh))
    with Smtp(("127.0.0.1", haproxy.ports[version]), source="127.0.0.10") as c:
        c.expect("MAIL FROM:<s@src.example>", 250)
        assert c.cmd(f"RCPT TO:<{fresh}>") == 550
    with Smtp(("::1", haproxy.ports[version])) as c:
        c.message("s@src.example", "v6-" + fresh, mail())
    assert "[IPv6:::1]" in received(behind.sink.one("v6-" + fresh))


@pytest.mark.parametrize("version", ["tls1", "tls2"])
def test_haproxy_before_implicit_tls(behind, haproxy, version, fresh):
    with Smtp(("127.0.0.1", haproxy.ports[version]), source="127.0.0.9", tls=insecure()) as c:
        c.message("s@src.example", fresh, mail())
    line = received(behind.sink.one(fresh))
    assert "[127.0.0.9]" in line and "with ESMTPS " in line


def test_health_checks_are_no_errors(behind, haproxy):
    """HAProxy sends LOCAL in its own connections."""
    with Smtp(("127.0.0.1", haproxy.ports["checked"]), source="127.0.0.9") as c:
        assert c.greeting == 220
    wait_until(lambda: len(behind.log("ingress").events("connect", client=BALANCER)) >= 3, 20, "checks")


def test_header_and_client_hello_in_one_segment(behind, fresh):
    """Data after the header in the same read belongs to the client, also if it is TLS."""
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    t = insecure().wrap_bio(incoming, outgoing)
    with pytest.raises(ssl.SSLWantReadError):
        t.do_handshake()
    c = raw(behind, b"PROXY TCP4 192.0.2.7 192.0.2.1 4711 465\r\n" + outgoing.read(), port=behind.smtps)

    def run(f, *args):
        while True:
            try:
                out = f(*args)
                c.send(outgoing.read())
                return out
            except ssl.SSLWantReadError:
                c.send(outgoing.read())
                got = c.sock.recv(65536)
                assert got
                incoming.write(got)

    run(t.do_handshake)
    assert run(t.read, 1000).startswith(b"220 ")
    run(t.write, b"EHLO x\r\n")
    assert run(t.read, 1000).startswith(b"250-")
    c.close()


def test_split_header(behind):
    c = Smtp(("127.0.0.1", behind.listen_port), greet=False)
    c.trickle(b"PROXY TCP6 2001:db8::7 2001:db8::1 4711 25\r\n")
    assert c.reply() == 220
    c.ehlo()
    c.expect("MAIL FROM:<s@src.example>", 250)
    c.expect("RCPT TO:<x@dest.example>", 250)
    c.close()


def header_v2(command, family, body, length=None):
    return V2 + bytes([command, family]) + struct.pack(">H", len(body) if length is None else length) + body


@pytest.mark.parametrize("header", [
    b"EHLO x.example\r\n", b"PROXY TCP4 192.0.2.7 192.0.2.1 4711 65536\r\n", b"PROXY TCP4 192.0.2.7 192.0.2.1 4711\r\n",
    b"PROXY TCP4 2001:db8::7 2001:db8::1 1 2\r\n", b"PROXY " + b"x" * 200, b"PROXY TCP4 192.0.2.7 192.0.2.1 4711 25\n",
    header_v2(0x21, 0x11, b"\0" * 11), header_v2(0x31, 0x11, b"\0" * 12), header_v2(0x21, 0x11, b"\0" * 12, 65535),
    header_v2(0x21, 0x11, b"\0" * 12 + b"\x03\0\x04abcd"), b"\x16\x03\x01\x02\x00" + b"\0" * 50], ids=range(11))
def test_bad_headers_end_the_connection(behind, header):
    c = raw(behind, header)
    assert c.at_eof()  # and not a word
    c.close()
    wait_until(lambda: behind.log("ingress").events("proxy_failed", proxy=BALANCER), 20, "a line in the log")


def test_header_has_a_deadline(behind):
    c = raw(behind, b"PROXY TCP4 192.0.2.7")
    assert c.at_eof()
    wait_until(lambda: behind.log("ingress").events("proxy_failed", error="no header in time"), 20, "a line in the log")


def test_health_checks_are_no_clients(behind):
    """Health checks of balancers send a header without an address, or nothing, and often end with a reset."""
    before = len(behind.log("ingress").text())
    probes = 0
    for header in (V2 + b"\x20\0\0\0", b"PROXY UNKNOWN\r\n", b"", V2 + b"\x20\0\0\0") * 5:
        with socket.create_connection(("127.0.0.1", behind.listen_port), 5) as s:
            s.sendall(header)
            if probes % 2 == 0:
                s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        probes += 1
    wait_until(lambda: behind.admin("ingress").metrics().sum("postrider_smtp_connections_total", listener="main", result="probe") >= probes, 20, "all counted")
    lines = behind.log("ingress").text()[before:]
    assert " rejected " not in lines and " warn " not in lines


def test_a_health_check_that_resets_while_its_header_is_awaited(box):
    box.start(config={"ingress": {"listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}", "proxy_networks": [BALANCER + "/32"]}]}})
    metrics = box.admin("ingress").metrics
    with socket.create_connection(("127.0.0.1", box.listen_port), 5) as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        wait_until(lambda: metrics().sum("postrider_smtp_connections") == 1, 20, "the ingress has accepted it")
    wait_until(lambda: metrics().sum("postrider_smtp_connections_total", result="probe") == 1, 20, "it is counted")


def test_others_may_not_say_it(behind):
    """From other addresses, and where no balancer is configured, the header is an error, and the real address counts."""
    for port, source in ((behind.listen_port, "127.0.0.8"), (behind.plain, BALANCER)):
        c = Smtp(("127.0.0.1", port), source=source, helo=None)
        assert c.cmd(b"PROXY TCP4 192.0.2.7 192.0.2.1 4711 25") == 500
        c.ehlo()
        c.expect("MAIL FROM:<s@src.example>", 250)
        assert c.cmd("RCPT TO:<x@dest.example>") == 550
        c.close()


def test_limits_are_the_clients(box):
    box.start(config={"ingress": {"listeners": [
        {"name": "main", "address": f"127.0.0.1:{box.listen_port}", "proxy_networks": [BALANCER + "/32"],
         "max_connections_per_client": 2}]}})

    def connect(client):
        c = raw(box, b"PROXY TCP4 %s 192.0.2.1 4711 25\r\n" % client)
        return c, c.reply().code

    one = [connect(b"192.0.2.7") for _ in range(3)]
    other = connect(b"192.0.2.8")
    assert [code for _, code in one] == [220, 220, 421] and other[1] == 220
    assert box.admin("ingress").metrics().sum("postrider_smtp_connections", listener="main") in (3, 4)
    for c, _ in one + [other]:
        c.close()
    wait_until(lambda: box.admin("ingress").metrics().sum("postrider_smtp_connections", listener="main") == 0, 20, "all gone")
    c, code = connect(b"192.0.2.7")
    assert code == 220
    c.close()
