/* domain_class.h - why mail for a domain is accepted from everybody (Postfix: address classes), and which table
 * look-ups find that out. Domains are normalised. Owns: nothing. Thread: any. */
#ifndef PR_CONF_DOMAIN_CLASS_H
#define PR_CONF_DOMAIN_CLASS_H

#include "common/conf/receiving/virtual.h"

enum pr_domain_class { PR_DOMAIN_FOREIGN, PR_DOMAIN_OWN, PR_DOMAIN_HOSTED, PR_DOMAIN_ALIAS, PR_DOMAIN_RELAY };

/* By the lists of the configuration. virtuals: newer than its virtual domains, or NULL. */
enum pr_domain_class pr_conf_domain_class(const struct pr_config *c, const struct pr_virtual *virtuals,
                                          struct pr_slice domain);

struct pr_domain_query {
    struct pr_slice table, key;  /* the key borrows from the domain */
    enum pr_domain_class class_; /* if the table has the key */
};
/* The i-th look-up for a domain that is in none of the lists. False: there are no more, so it is foreign. */
bool pr_conf_domain_query(const struct pr_config *c, struct pr_slice domain, size_t i, struct pr_domain_query *ret);
bool pr_conf_has_domain_tables(const struct pr_config *c);

/* tables: a word of ingress.match_subdomains. */
bool pr_conf_matches_subdomains(const struct pr_config *c, const char *tables);
/* As in Postfix, a table of patterns or networks is not asked about parts of a name or address. */
bool pr_conf_table_takes_parts(const struct pr_config *c, const char *table);
enum pr_table_type pr_conf_table_type(const struct pr_config *c, const char *table);

#endif
