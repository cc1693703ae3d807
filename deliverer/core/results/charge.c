#include "deliverer/core/results/charge.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"

enum { UNRELATED = 3 /* failures without a rule that charge a destination */, BURST_MS = 60000 };

struct question {
    enum dlv_entry_kind kind;
    uint64_t reply;
    unsigned apart, needed; /* the destination is charged for so many failures that share none of these traits */
    unsigned culprits;      /* one of these traits is charged if it fails again after other mail has succeeded */
    uint64_t burst_ms;      /* mail that has been failing for longer is no witness, so it cannot renew a back-off */
    bool doubts_pairs;      /* two culprits in a row that had each failed only once are chance */
};

static enum dlv_trait charge(struct dlv_record *r, const struct dlv_traits *t, const struct question *q, pr_mono now)
{
    struct dlv_witnesses witnesses = {q->apart, 1, {t}};
    unsigned convicted = 0, earlier = 0;
    bool is_old = false, follows_chance = false;
    for (unsigned i = r->of[q->kind].n; i-- > 0;) {
        const struct dlv_entry *e = &r->of[q->kind].items[i];
        uint64_t age_ms = pr_mono_since(now, e->first);
        if (e->reply != q->reply)
            continue;
        /* Mail of the very same kind may have succeeded since, because an overloaded host fails at random. */
        if (!e->isolated || ((e->suspects & TRAITS_OF_GROUPS) == 0 && age_ms < BURST_MS))
            dlv_witnesses_add(&witnesses, e);
        unsigned shared = dlv_entry_suspects(e, t) & q->culprits;
        convicted |= e->isolated ? shared : 0;
        earlier += shared != 0 ? e->attempts : 0;
        follows_chance |= e->perhaps_chance && shared == 0;
        is_old |= (dlv_entry_suspects(e, t) & q->apart) != 0 && age_ms > q->burst_ms;
    }
    struct dlv_entry *added = dlv_record_add(r, q->kind, t, q->reply, now);
    added->isolated |= convicted != 0;
    added->perhaps_chance = q->doubts_pairs && convicted != 0 && earlier == 1;
    if (convicted == 0 ? witnesses.n >= q->needed + is_old : added->perhaps_chance && follows_chance)
        return TRAIT_DESTINATION;
    return (enum dlv_trait)__builtin_ctz(convicted != 0 ? convicted : q->apart);
}

enum dlv_trait dlv_charge_backoff(struct dlv_record *r, const struct dlv_traits *t, const struct dlv_backoff_request *x,
                                  pr_mono now)
{
    const struct dlv_backoff *b = x->backoff;
    pr_assert(b->for_ms > 0);
    bool wide = dlv_backoff_is_wide(b->of.about), by_domain = wide && x->domains > 1;
    unsigned any = by_domain ? TRAITS_OF_MAIL & ~TRAIT_BIT(TRAIT_CONTENT) : TRAITS_OF_MAIL;
    if (x->stage < MAIL_STAGE_RCPT) /* the host does not know the recipient's domain yet */
        any &= ~TRAIT_BIT(TRAIT_DOMAIN);
    const struct question q = {.kind = ENTRY_REFUSED,
                               .reply = pr_hash(b->rule, dlv_trait_hash(b->of.name)),
                               .apart = by_domain ? TRAIT_BIT(TRAIT_DOMAIN) : TRAITS_OF_ONE_MESSAGE,
                               .needed = by_domain ? x->domains : 1,
                               .culprits = wide ? any : TRAITS_OF_ONE_MESSAGE,
                               .burst_ms = PR_MIN(b->for_ms / 2, (uint64_t)BURST_MS),
                               .doubts_pairs = !wide || x->stage < MAIL_STAGE_RCPT};
    enum dlv_trait charged = charge(r, t, &q, now);
    const struct dlv_entries recent = dlv_record_recent(r, ENTRY_REFUSED, b->for_ms, now);
    struct dlv_witnesses messages = {.apart = TRAIT_BIT(TRAIT_MESSAGE)};
    DLV_ENTRIES_EACH (e, recent)
        if (e->reply == q.reply)
            dlv_witnesses_add(&messages, e);
    if (messages.n < x->threshold)
        return TRAIT_MESSAGE;
    if (charged == TRAIT_DESTINATION && wide && b->heed.how != MAIL_HEED_SLOW) {
        r->backed_off = now;
        r->resumes = pr_mono_add(now, b->for_ms);
    }
    return charged;
}

bool dlv_charge_failure(struct dlv_record *r, const struct dlv_traits *t, pr_mono now)
{
    static const struct question q = {.kind = ENTRY_FAILED,
                                      .apart = TRAITS_OF_MAIL,
                                      .needed = UNRELATED,
                                      .culprits = TRAITS_OF_MAIL,
                                      .burst_ms = BURST_MS};
    return charge(r, t, &q, now) == TRAIT_DESTINATION;
}

void dlv_clear_by_delivery(struct dlv_record *r, const struct dlv_traits *t, pr_mono started, pr_mono now)
{
    /* Mail that was on its way when a block began says nothing against the block. */
    if (started.ms <= r->backed_off.ms)
        return;
    (void)dlv_record_add(r, ENTRY_DELIVERED, t, 0, now);
    dlv_record_clear(r, ENTRY_REFUSED, t);
    DLV_ENTRIES_EACH (e, r->of[ENTRY_REFUSED])
        e->perhaps_chance &= started.ms < e->last.ms;
    r->resumes = r->gives_way = (pr_mono){0};
}
