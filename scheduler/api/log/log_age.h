/* log_age.h - whether the event log still has all that a request asks for. Thread: an HTTP worker. */
#ifndef PR_SCHEDULER_API_LOG_LOG_AGE_H
#define PR_SCHEDULER_API_LOG_LOG_AGE_H

#include "scheduler/api/context.h"
#include "scheduler/api/log/log_filter.h"

/* The wall time from which the shard's log lacks no event; 0: it lacks none at all. */
PR_MUST_USE int sched_log_whole_ms(struct shard_log log, const struct event_head *head, uint64_t *ret);
/* Appends "aged", and if that is true "whole_ms". whole_ms: the latest of all shards. */
void sched_log_write_aged(struct node *n, const struct pr_http_request *req, const struct log_filter *f,
                          uint64_t whole_ms, struct pr_buf *out);

#endif
