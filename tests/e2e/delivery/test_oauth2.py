"""XOAUTH2 at a relay: a real Postfix, whose Dovecot asks the issuer about each token."""

import contextlib
import json
import pathlib
import re

import pytest

from harness import clock, tls
from harness.cli import Cli
from harness.dovecot import CONF, Dovecot, for_this_version
from harness.issuer import Issuer
from harness.postfix import Postfix
from harness.reload import reload
from harness.wait import wait_until


class TokenDovecot(Dovecot):
    def __init__(self, issuer):
        self.issuer = issuer
        super().__init__({}, mechanisms="xoauth2")

    def conf(self):
        settings = f"introspection_mode = post\nintrospection_url = {self.issuer.url}/introspect\n"
        settings += "active_attribute = active\nactive_value = true\n"
        pathlib.Path(self.dir, "oauth2").write_text(settings)
        section = "passdb {{\n driver = oauth2\n args = {dir}/oauth2\n}}"
        if for_this_version(CONF) != CONF:
            section = "oauth2 {{\n" + settings + "}}"
        return re.sub("passdb {{.*?}}", section, CONF, flags=re.DOTALL)


class Relayed:
    def __init__(self, box, stack):
        self.box, self.file = box, pathlib.Path(box.dir, "relay.json")
        self.file.parent.chmod(0o755)
        self.issuer = stack.enter_context(contextlib.closing(Issuer()))
        dovecot = stack.enter_context(contextlib.closing(TokenDovecot(self.issuer)))
        cert, key = tls.make(box.dir, "smart.test.example")
        relay = stack.enter_context(contextlib.closing(Postfix(("127.0.0.2", box.smtp_port), cert, key, dovecot.path)))
        box.dns.zone("smart.test.example A 127.0.0.1")
        hop = f"[smart.test.example]:{relay.port}"
        self.config = {
            "routes": [{"domain": "*", "via": hop}, {"domain": "dest.example", "via": "mx"}],
            "queue": {"retry": ["1h"]},
            "delivery": {
                "tls_ca_file": cert,
                "timeouts": {"idle": "1s"},
                "credentials": [{"next_hop": hop, "login": Issuer.user, "oauth2_file": str(self.file)}],
            },
        }

    def write(self, **more):
        client = {"token_uri": f"{self.issuer.url}/token", "client_id": "mailer", "scope": "smtp offline"}
        self.file.touch(0o600)
        self.file.write_text(json.dumps(client | {"client_secret": self.issuer.secret} | more), encoding="utf-16")

    def delivers(self, name):
        self.box.submit(f"{name}@far.example")
        self.box.sink.one(f"{name}@far.example", timeout=60)

    def problems(self):
        return [p["text"] for p in self.box.api.get("/api/v2/status")["problems"] if p["kind"] == "renewal_failing"]


@pytest.fixture
def site(box):
    with contextlib.ExitStack() as stack:
        yield Relayed(box, stack)


@pytest.mark.parametrize("token_bytes", [30, 2000], ids=["in the command", "after a challenge"])
def test_mail_goes_on_when_a_token_expires_or_is_revoked(box, site, token_bytes):
    site.issuer.token_bytes = token_bytes
    site.write()
    box.start(config=site.config)
    site.delivers("first")
    first = next(iter(site.issuer.expiry))
    wait_until(lambda: not site.issuer.is_valid(first), 90, advance=True)
    site.issuer.lifetime = 3600
    site.delivers("second")
    clock.advance(40)
    site.issuer.expiry.clear()
    site.delivers("third")
    assert len(site.issuer.expiry) == 1
    assert not box.log("deliverer").events("delivery", status="deferred") and not site.problems()


@pytest.mark.deadline(300)
def test_a_failed_renewal_keeps_the_mail(box, site):
    site.write()
    box.start(config=site.config)
    site.delivers("first")
    old, site.issuer.secret = site.issuer.secret, "another-secret"
    (text,) = wait_until(site.problems, 90, advance=True)
    assert "invalid_client" in text and str(site.file) in text
    site.delivers("with-the-old-token")
    clock.advance(40)
    box.log("deliverer").wait("delivery", id=box.submit("kept@far.example"), status="deferred")
    box.submit("bystander@dest.example")
    box.sink.one("bystander@dest.example")
    site.write()
    wait_until(lambda: box.sink.all("kept@far.example"), 400, advance=True)
    assert not site.problems()
    log = pathlib.Path(box.log("deliverer").path).read_text()
    assert not [secret for secret in (old, *site.issuer.expiry) if secret in log]


def test_retry_after_of_the_issuer(box, site):
    site.write()
    site.issuer.fault, site.issuer.retry_after = (429, {"error": "slow_down"}), "90"
    box.start(config=site.config)
    (text,) = wait_until(site.problems)
    assert "Retry-After: 90 s" in text
    site.issuer.fault = None
    reload(box, None, roles=["deliverer"])
    box.log("deliverer").wait("delivery", id=box.submit("kept@far.example"), status="deferred")
    wait_until(lambda: not site.problems(), 120, advance=True)
    first, second = site.issuer.asked[:2]
    assert second - first >= 90


def test_a_replaced_refresh_token_outlives_a_restart(box, site):
    tokens = site.issuer.refresh_tokens
    first = tokens[0]
    site.write(refresh_token=first)
    box.start(config=site.config)
    site.delivers("first")
    tokens.remove(first)
    box.restart("deliverer")
    site.delivers("second")
    tokens[:] = [first]
    box.restart("deliverer")
    site.delivers("third")


def test_doctor_tries_the_login(box, site):
    site.write(client_secret="wrong")
    box.write_config(site.config)
    assert "invalid_client" in Cli(box).run("doctor").stdout
    site.write()
    said = Cli(box).run("doctor").stdout
    assert site.issuer.expiry and "login was refused" not in said and "access token" not in said


@pytest.mark.parametrize(
    ("text", "mode", "message"),
    [
        ('{"client_secret": hunter2}', 0o600, "line 1"),
        ('{"token_uri": "http://login.example/", "client_id": "a", "client_secret": "hunter2"}', 0o600, "https URL"),
        ('{"token_uri": "https://login.example/", "client_id": "a"}', 0o600, "refresh_token"),
        ("[]", 0o600, "token_uri"),
        ("{}", 0o644, "chmod"),
    ],
)
def test_a_bad_file_is_explained(box, text, mode, message):
    path = pathlib.Path(box.dir, "relay.json")
    path.write_text(text)
    path.chmod(mode)
    box.write_config({"delivery": {"credentials": [{"next_hop": "a.example", "login": "a", "oauth2_file": str(path)}]}})
    done = Cli(box).run("config", "check")
    assert done.returncode != 0 and message in done.stdout + done.stderr and "hunter2" not in done.stdout + done.stderr
