#include "scheduler/events/consumer.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/conf/consumers.h"
#include "common/conf/parse/lost.h"
#include "common/sys/clock.h"
#include "common/net/tls_thread.h"
#include "common/delivery/replies/replies.h"
#include "common/sys/thread.h"
#include "scheduler/events/batch.h"
#include "scheduler/events/led_logs.h"

enum {
    LOOK_MS = 250, /* at leadership, position and files */
    COMMIT_EVERY_MS = 300,
    COMMIT_TIMEOUT_MS = 1000,
    MOVE_TIMEOUT_MS = 10000,
    BEFORE_MS = 2000, /* a successor waits so long for the last commit of the one before it */
    FIRST_PAUSE_MS = 250,
    LOG_EVERY_MS = 60000,
    GROW_AFTER = 100, /* good batches, after one was too large */
    IDLE_MS = 10000,  /* then the memory of the batch is given back */
};

struct consumer {
    atomic_uint refs;
    struct pr_config *config;
    const struct pr_conf_consumer *conf;
    struct pr_buf target;
    struct consumer *before;
    pthread_t thread;
    bool has_thread;
    _Atomic bool dismissed, retired, interrupt;
    _Atomic bool ended; /* it commits nothing more; `done` comes when the outlet is closed too */

    pthread_mutex_t node_lock;
    bool abandoned, moved;
    struct event_node node;
    unsigned ticket;
    struct shard *home; /* NULL without a replica here */

    pthread_mutex_t lock; /* never held for long */
    pthread_cond_t wake;
    struct pr_replies *rules;
    struct consumer_counts counts;
    bool failing, done;
    uint64_t error_ms;
    char error[CONSUMER_TEXT_MAX];
};

