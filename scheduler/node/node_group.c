/* The node as a member of a cluster: its identity, its shards, and its connections to their other replicas.
 *
 * 1. The identity is read; a node without a cluster makes its own. 2. If the node has no place yet (a new directory in
 *    a cluster), everything but the shards starts, and it waits: join.h. 3. With a place the shards start; their first
 *    voters come from the founding record. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/alloc.h"
#include "common/conf/shares.h"
#include "common/sys/clock.h"
#include "common/sys/in_hand.h"
#include "common/wire/version.h"
#include "scheduler/api/context.h"

static bool clustered(const struct node *n)
{
    return n->config->cluster.n_listed > 0;
}

static char *shard_path(const char *dir, uint32_t shard)
{
    struct pr_buf b = {0};
    pr_buf_printf(&b, "%s/shard-%02u", dir, shard);
    return pr_buf_steal(&b, NULL);
}

/* Counts the shards that exist on disk. An empty directory does not count, because the disk to be mounted there may be
 * missing. */
static uint32_t shards_on_disk(const char *dir)
{
    uint32_t count = 0;
    struct stat st;
    for (; count < WIRE_SHARDS_MAX; count++) {
        struct pr_buf log = {0};
        char *path = shard_path(dir, count);
        pr_buf_printf(&log, "%s/log", path);
        int rc = stat(pr_buf_cstr(&log), &st);
        pr_buf_fini(&log);
        pr_free(path);
        if (rc != 0)
            break;
    }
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
                             .members = &m,
                             .n = 1};
    struct pr_arena arena = {0};
    if (clustered(n)) {
        m = sched_join_member(&n->config->cluster.nodes[n->config->cluster.self], 1, me->incarnation, &arena);
        c.feature_level = WIRE_FEATURE_LEVEL;
    }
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
static int check_place(struct node *n, uint32_t on_disk)
{
    struct identity *me = &n->identity;
    struct cluster_map *founding = NULL;
    if (sched_cluster_map_decode(pr_buf_slice(&me->founding), &founding) != 0)
        return node_group_refuse(n, "the founding record is damaged", "restore the file `identity`, or replace this node");
    uint32_t shards = founding->c.n_homes;
    size_t members = founding->c.n;
    sched_cluster_map_unref(founding);
    if (me->started && on_disk < shards)
        return node_group_refuse(n, "the directory of a shard is missing, or empty",
                      "mount its disk; if the disk is lost, its votes are lost too: replace this node");
    if (!clustered(n) && members > 1)
        return node_group_refuse(n, "this directory belongs to a node of a cluster", "list its nodes under cluster.nodes");
    if (strcmp(me->name, n->node_id) == 0)
        return 0;
    /* A node without a cluster may change its name: until it joins one, it is called like its machine. */
    if (members > 1)
        return node_group_refuse(n, "this directory belongs to a node with another name", me->name);
    found_alone(n, shards);
    return save(n);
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
        return me->id == 0 ? 0 : check_place(n, on_disk);
    if (rc != PR_ENOTFOUND)
        return rc;
    me->incarnation = pr_random_seed() | 1;
    /* Shards without an identity were made by an earlier version without a cluster. */
    if (!clustered(n) || on_disk > 0)
        found_alone(n, on_disk > 0 ? on_disk : n->config->queue.shards);
    me->started = on_disk > 0;
    return save(n);
}

/* ---- callbacks of the shards ---- */

static void to_bus(void *data, struct bus_post *post)
{
    struct node *n = data;
    sched_bus_server_post(atomic_load(&n->bus), post);
}

static void to_peer(void *data, uint64_t to, enum pr_peer_channel channel, uint32_t shard, struct pr_slice frame)
{
    struct node *n = data;
    pr_peers_send(sched_peer_lanes_peers(n->peers), to, channel, shard, frame);
}

static struct cluster_map *cluster(void *data)
{
    struct node *n = data;
    return sched_join_known(n->join);
}

static uint32_t level(void *data, uint64_t member)
{
    struct node *n = data;
    return sched_join_level(n->join, member);
}

static bool counts_on(void *data, uint64_t member, uint64_t revision)
{
    struct node *n = data;
    uint32_t shards = n->replicas.end;
    bool counts = shards == 0;
    pthread_mutex_lock(&n->lock); /* the shards are removed under this lock when the node stops */
    for (uint32_t i = 0; i < shards && !counts; i++) {
        struct sched_shard_view v = {.revision = 0};
        if (n->replicas.of[i] != NULL)
            sched_shard_view(n->replicas.of[i], &v);
        counts = v.revision < revision || sched_cluster_counts_on(&v.members, member);
    }
    pthread_mutex_unlock(&n->lock);
    return counts;
}

