/* extent.h - tells whether a host's refusals concern all mail, or only that of some domains or senders.
 *
 * A limit on the source hits each of them in proportion to its share of the mail. So if the same few are refused again
 * and again while others pass, the limit is theirs. Each is known by a hash.
 *
 * Owns: nothing; all zero is the start. Thread: any one. */
#ifndef PR_DELIVERER_CORE_EXTENT_H
#define PR_DELIVERER_CORE_EXTENT_H

#include <stdbool.h>

#include "common/base/clock.h"

enum { DLV_EXTENT_KEPT = 16 };

struct dlv_recent {
    uint16_t hashes[DLV_EXTENT_KEPT];
    uint8_t n, next;
};

struct dlv_extent {
    struct dlv_recent passed, refused; /* the latter has each only once */
    uint16_t missed;                   /* refusals that the others should have had, times DLV_EXTENT_KEPT */
    bool moved;                        /* mail has passed since the last refusal */
    pr_mono refused_at;
};

/* True: it may concern all mail. */
bool dlv_extent_refused(struct dlv_extent *x, uint32_t hash, pr_mono now);
void dlv_extent_passed(struct dlv_extent *x, uint32_t hash);
/* The refusals have been widespread, and were for mail like this. */
bool dlv_extent_covers(const struct dlv_extent *x, uint32_t hash);

#endif
