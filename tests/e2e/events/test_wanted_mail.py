"""With today's defaults, suppressions and the detection of repeats stop no mail that somebody wants."""

import contextlib
import json
import re
import signal
import socket
from pathlib import Path
from urllib.parse import urlencode

import pytest
from harness import barrier, manual
from harness.box import Box
from harness.cli import Cli
from harness.feedback import CLICK, web
from harness.hosted import DOMAIN, SENDER, Hosted, body_of, parsed
from harness.inject import new_token
from harness.smtp import mail
from harness.wait import wait_until

PAGE, CLASSES = "suppression.md", ["transactional", "normal", "bulk"]
NEWS = ("h:X-Class", "normal")


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(Box("wanted")) as box:
        site = Hosted(box)
        site.cli = Cli(box)
        box.start(config=site.config())
        yield site.sign_up(protections=[], classes=CLASSES)


def entries(site, address):
    return site.api.do("GET", "suppressions", address=address)["suppressions"]


def causes(site, address):
    return sorted((e["cause"], e["tenant"] or "") for e in entries(site, address))


def events(site, to, kind):
    return site.box.api.get("/api/v1/log", recipient=to, event=kind)["events"]


def subjects(site, to):
    site.box.queue_empty()
    return sorted(parsed(t)["Subject"] for t in site.box.sink.all(to))


def test_the_table_of_causes(site, fresh):
    rows = re.findall(r"(?m)^\| `(\w+)` \|.*?\| (.*bulk) \|.*\| (?:(\d+) days|forever) \|", manual.text_of(PAGE))
    assert len(rows) == 4
    for cause, _, _ in rows:
        site.cli.ok("suppress", "add", f"{cause}.{fresh}", "--cause", cause)
    for class_ in CLASSES:
        assert site.mailgun([f"{row[0]}.{fresh}" for row in rows], ("h:X-Class", class_), ("subject", class_))[0] == 200
    for cause, stopped, days in rows:
        assert subjects(site, f"{cause}.{fresh}") == sorted(set(CLASSES) - set(stopped.split(", ")))
        (e,) = entries(site, f"{cause}.{fresh}")
        assert days == (str(round((e["until_ms"] - e["since_ms"]) / 86400e3)) if e["until_ms"] else "")


def test_a_suppressed_copy_stops_nobody_else(site, fresh):
    for cause in ("complaint", "bounce"):
        site.cli.ok("suppress", "add", "left." + fresh, "--cause", cause)
    with site.box.smtp() as c:
        c.message("s@src.example", ["left." + fresh, fresh], mail())
    assert site.box.sink.one(fresh).rcpts == [fresh]
    wait_until(lambda: events(site, "left." + fresh, "deleted"))
    site.cli.ok("suppress", "rm", "left." + fresh, "--cause", "bounce")
    site.api.do(
        "POST", "suppressions", {"action": "remove", "addresses": [{"address": "left." + fresh, "cause": "bounce"}]}
    )
    assert causes(site, "left." + fresh) == [("complaint", "")]


@pytest.mark.parametrize("way", ["body", "header", "value", "mime", "whole", "narrow"])
def test_leaving_a_tag(site, fresh, way):
    link, how = "%unsubscribe_url%" if way == "whole" else "%tag_unsubscribe_url%", {}
    fields = {
        "header": [("h:List-Unsubscribe", f"<{link}>")],
        "value": [("text", "%recipient.footer%"), ("recipient-variables", json.dumps({fresh: {"footer": link}}))],
        "mime": [("message", f"From: {SENDER}\nSubject: Hello\n\n{link}\n", "m.eml", "message/rfc822")],
    }.get(way, [("text", link)])
    if way == "narrow":
        how["secret"] = site.api.add_credential("shop", "narrow", protections=["all_lists"])["secret"]
    path = "messages.mime" if way == "mime" else "messages"
    assert site.mailgun(fresh, *fields, ("o:tag", "offers"), ("o:tag", "may"), path=path, **how)[0] == 200
    got = parsed(site.box.sink.one(fresh))
    url = got["List-Unsubscribe"].strip("<> ") if way == "header" else body_of(got)
    assert web(site.web, "POST", "/" + url.rsplit("/", 1)[1], CLICK)[0] == 200
    for tag in ("Offers", "security"):
        assert site.mailgun(fresh, ("o:tag", "june"), ("o:tag", tag), ("subject", tag), NEWS)[0] == 200
    assert subjects(site, fresh) == (["Hello"] if way in ("whole", "narrow") else ["Hello", "security"])


