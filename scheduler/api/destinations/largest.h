/* largest.h - which destinations of this node have most mail, when there are too many to list all.
 *
 * The shards first tell the sizes alone; the caller then asks them for the chosen destinations. Thread: any but the
 * shards'. */
#ifndef PR_SCHEDULER_API_LARGEST_H
#define PR_SCHEDULER_API_LARGEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/slice.h"
#include "scheduler/shard/shard.h"

struct node;

struct largest {
    uint64_t *hashes; /* sched_admin_hash of each, ascending; owned */
    size_t n;
};

/* True if listing all of them to show so many would take long. */
bool sched_largest_pays(struct node *n, uint64_t top);
/* Chooses the `top` with most mail; which ones of several equals is not defined. Free with sched_largest_fini. */
PR_MUST_USE int sched_largest_choose(struct node *n, size_t top, struct largest *ret);
/* Adds one by its name, as the shards have it. */
void sched_largest_add(struct largest *l, struct pr_slice destination);
bool sched_largest_has(const struct largest *l, struct pr_slice destination);
void sched_largest_fini(struct largest *l);

/* The same with the flows that have this mail, and with sums of all mail. */
struct largest_mail {
    struct largest_destination {
        struct largest_flow {
            uint32_t shard, flow, rows;
        } *flows;
        size_t n_flows;
        uint64_t rows;
    } *destinations; /* the smallest first */
    size_t n;
    uint64_t rows, by_age[QREAD_SHAPE_BUCKETS];
    bool counted; /* see admin_request */
};
/* Free with sched_largest_mail_fini, also after an error. */
PR_MUST_USE int sched_largest_mail(struct node *n, size_t top, enum admin_flows by, struct largest_mail *ret);
void sched_largest_mail_fini(struct largest_mail *l);

#endif
