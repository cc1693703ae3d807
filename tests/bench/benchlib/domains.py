"""Mail to many domains, each with an exchange of its own in DNS, alone or beside domains whose hosts never answer."""
import socket
import subprocess
import time

from . import BIN, SINK, SINK_PEM
from .tools import Sink, load, wait_until

SILENT = 10000
#: name -> domains, domains with silent hosts, and what it is
MANY = {
    "n100": (100, 0, "2 KB to 100 domains"),
    "n10k": (10000, 0, "2 KB to 10,000 domains"),
    "n100k": (100000, 0, "2 KB to 100,000 domains"),
    "n10ky": (10000, 0, "2 KB to 10,000 domains, each with a full TLS handshake"),
    "n100s": (100, SILENT, "2 KB to 100 domains, beside 10,000 whose hosts never answer"),
    "n10ks": (10000, SILENT, "2 KB to 10,000 domains, beside 10,000 whose hosts never answer"),
    "n100ks": (100000, SILENT, "2 KB to 100,000 domains, beside 10,000 whose hosts never answer"),
    "n100b": (100, 0, "75 KB to 100 domains"),
    "n10kb": (10000, 0, "75 KB to 10,000 domains"),
    "n100bs": (100, SILENT, "75 KB to 100 domains, beside 10,000 whose hosts never answer"),
}
LARGE = {"n100b", "n10kb", "n100bs"}
MESSAGES = 10000
WARM_UP = 100
QUIET_S = 20  # without a delivery for so long a run is over


def count_of(work):
    """At least one for each domain."""
    return max(MESSAGES, MANY[work][0])


def silent_host_listens():
    try:
        socket.create_connection(("127.16.0.1", 25), 1).close()
        return True
    except OSError:
        return False


def many(c):
    """The silent domains get their mail first; then all is measured from the first message to the others until the sink has the last."""
    domains, silent, _ = MANY[c.work]
    r, size = c.result, 75 << 10 if c.work in LARGE else 2048
    tls = "tls" in c.needs
    c.sink = Sink(f"{SINK}:25", tls=SINK_PEM if tls else None)  # first: bench_names answers at all addresses that are left
    names = subprocess.Popen([f"{BIN}/bench_names", "silent"])
    try:
        wait_until(silent_host_listens, "bench_names is up")
        load(c.peer.address, WARM_UP, size=size, domain="d0.example")
        wait(c, WARM_UP)
        if silent:
            r["silent"] = load(c.peer.address, silent, size=size, domain=f"s*{silent}.example")
            time.sleep(2)
        c.restart_measure()
        before, start = c.sink.counters()[0], time.time()
        r["client"] = load(c.peer.address, c.n, size=size, domain=f"{'t' if tls else 'd'}*{domains}.example")
        r["accept_rate"] = r["client"].get("accepted", 0) / max(r["client"].get("secs", 1), 0.001)
        r["complete"] = wait(c, before + c.n)
        got, _, _, last_ns = c.sink.counters()
        r["delivered"] = got - before
        r["e2e_s"] = last_ns / 1e9 - start if r["delivered"] else time.time() - start
        r["e2e_rate"] = r["delivered"] / r["e2e_s"]
    finally:
        names.kill()
        names.wait()


def wait(c, n):
    """True when the sink has n messages; gives up when none has come for a while."""
    last, start = 0, time.time()
    since = start
    while (got := c.sink.counters()[0]) < n:
        if got != last:
            last, since = got, time.time()
        if time.time() - since > QUIET_S or time.time() - start > c.options.limit * max(1, c.n // 20000):
            return False
        time.sleep(0.01)
    return True
