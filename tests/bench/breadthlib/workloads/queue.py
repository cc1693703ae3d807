"""A long queue, and what works on all of it."""
import shutil
import subprocess
from dataclasses import replace

from .. import KB, apis
from ..apis import Mailing
from ..clients import message, post_all, readers, send_by_smtp
from .commands import changes

KNOWN = "ann@example.org"  # has one of the queued messages
STREAM = 50_000


def fill(s, count):
    """The suspended campaign `spring`, with a domain for every ten readers. The log has an event for each message."""
    s.secret()  # adds the tenant
    s.command("campaign", "suspend", "spring", "--tenant", "mailgun", "--for", "ever", "--new-name")
    everyone = [KNOWN, *readers(count - 1, count // 10)]
    post_all([apis.stream(s, Mailing(everyone[at : at + STREAM], 2 * KB)) for at in range(0, count, STREAM)], 2)


def fill_by_smtp(s, count):
    send_by_smtp([([to], message(to, 2 * KB)) for to in readers(count)])


def folder_bytes(folder):
    return int(subprocess.run(["du", "-sb", folder], capture_output=True, check=False).stdout.split()[0])


def restart(s, _):
    s.stop()
    return s.timed(1, s.start, with_idle=True)


def erase(s, count):
    stored = folder_bytes(s.folder / "data/queue")
    return replace(changes(f"erase {KNOWN} --yes")(s, count), bytes=stored / count)


def with_backup_bytes(s, count, cost):
    return replace(cost, bytes=folder_bytes(s.folder / "backups") / count)


def backup(s, count, verb):
    return with_backup_bytes(s, count, changes(f"backup {verb}")(s, count))


def restore(s, count):
    """Leaves the server stopped."""
    other = s.write("other.yaml", s.file.read_text().replace(f"{s.folder}/data", f"{s.folder}/restored"))
    words = "restore", "--user", "nobody", "--take-over", "--new-cluster", "-c", other
    s.stop()
    cost = s.timed(count, lambda: s.command(*words), settle=False)
    shutil.rmtree(s.folder / "restored")
    return with_backup_bytes(s, count, cost)
