"""The pages whose examples test_examples.py follows, each with what has happened before its reader begins."""

import re
import time

from . import clock
from .inject import Api, simple
from .manual import block
from .milter import Milter
from .sink import Close, Slow
from .smtp import mail

SHOP, ANN, OUTSIDE = "shop@example.com", "ann@example.net", "192.0.2.20"


def nothing(_):
    pass


def a_list_of_readers(s):
    rows = (f"r{n}@{'gmail.com' if n % 3 else 'example.net'},Reader {n}\r\n" for n in range(300))
    s.write("readers.csv", "Email,First Name\r\n" + "".join(rows))


def a_saved_message(s):
    s.write("message.eml", mail(sender="news@office.example").decode())
    s.dns.zone('_dmarc.office.example TXT "v=DMARC1; p=reject"')


def a_listed_client(s):
    s.dns.zone("20.2.0.192.zen.spamhaus.org A 127.0.0.2")


def a_newsletter(s):
    s.submit("bob@example.net", mail(sender=SHOP, extra="X-Class: bulk\r\n"), SHOP)
    s.env["LINK"] = re.search(rb"unsubscribe.example.com/([\w-]+)", s.sink.one("bob@example.net").header)[1].decode()


def a_busy_office(s):
    s.configure("ingress: {own_domains: [example.net]}")
    s.cli.ok("config", "apply")
    for _ in range(3):
        s.submit(ANN, source="192.168.1.7")


def mail_from_outside(s):
    s.submit("ann@example.com", mail(sender="joe@office.example"), "joe@office.example", source=OUTSIDE)


def a_waiting_mailing(s):
    s.cli.ok("dest", "suspend", "archive.example")
    text = "".join(f"Offer {n * 7919}: see https://example.com/{n**5:x}\r\n" for n in range(1200))
    with s.smtp() as c:
        for n in range(50):
            c.message(SHOP, f"r{n}@archive.example", mail(body=f"Dear reader {n},\r\n{text}", sender=SHOP))


def a_waiting_message(s):
    s.cli.ok("dest", "suspend", "archive.example")
    s.submit("ann@archive.example", mail(sender=SHOP), SHOP)


def a_queue_of_postfix(s):
    a_waiting_message(s)
    s.type("postrider queue export /var/spool/postfix --yes")


def a_postfix(s):
    s.write("/etc/postfix/main.cf", block("from-postfix.md", "myhostname = "))
    services = "".join(f"{name} unix - - n - - {name}\n" for name in ("smtp", "lmtp", "local"))
    s.write("/etc/postfix/master.cf", "smtp inet n - y - - smtpd\n" + services)
    s.write("/etc/postfix/virtual", "info@example.com anna@example.com\n")
    s.write("/etc/postfix/users", "anna@example.com ok\n")


def a_receiver_with_two_connections(s):
    s.start()
    s.dns.mx("campus.example", (10, "mx.campus.example", s.sink.host))
    refusal = Close("421 4.7.0 Too many connections")
    s.sink.rules["connect"] = lambda *_: refusal if s.sink.open > 2 else None
    s.sink.rules["eod"] = Slow(0.5)
    with s.smtp() as c:
        for n in range(100):
            c.message(SHOP, f"r{n}@campus.example", mail(sender=SHOP))


def a_bad_list(s):
    s.start()
    dead = [f"gone{n}@example.net" for n in range(20)]
    s.sink.rules["rcpt"] = lambda _, to: "550 5.1.1 No such user" if to in dead else None
    s.submit(dead, mail(sender=SHOP, extra="X-Campaign: old-list\r\n"), SHOP)


def a_mounted_directory(s):
    s.type("mkdir /mnt/backups/mail")
    s.start()


