/* reader_pages.h - gives the readers of a closed shard to its heir, so that it need not stay for as long as they are
 * remembered. The shard keeps its own rows, and ingresses ask it until it is sealed, so no look-up misses both.
 *
 * Owns: its position and its write. Thread: the shard's, while it leads. */
#ifndef PR_SCHEDULER_SHARD_CAMPAIGNS_READER_PAGES_H
#define PR_SCHEDULER_SHARD_CAMPAIGNS_READER_PAGES_H

#include "scheduler/shard/shard_internal.h"

/* Zeroed: nothing is handed over yet. */
struct reader_pages {
    struct pr_buf from, next; /* the first key that the heir lacks; the same after the page that is under way */
    struct write *write;
    bool is_last, done;
};
/* Call this once a second while the shard has no mail and owns no keys. True: the heir has them all. */
bool sched_reader_pages_step(struct shard *s, struct reader_pages *p);
void sched_reader_pages_fini(struct reader_pages *p);

#endif
