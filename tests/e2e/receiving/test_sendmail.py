"""sendmail, mailq, postqueue and postsuper behave as programs expect, and no accepted mail is lost."""
import email
import email.policy
import json
import os
import pwd
import re
import shutil
import signal
import stat
import subprocess
import sys

import pytest

from harness.box import program, sanitizer_env
from harness.cli import Cli, supervised
from harness.sink import Drop
from harness.wait import wait_until
from harness.package_users import owner
from harness.sendmail import Family

CONFIG = {"queue": {"retry": ["1h"], "delay_warning": "0s"}}
EX_USAGE, EX_DATAERR, EX_NOUSER, EX_TEMPFAIL, EX_CONFIG = 64, 65, 67, 75, 78


@pytest.fixture(scope="module")
def family(shared):
    return Family(shared)


def received(box, recipient, timeout=30):
    """The only message that has reached recipient: parsed, and as raw bytes."""
    t = box.sink.one(recipient, timeout)
    return email.message_from_bytes(t.content, policy=email.policy.default), t


def make_spool(box):
    """Creates the spool as `postrider run` does; if that is root, its daemons run as another user."""
    spool = os.path.join(box.config["data_dir"], "maildrop")
    os.makedirs(spool)
    if os.geteuid() == 0:
        os.chown(spool, owner().pw_uid, owner().pw_gid)
    os.chmod(spool, 0o3733)
    return spool


def dropped(box):
    """The files in the maildrop, without the ingress' own files."""
    return [n for n in os.listdir(os.path.join(box.config["data_dir"], "maildrop")) if n not in ("submit", "showq", "sendmail.yaml")]


# ---- sendmail


def test_reports_that_were_asked_for(shared, family, domain, mx):
    """-N success: the next host does not send reports, so we do."""
    host = mx(shared, extensions=("PIPELINING", "8BITMIME"))
    shared.dns.mx(domain, (10, f"m.{domain}", host.host))
    family.ok("sendmail", "-f", f"{domain}@src.example", "-N", "success", "-V", "order 7", f"u@{domain}", text="Subject: x\n\nx\n")
    m, _ = received(shared, f"{domain}@src.example")
    about, rcpt = m.get_payload()[1].get_payload()
    assert about["Original-Envelope-Id"] == "order 7" and rcpt["Action"] == "relayed"


def test_header_recipients(shared, family):
    """-t -oi, which most programs use. The Bcc recipient gets a copy, but is not shown to the others."""
    family.ok("sendmail", "-t", "-oi", "-oem", "-f", "app@src.example", text=(
        "From: Shop <shop@src.example>\nTo: \"Doe, Ann\" <t-ann@dest.example>, t-bob@dest.example (Bob)\n"
        "Cc: team: t-cc@dest.example;\nBcc: t-secret@dest.example\nSubject: hello\n\nfirst\n.\nlast\n"))
    m, raw = received(shared, "t-secret@dest.example")
    assert raw.sender == "app@src.example"
    assert set(raw.rcpts) == {f"t-{n}@dest.example" for n in ("ann", "bob", "cc", "secret")}
    assert m["Bcc"] is None and b"t-secret" not in raw.content
    assert m["Subject"] == "hello" and m["Date"] and m["Message-ID"].endswith("@mx.test.example>")
    assert m.get_content().splitlines() == ["first", ".", "last"]


def test_plain_text(shared, family):
    """A text without header, with recipients as arguments and a dot at the end; the sender is the calling user."""
    family.ok("sendmail", "plain@dest.example", text="just text\n\nmore\n.\nnot this\n")
    m, raw = received(shared, "plain@dest.example")
    me = pwd.getpwuid(os.getuid()).pw_name
    assert raw.sender == f"{me}@ours.example"
    assert m["From"].addresses[0].addr_spec == raw.sender
    assert m.get_content().splitlines() == ["just text", "", "more"]


