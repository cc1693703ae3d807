/* quota_account.c - who gets the next ticket of a quota. Classes take turns by their weights, and the shards within a
 * class get one each in turn, so that a shard with much mail does not keep the others from theirs. */
#include <string.h>

#include "scheduler/core/quota_keeper.h"

enum { BURST_MS = 100 /* what a rate allows in this time may come at once, and at least one message */ };
enum { SHORT_MS = 10000, PART_FOR_ONE = 8 };
static const unsigned strides[MAIL_CLASS_NR] = {
    [MAIL_CLASS_TRANSACTIONAL] = 1, [MAIL_CLASS_NORMAL] = 4, [MAIL_CLASS_BULK] = 16};

struct quota_account *sched_account_get(struct quota_keeper *k, struct pr_slice name, const struct sched_quota *limit)
{
    struct quota_account *a = pr_map_get_str(&k->accounts, name);
    if (a != NULL)
        return a;
    a = pr_calloc(1, sizeof *a + name.len + 1);
    if (name.len > 0)
        memcpy(a + 1, name.ptr, name.len);
    a->name = pr_slice((const char *)(a + 1), name.len);
    a->hash = pr_hash(a->name, 0) >> 16; /* the lower bits have chosen the keeper */
    a->id = ++k->ids;
    a->limit = *limit;
    a->filled = k->begun;
    pr_list_init(&a->loans);
    pr_list_init(&a->unrecorded);
    for (int c = 0; c < MAIL_CLASS_NR; c++)
        pr_list_init(&a->wanting[c]);
    pr_timer_init(&a->timer);
    (void)pr_map_put_str(&k->accounts, a->name, a);
    (void)pr_map_put(&k->by_id, a->id, a);
    return a;
}

void sched_account_free(struct quota_account *a)
{
    pr_free(a->budget.warmup);
    pr_free(a);
}

void sched_account_wake(struct quota_keeper *k, struct quota_account *a, uint64_t after_ms)
{
    uint64_t at = pr_mono_add(k->now.mono, PR_MAX(after_ms, (uint64_t)1)).ms;
    if (!pr_timer_armed(&a->timer) || at < a->timer.due_ms)
        pr_timerq_set(&k->timers, &a->timer, at);
}

/* ---- loans ---- */

void sched_loan_count(struct quota_loan *l, int by)
{
    l->account->out += by > 0 ? loan_out(l) : 0 - loan_out(l);
    l->account->unused += by > 0 ? loan_unused(l) : 0 - loan_unused(l);
}

void sched_loan_touch(struct quota_loan *l)
{
    if (!pr_list_linked(&l->dirty))
        pr_list_push_back(&l->of->dirty, &l->dirty);
}

void sched_loan_queue(struct quota_loan *l)
{
    struct quota_account *a = l->account;
    if (l->want <= loan_pending(l) || l->of->silent) {
        pr_list_remove(&l->wanting);
    } else if (!pr_list_linked(&l->wanting)) {
        a->pass[l->class_] = PR_MAX(a->pass[l->class_], a->last_pass);
        pr_list_push_back(&a->wanting[l->class_], &l->wanting);
    }
}

/* A budget needs no bounds, because its own row covers all that was lent. Of a rate it only matters who had any. */
bool sched_loan_cover(const struct quota_loan *l, uint64_t more)
{
    const struct quota_account *a = l->account;
    uint64_t n = loan_out(l) + more;
    if (a->limit.connections == 0)
        n = PR_MIN(n, (uint64_t)(a->limit.rate_count != 0));
    return sched_bounds_cover(&l->of->bounds, a->hash + l->class_, n);
}

/* ---- limits ---- */

/* What the shards that have not listed may have from the keeper before. */
static uint64_t unknown(const struct quota_keeper *k, const struct quota_account *a)
{
    uint64_t n = 0;
    for (uint32_t i = 0; k->n_missing > 0 && i < k->n_shards; i++)
        for (unsigned c = 0; k->borrowers[i].missing && c < MAIL_CLASS_NR; c++)
            n += sched_bounds_get(&k->borrowers[i].bounds, a->hash + c);
    return n;
}

