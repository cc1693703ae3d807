"""Records the metrics of real daemons while the test's clock advances, and replays them to the shipped alerts."""

import collections
import re
import time

from . import clock
from .alerts import METRICS, ask

STEP = 30  # seconds between scrapes
TREND = 4  # the last steps, whose growth goes on after the end
COMMITS = "postrider_raft_commit_duration_seconds_bucket"  # a commit may span a skip of the clock
DISK_BYTES = 50 << 30
GROWS = re.compile(r"_(total|bucket|count|sum|age_seconds|due_seconds)$")


class Recording:
    """targets() gives what service discovery lists now: an Admin for each name of an instance. The clock skips
    at most `skip` seconds at a time."""

    def __init__(self, targets, skip):
        self.targets, self.skip, self.steps = targets, skip, 0
        self.series = collections.defaultdict(dict)  # (name, labels) -> step -> value

    def scrape(self):
        for instance, admin in self.targets().items():
            try:
                samples = [*with_own_disk(admin.metrics().samples), ("up", {}, 1)]
            except OSError:
                samples = [("up", {}, 0)]
            for name, labels, value in samples:
                if name in METRICS and name != COMMITS:
                    written = "".join(f',{k}="{v}"' for k, v in labels.items())
                    self.series[name, f'job="postrider",instance="{instance}"{written}'][self.steps] = value
        self.steps += 1

    def run(self, minutes, each_step=lambda: None):
        for _ in range(round(minutes * 60 / STEP)):
            end = time.monotonic() + STEP
            each_step()
            clock.advance(end - time.monotonic(), self.skip)
            self.scrape()

    def written(self, cluster, steps):
        for (name, labels), values in self.series.items():
            words = [
                f"{values[i]:f}" if i in values else "stale" if i - 1 in values else "_" for i in range(self.steps)
            ]
            last = self.steps - 1
            if last in values:
                growth = max(0, values[last] - values.get(last - TREND, values[last])) / TREND
                words[last] += f"+{growth if GROWS.search(name) else 0:f}x{max(0, steps - last)}"
            yield {"series": f'{name}{{cluster="{cluster}",{labels}}}', "values": " ".join(words)}


def with_own_disk(samples):
    """Other tests fill and empty the machine's disk."""
    used = sum(v for name, labels, v in samples if name == "postrider_storage_bytes" and labels["kind"] != "free")
    for name, labels, value in samples:
        free = name == "postrider_storage_bytes" and labels["kind"] == "free"
        yield name, labels, DISK_BYTES - used if free else value


def first_firings(folder, minutes, every="1m", **recordings):
    """For each cluster, the minute in which each alert first fires. Beyond its end, a recording goes on as it ended."""
    series = [s for cluster, r in recordings.items() for s in r.written(cluster, minutes * 60 // STEP)]
    firing = 'timestamp(count by (cluster, alertname) (ALERTS{alertstate="firing"}))'
    said = ask(folder, series, f"min_over_time({firing}[{minutes}m:1m])", f"{STEP}s", every, minutes)
    found = {cluster: {} for cluster in recordings}
    for alert, cluster, seconds in re.findall(r'alertname="Postrider(\w+)"(?:, cluster="(\w+)")?\} ([\d.E+]+)', said):
        found[cluster][alert] = float(seconds) / 60
    assert any(found.values()) or not said, said
    return found
