/* access_tokens.h - the access tokens for relays, one for each oauth2_file. All lanes share them. Thread: any. */
#ifndef PR_DELIVERER_SHELL_ACCESS_TOKENS_H
#define PR_DELIVERER_SHELL_ACCESS_TOKENS_H

#include "common/auth/login.h"
#include "common/base/log.h"
#include "common/conf/config.h"

struct dlv_tokens;
/* Borrows the directory. */
struct dlv_tokens *dlv_tokens_new(const char *state_dir);
void dlv_tokens_free(struct dlv_tokens *all);

/* Call it every second. It keeps the tokens fresh while no mail needs them, and reports failed renewals. */
void dlv_tokens_tick(struct dlv_tokens *all, const struct pr_config *c, struct pr_log *log);
/* See pr_expiring_renew_now. Entries with a password are ignored. */
void dlv_tokens_renew(struct dlv_tokens *all, const struct pr_conf_credentials *entries, size_t n);
/* A login whose password is the token. The errors of pr_expiring_get. */
PR_MUST_USE int dlv_tokens_login(struct dlv_tokens *all, const struct pr_conf_credentials *entry, struct pr_login **ret,
                                 struct pr_buf *why);
/* The same for a command, which may block. NULL: `why` says why. */
struct pr_login *dlv_token_login_once(const struct pr_config *c, const struct pr_conf_credentials *entry,
                                      struct pr_buf *why);

#endif
