/* in_file.h - what the configuration defines, in the form of stored objects: tenants[], the domains of dkim.keys,
 * logins, tokens for sending, and consumers of type webhook.
 *
 * Owns: indexes that it builds when they are first needed, and the texts that it returns. Borrows: the configuration.
 * Thread: one at a time. Errors: none; a file of tokens that this machine cannot read has no entries. */
#ifndef PR_SCHEDULER_API_CUSTOMERS_IN_FILE_H
#define PR_SCHEDULER_API_CUSTOMERS_IN_FILE_H

#include "common/base/arena.h"
#include "common/base/map.h"
#include "common/conf/config.h"
#include "common/customers/objects.h"

/* Set `config`, and zero the rest. */
struct in_file {
    const struct pr_config *config;
    struct pr_arena arena;
    struct pr_tokens *tokens;
    struct pr_map domains;
    bool has_tokens, has_domains;
};
void sched_in_file_fini(struct in_file *f);

/* These return FILE:LINE, or NULL if there is no such object. */
size_t sched_in_file_end(struct in_file *f, enum cust_kind kind);
/* i is below the end; some numbers have no object. With a tenant, only its objects count. */
const char *sched_in_file_at(struct in_file *f, enum cust_kind kind, size_t i, struct pr_slice tenant,
                             struct cust_object *ret);
const char *sched_in_file_find(struct in_file *f, enum cust_kind kind, struct pr_slice name, struct cust_object *ret);
/* What wins over this stored object, or over a part of it. */
const char *sched_in_file_shadow(struct in_file *f, const struct cust_object *o);

#endif
