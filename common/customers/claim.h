/* claim.h - several tenants that want one sending domain.
 *
 * The object with the domain's name belongs to its holder: the tenant that proved it last, or else added it first. Only
 * that object matters to mail. Each other tenant's claim is a pending domain with keys of its own, stored as
 * DOMAIN/TENANT. Once it is proved, it replaces the holder's.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_CUSTOMERS_CLAIM_H
#define PR_CUSTOMERS_CLAIM_H

#include "common/base/arena.h"
#include "common/customers/objects.h"

static inline struct pr_slice pr_claim_name(struct pr_slice domain, struct pr_slice tenant, struct pr_arena *arena)
{
    return pr_arena_format(arena, "%.*s/%.*s", PR_SLICE_ARG(domain), PR_SLICE_ARG(tenant));
}

/* The name of any object; of a claim, without its tenant. */
static inline struct pr_slice pr_cust_plain_name(const struct cust_object *o)
{
    return o->kind == CUST_DOMAIN ? pr_slice_head(o->name, pr_slice_find(o->name, '/')) : o->name;
}

static inline bool pr_cust_is_claim(const struct cust_object *o) { return pr_cust_plain_name(o).len != o->name.len; }

/* The object under its plain name. */
static inline struct cust_object pr_cust_plain(const struct cust_object *o)
{
    struct cust_object plain = *o;
    plain.name = pr_cust_plain_name(o);
    return plain;
}

#endif
