#include "scheduler/stats/core/figures.h"

#include "common/base/alloc.h"
#include "scheduler/stats/core/varint.h"

const char *const sched_stats_count_names[STATS_COUNTS] = {
    "accepted",   "delivered",    "deferred",   "bounced", "bounced_later", "expired", "deleted",
    "complained", "unsubscribed", "suppressed", "waiting", "held_back",     "opened",  "clicked"};

/* The stored order. New classes go to the end. */
static const enum pr_failure classes[] = {
    PR_FAILURE_OTHER,          PR_FAILURE_BAD_MAILBOX, PR_FAILURE_BAD_DOMAIN, PR_FAILURE_INACTIVE, PR_FAILURE_FULL,
    PR_FAILURE_BLOCKED,        PR_FAILURE_RATE,        PR_FAILURE_GREYLISTED, PR_FAILURE_CONTENT,  PR_FAILURE_VIRUS,
    PR_FAILURE_AUTHENTICATION, PR_FAILURE_SENDER,      PR_FAILURE_POLICY,     PR_FAILURE_RELAY,    PR_FAILURE_TOO_LARGE,
    PR_FAILURE_ROUTING,        PR_FAILURE_NETWORK,     PR_FAILURE_TLS,        PR_FAILURE_PROTOCOL, PR_FAILURE_SYSTEM,
    PR_FAILURE_EXPIRED};
_Static_assert(PR_ARRAY_LEN(classes) == PR_FAILURE_NR - 1, "each class of failure has a figure");
_Static_assert(PR_ARRAY_LEN(classes) <= STATS_OPENED_WITH_MACHINES - STATS_BOUNCES, "the classes fit");

unsigned sched_stats_bounce_figure(enum pr_failure failure)
{
    for (unsigned i = 0; i < PR_ARRAY_LEN(classes); i++)
        if (classes[i] == failure)
            return STATS_BOUNCES + i;
    return STATS_BOUNCES;
}

/* Four buckets for each power of two. */
unsigned sched_stats_delay_figure(uint64_t delay_ms)
{
    unsigned ms = (unsigned)PR_MIN(delay_ms, UINT32_MAX);
    unsigned shift = ms < 8 ? 0 : 29 - (unsigned)__builtin_clz(ms);
    return STATS_DELAYS + 4 * shift + (ms >> shift);
}

static int64_t middle_ms(unsigned bucket)
{
    if (bucket < 8)
        return bucket;
    return (int64_t)(9 + 2 * (bucket % 4)) << (bucket / 4 - 2);
}

int64_t sched_stats_percentile_ms(const struct stats_figures *f, unsigned percent)
{
    uint64_t seen = 0, all = f->of[STATS_DELIVERED];
    for (unsigned i = STATS_DELAYS; all > 0 && i < STATS_FIRST; i++) {
        seen += f->of[i];
        if (seen * 100 >= all * percent)
            return middle_ms(i - STATS_DELAYS);
    }
    return -1;
}

struct pair {
    unsigned figure; /* STATS_FIGURES: the list has ended */
    uint64_t value;
};

static inline struct pair next_pair(struct pr_slice *list)
{
    struct pair p = {STATS_FIGURES, 0};
    if (list->len == 0)
        return p;
    unsigned figure = (uint8_t)*list->ptr++;
    list->len--;
    if (figure < STATS_FIGURES && stats_varint_get(list, &p.value))
        p.figure = figure;
    return p;
}

static inline uint64_t combine(unsigned figure, uint64_t a, uint64_t b)
{
    if (figure < STATS_FIRST || a == 0 || b == 0)
        return a + b;
    return figure == STATS_FIRST ? PR_MIN(a, b) : PR_MAX(a, b);
}

void sched_stats_figure_put(unsigned figure, uint64_t value, struct pr_buf *out)
{
    if (value == 0)
        return;
    pr_buf_u8(out, figure);
    stats_varint_put(out, value);
}

void sched_stats_figures_merge(struct pr_slice a, struct pr_slice b, struct pr_buf *out)
{
    struct pair x = next_pair(&a), y = next_pair(&b);
    for (unsigned figure; (figure = PR_MIN(x.figure, y.figure)) < STATS_FIGURES;) {
        sched_stats_figure_put(
            figure, combine(figure, x.figure == figure ? x.value : 0, y.figure == figure ? y.value : 0), out);
        if (x.figure == figure)
            x = next_pair(&a);
        if (y.figure == figure)
            y = next_pair(&b);
    }
}

uint64_t sched_stats_figures_weight(struct pr_slice list, unsigned counts)
{
    uint64_t sum = 0;
    for (struct pair p; (p = next_pair(&list)).figure < STATS_BOUNCES;)
        sum += (counts >> p.figure & 1) * p.value;
    return sum;
}

void sched_stats_figures_add(struct stats_figures *f, struct pr_slice list)
{
    for (struct pair p; (p = next_pair(&list)).figure < STATS_FIGURES;)
        f->of[p.figure] = combine(p.figure, f->of[p.figure], p.value);
}

void sched_stats_figures_subtract(struct stats_figures *f, struct pr_slice list)
{
    for (struct pair p; (p = next_pair(&list)).figure < STATS_FIRST;)
        f->of[p.figure] -= PR_MIN(f->of[p.figure], p.value);
}

void sched_stats_figures_sum(struct stats_figures *f, const struct stats_figures *more)
{
    for (unsigned i = 0; i < STATS_FIGURES; i++)
        f->of[i] = combine(i, f->of[i], more->of[i]);
}
