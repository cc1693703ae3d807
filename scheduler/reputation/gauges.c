#include "scheduler/reputation/gauges.h"

#include "common/base/alloc.h"
#include "scheduler/reputation/core/health.h"

static const enum stats_figure results[] = {STATS_DELIVERED, STATS_DEFERRED, STATS_BOUNCED};

enum {
    RESULTS = PR_ARRAY_LEN(results),
    PAIRS = 60, /* of provider and source */
    PROVIDERS = 16,
    NAMES_MAX = (PAIRS + 1) * RESULTS,
    FIXED_SERIES = 2 * RESULTS + 2,
    NAMED_SERIES = (PAIRS + SURVEY_TENANTS) * RESULTS + 2 * (PROVIDERS + SURVEY_TENANTS),
};

enum { ATTEMPTS, FAILURES, COMPLAINTS, GUARDED };

#define GAUGE(n, text) .name = (n), .help = (text), .type = PR_METRIC_GAUGE, .names_max = NAMES_MAX
#define RATIO(n, label, text) GAUGE(n, text), .labels = {{.name = (label)}}, .scale = 1.0 / PR_SHARE_WHOLE

static const struct pr_metric_def open_defs[] = {
    [ATTEMPTS] = {GAUGE("postrider_source_recent_attempts",
                        "Recipients tried in the last 15 minutes, in the whole cluster."),
                  .labels = {{.name = "provider"}, {.name = "source"}, {.name = "result"}}},
    [FAILURES] = {RATIO("postrider_provider_deferral_ratio", "provider",
                        "Deferrals per attempt in the last 15 minutes.")},
    [COMPLAINTS] = {RATIO("postrider_provider_complaint_ratio", "provider",
                          "Complaints per delivery in the last day; 0 on too little mail.")},
    [GUARDED] = {GAUGE("postrider_guard_suspensions",
                       "Tenants and campaigns that the reputation guard has slowed or suspended."),
                 .labels = {{.name = "action"}}},
};
static const struct pr_metric_def tenant_defs[] = {
    [ATTEMPTS] = {GAUGE("postrider_tenant_recent_attempts",
                        "Recipients of the largest tenants tried in the last 15 minutes."),
                  .labels = {{.name = "tenant"}, {.name = "result"}}},
    [FAILURES] = {RATIO("postrider_tenant_bounce_ratio", "tenant",
                        "Bounces per delivered or bounced recipient in the last day.")},
    [COMPLAINTS] = {RATIO("postrider_tenant_complaint_ratio", "tenant",
                          "Complaints per delivery in the last day; 0 on too little mail.")},
};

/* Prometheus drops an empty label. The other metrics call such a provider "other", which is no provider's name. */
static struct pr_slice label_of(const struct stats_names *names, enum stats_dimension d)
{
    return names->of[d].len > 0 ? names->of[d] : pr_slice_str(d == STATS_PROVIDER ? "other" : "(none)");
}

static struct pr_metric_named attempts_series(const struct stats_names *names, enum stats_dimension d,
                                              enum stats_figure result, uint64_t value)
{
    struct pr_slice word = pr_slice_str(sched_stats_count_names[result]);
    if (d == STATS_TENANT)
        return (struct pr_metric_named){{label_of(names, d), word}, (int64_t)value};
    return (struct pr_metric_named){{label_of(names, STATS_PROVIDER), label_of(names, d), word}, (int64_t)value};
}

static void set_attempts(struct pr_metrics *m, const struct stats_result *r, enum stats_dimension d, size_t most)
{
    struct pr_metric_named items[NAMES_MAX];
    struct stats_names other;
    size_t n = 0;
    for (size_t i = 0; i < STATS_DIMENSIONS; i++)
        other.of[i] = PR_SLICE_LIT(STATS_OTHER);
    for (size_t k = 0; k < RESULTS; k++) {
        uint64_t rest = r->total.of[results[k]];
        for (size_t i = 0; i < PR_MIN(r->n_rows, most); i++) {
            const uint64_t *of = r->rows[i]->total.of;
            if (r->rows[i]->other || of[STATS_DELIVERED] + of[STATS_DEFERRED] + of[STATS_BOUNCED] == 0)
                continue;
            items[n++] = attempts_series(&r->rows[i]->names, d, results[k], of[results[k]]);
            rest -= of[results[k]];
        }
        items[n++] = attempts_series(&other, d, results[k], rest);
    }
    (void)pr_metric_name(m, ATTEMPTS, items, n);
}

