#include "common/link/idle.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/link/customers_lane.h"

enum { ASK_ROLE_MS = 1000 };

/* What lane 0 has last heard of a node, on the direct link. */
struct node_news {
    uint64_t boot_id;
    unsigned ups;
    pr_mono heard;
    struct wire_customers_state customers;
};

struct first_lane {
    pthread_mutex_t lock;
    struct node_news of[PR_LINKS_MAX];
};

static void first_lane_free(void *data)
{
    struct first_lane *f = data;
    (void)pthread_mutex_destroy(&f->lock);
    pr_free(f);
}

void pr_link_idle_prepare(struct pr_bus_ctx *ctx)
{
    struct first_lane *f = pr_new(struct first_lane);
    (void)pthread_mutex_init(&f->lock, NULL);
    pr_bus_ctx_attach(ctx, f, first_lane_free);
}

void pr_link_idle_heard(const struct pr_link *l, const struct wire_hello_ok *h, pr_mono now)
{
    struct first_lane *f = pr_bus_ctx_attached(l->set->ctx);
    if (f == NULL || l->set->lane != 0 || l->detour.taken)
        return;
    (void)pthread_mutex_lock(&f->lock);
    f->of[l->node] = (struct node_news){l->boot_id, l->ups, now, h->customers};
    (void)pthread_mutex_unlock(&f->lock);
}

/* False: there is none, or it is old. Lanes mostly number the nodes alike. */
static bool news_of(const struct pr_link *l, pr_mono now, struct node_news *ret)
{
    struct first_lane *f = pr_bus_ctx_attached(l->set->ctx);
    *ret = (struct node_news){0};
    if (f == NULL)
        return false;
    (void)pthread_mutex_lock(&f->lock);
    for (uint32_t i = 0; i < PR_LINKS_MAX && ret->boot_id == 0; i++)
        if (f->of[(l->node + i) % PR_LINKS_MAX].boot_id == l->boot_id)
            *ret = f->of[(l->node + i) % PR_LINKS_MAX];
    (void)pthread_mutex_unlock(&f->lock);
    return ret->boot_id != 0 && pr_mono_since(now, ret->heard) < WIRE_DETOUR_QUIET_MS;
}

/* False: it does not speak for this link. After a new session of lane 0, the node may have dropped the other lanes. */
static bool borrow_news(struct pr_link *l, pr_mono now)
{
    struct node_news n;
    if (!news_of(l, now, &n) || n.ups != l->idle.first_ups)
        return false;
    if (n.heard.ms > l->heard.ms) {
        l->heard = n.heard;
        pr_wire_detour_heard(&l->detour, n.heard);
        pr_customers_state(l->set->customers, l, &n.customers, n.heard);
    }
    l->last_beat = now;
    return true;
}

static void end(struct pr_link *l, pr_mono now)
{
    l->idle.is = false;
    l->idle.used = l->next_heartbeat = l->next_bulk_hello = now;
}

void pr_link_idle_used(struct pr_link *l, pr_mono now)
{
    l->idle.used = now;
    if (!l->idle.is)
        return;
    (void)borrow_news(l, now);
    end(l, now);
}

static bool role_agrees(struct pr_link *l, pr_mono now)
{
    const struct pr_links *s = l->set;
    l->idle.asked = now;
    return s->role->may_idle == NULL || s->role->may_idle(s->data, l, now);
}

bool pr_link_idle_begins(struct pr_link *l, pr_mono now)
{
    struct node_news n;
    bool plain = l->up && l->bulk_up && !l->broken && !l->detour.taken && !l->detour.scouting;
    if (l->set->lane == 0 || l->set->n < 2 || !plain || pr_mono_since(now, l->idle.used) < WIRE_IDLE_AFTER_MS ||
        !news_of(l, now, &n) || !role_agrees(l, now))
        return false;
    l->idle.is = true;
    l->idle.first_ups = n.ups;
    l->next_heartbeat = l->next_bulk_hello = PR_MONO_NEVER;
    return true;
}

bool pr_link_idle_lasts(struct pr_link *l, pr_mono now)
{
    if (!l->idle.is)
        return false;
    bool asks = pr_mono_since(now, l->idle.asked) >= ASK_ROLE_MS;
    if (!l->up || l->broken || now.ms >= l->next_bulk_hello.ms || !borrow_news(l, now) ||
        (asks && !role_agrees(l, now)))
        end(l, now);
    return l->idle.is;
}
