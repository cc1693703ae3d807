/* filter.h - a struct api_filter that is ready for use: its terms are cleaned up, and it has all that it refers to, so
 * that it can outlive its request.
 *
 * Thread: opened on an HTTP worker; then any, because it does not change. */
#ifndef PR_SCHEDULER_API_QUEUE_FILTER_H
#define PR_SCHEDULER_API_QUEUE_FILTER_H

#include "scheduler/api/api.h"

/* Changes *f, which then borrows from the result. */
struct filter_data *sched_filter_open(struct node *n, struct api_filter *f);
struct filter_data *sched_filter_ref(struct filter_data *d);
/* Accepts NULL. */
void sched_filter_unref(struct filter_data *d);

#endif
