"""Tables that the directory tests ask."""
import json
import os

import yaml

from .box import Plain
from .cli import Cli


class Tables:
    """`postrider table` with these tables."""

    def __init__(self, directory, tables):
        path = os.path.join(directory, "tables.yaml")
        with open(path, "w", encoding="utf-8") as f:
            config = {"hostname": "mx.example.com", "tables": tables}
            yaml.dump(config, f, Dumper=Plain, allow_unicode=True)
        self.box = type("Here", (), {"dir": str(directory), "config_path": path})

    def run(self, *words, **kw):
        return Cli(self.box).run(*words, **kw)

    def get(self, name, key):
        """The value; None: not found; a failure is an error."""
        answer = json.loads(self.run("table", "query", name, key, "-o", "json").stdout)
        assert answer["status"] != "failed", answer
        return answer["value"]

    def fails(self, name, key):
        r = self.run("table", "query", name, key)
        assert r.returncode == 5, r.stdout + r.stderr
        return r.stderr
