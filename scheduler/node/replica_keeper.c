/* The holdings are on disk before a directory is created or deleted. So after a crash a directory that they do not list
 * is rubbish, and one that they list as made and that is missing is a lost disk. */
#include "scheduler/node/replica_keeper.h"

#include <errno.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/tick/tick.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "scheduler/member/recovery.h"
#include "scheduler/node/recovery.h"
#include "scheduler/node/replica_start.h"

enum { RETRY_MS = 10000 };

struct replica_keeper {
    struct node *n;
    struct holdings held;
    struct cluster_map *map;
    bool stored; /* there is a file of holdings */
    bool running[WIRE_SHARDS_MAX];
    unsigned waits[WIRE_SHARDS_MAX]; /* for the readers of one that is no longer held */
    bool dirty;                      /* the file lacks a change */
    uint64_t recovered;              /* the latest recovery; the file gets each at once, for the next start */
    pr_mono retry;
    struct pr_worker *worker;
    uv_timer_t timer;
};

static bool save(struct replica_keeper *k)
{
    struct pr_buf error = {0};
    pr_buf_clear(&k->held.record);
    pr_wire_cluster_encode(&k->map->c, &k->held.record);
    k->dirty = sched_holdings_save(k->n->dir, &k->held, &error) != 0;
    k->stored = k->stored || !k->dirty;
    if (k->dirty)
        pr_error(k->n->log, "replicas_not_saved", PR_S("error", pr_buf_cstr(&error)));
    pr_buf_fini(&error);
    return !k->dirty;
}

static bool remove_directory(struct replica_keeper *k, uint32_t shard)
{
    pr_assert(!k->running[shard] && k->held.ids[shard] == 0);
    char *path = sched_replica_path(k->n->dir, shard);
    int err = pr_file_remove_tree(path);
    bool empty = err == 0 || err == ENOENT || pr_file_dir_empty(path, true) == 0; /* a mount point stays */
    if (!empty)
        pr_error(k->n->log, "replica_not_deleted", PR_S("path", path), PR_S("error", strerror(err)));
    pr_free(path);
    return empty;
}

static int load(struct replica_keeper *k)
{
    const struct identity *me = &k->n->identity;
    struct pr_buf error = {0};
    int rc = sched_holdings_load(k->n->dir, &k->held, &error);
    k->stored = rc == 0;
    if (rc != 0 && rc != PR_ENOTFOUND)
        pr_error(k->n->log, "identity_unreadable", PR_S("error", pr_buf_cstr(&error)));
    else
        rc = sched_cluster_map_decode(pr_buf_slice(k->stored ? &k->held.record : &me->founding), &k->map);
    pr_buf_fini(&error);
    for (uint32_t s = 0; rc == 0 && !k->stored && s < WIRE_SHARDS_MAX; s++) {
        k->held.ids[s] = sched_cluster_replica_of(&k->map->c, s, me->id);
        k->held.made[s] = k->held.ids[s] != 0 && me->started;
    }
    return rc;
}

int sched_keeper_new(struct node *n, struct replica_keeper **ret)
{
    struct replica_keeper *k = pr_new(struct replica_keeper);
    k->n = n;
    int rc = load(k);
    for (uint32_t s = 0; rc == 0 && s < WIRE_SHARDS_MAX; s++)
        if (k->held.made[s] && !sched_replica_is_on_disk(n->dir, s)) {
            pr_error(n->log, "identity_refused", PR_S("error", "the directory of a shard is missing, or empty"),
                     PR_U("shard", s),
                     PR_S("hint", "mount its disk; if the disk is lost, its votes are lost too: replace this node"));
            rc = PR_ECONFLICT;
        }
    if (rc == 0)
        *ret = k;
    else
        sched_keeper_free(k);
    return rc;
}

struct cluster_map *sched_keeper_record(const struct replica_keeper *k) { return k->map; }

static const struct wire_recovery *recovery_due(const struct replica_keeper *k, uint32_t shard)
{
    return sched_recovery_due(&k->map->c, shard, k->n->identity.id, k->held.ids[shard]);
}

