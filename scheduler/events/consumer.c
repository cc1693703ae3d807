#include "scheduler/events/consumer.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/conf/consumers.h"
#include "common/conf/parse/lost.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/events/batch.h"
#include "scheduler/events/led_logs.h"
#include "scheduler/shard/stale/pause.h"

enum {
    LOOK_MS = 250, /* at leadership, position and files */
    COMMIT_EVERY_MS = 300,
    COMMIT_TIMEOUT_MS = 1000,
    MOVE_TIMEOUT_MS = 10000,
    BEFORE_MS = 2000, /* a successor waits so long for the last commit of the one before it */
    FIRST_PAUSE_MS = 250,
    LOG_EVERY_MS = 60000,
    TIMEOUTS = 2,     /* of one batch; after the next it counts as too large */
    GROW_AFTER = 100, /* good batches, after one was too large */
    IDLE_MS = 10000,  /* then the memory of the batch is given back */
    DELETED_MS = 24 * 3600 * 1000,
};

struct consumer {
    atomic_uint refs;
    struct pr_config *config;
    const struct pr_conf_consumer *conf;
    struct pr_buf target;
    struct consumer *before;
    struct follower follower;
    struct run *run;
    _Atomic bool retired, interrupt;
    _Atomic bool ended; /* it commits nothing more, but its outlet may still be open */

    /* Inside the node's lock. */
    bool moved;
    struct event_node node;
    struct shard *home; /* NULL without a replica here */

    pthread_mutex_t lock; /* never held for long */
    struct consumer_counts counts;
    bool failing;
    uint64_t error_ms;
    char error[CONSUMER_TEXT_MAX];
};

/* What only the thread has. */
struct run {
    struct consumer *k;
    const struct outlet_ops *ops;
    void *outlet;
    struct event_batch batch;
    bool running, due;
    struct event_position at;               /* everything before it is safe */
    struct event_position committed, tried; /* a commit that timed out may have worked */
    uint64_t missed;                        /* before `at`, and not in the row yet */
    bool by_shard;                          /* then `led` has the place of `committed` and `tried` */
    struct led_logs led;
    uint64_t order; /* the serial number of the last one */
    size_t most;                            /* events in a batch */
    unsigned failures, successes;           /* in a row */
    pr_mono next_batch, next_commit, next_log, last_batch;
};

/* ---- the thread, inside the node's lock ---- */

static void find_home(struct consumer *k)
{
    uint32_t home = sched_position_home(k->conf->name, k->node.shards->homes);
    k->home = sched_replicas_has(k->node.shards, home) ? k->node.shards->of[home] : NULL;
}

static void note_error(struct run *r, const char *why, bool stops)
{
    struct consumer *k = r->k;
    struct pr_now now = pr_clock_now();
    pthread_mutex_lock(&k->lock);
    k->counts.failures++;
    k->failing = k->failing || stops;
    k->error_ms = now.wall.ms;
    (void)snprintf(k->error, sizeof k->error, "%s", why);
    pthread_mutex_unlock(&k->lock);
    if (now.mono.ms < r->next_log.ms)
        return;
    r->next_log = pr_mono_add(now.mono, LOG_EVERY_MS);
    pr_warn(k->node.log, "consumer_failed", PR_S("consumer", k->conf->name), PR_SL("target", pr_buf_slice(&k->target)), PR_S("error", why));
}

static void fail(struct run *r, const char *why, uint64_t asked_ms)
{
    uint64_t pause_ms = PR_MIN((uint64_t)FIRST_PAUSE_MS << PR_MIN(r->failures, 20U), r->k->conf->retry_max_ms);
    r->next_batch = pr_mono_add(pr_clock_now().mono, PR_MAX(pause_ms - pr_random_seed() % (pause_ms / 4 + 1), asked_ms));
    r->failures++;
    note_error(r, why, true);
}

static void fail_with(struct run *r, const char *what, int rc)
{
    char why[200];
    (void)snprintf(why, sizeof why, "%s: %s", what, pr_strerror(rc));
    fail(r, why, 0);
}

static void clear_failures(struct run *r)
{
    r->failures = 0;
    pthread_mutex_lock(&r->k->lock);
    r->k->failing = false;
    pthread_mutex_unlock(&r->k->lock);
}

static bool same(const struct event_position *a, const struct event_position *b)
{
    return a->n == b->n && memcmp(a->next, b->next, a->n * sizeof a->next[0]) == 0;
}

