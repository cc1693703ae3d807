/* The thread holds no replica while it waits for the storage, and it may wait for ever. So the main thread watches it.
 */
#include "scheduler/journal/uploader.h"

#include <stdio.h>

#include "common/backup/catalog.h"
#include "common/base/alloc.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/events/follower.h"
#include "scheduler/journal/segment.h"

enum { EVERY_MS = 15000, RETRY_MS = 5000, LOOK_MS = 1000, COMMIT_MS = 5000, STOP_MS = 2000 };
enum { BEHIND_MS = 60000, PROBLEM_MS = 3000, ERROR_MAX = 320 };

struct uploader {
    struct event_node node;
    struct follower follower;
    _Atomic uint64_t cluster_id;
    _Atomic uint64_t stored_ms[WIRE_SHARDS_MAX]; /* monotonic: the storage has what happened before */
    pthread_mutex_t lock;
    char error[ERROR_MAX]; /* under the lock: why the last upload failed */

    pr_mono led_since[WIRE_SHARDS_MAX]; /* of the main thread */

    /* Of the thread. */
    struct pr_storage *storage;
    struct pr_config *opened; /* a reference */
    pr_mono due[WIRE_SHARDS_MAX];
};

/* ---- the thread ---- */

static void close_storage(void *data)
{
    struct uploader *u = data;
    pr_storage_close(u->storage);
    pr_config_unref(u->opened);
    u->storage = NULL;
    u->opened = NULL;
}

/* Rows are dropped once they are stored. So they must not go to a directory that only this node sees, or under a key
 * that only this node has. */
static int check_owner(struct uploader *u, struct pr_buf *reterr)
{
    int rc = pr_catalog_check_owner(u->storage, u->cluster_id, reterr);
    if (rc == PR_ENOTFOUND) {
        pr_buf_clear(reterr);
        pr_buf_printf(reterr, "this scheduler sees no backups in %s; all must have the same storage there",
                      pr_storage_place(u->storage));
    }
    return rc;
}

static int put(struct uploader *u, uint32_t shard, const struct segment *s, struct pr_buf *reterr)
{
    if (u->opened != u->follower.config) {
        close_storage(u);
        PR_TRY(pr_storage_open(&u->follower.config->backup, &u->follower.stopping, &u->storage, reterr));
        u->opened = pr_config_ref(u->follower.config);
    }
    PR_TRY(check_owner(u, reterr));
    const struct segment_name n = sched_segment_name(s, u->cluster_id, shard, pr_clock_now().wall.ms);
    struct pr_buf name = {0}, bytes = {0};
    sched_segment_encode(s, &bytes);
    int rc = pr_storage_put(u->storage, sched_segment_name_format(&n, &name), pr_buf_slice(&bytes), reterr);
    pr_buf_fini(&name);
    pr_buf_fini(&bytes);
    return rc;
}

/* False: this node does not lead the shard, or there is nothing to store. */
static bool take(struct uploader *u, uint32_t shard, struct segment *ret)
{
    struct replicas *shards = u->node.shards;
    if (!sched_follower_enter(&u->follower))
        return false;
    bool taken = sched_replicas_leads(shards, shard) &&
                 sched_segment_take(sched_shard_stage(shards->of[shard]), pr_clock_now().wall.ms, ret) == 0;
    ret->n_shards = shards->end;
    sched_follower_leave(&u->follower);
    return taken;
}

/* If this fails, the rows are stored once more. */
static bool drop(struct uploader *u, uint32_t shard, const struct segment *s)
{
    const struct cmd c = sched_segment_drop(s);
    if (!sched_follower_enter(&u->follower))
        return false;
    bool dropped = sched_replicas_leads(u->node.shards, shard) &&
                   sched_events_write(u->node.shards->of[shard], &c, COMMIT_MS) == 0;
    sched_follower_leave(&u->follower);
    return dropped;
}

static void set_error(struct uploader *u, const char *text)
{
    pthread_mutex_lock(&u->lock);
    (void)snprintf(u->error, sizeof u->error, "%s", text);
    pthread_mutex_unlock(&u->lock);
}

