/* survey.h - answers a request to version 2 for the whole cluster. The nodes are asked in version 1, which those of
 * earlier releases know too.
 *
 * Thread: an HTTP worker, after the caller has been checked. Errors: none; what is missing is named in the answer. */
#ifndef PR_SCHEDULER_API_SURVEY_H
#define PR_SCHEDULER_API_SURVEY_H

#include "scheduler/api/gather.h"
#include "scheduler/api/operations/operation.h"

/* For the scopes API_OWNER, API_NODES and API_SHARDS. */
void sched_survey_answer(struct node *n, const struct pr_http_request *req, const struct pr_http_route *route,
                         struct pr_http_response *out);
/* ?node=* of version 1: the answers of all members, side by side. */
void sched_survey_unmerged(struct node *n, const struct pr_http_request *req, const struct pr_http_route *route,
                           struct pr_http_response *out);

struct survey_node {
    const char *name;
    uint64_t id; /* of the member; 0 without a cluster */
    bool self, asked, failed;
    const char *value;     /* of survey.parameter for this node; borrowed */
    const char *next;      /* of its last answer */
    size_t rows;           /* likewise */
    const char *last_key;  /* of the last of them, if rows are joined by one member */
    struct pr_bits shards; /* that it covers */
    struct forward call;
};

struct survey {
    struct node *node;
    const struct pr_http_request *req;
    const struct pr_http_route *route;
    const struct api_operation *op;
    struct pr_arena arena;
    struct survey_node *nodes;
    size_t n;
    const char *parameter; /* of the query, which gets another value for the nodes; or NULL */
    size_t limit;          /* of the merged rows */
    uint32_t begin, end;   /* the shards that the answer should cover */
    struct pr_bits covered;
    json_t *whole;                   /* NULL: no node has given a part, and `refusal` is the answer */
    json_t *errors;                  /* by node */
    struct pr_http_response refusal; /* the most telling one */
};

/* For a walk: asks one node, or with NULL all that have neither been asked nor failed, and merges their parts. */
void sched_survey_ask(struct survey *s, struct survey_node *only);
/* The merged rows so far, in order. */
json_t *sched_survey_rows(struct survey *s);

/* walks.c */
void sched_walk_messages(struct survey *s);
void sched_walk_largest(struct survey *s);
void sched_walk_destinations(struct survey *s);
void sched_walk_notes(struct survey *s);
void sched_walk_history(struct survey *s);
void sched_walk_events(struct survey *s);
void sched_walk_change(struct survey *s);

#endif
