"""docs/reference/limits.md, tried: what may be as large as that is taken, ten times as much is refused at once; nothing is lost, and memory stays bounded.
Sizes of mail and counts of commands have tests in test_ingress_limits.py, files in tests/unit/*/test_limits.c."""
import http.client
import json
import os

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.ports import free_port
from harness.smtp import Closed, mail
from harness.users import plain
from harness.wait import wait_until

PORT = free_port()
GROWTH_MAX = 600 << 20  # with what the sanitizer keeps


@pytest.fixture(scope="module")
def large():
    members = {name: ", ".join(f"{name}{i}@dest.example" for i in range(n)) for name, n in (("ten", 10), ("hundred", 100))}
    # chain20 leads to chain19, and that on to chain1, which is no alias of an alias any more.
    chain = [f"chain{i}@lists.example {f'chain{i - 1}@lists.example' if i > 1 else 'end@dest.example'}" for i in range(1, 201)]
    box = Box("test_limits", {
        "ingress": {"http": {"address": f"127.0.0.1:{PORT}", "tokens": "/nonexistent"}, "limits": {"hard_errors": 100, "soft_errors": 99}},
        "tables": [{"name": "lists", "type": "inline", "entries": [f"{k}@lists.example {v}" for k, v in members.items()] + chain}],
        "rewrite": {"virtual_aliases": ["lists"], "virtual_domains": ["lists.example"], "expansion_max": 11}})
    tokens = os.path.join(box.dir, "tokens")
    box.token = Cli(box).ok("token", "new", "--file", tokens, "app", config=False).strip()
    box.overrides["ingress"]["http"]["tokens"] = tokens
    box.start()
    before = {r: box.processes[r].memory() for r in ("ingress", "scheduler")}
    yield box
    try:
        for role, n in before.items():
            assert box.processes[role].memory() - n < GROWTH_MAX, role
    finally:
        box.close()


