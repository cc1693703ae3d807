"""`postrider init` writes a configuration that is safe for a first campaign, and `config check` warns of one that is
not."""

import contextlib
import json
import os
import pty
import re
import shutil
import smtplib
import subprocess

import dkim
import pytest
import yaml
from harness import netns, tls
from harness.box import ROOT, Box, merge, program
from harness.cli import Cli
from harness.config_files import check_all, folder, write  # noqa: F401
from harness.reload import reload
from harness.sendmail import Family
from harness.smtp import mail

ANSWERS = ["--hostname", "mail.example.com", "--selector", "2026-11"]


def init(path, *options, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE):
    argv = [program("postrider"), "init", path, *options]
    return subprocess.run(argv, stdin=stdin, stdout=subprocess.PIPE, stderr=stderr, text=True, timeout=120, check=False)


def read(path):
    with open(path, encoding="utf-8") as f:
        return f.read()


def test_a_first_campaign(folder):  # noqa: F811
    path = f"{folder}/etc/postrider.yaml"
    made = init(path, *ANSWERS, "--data-dir", f"{folder}/data", "-o", "json")
    assert made.returncode == 0, made.stderr
    records = {(r["name"], r["type"]): r["value"] for r in json.loads(made.stdout)["records"]}
    assert records["bounces.example.com", "MX"] == "10 mail.example.com."
    assert os.stat(f"{folder}/etc/2026-11.example.com.pem").st_mode & 0o077 == 0
    written = yaml.safe_load(read(path))
    safe = {name: written[name] for name in written.keys() - {"hostname", "data_dir", "admin", "ingress"}}

    chart = read(f"{ROOT}/deploy/helm/examples/campaign.yaml").replace("/etc/postrider/sending", f"{folder}/etc")
    assert yaml.safe_load(chart)["config"] == merge(safe, {"tables": None, "rewrite": None})  # pods have no cron

    box = Box("init", merge(safe, {"ingress": {"trusted_networks": written["ingress"]["trusted_networks"]}}))
    box.overrides = merge(box.overrides, {"hostname": written["hostname"], "ingress": {"own_domains": []}})
    try:
        assert Cli(box).json("config", "check", path) == {"errors": 0, "warnings": 0, "messages": []}
        box.start()
        box.dns.mx("hosted.example", (10, "aspmx.l.google.com", box.sink.host))
        box.submit("ann@hosted.example", mail(), sender="news@customer.example")
        got = box.sink.one("ann@hosted.example")
        assert got.sender.endswith("@bounces.example.com")
        assert dkim.verify(got.content, dnsfunc=lambda name, **_: records[name.decode().rstrip("."), "TXT"].encode())
        box.log("deliverer").wait("delivery", dest="google")

        box.dns.mx("example.com", (10, "mx.example.com", box.sink.host))
        Family(box).ok("sendmail", "root", text="Subject: the backup has failed\n\ndisk full\n")
        box.sink.one("postmaster@example.com")

        with smtplib.SMTP(*box.address, "app.example.com") as client:
            for notify in ("FAILURE", "NEVER"):
                client.sendmail("app@example.com", f"{notify}@dest.example", mail(), rcpt_options=[f"NOTIFY={notify}"])
        assert box.sink.one("FAILURE@dest.example").sender == "app@example.com"
        assert box.sink.one("NEVER@dest.example").sender.endswith("@bounces.example.com")
    finally:
        box.close()

    before = read(path)
    again = init(path, *ANSWERS)
    assert again.returncode == 4 and read(path) == before


