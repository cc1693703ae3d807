"""Next hops that are no mail servers: Maildir, programs (procmail and maildrop among them), HTTP, discard, error."""
import collections
import glob
import http.server
import os
import random
import stat
import subprocess
import threading
import time
import types

import pytest

from harness import clock, power, tls
from harness.box import SIGHUP, Box
from harness.cli import Cli
from harness.init_settings import NO_RETURN_PATHS
from harness.load import ACCEPTED, Load
from harness.oracle import Oracle
from harness.package_users import give_to_deliverer
from harness.smtp import mail
from harness.wait import wait_until

QUICK = {"queue": {"retry": ["1s"], "retry_jitter": "0%", "hold_time": "20s"}, "rewrite": {"recipient_delimiter": "+"}}
needs_disk = pytest.mark.skipif(bool(power.why_not()), reason=power.why_not() or "-")

# Does what the recipient's extension says.
PROGRAM = r"""#!/bin/sh
case $EXTENSION in
code*) echo "said $EXTENSION"; exit "${EXTENSION#code}" ;;
status) echo "5.2.1 This mailbox is closed"; exit 75 ;;
crash) kill -SEGV $$ ;;
hang) sleep 600 & echo $! >"$1/hang.pid"; wait ;;
flood) head -c 50000000 /dev/zero; exit 0 ;;
daemon) sleep 600 & echo $! >"$1/daemon.pid"; exit 0 ;;
limits) ulimit -v >"$1/limits"; exit 0 ;;
esac
out=$1/$LOCAL
shift
printf '%s\n' "$@" >"$out.arguments"
env >"$out.environment"
ls /proc/$$/fd >"$out.descriptors"
cat >"$out.tmp" && mv "$out.tmp" "$out.message"
"""


class Hook(http.server.BaseHTTPRequestHandler):
    """Answers with the status that the recipient's local part begins with."""
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.got.append(types.SimpleNamespace(path=self.path, headers=self.headers, body=body, time=time.monotonic()))
        self.send_response(int(self.headers["Postrider-Recipient"][1:4]))
        if "-wait" in self.headers["Postrider-Recipient"]:
            self.send_header("Retry-After", self.headers["Postrider-Recipient"].split("-wait")[1].split("@")[0])
        self.send_header("Location", "/elsewhere")
        self.send_header("Content-Length", "9")
        self.end_headers()
        self.wfile.write(b"one\r\ntwo\n")

    def log_message(self, *args):
        pass


def serve(context=None):
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Hook)
    server.got = []
    if context:
        server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def write(path, text, mode=0o600):
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode), "w", encoding="utf-8") as f:
        f.write(text)
    return path


def read(path):
    with open(path, "rb") as f:
        return f.read()


