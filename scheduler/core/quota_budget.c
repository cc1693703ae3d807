/* quota_budget.c - quotas for an hour or a day. An upper bound of what was lent is stored before it is lent, and the
 * next keeper begins there. Only a small part is stored ahead, because it is lost with the keeper. */
#include "scheduler/core/quota_keeper.h"
#include "scheduler/core/warmup_volume.h"

enum { AHEAD_PART = 64, LOOK_MS = 10000 /* the wall clock may be set, or the source suspended */ };
enum { RESERVE_DAYS = 30, SAVE_MS = 500 };

static bool is_limited(const struct quota_account *a)
{
    return a->limit.budget_ms != 0 && a->budget.amount != UINT64_MAX;
}

static uint64_t left_ms(const struct quota_keeper *k, const struct quota_account *a)
{
    uint64_t end = (a->budget.period + 1) * a->limit.budget_ms;
    return end > k->now.wall.ms ? end - k->now.wall.ms : 0;
}

static void put_row(struct quota_keeper *k, struct quota_account *a, uint64_t spent)
{
    struct quota_budget *b = &a->budget;
    const struct quota_spent row = {a->name, a->limit.budget_ms, b->period, spent, b->warmup};
    if (b->warmup != NULL)
        b->warmup->lent = spent;
    b->storing = k->act->store(k->data, a->id, &row);
    b->has_row = b->has_row || b->storing;
    b->unsaved = b->unsaved && !b->storing;
    if (!b->storing)
        sched_account_wake(k, a, QUOTA_AGAIN_MS);
}

void sched_budget_spoil(struct quota_keeper *k, struct quota_account *a, struct pr_slice why)
{
    struct quota_budget *b = &a->budget;
    if (b->warmup == NULL || !is_limited(a) || !sched_warmup_spoil(b->warmup, why))
        return;
    b->unsaved = true;
    k->act->tell(k->data, a->name, b->warmup, b->amount);
}

void sched_budget_accepted(struct quota_keeper *k, struct quota_account *a, enum mail_class class_, uint32_t n)
{
    struct quota_budget *b = &a->budget;
    if (n == 0 || b->warmup == NULL || !is_limited(a))
        return;
    /* A small budget is used up within SAVE_MS, and a new keeper would repeat its day. */
    uint64_t part = b->amount / AHEAD_PART + 1;
    bool fills_part = sched_warmup_accepted(b->warmup) % part + n >= part;
    b->warmup->accepted[class_] += n;
    if (fills_part)
        b->unsaved = true;
    else if (b->save_at.ms == 0)
        b->save_at = pr_mono_add(k->now.mono, SAVE_MS);
}

static void reserve_for_transactional(struct quota_budget *b, uint64_t messages)
{
    b->reserve[MAIL_CLASS_NORMAL] = b->reserve[MAIL_CLASS_BULK] = messages;
}

/* Returns the present day. */
static uint64_t read_calendar(struct quota_keeper *k, struct quota_account *a)
{
    struct quota_budget *b = &a->budget;
    struct quota_calendar c = {0};
    if (b->warmup == NULL)
        b->warmup = pr_new(struct warmup_record);
    if (!k->act->calendar(k->data, a->name, &c)) {
        b->amount = c.unknown ? 0 : UINT64_MAX;
        return b->period;
    }
    bool by_volume = b->warmup->by_volume;
    bool turned = sched_warmup_advance(b->warmup, &c, k->now.wall);
    b->unsaved = b->unsaved || (b->has_row && by_volume != b->warmup->by_volume);
    b->amount = sched_warmup_amount(b->warmup, &c);
    for (int i = 0; i < MAIL_CLASS_NR; i++)
        b->reserve[i] = sched_warmup_reserve(b->warmup, &c, (enum mail_class)i, k->now.wall);
    if (c.cap)
        return b->warmup->day;
    if (turned)
        k->act->tell(k->data, a->name, b->warmup, b->amount);
    if (c.trouble.len > 0)
        sched_budget_spoil(k, a, c.trouble);
    return b->warmup->day;
}

