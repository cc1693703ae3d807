"""TLS reports (RFC 8460) and `postrider tls`: broken hosts get no mail, and the reports count what these hosts have seen."""
import collections
import email
import email.policy
import gzip
import json
import ssl
import subprocess

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.clock import Clock
from harness.cluster import Cluster
from harness.dnssec import tlsa_data
from harness.published import World
from harness.sink import Close, Drop, Hang, Raw
from harness.wait import stays, wait_until

REPORTS = {"from": "tls@src.example", "organization": 'The "Test" Company'}
BROKEN = {  # name: what the report says
    "no-starttls": "starttls-not-supported", "refuses": "starttls-not-supported", "only-helo": "starttls-not-supported",
    "hangs-up": "validation-failure", "injects": "validation-failure", "cuts": "validation-failure", "silent": "validation-failure",
    "old": "validation-failure", "no-cipher": "validation-failure", "wants-certificate": "validation-failure",
    "stranger": "certificate-not-trusted", "expired": "certificate-expired", "misnamed": "certificate-host-mismatch",
    "other-key": "tlsa-invalid"}

pytestmark = pytest.mark.filterwarnings("ignore:ssl.TLSVersion.TLSv1_1")


def broken_hosts(w):
    rules = {"refuses": {"starttls": "454 4.7.0 not now"}, "only-helo": {"ehlo": "502 5.5.1 what?"}, "hangs-up": {"starttls": Drop()},
             "injects": {"starttls": Raw(b"220 go\r\n250 injected\r\n")}, "cuts": {"starttls": Close("220 go")}, "silent": {"starttls": Hang()}}
    certificates = {"no-starttls": None, "stranger": w.stranger.issue("mx.stranger.example"), "misnamed": w.authority.issue("else.example"),
                    "expired": w.authority.issue("mx.expired.example", days=-1)}
    s = {name: w.domain(f"{name}.example", certificates.get(name, True), rules=rules.get(name)) for name in BROKEN}
    s["old"].tls.minimum_version, s["old"].tls.maximum_version = ssl.TLSVersion.MINIMUM_SUPPORTED, ssl.TLSVersion.TLSv1_1
    for name in ("no-cipher", "wants-certificate"):
        s[name].tls.maximum_version = ssl.TLSVersion.TLSv1_2
    s["no-cipher"].tls.set_ciphers("aRSA")  # its key is another kind
    s["wants-certificate"].tls.verify_mode = ssl.CERT_REQUIRED
    for name in BROKEN:
        w.policy(f"{name}.example")
    w.tlsa(s["other-key"], w.stranger.file)
    return s


def ask_for_reports(w, domain, *uris):
    w.dns.set("collector.example", "A", "127.0.0.1")
    w.web.pages["collector.example", "/in"] = "thanks"
    w.dns.txt(f"_smtp._tls.{domain}", "v=TLSRPTv1; rua=" + ", ".join(uris or [f"https://collector.example:{w.web.port}/in"]))


def counts(reports, domain):
    """(policy type, result) -> sessions; the summaries must agree with the details."""
    found = collections.Counter()
    for p in (p for r in reports for p in r["policies"] if p["policy"]["policy-domain"] == domain):
        assert p["summary"]["total-failure-session-count"] == sum(d["failed-session-count"] for d in p["failure-details"])
        found[p["policy"]["policy-type"], "success"] += p["summary"]["total-successful-session-count"]
        for d in p["failure-details"]:
            assert d["sending-mta-ip"].startswith("127.")
            found[p["policy"]["policy-type"], d["result-type"]] += d["failed-session-count"]
    return dict(+found)


def wait_counted(w, domain, sessions):
    def stored():
        nodes = [w.box.admin(name) for name in w.box.running()] if isinstance(w.box, Cluster) else [w.box.api]
        return sum(r["successes"] + r["failures"] for n in nodes for r in n.get("/api/v1/tls-reports", domain=domain)["reports"])

    wait_until(lambda: stored() == sessions, 40, lambda: f"{sessions} sessions with {domain}, not {stored()}", poll=0.2)


def attachment(transaction):
    message = email.message_from_bytes(transaction.content, policy=email.policy.SMTP)
    part, = message.iter_attachments()
    return message, part, json.loads(gzip.decompress(part.get_content()))


