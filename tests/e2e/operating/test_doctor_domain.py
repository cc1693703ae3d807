"""doctor --domain: what Gmail, Yahoo, Microsoft and Apple want of a sender, compared with DNS and configuration."""
import json
import os

import pytest

from harness.cli import Cli
from harness.dns import Dns, Rule
from harness.sending_domain import DOMAIN, publish

SOURCES = {"sources": [{"name": "a", "ipv4": "192.0.2.10", "ipv6": "2001:db8::10", "ehlo": "a.shop.example", "gateway": True},
                       {"name": "b", "ipv4": "192.0.2.11", "ehlo": "b.shop.example", "gateway": True},
                       {"name": "other", "ipv4": "192.0.2.99", "gateway": True}],
           "pools": [{"name": "default", "sources": ["other"]}, {"name": "shop", "sources": ["a", "b"], "senders": [DOMAIN]}]}


def examine(cli, *options, domain=DOMAIN):
    """(exit code, check -> its findings)"""
    r = cli.run("doctor", "--domain", domain, "-o", "json", *options)
    found = {}
    for f in json.loads(r.stdout) if r.stdout else []:
        found.setdefault(f["check"], []).append(f)
    return r.returncode, found


def bad(found):
    return {check for check, findings in found.items() if any(f["verdict"] == "bad" for f in findings)}


@pytest.fixture
def shop(box):
    """A box whose domain has all that it needs. No daemon runs."""
    cli = Cli(box)
    path = os.path.join(box.dir, "k.pem")
    box.write_config()
    key = cli.ok("dkim", "new", path, "--domain", DOMAIN, "--selector", "s1")
    box.write_config({**SOURCES, "dkim": {"keys": [{"domain": DOMAIN, "selector": "s1", "key_file": path}]}})
    publish(box.dns, key + f"""{DOMAIN}. IN SOA ns.{DOMAIN}. root.{DOMAIN}. 1 7200 3600 1209600 3600
{DOMAIN}. IN MX 10 a.{DOMAIN}.
a.{DOMAIN}. IN A 192.0.2.10
a.{DOMAIN}. IN AAAA 2001:db8::10
b.{DOMAIN}. IN A 192.0.2.11
10.2.0.192.in-addr.arpa. IN PTR a.{DOMAIN}.
11.2.0.192.in-addr.arpa. IN PTR b.{DOMAIN}.
{"0.1." + "0.0." * 11 + "8.b.d.0.1.0.0.2"}.ip6.arpa. IN PTR a.{DOMAIN}.
{DOMAIN}. IN TXT "v=spf1 ip4:192.0.2.0/28 ip6:2001:db8::/64 -all"
_dmarc.{DOMAIN}. IN TXT "v=DMARC1; p=none"
""")
    box.dns.mx("gmail.com", (10, "mx.dest.example"))  # for the rehearsal
    box.cli = cli
    return box


def test_all_right(shop):
    code, found = examine(shop.cli)
    assert code == 0 and {f["verdict"] for fs in found.values() for f in fs} == {"good"}, found
    assert set(found) == {"delivery", "domain", "replies", "spf", "spf source", "dkim", "dmarc", "alignment", "name"}
    assert len(found["name"]) == 3  # and not the source of the other pool
    table = shop.cli.ok("doctor", "--domain", "SHOP.example.")
    assert table.split("\n")[0].split() == ["CHECK", "RESULT", "WHAT", "TO", "DO"] and "to publish" not in table


def test_published_as_told(shop):
    """Who publishes each line that the command prints has a domain without faults."""
    keep = {("a.shop.example", "A"), ("b.shop.example", "A"), ("a.shop.example", "AAAA"), ("gmail.com", "MX")}
    for name, kind in list(shop.dns.records):
        if (name, kind) not in keep and not name.startswith("mx."):
            shop.dns.remove(name, kind)
    shop.dns.zone("mx.test.example A 192.0.2.1")
    code, found = examine(shop.cli)
    assert code == 1 and bad(found) == {"domain", "replies", "spf", "dkim", "dmarc", "name"}, found
    table = shop.cli.run("doctor", "--domain", DOMAIN).stdout
    assert table.partition("; to publish in the DNS:\n")[2].splitlines() == [f["publish"] for fs in found.values() for f in fs if f["publish"]]
    for f in [f for fs in found.values() for f in fs if f["verdict"] == "bad"]:
        assert f["publish"], f
        publish(shop.dns, f["publish"])
    code, found = examine(shop.cli)
    assert code == 0, found


# name -> (lines to publish, checks that find it, part of the text)
FAULTS = {
    "uncovered": ('shop.example. IN TXT "v=spf1 ip4:192.0.2.10 mx -all"', {"spf source"}, "192.0.2.11 (fail)"),
    "syntax": ('shop.example. IN TXT "v=spf1 ipv4:192.0.2.10 -all"', {"spf"}, "ipv4:192.0.2.10"),
    "include": ('shop.example. IN TXT "v=spf1 ip4:192.0.2.0/24 ip6:2001:db8::/32 include:gone.example -all"', {"spf"}, "gone.example"),
    "look-ups": (f'shop.example. IN TXT "v=spf1 ip4:192.0.2.0/24 ip6:2001:db8::/32{" a:a.shop.example" * 11} -all"', {"spf"}, "11 look-ups"),
    "key": ('s1._domainkey.shop.example. IN TXT "v=DKIM1; k=rsa; p=AAAA"', {"dkim"}, "another key"),
    "policy": ('_dmarc.shop.example. IN TXT "v=DMARC1; rua=mailto:d@shop.example"', {"dmarc"}, "no valid policy"),
}


