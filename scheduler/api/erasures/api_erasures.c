#include "scheduler/api/erasures/api_erasures.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/json/tree.h"
#include "common/mail/mentions.h"
#include "common/mail/suppression.h"
#include "common/net/problems.h"
#include "scheduler/api/tenant_access.h"
#include "scheduler/erasure/orders.h"
#include "scheduler/erasure/progress.h"
#include "scheduler/shard/customers.h"
#include "scheduler/storage/queue/customer_read.h"

enum { LIMIT = 100, TENANT_MAX = 64, COMMIT_MS = 10000 };

static void mask_audit(void *data, struct match *m) { sched_audit_mask(((struct node *)data)->audit, m); }

void sched_node_tend_eraser(struct node *n)
{
    if (n->serving)
        sched_eraser_tend(&n->eraser,
                          &(struct eraser_node){sched_node_events(n), n->identity.id, sched_node_cluster, mask_audit},
                          n->config);
}

static void write_order(struct node *n, const struct pr_row *row, struct pr_buf *out)
{
    static const char *const counts[ERASED_NR] = {"recipients",   "kept_messages", "events",
                                                  "dictionaries", "suppressions",  "finished_messages"};
    const struct wire_erasure *e = &row->erasure;
    struct cluster_map *map = sched_node_cluster(n);
    struct erasure_left left = sched_erasure_left(e, &n->replicas, map);
    sched_cluster_map_unref(map);
    pr_json(out, J_OPEN_OBJECT(NULL), J_SLICE("id", sched_erasure_id(row->name)),
            J_STR("kind", (e->flags & ERASURE_OF_TENANT) != 0 ? "tenant" : "person"),
            J_OR_NULL(e->tenant.len > 0, J_SLICE("tenant", e->tenant)),
            J_BOOL("dry_run", (e->flags & ERASURE_DRY_RUN) != 0),
            J_STR("state", e->purged_ms != 0   ? "done"
                           : e->erased_ms != 0 ? "purging"
                                               : "erasing"),
            J_UINT("shards_left", left.shards), J_UINT("nodes_left", left.nodes), J_UINT("ordered_ms", e->ordered_ms),
            J_OR_NULL(e->erased_ms != 0, J_UINT("erased_ms", e->erased_ms)),
            J_OR_NULL(e->purged_ms != 0, J_UINT("purged_ms", e->purged_ms)));
    for (size_t i = 0; i < ERASED_NR; i++)
        pr_json(out, J_UINT(counts[i], pr_erasure_number(e->counts, i)));
    pr_json(out, J_CLOSE_OBJECT);
}

/* ---- reading ---- */

struct listing {
    struct pr_slice tenant, id, before;
    uint64_t since_ms;
    struct pr_arena arena;
    struct pr_slice *names;
    size_t n, cap;
};

static bool on_row(void *data, const struct pr_row *row)
{
    struct listing *l = data;
    struct pr_slice id = sched_erasure_id(row->name);
    if (l->tenant.len > 0 && !pr_slice_eq(l->tenant, row->erasure.tenant))
        return true;
    if ((l->id.len > 0 && !pr_slice_eq(id, l->id)) || (l->before.len > 0 && pr_slice_cmp(id, l->before) >= 0) ||
        row->erasure.ordered_ms < l->since_ms)
        return true;
    PR_ARRAY_GROW(l->names, l->n, l->cap, 16);
    l->names[l->n++] = pr_arena_dup(&l->arena, row->name);
    return true;
}

static int newest_first(const void *a, const void *b)
{
    return pr_slice_cmp(sched_erasure_id(*(const struct pr_slice *)b), sched_erasure_id(*(const struct pr_slice *)a));
}

/* A tenant does not see the orders of an earlier holder of its name. */
static int find(struct node *n, const struct pr_http_request *req, struct listing *l)
{
    struct cust_object caller = {0};
    if (!sched_api_can_read(n, 0))
        return PR_EAGAIN;
    struct stage *zero = sched_shard_stage(n->replicas.of[0]);
    l->tenant = sched_tenant_asked(req);
    if (sched_api_tenant(req).len > 0)
        PR_TRY(pr_customer_read(zero, CUST_TENANT, l->tenant, &l->arena, &caller));
    l->since_ms = caller.created.ms;
    const char *under = l->tenant.len == 0 ? "" : pr_arena_printf(&l->arena, "%.*s/", PR_SLICE_ARG(l->tenant));
    PR_TRY(pr_rows_each(zero, ROW_ERASURE, under, on_row, l));
    PR_TRY(pr_rows_each(zero, ROW_ERASED, under, on_row, l));
    if (l->n > 1)
        qsort(l->names, l->n, sizeof *l->names, newest_first);
    return 0;
}