int sched_keeper_open(struct replica_keeper *k)
{
    uint64_t ids[WIRE_SHARDS_MAX];
    bool news = false;
    if (k->n->directory != NULL)
        (void)sched_directory_fence(k->n->directory, &k->map->c);
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++) {
        ids[s] = recovery_due(k, s) == NULL ? k->held.ids[s] : 0; /* its files may be half converted */
        k->n->shards_expected += ids[s] != 0;
        if (k->stored && k->held.ids[s] == 0)
            (void)remove_directory(k, s);
    }
    PR_TRY(sched_replicas_start(k->n, ids, k->map));
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++) {
        k->running[s] = ids[s] != 0;
        news = news || (k->running[s] && !k->held.made[s]);
        k->held.made[s] = k->held.made[s] || k->running[s];
    }
    return k->stored && news && !save(k) ? PR_EIO : 0;
}

/* ---- following the record ---- */

static uint64_t wanted(const struct replica_keeper *k, uint32_t shard)
{
    return sched_cluster_replica_of(&k->map->c, shard, k->n->identity.id);
}

/* A replica of a group that was replaced stays, fenced, until the new one has had a leader. If the recovery fails, it
 * is the best one that is left. */
static bool is_spare(const struct replica_keeper *k, uint32_t shard)
{
    const struct wire_recovery *r = pr_wire_recovery_of(&k->map->c, shard);
    struct directory_past past;
    if (r == NULL || r->abandoned || pr_wire_generation_of(k->held.ids[shard]) >= r->generation ||
        (shard < k->map->c.n_places && k->map->c.places[shard].life == WIRE_SHARD_RETIRED))
        return false;
    sched_directory_past(k->n->directory, shard, pr_clock_now().mono, &past);
    return past.term < r->term;
}

static void withdraw(struct replica_keeper *k, uint32_t shard)
{
    if (!sched_replicas_has(&k->n->replicas, shard))
        return;
    k->waits[shard] = 0;
    k->dirty = true;
    sched_replicas_withdraw(&k->n->replicas, shard);
}

static void give_up(struct replica_keeper *k)
{
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++) {
        if (k->held.ids[s] == 0 || k->held.ids[s] == wanted(k, s))
            continue;
        const struct wire_recovery *due = recovery_due(k, s);
        if (due == NULL && is_spare(k, s))
            continue;
        withdraw(k, s);
        if (due != NULL && !due->abandoned)
            continue;
        k->held.ids[s] = 0;
        k->held.made[s] = false;
        k->dirty = true;
    }
}

static void stop_unused(struct replica_keeper *k)
{
    pr_assert(!k->dirty);
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++) {
        if (!k->running[s] || sched_replicas_has(&k->n->replicas, s) ||
            !sched_replicas_unused(&k->n->replicas, &k->waits[s]))
            continue;
        struct shard *shard = sched_replicas_take(&k->n->replicas, s);
        sched_shard_stop(shard);
        sched_shard_join(shard);
        k->running[s] = false;
        sched_node_tell_bus(k->n, BUS_POST_REPLICA_GONE, s);
        if (k->held.ids[s] == 0 && remove_directory(k, s))
            pr_info(k->n->log, "replica_deleted", PR_U("shard", s));
    }
}

