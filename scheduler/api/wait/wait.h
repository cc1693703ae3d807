/* wait.h - why mail waits, until when, and what cures it: GET /api/v1/wait.
 *
 * Each node counts its waiting mail in batches, which are JSON objects: the mail of a batch has the same destination,
 * tenant, campaign, class and pool, and all of it is due or none. The node that was asked adds them up, and estimates.
 *
 * Thread: an HTTP worker. Errors: none; what cannot be read makes the answer unknown. */
#ifndef PR_SCHEDULER_API_WAIT_H
#define PR_SCHEDULER_API_WAIT_H

#include "common/conf/delivery/warmup.h"
#include "common/json/tree.h"
#include "scheduler/api/api.h"
#include "scheduler/api/destinations/reason.h"
#include "scheduler/core/forecast.h"
#include "scheduler/state/hours_book.h"

#define WAIT_SMALL_DESTINATIONS "*" /* in a batch that has the mail of many */
enum { WAIT_EXAMINED = 64 };        /* the limits of so many of the largest batches are examined */

static inline struct pr_slice wait_text(const json_t *o, const char *key) { return pr_slice_str(pr_tree_text(o, key)); }
static inline uint64_t wait_number(const json_t *o, const char *key) { return (uint64_t)pr_tree_number(o, key); }
static inline enum wait_reason wait_reason_of(const json_t *o)
{
    return wait_number(o, "reason") < WAIT_REASON_NR ? (enum wait_reason)wait_number(o, "reason") : WAIT_UNKNOWN;
}

void sched_api_wait(void *data, const struct pr_http_request *req, struct pr_http_response *out);

/* census.c: the shard's batches by their keys; NULL: it does not answer. `destination` has batches of its own, however
 * small. If the shard has msg_id, each of that message's flows gets a further batch, which has "ahead" and no rows. */
json_t *sched_wait_census(struct shard *s, struct pr_slice destination, uint64_t msg_id);
/* Takes the reference to `more`. */
void sched_wait_add_batches(json_t *batches, json_t *more);
/* Describes the flow's first message that is due at from_ms or later; NULL: there is none. */
json_t *sched_wait_sample(struct shard *s, uint32_t flow, uint64_t from_ms);

struct wait_estimate {
    enum wait_reason reason;
    const char *why;
    uint64_t earliest_ms, latest_ms;    /* when the last message leaves; UINT64_MAX: that cannot be foreseen */
    const struct suspension *stop;      /* the one that `why` names, or NULL */
    const struct campaign_hours *hours; /* of the mail's campaign, or NULL */
};
struct wait_facts {
    struct node *node;
    struct pr_config *config;
    struct pr_arena arena;
    uint64_t now_ms;
    struct suspensions suspensions, overrides;
    struct hours_book hours;
    json_t *batches; /* all, largest first. Those in question have "asked", and their mail is in those with "own" */
    struct wait_batch *read; /* the same, with their budgets */
    json_t *destinations;    /* see sched_api_wait_destinations */
};
/* estimate.c: call it after the batches have been counted, and before the destinations are read. */
void sched_wait_read_budgets(struct wait_facts *f);
/* Returns one estimate for each batch, in the arena. It is all zero for those that are not asked for. */
struct wait_estimate *sched_wait_estimate(struct wait_facts *f);

/* destinations/api_dest.c: this node's part of these destinations (one on each line), as a JSON array; NULL: a shard
 * does not answer. Each also has "reason", and in "if_due" what would hold back a due message of any tenant. */
json_t *sched_api_wait_destinations(struct node *n, struct pr_slice names);
/* destinations/warmups.c. False: this node has no copy of the budget. */
bool sched_api_read_budget(struct node *n, const char *source, const struct pr_warmup *w, struct forecast_budget *ret);

#endif