/* That a quota has had transactional mail is kept as a second account, whose period 0 lasts from 1970 until the reserve
 * ends. So it is stored, taken over and deleted like any budget, also by older versions. */
static struct quota_account *reserve_use(struct quota_keeper *k, const struct quota_account *a, bool create)
{
    struct pr_buf name = {0};
    pr_buf_add(&name, a->name);
    pr_buf_str(&name, " transactional");
    struct quota_account *use = create ? sched_account_get(k, pr_buf_slice(&name), &(struct sched_quota){.budget = 1})
                                       : pr_map_get_str(&k->accounts, pr_buf_slice(&name));
    pr_buf_fini(&name);
    return use;
}

void sched_budget_use_reserve(struct quota_keeper *k, struct quota_account *a)
{
    uint64_t until_ms = (k->now.wall.ms / warmup_day_ms + 1 + RESERVE_DAYS) * warmup_day_ms;
    struct quota_account *use = reserve_use(k, a, true);
    reserve_for_transactional(&a->budget, a->limit.reserve);
    if (use->limit.budget_ms == until_ms)
        return;
    use->limit.budget_ms = until_ms;
    use->budget.period = 0;
    use->budget.bound = 1;
    use->budget.unsaved = true;
    (void)sched_budget_keep(k, use);
}

void sched_quota_keeper_recovered(struct quota_keeper *k, uint64_t at_ms, uint64_t spent_ms)
{
    k->recovered_ms = at_ms;
    k->spent_ms = spent_ms;
}

static bool is_in_period(const struct quota_account *a, uint64_t ms)
{
    return ms != 0 && ms / a->limit.budget_ms == a->budget.period;
}

/* A replica that was current lacks at most the row that was being stored, because a keeper stores one at a time. */
static void make_up_for_recovery(const struct quota_keeper *k, struct quota_account *a)
{
    struct quota_budget *b = &a->budget;
    if (!is_limited(a) || b->period == 0 || b->made_up || pr_list_empty(&a->loans))
        return;
    b->made_up = true;
    if (is_in_period(a, k->spent_ms))
        b->spent = PR_MAX(b->spent, b->amount);
    else if (is_in_period(a, k->recovered_ms))
        b->spent = PR_MAX(b->spent, PR_MIN(b->spent + sched_budget_ahead(a), b->amount));
}

void sched_budget_settle(struct quota_keeper *k, struct quota_account *a)
{
    struct quota_budget *b = &a->budget;
    if (a->limit.budget_ms == 0)
        return;
    uint64_t period = k->now.wall.ms / a->limit.budget_ms;
    b->amount = a->limit.budget == 0 ? UINT64_MAX : a->limit.budget;
    reserve_for_transactional(b, a->limit.reserve_if_used && reserve_use(k, a, false) == NULL ? 0 : a->limit.reserve);
    if (a->limit.calendar)
        period = read_calendar(k, a);
    /* Clocks of leaders differ, which does not bring back the period before. One that was far ahead was wrong. */
    if (period != b->period && period + 1 != b->period) {
        b->period = period;
        b->spent = a->out; /* what is on its way may end in this period, or come back */
        b->bound = 0;
        b->turned = true;
    }
    make_up_for_recovery(k, a);
}

bool sched_budget_empty(const struct quota_account *a, enum mail_class class_)
{
    uint64_t reserve = PR_MIN(a->budget.reserve[class_], a->budget.amount);
    return is_limited(a) && a->budget.spent >= a->budget.amount - reserve;
}

