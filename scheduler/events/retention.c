/* Events go in steps of a part of the limit, because each step leaves a range deletion in RocksDB. Age never takes what a reader still needs;
 * size does, because a full disk would stop the mail. */
#include "scheduler/events/retention.h"

#include "common/base/alloc.h"
#include "common/conf/suppression.h"
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/events/position.h"
#include "scheduler/shard/shard_damage.h"

enum { STEPS = 32 };

struct slowest {
    uint64_t next;
    const char *name;
};

/* One that has not stored a position yet needs everything. */
static void consider(struct replicas *shards, uint32_t home, const char *name, uint32_t shard, struct slowest *s)
{
    struct event_position p;
    uint64_t next = sched_replicas_has(shards, home) && sched_position_read(shards->of[home], name, &p) == 0 && shard < p.n ? p.next[shard] : 0;
    if (next < s->next)
        *s = (struct slowest){next, name};
}

static struct slowest slowest_reader(struct replicas *shards, const struct pr_config *c, uint32_t shard)
{
    struct slowest s = {UINT64_MAX, NULL};
    for (size_t i = 0; i < c->events.n_consumers; i++) {
        const char *name = c->events.consumers[i].name;
        consider(shards, sched_position_home(name, shards->homes), name, shard, &s);
    }
    for (uint32_t i = 0; pr_conf_suppression_on(c) && i < shards->end; i++)
        consider(shards, i, POSITION_OF_SUPPRESSION, shard, &s);
    return s;
}

/* *ret stays if nothing goes. */
static int by_age(struct replicas *shards, const struct pr_config *c, uint32_t shard, const struct event_head *head, struct event_mark *ret)
{
    struct stage *stage = sched_shard_stage(shards->of[shard]);
    uint64_t now_ms = sched_shard_stored_now_ms(shards->of[shard]);
    uint64_t step_ms = c->events.keep_ms / STEPS;
    struct event_mark oldest, young;
    PR_TRY(pr_events_mark(stage, EVENT_BY_NUMBER, head->first, &oldest));
    if (oldest.time_ms + c->events.keep_ms + step_ms > now_ms)
        return 0;
    PR_TRY(pr_events_mark(stage, EVENT_BY_TIME, now_ms - c->events.keep_ms, &young));
    uint64_t needed = slowest_reader(shards, c, shard).next;
    if (needed < young.number)
        PR_TRY(pr_events_mark(stage, EVENT_BY_NUMBER, needed, &young));
    if (young.number == head->next || young.time_ms > oldest.time_ms + step_ms)
        *ret = young;
    return 0;
}

static int by_size(struct replicas *shards, const struct pr_config *c, uint32_t shard, const struct event_head *head, struct pr_log *log,
                   struct event_mark *ret)
{
    uint64_t most = c->events.size_bytes / shards->end;
    if (head->written - PR_MAX(head->dropped, ret->offset) <= most)
        return 0;
    PR_TRY(pr_events_mark(sched_shard_stage(shards->of[shard]), EVENT_BY_OFFSET, head->written - most + most / STEPS, ret));
    struct slowest s = slowest_reader(shards, c, shard);
    if (s.next < ret->number)
        pr_warn(log, "events_dropped_unread", PR_U("shard", shard), PR_S("reader", s.name),
                PR_U("events", ret->number - PR_MAX(s.next, head->first)), PR_S("hint", "the log has reached events.size"));
    return 0;
}

static void retain(struct replicas *shards, const struct pr_config *c, struct pr_log *log)
{
    REPLICAS_EACH(i, shards)
        if (sched_shard_is_lost(shards->of[i]))
            return; /* it may hold the position of a reader */
    REPLICAS_EACH(i, shards) {
        struct event_head head;
        struct event_mark first = {0};
        if (!sched_shard_leads(shards->of[i]) || pr_events_head(sched_shard_stage(shards->of[i]), &head) != 0 || head.first == head.next ||
            by_age(shards, c, i, &head, &first) != 0 || by_size(shards, c, i, &head, log, &first) != 0 || first.number <= head.first)
            continue;
        const struct cmd drop = {.type = CMD_EVENTS, .events = {CMD_EVENTS_DROP, first.number, first.offset}};
        (void)!sched_events_write(shards->of[i], &drop, 0); /* or in a second */
    }
}

void sched_events_retain(struct replicas *shards, const struct pr_config *c, struct pr_log *log)
{
    unsigned ticket = sched_replicas_enter(shards);
    if (shards->homes > 0)
        retain(shards, c, log);
    sched_replicas_leave(shards, ticket);
}