/* Returns the time until the shard's next turn. */
static uint64_t upload(struct uploader *u, uint32_t shard, pr_mono now)
{
    struct segment s = {0};
    struct pr_buf error = {0};
    uint64_t pause_ms = LOOK_MS;
    if (take(u, shard, &s)) {
        bool stored = put(u, shard, &s, &error) == 0;
        set_error(u, pr_buf_cstr(&error));
        if (stored && s.until_ms != 0)
            u->stored_ms[shard] = now.ms;
        if (!stored || (s.rows.len > 0 && !drop(u, shard, &s)))
            pause_ms = RETRY_MS;
        else
            pause_ms = s.until_ms == 0 ? 0 : EVERY_MS;
    }
    pr_buf_fini(&s.rows);
    pr_buf_fini(&error);
    return pause_ms;
}

static uint64_t turn(void *data, uint64_t pause_ms)
{
    struct uploader *u = data;
    if (u->follower.config->backup.to == NULL) {
        close_storage(u);
        return pause_ms;
    }
    pause_ms = LOOK_MS;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX && !u->follower.stopping; i++) {
        pr_mono now = pr_clock_now().mono;
        if (now.ms < u->due[i].ms)
            continue;
        uint64_t after_ms = upload(u, i, now);
        u->due[i] = pr_mono_add(now, after_ms);
        pause_ms = PR_MIN(pause_ms, after_ms);
    }
    return pause_ms;
}

/* ---- the main thread ---- */

static void complain(struct uploader *u, uint32_t shard, uint64_t behind_ms)
{
    struct journal_head head;
    char why[ERROR_MAX];
    if (pr_journal_head(sched_shard_stage(u->node.shards->of[shard]), &head) != 0)
        return; /* the shard reports its damage */
    pthread_mutex_lock(&u->lock);
    (void)snprintf(why, sizeof why, "%s",
                   u->error[0] != '\0' ? u->error : "the storage is too slow, or does not answer");
    pthread_mutex_unlock(&u->lock);
    pr_problem(
        u->node.log, PR_PROBLEM_JOURNAL_BEHIND, PR_SLICE_LIT("journal"), PROBLEM_MS,
        "The journal of shard %u is %llu s behind: %s. Mail moves, but a restore would not know what has happened "
        "since.%s",
        shard, (unsigned long long)(behind_ms / 1000), head.on ? why : "it begins only when the upgrade is finalized",
        head.on && head.loss != JOURNAL_LOSES_NOTHING ? " It is full, and has a gap until the next backup." : "");
}

static void watch(struct uploader *u, bool wanted)
{
    pr_mono now = pr_clock_now().mono;
    uint64_t worst_ms = 0;
    uint32_t worst = 0;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        if (!wanted || !sched_replicas_leads(u->node.shards, i) || u->led_since[i].ms == 0)
            u->led_since[i] = now;
        uint64_t stored_ms = u->stored_ms[i];
        uint64_t behind_ms = pr_mono_since(now, (pr_mono){PR_MAX(stored_ms, u->led_since[i].ms)});
        worst = behind_ms > worst_ms ? i : worst;
        worst_ms = PR_MAX(worst_ms, behind_ms);
    }
    if (worst_ms >= BEHIND_MS)
        complain(u, worst, worst_ms);
}

void sched_uploader_tend(struct uploader **u, struct event_node node, uint64_t cluster_id, struct pr_config *config)
{
    static const struct follower_ops ops = {.thread_name = "journal", .send = turn, .end = close_storage};
    bool wanted = config->backup.to != NULL && cluster_id != 0;
    if (*u == NULL && wanted) {
        *u = pr_new(struct uploader);
        (*u)->node = node;
        pthread_mutex_init(&(*u)->lock, NULL);
        sched_follower_init(&(*u)->follower, &ops, *u, node.shards);
    }
    if (*u == NULL)
        return;
    (*u)->cluster_id = cluster_id;
    if (!sched_follower_tend(&(*u)->follower, config, wanted))
        set_error(*u, "no thread can be started");
    watch(*u, wanted);
}

void sched_uploader_stop(struct uploader *u)
{
    if (u == NULL)
        return;
    sched_follower_dismiss(&u->follower);
    if (!sched_follower_join(&u->follower, pr_mono_add(pr_clock_now().mono, STOP_MS))) {
        sched_follower_abandon(&u->follower);
        return;
    }
    sched_follower_fini(&u->follower);
    pthread_mutex_destroy(&u->lock);
    pr_free(u);
}
