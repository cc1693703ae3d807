#include "deliverer/core/charges.h"

#include "common/base/alloc.h"
#include "common/base/list.h"
#include "common/base/map.h"

enum { BURST_MS = 60000 };
#define SINGLE (BLAME_BIT(BLAME_RECIPIENT) | BLAME_BIT(BLAME_MESSAGE))

struct place {
    struct pr_list link;
    uint64_t key;
    struct blame failures, refusals;
    pr_mono backed_off;
};

struct dlv_charges {
    struct pr_map places;
    struct pr_list by_age;
};

struct dlv_charges *dlv_charges_new(void)
{
    struct dlv_charges *c = pr_new(struct dlv_charges);
    pr_list_init(&c->by_age);
    return c;
}

static void forget_oldest(struct dlv_charges *c)
{
    struct place *p = pr_list_entry(pr_list_pop_front(&c->by_age), struct place, link);
    (void)pr_map_del(&c->places, p->key);
    pr_blame_fini(&p->failures);
    pr_blame_fini(&p->refusals);
    pr_free(p);
}

void dlv_charges_free(struct dlv_charges *c)
{
    while (!pr_list_empty(&c->by_age))
        forget_oldest(c);
    pr_map_fini(&c->places);
    pr_free(c);
}

uint64_t dlv_charges_place(struct pr_slice destination, struct pr_slice source)
{
    return pr_hash(destination, pr_hash(source, 1));
}

bool dlv_charges_knows(const struct dlv_charges *c, uint64_t place) { return pr_map_get(&c->places, place) != NULL; }

static struct place *open_place(struct dlv_charges *c, uint64_t key)
{
    struct place *p = pr_map_get(&c->places, key);
    if (p == NULL) {
        if (pr_map_count(&c->places) == DLV_CHARGES_PLACES_MAX)
            forget_oldest(c);
        p = pr_new(struct place);
        p->key = key;
        pr_list_init(&p->link);
        (void)pr_map_put(&c->places, key, p);
    }
    pr_list_remove(&p->link);
    pr_list_push_back(&c->by_age, &p->link);
    return p;
}

void dlv_charges_answered(struct dlv_charges *c, uint64_t place, const struct blame_mail *m, bool delivered,
                          pr_mono started, pr_mono now)
{
    struct place *p = pr_map_get(&c->places, place);
    if (p == NULL)
        return;
    pr_blame_success(&p->failures, m, now);
    /* Mail that was on its way when a block began says nothing against the block. */
    if (delivered && started.ms > p->backed_off.ms)
        pr_blame_success(&p->refusals, m, now);
}

enum blame_trait dlv_charges_failed(struct dlv_charges *c, uint64_t place, const struct blame_mail *m, pr_mono now)
{
    const struct blame_question q = {0, BLAME_ALL, BLAME_ALL, DLV_CHARGES_INDEPENDENT, BURST_MS};
    return pr_blame_failure(&open_place(c, place)->failures, m, &q, now);
}

enum blame_trait dlv_charges_refused(struct dlv_charges *c, uint64_t place, const struct blame_mail *m,
                                     const struct dlv_claim *claim, pr_mono now)
{
    struct place *p = open_place(c, place);
    bool by_domain = claim->wide && claim->domains > 1;
    const struct blame_question q = {.complaint = claim->complaint,
                                     .apart = by_domain ? BLAME_BIT(BLAME_DOMAIN) : SINGLE,
                                     .suspects = by_domain     ? BLAME_ALL & ~BLAME_BIT(BLAME_CONTENT)
                                                 : claim->wide ? BLAME_ALL
                                                               : SINGLE,
                                     .threshold = by_domain ? claim->domains : 1,
                                     .burst_ms = PR_MIN(claim->for_ms / 2, (uint64_t)BURST_MS)};
    bool enough = pr_blame_others(&p->refusals, m, claim->complaint, claim->for_ms, now) + 1 >= claim->threshold;
    enum blame_trait charged = pr_blame_failure(&p->refusals, m, &q, now);
    if (!enough)
        return BLAME_MESSAGE;
    if (charged == BLAME_PLACE && claim->wide && claim->stops) {
        p->backed_off = now;
        pr_blame_backs_off(&p->refusals, pr_mono_add(now, claim->for_ms));
    }
    return charged;
}

struct blame_pause dlv_charges_pause(struct dlv_charges *c, uint64_t place, const struct blame_mail *m, bool goes,
                                     pr_mono now)
{
    struct place *p = pr_map_get(&c->places, place);
    struct blame_pause pause = {p == NULL ? 0 : pr_blame_give_way(&p->refusals, m, now), BLAME_PLACE};
    return p == NULL || pause.ms > 0 ? pause : pr_blame_pause(&p->failures, m, goes, now);
}
