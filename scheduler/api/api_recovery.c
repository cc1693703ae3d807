/* POST /api/v1/recovery: says what the recovery of a shard would cost, and orders it (scheduler/member/recovery.h).
 * The leader of shard 0 takes the order; for shard 0 itself, the node with its best replica. */
#include <jansson.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/json/tree.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/api/record_edit.h"
#include "scheduler/member/recovery.h"

struct recovering {
    struct node *n;
    const struct wire_cluster *c;
    struct remains remains;
    struct wire_recovery order;
    bool dry_run;
};

static struct pr_slice member_name(const struct recovering *x, uint64_t id)
{
    const struct wire_member *m = sched_cluster_by_id(x->c, id);
    return m == NULL ? PR_SLICE_LIT("(removed)") : m->name;
}

static void write_names(const struct recovering *x, const char *key, const uint64_t *ids, size_t n, struct pr_buf *b)
{
    pr_json(b, J_OPEN_ARRAY(key));
    for (size_t i = 0; i < n; i++)
        pr_json(b, J_SLICE(NULL, member_name(x, ids[i])));
    pr_json(b, J_CLOSE_ARRAY);
}

static void write_consequences(const struct recovering *x, struct pr_buf *b)
{
    const struct wire_recovery *o = &x->order;
    bool home = o->shard < x->c->n_homes;
    struct pr_config *config = sched_node_config(x->n);
    const bool journalled = config->backup.to != NULL;
    pr_config_unref(config);
    const struct {
        bool applies;
        const char *text;
    } all[] = {
        {o->abandoned, "All mail in the shard is lost, and its senders are not told. So are its events."},
        {o->abandoned && x->remains.best != 0, "A replica has survived, and is deleted. Without --abandon it is used."},
        {!o->stale, "The replica was up to date when the leader was last heard. Mail that the shard accepted after "
                    "that, or in the moments before, may be lost."},
        {o->stale && !o->abandoned,
         "The replica is not known to have been up to date. All mail that the shard accepted after it fell behind is "
         "lost."},
        {!o->abandoned, "Mail that was delivered in that time, or was being delivered, may be sent twice."},
        {o->shard == 0, "Changes of that time to members, tenants, credentials, suspensions and the suppression list "
                        "may be undone. Erasures of that time must be ordered again."},
        {!o->abandoned && journalled, "Deliveries and changes that the backups' journal has are kept, and `postrider "
                                      "backup lost` on that node lists the lost mail."},
        {o->stale, "A request that is repeated with its idempotency key may be accepted twice."},
        {o->abandoned && home, "Suspensions and learned limits of the destinations that it keeps are forgotten."},
        {o->stale && home, "Mail under the limits that it keeps may wait for up to 90 seconds."},
        {o->spent_ms == o->at_ms, "The quotas and warm-up budgets that it keeps count as used up until their hour or "
                                  "day ends, unless you give --reset-quotas."},
        {o->stale && home && o->spent_ms == 0,
         "The quotas and warm-up budgets that it keeps may be exceeded in this hour or day."},
        {true, "The replicas on the silent nodes are deleted if those return. They must not be running elsewhere."},
    };
    pr_json(b, J_OPEN_ARRAY("consequences"));
    for (size_t i = 0; i < PR_ARRAY_LEN(all); i++)
        pr_json(b, J_IF(all[i].applies, J_STR(NULL, all[i].text)));
    pr_json(b, J_CLOSE_ARRAY);
}

static void write_recovery(const struct recovering *x, struct pr_buf *b)
{
    const struct remains *r = &x->remains;
    pr_json(b, J_OPEN_OBJECT(NULL), J_UINT("shard", r->shard),
            J_STR("action", x->order.abandoned ? "abandon" : "rebuild"),
            J_SLICE("node", member_name(x, x->order.member)), J_UINT("term", x->order.term));
    write_names(x, "silent", r->silent, r->n_silent, b);
    write_names(x, "survivors", r->survivors, r->n_survivors, b);
    pr_json(b, J_OR_NULL(r->counted, J_UINT("messages", r->messages)), J_BOOL("current", r->current),
            J_BOOL("quotas_used_up", x->order.spent_ms == x->order.at_ms));
    write_consequences(x, b);
    pr_json(b, J_BOOL("dry_run", x->dry_run), J_CLOSE_OBJECT, J_END_LINE);
}

static void refuse_recovery(const struct recovering *x, const char *why, struct pr_http_response *out)
{
    pr_http_error(out, 409, x->remains.led ? "has_leader" : "refused", "shard %u: %s", x->remains.shard, why);
}

