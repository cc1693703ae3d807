"""What the manual tells its reader to type on a fresh Debian, as it is printed: with the real apt, dpkg and systemd, in machines that are thrown
away (harness/machine.py). One builds the package, the others install it. POSTRIDER_PACKAGE names a package that is there already; with
CCACHE_DIR the build reads that cache."""
import contextlib
import glob
import json
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from harness import tls
from harness.box import ROOT
from harness.by_hand import FOUNDERS, Reader
from harness.first_day import THEIRS
from harness.first_paths import LOG, PUBLIC, Sender
from harness.machine import HOME, KEPT, RELEASE, Machine, lacks
from harness.manual import block, inline, lines, text_of
from harness.relay_events import SendGrid
from harness.scenes import a_list_of_readers
from harness.sink import DEFAULT_EXTENSIONS, Sink
from harness.wait import wait_until

pytestmark = [pytest.mark.soak, pytest.mark.deadline(3600), pytest.mark.skipif(bool(lacks()), reason=str(lacks()))]
CLONE = f"{HOME}/postrider"
CACHE = os.environ.get("CCACHE_DIR")
TRUSTED = "/etc/ssl/certs/ca-certificates.crt"
GTUBE = "XJS*C4JDBQADN1.NSBN3*2IDNEN*GTUBE-STANDARD-ANTI-UBE-TEST-EMAIL*C.34X"
VIRUS = "postrider-test-virus-signature"


def eventually(m, line, words, **kw):
    last = []

    def said():
        r = m.run(line, check=False, **kw)
        last[:] = [r.stdout + r.stderr]
        return words in last[0] and last[0]
    return wait_until(said, 120, lambda: f"{line} says {words}, not:\n{last}\n" + m.run("sudo journalctl -n 30 -u 'postrider*'", check=False).stdout, poll=0.5)


def clone(m):
    os.mkdir(m.root + CLONE)
    subprocess.run(f"git ls-files -z | tar -c --null -T - | tar -x -C {m.root}{CLONE}", shell=True, cwd=ROOT, check=True)
    m.run(f"sudo chown -R reader: {CLONE} && cd {CLONE} && git init -q && git add -A && git -c user.name=r -c user.email=r@example.com commit -qm r")


@pytest.fixture(scope="module")
def builder():
    m = Machine("builder", binds=[f"{CACHE}:/ccache"] if CACHE else [])
    try:
        clone(m)
        packages, build = lines("install.md", "--target package")
        m.fetch(packages, cwd=CLONE)
        env = {}
        if CACHE:
            m.fetch("sudo apt install ccache")
            env = {"CMAKE_C_COMPILER_LAUNCHER": "ccache", "CCACHE_DIR": "/ccache", "CCACHE_READONLY": 1, "CCACHE_TEMPDIR": "/tmp", "CCACHE_NOSTATS": 1,
                   "CCACHE_BASEDIR": CLONE, "CCACHE_NOHASHDIR": 1, "CCACHE_DEPEND": 1}
        m.run(build, cwd=CLONE, env=env)
        yield m
    finally:
        m.close()


@pytest.fixture(scope="module")
def package(request):
    if os.environ.get("POSTRIDER_PACKAGE"):
        return os.environ["POSTRIDER_PACKAGE"]
    made, = glob.glob(f"{request.getfixturevalue('builder').root}{CLONE}/build/release/*.deb")
    return shutil.copy(made, KEPT)


def answer_init(m):
    m.run("printf 'mail.example.com\\n\\n\\n0.0.0.0:2525\\n\\n' | script -qec 'sudo postrider init' /dev/null")


def add_sources(m):
    m.fetch(lines("install.md", "backports.list")[0] if RELEASE == "bookworm" else "sudo apt update")


def install_package(m, package):
    os.makedirs(f"{m.root}{HOME}/build/release")
    shutil.copy(package, f"{m.root}{HOME}/build/release")
    add_sources(m)
    m.install(*lines("install.md", "install ./build"))


