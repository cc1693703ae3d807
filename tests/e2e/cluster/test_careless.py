"""The bystander test for careless tenants: another tenant is never refused, its mail arrives, and the operator is told.

tests/bench/careless.py measures the times."""

import os
import subprocess

import pytest

from harness import careless
from harness.box import program
from harness.service import service
from harness.wait import wait_until

SEED = int(os.environ.get("POSTRIDER_SEED", "1"))
pytestmark = [pytest.mark.slow, pytest.mark.deadline(600)]


@pytest.fixture
def s():
    if subprocess.run(["unshare", "-m", "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("mounting the small disks needs root")
    with open(program("postrider-scheduler"), "rb") as f:
        sanitized = b"__asan_init" in f.read()  # its own memory would exceed the cap
    with service("4GiB" if sanitized else "512MiB") as s:
        yield s


def assert_unharmed(s, sent):
    assert not s.refusals
    wait_until(lambda: sent <= s.arrived().keys(), 60, lambda: sent - s.arrived().keys(), poll=0.5)


def test_everything_once(s):
    operations = s.tenants_operations()
    assert {name for name, (method, _, _) in operations.items() if method.startswith("P")} == set(careless.BODIES)
    sent = set()
    with s.careless(["careless"], 2, SEED, part=20) as replies:

        def has_tried_all():
            t = s.traffic(10, 5)
            sent.update(t.bulk, t.codes)
            return replies().keys() == {*operations, *careless.SENDING}

        wait_until(has_tried_all, 300, replies)
        assert not {"401", "500", "429 without Retry-After"} & {
            reply for counts in replies().values() for reply in counts
        }
    assert_unharmed(s, sent)


@pytest.mark.soak
@pytest.mark.parametrize("tenants", [1, 100])
def test_loops_at_the_largest_sizes(s, tenants):
    with s.careless([f"careless{i}" for i in range(tenants)], max(32, tenants), SEED):
        t = s.traffic(600, 10)
        assert_unharmed(s, {*t.bulk, *t.codes})
        named = {p["subject"].partition(":")[0] for p in s.problems() if p["kind"] == "tenant_over_share"}
        assert named and "bank" not in named
        assert s.admin().post("/api/v2/suspensions", {"action": "suspend", "tenant": "careless0"})["changed"]
