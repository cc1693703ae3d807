"""Mail to an address on the suppression list."""

from .wait import wait_until


def wait_dropped(api, queue_id):
    (event,) = wait_until(
        lambda: [e for e in api.get("/api/v1/log/search", id=queue_id)["events"] if e["event"] != "accepted"],
        60,
        f"the outcome of {queue_id}",
    )
    assert event["event"] == "deleted" and "suppression list" in event["reason"], event
