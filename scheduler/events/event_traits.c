#include "scheduler/events/event_traits.h"

#include "common/base/scan.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/delivery/replies/pattern.h"
#include "common/mail/address.h"
#include "common/mail/mentions.h"
#include "common/mail/mime/signers.h"
#include "common/mail/routing_key.h"

/* Nobody was asked. */
static bool is_our_fault(const struct event *e)
{
    return e->kind == MAIL_EVENT_DEFERRED && e->code == 0 &&
           (pr_slice_starts(e->diagnostic, PR_SLICE_LIT("DKIM: ")) || pr_slice_eq_str(e->enhanced, "4.3.5"));
}

static bool is_among(struct pr_slice remote, const struct pr_conf_route *hops, size_t n)
{
    struct pr_slice rest, host = pr_slice_cut(remote, ' ', &rest);
    if (pr_slice_starts(host, PR_SLICE_LIT("[")))
        host = pr_slice_cut(pr_slice_from(host, 1), ']', &rest);
    for (size_t i = 0; i < n && host.len > 0; i++)
        if (pr_slice_ieq(host, pr_slice_str(hops[i].next_hop.host)))
            return true;
    return false;
}

/* The next hop of a single domain's route stands for that domain, and is no relay in this sense. */
static bool has_failed_at_relay(const struct pr_config *c, const struct event *e)
{
    if (c == NULL || (e->kind != MAIL_EVENT_DEFERRED && (e->kind != MAIL_EVENT_BOUNCED || e->code == 0)))
        return false;
    const struct pr_conf_route *r = pr_config_route(c, e->way);
    bool any_domain = pr_slice_eq_str(pr_slice_str(r->domain), "*") || pr_mail_key_transport(e->way).len > 0;
    return pr_config_pool_relay(c, e->source) != NULL || (r->kind != PR_ROUTE_MX && any_domain) ||
           is_among(e->remote, r->fallback, r->n_fallback) || is_among(e->remote, r->when_blocked, r->n_when_blocked) ||
           is_among(e->remote, c->delivery.fallback_relays, c->delivery.n_fallback_relays);
}

struct pr_slice sched_event_provider(const struct pr_replies *rules, const struct event *e)
{
    if (rules == NULL || e->recipient.len == 0 || pr_conf_is_filter(e->way) || is_our_fault(e))
        return PR_SLICE_LIT("");
    if (has_failed_at_relay(pr_replies_config(rules), e))
        return pr_provider_of(rules, PR_SLICE_LIT(""), e->remote);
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

struct event sched_event_for_tenant(const struct event *e)
{
    struct event shown = *e;
    if (e->authority == MAIL_AUTHORITY_OPERATOR)
        shown.reason.len = 0;
    return shown;
}

/* A name like "full" or "user" is also a word of many replies. */
static bool is_name_at(struct pr_slice reply, size_t at, struct pr_slice name)
{
    struct pr_slice before = pr_slice_head(reply, at), after = pr_slice_from(reply, at + name.len);
    bool is_word = true, has_letter = false;
    if (!pr_slice_istarts(pr_slice_from(reply, at), name) || pr_is_alnum(reply.ptr[at - 1]) ||
        (after.len > 0 && pr_is_alnum(after.ptr[0])))
        return false;
    for (size_t i = 0; i < name.len; i++) {
        is_word = is_word && pr_is_alpha(name.ptr[i]);
        has_letter = has_letter || pr_is_alpha(name.ptr[i]);
    }
    if (!is_word)
        return has_letter;
    return strchr("\"'<([", reply.ptr[at - 1]) != NULL || pr_slice_starts(after, PR_SLICE_LIT("...")) ||
           (after.len <= 1 && pr_slice_iends(before, PR_SLICE_LIT(": "))) ||
           (pr_slice_iends(before, PR_SLICE_LIT("user ")) && !pr_slice_ieq_str(name, "unknown"));
}

struct pr_slice sched_event_pattern(const struct event *e, struct pr_buf *room)
{
    struct pr_slice name = pr_slice_head(e->recipient, pr_slice_rfind(e->recipient, '@'));
    struct pr_buf reply = {0};
    pr_buf_add(&reply, e->diagnostic);
    for (size_t at = 1; name.len > 0 && at + name.len <= reply.len; at++)
        if (is_name_at(e->diagnostic, at, name))
            memset(reply.ptr + at, '@', name.len);
    pr_buf_clear(room);
    pr_reply_pattern(pr_buf_slice(&reply), room);
    pr_buf_fini(&reply);
    return pr_buf_slice(room);
}

struct pr_slice sched_event_campaign(const struct event *e, struct pr_buf *room)
{
    if (pr_slice_find(e->envelope->campaign, '@') == SIZE_MAX)
        return e->envelope->campaign;
    pr_buf_clear(room);
    pr_buf_add(room, e->envelope->campaign);
    pr_mail_mask_text(pr_buf_slice(room), e->recipient);
    return pr_buf_slice(room);
}
