#include <pthread.h>

#include "common/sys/clock.h"
#include "ingress/shell/http/unsubscribe.h"
#include "ingress/shell/readers/visit.h"
#include "ingress/shell/spool/telling.h"
#include "ingress/shell/worker_internal.h"

enum { WAIT_MAX_MS = 10000, OWN_SHARD_MS = 5000 };

/* Events on their way to the shards. They belong to the thread of their request, which waits for `ended`. */
struct click {
    struct visit_event *events;
    size_t n;
    pr_mono deadline, own_shard_until;
    struct pr_list link;
    struct worker *worker;
    struct telling *telling;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool ended, committed;
};

/* ---- on the worker's thread ---- */

static void end_click(void *data, enum ing_spool_status status)
{
    struct click *k = data;
    struct worker *w = k->worker;
    ing_telling_free(k->telling);
    pr_list_remove(&k->link);
    pthread_mutex_lock(&k->lock);
    k->ended = true;
    k->committed = status == ING_SPOOL_OK;
    pthread_cond_signal(&k->changed);
    pthread_mutex_unlock(&k->lock);
    w->released(w);
}

static void tell(struct click *k)
{
    bool added = true;
    ing_telling_free(k->telling);
    k->telling = ing_telling_new(k->worker->spool, end_click, k);
    for (const struct visit_event *e = k->events; added && e < k->events + k->n; e++) {
        ing_telling_name(k->telling, e->name);
        added = e->heard.kind == MAIL_EVENT_UNSUBSCRIBED ? ing_telling_add_listed(k->telling, e->shard, &e->heard)
                                                         : ing_telling_add(k->telling, e->shard, &e->heard);
    }
    if (!added)
        end_click(k, ING_SPOOL_UNAVAILABLE);
}

static void click_begin(struct worker *w, void *data)
{
    struct click *k = data;
    k->worker = w;
    pr_list_init(&k->link);
    pr_list_push_back(&w->clicks, &k->link);
    k->own_shard_until = pr_mono_add(pr_clock_now().mono, OWN_SHARD_MS);
    if (w->draining)
        end_click(k, ING_SPOOL_UNAVAILABLE);
    else
        tell(k);
}

/* If the shard of a message does not answer, shard 0 logs the event instead, without the message. */
static void avoid_silent_shards(struct click *k)
{
    bool any = false;
    for (struct visit_event *e = k->events; e < k->events + k->n; e++) {
        if (e->shard == 0 || !ing_telling_waits_for(k->telling, e->shard))
            continue;
        e->heard.msg_id = e->heard.group = e->heard.index = e->shard = 0;
        e->heard.look_up = false;
        e->name = e->name == 0 ? 0 : pr_hash_u64(e->name);
        any = true;
    }
    if (any)
        tell(k);
}

void ing_clicks_expire(struct worker *w, bool all)
{
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, &w->clicks) {
        struct click *k = pr_list_entry(it, struct click, link);
        if (all || pr_clock_now().mono.ms >= k->deadline.ms)
            end_click(k, ING_SPOOL_UNKNOWN);
        else if (pr_clock_now().mono.ms >= k->own_shard_until.ms)
            avoid_silent_shards(k);
    }
}

/* ---- on the thread of the request ---- */

bool ing_visit_commit(const struct visit *v, struct visit_event *events, size_t n)
{
    uint64_t wait_ms = PR_MIN(v->config->ingress.commit_timeout_ms, (uint64_t)WAIT_MAX_MS);
    struct click k = {events, n, .deadline = pr_mono_add(pr_clock_now().mono, wait_ms), .committed = n == 0};
    pthread_mutex_init(&k.lock, NULL);
    pthread_cond_init(&k.changed, NULL);
    if (n > 0 && ing_worker_call(v->worker, click_begin, &k)) {
        pthread_mutex_lock(&k.lock);
        while (!k.ended)
            pthread_cond_wait(&k.changed, &k.lock);
        pthread_mutex_unlock(&k.lock);
    }
    pthread_cond_destroy(&k.changed);
    pthread_mutex_destroy(&k.lock);
    return k.committed;
}
