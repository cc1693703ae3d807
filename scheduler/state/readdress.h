/* readdress.h - applies the present rewriting tables to addresses already in the queue.
 *
 * The look-ups run on a thread that may wait for a table. Afterwards the object is only read, so the shard's thread
 * finds all answers without waiting.
 *
 * Owns: copies of everything. Thread: one while it is filled, any afterwards. Errors: an address without an answer. */
#ifndef PR_SCHEDULER_SHARD_READDRESS_H
#define PR_SCHEDULER_SHARD_READDRESS_H

#include "common/conf/config.h"
#include "common/mail/rewrite/rewrite.h"

struct readdress;
struct readdress *sched_readdress_new(struct pr_config *config);
/* NULL is a no-op. */
void sched_readdress_free(struct readdress *r);
/* what: SENDER or RECIPIENT. An address added before is not looked up again. */
void sched_readdress_add(struct readdress *r, enum mail_rewrite_what what, struct pr_slice address);
/* NULL: the look-up failed, or the address was never added. */
const struct pr_slice *sched_readdress_find(const struct readdress *r, enum mail_rewrite_what what,
                                            struct pr_slice address, size_t *ret_n);
/* The same for the transport that routing.recipient_tables have for an address. Those that a recipient is rewritten to are added with it. */
void sched_readdress_add_transport(struct readdress *r, struct pr_slice address);
const struct pr_slice *sched_readdress_transport(const struct readdress *r, struct pr_slice address);
/* The same for routing.sender_tables. It is added with what a sender is rewritten to. */
void sched_readdress_add_sender_transport(struct readdress *r, struct pr_slice sender);
const struct pr_slice *sched_readdress_sender_transport(const struct readdress *r, struct pr_slice sender);
/* The same for ingress.hosted.route, which is empty for an address in a domain that ingress.hosted.tables do not have. It is added with
 * what a recipient is rewritten to, if that is in another domain. */
void sched_readdress_add_hosted(struct readdress *r, struct pr_slice address);
const struct pr_slice *sched_readdress_hosted(const struct readdress *r, struct pr_slice address);
/* Replaces a normalised domain by ingress.hosted.route, if its mail is known to take that route. */
bool sched_readdress_hosted_name(struct pr_config *config, struct pr_buf *domain);
/* Why the first failed look-up failed; empty: none did. */
struct pr_slice sched_readdress_problem(const struct readdress *r);

#endif
