"""The rows: name, workload, sizes, unit, baseline, and the wanted ratio to the baseline, which applies to both sizes.

A baseline is one of:
  ROW                   another row at the same size, or at its only one
  ROW:usual, ROW:large  another row at that size
  hash                  writing, reading and hashing the unit's bytes
  sign                  that, and an RSA-2048 signature
  second                a second of one processor

A row has a server of its own, unless on() gives it a stage."""

from functools import partial

from . import KB, MB
from .apis import mailgun, raw, sendgrid, stream
from .row import Row, Sizes, Stage, after_the_first, on
from .servers import Postfix
from .workloads import events, http, lists, queue, quiet, smtp
from .workloads.commands import calls, changes, gets, prints, searches
from .workloads.lists import with_aliases
from .workloads.queue import KNOWN
from .world import MILTER_ADDRESS

ONCE = Sizes()
LETTER = Sizes(6 * KB, 60 * KB, "bytes")
SHORT_LETTER = Sizes(6 * KB, None, "bytes")
FILE = Sizes(2 * MB, 20 * MB, "bytes")
SMALL_FILE = Sizes(50 * KB, 500 * KB, "bytes")
RECIPIENTS = Sizes(100, 1000, "recipients")
VALUES = Sizes(4, 40, "values each")
RATE = Sizes(20, 200, "a second")
CLICKS = Sizes(4, 40, "at once")
BATCH = Sizes(100, 1000, "a request", scales=True)
MAILING = Sizes(1000, 10_000, "readers", scales=True)
BOUNCES = Sizes(200, 2000, "bounces", scales=True)
QUEUED = Sizes(20_000, 200_000, "queued", scales=True)
FEW_QUEUED = Sizes(3000, None, "queued", scales=True)
ADDRESSES = Sizes(100_000, 1_000_000, "addresses", scales=True)
ALIASES = Sizes(10_000, 100_000, "aliases", scales=True)
MANY_ALIASES = Sizes(100_000, None, "aliases", scales=True)
TENANTS = Sizes(100, 1000, "tenants", scales=True)

RELAY = {"relay_domains": [f"d{n}.example.net" for n in range(10)]}
OVERVIEW = [f"/api/v2/{path}" for path in ("status", "flow", "destinations?top=20", "suspensions", "overrides")]
DELIVERABILITY = [
    f"/api/v2/stats{rest}"
    for rest in ("?step=hour", "?group=provider", "?group=campaign", "/refusals?limit=8", "/backoffs")
]

SMTP = [
    Row("smtp-kept", smtp.letters, LETTER, "message", "sign"),
    Row("smtp-login-credential", smtp.with_credential, LETTER, "message", "smtp-kept"),
    Row("smtp-login-users-file", smtp.with_users_file, LETTER, "message", "smtp-kept"),
    Row("sendmail", smtp.sendmail, LETTER, "message", "postfix-sendmail"),
    Row("attachment-smtp", smtp.attachment, FILE, "MB", "hash"),
    Row("many-recipients", smtp.many_recipients, RECIPIENTS, "recipient", "postfix-many-recipients"),
    *on(
        Stage(ingress={"milters": [{"name": "m", "address": MILTER_ADDRESS}]}),
        Row("milter", partial(smtp.letters, count=500), LETTER, "message", "smtp-kept"),
    ),
    *on(Stage(ingress=RELAY), Row("inbound", smtp.inbound, LETTER, "message", "smtp-kept")),
    *on(
        Stage(ingress=RELAY | {"mailauth": {"policy": "mark"}}),
        Row("inbound-spf-dkim", smtp.inbound, LETTER, "message", "inbound"),
    ),
]

HTTP = [
    Row("http-kept", http.single, LETTER, "message", "smtp-kept", 1.5),
    *on(
        Stage(https=False),
        Row("http-kept-plain", partial(http.single, tls=False), LETTER, "message", "smtp-kept", 1.5),
    ),
    Row("http-kept-key", partial(http.single, key=True), LETTER, "message", "smtp-kept", 2),
    Row("http-each", partial(http.single, keep=False), LETTER, "message", "smtp-kept"),
    *on(
        Stage(https=False),
        Row("http-each-plain", partial(http.single, keep=False, tls=False), SHORT_LETTER, "message", "smtp-kept"),
    ),
    *on(
        Stage(certificate="rsa"),
        Row("http-each-rsa", partial(http.single, keep=False), SHORT_LETTER, "message", "smtp-kept"),
    ),
    Row("http-raw", partial(http.single, api=raw), LETTER, "message", "smtp-kept", 1.5),
    Row("http-template", http.stored_template, LETTER, "message", "smtp-kept", 1.5),
    Row("sendgrid", partial(http.single, api=sendgrid), LETTER, "message", "smtp-kept", 1.5),
    Row("mailgun", partial(http.single, api=mailgun), LETTER, "message", "smtp-kept", 1.5),
    Row("attachment-http", http.attachment, FILE, "MB", "attachment-smtp", 1.5),
    Row("attachment-sendgrid", partial(http.attachment, api=sendgrid), FILE, "MB", "attachment-smtp", 1.5),
    Row("attachment-mailgun", partial(http.attachment, api=mailgun), FILE, "MB", "attachment-smtp", 1.5),
]