static bool start_new(struct replica_keeper *k)
{
    uint64_t ids[WIRE_SHARDS_MAX] = {0};
    bool any = false, all = true;
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++) {
        if (k->running[s] || wanted(k, s) == 0)
            continue;
        const struct wire_recovery *due = recovery_due(k, s);
        if (due == NULL && k->held.ids[s] != 0 && k->held.ids[s] != wanted(k, s))
            continue; /* a spare one, after a recovery that failed here */
        if ((k->held.ids[s] == 0 && !remove_directory(k, s)) ||
            (due != NULL && (!save(k) || sched_node_recover(k->n, &k->map->c, due) != 0))) {
            all = false;
            continue;
        }
        ids[s] = k->held.ids[s] = wanted(k, s);
        sched_node_tell_bus(k->n, BUS_POST_REPLICA_GONE, s);
        any = true;
    }
    if (!any || !save(k))
        return all && !any;
    pr_assert(k->stored && !k->dirty);
    all = sched_replicas_start(k->n, ids, k->map) == 0 && all;
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++) {
        if (ids[s] == 0 || !sched_replicas_has(&k->n->replicas, s))
            continue;
        k->running[s] = k->held.made[s] = true;
        sched_node_tell_bus(k->n, BUS_POST_REPLICA, s);
        pr_info(k->n->log, "replica_started", PR_U("shard", s));
    }
    return save(k) && all;
}

static void look(uv_timer_t *t)
{
    struct replica_keeper *k = t->data;
    (void)uv_timer_start(t, look, pr_tick_in(uv_now(t->loop), PR_TICK_SLOW_MS), 0);
    struct cluster_map *map = k->n->join == NULL ? NULL : sched_join_known(k->n->join);
    pr_mono now = pr_clock_now().mono;
    /* An older record may list a replica that was deleted. One without this node is from after its removal, and the
     * operator decides about what is left. */
    if (map != NULL && map->c.revision > k->map->c.revision &&
        sched_cluster_by_id(&map->c, k->n->identity.id) != NULL) {
        sched_cluster_map_unref(k->map);
        uint64_t recovered = sched_directory_fence(k->n->directory, &map->c);
        k->dirty = k->dirty || recovered != k->recovered;
        k->recovered = recovered;
        k->map = sched_cluster_map_ref(map);
        k->n->replicas.end = pr_wire_shards_end(&map->c);
    }
    sched_cluster_map_unref(map);
    if ((k->map->c.n_places == 0 && k->map->c.n_recoveries == 0) || k->n->stopping || now.ms < k->retry.ms)
        return;
    give_up(k);
    if (!k->dirty || save(k)) {
        stop_unused(k);
        if (start_new(k))
            return;
    }
    k->retry = pr_mono_add(now, RETRY_MS);
    pr_problem(k->n->log, PR_PROBLEM_REPLICA_DAMAGED, PR_SLICE_LIT("new replicas"), 2ULL * RETRY_MS,
               "This scheduler cannot create or delete a replica in %s; its log says why. Moves to and from it wait.",
               k->n->dir);
}

static int on_start(struct pr_worker *w, uv_loop_t *loop, void *data)
{
    struct replica_keeper *k = data;
    (void)w;
    (void)uv_timer_init(loop, &k->timer);
    k->timer.data = k;
    (void)uv_timer_start(&k->timer, look, 0, 0);
    return 0;
}

static void on_stop(struct pr_worker *w, void *data)
{
    (void)w;
    uv_close((uv_handle_t *)&((struct replica_keeper *)data)->timer, NULL);
}

int sched_keeper_watch(struct replica_keeper *k)
{
    static const struct pr_worker_ops ops = {.start = on_start, .stop = on_stop};
    return pr_worker_start(&ops, k, "replicas", &k->worker);
}

static void stop_all(struct replicas *r)
{
    struct shard *shards[WIRE_SHARDS_MAX];
    unsigned wait = 0;
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++)
        sched_replicas_withdraw(r, s);
    while (!sched_replicas_unused(r, &wait))
        uv_sleep(1);
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++) {
        shards[s] = sched_replicas_take(r, s);
        if (shards[s] != NULL)
            sched_shard_stop(shards[s]);
    }
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++)
        if (shards[s] != NULL)
            sched_shard_join(shards[s]);
}

void sched_keeper_free(struct replica_keeper *k)
{
    if (k == NULL)
        return;
    if (k->worker != NULL) {
        pr_worker_stop(k->worker);
        pr_worker_join(k->worker);
    }
    stop_all(&k->n->replicas);
    sched_cluster_map_unref(k->map);
    pr_buf_fini(&k->held.record);
    pr_free(k);
}
