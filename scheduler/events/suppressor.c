/* Each shard has a position of its own. What follows from the events is committed first, as quiet items, and the position afterwards. After a
 * failure between the two the items come again, which changes nothing, because each has the time of its event.
 *
 * In the data of 0.2.0 each shard has a whole list, fed from the logs of all shards. The feeding goes on from the
 * shard's position in its own log, and the mover takes to shard 0 what was read before. */
#include "scheduler/events/suppressor.h"

#include "common/base/alloc.h"
#include "common/base/tick/tick.h"
#include "common/conf/suppression.h"
#include "common/mail/mentions.h"
#include "common/sys/clock.h"
#include "scheduler/storage/queue/suppress_read.h"
#include "common/delivery/replies/replies.h"
#include "scheduler/events/event_json.h"
#include "scheduler/events/follower.h"
#include "scheduler/events/list_mover.h"
#include "scheduler/events/position.h"
#include "scheduler/shard/reports/shard_list.h"
#include "scheduler/shard/tenure.h"
#include "scheduler/shard/writes.h"

enum {
    COMMIT_MS = 2000,
    POSITION_MS = 5000, /* how often a position is stored that has passed nothing of interest */
    SWEEP_AFTER_MS = 2000,
    BAD_DOMAIN_MS = 24 * 3600 * 1000,
    ITEMS_BYTES = 128 * 1024,
    READ_BYTES = 1024 * 1024,
    LEARNED = 1U << MAIL_EVENT_BOUNCED | 1U << MAIL_EVENT_BOUNCED_LATER | 1U << MAIL_EVENT_COMPLAINED,
    KINDS = LEARNED | 1U << MAIL_EVENT_UNSUBSCRIBED | 1U << MAIL_EVENT_SUPPRESSED | 1U << MAIL_EVENT_UNSUPPRESSED,
};

/* A shard that this node leads. */
struct fed_list {
    bool known; /* the position */
    bool unstored, urgent;
    struct event_position at;
    pr_mono stored;
    uint32_t first; /* the log that is read first; it changes, so that a busy one does not keep the others waiting */
    struct list_mover mover;
};

struct suppressor {
    struct replicas *shards;
    struct writes *writes;
    struct pr_log *log;
    struct pr_metrics *metrics;
    struct follower follower;

    /* Of the thread. */
    struct pr_buf items;
    uint32_t shard; /* whose position is being moved */
    struct fed_list lists[WIRE_SHARDS_MAX];
};

/* ---- what follows from an event ---- */

static bool learn(const struct pr_conf_suppress_cause *how, enum mail_cause cause, struct mail_heard *h)
{
    h->kind = MAIL_EVENT_SUPPRESSED;
    h->cause = cause;
    h->list = PR_SLICE_LIT("");
    h->until_ms = how->keep_ms == 0 ? 0 : h->time_ms + how->keep_ms;
    return h->tenant.len > 0 && how->stops != PR_STOPS_NOTHING;
}

/* A missing domain says nothing about its mailboxes, and may be back in an hour. Our own look-up is cheap to repeat.
 * A host that reports it, mostly a relay, counts our bounces, and is spared them for a day. */
static bool learn_bounce(const struct suppressor *x, const struct event *e, struct mail_heard *h)
{
    const struct pr_conf_suppression *c = &x->follower.config->suppression;
    struct pr_conf_suppress_cause how = c->bounce;
    if (e->kind == MAIL_EVENT_BOUNCED && !pr_mail_is_suppressible(e->envelope))
        return false;
    enum pr_failure failure = sched_event_failure(x->follower.rules, e);
    if (failure == PR_FAILURE_BAD_DOMAIN && e->kind == MAIL_EVENT_BOUNCED && (e->code == 0 || e->remote.len == 0))
        return false;
    if (failure == PR_FAILURE_BAD_DOMAIN && (how.keep_ms == 0 || how.keep_ms > BAD_DOMAIN_MS))
        how.keep_ms = BAD_DOMAIN_MS;
    return pr_failure_is_dead_address(failure) && learn(&how, MAIL_CAUSE_BOUNCE, h);
}

