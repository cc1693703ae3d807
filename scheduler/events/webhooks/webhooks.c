/* webhooks.c - the follower that joins the core, the shards and the poster. */
#include "scheduler/events/webhooks/webhooks.h"

#include "common/base/bits.h"
#include "common/net/descriptors.h"
#include "common/net/problems.h"
#include "common/sys/choices.h"
#include "common/sys/clock.h"
#include "scheduler/events/follower.h"
#include "scheduler/events/webhooks/led_shards.h"
#include "scheduler/events/webhooks/poster.h"
#include "scheduler/events/webhooks/webhook_metrics.h"
#include "scheduler/events/webhooks/webhook_news.h"
#include "scheduler/shard/stale/pause.h"
#include "scheduler/state/seal.h"

enum {
    LOOK_MS = 200, /* for new events, which gather meanwhile */
    LOG_EVERY_MS = 60000,
    MEMORY_BYTES = 64 << 20,
    CONNECTIONS_MIN = 8,
    STARTS_MAX = 64, /* in a turn, so that answers are not kept waiting */
};

struct webhooks {
    struct event_node node;
    struct follower follower;
    bool said_no_thread;

    pthread_mutex_t lock; /* the thread holds it while it uses the rest */
    unsigned connections;
    struct fanout *core;
    struct poster *poster;
    struct webhook_news news;
    struct led_shards led;
    pr_mono next_look, next_log;
    struct fanout_counts logged;
};

/* ---- requests ---- */

static bool unseal(struct webhooks *w, const struct cust_object *o, const struct cust_secret *secret,
                   struct pr_arena *arena, struct pr_slice *ret)
{
    return secret->bytes.len == 0 || sched_unseal(w->node.keyring, o, secret, arena, ret) == 0;
}

/* URL and secrets are read for each request, so they take no memory and are never old. */
static struct post *send_request(struct webhooks *w, struct fanout_request *r, struct pr_buf *why)
{
    struct pr_arena arena = {0};
    struct cust_object o;
    struct pr_slice secret = {0}, previous = {0}, authorization = {0};
    struct post *post = NULL;
    if (sched_customers_get(w->node.customers, CUST_WEBHOOK, r->webhook, &arena, &o) != 0 ||
        o.created.ms != r->created.ms) {
        pr_buf_str(why, "the scheduler cannot read the webhook now");
    } else if (!unseal(w, &o, &o.as_webhook.secret, &arena, &secret) ||
               !unseal(w, &o, &o.as_webhook.previous_secret, &arena, &previous) ||
               !unseal(w, &o, &o.as_webhook.authorization, &arena, &authorization)) {
        pr_buf_str(why, "the scheduler cannot decrypt the webhook's secret");
    } else {
        const struct post_wish wish = {
            .config = w->follower.config,
            .connections = w->connections,
            .url = o.as_webhook.url,
            .request = {r->webhook, secret.ptr, previous.ptr, authorization.ptr, r->format, &r->batch},
            .data = r};
        post = sched_poster_send(w->poster, &wish, why);
    }
    pr_arena_fini(&arena);
    return post;
}

/* True: there may be more. */
static bool start_requests(struct webhooks *w)
{
    for (unsigned i = 0; i < STARTS_MAX; i++) {
        struct outlet_failure failure = {0};
        struct fanout_request *r = sched_fanout_next(w->core);
        if (r == NULL)
            return false;
        r->transfer = send_request(w, r, &failure.why);
        pr_buf_fini(&r->batch.lines);
        if (r->transfer == NULL)
            sched_fanout_ended(w->core, r, PR_EIO, &failure);
        pr_buf_fini(&failure.why);
    }
    return true;
}

static void on_request_end(void *data, void *request, int rc, const struct outlet_failure *failure)
{
    struct webhooks *w = data;
    pthread_mutex_lock(&w->lock);
    sched_fanout_time(w->core, pr_clock_now());
    sched_fanout_ended(w->core, request, rc, failure);
    pthread_mutex_unlock(&w->lock);
}

/* ---- a turn ---- */

static void read_log(void *data, struct fanout_scan *scan)
{
    sched_led_shards_read(&((struct webhooks *)data)->led, scan);
}

static uint64_t number_at(void *data, uint32_t shard, pr_wall time)
{
    return sched_led_shards_number_at(&((struct webhooks *)data)->led, shard, time);
}

static void cancel(void *data, struct fanout_request *r)
{
    (void)data;
    sched_poster_cancel(r->transfer);
}

static void over_share(void *data, struct pr_slice tenant)
{
    pr_problem_over_share(((struct webhooks *)data)->node.log, tenant, "webhook connections");
}

static void configure(struct webhooks *w)
{
    const struct pr_conf_webhooks *c = &w->follower.config->customers.webhooks;
    uint64_t files = pr_descriptors_limit() / 8; /* a request may try two addresses at once */
    w->led.config = w->follower.config;
    w->led.rules = w->follower.rules;
    w->connections = (unsigned)PR_MAX(PR_MIN(files, (uint64_t)c->connections), (uint64_t)CONNECTIONS_MIN);
    sched_fanout_limit(w->core, (struct fanout_limits){w->connections, MEMORY_BYTES, c->retry_max_ms, c->timeout_ms});
}

