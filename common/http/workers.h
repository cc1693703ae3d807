/* workers.h - threads for handlers that may wait for a shard, a disk or another node. The connection is suspended
 * meanwhile, so that the threads that read and write stay free for other requests, above all for probes. Thread: any. */
#ifndef PR_HTTP_WORKERS_H
#define PR_HTTP_WORKERS_H

#include "common/http/line.h"

struct http_workers;
/* With a budget they are for tenants: they start with the first job, and line.h orders their jobs. Their priority is the usual
 * one, because they take locks that mail needs. */
struct http_workers *pr_http_workers_new(unsigned n, struct pr_http_budget *budget);
/* As in line.h. */
void pr_http_workers_spend(struct http_workers *w, struct pr_slice tenant, uint64_t cost_us);
bool pr_http_workers_may_spend(struct http_workers *w, struct pr_slice tenant);
/* Suspends the connection until the job has run. Call it on the thread that serves the connection. False: the workers
 * are stopping or have no thread, and nothing was done. */
bool pr_http_workers_take(struct http_workers *w, struct http_job *job);
/* For a job: begins or ends a time in which its worker does not count, because another takes its place. */
void pr_http_workers_away(struct http_workers *w, bool away);
/* The same for a handler that runs on a worker and waits for another server, whose workers may all be waiting for this one. Calls
 * come in pairs, which may overlap. */
void pr_http_away(const struct pr_http_request *r, bool away);
/* Adds an estimate of what other threads do for the request to its tenant's processor time. */
void pr_http_charge(const struct pr_http_request *r, uint64_t cost_us);
/* A random number that stays the same for the request. */
uint64_t pr_http_request_id(const struct pr_http_request *r);
/* Call it before the daemon stops. Returns when all jobs have run; jobs that had not started run with `late` set. NULL is a no-op. */
void pr_http_workers_stop(struct http_workers *w);
/* Call it after the daemon has stopped. */
void pr_http_workers_free(struct http_workers *w);

#endif
