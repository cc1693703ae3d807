"""Aliases and canonical forms for the envelope, in the running daemons; tables that change, break or do not answer."""
import os
import sqlite3
import subprocess

import pytest
import yaml

from harness.box import ROOT, SIGHUP, Background, Box
from harness.cli import Cli
from harness.smtp import mail
from harness.wait import wait_until


@pytest.fixture(scope="module")
def box():
    b = Box("aliases")
    b.people = os.path.join(b.dir, "people")
    b.db = os.path.join(b.open_dir, "customers")
    with open(os.path.join(b.dir, "lists"), "w", encoding="utf-8") as f:
        for n in range(10):
            f.write(f"list{n}: " + " ".join(f"\\member{n}x{i}@dest.example" for i in range(900)) + "\n")
    write(b.people, "postmaster: root\nroot: ops@dest.example\nteam: one@dest.example,\n  two@dest.example\n")
    with sqlite3.connect(b.db) as db:
        db.execute("CREATE TABLE aliases(address TEXT PRIMARY KEY, target TEXT)")
        db.execute("INSERT INTO aliases VALUES('carol@shop.example', 'carol@dest.example')")
    b.start(config={
        "tables": [
            {"name": "virtual", "entries": ["info@shop.example  anna@dest.example, bert@dest.example, team@ours.example",
                                            "loop1@shop.example loop2@shop.example", "loop2@shop.example loop1@shop.example",
                                            "@moved.example @dest.example", "bad@shop.example x@@y"]},
            {"name": "customers", "type": "sqlite", "file": b.db, "cache": {"ttl": 0, "negative_ttl": 0},
             "query": "SELECT target FROM aliases WHERE address = :key"},
            {"name": "lists", "type": "text", "file": os.path.join(b.dir, "lists")},
            {"name": "people", "type": "text", "file": b.people},
            {"name": "senders", "type": "pcre", "entries": [r"/^(.*)@[a-z0-9]+\.src\.example$/ $1@src.example"]},
        ],
        "rewrite": {"sender_canonical": ["senders"], "virtual_aliases": ["virtual", "customers"], "aliases": ["people", "lists"],
                    "virtual_domains": ["shop.example", "moved.example"], "origin": "ours.example"},
    })
    yield b
    b.close()


def write(path, text):
    with open(path + ".new", "w", encoding="utf-8") as f:
        f.write(text)
    os.rename(path + ".new", path)


def rcpt(box, address, sender="sender@src.example"):
    with box.smtp() as c:
        assert c.cmd(f"MAIL FROM:<{sender}>") == 250
        return c.cmd(f"RCPT TO:<{address}>")


def envelope(box, mark):
    """Sender and recipients of the deliveries of a message."""
    got = [m for m in box.sink.all() if mark.encode() in m.header]
    return sorted((m.sender, r) for m in got for r in m.rcpts)


def send(box, to, mark, sender="sender@src.example", n=1):
    box.submit(to, mail(subject=mark), sender)
    wait_until(lambda: len(envelope(box, mark)) >= n, 30, lambda: f"{n} recipients, has {envelope(box, mark)}")
    return [r for _, r in envelope(box, mark)]


def test_one_becomes_many(box):
    assert send(box, "Info+x@SHOP.example", "m-many", n=4) == [
        "anna+x@dest.example", "bert+x@dest.example", "one@dest.example", "two@dest.example"]


def test_chains(box):
    assert send(box, ["postmaster", "joe@moved.example", "carol@shop.example", "plain@dest.example"], "m-chain", n=4) == [
        "carol@dest.example", "joe@dest.example", "ops@dest.example", "plain@dest.example"]


def test_senders(box):
    send(box, "x@dest.example", "m-sender", sender="joe@host7.src.example")
    assert envelope(box, "m-sender") == [("joe@src.example", "x@dest.example")]
    send(box, "x@dest.example", "m-null", sender="")
    assert envelope(box, "m-null") == [("", "x@dest.example")]


def test_who_is_unknown(box):
    r = rcpt(box, "nobody@shop.example")
    assert r == 550 and r.enhanced == "5.1.1"
    assert rcpt(box, "someone@moved.example") == 250
    wait_until(lambda: box.log("ingress").events("rejected", reason="unknown_user", rule="rewrite"), 10, "it is in the log")