/* It may have finished during the search, and then was found twice. */
static void write_found(struct node *n, struct listing *l, size_t i, struct pr_buf *out)
{
    struct stage *zero = sched_shard_stage(n->replicas.of[0]);
    struct pr_row open = {ROW_ERASURE, .name = l->names[i]}, finished = {ROW_ERASED, .name = l->names[i]};
    if (i > 0 && pr_slice_eq(l->names[i], l->names[i - 1]))
        return;
    if (pr_row_read(zero, &open, &l->arena) == 0)
        write_order(n, &open, out);
    else if (pr_row_read(zero, &finished, &l->arena) == 0)
        write_order(n, &finished, out);
}

static void end_listing(struct listing *l, int rc, struct pr_http_response *out)
{
    if (rc == 0)
        pr_json(&out->body, J_END_LINE);
    else
        sched_api_error_reply(out, rc);
    pr_free(l->names);
    pr_arena_fini(&l->arena);
}

void sched_api_erasure(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct listing l = {.id = pr_http_tail(req)};
    int rc = l.id.len == 0 ? PR_ENOTFOUND : find(data, req, &l);
    if (rc == 0 && l.n > 0)
        write_found(data, &l, 0, &out->body);
    end_listing(&l, rc == 0 && out->body.len == 0 ? PR_ENOTFOUND : rc, out);
}

void sched_api_erasures(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct listing l = {.before = pr_slice_str(pr_http_query(req, "cursor"))};
    uint32_t limit = sched_api_number(req, "limit", LIMIT);
    int rc = find(data, req, &l);
    if (rc == 0) {
        struct pr_slice next = l.n > limit ? sched_erasure_id(l.names[limit - 1]) : PR_SLICE_LIT("");
        pr_json(&out->body, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("erasures"));
        for (size_t i = 0; i < l.n && i < limit; i++)
            write_found(data, &l, i, &out->body);
        pr_json(&out->body, J_CLOSE_ARRAY, J_OR_NULL(next.len > 0, J_SLICE("next", next)),
                J_BOOL("behind", !sched_customers_are_fresh(n->customers)), J_CLOSE_OBJECT);
    }
    end_listing(&l, rc, out);
}

/* ---- ordering ---- */

/* The audit log gets the order's id, and no address. */
static void order(struct node *n, const struct pr_http_request *req, const json_t *body, struct pr_http_response *out)
{
    const struct event_node events = sched_node_events(n);
    struct pr_slice caller = sched_api_tenant(req);
    struct pr_arena arena = {0};
    bool dry_run = pr_tree_flag(body, "dry_run");
    struct pr_row row = {
        .erasure = {.tenant = caller.len > 0 ? caller : pr_slice_str(pr_tree_text(body, "tenant")),
                    .flags = (dry_run ? ERASURE_DRY_RUN : 0U) | (caller.len > 0 ? ERASURE_BY_TENANT : 0U)}};
    int rc = sched_erase_person(&events, pr_slice_str(pr_tree_text(body, "address")), &row, &arena, COMMIT_MS);
    if (rc == PR_EDENIED) {
        pr_problem_over_share(n->log, caller, "erasures");
        pr_http_over_share(out, "erasures");
    } else if (rc != 0) {
        sched_api_error_reply(out, rc);
    } else {
        out->status = 202;
        write_order(n, &row, &out->body);
        pr_json(&out->body, J_END_LINE);
    }
    struct pr_slice reason = pr_arena_dup(&arena, pr_slice_str(pr_tree_text(body, "reason")));
    (void)pr_mail_mask(&(struct mail_mentions){0}, reason);
    if (!dry_run && row.name.len > 0)
        sched_api_audit(n, req, "erase", sched_erasure_id(row.name), reason, out->status);
    pr_arena_fini(&arena);
}

void sched_api_erase(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    json_t *body = sched_api_read_json(req, "address tenant dry_run reason new_name", out);
    if (body == NULL)
        return;
    struct pr_slice address = pr_slice_str(pr_tree_text(body, "address")),
                    tenant = pr_slice_str(pr_tree_text(body, "tenant"));
    if (!pr_mail_suppression_address_valid(address) || pr_mail_is_masked(address))
        pr_http_error(out, 400, "bad_address", "address must be an address like ann@example.com");
    else if (json_object_get(body, "tenant") != NULL &&
             (tenant.len == 0 || tenant.len > TENANT_MAX || !pr_no_controls(tenant) || pr_slice_eq_str(tenant, "*")))
        pr_http_error(out, 400, "invalid", "the tenant is a name; leave it out to mean all tenants");
    else if (!sched_tenant_refuse_other(req, tenant, out))
        order(data, req, body, out);
    json_decref(body);
}
