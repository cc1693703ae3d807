#include "scheduler/shard/mail/shard_lifetime.h"

#include "common/base/alloc.h"
#include "scheduler/shard/campaigns/shard_hours.h"
#include "scheduler/shard/limits/shard_stops.h"
#include "scheduler/shard/limits/shard_tenants.h"
#include "scheduler/shard/mail/backlog.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_timing.h"
#include "scheduler/state/silence_book.h"

bool sched_shard_has_default_lifetime(struct shard *s, struct pr_slice tenant, enum mail_class class_)
{
    return sched_times_is_default(sched_shard_tenant_lifetime(s, pr_mail_tenant_of(tenant), class_),
                                  s->config->queue.lifetime_ms);
}

uint64_t sched_shard_last_expiry(struct shard *s, const struct qread_msg *msg)
{
    if (!sched_shard_has_default_lifetime(s, msg->tenant, msg->class_))
        return msg->expiry_ms;
    const struct sched_times t = sched_shard_times(s, msg->envelope, msg->received_ms);
    return sched_times_last_expiry(&t, msg->received_ms, msg->expiry_ms);
}

uint64_t sched_shard_expiry_by_hours(struct shard *s, const struct qread_msg *msg)
{
    if (!sched_shard_has_hours(s, msg))
        return msg->expiry_ms;
    const struct sched_times t = sched_shard_times(s, msg->envelope, msg->received_ms);
    if (t.lifetime_ms != 0 || t.return_ms != 0)
        return msg->expiry_ms;
    uint64_t lifetime_ms = sched_shard_tenant_lifetime(s, pr_mail_tenant_of(msg->tenant), msg->class_);
    uint64_t expiry_ms = sched_shard_hours_expiry(s, msg, PR_MAX(msg->received_ms, t.release_ms), lifetime_ms);
    return PR_MAX(msg->expiry_ms, expiry_ms);
}

/* Under a budget or a rate, due mail may as well wait for a host that is down or refuses us. */
static bool is_withheld(struct shard *s, const struct flow_entry *f)
{
    const struct sched_dest_ref dest = {.destination = pr_slice_str(f->destination), .pool = pr_slice_str(f->source)};
    const struct sched_flow_info info = sched_flow_info(s->sched, f->flow_id);
    const struct pr_conf_source *source = pr_config_source_named(s->config, dest.pool);
    const struct pr_conf_limit *limit = pr_config_limit(s->config, dest.destination);
    struct backlog_line line;
    if (info.restrained || info.limited || sched_shard_is_suspended(s, &dest) ||
        (source != NULL && source->spent != NULL))
        return true;
    bool paced = limit->rate.count > 0 || limit->rate_per_source.count > 0 || sched_backlog_of_flow(s, f, &line);
    return paced && !info.failing && !sched_silence_book_has(s->o.silences, dest.destination, dest.pool);
}

struct walk {
    struct shard *s;
    uint64_t since_ms;
};

static bool on_group(void *data, const struct pr_qread_group *group)
{
    struct walk *w = data;
    const struct flow_entry *f = pr_map_get(&w->s->flow_ids, group->flow_id);
    if (group->n_pending > 0 && group->due_ms < w->since_ms && f != NULL && is_withheld(w->s, f))
        w->since_ms = group->due_ms;
    return true;
}

uint64_t sched_shard_withheld_since(struct shard *s, const struct qread_msg *msg)
{
    struct walk w = {s, UINT64_MAX};
    if (msg->held)
        return msg->received_ms;
    if (pr_qread_groups(s->stage, msg->msg_id, on_group, &w) != 0)
        sched_shard_read_failed(s);
    return w.since_ms;
}
