#include "deliverer/core/charges.h"

#include "common/base/alloc.h"
#include "common/base/lru.h"

enum { BURST_MS = 60000 };
#define SINGLE (BLAME_BIT(BLAME_RECIPIENT) | BLAME_BIT(BLAME_MESSAGE))

struct place {
    struct blame failures, refusals;
    pr_mono backed_off;
};

struct dlv_charges {
    struct pr_lru places;
};

static void release(void *entry)
{
    struct place *p = entry;
    pr_blame_fini(&p->failures);
    pr_blame_fini(&p->refusals);
}

struct dlv_charges *dlv_charges_new(void)
{
    struct dlv_charges *c = pr_new(struct dlv_charges);
    pr_lru_init(&c->places, 0, release);
    return c;
}

void dlv_charges_free(struct dlv_charges *c)
{
    pr_lru_clear(&c->places);
    pr_free(c);
}

uint64_t dlv_charges_place(struct pr_slice destination, struct pr_slice source)
{
    return pr_hash(destination, pr_hash(source, 1));
}

bool dlv_charges_knows(const struct dlv_charges *c, uint64_t place)
{
    return pr_lru_peek(&c->places, pr_slice(&place, sizeof place)) != NULL;
}

static struct place *open_place(struct dlv_charges *c, uint64_t key)
{
    struct place *p = pr_lru_get(&c->places, pr_slice(&key, sizeof key));
    if (p == NULL)
        p = pr_lru_add(&c->places, pr_slice(&key, sizeof key), sizeof *p);
    pr_lru_trim(&c->places, DLV_CHARGES_PLACES_MAX, NULL);
    return p;
}

void dlv_charges_answered(struct dlv_charges *c, uint64_t place, const struct blame_mail *m, bool delivered,
                          pr_mono started, pr_mono now)
{
    struct place *p = pr_lru_peek(&c->places, pr_slice(&place, sizeof place));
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

bool dlv_charges_suspects(const struct dlv_charges *c, uint64_t place, const struct blame_mail *m)
{
    const struct place *p = pr_lru_peek(&c->places, pr_slice(&place, sizeof place));
    return p != NULL && pr_blame_is_suspect(&p->failures, m);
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
    struct place *p = pr_lru_peek(&c->places, pr_slice(&place, sizeof place));
    struct blame_pause pause = {p == NULL ? 0 : pr_blame_give_way(&p->refusals, m, now), BLAME_PLACE};
    return p == NULL || pause.ms > 0 ? pause : pr_blame_pause(&p->failures, m, goes, now);
}
