"""migrate powermta and migrate kumomta: the result passes the check, sends as the original would, and the report lacks
no line."""

import base64
import json
import os
import re
from pathlib import Path

import pytest
import yaml

from harness.cli import Cli
from harness.smtp import Smtp, mail
from harness.wait import wait_until

POWERMTA = r"""host-name mail.src.example
domain-key s1, src.example, dkim.pem
include vmta-*.conf
<virtual-mta-pool news>
    virtual-mta one
    virtual-mta two
    <domain *>
        max-rcpt-per-message 9
    </domain>
</virtual-mta-pool>
domain-macro tld com, \
    fr
<smtp-pattern-list slow>
    reply /^4\d\d (4\.7\.[0-9]+ )?code #7/ mode=backoff   # a comment
    reply /easy does it/ mode=backoff
</smtp-pattern-list>
<domain hotmail.$tld>
    queue-to "hotmail.queue"
</domain>
<domain hotmail.queue>
    max-msg-rate 600/hr
    smtp-pattern-list slow
</domain>
<domain [*.]partner.example>
    smtp-hosts relay.example:587
    auth-username ann
    auth-password "s3cret # word"
    max-msg-per-connection 5
</domain>
<domain dest.example>
    smtp-pattern-list slow
    backoff-max-msg-rate 6/m
    backoff-to-normal-after 2h
</domain>
<domain *>
    Max-Smtp-Out 15
    bounce-after 4d12h
    dkim-sign yes
</domain>
"""
VIRTUAL_MTA = "<virtual-mta {0}>\nsmtp-source-host {1} {0}.src.example\n</virtual-mta>\n"
KUMOMTA = r"""default_tenant = "shop"
[source."ip-1"]
source_address = "127.0.0.3"
ehlo_domain = 'one.src.example'
[pool.main."ip-1"]
weight = 2
[tenant.shop]
egress_pool = "main"
max_age = "10 hours"
[queue.default]
retry_interval = "5 mins"
max_retry_interval = "15m"
[base]
selector = "s1"
headers = ["From", "Subject"]
[domain."src.example"]
filename = "dkim.pem"
["default"]
connection_limit = 10
max_message_rate = "local:1,000/hr"
[provider."big.mail"]
match = [{MXSuffix = ".dest.example."}, ] # a comment
provider_connection_limit = 1_0
[[provider."big.mail".automation]]
regex = ['''\[TS0[1-4]\]''', "easy\u0020does it"]
action = {SetConfig = {name = "max_message_rate", value = "6/minute"}}
trigger = {Threshold = "2/hr"}
duration = "2 hours"
["bank.example"]
enable_tls = "Required"
"""


def migrate(box, product, files, code, encoding="utf-8", newline="\n"):
    """Returns the report's items and the configuration."""
    box.write_config()
    key = Cli(box).json("dkim", "new", "--domain", "src.example", "--selector", "s1", "--type", "ed25519")["file"]
    os.rename(key, Path(box.dir, "dkim.pem"))
    for name, text in files.items():
        Path(box.dir, name).write_text(text, encoding=encoding, newline=newline)
    r = Cli(box).run(
        "migrate", product, ".", "--into", "new", "--data-dir", box.config["data_dir"], "-o", "json", config=False
    )
    assert r.returncode == code, r.stdout + r.stderr
    text, items = Path(box.dir, "new/postrider.yaml").read_text(), json.loads(r.stdout)["items"]
    assert "s3cret" not in text + r.stdout
    for name, content in files.items():
        lines = {
            f"{name}:{n}"
            for n, line in enumerate(content.splitlines(), 1)
            if line.strip()[0] not in "<[" and " " in line.strip()
        }
        assert lines <= {item["where"] for item in items}
    return items, yaml.safe_load(text)


def limits(config):
    return {entry["destination"]: {k: v for k, v in entry.items() if k != "destination"} for entry in config["limits"]}


def impossible(items):
    return sorted({int(item["where"].split(":")[1]) for item in items if item["result"] == "not_possible"})


