#include "scheduler/events/event_traits.h"

#include "common/base/scan.h"
#include "common/mail/address.h"
#include "common/mail/mime/signers.h"

/* Nobody was asked. */
static bool lacks_our_key(const struct event *e)
{
    return e->kind == MAIL_EVENT_DEFERRED && e->code == 0 && pr_slice_starts(e->diagnostic, PR_SLICE_LIT("DKIM: "));
}

struct pr_slice sched_event_provider(const struct pr_replies *rules, const struct event *e)
{
    if (rules == NULL || e->recipient.len == 0 || pr_conf_is_filter(e->way) || lacks_our_key(e))
        return PR_SLICE_LIT("");
    /* Anybody can name a host in a report. */
    struct pr_slice remote = e->kind >= MAIL_EVENT_BOUNCED_LATER ? e->delivered_to : e->remote;
    return pr_provider_of(rules, pr_domain_of(e->recipient), remote);
}

struct pr_slice sched_event_sending_domain(const struct event *e, struct pr_buf *room)
{
    struct pr_slice stored = pr_mail_signers_stored(e->envelope->signers);
    pr_buf_clear(room);
    pr_mail_domain_normalize(stored.len > 0 ? stored : pr_domain_of(e->envelope->sender), room);
    return pr_buf_slice(room);
}

struct pr_slice sched_event_content_filter(const struct event *e)
{
    return pr_conf_is_filter(e->way) ? pr_slice_from(e->way, strlen(PR_FILTER_PREFIX)) : PR_SLICE_LIT("");
}

/* XFORWARD can name any protocol. */
bool sched_is_our_own_mail(const struct mail_envelope *v)
{
    return pr_slice_eq_str(v->protocol, "local") && v->client_address.len == 0 && v->imported.at.ms == 0;
}

bool sched_event_counts(const struct event *e)
{
    if (sched_is_our_own_mail(e->envelope))
        return false;
    return !pr_conf_is_filter(e->way) || (e->kind != MAIL_EVENT_ACCEPTED && e->kind != MAIL_EVENT_DELIVERED);
}

bool sched_event_counts_as_accepted(const struct event *e)
{
    return pr_conf_is_filter(e->way) ? pr_mail_event_is_final(e->kind) && e->kind != MAIL_EVENT_DELIVERED
                                     : e->kind == MAIL_EVENT_ACCEPTED;
}
