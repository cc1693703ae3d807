#include "deliverer/core/results/pause.h"

#include "common/base/alloc.h"

enum {
    VARIED = 4,          /* failures with so many values of a trait do not depend on it */
    NEW_PAUSE_MS = 2000, /* the longest pause of mail for a domain, or of a sender, that has not failed yet */
};

/* The failures that one trait explains. */
struct series {
    struct dlv_entry *of[DLV_ENTRIES_MAX];
    unsigned n;
};

static uint64_t longest_pause_ms(const struct series *s, const struct dlv_traits *t, unsigned trait)
{
    unsigned values = 0;
    for (unsigned i = 0; i < s->n; i++) {
        unsigned first = 0;
        if (s->of[i]->traits.of[trait] == t->of[trait])
            return DLV_PAUSE_MAX_MS;
        while (s->of[first]->traits.of[trait] != s->of[i]->traits.of[trait])
            first++;
        values += first == i;
    }
    if (values < VARIED)
        return 0;
    return (TRAIT_BIT(trait) & TRAITS_OF_GROUPS) != 0 ? (uint64_t)NEW_PAUSE_MS : DLV_PAUSE_MAX_MS;
}

/* The pause is as long as the trouble has lasted, so it doubles. */
static uint64_t left_ms(const struct series *s, const struct dlv_traits *t, pr_mono now)
{
    const pr_mono last = s->of[s->n - 1]->last;
    uint64_t pause_ms = DLV_PAUSE_MIN_MS, begin_ms = last.ms;
    for (unsigned i = 0; i < s->n; i++) {
        pause_ms = PR_MAX(pause_ms, pr_mono_since(last, s->of[i]->first));
        begin_ms = PR_MAX(begin_ms, s->of[i]->probed.ms);
    }
    for (unsigned trait = 0; trait < TRAIT_HOST; trait++)
        pause_ms = PR_MIN(pause_ms, longest_pause_ms(s, t, trait));
    return pr_mono_since((pr_mono){begin_ms + pause_ms}, now);
}

/* Each source of each deliverer finds a bad domain by itself, and each failure may cost the others a connection. */
static bool is_enough(const struct series *s, enum dlv_trait trait)
{
    return s->n >= DLV_PAUSE_AFTER || (trait == TRAIT_DOMAIN && s->n >= DLV_DOMAIN_PAUSE_AFTER && s->of[0]->isolated);
}

static uint64_t give_way_ms(struct dlv_record *r, const struct dlv_traits *t, pr_mono now)
{
    const size_t groups_size = (TRAIT_HOST - TRAIT_DOMAIN) * sizeof t->of[0];
    if (r->resumes.ms != 0 && now.ms >= r->resumes.ms) {
        r->gives_way = pr_mono_add(now, DLV_GIVE_WAY_MS);
        r->resumes.ms = 0;
    }
    DLV_ENTRIES_EACH (e, r->of[ENTRY_REFUSED])
        if (!e->isolated && memcmp(&e->traits.of[TRAIT_DOMAIN], &t->of[TRAIT_DOMAIN], groups_size) == 0)
            return pr_mono_since(r->gives_way, now);
    return 0;
}

struct dlv_pause dlv_pause_of(struct dlv_record *r, const struct dlv_traits *t, bool goes, pr_mono now)
{
    struct dlv_pause pause = {give_way_ms(r, t, now), TRAIT_DESTINATION};
    struct series probed = {.n = 0};
    for (enum dlv_trait trait = 0; trait < TRAIT_HOST && pause.ms == 0; trait++) {
        struct series s = {.n = 0};
        DLV_ENTRIES_EACH (e, r->of[ENTRY_FAILED])
            if ((e->suspects & TRAIT_BIT(trait)) != 0 && e->traits.of[trait] == t->of[trait])
                s.of[s.n++] = e;
        if (!is_enough(&s, trait))
            continue;
        pause = (struct dlv_pause){left_ms(&s, t, now), trait};
        probed.of[probed.n++] = s.of[s.n - 1];
    }
    for (unsigned i = 0; goes && pause.ms == 0 && i < probed.n; i++)
        probed.of[i]->probed = now;
    return pause;
}

bool dlv_is_suspect(const struct dlv_record *r, const struct dlv_traits *t)
{
    DLV_ENTRIES_EACH (e, r->of[ENTRY_FAILED])
        if (e->isolated && (dlv_entry_suspects(e, t) & TRAITS_OF_GROUPS) != 0)
            return true;
    return false;
}
