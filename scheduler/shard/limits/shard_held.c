/* The gate's records of what lanes may hold (core/gate_held.c). They are rows of the shard, so that the next leader's gate has them.
 *
 * A mark says that the rows cover all that was lent. It has the term of the leader that set it. It holds only if no other leader came
 * after that one, because a leader of an older version may have lent without records. A leader that finds it valid
 * sets it again in the entry that announces its own term. */
#include "scheduler/shard/limits/shard_held.h"

#include "common/base/alloc.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_parts.h"

enum { KEY_DIGITS = 18 };

struct shard_held {
    size_t open; /* number of its records not yet committed */
    bool failed;
};

static bool on_row(void *data, const struct pr_row *row)
{
    struct bus_post *p = data;
    struct gate_record r = {0};
    uint64_t part;
    struct pr_slice digits = row->name, value = row->bytes;
    if (digits.len != KEY_DIGITS || value.len > GATE_RECORD_STEPS || pr_parse_hex64(pr_slice_head(digits, 16), &r.holder) != 0 ||
        pr_parse_hex64(pr_slice_from(digits, 16), &part) != 0 || part >= GATE_RECORD_PARTS)
        return true;
    r.part = (uint32_t)part;
    memcpy(r.steps, value.ptr, value.len);
    if ((p->n_held & (p->n_held + 1)) == 0) /* full: the capacity is always a power of two, less one */
        p->held = pr_realloc(p->held, (2 * p->n_held + 1) * sizeof *p->held);
    p->held[p->n_held++] = r;
    return true;
}

static int put_mark(struct shard *s, const struct waiter_ops *ops)
{
    return sched_shard_put(s, &(struct pr_row){ROW_HELD_TERM, .number = s->term}, ops, NULL);
}

/* The last leader recorded all that it lent. */
static bool is_marked(struct shard *s)
{
    struct cmd_epoch last;
    uint64_t term = pr_row_number(s->stage, ROW_HELD_TERM);
    return term != 0 && pr_fsm_epoch(s->fsm, &last) == 0 && last.term == term;
}

static void tell_gate(struct shard *s, bool covered)
{
    struct bus_post *p = sched_shard_gate_post(s, BUS_POST_KEEP);
    p->covered = covered;
    if (pr_rows_each(s->stage, ROW_HELD, "", on_row, p) != 0)
        p->covered = false;
    s->o.to_bus(s->o.data, p);
}

/* Passes the stored records to the gate, before the leader's own entries are applied and before lanes are known. */
static void taken_over(struct shard *s)
{
    if (s->o.id >= s->o.n_homes) /* it has no gate */
        return;
    bool covered = is_marked(s);
    tell_gate(s, covered && put_mark(s, NULL) == 0);
}

static void record_ended(struct shard *s, void *data, int error)
{
    (void)data;
    s->held->failed = s->held->failed || error != 0;
    if (--s->held->open > 0)
        return;
    struct bus_post *p = sched_shard_gate_post(s, BUS_POST_RECORDED);
    p->ok = !s->held->failed;
    s->held->failed = false;
    s->o.to_bus(s->o.data, p);
}

static const struct waiter_ops record_ops = {.patient = true, .ended = record_ended};

static int put_row(struct shard *s, const struct gate_record *r)
{
    struct pr_slice name = pr_arena_format(&s->turn, "%016llx%02x", (unsigned long long)r->holder, r->part);
    size_t len = GATE_RECORD_STEPS;
    while (len > 0 && r->steps[len - 1] == 0)
        len--;
    return sched_shard_put(s, &(struct pr_row){ROW_HELD, name, .gone = len == 0, .bytes = pr_slice(r->steps, len)}, &record_ops, NULL);
}

void sched_shard_held_put(struct shard *s, const struct sched_shard_post *p)
{
    if (!s->leading || p->term != s->term)
        return; /* that gate has ended */
    s->held->open++; /* so that no answer is sent before all are proposed */
    for (size_t i = 0; i < p->n_held; i++) {
        s->held->open++;
        if (put_row(s, &p->held[i]) != 0)
            record_ended(s, NULL, PR_ETOOBIG);
    }
    if (p->covered) {
        s->held->open++;
        if (put_mark(s, &record_ops) != 0)
            record_ended(s, NULL, PR_ETOOBIG);
    }
    record_ended(s, NULL, 0);
}

const struct shard_part sched_shard_held_part = {SHARD_STATE(held), .taken_over = taken_over};
