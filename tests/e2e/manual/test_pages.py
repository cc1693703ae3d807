"""The examples of some pages at work in the daemons. Each test takes the blocks from its page, and changes only names of files, addresses and ports."""
import email
import email.policy
import os
import re
import shutil
import subprocess
import threading
from http.server import ThreadingHTTPServer

import pytest
import yaml

from harness import tls
from harness.box import merge, program, sanitizer_env
from harness.cli import Cli
from harness.databases import MariaDb, Saslauthd, Slapd
from harness.manual import PAGES, BLOCK, shows, steps
from harness.ports import free_port
from harness.smtp import Smtp, mail
from harness.users import b64, plain
from harness.wait import wait_until
from harness.content_filter import Filter
from harness.logins import Provider, hashed

STRANGER = "127.0.0.9"


class Page:
    def __init__(self, name, box, changes=None):
        self.box = box
        with open(PAGES[name], encoding="utf-8") as f:
            text = f.read()
        for theirs, ours in {"/etc/postrider": box.dir, "/etc/postfix": box.dir, **(changes or {})}.items():
            assert theirs in text or theirs.startswith("/etc"), theirs
            text = text.replace(theirs, ours)
        self.blocks = [block for _, _, block in BLOCK.findall(text)]

    def block(self, words):
        """The one block that has these words."""
        found, = [b for b in self.blocks if words in b]
        return found

    def settings(self, *words):
        out = {}
        for w in words:
            out = merge(out, yaml.safe_load(self.block(w)))
        return out

    def save(self, words, *names):
        for name in names:
            write(self.box, name, self.block(words))

    def type(self, line, **kw):
        """Runs a command in a shell; its output."""
        env = {**sanitizer_env(self.box.dir, "postrider"), "POSTRIDER_CONFIG": self.box.config_path, "PATH": os.path.dirname(program("postrider"))}
        r = subprocess.run(["/bin/sh", "-c", line.removeprefix("$ ")], capture_output=True, text=True, timeout=60, env=env, **kw)
        assert r.returncode == 0, line + r.stdout + r.stderr
        return r.stdout


def write(box, name, text):
    with open(os.path.join(box.dir, name), "w", encoding="utf-8") as f:
        f.write(text)


def rcpt(c, address, sender="a@src.example"):
    r = c.cmd(f"MAIL FROM:<{sender}>")
    r = c.cmd(f"RCPT TO:<{address}>") if r == 250 else r
    c.cmd("RSET")
    return r


def test_filters(box):
    back = free_port()
    with Filter(back) as f:
        page = Page("filters.md", box, {"127.0.0.1]:10024": f"127.0.0.1]:{f.port}", "127.0.0.1:10025": f"127.0.0.1:{back}",
                                        "0.0.0.0:25": f"127.0.0.1:{box.listen_port}"})
        for line, text in steps(page.block("cheap pills"))[:2]:
            write(box, line.split()[1], text)
        box.dns.mx("example.com", (10, "mx.dest.example"))
        box.start(config={**page.settings("header: [", "always_bcc", "filter:amavis"),
                          "tables": [{"name": "copies", "entries": ["ann@example.com  boss@example.com"]}]})
        with box.smtp() as c:
            c.envelope("a@src.example", "refused@dest.example")
            assert str(c.data(mail("Cheap pills"))) == "550 5.7.1 We do not sell these"
        held = box.submit("held@dest.example", mail(extra='Content-Disposition: attachment; filename="a.exe"\r\n'))
        box.submit("user@dest.example", mail(extra="Received: from pc.lan (pc)\r\n"), sender="ann@example.com")
        t = box.sink.one("user@dest.example")
        assert b"X-Filtered: yes" in t.header and b"pc.lan" not in t.header
        assert sorted(box.sink.one("boss@example.com").rcpts) == ["archive@example.com", "boss@example.com"]
        assert not box.sink.all("held@dest.example")
        Cli(box).ok("msg", "release", held)
        assert b"X-Filtered: yes" in box.sink.one("held@dest.example").header


