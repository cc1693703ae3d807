/* bearer.h - a credential in the Authorization field of a request.
 *
 * Owns: itself; free it with pr_free. Borrows: the request. Thread: the request's, which waits for the look-ups. */
#ifndef PR_INGRESS_SHELL_BEARER_H
#define PR_INGRESS_SHELL_BEARER_H

#include "ingress/shell/customers/holder.h"

struct inject;
struct pr_http_request;

struct bearer {
    struct holder holder;
    struct worker *worker;
    struct pr_slice secret;
    pr_mono checked;
};

/* Empty: the request has none. */
struct pr_slice ing_bearer_secret(const struct pr_http_request *req);
/* NULL: the secret has not the form of a credential's. */
struct bearer *ing_bearer_new(const struct inject *in, const struct pr_http_request *req);
/* For a stream: false if the credential has been revoked or changed since. */
bool ing_bearer_holds(struct bearer *b);

#endif
