"""What is done in a run. Each work takes (context) and adds its results to context.result."""
import re
import time

from . import SINK, SINK_PORT, against, backlog, domains, extras, mailing, signing
from .against import AGAINST
from .backlog import BACKLOGS
from .domains import MANY
from .mailing import MAILINGS
from .system import Measure
from .takeover import KILL_MESSAGES, kill_leaders
from .tools import Sink, load, wait_for_messages

#: name -> sessions, octets, recipients, connections kept open, number of messages, and what it is
SATURATION = {
    "a": (100, 10240, 1, True, 10000, "10 KB, 100 sessions kept open"),
    "a1": (100, 10240, 1, False, 20000, "10 KB, a connection for each message"),
    "b40": (100, 40 << 10, 1, True, 5000, "40 KB, 100 sessions"),
    "b": (100, 75 << 10, 1, True, 3000, "75 KB, 100 sessions"),
    "b150": (100, 150 << 10, 1, True, 1500, "150 KB, 100 sessions"),
    "b1m": (50, 1 << 20, 1, True, 300, "1 MB, 50 sessions"),
    "b25m": (10, 25 << 20, 1, True, 12, "25 MB, 10 sessions"),
    "c": (20, 2048, 1, True, 10000, "2 KB, 20 sessions"),
    "d": (100, 10240, 10, True, 4000, "10 KB, 10 recipients at one domain"),
    "s": (100, 10240, 1, True, 10000, "as a, beside 2,000 messages for a slow destination"),
    "u": (100, 10240, 1, True, 8000, "submission with STARTTLS and AUTH, 10 KB, 100 sessions kept open"),
    "u1": (100, 10240, 1, False, 800, "the same with a connection, a full handshake and a login for each message"),
    "x": (100, 10240, 1, True, 2500, "as a, signed with DKIM, RSA-2048"),
    "y": (100, 10240, 1, True, 6000, "as a, delivered with STARTTLS"),
    "r": (100, 10240, 1, True, 2500, "as a, with rspamd as milter"),
}
DEFERRED = {"e": (20000, "destination down, 20,000 messages deferred, then drained"),
            "e200k": (200000, "the same with 200,000 messages")}
PACED = {"g50": (50, 1000), "g200": (200, 2000), "g500": (500, 5000)}
CATCH_UP = 80000
ALL = [*MAILINGS, *AGAINST, *SATURATION, "sig", *DEFERRED, "f", *PACED, *MANY, "k", "t", *BACKLOGS]
SLOW_BACKLOG = 2000
WARM_UP = 5  # the part of the messages that is sent before, unmeasured, with saturation


def count_of(work, peer, options):
    """How many messages of the measured kind."""
    if options.n:
        return options.n
    if work in MAILINGS:
        # Postfix has a file for each waiting message, so a few show what each further one takes.
        few = 25 if work == "waiting" and peer.name.startswith("postfix") else 1
        return max(200, int(MAILINGS[work][0] * options.scale * peer.mailing_scale / few))
    if work in AGAINST:
        return max(50, int(AGAINST[work][1] * options.scale))
    if work in MANY:
        return max(200, int(domains.count_of(work) * options.scale))
    # Runs of like length: a fast peer would be through before its caches and files are in their steady state.
    scale = peer.scale if work in SATURATION else min(1, peer.scale) if work == "e" else 1
    if work == "sig":
        return max(200, int(2 * signing.ROUNDS * signing.MESSAGES * options.scale))
    base = (SATURATION[work][4] if work in SATURATION else DEFERRED[work][0] if work in DEFERRED
            else PACED[work][1] if work in PACED else BACKLOGS[work][0] if work in BACKLOGS else KILL_MESSAGES if work == "t" else CATCH_UP if work == "k" else 1000)
    return max(min(base, 200), int(base * scale * options.scale))


def wants_sink(work):
    """The destination is up from the start."""
    return work not in DEFERRED and work not in MANY and work not in BACKLOGS and work not in MAILINGS and work != "t"


def wait_for_recipients(c, want, start):
    """Until the sink has them all, or nothing has come for half a minute."""
    last, changed = -1, time.time()
    while time.time() - start < c.options.limit:
        got = c.sink.counters()[1]
        if got >= want:
            return
        if got != last:
            last, changed = got, time.time()
        if time.time() - changed > 30:
            return
        time.sleep(0.01)


def submit(c, n):
    """As fast as the peer takes them; bench_load's report."""
    sessions, size, rcpts, keep, _, _ = SATURATION[c.work]
    address, login = (c.peer.submission, extras.LOGIN) if "submission" in c.needs else (c.peer.address, None)
    r = load(address, n, sessions, size, rcpts, per_connection=0 if keep else 1, login=login, timeout=1800)
    if r.get("accepted") != n or login and r["logins"] < (1 if keep else n):
        raise RuntimeError(f"not all of {n} messages were taken: {r}")
    return r


