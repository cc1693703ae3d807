"""Refusals of known applications are counted, and are a problem when most requests fail. Those of others never are."""

import base64

import pytest

from harness.box import merge
from harness.cli import Cli
from harness.hosted import SENDER, Hosted
from harness.inject import Api, simple
from harness.smtp import mail
from harness.wait import wait_until

SAMPLE = 10
UNTRUSTED = "127.0.0.9"


@pytest.fixture
def site(box, request):
    """Its parameter is the section `customers`."""
    site = Hosted(box)
    box.overrides = merge(box.overrides, {"customers": getattr(request, "param", {})})
    listener = {**box.base()["ingress"]["listeners"][0], "auth": "optional", "auth_in_clear": True}
    box.start(config=site.config({"ingress": {"limits": {"message_size": "64KiB"}, "listeners": [listener]}}))
    return site.sign_up()


def counted(box, protocol):
    samples = box.admin("ingress").metrics().samples
    ours = [(labels, n) for name, labels, n in samples if name == "postrider_application_requests_total"]
    return {labels["result"]: n for labels, n in ours if n and labels["protocol"] == protocol}


def problems(box):
    return [p for p in box.api.get("/api/v2/status")["problems"] if p["kind"] == "application_refused"]


def native(site, secret=None, **fields):
    return Api(site.port, secret or site.secret).post(simple("a@dest.example") | {"from": SENDER, **fields})[0]


def log_in(site, secret):
    c = site.box.smtp(source=UNTRUSTED)
    return c, c.cmd("AUTH PLAIN " + base64.b64encode(f"\0shop\0{secret}".encode()).decode()).code


def test_every_dialect_counts_and_a_repair_ends_the_problem(site):
    box = site.box
    assert native(site) == 200
    for _ in range(3):
        assert native(site, to="not an address") == 422
        assert site.mailgun("not an address")[0] == 400
    assert native(site, **{"from": "a@foreign.example"}) == 403
    assert native(site, text="x" * 200_000) == 413
    assert site.sendgrid("a@dest.example", template_id="d-gone")[0] == 400
    assert counted(box, "http") == {"accepted": 1, "invalid": 7, "forbidden": 1, "too_large": 1}
    assert not box.log("ingress").events("problem", kind="application_refused")

    assert site.sendgrid("a@dest.example", template_id="d-gone")[0] == 400
    (problem,) = wait_until(lambda: problems(box))
    assert "10 of 11 recent requests" in problem["text"] and "tenant shop" in problem["text"]
    assert "d-gone" in problem["text"] and site.secret not in problem["text"]
    assert Cli(box).run("status", "--check").returncode != 0
    for _ in range(SAMPLE):
        assert site.sendgrid("a@dest.example")[0] == 202
    wait_until(lambda: not problems(box))


@pytest.mark.parametrize(
    ("site", "invalid_is_serious", "limit_is_serious"),
    [
        ({"own_tenants": ["shop"]}, True, True),
        ({}, True, False),
        ({"self_service": True}, False, False),
        ({"own_tenants": ["blog"]}, False, False),
    ],
    ids=["own", "unknown", "self-service", "not-own"],
    indirect=["site"],
)
def test_a_customer_does_not_degrade_health(site, invalid_is_serious, limit_is_serious):
    def is_serious(reason):
        (problem,) = wait_until(lambda: [p for p in problems(site.box) if reason in p["text"]])
        return not problem.get("warning")

    assert all(site.sendgrid("a@dest.example", template_id="d-gone")[0] == 400 for _ in range(SAMPLE))
    assert is_serious("d-gone") == invalid_is_serious
    site.api.change("tenants", "shop", intake_rate="1/h")
    wait_until(lambda: native(site) == 429)
    assert is_serious("intake rate") == limit_is_serious


def test_wrong_secrets_and_untrusted_clients_are_no_problem(site):
    box, wrong = site.box, site.secret[:-8] + "0" * 8
    assert native(site) == 200
    for _ in range(2 * SAMPLE):
        assert native(site, wrong) == 401
        assert site.mailgun("a@dest.example", secret="guess")[0] == 401
        c, code = log_in(site, wrong)
        with c:
            assert code != 235
            c.expect("MAIL FROM:<s@far.example>", 250)
            c.expect("RCPT TO:<x@victim.example>", 550)
    assert box.admin("ingress").metrics().sum("postrider_http_unauthorized_total") == 4 * SAMPLE
    assert (counted(box, "http"), counted(box, "smtp")) == ({"accepted": 1}, {})
    assert not box.log("ingress").events("problem", kind="application_refused")


@pytest.mark.parametrize("protocol", ["http", "smtp"])
def test_a_secret_that_has_worked_still_names_its_application(site, protocol):
    def works():
        if protocol == "http":
            return native(site) == 200
        c, code = log_in(site, site.secret)
        c.close()
        return code == 235

    assert works()
    site.api.delete("credentials", site.secret.split("_")[1])
    assert not any(works() for _ in range(SAMPLE))
    assert counted(site.box, protocol)["credential"] == SAMPLE
    (problem,) = wait_until(lambda: problems(site.box))
    assert problem["warning"], "a customer's credential is revoked on purpose"


def test_an_smtp_transaction_counts_once(box):
    box.start(config={"ingress": {"limits": {"message_size": "64KiB"}}})
    with box.smtp() as c:
        c.envelope("s@src.example", "good@dest.example")
        assert c.cmd("RCPT TO:<not an address>").code >= 500
        assert c.data(mail()) == 250
        c.expect("MAIL FROM:<s@src.example> SIZE=999999", 552)
        c.expect("RCPT TO:<good@dest.example>", 503)
        c.envelope("s@src.example", "good@dest.example")
        assert c.data(mail(body=("x" * 70 + "\r\n") * 2000)) == 552
    assert counted(box, "smtp") == {"accepted": 1, "too_large": 2}
    for _ in range(SAMPLE - 2):
        with box.smtp() as c:
            c.expect("MAIL FROM:<s@src.example>", 250)
            assert all(c.cmd("RCPT TO:<not an address>").code >= 500 for _ in range(2))
    (problem,) = wait_until(lambda: problems(box))
    assert problem["subject"] == "client 127.0.0.1" and "10 of 11 recent SMTP transactions" in problem["text"]
    assert counted(box, "smtp") == {"accepted": 1, "too_large": 2, "invalid": SAMPLE - 2}
