/* hosted.h - domains that are listed in tables (common/conf/receiving/domain_class.h), and the way that mail for ingress.hosted takes.
 *
 * Owns: what was found out about the domains of one message. Borrows: the tables until the search has ended. Thread: the worker's. */
#ifndef PR_INGRESS_SHELL_HOSTED_H
#define PR_INGRESS_SHELL_HOSTED_H

#include "common/base/map.h"
#include "common/mail/envelope.h"
#include "ingress/shell/checks/known.h"

struct hosted {
    struct pr_map domains; /* normalised name -> FAILED or CLASSES + its class, see hosted.c */
    enum pr_domain_class class_; /* by the tables, of the last address that ing_hosted_find has answered */
    struct pr_buf domain;  /* that is sought */
    const struct pr_config *config;
    struct pr_tables *tables;
    size_t query;
    uint64_t lookup;       /* look-up under way; 0: none */
    bool asking, answered; /* inside pr_table_find; the answer is in found */
    enum pr_table_status found;
    void (*done)(void *data);
    void *data;
};

/* A zeroed struct is valid. KNOWN_SOUGHT: done will be called, and then the same question has an answer. KNOWN_YES: it is in
 * ingress.hosted. KNOWN_NO also for domains that the
 * configuration has, and for addresses without one. */
enum known_state ing_hosted_find(struct hosted *h, const struct pr_config *config, const struct ing_relay *relay, struct pr_tables *tables,
                                 const struct mail_address *a, void (*done)(void *data), void *data);
/* Sends recipients in domains that were found by ingress.hosted.route. */
void ing_hosted_route(const struct hosted *h, const struct pr_config *config, struct mail_group *groups, size_t n);
void ing_hosted_abort(struct hosted *h);
/* Forgets everything. */
void ing_hosted_clear(struct hosted *h);

#endif