/* A failed commit costs only repeats, and the next one makes up for it. */
static void commit(struct run *r)
{
    struct consumer *k = r->k;
    pr_assert(k->home != NULL && !r->by_shard);
    if (r->missed > 0) {
        int rc = sched_consumer_add_missed(k->home, k->conf->name, r->missed, COMMIT_TIMEOUT_MS);
        r->missed = rc == 0 || rc == PR_ETIMEOUT ? 0 : r->missed;
    }
    r->tried = r->at;
    if (sched_position_commit(k->home, k->conf->name, &r->at, COMMIT_TIMEOUT_MS) == 0)
        r->committed = r->at;
    r->next_commit = pr_mono_add(pr_clock_now().mono, COMMIT_EVERY_MS);
}

static int stored_position(const struct run *r, struct event_position *ret)
{
    struct consumer *k = r->k;
    bool oldest = k->conf->start == PR_CONSUMER_OLDEST;
    int rc = sched_position_read(k->home, k->conf->name, ret);
    if (rc != PR_ENOTFOUND)
        return rc;
    if (!r->by_shard)
        PR_TRY(sched_position_edge(k->node.shards, oldest, ret));
    else
        *ret = oldest ? sched_position_all(k->node.shards->end, POSITION_OLDEST) : sched_position_ago(k->node.shards->end, 0);
    return sched_position_commit(k->home, k->conf->name, ret, COMMIT_TIMEOUT_MS);
}

static void go_on_from(struct run *r, const struct event_position *p)
{
    struct pr_buf text = {0};
    sched_position_format(p, &text);
    pr_info(r->k->node.log, "consumer_runs", PR_S("consumer", r->k->conf->name), PR_SL("position", pr_buf_slice(&text)));
    pr_buf_fini(&text);
    r->at = r->committed = r->tried = *p;
    r->batch.out.n = 0;
    r->missed = 0;
    r->next_batch = (pr_mono){0};
    r->running = true;
    clear_failures(r);
}

/* A move interrupts the batch before it, and must not interrupt the one after. */
static bool take_move(struct consumer *k)
{
    bool moved = k->moved;
    k->moved = false;
    pthread_mutex_lock(&k->lock);
    atomic_store(&k->interrupt, atomic_load(&k->follower.stopping));
    pthread_mutex_unlock(&k->lock);
    return moved;
}

static bool lacks_setting(struct run *r)
{
    bool lacks = pr_config_lacks(r->k->config, r->k->conf);
    if (lacks)
        fail(r, "one of its settings could not be read: see postrider config check", 0);
    return lacks;
}

/* A row that this thread has not written is an operator's, or that of another leader in between. */
static void settle_at_home(struct run *r, bool last)
{
    struct consumer *k = r->k;
    struct event_position stored;
    bool moved = take_move(k), leads = k->home != NULL && sched_shard_leads(k->home), due = moved || pr_clock_now().mono.ms >= r->next_batch.ms;
    if (!leads) {
        clear_failures(r);
        r->next_batch = (pr_mono){0};
    }
    if (!leads || (!r->running && (!due || last))) {
        r->running = false;
        return;
    }
    if (lacks_setting(r))
        return;
    int rc = stored_position(r, &stored);
    for (stored.n = 0; stored.n < k->node.shards->end; stored.n++)
        stored.next[stored.n] = PR_MAX(stored.next[stored.n], (uint64_t)1);
    if (rc != 0) {
        r->running = false;
        if (rc != PR_ENOTLEADER && rc != PR_ECLOSED && rc != PR_ETIMEOUT)
            fail_with(r, "it has no position", rc);
    } else if (!r->running || moved || (!same(&stored, &r->committed) && !same(&stored, &r->tried))) {
        go_on_from(r, &stored);
    } else {
        r->committed = stored;
        if (!same(&r->at, &stored) && (last || pr_clock_now().mono.ms >= r->next_commit.ms))
            commit(r);
    }
}

/* Only the home knows whether the consumer has run before. Its row is written first, so that a repeat has the same position. */
static void order_start(struct run *r)
{
    struct consumer_order start = {.serial = ORDER_START};
    int rc = stored_position(r, &start.to);
    if (rc == 0)
        rc = sched_consumer_order(&r->k->node, r->k->conf->name, &start, COMMIT_TIMEOUT_MS);
    if (rc != 0 && rc != PR_ENOTLEADER && rc != PR_ECLOSED)
        fail_with(r, "it has no position", rc);
}

static bool reads_any(const struct event_position *at)
{
    for (uint32_t i = 0; i < at->n; i++)
        if (at->next[i] != 0)
            return true;
    return false;
}

