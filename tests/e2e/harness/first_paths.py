"""Follows the first guides on fresh Debian machines with the package, beside a name server, a receiver and an ACME
server (Pebble, on the laptop)."""

import contextlib
import json
import re
import shlex
import smtplib
import ssl

import yaml

from . import netns, tls
from .dns import Dns
from .examples import LOOKS, Server
from .first_day import OURS, SECOND, THEIRS, reverse
from .machine import HOME
from .manual import added, blocks_of, shows, steps
from .sink import Sink
from .wait import wait_until

CONFIG, NAME_SERVER = "/etc/postrider/postrider.yaml", "10.77.1.1"
PUBLIC = {"mail1": OURS, "mail2": SECOND, "mail3": "203.0.113.9"}
LOG = "sudo postrider status; sudo journalctl -n 30 -o cat -u postrider"
ZONE = """com SOA ns.example.com. root.example.com. 1 5 5 5 5
com NS ns.example.com
example.com SOA ns.example.com. root.example.com. 1 5 5 5 5"""
PEBBLE = {
    "listenAddress": "0.0.0.0:14000",
    "managementListenAddress": "127.0.0.1:15000",
    "certificate": "/root/acme.example.crt",
    "privateKey": "/root/acme.example.key",
    "httpPort": 80,
    "tlsPort": 443,
}
CERTBOT = """server = https://acme.example:14000/dir
agree-tos = true
register-unsafely-without-email = true
no-random-sleep-on-renew = true
"""


class Sender:
    def __init__(self, machines, stack):
        self.machines, self.m, self.laptop, self.env = machines, machines["mail1"], machines["laptop"], {}
        pids = {name: m.init for name, m in machines.items()}
        network = stack.enter_context(contextlib.closing(netns.Network(machines, pids)))
        for i, (name, public) in enumerate(PUBLIC.items(), 1):
            for address in (public, f"10.0.0.{i}"):
                netns.ip("-n", network.of(name), "address", "add", address, "dev", "eth0")
                netns.ip("route", "add", address, "via", network.hosts[name])
            netns.ip("-n", network.of(name), "route", "add", "10.0.0.0/24", "via", f"10.77.{i}.1", "src", f"10.0.0.{i}")
        netns.ip("address", "add", THEIRS, "dev", "lo")
        self.dns = stack.enter_context(contextlib.closing(Dns(NAME_SERVER, 53)))
        self.sink = stack.enter_context(contextlib.closing(Sink(THEIRS, 25)))
        self.dns.zone(f"{ZONE}\nacme.example A {network.hosts['laptop']}")
        self.dns.mx("example.com", (10, "mx.example.com", THEIRS))
        self.dns.mx("example.net", (10, "mx.example.net", THEIRS))
        self.dns.mx("gmail.com", (10, "gmail-smtp-in.l.google.com", THEIRS))
        self.publish_machines("mail1")
        for m in machines.values():
            m.write("/etc/resolv.conf", f"nameserver {NAME_SERVER}\n")
        self.set_up_ssh()
        self.start_authority()

    def publish_machines(self, *names):
        for name in names:
            self.dns.zone(f"mail.example.com A {PUBLIC[name]}\n{reverse(PUBLIC[name])} PTR mail.example.com")

    def set_up_ssh(self):
        key = self.laptop.run("ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519 && cat ~/.ssh/id_ed25519.pub").stdout
        known = "mail.example.com,"
        for name in PUBLIC:
            self.machines[name].run("mkdir -p ~/.ssh && cat >~/.ssh/authorized_keys", stdin=key)
            known += f"{name} {self.machines[name].read('/etc/ssh/ssh_host_ed25519_key.pub')}"
        self.laptop.write("/etc/ssh/ssh_known_hosts", known)
        self.laptop.run("sudo tee -a /etc/hosts", stdin="".join(f"{at} {name}\n" for name, at in PUBLIC.items()))

    def start_authority(self):
        tls.make(f"{self.laptop.root}/root", "acme.example")
        self.laptop.write("/root/pebble.json", json.dumps({"pebble": PEBBLE}))
        self.laptop.as_root(
            "systemd-run -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 pebble -config /root/pebble.json"
        )
        fetch = "curl -sk https://127.0.0.1:15000/roots/0"
        root = wait_until(lambda: self.laptop.run(fetch, check=False).stdout, 120, "Pebble", poll=0.5)
        for m in self.machines.values():
            m.write("/etc/ssl/certs/ca-certificates.crt", root + self.laptop.read(PEBBLE["certificate"]))
        self.m.write("/etc/letsencrypt/cli.ini", CERTBOT)

    @staticmethod
    def certificates():
        """Those that the first machine shows for HTTPS and for STARTTLS."""
        with smtplib.SMTP(OURS, 25, "mx.example.net") as client:
            client.starttls()
            return {ssl.get_server_certificate((OURS, 443)), ssl.DER_cert_to_PEM_cert(client.sock.getpeercert(True))}

    @staticmethod
    def findings(machine):
        """What doctor objects to, apart from what the machine of the test decides."""
        found = json.loads(machine.run("sudo postrider doctor -o json", check=False).stdout)
        assert {"unsubscribe", "bounces"} <= {f["check"] for f in found}, found
        return [f for f in found if f["verdict"] != "good" and f["check"] not in ("clock", "open files", "disk")]

    def act_on_dashboard(self, token):
        """Sends what the browser sends through the tunnel."""
        site = "http://127.0.0.1:8080"
        assert "<title>" in self.laptop.run(f"curl -sSf {site}/").stdout
        fields = f"-H 'Origin: {site}' -H 'Authorization: Bearer {token.strip()}'"
        self.laptop.run(f"curl -sS --fail-with-body {fields} --json '{{}}' {site}/api/v2/flush")

    def write(self, name, text):
        self.m.write(name if name.startswith("/") else f"{HOME}/{name}", text)

    def configure(self, text):
        today = self.m.run("date -u +%F").stdout.strip()
        more = yaml.safe_load(re.sub(r"(?<=start: )[\d-]{10}", today, text))
        self.write(CONFIG, yaml.safe_dump(added(yaml.safe_load(self.m.read(CONFIG)), more)))

    def type(self, line, at=None, check=True):
        keep_token = 'code=$?; echo -n "$TOKEN" >~/.token; exit $code'
        at = at or self.m
        said = at.run(f"exec 2>&1; {line}\n{keep_token}", check=check, env=self.env).stdout
        self.env["TOKEN"] = at.read(f"{HOME}/.token")
        if "postrider init" in line or "postrider app add" in line:
            self.set_up = said
            self.dns.zone("\n".join(f"{name} {rest}" for name, rest in re.findall(r"(?m)^(\S+)\. IN (.*)", said)))
        return re.sub(r"(?m)^Created symlink .*\n", "", said)

    def step(self, line, printed, at):
        if line.startswith("cat "):
            self.write(shlex.split(line)[1], printed)
        elif LOOKS.match(line):
            Server.expect(printed, lambda: self.type(line, at, check=False), line)
        else:
            said = self.type(line, at)
            assert shows(printed, said), f"{line} shows\n{said}\nand not\n{printed}\n{self.type(LOG)}"

    def follow(self, page, at=None, done=(), after=lambda _: None):
        """done: the lines that an earlier guide has typed, and which this one tells its reader to skip."""
        for language, text in blocks_of(page):
            if language == "yaml":
                self.configure(text)
            for line, printed in steps(text):
                if line not in done:
                    self.step(line, printed, at)
                    after(line)
