"""migrate queue, the import listener and queue export, with a real Postfix."""
import email.utils
import errno
import fcntl
import glob
import json
import os
import random
import shutil
import socket
import subprocess
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import pytest
from harness.box import Box, program, sanitizer_env
from harness.cli import Cli
from harness.cluster import Cluster
from harness.customers import Customers
from harness.milter import ACCEPT, Milter, add_header, z
from harness.ports import free_port
from harness.postfix_queue import OldServer, by_name, import_listener
from harness.sink import Hang
from harness.smtp import Smtp, mail
from harness.wait import wait_until

pytestmark = [pytest.mark.machine_time,
              pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("postfix"), reason="needs root and Postfix")]
DAY = 86400
BODY = ".dot\r\n..\r\nGrüße\r\n" + "".join(f"{i:070}\r\n" for i in range(9000))


def listens(address):
    with socket.socket() as s:
        return s.connect_ex(address) == 0


@pytest.fixture(scope="module")
def new():
    b = Box("move_queue")
    b.filter, b.drain = b.new_sink(host=b.host()), ("127.0.0.1", free_port())
    b.dns.mx("busy.example", (10, "mx.busy.example", b.new_sink(host=b.host(), rules={"rcpt": by_name}).host))
    drain = {
        "name": "drain",
        "kind": "import",
        "address": f"127.0.0.1:{b.drain[1]}",
        "trusted_networks": ["127.0.0.9/32"],
    }
    virtual = ["self@dest.example self@dest.example, again@dest.example", "boss@dest.example chief@dest.example"]
    b.overrides = {
        "queue": {"retry": ["1h"], "delay_warning": "1h", "lifetime": "5d"},
        "suppression": {"enabled": True},
        "tables": [{"name": "virtual", "entries": virtual}, {"name": "aliases", "entries": ["root boss@dest.example"]}],
        "rewrite": {"virtual_aliases": ["virtual"], "aliases": ["aliases"]},
        "routes": [{"domain": "filter:scan", "via": f"[{b.filter.host}]:{b.filter.port}"}],
    }
    try:
        b.start()
        b.overrides["ingress"] = import_listener(b, drain)
        b.write_config()
        Cli(b).ok("config", "apply")  # the listeners come by a reload, as in the manual
        wait_until(lambda: os.path.exists(f"{b.dir}/import") and listens(b.drain), 10)
        yield b
    finally:
        b.close()


def fill(old, new):
    old.send(
        "done@dest.example",
        ("dsn@dest.example", "NOTIFY=SUCCESS,DELAY ORCPT=rfc822;first@x.example"),
        params="RET=HDRS ENVID=a+2Bb",
    )
    old.send("large@dest.example", '"a b"@dest.example', body=BODY)
    old.send("held@dest.example", subject="hold")
    old.send("r1@dest.example", "r2@dest.example", subject="REDIRECT target@dest.example")
    old.send("scanned@dest.example", subject=f"FILTER retry:[{new.filter.host}]:{new.filter.port}")
    old.send("self@dest.example", "root@ours.example")
    old.send("v1@dest.example", "v2@dest.example", sender="list@src.example", params="XVERP")
    old.send(*(f"many{i}@dest.example" for i in range(520)), subject="hold")
    names = ("expired", "cut", "locked", "requeued", "warned")
    ids = {name: old.send(f"{name}@dest.example", sender=f"{name}@src.example") for name in names}
    ids["filter"] = old.send("unscanned@dest.example", subject="FILTER retry:[127.0.0.1]:1")
    old.settle()

    def warned():
        old.run("postqueue", "-f")
        return f"{ids['warned']}: sender delay notification" in old.log()

    wait_until(warned, 60, poll=1)
    old.settle()
    stuck = old.send("unknown@dest.example", "stuck@slow.example", sender="owed@src.example")
    wait_until(lambda: "done_recipient" in old.run("postcat", "-eq", stuck))
    return ids


