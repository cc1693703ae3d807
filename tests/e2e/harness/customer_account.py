"""A service that accounts for every submission, and a customer of it who sends by every route."""

import base64
import json
from urllib.parse import urlencode

from .box import merge
from .hosted import Hosted
from .inject import Api
from .smtp import mail
from .wait import wait_until

ROUTES = ("smtp", "json", "batch", "mime", "stream", "mailgun", "sendgrid")
SETTINGS = {
    "queue": {"shards": 2, "retry": ["1h"]},
    "events": {"subjects": True},
    "statistics": {"enabled": True},
    "suppression": {"at_injection": "refuse"},
    "ingress": {"transactional_reserve": "10%"},
    "customers": {"self_service": True, "hide_client": True},
}


def start(box, more=None):
    service = Hosted(box)
    listener = {"name": "main", "address": f"127.0.0.1:{box.listen_port}", "auth": "optional", "auth_in_clear": True}
    box.start(config=service.config(merge(merge(SETTINGS, {"ingress": {"listeners": [listener]}}), more)))
    return service


class Account:
    def __init__(self, service, name, **plan):
        self.service, self.box, self.name, self.domain = service, service.box, name, f"{name}.example"
        credentials = [{"classes": ["normal", "bulk"]}, {"label": "codes", "class": "transactional"}]
        credentials.append({"label": "support", "may_send": False})
        made = service.api.add_tenant(name, credentials=credentials, **plan)
        self.secret, self.codes, self.support = (c["secret"] for c in made["credentials"])
        service.api.verified_domain(name, self.domain)

    def call(self, method, path, body=None, secret=None, **query):
        headers = {"Authorization": f"Bearer {secret or self.secret}", "Content-Type": "application/json"}
        target = f"/api/v2/{path}?{urlencode(query)}"
        status, text, _ = self.box.admin().request(method, target, body and json.dumps(body), headers)
        assert status < 300, text
        return json.loads(text or "null")

    def find(self, recipient, **query):
        return self.call("GET", "mail", secret=self.support, recipient=recipient, **query)

    def shows(self, recipient, *outcomes):
        """Waits until the search has exactly these, newest first, and returns its rows."""

        def rows():
            found = self.find(recipient)["mail"]
            assert tuple(m["outcome"] for m in found) == outcomes, found
            return found

        return wait_until(rows, 40, recipient, poll=0.1)

    def billed(self):
        return self.call("GET", "usage")["usage"][0]["accepted"]

    def send(self, route, to, subject="Hello", urgent=False, domain=None, key=None):
        """Returns "ok", "later" or "never". self.answer has the rest."""
        secret, domain = self.codes if urgent else self.secret, domain or self.domain
        sender = f"app@{domain}"
        if route == "smtp":
            self.answer = self._by_smtp(secret, sender, to, subject)
            return {2: "ok", 4: "later", 5: "never"}[self.answer.code // 100]
        api, headers = Api(self.service.port, secret), {"Idempotency_Key": key} if key else {}
        head, each = {"from": sender, "subject": subject, "text": "Hi"}, [{"to": one} for one in to]
        if route in ("json", "batch"):
            said = api.post({**head, **({"to": to} if route == "json" else {"recipients": each})}, **headers)
        elif route == "stream":
            said = api.stream([head, *each], **headers)
        elif route == "mime":
            query = "?" + urlencode({"from": sender, "to": to}, doseq=True)
            said = api.post(mail(subject, sender=sender), "message/rfc822", query, **headers)
        elif route == "mailgun":
            form = {**head, "to": to, "recipient-variables": json.dumps({one: {} for one in to})}
            headers["Content_Type"] = "application/x-www-form-urlencoded"
            said = self.service.request("POST", f"/v3/{domain}/messages", urlencode(form, True), secret, **headers)
        else:
            body = {"from": {"email": sender}, "subject": subject, "content": [{"type": "text/plain", "value": "Hi"}]}
            body["personalizations"] = [{"to": [{"email": one}]} for one in to]
            said = self.service.request("POST", "/v3/mail/send", json.dumps(body), secret, **headers)
        self.status, self.answer, _ = said
        return "ok" if self.status < 300 else "later" if self.status in (409, 429, 503) else "never"

    def _by_smtp(self, secret, sender, to, subject):
        with self.box.smtp() as s:
            reply = s.cmd("AUTH PLAIN " + base64.b64encode(f"\0{self.name}\0{secret}".encode()).decode())
            if reply.code != 235 or (reply := s.cmd(f"MAIL FROM:<{sender}>")).code != 250:
                return reply
            best = min((s.cmd(f"RCPT TO:<{one}>") for one in to), key=lambda r: r.code)
            if best.code != 250 or (best := s.cmd("DATA")).code != 354:
                return best
            return s.cmd(mail(subject, sender=sender).decode() + ".")