MAILINGS = [
    Row("stream", partial(http.batch, api=stream), MAILING, "message", "sign"),
    *on(
        Stage(keep={"mail": [{"classes": ["bulk"], "for": "45d"}]}),
        Row("stream-kept", partial(http.batch, api=stream), MAILING, "message", "stream", 1.11),
    ),
    Row("stream-links", partial(http.batch, api=stream, links=40), MAILING, "message", "stream"),
    Row(
        "stream-tracked",
        partial(http.batch, api=stream, links=40, options=("track",)),
        MAILING,
        "message",
        "stream-links",
        1.25,
    ),
    Row("batch", http.batch, BATCH, "message", "stream"),
    Row("batch-sendgrid", partial(http.batch, api=sendgrid), BATCH, "message", "stream"),
    Row("batch-mailgun", partial(http.batch, api=mailgun), BATCH, "message", "stream"),
    Row("values-sendgrid", partial(http.many_values, api=sendgrid), VALUES, "message", "stream:usual"),
    Row("attachment-for-1000", http.common_attachment, SMALL_FILE, "message", "sign"),
    Row("campaign-send", http.campaign, MAILING, "message", "stream"),
    Row("campaign-repeat", http.campaign_repeated, MAILING, "reader", "stream"),
]

QUIET = [
    *on(
        Stage(),
        Row("idle", quiet.idle, ONCE, "second", "second"),
        Row("trickle", quiet.trickle, RATE, "message", "smtp-kept:usual"),
    ),
    *on(
        Stage(nodes=3),
        Row("idle-3-nodes", quiet.idle, ONCE, "second", "second", 0.055),
        Row("trickle-3-nodes", quiet.trickle, RATE, "message", "smtp-kept:usual", 7),
    ),
]

EVENTS = [
    Row("webhook", partial(events.webhook, form="postrider"), SHORT_LETTER, "message", "http-kept"),
    Row("webhook-mailgun", partial(events.webhook, form="mailgun"), SHORT_LETTER, "message", "http-kept"),
    Row("unsubscribe", events.unsubscribes, CLICKS, "click", "smtp-kept:usual"),
    Row("readers-page", partial(events.unsubscribes, button=b"leave=-all"), CLICKS, "click", "unsubscribe"),
    Row("redirect", events.redirects, CLICKS, "click", "smtp-kept:usual"),
    *on(Stage(each_size=True), Row("late-bounce", events.late_bounces, BOUNCES, "bounce", "inbound:usual")),
]

EMPTY_QUEUE = on(
    Stage(),
    Row("version", calls("version", times=30), ONCE, "call", "postfix-postconf"),
    Row("status-empty", calls("status", times=20), ONCE, "call", "version"),
    Row("metrics-empty", gets("/metrics", times=20), ONCE, "call"),
    Row("reload", calls("config apply"), ONCE, "call", "version"),
    Row("start-empty", queue.restart, ONCE, "call"),
)

LONG_QUEUE = on(
    Stage(fill=queue.fill),
    Row("idle-with-queue", quiet.idle, QUEUED, "second", "idle"),
    Row("status", calls("status"), QUEUED, "call", "status-empty"),
    Row("metrics", gets("/metrics"), QUEUED, "call", "metrics-empty"),
    Row("dashboard-overview", gets(*OVERVIEW), QUEUED, "call", "status-empty"),
    Row("dashboard-deliverability", gets(*DELIVERABILITY), QUEUED, "call", "status-empty"),
    Row("queue-list", calls("queue list"), QUEUED, "call", "status-empty"),
    Row("queue-list-recipient", calls(f"queue list --recipient {KNOWN}", 2), QUEUED, "call", "status-empty", 3),
    Row("queue-shape", calls("queue shape", 2), QUEUED, "call", "status-empty"),
    Row("msg-find", calls(f"msg find {KNOWN}", 2), QUEUED, "call", "status-empty", 3),
    Row("msg-find-message-id", searches("msg find --message-id none@example.com"), QUEUED, "call", "status-empty", 3),
    Row("msg-find-sender", searches("msg find --sender none@example.com"), QUEUED, "call", "status-empty", 3),
    Row("msg-find-csv", prints("msg find --campaign spring --limit 0 -o csv"), QUEUED, "message", "events-csv"),
    Row("events-list-bounced", searches("events list --event bounced"), QUEUED, "call", "status-empty"),
    Row("stats", calls("stats"), QUEUED, "call", "status-empty"),
    Row("campaign-why", calls("campaign why spring --tenant mailgun", 2), QUEUED, "call", "status-empty", 3),
    Row("mailq", prints("mailq"), QUEUED, "message", "postfix-mailq"),
    Row("queue-csv", prints("queue list --limit 0 -o csv"), QUEUED, "message", "postfix-postqueue-j", 1),
    Row("consumer-file", partial(events.consumer, kind="file"), QUEUED, "event", "hash"),
    Row("consumer-webhook", partial(events.consumer, kind="webhook"), QUEUED, "event", "consumer-file"),
    Row("events-jsonl", prints("events list --limit 0 -o jsonl"), QUEUED, "event", "consumer-file"),
    Row("events-csv", prints("events list --limit 0 -o csv"), QUEUED, "event", "consumer-file"),
    Row("start", queue.restart, QUEUED, "call", "start-empty"),
    Row("msg-hold", changes("msg hold --all --yes"), QUEUED, "message", "postfix-postsuper-H"),
    Row("msg-delete", changes("msg delete --all --yes"), QUEUED, "message", "postfix-postsuper-d"),
    Row("erase", queue.erase, QUEUED, "message", "hash"),
)

