"""A real name server on loopback: knot serves a root zone of the test's own, and takes updates from knsupdate."""

import shutil
import subprocess
import tempfile
from pathlib import Path

import dnslib

from .box import MX, die_with_parent
from .ports import free_port
from .wait import wait_until

CONFIG = """
server:
  listen: 127.0.0.1@{port}
  rundir: {dir}
  udp-workers: 1
  tcp-workers: 1
  background-workers: 1
database:
  storage: {dir}
acl:
  - id: local
    address: 127.0.0.1
    action: update
zone:
  - domain: .
    storage: {dir}
    file: zone
    acl: local
    zonefile-sync: -1
    journal-content: none
"""
ZONE = f"""$TTL 1
. SOA ns.invalid. nobody.invalid. 1 60 60 60 1
. NS ns.invalid.
dest.example. MX 10 mx.dest.example.
mx.dest.example. A {MX}
"""


class Knot:
    def __init__(self):
        self.dir, self.port = Path(tempfile.mkdtemp(prefix="knot-", dir="/var/tmp")), free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.updater = shutil.which("knsupdate")
        self.preamble = [f"server 127.0.0.1 {self.port}", "zone ."]
        (self.dir / "knot.conf").write_text(CONFIG.format(port=self.port, dir=self.dir))
        (self.dir / "zone").write_text(ZONE)
        with (self.dir / "log").open("wb") as log:
            self.process = subprocess.Popen(
                [shutil.which("knotd") or "/usr/sbin/knotd", "-c", self.dir / "knot.conf"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)
        wait_until(self._is_up, 30, (self.dir / "log").read_text)

    def _is_up(self):
        try:
            return self._ask(".", "SOA", 0.3)
        except OSError:
            return False

    def _ask(self, name, kind, timeout):
        reply = dnslib.DNSRecord.question(name, kind).send("127.0.0.1", self.port, tcp=True, timeout=timeout)
        return [rr.rdata for rr in dnslib.DNSRecord.parse(reply).rr if rr.rtype == getattr(dnslib.QTYPE, kind)]

    def txt(self, name, timeout=30):
        """The one TXT record of a name, or None; dkimpy can ask it."""
        found = self._ask(name.decode() if isinstance(name, bytes) else name, "TXT", timeout)
        assert len(found) <= 1, found
        return b"".join(found[0].data) if found else None

    def add(self, records):
        """records: lines of a zone file."""
        lines = [*self.preamble, "ttl 1", *(f"update add {r}" for r in records), "send", ""]
        done = subprocess.run([self.updater], input="\n".join(lines), text=True, capture_output=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    def close(self):
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.dir, ignore_errors=True)
