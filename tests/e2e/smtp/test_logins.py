"""Users who are in databases, in a directory, behind saslauthd, or come with a token."""
import base64
import json
import os
import threading
import time
from http.server import ThreadingHTTPServer

import pytest

from harness import tls
from harness.box import Box
from harness.cli import Cli
from harness.databases import Postgres, Saslauthd, Slapd
from harness.jwt import Keys, url64
from harness.smtp import mail
from harness.users import b64, plain
from harness.wait import wait_until
from harness.logins import ALICE, Provider, SECRET, hashed


PEOPLE = f"""
dn: uid=bob,dc=example
objectClass: inetOrgPerson
uid: bob
cn: Bob
sn: B
mail: bob@src.example
userPassword: {SECRET}
"""


@pytest.fixture(scope="module")
def served():
    b, d, directory = Box("logins"), Postgres(), Slapd(PEOPLE)
    b.keys, b.database = Keys(), d
    saslauthd = Saslauthd(directory.url, "dc=example", "(mail=%u@%r)")
    provider = ThreadingHTTPServer(("127.0.0.1", 0), Provider)
    threading.Thread(target=provider.serve_forever, daemon=True).start()
    with open(os.path.join(b.dir, "jwks.json"), "w", encoding="utf-8") as f:
        json.dump(b.keys.jwks, f)
    d.sql("CREATE TABLE users(login text, hash text)")
    d.sql(f"INSERT INTO users VALUES ('{ALICE}', '{hashed(b, SECRET)}'), ('dovecot@src.example', '{{CRYPT}}{hashed(b, SECRET)}'), "
          "('old@src.example', '{MD5}x')")
    cert, key = tls.make(b.dir)
    b.start(config={
        "tables": [
            {"name": "hashes", "type": "pgsql", "servers": [f"unix:{d.dir}/.s.PGSQL.{d.port}"], "user": "root", "database": "postgres",
             "query": "SELECT hash FROM users WHERE login = '%s'", "cache": {"ttl": 0, "negative_ttl": 0}},
            {"name": "staff", "type": "ldap_login", "servers": [directory.url], "ldap": {"base": "dc=example", "attributes": ["mail"]},
             "query": "(uid=%s)"},
            {"name": "pam", "type": "saslauthd", "servers": [f"unix:{saslauthd.path}"], "query": "smtp"},
            {"name": "tokens", "type": "oauth", "servers": [f"http://127.0.0.1:{provider.server_port}/introspect"], "user": "postrider",
             "password": "client-secret", "oauth": {"scope": "smtp", "discovery": "https://idp.example/.well-known/openid-configuration"}},
            {"name": "signed", "type": "oauth", "file": os.path.join(b.dir, "jwks.json"),
             "oauth": {"issuer": "https://idp.example", "audience": "mail"}},
        ],
        "ingress": {"listeners": [{"name": "main", "address": f"127.0.0.1:{b.listen_port}", "kind": "submission",
                                   "tls": {"certificate": cert, "key": key}}],
                    "auth": {"tables": ["hashes", "staff", "pam", "signed", "tokens"], "failures_per_network": "unlimited",
                             "failures_per_connection": 100, "failure_delay": "0s"}}})
    yield b
    text = "".join(b.log(role).text() for role in b.processes)
    b.close()
    for s in (saslauthd, directory, d):
        s.close()
    provider.shutdown()
    for secret in (SECRET, b64(SECRET), plain(ALICE, SECRET), "good-token", "client-secret", "$y$"):
        assert secret not in text


def session(b):
    c = b.smtp()
    c.starttls()
    c.ehlo()
    return c


def logged(b, name):
    """The log has this login for the last AUTH that succeeded."""
    wait_until(lambda: ([e["login"] for e in b.log("ingress").events("auth", result="ok")] or [None])[-1] == name, what=name)


def test_mechanisms(served):
    with session(served) as c:
        assert c.extensions["AUTH"] == ["PLAIN", "LOGIN", "OAUTHBEARER", "XOAUTH2"]


@pytest.mark.parametrize("login, name", [
    (ALICE, ALICE), ("Alice@SRC.example", ALICE), ("dovecot@src.example", "dovecot@src.example"),
    ("bob", "bob@src.example"),              # by its uid in the directory, which knows the address
    ("bob@src.example", "bob@src.example"),  # by saslauthd
])
def test_passwords(served, fresh, login, name):
    with session(served) as c:
        assert c.cmd("AUTH PLAIN " + plain(login, "wrong")) == 535
        assert c.cmd("AUTH PLAIN " + plain(login, "")) in (501, 535)
        assert c.cmd("AUTH PLAIN " + plain(login, SECRET, "other@src.example")) == 535
        c.expect("AUTH PLAIN " + plain(login, SECRET), 235)
        c.message(ALICE, fresh, mail())
        logged(served, name)
    with session(served) as c:
        c.expect("AUTH LOGIN", 334)
        c.expect(b64(login), 334)
        c.expect(b64(SECRET), 235)


