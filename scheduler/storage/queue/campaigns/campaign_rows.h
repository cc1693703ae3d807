/* campaign_rows.h - what a shard has had of each campaign. A campaign's name is as pr_mail_flow_campaign makes it of
 * the tenant and the sender's name for it.
 *
 *   ROW_CAMPAIGN           name  -> struct wire_campaign
 *   ROW_CAMPAIGN_PLACE     place -> name
 *   ROW_CAMPAIGN_TURN      ring  -> how many places it has given out
 *   ROW_CAMPAIGNS_COUNTED  the last message id that these cover; the leader raises it, in the end to UINT64_MAX
 *
 * A row stays while its campaign has queued mail, and while it has a place. Places are reused in turn, in two rings:
 * one for campaigns of a single message, and one for the others. So a sender that invents a name for each message
 * displaces no real campaign, and there are never more rows than places and queued messages.
 *
 * Thread: any. Errors: as in queue_read.h. */
#ifndef PR_QUEUE_CAMPAIGN_ROWS_H
#define PR_QUEUE_CAMPAIGN_ROWS_H

#include "common/wire/rows.h"
#include "scheduler/storage/queue/queue_read.h"

/* In place of the campaign in a flow's tenant: see scheduler/shard/mail/shard_campaigns.h. */
#define FLOW_MIXED_CAMPAIGNS "\x7f"

enum { CAMPAIGN_RING_PLACES = 10000 };

struct pr_slice pr_campaign_name(struct pr_slice tenant, struct pr_slice campaign, struct pr_arena *arena);
/* Of a stored message; empty: it has none. */
struct pr_slice pr_campaign_of_message(struct pr_slice flow_tenant, struct pr_slice envelope, struct pr_arena *arena);

/* True: the rows cover all messages of the shard. */
bool pr_campaigns_are_counted(struct stage *s);
/* All zero if the shard has no such row. */
PR_MUST_USE int pr_campaign_read(struct stage *s, struct pr_slice name, struct wire_campaign *ret);
/* Its queued recipients that were deleted during an attempt, and only wait for that to end. 0 after an error. */
uint64_t pr_campaign_ending(struct stage *s, struct pr_slice name);

/* The arguments are valid during the call. False ends the scan. */
typedef bool (*pr_campaign_fn)(void *data, struct pr_slice name, const struct wire_campaign *c);
/* In the order of their names, from the first that follows `after`. tenant empty: of all tenants. */
PR_MUST_USE int pr_campaigns_each(struct stage *s, struct pr_slice tenant, struct pr_slice after, pr_campaign_fn fn,
                                  void *data);

/* The bounds of the keys of a tenant's rows; in the arena. */
void pr_campaign_keys(struct pr_slice tenant, struct pr_arena *arena, struct pr_slice *ret_from,
                      struct pr_slice *ret_to);

#endif
