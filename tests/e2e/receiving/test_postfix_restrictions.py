"""Postfix's restrictions, each written as `config explain` says. The recipient's name chooses the restriction."""

import os
import re

import pytest
import yaml
from harness.box import Box
from harness.cli import Cli
from harness.dns import Rule
from harness.smtp import Smtp

GOOD, SPAMMER, LIAR, NAMELESS, PARTNER, TRUSTED = (f"127.0.5.{n}" for n in range(1, 7))

ZONES = """
good.example MX 10 mx.good.example
good.example NS ns.good.example
mx.good.example A 127.0.5.1
1.5.0.127.in-addr.arpa PTR mx.good.example
spam.example MX 10 mx.spam.example
spam.example NS ns.shady.example
mx.spam.example A 127.0.5.2
2.5.0.127.in-addr.arpa PTR mx.spam.example
3.5.0.127.in-addr.arpa PTR mx.spam.example
bogus.example MX 10 mx.good.example
bogus.example MX 20 mx.bogus.example
mx.bogus.example A 127.0.9.9
hosted-there.example MX 10 mx.shady.example
vouched.example MX 10 mx.friend.example
null.example MX 0 .
spam.example.dbl.example A 127.0.1.2
mx.spam.example.dbl.example A 127.0.1.2
good.example.dbl.example A 127.0.1.102
127.0.5.1.dbl.example A 127.0.1.2
mx.good.example.wl.example A 127.0.0.2
2.5.0.127.bl.example A 127.0.0.2
3.5.0.127.bl.example A 127.0.0.10
"""

TABLES = {
    "owners": ["boss@ours.example ann, Bob", "ann ann", "@shop.example cat"],
    "users": ["ann x", "boss@ours.example x", "known@hosted.example x"],
    "aliases": ["sales@alias.example ann@ours.example", "info@ours.example ann@ours.example"],
    "relay_users": ["@probe.example x", "pat@relay.example x", "@sub.relay.example x"],
    "relay_domains": ["relay.example x", "probe.example x"],
    "alias_domains": ["alias.example x"],
    "hosted": ["hosted.example x"],
    "hosts": ["shady.example REJECT", "127.0.9 550 Private address", "friend.example OK"],
    "names": ["spam.example REJECT", "unknown 450 Who are you?"],
    "logins": ["bob REJECT"],
    "partners": [f"{PARTNER} OK", f"{SPAMMER} DUNNO"],
    "blocked": ["blocked@ REJECT"],
    "values": [
        "inside@ permit_mynetworks, reject",
        "listed@ reject_rbl_client bl.example=127.0.0.[2..3]",
        "classy@ reject_invalid_helo_hostname c_reject_rhsbl_helo",
        "warned@ warn_if_reject reject_unknown_client_hostname",
        "reputed@ permit_rhswl_client wl.example, reject",
        "unsure@ permit_dnswl_client sick.example, reject",
        "fine@ 250 fine",
        "typo@ permit_mynetwork",
    ],
}

OWNED = [
    ("", "boss@ours.example"),
    ("", "x@good.example"),
    ("bob", "boss+x@ours.example"),
    ("bob", "ann@ours.example"),
    ("bob", "x@good.example"),
    ("cat", "x@shop.example"),
    ("cat", ""),
]


def owned(*codes):
    return [({"login": login, "sender": sender}, code) for (login, sender), code in zip(OWNED, codes, strict=True)]


def by(key, codes):
    return [({key: value}, code) for value, code in codes.items()]


