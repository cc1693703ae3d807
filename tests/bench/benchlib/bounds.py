"""What bounds each work, and what a message costs by its size."""
import os
import statistics

from .works import SATURATION

#: Works that differ in size only.
SIZES = ["a", "b40", "b", "b150", "b1m", "b25m"]


def median(runs, get):
    return statistics.median(get(r) for r in runs)


def busy(r):
    """The part of all processors that the MTA, the client and the sink used."""
    return (r["cpu_s"] + r["tools_cpu"]) / r["wall"] / os.cpu_count()


def disk_used(r):
    """The rate at which the run wrote, against what the disk did just before with synced writes."""
    probe = (r.get("disk_probe") or {}).get("mb_s")
    return r["disk"]["bytes"] / r["e2e_s"] / 1e6 / probe if probe else 0


def bound_by(v):
    processors, disk = median(v, busy), median(v, disk_used)
    if processors >= 0.8:
        return "processors"
    return "the disk" if disk >= 0.7 else "latency: each session waits for its reply"


def bounds(groups):
    """(head, rows) of a table."""
    rows = []
    for work in SATURATION:
        v = groups.get((work, "postrider"))
        if v:
            rows.append([work, f"{100 * median(v, busy):.0f} %", f"{median(v, lambda r: r['disk']['bytes'] / r['e2e_s'] / 1e6):,.0f}",
                         f"{100 * median(v, disk_used):.0f} %", bound_by(v)])
    return ["work", "processors in use", "MB/s written", "of what the disk can", "bound by"], rows


def line(points):
    """(a, b) of cost = a + b x size with the smallest relative errors: a 25 MB message would else decide alone."""
    w = [(1 / y ** 2, x, y) for x, y in points]
    n, sx, sy = sum(k for k, _, _ in w), sum(k * x for k, x, _ in w), sum(k * y for k, _, y in w)
    sxx, sxy = sum(k * x * x for k, x, _ in w), sum(k * x * y for k, x, y in w)
    b = (n * sxy - sx * sy) / (n * sxx - sx * sx)
    return (sy - b * sx) / n, b


def sizes(groups):
    """(head, rows) of a table: microseconds of processor time per message by size; the tools' own are of the runs without an MTA."""
    costs = {"none": lambda r: r["tools_cpu"] / r["n"] * 1e6}
    names = {"none": "the tools alone", "bare": "bare", "postfix-tuned": "postfix-tuned", "postrider": "postrider"}
    rows = []
    for peer, name in names.items():
        get = costs.get(peer, lambda r: r["cpu_per_1k"] * 1e3)
        found = {w: median(groups[w, peer], get) for w in SIZES if (w, peer) in groups}
        if len(found) < 2:
            continue
        a, b = line([(SATURATION[w][1] / 1024, y) for w, y in found.items()])
        rows.append([name] + [f"{found[w]:,.0f}" if w in found else "-" for w in SIZES] + [f"{a:,.0f} + {b:.2f} x KB"])
    return ["µs per message"] + [f"{SATURATION[w][1] // 1024:,} KB" for w in SIZES] + ["that is about"], rows
