/* customers.h - a scheduler's tenants and their objects (common/customers/objects.h).
 *
 * They are rows of shard 0. Reads go to this node's replica and work while the shard has no leader; a commit goes to
 * the leader from any node. The handle is `customers` of struct node, of struct event_node and of a shard's options.
 * NULL is allowed and gives PR_EAGAIN. Secrets come and go as they are stored: encrypted.
 *
 * Owns: nothing that it returns; that lives in the caller's arena. Thread: any, but a shard's must not commit.
 * Errors of all reads: PR_EAGAIN: the replica has no state now; PR_ECORRUPT, PR_EIO. They never mean "there is none".
 */
#ifndef PR_SCHEDULER_SHARD_CUSTOMERS_H
#define PR_SCHEDULER_SHARD_CUSTOMERS_H

#include "common/base/arena.h"
#include "common/base/err.h"
#include "common/customers/changes.h"

struct customers;

/* PR_ENOTFOUND. Names are compared octet by octet. */
PR_MUST_USE int sched_customers_get(struct customers *c, enum cust_kind kind, struct pr_slice name,
                                    struct pr_arena *arena, struct cust_object *ret);
/* In the order of names. The cost is that of the page. */
PR_MUST_USE int sched_customers_list(struct customers *c, const struct cust_query *q, struct pr_arena *arena,
                                     struct cust_page *ret);
/* Reads one small row. */
PR_MUST_USE int sched_customers_totals(struct customers *c, struct cust_totals *ret);
/* At most `limit` changes after that revision, oldest first. PR_ENOTFOUND: they are no longer known (CUST_NEWS_KEPT),
 * or the replica has not got so far: note the revision of the totals, list everything, and go on from that revision. */
PR_MUST_USE int sched_customers_since(struct customers *c, uint64_t revision, size_t limit, struct pr_arena *arena,
                                      struct cust_news **ret, size_t *ret_n);
/* False: the replica has just started, is behind or has heard no leader for five seconds. */
bool sched_customers_are_fresh(struct customers *c);
/* The same for letting a credential in, which needs a leader within the last two seconds. It may wait for one. */
bool sched_customers_await_fresh(struct customers *c);

/* Makes all changes or none, in their order, and returns when this node's replica has them. It sets revision, created
 * and changed of the stored objects; an object may be named once. 0: ret->verdict says whether they were made.
 * PR_ETIMEOUT, PR_ECLOSED: they may be made all the same, but never twice.
 * PR_ETOOBIG: see CUST_OBJECT_MAX, CUST_CHANGES_MAX, CUST_COMMIT_MAX. PR_EINVAL: a name is empty, too long, has a NUL
 * or comes twice, or a secret is in clear. */
PR_MUST_USE int sched_customers_commit(struct customers *c, const struct cust_change *changes, size_t n,
                                       uint64_t timeout_ms, struct cust_outcome *ret);
/* The same with events (items of common/mail/heard.h), which shard 0 logs if and only if the changes are made. */
PR_MUST_USE int sched_customers_commit_heard(struct customers *c, const struct cust_change *changes, size_t n,
                                             struct pr_slice heard, uint64_t timeout_ms, struct cust_outcome *ret);
/* Records that the domain leaves its tenant now (ROW_HOLDERS). Errors: those of a commit. */
PR_MUST_USE int sched_customers_note_holder(struct customers *c, const struct cust_object *domain);

#endif
