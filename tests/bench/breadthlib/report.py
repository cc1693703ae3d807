"""Compares each row with its baseline and with the earlier build. The result is what --json writes."""
import dataclasses

from .measure import Cost
from .row import USUAL, Row
from .runner import BEFORE, NOW
from .servers import Postfix

TOLERANCE = 1.10
FAILED, MISSED, WORSE = "failed", "missed", "worse"


@dataclasses.dataclass(frozen=True)
class Measured:
    costs: dict[tuple[str, str, str], list[Cost]]  # these two are the Runner's
    failures: dict[tuple[str, str, str], str]
    byte_s: float  # to write, read and hash one
    signature_s: float

    def cost(self, build: str, name: str, which: str) -> Cost | None:
        """The repetition with the median time."""
        runs = sorted(self.costs.get((build, name, which), []), key=lambda cost: cost.seconds)
        return runs[(len(runs) - 1) // 2] if runs else None

    def baseline_s(self, build: str, row: Row, which: str, cost: Cost, rows: dict[str, Row]) -> float | None:
        name, _, fixed = row.baseline.partition(":")
        if name not in rows:
            hashed = cost.bytes * self.byte_s
            return {"hash": hashed, "sign": hashed + self.signature_s, "second": 1}.get(name)
        build = NOW if rows[name].stage.server is Postfix else build  # Postfix is measured once for both
        other = self.cost(build, name, USUAL if rows[name].sizes.large is None else fixed or which)
        return other and other.seconds

    def figures(self, build: str, row: Row, which: str, rows: dict[str, Row]) -> dict | None:
        if failure := self.failures.get((build, row.name, which)):
            return {"failure": failure}
        if not (cost := self.cost(build, row.name, which)):
            return None
        baseline_s = self.baseline_s(build, row, which, cost, rows)
        return dataclasses.asdict(cost) | {"ratio": cost.seconds / baseline_s if baseline_s else None}


def marks(row: Row, sizes: list[dict]) -> list[str]:
    """The earlier build may fail a row, because it may lack the feature."""
    found = set()
    for now, before in ((size[NOW], size[BEFORE] or {}) for size in sizes):
        if "failure" in now:
            found.add(FAILED)
            continue
        if row.wanted and now["ratio"] and now["ratio"] > row.wanted:
            found.add(MISSED)
        if "seconds" in before and now["seconds"] > TOLERANCE * before["seconds"]:
            found.add(WORSE)
    return sorted(found)


def result(rows: list[Row], measured: Measured, scaled) -> list[dict]:
    by_name, found = {row.name: row for row in rows}, []
    for row in rows:
        sizes = [
            {"size": size, **{build: measured.figures(build, row, which, by_name) for build in (BEFORE, NOW)}}
            for which, size in row.sizes.scaled(scaled).items()
        ]
        about = {"name": row.name, "unit": row.unit, "size_of": row.sizes.of, "baseline": row.baseline or None}
        found.append(about | {"wanted": row.wanted, "marks": marks(row, sizes), "sizes": sizes})
    return found


def duration(seconds: float) -> str:
    factor, unit = next(((f, u) for f, u in ((1, "s"), (1e-3, "ms")) if seconds >= 0.9995 * f), (1e-6, "us"))
    return f"{seconds / factor:.3g} {unit}"


def cells(row: dict, compares: bool) -> dict[str, str]:
    def each(build: str, key: str) -> list:
        return [(size[build] or {}).get(key) for size in row["sizes"]]

    def joined(values: list, form) -> str:
        return " / ".join(form(value) if value else "-" for value in values) if any(values) else ""

    def ratio(value: float) -> str:
        return f"{value:.{3 if value < 0.1 else 2 if value < 10 else 0}f}"

    times, last = each(NOW, "seconds"), row["sizes"][-1][NOW]
    shares = sorted(last.get("shares", {}).items(), key=lambda share: -share[1])
    changes = [now and before and now / before for now, before in zip(times, each(BEFORE, "seconds"))]
    comparison = {
        "time before": joined(each(BEFORE, "seconds"), duration),
        "ratio before": joined(each(BEFORE, "ratio"), ratio),
        "change": joined(changes, lambda change: f"{change - 1:+.0%}"),
    }
    return {
        "row": row["name"],
        "size": joined([size["size"] for size in row["sizes"]], "{:,}".format) + " " + row["size_of"],
        "unit": row["unit"],
        "time": joined(times, duration),
        "growth": f"{times[1] / times[0]:.1f}" if len(times) == 2 and all(times) else "",
        "MiB": " + ".join(f"{last[key]:.0f}" for key in ("daemons_mib", "command_mib") if last.get(key)),
        "where": " ".join(f"{role[0]}{100 * part:.0f}" for role, part in shares if part > 0.005),
        "baseline": row["baseline"] or "",
        "ratio": joined(each(NOW, "ratio"), ratio),
        "wanted": f"{row['wanted']:g}" if row["wanted"] else "",
        **(comparison if compares else {}),
        "": " ".join(row["marks"]).upper(),
    }


def table(rows: list[dict], compares: bool) -> str:
    lines = [cells(row, compares) for row in rows]
    lines = [list(lines[0]), *(list(line.values()) for line in lines)]
    widths = [max(map(len, column)) for column in zip(*lines)]
    return "\n".join("  ".join(map(str.ljust, line, widths)).rstrip() for line in lines)


def exit_code(rows: list[dict], scale: float) -> int:
    found = {mark for row in rows for mark in row["marks"]}
    return 3 if FAILED in found else 1 if found and scale >= 1 else 0
