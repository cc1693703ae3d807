"""Receivers whose TCP stops answering, beside receivers that are only slow. The kernel's timers take real time, so one
test has all of them at once."""

import asyncio
import contextlib
import socket
import subprocess
import threading
import time

import pytest

from harness import netns
from harness.box import Box
from harness.sink import Hold
from harness.smtp import mail
from harness.wait import wait_until

pytestmark = pytest.mark.skipif(bool(netns.why_not()), reason=netns.why_not() or "-")
CONFIG = {"queue": {"retry": ["1s"]}, "limits": [{"destination": "*", "connections": 1}]}
LARGE = mail(body=("x" * 998 + "\r\n") * 1500)


@pytest.fixture
def box(request):
    with contextlib.closing(netns.Network([])), contextlib.closing(Box(request.node.name)) as b:
        nft("add table ip test; add chain ip test input { type filter hook input priority 0; }")
        yield b.start(config=CONFIG)


def nft(command):
    subprocess.run(["nft", command], check=True)


def forget(port):
    nft(f"add rule ip test input tcp sport {port} drop; add rule ip test input tcp dport {port} drop")


def sockets(*query):
    return subprocess.run(["ss", "-Htno", *query], check=True, capture_output=True, text=True).stdout


class Receiver:
    """Gets a message, and stops at that stage of it until `go` is set."""

    def __init__(self, box, name, stage, content=None):
        self.address, self.go, self.port = f"user@{name}.example", threading.Event(), None
        self.sink = box.new_sink(host=box.host(), rules={stage: self.stop})
        self.sink.server.sockets[0].setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        box.dns.mx(f"{name}.example", (10, f"mx.{name}.example", self.sink.host))
        box.submit(self.address, content)
        wait_until(lambda: self.port, 60)

    def stop(self, session, argument):
        if self.port:
            return None
        self.port = session.peer[1]
        return Hold(self.go)

    def socket(self):
        return sockets(f"sport = {self.port}")


class DeafReceiver(Receiver):
    """Stops reading, by blocking its event loop, in the middle of a large message."""

    def __init__(self, box, name):
        super().__init__(box, name, "rcpt", LARGE)
        wait_until(lambda: "persist" in self.socket(), 30, "the window is closed", poll=0.5)

    def stop(self, session, argument):
        self.port = session.peer[1]
        asyncio.get_running_loop().call_soon(self.go.wait, 200)


@pytest.mark.deadline(300)
def test_only_dead_connections_end(box):
    deaf = DeafReceiver(box, "deaf")
    slow, cut_off = Receiver(box, "slow", "eod"), Receiver(box, "cut-off", "eod")
    one_way = Receiver(box, "one-way", "mail")
    forgotten = [Receiver(box, "early", "rcpt"), Receiver(box, "late", "eod")]
    nft(f"add rule ip test input ip daddr {cut_off.sink.host} drop")
    nft(f"add rule ip test input ip saddr {cut_off.sink.host} drop")
    began = time.monotonic()
    for r in forgotten:
        forget(r.port)
    nft(f"add rule ip test input tcp sport {one_way.port} drop")
    one_way.go.set()
    forgotten.append(one_way)
    with box.smtp() as client:
        port = client.sock.getsockname()[1]
        wait_until(lambda: sockets(f"dport = {port}").split()[2] == "0", what="our reply is acknowledged")
        forget(port)
        wait_until(lambda: not sockets(f"dport = {port}"), 90, "the ingress ends its connection", poll=1)
    for r in forgotten:
        wait_until(lambda r=r: not r.socket(), 90, f"the connection for {r.address} ends", poll=1)
        r.sink.one(r.address)

    living = [deaf, slow, cut_off]
    wait_until(lambda: time.monotonic() > began + 65 or not all(r.socket() for r in living), 90, poll=1)
    nft("flush chain ip test input")
    for r in living:
        r.go.set()
    box.queue_empty(120)
    for r in living:
        assert r.sink.one(r.address).session.number == 0
        assert sum(bool(s.commands) for s in r.sink.sessions) == 1
    wait_until(lambda: not cut_off.sink.open, what="the stranded connection is closed")
