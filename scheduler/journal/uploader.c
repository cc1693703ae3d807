/* The thread holds no replica while it waits for the storage, and it may wait for ever. So the main thread watches it.
 */
#include "scheduler/journal/uploader.h"

#include <stdio.h>

#include "common/backup/catalog.h"
#include "common/backup/lineage.h"
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/events/follower.h"
#include "scheduler/journal/repair.h"
#include "scheduler/journal/timeline.h"
#include "scheduler/shard/stale/pause.h"
#include "scheduler/shard/writes.h"
#include "scheduler/state/keyring.h"
#include "scheduler/storage/queue/campaigns/reader_rows.h"

#define SUBJECT PR_SLICE_LIT("backup.to")

enum { EVERY_MS = 15000, RETRY_MS = 5000, LOOK_MS = 1000, COMMIT_MS = 5000, STOP_MS = 2000 };
enum { BEHIND_MS = 60000, PROBLEM_MS = 3000, ERROR_MAX = 320 };
enum { HOLD_MS = 10000, HOLD_POLL_MS = 100, FLUSH_MS = 5000 };

struct uploader {
    struct event_node node;
    struct follower follower;
    _Atomic uint64_t cluster_id;
    _Atomic uint64_t stored_ms[WIRE_SHARDS_MAX]; /* monotonic: the storage has what happened before */
    _Atomic uint64_t hurried, rounds;
    _Atomic bool aborting, must_pause;
    pthread_mutex_t lock;
    char error[ERROR_MAX]; /* under the lock: why the last upload failed */

    pr_mono watched_since[WIRE_SHARDS_MAX], held_since; /* of the main thread */

    /* Of the thread. */
    struct pr_storage *storage;
    struct pr_config *opened; /* a reference */
    pr_mono due[WIRE_SHARDS_MAX];
    struct wire_writer writers[WIRE_SHARDS_MAX]; /* written_ms is 0 until the storage has a head of that run */
};

struct round {
    bool last, hurried;
    struct pr_bits shards;
    struct pr_row fence;
    bool owned; /* the storage has been this cluster's */
    struct pr_arena arena;
    struct pr_buf error;
};

static void close_storage(struct uploader *u)
{
    pr_storage_close(u->storage);
    pr_config_unref(u->opened);
    u->storage = NULL;
    u->opened = NULL;
}

/* Rows are dropped once they are stored. So they must not go to a directory that only this node sees, or under a key
 * that only this node has. */
static int open_storage(struct uploader *u, struct pr_buf *reterr)
{
    if (u->opened != u->follower.config) {
        close_storage(u);
        PR_TRY(pr_storage_open(&u->follower.config->backup, &u->aborting, &u->storage, reterr));
        u->opened = pr_config_ref(u->follower.config);
    }
    int rc = pr_catalog_check_owner(u->storage, u->cluster_id, reterr);
    if (rc == PR_ENOTFOUND) {
        pr_buf_clear(reterr);
        pr_buf_printf(reterr, "this scheduler sees no backups in %s; all must have the same storage there",
                      pr_storage_place(u->storage));
    }
    return rc;
}

/* False unless this node leads the shard. */
static bool commit(struct uploader *u, uint32_t shard, struct cmd c)
{
    if (!sched_follower_enter(&u->follower))
        return false;
    bool done = sched_replicas_leads(u->node.shards, shard) &&
                sched_events_write(u->node.shards->of[shard], &c, COMMIT_MS) == 0;
    sched_follower_leave(&u->follower);
    return done;
}

static void set_error(struct uploader *u, const char *text)
{
    pthread_mutex_lock(&u->lock);
    (void)snprintf(u->error, sizeof u->error, "%s", text);
    pthread_mutex_unlock(&u->lock);
}

/* ---- comparing with the storage ---- */

