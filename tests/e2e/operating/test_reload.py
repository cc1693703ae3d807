"""SIGHUP, or a changed file: a new configuration takes effect without dropping a connection; a bad one changes nothing."""
import os
import socket

import pytest
import yaml

from harness.box import ROLES
from harness.cli import Cli
from harness.ports import free_port
from harness.smtp import Smtp, mail
from harness.users import add, passwd, plain
from harness.wait import wait_until
from harness.reload import hup, reload, reloads


def test_open_sessions_live_on(box):
    box.start()
    idle, busy = box.smtp(), box.smtp()
    busy.envelope("s@src.example", "mid@dest.example")
    busy.expect("DATA", 354)
    busy.send(b"Subject: mid\r\n\r\nbefore\r\n")
    reload(box, {"ingress": {"limits": {"message_size": "1MiB"}}})
    assert idle.alive()
    busy.send(b"after\r\n.\r\n")
    assert busy.reply() == 250
    box.sink.one("mid@dest.example")
    with box.smtp() as c:
        assert c.extensions["SIZE"] == [str(1 << 20)]
    pids = {r: p.pid for r, p in box.processes.items()}
    assert all(p.running() and p.pid == pids[r] for r, p in box.processes.items())


def test_without_a_signal(box):
    """reload_on_change: each role sees for itself that the file is another one; one with errors changes nothing, nor does one that is empty
    because somebody is writing it."""
    box.start(config={"reload_on_change": True})
    with open(box.config_path, "w", encoding="utf-8"):
        wait_until(lambda: all(box.log(r).events("config_file_empty") for r in ROLES), 20, "all have seen the empty file")
    assert not any(box.log(r).events("config_reloaded") for r in ROLES)
    box.write_config({"ingress": {"limits": {"message_size": "1MiB"}}})
    for r in ROLES:
        wait_until(lambda: reloads(box, r, "ok") > 0, 20, f"{r} reloaded:\n{box.log(r).tail(10)}")
    box.write_config({"ingress": {"limits": {"message_size": "lots"}}})
    for r in ROLES:
        wait_until(lambda: reloads(box, r, "failed") > 0, 20, f"{r} refused it:\n{box.log(r).tail(10)}")
    with box.smtp() as c:
        assert c.extensions["SIZE"] == [str(1 << 20)]


def test_policy_and_routes_change(box, mx):
    other = mx(box, "127.0.0.4")
    box.start(config={"queue": {"retry": ["1s"]}})
    with box.smtp(source="127.0.0.9") as c:
        c.expect("MAIL FROM:<s@far.example>", 250)
        assert c.cmd("RCPT TO:<u@moved.example>") == 550
    reload(box, {"ingress": {"relay_domains": ["moved.example"]},
                 "routes": [{"domain": "moved.example", "via": f"[127.0.0.4]:{box.smtp_port}"}]})
    with box.smtp(source="127.0.0.9") as c:
        c.message("s@far.example", "u@moved.example", mail())
    other.one("u@moved.example")


def test_limits_change_for_mail_in_the_queue(box, mx):
    from harness.sink import Slow
    box.start(config={"limits": [{"destination": "l.example", "connections": 1}], "queue": {"retry": ["1s"]}})
    s = mx(box, "127.0.0.3", rules={"eod": Slow(0.25)})
    box.dns.mx("l.example", (10, "m.l.example", "127.0.0.3"))
    with box.smtp() as c:
        for i in range(60):
            c.message("s@src.example", f"u{i}@l.example", mail())
    s.wait(n=3)
    assert s.max_open == 1
    reload(box, {"limits": [{"destination": "l.example", "connections": 5}]})
    s.wait(n=60, timeout=60)
    assert 2 <= s.max_open <= 5


def test_listeners_come_and_go(box):
    """One whose new port is taken stays where it was, and the others go on."""
    box.start()
    first = box.config["ingress"]["listeners"][0]
    ports = [free_port() for _ in range(2)]

    def second(port):
        return {"ingress": {"listeners": [first, {"name": "second", "address": f"127.0.0.1:{port}"}]}}

    def answers(port):
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", port)) == 0

    reload(box, second(ports[0]))
    wait_until(lambda: answers(ports[0]), 20, "a new listener")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        box.write_config(second(taken.getsockname()[1]))
        r = Cli(box).run("config", "apply")
        assert r.returncode == 1 and "the ingress keeps its previous configuration" in r.stderr and box.log("ingress").wait("listen_failed")
        box.submit("still@dest.example")
        assert answers(ports[0]) and box.processes["ingress"].running()
    reload(box, second(ports[1]))
    wait_until(lambda: answers(ports[1]) and not answers(ports[0]), 20, "it has moved")
    reload(box, {"ingress": {"listeners": [first]}})
    wait_until(lambda: not answers(ports[1]), 20, "it is gone")
    assert not box.log("ingress").events("config_needs_restart")