def test_screen(box):
    page = Page("screen.md", box, {"0.0.0.0:25": f"127.0.0.1:{box.listen_port}", "192.0.2.0/24": "127.0.7.0/24", "198.51.100.7": "127.0.8.7",
                                   "192.0.2.10": "127.0.9.10"})
    page.save("permit", "clients.cidr")
    box.dns.zone("1.9.0.127.zen.spamhaus.org A 127.0.0.2\n2.9.0.127.list.dnswl.org A 127.0.5.1")
    box.start(["scheduler", "ingress"], config=merge(page.settings("dnsbl_score", "type: cidr"), {"ingress": {"screen": {"greet_wait": "1s"}}}))
    for client, greeting, code in (("127.0.7.1", 220, 250), ("127.0.8.7", 521, None), ("127.0.9.1", 220, 550), ("127.0.9.2", 220, 250), ("127.0.9.10", 220, 250)):
        with box.smtp(source=client) as c:
            assert c.greeting == greeting and (code is None or rcpt(c, "user@example.com") == code), client
    show, heads, row, forget = page.block("postrider notes").splitlines()
    wait_until(lambda: " ".join(row.split()[:3]) in " ".join(page.type(show).split()), 20, "it is remembered")
    assert page.type(show).split()[:4] == heads.split()
    page.type(forget)


class MariaDbWithTls(MariaDb):
    def argv(self):
        files = tls.make(self.dir)
        for path in files:
            os.chmod(path, 0o644)
        return [*super().argv(), f"--ssl-cert={files[0]}", f"--ssl-key={files[1]}"]


@pytest.fixture(scope="module")
def database():
    d = MariaDbWithTls()
    d.sql("""CREATE DATABASE postfix; USE postfix; CREATE USER postrider@'127.0.0.1' IDENTIFIED BY 'words'; GRANT SELECT ON postfix.* TO postrider@'127.0.0.1';
          CREATE USER postrider@localhost IDENTIFIED BY 'words'; GRANT SELECT ON postfix.* TO postrider@localhost;
          CREATE TABLE alias(address text, goto text, active int); CREATE TABLE domain(domain text); CREATE TABLE mailbox(username text, password text, active int);
          INSERT INTO alias VALUES ('info@example.com', 'anna@example.com', 1); INSERT INTO domain VALUES ('example.com');
          INSERT INTO mailbox VALUES ('anna@example.com', '', 1);""")
    d.file = f"hosts = 127.0.0.1:{d.port}\nuser = postrider\npassword = words\ndbname = postfix\nquery = %s\n"
    yield d
    d.close()


def test_databases(box, database):
    mailboxes = box.new_sink(path=box.open_dir + "/lmtp", lmtp=True)
    page = Page("databases.md", box, {"db1.example.com": f'"127.0.0.1:{free_port()}"', "db2.example.com": f'"127.0.0.1:{database.port}"',
                                      "/run/dovecot/lmtp": mailboxes.path})
    write(box, "database.password", "words\n")
    os.chmod(box.dir + "/database.password", 0o600)
    config = page.settings("database: postfix", "hosted:")
    aliases, = config["tables"]
    write(box, "mysql-virtual-alias-maps.cf", database.file % aliases["query"])
    of_postfix, = yaml.safe_load(page.block("mysql-virtual-alias-maps.cf"))
    config["tables"] += [{**aliases, "name": "domains", "query": "SELECT domain FROM domain WHERE domain = '%s'"},
                         {**aliases, "name": "mailboxes", "query": "SELECT 1 FROM mailbox WHERE username = '%s'", "tls": "required"},
                         {**of_postfix, "name": "of-postfix"}]
    box.start(config={**config, "rewrite": {"virtual_aliases": ["aliases"]}})
    (check, checked), (query, found) = steps(page.block("postrider table check"))
    assert shows(checked, page.type(check))
    assert page.type(query) == page.type(query.replace("aliases", "of-postfix")) == found
    box.submit("info@example.com", source=STRANGER)
    mailboxes.one("anna@example.com")
    with box.smtp(source=STRANGER) as c:
        assert rcpt(c, "anna@example.com") == 250 and rcpt(c, "nobody@example.com") == 550


