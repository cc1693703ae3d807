/* merge.h - makes one answer of the parts that the nodes give. Pure.
 *
 * Thread: any. Errors: none; a part may come from another version, and lack any member. */
#ifndef PR_SCHEDULER_API_MERGE_H
#define PR_SCHEDULER_API_MERGE_H

#include "common/json/tree.h"

/* Members are named with blanks between them. Those that nothing names keep the value of the first part that has them.
 */
struct merge {
    void (*prepare)(json_t *part);
    const char *sum, *most;                         /* numbers to add up; to take the largest of */
    const char *any, *all;                          /* truth values */
    void (*more)(json_t *into, const json_t *part); /* called first */

    const char *rows;        /* a list that is joined. A part that is a bare list gets this name */
    bool verbatim;           /* only the `key` of each row is parsed, and the row is passed on as it is */
    bool by_node;            /* each part is one of the rows */
    const char *key;         /* rows that agree in these members are one */
    const struct merge *row; /* how those are merged */
    const char *order;       /* see pr_tree_by_members */
    void (*finish)(json_t *whole);
};

/* *whole is NULL before the first part. Takes the reference to the part. */
void sched_merge_add(const struct merge *m, json_t **whole, const char *node, json_t *part);
/* After the last part, once missing_shards and missing_nodes are set. */
void sched_merge_finish(const struct merge *m, json_t *whole);

/* For `more` and `finish`. */
void sched_merge_into(const struct merge *m, json_t *into, const json_t *part);
/* Copies these members, and removes those of them that the part lacks. */
void sched_merge_take(json_t *into, const json_t *part, const char *members);

/* rules.c */
extern const struct merge sched_merge_counts, sched_merge_actions, sched_merge_change, sched_merge_nodes,
    sched_merge_messages, sched_merge_trace, sched_merge_history, sched_merge_events, sched_merge_suspensions,
    sched_merge_overrides, sched_merge_silences, sched_merge_rates, sched_merge_tls_reports, sched_merge_notes,
    sched_merge_consumers;
/* audit_lines.c */
extern const struct merge sched_merge_audit;
/* flow.c */
extern const struct merge sched_merge_flow;
/* destinations.c */
extern const struct merge sched_merge_destination, sched_merge_destinations, sched_merge_shape, sched_merge_sources;
/* cluster.c */
extern const struct merge sched_merge_cluster;
/* health.c */
extern const struct merge sched_merge_status;

#endif
