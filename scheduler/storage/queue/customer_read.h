/* customer_read.h - reads of customer_rows.h, as scheduler/shard/customers.h describes them.
 *
 * Thread: any; they take the stage's lock briefly. Errors: PR_ENOTFOUND, PR_ECORRUPT, those of the store. */
#ifndef PR_QUEUE_CUSTOMER_READ_H
#define PR_QUEUE_CUSTOMER_READ_H

#include "common/customers/changes.h"
#include "scheduler/storage/queue/command.h"
#include "scheduler/storage/store/stage.h"

PR_MUST_USE int pr_customer_read(struct stage *s, enum cust_kind kind, struct pr_slice name, struct pr_arena *arena,
                                 struct cust_object *ret);
PR_MUST_USE int pr_customer_list(struct stage *s, const struct cust_query *q, struct pr_arena *arena,
                                 struct cust_page *ret);
PR_MUST_USE int pr_customer_totals(struct stage *s, struct cust_totals *ret);
PR_MUST_USE int pr_customer_since(struct stage *s, uint64_t revision, size_t limit, struct pr_arena *arena,
                                  struct cust_news **ret, size_t *ret_n);
PR_MUST_USE int pr_customer_outcome(struct stage *s, const struct cmd_token *token, struct cust_outcome *ret);

#endif
