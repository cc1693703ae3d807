#!/usr/bin/python3
"""campaign_send.py [--rows N]: `postrider campaign send` beside the same mailing as ready-made streams to the API.

Each goes into an empty queue and is scheduled for the next day, so nothing is delivered meanwhile. The command's time
includes its check of the list. POSTRIDER_BIN names the programs."""

import argparse
import contextlib
import json
import os
import random
import sys
import time

from rig import ROOT

sys.path.insert(0, os.path.join(ROOT, "tests", "e2e"))

from harness.admin import Admin  # noqa: E402
from harness.box import Box  # noqa: E402
from harness.campaigns import Campaign  # noqa: E402

STREAM = 250000
HEADERS = {"Content-Type": "application/x-ndjson", "Idempotency-Key": "spring"}
LETTER = "<p>Dear {{name}},</p>\n" + "".join(f"<p>{random.Random(i).randbytes(32).hex()}</p>\n" for i in range(60))
LETTER += '<a href="https://shop.example/offer/{{code}}">Your offer</a>\n'


def readers(first, end):
    return ((f"reader{i}@d{i % 50}.example", f"Reader {i}", f"{i * 7919:012x}") for i in range(first, end))


def by_command(box, rows):
    campaign = Campaign(box, "spring")
    campaign.letter.write_text(LETTER)
    with campaign.list.open("w") as f:
        f.write("Email,Name,Code,City,Joined\r\n")
        f.writelines(",".join(reader) + ",Amsterdam,2026-05-17\r\n" for reader in readers(0, rows))
    rates = []
    for what in ("command", "command, repeated"):
        began = time.monotonic()
        _, status, used = os.wait4(campaign.start("--at", "1d", stderr=None).pid, 0)
        assert status == 0
        rates.append(rows / (time.monotonic() - began))
        print(f"{what}: {rates[-1]:.0f} rows/s, at most {used.ru_maxrss / 1024:.0f} MiB")
    return rates[0]


def by_api(box, rows):
    head = {"from": "news@src.example", "subject": "News", "html": LETTER, "syntax": "handlebars", "release_in": 86400}
    api, seconds = Admin(f"unix:{box.config['runtime_dir']}/inject.http", timeout=600), 0
    for first in range(0, rows, STREAM):
        people = readers(first, min(first + STREAM, rows))
        lines = [{"to": to, "substitutions": {"name": name, "code": code}} for to, name, code in people]
        body = "\n".join(map(json.dumps, [{**head, "campaign": "spring"}, *lines])).encode()
        with contextlib.closing(api.connection()) as c:
            began = time.monotonic()
            c.request("POST", "/api/v1/messages", body, HEADERS)
            answer = c.getresponse().read()
            seconds += time.monotonic() - began
        assert json.loads(answer)["accepted"] == len(lines), answer[:300]
    print(f"API: {rows / seconds:.0f} rows/s")
    return rows / seconds


def measure(way, rows):
    with contextlib.closing(Box("campaign", {"log": {"level": "warn"}})) as box:
        return way(box.start(), rows)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=1000000)
    count = parser.parse_args().rows
    print(f"the command has {measure(by_command, count) / measure(by_api, count):.0%} of the API's rate")
