"""Deliverers repeat doctor's checks of our own DNS records and unsubscribe links."""

import os
import pathlib
import subprocess

import pytest
from harness import clock
from harness.cli import Cli
from harness.dns import Rule
from harness.ports import free_port
from harness.receivers import SECRET
from harness.reload import reload
from harness.sending_domain import publish
from harness.wait import wait_until

PTR = "10.2.0.192.in-addr.arpa"
ADDRESS = "192.0.2.10"
HOUR = 3600


class Site:
    """A sender whose records are all right."""

    def __init__(self, box, domain):
        self.box, self.domain, self.host, self.path = box, domain, f"mail.{domain}", f"bounces.{domain}"
        key = os.path.join(box.dir, "k.pem")
        self.lines = Cli(box).ok("dkim", "new", key, "--domain", domain, "--selector", "s1", config=False)
        self.lines += f"""com. IN SOA ns.com. root.com. 1 7200 3600 1209600 3600
{domain}. IN SOA ns.{domain}. root.{domain}. 1 7200 3600 1209600 3600
{domain}. IN MX 10 {self.host}.
{domain}. IN TXT "v=spf1 include:{self.path} -all"
_dmarc.{domain}. IN TXT "v=DMARC1; p=none"
{self.host}. IN A {ADDRESS}
{PTR}. IN PTR {self.host}.
{self.path}. IN MX 10 {self.host}.
{self.path}. IN TXT "v=spf1 a:{self.host} -all"
other.{domain}. IN A 192.0.2.99
"""
        self.config = {
            "hostname": self.host,
            "dkim": {"keys": [{"domain": domain, "selector": "s1", "key_file": key}]},
            "feedback": {"keys": [{"secret": SECRET}], "verp": {"classes": ["bulk"], "domain": self.path}},
        }
        self.mend()

    def mend(self):
        self.box.dns.records.clear()
        publish(self.box.dns, self.lines)

    def start(self):
        self.box.start(config=self.config)
        wait_until(lambda: self.box.dns.asked(f"_dmarc.{self.domain}"), 30, "the first check")
        clock.advance(1)

    def replace(self, name, kind, value):
        self.box.dns.remove(name, kind)
        self.box.dns.zone(f"{name} {kind} {value}")

    def problems(self, kind="dns_record_wrong"):
        """Subject: text, from the log, since a scheduler loses its deliverers while time leaps."""
        log = self.box.log("deliverer")
        begun, ended = log.events("problem", kind=kind), log.events("problem_ended", kind=kind)
        subjects = [e["subject"] for e in ended]
        return {e["subject"]: e["text"] for e in begun if count(begun, e["subject"]) > subjects.count(e["subject"])}

    def let_pass(self, seconds):
        """In leaps, between which the checks have time to end."""
        for _ in range(seconds // 150):
            clock.advance(150, step=150)
            asked = None
            while asked != (asked := len(self.box.dns.queries)):
                clock.advance(0.4)


def count(events, subject):
    return sum(e["subject"] == subject for e in events)


@pytest.fixture
def site(box):
    return Site(box, "postrider-tests.org")


@pytest.mark.parametrize("domain", ["postrider-tests.org", "shop.example"])
def test_records_that_break_later(box, domain):
    s = Site(box, domain)
    s.start()
    box.dns.remove(f"s1._domainkey.{domain}")
    box.dns.remove(PTR)
    s.replace(s.path, "TXT", '"v=spf1 ip4:198.51.100.1 -all"')
    s.replace(s.path, "MX", f"10 other.{domain}")
    assert not s.problems()
    s.let_pass(HOUR)
    found = s.problems()
    assert set(found) == {f"{domain} DKIM", f"{domain} SPF", f"{s.host} PTR", f"{s.path} SPF", f"{s.path} MX"}
    assert "no such name" in found[f"{domain} DKIM"] and ADDRESS in found[f"{s.path} SPF"]

    def check():
        return Cli(box).run("status", "--check")

    wait_until(lambda: check().returncode == 1 and "has no name (PTR)" in check().stdout, 60, check, advance=True)
    s.mend()
    s.let_pass(450)
    assert not s.problems()


@pytest.mark.parametrize("rcode", ["SERVFAIL", "NXDOMAIN"])
def test_a_failing_resolver_neither_begins_nor_ends_one(site, rcode):
    dns = site.box.dns
    dns.remove(PTR)
    site.start()
    site.let_pass(150)
    assert set(site.problems()) == {f"{site.host} PTR"}
    site.mend()
    dns.rules = {name: Rule(rcode) for name, _ in dns.records}
    site.let_pass(HOUR)
    assert set(site.problems()) == {f"{site.host} PTR"}
    dns.rules = {name: Rule("SERVFAIL") for name, _ in dns.records if name.startswith(("s1.", "bounces."))}
    site.let_pass(900)
    assert not site.problems()


def test_a_fault_of_a_moment(site):
    site.box.dns.remove(PTR)
    site.start()
    site.mend()
    site.let_pass(300)
    assert not site.box.log("deliverer").events("problem", kind="dns_record_wrong")


def test_a_change_of_the_configuration_does_not_confirm_a_fault(site):
    dns, last = site.box.dns, f"_dmarc.{site.domain}"
    dns.remove(PTR)
    site.start()
    for size in ("7MiB", "8MiB"):
        dns.queries.clear()
        reload(site.box, {"ingress": {"limits": {"message_size": size}}}, roles=["deliverer"])
        wait_until(lambda: dns.asked(last) and dns.asked(PTR), 20, "another check", advance=True)
        clock.advance(1)
    assert not site.problems()
    site.let_pass(150)
    assert set(site.problems()) == {f"{site.host} PTR"}


def test_what_the_configuration_no_longer_asks_for(site):
    site.box.dns.remove(PTR)
    site.box.dns.remove(f"s1._domainkey.{site.domain}")
    site.replace(site.path, "MX", f"10 other.{site.domain}")  # perhaps the balancer before our ingresses
    site.start()
    site.let_pass(150)
    assert set(site.problems()) == {f"{site.host} PTR", f"{site.domain} DKIM"}
    site.box.overrides["dkim"] = {}
    reload(site.box, {"ingress": {"sender_faults": {"names": "ignore"}}}, roles=["deliverer"])
    wait_until(lambda: not site.problems(), 20)


def test_names_that_are_not_public(box):
    s = Site(box, "shop.example")
    box.dns.records.clear()
    box.start(config=s.config)
    s.let_pass(300)
    assert box.dns.asked("shop.example") and not s.problems()


@pytest.mark.parametrize("domain, asks", [("shop.example", False), ("postrider-tests.org", True)])
def test_only_public_names_go_to_a_resolver_that_may_be_outside(box, domain, asks):
    """The mapped form of the address reaches our server, but does not count as this machine."""
    s = Site(box, domain)
    box.start(config=s.config | {"delivery": {"dns": {"servers": [f"[::ffff:7f00:1]:{box.dns.port}"]}}})
    s.let_pass(150)
    assert bool(box.dns.queries) == asks


def make_chain(folder, name):
    """The files of a root, of a certificate that an intermediate has signed, of that one, and of the key."""
    for subject, issuer in (("root", None), ("intermediate", "root"), (name, "intermediate")):
        extension = f"subjectAltName=DNS:{name}" if subject == name else "keyUsage=keyCertSign"
        words = f"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj /CN={subject} "
        words += f"-addext {extension} -keyout {subject}.key -out {subject}.crt"
        words += f" -CA {issuer}.crt -CAkey {issuer}.key" if issuer else ""
        subprocess.run(["openssl", *words.split()], cwd=folder, check=True, capture_output=True)
    return (pathlib.Path(folder, file) for file in ("root.crt", f"{name}.crt", "intermediate.crt", f"{name}.key"))


def test_a_renewed_certificate_lacks_its_chain(site, monkeypatch):
    box, name, port = site.box, f"u.{site.domain}", free_port()
    root, leaf, intermediate, key = make_chain(box.open_dir, name)
    served = pathlib.Path(box.dir, "served.crt")
    served.write_text(leaf.read_text() + intermediate.read_text())
    monkeypatch.setenv("SSL_CERT_FILE", str(root))
    box.dns.zone(f"{name} A 127.0.0.1")
    links = {"url": f"https://{name}:{port}", "address": f"127.0.0.1:{port}", "classes": ["bulk"]}
    site.config["feedback"]["unsubscribe"] = links | {"certificate": str(served), "key": str(key)}
    site.start()
    site.let_pass(450)
    assert not site.problems("unsubscribe_link_broken")
    served.write_text(leaf.read_text())
    reload(box, None, roles=["ingress"])
    site.let_pass(HOUR)
    assert "with its whole chain" in site.problems("unsubscribe_link_broken")[name]
    served.write_text(leaf.read_text() + intermediate.read_text())
    reload(box, None, roles=["ingress"])
    site.let_pass(450)
    assert not site.problems("unsubscribe_link_broken")
