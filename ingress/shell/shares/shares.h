/* shares.h - how much of this ingress each tenant uses, and whether it may have more (common/base/shares/fair.h).
 *
 * Nobody is refused until there are two tenants. Clients without a tenant are the operator's, and are not counted.
 * Thread: any; a share_use belongs to one at a time. */
#ifndef PR_INGRESS_SHELL_SHARES_SHARES_H
#define PR_INGRESS_SHELL_SHARES_SHARES_H

#include "common/base/clock.h"
#include "common/base/log.h"
#include "ingress/shell/spool/budget.h"

enum share_resource {
    SHARE_CONNECTIONS,
    SHARE_REQUESTS,
    SHARE_MEMORY,
    SHARE_SLOTS,
    SHARE_HELD_NR, /* the others are spent */
    SHARE_SMTP_TIME = SHARE_HELD_NR,
    SHARE_HTTP_TIME,
    SHARE_NR,
};
enum { SHARE_SLICE_US = 2000 }; /* processor time is handed out in these; a client's first one is free */

/* Of one SMTP connection or HTTP request. All zero: it gets whatever it asks for. */
struct share_use {
    struct shares *shares;
    struct pr_slice tenant; /* owned */
    uint64_t held[SHARE_HELD_NR];
    uint64_t slice_us; /* what is left of it */
    uint64_t heard;    /* by SMTP: bytes since its last accepted message */
    struct share_clock {
        uint64_t real_us, thread_us;
        long sleeps;
    } clock; /* the caller's */
    pr_mono since;
};

/* Borrows both. */
struct shares *ing_shares_new(const struct budget *budget, struct pr_log *log, unsigned workers);
void ing_shares_free(struct shares *s);
/* The cluster stores several tenants, which may not have come here yet. */
void ing_shares_expect_several(struct shares *s);
/* The queue is overloaded, so tenants get far less processor time until then. */
void ing_shares_slow_down(struct shares *s, pr_mono until);

void ing_share_begin(struct share_use *u, struct shares *s, struct pr_slice tenant);
/* Returns all that it holds, and zeroes it. */
void ing_share_end(struct share_use *u);
bool ing_share_applies(const struct share_use *u);
/* Names the tenant in a problem. Returns the name of the resource. */
const char *ing_share_blame(const struct share_use *u, enum share_resource resource);

/* These set what it holds in all. False: that is more than its share, and nothing has changed. */
bool ing_share_memory(struct share_use *u, uint64_t bytes);
bool ing_share_slots(struct share_use *u, uint64_t messages, uint64_t bytes);
bool ing_share_request(struct share_use *u, uint64_t capacity);
/* out_evict gets the name of a larger tenant if that should give up a connection for this one. */
bool ing_share_connection(struct share_use *u, uint64_t left, uint64_t capacity, struct pr_buf *out_evict);
/* Charges processor time. False: the tenant is blamed, and should wait and ask again with 0. */
bool ing_share_time(struct share_use *u, enum share_resource resource, uint64_t spent_us);

#endif
