"""A service as `postrider init --service` sets it up, and what its customers cannot switch off. The tests share one
box."""

import base64
import os
import random
import re
import shlex
import subprocess
from pathlib import Path

import pytest
import yaml
from harness import manual, tls, users
from harness.box import Box, merge
from harness.cli import Cli
from harness.content_filter import Filter
from harness.customers import Customers, publish
from harness.feedback import complaint, web
from harness.inject import Api
from harness.ports import free_port
from harness.smtp import Smtp, insecure, mail
from harness.wait import wait_until

PAGE = "service/README.md"
NEWS = "news@shop.example"
ALL = ["unsubscribe_link", "all_lists", "bounces", "suppressions"]
OWN_LINK = "List-Unsubscribe: <https://own.example/x>\r\n"
FIELDS = [
    OWN_LINK,
    "list-unsubscribe:\r\n <mailto:x@own.example>\r\n",
    "List-Unsubscribe-Post: own.example\r\n",
    "DKIM-Signature: v=1; d=shop.example; s=x; h=from:list-unsubscribe; b=x\r\n",
    "Feedback-ID: own.example:b:c:d\r\n",
    "List-Id: <NUMBER.shop.example>\r\n",
    "X-Campaign: NUMBER\r\n",
    "X-Class: transactional\r\n",
    "X-Class: bulk\r\n",
    "X-Tenant: default\r\n",
    "Auto-Submitted: auto-replied\r\n",
    "X-Postrider-Feedback: none\r\n",
    "X-Postrider-Protections: none\r\n",
    "X-Scan: yes\r\n",
]


def printed(page, words):
    return [shlex.split(line.removeprefix("sudo "))[1:] for line in manual.lines(page, words)]


def start(box):
    box.ports = {name: free_port() for name in ("submission", "http-api", "unsubscribe")}
    box.cert, key = tls.make(box.dir, "mail.example.net")
    words = [
        {"tls.crt": box.cert, "tls.key": key}.get(os.path.basename(w), w) for w in printed(PAGE, "init --service")[0]
    ]
    ports = [f"--{name}=127.0.0.1:{port}" for name, port in {**box.ports, "listen": box.listen_port}.items()]
    path = f"{box.dir}/first.yaml"
    publish(box.dns, box.cli.json(*words, *ports, path, config=False)["records"])
    box.dns.zone("mail.example.net A 127.0.0.1")
    config = yaml.safe_load(Path(path).read_text())
    config["admin"]["dashboard"] = f"127.0.0.1:{free_port()}"
    config["ingress"]["listeners"].append(
        {
            "name": "back",
            "kind": "private",
            "address": f"127.0.0.1:{box.scanner.back}",
            "filtered": True,
            "xforward_networks": ["127.0.0.1"],
            "trusted_networks": ["127.0.0.1"],
        }
    )
    Path(box.dir, "rules").write_text(f"/^X-Scan:/ FILTER smtp:[127.0.0.1]:{box.scanner.port}\n")
    box.start(
        config=merge(
            config,
            {
                "timing": {"priority": True},
                "routes": [{"domain": "filter:scan", "via": f"[127.0.0.1]:{box.scanner.port}"}],
                "ingress": {"checks": {"header": [f"{box.dir}/rules"]}, "limits": {"recipients": 5000}},
            },
        )
    )


@pytest.fixture(scope="module")
def site():
    box = Box("protections")
    box.cli, box.customers = Cli(box), Customers(box)
    try:
        with Filter(free_port()) as box.scanner:
            start(box)
            tenant, codes = (box.cli.json(*words, timeout=120) for words in printed(PAGE, "tenant add"))
            box.app, box.codes = tenant["credentials"][0]["secret"], codes["secret"]
            box.full = box.customers.add_credential("shop", "full", protections=[])["secret"]
            box.customers.verified_domain("shop", "shop.example")
            wait_until(lambda: all(post(box, box.full, "ready@dest.example")[0] == 200 for _ in range(2)), 30)
            yield box
    finally:
        box.close()


def post(box, secret, to, **fields):
    return Api(box.ports["http-api"], secret, insecure()).post(
        {"from": NEWS, "to": to, "subject": "hi", "text": "x", **fields}
    )[:2]


def session(box, secret):
    c = Smtp(("127.0.0.1", box.ports["submission"]))
    c.starttls()
    c.ehlo()
    c.expect("AUTH PLAIN " + users.plain("shop", secret), 235)
    return c


def field(got, name):
    (value,) = re.findall(rf"(?im)^{name}:\s*(.*)\r$", got.header.decode())
    return value


def class_of(got):
    return field(got, "Feedback-ID").split(":")[2]


def unsubscribe(box, got):
    port, path = re.fullmatch(r"<https://mail\.example\.net:(\d+)(/.*)>", field(got, "List-Unsubscribe")).groups()
    assert web(int(port), "POST", path, "List-Unsubscribe=One-Click", context=insecure())[0] == 200


def entries(box, address):
    return box.customers.do("GET", "suppressions", address=address)["suppressions"]


