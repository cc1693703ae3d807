"""HTTP to a role's admin socket (unix or TCP), and the text of its metrics."""
import http.client
import json
import re
import socket
from urllib.parse import urlencode

from . import barrier

TOKEN = "3f9c1b7e5a2d4c68b0e1f7a9d3c5b2e4"
TOKENS = [{"name": "tests", "role": "admin", "token": TOKEN}]


class _Unix(http.client.HTTPConnection):
    def __init__(self, path, timeout):
        super().__init__("localhost", timeout=timeout)
        self.path = path

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.path)


class ApiError(AssertionError):
    def __init__(self, status, body):
        super().__init__(f"HTTP {status}: {body[:500]!r}")
        self.status = status
        self.body = body


class Admin:
    """address: unix:/path or host:port. context: of TLS, for host:port."""

    def __init__(self, address, timeout=20, token=None, context=None):
        self.context = context
        self.address = address
        self.timeout = timeout
        self.token = token
        self.next_page = False

    def connection(self):
        if self.address.startswith("unix:"):
            return _Unix(self.address[5:], self.timeout)
        host, port = self.address.rsplit(":", 1)
        if self.context:
            return http.client.HTTPSConnection(host, int(port), timeout=self.timeout, context=self.context)
        return http.client.HTTPConnection(host, int(port), timeout=self.timeout)

    def request(self, method, path, body=None, headers=None):
        """Tests invent their tenants and campaigns, so it confirms a new name when it is asked to."""
        answer = self.request_once(method, path, body, headers)
        if answer[0] == 409 and b'"unknown_name"' in answer[1]:
            return self.request_once(method, path, json.dumps({**json.loads(body), "new_name": True}), headers)
        return answer

    def request_once(self, method, path, body=None, headers=None):
        c = self.connection()
        try:
            headers = dict(headers or {})
            if self.token and not self.address.startswith("unix:"):
                headers.setdefault("Authorization", "Bearer " + self.token)
            c.request(method, path, body, headers)
            r = c.getresponse()
            return r.status, r.read(), r.headers
        finally:
            c.close()

    def get(self, path, **query):
        batched = path.startswith(("/api/v1/log", "/api/v1/notes"))
        if batched and not query.get("cursor") and query.get("position", "") != self.next_page:  # once for all pages
            barrier.flush()
        query = {k: v for k, v in query.items() if v is not None}
        status, body, _ = self.request("GET", path + ("?" + urlencode(query) if query else ""))
        if status != 200:
            raise ApiError(status, body)
        answer = json.loads(body)
        self.next_page = answer["position"] if path == "/api/v1/log" and answer["more"] else False
        return answer

    def post(self, path, body):
        status, text, _ = self.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
        if status // 100 != 2:
            raise ApiError(status, text)
        return json.loads(text)

    def status_of(self, path):
        return self.request("GET", path)[0]

    def metrics(self):
        status, body, headers = self.request("GET", "/metrics")
        assert status == 200 and headers["Content-Type"].startswith("text/plain"), (status, headers["Content-Type"])
        return Metrics(body.decode())


class Metrics:
    _SAMPLE = re.compile(r"^([a-zA-Z_:][a-zA-Z0-9_:]*)(?:\{(.*)\})? (\S+)$")
    _LABEL = re.compile(r'([a-zA-Z_][a-zA-Z0-9_]*)="((?:[^"\\]|\\.)*)"')

    def __init__(self, text):
        self.text = text
        self.samples = []
        for line in text.splitlines():
            if line and not line.startswith("#"):
                m = self._SAMPLE.match(line)
                assert m, f"no sample: {line!r}"
                self.samples.append((m[1], dict(self._LABEL.findall(m[2] or "")), float(m[3])))

    def sum(self, name, **labels):
        """Sum of all series with that name and these labels; fails if there is none."""
        found = [v for n, ls, v in self.samples if n == name and all(ls.get(k) == w for k, w in labels.items())]
        assert found, f"no series {name}{labels}"
        return sum(found)

    def names(self):
        return {n for n, _, _ in self.samples}
