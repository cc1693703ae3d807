"""The usual mistakes of a first day. `doctor` names each, and whoever follows its advice gets mail through."""

import contextlib
import re
import shlex
from dataclasses import dataclass

import pytest
import yaml
from harness import manual, netns
from harness.box import merge
from harness.egress import Talker
from harness.first_day import LOGIN, OURS, OURS6, PASSWORD, PRIVATE, RELAY, SECOND, THEIRS, THEIRS6, FirstDay, reverse
from harness.smtp import mail
from harness.wait import wait_until

pytestmark = pytest.mark.machine_time
KEY, DMARC, PATH = "s1._domainkey.example.com", "_dmarc.example.com", "bounces.example.com"


@pytest.fixture(scope="module")
def server():
    if why := netns.why_not():
        pytest.skip(why)
    with contextlib.closing(netns.Network([])), contextlib.closing(FirstDay()) as w:
        yield w.start()


@pytest.fixture
def w(server):
    server.reset()
    return server


def without(name, kind):
    return lambda w, *_: w.dns.remove(name, kind)


def records(name, kind, *values):
    quote = '"' if kind == "TXT" else ""
    return lambda w, *_: w.publish("".join(f"{name}. IN {kind} {quote}{v}{quote}\n" for v in values))


def settings(**values):
    def change(w, *_):
        w.overrides = merge(w.overrides, values)

    return change


def source(**values):
    return settings(sources=[{"name": "out", **values}], pools=[{"name": "default", "sources": ["out"]}])


def relay(via="[relay.example]:587", password=PASSWORD, paths=False, trusted=True):
    def change(w, *_):
        w.password.write_text(password or "unused")
        login = [{"next_hop": via, "login": LOGIN, "password_file": str(w.password)}] if password else []
        settings(
            routes=[{"domain": "*", "via": via}],
            delivery={"credentials": login, "tls_ca_file": w.ca if trusted else None},
            feedback={"verp": {"via_relay": paths}},
        )(w)

    return change


def with_own_envelope(mistake):
    """Some mail has no return path, so receivers check the SPF record of the domain itself."""
    return lambda w: (mistake(w), settings(feedback={"verp": {"classes": ["normal", "bulk"]}})(w))


def cut_key(w):
    records(KEY, "TXT", w.values(KEY, "TXT")[0][:255])(w)


def doubled_name(w):
    w.dns.records[f"{KEY}.example.com", "TXT"] = w.dns.records.pop((KEY, "TXT"))


def make_key(w, advice):
    path = f"{w.dir}/new.pem"
    w.publish(w.cli.ok(*re.search(r"postrider (dkim new .*)", advice)[1].replace("NAME", "s2").split(), path))
    settings(dkim={"keys": [{"domain": "example.com", "selector": "s2", "key_file": path}]})(w)


def name_the_nat(w, advice):
    settings(**yaml.safe_load(advice.partition(": ")[2].replace(" and ", "\n").replace("ADDRESS", OURS)))(w)


@dataclass
class Mistake:
    make: object
    cause: str
    advice: str = ""
    cure: object = None  # what that advice says; without one, the printed records are published
    code: int = 1
    kept: str = ""  # of the present record, in the proposed one
    options: tuple = ()


