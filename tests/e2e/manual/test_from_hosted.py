"""from-hosted.md as printed, with its ports, in a network of its own."""

import contextlib
import json
import os
import re
import shlex
import shutil
import smtplib
import subprocess
from pathlib import Path

import pytest
import yaml
from harness import manual, netns, tls
from harness.box import Box
from harness.cli import Cli
from harness.hosted import parsed
from harness.smtp import insecure, mail

PAGE, ANN = "from-hosted.md", "ann@example.org"
pytestmark = [pytest.mark.machine_time, pytest.mark.skipif(bool(netns.why_not()), reason=netns.why_not())]


def printed(words):
    (line,) = manual.lines(PAGE, words)
    return shlex.split(line.removeprefix("sudo "))[1:]


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(netns.Network([])), contextlib.closing(Box("from-hosted")) as box:
        box.cli, (box.cert, box.key) = Cli(box), tls.make(box.dir, "mail.example.com")
        for path in (box.dir, box.key):
            shutil.chown(path, "nobody")
        words = [{"tls.crt": box.cert, "tls.key": box.key}.get(os.path.basename(w), w) for w in printed("app add")]
        box.said = box.cli.ok(*words, "--data-dir", "data", "--user", "nobody")
        subprocess.run(["chown", "-R", "root", box.dir], check=True)  # as whom the box runs its daemons
        box.dns.mx("example.org", (10, "mx.example.org", box.sink.host))
        yield box.start(config=yaml.safe_load(Path(box.config_path).read_text()))


def curl(site, secret, *fields):
    words = [word.replace("$SECRET", secret) for word in printed("curl")]
    here = ["--cacert", site.cert, "--noproxy", "*", "--connect-to", "mail.example.com::127.0.0.1:"]
    more = [word for field in fields for word in ("--form-string", field)]
    return subprocess.run(
        ["curl", *here, *words, *more], capture_output=True, text=True, check=False, timeout=60
    ).stdout


def test_the_page(site):
    assert re.sub(r"pr_[\w-]+", "pr_...", site.said).endswith(manual.block(PAGE, "app add").split("\n...\n")[1])
    pasted = json.loads("{" + site.said.split("config.production.json:")[1] + "}")
    codes, news = pasted["mail"]["options"]["auth"]["api_key"], pasted["bulkEmail"]["mailgun"]["apiKey"]
    assert "Queued" in curl(site, news, "h:List-Unsubscribe=<https://example.com/leave>")
    got = parsed(site.sink.one(ANN))
    assert (
        got.get_all("List-Unsubscribe") == ["<https://example.com/leave>"] and "d=example.com" in got["DKIM-Signature"]
    )
    assert "pool" in curl(site, news, "o:sending-ip-pool=other")
    assert "not a verified domain" in curl(site, news, "h:Sender=ceo@bank.example")

    Path(site.dir, "unsubscribes.csv").write_text(f"address,tags,created_at\n{ANN},*,2026-05-01\n")
    site.cli.ok(*printed("suppress import"))
    assert "Queued" in curl(site, news) and "Queued" in curl(site, codes)
    site.queue_empty()
    assert [parsed(t)["Feedback-ID"].split(":")[2] for t in site.sink.all(ANN)] == ["bulk", "transactional"]


def test_a_running_server_gets_more_applications(site):
    lines = site.cli.json("app", "add", "listmonk", "--domain", "Example.com.")["lines"]
    said = dict(re.findall(r"  (.*): (.*)", lines))
    with smtplib.SMTP("127.0.0.1", int(said["Port"]), "app.example.com", 60) as c:
        c.starttls(context=insecure())
        c.login(said["Username"], said["Password"])
        c.sendmail("news@example.com", "bob@example.org", mail(sender="news@example.com"))
    site.sink.one("bob@example.org")
    before = Path(site.config_path).read_text()
    for words, code in (("sendgrid ghost --domain example.com", 4), ("sendgrid", 2), ("other --domain example.com", 2)):
        assert site.cli.run("app", "add", *words.split()).returncode == code
    assert Path(site.config_path).read_text() == before
    for kind in set(
        re.findall(r"`(\w+)`", " ".join(re.findall(r"(?m)^\| (.*?) \|.*format=mailgun", manual.text_of(PAGE))))
    ):
        made = site.cli.json("app", "add", kind, "--domain", "example.com")
        assert made["credentials"][0]["secret"] in made["lines"] and made["lines"].endswith("\n")


def test_a_customer_stays_narrow(site):
    (credential,) = site.cli.json("tenant", "add", "shop", "--credential", "app")["credentials"]
    assert credential["protections"] and "not a verified domain" in curl(site, credential["secret"])


def test_the_http_api_is_switched_on(site):
    del site.overrides["ingress"]["http"]
    site.write_config()
    words = ("app", "add", "sendgrid", "--domain", "blog.example")
    assert "--tls-cert" in site.cli.run(*words).stderr
    r = site.cli.run(*words, "--tls-cert", site.cert, "--tls-key", site.key, "--http-api", "127.0.0.1:9443")
    assert "https://mail.example.com:9443" in r.stdout and "._domainkey.blog.example" in r.stdout, r.stderr
    assert "restart Postrider" in r.stderr
    assert yaml.safe_load(Path(site.config_path).read_text())["ingress"]["dialects"] == ["mailgun", "sendgrid"]