@pytest.fixture(scope="module")
def w():
    w = World(Box("tls-reports"))
    s = w.sinks = broken_hosts(w)
    for name in ("mixed", "bare", "unasked", "busy", "good", "bogus", "late"):
        s[name] = w.domain(f"{name}.example")
    s["testing"] = w.domain("testing.example", w.stranger.issue("mx.testing.example"))
    s["backup"] = w.host("backup.mixed.example", w.stranger.issue("backup.mixed.example"))
    for name in s:
        ask_for_reports(w, f"{name}.example")
    w.dns.txt("_smtp._tls.unasked.example")
    w.dns.mx("mixed.example", (10, "mx.mixed.example", None), (20, "backup.mixed.example", None))
    w.tlsa(s["mixed"], w.stranger.file)
    w.tlsa(s["backup"])
    w.tlsa(s["bogus"])
    w.dns.spoil(f"_{w.box.smtp_port}._tcp.mx.bogus.example", "TLSA")
    w.dns.spoil("_smtp._tls.late.example", "TXT")
    w.policy("testing.example", "testing")
    w.policy("good.example")
    ask_for_reports(w, "mixed.example", "mailto:tls%2Breports@Mixed.example", "ftp://no.example", f"https://collector.example:{w.web.port}/in")
    ask_for_reports(w, "busy.example", f"https://collector.example:{w.web.port}/busy")
    w.dns.publish()
    key = f"{w.box.dir}/dkim.key"
    Cli(w.box).ok("dkim", "new", key, "--domain", "src.example", "--selector", "s", "--type", "ed25519", config=False)
    w.box.start(config={**w.settings(tls_reports=REPORTS, timeouts={"idle": "0s", "command": "4s"}),
                        "dkim": {"keys": [{"domain": "src.example", "selector": "s", "key_file": key}]}})
    yield w
    w.close()


def test_broken_hosts(w):
    ids = {name: w.box.submit(f"user@{name}.example") for name in BROKEN}
    for name, id_ in ids.items():
        assert w.outcome(id_)["status"] == "deferred", name
        assert not [c for s in w.sinks[name].sessions for c in s.commands if c.startswith("MAIL")], name
    for name in BROKEN:
        wait_counted(w, f"{name}.example", len(w.sinks[name].sessions))
    Cli(w.box).ok("tls", "send-reports")
    for name, result in BROKEN.items():
        got = wait_until(lambda: counts(w.web.reports, f"{name}.example"), 30, name)
        assert got == {("tlsa" if name == "other-key" else "sts", result): len(w.sinks[name].sessions)}, name


def test_by_mail_and_https(w):
    """The report reaches a host that fails DANE, and is not counted itself."""
    cli, first, backup = Cli(w.box), w.sinks["mixed"], w.sinks["backup"]
    for n in range(3):
        assert w.send(f"{n}@mixed.example")["status"] == "delivered"
    failed, succeeded = len(first.sessions), len(backup.sessions)
    wait_counted(w, "mixed.example", failed + succeeded)
    assert cli.json("tls", "send-reports", "MIXED.example", "--dry-run")["reports"] >= 1
    assert all(r["reported"] == 0 for r in cli.json("tls", "reports", "mixed.example"))
    cli.ok("tls", "send-reports", "MIXED.example")
    t = wait_until(lambda: [t for s in (first, backup) for t in s.all("tls+reports@Mixed.example")])[-1]
    message, part, report = attachment(t)
    wait_until(lambda: report in w.web.reports)
    wait_until(lambda: counts(w.web.reports, "mixed.example") == {("tlsa", "tlsa-invalid"): failed, ("tlsa", "success"): succeeded})
    assert (t.sender, message["TLS-Report-Domain"], message["TLS-Report-Submitter"]) == ("tls@src.example", "mixed.example", "src.example")
    assert message["Subject"] == f"Report Domain: mixed.example Submitter: src.example Report-ID: <{report['report-id']}>"
    assert message.get_param("report-type") == "tlsrpt" and "d=src.example" in message["DKIM-Signature"]
    assert part.get_content_type() == "application/tlsrpt+gzip" and part.get_filename().startswith("src.example!mixed.example!")
    assert (report["organization-name"], report["contact-info"]) == (REPORTS["organization"], REPORTS["from"])
    good, = (p["policy"] for p in report["policies"] if p["policy"]["mx-host"] == [backup.name])
    assert good["policy-string"] == [tlsa_data(backup.certificate)]
    for detail in (d for p in report["policies"] for d in p["failure-details"]):
        assert (detail["receiving-mx-hostname"], detail["receiving-ip"], detail["sending-mta-ip"]) == (first.name, first.host, first.sessions[0].peer[0])
    stays(lambda: cli.run("tls", "send-reports", "mixed.example").returncode == 3, 1.5, "nothing more to report")


@pytest.mark.parametrize("name,expected", [("testing", ("sts", "certificate-not-trusted")), ("bare", ("no-policy-found", "success")),
                                           ("good", ("sts", "success")), ("bogus", ("tlsa", "dnssec-invalid"))])
def test_other_results(w, name, expected):
    w.send("user@unasked.example")
    w.send(f"user@{name}.example")
    wait_counted(w, f"{name}.example", 1)
    assert counts([r["report"] for r in Cli(w.box).json("tls", "reports", f"{name}.example")], f"{name}.example") == {expected: 1}
    assert Cli(w.box).json("tls", "reports", "unasked.example") == []


def test_record_that_cannot_be_looked_up_at_first(w):
    w.send("user@late.example")
    w.dns.spoiled.remove(("_smtp._tls.late.example.", "TXT"))
    w.dns.publish()
    wait_until(lambda: [r for r in w.box.api.get("/api/v1/tls-reports", domain="late.example")["reports"] if r["to"]], 40, poll=0.2)