def domain(n):
    """A name of n octets."""
    labels = ["d" * 63] * (n // 64) + ["e" * (n % 64)]
    return ".".join(x for x in labels if x)


@pytest.mark.parametrize("command, at, past, status", [
    ("RCPT TO:<{}@dest.example>", "l" * 255, "l" * 2550, {500, 501, 553}),
    ("RCPT TO:<u@{}>", domain(240) + ".dest.example", domain(2550), {500, 501, 553}),
    ("RCPT TO:<{}@lists.example>", "ten", "hundred", {451}),
    ("RCPT TO:<{}@lists.example>", "chain20", "chain200", {451}),
    ("NOOP {}", "n" * 4000, "n" * 40000, {500}),
])
def test_commands(large, command, at, past, status):
    with large.smtp() as c:
        c.expect("MAIL FROM:<s@src.example>", 250)
        r = c.cmd(command.format(past))
        assert int(r.code) in status
        r = c.cmd(command.format(at))
        assert r == 250, str(r)
        c.expect("RCPT TO:<still@dest.example>", 250)


def test_octets_of_recipients(large):
    """512 KiB for the addresses of one message, three times their length and more; clients send the others in a second message."""
    with large.smtp() as c:
        c.expect("MAIL FROM:<s@src.example>", 250)
        long = "l" * 200 + "@" + domain(240) + ".dest.example"
        codes = []
        for first in range(0, 4000, 200):
            c.send("".join(f"RCPT TO:<{i}{long}>\r\n" for i in range(first, first + 200)).encode())
            try:
                codes += [int(c.reply().code) for _ in range(200)]
            except Closed:
                break
        taken = codes.count(250)
        assert 300 < taken < 600 and set(codes[:taken]) == {250} and set(codes[taken:]) <= {452, 421}, codes[taken:]


def post(port, path, body, token, **headers):
    c = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    try:
        c.request("POST", path, body, {"Content-Type": "application/json", "Authorization": f"Bearer {token}", **headers})
        r = c.getresponse()
        return r.status, r.read()
    finally:
        c.close()


@pytest.mark.parametrize("more", [
    lambda n: {"attachments": [{"filename": "a.txt", "content": "eA=="}] * (100 * n)},
    lambda n: {"headers": {f"X-Field-{i}": "x" for i in range(100 * n)}},
    lambda n: {"subject": "ab " * (3333 * n)},
    lambda n: {"headers": {"X-Field": "ab " * (3333 * n)}},
    lambda n: {"tags": [f"t{i}" for i in range(20 * n)]},
    lambda n: {"tags": ["t" * (255 * n)]},
], ids=["attachments", "headers", "subject", "header", "tags", "tag"])
def test_requests(large, more, fresh):
    for n, want in ((1, 200), (10, 422)):
        body = {"from": "app@src.example", "to": f"{n}-{fresh}", "text": "x", **more(n)}
        status, answer = post(PORT, "/api/v1/messages", json.dumps(body), large.token)
        assert status == want, answer
    large.sink.one("1-" + fresh)
    assert not large.sink.all("10-" + fresh)


def test_key_of_a_request(large, fresh):
    body = json.dumps({"from": "app@src.example", "to": fresh, "subject": "x", "text": "x"})
    assert post(PORT, "/api/v1/messages", body, large.token, **{"Idempotency-Key": "k" * 255})[0] == 200
    assert post(PORT, "/api/v1/messages", body, large.token, **{"Idempotency-Key": "k" * 2550})[0] == 400


def test_admin_api(large):
    """1 MiB for a request; the rest is not even read."""
    def flush(size):
        return large.admin().request("POST", "/api/v1/flush", json.dumps({"reason": "r" * size}))[:2]

    status, answer = flush((1 << 20) - 100)
    assert status in {200, 400, 422}, answer
    try:
        assert flush(10 << 20)[0] == 413
    except (BrokenPipeError, ConnectionResetError):
        pass  # the answer came before the client had sent it all
    assert large.admin().status_of("/readyz") == 200


def test_connections():
    """Ten times as many connections, and ten times as many messages in one: who is within the limit notices nothing."""
    box = Box("test_limits_connections", {"ingress": {"limits": {"messages_per_connection": 3}}})
    box.overrides["ingress"]["listeners"] = [
        {"name": "main", "address": f"127.0.0.1:{box.listen_port}", "max_connections": 10, "max_connections_per_client": 1000}]
    open_ = []
    try:
        box.start()
        open_ = [box.smtp() for _ in range(10)]
        late = [box.smtp(helo=None) for _ in range(90)]
        assert {c.greeting.code for c in late} == {421} and {c.greeting.enhanced for c in late} == {"4.7.0"} and all(c.at_eof() for c in late)
        c = open_[0]
        c.send(b"".join(f"MAIL FROM:<s@src.example>\r\nRCPT TO:<m{i}@dest.example>\r\nBDAT {len(mail())} LAST\r\n".encode() + mail() for i in range(30)))
        replies = []
        with pytest.raises(ConnectionError):  # closed with more to read, so it may be a reset
            while True:
                replies.append(c.reply())
        assert [r.code for r in replies] == [250] * 9 + [421] and replies[-1].enhanced == "4.7.0", replies
        for c in open_[1:]:
            c.expect("NOOP", 250)

        def free():
            with box.smtp(helo=None) as new:
                return new.greeting == 220

        wait_until(free, 10, "a place is free again")
        for i in range(3):
            box.sink.one(f"m{i}@dest.example")
        box.queue_empty()
        assert len(box.sink.transactions) == 3
    finally:
        for c in open_:
            c.close()
        box.close()


def test_password(large):
    from harness.users import add
    users, port = os.path.join(large.dir, "users"), free_port()
    add(large, users, "ann", "p" * 511)
    box = Box("test_limits_auth", {"ingress": {"auth": {"users": users, "failure_delay": "10ms"}, "listeners": [
        {"name": "sub", "address": f"127.0.0.1:{port}", "auth": "optional", "auth_in_clear": True}]}})
    box.listen_port = port
    try:
        box.start()
        with box.smtp() as c:
            assert int(c.cmd("AUTH PLAIN " + plain("ann", "p" * 5110)).code) in {500, 501, 535}
            # 12 KiB with the line's end are read, one octet more is not. Ten times as much has no end in sight.
            for size, answers in ((12288, {(501, "5.5.2"), (535, "5.7.8")}), (12289, {(500, "5.5.2")}), (122880, {(421, "4.7.0")})):
                r = c.cmd("AUTH PLAIN " + "A" * (size - 13))
                assert (r.code, r.enhanced) in answers, (size, str(r))
        with box.smtp() as c:
            c.expect("AUTH PLAIN " + plain("ann", "p" * 511), 235)
            c.message("s@src.example", "after@dest.example", mail())
    finally:
        box.close()
