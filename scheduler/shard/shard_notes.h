/* shard_notes.h - what ingress nodes and deliverers have learned, kept for all of them. */
#ifndef PR_SCHEDULER_SHARD_SHARD_NOTES_H
#define PR_SCHEDULER_SHARD_SHARD_NOTES_H

#include "scheduler/shard/shard_internal.h"

void sched_shard_on_notes(struct shard *s, const struct peer *from, const struct wire_notes_req *m);
/* ADMIN_FORGET_NOTE */
void sched_shard_note_forget(struct shard *s, struct admin_request *r);
/* Keeps a note for all ingress nodes, or forgets it (left_ms 0). */
void sched_shard_note(struct shard *s, struct pr_slice key, struct pr_slice value, uint64_t age_ms, uint64_t left_ms);
/* What is known under this key; empty: nothing. Borrowed until the next turn. */
struct pr_slice sched_shard_noted(struct shard *s, struct pr_slice key);

/* shard_callouts.c: the next hop has answered a callout; writes the note about the address. */
void sched_shard_callout_over(struct shard *s, const struct wire_result *in, struct pr_slice address);

#endif
