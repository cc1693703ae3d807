"""Two seeds of a new sender's first month (harness/story/README.md). tests/e2e/story.py plays others."""

import pytest

from harness.story import oracle, plan, player


@pytest.mark.deadline(600)
@pytest.mark.parametrize("seed", [6, 12], ids=["one-node", "three-nodes-and-a-relay"])
def test_the_first_month_goes_well(seed):
    violations, logs = player.play(plan.draw(seed))
    assert not violations, f"tests/e2e/story.py --seed {seed} --trace; logs in {logs}\n{oracle.describe(violations)}"
