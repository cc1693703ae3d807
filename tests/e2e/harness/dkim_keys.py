"""DKIM keys, and verification by dkimpy."""
import json
import os
import re
import stat

import dkim
import dnslib

from .box import Box
from .cli import Cli

DOMAIN = "src.example"


class Keys:
    """Keys of a box, made by `postrider dkim new`, their records in the box's DNS."""

    def __init__(self, box):
        self.box, self.cli, self.entries, self.records = box, Cli(box), [], {}

    def new(self, selector, domain=DOMAIN, type_="rsa", publish=True, **entry):
        path = os.path.join(self.box.dir, f"{selector}.{domain}.pem")
        made = json.loads(
            self.cli.ok(
                "dkim",
                "new",
                path,
                "--domain",
                domain,
                "--selector",
                selector,
                "--type",
                type_,
                "-o",
                "json",
                config=False,
            )
        )
        if os.geteuid() == 0:  # here the daemons are root's too
            os.chown(path, 0, 0)
        assert stat.S_IMODE(os.stat(path).st_mode) == 0o600
        if publish:
            self.publish(made["name"], made["strings"])
        self.entries.append({"domain": domain, "selector": selector, "key_file": path, **entry})
        return made

    def publish(self, name, strings):
        self.records[name + "."] = "".join(strings)
        self.box.dns.add(name, "TXT", dnslib.RR(name + ".", dnslib.QTYPE.TXT, ttl=60, rdata=dnslib.TXT(list(strings))))

    def config(self, **settings):
        """These keys replace the one of init, and its signature on all mail."""
        replaced = {"also_sign_as": None} if Box.has_init_settings else {}
        return {"dkim": {"keys": self.entries, **replaced, **settings}}

    def txt(self, name, timeout=5):
        """For dkimpy."""
        name = name.decode() if isinstance(name, bytes) else name
        return self.records.get(name, "").encode() or None


def signatures(content):
    """DKIM-Signature fields from the top, unfolded, as dicts."""
    header = content.split(b"\r\n\r\n", 1)[0]
    fields = re.findall(rb"(?im)^DKIM-Signature:((?:.*(?:\r\n[ \t])?)*)$", header.replace(b"\r\n ", b" "))
    return [dict((k.strip(), v.strip()) for k, v in (t.split("=", 1) for t in f.decode().split(";") if t.strip()))
            for f in fields]


def verified_by_dkimpy(keys, content, n):
    d = dkim.DKIM(content)
    for i in range(n):
        assert d.verify(idx=i, dnsfunc=keys.txt), f"signature {i}:\n{content[:3000].decode('latin-1')}"
