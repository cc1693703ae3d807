/* campaigns.h - the cluster's campaigns: what the shards have counted (campaign_rows.h), together with the suspensions
 * and cancellations in shard 0.
 *
 * Thread: an HTTP worker, which waits for other nodes. Errors: none; a shard that cannot be read is missing. */
#ifndef PR_SCHEDULER_API_CAMPAIGNS_H
#define PR_SCHEDULER_API_CAMPAIGNS_H

#include "scheduler/api/api.h"
#include "scheduler/api/campaigns/progress.h"
#include "scheduler/state/hours_book.h"
#include "scheduler/storage/queue/campaigns/campaign_rows.h"

enum { CAMPAIGNS_PAGE_MAX = 1000 };

struct campaign_query {
    struct pr_slice tenant, campaign; /* empty: all */
    struct pr_slice after;            /* a name */
    uint64_t since_ms;                /* as sched_tenant_since_ms */
    uint32_t limit;
};

struct campaign_entry {
    struct pr_slice name;          /* as in campaign_rows.h */
    struct campaign_facts facts;   /* times are by the wall clock */
    uint64_t ending;               /* queued recipients that were deleted during an attempt; only if one is asked for */
    const struct suspension *stop; /* the one that decides its state; or NULL */
    const struct campaign_hours *hours; /* or NULL */
};

struct campaign_list {
    struct campaign_entry *items; /* in the order of their names */
    size_t n, cap;
    bool more;
    struct pr_bits missing;
    struct suspensions stops;
    struct hours_book hours;
    struct pr_arena arena;
};

/* Needs WIRE_LEVEL_0_7. */
void sched_api_campaigns_read(struct node *n, const struct pr_http_request *req, const struct campaign_query *q,
                              struct campaign_list *ret);
void sched_api_campaigns_fini(struct campaign_list *l);
/* Appends the members that mark a partial answer, if it is one. */
void sched_api_campaigns_write_missing(const struct campaign_list *l, struct pr_buf *out);
/* The answer to another node that reads them. */
void sched_api_campaigns_part(struct node *n, const struct campaign_query *q, struct pr_bits shards,
                              struct pr_http_response *out);

/* The row which says that no mail follows these recipients. Campaigns share a few such rows, because one that has lost
 * its row only seems to be sending for some minutes more. */
struct pr_row sched_api_campaign_submitted(struct pr_slice name, uint64_t accepted, struct pr_arena *arena);

/* Appends the member "hours", unless h is NULL. */
void sched_api_campaign_write_hours(const struct campaign_hours *h, uint64_t now_ms, struct pr_buf *out);
/* Deletes a few of the list's sending hours whose campaigns are long over. */
void sched_api_drop_old_hours(struct node *n, const struct pr_http_request *req, const struct campaign_list *l);

/* False after an error reply. */
bool sched_api_has_campaigns(struct node *n, struct pr_http_response *out);
void sched_api_campaigns(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_campaign_change(void *data, const struct pr_http_request *req, struct pr_http_response *out);

#endif
