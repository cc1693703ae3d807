"""Drawn Postfix configurations behave alike in Postfix and, converted, in Postrider.

POSTRIDER_SEEDS=FIRST-LAST chooses other seeds; the soak test takes 300."""

import collections
import contextlib
import email
import os
import pathlib
import random
import re
import shutil
import subprocess

import pytest

from harness import tls
from harness.accounts import DAEMONS, needs_accounts
from harness.differential import INSIDE, Probe, Site
from harness.drawn import DOMAINS, HOST, USERS, Drawn
from harness.smtp import Reply, mail
from harness.wait import Deadline

pytestmark = [
    needs_accounts,
    pytest.mark.deadline(200),
    pytest.mark.skipif(not shutil.which("postmap"), reason="Postfix is not installed"),
]
FIRST, LAST = map(
    int, os.environ.get("POSTRIDER_SEEDS", "1-300" if os.environ.get("POSTRIDER_SOAK") else "1-4").split("-")
)
FOUND = [] if "POSTRIDER_SEEDS" in os.environ else [442, 502, 675]  # each found a fault
FIELDS = ("Return-Path", "From", "Cc", "Bcc", "X-Topic", "X-Seen")


class DrawnSite(Site):
    patience = 4
    may_wait = (Deadline,)  # mail for a next hop that is in back-off has no attempt yet

    def __init__(self, drawn):
        super().__init__("drawn", [*USERS, "vmail"])
        self.drawn, a = drawn, self.accounts
        drawn.main.setdefault("smtp_tls_security_level", "may")  # with less, we would still use TLS
        net = f"127.54.{random.randrange(256)}.{random.randrange(1, 80) * 3}".rsplit(".", 1)
        hosts = {name: f"{net[0]}.{int(net[1]) + i}" for i, name in enumerate(("NEAR", "PLAIN", "DOWN"))}
        self.values.update(hosts, VMAIL=a.uid["vmail"])
        self.world.tls = tls.server_context(self.values["CERT"], self.values["KEY"])
        self.servers = {"world": self.world}
        for name, context in (("NEAR", self.world.tls), ("PLAIN", None)):
            self.servers[name] = self.new_sink(
                host=hosts[name], port=25, strict=False, rules=self.world.rules, tls=context
            )
        self.dns.mx("hub.example", (10, "mx.hub.example", hosts["NEAR"]))
        for domain in (*DOMAINS, HOST):
            self.dns.mx(domain, (10, "mx." + domain, self.world.host))
            self.vouch(domain)
        for name, text in drawn.forwards.items():
            a.write(f"home/{name}/.forward", text + "\n", name)
        a.mounts["/etc/postfix/main.cf"] = a.write("main.cf", f"alternate_config_directories = {self.conf}\n")
        a.folder("submit", DAEMONS, 0o3733)
        pathlib.Path(a.folder("links"), "sendmail").symlink_to(f"{self.dir}/bin/postrider")
        self.enclose()

    def base(self):
        return {**super().base(), "sendmail": {"spool": f"{self.dir}/submit"}}

    def files(self):
        return self.drawn.files()

    def use_sendmail(self, command):
        self.accounts.write("sendmail", f'#!/bin/sh\n{command} "$@"\n', mode=0o755)

    def submit(self, probe, subject):
        if probe.port != "sendmail":
            return super().submit(probe, subject)
        text = mail(subject, "hello\r\n", "ann", extra=probe.field and probe.field + "\r\n")
        argv = [f"{self.dir}/sendmail", "-oi", "-f", probe.sender or "<>", "--", *probe.to.split()]
        done = subprocess.run(self.accounts.command(argv), input=text, check=False)
        return [Reply(250 if done.returncode == 0 else 550, [""])]

    def bounced_in_postfix(self):
        """The probes by number, each with "once", "unknown" for a virtual alias, or "twice" if the bounce has no alias
        to go to."""
        log = pathlib.Path(self.dir, "maillog").read_text()
        failed = dict.fromkeys(re.findall(r"(\w+): to=.* status=bounced", log), "once")
        lost = re.findall(r"(\w+): to=.* status=bounced \(User unknown in virtual alias", log)
        failed.update(dict.fromkeys(lost, "unknown"))
        twice = [first for first, bounce in re.findall(r"(\w+): sender non-delivery \w+: (\w+)", log) if bounce in lost]
        kinds = collections.defaultdict(set)
        for id_, n in re.findall(r"(\w+): message-id=<postfix-(\d+)", log):
            kinds[int(n)] |= {failed[id_], "twice" if id_ in twice else "once"} if id_ in failed else set()
        return kinds

    def sent(self):
        return [
            (
                f"<{t.sender}> to <{to}> at {name}, TLS {bool(t.session.tls)}, by {t.session.helo}",
                t.content.decode().replace("\r\n", "\n"),
            )
            for name, sink in self.servers.items()
            for t in sink.all()
            for to in t.rcpts
        ]

    def describe(self, probe, place, text):
        m = email.message_from_string(text)
        if m.get_content_type() == "multipart/report":
            return f"a report: {place}".lower()
        fields = [f"{name}: {value.strip('<>')}" for name in FIELDS for value in m.get_all(name, [])]
        return " | ".join([place, *fields]).lower()


