"""Restriction lists against a real DNS server: who is refused where, by which rule, and that no list makes an open relay.
Clients come through the PROXY protocol, so they can have any address."""
import pytest

from harness.box import VERSION, Box
from harness.cli import Cli
from harness.dns import Rule
from harness.ports import free_port
from harness.smtp import Closed, Smtp, mail
from harness.wait import wait_until

from harness.addresses import FOREIGN, SENDERS

CLEAN, LISTED, TWICE, SHUNNED, LIAR = "192.0.2.10", "192.0.2.20", "192.0.2.21", "192.0.2.30", "192.0.2.40"
WELL_KNOWN, SICK, PARTNER, SILENT, BANNED = "192.0.2.50", "192.0.2.60", "192.0.2.70", "192.0.2.80", "192.0.2.90"

ZONES = """
good.example MX 10 mx.good.example
mx.good.example A 192.0.2.10
address-only.example A 192.0.2.11
null.example MX 0 .
10.2.0.192.in-addr.arpa PTR mx.good.example
40.2.0.192.in-addr.arpa PTR mx.good.example
20.2.0.192.customerskeyinletters.bl.example A 127.0.0.2
21.2.0.192.customerskeyinletters.bl.example A 127.0.0.2
21.2.0.192.other.example A 127.0.0.9
30.2.0.192.customerskeyinletters.bl.example A 127.0.0.99
50.2.0.192.customerskeyinletters.bl.example A 127.0.0.2
50.2.0.192.other.example A 127.0.0.9
50.2.0.192.wl.example A 127.0.5.1
60.2.0.192.refusing.example A 127.255.255.254
"""

RCPT = [
    {"if": "trusted_network"},
    {"if": "client_table", "table": "partners", "then": "relay"},
    {"if": "unauth_destination"},
    {"if": "sender_table", "table": "senders"},
    {"if": "recipient_table", "table": "recipients"},
    {"if": "non_fqdn_sender"},
    {"if": "unknown_sender_domain"},
    {"if": "unknown_client", "then": "warn"},
    {"if": "dnsbl", "score": 3, "code": 521, "text": "5.7.8 Twice is enough"},
    {"if": "dnsbl", "score": 2, "then": "defer"},
    {"if": "client_table", "table": "hosts"},
]


@pytest.fixture(scope="module")
def listed(request):
    b = Box("restrict")
    b.dns.zone(ZONES)
    b.dns.rules["sick.example"] = Rule(rcode="SERVFAIL")
    b.dns.rules["60.2.0.192.customerskeyinletters.bl.example"] = Rule(rcode="SERVFAIL")
    b.dns.rules["61.2.0.192.in-addr.arpa"] = Rule(rcode="SERVFAIL")
    b.dns.rules["silent.example"] = Rule(silent=True)
    b.lax, b.users = free_port(), free_port()
    lax = [{"if": "any", "then": "permit", "listeners": ["lax"]}]
    proxy = {"proxy_networks": ["127.0.0.1/32"], "trusted_networks": ["10.0.0.0/8"]}
    b.start(["scheduler", "ingress"], config={
        "tables": [
            {"name": "partners", "type": "cidr", "entries": [PARTNER + "/32 OK"]},
            {"name": "banned", "type": "cidr", "entries": [BANNED + "/32 REJECT 5.7.9 Not you", "192.0.2.91/32 421 4.7.9 Come back later"]},
            {"name": "senders", "entries": ["spam.example REJECT", "friend@spam.example DUNNO", "bot@ 450 4.7.2 Bots wait", "odd.example perhaps", "moody.example tired", "pals@moody.example kind"]},
            {"name": "users", "entries": ["u x", "v x", "open@ours.example x"]},
            {"name": "partners-users", "entries": ["pat@relayed.example x", "@a.sub.example x"]},
            {"name": "hosts", "entries": ["dialup.example REJECT", "192.0.2.62 550 4.7.3 Not this one"]},
            {"name": "recipients", "entries": ["closed@ours.example REJECT 5.2.1 Closed", "open@ours.example OK"]},
        ],
        "ingress": {
            "own_domains": ["ours.example"], "relay_domains": ["relayed.example", ".sub.example"],
            "own_recipients": ["users"], "relay_recipients": ["partners-users"],
            "listeners": [
                {"name": "main", "address": f"127.0.0.1:{b.listen_port}", **proxy},
                {"name": "lax", "address": f"127.0.0.1:{b.lax}", **proxy},
                {"name": "users", "address": f"127.0.0.1:{b.users}", "kind": "submission", "auth": "off", "tls": {"mode": "none"}, **proxy},
            ],
            "dnsbl": [
                {"zone": "customerskeyinletters.bl.example", "replies": ["127.0.0.[2..11]"], "weight": 2},
                {"zone": "other.example"},
                {"zone": "refusing.example", "weight": 5},
                {"zone": "wl.example", "lists": "good", "weight": 3},
            ],
            "limits": {"soft_errors": 1000, "hard_errors": 2000},
            "restrictions": {
                "warn_only": ["helo"],
                "classes": [{"name": "kind", "if": "recipient_table", "table": "recipients"}, {"name": "tired", "if": "class", "class": "kind"},
                            {"name": "tired", "if": "any", "then": "defer", "text": "4.7.3 Not today"}],
                "connect": [{"if": "client_table", "table": "banned", "listeners": ["main"]}, *lax],
                "helo": [{"if": "non_fqdn_helo", "listeners": ["main"]}, *lax],
                "mail": lax,
                "rcpt": [{**r, "listeners": ["main"]} for r in RCPT] + lax,
                "data": [{"if": "multi_recipient_bounce", "listeners": ["main"]}, *lax],
                "end_of_data": lax,
            }}})
    yield b
    b.close()


