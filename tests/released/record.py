#!/usr/bin/python3
"""Records what a release leaves behind, into the folder VERSION beside this file.

  record.py VERSION cluster     a stopped cluster of three nodes with waiting mail
  record.py VERSION interface   promises.txt; run it in a checkout of that release, whose sources name the log events

POSTRIDER_BIN names the release's programs, which build.sh builds. tests/e2e/harness/released.py describes the files.
"""

import argparse
import contextlib
import datetime
import hashlib
import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

from harness import clock, released, wait
from harness.backups import in_directory
from harness.box import Box
from harness.cli import Cli
from harness.cluster import Cluster
from harness.contents import Mailing
from harness.customers import Customers
from harness.smtp import mail
from harness.wait import wait_until

QUEUE = {"shards": 3, "lifetime": "100d", "bounce_lifetime": "100d", "delay_warning": 0, "retry": ["30d"]}
LISTS = ["queue list", "overrides", "suspensions", "suppress list"]
CUSTOMER_LISTS = ["tenant list", "domain list", "credential list"]


def settings(written_for):
    def source(n, name, days_ago, days):
        start = str(clock.today() - datetime.timedelta(days=days_ago))
        return {"name": name, "ipv4": f"127.0.9.{n}", "warmup": {"start": start, "days": days}}

    return {
        "written_for": written_for,
        "admin": {
            "tokens": [{"name": "cluster", "role": "admin", "content": True, "token": "a-test-token-of-no-value"}]
        },
        "queue": QUEUE,
        "suppression": {"enabled": True},
        "sources": [
            {"name": "plain", "ipv4": "127.0.9.1"},
            source(2, "young", 2, [10, 20, 40, 80, 160]),
            source(3, "old", 30, [10, 20]),
        ],
        "pools": [
            {"name": "default", "sources": ["plain"]},
            *({"name": name, "sources": [name], "senders": [f"{name}.example"]} for name in ("young", "old")),
        ],
    }


def submit(c, tenant, to, body="hello\r\n"):
    sender = f"ann@{tenant}.example"
    return c.submit(to, mail(body=body, sender=sender, extra=f"X-Tenant: {tenant}\r\n"), sender)


def queue_mail(c, cli):
    """Delivered, deferred, half delivered, held and suspended mail. Some of it is compressed, or in several chunks."""
    c.sink.rules["rcpt"] = lambda _, to: "450 4.2.1 mailbox busy" if to.startswith("busy") else None
    cli.ok("dest", "suspend", "closed.example", "--for", "30d", "--reason", "maintenance")
    cli.ok("dest", "set", "dest.example", "--connections", "2", "--for", "30d")
    cli.ok("tenant", "suspend", "unpaid", "--for", "30d")
    cli.ok("suppress", "add", "left@dest.example", "--reason", "asked by phone")
    cli.ok("suppress", "add", "left-news@dest.example", "--tenant", "news")
    for i in range(3):
        for name in ("young", "old"):
            submit(c, name, f"{name}{i}@dest.example")
        submit(c, "news", [f"busy{i}@dest.example", f"reached{i}@dest.example"])
        submit(c, "news", f"reader{i}@closed.example")
        submit(c, "unpaid", f"unpaid{i}@dest.example")
    submit(c, "news", "busy-large@dest.example", "".join(f"line {i % 100} of a report\r\n" for i in range(15000)))
    letters = Mailing("busy-letter")
    letters.send(c, 6)
    return list(letters.ids.values())[:3]


def add_customers(c, cli, keeps_deleted):
    """A tenant whose mail must leave signed, and a deleted one whose mail and suppressions an upgrade must keep."""
    api = Customers(c)
    api.add_tenant("shop")
    api.verified_domain("shop", "shop.example")
    wait_until(lambda: submit(c, "shop", "busy-shop@dest.example"), 60)
    if keeps_deleted:
        submit(c, "former", "busy-former@dest.example")  # unsigned: a domain's keys are deleted with its tenant
        api.add_tenant("former")
        cli.ok("suppress", "add", "left-former@dest.example", "--tenant", "former")
        api.delete("tenants", "former", cascade="true")
    wait_for_attempts(c)


def wait_for_attempts(c):
    def has_settled(m):
        to = m["recipients"][0]["address"]
        return m["attempts"] > 0 and m["state"] != "active" or to.startswith(("reader", "unpaid"))

    wait_until(lambda: all(map(has_settled, c.messages())), 120, c.messages)


