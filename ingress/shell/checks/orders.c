#include "ingress/shell/checks/orders.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "ingress/shell/smtp/connection_internal.h"
#include "ingress/shell/spool/spool_internal.h"
#include "ingress/shell/stages/upload_copies.h"

/* At MAIL, the orders for the message begin as those of connect and EHLO. */
struct orders {
    struct pr_access_orders connect, helo, message;
};

void ing_orders_take(struct connection *c, enum pr_access_stage stage, const struct pr_access_orders *given, struct ing_verdict *verdict)
{
    if (c->orders == NULL && pr_access_orders_any(given))
        c->orders = pr_new(struct orders);
    struct orders *o = c->orders;
    if (o == NULL)
        return;
    struct pr_access_orders *to = stage == PR_ACCESS_CONNECT ? &o->connect : stage == PR_ACCESS_HELO ? &o->helo : &o->message;
    if (stage <= PR_ACCESS_MAIL)
        pr_access_orders_fini(to);
    if (stage == PR_ACCESS_MAIL) {
        pr_access_orders_add(to, &o->connect);
        pr_access_orders_add(to, &o->helo);
    }
    if (stage > PR_ACCESS_MAIL)
        pr_buf_clear(&to->prepend); /* the session has those */
    pr_access_orders_add(to, given);
    if (stage < PR_ACCESS_MAIL)
        return;
    if (verdict->hold.len == 0) /* another check may want it, too */
        verdict->hold = pr_buf_slice(&to->hold);
    verdict->prepend = pr_buf_slice(&to->prepend);
}

void ing_orders_renew(struct connection *c)
{
    const struct pr_conf_rules *lists = c->policy->config->ingress.restrictions;
    if (c->orders == NULL)
        return;
    if (lists[PR_ACCESS_CONNECT].n == 0)
        pr_access_orders_fini(&c->orders->connect);
    if (lists[PR_ACCESS_HELO].n == 0)
        pr_access_orders_fini(&c->orders->helo);
    pr_access_orders_fini(&c->orders->message);
}

static void tell_unavailable(struct upload *u) { ing_upload_finish(u, ING_SPOOL_UNAVAILABLE, 0); }

/* The queue does not get the message. */
static void end_here(struct upload *u, struct pr_buf *last, void (*tell)(struct upload *u))
{
    pr_buf_fini(last);
    u->committed_us = pr_clock_us();
    ing_upload_later(u, tell);
}

void ing_orders_commit(struct connection *c, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct upload *u = c->upload;
    if (c->orders == NULL) {
        ing_upload_commit(u, envelope, last);
        return;
    }
    const struct pr_access_orders *o = &c->orders->message;
    const char *filter = o->filter.len > 0 ? pr_config_filter(c->policy->config, pr_buf_slice(&o->filter)) : NULL;
    if (o->discard || (o->filter.len > 0 && filter == NULL)) { /* a reload has removed its route since EHLO */
        end_here(u, last, o->discard ? ing_upload_discard : tell_unavailable);
        return;
    }
    for (struct pr_slice rest = pr_buf_slice(&o->bcc); rest.len > 0;)
        ing_upload_copy_to(u, c->lookups, pr_slice_cut(rest, '\n', &rest));
    if (o->redirect.len > 0)
        ing_upload_redirect(u, c->lookups, pr_buf_slice(&o->redirect));
    if (o->redirect.len > 0 || filter != NULL) /* Postfix: REDIRECT overrides any filter */
        ing_upload_filter(u, o->redirect.len > 0 ? NULL : filter);
    ing_upload_commit(u, envelope, last);
}

void ing_orders_free(struct connection *c)
{
    if (c->orders == NULL)
        return;
    pr_access_orders_fini(&c->orders->connect);
    pr_access_orders_fini(&c->orders->helo);
    pr_access_orders_fini(&c->orders->message);
    pr_free(c->orders);
    c->orders = NULL;
}