def submission(box, page, *words):
    """Starts an ingress with the page's certificates; returns what opens a session with TLS."""
    for name in ("main", "shop"):
        os.makedirs(f"{box.dir}/tls/{name}")
        for made, end in zip(tls.make(box.dir, f"{name}.example"), ("crt", "key")):
            shutil.move(made, f"{box.dir}/tls/{name}/tls.{end}")
    listener = {"name": "main", "address": f"127.0.0.1:{box.listen_port}", "kind": "submission"}
    box.start(["scheduler", "ingress"], config=merge(page.settings("name: shop, certificate", *words), {"ingress": {"listeners": [listener], "auth": {"failure_delay": "0s"}}}))

    def session():
        c = box.smtp()
        c.starttls()
        c.ehlo()
        return c
    return session


def test_users_in_a_file(box):
    page = Page("submission.md", box)
    box.overrides = {"ingress": {"auth": {"users": box.dir + "/users"}}}
    box.write_config()
    add, verify, delete = (f"postrider passwd {verb} alice@example.com" for verb in ("set", "verify", "delete"))
    page.type(add, input="words\n"), page.type(verify, input="words\n")
    session = submission(box, page, "sender_login:")
    with session() as c:
        c.expect("AUTH PLAIN " + plain("Alice@Example.com", "words"), 235)
        for sender in ("alice+x@example.com", "sales@example.com", "anybody@shop.example", ""):
            assert rcpt(c, "user@dest.example", sender) == 250
        assert rcpt(c, "user@dest.example", "bob@example.com") == 553
        box.log("ingress").wait("accepted", id=c.message("alice@example.com", "user@dest.example", mail()), tenant="shop")
    shown = subprocess.run(["openssl", "s_client", "-starttls", "smtp", "-connect", f"127.0.0.1:{box.listen_port}", "-servername", "shop.example"],
                           input="QUIT\n", capture_output=True, text=True, timeout=60)
    assert re.search("subject=CN ?= ?shop.example", shown.stdout), shown.stdout
    page.type(delete)

    def refused():
        with session() as c:
            return c.cmd("AUTH PLAIN " + plain("alice@example.com", "words")) == 535
    wait_until(refused)


def test_users_elsewhere(box, database, request):
    directory = Slapd("dn: ou=people,dc=example\nobjectClass: organizationalUnit\nou: people\n\n"
                      "dn: uid=bob,ou=people,dc=example\nobjectClass: inetOrgPerson\nuid: bob\ncn: Bob\nsn: B\nmail: bob@example.com\nuserPassword: his words\n\n"
                      "dn: cn=carla,dc=example\nobjectClass: person\ncn: carla\nsn: C\nuserPassword: her words\n")
    request.addfinalizer(directory.close)
    saslauthd = Saslauthd(directory.url, "dc=example", "(cn=%u)")
    request.addfinalizer(saslauthd.close)
    page = Page("submission.md", box, {"ldaps://ldap.example.com": directory.url, "dc=example,dc=com": "dc=example", "/run/saslauthd/mux": saslauthd.path})
    database.sql(f"USE postfix; UPDATE mailbox SET password = '{hashed(box, 'words')}'")
    write(box, "passwords.cf", database.file % re.search("# (SELECT .*)", page.block("ldap_login"))[1])
    session = submission(box, page, "ldap_login")
    for login, password, name in (("anna@example.com", "words", "anna@example.com"), ("bob", "his words", "bob@example.com"), ("carla", "her words", "carla")):
        with session() as c:
            c.expect("AUTH PLAIN " + plain(login, "other words"), 535)
            c.expect("AUTH PLAIN " + plain(login, password), 235)
        box.log("ingress").wait("auth", result="ok", login=name)


def test_tokens(box, request):
    provider = ThreadingHTTPServer(("127.0.0.1", 0), Provider)
    threading.Thread(target=provider.serve_forever, daemon=True).start()
    request.addfinalizer(provider.server_close), request.addfinalizer(provider.shutdown)
    write(box, "oauth.secret", "client-secret\n")
    session = submission(box, Page("submission.md", box, {"https://login.example.com/oauth2": f"http://127.0.0.1:{provider.server_port}"}), "type: oauth")
    with session() as c:
        c.expect("AUTH OAUTHBEARER " + b64("n,,\x01auth=Bearer other-scope\x01\x01"), 334)
        c.expect(b64("\x01"), 535)
        c.expect("AUTH OAUTHBEARER " + b64("n,,\x01auth=Bearer good-token\x01\x01"), 235)


