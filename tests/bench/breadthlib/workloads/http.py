"""Mail by the HTTP APIs and `campaign send`."""
import os

from .. import KB, MB, apis
from ..apis import Mailing
from ..clients import SENDER, html, post_all, readers
from .smtp import attached_files


def single(s, size, api=apis.own, keep=True, tls=True, **mailing):
    """A request for each message."""
    requests = [api(s, Mailing(to, size, **mailing)) for to in readers(s.scaled(700 if keep else 300))]
    return s.timed(len(requests), lambda: post_all(requests, keep=keep, tls=tls), mail=len(requests), unit_bytes=size)


def stored_template(s, size):
    s.secret()  # adds the tenant
    file = s.write("template.html", html(size, "{{name}}"))
    s.command("template", "add", f"mailgun/letter{size}", "subject=News", f"html=@{file}")
    return single(s, size, template=f"letter{size}")


def batch(s, count, api=apis.own, size=30 * KB, attachment=b"", **mailing):
    """At least 1,000 messages, in requests for `count` each."""
    batches = max(1, s.scaled(1000) // count)
    requests = [api(s, Mailing(readers(count), size, attachment, **mailing)) for _ in range(batches)]
    total, message_bytes = count * batches, size + len(attachment) * 78 / 57
    return s.timed(total, lambda: post_all(requests, clients=1), mail=total, unit_bytes=message_bytes)


def many_values(s, values, api):
    return batch(s, s.scaled(500), api, values=values)


def common_attachment(s, size):
    return batch(s, s.scaled(1000), size=2 * KB, attachment=os.urandom(size))


def attachment(s, size, api=apis.own):
    requests = [api(s, Mailing(to, KB, file)) for to, file in attached_files(s, size)]
    return s.timed(len(requests) * size / MB, lambda: post_all(requests, clients=1), mail=len(requests), unit_bytes=MB)


def campaign_command(s, count):
    people = s.write("readers.csv", "Email,Name\n" + "".join(f"{to},{to[:12]}\n" for to in readers(count)))
    letter = s.write("letter.html", html(30 * KB, "{{name}}"))
    return "campaign", "send", f"c{count}", people, letter, "--from", SENDER, "--subject", "News", "--yes"


def campaign(s, count):
    words = campaign_command(s, count)
    return s.timed(count, lambda: s.command(*words), mail=count)


def campaign_repeated(s, count):
    """The command finds that every reader has been served."""
    words = campaign_command(s, count)
    s.command("campaign", "suspend", f"c{count}", "--new-name")  # saves the time of delivering it
    s.command(*words)
    s.settle()
    return s.timed(count, lambda: s.command(*words))