def install(m, package):
    """As install.md says. The editor is the real one: it gets the keys for "write" and "leave" on a terminal."""
    install_package(m, package)
    _, start, status = lines("install.md", "systemctl enable")
    check = "sudo postrider config check"
    edit, = lines("install.md", "sudo nano")
    answer_init(m)
    assert "no errors, no warnings" in m.run(check).stdout
    ingress, routes = block("install.md", "own_domains").split("routes:")
    configure(m, "\ningress:\n", f"\nroutes:{routes}{ingress}")
    m.run(f"(until sudo test -e /etc/postrider/.postrider.yaml.swp; do sleep 0.1; done; printf '#\\r\\017\\r\\030'; "
          f"while sudo test -e /etc/postrider/.postrider.yaml.swp; do sleep 0.1; done) | script -qec '{edit}' /dev/null", env={"TERM": "vt100"})
    assert m.read("/etc/postrider/postrider.yaml").startswith("#\n# Made")
    m.run(check)
    m.run(start)
    m.run(status)


def send(m, port, rcpt, text="hello", sender="a@example.com", source="127.0.0.1"):
    """The last reply."""
    script = f"""import smtplib
try:
    smtplib.SMTP("127.0.0.1", {port}, "client.example.com", source_address=({source!r}, 0)).sendmail({sender!r}, [{rcpt!r}], {
        f"From: <{sender}>{chr(10)}To: <{rcpt}>{chr(10)}Subject: test{chr(10)}{chr(10)}{text}{chr(10)}"!r})
    print(250)
except smtplib.SMTPRecipientsRefused as e:
    print(*e.recipients[{rcpt!r}])
except smtplib.SMTPResponseException as e:
    print(e.smtp_code, e.smtp_error)
"""
    r = subprocess.run(["nsenter", "-t", m.init, "--net", "/usr/bin/python3", "-c", script], capture_output=True, text=True, check=False)
    return r.stdout + r.stderr


def configure(m, old, new):
    config = m.read("/etc/postrider/postrider.yaml")
    assert old in config
    m.write("/etc/postrider/postrider.yaml", config.replace(old, new, 1))


@pytest.fixture(scope="module")
def server(package):
    """It had Postfix."""
    m = Machine("mail")
    try:
        m.fetch("sudo apt update")
        m.install("sudo apt install postfix postfix-ldap postfix-pcre pflogsumm")
        install(m, package)
        yield m
    finally:
        m.close()


def test_the_package_takes_the_place_of_postfix(server):
    assert server.run("dpkg-query -W -f '${db:Status-Status}' postfix").stdout != "installed"
    assert server.run("readlink -f /usr/sbin/sendmail").stdout == "/usr/bin/postrider\n"
    assert server.run("systemctl is-enabled postrider && systemctl show -P User,NRestarts postrider").stdout.split() == ["enabled", "0", "postrider"]
    assert send(server, 2525, "anna@example.com") == "250\n"
    assert server.run("postrider status", check=False).returncode != 0


def test_port_25(server):
    assert "users:" not in server.run(inline("install.md", "sudo ss")).stdout
    assert "Relaying denied" in server.run(inline("install.md", "sudo postrider explain"), check=False).stdout
    configure(server, 'address: "0.0.0.0:2525"', re.search("address: .*", block("install.md", "IPv4 and IPv6"))[0])
    server.run("sudo postrider config apply")
    assert send(server, 25, "anna@example.com") == "250\n" and "Refused" in send(server, 2525, "anna@example.com")
    assert "Relaying denied" in send(server, 25, "b@two.example", source="127.0.0.9")


