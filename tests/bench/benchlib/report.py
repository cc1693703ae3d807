"""APPENDIX.md from raw JSON lines: a section for each work, median [min-max] over the runs. Sections of other works stay as they are."""
import json
import os
import platform
import re
import statistics
import subprocess
from collections import defaultdict

from . import bounds, signing
from .against import AGAINST
from .backlog import BACKLOGS
from .domains import MANY
from .mailing import MAILINGS
from .system import read
from .works import ALL, DEFERRED, PACED, SATURATION

ORDER = ["none", "bare", "postfix-default", "postfix-tuned", "postrider", "postrider-events", "postrider-three", "postrider-three-before",
         "zonemta", "zonemta-three"]
FILE_SYSTEMS = {"loop": "ext4 on a loop device", "root": "the root file system", "tmpfs": "tmpfs"}
HEAD = """# Benchmark appendix

Details for [RESULTS.md](RESULTS.md), and the other workloads. `tests/bench/run.sh --works NAME` measures one again and rewrites its section.
Figures are the median of the runs, with minimum and maximum. Client, MTA and sink share the processors, and the machine's speed drifts by a quarter
within minutes, so compare only within a section.

`none` is the client straight to the sink. `bare` only writes each message to the disk, answers 250 and passes it on: it shows what the machine allows
any MTA. `postrider` runs in one process, but in `mailing` and `waiting` in the three of `postrider init`; `postrider-events` also writes its event log to a
file. `postrider-three` is three schedulers, an ingress and a deliverer; `postrider-three-before` has no compression. `zonemta` has one MongoDB server,
and `zonemta-three` a replica set of three.
"""
ON_PAGE = "[results](RESULTS.md)"


def load_lines(path):
    with open(path, encoding="utf-8") as f:
        return [json.loads(line) for line in f if line.strip()]


def spread(values, digits=0):
    v = [x for x in values if x is not None]
    if not v:
        return "-"
    show = lambda x: f"{x:,.{digits}f}"
    return show(v[0]) if len(v) == 1 else f"{show(statistics.median(v))} [{show(min(v))}-{show(max(v))}]"


def group(results):
    out = defaultdict(list)
    for r in results:
        if not r.get("error"):
            out[r["work"], r["peer"]].append(r)
    return out


def per_message(r, *names):
    return sum((r.get("calls") or {}).get(n, 0) for n in names) / r["n"]


def table(lines, head, rows):
    lines.append("| " + " | ".join(head) + " |")
    lines.append("|" + "---|" * len(head))
    lines.extend("| " + " | ".join(str(c) for c in row) + " |" for row in rows)
    lines.append("")


def all_kills(runs):
    return [k for v in runs for r in v for k in r["kills"]]


def common_columns(v):
    return [spread([r["cpu_per_1k"] for r in v], 3),
            f"{statistics.median(r['cpu_user'] / r['n'] * 1e3 for r in v):.3f} / {statistics.median(r['cpu_sys'] / r['n'] * 1e3 for r in v):.3f}",
            spread([r["disk"]["bytes"] / r["n"] / 1024 for r in v], 1), spread([r["disk"]["flushes"] / r["n"] for r in v], 3),
            spread([per_message(r, "fsync", "fdatasync") for r in v], 3),
            f"{max(r['rss_mb'] for r in v):.0f} / {max(r['pss_mb'] for r in v):.0f}", max(r["processes"] for r in v),
            f"{100 * statistics.median(max(0, r['foreign_user']) / r['wall'] / 2 for r in v):.1f} %",
            f"{sum(bool(r.get('complete')) for r in v)}/{len(v)}"]


COMMON = ["CPU s per 1,000", "user / system", "KB written per message", "device flushes per message", "fsync per message",
          "peak RSS / PSS MB", "processes", "foreign CPU", "complete"]


