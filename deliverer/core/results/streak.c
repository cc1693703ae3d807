#include "deliverer/core/results/streak.h"

#include "common/base/assert.h"

/* Much mail has longer streaks by chance, so each few recent deliveries ask for one more refusal. */
enum { RECENT_MS = 60000, DELIVERIES_PER_REFUSAL = 4 };

static unsigned length(const struct dlv_record *r, const struct dlv_traits *t, const struct dlv_streak_refusal *x,
                       pr_mono now)
{
    struct dlv_witnesses witnesses = {.apart = x->apart};
    DLV_ENTRIES_EACH (e, r->of[ENTRY_REFUSED])
        if (e->reply == x->reply && pr_mono_since(now, e->first) >= x->lasts_ms &&
            (!e->isolated || (dlv_entry_suspects(e, t) & x->groups) != 0))
            dlv_witnesses_add(&witnesses, e);
    return witnesses.n;
}

enum dlv_streak dlv_streak_add(struct dlv_record *r, const struct dlv_traits *t, const struct dlv_streak_refusal *x,
                               pr_mono now)
{
    /* The stray refusals of a mailing are retried one after another, which is no streak. */
    if (x->repeats_ms > 0 && dlv_record_recent(r, ENTRY_DELIVERED, x->repeats_ms, now).n > 0 &&
        dlv_record_find(r, ENTRY_REFUSED, t, x->reply) == NULL && length(r, t, x, now) < x->needed)
        return STREAK_NONE;
    const struct dlv_entry *e = dlv_record_add(r, ENTRY_REFUSED, t, x->reply, now);
    unsigned delivered = dlv_entries_sharing(dlv_record_recent(r, ENTRY_DELIVERED, RECENT_MS, now), t, TRAIT_AUTHOR);
    unsigned n = length(r, t, x, now);
    if (n < x->needed + delivered / DELIVERIES_PER_REFUSAL)
        return n >= x->needed || (!e->isolated && e->attempts <= x->retries) ? STREAK_POSSIBLE : STREAK_NONE;
    if (x->pauses)
        (void)dlv_record_add(r, ENTRY_FAILED, t, x->reply, now);
    return STREAK_CERTAIN;
}

void dlv_streak_reported(struct dlv_record *r, const struct dlv_streak_refusal *x)
{
    pr_assert(x->reply != 0 && r->of[ENTRY_REFUSED].n >= x->needed);
    r->reported_reply = x->reply;
    r->reported_groups = x->groups;
}

bool dlv_streak_has_ended(struct dlv_record *r, pr_mono now)
{
    const struct dlv_streak_refusal x = {r->reported_reply, .groups = r->reported_groups};
    DLV_ENTRIES_EACH (e, r->of[ENTRY_REFUSED])
        if (e->reply == x.reply && length(r, &e->traits, &x, now) >= DLV_STREAK_MIN)
            return false;
    r->reported_reply = 0;
    return x.reply != 0;
}
