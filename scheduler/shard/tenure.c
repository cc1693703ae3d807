#include "scheduler/shard/tenure.h"

#include "scheduler/shard/replicas.h"
#include "scheduler/shard/shard.h"
#include "scheduler/storage/queue/customer_read.h"
#include "scheduler/storage/queue/tombstone.h"

enum { OBJECTS_READ = 1000 };

/* 0: the name has no holder. A tenant of the configuration has no object of its own, but may have credentials. */
static uint64_t holder_created_ms(struct stage *zero, struct pr_slice tenant)
{
    struct pr_arena arena = {0};
    struct cust_object o;
    struct cust_page page = {.items = &o, .n = 1};
    int rc = pr_customer_read(zero, CUST_TENANT, tenant, &arena, &o);
    if (rc == PR_ENOTFOUND)
        rc =
            pr_customer_list(zero, &(struct cust_query){CUST_CREDENTIAL, tenant, .limit = OBJECTS_READ}, &arena, &page);
    uint64_t first_ms = TENURE_UNKNOWN;
    for (size_t i = 0; rc == 0 && i < page.n; i++)
        first_ms = PR_MIN(first_ms, page.items[i].created.ms);
    pr_arena_fini(&arena);
    return rc == 0 && page.n == 0 ? 0 : first_ms;
}

/* When 0.5.0 deletes the holder, it changes only created_ms. */
bool sched_tenure_is_stored(const struct wire_tombstone *former)
{
    return former->step == REMOVAL_RECORDS && former->step_ms > former->created_ms;
}

static uint64_t read_start_ms(struct stage *zero, struct pr_slice tenant)
{
    struct wire_tombstone former;
    if (!pr_tombstone_read(zero, ROW_FORMER, tenant, &former) || !former.data_left)
        return 0;
    if (sched_tenure_is_stored(&former))
        return former.step_ms;
    uint64_t created_ms = holder_created_ms(zero, tenant);
    struct wire_tombstone removal; /* the holder's webhooks outlast it */
    if (created_ms == 0 && pr_tombstone_read(zero, ROW_TOMBSTONE, tenant, &removal) &&
        removal.created_ms != former.created_ms)
        created_ms = removal.created_ms;
    return created_ms == 0 ? 0 : PR_MAX(created_ms, former.step_ms);
}

uint64_t sched_tenure_start_ms(struct replicas *r, struct pr_slice tenant)
{
    if (r == NULL || tenant.len == 0)
        return 0;
    unsigned ticket = sched_replicas_enter(r);
    uint64_t start_ms = sched_replicas_has(r, 0) ? read_start_ms(sched_shard_stage(r->of[0]), tenant) : 0;
    sched_replicas_leave(r, ticket);
    return start_ms;
}

uint64_t sched_tenure_cached_ms(struct tenure_cache *c, struct pr_slice tenant)
{
    if (tenant.len == 0 || tenant.len > sizeof c->tenant)
        return 0;
    if (!pr_slice_eq(tenant, pr_slice(c->tenant, c->len))) {
        memcpy(c->tenant, tenant.ptr, tenant.len);
        c->len = tenant.len;
        c->start_ms = sched_tenure_start_ms(c->replicas, tenant);
    }
    return c->start_ms;
}
