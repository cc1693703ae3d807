/* New mail is refused (452) long before the disk is full, because the store aborts then. Below the floor the node stops
 * in an orderly way. */
#include <sys/statvfs.h>

#include "common/base/alloc.h"
#include "common/conf/shares.h"
#include "common/sys/clock.h"
#include "scheduler/events/retention.h"
#include "scheduler/member/placement.h"
#include "scheduler/shard/kept/shard_kept.h"
#include "scheduler/shard/mail/shard_admission.h"
#include "scheduler/storage/store/kv.h"
#include "scheduler/storage/store/stage.h"
#include "scheduler/state/metrics.h"
#include "scheduler/api/context.h"

enum { ADMIT = 0, REFUSE_BUSY = 3, REFUSE_FULL = 4 };

/* Settings that do not fit the budget would keep the memory high without any mail, and mail out for ever. */
static bool lacks_memory(const struct node *n)
{
    uint32_t count = 0;
    REPLICAS_EACH (i, &n->replicas)
        count++;
    return pr_daemon_memory_low(n->daemon) && count > 0 &&
           pr_shares_scheduler_needs(n->config, count) <= n->config->budget.memory_bytes;
}

static unsigned level_of(struct node *n, bool stalled)
{
    if (n->free_bytes < n->config->queue.free_space_low)
        return REFUSE_FULL;
    return stalled || lacks_memory(n) ? REFUSE_BUSY : ADMIT;
}

/* Adds new errors to the metric; the store counts them from the time it was opened. */
static void count_errors(struct node *n, uint32_t shard, uint64_t errors)
{
    if (errors > n->store_errors[shard])
        pr_metric_add(n->metrics, SM_STORAGE_ERRORS, 0, 0, 0, (int64_t)(errors - n->store_errors[shard]));
    n->store_errors[shard] = errors;
}

static bool is_full(struct node *n, uint64_t member)
{
    struct directory_node node = sched_directory_node(n->directory, member, pr_clock_now().mono);
    return node.silent_ms <= DIRECTORY_FRESH_MS && node.admission == REFUSE_FULL;
}

/* A replica whose disk is full will stop, so a shard takes nothing if it needs that one for its majority. Otherwise it
 * leaves to other shards what they can take, if these may be on other disks. */
static unsigned level_by_replicas(struct node *n, const struct cluster_map *map, uint32_t shard)
{
    size_t voters = 0, full = 0;
    const struct wire_place *place = map != NULL && shard < map->c.n_places ? &map->c.places[shard] : NULL;
    for (size_t i = 0; map != NULL && i < (place != NULL ? place->n : map->c.n); i++) {
        if (place != NULL ? place->replicas[i].going : !map->c.members[i].voter)
            continue;
        voters++;
        full += is_full(n, place != NULL ? pr_wire_member_of(place->replicas[i].id) : map->c.members[i].id);
    }
    if (full == 0)
        return ADMIT;
    if (2 * full >= voters)
        return REFUSE_FULL;
    return place != NULL && sched_plan_holders(&map->c) > map->c.copies ? SHARD_ADMISSION_OTHER_FULL : ADMIT;
}

/* A disk that is full already is no tenant's fault, and is left to the rules above. */
static uint64_t least_free(struct node *n, const struct cluster_map *map, uint32_t shard)
{
    uint64_t least = n->free_bytes;
    const struct wire_place *place = map != NULL && shard < map->c.n_places ? &map->c.places[shard] : NULL;
    for (size_t i = 0; map != NULL && i < (place != NULL ? place->n : map->c.n); i++) {
        uint64_t member = place != NULL ? pr_wire_member_of(place->replicas[i].id) : map->c.members[i].id;
        struct directory_node node = sched_directory_node(n->directory, member, pr_clock_now().mono);
        if (node.silent_ms <= DIRECTORY_FRESH_MS && node.admission != REFUSE_FULL && node.free_bytes > 0)
            least = PR_MIN(least, node.free_bytes);
    }
    return least - PR_MIN(least, n->config->queue.free_space_low);
}

/* Events go later than the bodies of finished mail, which are compacted from a quarter above `low` on. The pause lets
 * every replica free the space before more is dropped. */
