/* hearing.h - what a refusal means. */
#ifndef PR_DELIVERER_SHELL_HEARING_H
#define PR_DELIVERER_SHELL_HEARING_H

#include "common/mail/client/client.h"

/* For dlv_client_options.hear, with the connection as data. */
void dlv_hear(void *conn, struct dlv_verdict *v);

#endif
