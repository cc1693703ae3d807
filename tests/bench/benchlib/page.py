"""RESULTS.md and its chart, from the runs of plan.PAGE."""
import statistics

from . import against, bounds, chart
from .plan import ONE, PAGE, THREE
from .report import conditions_of, neighbours, table

POSTFIX = "postfix-tuned"
#: work, peer, name, conditions
ROWS = [
    ("mailing", "postrider", "Mailing, one node", "60 KB, DKIM, TLS, many domains, events"),
    ("mailing", THREE, "Mailing, three nodes", "the same, replicated"),
    ("a", "postrider", "Plain mail of 10 KB, one node", "100 sessions"),
    ("a", THREE, "Plain mail of 10 KB, three nodes", "the same, replicated"),
    ("b", "postrider", "Plain mail of 75 KB", "100 sessions"),
    ("b1m", "postrider", "Plain mail of 1 MB", "50 sessions"),
    ("d", "postrider", "Ten recipients per message", "10 KB, 100 sessions"),
    ("n10k", "postrider", "Mail to 10,000 domains", "2 KB, DNS lookups and a connection for each message"),
    ("e", "postrider", "Draining a backlog", "10 KB, deferred and then flushed"),
]
CHART = "Messages per second, as a multiple of tuned Postfix"
INTRODUCTION = f"""# Benchmark results

Postrider beside tuned Postfix, end to end: from the first SMTP command until the receiver has the last message. Both sync every
message to disk before its `250`. Client, MTA and receiver share one machine, and so do all three nodes, so compare the ratios, not
the rates.

![{CHART}](results.svg)
"""  # noqa: E501
WORKLOADS = """**The mailing** is {n:,} personalised newsletters in quoted-printable, each with a name and 40 tracking links of its
own, over 50 SMTP sessions. They are signed with RSA-2048 (Postfix: opendkim) and delivered with STARTTLS (X25519, one RSA-2048
certificate). 60 % go to three providers, 15 % to 1,000 domains that those host, and 25 % to a long tail of small hosts. Postrider
keeps its event log. Each run checks that every message arrived once, signed and with its body unchanged, and verifies one signature
with dkimpy.

**The other rows** have no TLS, DKIM or filters, and unless stated one node, one recipient and one destination. Each body is different
random text, so compression gains nothing. The backlog is timed from the flush.

One node runs with `one_process: true`. Three nodes are three schedulers, an ingress and a deliverer, connected by Unix sockets without
encryption.
"""  # noqa: E501
CLOSING = """{conditions}
Postrider's figures for the mailing are medians of {runs} runs; each other rate is {others}.
The machine's speed drifts by up to a quarter within minutes.

The [appendix](APPENDIX.md) has the details, and more workloads: failover, latency and a queue of a million.
`tests/bench/run.sh` measures everything on this page and writes it.
"""


def median(runs, key):
    return statistics.median(r[key] for r in runs)


def rates(groups):
    """(rows of the table, bars of the chart)"""
    rows, bars = [], []
    for work, peer, name, conditions in ROWS:
        key = "drain_rate" if work == "e" else "e2e_rate"
        ours, theirs = median(groups[work, peer], key), median(groups[work, POSTFIX], key)
        bound = bounds.bound_by(groups[work, peer], lambda r: r.get("drain", r))
        rows.append([name, conditions, f"{ours:,.0f}", f"{theirs:,.0f}", f"{ours / theirs:.1f}", bound])
        bars.append((name, ours / theirs, work == "mailing"))
    return rows, bars


def costs(groups):
    def row(what, postfix, value, text, goal, met):
        return [what, text.format(value), postfix, goal + ("" if met(value) else ", **missed**")]

    one, three, waiting = groups["mailing", "postrider"], groups["mailing", THREE], groups["waiting", "postrider"]
    signatures = statistics.median(r["cpu_per_1k"] * 1000 / r["signature_us"] for r in one)
    postfix = median(groups["mailing", POSTFIX], "cpu_per_1k") * 1000 / median(one, "signature_us")
    traffic = median(groups["mailing", "postrider-three-before"], "peer_bytes") / median(three, "peer_bytes")
    voters = statistics.median(a["cpu_s"] / b["cpu_s"] for a, b in neighbours(three, groups["mailing", ONE]))
    (first, _), (last, _) = waiting[0]["sizes"]
    rows = [
        row(
            "Processor time per newsletter, in RSA-2048 signatures of `openssl speed`",
            f"{postfix:.1f}",
            signatures,
            "{:.2f}",
            "at most 2.0",
            lambda x: x <= 2,
        ),
        row(
            f"Disk space for each further waiting newsletter, from {first:,} to {last:,}",
            f"{median(groups['waiting', POSTFIX], 'further_kb'):.0f} KB",
            median(waiting, "further_kb"),
            "{:.1f} KB",
            "at most 6 KB",
            lambda x: x <= 6,
        ),
        row(
            "Traffic between schedulers per newsletter, against no compression",
            "",
            traffic,
            "1/{:.1f}",
            "at most 1/8",
            lambda x: x >= 8,
        ),
        row(
            "Processor time of three schedulers against one, each role in its own process",
            "",
            voters,
            "{:.2f}",
            "at most 1.25",
            lambda x: x <= 1.25,
        ),
    ]
    for work, what in (("small", "Small mail (2 KB)"), ("random", "Incompressible mail (60 KB)")):
        both = [statistics.median(v) for v in against.ratios(groups[work, "postrider"])]
        rows.append(
            row(
                f"{what}, against no compression",
                "",
                both,
                "rate {0[0]:.2f}, processor time {0[1]:.2f}",
                "at most 5 % worse",
                lambda x: x[0] >= 0.95 and x[1] <= 1.05,
            )
        )
    return rows


def write(directory, groups):
    """The (work, peer) whose main figure it shows. Nothing is written unless every run that it needs has succeeded."""
    needed = {(work, peer) for work, peers in PAGE.items() for peer in peers}
    if missing := needed - set(groups):
        if len(missing) < len(needed) / 2:
            print("RESULTS.md lacks", ", ".join(f"{work} at {peer}" for work, peer in sorted(missing)))
        return set()
    rows, bars = rates(groups)
    mailing, others = groups["mailing", "postrider"], len(groups["a", "postrider"])
    lines = [INTRODUCTION]
    table(
        lines, ["workload", "conditions", "Postrider, messages/s", "Postfix", "ratio", "Postrider is limited by"], rows
    )
    lines += [WORKLOADS.format(n=mailing[0]["n"]), "## What a mailing costs", ""]
    table(lines, ["", "Postrider", "Postfix", "goal"], costs(groups))
    lines += [
        f'"No compression" is {groups["small", "postrider"][0]["before"]}. The last two rows are medians of '
        f"{len(against.ratios(groups['small', 'postrider'])[0])} pairs of short, alternating runs.\n"
        "Postfix's disk space, a file for each message, is measured with a shorter queue.",
        "",
        "## Conditions",
        "",
        CLOSING.format(
            conditions=conditions_of([r for key in needed for r in groups[key]]),
            runs=len(mailing),
            others="from one run" if others == 1 else f"the median of up to {others}",
        ),
    ]
    for name, text in (("RESULTS.md", "\n".join(lines)), ("results.svg", chart.bars(CHART, bars))):
        with open(f"{directory}/{name}", "w", encoding="utf-8") as f:
            f.write(text)
    return {(work, peer) for work, ours, _, _ in [*ROWS, ("waiting", "postrider", "", "")] for peer in (ours, POSTFIX)}
