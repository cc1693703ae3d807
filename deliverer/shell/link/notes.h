/* notes.h - what a lane has the cluster keep (common/link/notes.h): MTA-STS policies, and counts for TLS reports.
 *
 * Owns: the questions on their way. Thread: the worker's. */
#ifndef PR_DELIVERER_SHELL_NOTES_H
#define PR_DELIVERER_SHELL_NOTES_H

#include "deliverer/nexthop/sts_cache.h"

struct dlv_worker;
struct dlv_notes;
struct dlv_notes *dlv_notes_new(struct dlv_worker *w);
/* Questions are not answered any more. NULL is a no-op. */
void dlv_notes_free(struct dlv_notes *n);

/* Calls back once, from the loop. */
void dlv_notes_ask(struct dlv_notes *n, struct pr_slice key, dlv_note_fn fn, void *data);
/* home: chooses the shard; empty: the key does, and other lanes may write it too, in which case the later note counts. */
void dlv_notes_keep(struct dlv_notes *n, struct pr_slice home, const struct wire_note *note);
/* Are there notes that the cluster may lack? */
bool dlv_notes_open(const struct dlv_notes *n);

/* For the worker: at the end of each turn, and when an answer arrives. */
void dlv_notes_flush(struct dlv_notes *n, pr_mono now);
void dlv_notes_answers(struct dlv_notes *n, const struct wire_notes *m);

#endif
