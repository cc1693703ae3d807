/* sender_login.h - for the check of that name and the restriction login_mismatch. */
#ifndef PR_INGRESS_SHELL_SENDER_LOGIN_H
#define PR_INGRESS_SHELL_SENDER_LOGIN_H

#include "common/conf/config.h"
#include "common/mail/address.h"

bool ing_login_may_send(const struct pr_config *config, struct pr_slice login, const struct mail_address *sender);

#endif