static unsigned kinds_in(void *data, uint32_t shard)
{
    const struct suppressor *x = data;
    return shard != x->shard ? 0 : shard == 0 ? LEARNED : KINDS;
}

/* The ingress has mostly committed an unsubscribe there already. */
static bool is_listed(const struct suppressor *x, const struct mail_heard *h)
{
    struct mail_suppression e;
    bool covered = false;
    if (h->kind != MAIL_EVENT_UNSUBSCRIBED || !sched_replicas_has(x->shards, 0) || !pr_mail_suppression_heard(h, &e))
        return false;
    struct shard *zero = x->shards->of[0];
    return pr_suppress_covers(sched_shard_stage(zero), &e, sched_shard_stored_now_ms(zero), &covered) == 0 && covered;
}

static enum log_verdict on_event(void *data, const struct shard_log *log, const struct event *e)
{
    struct suppressor *x = data;
    const struct pr_conf_suppression *c = &x->follower.config->suppression;
    bool bounce = e->kind == MAIL_EVENT_BOUNCED || e->kind == MAIL_EVENT_BOUNCED_LATER;
    struct pr_slice refusal = e->diagnostic.len > 0 ? e->diagnostic : e->enhanced;
    struct mail_heard h = {.kind = e->kind,
                           .quiet = true,
                           .time_ms = e->heard_ms != 0 ? e->heard_ms : e->time_ms,
                           .until_ms = e->until_ms,
                           .recipient = e->recipient,
                           .tenant = e->envelope->tenant,
                           .list = e->envelope->list,
                           .cause = e->cause,
                           .authority = e->authority,
                           .reason = pr_slice_head(bounce ? refusal : e->reason, MAIL_SUPPRESS_REASON_MAX)};
    bool wanted = true;
    (void)log;
    if (bounce)
        wanted = c->enabled && learn_bounce(x, e, &h);
    else if (e->kind == MAIL_EVENT_COMPLAINED)
        wanted = c->enabled && pr_event_is_complaint(e) && learn(&c->complaint, MAIL_CAUSE_COMPLAINT, &h);
    uint64_t start_ms = wanted ? sched_tenure_start_ms(x->shards, h.tenant) : 0;
    if (tenure_date_of_event(e) < start_ms && h.time_ms >= start_ms)
        h.time_ms = tenure_date_before(start_ms);
    if (wanted && h.recipient.len > 0 && !pr_mail_is_masked(h.recipient) && !is_listed(x, &h))
        pr_mail_heard_encode(&h, &x->items);
    return x->items.len < ITEMS_BYTES ? LOG_NEXT : LOG_FULL;
}

/* ---- one list ---- */

static int find_position(struct suppressor *x, struct shard *s, struct fed_list *l)
{
    int rc = sched_position_read(s, POSITION_OF_SUPPRESSION, &l->at);
    l->unstored = l->urgent = rc == PR_ENOTFOUND;
    if (rc == PR_ENOTFOUND)
        rc = sched_position_edge(x->shards, true, &l->at);
    l->known = rc == 0;
    return rc;
}

/* It waits a little, so that rows go together. */
static void ask_for_sweep(struct suppressor *x, struct shard *s)
{
    struct suppress_counts counts;
    if (pr_suppress_read_counts(sched_shard_stage(s), &counts) != 0 || counts.first_end_ms == 0 ||
        (int64_t)counts.first_end_ms + sched_shard_ahead_ms(s) + SWEEP_AFTER_MS > (int64_t)pr_clock_now().wall.ms)
        return;
    pr_mail_heard_encode(&(struct mail_heard){.kind = MAIL_EVENT_UNSUPPRESSED, .quiet = true}, &x->items);
}

