"""Mail of stored tenants by every door: credentials, own domains, signatures, pools. The tests share one box."""
import http.client
import json
import os
import re
import signal
import threading

import pytest

from harness import users
from harness.box import Background, Box
from harness.cli import Cli
from harness.content_filter import Filter
from harness.customers import Customers
from harness.dkim_keys import Keys, signatures, verified_by_dkimpy
from harness.inject import Api, new_token, simple
from harness.milter import CONTINUE, Milter, change_header, sender
from harness.ports import free_port
from harness.reload import reload
from harness.sendmail import Family
from harness.smtp import Smtp, mail
from harness.wait import stays, wait_until

SERVICE = "mail.service.example"
SHOP = ["shop.example", SERVICE]
LARGE = "0123456789abcd\r\n" * 20000


def write(path, text):
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w", encoding="ascii") as f:
        f.write(text)
    return path


def new_master_key():
    return os.urandom(32).hex() + "\n"


def start(box):
    box.keys, box.http_port, box.shop_port, box.master_key = Keys(box), free_port(), free_port(), new_master_key()
    box.proxy_port = free_port()
    for domain in (SERVICE, "src.example"):
        box.keys.new("e1", domain, "ed25519")
    box.token = new_token(box, "app", "file", "@src.example,@service.example")
    for login in ("clerk", "guest"):
        users.add(box, f"{box.dir}/users", login, "a password")
    rules = write(f"{box.dir}/header_checks", f"/^Subject: scan/ FILTER smtp:[127.0.0.1]:{box.scanner.port}\n")
    box.start(
        config={
            **box.keys.config(also_sign_as=SERVICE, feedback_id="examplemail", on_error="send_unsigned"),
            "customers": {"master_key_file": write(f"{box.dir}/master", box.master_key)},
            "sources": [{"name": "slow", "ipv4": "127.0.0.7"}, {"name": "fast", "ipv4": "127.0.0.8"}],
            "pools": [{"name": "slow", "sources": ["slow"]}, {"name": "fast", "sources": ["fast"]}],
            "routes": [{"domain": "filter:scan", "via": f"[127.0.0.1]:{box.scanner.port}"}],
            "ingress": {
                "listeners": [
                    {
                        "name": "main",
                        "address": f"127.0.0.1:{box.listen_port}",
                        "auth": "optional",
                        "auth_in_clear": True,
                    },
                    {"name": "shop", "address": f"127.0.0.1:{box.shop_port}", "tenant": "shop"},
                    {
                        "name": "proxy",
                        "address": f"127.0.0.1:{box.proxy_port}",
                        "tenant": "shop",
                        "proxy_filter": "scan",
                    },
                    {
                        "name": "back",
                        "kind": "private",
                        "address": f"127.0.0.1:{box.scanner.back}",
                        "filtered": True,
                        "xforward_networks": ["127.0.0.1"],
                        "trusted_networks": ["127.0.0.1"],
                    },
                ],
                "auth": {
                    "users": f"{box.dir}/users",
                    "logins": [{"login": "clerk", "tenant": "shop"}, {"login": "guest", "may_set": []}],
                },
                "http": {"address": f"127.0.0.1:{box.http_port}", "tokens": f"{box.dir}/tokens"},
                "checks": {"header": [rules]},
                "milters": [{"name": "m", "address": box.milter.address}],
            },
        }
    )


def add_domain(box, tenant, name):
    for r in box.customers.verified_domain(tenant, name)["records"]:
        if r["purpose"] == "dkim":
            box.keys.records[r["name"].rstrip(".") + "."] = r["value"]


def knows(box, secret, domain):
    """Waits until mail of the domain is accepted. Each thread of the ingress learns of a change by itself."""
    note = {"from": "a@" + domain, "to": "ready@dest.example", "subject": "hi", "text": "x"}
    wait_until(lambda: all(Api(box.http_port, secret).post(note)[0] == 200 for _ in range(2)), 30, domain)


@pytest.fixture(scope="module")
def served():
    box = Box("tenant-mail")
    try:
        with Milter() as box.milter, Filter(free_port()) as box.scanner:
            start(box)
            box.customers = Customers(box)
            box.customers.add_tenant("bank")
            add_domain(box, "bank", "bank.example")
            box.shop = box.customers.add_tenant("shop", domains=["new.example"], pools={"bulk": "slow"})["credentials"][
                0
            ]
            for domain in ("both.example", "shop.example"):
                add_domain(box, "shop", domain)
            knows(box, box.shop["secret"], "shop.example")
            yield box
    finally:
        box.close()


@pytest.fixture
def site(served):
    served.milter.answers = {}
    return served


