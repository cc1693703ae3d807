#include "scheduler/api/shares.h"

#include "common/base/scan.h"
#include "common/http/share.h"
#include "common/http/workers.h"
#include "common/net/descriptors.h"
#include "common/net/problems.h"
#include "scheduler/api/gather.h"
#include "scheduler/api/tenant_access.h"
#include "scheduler/shard/customers.h"
#include "scheduler/storage/queue/suppress_index.h"

enum {
    CONNECTIONS = 2048,
    US_PER_MS_OF_PROCESSOR = 250,
    CHANGES_PER_S = 10,
    CHANGES_HALF_LIFE_S = 60,
    CHANGES_FLOOR = 20,
    OBJECTS = 100000, /* of each kind */
    OBJECTS_PER_TENANT = 10,
    LIST_PART_OF_DISK = 8,
    LIST_FLOOR_PART = 256, /* of the capacity, which shrinks below what is stored when the queue grows */
    LIST_FLOOR_BYTES = 64 * 1024,
    LIST_RETRY_S = 3600,
    COMMIT_US = 50,
    EXTRA_ATTEMPTS = 2,
};

struct api_shares {
    struct pr_http_budget budget;
    struct pr_share changes;
};

struct api_shares *sched_shares_new(struct pr_log *log)
{
    struct api_shares *s = pr_new(struct api_shares);
    s->budget.us_per_ms = (uint64_t)uv_available_parallelism() * US_PER_MS_OF_PROCESSOR;
    pr_share_init(&s->changes, log,
                  (struct pr_share_rule){.resource = "changes and DNS checks",
                                         .capacity = (uint64_t)2 * CHANGES_HALF_LIFE_S * CHANGES_PER_S,
                                         .floor = CHANGES_FLOOR,
                                         .half_life_ms = (uint64_t)CHANGES_HALF_LIFE_S * 1000});
    return s;
}

void sched_shares_free(struct api_shares *s)
{
    if (s == NULL)
        return;
    pr_share_fini(&s->changes);
    pr_free(s);
}

static bool has_one_tenant(struct node *n)
{
    struct cust_totals totals;
    if (sched_customers_totals(n->customers, &totals) != 0)
        return false;
    struct pr_config *c = sched_node_config(n);
    uint64_t tenants = totals.count[CUST_TENANT];
    for (size_t i = 0; i < c->n_tenants && tenants < 2; i++)
        tenants += strcmp(c->tenants[i].name, "*") != 0;
    pr_config_unref(c);
    return tenants == 1;
}

struct pr_slice sched_shares_user(struct node *n, struct pr_slice caller)
{
    return caller.len == 0 || has_one_tenant(n) ? PR_SLICE_LIT("") : caller;
}

static bool is_for_api(void *data, const struct pr_http_request *req)
{
    (void)data;
    return pr_slice_starts(pr_http_target(req), PR_SLICE_LIT("/api/"));
}

/* A loop goes on after its credential is revoked, so all callers without rights count as one more tenant. */
static void identify(void *data, const struct pr_http_request *req, struct pr_http_caller *ret)
{
    struct node *n = data;
    struct sched_api_caller c;
    if (!is_for_api(n, req) && pr_http_header(req, "Authorization") == NULL)
        return;
    sched_api_caller(n, req, &c);
    if (c.wrong_token)
        sched_tenant_guess(n, sched_api_bearer(req), &ret->tenant);
    if (ret->tenant.len > 0)
        n->shares->budget.unlimited = has_one_tenant(n);
    if (ret->tenant.len == 0 && c.role == API_OPEN && is_for_api(n, req))
        pr_buf_str(&ret->tenant, "(unknown)");
    ret->hop = sched_forward_hop(req);
    sched_api_caller_fini(&c);
}

void sched_shares_apply(struct api_shares *s, struct pr_http_options *o)
{
    o->admit = is_for_api;
    o->identify = identify;
    o->tenant_connections = (unsigned)PR_MIN(pr_descriptors_limit() / 8, (uint64_t)CONNECTIONS);
    o->tenant_budget = &s->budget;
}

bool sched_shares_refuse_change(struct node *n, const struct pr_http_request *req, const struct api_operation *op,
                                struct pr_http_response *out)
{
    static const char *const collections[] = {"tenants", "domains", "credentials", "webhooks", "templates", "lists"};
    struct pr_slice rest, collection = pr_slice_cut(pr_slice_from(pr_slice_str(op->path), strlen(API_V1)), '/', &rest);
    if (!pr_http_method_changes(pr_http_method(req)) || !PR_IS_ONE_OF(collection, collections))
        return false;
    struct pr_slice user = sched_shares_user(n, sched_api_tenant(req));
    if (user.len == 0 || pr_share_take(&n->shares->changes, user, 1))
        return false;
    pr_http_over_share(out, n->shares->changes.rule.resource);
    out->retry_after_s = CHANGES_HALF_LIFE_S;
    return true;
}

bool sched_shares_admit_object(struct node *n, struct pr_slice caller, enum cust_kind kind, size_t held)
{
    struct cust_totals totals;
    if (caller.len == 0 || held < OBJECTS_PER_TENANT || sched_customers_totals(n->customers, &totals) != 0)
        return true;
    uint64_t capacity = OBJECTS + totals.count[CUST_TENANT] * OBJECTS_PER_TENANT;
    if (held < pr_fair_limit(capacity - PR_MIN(capacity, totals.count[kind]), capacity))
        return true;
    pr_problem_over_share(n->log, caller, "stored objects");
    return false;
}

bool sched_shares_refuse_suppressions(struct node *n, const struct pr_http_request *req, struct shard *s,
                                      uint64_t bytes, struct pr_http_response *out)
{
    struct pr_slice user = sched_shares_user(n, sched_api_tenant(req));
    uint64_t own, all, free_bytes = n->free_bytes;
    if (user.len == 0 || bytes == 0 || pr_suppress_space(sched_shard_stage(s), user, &own) != 0 ||
        pr_suppress_space(sched_shard_stage(s), PR_SLICE_LIT(""), &all) != 0)
        return false;
    struct pr_config *c = sched_node_config(n);
    uint64_t capacity = (free_bytes - PR_MIN(free_bytes, c->queue.free_space_low) + all) / LIST_PART_OF_DISK;
    uint64_t limit = pr_fair_limit(capacity - PR_MIN(capacity, all + bytes), capacity);
    pr_config_unref(c);
    if (own + bytes <= PR_MAX(limit, LIST_FLOOR_BYTES + capacity / LIST_FLOOR_PART))
        return false;
    pr_problem_over_share(n->log, user, "suppressions");
    pr_http_over_share(out, "suppressions");
    out->retry_after_s = LIST_RETRY_S;
    return true;
}

void sched_shares_charge_commits(const struct pr_http_request *req, size_t n) { pr_http_charge(req, n * COMMIT_US); }

bool sched_shares_admit_retry(const struct pr_config *c, const struct api_row *row, pr_wall now)
{
    uint64_t due_ms = PR_MAX(row->msg.received_ms, row->envelope.timing.release.ms);
    for (size_t i = 0; i + EXTRA_ATTEMPTS < row->attempts && c->queue.n_retry > 0; i++)
        due_ms += c->queue.retry_ms[PR_MIN(i, c->queue.n_retry - 1)];
    return row->attempts <= EXTRA_ATTEMPTS || due_ms <= now.ms;
}