def connect(b, client, port=None, helo="mx.good.example"):
    c = Smtp(("127.0.0.1", port or b.listen_port), greet=False)
    c.send(f"PROXY TCP4 {client} 127.0.0.1 4711 25\r\n")
    c.greeting = c.reply()
    if c.greeting == 220 and helo:
        c.ehlo(helo)
    return c


def ask(b, client, sender, rcpt="u@ours.example", helo="mx.good.example"):
    """The reply that refuses the mail, or else the reply to RCPT."""
    with connect(b, client, helo=helo) as c:
        if c.greeting != 220:
            return c.greeting
        r = c.cmd(f"MAIL FROM:<{sender}>")
        return c.cmd(f"RCPT TO:<{rcpt}>") if r == 250 else r


# client, sender, recipient, code, enhanced status, rule that decides
CASES = {
    "clean": (CLEAN, "a@good.example", "u@ours.example", 250, "2.1.5", None),
    "domain with an address alone": (CLEAN, "a@address-only.example", "u@ours.example", 250, "2.1.5", None),
    "null sender": (CLEAN, "", "u@ours.example", 250, "2.1.5", None),
    "unknown domain": (CLEAN, "a@nowhere.test", "u@ours.example", 550, "5.1.8", "rcpt.7:unknown_sender_domain"),
    "null MX": (CLEAN, "a@null.example", "u@ours.example", 550, "5.7.27", "rcpt.7:unknown_sender_domain"),
    "DNS fails": (CLEAN, "a@sick.example", "u@ours.example", 451, "4.4.3", "rcpt.7:unknown_sender_domain"),
    "bare domain": (CLEAN, "a@localhost", "u@ours.example", 504, "5.5.2", "rcpt.6:non_fqdn_sender"),
    "sender's domain": (CLEAN, "a@spam.example", "u@ours.example", 554, "5.7.1", "rcpt.4:sender_table"),
    "sender below it": (CLEAN, "a@x.spam.example", "u@ours.example", 554, "5.7.1", "rcpt.4:sender_table"),
    "the address before its domain": (CLEAN, "friend@spam.example", "u@ours.example", 550, "5.1.8", "rcpt.7:unknown_sender_domain"),
    "user at any domain": (CLEAN, "bot+7@good.example", "u@ours.example", 450, "4.7.2", "rcpt.4:sender_table"),
    "a table says what we do not know": (CLEAN, "a@odd.example", "u@ours.example", 451, "4.4.3", "rcpt.4:sender_table"),
    "a table names a class": (CLEAN, "a@moody.example", "u@ours.example", 450, "4.7.3", "classes.3:any"),
    "a class in a class": (CLEAN, "a@moody.example", "open@ours.example", 250, "2.1.5", None),
    "a class that says nothing": (CLEAN, "pals@moody.example", "u@ours.example", 550, "5.1.8", "rcpt.7:unknown_sender_domain"),
    "recipient refused": (CLEAN, "a@good.example", "Closed+x@ours.example", 554, "5.2.1", "rcpt.5:recipient_table"),
    "recipient that takes all": (TWICE, "a@nowhere.test", "open@ours.example", 250, "2.1.5", None),
    "listed": (LISTED, "a@good.example", "u@ours.example", 450, "4.7.1", "rcpt.10:dnsbl"),
    "listed twice": (TWICE, "a@good.example", "u@ours.example", 521, "5.7.8", "rcpt.9:dnsbl"),
    "listed for something else": (SHUNNED, "a@good.example", "u@ours.example", 250, "2.1.5", None),
    "listed, and well known": (WELL_KNOWN, "a@good.example", "u@ours.example", 250, "2.1.5", None),
    "lists that fail or refuse": (SICK, "a@good.example", "u@ours.example", 250, "2.1.5", None),
    "nobody knows its name": ("192.0.2.61", "a@good.example", "u@ours.example", 451, "4.4.3", "rcpt.11:client_table"),
    "a status of another class": ("192.0.2.62", "a@good.example", "u@ours.example", 550, "5.7.3", "rcpt.11:client_table"),
    "trusted": ("10.1.2.3", "a@nowhere.test", "u@victim.example", 250, "2.1.5", None),
    "partner": (PARTNER, "a@nowhere.test", "u@victim.example", 250, "2.1.5", None),
    "stranger": (CLEAN, "a@good.example", "u@victim.example", 550, "5.7.1", "rcpt.3:unauth_destination"),
    "banned": (BANNED, "a@good.example", "u@ours.example", 554, "5.7.9", "connect.1:client_table"),
    "banned for now": ("192.0.2.91", "a@good.example", "u@ours.example", 421, "4.7.9", "connect.1:client_table"),
}


