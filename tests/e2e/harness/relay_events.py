"""What SendGrid and Mailgun post about mail that they have relayed."""

import base64
import email
import hmac
import http.client
import json
import subprocess
import time
from pathlib import Path
from urllib.parse import urlsplit


def post(port, url, body, headers):
    c = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    try:
        c.request("POST", urlsplit(url).path, body, {"Content-Type": "application/json", **headers})
        r = c.getresponse()
        return r.status, json.loads(r.read())
    finally:
        c.close()


class Mailgun:
    name, key = "mailgun", "the signing key of the webhook"

    def __init__(self, folder):
        self.key_file = Path(folder, "mailgun.key")
        self.key_file.touch(0o600)
        self.key_file.write_text(self.key + "\n")

    @staticmethod
    def event(content, to, what):
        details = {
            "dead": {
                "event": "failed",
                "severity": "permanent",
                "delivery-status": {"code": 550, "message": "5.1.1 no such user"},
            },
            "blocked": {
                "event": "failed",
                "severity": "permanent",
                "delivery-status": {"code": 554, "message": "5.7.1 spam"},
            },
            "complaint": {"event": "complained"},
            "all": {"event": "unsubscribed", "tag": "*"},
            "one": {"event": "unsubscribed", "tag": "tips"},
            "known": {"event": "failed", "severity": "permanent", "delivery-status": {"code": 607}},
            "delivered": {"event": "delivered"},
        }[what]
        values = json.loads(email.message_from_bytes(content).get("X-Mailgun-Variables", "{}"))
        return {"recipient": to, "timestamp": time.time(), "user-variables": values, **details}

    def send(self, port, url, events, forged=False):
        """The statuses."""
        proof = {"timestamp": str(int(time.time())), "token": "t" * 50}
        proof["signature"] = hmac.digest(self.key.encode()[forged:], "".join(proof.values()).encode(), "sha256").hex()
        return {post(port, url, json.dumps({"signature": proof, "event-data": e}), {})[0] for e in events}


class SendGrid:
    name = "sendgrid"

    def __init__(self, folder):
        self.private, self.key_file = f"{folder}/sendgrid.pem", Path(folder, "sendgrid.key")
        self.openssl("ecparam", "-name", "prime256v1", "-genkey", "-out", self.private)
        self.key_file.touch(0o600)
        self.key_file.write_bytes(self.openssl("pkey", "-in", self.private, "-pubout", "-outform", "der"))

    @staticmethod
    def openssl(*words, given=b""):
        return base64.b64encode(
            subprocess.run(["openssl", *words], input=given, capture_output=True, check=True).stdout
        )

    @staticmethod
    def event(content, to, what):
        details = {
            "dead": {"event": "bounce", "type": "bounce", "status": "5.1.1", "reason": "550 5.1.1 no such user"},
            "blocked": {"event": "bounce", "type": "blocked", "status": "5.7.1", "reason": "554 5.7.1 spam"},
            "complaint": {"event": "spamreport"},
            "all": {"event": "unsubscribe", "asm_group_id": 7},
            "one": {"event": "group_unsubscribe", "asm_group_id": 7},
            "known": {"event": "dropped", "reason": "Spam Reporting Address"},
            "delivered": {"event": "delivered"},
        }[what]
        values = json.loads(email.message_from_bytes(content).get("X-SMTPAPI", "{}")).get("unique_args", {})
        return {"email": to, "timestamp": int(time.time()), **values, **details}

    def send(self, port, url, events, forged=False):
        now, body = str(int(time.time())), json.dumps(events)
        signature = self.openssl("dgst", "-sha256", "-sign", self.private, given=(now + body)[forged:].encode())
        prefix = "X-Twilio-Email-Event-Webhook-"
        return {post(port, url, body, {prefix + "Timestamp": now, prefix + "Signature": signature})[0]}
