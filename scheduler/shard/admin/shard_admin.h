/* shard_admin.h - carries out the requests of operators. */
#ifndef PR_SCHEDULER_SHARD_SHARD_ADMIN_H
#define PR_SCHEDULER_SHARD_SHARD_ADMIN_H

#include "scheduler/shard/shard_batch.h"

void sched_shard_on_admin(struct shard *s, struct admin_request *r);
/* shard_listing.c: ADMIN_DESTINATIONS */
void sched_shard_list(struct shard *s, struct admin_request *r);

/* shard_replace.c: proposes the command of ADMIN_REDIRECT or ADMIN_REQUEUE for the recipients `only`, with this waiter.
 * PR_EAGAIN: the message is being delivered. */
PR_MUST_USE int sched_shard_replace(struct shard *s, const struct admin_request *r, uint64_t msg_id,
                                    struct pr_slice only, const struct waiter_ops *ops, const void *data);
/* Gives the envelope the recipients of ADMIN_RESEND with today's routes, and fills in what follows from that.
 * PR_ECONFLICT, PR_ETOOBIG. */
PR_MUST_USE int sched_shard_route_anew(struct shard *s, const struct admin_request *r, struct mail_envelope *e,
                                       struct wire_enqueue_item *ret_item, struct cmd_enqueue *ret);

#endif
