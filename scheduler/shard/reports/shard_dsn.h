/* shard_dsn.h - reports as messages, for senders and the postmaster. */
#ifndef PR_SCHEDULER_SHARD_SHARD_DSN_H
#define PR_SCHEDULER_SHARD_SHARD_DSN_H

#include "common/mail/dsn/dsn.h"
#include "common/mail/heard.h"
#include "scheduler/shard/shard_internal.h"

/* Does the sender hear of this recipient, or for the null sender the postmaster? */
bool sched_shard_report_wanted(const struct shard *s, const struct mail_envelope *e, const struct mail_rcpt *r,
                               enum mail_dsn_kind kind);
/* The same for a recipient that is suppressed or has bounced later, which its sender may learn from the event instead.
 */
bool sched_shard_bounce_owed(const struct mail_envelope *e, const struct mail_rcpt *r);
/* Proposes a DSN for the later bounce h, if one is owed. The message has left the queue, so envelope and r come from
 * the event log. */
void sched_shard_pass_on_bounce(struct shard *s, const struct mail_heard *h, struct pr_slice envelope,
                                struct mail_rcpt r);
/* Makes the command that stores a DSN for these recipients; all its data is in s->turn. NULL if no report is wanted.
 * Proposes the postmaster's copy. */
const struct cmd_enqueue *sched_shard_make_dsn(struct shard *s, const struct qread_msg *msg,
                                               const struct mail_rcpt *const *rcpts, size_t n, enum mail_dsn_kind kind,
                                               bool just_tried);
/* Reports deliveries to a sender who asked for it, in the same entry as the result or in the one before. The token
 * makes sure that a repeated result causes no second report. body: the content, or empty if the queue has it. */
void sched_shard_report_success(struct shard *s, const struct qread_msg *msg, struct pr_slice body,
                                const struct cmd_token *token, const struct mail_rcpt *const *rcpts, size_t n,
                                enum mail_dsn_kind kind);
/* Proposes a report on the message `about` as a command of its own. */
bool sched_shard_propose_report(struct shard *s, uint64_t about, const struct cmd_enqueue *report,
                                const struct cmd_token *token);

#endif
