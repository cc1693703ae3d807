"""Runs the shipped alerts on the metrics of real daemons."""

import json
import pathlib
import re
import subprocess

from .box import ROOT
from .wait import holds

RULES = f"{ROOT}/deploy/prometheus/postrider.rules.yaml"
METRICS = set(re.findall(r"\w+", pathlib.Path(RULES).read_text()))
MINUTES = 40


def ask(folder, series, expr, interval, evaluation_interval, minutes):
    """What promtool prints about the result of expr after that time; nothing if the result is empty."""
    question = {"expr": expr, "eval_time": f"{minutes}m", "exp_samples": []}
    test = {"interval": interval, "input_series": series, "promql_expr_test": [question]}
    path = pathlib.Path(folder, "alerts.json")
    path.write_text(json.dumps({"rule_files": [RULES], "evaluation_interval": evaluation_interval, "tests": [test]}))
    r = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True, timeout=400, check=False)
    return "" if r.returncode == 0 else (r.stdout + r.stderr).replace("\\", "")


def alerts(folder, daemons):
    """Those that fire if nothing changes, and waiting mail grows older."""
    series = []
    for instance, admin in enumerate(daemons):
        for name, labels, value in admin.metrics().samples:
            written = "".join(f',{k}="{v}"' for k, v in labels.items())
            step = 60 if name.endswith("_age_seconds") and value > 0 else 0
            if name in METRICS:
                series.append(
                    {"series": f'{name}{{instance="{instance}"{written}}}', "values": f"{value:f}+{step}x{MINUTES}"}
                )
    said = ask(folder, series, 'ALERTS{alertstate="firing"}', "1m", "5m", MINUTES)
    firing = set(re.findall(r'alertname="Postrider(\w+)', said))
    assert firing or not said, said
    return firing


def alerts_settle_on(expected, folder, daemons):
    """An alert needs minutes to fire, so what passes after a start, such as an election, is none."""

    @holds
    def only_those_last():
        firing = alerts(folder, daemons)
        assert firing == expected, firing
