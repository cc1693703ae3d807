#include "common/conf/schema/defaults.h"

#include "common/base/alloc.h"

/* Oldest release first. Before its first row, a setting has the default of the schema. */
const struct pr_conf_default pr_conf_defaults[] = {
    {"customers.purge_deleted", PR_RELEASE_0_4, "at_once",
     "deleting a tenant bounces its queued mail, and removes its suppressions, events and statistics"},
    {"customers.domain_claims", PR_RELEASE_0_4, "true",
     "adding another tenant's unverified domain gets 201 instead of 409, and whoever proves it sends its mail"},
    {"customers.webhooks.skip_refused", PR_RELEASE_0_4, "true",
     "an event that a tenant's webhook refuses is set aside, and may be dropped, so that later ones arrive"},
    {"fair_shares.mail", PR_RELEASE_0_4, "true",
     "when the queue or an ingress is nearly full, the largest tenant's mail gets 429, 452 or 421"},
    {"fair_shares.event_log", PR_RELEASE_0_4, "true",
     "a tenant's mail, even transactional, gets 429 or 452 when recent events fill about 40% of events.size"},
    {"fair_shares.admin_api", PR_RELEASE_0_4, "true",
     "a tenant with many API requests gets 429, and its retries add at most two attempts to a message"},
    {"ingress.rates_by_credential", PR_RELEASE_0_4, "true",
     "SMTP mail with a stored credential is deferred above its tenant's rate in ingress.rates"},
    {"ingress.hosted_fields", PR_RELEASE_0_4, "all",
     "without a smarthost, Mailgun's and SendGrid's header fields are removed, and mail with some of them gets 550"},
    {"ingress.http.deduplicate_batches", PR_RELEASE_0_4, "true",
     "a Mailgun or SendGrid batch that equals one of the last ten minutes is answered with success, and not sent"},
    {"suppression.null_sender", PR_RELEASE_0_4, "true",
     "mail with a null sender, from a tenant or by HTTP, is refused or dropped if its recipient is suppressed"},
    {"cluster.limit_failover", PR_RELEASE_0_4, "true",
     "six or more schedulers take over a lost shard's limits, and one that is cut off stops delivering; irreversible"},
    {"local.destination_per_user", PR_RELEASE_0_4, "true",
     "each Unix user is a destination with its own limits, and local mail gets only part of delivery.connections"},
    {"delivery.credentials_any_spelling", PR_RELEASE_0_4, "true",
     "more lines of credentials_table match, so mail to their hosts needs a login and TLS"},

    {"provider_file", PR_RELEASE_0_5, "shipped",
     "limits count for each mailbox provider and each set of mail exchangers; with none, for each domain"},
    {"connections", PR_RELEASE_0_5, "auto",
     "connections grow with the number of source addresses, as far as each receiver allows"},
    {"suppression.enabled", PR_RELEASE_0_5, "true",
     "submitted mail to an address that has bounced, complained or unsubscribed is not sent"},
    {"events.enabled", PR_RELEASE_0_5, "true", "what happens to each recipient is stored, in up to events.size"},
    {"statistics.enabled", PR_RELEASE_0_5, "true", "events are counted for 13 months, in up to statistics.size"},
    {"customers.narrow_credentials", PR_RELEASE_0_5, "true",
     "new credentials cannot bypass unsubscribes and complaints, and may use only their own class and bulk"},
    {"events.refusals", PR_RELEASE_0_5, "true",
     "refused mail leaves events, whose numbers consumers skip; SMTP logins are refused at RCPT instead of MAIL"},
    {"events.subjects", PR_RELEASE_0_5, "true", "the subjects of submitted mail are stored in the event log"},
    {"ingress.transactional_reserve", PR_RELEASE_0_5, "10%",
     "mail that is not transactional gets 429 or 45x at 90% of a plan's limit, or of a rate for logins and tokens"},
    {"ingress.http.whole_batches", PR_RELEASE_0_5, "true",
     "a batch that does not fit into its tenant's queue gets 429 or 413, and none of it is sent"},
    {"customers.protect_domains", PR_RELEASE_0_5, "true",
     "a claim waits until the holder's DKIM record is gone; unsubscribes and complaints follow a domain"},
    {"customers.deletion_notices", PR_RELEASE_0_5, "2",
     "deleting a tenant sends two bounce messages from each shard, instead of one for each message"},
    {"customers.hide_client", PR_RELEASE_0_5, "true",
     "recipients do not see the IP address and credential of a customer"},
    {"reputation.guard.by_class", PR_RELEASE_0_5, "true",
     "the guard stops transactional mail only for its own bounces and complaints"},
    {"ingress.http.tags_in_header", PR_RELEASE_0_5, "false", "recipients do not see the tags of an HTTP request"},
    {"feedback.verp.via_relay", PR_RELEASE_0_5, "false",
     "mail through a relay host keeps its envelope sender, so later bounces go there and cause no event"},
    {"feedback.verp.with_notify", PR_RELEASE_0_5, "false",
     "mail that asks for DSNs keeps its envelope sender, so later bounces go there and cause no event"},
    {"dkim.via_relay", PR_RELEASE_0_5, "one", "mail through a relay host gets only one DKIM signature"},
    {"customers.refuse_ambiguous_delete", PR_RELEASE_0_5, "true",
     "deleting a domain that several tenants have added gets 409 unless it names one, so its holder keeps sending"},
    {"ingress.strict_placeholders", PR_RELEASE_0_5, "true",
     "mail whose unsubscribe placeholder cannot be replaced is refused; the dialect mailgun also replaces by SMTP"},
    {"suppression.at_injection", PR_RELEASE_0_5, "drop",
     "a suppressed recipient is accepted and dropped with an event, instead of getting 550 or 422"},
    {"suppression.import_needs_cause", PR_RELEASE_0_5, "true",
     "suppress import skips rows without a cause unless it has --cause, instead of stopping all their mail forever"},
    {"ingress.http.deduplicate_batches", PR_RELEASE_0_5, "false",
     "a Mailgun or SendGrid batch that equals an accepted one is sent again, unless it has the same Idempotency-Key"},
    {"delivery.source_by_domain", PR_RELEASE_0_5, "true",
     "a domain that gets little mail gets it from one source of a pool, and from another ten minutes later"},
    {"delivery.rehearse_to", PR_RELEASE_0_5, "postmaster@gmail.com",
     "postrider doctor connects to Gmail or to your relay, sends no message, and fails if mail would not arrive"},
    {"backup.fencing", PR_RELEASE_0_5, "true",
     "a replaced, reverted or cloned machine pauses delivery, and restore refuses the storage of a running cluster"},
    {"backup.s3.delete_versions", PR_RELEASE_0_5, "true",
     "a bucket with versioning no longer keeps the backups and journal that backup.keep has deleted"},
    {"adaptive_replies", PR_RELEASE_0_5, "true", "replies about volume slow mail down instead of starting a back-off"},
    {"queue.retry_transactional", PR_RELEASE_0_5, "1m", "deferred transactional mail is first retried after a minute"},
    {"ingress.hosted_fields", PR_RELEASE_0_5, "dialects",
     "Mailgun's and SendGrid's header fields reach the recipient, unless ingress.dialects lists the service"},
    {"feedback.verp.keep_aligned", PR_RELEASE_0_6, "true",
     "mail of a domain without a DKIM key keeps its envelope sender, so later bounces go there and cause no event"},
    {"delivery.warmup_by_volume", PR_RELEASE_0_6, "true",
     "a running warm-up grows with accepted mail instead of the date, and bulk mail cannot use all of a budget"},
    {"ingress.http.strict_substitutions", PR_RELEASE_0_6, "true",
     "allow_missing does not remove Handlebars tags such as {{#if x}}: the request is refused"},
    {"count_refusals", PR_RELEASE_0_6, "true",
     "mail stays queued while a destination rejects all of it alike, and mail that came too fast is retried early"},
    {"ingress.detect_list_mail", PR_RELEASE_0_6, "true",
     "list mail without a class becomes bulk, and other such mail passes opt-outs; bulk causes no delay warnings"},
    {"customers.own_tenants_shared", PR_RELEASE_0_6, "true",
     "own_tenants share suppressions and sending domains, and the guard stops only their campaigns"},
    {"queue.probe_unreachable", PR_RELEASE_0_6, "true",
     "a server that is down is probed every few minutes, and gets its deferred mail as soon as it is back"},
    {"ingress.http.remember_mailings", PR_RELEASE_0_6, "true",
     "the Idempotency-Key of a stream or batch cannot be used for other mail for 26 hours"},
    {"events.yield_to_mail", PR_RELEASE_0_6, "true",
     "on a nearly full disk the oldest events are dropped, even unread ones, before mail is refused"},
    {"routing.follow_changes", PR_RELEASE_0_6, "true",
     "mail waits while scheduler and deliverer have different routes; a new source takes mail that is queued"},
    {"separate_users", PR_RELEASE_0_6, "true",
     "ingress and deliverer run as users of their own, who need access to sockets, mailboxes and database files"},
};
const size_t pr_conf_n_defaults = PR_ARRAY_LEN(pr_conf_defaults);

