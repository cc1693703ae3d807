"""Failed logins lock a network out for passwords, but not for the secrets of credentials."""

import os

import pytest
from harness.box import Box
from harness.customers import Customers
from harness.users import add, b64, plain

PASSWORD = "correct horse battery staple"


@pytest.fixture(scope="module")
def locked():
    box = Box("lockout")
    try:
        users = os.path.join(box.dir, "users")
        add(box, users, "alice", PASSWORD)
        main = {"name": "main", "address": f"127.0.0.1:{box.listen_port}", "auth": "optional", "auth_in_clear": True}
        auth = {"users": users, "failure_delay": "0s", "failures_per_network": "2/h"}
        box.start(config={"ingress": {"listeners": [main], "auth": auth}})
        box.secret = Customers(box).add_tenant("shop")["credentials"][0]["secret"]
        box.wrong = box.secret[:-8] + "0" * 8
        assert [attempt(box, "shop", guess) for guess in ("a", box.wrong, "b")] == [535, 535, 454]
        yield box
    finally:
        box.close()


def attempt(box, login, password):
    with box.smtp() as c:
        return c.cmd("AUTH PLAIN " + plain(login, password)).code


def test_a_secret_logs_in(locked):
    assert attempt(locked, "shop", locked.secret) == 235
    with locked.smtp() as c:
        assert [c.cmd(line).code for line in ("AUTH LOGIN", b64("shop"), b64(locked.secret))] == [334, 334, 235]


def test_everything_else_gets_one_answer(locked):
    for login, password in (("alice", PASSWORD), ("shop", locked.wrong), ("alice", locked.wrong), ("x", locked.secret)):
        assert attempt(locked, login, password) == 454
    with locked.smtp() as c:
        assert [c.cmd(line).code for line in ("AUTH LOGIN", b64("alice"), b64(PASSWORD))] == [334, 334, 454]
        assert [c.cmd(line).code for line in ("AUTH LOGIN", "*", "NOOP")] == [334, 501, 250]


@pytest.mark.parametrize("tries, code", [(2, 235), (3, 454)])
def test_a_connection_has_few_tries(locked, tries, code):
    with locked.smtp() as c:
        for _ in range(tries):
            c.expect("AUTH PLAIN " + plain("shop", locked.wrong), 454)
        c.expect("AUTH PLAIN " + plain("shop", locked.secret), code)
