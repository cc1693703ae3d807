"""RESULTS.md from raw JSON lines: ratios against the targets, then a table for each work, median [min-max] over the runs."""
import json
import os
import platform
import statistics
import time
from collections import defaultdict

from . import bounds, signing
from .backlog import BACKLOGS
from .domains import MANY
from .system import read
from .works import ALL, DEFERRED, PACED, SATURATION

ORDER = ["none", "bare", "postfix-default", "postfix-tuned", "postrider", "postrider-events", "postrider-three"]
#: work -> times the rate of tuned Postfix
WANTED = {"a": 11, "b": 8, "c": 10, "d": 11}
BY_HAND = "## Measured apart"


def load_lines(paths):
    out = []
    for p in paths:
        with open(p, encoding="utf-8") as f:
            out += [json.loads(line) for line in f if line.strip()]
    return out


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


def work_table(lines, work, rows):
    if work in SATURATION or work in MANY:
        table(lines, ["peer", "messages", "accepted/s", "end to end/s"] + COMMON,
              [[p, v[0]["n"], spread([r["accept_rate"] for r in v]), spread([r["e2e_rate"] for r in v])] + common_columns(v) for p, v in rows])
    elif work in DEFERRED:
        table(lines, ["peer", "messages", "accepted/s while down", "s until all deferred", "drained/s"] + COMMON,
              [[p, v[0]["n"], spread([r["accept_rate"] for r in v]), spread([r["settle_s"] for r in v], 1),
                spread([r["drain_rate"] for r in v])] + common_columns(v) for p, v in rows])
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
    elif work in BACKLOGS:
        table(lines, ["peer", "messages", "accepted/s", "scheduler RSS MB", "after restart MB", "`queue list` s", "`queue shape` s", "`dest list` s",
                      "restart to first dispatch s"],
              [[p, v[0]["n"], spread([r["accept_rate"] for r in v]), spread([r["rss_scheduler_mb"] for r in v]),
                spread([r["rss_restarted_mb"] for r in v]), *(spread([r[k] for r in v], 2) for k in ("list_s", "shape_s", "dest_list_s")),
                spread([r.get("restart_to_dispatch_s") for r in v], 2)] for p, v in rows])
    else:
        q = lambda v, k: spread([r["sink"][0]["lat_ms"][k] for r in v], 1)
        table(lines, ["peer", "delivered / sent", "p50 ms", "p90", "p99", "max", "p99 of the 250", "slow delivered/s meanwhile"] + COMMON,
              [[p, f"{v[0].get('delivered')} / {v[0]['n']}", q(v, "p50"), q(v, "p90"), q(v, "p99"), q(v, "max"),
                spread([r["client"].get("acc_ms", {}).get("p99") for r in v], 1), spread([r.get("slow_rate") for r in v], 1)]
               + common_columns(v) for p, v in rows])


def title(work):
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


