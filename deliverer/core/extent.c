#include "deliverer/core/extent.h"

#include "common/base/alloc.h"

enum { SUSPECT_FROM = 3 /* deferrals */, GROUPS = DLV_EXTENT_KEPT / SUSPECT_FROM, BURST = 3, SHARED_MS = 3600 * 1000 };

struct dlv_group {
    enum dlv_trait trait; /* DLV_TRAIT_RECIPIENT: unused */
    uint16_t hash;
    struct mail_throttle throttle;
    uint64_t next_us, promised_us; /* turns */
};

static void add(struct dlv_recent *r, const struct dlv_traits *m)
{
    r->mail[r->next] = *m;
    r->next = (uint8_t)((r->next + 1) % DLV_EXTENT_KEPT);
    if (r->n < DLV_EXTENT_KEPT)
        r->n++;
}

static unsigned count(const struct dlv_recent *r, const struct dlv_traits *m, enum dlv_trait t)
{
    unsigned n = 0;
    for (unsigned i = 0; i < r->n; i++)
        n += r->mail[i].of[t] == m->of[t];
    return n;
}

static bool is_suspect(const struct dlv_extent *x, const struct dlv_traits *m, enum dlv_trait t)
{
    unsigned n = count(&x->deferred, m, t);
    return n >= SUSPECT_FROM && 2 * n * x->passed.n >= count(&x->passed, m, t) * x->deferred.n;
}

/* A quarter of what passes is not suspect, and that mail gets less than a third of its share of the deferrals. */
static bool explains(const struct dlv_extent *x, enum dlv_trait t)
{
    unsigned passed = 0, deferred = 0;
    for (unsigned i = 0; i < DLV_EXTENT_KEPT; i++) {
        passed += i < x->passed.n && !is_suspect(x, &x->passed.mail[i], t);
        deferred += i < x->deferred.n && !is_suspect(x, &x->deferred.mail[i], t);
    }
    return 4 * passed >= x->passed.n && (3 * deferred + 2) * x->passed.n < passed * x->deferred.n;
}

static struct dlv_group *group_of(const struct dlv_extent *x, const struct dlv_traits *m)
{
    for (struct dlv_group *g = x->groups; g != NULL && g < x->groups + GROUPS; g++)
        if (g->trait != DLV_TRAIT_RECIPIENT && g->hash == m->of[g->trait])
            return g;
    return NULL;
}

static struct dlv_group *group_new(struct dlv_extent *x, const struct dlv_traits *m, enum dlv_trait t, pr_mono now)
{
    if (x->groups == NULL)
        x->groups = pr_calloc(GROUPS, sizeof *x->groups);
    struct dlv_group *oldest = x->groups;
    for (struct dlv_group *g = x->groups; g < x->groups + GROUPS; g++)
        oldest = g->throttle.deferred_at < oldest->throttle.deferred_at ? g : oldest;
    *oldest = (struct dlv_group){.trait = t,
                                 .hash = m->of[t],
                                 .throttle = {.credible = count(&x->passed, m, t) > 0, .sampled_at = (int64_t)now.ms}};
    return oldest;
}

bool dlv_extent_deferred(struct dlv_extent *x, const struct dlv_traits *m, const struct mail_pushback *p, pr_mono now)
{
    if (count(&x->deferred, m, DLV_TRAIT_RECIPIENT) > 0)
        return false;
    add(&x->deferred, m);
    struct dlv_group *g = group_of(x, m);
    enum dlv_trait t = DLV_TRAIT_DOMAIN;
    for (; t < DLV_TRAIT_NR && !(is_suspect(x, m, t) && explains(x, t)); t++)
        if (is_suspect(x, m, t) && 3 * count(&x->deferred, m, t) <= 2U * x->deferred.n)
            x->shared_until[t] = pr_mono_add(now, SHARED_MS);
    if (t == DLV_TRAIT_NR && (g == NULL || g->throttle.state == THROTTLE_OPEN))
        return true;
    pr_throttle_step(&(g != NULL ? g : group_new(x, m, t, now))->throttle, 0, p, (int64_t)now.ms);
    return false;
}

bool dlv_extent_passed(struct dlv_extent *x, const struct dlv_traits *m, uint32_t message_ms, bool paced, pr_mono now)
{
    struct dlv_group *g = group_of(x, m);
    add(&x->passed, m);
    if (g != NULL)
        pr_throttle_step(&g->throttle, 1, &(struct mail_pushback){.message_ms = message_ms}, (int64_t)now.ms);
    for (enum dlv_trait t = DLV_TRAIT_DOMAIN; paced && x->deferred.n > SUSPECT_FROM && t < DLV_TRAIT_NR; t++)
        if (now.ms >= x->shared_until[t].ms && count(&x->deferred, m, t) < 2 && explains(x, t))
            return true;
    return false;
}

bool dlv_extent_is_usual(const struct dlv_extent *x, const struct dlv_traits *m)
{
    return x->passed.n == 0 ||
           (count(&x->passed, m, DLV_TRAIT_DOMAIN) > 0 && count(&x->passed, m, DLV_TRAIT_SENDER) > 0);
}

uint64_t dlv_extent_wait_ms(struct dlv_extent *x, const struct dlv_traits *m, pr_mono now, enum dlv_trait *ret_trait)
{
    struct dlv_group *g = group_of(x, m);
    uint32_t per_hour = g == NULL ? 0 : pr_throttle_per_hour(&g->throttle, (int64_t)now.ms);
    if (per_hour == 0)
        return 0;
    uint64_t gap_us = UINT64_C(3600000000) / per_hour, now_us = now.ms * 1000;
    /* Messages do not come back exactly at their turns. */
    if (g->next_us <= now_us + (g->throttle.state == THROTTLE_PACED ? BURST * gap_us : 0)) {
        g->next_us = PR_MAX(g->next_us, now_us) + gap_us;
        return 0;
    }
    g->promised_us = PR_MAX(g->promised_us + gap_us, g->next_us);
    if (g->promised_us > now_us + UINT64_C(1000) * THROTTLE_PAUSE_MAX_MS) /* the rate may have risen by then */
        g->promised_us = g->next_us;
    *ret_trait = g->trait;
    return (g->promised_us - now_us) / 1000 + 1;
}
