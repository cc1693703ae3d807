/* quota_keeper.c - the side that lends: its sessions with the shards, and what becomes of the loans of a shard that is silent.
 *
 *   missing: the keeper is new, and the shard has not listed. It is charged with its stored bounds until QUOTA_LOAN_MS after the takeover.
 *   silent:  not heard for QUOTA_USE_MS and a margin. It can begin no more messages, so its tickets no longer hold up a rate.
 *   ended:   not heard for QUOTA_LOAN_MS. Its loans are gone, and it must list again. */
#include "scheduler/core/quota_keeper.h"

#include "common/base/assert.h"

enum {
    HELLO_MS = 1000,
    SILENT_MS = QUOTA_USE_MS + 1000,
    LOWER_MS = 5 * 60 * 1000, /* stored bounds follow what was used in this time */
    WANT_MAX = 1000           /* tickets that one request can bring */
};

static struct quota_borrower *borrower(struct quota_keeper *k, uint32_t shard)
{
    for (; k->n_shards <= shard; k->n_shards++) {
        struct quota_borrower *b = &k->borrowers[k->n_shards];
        pr_map_init(&b->loans, 0);
        pr_list_init(&b->all);
        pr_list_init(&b->dirty);
        b->bounds.known = true;
    }
    return &k->borrowers[shard];
}

struct quota_keeper *sched_quota_keeper_new(uint32_t shard, uint64_t epoch, uint32_t n_old, pr_mono since,
                                            const struct quota_keeper_actions *actions, void *data)
{
    struct quota_keeper *k = pr_new(struct quota_keeper);
    k->shard = shard;
    k->epoch = epoch;
    k->n_missing = n_old;
    k->act = actions;
    k->data = data;
    k->now.mono = k->since = k->begun = since;
    k->lower_at = pr_mono_add(since, LOWER_MS);
    pr_map_init(&k->accounts, epoch);
    pr_map_init(&k->by_id, 0);
    pr_list_init(&k->unrecorded);
    pr_timerq_init(&k->timers, since.ms);
    for (uint32_t i = 0; i < n_old; i++) {
        borrower(k, i)->missing = true;
        k->borrowers[i].bounds.known = false;
    }
    return k;
}

void sched_quota_keeper_look(struct quota_keeper *k, struct pr_now now)
{
    size_t it = 0;
    k->now = now;
    for (struct quota_account *a; (a = pr_map_next(&k->accounts, &it, NULL)) != NULL;) {
        sched_account_settle(k, a);
        pr_timerq_set(&k->timers, &a->timer, now.mono.ms); /* to serve it here might change the map */
    }
}

void sched_quota_keeper_rates_from(struct quota_keeper *k, pr_mono at)
{
    size_t it = 0;
    if (at.ms <= k->begun.ms)
        return;
    k->begun = at;
    for (struct quota_account *a; (a = pr_map_next(&k->accounts, &it, NULL)) != NULL;) {
        a->level = 0;
        a->filled = at;
    }
}

bool sched_quota_keeper_drain(struct quota_keeper *k)
{
    size_t it = 0;
    if (!k->draining)
        sched_quota_keeper_look(k, k->now);
    k->draining = true;
    for (const struct quota_account *a; (a = pr_map_next(&k->accounts, &it, NULL)) != NULL;)
        if (a->out > 0)
            return false;
    return true;
}

/* ---- loans ---- */

static void loan_end(struct quota_keeper *k, struct quota_loan *l)
{
    struct quota_account *a = l->account;
    sched_account_settle(k, a);
    sched_loan_count(l, -1);
    if (pr_map_get(&l->of->loans, l->serial) == l)
        (void)pr_map_del(&l->of->loans, l->serial);
    pr_list_remove(&l->of_account);
    pr_list_remove(&l->of_borrower);
    pr_list_remove(&l->wanting);
    pr_list_remove(&l->dirty);
    pr_free(l);
    sched_account_serve(k, a);
}

static struct quota_loan *loan_new(struct quota_account *a, struct quota_borrower *b, const struct quota_ask_item *it)
{
    struct quota_loan *l = pr_new(struct quota_loan);
    *l = (struct quota_loan){.account = a, .of = b, .class_ = it->class_, .serial = it->serial, .given = it->seen, .seen = it->seen, .back = it->back};
    pr_list_init(&l->wanting);
    pr_list_init(&l->dirty);
    pr_list_push_back(&a->loans, &l->of_account);
    pr_list_push_back(&b->all, &l->of_borrower);
    (void)pr_map_put(&b->loans, it->serial, l);
    return l;
}