OFFICE_SPF = records("example.com", "TXT", "v=spf1 include:office.example -all")
NO_IPV6 = ("delivery.ipv6: false", settings(delivery={"ipv6": False}))
MISTAKES = {
    "port 25 is blocked": Mistake(
        lambda w: w.block(THEIRS, THEIRS6), "cannot connect", "open outgoing port 25", lambda w, _: w.unblock()
    ),
    "port 25 stays blocked": Mistake(
        lambda w: w.receivers[THEIRS].down(), "cannot connect", "send through a relay", relay()
    ),
    "IPv6 leads nowhere": Mistake(lambda w: w.block(THEIRS6), "cannot connect", *NO_IPV6, code=0),
    "IPv6 without PTR": Mistake(without(reverse(OURS6), "PTR"), f"{OURS6} has no name", *NO_IPV6),
    "IPv6 without AAAA": Mistake(without("mail.example.com", "AAAA"), "does not resolve back"),
    "no PTR": Mistake(without(reverse(OURS), "PTR"), f"{OURS} has no name"),
    "the provider's PTR": Mistake(
        records(reverse(OURS), "PTR", "vps7.hoster.example."), "is called vps7.hoster.example"
    ),
    "the host name leads to a web proxy": Mistake(
        records("mail.example.com", "A", "192.0.2.80"), "does not resolve back"
    ),
    "the system takes another address": Mistake(lambda w: w.leave_from(SECOND), f"does not cover {SECOND}"),
    "NAT": Mistake(lambda w: w.leave_from(PRIVATE), "behind NAT", f"bind_ipv4: {PRIVATE}", name_the_nat, code=0),
    "a mistyped source": Mistake(
        source(ipv4="203.0.113.70"), "lacks the address", "correct its address", source(ipv4=OURS)
    ),
    "no SPF": Mistake(with_own_envelope(without("example.com", "TXT")), "no SPF record", kept=f"include:{PATH}"),
    "SPF of the mailbox provider": Mistake(
        with_own_envelope(OFFICE_SPF),
        "does not cover",
        kept="include:office.example -all",
    ),
    "two SPF records": Mistake(
        records(PATH, "TXT", "v=spf1 ip4:192.0.2.1 ~all", "v=spf1 a:mail.example.com ~all"),
        "several SPF",
        kept="192.0.2.1",
    ),
    "a typo in SPF": Mistake(records(PATH, "TXT", f"v=spf1 ipv4:{OURS} ~all"), "ipv4:"),
    "SPF lacks IPv6": Mistake(records(PATH, "TXT", f"v=spf1 ip4:{OURS} -all"), f"does not cover {OURS6}"),
    "no SPF for return paths": Mistake(without(PATH, "TXT"), f"{PATH}: no SPF record", kept="a:mail.example.com"),
    "no MX for return paths": Mistake(without(PATH, "MX"), f"{PATH}: no MX record"),
    "MX without its final dot": Mistake(records(PATH, "MX", "10 mail.example.com.example.com."), "no MX record names"),
    "DKIM under a doubled name": Mistake(doubled_name, f"{KEY}: no such name"),
    "DKIM cut at 255 characters": Mistake(cut_key, KEY),
    "no key": Mistake(settings(dkim=None), "no key", "postrider dkim new", make_key, options=("--from", LOGIN)),
    "no DMARC": Mistake(without(DMARC, "TXT"), "no DMARC record"),
    "two DMARC records": Mistake(
        records(DMARC, "TXT", "v=DMARC1; p=reject", "v=DMARC1; p=none"), "several DMARC", kept="p=reject"
    ),
    "a typo in DMARC": Mistake(
        records(DMARC, "TXT", "v=DMARC1; p=non; rua=mailto:d@example.com"), "no valid policy", kept="rua=mailto:d@"
    ),
    "a wrong relay password": Mistake(
        relay(password="guess"), "wrong password", "correct the login, or the password in", relay()
    ),
    "no relay login": Mistake(relay(password=None), "Authentication required", "delivery.credentials", relay()),
    "a wrong relay port": Mistake(relay("[relay.example]:25"), "cannot connect", "587", relay()),
    "a mistyped relay": Mistake(relay("[rely.example]:587"), "rely.example", "correct the host name", relay()),
    "smtps on port 587": Mistake(relay("smtps:[relay.example]:587"), "TLS", "smtps: only for", relay()),
    "another name of the relay": Mistake(
        relay("[alias.example]:587"), "hostname mismatch", "the name on the relay's certificate", relay()
    ),
    "a relay with a private CA": Mistake(relay(trusted=False), "certificate", "delivery.tls_ca_file", relay()),
    "the relay refuses return paths": Mistake(
        relay(paths=True), "not owned", "feedback.verp.via_relay: false", relay()
    ),
    "delivery is paused": Mistake(
        lambda w: w.cli.ok("dest", "suspend", "*"), "dest resume '*'", "", lambda w, _: w.cli.ok("dest", "resume", "*")
    ),
}


