/* rules.h - the checks and status filters for mail that leaves: those of `delivery`, and those of single routes.
 *
 * Owns: the rules; immutable and shared by reference. Thread: any. */
#ifndef PR_DELIVERER_SHELL_RULES_H
#define PR_DELIVERER_SHELL_RULES_H

#include "common/base/log.h"
#include "common/filter/content/checks.h"
#include "common/net/filewatch.h"
#include "deliverer/shell/message/status_filters.h"

struct dlv_rules;
struct dlv_rule_set {
    struct pr_checks_rules *checks; /* NULL: none */
    bool unknown;                   /* they cannot be read, so mail has to wait */
};

/* Wrong lines are logged and left out. Where a file cannot be read, the rules of `before` (or NULL) stay in force. */
struct dlv_rules *dlv_rules_read(const struct pr_config *c, const struct dlv_rules *before, struct pr_log *log);
/* Watches their files, and the DKIM keys. Call this before they are read, so that no change in between is missed. */
void dlv_rules_watch(const struct pr_config *c, struct pr_filewatch *watch);
/* For both, NULL is a no-op. */
struct dlv_rules *dlv_rules_ref(struct dlv_rules *r);
void dlv_rules_unref(struct dlv_rules *r);
const struct dlv_rule_set *dlv_rules_for(const struct dlv_rules *r, const struct pr_config *c,
                                         struct pr_slice routing_key);
const struct status_filters *dlv_rules_status_filters(const struct dlv_rules *r);

#endif
