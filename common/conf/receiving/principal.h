/* principal.h - the principals of the configuration. They borrow from their arguments. Thread: any. Errors: none. */
#ifndef PR_CONF_PRINCIPAL_H
#define PR_CONF_PRINCIPAL_H

#include "common/conf/config.h"
#include "common/mail/mime/principal.h"

struct principal pr_conf_listener_principal(const struct pr_conf_listener *l);
/* Also for a login that has no entry in ingress.auth.logins. */
struct principal pr_config_user(const struct pr_config *c, struct pr_slice login);
/* What ingress.auth.sender_login means for this client; never PR_SENDER_LOGIN_AUTO. */
enum pr_sender_login pr_config_sender_login(const struct pr_config *c, const struct principal *p);

#endif
