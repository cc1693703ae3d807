/* milter_check.h - milters as a check of the SMTP dialogue; see check.h. */
#ifndef PR_INGRESS_SHELL_MILTER_CHECK_H
#define PR_INGRESS_SHELL_MILTER_CHECK_H

#include "ingress/protocol/milter_macros.h"
#include "ingress/shell/checks/check.h"

/* Sets what is known of the client's TLS. */
void ing_milter_tls(const struct client *c, struct ing_milter_facts *f);

#endif
