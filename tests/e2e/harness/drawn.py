"""Draws a Postfix configuration and probes for it from a seed. Postfix itself says what should become of them.

What docs/start/from-postfix.md lists as different is not drawn."""

import dataclasses
import random

from .differential import INSIDE, OUTSIDE, Probe

HOST = "mail.ours.example"
DOMAINS = ("ours.example", "club.example", "shop.example", "branch.example")
USERS = ("ann", "bob", "cem")
ALIASES = ("root", "sales", "staff", "team")  # each may name those before it
FAR = ("far@dest.example", "phone@dest.example", "unknown@dest.example")
NEXT_HOPS = (
    "[@NEAR@]",
    "[@NEAR@]:25",
    "@NEAR@",
    "[@PLAIN@]:smtp",
    "[@DOWN@], [@NEAR@]",
    "hub.example",
    "[mx.hub.example]",
)


@dataclasses.dataclass
class Drawn:
    seed: int
    main: dict = dataclasses.field(default_factory=dict)
    master: str = ""
    tables: dict = dataclasses.field(default_factory=dict)
    forwards: dict = dataclasses.field(default_factory=dict)

    def __post_init__(self):
        self.random = random.Random(self.seed)
        self.mentioned = []
        self.classes()
        for part in (
            self.aliases,
            self.virtual,
            self.canonical,
            self.copies,
            self.transports,
            self.filters,
            self.rules,
            self.tls,
        ):
            if self.chance(0.55):
                part()
        self.probes = [self.probe() for _ in range(24)]

    def chance(self, p):
        return self.random.random() < p

    def one(self, *choices):
        return self.random.choice(choices)

    def some(self, choices, most):
        return self.random.sample(list(choices), self.random.randint(1, min(most, len(choices))))

    def table(self, parameter, entries, name=None):
        name = name or parameter.removesuffix("_maps")
        self.tables[name] = "".join(f"{key} {value}\n" for key, value in dict(entries).items())
        self.mentioned += [key for key in dict(entries) if key.count("@") == 1 and key[0] != "@" and key[-1] != "@"]
        if parameter:
            self.main[parameter] = f"hash:$config_directory/{name}"
        return f"hash:$config_directory/{name}"

    def address(self, names=USERS + ALIASES):
        return f"{self.one(*names)}@{self.one(HOST, *DOMAINS)}"

    def files(self):
        main = "".join(f"{name} = {value}\n" for name, value in self.main.items())
        return {**self.tables, "main.cf": main, "master.cf": self.master}

    def classes(self):
        self.kind = {d: self.one("local", "local", "alias", "mailbox", "relay", "foreign") for d in DOMAINS}
        self.kind[HOST] = self.one("local", "local", "local", "foreign")

        def of(kind):
            return [d for d, k in self.kind.items() if k == kind]

        self.main.update(
            myorigin=self.one("$myhostname", "ours.example", "ours.example", "dest.example"),
            mydestination=" ".join(of("local")),
            relay_domains=" ".join(of("relay")),
            virtual_alias_domains=" ".join(of("alias")),
            recipient_delimiter=self.one("", "+"),
            alias_maps="",
            smtpd_relay_restrictions="permit_mynetworks, reject_unauth_destination",
        )
        if of("mailbox"):
            boxes = [f"{name}@{d}" for d in of("mailbox") for name in self.some(USERS + ALIASES, 5)]
            self.table("virtual_mailbox_maps", ((box, box.replace("@", "-") + "/") for box in boxes))
            self.main.update(virtual_mailbox_domains=" ".join(of("mailbox")), virtual_mailbox_base="@DIR@/kept")
            self.main.update(virtual_uid_maps="static:@VMAIL@", virtual_gid_maps="static:@VMAIL@")
        if of("relay") and self.chance(0.4):
            self.table(
                "relay_recipient_maps", ((f"{n}@{d}", "OK") for d in of("relay") for n in self.some(USERS + ALIASES, 5))
            )
        if self.chance(0.3):
            self.main["home_mailbox"] = "Maildir/"
        if self.chance(0.2):
            self.main["local_recipient_maps"] = ""
            self.main["luser_relay"] = self.one("", "cem", "$local@dest.example")
        self.tables["aliases"] = "root: ann\n"
        self.main["alias_maps"] = "hash:$config_directory/aliases"

    def aliases(self):
        lines = []
        for i, name in enumerate(ALIASES):
            members = [*USERS, *ALIASES[:i], *FAR, self.address(USERS), "/dev/null"]
            lines.append(f"{name}: {', '.join(self.some(members, 3))}")
        if self.chance(0.4):
            lines.append(f"bob: bob, {self.one(*FAR)}")
        if self.chance(0.25):
            lines.append("owner-team: cem")
        self.tables["aliases"] = "\n".join(lines) + "\n"
        if self.chance(0.3):
            own = (
                "\\cem"
                if self.kind.get(self.main["myorigin"].replace("$myhostname", HOST)) == "local"
                else "phone@dest.example"
            )
            self.forwards["cem"] = self.one(
                f"{own}, far@dest.example", "far@dest.example; phone@dest.example", "ann", '"~/saved"'
            )

    def virtual(self):
        keys = [*(self.address(ALIASES) for _ in range(5)), f"@{self.one(*DOMAINS)}", "sales"]
        entries = {key: ", ".join(self.some([*USERS, *FAR, self.address(USERS)], 2)) for key in self.some(keys, 6)}
        if self.chance(0.4):
            own = self.address(USERS)
            entries[own] = f"{own}, {self.one(*FAR)}"
        self.table("virtual_alias_maps", entries)

    def canonical(self):
        for parameter in self.some(
            ("canonical_maps", "sender_canonical_maps", "recipient_canonical_maps", "smtp_generic_maps"), 2
        ):
            keys = [self.address(), self.address(), self.one(*USERS), f"@{self.one(*DOMAINS)}"]
            self.table(
                parameter, ((key, self.one(self.address(USERS), "new@dest.example")) for key in self.some(keys, 3))
            )
        if self.chance(0.3):
            self.main["masquerade_domains"] = "ours.example"

    def copies(self):
        parameter = self.one("always_bcc", "sender_bcc_maps", "recipient_bcc_maps", None, None)
        copy = self.one("archive@dest.example", self.address())
        if parameter == "always_bcc":
            self.main[parameter] = copy
        elif parameter:
            self.table(parameter, {self.address(): copy, f"@{self.one(*DOMAINS)}": copy})

    def transports(self):
        def transport():
            hop = self.one(*NEXT_HOPS)
            return self.one(f"smtp:{hop}", f"relay:{hop}", f"slow:{hop}", "slow:", "smtp:")

        self.master += "slow unix - - n - - smtp\n  -o smtp_helo_name=slow.ours.example\n"
        if self.chance(0.5):
            self.main["relayhost"] = self.one(*NEXT_HOPS)
        if self.chance(0.7):
            keys = self.some([*DOMAINS, "dest.example", self.address(), self.address(), FAR[0]], 3)
            others = ("error:5.1.6 gone", "discard:", "local:", ":")
            self.table("transport_maps", ((key, self.one(transport(), transport(), self.one(*others))) for key in keys))
        by_sender = self.one("sender_dependent_default_transport_maps", "sender_dependent_relayhost_maps", None)
        if by_sender:
            keys = self.some([f"@{self.one(*DOMAINS)}", self.address(USERS), "@src.example"], 3)
            self.table(
                by_sender, ((key, self.one(*NEXT_HOPS) if "relayhost" in by_sender else transport()) for key in keys)
            )

    def filters(self):
        if self.chance(0.4) and not any("bcc" in name for name in self.main):  # a pipe would multiply the copies
            self.master = (  # the option belongs to the listener, which is the last common line
                f"  -o content_filter={self.one('scan', 'scan:dummy')}\nscan unix - n n - - pipe\n"
                "  flags=q user=vmail argv=@DIR@/sendmail -oi -f ${sender} -- ${recipient}\n"
            ) + self.master
            return
        before = self.chance(0.5)
        self.main["content_filter"] = f"scan:{self.one('[127.0.0.1]', '127.0.0.1')}:@BACK@"
        self.main["receive_override_options"] = "" if before else "no_address_mappings"
        self.master += (
            "scan unix - - n - - smtp\n  -o smtp_send_xforward_command=yes\n  -o smtp_tls_security_level=none\n"
            "  -o smtp_generic_maps=\n127.0.0.1:@BACK@ inet n - n - - smtpd\n  -o content_filter=\n"
            "  -o myhostname=back.ours.example\n  -o smtpd_authorized_xforward_hosts=127.0.0.1\n"
            "  -o smtpd_client_restrictions=\n  -o smtpd_sender_restrictions=\n  -o smtpd_recipient_restrictions=\n"
            "  -o "
            "receive_override_options=no_unknown_recipient_checks,"
            f"no_header_body_checks{',no_address_mappings' * before}\n"
        )

    def rules(self):
        actions = (
            "OK",
            "REJECT",
            "DUNNO",
            "DISCARD",
            "HOLD",
            "450 later",
            "REDIRECT boss@dest.example",
            "BCC audit@dest.example",
        )
        if self.main.get("receive_override_options"):  # Postfix would skip the filter, and so the rewriting behind it
            actions = actions[:6]
        for side in self.some(("sender", "recipient"), 2):
            keys = self.some([self.address(), self.address(), self.one(*DOMAINS), "ann@", "src.example"], 3)
            access = self.table("", ((key, self.one(*actions)) for key in keys), f"{side}_access")
            rules = [
                f"check_{side}_access {access}",
                "permit_mynetworks",
                f"reject_unlisted_{side}",
                f"reject_non_fqdn_{side}",
            ]
            self.main[f"smtpd_{side}_restrictions"] = ", ".join(self.some(rules, 3))
        if self.chance(0.3):
            self.main["header_checks"] = (
                f"regexp:{{{{/^X-Topic: offer/ {self.one(*actions[1:5], 'IGNORE', 'PREPEND X-Seen: yes')}}}}}"
            )
        if self.chance(0.3):
            self.main["strict_smtputf8"] = "yes"

    def tls(self):
        self.main["smtp_tls_security_level"] = self.one("may", "may", "encrypt", "may")
        if self.chance(0.5):
            keys = self.some(["dest.example", "hub.example", "[@NEAR@]", "[@PLAIN@]:smtp", "branch.example"], 2)
            levels = {key: self.one("none", "may", "encrypt") for key in keys}
            if any("relayhost" in name or "transport_maps" in name for name in self.main):
                levels = {
                    key: level
                    for key, level in levels.items()
                    if key[0] == "[" or key == "hub.example" or level != "encrypt"
                }
            if "[@NEAR@]" in levels:
                levels["[@NEAR@]:25"] = levels["@NEAR@"] = levels["[@NEAR@]"]
            self.table("smtp_tls_policy_maps", levels)

    def probe(self):
        def party():
            address = self.one(self.address(), self.address(), self.one(*self.mentioned or FAR), self.one(*FAR))
            user, domain = address.split("@")
            return f"{self.one(user, user, user, user, user.title(), user + '+x', 'ghost')}@{domain}"

        inside = self.chance(0.5)
        sender = (
            self.one(party(), party(), "") if inside else self.one("joe@src.example", "joe@src.example", "", party())
        )
        to = " ".join({a.lower(): a for a in [party() for _ in range(self.one(1, 1, 1, 2))]}.values())
        field = self.one("", "", f"Cc: {party()}", "Bcc: secret@dest.example", "X-Topic: offer", "TLS-Required: No")
        if inside and self.chance(0.25):
            sender = self.one(sender, "ann", "MAILER-DAEMON")
            return Probe(self.one(to, self.one(*USERS, *ALIASES)), sender=sender, port="sendmail", field=field)
        return Probe(to, sender=sender, client=INSIDE if inside else OUTSIDE, field=field)
