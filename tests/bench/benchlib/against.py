"""What compression costs mail that gains nothing from it: Postrider beside other programs, or beside itself with
compression off.

A difference of 5 % is less than a machine drifts within a minute. So both run at once, and get short loads in turn."""
import time

from .peers import PostriderBefore
from .system import Cgroup
from .tools import load, wait_for_greeting, wait_for_messages

#: name -> octets, messages of a turn, and what it is
AGAINST = {
    "small": (2048, 6000, "2 KB, with compression and without"),
    "random": (60 << 10, 3000, "60 KB of random text, with compression and without"),
}
SESSIONS, PAIRS, WARM_UP_TURNS = 100, 10, 2


def turn(c, peer):
    """Seconds until the sink has all."""
    count, checksums, start = c.sink.counters()[0], c.sink.checksums(), time.time()
    client = load(peer.address, c.n, SESSIONS, AGAINST[c.work][0])
    if not wait_for_messages(c.sink, count + c.n, c.options.limit):
        raise RuntimeError(f"not all messages arrived from {peer.name}: {client}")
    c.sink.expect(checksums, client)
    return c.sink.counters()[3] / 1e9 - start


def pair(c, peers, order):
    """(seconds, processor seconds) of each. What one does in the background during the other's turn counts as its
    own."""
    used = [p.cgroup.cpu_seconds()[0] for p in peers]
    seconds = {i: turn(c, peers[i]) for i in order}
    return [(seconds[i], p.cgroup.cpu_seconds()[0] - used[i]) for i, p in enumerate(peers)]


def run(c):
    c.end_measure()  # it would count system calls of only one of them, which costs time
    other = PostriderBefore(Cgroup("-before"), c.options)
    other.wipe()
    other.start()
    try:
        if not wait_for_greeting(other.address):
            raise RuntimeError(f"no 220 greeting from {other.name}")
        pairs = [pair(c, (c.peer, other), (i % 2, 1 - i % 2)) for i in range(WARM_UP_TURNS + PAIRS)]
        c.result.update(pairs=pairs[WARM_UP_TURNS:], complete=True)
    finally:
        other.stop()
        other.cgroup.kill()
        other.wipe()


def ratios(runs):
    """For each pair: the rate and the processor time, against those of the other programs."""
    pairs = [p for r in runs for p in r["pairs"]]
    return [then[0] / now[0] for now, then in pairs], [now[1] / then[1] for now, then in pairs]
