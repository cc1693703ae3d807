"""Delivery as the recipient: Unix users, .forward files, aliases with commands, pipes and virtual mailboxes."""
import contextlib
import fcntl
import itertools
import mailbox
import os
import socket
import subprocess

import pytest

from harness.accounts import DAEMONS, LocalBox, maildir, needs_accounts
from harness.box import SIGHUP, program
from harness.cli import Cli
from harness.dkim_keys import Keys, signatures
from harness.init_settings import NO_RETURN_PATHS
from harness.ports import free_port
from harness.smtp import Smtp, mail
from harness.wait import wait_until

pytestmark = needs_accounts
USERS = [f"u{i}" for i in range(40)]
SENDERS = (f"s{i}@src.example" for i in itertools.count())
STRANGER = {"source": "127.0.0.9"}
RECORD = """#!/bin/sh
out=$1; shift
{ id -un; id -Gn; pwd; printf '[%s]' "$@"; echo; } >"$out.call"
env >"$out.env"
ls -l /proc/$$/fd/ >"$out.fds"
cat >"$out.tmp" && mv "$out.tmp" "$out"
"""


def settings(b):
    a, d = b.accounts, b.dir
    aliases = a.write("aliases", f"""
program: "|{d}/record {d}/out/alias", program@dest.example
archive: {d}/out/archive
team: :include:{a.home("lists")}/team
owner-team: lists
""")
    own = a.write("home/lists/aliases", f'announce: "|{d}/record {d}/out/announce"\n', "lists")
    a.home("lists").chmod(0o755)
    return {
        **NO_RETURN_PATHS,  # they would replace the sender that mailboxes and commands are given
        "queue": {"retry": ["1h"]},
        "ingress": {
            "own_domains": ["ours.example", "virtual.example"],
            "listeners": [
                *b.base()["ingress"]["listeners"],
                {"name": "scanned", "address": f"127.0.0.1:{b.filtered[1]}", "content_filter": "scan"},
            ],
        },
        "sendmail": {"spool": str(a.folder("maildrop", DAEMONS, 0o3733))},
        "tables": [
            {"name": "aliases", "type": "text", "file": str(aliases)},
            {"name": "lists", "type": "text", "file": str(own)},
            {"name": "open", "type": "text", "file": str(a.write("open", "open: |true\n", mode=0o666))},
            {"name": "patterns", "type": "pcre", "entries": ['/^run-(.*)/ "|echo $1"']},
            {"name": "users", "type": "passwd"},
            {"name": "commands", "entries": [f"special {d}/record {d}/out/special"]},
            {
                "name": "boxes",
                "entries": [
                    "ann@virtual.example v/ann/",
                    "bob@virtual.example bob",
                    "up@virtual.example ../out/up",
                    "low@virtual.example low/",
                ],
            },
            {"name": "uids", "entries": ["low@virtual.example 0"]},
        ],
        "rewrite": {"aliases": ["aliases", "lists", "open", "patterns"]},
        "routes": [
            {"domain": "ours.example", "via": "local"},
            {"domain": "virtual.example", "via": "virtual"},
            {"domain": "pipe.example", "via": "pipe:record"},
            {"domain": "filter:scan", "via": "pipe:scan"},
        ],
        "local": {
            "mailbox_size": "200KiB",
            "virtual": {
                "base": str(a.folder("vmail", "vmail", 0o700)),
                "mailboxes": ["boxes"],
                "uids": ["uids"],
                "uid": a.uid["vmail"],
                "gid": a.uid["vmail"],
            },
            "pipes": [
                {
                    "name": "record",
                    "user": "vmail:lists",
                    "flags": "FDRhu.>B",
                    "size": "10KiB",
                    "directory": f"{d}/out",
                    "null_sender": "",
                    "argv": [
                        f"{d}/record",
                        "pipe-$user",
                        "$sender",
                        "$(user)@$(nexthop)",
                        "$extension",
                        "$(extension?with)$(extension:without)",
                        "$$",
                    ],
                },
                {
                    "name": "scan",
                    "user": "vmail",
                    "flags": "q",
                    "argv": [
                        "sh",
                        "-c",
                        'sed s/hello/scanned/ | "$$@"',
                        "sh",
                        f"{d}/bin/postrider",
                        "sendmail",
                        "-C",
                        f"{d}/maildrop/sendmail.yaml",
                        "-i",
                        "-f",
                        "$sender",
                        "--",
                        "$recipient",
                    ],
                },
            ],
        },
    }


