"""DANE (RFC 7672) against a signed zone behind unbound; the table of TLS policies; what REQUIRETLS makes of both."""
import pytest

from harness.box import SIGHUP, Box
from harness.cli import Cli
from harness.postfix import Postfix
from harness.published import World
from harness.reload import reload
from harness.sink import DEFAULT_EXTENSIONS
from harness.smtp import mail
from harness.tls import server_context
from harness.wait import wait_until

TABLE = ["tabled.example dane-only", ".secure.example secure", "named.secure.example secure match=other.example", "clear.example none",
         "odd.example fingerprint match=00", "only.example none", "strict.relayed.example encrypt"]


def signed_hosts(w):
    """name -> sink, for domains whose mail arrives."""
    hosts = {}
    for name, form in {"ee": {}, "ee-cert-512": {"selector": 0, "matching": 2}, "ee-whole-key": {"matching": 0}}.items():
        hosts[name] = w.domain(f"{name}.example", w.stranger.issue("any.other.example", days=-1))
        w.tlsa(hosts[name], **form)
    for name, holder in {"ta": "mx.ta.example", "ta-domain": "ta-domain.example"}.items():
        hosts[name] = w.domain(f"{name}.example", w.stranger.issue(holder))
        w.tlsa(hosts[name], w.stranger.file, usage=2, selector=0)
    # A CNAME: the records are at its end; or at its beginning, if it leads into an unsigned zone.
    for name, target in {"alias": "real.hoster.example", "alias-out": "real.unsigned.example"}.items():
        s = hosts[name] = w.host(target, w.stranger.issue(target))
        w.dns.mx(f"{name}.example", (10, f"mx.{name}.example", None))
        w.dns.set(f"mx.{name}.example", "CNAME", target + ".")
        w.dns.tlsa(target if name == "alias" else f"mx.{name}.example", s.port, s.certificate)
    hosts["many"] = w.domain("many.example", w.stranger.issue("mx.many.example"))  # too large for UDP
    w.tlsa(hosts["many"], hosts["many"].certificate, *(w.stranger.issue("old.example")[0] for _ in range(10)), selector=0, matching=0)
    hosts["implicit"] = w.host("implicit.example", w.stranger.issue("implicit.example"))
    w.tlsa(hosts["implicit"])
    return hosts


@pytest.fixture(scope="module")
def w():
    w = World(Box("dane"))
    b, wrong = w.box, w.stranger.issue("wrong.example")[0]
    w.good = signed_hosts(w)
    s = w.sinks = {name: w.domain(f"{name}.example") for name in (
        "wrong", "bogus", "bogus-mx", "bogus-a", "missing", "unusable", "only", "tabled", "clear", "odd", "rolls", "a.unsigned", "falls")}
    s["stripped"], s["unusable-plain"], s["plain"] = (w.domain(f"{n}.example", None) for n in ("stripped", "unusable-plain", "plain"))
    s["ta-name"] = w.domain("ta-name.example", w.stranger.issue("else.example"))
    for name in ("wrong", "stripped", "a.unsigned", "falls"):
        w.tlsa(s[name], wrong)
    for name in ("bogus", "bogus-mx", "bogus-a", "rolls"):
        w.tlsa(s[name])
    for name in ("unusable", "unusable-plain"):
        w.tlsa(s[name], wrong, usage=1)
    w.tlsa(s["ta-name"], w.stranger.file, usage=2)
    w.dns.spoil(f"_{b.smtp_port}._tcp.mx.bogus.example", "TLSA")
    w.dns.spoil("bogus-mx.example", "MX")
    w.dns.spoil("mx.bogus-a.example", "A")
    w.dns.mx("second.example", (10, "mx.bogus.example", None), (20, "mx.wrong.example", None), (30, "mx.ee.example", None))
    w.dns.mx("shares.unsigned.example", (10, "mx.wrong.example", None))
    s["hoster"] = w.host("mx.hoster.example", extensions=(*DEFAULT_EXTENSIONS, "REQUIRETLS"))
    s["dane-hoster"] = w.host("dane.hoster.example", w.stranger.issue("x.example"), extensions=(*DEFAULT_EXTENSIONS, "REQUIRETLS"))
    w.tlsa(s["dane-hoster"])
    for name in ("hosted", "hosted.unsigned", "by-policy.unsigned", "a.secure", "named.secure"):
        w.dns.mx(f"{name}.example", (10, "mx.hoster.example", None))
    w.policy("by-policy.unsigned.example", mx="*.hoster.example")
    for name, host in {"fits": "ee", "misfits": "wrong", "forged": "ee"}.items():
        w.dns.mx(f"{name}.unsigned.example", (10, f"mx.{host}.example", None))
    w.policy("forged.unsigned.example", mx="*.hoster.example")
    w.dns.mx("hosted-dane.example", (10, "dane.hoster.example", None))
    s["b.secure"] = w.domain("b.secure.example")
    s["relay"] = w.host("relay.example", None)
    w.policy("hidden.falls.example")
    w.dns.publish()
    own, relay = w.authority.issue("mx.test.example"), f"[relay.example]:{b.smtp_port}"
    b.start(config={
        **w.settings(tls_table="tls", tls_policies=[{"destination": "only.example", "mode": "dane-only"}]),
        "ingress": {"listeners": [{"name": "main", "address": f"127.0.0.1:{b.listen_port}", "tls": {"certificate": own[0], "key": own[1]}}]},
        "limits": [{"destination": "mx:*", "connections": 20}],  # domains with the same hosts are one destination
        "routes": [*({"domain": name, "via": "mx", "fallback": [relay]} for name in ("falls.example", ".falls.example")),
                   {"domain": ".relayed.example", "via": relay}],
        "tables": [{"name": "tls", "type": "inline", "entries": TABLE}]})
    yield w
    w.close()