static bool all_led(void *data, uint64_t without)
{
    struct node *n = data;
    uint32_t shards = n->replicas.end;
    bool led = shards > 0;
    pthread_mutex_lock(&n->lock);
    for (uint32_t i = 0; i < shards && led; i++) {
        struct sched_shard_view v = {.leader_id = 0};
        if (n->replicas.of[i] != NULL)
            sched_shard_view(n->replicas.of[i], &v);
        led = v.leader_id != 0 && v.leader_id != without;
    }
    pthread_mutex_unlock(&n->lock);
    return led;
}

static size_t asking(void *data, uint64_t for_ms, struct pr_arena *arena, struct wire_member *out, size_t max)
{
    struct node *n = data;
    return sched_join_pending(n->join, for_ms, arena, out, max);
}

static void on_cluster(void *data, struct cluster_map *map)
{
    struct node *n = data;
    sched_join_map(n->join, map);
    (void)uv_async_send(&n->news);
}

int sched_node_to_shard(void *data, uint32_t shard, struct sched_shard_post *item)
{
    struct node *n = data;
    return sched_replicas_post(&n->replicas, shard, item);
}

static void on_peer_frame(void *data, struct pr_peer_frame *frame)
{
    struct sched_shard_post *item = pr_new(struct sched_shard_post);
    item->kind = SHARD_POST_PEER;
    item->frame = frame;
    if (sched_node_to_shard(data, frame->shard, item) != 0)
        sched_shard_post_free(item);
}

/* ---- shards ---- */

static size_t founders(const struct cluster_map *founding, uint64_t *out)
{
    size_t n = 0;
    for (size_t i = 0; i < founding->c.n; i++)
        if (founding->c.members[i].founder)
            out[n++] = founding->c.members[i].id;
    return n;
}

static struct in_hand *in_hand_in(const char *dir)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/in-hand", dir);
    struct in_hand *h = pr_in_hand_open(pr_buf_cstr(&path));
    pr_buf_fini(&path);
    return h;
}

static int start_shard(struct node *n, uint32_t id, struct cluster_map *founding)
{
    uint64_t voters[WIRE_MEMBERS_MAX];
    struct pr_buf text = {0};
    struct shard *s = NULL;
    char *dir = shard_path(n->dir, id);
    struct shard_options o = {
        .id = id,
        .n_homes = founding->c.n_homes,
        .n_local = founding->c.n_homes,
        .config = n->config,
        .log = n->log,
        .metrics = n->metrics,
        .sources = n->sources,
        .stops = n->stops,
        .silences = n->silences,
        .writes = n->writes,
        .node_id = pr_slice_str(n->node_id),
        .dir = dir,
        .raft_id = n->identity.id,
        .join = n->identity.added,
        .to_bus = to_bus,
        .to_shard = sched_node_to_shard,
        .on_fatal = sched_node_fatal,
        .data = n,
    };
    if (clustered(n)) {
        o.voters = voters;
        o.n_voters = n->identity.added ? 0 : founders(founding, voters);
        o.budget = n->budget;
        o.directory = n->directory;
        o.founding = founding;
        o.to_peer = to_peer;
        o.cluster = cluster;
        o.level = level;
        o.counts_on = counts_on;
        o.all_led = all_led;
        o.asking = asking;
        o.on_cluster = on_cluster;
    }
    (void)mkdir(dir, 0750);
    o.in_hand = in_hand_in(dir);
    int rc = sched_shard_start(&o, &s, &text);
    if (rc != 0)
        pr_error(n->log, "shard_failed", PR_U("shard", id), PR_S("error", text.len > 0 ? pr_buf_cstr(&text) : pr_strerror(rc)));
    else
        sched_replicas_add(&n->replicas, id, s);
    pr_buf_fini(&text);
    pr_free(dir);
    return rc;
}

struct starting {
    struct node *node;
    struct cluster_map *founding;
    uint32_t id;
    int rc;
    bool has_thread;
    pthread_t thread;
};

static void *start_one(void *data)
{
    struct starting *s = data;
    s->rc = start_shard(s->node, s->id, s->founding);
    return NULL;
}

/* Starts all shards in parallel. Each reads its log and creates the first file of a new one, which is slow on a busy
 * disk, and after a power cut the whole cluster waits for it. */
static int start_shards(struct node *n, uint32_t count, struct cluster_map *founding)
{
    struct starting *all = pr_calloc(count, sizeof *all);
    int rc = 0;
    for (uint32_t i = 0; i < count; i++) {
        all[i] = (struct starting){.node = n, .founding = founding, .id = i};
        all[i].has_thread = pthread_create(&all[i].thread, NULL, start_one, &all[i]) == 0;
        if (!all[i].has_thread)
            (void)start_one(&all[i]);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (all[i].has_thread)
            (void)pthread_join(all[i].thread, NULL);
        rc = rc != 0 ? rc : all[i].rc;
    }
    pr_free(all);
    return rc;
}

static void tell_bus(struct node *n, enum bus_post_kind kind, uint32_t shards)
{
    struct bus_post *post = sched_bus_post_new(kind);
    post->shard = shards;
    sched_bus_server_post(atomic_load(&n->bus), post);
}