def test_changes_and_the_journal(server):
    change, diff, apply = lines("install.md", "config set")
    server.run(change)
    assert "queue.lifetime" in server.run(diff, check=False).stdout and "3d" in server.run(apply).stdout
    configure(server, "\ningress:\n", "\ningress:\n  restrictions: {rcpt: [{if: any, then: warn}]}\n")
    server.run("! which kill && sudo " + inline("install.md", "systemctl reload"))  # a small Debian has no such program
    wait_until(lambda: server.run(diff, check=False).returncode == 0, 60, "the reload", poll=0.5)
    assert send(server, 25, "anna@example.com") == "250\n"
    eventually(server, "sudo " + lines("restrictions.md", "journalctl")[0], "restriction_warning")
    server.run("sudo postrider config set log.format postfix && sudo systemctl restart postrider")
    wait_until(lambda: send(server, 25, "anna@example.com") == "250\n", 60, "the restart", poll=0.5)
    eventually(server, "PATH=$PATH:/usr/sbin; sudo " + lines("from-postfix.md", "pflogsumm")[0], " 1   received")


def test_sendmail(server):
    """For a user without rights; and the link that a reader may make by hand."""
    server.write(f"{HOME}/message", "To: to@example.com\nBcc: bcc@example.com\nSubject: x\n\nHello\n")
    server.run("sudo rm /usr/sbin/sendmail && sudo " + lines("sendmail.md", "ln -s")[0])
    for line in lines("sendmail.md", "sendmail -t < message"):
        server.run(line, env={"PATH": "/usr/sbin:/usr/bin"})
    for rcpt in ("to@example.com", "bcc@example.com", "a@example.net", "b@example.net"):
        eventually(server, "sudo mailq", rcpt)


def test_policyd_spf(server):
    server.install(inline("restrictions.md", "sudo apt install"))
    for path, unit in re.findall(r"^# (/etc/\S+)\n([^#]*)", block("restrictions.md", "policyd-spf.socket"), re.M):
        server.write(path, unit)
    server.run(inline("restrictions.md", "sudo systemctl enable"))
    configure(server, "  restrictions: {rcpt: [{if: any, then: warn}]}\n", "  restrictions: {rcpt: [{if: policy_service, service: spf}]}\n"
                                                                           "  policy_services: [{name: spf, address: 'unix:/run/policyd-spf.sock'}]\n")
    server.run("sudo postrider config apply")
    assert send(server, 25, "anna@example.com") == "250\n"  # without its answer the rule defers
    eventually(server, "sudo journalctl -u 'policyd-spf@*'", "X-Comment: SPF check N/A for local connections")


def test_roles_as_services_and_removal(server):
    roles = " ".join(re.findall(r"`(postrider-[a-z]+)`", text_of("install.md")))
    server.run(f"sudo systemctl disable --now postrider && sudo systemctl enable --now {roles}")
    eventually(server, "sudo mailq", "bcc@example.com")
    wait_until(lambda: send(server, 25, "anna@example.com") == "250\n", 60, "the ingress", poll=0.5)
    server.run(f"sudo systemctl reload {roles}")
    assert server.run(f"systemctl is-active {roles}").stdout.split() == ["active"] * 3
    server.run("sudo apt purge postrider")
    assert "users:" not in server.run(inline("install.md", "sudo ss")).stdout and os.listdir(server.root + "/var/lib/postrider/queue")


@pytest.fixture
def sender(package):
    with contextlib.ExitStack() as stack:
        machines = {name: stack.enter_context(contextlib.closing(Machine(name))) for name in (*PUBLIC, "laptop")}
        m, laptop = machines["mail1"], machines["laptop"]
        for name in PUBLIC:
            install_package(machines[name], package)
            machines[name].install("sudo apt install --no-install-recommends openssh-server")
        m.install(lines("install.md", "certonly")[0])
        m.install(inline("first-metrics.md", "sudo apt install") + " curl")
        add_sources(laptop)
        laptop.install("sudo apt install --no-install-recommends openssh-client curl pebble")
        yield Sender(machines, stack)