@pytest.fixture(scope="module")
def site():
    b = Box("agents")
    for name in ("mail", "known", "unmounted", "out", "procmail", "maildrop/new", "maildrop/cur", "maildrop/tmp"):
        os.makedirs(f"{b.open_dir}/{name}")
    os.chmod(f"{b.open_dir}/mail", 0o770)
    certificate = tls.make(b.open_dir, "localhost")
    b.hook, b.plain = serve(tls.server_context(*certificate)), serve()
    program = write(f"{b.open_dir}/program", PROGRAM, 0o700)
    procmailrc = write(f"{b.open_dir}/procmailrc", f":0\n* ^Subject: refuse\n{{ EXITCODE=77 HOST }}\n:0\n{b.open_dir}/procmail/\n")
    mailfilter = write(f"{b.open_dir}/mailfilter", f'to "{b.open_dir}/maildrop/"\n')
    give_to_deliverer(b.open_dir)
    routes = {
        "box": {"via": f"maildir:{b.open_dir}/mail/%d/%u/"},
        "known": {"via": f"maildir:{b.open_dir}/known/%a", "create": False},
        "unmounted": {"via": f"maildir:{b.open_dir}/unmounted/%u", "create": False},
        "run": {"via": f"program:{program}", "arguments": [f"{b.open_dir}/out", "%s", "%a", "--to=%u/%e/%d", "%i", "100%%", "", "a b; $(c)"],
                "memory": "1GiB"},
        "hasty": {"via": f"program:{program}", "arguments": [f"{b.open_dir}/out"], "timeout": "4s"},
        "gone": {"via": f"program:{b.open_dir}/none"},
        "procmail": {"via": "program:/usr/bin/procmail", "arguments": ["-m", procmailrc]},
        "maildrop": {"via": "program:/usr/bin/maildrop", "arguments": [mailfilter]},
        "hook": {"via": f"https://localhost:{b.hook.server_port}/in?x=1", "token": "very-secret-token"},
        "misnamed": {"via": f"https://127.0.0.1:{b.hook.server_port}/in"},
        "clear": {"via": f"http://127.0.0.1:{b.plain.server_port}/"},
        "busy": {"via": f"http://127.0.0.1:{b.plain.server_port}/busy"},
        "calm": {"via": f"http://127.0.0.1:{b.plain.server_port}/busy"},
        "bank": {"via": f"http://127.0.0.1:{b.plain.server_port}/"},
        "listed": {"via": f"http://127.0.0.1:{b.plain.server_port}/"},
        "void": {"via": "discard"},
        "closed": {"via": "error:5.1.6 This company has closed"},
        "moving": {"via": "retry:We are moving"},
    }
    try:
        b.start(config={"rewrite": {"recipient_delimiter": "+", "virtual_aliases": ["aliases"], "aliases": ["lists"]}, "queue": {"retry": ["1h"]},
                        **NO_RETURN_PATHS,  # they would replace the sender that an agent is given
                        "tables": [{"name": "aliases", "entries": ["old@ours.example x@closed.example", "older@ours.example y@closed.example",
                                                                   "saved@closed.example x@void.example"]},
                                   {"name": "lists", "entries": ["team: member@dest.example, left@closed.example", "noreply: /dev/null",
                                                                 "owner-team: owner@dest.example", "info: carl@box.example"]},
                                   {"name": "tls", "entries": ["listed.example encrypt", "hook.example encrypt"]}],
                        "ingress": {"listeners": [{"name": "main", "address": f"127.0.0.1:{b.listen_port}",
                                                   "tls": {"certificate": certificate[0], "key": certificate[1]}}]},
                        "delivery": {"tls_ca_file": certificate[0], "tls_table": "tls", "tls_policies": [{"destination": "bank.example", "mode": "required"}]},
                        "routes": [{"domain": f"{name}.example", **route} for name, route in routes.items()]})
        yield b
    finally:
        b.hook.shutdown()
        b.plain.shutdown()
        b.close()


def waits(box, id_):
    """The last result of a message that is still in the queue after an attempt."""
    def tried():
        return [r for m in box.messages() if m["id"] == id_ for r in m["recipients"] if r["status"] == "pending" and r["diagnostic"]]
    r = wait_until(tried, 30, f"a failed attempt of {id_}")[0]
    return f"{r['enhanced']} {r['diagnostic']}"


def gone(box, id_):
    wait_until(lambda: id_ not in [m["id"] for m in box.messages()], 30, f"{id_} leaves the queue")


def report(box, rcpt, **kw):
    """The report that the sender of a message gets."""
    sender = f"s{random.getrandbits(40)}@src.example"
    box.submit(rcpt, sender=sender, **kw)
    return box.sink.one(sender).content.decode().replace("\r\n ", " ")


def inbox(folder, n=1):
    files = wait_until(lambda: len(found := glob.glob(f"{glob.escape(folder)}/new/*")) >= n and found, 30, f"{n} in {folder}")
    return sorted(files)


# ---- Maildir

def test_maildir(site):
    content = mail(body=".a dot\r\nFrom here\r\nÜbergröße\r\n")
    site.submit(["Anna+news@Box.example", "bert@box.example"], content)
    [path] = inbox(f"{site.open_dir}/mail/box.example/anna")
    text = read(path)
    assert text.startswith(b"Return-Path: <sender@src.example>\nX-Original-To: Anna+news@Box.example\n"
                           b"Delivered-To: Anna+news@Box.example\nDKIM-Signature: ")
    assert text.endswith((content if isinstance(content, bytes) else content.encode()).replace(b"\r\n", b"\n"))
    assert path.endswith(f",S={len(text)}") and stat.S_IMODE(os.stat(path).st_mode) == 0o660
    assert not os.listdir(f"{site.open_dir}/mail/box.example/anna/tmp")
    assert b"\nDelivered-To: bert@box.example\n" in read(inbox(f"{site.open_dir}/mail/box.example/bert")[0])


