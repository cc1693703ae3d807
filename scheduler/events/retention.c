/* Events go in steps of a part of the limit, because each step leaves a range deletion in RocksDB. Age never takes what a reader still needs;
 * size does, because a full disk would stop the mail. */
#include "scheduler/events/retention.h"

#include "common/base/alloc.h"
#include "common/conf/suppression.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/shard/limits/shard_room.h"
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/events/position.h"
#include "scheduler/events/webhooks/led_shards.h"
#include "scheduler/shard/reports/shard_list.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/storage/queue/rows.h"
#include "scheduler/storage/queue/stats_rows.h"

enum { STEPS = 32, PROBLEM_MS = 15 * 60 * 1000 };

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

static struct slowest slowest_of_ours(struct replicas *shards, const struct pr_config *c, uint32_t shard)
{
    struct slowest s = {UINT64_MAX, NULL};
    if (c->statistics.enabled)
        consider(shards, 0, POSITION_OF_STATISTICS, shard, &s);
    if (pr_conf_suppression_on(c))
        consider(shards, shard, POSITION_OF_SUPPRESSION, shard, &s);
    return s;
}

static struct slowest slowest_reader(const struct event_node *n, const struct pr_config *c, uint32_t shard)
{
    struct slowest s = {UINT64_MAX, NULL}, ours = slowest_of_ours(n->shards, c, shard);
    for (size_t i = 0; i < c->events.n_consumers; i++) {
        const char *name = c->events.consumers[i].name;
        uint64_t next = sched_consumer_next(n, name, shard);
        if (next < s.next)
            s = (struct slowest){next, name};
    }
    return ours.next < s.next ? ours : s;
}

uint64_t sched_events_unread(const struct event_node *n, const struct pr_config *c, uint32_t shard) { return slowest_reader(n, c, shard).next; }

/* *ret stays if nothing goes. */
static int by_age(const struct event_node *n, const struct pr_config *c, uint32_t shard, const struct event_head *head, struct event_mark *ret)
{
    struct stage *stage = sched_shard_stage(n->shards->of[shard]);
    uint64_t kept_ms = sched_shard_ran_since_ms(n->shards->of[shard], c->events.keep_ms);
    uint64_t step_ms = c->events.keep_ms / STEPS;
    struct event_mark oldest, young;
    PR_TRY(pr_events_mark(stage, EVENT_BY_NUMBER, head->first, &oldest));
    if (oldest.time_ms + step_ms > kept_ms)
        return 0;
    PR_TRY(pr_events_mark(stage, EVENT_BY_TIME, kept_ms, &young));
    uint64_t of_readers = slowest_reader(n, c, shard).next, of_webhooks = sched_webhooks_needed(n, shard);
    uint64_t needed = PR_MIN(of_readers, of_webhooks);
    if (needed < young.number)
        PR_TRY(pr_events_mark(stage, EVENT_BY_NUMBER, needed, &young));
    if (young.number == head->next || young.time_ms > oldest.time_ms + step_ms)
        *ret = young;
    return 0;
}

static uint64_t most_bytes(const struct event_node *n, const struct pr_config *c, uint32_t shard)
{
    uint64_t replicas = 1; /* the limit is for the disk of one node, and nodes have about as many replicas as each other */
    REPLICAS_EACH(i, n->shards)
        replicas += i != shard;
    return c->events.size_bytes / replicas;
}

static void report_unread(const struct event_node *n, struct slowest s, uint32_t shard, const struct event_head *head, uint64_t first,
                          const char *why)
{
    if (s.next >= first)
        return;
    pr_warn(n->log, "events_dropped_unread", PR_U("shard", shard), PR_S("reader", s.name),
            PR_U("events", pr_events_between(head, PR_MAX(s.next, head->first), first)), PR_S("hint", why));
    pr_problem(n->log, PR_PROBLEM_EVENTS_DROPPED, pr_slice_str(s.name), PROBLEM_MS,
               "Events were dropped before %s had read them, because %s.", s.name, why);
}

static int by_size(const struct event_node *n, const struct pr_config *c, uint32_t shard, const struct event_head *head, struct event_mark *ret)
{
    uint64_t most = most_bytes(n, c, shard);
    if (head->written - PR_MAX(head->dropped, ret->offset) <= most)
        return 0;
    PR_TRY(pr_events_mark(sched_shard_stage(n->shards->of[shard]), EVENT_BY_OFFSET, head->written - most + most / STEPS, ret));
    report_unread(n, slowest_reader(n, c, shard), shard, head, ret->number, "the log has reached events.size");
    return 0;
}

/* By size it is ahead of by_size, which waits for nobody. */
uint64_t sched_events_horizon(const struct event_node *n, const struct pr_config *c, uint32_t shard)
{
    struct stage *stage = sched_shard_stage(n->shards->of[shard]);
    uint64_t most = most_bytes(n, c, shard);
    uint64_t step_ms = c->events.keep_ms / STEPS + 1, step = most / STEPS + 1;
    uint64_t time_ms = sched_shard_ran_since_ms(n->shards->of[shard], c->events.keep_ms) / step_ms * step_ms;
    struct event_head head;
    struct event_mark oldest, young = {0}, near = {0};
    if (pr_events_head(stage, &head) != 0 || head.first == head.next || pr_events_mark(stage, EVENT_BY_NUMBER, head.first, &oldest) != 0)
        return 0;
    uint64_t offset = (PR_MAX(head.written + 3 * step, most) - most) / step * step;
    if ((oldest.time_ms < time_ms && pr_events_mark(stage, EVENT_BY_TIME, time_ms, &young) != 0) ||
        (oldest.offset < offset && pr_events_mark(stage, EVENT_BY_OFFSET, offset, &near) != 0))
        return 0;
    return PR_MAX(head.first, PR_MAX(young.number, near.number));
}

