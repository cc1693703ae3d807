"""SECURITY.md's table of what each role can reach, on the installed package in a fresh Debian, with the real units.
POSTRIDER_PACKAGE and POSTRIDER_OLD_PACKAGE name packages of this release and of 0.6.0 that are there already."""

import contextlib
import glob
import os
import shutil
import subprocess

import pytest
from harness import idle, reach, tls
from harness.box import ROLES, ROOT
from harness.machine import HOME, KEPT, Machine, lacks
from harness.manual import lines
from harness.wait import wait_until
from test_fresh_debian import (  # noqa: F401  (fixtures)
    add_sources,
    builder,
    configure,
    eventually,
    install_package,
    package,
    send,
)

pytestmark = [pytest.mark.soak, pytest.mark.deadline(3600), pytest.mark.skipif(bool(lacks()), reason=str(lacks()))]
ETC, DATA = "/etc/postrider", "/var/lib/postrider"
RELAY = "--relay [127.0.0.9]:587 --relay-login me"
NAMES = "--hostname mail.example.com --domain example.com --selector mail1 --listen 127.0.0.1:25 --yes"
FILES = {
    "The queue and the data directory": [DATA, f"{DATA}/queue", f"{DATA}/queue/identity"],
    "The master key and the backups' keys": [f"{DATA}/master-keys", f"{ETC}/recovery.key"],
    "Admin tokens, and the secrets of webhooks": [f"{ETC}/admin.token"],
    "DKIM keys and relay passwords": [f"{ETC}/mail1.example.com.pem", f"{ETC}/relay.password"],
    "Listeners' TLS keys, passwords and tokens": [f"{ETC}/tls/tls.key", f"{ETC}/tokens"],
    "The secrets of return paths and SRS": [f"{ETC}/feedback.secret"],
}


def descendants(pid):
    return [p for child in idle.children(pid) for p in (child, *descendants(child))]


def roles_of(m):
    found = {reach.program_of(pid)[:13]: pid for pid in descendants(int(m.init))}
    return {role: reach.Role(found[f"postrider-{role}"[:13]]) for role in ROLES}


def users(m):
    """Those that the daemons run as."""
    uids = {reach.status(role.pid)["Uid"][0] for role in roles_of(m).values()}
    return m.run(f"id -nu {' '.join(uids)}").stdout.split()


def set_up(m, folder):
    """With a certificate that certbot's hook has copied, a relay and backups."""
    os.makedirs(f"{m.root}/etc/letsencrypt/live/mail")
    for made, name in zip(tls.make(str(folder), "mail.example.com"), ("fullchain.pem", "privkey.pem"), strict=True):
        shutil.copy(made, f"{m.root}/etc/letsencrypt/live/mail/{name}")
    m.run("sudo RENEWED_LINEAGE=/etc/letsencrypt/live/mail postrider-certbot-hook")
    m.run(f"sudo postrider init --mailings {NAMES} {RELAY}", stdin="a password\n")
    m.run(lines("backup.md", "openssl rand")[0])
    m.run(f"sudo install -d -o postrider {DATA}/backups")
    configure(m, "\nadmin:\n", f"\nbackup: {{to: {DATA}/backups, key_file: {ETC}/recovery.key}}\nadmin:\n")


def holds_the_table(m):
    m.run("sudo postrider wait ready")
    said = m.run("sudo postrider doctor", check=False).stdout
    assert "the ingress runs as postrider-ingress" in said and "deliverer runs as postrider-deliverer" in said, said
    assert all(reach.rights(role.pid) in (0, 1 << 10) for role in roles_of(m).values())  # the attempts have none
    assert reach.observed(roles_of(m), FILES, f"{DATA}/run") == reach.documented()
    assert send(m, 25, "ann@example.net") == "250\n"
    assert "denied" not in m.run("sudo journalctl -u 'postrider*'").stdout


def test_a_new_installation(package, tmp_path):  # noqa: F811
    with contextlib.closing(Machine("mail")) as m:
        install_package(m, package)
        set_up(m, tmp_path)
        m.run("sudo systemctl enable --now postrider && sudo postrider wait ready")
        m.run("sudo postrider tenant add shop --domain shop.example")  # its DKIM key needs the master key
        eventually(m, f"sudo ls {DATA}", "master-keys")
        holds_the_table(m)
        m.run("sudo systemctl reload postrider && echo hello | /usr/sbin/sendmail bob@example.net")
        eventually(m, "sudo mailq", "bob@example.net")

        units = " ".join(f"postrider-{role}" for role in ROLES)
        m.run(f"sudo systemctl disable --now postrider && sudo systemctl enable --now {units}")
        holds_the_table(m)
        m.run(f"sudo systemctl reload {units}")
        for role in ROLES:
            eventually(m, f"sudo journalctl -u postrider-{role}", "config_reloaded")
        m.run(f"sudo systemctl stop {units}")
        assert m.run(f"systemctl show -P Result {units}").stdout.split() == ["success"] * 3


@pytest.fixture(scope="module")
def old_package(request):
    if os.environ.get("POSTRIDER_OLD_PACKAGE"):
        return os.environ["POSTRIDER_OLD_PACKAGE"]
    m = request.getfixturevalue("builder")
    sources = subprocess.run(["git", "archive", "--prefix=old/", "73991395"], cwd=ROOT, capture_output=True, check=True)
    subprocess.run(["tar", "-xC", m.root + HOME], input=sources.stdout, check=True)
    m.run(f"sudo chown -R reader: old && cd old && {lines('install.md', '--target package')[1]}")
    (made,) = glob.glob(f"{m.root}{HOME}/old/build/release/*.deb")
    return shutil.copy(made, KEPT)


def test_an_upgrade_from_0_6_0(old_package, package):  # noqa: F811
    """Of a file without written_for, whose roles ran as one user."""
    with contextlib.closing(Machine("mail")) as m:
        add_sources(m)
        for name, made in (("old", old_package), ("new", package)):
            shutil.copy(made, f"{m.root}/var/tmp/{name}.deb")
        m.install("sudo apt install /var/tmp/old.deb")
        m.run(f"sudo postrider init {NAMES} {RELAY}", stdin="a password\n")
        m.run(f"sudo sed -i /^written_for:/d {ETC}/postrider.yaml")
        m.run("sudo systemctl enable --now postrider && sudo postrider wait ready")
        assert users(m) == ["postrider"] and send(m, 25, "before@example.net") == "250\n"

        m.install("sudo apt install /var/tmp/new.deb")
        m.run("sudo postrider wait ready")
        wait_until(lambda: send(m, 25, "separated@example.net") == "250\n", 60, poll=0.5)
        assert len(users(m)) == 3
        keys = "DKIM keys and relay passwords"
        files = {row: FILES[row] for row in (keys, "The queue and the data directory")}
        assert reach.observed(roles_of(m), files, f"{DATA}/run").items() <= reach.documented().items()

        m.run("sudo postrider config set separate_users false && sudo systemctl restart postrider")
        m.run("sudo postrider wait ready")
        queue = m.run("sudo mailq").stdout
        assert users(m) == ["postrider"]
        supervisor = int(reach.status(roles_of(m)["ingress"].pid)["PPid"][0])
        assert all(reach.rights(p) == 1 << 10 for p in (supervisor, *descendants(supervisor)))
        assert all(f"{n}@example.net" in queue for n in ("before", "separated"))
