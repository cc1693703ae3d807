/* report_ways.h - finds out where the reports about one message would go (common/mail/returns.h).
 *
 * Owns: its results. Borrows: the lookups and the sender until it is freed. Thread: the worker's. Errors: an address
 * that cannot be looked up is logged and left as it is, because that must not delay the message itself. */
#ifndef PR_INGRESS_SHELL_REPORT_WAYS_H
#define PR_INGRESS_SHELL_REPORT_WAYS_H

#include "ingress/shell/lookups.h"

struct report_ways;

/* False: no table of this configuration can lead a report elsewhere. */
bool ing_report_ways_needed(struct lookups *lookups);
struct report_ways *ing_report_ways_new(struct lookups *lookups, struct pr_slice sender, void (*done)(void *data),
                                        void *data);
/* False: a table will answer later, and done is called when all is known. */
bool ing_report_ways_find(struct report_ways *w);
struct pr_slice ing_report_ways_text(const struct report_ways *w);
/* NULL is a no-op. done will not be called. */
void ing_report_ways_free(struct report_ways *w);

#endif