@pytest.mark.parametrize("name", ["ee", "ee-cert-512", "ee-whole-key", "ta", "ta-domain", "alias", "alias-out", "many", "implicit"])
def test_records_vouch_for_the_host(w, name):
    """No authority of ours has signed these certificates; with DANE-EE they have another name and have expired."""
    r = w.send(f"user@{name}.example")
    assert (r["status"], r["cert"], r["tls_policy"]) == ("delivered", "verified", "dane")
    assert w.good[name].one(f"user@{name}.example").session.tls


@pytest.mark.parametrize("name,why", [
    ("wrong", "DANE, for mx.wrong.example: no matching DANE TLSA records"), ("stripped", "does not offer STARTTLS"),
    ("ta-name", "hostname mismatch"), ("bogus", "signature is wrong"), ("bogus-mx", "no answer"), ("bogus-a", "no answer"),
    ("unusable-plain", "does not offer STARTTLS"), ("only", "dane-only"), ("tabled", "dane-only"), ("odd", "the table of TLS policies")])
def test_mail_waits(w, name, why):
    r = w.send(f"user@{name}.example")
    assert r["status"] == "deferred" and why in r["reply"]
    assert not w.sinks[name].all(f"user@{name}.example")


@pytest.mark.parametrize("name,tls", [("missing", True), ("a.unsigned", True), ("unusable", True), ("plain", False), ("clear", False)])
def test_without_records_that_count(w, name, tls):
    r = w.send(f"user@{name}.example")
    assert r["status"] == "delivered" and r.get("cert") != "verified"
    assert bool(w.sinks[name].one().session.tls) == tls
    assert not w.box.log("deliverer").events("dnssec_off")


def test_next_host_after_a_bogus_and_a_wrong_one(w):
    assert w.send("user@second.example")["remote"].startswith("mx.ee.example")
    assert not w.sinks["bogus"].sessions


def test_connection_of_another_domain_is_not_used(w):
    """The unsigned domain has the same host, without DANE, and leaves its connection open."""
    assert w.send("user@shares.unsigned.example")["status"] == "delivered"
    r = w.send("after@wrong.example")
    assert r["status"] == "deferred" and r["dest"] == "mx:mx.wrong.example"
    assert w.send("again@shares.unsigned.example")["status"] == "delivered"


@pytest.mark.parametrize("name,status", [("falls", "deferred"), ("hidden.falls", "deferred"), ("unknown.falls", "delivered")])
def test_fallback_is_no_way_around(w, name, status):
    """The relay has no TLS. The first domain's host fails DANE; the second has an MTA-STS policy, and the DNS hides its hosts."""
    r = w.send(f"user@{name}.example")
    assert r["status"] == status and r["remote"].startswith("relay.example")


def test_sender_may_do_without(w):
    assert w.send("user@stripped.example", content=mail(extra="TLS-Required: No\r\n"))["status"] == "delivered"


def test_key_rollover(w):
    """The host's key changes, with both records published meanwhile, and so does the key of the zone. No old session is resumed."""
    s, new = w.sinks["rolls"], w.stranger.issue("mx.rolls.example")
    s.close_after = 1

    def publish(*certificates):
        w.tlsa(s, *certificates)
        w.dns.publish()

    assert w.send("1@rolls.example")["status"] == "delivered"
    w.dns.roll_key()
    publish(s.certificate, new[0])
    assert w.send("2@rolls.example")["cert"] == "verified"
    publish(new[0])
    wait_until(lambda: w.send("3@rolls.example")["status"] == "deferred", 30, poll=0.3)
    s.tls = server_context(*new)
    Cli(w.box).ok("queue", "flush", "rolls.example")
    wait_until(lambda: not w.box.messages(domain="rolls.example"), 40)


