/* quota_session.c - what a shard's leader says to the keepers of its quotas, and hears from them (quota.h). */
#include "scheduler/core/quota_purse.h"

#include "common/base/array.h"

enum {
    BEAT_MS = 1000,
    SEARCH_MS = 500, /* without an answer for so long, the keeper is sought on all nodes and through them */
    RECALL_MS = 500,
    ASK_MAX = 500,
    GIVE_UP_MS = 10000, /* without an answer, mail leaves from other sources than a new one */
    GIVE_UP_URGENT_MS = 1500,
    RENEW_MS = 10000, /* flows return to a new source at most so often */
};

static uint64_t unanswered_ms(const struct sched *s, const struct quota_session *x)
{
    return x->asked.ms == 0 ? 0 : pr_mono_since(s->now.mono, x->asked);
}

uint64_t sched_purse_unanswered_ms(const struct sched *s, const struct purse *p)
{
    return unanswered_ms(s, &s->quotas->sessions[p->keeper]);
}

uint64_t sched_quotas_unanswered_ms(const struct sched *s, uint32_t keeper)
{
    uint64_t ms = unanswered_ms(s, &s->quotas->sessions[keeper]);
    size_t it = 0;
    for (const struct purse *p; ms > BEAT_MS && (p = pr_map_next(&s->quotas->purses, &it, NULL)) != NULL;)
        if (p->keeper == keeper && p->want > 0)
            return ms;
    return 0;
}

/* ---- hearing ---- */

void sched_quota_keeper_known(struct sched *s, struct pr_now now, uint32_t keeper, uint64_t epoch)
{
    sched_step_begin(s, now);
    if (keeper < s->cfg.n_shards) {
        s->quotas->sessions[keeper].epoch = epoch;
        s->quotas->sessions[keeper].list = s->quotas->active = true;
    }
    sched_step_end(s);
}

static void take(struct sched *s, struct purse *p, const struct quota_grant_item *it, pr_mono asked)
{
    if (p->empty != it->empty)
        sched_purse_touch(s, p);
    p->empty = it->empty;
    if (!it->plenty)
        sched_purse_run_short(s, p);
    p->plenty = it->plenty;
    if (it->total > p->seen) {
        if (s->now.mono.ms >= p->spare_until.ms)
            sched_purse_return_spares(s, p);
        p->spare += (uint32_t)(it->total - p->seen);
        p->seen = it->total;
        /* Counted from our own frame, so that a grant that was long on its way ends no later than the keeper believes.
         */
        p->spare_until = pr_mono_add(asked, it->use_ms);
        pr_list_remove(&p->spares);
        pr_list_push_back(&s->quotas->spares, &p->spares);
        sched_purse_touch_later(s, p);
        sched_purse_wake(s, p);
    }
    if (it->recall)
        sched_lines_close(p);
    if (it->recall && p->spare > 0) {
        p->spare_until.ms = PR_MIN(p->spare_until.ms, s->now.mono.ms + RECALL_MS);
        pr_list_remove(&p->spares);
        pr_list_insert_after(&s->quotas->spares, &p->spares);
    }
}

static void want_again(struct sched *s, uint32_t keeper)
{
    size_t it = 0;
    s->quotas->sessions[keeper].deaf = false;
    for (struct purse *p; (p = pr_map_next(&s->quotas->purses, &it, NULL)) != NULL;)
        if (p->keeper == keeper && p->want > 0)
            sched_purse_touch(s, p);
}

static void hear(struct sched *s, struct quota_session *x, const struct quota_grant *g)
{
    if (g->session == 0) {
        x->greeted = true;
        return;
    }
    if (g->session != x->session || x->list || (g->seq != 0 && g->seq <= x->got))
        return;
    x->list = g->seq != ++x->got;
    x->asked.ms = 0;
    if (x->deaf)
        want_again(s, g->keeper);
    for (size_t i = 0; i < g->n && !x->list; i++) {
        struct purse *p = pr_map_get(&s->quotas->by_serial, g->items[i].serial);
        if (p != NULL)
            take(s, p, &g->items[i], g->asked);
    }
}

