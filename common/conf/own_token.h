/* own_token.h - <data_dir>/admin.token, which a scheduler makes so that its admin API has a token without any setting.
 * It gives all rights at that scheduler, as the unix socket does.
 *
 * Owns: nothing; the text is in admin.own_token. Thread: the one that loads the configuration. Errors: 0 or errno. */
#ifndef PR_CONF_OWN_TOKEN_H
#define PR_CONF_OWN_TOKEN_H

#include "common/conf/config.h"

#define PR_OWN_TOKEN_FILE "admin.token"
/* `postrider dev` sets this in the environment of its schedulers. Then clients on this machine need no token. */
#define PR_SANDBOX_VARIABLE "POSTRIDER_SANDBOX"

/* Without a file that this user may read, or with too short a text, there is no such token. */
void pr_own_token_load(struct pr_config *c);
/* Makes the file, unless there is a token or the API has no TCP address. Call it before the API is served. */
PR_MUST_USE int pr_own_token_make(struct pr_config *c);

#endif
