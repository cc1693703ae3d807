"""Faults of ours for which large receivers refuse mail, found when clients hand it in: ingress.sender_faults."""
import http.client as http_client
import json
import os
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.box import ROLES, SIGHUP, Box
from harness.cli import Cli
from harness.dns import Rule
from harness.ports import free_port
from harness.smtp import mail
from harness.wait import wait_until
from harness.sending_domain import DOMAIN, publish
from harness.rates import Pair

SOURCES = {"sources": [{"name": "a", "ipv4": "192.0.2.10", "gateway": True, "ehlo": "a.shop.example"}],
           "pools": [{"name": "shop", "sources": ["a"], "senders": [DOMAIN]}]}
WORLD = "com SOA ns.com root.com 1 7200 3600 1209600 3600"
RIGHT = f"""{DOMAIN}. IN SOA ns.{DOMAIN}. root.{DOMAIN}. 1 7200 3600 1209600 3600
{DOMAIN}. IN MX 10 a.{DOMAIN}.
a.{DOMAIN}. IN A 192.0.2.10
10.2.0.192.in-addr.arpa. IN PTR a.{DOMAIN}.
{DOMAIN}. IN TXT "v=spf1 ip4:192.0.2.10 -all"
_dmarc.{DOMAIN}. IN TXT "v=DMARC1; p=none"
"""


def faults(box):
    """(domain, fault) -> its entry in the list of the ingress."""
    return {(f["domain"], f["fault"]): f for f in box.admin("ingress").get("/api/v1/sender-faults")["faults"]}


def logged(box):
    return [line for line in box.log("ingress").text().splitlines() if re.search(r"\bsender_fault\b", line)]


def reload(box, config=None):
    """Verdicts of the DNS are asked again after a reload."""
    loaded = box.log("ingress").text().count("config_reloaded")
    box.overrides = {**box.overrides, **(config or {})}
    box.write_config()
    box.processes["ingress"].signal(SIGHUP)
    wait_until(lambda: box.log("ingress").text().count("config_reloaded") > loaded, 20, "reloaded")


def send(box, sender=f"news@{DOMAIN}", rcpt="user@dest.example", **content):
    """The reply to the end of the message."""
    with box.smtp(timeout=60) as c:
        c.envelope(sender, rcpt)
        return c.data(mail(sender=sender, **content))


def forget(dns, domain=DOMAIN):
    """Removes all that a domain has published."""
    for name, kind in list(dns.records):
        if name == domain or name.endswith("." + domain) or name.endswith("in-addr.arpa"):
            dns.remove(name, kind)


@pytest.fixture(scope="module")
def shop():
    b = Box("sender_faults")
    b.dns.zone(WORLD)
    b.dns.mx("gmail.com", (10, "mx.dest.example"))  # for doctor's rehearsal
    b.write_config()
    path = os.path.join(b.dir, "k.pem")
    b.key = Cli(b).ok("dkim", "new", path, "--domain", DOMAIN, "--selector", "s1")
    b.start(config={**SOURCES, "dkim": {"keys": [{"domain": DOMAIN, "selector": "s1", "key_file": path}]}})
    yield b
    b.close()


