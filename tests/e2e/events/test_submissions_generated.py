"""Random submissions by every route, against random plans and suppressions, on three nodes that get killed.

Whatever happens, the search finds each recipient, the bill counts those who got mail, and a refusal sends nothing.
POSTRIDER_SUBMISSION_SEEDS=3,4 runs other seeds."""

import contextlib
import os
import random
import threading
from dataclasses import dataclass

import pytest

from harness import customer_account
from harness.customer_account import ROUTES, Account
from harness.cluster import Cluster
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(400)
KEYED = ("json", "batch", "mime", "stream")  # the others have no idempotency key


@dataclass
class Request:
    account: Account
    route: str
    to: list
    suppressed: list
    urgent: bool
    domain: str | None
    verdict: str = ""

    def send(self):
        key = self.to[0] if self.route in KEYED else None
        self.verdict = self.account.send(self.route, self.to, urgent=self.urgent, domain=self.domain, key=key)
        if self.route == "smtp":
            return self.account.answer.code not in (421, 451)
        return self.account.status not in (409, 503)


def generate(rng, account, route, name):
    to = [f"{rng.choice(('ann', 'bob', 'eva', 'later'))}.{name}.{i}@dest.example" for i in range(rng.randint(1, 4))]
    suppressed = [one for one in to if rng.random() < 0.15]
    if suppressed:
        account.call("POST", "suppressions", {"action": "add", "addresses": suppressed})
    return Request(account, route, to, suppressed, rng.random() < 0.25, "not.example" if rng.random() < 0.1 else None)


def accepted_of(r):
    """Checks what the search says against the client's answer and the receiver, and counts the recipients to bill."""
    accepted = 0
    for to in r.to:
        outcomes = [m["outcome"] for m in r.account.find(to)["mail"]]
        taken = [o for o in outcomes if o not in ("refused", "suppressed")]
        is_whole = r.route not in ("smtp", "stream")  # these two answer for each recipient
        assert outcomes, (to, r)
        assert taken in ([], ["queued" if to.startswith("later") else "delivered"]), (to, outcomes, r)
        assert len(r.account.box.sink.all(to)) == taken.count("delivered"), (to, outcomes, r)
        if to in r.suppressed or r.domain or (r.verdict != "ok" and r.route != "stream"):
            assert not taken, (to, r)
        elif is_whole:
            assert taken, (to, outcomes, r)
        accepted += len(taken)
    return [accepted]


def settle(requests, bills):
    for r in requests:
        bills[r.account] += wait_until(lambda r=r: accepted_of(r), 60, "the search agrees", poll=0.2)[0]
    wait_until(lambda: all(a.billed() == n for a, n in bills.items()), 60,
               lambda: str([(a.name, a.billed(), n) for a, n in bills.items()]), poll=0.2)


@pytest.mark.parametrize("seed", os.environ.get("POSTRIDER_SUBMISSION_SEEDS", "1").split(","))
def test_every_recipient_is_accounted_for(seed):
    rng = random.Random(seed)
    with contextlib.closing(Cluster("submissions", {"queue": customer_account.SETTINGS["queue"]})) as c:
        service = customer_account.start(c)
        plans = [{}, {"monthly_quota": rng.randint(8, 25)}, {"intake_rate": f"{rng.randint(8, 25)}/d"},
                 {"queue_messages": rng.randint(3, 8)}]
        tenants = [Account(service, f"t{i}", **plan) for i, plan in enumerate(plans)]
        bills = dict.fromkeys(tenants, 0)
        for turn in range(2):
            requests = [generate(rng, t, route, f"{t.name}.{route}{turn}") for t in tenants for route in ROUTES]
            for r in rng.sample(requests, len(requests)):
                r.send()
                if r.verdict == "later" and r.route != "stream":
                    r.send()
            assert {"ok", "later"} <= {r.verdict for r in requests} or turn == 0
            settle(requests, bills)

            routes = rng.sample(ROUTES * 2, 2 * len(ROUTES))
            requests = [generate(rng, rng.choice(tenants[:1] * 2 + tenants), route, f"kill{turn}.{i}")
                        for i, route in enumerate(routes)]
            victim = c.wait_leaders()[rng.randrange(2)]
            killer = threading.Timer(rng.random() / 20, c.kill, [victim])
            killer.start()
            for r in requests:
                wait_until(r.send, 90, "a definite answer", poll=0.2)
            killer.join()
            c.run(victim)
            c.wait_leaders()
            settle(requests, bills)
