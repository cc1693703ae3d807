"""Postfix's commands beside Debian's own, and check_mailq as an unprivileged user."""
import os
import shutil
import subprocess
import time
from pathlib import Path

import pytest
from harness.box import Box, program, sanitizer_env
from harness.cli import Cli, supervised
from harness.ports import free_port
from harness.postfix_queue import OldServer, by_name, import_listener
from harness.sendmail import Family
from harness.smtp import Smtp, mail
from harness.wait import wait_until

pytestmark = [pytest.mark.machine_time,
              pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("postfix"), reason="needs root and Postfix")]
FILES = {
    "table": "# comment\nAnn@Example.com  Value One\nlong a,\n b\nann@example.com second\n",
    "aliases": "root: ann, bob\nPostmaster:  root\n",
    "networks": "192.0.2.0/24 REJECT go away\n",
    "patterns": "/^(.*)@old$/ $1@new\n",
}


@pytest.fixture(scope="module")
def ours():
    b = Box("postfix_commands")
    b.door = ("127.0.0.1", free_port())
    Path(b.dir, "aliases").write_text("root: a@dest.example\nroot: b@dest.example\n")
    b.overrides = {
        "ingress": {**import_listener(b, address=f"127.0.0.1:{b.door[1]}", trusted_networks=["127.0.0.1/32"]),
                    "own_recipients": ["aliases"]},
        "queue": {"retry": ["1h"]},
        "tables": [{"name": "aliases", "type": "text", "file": f"{b.dir}/aliases"}],
        "rewrite": {"aliases": ["aliases"]},
    }
    try:
        b.start()
        yield Family(b)
    finally:
        b.close()


@pytest.fixture(scope="module")
def old(ours):
    with OldServer(ours.box.new_sink(host=ours.box.host(), rules={"rcpt": by_name})) as p:
        p.id = p.send(
            "done@dest.example", ("open@dest.example", "NOTIFY=DELAY"), body="x" * 5000 + "\r\nName: value\r\n"
        )
        p.settle()
        p.stop()
        yield p


def test_postmap_and_postalias(ours, old, tmp_path):
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    keys = "long\nnone\nANN@example.com\nroot\n"
    for line in (
        "postmap btree:~table", "postmap ~table", "postmap ~missing", "postmap", "postmap what:~table",
        "postmap regexp:~patterns",
        "postmap -q ANN@example.com hash:~table", "postmap -q none ~table", "postmap -q - ~table", "postmap -s ~table",
        "postmap -q x ~missing", "postmap -q 192.0.2.7 ~table cidr:~networks", "postmap -q Joe@old regexp:~patterns",
        "postmap -q x static:y",
        "postalias ~aliases", "postalias -q postmaster hash:~aliases", "postalias -q - ~aliases",
        "postalias -q none ~aliases",
    ):  # fmt: skip
        name, *args = line.replace("~", f"{tmp_path}/").split()
        real = subprocess.run(
            [f"/usr/sbin/{name}", "-c", old.conf, *args], input=keys, capture_output=True, text=True, check=False
        )
        r = ours.run(name, "-c", old.conf, *args, text=keys)
        assert (r.returncode, sorted(r.out.splitlines())) == (real.returncode, sorted(real.stdout.splitlines())), (
            line,
            r.err,
        )
    for kind in ("cdb", "lmdb"):
        table = f"{kind}:{tmp_path}/table"
        assert "table:5" in ours.run("postmap", table).err
        assert (
            old.run("postmap", "-q", "ann@example.com", table)
            == ours.ok("postmap", "-q", "ann@example.com", table)
            == "Value One\n"
        )
    assert ours.ok("postalias", "-q", "root", "aliases") == "a@dest.example\n"  # in the working directory
    r = ours.run("newaliases")
    assert r.returncode == 0 and "aliases:2" in r.err


def test_postcat(ours, old):
    for options in ((), ("-e",), ("-h",), ("-b",), ("-bh",)):
        assert ours.ok("postcat", *options, old.file(old.id)) == old.run("postcat", *options, old.file(old.id))
    content = old.run("postcat", "-bhq", old.id)
    Cli(ours.box).ok("migrate", "queue", old.spool)
    (m,) = ours.box.messages(recipient="open@dest.example")
    assert ours.ok("postcat", "-bhq", m["id"]).endswith(content)
    assert {"sender: s@src.example", "recipient: open@dest.example"} <= set(
        ours.ok("postcat", "-q", m["id"]).splitlines()
    )
    ours.ok("postfix", "flush")
    ours.box.queue_empty()
    assert ours.run("postcat", "-q", m["id"]).returncode == ours.run("postcat", ours.box.config_path).returncode == 1


