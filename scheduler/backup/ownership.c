#include "scheduler/backup/ownership.h"

#include <inttypes.h>

#include "common/backup/catalog.h"
#include "common/backup/lineage.h"
#include "common/sys/clock.h"
#include "scheduler/journal/stored.h"
#include "scheduler/journal/timeline.h"
#include "scheduler/shard/replicas.h"
#include "scheduler/shard/writes.h"

enum { COMMIT_MS = 5000, WATCH_MS = 1000 };

/* True if this queue has owned the storage as that cluster. A restored queue still has the row of its source. */
static bool read_fence(const struct ownership *o, uint64_t cluster_id, struct pr_row *ret)
{
    struct replicas *shards = o->n->node.shards;
    *ret = (struct pr_row){ROW_FENCE, .fence = {0}};
    if (!sched_follower_enter(o->follower))
        return false;
    const bool known = sched_replicas_has(shards, 0) && sched_fence_read(sched_shard_stage(shards->of[0]), cluster_id,
                                                                         &o->follower->config->backup, ret);
    sched_follower_leave(o->follower);
    return known;
}

/* Notes that the cluster has owned the storage; a claim also lifts its fence. PR_EAGAIN: it is fenced. */
static int update_fence(const struct ownership *o, bool claim, struct pr_buf *why)
{
    struct pr_row row;
    const bool known = read_fence(o, o->n->cluster_id, &row);
    int rc = 0;
    if (!sched_follower_enter(o->follower))
        return PR_ECLOSED;
    if ((!known || claim) && o->leads && sched_replicas_has(o->n->node.shards, 0)) {
        row.fence = (struct wire_fence){row.fence.scope, STANDING_GOOD, claim ? pr_clock_now().wall.ms : 0, o->repairs};
        rc = sched_write_row(o->n->node.writes, 0, &row, COMMIT_MS);
    }
    sched_follower_leave(o->follower);
    if (rc != 0 && claim)
        pr_buf_printf(why, "the claim cannot be stored: %s", pr_strerror(rc));
    else if (row.fence.cause != STANDING_GOOD)
        pr_buf_printf(why, "the storage %s: see postrider status", sched_standing_text(row.fence.cause));
    else
        return 0;
    return PR_EAGAIN;
}

/* The owner may have this cluster's id. A fenced cluster stores nothing, so the writer is then a copy of it. */
static int check_unused(const struct ownership *o, uint64_t owner, struct pr_buf *why)
{
    struct writer_watch watch = {.storage = o->storage, .cluster_id = owner};
    int rc;
    while ((rc = sched_stored_watch(&watch, pr_clock_now(), why)) == PR_EAGAIN && !o->follower->stopping)
        sched_follower_pause(o->follower, WATCH_MS);
    if (rc == PR_ECONFLICT && owner == o->n->cluster_id)
        pr_buf_printf(why, "another copy of this queue still writes to %s: stop this one, or mail may be sent twice",
                      pr_storage_place(o->storage));
    else if (rc == PR_ECONFLICT)
        pr_buf_printf(why, "the cluster %016" PRIx64 " still writes to %s: give each cluster its own backup.to", owner,
                      pr_storage_place(o->storage));
    return rc;
}

/* The cluster of this storage whose queue this one has, or 0. */
static uint64_t find_source(const struct ownership *o, uint64_t owner)
{
    const uint64_t self = o->n->cluster_id, clusters[] = {self, owner, o->newest_of};
    struct pr_row row;
    for (size_t i = 0; i < PR_ARRAY_LEN(clusters) && o->has_backups; i++)
        if (read_fence(o, clusters[i], &row))
            return clusters[i];
    return o->newest_of == self ? self : 0;
}

static int claim_storage(const struct ownership *o, bool fenced, struct pr_buf *why)
{
    uint64_t owner;
    const int rc = pr_catalog_read_owner(o->storage, &owner, why);
    if (rc == PR_ENOTFOUND || rc == PR_ECORRUPT)
        owner = o->newest_of;
    else if (rc != 0)
        return rc;
    pr_buf_clear(why);
    /* A clone that has not been noticed yet has nothing to claim, and must not overrule the original. */
    const bool overrules = fenced || owner != o->n->cluster_id;
    if (o->repairs && owner != o->n->cluster_id) {
        pr_buf_str(why, "the storage belongs to another cluster, so this one was not reverted: see postrider status");
        return PR_ECONFLICT;
    }
    if (overrules)
        PR_TRY(check_unused(o, owner, why));
    PR_TRY(pr_catalog_set_owner(o->storage, o->n->cluster_id, find_source(o, owner), why));
    return update_fence(o, overrules, why);
}

static const char *advice(const struct ownership *o, bool has_owned)
{
    struct pr_buf ignored = {0};
    struct lineage lineage;
    if (!has_owned)
        return "give this cluster its own backup.to. Only if the other one no longer exists, restore its backup, or go "
               "on without its data with postrider backup now --claim";
    const int rc = pr_lineage_read(o->storage, &lineage, &ignored);
    pr_buf_fini(&ignored);
    if (rc != 0 || pr_lineage_is_replaced(&lineage, o->n->cluster_id))
        return "the other one may have replaced this one. Only if it no longer exists, run postrider backup now "
               "--claim";
    return "the other one has a different queue, so keep this one running. Give one of them another backup.to. If this "
           "one is to keep the storage, then run postrider backup now --claim here";
}

/* Without an owner, which a lifecycle rule may have removed, the storage belongs to the newest backup's cluster. */
int sched_ownership_take(const struct ownership *o, bool claim, struct pr_buf *reterr)
{
    const uint64_t self = o->n->cluster_id;
    struct pr_row row;
    const bool has_owned = read_fence(o, self, &row), fenced = row.fence.cause != STANDING_GOOD;
    if (claim)
        return claim_storage(o, fenced, reterr);
    int rc = pr_catalog_check_owner(o->storage, self, reterr);
    if (rc == PR_ECONFLICT) {
        pr_buf_printf(reterr, ": %s", advice(o, has_owned));
    } else if (rc == PR_ENOTFOUND && o->has_backups && o->newest_of != self) {
        pr_buf_printf(reterr, ", and the newest backup is another cluster's: %s", advice(o, has_owned));
    } else if (rc == PR_ENOTFOUND || (rc == PR_ECORRUPT && o->newest_of == self)) {
        pr_buf_clear(reterr);
        rc = fenced ? 0 : pr_catalog_set_owner(o->storage, self, find_source(o, self), reterr);
    }
    return rc != 0 ? rc : update_fence(o, false, reterr);
}

int sched_ownership_renew(const struct ownership *o, struct pr_buf *reterr)
{
    struct lineage lineage;
    PR_TRY(update_fence(o, false, reterr));
    PR_TRY(pr_catalog_check_owner(o->storage, o->n->cluster_id, reterr));
    PR_TRY(pr_lineage_read(o->storage, &lineage, reterr));
    if (!pr_lineage_has(&lineage, o->n->cluster_id))
        pr_lineage_add(&lineage, o->n->cluster_id, o->n->cluster_id);
    return pr_lineage_write(o->storage, &lineage, reterr);
}

uint64_t sched_ownership_repaired_ms(const struct ownership *o)
{
    struct pr_row row;
    return read_fence(o, o->n->cluster_id, &row) && row.fence.repairs ? row.fence.claimed_ms : 0;
}
