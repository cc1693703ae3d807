"""The figures of a history, and the rule that compares builds. HISTORIES.md states both."""

import math
import statistics

from .draw import END_S, History

LATE_S = 30
TOLERANCE = 1.1
ALLOWANCE = {"drain_s": 5, "mailing_s": 5, "late_codes": 1, "missing": 1, "bounced": 0}  # these are compared
IGNORING_SHARE, IGNORING_TIMES = 0.25, 2

Figures = dict[str, float]  # a time of END_S means that the mail did not arrive
Run = dict[str, Figures]  # by history


def wanted(history: History, *classes: str) -> dict[str, float]:
    """When each message that should arrive is due."""
    rejected = history.strays if history.refusal.reply.startswith("5") else []
    return {to: due for kind in classes for due, to in history.mail[kind] if to not in rejected}


def figures(history: History, arrivals: dict[str, float], bounced: set[str], refusals: int) -> Figures:
    def time_for(share: float, *classes: str) -> float:
        times = sorted(arrivals.get(to, math.inf) for to in wanted(history, *classes))
        last = times[math.ceil(share * len(times)) - 1]
        return round(last - history.mailing_at, 1) if last <= END_S else END_S

    def is_late(to: str, due: float) -> bool:
        begins, ends = history.down
        has_no_way = history.receiver != "backup" and begins <= due < ends
        return arrivals.get(to, math.inf) > (ends if has_no_way else due) + LATE_S

    return {
        "drain_s": time_for(1, "bulk", "normal"),
        "mailing_s": time_for(0.9, "bulk"),
        "late_codes": sum(is_late(to, due) for to, due in wanted(history, "transactional").items()),
        "missing": len(wanted(history, *history.mail).keys() - arrivals.keys()),
        "bounced": len(bounced & wanted(history, *history.mail).keys()),
        "refusals": refusals,
    }


def median(runs: list[Figures]) -> Figures:
    return {name: statistics.median(run[name] for run in runs) for name in runs[0]}


def ignores_limit(history: History, build: Figures, last: Figures) -> bool:
    messages = sum(map(len, history.mail.values()))
    return history.limit > 0 and build["refusals"] > max(IGNORING_SHARE * messages, IGNORING_TIMES * last["refusals"])


def worse(history: History, others: list[Figures], last: Figures) -> dict[str, float]:
    """The figures in which the last build is worse, each with the best value of the others."""
    fair = [other for other in others if not ignores_limit(history, other, last)]
    if not fair:
        return {}
    best = {name: min(other[name] for other in fair) for name in ALLOWANCE}
    found = {name: low for name, low in best.items() if last[name] > max(low * TOLERANCE, low + ALLOWANCE[name])}
    if all(ignores_limit(history, last, other) for other in fair):
        found["refusals"] = min(other["refusals"] for other in fair)
    return found