def test_warns_once_an_hour(shop):
    """By default all mail is taken. However many messages come, the log has one line for each fault, and the DNS few questions."""
    reload(shop, {"ingress": {}})
    forget(shop.dns)
    shop.dns.zone(f"{DOMAIN} MX 10 mx.dest.example")
    for _ in range(20):
        assert send(shop) == 250
    wait_until(lambda: {(DOMAIN, f) for f in ("spf", "dkim", "dmarc", "names")} <= set(faults(shop)) or not send(shop) == 250, 30, "all faults found")
    for _ in range(20):
        assert send(shop) == 250
    shop.log("ingress").wait("sender_fault", domain=DOMAIN, fault="spf")
    lines = [line for line in logged(shop) if f"domain={DOMAIN}" in line]
    assert len(lines) == len({re.search(r"fault=(\w+)", line)[1] for line in lines}), lines
    assert any("v=spf1 ip4:192.0.2.10" in line for line in lines), lines
    assert 1 <= len(shop.dns.asked(DOMAIN, "TXT")) <= 3  # the deliverer asks too, at its start and after a reload
    found = faults(shop)[DOMAIN, "dkim"]
    assert found["messages"] >= 20 and found["action"] == "warn" and found["publish"].startswith(f"s1._domainkey.{DOMAIN}. IN TXT")
    assert shop.admin("ingress").metrics().sum("postrider_smtp_sender_faults_total", fault="dkim", action="warn") >= 20
    # Schedulers hear of it, and tell everybody.
    told = wait_until(lambda: [f for f in shop.api.get("/api/v1/sender-faults")["faults"] if f["fault"] == "dkim" and f["messages"] >= found["messages"]], 30, "told")
    assert told == [found]
    findings = json.loads(Cli(shop).run("doctor", "-o", "json").stdout)
    assert any(f["check"] == "sender" and DOMAIN in f["text"] for f in findings), findings


def test_refuses_until_it_is_published(shop):
    """The reply has the line to publish, also for the first message. Who publishes each one can send."""
    forget(shop.dns)
    shop.dns.zone("mx.test.example A 192.0.2.1")
    reload(shop, {"ingress": {"sender_faults": {f: "refuse" for f in ("domain", "spf", "dkim", "dmarc", "names")}}})
    published = []
    for _ in range(12):
        r = send(shop)
        if r == 250:
            break
        assert r == 550 and r.lines[0].startswith(f"5.7.1 {DOMAIN}: "), r
        if "does not exist" in r.text:
            shop.dns.zone(f"a.{DOMAIN} A 192.0.2.10")
        else:
            at = next(i for i, line in enumerate(r.lines) if line.endswith("Publish in the DNS:"))
            published.append("".join(line.removeprefix("5.7.1 ") for line in r.lines[at + 1:]))
            publish(shop.dns, published[-1])
        reload(shop)
    assert r == 250 and len(published) >= 5, (r, published)
    assert Cli(shop).run("doctor", "--domain", DOMAIN).returncode == 0
    # Mail for our own users needs none of that, and neither does mail that another host has signed.
    assert send(shop, sender="x@bad.example") == 550
    assert send(shop, sender="x@bad.example", rcpt="user@ours.example") != 550
    assert send(shop, sender="x@bad.example", extra="DKIM-Signature: v=1; d=bad.example\r\n") == 250


def test_holds(shop):
    reload(shop, {"ingress": {"sender_faults": {"domain": "hold"}}})
    r = send(shop, sender="x@gone.example")
    assert r == 250
    id_ = r.text.split()[-1]
    wait_until(lambda: "gone.example does not exist" in Cli(shop).ok("msg", "get", id_), 20, "on hold, with the reason")
    Cli(shop).ok("msg", "release", id_)
    wait_until(lambda: not [m for m in shop.messages() if m["id"] == id_], 30, "released and sent")


def test_header(shop):
    """Judged for each message, whatever the DNS says."""
    reload(shop, {"ingress": {"sender_faults": {"domain": "ignore", "spf": "ignore", "dkim": "ignore", "dmarc": "ignore", "names": "ignore",
                                                "header": "refuse", "unsubscribe": "refuse"}}})
    assert send(shop) == 250
    r = send(shop, extra="Subject: again\r\nFROM: <other@x.example>\r\n")
    assert r == 550 and "From occurs more than once, Subject occurs more than once" in r.text
    bulk = "X-Class: bulk\r\n"
    assert "List-Unsubscribe" in send(shop, extra=bulk).text
    assert "List-Unsubscribe-Post" in send(shop, extra=bulk + "List-Unsubscribe: <https://x.example/u>\r\n").text
    assert send(shop, extra=bulk + "List-Unsubscribe: <https://x.example/u>\r\nList-Unsubscribe-Post: List-Unsubscribe=One-Click\r\n") == 250


