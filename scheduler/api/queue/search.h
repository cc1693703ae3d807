/* search.h - finds the messages of one shard that match a filter, in the order of their ids.
 *
 * Owns: `ids`. Borrows: shard and filter. Thread: any but the shard's. Errors: those of queue_read.h. */
#ifndef PR_SCHEDULER_API_QUEUE_SEARCH_H
#define PR_SCHEDULER_API_QUEUE_SEARCH_H

#include "scheduler/api/api.h"

struct id_list {
    uint64_t *items;
    size_t n, cap;
};
void sched_id_list_add(struct id_list *l, uint64_t id);

struct queue_search {
    struct shard *shard;
    const struct api_filter *filter;
    api_row_fn on_row;
    void *data;
    uint64_t after, end; /* the ids between them are still to be looked at */
    uint64_t looked;
    bool done, paused; /* paused: by on_row */
    /* private */
    uint64_t matched, looked_max, unindexed;
    bool tried_flows, by_flows;
    struct id_list ids; /* by_flows: the only ones that may match */
    size_t next;
};

/* Goes on until on_row returns false, or it has looked at so many more messages. */
PR_MUST_USE int sched_queue_search(struct queue_search *x, uint64_t most);

#endif
