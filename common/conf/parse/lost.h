/* lost.h - values that could not be read: the file or environment variable that a setting names is missing, unreadable,
 * empty, or holds no such value. When a daemon starts, mistakes in the configuration itself count as such values, too.
 *
 * Whoever needs such a value refuses the configuration. Everybody else goes on: with the default where that is
 * harmless, otherwise without the part that has the value. Nothing that the value would have protected is open then.
 *
 * Owns: nothing; all texts belong to the configuration. Thread: any. */
#ifndef PR_CONF_LOST_H
#define PR_CONF_LOST_H

#include "common/conf/load.h"

enum pr_conf_reader {
    PR_CONF_BY_INGRESS = 1,
    PR_CONF_BY_DELIVERER = 2,
    PR_CONF_BY_SCHEDULER = 4,
    PR_CONF_BY_COMMAND = 8, /* the postrider command, which needs the addresses of the others */
    PR_CONF_BY_ALL = 15,    /* pr_config_load and pr_config_parse */
    PR_CONF_AT_START = 16,  /* with one of the others: there is no better configuration to go on with */
    PR_CONF_UNJOINED = 32,  /* likewise: the process began before its machine joined a cluster, and keeps its sockets */
    PR_CONF_WITH_KEYS = 64, /* likewise: checks the private keys, as pr_config_load and pr_config_parse do */
};

struct pr_conf_lost {
    const char *setting; /* its path: admin.tokens[].token */
    const char *written; /* its text in the configuration; NULL for a secret */
    const char *from;    /* the file or environment variable; for a mistake the configuration */
    const char *reason, *effect;
    bool by_variable; /* `from` is a variable */
    unsigned line;
    bool mistaken; /* it is there, but wrong */
    bool withheld; /* it is another role's secret (separate_users), so nothing is wrong */
    bool part;     /* nobody uses the entry or member of a list that has it */
    const void *item, *element; /* element: the entry of a list of maps that has the setting; or NULL */
    const struct pr_conf_lost *next;
};

/* pr_config_load for some readers (PR_CONF_BY_*): a lost value that none of them needs is a fault, not an error. */
PR_MUST_USE int pr_config_load_by(unsigned readers, const char *path, struct pr_config **ret, struct pr_conf_errors **reterr_errors);

/* The lost values; NULL: there are none. */
const struct pr_conf_lost *pr_config_lost(const struct pr_config *c);
/* A lost value without which addresses would be rewritten in another way; NULL: there is none. */
const struct pr_conf_lost *pr_config_lost_rewrite(const struct pr_config *c);
/* True if the entry of a list of maps lacks a value, so that it must not be used. */
bool pr_config_lacks(const struct pr_config *c, const void *element);
/* The first lost value of `now` that `before` still has; NULL: there is none. */
const struct pr_conf_lost *pr_config_lost_since(const struct pr_config *now, const struct pr_config *before);

#endif