def test_one_return_path_and_the_original_recipient(site):
    site.submit("info@ours.example", mail(extra="return-path:\r\n <wish@src.example>\r\n", body="Return-Path: text\r\n"))
    text = read(inbox(f"{site.open_dir}/mail/box.example/carl")[0])
    assert b"wish" not in text and b"\nX-Original-To: info@ours.example\n" in text and text.endswith(b"\n\nReturn-Path: text\n")


def test_an_old_quota_file_is_counted_anew(site):
    folder = f"{site.open_dir}/mail/box.example/emptied"
    os.makedirs(f"{folder}/.Sent/cur")
    write(f"{folder}/.Sent/cur/1", "x" * 700)
    os.utime(write(f"{folder}/maildirsize", "9000S\n8990 9\n"), (0, 0))
    give_to_deliverer(os.path.dirname(folder))
    gone(site, site.submit("emptied@box.example"))
    assert read(f"{folder}/maildirsize") == b"9000S\n700 1\n%d 1\n" % len(read(inbox(folder)[0]))


def test_an_alias_for_dev_null(site):
    gone(site, site.submit("noreply@ours.example", sender="unheard@src.example"))
    wait_until(lambda: "Discarded: /dev/null" in site.log("deliverer").text())


def test_the_owner_of_an_alias_is_the_sender_for_its_members_only(site):
    site.submit(["team@ours.example", "other@dest.example", "old@ours.example"], sender="writer@src.example")
    assert site.sink.one("member@dest.example").sender == "owner-team@ours.example"
    assert site.sink.one("other@dest.example").sender == "writer@src.example"
    owner, writer = (site.sink.one(to).content for to in ("owner@dest.example", "writer@src.example"))
    assert b"left@closed" in owner and b"x@closed" not in owner
    assert b"x@closed" in writer and b"left@closed" not in writer


def test_a_large_message_to_many_mailboxes(site):
    body = ("x" * 70 + "\r\n") * 15000
    site.submit([f"u{i}@box.example" for i in range(120)], mail(body=body))
    for i in range(120):
        assert read(inbox(f"{site.open_dir}/mail/box.example/u{i}")[0]).endswith(b"\n\n" + body.replace("\r", "").encode())


@pytest.mark.parametrize("local", ['".."', '"../../out/x"', "a/b", '".Trash"'])
def test_an_address_names_no_other_folder(site, local):
    assert "Status: 5.1.3" in report(site, f"{local}@box.example")


def test_only_mailboxes_that_exist(site):
    os.mkdir(f"{site.open_dir}/known/anna@known.example")
    give_to_deliverer(f"{site.open_dir}/known")
    site.submit("anna@known.example")
    inbox(f"{site.open_dir}/known/anna@known.example")
    assert "Status: 5.1.1" in report(site, "nobody@known.example")
    assert waits(site, site.submit("anna@unmounted.example")).startswith("4.3.5")


def test_a_quota_defers(site):
    folder = f"{site.open_dir}/mail/box.example/full"
    os.makedirs(os.path.dirname(folder), exist_ok=True)
    subprocess.run(["maildirmake.maildrop", folder], check=True)
    subprocess.run(["maildirmake.maildrop", "-q", "3000S", folder], check=True)
    give_to_deliverer(os.path.dirname(folder))
    site.submit("full@box.example", mail(body="x" * 900 + "\r\n" + "x" * 900 + "\r\n"))
    size = len(read(inbox(folder)[0]))
    wait_until(lambda: read(f"{folder}/maildirsize").endswith(b"%d 1\n" % size))
    id_ = site.submit("full@box.example", mail(body="y" * 900 + "\r\n"))
    assert waits(site, id_).startswith("4.2.2")
    with open(f"{folder}/maildirsize", "a", encoding="ascii") as f:
        f.write(f"-{size} -1\n")
    Cli(site).ok("msg", "retry", id_)
    inbox(folder, 2)