class Targets:
    """Each target as (what, wanted, measured, holds)."""

    def __init__(self, groups):
        self.g = groups
        self.rows = []

    def median(self, work, peer, get):
        v = [get(r) for r in self.g.get((work, peer), [])]
        v = [x for x in v if x is not None]
        return statistics.median(v) if v else None

    def ratio(self, what, wanted, a, b, at_least=None, at_most=None, digits=2):
        if a is None or b is None or b == 0:
            self.rows.append([what, wanted, "not measured", ""])
            return
        self.value(what, wanted, a / b, at_least, at_most, f"{a / b:.{digits}f} ({a:,.4g} / {b:,.4g})")

    def pairs(self, what, wanted, a, b, get, at_least):
        """a, b: (work, peer). The processors of a shared machine are faster at one time than at another, by a third and more; runs
        that followed each other met about the same, so the ratio is taken for each pair, and of those the median."""
        v = [get(x) / get(y) for x, y in neighbours(self.g.get(a, []), self.g.get(b, [])) if get(x) and get(y)]
        if len(v) < 2:
            self.ratio(what, wanted, self.median(*a, get), self.median(*b, get), at_least=at_least)
            return
        self.value(what, wanted, statistics.median(v), at_least=at_least, text=f"{spread(v, 2)}, {len(v)} pairs")

    def value(self, what, wanted, x, at_least=None, at_most=None, text=None):
        if x is None:
            self.rows.append([what, wanted, "not measured", ""])
            return
        if at_least is None and at_most is None:
            self.rows.append([what, wanted, text or f"{x:,.2f}", ""])
            return
        holds = (at_least is None or x >= at_least) and (at_most is None or x <= at_most)
        self.rows.append([what, wanted, text or f"{x:,.2f}", "yes" if holds else "**no**"])

    def fill(self):
        m = self.median
        rate, cpu = (lambda r: r["e2e_rate"]), (lambda r: r["cpu_per_1k"])
        written = lambda r: r["disk"]["bytes"] / r["bytes_accepted"]
        p99 = lambda r: r["sink"][0]["lat_ms"]["p99"]
        drain = lambda r: r["drain_rate"]
        self.pairs("end to end, 10 KB, 100 sessions, against tuned Postfix", ">= 11", ("a", "postrider"), ("a", "postfix-tuned"), rate, 11)
        if ("a", "postrider-three") in self.g:
            self.pairs("the same with three voters on this machine, against tuned Postfix on it", ">= 6",
                       ("a", "postrider-three"), ("a", "postfix-tuned"), rate, 6)
        self.pairs("the same against the tools alone", ">= 0.5", ("a", "postrider"), ("a", "none"), rate, 0.5)
        self.ratio("the same: CPU per 1,000 messages against tuned Postfix", "<= 0.1", m("a", "postrider", cpu), m("a", "postfix-tuned", cpu),
                   at_most=0.1, digits=3)
        self.value("the same: octets written per octet accepted (Postfix: " + self.text(m("a", "postfix-tuned", written)) + ")", "<= 1.3",
                   m("a", "postrider", written), at_most=1.3)
        for w in [w for w in "ac" if (w, "postrider-events") in self.g]:
            self.pairs(f"work {w} with the event log and a file consumer, against without", ">= 0.95", (w, "postrider-events"), (w, "postrider"), rate, 0.95)
        for w in ("b40", "b", "b150", "b1m", "b25m", "c", "d"):
            wanted = WANTED.get(w)
            if (w, "postrider") in self.g:
                self.pairs(f"{SATURATION[w][5]}: against tuned Postfix", f">= {wanted}" if wanted else "", (w, "postrider"), (w, "postfix-tuned"),
                           rate, wanted)
        if ("b", "postrider") in self.g:
            self.ratio("75 KB: CPU against tuned Postfix", "<= 0.083", m("b", "postrider", cpu), m("b", "postfix-tuned", cpu), at_most=1 / 12,
                       digits=3)
            self.value("75 KB: KB written per message", "<= 82", m("b", "postrider", lambda r: r["disk"]["bytes"] / r["n"] / 1024), at_most=82)
        for w, name in (("e200k", "200,000 deferred, drained"), ("e", "20,000 deferred, drained")):
            if (w, "postrider") in self.g:
                self.pairs(f"{name}: rate against tuned Postfix", ">= 8", (w, "postrider"), (w, "postfix-tuned"), drain, 8)
        self.ratio("p99 of time in queue at 200/s against tuned Postfix", "<= 0.25", m("g200", "postrider", p99),
                   m("g200", "postfix-tuned", p99), at_most=0.25, digits=3)
        self.pairs("rate beside a slow destination against alone", ">= 0.95", ("s", "postrider"), ("a", "postrider"), rate, 0.95)
        if ("t", "postrider-three") in self.g:
            kills = all_kills([self.g["t", "postrider-three"]])
            middle = lambda k: statistics.median([x[k] for x in kills if x[k] is not None] or [float("nan")])
            self.value(f"leader killed: s until all its shards take mail again, median of {len(kills)}", "<= 2", middle("again_s"), at_most=2)
            self.value("the same: longest time without any 250, s", "<= 2", middle("pause_s"), at_most=2)
            self.value("the same: messages lost, of all kills", "0", sum(k["lost"] for k in kills), at_most=0)
            self.value("the same: messages duplicated", "0", sum(k["duplicated"] for k in kills), at_most=0)
        if ("k", "postrider-three") in self.g:
            # Not against two nodes: on one machine the third costs them processor time also when it is in step.
            self.ratio("rate while a node catches up against all three in step", ">= 0.8", m("k", "postrider-three", lambda r: r["rate_back"]),
                       m("k", "postrider-three", lambda r: r["rate_whole"]), at_least=0.8)
            self.ratio("the same against two nodes, the third being away", "", m("k", "postrider-three", lambda r: r["rate_back"]),
                       m("k", "postrider-three", lambda r: r["rate_away"]))
        for w, wanted in (("n10k", 6), ("n100k", 6), ("n10kb", None)):
            if (w, "postrider") in self.g:
                self.pairs(f"{MANY[w][2]}: rate against tuned Postfix", f">= {wanted}" if wanted else "", (w, "postrider"), (w, "postfix-tuned"),
                           rate, wanted)
        for w, what in (("y", "10 KB, delivered with STARTTLS"), ("n10ky", MANY["n10ky"][2])):
            if (w, "postrider") in self.g:
                used = " and ".join(sorted({r["sink"][0]["key_exchange"] for p in ORDER for r in self.g.get((w, p), [])}))
                self.pairs(f"{what} ({used}): rate against tuned Postfix", "", (w, "postrider"), (w, "postfix-tuned"), rate, None)
        for w in ("n100", "n10k", "n100k", "n100b"):
            if (w + "s", "postrider") in self.g:
                self.pairs(f"{MANY[w + 's'][2]}: rate against alone", ">= 0.9", (w + "s", "postrider"), (w, "postrider"), rate, 0.9)
        for w, what in (("u", "submission with AUTH and TLS, 100 sessions: rate against Postfix with Dovecot"),
                        ("u1", "the same with a login for each message"),
                        ("x", "signed with DKIM, RSA-2048: rate against Postfix with opendkim"),
                        ("r", "with rspamd as milter: rate against Postfix with the same milter")):
            if (w, "postrider") in self.g:
                self.ratio(what, "", m(w, "postrider", rate), m(w, "postfix-tuned", rate))
        rounds = [signing.ratio(x) for r in self.g.get(("sig", "postrider"), []) for x in r["rounds"]]
        if rounds:
            self.value("a signature with RSA-2048: processor time against `openssl speed`", "<= 1.15", statistics.median(rounds), at_most=1.15,
                       text=f"{spread(rounds, 2)}, {len(rounds)} pairs")
        self.value("a million deferred: resident set of the scheduler, MB", "<= 400", m("m", "postrider", lambda r: r["rss_scheduler_mb"]),
                   at_most=400)
        self.value("a million deferred: restart to first dispatch, s", "<= 5",
                   m("m", "postrider", lambda r: r.get("restart_to_dispatch_s")), at_most=5)
        self.value("a million deferred: first page of `queue list`, s", "<= 1", m("m", "postrider", lambda r: r["list_s"]), at_most=1)
        for what, key, most in (("resident set, MB", "rss_scheduler_mb", 2000), ("start to first dispatch, s", "restart_to_dispatch_s", 50),
                                ("`queue list`, s", "list_s", 1), ("`queue shape`, s", "shape_s", 1), ("`dest list`, s", "dest_list_s", 1),
                                ("start until all is counted, s", "counted_s", None)):
            self.value(f"ten million to a million domains: {what}", f"<= {most}" if most else "", m("m10", "postrider", lambda r, key=key: r.get(key)), at_most=most)
        return self.rows

    @staticmethod
    def text(x):
        return "-" if x is None else f"{x:.2f}"


