#include "deliverer/core/results/group_rates.h"

#include <stdio.h>

#include "common/base/alloc.h"

enum { SUSPECT_FROM = 3 /* deferrals */, BURST_US = 2000 * 1000, SHARED_MS = 3600 * 1000 };

struct dlv_groups {
    struct dlv_group {
        struct gate_group news;
        uint64_t next_us, promised_us; /* turns */
    } all[GATE_GROUPS_MAX + 1];        /* as the gate has listed them, and one that it does not know yet */
    struct gate_group told[GATE_GROUPS_MAX + 1];
};

static const enum dlv_trait kinds[DLV_GROUP_KINDS] = {TRAIT_DOMAIN, TRAIT_SENDER_DOMAIN, TRAIT_TENANT};

struct sample {
    struct dlv_entries passed, deferred;
};

static struct sample sample_of(struct dlv_group_rates *x, const struct dlv_record *r, pr_mono now)
{
    x->since = x->since.ms == 0 ? now : x->since;
    return (struct sample){dlv_record_recent(r, ENTRY_DELIVERED, pr_mono_since(now, x->since), now),
                           dlv_record_recent(r, ENTRY_THROTTLED, pr_mono_since(now, x->since), now)};
}

static bool is_suspect(const struct sample *s, const struct dlv_traits *m, enum dlv_trait t)
{
    unsigned n = dlv_entries_sharing(s->deferred, m, t);
    return n >= SUSPECT_FROM && 2 * n * s->passed.n >= dlv_entries_sharing(s->passed, m, t) * s->deferred.n;
}

/* A sixth of what passes is not suspect, and that mail gets less than a third of its share of the deferrals. */
static bool explains(const struct sample *s, enum dlv_trait t)
{
    unsigned passed = 0, deferred = 0;
    DLV_ENTRIES_EACH (e, s->passed)
        passed += !is_suspect(s, &e->traits, t);
    DLV_ENTRIES_EACH (e, s->deferred)
        deferred += !is_suspect(s, &e->traits, t);
    return 6 * passed >= s->passed.n && (3 * deferred + 2) * s->passed.n < passed * s->deferred.n;
}

/* Other mail has passed between the last deferrals. Otherwise it may just have ended before them. */
static bool spares_now(const struct sample *s, enum dlv_trait t)
{
    pr_mono first = s->deferred.items[s->deferred.n - SUSPECT_FROM].last;
    DLV_ENTRIES_EACH (e, s->passed)
        if (e->last.ms >= first.ms && !is_suspect(s, &e->traits, t))
            return true;
    return false;
}

static struct dlv_group *put_group(struct dlv_group_rates *x, size_t i, const char *name)
{
    if (x->groups == NULL)
        x->groups = pr_new(struct dlv_groups);
    struct dlv_group *g = &x->groups->all[i];
    if (strcmp(g->news.name, name) != 0)
        *g = (struct dlv_group){0};
    memcpy(g->news.name, name, strlen(name));
    return g;
}

static struct dlv_group *group_of(struct dlv_group_rates *x, const struct dlv_trait_names *m, size_t kind, bool adds)
{
    static const char *const words[DLV_GROUP_KINDS] = {"domain", "sender", "tenant"};
    char name[GATE_GROUP_NAME_SIZE];
    if (x->groups == NULL && !adds)
        return NULL;
    (void)snprintf(name, sizeof name, "%s %.*s", words[kind], PR_SLICE_ARG(m->of[kinds[kind]]));
    for (size_t i = 0; x->groups != NULL && i < GATE_GROUPS_MAX; i++)
        if (strcmp(x->groups->all[i].news.name, name) == 0)
            return &x->groups->all[i];
    return adds ? put_group(x, GATE_GROUPS_MAX, name) : NULL;
}

static struct dlv_group *slowed_group(struct dlv_group_rates *x, const struct dlv_trait_names *m)
{
    for (size_t kind = 0; kind < DLV_GROUP_KINDS; kind++) {
        struct dlv_group *g = group_of(x, m, kind, false);
        if (g != NULL && g->news.per_hour != 0)
            return g;
    }
    return NULL;
}

bool dlv_groups_deferred(struct dlv_group_rates *x, const struct dlv_subject *m, bool volume, pr_mono now)
{
    if (dlv_entries_sharing(sample_of(x, m->record, now).deferred, &m->traits, TRAIT_RECIPIENT) > 0)
        return false;
    (void)dlv_record_add(m->record, ENTRY_THROTTLED, &m->traits, 0, now);
    const struct sample s = sample_of(x, m->record, now);
    struct dlv_group *g = slowed_group(x, &m->names);
    for (size_t kind = 0; kind < DLV_GROUP_KINDS; kind++) {
        if (!is_suspect(&s, &m->traits, kinds[kind]))
            continue;
        if (explains(&s, kinds[kind]) && (now.ms >= x->shared_until[kind].ms || spares_now(&s, kinds[kind]))) {
            g = g != NULL ? g : group_of(x, &m->names, kind, true);
            /* The gate does not know a new group. It must hear that such mail has passed, or it suspects greylisting.
             */
            if (!volume && g == &x->groups->all[GATE_GROUPS_MAX])
                g->news.ok = dlv_entries_sharing(s.passed, &m->traits, kinds[kind]) > 0;
            break;
        }
        if (3 * dlv_entries_sharing(s.deferred, &m->traits, kinds[kind]) <= 2 * s.deferred.n)
            x->shared_until[kind] = pr_mono_add(now, SHARED_MS);
    }
    if (g == NULL)
        return true;
    g->news.throttled += volume;
    g->news.deferred += !volume;
    return false;
}

bool dlv_groups_passed(struct dlv_group_rates *x, const struct dlv_subject *m, bool paced, pr_mono now)
{
    const struct sample s = sample_of(x, m->record, now);
    bool exempt = false;
    for (size_t kind = 0; kind < DLV_GROUP_KINDS; kind++) {
        struct dlv_group *g = group_of(x, &m->names, kind, false);
        if (g != NULL)
            g->news.ok++;
        if (paced && s.deferred.n > SUSPECT_FROM && now.ms >= x->shared_until[kind].ms)
            exempt |= dlv_entries_sharing(s.deferred, &m->traits, kinds[kind]) < 2 && explains(&s, kinds[kind]);
    }
    return exempt;
}

bool dlv_groups_is_usual(struct dlv_group_rates *x, const struct dlv_subject *m, pr_mono now)
{
    const struct dlv_entries passed = sample_of(x, m->record, now).passed;
    return passed.n == 0 || (dlv_entries_sharing(passed, &m->traits, TRAIT_DOMAIN) > 0 &&
                             dlv_entries_sharing(passed, &m->traits, TRAIT_SENDER_DOMAIN) > 0);
}

uint64_t dlv_groups_wait_ms(struct dlv_group_rates *x, const struct dlv_trait_names *m, pr_mono now,
                            const char **ret_group)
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

struct gate_groups dlv_groups_report(struct dlv_group_rates *x)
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

void dlv_groups_granted(struct dlv_group_rates *x, struct gate_groups rates)
{
    for (size_t i = 0; i < rates.n; i++)
        put_group(x, i, rates.items[i].name)->news.per_hour = rates.items[i].per_hour;
    for (size_t i = rates.n; x->groups != NULL && i < GATE_GROUPS_MAX; i++)
        x->groups->all[i] = (struct dlv_group){0};
}
