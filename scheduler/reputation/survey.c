#include "scheduler/reputation/survey.h"

#include <inttypes.h>

#include "common/base/alloc.h"
#include "scheduler/reputation/core/health.h"

enum { NOW_S = 15 * 60, HOUR_S = 3600, DAY_S = 24 * HOUR_S, ROWS_MAX = 200 };

int sched_health_survey_read(struct stage *zero, uint64_t now_s, struct survey *ret)
{
    const uint64_t hour_s = sched_stats_period_start(STATS_HOUR, now_s);
    const unsigned provider = 1U << STATS_PROVIDER, tenant = 1U << STATS_TENANT;
    const struct stats_selection now = {.from_s = now_s - NOW_S, .now_s = now_s},
                                 day = {.from_s = hour_s - DAY_S, .now_s = now_s};
    const struct stats_selection usual = {.from_s = hour_s - 7ULL * DAY_S, .to_s = hour_s - HOUR_S, .now_s = now_s};
    const struct stats_query queries[SURVEY_PARTS] = {
        [PROVIDERS_NOW] = {.of = now, .grouped = provider, .limit = ROWS_MAX},
        [PROVIDERS_USUAL] = {.of = usual, .grouped = provider, .limit = ROWS_MAX},
        [PROVIDERS_DAY] = {.of = day, .grouped = provider, .limit = ROWS_MAX},
        [SOURCES_NOW] = {.of = now, .grouped = provider | 1U << STATS_SOURCE, .limit = ROWS_MAX},
        [TENANTS_NOW] = {.of = now, .grouped = tenant, .limit = SURVEY_TENANTS},
        [TENANTS_DAY] = {.of = day, .grouped = tenant, .limit = SURVEY_TENANTS},
    };
    *ret = (struct survey){0};
    for (size_t i = 0; i < SURVEY_PARTS; i++)
        PR_TRY(sched_stats_query(zero, &queries[i], &ret->of[i]));
    return 0;
}

void sched_health_survey_fini(struct survey *s)
{
    for (size_t i = 0; i < SURVEY_PARTS; i++)
        sched_stats_result_fini(&s->of[i]);
}

static struct health_attempts attempts_at(const struct stats_result *r, struct pr_slice provider)
{
    for (size_t i = 0; i < r->n_rows; i++) {
        const uint64_t *n = r->rows[i]->total.of;
        if (pr_slice_eq(r->rows[i]->names.of[STATS_PROVIDER], provider))
            return (struct health_attempts){n[STATS_DELIVERED] + n[STATS_DEFERRED] + n[STATS_BOUNCED],
                                            n[STATS_DEFERRED], r->covers.to_s - r->covers.from_s};
    }
    return (struct health_attempts){0};
}

/* The destinations outside `providers` have nothing in common, and include the dead ones. */
static bool is_one_provider(const struct stats_row *row)
{
    return !row->other && row->names.of[STATS_PROVIDER].len > 0;
}

void sched_health_survey_deferrals(const struct survey *s, const struct pr_conf_health *c, struct findings *out)
{
    const struct stats_result *r = &s->of[PROVIDERS_NOW];
    for (size_t i = 0; i < r->n_rows; i++) {
        struct pr_slice name = r->rows[i]->names.of[STATS_PROVIDER];
        struct health_attempts now = attempts_at(r, name), usual = attempts_at(&s->of[PROVIDERS_USUAL], name);
        struct pr_buf text = {0};
        uint64_t held_back = r->rows[i]->total.of[STATS_HELD_BACK];
        if (!is_one_provider(r->rows[i]))
            continue;
        if (sched_health_is_holding_back(c, held_back, now.all - now.deferred)) {
            pr_buf_printf(&text,
                          "Mail for %" PRIu64 " recipients waits because the provider %.*s has asked us to back off "
                          "or cannot be reached; see `postrider backoff list`.",
                          held_back, PR_SLICE_ARG(name));
            sched_findings_add(out, name, PR_SERIOUS, &text);
            continue;
        }
        if (!sched_health_is_deferring(c, now, usual))
            continue;
        pr_buf_printf(&text, "The provider %.*s has deferred %g%% of %" PRIu64 " attempts in the last 15 minutes",
                      PR_SLICE_ARG(name), sched_health_share(now.deferred, now.all) / 100.0, now.all);
        if (usual.all > 0)
            pr_buf_printf(&text, ", against %g%% in the week before",
                          sched_health_share(usual.deferred, usual.all) / 100.0);
        pr_buf_char(&text, '.');
        sched_findings_add(out, name, PR_SERIOUS, &text);
    }
}

static uint64_t sum_of(const struct stats_result *r, enum stats_figure figure)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < r->n_rows; i++)
        sum += r->rows[i]->total.of[figure];
    return sum;
}

enum pr_severity sched_health_survey_elsewhere(const struct survey *s)
{
    const struct stats_result *now = &s->of[PROVIDERS_NOW];
    uint64_t held_back = 0, recent = sum_of(&s->of[PROVIDERS_DAY], STATS_ACCEPTED);
    if (recent < PR_SHARE_SAMPLE)
        recent = PR_MAX(recent, sum_of(&s->of[PROVIDERS_USUAL], STATS_ACCEPTED));
    for (size_t i = 0; i < now->n_rows; i++)
        held_back += is_one_provider(now->rows[i]) ? 0 : now->rows[i]->total.of[STATS_HELD_BACK];
    return pr_severity_of_share(held_back, recent);
}

static void find_complaints(const struct stats_result *r, enum stats_dimension d, const struct pr_conf_health *c,
                            struct findings *out)
{
    const uint64_t all = sum_of(r, STATS_DELIVERED);
    for (size_t i = 0; i < r->n_rows; i++) {
        const struct stats_row *row = r->rows[i];
        uint64_t complained = row->total.of[STATS_COMPLAINED], delivered = row->total.of[STATS_DELIVERED];
        unsigned share = sched_health_complaint_share(c, complained, delivered);
        struct pr_buf subject = {0}, text = {0};
        if (row->other || c->complaints == 0 || share < c->complaints)
            continue;
        if (row->names.of[d].len == 0)
            pr_buf_printf(&subject, "mail without a known %s", sched_stats_dimension_names[d]);
        else
            pr_buf_printf(&subject, "%s %.*s", sched_stats_dimension_names[d], PR_SLICE_ARG(row->names.of[d]));
        pr_buf_printf(
            &text, "The complaint rate for the %s is %g%% in the last day (%" PRIu64 " of %" PRIu64 " delivered). %s",
            pr_buf_cstr(&subject), share / 100.0, complained, delivered,
            share >= COMPLAINTS_LIMIT     ? "It has reached Gmail's limit of 0.3%."
            : share >= COMPLAINTS_ADVISED ? "Gmail asks for less than 0.1%, and its limit is 0.3%."
                                          : "Gmail asks for less than 0.1%.");
        bool at_provider = d == STATS_PROVIDER && is_one_provider(row);
        sched_findings_add(out, pr_buf_slice(&subject), at_provider ? PR_SERIOUS : pr_severity_of_share(delivered, all),
                           &text);
        pr_buf_fini(&subject);
    }
}

void sched_health_survey_complaints(const struct survey *s, const struct pr_conf_health *c, struct findings *out)
{
    find_complaints(&s->of[PROVIDERS_DAY], STATS_PROVIDER, c, out);
    find_complaints(&s->of[TENANTS_DAY], STATS_TENANT, c, out);
}
