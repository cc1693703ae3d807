/* fsm_customers.h - CUSTOMERS, for fsm.c. */
#ifndef PR_QUEUE_FSM_CUSTOMERS_H
#define PR_QUEUE_FSM_CUSTOMERS_H

#include "scheduler/storage/queue/apply/fsm_internal.h"

PR_MUST_USE int pr_fsm_apply_customers(struct fsm *f, const struct cmd_customers *c);

#endif
