"""These make a workload of a command line, or of the requests of a page."""
from dataclasses import replace

OK_OR_NONE_FOUND = (0, 3)


def calls(line, times=5, ok=(0,)):
    """The unit is a call."""

    def workload(s, _):
        return s.timed(times, lambda: [s.command(*line.split(), ok=ok) for _ in range(times)], settle=False)

    return workload


def searches(line, times=2):
    """A slow call, which need not find anything."""
    return calls(line, times, OK_OR_NONE_FOUND)


def gets(*paths, times=5):
    """The unit is a request for each path."""

    def workload(s, _):
        return s.timed(times, lambda: [s.get(path) for _ in range(times) for path in paths], settle=False)

    return workload


def prints(line):
    """The command prints a line or more for each of `count` things."""

    def workload(s, count):
        printed = []
        cost = s.timed(count, lambda: printed.append(s.command(*line.split())), settle=False)
        assert printed[0].count(b"\n") >= count, printed[0][-200:]
        return replace(cost, bytes=len(printed[0]) / count)

    return workload


def changes(line, undo=""):
    """The command works on each of `count` things."""

    def workload(s, count):
        cost = s.timed(count, lambda: s.command(*line.split()))
        if undo:
            s.command(*undo.split())
            s.settle()
        return cost

    return workload
