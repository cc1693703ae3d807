"""Runs a configuration of tests/e2e/migrating/setups in Postfix, then what `postrider migrate postfix` makes of it in
Postrider, on the same ports and with the same neighbours, and says what became of each probe."""
import base64
import collections
import contextlib
import dataclasses
import email
import os
import pathlib
import random
import re
import shutil
import subprocess

from . import tls
from .accounts import DAEMONS, LocalBox
from .box import ROOT, Process, program, sanitizer_env
from .dns import Dns
from .ports import free_port
from .smtp import Smtp, mail
from .wait import Deadline, wait_until

SETUPS = pathlib.Path(ROOT, "tests/e2e/migrating/setups")
INSIDE, OUTSIDE = "127.0.0.1", "127.0.0.9"
REJECTED, DEFERRED = "5", "4"
# of the world, for a user named as the last word
REFUSALS = ("550 5.1.1 unknown", "450 4.2.2 full", "550 5.2.1 locked")
NAMES = ("X-Original-To", "Delivered-To")
FIELDS = ("Return-Path", "X-Seen", "X-Spam", "X-Virus-Scanned", "X-Call")


@dataclasses.dataclass
class Probe:
    to: str                 # with blanks between several
    expected: object = 1    # of Postfix: the class of its refusal, or the number of copies and bounces
    sender: str = "joe@src.example"
    client: str = OUTSIDE
    helo: str = "client.src.example"
    port: str = "SMTP"
    login: str = ""
    password: str = "secret"
    mail_from: str = "MAIL FROM:<{}>"
    parameters: str = ""    # of RCPT
    field: str = ""
    body: str = "hello"
    intended: str = ""      # words of the manual's list, if Postrider differs on purpose
    renamed: bool = False   # by a local alias, or by getting a domain: the fields of NAMES differ on purpose

    def __str__(self):
        return " ".join(f"{f.name}={getattr(self, f.name)!r:.60}" for f in dataclasses.fields(self)
                        if getattr(self, f.name) != f.default)

    def send(self, port, subject):
        """The replies from the login on. A refused MAIL counts for each RCPT, which is where Postfix mostly says it."""
        with Smtp(("127.0.0.1", port), source=self.client, helo=self.helo, timeout=90) as c:
            if self.login:
                c.starttls()
                c.ehlo(self.helo)
                reply = c.cmd("AUTH PLAIN " + base64.b64encode(f"\0{self.login}\0{self.password}".encode()).decode())
                if reply != 235:
                    return [reply]
            reply = c.cmd(self.mail_from.format(self.sender))
            replies = [c.cmd(f"RCPT TO:<{to}>{self.parameters}") if reply == 250 else reply for to in self.to.split()]
            if any(r == 250 for r in replies):
                replies.append(c.data(mail(subject, self.body + "\r\n", self.sender or "daemon@src.example",
                                           extra=self.field and self.field + "\r\n")))
            return replies


def describe(probe, place, text):
    """What a copy must have in common with the other server's."""
    m = email.message_from_string(text)
    fields = FIELDS if probe.renamed else FIELDS + NAMES
    facts = [place, *(f"{name}: {value}" for name in fields for value in m.get_all(name, []))]
    if m.get_content_type() == "multipart/report":
        return " | ".join(facts + re.findall(r"(?m)^Action: \w+", text))
    received = " ".join(m.get_all("Received", []))
    client = re.findall(rf"\S*\s\[{re.escape(OUTSIDE)}\]|Authenticated sender: [^)]*", received)
    return " | ".join([*facts, m["From"], *client, m.get_payload().strip()])


