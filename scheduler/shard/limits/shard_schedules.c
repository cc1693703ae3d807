#include "scheduler/shard/limits/shard_schedules.h"

#include "common/conf/delivery/schedules.h"
#include "common/conf/delivery/site.h"
#include "scheduler/shard/campaigns/shard_hours.h"
#include "scheduler/shard/limits/shard_sites.h"
#include "scheduler/shard/mail/shard_lifetime.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_timing.h"

enum { SCHEDULE_AGAIN_MS = 10 * 60 * 1000 };

size_t sched_shard_retry_of(void *data, struct pr_slice destination, const uint64_t **ret_intervals_ms)
{
    const struct shard *s = data;
    const struct pr_conf_limit *l = pr_config_limit(s->config, destination);
    *ret_intervals_ms = l->retry_ms;
    return l->n_retry;
}

static const struct flow_entry *shortened(struct shard *s, uint32_t flow_id)
{
    return pr_config_shortest_lifetime(s->config) == 0 ? NULL : pr_map_get(&s->flow_ids, flow_id);
}

uint64_t sched_shard_flow_expiry(struct shard *s, const struct qread_msg *msg, uint32_t flow_id)
{
    const struct flow_entry *f = shortened(s, flow_id);
    uint64_t lifetime = f == NULL ? 0 : pr_config_limit(s->config, pr_slice_str(f->destination))->lifetime_ms;
    uint64_t whole = sched_shard_expiry_by_hours(s, msg);
    if (lifetime == 0)
        return whole;
    struct sched_times t = sched_shard_times(s, msg->envelope, msg->received_ms);
    uint64_t end = sched_shard_hours_expiry(s, msg, PR_MAX(msg->received_ms, t.release_ms), lifetime);
    return PR_MIN(whole, end);
}

static bool lacks_site(struct shard *s, uint32_t flow_id)
{
    const struct flow_entry *f = shortened(s, flow_id);
    struct pr_slice destination = pr_slice_str(f == NULL ? NULL : f->destination);
    return f != NULL && (sched_shard_site_awaited(s, destination) || pr_config_lacks_site(s->config, destination));
}

bool sched_shard_flow_is_expired(struct shard *s, const struct qread_msg *msg, uint32_t flow_id)
{
    uint64_t now = sched_shard_now(s).wall.ms;
    return now >= msg->expiry_ms || (!lacks_site(s, flow_id) && now >= sched_shard_flow_expiry(s, msg, flow_id));
}

struct walk {
    struct shard *s;
    const struct qread_msg *msg;
    struct shard_expiries found;
};

static bool on_group(void *data, const struct pr_qread_group *group)
{
    struct walk *w = data;
    if (group->n_pending == 0)
        return true;
    bool unknown = lacks_site(w->s, group->flow_id);
    uint64_t end = unknown ? w->msg->expiry_ms : sched_shard_flow_expiry(w->s, w->msg, group->flow_id);
    w->found.first_ms = PR_MIN(w->found.first_ms, unknown ? sched_shard_now(w->s).wall.ms + SCHEDULE_AGAIN_MS : end);
    w->found.last_ms = PR_MAX(w->found.last_ms, end);
    if (unknown)
        sched_shard_site_use(w->s, shortened(w->s, group->flow_id));
    return true;
}

struct shard_expiries sched_shard_expiries(struct shard *s, const struct qread_msg *msg)
{
    const struct shard_expiries none = {0, msg->expiry_ms};
    struct walk w = {s, msg, {msg->expiry_ms, 0}};
    if (pr_config_shortest_lifetime(s->config) == 0 || msg->groups_left == 0)
        return none;
    if (pr_qread_groups(s->stage, msg->msg_id, on_group, &w) == 0)
        return w.found;
    sched_shard_read_failed(s);
    return none;
}