def test_one_of_several_is_unknown(box):
    """The others get the mail, and the operator is told."""
    with sqlite3.connect(box.db) as db:
        db.execute("INSERT INTO aliases VALUES('mix@shop.example', 'y@dest.example, none@shop.example')")
    said = "none@shop.example has no alias"
    assert said in Cli(box).run("table", "expand", "mix@shop.example").stderr
    assert rcpt(box, "mix@shop.example") == 250
    assert said in box.log("ingress").wait("rewrite_partly")[0]["error"]


def test_what_is_broken_waits(box):
    for address, why in (("loop1@shop.example", "back to it"), ("bad@shop.example", "is not an address")):
        r = rcpt(box, address)
        assert r == 451 and r.enhanced == "4.3.5"
        wait_until(lambda: [e for e in box.log("ingress").events("rewrite_failed") if why in e["error"]], 10, f"{why}, in the log")


def test_more_than_one_message_carries_waits(box):
    with box.smtp() as c:
        assert c.cmd("MAIL FROM:<a@src.example>") == 250
        replies = [c.cmd(f"RCPT TO:<list{n}@ours.example>") for n in range(10)]
        codes = [r.code for r in replies]
        assert codes[0] == 250 and codes[-1] == 452 and codes == sorted(codes) and replies[-1].enhanced == "4.5.3"
        assert c.cmd("RSET") == 250


def test_pipelined_commands_wait_for_the_answer(box):
    with box.smtp() as c:
        c.send("MAIL FROM:<a@src.example>\r\nRCPT TO:<carol@shop.example>\r\nRCPT TO:<nobody@shop.example>\r\n"
               "RCPT TO:<info@shop.example>\r\nRSET\r\nNOOP\r\n")
        assert [c.reply().code for _ in range(6)] == [250, 250, 550, 250, 250, 250]


def test_a_locked_database_puts_off(box):
    db = sqlite3.connect(box.db, isolation_level=None)
    db.execute("BEGIN EXCLUSIVE")
    try:
        client = Background(rcpt, box, "carol@shop.example")
        wait_until(lambda: not client.thread.is_alive(), 60, "the lookup times out", advance=True)
        r = client.result()
        assert r == 451 and r.enhanced == "4.3.0"
    finally:
        db.execute("ROLLBACK")
        db.close()
    wait_until(lambda: rcpt(box, "carol@shop.example") == 250, 20, "an answer again")


def test_a_changed_file_counts_and_a_broken_line_costs_itself(box):
    before = "postmaster: root\nroot: ops@dest.example\nteam: one@dest.example,\n  two@dest.example\n"
    expand = lambda a: Cli(box).ok("table", "expand", a, "-o", "name").split()
    write(box.people, before + "fresh: new@dest.example\n")
    assert expand("fresh@ours.example") == ["new@dest.example"]
    wait_until(lambda: len(box.log("ingress").events("table_read", table="people")) == 1, 30, "the file is read")
    write(box.people, before + "fresh\n\x01bad x\nother : Other <other@dest.example>\n")
    wait_until(lambda: [e for e in box.log("ingress").events("table_failed", table="people") if "people:6: " in e["error"]], 30,
               "the line is told")

    def session_with_the_new_file():  # each thread reads the file for itself
        c = box.smtp()
        c.expect("MAIL FROM:<sender@src.example>", 250)
        # Nobody can tell what the address should have become.
        return c if c.cmd("RCPT TO:<fresh@ours.example>") == 451 else c.close()

    with wait_until(session_with_the_new_file, 30, "the line is left out") as c:
        c.expect("RCPT TO:<other@ours.example>", 250)
        assert c.data(mail(subject="m-other")) == 250
    assert wait_until(lambda: envelope(box, "m-other"), 30) == [("sender@src.example", "other@dest.example")]
    assert box.admin("ingress").metrics().sum("postrider_ingress_wrong_lines", file="tables") == 1
    write(box.people, before)


