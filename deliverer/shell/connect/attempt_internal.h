/* attempt_internal.h - what attempt.c (targets and sessions) and attempt_hop.c (next hops) share. */
#ifndef PR_DELIVERER_SHELL_ATTEMPT_INTERNAL_H
#define PR_DELIVERER_SHELL_ATTEMPT_INTERNAL_H

#include "deliverer/shell/connect/attempt.h"

struct attempt {
    struct dlv_lookup lookup;
    struct dlv_route_options options; /* of the source: a family for which it has no address is not used */
    const struct pr_conf_route *fallback; /* the next hops to try after it */
    size_t n_fallback;
    struct pr_buf recipient_domain;
    struct pr_buf domain; /* the domain to look up */
    struct pr_buf site;   /* to which the domain must belong; empty: any */
    struct pr_buf route;  /* the site and the routing key, for a later probe */
    struct pr_buf keys;   /* those left to look up in the table of logins, each with a NUL */
    uint64_t table_query;
    struct pr_tables *table; /* the tables that table_query was sent to */
    size_t next; /* the next target to try */
    unsigned sessions;
    pr_mono connected; /* the latest of them */
    bool by_fallback;
    bool lacks_means; /* a socket could not be made for lack of files or memory */
    bool probes; /* the target said nothing the last time */
    bool login_failed, token_renewed;
    bool failed; /* at least one target failed: verdict is set */
    struct dlv_verdict verdict;
    struct pr_buf text; /* of the verdict */
};

/* attempt.c */
void dlv_attempt_keep_verdict(struct attempt *a, const struct dlv_verdict *v);
/* The present next hop has failed: tries a fallback, or fails a job. */
void dlv_attempt_give_up(struct conn *c);
void dlv_attempt_next_target(struct conn *c);
void dlv_attempt_connect_unix(struct conn *c);
void dlv_attempt_start_agent(struct conn *c);

/* attempt_hop.c */
void dlv_attempt_try_hop(struct conn *c, const struct pr_conf_route *hop);

#endif