def complain(box, got):
    box.submit("fbl@bounces.example.net", complaint(got.header + b"\r\n"), sender="")
    wait_until(lambda: entries(box, got.rcpts[0]), 30)


def as_tenant(box, secret, path, body=None, **query):
    return box.customers.call("POST" if body else "GET", path, body, {"Authorization": "Bearer " + secret}, **query)


def test_from_init_to_an_unsubscribe(site):
    site.dns.mx("example.org", (10, "mx.example.org", site.sink.host))
    words = [word.replace("$SECRET", site.app) for word in printed(PAGE, "curl")[0]]
    curl = ["curl", "-k", "--noproxy", "*", "--connect-to", f"::127.0.0.1:{site.ports['http-api']}", *words]
    subprocess.run(curl, check=True, timeout=60)
    got = site.sink.one("ann@example.org")
    assert got.sender.endswith("@bounces.shop.example")
    unsubscribe(site, got)
    assert "unsubscribe" in site.cli.ok("suppress", "show", "ann@example.org")
    subprocess.run(curl, check=True, timeout=60)
    wait_until(lambda: site.customers.do("GET", "log", recipient="ann@example.org", event="deleted")["events"])
    assert post(site, site.codes, "ann@example.org")[0] == 200
    wait_until(lambda: "transactional" in map(class_of, site.sink.all("ann@example.org")))


def send_somehow(box, rng, rcpts):
    fields = "".join(rng.sample(FIELDS, rng.randrange(len(FIELDS)))).replace("NUMBER", str(rng.getrandbits(32)))
    content = mail(sender=NEWS, extra=fields, body="0123456789abcd\r\n" * rng.choice([1, 1, 1, 1, 20000]))
    sender = rng.choice(["", NEWS, "double-bounce@shop.example"])
    if rng.random() < 0.5:
        query = f"?from={sender}" + "".join(f"&to={to}" for to in rcpts) + rng.choice(["", "&list=new"])
        Api(box.ports["http-api"], box.app, insecure()).ok(content, kind="message/rfc822", query=query)
        return
    with session(box, box.app) as c:
        c.expect(f"MAIL FROM:<{sender}>" + rng.choice(["", " MT-PRIORITY=9"]), 250)
        for to in rcpts:
            c.cmd(f"RCPT TO:<{to}>" + rng.choice(["", " NOTIFY=NEVER", " NOTIFY=DELAY"]))
        assert c.data(content) == 250


def test_no_field_reaches_those_who_have_left(site):
    seed = int(os.environ.get("POSTRIDER_SEED", "45"))
    print("seed", seed)
    rng, gone = random.Random(seed), []
    for i in range(20):
        new = f"reader{i}@dest.example"
        send_somehow(site, rng, [rng.choice([to, to.upper()]) for to in gone] + [new, "fan@dest.example"])
        got = site.sink.one(new)
        assert (
            got.rcpts == [new]
            and got.sender.startswith("bounce-")
            and "FAILURE" in got.rcpt_params[0].get("NOTIFY", "FAILURE")
        )
        assert class_of(got) != "transactional" and "mail.example.net" in field(got, "List-Unsubscribe")
        assert b"own.example" not in got.header and b"Protections" not in got.header
        rng.choice([unsubscribe, unsubscribe, complain])(site, got)
        gone.append(new)
    site.queue_empty()
    reached = [to.lower() for got in site.sink.all() for to in got.rcpts]
    assert [to for to in reached if to in gone] == gone and site.scanner.seen


def test_requests_beyond_its_rights(site):
    for fields in ({"class": "transactional"}, {"priority": 5}):
        status, answer = post(site, site.app, "no@dest.example", **fields)
        assert status == 422 and "classes" in answer["error"]["message"]
    status, answer = post(site, site.app, "no@dest.example", bcc=[f"{i}@dest.example" for i in range(4096)])
    assert status // 100 == 4 and "4096" in str(answer)


def test_held_mail_stays_held(site):
    site.cli.ok("campaign", "suspend", "doubtful", "--tenant", "shop")
    ids = [post(site, site.full, "held@dest.example", campaign="doubtful")[1]["messages"][0]["id"]]
    site.cli.ok("msg", "hold", *ids)
    site.cli.ok("campaign", "resume", "doubtful", "--tenant", "shop")
    for wish in ({"action": "release"}, {"action": "requeue"}, {"action": "redirect", "to": ["other@dest.example"]}):
        assert as_tenant(site, site.full, "actions", {"ids": ids, **wish})[0] == 403
    as_tenant(site, site.full, "actions", {"ids": ids, "action": "retry"})
    assert [m["id"] for m in site.messages(state="held")] == ids
    site.cli.delete(*ids)


