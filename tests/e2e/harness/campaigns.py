"""`postrider campaign send`, with files in the folder of a box."""

import json
import subprocess
from collections import Counter
from pathlib import Path

from .box import program, sanitizer_env
from .cli import Cli


class Campaign:
    def __init__(self, box, name, sender="Shop <news@src.example>"):
        self.box, self.name, self.sender, self.cli = box, name, sender, Cli(box)
        self.list, self.letter = Path(box.dir, f"{name}.csv"), Path(box.dir, f"{name}.html")
        self.letter.write_text("<p>Hello</p>")

    def people(self, n):
        return [f"{self.name}.{i}@dest.example" for i in range(n)]

    def save(self, addresses):
        self.list.write_text("".join(f"{line}\n" for line in ["email", *addresses]))

    def words(self, *more):
        options = ["--from", self.sender, "--subject", "News", *more]
        return ["campaign", "send", self.name, self.list, self.letter, *options]

    def run(self, *more, **how):
        return self.cli.run(*self.words(*more), **how)

    def start(self, *more, **how):
        argv = [program("postrider"), "-c", self.box.config_path, *self.words(*more)]
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL, **how}
        return subprocess.Popen(argv, env=sanitizer_env(self.box.dir, "postrider"), **streams)

    def send(self, *more, code=0, **how):
        """Returns the counts that are not zero."""
        r = self.run("-o", "json", *more, **how)
        assert r.returncode == code, r.stderr
        return {name: n for name, n in json.loads(r.stdout).items() if n and isinstance(n, int) and name != "suspended"}

    def copies(self):
        """By address, once the queue is empty."""
        self.box.queue_empty(90)
        return Counter(to.lower() for t in self.box.sink.all() for to in t.rcpts if to.lower().startswith(self.name))