def machine():
    model = next((line.split(":", 1)[1].strip() for line in read("/proc/cpuinfo").splitlines() if line.startswith("model name")), "?")
    processors = read("/proc/cpuinfo").count("processor\t")
    memory = int(read("/proc/meminfo").split()[1]) // 1024 // 1024
    return f"{processors} x {model}, {memory} GiB, Linux {platform.release()}"


def limit(lines, groups):
    """Postrider between Postfix and the least that an MTA must do."""
    rate = lambda r: r["e2e_rate"]
    ratio = lambda w, a, b: spread([rate(x) / rate(y) for x, y in neighbours(groups.get((w, a), []), groups.get((w, b), []))], 2)
    rows = [[w, WANTED.get(w) or "", ratio(w, "bare", "postfix-tuned"), ratio(w, "postrider", "postfix-tuned"), ratio(w, "postrider", "bare")]
            for w in SATURATION if (w, "bare") in groups]
    if not rows:
        return
    lines += ["## What bounds it", "",
              "`bare` only writes each message to the disk, answers 250 and passes it on: no checks, no queue, no limits, no log. "
              "It shows what this machine allows an MTA, while client and sink use the same processors.", ""]
    table(lines, ["work", "wanted, against Postfix", "bare against Postfix", "Postrider against Postfix", "Postrider against bare"], rows)
    lines += ["When a backlog is drained half of the work is done already, for Postfix too: its rate doubles, so the ratio is smaller than "
              "end to end. With many domains each message also needs two look-ups and a connection of its own.", ""]


