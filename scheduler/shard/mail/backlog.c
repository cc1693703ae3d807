#include "scheduler/shard/mail/backlog.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/conf/delivery/pool_rules.h"
#include "common/net/problems.h"
#include "scheduler/core/forecast.h"
#include "scheduler/shard/limits/budget_rows.h"
#include "scheduler/shard/limits/shard_warmup.h"
#include "scheduler/shard/limits/shard_zero.h"
#include "scheduler/shard/shard_clock.h"

enum { PROBLEM_MS = 5000 };

bool sched_backlog_of_flow(struct shard *s, const struct flow_entry *f, struct backlog_line *ret)
{
    const struct pr_conf_pool *pool = pr_config_pool_of(s->config, f->pool, f->domain);
    struct pr_slice destination = pr_slice_str(f->refusing != NULL ? f->refusing : f->destination);
    if (pool == NULL || sched_shard_warmup_is_exempt(f))
        return false;
    *ret = (struct backlog_line){.pool = pr_slice_str(pool->name), .class_ = (uint8_t)f->class_};
    for (const struct pr_pool_member *m = pool->members; m < pool->members + pool->n_members; m++) {
        struct pr_warmup w;
        if (!sched_shard_has_source(s, m->source))
            continue;
        if (!pr_config_warmup(s->config, pr_slice_str(m->source->name), destination, &w))
            return false;
        if (!w.cap && !pr_slice_eq(ret->budget, destination)) /* a destination's own calendar is the most specific */
            ret->budget = w.budget;
    }
    return true;
}

uint64_t sched_backlog_pool_id(const struct backlog_line *l)
{
    return pr_hash(l->pool, pr_hash_u64(l->release_day * MAIL_CLASS_NR + l->class_));
}

uint64_t sched_backlog_id(const struct backlog_line *l) { return pr_hash(l->budget, sched_backlog_pool_id(l)) | 1; }

/* ---- room ---- */

/* Appends the budgets of the pool. False: one of its sources has no limit. */
static bool read_budgets(struct shard *s, struct stage *zero, const struct backlog_line *l, struct pr_buf *out)
{
    const struct pr_config *c = s->config;
    const struct pr_conf_pool *pool = pr_config_pool_named(c, l->pool);
    bool of_provider = pr_config_provider_named(c, l->budget) != NULL;
    uint64_t by_volume_day = pr_row_number(zero, ROW_BY_VOLUME);
    for (size_t i = 0; pool != NULL && i < pool->n_members; i++) {
        struct pr_slice source = pr_slice_str(pool->members[i].source->name);
        struct pr_warmup w;
        if (!sched_shard_has_source(s, pool->members[i].source))
            continue;
        if (!(of_provider && pr_config_warmup_named(c, source, l->budget, &w)) &&
            !pr_config_warmup(c, source, l->budget, &w))
            return false;
        struct forecast_budget b = {.calendar = sched_calendar_of(&w, by_volume_day)};
        struct pr_row row = {ROW_WARMUP_COPY,
                             .name = pr_arena_format(&s->turn, "%s/%.*s", source.ptr, PR_SLICE_ARG(w.budget))};
        if (pr_row_read(zero, &row, &s->turn) == 0)
            (void)!sched_warmup_decode(row.bytes, &b.record);
        pr_buf_append(out, &b, sizeof b);
    }
    return true;
}

/* `memory` holds its budgets. It has none if no budget limits the mail. */
static struct forecast forecast_of(struct shard *s, const struct backlog_line *l, struct pr_buf *memory)
{
    struct shard_zero z;
    struct forecast f = {.class_ = (enum mail_class)l->class_, .from = sched_shard_now(s).wall};
    f.from.ms = PR_MAX(f.from.ms, l->release_day * warmup_day_ms);
    if (!sched_shard_zero_enter(s, &z))
        return f;
    bool limited = read_budgets(s, z.stage, l, memory);
    f.budgets = (const void *)memory->ptr;
    f.n = sched_shard_zero_leave(s, &z) && limited ? memory->len / sizeof *f.budgets : 0;
    return f;
}

struct backlog_room sched_backlog_room(struct shard *s, const struct backlog_line *l)
{
    struct pr_buf memory = {0};
    const struct forecast f = forecast_of(s, l, &memory);
    struct backlog_room room = {.own = f.n == 0 ? UINT64_MAX : 0, .n_budgets = f.n};
    for (size_t i = 0; i < f.n; i++) {
        const struct forecast_budget *b = &f.budgets[i];
        const struct forecast one = {b, 1, f.class_, .from = f.from};
        uint64_t messages = sched_forecast_room(&one, (pr_wall){l->expiry_ms});
        uint64_t *sum = b->calendar.cap ? &room.shared : &room.own;
        *sum += PR_MIN(messages, UINT64_MAX - *sum);
        if (b->record.day == f.from.ms / warmup_day_ms)
            room.used_today += b->record.lent;
    }
    pr_buf_fini(&memory);
    return room;
}

/* ---- rows ---- */

void sched_backlog_key(const struct backlog_line *l, struct pr_buf *out)
{
    pr_buf_len16(out, l->pool);
    pr_buf_char(out, (char)l->class_);
    pr_buf_le64(out, l->release_day);
    pr_buf_len16(out, l->budget);
    pr_buf_le64(out, l->expiry_ms);
}

