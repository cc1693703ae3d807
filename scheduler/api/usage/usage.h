/* usage.h - GET usage: page.c reads the totals, leaders.c asks for what only leaders know, api_usage.c answers.
 * Thread: an HTTP worker. Errors: those of scheduler/shard/customers.h. */
#ifndef PR_SCHEDULER_API_USAGE_USAGE_H
#define PR_SCHEDULER_API_USAGE_USAGE_H

#include "common/customers/objects.h"
#include "scheduler/api/api.h"
#include "scheduler/state/month.h"
#include "scheduler/storage/queue/usage_rows.h"

struct usage_query {
    struct node *node;
    struct pr_config *config;
    struct stage *zero;
    struct month month;
    struct pr_slice tenant; /* empty: all */
    struct pr_slice after;
    uint32_t limit;   /* of names */
    bool own;         /* the caller is that tenant, and must not see former holders of its name */
    bool with_limits; /* it is about the present month */
};

struct usage_item {
    struct usage_row row;
    const struct cust_object *stored; /* NULL: it is deleted, or was never stored */
};
static inline bool usage_is_deleted(const struct usage_item *it)
{
    return it->stored == NULL && it->row.created.ms != 0;
}

/* By name: the stored tenants, and all others with mail in that month. */
struct usage_page {
    struct pr_arena arena;
    struct usage_item *items;
    size_t n, cap;
    struct pr_slice next; /* empty: it is the last */
};
/* Free the page after an error too. */
PR_MUST_USE int sched_usage_page_read(const struct usage_query *q, struct usage_page *ret);
void sched_usage_page_fini(struct usage_page *p);

struct cust_rate sched_usage_quota(const struct usage_query *q, const struct usage_item *it);
/* Both return {"quota": {TENANT: used}, "intake_rate": {TENANT: used}, "ends": {SHARD: the first event after the
 * month}}. The first is about those of *shards that this node leads, and removes the others from the set. */
json_t *sched_usage_here(const struct usage_query *q, const struct usage_page *p, struct pr_bits *shards);
json_t *sched_usage_gather(const struct usage_query *q, const struct usage_page *p, const struct pr_http_request *req,
                           struct pr_bits *ret_missing);
/* True if this replica has counted up to all those ends. */
bool sched_usage_is_counted(const struct usage_query *q, const json_t *gathered);

#endif
