"""Tokens of an identity provider on the admin API."""

import json
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from harness import clock, tls
from harness.admin import Admin
from harness.box import Background, Box
from harness.cli import Cli
from harness.jwt import Keys
from harness.ports import free_port
from harness.reload import reload
from harness.wait import wait_until

GROUPS = [
    {"name": "support"},
    {"name": "readers", "content": True},
    {"name": "Admins", "role": "admin"},
    {"name": "on call", "role": "operator"},
]
STATUS = "/api/v2/status"


class Provider(ThreadingHTTPServer):
    def __init__(self, directory):
        super().__init__(("127.0.0.1", 0), Answer)
        self.certificate, key = tls.make(directory, "localhost")
        self.socket = tls.server_context(self.certificate, key).wrap_socket(self.socket, server_side=True)
        self.issuer = self.calls_itself = f"https://localhost:{self.server_port}/staff"
        self.keys, self.asked, self.awake = Keys(), 0, threading.Event()
        self.awake.set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request, client_address):
        pass

    def token(self, groups, **claims):
        return self.keys.token(**{"iss": self.issuer, "aud": "postrider", "groups": groups, **claims})


class Answer(BaseHTTPRequestHandler):
    def do_GET(self):
        p = self.server
        p.asked += 1
        p.awake.wait(60)
        pages = {
            "/staff/.well-known/openid-configuration": {"issuer": p.calls_itself, "jwks_uri": p.issuer + "/certs"},
            "/staff/certs": p.keys.jwks,
        }
        body = json.dumps(pages[self.path]).encode()
        self.send_response(200)
        # Python sends no close_notify, and newer libcurl needs one of them
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *args):
        pass


@pytest.fixture
def b(request):
    box = Box(request.node.name)
    box.provider, box.web = Provider(box.dir), f"127.0.0.1:{free_port()}"
    box.oidc = {
        "issuer": box.provider.issuer,
        "audience": "postrider",
        "ca_file": box.provider.certificate,
        "groups": GROUPS,
    }
    box.start(config={"admin": {"dashboard": box.web, "oidc": box.oidc}})
    yield box
    box.provider.awake.set()
    box.provider.shutdown()
    box.close()


def ask(b, token, path=STATUS, body=None):
    method, headers = "POST" if body else "GET", {"Content-Type": "application/json"}
    status, text, _ = Admin(b.web, token=token).request(method, path, body and json.dumps(body), headers)
    return status, text.decode()


def wait_for(b, token, status):
    """Skips the pause between two loads of the keys."""
    wait_until(lambda: clock.advance(11) or ask(b, token)[0] == status, 60, lambda: str(ask(b, token)))


pytestmark = pytest.mark.machine_time  # for the provider's certificate


def test_groups_give_roles(b):
    token, suspend = b.provider.token, {"action": "suspend", "destination": "dest.example"}
    wait_for(b, token(["support"]), 200)
    assert ask(b, token(["support"]), "/api/v2/suspensions", suspend)[0] == 403
    assert ask(b, token(["support", "on call"], email="ann@example.com"), "/api/v2/suspensions", suspend)[0] == 200
    assert b.log("scheduler").events("audit", who="ann@example.com")
    content = f"/api/v2/messages/{b.submit()}/content"
    assert [ask(b, token(g), content)[0] for g in (["Admins"], ["support", "readers"], "readers")] == [403, 200, 200]
    for groups in (["Former Admins"], ["admins"], [], None, [["Admins"]], {"Admins": True}):
        status, text = ask(b, token(groups))
        assert status == 403 and "none of the token's groups" in text, groups
    for wrong, why in (
        (token(["Admins"], exp=int(time.time()) - 600), "expired"),
        (token(["Admins"], aud="another"), "another audience"),
        (token(["Admins"], iss="https://other.example"), "another issuer"),
        (Keys().token(iss=b.provider.issuer, aud="postrider", groups=["Admins"]), "signature is wrong"),
        ("eyJ.junk", "not a signed token"),
        (None, "a token is needed"),
    ):
        status, text = ask(b, wrong)
        assert status == 401 and why in text
    assert "eyJ" not in b.log("scheduler").text()

    reload(b, {"admin": {"dashboard": b.web, "oidc": {**b.oidc, "groups_claim": "realm_access.roles"}}})
    assert ask(b, token(["Admins"]))[0] == 403
    assert ask(b, token([], realm_access={"roles": ["Admins"]}))[0] == 200


def test_an_unverified_claim_gives_no_role_and_no_name(b):
    def status(**claims):
        return ask(b, b.provider.token([], **claims))[0]

    def roles_from(claim):
        oidc = {**b.oidc, "groups_claim": claim, "groups": [{"name": ann, "role": "admin"}]}
        reload(b, {"admin": {"dashboard": b.web, "oidc": oidc}})

    ann = "ann@example.com"
    token = b.provider.token(["Admins"], sub="u1", email=ann, email_verified=False)
    wait_for(b, token, 200)
    assert ask(b, token, "/api/v2/suspensions", {"action": "suspend", "destination": "dest.example"})[0] == 200
    assert {e["who"] for e in b.log("scheduler").events("audit")} == {"u1"}
    for claim in ("email", "phone_number", "https://example.com/email"):
        roles_from(claim)
        assert status(sub="u1", **{claim: ann}) == 200
        for values, wanted in (([True, "true", 1, None], 200), ([False, "false", "False", 0, "0"], 403)):
            for value in values:
                assert status(sub="u1", **{claim: ann, f"{claim}_verified": value}) == wanted, (claim, value)
    roles_from("user.email")
    assert [status(user={"email": ann, "email_verified": value}) for value in (True, False)] == [200, 403]


def test_keys_follow_the_provider(b):
    p = b.provider
    p.calls_itself += "/"
    assert ask(b, p.token("support"))[0] == 503
    assert b.log("scheduler").events("oidc_keys_failed")
    p.calls_itself = p.issuer
    old = p.token("support", exp=int(time.time()) + 86400)
    wait_for(b, old, 200)

    p.keys = Keys()
    new = p.token("support", exp=int(time.time()) + 86400)
    wait_for(b, new, 200)
    assert ask(b, old)[0] == 401

    p.awake.clear()
    clock.advance(601, step=30)  # the other daemons may lose the scheduler
    before, waiting = p.asked, Background(ask, b, new)
    wait_until(lambda: p.asked > before)
    assert ask(b, new)[0] == 200 and b.api.status_of(STATUS) == 200
    assert waiting.result()[0] == 200


@pytest.mark.parametrize(
    "oidc, says",
    [
        ({"issuer": "https://login.example"}, "both issuer and audience"),
        ({"issuer": "http://login.example", "audience": "a"}, "must be an https URL"),
    ],
)
def test_unsafe_settings_are_refused(box, oidc, says):
    box.write_config({"admin": {"oidc": oidc}})
    r = Cli(box).run("config", "check")
    assert r.returncode != 0 and says in r.stdout + r.stderr