static bool next_line(struct pr_slice *in, struct backlog_line *ret)
{
    return pr_get_len16(in, &ret->pool) == 0 && pr_get_u8(in, &ret->class_) == 0 && ret->class_ < MAIL_CLASS_NR &&
           pr_get_le64(in, &ret->release_day) == 0 && pr_get_len16(in, &ret->budget) == 0 &&
           pr_get_le64(in, &ret->expiry_ms) == 0 && pr_get_le64(in, &ret->messages) == 0;
}

struct backlog_reading {
    struct shard *s;
    struct pr_slice except;
    struct pr_buf lines;
};

static bool add_lines(void *data, const struct pr_row *row)
{
    struct backlog_reading *r = data;
    struct pr_slice rest = pr_arena_dup(&r->s->turn, row->bytes);
    for (struct backlog_line l; !pr_slice_eq(row->name, r->except) && next_line(&rest, &l);)
        if (l.expiry_ms + warmup_day_ms > sched_shard_now(r->s).wall.ms) /* the row may have outlived its shard */
            pr_buf_append(&r->lines, &l, sizeof l);
    return true;
}

struct backlog_lines sched_backlog_read(struct shard *s, struct pr_slice except)
{
    struct backlog_reading r = {s, .except = except};
    struct backlog_lines lines = {0};
    struct shard_zero z;
    if (!sched_shard_zero_enter(s, &z))
        return lines;
    (void)!pr_rows_each(z.stage, ROW_BACKLOG, "", add_lines, &r);
    if (sched_shard_zero_leave(s, &z) && r.lines.len > 0) {
        lines.of = memcpy(pr_arena_alloc(&s->turn, r.lines.len), r.lines.ptr, r.lines.len);
        lines.n = r.lines.len / sizeof *lines.of;
    }
    pr_buf_fini(&r.lines);
    return lines;
}

/* ---- the problem ---- */

static int by_pool_and_expiry(const void *a, const void *b)
{
    const struct backlog_line *x = a, *y = b;
    uint64_t of_x = sched_backlog_pool_id(x), of_y = sched_backlog_pool_id(y);
    if (of_x != of_y)
        return of_x < of_y ? -1 : 1;
    return (x->expiry_ms > y->expiry_ms) - (x->expiry_ms < y->expiry_ms);
}

struct backlog_sum {
    uint64_t messages, overflow; /* beyond its warm-up budgets */
};

static struct backlog_sum *add_sum(struct backlog_verdict *v, uint64_t id)
{
    struct backlog_sum *sum = pr_new(struct backlog_sum);
    pr_free(pr_map_put(&v->sums, id, sum));
    return sum;
}

uint64_t sched_backlog_other_overflow(const struct backlog_verdict *v, const struct wire_backlog *b)
{
    const struct backlog_sum *pool = pr_map_get(&v->sums, b->pool), *own = pr_map_get(&v->sums, b->id);
    return pool == NULL ? 0 : pool->overflow - (own == NULL ? 0 : own->overflow);
}

/* The lines are those of one pool id, and the mail that expires first is taken to leave first. */
static void judge_pool(struct shard *s, struct backlog_lines lines, bool lasting, struct backlog_verdict *verdict)
{
    uint64_t overflow = 0, excess = 0, used_today = 0;
    for (const struct backlog_line *l = lines.of; l < lines.of + lines.n; l++) {
        const struct backlog_room room = sched_backlog_room(s, l);
        struct backlog_sum *sum = pr_map_get(&verdict->sums, sched_backlog_id(l));
        if (sum == NULL) {
            sum = add_sum(verdict, sched_backlog_id(l));
            used_today += room.used_today;
        }
        sum->messages += l->messages;
        uint64_t rest = sum->messages - sum->overflow, more = rest - PR_MIN(rest, room.own);
        sum->overflow += more;
        overflow += more;
        if (more > 0 && overflow > room.shared)
            excess = PR_MAX(excess, overflow - room.shared);
        verdict->n_budgets += room.n_budgets;
    }
    add_sum(verdict, sched_backlog_pool_id(lines.of))->overflow = overflow;
    verdict->too_much = verdict->too_much || excess > 0;
    if (s->o.id == 0 && excess > (lasting ? 0 : used_today))
        pr_problem(s->o.log, PR_PROBLEM_MAIL_WILL_EXPIRE, lines.of->pool, PROBLEM_MS + verdict->n_budgets,
                   "About %" PRIu64 " %s messages will expire before the daily budgets of the pool %.*s let them out "
                   "(`postrider sources`). Add an established source or a relay to the pool, raise its relay's "
                   "daily_cap, or delete the mailing and send it in parts.",
                   excess, pr_mail_class_names[lines.of->class_], PR_SLICE_ARG(lines.of->pool));
}

struct backlog_verdict sched_backlog_judge(struct shard *s, bool lasting)
{
    struct backlog_verdict verdict = {0};
    struct backlog_lines all = sched_backlog_read(s, PR_SLICE_LIT(""));
    pr_map_init(&verdict.sums, 0);
    if (all.n > 0)
        qsort(all.of, all.n, sizeof *all.of, by_pool_and_expiry);
    for (size_t first = 0, end = 0; first < all.n; first = end) {
        while (end < all.n && sched_backlog_pool_id(&all.of[end]) == sched_backlog_pool_id(&all.of[first]))
            end++;
        judge_pool(s, (struct backlog_lines){all.of + first, end - first}, lasting, &verdict);
    }
    return verdict;
}
