/* postfix_hop.h - reads the next hops of Postfix's SMTP and LMTP clients, for the converter, routing tables and
 * filters.
 *
 * Owns: nothing. Thread: any. Errors: none; what is no next hop stays as it is, for pr_conf_parse_route to refuse. */
#ifndef PR_CONF_PARSE_POSTFIX_HOP_H
#define PR_CONF_PARSE_POSTFIX_HOP_H

#include "common/base/buf.h"

struct pr_postfix_client {
    bool lmtp;
    bool no_mx;                   /* names are hosts even without brackets */
    const char *port;             /* for hosts without one; NULL: 25, or 24 for LMTP */
    const char *socket_directory; /* for relative paths */
};

/* Takes the first of a list of next hops, and appends it as a value of routes[].via. False: there is none. */
bool pr_postfix_hop_next(struct pr_slice *list, struct pr_postfix_client client, struct pr_buf *out);
/* The number of a port that is given as one, or by the name of a mail service. Empty: it is neither. */
struct pr_slice pr_postfix_port(struct pr_slice text);
struct pr_conf_route;
/* Appends how else than in its text a table's key may name this SMTP host, each with a NUL. */
void pr_postfix_hop_spellings(const struct pr_conf_route *hop, struct pr_buf *out);

#endif
