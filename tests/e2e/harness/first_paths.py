"""Follows the first guides on a fresh Debian with the package, beside a name server and a receiver."""

import contextlib
import re
import shlex

import yaml

from . import netns, tls
from .dns import Dns
from .examples import LOOKS, Server
from .first_day import OURS, THEIRS, reverse
from .machine import HOME
from .manual import added, blocks_of, shows, steps
from .sink import Sink

CONFIG, NAME_SERVER = "/etc/postrider/postrider.yaml", "10.77.1.1"
LOG = "sudo postrider status; sudo journalctl -n 30 -o cat -u postrider"
ZONE = f"""com SOA ns.example.com. root.example.com. 1 5 5 5 5
com NS ns.example.com
example.com SOA ns.example.com. root.example.com. 1 5 5 5 5
mail.example.com A {OURS}
{reverse(OURS)} PTR mail.example.com"""


class Sender:
    def __init__(self, machine, stack):
        self.m, self.env = machine, {}
        network = stack.enter_context(contextlib.closing(netns.Network(["mail"], {"mail": machine.init})))
        netns.ip("-n", network.of("mail"), "address", "add", OURS, "dev", "eth0")
        netns.ip("route", "add", OURS, "via", network.hosts["mail"])
        netns.ip("address", "add", THEIRS, "dev", "lo")
        self.dns = stack.enter_context(contextlib.closing(Dns(NAME_SERVER, 53)))
        self.sink = stack.enter_context(contextlib.closing(Sink(THEIRS, 25)))
        self.dns.zone(ZONE)
        self.dns.mx("example.com", (10, "mx.example.com", THEIRS))
        self.dns.mx("example.net", (10, "mx.example.net", THEIRS))
        self.dns.mx("gmail.com", (10, "gmail-smtp-in.l.google.com", THEIRS))
        machine.write("/etc/resolv.conf", f"nameserver {NAME_SERVER}\n")
        tls.make(f"{machine.root}/root", "mail.example.com")
        for kind in ("crt", "key"):
            machine.as_root(f"install -D -o postrider -m 600 ~/mail.example.com.{kind} /etc/postrider/tls/tls.{kind}")

    def write(self, name, text):
        self.m.write(name if name.startswith("/") else f"{HOME}/{name}", text)

    def configure(self, text):
        today = self.m.run("date -u +%F").stdout.strip()
        more = yaml.safe_load(re.sub(r"(?<=start: )[\d-]{10}", today, text))
        self.write(CONFIG, yaml.safe_dump(added(yaml.safe_load(self.m.read(CONFIG)), more)))

    def type(self, line):
        said = self.m.run(f"exec 2>&1; {line}", check=False, env=self.env).stdout
        if "postrider init" in line:
            self.dns.zone("\n".join(f"{name} {rest}" for name, rest in re.findall(r"(?m)^(\S+)\. IN (.*)", said)))
        if "token new" in line:
            self.env["TOKEN"] = re.search(r"prt_\w+", said)[0]
        return re.sub(r"(?m)^Created symlink .*\n", "", said)

    def step(self, line, printed):
        if line.startswith("cat "):
            self.write(shlex.split(line)[1], printed)
        elif LOOKS.match(line):
            Server.expect(printed, lambda: self.type(line), line)
        else:
            said = self.type(line)
            assert shows(printed, said), f"{line} shows\n{said}\nand not\n{printed}\n{self.type(LOG)}"

    def follow(self, page):
        for language, text in blocks_of(page):
            if language == "yaml":
                self.configure(text)
            for line, printed in steps(text):
                self.step(line, printed)
