"""RESULTS.md and its chart, from the runs of plan.PAGE. A part whose runs are missing stays as it is."""

import statistics

from . import against, bounds, chart
from .plan import PAGE, THREE, page_runs
from .report import conditions_of, neighbours, read_sections, table

POSTFIX = "postfix-tuned"
#: peer, name, copies of the queue
MAILING_ROWS = [
    ("postrider", "Postrider", 1),
    (THREE, "Postrider", 3),
    (POSTFIX, "Postfix", 1),
    ("zonemta", "ZoneMTA", 1),
    ("zonemta-three", "ZoneMTA", 3),
]
#: work, peer, name, conditions
PLAIN_ROWS = [
    ("a", "postrider", "10 KB, one node", "100 sessions"),
    ("a", THREE, "10 KB, three nodes", "the same, replicated"),
    ("b", "postrider", "75 KB", "100 sessions"),
    ("b1m", "postrider", "1 MB", "50 sessions"),
    ("d", "postrider", "Ten recipients per message", "10 KB, 100 sessions"),
    ("n10k", "postrider", "Mail to 10,000 domains", "2 KB, DNS lookups and a connection for each message"),
    ("e", "postrider", "Draining a backlog", "10 KB, deferred and then flushed"),
]
CHART = "Newsletters per second, as a multiple of tuned Postfix"
INTRODUCTION = """# Benchmark results

Postrider beside tuned Postfix and ZoneMTA, end to end: from the first SMTP command until the receiver has the last
message. All sync every message to disk before their `250`; with three copies, a majority does. Client, MTA and receiver
share one machine, and so do all copies, so compare the ratios, not the rates. The machine's speed drifts by up to a
quarter within minutes.

`tests/bench/run.sh` measures everything on this page and writes it. The [appendix](APPENDIX.md) has the details, and
more workloads, such as failover and latency.
"""
MAILING = """The mailing is personalised newsletters of 60 KB in quoted-printable, each with a name and 40 tracking links of its
own, over 50 SMTP sessions. They are signed with RSA-2048 (Postfix: opendkim) and delivered with STARTTLS (X25519, one
RSA-2048 certificate). 60 % go to three providers, 15 % to 1,000 domains that those host, and 25 % to a long tail of small
hosts. Each run checks that every message arrived once, signed and with its body unchanged, and verifies one signature
with dkimpy. Of several runs, the table has the median.

Postrider has the file that `postrider init` writes: default limits, events, statistics, the suppression list and a
return path for each recipient. With one copy it is three processes. With three copies it is three schedulers, an ingress
and a deliverer, connected by Unix sockets. The peers are tuned (`tests/bench/README.md`), and their figures include
opendkim, rsyslog, MongoDB and Redis. No system encrypts the traffic between its copies.
"""  # noqa: E501
PLAIN = """These rows have no TLS, DKIM or filters, and unless stated one node with `one_process: true`, one recipient and one
destination. Each body is different random text, so compression gains nothing. The backlog is timed from the flush.
Each rate is {runs}.
"""  # noqa: E501


def median(runs, key):
    return statistics.median(r[key] for r in runs)


def goal_row(what, postfix, value, text, goal, met):
    return [what, text.format(value), postfix, goal + ("" if met(value) else ", **missed**")]


def mailing_costs(groups):
    one, three = groups["mailing", "postrider"], groups["mailing", THREE]
    signatures = statistics.median(r["cpu_per_1k"] * 1000 / r["signature_us"] for r in one)
    postfix = median(groups["mailing", POSTFIX], "cpu_per_1k") * 1000 / median(one, "signature_us")
    traffic = median(groups["mailing", "postrider-three-before"], "peer_bytes") / median(three, "peer_bytes")
    voters = statistics.median(a["cpu_s"] / b["cpu_s"] for a, b in neighbours(three, one))
    return [
        goal_row(
            "Processor time per newsletter, in RSA-2048 signatures of `openssl speed`",
            f"{postfix:.1f}",
            signatures,
            "{:.2f}",
            "at most 2.0",
            lambda x: x <= 2,
        ),
        goal_row(
            "Traffic between schedulers per newsletter, against no compression",
            "",
            traffic,
            "1/{:.1f}",
            "at most 1/8",
            lambda x: x >= 8,
        ),
        goal_row(
            "Processor time of three schedulers against one",
            "",
            voters,
            "{:.2f}",
            "at most 1.25",
            lambda x: x <= 1.25,
        ),
    ]


