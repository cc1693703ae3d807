"""What an operator types a little differently, and what the answers say when nothing happens."""
import pytest

from harness.box import Box
from harness.cli import Cli
from harness.reload import reload
from harness.wait import wait_until

CONFIG = {
    "queue": {"retry": ["1h"], "delay_warning": "0s"},
    "providers": [{"name": "google", "domains": ["gmail.example", "googlemail.example"]}],
}


@pytest.fixture(scope="module")
def box():
    b = Box("test_slips", CONFIG)
    sink = b.new_sink(host=b.host(), rules={"rcpt": "450 4.2.1 mailbox busy"})
    b.dns.mx("busy.example", (10, "mx.busy.example", sink.host))
    b.start()
    yield b
    b.close()


@pytest.fixture(scope="module")
def cli(box):
    return Cli(box)


def refused(r, code, *words):
    assert r.returncode == code and all(w in r.stderr for w in words), (r.returncode, r.stdout, r.stderr)


def deferred(box, rcpt, sender="anna@src.example"):
    id_ = box.submit(rcpt, sender=sender)
    wait_until(lambda: [m for m in box.messages() if m["id"] == id_ and m["attempts"] == 1 and m["state"] == "scheduled"], 20, "deferred")
    return id_


@pytest.fixture
def without_sites(box):
    reload(box, {"provider_file": "none"})
    yield
    reload(box, {})


def test_names_that_are_no_destination(cli, without_sites):
    """A provider is one only with settings about mail exchangers, and so is a site: to suspend them would stop nothing."""
    for words in (("dest", "suspend", "google"), ("dest", "set", "google", "--connections", "2"), ("queue", "flush", "google")):
        refused(cli.run(*words), 2, "google is a provider", "postrider provider")
    refused(cli.run("dest", "suspend", "mx:mx.busy.example"), 2, "limits has no entry for mx:*")
    assert cli.ok("suspensions", "-o", "name") == ""
    cli.ok("dest", "suspend", "gmail.example")
    r = cli.run("dest", "resume", "gmail.example")
    assert r.returncode == 0, r.stderr


def test_end_of_all_leaves_others(cli):
    cli.ok("dest", "suspend", "one.example")
    cli.ok("dest", "suspend", "*")
    r = cli.run("dest", "resume", "*")
    assert r.returncode == 0 and "1 other suspension goes on" in r.stderr, r.stderr
    cli.ok("dest", "resume", "one.example")
    cli.ok("dest", "suspend", "*")
    assert cli.run("dest", "resume", "*").stderr == ""


def test_flush_of_suspended_mail(box, cli):
    id_ = deferred(box, "u@busy.example")
    cli.ok("dest", "suspend", "busy.example")
    r = cli.run("queue", "flush", "busy.example")
    assert r.returncode == 0 and "1 suspension goes on" in r.stderr, r.stderr
    cli.delete(id_)
    cli.ok("dest", "resume", "busy.example")


def test_forms_of_a_list(cli):
    refused(cli.run("queue", "list", "-o", "mailqueue"), 2, "yaml, name or mailq")
    refused(cli.run("dest", "list", "-o", "mailqueue"), 2, "yaml or name,")


def test_empty_names(cli):
    """As with an unset variable of a script."""
    refused(cli.run("dest", "show", ""), 2, "empty")
    for words in (("drain", ""), ("leader", "transfer", "0", "")):
        refused(cli.run(*words), 2, "the name of the node is empty")
    for verb in ("get", "cat", "trace"):
        refused(cli.run("msg", verb, ""), 2, "the id is empty")
    refused(cli.run("msg", "hold", "0006HA1P0P7G0000", "nix"), 2, '"nix" is not a queue id')


def test_addresses_as_listed(box, cli):
    id_ = deferred(box, "u@busy.example", "listed@src.example")
    assert "<listed@src.example>" in cli.ok("queue", "list")
    for words in (("queue", "list"), ("msg", "find"), ("msg", "hold", "--dry-run")):
        assert cli.ok(*words, "--sender", "<Listed@SRC.example>", "-o", "name").split() == [id_]
    cli.ok("msg", "delete", id_)


def test_why_nothing_changed(box, cli):
    id_ = deferred(box, "u@busy.example")
    refused(cli.run("msg", "release", id_), 7, "1 of them: not on hold")
    cli.ok("msg", "hold", id_)
    refused(cli.run("msg", "hold", id_), 7, "on hold already")
    refused(cli.run("msg", "retry", id_), 7, "on hold")
    cli.ok("msg", "delete", id_)


def test_not_all_ids(box, cli):
    ids = [deferred(box, f"u{i}@busy.example") for i in range(6)]
    for form in ("name", "table"):
        r = cli.run("msg", "hold", "--all", "--dry-run", "-o", form)
        assert r.returncode == 0 and "5 of 6 ids shown" in r.stderr, r.stderr
    cli.ok("msg", "delete", *ids)


def test_mail_on_hold(box, cli):
    """No destination counts it, so the sentence says where it is."""
    id_ = deferred(box, "u@busy.example")
    cli.ok("msg", "hold", id_)
    wait_until(lambda: "mail on hold" in cli.ok("dest", "show", "busy.example"), 20, lambda: cli.ok("dest", "show", "busy.example"))
    refused(cli.run("dest", "show", "nobody.example"), 3, "mail on hold is in")
    cli.ok("msg", "delete", id_)
    wait_until(lambda: "Nothing waits.\n" in cli.ok("dest", "show", "busy.example"), 20, "nothing")


def test_names_of_hosts(cli):
    for host in ("mx01.mail.icloud.com", "MX01.mail.iCloud.com."):
        assert "apple-busy" in cli.ok("reply", "explain", "451 4.7.1 Service unavailable - try again", host)
    facts = cli.json("explain", "--to", "u@[127.0.0.2]")[0]["facts"]
    assert [f["value"] for f in facts if f["what"] == "next_hop"] == ["[127.0.0.2]"]


def test_some_destinations(box, cli):
    """The API names those that it is asked for, in any spelling."""
    id_ = deferred(box, "u@busy.example")
    got = box.api.get("/api/v1/destinations", names="mx:MX.Busy.EXAMPLE.,nobody.example")
    assert [d["destination"] for d in got] == ["mx:mx.busy.example"] and got[0]["scheduled"] == 1
    assert box.api.get("/api/v1/destinations", names="") == []
    cli.ok("msg", "delete", id_)


def test_checks_by_name(cli):
    r = cli.run("doctor", "-o", "name")
    assert list(dict.fromkeys(r.stdout.split("\n")))[:2] == ["config", "scheduler"], r.stdout


@pytest.mark.advances_clock
def test_why_agrees_with_the_figures(request):
    """Due times are counted to some seconds: mail that was put off for less is not nothing."""
    b = Box(request.node.name, {"queue": {"retry": ["3s"], "delay_warning": "0s"}})
    try:
        sink = b.new_sink(host=b.host(), rules={"rcpt": "450 4.2.1 mailbox busy"})
        b.dns.mx("busy.example", (10, "mx.busy.example", sink.host))
        b.start()
        id_ = b.submit("u@busy.example")
        wrong = []

        def tried_often():
            d = next((d for d in b.api.get("/api/v1/destinations") if d["destination"] == "busy.example"), None)
            if d and d["ready"] + d["scheduled"] > 0 and d["why"].startswith("Nothing"):
                wrong.append(d)
            return any(m["id"] == id_ and m["attempts"] >= 4 for m in b.messages())
        wait_until(tried_often, 60, lambda: b.messages())
        assert not wrong, wrong[0]
    finally:
        b.close()