@needs_disk
def test_a_full_disk_defers_and_a_cut_loses_nothing(box):
    disk = power.Disk(box.open_dir, megabytes=32)
    try:
        give_to_deliverer(disk.path)
        box.start(config={**QUICK, "routes": [{"domain": "dest.example", "via": f"maildir:{disk.path}/%u"}]})
        box.submit()
        inbox(f"{disk.path}/user")
        subprocess.run(["dd", "if=/dev/zero", f"of={disk.path}/filler", "bs=4k"], capture_output=True, check=False)
        assert waits(box, box.submit(content=mail(body=("x" * 70 + "\r\n") * 3000))).startswith("4.3.1")
        os.unlink(f"{disk.path}/filler")
        for i in range(20):
            box.submit(f"new{i}@dest.example")
        box.queue_empty()
        disk.cut()
        assert box.processes["deliverer"].stop() == 0
        disk.unmount()
        disk.mount()
        assert not glob.glob(f"{disk.path}/*/tmp/*")
        sizes = [(os.path.getsize(p), int(p.rsplit("=", 1)[1])) for p in glob.glob(f"{disk.path}/*/new/*")]
        assert len(sizes) == 22 and all(a == b for a, b in sizes)
    finally:
        disk.close()


# ---- programs

def test_what_a_program_gets(site):
    id_ = site.submit("Carl+a.b@RUN.example", sender="'`x`'@src.example")
    out = f"{site.open_dir}/out/carl"
    assert wait_until(lambda: read(out + ".message")).startswith(b"Return-Path: <'`x`'@src.example>\n"
        b"X-Original-To: Carl+a.b@RUN.example\nDelivered-To: Carl+a.b@RUN.example\n")
    assert read(out + ".arguments").decode().splitlines() == ["'`x`'@src.example", "carl@run.example", "--to=carl/a.b/run.example", id_, "100%",
                                                              "", "a b; $(c)"]
    environment = dict(line.split("=", 1) for line in read(out + ".environment").decode().splitlines())
    assert environment == {"PATH": "/usr/local/bin:/usr/bin:/bin", "PWD": "/", "SENDER": "'`x`'@src.example", "RECIPIENT": "Carl+a.b@RUN.example",
                           "LOCAL": "carl", "EXTENSION": "a.b", "DOMAIN": "run.example", "QUEUE_ID": id_, "CLIENT_ADDRESS": "127.0.0.1"}
    assert all(int(fd) <= 2 or int(fd) >= 10 for fd in read(out + ".descriptors").split())  # from 10 on they are the shell's
    gone(site, site.submit("x+limits@run.example"))
    assert read(f"{site.open_dir}/out/limits") == b"1048576\n"


@pytest.mark.parametrize("extension, status", [("code65", "5.6.0"), ("code67", "5.1.1"), ("code77", "5.7.0"), ("status", "5.2.1")])
def test_a_program_returns_mail(site, extension, status):
    text = report(site, f"x+{extension}@run.example")
    assert f"Status: {status}" in text and (f"said {extension}" in text or "This mailbox is closed" in text)


@pytest.mark.parametrize("rcpt, says", [("x+code75@run.example", "code 75: said code75"), ("x+code1@run.example", "code 1"),
                                        ("x+code78@run.example", "4.3.5"), ("x+crash@run.example", "signal 11"),
                                        ("x@gone.example", "cannot be started: No such file")])
def test_a_program_keeps_mail_waiting(site, rcpt, says):
    assert says in waits(site, site.submit(rcpt))


def is_running(pid):
    try:
        return read(f"/proc/{pid}/stat").rsplit(b")", 1)[1].split()[0] != b"Z"
    except OSError:
        return False


def test_a_program_that_hangs_is_killed_with_its_children(site):
    id_ = site.submit("x+hang@hasty.example")
    child = int(wait_until(lambda: read(f"{site.open_dir}/out/hang.pid"), 30, "the program has a child"))
    clock.advance(4)
    assert "did not end in time" in waits(site, id_)
    wait_until(lambda: not is_running(child))


def test_output_holds_nothing_up(site):
    gone(site, site.submit("x+flood@run.example", mail(body=("x" * 70 + "\r\n") * 15000)))
    gone(site, site.submit("x+daemon@run.example"))
    os.kill(int(read(f"{site.open_dir}/out/daemon.pid")), 9)


def test_an_address_is_no_option(site):
    assert "Status: 5.1.3" in report(site, "-oQ@run.example")


def test_procmail_and_maildrop(site):
    site.submit(["a@procmail.example", "a@maildrop.example"], mail(subject="for both"))
    for name in ("procmail", "maildrop"):
        assert b"\nSubject: for both\n" in read(inbox(f"{site.open_dir}/{name}")[0])
    assert "Status: 5.7.0" in report(site, "a@procmail.example", content=mail(subject="refuse"))