def test_leaving_a_hosted_service(sender, tmp_path):
    service, (certificate, key) = SendGrid(tmp_path), tls.make(str(tmp_path), "smtp.sendgrid.net")
    sender.dns.zone(f"smtp.sendgrid.net A {THEIRS}")
    for m in sender.machines.values():
        m.write(TRUSTED, m.read(TRUSTED) + pathlib.Path(certificate).read_text())
    sender.write("relay.key", service.key_file.read_text())
    sender.write("relay.password", "the key that may send\n")
    sender.type(lines("install.md", "certonly")[1])

    def send(to):
        letter = {"from": {"email": "shop@example.com"}, "template_id": "d-0123", "asm": {"group_id": 7}}
        letter["personalizations"] = [{"to": [{"email": one}], "dynamic_template_data": {"name": "Ann"}} for one in to]
        secret = re.search(r"pr_[\w-]+", sender.set_up)[0]
        sender.laptop.run(f"curl -sS --fail-with-body -H 'Authorization: Bearer {secret}' --json @- https://mail.example.com:8443/v3/mail/send",
                          stdin=json.dumps(letter))

    def after(line):
        if "relay remove" in line:
            for name in ("mail2", "mail3"):
                sender.machines[name].run(f"{line} && sudo postrider config apply")
        if "config apply" in line and not relay.all():
            send(["ben@example.net", *(f"reader{n}@gmail.com" for n in range(100))])
            wait_until(lambda: len(relay.all()) + len(sender.sink.all()) == 100, 120, lambda: sender.type(LOG))
            assert relay.all() and b"Thank you, Ann." in sender.sink.all()[0].content
            sender.publish_machines("mail2", "mail3")
            sender.follow("three-machines.md", at=sender.laptop)

    offers = [*DEFAULT_EXTENSIONS, "AUTH PLAIN"]
    with contextlib.closing(Sink(THEIRS, 587, tls=tls.server_context(certificate, key), extensions=offers)) as relay:
        sender.follow("leaving-a-service.md", after=after)
    send(["ben@example.net", "last@example.net"])
    sender.sink.one("last@example.net", timeout=120)
    assert not sender.sink.all("ben@example.net") and not relay.all("ben@example.net")
    assert "sendgrid.net" not in sender.m.run("sudo cat /etc/postrider/postrider.yaml").stdout


def test_the_guides_in_their_order(sender):
    machines, m, laptop = sender.machines, sender.m, sender.laptop
    certbot = lines("install.md", "certonly")[1]
    wait_until(lambda: m.run("date -u +%H%M").stdout < "2245", 5000, "time before a reserve is released", poll=5)

    typed = [certbot, *lines("install.md", "systemctl enable"), inline("install.md", "sudo postrider doctor")]
    for line in typed:
        sender.type(line)
    assert sender.findings(m) == []
    before = sender.certificates()
    m.run(inline("install.md", "sudo certbot renew"))
    wait_until(lambda: not sender.certificates() & before, 120, "both ports have the new certificate", poll=1)

    a_list_of_readers(sender)
    sender.follow("first-mailing.md", done=typed)
    link = re.search(rb"https://mail.example.com/[\w-]+", sender.sink.all()[-1].header)[0].decode()

    tunnel, token = lines("observing.md", "ssh -fN")
    laptop.run(tunnel + " >/dev/null 2>&1")
    sender.act_on_dashboard(laptop.run(token).stdout)
    sender.configure(block("observing.md", "name: on-call"))
    for line in lines("observing.md", "openssl rand"):
        m.run(line)
    sender.act_on_dashboard(m.read("/etc/postrider/on-call.token"))
    sender.follow("first-metrics.md")
    m.run("test -s " + inline("first-metrics.md", "/usr/share/doc/postrider/deploy/grafana"))

    def after(line):
        if "postrider doctor" in line:
            found = sender.findings(machines["mail2"])
            assert not found, found
        if "send test" in line:  # the first machine is down
            assert "You are unsubscribed" in laptop.run(f"curl -sS -d List-Unsubscribe=One-Click {link}").stdout

    sender.publish_machines("mail2", "mail3")
    sender.follow("three-machines.md", at=laptop, after=after)
    assert sum(b"@gmail.com" in got.header for got in sender.sink.all()) <= 30 * len(PUBLIC)
    for name in PUBLIC:
        assert not machines[name].run("sudo journalctl -u postrider | grep bus_refused", check=False).stdout, name


