"""Postfix, and Postrider with the untouched output of `migrate postfix`, give the same replies, mailboxes and
envelopes."""
import contextlib
import functools
import pathlib
import shutil

import pytest

from harness import tls
from harness.accounts import needs_accounts
from harness.box import ROOT
from harness.databases import MariaDb, Slapd
from harness.differential import DEFERRED, INSIDE, REJECTED, Probe, Site
from harness.dovecot import Dovecot, Mailboxes
from harness.filters import Amavis, Rspamd
from harness.neighbours import needed
from harness.postfix import Postfix

pytestmark = [needs_accounts, pytest.mark.deadline(400),
              pytest.mark.skipif(not shutil.which("postmap"), reason="Postfix is not installed")]
ANN, BOB, FAR = "ann@ours.example", "bob@ours.example", "far@dest.example"
inside = functools.partial(Probe, client=INSIDE, sender=ANN)
as_ann = functools.partial(Probe, port="SUBMISSION", login=ANN, sender=ANN)

# Keeps a message, with the arguments that it came with.
KEEP = """#!/bin/sh
{ echo "From keep Sat Nov 21 10:00:00 2026"; printf 'X-Call:'; printf ' [%s]' "$@"; echo; sed '1{/^From /d}'; } >>"${0%/*}/kept/$1-$2"
"""  # noqa: E501
PROCMAILRC = "FOLDER=$1\nDEFAULT=$HOME/Maildir/\n:0\n* FOLDER ?? lists\n$HOME/Lists/\n"


@pytest.fixture
def own():
    with contextlib.ExitStack() as stack:
        yield lambda thing: stack.enter_context(contextlib.closing(thing))


def compare(site, probes):
    def classes(replies):
        return [str(r.code)[0] for r in replies]
    manual = " ".join(pathlib.Path(ROOT, "docs/start/from-postfix.md").read_text().split())
    faults = []
    for p, (said, got), (we_said, we_got) in zip(probes, site.in_postfix(probes), site.in_postrider(probes)):
        same = (classes(said), got) == (classes(we_said), we_got)
        if p.expected != (len(got) if said[-1] == 250 else classes(said)[-1]):
            fault = "Postfix does not do what the probe expects"
        elif same == bool(p.intended):
            fault = "no longer differs" if same else "differs"
        elif p.intended not in manual:
            fault = "the manual lacks this difference"
        else:
            continue
        faults.append("\n    ".join([f"{p}: {fault}", f"Postfix:   {said}", *got, f"Postrider: {we_said}", *we_got]))
    if faults:
        pytest.fail("\n".join(faults), pytrace=False)


def everywhere(relaying=DEFERRED):
    """relaying: how the set-up refuses it."""
    return [
        Probe(ANN), Probe(ANN, sender=""), Probe(ANN, body=".dot\r\n..\r\nend"),
        Probe("ghost@ours.example", REJECTED), Probe(f"ghost@ours.example {ANN} {FAR}"),
        Probe(FAR, relaying), Probe(FAR, relaying, sender=""), Probe(f"@ours.example:{FAR}", relaying),
        Probe("far%dest.example@ours.example", relaying), Probe("dest.example!far@ours.example", relaying),
        Probe(f'"{FAR}"@ours.example', relaying), inside(FAR), inside(f"{FAR} {ANN}", 2),
    ]


def add_dovecot(site, own):
    dovecot = own(Mailboxes({ANN: "secret", BOB: "secret"}))
    site.private = {"auth": dovecot.path, "dovecot-lmtp": dovecot.lmtp}
    site.mailboxes.append(f"{dovecot.dir}/mail")


def test_unix_users_with_procmail(own):
    forwards = {"away": "away@dest.example", "copy": "\\copy, copy@dest.example", "ping": "pong", "pong": "ping",
                "piper": '"|DIR/keep piper $USER $HOME $EXTENSION $RECIPIENT"', "filer": "~/saved\nDIR/home/filer/Box/",
                "chain": "root"}
    site = own(Site("unix", ["ann", "bob", "vmail", *forwards]))
    a = site.accounts
    site.values["VMAIL"] = a.uid["vmail"]
    a.write("keep", KEEP, mode=0o755)
    a.write("home/ann/.procmailrc", PROCMAILRC, "ann")
    a.write("home/bob/.procmailrc", "LOCKSLEEP=1\n", "bob")
    a.write("home/bob/.forward+work", "work@dest.example\n", "bob")
    for name, text in forwards.items():
        a.write(f"home/{name}/.forward", text.replace("DIR", site.dir) + "\n", name)
    copies = {"bob": 1, "Ann": 1, "ann+lists": 1, "bob+work": 1, "bob+play": 1,
              "friends": 2, "noreply": 0, "archive": 1, "refuser": 1, "busy": 0,
              "stale": 1, "away": 1, "copy": 2, "ping": 1, "piper+x": 1, "filer": 2, "gone": REJECTED}
    aliases = {"postmaster": 1, "root+lists": 1, "staff": 3, "team": 3, "both": 2, "chain": 1}
    compare(site, [
        *(Probe(f"{name}@ours.example", n, renamed=True) for name, n in aliases.items()),
        Probe("root@ours.example", intended="Delivered-To names the final mailbox"),
        *everywhere(), *(Probe(f"{name}@ours.example", n) for name, n in copies.items()),
        Probe("robot@ours.example", sender="a`id`$x@src.example"), Probe("ann@mail.ours.example"),
        Probe("broken@ours.example", intended="full mailbox"), Probe("away@ours.example", sender=""),
        Probe(ANN, field="Return-Path: <wish@src.example>"), Probe(ANN, field=f"Delivered-To: {ANN}"),
        Probe(ANN, 2, parameters=" NOTIFY=SUCCESS"), Probe("refuser@ours.example", 0, parameters=" NOTIFY=NEVER"),
        Probe(ANN, REJECTED, body="x\r\n" * 40000), Probe("ann@[127.0.0.1]", renamed=True),
        inside("bob", sender="root", renamed=True),
        Probe("chair@club.example"), Probe("board@club.example", 4, renamed=True), Probe("ann@club.example", REJECTED),
        Probe("info+x@shop.example"), Probe("orders@shop.example", body="From here"),
        Probe("ann@shop.example", REJECTED), Probe("staff@shop.example", REJECTED),
        Probe("Help+Me@tickets.example"), Probe("urgent@tickets.example", sender=""), Probe("bob@tickets.example"),
        inside("unknown@dest.example"),
    ])