def test_a_reload_brings_other_tables(box):
    with box.smtp() as old:
        assert old.cmd("MAIL FROM:<a@src.example>") == 250
        tables = [dict(t) for t in box.config["tables"]]
        tables[0]["entries"] = tables[0]["entries"] + ["late@shop.example x@dest.example"]
        assert old.cmd("RCPT TO:<late@shop.example>") == 550
        box.write_config({"tables": tables})
        box.processes["ingress"].signal(SIGHUP)
        wait_until(lambda: rcpt(box, "late@shop.example") == 250, 30, "the new alias")
        assert old.cmd("RCPT TO:<late@shop.example>") == 550  # it lives by the tables that it began with
        assert old.cmd("RCPT TO:<carol@shop.example>") == 250


def test_the_example(box):
    with open(os.path.join(ROOT, "deploy", "examples", "aliases.yaml"), encoding="utf-8") as f:
        example = yaml.safe_load(f)
    before = box.overrides
    box.overrides = {}
    box.write_config({"tables": example["tables"], "rewrite": example["rewrite"],
                      "ingress": {"own_domains": example["ingress"]["own_domains"]}})
    box.processes["ingress"].signal(SIGHUP)
    wait_until(lambda: rcpt(box, "info@shop.example") == 250, 30, "its aliases")
    assert rcpt(box, "nobody@shop.example") == 550
    assert rcpt(box, "whoever@moved.example") == 250
    assert Cli(box).ok("table", "expand", "abuse@example.com", "-o", "name") == "alice@example.com\n"
    assert Cli(box).ok("table", "expand", "jane.doe@old.example", "-o", "name") == "jane_doe@example.com\n"
    box.overrides = before
    box.write_config()
    box.processes["ingress"].signal(SIGHUP)
    wait_until(lambda: rcpt(box, "carol@shop.example") == 250, 30, "our own aliases")


def test_files_that_postmap_made(box):
    """Without the daemons: the command reads them with the same code."""
    folder = os.path.join(box.dir, "postfix")
    os.mkdir(folder)
    with open(os.path.join(folder, "main.cf"), "w", encoding="utf-8") as f:
        f.write(f"compatibility_level = 3.6\nqueue_directory = {folder}\n")
    source, config = os.path.join(folder, "map"), os.path.join(folder, "tables.yaml")
    write(source, "Info@shop.example  a@dest.example, b@dest.example\n")
    subprocess.run(["/usr/sbin/postmap", "-c", folder, f"lmdb:{source}", f"cdb:{source}"], check=True)
    with open(config, "w", encoding="utf-8") as f:
        yaml.dump({"hostname": "mx.test.example", "tables": [
            {"name": kind, "type": kind, "file": f"{source}.{kind}"} for kind in ("lmdb", "cdb")]}, f)
    for kind in ("lmdb", "cdb"):
        query = lambda key: Cli(box).run("table", "query", kind, key, "-c", config, config=False)
        assert query("info@SHOP.example").stdout == "a@dest.example, b@dest.example\n"
        assert query("else@shop.example").returncode == 3


def test_the_command(box):
    cli = Cli(box)
    assert cli.run("table", "query", "virtual", "INFO@shop.example").stdout.startswith("anna@dest.example, ")
    assert cli.run("table", "query", "virtual", "none").returncode == 3
    assert cli.run("table", "query", "none", "none").returncode == 2
    several = ("table", "query", "virtual", "info@shop.example", "none", "bad@shop.example")
    assert [line.split("\t")[0] for line in cli.ok(*several).splitlines()] == ["info@shop.example", "bad@shop.example"]
    assert [(a["key"], a["status"]) for a in cli.json(*several)] == [("info@shop.example", "found"), ("none", "not_found"), ("bad@shop.example", "found")]
    assert cli.run("table", "query", "virtual", "none", "neither").returncode == cli.run("table", "query", "virtual", "-").returncode == 3
    assert cli.ok("table", "list", "-o", "name").split() == ["virtual", "customers", "lists", "people", "senders"]
    r = cli.run("table", "check")
    assert r.returncode == 1 and 'entries:5: virtual_aliases of bad@shop.example: "x@@y" is not an address' in r.stderr
    assert r.stdout.split("\n")[:4] == ["customers: good", "lists: good", "people: good", "senders: good"]
    assert cli.run("config", "check").returncode == 1
    assert cli.run("config", "apply").returncode == 1  # the mistake stands in the configuration itself
    steps = cli.json("table", "expand", "info@shop.example")
    assert [s["stage"] for s in steps["steps"]] == ["virtual_aliases", "aliases"] and len(steps["addresses"]) == 4
    assert cli.run("table", "expand", "nobody@shop.example").returncode == 3
    assert cli.run("table", "expand", "loop1@shop.example").returncode == 4
    assert cli.run("table", "expand", "--from", "joe@a.src.example", "-o", "name").stdout == "joe@src.example\n"