/* What only the thread has. */
struct run {
    struct consumer *k;
    const struct outlet_ops *ops;
    void *outlet;
    struct event_batch batch;
    bool running;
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

static bool enter(struct consumer *k)
{
    pthread_mutex_lock(&k->node_lock);
    if (k->abandoned) {
        pthread_mutex_unlock(&k->node_lock);
        return false;
    }
    k->ticket = sched_replicas_enter(k->node.shards);
    uint32_t home = sched_position_home(k->conf->name, k->node.shards->homes);
    k->home = sched_replicas_has(k->node.shards, home) ? k->node.shards->of[home] : NULL;
    return true;
}

static void leave(struct consumer *k)
{
    sched_replicas_leave(k->node.shards, k->ticket);
    pthread_mutex_unlock(&k->node_lock);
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
    (void)snprintf(why, sizeof why, "%s: %s", what, rc == PR_EVERSION ? "a member of the cluster has to be upgraded first" : pr_strerror(rc));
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
    atomic_store(&k->interrupt, atomic_load(&k->dismissed));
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
    pthread_mutex_lock(&k->lock);
    struct pr_replies *rules = pr_replies_ref(k->rules);
    pthread_mutex_unlock(&k->lock);
    int rc = sched_batch_fill(&r->batch, k->node.shards, rules, &r->at, r->most);
    pr_replies_free(rules);
    if (rc != 0)
        fail_with(r, "the log cannot be read", rc);
    else if (r->batch.out.n == 0)
        pass_batch(r);
    else
        r->last_batch = pr_clock_now().mono;
}

static void note_outcome(struct run *r, int rc, struct outlet_failure *f)
{
    if (rc == 0) {
        pass_batch(r);
    } else if (rc == PR_ETOOBIG && r->batch.out.n > 1) {
        r->most = r->batch.out.n / 2;
        r->successes = 0;
        r->batch.out.n = 0;
        r->next_batch = pr_mono_add(pr_clock_now().mono, f->wait_ms);
    } else if (rc != PR_ECLOSED) {
        fail(r, pr_buf_cstr(&f->why), f->wait_ms);
    }
}

/* ---- the thread, outside ---- */

static void turn(struct run *r)
{
    struct consumer *k = r->k;
    struct outlet_failure f = {.wait_ms = 0};
    if (!enter(k))
        return;
    settle(r, false);
    bool due = r->running && pr_clock_now().mono.ms >= r->next_batch.ms;
    if (due && r->batch.out.n == 0)
        fill(r);
    leave(k);
    if (due && r->batch.out.n > 0) {
        int rc = r->ops->send(r->outlet, &r->batch.out, &f);
        if (enter(k)) {
            note_outcome(r, rc, &f);
            leave(k);
        }
    }
    if (!r->running || (r->batch.out.n == 0 && pr_mono_since(pr_clock_now().mono, r->last_batch) > IDLE_MS))
        sched_batch_fini(&r->batch);
    pr_buf_clear(&f.why);
    int rc = r->outlet == NULL ? 0 : r->ops->tend(r->outlet, r->running, &f.why);
    if (rc != 0 && rc != PR_ECLOSED && enter(k)) {
        note_error(r, pr_buf_cstr(&f.why), false);
        leave(k);
    }
    pr_buf_fini(&f.why);
}

/* Ends early when the thread is interrupted. */
static void pause_for(struct consumer *k, uint64_t ms)
{
    struct timespec until = pr_cond_deadline(ms);
    pthread_mutex_lock(&k->lock);
    while (ms > 0 && !atomic_load(&k->interrupt) && pthread_cond_timedwait(&k->wake, &k->lock, &until) == 0)
        ;
    pthread_mutex_unlock(&k->lock);
}

static void follow_predecessor(struct consumer *k)
{
    for (unsigned ms = 0; k->before != NULL && !atomic_load(&k->before->ended) && !atomic_load(&k->interrupt) && ms < BEFORE_MS; ms += OUTLET_LOOK_MS)
        pause_for(k, OUTLET_LOOK_MS);
    sched_consumer_unref(k->before);
    k->before = NULL;
}

static void retire(struct run *r)
{
    struct pr_buf why = {0};
    if (r->outlet != NULL && r->ops->retire != NULL && r->ops->retire(r->outlet, &why) != 0 && enter(r->k)) {
        note_error(r, pr_buf_cstr(&why), false);
        leave(r->k);
    }
    pr_buf_fini(&why);
}

static void *consume(void *data)
{
    static const struct outlet_ops *const outlets[PR_CONSUMER_TYPE_NR] = {&sched_outlet_file, &sched_outlet_webhook, &sched_outlet_kafka};
    struct consumer *k = data;
    struct run r = {.k = k, .ops = outlets[k->conf->type], .led = {.shards = k->node.shards, .name = k->conf->name, .timeout_ms = COMMIT_TIMEOUT_MS}};
    (void)pthread_setname_np(pthread_self(), "consumer");
    pr_thread_lower_priority();
    follow_predecessor(k);
    if (!pr_config_lacks(k->config, k->conf))
        r.outlet = r.ops->open(&(struct outlet_setup){k->config, k->conf, &k->interrupt});
    sched_batch_init(&r.batch, k->conf, r.ops->keyed);
    r.most = r.batch.events_max;
    while (!atomic_load(&k->dismissed)) {
        turn(&r);
        pause_for(k, r.running ? PR_MIN(pr_mono_since(r.next_batch, pr_clock_now().mono), (uint64_t)LOOK_MS) : LOOK_MS);
    }
    if (enter(k)) {
        settle(&r, true);
        leave(k);
    }
    if (atomic_load(&k->retired))
        retire(&r);
    atomic_store(&k->ended, true);
    if (r.outlet != NULL)
        r.ops->close(r.outlet);
    sched_batch_fini(&r.batch);
    pr_tls_thread_end();
    pthread_mutex_lock(&k->lock);
    k->done = true;
    (void)pthread_cond_broadcast(&k->wake);
    pthread_mutex_unlock(&k->lock);
    sched_consumer_unref(k);
    return NULL;
}

/* ---- other threads ---- */

static void start_thread(struct consumer *k)
{
    int rc = pr_thread_start(&k->thread, NULL, consume, sched_consumer_ref(k));
    k->has_thread = rc == 0;
    if (rc == 0)
        return;
    atomic_fetch_sub(&k->refs, 1);
    note_error(&(struct run){.k = k}, "the system gave it no thread: reload the configuration", true);
}

struct consumer *sched_consumer_start(const struct consumer_options *o)
{
    struct consumer *k = pr_new(struct consumer);
    atomic_init(&k->refs, 1);
    k->config = pr_config_ref(o->config);
    k->conf = o->conf;
    k->node = o->node;
    k->rules = pr_replies_ref(o->rules);
    pr_conf_consumer_target(o->config, o->conf, &k->target);
    (void)pr_buf_cstr(&k->target);
    (void)pthread_mutex_init(&k->node_lock, NULL);
    (void)pthread_mutex_init(&k->lock, NULL);
    pr_cond_init(&k->wake);
    if (o->before != NULL) {
        k->before = sched_consumer_ref(o->before);
        pthread_mutex_lock(&o->before->lock);
        k->counts = o->before->counts;
        pthread_mutex_unlock(&o->before->lock);
    }
    start_thread(k);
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
    sched_consumer_unref(k->before);
    pr_replies_free(k->rules);
    pr_config_unref(k->config);
    pr_buf_fini(&k->target);
    (void)pthread_mutex_destroy(&k->node_lock);
    (void)pthread_mutex_destroy(&k->lock);
    (void)pthread_cond_destroy(&k->wake);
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
    (void)pthread_cond_broadcast(&k->wake);
    pthread_mutex_unlock(&k->lock);
}

static int commit_move(struct consumer *k, const struct event_position *to)
{
    struct consumer_order order;
    if (!sched_consumer_by_shard(&k->node, k->conf->name, &order))
        return k->home == NULL ? PR_ENOTLEADER : sched_position_commit(k->home, k->conf->name, to, MOVE_TIMEOUT_MS);
    /* This node's replica may not have the last move yet, but the clock is ahead of it. */
    order = (struct consumer_order){PR_MAX(order.serial + 1, pr_clock_now().wall.ms), *to};
    return sched_consumer_order(&k->node, k->conf->name, &order, MOVE_TIMEOUT_MS);
}

int sched_consumer_move(struct consumer *k, const struct event_position *to)
{
    if (!enter(k))
        return PR_ECLOSED;
    int rc = commit_move(k, to);
    k->moved = true;
    interrupt(k);
    leave(k);
    return rc;
}

bool sched_consumer_keep(struct consumer *k, const struct pr_config *config, const struct pr_conf_consumer *conf, struct pr_replies *rules)
{
    struct pr_buf was = {0}, is = {0};
    pr_conf_consumer_settings(k->conf, &was);
    pr_conf_consumer_settings(conf, &is);
    bool keep = k->has_thread && pr_slice_eq(pr_buf_slice(&was), pr_buf_slice(&is)) && pr_config_lacks(k->config, k->conf) == pr_config_lacks(config, conf) &&
                k->config->queue.free_space_low == config->queue.free_space_low;
    pr_buf_wipe(&was);
    pr_buf_wipe(&is);
    pthread_mutex_lock(&k->lock);
    struct pr_replies *old = k->rules;
    k->rules = pr_replies_ref(rules);
    pthread_mutex_unlock(&k->lock);
    pr_replies_free(old);
    return keep;
}

bool sched_consumer_same_target(const struct consumer *a, const struct consumer *b)
{
    return pr_slice_eq(pr_buf_slice(&a->target), pr_buf_slice(&b->target));
}

void sched_consumer_dismiss(struct consumer *k, bool retired)
{
    atomic_store(&k->retired, retired);
    atomic_store(&k->dismissed, true);
    interrupt(k);
}

bool sched_consumer_join(struct consumer *k, pr_mono until)
{
    struct timespec t = pr_cond_deadline(pr_mono_since(until, pr_clock_now().mono));
    if (!k->has_thread)
        return true;
    pthread_mutex_lock(&k->lock);
    while (!k->done && pthread_cond_timedwait(&k->wake, &k->lock, &t) == 0)
        ;
    bool done = k->done;
    pthread_mutex_unlock(&k->lock);
    return done && pthread_join(k->thread, NULL) == 0;
}

/* The exit handlers of OpenSSL and other libraries would free what an abandoned thread still uses. */
static void skip_exit_handlers(int status, void *data)
{
    (void)data;
    _exit(status);
}

void sched_consumer_abandon(struct consumer *k)
{
    (void)on_exit(skip_exit_handlers, NULL);
    pthread_mutex_lock(&k->node_lock);
    k->abandoned = true;
    pthread_mutex_unlock(&k->node_lock);
    (void)pthread_detach(k->thread);
}
