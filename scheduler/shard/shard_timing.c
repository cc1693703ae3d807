#include "scheduler/shard/shard_timing.h"

#include "common/base/alloc.h"
#include "common/wire/envelope_timing.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"

struct shard_times sched_shard_times(struct shard *s, struct pr_slice envelope, uint64_t received_ms)
{
    struct shard_times t = {0};
    struct mail_envelope e;
    if (!pr_wire_envelope_may_be_timed(envelope) || pr_wire_envelope_decode(envelope, &s->turn, &e) != 0)
        return t;
    uint64_t arrival = e.arrival.ms, by = e.timing.by.ms;
    if (e.timing.release.ms > arrival)
        t.release_ms = received_ms + (e.timing.release.ms - arrival);
    if (e.timing.by_mode == MAIL_BY_RETURN)
        t.return_ms = received_ms + (by > arrival ? by - arrival : 0);
    /* If it was late when it arrived, the host before us has told the sender. */
    if (e.timing.by_mode == MAIL_BY_NOTIFY && by > arrival)
        t.notify_ms = received_ms + (by - arrival);
    return t;
}

uint64_t sched_shard_earliest(struct shard *s, uint64_t msg_id)
{
    struct qread_msg msg;
    uint64_t now = sched_shard_now(s).wall.ms;
    if (sched_shard_read_message(s, msg_id, &msg) != 0)
        return now;
    uint64_t release = sched_shard_times(s, msg.envelope, msg.received_ms).release_ms;
    return PR_MAX(now, release);
}

uint64_t sched_shard_by_deadline(const struct shard_times *t, uint64_t now_ms, uint64_t at_ms)
{
    uint64_t deadline = PR_MAX(t->return_ms, t->notify_ms);
    return deadline > now_ms ? PR_MIN(at_ms, deadline) : at_ms;
}

void sched_shard_schedule(struct shard *s, const struct shard_times *t, uint64_t now_ms, uint64_t lifetime_ms, struct cmd_enqueue *c,
                          struct cmd_group *groups)
{
    uint64_t start = PR_MAX(now_ms, t->release_ms), warning = s->config->queue.delay_warning_ms;
    for (uint32_t g = 0; g < c->n_groups; g++)
        groups[g].due_ms = start;
    c->expiry_ms = t->return_ms != 0 ? PR_MIN(start + lifetime_ms, t->return_ms) : start + lifetime_ms;
    c->check_ms = sched_shard_by_deadline(t, now_ms, warning == 0 ? c->expiry_ms : PR_MIN(start + warning, c->expiry_ms));
}
