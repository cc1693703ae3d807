/* raft_flush.c - writes the state to the disk, so that the log can be shortened.
 *
 *   1. when enough was applied, the stage is spilled to RocksDB's memory (on the loop thread);
 *   2. a checkpoint is made and dropped in the thread pool, which is the only way to flush all families together;
 *   3. the durable index is read from what reached the disk;
 *   4. libraft is asked for a snapshot at its next event; the log keeps the entries above the durable index.
 *
 * Bodies that came since the flush before stay with the log (store/stage.h), and most of them are delivered before the next flush writes
 * them. So the log keeps the entries from the first of those on as well. With little mail the next flush comes after LEFT_MS. A
 * checkpoint for others has all bodies.
 *
 * If a member wants a checkpoint (bulk_serve.c), it gets the one made in step 2. Nothing spills during step 2 (fsm.h),
 * so the checkpoint's log index is known.
 *
 * A failed flush stops the process or, if files are damaged, gives up the state, because data in RocksDB's memory may then never reach
 * the disk. */
#include <inttypes.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/raft/raft_internal.h"
#include "scheduler/storage/store/stage.h"

enum { LEFT_MS = 60 * 1000, QUIET_MS = 3600 * 1000, QUIET_ENTRIES = 128 };

void pr_raft_flush_watch(struct raft_host *h)
{
    const bool left = h->store_needs != UINT64_MAX;
    if (h->flushed_ms == 0 && !left)
        h->flushed_ms = uv_now(h->loop);
    const uint64_t age_ms = uv_now(h->loop) - h->flushed_ms;
    /* With little mail, the log and its copy in memory would grow for months before they reach flush_bytes. */
    const bool quiet = age_ms > QUIET_MS && raft_last_applied(&h->raft) >= h->snapshot_index + QUIET_ENTRIES;
    h->quiet_flushes += quiet && !h->flush_wanted;
    if (quiet || (left && age_ms > LEFT_MS))
        pr_raft_host_flush(h);
}

void pr_raft_flush_tell(struct raft_host *h, uint64_t index, uint64_t stored)
{
    bool none = pr_raft_install_pending(h);
    h->whole = h->whole && none;
    pr_stage_set_log(pr_fsm_stage(h->fsm),
                     &(struct stage_log){
                         .index = index, .from = none ? UINT64_MAX : h->generation, .stored = stored, .least = h->settings.left_least});
}

void pr_raft_flush_whole(struct raft_host *h)
{
    pr_stage_set_log(pr_fsm_stage(h->fsm), &(struct stage_log){.from = UINT64_MAX});
}

static void flush_work(uv_work_t *work)
{
    struct raft_host *h = work->data;
    struct kv *kv = pr_stage_kv(pr_fsm_stage(h->fsm));
    h->flush_error = pr_kv_remove_directory(h->flush_path); /* left by a process that crashed here */
    if (h->flush_error == 0)
        h->flush_error = kv->ops->checkpoint(kv, h->flush_path);
    if (h->flush_error == 0 && h->checkpoint_path == NULL)
        h->flush_error = pr_kv_remove_directory(h->flush_path);
}

static void begin_checkpoint(struct raft_host *h)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/" RAFT_SERVE_PREFIX "%016" PRIx64, h->flush_dir, uv_hrtime());
    h->checkpoint_path = pr_buf_steal(&path, NULL);
    h->checkpoint_wanted = false;
}

static void end_checkpoint(struct raft_host *h)
{
    char *path = h->checkpoint_path;
    if (path == NULL)
        return;
    h->checkpoint_path = NULL;
    if (h->serve != NULL)
        pr_bulk_serve_made(h->serve, h->flush_error == 0 && rename(h->flush_path, path) == 0 ? path : NULL, h->flush_index);
    pr_raft_scrub_hurry(h); /* the member would refuse a damaged checkpoint again and again */
    pr_free(path);
}