def test_who_may_change_an_entry(site):
    def change(secret, action, to, **more):
        status, answer = as_tenant(site, secret, "suppressions", {"action": action, "addresses": [to], **more})
        assert status == 200, answer

    blocked, left = "blocked@dest.example", "left@dest.example"
    site.cli.ok("suppress", "add", blocked, "--tenant", "shop")
    assert post(site, site.full, left, envelope_from="")[0] == 200
    assert site.sink.one(left).sender == ""
    unsubscribe(site, site.sink.one(left))
    for secret, to in ((site.full, blocked), (site.app, blocked), (site.app, left)):
        (before,) = entries(site, to)
        change(secret, "add", to, cause=before["cause"], for_s=600)
        assert [e["removable"] for e in as_tenant(site, secret, "suppressions", address=to)[1]["suppressions"]] == [
            False,
            True,
        ]
        change(secret, "remove", to, cause=before["cause"])
        assert entries(site, to) == [before]
    change(site.full, "remove", left, cause="unsubscribe")
    site.cli.ok("suppress", "rm", blocked)
    assert entries(site, left) == entries(site, blocked) == []


def test_released_rights_last_until_they_are_narrowed(site):
    def send(c):
        to = f"open{len(site.sink.all())}@dest.example"
        c.message(NEWS, to, mail(sender=NEWS, extra=OWN_LINK + "X-Class: transactional\r\n"))
        return class_of(site.sink.one(to)), "own.example" in field(site.sink.one(to), "List-Unsubscribe")

    rights = {"classes": ["transactional", "normal", "bulk"], "protections": []}
    secret = site.customers.add_credential("shop", "old", **rights)["secret"]
    assert rights.items() <= site.customers.do("PUT", "credentials/shop/old", {}).items()
    with wait_until(lambda: session(site, secret)) as c:
        assert send(c) == ("transactional", True)
        site.cli.ok(*(word.replace("/app", "/old") for word in printed("protections.md", "credential set")[0]))
        wait_until(lambda: send(c) == ("normal", False), 30, poll=0.2)
    now = site.cli.json("credential", "set", "shop/old", "class=bulk", "may_set=none")
    assert (now["classes"], now["may_set"], now["protections"]) == (["bulk"], [], ALL)
    wait_until(lambda: post(site, secret, "any@dest.example", campaign="new")[0] == 422, poll=0.2)
    for bad in (
        {"classes": []},
        {"classes": ["normal"]},
        {"may_set": ["pool"]},
        {"protections": "all"},
        {"protections": [1]},
    ):
        assert site.customers.call("PATCH", "credentials/shop/old", bad)[0] == 400, bad


def test_campaigns_differ_in_feedback_id(site):
    for i, campaign in enumerate(["зима", "лето"]):
        assert post(site, site.app, f"season{i}@dest.example", campaign=campaign)[0] == 200
    assert len({field(site.sink.one(f"season{i}@dest.example"), "Feedback-ID") for i in range(2)}) == 2


def openssl(*words, given=None):
    return subprocess.run(["openssl", *words], input=given, capture_output=True, check=True, timeout=60).stdout


def test_an_ed25519_key_alone_is_pointed_out(site):
    key = openssl("genpkey", "-algorithm", "ed25519").decode()
    publish(site.dns, site.customers.add_domain("shop", "curve.example", selector="s1", private_key=key)["records"])
    domain = site.customers.do("POST", "domains/curve.example/verify")
    assert domain["state"] == "verified" and "RSA" in domain["records"][0]["problem"]


def test_a_domain_moves_in_with_its_records(site):
    def doctor(domain):
        return site.cli.run("doctor", "--domain", domain).stdout

    key = openssl("genrsa", "1024")
    records = site.customers.add_domain("shop", "old.example", selector="s1", private_key=key.decode())["records"]
    records[0]["value"] = (
        "v=DKIM1; p=" + base64.b64encode(openssl("rsa", "-RSAPublicKey_out", "-outform", "DER", given=key)).decode()
    )
    records[-1]["value"] = "v=DMARC1; p=reject; adkim=s; aspf=s"
    publish(site.dns, [*records, {"name": "news.old.example", "type": "A", "value": "192.0.2.7"}])
    records = site.customers.do("POST", "domains/old.example/verify")["records"]
    assert {r["finding"] for r in records} == {"good"} and "subdomain" in records[-1]["problem"]
    wait_until(lambda: post(site, site.app, "moved@dest.example", **{"from": "a@old.example"})[0] == 200)
    assert b"d=old.example" in site.sink.one("moved@dest.example").header
    assert {"tenant", "return path", "dkim", "spf", "alignment"} <= set(
        re.findall(r"(?m)^(.*?) +good:", doctor("old.example"))
    )
    assert re.search(r"alignment +bad.*add it as a sending domain", doctor("news.old.example"))

    damaged = bytearray(openssl("rsa", "-traditional", "-outform", "DER", given=key))
    damaged[50] ^= 1  # in the modulus
    pem = openssl("rsa", "-inform", "DER", given=bytes(damaged)).decode()
    assert (
        site.customers.call(
            "POST", "domains", {"tenant": "shop", "name": "odd.example", "selector": "s1", "private_key": pem}
        )[0]
        == 400
    )
