/* consumers.h - what follows from the settings of a consumer of events. Thread: any. */
#ifndef PR_CONF_CONSUMERS_H
#define PR_CONF_CONSUMERS_H

#include "common/base/buf.h"
#include "common/conf/config.h"

/* Appends the folder of its files. */
void pr_conf_consumer_directory(const struct pr_config *c, const struct pr_conf_consumer *k, struct pr_buf *out);
/* Appends where its events go, without secrets: of a URL only scheme, host and port. */
void pr_conf_consumer_target(const struct pr_config *c, const struct pr_conf_consumer *k, struct pr_buf *out);
/* Appends a text that differs if any of its settings does. It has the secrets: wipe it. */
void pr_conf_consumer_settings(const struct pr_conf_consumer *k, struct pr_buf *out);
/* Appends the key that a webhook's secret stands for. PR_EPARSE: whsec_ is not followed by base64. */
PR_MUST_USE int pr_conf_webhook_key(const char *secret, struct pr_buf *out);

#endif
