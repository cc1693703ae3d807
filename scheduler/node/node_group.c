/* The node as a member of a cluster: its identity, its shards, and its connections to their other replicas.
 *
 * 1. The identity is read; a node without a cluster makes its own. 2. If the node has no place yet (a new directory in
 *    a cluster), everything but the shards starts, and it waits: join.h. 3. With a place the shards start; their first
 *    voters come from the founding record. */
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/load/last_queue.h"
#include "common/conf/shares.h"
#include "common/net/bus/bus_roster.h"
#include "common/sys/clock.h"
#include "scheduler/events/webhooks/webhooks.h"
#include "scheduler/member/level.h"
#include "scheduler/node/data_level.h"
#include "scheduler/node/joining.h"
#include "scheduler/node/replica_keeper.h"
#include "scheduler/node/replica_start.h"
#include "scheduler/node/reporter.h"
#include "scheduler/node/lease_watch.h"
#include "scheduler/shard/limits/shard_stand_in.h"
#include "scheduler/shard/stale/pause.h"
#include "scheduler/shard/stale/stamp.h"
#include "scheduler/state/leases.h"
#include "scheduler/storage/store/kv_rocks.h"
#include "scheduler/reputation/reputation.h"
#include "scheduler/state/keyring.h"

static bool clustered(const struct node *n)
{
    return n->config->cluster.on;
}

static uint32_t shards_on_disk(const char *dir)
{
    uint32_t count = 0;
    while (count < WIRE_HOMES_MAX && sched_replica_is_on_disk(dir, count))
        count++;
    return count;
}

/* ---- identity ---- */

/* A node without a cluster is the only member of its own record. */
static void found_alone(struct node *n, uint32_t shards)
{
    struct identity *me = &n->identity;
    struct wire_member m = {.id = 1, .name = pr_slice_str(n->node_id), .voter = true, .founder = true,
                            .incarnation = me->incarnation};
    struct wire_cluster c = {.cluster_id = me->cluster_id != 0 ? me->cluster_id : pr_random_seed() | 1,
                             .revision = 1,
                             .next_id = 2,
                             .n_homes = shards,
                             .feature_level = sched_level_allowed(n->config, me->level),
                             .members = &m,
                             .n = 1};
    struct pr_arena arena = {0};
    if (clustered(n))
        m = sched_join_member(&n->config->cluster.nodes[n->config->cluster.self], 1, me->incarnation, &arena);
    pr_buf_clear(&me->founding);
    pr_wire_cluster_encode(&c, &me->founding);
    pr_free(me->name);
    me->name = pr_strdup(n->node_id);
    me->cluster_id = c.cluster_id;
    me->id = 1;
    pr_arena_fini(&arena);
}

static int save(struct node *n)
{
    struct pr_buf error = {0};
    int rc = sched_identity_save(n->dir, &n->identity, &error);
    if (rc != 0)
        pr_error(n->log, "identity_not_saved", PR_S("error", pr_buf_cstr(&error)));
    pr_buf_fini(&error);
    return rc;
}

static int node_group_refuse(struct node *n, const char *why, const char *hint)
{
    pr_error(n->log, "identity_refused", PR_S("error", why), PR_S("hint", hint));
    return PR_ECONFLICT;
}

/* Compares the identity in the directory with the configuration. */
static int check_place(struct node *n)
{
    struct identity *me = &n->identity;
    struct cluster_map *founding = NULL;
    if (sched_cluster_map_decode(pr_buf_slice(&me->founding), &founding) != 0)
        return node_group_refuse(n, "the founding record is damaged", "restore the file `identity`, or replace this node");
    uint32_t shards = founding->c.n_homes;
    bool of_cluster = founding->c.n > 1 || founding->c.n_places > 0;
    /* A machine without a cluster uses all features, so it must not begin one at a lower level. */
    bool outdated = !clustered(n) && founding->c.feature_level < sched_level_allowed(n->config, me->level);
    sched_cluster_map_unref(founding);
    if (!clustered(n) && of_cluster)
        return node_group_refuse(n, "this directory belongs to a node of a cluster", "list its nodes under cluster.nodes");
    if (strcmp(me->name, n->node_id) == 0 && !outdated)
        return 0;
    /* A node without a cluster may change its name: until it joins one, it is called like its machine. */
    if (of_cluster)
        return node_group_refuse(n, "this directory belongs to a node with another name", me->name);
    found_alone(n, shards);
    return save(n);
}

