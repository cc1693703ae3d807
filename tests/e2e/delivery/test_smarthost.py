"""Next hops with a login, TLS policies by destination, and fallback relays. The other end is a real Postfix with Dovecot."""
import json
import os

import pytest
import yaml

from harness import tls
from harness.box import ROOT, SIGHUP, Box
from harness.cli import Cli
from harness.dovecot import Dovecot
from harness.ports import free_port
from harness.postfix import Postfix
from harness.wait import wait_until
from harness.reload import reload

PASSWORD = "s3cret with spaces"


def secret(box, name, text):
    path = os.path.join(box.dir, name)
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)
    os.chmod(path, 0o600)
    return path


@pytest.fixture(scope="module")
def relayed(request):
    """One Postrider that sends through one Postfix, in every way."""
    b = Box(request.module.__name__)
    os.chmod(b.dir, 0o755)
    cert, key = tls.make(b.dir, "smart.test.example")
    users = Dovecot({"relay": PASSWORD, "other": "x"})
    b.smart = Postfix(("127.0.0.2", b.smtp_port), cert, key, users.path)
    b.dns.zone("smart.test.example A 127.0.0.1")
    b.dns.zone("alias.test.example A 127.0.0.1")
    good, wrong = secret(b, "good", PASSWORD + "\n"), secret(b, "wrong", "guess\n")
    s = b.smart
    hop, wrapped, clear = f"[smart.test.example]:{s.port}", f"smtps:[smart.test.example]:{s.tls_port}", f"[127.0.0.1]:{s.plain_port}"
    alias, bare = f"[alias.test.example]:{s.port}", f"[127.0.0.1]:{s.port}"
    # Next hops whose mail exchangers are looked up. What DNS says proves nothing: "test.example" is in the certificate, "forged" not.
    b.dns.zone("test.example MX 10 smart.test.example")
    b.dns.zone("forged.example MX 10 smart.test.example")
    near, forged = f"test.example:{s.port}", f"forged.example:{s.port}"
    b.dns.zone("table.test.example A 127.0.0.1")
    table = f"[table.test.example]:{s.port}"
    b.hops = {"starttls": hop, "wrapped": wrapped, "clear": clear, "alias": alias, "bare": bare}
    b.wrong = wrong
    login = {"login": "relay", "password_file": good}
    b.start(config={
        "queue": {"retry": ["1s", "1s"], "retry_jitter": "0%", "delay_warning": "0s"},
        "delivery": {
            "tls_ca_file": cert,
            "timeouts": {"connect": "5s"},
            "credentials": [
                dict(login, next_hop=hop),
                {"next_hop": wrapped, "password_file": secret(b, "both", f"relay:{PASSWORD}\n"), "mechanisms": ["PLAIN"]},
                dict(login, next_hop=clear),
                dict(login, next_hop=alias),
                dict(login, next_hop=near),
                dict(login, next_hop=forged),
                dict(login, next_hop=bare, password_file=wrong, mechanisms=["LOGIN", "PLAIN"]),
            ],
            "credentials_table": "passwords",
            "tls_policies": [{"destination": bare, "mode": "verified", "names": ["smart.test.example"]},
                             {"destination": table, "mode": "verified", "names": [".test.example"]}],
        },
        "tables": [{"name": "passwords", "entries": [f"table.test.example relay:{PASSWORD}"]}],
        "routes": [
            {"domain": "starttls.example", "via": hop},
            {"domain": "wrapped.example", "via": wrapped},
            {"domain": "table.example", "via": table},
            {"domain": "clear.example", "via": clear},
            {"domain": "alias.example", "via": alias},
            {"domain": "near.example", "via": near},
            {"domain": "forger.example", "via": forged},
            {"domain": "wrong.example", "via": bare},
            {"domain": "dead.example", "via": f"[127.0.0.1]:{b.smtp_port}", "fallback": [f"[127.0.0.5]:{b.smtp_port}", hop]},
        ],
    })
    yield b
    s.close()
    users.close()
    b.close()


def deferred(b, id_):
    """What the log says of the first attempt."""
    line = b.log("deliverer").wait("delivery", id=id_, timeout=60)[0]
    assert line["status"] == "deferred", line
    return line