@pytest.fixture(scope="module")
def moved(new):
    """One of each kind of message, imported; `queued` is the queue before its flush."""
    cli, sink = Cli(new), new.new_sink(host=new.host(), rules={"rcpt": by_name})
    slow = new.new_sink(host=new.host(), rules={"rcpt": Hang()})
    milter = Milter(
        answers={"E": [add_header("X-Milter", "seen"), b"m\0\0\0\1" + z("To", "changed@dest.example"), ACCEPT]}
    )
    extra = (
        f"transport_maps = inline:{{slow.example=smtp:[{slow.host}]:{slow.port}}}\n"
        f"smtpd_milters = inet:{milter.address.removeprefix('inet:')}\n"
        "delay_warning_time = 1s\nvirtual_alias_maps = inline:{{self@dest.example=self@dest.example, "
        "again@dest.example}}\n"
    )
    with OldServer(sink, extra) as old:
        m = SimpleNamespace(old=old, began=time.time(), ids=fill(old, new))
        m.running = cli.run("migrate", "queue", old.spool)
        old.stop()
        milter.close()
        m.ended = time.time()
        old.run("postsuper", "-e", m.ids["expired"])
        old.run("postsuper", "-r", m.ids["requeued"])
        old.run("sendmail", "-t", "-f", "cron", text="To: dropped@dest.example\nBcc: boss@dest.example\n\nfrom cron\n")
        old.run("sendmail", "-bv", "probe@dest.example")
        os.truncate(old.file(m.ids["cut"]), 400)
        Path(old.spool, "incoming", "0123456789").write_bytes(b"C")
        before = old.files("")
        m.dry = json.loads(cli.run("migrate", "queue", old.spool, "--dry-run", "-o", "json").stdout)
        assert old.files("") == before and not new.messages()
        with open(old.file(m.ids["locked"]), "rb") as f:
            fcntl.flock(f, fcntl.LOCK_SH)
            m.result = cli.run("migrate", "queue", old.spool, "-o", "json")
        m.queued = {r["address"]: q for q in new.messages() for r in q["recipients"]}
        cli.ok("queue", "flush")
        wait_until(lambda: all(q["state"] == "held" for q in new.messages()), 60, lambda: str(new.messages())[:3000])
        yield m


def bounces(box, rcpt):
    return [t.content for t in box.sink.all(rcpt) if b"Action: failed" in t.content]


def test_refused_while_postfix_runs(moved):
    assert moved.running.returncode == 4 and "Postfix is running" in moved.running.stderr


def test_a_bad_file_costs_one_file(new, moved):
    result = json.loads(moved.result.stdout)
    left = {os.path.basename(x["name"]): x["reason"] for x in result["left"]}
    assert moved.result.returncode == 7 and len(left) == 3, left
    for name, word in (("cut", "damaged"), ("locked", "locked"), ("filter", "content filter")):
        assert word in left[moved.ids[name]] and moved.old.file(moved.ids[name])
    assert result["skipped"] == 2 and not new.sink.all("probe@dest.example")
    assert moved.dry["messages"] == result["messages"] + 1
    assert "Messages imported:" in Cli(new).run("migrate", "queue", moved.old.spool).stdout
    Cli(new).ok("queue", "flush")
    new.sink.one("locked@dest.example")


def test_envelope_and_times(new, moved):
    q, t = moved.queued["dsn@dest.example"], new.sink.one("dsn@dest.example")
    assert moved.began <= q["arrival_ms"] / 1000 + 0.5 <= moved.ended
    assert q["expiry_ms"] - q["arrival_ms"] == pytest.approx(5000 * DAY, abs=5000)
    assert q["due_ms"] / 1000 > moved.began + 2900 and q["helo"] == "client.example" and q["submitted"]
    assert t.rcpts == ["dsn@dest.example"] and (t.sender_params["RET"], t.sender_params["ENVID"]) == ("HDRS", "a+2Bb")
    assert t.rcpt_params == [{"NOTIFY": "SUCCESS,DELAY", "ORCPT": "rfc822;first@x.example"}]
    assert moved.queued["warned@dest.example"]["delay_warned"] and not moved.queued["held@dest.example"]["delay_warned"]
    assert {moved.queued[f"many{i}@dest.example"]["state"] for i in range(520)} == {"held"}
    assert new.sink.one("v2@dest.example").sender == "list+v2=dest.example@src.example"


def test_content_after_a_milter(new, moved):
    t = new.sink.one("large@dest.example")
    assert t.body == BODY.encode() and b"X-Milter: seen" in t.header and b"To: changed@" in t.header
    assert '"a b"@dest.example' in t.rcpts