/* Consumers and webhooks do not count: one receiver's outage must not hold up other tenants' mail. */
static void tell_bounds(const struct event_node *n, const struct pr_config *c, uint32_t shard)
{
    struct shard *s = n->shards->of[shard];
    uint64_t most = most_bytes(n, c, shard);
    struct event_head head;
    struct event_mark unread = {0};
    if (pr_events_head(sched_shard_stage(s), &head) == 0 && head.written - head.dropped > most / 4)
        (void)!pr_events_mark(sched_shard_stage(s), EVENT_BY_NUMBER, PR_MIN(slowest_of_ours(n->shards, c, shard).next, head.next), &unread);
    sched_shard_room_for_events(s, most, unread.offset);
}

/* The row has the number of the first event that stays, and the wall time after the last one that goes. */
static void drop_before(struct replicas *shards, uint32_t shard, const struct event_mark *first)
{
    const struct shard_log log = sched_shard_log(shards, shard);
    struct pr_arena arena = {0};
    struct pr_buf value = {0};
    struct event_head head;
    struct event_mark last;
    if (pr_events_head(log.stage, &head) == 0 &&
        pr_events_mark(log.stage, EVENT_BY_NUMBER, pr_events_until(&head, first->number) - 1, &last) == 0) {
        pr_buf_le64(&value, first->number);
        pr_buf_le64(&value, last.time_ms + (uint64_t)log.ahead_ms + 1);
        const struct pr_row row = {ROW_EVENTS_GONE, .bytes = pr_arena_take(&arena, &value)};
        const struct cmd note = pr_row_command(&row, &arena);
        (void)!sched_events_write(shards->of[shard], &note, 0);
    }
    const struct cmd drop = {.type = CMD_EVENTS, .events = {CMD_EVENTS_DROP, first->number, first->offset}};
    (void)!sched_events_write(shards->of[shard], &drop, 0); /* or in a second */
    pr_arena_fini(&arena);
}

/* Without a row for the last drop, only the oldest event that is left gives a bound. */
int sched_events_dropped_until(struct shard_log log, const struct event_head *head, uint64_t *ret_ms)
{
    struct pr_arena arena = {0};
    struct pr_row row = {.kind = ROW_EVENTS_GONE};
    struct event_mark oldest;
    uint64_t first = 0;
    *ret_ms = 0;
    if (head->dropped == 0 && pr_events_between(head, 1, head->first) == 0)
        return 0;
    const bool noted = pr_row_read(log.stage, &row, &arena) == 0 && pr_get_le64(&row.bytes, &first) == 0 &&
                       pr_get_le64(&row.bytes, ret_ms) == 0 && pr_events_from(head, first) >= head->first;
    pr_arena_fini(&arena);
    if (noted)
        return 0;
    PR_TRY(pr_events_mark(log.stage, EVENT_BY_NUMBER, head->first, &oldest));
    *ret_ms = oldest.time_ms != 0 ? oldest.time_ms + (uint64_t)log.ahead_ms : pr_clock_now().wall.ms;
    return 0;
}

static void retain(const struct event_node *n, const struct pr_config *c)
{
    struct replicas *shards = n->shards;
    REPLICAS_EACH(i, shards)
        if (sched_shard_is_lost(shards->of[i]))
            return; /* it may hold the position of a reader */
    REPLICAS_EACH(i, shards) {
        struct event_head head;
        struct event_mark first = {0};
        tell_bounds(n, c, i);
        if (!sched_shard_leads(shards->of[i]) || pr_events_head(sched_shard_stage(shards->of[i]), &head) != 0 || head.first == head.next ||
            by_age(n, c, i, &head, &first) != 0 || by_size(n, c, i, &head, &first) != 0 || first.number <= head.first)
            continue;
        drop_before(shards, i, &first);
    }
}

void sched_events_retain(struct event_node node, const struct pr_config *c)
{
    unsigned ticket = sched_replicas_enter(node.shards);
    if (node.shards->homes > 0)
        retain(&node, c);
    sched_replicas_leave(node.shards, ticket);
}

/* What the statistics and the suppression list have not read stays, because bills and complaints depend on it. */
void sched_events_yield(struct event_node node, const struct pr_config *c, uint32_t shard, uint64_t bytes)
{
    struct stage *stage = sched_shard_stage(node.shards->of[shard]);
    struct event_head head;
    struct event_mark first;
    if (node.shards->homes == 0 || pr_events_head(stage, &head) != 0 || head.written - head.dropped < 2 * EVENTS_LEAST_BYTES ||
        pr_events_mark(stage, EVENT_BY_OFFSET, PR_MIN(head.dropped + bytes, head.written - EVENTS_LEAST_BYTES), &first) != 0)
        return;
    uint64_t needed = slowest_of_ours(node.shards, c, shard).next;
    if ((needed < first.number && pr_events_mark(stage, EVENT_BY_NUMBER, needed, &first) != 0) || first.number <= head.first)
        return;
    const char *why = "the disk is nearly full";
    pr_warn(node.log, "events_dropped_early", PR_U("shard", shard), PR_U("events", pr_events_between(&head, head.first, first.number)),
            PR_S("hint", why));
    report_unread(&node, slowest_reader(&node, c, shard), shard, &head, first.number, why);
    report_unread(&node, (struct slowest){sched_webhooks_needed(&node, shard), "webhooks"}, shard, &head, first.number, why);
    drop_before(node.shards, shard, &first);
}
