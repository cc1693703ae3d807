#include "scheduler/core/message_times.h"

#include "common/base/alloc.h"

enum { HELD_AGAIN_MS = 3600000, RESUMED_TRY_MS = 600000 };

struct sched_times sched_times_of(const struct mail_envelope *e, uint64_t received_ms)
{
    struct sched_times t = {.lifetime_ms = (uint64_t)e->lifetime_s * 1000, .arrival = e->arrival};
    uint64_t arrival = e->arrival.ms, by = e->timing.by.ms;
    if (e->timing.release.ms > arrival)
        t.release_ms = received_ms + (e->timing.release.ms - arrival);
    if (e->timing.by_mode == MAIL_BY_RETURN)
        t.return_ms = received_ms + (by > arrival ? by - arrival : 0);
    /* If it was late when it arrived, the host before us has told the sender. */
    if (e->timing.by_mode == MAIL_BY_NOTIFY && by > arrival)
        t.notify_ms = received_ms + (by - arrival);
    /* A server that hands over its queue by plain SMTP cannot say whether it has warned. */
    if (e->imported.warned)
        t.warned_ms = UINT64_MAX;
    else if (e->imported.key.len == 0 && e->imported.at.ms > arrival)
        t.warned_ms = received_ms + (e->imported.at.ms - arrival);
    return t;
}

uint64_t sched_times_by_deadline(const struct sched_times *t, uint64_t now_ms, uint64_t at_ms)
{
    uint64_t deadline = PR_MAX(t->return_ms, t->notify_ms);
    return deadline > now_ms ? PR_MIN(at_ms, deadline) : at_ms;
}

bool sched_times_is_default(uint64_t lifetime_ms, uint64_t of_queue_ms)
{
    return lifetime_ms == of_queue_ms && lifetime_ms >= SCHED_DEFAULT_LIFETIME_MS;
}

uint64_t sched_times_last_expiry(const struct sched_times *t, uint64_t received_ms, uint64_t expiry_ms)
{
    uint64_t start_ms = PR_MAX(received_ms, t->release_ms);
    bool pauses = t->lifetime_ms == 0 && t->return_ms == 0 && expiry_ms >= start_ms + SCHED_DEFAULT_LIFETIME_MS;
    return pauses ? PR_MAX(expiry_ms, start_ms + (uint64_t)SCHED_AGE_MAX_DAYS * SCHED_DAY_MS) : expiry_ms;
}

struct sched_plan sched_times_plan(const struct sched_times *t, uint64_t now_ms, uint64_t lifetime_ms,
                                   uint64_t warning_ms)
{
    uint64_t due = PR_MAX(now_ms, t->release_ms);
    uint64_t end = due + (t->lifetime_ms != 0 ? PR_MIN(t->lifetime_ms, lifetime_ms) : lifetime_ms);
    uint64_t expiry = t->return_ms != 0 ? PR_MIN(end, t->return_ms) : end;
    uint64_t check = warning_ms == 0 ? expiry : PR_MIN(due + warning_ms, expiry);
    return (struct sched_plan){due, expiry, sched_times_by_deadline(t, now_ms, check)};
}

struct sched_plan sched_times_resume(struct sched_plan plan, const struct mail_imported *m, uint64_t now_ms)
{
    uint64_t retry = PR_MIN(now_ms + (m->retry.ms > m->at.ms ? m->retry.ms - m->at.ms : 0), plan.expiry_ms);
    plan.due_ms = PR_MAX(plan.due_ms, now_ms);
    plan.due_ms = PR_MAX(plan.due_ms, retry);
    plan.check_ms = PR_MAX(plan.check_ms, plan.due_ms + RESUMED_TRY_MS);
    return plan;
}

uint64_t sched_times_postpone(const struct sched_checked *m, uint64_t withheld_since_ms, uint64_t now_ms)
{
    uint64_t checked_ms = m->check_ms - PR_MIN(m->check_ms, (uint64_t)(m->held ? HELD_AGAIN_MS : SCHED_DAY_MS));
    uint64_t since_ms = PR_MAX(withheld_since_ms, checked_ms);
    since_ms = PR_MAX(since_ms, m->times.release_ms);
    if (since_ms >= now_ms || m->last_expiry_ms <= m->expiry_ms)
        return m->expiry_ms;
    uint64_t expiry_ms = PR_MAX(m->expiry_ms, m->check_ms) + now_ms - since_ms;
    return PR_MIN(expiry_ms, m->last_expiry_ms);
}

/* The sender is warned once after queue.delay_warning, and once when a deadline has passed (RFC 2852 4.1.3). */
static struct sched_check check_delay(const struct sched_checked *m, uint64_t now_ms, uint64_t warning_ms)
{
    const struct sched_times *t = &m->times;
    uint64_t warn_ms = PR_MAX(m->received_ms, t->release_ms) + warning_ms;
    bool early = now_ms < t->release_ms; /* a hold has moved the check */
    bool owed = !m->warned && warning_ms != 0 && warn_ms >= t->warned_ms;
    bool overdue = t->notify_ms != 0 && now_ms >= t->notify_ms && m->check_ms <= t->notify_ms;
    bool warns = !early && (overdue || (owed && now_ms >= warn_ms));
    uint64_t next = early || (owed && !warns) ? PR_MIN(warn_ms, m->expiry_ms) : m->expiry_ms;
    if (m->part_ms != 0)
        next = PR_MIN(next, m->part_ms);
    if (!early && m->last_expiry_ms > m->expiry_ms)
        next = PR_MIN(next, now_ms + SCHED_DAY_MS);
    return (struct sched_check){warns ? SCHED_CHECK_WARN : SCHED_CHECK_LATER, sched_times_by_deadline(t, now_ms, next)};
}

struct sched_check sched_times_check(const struct sched_checked *m, uint64_t now_ms, uint64_t warning_ms,
                                     uint64_t spared_ms)
{
    bool expired = now_ms >= m->expiry_ms;
    uint64_t again = now_ms + HELD_AGAIN_MS;
    if (m->held && m->pending) /* it does not expire, and causes no warnings */
        return (struct sched_check){SCHED_CHECK_LATER, expired ? again : PR_MIN(again, m->expiry_ms)};
    bool partly = m->part_ms != 0 && now_ms >= m->part_ms;
    if ((expired || partly) && spared_ms > 0 && m->pending)
        return (struct sched_check){SCHED_CHECK_LATER, now_ms + spared_ms};
    if (expired || !m->pending)
        return (struct sched_check){expired ? SCHED_CHECK_EXPIRE : SCHED_CHECK_FAIL, 0};
    if (partly)
        return (struct sched_check){SCHED_CHECK_EXPIRE, now_ms + 1};
    return m->warning_open ? (struct sched_check){SCHED_CHECK_SKIP, 0} : check_delay(m, now_ms, warning_ms);
}
