#include "scheduler/api/customers/ownership.h"

#include "common/customers/claim.h"
#include "common/customers/domain/life.h"
#include "scheduler/domains/claims.h"
#include "scheduler/shard/customers_node.h"
#include "scheduler/state/seal.h"

/* Their encryption is bound to the tenant. */
static int open_keys(struct node *n, struct cust_object *domain, struct pr_arena *arena)
{
    for (size_t i = 0; i < domain->as_domain.n_keys; i++) {
        struct cust_secret *key = &domain->as_domain.keys[i].private_key;
        struct pr_slice clear;
        if (sched_unseal(n->keyring, domain, key, arena, &clear) != 0)
            return PR_EUNAVAIL;
        *key = (struct cust_secret){.bytes = clear};
    }
    return 0;
}

int sched_ownership_look_up(struct node *n, struct customer_request *q, struct request_item *item)
{
    const struct customer_name *named = &item->named;
    struct cust_object claim;
    if (named->kind != CUST_DOMAIN || named->tenant.len == 0)
        return 0;
    int rc = sched_customers_get(n->customers, CUST_DOMAIN, pr_claim_name(named->name, named->tenant, &q->arena),
                                 &q->arena, &claim);
    if (rc != 0 && rc != PR_ENOTFOUND)
        return rc;
    sched_request_choose_domain(q, item, rc == 0 ? &claim : NULL);
    return item->moves ? open_keys(n, &item->before, &q->arena) : 0;
}

int sched_ownership_commit(struct node *n, struct customer_request *q, const struct cust_change *changes,
                           struct cust_outcome *ret)
{
    struct cust_change *all = pr_arena_alloc(&q->arena, 2 * q->n * sizeof *all);
    struct pr_buf events = {0};
    size_t more = 0;
    for (size_t i = 0; i < q->n; i++)
        PR_TRY(q->items[i].moves ? sched_domain_note_holder(n->customers, &q->items[i].before) : 0);
    for (const struct request_item *item = q->items; item < q->items + q->n; item++) {
        if (!item->moves)
            continue;
        const struct cust_object claim = {.kind = CUST_DOMAIN,
                                          .name = pr_claim_name(item->after.name, item->after.tenant, &q->arena)};
        if (claim.name.len <= CUST_NAME_MAX)
            all[more++] = (struct cust_change){.op = CUST_DELETE, .expected = CUST_ANY, .object = claim};
        pr_domain_tell_move(&item->before, &item->after, &events);
    }
    memcpy(all + more, changes, q->n * sizeof *all);
    int rc =
        sched_customers_commit_heard(n->customers, all, more + q->n, pr_buf_slice(&events), CUSTOMER_COMMIT_MS, ret);
    pr_buf_fini(&events);
    return rc;
}
