#include "ingress/shell/customers/holder.h"

#include <stdio.h>

#include "common/customers/rights.h"

void ing_holder_judge(const struct cust_ask *ask, struct pr_slice secret, struct holder *ret)
{
    *ret = (struct holder){.access = ask->state == CUST_UNKNOWN ? HOLDER_UNKNOWN : HOLDER_STRANGER};
    if (ask->state != CUST_FOUND || !pr_credential_check(&ask->object->as_credential, secret))
        return;
    const struct cust_credential *c = &ask->object->as_credential;
    enum mail_class class_ = pr_credential_class(c);
    ret->access = c->may_send ? HOLDER_SENDS : HOLDER_BARRED;
    (void)snprintf(ret->id, sizeof ret->id, "%.*s", PR_SLICE_ARG(ask->object->name));
    (void)snprintf(ret->tenant, sizeof ret->tenant, "%.*s", PR_SLICE_ARG(ask->object->tenant));
    /* A rule of its own, so that no listener's may_set lets it leave its tenant or its tenant's pools. */
    ret->principal = (struct principal){
        .source = PRINCIPAL_CREDENTIAL,
        .name = pr_slice_str(ret->id),
        .generation = c->generation,
        .marks = {{[MAIL_MARK_TENANT] = pr_slice_str(ret->tenant),
                   [MAIL_MARK_CLASS] = pr_slice_str(class_ < MAIL_CLASS_NR ? pr_mail_class_names[class_] : NULL)}},
        .rules = true,
        .may = ((c->limits.denied_marks & CUST_MARK_CLASS) == 0 ? 1U << MAIL_MARK_CLASS : 0) |
               ((c->limits.denied_marks & CUST_MARK_CAMPAIGN) == 0 ? 1U << MAIL_MARK_CAMPAIGN : 0),
        .denied_classes = c->limits.denied_classes};
    memcpy(ret->principal.hash, c->hash, sizeof c->hash);
}

struct ing_ownership_case ing_holder_case(const struct principal *credential)
{
    return (struct ing_ownership_case){.tenant = credential->marks.of[MAIL_MARK_TENANT],
                                       .credential = credential->name,
                                       .hash = pr_slice(credential->hash, sizeof credential->hash)};
}
