"""Keys, ARC seals and `postrider mailauth`."""
import json
import os
import subprocess

import dkim
import dnslib

from .box import program, sanitizer_env
from .cli import Cli


def examine(box, content, *options, dns=None):
    """(exit code, JSON)"""
    argv = [
        program("postrider"),
        "-c",
        box.config_path,
        "mailauth",
        "-",
        "-o",
        "json",
        "--dns",
        (dns or box.dns).address,
        *options,
    ]
    r = subprocess.run(
        argv, input=content, capture_output=True, timeout=120, env=sanitizer_env(box.dir, "postrider"), cwd=box.dir
    )
    return r.returncode, json.loads(r.stdout) if r.stdout else r.stderr.decode()


DOMAIN = "odd.example"


class Keys:
    """An RSA key and its record, in the box's DNS and for python3-dkim."""

    def __init__(self, box):
        path = os.path.join(box.dir, "odd.pem")
        made = json.loads(
            Cli(box).ok("dkim", "new", path, "--domain", DOMAIN, "--selector", "s", "-o", "json", config=False)
        )
        with open(path, "rb") as f:
            self.pem = f.read()
        self.text = "".join(made["strings"])
        name = made["name"]
        box.dns.add(name, "TXT", dnslib.RR(name + ".", dnslib.QTYPE.TXT, ttl=60, rdata=dnslib.TXT(made["strings"])))

    def txt(self, name, timeout=5):
        return self.text.encode() if name.rstrip(b".") == b"s._domainkey.odd.example" else None

    def sign(self, message):
        """With each canonicalization, and once with l=."""
        fields = b""
        names = [b"from", b"to", b"subject", b"date", b"x-note", b"x-note", b"x-name", b"x-empty", b"x-blank"]
        for header in (b"simple", b"relaxed"):
            for body in (b"simple", b"relaxed"):
                fields += dkim.sign(
                    message, b"s", DOMAIN.encode(), self.pem, canonicalize=(header, body), include_headers=names
                )
        fields += dkim.sign(message, b"s", DOMAIN.encode(), self.pem, include_headers=names, length=True)
        return fields + message


def seal(keys, message, found=b"none"):
    """Adds a set, as a forwarder does who has found this about the chain."""
    checked = (
        b"Authentication-Results: odd.example; arc=" + found + b"; dmarc=pass header.from=odd.example\r\n" + message
    )
    fields = dkim.arc_sign(checked, b"s", DOMAIN.encode(), keys.pem, b"odd.example")
    assert fields
    return b"".join(fields) + message