# ---- HTTP

def test_post(site):
    body = ".dot\r\n" + ("x" * 70 + "\r\n") * 15000
    id_ = site.submit(["200a@hook.example", "202b@hook.example"], mail(body=body))
    gone(site, id_)
    got = [r for r in site.hook.got if r.headers["Postrider-Queue-Id"] == id_]
    assert [r.headers["Postrider-Recipient"] for r in got] == ["<200a@hook.example>", "<202b@hook.example>"]
    for r in got:
        assert r.path == "/in?x=1" and r.body.startswith(b"DKIM-Signature: ") and r.body.endswith(b"\r\n\r\n" + body.encode())
        assert (r.headers["Content-Type"], r.headers["Postrider-Sender"], r.headers["Authorization"]) == \
            ("message/rfc822", "<sender@src.example>", "Bearer very-secret-token")
    assert "very-secret" not in site.log("deliverer").text() + Cli(site).ok("config", "show")


def test_what_statuses_mean(site):
    assert "Status: 5.1.1" in report(site, "410@hook.example")
    assert "HTTP status 422: one two" in " ".join(report(site, "422@hook.example").split())
    for code in (301, 401, 404, 500):
        assert f"HTTP status {code}" in waits(site, site.submit(f"{code}@hook.example"))
    assert not [r for r in site.hook.got if r.path == "/elsewhere"]


def test_a_server_that_is_down_defers_all_recipients(site):
    id_ = site.submit(["503@clear.example", "200@clear.example"])
    assert waits(site, id_).startswith("4.4.1")
    assert [r["status"] for m in site.messages() if m["id"] == id_ for r in m["recipients"]] == ["pending", "pending"]
    assert "Authorization" not in site.plain.got[0].headers


def test_retry_after(site):
    """It decides in place of the schedule, which has an hour here, and holds back the domain's other mail but not that of another domain."""
    def posts(rcpt):
        return [r.time for r in site.plain.got if r.headers["Postrider-Recipient"] == f"<{rcpt}>"]

    ids = [site.submit(f"{code}-wait2@calm.example") for code in (500, 413)]
    for code in (500, 413):
        first, second = wait_until(lambda: len(found := posts(f"{code}-wait2@calm.example")) > 1 and found[:2], 60)
        assert second - first >= 2
    for id_ in ids:
        Cli(site).delete(id_)
    assert "HTTP status 429, retry after 3600 s: one" in waits(site, site.submit("429-wait86400@busy.example"))
    held = site.submit("200-held@busy.example")
    gone(site, site.submit("200@calm.example"))
    assert "Retry-After" in waits(site, held) and not posts("200-held@busy.example")


def test_no_post_without_the_tls_that_is_wanted(site):
    assert "certificate" in waits(site, site.submit("200@misnamed.example"))
    assert "TLS is required" in waits(site, site.submit("200@bank.example"))
    assert not [r for r in site.hook.got + site.plain.got if r.headers["Postrider-Recipient"] in ("<200@misnamed.example>", "<200@bank.example>")]


def test_a_line_of_the_tls_table_holds_at_a_url(site):
    assert "TLS is required" in waits(site, site.submit("200@listed.example"))
    assert not [r for r in site.plain.got if r.headers["Postrider-Recipient"] == "<200@listed.example>"]
    assert [Cli(site).run("tls", f"{name}.example").returncode for name in ("listed", "bank", "clear", "hook")] == [5, 5, 0, 0]


def test_requiretls_takes_no_url_in_clear(site):
    with site.smtp() as c:
        c.starttls()
        c.ehlo()
        c.message("strict@box.example", ["200-strict@clear.example", "200-strict@hook.example"], mail(), " REQUIRETLS")
    assert b"Status: 5.7.30" in read(inbox(f"{site.open_dir}/mail/box.example/strict")[0])
    wait_until(lambda: [r for r in site.hook.got if "strict" in r.headers["Postrider-Recipient"]])
    assert not [r for r in site.plain.got if "strict" in r.headers["Postrider-Recipient"]]


# ---- discard, error, and what all have in common

def test_discard(site):
    id_ = site.submit("x@void.example")
    gone(site, id_)
    wait_until(lambda: [line for line in site.log("deliverer").text().splitlines() if id_ in line and "Discarded" in line], 10, "its line in the log")