static void pause_delivery(struct uploader *u, struct round *r)
{
    if (r->last || !sched_follower_enter(&u->follower))
        return;
    u->must_pause = true;
    if (sched_stale_pause(u->node.writes, 1, STALE_BY_STORAGE, "replaced, reverted or cloned", COMMIT_MS) == 0 &&
        sched_write_row(u->node.writes, 0, &r->fence, COMMIT_MS) == 0)
        u->must_pause = false;
    sched_follower_leave(&u->follower);
}

static bool read_timeline(struct uploader *u, struct round *r, uint32_t shard, struct timeline *ret)
{
    if (!sched_follower_enter(&u->follower))
        return false;
    bool read = sched_replicas_has(u->node.shards, shard) &&
                sched_timeline_read(sched_shard_stage(u->node.shards->of[shard]), &r->arena, ret);
    sched_follower_leave(&u->follower);
    return read;
}

/* The stored rows of the other history have the same numbers, so the journal must begin again. */
static bool restart_journal(struct uploader *u, uint32_t shard, const struct timeline *t)
{
    return commit(u, shard, (struct cmd){CMD_JOURNAL, .journal = {.op = CMD_JOURNAL_OFF}}) &&
           commit(u, shard, (struct cmd){CMD_JOURNAL, .journal = {CMD_JOURNAL_ON, .bytes = t->journal.max_bytes}});
}

/* False: the shard stores nothing in this round. */
static bool compare(struct uploader *u, struct round *r, uint32_t shard, const struct segment *head)
{
    const uint64_t now_ms = pr_clock_now().wall.ms;
    struct wire_writer *w = &u->writers[shard];
    struct timeline t;
    if (!read_timeline(u, r, shard, &t))
        return false;
    if (w->run != t.self.run || w->epoch != t.self.epoch)
        *w = t.self;
    enum standing standing = sched_timeline_judge(&t, head);
    /* A leader that has just been deposed is behind too, but cannot commit in the same run. */
    if (standing != STANDING_GOOD &&
        (r->last || !commit(u, shard, pr_row_command(&(struct pr_row){ROW_NOTHING, .gone = true}, &r->arena)) ||
         !read_timeline(u, r, shard, &t) || t.self.run != w->run))
        return false;
    if (head->writer.epoch == w->epoch && head->writer.run_number > w->run_number &&
        now_ms < w->written_ms + BEHIND_MS) {
        w->clone = head->writer.run; /* this run never ended, so the later one must give way */
        return true;
    }
    const uint64_t epoch = r->fence.fence.claimed_ms;
    if (epoch <= w->epoch || epoch <= head->writer.epoch) {
        r->fence.fence.cause = standing;
        return standing == STANDING_GOOD;
    }
    const struct reverted_shard reverted = {&u->follower, &u->node, u->storage, u->cluster_id, shard, t.journal};
    if (standing != STANDING_GOOD && r->fence.fence.repairs && sched_journal_repair(&reverted, &r->error) != 0)
        return false;
    if (standing != STANDING_GOOD && !r->fence.fence.repairs &&
        !commit(u, shard, pr_readers_lost((pr_wall){now_ms}, &r->arena)))
        return false;
    w->epoch = epoch;
    return (standing == STANDING_GOOD || restart_journal(u, shard, &t)) &&
           commit(u, shard, pr_row_command(&(struct pr_row){ROW_EPOCH, .mark = {epoch}}, &r->arena));
}

/* An owner with a different queue sends none of this cluster's mail, so it stops only the backups. */
static bool is_replaced(struct uploader *u)
{
    struct pr_buf ignored = {0};
    struct lineage lineage;
    const int rc = pr_lineage_read(u->storage, &lineage, &ignored);
    pr_buf_fini(&ignored);
    return rc == 0 && pr_lineage_is_replaced(&lineage, u->cluster_id);
}

