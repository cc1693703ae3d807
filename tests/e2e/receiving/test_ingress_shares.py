"""One tenant takes all that it gets of an ingress, and another still sends."""

import base64
import contextlib
import http.client
import json
import socket

import pytest

from harness.box import Box
from harness.customers import Customers
from harness.inject import Api, simple
from harness.ports import free_port
from harness.wait import wait_until


@pytest.fixture(scope="module")
def site():
    box = Box("ingress-shares")
    try:
        box.http_port = free_port()
        listener = {
            "name": "main",
            "address": f"127.0.0.1:{box.listen_port}",
            "auth": "optional",
            "auth_in_clear": True,
        }
        listener["max_connections"] = 128
        limits = {"memory": "8MiB", "message_size": "2MiB"}
        door = {"address": f"127.0.0.1:{box.http_port}", "max_connections": 32}
        box.start(config={"ingress": {"threads": 1, "listeners": [listener], "http": door, "limits": limits}})
        customers = Customers(box)
        box.secrets = {name: customers.add_tenant(name)["credentials"][0]["secret"] for name in ("greedy", "modest")}
        for name in box.secrets:
            customers.verified_domain(name, f"{name}.example")
            wait_until(lambda n=name: post(box, n)[0] == 200, 30, name)
        yield box
    finally:
        box.close()


@pytest.fixture
def held(site):
    with contextlib.ExitStack() as stack:
        yield stack
    wait_until(lambda: post(site, "greedy", 1900000)[0] == 200, 30, "the shares are returned")


def message(tenant, size):
    return simple("user@dest.example", **{"from": f"a@{tenant}.example", "text": ("x" * 49 + "\n") * (size // 50)})


def post(site, tenant, size=50):
    return Api(site.http_port, site.secrets[tenant]).post(message(tenant, size))


def post_chunked(site, tenant, size):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", site.http_port, timeout=60)) as c:
        headers = {"Authorization": f"Bearer {site.secrets[tenant]}", "Content-Type": "application/json"}
        c.request("POST", "/api/v1/messages", iter([json.dumps(message(tenant, size)).encode()]), headers)
        return c.getresponse().status


def begin_upload(site, held, size):
    s = held.enter_context(socket.create_connection(("127.0.0.1", site.http_port), 60))
    head = f"Authorization: Bearer {site.secrets['greedy']}\r\nContent-Length: {size}\r\nExpect: 100-continue"
    s.sendall(f"POST /api/v1/messages HTTP/1.1\r\nHost: a\r\n{head}\r\n\r\n".encode())
    assert b" 100 " in s.recv(100)
    return s


def login(site, held, tenant):
    s = held.enter_context(site.smtp())
    return s, s.cmd("AUTH PLAIN " + base64.b64encode(f"\0{tenant}\0{site.secrets[tenant]}".encode()).decode()).code


def named(site, resource):
    return site.log("ingress").wait("problem", subject=f"greedy: {resource}")


def test_memory_by_http(site, held):
    for _ in range(8):
        begin_upload(site, held, 1000000).sendall(b" " * 999999)
    status, answer, headers = post(site, "greedy", 500000)
    assert (status, answer["error"]["code"]) == (429, "over_share") and int(headers["Retry-After"]) > 0
    assert post_chunked(site, "greedy", 500000) == 429
    assert post(site, "modest", 100000)[0] == post_chunked(site, "modest", 100000) == 200
    assert named(site, "ingress memory")


def test_a_chunked_body_that_is_too_large(site):
    assert post_chunked(site, "modest", 3500000) == 413


def test_long_requests(site, held):
    for _ in range(16):
        begin_upload(site, held, 70000)
    assert named(site, "HTTP submissions")
    assert post(site, "greedy")[0] == post(site, "modest", 70000)[0] == 200


def test_idle_http_connections(site, held):
    def connect():
        return held.enter_context(
            contextlib.closing(http.client.HTTPConnection("127.0.0.1", site.http_port, timeout=60))
        )

    def post_on(c, tenant):
        headers = {"Authorization": f"Bearer {site.secrets[tenant]}", "Content-Type": "application/json"}
        c.request("POST", "/api/v1/messages", json.dumps(message(tenant, 50)), headers)
        return json.load(c.getresponse())["messages"]

    oldest = connect()
    assert post_on(oldest, "modest") and all(post_on(connect(), "greedy") for _ in range(40))
    assert post_on(oldest, "modest") and named(site, "HTTP connections")


def test_memory_by_smtp(site, held):
    codes = []
    while 452 not in codes:
        s, _ = login(site, held, "greedy")
        codes = [
            s.cmd(line).code
            for line in ("MAIL FROM:<a@greedy.example> SIZE=1000000", "RCPT TO:<user@dest.example>", "DATA")
        ]
    assert post(site, "modest", 200000)[0] == 200


def test_smtp_connections_from_one_address(site, held):
    n = 0
    while (code := login(site, held, "greedy")[1]) == 235:
        n += 1
    assert code == 421 and n < 56
    assert [login(site, held, "modest")[1] for _ in range(6)] == [235] * 6
    assert named(site, "SMTP connections")
    for name in "abc":  # these fit only because the largest tenant loses connections
        site.secrets[name] = Customers(site).add_tenant(name)["credentials"][0]["secret"]
        for _ in range(4):
            wait_until(lambda t=name: login(site, held, t)[1] == 235, 30, name, poll=0.5)