static uint64_t room(const struct quota_account *a)
{
    uint64_t burst = PR_MAX(a->limit.rate_count * BURST_MS, a->limit.rate_per_ms),
             lent = a->unused * a->limit.rate_per_ms;
    return burst > lent ? burst - lent : 0;
}

static void fill(const struct quota_keeper *k, struct quota_account *a)
{
    pr_mono handover = pr_mono_add(k->since, QUOTA_HANDOVER_MS);
    if (a->limit.rate_count != 0 && a->filled.ms < handover.ms && unknown(k, a) > 0) {
        a->level = 0;
        a->filled.ms = PR_MIN(k->now.mono.ms, handover.ms);
    }
    uint64_t span = pr_mono_since(k->now.mono, a->filled), most = room(a);
    a->filled = k->now.mono;
    if (a->limit.rate_count == 0 || a->level >= most)
        return;
    a->level = span > (most - a->level) / a->limit.rate_count ? most : a->level + span * a->limit.rate_count;
}

void sched_account_settle(struct quota_keeper *k, struct quota_account *a)
{
    fill(k, a);
    sched_budget_settle(k, a);
}

void sched_account_refund(struct quota_account *a, uint64_t n)
{
    if (a->limit.rate_count != 0)
        a->level = PR_MIN(a->level + n * a->limit.rate_per_ms, room(a));
    a->budget.spent -= PR_MIN(n, a->budget.spent);
}

static bool has_room(struct quota_keeper *k, struct quota_account *a)
{
    const struct sched_quota *q = &a->limit;
    if (k->draining || (q->connections != 0 && a->out + unknown(k, a) >= q->connections))
        return false;
    if (q->rate_count == 0 || a->level >= q->rate_per_ms)
        return true;
    sched_account_wake(k, a, (q->rate_per_ms - a->level + q->rate_count - 1) / q->rate_count);
    return false;
}

/* ---- lending ---- */

static struct quota_loan *next_loan(const struct quota_account *a)
{
    int best = -1;
    for (int c = 0; c < MAIL_CLASS_NR; c++) {
        if (pr_list_empty(&a->wanting[c]) || sched_budget_empty(a, (enum mail_class)c))
            continue;
        if (best < 0 || a->pass[c] + strides[c] < a->pass[best] + strides[best])
            best = c;
    }
    return best < 0 ? NULL : pr_list_entry(a->wanting[best].next, struct quota_loan, wanting);
}

static void give(struct quota_account *a, struct quota_loan *l)
{
    a->budget.spent++;
    a->level -= a->limit.rate_count == 0 ? 0 : a->limit.rate_per_ms;
    a->last_pass = PR_MAX(a->last_pass, a->pass[l->class_]);
    a->pass[l->class_] += strides[l->class_];
    sched_loan_count(l, -1);
    l->given++;
    l->recalled = false;
    sched_loan_count(l, 1);
    pr_list_remove(&l->wanting);
    sched_loan_queue(l);
    sched_loan_touch(l);
}

/* Other mail may hold a ticket while it waits for a connection, or for a line of jobs. */
static void recall(struct quota_account *a)
{
    struct pr_list *it, *tmp;
    if (a->out == 0 || pr_list_empty(&a->wanting[MAIL_CLASS_TRANSACTIONAL]))
        return;
    pr_list_foreach (it, tmp, &a->loans) {
        struct quota_loan *l = pr_list_entry(it, struct quota_loan, of_account);
        if (l->class_ == MAIL_CLASS_TRANSACTIONAL || l->spare + (a->limit.connections != 0 ? l->busy : 0) == 0 ||
            l->recalled)
            continue;
        l->recalled = true;
        sched_loan_touch(l);
    }
}

/* Whoever has tickets ahead must return them, and tell what it has used. */
static void run_short(struct quota_keeper *k, struct quota_account *a)
{
    struct pr_list *it, *tmp;
    bool was_short = k->now.mono.ms < a->short_until.ms;
    a->short_until = pr_mono_add(k->now.mono, SHORT_MS);
    if (was_short)
        return;
    pr_list_foreach (it, tmp, &a->loans) {
        struct quota_loan *l = pr_list_entry(it, struct quota_loan, of_account);
        if (l->plenty)
            sched_loan_touch(l);
        l->plenty = false;
    }
}