void sched_quota_grant(struct sched *s, struct pr_now now, const struct quota_grant *g)
{
    sched_step_begin(s, now);
    if (g->keeper < s->cfg.n_shards && g->epoch == s->quotas->sessions[g->keeper].epoch) {
        hear(s, &s->quotas->sessions[g->keeper], g);
        s->quotas->active = true;
    }
    sched_step_end(s);
}

/* ---- saying ---- */

/* Accepted mail is told once. A lost frame can only delay a warm-up. */
static struct quota_ask_item item_of(const struct sched *s, const struct quota_session *x, struct purse *p)
{
    uint32_t accepted = p->accepted;
    p->accepted = 0;
    return (struct quota_ask_item){.name = p->name,
                                   .serial = p->serial,
                                   .limit = p->limit,
                                   .class_ = p->class_,
                                   .busy = p->busy,
                                   .spare = p->spare,
                                   .want = x->deaf ? 0 : p->want,
                                   .seen = p->seen,
                                   .back = p->back,
                                   .empty = p->empty,
                                   .accepted = accepted,
                                   .ahead = x->deaf ? 0 : sched_purse_ahead(s, p)};
}

static void say(struct sched *s, uint32_t keeper, const struct quota_ask_item *items, size_t n)
{
    struct quota_session *x = &s->quotas->sessions[keeper];
    struct quota_ask ask = {.keeper = keeper,
                            .epoch = x->epoch,
                            .shard = s->cfg.shard,
                            .session = x->session,
                            .seq = ++x->sent,
                            .items = items,
                            .n = n,
                            .sent = s->now.mono};
    s->act->quota_ask(s->data, &ask);
}

/* A new session, with all that the shard has. A budget is listed even with nothing, because tickets may have come back.
 */
static void list(struct sched *s, uint32_t keeper)
{
    struct quota_session *x = &s->quotas->sessions[keeper];
    struct quota_ask_item *items = pr_calloc(x->n_purses + 1, sizeof *items);
    size_t n = 0, it = 0;
    for (struct purse *p; (p = pr_map_next(&s->quotas->purses, &it, NULL)) != NULL;) {
        if (p->keeper != keeper)
            continue;
        sched_purse_run_short(s, p);
        if (p->busy + p->spare + p->want > 0 || p->limit.budget_ms != 0)
            items[n++] = item_of(s, x, p);
    }
    while (pr_list_pop_front(&x->dirty) != NULL)
        continue;
    x->list = x->greeted = false;
    x->sent = x->got = x->n_gone = 0;
    x->session = s->term << QUOTA_SESSION_BITS | ++s->quotas->listings;
    say(s, keeper, items, n);
    pr_free(items);
}

static uint64_t next_beat_ms(const struct quota_session *x)
{
    return x->beat_at.ms == 0 ? 0 : x->beat_at.ms + (x->asked.ms == 0 ? BEAT_MS : SEARCH_MS);
}

static void tell_changes(struct sched *s, uint32_t keeper)
{
    struct quota_session *x = &s->quotas->sessions[keeper];
    struct quota_ask_item items[ASK_MAX];
    struct pr_list *d;
    if (!x->urgent && s->now.mono.ms < next_beat_ms(x))
        return;
    x->urgent = false;
    while (x->session != 0 && (x->n_gone > 0 || !pr_list_empty(&x->dirty))) {
        size_t n = 0;
        while (n < ASK_MAX && x->n_gone > 0)
            items[n++] = (struct quota_ask_item){.serial = x->gone[--x->n_gone], .gone = true};
        while (n < ASK_MAX && (d = pr_list_pop_front(&x->dirty)) != NULL)
            items[n++] = item_of(s, x, pr_list_entry(d, struct purse, dirty));
        say(s, keeper, items, n);
    }
}

/* A frame without items is always answered, so it shows whether the way to the keeper and back works. */
static void beat(struct sched *s, uint32_t keeper)
{
    struct quota_session *x = &s->quotas->sessions[keeper];
    bool due = x->n_purses > 0 && s->now.mono.ms >= next_beat_ms(x);
    if (due && (x->epoch == 0 || x->asked.ms != 0))
        s->act->quota_ask(s->data, &(struct quota_ask){.keeper = keeper, .shard = s->cfg.shard});
    if (x->session != 0 && (due || x->greeted))
        say(s, keeper, NULL, 0);
    x->greeted = false;
    if (x->n_purses == 0)
        x->asked.ms = 0;
    if (!due)
        return;
    x->beat_at = s->now.mono;
    if (x->asked.ms == 0)
        x->asked = s->now.mono;
}