/* Pods that have all lost their volumes can tell only from the storage that there has been a queue. */
static void pause_new_queue(struct uploader *u)
{
    if (!sched_follower_enter(&u->follower))
        return;
    const struct replicas *shards = u->node.shards;
    if (shards->founded && !shards->cleared)
        u->must_pause = sched_stale_pause(u->node.writes, shards->homes, STALE_BY_STORAGE,
                                          "started empty, but the backups are those of another queue", COMMIT_MS) != 0;
    sched_follower_leave(&u->follower);
}

static int compare_all(struct uploader *u, struct round *r)
{
    struct stored_head head;
    int rc = open_storage(u, &r->error);
    if (rc == PR_ECONFLICT && r->owned && is_replaced(u))
        r->fence.fence.cause = STANDING_REPLACED;
    if (rc == PR_ECONFLICT && !r->owned && !r->last)
        pause_new_queue(u);
    for (uint32_t i = 0; rc == 0 && r->fence.fence.cause == STANDING_GOOD && i < WIRE_SHARDS_MAX; i++)
        if (pr_bits_has(&r->shards, i) &&
            (rc = sched_stored_head(u->storage, u->cluster_id, i, &head, &r->error)) == 0 &&
            !compare(u, r, i, &head.segment))
            pr_bits_remove(&r->shards, i);
    return rc;
}

/* ---- storing ---- */

/* The run may have changed since the comparison. A follower does not know whether it has all rows. */
static bool take(struct uploader *u, struct round *r, uint32_t shard, struct segment *ret)
{
    struct replicas *shards = u->node.shards;
    struct timeline t;
    if (!sched_follower_enter(&u->follower))
        return false;
    bool taken = sched_replicas_has(shards, shard) &&
                 sched_segment_take(sched_shard_stage(shards->of[shard]), pr_clock_now().wall.ms, ret) == 0;
    ret->n_shards = shards->end;
    if (!sched_replicas_leads(shards, shard))
        ret->until_ms = 0;
    sched_follower_leave(&u->follower);
    ret->writer = u->writers[shard];
    ret->writer.written_ms = pr_clock_now().wall.ms;
    ret->writer.stopped = r->last;
    return taken && read_timeline(u, r, shard, &t) && t.self.run == u->writers[shard].run;
}

static bool put(struct uploader *u, struct round *r, uint32_t shard, const struct segment *s)
{
    pr_assert(r->fence.fence.cause == STANDING_GOOD && pr_bits_has(&r->shards, shard)); /* fenced: nothing is stored */
    const struct segment_name n = sched_segment_name(s, u->cluster_id, shard, pr_clock_now().wall.ms);
    struct pr_buf name = {0}, bytes = {0};
    sched_segment_encode(s, &bytes);
    int rc = pr_storage_put(u->storage, sched_segment_name_format(&n, &name), pr_buf_slice(&bytes), &r->error);
    pr_buf_fini(&name);
    pr_buf_fini(&bytes);
    return rc == 0;
}

/* Rows that cannot be dropped are stored once more. True: further rows wait. */
static bool upload(struct uploader *u, struct round *r, uint32_t shard)
{
    const pr_mono now = pr_clock_now().mono;
    struct segment s = {0};
    const bool stored = take(u, r, shard, &s) &&
                        (s.rows.len == 0 || (put(u, r, shard, &s) && commit(u, shard, sched_segment_drop(&s))));
    const bool more = stored && s.rows.len > 0 && s.until_ms == 0;
    pr_buf_fini(&s.rows);
    s.first = s.end;
    if (more) {
        u->due[shard] = now;
    } else if (stored && s.until_ms != 0 && put(u, r, shard, &s)) {
        u->writers[shard].written_ms = s.writer.written_ms;
        u->stored_ms[shard] = now.ms;
        u->due[shard] = pr_mono_add(now, EVERY_MS);
    }
    return more;
}

/* The last rows may need a key that the backups' thread has not stored yet. */
static void put_keys(struct uploader *u, struct round *r)
{
    struct master_list *l = pr_arena_zalloc(&r->arena, sizeof *l);
    if (!sched_follower_enter(&u->follower))
        return;
    sched_keyring_copy(u->node.keyring, l);
    sched_follower_leave(&u->follower);
    for (size_t i = 0; i < l->n && r->error.len == 0; i++)
        (void)!pr_catalog_put_key(u->storage, &l->keys[i], &r->error);
    pr_wipe(l, sizeof *l);
}

