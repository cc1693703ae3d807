/* Credit: how many jobs each shard may send to this lane for a destination.
 *
 * The lane wants slots x (1 + prefetch) jobs in hand, fewer when the rate is low or the lane is full. A quick host takes these sooner
 * than a shard can commit others; then it wants as many as the host has taken in the last PACE_MS. It divides them among the shards that
 * ask, by weight. Seats left over go first to the shards that have mail, and of those to the ones served least so far,
 * so with one slot and many shards they take turns. A shard may send in all, since its term began:
 *   allowed = received + max(0, share - in hand)
 * The number is absolute, so a lost or repeated message does no harm. While there are slots it never decreases: when a share moves to another
 * shard, that takes effect as the first one uses up its credit. A demand stays valid until the next one from that
 * shard. */
#include "common/base/assert.h"
#include "deliverer/core/lane_internal.h"

static uint64_t past_key(const struct dlv_dest *d, const struct dlv_shard *s)
{
    return pr_hash(pr_buf_slice(&d->key), s->past.seed);
}

struct dlv_account *dlv_account_get(struct dlv_dest *d, struct dlv_shard *s)
{
    struct pr_list *it, *tmp;
    uint64_t least = UINT64_MAX;
    pr_list_foreach(it, tmp, &d->accounts)
    {
        struct dlv_account *a = pr_list_entry(it, struct dlv_account, of_dest);
        if (a->shard == s)
            return a;
        least = PR_MIN(least, a->served);
    }
    struct dlv_account *a = pr_new(struct dlv_account);
    a->dest = d;
    a->shard = s;
    s->n_accounts++;
    a->term = s->term;
    a->weight = 1;
    a->served = least == UINT64_MAX ? 0 : least;
    void *past = pr_map_del(&s->past, past_key(d, s));
    a->received = a->allowed = past == NULL ? 0 : (uint64_t)(uintptr_t)past - 1;
    pr_list_init(&a->changed);
    pr_list_init(&a->of_dest);
    pr_list_push_back(&d->accounts, &a->of_dest);
    return a;
}

void dlv_account_free(struct dlv_account *a)
{
    pr_assert(a->in_hand == 0);
    /* Keep the counter, so that it continues if the destination comes back within the term. */
    if (a->received > 0 && a->term == a->shard->term)
        (void)pr_map_put(&a->shard->past, past_key(a->dest, a->shard), (void *)(uintptr_t)(a->received + 1));
    a->shard->n_accounts--;
    pr_list_remove(&a->of_dest);
    pr_list_remove(&a->changed);
    pr_free(a);
}

bool dlv_lane_wants_renewal(const struct dlv_lane *l, uint32_t node)
{
    enum { PAST_MAX_IDLE = 1 << 14, PAST_MAX_BUSY = 1 << 18 };
    size_t past = 0;
    for (uint32_t shard = 0; shard < l->shards_end; shard++)
        if (dlv_lane_leader(l, shard) == node)
            past += pr_map_count(&l->shards[shard]->past);
    return past >= (l->n_jobs == 0 ? PAST_MAX_IDLE : PAST_MAX_BUSY);
}

void dlv_credit_begin(struct dlv_lane *l, struct dlv_shard *s)
{
    struct pr_list *it, *tmp, *at, *next;
    pr_map_fini(&s->past);
    pr_map_init(&s->past, l->o.seed);
    pr_list_foreach(it, tmp, &l->all)
    {
        struct dlv_dest *d = pr_list_entry(it, struct dlv_dest, all);
        pr_list_foreach(at, next, &d->accounts)
        {
            struct dlv_account *a = pr_list_entry(at, struct dlv_account, of_dest);
            if (a->shard != s)
                continue;
            a->term = s->term;
            a->received = a->allowed = a->next_allowed = 0;
            a->backlog = 0;
            pr_list_remove(&a->changed);
            dlv_dest_touch(l, d);
        }
    }
}

void dlv_lane_demand(struct dlv_lane *l, uint32_t shard, uint64_t term, struct pr_slice destination, struct pr_slice pool,
                     uint32_t backlog, uint32_t weight, pr_mono now)
{
    struct dlv_shard *s = dlv_shard_get(l, shard);
    if (s == NULL || term != s->term)
        return;
    struct dlv_dest *d = backlog > 0 ? dlv_dest_get(l, destination, pool) : dlv_dest_find(l, destination, pool);
    if (d == NULL)
        return;
    struct dlv_account *a = dlv_account_get(d, s);
    a->backlog = backlog;
    a->weight = PR_MAX(weight, 1u);
    a->force = true;
    a->urgent = a->asks_why = a->declined = false;
    if (backlog > 0)
        a->asked = now;
    dlv_dest_touch(l, d);
}