def work_table(lines, work, rows, shown):
    """shown: the (work, peer) whose main figure is on the page."""
    main = lambda p, v, key, digits=0: ON_PAGE if (work, p) in shown else spread([r[key] for r in v], digits)
    if work == "waiting":
        table(lines, ["peer", *["messages", "MB on disk", "of which Raft logs"] * 2, "KB for each further message"],
              [[p, *(f"{x:,.0f}" for (n, kb), log in zip(v[-1]["sizes"], v[-1]["logs_kb"]) for x in (n, kb / 1024, log / 1024)),
                main(p, v, "further_kb", 1)] for p, v in rows])
        lines += ["The logs grow and are cut in turn, whatever the length of the queue.", ""]
    elif work in AGAINST:
        runs = [r for _, v in rows for r in v]
        side = lambda i: [(r["n"] / p[i][0], p[i][1] / r["n"] * 1000) for r in runs for p in r["pairs"]]
        table(lines, ["programs", "turns", "messages a turn", "end to end/s", "CPU s per 1,000"],
              [[name, len(side(i)), runs[0]["n"], spread([x for x, _ in side(i)]), spread([x for _, x in side(i)], 3)]
               for i, name in enumerate(("postrider", runs[0]["before"]))])
    elif work in SATURATION or work in MANY or work == "mailing":
        table(lines, ["peer", "messages", "accepted/s", "end to end/s"] + COMMON,
              [[p, v[0]["n"], spread([r["accept_rate"] for r in v]), main(p, v, "e2e_rate")] + common_columns(v) for p, v in rows])
    elif work in DEFERRED:
        table(lines, ["peer", "messages", "accepted/s while down", "s until all deferred", "drained/s"] + COMMON,
              [[p, v[0]["n"], spread([r["accept_rate"] for r in v]), spread([r["settle_s"] for r in v], 1),
                main(p, v, "drain_rate")] + common_columns(v) for p, v in rows])
    elif work == "sig":
        rounds = [x for _, v in rows for r in v for x in r["rounds"]]
        table(lines, ["µs per message, unsigned", "signed", "`openssl speed rsa2048`, µs per signature", "what signing adds, against that"],
              [[spread([r[i] for r in rounds]) for i in range(3)] + [spread([signing.ratio(r) for r in rounds], 2)]])
    elif work == "k":
        table(lines, ["peer", "messages", "accepted/s with all nodes", "with one node away", "while it catches up", "s until it had, after the last message",
                      "p50 of the 250, ms", "p99"],
              [[p, v[0]["n"], spread([r["rate_whole"] for r in v]), spread([r["rate_away"] for r in v]), spread([r["rate_back"] for r in v]), spread([r["caught_up_s"] for r in v], 1),
                spread([r["client"].get("acc_ms", {}).get("p50") for r in v], 1),
                spread([r["client"].get("acc_ms", {}).get("p99") for r in v], 1)] for p, v in rows])
    elif work == "t":
        table(lines, ["kill", "shards it led", "longest time without a 250, s", "until all its shards took mail again, s", "accepted", "refused",
                      "p99 of the 250, ms", "lost", "duplicated"],
              [[i + 1, k["led"], spread([k["pause_s"]], 2), spread([k["again_s"]], 2), k["accepted"], k["refused"], spread([k["p99_ms"]]),
                k["lost"], k["duplicated"]] for i, k in enumerate(all_kills(v for _, v in rows))])
        again = [k["again_s"] for k in all_kills(v for _, v in rows) if k["again_s"] is not None]
        lines += [f"Median until all its shards took mail again: {statistics.median(again):.2f} s.", ""] if again else []
    elif work in BACKLOGS:
        table(lines, ["peer", "messages", "accepted/s", "`queue list` s", "`queue shape` s", "`dest list` s",
                      "restart to first dispatch s"],
              [[p, v[0]["n"], spread([r["accept_rate"] for r in v]),
                *(spread([r[k] for r in v], 2) for k in ("list_s", "shape_s", "dest_list_s")),
                spread([r.get("restart_to_dispatch_s") for r in v], 2)] for p, v in rows])
        counted = [r["counted_s"] for _, v in rows for r in v if "counted_s" in r]
        lines += [f"From the start until the leader had counted all: {spread(counted)} s.", ""] if counted else []
    else:
        q = lambda v, k: spread([r["sink"][0]["lat_ms"][k] for r in v], 1)
        table(lines, ["peer", "delivered / sent", "p50 ms", "p90", "p99", "max", "p99 of the 250", "slow delivered/s meanwhile"] + COMMON,
              [[p, f"{v[0].get('delivered')} / {v[0]['n']}", q(v, "p50"), q(v, "p90"), q(v, "p99"), q(v, "max"),
                spread([r["client"].get("acc_ms", {}).get("p99") for r in v], 1), spread([r.get("slow_rate") for r in v], 1)]
               + common_columns(v) for p, v in rows])


def title(work):
    if work in MAILINGS:
        return f"{work}: {MAILINGS[work][1]}"
    if work in AGAINST:
        return f"{work}: {AGAINST[work][2]}"
    if work in SATURATION:
        return f"{work}: {SATURATION[work][5]}"
    if work in MANY:
        return f"{work}: {MANY[work][2]}"
    if work in BACKLOGS:
        return f"{work}: {BACKLOGS[work][1]}"
    if work in DEFERRED:
        return f"{work}: {DEFERRED[work][1]}"
    if work in PACED:
        return f"{work}: time in queue at {PACED[work][0]} messages/s of 10 KB"
    return {"sig": "sig: processor time of a signature with RSA-2048",
            "f": "f: 50/s for a fast destination beside a backlog for a slow one",
            "k": "k: one of three nodes was away and catches up, at full load",
            "t": "t: kill -9 of the node that leads most, at 1,000 messages/s of 10 KB"}[work]