/* The last round takes followers too, because all nodes may be stopping. False: it must wait for a leader. */
static bool choose_shards(struct uploader *u, struct round *r)
{
    struct replicas *shards = u->node.shards;
    bool settled = sched_replicas_has(shards, 0);
    if (!settled)
        return false;
    r->owned =
        sched_fence_read(sched_shard_stage(shards->of[0]), u->cluster_id, &u->follower.config->backup, &r->fence);
    REPLICAS_EACH (i, shards) {
        struct wire_shard_report report;
        struct timeline t;
        const bool led = sched_shard_report(shards->of[i], &report) != 0, leads = sched_replicas_leads(shards, i);
        const bool runs =
            sched_timeline_read(sched_shard_stage(shards->of[i]), &r->arena, &t) && t.self.term == report.term;
        const bool due = r->hurried || pr_clock_now().mono.ms >= u->due[i].ms;
        settled = settled && (leads ? runs : led);
        if (leads ? runs && due : r->last)
            pr_bits_add(&r->shards, i);
    }
    return settled || shards->cleared;
}

static bool store_all(struct uploader *u, struct round *r)
{
    bool more = false;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        if (pr_bits_has(&r->shards, i))
            u->due[i] = pr_mono_add(pr_clock_now().mono, RETRY_MS);
    const bool idle = pr_bits_empty(&r->shards), reached = !idle && compare_all(u, r) == 0;
    if (r->fence.fence.cause != STANDING_GOOD) {
        pause_delivery(u, r);
        return false;
    }
    if ((reached || !u->must_pause) && sched_follower_enter(&u->follower)) {
        u->node.shards->cleared = true;
        sched_follower_leave(&u->follower);
    }
    for (uint32_t i = 0; reached && r->error.len == 0 && i < WIRE_SHARDS_MAX; i++)
        more |= pr_bits_has(&r->shards, i) && upload(u, r, i);
    if (reached && r->last)
        put_keys(u, r);
    if (!idle)
        set_error(u, pr_buf_cstr(&r->error));
    return more;
}

static uint64_t turn(void *data, uint64_t pause_ms)
{
    struct uploader *u = data;
    const uint64_t hurried = u->hurried;
    struct round r = {.last = u->follower.stopping, .hurried = u->follower.stopping || hurried != u->rounds};
    if (u->follower.config == NULL || u->follower.config->backup.to == NULL || !sched_follower_enter(&u->follower))
        return pause_ms;
    const bool ready = choose_shards(u, &r);
    sched_follower_leave(&u->follower);
    pause_ms = ready ? LOOK_MS : HOLD_POLL_MS;
    if (ready && r.fence.fence.cause == STANDING_GOOD && store_all(u, &r))
        pause_ms = 0;
    if (ready)
        u->rounds = hurried;
    pr_arena_fini(&r.arena);
    pr_buf_fini(&r.error);
    return pause_ms;
}

static void flush(void *data)
{
    struct uploader *u = data;
    while (turn(u, LOOK_MS) == 0 && !u->aborting)
        continue;
    close_storage(u);
}

uint64_t sched_uploader_hurry(struct uploader *u)
{
    const uint64_t round = ++u->hurried;
    sched_follower_wake(&u->follower);
    return round;
}

bool sched_uploader_has_ended(const struct uploader *u, uint64_t round) { return u->rounds >= round; }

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
        shard, (unsigned long long)(behind_ms / 1000), head.on ? why : "its leader has no backup.to",
        head.on && head.loss != JOURNAL_LOSES_NOTHING ? " It is full, and has a gap until the next backup." : "");
}

