"""Waits for conditions with deadlines."""
import threading
import time

from . import barrier, clock

advancing = False  # in a test that is marked advances_clock


class Deadline(AssertionError):
    pass


def wait_until(condition, timeout=20.0, what=None, poll=0.02, advance=False):
    """Returns the first true value of condition(). A condition that raises AssertionError or OSError is not true yet."""
    start = time.monotonic()
    last = None
    while True:
        asked = time.monotonic()
        late = asked - start >= timeout
        try:
            value = condition()
            if value:
                return value
            last = value
        except (AssertionError, OSError) as e:
            last = e
        if late:
            text = what() if callable(what) else what or getattr(condition, "__name__", "condition")
            raise Deadline(f"not within {time.monotonic() - start:.0f} s: {text} (last: {last!r})")
        if (advance or advancing) and time.monotonic() - start > 0.3 and threading.current_thread() is threading.main_thread():
            clock.advance(max(poll, clock.STEP))
        else:
            # A long wait should not take the daemons' processor time, least of all with a condition that starts programs.
            cost = time.monotonic() - asked
            time.sleep(max(poll, min(0.1, (asked - start) / 20), min(3 * cost, (asked - start) / 4, 0.7)))


def holds(check, timeout=60.0):
    """Waits until the assertions in check() pass together; for what nodes say while a leader may change. As a decorator, it runs at once."""
    wait_until(lambda: check() or True, timeout, check.__name__, poll=0.3)


def stays(condition, seconds, what="condition"):
    """Asserts that condition() holds while the clock advances by that much; for things that must not happen."""
    end = time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        assert condition(), f"did not stay true for {seconds} s: {what}"
        clock.advance(min(left, clock.STEP))
    barrier.flush()
    assert condition(), f"did not stay true for {seconds} s: {what}"
