"""A server as `postrider init` sets it up, in a network namespace with a strict receiver and a relay."""

import base64
import contextlib
import ipaddress
import json
import pathlib
import re
import socket
from unittest import mock

import dkim
import spf
import yaml
from dnslib import QTYPE, RR

from . import tls
from .box import Box
from .cli import Cli
from .netns import ip
from .sink import DEFAULT_EXTENSIONS
from .wait import wait_until

OURS, OURS6, SECOND, PRIVATE = "203.0.113.7", "2001:db8:9::50", "203.0.113.8", "10.0.0.5"
THEIRS, THEIRS6, RELAY = "198.51.100.25", "2001:db8:25::25", "198.51.100.87"
LOGIN, PASSWORD = "app@example.com", "correct horse"
PORT_25 = [{"name": "smtp", "address": f"{OURS}:25"}, {"name": "second", "address": f"{SECOND}:25"}]


def reverse(address):
    return ipaddress.ip_address(address).reverse_pointer


ZONE = f"""example.com. IN SOA ns.example.com. root.example.com. 1 5 5 5 5
example.com. IN MX 10 mx.receiver.example.
mail.example.com. IN A {OURS}
mail.example.com. IN AAAA {OURS6}
{reverse(OURS)}. IN PTR mail.example.com.
{reverse(OURS6)}. IN PTR mail.example.com.
gmail.com. IN MX 10 mx.receiver.example.
mx.receiver.example. IN A {THEIRS}
mx.receiver.example. IN AAAA {THEIRS6}
relay.example. IN A {RELAY}
alias.example. IN A {RELAY}
office.example. IN TXT "v=spf1 ip4:192.0.2.0/24 -all"
"""


class FirstDay(Box):
    """The caller has entered a namespace of its own."""

    def __init__(self):
        super().__init__("first-day", sink=False)
        for address in (OURS, SECOND, PRIVATE, THEIRS, RELAY):
            ip("address", "add", address, "dev", "lo")
        ip("address", "add", OURS6, "dev", "lo", "nodad")
        ip("-6", "route", "add", "local", THEIRS6, "dev", "lo", "src", OURS6)
        pathlib.Path("/proc/sys/net/ipv6/ip_nonlocal_bind").write_text("1")
        self.cli, self.walls, self.password = Cli(self), contextlib.ExitStack(), pathlib.Path(self.dir, "password")
        self.printed = self.cli.ok("init", "--yes", "--hostname", "mail.example.com", "--selector", "s1")
        written = yaml.safe_load(pathlib.Path(self.config_path).read_text())
        self.ca, key = tls.make(self.dir, "relay.example")
        self.initial = {name: written[name] for name in written.keys() - {"admin", "ingress"}}
        self.initial["delivery"] = {"smtp_port": 25, "tls_ca_file": self.ca, "timeouts": {"connect": "1s"}}
        self.initial["ingress"] = {"listeners": [*self.base()["ingress"].get("listeners", []), *PORT_25]}
        self.receivers = {
            host: self.new_sink(host=host, port=25, rules={"eod": self.judge}) for host in (THEIRS, THEIRS6)
        }
        self.relay = self.new_sink(
            host=RELAY,
            port=587,
            tls=tls.server_context(self.ca, key),
            extensions=[*DEFAULT_EXTENSIONS, "AUTH PLAIN"],
            rules={"auth": self.log_in, "mail": self.check_sender},
        )
        self.reset()

    def reset(self):
        self.overrides = self.initial
        self.password.write_text(PASSWORD)
        self.password.chmod(0o600)
        self.dns.records.clear()
        self.publish(self.printed + ZONE)
        self.leave_from(OURS)
        self.unblock()

    def leave_from(self, address):
        ip("route", "replace", "local", THEIRS, "dev", "lo", "src", address, "table", "local")

    def block(self, *hosts):
        """A socket with a full backlog drops packets as a firewall does."""
        for host in hosts:
            self.receivers[host].down()
            self.walls.enter_context(
                socket.create_server((host, 25), family=socket.AF_INET6 if ":" in host else socket.AF_INET, backlog=0)
            )
            self.walls.enter_context(socket.create_connection((host, 25)))

    def unblock(self):
        self.walls.close()
        for sink in self.receivers.values():
            sink.up()

    def publish(self, lines):
        """Replaces the records of these names and types."""
        records = [(str(r.rname).rstrip("."), QTYPE[r.rtype], r) for r in RR.fromZone(lines, ttl=60)]
        for name, kind, _ in records:
            self.dns.remove(name, kind)
        for record in records:
            self.dns.add(*record)

    def values(self, name, kind):
        found = self.dns.records.get((name.rstrip("."), kind), [])
        return [b"".join(r.rdata.data).decode() if kind == "TXT" else str(r.rdata).rstrip(".") for r in found]

    def judge(self, session, mail):
        """PTR, EHLO, SPF, DKIM, DMARC and a way for bounces, without any code of ours."""

        def look_up(name, kind, *_):
            return [((name, kind), [v.encode()] if kind == "TXT" else v) for v in self.values(name, kind)]

        client = OURS if session.peer[0] == PRIVATE else session.peer[0]  # the NAT
        with mock.patch.object(spf, "DNSLookup", look_up):
            passed = {
                "ptr": session.helo in self.values(reverse(client), "PTR"),
                "ehlo": client in self.values(session.helo, "A") + self.values(session.helo, "AAAA"),
                "spf": spf.check2(client, mail.sender, session.helo)[0] == "pass",
                "dkim": dkim.verify(
                    mail.content, dnsfunc=lambda name, **_: "|".join(self.values(name.decode(), "TXT")).encode()
                ),
                "dmarc": b"d=example.com" in mail.header
                and re.fullmatch(
                    r"v=DMARC1; p=(none|reject)(;[^|]*)?", "|".join(self.values("_dmarc.example.com", "TXT"))
                ),
                "bounces": self.values(mail.sender.partition("@")[2], "MX") == ["10 mail.example.com"],
            }
        return None if all(passed.values()) else f"550 5.7.26 fails {[name for name in passed if not passed[name]]}"

    @staticmethod
    def log_in(_, argument):
        return (
            None
            if base64.b64decode(argument.split()[1]).decode() == f"\0{LOGIN}\0{PASSWORD}"
            else "535 5.7.8 wrong password"
        )

    @staticmethod
    def check_sender(session, argument):
        if not any(line.startswith("AUTH") for line in session.commands):
            return "530 5.7.0 Authentication required"
        return None if f"<{LOGIN}>" in argument else "553 5.7.1 Sender address not owned by this user"

    def doctor(self, *options, applied=True):
        """The exit code, and the findings that are not good. Those about the machine of the test are left out."""
        self.write_config()
        if applied:
            self.cli.run("config", "apply")

        def settled():
            """The problem of a source ends some seconds after its rehearsal succeeds."""
            code, found = self.examine(options)
            checks = {f["check"] for f in found}
            return ("listen_failed" not in checks or "delivery" in checks) and (code, found)

        return wait_until(settled, 60, lambda: self.examine(options), poll=0.5)

    def examine(self, options):
        r = self.cli.run("doctor", "-o", "json", *options)
        return r.returncode, [
            f
            for f in json.loads(r.stdout)
            if f["verdict"] != "good" and f["check"] not in ("clock", "open files", "disk")
        ]