@pytest.mark.skipif(RELEASE != "bookworm", reason="edge.md has the settings of Dovecot 2.3")
def test_edge(package, tmp_path):
    """edge.md from top to bottom, with each neighbour as Debian installs and starts it. What the Internet would give comes from the test: a
    virus signature, and a zone for unbound."""
    m = Machine("mx")
    try:
        install(m, package)
        m.write("/var/lib/clamav/main.cld.ndb", f"Postrider.Test:0:*:{VIRUS.encode().hex()}\n")
        m.write("/etc/unbound/unbound.conf.d/test.conf", 'server:\n local-zone: "." static\n local-data: "example.org. A 127.0.0.9"\n')
        m.install(*lines("edge.md", "apt install"))
        m.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
        m.write("/etc/systemd/system/clamav-daemon.service.d/test.conf", "[Unit]\nConditionPathExistsGlob=\n")
        m.write("/etc/systemd/system/clamav-daemon.socket.d/test.conf", "[Unit]\nConditionPathExistsGlob=\n")
        m.run("sudo systemctl daemon-reload")
        m.run("sudo mariadb", stdin=block("edge.md", "CREATE DATABASE"))
        m.run("sudo tee -a /etc/dovecot/conf.d/10-master.conf", stdin=block("edge.md", "service lmtp") + inline("edge.md", "auth_username_format") + "\n")
        m.run("sudo install -d -o reader /srv/mail")
        m.write("/etc/dovecot/conf.d/auth-system.conf.ext", "passdb {\n driver = static\n args = password=words\n}\n"
                "userdb {\n driver = static\n args = uid=reader gid=reader home=/srv/mail/%u mail=maildir:/srv/mail/%u allow_all_users=yes\n}\n")
        m.write("/etc/amavis/conf.d/50-user", m.read("/etc/amavis/conf.d/50-user").replace("\n1;", "\n" + block("filters.md", "D_REJECT") + "1;"))
        m.run(inline("filters.md", "sudo adduser"))
        m.run(*lines("edge.md", "restart dovecot"))
        cert, key = tls.make(str(tmp_path), "mx.example.com")
        m.run(inline("edge.md", "sudo mkdir"))
        shutil.copy(cert, m.root + "/etc/postrider/tls/tls.crt"), shutil.copy(key, m.root + "/etc/postrider/tls/tls.key")
        m.write("/etc/postrider/database.password", "choose one\n")
        m.run("sudo sh -c 'cd /etc/postrider && chown postrider tls/* database.password && chmod 600 tls/* database.password'")
        m.run("sudo " + inline("edge.md", "postrider dkim new"))
        for line in lines("edge.md", "examples/edge.yaml"):
            m.run(line)
        check, explain, expand, doctor = lines("edge.md", "table expand")
        m.run("sudo " + check)
        assert "taken" in m.run("sudo " + explain).stdout and "bob@example.com" in m.run("sudo " + expand).stdout
        assert "example.com" in m.run("sudo " + doctor, check=False).stdout

        def stranger(text):
            return send(m, 25, "info@example.com", text, sender="a@example.org", source="127.0.0.9")
        assert stranger("too early").startswith("450 ")
        m.write("/etc/postgrey/whitelist_clients.local", "127.0.0.9\n")
        m.run("sudo systemctl restart postgrey")
        eventually(m, "sudo ss -ltn", ":10023")
        assert stranger("for both") == "250\n"
        for user in ("anna", "bob"):
            assert "X-Virus-Scanned" in eventually(m, f"cat /srv/mail/{user}@example.com/new/*", "for both")
        assert [stranger(bad)[:3] for bad in (GTUBE, VIRUS)] == ["554", "554"]
    finally:
        m.close()