int sched_node_group_serve(struct node *n)
{
    struct cluster_map *founding = NULL;
    PR_TRY(sched_cluster_map_decode(pr_buf_slice(&n->identity.founding), &founding));
    uint32_t shards = founding->c.n_homes;
    if (shards != n->config->queue.shards)
        pr_warn(n->log, "shards_fixed", PR_U("configured", n->config->queue.shards), PR_U("used", shards),
                PR_S("hint", "the number of shards is fixed when the queue is made"));
    uint64_t budget = n->config->budget.memory_bytes, needs = pr_shares_scheduler_needs(n->config, shards);
    if (budget > 0 && needs > budget)
        pr_warn(n->log, "memory_budget_small", PR_U("bytes", budget), PR_U("needs_bytes", needs),
                PR_S("hint", "allow more memory, or remove queue.snapshot, queue.memtable and queue.cache from the file"));
    if (clustered(n))
        sched_node_group_news(n);
    atomic_store(&n->shards_expected, shards);
    pr_metrics_show(n->metrics, "shard", shards);
    tell_bus(n, BUS_POST_SHARDS, shards);
    sched_node_writes_start(n);
    int rc = start_shards(n, shards, founding);
    sched_cluster_map_unref(founding);
    if (rc == 0 && !n->identity.started) {
        n->identity.started = true;
        rc = save(n);
    }
    if (rc != 0)
        return rc;
    n->replicas.homes = shards;
    n->replicas.end = shards;
    sched_node_books_update(n); /* before any mail can leave */
    n->consumers = sched_consumers_start(sched_node_events(n), n->config);
    n->suppressor = sched_suppressor_start(&n->replicas, n->config, n->log, n->metrics);
    tell_bus(n, BUS_POST_OPEN, shards);
    pr_info(n->log, "serving", PR_U("shards", shards), PR_S("bus", n->config->bus.address));
    return 0;
}

/* ---- the other nodes ---- */

static void on_placed(void *data)
{
    struct node *n = data;
    atomic_store(&n->placed, true);
    (void)uv_async_send(&n->news);
}

static int start_ways(struct node *n)
{
    struct peer_lanes_options po = {.ctx = n->bus_ctx, .config = n->config, .log = n->log,
                                    .queue_bytes = pr_share_of_peer(n->config), .on_frame = on_peer_frame, .data = n};
    struct join_options jo = {
        .ctx = n->bus_ctx,
        .config = n->config,
        .log = n->log,
        .dir = n->dir,
        .n_shards = n->config->queue.shards,
        .identity = &n->identity,
        .on_placed = on_placed,
        .on_failed = sched_node_fatal,
        .data = n,
    };
    struct bulk_limits limits;
    pr_bulk_limits_default(&limits);
    n->budget = pr_bulk_budget_new(&limits);
    n->directory = sched_directory_new();
    int rc = sched_peer_lanes_start(&po, &n->peers);
    return rc != 0 ? rc : sched_join_start(&jo, &n->join);
}

int sched_node_group_start(struct node *n)
{
    if (clustered(n) && n->config->cluster.self == SIZE_MAX)
        return node_group_refuse(n, "this machine is none of cluster.nodes", "this machine is not in cluster.nodes");
    int rc = know_myself(n);
    n->placed_before = n->identity.id != 0;
    if (rc == 0 && clustered(n))
        rc = start_ways(n);
    return rc;
}

void sched_node_group_news(struct node *n)
{
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    if (map != NULL)
        sched_peer_lanes_set(n->peers, n->identity.id, map, n->config);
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
    for (uint32_t i = 0; i < n->replicas.end; i++)
        if (sched_shard_leads(n->replicas.of[i]))
            return false;
    return true;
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
    for (uint32_t i = 0; i < n->replicas.end; i++) {
        struct sched_shard_post *item = pr_new(struct sched_shard_post);
        item->kind = SHARD_POST_LEAVE;
        if (sched_node_to_shard(n, i, item) != 0)
            sched_shard_post_free(item);
    }
    return !sched_node_group_left(n);
}

void sched_node_group_stop(struct node *n)
{
    struct shard *shards[WIRE_SHARDS_MAX];
    /* From now on the bus finds no shards; it still sends their last messages. */
    unsigned wait = 0;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        sched_replicas_withdraw(&n->replicas, i);
    while (!sched_replicas_unused(&n->replicas, &wait))
        uv_sleep(1);
    pthread_mutex_lock(&n->lock);
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        shards[i] = sched_replicas_take(&n->replicas, i);
    pthread_mutex_unlock(&n->lock);
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        if (shards[i] != NULL)
            sched_shard_stop(shards[i]);
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        if (shards[i] != NULL)
            sched_shard_join(shards[i]);
}

void sched_node_group_free(struct node *n)
{
    if (n->peers != NULL)
        sched_peer_lanes_stop(n->peers);
    sched_join_stop(n->join);
    sched_directory_free(n->directory);
    pr_bulk_budget_free(n->budget);
    sched_identity_fini(&n->identity);
}