@pytest.fixture(scope="module")
def site():
    b = LocalBox("local", ["vmail", "lists", "special", *USERS])
    b.filtered = ("127.0.0.1", free_port())
    b.free, b.out = iter(USERS), b.accounts.folder("out", mode=0o1777)
    b.accounts.write("record", RECORD, mode=0o755)
    try:
        keys = Keys(b)
        keys.new("one", "src.example", "ed25519")
        b.accounts.give(b.accounts.dir / "one.src.example.pem", DAEMONS, 0o600)
        b.start(config={**settings(b), **keys.config()})
        b.start_agent()
        yield b
    finally:
        b.close()


@contextlib.contextmanager
def changed(site, **local):
    def load(extra):
        site.write_config(extra)
        before = site.agent.log.text().count("local_reloaded")
        site.agent.signal(SIGHUP)
        wait_until(lambda: site.agent.log.text().count("local_reloaded") > before, 30, site.agent.log.tail)
    load({"local": local})
    try:
        yield
    finally:
        load(None)


def user(site, forward=None, mode=0o600):
    name = next(site.free)
    if forward is not None:
        site.accounts.write(f"home/{name}/.forward", forward.replace("ME", name).replace("DIR", site.dir), name, mode)
    return name


def send(site, to, content=None, **kw):
    return site.submit(to if "@" in to else to + "@ours.example", content, **kw)


def gone(site, id_):
    wait_until(lambda: id_ not in [m["id"] for m in site.messages()], 30, site.messages)


def deliver(site, to, content=None, **kw):
    gone(site, send(site, to, content, **kw))


def deferred(site, id_):
    return wait_until(lambda: "".join(r["diagnostic"] for m in site.messages() if m["id"] == id_
                                      for r in m["recipients"] if r["status"] == "pending"), 30, "a deferral")


def retry(site, id_):
    Cli(site).ok("msg", "retry", id_)
    gone(site, id_)


def bounce(site, to, content=None):
    sender = next(SENDERS)
    send(site, to, content, sender=sender)
    return site.sink.one(sender).content.decode()


def mbox(site, name):
    path = site.accounts.spool / name
    return list(mailbox.mbox(path)) if path.exists() else []


def out(site, name):
    return (site.out / name).read_text()


def test_mbox(site):
    name = user(site)
    for _ in range(2):
        deliver(site, name.upper() + "+x", mail(body="From me\r\n", extra="Return-Path:\r\n <wish@src.example>\r\n"))
    st = os.stat(site.accounts.spool / name)
    assert (st.st_uid, st.st_mode & 0o777) == (site.accounts.uid[name], 0o600)
    _, m = mbox(site, name)
    assert m.get_from().startswith("sender@src.example  ") and m.get_payload() == ">From me\n"
    assert m.keys()[:3] == ["Return-Path", "X-Original-To", "Delivered-To"] and "wish" not in str(m)
    assert not list(site.accounts.spool.glob("*.lock"))


def test_unknown_users_are_refused(site):
    def refused(address):
        with site.smtp(**STRANGER) as c:
            c.expect("MAIL FROM:<a@src.example>", 250)
            return c.cmd(f"RCPT TO:<{address}>") == 550
    wait_until(lambda: refused("ghost@ours.example") and refused("u1@virtual.example"))
    assert not refused("u1+x@ours.example")
    assert [Cli(site).run("table", "query", "users", key).returncode for key in ("Root", "ghost")] == [0, 3]


def test_a_full_mbox_is_rolled_back_and_a_torn_one_is_closed(site):
    name = user(site)
    path = site.accounts.write(f"mail/{name}", "From a  Sat Nov 21 10:00:00 2026\n\ntorn", name, 0o600)
    before = path.read_bytes()
    assert "4.2.2" in deferred(site, send(site, name, mail(body=("x" * 70 + "\r\n") * 4000)))
    assert path.read_bytes() == before
    deliver(site, name)
    assert len(mbox(site, name)) == 2


