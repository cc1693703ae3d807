/* daemon_metrics.h - metrics that all daemons have.
 *
 * Owns: nothing. Thread: main. */
#ifndef PR_NET_DAEMON_METRICS_H
#define PR_NET_DAEMON_METRICS_H

#include "common/base/metrics.h"
#include "common/conf/config.h"

/* Values of labels that all daemons have. */
extern const char *const pr_log_level_labels[], *const pr_direction_labels[], *const pr_version_labels[];

/* Call it when a configuration comes into use. The gauge time_id gets the time, info_id (a label without list) the hash
 * of the file. Processes with the same file show the same hash, even if its variables have other values. */
void pr_daemon_config_metrics(const struct pr_config *c, struct pr_metrics *m, size_t time_id, size_t info_id);

/* Labels whose values are names from the configuration: "provider" (who runs the mailboxes of a destination, "other"
 * for most) and "source_pool" (pool of the address that mail is sent from, "default" without pools). */
enum { PR_PROVIDER_LABELS = 32, PR_POOL_LABELS = 32 };
#define PR_LABEL_PROVIDER {.name = "provider", .names_max = PR_PROVIDER_LABELS}
#define PR_LABEL_POOL {.name = "source_pool", .names_max = PR_POOL_LABELS}
/* Call it when a configuration comes into use: its names become label values before they are needed. The counter
 * dropped_id, with label l_provider (providers) or l_provider + 1 (pools), gets the number of names that found no place. */
void pr_daemon_label_metrics(const struct pr_config *c, struct pr_metrics *m, size_t dropped_id, unsigned l_provider);
/* Indexes of label values; any thread. */
unsigned pr_provider_label(const struct pr_config *c, const struct pr_metrics *m, struct pr_slice destination);
unsigned pr_pool_label(const struct pr_config *c, const struct pr_metrics *m, struct pr_slice source);

#endif