def session(box, login=None, password=None, port=None):
    c = Smtp(("127.0.0.1", port or box.listen_port))
    if login is not None:
        c.expect("AUTH PLAIN " + users.plain(login, password or box.shop["secret"]), 235)
    return c


def send(c, rcpt, author="a@shop.example", envelope="a@shop.example", **kw):
    c.envelope(envelope, rcpt)
    return c.data(mail(sender="AUTHOR", **kw).replace(b"<AUTHOR>", b"AUTHOR").replace(b"AUTHOR", author.encode()))


def signers(box, rcpt):
    content = box.sink.one(rcpt).content
    found = signatures(content)
    verified_by_dkimpy(box.keys, content, len(found))
    return [s["d"] for s in found]


@pytest.mark.parametrize("body", ["hello\r\n", LARGE], ids=["small", "large"])
def test_second_signature_and_feedback_id(site, body):
    rcpt = f"second{len(body)}@dest.example"
    site.submit(
        rcpt, mail(body=body, extra="X-Tenant: file\r\nX-Campaign: may: sale\r\nFeedback-ID: a:b:c:\r\n other\r\n")
    )
    assert signers(site, rcpt) == ["src.example", SERVICE]
    content = site.sink.one(rcpt).content
    assert re.findall(rb"(?im)^Feedback-ID: (.*)\r$", content) == [b"may__sale-b7e45e00:file:normal:examplemail"]
    assert b" other\r\n" not in content and content.endswith(body.encode())
    assert all("feedback-id" in s["h"].lower() for s in signatures(content))


def test_who_gets_the_second_signature(site):
    for i, (author, expected) in enumerate([("a@keyless.example", [SERVICE]), ("a@" + SERVICE, [SERVICE])]):
        site.submit(f"who{i}@dest.example", mail(sender=author))
        assert signers(site, f"who{i}@dest.example") == expected
    for i, (author, expected) in enumerate([("a@src.example", ["src.example", SERVICE]), ("a@service.example", [])]):
        Api(site.http_port, site.token).ok(simple(f"token{i}@dest.example", **{"from": author}))
        assert signers(site, f"token{i}@dest.example") == expected
    site.submit("user@nowhere.example", sender="back@src.example")
    assert b"Feedback-ID" not in site.sink.one("back@src.example").content.split(b"\r\n\r\n")[0]


def test_a_credential_is_a_password(site):
    secret, id_ = site.shop["secret"], site.shop["id"]
    with session(site) as c:
        c.expect("AUTH LOGIN " + users.b64(id_), 334)
        c.expect(users.b64(secret), 235)
        assert send(c, "id@dest.example", extra="X-Tenant: bank\r\n") == 250
        assert send(c, "large@dest.example", "a@news.shop.example", "", body=LARGE) == 250
    assert signers(site, "id@dest.example") == signers(site, "large@dest.example") == SHOP
    assert b"Feedback-ID: :shop:normal:examplemail\r\n" in site.sink.one("id@dest.example").content
    wrong = secret[:-1] + ("0" if secret[-1] != "0" else "1")
    with session(site) as a, session(site) as b:
        a.send(f"AUTH PLAIN {users.plain('bank', secret)}\r\n".encode())
        b.expect("AUTH PLAIN " + users.plain("shop", wrong), 535)
        assert a.reply() == 535
    assert Api(site.http_port, wrong).post(simple("no@dest.example"))[0] == 401
    site.log("ingress").wait("auth", result="failed", login="shop")
    assert all(secret[-40:-1] not in site.log(role).text() for role in ("ingress", "scheduler", "deliverer"))


FOREIGN = [
    "a@bank.example",
    "a@new.example",
    "a@src.example",
    "a@" + SERVICE,
    "a@shop.example, b@bank.example",
    "a@shop.example\r\nFrom: b@bank.example",
    "a@shop.example\r\nSender: b@bank.example",
    "b@bank.example <a@shop.example>",
]


@pytest.mark.parametrize("door", ["credential", "login", "listener", "field"])
def test_own_domains_by_smtp(site, door):
    how = {
        "credential": ("shop",),
        "login": ("clerk", "a password"),
        "listener": (None, None, site.shop_port),
        "field": (),
    }[door]
    extra = "X-Tenant: shop\r\n" * (door == "field")
    with session(site, *how) as c:
        for i, author in enumerate(FOREIGN):
            reply = send(c, "no@dest.example", author, extra=extra, body=LARGE if i == 0 else "x\r\n")
            assert reply == 550 and re.search(r"\(in (From|Sender)\)", reply.text), (author, reply)
            if i % 4 == 3:
                assert send(c, f"{door}{i}@dest.example", extra=extra) == 250
        if door == "credential":
            c.expect("MAIL FROM:<a@bank.example>", 250)
            reply = c.cmd("RCPT TO:<no@dest.example>")
        else:
            reply = send(c, "no@dest.example", envelope="a@bank.example", extra=extra)
        assert reply == 550 and "bank.example (in the envelope sender)" in reply.text
    assert signers(site, f"{door}3@dest.example") == SHOP


