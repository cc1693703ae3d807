"""With every feature on and one thing bad, unrelated mail and login codes still arrive, and the operator is told.

A deferred message would come back only after five minutes, far beyond any deadline here. tests/bench/bystander.py
measures the times."""
import contextlib
import os
import random

import pytest

from harness import bystander, netns
from harness.wait import wait_until

SEED = int(os.environ.get("POSTRIDER_SEED", "20261226"))
LINKS = [name for name in bystander.FAULTS if "-to-" in name]
OTHERS = [name for name in bystander.FAULTS if name not in LINKS]
DRAWN = (
    OTHERS[:-1] + (LINKS if os.environ.get("POSTRIDER_SOAK") else random.Random(SEED).sample(LINKS, 2)) + OTHERS[-1:]
)
MESSAGES, RATE = 100, 15


@pytest.fixture(scope="module")
def shared_world():
    """Holds the cluster; a test that fails takes it away, so that the next one gets a new one."""
    if why := netns.why_not():
        pytest.skip(why)
    with contextlib.ExitStack() as stack:
        stack.world = None
        yield stack


@pytest.mark.deadline(400)
@pytest.mark.parametrize("fault", DRAWN)
def test_unrelated_mail_keeps_moving(shared_world, fault):
    if shared_world.world is None:
        shared_world.close()
        shared_world.world = shared_world.enter_context(bystander.world())
    w, shared_world.world = shared_world.world, None
    w.settle()
    steps = bystander.FAULTS[fault](w)
    problem = next(steps)
    t = w.traffic(MESSAGES, RATE)

    def missing():
        return sorted((t.bulk.keys() | t.codes.keys()) - w.arrived().keys())

    def enough():
        late = missing()
        return len(t.bulk) + len(t.codes) - len(late) >= 0.9 * MESSAGES and not t.codes.keys() & late

    wait_until(
        enough,
        100 if fault == "machine" else 20,
        lambda: f"accepted {len(t.bulk)} and codes {list(t.codes)}; missing {missing()}",
    )
    assert all(b"DKIM-Signature" in x.header for site in w.sites for x in site.all() if x.rcpts[0] in t.bulk)
    if problem:
        wait_until(
            lambda: w.traffic(5, RATE) and problem in [p["kind"] for p in w.problems()], 60, f"the problem {problem}"
        )
    next(steps, None)
    shared_world.world = w
