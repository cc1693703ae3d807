/* workers.h - threads for handlers that may wait for a shard, a disk or another node. The connection is suspended
 * meanwhile, so that the threads that read and write stay free for other requests, above all for probes. Thread: any. */
#ifndef PR_HTTP_WORKERS_H
#define PR_HTTP_WORKERS_H

#include <stdbool.h>

#include "common/base/list.h"

struct MHD_Connection;

/* Embed this in the struct that describes the job. */
struct http_job {
    struct pr_list link;
    struct MHD_Connection *connection;
    void (*run)(struct http_job *job);
    bool late; /* the workers are stopping: run must only answer that */
};

struct http_workers;
/* NULL: no thread could be created. */
struct http_workers *pr_http_workers_new(unsigned n);
/* Suspends the connection until the job has run. Call it on the thread that serves the connection. False: the workers
 * are stopping, and nothing was done. */
bool pr_http_workers_take(struct http_workers *w, struct http_job *job);
/* For a job: begins or ends a time in which its worker does not count, because another takes its place. */
void pr_http_workers_away(struct http_workers *w, bool away);
/* The same for a handler that runs on a worker and waits for another server, whose workers may all be waiting for this one. Calls
 * come in pairs, which may overlap. */
struct pr_http_request;
void pr_http_away(const struct pr_http_request *r, bool away);
/* Call it before the daemon stops. Returns when all jobs have run; jobs that had not started run with `late` set. NULL is a no-op. */
void pr_http_workers_stop(struct http_workers *w);
/* Call it after the daemon has stopped. */
void pr_http_workers_free(struct http_workers *w);

#endif
