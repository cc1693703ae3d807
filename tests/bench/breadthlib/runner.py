"""Chooses the rows, and runs each on its stage."""
import collections
import contextlib
import fnmatch
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from .measure import Cost, Mta, Setup
from .row import Row, Stage
from .servers import Postfix, Postrider

NOW, BEFORE = "now", "before"

Step = tuple[Row, str, int]  # a row, USUAL or LARGE, and that size


def matching(rows: list[Row], pattern: str) -> set[str]:
    return {row.name for row in rows if fnmatch.fnmatchcase(row.name, pattern)}


def with_needs(rows: list[Row], names: set[str], baselines: bool) -> list[Row]:
    if baselines:
        names = names | {row.baseline_name for row in rows if row.name in names}
    names = names | {row.after for row in rows if row.name in names}
    return [row for row in rows if row.name in names]


def turns(rows: list[Row], setup: Setup) -> Iterator[tuple[Stage, list[Step]]]:
    """The steps that one server does."""
    by_server = collections.defaultdict(list)
    for row in rows:
        for which, size in row.sizes.scaled(setup.scaled).items():
            by_server[row.stage, row.stage.each_size and which].append((row, which, size))
    return ((stage, steps) for (stage, _), steps in by_server.items())


class Runner:
    """`costs` has those of all repetitions, and `failures` the first cause, both by build, row and size."""

    def __init__(self, setup: Setup, builds: dict[str, Path], profiles: Path | None) -> None:
        self.setup, self.builds, self.profiles = setup, builds, profiles
        self.costs: dict[tuple[str, str, str], list[Cost]] = collections.defaultdict(list)
        self.failures: dict[tuple[str, str, str], str] = {}

    def run(self, rows: list[Row], repetitions: int) -> None:
        """The builds take turns on each stage, so that they meet the same machine in the same minutes."""
        for stage, steps in turns(rows, self.setup):
            for _ in range(repetitions):
                if stage.server is Postfix:
                    self.take_turn(Postfix(self.setup), NOW, stage, steps)
                else:
                    for build, programs in self.builds.items():
                        self.take_turn(Postrider(self.setup, programs), build, stage, steps)

    def take_turn(self, server: Mta, build: str, stage: Stage, steps: list[Step]) -> None:
        with contextlib.closing(server), self.charging(build, steps):
            server.open(**stage.options)
            if stage.fill:
                stage.fill(server, steps[0][2])
            if stage.each_size:
                server.measure_idle(1)
            for step in steps:
                with self.charging(build, [step]):
                    self.measure(server, build, *step)

    def measure(self, server: Mta, build: str, row: Row, which: str, size: int) -> None:
        name, began = f"{row.name}.{which}.{build}", time.monotonic()
        server.profile = self.profiles and self.profiles / f"{name}.data"
        cost = row.workload(server, size)
        self.costs[build, row.name, which].append(cost)
        took = time.monotonic() - began
        print(f"{name}: {cost.seconds * 1000:.4g} ms for each {row.unit}, measured in {took:.1f} s", file=sys.stderr)

    @contextlib.contextmanager
    def charging(self, build: str, steps: list[Step]) -> Iterator[None]:
        """A failure costs only these steps, and the run goes on."""
        try:
            yield
        except Exception as failure:
            why = f"{type(failure).__name__}: {failure}"
            for row, which, _ in steps:
                self.failures.setdefault((build, row.name, which), why)
            print(f"{', '.join(f'{row.name}.{which}.{build}' for row, which, _ in steps)}: {why}", file=sys.stderr)
