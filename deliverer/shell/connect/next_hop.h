/* next_hop.h - TLS contexts and logins of next hops. */
#ifndef PR_DELIVERER_SHELL_NEXT_HOP_H
#define PR_DELIVERER_SHELL_NEXT_HOP_H

#include "common/auth/login.h"
#include "deliverer/shell/worker_state.h"

struct conn;

/* TLS and login for a next hop. Borrowed from the settings. */
struct security {
    const struct pr_conf_tls *tls;
    struct pr_tls_ctx *ctx;                        /* NULL: no TLS */
    const struct pr_conf_credentials *credentials; /* NULL: no login */
    struct pr_login *login; /* NULL with credentials set: an oauth2_file, or the file could not be read */
    bool dane, sts;         /* what the hosts and the domain publish counts too */
};

/* The next hop of a domain's mail, and those to try after it. The queue has chosen the destination: it may be that of
 * the relay for mail that is blocked, or of a relay in the mail's pool. */
const struct pr_conf_route *dlv_hops_of(const struct pr_config *c, struct pr_slice domain, const struct dlv_dest *dest,
                                        const struct pr_conf_route **ret_others, size_t *ret_n);
/* Makes the TLS contexts and reads the logins. A context that cannot be made is an error; a login that cannot be read
 * is only logged. */
PR_MUST_USE int dlv_hop_security_make(struct settings *s, struct pr_log *log);
void dlv_hop_security_free(struct settings *s);
/* Opens the tables of logins and TLS policies of the present settings; closes the previous ones. */
void dlv_tables_open(struct dlv_worker *w);
void dlv_tables_close(struct dlv_worker *w);
/* The login for the next client, in *ret; NULL: none. Replaces *exchange, which the caller frees. `token` is
 * the login for an entry with an oauth2_file. */
const struct dlv_auth *dlv_hop_login(const struct security *s, struct pr_login *token, struct pr_exchange **exchange,
                                     struct dlv_auth *ret);
/* source may be NULL. */
const char *dlv_hop_ehlo(const struct pr_config *c, const struct pr_conf_route *hop,
                         const struct pr_conf_source *source);

#endif