def test_redirect_filter_and_aliases(new, moved):
    assert new.sink.one("target@dest.example").rcpts == ["target@dest.example"]
    new.filter.one("scanned@dest.example")
    assert not new.sink.all("scanned@dest.example")
    assert sorted(new.sink.one("again@dest.example").rcpts) == [
        "again@dest.example",
        "chief@dest.example",
        "self@dest.example",
    ]


def test_maildrop(new, moved):
    t = new.sink.one("dropped@dest.example")
    assert t.sender == "cron@ours.example" and "chief@dest.example" in t.rcpts
    assert b"Bcc" not in t.header and b"Message-ID" in t.header and t.body == b"from cron\r\n"
    new.sink.one("requeued@dest.example")


def test_pending_reports(new, moved):
    (owed,) = [b for b in bounces(new, "owed@src.example") if b"rfc822; unknown@dest.example" in b]
    assert b"550 5.1.1 no such user" in owed and len(bounces(new, "expired@src.example")) == 1
    assert not new.sink.all("unknown@dest.example") and not new.sink.all("expired@dest.example")


# ---- the listener


def test_the_listener_is_closed_to_others(new):
    with Smtp(new.drain, greet=False) as c:  # from ingress.trusted_networks
        assert c.reply() == 554
    with new.smtp() as c:
        c.expect("MAIL FROM:<s@src.example> XIMPORT=arrival:1", 555)
    with Smtp(new.drain, source="127.0.0.9") as c:
        for value in ("key:12", "arrival:x", "hold:%0A", "what"):
            c.expect(f"MAIL FROM:<s@src.example> XIMPORT={value}", 501)
    os.chmod(new.dir, 0o755)
    connect = (f"import os, socket; os.stat('{new.dir}/import'); "
               f"print(socket.socket(socket.AF_UNIX).connect_ex('{new.dir}/import'))")
    assert (
        int(subprocess.check_output([sys.executable, "-c", connect], user="games", group="games", extra_groups=[]))
        == errno.EACCES
    )
    Path(new.dir, "open.yaml").write_text(
        "ingress:\n  listeners: [{name: x, kind: import, address: '127.0.0.1:2526'}]\n"
    )
    r = Cli(new).run("config", "check", "open.yaml", config=False)
    assert r.returncode == 1 and "must name the hosts" in r.stdout + r.stderr
    Cli(new).ok("config", "check")


def test_drain_by_smtp(new):
    def aged(days):
        return f"Received: by old.example;\r\n\t{email.utils.formatdate(time.time() - days * DAY)} (UTC)\r\n"

    with Smtp(new.drain, source="127.0.0.9") as c:
        c.message("s@src.example", ["drained@busy.example"], mail(extra=aged(2) + aged(4) + "X-Tenant: shop\r\n"))
        c.message("s@src.example", ["overdue@dest.example"], mail(extra=aged(9)))
    (q,) = new.messages(recipient="drained@busy.example")
    assert time.time() - q["arrival_ms"] / 1000 == pytest.approx(2 * DAY, abs=600)
    assert q["tenant"] == "default" and not q["submitted"]
    new.sink.one("overdue@dest.example")


def test_a_key_outlasts_its_message_and_a_restart(new):
    def hand_over():
        with Smtp(new.drain, source="127.0.0.9") as c:
            return c.message(
                "s@src.example", ["once@dest.example"], mail(body=BODY), params=f" XIMPORT=key:{'ab' * 16}"
            )

    first = hand_over()
    wait_until(lambda: not new.messages(recipient="once@dest.example"))
    new.restart("scheduler", kill=True)
    new.wait_ready()
    assert {hand_over() for _ in range(4)} == {first}


def test_suppressions_and_tenants_rules_apply(new):
    Cli(new).ok("suppress", "add", "complained@dest.example")
    customers = Customers(new)
    customers.add_tenant("acme")
    customers.verified_domain("acme", "acme.example")
    with Smtp(new.drain, source="127.0.0.9") as c:
        rcpts = ["complained@dest.example", "customer@dest.example"]
        c.message("s@acme.example", rcpts, mail(sender="s@acme.example"), params=" XIMPORT=submitted,tenant:acme")
        c.message("s@acme.example", ["forged@dest.example"], mail(sender="s@acme.example"))
    assert b"d=acme.example" in new.sink.one("customer@dest.example").header and not new.sink.all(rcpts[0])
    assert b"DKIM" not in new.sink.one("forged@dest.example").header


