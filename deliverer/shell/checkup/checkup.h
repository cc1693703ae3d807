/* checkup.h - repeats what `doctor` checks of our own DNS records and unsubscribe links, and reports faults as
 * problems.
 *
 * Each name is checked twice an hour, after a change of the configuration, and more often while it has a fault. Only
 * two checks in a row make a problem. A check without an answer neither begins nor ends one.
 *
 * Owns: what is known of each name, and a thread while checks run. Thread: one at a time. */
#ifndef PR_DELIVERER_SHELL_CHECKUP_CHECKUP_H
#define PR_DELIVERER_SHELL_CHECKUP_CHECKUP_H

#include "common/base/log.h"
#include "common/conf/config.h"

struct dlv_checkup;
struct dlv_checkup *dlv_checkup_new(struct pr_log *log);
/* Interrupts the checks, which may take a second. NULL is a no-op. */
void dlv_checkup_free(struct dlv_checkup *u);
/* Call it once a second. It starts the checks that are due, and never blocks. NULL is a no-op. */
void dlv_checkup_tick(struct dlv_checkup *u, struct pr_config *c);

#endif
