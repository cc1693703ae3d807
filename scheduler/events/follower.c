#include "scheduler/events/follower.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/delivery/replies/replies.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"

static void announce(struct follower *f, bool *flag)
{
    pthread_mutex_lock(&f->lock);
    *flag = true;
    pthread_cond_broadcast(&f->changed);
    pthread_mutex_unlock(&f->lock);
}

/* Clears the flag. False: it was not set in time. */
static bool await(struct follower *f, bool *flag, uint64_t ms)
{
    struct timespec until = pr_cond_deadline(ms);
    pthread_mutex_lock(&f->lock);
    while (ms > 0 && !*flag && pthread_cond_timedwait(&f->changed, &f->lock, &until) == 0)
        continue;
    bool was_set = *flag;
    *flag = false;
    pthread_mutex_unlock(&f->lock);
    return was_set;
}

static struct pr_config *ref_or_null(struct pr_config *c) { return c == NULL ? NULL : pr_config_ref(c); }

static void take_config(struct follower *f)
{
    struct pr_config *old = f->config;
    pthread_mutex_lock(&f->lock);
    f->config = ref_or_null(f->latest);
    pthread_mutex_unlock(&f->lock);
    if (f->config != old && f->ops->needs_rules) {
        pr_replies_free(f->rules);
        f->rules = pr_replies_new(f->config, NULL, NULL);
    }
    pr_config_unref(old);
}

static void turn(struct follower *f)
{
    uint64_t pause_ms = FOLLOWER_IDLE_MS, asked = f->asked;
    take_config(f);
    if (f->ops->read != NULL) {
        if (!sched_follower_enter(f))
            return;
        pause_ms = f->ops->read(f->data);
        sched_follower_leave(f);
    }
    if (f->ops->send != NULL)
        pause_ms = f->ops->send(f->data, pause_ms);
    if (pause_ms > 0)
        f->answered = asked;
    sched_follower_pause(f, pause_ms);
}

static void *run(void *data)
{
    struct follower *f = data;
    (void)pthread_setname_np(pthread_self(), f->ops->thread_name);
    if (f->ops->low_priority)
        pr_thread_lower_priority();
    if (f->ops->begin != NULL)
        f->ops->begin(f->data);
    while (!f->stopping)
        turn(f);
    if (f->ops->end != NULL)
        f->ops->end(f->data);
    announce(f, &f->done);
    return NULL;
}

void sched_follower_init(struct follower *f, const struct follower_ops *ops, void *data, struct replicas *shards)
{
    *f = (struct follower){.ops = ops, .data = data, .shards = shards};
    pthread_mutex_init(&f->node_lock, NULL);
    pthread_mutex_init(&f->lock, NULL);
    pr_cond_init(&f->changed);
}

void sched_follower_fini(struct follower *f)
{
    sched_follower_dismiss(f);
    if (f->running)
        pthread_join(f->thread, NULL);
    pr_replies_free(f->rules);
    pr_config_unref(f->config);
    pr_config_unref(f->latest);
    pthread_cond_destroy(&f->changed);
    pthread_mutex_destroy(&f->lock);
    pthread_mutex_destroy(&f->node_lock);
}

bool sched_follower_tend(struct follower *f, struct pr_config *config, bool wanted)
{
    struct pr_config *old = f->latest;
    if (config != old) {
        pthread_mutex_lock(&f->lock);
        f->latest = ref_or_null(config);
        pthread_mutex_unlock(&f->lock);
        pr_config_unref(old);
        if (f->running)
            sched_follower_wake(f);
    }
    if (wanted && !f->running)
        f->running = pr_thread_start(&f->thread, NULL, run, f) == 0;
    return f->running || !wanted;
}

bool sched_follower_enter(struct follower *f)
{
    pthread_mutex_lock(&f->node_lock);
    if (f->shards == NULL) {
        pthread_mutex_unlock(&f->node_lock);
        return false;
    }
    f->ticket = sched_replicas_enter(f->shards);
    return true;
}

void sched_follower_leave(struct follower *f)
{
    pr_assert(f->shards != NULL); /* it is abandoned only between two visits */
    sched_replicas_leave(f->shards, f->ticket);
    pthread_mutex_unlock(&f->node_lock);
}

void sched_follower_wake(struct follower *f) { announce(f, &f->woken); }

void sched_follower_await(struct follower *f, struct pr_wait *wait)
{
    uint64_t question = ++f->asked;
    sched_follower_wake(f);
    while (f->running && !f->stopping && f->answered < question)
        if (!pr_wait_for(wait, "thread %s", f->ops->thread_name))
            break;
}

void sched_follower_pause(struct follower *f, uint64_t ms) { (void)await(f, &f->woken, ms); }

void sched_follower_dismiss(struct follower *f)
{
    f->stopping = true;
    sched_follower_wake(f);
}

bool sched_follower_join(struct follower *f, pr_mono until)
{
    if (f->running && await(f, &f->done, pr_mono_since(until, pr_clock_now().mono))) {
        pthread_join(f->thread, NULL);
        f->running = false;
    }
    return !f->running;
}

/* The exit handlers of OpenSSL and other libraries would free what an abandoned thread still uses. */
static void skip_exit_handlers(int status, void *data)
{
    (void)data;
    _exit(status);
}

void sched_follower_abandon(struct follower *f)
{
    (void)on_exit(skip_exit_handlers, NULL);
    pthread_mutex_lock(&f->node_lock);
    f->shards = NULL;
    pthread_mutex_unlock(&f->node_lock);
    (void)pthread_detach(f->thread);
}

struct reading {
    struct log_step *step;
    struct shard_log log;
    uint64_t left_out; /* the number of the event that did not fit; 0: none */
};

static bool on_event(void *data, const struct event *e)
{
    struct reading *r = data;
    enum log_verdict verdict = r->step->take(r->step->data, &r->log, e);
    r->left_out = verdict == LOG_NO_ROOM ? e->number : 0;
    r->step->full = verdict != LOG_NEXT;
    return !r->step->full;
}

int sched_follow_log(struct log_step *s, struct replicas *shards, uint32_t shard, uint64_t *next)
{
    struct event_query q = {.from = *next, .until = s->until, .max_bytes = s->max_bytes};
    q.kinds = s->kinds == NULL ? 0 : s->kinds(s->data, shard);
    if (!sched_replicas_has(shards, shard) || (s->kinds != NULL && q.kinds == 0))
        return 0;
    struct reading r = {.step = s, .log = sched_shard_log(shards, shard)};
    int rc = pr_events_read(r.log.stage, &q, on_event, &r);
    uint64_t end = r.left_out != 0 ? r.left_out : q.from;
    s->missed += q.missed;
    s->moved = s->moved || end > *next;
    s->more = s->more || (q.more && end > *next);
    *next = end;
    return rc;
}

int sched_follow_logs(struct log_step *s, struct replicas *shards, struct event_position *at, uint32_t *turn)
{
    for (uint32_t i = 1, last = *turn; i <= at->n && !s->full; i++) {
        uint32_t shard = (last + i) % at->n;
        if (!s->moved)
            *turn = shard;
        PR_TRY(sched_follow_log(s, shards, shard, &at->next[shard]));
    }
    return 0;
}