/* The lock file is removed, because a restore needs an empty place. */
static int refuse_missing_queue(struct node *n)
{
    struct pr_arena arena = {0};
    const char *last = pr_last_queue_load(n->config, &arena).data_dir;
    if (last != NULL) {
        pr_error(n->log, "queue_missing",
                 PR_S("error", pr_arena_printf(&arena, "%s has no queue, but this machine has had one in %s. Mount its "
                                                       "disk, or restore a backup. To start with an empty queue, run "
                                                       "`postrider queue init`", n->config->data_dir, last)));
        (void)unlink(pr_arena_printf(&arena, "%s/scheduler.lock", n->dir));
        (void)rmdir(n->dir);
    }
    pr_arena_fini(&arena);
    return last == NULL ? 0 : PR_ENOTFOUND;
}

static int know_myself(struct node *n)
{
    struct pr_buf error = {0};
    struct identity *me = &n->identity;
    uint32_t on_disk = shards_on_disk(n->dir);
    int rc = sched_identity_load(n->dir, me, &error);
    if (rc != 0 && rc != PR_ENOTFOUND)
        pr_error(n->log, "identity_unreadable", PR_S("error", pr_buf_cstr(&error)));
    pr_buf_fini(&error);
    if (rc == 0)
        return me->id == 0 ? 0 : check_place(n);
    if (rc != PR_ENOTFOUND)
        return rc;
    if (!clustered(n) && on_disk == 0)
        PR_TRY(refuse_missing_queue(n));
    me->incarnation = pr_random_seed() | 1;
    /* Shards without an identity were made by an earlier version without a cluster. */
    if (!clustered(n) || on_disk > 0)
        found_alone(n, on_disk > 0 ? on_disk : n->config->queue.shards);
    me->started = on_disk > 0;
    return save(n);
}

static void on_peer_frame(void *data, struct pr_peer_frame *frame)
{
    if (frame->shard == WIRE_TO_KEYRING) {
        sched_keyring_hear(((struct node *)data)->keyring, frame->from, frame->bytes, pr_clock_now().mono);
        pr_peer_frame_free(frame);
        return;
    }
    if (frame->shard == WIRE_TO_NODE) {
        sched_reporter_hear(data, frame);
        pr_peer_frame_free(frame);
        return;
    }
    struct sched_shard_post *item = pr_new(struct sched_shard_post);
    item->kind = SHARD_POST_PEER;
    item->frame = frame;
    if (sched_node_to_shard(data, frame->shard, item) != 0)
        sched_shard_post_free(item);
}

/* ---- shards ---- */

/* A cluster's members and the backups' storage notice an older queue by themselves, and can repair it. */
static int pause_older_queue(struct node *n, uint32_t shards)
{
    enum { PAUSE_MS = 60000 };
    if (clustered(n) || n->config->backup.to != NULL || !sched_stamp_is_older(n->config, n->dir))
        return 0;
    int rc = sched_stale_pause(n->writes, shards, STALE_BY_STAMP, "older than the queue that last ran here", PAUSE_MS);
    const struct pr_row lost = {ROW_READERS_LOST, .number = pr_clock_now().wall.ms};
    for (uint32_t i = 0; rc == 0 && i < shards; i++)
        rc = sched_write_row(n->writes, i, &lost, PAUSE_MS);
    if (rc != 0)
        pr_error(n->log, "queue_not_paused", PR_S("error", pr_strerror(rc)),
                 PR_S("hint", "it is older than the queue that last ran here: use `postrider restore` on a copy of it"));
    return rc;
}

