/* orders.c - what access tables and policy servers order for the mail of one client beside accepting it: HOLD, PREPEND, DISCARD,
 * REDIRECT, BCC and FILTER. An order at connect or EHLO counts for each message of the session; a later one counts for its message. */
#include "common/base/alloc.h"
#include "ingress/shell/checks/restrict.h"
#include "ingress/shell/stages/stages.h"
#include "ingress/shell/worker_internal.h"
#include "ingress/shell/spool/spool.h"

/* At MAIL, the orders for the message begin as those of connect and EHLO. */
struct orders {
    struct pr_access_orders connect, helo, message;
};

void ing_orders_take(struct restrictions *r, const struct pr_access_orders *given)
{
    enum pr_access_stage stage = r->stage;
    struct ing_verdict *verdict = &r->x->verdict;
    if (r->orders == NULL && pr_access_orders_any(given))
        r->orders = pr_new(struct orders);
    struct orders *o = r->orders;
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

void ing_orders_renew(struct restrictions *r)
{
    if (r->orders == NULL)
        return;
    const struct pr_conf_rules *lists = r->x->policy->config->ingress.restrictions;
    if (lists[PR_ACCESS_CONNECT].n == 0)
        pr_access_orders_fini(&r->orders->connect);
    if (lists[PR_ACCESS_HELO].n == 0)
        pr_access_orders_fini(&r->orders->helo);
    pr_access_orders_fini(&r->orders->message);
}

bool ing_orders_commit(struct check_context *x, const struct mail_envelope *envelope)
{
    const struct restrictions *r = x->state;
    struct upload *u = x->upload;
    (void)envelope;
    if (r->orders == NULL)
        return true;
    const struct pr_access_orders *o = &r->orders->message;
    const char *filter = o->filter.len > 0 ? pr_config_filter(x->policy->config, pr_buf_slice(&o->filter)) : NULL;
    if (o->discard || (o->filter.len > 0 && filter == NULL)) { /* a reload has removed its route since EHLO */
        ing_upload_drop(u, o->discard ? ING_SPOOL_OK : ING_SPOOL_UNAVAILABLE);
        return false;
    }
    for (struct pr_slice rest = pr_buf_slice(&o->bcc); rest.len > 0;)
        ing_upload_copy_to(u, x->lookups, pr_slice_cut(rest, '\n', &rest));
    if (o->redirect.len > 0)
        ing_upload_redirect(u, x->lookups, pr_buf_slice(&o->redirect));
    if (o->redirect.len > 0 || filter != NULL) /* Postfix: REDIRECT overrides any filter */
        ing_upload_filter(u, o->redirect.len > 0 ? NULL : filter);
    return true;
}

void ing_orders_free(struct restrictions *r)
{
    if (r->orders == NULL)
        return;
    pr_access_orders_fini(&r->orders->connect);
    pr_access_orders_fini(&r->orders->helo);
    pr_access_orders_fini(&r->orders->message);
    pr_free(r->orders);
    r->orders = NULL;
}
