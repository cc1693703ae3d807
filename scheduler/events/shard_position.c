#include "scheduler/events/shard_position.h"

#include "common/base/arena.h"
#include "scheduler/storage/queue/event_read.h"

static int read_row(struct stage *s, const char *name, const char *part, struct pr_buf *ret)
{
    struct pr_arena arena = {0};
    struct pr_row row = {ROW_POSITION, .name = pr_arena_format(&arena, "%s/%s", name, part)};
    int rc = pr_row_read(s, &row, &arena);
    pr_buf_add(ret, row.bytes);
    pr_arena_fini(&arena);
    return rc;
}

/* Frees the value. */
static struct cmd put_row(const char *name, const char *part, struct pr_buf *value, struct pr_arena *arena)
{
    const struct pr_row row = {ROW_POSITION, pr_arena_format(arena, "%s/%s", name, part), .bytes = pr_buf_slice(value)};
    struct cmd c = pr_row_command(&row, arena);
    pr_buf_fini(value);
    return c;
}

/* The start has a row of its own, so that a node which has not seen a move yet cannot overwrite it. */
int sched_order_read(struct stage *shard_0, const char *name, struct consumer_order *ret)
{
    struct pr_buf value = {0};
    *ret = (struct consumer_order){.serial = ORDER_NONE};
    int rc = read_row(shard_0, name, "move", &value);
    if (rc == PR_ENOTFOUND)
        rc = read_row(shard_0, name, "start", &value);
    struct pr_slice in = pr_buf_slice(&value);
    if (rc == 0 && (pr_get_le64(&in, &ret->serial) != 0 || sched_position_decode(in, &ret->to) != 0))
        rc = PR_ECORRUPT;
    if (rc != 0)
        ret->serial = ORDER_NONE;
    pr_buf_fini(&value);
    return rc == PR_ENOTFOUND ? 0 : rc;
}

struct cmd sched_order_command(const char *name, const struct consumer_order *order, struct pr_arena *arena)
{
    struct pr_buf value = {0};
    pr_buf_le64(&value, order->serial);
    sched_position_encode(&order->to, &value);
    return put_row(name, order->serial == ORDER_START ? "start" : "move", &value, arena);
}

static int read_own(struct stage *s, const char *name, struct shard_position *ret)
{
    struct pr_buf value = {0};
    *ret = (struct shard_position){.serial = ORDER_NONE};
    int rc = read_row(s, name, "own", &value);
    struct pr_slice in = pr_buf_slice(&value);
    if (rc == 0 && (pr_get_le64(&in, &ret->next) != 0 || pr_get_le64(&in, &ret->serial) != 0 ||
                    pr_get_le64(&in, &ret->missed) != 0))
        rc = PR_ECORRUPT;
    pr_buf_fini(&value);
    return rc == PR_ENOTFOUND ? 0 : rc;
}

int sched_shard_position_read(struct shard_log log, const char *name, const struct consumer_order *order,
                              struct shard_position *ret)
{
    struct event_head head;
    PR_TRY(read_own(log.stage, name, ret));
    ret->stored = ret->serial >= order->serial;
    if (ret->stored)
        return ret->serial == ORDER_NONE ? PR_ENOTFOUND : 0;
    ret->serial = order->serial;
    if (log.shard >= order->to.n) { /* the shard is younger than the order */
        ret->next = 1;
        return 0;
    }
    PR_TRY(sched_position_resolve(log, order->to.next[log.shard], &ret->next));
    PR_TRY(pr_events_head(log.stage, &head));
    ret->next = PR_MIN(ret->next, head.next); /* a restored log may be shorter */
    if (order->serial != ORDER_START)         /* what an operator asks for in vain has not been missed */
        ret->next = PR_MAX(ret->next, head.first);
    return 0;
}

struct cmd sched_shard_position_command(const char *name, const struct shard_position *p, struct pr_arena *arena)
{
    struct pr_buf value = {0};
    pr_buf_le64(&value, p->next);
    pr_buf_le64(&value, p->serial);
    pr_buf_le64(&value, p->missed);
    return put_row(name, "own", &value, arena);
}
