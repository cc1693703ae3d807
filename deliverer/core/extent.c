#include "deliverer/core/extent.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/map.h"

enum { SUSPECT_FROM = 3 /* deferrals */, BURST_US = 2000 * 1000, SHARED_MS = 3600 * 1000 };

struct dlv_groups {
    struct dlv_group {
        struct gate_group news;
        uint64_t next_us, promised_us; /* turns */
    } all[GATE_GROUPS_MAX + 1];        /* as the gate has listed them, and one that it does not know yet */
    struct gate_group told[GATE_GROUPS_MAX + 1];
};

static uint16_t hash(const struct dlv_traits *m, enum dlv_trait t) { return (uint16_t)pr_hash(m->of[t], 0); }

static void add(struct dlv_recent *r, const struct dlv_traits *m)
{
    for (enum dlv_trait t = 0; t < DLV_TRAIT_NR; t++)
        r->mail[r->next][t] = hash(m, t);
    r->next = (uint8_t)((r->next + 1) % DLV_EXTENT_KEPT);
    if (r->n < DLV_EXTENT_KEPT)
        r->n++;
}

static unsigned count(const struct dlv_recent *r, uint16_t value, enum dlv_trait t)
{
    unsigned n = 0;
    for (unsigned i = 0; i < r->n; i++)
        n += r->mail[i][t] == value;
    return n;
}

static bool is_suspect(const struct dlv_extent *x, uint16_t value, enum dlv_trait t)
{
    unsigned n = count(&x->deferred, value, t);
    return n >= SUSPECT_FROM && 2 * n * x->passed.n >= count(&x->passed, value, t) * x->deferred.n;
}

/* A sixth of what passes is not suspect, and that mail gets less than a third of its share of the deferrals. */
static bool explains(const struct dlv_extent *x, enum dlv_trait t)
{
    unsigned passed = 0, deferred = 0;
    for (unsigned i = 0; i < DLV_EXTENT_KEPT; i++) {
        passed += i < x->passed.n && !is_suspect(x, x->passed.mail[i][t], t);
        deferred += i < x->deferred.n && !is_suspect(x, x->deferred.mail[i][t], t);
    }
    return 6 * passed >= x->passed.n && (3 * deferred + 2) * x->passed.n < passed * x->deferred.n;
}

static struct dlv_group *put_group(struct dlv_extent *x, size_t i, const char *name)
{
    if (x->groups == NULL)
        x->groups = pr_new(struct dlv_groups);
    struct dlv_group *g = &x->groups->all[i];
    if (strcmp(g->news.name, name) != 0)
        *g = (struct dlv_group){0};
    memcpy(g->news.name, name, strlen(name));
    return g;
}

static struct dlv_group *group_of(struct dlv_extent *x, const struct dlv_traits *m, enum dlv_trait t, bool adds)
{
    static const char *const words[DLV_TRAIT_NR] = {"", "domain", "sender", "tenant"};
    char name[GATE_GROUP_NAME_SIZE];
    if (x->groups == NULL && !adds)
        return NULL;
    (void)snprintf(name, sizeof name, "%s %.*s", words[t], PR_SLICE_ARG(m->of[t]));
    for (size_t i = 0; x->groups != NULL && i < GATE_GROUPS_MAX; i++)
        if (strcmp(x->groups->all[i].news.name, name) == 0)
            return &x->groups->all[i];
    return adds ? put_group(x, GATE_GROUPS_MAX, name) : NULL;
}

static struct dlv_group *slowed_group(struct dlv_extent *x, const struct dlv_traits *m)
{
    for (enum dlv_trait t = DLV_TRAIT_DOMAIN; t < DLV_TRAIT_NR; t++) {
        struct dlv_group *g = group_of(x, m, t, false);
        if (g != NULL && g->news.per_hour != 0)
            return g;
    }
    return NULL;
}

