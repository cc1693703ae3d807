"""deploy/examples/edge.yaml with real neighbours: unbound, MariaDB, Dovecot, postgrey, and Amavis with SpamAssassin and ClamAV, each as Debian has it."""
import os
import re

import pytest
import yaml

from harness import tls
from harness.box import ROOT, Box
from harness.cli import Cli
from harness.databases import MariaDb
from harness.dovecot import Mailboxes
from harness.filters import Amavis, Postgrey
from harness.ports import free_port
from harness.published import World
from harness.smtp import Smtp, mail
from harness.users import plain
from harness.manual import PAGES
from harness.wait import wait_until
from harness.dkim_keys import Keys, verified_by_dkimpy
from harness.neighbours import needed

ANNA, BOB, SECRET = "anna@example.com", "bob@example.com", "seven dwarfs"
STRANGER, LISTED = "198.51.100.7", "198.51.100.66"

pytestmark = pytest.mark.deadline(240)


@pytest.fixture(scope="module")
def edge():
    needed(Postgrey)
    needed(Amavis)
    b = Box("edge")
    b.ports = {name: free_port() for name in ("mx", "back", "reports", "submission", "submissions")}
    b.neighbours = [Mailboxes({ANNA: SECRET, BOB: SECRET}, port=free_port()), Postgrey("--delay=1"), Amavis(("127.0.0.1", b.ports["back"])),
                    MariaDb()]
    b.dovecot, b.postgrey, b.amavis, b.database = b.neighbours
    with open(PAGES["edge.md"], encoding="utf-8") as f:
        b.database.sql(re.search(r"```sql\n(.*?)```", f.read(), re.S)[1])
    b.keys = Keys(b)
    b.keys.new("s1", domain="example.com")
    w = b.world = World(b)
    w.dns.txt("src.example", f"v=spf1 ip4:{STRANGER} -all")
    w.dns.txt("_dmarc.src.example", "v=DMARC1; p=quarantine")
    w.dns.set("66.100.51.198.zen.spamhaus.org", "A", "127.0.0.2")
    b.partner, b.impostor = (w.domain(name, w.stranger.issue("any.example")) for name in ("dest.example", "stolen.example"))
    w.tlsa(b.partner)
    w.tlsa(b.impostor, b.partner.certificate)
    w.dns.publish()
    with open(os.path.join(ROOT, "deploy", "examples", "edge.yaml"), encoding="utf-8") as f:
        config = yaml.safe_load(f)
    ingress = config["ingress"]
    cert, key = tls.make(b.dir, "mx.example.com")
    ingress["certificates"][0].update(certificate=cert, key=key)
    for listener in ingress["listeners"]:
        listener["address"] = f"127.0.0.1:{b.ports[listener['name']]}"
    ingress["listeners"][0]["proxy_networks"] = ["127.0.0.1/32"]  # so that clients can have any address
    ingress["trusted_networks"] = []
    ingress["auth"]["dovecot"] = "unix:" + b.dovecot.path
    ingress["policy_services"][0]["address"] = b.postgrey.address
    ingress["screen"]["greet_wait"] = "1s"
    for table in config["tables"]:
        table.update(servers=["unix:" + b.database.path], password=f"file:{b.dir}/database.password")
    config["routes"][0]["via"] = "lmtp:unix:" + b.dovecot.lmtp
    config["routes"][1]["via"] = f"[127.0.0.1]:{b.amavis.port}"
    config["routes"][2]["via"] = f"[127.0.0.1]:{b.ports['reports']}"
    config["dkim"]["keys"][0]["key_file"] = b.keys.entries[0]["key_file"]
    with open(f"{b.dir}/database.password", "w", encoding="utf-8") as f:
        f.write("choose one\n")
    config["delivery"]["dns"]["servers"] = [w.dns.address]
    del config["data_dir"]
    b.listen_port = b.ports["mx"]
    b.start(config=config)
    yield b
    for n in b.neighbours:
        n.close()
    w.close()


def connect(b, client=STRANGER):
    c = Smtp(("127.0.0.1", b.ports["mx"]), greet=False)
    c.send(f"PROXY TCP4 {client} 127.0.0.1 4711 25\r\n")
    assert c.reply() == 220
    c.ehlo("mx.src.example")
    return c


def send(b, rcpt, content=None, client=STRANGER, sender="s@src.example"):
    """The reply that refuses the mail, or else the one to its end."""
    with connect(b, client) as c:
        for command in (f"MAIL FROM:<{sender}>", f"RCPT TO:<{rcpt}>"):
            r = c.cmd(command)
            if r != 250:
                return r
        return c.data(content or mail())


