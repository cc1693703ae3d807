#include "common/base/shares/fair_queue.h"

#include "common/base/shares/fair.h"

enum { ROUND = 4 }; /* one of so many turns goes to a claim that was overtaken, so that none starves */

struct pr_fair_count {
    struct claimant *of;
    size_t n;
};

struct claimant {
    struct pr_fair_count waiting, held;
    struct pr_list ahead, claims; /* that wait */
    unsigned turns;
};

void pr_fair_queue_init(struct pr_fair_queue *q)
{
    *q = (struct pr_fair_queue){.waiting = 0};
    pr_lru_init(&q->tenants, 0, NULL);
}

void pr_fair_queue_fini(struct pr_fair_queue *q) { pr_lru_clear(&q->tenants); }

bool pr_fair_claim_waits(const struct pr_fair_claim *c) { return c->in != NULL && c->in == &c->in->of->waiting; }

struct pr_slice pr_fair_claim_tenant(const struct pr_fair_claim *c) { return pr_lru_key(c->in->of); }

void pr_fair_queue_leave(struct pr_fair_queue *q, struct pr_fair_claim *c)
{
    if (c->in == NULL)
        return;
    struct claimant *t = c->in->of;
    *(pr_fair_claim_waits(c) ? &q->waiting : &q->held) -= 1;
    c->in->n--;
    c->in = NULL;
    pr_list_remove(&c->link);
    if (t->waiting.n + t->held.n == 0)
        pr_lru_remove(&q->tenants, t);
    else if (t->waiting.n == 0)
        pr_lru_pin(t);
}

void pr_fair_queue_wait(struct pr_fair_queue *q, struct pr_fair_claim *c, struct pr_slice tenant)
{
    struct claimant *t = pr_lru_peek(&q->tenants, tenant);
    if (t == NULL) {
        t = pr_lru_add(&q->tenants, tenant, sizeof *t);
        t->waiting.of = t->held.of = t;
        pr_list_init(&t->ahead);
        pr_list_init(&t->claims);
    }
    if (c->in == &t->waiting)
        return;
    if (t->waiting.n++ == 0)
        pr_lru_touch(&q->tenants, t);
    q->waiting++;
    pr_fair_queue_leave(q, c);
    c->in = &t->waiting;
    pr_list_push_back(&t->claims, &c->link);
}

void pr_fair_claim_overtake(struct pr_fair_claim *c)
{
    pr_list_remove(&c->link);
    pr_list_push_back(&c->in->of->ahead, &c->link);
}

void pr_fair_queue_hold(struct pr_fair_queue *q, struct pr_fair_claim *c)
{
    struct claimant *t = c->in->of;
    t->held.n++;
    t->turns++;
    q->held++;
    pr_lru_touch(&q->tenants, t);
    pr_fair_queue_leave(q, c);
    c->in = &t->held;
}

size_t pr_fair_queue_held(const struct pr_fair_queue *q, struct pr_slice tenant)
{
    const struct claimant *t = pr_lru_peek(&q->tenants, tenant);
    return t == NULL ? 0 : t->held.n;
}

size_t pr_fair_queue_waiting(const struct pr_fair_queue *q, struct pr_slice tenant)
{
    const struct claimant *t = pr_lru_peek(&q->tenants, tenant);
    return t == NULL ? 0 : t->waiting.n;
}

size_t pr_fair_queue_limit(const struct pr_fair_queue *q, size_t places, bool shared)
{
    if (q->held >= places)
        return 0;
    return shared ? (size_t)pr_fair_limit(places - q->held - 1, places) : places;
}

static struct pr_fair_claim *next_of(const struct claimant *t)
{
    bool in_order = pr_list_empty(&t->ahead) || (t->turns % ROUND == 0 && !pr_list_empty(&t->claims));
    return pr_list_entry(in_order ? t->claims.next : t->ahead.next, struct pr_fair_claim, link);
}

struct pr_fair_claim *pr_fair_queue_next(const struct pr_fair_queue *q, size_t limit)
{
    for (struct claimant *t = NULL; limit > 0 && (t = pr_lru_newer(&q->tenants, t)) != NULL;)
        if (t->held.n < limit)
            return next_of(t);
    return NULL;
}

struct pr_slice pr_fair_queue_over(const struct pr_fair_queue *q, size_t limit)
{
    const struct claimant *largest = NULL;
    for (const struct claimant *t = NULL; (t = pr_lru_newer(&q->tenants, t)) != NULL;)
        if (t->held.n >= limit && t->held.n > (largest == NULL ? 0 : largest->held.n))
            largest = t;
    return largest == NULL ? PR_SLICE_LIT("") : pr_lru_key(largest);
}