bool dlv_extent_deferred(struct dlv_extent *x, const struct dlv_traits *m, bool volume, pr_mono now)
{
    if (count(&x->deferred, hash(m, DLV_TRAIT_RECIPIENT), DLV_TRAIT_RECIPIENT) > 0)
        return false;
    add(&x->deferred, m);
    enum dlv_trait t = DLV_TRAIT_DOMAIN;
    for (; t < DLV_TRAIT_NR && !(is_suspect(x, hash(m, t), t) && explains(x, t)); t++)
        if (is_suspect(x, hash(m, t), t) && 3 * count(&x->deferred, hash(m, t), t) <= 2U * x->deferred.n)
            x->shared_until[t] = pr_mono_add(now, SHARED_MS);
    struct dlv_group *g = slowed_group(x, m);
    if (g == NULL && t == DLV_TRAIT_NR)
        return true;
    g = g != NULL ? g : group_of(x, m, t, true);
    g->news.throttled += volume;
    g->news.deferred += !volume;
    return false;
}

bool dlv_extent_passed(struct dlv_extent *x, const struct dlv_traits *m, bool paced, pr_mono now)
{
    bool exempt = false;
    add(&x->passed, m);
    for (enum dlv_trait t = DLV_TRAIT_DOMAIN; t < DLV_TRAIT_NR; t++) {
        struct dlv_group *g = group_of(x, m, t, false);
        if (g != NULL)
            g->news.ok++;
        if (paced && x->deferred.n > SUSPECT_FROM && now.ms >= x->shared_until[t].ms)
            exempt = exempt || (count(&x->deferred, hash(m, t), t) < 2 && explains(x, t));
    }
    return exempt;
}

bool dlv_extent_is_usual(const struct dlv_extent *x, const struct dlv_traits *m)
{
    return x->passed.n == 0 || (count(&x->passed, hash(m, DLV_TRAIT_DOMAIN), DLV_TRAIT_DOMAIN) > 0 &&
                                count(&x->passed, hash(m, DLV_TRAIT_SENDER), DLV_TRAIT_SENDER) > 0);
}

uint64_t dlv_extent_wait_ms(struct dlv_extent *x, const struct dlv_traits *m, pr_mono now, const char **ret_group)
{
    struct dlv_group *g = slowed_group(x, m);
    if (g == NULL)
        return 0;
    uint64_t gap_us = UINT64_C(3600000000) / g->news.per_hour, now_us = now.ms * 1000;
    g->next_us = PR_MIN(g->next_us, now_us + BURST_US + gap_us); /* the rate may have risen */
    if (g->next_us <= now_us + BURST_US) {                       /* messages do not come back exactly at their turns */
        g->next_us = PR_MAX(g->next_us, now_us) + gap_us;
        return 0;
    }
    g->promised_us = PR_MAX(g->promised_us + gap_us, g->next_us);
    if (g->promised_us > now_us + UINT64_C(1000) * THROTTLE_PAUSE_MAX_MS)
        g->promised_us = g->next_us;
    *ret_group = g->news.name;
    return (g->promised_us - now_us) / 1000 + 1;
}

struct gate_groups dlv_extent_report(struct dlv_extent *x)
{
    struct gate_groups out = {x->groups == NULL ? NULL : x->groups->told, 0};
    for (size_t i = 0; x->groups != NULL && i <= GATE_GROUPS_MAX; i++) {
        struct gate_group *news = &x->groups->all[i].news;
        if (news->ok + news->throttled + news->deferred > 0)
            out.items[out.n++] = *news;
        news->ok = news->throttled = news->deferred = 0;
    }
    return out;
}

void dlv_extent_granted(struct dlv_extent *x, struct gate_groups rates)
{
    for (size_t i = 0; i < rates.n; i++)
        put_group(x, i, rates.items[i].name)->news.per_hour = rates.items[i].per_hour;
    for (size_t i = rates.n; x->groups != NULL && i < GATE_GROUPS_MAX; i++)
        x->groups->all[i] = (struct dlv_group){0};
}