def arrives(b, user, text):
    return wait_until(lambda: [m for m in b.dovecot.mails(user) if text in m], 30, f"mail for {user}")[0]


def test_from_outside(edge):
    """Greylisted at first; at the second try it passes all others and is in both mailboxes of the alias."""
    content = mail("first contact", to="info@example.com")
    first = send(edge, "info@example.com", content)
    assert first.code == 450, str(first)
    wait_until(lambda: send(edge, "info@example.com", content) == 250, 30, "the second try counts")
    for user in (ANNA, BOB):
        got = arrives(edge, user, b"first contact")
        assert b"X-Greylist: delayed" in got and b"spf=pass" in got and b"dmarc=pass" in got


def test_refused(edge):
    nobody = send(edge, "nobody@example.com")
    wait_until(lambda: send(edge, "nobody@example.com").code != 450, 30, "greylisting is over")
    nobody = send(edge, "nobody@example.com")
    assert (nobody.code, nobody.enhanced) == (550, "5.1.1"), str(nobody)
    assert send(edge, ANNA, client=LISTED) == 550
    edge.log("ingress").wait("screen_failed", client=LISTED, test="dnsbl")
    assert send(edge, ANNA, sender="a@nowhere.example").enhanced == "5.1.8"
    assert send(edge, "user@elsewhere.example").enhanced == "5.7.1"
    wait_until(lambda: send(edge, ANNA) == 250, 30, "greylisting is over")
    for bad in (Amavis.VIRUS, Amavis.SPAM):
        assert send(edge, ANNA, mail() + bad + b"\r\n") == 554


def test_who_talks_early_is_refused(edge):
    with Smtp(("127.0.0.1", edge.ports["mx"]), greet=False) as c:
        c.send("PROXY TCP4 198.51.100.8 127.0.0.1 4711 25\r\nEHLO bot.example\r\n")
        assert [c.reply().code, c.reply().code, c.cmd("MAIL FROM:<s@src.example>").code, c.cmd(f"RCPT TO:<{ANNA}>").code] == [220, 250, 250, 550]
    edge.log("ingress").wait("screen_failed", client="198.51.100.8", test="early_talkers")


def as_anna(b):
    c = Smtp(("127.0.0.1", b.ports["submission"]))
    c.starttls()
    c.ehlo()
    c.expect("AUTH PLAIN " + plain(ANNA, SECRET), 235)
    return c


def test_a_report_finds_the_alias(edge):
    with as_anna(edge) as c:
        c.message("info@example.com", "x@nowhere.example", mail("comes back", sender="info@example.com"))
    for user in (ANNA, BOB):
        assert b"Action: failed" in arrives(edge, user, b"comes back")


def test_users_send(edge, fresh):
    with as_anna(edge) as c:
        assert c.cmd(f"MAIL FROM:<{BOB}>") == 553
        c.message("info@example.com", [fresh, BOB], mail("from anna", sender="info@example.com", to=fresh))
    t = edge.partner.one(fresh)
    verified_by_dkimpy(edge.keys, t.content, 1)
    arrives(edge, BOB, b"from anna")


def test_no_mail_for_a_host_with_another_certificate(edge):
    with as_anna(edge) as c:
        id_ = c.message(ANNA, "x@stolen.example", mail(sender=ANNA))
    attempt = edge.world.outcome(id_)
    assert "TLSA" in str(attempt) and attempt["status"] == "deferred" and not edge.impostor.all(), attempt


def test_the_command_agrees(edge):
    said = Cli(edge).run("explain", "--client", LISTED, "--helo", "mx.src.example", "--from", "s@src.example", "--to", ANNA)
    assert said.returncode == 4 and "zen.spamhaus.org" in said.stdout + said.stderr
    assert Cli(edge).run("config", "diff").returncode == 0
    checked = Cli(edge).json("config", "check")
    assert [m["message"] for m in checked["messages"] if "listener" in m["message"] or "effect" in m["message"]] == []


def test_a_dead_filter_and_a_dead_database_lose_nothing(edge):
    """As the table in docs/receive/edge.md says. This ends the neighbours, so it comes last."""
    edge.postgrey.close()
    edge.amavis.close()
    assert send(edge, ANNA, mail("waits for the filter")) == 250
    edge.log("deliverer").wait("delivery", dest=f"[127.0.0.1]:{edge.amavis.port}", status="deferred")
    edge.database.stop()
    assert send(edge, "unheard-of@example.com") == 451
