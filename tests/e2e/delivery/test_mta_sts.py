"""MTA-STS (RFC 8461) with a real HTTPS server: what a policy demands, and how long it holds."""
import os
import threading

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.published import POLICY_PATH, World
from harness.wait import wait_until

LONG = ".".join(["a" * 60] * 3) + ".example"


@pytest.fixture(scope="module")
def w():
    w = World(Box("mta-sts"))
    s = w.sinks = {name: w.domain(f"{name}.example") for name in ("good", "star", "deep", "other-mx", "dane-wins", "slow", "refreshed", "our-fault")}
    for name in ("stranger", "testing", "none", "excepted", "redirects", "huge", "garbled", "web-cert", "private", "two", "changes", "stays",
                 "dane-first"):
        s[name] = w.domain(f"{name}.example", w.stranger.issue(f"mx.{name}.example"))
    s["expired"] = w.domain("expired.example", w.authority.issue("mx.expired.example", days=-1))
    s["misnamed"] = w.domain("misnamed.example", w.authority.issue("misnamed.example"))
    s["plain"], s["testing-plain"] = w.domain("plain.example", None), w.domain("testing-plain.example", None)
    text = {name: w.policy(f"{name}.example") for name in s}
    w.policy("star.example", mx="*.STAR.example")
    w.policy("deep.example", mx="*.example")
    w.policy("other-mx.example", mx="mail.other-mx.example")
    w.policy("testing.example", "testing")
    w.policy("testing-plain.example", "testing")
    w.policy("none.example", "none")
    w.policy("refreshed.example", max_age=4)
    w.policy("redirects.example", page=(301, {"Location": f"https://mta-sts.stranger.example:{w.web.port}{POLICY_PATH}"}, ""))
    w.policy("huge.example", page=text["huge"] + "x: y\r\n" * 11000)
    w.policy("garbled.example", page="<html>")
    w.web.certificates["mta-sts.web-cert.example"] = w.stranger.issue("mta-sts.web-cert.example")
    w.dns.set("mta-sts.private.example", "A", "127.9.9.9")
    w.dns.txt("_mta-sts.two.example", "v=STSv1; id=1", "v=STSv1; id=2")
    w.tlsa(s["dane-wins"], w.stranger.file)
    w.tlsa(s["dane-first"])
    w.released = threading.Event()
    w.policy("slow.example", page=lambda: w.released.wait(60) and text["slow"])
    w.dns.mx(LONG, (10, "mx.good.example", None))
    w.policy(LONG, mx="mx.good.example")
    w.dns.mx("neighbour.example", (10, "mx.stranger.example", None))
    w.dns.publish()
    w.box.start(config=w.settings(refused_networks=["127.9.0.0/16"], timeouts={"idle": "0s"},
                                  tls_policies=[{"destination": "excepted.example", "mode": "opportunistic"}]))
    yield w
    w.released.set()
    w.close()


@pytest.mark.parametrize("domain", ["good.example", "star.example", LONG], ids=["good", "star", "long"])
def test_enforced_and_fetched_once(w, domain):
    for n in range(2):
        r = w.send(f"{n}@{domain}")
        assert (r["status"], r["cert"], r["tls_policy"]) == ("delivered", "verified", "mta-sts")
    assert w.web.fetches(domain) == 1


@pytest.mark.parametrize("name,why", [
    ("stranger", "MTA-STS, for mx.stranger.example: self-signed"), ("expired", "expired"), ("misnamed", "hostname mismatch"),
    ("plain", "does not offer STARTTLS"), ("other-mx", "does not name this host"), ("deep", "does not name this host"),
    ("dane-wins", "no matching DANE")])
def test_mail_waits(w, name, why):
    r = w.send(f"user@{name}.example")
    assert r["status"] == "deferred" and why in r["reply"]
    assert not w.sinks[name].all(f"user@{name}.example")


@pytest.mark.parametrize("name,result", [
    ("testing", "certificate-not-trusted"), ("testing-plain", "starttls-not-supported"), ("none", None), ("excepted", None), ("two", None),
    ("dane-first", None), ("redirects", "sts-policy-fetch-error"), ("huge", "sts-policy-fetch-error"), ("private", "sts-policy-fetch-error"),
    ("garbled", "sts-policy-invalid"), ("web-cert", "sts-webpki-invalid")])
