/* shard_suppress.h - the leader's part of the suppression list: no job leaves for a listed recipient, and deliverers give back those that
 * they have. */
#ifndef PR_SCHEDULER_SHARD_SHARD_SUPPRESS_H
#define PR_SCHEDULER_SHARD_SHARD_SUPPRESS_H

#include "common/conf/config.h"
#include "common/mail/suppression.h"
#include "scheduler/core/sched.h"

struct shard;

/* Before an item is proposed. */
void sched_shard_suppress_prepare(struct shard *s, struct mail_heard *h);
/* An index of the log of shard 0. This leader sends to nobody who was listed up to there, and has recalled their jobs. */
uint64_t sched_shard_suppress_honoured(const struct shard *s);
/* The list is on, and can be trusted. */
bool sched_shard_suppress_is_readable(const struct shard *s);

/* For an action of the core. True: the job must not be sent; its listed recipients end with this turn. */
bool sched_shard_suppress_withholds(struct shard *s, const struct sched_issue *issue);

/* MAIL_CAUSE_NR: the mail may be sent, or that is not known. */
enum mail_cause sched_shard_suppress_find(struct shard *s, const struct mail_suppress_query *q);

/* The recipients of a group, if the list applies to its message; in s->turn. */
struct suppress_group {
    struct mail_suppress_query like; /* all but the address */
    struct mail_group group;         /* no recipients: it does not apply */
    struct mail_envelope envelope;
};
void sched_shard_suppress_group(struct shard *s, uint64_t msg_id, uint32_t group, struct suppress_group *ret);
/* Also true if the list cannot be read. For shard_take_back.c. */
bool sched_shard_suppress_any(struct shard *s, const struct suppress_group *g);

#endif