def pack(c, archive):
    """Without the logs of RocksDB, which are large and have the names of directories."""
    names = [f"{n}/data" for n in c.nodes] + ["data"]
    names += sorted(n for n in os.listdir(c.dir) if n.startswith("keys-") or n in ("storage", "recovery.key"))
    options = ["--sparse", "--hole-detection=raw", "--sort=name", "--owner=0", "--group=0", "--numeric-owner"]
    options += ["--exclude=db-*/LOG*", "--exclude=maildrop"]
    subprocess.run(
        ["tar", "-C", c.dir, *options, "-cJf", archive, *names], check=True, env={**os.environ, "XZ_OPT": "-9"}
    )


def record_cluster(folder, has_written_for):
    version = tuple(int(n) for n in folder.name.split("."))
    written_for = folder.name if has_written_for and (0, 4) <= version < (0, 7) else None
    with contextlib.closing(Cluster("recorded", keys=True)) as c:
        cli, config = Cli(c), settings(written_for)
        if not has_written_for:  # its backups were not fenced, which must not pause it later
            config["backup"] = in_directory(c.dir)
        # The addresses are stored. No test listens on these, so a node that tries them later disturbs nobody.
        for n, node in enumerate(c.listed, 1):
            for port, key in enumerate(("address", "bulk_address", "peer_address"), 7101):
                node[key] = f"tcp://127.0.71.{n}:{port}"
            node["admin"] = f"127.0.0.1:{7110 + n}"
        for role in ("ingress", "deliverer"):
            c.allow(c.new_key(role, "edge", "roles"))
        c.dns.mx("closed.example", (10, "mx.dest.example"))
        c.overrides = config
        c.start()
        wait_until(lambda: cli.run("suppress", "list").returncode == 0, 60, "the cluster has its feature level")
        held = queue_mail(c, cli)
        wait_for_attempts(c)
        cli.ok("msg", "hold", *held)
        if version >= (0, 3):
            add_customers(c, cli, keeps_deleted=version < (0, 4) or not has_written_for)
        if "backup" in config:
            cli.ok("backup", "now")
        lists = LISTS + (CUSTOMER_LISTS if version >= (0, 3) else [])
        answers = {command: released.sorted_lines(cli, command) for command in lists}
        contents = {m["id"]: released.content_in(c, m["id"]) for m in answers["queue list"]}
        record = {
            "settings": config,
            "keys": {node["name"]: node["key"] for node in c.listed},
            "warmup_days": released.warmup_days(c),
            "contents": {i: [len(content), hashlib.sha256(content).hexdigest()] for i, content in contents.items()},
            "answers": answers,
        }
        c.wait_equal()
        c.stop()
        name = "cluster" if has_written_for else "cluster-without-written-for"
        pack(c, folder / f"{name}.tar.xz")
        (folder / f"{name}.json").write_text(as_text(record).replace(c.dir, released.DIRECTORY) + "\n")


def as_text(value, depth=0):
    """JSON with a line for each setting, message and entry."""
    indent = " " * depth
    if isinstance(value, dict) and value and depth < 2:
        lines = (f"{indent} {json.dumps(key)}: {as_text(x, depth + 1)}" for key, x in value.items())
        return "{\n" + ",\n".join(lines) + f"\n{indent}}}"
    if isinstance(value, list) and value and isinstance(value[0], dict):
        return "[\n" + ",\n".join(f"{indent} {json.dumps(x)}" for x in value) + f"\n{indent}]"
    return json.dumps(value)


def record_interface(folder):
    clock.install()
    wait.advancing = True
    with contextlib.closing(Box("recorded")) as box:
        (folder / "promises.txt").write_text("".join(f"{line}\n" for line in sorted(released.interfaces(box))))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("version")
    parser.add_argument("what", choices=["cluster", "interface"])
    parser.add_argument(
        "--without-written-for", action="store_true", help="up to 0.6.0, such a cluster ran with the defaults of 0.1.0"
    )
    args = parser.parse_args()
    folder = released.FOLDER / args.version
    folder.mkdir(exist_ok=True)
    if args.what == "cluster":
        record_cluster(folder, not args.without_written_for)
    else:
        record_interface(folder)


if __name__ == "__main__":
    main()
