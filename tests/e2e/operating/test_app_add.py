"""`app add` where a configuration exists: the printed URL works, and each option acts or fails."""

import contextlib
import http.client
import json
import re
import shutil
import subprocess
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import yaml
from harness import netns, tls
from harness.box import Box
from harness.cli import Cli
from harness.smtp import insecure

pytestmark = [pytest.mark.machine_time, pytest.mark.skipif(bool(netns.why_not()), reason=netns.why_not())]
USAGE = 2


@pytest.fixture(scope="module")
def site():
    """As after first-mailing.md: the HTTP API is on loopback without TLS, and the unsubscribe page has port 443."""
    with contextlib.closing(netns.Network([])), contextlib.closing(Box("app-add")) as box:
        box.cli, (cert, key) = Cli(box), tls.make(box.dir, "mail.example.com")
        for path in (box.dir, key):
            shutil.chown(path, "nobody")
        box.certificate = ("--tls-cert", cert, "--tls-key", key)
        box.first = ("--hostname", "mail.example.com", "--listen", "127.0.0.1:25", "--data-dir", "data")
        words = ("init", "--mailings", "--yes", "--domain", "example.com", "--user", "nobody")
        box.cli.ok(*words, *box.first, *box.certificate)
        subprocess.run(["chown", "-R", "root", box.dir], check=True)
        box.dns.mx("example.org", (10, "mx.example.org", box.sink.host))
        yield box.start(config=yaml.safe_load(Path(box.config_path).read_text()))


def add(site, kind, name, *options):
    return site.cli.run("app", "add", kind, name, "--domain", "example.com", *options)


def send_as_printed(said, to):
    url = urlsplit(re.search(r'"baseUrl", "(.*?)"', said)[1])
    secret = re.search(r'setApiKey\("(.*?)"', said)[1]
    if url.scheme == "https":
        c = http.client.HTTPSConnection("127.0.0.1", url.port, timeout=60, context=insecure())
    else:
        c = http.client.HTTPConnection(url.hostname, url.port, timeout=60)
    request = {
        "from": {"email": "app@example.com"},
        "personalizations": [{"to": [{"email": to}]}],
        "subject": "Hello",
        "content": [{"type": "text/plain", "value": "Hello"}],
    }
    with contextlib.closing(c):
        fields = {"Authorization": f"Bearer {secret}", "Content-Type": "application/json"}
        c.request("POST", "/v3/mail/send", json.dumps(request), fields)
        return url.geturl(), c.getresponse().status


def test_an_option_that_cannot_act_fails(site):
    before = Path(site.config_path).read_text()
    for kind, options, advice in (
        ("sendgrid", ("--hostname", "other.example.com"), "change hostname"),
        ("sendgrid", ("--listen", "127.0.0.1:26"), "change ingress.listeners"),
        ("sendgrid", ("--submission", "127.0.0.1:25"), "change ingress.listeners"),
        ("sendgrid", ("--unsubscribe", "127.0.0.1:8444"), "change feedback.unsubscribe.address"),
        ("sendgrid", ("--data-dir", site.dir), "change data_dir"),
        ("sendgrid", ("--user", "daemon"), "the owner of data_dir"),
        ("sendgrid", ("--http-api", "8443"), "must be an address"),
        ("sendgrid", ("--http-api", "0.0.0.0:8443"), "--tls-cert and --tls-key"),
        ("sendgrid", ("--http-api", "127.0.0.1:8443", *site.certificate[:2]), "--tls-cert and --tls-key"),
        ("sendgrid", site.certificate, "add --http-api"),
        ("symfony", (), "needs the HTTP API with TLS"),
    ):
        r = add(site, kind, "refused", *options)
        assert r.returncode == USAGE and advice in r.stderr, (options, r.stderr)
    assert Path(site.config_path).read_text() == before and "refused" not in site.cli.ok("tenant", "list")


def test_the_printed_url_takes_mail(site):
    r = add(site, "sendgrid", "plain", *site.first, "--unsubscribe", "0.0.0.0:443")
    assert r.returncode == 0 and "restart" not in r.stderr, r.stderr
    assert send_as_printed(r.stdout, "ann@example.org") == ("http://127.0.0.1:8025", 202)


def test_the_http_api_moves(site):
    for name, port, options in (("secure", 8443, site.certificate), ("moved", 9443, ())):
        r = add(site, "sendgrid", name, "--http-api", f"127.0.0.1:{port}", *options)
        assert r.returncode == 0 and "restart Postrider" in r.stderr, r.stderr
        site.restart("ingress")
        assert send_as_printed(r.stdout, f"{name}@example.org") == (f"https://mail.example.com:{port}", 202)