def neighbours(a, b):
    """Pairs of runs that followed each other; of two that are wanted by the same one, the nearer gets it."""
    left, out = list(b), []
    for x in a:
        if left:
            y = min(left, key=lambda r: abs(r["when"] - x["when"]))
            left.remove(y)
            out.append((x, y))
    return out


def machine():
    model = next((line.split(":", 1)[1].strip() for line in read("/proc/cpuinfo").splitlines() if line.startswith("model name")), "?")
    processors = read("/proc/cpuinfo").count("processor\t")
    memory = int(read("/proc/meminfo").split()[1]) // 1024 // 1024
    return f"{processors} x {model}, {memory} GiB, Linux {platform.release()}"


def conditions(options):
    """For each raw line, so that the pages can be written elsewhere and later."""
    def say(*argv):
        return subprocess.run(argv, capture_output=True, text=True).stdout.strip()

    def version(program):
        revision = say("git", "-C", os.path.dirname(program), "rev-parse", "--short=8", "HEAD")
        return "Postrider " + say(program, "version").split()[1] + (f" ({revision})" if revision else "")

    return {"version": version(options.postrider), "postfix": say("postconf", "-dh", "mail_version"), "machine": machine(),
            "processors": os.cpu_count(),
            "before": version(f"{options.before}/postrider") + " from before compression" if options.before else "`queue.compression: false`"}


def conditions_of(runs):
    each = lambda text: " and ".join(sorted({text(r) for r in runs}))
    postfix = each(lambda r: f", Postfix {r['postfix']}") if any(r["peer"].startswith("postfix") for r in runs) else ""
    others = "".join(sorted({f", {r['peer_version']}" for r in runs if r.get("peer_version")}))
    ours = " and ".join(sorted({r["version"] for r in [r for r in runs if r["peer"].startswith("postrider")] or runs}))
    return f"{ours}{postfix}{others}; {each(lambda r: r['machine'])}; queues on {each(lambda r: FILE_SYSTEMS[r['fs']])}."


def mailing_table(lines, rows):
    table(lines, ["peer", "connections to the sink", "of which resumed a TLS session", "KB between schedulers per message",
                  "µs of a signature in `openssl speed`"],
          [[p, spread([r["sink"][0]["conns"] for r in v]), spread([r["sink"][0]["resumed"] for r in v]),
            spread([r["peer_bytes"] / 1024 for r in v if r.get("peer_bytes")], 1), spread([r.get("signature_us") for r in v])] for p, v in rows])


def section(work, groups, results, shown):
    rows = [(p, groups[work, p]) for p in ORDER if (work, p) in groups]
    runs = [r for _, v in rows for r in v]
    lines = [f"## {title(work)}", "", conditions_of(runs) + ("" if work in (*MAILINGS, "m10") else " Each body is random text of its own."), ""]
    work_table(lines, work, rows, shown)
    if work == "mailing":
        mailing_table(lines, rows)
    if work in SATURATION and (work, "postrider") in groups and (work, "postrider") not in shown:
        lines += [f"Postrider is limited by {bounds.bound_by(groups[work, 'postrider'])}.", ""]
    odd = [f"{r['peer']}: the sink counted {r['late']} of {r['n'] + r.get('warm_up', 0)}" for r in runs
           if work in (*bounds.SIZES, "a1", "c", "u", "u1", "x", "y", "r", *DEFERRED) and r["late"] != r["n"] + r.get("warm_up", 0)]
    odd += [f"{r['peer']}: {r['error']}" for r in results if r["work"] == work and r.get("error")]
    return lines + (["Runs that went wrong: " + "; ".join(odd) + ".", ""] if odd else [])


def read_sections(path):
    """The heading, up to a colon -> the whole section."""
    parts = re.split(r"^(?=## )", read(path), flags=re.M)[1:] if os.path.exists(path) else []
    return {re.match(r"## ([^:\n]*)", part)[1]: part.rstrip() + "\n" for part in parts}


def write(path, results, shown):
    groups, sections = group(results), read_sections(path)
    for work in {work for work, _ in groups}:
        sections[work] = "\n".join(section(work, groups, results, shown))
    if by_size := bounds.sizes(groups):
        lines = ["## Processor time by size", "", conditions_of([r for w in bounds.SIZES for r in groups[w, "postrider"]]), ""]
        table(lines, ["peer", "µs per message, fitted to " + ", ".join(f"`{w}`" for w in bounds.SIZES)], by_size)
        sections["Processor time by size"] = "\n".join(lines)
    names = sorted(sections, key=lambda name: (ALL.index(name), "") if name in ALL else (len(ALL), name))
    with open(path, "w", encoding="utf-8") as f:
        f.write("\n".join([HEAD, *(sections[name] for name in names)]))
