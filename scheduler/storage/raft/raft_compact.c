/* raft_compact.c - frees the disk space of finished mail. RocksDB notices that a body was removed only when it compacts
 * the table with its pointer, and these tables are too small to be compacted because of their size. So the disk use is
 * compared with the size of the queue; when removed bodies take more space than the remaining ones, the body family is
 * compacted by force.
 *
 * It runs in a thread of its own, because it may take minutes, and libuv's thread pool also works for the log. */
#include <sys/statvfs.h>

#include "scheduler/storage/raft/raft_internal.h"
#include "scheduler/storage/store/stage.h"

enum { LOOK_MS = 5 * 1000, PAUSE_MS = 10 * 60 * 1000, SCARCE_DEAD = 16 * 1024 * 1024, DEAD_EVENTS = 4 * 1024 * 1024 };
enum { QUIET_FLUSHES = 12 };

static void compact(void *data)
{
    struct raft_host *h = data;
    struct kv *kv = pr_stage_kv(pr_fsm_stage(h->fsm));
    /* If it fails, the disk use stays high, and it is tried again. */
    (void)kv->ops->compact_bodies(kv, h->compact_live, h->compact_room);
    atomic_store(&h->compacted, true);
}

static uint64_t free_bytes(const struct raft_host *h)
{
    struct statvfs v;
    return statvfs(h->flush_dir, &v) == 0 ? (uint64_t)v.f_bavail * v.f_frsize : 0;
}

uint64_t pr_raft_compact_room(const struct raft_host *h)
{
    uint64_t free_ = free_bytes(h);
    return (free_ > h->settings.floor_bytes ? free_ - h->settings.floor_bytes : 0) / PR_MAX(h->settings.groups, 1U);
}

static bool due(struct raft_host *h)
{
    struct kv *kv = pr_stage_kv(pr_fsm_stage(h->fsm));
    const struct pr_fsm_counters *c = pr_fsm_counters(h->fsm);
    uint64_t live = fsm_stored_bytes(c) + c->upload_bytes + c->packing.dictionary_bytes + c->kept.bytes;
    uint64_t used = kv->ops->property(kv, KV_PROP_DISK_BYTES), free_ = free_bytes(h);
    uint64_t events = kv->ops->property(kv, KV_PROP_EVENT_BYTES);
    used -= PR_MIN(used, events);
    h->compact_live = live;
    h->compact_room = pr_raft_compact_room(h) / 2;
    h->compact_scarce = free_ < h->settings.low_bytes;
    /* Each of those flushes can leave tiny files that overlap no others, which RocksDB never merges. */
    if (h->quiet_flushes >= QUIET_FLUSHES && live < SCARCE_DEAD) {
        h->quiet_flushes = 0;
        return true;
    }
    return used > 2 * live + h->settings.dead_bytes || (h->compact_scarce && used > live + live / 8 + SCARCE_DEAD);
}

static void compact_events(void *data)
{
    struct raft_host *h = data;
    struct kv *kv = pr_stage_kv(pr_fsm_stage(h->fsm));
    (void)kv->ops->rewrite(kv, KV_EVENT);
    atomic_store(&h->compacted, true);
}

/* A spill deletes the files of dropped events, except for RocksDB's newest ones. */
static bool events_due(const struct raft_host *h)
{
    struct kv *kv = pr_stage_kv(pr_fsm_stage(h->fsm));
    uint64_t live = pr_fsm_events(h->fsm)->written - pr_fsm_events(h->fsm)->dropped;
    return kv->ops->property(kv, KV_PROP_EVENT_BYTES) > 2 * live + DEAD_EVENTS && live < pr_raft_compact_room(h) / 2;
}

/* RocksDB flushes before it compacts, and spills must wait for that (fsm.h). It does not report the end of the flush,
 * so the number of unflushed rows is watched. */
void pr_raft_compact_turn(struct raft_host *h)
{
    struct kv *kv = pr_stage_kv(pr_fsm_stage(h->fsm));
    if (!h->compact_begins || (kv->ops->property(kv, KV_PROP_UNFLUSHED_ROWS) > 0 && !atomic_load(&h->compacted)))
        return;
    h->compact_begins = false;
    pr_fsm_hold_spill(h->fsm, false);
    pr_raft_host_wake(h); /* a flush may be waiting for this */
}

/* Spills first; this writes at least one row, so RocksDB has something to flush. */
static void begin(struct raft_host *h, uv_thread_cb work)
{
    if (pr_fsm_spill(h->fsm) != 0) {
        pr_raft_repair_failed(h, pr_fsm_error(h->fsm));
        return;
    }
    atomic_store(&h->compacted, false);
    h->compacting = h->compact_begins = uv_thread_create(&h->compact_thread, work, h) == 0;
    h->stats.compactions += h->compacting;
    if (h->compacting)
        pr_fsm_hold_spill(h->fsm, true);
}

static bool may_begin(const struct raft_host *h)
{
    return !h->compacting && !pr_fsm_spill_held(h->fsm) && !pr_raft_install_busy(h) && !pr_raft_repair_needs_log(h);
}

bool pr_raft_compact_with(struct raft_host *h, uv_thread_cb work)
{
    if (!may_begin(h))
        return false;
    begin(h, work);
    return h->compacting;
}

void pr_raft_compact_maybe(struct raft_host *h)
{
    uint64_t now = uv_now(h->loop);
    pr_raft_compact_turn(h);
    if (h->compacting && atomic_load(&h->compacted)) {
        (void)uv_thread_join(&h->compact_thread);
        h->compacting = false;
        h->compact_next_ms = now + (h->compact_scarce ? LOOK_MS : PAUSE_MS);
    }
    if (pr_fsm_events(h->fsm)->dropped >= h->events_freed + DEAD_EVENTS) { /* without mail nothing would spill */
        h->events_freed = pr_fsm_events(h->fsm)->dropped;
        pr_raft_host_flush(h);
    }
    if (now < h->compact_next_ms || !may_begin(h))
        return;
    h->compact_next_ms = now + LOOK_MS;
    if (events_due(h) && pr_raft_repair_health(h) == KV_SOUND)
        begin(h, compact_events);
    else if (due(h))
        begin(h, compact);
}

void pr_raft_compact_stop(struct raft_host *h)
{
    if (!h->compacting)
        return;
    struct kv *kv = pr_stage_kv(pr_fsm_stage(h->fsm));
    kv->ops->cancel_compaction(kv);
    (void)uv_thread_join(&h->compact_thread);
    if (kv->ops->resume_compaction != NULL)
        kv->ops->resume_compaction(kv);
    h->compacting = false;
    if (h->compact_begins)
        pr_fsm_hold_spill(h->fsm, false);
    h->compact_begins = false;
}
