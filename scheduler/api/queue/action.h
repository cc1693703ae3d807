/* action.h - carries out an action on messages in all shards that this node leads, at once and piece by piece.
 *
 * With a cursor it does one step of a few seconds. The cursor has all that the next step needs, on whichever node.
 * A dry run gives a selection. The action that gets it takes only recipients that the dry run has counted.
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
    uint64_t filter_hash; /* a selection is good only for the filter that it was made with */
    /* The outcome. */
    bool in_steps;
    size_t matched, changed, busy;
    size_t ending; /* deleted during an attempt, which is their last */
    size_t recipients, changed_recipients;
    size_t others;         /* recipients that still wait, but do not match the filter, and are left alone */
    size_t expired;        /* shards that are left alone, because their part of the selection is not here */
    size_t too_soon;       /* for a tenant's retry */
    struct pr_buf problem; /* the first reason why a message was not changed */
    char sample[ACTION_SAMPLE][WIRE_QUEUE_ID_LEN + 1];
    size_t n_sample;
    /* private */
    struct action_shard *shards;
    struct api_filter filter;
    struct filter_data *terms;
    bool by_filter;
    struct pr_config *config;
    struct name_set domains, new_domains; /* whose back-offs end */
};

void sched_action_init(struct action *x);
void sched_action_fini(struct action *x);
/* Selects one message. */
void sched_action_add(struct action *x, const struct api_row *row);
/* Selects by a filter instead. cursor NULL: all is done in one run. selection NULL: what matches now.
 * PR_EPARSE: it is not a cursor. PR_EINVAL: it is not a selection of this filter. */
PR_MUST_USE int sched_action_select(struct action *x, const struct api_filter *f, json_t *cursor, json_t *selection);
/* Returns the first error of a shard; the others have gone on. */
PR_MUST_USE int sched_action_run(struct action *x);
/* Appends the members "cursor" and "remaining". */
void sched_action_write_cursor(const struct action *x, struct pr_buf *out);
/* After a dry run by filter: appends the member "selection". */
void sched_action_write_selection(const struct action *x, struct pr_buf *out);

#endif
