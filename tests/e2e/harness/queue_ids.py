"""What a queue id says."""


def shard_of(queue_id):
    return sum("0123456789ABCDEFGHJKMNPQRSTVWXYZ".index(d) << 5 * i for i, d in enumerate(reversed(queue_id))) >> 64
