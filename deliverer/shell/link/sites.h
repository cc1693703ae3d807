/* sites.h - mail exchangers of domains, for the queue: it sends mail by site, that is by set of mail exchangers
 * (scheduler/core/site_book.h), and asks deliverers which domain has which.
 *
 * A connection counts against the limits of its destination, so before it is made the lane compares: if the domain has
 * other exchangers now, its mail goes back together with the answer, and comes again for the right destination.
 *
 * Owns: open questions and answers. Thread: the worker's. Errors: a failed look-up is an answer without exchangers. */
#ifndef PR_DELIVERER_SHELL_SITES_H
#define PR_DELIVERER_SHELL_SITES_H

#include "common/wire/messages.h"
#include "deliverer/core/lane.h"
#include "deliverer/nexthop/lookup.h"

struct conn;
struct dlv_worker;

struct dlv_sites *dlv_sites_new(void);
/* The shard's leader wants to know the exchangers of these domains. */
void dlv_sites_find(struct dlv_worker *w, const struct wire_demand *d);
/* True if the queue believed the domain to belong to `site` and it does not: its waiting jobs go back, or are
 * tried again after another look-up, and the connection is not wanted. */
bool dlv_sites_moved(struct conn *c, struct pr_slice domain, struct pr_slice site, const struct dlv_exchangers *now);
/* Sends the answers; call it before jobs are given back. */
void dlv_sites_flush(struct dlv_worker *w);
void dlv_sites_free(struct dlv_worker *w);

#endif