static void settle_by_shard(struct run *r, const struct consumer_order *order, bool last)
{
    struct consumer *k = r->k;
    struct event_position at = r->at;
    bool due = take_move(k) || pr_clock_now().mono.ms >= r->next_batch.ms;
    if (!r->running && (!due || last || lacks_setting(r)))
        return;
    if (order->serial == ORDER_NONE && k->home != NULL && sched_shard_leads(k->home) && due)
        order_start(r);
    int rc = sched_led_logs_follow(&r->led, order, &at);
    if (rc != 0 && due)
        note_error(r, "the position in one of its shards cannot be read", false);
    if (reads_any(&at) && (!r->running || order->serial > r->order))
        go_on_from(r, &at);
    sched_batch_follow(&r->batch, &r->at, &at);
    r->at = at;
    r->order = order->serial;
    if (r->running && !reads_any(&at)) {
        clear_failures(r);
        r->next_batch = (pr_mono){0};
        r->running = false;
    }
    if (last || pr_clock_now().mono.ms >= r->next_commit.ms) {
        sched_led_logs_commit(&r->led, &r->at, &r->missed);
        r->next_commit = pr_mono_add(pr_clock_now().mono, COMMIT_EVERY_MS);
    }
}

/* Does it run here, and from where? */
static void settle(struct run *r, bool last)
{
    struct consumer_order order;
    find_home(r->k);
    bool by_shard = sched_consumer_by_shard(&r->k->node, r->k->conf->name, &order);
    if (!r->by_shard)
        settle_at_home(r, last || by_shard); /* the shards go on from its last commit */
    if (!r->by_shard && by_shard) {
        r->by_shard = true;
        r->running = false;
        r->at = (struct event_position){0};
    }
    if (r->by_shard)
        settle_by_shard(r, &order, last);
}

static void pass_batch(struct run *r)
{
    struct consumer *k = r->k;
    struct event_batch *b = &r->batch;
    if (b->missed > 0)
        pr_error(k->node.log, "consumer_gap", PR_S("consumer", k->conf->name), PR_U("missed", b->missed),
                 PR_S("hint", "the log dropped these events before the consumer had them; see events.size"));
    if (r->failures > 1)
        pr_info(k->node.log, "consumer_recovered", PR_S("consumer", k->conf->name), PR_U("failures", r->failures));
    clear_failures(r);
    pthread_mutex_lock(&k->lock);
    k->counts.sent += b->out.n;
    k->counts.missed += b->missed;
    pthread_mutex_unlock(&k->lock);
    if (b->out.n > 0 && ++r->successes % GROW_AFTER == 0)
        r->most = PR_MIN(r->most * 2, b->events_max);
    r->missed += b->missed;
    r->at = b->end;
    r->next_batch = pr_mono_add(pr_clock_now().mono, b->more ? 0 : k->conf->batch_wait_ms);
    b->out.n = 0;
}

static void fill(struct run *r)
{
    struct consumer *k = r->k;
    pr_assert(r->running && r->batch.out.n == 0); /* a batch is repeated until it has passed */
    int rc = sched_batch_fill(&r->batch, k->node.shards, k->follower.rules, &r->at, r->most);
    if (rc != 0)
        fail_with(r, "the log cannot be read", rc);
    else if (r->batch.out.n == 0)
        pass_batch(r);
    else
        r->last_batch = pr_clock_now().mono;
}

static void note_outcome(struct run *r, int rc, struct outlet_failure *f)
{
    const struct pr_conf_consumer *conf = r->k->conf;
    bool webhook = conf->type == PR_CONSUMER_WEBHOOK, too_slow = webhook && rc == PR_ETIMEOUT && r->failures >= TIMEOUTS;
    if (f->deleted)
        pr_problem(r->k->node.log, PR_PROBLEM_EVENTS_DROPPED, pr_buf_slice(&r->k->target), DELETED_MS,
                   "The consumer %s has deleted its oldest files, because the queue's disk is nearly full. Move its "
                   "files elsewhere, or enlarge the disk.", conf->name);
    if (rc == 0) {
        pass_batch(r);
    } else if (webhook && rc == PR_EDENIED && conf->webhook.format == CUST_FORMAT_MAILGUN && r->successes > 0) {
        struct pr_buf position = {0}; /* before the first success, the receiver may only have another key */
        sched_position_format(&r->at, &position);
        pr_warn(r->k->node.log, "consumer_skipped", PR_S("consumer", conf->name), PR_SL("position", pr_buf_slice(&position)),
                PR_S("hint", "the receiver answered 406: to send the event again, move the consumer to this position"));
        pr_buf_fini(&position);
        r->batch.out.n = 0;
        pass_batch(r);
    } else if ((rc == PR_ETOOBIG || too_slow) && r->batch.out.n > 1) {
        r->most = r->batch.out.n / 2;
        r->successes = 0;
        r->batch.out.n = 0;
        r->next_batch = pr_mono_add(pr_clock_now().mono, f->wait_ms);
    } else if (rc != PR_ECLOSED) {
        fail(r, pr_buf_cstr(&f->why), f->wait_ms);
    }
}