def kept(path):
    """What was added by hand at the end of the last report."""
    _, head, rest = read(path).partition(BY_HAND) if os.path.exists(path) else ("", "", "")
    return [head + rest] if head else []


def more_tables(lines, groups):
    for text, (head, rows) in (("Postrider at full load, by work:", bounds.bounds(groups)),
                               ("Processor time by size, and the line through it with the smallest relative errors:", bounds.sizes(groups))):
        if rows:
            lines += [text, ""]
            table(lines, head, rows)


def write(path, command, files):
    results = load_lines(files)
    groups = group(results)
    lines = ["# Postrider beside Postfix", "",
             f"`{command}`  ", f"{time.strftime('%Y-%m-%d', time.gmtime(max(r['when'] for r in results)))}, {machine()}, queues on "
             f"{', '.join(sorted({r['fs'] for r in results}))}. Written by `tests/bench/run.sh` from the raw lines in "
             "`tests/bench/results.jsonl`.", "",
             "The processors are shared by client, MTA and sink: ratios within one run mean something, single rates do not. "
             "Figures are the median over runs that alternate between the peers, with minimum and maximum.", "", "## Targets", ""]
    table(lines, ["what", "wanted", "measured", "holds"], Targets(groups).fill())
    limit(lines, groups)
    more_tables(lines, groups)
    for work in ALL:
        rows = [(p, groups[work, p]) for p in ORDER if (work, p) in groups]
        if rows:
            lines += [f"## {title(work)}", ""]
            work_table(lines, work, rows)
    probes = [r["disk_probe"] for r in results if r.get("disk_probe")]
    if probes:
        lines += [f"Disk before each run (4 processes, create + 10 KB + fsync): {spread([p['rate'] for p in probes])} files/s, p50 "
                  f"{spread([p['p50_ms'] for p in probes], 2)} ms, p99 {spread([p['p99_ms'] for p in probes], 1)} ms.", ""]
    odd = [f"{r['peer']} {r['work']}: {r['late']} of {r['n']}" for r in results
           if r.get("late") is not None and r["work"] in (*bounds.SIZES, "a1", "c", "u", "u1", "x", "y", "r", "e", "e200k") and r["late"] != r["n"] + r.get("warm_up", 0)]
    lines += ["Runs in which the sink counted other than was sent: " + ("; ".join(odd) if odd else "none") + ".", ""]
    failed = [f"{r['peer']} {r['work']}: {r['error']}" for r in results if r.get("error")]
    if failed:
        lines += ["Runs that failed: " + "; ".join(failed) + ".", ""]
    lines += kept(path)
    with open(path, "w", encoding="utf-8") as f:
        f.write("\n".join(lines))