def test_own_domains_by_http(site):
    api = Api(site.http_port, site.shop["secret"])
    note = {"from": "a@shop.example", "subject": "hi", "text": "x"}
    raw = {"kind": "message/rfc822", "query": "?from=a@shop.example&to=raw@dest.example"}
    for status, answer, _ in (
            api.post({**note, "to": "no@dest.example", "from": "a@bank.example"}),
            api.post({**note, "to": "no@dest.example", "envelope_from": "a@bank.example"}),
            api.post(b"From: a@shop.example\r\nFrom: b@bank.example\r\n\r\nx\r\n", **raw),
            api.stream([{**note, "from": "a@bank.example"}, {"to": "no@dest.example"}])):
        assert (status, answer["error"]["code"]) == (403, "sender_refused") and "bank.example" in answer["error"][
            "message"
        ], answer
    assert api.post({**note, "to": "no@dest.example", "tenant": "bank", "from": "a@bank.example"})[0] in (403, 422)
    api.ok(mail(sender="a@shop.example"), **raw)
    body = "".join(f"line {i} of a mailing that is worth packing\n" for i in range(300)) + "{{name}}"
    names = ['x" <b@bank.example>, "', *(f"Name {i}" for i in range(20))]
    status, answer, _ = api.stream(
        [
            {**note, "from": {"name": "{{name}}", "address": "a@shop.example"}, "text": body},
            *({"to": f"list{i}@dest.example", "substitutions": {"name": n}} for i, n in enumerate(names)),
        ]
    )
    assert (status, answer["accepted"]) == (200, len(names)), answer
    for rcpt in ("raw", "list0", "list1", "list20"):
        assert signers(site, rcpt + "@dest.example") == SHOP
    assert b'From: "x\\" <b@bank.example>, \\"" <a@shop.example>' in site.sink.one("list0@dest.example").content


def test_own_domains_by_sendmail(site):
    """At once, and from the maildrop, where a refused message is returned."""
    family = Family(site)

    def sendmail(domain, rcpt, *options):
        return family.run(
            "sendmail", *options, "-f", "drop@shop.example", rcpt, text=f"From: a@{domain}\nX-Tenant: shop\n\nx\n"
        )

    refused = sendmail("bank.example", "no@dest.example")
    assert refused.returncode == 69 and "bank.example (in From)" in refused.err
    assert sendmail("shop.example", "local@dest.example").returncode == 0
    site.dns.mx("shop.example", (10, "mx.shop.example", site.sink.host))
    nobody = write(
        f"{site.dir}/no-ingress.yaml", json.dumps({**site.config, "sendmail": {"address": f"unix:{site.dir}/nobody"}})
    )
    for domain, rcpt in (("bank.example", "no@dest.example"), ("shop.example", "dropped@dest.example")):
        assert sendmail(domain, rcpt, "-C", nobody).returncode == 0
    family.run("sendmail", "-q")
    assert signers(site, "local@dest.example") == signers(site, "dropped@dest.example") == SHOP
    assert b"bank.example (in From)" in site.sink.one("drop@shop.example").content


def test_a_filter_before_the_queue(site):
    with session(site, port=site.proxy_port) as c:
        seen = len(site.scanner.seen)
        assert send(c, "no@dest.example", "a@bank.example") == 550 and len(site.scanner.seen) == seen
        assert send(c, "proxied@dest.example", body=LARGE) == 250
    assert (
        signers(site, "proxied@dest.example") == SHOP and b"X-Filtered" in site.sink.one("proxied@dest.example").header
    )


def test_queue_limits_hold_behind_a_filter_before_the_queue(site):
    cli = Cli(site)
    cli.ok("tenant", "suspend", "shop")
    cli.ok("tenant", "set", "shop", "queue_messages=1")
    try:
        with session(site, port=site.proxy_port) as c:
            wait_until(lambda: send(c, "limited@dest.example") == 452, 30, poll=0.2)
            assert send(c, "no@dest.example", body=LARGE) == 452
    finally:
        cli.ok("tenant", "set", "shop", "queue_messages=")
        cli.ok("tenant", "resume", "shop")
    with session(site, port=site.proxy_port) as c:
        wait_until(lambda: send(c, "unlimited@dest.example") == 250, 30, poll=0.2)
    assert b"X-Postrider" not in site.sink.one("unlimited@dest.example").header.replace(b"X-Postrider-Recipient", b"")
    stays(lambda: not site.sink.all("no@dest.example"), 2)  # and the ingress forgets the refusals