def test_qshape(ours, old):
    with Smtp(ours.box.door) as c:
        for i, minutes in enumerate((0, 22, 22, 100, 700, 3000)):
            rcpts = [f"r{k}@{'d' * 9 * (k + 1)}.Big.example" for k in range(i + 1)]
            params = f" XIMPORT=hold:test,arrival:{int(time.time() - minutes * 60) * 1000}"
            c.message("s@src.example" if i else "", rcpts, mail(), params=params)
    calls = [line.split() for line in ("hold", "-s hold", "-p hold active", "-l -b 4 -t 60 -w 100 hold", "")]
    printed = [ours.ok("qshape", *args) for args in calls]
    Cli(ours.box).ok("queue", "export", old.spool, "--state", "held", "--yes")
    assert printed == [old.run("qshape", *args) for args in calls] and "TOTAL 21" in printed[0]
    assert ours.run("qshape", "defered").returncode == 1


def test_postfix(ours, old, tmp_path):
    ours.ok("postfix", "-c", old.conf, "status")
    assert ours.ok("postfix", "check") == ""
    ours.box.write_config({"ingress": {"banner": "reloaded"}})
    ours.ok("postfix", "reload")
    with Smtp(ours.box.address) as c:
        assert "reloaded" in c.greeting.text
    (tmp_path / "stopped").write_text(f"data_dir: {ours.box.dir}/other\n")
    (tmp_path / "wrong").write_text("queue: {lifetime: soon}\n")
    for file, verb in (
        ("stopped", "status"),
        ("stopped", "reload"),
        ("stopped", "flush"),
        ("wrong", "check"),
        ("stopped", "start"),
    ):
        assert ours.run("postfix", "-c", tmp_path / file, verb).returncode == 1


def test_sendmail_bounces_only_the_unknown_recipient(ours):
    ours.ok("sendmail", "-f", "cron@src.example", "unknown@ours.example", "good@dest.example", text="Subject: x\n\nx\n")
    ours.box.sink.one("good@dest.example")
    bounce = ours.box.sink.one("cron@src.example").content
    assert b"rfc822; unknown@ours.example" in bounce and b"rfc822; good@" not in bounce
    assert ours.run("sendmail", "unknown@ours.example", text="x\n").returncode == 67


def test_check_mailq_as_its_own_user(box):
    def run_as(user, command):
        script = (f"mount -t tmpfs none /var/spool && ln -s {box.dir}/spool /var/spool/postrider && "
                  f"mount --bind {program('postrider')} /usr/bin/mailq && "
                  f"exec setpriv --reuid {user} --regid {user} --clear-groups {command}")
        return subprocess.run(["unshare", "-m", "sh", "-c", script], capture_output=True, text=True,
                              env=sanitizer_env(box.dir, "mailq"), timeout=120, check=False)

    check, postrider = "/usr/lib/nagios/plugins/check_mailq -M postfix -w 2 -c 5 -t 100", program("postrider")
    box.overrides = {"sendmail": {"spool": f"{box.dir}/spool", "mailq_users": ["man"]}, "queue": {"retry": ["1h"]}}
    box.sink.down()
    os.chmod(box.dir, 0o755)
    run = supervised(box)
    try:
        wait_until(
            lambda: "queue is empty" in run_as("games", check).stdout, 60, lambda: run_as("games", check), poll=0.5
        )
        wait_until(lambda: Cli(box).run("status").returncode == 0, 60, poll=0.5)
        wait_until(lambda: box.admin("ingress").status_of("/readyz") == 200, 60)
        for _ in range(3):
            box.submit("private@dest.example")
        wait_until(lambda: "WARNING: postfix mailq is 3" in run_as("games", check).stdout, 30, poll=0.5)
        assert "private@" not in run_as("games", "/usr/bin/mailq").stdout
        assert run_as("games", f"{postrider} postqueue -j").returncode == 77
        assert run_as("man", "/usr/bin/mailq").stdout.count("private@") == 3
        assert run_as("man", f"{postrider} postsuper -c {box.config_path} -d ALL").returncode != 0
        assert len(box.messages()) == 3
    finally:
        run.terminate()
        assert run.wait(60) == 0
    assert run_as("games", check).returncode == 2