@pytest.fixture
def three(package):
    """The machines of cluster.md, started by systemd, in a network of their own. Root and the reader of queue-1 get into each by ssh."""
    with contextlib.ExitStack() as stack:
        machines = {name: stack.enter_context(contextlib.closing(Machine(name))) for name in FOUNDERS}
        for m in machines.values():
            install_package(m, package)
            m.install("sudo apt install --no-install-recommends openssh-server")
            m.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
        reader = stack.enter_context(contextlib.closing(Reader(machines)))
        desk = machines["queue-1"]
        names = {name: name + (" mail1.example.com" if name == "queue-2" else "") for name in FOUNDERS}
        desk.write("/etc/hosts", "127.0.0.1 localhost\n" + "".join(f"{reader.network.hosts[n]} {n}.example.com {names[n]}\n" for n in FOUNDERS))
        desk.write("/etc/ssh/ssh_known_hosts", "".join(f"{names[n].replace(' ', ',')} {m.read('/etc/ssh/ssh_host_ed25519_key.pub')}" for n, m in machines.items()))
        for typed in ("run", "as_root"):
            key = getattr(desk, typed)("ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519 && cat ~/.ssh/id_ed25519.pub").stdout.strip()
            for m in machines.values():
                getattr(m, typed)(f"mkdir -p ~/.ssh && echo '{key}' >~/.ssh/authorized_keys")
        for name in FOUNDERS:
            reader.make_keys(name)
        reader.allow(FOUNDERS, FOUNDERS)
        reader.configure(FOUNDERS)
        for m in machines.values():
            m.as_root(inline("cluster.md", "systemctl enable"))
        for line in lines("cluster.md", "on each machine: scheduler")[1:]:
            desk.as_root(line)
        yield reader


def test_three_machines_with_ssh(three):
    def starts():
        return [m.run("systemctl show -P InvocationID postrider").stdout for m in three.machines.values()]

    desk, loop, before = three.machines["queue-1"], block("cluster.md", "ssh $n"), starts()
    with three.mail_flows("queue-2"):
        desk.as_root(loop)
    after = starts()
    assert not set(before) & set(after)
    status = desk.as_root("postrider cluster status").stdout
    assert len(re.findall(r"^queue-\d +\d+ +voter +ready +2 ", status, re.M)) == 3, status

    # A shell that reads from a terminal knows aliases.
    said = desk.run("shopt -s expand_aliases\n" + block("observing.md", "alias prod")).stdout
    assert all(name in said for name in FOUNDERS), said

    # One is down: the loop stops no other.
    three.machines["queue-3"].as_root("systemctl stop postrider")
    with three.mail_flows("queue-2"):
        assert "queue-3 is missing" in desk.as_root(loop, check=False).stderr
    assert starts()[:2] == after[:2]


@contextlib.contextmanager
def trial(m, start):
    """What types a line in another terminal while it runs."""
    env = {"PATH": f"{CLONE}/build/release/bin:/usr/bin:/bin"}
    running = subprocess.Popen(m.argv(f"echo $$ >/tmp/trial.pid; exec {start} >/tmp/trial.out 2>&1", cwd=CLONE, env=env))
    try:
        eventually(m, "cat /tmp/trial.out", "Dashboard ")
        yield lambda line: m.run(line, cwd=CLONE, env=env).stdout
    finally:
        m.run("kill $(cat /tmp/trial.pid); rm /tmp/trial.out")
        running.wait()