def test_requeue(box):
    """`msg requeue` applies an alias that was made today to mail that arrived yesterday."""
    box.dns.mx("old.example", (10, "mx.old.example", "127.0.0.77"))  # nobody there
    id_ = box.submit("dora@old.example", mail(subject="m-requeue"), "x@src.example")
    wait_until(lambda: [m for m in box.messages() if m["id"] == id_ and m["state"] == "scheduled"], 30, "deferred")
    with sqlite3.connect(box.db) as db:
        db.execute("INSERT INTO aliases VALUES('dora@old.example', 'dora@dest.example')")
    Cli(box).ok("msg", "requeue", id_)
    wait_until(lambda: envelope(box, "m-requeue") == [("x@src.example", "dora@dest.example")], 30, "at its new address")
    # With a table that has no answer it stays as it is.
    id_ = box.submit("emil@old.example", mail(subject="m-stays"), "x@src.example")
    wait_until(lambda: [m for m in box.messages() if m["id"] == id_ and m["state"] == "scheduled"], 30, "deferred")
    with sqlite3.connect(box.db) as db:
        db.execute("INSERT INTO aliases VALUES('emil@old.example', 'x@@y')")
    r = Cli(box).run("msg", "requeue", id_)
    assert r.returncode == 7 and "emil@old.example" in r.stderr
    assert [m["recipients"][0]["address"] for m in box.messages() if m["id"] == id_] == ["emil@old.example"]
    Cli(box).delete(id_)


def test_a_domain_that_is_added_to_a_table_or_removed():
    """virtual(5): a line `shop.example  anything` makes the domain ours, in a file without such lines too, as soon as the table is read again."""
    b = Box("virtual", {"ingress": {"threads": 1}})  # each thread reads the file at its own time
    file = os.path.join(b.dir, "virtual")
    write(file, "info@ours.example a@dest.example\n")
    try:
        b.start(config={"ingress": {"own_domains": ["ours.example"], "trusted_networks": ["127.0.0.9"]},
                        "tables": [{"name": "v", "type": "text", "file": file}], "rewrite": {"virtual_aliases": ["v"]}})
        r = rcpt(b, "info@shop.example")
        assert r == 550 and r.enhanced == "5.7.1", str(r)
        write(file, "shop.example  anything\ninfo@shop.example a@dest.example\n")
        wait_until(lambda: rcpt(b, "info@shop.example") == 250, 30, "the domain counts")
        r = rcpt(b, "nobody@shop.example")
        assert r == 550 and r.enhanced == "5.1.1", str(r)
        os.rename(file, file + ".away")
        wait_until(lambda: b.log("ingress").events("table_failed"), 30, "the table is gone")
        assert rcpt(b, "info@shop.example") == 250
        assert rcpt(b, "info@other.example") == 550
        # Without its line the domain is not ours any more; another one, which was there when the ingress started, neither.
        write(file, "info@ours.example a@dest.example\nother.example  anything\n")
        wait_until(lambda: rcpt(b, "info@shop.example").enhanced == "5.7.1", 30, "the domain does not count any more")
        b.stop()
        b.start()
        assert rcpt(b, "info@other.example").enhanced == "5.1.1"
        write(file, "info@ours.example a@dest.example\n")
        wait_until(lambda: rcpt(b, "info@other.example").enhanced == "5.7.1", 30, "nor this one")
    finally:
        b.close()