def test_questions_on_a_terminal(folder):  # noqa: F811
    """A wrong answer is asked for again."""
    ours, theirs = pty.openpty()
    os.write(ours, "mail\nMail.Bücher.example.\n\n10.0.0.0/33\n10.1.0.0/16 10.2.0.7\n\n".encode())
    os.write(ours, b"yes\nsmtp.provider.example\n\n")
    made = init(f"{folder}/postrider.yaml", stdin=theirs, stderr=theirs)
    os.close(ours)
    os.close(theirs)
    assert made.returncode == 0 and "_dmarc.xn--bcher-kva.example. IN TXT" in made.stdout
    written = yaml.safe_load(read(f"{folder}/postrider.yaml"))
    assert written["hostname"] == "mail.xn--bcher-kva.example"
    assert written["ingress"]["trusted_networks"] == ["10.1.0.0/16", "10.2.0.7/32"]
    assert written["routes"] == [{"domain": "*", "via": "[smtp.provider.example]:587"}]


def test_a_relay_with_a_login(folder):  # noqa: F811
    path, relay = f"{folder}/etc/postrider.yaml", ["--relay", "smtp.provider.example:465", "--relay-login", "app"]
    assert init(path, *ANSWERS, *relay).returncode == 2 and not os.listdir(f"{folder}/etc")
    with open(write(folder, "typed", "some words\n"), encoding="utf-8") as typed:
        made = init(path, *ANSWERS, *relay, stdin=typed)
    assert made.returncode == 0 and "feedback" not in read(path), made
    (login,) = yaml.safe_load(read(path))["delivery"]["credentials"]
    assert (login["next_hop"], login["login"]) == ("[smtp.provider.example]:465", "app")
    assert read(login["password_file"]) == "some words" and os.stat(login["password_file"]).st_mode & 0o077 == 0


def test_return_paths_and_signatures_fit_the_route(box):
    assert init(f"{box.dir}/first.yaml", *ANSWERS).returncode == 0
    written = yaml.safe_load(read(f"{box.dir}/first.yaml"))
    keys, other = written["dkim"]["keys"], f"{box.dir}/ed.pem"
    Cli(box).ok("dkim", "new", other, "--domain=src.example", "--selector=ed", "--type=ed25519", config=False)
    keys += [{"domain": "src.example", "selector": "ed", "key_file": other}, {**keys[0], "domain": "src.example"}]
    routes = [{"domain": "relayed.example", "via": f"[{box.sink.host}]:{box.sink.port}"}]
    box.start(config={"routes": routes, **{name: written[name] for name in ("dkim", "feedback")}})

    def seen(rcpt):
        got = box.sink.one(rcpt)
        return got.sender.split("@")[1], re.findall(r"\sa=(\w+)-sha256;.*?\sd=([\w.]+)", got.header.decode(), re.S)

    direct = "bounces.example.com", [("ed25519", "src.example"), ("rsa", "src.example"), ("rsa", "example.com")]
    box.submit(["a@dest.example", "a@relayed.example"])
    assert seen("a@dest.example") == direct
    assert seen("a@relayed.example") == ("src.example", [("rsa", "src.example")])
    box.submit("b@relayed.example", mail(sender="s@keyless.example"))
    assert seen("b@relayed.example") == ("src.example", [("rsa", "example.com")])
    reload(box, {"dkim": {"via_relay": "all"}, "feedback": {"verp": {"via_relay": True}}})
    box.submit("c@relayed.example")
    assert seen("c@relayed.example") == direct


@pytest.mark.parametrize(
    ("option", "value", "said"),
    [
        ("--domain", "a b.example", "--domain"),
        ("--domain", "x.example\nroutes: []", "--domain"),
        ("--selector", "../x", "--selector"),
        ("--listen", "25", "--listen"),
        ("--relay", 'a.example"}', "--relay"),
        ("--relay", "a.example:99999", "--relay"),
        ("--relay-login", "app", "needs --relay"),
        ("--service", "--yes", "--tls-cert is needed"),
        ("--service", "--tls-cert=missing.crt", "cannot read"),
        ("--submission", "127.0.0.1:587", "needs --service"),
        ("--mailings", "--yes", "certbot"),
        ("--warm-up", "mail.example.com", "IPv4"),
        ("--trust", "office", "--trust"),
        ("--trust", "0.0.0.0/0", "open relay"),
    ],
)
def test_a_wrong_answer_writes_nothing(folder, option, value, said):  # noqa: F811
    made = init(f"{folder}/etc/postrider.yaml", "--hostname", "mail.example.com", option, value)
    assert made.returncode == 2 and said in made.stderr and os.listdir(folder) == ["data"], made.stderr