static uint64_t read_batch(void *data)
{
    struct run *r = data;
    settle(r, false);
    if (r->running && sched_stale_is_paused(r->k->node.shards, r->k->follower.config))
        r->next_batch = pr_mono_add(pr_clock_now().mono, LOOK_MS);
    r->due = r->running && pr_clock_now().mono.ms >= r->next_batch.ms;
    if (r->due && r->batch.out.n == 0)
        fill(r);
    return LOOK_MS;
}

/* ---- the thread, outside ---- */

static uint64_t send_batch(void *data, uint64_t pause_ms)
{
    struct run *r = data;
    struct consumer *k = r->k;
    struct outlet_failure f = {.wait_ms = 0};
    if (r->due && r->batch.out.n > 0) {
        int rc = r->ops->send(r->outlet, &r->batch.out, &f);
        if (sched_follower_enter(&k->follower)) {
            note_outcome(r, rc, &f);
            sched_follower_leave(&k->follower);
        }
    }
    if (!r->running || (r->batch.out.n == 0 && pr_mono_since(pr_clock_now().mono, r->last_batch) > IDLE_MS))
        sched_batch_fini(&r->batch);
    pr_buf_clear(&f.why);
    int rc = r->outlet == NULL ? 0 : r->ops->tend(r->outlet, r->running, &f.why);
    if (rc != 0 && rc != PR_ECLOSED && sched_follower_enter(&k->follower)) {
        note_error(r, pr_buf_cstr(&f.why), false);
        sched_follower_leave(&k->follower);
    }
    pr_buf_fini(&f.why);
    return r->running ? PR_MIN(pr_mono_since(r->next_batch, pr_clock_now().mono), pause_ms) : pause_ms;
}

static void follow_predecessor(struct consumer *k)
{
    for (unsigned ms = 0; k->before != NULL && !atomic_load(&k->before->ended) && !atomic_load(&k->interrupt) && ms < BEFORE_MS; ms += OUTLET_LOOK_MS)
        sched_follower_pause(&k->follower, OUTLET_LOOK_MS);
    sched_consumer_unref(k->before);
    k->before = NULL;
}

static void retire(struct run *r)
{
    struct pr_buf why = {0};
    if (r->outlet != NULL && r->ops->retire != NULL && r->ops->retire(r->outlet, &why) != 0 && sched_follower_enter(&r->k->follower)) {
        note_error(r, pr_buf_cstr(&why), false);
        sched_follower_leave(&r->k->follower);
    }
    pr_buf_fini(&why);
}

static void begin(void *data)
{
    static const struct outlet_ops *const outlets[PR_CONSUMER_TYPE_NR] = {&sched_outlet_file, &sched_outlet_webhook, &sched_outlet_kafka};
    struct run *r = data;
    struct consumer *k = r->k;
    r->ops = outlets[k->conf->type];
    r->led = (struct led_logs){.shards = k->node.shards, .name = k->conf->name, .timeout_ms = COMMIT_TIMEOUT_MS};
    follow_predecessor(k);
    if (!pr_config_lacks(k->config, k->conf))
        r->outlet = r->ops->open(&(struct outlet_setup){k->config, k->conf, &k->interrupt});
    sched_batch_init(&r->batch, k->conf, r->ops->keyed);
    r->most = r->batch.events_max;
}

static void end(void *data)
{
    struct run *r = data;
    struct consumer *k = r->k;
    if (sched_follower_enter(&k->follower)) {
        settle(r, true);
        sched_follower_leave(&k->follower);
    }
    if (atomic_load(&k->retired))
        retire(r);
    atomic_store(&k->ended, true);
    if (r->outlet != NULL)
        r->ops->close(r->outlet);
    sched_batch_fini(&r->batch);
}

/* ---- other threads ---- */

