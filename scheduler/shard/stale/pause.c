#include "scheduler/shard/stale/pause.h"

#include "common/base/scan.h"
#include "common/sys/clock.h"
#include "scheduler/shard/writes.h"

/* Stored. */
static const char *const authors[STALE_CAUSE_NR] = {[STALE_NONE] = "",
                                                    [STALE_RESTORED] = "restore",
                                                    [STALE_DRILL] = "restore --storage",
                                                    [STALE_BY_STORAGE] = "backup.to",
                                                    [STALE_BY_STAMP] = "data_dir"};

struct suspension sched_stale_suspension(enum stale_cause cause, const char *reason)
{
    return (struct suspension){.name = PR_SLICE_LIT("*"),
                               .since_ms = pr_clock_now().wall.ms,
                               .until_ms = UINT64_MAX,
                               .by = pr_slice_str(authors[cause]),
                               .reason = pr_slice_str(reason)};
}

int sched_stale_pause(struct writes *writes, uint32_t n_shards, enum stale_cause cause, const char *reason,
                      uint64_t timeout_ms)
{
    struct pr_arena arena = {0};
    const struct suspension all = sched_stale_suspension(cause, reason);
    const struct pr_row row = sched_suspension_row(&all, false, &arena);
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < n_shards; i++)
        rc = sched_write_row(writes, i, &row, timeout_ms);
    pr_arena_fini(&arena);
    return rc;
}

enum stale_cause sched_stale_cause_in(struct stage *stage)
{
    struct pr_arena arena = {0};
    struct suspension all = {.name = PR_SLICE_LIT("*")};
    const bool has = sched_suspension_read(stage, &all, &arena) == 0 && all.until_ms > pr_clock_now().wall.ms;
    const size_t cause = has ? pr_name_index(all.by, authors, STALE_CAUSE_NR) : STALE_CAUSE_NR;
    pr_arena_fini(&arena);
    return cause < STALE_CAUSE_NR ? (enum stale_cause)cause : STALE_NONE;
}

/* The copy in a shard without a leader would outlast the pause. */
enum stale_cause sched_stale_cause(const struct replicas *shards)
{
    enum stale_cause cause = STALE_NONE;
    REPLICAS_EACH (i, shards)
        if (cause == STALE_NONE && (i == 0 || sched_replicas_leads(shards, i)))
            cause = sched_stale_cause_in(sched_shard_stage(shards->of[i]));
    return cause;
}

bool sched_stale_is_paused(const struct replicas *shards, const struct pr_config *c)
{
    return (c->backup.to != NULL && !shards->cleared) || sched_stale_cause(shards) != STALE_NONE;
}
