#include "scheduler/core/forecast.h"

#include "common/base/alloc.h"
#include "scheduler/core/warmup_volume.h"

enum { DAYS_MAX = 366, FEW_MESSAGES = 2, UNFORESEEN_PART = 50 };

/* Uses what the class may have of the record's day until that time, and returns it. */
static uint64_t fill_day(const struct forecast *f, struct forecast_budget *b, pr_wall until)
{
    struct warmup_record *r = &b->record;
    uint64_t amount = sched_warmup_amount(r, &b->calendar), used = r->lent;
    bool released = until.ms + WARMUP_RELEASE_MS >= (r->day + 1) * warmup_day_ms;
    bool opens = !released && r->day * warmup_day_ms > f->from.ms && /* the waiting mail is first at midnight */
                 sched_hours_are_open(f->hours, r->day * warmup_day_ms);
    uint64_t absent = f->at_best && !released ? UINT64_MAX : f->at_best || opens ? FEW_MESSAGES : 0;
    for (unsigned higher = 0; higher < f->class_; higher++) {
        uint64_t expected = PR_MAX(r->accepted[higher], r->recent[higher] - PR_MIN(r->recent[higher], absent));
        used += expected - r->accepted[higher];
        r->accepted[higher] = expected;
    }
    used += sched_warmup_reserve(r, &b->calendar, f->class_, until);
    r->accepted[f->class_] = amount;
    return amount - PR_MIN(amount, used);
}

static uint64_t room_of(const struct forecast *f, struct forecast_budget b, pr_wall until)
{
    uint64_t room = 0;
    pr_wall at = f->from;
    for (unsigned day = 0; day <= DAYS_MAX && at.ms <= until.ms; day++) {
        (void)sched_warmup_advance(&b.record, &b.calendar, at);
        uint64_t midnight = (b.record.day + 1) * warmup_day_ms;
        pr_wall last = {sched_hours_last(f->hours, at.ms, PR_MIN(until.ms, midnight - 1))};
        at.ms = midnight;
        if (f->hours != NULL && last.ms == 0)
            continue;
        if (sched_warmup_amount(&b.record, &b.calendar) == UINT64_MAX)
            return UINT64_MAX;
        room += fill_day(f, &b, last);
    }
    return room;
}

uint64_t sched_forecast_room(const struct forecast *f, pr_wall until)
{
    uint64_t sum = 0;
    until.ms = PR_MAX(until.ms, f->from.ms);
    for (size_t i = 0; i < f->n; i++) {
        uint64_t room = room_of(f, f->budgets[i], until);
        if (room == UINT64_MAX)
            return room;
        sum += room;
    }
    return sum;
}

pr_wall sched_forecast_last_opening(pr_wall time)
{
    uint64_t midnight = time.ms - time.ms % warmup_day_ms, release = midnight + warmup_day_ms - WARMUP_RELEASE_MS;
    return (pr_wall){time.ms < release ? midnight : release};
}

pr_wall sched_forecast_end(const struct forecast *f, uint64_t messages)
{
    uint64_t step = f->hours != NULL ? HOURS_MINUTE_MS : WARMUP_RELEASE_MS;
    uint64_t low = f->from.ms / step, never = low + DAYS_MAX * warmup_day_ms / step;
    for (uint64_t high = never; low < high;) {
        uint64_t middle = low + (high - low) / 2;
        if (sched_forecast_room(f, (pr_wall){middle * step}) >= messages)
            high = middle;
        else
            low = middle + 1;
    }
    return (pr_wall){low == never ? 0 : PR_MAX(low * step, f->from.ms)};
}

pr_wall sched_forecast_earliest(struct forecast f, uint64_t messages)
{
    f.at_best = true;
    return sched_forecast_end(&f, messages - PR_MIN(messages - 1, FEW_MESSAGES + messages / UNFORESEEN_PART));
}

static bool expects_other_mail(const struct forecast *f)
{
    for (const struct forecast_budget *b = f->budgets; b < f->budgets + f->n; b++)
        for (unsigned higher = 0; higher < f->class_; higher++)
            if (b->record.accepted[higher] + b->record.recent[higher] > 0)
                return true;
    return false;
}

pr_wall sched_forecast_latest(struct forecast f, uint64_t messages, bool begins_now)
{
    uint64_t today = f.from.ms / warmup_day_ms, midnight = (today + 1) * warmup_day_ms;
    messages += messages / UNFORESEEN_PART;
    pr_wall end = sched_forecast_end(&f, messages);
    if (end.ms == 0 || (begins_now && end.ms == midnight && f.from.ms + WARMUP_RELEASE_MS >= midnight))
        return end;
    uint64_t days = expects_other_mail(&f) ? 1 : (end.ms - sched_forecast_last_opening(f.from).ms) / warmup_day_ms;
    return sched_forecast_end(&f, messages + FEW_MESSAGES * PR_MAX(days, UINT64_C(1)));
}
