"""Waits for conditions with deadlines. This is the only place that sleeps."""
import os
import time


class Deadline(AssertionError):
    pass


def patience():
    """A factor from 2 to 4 for all deadlines, because other programs use this machine too. Deadlines only end tests that hang."""
    return min(4.0, max(2.0, os.getloadavg()[0] / (os.cpu_count() or 1) / 3))


def wait_until(condition, timeout=20.0, what=None, poll=0.02):
    """Returns the first true value of condition(). A condition that raises AssertionError or OSError is not true yet."""
    start = time.monotonic()
    last = None
    while True:
        try:
            value = condition()
            if value:
                return value
            last = value
        except (AssertionError, OSError) as e:
            last = e
        if time.monotonic() - start >= timeout * patience():
            text = what() if callable(what) else what or getattr(condition, "__name__", "condition")
            raise Deadline(f"not within {time.monotonic() - start:.0f} s: {text} (last: {last!r})")
        time.sleep(max(poll, min(0.1, (time.monotonic() - start) / 20)))  # a long wait should not take the daemons' processor time


def holds(check, timeout=60.0):
    """Waits until the assertions in check() pass together; for what nodes say while a leader may change. As a decorator, it runs at once."""
    wait_until(lambda: check() or True, timeout, check.__name__, poll=0.3)


def stays(condition, seconds, what="condition"):
    """Asserts that condition() holds for that long; for things that must not happen."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        assert condition(), f"did not stay true for {seconds} s: {what}"
        time.sleep(0.02)