def test_cron(shared, family):
    """Debian's cron: bare names get our host name."""
    r = family.run("sendmail", "-i", "-FCronDaemon", "-B8BITMIME", "-oem", "cron@dest.example", text=(
        "From: root (Cron Daemon)\nTo: root\nSubject: Cron <root@h> ä\nContent-Type: text/plain; charset=UTF-8\n\nünï\n"))
    assert r.returncode == 0, r.err
    m, _ = received(shared, "cron@dest.example")
    assert m["From"].addresses[0].addr_spec == "root@ours.example" and m["From"].addresses[0].display_name == "Cron Daemon"
    assert m["To"].addresses[0].addr_spec == "root@ours.example"
    assert m.get_content().strip() == "ünï"


def test_long_lines(shared, family):
    """Lines above 998 octets must not be sent: the text is encoded, and reads the same."""
    subject, html, plain = f"{'x' * 50} {'y' * 2000}", "<p>" + "word " * 1000 + "</p>", "日本語の文章です。" * 150
    part = "Content-Type: text/{}; charset=utf-8\n\n{}\n"
    parts = "".join("--b\n" + part.format(*p) for p in (("plain", plain), ("html", html)))
    family.ok("sendmail", "-i", "long1@dest.example", text=f"Subject: {subject}\n{part.format('html', html)}")
    family.ok("sendmail", "-i", "long2@dest.example", text=f"MIME-Version: 1.0\nContent-Type: multipart/alternative; boundary=b\n\n{parts}--b--\n")
    (one, raw1), (two, raw2) = received(shared, "long1@dest.example"), received(shared, "long2@dest.example")
    assert max(len(line) for raw in (raw1, raw2) for line in raw.content.split(b"\r\n")) <= 998
    assert one["Subject"] == subject and one.get_content().strip() == html
    assert [p.get_content().strip() for p in two.iter_parts()] == [plain, html]
    data = json.dumps([plain], ensure_ascii=False)
    family.ok("sendmail", "-i", "long3@dest.example", text=f"Content-Type: application/json\n\n{data}\n")
    assert received(shared, "long3@dest.example")[0].get_content().strip() == data.encode()


def test_null_sender_and_parameters(shared, family):
    family.ok("sendmail", "-f", "<>", "-N", "never", "-R", "hdrs", "-V", "a b", "null@dest.example", text="Subject: x\n\nx\n")
    _, raw = received(shared, "null@dest.example")
    assert raw.sender == ""


@pytest.mark.parametrize("args,text,code", [
    (["-t"], "Subject: x\n\nx\n", EX_USAGE),
    ([], "x\n", EX_USAGE),
    (["not an address@"], "x\n", EX_DATAERR),
    (["-t"], "To: \"open <a@b.example>\n\nx\n", EX_DATAERR),
    (["-bd"], "", EX_USAGE),
    (["-y"], "", EX_USAGE),
    (["-N", "failure,failure", "a@dest.example"], "x\n", EX_USAGE),
    (["-V", "ä", "a@dest.example"], "x\n", EX_USAGE),
    (["-V", "+" * 40, "a@dest.example"], "x\n", EX_USAGE),
    (["-C", "/nonexistent.yaml", "a@dest.example"], "x\n", EX_CONFIG),
])
def test_exit_codes(family, args, text, code):
    r = family.run("sendmail", *args, text=text)
    assert r.returncode == code and r.err


def test_too_large(shared, family):
    r = family.run("sendmail", "big@dest.example", text=b"x\n" * (13 << 20))
    assert r.returncode == EX_DATAERR and "message_size" in r.err


def test_smtp_on_standard_input(shared, family):
    out = family.ok("sendmail", "-bs", text=(
        "EHLO me\r\nMAIL FROM:<bs@src.example>\r\nRCPT TO:<bs@dest.example>\r\nDATA\r\nSubject: bs\r\n\r\n..dot\r\n.\r\nQUIT\r\n"))
    assert re.findall(r"^(\d+) ", out, re.M) == ["220", "250", "250", "250", "354", "250", "221"]
    m, raw = received(shared, "bs@dest.example")
    assert raw.sender == "bs@src.example" and m.get_content().strip() == ".dot"


