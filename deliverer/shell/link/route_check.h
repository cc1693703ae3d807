/* route_check.h - keeps a job from a next hop other than the one whose limits it was given under.
 *
 * Schedulers and deliverers read a changed route at different times. In between, the replies of one host would count
 * for another. */
#ifndef PR_DELIVERER_SHELL_ROUTE_CHECK_H
#define PR_DELIVERER_SHELL_ROUTE_CHECK_H

#include <stdbool.h>

#include "common/base/clock.h"

struct dlv_job;
struct dlv_worker;

/* The first and the latest job of the present disagreement. */
struct route_check {
    pr_mono first, latest;
};

/* Returns a job that waits in the lane to the queue, untried, if our route leads elsewhere. False: it stays. */
bool dlv_route_check_returns(struct dlv_worker *w, struct dlv_job *core);

#endif
