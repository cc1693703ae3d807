"""from-hosted.md as printed, with its ports, in a network of its own."""

import base64
import contextlib
import http.client
import json
import os
import re
import shlex
import shutil
import smtplib
import subprocess
from pathlib import Path
from urllib.parse import urlencode, urlsplit

import pytest
import yaml
from harness import manual, netns, package_users, tls
from harness.box import Box
from harness.cli import Cli
from harness.customers import Customers
from harness.feedback import CLICK, web
from harness.hosted import parsed
from harness.sendmail import Family
from harness.smtp import insecure, mail

PAGE, ANN = "from-hosted.md", "ann@example.org"
KINDS = re.findall(r"`(\w+)`", " ".join(re.findall(r"(?m)^\| (.*?) \| [^|]*(?:API|SMTP)", manual.text_of(PAGE))))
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
        subprocess.run(["chown", "-R", "root", box.dir], check=True)  # as whom the box runs its commands
        package_users.give(f"{box.dir}/data/maildrop", package_users.OWNER)  # sendmail checks who owns the socket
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


def send_as(kind, secret, to, subject, domain="example.com"):
    """A newsletter or a password reset, with no class, as this kind of application sends it."""
    sender, is_news = f"news@{domain}", subject != "Reset"
    if kind in ("listmonk", "discourse"):
        field = "X-Listmonk-Campaign: 1\r\n" if kind == "listmonk" else "Precedence: list\r\n"
        with smtplib.SMTP("127.0.0.1", 587, "app.example.com", 60) as c:
            c.starttls(context=insecure())
            c.login(f"my-{kind}", secret)
            c.sendmail(sender, to, mail(subject, sender=sender, extra=field * is_news))
        return
    text = "%unsubscribe_url%" if is_news else "Hi"
    if kind == "sendgrid":
        request = {"from": {"email": sender}, "subject": subject, "content": [{"type": "text/plain", "value": text}]}
        request["personalizations"] = [{"to": [{"email": one}]} for one in to]
        request["tracking_settings"] = {"subscription_tracking": {"enable": is_news, "substitution_tag": text}}
        path, body, login, form = "/v3/mail/send", json.dumps(request), f"Bearer {secret}", "json"
    else:
        body = urlencode({"from": sender, "to": ",".join(to), "subject": subject, "text": text, "o:tag": "app"})
        login = "Basic " + base64.b64encode(f"api:{secret}".encode()).decode()
        path, form = f"/v3/{domain}/messages", "x-www-form-urlencoded"
    with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", 8443, timeout=60, context=insecure())) as c:
        c.request("POST", path, body, {"Authorization": login, "Content-Type": f"application/{form}"})
        answer = c.getresponse()
        assert answer.status // 100 == 2, answer.read()


def add(site, kind, name, domain="example.com"):
    """The secrets in the lines to paste."""
    return re.findall(r"pr_[\w-]+", site.cli.json("app", "add", kind, name, "--domain", domain)["lines"])


def leave(site, reader):
    link = parsed(site.sink.one(reader))["List-Unsubscribe"].strip("<> ")
    assert web(443, "POST", urlsplit(link).path, CLICK, context=insecure())[0] == 200


def subjects(site, reader):
    site.queue_empty()
    return sorted(parsed(t)["Subject"] for t in site.sink.all(reader))


def sendmail(site, to, subject, fields=""):
    sender = "news@example.com"
    Family(site).ok("sendmail", "-f", sender, to, text=mail(subject, sender=sender, extra=fields))


@pytest.mark.parametrize("kind", KINDS)
def test_who_left_gets_resets_and_no_newsletters(site, kind):
    readers = left_earlier, leaves, stays = [f"{name}.{kind}@example.org" for name in ("eve", "ann", "bob")]
    sendmail(site, left_earlier, "December", "Precedence: bulk\r\n")
    leave(site, left_earlier)
    secrets = add(site, kind, f"my-{kind}")  # only Ghost has a second one, for newsletters
    send_as(kind, secrets[-1], readers, "January")
    leave(site, leaves)
    send_as(kind, secrets[-1], readers, "February")
    send_as(kind, secrets[0], readers, "Reset")
    sendmail(site, leaves, "Receipt")
    assert subjects(site, left_earlier) == ["December", "Reset"]
    assert subjects(site, leaves) == ["January", "Receipt", "Reset"]
    assert subjects(site, stays) == ["February", "January", "Reset"]


def test_two_applications_on_a_second_domain(site):
    add(site, "django", "first", "second.example")
    Customers(site).verified_domain("first", "second.example")
    send_as("rails", add(site, "rails", "next", "second.example")[0], ["cem@example.org"], "Reset", "second.example")
    assert "d=second.example" in parsed(site.sink.one("cem@example.org"))["DKIM-Signature"]
    site.cli.ok("tenant", "add", "florist")
    site.cli.ok("domain", "move", "second.example", "florist")
    refused = site.cli.run("app", "add", "rails", "third", "--domain", "second.example")
    assert refused.returncode == 4 and "the tenant florist has this domain" in refused.stderr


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