def test_a_missing_domain_locks_nobody_out(site, monkeypatch):
    site.box.dns.zone("parked.example MX 0 .")
    site.box.dns.zone("bare.example TXT parked")
    replies = {"reported": "550 5.1.2 Recipient address rejected: Domain not found", "dead": "550 5.1.1 No such user"}
    monkeypatch.setitem(site.box.sink.rules, "rcpt", lambda _, to: replies.get(to.partition("@")[0]))
    days = {f"ann@{name}.example": [] for name in ("lapsed", "parked", "bare")}
    days |= {"reported@dest.example": [1], "dead@dest.example": [90]}
    site.box.submit(list(days))
    wait_until(lambda: all(events(site, to, "bounced") for to in days))
    barrier.flush()
    assert {to: [(e["until_ms"] - e["since_ms"]) / 86400000 for e in entries(site, to)] for to in days} == days


def test_an_import_and_its_correction(site, fresh):
    def run(*options):
        return site.cli.run("suppress", "import", "list", *options)

    kinds, file = ("HardBounce", "SpamComplaint", "SoftBounce"), Path(site.box.dir, "list")
    people = [f"{kind}.{fresh}" for kind in kinds]
    file.write_text("\n".join(people))
    assert run().returncode == 1 and "list:1: the file does not say why" in run().stderr
    file.write_text(json.dumps({"Bounces": [{"Type": kind, "Email": f"{kind}.{fresh}"} for kind in kinds]}))
    r = run("--tenant", "shop")
    assert r.stderr + r.stdout == manual.block(PAGE, "import FILE").split("\n", 1)[1]
    own = {"action": "add", "addresses": people[2:], "cause": "complaint"}
    assert site.api.call("POST", "suppressions", own, {"Authorization": "Bearer " + site.secret})[0] == 200
    right = [[("bounce", "shop")], [("complaint", "shop")], [("complaint", "shop")]]
    for cause, scope in (("manual", []), ("manual", ["--tenant", "shop"]), ("complaint", [])):
        assert run("--cause", cause, *scope).returncode == 0
        assert ("--replace manual" in run("--tenant", "shop").stderr) == (cause == "manual")
        assert run("--tenant", "shop", "--replace", cause).returncode == 0
        assert [causes(site, to) for to in people] == right


GUESSES = [
    ("list", "email,status", ["subscribed", "delivered", "active", "unsubscribed", "4.2.2", "5.1.1"]),
    ("list", "Email,Type,Inactive", ["SoftBounce,true", "Blocked,true", "HardBounce,false"]),
    ("list", "email,reason", ["deferred", "552 mailbox full", "550 unknown"]),
    ("suppression_blocks.csv", "email,created", ["1"]),
]


def imported(site, address, name, header, rows, *options):
    """The command's result, and the causes that each row's address has afterwards."""
    Path(site.box.dir, name).write_text("\n".join([header, *(f"{i}.{address},{row}" for i, row in enumerate(rows))]))
    done = site.cli.run("suppress", "import", name, *options)
    return done, [" ".join(cause for cause, _ in causes(site, f"{i}.{address}")) for i in range(len(rows))]


@pytest.mark.parametrize(
    ("name", "header", "row", "scope", "note"),
    [
        ("members", "Email Address,List,UNSUB_TIME", "Buyers,2026-03-04", ("shop", ""), '"list" is ignored'),
        ("members", "Email,Tenant,Cause,CLEAN_TIME", "yes,Animals,2026-03-04", ("shop", ""), '"tenant" is ignored'),
        ("unsubscribes.csv", "email,created,list", "1,buyers", ("shop", ""), '"list" is ignored'),
        ("dump", "EmailAddress,Reason,Origin,List", "SpamComplaint,Recipient,x", ("shop", ""), '"list" is ignored'),
        ("own", "email,list,status", "news,unsubscribed", ("shop", "news"), 'by the column "list": 1'),
        ("own", "email,tenant,cause", "blog,complaint", ("blog", ""), 'by the column "tenant": 1'),
        ("mailgun", "address,tags,created_at", "may,1", ("shop", "tag:may"), 'by the column "tags": 1'),
    ],
)
def test_no_column_narrows_an_entry_in_silence(site, fresh, name, header, row, scope, note):
    done, _ = imported(site, fresh, name, header, [row], "--tenant", "shop")
    assert [(e["tenant"], e["list"] or "") for e in entries(site, f"0.{fresh}")] == [scope]
    assert note in done.stderr


@pytest.mark.parametrize("cause", ["unsubscribe", "complaint", "bounce"])
def test_a_given_cause_beats_every_guess(site, fresh, cause):
    for i, (name, header, rows) in enumerate(GUESSES):
        done, found = imported(site, f"{i}.{fresh}", name, header, rows, "--cause", cause)
        assert (done.returncode, found) == (0, [cause] * len(rows)), header
        assert "included as you asked" in done.stderr


