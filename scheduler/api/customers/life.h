/* life.h - a tenant's state as the admin API shows it, and what deleting it and reusing its name need.
 *
 * Thread: a worker of the HTTP server. */
#ifndef PR_SCHEDULER_API_CUSTOMERS_LIFE_H
#define PR_SCHEDULER_API_CUSTOMERS_LIFE_H

#include "scheduler/api/customers/reply.h"
#include "scheduler/storage/queue/tombstone.h"

/* "active" or "suspended". */
const char *sched_tenant_state(struct customer_call *c, struct pr_slice tenant);
/* These add members to an open JSON object. */
void sched_tenant_write_state(struct customer_call *c, const struct cust_object *tenant, struct pr_buf *out);
void sched_tenant_write_message_state(struct shard *s, const struct mail_envelope *e, struct pr_buf *out);

/* By the queue's clock. */
uint64_t sched_tenant_now_ms(const struct customer_call *c);
/* Before a change to a tenant of the configuration, which has no lasting object that dates its tenure (tenure.h). */
PR_MUST_USE int sched_tenant_store_tenure(struct customer_call *c, struct pr_slice name);
/* As pr_tombstone_read. */
bool sched_tenant_tombstone(struct customer_call *c, enum pr_row_kind kind, struct pr_slice name,
                            struct wire_tombstone *ret);
/* For a DELETE in struct cust_change. */
struct pr_slice sched_tenant_new_tombstone(struct customer_call *c, pr_wall created, enum removal_mail mail, bool own);
/* A deleted tenant's webhook stays for the last events, unseen. */
bool sched_customer_is_left_over(struct customer_call *c, const struct cust_object *o);
/* Appends a JSON object, unless the removal has just ended. */
void sched_tenant_write_deleted(struct customer_call *c, struct pr_slice name, struct pr_buf *out);
/* A sentence about the deleted tenant of that name; NULL: none is known. */
const char *sched_tenant_say_deleted(struct customer_call *c, struct pr_slice name);
/* Waits a while, from `since` on, until nothing of a former tenant is left under the name. */
PR_MUST_USE bool sched_tenant_await_name(struct customer_call *c, struct pr_slice name, bool dry_run, pr_mono since,
                                         struct customer_fault *f);

#endif