def test_a_relay_with_a_smarthost(own):
    site, logins = own(Site("relay")), own(Dovecot({"office": "secret", "billing": "secret"}))
    site.values["CA"], key = tls.make(site.dir, "smarthost.example")  # only a verified host gets the password
    site.dns.zone("smarthost.example A 127.0.0.1")
    site.values["SMARTHOST"] = own(Postfix((site.world.host, 25), site.values["CA"], key, logins.path,
                                           extra="smtpd_sasl_authenticated_header = yes\n")).port
    site.dns.zone("67.0.0.127.list.example A 127.0.0.2\n68.0.0.127.list.example A 127.0.0.3\n"
                  "listed.example.names.example A 127.0.0.2")
    topics = {
        "a casino here": REJECTED,
        "casinos": 1,
        "offer": 0,
        "offer, welcome": 1,
        "review": 0,
        "abuse": 1,
        "note it": 1,
    }
    senders = {"x@bad.example": REJECTED, "x@sub.bad.example": REJECTED, "friend@bad.example": 1,
               "later@src.example": DEFERRED, "noise@src.example": 0, "x@listed.example": REJECTED, "x@old.example": 1}
    compare(
        site,
        [
            *everywhere(),
            *(Probe(ANN, n, field=f"X-Topic: {topic}") for topic, n in topics.items()),
            *(Probe(ANN, n, sender) for sender, n in senders.items()),
            Probe(FAR, DEFERRED, "friend@bad.example"),
            Probe("any@open.example"),
            Probe("far%dest.example@open.example", DEFERRED),
            Probe("dest.example!far@open.example", DEFERRED),
            Probe("unknown@open.example"),
            Probe("ann+x@ours.example", REJECTED),
            Probe("all@open.example", REJECTED),
            inside("all@open.example"),
            Probe(ANN, REJECTED, client="127.0.0.66"),
            Probe(ANN, REJECTED, client="127.0.0.67"),
            Probe(ANN, client="127.0.0.68"),
            Probe(ANN, helo="pc7"),
            Probe(ANN, REJECTED, helo="pc..7"),
            Probe(ANN, REJECTED, helo=None),
            Probe(ANN, mail_from="MAIL FROM: <{}>"),
            Probe(ANN, REJECTED, mail_from="MAIL FROM:{}"),
            Probe(ANN, field="X-Seen: internal"),
            Probe(ANN, REJECTED, body="wire 100 dollars"),
            inside(FAR, sender="billing@ours.example"),
            inside(FAR, 2, sender="boss@ours.example"),
            inside(FAR, sender="cron@pc.internal.example"),
            inside(FAR, sender="x@old.example"),
            inside(FAR, sender="root"),
            inside("x@direct.example"),
            inside("x@closed.example", REJECTED),
            inside("x@void.example", 0),
            inside("x@secure.example"),
            inside("full@direct.example x@direct.example", 2),
            inside("locked@direct.example", 0),
            inside("desk@store.example bob@store.example", 2),
            inside("full@store.example", 0),
        ],
    )


