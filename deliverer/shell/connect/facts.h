/* facts.h - gathers the facts of an attempt for its judgement (core/results/judgement.h). Thread: a lane's. */
#ifndef PR_DELIVERER_SHELL_FACTS_H
#define PR_DELIVERER_SHELL_FACTS_H

#include "deliverer/shell/connect/conn.h"

/* All but the traits. c: NULL if no connection has had the job. The result borrows from the job. */
struct dlv_attempt dlv_attempt_facts(const struct dlv_worker *w, struct job *job, const struct conn *c);

#endif
