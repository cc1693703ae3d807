"""What holds for every HTTP listener: descriptors, the connection limit, TLS, and the log."""

import contextlib
import glob
import http.client
import json
import os
import pathlib
import resource
import select
import socket
import ssl

import pytest

from harness import clock, tls
from harness.admin import Admin
from harness.box import Box
from harness.inject import new_token, simple
from harness.ports import free_port
from harness.wait import wait_until

WITH_TLS = ["scheduler", "http", "unsubscribe"]
ALL = [*WITH_TLS, "ingress", "deliverer"]
LIMIT, ADMIN_LIMIT = 4, 256


def client_context():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


def status_from(s):
    with http.client.HTTPResponse(s) as r:
        r.begin()
        r.read()
        return r.status


def has_event(s, event):
    p = select.poll()
    p.register(s, event)
    return bool(p.poll(0))


def all_closed(sockets):
    return all(has_event(s, select.POLLRDHUP) for s in sockets)


class Listener:
    def __init__(self, box, kind, sockets):
        self.box, self.kind, self.sockets = box, kind, sockets
        admin = kind in box.processes
        self.process = box.processes[kind if admin else "ingress"]
        self.name, self.limit = ("admin", ADMIN_LIMIT) if admin else (kind, LIMIT)

    def tcp(self, source=None):
        at = ("127.0.0.1", self.box.ports[self.kind])
        s = self.sockets.enter_context(socket.create_connection(at, 20, (source or self.box.host(), 0)))
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return s

    def connect(self, source=None, context=None):
        s = self.tcp(source)
        return self.sockets.enter_context((context or client_context()).wrap_socket(s)) if self.kind in WITH_TLS else s

    def ask(self, s=None):
        s = s or self.connect()
        s.sendall(b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")
        assert status_from(s) == (200 if self.name == "admin" else 404)
        return s

    def send_hello(self):
        s, hello = self.tcp(), ssl.MemoryBIO()
        with pytest.raises(ssl.SSLWantReadError):
            client_context().wrap_bio(ssl.MemoryBIO(), hello).do_handshake()
        s.sendall(hello.read())
        return s

    def stall_handshake(self):
        s = self.send_hello()
        assert s.recv(1)
        return s

    def certificate(self):
        with self.connect() as s:
            return ssl.DER_cert_to_PEM_cert(s.getpeercert(binary_form=True))


@pytest.fixture(scope="module")
def server():
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    box = Box("http_listeners")
    box.ports = {kind: free_port() for kind in ALL}
    box.files = {kind: dict(zip(("certificate", "key"), tls.make(box.dir, kind), strict=True)) for kind in WITH_TLS}
    box.token = new_token(box, "shop")
    at = {kind: f"127.0.0.1:{port}" for kind, port in box.ports.items()}
    own = {kind: {"address": at[kind], "max_connections": LIMIT, **box.files[kind]} for kind in ("http", "unsubscribe")}
    try:
        yield box.start(config={
            "admin": {"dashboard": at["scheduler"], "tls": box.files["scheduler"],
                      "ingress": at["ingress"], "deliverer": at["deliverer"]},
            "ingress": {"http": {**own["http"], "tokens": f"{box.dir}/tokens"}},
            "feedback": {"keys": [{"secret": "what nobody can guess"}],
                         "unsubscribe": {**own["unsubscribe"], "url": "https://u.ours.example"}},
        })
    finally:
        box.close()


@pytest.fixture
def listener(server, kind):
    with contextlib.ExitStack() as sockets:
        yield Listener(server, kind, sockets)


def test_beside_many_smtp_clients(server):
    with contextlib.ExitStack() as sockets:
        for _ in range(1030):
            assert sockets.enter_context(socket.create_connection(server.address, 20)).recv(3) == b"220"
        for kind in ("http", "unsubscribe", "ingress"):
            Listener(server, kind, sockets).ask()


@pytest.mark.parametrize("kind", ["http", "unsubscribe", "ingress"])
def test_it_accepts_again_after_a_lack_of_descriptors(listener):
    early = listener.ask()
    before = listener.process.limit_files(16)
    try:
        listener.tcp()
        clock.advance(0.2)  # it tries to accept
        listener.ask(early)
    finally:
        listener.process.limit_files(before)
    listener.ask()


@pytest.mark.parametrize("kind", ALL)
def test_idle_connections_make_room(listener, kind):
    idle = [listener.ask(), listener.connect(), listener.connect()]
    idle[1].sendall(b"GET /livez HTTP/1.1\r\nHo")
    idle[2].sendall(b"POST /x HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\nExpect: 100-continue\r\n\r\n")
    assert idle[2].recv(12) == b"HTTP/1.1 100"
    idle.append(listener.stall_handshake() if kind in WITH_TLS else listener.tcp())
    for _ in range(listener.limit):
        listener.ask()
    wait_until(lambda: all_closed(idle) or not listener.ask())
    listener.process.log.wait("http_connections_full", listener=listener.name)


@pytest.mark.parametrize("kind", ["http"])
def test_busy_connections_give_way(listener):
    busy = [listener.ask() for _ in range(LIMIT)]
    new = listener.send_hello()

    def let_in():
        for s in busy:
            with contextlib.suppress(OSError):
                listener.ask(s)
        return has_event(new, select.POLLIN)

    wait_until(let_in)
    assert new.recv(1)


@pytest.mark.parametrize("kind", ["ingress"])
def test_idle_connections_do_not_lock_out_their_own_address(listener):
    source = listener.box.host()
    held = [listener.ask(listener.connect(source)) for _ in range(ADMIN_LIMIT // 2 + 1)]
    listener.ask(held[-2])


@pytest.mark.parametrize("kind", ["http"])
def test_a_stream_of_messages_is_not_idle(listener, server):
    message = simple("stream@dest.example")
    to = message.pop("to")
    body = f"{json.dumps(message)}\n{json.dumps({'to': to})}\n"
    s = listener.connect()
    s.sendall(
        f"POST /api/v1/messages HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {server.token}\r\n"
        f"Content-Type: application/x-ndjson\r\nContent-Length: {len(body)}\r\nExpect: 100-continue\r\n\r\n".encode()
    )
    assert s.recv(100).startswith(b"HTTP/1.1 100")
    for _ in range(LIMIT):
        listener.ask()
    s.sendall(body.encode())
    assert status_from(s) == 200
    server.sink.one("stream@dest.example")


@pytest.mark.parametrize("kind", WITH_TLS)
def test_no_thread_spins_on_a_stalled_handshake(listener):
    def running():
        for path in glob.glob(f"/proc/{listener.process.pid}/task/*/stat"):
            with contextlib.suppress(OSError):
                if pathlib.Path(path).read_text().rpartition(") ")[2].startswith("R"):
                    yield path

    listener.stall_handshake()
    busy = set(running())
    wait_until(lambda: busy.intersection_update(running()) or not busy, 20, "each thread sleeps at some time")


@pytest.mark.filterwarnings("ignore:ssl.TLSVersion")
@pytest.mark.parametrize("kind", WITH_TLS)
def test_tls_versions(listener):
    context = client_context()
    context.set_ciphers("ALL:@SECLEVEL=0")
    context.minimum_version, context.maximum_version = ssl.TLSVersion.TLSv1, ssl.TLSVersion.TLSv1_1
    with pytest.raises((ssl.SSLError, ConnectionError)):
        listener.connect(context=context)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    listener.ask(listener.connect(context=context))
    assert any("handshake" in e["error"] for e in listener.process.log.wait("http_error", listener=listener.name))


@pytest.mark.parametrize("kind", WITH_TLS)
def test_renewed_certificate(listener, server, kind):
    certificate, key = tls.make(server.dir, "renewed")
    old, new = listener.certificate(), pathlib.Path(certificate).read_text()
    os.rename(certificate, server.files[kind]["certificate"])
    listener.process.log.wait("certificate_failed", listener=listener.name)
    assert listener.certificate() == old
    os.rename(key, server.files[kind]["key"])
    wait_until(lambda: listener.certificate() == new)


def test_silent_clients_are_closed(server):
    with contextlib.ExitStack() as sockets:
        silent = [Listener(server, kind, sockets).ask() for kind in ALL]
        clock.advance(32)
        wait_until(lambda: all_closed(silent))


def test_unix_sockets_log_no_errors(box):
    at = f"unix:{box.dir}/inject"
    new_token(box, "shop")
    box.start(config={"ingress": {"http": {"address": at, "tokens": f"{box.dir}/tokens"}}})
    assert Admin(at).status_of("/api/v1/openapi.json") == 200
    assert not [e for p in box.processes.values() for e in p.log.events("http_error")]
