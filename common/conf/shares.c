#include "common/conf/shares.h"

#include "common/base/alloc.h"
#include "common/conf/impl.h"
#include "common/conf/schema/schema.h"

#define KIB UINT64_C(1024)
#define MIB (1024 * KIB)

enum {
    /* Between two flushes a shard can hold its mail this often: three times in the log and in the stage, in the batch
     * of a spill, in the write buffers, and waiting for the log. Shards seldom reach that together. */
    COPIES = 9,
    /* So the mail between two flushes of all shards gets this part of the budget, and their copies about half. */
    LOG_PART = 16,
    JOB_BYTES = 256,
    FLOW_BYTES = 1536,    /* on a leader, with a destination of its own */
    KEY_BYTES = 12 << 10, /* RSA-2048, once it has signed */
    KEYS_MAX = 4096,
    OPENINGS_MAX = 16384,
    CONNECTION_BYTES = 128 << 10, /* an allowance for TLS and buffers */
    AUTO_CONNECTIONS_MAX = 4096,  /* of a lane: their jobs, with those fetched ahead, fit into half of its jobs_max */
};

static uint64_t budget_of(const struct pr_config *c)
{
    return c->budget.memory_bytes > 0 ? c->budget.memory_bytes : UINT64_MAX;
}

static uint64_t within(uint64_t value, uint64_t least, uint64_t most) { return PR_MIN(PR_MAX(value, least), most); }

/* value: that of the setting, or its default. */
static uint64_t fit(const struct pr_config *c, const char *path, uint64_t value, uint64_t share)
{
    const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, path);
    bool set = pr_conf_origin_find(&conf_impl(c)->origins, item, NULL) != NULL;
    return set ? value : within(share, item->min, value);
}

uint64_t pr_share_of_daemon(uint64_t bytes, unsigned reader)
{
    return reader == PR_CONF_BY_SCHEDULER ? bytes / 5 * 3 : bytes / 5;
}

/* Threads, their buffers, and empty databases. */
static uint64_t idle_bytes(unsigned shards) { return (32 + 4 * (uint64_t)shards) * MIB; }

struct pr_shard_shares pr_shares_of_shard(const struct pr_config *c, unsigned shards)
{
    const struct pr_conf_queue *q = &c->queue;
    uint64_t all = budget_of(c), log = (all - PR_MIN(all, idle_bytes(shards))) / LOG_PART / shards;
    struct pr_shard_shares s = {
        .snapshot_bytes = fit(c, "queue.snapshot", q->snapshot_bytes, log),
        .trailing_bytes = fit(c, "queue.trailing", q->trailing_bytes, log / 4 * 3),
        .memtable_bytes = fit(c, "queue.memtable", q->memtable_bytes, all / 16) / shards,
        .cache_bytes = fit(c, "queue.cache", q->cache_bytes, all / 32) / shards,
        .history_bytes = fit(c, "admin.history", c->admin.history_bytes, all / 64) / shards,
        .fetch_log_bytes = within(all / 16, MIB, 256 * MIB), /* at most two shards serve a checkpoint at a time */
        .stage_bytes = within(log / 2, MIB, 16 * MIB),
        .window_bytes = within(log / 2, MIB, 16 * MIB),
        .gathered_bytes = within(log * 2, 4 * MIB, 64 * MIB),
        .bodies_bytes = within(log / 2, MIB, 16 * MIB),
        .jobs = within(log / JOB_BYTES * 2, 8 * KIB, 256 * KIB),
        .flows = within(log / FLOW_BYTES * (LOG_PART / 3), 4 * KIB, UINT32_MAX),
        .files = c->budget.files == 0 ? -1 : (int)within(c->budget.files / shards, 20, INT32_MAX),
    };
    s.unflushed_bytes = s.snapshot_bytes + (log > s.snapshot_bytes ? (log - s.snapshot_bytes) * 2 : 0);
    return s;
}

uint64_t pr_shares_scheduler_needs(const struct pr_config *c, unsigned shards)
{
    struct pr_shard_shares s = pr_shares_of_shard(c, shards);
    uint64_t mail = COPIES * s.snapshot_bytes + s.trailing_bytes;
    return idle_bytes(shards) + shards * (mail + s.memtable_bytes + s.cache_bytes + s.history_bytes);
}

uint64_t pr_share_of_peer(const struct pr_config *c) { return within(budget_of(c) / 32, 16 * MIB, 64 * MIB); }

uint64_t pr_share_of_ingress(const struct pr_config *c)
{
    return fit(c, "ingress.limits.memory", c->ingress.memory_bytes, budget_of(c) / 3);
}

uint64_t pr_share_of_catalogue(const struct pr_config *c, unsigned lanes)
{
    return within(PR_MIN(budget_of(c) / 8, 512 * MIB) / lanes, 2 * MIB, 128 * MIB);
}

uint64_t pr_share_of_customers(const struct pr_config *c, unsigned lanes)
{
    return within(PR_MIN(budget_of(c) / 16, 128 * MIB) / lanes, MIB, 32 * MIB);
}

struct pr_lane_shares pr_shares_of_lane(const struct pr_config *c, unsigned lanes)
{
    uint64_t part = budget_of(c) / 6 / lanes;
    uint64_t files = (c->budget.files > 0 ? c->budget.files : UINT32_MAX) / lanes;
    uint64_t wanted = c->delivery.connections_max == PR_CONF_AUTO
                          ? within(budget_of(c) / 4 / lanes / CONNECTION_BYTES, 1, AUTO_CONNECTIONS_MAX)
                          : c->delivery.connections_max / lanes;
    uint64_t connections = PR_MAX(PR_MIN(wanted, files / 3 * 2), UINT64_C(1));
    return (struct pr_lane_shares){
        .kept_bytes = within(part, 2 * MIB, 128 * MIB),
        .ahead_bytes = part,
        .keys = (unsigned)within(part / 4 / KEY_BYTES, 16, KEYS_MAX),
        .connections = (unsigned)connections,
        .openings = (unsigned)within(files - PR_MIN(files, connections), 1, OPENINGS_MAX),
    };
}
