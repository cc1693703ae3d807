/* claims.h - what a token says (RFC 7519 4.1, RFC 7662 2.2): is it for us, is it still good, and whose is it?
 * Owns: nothing. Thread: any. */
#ifndef PR_AUTH_CLAIMS_H
#define PR_AUTH_CLAIMS_H

#include <stdbool.h>

#include "common/base/buf.h"
#include "common/base/clock.h"

struct pr_claims_rules {
    const char *const *login; /* names of claims: the first that the token has is the login */
    size_t n_login;
    const char *issuer, *audience, *scope; /* NULL: any */
    bool may_lack_audience;
    bool introspected; /* the answer of an endpoint: "active" must be true, and the time may be missing */
    bool only_shown;   /* the name is for logs and grants nothing: the first printable claim will do */
};

/* Appends the login. NULL, or what is wrong (static). */
const char *pr_claims_login(struct pr_slice json, const struct pr_claims_rules *r, pr_wall now, struct pr_buf *ret_login);
/* Calls `each` for the texts of a claim, which is a list or a single one. The name may be a path: realm_access.roles. */
void pr_claims_each(struct pr_slice json, const char *name, void (*each)(void *data, const char *value), void *data);

#endif
