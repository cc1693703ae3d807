"""Issues credentials that expire: an OAuth 2.0 server with introspection, Amazon's STS, and a container's agent."""

import http.server
import json
import secrets
import threading
import time
import urllib.parse

from .bucket import xml
from .ports import free_port


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()))
        name = self.path[1:]
        fault = name != "introspect" and self.server.fault
        status, answer = fault or getattr(self.server, name)(form, self.headers)
        body = (answer if isinstance(answer, str) else json.dumps(answer)).encode()
        self.server.asked.append(time.monotonic())
        self.send_response(status)
        if fault and self.server.retry_after:
            self.send_header("Retry-After", self.server.retry_after)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST

    def log_message(self, *_):
        pass


class Issuer(http.server.ThreadingHTTPServer):
    user, role = "news@src.example", "arn:aws:iam::111122223333:role/backups"

    def __init__(self, lifetime=60):
        super().__init__(("127.0.0.1", free_port()), Handler)
        self.url, self.lifetime, self.token_bytes = f"http://127.0.0.1:{self.server_port}", lifetime, 30
        self.secret, self.refresh_tokens = "s3cret+&=~", ["first-refresh-token"]
        self.expiry, self.fault, self.retry_after, self.asked = {}, None, None, []
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def close(self):
        self.shutdown()
        self.server_close()

    def issue(self):
        token = secrets.token_urlsafe(self.token_bytes)
        self.expiry[token] = time.time() + self.lifetime
        return token

    def is_valid(self, token):
        return self.expiry.get(token, 0) > time.time()

    def token(self, form, _):
        if (form["client_id"], form["client_secret"], form["scope"]) != ("mailer", self.secret, "smtp offline"):
            return 401, {"error": "invalid_client", "error_description": "wrong: " + form["client_secret"]}
        answer = {"token_type": "Bearer", "expires_in": self.lifetime}
        if form["grant_type"] != "client_credentials":
            if form["grant_type"] != "refresh_token" or form["refresh_token"] not in self.refresh_tokens:
                return 400, {"error": "invalid_grant"}
            answer["refresh_token"] = secrets.token_urlsafe()
            self.refresh_tokens.append(answer["refresh_token"])
        return 200, answer | {"access_token": self.issue()}

    def introspect(self, form, _):
        return 200, {"active": self.is_valid(form["token"]), "email": self.user}

    def keys(self, name_of_token):
        token = self.issue()
        until = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(self.expiry[token]))
        return {"AccessKeyId": "RIGHT", "SecretAccessKey": "a/b+c", name_of_token: token, "Expiration": until}

    def sts(self, form, _):
        asked = form["Action"], form["RoleArn"], form["WebIdentityToken"]
        if asked != ("AssumeRoleWithWebIdentity", self.role, self.secret):
            return 400, xml(ErrorResponse=xml(Error=xml(Code="InvalidIdentityToken", Message=asked[2])))
        result = xml(AssumeRoleWithWebIdentityResult=xml(Credentials=xml(**self.keys("SessionToken"))))
        return 200, xml(AssumeRoleWithWebIdentityResponse=result)

    def agent(self, _, headers):
        return (200, self.keys("Token")) if headers["Authorization"] == self.secret else (400, {})
