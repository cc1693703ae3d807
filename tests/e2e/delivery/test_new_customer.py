"""A new customer as tenants.md prints it, and key rotation as domains.md does, with a real name server.

Only addresses and paths are replaced: every name leads to loopback."""

import base64
import json
import os
import subprocess
from pathlib import Path

import dkim
import pytest
import yaml

from harness import tls
from harness.box import MX, merge
from harness.cluster import Cluster
from harness.customers import Customers
from harness.dkim_keys import Keys, signatures
from harness.init_settings import NO_RETURN_PATHS, UNSIGNED
from harness.inject import Api
from harness.knot import Knot
from harness.manual import block
from harness.ports import free_port
from harness.receivers import Webhook
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(300)
TOKEN = "0123456789abcdef0123"
RECIPIENTS = ("ann@example.org", "bob@example.org")


@pytest.fixture
def knot():
    server = Knot()
    yield server
    server.close()


def signers(knot, message):
    found = signatures(message.content)
    assert all(dkim.DKIM(message.content).verify(idx=i, dnsfunc=knot.txt) for i in range(len(found))), message.header
    return [(s["d"], s["s"]) for s in found]


class Reader:
    """Follows tenants.md on a box or a cluster."""

    def __init__(self, box, knot, nodemailer):
        self.box, self.knot, self.http, self.submission = box, knot, free_port(), free_port()
        self.admin = f"127.0.0.1:{free_port()}"
        self.mail_certificate = tls.make(box.dir, "mail.example.net")
        self.hook_certificate = tls.make(box.dir, "app.shop.example")
        self.hook = Webhook(tls=tls.server_context(*self.hook_certificate))
        self.env = {"PATH": os.environ["PATH"], "TOKEN": TOKEN, "NODE_PATH": f"{nodemailer}/node_modules",
                    "NODE_EXTRA_CA_CERTS": self.mail_certificate[0]}

    def printed(self, words):
        text = block("tenants.md", words)
        for theirs, ours in (
            ("127.0.0.1:8080", self.admin),
            ("127.0.0.1:8025", f"127.0.0.1:{self.http}"),
            ("0.0.0.0:587", f"127.0.0.1:{self.submission}"),
            (
                'host: "mail.example.net", port: 587',
                f'host: "127.0.0.1", servername: "mail.example.net", port: {self.submission}',
            ),
            ("app.shop.example/", f"app.shop.example:{self.hook.server.server_port}/"),
            ("/etc/postrider/tls/tls", f"{self.box.dir}/mail.example.net"),
            ("/etc/postrider/dkim", self.box.dir),
            ("/etc/postrider", self.box.dir),
        ):
            text = text.replace(theirs, ours)
        return text

    def settings(self):
        made = Keys(self.box).new("service", "example.net", publish=False)
        self.knot.add(
            [
                f"{made['name']}. TXT " + " ".join(map(json.dumps, made["strings"])),
                "app.shop.example. A 127.0.0.1",
                "example.org. MX 10 mx.example.org.",
                f"mx.example.org. A {MX}",
                "mail.example.net. A 127.0.0.1",
            ]
        )
        token = Path(self.box.dir, "signup.token")
        token.touch(0o600)
        token.write_text(TOKEN)
        config = yaml.safe_load(self.printed("also_sign_as"))
        config["admin"]["tokens"].insert(0, {"name": "harness", "role": "admin", "token": TOKEN[::-1]})
        return merge(
            config,
            {
                **NO_RETURN_PATHS,  # the page has none, and publishes no SPF record for them
                "delivery": {"dns": {"servers": [self.knot.address]}},
                "customers": {"webhooks": {"allowed_networks": ["127.0.0.1/32"], "ca_file": self.hook_certificate[0]}},
            },
        )

    def run(self, text, program=("bash", "-eo", "pipefail", "-c")):
        return subprocess.run([*program, text], capture_output=True, text=True, env=self.env, cwd=self.box.dir,
                              timeout=60, check=False)

    def repeat(self, text, **how):
        """A change takes a moment to reach every node, and a cluster without a leader may say "later"."""
        def succeeds():
            r = self.run(text, **how)
            assert r.returncode == 0, r.stdout + r.stderr
            return [r.stdout]
        return wait_until(succeeds, 60, text, poll=0.5)[0]

    def create(self):
        """After a 503 the page says to repeat it as a PUT that renews the secrets."""
        text = self.printed("-o shop.json")
        if (r := self.run(text)).returncode != 0:
            assert "error: 503" in r.stderr, r.stderr + Path(self.box.dir, "shop.json").read_text()
            self.repeat(text.replace("/tenants ", "/tenants/shop -X PUT ").replace('"}]', '", "new_secret": true}]'))
        return json.loads(Path(self.box.dir, "shop.json").read_text())

    def follow(self, before_step=lambda: None):
        before_step()
        shop = self.create()
        self.env["SECRET"] = shop["credentials"][0]["secret"]
        key = base64.b64decode(shop["webhooks"][0]["secret"].removeprefix("whsec_"))
        before_step()
        self.knot.add(self.repeat(self.printed("tojson")).splitlines())
        wait_until(lambda: self.repeat(self.printed("/verify")) == "verified\n", 60, "verified", poll=0.5)
        before_step()
        self.repeat(self.printed("export SECRET"))
        before_step()
        self.repeat(self.printed("nodemailer"), program=("node", "-e"))
        before_step()
        selector = shop["domains"][0]["keys"][0]["selector"]
        for rcpt in RECIPIENTS:
            for message in self.box.sink.wait(rcpt, timeout=60):
                assert signers(self.knot, message) == [("shop.example", selector), ("example.net", "service")]

        def told():
            return {
                (e["event"], e.get("recipient")) for p in list(self.hook.posts) if p.signed_by(key) for e in p.events
            }
        wait_until(lambda: told() >= {("domain_verified", None), *(("delivered", r) for r in RECIPIENTS)}, 60, told)
        assert {r["finding"] for r in Customers(self.box).do("POST", "domains/shop.example/verify")["records"]} == {
            "good"
        }