def test_mail_goes(w, name, result):
    """None of these hosts would pass an enforced policy."""
    assert w.send(f"user@{name}.example")["status"] == "delivered"
    assert bool(w.sinks[name].one().session.tls) == (name != "testing-plain")
    w.box.log("deliverer").wait("delivery", rcpt=f"user@{name}.example")
    assert [r["result"] for r in w.box.log("deliverer").events("tls_policy_failed", domain=f"{name}.example")] == [result] * bool(result)
    if name == "private":
        assert "refused_networks" in w.box.log("deliverer").wait("mta_sts_failed", domain="private.example")[0]["reason"]


def test_neighbour_at_the_same_host_is_not_affected(w):
    assert w.send("user@neighbour.example")["status"] == "delivered"


def test_slow_server_holds_up_its_domain_only(w):
    id_ = w.box.submit("user@slow.example")
    wait_until(lambda: w.web.fetches("slow.example"))
    assert w.send("meanwhile@good.example")["status"] == "delivered"
    assert not w.sinks["slow"].sessions
    w.released.set()
    assert w.outcome(id_)["cert"] == "verified"


def test_new_id_is_noticed(w):
    assert w.send("user@changes.example")["status"] == "deferred"
    w.policy("changes.example", "testing", id_="2")
    w.dns.publish()

    def arrived():
        Cli(w.box).run("queue", "flush", "changes.example")
        return w.sinks["changes"].all()

    wait_until(arrived, 40, poll=0.5)
    assert w.web.fetches("changes.example") == 2


def test_refreshed_without_mail(w):
    w.send("user@refreshed.example")
    wait_until(lambda: w.web.fetches("refreshed.example") > 1, 30)


def test_our_own_fault_is_no_reason_for_less(w):
    """Without the file of authorities no policy can be fetched."""
    w.box.restart("deliverer")  # libcurl keeps them for a while
    os.rename(w.authority.file, w.authority.file + ".gone")
    try:
        r = w.send("user@our-fault.example")
    finally:
        os.rename(w.authority.file + ".gone", w.authority.file)
    assert r["status"] == "deferred" and not w.sinks["our-fault"].sessions


def test_outlives_record_server_and_deliverer(w):
    assert w.send("1@stays.example")["status"] == "deferred"
    w.dns.txt("_mta-sts.stays.example")
    w.dns.set("mta-sts.stays.example", "A")
    w.dns.publish()
    w.box.restart("deliverer")
    id_ = w.box.submit("2@stays.example")
    Cli(w.box).ok("queue", "flush", "stays.example")
    r = w.outcome(id_)
    assert (r["status"], r["tls_policy"]) == ("deferred", "mta-sts")
    assert Cli(w.box).json("notes", "mta-sts/stays")[0]["value"] == "1 enforce 86400 mx.stays.example"


def test_authorities_of_the_system_are_not_read_for_each_domain():
    """They do not know our web server, so every fetch fails; but not before they are needed."""
    w = World(Box("mta-sts-system"))
    domains = [f"d{i}.example" for i in range(20)]
    try:
        host = w.host("mx.example")
        for domain in domains:
            w.dns.mx(domain, (10, host.name, None))
            w.policy(domain, mx=host.name)
        w.dns.publish()
        settings = w.settings(threads=1)
        del settings["delivery"]["tls_ca_file"]
        w.box.start(config=settings)

        def octets_read():
            with open(f"/proc/{w.box.processes['deliverer'].pid}/io", encoding="ascii") as f:
                return int(f.readline().split()[1])

        w.send(f"user@{domains[0]}")
        before = octets_read()
        w.box.submit([f"user@{domain}" for domain in domains[1:]])
        wait_until(lambda: len(host.all()) == len(domains), 40, "all mail has come")
        assert len(w.box.log("deliverer").wait("mta_sts_failed", len(domains))) == len(domains)
        assert octets_read() - before < len(domains) // 2 * os.path.getsize("/etc/ssl/certs/ca-certificates.crt")
    finally:
        w.close()