@pytest.mark.parametrize("name", FAULTS)
def test_fault(shop, name):
    lines, checks, text = FAULTS[name]
    publish(shop.dns, lines)
    code, found = examine(shop.cli)
    assert code == 1 and bad(found) == checks, found
    finding = next(f for f in found[list(checks)[0]] if f["verdict"] == "bad")
    assert text in finding["text"] and finding["advice"]
    if name != "look-ups":  # which ones can go only the domain's owner knows
        publish(shop.dns, finding["publish"])
        assert examine(shop.cli)[0] == 0, finding


def test_two_spf_records(shop):
    shop.dns.zone('shop.example TXT "v=spf1 ip4:198.51.100.1 ~all"')
    code, found = examine(shop.cli)
    assert code == 1 and "several" in found["spf"][0]["text"]
    publish(shop.dns, found["spf"][0]["publish"])
    assert "198.51.100.1" in found["spf"][0]["publish"] and examine(shop.cli)[0] == 0


def test_names(shop):
    """An address whose name does not lead back, and one that has another name than EHLO says."""
    shop.dns.remove("a.shop.example", "A")
    shop.dns.remove("11.2.0.192.in-addr.arpa")
    shop.dns.zone("11.2.0.192.in-addr.arpa PTR real.shop.example\nreal.shop.example A 192.0.2.11")
    code, found = examine(shop.cli)
    assert code == 1 and bad(found) == {"name"}
    assert [f["publish"] for f in found["name"] if f["verdict"] == "bad"] == ["a.shop.example. IN A 192.0.2.10",
                                                                              "11.2.0.192.in-addr.arpa. IN PTR b.shop.example."]


def test_unknown_address_and_no_key(shop):
    """Without sources nobody knows which address mail leaves from: that is said, and is no fault."""
    shop.write_config()
    code, found = examine(shop.cli)
    assert code == 1 and bad(found) == {"dkim", "name"} and "no key" in found["dkim"][0]["text"]
    assert found["source"][0]["verdict"] == "warning" and "spf source" not in found and "EHLO" in found["name"][0]["text"]
    shop.dns.zone("mx.test.example A 192.0.2.1")
    assert bad(examine(shop.cli)[1]) == {"dkim"}
    shop.dns.zone(f"relay.example A {shop.sink.host}")
    routes = [{"domain": "*", "via": f"[relay.example]:{shop.sink.port}"}]
    shop.write_config({"routes": routes})
    found = examine(shop.cli)[1]
    assert "relay.example" in found["delivery"][0]["text"] and "name" not in found and bad(found) == {"dkim"}
    shop.write_config({"routes": routes, "delivery": {"rehearse_to": "none"}})
    found = examine(shop.cli)[1]
    assert "relay.example" in found["source"][0]["text"] and "name" not in found


def test_only_ed25519(shop):
    """Several providers cannot verify Ed25519, so a domain also needs an RSA key."""
    path = os.path.join(shop.dir, "e.pem")
    publish(shop.dns, shop.cli.ok("dkim", "new", path, "--domain", DOMAIN, "--selector", "e1", "--type", "ed25519"))
    keys = [{"domain": DOMAIN, "selector": "e1", "key_file": path}]
    shop.write_config({**SOURCES, "dkim": {"keys": keys}})
    code, found = examine(shop.cli)
    assert code == 1 and [f["verdict"] for f in found["dkim"]] == ["good", "bad"], found
    shop.write_config({**SOURCES, "dkim": {"keys": keys + [{**keys[0], "selector": "s1", "key_file": os.path.join(shop.dir, "k.pem")}]}})
    assert examine(shop.cli)[0] == 0


def test_alignment(shop):
    """A subdomain has the policy of its organization, and adkim=s wants its own signature."""
    shop.dns.zone(f"news.{DOMAIN} MX 10 a.{DOMAIN}\nnews.{DOMAIN} TXT \"v=spf1 -all\"\nmx.test.example A 192.0.2.1")
    key = {"domain": ".shop.example", "selector": "s1", "key_file": os.path.join(shop.dir, "k.pem")}
    shop.write_config({"dkim": {"keys": [key]}})
    code, found = examine(shop.cli, domain="news." + DOMAIN)
    assert code == 0 and "organization" in found["alignment"][0]["text"], found
    publish(shop.dns, f'_dmarc.{DOMAIN}. IN TXT "v=DMARC1; p=reject; adkim=s"')
    code, found = examine(shop.cli, domain="news." + DOMAIN)
    assert code == 1 and bad(found) == {"alignment"}, found


def test_exit_codes(shop):
    empty = Dns()
    empty.mx("gmail.com", (10, "mx.dest.example", shop.sink.host))
    try:
        code, found = examine(shop.cli, "--dns", empty.address)
        assert code == 1 and "does not exist" in found["domain"][0]["text"]
        empty.rules[DOMAIN] = Rule(rcode="SERVFAIL")
        assert examine(shop.cli, "--dns", empty.address)[0] == 5
    finally:
        empty.close()
    shop.dns.rules["s1._domainkey.shop.example"] = Rule(rcode="REFUSED")
    code, found = examine(shop.cli)
    assert code == 5 and found["dkim"][0]["verdict"] == "warning" and not bad(found)
    assert shop.cli.run("doctor", "--domain", "no domain").returncode == 2
    assert shop.cli.run("doctor", "--domain", DOMAIN, "report").returncode == 2
    assert not os.path.exists(os.path.join(shop.dir, "report"))