def test_from_powermta(box):
    page = Page("from-powermta.md", box, {"0.0.0.0:25": f"127.0.0.1:{box.listen_port}", "10.0.0.0/24": "127.0.0.1/32", "192.0.2.1": "127.0.0.1"})
    box.dns.mx("bigmail.example", (10, "mx.dest.example"))
    box.start(config=page.settings("connections_per_source:"))
    for n in "12":
        box.submit(f"user{n}@bigmail.example", mail(extra=f"x-virtual-mta: mta{n}\r\nx-job: spring\r\n"))
        t = box.sink.one(f"user{n}@bigmail.example")
        assert t.session.peer[0] == f"127.0.0.1{n}" and f"EHLO out{n}.example.com" in t.session.commands and b"x-" not in t.header
    box.log("ingress").wait("accepted", 2, campaign="spring")


def test_forwarding(box):
    page = Page("forwarding.md", box)
    box.write_config()
    os.makedirs(box.dir + "/dkim", exist_ok=True)
    Cli(box).ok("dkim", "new", box.dir + "/dkim/2026-11.example.com.pem", "--domain", "example.com", "--selector", "2026-11", config=False)
    write(box, "srs.secret", subprocess.run("openssl rand -base64 24".split(), capture_output=True, text=True, check=True).stdout)
    box.start(config={**page.settings("seal_as"), "tables": [{"name": "aliases", "entries": ["ann@example.com ann@dest.example"]}],
                      "rewrite": {"virtual_aliases": ["aliases"]}})
    box.submit("ann@example.com", sender="joe@src.example", source=STRANGER)
    t = box.sink.one("ann@dest.example")
    assert re.fullmatch(r"SRS0=.{8}=..=src\.example=joe@forward\.example\.com", t.sender) and b"cv=none; d=example.com; s=2026-11" in t.header
    box.submit(t.sender, sender="", source=STRANGER)
    box.sink.one("joe@src.example")


def test_install(box):
    """The change of the listener, and the commands that change the configuration."""
    port = free_port()
    page = Page("install.md", box, {'"[::]:25"': f'"[::]:{port}"', "sudo postrider": "postrider"})
    box.start(["scheduler", "ingress", "deliverer"])
    box.write_config(page.settings("IPv4 and IPv6"))
    change, diff, apply = page.block("config set").splitlines()
    assert "3d" in page.type(change)
    assert "queue.lifetime" in page.type(f"! {diff}") and f"[::]:{port}" in page.type(apply)
    with Smtp(("127.0.0.1", port)) as c:
        id_ = c.message("a@src.example", "user@dest.example", mail())
    box.log("ingress").wait("accepted", id=id_, client="127.0.0.1")
    with pytest.raises(ConnectionRefusedError):
        box.smtp()


def test_tenants_and_reports(box):
    """The header fields of one page, and the template of the other."""
    tenants, reports = Page("tenants.md", box), Page("reports.md", box)
    reports.save("failure_template", "bounce.cf", "bounce.de.cf", "bounce.fr.cf")
    box.dns.mx("src.de", (10, "mx.dest.example"))
    box.sink.rules["rcpt"] = lambda session, to: "550 5.1.1 no such user" if to.startswith("gone") else None
    box.start(config={**reports.settings("bounce.de.cf"), "sources": [{"name": "out2", "ipv4": "127.0.0.1"}],
                      "pools": [{"name": "newsletters", "sources": ["out2"]}]})
    fields = tenants.block("X-Campaign").replace("\n", "\r\n")
    id_ = box.submit("gone@dest.example", mail(extra=fields), sender="ann@src.de")
    box.log("ingress").wait("accepted", id=id_, tenant="shop", campaign="spring-sale", **{"class": "bulk"})
    report = email.message_from_bytes(box.sink.one("ann@src.de").content, policy=email.policy.default)
    assert report["Subject"] == "Ihre Nachricht ist unzustellbar" and "Empfängern nicht zugestellt" in report.get_body().get_content()
    box.submit("user@dest.example", mail(extra=fields.replace("newsletters", "newsleters")))
    box.log("ingress").wait("mark_passed_over")
    assert tenants.block("mark_passed_over").split(" mark=")[1] in box.log("ingress").text()