def test_powermta(box):
    files = {"config": POWERMTA, "vmta-1.conf": VIRTUAL_MTA.format("one", "127.0.0.3")}
    files["vmta-2.conf"] = VIRTUAL_MTA.format("two", "127.0.0.4")
    _, config = migrate(box, "powermta", files, 0, "utf-8-sig", "\r\n")
    assert limits(config) == {
        "*": {"connections_per_source": 15, "connections": 30, "recipients_per_message": 9},
        "mx:*": {},
        "hotmail-queue": {"rate_per_source": "600/h"},
        "[relay.example]:587": {"messages_per_connection": 5},
    }
    assert config["providers"] == [{"name": "hotmail-queue", "domains": ["hotmail.com", "hotmail.fr"]}]
    assert {(r["host"], r["then"]) for r in config["replies"]} == {
        (".olc.protection.outlook.com", "wait"),
        (".dest.example", "slow"),
    }
    assert Path(config["delivery"]["credentials"][0]["password_file"]).read_text() == "s3cret # word\n"
    assert "ingress" not in config

    box.sink.rules["rcpt"] = lambda session, to: "451 4.7.1 easy does it" if to.startswith("busy") else None
    box.start(config=config)
    box.submit("ann@dest.example", mail(extra="x-virtual-mta: two\r\n"))
    t = box.sink.one("ann@dest.example")
    assert t.session.peer[0] == "127.0.0.4" and b"s=s1" in t.header
    box.submit("busy@dest.example", mail(extra="x-virtual-mta: news\r\n"))
    wait_until(lambda: "6/min" in Cli(box).run("backoff", "list").stdout, 30)


def test_powermta_clients_and_black_holes(box):
    hole = box.new_sink(host=box.host())
    text = f"""smtp-listener 127.0.0.1:{box.listen_port}
<source 127.0.0.9>
    always-allow-relaying no
</source>
<source 127.0.0.0/28>
    always-allow-relaying yes
    process-x-virtual-mta yes
</source>
<source 0/0>
    allow-unencrypted-plain-auth yes
</source>
<source apps>
    always-allow-relaying yes
</source>
<smtp-user shop>
    password s3cret-word
    source apps
</smtp-user>
{VIRTUAL_MTA.format("live", "127.0.0.3")}<virtual-mta trial>
    smtp-source-host 127.0.0.4 trial.src.example
    <domain *>
        smtp-hosts [{hole.host}]:{hole.port}
    </domain>
</virtual-mta>
<domain never.example>
    type discard
</domain>
"""
    _, config = migrate(box, "powermta", {"config": text}, 0)
    box.start(config=config)
    for to, pool in (("a@dest.example", "trial"), ("b@never.example", "live"), ("c@dest.example", "live")):
        box.submit(to, mail(extra=f"x-virtual-mta: {pool}\r\n"))
    box.queue_empty()
    assert [[t.rcpts for t in sink.all()] for sink in (hole, box.sink)] == [[["a@dest.example"]], [["c@dest.example"]]]
    for client in ("127.0.0.9", "127.0.0.16"):
        with Smtp(box.address, source=client) as c:
            c.expect("MAIL FROM:<a@src.example>", 250)
            assert c.cmd("RCPT TO:<d@dest.example>").code >= 500
            c.expect("RSET", 250)
            c.expect("AUTH PLAIN " + base64.b64encode(b"\0shop\0s3cret-word").decode(), 235)
            c.message("a@src.example", "d@dest.example", mail())


def test_kumomta(box):
    _, config = migrate(
        box, "kumomta", {"a.toml": KUMOMTA, "b.toml": "[default]\nconnection_limit = 30\n"}, 0, "utf-16", "\r\n"
    )
    assert limits(config)["*"] == {"connections_per_source": 30, "rate_per_source": "1000/h", "connections": 30}
    assert limits(config)["big-mail"]["connections_per_source"] == 10
    assert config["pools"] == [{"name": "main", "sources": ["ip-1:2"], "tenants": ["shop", "default"]}]
    assert config["queue"]["retry"] == ["5m", "10m", "15m"]
    assert config["delivery"]["tls_policies"] == [{"destination": "bank.example", "mode": "verified"}]
    assert Path(config["dkim"]["keys"][0]["key_file"]).read_text() == Path(box.dir, "dkim.pem").read_text()
    for reply in ("421 [TS03] later", "451 easy does it"):
        rule = Cli(box).json("-c", "new/postrider.yaml", "reply", "explain", reply, "mx.dest.example", config=False)
        assert (rule["about"], rule["rate"], rule["for_s"]) == ("source", "6/min", 7200)


BAD = {
    "powermta": (
        "config",
        [
            "include config.d/none",
            "<domain *>",
            "max-smtp-out 0",
            "max-msg-rate fast",
            "max-msg-per-connection 7",
            "route pipe:/bin/true",
            "password s3cret",
            "</domain>",
            "</source>",
        ],
        [1, 3, 4, 6, 7, 9],
    ),
    "kumomta": (
        "a.toml",
        [
            "[default]",
            "idle_timeout = 'open",
            "x = [1,",
            "max_deliveries_per_connection = 7",
            "[broken",
            "connection_limit = 1",
        ],
        [2, 3, 5, 6],
    ),
}