def test_error(site):
    with site.smtp() as c:
        c.expect("MAIL FROM:<a@src.example>", 250)
        assert str(c.cmd("RCPT TO:<x@closed.example>")) == "550 5.1.6 This company has closed"
        c.expect("RCPT TO:<saved@closed.example>", 250)
    text = report(site, "older@ours.example")
    assert "Status: 5.1.6" in text and "This company has closed" in text
    assert "We are moving" in waits(site, site.submit("x@moving.example"))
    assert [Cli(site).run("explain", "--to", f"x@{d}.example").returncode for d in ("closed", "moving", "box")] == [4, 5, 0]


def test_a_report_of_success(site):
    with site.smtp() as c:
        c.expect("MAIL FROM:<curious@src.example>", 250)
        c.expect("RCPT TO:<dora@box.example> NOTIFY=SUCCESS", 250)
        assert c.data(mail()) == 250
    assert b"Action: delivered" in site.sink.one("curious@src.example").content


def test_limits_hold_and_a_reload_reaches_the_agent(box):
    program = write(f"{box.open_dir}/program", f'#!/bin/sh\nmkdir {box.open_dir}/lock || touch {box.open_dir}/two\necho $1 >>{box.open_dir}/said\nrmdir {box.open_dir}/lock\n', 0o700)

    def config(word):
        return {"routes": [{"domain": "*", "via": f"program:{program}", "arguments": [word]}],
                "limits": [{"destination": f"program:{program}", "connections": 1}]}
    give_to_deliverer(box.open_dir)
    box.start(config=config("old"))
    Load(box.address, sessions=5).start(limit=40).join()
    box.queue_empty()
    box.write_config(config("new"))
    box.processes["deliverer"].signal(SIGHUP)
    wait_until(lambda: "config_reloaded" in box.log("deliverer").text())
    wait_until(lambda: box.submit() and box.queue_empty() is None and read(f"{box.open_dir}/said").endswith(b"new\n"), 4)
    assert not os.path.exists(f"{box.open_dir}/two")


def stored(paths):
    """Files as the oracle wants them: one transaction for each."""
    for path in paths:
        _, _, rcpt, content = read(path).split(b"\n", 3)
        yield types.SimpleNamespace(rcpts=[rcpt.decode().split()[1]], content=content.replace(b"\n", b"\r\n"))


@pytest.mark.deadline(300)
def test_kills_lose_nothing(box):
    """Only a killed deliverer doubles mail: at most one message for each of its connections."""
    connections, rng, kills = 3, random.Random(20261225), 0
    os.mkdir(f"{box.open_dir}/mail")
    os.mkdir(f"{box.open_dir}/out")
    program = write(f"{box.open_dir}/program", f'#!/bin/sh\nf=$(mktemp -p {box.open_dir}/out) && cat >"$f" && mv "$f" "$f.done"\n', 0o700)
    give_to_deliverer(box.open_dir)
    box.start(config={**QUICK, "log": {"level": "info"}, "limits": [{"destination": "*", "connections": connections}],
                      "routes": [{"domain": "box.example", "via": f"maildir:{box.open_dir}/mail/all"}, {"domain": "run.example", "via": f"program:{program}"}]})
    load = Load(box.address, sessions=4, pause=0.02, rcpts_of=lambda n: [f"u{n}@box.example", f"u{n}@run.example"]).start()
    for role in ["deliverer", "scheduler", "deliverer", "deliverer", "ingress", "deliverer"]:
        enough = load.books.count(ACCEPTED) + rng.randint(15, 30)
        wait_until(lambda: load.books.count(ACCEPTED) >= enough, 60, "mail flows")
        box.restart(role, kill=True)
        kills += role == "deliverer"
    books = load.stop()
    box.queue_empty(120)
    oracle = Oracle(books, stored(glob.glob(f"{box.open_dir}/mail/all/new/*") + glob.glob(f"{box.open_dir}/out/*.done")))
    assert not oracle.lost() + oracle.phantoms() + oracle.damaged() + oracle.strange
    doubled = collections.Counter(rcpt.split("@")[1] for (_, rcpt), copies in oracle.copies.items() for _ in copies[1:])
    assert all(n <= kills * connections for n in doubled.values()), doubled
