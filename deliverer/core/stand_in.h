/* stand_in.h - while a node announces a gate that stands in for that of a shard, the lane asks that one. It keeps no
 * slot when it changes from one to the other (gate.c). */
#ifndef PR_DELIVERER_CORE_STAND_IN_H
#define PR_DELIVERER_CORE_STAND_IN_H

#include "deliverer/core/lane.h"

void dlv_lane_stand_in(struct dlv_lane *l, uint32_t shard, uint32_t node, uint64_t epoch, pr_mono now);
/* Does nothing unless that node stands in. */
void dlv_lane_stand_in_ends(struct dlv_lane *l, uint32_t shard, uint32_t node, pr_mono now);
/* The epoch of the gate that stands in, with its node; 0: the shard's own is asked. */
uint64_t dlv_lane_stand_in_of(const struct dlv_lane *l, uint32_t shard, uint32_t *ret_node);

#endif