def test_milters_and_filters_cannot_change_the_domain(site):
    with session(site, "shop") as c:
        for change in (change_header(1, "From", "a@bank.example"), sender("<a@bank.example>")):
            site.milter.answers = {"E": [change, CONTINUE]}
            assert send(c, "no@dest.example") == 550
        site.milter.answers = {}
        assert send(c, "scanned@dest.example", subject="scan") == 250
        assert signers(site, "scanned@dest.example") == SHOP
    handed, _ = site.scanner.seen[-1]
    with Smtp(("127.0.0.1", site.scanner.back)) as c:
        for old, new in ((b"a@shop.example", b"a@bank.example"), (b"X-Tenant: shop", b"X-Lost: shop")):
            c.expect("XFORWARD SOURCE=LOCAL", 250)
            c.envelope(handed.sender, "no@dest.example")
            assert c.data(handed.content.replace(old, new)) == 550


def test_nobody_else_gets_its_signature(site):
    """The last message keeps its X-Tenant field on the way through the filter, because a signature covers it."""
    covered = "DKIM-Signature: v=1; d=own.example; h=from:x-tenant\r\nX-Tenant: shop\r\n"
    with session(site) as c:
        assert send(c, "trusted@dest.example") == 250
        assert send(c, "other@dest.example", extra="X-Tenant: other\r\n") == 250
    with session(site, "guest", "a password") as c:
        assert send(c, "guest@dest.example", subject="scan", extra=covered) == 250
    assert signers(site, "trusted@dest.example") == signers(site, "other@dest.example") == [SERVICE]
    assert [s["d"] for s in signatures(site.sink.one("guest@dest.example").content)] == [SERVICE, "own.example"]


def test_keys_of_the_file_win(site):
    site.keys.new("e1", "both.example", "ed25519")
    reload(site, site.keys.config(also_sign_as=SERVICE))
    with session(site, "shop") as c:
        assert send(c, "both@dest.example", "a@both.example") == 250
    assert signers(site, "both@dest.example") == ["both.example", SERVICE]
    assert signatures(site.sink.one("both@dest.example").content)[0]["s"] == "e1"


def test_a_pool_for_each_class(site):
    with session(site, port=site.shop_port) as c:
        for i, (extra, source) in enumerate([("X-Class: bulk\r\n", "127.0.0.7"), ("", "127.0.0.1"),
                                             ("X-Class: bulk\r\nX-Pool: fast\r\n", "127.0.0.8")]):
            assert send(c, f"pool{i}@dest.example", extra=extra) == 250
            assert site.sink.one(f"pool{i}@dest.example").session.peer[0] == source


def test_the_file_conflicts_with_a_stored_tenant(site):
    def warnings(**changes):
        return (
            Cli(site)
            .run("config", "diff", write(f"{site.dir}/next.yaml", json.dumps({**site.config, **changes})))
            .stderr
        )

    slow, fast = pools = site.config["pools"]
    assert "stored tenant" not in warnings()
    assert "next.yaml:1 replaces the stored tenant shop" in warnings(tenants=[{"name": "shop", "connections": 2}])
    assert "overrides the bulk pool of the stored tenant shop" in warnings(pools=[slow, {**fast, "tenants": ["shop"]}])
    try:
        reload(site, {"pools": [slow, {**fast, "tenants": ["shop"]}]})
        assert site.config_path in site.customers.get("tenants", "shop")["shadowed_by"]
        reload(site, {"tenants": [{"name": "shop", "connections": 2}]})
        with session(site, "shop") as c:
            assert send(c, "replaced@dest.example") == 250
        site.log("scheduler").wait("stored_tenant_replaced", tenant="shop")
        site.write_config({"tenants": [], "pools": [{**slow, "name": "renamed"}, fast]})
        assert (
            "pool slow of the stored tenant shop is not in the configuration" in Cli(site).run("config", "apply").stderr
        )
        with session(site, "shop") as c:
            assert send(c, "renamed@dest.example", extra="X-Class: bulk\r\n") == 250
        site.log("ingress").wait("problem", kind="pool_missing", subject="slow")
    finally:
        reload(site, {"tenants": [], "pools": pools})