def send(w):
    w.cli.ok("config", "apply")
    for sink in w.sinks:  # an open connection would keep its address
        if sink.listening:
            sink.down()
            sink.up()
    return w.cli.run("send", "test", "--from", LOGIN, "--to", "ann@gmail.com")


@pytest.mark.parametrize(
    "setup", [settings(), source(ipv4=OURS, ipv6=OURS6), relay()], ids=["direct", "source", "relay"]
)
def test_a_correct_setup_gets_no_warning_and_no_message(w, setup):
    setup(w)
    before = [len(sink.sessions) for sink in w.sinks]
    assert w.doctor() == (0, [])
    sessions = [s for sink, n in zip(w.sinks, before, strict=True) for s in sink.sessions[n:]]
    assert len(sessions) == (1 if "routes" in w.config else 2)
    assert all("RCPT TO:<postmaster@gmail.com>" in s.commands and "DATA" not in s.commands for s in sessions)


@pytest.mark.parametrize("name", MISTAKES)
def test_mistake(w, name):
    m = MISTAKES[name]
    m.make(w)
    code, found = w.doctor(*m.options)
    named = [f for f in found if m.cause in f["text"] and m.advice in f["advice"] and m.kept in (f["publish"] or "")]
    assert named and code == m.code, found
    if "smtps" in name:
        w.relay.violations.clear()  # it took the handshake for commands
    if m.cure:
        m.cure(w, named[0]["advice"])
        code, found = w.doctor(*m.options)
    for _ in range(2):  # a new PTR record may need an address record
        if found and not m.cure:
            w.publish("\n".join(f["publish"] or "" for f in found))
            code, found = w.doctor()
    assert (code, found) == (0, [])
    sent = send(w)
    assert sent.returncode == 0, sent.stdout + sent.stderr


def test_what_the_manual_shows(w):
    without(reverse(OURS), "PTR")(w)
    w.write_config()
    assert set(manual.block("doctor.md", "has no name").splitlines()[1:]) <= set(
        w.cli.run("doctor").stdout.splitlines()
    )


def test_a_source_behind_a_proxy(w):
    with contextlib.closing(
        Talker([b"\x05\xff"], [b"\x05\x00", b"\x05\x00\x00\x01" + bytes(6)], then=(THEIRS, 25))
    ) as proxy:
        source(ipv4=OURS, proxy={"address": f"127.0.0.1:{proxy.address[1]}"})(w)
        assert "the proxy fails" in w.doctor("--domain", "example.com", applied=False)[1][0]["text"]
        assert w.doctor("--domain", "example.com", applied=False) == (0, [])


def test_with_rehearse_to_none_it_connects_only_on_request(w):
    settings(delivery={"rehearse_to": "none"})(w)
    w.receivers[THEIRS].down()
    assert w.doctor()[0] == 0 and w.doctor("--to", "ann@gmail.com")[0] == 1
    with_own_envelope(without("example.com", "TXT"))(w)
    assert f'example.com. IN TXT "v=spf1 include:{PATH} ~all"' in [
        f["publish"] for f in w.doctor("--domain", "example.com")[1]
    ]


def test_a_failed_test_message_gets_the_diagnosis(w):
    without(DMARC, "TXT")(w)
    w.write_config()
    sent = send(w)
    assert (
        sent.returncode != 0
        and "fails ['dmarc']" in sent.stdout
        and f'{DMARC}. IN TXT "v=DMARC1; p=none"' in sent.stderr
    )


