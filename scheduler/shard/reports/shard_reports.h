/* shard_reports.h - expiry, delay warnings and reports of failures. */
#ifndef PR_SCHEDULER_SHARD_SHARD_REPORTS_H
#define PR_SCHEDULER_SHARD_SHARD_REPORTS_H

#include "scheduler/shard/shard_internal.h"

/* An action of the core; data is the shard. */
void sched_shard_check_until(void *data, pr_wall until);
void sched_shard_needs_report(struct shard *s, uint64_t msg_id);
void sched_shard_check_now(struct shard *s, uint64_t msg_id);
/* Call this before a held message is released. If it has expired, it is tried once more before it is returned: after
 * that attempt, or an hour later if none is possible. */
void sched_shard_grant_try(struct shard *s, uint64_t msg_id);
void sched_shard_report_later(struct shard *s, uint64_t msg_id);

struct shard_return {
    struct cmd command; /* its data is in s->turn */
    bool unreported;    /* there is no sender to inform */
    bool more;          /* the message has more recipients than fit in one command */
};
/* Makes the command that returns a message to its sender, for the recipients `only` (rcpt_set.h).
 * PR_EAGAIN: it is being delivered to them. */
PR_MUST_USE int sched_shard_return(struct shard *s, uint64_t msg_id, struct pr_slice only, struct pr_slice reason,
                                   bool no_notice, struct shard_return *ret);

#endif
