/* support.h - checks of invariants and short cuts that tests need and the programs do not. */
#ifndef PR_TESTS_SUPPORT_H
#define PR_TESTS_SUPPORT_H

#include "common/base/clock.h"
#include "common/base/slice.h"

struct gate;
struct quota_keeper;
struct sched;
struct sched_row;
/* Counts everything again and asserts that it matches. */
void sched_check_invariants(const struct sched *s);
/* sched_flush for one row, read from the store. */
void sched_retry_row(struct sched *s, struct pr_now now, const struct sched_row *row);
/* Counts everything again and asserts that it matches. */
void sched_quota_keeper_check(const struct quota_keeper *k);
void sched_gate_check_invariants(const struct gate *g);
bool sched_gate_learning(const struct gate *g);

#endif
