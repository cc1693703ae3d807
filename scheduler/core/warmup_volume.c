#include "scheduler/core/warmup_volume.h"

#include "common/base/alloc.h"

enum {
    ACTIVE_PART = 10,  /* a day with less than this part of its budget belongs to a pause */
    PAUSE_DAYS = 30,   /* a pause of this length costs nothing, */
    DAYS_PER_STEP = 7, /* and then one step for so many days */
    KEPT_PART = 4,     /* of a reserve, after its release */
};

/* The least that a class leaves for higher ones. A small budget keeps a larger share, because chance matters more. */
static const struct {
    uint64_t percent, small_percent, small_messages;
} least_reserves[MAIL_CLASS_NR] = {[MAIL_CLASS_NORMAL] = {5, 10, 5}, [MAIL_CLASS_BULK] = {10, 40, 20}};
enum { RESERVE_PERCENT_MAX = 80 };

uint64_t sched_warmup_amount(const struct warmup_record *r, const struct quota_calendar *c)
{
    return c->cap ? c->days[0] : sched_warmup_budget(r, c->days, c->n_days);
}

uint64_t sched_warmup_accepted(const struct warmup_record *r)
{
    uint64_t sum = 0;
    for (int c = 0; c < MAIL_CLASS_NR; c++)
        sum += r->accepted[c];
    return sum;
}

/* ---- steps ---- */

static uint64_t step_by_date(const struct warmup_record *r, uint64_t day)
{
    return sched_warmup_step(&(struct warmup_record){.first_day = r->first_day, .day = day, .repeated = r->repeated});
}

static void set_step(struct warmup_record *r, uint64_t step)
{
    uint64_t days = r->day < r->first_day ? 0 : r->day - r->first_day + 1;
    r->repeated = days - PR_MIN(PR_MAX(step, (uint64_t)1), days);
}

static uint64_t steps_lost(const struct warmup_record *r, uint64_t day)
{
    return day < r->active_day + PAUSE_DAYS ? 0 : (day - r->active_day - PAUSE_DAYS) / DAYS_PER_STEP;
}

static void follow_volume(struct warmup_record *r, const struct warmup_record *before, const struct quota_calendar *c)
{
    uint64_t step = sched_warmup_step(before);
    if (step > 0 && step <= c->n_days && r->day > before->day) {
        uint64_t amount = c->days[step - 1], accepted = sched_warmup_accepted(before);
        if (accepted * ACTIVE_PART >= amount)
            r->active_day = before->day;
        step += !before->bad && accepted >= sched_warmup_needed(amount);
        if (step <= c->n_days)
            step -= PR_MIN(step, steps_lost(r, r->day) - steps_lost(r, before->day));
    }
    set_step(r, step);
}

/* A warm-up that had ended by the date stays so. Any other continues from the last day on which it carried mail. */
static void adopt(struct warmup_record *r, const struct quota_calendar *c)
{
    r->by_volume = true;
    if (step_by_date(r, c->by_volume_day) <= c->n_days)
        set_step(r, step_by_date(r, PR_MIN(r->day, r->active_day + 1)));
}

/* The memory of a busy day outlasts a weekend. */
static uint64_t faded(uint64_t messages, uint64_t days)
{
    for (; days > 0 && messages > 0; days--)
        messages = messages * 3 / 4;
    return messages;
}

bool sched_warmup_advance(struct warmup_record *r, const struct quota_calendar *c, pr_wall now)
{
    const struct warmup_record before = *r;
    bool turned = sched_warmup_turn(r, c->first_day, now), same = before.first_day == c->first_day;
    for (int i = 0; r->day > before.day && i < MAIL_CLASS_NR; i++)
        r->recent[i] = faded(PR_MAX(before.accepted[i], faded(before.recent[i], 1)), r->day - before.day - 1);
    r->by_volume = same && before.by_volume && !c->cap;
    r->active_day = same ? before.active_day : 0;
    if (same && !before.by_volume && before.lent > 0)
        r->active_day = before.day;
    if (r->by_volume)
        follow_volume(r, &before, c);
    else if (!c->cap && c->by_volume_day != 0)
        adopt(r, c);
    return turned || r->repeated != before.repeated;
}

/* ---- reserves ---- */

static uint64_t divide_up(uint64_t n, uint64_t by) { return (n + by - 1) / by; }

static uint64_t least_reserve(uint64_t amount, enum mail_class class_)
{
    uint64_t share = divide_up(amount * least_reserves[class_].percent, 100);
    uint64_t small_share = divide_up(amount * least_reserves[class_].small_percent, 100);
    return PR_MAX(share, PR_MIN(small_share, least_reserves[class_].small_messages));
}

static uint64_t still_expected(const struct warmup_record *r, unsigned class_)
{
    return 2 * r->recent[class_] - PR_MIN(2 * r->recent[class_], r->accepted[class_]);
}

uint64_t sched_warmup_reserve(const struct warmup_record *r, const struct quota_calendar *c, enum mail_class class_,
                              pr_wall now)
{
    uint64_t amount = sched_warmup_amount(r, c), expected = 0;
    if (amount == UINT64_MAX)
        return 0;
    for (unsigned higher = 0; higher < class_; higher++)
        expected += still_expected(r, higher);
    /* Normal mail cannot use what is kept for transactional mail, so it needs some room beside that. */
    if (class_ == MAIL_CLASS_BULK)
        expected =
            PR_MAX(expected, still_expected(r, MAIL_CLASS_TRANSACTIONAL) + least_reserve(amount, MAIL_CLASS_NORMAL));
    uint64_t reserve = PR_MIN(PR_MAX(least_reserve(amount, class_), expected), amount * RESERVE_PERCENT_MAX / 100);
    bool released = now.ms + WARMUP_RELEASE_MS >= (r->day + 1) * warmup_day_ms;
    return released ? divide_up(reserve, KEPT_PART) : reserve;
}
