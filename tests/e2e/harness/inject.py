"""A client of the HTTP injection API."""
import http.client
import json
import os

from .cli import Cli


def new_token(box, name, tenant="default", senders=""):
    path = os.path.join(box.dir, "tokens")
    secret = Cli(box).ok("token", "new", "--file", path, name, tenant, config=False).strip()
    with open(path, encoding="ascii") as f:
        lines = f.read().splitlines()
    assert secret not in "".join(lines)
    if senders:
        lines[-1] += " " + senders
        with open(path, "w", encoding="ascii") as f:
            f.write("\n".join(lines) + "\n")
    return secret


class Api:
    def __init__(self, port, token, context=None):
        self.port, self.token, self.context = port, token, context

    def post(self, body, kind="application/json", query="", **headers):
        """Status, answer, headers."""
        c = (http.client.HTTPSConnection("127.0.0.1", self.port, timeout=60, context=self.context) if self.context
             else http.client.HTTPConnection("127.0.0.1", self.port, timeout=60))
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        h = {"Content-Type": kind, **{k.replace("_", "-"): v for k, v in headers.items()}}
        if self.token:
            h.setdefault("Authorization", "Bearer " + self.token)
        try:
            c.request("POST", "/api/v1/messages" + query, data, h)
            r = c.getresponse()
            return r.status, json.loads(r.read()), r.headers
        finally:
            c.close()

    def stream(self, lines, **headers):
        """A mailing in lines. Those that are bytes go as they are."""
        body = b"\n".join(line if isinstance(line, bytes) else json.dumps(line).encode() for line in lines)
        return self.post(body, kind="application/x-ndjson", **headers)

    def ok(self, body, **kw):
        status, answer, _ = self.post(body, **kw)
        assert status == 200, answer
        return answer


def simple(to, **more):
    return {"from": "Shop <shop@src.example>", "to": to, "subject": "Hello", "text": "Hi", **more}
