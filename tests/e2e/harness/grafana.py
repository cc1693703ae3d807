"""The queries of the shipped Grafana dashboard, asked of a real Prometheus."""

import json
import pathlib
import urllib.parse
import urllib.request

from .box import ROOT
from .clock import machine_time

DASHBOARD = json.loads(pathlib.Path(ROOT, "deploy/grafana/postrider.json").read_text())
PANELS = [panel for panel in DASHBOARD["panels"] if panel["type"] != "row"]


def panel(title):
    (found,) = (p for p in PANELS if p["title"] == title)
    return found


class Grafana:
    """Its time range begins now. All variables are set to All."""

    def __init__(self, port):
        self.port, self.start = port, machine_time()

    def get(self, path, **query):
        url = f"http://127.0.0.1:{self.port}/api/v1/{path}?{urllib.parse.urlencode(query)}"
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=20) as answer:
            return json.load(answer)["data"]["result"]

    def query(self, expr):
        return self.get("query", query=expr)

    def seconds(self):
        return int(machine_time() - self.start) + 1

    def series(self, target, seconds, graph=False):
        """Rates are taken over so many seconds."""
        expr = target["expr"].replace("$__rate_interval", f"{seconds}s").replace("$__range", f"{seconds}s")
        for name in ("cluster", "namespace", "provider"):
            expr = expr.replace(f"${name}", ".*")
        if graph and not target.get("instant"):
            return self.get("query_range", query=expr, start=self.start, end=machine_time(), step=5)
        return [{**s, "values": [s["value"]]} for s in self.query(expr)]

    def empty_panels(self):
        def has_data(target):
            return any(value != "NaN" for s in self.series(target, 60, graph=True) for _, value in s["values"])

        return [p["title"] for p in PANELS if not all(map(has_data, p["targets"]))]

    def values(self, title, seconds=60):
        """The last value of each series of the panel's first query, by the values of its labels."""
        found = self.series(panel(title)["targets"][0], seconds)
        return {" ".join(s["metric"].values()): float(s["value"][1]) for s in found}

    def shown(self, title, seconds=60):
        """The value or text of a stat panel, and its colour."""
        (value,) = self.values(title, seconds).values()
        config = panel(title)["fieldConfig"]["defaults"]
        for mapping in config.get("mappings", []):
            if words := mapping["options"].get(f"{value:g}"):
                return words["text"], words["color"]
        steps = config.get("thresholds", {}).get("steps", [])
        return value, next((s["color"] for s in reversed(steps) if s["value"] is None or value >= s["value"]), None)
