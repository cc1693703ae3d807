#include "scheduler/backup/recovery.h"

#include "common/sys/clock.h"
#include "scheduler/backup/restore_secrets.h"
#include "scheduler/backup/undo/undo.h"
#include "scheduler/storage/queue/tombstone.h"

enum { POLL_MS = 500, WAIT_MS = 120000, REPAIR_MS = 600000 };

/* False: the time is up. */
static bool pause_until(const struct ownership *o, pr_mono end)
{
    sched_follower_pause(o->follower, POLL_MS);
    return !o->follower->stopping && pr_clock_now().mono.ms < end.ms;
}

/* Waits until each shard has stored its journal up to now, in at least that epoch. */
static int await_heads(const struct ownership *o, struct pr_bits shards, uint64_t epoch, struct pr_buf *why)
{
    const struct pr_now began = pr_clock_now();
    if (!sched_follower_enter(o->follower))
        return PR_ECLOSED;
    (void)sched_uploader_hurry(o->n->uploader);
    sched_follower_leave(o->follower);
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX;) {
        struct stored_head head;
        PR_TRY(sched_stored_head(o->storage, o->n->cluster_id, i, &head, why));
        if (head.segment.writer.epoch >= epoch && head.segment.until_ms >= began.wall.ms) {
            i = pr_bits_next(&shards, i + 1);
        } else if (!pause_until(o, pr_mono_add(began.mono, epoch == 0 ? WAIT_MS : REPAIR_MS))) {
            pr_buf_printf(why, "the journal of shard %u is behind: see postrider status, and run the command again", i);
            return PR_ETIMEOUT;
        }
    }
    return 0;
}

int sched_backup_repair(const struct ownership *o, struct pr_bits shards, struct pr_buf *reterr)
{
    const uint64_t epoch = sched_ownership_repaired_ms(o);
    if (epoch == 0) {
        pr_buf_str(reterr, "this queue was not paused as reverted, so there is nothing to repair");
        return PR_ENOTFOUND;
    }
    PR_TRY(sched_restore_master_keys(o->follower->config, o->storage, PR_SLICE_LIT(""), reterr));
    return await_heads(o, shards, epoch, reterr);
}

/* A removal that waits for the delivery of its mail may take days. */
static bool note_removal(void *latest_ms, const struct pr_row *row)
{
    if (row->tombstone.mail != REMOVAL_DELIVER || row->tombstone.step != REMOVAL_MAIL)
        *(uint64_t *)latest_ms = PR_MAX(*(uint64_t *)latest_ms, row->tombstone.deleted_ms);
    return true;
}

static bool removes_tenants(const struct ownership *o, uint64_t since_ms)
{
    uint64_t latest_ms = 0;
    if (!sched_follower_enter(o->follower))
        return false;
    if (sched_replicas_has(o->n->node.shards, 0))
        (void)!pr_rows_each(sched_shard_stage(o->n->node.shards->of[0]), ROW_TOMBSTONE, "", note_removal, &latest_ms);
    sched_follower_leave(o->follower);
    return latest_ms >= since_ms;
}

int sched_backup_undo(const struct ownership *o, struct pr_bits shards, const struct undo_options *options,
                      struct pr_buf *report, struct pr_buf *reterr)
{
    struct undo u = {o->follower,
                     &o->n->node,
                     options,
                     {o->storage, .cluster_id = o->n->cluster_id},
                     sched_ownership_repaired_ms(o),
                     .error = reterr};
    const pr_mono end = pr_mono_add(pr_clock_now().mono, WAIT_MS);
    while (removes_tenants(o, options->since_ms) && pause_until(o, end))
        continue;
    PR_TRY(await_heads(o, shards, 0, reterr));
    return sched_undo_run(&u, report);
}