# The codes are those of Postfix 3.7.
RESTRICTIONS = {
    "reject_sender_login_mismatch": owned(553, 250, 250, 553, 553, 250, 250),
    "reject_authenticated_sender_login_mismatch": owned(250, 250, 250, 553, 553, 250, 250),
    "reject_unauthenticated_sender_login_mismatch": owned(553, 250, 250, 250, 250, 250, 250),
    "reject_known_sender_login_mismatch": owned(553, 250, 250, 553, 250, 250, 250),
    "reject_unlisted_sender": by(
        "sender",
        {
            "ann+x@ours.example": 250,
            "info@ours.example": 250,
            "no@ours.example": 550,
            "postmaster@ours.example": 250,
            "known@hosted.example": 250,
            "ann@hosted.example": 550,
            "sales@alias.example": 250,
            "no@alias.example": 550,
            "pat@relay.example": 250,
            "no@relay.example": 550,
            "no@good.example": 250,
            "": 250,
        },
    ),
    "reject_unknown_sender_domain": by(
        "sender",
        {
            "a@ours.example": 250,
            "a@hosted.example": 250,
            "sales@alias.example": 250,
            "a@relay.example": 450,
            "a@none.example": 450,
            "a@null.example": 550,
        },
    ),
    "reject_unknown_client_hostname": by("client", {GOOD: 250, LIAR: 450}),
    "reject_unknown_helo_hostname": by("helo", {"good.example": 250, "none.example": 450}),
    "reject_invalid_helo_hostname": by(
        "helo",
        {
            "pc7": 250,
            "my_pc.": 250,
            "127.0.5.1": 250,
            "[127.0.5.1]": 250,
            "a..b": 501,
            "-a": 501,
            "a*b": 501,
            "[x]": 501,
            "12345": 501,
        },
    ),
    "reject_non_fqdn_sender": [({"client": TRUSTED, "sender": "root"}, 504)],
    "reject_multi_recipient_bounce": [({"sender": ""}, 250)],
    "reject_plaintext_session": [({}, 450)],
    "reject_unauth_destination": [({"client": TRUSTED, "to": "{}@good.example"}, 554), ({}, 250)],
    "reject_rbl_client bl.example=127.0.0.[2..9]": by("client", {GOOD: 250, SPAMMER: 554, LIAR: 250}),
    "reject_rhsbl_client dbl.example": by("client", {GOOD: 250, SPAMMER: 554, LIAR: 250}),
    "reject_rhsbl_reverse_client dbl.example": by("client", {NAMELESS: 250, LIAR: 554}),
    "reject_rhsbl_helo dbl.example": by("helo", {"Spam.Example": 554, "127.0.5.1": 250, "[127.0.5.1]": 250}),
    "reject_rhsbl_sender dbl.example=127.0.1.[2..99]": by(
        "sender", {"a@spam.example": 554, "a@good.example": 250, "": 250}
    ),
    "reject_rhsbl_recipient dbl.example": [({"client": TRUSTED, "to": "{}@spam.example"}, 554), ({}, 250)],
    "check_sender_mx_access hosts": by(
        "sender",
        {
            "a@good.example": 250,
            "a@bogus.example": 550,
            "a@mx.bogus.example": 550,
            "a@hosted-there.example": 554,
            "a@[127.0.9.1]": 550,
            "a@null.example": 250,
            "a@sick.example": 250,
            "a@vouched.example": 451,
            "": 250,
        },
    ),
    "check_client_ns_access hosts": by("client", {GOOD: 250, SPAMMER: 554, NAMELESS: 250}),
    "check_helo_a_access hosts": by("helo", {"mx.bogus.example": 550, "bogus.example": 250}),
    "check_client_access names": by("client", {GOOD: 250, SPAMMER: 554, LIAR: 450}),
    "check_reverse_client_hostname_access names": by("client", {GOOD: 250, LIAR: 554, NAMELESS: 450}),
    "check_sasl_access logins": by("login", {"": 250, "ann": 250, "bob": 554}),
    "check_sender_access values": [
        ({"sender": f"{name}@good.example", **more}, code)
        for name, more, code in [
            ("inside", {}, 554),
            ("inside", {"client": TRUSTED}, 250),
            ("listed", {"client": SPAMMER}, 554),
            ("listed", {"client": LIAR}, 250),
            ("classy", {"helo": "a*b"}, 501),
            ("classy", {"helo": "spam.example"}, 554),
            ("classy", {}, 250),
            ("warned", {"client": LIAR}, 250),
            ("reputed", {}, 250),
            ("reputed", {"client": LIAR}, 554),
            ("unsure", {}, 450),
            ("fine", {}, 451),
            ("typo", {}, 451),
        ]
    ],
    # It ends its own list only: the relay list and the last rule follow.
    "permit": [
        ({"to": "{}@good.example"}, 454),
        ({"to": "{}@good.example", "client": SPAMMER}, 454),
        ({"to": "{}@good.example", "client": PARTNER}, 250),
        ({"to": "{}@good.example", "client": PARTNER, "sender": "blocked@good.example"}, 554),
        *by(
            "to",
            {
                "pat@relay.example": 250,
                "no@relay.example": 550,
                "x@sub.relay.example": 250,
                "x@notrelay.example": 454,
                "x%good.example@probe.example": 454,
                "good.example!x@probe.example": 454,
                "sales@alias.example": 250,
                "no@alias.example": 550,
                "ann@[127.0.0.1]": 250,
                "no@[127.0.0.1]": 550,
                "ann@[127.0.0.9]": 454,
            },
        ),
    ],
}
TABLES["choice"] = [f"{r.split()[0]}@ c_{r.split()[0]}" for r in RESTRICTIONS]
RELAY = ["permit_mynetworks", "check_client_access partners", "defer_unauth_destination", "permit"]


