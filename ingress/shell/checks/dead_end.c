#include "ingress/shell/checks/dead_end.h"

#include <stdio.h>

#include "common/conf/transport.h"
#include "ingress/shell/smtp/connection_internal.h"

unsigned ing_dead_end_stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)listener;
    return pr_config_has_dead_ends(config) ? 1u << ING_AT_RCPT : 0;
}

static enum check_answer judge(struct connection *c, struct ing_verdict *verdict)
{
    static const struct mail_reply failed = {451, "4.3.0", "Address lookup failed, try again later"};
    struct dead_end *d = &c->dead_end;
    const struct pr_config *config = c->lookups->config;
    if (d->search.state == PR_SEARCH_WAITS)
        return ING_CHECK_WAIT;
    if (d->search.state == PR_SEARCH_FAILED) {
        pr_warn(c->worker->shared->log, "rewrite_failed", PR_U("session", c->id), PR_S("where", "routing"), PR_SL("error", pr_buf_slice(&d->search.result)));
        *verdict = (struct ing_verdict){.reply = &failed, .reason = ING_WHY_LOOKUP, .rule = PR_SLICE_LIT("routes")};
        return ING_CHECK_REFUSE;
    }
    struct pr_buf key = {0};
    bool fits = pr_config_routing_key(config, pr_buf_slice(&d->domain), pr_buf_slice(&d->search.result), PR_SLICE_LIT(""), &key);
    const struct pr_conf_route *r = fits ? pr_config_route(config, pr_buf_slice(&key)) : NULL;
    pr_buf_fini(&key);
    /* The sender's transport, which may take the place of the default route, is not known before the header has named the tenant. */
    if (r == NULL || r->agent != PR_AGENT_ERROR || r->target[0] != '5' || (strcmp(r->domain, "*") == 0 && pr_config_has_transports(config)))
        return ING_CHECK_ACCEPT;
    struct pr_slice words, status = pr_slice_cut(pr_slice_str(r->target), ' ', &words);
    (void)snprintf(d->status, sizeof d->status, "%.*s", PR_SLICE_ARG(status));
    d->reply = (struct mail_reply){550, d->status, words.ptr};
    *verdict = (struct ing_verdict){.reply = &d->reply, .reason = ING_WHY_USER, .rule = PR_SLICE_LIT("routes")};
    return ING_CHECK_REFUSE;
}

static void on_searched(void *data)
{
    struct connection *c = data;
    ing_checks_go_on(c, judge(c, &c->verdict));
}

enum check_answer ing_dead_end_ask(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict)
{
    struct dead_end *d = &c->dead_end;
    const struct mail_address *a = &q->to->path;
    /* Aliases and hosted domains take other ways than that of the address. */
    if (verdict->n_mailboxes > 0 || a->kind != MAIL_ADDRESS_DOMAIN ||
        ing_hosted_find(&c->hosted, c->policy->config, c->policy->relay, c->lookups->tables, a, NULL, NULL) == KNOWN_YES)
        return ING_CHECK_ACCEPT;
    pr_buf_clear(&d->domain);
    pr_mail_domain_normalize(a->domain, &d->domain);
    (void)pr_transport_search(&d->search, c->lookups->tables, c->lookups->config, PR_SEARCH_RECIPIENT, a->text, on_searched, c);
    return judge(c, verdict);
}

void ing_dead_end_abort(struct connection *c) { pr_transport_search_abort(&c->dead_end.search); }

void ing_dead_end_clear(struct dead_end *d)
{
    pr_transport_search_fini(&d->search);
    pr_buf_fini(&d->domain);
}
