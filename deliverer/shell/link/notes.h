/* notes.h - notes of the cluster (scheduler/shard/shard_notes.c) for a lane: MTA-STS policies, and counts for TLS reports.
 *
 * A shard tells deliverers only what it has stored. So a note is told, asked for, and told again until it comes back; after that it
 * survives the loss of any node.
 *
 * Owns: the notes and questions on their way, bounded. Thread: the worker's. */
#ifndef PR_DELIVERER_SHELL_NOTES_H
#define PR_DELIVERER_SHELL_NOTES_H

#include "deliverer/nexthop/sts_cache.h"

struct dlv_worker;
struct dlv_notes;
struct dlv_notes *dlv_notes_new(struct dlv_worker *w);
/* Questions are not answered any more. NULL is a no-op. */
void dlv_notes_free(struct dlv_notes *n);

/* One question for a key at a time. Calls back once, from the loop. */
void dlv_notes_ask(struct dlv_notes *n, struct pr_slice key, dlv_note_fn fn, void *data);
/* home: chooses the shard; empty: the key does, and other lanes may write it too, in which case the later note counts. */
void dlv_notes_keep(struct dlv_notes *n, struct pr_slice home, const struct wire_note *note);
/* Are there notes that the cluster may lack? */
bool dlv_notes_open(const struct dlv_notes *n);

/* For the worker: at the end of each turn, and when an answer arrives. */
void dlv_notes_flush(struct dlv_notes *n, pr_mono now);
void dlv_notes_answers(struct dlv_notes *n, const struct wire_notes *m);

#endif