BACKUPS = after_the_first(
    Stage(fill=queue.fill, backups=True),
    Row("backup-now", partial(queue.backup, verb="now"), QUEUED, "message", "hash"),
    Row("backup-verify", partial(queue.backup, verb="verify"), QUEUED, "message", "hash"),
    Row("restore", queue.restore, QUEUED, "message", "hash"),
)

TABLES = on(
    Stage(),
    Row("aliases", with_aliases(lists.aliased_mail), ALIASES, "message", "smtp-kept:usual"),
    Row("sendmail-with-aliases", with_aliases(lists.sendmail), ALIASES, "message", "sendmail:usual"),
    Row("reload-with-aliases", with_aliases(calls("config apply", 2)), ALIASES, "call", "reload"),
    Row("postmap", with_aliases(lists.postmap), ALIASES, "entry", "postfix-postmap"),
    Row("postmap-q", with_aliases(lists.postmap_query), ALIASES, "call", "postfix-postmap-q", 2),
)

SUPPRESSIONS = after_the_first(
    Stage(each_size=True),
    Row("suppress-import", lists.suppress_import, ADDRESSES, "address", "postfix-postmap:large", 3),
    Row("suppress-list", calls("suppress list", 2), ADDRESSES, "call", "status-empty"),
    Row("suppress-search", searches("suppress list gone77777@", 1), ADDRESSES, "call", "status-empty"),
    Row("suppress-csv", prints("suppress list --limit 0 -o csv"), ADDRESSES, "address", "postfix-postmap-s", 3),
)

MANY_TENANTS = after_the_first(
    Stage(each_size=True),
    Row("apply", lists.apply_tenants, TENANTS, "tenant", "smtp-kept:usual"),
    Row("apply-unchanged", lists.apply_tenants, TENANTS, "tenant", "smtp-kept:usual"),
    Row("tenant-list", prints("tenant list --limit 0"), TENANTS, "tenant"),
    Row("idle-with-tenants", quiet.idle, TENANTS, "second", "idle", 1.7),
)

POSTFIX = [
    *on(
        Stage(Postfix),
        Row("postfix-sendmail", smtp.sendmail, LETTER, "message"),
        Row("postfix-many-recipients", smtp.many_recipients, RECIPIENTS, "recipient"),
        Row("postfix-postconf", calls("postconf mail_version", times=30), ONCE, "call"),
        Row("postfix-postmap", lists.postmap, ALIASES, "entry"),
        Row("postfix-postmap-q", lists.postmap_query, ALIASES, "call"),
        Row("postfix-postmap-s", lists.postmap_list, MANY_ALIASES, "entry"),
    ),
    *on(
        Stage(Postfix, fill=queue.fill_by_smtp, holds=True),
        Row("postfix-mailq", prints("mailq"), FEW_QUEUED, "message"),
        Row("postfix-postqueue-j", prints("postqueue -j"), FEW_QUEUED, "message"),
        Row("postfix-postsuper-H", changes("postsuper -H ALL", undo="postsuper -h ALL"), FEW_QUEUED, "message"),
        Row("postfix-postsuper-d", changes("postsuper -d ALL"), FEW_QUEUED, "message"),
    ),
]

ROWS = [
    *SMTP,
    *HTTP,
    *MAILINGS,
    *QUIET,
    *EVENTS,
    *EMPTY_QUEUE,
    *LONG_QUEUE,
    *BACKUPS,
    *TABLES,
    *SUPPRESSIONS,
    *MANY_TENANTS,
    *POSTFIX,
]
