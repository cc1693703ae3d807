/* marks.h - what the configuration says about marks, for ingress/core/marks.h.
 *
 * Owns: nothing; results borrow from the configuration. Thread: any. */
#ifndef PR_INGRESS_SHELL_MARKS_H
#define PR_INGRESS_SHELL_MARKS_H

#include "common/auth/tokens.h"
#include "common/base/log.h"
#include "common/conf/config.h"
#include "ingress/core/marks.h"
#include "ingress/dialects/options.h"

/* The fields that are taken out of a header as it arrives. */
void ing_marks_fields(const struct pr_config *c, struct mail_mark_fields *ret);
/* Those of hosted services that stay until the route is known, because the service itself may be the next hop. */
void ing_marks_routed_fields(const struct pr_config *c, struct mail_mark_fields *ret);
bool ing_is_smarthost(const struct pr_conf_route *r);
/* Does ingress.dialects list it? */
bool ing_speaks(const struct pr_config *c, enum ing_dialect_name dialect);
struct ing_pools ing_marks_pools(const struct pr_config *c);

/* Logs a mark that the client named in vain. */
void ing_marks_warn(struct pr_log *log, struct pr_slice id, const char *client, struct pr_slice login, enum mail_mark mark,
                    struct pr_slice value, const char *why);

#endif