def test_quick_start(builder):
    start = lines("../README.md", "tests/run.sh")[0]
    assert [start] == lines("README.md", "quickstart")
    with trial(builder, start) as typed:
        eventually(builder, "cat /tmp/trial.out", " delivered  250 2.0.0")
        typed(*lines("sendmail.md", 'echo "Hello"'))
        assert "1,000 accepted" in typed(*lines("trial.md", "--yes"))
        assert "refusals: " in typed("postrider sink behave gmail && " + lines("trial.md", "$ postrider sink behave")[0])
    with trial(builder, *lines("README.md", "dev --nodes 3")) as typed:
        test, bench, chaos, behave = lines("README.md", "sink behave throttle")
        assert [bench, chaos] == lines("trial.md", "in one terminal") == lines("../README.md", "$ postrider chaos")[::-1]
        typed(test)
        said = typed(f"{bench} & {chaos} && wait $!")
        assert "20,000 delivered, 0 lost, 0 duplicated" in said and " whole " in said, said
        typed(behave)


def test_the_two_commands():
    """They install their packages themselves, so they have the network."""
    start, tests = lines("../README.md", "tests/run.sh")
    with contextlib.closing(Machine("new")) as m:
        clone(m)
        assert " delivered  250 2.0.0" in m.fetch(start + " --once", cwd=CLONE).stdout
        said = m.fetch(tests, cwd=CLONE, check=False).stdout
        assert re.search(r"\n[1-9]\d* passed, 0 failed, \d+ skipped\n$", said), said[-8000:]
        print(said[said.rindex("=== summary"):])


def test_without_a_package(builder):
    """Postfix keeps its files."""
    builder.install("sudo apt install postfix")
    builder.run(inline("install.md", "sudo cmake --install"), cwd=CLONE)
    builder.run(inline("install.md", "sudo systemd-sysusers"))
    assert builder.run("sudo dpkg --verify postfix | grep -v ' c /etc' || true").stdout == ""
    _, *rest = lines("install.md", "systemctl enable")
    answer_init(builder)
    for line in rest:
        builder.run(line)


def test_a_postfix_with_unix_users_moves_in(package):
    m, unit = Machine("old"), "postfix@-" if RELEASE == "bookworm" else "postfix"
    try:
        add_sources(m)
        m.install("sudo apt install --no-install-recommends postfix ssl-cert")
        m.as_root("useradd -m bob && echo 'root: reader' >>/etc/aliases && newaliases && echo '\"|id -un >ran\", reader' >/home/bob/.forward")
        m.as_root(f"postconf -e home_mailbox=Maildir/ defer_transports=local && systemctl restart {unit}")
        m.run("echo waiting | /usr/sbin/sendmail root")
        eventually(m, "sudo postqueue -j", '"deferred"')
        m.as_root(f"systemctl stop {unit} && postconf -X defer_transports")
        shutil.copy(package, f"{m.root}{HOME}/postrider.deb")
        m.install("sudo apt install ./postrider.deb")
        m.run(inline("from-postfix.md", "sudo usermod"))
        assert " 0 not possible" in m.run("sudo postrider migrate postfix").stdout
        configure(m, "\n  listeners:\n", "\n  listeners:\n    - {name: import, kind: import, address: 'unix:/run/postrider/import'}\n")
        m.as_root("postrider config check && systemctl enable --now postrider postrider-local")
        eventually(m, "sudo postrider migrate queue && sudo postfix flush && echo MOVED", "MOVED")
        assert send(m, 25, "bob@old.example.com", "forwarded") == "250\n"
        assert send(m, 25, "stranger@old.example.com").startswith("550")
        m.run("echo 'from cron' | /usr/sbin/sendmail root")
        for text in ("waiting", "forwarded", "from cron"):
            eventually(m, "cat Maildir/new/*", text)
        assert m.read("/home/bob/ran") == "bob\n"
        eventually(m, "mailq", "empty")
    finally:
        m.close()
