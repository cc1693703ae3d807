/* Each round compares what should be published with the node's replica of shard 0, so a lost write, a late one of an
 * earlier leader and a restore all repair themselves. Every octet goes to all nodes, so a round is followed by a pause
 * that grows with what it wrote. */
#include "scheduler/shard/limits/shard_publish.h"

#include "scheduler/shard/limits/shard_zero.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/writes.h"

enum {
    WRITE_MS = 10000,
    PAUSE_MIN_MS = 100,
    CLOCK_STEP_MS = 10000, /* or a queue's time that catches up with the wall clock would change all rows each second */
};
static const uint64_t bytes_per_ms[PUBLISHED_KIND_NR] = {
    [PUBLISHED_STOPS] = 64, [PUBLISHED_SILENCES] = 16, [PUBLISHED_SHOWN] = 2};

struct part {
    struct write *write;
    uint64_t writing;        /* hash of its value */
    uint64_t written, index; /* the last that was answered, for a replica that has not applied it yet */
};

struct publication {
    struct part parts[PUBLISHED_PARTS];
    unsigned open;
    bool due;
    pr_mono paused_until;
};

struct shard_publish {
    struct publication of[PUBLISHED_KIND_NR];
};

static bool is_published(struct shard *s, const struct part *p, const struct shard_zero *z, const struct pr_row *row)
{
    struct pr_row stored = *row;
    if (z->applied < p->index)
        return p->written == pr_hash(row->bytes, 0);
    int rc = pr_row_read(z->stage, &stored, &s->turn);
    return (rc == 0 || rc == PR_ENOTFOUND) && pr_slice_eq(stored.bytes, row->bytes);
}

static void start_round(struct shard *s, enum published_kind kind, const struct shard_zero *z)
{
    struct publication *x = &s->publish->of[kind];
    struct pr_buf values[PUBLISHED_PARTS] = {{0}};
    struct pr_now now = sched_shard_now(s);
    uint64_t bytes = 0;
    int rc = sched_published_make(s->stage, kind, now.wall.ms, z->ahead_ms / CLOCK_STEP_MS * CLOCK_STEP_MS, values);
    for (unsigned i = 0; i < PUBLISHED_PARTS; i++) {
        const struct pr_row row = {ROW_PUBLISHED, sched_published_name(s->o.id, kind, i, &s->turn),
                                   .gone = values[i].len == 0, .bytes = pr_buf_slice(&values[i])};
        if (rc == 0 && !is_published(s, &x->parts[i], z, &row)) {
            x->parts[i].writing = pr_hash(row.bytes, 0);
            x->parts[i].write =
                sched_write_start(s->o.writes, &(struct write_wish){.row = &row, .timeout_ms = WRITE_MS, .wake = s});
            x->open++;
            bytes += values[i].len;
        }
        pr_buf_fini(&values[i]);
    }
    if (x->open > 0)
        x->paused_until = pr_mono_add(now.mono, PAUSE_MIN_MS + bytes / bytes_per_ms[kind]);
}

static void take_answers(struct publication *x)
{
    for (struct part *p = x->parts; x->open > 0 && p < x->parts + PUBLISHED_PARTS; p++) {
        int rc = p->write == NULL ? PR_EAGAIN : sched_write_poll(p->write, &p->index);
        if (rc == PR_EAGAIN)
            continue;
        p->written = rc == 0 ? p->writing : 0;
        sched_write_free(p->write);
        p->write = NULL;
        x->open--;
    }
}

static void turn(struct shard *s)
{
    for (unsigned kind = 0; kind < PUBLISHED_KIND_NR; kind++) {
        struct publication *x = &s->publish->of[kind];
        struct shard_zero z;
        take_answers(x);
        if (!x->due || x->open > 0 || pr_clock_now().mono.ms < x->paused_until.ms)
            continue;
        x->due = false;
        if (!sched_shard_zero_enter(s, &z))
            continue;
        start_round(s, (enum published_kind)kind, &z);
        (void)sched_shard_zero_leave(s, &z);
    }
}

static pr_mono deadline(const struct shard *s)
{
    const struct publication *x = &s->publish->of[PUBLISHED_STOPS];
    return x->due && x->open == 0 ? x->paused_until : PR_MONO_NEVER;
}

/* It begins before the record has places, so that the rows are there when a node first needs them. */
static bool publishes(const struct shard *s)
{
    return s->o.id > 0 && s->o.id < s->o.n_homes && s->o.to_peer != NULL && s->o.replicas != NULL;
}

void sched_shard_publish(struct shard *s, enum published_kind kind) { s->publish->of[kind].due = publishes(s); }

bool sched_shard_is_publishing(const struct shard *s, enum published_kind kind)
{
    const struct publication *x = &s->publish->of[kind];
    return (x->due || x->open > 0) && sched_shard_zero_is_led(s);
}

static void second(struct shard *s)
{
    for (unsigned kind = 0; kind < PUBLISHED_KIND_NR; kind++)
        s->publish->of[kind].due = publishes(s);
}

static void end(struct shard *s)
{
    for (unsigned kind = 0; kind < PUBLISHED_KIND_NR; kind++)
        for (unsigned i = 0; i < PUBLISHED_PARTS; i++)
            sched_write_free(s->publish->of[kind].parts[i].write);
    *s->publish = (struct shard_publish){0};
}

const struct shard_part sched_shard_publish_part = {
    SHARD_STATE(publish), .fini = end, .step_down = end, .second = second, .turn = turn, .deadline = deadline,
};
