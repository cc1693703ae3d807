"""Postfix and Postrider each send one message to receivers that misbehave at every stage in every way. The results
must agree. POSTRIDER_SEED chooses each receiver's extensions, codes and texts."""
import collections
import itertools
import os
import random
import re
import subprocess

import pytest

from harness import tls
from harness.odd_receiver import STAGES, WAYS, OddReceiver
from harness.postfix import Postfix
from harness.smtp import Smtp, mail
from harness.wait import wait_until

SEED = int(os.environ.get("POSTRIDER_SEED", "1"))
ATTEMPTS = 4  # a message that has failed so often counts as deferred
CONNECTIONS_PER_ATTEMPT = 4  # two sessions, each with a fallback to cleartext
OURS, THEIRS = "127.0.0.1", "127.0.0.9"
CONFIG = {"log": {"level": "info"}, "queue": {"retry": ["1s"] * (ATTEMPTS - 1) + ["1h"], "retry_jitter": "0%"}}
MAIN_CF = f"""
relayhost =
mynetworks = 127.0.0.1
smtpd_relay_restrictions = permit_mynetworks reject
smtpd_sasl_auth_enable = no
smtpd_peername_lookup = no
smtp_dns_support_level = disabled
smtp_bind_address = {THEIRS}
smtp_tls_security_level = may
default_process_limit = 10
default_destination_concurrency_failed_cohort_limit = 1000
in_flow_delay = 0
queue_run_delay = 1s
minimal_backoff_time = 1s
maximal_backoff_time = 1s
"""
#: Stages, ways, and our result where Postfix has another.
DIFFERENCES = [
    # Postfix takes the surplus reply for the next one and bounces, though the receiver has refused nothing.
    ("greeting ehlo tls_ehlo mail rcpt data", "twice", ("deferred", 0)),
    # Postfix bounces. A host that does not know a basic command is broken, and has not judged the message.
    ("mail rcpt data", "unknown_command", ("deferred", 0)),
    # Postfix goes on with HELO. That ignores a request to come back later, and gives up TLS and all other extensions.
    ("ehlo tls_ehlo", "defers", ("deferred", 0)),
    # Postfix defers. We treat a connection that ends at STARTTLS like a failed handshake.
    ("starttls", "closes resets closes_in_the_line closes_after_text closes_after_421", ("delivered", 1)),
]


def by_recipient(pairs):
    statuses = collections.defaultdict(list)
    for recipient, status in pairs:
        statuses[recipient].append({"sent": "delivered", "unknown": "deferred"}.get(status, status))
    return statuses


@pytest.mark.deadline(240)
def test_results_agree_with_postfix(box, request):
    cert, key = tls.make(box.dir)
    context, rng, receivers = tls.server_context(cert, key), random.Random(SEED), {}
    for stage, way in itertools.product(STAGES, WAYS):
        r = OddReceiver((box.host(), box.smtp_port), stage, way, context, rng)
        request.addfinalizer(r.close)
        receivers[f"{stage}.{way}@[{r.host}]"] = r
    postfix = Postfix(box.address, cert, key, "none", extra=f"{MAIN_CF}smtp_tcp_port = {box.smtp_port}")
    request.addfinalizer(postfix.close)
    box.start(config=CONFIG)
    for recipient, r in receivers.items():
        for address in (box.address, (postfix.host, postfix.port)):
            with Smtp(address, timeout=60) as c:
                c.message("", recipient, mail())
        # Many handshakes at once can make the deliverer late, and it then tries TLS again instead of cleartext.
        if r.offers_tls:
            box.log("deliverer").wait("delivery", rcpt=recipient)

    def ours():
        return by_recipient((e["rcpt"], e["status"]) for e in box.log("deliverer").events("delivery"))

    def theirs():
        # Postfix puts a message aside for long if its retry finds the queue file still locked.
        subprocess.run(["postqueue", "-c", f"{postfix.dir}/conf", "-f"], check=True)
        return by_recipient(re.findall(r"/smtp\[.* to=<(.*?)>.*? status=(\w+)", postfix.log()))

    def pending(log):
        return {to: log[to] for to in receivers if len(log[to]) < ATTEMPTS and set(log[to]) <= {"deferred"}}

    def results(read, client):
        wait_until(lambda: not pending(read()), 100, lambda: f"{read.__name__}: {pending(read())}", poll=1)
        log = read()
        return {to: (log[to][-1], min(r.copies[client], 2)) for to, r in receivers.items()}  # 2: one at each attempt

    got, postfix_got = results(ours, OURS), results(theirs, THEIRS)
    exceptions = {case: result for stages, ways, result in DIFFERENCES
                  for case in itertools.product(stages.split(), ways.split())}
    wrong = [f"{to}: {got[to]}, Postfix {postfix_got[to]}; PIPELINING {r.pipelining}, TLS {r.offers_tls}, {r.words}"
             for to, r in receivers.items() if got[to] != exceptions.get((r.stage, r.way), postfix_got[to])]
    box.stop()
    log = ours()
    # The stop may have cut a retry short, which is then not logged.
    unlogged = {to: CONNECTIONS_PER_ATTEMPT - 1 if log[to][-1] == "deferred" else 0 for to in receivers}
    wrong += [f"{to}: {r.connections[OURS]} connections for {log[to]}" for to, r in receivers.items()
              if r.connections[OURS] > CONNECTIONS_PER_ATTEMPT * len(log[to]) + unlogged[to]]
    assert not wrong, "\n".join([f"seed {SEED}", *wrong])
