"""Bodies for tests to which it matters whether the queue compresses them. Similar mail is stored as its difference, so
a test that needs bytes on the disk sends noise with a seed for each message."""
import base64
import functools
import random

from .smtp import mail
from .wait import wait_until

CHUNK = 256 << 10


def noise(seed, size):
    """About that many octets in lines. They have nothing in common with those of another seed."""
    return base64.encodebytes(random.Random(str(seed)).randbytes(size * 57 // 78)).decode().replace("\n", "\r\n")


common = functools.lru_cache(maxsize=16)(noise)


def newsletter(mailing, reader, size=9000):
    """The text of a mailing, with a greeting and a link for this reader. Mail below 8 KiB is not compressed."""
    text = common(mailing, size)
    half = text.index("\n", len(text) // 2) + 1
    return ("Dear reader "
            f"{reader},\r\n{text[:half]}https://click.src.example/{noise(reader, 20 + reader % 20)}{text[half:]}")


def attachment(mailing):
    """More than one chunk."""
    return common(f"attachment of {mailing}", CHUNK + 40000)


class Mailing:
    """A newsletter for NAME0@dest.example, NAME1@... `ids` and `contents` are by recipient."""

    def __init__(self, name, size=9000, attached=False):
        self.name, self.size, self.attached = name, size, attached
        self.ids, self.contents = {}, {}

    def content(self, n):
        return mail(
            f"{self.name} {n}", newsletter(self.name, n, self.size) + (attachment(self.name) if self.attached else "")
        )

    def send(self, box, count, domain="dest.example", sender="sender@src.example", params="", field=b"", **session):
        """Returns the recipients. field: one that the ingress removes."""
        rcpts = []
        with box.smtp(**session) as c:
            for n in range(len(self.ids), len(self.ids) + count):
                to = f"{self.name}{n}@{domain}"
                self.contents[to] = self.content(n)
                self.ids[to] = c.message(sender, to, field + self.contents[to], params)
                rcpts.append(to)
        return rcpts

    def assert_arrives(self, sink, rcpts=None):
        for to in self.ids if rcpts is None else rcpts:
            assert sink.one(to, timeout=60).content.endswith(self.contents[to]), to


def dictionaries(box):
    """Each node counts them in the shards that it leads."""
    admins = [box.admin(name) for name in box.running()] if hasattr(box, "nodes") else [box.api]
    return sum(admin.metrics().sum("postrider_queue_dictionaries") for admin in admins)


def wait_compressed(box):
    """Call it while a mailing flows or waits: a dictionary is removed soon after its last message."""
    wait_until(lambda: dictionaries(box) > 0, 60, "mail is stored compressed")
