"""Turns of senders. Only the order within a shard is fixed: other shards go on while it waits for the processor."""

from .queue_ids import shard_of

# With one connection: the jobs that the deliverer has already, and one turn of the other sender.
AHEAD_AT_MOST = 3 + 8


def ahead_of(sender, queued, sink):
    """How many messages of the same shard arrived before the sender's. queued: the queue before any had left."""
    own = next(m for m in queued if m["sender"] == sender)
    rivals = {m["recipients"][0]["address"] for m in queued if shard_of(m["id"]) == shard_of(own["id"])}
    return [t.rcpts[0] for t in sink.all() if t.rcpts[0] in rivals].index(own["recipients"][0]["address"])