def a_deleted_queue(s):
    s.configure(block("backup.md", "to: /mnt"))
    s.write("recovery.key", "k" * 32)
    a_mounted_directory(s)
    a_waiting_message(s)
    s.cli.ok("backup", "now")
    clock.advance(3)
    s.env["BEFORE"] = time.strftime("%FT%TZ", time.gmtime(time.time() - 1))
    s.cli.delete("--all")


def tenants(*arguments):
    return lambda s: [s.cli.ok("tenant", "add", *words.split()) for words in arguments]


def a_customer(s):
    s.env["SECRET"] = s.cli.json("credential", "add", "shop/portal")["secret"]


def a_refused_message(s):
    api = Api(8025, s.cli.json("credential", "add", "shop/orders")["secret"])
    api.ok(simple("lena@example.net", subject="Your order", **{"from": "orders@shop.example"}))
    s.queue_empty()
    api.post(simple("lena@example.net", subject="Your invoice", **{"from": "orders@shop.test"}))


# These start or restart the daemons, or change them for good.
ALONE = {
    "backup.md": a_mounted_directory,
    "backup-journal.md": a_deleted_queue,
    "first-mailing.md": a_list_of_readers,
    "first-metrics.md": nothing,
    "learned-limits.md": a_receiver_with_two_connections,
    "reputation.md": a_bad_list,
    "observing.md": lambda s: s.start(),
    "deliverability.md": nothing,
    "trial.md": nothing,
    "postfix-log.md": nothing,
    "memory.md": nothing,
    "scaling.md": lambda s: s.start(),
    "install.md": lambda s: s.start(),
}
SHARED = {
    "consumers.md": nothing,  # these two come first, because they count events and secrets
    "secrets.md": nothing,
    "acting.md": nothing,
    "campaigns.md": nothing,
    "cluster.md": nothing,
    "compression.md": a_waiting_mailing,
    "config-files.md": nothing,
    "dkim.md": lambda s: s.type("rm -rf /etc/postrider/dkim"),
    "domains.md": nothing,
    "events.md": nothing,
    "failures.md": nothing,
    "feedback.md": a_newsletter,
    "filters.md": nothing,
    "forwarding.md": mail_from_outside,
    "from-postfix.md": a_postfix,
    "from-powermta.md": lambda s: s.write("/etc/pmta/config", block("from-powermta.md", "<virtual-mta mta1>")),
    "inject.md": nothing,
    "templates.md": nothing,
    "local.md": nothing,
    "mailauth.md": a_saved_message,
    "metadata.md": nothing,
    "milters.md": lambda s: s.walls.enter_context(Milter(port=11332)),
    "monitoring.md": nothing,
    "moving-the-queue.md": a_queue_of_postfix,
    "postfix-commands.md": a_waiting_message,
    "rates.md": a_busy_office,
    "reports.md": nothing,
    "restrictions.md": a_listed_client,
    "routes.md": nothing,
    "screen.md": a_listed_client,
    "sender-faults.md": nothing,
    "sendmail.md": nothing,
    "sites.md": lambda s: s.dns.mx("bigmail.example", (10, "a.mx.bigmail.example", s.sink.host)),
    "smarthost.md": lambda s: s.dns.zone("smtp.provider.example A 198.51.100.87"),
    "sources.md": nothing,
    "statistics.md": nothing,
    "submission.md": nothing,
    "suppression.md": nothing,
    "tables.md": nothing,
    "timing.md": nothing,
    "webhooks.md": nothing,
    "service/README.md": tenants("bakery monthly_quota=10000"),  # these come last, because they add tenants
    "busy-tenants.md": nothing,
    "life-cycle.md": nothing,
    "ownership.md": tenants("florist --domain florist.example", "garden"),
    "plans.md": tenants("cafe"),
    "protections.md": nothing,
    "queue.md": tenants("trial"),
    "self-service.md": a_customer,
    "shares.md": nothing,
    "support.md": a_refused_message,
    "tenants.md": nothing,
    "erasure.md": nothing,
}
FOLLOWED = ("console", "email", "http")
