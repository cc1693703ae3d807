/* eviction.h - when a scheduler's pod must be unready, so that its disruption budget protects every shard's majority.
 *
 * The budget of the chart allows one unavailable pod. Kubernetes then evicts a ready pod only if all pods are ready,
 * and an unready one only if it is the only one. It counts the pods of the StatefulSet, and knows nothing of replicas.
 * So where a shard cannot spare a voter, either a pod that is of no use to it must be unready, or at least two others.
 *
 * Pure. Errors: none. */
#ifndef PR_SCHEDULER_MEMBER_EVICTION_H
#define PR_SCHEDULER_MEMBER_EVICTION_H

#include "common/wire/node_report.h"

/* The number of the pod `name` in the StatefulSet of the pod `own`. UINT32_MAX: it is none of its pods. */
uint32_t sched_pod_ordinal(struct pr_slice own, struct pr_slice name);

enum eviction_verdict {
    EVICTION_HARMLESS,
    EVICTION_AWAITED, /* the shard waits for the replica of this member */
    EVICTION_NEEDED,  /* the shard lacks a replica that has no pod */
};

/* pods: the replicas of the StatefulSet. r: the report of the shard's leader. */
enum eviction_verdict sched_eviction_verdict(const struct wire_cluster *c, const struct wire_member *self,
                                             uint32_t pods, const struct wire_shard_report *r);

#endif
