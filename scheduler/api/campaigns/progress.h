/* progress.h - the state of a campaign. Pure. */
#ifndef PR_SCHEDULER_API_CAMPAIGNS_PROGRESS_H
#define PR_SCHEDULER_API_CAMPAIGNS_PROGRESS_H

#include "common/wire/rows.h"

/* More mail is expected for so long after a message, unless its sender says that it was the last. */
enum { CAMPAIGN_QUIET_MS = 5 * 60 * 1000 };

enum campaign_state {
    CAMPAIGN_SCHEDULED,
    CAMPAIGN_SENDING,
    CAMPAIGN_SUSPENDED,
    CAMPAIGN_CANCELLED,
    CAMPAIGN_DONE,
    CAMPAIGN_UNKNOWN,
    CAMPAIGN_STATE_NR,
};
extern const char *const sched_campaign_state_names[CAMPAIGN_STATE_NR];

struct campaign_facts {
    struct wire_campaign counts;
    bool suspended, cancelled;
    bool submitted; /* its sender has said that the accepted mail is all */
    bool partial;   /* the counts lack a shard */
};

/* Adds the counts of one more shard. */
void sched_campaign_add(struct wire_campaign *sum, const struct wire_campaign *part);
bool sched_campaign_expects_more(const struct campaign_facts *f, uint64_t now_ms);
enum campaign_state sched_campaign_state(const struct campaign_facts *f, uint64_t now_ms);

#endif
