"""What bounds each work, and what a message costs by its size."""
import statistics

from .works import SATURATION

#: Works that differ in size only.
SIZES = ["a", "b40", "b", "b150", "b1m", "b25m"]


def median(runs, get):
    return statistics.median(get(r) for r in runs)


def processors_used(runs, *keys, part=lambda r: r):
    return median(runs, lambda r: sum(part(r)[k] for k in keys) / part(r)["wall"] / r["processors"])


def bound_by(runs, part=lambda r: r):
    """part: the measurements of a run that count."""
    def share(*keys):
        return processors_used(runs, *keys, part=part)

    def disk_used(r):
        """Against what the disk did just before with synced writes."""
        probe = (r.get("disk_probe") or {}).get("mb_s")
        return part(r)["disk"]["bytes"] / part(r)["wall"] / 1e6 / probe if probe else 0

    processors, disk = share("cpu_s", "tools_cpu"), median(runs, disk_used)
    if processors >= 0.8:
        return f"processors ({processors * 100:.0f} % busy, {share('tools_cpu') * 100:.0f} % with client and sink)"
    if disk >= 0.7:
        return f"the disk ({disk * 100:.0f} % of its rate of synced writes)"
    return f"waiting for replies (processors {processors * 100:.0f} % busy, disk {disk * 100:.0f} %)"


def line(points):
    """(a, b) of cost = a + b x size with the smallest relative errors: a 25 MB message would else decide alone."""
    w = [(1 / y ** 2, x, y) for x, y in points]
    n, sx, sy = sum(k for k, _, _ in w), sum(k * x for k, x, _ in w), sum(k * y for k, _, y in w)
    sxx, sxy = sum(k * x * x for k, x, _ in w), sum(k * x * y for k, x, y in w)
    b = (n * sxy - sx * sy) / (n * sxx - sx * sx)
    return (sy - b * sx) / n, b


def sizes(groups):
    """Rows of a table: microseconds of processor time per message, for the peers that did all SIZES. The tools' own are of the runs
    without an MTA."""
    rows = []
    for peer in ("none", "bare", "postfix-tuned", "postrider"):
        if all((w, p) in groups for w in SIZES for p in (peer, "postrider")):
            cost = lambda r: r["tools_cpu" if peer == "none" else "cpu_s"] / r["n"] * 1e6
            a, b = line([(SATURATION[w][1] / 1024, median(groups[w, peer], cost)) for w in SIZES])
            rows.append([peer, f"{a:,.0f} + {b:.2f} x KB"])
    return rows
