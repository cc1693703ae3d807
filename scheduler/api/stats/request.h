/* request.h - the routes under /api/v1/stats, and what they share. Any node answers for the whole cluster.
 *
 * Thread: an HTTP thread. */
#ifndef PR_SCHEDULER_API_STATS_REQUEST_H
#define PR_SCHEDULER_API_STATS_REQUEST_H

#include "scheduler/api/api.h"
#include "scheduler/stats/query.h"

void sched_api_stats(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_stats_refusals(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_stats_backoffs(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_stats_samples(void *data, const struct pr_http_request *req, struct pr_http_response *out);

/* Reads filters and range, and confines a tenant to itself. Returns shard 0, or NULL after an error reply. */
struct stage *sched_stats_request(struct node *n, const struct pr_http_request *req, struct stats_selection *ret,
                                  struct pr_http_response *out);
/* The step that gives a chart of this range some hundred points. */
enum stats_tier sched_stats_auto_step(const struct stats_selection *of);
/* Opens the object of an answer. */
void sched_stats_answer_begin(struct node *n, const struct stats_coverage *c, struct pr_buf *out);
/* For the back-offs in force, which are known without statistics too. */
bool sched_stats_asks_current(const struct pr_http_request *req);

#endif
