/* rate_count.h - counts incoming mail for the whole cluster: it has the buckets of the names that hash to one shard, on that
 * shard's leader. ingress/cluster/rate_book.h describes what the lanes of an ingress do.
 *
 * As in the gate, nothing is stored on disk. Lanes tell a new tally the levels that they heard last.
 *
 * Owns: its buckets. Thread: one at a time. */
#ifndef PR_SCHEDULER_CORE_RATE_COUNT_H
#define PR_SCHEDULER_CORE_RATE_COUNT_H

#include "common/base/buckets.h"

struct tally;
/* keys_max: number of buckets kept. Other names are remembered only roughly, which can make a limit stricter but never looser. */
struct tally *sched_tally_new(size_t keys_max, uint64_t seed);
void sched_tally_free(struct tally *t);

/* One name in a lane's request. Its parts apply in the order of the fields. */
struct tally_item {
    struct pr_slice name;
    struct pr_bucket_limit limit;
    uint64_t level;             /* level that the previous tally reported; 0: none */
    uint64_t back;              /* amount that was granted but not used */
    uint64_t refused;           /* refusals by the lane itself since the last answer */
    uint64_t first, all, ahead; /* amounts wanted, as for pr_buckets_take */
};
struct tally_answer {
    uint64_t granted; /* 0 although something was wanted: refused */
    uint64_t wait_ms; /* then: the time after which to ask again */
    uint64_t level;
};
void sched_tally_count(struct tally *t, pr_mono now, const struct tally_item *item, struct tally_answer *ret);

/* These work like pr_buckets_top, _reset and _count. */
size_t sched_tally_top(const struct tally *t, pr_mono now, struct pr_slice prefix, struct pr_bucket_view *out, size_t max);
bool sched_tally_reset(struct tally *t, pr_mono now, struct pr_slice name);
size_t sched_tally_names(const struct tally *t);

#endif
