/* site_requests.h - admin requests for the site of one domain, while they wait for a deliverer's MX lookup. Each keeps
 * its domain in the book, which may have no mail for it.
 *
 * Owns: a reference to each request. Thread: the shard's. */
#ifndef PR_SCHEDULER_SHARD_SITE_REQUESTS_H
#define PR_SCHEDULER_SHARD_SITE_REQUESTS_H

#include "scheduler/core/site_book.h"
#include "scheduler/shard/admin/admin_request.h"

struct site_requests {
    struct site_book *book;
    struct pr_list waiting; /* oldest first */
};

void sched_site_requests_init(struct site_requests *q, struct site_book *book);
/* The request ends with r->site, which is NULL if the domain has no MX hosts, or with PR_EAGAIN if they are unknown.
 * A dry run is only for a domain that the book has, and otherwise ends with PR_ENOTFOUND. */
void sched_site_requests_add(struct site_requests *q, struct admin_request *r, pr_mono now);
/* Ends those that have their answer, or have waited long enough; all of them if there is no deliverer to ask. */
void sched_site_requests_answer(struct site_requests *q, const struct pr_config *c, bool can_ask, pr_mono now);
pr_mono sched_site_requests_deadline(const struct site_requests *q);
/* Ends all with PR_ENOTLEADER. */
void sched_site_requests_cancel(struct site_requests *q);

/* Appends the destination of a domain that has a site. */
void sched_site_destination(const struct pr_config *c, const struct site_domain *d, struct pr_buf *out);

#endif