struct pr_slice pr_conf_release_name(enum pr_release release) { return pr_conf_choice_at(PR_RELEASES, release); }

const char *pr_conf_default_in(enum pr_release release, const struct conf_item *item)
{
    const char *value = item->def;
    for (const struct pr_conf_default *d = pr_conf_defaults; d < pr_conf_defaults + pr_conf_n_defaults; d++)
        if (d->since <= release && strcmp(d->path, item->path) == 0)
            value = d->value;
    return value;
}

void pr_conf_defaults_describe(const struct conf_item *item, const char *quote, struct pr_buf *out)
{
    for (const struct pr_conf_default *d = pr_conf_defaults; d < pr_conf_defaults + pr_conf_n_defaults; d++)
        if (strcmp(d->path, item->path) == 0)
            pr_buf_printf(out, "; %s%s%s from written_for %.*s", quote, d->value, quote,
                          PR_SLICE_ARG(pr_conf_release_name(d->since)));
}

static bool is_path_of(const struct pr_conf_default *d, const char *path)
{
    const char *key = strchr(d->path, ']'), *given = strrchr(path, ']');
    if (key == NULL || given == NULL)
        return strcmp(d->path, path) == 0;
    return strncmp(d->path, path, (size_t)(key - d->path)) == 0 && strcmp(key, given) == 0;
}

const char *pr_conf_consequence(const char *path, const char *value)
{
    for (const struct pr_conf_default *d = pr_conf_defaults; d < pr_conf_defaults + pr_conf_n_defaults; d++)
        if (is_path_of(d, path) && strcmp(d->value, value) == 0)
            return d->consequence;
    return NULL;
}