def test_smtp_with_line_feeds(shared, family):
    """What `printf ... | sendmail -bs` writes."""
    family.ok("sendmail", "-bs", text="HELO me\nMAIL FROM:<lf@src.example>\nRCPT TO:<lf@dest.example>\nDATA\nSubject: lf\n\n..dot\n.\nQUIT\n")
    assert received(shared, "lf@dest.example")[0].get_content().strip() == ".dot"
    r = family.run("sendmail", "-bs", text="HELO me\nMAIL FROM:<lf@src.example>\nRCPT TO:<cut@dest.example>\nDATA\nSubject: cut\n\nhalf")
    assert r.returncode == EX_DATAERR and "ended before" in r.err
    # Inside of a dialogue with CRLF they are content.
    family.ok("sendmail", "-bs", text=(
        "HELO me\r\nMAIL FROM:<lf@src.example>\r\nRCPT TO:<one@dest.example>\r\nDATA\r\nSubject: one\r\n\r\nx\n.\n"
        "MAIL FROM:<evil@src.example>\nRCPT TO:<two@dest.example>\nDATA\nSubject: two\n\nx\r\n.\r\nQUIT\r\n"))
    assert "two@dest.example" in received(shared, "one@dest.example")[0].get_content()


def test_swaks_through_a_pipe(shared, family):
    """A strict client at the other end of -bs."""
    env = sanitizer_env(shared.dir, "swaks")
    env["POSTRIDER_CONFIG"] = shared.config_path
    r = subprocess.run(["swaks", "--pipe", os.path.join(family.dir, "sendmail") + " -bs", "--from", "swaks@src.example", "--to",
                        "swaks@dest.example", "--header", "Subject: piped"], capture_output=True, text=True, env=env, timeout=60)
    assert r.returncode == 0, r.stdout + r.stderr
    assert received(shared, "swaks@dest.example")[0]["Subject"] == "piped"


def test_verify(family):
    assert "deliverable" in family.ok("sendmail", "-bv", "someone@dest.example")


def test_python_smtplib_is_not_needed(shared, family):
    """The word form, for images without links."""
    env = sanitizer_env(shared.dir, "word")
    env["POSTRIDER_CONFIG"] = shared.config_path
    r = subprocess.run([program("postrider"), "sendmail", "-i", "word@dest.example"], input=b"Subject: w\n\nw\n", env=env,
                       capture_output=True, timeout=60)
    assert r.returncode == 0, r.stderr
    received(shared, "word@dest.example")