class Site(LocalBox):
    patience = 20  # seconds, for copies that are missing when the queue is at rest
    may_wait = ()

    def __init__(self, setup, users=()):
        super().__init__(setup, users)
        a, host = self.accounts, f"127.53.{random.randrange(256)}.{random.randrange(1, 255)}"
        self.dns.close()
        self.dns = Dns(host, 53)  # Postfix can ask no other port
        for domain in ("src.example", "dest.example"):
            self.dns.mx(domain, (10, "mx." + domain, host))
            self.vouch(domain)
        self.dns.zone(f"client.src.example A {OUTSIDE}\n9.0.0.127.in-addr.arpa PTR client.src.example")
        a.mounts["/etc/resolv.conf"] = a.write("resolv.conf", f"nameserver {host}\n")
        self.enclose()
        self.world = self.new_sink(host=host, port=25, strict=False, rules={
            "rcpt": lambda _, to: next((r for r in REFUSALS if f"{r.split()[-1]}@" in to.split()[0]), None)})
        cert, key = tls.make(self.dir)
        a.give(pathlib.Path(key), DAEMONS, 0o600)
        self.values = {
            "DIR": self.dir,
            "CERT": cert,
            "KEY": key,
            **{n: free_port() for n in ("SMTP", "SUBMISSION", "BACK")},
        }
        self.conf, self.spool = a.folder("conf"), a.folder("spool")
        self.mailboxes = [a.dir / "home", a.spool, a.folder("kept", mode=0o1777)]
        self.private = {}  # sockets of neighbours in Postfix's queue directory

    def vouch(self, domain):
        """Unlike Postfix, we bounce to an outside client's sender only if SPF passes."""
        self.dns.zone(f'{domain} TXT "v=spf1 ip4:{OUTSIDE} -all"')

    def base(self):
        """Only what a test on loopback needs besides the converted file."""
        return {"include": [f"{self.dir}/converted/postrider.yaml"], "delivery": {"refused_networks": []},
                "local": {"socket": self.socket}, "data_dir": f"{self.dir}/data", "runtime_dir": f"{self.dir}/run"}

    def run(self, *argv):
        r = subprocess.run(self.accounts.command(argv), capture_output=True, text=True, check=False,
                           stdin=subprocess.DEVNULL, env=sanitizer_env(self.dir, "command"))
        assert r.returncode == 0, f"{argv}: {r.returncode}\n{r.stdout}{r.stderr}"

    def files(self):
        return {path.name: path.read_text() for path in (SETUPS / self.name).iterdir()}

    def install(self):
        texts = collections.defaultdict(str)
        for name, text in [
            *((path.name, path.read_text()) for path in (SETUPS / "common").iterdir()),
            *self.files().items(),
        ]:
            texts[name] += re.sub("@([A-Z]+)@", lambda m: str(self.values.get(m[1], m[0])), text)
        for name, text in texts.items():
            os.utime(self.accounts.write(f"conf/{name}", text), (1, 1))  # Postfix waits while a file is new
        for name in re.findall(r"hash:\$config_directory/(\w+)", texts["main.cf"]):
            self.run("postalias" if name == "aliases" else "postmap", "-c", self.conf, self.conf / name)
        shutil.chown(self.accounts.folder("postfix"), "postfix")
        self.run("postfix", "-c", self.conf, "check")
        for name, path in self.private.items():
            (self.spool / "private" / name).symlink_to(path)

    def sent(self):
        return [(f"<{t.sender}> to <{to}>", t.content.decode().replace("\r\n", "\n"))
                for t in self.world.all() for to in t.rcpts]

    def describe(self, probe, place, text):
        return describe(probe, place, text)

    def submit(self, probe, subject):
        return probe.send(self.values[probe.port], subject)

    def copies(self, server, probes):
        found = self.sent()
        for top in self.mailboxes:
            for path in pathlib.Path(top).rglob("*"):
                if path.parent.name != "tmp" and not path.name.startswith("dovecot") and path.is_file():
                    place = path.parent.parent if path.parent.name == "new" else path
                    found += [
                        (f"{place.relative_to(top)} of {path.stat().st_uid}", text)
                        for text in re.split(r"(?m)^From \S+ +\w{3} \w{3} .*\n", path.read_text(errors="replace"))
                    ]
        result = collections.defaultdict(list)
        for place, text in found:
            if number := re.search(rf"Subject: .*{server}-(\d+)", text):
                result[int(number[1])].append(self.describe(probes[int(number[1])], place, text))
        return {n: sorted(all_) for n, all_ in result.items()}

    def observe(self, server, probes, is_busy):
        def complete():
            got = self.copies(server, probes)
            return all(len(got.get(n, ())) >= p.expected for n, p in enumerate(probes)
                       if isinstance(p.expected, int) and replies[n][-1] == 250 and not p.intended)

        def at_rest():  # several times in a row, because a message can move while the queue is listed
            looks.append(is_busy())
            return not any(looks[-8:])
        looks = [True]
        replies = [self.submit(p, f"{server}-{n}") for n, p in enumerate(probes)]
        with contextlib.suppress(*self.may_wait):
            wait_until(at_rest, 40, f"{server} has delivered what it can")
        with contextlib.suppress(Deadline):  # the comparison says what is missing
            wait_until(complete, self.patience)
        got = self.copies(server, probes)
        return [(r, got.get(n, [])) for n, r in enumerate(replies)]

    def in_postfix(self, probes):
        def is_busy():
            return any(
                files for queue in ("maildrop", "incoming", "active") for _, _, files in os.walk(self.spool / queue)
            )
        self.install()
        master = Process(
            "postfix", self.accounts.command(["/usr/lib/postfix/sbin/master", "-c", self.conf, "-s"]), self.dir
        )
        master.start()
        try:
            wait_until(lambda: Smtp(("127.0.0.1", self.values["SMTP"])).close() is None, 30, master.log.tail)
            return self.observe("postfix", probes, is_busy)
        finally:
            master.stop()

    def in_postrider(self, probes):
        def is_busy():
            return any(r["status"] == "pending" and not r["diagnostic"] or "in progress" in m.get("not_exportable", "")
                       for m in self.messages() if m["state"] != "held" for r in m["recipients"])
        self.run(program("postrider"), "migrate", "postfix", self.conf, "--into", f"{self.dir}/converted")
        (self.spool / "private").chmod(0o711)  # the report asks for access to the sockets
        self.start()
        self.start_agent()
        return self.observe("postrider", probes, is_busy)
