"""A mailing as senders have it: personalised newsletters, signed, delivered with STARTTLS to a few providers and a long
tail."""
import contextlib
import glob
import os
import socket
import subprocess
import time

from . import BIN, MNT, RUN, extras, signing
from .tools import Sink, load, wait_for_greeting, wait_for_messages, wait_until

#: name -> messages, and what it is
MAILINGS = {
    "mailing": (8000, "newsletters of 60 KB, signed, by TLS to providers and small hosts"),
    "waiting": (50000, "disk space for newsletters whose destinations are down"),
}
SESSIONS = 50
FIRST_PART = 0.4  # of the waiting messages: the disk is measured after these, and after all
KEY_EXCHANGE = "X25519"


def name_server_answers():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        s.settimeout(1)
        s.connect(("127.0.0.1", 53))
        s.send(b"\0\1\1\0\0\1\0\0\0\0\0\0\2p0\7example\0\0\x0f\0\1")
        try:
            return bool(s.recv(512))
        except OSError:
            return False


@contextlib.contextmanager
def name_server():
    with subprocess.Popen([f"{BIN}/bench_names"]) as names:
        try:
            wait_until(name_server_answers, "bench_names is up")
            yield
        finally:
            names.kill()


def send(c, first, n):
    client = load(c.peer.address, n, SESSIONS, domain="mailing", first=first)
    if client.get("accepted") != n:
        raise RuntimeError(f"not all of {n} messages were taken: {client}")
    return client


def deliver(c, first, n):
    """Every body arrives, once and unchanged."""
    before = c.sink.checksums()
    client = send(c, first, n)
    if not wait_for_messages(c.sink, first + n, c.options.limit):
        raise RuntimeError(f"{c.sink.counters()[0]} of {first + n} messages arrived")
    c.sink.expect(before, client)
    return client


def flowing(c):
    r, sample, warm = c.result, f"{RUN}/sample", int(c.n * c.peer.mailing_warm_up)
    with contextlib.suppress(FileNotFoundError):
        os.unlink(sample)
    c.sink = Sink("0.0.0.0:25", tls=extras.MAILING_PEM, sample=sample)
    r["warm_up"] = warm
    deliver(c, 0, warm)
    # The machine's speed drifts, so the unit is measured on both sides of the run.
    speeds = [signing.openssl_speed()] if c.peer.name == "postrider" else []
    replicated = c.peer.peer_bytes()
    c.restart_measure()
    start = time.time()
    r["client"] = deliver(c, warm, c.n)
    c.end_measure()
    r["e2e_s"] = c.sink.counters()[3] / 1e9 - start
    r.update(accept_rate=c.n / r["client"]["secs"], e2e_rate=c.n / r["e2e_s"], delivered=c.n, complete=True)
    if replicated is not None:
        r["peer_bytes"] = (c.peer.peer_bytes() - replicated) / c.n
    if speeds:
        r["signature_us"] = (speeds[0] + signing.openssl_speed()) / 2
    with open(sample, "rb") as f:
        r["signature"] = extras.verified(f.read().removesuffix(b".\r\n"))


def kilobytes(directory):
    return int(subprocess.run(["du", "-sk", directory], capture_output=True, text=True, check=True).stdout.split()[0])


def waiting(c, settle):
    """Nobody listens at the exchanges. The MTA's whole directory counts, after a clean stop: logs, their reserve, and
    events."""
    first, sizes, logs = int(c.n * FIRST_PART), [], []
    for begin, end in ((0, first), (first, c.n)):
        if begin:
            c.peer.start()
            wait_for_greeting(c.peer.address)
        send(c, begin, end - begin)
        settle(c, c.options.settle, threshold=0.15)
        wait_until(lambda: c.peer.queued() == end, f"{end} messages wait")
        c.peer.stop()
        c.cgroup.kill_now()
        sizes.append([end, kilobytes(f"{MNT}/postfix" if c.peer.name.startswith("postfix") else c.peer.directory)])
        logs.append(sum(map(kilobytes, glob.glob(f"{c.peer.directory}/queue/shard-*/log"))))
    c.result.update(sizes=sizes, logs_kb=logs, further_kb=(sizes[1][1] - sizes[0][1]) / (c.n - first), complete=True)


def run(c, settle):
    with name_server():
        if c.work == "mailing":
            flowing(c)
        else:
            waiting(c, settle)


def fault(r):
    """What the sink's last report shows to be wrong with a run of the mailing, or None."""
    sink = r["sink"][0]
    if sink["msgs"] != r["n"] + r["warm_up"]:
        return f"{sink['msgs']} messages arrived, {r['n'] + r['warm_up']} were sent"
    return None if sink["key_exchange"] == KEY_EXCHANGE else f"the key exchange was {sink['key_exchange']}"