uint64_t sched_quota_keeper_used(const struct quota_keeper *k, struct pr_now now, struct pr_slice tenant)
{
    struct pr_buf name = {0};
    pr_buf_add(&name, tenant);
    pr_buf_char(&name, QUOTA_NAME_MARK);
    const struct quota_account *a = pr_map_get_str(&k->accounts, pr_buf_slice(&name));
    pr_buf_fini(&name);
    if (a == NULL || a->limit.budget_ms == 0 || a->budget.period < now.wall.ms / a->limit.budget_ms)
        return 0;
    return a->budget.spent - PR_MIN(a->budget.spent, a->unused);
}

uint64_t sched_budget_ahead(const struct quota_account *a)
{
    return is_limited(a) ? PR_MAX(a->budget.amount / AHEAD_PART, (uint64_t)1) : UINT64_MAX;
}

bool sched_budget_covered(struct quota_keeper *k, struct quota_account *a)
{
    const struct quota_budget *b = &a->budget;
    if (!is_limited(a) || b->spent < b->bound)
        return true;
    if (!b->storing)
        put_row(k, a, b->spent + PR_MIN(sched_budget_ahead(a), b->amount - b->spent));
    return false;
}

uint32_t sched_budget_use_ms(const struct quota_keeper *k, const struct quota_account *a)
{
    return is_limited(a) ? (uint32_t)PR_MIN(left_ms(k, a), (uint64_t)QUOTA_USE_MS) : QUOTA_USE_MS;
}

bool sched_budget_keep(struct quota_keeper *k, struct quota_account *a)
{
    struct quota_budget *b = &a->budget;
    if (a->limit.budget_ms == 0)
        return false;
    if (b->save_at.ms > k->now.mono.ms) {
        sched_account_wake(k, a, b->save_at.ms - k->now.mono.ms);
    } else if (b->save_at.ms != 0) {
        b->save_at.ms = 0;
        b->unsaved = true;
    }
    if (b->unsaved && !b->storing)
        put_row(k, a, b->bound);
    if (b->warmup != NULL || b->storing || b->bound > 0 || !pr_list_empty(&a->loans)) {
        uint64_t left = left_ms(k, a);
        sched_account_wake(k, a, left > 0 && left < LOOK_MS ? left : LOOK_MS);
        return true;
    }
    if (b->has_row)
        (void)k->act->store(k->data, a->id, &(struct quota_spent){.name = a->name});
    return false;
}

void sched_quota_keeper_spent(struct quota_keeper *k, const struct quota_spent *row)
{
    const struct sched_quota limit = {
        .budget = row->spent, .budget_ms = row->budget_ms, .calendar = row->warmup != NULL};
    if (row->budget_ms == 0 || pr_map_get_str(&k->accounts, row->name) != NULL)
        return;
    struct quota_account *a = sched_account_get(k, row->name, &limit);
    a->budget = (struct quota_budget){.period = row->period, .spent = row->spent, .bound = row->spent, .has_row = true};
    if (row->warmup != NULL)
        a->budget.warmup = pr_memdup(row->warmup, sizeof *row->warmup);
    sched_account_wake(k, a, LOOK_MS);
}

void sched_quota_keeper_forget(struct quota_keeper *k, struct pr_now now, struct pr_slice name)
{
    struct quota_account *a = pr_map_get_str(&k->accounts, name);
    if (a == NULL)
        return;
    k->now = now;
    a->budget.spent = a->out;
    a->budget.bound = 0;
    a->budget.turned = true;
    sched_account_serve(k, a);
}

void sched_quota_keeper_stored(struct quota_keeper *k, struct pr_now now, uint64_t id, uint64_t period, uint64_t spent,
                               bool ok)
{
    struct quota_account *a = pr_map_get(&k->by_id, id);
    if (a == NULL)
        return;
    struct quota_budget *b = &a->budget;
    k->now = now;
    b->storing = false;
    b->unsaved = b->unsaved || (!ok && b->warmup != NULL);
    if (ok && period == b->period)
        b->bound = PR_MAX(b->bound, spent);
    if (ok)
        sched_account_serve(k, a);
    else
        sched_account_wake(k, a, QUOTA_AGAIN_MS);
}
