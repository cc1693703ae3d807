/* tls_table.h - asks delivery.tls_table about a domain and its next hop. Keys: the domain, then .parent for each of its parents; the next
 * hop as written in routes, then in its other spellings.
 *
 * Owns: the query, and what was found. Thread: that of the tables. */
#ifndef PR_DELIVERER_SHELL_TLS_TABLE_H
#define PR_DELIVERER_SHELL_TLS_TABLE_H

#include "common/conf/delivery/policy.h"
#include "common/table/table.h"

/* Zero it, and set the first fields; all are borrowed. */
struct dlv_tls_table {
    struct pr_tables *tables;
    const struct pr_config *config;
    struct pr_slice domain;
    const struct pr_conf_route *hop;
    void (*done)(void *data); /* may be called before dlv_tls_table_ask returns */
    void *data;
    /* Results. */
    bool ended;
    struct pr_policy_found found;
    const char *failure; /* NULL: none; otherwise the mail must wait */
    /* private */
    struct pr_arena arena;
    struct pr_slice key, spellings;
    bool at_hop;
    uint64_t query;
};
void dlv_tls_table_ask(struct dlv_tls_table *t);
/* Afterwards done is not called. Set tables to NULL first if they are closed. */
void dlv_tls_table_fini(struct dlv_tls_table *t);

/* A URL without TLS takes no mail of a domain whose entry or line demands it. */
#define DLV_CLEAR_URL "TLS is required for this domain, and the URL does not begin with https"
bool dlv_is_clear_url(const struct pr_conf_route *hop);

#endif
