#!/usr/bin/python3
"""Writes the table of operations in reference/api.md from the OpenAPI document on standard input."""

import json
import sys
from typing import Any


def row(method: str, path: str, operation: dict[str, Any]) -> str:
    query = ", ".join(f"`{p['name']}`" for p in operation["parameters"] if p.get("in") == "query")
    schema = operation.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema", {})
    fields = ", ".join(f"`{name}`" for name in schema.get("properties", {}))
    access = [operation.get("x-role", "anyone"), *(word for word in ("tenant", "content") if operation[f"x-{word}"])]
    summary = operation["summary"] + (" (one node)" if operation["x-scope"] == "node" else "")
    request = f"`{method.upper()} {path.removeprefix('/api/v2/')}`"
    return f"|{request}<br>`{operation['operationId']}`|{summary}|{', '.join(access)}|{query or fields}|"


def main() -> None:
    print("|request and operation id|purpose|access|query parameters or body fields|\n|---|---|---|---|")
    for path, methods in json.load(sys.stdin)["paths"].items():
        for method, operation in methods.items():
            print(row(method, path, operation))


if __name__ == "__main__":
    main()