int sched_node_group_serve(struct node *n)
{
    if (n->keeper == NULL)
        PR_TRY(sched_keeper_new(n, &n->keeper));
    struct cluster_map *record = sched_keeper_record(n->keeper);
    uint32_t shards = record->c.n_homes;
    if (shards != n->config->queue.shards)
        pr_warn(n->log, "shards_fixed", PR_U("configured", n->config->queue.shards), PR_U("used", shards),
                PR_S("hint", "the number of shards is fixed when the queue is made"));
    uint64_t budget = n->config->budget.memory_bytes, needs = pr_shares_scheduler_needs(n->config, sched_replicas_expected(n, &record->c));
    if (budget > 0 && needs > budget)
        pr_warn(n->log, "memory_budget_small", PR_U("bytes", budget), PR_U("needs_bytes", needs),
                PR_S("hint", "allow more memory, or remove queue.snapshot, queue.memtable and queue.cache from the file"));
    if (clustered(n)) {
        sched_join_map(n->join, sched_cluster_map_ref(record));
        sched_node_group_news(n);
    }
    sched_data_level_tend(n);
    sched_node_tell_bus(n, BUS_POST_SHARDS, shards);
    sched_node_writes_start(n);
    PR_TRY(sched_keeper_open(n->keeper));
    if (!n->identity.started) {
        n->replicas.founded = !n->identity.added;
        n->identity.started = true;
        PR_TRY(save(n));
    }
    PR_TRY(pause_older_queue(n, shards));
    sched_stamp_machine(n->config, n->dir, n->log);
    n->replicas.homes = shards;
    n->replicas.end = pr_wire_shards_end(&record->c);
    sched_node_books_update(n); /* before any mail can leave */
    n->consumers = sched_consumers_start(sched_node_events(n), n->config);
    n->webhooks = sched_webhooks_new(sched_node_events(n));
    n->suppressor = sched_suppressor_start(&n->replicas, n->writes, n->config, n->log, n->metrics);
    n->reputation = sched_reputation_new((struct reputation_node){&n->replicas, n->writes, n->log, n->metrics});
    sched_node_tell_bus(n, BUS_POST_OPEN, shards);
    pr_info(n->log, "serving", PR_U("shards", shards), PR_S("bus", n->config->bus.address));
    if (!clustered(n))
        return 0;
    PR_TRY(sched_reporter_start(n, &n->reporter));
    return sched_keeper_watch(n->keeper);
}

/* ---- the other nodes ---- */

static void on_placed(void *data)
{
    struct node *n = data;
    n->record_is_recent = true;
    atomic_store(&n->placed, true);
    (void)uv_async_send(&n->news);
}

static void on_standing(void *data) { (void)uv_async_send(&((struct node *)data)->news); }

static const struct pr_conf_node *own_node(const struct node *n) { return &n->config->cluster.nodes[n->config->cluster.self]; }

/* grown: our node, if the configuration is that of a single machine. */
static int start_ways(struct node *n, const struct pr_conf_node *grown)
{
    struct peer_lanes *peers = NULL;
    struct join *join = NULL;
    struct peer_lanes_options po = {.ctx = n->bus_ctx, .address = (grown != NULL ? grown : own_node(n))->peer_address, .log = n->log,
                                    .queue_bytes = pr_share_of_peer(n->config), .on_frame = on_peer_frame, .data = n};
    struct join_options jo = {
        .ctx = n->bus_ctx,
        .config = n->config,
        .self = grown,
        .log = n->log,
        .dir = n->dir,
        .n_shards = n->config->queue.shards,
        .held_level = sched_level_ceiling(n->first_config),
        .identity = &n->identity,
        .on_placed = on_placed,
        .on_standing = on_standing,
        .on_failed = sched_node_fatal,
        .data = n,
    };
    n->directory = sched_directory_new();
    sched_lease_watch_start(n, grown != NULL);
    PR_TRY(sched_peer_lanes_start(&po, &peers));
    n->peers = peers;
    PR_TRY(sched_join_start(&jo, &join));
    n->join = join;
    return 0;
}

int sched_node_group_grow(struct node *n, const struct pr_conf_node *self, struct shard_options *ret_options)
{
    PR_TRY(start_ways(n, self));
    sched_replica_cluster_options(n, sched_join_known(n->join), ret_options);
    REPLICAS_EACH (i, &n->replicas) {
        struct sched_shard_post *item = pr_new(struct sched_shard_post);
        item->kind = SHARD_POST_CONNECT;
        item->options = ret_options;
        if (sched_node_to_shard(n, i, item) != 0)
            sched_shard_post_free(item);
    }
    sched_node_group_news(n);
    sched_bus_server_widen(n->bus, self, &(struct bus_server_options){.answer_join = sched_node_group_answer, .take_peer = sched_node_group_take});
    PR_TRY(sched_reporter_start(n, &n->reporter));
    PR_TRY(sched_keeper_watch(n->keeper));
    return sched_joining_start(n, self);
}

