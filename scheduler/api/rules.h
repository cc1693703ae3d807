/* rules.h - the compiled rules for replies, by which the API tells classes of failure. They are compiled when they are first needed, and
 * again after a reload. Thread: any. */
#ifndef PR_SCHEDULER_API_RULES_H
#define PR_SCHEDULER_API_RULES_H

#include "common/delivery/replies/replies.h"

struct node;
/* A reference. */
struct pr_replies *sched_api_rules(struct node *n);

#endif