@pytest.mark.parametrize("name", CASES)
def test_rules(listed, name):
    """The daemon's reply and log agree with what `postrider explain` predicts."""
    client, sender, rcpt, code, enhanced, rule = CASES[name]
    r = ask(listed, client, sender, rcpt)
    assert (r.code, r.enhanced) == (code, enhanced), str(r)
    if rule:
        log = listed.log("ingress")
        wait_until(lambda: log.events("rejected", client=client, rule=rule, code=code), 20, lambda: log.tail(5))
    told = Cli(listed).run("explain", "--client", client, "--helo", "mx.good.example", "--from", sender, "--to", rcpt, "-o", "json")
    assert told.returncode == (4 if rule else 0), told.stderr
    import json
    told = json.loads(told.stdout)
    assert told["accepted"] == (rule is None)
    if rule:
        # In place of a greeting there are other codes.
        assert told["decided_by"] == rule and told["status"] == enhanced
        assert told["code"] == code and told["text"] in r.text
        assert [f"{x['stage']}.{x['index']}:{x['rule']}" for x in told["rules"] if x["decides"]][0] == rule


@pytest.mark.parametrize("rcpt,code", [
    ("u@ours.example", 250), ("U+shop@ours.example", 250), ('"u"@ours.example', 250), ("open@ours.example", 250), ("postmaster@ours.example", 250),
    ("nobody@ours.example", 550), ("ux@ours.example", 550), ("x+u@ours.example", 550), ("pat@relayed.example", 250),
    ("u@relayed.example", 550), ("anybody@a.sub.example", 250), ("anybody@b.sub.example", 550)])
def test_who_is_there(listed, rcpt, code):
    """Unknown users are refused at RCPT for all clients. A later report might go to a forged sender."""
    for client in (CLEAN, "10.1.2.3"):
        r = ask(listed, client, "a@good.example", rcpt)
        assert r == code and (code == 250 or r.enhanced == "5.1.1"), str(r)


def test_the_lists_are_named_without_their_keys(listed):
    assert "listed by bl.example" in ask(listed, LISTED, "a@good.example").text


def test_warnings_refuse_nobody(listed):
    """Rules that only warn, and lists that only warn, refuse no mail."""
    with connect(listed, LIAR, helo="pc") as c:
        c.message("a@good.example", "u@ours.example", mail())
    log = listed.log("ingress")
    for rule in ("helo.1:non_fqdn_helo", "rcpt.8:unknown_client"):
        wait_until(lambda: log.events("restriction_warning", client=LIAR, rule=rule), 20, lambda: log.tail(5))
    metrics = listed.admin("ingress").metrics()
    assert metrics.sum("postrider_smtp_restrictions_total", rule="non_fqdn_helo", action="warn") > 0


def test_reports_have_one_recipient(listed):
    with connect(listed, CLEAN) as c:
        c.expect("MAIL FROM:<>", 250)
        c.expect("RCPT TO:<u@ours.example>", 250)
        c.expect("RCPT TO:<v@ours.example>", 250)
        assert c.cmd("DATA").enhanced == "5.5.3"
        c.message("", "u@ours.example", mail())


