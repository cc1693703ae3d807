/* known.h - looks up whether a recipient exists, in the tables that list the recipients of our domains.
 *
 * Owns: the keys of one search. Borrows: the configuration and its tables until the search has ended. Thread: the worker's. */
#ifndef PR_INGRESS_SHELL_KNOWN_H
#define PR_INGRESS_SHELL_KNOWN_H

#include "common/base/buf.h"
#include "common/conf/receiving/domain_class.h"
#include "common/filter/access/keys.h"
#include "common/mail/address.h"
#include "common/table/table.h"
#include "ingress/core/relay.h"

enum known_state {
    KNOWN_SOUGHT, /* a table has not answered yet */
    KNOWN_YES,    /* also when no table lists the recipients of the domain */
    KNOWN_NO,
    KNOWN_FAILED, /* a table cannot answer now */
};

struct known {
    struct access_keys keys;
    unsigned key, table;         /* the position of the search */
    char *const *names;          /* of the tables */
    size_t n_names;
    struct pr_tables *tables;
    uint64_t lookup; /* look-up under way; 0: none */
    bool asking;     /* inside pr_table_find */
    enum known_state state;
    void (*done)(void *data);
    void *data;
};

/* listed: what the tables of domains say. KNOWN_SOUGHT: done will be called when k->state says how it ended. */
enum known_state ing_known_find(struct known *k, const struct pr_config *config, const struct ing_relay *relay, struct pr_tables *tables,
                            const struct mail_address *a, enum pr_domain_class listed, void (*done)(void *data), void *data);
/* done will not be called any more. */
void ing_known_abort(struct known *k);
void ing_known_fini(struct known *k);

#endif
