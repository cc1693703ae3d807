"""A daemon's log: lines `TIME LEVEL PROGRAM EVENT key=value ...` as records."""
import json
import re

from . import barrier
from .wait import wait_until

_PAIR = re.compile(r'([A-Za-z0-9_.]+)=("(?:[^"\\]|\\.)*"|\S*)')


def parse(line):
    """The record of a line, or None for what is no log line (sanitizer reports, messages of libraries)."""
    words = line.rstrip("\n").split(" ", 4)
    if len(words) < 4 or not re.match(r"\d{4}-\d\d-\d\dT", words[0]):
        return None
    record = {"time": words[0], "level": words[1], "program": words[2], "event": words[3]}
    for key, value in _PAIR.findall(words[4] if len(words) > 4 else ""):
        record[key] = json.loads(value) if value.startswith('"') else value
    return record


class Log:
    def __init__(self, path):
        self.path = path

    def text(self):
        barrier.flush()
        return self.written()

    def written(self):
        """Without the lines that a daemon still has."""
        try:
            with open(self.path, encoding="utf-8", errors="replace") as f:
                return f.read()
        except FileNotFoundError:
            return ""

    def records(self, *words):
        """Of the lines that contain the words: parsing a whole log in each round of a wait would take the daemons' processor time."""
        lines = self.text().splitlines()
        for word in words:
            lines = [line for line in lines if word in line]
        return [r for line in lines if (r := parse(line))]

    def events(self, event=None, **fields):
        """Records of that event whose fields have these values (compared as text)."""
        unquoted = [v for v in map(str, fields.values()) if re.fullmatch(r"[\w.@-]+", v, re.ASCII)]
        return [r for r in self.records(event or "", *unquoted) if (event is None or r["event"] == event)
                and all(r.get(k) == str(v) for k, v in fields.items())]

    def wait(self, event, n=1, timeout=30, **fields):
        """The same, but waits until there are n of them, for what has yet to happen."""
        wait_until(lambda: self.written().count(event) >= n and len(self.events(event, **fields)) >= n, timeout,
                   lambda: f"{n} x {event} {fields} in the log:\n{self.tail(10)}")
        return self.events(event, **fields)

    def tail(self, n=60):
        return "\n".join(self.written().splitlines()[-n:])