def test_mysql_with_dovecot_and_amavis(own):
    needed(MariaDb)
    needed(Amavis)
    site, database = own(Site("mysql")), own(MariaDb())
    database.sql(f"""
        CREATE DATABASE mail; USE mail; GRANT SELECT ON mail.* TO mail@'127.0.0.1' IDENTIFIED BY 'secret';
        CREATE TABLE domains (name TEXT); INSERT INTO domains VALUES ('ours.example'), ('all.example');
        CREATE TABLE mailboxes (address TEXT, active BOOL);
        INSERT INTO mailboxes VALUES ('{ANN}', 1), ('{BOB}', 1), ('left@ours.example', 0), ('lost@ours.example', 1);
        CREATE TABLE aliases (address TEXT, target TEXT);
        INSERT INTO aliases VALUES ('info@ours.example', '{ANN}'), ('info@ours.example', '{FAR}'),
            ('{BOB}', '{BOB},phone@dest.example'), ('@all.example', '{ANN}'), ('sales@ours.example', 'info@ours.example'),
            ('brand.example', 'ok'), ('hello@brand.example', '{ANN}');""")  # noqa: E501
    add_dovecot(site, own)
    # Amavis must not keep its connection to Postfix for Postrider's first message.
    amavis = own(
        Amavis(
            ("127.0.0.1", site.values["BACK"]), "$smtp_connection_cache_enable = $smtp_connection_cache_on_demand = 0;"
        )
    )
    site.values.update(MYSQL=database.port, AMAVIS=amavis.port)
    compare(
        site,
        [
            *everywhere(REJECTED),
            Probe(BOB, 2),
            Probe("ann+x@ours.example"),
            Probe("info@ours.example", 2),
            Probe("sales@ours.example", 2),
            Probe("any@all.example"),
            Probe("left@ours.example", REJECTED),
            Probe("hello@brand.example"),
            Probe("ghost@brand.example", REJECTED),
            Probe("lost@ours.example"),
            Probe("o'hara@ours.example", REJECTED),
            Probe("root@ours.example", REJECTED),
            Probe(ANN, REJECTED, BOB),
            Probe(ANN, REJECTED, "Bob+x@OURS.example"),
            Probe(ANN, REJECTED, "info@ours.example"),
            Probe(ANN, REJECTED, "ghost@ours.example"),
            Probe(ANN, DEFERRED, "x@nowhere.example"),
            Probe(ANN, REJECTED, "x@pc"),
            Probe(ANN, body=Amavis.VIRUS.decode()),
            Probe(ANN, body=Amavis.SPAM.decode()),
            Probe(ANN, field="X-Seen: outside"),
            as_ann(FAR, field="X-Seen: inside"),
            as_ann(BOB, 2),
            as_ann(FAR, sender="info@ours.example"),
            as_ann(FAR, REJECTED, sender=BOB),
            as_ann(FAR, REJECTED, sender="x@src.example"),
            as_ann(FAR, port="SMTP"),
            as_ann("unknown@dest.example"),
            as_ann(ANN, REJECTED, login=""),
            as_ann(FAR, REJECTED, password="wrong"),
        ],
    )


def test_rspamd_with_ldap(own):
    def person(name, more=""):
        return (
            f"dn: uid={name},dc=example\nobjectClass: inetOrgPerson\nobjectClass: mailUser\nuid: {name}\ncn: {name}\n"
            f"sn: {name}\nmail: {name}@ours.example\n{more}\n"
        )

    def group(name, *members):
        return f"dn: cn={name},dc=example\nobjectClass: groupOfNames\ncn: {name}\n" + "".join(
            f"member: {m},dc=example\n" for m in members) + "\n"
    needed(Slapd)
    needed(Rspamd)
    site = own(Site("ldap"))
    directory = own(Slapd(person("ann") + person("bob") + person("lost") + person("away", f"maildrop: {FAR}\n") +
                          group("team", "uid=ann", "uid=away") + group("all", "cn=team", "uid=bob")))
    add_dovecot(site, own)
    site.values.update(LDAP=directory.port, RSPAMD=own(Rspamd()).address)
    site.dns.mx("shady.example", (10, "mx.shady.example", "127.0.0.77"))
    site.dns.zone("11.0.0.127.in-addr.arpa PTR client.src.example")
    compare(
        site,
        [
            *everywhere(),
            Probe(BOB, 2),
            Probe("ANN@Ours.Example"),
            Probe("ann+x@ours.example", REJECTED),
            Probe("away@ours.example"),
            Probe("team@ours.example", 2),
            Probe("all@ours.example", 3),
            Probe("lost@ours.example"),
            Probe("a*@ours.example", REJECTED),
            Probe("ann@sub.ours.example", DEFERRED),
            Probe(ANN, REJECTED, body=Rspamd.REJECT),
            Probe(ANN, body=Rspamd.MARK),
            inside(FAR, REJECTED, body=Rspamd.REJECT),
            Probe(ANN, DEFERRED, client="127.0.0.10"),
            Probe(ANN, DEFERRED, client="127.0.0.11"),
            Probe(ANN, REJECTED, helo="pc7"),
            Probe(ANN, DEFERRED, helo="nowhere.example"),
            inside(ANN, helo="pc7"),
            Probe(ANN, REJECTED, "x@shady.example"),
            Probe(ANN, sender=BOB),
            as_ann(FAR),
            as_ann(FAR, body=Rspamd.REJECT),
            as_ann(FAR, REJECTED, sender=BOB),
            as_ann(FAR, sender=""),
            as_ann(FAR, client="127.0.0.10", helo="pc7"),
            as_ann(FAR, REJECTED, port="SMTP"),
            as_ann("ghost@ours.example", REJECTED),
            inside(FAR, REJECTED, port="SUBMISSION"),
        ],
    )