# ---- the way out


def start(box, *words):
    return subprocess.Popen(
        [program("postrider"), "-c", box.config_path, *words],
        env=sanitizer_env(box.dir, "postrider"),
        stdout=subprocess.DEVNULL,
    )


def kill_when(p, condition, poll=0.002):
    """True: it was still running."""
    try:
        wait_until(lambda: condition() or p.poll() is not None, 600, poll=poll)
    finally:
        p.kill()
    return p.wait() == -9


def test_export_and_round_trip(new):
    def queue():
        same = ("state", "tenant", "envid", "ret", "submitted", "helo")
        return {r["address"]: ([q[k] for k in same], pytest.approx(q["arrival_ms"], abs=30000))
                for q in new.messages(sender="out@src.example") for r in q["recipients"] if r["status"] == "pending"}

    cli, out, ours = Cli(new), os.path.join(new.dir, "exported"), ("--sender", "out@src.example")
    with Smtp(new.drain, source="127.0.0.9") as c:
        for i in range(30):
            params = (
                f" RET=HDRS ENVID=e{i} XIMPORT=arrival:{int(time.time() - DAY) * 1000},submitted,warned,tenant:shop"
            )
            rcpts = [f"out{i}@busy.example", f"done{i}@busy.example"]
            last = c.message("out@src.example", rcpts, mail(body=BODY if i == 0 else "x\r\n"), params=params)
    wait_until(lambda: len(queue()) == 30)
    cli.ok("msg", "hold", last)
    before = {address: (facts, arrival.expected) for address, (facts, arrival) in queue().items()}
    assert cli.run("queue", "export", out, *ours).returncode == 4
    assert cli.json("queue", "export", out, *ours, "--dry-run")["messages"] == 30 and not os.path.exists(out)
    for sign in ("postrider/exporting/*", "postrider/exporting/.new", "deferred/*"):
        kill_when(start(new, "queue", "export", out, *ours, "--yes"), lambda sign=sign: glob.glob(f"{out}/{sign}"))
    cli.ok("queue", "export", out, *ours, "--yes")
    assert not queue()
    assert cli.json("migrate", "queue", out)["messages"] == 30 and queue() == before

    sink = new.new_sink(host=new.host())
    with OldServer(sink) as old:
        assert cli.run("queue", "export", old.spool, *ours, "--yes").returncode == 4
        old.stop()
        r = cli.run("queue", "export", old.spool, *ours, "--yes")
        assert (r.returncode, "not in the queue" in r.stderr) == (0, False), r.stderr
        old.start()
        assert len(old.files("hold")) == 1
        old.run("postsuper", "-H", "ALL")
        old.run("postqueue", "-f")
        wait_until(lambda: len(sink.all()) >= 30 and not old.files("deferred", "incoming", "active"), 20, old.log)
        old.run("postsuper")
        assert "bogus" not in old.log()
    assert sorted(r for t in sink.all() for r in t.rcpts) == sorted(before)
    t = sink.one("out0@busy.example")
    assert t.body == BODY.encode() and (t.sender_params["ENVID"], t.sender_params["RET"]) == ("e0", "HDRS")


def test_suspended_mail_leaves_on_hold_and_known_mail_is_named(new):
    cli, real, copy = Cli(new), f"{new.dir}/real", f"{new.dir}/copy"
    cli.ok("tenant", "suspend", "abuser")
    new.submit("victim@dest.example", mail(extra="X-Tenant: abuser\r\n"), sender="abuser@src.example")
    cli.ok("queue", "export", real, "--sender", "abuser@src.example", "--yes")
    assert len(os.listdir(f"{real}/hold")) == 1
    shutil.copytree(real, copy)
    assert cli.json("migrate", "queue", copy)["messages"] == 1
    cli.ok("msg", "delete", "--sender", "abuser@src.example", "--yes")
    counts = cli.json("migrate", "queue", real)
    assert (counts["messages"], counts["known"]) == (0, 1) and not new.messages(sender="abuser@src.example")
    assert (
        cli.json("migrate", "queue", real, "--again")["messages"] == len(new.messages(sender="abuser@src.example")) == 1
    )


