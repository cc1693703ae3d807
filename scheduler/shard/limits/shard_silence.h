/* shard_silence.h - back-offs that remote hosts have asked for. */
#ifndef PR_SCHEDULER_SHARD_SHARD_SILENCE_H
#define PR_SCHEDULER_SHARD_SHARD_SILENCE_H

#include "scheduler/shard/shard_internal.h"
#include "scheduler/storage/queue/rows.h"

/* Passes the silences to the gate of a new leader. */
void sched_shard_silences_lead(struct shard *s, struct bus_post *lead);
const struct silences *sched_shard_silences(const struct shard *s);
/* ADMIN_FORGET */
void sched_shard_silences_forget(struct shard *s, struct admin_request *r);
/* The hook of two rows that are never stored, and are named after a destination. ROW_LIFT ends its back-offs that
 * deliverers enforce. ROW_PROBE ends all its back-offs, and then makes the gate probe; without a name, it only ends
 * all back-offs of sources, sites and recipient domains. */
bool sched_shard_silences_write(struct shard *s, struct admin_request *r, const struct pr_row *row);
/* An erasure gives a row this value. If it is a silence, the copy in memory gets its reply. */
void sched_shard_silence_masked(struct shard *s, struct pr_slice key, struct pr_slice value);

#endif
