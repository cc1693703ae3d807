#include "scheduler/reputation/reputation.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"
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
    pthread_t thread;
    bool running;

    /* The thread's. */
    struct findings deferring, complaints, failing;
    unsigned failures;

    pthread_mutex_t lock;
    pthread_cond_t wake;
    struct pr_config *config; /* NULL: there is nothing to do */
    struct gauges gauges;
    bool stopping;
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
        sched_findings_add(&r->failing, PR_SLICE_LIT("reputation"), &text);
    sched_findings_settle(&r->failing);
}

static int check(struct reputation *r, const struct pr_conf_reputation *c)
{
    struct guard_totals totals;
    struct survey s;
    size_t series = pr_metrics_series(r->node.metrics);
    int guarded = sched_guard_round(&r->node, &c->guard, &totals);
    int rc = sched_survey_read(sched_shard_stage(r->node.shards->of[0]), pr_clock_now().wall.ms / 1000, &s);
    if (rc == 0) {
        sched_survey_deferrals(&s, &c->health, &r->deferring);
        sched_survey_complaints(&s, &c->health, &r->complaints);
        publish(r, sched_gauges_of(&s, &c->health, &totals,
                                   series < PR_METRICS_SERIES_MAX ? PR_METRICS_SERIES_MAX - series : 0));
    } else if (r->failures >= FAILURES_TOLERATED) {
        publish(r, (struct gauges){0});
    }
    sched_survey_fini(&s);
    return guarded != 0 ? guarded : rc;
}

/* Returns the pause until the next. */
static uint64_t do_round(struct reputation *r, const struct pr_config *c)
{
    pr_mono start = pr_clock_now().mono;
    unsigned ticket = sched_replicas_enter(r->node.shards);
    bool active = c != NULL && sched_replicas_leads(r->node.shards, 0);
    if (!active)
        publish(r, (struct gauges){0});
    note_result(r, active ? check(r, &c->reputation) : 0);
    sched_replicas_leave(r->node.shards, ticket);
    uint64_t took_ms = pr_mono_since(pr_clock_now().mono, start),
             rest_ms = PR_MIN(REST_FACTOR * took_ms, (uint64_t)REST_MAX_MS);
    if (active)
        pr_debug(r->node.log, "reputation_checked", PR_U("duration_ms", took_ms));
    return c == NULL ? REST_MAX_MS : PR_MAX(c->reputation.interval_ms, rest_ms);
}

static void *run(void *data)
{
    struct reputation *r = data;
    pr_thread_lower_priority();
    pthread_mutex_lock(&r->lock);
    while (!r->stopping) {
        struct pr_config *c = r->config == NULL ? NULL : pr_config_ref(r->config);
        pthread_mutex_unlock(&r->lock);
        struct timespec until = pr_cond_deadline(do_round(r, c));
        pthread_mutex_lock(&r->lock);
        while (!r->stopping && r->config == c && pthread_cond_timedwait(&r->wake, &r->lock, &until) == 0)
            continue;
        pr_config_unref(c);
    }
    pthread_mutex_unlock(&r->lock);
    (void)do_round(r, NULL);
    return NULL;
}

void sched_reputation_second(struct reputation *r, struct pr_config *config, const struct silences *backoffs)
{
    if (r == NULL)
        return;
    bool leads = sched_replicas_leads(r->node.shards, 0);
    struct pr_config *wanted = leads && config->statistics.enabled ? config : NULL;
    if (leads)
        sched_blocks_report(config, backoffs, &r->blocked);
    sched_findings_settle(&r->blocked);
    pthread_mutex_lock(&r->lock);
    if (r->config != wanted) {
        pr_config_unref(r->config);
        r->config = wanted == NULL ? NULL : pr_config_ref(wanted);
        pthread_cond_signal(&r->wake);
    }
    pthread_mutex_unlock(&r->lock);
    if (wanted == NULL || r->running)
        return;
    r->running = pr_thread_start(&r->thread, NULL, run, r) == 0;
    if (!r->running)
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
    struct reputation *r = pr_new(struct reputation);
    r->node = node;
    r->blocked = (struct findings){.log = node.log, .kind = PR_PROBLEM_SOURCE_BLOCKED};
    r->deferring = (struct findings){.log = node.log, .kind = PR_PROBLEM_PROVIDER_DEFERRING};
    r->complaints = (struct findings){.log = node.log, .kind = PR_PROBLEM_COMPLAINT_RATE};
    r->failing = (struct findings){.log = node.log, .kind = PR_PROBLEM_GUARD_FAILING};
    pthread_mutex_init(&r->lock, NULL);
    pr_cond_init(&r->wake);
    return r;
}

void sched_reputation_free(struct reputation *r)
{
    if (r == NULL)
        return;
    pthread_mutex_lock(&r->lock);
    r->stopping = true;
    pthread_cond_signal(&r->wake);
    pthread_mutex_unlock(&r->lock);
    if (r->running)
        pthread_join(r->thread, NULL);
    sched_findings_settle(&r->blocked);
    pr_config_unref(r->config);
    pthread_cond_destroy(&r->wake);
    pthread_mutex_destroy(&r->lock);
    pr_free(r);
}