/* A leader without backup.to turns the journal off, which only the others can report. */
static bool is_watched(const struct replicas *shards, uint32_t shard)
{
    struct journal_head head;
    return sched_replicas_leads(shards, shard) ||
           (sched_replicas_has(shards, shard) && pr_journal_head(sched_shard_stage(shards->of[shard]), &head) == 0 &&
            !head.on);
}

/* Storage that hangs holds mail only for so long. By then all shards have a pause too, if there is one. */
static void end_hold(struct uploader *u, bool wanted)
{
    const pr_mono now = pr_clock_now().mono;
    bool leads = false;
    REPLICAS_EACH (i, u->node.shards)
        leads = leads || sched_replicas_leads(u->node.shards, i);
    if (!leads || u->must_pause || u->held_since.ms == 0)
        u->held_since = now;
    if (!wanted || pr_mono_since(now, u->held_since) >= HOLD_MS)
        u->node.shards->cleared = true;
}

static bool report_fence(struct uploader *u, const struct pr_conf_backup *c)
{
    struct replicas *shards = u->node.shards;
    struct pr_row row;
    if (!sched_replicas_has(shards, 0) || !sched_fence_read(sched_shard_stage(shards->of[0]), u->cluster_id, c, &row) ||
        row.fence.cause == STANDING_GOOD)
        return false;
    u->must_pause = false;
    if (sched_replicas_leads(shards, 0))
        pr_problem(
            u->node.log, PR_PROBLEM_NODE_FENCED, SUBJECT, PROBLEM_MS,
            "The backups' storage %s. Delivery and backups were paused, so that no mail is sent twice. If another copy "
            "of this queue runs, retire this one, which may have new mail. If none does, run `postrider backup %s` and "
            "`postrider dest resume '*'`.",
            sched_standing_text(row.fence.cause), row.fence.cause == STANDING_REPLACED ? "now --claim" : "repair");
    return true;
}

static void watch(struct uploader *u, bool wanted)
{
    pr_mono now = pr_clock_now().mono;
    uint64_t worst_ms = 0;
    uint32_t worst = 0;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        if (!wanted || !is_watched(u->node.shards, i) || u->watched_since[i].ms == 0)
            u->watched_since[i] = now;
        uint64_t stored_ms = u->stored_ms[i];
        uint64_t behind_ms = pr_mono_since(now, (pr_mono){PR_MAX(stored_ms, u->watched_since[i].ms)});
        worst = behind_ms > worst_ms ? i : worst;
        worst_ms = PR_MAX(worst_ms, behind_ms);
    }
    if (worst_ms >= BEHIND_MS)
        complain(u, worst, worst_ms);
}

void sched_uploader_tend(struct uploader **u, struct event_node node, uint64_t cluster_id, struct pr_config *config)
{
    static const struct follower_ops ops = {.thread_name = "journal", .send = turn, .end = flush};
    bool wanted = config->backup.to != NULL && cluster_id != 0;
    if (*u == NULL) {
        *u = pr_new(struct uploader);
        (*u)->node = node;
        pthread_mutex_init(&(*u)->lock, NULL);
        sched_follower_init(&(*u)->follower, &ops, *u, node.shards);
    }
    (*u)->cluster_id = cluster_id;
    end_hold(*u, wanted);
    if (!sched_follower_tend(&(*u)->follower, config, wanted))
        set_error(*u, "no thread can be started");
    watch(*u, wanted && !report_fence(*u, &config->backup));
}

void sched_uploader_stop(struct uploader *u)
{
    if (u == NULL)
        return;
    sched_follower_dismiss(&u->follower);
    u->aborting = !sched_follower_join(&u->follower, pr_mono_add(pr_clock_now().mono, FLUSH_MS));
    if (!sched_follower_join(&u->follower, pr_mono_add(pr_clock_now().mono, STOP_MS))) {
        sched_follower_abandon(&u->follower);
        return;
    }
    sched_follower_fini(&u->follower);
    pthread_mutex_destroy(&u->lock);
    pr_free(u);
}
