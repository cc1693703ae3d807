#include "scheduler/shard/limits/shard_notices.h"

#include <inttypes.h>

#include "scheduler/shard/limits/shard_tenants.h"
#include "scheduler/shard/queued.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_notes.h"

enum { HOUR_MS = 3600000 };

void sched_shard_notice(struct shard *s, const struct mail_heard *event, uint64_t occasion, uint64_t quiet_ms)
{
    struct pr_buf item = {0};
    pr_mail_heard_encode(event, &item);
    struct cmd c = {.type = CMD_HEARD, .heard.items = pr_arena_take(&s->turn, &item)};
    struct pr_slice key = pr_arena_format(&s->turn, "limit/%016" PRIx64, pr_hash(c.heard.items, occasion));
    if (sched_shard_noted(s, key).len > 0)
        return;
    sched_shard_note(s, key, event->reason, 0, quiet_ms);
    pr_random_bytes(&c.heard.token, sizeof c.heard.token);
    (void)!sched_shard_propose(s, &c, NULL, NULL);
}

void sched_shard_notice_hourly(struct shard *s, enum mail_event kind, struct pr_slice tenant, struct pr_slice limit)
{
    if (s->o.n_homes > 0 && s->o.id == pr_wire_gate_shard(tenant, s->o.n_homes))
        sched_shard_notice(s, &(struct mail_heard){kind, .tenant = tenant, .reason = limit}, 0, HOUR_MS);
}

void sched_shard_notice_queue(struct shard *s, struct pr_slice tenant)
{
    if (tenant.len == 0)
        return;
    struct wire_queued most = sched_shard_tenant_queue_limits(s, tenant, MAIL_CLASS_NORMAL);
    if (most.messages == 0 && most.bytes == 0)
        return;
    struct wire_queued has = sched_shard_queued(s, tenant);
    if (limit_is_near(has.messages, most.messages) || limit_is_near(has.bytes, most.bytes))
        sched_shard_notice_hourly(s, MAIL_EVENT_LIMIT_NEAR, tenant, PR_SLICE_LIT("queue_limit"));
}