def test_modes(shared):
    """The socket is for everybody, the directory for putting things in."""
    spool = os.path.join(shared.config["data_dir"], "maildrop")
    assert stat.S_IMODE(os.stat(spool).st_mode) == 0o3733
    assert stat.S_IMODE(os.stat(os.path.join(spool, "submit")).st_mode) == 0o666


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to become somebody else")
def test_another_user(box):
    """A program without special permissions can send, with and without an ingress, but cannot read the mail of others."""
    box.write_config()
    os.makedirs(box.config["data_dir"])
    spool = make_spool(box)
    for d in (box.dir, box.config["data_dir"]):
        os.chmod(d, 0o711)
    family = Family(box)
    games = {"user": "games", "group": "games", "extra_groups": [],
             "executable": shutil.copy(program("postrider"), box.dir)}  # the build may be in a private home
    family.ok("sendmail", "offline@dest.example", text="x\n", **games)
    (name,) = dropped(box)
    st = os.stat(os.path.join(spool, name))
    assert (st.st_uid, st.st_gid) == (pwd.getpwnam("games").pw_uid, owner().pw_gid)
    assert family.run("sendmail", "-q", **games).returncode == 77
    run = supervised(box)
    try:
        assert received(box, "offline@dest.example", 90)[1].sender == "games@ours.example"
        family.ok("sendmail", "online@dest.example", text="x\n", **games)
        received(box, "online@dest.example")
    finally:
        run.send_signal(signal.SIGTERM)
        assert run.wait(60) == 0


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to become somebody else, and a mount namespace")
def test_unreadable_configuration(box):
    """If a user may not read the configuration, sendmail asks the ingress for the settings it needs: here the domain for bare
    names."""
    box.overrides = {"ingress": {"own_domains": ["shop.example"]}}
    box.write_config()
    os.makedirs(box.config["data_dir"])
    spool = make_spool(box)
    for d in (box.dir, box.config["data_dir"]):
        os.chmod(d, 0o711)
    run = supervised(box)
    try:
        wait_until(lambda: os.path.exists(os.path.join(spool, "submit")), 60, "an ingress")
        assert stat.S_IMODE(os.stat(os.path.join(spool, "sendmail.yaml")).st_mode) == 0o644
        script = f"mount -t tmpfs none /var/spool && ln -s {spool} /var/spool/postrider && exec setpriv --reuid games --regid games --clear-groups " \
                 f"{program('postrider')} sendmail -i unread@dest.example"
        env = {k: v for k, v in sanitizer_env(box.dir, "sendmail").items() if k != "POSTRIDER_CONFIG"}
        r = subprocess.run(["unshare", "-m", "sh", "-c", script], input=b"Subject: x\n\nx\n", capture_output=True, env=env, timeout=60)
        assert r.returncode == 0, r.stderr
        assert received(box, "unread@dest.example")[1].sender == "games@shop.example"
    finally:
        run.send_signal(signal.SIGTERM)
        assert run.wait(60) == 0


FALSE_INGRESS = """
import contextlib, os, socket, sys
s = socket.socket(socket.AF_UNIX)
s.bind(sys.argv[1])
os.chmod(sys.argv[1], 0o666)
s.listen()
print("ready", flush=True)
while True:
    c, _ = s.accept()
    with contextlib.suppress(OSError), c, c.makefile("rw", newline="") as f:
        data = False
        print("220 mx ESMTP", end="\\r\\n", file=f, flush=True)
        for line in f:
            data = data and line != ".\\r\\n"
            if not data:
                data = line == "DATA\\r\\n"
                print("354 go" if data else "250 ok", end="\\r\\n", file=f, flush=True)
"""


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to become somebody else")
def test_a_false_ingress(box):
    """Every user can create a socket in the directory, but cannot use it to get the mail of others, or to keep the ingress from
    starting."""
    box.write_config()
    spool = make_spool(box)
    for d in (box.dir, box.config["data_dir"]):
        os.chmod(d, 0o711)
    family = Family(box)
    false = subprocess.Popen([sys.executable, "-c", FALSE_INGRESS, os.path.join(spool, "submit")], stdout=subprocess.PIPE,
                             user="games", group="games", extra_groups=[])
    try:
        assert false.stdout.readline() == b"ready\n"
        family.ok("sendmail", "secret@dest.example", text="x\n")
        assert len(dropped(box)) == 1
        box.start()
        family.ok("sendmail", "-q")
        received(box, "secret@dest.example")
    finally:
        false.kill()
        false.wait()
        false.stdout.close()


# ---- the queue


@pytest.fixture
def deferred(shared, family):
    """Two messages that wait."""
    sink = shared.new_sink(host=shared.host(), rules={"rcpt": "450 4.2.1 mailbox busy"})
    shared.dns.mx("busy.example", (10, "mx.busy.example", sink.host))
    ids = [shared.submit(f"q{i}@busy.example", sender=f"s{i}@src.example") for i in range(2)]
    wait_until(lambda: sum(m["state"] == "scheduled" and m["attempts"] > 0 for m in shared.messages()) == 2, 30, "deferred")
    yield ids
    family.run("postsuper", "-d", "ALL")
    shared.queue_empty()
    sink.close()