@pytest.mark.parametrize("lock", ["fcntl", "dotlock"])
def test_locks(site, lock):
    name = user(site)
    path = site.accounts.write(f"mail/{name}", "", name, 0o600)
    with changed(site, timeout="300ms"), open(path if lock == "fcntl" else f"{path}.lock", "ab") as f:
        fcntl.lockf(f, fcntl.LOCK_EX)
        id_ = send(site, name)
        assert "locked" in deferred(site, id_)
    if lock == "dotlock":
        os.utime(f"{path}.lock", (0, 0))  # left by a reader that crashed
    retry(site, id_)
    assert len(mbox(site, name)) == 1


def test_a_mailbox_must_be_the_users_own_file(site):
    linked, foreign = user(site), user(site)
    target = site.accounts.write("out/target", "", linked)
    (site.accounts.spool / linked).symlink_to(target)
    other = site.accounts.write(f"mail/{foreign}", "", linked, 0o666)
    assert all("4.2.0" in deferred(site, send(site, name)) for name in (linked, foreign))
    assert target.read_text() + other.read_text() == ""


def test_never_as_root_or_as_the_daemons(site):
    with changed(site, forward_path=[]):
        for name in (DAEMONS, "root"):
            id_ = send(site, name)
            assert f"give {name} an alias" in deferred(site, id_) and not mbox(site, name)
    aliases = site.accounts.dir / "aliases"
    before = site.log("ingress").text().count("table=aliases")
    site.accounts.write("new", aliases.read_text() + "root: admin@dest.example\n").rename(aliases)
    wait_until(lambda: site.log("ingress").text().count("table=aliases") > before)
    retry(site, id_)
    site.sink.one("admin@dest.example")


def test_home_mailbox(site):
    name = user(site)
    with changed(site, home_mailbox="Maildir/"):
        deliver(site, name)
    home = site.accounts.home(name)
    assert len(maildir(home / "Maildir")) == 1
    assert {(p.stat().st_uid, p.stat().st_mode & 0o77) for p in home.rglob("*")} == {(site.accounts.uid[name], 0)}


def test_mailbox_command(site):
    name = user(site)
    command = f'{site.dir}/record {site.out}/$USER $SENDER "$EXTENSION"'
    with changed(site, mailbox_command=command, mailbox_commands=["commands"]):
        deliver(site, name + "+a$b", sender='"`id`; *"@src.example')
        deliver(site, "special")
    home = str(site.accounts.home(name))
    assert out(site, name + ".call").splitlines() == [name, name, home, "[_id____@src.example][a_b]"]
    env = dict(line.split("=", 1) for line in out(site, name + ".env").splitlines())
    assert env.items() >= {"HOME": home, "LOGNAME": name, "LOCAL": name + "+a_b", "DOMAIN": "ours.example",
                           "CLIENT_HELO": "client.example", "SHELL": "/bin/sh"}.items() and "ASAN_OPTIONS" not in env
    assert not any(word in out(site, name + ".fds") for word in ("socket", "progress", "turns", "local.log"))
    assert out(site, name).startswith("From ") and out(site, "special.call").endswith("[]\n")


def test_forward_file(site):
    other = user(site)
    name = user(site, f'\ufeff# me@old.example\r\n\\ME, Me <ME@dest.example>\r\n{other} ~/saved\r\n'
                      '"|DIR/record DIR/out/ME \\"a, b\\""\r\nDIR/home/ME/Kept/\r\n')
    site.accounts.write(f"home/{name}/.forward+junk", "/dev/null\n", name)
    deliver(site, name + "+junk")
    deliver(site, name, mail(body="Größe\r\n.\r\n"))
    t = site.sink.one(name + "@dest.example")
    assert t.sender == "sender@src.example" and f"Delivered-To: {name}@ours.example".encode() in t.header
    assert t.body.decode() == "Größe\r\n.\r\n"
    assert wait_until(lambda: mbox(site, other))[0]["X-Original-To"] == name + "@ours.example"
    home = site.accounts.home(name)
    assert len(mbox(site, name)) == len(maildir(home / "Kept")) == len(mailbox.mbox(home / "saved")) == 1
    assert out(site, name + ".call").endswith("[a, b]\n")