def test_log_level_changes(box):
    box.start(config={"log": {"level": "info"}})
    assert not [r for r in box.log("ingress").records() if r["level"] == "debug"]
    reload(box, {"log": {"level": "debug"}})
    box.submit("debug@dest.example")
    wait_until(lambda: [r for r in box.log("ingress").records() if r["level"] == "debug"], 10, "debug lines")


def test_bad_configuration_changes_nothing(box):
    box.start()
    good = open(box.config_path, encoding="utf-8").read()
    elsewhere = f"data_dir: {box.dir}/other/data\nruntime_dir: {box.dir}/other/run\nsendmail: {{spool: {box.dir}/spool}}\n"
    too_large = "ingress: {limits: {message_size: lots}}\n"
    for bad in (elsewhere + too_large, too_large, "no_such_key: 1\n", "a: [\n", "hostname: \x01\n"):
        failed = {r: reloads(box, r, "failed") for r in ROLES}
        with open(box.config_path, "w", encoding="utf-8") as f:
            f.write(bad)
        hup(box)
        for r in ROLES:
            wait_until(lambda: reloads(box, r, "failed") == failed[r] + 1, 20, f"{r} refused {bad!r}")
        assert not {"other", "spool"} & set(os.listdir(box.dir))
    with open(box.config_path, "w", encoding="utf-8") as f:
        f.write(good)
    hup(box)
    box.submit("still@dest.example")
    box.sink.one("still@dest.example")


def test_reload_under_load(box):
    """Twenty reloads while mail flows: nothing lost, nothing twice."""
    from harness.load import ACCEPTED, Load
    from harness.oracle import Oracle
    box.start(config={"log": {"level": "info"}})
    load = Load(box.address, sessions=4, pause=0.01).start()
    for i in range(20):
        done = load.books.count(ACCEPTED)
        wait_until(lambda: load.books.count(ACCEPTED) >= done + 5, 30, "mail flows")
        box.write_config({"ingress": {"limits": {"hops": 50 + i}}, "limits": [{"destination": "*", "connections": 5 + i}]})
        hup(box)
    books = load.stop()
    box.queue_empty(60)
    wrong = Oracle(books, box.sink.all()).check()
    assert not wrong, wrong[:10]
    assert books.count(ACCEPTED) == len(books.records)


def test_apply_is_local(box):
    """Where daemons answer over the network, nobody tells them there to reload, or to show what clients say. For people on their machine
    they have a socket besides."""
    box.start(config={"admin": {r: f"127.0.0.1:{free_port()}" for r in ("ingress", "deliverer")}})
    for r in ("ingress", "deliverer"):
        assert box.admin(r).request("POST", "/api/v1/config", "{}")[0] == 403
        assert box.admin(r).request("GET", "/api/v1/dialogue")[0] == 403
    cli = Cli(box)
    cli.ok("config", "apply")
    assert [reloads(box, r, "ok") for r in ROLES] == [1] * len(ROLES)
    cli.ok("trace", "ingress", "--timeout", "1s")


def test_apply(box):
    """The command line does the same, waits, and shows the result."""
    box.start(config={"limits": [{"destination": "*", "connections": 5}]})
    cli = Cli(box)
    assert "no setting has changed" in cli.run("config", "apply").stderr
    box.write_config({"ingress": {"limits": {"message_size": "1MiB"}}, "queue": {"shards": 7}})
    assert "queue.shards" in cli.run("config", "apply", "--dry-run").stdout
    out = cli.ok("config", "apply", "--reason", "smaller mail")
    size, shards = [next(line for line in out.splitlines() if key in line) for key in ("message_size", "queue.shards")]
    assert "1MiB" in size and "with a reload" in size and "after a restart" in shards
    assert cli.run("config", "diff").returncode == 1  # waits for a restart
    box.write_config({"ingress": {"limits": {"message_size": "1MiB"}}})
    assert cli.run("config", "diff").returncode == 0  # as it runs all the time
    with box.smtp() as c:
        assert c.extensions["SIZE"] == [str(1 << 20)]
    assert "smaller mail" in cli.ok("audit")
    # Another file takes the place of the first, if it is good.
    other = os.path.join(box.dir, "other.yaml")
    config = yaml.safe_load(open(box.config_path, encoding="utf-8"))
    for size, code in (("often", 1), ("2MiB", 0)):
        config["ingress"]["limits"]["message_size"] = size
        with open(other, "w", encoding="utf-8") as f:
            yaml.safe_dump(config, f)
        r = cli.run("config", "apply", other)
        assert r.returncode == code, r.stderr
        assert (size in open(box.config_path, encoding="utf-8").read()) == (code == 0)
    with box.smtp() as c:
        assert c.extensions["SIZE"] == [str(2 << 20)]
    # What a file that a setting names would break is refused as well.
    good = open(box.config_path, encoding="utf-8").read()
    config["ingress"]["listeners"][0]["tls"] = {"certificate": "/nonexistent", "key": "/nonexistent"}
    with open(box.config_path, "w", encoding="utf-8") as f:
        yaml.safe_dump(config, f)
    for words in (("diff",), ("apply", "--dry-run")):  # they say so beforehand
        r = cli.run("config", *words)
        assert r.returncode == 1 and "error: /nonexistent cannot be read" in r.stderr and "tls.certificate" in r.stdout, r
    r = cli.run("config", "apply")
    assert r.returncode == 1 and "/nonexistent cannot be read" in r.stderr and "nothing has been applied" in r.stderr, r.stderr
    with box.smtp() as c:
        assert c.extensions["SIZE"] == [str(2 << 20)]
    box.stop()
    with open(box.config_path, "w", encoding="utf-8") as f:
        f.write(good)
    assert cli.run("config", "apply").returncode == 5


