/* shard_admission.h - may this tenant add mail? The limits of its plan, and its share (common/base/shares/fair.h) of
 * the disk, of the leader's memory and of what waits for the log. The tenant `default` is the operator. */
#ifndef PR_SCHEDULER_SHARD_MAIL_SHARD_ADMISSION_H
#define PR_SCHEDULER_SHARD_MAIL_SHARD_ADMISSION_H

#include "scheduler/shard/shard_internal.h"

enum { SHARD_UPLOAD_LIFETIME_MS = 60 * 60 * 1000 }; /* after its last part */

/* WIRE_ACK_OK, or a refusal that this lane understands. */
enum wire_ack_status sched_shard_judge_item(struct shard *s, const struct wire_enqueue_item *it);
enum wire_ack_status sched_shard_judge_part(struct shard *s, const struct wire_part *part);

/* What a command adds to its tenant's use until it is applied or has failed. Each must be settled once. */
struct shard_charge {
    struct intake_account *account;
    uint32_t log_bytes;
    uint32_t size_bytes; /* 0: a part */
};
struct shard_charge sched_shard_charge_item(struct shard *s, const struct wire_enqueue_item *it);
struct shard_charge sched_shard_charge_part(struct shard *s, const struct wire_part *part, uint64_t body_id);
void sched_shard_settle(const struct shard_charge *c);

/* The cluster has more than one tenant, as far as this leader knows. */
bool sched_shard_is_shared(const struct shard *s);
/* This shard's part of the fullest disk among its replicas. Any thread. */
void sched_shard_set_space(struct shard *s, uint64_t free_bytes, uint64_t used_bytes);

#endif