struct consumer *sched_consumer_start(const struct consumer_options *o)
{
    static const struct follower_ops ops = {
        .thread_name = "consumer", .low_priority = true, .needs_rules = true, .begin = begin, .read = read_batch, .send = send_batch, .end = end};
    struct consumer *k = pr_new(struct consumer);
    atomic_init(&k->refs, 1);
    k->config = pr_config_ref(o->config);
    k->conf = o->conf;
    k->node = o->node;
    k->run = pr_new(struct run);
    k->run->k = k;
    pr_conf_consumer_target(o->config, o->conf, &k->target);
    (void)pr_buf_cstr(&k->target);
    (void)pthread_mutex_init(&k->lock, NULL);
    sched_follower_init(&k->follower, &ops, k->run, k->node.shards);
    if (o->before != NULL) {
        k->before = sched_consumer_ref(o->before);
        pthread_mutex_lock(&o->before->lock);
        k->counts = o->before->counts;
        pthread_mutex_unlock(&o->before->lock);
    }
    if (!sched_follower_tend(&k->follower, k->config, true))
        note_error(k->run, "the system gave it no thread: reload the configuration", true);
    return k;
}

struct consumer *sched_consumer_ref(struct consumer *k)
{
    atomic_fetch_add(&k->refs, 1);
    return k;
}

void sched_consumer_unref(struct consumer *k)
{
    if (k == NULL || atomic_fetch_sub(&k->refs, 1) > 1)
        return;
    sched_follower_fini(&k->follower);
    sched_consumer_unref(k->before);
    pr_free(k->run);
    pr_config_unref(k->config);
    pr_buf_fini(&k->target);
    (void)pthread_mutex_destroy(&k->lock);
    pr_free(k);
}

const char *sched_consumer_name(const struct consumer *k) { return k->conf->name; }

void sched_consumer_status(struct consumer *k, struct consumer_status *ret)
{
    *ret = (struct consumer_status){.name = k->conf->name, .type = k->conf->type, .target = k->target.ptr};
    pthread_mutex_lock(&k->lock);
    ret->counts = k->counts;
    ret->failing = k->failing;
    ret->error_ms = k->error_ms;
    memcpy(ret->error, k->error, sizeof ret->error);
    pthread_mutex_unlock(&k->lock);
}

static void interrupt(struct consumer *k)
{
    pthread_mutex_lock(&k->lock);
    atomic_store(&k->interrupt, true);
    pthread_mutex_unlock(&k->lock);
    sched_follower_wake(&k->follower);
}

static int commit_move(struct consumer *k, const struct event_position *to)
{
    struct consumer_order order;
    find_home(k);
    if (!sched_consumer_by_shard(&k->node, k->conf->name, &order))
        return k->home == NULL ? PR_ENOTLEADER : sched_position_commit(k->home, k->conf->name, to, MOVE_TIMEOUT_MS);
    /* This node's replica may not have the last move yet, but the clock is ahead of it. */
    order = (struct consumer_order){PR_MAX(order.serial + 1, pr_clock_now().wall.ms), *to};
    return sched_consumer_order(&k->node, k->conf->name, &order, MOVE_TIMEOUT_MS);
}

int sched_consumer_move(struct consumer *k, const struct event_position *to)
{
    if (!sched_follower_enter(&k->follower))
        return PR_ECLOSED;
    int rc = commit_move(k, to);
    k->moved = true;
    interrupt(k);
    sched_follower_leave(&k->follower);
    return rc;
}

bool sched_consumer_keep(struct consumer *k, struct pr_config *config, const struct pr_conf_consumer *conf)
{
    struct pr_buf was = {0}, is = {0};
    pr_conf_consumer_settings(k->conf, &was);
    pr_conf_consumer_settings(conf, &is);
    bool keep = k->follower.running && pr_slice_eq(pr_buf_slice(&was), pr_buf_slice(&is)) && pr_config_lacks(k->config, k->conf) == pr_config_lacks(config, conf) &&
                k->config->queue.free_space_low == config->queue.free_space_low &&
                k->config->events.yield_to_mail == config->events.yield_to_mail;
    pr_buf_wipe(&was);
    pr_buf_wipe(&is);
    return keep && sched_follower_tend(&k->follower, config, true);
}

bool sched_consumer_same_target(const struct consumer *a, const struct consumer *b)
{
    return pr_slice_eq(pr_buf_slice(&a->target), pr_buf_slice(&b->target));
}

void sched_consumer_dismiss(struct consumer *k, bool retired)
{
    atomic_store(&k->retired, retired);
    sched_follower_dismiss(&k->follower);
    interrupt(k);
}

struct follower *sched_consumer_follower(struct consumer *k) { return &k->follower; }
