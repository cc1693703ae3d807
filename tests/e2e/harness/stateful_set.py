"""As much of a Kubernetes API server as a scheduler talks to: the scale of one StatefulSet, for one token."""

import json
import os
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from . import tls

TOKEN = "token-of-the-service-account"


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *args):
        pass

    def do_GET(self):
        owner = self.server.owner
        status = 401 if self.headers["Authorization"] != f"Bearer {TOKEN}" else 200 if self.path == owner.path else 403
        body = json.dumps({"kind": "Scale", "spec": {"replicas": owner.replicas} if owner.replicas else {}}).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class StatefulSet:
    """`account` is the directory of the service account's files."""

    def __init__(self, directory, namespace, name):
        self.path, self.replicas = f"/apis/apps/v1/namespaces/{namespace}/statefulsets/{name}/scale", 0
        self.account = os.path.join(directory, "account")
        os.makedirs(self.account)
        certificate, key = tls.make(directory, "localhost")
        os.link(certificate, f"{self.account}/ca.crt")
        with open(f"{self.account}/token", "w", encoding="ascii") as f:
            f.write(TOKEN)
        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        context = tls.server_context(certificate, key)
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True, do_handshake_on_connect=False)
        self.server.owner = self
        self.host = f"localhost:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def close(self):
        self.server.shutdown()
        self.server.server_close()
