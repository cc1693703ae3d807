#include "scheduler/shard/shard_timing.h"

#include "common/base/alloc.h"
#include "common/conf/delivery/schedules.h"
#include "common/wire/envelope_timing.h"
#include "scheduler/core/queue_clock.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"

struct sched_times sched_shard_times(struct shard *s, struct pr_slice envelope, uint64_t received_ms)
{
    struct mail_envelope e;
    if (!pr_wire_envelope_may_be_timed(envelope) || pr_wire_envelope_decode(envelope, &s->turn, &e) != 0)
        return (struct sched_times){0};
    return sched_times_of(&e, received_ms);
}

struct mail_imported sched_shard_imported(struct shard *s, struct pr_slice envelope, uint64_t *ret_age_ms)
{
    struct mail_envelope e;
    *ret_age_ms = 0;
    if (!pr_wire_envelope_may_be_timed(envelope) || pr_wire_envelope_decode(envelope, &s->turn, &e) != 0)
        return (struct mail_imported){0};
    if (e.imported.at.ms > e.arrival.ms)
        *ret_age_ms = e.imported.at.ms - e.arrival.ms;
    return e.imported;
}

void sched_shard_resume(const struct shard *s, struct mail_imported m, uint64_t now_ms, struct cmd_enqueue *c)
{
    _Static_assert(sizeof c->token.bytes == MAIL_IMPORT_KEY_LEN, "the key replaces the token");
    /* A flush takes a row that is due later than its retry interval for one that it has just deferred. */
    m.retry.ms = PR_MIN(m.retry.ms, m.at.ms + s->config->queue.retry_ms[0]);
    for (uint32_t g = 0; g < c->n_groups; g++) {
        struct sched_plan plan = sched_times_resume((struct sched_plan){c->groups[g].due_ms, c->expiry_ms, c->check_ms}, &m, now_ms);
        c->groups[g].due_ms = plan.due_ms;
        c->check_ms = plan.check_ms;
    }
    c->lasting = m.key.len > 0;
    if (c->lasting)
        memcpy(c->token.bytes, m.key.ptr, m.key.len);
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

void sched_shard_schedule(struct shard *s, const struct sched_times *t, uint64_t now_ms, uint64_t lifetime_ms, struct cmd_enqueue *c,
                          struct cmd_group *groups)
{
    struct sched_plan plan = sched_times_plan(t, now_ms, lifetime_ms, s->config->queue.delay_warning_ms);
    for (uint32_t g = 0; g < c->n_groups; g++)
        groups[g].due_ms = plan.due_ms;
    c->expiry_ms = plan.expiry_ms;
    uint64_t shortest = pr_config_shortest_lifetime(s->config);
    c->check_ms = shortest == 0 ? plan.check_ms : PR_MIN(plan.check_ms, plan.due_ms + shortest);
    if (lifetime_ms >= SCHED_DEFAULT_LIFETIME_MS) /* mail/shard_lifetime.h */
        c->check_ms = PR_MIN(c->check_ms, plan.due_ms + SCHED_DAY_MS);
    /* Scheduled mail will wait for the wall clock (shard_untimely.h), and must not expire meanwhile. Its arrival shows
     * a step before the members have agreed on it. */
    uint64_t step_ms = t->release_ms != 0 ? sched_queue_clock_lag_ms((pr_wall){now_ms}, t->arrival) : 0;
    c->expiry_ms += step_ms;
    c->check_ms += step_ms;
}
