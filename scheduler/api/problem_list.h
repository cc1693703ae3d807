/* problem_list.h - the problems of this node and of the processes connected to it, for /api/v1/status. Thread: any. */
#ifndef PR_SCHEDULER_API_PROBLEM_LIST_H
#define PR_SCHEDULER_API_PROBLEM_LIST_H

#include "scheduler/api/context.h"

/* Appends a JSON array. */
void sched_api_write_problems(struct node *n, struct pr_buf *out);

#endif
