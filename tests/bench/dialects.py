#!/usr/bin/python3
"""dialects.py [--rounds N]: batches of 1,000 personalised messages by our own API, Mailgun's and SendGrid's, by turns.

`template` is our API with a stored template, which adds a condition and a loop.
Prints the median rate from the request to the last delivery, and how large the content is in the queue.
POSTRIDER_BIN names the programs."""

import argparse
import contextlib
import json
import os
import random
import statistics
import sys
import tempfile
import time

from rig import ROOT, Traffic

sys.path.insert(0, os.path.join(ROOT, "tests", "e2e"))

from harness.box import Box  # noqa: E402
from harness.hosted import DOMAIN, SENDER, Hosted, multipart  # noqa: E402

BATCH, BATCHES = 1000, 3
WORDS = ["".join(random.Random(i).choices("abcdefghijklmnopqrstuvwxyz", k=3 + i % 7)) for i in range(2000)]


def request(site, api, number):
    """Path, body and its type. The HTML has 30 KB and three values."""
    draw = random.Random(number)
    key = {"native": "{{%s}}", "template": "{{%s}}", "mailgun": "%%recipient.%s%%", "sendgrid": "-%s-"}[api]
    lines = [f'<p style="width:100%">{" ".join(draw.choices(WORDS, k=12))}</p>\n' for _ in range(270)]
    html = (f"Dear {key % 'name'},\n{''.join(lines[:100])}{key % 'code'}\n"
            f"{''.join(lines[100:])}https://shop.example/u/{key % 'link'}\n")
    people = {
        f"u{i}@d{i % 50}.example": {"name": f"reader {i}", "code": str(i), "link": draw.randbytes(16).hex()}
        for i in range(BATCH)
    }
    if api == "mailgun":
        fields = [("from", SENDER), ("subject", "News"), ("html", html), ("recipient-variables", json.dumps(people))]
        return f"/v3/{DOMAIN}/messages", *multipart([*fields, *(("to", to) for to in people)])
    if api == "sendgrid":
        entries = [
            {"to": [{"email": to}], "substitutions": {key % k: v for k, v in values.items()}}
            for to, values in people.items()
        ]
        body = {"from": {"email": SENDER}, "subject": "News", "content": [{"type": "text/html", "value": html}]}
        return "/v3/mail/send", json.dumps({**body, "personalizations": entries}), "application/json"
    entries = [{"to": to, "substitutions": values} for to, values in people.items()]
    content = {"subject": "News", "html": html}
    if api == "template":
        offer = "{{#if member}}" + lines[0].upper() + "{{else}}" + lines[1].upper() + "{{/if}}"
        content["html"] = html.replace("{{code}}", "{{code}}" + offer + "{{#each items}}<li>{{title}}</li>{{/each}}")
        site.api.do("PUT", f"templates/shop/news{number}", content)
        content = {"template": f"news{number}"}
        for values in people.values():
            values.update(member=draw.random() < 0.5, items=[{"title": word} for word in draw.choices(WORDS, k=3)])
    return (
        "/api/v1/messages",
        json.dumps({"from": SENDER, **content, "recipients": entries}),
        "application/json",
    )


def sizes(box):
    m = box.admin("ingress").metrics()
    plain = "postrider_ingress_compression_bytes_total"
    packed = m.sum(plain, result="difference") + m.sum(plain, result="dictionary")
    return m.sum(plain), m.sum(plain) - packed + m.sum("postrider_ingress_compressed_bytes_total")


def measure(site, traffic, api, number):
    requests = [request(site, api, number * BATCHES + i) for i in range(BATCHES)]
    before, began = sizes(site.box), time.monotonic()
    with traffic.awaiting(BATCHES * BATCH):
        for path, body, kind in requests:
            login = {"Authorization": "Bearer " + site.secret} if path.startswith("/api/") else {}
            status, answer, _ = site.request("POST", path, body, Content_Type=kind, **login)
            assert status in (200, 202), answer
    rate, after = BATCHES * BATCH / (time.monotonic() - began), sizes(site.box)
    return rate, (after[1] - before[1]) / (after[0] - before[0])


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=7)
    rounds, results = parser.parse_args().rounds, {"native": [], "template": [], "mailgun": [], "sendgrid": []}
    with (
        tempfile.TemporaryDirectory() as folder,
        Traffic(folder) as traffic,
        contextlib.closing(Box("dialects")) as box,
    ):
        site = Hosted(box)
        box.start(
            config=site.config(
                {"log": {"level": "warn"}, "routes": [{"domain": "*", "via": f"[127.0.0.1]:{traffic.port}"}]}
            )
        )
        site.sign_up()
        for number in range(len(results) * (rounds + 1)):
            api = list(results)[number % len(results)]
            results[api].append(measure(site, traffic, api, number))
    rates = {api: statistics.median(rate for rate, _ in runs[1:]) for api, runs in results.items()}
    for api, runs in results.items():
        stored = statistics.median(part for _, part in runs[1:])
        print(
            f"{api:9}{rates[api]:6.0f} messages/s, {rates[api] / rates['native']:4.0%} of native; stored in "
            f"{stored:.1%} of their size"
        )


if __name__ == "__main__":
    main()
