"""Local mail as a converted Postfix has it: aliases apply on delivery, and each user is a destination."""

import contextlib
import fcntl
import mailbox
import subprocess

import pytest

from harness.accounts import DAEMONS, LocalBox, needs_accounts
from harness.cli import Cli
from harness.init_settings import NO_RETURN_PATHS
from harness.wait import wait_until

pytestmark = needs_accounts
HANGING = [f"slow{i}" for i in range(12)]
ALIASES = ["sales: ann, team", "team: ann, bob, far@dest.example", "moved: ann", "ring: round", "round: ring"]
ALIASES += ["list: own@ours.example, own@also.example", "owner-list: ann", "own: own, kept@dest.example"]
# Users that are not in /etc/passwd come from a directory, which is down while the file exists.
DIRECTORY = """#include <errno.h>
#include <nss.h>
#include <unistd.h>
int _nss_away_getpwnam_r(const char *n, void *p, char *b, unsigned long size, int *error)
{ int down = access(FLAG, F_OK) == 0; *error = ENOENT; return down ? NSS_STATUS_UNAVAIL : NSS_STATUS_NOTFOUND; }
"""


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(LocalBox("local_users", ["ann", "bob", "eve", "own", *HANGING])) as b:
        a = b.accounts
        source = a.write("away.c", DIRECTORY)
        subprocess.run(
            ["cc", "-shared", "-fPIC", f'-DFLAG="{b.dir}/down"', "-o", f"{b.dir}/libnss_away.so.2", source], check=True
        )
        a.mounts["/etc/nsswitch.conf"] = a.write("nsswitch.conf", "passwd: files away\ngroup: files\nhosts: files\n")
        b.enclose()
        b.agent.argv = ["env", f"LD_LIBRARY_PATH={b.dir}", *b.agent.argv]
        moved = f"moved@ours.example [{b.sink.host}]:{b.sink.port}"
        b.start(
            config={
                **NO_RETURN_PATHS,
                "queue": {"retry": ["1h"]},
                "limits": [{"destination": "*", "rate": "10/min"}],
                "ingress": {"own_domains": ["ours.example", "also.example"]},
                "sendmail": {"spool": str(a.folder("maildrop", DAEMONS, 0o3733))},
                "tables": [{"name": "aliases", "entries": ALIASES}, {"name": "ways", "entries": [moved]}],
                "rewrite": {"origin": "ours.example"},
                "routing": {"recipient_tables": ["ways"]},
                "routes": [{"domain": domain, "via": "local"} for domain in ("ours.example", "also.example")],
                "local": {"aliases": ["aliases"]},
            }
        )
        b.start_agent()
        yield b


def copies(site, name):
    path = site.accounts.spool / name
    return len(mailbox.mbox(path)) if path.exists() else 0


def diagnostic(site, address):
    return wait_until(
        lambda: "".join(r["diagnostic"] for m in site.messages(recipient=address) for r in m["recipients"])
    )


def test_aliases_apply_once_and_only_to_local_mail(site):
    site.submit(["sales@ours.example", "moved@ours.example", "sales@dest.example"])
    site.queue_empty()
    assert [copies(site, name) for name in ("ann", "bob")] == [1, 1]
    assert sorted(to for t in site.sink.all() for to in t.rcpts) == [
        "far@dest.example",
        "moved@ours.example",
        "sales@dest.example",
    ]


def test_a_list_with_an_owner_expands_a_members_alias_once(site):
    site.submit("list@ours.example")
    site.queue_empty()
    assert copies(site, "own") == 1
    assert [t.sender for t in site.sink.all() if "kept@dest.example" in t.rcpts] == ["owner-list@ours.example"]


def test_explain_shows_the_alias_that_applies(site):
    assert "sales: ann, team" in Cli(site).run("explain", "--to", "Sales@ours.example").stdout
    assert "moved: ann" not in Cli(site).run("explain", "--to", "moved@ours.example").stdout


def test_a_loop_of_aliases_waits(site):
    id_ = site.submit("ring@ours.example")
    assert "loop" in diagnostic(site, "ring@ours.example")
    Cli(site).ok("msg", "delete", id_)


def test_the_check_reads_the_aliases(site):
    path = site.accounts.write(
        "wrong.yaml", "tables: [{name: a, entries: ['x: a@b@', 'y: |true']}]\nlocal: {aliases: [a]}\n"
    )
    r = Cli(site).run("config", "check", str(path), config=False)
    assert r.returncode == 1 and "entries:1" in r.stdout + r.stderr and "entries:2" not in r.stdout + r.stderr


def test_hanging_users_delay_only_their_own_mail(site):
    with open(site.accounts.write("gate", ""), "rb") as gate:
        fcntl.flock(gate, fcntl.LOCK_EX)
        for name in HANGING:
            site.accounts.write(f"home/{name}/.forward", f'"|flock -s {site.dir}/gate cat >>$HOME/got"\n', name)
        for _ in range(5):
            site.submit([f"{name}@ours.example" for name in [*HANGING, "eve"]])
        wait_until(lambda: copies(site, "eve") == 5)
    site.queue_empty()  # a failed attempt would wait for an hour
    assert {(site.accounts.home(name) / "got").read_text().count("Delivered-To:") for name in HANGING} == {5}


def test_mail_waits_while_the_directory_is_down(site):
    flag = site.accounts.write("down", "")
    id_ = site.submit("ghost@ours.example", sender="asker@src.example")
    assert "4.3.0" in diagnostic(site, "ghost@ours.example")
    flag.unlink()
    Cli(site).ok("msg", "retry", id_)
    assert b"Status: 5.1.1" in site.sink.one("asker@src.example").content
