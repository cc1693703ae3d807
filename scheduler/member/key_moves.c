#include "scheduler/member/key_moves.h"

#include "common/base/alloc.h"
#include "common/wire/key_owners.h"

static void set_owners(struct plan *p, struct pr_bits now, struct pr_bits before)
{
    p->c.key_owners = (struct wire_key_owners){.since = p->c.revision, .now = now, .before = before};
    p->changed = true;
}

static void stay_until(struct plan *p, uint64_t for_ms)
{
    struct wire_key_owners *k = &p->c.key_owners;
    k->since = k->since != 0 ? k->since : p->c.revision;
    k->until_ms = p->now.ms + for_ms;
    p->changed = true;
}

static bool all_have_applied(const struct plan *p)
{
    const struct wire_key_owners *k = &p->c.key_owners;
    for (uint32_t s = 0; s < p->c.n_places; s++)
        if (pr_wire_key_owners_need(k, p->c.n_homes, s) && !pr_bits_has(&p->fenced, s) &&
            (p->reports[s] == NULL || p->reports[s]->revision < k->since))
            return false;
    return true;
}

static void finish_move(struct plan *p)
{
    const struct wire_key_owners *k = &p->c.key_owners;
    uint64_t sooner_ms =
        p->retire_after_ms == 0 ? 0 : KEYS_MOVE_MS - PR_MIN(p->retire_after_ms, (uint64_t)KEYS_MOVE_MS);
    if (k->until_ms == 0 && all_have_applied(p)) {
        stay_until(p, KEYS_MOVE_MS);
    } else if (k->until_ms != 0 && p->now.ms + sooner_ms >= k->until_ms) {
        set_owners(p, k->now, k->now);
        stay_until(p, 0); /* tells ingresses how long former owners may have the tokens of mailings */
    }
}

/* Without the lost ones; the empty set if those are the homes. False: there are none, or one has no leader and could
 * not take its share. */
static bool open_shards(const struct plan *p, struct pr_bits *ret)
{
    bool homes = true;
    *ret = (struct pr_bits){0};
    for (uint32_t s = 0; s < p->c.n_places; s++) {
        bool open = p->c.places[s].life == WIRE_SHARD_OPEN && !pr_bits_has(&p->lost, s);
        if (open && p->reports[s] == NULL && !p->founding)
            return false;
        if (open)
            pr_bits_add(ret, s);
        homes = homes && open == (s < p->c.n_homes);
    }
    if (homes)
        *ret = (struct pr_bits){0};
    return homes || !pr_bits_empty(ret);
}

void sched_key_moves_step(struct plan *p)
{
    const struct wire_key_owners *k = &p->c.key_owners;
    struct pr_bits open;
    if (!pr_bits_equal(&k->now, &k->before))
        finish_move(p);
    else if (p->now.ms >= k->until_ms && open_shards(p, &open) && !pr_bits_equal(&open, &k->now))
        set_owners(p, open, p->founding ? open : k->now);
}
