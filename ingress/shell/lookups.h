/* lookups.h - the lookup tables and restriction lists of a worker: one set for its present configuration, and one for
 * each older configuration that a session still uses.
 *
 * Shared by reference count between the worker and its connections, so that a reload does not affect a session under
 * way. Thread: the worker's. */
#ifndef PR_INGRESS_SHELL_LOOKUPS_H
#define PR_INGRESS_SHELL_LOOKUPS_H

#include "common/filter/access/access.h"
#include "common/conf/receiving/virtual.h"
#include "common/mail/rewrite/rewrite.h"
#include "common/table/table.h"

struct milter_pool;
struct policy;
struct worker;

struct lookups {
    unsigned refs;
    struct worker *worker; /* counts its sets in n_lookups, and stops only after they are freed */
    struct pr_config *config;
    struct pr_virtual *virtuals; /* see struct policy */
    enum mail_domain_role (*role)(const void *data, struct pr_slice domain); /* as the configuration alone has it */
    const char *content_filter; /* domain of its route; NULL: none */
    struct pr_tables *tables;
    uint64_t revision; /* another one for each set, and after a change in a table that judges clients */
    struct pr_access *access; /* borrows the tables */
    struct milter_pool **milters; /* for ingress.milters, then ingress.policy_services; each NULL until it is needed; NULL: none is */
};

struct lookups *ing_lookups_new(struct worker *w, struct policy *p);
void ing_lookups_set_virtuals(struct lookups *l, struct pr_virtual *v);
/* As pr_config_rewrite_rules; borrows from l. */
void ing_lookups_rules(struct lookups *l, struct mail_rewrite_rules *ret);
/* Do the restriction lists for connect or helo ask a table? listener, table: NULL for any. */
bool ing_lookups_judge_clients(const struct lookups *l, const struct pr_conf_listener *listener, const char *table);
struct lookups *ing_lookups_ref(struct lookups *l);
/* NULL is a no-op. Calls worker.released when the last handle is closed. */
void ing_lookups_unref(struct lookups *l);

#endif
