/* left_bodies.h - reads the bodies that the store has left to the log (store/stage.h), when a process starts.
 *
 * Borrows: the entries, until return. Thread: the stage's owner. Errors: see below. */
#ifndef PR_QUEUE_LEFT_BODIES_H
#define PR_QUEUE_LEFT_BODIES_H

#include "scheduler/storage/store/stage.h"

/* The entry with this index, or an empty slice. */
typedef struct pr_slice (*left_entry_fn)(void *data, uint64_t index);

/* Call it before anything is applied. PR_ENOTFOUND: the log lacks a body; *ret_index is the entry that should have it. */
PR_MUST_USE int pr_left_bodies_read(struct stage *s, left_entry_fn entry_at, void *data, uint64_t *ret_index);

#endif
