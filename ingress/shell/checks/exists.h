/* exists.h - the conditions unverified_sender and unverified_recipient; see exists.c. Part of a connection. */
#ifndef PR_INGRESS_SHELL_EXISTS_H
#define PR_INGRESS_SHELL_EXISTS_H

#include "common/mail/address.h"
#include "ingress/shell/checks/callouts.h"

struct connection;
struct exists {
    struct mail_rewrite_rules rules;
    struct mail_rewrite *machine; /* NULL: no look-up of aliases is under way */
    uint64_t lookup;              /* 0: none */
    bool asking;                  /* inside pr_table_find */
    bool sender;
};

/* For pr_access_ops. */
void ing_exists_ask(void *connection, const struct mail_address *a, bool sender);
void ing_exists_abort(struct connection *c);

#endif
