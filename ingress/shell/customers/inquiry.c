#include "ingress/shell/customers/inquiry.h"

#include "common/conf/suppression.h"
#include "common/conf/tenant_terms.h"
#include "common/link/customers.h"
#include "ingress/shell/worker_internal.h"

bool ing_inquiry_is_needed(const struct worker *w, const struct pr_config *c, struct pr_slice tenant)
{
    if (pr_config_tenant_entry(c, tenant) != NULL)
        return !pr_customers_has_none(w->customers, CUST_DOMAIN);
    return !pr_slice_eq_str(tenant, "default") && !pr_customers_has_none(w->customers, CUST_TENANT);
}

static bool go_on(struct inquiry *q)
{
    enum cust_kind kind;
    struct pr_slice name;
    while (ing_ownership_next(&q->core, &kind, &name)) {
        enum cust_answer answer = pr_customers_ask(q->worker->customers, kind, name, &q->ask);
        if (answer == CUST_WAIT)
            return false;
        ing_ownership_answer(&q->core, answer, q->ask.object);
    }
    return true;
}

static void on_answer(struct cust_ask *ask)
{
    struct inquiry *q = ask->owner;
    ing_ownership_answer(&q->core, ask->state, ask->object);
    if (go_on(q))
        q->done(q->data);
}

void ing_inquiry_begin(struct inquiry *q, struct worker *w, const struct pr_config *c, struct ing_ownership_case of)
{
    ing_inquiry_fini(q);
    *q = (struct inquiry){.worker = w, .ask = {.answered = on_answer, .owner = q}};
    of.in_file = pr_config_tenant_entry(c, of.tenant) != NULL;
    const struct pr_conf_names *own = &c->customers.own_tenants;
    struct pr_buf granted = {0}, partners = {0};
    for (size_t i = 0; i < own->n; i++)
        for (size_t k = 0; k < c->dkim.n_keys && pr_slice_eq_str(of.tenant, own->names[i]); k++)
            pr_buf_printf(&granted, "%s ", c->dkim.keys[k].domain);
    of.granted = pr_buf_slice(&granted);
    if (pr_own_tenants_have(pr_conf_own_tenants(c), of.tenant))
        for (size_t i = 0; i < own->n; i++)
            pr_buf_printf(&partners, "%s ", own->names[i]);
    of.partners = pr_buf_slice(&partners);
    ing_ownership_begin(&q->core, &of);
    pr_buf_fini(&granted);
    pr_buf_fini(&partners);
}

bool ing_inquiry_run(struct inquiry *q, void (*done)(void *data), void *data)
{
    q->done = done;
    q->data = data;
    return go_on(q);
}

void ing_inquiry_fini(struct inquiry *q)
{
    if (q->worker == NULL)
        return;
    pr_customers_cancel(q->worker->customers, &q->ask);
    ing_ownership_fini(&q->core);
    q->worker = NULL;
}

void ing_inquiry_refusal(const struct inquiry *q, struct mail_reply *reply, struct ing_verdict *ret)
{
    const struct ing_denial no = ing_admit(&(struct ing_admission){.owned = q->core.verdict, .text = q->core.why.ptr});
    *reply = no.reply;
    *ret = (struct ing_verdict){.reply = reply,
                                .reason = reply->code < 500 ? ING_WHY_UNAVAILABLE : ING_WHY_POLICY,
                                .rule = pr_slice_str(no.rule)};
}
