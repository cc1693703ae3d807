#include "scheduler/events/event_node.h"

#include "common/base/arena.h"
#include "scheduler/events/shard_position.h"
#include "scheduler/shard/writes.h"
#include "scheduler/storage/queue/event_read.h"

bool sched_consumer_by_shard(const struct event_node *n, const char *name, struct consumer_order *ret)
{
    ret->serial = ORDER_NONE;
    if (sched_replicas_has(n->shards, 0) && sched_order_read(sched_shard_stage(n->shards->of[0]), name, ret) == 0 &&
        ret->serial != ORDER_NONE)
        return true;
    return n->has_places(n->data);
}

static struct shard_position position_in(const struct event_node *n, const char *name, uint32_t shard)
{
    struct consumer_order order;
    struct shard_position own;
    struct event_position all;
    uint32_t home = sched_position_home(name, n->shards->homes);
    if (sched_consumer_by_shard(n, name, &order)) {
        if (sched_shard_position_read(sched_shard_log(n->shards, shard), name, &order, &own) == 0)
            return own;
    } else if (sched_replicas_has(n->shards, home) && sched_position_read(n->shards->of[home], name, &all) == 0) {
        return (struct shard_position){.next = all.next[shard]};
    }
    return (struct shard_position){0};
}

uint64_t sched_consumer_next(const struct event_node *n, const char *name, uint32_t shard)
{
    return position_in(n, name, shard).next;
}

/* From the shard, and not from the consumer's thread, so that the figures grow while that hangs. */
struct consumer_place sched_consumer_place(const struct event_node *n, const char *name, uint32_t shard)
{
    struct shard *s = n->shards->of[shard];
    struct shard_position p = position_in(n, name, shard);
    struct consumer_place place = {.next = p.next, .missed = p.missed};
    struct event_head head;
    struct event_mark oldest;
    if (shard == sched_position_home(name, n->shards->homes))
        place.missed += sched_consumer_missed(s, name);
    if (pr_events_head(sched_shard_stage(s), &head) != 0)
        return place; /* the shard logs it */
    if (p.next != 0)
        place.missed += pr_events_between(&head, p.next, head.first);
    uint64_t next = PR_MAX(p.next, head.first), now_ms = sched_shard_stored_now_ms(s);
    if (next >= head.next || pr_events_mark(sched_shard_stage(s), EVENT_BY_NUMBER, next, &oldest) != 0 ||
        oldest.time_ms == 0)
        return place;
    place.behind = pr_events_between(&head, next, head.next);
    place.lag_ms = now_ms - PR_MIN(oldest.time_ms, now_ms);
    return place;
}

/* The count has the form of a position, under a name that no consumer can have. */
static void missed_row(const char *name, struct pr_buf *out) { pr_buf_printf(out, "%s/missed", name); }

uint64_t sched_consumer_missed(struct shard *home, const char *name)
{
    struct pr_buf row = {0};
    struct event_position p;
    missed_row(name, &row);
    int rc = sched_position_read(home, pr_buf_cstr(&row), &p);
    pr_buf_fini(&row);
    return rc == 0 ? p.next[0] : 0;
}

int sched_consumer_add_missed(struct shard *home, const char *name, uint64_t more, uint64_t timeout_ms)
{
    struct pr_buf row = {0};
    const struct event_position count = {.n = 1, .next = {sched_consumer_missed(home, name) + more}};
    missed_row(name, &row);
    int rc = sched_position_commit(home, pr_buf_cstr(&row), &count, timeout_ms);
    pr_buf_fini(&row);
    return rc;
}

int sched_consumer_order(const struct event_node *n, const char *name, const struct consumer_order *order,
                         uint64_t timeout_ms)
{
    struct pr_arena arena = {0};
    const struct cmd c = sched_order_command(name, order, &arena);
    int rc = sched_write(n->writes, 0, &c, timeout_ms, NULL);
    pr_arena_fini(&arena);
    return rc;
}