def test_mailq(shared, family, deferred):
    out = family.ok("mailq")
    assert out == family.ok("postqueue", "-p") == family.ok("sendmail", "-bp")
    assert out.startswith("----Queue ID-----") and out.rstrip().endswith("in 2 Requests.")
    for i, id_ in enumerate(deferred):
        # As Postfix' own tools and many scripts take it apart.
        assert re.search(rf"^{id_}\s+\d+ \w{{3}} \w{{3}} [ \d]\d \d\d:\d\d:\d\d s{i}@src\.example$", out, re.M)
        assert re.search(rf"^ +q{i}@busy\.example$", out, re.M)
    assert re.search(r"^ +\(.*mailbox busy.*\)$", out, re.M)
    rows = [json.loads(line) for line in family.ok("postqueue", "-j").splitlines()]
    assert {r["queue_id"] for r in rows} == set(deferred)
    assert all(r["queue_name"] == "deferred" and r["recipients"][0]["delay_reason"] and r["arrival_time"] > 0 for r in rows)


def test_postsuper(shared, family, deferred):
    a, b = deferred
    assert "Requeued: 1 message" in family.run("postsuper", "-r", a).err
    r = family.run("postsuper", "-h", a)
    assert r.returncode == 0 and "Placed on hold: 1 message" in r.err
    assert f"{a}!" in family.ok("mailq")
    assert "Released from hold: 1 message" in family.run("postsuper", "-H", "ALL").err
    attempts = {m["id"]: m["attempts"] for m in shared.messages()}
    family.ok("postqueue", "-i", b)
    wait_until(lambda: {m["id"]: m["attempts"] for m in shared.messages()}[b] > attempts[b], 30, "another attempt")
    assert family.run("postqueue", "-i", "0000000000000000").returncode != 0
    assert "Deleted: 1 message" in family.run("postsuper", "-d", "-", text=f"{a}\n").err
    wait_until(lambda: {m["id"] for m in shared.messages()} == {b}, 20, "one is gone")
    for i in range(2):
        family.ok("sendmail", "-f", "s@src.example", f"more{i}@busy.example", text="x\n")
    wait_until(lambda: [m["state"] for m in shared.messages()] == ["scheduled"] * 3, 30, "all deferred")
    c, d = {m["id"] for m in shared.messages()} - {b}
    r = family.run("postsuper", "-d", c, "defered")
    assert r.returncode == EX_USAGE and "defered is neither" in r.err
    assert "Deleted: 2 messages" in family.run("postsuper", "-d", c, f"{d}!").err
    assert "nothing to do" in family.run("postsuper", "-d", c).err
    wait_until(lambda: {m["id"] for m in shared.messages()} == {b}, 20, "both are gone")
    assert "Deleted: 1 message" in family.run("postsuper", "-d", "ALL", "deferred").err
    shared.queue_empty()
    assert family.ok("mailq") == "Mail queue is empty\n"
    assert family.ok("postqueue", "-f") == ""


# ---- no ingress


