"""Complaints, bounces and clicks on unsubscribe links."""

import base64
import hmac
import http.client
import time

SECRET, OLD_SECRET, STRANGER = "what nobody can guess", "the secret of last year", "127.0.0.9"
CLICK = "List-Unsubscribe=One-Click"


def events(b, kind, **fields):
    return [
        e for e in b.api.get("/api/v1/log", limit=1000)["events"] if e["event"] == kind and fields.items() <= e.items()
    ]


def report(kind, fields, original):
    return (
        (
            f"From: <daemon@dest.example>\r\nSubject: report\r\nMIME-Version: 1.0\r\n"
            f"Content-Type: multipart/report; report-type={kind}; boundary=b\r\n\r\n"
            f"--b\r\nContent-Type: text/plain\r\n\r\nSee below.\r\n--b\r\nContent-Type: message/{kind}\r\n\r\n"
            f"{fields}\r\n"
            "--b\r\nContent-Type: message/rfc822\r\n\r\n"
        ).encode()
        + original
        + b"\r\n--b--\r\n"
    )


def status(to, action, code, original=b"Subject: x\r\n\r\n"):
    return report(
        "delivery-status",
        f"Reporting-MTA: dns; dest.example\r\n\r\nFinal-Recipient: rfc822; {to}\r\nAction: {action}\r\n"
        f"Status: {code}\r\n",
        original,
    )


def complaint(original):
    return report("feedback-report", "Feedback-Type: abuse\r\nUser-Agent: loop/1\r\nVersion: 1\r\n", original)


def web(port, method, path, body=None, kind="application/x-www-form-urlencoded", context=None):
    c = (
        http.client.HTTPSConnection("127.0.0.1", port, timeout=60, context=context)
        if context
        else http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    )
    try:
        c.request(method, path, body, {"Content-Type": kind} if body else {})
        r = c.getresponse()
        assert "Set-Cookie" not in r.headers and "Location" not in r.headers
        return r.status, r.read().decode()
    finally:
        c.close()


def return_path(secret=SECRET, days_ago=0, domain="bounces.example", shard=0, message=7):
    name = (
        bytes([shard])
        + message.to_bytes(8, "big")
        + bytes(4)
        + (int(time.time()) // 86400 - days_ago).to_bytes(2, "big")
    )
    mac = hmac.digest(secret.encode(), b"verp " + name + domain.encode(), "sha256")
    return f"bounce-{base64.b32encode(name + mac[:10]).decode()}@{domain}"