def agree(drawn, probe, theirs, ours, bounced):
    """Allows for what from-postfix.md lists as different."""
    (said, got), (we_said, we_got) = theirs, ours
    tables = "".join(drawn.files().values())
    diverted = "DISCARD" in tables and not got or "REDIRECT" in tables and got and all("<boss@" in c for c in got)
    for a, b in zip(said, we_said):
        if (
            a.code == 250
            and b.code >= 500
            and (bounced or said[-1].code >= 500 or diverted and (not got or "unknown" in str(b)))
        ):
            return True
    unknown = [to.lower() for to, b in zip(probe.to.split(), we_said) if "User unknown" in str(b)]
    orders = re.findall(r"^(\S+) (?:HOLD|DISCARD|REDIRECT|BCC)", drawn.tables.get("recipient_access", ""), re.M)
    if any(key in to.replace("+x", "") for to in unknown for key in orders) and said[-1].code == 250:
        return True
    if any("Sender address rejected: gone" in str(a) for a in said):
        return True
    if "unknown" in bounced and "owner-team" in tables:
        got, we_got = ([c for c in copies if not c.startswith("a report")] for copies in (got, we_got))
    if "twice" in bounced or bounced and probe.port == "sendmail" and "bcc" in "".join(drawn.main):
        we_got = [c for c in we_got if c in got or not c.startswith("a report")]
    forwarded = re.findall(r"(?<![\\/\w])\w+@|^ann$", drawn.forwards.get("cem", ""))
    more = [
        c
        for c in collections.Counter(we_got) - collections.Counter(got)
        if not c.startswith(("a report", *forwarded)) and not any(f"to <{name}" in c for name in forwarded)
    ]
    same = [r.code // 100 for r in said] == [r.code // 100 for r in we_said] and set(got) == set(we_got)
    return same and (" pipe\n" in drawn.master or not more)


def compare(drawn):
    with contextlib.closing(DrawnSite(drawn)) as site:
        for probe in drawn.probes:
            probe.expected = 0
        site.use_sendmail(f"exec /usr/sbin/sendmail -C {site.conf}")
        theirs = site.in_postfix(drawn.probes)
        bounced = site.bounced_in_postfix()
        for probe, seen in zip(drawn.probes, theirs):
            probe.expected = len(set(seen[1]))
        site.use_sendmail(f"POSTRIDER_CONFIG={site.config_path} exec {site.dir}/links/sendmail")
        ours = site.in_postrider(drawn.probes)
    faults = [
        "\n    ".join([str(p), f"Postfix:   {a[0]}", *a[1], f"Postrider: {b[0]}", *b[1]])
        for n, (p, a, b) in enumerate(zip(drawn.probes, theirs, ours))
        if not agree(drawn, p, a, b, bounced[n])
    ]
    if faults:
        files = [f"--- {name}\n{text.rstrip()}\n" for name, text in {**drawn.files(), **drawn.forwards}.items()]
        pytest.fail("".join(files) + "\n".join(faults), pytrace=False)


@pytest.mark.parametrize("seed", [*range(FIRST, LAST + 1), *FOUND])
def test_a_drawn_configuration(seed):
    compare(Drawn(seed))


@pytest.mark.parametrize(
    "more",
    [
        {},
        {"relay_transport": "relay:[@PLAIN@]"},
        {"default_transport": "smtp:[@PLAIN@]", "relay_transport": "relay:[@PLAIN@]"},
        {"transport_maps": "inline:{club.example=relay:,shop.example=:[@PLAIN@],branch.example=:}"},
    ],
    ids=lambda more: "-".join(more) or "plain",
)
def test_a_relay_host_of_the_sender_and_relay_domains(more):
    drawn = Drawn(0)
    drawn.master, drawn.tables, drawn.forwards = "", {}, {}
    listed = drawn.table("", [("shop.example", "OK")], "domains")
    drawn.main = {"mydestination": "", "alias_maps": "", "relay_domains": f"club.example branch.example {listed}"}
    drawn.main.update(more)
    drawn.table("sender_dependent_relayhost_maps", [("ann@src.example", "[@NEAR@]")])
    drawn.probes = [
        Probe(f"bob@{domain}.example", client=INSIDE, sender=f"{name}@src.example")
        for domain in ("club", "shop", "branch", "dest")
        for name in ("ann", "joe")
    ]
    compare(drawn)