def test_requiretls_is_imported(new):
    def record(kind, text):
        return kind + bytes([len(text)]) + text.encode()

    envelope = (
        record(b"T", f"{int(time.time())} 0") + record(b"S", "boss@src.example") + record(b"R", "secret@dest.example")
    )
    content = record(b"N", "Subject: secret") + record(b"N", "")
    size = record(b"C", " ".join(f"{n:15}" for n in (len(content), 97 + len(envelope) + 2, 1, 0, len(content), 1 << 5)))
    file = Path(new.dir, "strict/incoming/A1B2C3D4E2")
    file.parent.mkdir(parents=True)
    file.write_bytes(size + envelope + record(b"M", "") + content + record(b"X", "") + record(b"E", ""))
    file.chmod(0o700)
    Cli(new).ok("migrate", "queue", f"{new.dir}/strict")
    wait_until(lambda: "5.7.30" in new.log("deliverer").text())
    assert not new.sink.all("secret@dest.example")


# ---- kills


def fill_many(old, n):
    def send(numbers):
        with old.smtp() as c:
            for i in numbers:
                rcpts = [f"open{i}@dest.example"] + [f"done{i}@dest.example"] * (i % 3 == 1)
                c.message(
                    "s@src.example",
                    rcpts,
                    mail(subject="hold" if i % 3 == 2 else "wait", body=BODY if i < 6 else "x\r\n"),
                )

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(send, (range(k, n, 8) for k in range(8))))
    old.settle(60 + n // 20)
    old.stop()


@pytest.mark.deadline(3600 if os.environ.get("POSTRIDER_SOAK") else 300)
def test_killed_ten_times():
    """With five nodes the home shards, which store the keys, are closed to other mail."""
    n = 50000 if os.environ.get("POSTRIDER_SOAK") else 450
    seed = int(os.environ.get("POSTRIDER_SEED", random.randrange(1 << 30)))
    print("seed", seed)
    rng, c = (
        random.Random(seed),
        Cluster("move_queue_kill", {"queue": {"shards": 3, "copies": 3}, "log": {"level": "warn"}}, size=5),
    )
    c.overrides["ingress"] = import_listener(c)
    try:
        cli, first = Cli(c), c.new_sink(host=c.host(), rules={"rcpt": by_name})
        with OldServer(first) as old:
            fill_many(old, n)
            assert len(first.all()) == len(range(1, n, 3))
            c.start()
            wait_until(lambda: all(s["life"] == "closed" for s in c.newest()["shards"] if s["home"]), 60, poll=0.5)
            done = os.path.join(old.spool, "postrider", "imported")
            os.makedirs(done)
            kills = 0
            for i in range(10):
                goal = len(os.listdir(done)) + rng.randint(1, n // 40)
                p = start(c, "migrate", "queue", old.spool, "--connections", "4")
                leader = c.wait_leaders()[0] if i == 4 else None
                if leader:
                    c.kill(leader)
                kills += kill_when(p, lambda goal=goal: len(os.listdir(done)) >= goal, poll=n / 200000)
                if leader:
                    c.run(leader)
            assert kills >= 5
            began = time.monotonic()
            print(
                cli.ok("migrate", "queue", old.spool, timeout=60 + n // 20),
                time.monotonic() - began,
                "s after",
                kills,
                "kills",
            )
            assert len(os.listdir(done)) == n and not old.files("deferred", "hold", "postrider/importing")
            c.wait_spread()
            cli.ok("queue", "flush")
            held = len(range(2, n, 3))
            wait_until(lambda: len(c.sink.all()) >= n - held, 60 + n // 20, poll=0.5)
            for name in os.listdir(done):  # as if the queue were restored from a backup, which changes the ids
                os.rename(f"{done}/{name}", f"{old.spool}/incoming/F{name.split('.')[0]}")
            assert cli.json("migrate", "queue", old.spool, timeout=60 + n // 20)["known"] == n
            assert len(c.sink.all()) == n - held
            cli.ok("msg", "release", "--all", "--yes", "--timeout", "5m", timeout=300)
            wait_until(lambda: len(c.sink.all()) >= n, 60 + n // 20, poll=0.5)
            c.queue_empty()
        assert Counter(r for t in c.sink.all() for r in t.rcpts) == Counter(f"open{i}@dest.example" for i in range(n))
        c.wait_equal()
    finally:
        c.close()
