"""Event numbers jump at a restore, and the readers of the log go on: docs/events/events.md."""

import json
import shutil
from pathlib import Path

from harness.box import Box
from harness.cli import Cli
from harness.wait import holds

MESSAGES = 6


def send(box, name):
    for i in range(MESSAGES):
        box.submit(f"{name}{i}@dest.example")


def settled(box, messages):
    """Returns the log, once all readers have had the acceptance and the delivery of so many messages."""
    page = {}

    @holds
    def all_have_read():
        page.update(box.api.get("/api/v1/log", limit=1000))
        assert len(page["events"]) == 2 * messages and page["missed"] == 0 and not page["more"]
        (consumer,) = box.api.get("/api/v1/consumers")["consumers"]
        assert (consumer["position"], consumer["behind"], consumer["missed"]) == (page["position"], 0, 0)
        stats = box.api.get("/api/v1/stats", since_s=3600)
        assert (stats["total"]["delivered"], stats["missed_events"]) == (messages, 0)

    return page


def test_no_number_is_used_twice():
    box = Box("after-restore")
    folder = Path(box.dir, "events")
    folder.mkdir()
    consumer = {
        "name": "files",
        "type": "file",
        "start": "oldest",
        "batch": {"wait": "20ms"},
        "file": {"directory": str(folder)},
    }
    try:
        box.start(config={"events": {"consumers": [consumer]}, "statistics": {"enabled": True}})
        send(box, "saved")
        settled(box, MESSAGES)
        Cli(box).ok("snapshot", "save", f"{box.dir}/backup")
        send(box, "lost")
        for name in ("first", "second"):  # the same backup twice
            position = settled(box, 2 * MESSAGES)["position"]
            box.stop()
            shutil.rmtree(f"{box.dir}/data")
            Cli(box).ok("restore", "--new-cluster", f"{box.dir}/backup")
            box.start()
            Cli(box).ok("dest", "resume", "*")
            send(box, name)
            settled(box, 2 * MESSAGES)
            polled = box.api.get("/api/v1/log", position=position)
            assert polled["missed"] == 0 and [e["recipient"][:-14] for e in polled["events"]] == [name] * 2 * MESSAGES
            assert len(box.api.get("/api/v1/log/search", domain="dest.example")["events"]) == 4 * MESSAGES
        box.stop()
        written = [
            json.loads(line) for path in folder.rglob("*") if path.is_file() for line in path.read_text().splitlines()
        ]
        assert (
            len({(e["shard"], e["number"]) for e in written})
            == len({(e["recipient"], e["event"]) for e in written})
            == 8 * MESSAGES
        )
    finally:
        box.close()
