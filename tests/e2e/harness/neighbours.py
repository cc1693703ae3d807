"""Programs of other projects that a test needs."""
import pytest


def needed(kind):
    if kind.missing():
        pytest.skip(f"not installed: {', '.join(kind.missing())}")