@pytest.mark.parametrize(
    ("header", "rows"),
    [
        ("Email Address,UNSUB_TIME", ["", "2026-01-02"]),
        ("email,status", ["active", "unsubscribed"]),
        ("email,status", ["subscribed", "unsubscribed"]),
    ],
)
def test_an_export_with_active_readers_is_named(site, fresh, header, rows):
    done, found = imported(site, fresh, "list", header, rows)
    assert found == ["", "unsubscribe"]
    assert "mixes active readers (1)" in done.stderr and "--cause" not in done.stderr


def test_a_bounce_with_an_unclear_reply_is_imported(site, fresh):
    done, found = imported(site, fresh, "list", "address,code,error,created_at", ["550,unknown,1"])
    assert (done.returncode, found) == (0, ["bounce"])
    own = ("own." + fresh, "list", "email,code,error", ["550,unknown"])
    assert imported(site, *own)[1] == [""]


def test_an_export_leaves_out_who_has_left(site, fresh):
    left, stays = "later.left." + fresh, "later.stays." + fresh
    assert site.mailgun([left, stays], NEWS)[0] == site.mailgun(left, NEWS)[0] == 200
    wait_until(lambda: [m["state"] for m in site.box.messages()] == ["scheduled"] * 2)
    site.cli.ok("suppress", "add", left, "--tenant", "shop", "--cause", "unsubscribe")
    done = site.cli.json("queue", "export", "spool", "--yes")
    assert (done["messages"], done["suppressed"], site.box.messages()) == (1, 2, [])
    (file,) = Path(site.box.dir).glob("spool/deferred/*/*")
    assert [b"R%c%s" % (len(to), to.encode()) in file.read_bytes() for to in (left, stays)] == [False, True]


def begin_batch(site, dialect, people):
    if dialect == "mailgun":
        form = {"from": SENDER, "to": ",".join(people), "text": "Hi", "recipient-variables": "{}"}
        kind = "application/x-www-form-urlencoded"
        return site.begin("POST", f"/v3/{DOMAIN}/messages", urlencode(form), Content_Type=kind)
    body = {"from": {"email": SENDER}, "subject": "Hello", "content": [{"type": "text/plain", "value": "Hi"}]}
    body["personalizations"] = [{"to": [{"email": to}]} for to in people]
    return site.begin("POST", "/v3/mail/send", json.dumps(body))


@pytest.mark.parametrize("dialect", ["mailgun", "sendgrid"])
@pytest.mark.parametrize(("first_client", "copies"), [("gone", 1), ("overlaps", 1), ("waits", 2)])
def test_a_batch_whose_client_hung_up_has_failed(site, fresh, dialect, first_client, copies):
    def finish(*connections):
        for c in connections:
            with contextlib.closing(c):
                assert c.getresponse().status // 100 == 2
        return {len(events(site, to, "accepted")) for to in people}

    people, scheduler = [fresh, "other." + fresh], site.box.processes["scheduler"]
    scheduler.signal(signal.SIGSTOP)
    try:
        under_way = [begin_batch(site, dialect, people)]
        if first_client == "overlaps":  # it can still learn when its request has ended
            under_way[0].sock.shutdown(socket.SHUT_WR)
        if first_client == "gone":
            under_way.pop().close()
        else:
            under_way.append(begin_batch(site, dialect, people))
    finally:
        scheduler.signal(signal.SIGCONT)
    if first_client == "gone":
        site.box.sink.one(people[1])
        under_way.append(begin_batch(site, dialect, people))
    assert finish(*under_way) == {copies}
    assert finish(begin_batch(site, dialect, people)) == {copies + 1}


def test_only_a_failed_batch_is_a_repeat(box, fresh):
    """The batch of the default tenant fails if one of its messages is refused."""

    def send():
        status, _ = site.mailgun([fresh, "odd." + fresh], ("recipient-variables", "{}"))
        return status, len(events(site, fresh, "accepted"))

    site = Hosted(box)
    site.secret = new_token(box, "app")
    box.start(config=site.config({"ingress": {"http": {"tokens": f"{box.dir}/tokens"}}}))
    assert [send(), send()] == [(200, 1), (200, 2)]
    rules = Path(box.dir, "rules")
    rules.write_text("/^To:.*odd/ REJECT\n")
    box.write_config({"ingress": {"checks": {"header": [str(rules)]}}})
    Cli(box).ok("config", "apply")
    assert [send(), send()] == [(400, 3), (400, 3)]
    box.write_config()
    box.restart("ingress")  # like another ingress, it knows of the failure only from the cluster
    assert [send(), send()] == [(200, 3), (200, 4)]
    assert len(events(site, "odd." + fresh, "accepted")) == 4