def test_the_charts_service_has_the_same_settings(folder):  # noqa: F811
    path, (certificate, key) = f"{folder}/etc/postrider.yaml", tls.make(folder)
    options = ["--service", "--tls-cert", certificate, "--tls-key", key, "--data-dir", f"{folder}/data"]
    made = init(path, *ANSWERS, *options)
    assert made.returncode == 0, made.stderr
    chart = read(f"{ROOT}/deploy/helm/examples/service.yaml").replace("/etc/postrider/sending", f"{folder}/etc")
    # Names, addresses and certificates come from the chart, and pods have no cron.
    local = dict.fromkeys(("hostname", "data_dir", "admin", "tables", "rewrite"))
    web = dict.fromkeys(("url", "address", "certificate", "key", "proxy_networks"))
    local["ingress"] = {**dict.fromkeys(("listeners", "certificates", "trusted_networks")), "http": web}
    local["feedback"] = {"unsubscribe": web}
    assert merge(yaml.safe_load(chart)["config"], local) == merge(yaml.safe_load(read(path)), local)


def test_a_service_needs_a_certificate_that_works(folder):  # noqa: F811
    certificate, key = tls.make(folder)
    made = init(f"{folder}/etc/postrider.yaml", *ANSWERS, "--service", "--tls-cert", key, "--tls-key", certificate)
    assert made.returncode == 2 and not os.path.exists(f"{folder}/etc"), made.stderr


def test_mailings_behind_nat_with_a_key_that_only_root_can_read(folder):  # noqa: F811
    if why := netns.why_not():
        pytest.skip(why)
    path, (certificate, key) = f"{folder}/etc/postrider.yaml", tls.make(folder)
    options = [*ANSWERS, "--mailings", "--tls-cert", certificate, "--tls-key", key, "--warm-up", "203.0.113.7"]
    options += ["--data-dir", f"{folder}/data", "--user", "nobody"]
    os.chmod(folder, 0o755)
    shutil.chown(f"{folder}/data", "nobody")

    def doctor():
        argv = [program("postrider"), "doctor", "-c", path, "--dns", "127.0.0.1:1", "-o", "json"]
        found = json.loads(subprocess.run(argv, capture_output=True, check=False).stdout)
        return [(f["verdict"], key in f["text"]) for f in found if f["check"] == "config"]

    with contextlib.closing(netns.Network(["router"])):
        assert "not behind NAT" in init(path, *options).stderr
        netns.ip("route", "add", "203.0.113.7", "via", "10.77.1.2")
        assert "chown nobody" in init(path, *options).stderr
        assert yaml.safe_load(read(path))["sources"][0]["bind_ipv4"] == "10.77.1.1"
        assert ("bad", True) in doctor()
        shutil.chown(key, "nobody")
        assert doctor() == [("good", False)]


def test_the_check_warns_of_unsafe_sending(folder):  # noqa: F811
    def warned(text):
        found = " ".join(message for severity, _, message in check_all(folder, text) if severity == "warning")
        return [word for word in ("provider_file", "dkim.keys") if word in found]

    senders = "ingress: {trusted_networks: [127.0.0.1/32]}\n"
    assert warned(senders) == ["dkim.keys"]
    senders += "provider_file: none\n"
    assert warned(senders) == ["provider_file", "dkim.keys"]
    assert warned(senders + 'limits: [{destination: "mx:*", connections: 5}]\n') == ["dkim.keys"]
    assert warned(senders + 'routes: [{domain: "*", via: "[192.0.2.1]:25"}]\n') == []
    assert warned("ingress: {own_domains: [example.com]}\n") == []