def test_a_credential_counts_for_the_rates_of_its_tenant(site):
    reload(
        site,
        {"ingress": {"rates": [{"limit": "messages", "by": "tenant", "rate": "1000/d"}]}},
    )
    try:
        with session(site, "shop") as c:
            assert send(c, "counted@dest.example") == 250
        wait_until(lambda: "shop" in Cli(site).run("rates").stdout, 20, "the tenant's counter")
    finally:
        reload(site, {"ingress": {"rates": []}})


def test_revocation_reaches_open_sessions(site):
    secret = site.customers.add_credential("shop", "short")["secret"]
    knows(site, secret, "shop.example")
    revoked = threading.Event()

    def lines():
        yield json.dumps({"from": "a@shop.example", "subject": "hi", "text": "x"}).encode() + b"\n"
        revoked.wait(60)
        yield b'{"to": "no@dest.example"}\n'

    def stream():
        h = http.client.HTTPConnection("127.0.0.1", site.http_port, timeout=60)
        h.request(
            "POST",
            "/api/v1/messages",
            lines(),
            {"Authorization": "Bearer " + secret, "Content-Type": "application/x-ndjson"},
        )
        return h.getresponse().status

    def refused(c):
        c.expect("RSET", 250)
        c.expect("MAIL FROM:<a@shop.example>", 250)
        return c.cmd("RCPT TO:<no@dest.example>") == 530

    streaming = Background(stream)
    with session(site, "shop", secret) as c:
        site.customers.change("credentials", "shop/short", new_secret=True)
        wait_until(lambda: refused(c), 20, "530", poll=0.2)
    note = simple("no@dest.example")
    wait_until(lambda: all(Api(site.http_port, secret).post(note)[0] == 401 for _ in range(2)), 20, "401")
    # a stream's credential is checked no more often
    stays(lambda: Api(site.http_port, secret).post(note)[0] == 401, 0.5)
    revoked.set()
    assert streaming.result() == 401
    barred = Api(site.http_port, site.customers.add_credential("shop", "reader", may_send=False)["secret"])
    wait_until(lambda: barred.post(note)[1]["error"]["code"] == "forbidden", 20, "403")


def test_mail_of_a_deleted_domain_stays(site):
    add_domain(site, "shop", "gone.example")
    knows(site, site.shop["secret"], "gone.example")
    site.queue_empty()
    site.sink.rules["rcpt"] = lambda _, to: "450 4.2.0 later" if "stays" in to else None
    with session(site, "shop") as c:
        wait_until(lambda: send(c, "stays@dest.example", "a@gone.example") == 250)
    site.log("deliverer").wait("delivery", rcpt="stays@dest.example")
    site.customers.delete("domains", "gone.example")

    def deferred():
        Cli(site).run("queue", "flush", "dest.example")
        return site.log("deliverer").events("delivery", rcpt="stays@dest.example", status="deferred", enh="4.7.1")

    assert "no longer a verified domain" in wait_until(deferred, 30, poll=1)[0]["reply"]
    Cli(site).delete(site.messages()[0]["id"])


def test_mail_waits_for_its_key(site):
    """The deliverer has never had this key. First nobody answers, then the scheduler has the wrong master key."""
    scheduler, deliverer = site.processes["scheduler"], site.processes["deliverer"]
    unheard = "pr_" + "0" * 16 + "_" + "0" * 40
    for _ in range(4):  # the shards get credit, so that they can send jobs to a deliverer that is stopped
        site.submit("credit@dest.example")
    site.queue_empty()

    def dispatched():
        return site.api.metrics().sum("postrider_scheduler_dispatches_total")

    before = dispatched()
    with session(site) as c:
        deliverer.signal(signal.SIGSTOP)
        try:
            assert send(c, "waits@dest.example", "a@bank.example", "a@bank.example", extra="X-Tenant: bank\r\n") == 250
            wait_until(lambda: dispatched() > before or site.log("scheduler").events("lane_down", reason="silent"))
            scheduler.signal(signal.SIGSTOP)
        finally:
            deliverer.signal(signal.SIGCONT)
        by_http = Background(Api(site.http_port, unheard).post, simple("no@dest.example"))
        c.expect("AUTH PLAIN " + users.plain("shop", unheard), 454)
        assert by_http.result()[0] == 503
    write(f"{site.dir}/master", new_master_key())
    site.restart("scheduler", kill=True)
    site.log("deliverer").wait("problem", kind="master_key_missing")
    site.submit("moves@dest.example")
    assert signers(site, "moves@dest.example") == ["src.example", SERVICE] and not site.sink.all("waits@dest.example")
    write(f"{site.dir}/master", site.master_key)
    site.restart("scheduler")
    assert signers(site, "waits@dest.example") == ["bank.example", SERVICE]
    assert not site.sink.all("no@dest.example")