def rule_of(box, restriction):
    name, _, argument = restriction.partition(" ")
    argument, _, replies = argument.partition("=")
    said = Cli(box).ok("config", "explain", name, config=False)
    rule = yaml.safe_load(re.search(r"\{if: .*\}", said)[0].replace("NAME", argument))
    return {**rule, "replies": [replies]} if replies else rule


@pytest.fixture(scope="module")
def server():
    b = Box("postfix-restrictions", sink=False)
    b.dns.zone(ZONES)
    for name in ("sick.example", "1.5.0.127.sick.example"):
        b.dns.rules[name] = Rule(rcode="SERVFAIL")
    classes = [{"name": "c_" + r.split()[0], **rule_of(b, r)} for r in RESTRICTIONS]
    classes += [{"name": "relay", **rule_of(b, r)} for r in RELAY]
    classes += [{"name": "chosen", "if": "recipient_table", "table": "choice"}]
    classes += [{"name": "late", "if": "recipient_table", "table": "blocked"}]
    # A table of patterns answers from another thread, as a database does.
    slow = {"name": "slow", "type": "pcre", "entries": ["/^never$/ x"]}
    ingress = {
        "listeners": [{"name": "main", "address": f"127.0.0.1:{b.listen_port}", "xclient_networks": [GOOD]}],
        "trusted_networks": [TRUSTED],
        "auth": {"sender_owners": ["slow", "owners"]},
        "own_recipients": ["slow", "users"],
        "relay_recipients": ["relay_users"],
        "relay_domain_tables": ["slow", "relay_domains"],
        "alias_domain_tables": ["alias_domains"],
        "hosted": {"tables": ["hosted"]},
        "match_subdomains": ["access_tables", "relay_domain_tables"],
        "restrictions": {
            "classes": classes,
            "data": [{"if": "list", "class": "late"}],
            "rcpt": [
                {"if": "list", "class": "chosen"},
                {"if": "list", "class": "relay", "then": "relay"},
                {"if": "sender_table", "table": "blocked"},
            ],
        },
    }
    tables = [slow, *({"name": name, "entries": entries} for name, entries in TABLES.items())]
    b.start(
        ["scheduler", "ingress"],
        config={"tables": tables, "ingress": ingress, "rewrite": {"virtual_aliases": ["aliases"]}},
    )
    yield b
    b.close()


def probe(
    address, restriction, client=GOOD, helo="mx.good.example", login="", sender="a@good.example", to="{}@probe.example"
):
    with Smtp(address, source=client, helo=helo) as c:
        if login:
            c.expect(f"XCLIENT LOGIN={login}", 220)
            c.ehlo(helo)
        c.expect(f"MAIL FROM:<{sender}>", 250)
        return c.cmd(f"RCPT TO:<{to.format(restriction.split()[0])}>")


@pytest.mark.parametrize("restriction", RESTRICTIONS)
def test_replies(server, restriction):
    wanted = RESTRICTIONS[restriction]
    assert [(facts, probe(server.address, restriction, **facts).code) for facts, _ in wanted] == wanted


def test_rules_use_the_name_that_a_proxy_gives(server):
    with server.smtp(source=GOOD) as c:
        c.expect(f"XCLIENT NAME=pc.spam.example ADDR={NAMELESS}", 220)
        c.ehlo()
        c.expect("MAIL FROM:<>", 250)
        c.expect("RCPT TO:<check_client_access@probe.example>", 554)


