#include "scheduler/objective/deadlines.h"

#include "common/base/alloc.h"

static bool is_counted(const struct deadlines *d, struct due_message m) { return m.due_ms / 1000 < d->counted_s; }

void sched_deadlines_add(struct deadlines *d, struct due_message m)
{
    sched_waits_add(&d->classes[m.class_].waits, m.due_ms / 1000);
    d->classes[m.class_].late_waiting += is_counted(d, m);
}

void sched_deadlines_remove(struct deadlines *d, struct due_message m)
{
    struct class_deadlines *c = &d->classes[m.class_];
    sched_waits_remove(&c->waits, m.due_ms / 1000);
    c->late_waiting -= c->late_waiting > 0 && is_counted(d, m);
}

static void count(struct deadlines *d, enum mail_class class_, enum tally_result result, uint64_t messages, pr_wall now)
{
    d->classes[class_].totals[result] += messages;
    if (class_ == MAIL_CLASS_TRANSACTIONAL)
        sched_tally_add(&d->tally, now, result, messages);
}

void sched_deadlines_end(struct deadlines *d, struct due_message m, bool delivered, pr_wall now)
{
    bool late = now.ms > m.due_ms + d->within_ms;
    if (!is_counted(d, m) && (late || delivered))
        count(d, m.class_, late ? TALLY_LATE : TALLY_ON_TIME, 1, now);
}

uint64_t sched_deadlines_overdue_s(const struct deadlines *d, pr_wall now)
{
    return (now.ms - PR_MIN(now.ms, d->within_ms)) / 1000;
}

uint64_t sched_deadlines_uncounted(const struct deadlines *d, enum mail_class class_, uint64_t until_s)
{
    return sched_waits_count(&d->classes[class_].waits, d->counted_s, until_s);
}

void sched_deadlines_advance(struct deadlines *d, uint64_t until_s, pr_wall now)
{
    for (unsigned c = 0; c < MAIL_CLASS_NR; c++) {
        uint64_t late = sched_deadlines_uncounted(d, c, until_s);
        d->classes[c].late_waiting += late;
        count(d, c, TALLY_LATE, late, now);
    }
    d->counted_s = PR_MAX(d->counted_s, until_s);
    if (d->counted_s <= now.ms / 1000)
        return;
    d->counted_s = until_s; /* the clock was set back, and new mail would look as if it had been counted */
    for (unsigned c = 0; c < MAIL_CLASS_NR; c++)
        d->classes[c].late_waiting = sched_waits_count(&d->classes[c].waits, 0, until_s);
}

uint64_t sched_deadlines_oldest_ms(const struct deadlines *d, enum mail_class class_, pr_wall now)
{
    uint64_t first_s = sched_waits_first_s(&d->classes[class_].waits);
    return first_s < now.ms / 1000 ? now.ms - (first_s + 1) * 1000 : 0;
}

void sched_deadlines_fini(struct deadlines *d)
{
    for (unsigned c = 0; c < MAIL_CLASS_NR; c++)
        sched_waits_fini(&d->classes[c].waits);
    *d = (struct deadlines){0};
}