def test_what_is_unusual_but_works_is_no_fault(w):
    OFFICE_SPF(w)
    w.publish(f"{PATH}. IN MX 10 in.example.com.\nin.example.com. IN A {OURS}")
    w.publish("news.example.com. IN MX 10 in.example.com.")
    assert w.doctor() == (0, [])
    assert w.doctor("--domain", "news.example.com") == (0, [])
    records("mail.example.com", "A", "127.0.1.1")(w)
    code, found = w.doctor()
    assert code == 0 and all("/etc/hosts" in f["text"] and not f["publish"] for f in found), found


def test_each_source_behind_nat_binds_its_own_address(w):
    source(ipv4=OURS, bind_ipv4=PRIVATE)(w)
    assert w.doctor() == (0, []) and send(w).returncode == 0
    assert w.receivers[THEIRS].sessions[-1].peer[0] == PRIVATE
    settings(sources=[{"name": name, "ipv4": at, "gateway": True} for name, at in (("out", OURS), ("b", SECOND))])(w)
    w.write_config()
    assert "leave from the same address" in w.cli.ok("config", "check")


def test_an_edit_that_is_not_in_force(w):
    w.doctor()
    settings(queue={"lifetime": "3d"})(w)
    (found,) = w.doctor(applied=False)[1]
    assert "queue.lifetime" in found["text"] and "config apply" in found["advice"]
    settings(admin={"dashboard": "127.0.0.1:8080"})(w)
    (found,) = w.doctor()[1]
    assert "admin.dashboard" in found["text"] and "restart" in found["advice"]


def test_a_pause_whose_cause_is_cured(w):
    w.restart("deliverer")  # it would weigh the refusals against the results of earlier tests
    settings(delivery={"ipv6": False})(w)
    without(KEY, "TXT")(w)
    w.doctor()
    for i in range(5):
        w.submit(f"cured{i}@gmail.com", mail(sender=LOGIN), sender=LOGIN)
    wait_until(lambda: w.api.get("/api/v2/silences")["silences"])
    w.publish("\n".join(f["publish"] or "" for f in w.doctor()[1]))
    *others, found = w.doctor()[1]
    assert found["check"] == "back-off" and found["advice"].startswith("if you have corrected")
    assert all("queue flush" in f["advice"] and "doctor" not in f["text"] for f in others), others
    w.cli.ok(*shlex.split(found["advice"].partition(": postrider ")[2]))
    w.receivers[THEIRS].wait("cured0@gmail.com")
    wait_until(lambda: w.doctor() == (0, []), 60, w.doctor, poll=1)


def test_the_advertised_addresses_are_visited(w, monkeypatch):
    def visit(url="https://relay.example:8026/u"):
        settings(feedback={"unsubscribe": {"url": url}})(w)
        return " ".join(f"{f['verdict']} {f['text']}" for f in w.doctor("--domain", "example.com")[1])

    files = {"certificate": w.ca, "key": w.ca.replace(".crt", ".key")}
    settings(feedback={"unsubscribe": {"address": "0.0.0.0:8026", **files}})(w)
    settings(admin={"dashboard": f"{RELAY}:8080", "tls": files})(w)
    assert re.match("warning .*connect", visit())
    w.stop()
    w.start()
    assert re.match("bad .*certificate", visit())
    monkeypatch.setenv("SSL_CERT_FILE", w.ca)
    assert visit() == ""
    assert re.match("bad .*certificate", visit("https://alias.example:8026"))
    assert re.match("bad .*another page", visit("https://relay.example:8080"))
    assert re.match("bad .*no address", visit("https://nowhere.example"))
    records(PATH, "MX", "10 mail.example.com.", "20 relay.example.")(w)
    assert visit() == f"warning relay.example at {RELAY} does not answer on port 25"
    w.stop()
    w.reset()
    w.start()
