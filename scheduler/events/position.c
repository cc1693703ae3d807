#include "scheduler/events/position.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "scheduler/storage/queue/event_read.h"

#define ROWS POSITION_ROWS

static void key_of(const char *name, struct pr_buf *out) { pr_buf_printf(out, ROWS "%s", name); }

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
    struct pr_buf key = {0}, value = {0};
    key_of(name, &key);
    int rc = pr_qread_gate(sched_shard_stage(home), pr_buf_slice(&key), &value);
    if (sched_position_decode(pr_buf_slice(&value), ret) != 0 && rc == 0)
        rc = PR_ECORRUPT;
    pr_buf_fini(&key);
    pr_buf_fini(&value);
    return rc;
}

int sched_position_commit(struct shard *home, const char *name, const struct event_position *p, uint64_t timeout_ms)
{
    struct pr_buf key = {0}, value = {0};
    key_of(name, &key);
    if (p != NULL)
        sched_position_encode(p, &value);
    const struct cmd c = {.type = p == NULL ? CMD_GATE_DEL : CMD_GATE_PUT, .gate = {pr_buf_slice(&key), pr_buf_slice(&value)}};
    int rc = sched_events_write(home, &c, timeout_ms);
    pr_buf_fini(&key);
    pr_buf_fini(&value);
    return rc;
}

/* "NAME/missed" is a count in the form of a position. */
static bool is_position(struct pr_slice key)
{
    size_t name = sizeof ROWS - 1;
    return key.len > name && memchr(key.ptr + name + 1, '/', key.len - name - 1) == NULL;
}

int sched_positions_limit(struct stage *s, const struct event_position *end, struct cmd_batch *batch)
{
    struct pr_buf value = {0};
    int rc = 0;
    pr_stage_lock(s);
    struct stage_iter *it = pr_stage_iter_new(s, KV_GATE, PR_SLICE_LIT(ROWS), PR_SLICE_LIT(""));
    for (; rc == 0 && pr_stage_iter_valid(it) && pr_slice_starts(pr_stage_iter_key(it), PR_SLICE_LIT(ROWS)); pr_stage_iter_next(it)) {
        struct pr_slice key = pr_stage_iter_key(it), in = pr_stage_iter_value(it);
        uint64_t next;
        pr_buf_clear(&value);
        for (uint32_t i = 0; i < end->n && pr_get_le64(&in, &next) == 0; i++)
            pr_buf_le64(&value, PR_MIN(next, end->next[i]));
        if (is_position(key) && !pr_slice_eq(pr_buf_slice(&value), pr_stage_iter_value(it)))
            rc = pr_cmd_batch_add(batch, &(struct cmd){.type = CMD_GATE_PUT, .gate = {key, pr_buf_slice(&value)}});
    }
    if (rc == 0)
        rc = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    pr_stage_unlock(s);
    pr_buf_fini(&value);
    return rc;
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