/* ---- each turn ---- */

static void return_spares(struct sched *s)
{
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, &s->quotas->spares) {
        struct purse *p = pr_list_entry(it, struct purse, spares);
        if (p->spare_until.ms > s->now.mono.ms)
            break;
        sched_purse_return_spares(s, p);
    }
    sched_purses_age(s);
    pr_list_foreach (it, tmp, &s->quotas->unused) {
        struct purse *p = pr_list_entry(it, struct purse, unused);
        sched_purse_return_spares(s, p);
        if (pr_list_linked(&p->dirty))
            sched_purse_touch(s, p); /* its last state, with the tickets that come back */
    }
}

static void look_at_calendar(struct sched *s, struct purse *p)
{
    uint64_t patience = p->class_ == MAIL_CLASS_TRANSACTIONAL ? GIVE_UP_URGENT_MS : GIVE_UP_MS;
    if (p->want > 0 && !p->empty && sched_purse_unanswered_ms(s, p) >= patience) {
        p->empty = true;
        sched_purse_touch(s, p);
    }
    bool spent = p->empty && p->spare == 0;
    if (spent == p->spent || (!spent && p->renewed.ms != 0 && pr_mono_since(s->now.mono, p->renewed) < RENEW_MS))
        return;
    if (!spent)
        p->renewed = s->now.mono;
    p->spent = spent;
    s->quotas->moves++;
}

/* Their last state has been told. A warm-up budget that is used up is remembered, although its flows have left. */
static void drop_unused(struct sched *s)
{
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, &s->quotas->unused) {
        struct purse *p = pr_list_entry(it, struct purse, unused);
        struct quota_session *x = &s->quotas->sessions[p->keeper];
        if (p->spent)
            continue;
        PR_ARRAY_GROW(x->gone, x->n_gone, x->cap_gone, 16);
        if (x->session != 0)
            x->gone[x->n_gone++] = p->serial;
        x->urgent = x->urgent || !p->plenty || x->n_purses == 1;
        sched_purse_free(s, p);
    }
}

static void ask_keepers(struct sched *s)
{
    struct quotas *q = s->quotas;
    struct pr_list *it, *tmp;
    return_spares(s);
    pr_list_foreach (it, tmp, &q->calendars)
        look_at_calendar(s, pr_list_entry(it, struct purse, of_calendars));
    for (uint32_t k = 0; k < s->cfg.n_shards; k++) {
        struct quota_session *x = &q->sessions[k];
        if (!x->deaf && unanswered_ms(s, x) >= QUOTA_USE_MS)
            x->deaf = x->list = true; /* a listing frees the tickets that never arrived */
        if (x->list && x->epoch != 0)
            list(s, k);
        tell_changes(s, k);
    }
    drop_unused(s);
    for (uint32_t k = 0; k < s->cfg.n_shards; k++) {
        tell_changes(s, k);
        beat(s, k);
    }
    q->active = pr_map_count(&q->purses) > 0;
}

void sched_quotas_ask(struct sched *s, struct pr_now now)
{
    if (!s->dispatching || !s->quotas->active)
        return;
    sched_step_begin(s, now);
    if (!sched_found_awaits_sites(s))
        ask_keepers(s);
    sched_step_end(s);
}

pr_mono sched_quotas_deadline(const struct sched *s)
{
    const struct quotas *q = s->quotas;
    pr_mono at = PR_MONO_NEVER;
    if (!s->dispatching || !q->active)
        return at;
    if (sched_found_awaits_sites(s))
        return q->found_until;
    if (!pr_list_empty(&q->spares))
        at = pr_list_entry(q->spares.next, const struct purse, spares)->spare_until;
    for (uint32_t k = 0; k < s->cfg.n_shards; k++) {
        const struct quota_session *x = &q->sessions[k];
        if (x->n_purses > 0)
            at.ms = PR_MIN(at.ms, next_beat_ms(x));
        if (x->session != 0 && x->urgent && !pr_list_empty(&x->dirty))
            at = s->now.mono;
    }
    return at;
}

uint64_t sched_quotas_moves(const struct sched *s) { return s->quotas->moves; }