def test_nobody(served):
    with session(served) as c:
        for login in ["nobody@src.example", "*", "bob*", "' OR '1'='1", "old@src.example"]:
            assert c.cmd("AUTH PLAIN " + plain(login, SECRET)) == 535, login


def test_a_changed_password_counts_at_once(served):
    served.database.sql(f"INSERT INTO users VALUES ('carl', '{hashed(served, 'one')}')")
    with session(served) as c:
        c.expect("AUTH PLAIN " + plain("carl", "one"), 235)
    served.database.sql(f"UPDATE users SET hash = '{hashed(served, 'two')}' WHERE login = 'carl'")
    with session(served) as c:
        assert c.cmd("AUTH PLAIN " + plain("carl", "one")) == 535
        c.expect("AUTH PLAIN " + plain("carl", "two"), 235)


def bearer(token, login=""):
    return b64(f"n,{'a=' + login if login else ''},\1host=mx\1port=587\1auth=Bearer {token}\1\1")


def xoauth2(token, login=ALICE):
    return b64(f"user={login}\1auth=Bearer {token}\1\1")


def refusal(c, command, end):
    """The client learns why, confirms, and gets the 535."""
    r = c.expect(command, 334)
    why = json.loads(base64.b64decode(r.text.split()[-1]))
    assert c.cmd(end) == 535
    return why


def test_tokens(served, fresh):
    keys = served.keys
    for token in ["good-token", "for-us", keys.token(), keys.token("ES256", "e")]:
        for command in ["AUTH OAUTHBEARER " + bearer(token), "AUTH OAUTHBEARER " + bearer(token, ALICE), "AUTH XOAUTH2 " + xoauth2(token)]:
            with session(served) as c:
                c.expect(command, 235)
                logged(served, ALICE)
    with session(served) as c:
        c.expect("AUTH OAUTHBEARER", 334)
        c.expect(bearer("good-token"), 235)
        c.message(ALICE, fresh, mail())


def test_tokens_that_are_refused(served):
    keys, now = served.keys, int(time.time())
    tampered = keys.token().split(".")
    tampered[1] = url64({"iss": "https://idp.example", "aud": "mail", "exp": now + 600, "email": "root@src.example"})
    none = url64({"alg": "none"}) + "." + tampered[1] + "."
    bad = ["nonsense", "revoked", "old", "other-scope", "for-others", ".".join(tampered), none, keys.token(exp=now - 600), keys.token(iss="https://evil.example"),
           keys.token(aud="others"), keys.token(email=None), keys.token("HS256", "o"), keys.token("RS256", "e"), keys.token(nbf=now + 600)]
    with session(served) as c:
        for token in bad:
            why = refusal(c, "AUTH OAUTHBEARER " + bearer(token), "AQ==")
            assert why["status"] == "invalid_token" and why["openid-configuration"].startswith("https://idp.example/"), why
        assert refusal(c, "AUTH XOAUTH2 " + xoauth2("nonsense"), "")["status"] == "401"
        refusal(c, "AUTH OAUTHBEARER " + bearer("good-token", "bob@src.example"), "AQ==")
        assert c.cmd("AUTH OAUTHBEARER " + b64("x")) == 501
        assert c.cmd("AUTH XOAUTH2 " + b64(f"user={ALICE}\1\1")) == 501


def test_check(served):
    r = Cli(served).run("table", "check")
    assert r.returncode == 0, r.stdout + r.stderr
    r = Cli(served).run("table", "query", "staff", "bob")
    assert r.returncode == 5 and "only checks logins" in r.stderr


def test_an_unreachable_database_is_temporary(served):
    served.database.stop()
    with session(served) as c:
        assert c.cmd("AUTH PLAIN " + plain(ALICE, SECRET)) == 454
    served.database.start()

    def logs_in():
        with session(served) as c:
            r = c.cmd("AUTH PLAIN " + plain(ALICE, SECRET))
            assert r in (235, 454), r  # a server that was down for long is tried twice a second
            return r == 235
    wait_until(logs_in, 30, "the database is asked again")


def test_hashes_in_the_configuration_are_not_shown(box):
    def config(bob):
        return {"tables": [{"name": "users", "entries": [f"{ALICE} {first}", f"bob {bob}"]}],
                "ingress": {"auth": {"tables": ["users"]},
                            "listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}", "auth": "optional", "auth_in_clear": True}]}}

    box.write_config()
    first, second, cli = hashed(box, "first"), hashed(box, "second"), Cli(box)
    box.start(config=config(first))
    assert cli.run("config", "diff").returncode == 0
    box.write_config(config(second))
    changed = cli.run("config", "diff")
    assert changed.returncode == 1 and "$y$" not in changed.stdout + changed.stderr + cli.ok("config", "show")
    box.write_config({"tables": [{"name": "users", "type": "http", "servers": [f"http://me:open-sesame@127.0.0.1:{box.listen_port}/%s"]}]})
    shown = cli.run("config", "show")
    assert "users" in shown.stdout and "open-sesame" not in shown.stdout + shown.stderr