def test_open_sessions_get_the_new_rules(box):
    """A message under way ends as it began. The next one of the same connection is taken as on a new one, or the client has to connect again."""
    users, port = os.path.join(box.dir, "users"), free_port()
    for login in ("ann", "bob"):
        add(box, users, login, "secret words")
    config = {"ingress": {"auth": {"users": users}, "listeners": [
        {"name": "main", "address": f"127.0.0.1:{box.listen_port}"},
        {"name": "sub", "address": f"127.0.0.1:{port}", "auth": "optional", "auth_in_clear": True, "trusted_networks": []}]}}
    box.start(config=config)

    def logged_in(login):
        c = Smtp(("127.0.0.1", port))
        assert c.cmd("AUTH PLAIN " + plain(login, "secret words")) == 235
        return c

    trusted, begun, ann, bob = box.smtp(), box.smtp(), logged_in("ann"), logged_in("bob")
    begun.expect("MAIL FROM:<s@src.example>", 250)
    reload(box, {"ingress": {"auth": {"sender_login": "reject", "logins": [{"login": "ann", "senders": ["ann@src.example"], "tenant": "hers"}]}}})
    ann.expect("MAIL FROM:<bob@src.example>", 553)
    ann.message("ann@src.example", "a@dest.example", mail())
    wait_until(lambda: [e for e in box.log("ingress").events("accepted") if e["tenant"] == "hers"], 10, "the tenant is that of now")
    reload(box, {"ingress": {"trusted_networks": []}})
    assert trusted.cmd("MAIL FROM:<s@src.example>") == 421 and trusted.at_eof()
    begun.expect("RCPT TO:<b@dest.example>", 250)
    assert begun.data(mail()) == 250 and begun.cmd("MAIL FROM:<s@src.example>") == 421
    ann.message("ann@src.example", "c@dest.example", mail())  # who is not concerned stays
    assert passwd(box, "delete", "--file", users, "bob").returncode == 0
    wait_until(lambda: bob.cmd("NOOP") == 421, 60, "bob is no user any more")
    ann.message("ann@src.example", "d@dest.example", mail())


def test_open_sessions_are_judged_by_changed_tables(box):
    """The rules for connect and helo were asked when they came; after a change in a table there they are asked again, without a new connection."""
    tables = {name: os.path.join(box.dir, name) for name in ("clients", "names")}
    for path in tables.values():
        with open(path, "w", encoding="utf-8") as f:
            f.write("192.0.2.1 REJECT\n")
    box.start(config={"tables": [{"name": n, "type": "text", "file": p} for n, p in tables.items()],
                      "ingress": {"restrictions": {"connect": [{"if": "client_table", "table": "clients"}],
                                                   "helo": [{"if": "class", "class": "named"}],
                                                   "classes": [{"name": "named", "if": "helo_table", "table": "names"}]}}})
    good, bad = Smtp(box.address, helo="good.example"), Smtp(box.address, helo="bad.example")
    for c in (good, bad):
        c.message("s@src.example", "a@dest.example", mail())

    def rewrite(name, text):
        reads = len(box.log("ingress").events("table_read", table=name))
        with open(tables[name], "w", encoding="utf-8") as f:
            f.write(text)
        box.log("ingress").wait("table_read", reads + 1, table=name)

    rewrite("names", "bad.example REJECT\n")
    wait_until(lambda: bad.cmd("MAIL FROM:<s@src.example>") == 554 or bad.cmd("RSET") != 250, 20, "its name is refused now")
    assert bad.cmd("MAIL FROM:<s@src.example>") == 554  # and stays so
    good.message("s@src.example", "b@dest.example", mail())
    rewrite("clients", "127.0.0.1 REJECT\n")
    wait_until(lambda: good.cmd("MAIL FROM:<s@src.example>") == 554 or good.cmd("RSET") != 250, 20, "its address is refused now")
    rewrite("clients", "192.0.2.1 REJECT\n")
    wait_until(lambda: good.cmd("MAIL FROM:<s@src.example>") == 250, 20, "and no more")
