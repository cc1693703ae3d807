#!/usr/bin/python3
"""Writes the table of operations in reference/api.md from the OpenAPI document on standard input."""

import json
import sys
from typing import Any


def listed(names: list[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def inputs(operation: dict[str, Any]) -> list[str]:
    schema = operation.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema", {})
    return [p["name"] for p in operation["parameters"] if p.get("in") == "query"] or list(schema.get("properties", {}))


def shortest(names: list[str], earlier: dict[str, list[str]]) -> str:
    """The names, or how they differ from those of an earlier operation on the same objects."""
    texts = [listed(names)]
    for operation, known in earlier.items():
        more, fewer = [n for n in names if n not in known], [n for n in known if n not in names]
        changes = [f"{word} {listed(part)}" for word, part in (("with", more), ("without", fewer)) if part]
        texts.append("; ".join([f"as `{operation}`", *changes]))
    return min(texts, key=lambda text: 0 if len(names) < 8 else len(text.split()))


def row(method: str, path: str, operation: dict[str, Any], fields: str) -> str:
    access = [operation.get("x-role", "anyone"), *(word for word in ("tenant", "content") if operation[f"x-{word}"])]
    summary = operation["summary"] + (" (one node)" if operation["x-scope"] == "node" else "")
    request = f"`{method.upper()} {path.removeprefix('/api/v2/')}`"
    return f"|{request}<br>`{operation['operationId']}`|{summary}|{', '.join(access)}|{fields}|"


def main() -> None:
    print("|request and operation id|purpose|access|query parameters or body fields|\n|---|---|---|---|")
    in_full: dict[str, dict[str, list[str]]] = {}
    for path, methods in json.load(sys.stdin)["paths"].items():
        earlier = in_full.setdefault(path.removeprefix("/api/v2/").split("/")[0], {})
        for method, operation in methods.items():
            names = inputs(operation)
            fields = shortest(names, earlier)
            if fields == listed(names):
                earlier[operation["operationId"]] = names
            print(row(method, path, operation, fields))


if __name__ == "__main__":
    main()
