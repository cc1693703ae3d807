"""What the table is made of."""
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from .servers import Postrider

USUAL, LARGE = "usual", "large"


@dataclass(frozen=True)
class Sizes:
    usual: int = 0
    large: int | None = None
    of: str = ""
    scales: bool = False  # a count, to which --scale applies

    def scaled(self, scaled: Callable[[int], int]) -> dict[str, int]:
        both = {USUAL: self.usual, LARGE: self.large}
        return {which: scaled(n) if self.scales else n for which, n in both.items() if n is not None}


class Stage:
    """A server in the state that rows need. fill(server, size) prepares it. With that or `each_size`, each size gets a
    new server. `options` go to the server's open(), where those that it does not name are settings."""

    def __init__(self, server=Postrider, fill=None, each_size=False, **options):
        self.server, self.fill, self.options = server, fill, options
        self.each_size = each_size or fill is not None


@dataclass(frozen=True)
class Row:
    name: str
    workload: Callable
    sizes: Sizes
    unit: str
    baseline: str = ""
    wanted: float | None = None
    after: str = ""  # a row that prepares the server for this one
    stage: Stage = field(default_factory=Stage)

    @property
    def baseline_name(self) -> str:
        return self.baseline.partition(":")[0]


def on(stage: Stage, *rows: Row) -> list[Row]:
    """These rows share a server, and run in this order."""
    return [replace(row, stage=stage) for row in rows]


def after_the_first(stage: Stage, first: Row, *rows: Row) -> list[Row]:
    """As on(), for rows that work on what the first one leaves behind."""
    return on(stage, first, *(replace(row, after=first.name) for row in rows))
