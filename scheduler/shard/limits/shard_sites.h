/* shard_sites.h - the destination of a domain's mail, by its mail exchangers. */
#ifndef PR_SCHEDULER_SHARD_SHARD_SITES_H
#define PR_SCHEDULER_SHARD_SHARD_SITES_H

#include "scheduler/core/site_book.h"
#include "scheduler/shard/limits/site_requests.h"
#include "scheduler/shard/shard_flows.h"

struct shard_sites {
    struct site_book book;
    struct site_requests requests;
    size_t turn; /* of the deliverer that gets the next question */
};

/* The destination of the flow's mail as far as its site is known; the caller frees it. */
char *sched_shard_destination(struct shard *s, struct flow_entry *f);
/* Mail of the flow is about to leave, or was sent: its site is looked up if necessary. f may be NULL. */
void sched_shard_site_use(struct shard *s, const struct flow_entry *f);
void sched_shard_site_leave(struct shard *s, struct flow_entry *f);
/* What a lane must find for the flow's domain before it connects; empty: anything. */
struct pr_slice sched_shard_site_of(const struct flow_entry *f);
/* True if the destination is a domain whose site is still being looked up. */
bool sched_shard_site_awaited(struct shard *s, struct pr_slice destination);
/* Operators have suspended or resumed domains, or changed their limits. */
void sched_shard_sites_rearrange(struct shard *s);
/* For acts on a domain: NULL unless its mail belongs to a site. */
const struct site_domain *sched_shard_site_domain(struct shard *s, struct pr_slice domain);
/* Tries the domain's mail again now, not that of its whole site; returns the number of messages that wait. */
uint64_t sched_shard_site_flush(struct shard *s, const struct site_domain *d, bool dry_run);
/* ADMIN_DESTINATIONS with sites_only */
void sched_shard_sites_list(struct shard *s, struct admin_request *r);
/* ADMIN_DESTINATIONS with a destination: see site_requests.h */
void sched_shard_site_find(struct shard *s, struct admin_request *r);

#endif