/* The nodes pass the record on to each other, and this one acts on it like any other. */
static int order_for_zero(const struct recovering *x, const char **ret_refusal)
{
    struct pr_arena arena = {0};
    struct wire_cluster next;
    int rc = sched_recovery_of_zero(&x->order, x->c, &x->remains, &arena, &next, ret_refusal);
    if (rc == 0)
        sched_join_map(x->n->join, sched_cluster_map_new(&next));
    pr_arena_fini(&arena);
    return rc;
}

static int order_for_other(const struct recovering *x, const char **ret_refusal)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_CLUSTER);
    r->cluster.edit.recovery = x->order;
    int rc = sched_api_edit_record(x->n, r, API_TIMEOUT_MS);
    *ret_refusal = rc == PR_ETIMEOUT ? NULL : r->cluster.refusal;
    sched_admin_request_unref(r);
    return rc;
}

static void give_order(const struct recovering *x, struct pr_http_response *out)
{
    const char *why = NULL;
    int rc = x->order.shard == 0 ? order_for_zero(x, &why) : order_for_other(x, &why);
    if (rc == 0) {
        pr_warn(x->n->log, "shard_recovery_ordered", PR_U("shard", x->order.shard),
                PR_SL("node", member_name(x, x->order.member)), PR_U("abandoned", x->order.abandoned));
        write_recovery(x, &out->body);
    } else if (why != NULL) {
        refuse_recovery(x, why, out);
    } else {
        sched_api_error_reply(out, rc);
    }
}

/* The directory learns of a new leader a moment after the replica; a replica without a vote remembers a dead one. */
static uint64_t leader_of_zero(struct node *n, pr_mono now)
{
    uint64_t leader = sched_api_leader_of(n, 0);
    bool runs = sched_directory_node(n->directory, leader, now).silent_ms <= DIRECTORY_FRESH_MS;
    return leader != 0 && runs ? leader : sched_directory_leader(n->directory, 0, now);
}

static void recover_shard(struct recovering *x, uint32_t shard, const json_t *body, struct pr_http_response *out)
{
    struct node *n = x->n;
    struct pr_now now = pr_clock_now();
    const struct recovery_wish wish = {.abandon = json_is_true(json_object_get(body, "abandon")),
                                       .reset_quotas = json_is_true(json_object_get(body, "reset_quotas")),
                                       .self = n->identity.id,
                                       .now = now.wall};
    sched_recovery_survey(n->directory, x->c, shard, now.mono, &x->remains);
    const char *why = sched_recovery_order(n->directory, x->c, &x->remains, &wish, now.mono, &x->order);
    uint64_t owner = shard == 0 ? x->order.member : leader_of_zero(n, now.mono);
    if (n->shut_out)
        why = "this scheduler is fenced, or another refuses it, so it cannot tell who runs: ask another, or see "
              "`postrider status`";
    if (why != NULL)
        refuse_recovery(x, why, out);
    else if (owner != 0 && owner != n->identity.id)
        sched_api_not_leader(member_name(x, owner), out);
    else if (x->dry_run)
        write_recovery(x, &out->body);
    else if (owner == 0)
        refuse_recovery(x, "shard 0 has no leader either, and must come first: `postrider shard recover all`", out);
    else
        give_order(x, out);
}

static bool is_shard(const struct wire_cluster *c, json_int_t shard)
{
    return shard >= 0 && shard < pr_wire_shards_end(c) &&
           (c->n_places == 0 || c->places[shard].life != WIRE_SHARD_RETIRED);
}

void sched_api_recovery(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    if (n->join == NULL || n->replicas.end == 0) {
        pr_http_error(out, n->join == NULL ? 404 : 503, "no_cluster", "this node is %s",
                      n->join == NULL ? "alone: its configuration has no cluster" : "without a place in a cluster");
        return;
    }
    json_t *body = sched_api_read_json(req, "shard abandon reset_quotas dry_run reason", out);
    if (body == NULL)
        return;
    struct cluster_map *map = sched_join_known(n->join);
    struct recovering x = {.n = n, .c = &map->c, .dry_run = json_is_true(json_object_get(body, "dry_run"))};
    const json_t *shard = json_object_get(body, "shard");
    if (!json_is_integer(shard))
        pr_http_error(out, 400, "bad_shard", "shard is a number");
    else if (!is_shard(x.c, json_integer_value(shard)))
        pr_http_error(out, 404, "not_found", "there is no such shard");
    else
        recover_shard(&x, (uint32_t)json_integer_value(shard), body, out);
    if (!x.dry_run && x.order.member != 0 && out->status != 421) {
        struct pr_buf target = {0};
        pr_buf_printf(&target, "shard %u", x.order.shard);
        sched_api_audit(n, req, x.order.abandoned ? "shard abandon" : "shard recover", pr_buf_slice(&target),
                        pr_slice_str(pr_tree_text(body, "reason")), out->status);
        pr_buf_fini(&target);
    }
    sched_cluster_map_unref(map);
    json_decref(body);
}