@pytest.mark.parametrize("product", BAD)
def test_a_bad_line_costs_that_line(box, product):
    name, lines, bad = BAD[product]
    items, config = migrate(box, product, {name: "\n".join(lines)}, 7)
    assert impossible(items) == bad and limits(config)["*"] == {"messages_per_connection": 7}
    assert all(route["via"].startswith("error:4.") for route in config.get("routes", []))  # its mail waits
    assert Cli(box).run("migrate", product, "absent", "--dry-run", config=False).returncode == 1


def domains(*blocks):
    return {
        "config": "".join(
            f"<domain {name}>\n" + "".join(f"{line}\n" for line in lines) + "</domain>\n" for name, *lines in blocks
        )
    }


def tls_mode(box, config, domain):
    box.write_config(config)
    box.dns.mx(domain, (10, "relay.example", "127.0.0.2"))
    return re.search(r"(?im)^ *tls\W+(\w+)", Cli(box).ok("explain", "--to", f"a@{domain}"))[1]


@pytest.mark.parametrize("order", [1, -1])
def test_required_tls_survives_wider_and_narrower_blocks(box, order):
    blocks = [("*", "use-starttls no"), ("*.a.example", "require-starttls yes"), ("mail.a.example", "use-starttls yes"),
              ("old.a.example", "require-starttls no", "use-starttls no"),
              ("b.example", "require-starttls yes"), ("b.example", "use-starttls yes"),
              ("relayed.example", "smtp-hosts relay.example", "require-starttls yes")]
    _, config = migrate(box, "powermta", domains(*blocks[::order]), 0)
    expected = {"mail.a": "required", "old.a": "none", "b": "required", "relayed": "required", "other": "opportunistic"}
    assert {name: tls_mode(box, config, f"{name}.example") for name in expected} == expected


def test_a_site_keeps_required_tls_below_a_provider_without(box):
    lines = ["[default]", "enable_tls = 'Required'", "['bank.a.example']", "enable_tls = 'Required'",
             "[provider.old]", "match = [{DomainSuffix = '.a.example'}]", "enable_tls = 'Disabled'"]
    _, config = migrate(box, "kumomta", {"a.toml": "\n".join(lines)}, 0)
    assert [tls_mode(box, config, f"{name}.a.example") for name in ("bank", "other")] == ["verified", "none"]


def test_a_provider_keeps_required_tls_before_a_wider_one(box):
    lines = ["[default]", "enable_tls = 'Required'",
             "[provider.bank]", "match = [{DomainSuffix = 'bank.a.example'}]", "enable_tls = 'Required'",
             "[provider.old]", "match = [{DomainSuffix = '.a.example'}]", "enable_tls = 'Disabled'"]
    items, config = migrate(box, "kumomta", {"a.toml": "\n".join(lines)}, 0)
    assert tls_mode(box, config, "bank.a.example") == "verified"
    assert {item["result"] for item in items if item["name"] == "enable_tls"} == {"carried_over"}


def test_blocks_that_disagree_keep_required_tls(box):
    items, config = migrate(
        box, "powermta", domains(("a.example", "require-starttls yes"), ("a.example", "require-starttls no")), 7
    )
    assert impossible(items) == [5] and tls_mode(box, config, "a.example") == "required"


def test_a_domain_can_bypass_the_smarthost(box):
    _, config = migrate(
        box, "powermta", domains(("a.example", "route a.example"), ("*", "smtp-hosts relay.example")), 0
    )
    assert {r["domain"]: r["via"] for r in config["routes"]} == {"*": "[relay.example]:25", "a.example": "mx"}


def test_a_second_password_for_a_login_is_reported(box):
    blocks = [
        (f"{n}.example", "smtp-hosts relay.example", "auth-username apikey", f"auth-password s3cret-{n}") for n in "ab"
    ]
    items, config = migrate(box, "powermta", domains(*blocks), 7)
    assert impossible(items) == [8, 9]
    assert Path(config["delivery"]["credentials"][0]["password_file"]).read_text() == "s3cret-a\n"


@pytest.mark.parametrize("product, line, words", [("powermta", "password\u00a0s3cret", "no-break space"),
                                                  ("powermta", "password=s3cret", "a space"),
                                                  ("kumomta", "password\u00a0= 's3cret'", "no-break space")])
def test_a_mistyped_line_names_its_cause_and_not_its_value(box, product, line, words):
    items, _ = migrate(box, product, {BAD[product][0]: line}, 7)
    assert words in items[0]["text"]


def test_loops_end(box):
    items, _ = migrate(
        box, "powermta", {"config": "domain-macro a $a\n<domain $a>\nmax-smtp-out 1\n</domain>\ninclude config\n"}, 7
    )
    assert impossible(items) == [2, 3, 5]