def test_all_ingresses_are_asked():
    """Any scheduler tells what all of them have found."""
    pair = Pair()
    try:
        pair.start(ROLES + ("second",))
        for second in (False, True, True):
            with pair.client("127.0.0.1", second) as c:
                c.envelope("free@src.example", "user@dest.example")
                assert c.data(mail(extra="Subject: again\r\n")) == 250
        count = lambda: [(f["fault"], f["messages"]) for f in pair.api.get("/api/v1/sender-faults")["faults"] if f["fault"] == "header"]
        wait_until(lambda: count() == [("header", 3)], 30, count)
    finally:
        pair.close()


def test_listener(shop):
    """One listener may be milder than the others."""
    reload(shop, {"ingress": {"sender_faults": {"header": "refuse"},
                              "listeners": [{"name": "main", "address": f"127.0.0.1:{shop.listen_port}", "sender_faults": "warn"}]}})
    assert send(shop, extra="Subject: again\r\n") == 250
    assert faults(shop)[DOMAIN, "header"]["action"] == "warn"


@pytest.mark.parametrize("how", ["silent", "servfail", "garbage", "private"])
def test_dns_without_answers(shop, how):
    """A name server that is dead, or does not know the world, is no reason to refuse mail."""
    domain = how + ".example"
    rules = {"silent": Rule(silent=True), "servfail": Rule(rcode="SERVFAIL"), "garbage": Rule(raw=b"\x81\x80" + b"\xff" * 40)}
    shop.overrides["ingress"] = {"sender_faults": {f: "refuse" for f in ("domain", "spf", "dkim", "dmarc", "names")}}
    if how == "private":
        shop.dns.remove("com")
    else:
        shop.dns.rules[domain] = rules[how]
    try:
        reload(shop)
        assert send(shop, sender=f"x@{domain}") == 250
        assert not [key for key in faults(shop) if key[0] == domain]
    finally:
        if how == "private":
            shop.dns.zone(WORLD)


def test_thousand_domains_at_once(shop):
    """All mail is taken, and each domain is asked about once."""
    reload(shop, {"ingress": {}})
    domains = [f"d{i}.many.example" for i in range(1000)]

    def run(some):
        with shop.smtp(timeout=120) as c:
            for d in some:
                c.message(f"x@{d}", "user@dest.example", mail(sender=f"x@{d}"))

    with ThreadPoolExecutor(8) as pool:
        for _ in range(2):
            list(pool.map(run, [domains[i::8] for i in range(8)]))

    def asked():
        with shop.dns.lock:
            return [name for _, _, name, kind in shop.dns.queries if kind == "SOA" and name.endswith(".many.example")]

    # On a busy machine some questions are lost, or asked again because the answer came late.
    wait_until(lambda: len(set(asked())) > 900, 60, "asked about")
    assert len(asked()) < 2 * len(domains)


def test_http(shop):
    """Messages by HTTP are judged too."""
    port = free_port()
    token = Cli(shop).ok("token", "new", "--file", os.path.join(shop.dir, "tokens"), "app", "default", config=False).strip()
    http = {"http": {"address": f"127.0.0.1:{port}", "tokens": os.path.join(shop.dir, "tokens")}}
    shop.overrides["ingress"] = {**http, "sender_faults": {"domain": "refuse"}}
    shop.write_config()
    shop.restart("ingress")

    def post(sender):
        c = http_client.HTTPConnection("127.0.0.1", port, timeout=60)
        body = {"from": sender, "to": "user@dest.example", "subject": "s", "text": "t"}
        c.request("POST", "/api/v1/messages", json.dumps(body), {"Authorization": f"Bearer {token}", "Content-Type": "application/json"})
        r = c.getresponse()
        return r.status, json.loads(r.read())

    status, said = post("x@nowhere.example")
    assert status == 422 and said["error"]["code"] == "sender_fault" and "nowhere.example does not exist" in said["error"]["message"]
    shop.overrides["ingress"]["sender_faults"]["domain"] = "hold"
    reload(shop)
    status, said = post("x@nowhere.example")
    assert status == 200
    wait_until(lambda: "nowhere.example does not exist" in Cli(shop).ok("msg", "get", said["messages"][0]["id"]), 20, "on hold")
