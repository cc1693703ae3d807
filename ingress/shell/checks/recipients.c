/* recipients.c - refuses recipients who do not exist. Without this check, mail for unknown names would be accepted and
 * returned later, mostly to people whose address was forged. Addresses with an alias or a canonical form are accepted;
 * known.c looks up the others. Where no table lists the recipients, the next hop is asked, if routes names one. While it does not
 * say for certain, mail is accepted, as it would be without this check. */
#include "ingress/shell/checks/callouts.h"
#include "ingress/shell/checks/known.h"
#include "ingress/shell/worker_internal.h"

struct recipient {
    struct callout_ask callout;
    struct known known;
};

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)listener;
    bool lists = config->ingress.n_own_recipients + config->ingress.n_relay_recipients + config->ingress.alias_domain_tables.n > 0;
    return lists || (config->n_routes > 0 && !config->ingress.callouts.off) ? 1u << ING_AT_RCPT : 0;
}

/* ---- by the next hop ---- */

static bool has_next_hop(const struct check_context *x, const struct mail_address *a)
{
    const struct pr_config *c = x->policy->config;
    enum ing_relay_kind kind = x->found.listed == PR_DOMAIN_RELAY ? ING_RELAY_PARTNER : ing_relay_decide(x->policy->relay, false, a);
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

static bool judge_callout(struct check_context *x)
{
    const struct callout_ask *a = &((struct recipient *)x->state)->callout;
    if (a->state != CALLOUT_WAIT)
        ing_verdict_callout(&x->verdict, a->state == CALLOUT_UNKNOWN ? NULL : &a->answer);
    return a->state != CALLOUT_WAIT;
}

static void on_callout(void *owner)
{
    struct check_context *x = owner;
    if (judge_callout(x))
        x->resume(x);
}

static bool ask_next_hop(struct check_context *x, struct callout_ask *a, struct pr_slice address)
{
    enum { NEW_USER_MS = 60 * 1000 }; /* a mailbox that was made meanwhile */
    a->done = on_callout;
    a->owner = x;
    a->negative_ms = PR_MIN((uint64_t)NEW_USER_MS, x->policy->config->ingress.callouts.negative_refresh_ms);
    return ing_callout(x->worker->callouts, a, address) == CALLOUT_YES || judge_callout(x);
}

/* ---- by tables ---- */

static bool judge_known(struct check_context *x)
{
    enum known_state state = ((struct recipient *)x->state)->known.state;
    if (state == KNOWN_NO || state == KNOWN_FAILED)
        ing_verdict_refuse(&x->verdict, state == KNOWN_NO ? ING_R_USER : ING_R_LOOKUP, "recipients");
    return state != KNOWN_SOUGHT;
}

static void on_known(void *data)
{
    struct check_context *x = data;
    if (judge_known(x))
        x->resume(x);
}

static bool ask(struct check_context *x)
{
    struct recipient *r = x->state;
    const struct mail_address *a = &x->question->to->path;
    if (x->verdict.n_mailboxes > 0 || (x->question->relays && !x->verdict.relay))
        return true;
    if (!x->listener->conf->reject_unlisted_recipient && x->found.listed != PR_DOMAIN_ALIAS)
        return true;
    if (has_next_hop(x, a))
        return ask_next_hop(x, &r->callout, a->text);
    (void)ing_known_find(&r->known, x->policy->config, x->policy->relay, x->lookups->tables, a, x->found.listed, on_known, x);
    return judge_known(x);
}

static void stop(struct check_context *x)
{
    struct recipient *r = x->state;
    ing_known_abort(&r->known);
    ing_callout_abort(&r->callout);
}

static void fini(struct check_context *x)
{
    struct recipient *r = x->state;
    ing_known_fini(&r->known);
    ing_callout_fini(&r->callout);
}

const struct check ing_check_recipients = {.state_size = sizeof(struct recipient), .stages = stages, .ask = ask, .abort = stop, .fini = fini};
