#include "scheduler/domains/claims.h"

enum { CLAIMS_LISTED = 4 };

int sched_domain_find(struct customers *c, struct pr_slice domain, struct pr_slice tenant, struct pr_arena *arena,
                      struct cust_object *ret)
{
    struct cust_page claims;
    /* The claim first: it may become the holder in between. */
    int rc = sched_customers_get(c, CUST_DOMAIN, pr_claim_name(domain, tenant, arena), arena, ret);
    if (rc == PR_ENOTFOUND)
        rc = sched_customers_get(c, CUST_DOMAIN, domain, arena, ret);
    if (tenant.len > 0)
        return rc == 0 && !pr_slice_eq(ret->tenant, tenant) ? PR_ENOTFOUND : rc;
    if (rc != PR_ENOTFOUND)
        return rc;
    PR_TRY(sched_domain_claims(c, domain, arena, &claims));
    if (claims.n != 1)
        return PR_ENOTFOUND;
    *ret = claims.items[0];
    return 0;
}

int sched_domain_claims(struct customers *c, struct pr_slice domain, struct pr_arena *arena, struct cust_page *ret)
{
    const struct cust_query q = {
        .kind = CUST_DOMAIN, .after = pr_claim_name(domain, PR_SLICE_LIT(""), arena), .limit = CLAIMS_LISTED};
    PR_TRY(sched_customers_list(c, &q, arena, ret));
    while (ret->n > 0 && !pr_slice_starts(ret->items[ret->n - 1].name, q.after))
        ret->n--;
    return 0;
}

int sched_domain_note_holder(struct customers *c, const struct cust_object *o)
{
    if (o->kind != CUST_DOMAIN || o->as_domain.state == CUST_DOMAIN_PENDING)
        return 0;
    return sched_customers_note_holder(c, o);
}
