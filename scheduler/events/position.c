#include "scheduler/events/position.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "scheduler/storage/queue/event_read.h"

uint32_t sched_position_home(const char *name, uint32_t n_shards) { return pr_wire_gate_shard(pr_slice_str(name), n_shards); }

int sched_position_edge(struct replicas *shards, bool oldest, struct event_position *ret)
{
    *ret = (struct event_position){.n = shards->end};
    for (uint32_t i = 0; i < ret->n; i++) {
        if (!sched_replicas_has(shards, i))
            continue;
        struct event_head head;
        PR_TRY(pr_events_head(sched_shard_stage(shards->of[i]), &head));
        ret->next[i] = oldest ? head.first : head.next;
    }
    return 0;
}

struct shard_log sched_shard_log(struct replicas *shards, uint32_t shard)
{
    return (struct shard_log){shard, sched_shard_stage(shards->of[shard]), sched_shard_ahead_ms(shards->of[shard])};
}

int sched_position_resolve(struct shard_log log, uint64_t next, uint64_t *ret)
{
    struct event_mark mark = {.number = next};
    if (next == POSITION_OLDEST) {
        struct event_head head;
        PR_TRY(pr_events_head(log.stage, &head));
        mark.number = head.first;
    } else if (next >= POSITION_SINCE) {
        uint64_t wall_ms = next - POSITION_SINCE;
        PR_TRY(pr_events_mark(log.stage, EVENT_BY_TIME, (int64_t)wall_ms < log.ahead_ms ? 0 : wall_ms - (uint64_t)log.ahead_ms, &mark));
    }
    *ret = mark.number;
    return 0;
}

struct event_position sched_position_all(uint32_t n_shards, uint64_t next)
{
    struct event_position p = {.n = n_shards};
    for (uint32_t i = 0; i < n_shards; i++)
        p.next[i] = next;
    return p;
}

struct event_position sched_position_ago(uint32_t n_shards, uint64_t ago_ms)
{
    uint64_t now_ms = pr_clock_now().wall.ms;
    return sched_position_all(n_shards, POSITION_SINCE + now_ms - PR_MIN(ago_ms, now_ms));
}

void sched_position_encode(const struct event_position *p, struct pr_buf *out)
{
    for (uint32_t i = 0; i < p->n; i++)
        pr_buf_le64(out, p->next[i]);
}

int sched_position_decode(struct pr_slice in, struct event_position *ret)
{
    *ret = (struct event_position){0};
    while (ret->n < WIRE_SHARDS_MAX && pr_get_le64(&in, &ret->next[ret->n]) == 0)
        ret->n++;
    return in.len == 0 ? 0 : PR_ECORRUPT;
}

int sched_position_read(struct shard *home, const char *name, struct event_position *ret)
{
    struct pr_arena arena = {0};
    struct pr_row row = {ROW_POSITION, .name = pr_slice_str(name)};
    int rc = pr_row_read(sched_shard_stage(home), &row, &arena);
    if (sched_position_decode(row.bytes, ret) != 0 && rc == 0)
        rc = PR_ECORRUPT;
    pr_arena_fini(&arena);
    return rc;
}

int sched_position_commit(struct shard *home, const char *name, const struct event_position *p, uint64_t timeout_ms)
{
    struct pr_arena arena = {0};
    struct pr_buf value = {0};
    if (p != NULL)
        sched_position_encode(p, &value);
    const struct cmd c = pr_row_command(&(struct pr_row){ROW_POSITION, pr_slice_str(name), .gone = p == NULL, .bytes = pr_buf_slice(&value)}, &arena);
    int rc = sched_events_write(home, &c, timeout_ms);
    pr_arena_fini(&arena);
    pr_buf_fini(&value);
    return rc;
}

/* "NAME/missed" is a count in the form of a position. */
static bool is_position(struct pr_slice name) { return name.len > 0 && memchr(name.ptr + 1, '/', name.len - 1) == NULL; }

struct limiting {
    const struct event_position *end;
    struct cmd_batch *batch;
    int rc;
};

static bool limit_row(void *data, const struct pr_row *row)
{
    struct limiting *l = data;
    struct pr_arena arena = {0};
    struct pr_buf value = {0};
    struct pr_slice in = row->bytes;
    uint64_t next;
    for (uint32_t i = 0; i < l->end->n && pr_get_le64(&in, &next) == 0; i++)
        pr_buf_le64(&value, PR_MIN(next, l->end->next[i]));
    const struct cmd c = pr_row_command(&(struct pr_row){ROW_POSITION, row->name, .bytes = pr_buf_slice(&value)}, &arena);
    if (is_position(row->name) && !pr_slice_eq(pr_buf_slice(&value), row->bytes))
        l->rc = pr_cmd_batch_add(l->batch, &c);
    pr_buf_fini(&value);
    pr_arena_fini(&arena);
    return l->rc == 0;
}

int sched_positions_limit(struct stage *s, const struct event_position *end, struct cmd_batch *batch)
{
    struct limiting l = {end, batch, 0};
    PR_TRY(pr_rows_each(s, ROW_POSITION, "", limit_row, &l));
    return l.rc;
}

void sched_position_format(const struct event_position *p, struct pr_buf *out)
{
    for (uint32_t i = 0; i < p->n; i++) {
        if (i > 0)
            pr_buf_char(out, '.');
        pr_buf_u64(out, p->next[i]);
    }
}

int sched_position_parse(struct pr_slice text, uint32_t least, uint32_t most, struct event_position *ret)
{
    *ret = (struct event_position){0};
    while (text.ptr != NULL && ret->n < most)
        if (pr_parse_u64(pr_slice_cut(text, '.', &text), INT64_MAX, &ret->next[ret->n++]) != 0)
            return PR_EPARSE;
    return text.ptr == NULL && ret->n >= least ? 0 : PR_EPARSE;
}
