"""django_app.py ACTION SERVICE: a Django application with Anymail. The order comes as JSON on standard input."""

import base64
import json
import sys

import django
from django.conf import settings

order, (action, service) = json.load(sys.stdin), sys.argv[1:]
settings.configure(
    ROOT_URLCONF="anymail.urls",
    ALLOWED_HOSTS=["*"],
    EMAIL_BACKEND=f"anymail.backends.{service}.EmailBackend",
    ANYMAIL={
        f"{service.upper()}_API_KEY": order["secret"],
        f"{service.upper()}_API_URL": order["url"] + "/v3/",
        "SENDGRID_MERGE_FIELD_FORMAT": "-{}-",
        "MAILGUN_WEBHOOK_SIGNING_KEY": order.get("key"),
        "WEBHOOK_SECRET": "django:password",
    },
)
django.setup()


def send():
    from anymail.message import AnymailMessage

    field = "%recipient.{}%" if service == "mailgun" else "-{}-"
    people = order["people"]
    to = [f'"{p["name"]}" <{p["address"]}>' for p in people]
    m = AnymailMessage(
        "Für " + field.format("name"), "Code " + field.format("code"), f"{order['author']} <news@shop.example>", to
    )
    m.reply_to, m.tags = ["help@shop.example"], ["welcome"]
    m.merge_data = {p["address"]: p for p in people}
    m.merge_metadata = {p["address"]: {"user": p["code"]} for p in people}
    m.attach(order["filename"], base64.b64decode(order["file"]), "application/pdf")
    m.send()
    return {address: status.message_id for address, status in m.anymail_status.recipients.items()}


def receive():
    """Gives the requests of a webhook to Anymail's views."""
    from anymail.signals import tracking
    from django.test import Client

    events = []

    def note(event, **_):
        about = [event.recipient, event.event_type, event.reject_reason, event.message_id, event.tags, event.metadata]
        # For Mailgun, event_id is the token of the signature, which is new in each request.
        events.append([event.esp_event["event-data"]["id"] if service == "mailgun" else event.event_id, *about])

    tracking.connect(note)
    for post in order["posts"]:
        answer = Client().post(
            f"/{service}/tracking/", post["body"], "application/json", HTTP_AUTHORIZATION=post["authorization"]
        )
        assert answer.status_code == 200, answer
    return events


print(json.dumps({"send": send, "receive": receive}[action]()))