def test_nobody_answers(box):
    """Without an ingress, accepted mail waits on disk and is shown. `postrider run` hands it over exactly once, and no other
    process does."""
    box.write_config()
    os.makedirs(box.config["data_dir"], mode=0o700)
    family = Family(box)
    r = family.run("sendmail", "early@dest.example", text="x\n")
    assert r.returncode == EX_TEMPFAIL and "maildrop" in r.err  # no directory yet: not a silent loss
    spool = make_spool(box)
    for i in range(5):
        family.ok("sendmail", "-f", "app@src.example", f"wait{i}@dest.example", text=f"Subject: {i}\n\nbody {i}\n")
    assert len(dropped(box)) == 5
    out = family.run("mailq").out
    assert out.count("(maildrop queue, sender UID") == 5
    # Somebody else's junk stops nothing.
    with open(os.path.join(spool, "0000000000001.0000000000000000"), "w", encoding="ascii") as f:
        f.write("MAIL FROM:<evil>\n")
    os.chmod(f.name, 0o640)
    os.symlink("/etc/passwd", os.path.join(spool, "0000000000002.0000000000000000"))
    assert family.run("sendmail", "-q").returncode == EX_TEMPFAIL
    run = supervised(box)
    try:
        for i in range(5):
            m, raw = received(box, f"wait{i}@dest.example", 90)
            assert m["Subject"] == str(i) and raw.sender == "app@src.example"
        wait_until(lambda: not [n for n in dropped(box) if not n.endswith(".refused")], 20, "an empty maildrop")
        assert len(box.sink.transactions) == 5
        # A reload is for the process that empties the maildrop too.
        def children():
            return open(f"/proc/{run.pid}/task/{run.pid}/children", encoding="ascii").read().split()

        before = children()
        run.send_signal(signal.SIGHUP)
        with open(os.path.join(box.dir, "postrider-run.log"), encoding="utf-8", errors="replace") as log:
            text = log.read()

            def reloaded():
                nonlocal text
                text += log.read()
                return text.count(" config_reloaded") == 3

            wait_until(reloaded, 30, "three daemons have reloaded")
        assert "name=maildrop" in text and "daemon_ended" not in text and children() == before
    finally:
        run.send_signal(signal.SIGTERM)
        assert run.wait(60) == 0


def test_postsuper_and_the_maildrop(box):
    """What mailq shows can be deleted by the id that it shows."""
    box.write_config()
    make_spool(box)
    family = Family(box)
    for sender in ("a@src.example", "<>", "c@src.example", "d@src.example"):
        family.ok("sendmail", "-f", sender, "wait@dest.example", text="x\n")
    rows = [json.loads(line) for line in family.run("postqueue", "-j").out.splitlines()]
    assert {(r["sender"], r["recipients"][0]["address"]) for r in rows} == {
        (s, "wait@dest.example") for s in ("a@src.example", "MAILER-DAEMON", "c@src.example", "d@src.example")}
    a, b, c, _ = (r["queue_id"] for r in rows)
    r = family.run("postsuper", "-h", a)
    assert r.returncode == EX_DATAERR and "can only be deleted" in r.err
    assert "Deleted: 2 messages" in family.run("postsuper", "-d", a, b).err
    assert "Deleted: 1 message" in family.run("postsuper", "-d", "-", text=c + "\n").err
    assert "Deleted: 1 message" in family.run("postsuper", "-d", "ALL", "maildrop").err
    assert dropped(box) == []


def test_switched_off(box):
    """If the maildrop is switched off, no mail is accepted into it, and waiting mail is reported."""
    box.write_config()
    spool = make_spool(box)
    family = Family(box)
    family.ok("sendmail", "before@dest.example", text="x\n")
    box.overrides = {"sendmail": {"enabled": False}}
    box.write_config()
    r = family.run("sendmail", "after@dest.example", text="x\n")
    assert r.returncode == 69 and "sendmail.enabled is false" in r.err
    assert len(dropped(box)) == 1
    run = supervised(box)
    try:
        with open(os.path.join(box.dir, "postrider-run.log"), encoding="utf-8") as log:
            text = []
            wait_until(lambda: text.append(log.read()) or "postrider-ingress started" in "".join(text), 60, "an ingress")
        assert "1 message waits in" in "".join(text)
        assert stat.S_IMODE(os.stat(spool).st_mode) == 0o700
    finally:
        run.send_signal(signal.SIGTERM)
        assert run.wait(60) == 0