int sched_node_group_start(struct node *n)
{
    enum { RECORD_WAIT_MS = 15000 }; /* it knows the keys that have joined only when it has replayed shard 0 */
    if (clustered(n) && n->config->cluster.self == SIZE_MAX)
        return node_group_refuse(n, "this machine is not in cluster.nodes", n->config->cluster.joined != 0 ? "it has joined without the role scheduler" : "this machine is not in cluster.nodes");
    struct bulk_limits limits;
    pr_bulk_limits_default(&limits);
    n->budget = pr_bulk_budget_new(&limits);
    n->stores = pr_kv_rocks_pool_new(pr_shares_of_shard(n->config, 1).cache_bytes, uv_available_parallelism());
    n->leases = sched_leases_new(n->boot_id);
    n->stand_ins = sched_quota_stand_ins_new();
    int rc = know_myself(n);
    n->placed_before = n->identity.id != 0;
    pr_bus_ctx_await_keys(n->bus_ctx, n->placed_before || n->config->cluster.joined != 0 ? RECORD_WAIT_MS : 0);
    if (rc == 0 && n->placed_before)
        rc = sched_keeper_new(n, &n->keeper);
    if (rc == 0 && clustered(n))
        rc = start_ways(n, NULL);
    return rc;
}

void sched_node_group_news(struct node *n)
{
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    if (map != NULL)
        sched_peer_lanes_set(n->peers, n->identity.id, !sched_join_may_vote(n->join),
                             sched_join_refused(n->join, &map->c, n->identity.level), map, n->config);
    sched_joining_news(n);
    sched_cluster_map_unref(map);
}

void sched_node_group_config(struct node *n)
{
    if (n->join == NULL)
        return;
    sched_join_config(n->join, n->config);
    sched_node_group_news(n);
}

void sched_node_group_answer(void *data, const struct wire_join *ask, struct pr_arena *arena, struct wire_join_ok *ret)
{
    struct node *n = data;
    sched_join_answer(n->join, ask, arena, ret);
}

bool sched_node_group_take(void *data, struct pr_bus_msg *msg)
{
    struct node *n = data;
    return pr_peers_take(sched_peer_lanes_peers(n->peers), msg);
}

bool sched_node_group_left(struct node *n)
{
    bool leads = false;
    unsigned ticket = sched_replicas_enter(&n->replicas);
    REPLICAS_EACH (i, &n->replicas)
        leads = leads || sched_shard_leads(n->replicas.of[i]);
    sched_replicas_leave(&n->replicas, ticket);
    return !leads;
}

/* In a cluster of one there is no node to hand over to. */
static bool is_alone(struct node *n)
{
    struct cluster_map *map = sched_join_known(n->join);
    bool alone = map == NULL || map->c.n < 2;
    sched_cluster_map_unref(map);
    return alone;
}

bool sched_node_group_leave(struct node *n)
{
    if (n->join == NULL || is_alone(n))
        return false;
    REPLICAS_EACH (i, &n->replicas) {
        struct sched_shard_post *item = pr_new(struct sched_shard_post);
        item->kind = SHARD_POST_LEAVE;
        if (sched_node_to_shard(n, i, item) != 0)
            sched_shard_post_free(item);
    }
    return !sched_node_group_left(n);
}

void sched_node_group_stop(struct node *n)
{
    sched_reporter_stop(n->reporter);
    sched_keeper_free(n->keeper);
}

void sched_node_group_free(struct node *n)
{
    if (n->replicas.homes > 0)
        sched_stamp_machine(n->config, n->dir, n->log);
    if (n->peers != NULL)
        sched_peer_lanes_stop(n->peers);
    sched_join_stop(n->join);
    sched_directory_free(n->directory);
    sched_quota_stand_ins_free(n->stand_ins);
    sched_leases_free(n->leases);
    pr_bulk_budget_free(n->budget);
    pr_kv_rocks_pool_free(n->stores);
    sched_identity_fini(&n->identity);
}