static void lend(struct quota_keeper *k, struct quota_account *a)
{
    for (struct quota_loan *l; (l = next_loan(a)) != NULL;) {
        if (a->unused >= sched_budget_ahead(a) && loan_unused(l) > 0) {
            pr_list_remove(&l->wanting); /* until it has used what it has */
            run_short(k, a);
            continue;
        }
        if (!has_room(k, a)) {
            run_short(k, a);
            return;
        }
        if (!sched_budget_covered(k, a))
            return;
        if (!sched_loan_cover(l, 1)) {
            pr_list_push_back(&k->unrecorded, &a->unrecorded);
            return;
        }
        give(a, l);
    }
    if (k->draining || sched_budget_empty(a, MAIL_CLASS_BULK))
        run_short(k, a);
}

/* The most unused tickets for one loan. A shard that dies with them takes little from the others. */
static uint64_t most_ahead(const struct quota_account *a)
{
    const struct sched_quota *q = &a->limit;
    uint64_t most = PR_MIN(sched_budget_ahead(a), q->connections == 0 ? UINT64_MAX : (uint64_t)q->connections);
    if (q->rate_count != 0)
        most = PR_MIN(most, q->rate_count * BURST_MS / q->rate_per_ms);
    return q->calendar ? 0 : most / PART_FOR_ONE;
}

/* Half of each limit is left for those who ask when they need it. */
static bool has_plenty(const struct quota_keeper *k, const struct quota_account *a)
{
    const struct sched_quota *q = &a->limit;
    uint64_t part = sched_budget_ahead(a);
    return !k->draining && k->now.mono.ms >= a->short_until.ms &&
           (q->connections == 0 || 2 * (a->out + unknown(k, a)) < q->connections) &&
           (q->rate_count == 0 || 2 * a->level > q->rate_count * BURST_MS) &&
           (part == UINT64_MAX || (2 * a->unused < part &&
                                   a->budget.spent + a->budget.reserve[MAIL_CLASS_BULK] + 2 * part < a->budget.amount));
}

void sched_loan_stock(struct quota_keeper *k, struct quota_loan *l, uint64_t ahead)
{
    struct quota_account *a = l->account;
    uint64_t wanted = PR_MIN(ahead, most_ahead(a));
    if (wanted == 0 || !has_plenty(k, a))
        return;
    if (!l->plenty)
        sched_loan_touch(l);
    l->plenty = true;
    if (loan_unused(l) > wanted / 2)
        return;
    (void)sched_loan_cover(l, wanted - loan_unused(l)); /* in one write */
    while (loan_unused(l) < wanted && has_plenty(k, a) && sched_budget_covered(k, a) && sched_loan_cover(l, 1))
        give(a, l);
}

static void tell_empty(struct quota_account *a)
{
    struct pr_list *it, *tmp;
    unsigned before = a->empty;
    a->empty = 0;
    for (int c = 0; c < MAIL_CLASS_NR; c++)
        a->empty |= (unsigned)sched_budget_empty(a, (enum mail_class)c) << c;
    if (a->empty == before)
        return;
    pr_list_foreach (it, tmp, &a->loans)
        sched_loan_touch(pr_list_entry(it, struct quota_loan, of_account));
}

void sched_account_serve(struct quota_keeper *k, struct quota_account *a)
{
    pr_list_remove(&a->unrecorded);
    sched_account_settle(k, a);
    lend(k, a);
    recall(a);
    tell_empty(a);
    if (sched_budget_keep(k, a) || !pr_list_empty(&a->loans))
        return;
    if (a->limit.rate_count != 0 && a->level < room(a)) { /* a new account would be full */
        sched_account_wake(k, a, (room(a) - a->level) / a->limit.rate_count + 1);
        return;
    }
    pr_timerq_cancel(&k->timers, &a->timer);
    (void)pr_map_del(&k->by_id, a->id);
    (void)pr_map_del_str(&k->accounts, a->name);
    sched_account_free(a);
}
