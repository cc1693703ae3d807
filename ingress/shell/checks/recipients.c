/* recipients.c - refuses recipients who do not exist. Without this check, mail for unknown names would be accepted and
 * returned later, mostly to people whose address was forged. Addresses with an alias or a canonical form are accepted;
 * known.c looks up the others. Where no table lists the recipients, the next hop is asked, if routes names one. While it does not
 * say for certain, mail is accepted, as it would be without this check. */
#include "ingress/shell/checks/recipients.h"

#include "ingress/shell/smtp/connection_internal.h"

unsigned ing_recipients_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)listener;
    bool lists = config->ingress.n_own_recipients + config->ingress.n_relay_recipients > 0;
    return lists || (config->n_routes > 0 && !config->ingress.callouts.off) ? 1u << ING_AT_RCPT : 0;
}

/* ---- by the next hop ---- */

static bool has_next_hop(const struct pr_config *c, const struct ing_relay *relay, const struct mail_address *a)
{
    enum ing_relay_kind kind = ing_relay_decide(relay, false, a);
    size_t n_lists = kind == ING_RELAY_OWN ? c->ingress.n_own_recipients : c->ingress.n_relay_recipients;
    if (c->ingress.callouts.off || (kind != ING_RELAY_OWN && kind != ING_RELAY_PARTNER) || n_lists > 0 || a->kind != MAIL_ADDRESS_DOMAIN)
        return false;
    struct pr_buf domain = {0};
    pr_mail_domain_normalize(a->domain, &domain);
    const struct pr_conf_route *r = pr_config_route(c, pr_buf_slice(&domain));
    pr_buf_fini(&domain);
    /* A relay for all domains knows nothing of the mailboxes in ours. */
    return r->kind != PR_ROUTE_MX && r->domain != NULL && strcmp(r->domain, "*") != 0;
}

/* Only "no such user" counts: a full mailbox (5.2.2) may have room tomorrow. */
static enum check_answer judge(const struct callout_ask *a, struct ing_verdict *verdict)
{
    static const struct mail_reply unknown = {550, "5.1.1", "User unknown"};
    struct pr_slice status = a->answer.enhanced;
    if (a->state == CALLOUT_WAIT)
        return ING_CHECK_WAIT;
    if (a->state != CALLOUT_NO || (status.len > 0 && !pr_slice_starts(status, PR_SLICE_LIT("5.1."))))
        return ING_CHECK_ACCEPT;
    verdict->rule = PR_SLICE_LIT("recipients");
    verdict->reply = &unknown;
    verdict->reason = ING_WHY_USER;
    return ING_CHECK_REFUSE;
}

static void on_callout(void *owner)
{
    struct connection *c = owner;
    ing_checks_go_on(c, judge(&c->callout, &c->verdict));
}

static enum check_answer ask_next_hop(struct connection *c, struct pr_slice address, struct ing_verdict *verdict)
{
    enum { NEW_USER_MS = 60 * 1000 }; /* a mailbox that was made meanwhile */
    c->callout.done = on_callout;
    c->callout.owner = c;
    c->callout.negative_ms = PR_MIN((uint64_t)NEW_USER_MS, c->policy->config->ingress.callouts.negative_refresh_ms);
    (void)ing_callout(c->worker->callouts, &c->callout, address);
    return judge(&c->callout, verdict);
}

/* ---- by tables ---- */

static enum check_answer answer(enum known_state state, struct ing_verdict *verdict)
{
    static const struct mail_reply unknown = {550, "5.1.1", "User unknown"},
                                   failed = {451, "4.3.0", "Address lookup failed, try again later"};
    if (state == KNOWN_SOUGHT)
        return ING_CHECK_WAIT;
    if (state == KNOWN_YES)
        return ING_CHECK_ACCEPT;
    verdict->rule = PR_SLICE_LIT("recipients");
    verdict->reply = state == KNOWN_FAILED ? &failed : &unknown;
    verdict->reason = state == KNOWN_FAILED ? ING_WHY_LOOKUP : ING_WHY_USER;
    return ING_CHECK_REFUSE;
}

static void on_known(void *data)
{
    struct connection *c = data;
    ing_checks_go_on(c, answer(c->recipient.state, &c->verdict));
}

enum check_answer ing_recipients_ask(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    if (verdict->n_mailboxes > 0)
        return ING_CHECK_ACCEPT;
    const struct mail_address *a = &q->to->path;
    bool hosted = ing_hosted_find(&c->hosted, c->policy->config, c->policy->relay, c->lookups->tables, a, NULL, NULL) == KNOWN_YES;
    if (!hosted && has_next_hop(c->policy->config, c->policy->relay, a))
        return ask_next_hop(c, a->text, verdict);
    return answer(ing_known_find(&c->recipient, c->policy->config, c->policy->relay, c->lookups->tables, a, hosted, on_known, c), verdict);
}

void ing_recipients_abort(struct connection *c)
{
    ing_known_abort(&c->recipient);
    ing_callout_abort(&c->callout);
}