/* The purse will not take the tickets that are on their way to it. */
static void take_back(struct quota_loan *l)
{
    uint64_t n = loan_pending(l);
    sched_loan_count(l, -1);
    l->given = l->seen;
    sched_loan_count(l, 1);
    sched_account_refund(l->account, n);
}

static void set_limit(struct quota_keeper *k, struct quota_account *a, const struct sched_quota *limit)
{
    if (a->limit.rate_count != limit->rate_count || a->limit.rate_per_ms != limit->rate_per_ms) {
        a->level = 0;
        a->filled = k->now.mono;
    }
    if (a->limit.budget_ms != limit->budget_ms)
        a->budget.period = 0;
    a->limit = *limit;
    sched_account_settle(k, a);
}

/* NULL: the item contradicts what is known. */
static struct quota_loan *take_item(struct quota_keeper *k, struct quota_borrower *b, const struct quota_ask_item *it)
{
    struct quota_loan *l = pr_map_get(&b->loans, it->serial);
    if (l == NULL)
        l = loan_new(sched_account_get(k, it->name, &it->limit), b, it);
    struct quota_account *a = l->account;
    if (it->seen > l->given || it->back < l->back || !pr_slice_eq(it->name, a->name))
        return NULL;
    set_limit(k, a, &it->limit);
    if (l->class_ != it->class_)
        pr_list_remove(&l->wanting);
    l->class_ = it->class_;
    if (it->class_ == MAIL_CLASS_TRANSACTIONAL && it->limit.reserve_if_used)
        sched_budget_use_reserve(k, a);
    sched_budget_accepted(k, a, it->class_, it->accepted);
    uint64_t back = it->back - l->back;
    sched_loan_count(l, -1);
    l->busy = it->busy;
    l->spare = it->spare;
    l->want = PR_MIN(it->want, (uint32_t)WANT_MAX);
    l->seen = it->seen;
    l->back = it->back;
    sched_loan_count(l, 1);
    sched_account_refund(a, back);
    (void)sched_loan_cover(l, 0);
    sched_loan_queue(l);
    if (it->empty != sched_budget_empty(a, l->class_))
        sched_loan_touch(l);
    return l;
}

static void on_change(struct quota_keeper *k, struct quota_borrower *b, const struct quota_ask_item *it)
{
    struct quota_loan *l = it->gone ? pr_map_get(&b->loans, it->serial) : take_item(k, b, it);
    if (l == NULL)
        return;
    if (it->gone)
        take_back(l);
    if (it->gone || (loan_out(l) + l->want + it->ahead == 0 && !it->empty)) {
        loan_end(k, l);
        return;
    }
    sched_account_serve(k, l->account);
    sched_loan_stock(k, l, it->ahead);
}

/* ---- shards ---- */

/* Its stored bounds no longer count. */
static void found(struct quota_keeper *k, struct quota_borrower *b)
{
    if (!b->missing)
        return;
    sched_quota_keeper_look(k, k->now);
    k->begun.ms = PR_MAX(k->begun.ms, PR_MIN(k->now.mono.ms, pr_mono_add(k->since, QUOTA_HANDOVER_MS).ms));
    b->missing = false;
    k->n_missing--;
}

void sched_quota_keeper_await_nobody(struct quota_keeper *k, struct pr_now now)
{
    k->now = now;
    for (uint32_t i = 0; i < k->n_shards; i++)
        found(k, &k->borrowers[i]);
}

static void set_silent(struct quota_keeper *k, struct quota_borrower *b, bool silent)
{
    struct pr_list *it, *tmp;
    if (b->silent == silent)
        return;
    pr_list_foreach(it, tmp, &b->all) {
        struct quota_loan *l = pr_list_entry(it, struct quota_loan, of_borrower);
        sched_account_settle(k, l->account);
        sched_loan_count(l, -1);
    }
    b->silent = silent;
    pr_list_foreach(it, tmp, &b->all) {
        struct quota_loan *l = pr_list_entry(it, struct quota_loan, of_borrower);
        sched_loan_count(l, 1);
        sched_loan_queue(l);
        sched_account_refund(l->account, 0); /* the rate has less room with more unused tickets */
        sched_account_wake(k, l->account, 0);
    }
}

