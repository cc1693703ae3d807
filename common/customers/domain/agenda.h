/* agenda.h - which sending domain is checked next. Pure: the time is an argument.
 *
 * The urgencies take turns within checks_per_second, and of new domains the latest comes first. So neither an import of
 * 100,000 domains nor the routine keeps the next customer waiting.
 *
 * Owns: a small entry for each domain. Thread: one at a time. Errors: none. */
#ifndef PR_CUSTOMERS_DOMAIN_AGENDA_H
#define PR_CUSTOMERS_DOMAIN_AGENDA_H

#include "common/customers/domain/life.h"

struct domain_agenda;

struct domain_agenda *pr_domain_agenda_new(const struct domain_rules *rules, pr_mono now, uint64_t seed);
/* NULL is a no-op. */
void pr_domain_agenda_free(struct domain_agenda *a);

/* A domain was listed or has changed. That never postpones its check. */
void pr_domain_agenda_note(struct domain_agenda *a, const struct cust_object *domain, struct pr_now now);
void pr_domain_agenda_forget(struct domain_agenda *a, struct pr_slice name);

/* The name of a domain to check, valid until the next call; empty: none for now. It comes again only after `done`. */
struct pr_slice pr_domain_agenda_take(struct domain_agenda *a, pr_mono now);
/* domain: as it is after the check; may be NULL if it failed. failed: an answer is missing, or the result is not
 * stored. */
void pr_domain_agenda_done(struct domain_agenda *a, struct pr_slice name, const struct cust_object *domain, bool failed,
                           struct pr_now now);

size_t pr_domain_agenda_count(const struct domain_agenda *a, enum cust_domain_state state);

#endif
