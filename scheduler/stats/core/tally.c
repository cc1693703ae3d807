#include "scheduler/stats/core/tally.h"

#include "common/base/alloc.h"
#include "scheduler/stats/core/catalog.h"

enum { REFUSAL_HASH_LEN = 9 };

static void add(struct stats_tally *t, const struct stats_fact *fact)
{
    sched_stats_fact_key(fact, &t->key);
    sched_stats_cells_add(&t->cells, (struct stats_cell){pr_buf_slice(&t->key), pr_buf_slice(&t->figures)});
    pr_buf_clear(&t->figures);
}

static void add_refusal(struct stats_tally *t, const struct stats_outcome *o, uint64_t bounces)
{
    struct stats_fact fact = {o->time_s, STATS_OF_REFUSALS, o->names};
    char name[REFUSAL_HASH_LEN];
    pr_buf_clear(&t->text);
    pr_buf_str(&t->text, pr_failure_names[o->failure == PR_FAILURE_NONE ? PR_FAILURE_OTHER : o->failure]);
    pr_buf_char(&t->text, ' ');
    pr_buf_add(&t->text, o->pattern);
    uint64_t hash = pr_hash(pr_buf_slice(&t->text), 0);
    for (size_t i = 0; i < sizeof name; i++, hash >>= 7)
        name[i] = (char)(hash | 0x80);
    fact.names.of[STATS_DOMAIN] = fact.names.of[STATS_CLASS] = PR_SLICE_LIT("");
    fact.names.of[STATS_REFUSAL] = pr_slice(name, sizeof name);
    fact.names.of[STATS_TEXT] = pr_buf_slice(&t->text);
    sched_stats_figure_put(STATS_DEFERRED, o->counts[STATS_DEFERRED], &t->figures);
    sched_stats_figure_put(STATS_BOUNCED, bounces, &t->figures);
    sched_stats_figure_put(STATS_FIRST, o->time_s, &t->figures);
    sched_stats_figure_put(STATS_LAST, o->time_s, &t->figures);
    add(t, &fact);
}

static void put_counts(struct stats_tally *t, const struct stats_outcome *o)
{
    for (unsigned i = 0; i < STATS_COUNTS; i++)
        sched_stats_figure_put(i, o->counts[i], &t->figures);
    sched_stats_figure_put(sched_stats_bounce_figure(o->failure),
                           o->counts[STATS_BOUNCED] + o->counts[STATS_BOUNCED_LATER], &t->figures);
    sched_stats_figure_put(STATS_OPENED_WITH_MACHINES, o->opened_with_machines, &t->figures);
    sched_stats_figure_put(STATS_CLICKED_WITH_MACHINES, o->clicked_with_machines, &t->figures);
    sched_stats_figure_put(sched_stats_delay_figure(o->delay_ms), o->counts[STATS_DELIVERED], &t->figures);
}

static void add_named(struct stats_tally *t, const struct stats_outcome *o, enum stats_subject subject,
                      struct pr_slice name)
{
    const struct stats_names names = {{[STATS_TENANT] = o->names.of[STATS_TENANT],
                                       [STATS_CAMPAIGN] = o->names.of[STATS_CAMPAIGN],
                                       [STATS_TEXT] = name}};
    put_counts(t, o);
    add(t, &(struct stats_fact){o->time_s, subject, names});
}

void sched_stats_tally_link(struct stats_tally *t, const struct stats_outcome *o, struct pr_slice link)
{
    add_named(t, o, STATS_OF_LINKS, link);
}

void sched_stats_tally_outcome(struct stats_tally *t, const struct stats_outcome *o)
{
    uint64_t bounces = o->counts[STATS_BOUNCED] + o->counts[STATS_BOUNCED_LATER];
    put_counts(t, o);
    add(t, &(struct stats_fact){o->time_s, STATS_OF_MAIL, o->names});
    for (struct pr_slice rest = o->tags; rest.len > 0;)
        add_named(t, o, STATS_OF_TAGS, pr_slice_cut(rest, ',', &rest));
    if (o->pattern.len > 0 && bounces + o->counts[STATS_DEFERRED] > 0)
        add_refusal(t, o, bounces);
}

void sched_stats_tally_move(struct stats_tally *t, struct stats_fact accepted, struct pr_slice provider)
{
    sched_stats_figure_put(STATS_MOVED_OUT, 1, &t->figures);
    add(t, &accepted);
    accepted.names.of[STATS_PROVIDER] = provider;
    sched_stats_figure_put(STATS_MOVED_IN, 1, &t->figures);
    add(t, &accepted);
}

void sched_stats_tally_backoff(struct stats_tally *t, const struct stats_names *names, uint64_t from_s, uint64_t to_s,
                               uint64_t now_s)
{
    to_s = PR_MIN(to_s, now_s);
    for (from_s = PR_MAX(from_s, sched_stats_horizon_s(STATS_DAY, now_s)); from_s < to_s;) {
        enum stats_tier tier = sched_stats_finest_tier(from_s, now_s);
        uint64_t end_s = sched_stats_period_start(tier, from_s) + sched_stats_period_s(tier);
        sched_stats_figure_put(STATS_FIRST, from_s, &t->figures);
        sched_stats_figure_put(STATS_LAST, PR_MIN(end_s, to_s), &t->figures);
        add(t, &(struct stats_fact){from_s, STATS_OF_BACKOFFS, *names});
        from_s = end_s;
    }
}

void sched_stats_tally_fini(struct stats_tally *t)
{
    sched_stats_cells_fini(&t->cells);
    pr_buf_fini(&t->key);
    pr_buf_fini(&t->figures);
    pr_buf_fini(&t->text);
}
