"""provider_file: providers, limits and rules that come with Postrider, or those of a file; providers by the addresses of exchangers."""
import os
import re

import pytest

from harness.cli import Cli
from harness.sink import Slow
from harness.wait import wait_until

RULE = "replies:\n  - {name: night, match: closed at night, about: recipient, then: bounce, sample: 450 closed at night}\n"


def write(box, text):
    with open(os.path.join(box.dir, "big.yaml"), "w") as f:
        f.write(text)


def facts(box, address):
    return {m[1]: m[2] for m in re.finditer(r"^(\w+) +(.*)$", Cli(box).ok("explain", "--to", address), re.M)}


def test_shipped_and_extended(box):
    box.write_config({"provider_file": "shipped", "providers": [{"name": "mine", "domains": ["mx:.google.com"]}],
                      "limits": [{"destination": "Yahoo", "connections": 7}]})
    cli = Cli(box)
    for name, host in (("a", "mta5.am0.yahoodns.net"), ("b", "smtp-in.orange.fr"), ("c", "aspmx.l.google.com")):
        box.dns.mx(f"{name}.example", (10, host, "127.0.0.3"))
    assert "shipped" not in cli.ok("config", "check")
    shown = cli.json("config", "show")
    yahoo, = [x for x in shown["limits"] if x["destination"] == "yahoo"]
    assert (yahoo["connections"], yahoo["messages_per_connection"]) == (7, 20)
    assert "google" not in [p["name"] for p in shown["providers"]]
    assert facts(box, "u@a.example")["destination"].startswith("yahoo") and facts(box, "u@c.example")["destination"].startswith("mine")
    line = int(re.search(r"^3 .*shipped:(\d+)", facts(box, "u@b.example")["connections"])[1])
    shipped = cli.ok("reply", "shipped")
    assert "destination: orange" in shipped.splitlines()[line - 1]
    write(box, shipped)
    box.write_config({"provider_file": "big.yaml"})
    assert f"big.yaml:{line}" in facts(box, "u@b.example")["connections"]


@pytest.mark.parametrize("text, said", [(None, "No such file"), ("", "it has no providers"), ("hostname: x.example\n", "line 1: only providers"),
                                        ("provider_file: big.yaml\n", "line 1: only providers"), ("limits: [", "line "),
                                        ("limits:\n  - {destination: a.example, conections: 2}\n", "line 2: unknown key"),
                                        (RULE.replace("450 closed", "450 shut"), "its own `sample`")])
def test_a_wrong_file_is_reported(box, text, said):
    if text is not None:
        write(box, text)
    box.write_config({"provider_file": "big.yaml"})
    r = Cli(box).run("config", "check")
    assert r.returncode != 0 and said in r.stdout + r.stderr, r.stdout + r.stderr


def test_replaced_without_a_restart(box, mx):
    text = "providers:\n  - {name: big, domains: [\"mx:.big.example\"]}\nlimits:\n  - {destination: big, connections: %d}\n"
    write(box, text % 3)
    box.start(config={"provider_file": "big.yaml"})
    s = mx(box, rules={"rcpt": lambda _, arg: "450 closed at night" if "late" in str(arg) else None})
    box.dns.mx("company.example", (10, "mx.big.example", s.host))
    box.submit("u@company.example")
    s.one("u@company.example")
    assert box.api.get("/api/v1/destinations/big")["allowed"] == 3
    write(box, text % 5 + "  - {destination: new.example, connections: 2}\n" + RULE)
    cli = Cli(box)
    diff = cli.run("config", "diff").stdout
    assert "limits[big].connections" in diff and "new.example" in diff, diff
    cli.ok("config", "apply")
    assert box.api.get("/api/v1/destinations/big")["allowed"] == 5
    assert cli.ok("reply", "list", "-o", "name").split() == ["night"]
    box.submit("late@company.example")
    assert b"closed at night" in box.sink.one("sender@src.example").content


def test_provider_by_addresses(box, mx):
    """Each customer calls the exchanger by a name of its own. One with a backup elsewhere stays apart."""
    box.start(config={"providers": [{"name": "hoster", "networks": ["127.0.0.2/31"]}], "limits": [{"destination": "hoster", "connections": 2}]})
    s = mx(box, "127.0.0.3", rules={"eod": Slow(0.05)})
    for i in range(20):
        box.dns.mx(f"c{i}.example", (10, f"mail.c{i}.example", "127.0.0.3"))
        box.submit([f"u@c{i}.example"])
    box.dns.mx("apart.example", (10, "mail.apart.example", "127.0.0.3"), (20, "backup.apart.example", "127.0.0.9"))
    wait_until(lambda: len(s.all()) == 20, 60, lambda: f"{len(s.all())} delivered")
    assert s.max_open <= 2
    assert re.match(r"hoster +providers\[\].networks", facts(box, "u@c1.example")["destination"])
    apart = facts(box, "u@apart.example")["destination"].split()[0]
    assert apart.startswith("mx:mail.apart.example~")
    box.submit("u@apart.example")
    s.one("u@apart.example")
    assert {d["destination"] for d in box.api.get("/api/v1/destinations")} == {"hoster", apart}


def test_auto_connections(box):
    box.start(config={"provider_file": "shipped", "connections": "auto"})
    cli = Cli(box)
    box.dns.mx("hosted.example", (10, "aspmx.l.google.com", box.sink.host))
    assert cli.json("config", "show")["delivery"]["connections"] == "auto"
    assert re.match(r"50 \(auto\) .*yaml:\d+", facts(box, "u@hosted.example")["connections"])
    assert "connections" not in cli.ok("config", "diff")
    box.submit("u@hosted.example")
    box.sink.one("u@hosted.example")
    wait_until(lambda: cli.json("dest", "show", "google")["limit"] == 50, what="the ceiling of one source")
    cli.ok("dest", "set", "google", "--connections", "4", "--for", "1h")
    wait_until(lambda: cli.json("dest", "show", "google")["limit"] == 4, what="the operator's number")