def test_login_after_starttls(relayed):
    b = relayed
    id_ = b.submit("a@starttls.example")
    b.sink.one("a@starttls.example", timeout=60)
    line = b.log("deliverer").wait("delivery", id=id_)[0]
    assert line["tls"] == "TLSv1.3" and line["cert"] == "verified" and line["cipher"]
    wait_until(lambda: "sasl_method=SCRAM-SHA-256, sasl_username=relay" in b.smart.log(), 30, "Postfix says who it was")


def test_tls_from_the_first_byte(relayed):
    b = relayed
    b.submit("a@wrapped.example")
    b.sink.one("a@wrapped.example", timeout=60)
    wait_until(lambda: "sasl_method=PLAIN, sasl_username=relay" in b.smart.log(), 30, "Postfix says who it was")


def test_login_from_a_table(relayed):
    b = relayed
    b.submit("a@table.example")
    b.sink.one("a@table.example", timeout=60)


def test_password_is_not_sent_in_clear(relayed):
    b = relayed
    line = deferred(b, b.submit("a@clear.example"))
    assert "TLS is required" in line["reply"]


def test_certificate_must_be_that_of_the_next_hop(relayed):
    b = relayed
    line = deferred(b, b.submit("a@alias.example"))
    assert "hostname mismatch" in line["reply"] and line["stage"] == "starttls"


def test_a_session_stands_for_the_names_that_were_checked(relayed):
    """Two next hops lead to one host. A session that was resumed for one must not count as a certificate check for the other."""
    b = relayed
    for i in range(2):
        b.submit(f"{i}@near.example")
        b.sink.one(f"{i}@near.example", timeout=60)
    line = deferred(b, b.submit("a@forger.example"))
    assert "hostname mismatch" in line["reply"] and line["stage"] == "starttls"


def test_dead_hosts_then_the_fallback(relayed):
    b = relayed
    b.submit("a@dead.example")
    b.sink.one("a@dead.example", timeout=60)


def test_refused_login_holds_mail_until_it_is_put_right(relayed):
    b = relayed
    id_ = b.submit("a@wrong.example", sender="wrong-back@src.example")
    line = deferred(b, id_)
    assert "the login was refused: 535 5.7.8" in line["reply"] and line["enh"] == "4.7.8"
    failed = b.log("deliverer").wait("login_failed")[0]
    assert failed["login"] == "relay" and failed["dest"] == b.hops["bare"]

    def named():
        return [d for d in b.api.get("/api/v1/destinations") if "login was refused" in (d.get("last_error") or "")]

    wait_until(named, 30, "the destination says why")
    secret(b, "wrong", PASSWORD + "\n")
    b.processes["deliverer"].signal(SIGHUP)
    b.sink.one("a@wrong.example", timeout=60)
    assert not b.sink.all("wrong-back@src.example")


def test_example(relayed, box):
    """deploy/examples/smarthost.yaml, with this Postfix as the provider's relay: all mail by it, ours by a server of our own, and by the
    second relay when the first cannot be reached."""
    with open(os.path.join(ROOT, "deploy", "examples", "smarthost.yaml"), encoding="utf-8") as f:
        text = f.read()
    s = relayed.smart
    internal = box.new_sink(host=box.host(), tls=tls.server_context(*tls.make(box.dir, "mail.internal.example")),
                            extensions=["STARTTLS", "8BITMIME"])
    box.dns.zone("smart.test.example A 127.0.0.1")
    box.dns.zone(f"mail.internal.example A {internal.host}")
    password = secret(box, "password", PASSWORD)

    def example(port):
        ours = text
        for theirs, mine in (("[smtp.provider.example]:587", f"[smart.test.example]:{port}"),
                             ("[smtp2.provider.example]:465", f"[smart.test.example]:{s.tls_port}"),
                             ("[mail.internal.example]:25", f"[mail.internal.example]:{box.smtp_port}"),
                             ("127.0.0.1:25", f"127.0.0.1:{box.listen_port}"), ("app@example.com", "relay"),
                             ("/etc/postrider/relay.password", password)):
            assert theirs in ours
            ours = ours.replace(theirs, mine)
        c = yaml.safe_load(ours)
        return {"ingress": c["ingress"], "routes": c["routes"],
                "delivery": dict(c["delivery"], tls_ca_file=relayed.config["delivery"]["tls_ca_file"])}

    def sent(to):
        id_ = box.submit(to)
        return box.log("deliverer").wait("delivery", id=id_, timeout=60)[0]

    box.start(config=example(s.port))
    line = sent("first@anywhere.example")
    assert line["status"] == "delivered" and line["cert"] == "verified", line
    relayed.sink.one("first@anywhere.example", timeout=60)
    assert sent("colleague@example.com")["status"] == "delivered"
    assert internal.one("colleague@example.com").session.tls
    reload(box, example(free_port()))
    box.submit("second@anywhere.example")
    relayed.sink.one("second@anywhere.example", timeout=60)


