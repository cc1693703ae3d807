/* refused.h - takes the events about refused mail to the event log. No client waits for them, and
 * they are dropped beyond a tenant's share, or if no shard takes them in time.
 *
 * Thread: the spool's. Errors: none. */
#ifndef PR_INGRESS_SHELL_SPOOL_REFUSED_H
#define PR_INGRESS_SHELL_SPOOL_REFUSED_H

#include "common/base/shares/fair.h"
#include "common/conf/config.h"
#include "common/mail/heard.h"

struct spool;

/* Appends an event for each recipient, or one without an address. The subject is as written. Any thread. */
void ing_refused_encode(const struct pr_config *c, struct mail_heard like, const struct mail_rcpt *to, size_t n,
                        struct pr_buf *out);
/* The events are of one tenant. */
void ing_refused_record(struct spool *sp, struct pr_slice events);

/* ---- for the spool ---- */

struct spool_refused {
    struct pr_list pending;
    struct pr_fair bytes;
    struct pr_lru recent; /* hashes, so that a client in a loop does not use up its share */
};

void ing_refused_init(struct spool_refused *r);
void ing_refused_tick(struct spool_refused *r, pr_mono now);
void ing_refused_fini(struct spool_refused *r);

#endif
