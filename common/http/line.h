/* line.h - decides which request of a tenant runs next, and which is refused.
 *
 * The tenant that has recently used the least processor time goes first. One that is within its share (fair.h) starts
 * at once. The others wait until all tenants together are within the budget, so a simple loop is only slowed down.
 * A refusal is sent late, so that a client that ignores Retry-After costs little.
 *
 * Pure. Borrows: the jobs and the budget. Thread: one at a time, but lines of several threads may share a budget. */
#ifndef PR_HTTP_LINE_H
#define PR_HTTP_LINE_H

#include "common/base/shares/fair.h"
#include "common/http/http.h"

enum {
    HTTP_RUNNING_OF_TENANT = 4,
    HTTP_WAITING_OF_TENANT = 8, /* beyond its share */
    HTTP_WAIT_MS = 3000,        /* likewise; less than a node waits for another */
    HTTP_REFUSAL_DELAY_MS = 1000,
};

/* Embed this in the struct that describes the job. */
struct http_job {
    struct pr_list link;
    struct MHD_Connection *connection;
    void (*run)(struct http_job *job);
    bool late;    /* the workers are stopping: run must only answer that */
    bool refused; /* likewise. If it is set from the start, the job is only delayed */
    struct pr_slice tenant;
    enum pr_http_hop hop;
    size_t body_bytes;
    uint64_t since_ms;
};

struct http_line {
    struct pr_http_budget *budget;
    struct pr_fair time_us, running;
    struct pr_lru queues; /* by tenant */
    struct pr_list refusals;
};

void pr_http_line_init(struct http_line *l, struct pr_http_budget *budget);
void pr_http_line_fini(struct http_line *l);
bool pr_http_line_is_empty(const struct http_line *l);
void pr_http_line_add(struct http_line *l, struct http_job *job, uint64_t now_ms);
/* NULL: none now. crowded: the remaining workers are kept for tenants within their share. */
struct http_job *pr_http_line_next(struct http_line *l, bool crowded, uint64_t now_ms);
/* For each job that `next` has returned. */
void pr_http_line_done(struct http_line *l, const struct http_job *job);
/* Moves all jobs that wait to that list. */
void pr_http_line_drain(struct http_line *l, struct pr_list *to);

void pr_http_line_spend(struct http_line *l, struct pr_slice tenant, uint64_t cost_us, uint64_t now_ms);
/* For work that does not wait in the line. */
bool pr_http_line_may_spend(struct http_line *l, struct pr_slice tenant, uint64_t now_ms);

#endif