static void yield_events(struct node *n, const struct cluster_map *map, uint64_t replicas)
{
    enum { PAUSE_MS = 60000, URGENT_PAUSE_MS = 5000 };
    pr_mono now = pr_clock_now().mono;
    uint64_t wanted = n->config->queue.free_space_low / 4, since_ms = pr_mono_since(now, n->events_yielded);
    REPLICAS_EACH (i, &n->replicas) {
        uint64_t spare = level_by_replicas(n, map, i) == REFUSE_FULL ? 0 : least_free(n, map, i);
        if (spare >= wanted / 2 || since_ms < (spare < wanted / 4 ? URGENT_PAUSE_MS : PAUSE_MS) ||
            !sched_shard_leads(n->replicas.of[i]))
            continue;
        sched_events_yield(sched_node_events(n), n->config, i, (wanted - spare) / replicas);
        n->events_yielded = now;
    }
}

void sched_node_watch_disk(struct node *n)
{
    struct statvfs fs;
    uint64_t used = 0, blobs = 0, log = 0, debt = 0, count = 0, history = 0, kept = 0;
    bool stalled = false;
    if (statvfs(n->config->data_dir, &fs) == 0)
        n->free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
    REPLICAS_EACH (i, &n->replicas) {
        struct kv *kv = pr_stage_kv(sched_shard_stage(n->replicas.of[i]));
        used += kv->ops->property(kv, KV_PROP_DISK_BYTES);
        blobs += kv->ops->property(kv, KV_PROP_BLOB_BYTES);
        uint64_t events = n->config->events.yield_to_mail ? kv->ops->property(kv, KV_PROP_EVENT_BYTES) : 0;
        history += events - PR_MIN(events, (uint64_t)EVENTS_LEAST_BYTES);
        debt += kv->ops->property(kv, KV_PROP_COMPACTION_DEBT);
        stalled = stalled || kv->ops->property(kv, KV_PROP_WRITE_STOPPED) != 0;
        count_errors(n, i, kv->ops->property(kv, KV_PROP_BACKGROUND_ERRORS));
        struct sched_shard_view v;
        sched_shard_view(n->replicas.of[i], &v);
        log += v.raft.log_file_bytes;
        kept += v.counters.kept.bytes;
        count++;
    }
    pr_metric_set(n->metrics, SM_STORAGE_BYTES, 0, 0, 0, (int64_t)(used > blobs ? used - blobs : 0));
    pr_metric_set(n->metrics, SM_STORAGE_BYTES, 1, 0, 0, (int64_t)log);
    pr_metric_set(n->metrics, SM_STORAGE_BYTES, 2, 0, 0, (int64_t)blobs);
    pr_metric_set(n->metrics, SM_STORAGE_BYTES, 3, 0, 0, (int64_t)n->free_bytes);
    pr_metric_set(n->metrics, SM_STORAGE_DEBT, 0, 0, 0, (int64_t)debt);
    pr_metric_set(n->metrics, SM_STORAGE_STALL, 0, 0, 0, stalled);
    unsigned level = level_of(n, stalled);
    if (level != n->admission)
        pr_warn(n->log, "admission", PR_U("level", level), PR_U("free_bytes", n->free_bytes),
                PR_S("hint", level == REFUSE_FULL ? "mail is refused with 452 until space is freed" : ""));
    n->admission = level;
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    REPLICAS_EACH (i, &n->replicas)
        sched_shard_set_admission(n->replicas.of[i], level == ADMIT ? level_by_replicas(n, map, i) : level);
    count = PR_MAX(count, UINT64_C(1)); /* the first replica may have come meanwhile */
    REPLICAS_EACH (i, &n->replicas) {
        const uint64_t spare = level_by_replicas(n, map, i) == REFUSE_FULL ? 0 : least_free(n, map, i);
        sched_shard_set_space(n->replicas.of[i], (least_free(n, map, i) + history + kept) / count,
                              (used - PR_MIN(used, history + kept) + log) / count);
        /* No more than is free, so it shrinks long before mail is refused, and there is room to compact it. */
        sched_shard_kept_set_room(n->replicas.of[i], PR_MIN(n->config->keep.size_bytes, spare) / count);
    }
    if (history > 0 && n->free_bytes + used + log >= n->config->queue.free_space_low) /* otherwise it would not help */
        yield_events(n, map, count);
    sched_cluster_map_unref(map);
}
