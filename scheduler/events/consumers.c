#include "scheduler/events/consumers.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "scheduler/events/consumer.h"
#include "scheduler/events/shard_position.h"

enum { STOP_MS = 2000 };

struct consumer_list {
    struct consumer **items;
    size_t n;
};

struct consumers {
    struct event_node node;
    pthread_mutex_t lock; /* the main loop changes `active` only with it */
    struct consumer_list active, dismissed;
};

static void list_add(struct consumer_list *l, struct consumer *k)
{
    l->items = pr_realloc(l->items, (l->n + 1) * sizeof *l->items);
    l->items[l->n++] = k;
}

static struct consumer *list_find(const struct consumer_list *l, const char *name)
{
    for (size_t i = 0; i < l->n; i++)
        if (strcmp(sched_consumer_name(l->items[i]), name) == 0)
            return l->items[i];
    return NULL;
}

/* ---- the main loop ---- */

static void replace(struct consumers *c, struct consumer_list fresh, bool stopping)
{
    pthread_mutex_lock(&c->lock);
    struct consumer_list old = c->active;
    c->active = fresh;
    pthread_mutex_unlock(&c->lock);
    for (size_t i = 0; i < old.n; i++) {
        struct consumer *k = old.items[i], *next = list_find(&fresh, sched_consumer_name(k));
        if (next == k)
            continue;
        sched_consumer_dismiss(k, !stopping && (next == NULL || !sched_consumer_same_target(k, next)));
        list_add(&c->dismissed, k);
    }
    pr_free(old.items);
}

static void reap(struct consumers *c, pr_mono until)
{
    size_t left = 0;
    for (size_t i = 0; i < c->dismissed.n; i++)
        if (sched_follower_join(sched_consumer_follower(c->dismissed.items[i]), until))
            sched_consumer_unref(c->dismissed.items[i]);
        else
            c->dismissed.items[left++] = c->dismissed.items[i];
    c->dismissed.n = left;
}

struct consumers *sched_consumers_start(struct event_node node, struct pr_config *config)
{
    struct consumers *c = pr_new(struct consumers);
    c->node = node;
    (void)pthread_mutex_init(&c->lock, NULL);
    sched_consumers_configure(c, config);
    return c;
}

void sched_consumers_configure(struct consumers *c, struct pr_config *config)
{
    if (c == NULL)
        return;
    struct consumer_list fresh = {.n = 0};
    for (size_t i = 0; i < config->events.n_consumers; i++) {
        const struct pr_conf_consumer *conf = &config->events.consumers[i];
        if (conf->name == NULL || list_find(&fresh, conf->name) != NULL)
            continue; /* the load has reported it */
        struct consumer *k = list_find(&c->active, conf->name);
        if (k == NULL || !sched_consumer_keep(k, config, conf))
            k = sched_consumer_start(&(struct consumer_options){c->node, config, conf, k});
        list_add(&fresh, k);
    }
    replace(c, fresh, false);
    reap(c, (pr_mono){0});
}

void sched_consumers_stop(struct consumers *c)
{
    if (c == NULL)
        return;
    replace(c, (struct consumer_list){.n = 0}, true);
    reap(c, pr_mono_add(pr_clock_now().mono, STOP_MS));
    for (size_t i = 0; i < c->dismissed.n; i++) {
        pr_warn(c->node.log, "consumer_abandoned", PR_S("consumer", sched_consumer_name(c->dismissed.items[i])),
                PR_S("hint", "it hangs; its last batch is repeated after the start"));
        sched_follower_abandon(sched_consumer_follower(c->dismissed.items[i]));
    }
    pr_free(c->dismissed.items);
    (void)pthread_mutex_destroy(&c->lock);
    pr_free(c);
}

/* ---- other threads ---- */

static bool sends(const struct consumers *c, const struct consumer_status *s, uint32_t shard)
{
    return sched_replicas_leads(c->node.shards, s->by_shard ? shard : s->home);
}

static void locate(const struct consumers *c, struct consumer_status *s)
{
    struct consumer_order order;
    unsigned ticket = sched_replicas_enter(c->node.shards);
    s->home = sched_position_home(s->name, c->node.shards->homes);
    s->by_shard = sched_consumer_by_shard(&c->node, s->name, &order);
    REPLICAS_EACH(i, c->node.shards)
        s->here = s->here || sends(c, s, i);
    sched_replicas_leave(c->node.shards, ticket);
}

struct consumer_place sched_consumers_backlog(struct consumers *c, const struct consumer_status *s)
{
    struct consumer_place sum = {0};
    unsigned ticket = sched_replicas_enter(c->node.shards);
    REPLICAS_EACH(i, c->node.shards)
        if (sends(c, s, i))
            sched_consumer_place_add(&sum, sched_consumer_place(&c->node, s->name, i));
    sched_replicas_leave(c->node.shards, ticket);
    return sum;
}

void sched_consumers_each(struct consumers *c, void (*fn)(void *data, const struct consumer_status *s), void *data)
{
    struct consumer_list l = {.n = 0};
    if (c == NULL)
        return;
    pthread_mutex_lock(&c->lock);
    for (size_t i = 0; i < c->active.n; i++)
        list_add(&l, sched_consumer_ref(c->active.items[i]));
    pthread_mutex_unlock(&c->lock);
    for (size_t i = 0; i < l.n; i++) {
        struct consumer_status s;
        sched_consumer_status(l.items[i], &s);
        locate(c, &s);
        fn(data, &s);
        sched_consumer_unref(l.items[i]);
    }
    pr_free(l.items);
}

int sched_consumers_move(struct consumers *c, const char *name, const struct event_position *to)
{
    if (c == NULL)
        return PR_ENOTFOUND;
    pthread_mutex_lock(&c->lock);
    struct consumer *k = list_find(&c->active, name);
    if (k != NULL)
        (void)sched_consumer_ref(k);
    pthread_mutex_unlock(&c->lock);
    int rc = k == NULL ? PR_ENOTFOUND : to == NULL ? 0 : sched_consumer_move(k, to);
    sched_consumer_unref(k);
    return rc;
}