def test_pipelined_commands_keep_their_order(listed):
    with connect(listed, CLEAN) as c:
        c.send("".join(f"{x}\r\n" for x in (
            "MAIL FROM:<a@good.example>", "RCPT TO:<closed@ours.example>", "RCPT TO:<u@ours.example>", "RCPT TO:<u@victim.example>",
            "RSET", "MAIL FROM:<a@nowhere.test>", "RCPT TO:<u@ours.example>", "NOOP")))
        assert [c.reply().code for _ in range(8)] == [250, 554, 250, 550, 250, 250, 550, 250]


def test_a_client_that_leaves_is_forgotten(listed):
    """The client disconnects while a name server does not answer; sanitizers and the final stop would find a leak."""
    for reset in (False, True):
        with connect(listed, SILENT) as c:
            c.expect("MAIL FROM:<a@silent.example>", 250)
            c.send("RCPT TO:<u@ours.example>\r\n")
            wait_until(lambda: listed.dns.asked("silent.example"), 20, "the question")
            if reset:
                c.reset()


def test_submission_is_not_concerned(listed):
    """Rules against unknown clients apply only to listeners for such clients."""
    with connect(listed, BANNED, port=listed.users, helo="pc") as c:
        c.expect("MAIL FROM:<a@nowhere.test>", 250)
        c.expect("RCPT TO:<u@ours.example>", 250)


@pytest.mark.parametrize("sender", SENDERS)
def test_permitting_everything_opens_no_relay(listed, sender):
    """Every list of this listener permits any client, and still no combination of sender and recipient can be relayed."""
    c = connect(listed, CLEAN, port=listed.lax)
    c.expect(f"MAIL FROM:{sender}", 250)
    for rcpt in FOREIGN:
        r = c.cmd(b"RCPT TO:" + rcpt.encode())
        assert r.code in (500, 501, 550, 553), f"{rcpt}: {r}"
        if r == 550:
            assert r.enhanced == "5.7.1", str(r)
    assert c.cmd("DATA").code in (503, 554)
    c.expect("RCPT TO:<u@ours.example>", 250)
    c.close()


def test_refused_at_the_door(listed):
    with connect(listed, BANNED) as c:
        with pytest.raises(Closed):
            c.cmd("EHLO x.example")


def test_replies_of_rules(box):
    """A partner whose name cannot be looked up comes again. A status in the text of a rule takes the class of its code."""
    box.dns.rules["8.0.0.127.in-addr.arpa"] = Rule(rcode="SERVFAIL")
    box.start(["scheduler", "ingress"], config={
        "tables": [{"name": "partners", "entries": ["good.example x"]}],
        "ingress": {"restrictions": {"rcpt": [{"if": "client_table", "table": "partners", "then": "relay"}, {"if": "unauth_destination"},
                                              {"if": "non_fqdn_sender", "then": "defer", "text": "5.7.1 hm"},
                                              {"if": "any", "then": "reject", "text": "4.7.1 hm"}]}}})
    for client, sender, rcpt, reply in (("127.0.0.8", "a@src.example", "x@else.example", (451, "4.4.3")),
                                        ("127.0.0.9", "a@src.example", "x@else.example", (550, "5.7.1")),
                                        ("127.0.0.9", "a@localhost", "u@ours.example", (450, "4.7.1")),
                                        ("127.0.0.9", "a@src.example", "u@ours.example", (554, "5.7.1"))):
        with box.smtp(source=client) as c:
            c.expect(f"MAIL FROM:<{sender}>", 250)
            r = c.cmd(f"RCPT TO:<{rcpt}>")
            assert (r.code, r.enhanced) == reply and ".7.1 " not in str(r).replace(r.enhanced, "", 1), str(r)


def test_config_check_names_an_open_relay(listed):
    path = listed.dir + "/open.yaml"
    with open(path, "w", encoding="ascii") as f:
        f.write("hostname: mx.test.example\ningress:\n  restrictions:\n    rcpt:\n      - if: dnsbl\n        then: relay\n"
                f"  dnsbl: [{{zone: bl.example}}]\nwritten_for: {VERSION}\n")
    r = Cli(listed).run("config", "check", path, config=False)
    assert r.returncode == 0
    assert "open.yaml:6:15: warning: open relay: dnsbl" in r.stderr + r.stdout and "hint: " in r.stderr + r.stdout