static void flush_done(uv_work_t *work, int status)
{
    struct raft_host *h = work->data;
    h->flushing = false;
    pr_fsm_hold_spill(h->fsm, false);
    if (h->stopping) {
        pr_free(h->checkpoint_path);
        h->checkpoint_path = NULL;
        pr_raft_host_maybe_stopped(h);
        return;
    }
    if (h->flush_error != 0 && pr_raft_repair_health(h) != KV_SOUND) {
        /* A missing file fails the checkpoint, but not the flush before it. */
        end_checkpoint(h);
        if (pr_fsm_durable(h->fsm, &h->durable) != 0 || h->durable < h->flush_index) {
            pr_raft_repair_failed(h, "cannot flush the queue database");
            return;
        }
    } else if (status != 0 || h->flush_error != 0) {
        pr_raft_host_fatal(h, "cannot flush the queue database: %s %s",
                           pr_strerror(status != 0 ? PR_EIO : h->flush_error),
                           kv_error(pr_stage_kv(pr_fsm_stage(h->fsm))));
        return;
    }
    int err = pr_fsm_durable(h->fsm, &h->durable);
    if (err != 0 && pr_raft_repair_health(h) != KV_SOUND) {
        end_checkpoint(h);
        pr_raft_repair_failed(h, "cannot flush the queue database");
        return;
    }
    if (err != 0 || h->durable < h->flush_index) {
        pr_raft_host_fatal(h, "the queue database holds log index %llu after a flush at %llu",
                           (unsigned long long)h->durable, (unsigned long long)h->flush_index);
        return;
    }
    h->stats.flushes++;
    h->store_needs = h->flush_needs;
    h->whole = h->store_needs == UINT64_MAX && pr_raft_install_pending(h);
    end_checkpoint(h);
    h->snapshot_wanted = true;
    raft_set_snapshot_threshold(&h->raft, 1);
}

bool pr_raft_flush_is_behind(const struct raft_host *h)
{
    return h->applied_bytes >= h->settings.unflushed_bytes && (h->flushing || h->snapshot_running || pr_fsm_spill_held(h->fsm));
}

/* The store must get mail that waits in any case, and until the log is shortened it is on the disk twice. Packed mail is so small that
 * the log would have a large part of a waiting mailing. */
static bool packed_mail_piles_up(struct raft_host *h)
{
    uint64_t queued = pr_fsm_counters(h->fsm)->packing.stored_bytes;
    h->least_packed = PR_MIN(h->least_packed, queued);
    return PR_MIN(queued - h->least_packed, h->applied_bytes) >= h->settings.flush_bytes / 4;
}

void pr_raft_flush_maybe(struct raft_host *h)
{
    bool due = packed_mail_piles_up(h) || h->flush_wanted || h->checkpoint_wanted || h->applied_bytes >= h->settings.flush_bytes ||
               raft_last_applied(&h->raft) >= h->snapshot_index + pr_log_lone_entries(h->settings.flush_bytes);
    if (!due || h->flushing || h->snapshot_running || h->stopping || h->dead || pr_raft_install_busy(h) ||
        pr_fsm_spill_held(h->fsm) || pr_raft_repair_is_lost(h))
        return;
    bool whole = h->checkpoint_wanted || pr_raft_install_pending(h);
    /* Without new entries libraft takes no snapshot, but the bodies that are left to the log must be written all the same. */
    bool asked = h->flush_wanted && h->store_needs != UINT64_MAX;
    if (h->snapshot_wanted && !whole && !asked)
        return;
    h->flush_wanted = false;
    h->applied_bytes = 0;
    h->least_packed = pr_fsm_counters(h->fsm)->packing.stored_bytes;
    /* libraft does not pass barriers and membership changes to the state machine, but a snapshot's index counts them. */
    uint64_t applied = raft_last_applied(&h->raft);
    pr_fsm_skip(h->fsm, applied, pr_log_ring_term(&h->log, applied));
    h->flush_index = pr_fsm_applied(h->fsm);
    h->flushed_ms = uv_now(h->loop);
    if (h->flush_index <= h->durable && !whole && h->store_needs == UINT64_MAX)
        return;
    if (whole)
        pr_raft_flush_whole(h);
    else
        pr_raft_flush_tell(h, applied, h->raft.last_stored);
    if (pr_fsm_spill(h->fsm) != 0) {
        pr_raft_repair_failed(h, pr_fsm_error(h->fsm));
        return;
    }
    h->flush_needs = pr_stage_needs(pr_fsm_stage(h->fsm));
    h->generation = h->flush_index + 1;
    if (h->checkpoint_wanted)
        begin_checkpoint(h);
    h->flush_work.data = h;
    h->flushing = true;
    pr_fsm_hold_spill(h->fsm, true);
    int rv = uv_queue_work(h->loop, &h->flush_work, flush_work, flush_done);
    pr_assert(rv == 0);
}
