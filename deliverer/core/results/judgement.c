#include "deliverer/core/results/judgement.h"

#include "common/base/alloc.h"
#include "deliverer/core/backoff.h"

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

/* TRAIT_DESTINATION: the back-off applies. TRAIT_DOMAIN: it applies to the recipient's domain alone. */
static enum dlv_trait charge_by_rule(struct dlv_record *r, const struct dlv_attempt_facts *a, const struct dlv_mail *m,
                                     pr_mono now)
{
    bool wide = dlv_backoff_is_wide(m->about), by_domain = wide && a->domains > 1;
    unsigned any = by_domain ? TRAITS_OF_MAIL & ~TRAIT_BIT(TRAIT_CONTENT) : TRAITS_OF_MAIL;
    if (m->stage < MAIL_STAGE_RCPT) /* the host does not know the recipient's domain yet */
        any &= ~TRAIT_BIT(TRAIT_DOMAIN);
    const struct question q = {.kind = ENTRY_REFUSED,
                               .reply = pr_hash(m->rule, dlv_trait_hash(m->named)),
                               .apart = by_domain ? TRAIT_BIT(TRAIT_DOMAIN) : TRAITS_OF_ONE_MESSAGE,
                               .needed = by_domain ? a->domains : 1,
                               .culprits = wide ? any : TRAITS_OF_ONE_MESSAGE,
                               .burst_ms = PR_MIN(m->wait_ms / 2, (uint64_t)BURST_MS),
                               .doubts_pairs = !wide || m->stage < MAIL_STAGE_RCPT};
    enum dlv_trait charged = charge(r, &a->traits, &q, now);
    const struct dlv_entries recent = dlv_record_recent(r, ENTRY_REFUSED, m->wait_ms, now);
    struct dlv_witnesses messages = {.apart = TRAIT_BIT(TRAIT_MESSAGE)};
    DLV_ENTRIES_EACH (e, recent)
        if (e->reply == q.reply)
            dlv_witnesses_add(&messages, e);
    if (messages.n < a->threshold)
        return TRAIT_MESSAGE;
    if (charged == TRAIT_DESTINATION && wide && m->heed.how != MAIL_HEED_SLOW) {
        r->backed_off = now;
        r->resumes = pr_mono_add(now, m->wait_ms);
    }
    return charged;
}

static bool backs_off(const struct dlv_mail *m) { return m->wait_ms > 0 && m->about != MAIL_SILENCE_ALERT; }

static void judge_failure(struct dlv_record *r, const struct dlv_attempt_facts *a, struct dlv_mail *m, pr_mono now)
{
    static const struct question without_rule = {.kind = ENTRY_FAILED,
                                                 .apart = TRAITS_OF_MAIL,
                                                 .needed = UNRELATED,
                                                 .culprits = TRAITS_OF_MAIL,
                                                 .burst_ms = BURST_MS};
    enum dlv_trait charged = TRAIT_DESTINATION;
    if (backs_off(m) && !dlv_backoff_is_wide(m->about) && m->named.len == 0)
        charged = TRAIT_MESSAGE; /* a back-off needs a name, which a newsletter without a campaign lacks */
    else if (backs_off(m) && (m->about != MAIL_SILENCE_RECIPIENT || a->threshold > 1))
        charged = charge_by_rule(r, a, m, now);
    if (charged == TRAIT_DOMAIN) {
        struct pr_buf name = {0};
        struct pr_slice source = m->about == MAIL_SILENCE_SOURCE ? a->source : PR_SLICE_LIT("");
        pr_mail_silence_of_domain(m->group->domain, source, &name);
        m->about = MAIL_SILENCE_DOMAIN;
        m->named = pr_arena_take(m->arena, &name);
    } else if (charged != TRAIT_DESTINATION) {
        m->wait_ms = 0;
    }
    if ((!backs_off(m) && charge(r, &a->traits, &without_rule, now) != TRAIT_DESTINATION) ||
        charged != TRAIT_DESTINATION)
        m->scope = PR_MIN(m->scope, MAIL_SCOPE_MESSAGE);
}

static void judge_delivery(struct dlv_record *r, const struct dlv_attempt_facts *a, struct dlv_mail *m, pr_mono now)
{
    m->scope = PR_MIN(m->scope, MAIL_SCOPE_MESSAGE);
    if (dlv_backoff_is_wide(m->about))
        m->wait_ms = 0;
    dlv_record_clear(r, ENTRY_FAILED, &a->traits);
    /* Mail that was on its way when a block began says nothing against the block. */
    if (!pr_mail_kind(m->envelope->kind)->counted || a->started.ms <= r->backed_off.ms)
        return;
    (void)dlv_record_add(r, ENTRY_DELIVERED, &a->traits, 0, now);
    dlv_record_clear(r, ENTRY_REFUSED, &a->traits);
    DLV_ENTRIES_EACH (e, r->of[ENTRY_REFUSED])
        e->perhaps_chance &= a->started.ms < e->last.ms;
    r->resumes = r->gives_way = (pr_mono){0};
}

size_t dlv_first_with(const struct dlv_mail *m, enum mail_outcome outcome)
{
    for (const struct dlv_result *x = m->results; x < m->results + m->group->n_rcpts; x++)
        if (x->decided && (x->outcome == MAIL_OUTCOME_UNKNOWN ? MAIL_OUTCOME_TEMP : x->outcome) == outcome)
            return (size_t)(x - m->results);
    return m->group->n_rcpts;
}

void dlv_judge(struct dlv_record *r, const struct dlv_attempt_facts *a, struct dlv_mail *m, pr_mono now)
{
    size_t n = m->group->n_rcpts, deferred = dlv_first_with(m, MAIL_OUTCOME_TEMP);
    size_t refused = PR_MIN(deferred, dlv_first_with(m, MAIL_OUTCOME_PERM));
    if (m->stage < MAIL_STAGE_MAIL) { /* the host has seen nothing of the mail, so only the rule's threshold counts */
        if (backs_off(m) && a->threshold > 1 && charge_by_rule(r, a, m, now) != TRAIT_DESTINATION)
            m->wait_ms = 0;
    } else if (dlv_first_with(m, MAIL_OUTCOME_DELIVERED) < n) {
        judge_delivery(r, a, m, now);
    } else if (deferred < n && (backs_off(m) || m->scope == MAIL_SCOPE_SITE)) {
        judge_failure(r, a, m, now);
    } else if (refused < n && m->results[refused].code != 0 &&
               (refused != deferred || m->results[refused].code < 500)) {
        dlv_record_clear(r, ENTRY_FAILED, &a->traits); /* an ordinary reply, unlike a rejection that is retried */
    }
}