def test_conditions_that_a_list_knows_at_more_stages(server):
    with server.smtp(source=GOOD) as c:
        c.envelope("", ["blocked@probe.example"])
        c.expect("RCPT TO:<reject_multi_recipient_bounce@probe.example>", 550)
        c.expect("DATA", 554)
        c.expect("RSET", 250)
        c.envelope("", ["blocked@probe.example", "other@probe.example"])
        c.expect("DATA", 354)


def run_with(server, ingress, *words):
    """A command on the server's configuration with other settings."""
    path = os.path.join(server.dir, "other.yaml")
    with open(path, "w", encoding="utf-8") as f:
        yaml.safe_dump({**server.config, "ingress": {**server.config["ingress"], **ingress}}, f)
    r = Cli(server).run("-c", path, *words, config=False)
    return r.returncode, r.stdout + r.stderr


def explain(server, ingress, to, client=GOOD, sender="a@good.example"):
    return run_with(server, ingress, "explain", "--client", client, "--from", sender, "--to", to)


def test_a_list_that_only_warns_opens_no_relay(server):
    warning = {"restrictions": {**server.config["ingress"]["restrictions"], "warn_only": ["rcpt"]}}
    assert "refused by relay" in explain(server, warning, "x@good.example")[1]
    assert explain(server, warning, "x@good.example", PARTNER)[0] == 0


def test_subdomains_and_routes_as_set(server):
    exact = {"match_subdomains": [], "untrusted_routing": True}
    assert "454 4.7.1" in explain(server, exact, "x@sub.relay.example")[1]
    assert explain(server, exact, "check_client_access@probe.example", SPAMMER)[0] == 0
    assert explain(server, exact, "x%good.example@probe.example")[0] == 0


def test_one_zone_with_a_weight_for_each_reply(server):
    weights = {"127.0.0.2": 3, "127.0.0.10": 4, "127.0.0.[10;11]": 2}
    lists = {
        "dnsbl": [{"zone": "bl.example", "replies": [r], "weight": w} for r, w in weights.items()],
        "restrictions": {"rcpt": [{"if": "dnsbl", "score": 6}]},
    }
    assert explain(server, lists, "ann@ours.example", SPAMMER)[0] == 0
    assert "is listed by bl.example\n" in explain(server, lists, "ann@ours.example", LIAR)[1]


def test_unlisted_recipients_before_other_rules(server):
    rules = {
        "restrictions": {
            "rcpt": [{"if": "unlisted_recipient"}, {"if": "auth_destination"}, {"if": "any", "then": "defer"}]
        }
    }
    assert "550 5.1.1" in explain(server, rules, "no@ours.example")[1]
    assert explain(server, rules, "info@ours.example")[0] == 0
    assert "450 4.7.1" in explain(server, rules, "x@good.example", TRUSTED)[1]


def test_config_check_names_mistakes(server):
    rules = {
        "rhsbl_helo needs a zone": {"if": "rhsbl_helo"},
        "invalid_helo has no zone": {"if": "invalid_helo", "zone": "bl.example"},
        "is not a reply pattern": {"if": "dnsbl", "zone": "bl.example", "replies": ["127.x"]},
        "login_table has no lookup": {"if": "login_table", "table": "logins", "lookup": "mx"},
        "it needs ingress.auth.sender_owners": {"if": "owner_mismatch"},
        "it needs ingress.trusted_certificates": {"if": "trusted_certificate"},
        "open relay: what sender_table permits": {"if": "list", "class": "outer", "then": "relay"},
    }
    classes = [
        {"name": "outer", "if": "class", "class": "inner"},
        {"name": "inner", "if": "sender_table", "table": "values"},
    ]
    ingress = {
        "auth": {},
        "relay_domain_tables": ["nothing"],
        "command_filter": "users",
        "restrictions": {"classes": classes, "rcpt": list(rules.values())},
    }
    code, said = run_with(server, ingress, "config", "check")
    assert code != 0
    assert [text for text in [*rules, 'no table "nothing"', 'no table of patterns "users"'] if text not in said] == []
