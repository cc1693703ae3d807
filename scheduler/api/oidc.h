/* oidc.h - tokens of an OpenID Connect provider on the admin API (admin.oidc): its keys, and the role of a token.
 *
 * Keys are loaded when a token needs them: at first, every ten minutes, and when none fits. While they cannot be
 * loaded the last ones stay, and at most one request waits for the provider.
 *
 * Owns: the keys. Thread: any; sched_oidc_refresh may block. */
#ifndef PR_SCHEDULER_API_OIDC_H
#define PR_SCHEDULER_API_OIDC_H

#include "common/base/buf.h"
#include "common/base/log.h"
#include "common/conf/config.h"

struct oidc *sched_oidc_new(struct pr_log *log);
void sched_oidc_free(struct oidc *o);

/* Is a provider configured, and could the token be one of its own? The other functions need that. */
bool sched_oidc_applies(const struct pr_config *c, struct pr_slice token);
/* Loads the keys if that is due. False: there are none, so no token can be judged. */
bool sched_oidc_refresh(struct oidc *o, const struct pr_config *c, struct pr_slice token);

struct oidc_rights {
    enum pr_admin_role role; /* the highest of its groups; PR_ADMIN_NOBODY: none of them has one */
    bool content;
};
/* Appends the user's name. Returns NULL, or what is wrong with the token (static). */
const char *sched_oidc_open(struct oidc *o, const struct pr_config *c, struct pr_slice token, struct pr_buf *ret_user,
                            struct oidc_rights *ret);

#endif
