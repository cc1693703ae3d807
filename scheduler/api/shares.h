/* shares.h - whose request it is, and the shares of the admin API that common/http does not keep itself.
 *
 * Each node counts for itself. Thread: any. */
#ifndef PR_SCHEDULER_API_SHARES_H
#define PR_SCHEDULER_API_SHARES_H

#include "common/customers/objects.h"
#include "scheduler/api/api.h"

struct api_shares *sched_shares_new(struct pr_log *log);
void sched_shares_free(struct api_shares *s);
/* Completes the options of a listener. */
void sched_shares_apply(struct api_shares *s, struct pr_http_options *o);

/* The caller if it has to share; empty for an operator, and for the only tenant. */
struct pr_slice sched_shares_user(struct node *n, struct pr_slice caller);
/* Counts a request that changes or verifies a stored object. True after an error reply. */
bool sched_shares_refuse_change(struct node *n, const struct pr_http_request *req, const struct api_operation *op,
                                struct pr_http_response *out);
/* May the caller, which has so many objects of this kind, store another? */
bool sched_shares_admit_object(struct node *n, struct pr_slice caller, enum cust_kind kind, size_t held);
/* True after an error reply: the caller may not add so much to the list in this shard. */
bool sched_shares_refuse_suppressions(struct node *n, const struct pr_http_request *req, struct shard *s,
                                      uint64_t bytes, struct pr_http_response *out);
/* The request makes shards commit so many changes. */
void sched_shares_charge_commits(const struct pr_http_request *req, size_t n);
/* May a tenant have this message tried now? The stored number of attempts decides, so all nodes and leaders agree. */
bool sched_shares_admit_retry(const struct pr_config *c, const struct api_row *row, pr_wall now);

#endif
