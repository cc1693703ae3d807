/* request_self_service.c - the limits of a tenant that changes its own objects. No refusal names another tenant, or a
 * place in the configuration. */
#include "common/base/alloc.h"
#include "common/customers/rights.h"
#include "scheduler/api/customers/request.h"

#define FORBID(q, code, field, text)                                                                                   \
    sched_customer_refuse(&(q)->fault, (struct customer_blame){403, (code), "", (field)}, text)

static bool is_within(struct pr_slice name, const char *domain)
{
    while (name.len > 0 && !pr_slice_ieq(name, pr_slice_str(domain)))
        (void)pr_slice_cut(name, '.', &name);
    return name.len > 0;
}

static bool is_operators(const struct pr_config *c, struct pr_slice name)
{
    const struct pr_conf_sending_domains *d = &c->customers.domains;
    const char *const ours[] = {c->hostname, c->feedback.verp.domain, d->mx, d->spf_include, d->delegation_zone};
    bool found = false;
    for (size_t i = 0; !found && i < PR_ARRAY_LEN(ours); i++)
        found = is_within(name, ours[i]);
    for (size_t i = 0; !found && i < c->dkim.n_keys; i++)
        found = is_within(name, c->dkim.keys[i].domain);
    return found;
}

static bool may_have_domain(struct customer_request *q, const struct request_item *item)
{
    if (item->place != NULL || (!item->stored && is_operators(q->config, item->named.name)))
        return FORBID(q, "reserved", "name", "this domain is reserved by the operator");
    /* Or a former owner could take it back with the record that it has left in the DNS. */
    if (item->contests && item->domain.private_key.len > 0)
        return FORBID(q, "new_key_needed", "private_key", "this domain must be proved with a new key: omit this one");
    return true;
}

static bool may_have_credential(struct customer_request *q, const struct request_item *item)
{
    struct pr_buf unused = {0};
    if (json_is_string(json_object_get(item->json, "secret"))) /* it could be easy to guess */
        return FORBID(q, "operators_only", "secret", "only an operator can choose a secret: omit it, and one is made");
    bool changes = item->stored && sched_fields_compare(&item->before, &item->after, &unused) > 0;
    pr_buf_fini(&unused);
    if (changes)
        return FORBID(q, "operators_only", NULL, "only an operator can change the rights of a credential");
    return sched_request_rights_hold(&q->own, &item->after.as_credential, &q->fault);
}

bool sched_request_tenant_may(struct customer_request *q, const struct request_item *item)
{
    enum cust_kind kind = item->named.kind;
    if (item->stored && !pr_slice_eq(item->before.tenant, q->caller))
        return sched_customer_refuse(&q->fault, CUSTOMER_BLAME(404, "not_found"), "there is no such %s",
                                     pr_cust_kind_names[kind]);
    if (kind == CUST_DOMAIN)
        return may_have_domain(q, item);
    return kind != CUST_CREDENTIAL || may_have_credential(q, item);
}

bool sched_request_rights_hold(const struct cust_credential *own, const struct cust_credential *other,
                               struct customer_fault *fault)
{
    return pr_credential_covers(own, other) || sched_customer_refuse(fault, CUSTOMER_BLAME(403, "wider_rights"),
                                                                     "that credential has rights that yours lacks");
}
