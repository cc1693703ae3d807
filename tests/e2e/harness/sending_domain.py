"""The DNS records of a sending domain."""
from dnslib import RR

DOMAIN = "shop.example"


def publish(dns, lines):
    """Adds lines of a zone file. A TXT record replaces the one at the same name."""
    for line in lines.splitlines():
        name, _, kind, _ = line.split(maxsplit=3)
        if kind == "TXT":
            dns.remove(name.rstrip("."), "TXT")
        dns.add(name, kind, RR.fromZone(line, ttl=60)[0])