/* The listing replaces all that was known of the shard. Nothing is lent until all of it counts. */
static void on_listing(struct quota_keeper *k, struct quota_borrower *b, const struct quota_ask *ask, bool same_leader)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &b->all) {
        struct quota_loan *l = pr_list_entry(it, struct quota_loan, of_borrower);
        l->listed = false;
        l->want = 0;
        sched_loan_queue(l);
        if (!same_leader) /* a new purse may have its number */
            (void)pr_map_del(&b->loans, l->serial);
    }
    for (size_t i = 0; i < ask->n; i++) {
        struct quota_loan *l = ask->items[i].gone ? NULL : take_item(k, b, &ask->items[i]);
        if (l == NULL)
            continue;
        l->listed = true;
        l->plenty = false;
        take_back(l); /* they belong to the session before */
        sched_loan_queue(l);
        if (!b->listed && l->account->budget.turned)
            l->account->budget.spent += loan_out(l);
        pr_timerq_set(&k->timers, &l->account->timer, k->now.mono.ms);
    }
    b->listed = true;
    b->sent = 0;
    found(k, b);
    pr_list_foreach(it, tmp, &b->all) {
        struct quota_loan *l = pr_list_entry(it, struct quota_loan, of_borrower);
        if (!l->listed)
            loan_end(k, l);
    }
}

static void say(struct quota_keeper *k, uint32_t shard, uint64_t session, uint64_t seq, const struct quota_grant_item *items, size_t n)
{
    struct quota_grant g = {k->shard, k->epoch, shard, session, seq, items, n, k->borrowers[shard].asked};
    k->act->grant(k->data, &g);
}

static void on_complaint(struct quota_keeper *k, const struct quota_ask *ask)
{
    const struct sched_quota limit = {.budget_ms = warmup_day_ms, .calendar = true};
    for (size_t i = 0; i < ask->n; i++) {
        struct quota_account *a = sched_account_get(k, ask->items[i].name, &limit);
        sched_account_settle(k, a);
        sched_budget_spoil(k, a, ask->complaint);
        sched_account_serve(k, a);
    }
}

bool sched_quota_keeper_ask(struct quota_keeper *k, struct pr_now now, const struct quota_ask *ask)
{
    if (ask->keeper != k->shard || ask->shard >= QUOTA_BORROWERS_MAX || ask->epoch > k->epoch)
        return false;
    k->now = now;
    struct quota_borrower *b = borrower(k, ask->shard);
    if (ask->complaint.len > 0) {
        on_complaint(k, ask);
        return false;
    }
    if (ask->epoch < k->epoch) {
        say(k, ask->shard, 0, 0, NULL, 0);
        return false;
    }
    if (ask->session < b->session || (ask->session == b->session && ask->seq <= b->seq))
        return false;
    bool listing = ask->session > b->session && ask->seq == 1;
    if (!listing && (!b->listed || ask->session > b->session || ask->seq != b->seq + 1)) {
        say(k, ask->shard, ask->session, 0, NULL, 0);
        return false;
    }
    bool same_leader = ask->session >> QUOTA_SESSION_BITS == b->session >> QUOTA_SESSION_BITS;
    b->session = ask->session;
    b->seq = ask->seq;
    b->heard = now.mono;
    b->asked = ask->sent;
    b->answer = b->answer || listing || ask->n == 0;
    set_silent(k, b, false);
    if (listing)
        on_listing(k, b, ask, same_leader);
    for (size_t i = 0; !listing && i < ask->n; i++)
        on_change(k, b, &ask->items[i]);
    return true;
}

static void flush(struct quota_keeper *k, uint32_t shard)
{
    enum { BATCH = 1000 };
    struct quota_borrower *b = &k->borrowers[shard];
    struct quota_grant_item items[BATCH];
    struct pr_list *n;
    while (b->answer || !pr_list_empty(&b->dirty)) {
        size_t used = 0;
        while (used < BATCH && (n = pr_list_pop_front(&b->dirty)) != NULL) {
            struct quota_loan *l = pr_list_entry(n, struct quota_loan, dirty);
            items[used++] = (struct quota_grant_item){l->serial, l->given, sched_budget_use_ms(k, l->account),
                                                      sched_budget_empty(l->account, l->class_), l->recalled, l->plenty};
            if (loan_pending(l) > 0) /* no more before it answers, or all tickets would drain away to a shard that has died */
                pr_list_remove(&l->wanting);
        }
        b->answer = false;
        say(k, shard, b->session, ++b->sent, items, used);
    }
}

/* ---- stored bounds ---- */