/* Failures are their tenants' concern, and there may be thousands; the operator hears only of losses. */
static void log_losses(struct webhooks *w, pr_mono now)
{
    const struct fanout_counts *c = sched_fanout_counts(w->core);
    if (now.ms < w->next_log.ms || (c->dropped == w->logged.dropped && c->missed == w->logged.missed))
        return;
    struct pr_buf names = {0};
    sched_fanout_name_dropping(w->core, &names);
    pr_warn(w->node.log, "webhook_events_dropped", PR_U("dropped", c->dropped - w->logged.dropped),
            PR_U("missed", c->missed - w->logged.missed), PR_SL("webhooks", pr_buf_slice(&names)),
            PR_S("hint", "tenants' webhooks did not take these events within events.keep and events.size"));
    pr_buf_fini(&names);
    w->logged = *c;
    w->next_log = pr_mono_add(now, LOG_EVERY_MS);
}

static bool work_on_shards(struct webhooks *w, bool look)
{
    bool more = false;
    sched_led_shards_check(&w->led);
    sched_webhook_news_follow(&w->news, w->node.customers, w->core);
    if (w->news.listed && sched_fanout_webhooks(w->core) > 0)
        more = sched_led_shards_work(&w->led, look);
    else
        sched_led_shards_resign(&w->led);
    return more;
}

static uint64_t read_events(void *data)
{
    struct webhooks *w = data;
    struct pr_now now = pr_clock_now();
    bool look = now.mono.ms >= w->next_look.ms;
    pthread_mutex_lock(&w->lock);
    if (look)
        w->next_look = pr_mono_add(now.mono, LOOK_MS);
    configure(w);
    sched_fanout_time(w->core, now);
    bool more = work_on_shards(w, look);
    sched_fanout_time(w->core, pr_clock_now());
    more = !sched_stale_is_paused(w->node.shards, w->follower.config) && (start_requests(w) || more);
    log_losses(w, now.mono);
    pthread_mutex_unlock(&w->lock);
    return more ? 0 : pr_mono_since(w->next_look, pr_clock_now().mono);
}

static uint64_t run_requests(void *data, uint64_t pause_ms)
{
    sched_poster_run(((struct webhooks *)data)->poster, 1 + pause_ms);
    return 0;
}

/* ---- other threads ---- */

struct webhooks *sched_webhooks_new(struct event_node node)
{
    static const struct fanout_ops core_ops = {read_log, number_at, cancel, over_share};
    static const struct follower_ops ops = {.thread_name = "webhooks",
                                            .low_priority = true,
                                            .needs_rules = true,
                                            .read = read_events,
                                            .send = run_requests};
    struct webhooks *w = pr_new(struct webhooks);
    w->node = node;
    w->led.node = &w->node;
    w->led.core = w->core = sched_fanout_new(&core_ops, w, pr_choices_seed("webhooks", 0), pr_clock_now());
    sched_follower_init(&w->follower, &ops, w, node.shards);
    pthread_mutex_init(&w->lock, NULL);
    return w;
}

void sched_webhooks_tend(struct webhooks *w, struct pr_config *config)
{
    struct cust_totals totals;
    if (w == NULL || (!w->follower.running &&
                      (sched_customers_totals(w->node.customers, &totals) != 0 || totals.count[CUST_WEBHOOK] == 0)))
        return;
    if (w->poster == NULL)
        w->poster = sched_poster_new(on_request_end, w);
    bool running = w->poster != NULL && sched_follower_tend(&w->follower, config, true);
    if (!running && !w->said_no_thread)
        pr_error(w->node.log, "webhooks_wait", PR_S("error", "no thread can be started"),
                 PR_S("hint", "raise the limits on tasks and open files"));
    w->said_no_thread = !running;
}

void sched_webhooks_stop(struct webhooks *w)
{
    if (w == NULL)
        return;
    sched_follower_fini(&w->follower);
    sched_led_shards_resign(&w->led);
    sched_fanout_free(w->core);
    sched_poster_free(w->poster);
    pthread_mutex_destroy(&w->lock);
    pr_free(w);
}

void sched_webhooks_status(struct webhooks *w, const struct cust_object *webhook, struct pr_bits *shards,
                           struct fanout_status *ret)
{
    const struct pr_bits asked = *shards;
    *shards = (struct pr_bits){0};
    *ret = (struct fanout_status){0};
    if (w == NULL || !w->follower.running)
        return;
    pthread_mutex_lock(&w->lock);
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        if (pr_bits_has(&asked, i) && w->led.of[i].term != 0)
            pr_bits_add(shards, i);
    sched_fanout_status(w->core, webhook, shards, ret);
    pthread_mutex_unlock(&w->lock);
}

void sched_webhooks_metrics(struct webhooks *w, enum pr_metrics_format format, struct pr_buf *out)
{
    if (w == NULL || !w->follower.running)
        return;
    pthread_mutex_lock(&w->lock);
    const struct fanout_counts counts = *sched_fanout_counts(w->core);
    const struct fanout_gauges gauges = sched_fanout_gauges(w->core);
    pthread_mutex_unlock(&w->lock);
    sched_webhook_metrics_write(&counts, &gauges, format, out);
}
