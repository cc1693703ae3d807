/* streaks.h - counts refusals before their words are believed (deliverer/core/results/streak.h). Thread: a lane's. */
#ifndef PR_DELIVERER_SHELL_STREAKS_H
#define PR_DELIVERER_SHELL_STREAKS_H

#include "deliverer/shell/connect/conn.h"

/* Removes the back-off of a stray refusal. In a streak, it defers rejected recipients and tells the operator. Returns
 * when the message should be retried; 0: as usual. */
uint64_t dlv_streaks_count(const struct conn *c, struct job *job);
/* The threshold of the mail's rule means refusals in a row. The operator's own rules count all of them. */
bool dlv_streaks_has_rule(const struct dlv_worker *w, const struct dlv_mail *m);
void dlv_streaks_ended(const struct conn *c, const struct job *job);

#endif