def test_post_is_tried_again(w):
    w.web.pages["collector.example", "/busy"] = (503, {}, "")
    w.send("user@busy.example")
    wait_counted(w, "busy.example", 1)
    Cli(w.box).ok("tls", "send-reports", "busy.example")
    r, = w.box.log("deliverer").wait("delivery", rcpt="https@collector.example", status="deferred")
    assert "503" in r["reply"]
    w.web.pages["collector.example", "/busy"] = "thanks"
    wait_until(lambda: w.box.api.get(f"/api/v1/messages/{r['id']}")["state"] == "scheduled")
    Cli(w.box).ok("msg", "retry", r["id"])
    wait_until(lambda: counts(w.web.reports, "busy.example") == {("no-policy-found", "success"): 1})


@pytest.mark.parametrize("name,code,said", [
    ("GOOD", 0, ["enforce for mx.good.example", "by MTA-STS", "certificate verified", "https://collector.example"]),
    ("mixed", 0, ["no matching DANE TLSA records", "by DANE", "3 1 1 ", "certificate verified"]),
    ("testing", 0, ["mail would wait if the policy were enforced"]), ("bare", 0, ["the domain has no policy", "not verified"]),
    ("expired", 5, ["certificate has expired"]), ("bogus", 5, ["signature is wrong"]), ("nowhere", 4, ["does not exist"])])
def test_command(w, name, code, said):
    r = Cli(w.box).run("tls", f"{name}.example")
    assert r.returncode == code and all(text in r.stdout for text in said), r.stdout + r.stderr


def test_command_as_json(w):
    assert Cli(w.box).json("tls", "someone@good.example")["mail"] == "sent"
    assert Cli(w.box).run("tls", "no domain").returncode == 2


def test_once_a_day(box, monkeypatch):
    """The deliverer's clock is a day behind, so for the queue the day is over."""
    w = World(box)
    try:
        w.domain("a.example")
        ask_for_reports(w, "a.example")
        w.dns.publish()
        box.start(("scheduler",), config=w.settings(tls_reports={**REPORTS, "delay": "1s"}))
        yesterday = Clock(box.dir)
        yesterday.ahead(-1)
        yesterday.start(box.processes["deliverer"])
        box.start(("ingress",))
        w.send("user@a.example")
        wait_until(lambda: w.web.reports, 40)
        box.restart("scheduler", kill=True)
        box.restart("deliverer")
        w.send("today@a.example")
        wait_counted(w, "a.example", 2)
        stays(lambda: len({r["report-id"] for r in w.web.reports}) == 1, 2.5, "one report, and none about today")
        before, today = Cli(box).json("tls", "reports")
        assert (before["reported"], today["reported"]) == (1, 0)
        assert w.web.reports[0]["date-range"] == {"start-datetime": before["day"] + "T00:00:00Z", "end-datetime": before["day"] + "T23:59:59Z"}
    finally:
        w.web.close()
        w.dns.close()


@pytest.mark.deadline(240)
def test_cluster_loses_a_node():
    """Counts of two deliverers make one report, and the policy holds although its record is gone."""
    c = Cluster("tls-cluster", deliverers=2)
    w = World(c)
    try:
        sink = w.domain("a.example")
        w.policy("a.example")
        ask_for_reports(w, "a.example")
        w.dns.publish()
        # The first mail leaves at once, perhaps before the new cluster keeps notes.
        c.start(config={**w.settings(tls_reports=REPORTS, timeouts={"idle": "0s"}), "queue": {"shards": 1}})
        deliverers = [name for name in c.processes if name.startswith("deliverer")]
        for n in range(4):
            w.send(f"{n}@a.example")
        wait_counted(w, "a.example", len(sink.sessions))
        wait_until(lambda: Cli(c).json("notes", "mta-sts/a.example"))
        w.dns.txt("_mta-sts.a.example")
        w.dns.set("mta-sts.a.example", "A")
        w.dns.publish()
        lost = c.wait_leaders()[0]
        for name in (lost, *deliverers):
            c.kill(name)
        for name in deliverers:
            c.run(name)
        c.wait_leaders()
        c.wait_ready([*deliverers, "ingress"])
        for n in range(4):
            c.submit(f"later-{n}@a.example")
        for n in range(4):
            sink.wait(f"later-{n}@a.example")
        c.queue_empty()
        c.run(lost)
        c.wait_ready([lost])
        c.wait_spread()
        wait_counted(w, "a.example", len(sink.sessions))
        Cli(c).ok("tls", "send-reports")
        c.kill(c.wait_leaders()[0])
        wait_until(lambda: w.web.reports, 60)
        c.wait_leaders()
        assert "no sessions to report" in Cli(c).run("tls", "send-reports").stderr
        # A post whose result was lost with the leader may be repeated.
        assert counts({r["report-id"]: r for r in w.web.reports}.values(), "a.example") == {("sts", "success"): len(sink.sessions)}
    finally:
        w.close()
