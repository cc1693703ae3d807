#include "scheduler/core/untimely.h"

#include "common/base/alloc.h"
#include "scheduler/core/message_times.h"
#include "scheduler/core/queue_clock.h"

enum { SHORT_LIFETIME_MS = 24 * 60 * 60 * 1000, SET_BACK_AGAIN_MS = 10 * 60 * 1000 };

/* Mail that arrived after a forward step waits for the wall clock, unless that step was taken back. After a backward
 * step, so does mail that names a time of day. That step may be the mistake, so it is soon looked at again. */
uint64_t sched_untimely_early_ms(const struct untimely_facts *f)
{
    const struct mail_envelope *e = f->envelope;
    uint64_t early_ms = e->timing.release.ms - PR_MIN(e->timing.release.ms, f->real.ms);
    if (f->now_ms + early_ms >= f->expiry_ms || e->timing.release.ms <= e->arrival.ms)
        return 0;
    if (e->arrival.ms >= f->received_ms + QUEUE_CLOCK_AGREE_MS)
        return e->arrival.ms <= f->real.ms ? early_ms : 0;
    bool set_back = f->now_ms >= f->real.ms + QUEUE_CLOCK_AGREE_MS;
    return set_back && e->timing.hold_for_s == 0 ? PR_MIN(early_ms, (uint64_t)SET_BACK_AGAIN_MS) : 0;
}

/* Both clocks must agree. An operator's retry or release sets the due time, and so gets its attempt. Mail without a
 * sender cannot be returned, and the deliverer enforces deadlines. */
bool sched_untimely_is_stale(const struct untimely_facts *f)
{
    const struct mail_envelope *e = f->envelope;
    const struct sched_times t = sched_times_of(e, f->received_ms);
    uint64_t start_ms = PR_MAX(f->received_ms, t.release_ms);
    if (e->sender.len == 0 || t.return_ms == f->expiry_ms || f->expiry_ms < start_ms)
        return false;
    uint64_t lifetime_ms = f->expiry_ms - start_ms;
    if (lifetime_ms > SHORT_LIFETIME_MS || lifetime_ms >= f->usual_lifetime_ms)
        return false;
    uint64_t grace_ms = PR_MAX(lifetime_ms, (uint64_t)UNTIMELY_LATE_MS);
    return f->now_ms > PR_MAX(f->expiry_ms, f->due_ms) + grace_ms &&
           f->real.ms > PR_MAX(e->arrival.ms, e->timing.release.ms) + lifetime_ms + grace_ms;
}
