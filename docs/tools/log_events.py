#!/usr/bin/python3
"""log_events.py [--json]: writes log-events.md (or JSON) to standard output: every event that the programs log, from their source."""
import argparse
import json
import os
import re
from collections.abc import Iterator

ROOT = os.path.normpath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
PROGRAMS = {"ingress": "Ingress", "scheduler": "Scheduler", "deliverer": "Deliverer", "common": "All daemons", "deploy": "`postrider run` and commands"}
LEVELS = ["error", "warn", "info", "debug"]
CALL = re.compile(r"\bpr_(error|warn|info|debug|log_at)\(")
STRING = re.compile(r'"((?:[^"\\]|\\.)*)"')
FIELD = re.compile(r'\bPR_(?:S|SL|SL_IF|U|I)\(\s*"(\w+)"')


def sources() -> Iterator[tuple[str, str]]:
    for top in PROGRAMS:
        for folder, dirs, files in os.walk(os.path.join(ROOT, top)):
            dirs.sort()
            for name in sorted(files):
                if name.endswith((".c", ".h")):
                    path = os.path.join(folder, name)
                    with open(path, encoding="utf-8") as f:
                        yield top, f.read()


def arguments(text: str, start: int) -> list[str]:
    """The arguments of the call whose parenthesis opens before `start`."""
    depth, begin, out, at = 0, start, [], start
    while at < len(text):
        c = text[at]
        if c == '"':
            at = STRING.match(text, at).end()  # type: ignore[union-attr]
            continue
        if c in "([{":
            depth += 1
        elif c in ")]}":
            if depth == 0:
                return [*out, text[begin:at]]
            depth -= 1
        elif c == "," and depth == 0:
            out.append(text[begin:at])
            begin = at + 1
        at += 1
    return out


def events() -> dict[tuple[str, str], dict[str, list[str]]]:
    """(program, event) -> its levels and fields, in the order in which the source has them."""
    texts = list(sources())
    names = {m[1]: m[2] for _, t in texts for m in re.finditer(r'^#define (EV_\w+) "(\w+)"', t, re.M)}
    found: dict[tuple[str, str], dict[str, list[str]]] = {}
    for top, text in texts:
        for call in CALL.finditer(text):
            args = arguments(text, call.end())
            levels = [call[1]]
            if call[1] == "log_at":
                levels = [x.lower() for x in re.findall(r"PR_LOG_([A-Z]+)", args.pop(1))] if len(args) > 2 else []
            which = STRING.findall(args[1]) + [names[n] for n in re.findall(r"\bEV_\w+", args[1]) if n in names] if len(args) > 1 else []
            for event in which:
                if not re.fullmatch(r"[a-z][a-z0-9_]*", event):
                    continue
                entry = found.setdefault((top, event), {"levels": [], "fields": []})
                entry["levels"] += [x for x in levels if x not in entry["levels"]]
                fields = [f for a in args[2:] for f in FIELD.findall(a)]
                entry["fields"] += [f for f in dict.fromkeys(fields) if f not in entry["fields"]]
    return found


def page(found: dict[tuple[str, str], dict[str, list[str]]]) -> str:
    out = ["# Log events", "",
           "Every log line is `event key=value ...`, or one JSON object with `log.format: json`. Event and field names stay the same from one",
           "version to the next, and new ones may be added. Fields without a value are omitted. The [glossary](glossary.md) explains names",
           "such as `silence` and `lane`. See also [message tracking](../operate/finding.md) and the [runbooks](../runbooks.md).", ""]
    for top, title in PROGRAMS.items():
        rows = sorted((event, e) for (t, event), e in found.items() if t == top)
        if rows:
            out += [f"## {title}", ""]
        by_level: dict[tuple[int, ...], dict[str, list[str]]] = {}
        for event, e in rows:
            by_fields = by_level.setdefault(tuple(sorted(map(LEVELS.index, e["levels"]))), {})
            by_fields.setdefault(", ".join(f"`{f}`" for f in e["fields"]) or "–", []).append(f"`{event}`")
        for levels, by_fields in sorted(by_level.items()):
            out += [f"| level {' or '.join(LEVELS[i] for i in levels)} | fields |", "|---|---|"]
            out += [*(f"| {', '.join(names)} | {fields} |" for fields, names in by_fields.items()), ""]
    return "\n".join(out)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", action="store_true", help="an object: program/event -> fields")
    found = events()
    if parser.parse_args().json:
        print(json.dumps({f"{t}/{e}": x["fields"] for (t, e), x in sorted(found.items())}, indent=1))
    else:
        print(page(found), end="")


if __name__ == "__main__":
    main()