void dlv_credit_explain(struct dlv_lane *l, struct dlv_dest *d)
{
    for (struct pr_list *it = d->accounts.next; it != &d->accounts; it = it->next) {
        struct dlv_account *a = pr_list_entry(it, struct dlv_account, of_dest);
        if (!a->asks_why || !a->shard->led || a->term != a->shard->term)
            continue;
        a->asks_why = false;
        a->explained = true;
        a->next_allowed = PR_MAX(a->next_allowed, a->allowed);
        if (!pr_list_linked(&a->changed))
            pr_list_push_back(&l->credits, &a->changed);
    }
}

/* The remote host is slow or has asked for a pause, or the rate or the lane's own limits hold the mail back. */
static bool knows_reason(const struct dlv_lane *l, const struct dlv_dest *d, pr_mono now)
{
    return d->opening + d->busy > 0 || now.ms < d->silent_until.ms || pr_fair_claim_waits(&d->crowd) || l->n_jobs >= l->o.jobs_max ||
           dlv_admission_waits(d) || (d->slots > 0 && (dlv_gcra_next(&d->rate).ms > now.ms || dlv_openings_wait(&d->openings)));
}

void dlv_lane_demand_marks(struct dlv_lane *l, uint32_t shard, struct pr_slice destination, struct pr_slice pool, bool urgent,
                           bool asks_why, pr_mono now)
{
    struct dlv_dest *d = urgent || asks_why ? dlv_dest_find(l, destination, pool) : NULL;
    struct dlv_shard *s = d == NULL ? NULL : dlv_shard_get(l, shard);
    if (s == NULL)
        return;
    struct dlv_account *a = dlv_account_get(d, s);
    a->urgent = urgent;
    a->asks_why = asks_why;
    if (asks_why && knows_reason(l, d, now))
        dlv_credit_explain(l, d);
    else if (asks_why)
        dlv_gate_ask(d);
}

bool dlv_credit_urgent(const struct dlv_dest *d)
{
    for (const struct pr_list *it = d->accounts.next; it != &d->accounts; it = it->next) {
        const struct dlv_account *a = pr_list_entry(it, const struct dlv_account, of_dest);
        if (a->urgent && a->backlog > 0 && a->shard->led)
            return true;
    }
    return false;
}

uint64_t dlv_credit_backlog(const struct dlv_dest *d)
{
    uint64_t n = 0;
    for (const struct pr_list *it = d->accounts.next; it != &d->accounts; it = it->next) {
        const struct dlv_account *a = pr_list_entry(it, const struct dlv_account, of_dest);
        if (a->shard->led)
            n += a->backlog;
    }
    return n;
}

static void count_pace(struct dlv_dest *d, pr_mono now)
{
    uint64_t passed = pr_mono_since(now, d->pace_since);
    if (passed < PACE_MS)
        return;
    d->pace = (uint32_t)((uint64_t)d->taken * PACE_MS / passed);
    d->taken = 0;
    d->pace_since = now;
}

static uint32_t capacity(const struct dlv_lane *l, const struct dlv_dest *d, pr_mono now)
{
    if (l->drained || l->full || !dest_fresh(d, now) || l->n_jobs >= l->o.jobs_max || dlv_admission_waits(d))
        return 0;
    uint64_t slots = PR_MIN(d->slots, l->o.connections_max);
    if (dlv_reach_holds_back(l, d))
        slots = PR_MIN(slots, (uint64_t)dlv_reach_working(d));
    /* Jobs for a host that does not answer stay here for minutes. */
    uint64_t most = d->idle + d->busy == 0 ? UNPROVEN_JOBS : l->o.jobs_max;
    uint64_t ahead = PR_MAX(slots * (1 + l->o.prefetch), PR_MIN((uint64_t)d->pace, slots * QUICK_JOBS));
    uint64_t n = l->n_jobs < l->o.jobs_max / 2 ? ahead : slots;
    n = PR_MIN(n, most);
    /* At a low rate more jobs would only wait here. */
    return (uint32_t)PR_MIN(n, (uint64_t)dlv_gcra_within(&d->rate, now, RATE_AHEAD_MS) + 1);
}

static bool asks(const struct dlv_account *a, pr_mono now)
{
    return a->shard->led && !a->shard->silent &&
           (a->backlog > 0 || a->in_hand > 0 || pr_mono_since(now, a->asked) < DEMAND_STICKY_MS);
}

static bool comes_first(const struct dlv_account *a, const struct dlv_account *b)
{
    return (a->backlog > 0) != (b->backlog > 0) ? a->backlog > 0 : a->served < b->served;
}