def test_forwarding_signs_only_what_was_submitted(site):
    name = user(site, "ME@dest.example")
    for n, client in enumerate((STRANGER, {})):
        send(site, name, **client)
        t = site.sink.wait(name + "@dest.example", n + 1)[n]
        assert len(signatures(t.content)) == n and b"X-Postrider" not in t.header


@pytest.mark.parametrize("text, mode", [("# none\n", 0o600), ("x@dest.example", 0o666), ("ME@ours.example", 0o600)])
def test_forward_files_that_change_nothing(site, text, mode):
    name = user(site, text, mode)
    deliver(site, name)
    assert len(mbox(site, name)) == 1


def test_a_forwarding_loop_bounces(site):
    first = user(site)
    site.accounts.write(f"home/{first}/.forward", user(site, first), first)
    assert "Status: 5.4.6" in bounce(site, first)


def test_a_forward_file_has_only_the_users_rights(site):
    secret = site.accounts.write("secret", "secret@dest.example\n", mode=0o600)
    for text in (":include:DIR/secret", "DIR/secret"):
        assert "Permission denied" in deferred(site, send(site, user(site, text)))
    assert secret.read_text() == "secret@dest.example\n"


def test_a_retry_repeats_only_what_failed(site):
    name = user(site, "\\ME, ME@dest.example\n|test -e ready || exit 75\n")
    id_ = send(site, name)
    assert "code 75" in deferred(site, id_)
    site.accounts.write(f"home/{name}/ready", "")
    retry(site, id_)
    site.sink.one(name + "@dest.example")
    assert len(mbox(site, name)) == 1
    wait_until(lambda: not list(site.accounts.dir.glob(f"agent/progress/{id_}*")))  # the agent answers first


def test_forwarded_mail_waits_for_the_ingress(site):
    name, door = user(site, "ME@dest.example"), site.accounts.dir / "maildrop/forward"
    assert door.stat().st_mode & 0o007 == 0
    away = door.rename(site.accounts.dir / "away")
    try:
        id_ = send(site, name)
        assert "Cannot forward" in deferred(site, id_)
    finally:
        away.rename(door)
    retry(site, id_)
    site.sink.one(name + "@dest.example")


def test_commands_and_files_in_aliases(site):
    for alias in ("program", "archive", "announce"):
        deliver(site, alias)
    site.sink.one("program@dest.example")
    assert [out(site, name + ".call").split()[0] for name in ("alias", "announce")] == ["nobody", "lists"]
    assert (site.out / "archive").owner() == "nobody"
    assert all("may not name commands" in deferred(site, send(site, alias)) for alias in ("open", "run-x"))


def test_include_with_an_owner(site):
    members = [f"member{i}@dest.example" for i in range(120)]
    itself = f":include: {site.accounts.home('lists')}/team"
    site.accounts.write("home/lists/team", "\n".join([*members, itself, "|true", "program"]), "lists", 0o600)
    send(site, "team")
    assert {site.sink.one(to).sender for to in members} == {"owner-team@ours.example"}
    wait_until(lambda: "Status: 5.7.1" in "".join(map(str, mbox(site, "lists"))))


def test_pipe(site):
    deliver(site, "Ann+News@PIPE.example", mail(body=".dot\r\nFrom me\r\n"), sender='"a; `b` $user"@src.example')
    assert out(site, "pipe-ann.call").splitlines() == [
        "vmail", "lists", str(site.out), "[a; `b` $user@src.example][ann@pipe.example][news][with][$]"]
    assert out(site, "pipe-ann").endswith("\n\n..dot\n>From me\n\n") and "X-Original-To" not in out(site, "pipe-ann")
    deliver(site, "bob@pipe.example", sender="")
    assert out(site, "pipe-bob.call").endswith("\n[][bob@pipe.example][][without][$]\n")
    assert "Status: 5.1.3" in bounce(site, "a+-x@pipe.example")
    assert "Status: 5.2.3" in bounce(site, "big@pipe.example", mail(body="x\r\n" * 9000))
    assert "Status: 5.4.6" in bounce(site, "a@pipe.example", mail(extra="Delivered-To: a@pipe.example\r\n"))


