"""Runs the shipped alerts on the metrics of real daemons."""

import json
import pathlib
import re
import subprocess

from .box import ROOT
from .wait import holds

RULES = f"{ROOT}/deploy/prometheus/postrider.rules.yaml"
MINUTES = 40


def alerts(folder, daemons):
    """Those that fire if nothing changes, and waiting mail grows older."""
    used, series = set(re.findall(r"\w+", pathlib.Path(RULES).read_text())), []
    for instance, admin in enumerate(daemons):
        for name, labels, value in admin.metrics().samples:
            written = "".join(f',{k}="{v}"' for k, v in labels.items())
            step = 60 if name.endswith("_age_seconds") and value > 0 else 0
            if name in used:
                series.append(
                    {"series": f'{name}{{instance="{instance}"{written}}}', "values": f"{value:f}+{step}x{MINUTES}"}
                )
    question = {"expr": 'ALERTS{alertstate="firing"}', "eval_time": f"{MINUTES}m", "exp_samples": []}
    test = {"interval": "1m", "input_series": series, "promql_expr_test": [question]}
    path = pathlib.Path(folder, "alerts.json")
    path.write_text(json.dumps({"rule_files": [RULES], "evaluation_interval": "5m", "tests": [test]}))
    r = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True, timeout=100, check=False)
    firing = set(re.findall(r"alertname=\W+Postrider(\w+)", r.stdout + r.stderr))
    assert firing or r.returncode == 0, r.stdout + r.stderr
    return firing


def alerts_settle_on(expected, folder, daemons):
    """An alert needs minutes to fire, so what passes after a start, such as an election, is none."""

    @holds
    def only_those_last():
        firing = alerts(folder, daemons)
        assert firing == expected, firing