static void sort_for_seats(struct dlv_account **list, size_t n)
{
    for (size_t i = 1; i < n; i++) {
        struct dlv_account *a = list[i];
        size_t at = i;
        for (; at > 0 && comes_first(a, list[at - 1]); at--)
            list[at] = list[at - 1];
        list[at] = a;
    }
}

/* Credit is never taken back, so other mail uses up what transactional mail has left. That mail then stays in hand
 * while the other shards' transactional mail overtakes it. So a shard always gets one place for its own. */
static uint32_t urgent_share(const struct dlv_account *a)
{
    uint32_t one_more = a->urgent_in_hand == 0 ? a->in_hand - a->stranded + 1 : 0;
    return PR_MIN(PR_MAX(a->share + URGENT_JOBS, one_more), a->share + URGENT_JOBS_MAX);
}

static void share_out(struct dlv_account **list, size_t n, uint32_t total)
{
    uint64_t weights = 0;
    uint32_t given = 0;
    for (size_t i = 0; i < n; i++)
        weights += list[i]->weight;
    for (size_t i = 0; i < n; i++) {
        list[i]->share = (uint32_t)((uint64_t)total * list[i]->weight / weights);
        given += list[i]->share;
    }
    sort_for_seats(list, n);
    for (size_t i = 0; i < n && given < total; i++, given++)
        list[i]->share++;
    for (size_t i = 0; i < n && total > 0; i++)
        if (list[i]->urgent && list[i]->backlog > 0)
            list[i]->share = urgent_share(list[i]);
}

/* Send a new credit only if it is large enough, or if the shard may soon run out. */
static bool worth_telling(const struct dlv_account *a, uint64_t allowed)
{
    if (a->force && a->share > 0)
        return true;
    if (allowed <= a->allowed)
        return false;
    uint64_t left = a->allowed > a->received ? a->allowed - a->received : 0;
    return left <= a->share / 2 || allowed - a->allowed > a->share / 4;
}

static void tell(struct dlv_lane *l, struct dlv_account *a)
{
    uint64_t allowed = a->received + a->share - PR_MIN(a->share, a->in_hand - a->stranded);
    /* Otherwise the next message would be committed as a job, only to be given back. */
    bool revoked = a->dest->slots == 0 && allowed < a->allowed;
    a->next_allowed = revoked ? allowed : PR_MAX(allowed, a->allowed);
    if (!a->shard->led || a->term != a->shard->term || !(revoked || worth_telling(a, allowed)))
        return;
    a->force = false;
    if (!pr_list_linked(&a->changed))
        pr_list_push_back(&l->credits, &a->changed);
}

/* Only a few lanes hear of a demand. One that may never serve it says so, and the shard tells another. */
static void decline(struct dlv_lane *l, struct dlv_account *a)
{
    bool unable = l->drained || lane_clogged(l) || l->reach.ailing || a->dest->reach.failing;
    a->declines = unable && a->share == 0 && a->backlog > 0 && !a->declined && a->shard->led && a->term == a->shard->term;
    if (a->declines && !pr_list_linked(&a->changed))
        pr_list_push_back(&l->credits, &a->changed);
}

void dlv_credit_settle(struct dlv_lane *l, struct dlv_dest *d, pr_mono now)
{
    struct dlv_account *list[DLV_SHARDS_MAX];
    size_t n = 0;
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &d->accounts)
    {
        struct dlv_account *a = pr_list_entry(it, struct dlv_account, of_dest);
        a->share = 0;
        if (asks(a, now))
            list[n++] = a;
    }
    count_pace(d, now);
    if (n > 0)
        share_out(list, n, capacity(l, d, now));
    pr_list_foreach(it, tmp, &d->accounts)
    {
        tell(l, pr_list_entry(it, struct dlv_account, of_dest));
        decline(l, pr_list_entry(it, struct dlv_account, of_dest));
    }
}

bool dlv_lane_next_credit(struct dlv_lane *l, struct dlv_credit *ret)
{
    struct pr_list *node = pr_list_pop_front(&l->credits);
    if (node == NULL)
        return false;
    struct dlv_account *a = pr_list_entry(node, struct dlv_account, changed);
    a->allowed = a->next_allowed;
    *ret = (struct dlv_credit){a->shard->number, a->term, dlv_dest_name(a->dest), dlv_dest_pool(a->dest), a->allowed,
                               a->explained, a->declines, a->dest->rate.count != 0};
    if (a->declines)
        a->declined = a->force = true;
    a->explained = a->declines = false;
    return true;
}
