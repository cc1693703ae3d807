#include "scheduler/reputation/reputation.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "scheduler/events/follower.h"
#include "scheduler/reputation/blocks.h"
#include "scheduler/reputation/gauges.h"

enum {
    REST_FACTOR = 10, /* the pause after a round is at least so many times as long as the round */
    REST_MAX_MS = 60000,
    FAILURES_TOLERATED = 2, /* rounds in a row; a change of leader costs one */
};

struct reputation {
    struct reputation_node node;
    struct findings blocked;
    struct follower follower; /* has no configuration while there is nothing to do */

    _Atomic bool blocks_are_serious; /* those at no relay or provider */

    /* The thread's. */
    struct findings deferring, complaints, failing;
    unsigned failures;

    pthread_mutex_t lock;
    struct gauges gauges;
};

static void publish(struct reputation *r, struct gauges gauges)
{
    pthread_mutex_lock(&r->lock);
    sched_gauges_fini(&r->gauges);
    r->gauges = gauges;
    pthread_mutex_unlock(&r->lock);
    sched_findings_settle(&r->deferring);
    sched_findings_settle(&r->complaints);
}

static void note_result(struct reputation *r, int rc)
{
    struct pr_buf text = {0};
    r->failures = rc == 0 ? 0 : r->failures + 1;
    if (rc == PR_ETOOBIG)
        pr_buf_str(&text, "The reputation guard has made as many suspensions as it may, so some mail over its "
                          "thresholds is still sent.");
    else if (r->failures > FAILURES_TOLERATED)
        pr_buf_printf(&text, "Bounce, deferral and complaint rates are not being checked: %s. Mail is sent as before.",
                      pr_strerror(rc));
    if (text.len > 0)
        sched_findings_add(&r->failing, PR_SLICE_LIT("reputation"), PR_SERIOUS, &text);
    sched_findings_settle(&r->failing);
}

static int check(struct reputation *r, const struct pr_config *config)
{
    const struct pr_conf_reputation *c = &config->reputation;
    struct guard_totals totals;
    struct survey s;
    size_t series = pr_metrics_series(r->node.metrics);
    int guarded = sched_guard_round(&r->node, config, &totals);
    int rc = sched_health_survey_read(sched_shard_stage(r->node.shards->of[0]), pr_clock_now().wall.ms / 1000, &s);
    if (rc == 0) {
        sched_health_survey_deferrals(&s, &c->health, &r->deferring);
        sched_health_survey_complaints(&s, &c->health, &r->complaints);
        r->blocks_are_serious = sched_health_survey_elsewhere(&s) == PR_SERIOUS;
        publish(r, sched_gauges_of(&s, &c->health, &totals,
                                   series < PR_METRICS_SERIES_MAX ? PR_METRICS_SERIES_MAX - series : 0));
    } else if (r->failures >= FAILURES_TOLERATED) {
        publish(r, (struct gauges){0});
    }
    sched_health_survey_fini(&s);
    return guarded != 0 ? guarded : rc;
}

static void withdraw(void *data)
{
    publish(data, (struct gauges){0});
    note_result(data, 0);
}

static uint64_t do_round(void *data)
{
    struct reputation *r = data;
    const struct pr_config *c = r->follower.config;
    pr_mono start = pr_clock_now().mono;
    bool active = c != NULL && sched_replicas_leads(r->node.shards, 0);
    if (active)
        note_result(r, check(r, c));
    else
        withdraw(r);
    uint64_t took_ms = pr_mono_since(pr_clock_now().mono, start),
             rest_ms = PR_MIN(REST_FACTOR * took_ms, (uint64_t)REST_MAX_MS);
    if (active)
        pr_debug(r->node.log, "reputation_checked", PR_U("duration_ms", took_ms));
    return c == NULL ? FOLLOWER_IDLE_MS : PR_MAX(c->reputation.interval_ms, rest_ms);
}

void sched_reputation_second(struct reputation *r, struct pr_config *config, const struct silences *backoffs)
{
    if (r == NULL)
        return;
    bool leads = sched_replicas_leads(r->node.shards, 0);
    struct pr_config *wanted = leads && config->statistics.enabled ? config : NULL;
    bool serious = !config->statistics.enabled || r->blocks_are_serious;
    if (leads)
        sched_blocks_report(config, backoffs, serious ? PR_SERIOUS : PR_WARNING, &r->blocked);
    sched_findings_settle(&r->blocked);
    if (!sched_follower_tend(&r->follower, wanted, wanted != NULL))
        pr_problem(r->node.log, PR_PROBLEM_GUARD_FAILING, PR_SLICE_LIT("thread"), REST_MAX_MS,
                   "No thread can be started to check bounce and complaint rates. Raise the limit on tasks.");
}

void sched_reputation_metrics(struct reputation *r, bool tenants, enum pr_metrics_format format, struct pr_buf *out)
{
    if (!sched_replicas_leads(r->node.shards, 0))
        return;
    pthread_mutex_lock(&r->lock);
    sched_gauges_render(&r->gauges, tenants, format, out);
    pthread_mutex_unlock(&r->lock);
}

struct reputation *sched_reputation_new(struct reputation_node node)
{
    static const struct follower_ops ops = {
        .thread_name = "reputation", .low_priority = true, .read = do_round, .end = withdraw};
    struct reputation *r = pr_new(struct reputation);
    r->node = node;
    r->blocked = (struct findings){.log = node.log, .kind = PR_PROBLEM_SOURCE_BLOCKED};
    r->deferring = (struct findings){.log = node.log, .kind = PR_PROBLEM_PROVIDER_DEFERRING};
    r->complaints = (struct findings){.log = node.log, .kind = PR_PROBLEM_COMPLAINT_RATE};
    r->failing = (struct findings){.log = node.log, .kind = PR_PROBLEM_GUARD_FAILING};
    pthread_mutex_init(&r->lock, NULL);
    sched_follower_init(&r->follower, &ops, r, node.shards);
    return r;
}

void sched_reputation_free(struct reputation *r)
{
    if (r == NULL)
        return;
    sched_follower_fini(&r->follower);
    sched_findings_settle(&r->blocked);
    pthread_mutex_destroy(&r->lock);
    pr_free(r);
}
