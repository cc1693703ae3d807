/* log_filter.h - which events a request to /api/v1/log or /api/v1/log/search asks for.
 *
 * Borrows: the request. Thread: an HTTP worker. */
#ifndef PR_SCHEDULER_API_LOG_FILTER_H
#define PR_SCHEDULER_API_LOG_FILTER_H

#include "common/delivery/replies/failure.h"
#include "common/http/http.h"
#include "scheduler/api/names/terms.h"
#include "scheduler/events/position.h"
#include "scheduler/storage/event_index/walk.h"

struct node;

struct log_filter {
    bool any; /* something was asked for */
    /* Empty or 0: any. */
    struct pr_slice recipient, domain, sender, message_id, tenant, campaign, provider, source, sending_domain, pattern,
        tags;
    unsigned kinds, classes, failures, without; /* bits */
    uint64_t from_ms, to_ms;                    /* wall times */
    uint64_t msg_id;                            /* set by the caller */
    uint64_t since_ms;                          /* as sched_tenant_since_ms */
    bool counted, by_tenant;
    char provider_name[TERM_NAME_SIZE]; /* `provider` points here */
};

/* False after an error reply with this code. */
bool sched_log_filter_read(struct node *n, const struct pr_http_request *req, const char *code, struct log_filter *ret,
                           struct pr_http_response *out);

/* An event is wanted if it passes all of these four. */
PR_MUST_USE int sched_log_filter_range(const struct log_filter *f, struct shard_log log, uint64_t *from,
                                       uint64_t *until);
struct index_walk sched_log_filter_walk(const struct log_filter *f, struct shard *s);
struct event_query sched_log_filter_query(const struct log_filter *f);
bool sched_log_filter_matches(const struct log_filter *f, const struct pr_replies *rules, const struct event *e);

#endif