def test_table(w):
    assert w.send("user@b.secure.example")["cert"] == "verified"
    for name in ("a.secure", "named.secure"):  # a good certificate, but of a host that only the DNS names
        assert "hostname mismatch" in w.send(f"user@{name}.example")["reply"]


def test_table_holds_at_a_relay(w):
    for name in ("a", "b"):
        assert w.send(f"user@{name}.relayed.example")["status"] == "delivered"
    assert "does not offer STARTTLS" in w.send("user@strict.relayed.example")["reply"]
    assert w.send("user@c.relayed.example")["status"] == "delivered"


@pytest.mark.parametrize("name,status", [("hosted", "delivered"), ("hosted-dane", "delivered"), ("by-policy.unsigned", "delivered"),
                                         ("hosted.unsigned", "bounced")])
def test_requiretls(w, name, status):
    """DNSSEC or MTA-STS must say that the hoster's server is the domain's."""
    with w.box.smtp() as c:
        c.starttls()
        c.ehlo()
        r = w.outcome(c.message("boss@hosted.example", f"secret@{name}.example", mail(), " REQUIRETLS"))
    assert r["status"] == status and (r["cert"] == "verified" if status == "delivered" else r["enh"] == "5.7.30")


def test_postfix(box):
    w = World(box)
    cert, key = w.stranger.issue("pf.example")
    pf = Postfix((box.sink.host, box.smtp_port), cert, key, "none", extra=(
        "smtpd_sasl_auth_enable = no\nrelay_domains = pf.example, false.example\nrelay_transport = smtp\n"
        "smtpd_relay_restrictions = reject_unauth_destination\n"))
    try:
        for name, record in (("pf", cert), ("false", w.authority.file)):
            w.dns.mx(f"{name}.example", (10, f"mx.{name}.example", pf.host))
            w.dns.tlsa(f"mx.{name}.example", pf.port, record)
        w.dns.publish()
        box.start(config=w.settings(smtp_port=pf.port))
        assert w.send("user@pf.example")["cert"] == "verified"
        assert b"using TLSv1.3" in box.sink.one("user@pf.example").header
        assert "no matching DANE" in w.send("user@false.example")["reply"]
    finally:
        pf.close()
        w.web.close()
        w.dns.close()


def test_resolver_that_does_not_validate(w, box):
    box.start(config={"delivery": {"tls": "dane", "dns": {"servers": [f"127.0.0.1:{w.dns.knot_port}"], "trusted": True}}})
    box.submit("user@src.example")
    box.log("deliverer").wait("dnssec_off")


def test_reload_turns_it_on(w, box):
    """Neither the open connection nor the answers from before count."""
    box.start(config={"delivery": {"smtp_port": w.box.smtp_port, "dns": {"servers": [w.dns.address], "ttl_min": "1h"}}})
    box.log("deliverer").wait("delivery", id=box.submit("before@wrong.example"), status="delivered")
    box.write_config({"delivery": {"tls": "dane", "dns": {"trusted": True}}})
    box.processes["deliverer"].signal(SIGHUP)
    box.log("deliverer").wait("config_reloaded")
    wait_until(lambda: box.submit("later@wrong.example") and box.log("deliverer").events("delivery", status="deferred", tls_policy="dane"), poll=0.5)


def test_check_names_wrong_lines(w):
    r = Cli(w.box).run("config", "check")
    assert r.returncode == 1 and (r.stdout + r.stderr).count("waits: ") == 1 and "mail for odd.example waits" in r.stdout + r.stderr


def test_dane_and_reports_ask_nothing_unless_they_are_turned_on(box):
    box.start()
    box.submit()
    box.sink.one()
    assert not [q for q in box.dns.queries if q[2].startswith(("_smtp", f"_{box.smtp_port}"))]
    box.write_config({"delivery": {"tls": "dane"}})
    r = Cli(box).run("config", "check")
    assert r.returncode == 1 and "delivery.dns.trusted" in r.stdout + r.stderr


def test_signed_host_behind_unsigned_mx(w):
    reload(w.box, {"delivery": {"dane_unsigned_mx": True}})
    try:
        assert w.send("user@fits.unsigned.example")["cert"] == "verified"
        assert [w.send(f"user@{n}.unsigned.example")["status"] for n in ("misfits", "forged")] == ["deferred"] * 2
    finally:
        reload(w.box, {})
