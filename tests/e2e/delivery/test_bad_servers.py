"""Every type of table on a server that is dead, silent, slow, or talks nonsense without end: mail is deferred, and other mail goes on."""
import select
import socket
import struct
import threading

import pytest

from harness.box import Background, Box
from harness.ports import free_port
from harness.wait import wait_until
from harness.directories import Tables

QUERIES = {"mysql": {"query": "SELECT '%s'", "user": "u", "database": "d"}, "pgsql": {"query": "SELECT '%s'", "user": "u", "database": "d"},
           "ldap": {"query": "(mail=%s)", "ldap": {"base": "dc=example"}}, "redis": {"query": "GET %s"}, "socketmap": {"query": "map"}, "http": {}}
#: How a very long answer begins.
LONG = {"mysql": b"\xff\xff\xff\x00\x0a", "pgsql": b"E" + struct.pack(">I", 29000), "ldap": b"\x30\x84\x3f\xff\xff\xff\x02\x01\x01\x64",
        "redis": b"$500000000\r\n", "socketmap": b"90000:OK ", "http": b"HTTP/1.1 200 OK\r\n\r\n"}
DRIPPED = {**LONG, "mysql": b"\xff\x0f\x00\x00\x0a"}  # newer libraries refuse a longer greeting at once
WAYS = ("dead", "silent", "closes", "nonsense", "drips", "floods")


class Server:
    def __init__(self, kind, way):
        self.kind, self.way, self.open, self.most_sent = kind, way, [], 0
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.port = free_port() if way == "dead" else self.socket.getsockname()[1]
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        try:
            while True:
                threading.Thread(target=self.talk, args=(self.socket.accept()[0],), daemon=True).start()
        except OSError:
            pass

    def talk(self, s):
        self.open.append(s)
        sent = 0
        try:
            s.sendall({"nonsense": b"\x05\x00\x00\x00\xff\r\n" * 50, "drips": DRIPPED[self.kind], "floods": LONG[self.kind]}.get(self.way, b""))
            while self.way == "drips" and (not select.select([s], [], [], 0.1)[0] or s.recv(4096)):  # until the client leaves
                s.sendall(b"x")
            while self.way == "floods":
                sent += s.send(b"x" * 65536)
                self.most_sent = max(self.most_sent, sent)
            while self.way != "closes" and s.recv(4096):
                pass
        except OSError:
            pass
        self.open.remove(s)
        s.close()

    def table(self):
        at = f"127.0.0.1:{self.port}"
        return {"name": f"{self.kind}-{self.way}", "type": self.kind, "servers": [f"http://{at}/%s" if self.kind == "http" else at], "timeout": "2s",
                "domains": [f"{self.kind}-{self.way}.example"], **QUERIES[self.kind]}


@pytest.mark.parametrize("kind", QUERIES)
def test_tables(kind, fresh):
    servers = [Server(kind, way) for way in WAYS]
    tables = [s.table() for s in servers]
    b = Box("bad").start(config={"tables": tables, "rewrite": {"virtual_aliases": [t["name"] for t in tables]}, "ingress": {"threads": 1}})

    def rcpt(table):
        with b.smtp() as c:
            c.expect("MAIL FROM:<s@src.example>", 250)
            return c.cmd(f"RCPT TO:<a@{table['domains'][0]}>").code

    try:
        asked = [Background(rcpt, t) for t in tables]
        b.submit(fresh)
        assert dict(zip(WAYS, (a.result() for a in asked))) == dict.fromkeys(WAYS, 451)
        b.sink.one(fresh)
        for t in tables:
            b.log("ingress").wait("table_failed", table=t["name"])
        # No thread stays with such a server, and none keeps all that it is sent.
        wait_until(lambda: not any(s.open for s in servers), 20, lambda: f"the ingress leaves {[s.way for s in servers if s.open]}")
        assert max(s.most_sent for s in servers) < 64 << 20
    finally:
        for s in servers:
            s.socket.shutdown(socket.SHUT_RDWR)
            s.socket.close()
        b.close()


def test_domains_count_in_either_spelling(tmp_path):
    """A look-up fails only if the server is asked."""
    t = Tables(tmp_path, [{"name": "t", "type": "socketmap", "servers": [f"unix:{tmp_path}/none"], "query": "map", "timeout": "100ms", "domains": ["bücher.example"]}])
    assert t.get("t", "a@other.example") is None
    assert t.fails("t", "a@bücher.example") and t.fails("t", "a@XN--bcher-kva.example")
