#include "scheduler/events/led_logs.h"

#include "common/base/arena.h"

static int store(const struct led_logs *l, uint32_t shard, const struct shard_position *p)
{
    struct pr_arena arena = {0};
    const struct cmd c = sched_shard_position_command(l->name, p, &arena);
    int rc = sched_events_write(l->shards->of[shard], &c, l->timeout_ms);
    pr_arena_fini(&arena);
    return rc;
}

static int follow(struct led_logs *l, uint32_t shard, const struct consumer_order *order, uint64_t *at)
{
    struct led_log *log = &l->of[shard];
    struct shard_position row;
    if (!sched_replicas_leads(l->shards, shard))
        return PR_ENOTLEADER;
    PR_TRY(sched_shard_position_read(sched_shard_log(l->shards, shard), l->name, order, &row));
    if (!row.stored)
        PR_TRY(store(l, shard, &row));
    if (*at == 0 || row.serial != log->row.serial || (row.next != log->row.next && row.next != log->tried))
        *at = log->tried = row.next;
    log->row = row;
    return 0;
}

int sched_led_logs_follow(struct led_logs *l, const struct consumer_order *order, struct event_position *at)
{
    int failure = 0;
    at->n = l->shards->end;
    for (uint32_t i = 0; i < at->n; i++) {
        int rc = follow(l, i, order, &at->next[i]);
        if (rc != 0)
            at->next[i] = 0;
        if (rc == PR_EIO || rc == PR_ECORRUPT)
            failure = rc;
    }
    return failure;
}

void sched_led_logs_commit(struct led_logs *l, const struct event_position *at, uint64_t *missed)
{
    for (uint32_t i = 0; i < at->n; i++) {
        struct led_log *log = &l->of[i];
        struct shard_position row = log->row;
        if (at->next[i] == 0 || at->next[i] == row.next || !sched_replicas_has(l->shards, i))
            continue;
        row.next = log->tried = at->next[i];
        row.missed += *missed;
        int rc = store(l, i, &row);
        if (rc == 0)
            log->row = row;
        if (rc == 0 || rc == PR_ETIMEOUT)
            *missed = 0;
    }
}
