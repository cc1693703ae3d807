/* The lane's links to the scheduler nodes (common/link/link.h). The lane knows the leader of each shard, and messages about a shard
 * go there. */
#include "common/base/alloc.h"
#include "common/wire/version.h"
#include "deliverer/core/stand_in.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/link/own_faults.h"

static void on_hello(void *data, struct wire_hello *h, struct pr_arena *arena)
{
    struct dlv_worker *w = data;
    h->max_jobs = w->set->lane.jobs_max;
    h->fetches = true;
    dlv_sources_offer(w, h, arena);
}

static void on_up(void *data, struct pr_link *l, const struct wire_hello_ok *h, bool restarted)
{
    struct dlv_worker *w = data;
    (void)h, (void)restarted;
    (void)__atomic_add_fetch(&w->links->n_registered, 1, __ATOMIC_RELEASE);
    pr_info(w->node->log, EV_LANE_UP, PR_U("lane", w->index), PR_S("node", l->name), PR_U("session", l->session));
}

static void on_down(void *data, struct pr_link *l, enum pr_link_loss why, bool was_up)
{
    struct dlv_worker *w = data;
    if (why == PR_LINK_UNLISTED || why == PR_LINK_RENEWED)
        pr_info(w->node->log, EV_LANE_LOST, PR_U("lane", w->index), PR_S("node", l->name), PR_S("reason", pr_link_loss_names[why]));
    else if (why != PR_LINK_RESTARTED && why != PR_LINK_VERSION)
        pr_warn(w->node->log, EV_LANE_LOST, PR_U("lane", w->index), PR_S("node", l->name));
    if (was_up)
        (void)__atomic_sub_fetch(&w->links->n_registered, 1, __ATOMIC_RELEASE);
    for (uint32_t home = 0; home < w->links->n_homes; home++)
        dlv_lane_stand_in_ends(w->lane, home, l->node, pr_clock_now().mono);
    dlv_lane_lost(w->lane, l->node);
}

/* With jobs, the node must notice if this thread alone hangs. */
static bool may_idle(void *data, const struct pr_link *l, pr_mono now)
{
    return dlv_lane_node_lives(((struct dlv_worker *)data)->lane, l->node, now) == 0;
}

static void on_arrived(void *data) { dlv_worker_touch(data); }

static void on_unsent(void *data) { pr_metric_inc1(((struct dlv_worker *)data)->node->metrics, DM_BUS_DROPPED, DM_DROP_NOT_CONNECTED); }

static void on_version_refused(void *data, const struct pr_link *l, uint32_t version)
{
    pr_warn(((struct dlv_worker *)data)->node->log, EV_VERSION_REFUSED, PR_S("node", l->name), PR_U("version", version),
            PR_U("oldest", WIRE_VERSION_OLDEST), PR_U("newest", WIRE_VERSION));
}

static void on_connect_failed(void *data, const char *address, const char *error)
{
    pr_error(((struct dlv_worker *)data)->node->log, EV_FAILED, PR_S("address", address), PR_S("error", error));
}

static void on_too_many(void *data, const char *node)
{
    pr_error(((struct dlv_worker *)data)->node->log, EV_FAILED, PR_S("node", node), PR_S("error", "32 nodes have been seen: restart the deliverer"));
}

static const struct pr_link_role role = {
    .role = WIRE_ROLE_DELIVERER,
    .name = "deliverer",
    .traffic = "It gets its work from there",
    .renews = true,
    .silence_ms = 4000,
    .hello_ms = 100,
    .bulk_hello_ms = 1000,
    .metrics = {DM_BUS_MESSAGES, DM_BUS_PEERS, DM_BUS_DROPPED, DM_DROP_DECODE, DM_DROP_LOST},
    .hello = on_hello,
    .up = on_up,
    .down = on_down,
    .shards = dlv_link_on_shards,
    .bulk = dlv_link_on_bulk,
    .may_idle = may_idle,
    .message = dlv_link_on_message,
    .arrived = on_arrived,
    .unsent = on_unsent,
    .version_refused = on_version_refused,
    .connect_failed = on_connect_failed,
    .too_many = on_too_many,
};

int dlv_links_configure(struct dlv_worker *w, const struct pr_config *c, pr_mono now)
{
    return pr_links_set_nodes(&w->links->nodes, c->cluster.nodes, c->cluster.n_nodes, now);
}

void dlv_links_new(struct dlv_worker *w)
{
    const struct dlv_node *n = w->node;
    w->links = pr_new(struct dlv_links);
    w->links->nodes = (struct pr_links){.role = &role, .ctx = n->bus, .loop = w->loop, .log = n->log, .metrics = n->metrics,
                                  .node_id = pr_slice_str(n->node_id), .http = pr_slice_str(n->http_address), .boot_id = n->boot_id,
                                  .lane = w->index, .data = w};
}

void dlv_links_free(struct dlv_worker *w)
{
    if (w->links != NULL)
        pr_links_fini(&w->links->nodes);
    pr_free(w->links);
}