def mailing_section(directory, groups, conditions):
    """Also writes the chart."""
    rows, bars = [], []
    for peer, name, copies in MAILING_ROWS:
        runs = groups["mailing", peer]
        rate, busy = median(runs, "e2e_rate"), bounds.processors_used(runs, "cpu_s", "tools_cpu")
        used = [f"{median(runs, 'cpu_per_1k'):.1f}", f"{median(runs, 'pss_mb'):,.0f}", f"{busy * 100:.0f} %"]
        rows.append([name, copies, f"{rate:,.0f}", *used, f"{runs[0]['warm_up']:,}", f"{runs[0]['n']:,}", len(runs)])
        if peer != POSTFIX:
            label = f"{name}, {'one copy' if copies == 1 else 'three copies'}"
            bars.append((label, rate / median(groups["mailing", POSTFIX], "e2e_rate"), name == "Postrider"))
    with open(f"{directory}/results.svg", "w", encoding="utf-8") as f:
        f.write(chart.bars(CHART, bars))
    lines = [f"![{CHART}](results.svg)", ""]
    used = ["processor ms per message", "peak memory, MB (PSS)", "processors busy"]
    table(lines, ["MTA", "copies", "messages/s", *used, "messages to warm up", "messages measured", "runs"], rows)
    shown = [r for peer, _, _ in MAILING_ROWS for r in groups["mailing", peer]]
    others = max(r["foreign_user"] / r["wall"] / r["processors"] for r in shown)
    conditions += f"\nOther work took up to {others * 100:.0f} % of the processors; the appendix has it for each peer."
    lines += [MAILING, conditions, "", "### What a mailing costs", ""]
    table(lines, ["", "Postrider", "Postfix", "goal"], mailing_costs(groups))
    return [*lines, f'"No compression" is {groups["mailing", "postrider-three-before"][0]["before"]}.']


def waiting_section(_, groups, conditions):
    lines, ours = [], groups["waiting", "postrider"]
    (first, _), (last, _) = ours[0]["sizes"]
    what = f"Disk space for each further waiting newsletter, from {first:,} to {last:,}"
    postfix = f"{median(groups['waiting', POSTFIX], 'further_kb'):.0f} KB"
    row = goal_row(what, postfix, median(ours, "further_kb"), "{:.1f} KB", "at most 6 KB", lambda x: x <= 6)
    table(lines, ["", "Postrider", "Postfix", "goal"], [row])
    how = "All destinations are down. Postfix, with a file for each message, is measured with a shorter queue."
    return [*lines, how, "", conditions]


def plain_section(_, groups, conditions):
    rows, lines = [], []
    for work, peer, name, how in PLAIN_ROWS:
        key = "drain_rate" if work == "e" else "e2e_rate"
        ours, theirs = median(groups[work, peer], key), median(groups[work, POSTFIX], key)
        bound = bounds.bound_by(groups[work, peer], lambda r: r.get("drain", r))
        rows.append([name, how, f"{ours:,.0f}", f"{theirs:,.0f}", f"{ours / theirs:.1f}", bound])
    heads = ["workload", "conditions", "Postrider, messages/s", "Postfix", "ratio", "Postrider is limited by"]
    table(lines, heads, rows)
    runs = len(groups["a", "postrider"])
    lines += [PLAIN.format(runs="from one run" if runs == 1 else f"the median of up to {runs} runs"), conditions, ""]
    rows = []
    for work, what in (("small", "Small mail (2 KB)"), ("random", "Incompressible mail (60 KB)")):
        rates, times = against.ratios(groups[work, "postrider"])
        rate, time = statistics.median(rates), statistics.median(times)
        missed = "" if rate >= 0.95 and time <= 1.05 else ", **missed**"
        rows.append([what, f"{rate:.2f}", f"{time:.2f}", f"at most 5 % worse{missed}"])
    lines += ["### What compression costs mail that gains nothing", ""]
    table(lines, [f"against {groups['small', 'postrider'][0]['before']}", "rate", "processor time", "goal"], rows)
    return [*lines, f"These are medians of {len(rates)} pairs of short, alternating runs."]


SECTIONS = {
    "page-mailing": ("The mailing", mailing_section),
    "page-waiting": ("A waiting mailing", waiting_section),
    "page-plain": ("Plain mail", plain_section),
}


def write(directory, groups):
    """Returns the (work, peer) whose main figure it shows. A part is written only if all its runs have succeeded."""
    sections, shown = read_sections(f"{directory}/RESULTS.md"), set()
    for part in PAGE:
        (heading, section), needed = SECTIONS[part], set(page_runs(part))
        if not (missing := needed - set(groups)):
            body = section(directory, groups, conditions_of([r for key in needed for r in groups[key]]))
            sections[heading] = "\n".join([f"## {heading}", "", *body, ""])
            shown |= {(w, peer) for w, peer in needed if w not in against.AGAINST and not peer.endswith("-before")}
        elif len(missing) < len(needed) / 2:
            print("RESULTS.md lacks", ", ".join(f"{work} at {peer}" for work, peer in sorted(missing)))
    if shown:
        with open(f"{directory}/RESULTS.md", "w", encoding="utf-8") as f:
            f.write("\n".join([INTRODUCTION, *(sections[h] for h, _ in SECTIONS.values() if h in sections)]))
    return shown
