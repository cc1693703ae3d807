#include "scheduler/api/campaigns/progress.h"

#include "common/base/alloc.h"

const char *const sched_campaign_state_names[CAMPAIGN_STATE_NR] = {
    [CAMPAIGN_SCHEDULED] = "scheduled", [CAMPAIGN_SENDING] = "sending", [CAMPAIGN_SUSPENDED] = "suspended",
    [CAMPAIGN_CANCELLED] = "cancelled", [CAMPAIGN_DONE] = "done",       [CAMPAIGN_UNKNOWN] = "unknown",
};

void sched_campaign_add(struct wire_campaign *sum, const struct wire_campaign *part)
{
    if (part->first_ms != 0)
        sum->first_ms = sum->first_ms == 0 ? part->first_ms : PR_MIN(sum->first_ms, part->first_ms);
    if (part->recipients > 0)
        sum->start_ms = sum->recipients == 0 ? part->start_ms : PR_MIN(sum->start_ms, part->start_ms);
    sum->last_ms = PR_MAX(sum->last_ms, part->last_ms);
    sum->accepted += part->accepted;
    sum->delivered += part->delivered;
    sum->messages += part->messages;
    sum->recipients += part->recipients;
}

bool sched_campaign_expects_more(const struct campaign_facts *f, uint64_t now_ms)
{
    return !f->cancelled && !f->submitted && f->counts.last_ms + CAMPAIGN_QUIET_MS > now_ms;
}

enum campaign_state sched_campaign_state(const struct campaign_facts *f, uint64_t now_ms)
{
    if (f->cancelled)
        return CAMPAIGN_CANCELLED;
    if (f->suspended)
        return CAMPAIGN_SUSPENDED;
    if (f->counts.recipients > 0 && f->counts.start_ms <= now_ms)
        return CAMPAIGN_SENDING;
    if (f->partial)
        return CAMPAIGN_UNKNOWN;
    if (f->counts.recipients > 0)
        return CAMPAIGN_SCHEDULED;
    return sched_campaign_expects_more(f, now_ms) ? CAMPAIGN_SENDING : CAMPAIGN_DONE;
}
