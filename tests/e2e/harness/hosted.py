"""A tenant whose application was written for Mailgun or SendGrid."""

import base64
import email
import email.policy
import http.client
import json
import subprocess
from urllib.parse import urlencode, urlsplit

import dkim

from .box import MX, merge
from .customers import Customers
from .feedback import CLICK, SECRET, complaint, web
from .ports import free_port

DOMAIN, FBL = "shop.example", "fbl@loops.example"
SENDER = f"news@{DOMAIN}"
REFUSALS = {
    "gone": "550 5.1.1 no such user",
    "blocked": "554 5.7.1 this message looks like spam",
    "later": "450 4.2.1 try again",
}


def parsed(transaction):
    return email.message_from_bytes(transaction.content, policy=email.policy.default)


def body_of(message, kind="plain"):
    return message.get_body((kind,)).get_content().replace("\r\n", "\n").rstrip("\n")


def multipart(fields, boundary="b1"):
    """fields: (name, value), or (name, value, file name, type)."""
    body = b""
    for name, value, *file in fields:
        more = f'; filename="{file[0]}"\r\nContent-Type: {file[1]}' if file else ""
        body += f'--{boundary}\r\nContent-Disposition: form-data; name="{name}"{more}\r\n\r\n'.encode()
        body += (value if isinstance(value, bytes) else value.encode()) + b"\r\n"
    return body + f"--{boundary}--\r\n".encode(), f"multipart/form-data; boundary={boundary}"


class Hosted:
    def __init__(self, box):
        self.box, self.port, self.web, self.api = box, free_port(), free_port(), Customers(box)
        self.secret = self.record = None
        box.sink.rules["rcpt"] = lambda session, to: REFUSALS.get(to.split(".")[0])
        box.dns.mx(DOMAIN, (10, "mx.dest.example", MX))

    def config(self, more=None):
        ours = {
            "ingress": {"dialects": ["mailgun", "sendgrid"], "http": {"address": f"127.0.0.1:{self.port}"}},
            "events": {"enabled": True},
            "suppression": {"enabled": True},
            "customers": {"webhooks": {"allowed_networks": ["127.0.0.1/32"], "retry_max": "200ms"}},
            "feedback": {
                "keys": [{"secret": SECRET}],
                "complaint_addresses": [FBL],
                "unsubscribe": {"url": "https://u.ours.example/leave", "address": f"127.0.0.1:{self.web}"},
            },
        }
        return merge(ours, more)

    def sign_up(self, **credential):
        key = subprocess.run(
            ["openssl", "genpkey", "-algorithm", "rsa"], capture_output=True, text=True, check=True
        ).stdout
        domain = {"name": DOMAIN, "selector": "s1", "private_key": key}
        self.secret = self.api.add_tenant("shop", [domain], [credential])["credentials"][0]["secret"]
        records = self.api.verified_domain("shop", DOMAIN)["records"]
        self.record = next(r["value"] for r in records if r["name"].startswith("s1._domainkey."))
        return self

    def is_signed(self, transaction):
        return dkim.verify(transaction.content, dnsfunc=lambda *_, **__: self.record.encode())

    def begin(self, method, path, body=None, secret=None, **headers):
        """Sends a request, and returns its connection."""
        secret = secret or self.secret
        login = (
            f"Bearer {secret}"
            if path.startswith("/v3/mail/")
            else "Basic " + base64.b64encode(f"api:{secret}".encode()).decode()
        )
        c = http.client.HTTPConnection("127.0.0.1", self.port, timeout=90)
        c.request(method, path, body, {"Authorization": login, **{k.replace("_", "-"): v for k, v in headers.items()}})
        return c

    def request(self, method, path, body=None, secret=None, **headers):
        """Status, JSON or None, header fields."""
        c = self.begin(method, path, body, secret, **headers)
        try:
            r = c.getresponse()
            text = r.read()
            return r.status, json.loads(text) if text else None, r.headers
        finally:
            c.close()

    def mailgun(self, to, *more, path="messages", plain=False, **how):
        given = {field[0] for field in more}
        usual = [("from", SENDER), ("subject", "Hello"), ("text", "Hi")] if path == "messages" else []
        fields = [
            *(f for f in usual if f[0] not in given),
            *(("to", one) for one in ([to] if isinstance(to, str) else to)),
            *more,
        ]
        body, kind = (urlencode(fields), "application/x-www-form-urlencoded") if plain else multipart(fields)
        return self.request("POST", f"/v3/{DOMAIN}/{path}", body, Content_Type=kind, **how)[:2]

    def sendgrid(self, to, **more):
        people = [{"to": [{"email": to}]}] if isinstance(to, str) else to
        usual = {"from": {"email": SENDER}, "subject": "Hello", "content": [{"type": "text/plain", "value": "Hi"}]}
        return self.request("POST", "/v3/mail/send", json.dumps({"personalizations": people, **usual, **more}))

    def events(self, secret=None, **query):
        """All pages."""
        found, path = [], f"/v3/{DOMAIN}/events?" + urlencode({"ascending": "yes", **query})
        while True:
            status, page, _ = self.request("GET", path, secret=secret)
            assert status == 200, page
            if not page["items"]:
                return found
            found += page["items"]
            path = urlsplit(page["paging"]["next"]).path

    def complain(self, transaction):
        self.box.submit(FBL, complaint(transaction.content), sender="", source="127.0.0.9")

    def unsubscribe(self, transaction):
        link = str(parsed(transaction)["List-Unsubscribe"]).strip("<> ")
        assert web(self.web, "POST", urlsplit(link).path, CLICK)[0] == 200
