/* dead_end.c - refuses a recipient whose route is an error, so that no report has to go to a sender who may be forged. */
#include <stdio.h>

#include "common/conf/delivery/transport.h"
#include "common/table/transport_search.h"
#include "ingress/shell/worker_internal.h"

struct dead_end {
    struct pr_transport_search search;
    struct pr_buf domain;
    struct mail_reply reply;
    char status[16];
};

static unsigned stages(const struct pr_config *config, const struct pr_conf_listener *listener)
{
    (void)listener;
    return pr_config_has_dead_ends(config) ? 1u << ING_AT_RCPT : 0;
}

static bool judge(struct check_context *x)
{
    struct dead_end *d = x->state;
    const struct pr_config *config = x->lookups->config;
    if (d->search.state == PR_SEARCH_WAITS)
        return false;
    if (d->search.state == PR_SEARCH_FAILED) {
        pr_warn(x->worker->shared->log, "rewrite_failed", PR_U("session", x->client->id), PR_S("where", "routing"), PR_SL("error", pr_buf_slice(&d->search.result)));
        ing_verdict_refuse(&x->verdict, ING_R_LOOKUP, "routes");
        return true;
    }
    struct pr_buf key = {0};
    bool fits = pr_config_routing_key(config, pr_buf_slice(&d->domain), pr_buf_slice(&d->search.result), PR_SLICE_LIT(""), &key);
    const struct pr_conf_route *r = fits ? pr_config_route(config, pr_buf_slice(&key)) : NULL;
    pr_buf_fini(&key);
    /* The sender's transport, which may take the place of the default route, is not known before the header has named the tenant. */
    if (r == NULL || !pr_route_kind(r)->refuses || r->target[0] != '5' || (strcmp(r->domain, "*") == 0 && pr_config_has_transports(config)))
        return true;
    struct pr_slice words, status = pr_slice_cut(pr_slice_str(r->target), ' ', &words);
    (void)snprintf(d->status, sizeof d->status, "%.*s", PR_SLICE_ARG(status));
    d->reply = (struct mail_reply){550, d->status, words.ptr};
    x->verdict = (struct ing_verdict){.reply = &d->reply, .reason = ING_WHY_USER, .rule = PR_SLICE_LIT("routes")};
    return true;
}

static void on_searched(void *data)
{
    struct check_context *x = data;
    if (judge(x))
        x->resume(x);
}

static bool ask(struct check_context *x)
{
    struct dead_end *d = x->state;
    const struct mail_address *a = &x->question->to->path;
    /* Aliases take other ways than that of the address. */
    if (x->verdict.n_mailboxes > 0 || a->kind != MAIL_ADDRESS_DOMAIN)
        return true;
    pr_buf_clear(&d->domain);
    const char *hosted = x->found.listed == PR_DOMAIN_HOSTED ? x->lookups->config->ingress.hosted.route : NULL;
    pr_mail_domain_normalize(hosted != NULL ? pr_slice_str(hosted) : a->domain, &d->domain);
    (void)pr_transport_search(&d->search, x->lookups->tables, x->lookups->config, PR_SEARCH_RECIPIENT, a->text, on_searched, x);
    return judge(x);
}

static void stop(struct check_context *x) { pr_transport_search_abort(&((struct dead_end *)x->state)->search); }

static void fini(struct check_context *x)
{
    struct dead_end *d = x->state;
    pr_transport_search_fini(&d->search);
    pr_buf_fini(&d->domain);
}

const struct check ing_check_dead_end = {.state_size = sizeof(struct dead_end), .stages = stages, .ask = ask, .abort = stop, .fini = fini};
