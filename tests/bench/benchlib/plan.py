"""Which works are done when none is named, how often, at which peers, and how long that takes."""
from .works import ALL, selected, valid

#: work -> seconds of a repetition at its usual peers on two slow processors, start and end of each MTA included
SECONDS = {
    "mailing": 560, "waiting": 70, "small": 35, "random": 35,
    "a": 115, "a1": 75, "b40": 47, "b": 50, "b150": 42, "b1m": 40, "b25m": 44, "c": 82, "d": 55, "s": 25, "u": 45, "u1": 46, "x": 43, "y": 70,
    "r": 60, "sig": 36, "e": 56, "e200k": 150, "f": 90, "g50": 75, "g200": 48, "g500": 45, "n100": 35, "n10k": 40, "n100k": 215, "n10ky": 160,
    "n100s": 20, "n10ks": 80, "n100ks": 40, "n100b": 15, "n10kb": 55, "n100bs": 20, "k": 60, "t": 140, "m": 190, "m10": 600,
}
THREE = "postrider-three"
BOTH = ["postfix-tuned", "postrider"]
#: The parts of RESULTS.md: name -> minutes, and work -> its runs. Those that are compared follow each other.
PAGE = {
    "page-mailing": (12, {
        "mailing": ["postrider", THREE, "postfix-tuned", "zonemta", "postrider", THREE, "zonemta-three", "postrider-three-before", THREE, "postrider"]}),
    "page-waiting": (2, {"waiting": BOTH}),
    "page-plain": (6, {
        "small": ["postrider"], "random": ["postrider"],
        "a": ["postrider", "postfix-tuned", THREE], "b": BOTH, "b1m": BOTH, "d": BOTH, "n10k": BOTH, "e": BOTH}),
}
#: What `--works all` measures; the rest is for a closer look.
WHOLE = ["mailing", "waiting", "small", "random",
         "a", "b40", "b", "b150", "b1m", "b25m", "c", "d", "s", "x", "y", "r", "sig", "e", "g200", "n100", "n10k", "n100k", "n10ky", "n100s", "n10ks",
         "n100ks", "n100b", "n100bs", "n10kb", "k", "t", "m", "m10"]
#: Long, or steady, or without a peer to compare with.
ONCE = {"waiting", "small", "random", "e200k", "n100k", "n10ky", "n10kb", "y", "n10ks", "n100ks", "u", "u1", "x", "r", "k", "t", "m", "m10"}


def peers_of(work, named=None):
    """Postfix and Postrider follow each other: their ratio is taken for such pairs."""
    if named:
        return [name for name in named.split(",") if valid(work, name)]
    if work in ("s", "n100s", "n100ks", "n100b", "n100bs"):
        return ["postrider"]  # compared with itself only
    names = ["none", "bare", "postfix-tuned", "postrider", "postrider-events"] + ([THREE] if work in ("a", "k", "t") else [])
    names += [THREE, "postrider-three-before", "zonemta", "zonemta-three"] if work == "mailing" else []
    return [name for name in names if valid(work, name)]


def repetitions(work, reps):
    return 1 if work in ONCE else reps


def seconds(works, reps):
    return sum(SECONDS[w] * repetitions(w, reps) for w in works)


def page_runs(part):
    return [(work, peer) for work, peers in PAGE[part][1].items() for peer in peers]


def runs(options):
    """([(work, peer)], minutes)"""
    if parts := [name for name in PAGE if options.works in ("page", name)]:
        return [run for name in parts for run in page_runs(name)], sum(PAGE[name][0] for name in parts)
    works = WHOLE if options.works == "all" else selected(options.works)
    return ([(work, peer) for rep in range(options.reps) for work in works if rep < repetitions(work, options.reps)
             for peer in peers_of(work, options.peers)], seconds(works, options.reps) / 60)


def description(title):
    """For --help."""
    lines = ["seconds of one repetition, with starting and stopping the servers; those with a * are done once:", ""]
    lines += [f"  {SECONDS[w]:4} {'*' if w in ONCE else ' '} {title(w)}" for w in ALL]
    lines += ["", "`--works page`, the default, measures what RESULTS.md shows; --peers and --reps do not apply. Its parts can be named too:",
              *(f"  {name}, about {minutes} minutes" for name, (minutes, _) in PAGE.items()),
              f"`--works all` is {','.join(WHOLE)}, and takes about {seconds(WHOLE, 3) / 60:.0f} minutes."]
    return "\n".join(lines)
