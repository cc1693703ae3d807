/* local.h - look-ups in the settings for delivery as the recipient, and the macros in their values.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_CONF_LOCAL_H
#define PR_CONF_LOCAL_H

#include "common/base/arena.h"
#include "common/conf/config.h"
#include "common/mail/envelope.h"

/* Each Unix user is a destination, "local:NAME", which stands in the routing key. */
#define PR_LOCAL_HOP "local:"
static inline bool pr_conf_is_user(struct pr_slice name)
{
    return name.len > strlen(PR_LOCAL_HOP) && pr_slice_starts(name, PR_SLICE_LIT(PR_LOCAL_HOP));
}
/* Those whose `way` leads to postrider-local get a group each, so that each result is recorded when it is known. */
void pr_config_separate_local(const struct pr_config *c, struct mail_rcpt *rcpts, size_t n, struct pr_arena *arena);
/* A local part without its extension. */
struct pr_slice pr_config_local_user(const struct pr_config *c, struct pr_slice name);
/* Does an entry of `routes` lead there? */
bool pr_config_has_local(const struct pr_config *c);

/* By this name in EHLO, postrider-local tells the ingress that its recipients are not to be rewritten. */
#define PR_MEMBERS_HELO "alias-members.invalid"

bool pr_route_is_local(const struct pr_conf_route *r);
/* Does the route of the domain lead to Unix users? */
bool pr_config_is_local(const struct pr_config *c, struct pr_slice domain);
/* hop: pipe:NAME or pipe:NAME:NEXTHOP. NULL: there is none. */
const struct pr_conf_pipe *pr_config_pipe(const struct pr_config *c, struct pr_slice hop, struct pr_slice *ret_nexthop);
/* The longest that postrider-local allows a delivery. */
uint64_t pr_config_local_timeout_ms(const struct pr_config *c);
/* Reads a text of the form of routes[].via. */
bool pr_conf_hop_read(const char *text, struct pr_arena *arena, struct pr_conf_route *ret);
bool pr_conf_names_have(const struct pr_conf_names *list, const char *name);
/* Does the condition hold for each file besides the main one? */
bool pr_config_all_included(const struct pr_config *c, bool (*holds)(const void *data, const char *file),
                            const void *data);

enum pr_macro {
    PR_MACRO_USER,
    PR_MACRO_EXTENSION,
    PR_MACRO_DELIMITER,
    PR_MACRO_LOCAL,
    PR_MACRO_MAILBOX,
    PR_MACRO_DOMAIN,
    PR_MACRO_RECIPIENT,
    PR_MACRO_ORIGINAL,
    PR_MACRO_SENDER,
    PR_MACRO_HOME,
    PR_MACRO_SHELL,
    PR_MACRO_NEXTHOP,
    PR_MACRO_QUEUE_ID,
    PR_MACRO_SIZE,
    PR_MACRO_CLIENT_ADDRESS,
    PR_MACRO_CLIENT_HOSTNAME,
    PR_MACRO_CLIENT_HELO,
    PR_MACRO_CLIENT_PROTOCOL,
    PR_MACRO_CLIENT_PORT, /* the queue does not store this and the following, so they are empty */
    PR_MACRO_SASL_METHOD,
    PR_MACRO_SASL_SENDER,
    PR_MACRO_SASL_USERNAME,
    PR_MACRO_NR,
};
struct pr_macros {
    struct pr_slice of[PR_MACRO_NR];
};
/* Appends the text with $name, $(name), ${name}, $(name?if set), $(name:if empty) and $$ replaced. Values are not read
 * again. PR_EPARSE: an unknown name, or a bracket without its end. PR_ENOTFOUND: all is appended, but a value was
 * empty. */
int pr_macros_expand(const struct pr_macros *m, struct pr_slice text, struct pr_buf *out);

#endif