/* *ret_more: there is more to do at once. */
static int feed(struct suppressor *x, uint32_t shard, bool *ret_more)
{
    struct shard *s = x->shards->of[shard];
    struct fed_list *l = &x->lists[shard];
    struct log_step step = {.take = on_event, .data = x, .kinds = kinds_in, .max_bytes = READ_BYTES};
    if (!l->known)
        PR_TRY(find_position(x, s, l));
    struct event_position at = l->at;
    pr_buf_clear(&x->items);
    x->shard = shard;
    at.n = PR_MAX(x->shards->end, shard + 1);
    PR_TRY(sched_follow_logs(&step, x->shards, &at, &l->first));
    l->unstored = l->unstored || step.moved;
    if (shard == 0)
        ask_for_sweep(x, s);
    if (x->items.len > 0)
        PR_TRY(sched_write(x->writes, 0, &(struct cmd){.type = CMD_HEARD, .heard = {.items = pr_buf_slice(&x->items)}}, COMMIT_MS, NULL));
    l->at = at;
    *ret_more = *ret_more || step.more || step.full;
    if (step.missed > 0) {
        pr_metric_add(x->metrics, SM_SUPPRESSION_MISSED, 0, 0, 0, (int64_t)step.missed);
        pr_warn(x->log, "suppression_gap", PR_U("shard", shard), PR_U("events", step.missed),
                PR_S("hint", "the event log dropped events before the suppression list had read them: raise events.size, and import the list again"));
    }
    pr_mono now = pr_clock_now().mono;
    if (!l->unstored || (!l->urgent && pr_mono_since(now, l->stored) < POSITION_MS))
        return 0;
    PR_TRY(sched_position_commit(s, POSITION_OF_SUPPRESSION, &l->at, COMMIT_MS));
    l->unstored = l->urgent = false;
    l->stored = now;
    return 0;
}

/* ---- the thread ---- */

static void tell_metrics(struct suppressor *x)
{
    struct suppress_counts counts;
    if (!sched_replicas_has(x->shards, 0) || pr_suppress_read_counts(sched_shard_stage(x->shards->of[0]), &counts) != 0)
        return;
    for (unsigned i = 0; i < MAIL_CAUSE_NR; i++)
        pr_metric_set(x->metrics, SM_SUPPRESSIONS, i, 0, 0, (int64_t)counts.entries[i]);
}

/* After an error the next round tries again; the shard reports its own troubles. */
static uint64_t feed_all(void *data)
{
    struct suppressor *x = data;
    bool more = false;
    if (!pr_conf_suppression_on(x->follower.config))
        return FOLLOWER_IDLE_MS;
    for (uint32_t i = 0; i < x->shards->end; i++) {
        if (!sched_replicas_leads(x->shards, i))
            x->lists[i].known = x->lists[i].mover.moving = false;
        else if (feed(x, i, &more) == 0 && i != 0)
            (void)!sched_list_mover_step(&x->lists[i].mover, x->shards, x->writes, i, x->log);
    }
    tell_metrics(x);
    return more ? 0 : pr_tick_in(pr_clock_now().mono.ms, PR_TICK_SLOW_MS);
}

void sched_suppressor_configure(struct suppressor *x, struct pr_config *config)
{
    if (x != NULL && !sched_follower_tend(&x->follower, config, pr_conf_suppression_on(config)))
        pr_error(x->log, "suppression_failed", PR_S("error", "no thread can be started"), PR_S("hint", "raise the limit on tasks, and reload"));
}

struct suppressor *sched_suppressor_start(struct replicas *shards, struct writes *writes, struct pr_config *config, struct pr_log *log,
                                          struct pr_metrics *metrics)
{
    static const struct follower_ops ops = {.thread_name = "suppressor", .needs_rules = true, .read = feed_all};
    struct suppressor *x = pr_new(struct suppressor);
    x->shards = shards;
    x->writes = writes;
    x->log = log;
    x->metrics = metrics;
    sched_follower_init(&x->follower, &ops, x, shards);
    sched_suppressor_configure(x, config);
    return x;
}

void sched_suppressor_await(struct suppressor *x, struct pr_wait *wait)
{
    if (x != NULL)
        sched_follower_await(&x->follower, wait);
}

void sched_suppressor_stop(struct suppressor *x)
{
    if (x == NULL)
        return;
    sched_follower_fini(&x->follower);
    pr_buf_fini(&x->items);
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        sched_list_mover_fini(&x->lists[i].mover);
    pr_free(x);
}