static unsigned share_of(size_t id, enum stats_dimension d, const struct pr_conf_health *c, const uint64_t *n)
{
    uint64_t finished = n[STATS_DELIVERED] + n[STATS_BOUNCED];
    if (id == COMPLAINTS)
        return sched_health_complaint_share(c, n[STATS_COMPLAINED], n[STATS_DELIVERED]);
    if (d == STATS_TENANT)
        return sched_health_share(n[STATS_BOUNCED] + n[STATS_BOUNCED_LATER], finished);
    return sched_health_share(n[STATS_DEFERRED], finished + n[STATS_DEFERRED]);
}

static void set_ratios(struct pr_metrics *m, size_t id, const struct stats_result *r, enum stats_dimension d,
                       const struct pr_conf_health *c, size_t most)
{
    struct pr_metric_named items[NAMES_MAX] = {0};
    size_t n = 0;
    for (; n < PR_MIN(r->n_rows, most) && !r->rows[n]->other; n++)
        items[n] =
            (struct pr_metric_named){{label_of(&r->rows[n]->names, d)}, share_of(id, d, c, r->rows[n]->total.of)};
    (void)pr_metric_name(m, id, items, n);
}

struct gauges sched_gauges_of(const struct survey *s, const struct pr_conf_health *c, const struct guard_totals *guard,
                              size_t room)
{
    const struct gauges g = {pr_metrics_new(open_defs, PR_ARRAY_LEN(open_defs)),
                             pr_metrics_new(tenant_defs, PR_ARRAY_LEN(tenant_defs))};
    const struct pr_metric_named guarded[] = {{{PR_SLICE_LIT("slowed")}, guard->slowed},
                                              {{PR_SLICE_LIT("suspended")}, guard->suspended}};
    size_t named = room < FIXED_SERIES ? 0 : PR_MIN(room - FIXED_SERIES, (size_t)NAMED_SERIES);
    size_t providers = PROVIDERS * named / NAMED_SERIES, tenants = SURVEY_TENANTS * named / NAMED_SERIES;
    set_attempts(g.open, &s->of[SOURCES_NOW], STATS_SOURCE, PAIRS * named / NAMED_SERIES);
    set_ratios(g.open, FAILURES, &s->of[PROVIDERS_NOW], STATS_PROVIDER, c, providers);
    set_ratios(g.open, COMPLAINTS, &s->of[PROVIDERS_DAY], STATS_PROVIDER, c, providers);
    (void)pr_metric_name(g.open, GUARDED, guarded, PR_ARRAY_LEN(guarded));
    set_attempts(g.of_tenants, &s->of[TENANTS_NOW], STATS_TENANT, tenants);
    set_ratios(g.of_tenants, FAILURES, &s->of[TENANTS_DAY], STATS_TENANT, c, tenants);
    set_ratios(g.of_tenants, COMPLAINTS, &s->of[TENANTS_DAY], STATS_TENANT, c, tenants);
    return g;
}

void sched_gauges_render(const struct gauges *g, bool tenants, enum pr_metrics_format format, struct pr_buf *out)
{
    if (g->open == NULL)
        return;
    pr_metrics_render(g->open, format, out);
    if (tenants)
        pr_metrics_render(g->of_tenants, format, out);
}

void sched_gauges_fini(struct gauges *g)
{
    if (g->open == NULL)
        return;
    pr_metrics_free(g->open);
    pr_metrics_free(g->of_tenants);
}