void sched_quota_keeper_bounds(struct quota_keeper *k, uint32_t shard, struct pr_slice bounds)
{
    if (shard >= QUOTA_BORROWERS_MAX)
        return;
    struct quota_borrower *b = borrower(k, shard);
    b->bounds.known = false;
    sched_bounds_load(&b->bounds, bounds);
    if (b->missing || sched_bounds_none(&b->bounds))
        return;
    b->missing = true;
    k->n_missing++;
}

void sched_quota_keeper_bounds_stored(struct quota_keeper *k, struct pr_now now, uint32_t shard, bool ok)
{
    struct pr_list *n;
    sched_bounds_written(&k->borrowers[shard].bounds, ok);
    if (!ok)
        k->write_at = pr_mono_add(now.mono, QUOTA_AGAIN_MS);
    while (ok && (n = pr_list_pop_front(&k->unrecorded)) != NULL)
        pr_timerq_set(&k->timers, &pr_list_entry(n, struct quota_account, unrecorded)->timer, now.mono.ms);
}

static void write_bounds(struct quota_keeper *k, uint32_t shard, bool lower)
{
    struct quota_borrower *b = &k->borrowers[shard];
    struct pr_slice row;
    if (b->missing)
        return;
    if (lower)
        sched_bounds_lower(&b->bounds);
    for (const struct pr_list *it = b->all.next; lower && it != &b->all; it = it->next)
        (void)sched_loan_cover(pr_list_entry(it, const struct quota_loan, of_borrower), 0);
    if (k->now.mono.ms >= k->write_at.ms && sched_bounds_write(&b->bounds, &row) && !k->act->store_bounds(k->data, shard, row))
        sched_quota_keeper_bounds_stored(k, k->now, shard, false);
}

/* ---- time ---- */

static pr_mono patience(const struct quota_keeper *k, const struct quota_borrower *b)
{
    if (b->missing)
        return pr_mono_add(k->since, QUOTA_LOAN_MS);
    return pr_list_empty(&b->all) ? PR_MONO_NEVER : pr_mono_add(b->heard, b->silent ? QUOTA_LOAN_MS : SILENT_MS);
}

static void lose_patience(struct quota_keeper *k, struct quota_borrower *b)
{
    struct pr_list *n;
    if (b->missing) {
        found(k, b);
    } else if (!b->silent) {
        set_silent(k, b, true);
    } else {
        b->listed = false;
        while ((n = pr_list_first(&b->all)) != NULL)
            loan_end(k, pr_list_entry(n, struct quota_loan, of_borrower));
    }
}

void sched_quota_keeper_tick(struct quota_keeper *k, struct pr_now now)
{
    struct pr_timer *t;
    bool hello = now.mono.ms >= k->hello_at.ms, lower = now.mono.ms >= k->lower_at.ms;
    k->now = now;
    for (uint32_t i = 0; i < k->n_shards; i++)
        if (now.mono.ms >= patience(k, &k->borrowers[i]).ms)
            lose_patience(k, &k->borrowers[i]);
    while ((t = pr_timerq_pop(&k->timers, now.mono.ms)) != NULL)
        sched_account_serve(k, pr_container_of(t, struct quota_account, timer));
    for (uint32_t i = 0; i < k->n_shards; i++) {
        if (k->borrowers[i].missing && hello)
            say(k, i, 0, 0, NULL, 0);
        write_bounds(k, i, lower);
        flush(k, i);
    }
    if (hello)
        k->hello_at = pr_mono_add(now.mono, HELLO_MS);
    if (lower)
        k->lower_at = pr_mono_add(now.mono, LOWER_MS);
}

pr_mono sched_quota_keeper_deadline(const struct quota_keeper *k)
{
    return (pr_mono){PR_MIN(pr_timerq_next(&k->timers), k->hello_at.ms)};
}

void sched_quota_keeper_free(struct quota_keeper *k)
{
    size_t it = 0;
    if (k == NULL)
        return;
    for (uint32_t i = 0; i < k->n_shards; i++) {
        struct pr_list *n;
        while ((n = pr_list_pop_front(&k->borrowers[i].all)) != NULL)
            pr_free(pr_list_entry(n, struct quota_loan, of_borrower));
        pr_map_fini(&k->borrowers[i].loans);
    }
    for (struct quota_account *a; (a = pr_map_next(&k->accounts, &it, NULL)) != NULL;)
        sched_account_free(a);
    pr_map_fini(&k->accounts);
    pr_map_fini(&k->by_id);
    pr_free(k);
}