def test_refused_later(box):
    """When the maildrop is emptied, no program waits for an exit code any more: a refused message goes back to its sender."""
    box.write_config()
    spool = make_spool(box)
    family = Family(box)
    family.ok("sendmail", "-f", "app@inside.example", "good@dest.example", "bad@dest.example", text="Subject: s\n\nx\n")
    (name,) = dropped(box)
    path = os.path.join(spool, name)
    with open(path, "rb") as f:
        text = f.read()
    with open(path, "wb") as f:  # an address that the ingress does not take
        f.write(text.replace(b"<bad@dest.example>", b"<bad@@dest.example>"))
    family.ok("sendmail", "-N", "never", "-f", "quiet@dest.example", "nobody@aliases.example", text="Subject: s\n\nx\n")
    box.start(config={"tables": [{"name": "aliases", "entries": ["one@aliases.example one@dest.example"]},
                                 {"name": "public", "entries": ["app@inside.example app@dest.example"]}],
                      "rewrite": {"virtual_domains": ["aliases.example"], "virtual_aliases": ["aliases"], "sender_canonical": ["public"]}})
    told = family.run("sendmail", "-q").err
    assert "returned to the sender" in told and "dropped, as its sender wants no reports" in told, told
    received(box, "good@dest.example")
    m, raw = received(box, "app@dest.example")
    assert raw.sender == "" and "bad@@dest.example" in str(m)
    assert dropped(box) == []


def test_nobody_waits_for_others(box):
    """The ingress refuses some recipients, and one message always: the rest is sent, what remains waits, and nobody gets mail
    twice."""
    box.write_config()
    make_spool(box)
    family = Family(box)
    family.ok("sendmail", "-f", "app@src.example", "breaks@dest.example", text="x\n")
    family.ok("sendmail", "-f", "app@src.example", "later@dest.example", "now@dest.example", "never@dest.example", text="Subject: s\n\nx\n")
    family.ok("sendmail", "-f", "app@src.example", "-N", "never", "never@dest.example", text="x\n")
    family.ok("sendmail", "-f", "app@src.example", "last@dest.example", text="x\n")
    box.sink.rules = {
        "mail": lambda _, a: "451 4.3.0 no reports now" if a.startswith("FROM:<>") else None,
        "rcpt": lambda _, a: {"later@dest.example": "450 4.2.0 later", "never@dest.example": "550 5.1.1 nobody"}.get(a.strip("<>")),
        "eod": lambda _, t: Drop() if "breaks@dest.example" in t.rcpts else None}
    box.write_config({"sendmail": {"address": f"{box.sink.host}:{box.sink.port}"}})
    family.run("sendmail", "-q")
    assert sorted(r for t in box.sink.transactions if t.accepted for r in t.rcpts) == ["last@dest.example", "now@dest.example"]
    assert len(dropped(box)) == 3 and not [n for n in dropped(box) if n.endswith(".refused")]
    box.sink.rules = {}
    family.run("sendmail", "-q")
    assert dropped(box) == []
    assert sorted(r for t in box.sink.transactions if t.accepted for r in t.rcpts) == [
        "app@src.example", "breaks@dest.example", "last@dest.example", "later@dest.example", "now@dest.example"]
    m, raw = received(box, "app@src.example")
    assert raw.sender == "" and "never@dest.example" in str(m) and "later@dest.example" not in str(m.get_payload(1))


def test_a_deferred_recipient(box):
    """Its message stays in the maildrop; `-q` goes on to the deferred mail of the queue all the same."""
    box.start(config={"tables": [{"name": "people", "entries": ["loop: back", "back: loop"]}], "rewrite": {"aliases": ["people"]}})
    family = Family(box)
    assert family.run("sendmail", "-bv", "loop@ours.example", "a@dest.example").returncode == EX_TEMPFAIL
    family.ok("sendmail", "loop@ours.example", text="x\n")
    r = family.run("sendmail", "-q")
    assert r.returncode == 0 and "1 message stays" in r.err and len(dropped(box)) == 1
