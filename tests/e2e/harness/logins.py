"""An OAuth provider, and password hashes."""

import json
import os
import urllib.parse
from http.server import BaseHTTPRequestHandler

from .users import add, b64

ALICE, SECRET = "alice@src.example", "seven dwarfs"
TOKENS = {
    "good-token": {"active": True, "username": ALICE, "scope": "smtp mail"},
    "other-scope": {"active": True, "username": ALICE, "scope": "x"},
    "for-us": {"active": True, "username": ALICE, "scope": "smtp", "aud": ["account", "postrider"]},
    "for-others": {"active": True, "username": ALICE, "scope": "smtp", "aud": "wiki"},
    "old": {"active": True, "username": ALICE, "scope": "smtp", "exp": 1},
    "revoked": {"active": False},
}


class Provider(BaseHTTPRequestHandler):
    """The endpoint for token introspection (RFC 7662)."""

    def do_POST(self):
        form = urllib.parse.parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        known = self.headers.get("Authorization") == "Basic " + b64("postrider:client-secret")
        body = json.dumps(TOKENS.get(form["token"][0], {"active": False})).encode()
        self.send_response(200 if known else 401)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *args):
        pass


def hashed(b, password):
    """As `postrider passwd` writes it."""
    path = os.path.join(b.dir, "hash")
    add(b, path, "x", password)
    with open(path, encoding="utf-8") as f:
        return f.read().split(":")[1]
