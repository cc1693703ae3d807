/* virtual.h - domains that have a line of their own in rewrite.virtual_aliases, `shop.example  anything` (Postfix: virtual(5), where
 * virtual_alias_domains are looked up in virtual_alias_maps). They count unless the configuration has virtual_domains.
 *
 * A configuration reads them when it is loaded. Its tables are read again whenever they change, so whoever accepts mail
 * reads the domains again as well, and uses them instead of rewrite.virtual_domains.
 *
 * Owns: all of it. Immutable, shared by reference. Thread: any. */
#ifndef PR_CONF_VIRTUAL_H
#define PR_CONF_VIRTUAL_H

#include "common/conf/config.h"

enum { PR_VIRTUAL_FILE_MAX = 256 << 20 }; /* as for any table */

struct pr_virtual;
/* *ret: the domains in the tables now; NULL if the configuration lists its virtual_domains. PR_EIO: a file cannot be read, and
 * *ret is NULL. */
PR_MUST_USE int pr_virtual_read(const struct pr_config *c, struct pr_virtual **ret);
struct pr_virtual *pr_virtual_ref(struct pr_virtual *v);
void pr_virtual_unref(struct pr_virtual *v);
/* domain: normalised. */
bool pr_virtual_has(const struct pr_virtual *v, struct pr_slice domain);
char *const *pr_virtual_list(const struct pr_virtual *v, size_t *ret_n);

/* A configuration that is loaded for commands alone lacks them, because few need them and the tables may be long. This adds
 * them. Call it before the configuration is shared. */
void pr_virtual_complete(struct pr_config *c);

/* Calls the function for each file that they come from. */
void pr_virtual_files(const struct pr_config *c, void (*fn)(void *data, const char *file), void *data);

/* Is the domain one of ingress.own_domains? */
bool pr_conf_owns(const struct pr_config *c, struct pr_slice domain);

#endif