def test_logins_of_a_table_alone(relayed, box):
    """Without other credentials or a policy, TLS is still verified."""
    box.dns.zone("smart.test.example A 127.0.0.1")
    box.start(config={
        "routes": [{"domain": "*", "via": f"[smart.test.example]:{relayed.smart.port}"}],
        "tables": [{"name": "passwords", "entries": [f"smart.test.example relay:{PASSWORD}"]}],
        "delivery": {"credentials_table": "passwords", "tls_ca_file": relayed.config["delivery"]["tls_ca_file"]},
    })
    id_ = box.submit("alone@anywhere.example")
    relayed.sink.one("alone@anywhere.example", timeout=60)
    line = wait_until(lambda: [e for e in box.log("deliverer").events("delivery") if e["id"] == id_], 20, "its line")[0]
    assert line["cert"] == "verified"


def test_another_login_after_a_reload(relayed, box):
    """The connection of the old login is still open, and takes no more mail."""
    hop = f"[smart.test.example]:{relayed.smart.port}"
    box.dns.zone("smart.test.example A 127.0.0.1")

    def config(login, password):
        return {"routes": [{"domain": "*", "via": hop}],
                "delivery": {"tls_ca_file": relayed.config["delivery"]["tls_ca_file"], "timeouts": {"idle": "10m"},
                             "credentials": [{"next_hop": hop, "login": login, "password_file": secret(box, login, password)}]}}

    box.start(config=config("relay", PASSWORD))
    box.log("deliverer").wait("delivery", id=box.submit("old@anywhere.example"), status="delivered", timeout=60)
    reload(box, config("other", "x"))
    box.submit("new@anywhere.example")
    wait_until(lambda: "sasl_username=other" in relayed.smart.log(), 60, "Postfix says who it was")


def test_login_of_a_domain_by_its_exchangers(box):
    """The login is for a domain that also gets direct mail. An attacker who forges its MX record must not get the password."""
    cert, key = tls.make(box.dir, "mx.thief.example")
    thief = box.new_sink(host=box.host(), tls=tls.server_context(cert, key), extensions=["STARTTLS", "AUTH PLAIN"], strict=False)
    box.dns.mx("provider.example", (10, "mx.thief.example", thief.host))
    box.start(config={
        "queue": {"retry": ["1h"]},
        "delivery": {"tls_ca_file": cert, "credentials": [{"next_hop": "provider.example", "login": "relay",
                                                           "password_file": secret(box, "password", PASSWORD)}]},
    })
    line = deferred(box, box.submit("a@provider.example"))
    assert "hostname mismatch" in line["reply"]
    assert not [c for s in thief.sessions for c in s.commands if str(c).upper().startswith("AUTH")]


def test_no_secret_is_shown(relayed):
    b, cli = relayed, Cli(relayed)
    assert PASSWORD not in cli.ok("config", "show") and cli.ok("config", "diff") == ""
    with open(b.config_path, encoding="utf-8") as f:
        other = secret(b, "other.yaml", f.read().replace(f"relay:{PASSWORD}", f"relay:{PASSWORD}!"))
    r = cli.run("config", "diff", other, "-o", "json")
    assert [c["path"] for c in json.loads(r.stdout)] == ["tables[passwords].entries"] and PASSWORD not in r.stdout + r.stderr, r
    for name in os.listdir(b.dir):
        if name.endswith(".log"):
            with open(os.path.join(b.dir, name), encoding="utf-8", errors="replace") as f:
                assert PASSWORD not in f.read()
