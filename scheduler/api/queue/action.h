/* action.h - carries out an action on messages in all shards that this node leads, at once and piece by piece.
 *
 * With a cursor it does one step of a few seconds. The cursor has all that the next step needs, on whichever node.
 * Thread: an HTTP worker. */
#ifndef PR_SCHEDULER_API_QUEUE_ACTION_H
#define PR_SCHEDULER_API_QUEUE_ACTION_H

#include "scheduler/api/api.h"
#include "scheduler/api/destinations/backoffs.h"

enum { ACTION_SAMPLE = 5 };

struct action {
    /* The caller sets these; all are borrowed. */
    struct node *node;
    const struct pr_http_request *req;
    enum admin_action action;
    struct pr_slice tenant; /* the caller, if it is one */
    const char *who, *reason;
    json_t *to; /* REDIRECT: addresses, already checked */
    bool dry_run;
    /* The outcome. */
    bool in_steps;
    size_t matched, changed, busy;
    size_t others;         /* recipients that still wait, but do not match the filter */
    size_t too_soon;       /* for a tenant's retry */
    struct pr_buf problem; /* the first reason why a message was not changed */
    char sample[ACTION_SAMPLE][WIRE_QUEUE_ID_LEN + 1];
    size_t n_sample;
    /* private */
    struct action_shard *shards;
    struct api_filter filter;
    bool by_filter;
    struct pr_config *config;
    struct name_set domains, new_domains; /* whose back-offs end */
};

void sched_action_init(struct action *x);
void sched_action_fini(struct action *x);
/* Selects one message. */
void sched_action_add(struct action *x, const struct api_row *row);
/* Selects by a filter instead. cursor NULL: all is done in one run. PR_EPARSE: it is not a cursor. */
PR_MUST_USE int sched_action_select(struct action *x, const struct api_filter *f, json_t *cursor);
/* Returns the first error of a shard; the others have gone on. */
PR_MUST_USE int sched_action_run(struct action *x);
/* Appends the members "cursor" and "remaining". */
void sched_action_write_cursor(const struct action *x, struct pr_buf *out);

#endif