def test_as_printed(box, knot, nodemailer, request):
    reader = Reader(box, knot, nodemailer)
    request.addfinalizer(reader.hook.close)
    box.start(config=reader.settings())
    reader.follow()


def test_the_leader_is_killed_at_each_step(knot, nodemailer, request):
    """Each step begins while shard 0, which has the customers, has just lost its leader."""
    c = Cluster(request.node.name, {"queue": {"shards": 1}})
    request.addfinalizer(c.close)
    reader = Reader(c, knot, nodemailer)
    request.addfinalizer(reader.hook.close)
    config = reader.settings()
    del config["admin"]["dashboard"]  # on one machine, each node has a port of its own
    c.start(config=config)

    def kill_the_leader():
        for name in c.nodes.keys() - c.running():
            c.run(name)
        c.wait_ready(list(c.nodes))
        c.kill(c.wait_leaders()[0])
        reader.admin = c.nodes[c.running()[0]].node["admin"]

    reader.follow(kill_the_leader)


def test_rotation_without_the_customer(box, knot):
    """The owner publishes two CNAME records, once."""
    config, port = yaml.safe_load(block("domains.md", "delegation_zone")), free_port()
    config["dkim"]["rotation"] = {"program": [knot.updater], "preamble": knot.preamble, "settle": "0", "ttl": "1s"}
    box.overrides = UNSIGNED  # only the customer's key is published
    box.start(config=merge(config, {"customers": {"domains": {"check_new": "200ms", "rotate_after": "1s"}},
                                    "delivery": {"dns": {"servers": [knot.address]}},
                                    "ingress": {"http": {"address": f"127.0.0.1:{port}"}}}))
    c = Customers(box)
    shop = c.add_tenant("shop", domains=["shop.example"])
    records = [r for r in shop["domains"][0]["records"] if r["purpose"] == "dkim"]
    assert [r["type"] for r in records] == ["CNAME", "CNAME"]
    knot.add(f"{r['name']}. CNAME {r['value']}" for r in records)
    wait_until(
        lambda: [k["state"] for k in c.get("domains", "shop.example")["keys"]] == ["retired", "signing"], 60, poll=0.2
    )
    api = Api(port, shop["credentials"][0]["secret"])

    def next_signers():
        n = len(box.sink.all()) + 1
        api.ok({"from": "a@shop.example", "to": "b@dest.example", "subject": "hi", "text": "x"})
        return signers(knot, box.sink.wait(n=n)[-1])
    wait_until(lambda: next_signers() == [("shop.example", "pr2")], 60, poll=0.3)
    assert knot.txt("pr1._domainkey.shop.example") not in (None, knot.txt("pr2._domainkey.shop.example"))
