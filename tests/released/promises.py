#!/usr/bin/python3
"""What programs around Postrider may rely on, as lines of text, read from what a release says of itself.

tests/e2e/packaging/test_released.py holds today's programs against the lines of the latest release.
"""
import json
import re
from collections.abc import Iterator
from typing import Any

Json = dict[str, Any]


def members(schema: Json, whole: Json | None = None, at: str = "", within: tuple[str, ...] = (), typed: bool = False) -> Iterator[str]:
    """Each member that a JSON Schema names, and the words that it takes. typed: also its types and its default."""
    whole = whole or schema
    if typed:
        types = schema.get("type", [])
        yield from (f"{at} type {t}" for t in ([types] if isinstance(types, str) else types))
        if "default" in schema:
            yield f"{at} default {json.dumps(schema['default'])}"
    name = schema.get("$ref")
    if name:
        if name not in within:
            part: Any = whole
            for step in name.removeprefix("#/").split("/"):
                part = part[step]
            yield from members(part, whole, at, (*within, name), typed and not name.endswith("/substitution"))
        return
    yield from (f"{at} = {word}" for word in schema.get("enum", []))
    for key, value in schema.get("properties", {}).items():
        yield f"{at}.{key}"
        yield from members(value, whole, f"{at}.{key}", within, typed)
    for key in ("items", "additionalProperties"):
        if isinstance(schema.get(key), dict):
            yield from members(schema[key], whole, at + "[]", within, typed)
    for choice in (c for key in ("anyOf", "oneOf", "allOf") for c in schema.get(key, [])):
        yield from members(choice, whole, at, within, typed)


def settings(schema: Json) -> set[str]:
    return {"setting " + m for m in members(schema, typed=True)}


def options(command: str, text: str) -> set[str]:
    """Of the --help of a command."""
    names = [n for line in re.findall(r"^  (-.*?)(?:  |$)", text, re.M) for n in re.findall(r"--?[a-z][a-z-]*", line)]
    return {f"command {command}", *(f"command {command} {n}" for n in names)}


def routes(api: Json) -> set[str]:
    out: set[str] = set()
    for path, verbs in api["paths"].items():
        for verb, call in verbs.items():
            if not isinstance(call, dict):
                continue
            route = f"route {verb.upper()} {path}"
            bodies = {"takes": call.get("requestBody", {}), **{f"answers {code}": r for code, r in call.get("responses", {}).items()}}
            out.add(route)
            out |= {f"{route} ?{p.get('name', p.get('$ref'))}" for p in call.get("parameters", [])}
            for what, body in bodies.items():
                for media, content in body.get("content", {}).items():
                    out.add(f"{route} {what} {media}")
                    out |= {f"{route} {what} {m}" for m in members(content.get("schema", {}), api)}
    return out


def metrics(role: str, text: str) -> set[str]:
    """Names and labels; values and figures are free."""
    out: set[str] = set()
    for name, labels in re.findall(r"^([a-z_]+)(?:\{(.*)\})? ", text, re.M):
        out |= {f"metric {role} {name}", *(f"metric {role} {name} {label}" for label in re.findall(r'(\w+)="', labels))}
    return out


def events(fields: dict[str, list[str]]) -> set[str]:
    """As docs/tools/log_events.py --json prints them."""
    return {line for event, names in fields.items() for line in (f"event {event}", *(f"event {event} {n}" for n in names))}


def name(line: str) -> str:
    """What the changelog calls the setting, command, option, route, field, metric or event of a line."""
    kind, *words = line.split()
    if kind == "setting":
        return words[0].removeprefix(".")
    if kind == "command" and not words[-1].startswith("-"):
        return " ".join(words)
    return re.split(r"[.?]" if kind == "route" else "/", words[-1])[-1]
