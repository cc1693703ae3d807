"""The Secrets of one namespace, on the API server of a harness.stateful_set.StatefulSet."""

import json

from .stateful_set import TOKEN, Handler


class SecretsHandler(Handler):
    def answer(self, status, value):
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        if "/secrets" not in self.path:
            return super().do_GET()
        stored, name = self.server.secrets, self.path.rpartition("/")[2]
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"] or 0)) or "null")
        if self.headers["Authorization"] != f"Bearer {TOKEN}":
            return self.answer(401, {"kind": "Status", "message": "Unauthorized"})
        if self.command == "POST":
            name = body["metadata"]["name"]
            assert name not in stored and self.headers["Content-Type"] == "application/json"
            stored[name] = body
        elif self.command == "PATCH":
            assert self.headers["Content-Type"] == "application/merge-patch+json"
            stored[name]["data"].update(body["data"])
        return self.answer(*((200, stored[name]) if name in stored else (404, {"kind": "Status"})))

    def do_POST(self):
        self.do_GET()

    def do_PATCH(self):
        self.do_GET()


def serve_secrets(stateful_set):
    """Returns the Secrets by name."""
    stateful_set.server.RequestHandlerClass = SecretsHandler
    stateful_set.server.secrets = {}
    return stateful_set.server.secrets
