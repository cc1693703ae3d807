/* site_book.h - to which site the domains of a shard's mail belong: those with the same mail exchangers are one
 * (common/mail/site.h). Deliverers look the exchangers up; the book says which domains to ask for, and keeps the answers.
 *
 *   domain:  new -> due -> asked -> known (a site, or none) -> due ... when the answer is old
 *
 * It knows only domains that have flows or that an operator asks about, and forgets a domain with its last user.
 *
 * Owns: domains, sites. Borrows: nothing after a call. Thread: one at a time. Errors: none. */
#ifndef PR_SCHEDULER_CORE_SITE_BOOK_H
#define PR_SCHEDULER_CORE_SITE_BOOK_H

#include "common/base/clock.h"
#include "common/base/shares/fair_queue.h"
#include "common/base/list.h"
#include "common/base/map.h"

enum {
    SITE_HOSTS_MAX = 64,
    SITE_ASKED_MAX = 512,       /* open questions */
    SITE_PREFETCH_MAX = 16,     /* of these, for domains whose mail is not due */
    SITE_AGAIN_MS = 5000,       /* a question without an answer goes to another lane after so long */
    SITE_LATE_MS = 400,         /* mail waits for the answer: other deliverers are asked too */
    SITE_TRIES = 4,             /* then the domain is treated as one without a site */
    SITE_FRESH_MIN_MS = 5000,   /* an answer is used for its TTL within these limits */
    SITE_FRESH_MAX_MS = 3600000,
    SITE_CHANGES = 3,           /* if the answer has changed more often than that ... */
    SITE_STEADY_MS = 600000,    /* ... in so long, the last one stays for so long */
};

/* These take turns with the tenants, whose names have no control characters. */
#define SITE_TURN_OPERATOR "\noperator"
#define SITE_TURN_PREFETCH "\nprefetch"

struct site {
    char *name;
    struct pr_slice *hosts; /* sorted by length */
    size_t n_hosts;
    uint32_t users;
};

struct site_domain {
    struct pr_slice name;
    struct site *site; /* NULL: unknown, or it has none (no exchanger was found) */
    char *provider;    /* that the addresses of its exchangers belong to; or NULL */
    bool known : 1;          /* there was an answer */
    bool no_hosts : 1;       /* the last answer was that it has no exchangers, as opposed to a failed lookup */
    bool unsteady : 1;       /* name servers disagree: deliverers must not return its mail because of its exchangers */
    bool withheld : 1;       /* for the caller */
    uint8_t tries, changes;
    uint32_t users;
    pr_mono fresh_until, asked, changed;
    uint64_t asked_of;    /* for the caller */
    struct pr_list late;  /* in `unasked` or `awaited` */
    struct pr_fair_claim question; /* due or asked */
    struct pr_list flows; /* of the caller */
};

struct site_book {
    struct pr_map domains, sites;
    struct pr_fair_queue questions;
    struct pr_list unasked; /* new ones */
    struct pr_list asked;
    struct pr_list awaited; /* asked for the first time, oldest first */
    bool shared;            /* set by the caller: there are several tenants */
};

void sched_sites_init(struct site_book *b);
/* All domains must have been left. */
void sched_sites_fini(struct site_book *b);
/* A flow of the domain exists, or no longer does. */
struct site_domain *sched_sites_join(struct site_book *b, struct pr_slice domain);
void sched_sites_leave(struct site_book *b, struct site_domain *d);
struct site_domain *sched_sites_find(const struct site_book *b, struct pr_slice domain);
/* Mail for the domain wants to leave: it is asked for if its site is unknown or the answer old. */
void sched_sites_use(struct site_book *b, struct site_domain *d, struct pr_slice tenant, pr_mono now);
/* Asks for a few new domains, although their mail is not due: until then it is listed under the wrong destination. */
void sched_sites_prefetch(struct site_book *b, pr_mono now);
/* True if the domain is due or asked. */
bool sched_sites_is_pending(const struct site_domain *d);
/* The next domain to ask for now; NULL: none. */
struct site_domain *sched_sites_next(struct site_book *b, pr_mono now);
/* The next domain whose first answer is late; each is returned once. */
struct site_domain *sched_sites_late(struct site_book *b, pr_mono now);
pr_mono sched_sites_deadline(const struct site_book *b);
/* The next domain for which no lane has an answer. It counts as one without a site until it is asked for again. */
struct site_domain *sched_sites_given_up(struct site_book *b, pr_mono now);
/* An answer; n 0: no exchanger was found, so a domain keeps the site that it has. The hosts are sorted in place. True: the
 * domain has another site, or this is the first answer. With ttl_ms 0 as well as n 0, the lookup has failed. */
bool sched_sites_answer(struct site_book *b, struct site_domain *d, struct pr_slice *hosts, size_t n, uint64_t ttl_ms,
                        pr_mono now);
/* The other part of an answer; empty: none. True: it has changed. */
bool sched_sites_provider(struct site_domain *d, struct pr_slice provider);

#endif
