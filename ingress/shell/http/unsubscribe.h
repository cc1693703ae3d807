/* unsubscribe.h - the listener for unsubscribe links and the webhooks of relays (ingress/shell/readers).
 *
 * Each connection has a thread of the HTTP library. Owns: its server. Thread: call start, reload and stop from the node's thread. */
#ifndef PR_INGRESS_SHELL_UNSUBSCRIBE_H
#define PR_INGRESS_SHELL_UNSUBSCRIBE_H

#include "ingress/shell/worker.h"

struct unsubscribe;
/* *ret is NULL without feedback.unsubscribe.address. workers: all must be running; borrowed. Logs any errors. */
PR_MUST_USE int ing_unsubscribe_start(const struct shared *shared, struct pr_config *config, struct worker *const *workers, unsigned n_workers,
                                      struct unsubscribe **ret);
/* Both accept NULL. Stop waits for requests under way, so the workers must still run. */
void ing_unsubscribe_set_config(struct unsubscribe *s, struct pr_config *config);
struct http_door *ing_unsubscribe_door(struct unsubscribe *s); /* NULL for NULL */
void ing_unsubscribe_stop(struct unsubscribe *s);

/* For worker.c, on its thread. */
/* Ends the requests that have waited too long, or all. */
void ing_clicks_expire(struct worker *w, bool all);

#endif