def saturate(c):
    rcpts = SATURATION[c.work][2]
    r = c.result
    # Files that grow to their size once, caches, connections: what is measured is how it goes on.
    warm = r["warm_up"] = c.n // WARM_UP if set(c.needs) - {"tls"} else max(c.n // WARM_UP, c.n * c.peer.warm_up_runs)
    if "submission" in c.needs:
        extras.refuses_strangers(c.peer.submission)
    if "rspamd" in c.needs:
        extras.refuses_spam(c.peer.address)
    if "signing" in c.needs:
        r["signature"] = extras.signature_of_a_sample(c.peer.address)
    submit(c, warm)
    wait_for_recipients(c, warm * rcpts, time.time())
    if c.work == "s":
        r["backlog"] = load(c.peer.address, SLOW_BACKLOG, domain="slow.example")
    c.restart_measure()
    before, checksums = c.sink.counters(), c.sink.checksums()
    start = time.time()
    r["client"] = submit(c, c.n)
    seconds = r["client"]["secs"]
    r["accept_s"], r["accept_rate"] = seconds, c.n / seconds
    # A message with several recipients may arrive as several: recipients count.
    wait_for_recipients(c, before[1] + c.n * rcpts, start)
    messages, got, _, last_ns = c.sink.counters()
    got -= before[1]
    r.update(delivered=messages - before[0], recipients=got, e2e_s=last_ns / 1e9 - start, complete=got >= c.n * rcpts)
    r["e2e_rate"] = got / rcpts / r["e2e_s"] if r["e2e_s"] > 0 else 0
    c.end_measure()
    if r["delivered"] == c.n:
        c.sink.expect(checksums, r["client"])


def catch_up(c):
    """One of three nodes is away, comes back and catches up: what that costs the others' clients."""
    r, part = c.result, c.n // 4
    load(c.peer.address, part)  # cold nodes are slower: they would make a flattering measure
    whole = load(c.peer.address, part)
    c.peer.lose_node()
    wait_for_recipients(c, part * 2, time.time())
    away = load(c.peer.address, part)
    c.peer.bring_back()
    r["client"] = back = load(c.peer.address, part)
    r["caught_up_s"] = c.peer.wait_ready()
    r["rate_whole"], r["rate_away"], r["rate_back"] = (x.get("accepted", 0) / max(x.get("secs", 1), 0.001) for x in (whole, away, back))
    r["complete"] = wait_for_messages(c.sink, part * 4, 120)
    r["delivered"] = c.sink.counters()[0]


def settle(c, limit, threshold=0.04):
    """Until the peer's CPU stays under threshold of a core for two seconds; the seconds it took."""
    start, quiet, before = time.time(), 0, c.cgroup.cpu_seconds()[0]
    while time.time() - start < limit:
        time.sleep(0.5)
        now = c.cgroup.cpu_seconds()[0]
        quiet = quiet + 1 if (now - before) / 0.5 < threshold else 0
        before = now
        if quiet >= 4:
            return time.time() - start - 2
    return time.time() - start


def defer_and_drain(c):
    r = c.result
    r["client"] = load(c.peer.address, c.n)
    seconds = r["client"]["secs"]
    r["accept_s"], r["accept_rate"] = seconds, c.n / seconds
    r["settle_s"] = settle(c, c.options.settle)
    r["queued_files"] = c.peer.queued_files()
    r["cpu_defer_per_1k"] = c.cpu_so_far() / c.n * 1000
    c.sink = Sink(f"{SINK}:{SINK_PORT}")
    drain, start = Measure(c.cgroup, c.sink, perf=False), time.time()
    c.peer.flush()
    r["complete"] = wait_for_messages(c.sink, c.n, c.options.limit * max(1, c.n // 20000))
    r["drain"] = drain.end(c.sink, c.n)
    got, _, _, last_ns = c.sink.counters()
    r["delivered"] = got
    r["drain_s"] = last_ns / 1e9 - start if got else None
    r["drain_rate"] = got / r["drain_s"] if got else 0


def paced(c):
    rate, _ = PACED[c.work]
    c.result["client"] = load(c.peer.address, c.n, sessions=50, rate=rate)
    c.result["complete"] = wait_for_messages(c.sink, c.n, 60)
    c.result["delivered"] = c.sink.counters()[0]


def beside_slow(c):
    """A backlog for a slow destination, then 50/s for a fast one: latency of the fast."""
    r = c.result
    r["backlog"] = load(c.peer.address, SLOW_BACKLOG, sessions=20, domain="slow.example")
    before, start = c.sink.counters(1)[0], time.time()
    r["client"] = load(c.peer.address, c.n, sessions=20, rate=50)
    r["slow_rate"] = (c.sink.counters(1)[0] - before) / (time.time() - start)
    r["complete"] = wait_for_messages(c.sink, c.n, 120)
    r["delivered"] = c.sink.counters()[0]


def run(c):
    if c.work in MAILINGS:
        mailing.run(c, settle)
    elif c.work in AGAINST:
        against.run(c)
    elif c.work in SATURATION:
        saturate(c)
    elif c.work in DEFERRED:
        defer_and_drain(c)
    elif c.work in PACED:
        paced(c)
    elif c.work in MANY:
        domains.many(c)
    elif c.work == "sig":
        signing.sign(c)
    elif c.work == "f":
        beside_slow(c)
    elif c.work == "k":
        catch_up(c)
    elif c.work == "t":
        kill_leaders(c)
    else:
        backlog.run(c, settle)


def valid(work, peer):
    """`none` has no queue; only Postrider is asked for a million, and what becomes of it when a node dies or returns."""
    if peer in ("postrider-three-before", "zonemta", "zonemta-three") or (work, peer) == ("mailing", "postrider-three"):
        return work == "mailing"
    if peer == "postrider-events":
        return work in ("a", "c")
    if work in ("k", "t"):
        return peer == "postrider-three"
    if work == "sig" or work in BACKLOGS or work in AGAINST:
        return peer == "postrider"
    if work in extras.NEEDS:
        return peer in ("postfix-tuned", "postrider")
    if peer == "bare":
        return work in SATURATION and work != "s"
    if peer == "none":
        return work in SATURATION and work != "s" or work in PACED
    return True


def selected(text):
    works = [w for w in re.split(r"[,\s]+", text) if w]
    unknown = [w for w in works if w not in ALL]
    if unknown:
        raise SystemExit(f"no such work: {unknown}; there are {', '.join(ALL)}")
    return works
