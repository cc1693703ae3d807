/* way.h - the ways of single jobs and connections (way.c). Thread: the lane's. */
#ifndef PR_DELIVERER_CORE_WAY_H
#define PR_DELIVERER_CORE_WAY_H

#include "deliverer/core/lane.h"

/* No connection is opened for this way, so its jobs wait until they get another. */
#define DLV_WAY_UNDECIDED UINT64_MAX

/* job: not DONE. */
void dlv_way_change(struct dlv_lane *l, struct dlv_job *job, uint64_t way);
uint64_t dlv_way_of_conn(const struct dlv_conn *conn);

#endif
