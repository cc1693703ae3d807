#include "ingress/shell/stages/stages.h"

#include "common/link/customers.h"
#include "ingress/shell/policy.h"
#include "ingress/shell/stages/stage.h"
#include "ingress/shell/worker_internal.h"

static const struct stage_type *const types[STAGE_NR] = {
#define STAGE(id, type) &(type),
#include "ingress/shell/stages/stages.inc"
#undef STAGE
};

bool ing_stages_open(struct upload *u, const struct stage_origin *origin)
{
    const struct pr_config *c = origin->policy->config;
    if (origin->submitted && (c->dkim.n_keys > 0 || origin->holder != NULL ||
                              !pr_customers_has_none(origin->lookups->worker->customers, CUST_DOMAIN)))
        ing_upload_hash(u, (enum dkim_canon)c->dkim.body_canon);
    if (!origin->unchecked)
        ing_upload_filter(u, origin->content_filter);
    ing_upload_listener(u, origin->listener);
    for (size_t i = 0; i < STAGE_NR; i++)
        if (types[i]->open != NULL && !types[i]->open(u, origin))
            return false;
    return true;
}
