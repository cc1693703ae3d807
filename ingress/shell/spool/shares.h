/* shares.h - keeps one tenant's mail out of the way of the others, between an ingress and the queue. The shards decide
 * who is refused (scheduler/shard/mail/shard_admission.h).
 *
 * Thread: the spool's. Errors: none. */
#ifndef PR_INGRESS_SHELL_SPOOL_SHARES_H
#define PR_INGRESS_SHELL_SPOOL_SHARES_H

#include "common/base/shares/fair.h"
#include "ingress/shell/spool/spool.h"

/* What the queue has just answered to this tenant, so that a client in a loop is refused before its content moves. */
enum ing_spool_status ing_spool_refuses(const struct spool *sp, struct pr_slice tenant, enum mail_class class_);
/* Until then the queue counts as overloaded, because a tenant with little under way has had to wait for it. */
pr_mono ing_spool_lags_until(const struct spool *sp);
/* Call before a piece is appended: it leaves before the envelope does. */
void ing_upload_charge(struct upload *u, struct pr_slice tenant);
/* Likewise: see wire_enqueue_item.exempt. */
void ing_upload_exempt(struct upload *u, bool exempt);
/* See wire_enqueue_item.followers. */
void ing_upload_in_batch(struct upload *u, uint32_t followers, bool admitted);

/* ---- for the spool ---- */

struct spool_shares {
    struct pr_fair booked;  /* bytes in the book */
    struct pr_lru refusals; /* by tenant */
    pr_mono lags_until;
};

struct upload_share {
    struct pr_buf tenant; /* of its parts */
    bool exempt, admitted;
    uint32_t followers;
    pr_mono late_at; /* 0: it may take long */
};

void ing_shares_init(struct spool_shares *s);
void ing_shares_fini(struct spool_shares *s);
/* Before it enters the book. */
void ing_shares_book(struct upload *u);
/* The queue has answered. */
void ing_shares_hear(const struct upload *u, enum ing_spool_status status);
void ing_shares_release(struct upload *u);

#endif
