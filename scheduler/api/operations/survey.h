/* survey.h - answers a request to version 2 for the whole cluster, from the nodes' answers in version 1.
 *
 * Thread: any. Errors: none; what is missing is named in the answer. */
#ifndef PR_SCHEDULER_API_SURVEY_H
#define PR_SCHEDULER_API_SURVEY_H

#include "common/base/arena.h"
#include "common/http/http.h"
#include "common/net/client/call.h"
#include "scheduler/api/operations/operation.h"

struct survey_node {
    const char *name;
    uint64_t id; /* of the member; 0 without a cluster */
    bool self, due, asked, failed;
    const char *value;     /* of survey.parameter for this node; borrowed */
    const char *next;      /* of its last answer */
    size_t rows;           /* likewise */
    const char *last_key;  /* of the last of them, if rows are joined by one member */
    struct pr_bits shards; /* that it covers */
};

struct survey {
    void (*ask)(struct survey *s); /* the nodes that are due; passes each answer to sched_survey_take */
    uint64_t leaders[PR_BITS_MAX]; /* the id of each shard's leader, if it is known */
    struct pr_slice target;
    const struct api_operation *op;
    struct pr_arena arena;
    struct survey_node *nodes;
    size_t n;
    const char *parameter; /* of the query, which gets another value for the nodes; or NULL */
    bool urgent;
    size_t limit;        /* of the merged rows */
    uint32_t begin, end; /* the shards that the answer should cover */
    struct pr_bits covered;
    json_t *whole;                   /* NULL: no node has given a part, and `refusal` is the answer */
    json_t *of_followers;            /* if not NULL, it gets the parts of nodes that lead nothing, by node */
    json_t *errors;                  /* by node */
    struct pr_http_response refusal; /* the most telling one */
};

/* With room for so many nodes. The caller then sets `ask`, and what it knows of the shards. */
void sched_survey_init(struct survey *s, const struct api_operation *op, struct pr_slice target, size_t nodes);
void sched_survey_fini(struct survey *s);
void sched_survey_add(struct survey *s, struct pr_slice name, uint64_t id, bool self);
void sched_survey_run(struct survey *s, struct pr_http_response *out);
/* reached false: the answer is an error reply that says why. */
void sched_survey_take(struct survey *s, struct survey_node *node, const struct http_answer *a, bool reached);
/* The same without merging. */
void sched_survey_note(struct survey *s, struct survey_node *node, const struct http_answer *a, bool reached);
void sched_survey_refuse_unplaced(struct pr_http_response *out);

/* NULL: the query lacks it. */
const char *sched_survey_query(struct survey *s, const char *name);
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
void sched_walk_limits(struct survey *s);
void sched_walk_change(struct survey *s);

#endif