def test_a_pipe_as_content_filter(site):
    with Smtp(site.filtered) as c:
        c.message("a@src.example", "scanned@dest.example", mail())
    t = site.sink.one("scanned@dest.example")
    assert (t.sender, t.body) == ("a@src.example", b"scanned\r\n") and b"X-Postrider" not in t.header


def test_virtual_mailboxes(site):
    base = site.accounts.dir / "vmail"
    deliver(site, "Ann+x@virtual.example")
    deliver(site, "bob@virtual.example")
    assert len(maildir(base / "v/ann")) == len(mailbox.mbox(base / "bob")) == 1
    assert all("4.3.5" in deferred(site, send(site, name + "@virtual.example")) for name in ("up", "low"))
    assert {p.stat().st_uid for p in base.rglob("*")} == {site.accounts.uid["vmail"]}


def test_transports_and_luser_relay(site):
    name, store = user(site, "\\ME ME@dest.example"), site.new_sink(path=f"{site.dir}/lmtp", lmtp=True)
    site.accounts.give(site.accounts.dir / "lmtp", DAEMONS, 0o600)
    with changed(site, mailbox_transport=f"lmtp:unix:{site.dir}/lmtp"):
        deliver(site, name)
    assert store.one(name + "@ours.example") and site.sink.one(name + "@dest.example") and not mbox(site, name)
    with changed(site, fallback_transport="pipe:record"):
        deliver(site, "fallen")
    assert out(site, "pipe-fallen")
    with changed(site, luser_relay="old-$user@dest.example"):
        deliver(site, "moved+x")
    site.sink.one("old-moved@dest.example")


def test_a_command_is_killed_at_the_timeout(site):
    with changed(site, timeout="300ms"):
        assert "time" in deferred(site, send(site, user(site, "|sleep 600")))


def test_orders_come_from_the_deliverer_only(site):
    st = os.stat(site.socket)
    assert (st.st_uid, st.st_gid, st.st_mode & 0o7) == (site.accounts.uid[DAEMONS], 0, 6)  # for the deliverer's user
    with socket.socket(socket.AF_UNIX) as s:
        s.connect(site.socket)
        assert s.recv(100) == b""
    wait_until(lambda: "local_order_refused uid=0" in site.agent.log.text())


@pytest.mark.parametrize("file, owner, mode, code", [("main", "root", 0o640, 0), ("main", DAEMONS, 0o600, 78),
                                                     ("main", "root", 0o660, 78), ("part", DAEMONS, 0o600, 78)])
def test_the_configuration_must_be_roots(site, file, owner, mode, code):
    a = site.accounts
    a.write("part.yaml", "local: {deliverer_user: nobody}\n")
    main = a.write("main.yaml", "include: [part.yaml]\n")
    a.give(a.dir / f"{file}.yaml", owner, mode)
    r = subprocess.run([program("postrider-local"), "--check", "-c", main], capture_output=True, text=True, check=False)
    for name in ("main.yaml", "part.yaml"):
        (a.dir / name).unlink()
    assert r.returncode == code and ("must belong to root" in r.stderr) == bool(code), r.stderr


def test_mistakes_in_the_settings(site):
    path = site.accounts.write("wrong.yaml", """
routes: [{domain: a.example, via: "pipe:none"}]
local:
  mailbox_transport: local
  luser_relay: $usr@a.example
  pipes: [{name: a, user: root, flags: Z, argv: [/bin/sh, -c, "echo $sender"]}]
""")
    r = Cli(site).run("config", "check", str(path), config=False)
    for words in ("no pipe:none", "cannot be used here", "unknown macro", "as root", "unknown flag", "what is run"):
        assert r.returncode != 0 and words in r.stdout + r.stderr


def test_mail_waits_for_the_agent(site):
    name = user(site)
    deliver(site, name)
    site.agent.kill()
    id_ = send(site, name)
    try:
        assert "postrider-local does not answer" in deferred(site, id_)
    finally:
        site.start_agent()
    retry(site, id_)
    assert len(mbox(site, name)) == 2
